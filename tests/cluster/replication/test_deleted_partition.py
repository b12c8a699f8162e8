"""A member acknowledges no mail into files that its next start would not find."""
import glob
import os
import shutil

import pytest

from promise_clients import Temporary, deliver, imap, text_of
from promise_cluster import PromiseCluster
from roost import PASSWORD, wait_for


def deleted(partition):
    shutil.rmtree(partition)


def renamed(partition):
    os.rename(partition, partition + ".old")


def replaced(partition):
    segment = max(glob.glob(partition + "/journal/*.seg"))
    os.rename(shutil.copy(segment, segment + ".copy"), segment)


@pytest.fixture
def cluster(request):
    cluster = PromiseCluster({"backenda": getattr(request, "param", 2)}, frontends=1, lastlogin_interval_s=0).__enter__()
    request.addfinalizer(cluster.kill)
    cluster.run("user", "create", "ann", "--password-stdin", text=PASSWORD + "\n").check_returncode()
    assert deliver(cluster.frontends[0], "ann", text_of("m1"))
    return cluster


@pytest.mark.parametrize("accident", [deleted, renamed, replaced])
@pytest.mark.parametrize("role", ["master", "replica"])
def test_the_partner_continues_and_restores_the_copy(cluster, role, accident):
    victim, partner = sorted(cluster.members, key=lambda member: member.page()["role"] != role)
    accident(victim.values["partition-default"])
    assert deliver(cluster.frontends[0], "ann", text_of("m2"))
    assert f"master={partner.name} in_sync={partner.name}\n" in cluster.mupdate.text().partition('in_sync="')[2]
    wait_for(lambda: victim.exits, "the member ends")
    assert "while it was in use" in victim.text()
    cluster.heal()
    partner.end()
    with imap(cluster.frontends[0], "ann", PASSWORD) as session:
        assert session.subjects("INBOX") == ["m1", "m2"]


def test_an_idle_member_notices(cluster):
    replica = next(member for member in cluster.members if member is not cluster.master("backenda"))
    renamed(replica.values["partition-default"])
    wait_for(lambda: replica.exits, "the member ends")
    cluster.heal()


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_a_single_member_defers_mail(cluster):
    deleted(cluster.members[0].values["partition-default"])
    with pytest.raises(Temporary):
        deliver(cluster.frontends[0], "ann", text_of("m2"))
    assert any(problem["severity"] == "critical" for problem in cluster.health()["problems"])

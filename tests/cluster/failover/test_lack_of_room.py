"""A master that is running out of room hands over to a partner with more, before it defers mail."""
import contextlib
import json
import time

import pytest

import schedule
from full_disk import leave
from promise_clients import deliver, text_of
from promise_cluster import until_empty
from roost import reload
from served_site import moves, partner_of, read, receive, site, timed, traffic

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="these tests span minutes")

NEARLY_FULL = 6 << 20  # the margin is 9 MiB
LARGE = text_of("m1", 300_000)


@pytest.fixture
def small_site(small_disk):
    """Gives a cluster, and a function that leaves a member so many free bytes."""
    def start(members=2, **values):
        def fill(member, size):
            master = cluster.master("backenda")
            leave(disks[cluster.members.index(member)], size)
            if member is not master:
                until_empty(lambda: master.page()["room_bytes"].get(member.name, size + 1) > size, "the master knows it", 20)

        disks = [small_disk("80m") for _ in range(members)]
        cluster = stack.enter_context(site({"backenda": members}, disks=disks, **values))
        return cluster, fill

    with contextlib.ExitStack() as stack:
        yield start


def receive_large(frontend, user):
    assert deliver(frontend, user, LARGE)


def reasons(cluster):
    events = json.loads(cluster.run("history", "--json").stdout)["events"]
    return [event["text"] for event in events if event["kind"] == "master_relieved"]


@pytest.mark.smoke
def test_no_mail_is_deferred_while_the_masters_disk_fills(small_site):
    cluster, fill = small_site()
    master, frontend = cluster.master("backenda"), cluster.frontends[0]
    partner = partner_of(cluster, master)
    for megabytes in range(12, -1, -1):
        fill(master, megabytes << 20)
        receive_large(frontend, "ann")
        time.sleep(1)
    for _ in range(30):
        receive_large(frontend, "ann")
    assert cluster.master("backenda") is partner and moves(cluster) == 1
    assert len(read(frontend, "ann")) == 43
    assert reasons(cluster) == [f"{master.name} has lost the role to {partner.name} because its disk was nearly full"]
    problem, = (p for p in cluster.health()["problems"] if p["kind"] == "master_relieved")
    assert "disk was nearly full" in problem["text"]


def test_an_idle_master_yields_to_the_member_with_most_room(small_site):
    cluster, fill = small_site(3)
    master = cluster.master("backenda")
    second, third = (member for member in cluster.members if member is not master)
    fill(second, 30 << 20)
    until_empty(lambda: third.name not in master.page()["room_bytes"], "the master knows the room of both", 20)
    fill(master, 0)
    until_empty(lambda: moves(cluster) != 1, "the role moves", 10)
    until_empty(lambda: cluster.master("backenda") is not third, "it serves", 5)


def test_disks_that_fill_together_move_nothing(small_site):
    cluster, fill = small_site()
    frontend, master = cluster.frontends[0], cluster.master("backenda")
    fill(partner_of(cluster, master), NEARLY_FULL)
    fill(master, 0)
    until_empty(lambda: timed(receive_large, frontend, "ann")[0], "mail is deferred", 60)
    with traffic([frontend], requests=[receive_large], pause=1):
        time.sleep(60)
    assert moves(cluster) == 0 and "frontend.server.unserved" in frontend.text() and not cluster.unpaired_servers()


def test_another_fault_moves_the_role_between_nearly_full_disks(small_site):
    cluster, fill = small_site()
    master = cluster.master("backenda")
    for member in partner_of(cluster, master), master:
        fill(member, NEARLY_FULL)
    reload(master, maxmessagesize=20000)
    with traffic(cluster.frontends, requests=[receive_large]):
        until_empty(lambda: not reasons(cluster), "the role moves", 30)
    assert reasons(cluster)[0].endswith("because it did not serve its users")


def test_an_operators_choice_holds_until_mail_is_refused(small_site):
    cluster, fill = small_site()
    partner = partner_of(cluster, cluster.master("backenda"))
    fill(partner, NEARLY_FULL)
    cluster.run("failover", "backenda").check_returncode()
    time.sleep(120)
    assert moves(cluster) == 1 and not reasons(cluster)
    fill(partner, 0)
    until_empty(lambda: moves(cluster) != 2, "the role returns", 10)


def test_the_role_does_not_return_to_a_member_that_did_not_serve(small_site):
    cluster, fill = small_site()
    master = cluster.master("backenda")
    reload(master, maxmessagesize=20000)
    with traffic(cluster.frontends, requests=[receive_large]):
        until_empty(lambda: moves(cluster) != 1, "the role moves", 30)
    until_empty(lambda: not reasons(cluster), "the history has the reason", 10)
    assert reasons(cluster)[0].endswith("because it did not serve its users")
    assert [p["severity"] for p in cluster.health()["problems"] if p["kind"] == "master_relieved"] == ["warning"]
    fill(partner_of(cluster, master), NEARLY_FULL)
    time.sleep(120)
    assert moves(cluster) == 1


def test_an_operator_can_turn_it_off(small_site):
    cluster, fill = small_site(failover_if_unserved="no")
    fill(cluster.master("backenda"), 0)
    time.sleep(30)
    assert moves(cluster) == 0


@pytest.mark.parametrize("fault", ["broken,mupdate:*/*,ENOSPC", "blocked,mupdate:*/*"])
def test_mail_flows_while_the_directory_cannot_record_the_hand_over(small_site, fault):
    cluster, fill = small_site()
    master, frontend = cluster.master("backenda"), cluster.frontends[0]
    with schedule.faults(fault) as window:
        fill(master, NEARLY_FULL)
        for _ in range(30):
            is_served, seconds = timed(receive, frontend, "ann")
            assert is_served and seconds < 1
            time.sleep(1)
    assert window.fired and "driver.handover.no_room" in master.text() and master.text().count("driver.reign.asked") < 40
    until_empty(lambda: moves(cluster) != 1, "the role moves at the next attempt", 70)
    assert len(read(frontend, "ann")) == 30

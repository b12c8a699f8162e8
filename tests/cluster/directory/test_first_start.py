"""Empty daemons start a cluster only when no missing member can have its mail."""
import contextlib
import os
import shutil
import subprocess

import pytest

from local import Lmtp
from roost import ROOST, Murder, free_port, http, kill_together, status, wait_for
from tools import write_admin_config

PAIR = {"backenda": ["backenda1", "backenda2"]}


@contextlib.contextmanager
def site(backends, **limits):
    m = Murder(backends=backends, limits=limits, site=False)
    m.mupdate.admin = free_port()
    m.mupdate.values.update(new_servers_wait="yes", admin_listen=f"127.0.0.1:{m.mupdate.admin}")
    write_admin_config(m.dir + "/admin.conf", m.mupdate_port)
    try:
        yield m
    finally:
        m.stop()


def admin(m, *words):
    done = subprocess.run([ROOST, *words, "-C", m.dir + "/admin.conf"], capture_output=True, text=True, timeout=60)
    return " ".join((done.stdout + done.stderr).split())


def reinstall(*daemons):
    for d in daemons:
        shutil.rmtree(d.values["configdirectory"])
        os.mkdir(d.values["configdirectory"])


def answer_for(frontend, user):
    with contextlib.closing(Lmtp(f"127.0.0.1:{frontend.lmtp}")) as c:
        return c.deliver("s@example.org", [user], b"Subject: x\r\n\r\nx\r\n")[0][0]


def sites_created(m):
    return m.mupdate.text().count("directory.accounts.enabled")


def master_of(m, server):
    return wait_for(lambda: m.in_sync_master(server), f"{server} is in sync")


@pytest.mark.sanitized
@pytest.mark.parametrize("lost", ["master", "replica"])
def test_a_reinstalled_host_waits_for_the_member_with_the_mail(lost):
    with site(PAIR) as m:
        m.start()
        master = master_of(m, "backenda")
        replica, = (d for d in m.members.values() if d is not master)
        wait_for(lambda: status(master)["keeps_accounts"], "the site exists")
        with m.imap("admin", member=master) as c:
            assert c.create("user/fred")[0] == "OK"
        assert answer_for(master, "fred") == 250
        wait_for(lambda: status(master)["registry_journaled"], "the site is in the journal")
        empty, survivor = (master, replica) if lost == "master" else (replica, master)
        kill_together(m.mupdate, empty, survivor)
        reinstall(m.mupdate, empty)

        m.mupdate.start()
        empty.start()
        wait_for(lambda: f"backenda waits for {survivor.name} before its first start" in admin(m, "status"), "the status explains the wait")
        assert status(m.mupdate)["servers"]["backenda"]["epoch"] == 0 and not status(m.mupdate)["keeps_accounts"]

        survivor.start()
        assert master_of(m, "backenda") is survivor
        wait_for(lambda: status(m.mupdate)["keeps_accounts"], "the site is back")
        assert sites_created(m) == 1
        with m.imap("fred", member=survivor) as c:
            assert c.select("INBOX")[1] == [b"1"]


def test_an_empty_server_does_not_replace_the_site_of_another_server():
    with site({"backenda": ["backenda1"], "backendb": ["backendb1"]}) as m:
        m.start()
        empty, survivor = m.members.values()
        wait_for(lambda: status(survivor)["keeps_accounts"] and status(survivor)["registry_journaled"], "the site is in the journal")
        kill_together(m.mupdate, empty, survivor)
        reinstall(m.mupdate, empty)

        m.mupdate.start()
        empty.start()
        wait_for(lambda: status(m.mupdate).get("awaited") == ["backendb"], "the empty server has reported")
        assert status(m.mupdate)["accounts_wait_for"] == ["backendb"]
        assert "roost mailbox give-up backendb" in admin(m, "status")

        survivor.start()
        wait_for(lambda: status(m.mupdate)["keeps_accounts"], "the site is back")
        assert sites_created(m) == 1


def test_a_new_site_starts_one_member_after_the_other():
    with site({"backenda": ["backenda1", "backenda2", "backenda3"]}, sync_remote="backenda3") as m:
        m.mupdate.start()
        for d in m.members.values():
            assert not m.is_master("backenda1")
            d.start()
            wait_for(lambda: http(f"127.0.0.1:{d.admin}", "/readyz")[0] == 200, f"{d.name} is ready")
        wait_for(lambda: m.is_master("backenda1") and status(m.mupdate)["keeps_accounts"], "the site starts")


@pytest.mark.smoke
def test_a_new_site_starts_without_missing_hosts_as_the_status_advises():
    with site({**PAIR, "backendb": ["backendb1"]}) as m:
        m.mupdate.start()
        m.first.start()
        wait_for(lambda: "roost promote backenda backenda1 --yes" in admin(m, "status"), "the status names the override")
        assert "before its first start" in admin(m, "promote", "backenda", "backenda1")
        assert "not connected" in admin(m, "promote", "backenda", "backenda2", "--yes")
        assert "backenda1 is the master now (epoch 1)" in admin(m, "promote", "backenda", "backenda1", "--yes")
        admin(m, "mailbox", "give-up", "backendb")
        wait_for(lambda: status(m.first)["keeps_accounts"], "the site starts")
        m.members["backenda2"].start()
        assert master_of(m, "backenda") is m.first

"""A cluster whose daemons have names keeps working while DNS is slow or down."""
import concurrent.futures
import contextlib
import os
import pathlib
import subprocess

import pytest

import threads
from imap_commands import must
from local import Lmtp
from roost import ROOT, Murder, wait_for
from schedule import preload

SLOW, DOWN = "5000 127.0.0.1", "20000 down"


def set_dns(answer):
    path = os.environ["ROOST_TEST_DNS"]
    pathlib.Path(path + ".new").write_text(answer)
    os.rename(path + ".new", path)


def names(host):
    return {"advertised_host": host + ".roost.test", "mupdate_server": "directory.roost.test"}


@pytest.fixture(name="m")
def named_cluster(tmp_path, monkeypatch):
    subprocess.run(["cc", "-shared", "-fPIC", "-o", tmp_path / "dns.so", f"{ROOT}/tests/lib/name_service.c", "-ldl"], check=True)
    monkeypatch.setenv("LD_PRELOAD", preload(tmp_path / "dns.so"))
    monkeypatch.setenv("ROOST_TEST_DNS", str(tmp_path / "dns"))
    set_dns("0 127.0.0.1")
    m = Murder(backends={"backenda": ["one", "two"]}, rules={"restrict_backends": None})  # it forbids allowplaintext_daemons
    peers = " ".join(f"{d.name}={d.values['sync_listen'].replace('127.0.0.1', d.name + '.roost.test')}" for d in m.members.values())
    for d in m.members.values():
        d.values.update(names(d.name), sync_peers=peers, allowplaintext_daemons="yes")
        d.values.update({f"{s}_listen": f"0.0.0.0:{getattr(d, s)}" for s in ("imap", "lmtp", "admin")})  # loopback addresses get no name
    with m:
        m.add_frontend(names("front"))
        m.wait_master()
        m.create_account("ann")
        yield m


def name_directory_for_commands(m):
    path = pathlib.Path(m.config)
    path.write_text(path.read_text().replace("127.0.0.1", "directory.roost.test") + "allowplaintext: yes\n")


def check_service(m):
    must(m.at("ann"), "SELECT INBOX")
    assert Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}").deliver("a@example.org", ["ann"], b"Subject: x\r\n\r\nx\r\n")[0][0] == 250


@pytest.mark.parametrize("fault", [SLOW, DOWN, "0 down"])
def test_sessions_and_a_failover_use_the_last_addresses(m, fault):
    def count_lookups():
        return len(list(threads.threads(m.frontends[0].process.pid, "lookup")))

    set_dns(fault)
    while "net.lookup.failed" not in m.frontends[0].text() and count_lookups() == 0:  # the last answer is still fresh
        check_service(m)
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(check_service, [m] * 10))
    assert count_lookups() <= 4
    master = m.wait_master()
    master.kill()
    check_service(m)


def test_daemons_start_and_commands_work_with_a_silent_name_server(m):
    set_dns(SLOW)
    name_directory_for_commands(m)
    daemons = [*m.frontends, *m.members.values()]
    for d in daemons:
        d.kill()
    for d in daemons:
        d.start()
    wait_for(lambda: "All is well" in m.roost("status", check=False) and m.in_sync_master(), "the cluster has started", timeout=90)
    check_service(m)
    assert "cannot be read" not in m.roost("status")
    m.create_account("joe")
    assert "user/joe" in m.roost("mailbox", "list").replace(".", "/")
    m.roost("quota", "set", "joe", "1G")


@pytest.mark.parametrize("delay_ms", [0, 5000])
def test_a_changed_address_is_dialled(m, delay_ms):
    def uses_new_address():
        with contextlib.closing(m.at("ann")) as session:
            must(session, "SELECT INBOX")
            return f"0200007F:{master.imap:04X} 01" in pathlib.Path("/proc/net/tcp").read_text()

    master = m.wait_master()
    assert not uses_new_address()
    set_dns(f"{delay_ms} 127.0.0.2")
    wait_for(uses_new_address, "the frontend dials the new address", pause=1)


@pytest.mark.parametrize("fault", [DOWN, "0 unknown"])
def test_errors_name_dns(m, fault):
    set_dns(fault)
    report = m.roost("status", check=False)
    assert "DNS" in report and "firewall" not in report
    name_directory_for_commands(m)
    error = m.roost("user", "list", status=1).stderr
    assert "DNS" in error and "firewall" not in error

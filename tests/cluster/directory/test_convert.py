"""`roost mupdate convert` under load, on hosts that began with a single mupdate server. The tests share them, in this order."""
import concurrent.futures
import contextlib
import itertools
import json
import re
import signal
import subprocess
import threading
from pathlib import Path

import pytest

import scratch
from roost import ROOST, send_signal, wait_for
from three_hosts import ThreeHosts

pytestmark = pytest.mark.real_time
STORE = "lib/roost/mupdate/directory"
STAGE = f"{STORE}/converted"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(ThreeHosts(tmp_path_factory.mktemp("setup"))) as site:
        a, b, c = (host.name for host in site.hosts)
        site.setup("--mupdate", c, "--server", f"backenda={a},{b}", "--server", f"other={b}", "--frontend", a)
        site.start(site.hosts)
        site.master()
        site.create_users("backenda")
        site.a.create_user("leaving", "other")
        yield site


def convert(host, status=0, *options):
    return host.roost("mupdate", "convert", *options, status=status)


def records(site):
    return site.c.roost("mupdate", "export").splitlines()


def keys_in_etcd(site, prefix):
    return json.loads(site.etcdctl(site.a, "get", "--prefix", "--keys-only", "/roost/" + prefix).stdout).get("count", 0)


def interrupt_conversion(site):
    """After the first copy, when it waits for the mupdate server to stop. That server is then restarted, as by systemd."""
    server = site.c.processes["mupdate"]
    send_signal(server.pid, signal.SIGSTOP)
    with site.c.inside():
        command = scratch.popen([ROOST, "mupdate", "convert", "-C", site.c.etc / "mupdate.conf"], stdout=subprocess.DEVNULL)
    wait_for(lambda: re.search(r"ShdPnd:\s+0*4000\n", Path(f"/proc/{server.pid}/status").read_text()), "SIGTERM")
    command.kill()
    command.wait()
    server.kill()
    site.restart(site.c, "mupdate")
    assert keys_in_etcd(site, "mailbox/user.ann.brief") == 1 and keys_in_etcd(site, "registry/account/") == 6
    assert site.page(site.c, "mupdate")["store"] == "lmdb"


def test_it_names_what_is_not_ready(site):
    a, b, c = site.hosts
    assert "roost setup --mupdate HOST,HOST" in convert(c, 1)
    assert "roost mupdate convert" in site.setup("--mupdate", f"{a.name},{b.name}")
    for host in site.hosts:
        assert "enable --now roost-etcd" in host.install()
        assert host is not a or site.page(a, "backend-backenda")["mupdate_addresses"] == 1
        site.reload(host)
    assert site.page(a, "backend-backenda")["mupdate_addresses"] == site.page(a, "frontend")["mupdate_addresses"] == 3
    assert "apt-get install etcd-server" in a.roost("config", "check", status=1, env={"PATH": "/nonexistent"})
    assert "apt-get install etcd-server" in a.roost("mupdate", "etcd", status=1, env={"PATH": "/nonexistent"})
    assert "this host is a target" in convert(a, 1)
    owner = (c.root / STORE / "owner").rename(c.root / "owner")  # earlier releases do not have that file
    assert "runs an earlier version" in convert(c, 1)
    owner.rename(c.root / STORE / "owner")
    for host in site.hosts:
        site.start_etcd(host)
    a.start_all()
    a.wait_for_line("mupdate", "directory.etcd.awaits_conversion")
    (c.root / "wrong-ports.conf").write_text((c.etc / "mupdate.conf").read_text().replace(":3906", ":3916"))
    with concurrent.futures.ThreadPoolExecutor() as pool:  # each waits five seconds for the hosts
        without_etcd = pool.submit(convert, c, 1, "-C", c.root / "wrong-ports.conf")
        wait_for(lambda: f"no mupdate server runs beside https://{b.name}:3906" in convert(c, 1), "etcd on all hosts")
    assert "etcd is not ready" in without_etcd.result()
    b.start_all()


def test_the_single_server_continues_until_then(site):
    site.restart(site.c, "mupdate")
    site.wait_for_status("roost mupdate convert")
    site.a.create_user("early", "backenda")
    assert site.page(site.c, "mupdate")["store"] == "lmdb" and not site.a.lines("mupdate", "directory.member.joined")


def test_an_interrupted_conversion_is_repeated_and_loses_nothing(site):
    a, b, c = site.hosts
    site.stop(b, "backend-other1")
    a.roost("user", "rename", "leaving", "left", status=None)
    wait_for(lambda: "leaving" in a.roost("user", "jobs"), "a job that waits for its server")
    created, stop, client = [], threading.Event(), site.clients(a).imap("fred")

    def create_folders():
        for number in itertools.takewhile(lambda _: not stop.wait(0.02), itertools.count()):
            if client.create(f"f{number}")[0] == "OK":
                created.append(f"f{number}")

    with concurrent.futures.ThreadPoolExecutor() as pool, site.unrefused_load(a):
        creating = pool.submit(create_folders)
        try:
            assert site.clients(a).imap("ann").create("brief")[0] == "OK"
            interrupt_conversion(site)
            assert site.clients(a).imap("ann").delete("brief")[0] == "OK"
            wait_for(lambda: "user.ann.brief" not in "".join(records(site)), "the deletion")
            terms = [line for line in records(site) if line.startswith("server")]

            assert "etcd has taken over" in convert(c)
            assert c.processes["mupdate"].wait() == 0
            count = len(created)
            wait_for(lambda: len(created) > count + 3 or creating.done(), "new folders without the first host")
            c.start("mupdate")
        finally:
            stop.set()
        creating.result()

    # What etcd has was not repaired afterwards.
    assert not [line for host in (a, b) for line in host.lines("mupdate", "directory.server.held")]
    after = records(site)
    assert {f"user.fred.{name}" for name in created} <= {line.split("\t")[1] for line in after}
    assert "user.leaving\t" in "".join(after) and "user.ann.brief" not in "".join(after)
    assert terms == [line for line in after if line.startswith("server")]
    assert keys_in_etcd(site, "job/") == 2
    b.start("backend-other1")
    wait_for(lambda: "user.left\t" in "".join(records(site)), "the end of the job")
    site.wait_for_status("OK: All is well")
    assert "is the master now" in a.roost("failover", "backenda")


def test_it_is_not_repeated_and_the_old_store_is_not_served(site):
    c = site.c
    assert "already in etcd" in convert(c)
    site.stop(c, "mupdate")
    (c.root / STAGE).unlink()  # as after a restore of the host
    c.start("mupdate")
    c.wait_for_line("mupdate", "directory.etcd.reached")
    site.stop(c, "mupdate")
    earlier = c.root / "earlier.conf"
    earlier.write_text((c.etc / "mupdate.conf").read_text().split("directory_store")[0])
    assert "was converted to etcd" in c.roost("mupdate", "-C", earlier, status=1)


def test_it_completes_a_conversion_that_has_only_closed_the_store(site):
    for host in site.hosts:
        site.stop(host, "mupdate")
    site.etcdctl(site.a, "del", "/roost/converted")
    (site.c.root / STAGE).write_text("closed\n")
    site.c.start("mupdate")
    site.c.wait_for_line("mupdate", "directory.etcd.awaits_conversion")
    assert not site.page(site.c, "mupdate")["store_in_reach"]
    assert "etcd has taken over" in convert(site.c)
    site.c.wait_for_line("mupdate", "directory.etcd.reached")

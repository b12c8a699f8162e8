"""docs/keep-cyrus.md on real hosts: Roost replaces Cyrus's mupdate server, and a pair of Debian's Cyrus fails over with keepalived."""
import collections
import concurrent.futures
import contextlib
import imaplib
import itertools
import json
import re
import shlex
import shutil
import textwrap
import threading
import time
from pathlib import Path

import pytest

import cyrus_hosts
import debian_hosts
from cyrus_hosts import SECRET, SERVER_ADDRESS, CyrusHosts, add_to_section
from internet import message, obstacle
from roost import ROOST, ROOT, wait_for

pytestmark = pytest.mark.skipif(obstacle() is not None, reason=str(obstacle()))
USERS = ["ann", "bob", "cal"]
PAGE = Path(ROOT, "docs/keep-cyrus.md").read_text()


def blocks(heading):
    section = PAGE.split(f"## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"(?m)(?:^ {8}.*\n)+", section)]


def write(host, path, text):
    text = re.sub(r"the password of \w+", SECRET, text)
    host.sh(f"mkdir -p $(dirname {path}); printf %s {shlex.quote(text)} >{path}")


def replace_the_mupdate_server(c):
    config, accounts, admin, follow, wait, transfer, start = blocks("Replace the mupdate server")
    host = c.mupdate
    debian_hosts.run(Path(ROOT, "packaging/install-files"), "install", ROOST, env={**debian_hosts.ENVIRONMENT, "DESTDIR": str(host.root), "PREFIX": "/usr"})
    host.sh("systemd-sysusers; systemd-tmpfiles --create roost.conf; systemctl daemon-reload")
    write(host, "/etc/roost/mupdate.conf", config.replace(" backendb", ""))
    for command in accounts.splitlines():
        host.sh(f"echo {SECRET} | {command}")
    write(host, "/etc/roost/admin.conf", admin)
    write(host, "/etc/roost/follow.conf", follow + "allowplaintext: yes\n")
    host.sh("systemd-run --unit follow roost mupdate -C /etc/roost/follow.conf")
    host.until(wait.strip())
    host.sh("systemctl stop follow")
    host.sh(transfer + start)
    c.a1.until("cyrus ctl_mboxlist -m")


def pair_the_backends(c):
    line, keys, services = blocks("Pair the backends")
    cyrus_hosts.append(c.mupdate, "/etc/roost/mupdate.conf", line)
    c.mupdate.sh("systemctl restart roost-mupdate")
    present = (c.a1.root / "etc/imapd.conf").read_text()
    cyrus_hosts.append(c.a1, "/etc/imapd.conf", "".join(key for key in keys.splitlines(True) if key not in present))
    for section, entry in re.findall(r"(\w+) \{\n\s*(.*)\n", services):
        if entry.split()[0] + " cmd" not in (c.a1.root / "etc/cyrus.conf").read_text():
            add_to_section(c.a1, section, entry)
    for name in "etc/imapd.conf", "etc/cyrus.conf":
        shutil.copy(c.a1.root / name, c.a2.root / name)


def add_keepalived(c):
    keepalived, unit, start = blocks("Fail over automatically")
    for host in c.a1, c.a2:
        shutil.copy(c.mupdate.root / "usr/share/roost/cyrus-member", host.root / "usr/local/sbin")
        write(host, "/etc/keepalived/keepalived.conf", keepalived)
        write(host, "/etc/systemd/system/cyrus-imapd.service.d/pair.conf", unit)
        host.sh(f"ip address delete {SERVER_ADDRESS}/24 dev eth0 || true\n{start}")


def status(c):
    return json.loads(c.mupdate.sh("roost status --json || true"))


def members(c):
    [server] = status(c)["servers"]
    return {member["name"]: (member["role"], member["state"]) for member in server["members"]}


def problems(c):
    return {problem["kind"] for problem in status(c)["health"]["problems"]}


def settle(c):
    """Waits until the pair can fail over. Returns the master and the replica."""
    c.mupdate.until("roost status --check | grep 'All is well'", 240)
    found = members(c)
    assert sorted(found.values()) == [("master", "in-sync"), ("replica", "in-sync")]
    return [c.hosts[name] for name in sorted(found, key=found.get)]


def subjects(c, user, folder="INBOX", address=cyrus_hosts.ADDRESSES["front"], timeout=30):
    with c.imap(user, address=address, timeout=timeout) as client:
        answer = client.select(folder, readonly=True)
        if answer[0] != "OK":
            raise OSError(answer)
        headers = client.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1]
    return collections.Counter(part[1].split()[1].decode() for part in headers if isinstance(part, tuple))


def send(c, user, subject, timeout=30):
    c.deliver(user, message("pat@example.net", user, subject), timeout)


class Flow:
    """An MTA that keeps delivering to ann, and repeats what was not accepted."""

    def __init__(self, c, name):
        self.c, self.name, self.accepted, self.repeated, self.stopping = c, name, [], set(), threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        for subject in (f"{self.name}{n}" for n in itertools.count()):
            while not self.stopping.wait(0.2):
                try:
                    send(self.c, "ann", subject, timeout=3)
                    self.accepted.append(subject)
                    break
                except OSError:
                    self.repeated.add(subject)
            else:
                return

    def wait_for_more(self, count=5):
        wanted = len(self.accepted) + count
        wait_for(lambda: len(self.accepted) >= wanted, "mail flows", 120)

    def close(self):
        self.stopping.set()
        self.thread.join()

    def check(self):
        wait_for(lambda: set(self.accepted) <= set(subjects(self.c, "ann")), "ann has all accepted mail", 60)
        assert {subject for subject, n in subjects(self.c, "ann").items() if n > 1 and subject.startswith(self.name)} <= self.repeated


def daemons(host):
    """The ids of Cyrus's master process and its replication client."""
    return host.sh("systemctl show --value -p MainPID cyrus-imapd; pgrep -xo sync_client")


def files(c):
    return [host.sh("md5sum /etc/imapd.conf /etc/cyrus.conf /etc/keepalived/*.conf 2>&1 || true") for host in c.hosts.values()]


def has_address(host):
    return SERVER_ADDRESS in host.sh("ip address")


def seconds_until_served(c, since):
    """Clients try independently of each other, so none waits for another's timeout."""
    served = []

    def try_once():
        with contextlib.suppress(OSError, imaplib.IMAP4.error):
            subjects(c, "cal", timeout=5)
            served.append(time.monotonic() - since)

    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        while not served:
            assert time.monotonic() - since < 120
            pool.submit(try_once)
            time.sleep(0.5)
    return min(served)


@pytest.fixture(scope="module")
def cyrus(tmp_path_factory):
    with contextlib.closing(debian_hosts.Site(tmp_path_factory.mktemp("hosts"), cyrus_hosts.image(), {})) as site:
        c = CyrusHosts(site, USERS)
        replace_the_mupdate_server(c)
        yield c


@pytest.fixture(scope="module")
def pair(cyrus):
    pair_the_backends(cyrus)
    add_keepalived(cyrus)
    assert settle(cyrus) == [cyrus.a1, cyrus.a2]
    for host in cyrus.hosts.values():
        host.sh("sync -f /etc")
    return cyrus


def test_the_status_notices_a_single_backend(cyrus):
    cyrus.mupdate.until("roost status --check | grep 'All is well'")
    cyrus.a1.sh("systemctl stop cyrus-imapd")
    wait_for(lambda: problems(cyrus) == {"no_master"}, "the status reports it", 60)
    cyrus.a1.sh("systemctl start cyrus-imapd")
    cyrus.mupdate.until("roost status --check | grep 'All is well'")


def test_the_master_loses_its_power_and_returns(pair):
    old, new = settle(pair)
    before = daemons(new), files(pair)
    with contextlib.closing(Flow(pair, "power")) as flow:
        flow.wait_for_more()
        # Mail and a folder that are certainly not replicated.
        old.sh("kill -STOP $(pgrep -xo sync_client)")
        send(pair, "bob", "stranded")
        with pair.imap("cal") as client:
            assert client.create('"INBOX.Last words"')[0] == "OK"
            assert client.append('"INBOX.Last words"', None, None, message("pat@example.net", "cal", "filed"))[0] == "OK"
        flow.wait_for_more()
        cut = time.monotonic()
        old.cut_power()
        seconds = seconds_until_served(pair, cut)
        print(f"served after {seconds:.1f} s")
        assert seconds < 15
        flow.wait_for_more()
        assert not subjects(pair, "bob")
        assert members(pair) == {old.name: ("replica", "down"), new.name: ("master", "in-sync")}
        assert problems(pair) == {"member_down"}
        assert daemons(new) == before[0]

        old.boot()
        assert settle(pair) == [new, old]
        flow.wait_for_more()
    flow.check()
    assert subjects(pair, "bob") == {"stranded": 1}
    assert subjects(pair, "cal", '"INBOX.Last words"') == {"filed": 1}
    assert "stranded" in old.sh("cat /var/lib/cyrus/roost-member/saved/*/user.bob/*")
    wait_for(lambda: subjects(pair, "ann", address=old.address) == subjects(pair, "ann"), "the replica has the same mail", 60)
    assert (daemons(new), files(pair)) == before
    assert not has_address(old)


def test_the_pair_serves_without_the_mupdate_server(pair):
    master, replica = settle(pair)
    pair.mupdate.shut_down()
    master.until("test $(cat /run/cyrus-member.priority) = 0")
    send(pair, "bob", "meanwhile")
    assert has_address(master) and not has_address(replica)
    pair.mupdate.boot()
    assert settle(pair) == [master, replica]


def test_a_master_that_is_cut_off_from_the_mupdate_server_yields(pair):
    old, new = settle(pair)
    with contextlib.closing(Flow(pair, "cut")) as flow:
        old.sh(f"ip route add blackhole {pair.mupdate.address}")
        wait_for(lambda: has_address(new) and not has_address(old), "the address moves", 90)
        flow.wait_for_more()
        old.sh(f"ip route delete blackhole {pair.mupdate.address}")
        assert settle(pair) == [new, old]
    flow.check()


def test_an_operator_exchanges_the_roles(pair):
    old, new = settle(pair)
    with contextlib.closing(Flow(pair, "planned")) as flow:
        flow.wait_for_more()
        pair.mupdate.sh("roost failover backenda")
        wait_for(lambda: has_address(new), "the address moves", 60)
        assert settle(pair) == [new, old]
        flow.wait_for_more()
    flow.check()


def test_an_empty_replica_is_not_promoted(pair):
    master, replica = settle(pair)
    master.sh("nft 'table ip hold { chain out { type filter hook output priority 0; tcp dport 2005 drop; }; }'")
    replica.sh("""systemctl stop keepalived cyrus-imapd; find /var/lib/cyrus /var/spool/cyrus -type f -delete
        systemctl start cyrus-imapd keepalived""")
    wait_for(lambda: members(pair)[replica.name] == ("replica", "behind"), "the replica is out of sync", 60)
    master.sh("systemctl stop cyrus-imapd")
    wait_for(lambda: "no_master" in problems(pair), "the status reports the master", 60)
    assert "may lack mail" in pair.mupdate.sh("roost status || true")
    master.sh("nft delete table ip hold; systemctl start cyrus-imapd")
    assert settle(pair) == [master, replica]
    assert subjects(pair, "bob", address=replica.address) == subjects(pair, "bob")


def test_every_host_reboots(pair):
    settle(pair)
    before = subjects(pair, "ann")
    for host in pair.hosts.values():
        host.cut_power()
    for host in pair.a2, pair.a1, pair.front, pair.mupdate:
        host.boot()
    master, replica = settle(pair)
    assert wait_for(lambda: subjects(pair, "ann"), "clients are served", 120) == before
    with contextlib.closing(Flow(pair, "reboot")) as flow:
        flow.wait_for_more()
        master.shut_down()
        flow.wait_for_more()
        master.boot()
        assert settle(pair) == [replica, master]
    flow.check()

"""What etcd's documentation says and one does not meet every day: accounts that change, a quota, a restored backup, compaction."""
import os
import re
import signal
import subprocess
import time

import pytest

from etcd import Directories, Etcd, session
from etcd_proxy import EtcdProxy, once
from fixtures import single_etcd as plain  # noqa: F401
from mupdate import state
from roost import send_signal, wait_for

pytestmark = pytest.mark.real_time
A = "backenda!default"


def ctl(etcd, *words):
    r = etcd.ctl(*words)
    assert r.returncode == 0, (words, r.stderr)
    return r.stdout


def revision_of(etcd):
    return re.search(r'"revision":(\d+)', ctl(etcd, "get", "/x", "-w", "json")).group(1)


def test_accounts_that_change(tmp_path):
    """Tokens name the revision of users and roles that they were made at: any change of these makes them void."""
    key, public = tmp_path / "jwt.key", tmp_path / "jwt.pub"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    subprocess.run(["openssl", "rsa", "-in", key, "-pubout", "-out", public], check=True, capture_output=True)
    etcd = Etcd(1, options=["--auth-token", f"jwt,pub-key={public},priv-key={key},sign-method=RS256,ttl=5m"]).start()
    d = Directories(etcd, 1, extra={"etcd_user": "roost", "etcd_password": "x"})
    try:
        # Before authentication is switched on the account is of no use, and no harm.
        c = session(d.start(), 0)
        c.ok("RESERVE", "user.before", A)
        for words in (["user", "add", "root:rootpw"], ["user", "add", "roost:x"], ["role", "add", "roost"], ["role", "add", "root"],
                      ["role", "grant-permission", "roost", "readwrite", "--prefix=true", "/roost/"],
                      ["user", "grant-role", "root", "root"], ["user", "grant-role", "roost", "roost"], ["auth", "enable"]):
            ctl(etcd, *words)
        c.ok("RESERVE", "user.enabled", A)
        for i in range(3):
            ctl(etcd, "--user", "root:rootpw", "role", "add", f"other{i}")
            c.ok("RESERVE", f"user.changed{i}", A)
        assert d.is_ready(0)
    finally:
        d.stop()
        etcd.stop()


@pytest.fixture
def behind(plain, request):
    """A server whose etcd is behind a proxy."""
    proxy = EtcdProxy(plain)
    d = Directories(proxy, 1, extra={"etcd_prefix": f"/{request.node.name}/"})
    d.proxy = proxy
    try:
        yield d.start()
    finally:
        proxy.mend()
        d.stop()
        proxy.close()


def test_answers_that_mean_another_try(behind):
    c = session(behind, 0)
    for i, answer in enumerate([(408, b'{"error":"grpc: the client connection is closing","message":"grpc: the client connection is closing","code":1}'),
                                (429, b'{"message":"etcdserver: too many requests","code":8}'), (412, b'{"message":"etcdserver: not leader","code":9}'),
                                (503, b'{"message":"etcdserver: rpc not supported for learner","code":14}'), (504, b'{"message":"deadline","code":4}'),
                                (500, b'{"message":"stream","code":13}')]):
        fault, met = once(f"user.again{i}", answer)
        behind.proxy.set(fault)
        c.ok("RESERVE", f"user.again{i}", A)
        assert met
    # And these do not.
    for i, answer in enumerate([(400, b'{"message":"etcdserver: too many operations in txn request","code":3}'),
                                (403, b'{"message":"etcdserver: permission denied","code":7}')]):
        fault, met = once(f"user.not{i}", answer)
        behind.proxy.set(fault)
        c.no("RESERVE", f"user.not{i}", A)


def test_what_a_lease_is_answered_is_told(behind):
    """What is no JSON is shown. An error within the answer's stream, with HTTP status 200, is no lease that is lost."""
    for answer, told in (((400, b"CommonName of client sending a request against gateway will be ignored\n"), "etcd_cert_file.*use one whose subject"),
                         ((403, b"<html>Go \x1b away"), r"HTTP 403 .*<html>Go \? away"),
                         ((200, b'{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader"}}'), "etcdserver: no leader")):
        behind.proxy.set(lambda path, body, answer=answer: answer if path == "/v3/lease/keepalive" else None)
        wait_for(lambda told=told: re.search(told, behind.daemons[0].text()), f"the log says {told}")
    behind.proxy.mend()
    session(behind, 0).ok("RESERVE", "user.after", A)
    assert "lease_lost" not in behind.daemons[0].text()


def test_a_quota_that_is_used_up():
    """Who reads goes on, who writes is refused, and the log says what an operator has to do."""
    etcd = Etcd(1, options=["--quota-backend-bytes", "3000000"]).start()
    d = Directories(etcd, 1)
    try:
        c = session(d.start(), 0)
        c.ok("RESERVE", "user.before", A)
        for i in range(60):
            if etcd.ctl("put", f"/other/{i}", "x" * 100000).returncode != 0:
                break
        wait_for(lambda: "alarm disarm" in d.daemons[0].text(), "the log says what to do")
        since = time.monotonic()
        wait_for(lambda: time.monotonic() > since + 11, "it has lasted longer than a lease", 20)
        assert d.is_ready(0) and state(session(d, 0), "user.before") == ("RESERVE", A)
        c.no("RESERVE", "user.full", A)
        ctl(etcd, "del", "--prefix", "/other/")
        for words in (["compact", revision_of(etcd)], ["defrag"], ["alarm", "disarm"]):
            ctl(etcd, *words)
        wait_for(lambda: session(d, 0).do("RESERVE", "user.after", A)[1].startswith("OK"), "it writes")
    finally:
        d.stop()
        etcd.stop()


def listed(d):
    """The names in the copy; FIND asks etcd."""
    return [line.split('"')[1] for line in session(d, 0).do("LIST")[0]]


def unseen(d, etcd, change):
    """CHANGE something while the mupdate server does not look, and has no stream in which it would find it."""
    send_signal(d.daemons[0].process.pid, signal.SIGSTOP)
    try:
        etcd.kill(0)
        etcd.start_node(0)
        etcd.wait_healthy()
        change()
    finally:
        d.daemons[0].process.send_signal(signal.SIGCONT)


def test_a_deletion_at_the_revision_that_was_compacted(plain):
    d = Directories(plain, 1, extra={"etcd_prefix": "/compacted/"})
    try:
        c = session(d.start(), 0)
        for i in range(3):
            c.ok("RESERVE", f"user.c{i}", A)

            def change(name=f"user.c{i}"):
                ctl(plain, "del", f"/compacted/mailbox/{name}")
                ctl(plain, "compact", revision_of(plain))
            unseen(d, plain, change)
            wait_for(lambda: listed(d) == [], "it has heard of the deletion")
    finally:
        d.stop()


def test_a_backup_that_was_put_back(tmp_path):
    """It has come as far as the copy by the time that the mupdate server looks, in another way."""
    etcd = Etcd(1).start()
    d = Directories(etcd, 1)
    try:
        c = session(d.start(), 0)
        c.ok("RESERVE", "user.kept", A)
        ctl(etcd, "snapshot", "save", str(tmp_path / "snapshot"))
        c.ok("RESERVE", "user.lost", A)

        def change():
            peer = f"http://127.0.0.1:{etcd.ports[0][1]}"
            etcd.kill(0)
            os.rename(f"{etcd.dir}/n0", f"{etcd.dir}/old")
            ctl(etcd, "snapshot", "restore", str(tmp_path / "snapshot"), "--name", "n0", "--initial-cluster", f"n0={peer}",
                "--initial-advertise-peer-urls", peer, "--data-dir", f"{etcd.dir}/n0", "--initial-cluster-token", "restored")
            etcd.start_node(0)
            etcd.wait_healthy()
            for i in range(30):
                ctl(etcd, "put", "/other", str(i))
        unseen(d, etcd, change)
        wait_for(lambda: listed(d) == ["user.kept"], "it has read the list again")
    finally:
        d.stop()
        etcd.stop()

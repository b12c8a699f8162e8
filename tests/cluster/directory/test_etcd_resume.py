"""On etcd, a position is valid at every mupdate server, and a server that restarts continues with its copy."""
import json
import os
import shutil

import pytest

from etcd import At, Directories, Etcd, session
from fixtures import directories_on_etcd as pair, single_etcd  # noqa: F401
from roost import wait_for
from streams import Follower, activate, records

pytestmark = pytest.mark.real_time


def ctl(etcd, *words):
    r = etcd.ctl(*words)
    assert r.returncode == 0, r.stderr
    return r.stdout


def start(d, i):
    """Returns what the server has logged until it is ready."""
    daemon = d.daemons[i].start()
    d.wait_ready(i)
    return daemon.text()[daemon.said:]


def test_a_position_is_valid_at_every_server(pair):
    a = session(pair, 0)
    activate(a, (f"user.u{i}" for i in range(50)))
    f = Follower().follow(At(pair.ports[0]))
    a.ok("DELETE", "user.u1")
    session(pair, 1).ok("RESERVE", "user.b", "backendb!default")
    assert f.follow(At(pair.ports[1])).listed is None and f.names == ["user.u1", "user.b"]

    for stop in (pair.daemons[1].kill, pair.daemons[1].stop):
        stop()
        activate(a, ["user.read"], stop.__name__)
        f.follow(At(pair.ports[0]))
        activate(a, ["user.missed"], stop.__name__)
        log = start(pair, 1)
        assert "directory.etcd.resumed" in log and "directory.etcd.copied" not in log
        assert f.follow(At(pair.ports[1])).listed is None and f.names == ["user.missed"]

    # A server without a copy has no history, but the followers of the others get the position at which it begins.
    f.follow(At(pair.ports[0]))
    before = f.position
    pair.daemons[1].kill()
    shutil.rmtree(pair.daemons[1].values["configdirectory"] + "/directory-copy")
    assert "directory.etcd.copied" in start(pair, 1)
    wait_for(lambda: f.sync().position != before, "it has the new position")
    assert f.follow(At(pair.ports[1])).listed is None and f.copy == records(a)


def test_a_server_without_a_copy_reads_every_page(pair):
    """The ranges of the pages follow the names' common prefixes."""
    names = [f"{prefix}{i}" for prefix in ("a", "user.with.a.long.prefix.", "é") for i in range(2100)] + ["user", "user.x", "ê"]
    activate(session(pair, 0), names)
    pair.daemons[1].kill()
    shutil.rmtree(pair.daemons[1].values["configdirectory"] + "/directory-copy")
    start(pair, 1)
    assert sorted(records(session(pair, 1))) == sorted(names)


def test_a_restarted_server_reads_what_it_does_not_store(pair):
    """That is who is connected elsewhere, and the registry if its copy was lost."""
    a = session(pair, 0, "frontend")
    a.ok("XFRONTEND", "elsewhere", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3")
    admin = session(pair, 0)
    admin.ok("XREGOFFER", "note/a\t7\t{}\n")
    wait_for(lambda: "\t7\t" in session(pair, 1).do("XREGGET", "note/a")[1], "the other has the record")
    pair.daemons[1].stop()
    shutil.rmtree(pair.daemons[1].values["configdirectory"] + "/registry-mupdate")
    assert "directory.etcd.copied" not in start(pair, 1)
    assert "\t7\t" in session(pair, 1).do("XREGGET", "note/a")[1]
    wait_for(lambda: any('"elsewhere"' in line and line.endswith('"up"') for line in session(pair, 1).ok("XWATCH")), "it knows the frontend")


def test_etcd_is_compacted_past_a_position(single_etcd, pair):
    a = session(pair, 0)
    activate(a, (f"user.u{i}" for i in range(50)))
    session(pair, 1).ok("RESERVE", "user.b", "backendb!default")
    early = Follower().follow(At(pair.ports[1]))
    pair.daemons[1].kill()
    activate(a, ["user.brief"])
    missed = Follower().follow(At(pair.ports[0]))
    a.ok("DELETE", "user.brief")
    a.ok("DELETE", "user.u1")
    ctl(single_etcd, "compact", str(json.loads(ctl(single_etcd, "get", "/x", "-w", "json"))["header"]["revision"]))
    assert "directory.etcd.copied" in start(pair, 1)
    assert early.follow(At(pair.ports[1])).listed is None and early.names == ["user.u1"]
    assert missed.follow(At(pair.ports[1])).listed == "the history does not reach back to the position"
    assert early.copy == missed.copy == records(a)


@pytest.mark.parametrize("last_event", ["put", "del"])
def test_etcd_was_restored_while_the_server_was_down(tmp_path, last_event):
    """It has the same cluster id and term, has advanced past the copy's revision, and agrees about the key that changed last."""
    etcd = Etcd(1).start()
    d = Directories(etcd, 1)
    peer = f"http://127.0.0.1:{etcd.ports[0][1]}"

    def restore(name):
        etcd.kill(0)
        os.rename(f"{etcd.dir}/n0", f"{etcd.dir}/{name}")
        ctl(etcd, "snapshot", "restore", str(tmp_path / "snapshot"), "--name", "n0", "--initial-cluster", f"n0={peer}",
            "--initial-advertise-peer-urls", peer, "--data-dir", f"{etcd.dir}/n0")
        etcd.start()

    try:
        activate(session(d.start(), 0), ["user.kept"])
        ctl(etcd, "snapshot", "save", str(tmp_path / "snapshot"))
        activate(session(d, 0), ["user.lost"])
        note = "/roost/note"
        ctl(etcd, "put", note, "x")
        if last_event == "del":
            ctl(etcd, "del", note)
        f = Follower().follow(At(d.ports[0]))
        d.daemons[0].kill()
        copied = json.loads(ctl(etcd, "get", "/x", "-w", "json"))["header"]["revision"]
        restore("old")
        if last_event == "put":
            ctl(etcd, "put", note, "x")
        while json.loads(ctl(etcd, "put", "/other", "x", "-w", "json"))["header"]["revision"] <= copied:
            pass
        assert "directory.etcd.copied" in start(d, 0)
        assert f.follow(At(d.ports[0])).listed and list(f.copy) == ["user.kept"]
        run, number = f.position.split("-")
        assert Follower(f"{run}-{int(number) + 1000}").follow(At(d.ports[0])).listed == "the position is ahead of this directory"
    finally:
        d.stop()
        etcd.stop()

"""The registry: updates at the directory, the daemons' copies, and what remains when copies are lost or old."""
import contextlib
import errno
import json
import shutil

import pytest

from disk import Disk
from etcd import At
from fixtures import directories_on_etcd, single_etcd  # noqa: F401
from registry import Registry, connect, request
from relay import Relay
from roost import Murder, free_port, http, wait_for

pytestmark = pytest.mark.sanitized


@pytest.fixture
def site(request):
    m = Murder(rules=getattr(request, "param", None)).start()
    m.add_frontend()
    yield m
    m.stop()


def copy_of(daemon):
    return json.loads(http(f"127.0.0.1:{daemon.admin}", "/status.json")[1] or "{}").get("registry", {})


def replace_directory(m, old=None):
    m.mupdate.kill()
    shutil.rmtree(m.dir + "/mupdate")
    if old:
        shutil.copytree(old, m.dir + "/mupdate")
    m.mupdate.start()


def fill(r, count):
    """More than one page of records."""
    records = {f"test/{i:05}": {"text": f"é{i} " * 40} for i in range(count)}
    lines = [request(key, 0, value) for key, value in records.items()]
    requests = ["".join(lines[i:i + 100]) for i in range(0, count, 100)]
    assert r.ask("XREGPUT", *requests) == "OK\n" * len(requests)
    return records


def test_an_update_depends_on_what_it_has_read(site):
    r = connect(site)
    r.put("test/a", {"n": 1})
    version = r.versioned("test/a")[0]
    stale, fresh = (request("test/a", v, "=") + request("test/b", 0, {"n": v}) for v in (version - 1, version))
    assert [line.split()[0] for line in r.ask("XREGPUT", stale, fresh, fresh).splitlines()] == ["CHANGED", "OK", "CHANGED"]
    assert r.all("test/") == {"test/a": {"n": 1}, "test/b": {"n": version}}
    r.put("test/a", None)
    assert r.versioned("test/a")[0] > version and r.get("test/a") is None

    for bad, cause in [("test/c\t0\t[1]\n", "not a JSON object"), ("test/c\t0\t{}", "malformed"), ("k" * 501 + "\t0\t{}\n", "1 to 500 bytes"),
                       (request("test/c", 0, {"x": "y" * 200_000}), "larger than"),
                       ("".join(request(f"test/c{i}", 0, {}) for i in range(121)), "at most 120")]:
        done = r.do("XREGPUT", bad)[1]
        assert done.startswith("NO") and cause in done
    assert list(r.all("test/")) == ["test/b"]


def test_a_daemon_that_was_away_reads_only_the_newer_records(site):
    r, front = connect(site), site.frontends[0]
    r.ask("XREGOFFER", "".join(request(f"old/{i}", 1 + i, {}) for i in range(3000)))
    r.put("test/seen", {})
    wait_for(lambda: copy_of(front).get("records") == r.count(), "it has the old records")
    front.stop()
    fill(r, 2000)
    with contextlib.closing(Relay(site.mupdate_port, records=True)) as line:
        front.values["mupdate_port"] = line.port
        front.start()
        wait_for(lambda: copy_of(front).get("current") and copy_of(front)["records"] == r.count(), "it has caught up")
        assert line.talks[0]["C"].count(b"XREGSINCE") > 1 and b"old/" not in line.talks[0]["S"]


@pytest.mark.parametrize("site", [{"restrict_backends": None}], indirect=True, ids=["trusted backends"])
def test_the_newest_record_survives_a_lost_and_an_old_directory(site):
    frontend, backend = site.frontends[0], site.first
    r = connect(site)
    records = fill(r, 1500)
    r.ask("XREGWAIT")
    wait_for(lambda: copy_of(frontend)["records"] >= 1500, "the frontend has the records")
    frontend.stop()
    shutil.copytree(site.dir + "/mupdate", site.dir + "/old")
    r.put("test/00001", {"text": "newer"})
    r.put("test/00002", None)
    r.put("test/new", {})
    records.update({"test/00001": {"text": "newer"}, "test/new": {}})
    del records["test/00002"]
    wait_for(lambda: copy_of(backend)["records"] == r.count(), "the backend has the last record")

    # The backend teaches the old directory, which teaches the frontend.
    replace_directory(site, site.dir + "/old")
    assert connect(site).all("test/") == records
    frontend.start()
    wait_for(lambda: copy_of(frontend).get("current"), "the frontend is current")

    # Now only the frontend has them. Until it connects, the empty directory refuses updates.
    backend.stop()
    frontend.stop()
    replace_directory(site)
    r = wait_for(lambda: Registry(site), "the mupdate server listens")
    assert r.ask("XREGOPEN") == "unknown"
    assert r.ask("XREGPUT", request("test/new", 0, {})).startswith("FAILED")
    frontend.start()
    assert r.wait_until_current().all("test/") == records


def test_a_damaged_copy_is_fetched_again(site):
    frontend = site.frontends[0]
    fill(connect(site), 100)
    frontend.stop()
    with open(f"{site.dir}/frontend1/registry-frontend-redacted1/data.mdb", "r+b") as f:
        f.write(b"\xff" * 9000)
    site.expect_event("kv.store.damaged")
    frontend.start()
    wait_for(lambda: copy_of(frontend).get("current"), "the frontend is current")
    assert copy_of(frontend)["records"] >= 100 and "problem" not in copy_of(frontend)


def in_etcd(directories, i):
    """A session that counts as a daemon with an empty copy."""
    r = Registry(At(directories.ports[i]))
    r.ask("XREGFOLLOW")
    r.ask("XREGSYNCED")
    return connect(At(directories.ports[i]))


@pytest.mark.real_time
def test_mupdate_servers_share_the_registry_through_etcd(directories_on_etcd, single_etcd):
    one, two = in_etcd(directories_on_etcd, 0), in_etcd(directories_on_etcd, 1)
    records = fill(one, 300)
    assert two.ask("XREGPUT", request("test/00299", 0, {})).startswith("CHANGED")
    wait_for(lambda: two.all("test/") == records, "the second server has the records")

    # etcd loses them, as after its restore. An update still works, and a restart uploads the rest.
    prefix = directories_on_etcd.daemons[0].values["etcd_prefix"] + "registry/test/"
    single_etcd.ctl("del", "--prefix", prefix)
    two.put("test/00000", {"text": "newer"})
    wait_for(lambda: one.get("test/00000") == {"text": "newer"}, "the first server has the update")
    directories_on_etcd.daemons[0].stop()
    directories_on_etcd.daemons[0].start()
    wait_for(lambda: str(single_etcd.ctl("get", "--prefix", "--keys-only", prefix)).count(prefix + "0") >= 300, "etcd has all records again")


def test_a_failed_write_is_no_longer_reported_when_the_disk_works_again(site, monkeypatch):
    disk = Disk(site.dir + "/mupdate")
    site.mupdate.admin = free_port()
    site.mupdate.values["admin_listen"] = f"127.0.0.1:{site.mupdate.admin}"
    site.mupdate.write()
    site.mupdate.stop()
    with monkeypatch.context() as patch:
        for key, value in disk.environment().items():
            patch.setenv(key, value)
        site.mupdate.start()
    r = connect(site)
    site.expect_event("registry.copy.failed")
    disk.rule("sync", error=errno.EIO, per_million=1_000_000, match="registry-mupdate")
    assert r.ask("XREGPUT", request("test/a", 0, {"n": 1})).startswith("FAILED")
    assert "problem" in copy_of(site.mupdate)
    disk.heal()
    wait_for(lambda: "problem" not in copy_of(site.mupdate), "it has written again")
    assert r.get("test/a") is None


@pytest.mark.real_time
def test_etcd_forgets_tombstones_and_cannot_bring_a_record_back(directories_on_etcd, single_etcd):
    def stored():
        return str(single_etcd.ctl("get", "--prefix", "--keys-only", prefix)).count(prefix + "n")
    one, two = in_etcd(directories_on_etcd, 0), in_etcd(directories_on_etcd, 1)
    prefix = directories_on_etcd.daemons[0].values["etcd_prefix"] + "registry/alias/"
    one.ask("XREGOFFER", "".join(request(f"alias/n{i}", 10, None if i else {}) for i in range(300)))
    one.put("forgetting/round", {"proposal": 20})
    wait_for(lambda: stored() == 300 and two.get("forgetting/round"), "etcd and the second server have the records")
    one.ask("XREGFOLLOW")
    one.ask("XREGSYNCED", "20 1 1")
    wait_for(lambda: stored() == 1, "only the live record is left")

    # The second server still has the tombstones.
    two.put("alias/n1", {})
    single_etcd.ctl("put", prefix + "n2", "5\t{}")
    wait_for(lambda: two.versioned("alias/n2") == (21, None), "the old record is refuted")
    assert one.all("alias/") == two.all("alias/") == {"alias/n0": {}, "alias/n1": {}}

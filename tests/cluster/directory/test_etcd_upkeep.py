"""An etcd that fills up or refuses writes is named in the status, and old deleted names leave it."""
import base64
import contextlib
import json
import subprocess
import time

import pytest

from etcd import Directories, Etcd, session
from etcd_proxy import EtcdProxy, once
from imap_commands import must
from roost import ROOST, Murder, free_port, status, wait_for
from tools import write_admin_config

pytestmark = pytest.mark.real_time
QUOTA = 4 << 20
DAY = 24 * 3600


@pytest.fixture(name="etcd")
def small_etcd():
    """It commits each write alone. Otherwise its size grows by whole batches, and can jump from below 80% to the quota."""
    etcd = Etcd(1, options=["--quota-backend-bytes", str(QUOTA), "--backend-batch-limit", "1"]).start()
    yield etcd
    etcd.stop()


def ctl(etcd, *words):
    done = etcd.ctl(*words)
    assert done.returncode == 0, done.stderr
    return done.stdout


def report(m):
    done = subprocess.run([ROOST, "status", "-C", m.dir + "/admin.conf"], capture_output=True, text=True, timeout=60)
    return " ".join(done.stdout.split())


def test_the_status_and_create_report_a_full_etcd(etcd):
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, site=False)
    m.mupdate.admin = free_port()
    m.mupdate.values.update(directory_store="etcd", etcd_endpoints=etcd.endpoints[0], admin_listen=f"127.0.0.1:{m.mupdate.admin}")
    m.expected.update({"directory.etcd.unreachable", "directory.write.failed"})
    write_admin_config(m.dir + "/admin.conf", m.mupdate_port)
    m.start()
    try:
        here, there = (m.raw(d.imap).login("admin") for d in m.members.values())
        must(there, "CREATE taken")
        assert "[ALREADYEXISTS]" in here.cmd("CREATE taken")[1]
        assert "etcd" not in report(m)

        def size():
            return json.loads(ctl(etcd, "endpoint", "status", "-w", "json"))[0]["Status"]["dbSize"]
        while size() < 0.82 * QUOTA:
            ctl(etcd, "put", "/other", "x" * 120000)
        wait_for(lambda: "more than 80% of its quota of 4 MiB" in report(m), "the status warns")
        wait_for(lambda: etcd.ctl("put", "/other", "x" * 120000).returncode != 0, "etcd is full")
        wait_for(lambda: "etcd refuses writes" in (text := report(m)) and "alarm:NOSPACE" in text, "the status names the alarm")
        assert here.cmd("CREATE new")[1].startswith("NO [UNAVAILABLE]")

        revision = json.loads(ctl(etcd, "del", "/other", "-w", "json"))["header"]["revision"]
        for words in ["compact", "--physical", str(revision)], ["defrag"], ["alarm", "disarm"]:
            ctl(etcd, *words)
        wait_for(lambda: "etcd" not in report(m), "the status is clear")
        must(here, "CREATE new")
    finally:
        m.stop()


def test_a_refused_change_is_shown_until_another_succeeds(etcd):
    with contextlib.closing(EtcdProxy(etcd)) as proxy:
        d = Directories(proxy, 1).start()
        try:
            d.daemons[0].admin = d.admins[0]
            c = session(d, 0)
            proxy.set(once("user.refused", (403, b'{"message":"etcdserver: permission denied","code":7}'))[0])
            c.no("RESERVE", "user.refused", "backenda!default")
            assert "permission denied" in status(d.daemons[0])["etcd_write_error"]
            c.ok("RESERVE", "user.accepted", "backenda!default")
            assert "etcd_write_error" not in status(d.daemons[0])
        finally:
            d.stop()


def test_deleted_names_are_removed_by_their_date(etcd):
    def keys(prefix):
        rows = json.loads(ctl(etcd, "get", "--prefix", "/roost/" + prefix, "-w", "json")).get("kvs", [])
        return {base64.b64decode(row["key"]).decode(): row.get("lease") for row in rows}

    d = Directories(etcd, 1)
    for name in "user.old", "user.recent":  # each process takes a lease of its own
        c = session(d.start(), 0)
        c.ok("RESERVE", name, "backenda!default")
        c.ok("DELETE", name)
        d.stop()
    for name, days in ("user.old", 32), ("user.recent", 29):
        lease = keys("mailbox/")["/roost/mailbox/" + name]
        date, = (key for key, attached in keys("graves/").items() if attached == lease)
        ctl(etcd, "del", date)
        ctl(etcd, "put", f"--lease={lease:x}", f"/roost/graves/{int(time.time()) - days * DAY:012}-{lease}", str(lease))
    d.start()
    try:
        wait_for(lambda: list(keys("mailbox/")) == ["/roost/mailbox/user.recent"], "only the old name is removed")
        assert len(keys("graves/")) == 1
    finally:
        d.stop()

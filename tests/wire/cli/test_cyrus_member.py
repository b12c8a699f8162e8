"""packaging/cyrus-member, in a mount namespace with stand-ins for the firewall, curl and Cyrus. tests/site/test_cyrus_failover.py has the real ones."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from roost import ROOT

HAS_NAMESPACES = os.geteuid() == 0 and subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode == 0
pytestmark = pytest.mark.skipif(not HAS_NAMESPACES, reason="the script needs root, and a mount namespace")

CYRUS_ID = 905
MOUNTS = 'mount --bind "$0/etc" /etc; mount --bind "$0/run" /run; mount --bind "$0/sbin" /usr/sbin; exec /usr/sbin/cyrus-member "$@"'
SETTINGS = "servername: backenda\nconfigdirectory: /run/cyrus\nsync_log: yes\nsync_try_imap: no\nsync_host: partner\n"
# A mupdate server's URL is a file with its answer. The file partner is the other member's answer over IMAP.
CURL = """for word; do
    case $word in
    */pair/backenda\\?*) echo "${word#*\\?}" >/run/cyrus/query; exec cat "${word%/pair/*}" ;;
    imap://partner/) exec cat /run/partner ;;
    esac
done
exit 2"""
STAND_INS = {
    "nft": "case $1 in list*) [ -e /run/closed ] ;; delete*) rm /run/closed ;; *'dport csync reject'*) : >/run/closed ;; *) exit 1 ;; esac",
    "curl": CURL, "cyr_info": "cat /etc/imapd.conf", "mbpath": "[ ! -e /run/broken ] && echo /run/cyrus/spool",
    "sync_client": 'echo "$*" >>/run/cyrus/sync_client.log; [ -e /run/partner ] && ! rm /run/cyrus/drop 2>/dev/null',
    "setsid": 'shift; "$@" || true',  # a job has ended when its report has
    "logger": "", "sleep": "", "sync": ""}


class Member:
    def __init__(self, folder):
        self.folder, self.run, self.cyrus = folder, folder / "run", folder / "run/cyrus"
        for path in folder / "etc", folder / "sbin", self.run, self.cyrus, self.cyrus / "sync", self.cyrus / "spool":
            path.mkdir()
            path.chmod(0o755)
        os.chown(self.cyrus, CYRUS_ID, CYRUS_ID)
        self.write("etc/passwd", f"root:x:0:0::/root:/bin/sh\ncyrus:x:{CYRUS_ID}:{CYRUS_ID}::/:/bin/sh\n")
        self.write("etc/group", f"mail:x:{CYRUS_ID}:\n")
        self.write("etc/imapd.conf", SETTINGS)
        for name, text in STAND_INS.items():
            self.write(f"sbin/{name}", f"#!/bin/sh\n{text}\n")
        shutil.copy(Path(ROOT, "packaging/cyrus-member"), folder / "sbin")
        self.boot()

    def write(self, name, text):
        (self.folder / name).write_text(text)
        (self.folder / name).chmod(0o755)

    def call(self, *words):
        return subprocess.run(["unshare", "--mount", "sh", "-ec", MOUNTS, self.folder, *words], env={"PATH": "/usr/bin:/bin"}, cwd="/").returncode

    def boot(self):
        for name in "closed", "cyrus-member.role":
            (self.run / name).unlink(missing_ok=True)
        self.write("run/cyrus-member.priority", "-254\n")
        assert self.call("close") == 0

    def report(self, *answers, status=0):
        """Each answer is that of one mupdate server. Returns the priority, and the state of the replication port."""
        for number, answer in enumerate(answers):
            self.write(f"run/mupdate{number}", answer + "\n")
        assert self.call("report", *(f"/run/mupdate{number}" for number in range(len(answers)))) == status
        return int((self.run / "cyrus-member.priority").read_text()), "closed" if (self.run / "closed").exists() else "open"

    def query(self):
        return (self.cyrus / "query").read_text().strip()


@pytest.fixture
def member(tmp_path):
    return Member(tmp_path)


def test_the_highest_epoch_decides_and_silence_changes_no_role(member):
    assert member.report("the master is not known here", status=1) == (-254, "closed")
    assert member.report("9 master -", "10 replica -", "curl: (7) Failed to connect") == (-254, "open")
    assert member.report("", status=1) == (-254, "open")
    assert member.report("11 master -", "10 replica -") == (100, "closed")
    (member.run / "closed").unlink()
    assert member.report("", status=1) == (0, "closed")
    assert member.report("10 replica -", status=1) == (0, "closed")
    assert member.report("11 master -") == (100, "closed") and member.query().startswith("role=master&")
    (member.cyrus / "roost-member/epoch").write_text("11 0\n")
    assert member.report("1 master -") == (100, "closed")


def test_a_former_master_admits_replication_only_after_it_has_saved(member):
    member.report("1 master -")
    member.write("run/cyrus/spool/7.", "only here")
    member.write("run/cyrus/sync/log", "APPEND user.bob.New\n")
    assert member.report("2 replica -") == (-254, "closed")
    member.boot()
    assert member.report("2 replica -") == (-254, "closed") and member.query() == "role=replica"

    member.write("run/partner", "")
    member.write("run/broken", "")
    assert member.report("2 replica -") == member.report("2 replica -") == (-254, "closed")
    (member.run / "broken").unlink()
    member.write("run/cyrus/drop", "")
    assert member.report("2 replica -") == (-254, "closed")
    assert member.report("2 replica -") == (-254, "open")
    assert [path.read_text() for path in member.cyrus.glob("roost-member/saved/*/user.bob.New/*")] == ["only here"]
    assert (member.cyrus / "sync_client.log").read_text().count(" -m user.bob.New\n") == 2


def test_a_replica_is_complete_only_after_a_comparison(member):
    member.report("1 replica -")
    member.report("1 replica another")
    own = member.query().removeprefix("role=replica&copy=")
    member.report(f"1 replica {own}")
    assert member.query() == f"role=replica&copy={own}"
    member.report("2 master -")
    assert member.query() == f"role=replica&copy={own}&complete"

    member.report("2 master next")
    member.write("run/partner", "")
    member.report("2 master next")
    assert member.query().startswith("role=master&copy=&"), "the first comparison has failed"
    member.report("2 master next")
    assert member.query().startswith("role=master&copy=next&")

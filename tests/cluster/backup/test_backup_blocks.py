"""A full backup shares the unchanged blocks of earlier ones, once all daemons can restore it."""
import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

import registry
import released
from roost import Murder, wait_for
from tools import dump, roost, write_admin_config

RECORD = "naming/backenda/backenda1"


class BackedUpMember:
    def __init__(self, folder):
        self.folder, self.admin, self.backups = folder, folder / "admin.conf", folder / "backups"
        (folder / "key").write_text(os.urandom(32).hex() + "\n")
        self.m = Murder(users=["fred"], backends={"backenda": ["backenda1"]}, site=False,
                        limits={"backup_url": self.backups, "archive_key_file": folder / "key", "backup_interval_s": 0, "backup_keep_s": 0,
                                "expunge_delay": 0, "search_index": "no"})
        self.member, = self.m.members.values()
        write_admin_config(self.admin, self.m.mupdate_port)

    def start(self, messages):
        self.m.start()
        self.m.create_user("fred")
        self.add(messages)

    def add(self, messages):
        with self.m.imap("fred") as c:
            for _ in range(messages):
                assert c.append("INBOX", None, None, b"Subject: x\r\n\r\n" + os.urandom(40_000).hex("\n", 20).encode().replace(b"\n", b" \r\n"))[0] == "OK"

    def erase(self, uid):
        with self.m.imap("fred") as c:
            assert c.select()[0] == c.uid("STORE", str(uid), "+FLAGS", r"\Deleted")[0] == c.expunge()[0] == "OK"
        roost("compact", self.member)

    def chunks(self):
        return {path.name: path.stat().st_size for path in self.backups.glob("data/*/*")}

    def back_up(self):
        """Returns the bytes of the new chunks, after it has compared a restore with the member."""
        before = self.chunks()
        roost("backup", "-C", self.admin)
        config, target = self.folder / "restored.conf", self.folder / "restored"
        config.write_text(Path(self.member.config).read_text().replace(f"{self.m.dir}/{self.member.name}", str(target)))
        roost("restore", "--exact", "-C", config)
        roost("verify", "-C", config)
        assert roost("dump", "-C", config).splitlines()[2:] == dump(self.member).splitlines()[2:]  # the member may have a later LSN
        shutil.rmtree(target)
        return sum(size for name, size in self.chunks().items() if name not in before)

    def wait_for_maps(self):
        with contextlib.closing(registry.connect(self.m)) as r:
            wait_for(lambda: (r.get(RECORD) or {}).get("backup_maps"), "the member has published its features")

    def restart(self, executable):
        self.member.stop()
        self.member.executable = executable
        self.member.start()
        self.m.wait_until_ready()


@pytest.fixture(name="site")
def backed_up_member(tmp_path):
    site = BackedUpMember(tmp_path)
    yield site
    site.m.stop()


def test_an_erasure_uploads_little_unless_a_daemon_is_older(site):
    site.start(60)
    site.wait_for_maps()
    site.erase(1)
    first = site.back_up()
    site.erase(50)
    assert site.back_up() < first / 20

    with contextlib.closing(registry.connect(site.m)) as r:
        r.put(RECORD, {key: value for key, value in r.get(RECORD).items() if key != "backup_maps"})
    site.erase(51)
    assert site.back_up() > first * 0.9


@pytest.mark.real_time
@pytest.mark.older_layout
def test_release_0_5_0_continues_and_prunes_such_backups_and_never_misreads_them(site):
    def restore_with_old():
        return subprocess.run([old, "backup", "--test", "-C", site.member.config], capture_output=True, text=True)

    new, old = site.member.executable, released.executable(released.LAST)
    site.member.executable = old
    site.start(100)
    site.erase(1)
    first = site.back_up()

    site.restart(new)
    site.wait_for_maps()
    site.add(1)
    assert site.back_up() < first / 20 and restore_with_old().returncode == 0
    site.erase(10)
    site.back_up()
    site.erase(20)
    site.add(1)  # so that the journal has the backup's last entry, and the next run can extend it
    assert site.back_up() < first / 20
    assert "the record of a file is invalid" in restore_with_old().stdout

    site.restart(old)
    for _ in range(3):
        site.add(1)
        assert site.back_up() < first / 20
    assert not [name for name in site.chunks() if name.endswith("-seed")]
    site.erase(30)
    site.back_up()
    assert restore_with_old().returncode == 0

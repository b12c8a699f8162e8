"""The disk of the archive is mounted after the daemons have entered their sandbox."""
import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

import schedule
import scratch
from archiving import ARCHIVE_LEVEL, archive_status, problem
from imap_commands import must
from packed_mail import message
from roost import Murder, roost, status, wait_for

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE or os.geteuid() != 0, reason="mounting needs root, and the scheduler's namespace")


@contextlib.contextmanager
def mounted(*words):
    subprocess.run(["mount", *words], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", words[-1]], check=True)


@contextlib.contextmanager
def disk(point):
    """Each mount has new inodes, as that of a real disk does."""
    content = point.with_name("content")
    content.mkdir(exist_ok=True)
    with mounted("-t", "tmpfs", "disk", point):
        shutil.copytree(content, point, dirs_exist_ok=True)
        yield
        shutil.copytree(point, content, dirs_exist_ok=True)


@pytest.fixture
def point():
    path = Path(scratch.directory("roost-mnt."), "disk")
    path.mkdir()
    return path


@pytest.fixture
def site(point):
    m = Murder(loops=1, site=False)
    roost("archive", "new-key", f"{m.dir}/key")
    m.first.values.update(archive_url=point / "deep/archive", archive_key_file=f"{m.dir}/key", archive_cache_size=0)
    yield m
    m.stop()


def archive_a_message(site):
    wait_for(lambda: status(site.first)["format_level"] >= ARCHIVE_LEVEL and not archive_status(site.first)["checking"] and not problem(site.first),
             "the member can archive", 400)
    site.create_user("fred")
    text = message(1, bytes(range(256)) * 400)
    must(site.at("fred", site.first), b'APPEND INBOX "01-Feb-2020 12:00:00 +0000" {%d+}\r\n%s' % (len(text), text))
    roost("compact", site.first)
    return text


def fetch(site):
    with site.imap("fred", mailbox="INBOX") as c:
        result, data = c.fetch("1", "(BODY.PEEK[])")
        return data[0][1] if result == "OK" else None


@pytest.mark.parametrize("restarts", [False, True], ids=["again", "late"])
def test_archived_mail_returns_with_its_disk(site, point, restarts):
    with disk(point):
        text = archive_a_message(site.start())
    if restarts:
        site.stop()
        site.start()
    assert fetch(site) is None
    roost("compact", site.first, status=None)
    assert not os.listdir(point)
    with disk(point):
        wait_for(lambda: fetch(site) == text, "the message can be read")
        site.stop()


@pytest.mark.parametrize("plan", ["/etc/fstab", "/etc/systemd/system"])
def test_the_first_use_waits_for_a_planned_disk(site, point, plan):
    if not os.path.exists(plan):
        pytest.skip(f"there is no {plan}")
    (point / "NOT_MOUNTED").touch()
    Path(site.dir, "system").mkdir()
    Path(site.dir, "system/disk.mount").write_text(f"[Mount]\nWhat=disk\nWhere = {point}/\n")
    Path(site.dir, "fstab").write_text(f"disk {point} tmpfs nofail\n")
    with mounted("--bind", Path(site.dir, Path(plan).name), plan):
        site.start()
        wait_for(lambda: f"{point} is not mounted" in problem(site.first), "the status names the disk")
        assert os.listdir(point) == ["NOT_MOUNTED"]
        with disk(point):
            assert archive_a_message(site) == fetch(site) and os.listdir(point / "deep/archive/mail")
            site.stop()


def test_a_mount_beside_the_configuration_does_not_make_that_writable(site, point):
    (point.parent / "etc").mkdir()
    site.first.values["users_file"] = shutil.copy(site.users, point.parent / "etc")
    with disk(point):
        archive_a_message(site.start())
    if not status(site.first)["sandbox"]["landlock"]:
        pytest.skip("this kernel has no Landlock")
    with disk(point):
        assert fetch(site) is None
        wait_for(lambda: "restart the daemon" in problem(site.first), "the status names the cure")

"""Backups as a new site has them: in a directory that only one member can reach, with a reminder to copy the key."""
import os
import shutil
import subprocess

import pytest

from backed_up import Site, backup_problems
from roost import ROOST, wait_for

pytestmark = pytest.mark.sanitized


def with_one_directory(member, text):
    lines = [line for line in text.splitlines(True) if member.endswith("1") or not line.startswith("backup_url")]
    return "".join(lines) + f"backup_member: {member[:-1]}1\nbackup_key_reminder: yes\n"


@pytest.fixture(name="site", scope="module")
def site_with_one_directory(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("storage"), edit=with_one_directory) as s:
        yield s


def test_the_named_member_makes_the_backup_in_either_role(site):
    for master in "backenda1", "backenda2":
        site.wait_master("backenda")
        site.run("promote", "backenda", master, status=None)
        wait_for(lambda: site.wait_master("backenda") == master, "the master")
        assert "by backenda1" in site.run("backup")
    assert "backup_failed" not in backup_problems(site)


def test_the_status_explains_a_backup_without_that_member(site):
    site.kill("backendb1")
    wait_for(lambda: site.master("backendb") == "backendb2", "the failover")
    assert "only the host of backendb1 has backup_url" in site.run("backup", status=1)
    wait_for(lambda: "backendb1" in backup_problems(site)["backup_failed"], "the problem")


def test_the_reminder_lasts_until_a_true_copy_is_shown(site, tmp_path):
    def confirm(text):
        return subprocess.run([ROOST, "backup", "--confirm-key", "-", "--murder", site.dir], input=text, capture_output=True, text=True)

    assert "backup_key_unconfirmed" in backup_problems(site)
    assert "itself" in site.run("backup", "--confirm-key", site.key, status=1)
    assert "not a key file" in confirm(site.key.read_text()[:60]).stderr
    assert "newest key" in confirm(os.urandom(32).hex()).stderr
    assert "backup_key_unconfirmed" in backup_problems(site)
    assert confirm(site.key.read_text()).returncode == 0
    wait_for(lambda: "backup_key_unconfirmed" not in backup_problems(site), "the end of the reminder")

    site.roost("archive", "new-key", str(site.key))
    assert "backup_key_unconfirmed" in backup_problems(site)
    site.run("backup", "--confirm-key", shutil.copy(site.key, tmp_path))
    wait_for(lambda: "backup_key_unconfirmed" not in backup_problems(site), "the end of the second reminder")

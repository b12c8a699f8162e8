"""Backups that depend on the archive, in a cluster whose members each have their own archive directory."""
import shutil
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, past_second


@pytest.fixture(name="site", scope="module")
def site_with_archived_mail(tmp_path_factory):
    folder = tmp_path_factory.mktemp("storage")
    with Site(folder, settings={"backup_copies_archive": "no"},
              edit=lambda member, text: text.replace(f"{folder}/archive", f"{folder}/archive/{member}")) as s:
        if s.home("fred") == s.home("mary"):
            s.move_away("mary")
        for user in s.users:
            s.add(user, LONG_AGO)
            s.add(user, lines=2000)
            s.compact(s.home(user))
        s.run("backup")
        yield s


def test_each_server_is_read_from_its_own_archive(site):
    for config in "cli", "backenda1", "backendb2":
        assert site.run("backup", "--test", on=config).count("ok: 1 archived messages") == 2
    for user in site.users:
        site.run("restore", "--user", user, "--as", f"{user}-copy")
        assert site.mail(f"{user}-copy") == site.mail(user)


def test_a_forced_restore_of_a_user_skips_a_damaged_pack(site):
    server = site.home("fred")
    pack = max(Path(site.storage["backup_url"], "data", server).iterdir(), key=lambda path: path.stat().st_size)
    content, restore = pack.read_bytes(), ("restore", "--user", "fred", "--as", "rescued", "--server", server)
    pack.write_bytes(content[:len(content) // 2] + bytes(8) + content[len(content) // 2 + 8:])
    try:
        assert "--force" in site.run(*restore, status=1)
        assert "1 messages are damaged in the backup" in site.run(*restore, "--force", status=1)
    finally:
        pack.write_bytes(content)
    assert site.mail("rescued") == [min(site.mail("fred"), key=len)]


def test_a_drill_refuses_another_name_of_the_live_archive(site, tmp_path):
    shutil.copy(site.archive / "backenda1" / "label", tmp_path)  # as another mount point would show it
    assert "has the label of the live archive" in site.run("restore", "--cluster", "--drill", tmp_path, status=1, on="backenda1")


def test_a_running_member_is_not_told_to_move_its_data(site):
    printed = site.run("restore", "--cluster", status=1, on=site.safe)
    assert printed.count("stop it first") == 4 and "move it away" not in printed


def test_an_earlier_state_has_the_logins_of_its_time(site):
    mail, then = site.mail("mary"), past_second()
    site.run("user", "rename", "mary", "maria")
    site.run("backup")
    site.stop(keep=True)
    shutil.rmtree(site.dir)
    assert "warning" not in site.run("restore", "--cluster", "--until", then, on=site.safe)
    users = Path(site.dir, "users").read_text()
    assert "mary:" in users and "maria:" not in users
    site.start()
    assert site.mail("mary") == mail

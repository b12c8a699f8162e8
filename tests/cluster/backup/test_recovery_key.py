"""With backup_public_key, the daemons cannot read the hosts' files in the backups."""
import shutil
import subprocess
from pathlib import Path

import pytest

from backed_up import Site, saved_contents
from roost import ROOST, wait_for


def add_key(path):
    """Returns its public key."""
    subprocess.run([ROOST, "archive", "new-key", path], check=True, capture_output=True)
    return subprocess.check_output([ROOST, "backup", "--public-key", path], text=True).strip()


@pytest.fixture
def site(tmp_path):
    public = add_key(tmp_path / "recovery.key")
    with Site(tmp_path, settings={"backup_public_key": public, "backup_key_reminder": "yes"}) as site:
        site.public, site.recovery = public, tmp_path / "recovery.key"
        yield site


def reminds(site):
    return '"kind":"recovery_key_unconfirmed"' in site.run("status", "--json").replace(" ", "")


def test_only_the_recovery_key_restores_the_files(site, tmp_path):
    message, empty = site.add("fred"), Path(site.dir, "empty")
    empty.touch()
    Path(site.dir, "more.conf").write_text(f"mupdate_server: localhost\nusers_file: {empty}\n")
    site.hashes = site.config_hashes()
    site.run("backup")
    contents = saved_contents(tmp_path / "backups", site.key)
    assert str(empty) in dict(contents) and all(content.startswith("sealed:") for _, content in contents)
    site.run("backup")
    assert saved_contents(tmp_path / "backups", site.key) == contents, "unchanged files were saved again"

    elsewhere = site.recovery.rename(tmp_path / "elsewhere")
    site.run("backup", "--test")
    assert "need the recovery key" in site.run("restore", "--cluster", on=site.safe, status=1)
    assert "wrong key" in site.run("restore", "--cluster", "--recovery-key", site.key, on=site.safe, status=1)
    assert "new-secrets" not in site.wipe_and_restore("--recovery-key", elsewhere)
    assert "old secrets" not in site.run("status")
    add_key(elsewhere)
    assert "older than your newest recovery key" in site.wipe_and_restore("--recovery-key", elsewhere)
    assert "WARNING:  A restore has brought back old secrets" in site.run("status")
    for mark in Path(site.dir).rglob("old-secrets-restored"):
        mark.unlink()
    assert "old secrets" not in site.run("status")
    assert message in site.mail("fred") and empty.read_bytes() == b""
    shutil.rmtree(tmp_path / "backups/hosts")
    assert "the files of no host" in site.run("backup", "--test", on=site.safe)


def test_each_recovery_key_has_to_be_confirmed(site, tmp_path):
    site.run("backup", "--confirm-key", shutil.copy(site.key, tmp_path / "copy"))
    assert reminds(site)
    assert "has the recovery key" in site.run("backup", "--confirm-key", site.recovery)
    wait_for(lambda: "_key_unconfirmed" not in site.run("status", "--json"), "the end of both reminders")
    old = shutil.copy(site.recovery, tmp_path / "old")
    with site.setting("backup_public_key", add_key(site.recovery)):
        assert reminds(site)
        assert "copy that file again" in site.run("backup", "--confirm-key", old, on="backenda1", status=1)

    for wrong in site.public[:-2], site.public[:30] + "01"[site.public[30] == "0"] + site.public[31:], site.key.read_text().strip():
        (tmp_path / "wrong.conf").write_text(Path(site.dir, "backenda1.conf").read_text().replace(site.public, wrong))
        for command in ("config", "check"), ("backup", "--files", "-C"):
            done = subprocess.run([ROOST, *command, tmp_path / "wrong.conf"], capture_output=True, text=True)
            assert done.returncode != 0 and "not the output of" in done.stdout + done.stderr

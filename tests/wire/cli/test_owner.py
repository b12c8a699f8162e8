"""Root uses a tool on what belongs to the daemon's account: the daemon can read it afterwards."""
import os
import subprocess

import pytest

from roost import ROOST, Murder, roost, wait_for

DAEMON = 65534

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture(scope="module")
def member():
    """A stopped member whose files belong to another account than ours."""
    m = Murder(users=["fred"], site=False).start()
    m.create_user("fred")
    c = m.imap("fred", mailbox="INBOX")
    for i in range(3):
        c.append("INBOX", None, None, b"Subject: %d\r\n\r\nbody\r\n" % i)
    c.logout()
    m.first.stop()
    m.mupdate.stop()
    os.chmod(m.dir, 0o755)
    for path in m.first.values["configdirectory"], m.mupdate.values["configdirectory"]:
        for directory, _, files in os.walk(path):
            for name in [directory, *(os.path.join(directory, f) for f in files)]:
                os.chown(name, DAEMON, DAEMON)
    yield m
    m.stop()


def owners(path):
    return {os.lstat(os.path.join(d, f)).st_uid for d, _, files in os.walk(path) for f in [".", *files]}


def test_tools_of_root_leave_the_partition_to_its_daemon(member):
    config, partition = member.first.config, member.first.values["partition-default"]
    roost("rebuild", "-C", config)
    assert owners(partition) == {DAEMON}
    roost("reindex", "-C", config)
    roost("verify", "-C", config)
    assert owners(partition) == {DAEMON}
    exported = subprocess.run([ROOST, "mupdate", "export", "-C", member.mupdate.config], capture_output=True, text=True, check=True).stdout
    directory = member.mupdate.values["configdirectory"]
    for name in os.listdir(directory + "/directory"):
        os.unlink(f"{directory}/directory/{name}")
    roost("mupdate", "import", "-C", member.mupdate.config, input=exported)
    assert owners(directory) == {DAEMON}


def test_passwords_that_everybody_can_read_are_told(member):
    daemon = member.first
    for mode, is_told in (0o600, False), (0o644, True):
        daemon.write()
        os.chmod(daemon.config, mode)
        before = len(daemon.text())
        daemon.start()
        wait_for(lambda b=before: "backend.role.started" in daemon.text()[b:], "it has started")
        assert (" warning config.file.readable " in daemon.text()[before:]) == is_told
        assert daemon.stop() == 0


def test_a_users_file_keeps_its_rights_and_its_link(member, tmp_path):
    real, link = tmp_path / "real", tmp_path / "users"
    real.write_text("")
    os.chown(real, DAEMON, 12)
    os.chmod(real, 0o640)
    link.symlink_to(real)
    config = tmp_path / "conf"
    config.write_text(f"users_file: {link}\n")
    for verb in "add", "passwd", "del":
        roost("user", verb, "gina", "-C", str(config), input="" if verb == "del" else "secret\n")
        status = real.stat()
        assert (status.st_uid, status.st_gid, status.st_mode & 0o7777) == (DAEMON, 12, 0o640), verb
        assert link.is_symlink() and ("gina:" in real.read_text()) == (verb != "del")

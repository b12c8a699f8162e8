"""The strict logins of a site of `roost setup`, and the two rounds in which an existing site gets them."""
import imaplib
import shutil
import signal

import pytest

from hosts import Host, edit, own_network, roost
from roost import wait_for

SITE = "--domain example.org --host 127.0.0.1 --writers 1".split()
SECRET = "ten-green-bottles"
FRONTEND, BACKEND = 143, 1143


def run_setup(directory, *options, **more):
    return roost("setup", "--dir", directory, "--files-only", *options, etc=directory / "etc", **more)


def write_earlier_plan(directory, *lines):
    """The plan and the secrets of a site from before strict logins. It also lacks LINES."""
    run_setup(directory, *SITE)
    for line in "logins strict", "backends restricted", *lines:
        edit(directory / "plan", line + "\n", "")
    for name in "passwords/site_commands", "passwords/login_secret", "private/users", "private/daemons":
        (directory / name).unlink()
    shutil.rmtree(directory / "hosts")


def logs_in(port, name, password):
    with imaplib.IMAP4("127.0.0.1", port) as imap:
        try:
            return imap.login(name, password)[0] == "OK"
        except imaplib.IMAP4.error:
            return False


def mechanisms():
    with imaplib.IMAP4("127.0.0.1", FRONTEND) as imap:
        return {word[5:] for word in imap.capabilities if word.startswith("AUTH=")}


def install_and_reload(host, *options):
    host.install(*options)
    before = {name: len(host.lines(name, ".role.reloaded")) for name in host.processes}
    for name in host.processes.keys() - {"login"}:
        host.processes[name].send_signal(signal.SIGHUP)
    wait_for(lambda: all(len(host.lines(name, ".role.reloaded")) > count for name, count in before.items()), "the daemons have reloaded")


def test_every_host_of_a_new_site_is_strict(tmp_path):
    assert "--strict-logins" not in run_setup(tmp_path, "--domain", "example.org", "--host", "a.test")
    run_setup(tmp_path, "--add-host", "b.test", "--strict-logins")
    files = {path: path.read_text() for role in ("admin", "mupdate", "backend", "login", "frontend") for path in tmp_path.glob(f"hosts/*/{role}*.conf")}
    assert {path.stem for path, text in files.items() if "strict_logins: yes" not in text} == {"admin", "login"}
    for account, holders in ("admin", set()), ("site_commands", {"admin"}):
        assert {path.stem for path, text in files.items() if (tmp_path / "passwords" / account).read_text() in text} == holders
    assert "inner ports serve any address" in run_setup(tmp_path, "--privileged-networks", "any")


@pytest.mark.parametrize("line, message", [("roles separate", "roost setup separate"), ("privileged-networks hosts", "add --privileged-networks")])
def test_a_conversion_names_what_it_needs(tmp_path, line, message):
    write_earlier_plan(tmp_path, line)
    assert message in run_setup(tmp_path, "--strict-logins", status=1)
    assert "logins" not in (tmp_path / "plan").read_text()


def test_a_running_site_is_converted(tmp_path):
    write_earlier_plan(tmp_path)
    assert "roost setup --strict-logins" in run_setup(tmp_path)
    admin = (tmp_path / "passwords/admin").read_text().strip()
    with own_network():
        assert "all daemons must run" in run_setup(tmp_path, "--strict-logins", status=1)
        host = Host(tmp_path, "127.0.0.1")
        host.install()
        for name in "mupdate", "backend-backenda1", "login", "frontend":
            host.start(name)
            host.wait_for_line(name, ".role.started")
        for name in "backend-backenda1", "frontend":
            host.roost("wait", "ready", "-C", host.etc / f"{name}.conf")
        host.roost("user", "create", "ann", input=SECRET)
        host.roost("user", "add", "filed", input=SECRET)
        assert logs_in(BACKEND, "ann", SECRET) and "SCRAM-SHA-256" in mechanisms()

        assert "not strict yet" in run_setup(tmp_path, "--strict-logins")
        assert "lacks the account" in run_setup(tmp_path, "--strict-logins")
        install_and_reload(host, "--keep")
        assert "lacks the account" in run_setup(tmp_path, "--strict-logins"), "the operator's file of users was kept"
        host.roost("user", "add", "site_commands", input=(tmp_path / "passwords/site_commands").read_text())
        install_and_reload(host)
        host.roost("user", "create", "bob", input=SECRET)

        with imaplib.IMAP4("127.0.0.1", FRONTEND) as imap:
            imap.login("ann", SECRET)
            imap.select()
            assert "not strict yet" not in run_setup(tmp_path, "--strict-logins")
            install_and_reload(host)
            assert imap.select()[0] == "OK"
        assert mechanisms() == {"PLAIN", "LOGIN"}
        host.roost("user", "create", "carl", input=SECRET)
        for name, password in ("carl", SECRET), ("admin", admin):
            assert logs_in(FRONTEND, name, password) and not logs_in(BACKEND, name, password)
        for name in "admin", "site_commands", "proxy", "mta":
            assert "privileged account" in host.roost("user", "create", name, input=SECRET, status=1)
        assert host.roost("admin", "list").split()[2::2] == ["admin", "site_commands"]
        assert "no second factor" in host.roost("factor", "list", "admin")

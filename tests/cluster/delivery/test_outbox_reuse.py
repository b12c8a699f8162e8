"""A job of the outbox reaches the user that it came from, and never a new user of the same name. The users have no domain."""
import contextlib
import pathlib
import re
import subprocess

import pytest

import mta
from local import Lmtp
from managesieve import install
from roost import PASSWORD, ROOST, Murder, wait_for


@pytest.fixture(name="m", scope="module")
def start(tmp_path_factory):
    sendmail = mta.Program(tmp_path_factory.mktemp("reuse") / "sendmail")
    m = Murder(users=["gone", "ann", "bob", "carl", "dora", "emil"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, sieve=True,
               limits={"sendmail": sendmail.path}, rules={"virtdomains": None, "defaultdomain": None}).start()
    m.far_users = m.members["backendb1"].values["users_file"]
    m.sendmail, m.front = sendmail, m.add_frontend()
    yield m
    m.stop()


def user(m, *commands):
    for command in commands:
        subprocess.run([ROOST, "user", *command.split(), "-C", m.config], input=PASSWORD.encode(), check=True, timeout=120)


def admin(m, daemon, command):
    with contextlib.closing(m.raw(daemon.imap).login("admin")) as c:
        lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return lines


def deliver(m, name, script):
    install(m.first.sieve, name, script)
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as c:
        assert c.deliver("s@example.org", [name], b"Subject: private\r\n\r\ntext\r\n")[0][0] == 250


def count(m, name):
    return int(re.search(r"MESSAGES (\d+)", admin(m, m.front, f"STATUS user/{name} (MESSAGES)")[0])[1])


def test_a_refused_redirect_returns_to_its_own_inbox(m):
    m.sendmail.set_down(True)
    user(m, "create gone backenda", "create ann backenda", "create bob backendb", "move bob backenda")
    for name in "gone", "ann", "bob":
        deliver(m, name, 'redirect "never@example.net";')
    user(m, "move gone backendb", "delete gone", "create gone backendb")
    user(m, "move ann backendb", "rename ann anna", "create ann backendb")
    user(m, "move bob backendb", "rename bob robert", "create bob backenda")
    m.sendmail.set_down(False)
    wait_for(lambda: count(m, "anna") and count(m, "robert"), "the renamed users have their mail")
    wait_for(lambda: re.search("outbox.job.deferred .*user=gone .*the user is deleted", m.first.text()), "the third job finds nobody")
    assert [count(m, name) for name in ("gone", "ann", "bob", "anna", "robert")] == [0, 0, 0, 1, 1]


def start_far(m, users_file):
    far = m.members["backendb1"]
    far.values["users_file"] = users_file
    far.write()
    far.start()
    wait_for(lambda: m.is_master(far.name), "it serves")


def delay_filing(m, tmp_path, name):
    """Queue a filing into NAME's folder on the other server, which refuses the login for it. Returns that server's member."""
    far = m.members["backendb1"]
    m.expected.add("backend.move.auth_refused")
    (tmp_path / "users").touch(0o600)
    (tmp_path / "users").write_text(re.sub("(?m)^backenda:.*\n", "", pathlib.Path(m.far_users).read_text(encoding="utf-8")))
    assert far.stop() == 0
    start_far(m, tmp_path / "users")
    admin(m, m.first, f"CREATE user/{name}")
    admin(m, far, f"CREATE user/{name}/Work")
    deliver(m, name, 'require "fileinto"; fileinto "Work";')
    wait_for(lambda: re.search(f"outbox.job.deferred .*to=user.{name}.Work", m.first.text()), "the filing waits")
    return far


def test_a_filing_waits_for_the_end_of_a_rename(m, tmp_path):
    far = delay_filing(m, tmp_path, "emil")
    assert far.stop() == 0
    user(m, "rename emil emile")
    outcome = wait_for(lambda: re.search(r"outbox\.job\.(\w+) .*to=user.emile.Work", m.first.text()), "the new name is tried")[1]
    start_far(m, m.far_users)
    assert outcome == "deferred"
    wait_for(lambda: re.search("mail.message.filed .*mbox=user.emile.Work", far.text()), "the folder has the mail")
    assert count(m, "emile") == 0


def test_a_delayed_filing_follows_the_users_own_folder(m, tmp_path):
    far = delay_filing(m, tmp_path, "carl")
    user(m, "rename carl karl", "create carl backenda")
    admin(m, m.first, "CREATE user/carl/Work")
    admin(m, m.first, "SETACL user/carl/Work anyone p")
    assert far.stop() == 0
    start_far(m, m.far_users)
    wait_for(lambda: re.search("mail.message.filed .*mbox=user.karl.Work", far.text()), "the renamed user has the mail")
    assert [count(m, name) for name in ("carl", "carl/Work")] == [0, 0]


def test_an_event_redirects_with_the_null_sender_if_no_domain_is_known(m):
    admin(m, m.first, "CREATE user/dora")
    install(m.first.sieve, "dora", 'redirect "away@example.net";')
    with contextlib.closing(m.raw(m.first.imap).login("dora")) as c:
        for command in 'SETMETADATA INBOX (/shared/imapsieve/script "main")', "APPEND INBOX {14+}\r\nSubject: x\r\n\r\n":
            assert c.cmd(command)[1].startswith("OK")
    assert [mail.sender for mail in wait_for(m.sendmail.mails, "it is redirected")] == ["<>"]

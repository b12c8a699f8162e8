"""Limits refuse only growth, follow a user who moves, and are named in their refusals."""
import base64
import contextlib
import os

import pytest

import mta
from imap_commands import no
from local import Lmtp
from managesieve import ManageSieve, install
from partitions import said, status
from roost import FORMAT_LEVEL, PASSWORD, Murder, reload, wait_for
from tools import run, write_admin_config
from user_limits import KILO, deliver, sent_to

USERS = [f"u{i}" for i in range(12)]
LIMITS = {"max_user_folders": 3, "max_user_subscriptions": 1, "max_user_metadata": 2500, "sieve_maxscripts": 1, "lmtp_max_recipients": 1}
ANNOTATED = f"ANNOTATION (/comment (value.shared {KILO} value.priv {KILO})) {{4+}}\r\na: b"


@pytest.fixture(name="m", scope="module")
def start():
    smtp = mta.Smtp()
    m = Murder(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"], sieve=True,
               limits={**LIMITS, "smtp_backend": "host", "smtp_host": smtp.address}).start()
    for member in m.members.values():
        wait_for(lambda d=member: sum("level.raised" in line and f"level={FORMAT_LEVEL}" in line for line in d.text().splitlines()) == 2,
                 "the format level is in force")
    m.add_frontend()
    m.smtp, m.unused, m.root, m.config = smtp, iter(USERS), m.raw().login("admin"), m.dir + "/admin.conf"
    write_admin_config(m.config, m.mupdate_port)
    yield m
    m.stop()
    smtp.close()


def new_user(m):
    name = next(m.unused)
    said(m.root, f"CREATE user/{name} default")
    return name, m.raw().login(name)


def test_a_move_to_another_partition_is_not_growth(m):
    (name, c), (other, owner) = new_user(m), new_user(m)
    for box in f"user/{name}/Far", f"user/{other}/Far":
        said(m.root, f"CREATE {box} two")
        said(m.root, f"SETMETADATA {box} (/shared/a {KILO} /shared/b {KILO} /shared/c {KILO})")
    said(owner, f"SETACL Far {name} lrin")
    said(c, f"APPEND INBOX {ANNOTATED}")
    said(c, "SELECT INBOX")
    for command in "COPY 1 Far", f'MOVE 1 "Other Users/{other}/Far"':
        no(c.cmd(command)[1], "max_user_metadata")
    said(c, "MOVE 1 Far")
    assert (status(c, "INBOX"), status(c, "Far")) == (0, 1)


def test_mail_is_restored_for_a_user_who_is_over_the_limits(m):
    name, c = new_user(m)
    for folder in "Restored", "Undeleted":
        said(c, f"CREATE {folder}")
        said(c, f"APPEND {folder} ANNOTATION (/comment (value.shared {KILO})) {{4+}}\r\na: b")
    os.mkdir(backup := m.dir + "/backup")
    run("backup", backup, "-C", m.first.config)
    for command in "DELETE Restored", "DELETE Undeleted", "CREATE A", "CREATE B", f"SETMETADATA A (/shared/a {KILO} /shared/b {KILO})":
        said(c, command)
    run("undelete", f"user.{name}.Undeleted", "-C", m.config)
    assert status(c, "Undeleted") == 1
    run("restore", "--from", backup, "--user", name, "-C", m.config)
    assert (status(c, "Restored"), status(c, "Undeleted")) == (1, 1)
    for folder in "AB":
        said(c, f"DELETE {folder}")
    no(c.cmd("CREATE A")[1], "max_user_folders")
    no(c.cmd(f"SETMETADATA INBOX (/shared/a {KILO})")[1], "max_user_metadata")


@pytest.mark.parametrize("authcid, answer", [("admin", "OK"), ("frontend", "NO")])
def test_an_administrator_who_acts_for_a_user_is_not_limited(m, authcid, answer):
    """That is how `roost import` logs in."""
    name, c = new_user(m)
    said(c, "SUBSCRIBE a")
    c = m.raw()
    c.line()
    said(c, "AUTHENTICATE PLAIN " + base64.b64encode(f"{name}\0{authcid}\0{PASSWORD}".encode()).decode())
    assert c.cmd("SUBSCRIBE b")[1].startswith(answer)


def test_usage_follows_a_user_to_another_server_and_back(m):
    name, c = new_user(m)
    for command in "CREATE A", "CREATE B", "SUBSCRIBE A", f"APPEND A {ANNOTATED}":
        said(c, command)
    said(m.root, f"CREATE user/{name}/Extra")
    root = m.raw(m.frontends[0].imap).login("admin")
    for server in "backendb", "backenda":
        said(root, f"XFER user/{name} {server}")
        c = m.raw(m.members[server + "1"].imap).login(name)
        for command, key in ("CREATE C", "folders"), ("SUBSCRIBE B", "subscriptions"), (f"SETMETADATA B (/shared/a {KILO})", "metadata"):
            no(c.cmd(command)[1], "max_user_" + key)
    for command in ("DELETE A", "DELETE Extra", "UNSUBSCRIBE A", "UNSUBSCRIBE Extra", "CREATE C", "SUBSCRIBE B",
                    f"SETMETADATA B (/shared/a {KILO} /private/a {KILO})"):
        said(c, command)


def test_the_policies_for_senders(m):
    (name, _), (other, _) = new_user(m), new_user(m)
    own = f"{name}@example.org"
    rows = [("own", f"{name}+x@example.org", True), ("own", "alias@example.org", False), ("own", f"{name}@example.net", False),
            ("any", f"{other}@example.org", True)]
    for i, (policy, sender, is_allowed) in enumerate(rows):
        reload(m.first, sieve_senders=policy)
        install(m.first.sieve, name, f'require "vacation"; vacation :from "{sender}" "away";')
        assert deliver(m, name, f"asks{i}@example.com") == 250
        assert f"From: {sender if is_allowed else own}\r\n".encode() in sent_to(m, f"asks{i}@example.com").text


def test_refusals_name_their_limits(m):
    name, c = new_user(m)
    said(c, "CREATE a/" + "f" * 460)
    no(c.cmd("RENAME a " + "b" * 30)[1], "[LIMIT]", "(limit: 480)")
    sieve = ManageSieve(m.first.sieve, name)
    sieve.put("a", "keep;")
    assert "(limit: sieve_maxscripts)" in sieve.cmd('PUTSCRIPT "b" "keep;"')[1]
    assert "(limit: sieve_maxscriptsize)" in sieve.cmd('HAVESPACE "a" 2000000')[1]
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as lmtp:
        lmtp.say(f"MAIL FROM:<> SIZE=2000000000\r\nMAIL FROM:<>\r\nRCPT TO:<{name}>\r\nRCPT TO:<{name}>")
        replies = [str(lmtp.reply()) for _ in range(4)]
    assert "maxmessagesize" in replies[0] and "lmtp_max_recipients" in replies[3], replies

"""Limits on what one user stores, what scripts may send, and renames that do not fit."""
import contextlib
import re
import shutil
import signal

import pytest

import mta
from imap_commands import no, ok
from local import Lmtp
from managesieve import install
from roost import PASSWORD, Murder, http, wait_for
from slapd import HAS_SLAPD, Slapd
from user_limits import KILO, deliver, sent_to

USERS = [f"u{i}" for i in range(20)]
LIMITS = {"max_user_folders": 4, "max_user_subscriptions": 3, "max_user_metadata": 3000, "sieve_max_sent_per_hour": 40}
REQUIRE = 'require ["fileinto", "mailbox", "vacation", "enotify", "editheader"];'


@pytest.fixture(name="m", scope="module")
def start(tmp_path_factory):
    smtp, senders = mta.Smtp(), tmp_path_factory.mktemp("senders")
    m = Murder(users=[*USERS, "chief"], sieve=True, limits={
        **LIMITS, "smtp_backend": "host", "smtp_host": smtp.address, "sieve_list-senders": f":senders {senders}/%u",
        "log_addresses": "no", "outbox_warn_s": 1}, site=False).start()
    m.smtp, m.senders, m.unused, m.root = smtp, senders, iter(USERS), m.raw().login("admin")
    m.create_user("chief")
    yield m
    m.stop()
    smtp.close()


def new_user(m, script=None):
    name = next(m.unused)
    ok(m.root.cmd(f"CREATE user/{name}"))
    if script:
        install(m.first.sieve, name, REQUIRE + script)
    return name, m.raw().login(name)


def count(c, mailbox="INBOX"):
    return int(re.search(r"MESSAGES (\d+)", ok(c.cmd(f"STATUS {mailbox} (MESSAGES)"))[-1])[1])


def test_folders_are_limited_however_they_are_created(m):
    name, c = new_user(m, 'fileinto :create "Sorted";')
    for folder in "ABC":
        ok(c.cmd(f"CREATE {folder}"))
    for command in "CREATE D", "RENAME INBOX D":
        no(c.cmd(command)[1], "[LIMIT]", "max_user_folders = 4")
    assert (deliver(m, name), count(c)) == (250, 1)
    wait_for(lambda: re.search(rf"sieve.script.failed.*user={name} .*max_user_folders", m.first.text()), "the log names the limit")
    ok(m.root.cmd(f"CREATE user/{name}/Restored"))
    ok(c.cmd("RENAME A A2"))
    for folder in "A2", "B":
        ok(c.cmd(f"DELETE {folder}"))
    ok(c.cmd("UNSUBSCRIBE Restored"))
    for folder in "xyz":
        ok(c.cmd(f"SUBSCRIBE {folder}"))
    assert (deliver(m, name), count(c, "Sorted")) == (250, 1)


def test_limits_follow_a_renamed_user_and_a_restart(m):
    name, c = new_user(m)
    for folder in "abcc":
        ok(c.cmd(f"SUBSCRIBE {folder}"))
    ok(c.cmd(f"SETMETADATA INBOX (/shared/a {KILO} /private/b {KILO})"))
    renamed = next(m.unused)
    ok(m.root.cmd(f"RENAME user/{name} user/{renamed}"))
    assert m.first.stop() == 0
    shutil.rmtree(m.first.values["partition-default"] + "/index")
    m.first.start()
    wait_for(lambda: m.is_master(m.first.name), "it serves again")
    m.root, c = m.raw().login("admin"), m.raw().login(renamed)
    no(c.cmd("SUBSCRIBE d")[1], "[LIMIT]", "max_user_subscriptions = 3")
    no(c.cmd(f"SETMETADATA INBOX (/shared/c {KILO})")[1], "[LIMIT]")
    ok(c.cmd("UNSUBSCRIBE a"))
    ok(c.cmd("SUBSCRIBE d"))


def test_all_kinds_of_metadata_share_one_limit(m):
    name, c = new_user(m)
    for command in ("CREATE Notes", "APPEND Notes {4+}\r\na: b", "SELECT Notes", f"STORE 1 ANNOTATION (/comment (value.shared {KILO}))",
                    f'SETMETADATA "" (/private/a {KILO})', "CREATE Other"):
        ok(c.cmd(command))
    for command in (f"SETMETADATA INBOX (/private/b {KILO})", f"STORE 1 ANNOTATION (/comment (value.priv {KILO}))", "COPY 1 INBOX",
                    f"APPEND INBOX ANNOTATION (/comment (value.priv {KILO})) {{4+}}\r\na: b"):
        no(c.cmd(command)[1], "[LIMIT]", "max_user_metadata = 3000")
    ok(m.root.cmd(f"SETMETADATA user/{name} (/shared/a {KILO} /shared/b {KILO})"))
    for command in "MOVE 1 Other", 'SETMETADATA INBOX (/shared/a "short")', "SETMETADATA INBOX (/shared/b NIL)", "DELETE Other":
        ok(c.cmd(command))
    ok(c.cmd(f"SETMETADATA INBOX (/private/b {KILO})"))


def test_too_many_keywords_name_their_limit(m):
    keywords = " ".join(f"k{i}" for i in range(1025))
    no(m.root.cmd(f"APPEND user/chief ({keywords}) {{4+}}\r\na: b")[1], "[LIMIT]", "imap_max_keywords = 1024")


@pytest.mark.slow
def test_a_rename_ends_without_widening_rights(m):
    (name, c), (_, owner) = new_user(m), new_user(m)
    ok(c.cmd("CREATE " + "f" * 465))
    ok(owner.cmd(f"SETACL INBOX -{name} r"))
    for width in 250, 20, 1:
        i = 0
        while (end := owner.cmd(f"SETACL INBOX {'w' * width}{i} l")[1]).startswith("OK"):
            i += 1
    no(end, "[LIMIT]", "65536")
    longer = name + "-with-a-much-longer-name"
    assert "backend.user.incomplete" in m.root.cmd(f"RENAME user/{name} user/{longer}")[1]
    assert f" -{longer} r" in ok(owner.cmd("GETACL INBOX"))[0]
    assert re.search(r"f~[0-9a-f]{8}", ok(m.root.cmd(f'LIST "" user/{longer}/*'))[0])
    assert "an entry was removed" in m.first.text()


def test_mail_over_the_hourly_limit_is_kept(m):
    name, c = new_user(m, "".join(f'redirect "hour{i}@example.net";' for i in range(10)))
    assert [deliver(m, name) for _ in range(5)] == [250] * 5
    assert count(c) == 1
    wait_for(lambda: sum(mail.recipients[0].startswith("hour") for mail in m.smtp.mails()) == 40, "the others are sent")
    assert "sieve_max_sent_per_hour = 40" in m.first.text()


def test_a_user_whose_jobs_hang_leaves_a_worker_for_others(m, tmp_path):
    with contextlib.ExitStack() as undo:
        def reload(**values):
            before = m.first.text().count("backend.role.reloaded")
            m.first.values.update(values)
            m.first.write()
            m.first.process.send_signal(signal.SIGHUP)
            wait_for(lambda: m.first.text().count("backend.role.reloaded") > before, "the keys are in force")
        program = tmp_path / "sendmail"
        program.write_text(f'#!/bin/sh\ntouch "{tmp_path}/$5"\ncase $5 in slow*) until [ -e {tmp_path}/go ]; do sleep 0.1; done;; esac\n')
        program.chmod(0o755)
        reload(smtp_backend="sendmail", sendmail=program)
        undo.callback(reload, smtp_backend="host")
        undo.callback((tmp_path / "go").touch)
        assert deliver(m, new_user(m, "".join(f'redirect "slow{i}@example.net";' for i in range(8)))[0]) == 250
        assert deliver(m, new_user(m, 'redirect "quick@example.net";')[0]) == 250
        wait_for((tmp_path / "quick@example.net").exists, "the other user's job is done")
        (tmp_path / "go").touch()
        wait_for(lambda: len(list(tmp_path.glob("slow*"))) == 8, "all jobs are done")


def test_returned_mail_is_stored_and_fills_the_quota(m):
    name, c = new_user(m, 'redirect "never1@example.net"; redirect "never2@example.net";')
    ok(m.root.cmd(f"SETQUOTA user/{name} (STORAGE 2)"))
    assert deliver(m, name, size=4000) == 250
    wait_for(lambda: count(c) == 1, "the message returns")
    assert deliver(m, name) == 452
    assert "nobody of that name" not in m.first.text() and "smtp_host: 550" in m.first.text()


def test_scripts_do_not_send_as_another_user(m):
    name, c = new_user(m)
    own = f"From: {name}@example.org"
    for i, (sender, field) in enumerate([("Chief+x@example.org", own), (r'\"chief\"@example.org', own),
                                         ("alias@example.org", "From: alias@example.org"),
                                         ("chief@example.org <me@example.org>", "From: <me@example.org>")]):
        install(m.first.sieve, name, REQUIRE + f'vacation :from "{sender}" "away";')
        assert deliver(m, name, f"asks{i}@example.com") == 250
        assert field.encode() + b"\r\n" in sent_to(m, f"asks{i}@example.com").text
    install(m.first.sieve, name, REQUIRE + 'addheader "Sender" "chief@example.org"; redirect "edited@example.net";')
    assert (deliver(m, name), count(c)) == (250, 5)
    (m.senders / name).write_text("chief@example.org\n")
    assert (deliver(m, name), count(c)) == (250, 5)
    assert b"Sender: chief@example.org" in sent_to(m, "edited@example.net").text


def test_the_status_has_only_the_code_of_a_reply(m):
    assert deliver(m, new_user(m, 'redirect "later@example.net";')[0]) == 250
    wait_for(lambda: 'smtp_host: 451"' in str(http(f"127.0.0.1:{m.first.admin}", "/status.json")[1]), "the deferral is a problem")


@pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")
def test_a_script_waits_for_its_users_groups(tmp_path):
    ldap = Slapd()
    (tmp_path / "script").write_text('require ["fileinto", "envelope", "subaddress"];'
                                     'if envelope :detail "to" "junk" { discard; } else { fileinto "Shared Folders/team"; }')
    m = Murder(users=["bob", "cleo"], limits={
        "auth_mech": "pts", "ldap_uri": f"ldap://127.0.0.1:{ldap.port}/", "ldap_base": "dc=example", "ldap_member_base": "dc=example",
        "ldap_member_method": "filter", "ldap_bind_dn": "cn=root,dc=example", "ldap_password": PASSWORD,
        "sieve_default": tmp_path / "script"}, site=False).start()
    try:
        c = m.raw().login("admin")
        for command in "CREATE user/bob", "CREATE user/cleo", "CREATE team", "SETACL team group:staff lp":
            ok(c.cmd(command))
        wait_for(lambda: deliver(m, "bob") == 250, "the message is accepted")
        assert (count(c, "team"), count(c, "user/bob")) == (1, 0)
        ldap.stop()
        with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as lmtp:
            replies = lmtp.deliver("far@example.com", ["cleo+junk", "cleo"], b"Message-ID: <both@x>\r\n\r\n")
        assert ([code for code, _ in replies], count(c, "user/cleo")) == ([451, 451], 0)
    finally:
        m.stop()
        ldap.stop()

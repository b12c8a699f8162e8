"""Scripts that fail beside the operator's, redirects that loop, repeat or are refused, and the reason of a reject, and the scripts of folders."""
import concurrent.futures
import contextlib
import email
import email.policy
import itertools
import re

import pytest

import mta
from local import Lmtp
from managesieve import install
from partitioned import status
from roost import Murder, wait_for

REQUIRE = 'require ["fileinto", "copy", "imap4flags", "reject", "ereject", "include", "editheader", "envelope", "subaddress"];'
SITE = {"before": 'if exists "X-Archive" { redirect :copy "archive@example.net"; }',
        "after": 'if exists "X-Spam" { fileinto "Junk"; } elsif exists "X-Virus" { discard; }'}
USERS = [f"u{i}" for i in range(33)]
numbers = itertools.count()


@pytest.fixture(name="m", scope="module")
def start(tmp_path_factory):
    smtp, folder = mta.Smtp(), tmp_path_factory.mktemp("site")
    for name, script in SITE.items():
        (folder / name).write_text(REQUIRE + script)
    m = Murder(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, sieve=True, limits={
        "smtp_backend": "host", "smtp_host": smtp.address, "sieve_max_redirects": 3, "sieve_max_sent_per_hour": 8,
        **{f"sieve_{name}": folder / name for name in SITE}}).start()
    m.front, m.smtp, m.unused = m.add_frontend(), smtp, iter(USERS)
    m.root = m.raw(m.front.imap).login("admin")
    yield m
    m.stop()
    smtp.close()


def admin(m, command):
    lines, end = m.root.cmd(command)
    assert end.startswith("OK"), (command, end)
    return " ".join(lines)


def fill(m, mailbox):
    admin(m, f"APPEND {mailbox} {{4+}}\r\na: b")
    admin(m, f"SETQUOTA {mailbox} (MESSAGE 0)")


def new_user(m, script, *folders):
    name = next(m.unused)
    admin(m, f"CREATE user/{name} backenda")
    for folder in folders:
        admin(m, f"CREATE user/{name}/{folder}")
    if script:
        install(m.front.sieve, name, REQUIRE + script)
    return name


def deliver(m, *to, header="", body="text", mark=None, sender="ann@example.com"):
    """The replies, and the mark by which the message is found."""
    mark = mark or f"mark-{next(numbers)}-"
    text = f"{header}From: ann@example.com\r\nSubject: {mark}\r\nMessage-ID: <{mark}@example.com>\r\n\r\n{body}\r\n"
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as c:
        return c.deliver(sender, [f"{name}@example.org" for name in to], text.encode()), mark


def accepted(m, *to, **how):
    replies, mark = deliver(m, *to, **how)
    assert [code for code, _ in replies] == [250] * len(to), replies
    return mark


def recipients(m, mark, count):
    def read():
        return sorted(mail.recipients[0].split("@")[0] for mail in m.smtp.mails() if mark.encode() in mail.text)

    wait_for(lambda: len(read()) >= count, f"{count} mails are sent")
    return read()


def flags(m, user, mailbox="INBOX"):
    """Of each message."""
    with contextlib.closing(m.raw(m.front.imap).login(user)) as c:
        assert c.cmd(f'EXAMINE "{mailbox}"')[1].startswith("OK")
        text = " ".join(line for line in c.cmd("UID FETCH 1:* (FLAGS)")[0] if " FETCH (" in line)
    return [found.replace("\\Recent", "").strip() for found in re.findall(r"FLAGS \((.*?)\)", text)]


@pytest.mark.parametrize("script", ['fileinto "Gone";', 'include "gone";', 'fileinto "Full";', "".join(f'redirect "{i}@example.net";' for i in range(4))],
                         ids=["folder", "error", "quota", "limit"])
def test_the_operators_scripts_survive_the_users(m, script):
    name = new_user(m, 'fileinto :copy "A";' + script, "A", "Junk", "Full")
    fill(m, f"user/{name}/Full")
    assert recipients(m, accepted(m, name, header="X-Archive: 1\r\nX-Spam: 1\r\n"), 1) == ["archive"]
    assert recipients(m, accepted(m, name, header="X-Archive: 1\r\n"), 1) == ["archive"]
    assert [flags(m, name, box) for box in ("INBOX", "Junk", "A")] == [["$SieveFailed"], ["$SieveFailed"], []]
    wait_for(lambda: re.search(f"sieve.script.failed .*user={name} script=own mbox=user.{name}.Junk uid=1 ", m.first.text()), "it is logged")


def test_the_operators_scripts_survive_one_that_does_not_compile(m):
    name = new_user(m, None, "Junk")
    with contextlib.closing(m.raw().login("admin")) as c:
        assert c.cmd(f'XADDSCRIPT user/{name} "old" "snooze;" ACTIVE')[1].startswith("OK")
    assert recipients(m, accepted(m, name, header="X-Archive: 1\r\nX-Spam: 1\r\n"), 1) == ["archive"]
    assert flags(m, name, "Junk") == ["$SieveFailed"]


def test_a_failure_of_the_last_script_leaves_the_others(m):
    name = new_user(m, 'fileinto :copy "A"; addflag "mine";', "A")
    assert recipients(m, accepted(m, name, header="X-Archive: 1\r\nX-Spam: 1\r\n"), 1) == ["archive"]
    assert (set(flags(m, name)[0].split()), flags(m, name, "A")) == ({"$SieveFailed", "mine"}, [""])


def test_the_last_script_does_not_discard_what_the_users_could_not_file(m):
    name = new_user(m, 'if exists "X-Friend" { fileinto "Full"; }', "Full")
    fill(m, f"user/{name}/Full")
    accepted(m, name, header="X-Virus: maybe\r\n")
    assert not flags(m, name)
    accepted(m, name, header="X-Virus: maybe\r\nX-Friend: 1\r\n")
    assert flags(m, name) == ["$SieveFailed"]


def test_a_user_cannot_use_up_the_operators_limits(m):
    name = new_user(m, "".join(f'redirect "{to}@example.net";' for to in "xyz"))
    for expected in ["archive", *"xyz"], ["archive", *"xyz"], ["archive"]:
        assert recipients(m, accepted(m, name, header="X-Archive: 1\r\n"), len(expected)) == expected
    assert flags(m, name) == ["$SieveFailed"]


def test_a_redirect_that_would_loop_leaves_the_other_actions(m):
    name = new_user(m, None, "A")
    install(m.front.sieve, name, REQUIRE + f'redirect "far@example.net"; redirect "{name}@example.org"; fileinto "A";')
    assert recipients(m, accepted(m, name), 1) == ["far"]
    accepted(m, name, header=f"X-Roost-Redirected-By: {name}@example.org\r\n")
    assert flags(m, name) == flags(m, name, "A") == ["", ""]


@pytest.mark.parametrize("script", ['redirect "far@example.net";', 'redirect :copy "far@example.net"; discard;',
                                    'discard; redirect :copy "far@example.net";'], ids=["alone", "discard-after", "discard-before"])
def test_a_message_whose_only_redirect_would_loop_is_kept(m, script):
    name = new_user(m, script)
    assert recipients(m, accepted(m, name), 1) == ["far"]
    accepted(m, name, header="Received: by mx\r\n" * 51)
    assert flags(m, name) == [""]


@pytest.mark.parametrize("reason", ["Здесь больше никого нет.", "A long story.\r\n" * 30 + "The end."], ids=["russian", "long"])
def test_a_reason_that_no_reply_can_carry_is_mailed(m, reason):
    name = new_user(m, f'if exists "X-E" {{ ereject "{reason}"; }} else {{ reject "{reason}"; }}')
    for how in {"sender": ""}, {"header": "Auto-Submitted: auto-generated\r\n"}, {"header": "X-E: 1\r\n"}:
        assert deliver(m, name, **how)[0][0][0] == 550
    mark = accepted(m, name)
    [mail] = wait_for(lambda: [mail for mail in m.smtp.mails() if name.encode() + b"@" in mail.text], "the notice is sent")
    notice = email.message_from_bytes(mail.text, policy=email.policy.strict)
    text, report = notice.get_payload()
    assert (mail.sender, mail.recipients, notice["From"]) == ("<>", ["ann@example.com"], f"{name}@example.org")
    assert reason in text.get_content() and report.get_payload(0)["Original-Message-ID"] == f"<{mark}@example.com>"
    assert not flags(m, name)


def wait_failed(m, user, count):
    wait_for(lambda: len(re.findall(f"outbox.job.failed .*user={user} ", m.first.text())) == count, "the jobs fail")
    wait_for(lambda: status(m.first)["outbox_jobs"] == 0, "they are over")


@pytest.mark.parametrize("script, expected", [('fileinto "inbox";', ""), ('fileinto "A"; addheader "X-Mine" "1"; keep;', ""), ("", "$SieveFailed")],
                         ids=["kept", "kept-later", "not-kept"])
def test_jobs_that_fail_leave_one_message_in_the_inbox(m, script, expected):
    name = new_user(m, 'redirect "never1@example.net"; redirect "never2@example.net"; fileinto "Full";' + script, "A", "Full backendb")
    fill(m, f"user/{name}/Full")
    accepted(m, name)
    wait_failed(m, name, 3)
    assert flags(m, name) == [expected]


@pytest.mark.parametrize("details, expected", [("ab", "$SieveFailed"), ("ak", "$SieveFailed"), ("ka", "")])
def test_a_refused_redirect_leaves_one_message_by_all_routes(m, details, expected):
    name = new_user(m, 'if envelope :detail "to" "k" { keep; } else { redirect "never@example.net"; }')
    failures = 0
    for queue_id in "4A1B2C3D", "5E6F7A8B":
        for detail in details:
            accepted(m, f"{name}+{detail}", mark="routes", header=f"Received: by mx.example.org (Postfix) id {queue_id}; 1 Jan 2027 10:00:00 +0000\r\n")
            failures += detail != "k"
            wait_failed(m, name, failures)
    assert flags(m, name) == [expected] * 2


def test_only_identical_content_is_not_redirected_again(m):
    name = new_user(m, 'redirect "home@example.net"; if envelope :detail "to" "a" { fileinto "A"; }', "A")
    large = "a line\r\n" * 40000
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda i: accepted(m, name, mark="twice", body=large, header=f"Received: by mx{i}\r\nDelivered-To: {i}@x\r\n"), range(4)))
    assert recipients(m, "twice", 1) == ["home"]
    admin(m, f"XFER user/{name} backendb")
    accepted(m, name, mark="twice", body=large)
    accepted(m, name, mark="twice", body=large + "more")
    accepted(m, name, mark="twice", body=large, header="Reply-To: eve@example.com\r\n")
    wait_for(lambda: sum(len(re.findall(f"redirect.suppressed .*user={name} ", d.text())) for d in m.members.values()) == 4, "the others are logged")
    assert recipients(m, "twice", 3) == ["home"] * 3
    assert recipients(m, accepted(m, name, name + "+a"), 1) == ["home"]
    assert (flags(m, name), flags(m, name, "A")) == ([], [""])


def test_two_addresses_with_different_folders_are_redirected_once(m):
    name = new_user(m, 'redirect :copy "home@example.net";', "A")
    admin(m, f"SETACL user/{name}/A anyone p")
    mark = accepted(m, name, name + "+A")
    recipients(m, mark, 1)
    wait_for(lambda: status(m.first)["outbox_jobs"] == 0, "the jobs are over")
    assert (recipients(m, mark, 1), flags(m, name), flags(m, name, "A")) == (["home"], [""], [""])


def test_a_refused_redirect_does_not_suppress_the_next(m):
    name = new_user(m, 'redirect "never@example.net"; redirect "once@example.net";')
    for count in 1, 2:
        accepted(m, name, mark="refused")
        wait_failed(m, name, count)
    assert (flags(m, name), recipients(m, "refused", 1)) == (["$SieveFailed"] * 2, ["once"])


def test_a_folder_address_is_filtered_wherever_the_folder_is(m):
    name = new_user(m, 'if exists "X-Fail" { fileinto "Gone"; } elsif exists "X-Drop" { discard; } addflag "seen-by-script";', "Far backendb")
    admin(m, f"SETACL user/{name}/Far anyone p")
    accepted(m, name + "+Far", header="X-Drop: 1\r\n")
    accepted(m, name + "+Far", name)
    assert wait_for(lambda: flags(m, name, "Far"), "it is filed") == flags(m, name) == ["seen-by-script"]
    accepted(m, name + "+Far", header="X-Fail: 1\r\n")
    wait_for(lambda: flags(m, name, "Far") == ["seen-by-script", "$SieveFailed"], "it is kept")


def test_only_a_frontend_names_the_folder(m):
    name = new_user(m, None, "Closed")
    with contextlib.closing(m.raw(m.first.lmtp)) as c:
        def code(line):
            c.send(line + "\r\n")
            while (reply := c.line())[3] == "-":
                pass
            return int(reply[:3])

        assert c.line().startswith("220")
        folder = f"user.{name}.Closed".encode().hex()
        dialogue = ["LHLO mta", "MAIL FROM:<>", f"RCPT TO:<{name}> XROOST-FOLDER=7", f"RCPT TO:<{name}> XROOST-FOLDER={folder}", "DATA", "a: b\r\n."]
        assert [code(line) for line in dialogue] == [250, 250, 501, 250, 354, 250]
    assert (flags(m, name), flags(m, name, "Closed")) == ([""], [])


def test_a_shared_folder_runs_the_script_that_it_names(m):
    reader = new_user(m, None)
    for box in "desk", "desk/spam":
        for command in f"CREATE {box} backenda", f"SETACL {box} anyone p", f"SETACL {box} {reader} lrw":
            admin(m, command)
    admin(m, 'SETMETADATA desk (/shared/vendor/cmu/cyrus-imapd/sieve "for-desk")')
    with contextlib.closing(m.raw(m.front.imap).login(reader)) as c:
        assert c.cmd('SETMETADATA "Shared Folders/desk" (/shared/vendor/cmu/cyrus-imapd/Sieve NIL)')[1].startswith("NO [NOPERM]")
    accepted(m, "+desk")
    install(m.front.sieve, "admin", REQUIRE + """if exists "X-Spam" { fileinto "desk/spam"; fileinto "Shared Folders/desk/spam"; }
        elsif exists "X-Away" { redirect "never@example.net"; } elsif exists "X-Pry" { fileinto "user/%s"; }
        else { redirect :copy "duty@example.net"; fileinto :flags "new" "INBOX"; }""" % reader, "for-desk")
    assert recipients(m, accepted(m, "+desk", header="X-Archive: 1\r\n"), 1) == ["duty"]
    for field in "Spam", "Pry", "Away":
        accepted(m, "+desk", header=f"X-{field}: 1\r\n")
    wait_for(lambda: flags(m, reader, "Shared Folders/desk") == ["$SieveFailed", "new", "$SieveFailed", "$SieveFailed"], "the refused one returns")
    assert (flags(m, reader, "Shared Folders/desk/spam"), flags(m, reader)) == ([""], [])

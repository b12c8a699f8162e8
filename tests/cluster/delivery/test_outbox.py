"""The outbox, external lists and the learner. Fred and Mary live on two partitions of a server with sendmail, Bob on one that speaks SMTP."""
import contextlib
import os
import pathlib

import pytest

import mta
from async_pair import Pair
from local import Lmtp
from partitioned import metric, status
from roost import PASSWORD, Daemon, Murder, reload, wait_for
from slapd import HAS_SLAPD, Slapd
from tools import run_on

SCRIPT = r"""require ["variables", "vacation", "fileinto", "imap4flags", "extlists", "editheader"];
if exists "X-Edit" { addheader "X-Edited" "yes"; }
if header :matches "X-Redirect" "*" { redirect "${1}"; }
if exists "X-Reply" { vacation :addresses "us@example.org" "away"; }
if header :matches "X-File" "*" { fileinto :flags "\\Deleted \\Flagged word" "${1}"; }
if header :matches "X-List" "*" { if address :list "From" "${1}" { addflag "listed"; } }
"""


def configure(m):
    path = pathlib.Path(m.dir)
    (path / "script").write_text(SCRIPT)
    m.sendmail, m.spam, m.ham = (mta.Program(path / name) for name in ("sendmail", "spam", "ham"))
    for d in m.members.values():
        d.values.update(sieve_default=path / "script", sendmail=m.sendmail.path, sieve_learn_spam=m.spam.path, sieve_learn_ham=m.ham.path,
                        outbox_warn_s=1, log_level="info")


@pytest.fixture(scope="module")
def m():
    m = Murder(users=["fred", "mary", "bob"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"],
               limits={"journal_segment_size": "1M"}, site=False)
    configure(m)
    m.a, m.b = m.members.values()
    m.smtp = mta.Smtp()
    m.b.values.update(smtp_backend="host", smtp_host=m.smtp.address, smtp_auth_authname="roost", smtp_auth_password="secret")
    m.homes, m.mtas = {"fred": m.a, "mary": m.a, "bob": m.b}, {"fred": m.sendmail, "bob": m.smtp}
    m.cli = Daemon(m.dir, "tool", "tool", {**m.a.values, "mupdate_authname": "admin", "mupdate_password": PASSWORD})
    m.cli.write()
    m.start()
    for user, d in m.homes.items():
        with m.imap("admin", member=d) as c:
            assert c._simple_command("CREATE", "user/" + user, "two" if user == "mary" else "default")[0] == "OK"
    yield m
    m.smtp.close()
    m.stop()


def send(m, user, sender="s@example.org", lines=1, **fields):
    mark = os.urandom(8).hex()
    text = f"From: {sender}\r\nTo: us@example.org\r\nSubject: {mark}\r\nMessage-ID: <{mark}@example.org>\r\n"
    text += "".join(f"X-{name}: {value}\r\n" for name, value in fields.items()) + "\r\n" + ".\r\nlast line\r\n" * lines
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.homes[user].lmtp}")) as c:
        assert c.deliver(sender, [user], text.encode())[0][0] == 250
    return mark


def flags(m, user, mark, mailbox="INBOX"):
    """Of each copy, once there is one."""
    with m.imap(user, member=m.homes[user], mailbox=mailbox) as c:
        found = wait_for(lambda: c.noop() and c.search(None, "SUBJECT", mark)[1][0].split(), f"it is in {mailbox}")
        return [set(c.fetch(n, "FLAGS")[1][0].decode().split("(")[2].rstrip(")").split()) - {"\\Recent"} for n in found]


def sent_to(agent, address):
    return wait_for(lambda: [mail for mail in agent.mails() if mail.recipients == [address]], f"mail to {address}")


def wait_jobs(d, count):
    wait_for(lambda: status(d).get("outbox_jobs") == count, f"{count} jobs wait")


@pytest.mark.sanitized
@pytest.mark.parametrize("user", ["fred", "bob"])
def test_a_redirect_and_a_reply_reach_the_mta(m, user):
    mark = send(m, user, "asks@example.org", lines=10000, Redirect="-o$HOME@example.net", Reply=1, Edit=1)
    [mail], [reply] = sent_to(m.mtas[user], "-o$HOME@example.net"), sent_to(m.mtas[user], "asks@example.org")
    header, body = mail.text.split(b"\r\n\r\n")
    assert f"Message-ID: <{mark}@example.org>".encode() in header and b"X-Edited: yes" in header
    assert body == b".\r\nlast line\r\n" * 10000
    assert (mail.sender, reply.sender) == ("asks@example.org", "<>") and b"away" in reply.text
    if user == "bob":
        assert m.smtp.logins == {b"\0roost\0secret"}
    else:
        assert {p.read_text() for p in m.sendmail.dir.glob("*.descriptors")} == {"0\n1\n2\n3\n"}, "the last is that of ls"


@pytest.mark.parametrize("user", ["fred", "bob"])
def test_a_refused_redirect_comes_to_the_inbox(m, user):
    assert flags(m, user, send(m, user, Redirect="never@example.net")) == [{"$SieveFailed"}]
    wait_for(lambda: "nobody of that name" in m.homes[user].text(), "the log says why")
    assert metric(m.homes[user], "roost_outbox_failed_total", "default") > 0


def test_a_failed_job_finds_its_user_after_a_rename(m):
    m.sendmail.set_down(True)
    mark = send(m, "mary", Redirect="never@example.net")
    with m.imap("admin") as c:
        assert c.rename("user/mary", "user/maria")[0] == "OK"
        m.sendmail.set_down(False)
        wait_for(lambda: c.select("user/maria") and c.search(None, "SUBJECT", mark)[1][0], "it is in her INBOX")
        assert c.rename("user/maria", "user/mary")[0] == "OK"


def test_bad_jobs_hold_up_no_other_and_end(m):
    marks = {}
    for user, agent in m.mtas.items():
        marks[user] = send(m, user, Redirect="later@example.net")
        send(m, user, Redirect="good@example.net")
        sent_to(agent, "good@example.net")
        reload(m.homes[user], outbox_timeout_s=1)
        send(m, user, "hang@example.org", Reply=1)
    wait_for(lambda: "wait in the outbox" in str(status(m.a)["problems"]), "it is a problem")
    for d in m.a, m.b:
        wait_for(lambda: any("job.failed" in x and "hang@" in x for x in d.text().splitlines()), "a reply in doubt is given up")
        reload(d, outbox_expire_s=1, outbox_timeout_s=120)
    for user, agent in m.mtas.items():
        assert flags(m, user, marks[user]) == [{"$SieveFailed"}]
        wait_jobs(m.homes[user], 0)
        assert sum(mail.recipients == ["hang@example.org"] for mail in agent.mails()) <= 1
        reload(m.homes[user], outbox_expire_s=1000)


@pytest.mark.parametrize("owner", ["mary", "bob"], ids=["partition", "server"])
def test_filing_elsewhere_follows_rights_and_quota(m, owner):
    with m.imap("admin", member=m.homes[owner]) as c:
        for name, rights in {"post": "lp", "write": "liw", "read": "lr", "full": "lp"}.items():
            assert c.create(f"user/{owner}/{name}")[0] == c.setacl(f"user/{owner}/{name}", "fred", rights)[0] == "OK"
        assert c.setquota(f"user/{owner}/full", "(STORAGE 1)")[0] == "OK"
    for name, allowed in {"post": set(), "write": {"\\Flagged", "word"}, "full": set()}.items():
        assert flags(m, owner, send(m, "fred", lines=30000, File=f"Other Users/{owner}/{name}"), name) == [allowed]
    for name in "read", "full", "missing":
        assert flags(m, "fred", send(m, "fred", File=f"Other Users/{owner}/{name}")) == [{"$SieveFailed"}]


@pytest.mark.smoke
def test_only_servers_file_and_each_id_once(m):
    command = 'XFILE "0123" "bob" "%s" "" "1" {19+}\r\nSubject: xfiled\r\n\r\n'
    for account, text, answer in [("bob", command % "user.bob", "NO [NOPERM]"), ("backenda", 'XFILE "1"', "BAD"),
                                  ("backenda", command % ".outbox", "NO"), *[("backenda", command % "user.bob", "OK")] * 2,
                                  *[("backenda", command.replace("0123", f"of.0123{delivery}") % "user.bob", "NO [CANNOT]")
                                    for delivery in ("", ".", ".a", ".abc", ".zz", "." + "ab" * 65)]]:
        with contextlib.closing(m.raw(m.b.imap)) as c:
            c.login(account)
            assert c.cmd(text)[1].startswith(answer)
    assert flags(m, "bob", "xfiled") == [set()]


def is_listed(m, user, sender, name):
    return flags(m, user, send(m, user, sender, List=name))[0]


def test_lists_in_files(m):
    pathlib.Path(m.dir, "fred.list").write_bytes(b"\xef\xbb\xbfa@example.org\r\n#b@example.org\r\n\r\n c@example.org")
    reload(m.a, **{"sieve_list-own": f":addrbook:default {m.dir}/%u.list", "sieve_list-lost": f"tag:lost {m.dir}/lost"})
    for name in ":addrbook:default", "urn:ietf:params:sieve:addrbook:default":
        assert [is_listed(m, "fred", x + "@example.org", name) for x in ("a", "#b", "c")] == [{"listed"}, set(), {"listed"}]
    for user in "mary", "bob":
        assert is_listed(m, user, "a@example.org", ":addrbook:default") == set()
    for name in "tag:lost", "tag:unknown":
        assert is_listed(m, "fred", "a@example.org", name) == {"$SieveFailed"}


@pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")
def test_lists_in_ldap(m):
    s = Slapd()
    try:
        assert m.b.stop() == 0
        m.b.values.update({"ldap_uri": f"ldap://127.0.0.1:{s.port}/", "sieve_list_cache_s": 0,
                           "sieve_list-others": "tag:others ldap:dc=example?mail?(!(uid=%u))"})
        m.b.start()
        wait_for(lambda: m.is_master(m.b.name), "it serves")
        assert [is_listed(m, "bob", x + "@example.org", "tag:others") for x in ("bob", "cleo")] == [set(), {"listed"}]
    finally:
        s.stop()
    assert is_listed(m, "bob", "dora@example.org", "tag:others") == {"listed"}, "the last answer counts"


@pytest.mark.smoke
def test_the_learner(m):
    def lessons(program):
        return sorted((words, text.split()[1].decode()) for words, text in program.calls())
    with m.imap("mary", mailbox="INBOX") as c:
        def carry(verb, source, subject, target):
            c.select(source)
            assert c.uid(verb, c.uid("SEARCH", "SUBJECT", subject)[1][0], target)[0] == "OK"
        assert c._simple_command("CREATE", "Spam", r"(USE (\Junk))")[0] == c.create("Trash")[0] == "OK"
        for subject, mailbox in ("appended", "Spam"), ("copied", "INBOX"), ("moved", "INBOX"), ("plain", "INBOX"):
            assert c.append(mailbox, None, None, f"Subject: {subject}\r\n\r\n".encode())[0] == "OK"
        carry("COPY", "INBOX", "copied", "Spam")
        carry("MOVE", "INBOX", "moved", "Spam")
        wait_for(lambda: len(m.spam.calls()) >= 3, "spam is learned")
        carry("MOVE", "Spam", "appended", "Trash")
        carry("COPY", "Spam", "copied", "INBOX")
        carry("MOVE", "Spam", "moved", "INBOX")
    wait_for(m.ham.calls, "ham is learned")
    wait_jobs(m.a, 0)
    assert lessons(m.spam) == [(["mary"], x) for x in ("appended", "copied", "moved")]
    assert lessons(m.ham) == [(["mary"], "moved")]


def check_tools_with_waiting_jobs(m):
    assert run_on(m.a, "mailbox", "check") == "no difference\n"
    run_on(m.a, "verify")
    run_on(m.a, "backup", m.dir + "/backup")
    copy = Daemon(m.dir, "backend", "copy", {k: f"{v}.copy" if k.startswith("partition-") else v for k, v in m.a.values.items()})
    copy.write()
    run_on(copy, "restore", "--from", m.dir + "/backup")
    assert all(".outbox" in run_on(copy, "dump", "--partition", p) for p in ("default", "two"))
    assert "jobs wait in the outbox of backenda" in run_on(m.cli, "server", "drain", "backenda", status=1)
    m.homes.update(fred=m.b, mary=m.b)
    assert m.a.stop() == 0
    assert "jobs wait in its outbox" in run_on(m.a, "partition", "remove", "two", status=1)


def test_jobs_outlast_an_outage_a_drain_and_a_restart(m):
    for agent in m.mtas.values():
        agent.set_down(True)
    marks = [send(m, user, Redirect="waits@example.net") for user in ["fred", "mary"] * 15]
    refused = send(m, "fred", Redirect="never@example.net")
    for user, agent in m.mtas.items():
        send(m, user, "patient@example.org", Reply=1)
        wait_for(lambda: "patient@example.org" in agent.attempts(), "the reply is tried")
    wait_jobs(m.a, 32)
    m.smtp.set_down(False)
    check_tools_with_waiting_jobs(m)
    m.sendmail.set_down(False)
    m.a.start()
    assert flags(m, "fred", refused) == [{"$SieveFailed"}], "on his new server"
    wait_jobs(m.a, 0)
    assert [len(sent_to(agent, "patient@example.org")) for agent in m.mtas.values()] == [1, 1]
    mails = sent_to(m.sendmail, "waits@example.net")
    assert [sum(mark.encode() in mail.text for mail in mails) for mark in marks] == [1] * 30


def test_jobs_that_only_a_lost_master_had_are_salvaged():
    p = Pair()
    configure(p.m)
    p.m.homes = {"fred": p.one}
    p.m.sendmail.set_down(True)
    other = mta.Program(p.m.dir + "/other")
    p.two.values["sendmail"] = other.path
    with p:
        p.m.create_user("fred")
        p.wait_in_sync(p.one, p.two)
        p.cut()
        marks = [send(p.m, "fred", Redirect="saved@example.net") for _ in range(10)]
        p.take_over(p.two, p.one)
        p.m.homes["fred"] = p.two
        send(p.m, "fred", Redirect="new@example.net")
        p.one.start()
        wait_for(lambda: all(any(mark.encode() in mail.text for mail in other.mails()) for mark in marks), "all are sent")
        p.wait_salvaged(p.one, 0)

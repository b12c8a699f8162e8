"""The mail.* events and `roost trace`. Fred lives on a pair; Bob on a server with two partitions and no configdirectory."""
import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal

import pytest

import mta
import released
from fixtures import own_murder, with_rules  # noqa: F401
from local import Lmtp
from pop3 import Pop3
from roost import OPEN_BACKENDS, PASSWORD, Daemon, Murder, Raw, http, roost, wait_for

SCRIPT = """require ["variables", "fileinto", "ereject"];
if header :matches "X-File" "*" { fileinto "${1}"; }
if header :matches "X-Redirect" "*" { redirect "${1}"; }
if exists "X-Discard" { discard; }
if exists "X-Reject" { ereject "go away"; }
"""


def start_cluster(rules=None):
    m = Murder(backends={"backenda": ["a1", "a2"], "backendb": ["b1"]}, rules=rules,
               limits={"log_level": "info", "journal_segment_size": "1M", "duplicatesuppression": "yes", "search_index": "no", "lease_ms": 5000})
    path = pathlib.Path(m.dir)
    disk = shutil.disk_usage(path)
    if disk.free < min(disk.total / 5, 2 << 30):
        pytest.skip("the record pauses on a disk that is nearly full")
    (path / "script").write_text(SCRIPT)
    m.b = m.members["b1"]
    m.b.values.update({"sieve_default": path / "script", "sendmail": mta.Program(path / "sendmail").path, "partition-two": path / "b1/two",
                       "maxmessagesize": "10K"})
    del m.b.values["configdirectory"]
    m.cli = Daemon(m.dir, "tool", "tool", {**{k: v for k, v in m.b.values.items() if k.startswith("mupdate_")}, "mupdate_authname": "admin"})
    m.cli.write()
    m.start()
    wait_for(m.in_sync_master, "in sync")
    with session(master(m), "admin") as c:
        ok(c, "CREATE user/fred", "CREATE shared", "SETACL shared anyone lrswipte")
    with session(m.b, "admin") as c:
        ok(c, "CREATE user/bob two", "CREATE user/bob/Lists")
    m.front = m.add_frontend({"log_level": "info"})
    return m


def master(m):
    return wait_for(lambda: next((m.members[n] for n in ("a1", "a2") if m.is_master(n)), None), "a master")


def session(d, user):
    c = Raw(d.imap, source="127.0.0.7")
    c.login(user)
    return contextlib.closing(c)


def ok(c, *commands):
    for command in commands:
        done = c.cmd(command)[1]
        assert done.startswith("OK"), (command[:80], done)


def literal(msgid):
    text = f"Message-ID: <{msgid}>\r\n\r\ntext\r\n"
    return f"{{{len(text)}+}}\r\n{text}"


def send(d, msgid, to="fred", header=""):
    """The last word of the answer."""
    with contextlib.closing(Lmtp(f"127.0.0.1:{d.lmtp}")) as c:
        d.client = "%s:%d" % c.s.getsockname()
        return c.deliver("ann@example.org", to.split(), f"Message-ID:\r\n <{msgid}>\r\n{header}\r\n\r\ntext\r\n".encode())[0][1].split()[-1]


class Story:
    def __init__(self, m, *args, status=0):
        told = json.loads(roost(m.cli, "trace", "--json", *args, status=status).stdout)
        self.events = told["events"]
        self.kinds = [e["event"].split(".")[2] for e in self.events]
        self.of = dict(zip(self.kinds, self.events))
        self.seen = [(p["mbox"], p["uid"]) for p in told["last_seen"]]
        self.hosts = {h["name"]: h for h in told["hosts"]}


@contextlib.contextmanager
def configured(d, **values):
    def reload(values):
        count = d.text().count(".role.reloaded")
        d.values = values
        d.write()
        d.process.send_signal(signal.SIGHUP)
        wait_for(lambda: d.text().count(".role.reloaded") > count, "it has the keys")
    before = d.values
    reload({**before, **values})
    yield
    reload(before)


@pytest.mark.threads
@pytest.mark.sanitized
def test_a_delivery_is_found_by_each_of_its_names(m):
    word = send(m.front, "one@x", "fred bob nobody", "Received: from id (a (b) id no) by mx (Postfix)\r\n\twith ESMTP id 4ZxK; date\r\nReceived: by x id OLD;")
    s = Story(m, "<one@x>")
    assert sorted(s.kinds) == ["delivered", "delivered", "refused", "relayed", "relayed"]
    refusal = "id=" + s.events[0]["id"]
    assert {("id=" + e["id"], e["client"], e["from"]) for e in s.events} == {(name, m.front.client, "ann@example.org") for name in (word, refusal)}
    assert sorted(name for name, _ in s.seen) == ["user.bob", "user.fred"]
    for name in word, word[3:], refusal, "4ZxK":
        assert Story(m, name).events == s.events
    assert "Nothing was found" in roost(m.cli, "trace", "OLD", status=1).stdout
    line = rf"info mail.message.delivered name=b1 {word} msgid=one@x from=ann@example.org to=bob user=bob mbox=user.bob queue=4ZxK .* uid=.* size=.* dur="
    wait_for(lambda: re.search(line, m.b.text()), "it is logged")
    assert Story(m, send(master(m), "one@x")).kinds == s.kinds + ["duplicate"]


def test_a_refusal_is_not_told_of_the_connections_next_message(m):
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as c:
        for msgid, to in ("with-refusal@x", ["nobody", "fred"]), ("without-refusal@x", ["fred"]):
            c.deliver("ann@example.org", to, f"Message-ID: <{msgid}>\r\n\r\ntext\r\n".encode())
    assert ["refused" in Story(m, msgid).kinds for msgid in ("<with-refusal@x>", "<without-refusal@x>")] == [True, False]


@pytest.mark.threads
def test_a_message_is_followed_to_its_end_and_back(m):
    send(m.front, "life@x")
    with session(m.front, "fred") as c:
        ok(c, "CREATE A", "RENAME A B", "RENAME B A", "SELECT INBOX", "MOVE * A", "RENAME A B", "CREATE A", "DELETE A")
        text = roost(m.cli, "trace", "life@x").stdout
        assert "copied from user.fred to user.fred.A as UID 1 by fred at 127.0.0.7:" in text and "Last seen in user.fred.B as UID 1\n\n" in text
        ok(c, "SELECT B", r"STORE 1 +FLAGS \Deleted", "CLOSE")
        roost(master(m), "undelete", "user.fred.B")
        assert Story(m, "life@x").seen == [("user.fred.B", 2)]
        ok(c, "DELETE B")
    s = Story(m, "life@x")
    assert s.kinds == ["delivered", "relayed", "copied", "expunged", "renamed", "expunged", "restored", "deleted"] and s.seen == []
    assert (s.of["expunged"]["via"], s.of["expunged"]["msgid"]) == ("CLOSE", "life@x")
    assert Story(m, "--mailbox", "user/fred/A").kinds == ["created", "renamed", "renamed", "copied", "renamed", "created", "deleted"]
    roost(m.cli, "undelete", "user.fred.B")
    assert Story(m, "life@x").seen == [("user.fred.B", 2)]


@pytest.mark.threads
def test_replace_pop3_and_a_renamed_inbox(m):
    with session(m.front, "fred") as c:
        ok(c, "APPEND INBOX " + literal("old@x"), "RENAME INBOX Old", "SELECT Old", "REPLACE * INBOX " + literal("new@x"))
    with contextlib.closing(Pop3(m.front.pop3, "fred")) as p:
        client = "%s:%d" % p.s.getsockname()
        p.err("XPEER 127.0.0.9:1")
        p.ok("DELE 1")
        p.ok("QUIT")
    assert [e["via"] for e in Story(m, "old@x").events] == ["APPEND", "RENAME", "RENAME", "REPLACE"]
    assert {"via": "POP3", "user": "fred", "client": client}.items() <= Story(m, "new@x").of["expunged"].items()


@pytest.mark.parametrize("header, kinds, seen", [
    ("X-File: Lists", ["filed"], ["user.bob.Lists"]),
    ("X-File: Shared Folders/shared", ["filed", "queued"], ["shared"]),
    ("X-Redirect: far@example.org", ["queued", "redirected"], []),
    ("X-Discard: yes", ["discarded"], []),
    ("X-Reject: yes", ["refused"], []),
    pytest.param("\r\n" * 9000, ["refused"], [], id="too large"),
])
def test_what_is_not_kept_in_the_inbox(m, header, kinds, seen):
    msgid = os.urandom(8).hex()
    send(m.b, msgid, "bob", header)
    wait_for(lambda: len(Story(m, msgid).kinds) >= len(kinds), "the outbox is done")
    s = Story(m, msgid)
    assert (sorted(s.kinds), [name for name, _ in s.seen]) == (kinds, seen)


@pytest.mark.threads
def test_a_deferral_is_told_by_both_daemons(m):
    with session(m.b, "admin") as c:
        ok(c, "CREATE user/full", *["APPEND user/full " + literal("filler@x")] * 2, "SETQUOTA user/full (MESSAGE 1)")
    with session(m.front, "admin") as c:
        wait_for(lambda: c.cmd('LIST "" user/full')[0], "the frontend knows it")
    send(m.front, "later@x", "full")
    s = Story(m, "later@x")
    assert s.kinds == ["deferred"] * 2 and s.seen == []
    assert [(e["host"], e["to"], e["why"][:9]) for e in s.events] == [(d.name, "full", "452 4.2.2") for d in (m.b, m.front)]


@pytest.mark.threads
@with_rules(OPEN_BACKENDS)
def test_a_user_cannot_name_another_client(m):
    for d in m.b, m.front:
        with session(d, "bob") as c:
            assert c.cmd('XPEER "127.0.0.9:1"')[1].startswith("BAD")
            ok(c, "APPEND INBOX " + literal("peer@x"))
    with contextlib.closing(Pop3(m.b.pop3, "bob")) as p:
        p.err("XPEER 127.0.0.9:1")
    assert [e["client"].split(":")[0] for e in Story(m, "peer@x").events] == ["127.0.0.7"] * 2


@pytest.mark.threads
def test_many_messages_are_one_line_and_each_is_followed(m):
    with session(m.front, "bob") as c:
        ok(c, "CREATE Many", "CREATE Odd", "APPEND Many " + literal("hay@x"), "SELECT Many", *["COPY 1:* Many"] * 12)
        ok(c, "APPEND Many " + literal("needle@x"), "UID MOVE " + ",".join(map(str, range(1, 4098, 2))) + " Odd")
    s = Story(m, "needle@x")
    assert s.seen == [("user.bob.Odd", 2049)] and (s.of["expunged"]["uid"], s.of["expunged"]["count"]) == (4097, 2049)
    assert len(wait_for(lambda: re.findall("mail.message.expunged .*user.bob.Many", m.b.text()), "it is logged")) == 1


@pytest.mark.smoke
@pytest.mark.threads
def test_odd_text_stays_text(m):
    msgid = 'a b%41"\x1b[2J{mbox}\u009bé .@x'
    send(m.front, msgid)
    assert Story(m, msgid).of["delivered"]["msgid"] == msgid
    assert r'<a b%41"\x1b[2J{mbox}\xc2\x9bé .@x>' in roost(m.cli, "trace", msgid).stdout
    for args in [], ["<>"], ["--mailbox", ""], ["a", "--mailbox", "b"]:
        roost(m.cli, "trace", *args, status=2)


def test_addresses_can_be_left_out(m):
    with configured(m.b, log_addresses="no"), configured(m.front, log_addresses="no"):
        word = send(m.front, "secret@x", "bob+secret", "X-Redirect: secret@example.org")
        wait_for(lambda: "redirected" in Story(m, word).kinds, "it is followed by its job")
        send(m.front, "secret2@x", "bob", "X-Redirect: secret@@example.org")
        wait_for(lambda: "sieve.script.failed" in m.b.text(), "the script's error is logged")
    assert not any({"msgid", "from", "to"} & set(e) for e in Story(m, word).events)
    assert "secret" not in m.b.text() + m.front.all_logs()


@pytest.mark.threads
def test_only_administrators_read_the_record(m):
    assert http(f"127.0.0.1:{m.b.admin}", "/trace")[0] == 403
    for user, password, want in ("bob", PASSWORD, "-"), ("admin", "wrong", "-"), ("admin", PASSWORD, "+"):
        with contextlib.closing(Raw(m.b.admin)) as c:
            c.send(b"GET /trace HTTP/1.1\r\nHost: x\r\nUpgrade: roost-trace\r\n\r\n")
            while c.line().strip():
                pass
            c.send(b"AUTH PLAIN " + base64.b64encode(f"\0{user}\0{password}".encode()) + b"\r\nSEARCH\r\nTERM what\r\n")
            assert [c.line()[:1] for _ in range(3)] == [want, want, "-"]


@pytest.mark.threads
def test_webmail_cannot_read_the_record_as_an_administrator(m):
    with configured(m.front, proxyservers="frontend bob"):
        for user, want in ("frontend", "100"), ("bob", "401"):
            with contextlib.closing(Raw(m.front.admin)) as c:
                credentials = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
                c.send(f"POST /trace HTTP/1.1\r\nAuthorization: Basic {credentials}\r\nRoost-Act-As: admin\r\n"
                       "Content-Length: 1\r\nExpect: 100-continue\r\n\r\n")
                assert c.line().split()[1] == want


@pytest.mark.threads
def test_the_record_is_bounded_and_mail_does_not_need_it(m):
    record = pathlib.Path(m.dir, "b1/mail/trace-b1")
    with configured(m.b, trace_size="16K"), session(m.b, "bob") as c:
        ok(c, "APPEND INBOX " + " ".join(literal(f"{i}@many") for i in range(300)))
        assert Story(m, "299@many").seen and not Story(m, "0@many", status=1).events
        assert sum(f.stat().st_size for f in record.iterdir()) < 18000
    roost(m.b, "verify")
    roost(m.b, "backup", m.dir + "/backup")
    assert not list(pathlib.Path(m.dir, "backup").rglob("trace-*"))
    shutil.rmtree(record)
    (record / "0").mkdir(parents=True)
    send(m.b, "unrecorded@x", "bob")
    wait_for(lambda: "mail.record.paused" in m.b.text() and "unrecorded@x" in m.b.text(), "the log has both")
    (record / "0").rmdir()
    (record / "0").write_bytes(bytes(600000) + b"\n1 mail.message.delivered msgid=after@x uid=1")
    send(m.b, "after@x", "bob")
    s = Story(m, "after@x")
    assert s.kinds == ["delivered"] and s.hosts["b1"]["lost"] == 1


@pytest.mark.threads
def test_damaged_lines_hide_no_others(m):
    good = b"5 mail.message.delivered msgid=hurt@x mbox=user.%zz% uid=3 unknown=1 = ."
    damaged = [good[:-2], good[2:], b"9" * 30 + good, good.replace(b"uid=3", b"uid=x"), good.replace(b"delivered", b"\0\xff"), b" .", b"",
               b"6 mail.message.expunged mbox=user.%25zz%25 uids=9:1,,: ."]
    pathlib.Path(m.dir, "b1/mail/trace-b1/7").write_bytes(b"\n".join([*damaged, good, *damaged]))
    s = Story(m, "hurt@x")
    assert s.kinds == ["delivered"] and s.seen == [("user.%zz%", 3)]


@pytest.mark.threads
def test_a_former_master_has_its_lines(m):
    wait_for(m.in_sync_master, "in sync")
    old = master(m)
    send(m.front, "before@x")
    Story(m, "before@x")
    old.kill()
    word = send(m.front, "during@x")
    s = Story(m, "during@x", status=3)
    assert "id=" + s.of["delivered"]["id"] == word and s.hosts[old.name]["state"] == "failed"
    assert re.search(f"(?s)may be incomplete.*{old.name} +NO ANSWER", roost(m.cli, "trace", word, status=3).stdout)
    old.start()
    wait_for(m.in_sync_master, "in sync")
    assert master(m) is not old and Story(m, "before@x").of["delivered"]["host"] == old.name


@pytest.mark.threads
def test_a_message_is_followed_to_another_server(m):
    word = send(m.front, "", "fred")
    roost(m.cli, "user", "move", "fred", "backendb")
    with session(m.front, "fred") as c:
        ok(c, "CREATE There", "SELECT INBOX", "MOVE * There")
    wait_for(lambda: "departed" in Story(m, word).kinds, "the old copy is gone")
    assert Story(m, word).seen == [("user.fred.There", 1)]


@pytest.mark.real_time
@pytest.mark.older_layout
@pytest.mark.threads
def test_a_released_frontend_passes_the_id_on(own_murder):
    m = own_murder
    old = m.add_frontend(executable=released.executable())
    s = Story(m, send(old, "released@x"), status=3)
    assert s.kinds == ["delivered"] and s.hosts[old.name]["state"] == "too_old"

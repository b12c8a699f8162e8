"""An input on which daemons crash or hang twice is left out by all of them, until the operator lets it be tried again.

The cases with a hang need real time, because the daemons read their threads' states and processor time from the kernel."""
import concurrent.futures
import contextlib
import ctypes
import pathlib
import re
import signal
import socket
import subprocess

import pytest

import damage
import jmap
from imap_commands import ok
from local import delivery_code
from postfix_queue import PostfixQueue
from roost import ROOT, Murder, Raw, http, status, wait_for, wait_for_level
from schedule import preload
from threads import threads


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("bugs") / "bugs.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-fno-builtin", "-o", path, f"{ROOT}/tests/lib/decoder_bugs.c", "-ldl"], check=True)
    return path


@pytest.fixture
def m(library, tmp_path, monkeypatch, request):
    monkeypatch.setenv("LD_PRELOAD", preload(library))
    monkeypatch.setenv("BUGS_FIXED", str(tmp_path / "fixed"))
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, loops=1, limits={"hang_timeout_s": 1, "search_index": "yes" if "indexer" in request.node.name else "no"})
    m.start_pair()
    m.create_user("bob")
    m.expect_event("backend.command.crashed")
    m.front, m.crashes = m.add_frontend(web=True), 0
    wait_for_level(m)
    yield m
    m.stop()


def supervise(m, condition, what):
    """Restarts the daemons that have exited, until CONDITION holds."""
    def step():
        for d in *m.members.values(), m.front:
            if d.process.poll() is not None:
                m.crashes += 1
                d.start()
        return condition()
    return wait_for(step, what, 120)


def settle(m, crashes, text):
    """Waits until so many crashes have happened, and both members serve and report TEXT."""
    def is_settled():
        for d in m.members.values():
            with socket.create_connection(("127.0.0.1", d.imap), 1) as s:
                s.recv(1)  # its only loop does not hang
        return all([text in (http(f"127.0.0.1:{d.admin}", "/status.json")[1] or "") for d in m.members.values()]) and m.in_sync_master()
    supervise(m, lambda: is_settled() and m.crashes >= crashes, f"both members report {text}")


def crash_twice(m, request):
    """Returns the results of both attempts."""
    results = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for count in 1, 2:
            attempt = pool.submit(request)
            supervise(m, attempt.done, "the request is answered")
            results.append(attempt.result())
            settle(m, count, '"left_out":true' if count == 2 else '"crashes":')
    return results


def report(m):
    return m.roost("status", m.first, status=None).stdout


def imap(m, command, user="fred", mailbox="INBOX"):
    with contextlib.closing(Raw(m.front.imap, timeout=90).login(user)) as c:
        ok(c.cmd(f"SELECT {mailbox}"))
        return c.cmd(command)


def bad_subject(word):
    return f"Subject: =?euc-kr?q?=B0=A1{word}?=\r\n\r\nsecret\r\n".encode()


def bad_search(word):
    return f"SEARCH CHARSET euc-kr SUBJECT {{{len(word) + 2}+}}\r\n\u00e4{word}"


@pytest.mark.real_time("SLEEP")
@pytest.mark.parametrize("word", ["RECURSE", "SLEEP"])
def test_a_message_that_ends_the_indexer_stays_available(m, word, tmp_path):
    assert delivery_code(m.front, "fred", b"Subject: sound\r\n\r\nsecret\r\n") == 250
    assert delivery_code(m.front, "fred", bad_subject(word)) == 250
    settle(m, 2, '"left_out":true')
    # A member that has restarted before it knew of its partner's crash may still hang.
    for d in m.members.values():
        d.kill()
        d.start()
    settle(m, 2, '"left_out":true')
    assert m.crashes <= 4
    shown = report(m)
    assert "message user.fred UID 2 is left out" in shown and word not in shown, shown
    ok(imap(m, "CREATE Copies"))
    ok(imap(m, "COPY 1:2 Copies"))
    for mailbox in "INBOX", "Copies":
        assert word in str(ok(imap(m, "FETCH 2 (ENVELOPE BODYSTRUCTURE BODY.PEEK[])", mailbox=mailbox)))
        assert ok(imap(m, "SEARCH TEXT secret", mailbox=mailbox)) == ["* SEARCH 1"]
        assert ok(imap(m, "SORT (SUBJECT) UTF-8 ALL", mailbox=mailbox)) == ["* SORT 2 1"]
        ok(imap(m, "THREAD REFERENCES UTF-8 ALL", mailbox=mailbox))
    with contextlib.closing(jmap.Client(m.front, "fred")) as c:
        for more in [], ["bodyStructure"]:
            email, = [e for e in c.call("Email/get", ids=None, properties=["subject", "blobId", *more])["list"] if e["subject"] != "sound"]
            assert word.encode() in c.download(email["blobId"])
    (tmp_path / "fixed").touch()
    m.roost("crash", "retry", re.search(r"crash retry (\w+)", shown)[1])
    wait_for(lambda: all("crashes" not in status(d) for d in m.members.values()), "the crashes are forgotten")
    assert ok(imap(m, f"SEARCH SUBJECT {word}")) == ["* SEARCH 2"]
    assert "crash retry" in m.roost("audit").stdout


@pytest.mark.smoke("SLEEP-0")
@pytest.mark.real_time("SPIN-0", "SLEEP-0")
@pytest.mark.parametrize("word, lines", [("ABORT", 100_000), ("SPIN", 0), ("SLEEP", 0)])
def test_a_delivery_is_deferred(m, word, lines):
    message = b"Content-Type: text/plain; charset=euc-kr\r\n\r\n\xb0\xa1" + word.encode() + b"\r\n" + b"text\r\n" * lines
    assert crash_twice(m, lambda: delivery_code(m.front, "fred", message)) == [451, 451]
    assert delivery_code(m.front, "bob", b"Received: by a proxy;\r\n\tlater\r\n" + message) == 451
    assert delivery_code(m.front, "fred") == 250
    # If the role moves before the second hang is noticed, the frontend repeats the delivery at the partner.
    assert m.crashes in ((2,) if word == "ABORT" else (2, 3)) and "delivery of user fred is left out" in report(m)
    assert "The MTA bounces the message" in " ".join(report(m).split())


def test_a_delivery_is_put_on_hold(m, tmp_path):
    """At the first attempt the queue service is down, and afterwards the message is still active."""
    def attempt(queue_id, text=b"ABORT"):
        header = f"Received: by mx (Postfix) id {queue_id}; today\r\nContent-Type: text/plain; charset=euc-kr\r\n"
        return delivery_code(m.front, "fred", header.encode() + b"\r\n\xb0\xa1" + text + b"\r\n")

    def held():
        return {path.name for path in (queue.dir / "hold").iterdir()}

    with contextlib.closing(PostfixQueue(tmp_path / "queue")) as queue:
        m.front.values["queue_socket"] = queue.socket
        m.front.write()
        m.front.stop()
        m.front.start()
        wait_for(lambda: status(m.front)["ready"], "the frontend is ready")
        deferred = {name: queue.add(name) for name in ("ACTIVE1", "SECOND2", "SOUND33")}
        deferred["ACTIVE1"].rename(active := queue.dir / "active/ACTIVE1")
        crash_twice(m, lambda: attempt("ACTIVE1"))
        queue.close()
        wait_for(lambda: "The MTA bounces the message" in " ".join(report(m).split()), "the status promises no hold")
        assert [attempt("ACTIVE1"), attempt("SOUND33", b"sound"), attempt("SECOND2")] == [451, 250, 451]
        queue.start()
        assert wait_for(held, "a message is held") == {"SECOND2"}
        active.rename(deferred["ACTIVE1"])
        wait_for(lambda: held() == {"ACTIVE1", "SECOND2"}, "both messages are held")
        shown = " ".join(report(m).split())
        assert "Postfix holds the message" in shown and "roost queue release" in shown
        (tmp_path / "fixed").touch()
        m.roost("crash", "retry", re.search(r"crash retry (\w+)", shown)[1])
        wait_for(lambda: all("crashes" not in status(d) for d in m.members.values()), "the crashes are forgotten")
        m.roost("queue", "release", "ACTIVE1", "SECOND2")
        assert not held() and attempt("ACTIVE1") == 250


def test_a_command_is_refused(m):
    crash_twice(m, lambda: imap(m, bad_search("ABORT")))
    with contextlib.closing(m.at("fred")) as c:
        ok(c.cmd("SELECT INBOX"))
        ok(c.cmd("NOOP"))
        assert c.cmd(bad_search("ABORT"))[1].startswith("NO [SERVERBUG]")
        ok(c.cmd("SEARCH SUBJECT other"))
    assert m.crashes == 2 and "command SEARCH of user fred is left out" in report(m)
    assert "no recent crash" in m.roost("crash", "retry", "1234", status=1).stderr
    m.roost("user", "delete", "fred", "--purge")
    wait_for(lambda: "The command is left out" in report(m), "the purge has removed the name")


def test_a_search_blames_the_message(m):
    assert delivery_code(m.front, "fred", bad_subject("ABORT")) == 250
    crash_twice(m, lambda: imap(m, "SEARCH SUBJECT x"))
    assert ok(imap(m, "SEARCH SUBJECT x")) == ["* SEARCH"]
    assert "message user.fred UID 1 is left out" in report(m)


def test_a_call_is_refused(m):
    with contextlib.closing(jmap.Client(m.front, "fred")) as c:
        blob = c.upload(bad_subject("ABORT"))
        crash_twice(m, lambda: c.error("Email/parse", blobIds=[blob]))
        assert "crashed the server before" in str(c.responses(("Email/parse", {"blobIds": [blob]})))
        assert c.call("Email/parse", blobIds=[c.upload(bad_subject("sound"))])["parsed"]
    assert m.crashes == 2 and "command Email/parse of user fred is left out" in report(m)


def test_a_script_is_skipped_for_one_message(m):
    script = 'if header :contains "subject" "e" { discard; }'
    with contextlib.closing(m.at("admin", m.wait_master())) as c:
        ok(c.cmd(f"XADDSCRIPT user/fred main {{{len(script)}+}}\r\n{script} ACTIVE"))
    assert crash_twice(m, lambda: delivery_code(m.front, "fred", bad_subject("ABORT"))) == [451, 451]
    assert delivery_code(m.front, "fred", bad_subject("ABORT")) == 250
    assert delivery_code(m.front, "fred", b"Subject: discarded\r\n\r\n") == 250
    assert ok(imap(m, "SEARCH ALL")) == ok(imap(m, "SEARCH KEYWORD $SieveFailed")) == ["* SEARCH 1"]


def test_a_frontend_refuses_a_command(m, tmp_path):
    for count in 1, 2:
        with contextlib.closing(m.at("fred")) as c:
            ok(c.cmd("SELECT INBOX"))
            c.send("a CREATE BadName\r\n")
            supervise(m, lambda: m.crashes == count and http(f"127.0.0.1:{m.front.admin}", "/readyz")[0] == 200, "the frontend is back")
    assert imap(m, "CREATE BadName")[1].startswith("NO [SERVERBUG]")
    assert "frontend1 crashed" in report(m)
    (tmp_path / "fixed").touch()
    m.roost("crash", "retry", "--all")
    wait_for(lambda: "crashes" not in status(m.front), "the crashes are forgotten")
    ok(imap(m, "CREATE BadName"))


@pytest.mark.real_time
def test_a_lock_and_a_signal_from_outside_blame_no_input(m):
    master = m.wait_master()
    pid = master.process.pid
    with contextlib.closing(m.at("fred", master)) as c:
        ok(c.cmd("SELECT INBOX"))
        c.s.settimeout(90)
        ok(c.cmd(bad_search("LOCK")))
        c.send(f"a {bad_search('FREEZE')}\r\n")
        wait_for(lambda: ") T " in pathlib.Path(f"/proc/{pid}/stat").read_text(), "the master is frozen within the command")
        assert ctypes.CDLL(None).tgkill(pid, next(threads(pid, "loop-")), signal.SIGABRT) == 0
        master.process.send_signal(signal.SIGCONT)
    settle(m, 1, "signal from outside")
    assert ["id" in crash for crash in status(master)["crashes"]] == [False]


def test_a_segmentation_fault_that_was_only_sent_ends_the_daemon_too(m):
    m.wait_master().process.send_signal(signal.SIGSEGV)
    settle(m, 1, "signal from outside")


def test_the_status_shows_why_a_member_has_exited(m):
    master, replica = m.members.values()
    m.kill_replica(master, replica)
    with open(damage.segments(replica)[-1], "r+b") as f:
        f.write(b"?")
    assert replica.start().process.wait(30) == 1 and "roost resync" in replica.tail(1)
    shown = wait_for(lambda: "has exited" in (text := report(m)) and text, "the status has the reason")
    assert "roost resync" in shown and "systemctl start" not in shown, shown
    m.roost("resync", "--yes", replica)
    replica.start()
    wait_for(lambda: "exits" not in status(master) and m.in_sync_master(), "the reason is removed")


def test_a_message_that_ends_the_packing_is_packed_without_sort_keys(m):
    def compact():
        return all([m.roost("compact", d, status=None).returncode == 0 for d in m.members.values()])
    assert delivery_code(m.front, "fred", b"From: =?euc-kr?q?=B0=A1ABORT?= <a@example.org>\r\n\r\nsecret\r\n") == 250
    with contextlib.closing(m.at("fred")) as c:
        ok(c.cmd("SELECT INBOX"))
        for _ in range(9):
            ok(c.cmd("COPY 1:* INBOX"))
    supervise(m, lambda: all(d.has_started() for d in m.members.values()) and compact(), "both members have packed their mail")
    settle(m, 2, '"left_out":true')
    assert m.crashes <= 4 and "secret" in str(ok(imap(m, "FETCH 1 BODY[]")))
    assert len(ok(imap(m, "SORT (DISPLAYFROM) UTF-8 ALL"))[0].split()[2:]) == 512

"""`roost queue`, its API, the status of queues and Postfix's log in `roost trace`, on two frontends with a queue and one without."""
import contextlib
import json
import os
import signal
import socket

import pytest

from api import Api, basic
from local import Lmtp
from postfix_queue import PostfixQueue
from roost import PASSWORD, Murder, http, metrics_of, wait_for
from tools import roost, write_admin_config

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org"}
SENT = "relay=mx.example.net[192.0.2.9]:25, delay=1, delays=0/0/0/1, dsn=2.0.0, status=sent"


def start_cluster():
    return Murder(limits=KEYS).start()


@pytest.fixture(scope="module")
def m(murder):
    m = murder
    with contextlib.ExitStack() as undo:
        m.queues = [undo.enter_context(contextlib.closing(PostfixQueue(f"{m.dir}/q{n}"))) for n in range(2)]
        m.add_frontend({**KEYS, "queue_socket": m.queues[0].socket}, web=True)
        m.add_frontend({**KEYS, "queue_socket": m.queues[1].socket, "log_addresses": "no"})
        m.add_frontend(KEYS)
        write_admin_config(config := os.path.join(m.dir, "admin.conf"), m.mupdate_port)
        m.tool = lambda *words, status=0: roost(*words, "-C", config, status=status)
        m.api = Api(f"127.0.0.1:{m.frontends[0].api}", basic("admin", PASSWORD))
        wait_for(lambda: m.api.request("POST", "/users", {"name": "ann", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
        yield m


@pytest.fixture(autouse=True)
def empty_queues(m):
    for queue in m.queues:
        queue.clear()


def listed(m, **filters):
    return [message["id"] for message in m.api.get("/queue", **filters)["messages"]]


def problems(m):
    return {(p["kind"], p["subject"]) for p in json.loads(http(f"127.0.0.1:{m.frontends[0].admin}", "/health.json")[1])["problems"] if "queue" in p["kind"]}


def events(m, count, **search):
    return wait_for(lambda: len(found := m.api.get("/trace", **search)["events"]) >= count and found, f"{count} events")


def kinds(found):
    return [event["event"].removeprefix("mail.mta.") for event in found]


def test_the_oldest_mail_of_all_hosts_is_listed(m):
    one, two = m.queues
    one.add("AAAAA1", age=100, sasl_username="ann")
    two.add("BBBBB2", "", ["kim@example.com", "pat@example.net"], age=9000, reason="said: 451 \x1b[2J caf\xe9", sasl_username="relay", log_ident="roost:7:bob%40two.example")
    one.add("CCCCC3", "shop@example.com", [f"r{n}@example.com" for n in range(30)], age=10)
    one.add("DDDDD4").chmod(0o600)
    result = json.loads(m.tool("queue", "--json"))
    assert [(x["id"], x["host"], x["sender"], x["user"], x["size"]) for x in result["messages"]] == [
        ("BBBBB2", "frontend2", "<>", "bob@two.example", 1234), ("AAAAA1", "frontend1", "ann@example.org", "ann", 1234), ("CCCCC3", "frontend1", "shop@example.com", None, 1234)]
    assert result["messages"][0]["recipients"][1] == {"address": "pat@example.net", "reason": "said: 451 \x1b[2J caf\xe9"}
    assert [host["state"] for host in result["hosts"]] == ["answered", "answered", "no_queue"]
    text = m.tool("queue", "list")
    assert "    and 10 more\n" in text and "2 h" in text and "\x1b" not in text
    assert "oldest 1 of 3 messages" in m.tool("queue", "--limit", "1")
    assert listed(m, user="ann") == listed(m, host="frontend1", to="PAT@example.net") == listed(m, **{"from": "@example.org"}) == listed(m, **{"from": "example.org"}) == ["AAAAA1"]
    assert listed(m, older_than="1h") == listed(m, **{"from": "<>"}) == ["BBBBB2"]
    assert listed(m, to="done@example.net") == listed(m, state="held") == []


def test_a_long_queue_is_counted_and_cut(m):
    for n in range(300):
        m.queues[0].add(f"LONG{n:04}", age=100 + 5 * (n * 7 % 300))
    result = m.api.get("/queue", limit=2)
    assert (result["count"], [x["id"] for x in result["messages"]]) == (300, ["LONG0257", "LONG0214"])
    assert m.api.post("/queue/retry", {"all": True})["count"] == 300
    assert (m.queues[0].dir / "retries").read_text() == "-f\n"
    wait_for(lambda: ("queue_large", "frontend1") in problems(m), "the queue is reported as growing")


def test_damaged_files_are_listed(m):
    cycle = m.queues[0].add("CYCLE1")
    cycle.write_bytes(b"S\x03a@bp\x015")
    m.queues[0].add("SHORT2").write_bytes(b"S\xff\xff\xff\xff\x0f")
    assert listed(m) == ["CYCLE1", "SHORT2"]


@pytest.mark.sanitized
def test_changes_reach_all_hosts_and_are_audited(m):
    for n, queue in enumerate(m.queues):
        queue.add(f"ANNS0{n}", "", sasl_username="ann")
        queue.add(f"OTHER{n}", sasl_username="bob", age=600 - 100 * n)
    assert m.tool("queue", "hold", "--user", "ANN").startswith("Held 2 messages.")
    assert m.api.post("/queue/retry", {"all": True, "host": "frontend2"})["count"] == 1
    assert m.api.post("/queue/release", {"ids": ["ANNS01"]})["count"] == 1
    assert (m.queues[1].dir / "retries").read_text() == "-i OTHER1\n-i ANNS01\n"
    assert listed(m, state="held") == ["ANNS00"]
    assert m.api.post("/queue/delete", {"user": "ann"})["count"] == 2
    assert listed(m) == ["OTHER0", "OTHER1"]
    m.api.refused(404, "POST", "/queue/hold", {"ids": ["ANNS01"]})
    assert {"roost queue hold", "deleteQueuedMail"} <= {entry["operation"] for entry in m.api.items("/audit")}


def test_a_lock_holds_the_mail_from_before_a_rename_and_says_what_it_has_skipped(m):
    m.api.post("/users", {"name": "ida", "password": PASSWORD})
    m.tool("user", "rename", "ida", "ivy")
    m.tool("user", "rename", "ivy", "iris")
    m.api.post("/users", {"name": "ida", "password": PASSWORD})
    for n, name in enumerate(["ida", "ivy", "iris"]):
        m.queues[n % 2].add(f"NAMED{n}", sasl_username=name, age=600 - 100 * n)
    result = m.api.post("/users/iris/lock", {})
    assert (result["messages_held"], listed(m, state="held")) == (2, ["NAMED1", "NAMED2"])
    assert result["queue_notice"].splitlines() == ["Held mail is also listed under the former name ivy.",
                                                   "Mail under the former name ida was not held, because that name has been reused.",
                                                   "No mail was held at frontends without queue_socket: frontend3."]


def test_a_change_that_postfix_has_not_made_is_no_success(m):
    m.queues[1].add("STAYS1")
    (marker := m.queues[1].dir / "stubborn").touch()
    result = m.api.post("/queue/delete", {"all": True})
    marker.unlink()
    assert (result["count"], result["complete"], result["hosts"][1]["state"]) == (0, False, "incomplete")


def test_unclear_requests_change_nothing(m):
    m.queues[0].add("KEPT01")
    for words in [], ["ALL"], ["--all"], ["--user", "ann"], ["--yes"], ["../hold/x"], [""], ["KEPT01", "--all"], ["--yes", "--user", "a\nend"], ["--yes", "--older-than", "0s"]:
        m.tool("queue", "delete", *words, status=2)
    for body in {}, {"ids": []}, {"ids": [], "from": "ann@example.org"}, {"user": ""}, {"all": False}, {"all": True, "host": "nowhere"}:
        m.api.refused(422, "POST", "/queue/delete", body)
    for request in b"delete\n", b"delete\nuser ann\n", b"delete\nids -r\nend\n", b"delete\nsubject x\nend\n", b"delete\nids  \nend\n", b"log\ncursor --file=x\nend\n":
        with socket.socket(socket.AF_UNIX) as s:
            s.connect(str(m.queues[0].socket))
            s.sendall(request)
            s.shutdown(socket.SHUT_WR)
            assert list(json.loads(s.makefile().readline())) == ["error"]
    Api(f"127.0.0.1:{m.frontends[0].api}", basic("ann", PASSWORD)).refused(403, "GET", "/queue")
    assert listed(m) == ["KEPT01"]


def test_problems_and_metrics(m):
    one, two = m.queues
    one.add("AGED01", age=7200)
    one.add("PROBE1", "", [f"roost-probe={'0' * 32}@example.org"], age=90000)
    one.add("HELD01").rename(one.dir / "hold/HELD01")
    two.close()
    two.socket.unlink()
    try:
        assert "frontend2: " in m.tool("queue", "hold", "AGED01", "--host", "frontend2", status=3)
        assert (result := m.api.get("/queue"))["count"] == 3 and not result["complete"] and "does not listen" in result["hosts"][1]["reason"]
        wait_for(lambda: problems(m) == {("queue_old", "frontend1"), ("queue_held", "frontend1"), ("queue_service_down", "frontend2")}, "the problems")
        metrics = dict(line.split() for line in metrics_of(m.frontends[0]).splitlines() if line.startswith("roost_queue"))
        assert (metrics["roost_queue_deferred_messages"], metrics["roost_queue_held_messages"], metrics["roost_queue_service_up"]) == ("1", "1", "1")
        assert 7200 <= int(metrics["roost_queue_oldest_seconds"]) < 90000
        (two.dir / "message_size_limit").write_text(f"{1 << 60}\n")
    finally:
        two.start()
    wait_for(lambda: {p for p in problems(m) if "frontend2" in p} == {("queue_disk_full", "frontend2")}, "the full disk")


def test_a_message_is_followed_through_the_log_and_a_restart(m):
    log, front = m.queues[0].log, m.frontends[0]
    log("submission/smtpd OUT001: client=laptop[192.0.2.7], sasl_method=PLAIN, sasl_username=carl", "cleanup OUT001: message-id=<one@example.org>",
        "qmgr OUT001: from=<shop@example.org>, size=900, nrcpt=2 (queue active)",
        "smtp OUT001: to=<a@example.net>, relay=none, delay=1, delays=0/0/1/0, dsn=4.4.1, status=deferred (connection refused)")
    events(m, 2, id="OUT001")
    for end in front.stop, lambda: front.kill(signal.SIGKILL):
        end()
        log("qmgr OUT001: from=<shop@example.org>, size=900, nrcpt=2 (queue active)", f"smtp OUT001: to=<a@example.net>, orig_to=<x@y>, {SENT} (250 caf\xe9)")
        front.start()
        wait_for(lambda: http(f"127.0.0.1:{front.admin}", "/readyz")[0] == 200, "the frontend serves")
        events(m, 3, id="OUT001")
    log("qmgr OUT001: from=<shop@example.org>, status=expired, returned to sender")
    for search in {"id": "<one@example.org>"}, {"user": "carl"}, {"from": "shop@example.org"}, {"user": "carl", "from": "shop@example.org"}:
        found = events(m, 5, **search)
        assert kinds(found) == ["accepted", "deferred", "sent", "sent", "expired"]
        assert found[0]["text"] == "Postfix queued it as OUT001, from shop@example.org, sent by carl at laptop[192.0.2.7] (submission), 900 bytes"
        assert (found[2]["reason"], found[2]["message_id"]) == ("250 caf\xe9", "one@example.org")


@pytest.mark.sanitized
def test_text_of_strangers_is_not_taken_for_fields(m):
    recipient = '"x>, relay=none, status=bounced (\\""@example.net'
    m.queues[0].log("submission/smtpd TEXT01: client=a[192.0.2.7], sasl_method=PLAIN, sasl_username=dora, sasl_sender=x, orig_queue_id=roost::erik",
                    "cleanup TEXT01: message-id=<x> client=b[192.0.2.8], sasl_username=erik",
                    "cleanup TEXT01: warning: header Subject: TEXT01: removed", "smtp TEXT01: host mx said: 451 TEXT01: to=<erik@example.org>, status=sent (x)",
                    f"smtp TEXT01: to=<{recipient}>, {SENT} (250 , status=bounced (no))")
    [sent] = wait_for(lambda: [e for e in events(m, 1, id="TEXT01") if e["event"] != "mail.mta.opened"], "the delivery")
    assert (sent["event"], sent["to"], sent["user"], sent["reason"]) == ("mail.mta.sent", recipient, "dora", "250 , status=bounced (no)")
    assert m.api.get("/trace", user="erik")["events"] == []


@pytest.mark.smoke
def test_only_probes_from_this_host_are_left_out(m):
    for queue_id, client in ("PROBE2", "localhost[127.0.0.1]"), ("FAKE03", "unknown[192.0.2.66]"):
        m.queues[0].log(f"smtpd {queue_id}: client={client}", f"cleanup {queue_id}: message-id=<roost-probe.1@example.org>",
                        f"qmgr {queue_id}: from=<>, size=300, nrcpt=1 (queue active)")
    assert kinds(events(m, 1, **{"from": "<>"})) == ["accepted"]
    assert m.api.get("/trace", id="PROBE2")["events"] == []


@pytest.mark.smoke
def test_log_addresses_applies_to_the_log(m):
    m.queues[1].log("smtpd HIDE01: client=a[192.0.2.7], sasl_method=PLAIN, sasl_username=gina", "cleanup HIDE01: message-id=<secret@example.org>",
                    "qmgr HIDE01: from=<secret@example.org>, size=9, nrcpt=1 (queue active)",
                    "smtp HIDE01: to=<secret@example.net>, relay=mx[192.0.2.9]:25, dsn=5.1.1, status=bounced (host mx said: 550 5.1.1 no user secret)")
    found = wait_for(lambda: (found := events(m, 1, user="gina"))[-1]["event"] == "mail.mta.bounced" and found, "the bounce")
    assert found[-1]["reason"] == "550 5.1.1" and "secret" not in json.dumps(found)


def test_the_trace_of_a_user_has_the_mail_that_has_not_arrived(m):
    m.api.post("/users", {"name": "hans", "password": PASSWORD})
    m.api.post("/aliases", {"address": "help@example.org", "targets": ["hans"]})
    m.api.patch("/users/hans/quota", {"quota": "1K"})
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")) as c:
        wait_for(lambda: c.deliver("pat@example.net", ["help@example.org"], b"Subject: x\r\n\r\n" + b"text\r\n" * 400)[0][0] == 452, "the mailbox is full")
    m.queues[0].log("smtpd NOQUEUE: reject: RCPT from a[192.0.2.7]: 554 5.7.1 blocked; from=<kim@example.net> to=<hans@example.org> proto=ESMTP helo=<a>")
    found = wait_for(lambda: (found := events(m, 1, user="hans"))[-1]["event"] == "mail.mta.refused" and found, "the refusal")
    assert found[-1]["reason"] == "554 5.7.1 blocked"
    assert "frontend1" in {e["host"] for e in found if e["event"] == "mail.message.deferred" and "quota" in e["reason"]}
    [deferral] = [e for e in found if e["event"] == "mail.message.deferred"]
    assert kinds(events(m, 2, id=deferral["delivery_id"])) == ["mail.message.deferred"] * 2

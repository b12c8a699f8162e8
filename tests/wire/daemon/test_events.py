"""Events at a webhook and a collector, receivers that fail, and the form of /metrics."""
import os
import pathlib
import re
import signal

import pytest

from event_receiver import Receiver, samples
from issuer import Authority
from local import Lmtp
from pop3 import Pop3
from roost import Murder, free_port, http, reload, wait_for, without_own_labels

pytestmark = pytest.mark.threads


def start_cluster():
    m = Murder(limits={"log_level": "info"})
    m.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"
    m.start()
    m.create_user("fred")
    m.create_user("bob")
    m.front = m.add_frontend({"log_level": "info"})
    m.expect_event("config.file.refused")
    return m


@pytest.fixture
def hook(murder):
    before = {d: dict(d.values) for d in (murder.first, murder.front)}
    with Receiver() as r:
        yield r
        for d, values in before.items():
            d.values = values
            reload(d)
            assert "hush" not in d.all_logs()


def do(murder, user, *commands):
    c = murder.raw(murder.front.imap).login(user)
    for command in commands:
        assert c.cmd(command)[1].startswith("OK"), command
    c.close()


def deliver(murder, user, message=b"Subject: a\r\n\r\nb\r\n"):
    c = Lmtp(f"127.0.0.1:{murder.front.lmtp}")
    code = c.deliver("s@example.org", [user], message)[0][0]
    c.close()
    return code


def count(murder, what, receiver="webhook"):
    return samples(murder.first)[f'roost_events_{what}{{receiver="{receiver}"}}']


def test_messages_and_mailboxes(murder, hook):
    for d in murder.first, murder.front:
        reload(d, webhook_url=hook.url)
    assert deliver(murder, "fred", b"Message-ID: <one@example.org>\r\n\r\nb\r\n") == 250
    do(murder, "fred", "CREATE a", "APPEND a {3+}\r\na\r\n", "SELECT INBOX", "MOVE 1 a", "RENAME a b", "DELETE b")
    assert hook.wait("MailboxDelete")["mailboxID"].startswith("imap://backenda/user/fred/b")
    hook.wait("Logout")
    new, = hook.events("MessageNew")
    assert re.fullmatch(r"imap://backenda/user/fred;UIDVALIDITY=\d+/;UID=1", new["uri"])
    assert "one@example.org" in new["vnd.roost.msgid"] and new["messageSize"] > 30 and new["user"] == "fred"
    assert [(e["vnd.roost.mbox"], e["uidset"]) for e in hook.events("MessageAppend")] == [("user.fred.a", "1"), ("user.fred.a", "2")]
    assert hook.events("MessageExpunge", uidset="1", mailboxID=new["mailboxID"])
    assert hook.events("MailboxCreate") and hook.wait("MailboxRename")["oldMailboxID"].startswith("imap://backenda/user/fred/a")


def test_flags_and_subscriptions(murder, hook):
    do(murder, "fred", "CREATE f", *["APPEND f {3+}\r\na\r\n"] * 3)
    reload(murder.first, webhook_url=hook.url, webhook_events="MessageRead MessageTrash *Flags* *Subscribe")
    do(murder, "fred", "SELECT f", "FETCH 2 BODY[]", *[r"STORE 1:3 +FLAGS (\Seen)"] * 2, r"STORE 1 +FLAGS (\Deleted \Flagged x)",
       r"STORE 1:2 -FLAGS (\Seen)", "STORE 3 FLAGS (y)", 'SUBSCRIBE "&APw- ;"', 'UNSUBSCRIBE "&APw- ;"')
    assert hook.wait("MailboxUnSubscribe", user="fred")["mailboxID"] == "imap://backenda/user/fred/%C3%BC%20%3B"
    assert [(e["event"], e.get("uidset"), e.get("flagNames")) for _, _, body in hook.requests for e in body][:-1] == [
        ("MessageRead", "2", None), ("MessageRead", "1,3", None), ("MessageTrash", "1", None), ("FlagsSet", "1", r"\Flagged x"),
        ("FlagsClear", "1:2", r"\Seen"), ("vnd.roost.FlagsReplace", "3", "y"), ("MailboxSubscribe", None, None)]


def test_quota(murder, hook):
    reload(murder.first, webhook_url=hook.url, lmtp_strict_quota="yes")
    do(murder, "admin", "SETQUOTA user/bob (STORAGE 1)")
    assert "maxMessages" not in hook.wait("QuotaChange", uri="imap://backenda/user/bob", diskQuota=1)
    assert deliver(murder, "bob", b"a: b\r\n" * 500) == 452
    hook.wait("QuotaExceed", service="lmtp", mailboxID="imap://backenda/user/bob")


def test_a_login_is_told_once_and_lasts_as_long_as_its_session(murder, hook):
    for d in murder.first, murder.front:
        reload(d, webhook_url=hook.url)
    pop = Pop3(murder.front.pop3, "bob")
    do(murder, "bob", "SUBSCRIBE x")
    hook.wait("Logout", service="imap", user="bob")
    hook.wait("MailboxSubscribe")
    assert [(e["service"], e["clientIP"]) for e in hook.events("Login")] == [("pop", "127.0.0.1"), ("imap", "127.0.0.1")]
    assert not hook.events("Logout", service="pop")
    pop.close()
    hook.wait("Logout", service="pop", user="bob")


def test_any_bytes_make_valid_json(murder, hook):
    reload(murder.first, webhook_url=hook.url, webhook_events="vnd.roost.*.refused")
    odd = b'"\\\xff\xed\xa0\x80\xc0\xaf'
    with open(murder.first.config, "ab") as f:
        f.write(b"events_ca_file: " + odd + b"\n")
    before = len(murder.first.text())
    murder.first.process.send_signal(signal.SIGHUP)
    assert odd.decode("latin-1") in hook.wait("vnd.roost.config.file.refused")["vnd.roost.why"]
    wait_for(lambda: ".role.reloaded" in murder.first.text()[before:], "the reload is over")


@pytest.mark.smoke
def test_no_secret_goes_in_the_clear(murder, hook):
    """This spelling of the receiver's address does not count as loopback."""
    reload(murder.first, webhook_url=hook.url, webhook_events="error")
    address = f"[::ffff:127.0.0.1]:{hook.server_port}"
    assert "in the clear" in reload(murder.first, otlp_url=f"http://me:hush@{address}/")
    assert "in the clear" in reload(murder.first, otlp_url=f"http://{address}/", otlp_authorization="hush")
    wait_for(lambda: len(hook.events("vnd.roost.config.file.refused")) == 2, "both errors")
    assert sum(len(body) for _, _, body in hook.requests) == 2


@pytest.mark.smoke
@pytest.mark.parametrize("status", [500, 401, None])
def test_what_fails_is_sent_again_in_order(murder, hook, status):
    hook.status = status
    reload(murder.first, webhook_url=hook.url, events_timeout_ms=200)
    do(murder, "fred", *[f"SUBSCRIBE s{i}" for i in range(5)])
    wait_for(lambda: hook.requests, "an attempt")
    hook.status = 200
    hook.wait("MailboxSubscribe", uri="imap://backenda/user/fred/s4")
    events = {e["vnd.roost.eventId"]: e["uri"][-1] for e in hook.events("MailboxSubscribe")}
    assert "".join(events.values()) == "01234" and hook.requests[0][2][0]["vnd.roost.eventId"] in events


@pytest.mark.parametrize("receiver, status, retry_s", [("webhook", 400, 99), ("webhook", 503, 0), ("otlp", 500, 99)])
def test_what_is_given_up_is_counted(murder, hook, receiver, status, retry_s):
    hook.status, hook.answer = status, b"hush" * 50000
    reload(murder.first, events_retry_s=retry_s, **{receiver + "_url": hook.url, receiver + "_events": "Mailbox*"})
    lost = count(murder, "lost_total", receiver)
    do(murder, "fred", "SUBSCRIBE x")
    wait_for(lambda: count(murder, "lost_total", receiver) == lost + 1, "it is counted")
    wait_for(lambda: f'receiver={receiver} count=1 why="HTTP {status}"' in murder.first.text(), "it is logged")
    assert len(hook.requests) == 1


@pytest.mark.smoke
def test_the_queue_is_bounded_and_follows_a_new_url(murder, hook):
    with Receiver(429) as busy:
        busy.headers["Retry-After"] = 200
        reload(murder.first, webhook_url=busy.url, events_queue_size="4K")
        lost = count(murder, "lost_total")
        do(murder, "fred", *["SUBSCRIBE x"] * 40)
        wait_for(lambda: "HTTP 429" in murder.first.text(), "it pauses")
        waiting = count(murder, "waiting")
        assert 5 < waiting < 20 and count(murder, "lost_total") == lost + 40 - waiting
        reload(murder.first, webhook_url=hook.url)
        wait_for(lambda: len(hook.events("MailboxSubscribe")) == waiting, "all that waited")
        wait_for(lambda: "the queue is full" in murder.first.text(), "it is logged")
        assert len(busy.requests) == 1


@pytest.mark.parametrize("status", [200, None])
def test_a_stop_sends_what_waits_but_does_not_hang(murder, status):
    with Receiver(status) as r:
        d = murder.add_frontend({"webhook_url": r.url, "events_timeout_ms": 600000})
        c = murder.raw(d.imap).login("fred")
        assert c.cmd("SELECT INBOX")[1].startswith("OK")
        assert d.stop() == 0
        c.close()
        lost = sum(map(int, re.findall(r"forward.events.lost .* count=(\d+)", d.text())))
        assert (len(r.events("Logout")), lost) == ((1, 0) if status else (0, 2))


def test_https_needs_the_authority(murder, hook):
    ca = Authority()
    with Receiver(certificate=ca.issue(murder.dir, "hook", ["hook"], addresses=["127.0.0.1"], client=False)[:2]) as r:
        reload(murder.first, webhook_url=r.url, webhook_authorization="Bearer hush", events_ca_file=Authority("other").write(murder.dir + "/ca"))
        do(murder, "fred", "SUBSCRIBE x")
        wait_for(lambda: "check events_ca_file" in murder.first.text(), "it is not trusted")
        assert not r.requests
        ca.write(murder.dir + "/ca")
        r.wait("MailboxSubscribe")
        assert r.requests[0][1]["Authorization"] == "Bearer hush"


@pytest.mark.smoke
def test_otlp_records_and_partial_success(murder, hook):
    hook.answer = b'{"partialSuccess": {"rejectedLogRecords": "1"}}'
    reload(murder.first, otlp_url=hook.url, otlp_events="Quota*")
    do(murder, "admin", "SETQUOTA user/bob (MESSAGE 7)")
    wait_for(lambda: 'count=1 why="the collector rejected' in murder.first.text(), "the loss is logged")
    logs, = hook.requests[0][2]["resourceLogs"]
    record, = logs["scopeLogs"][0]["logRecords"]
    assert {"key": "service.instance.id", "value": {"stringValue": "backenda1"}} in logs["resource"]["attributes"]
    assert (record["eventName"], record["severityNumber"], len(record["timeUnixNano"])) == ("QuotaChange", 9, 19)
    assert {"key": "maxMessages", "value": {"intValue": "7"}} in record["attributes"]


def test_a_thread_exists_only_with_a_receiver(murder, hook):
    def threads():
        return {p.read_text().strip() for p in pathlib.Path(f"/proc/{murder.first.process.pid}/task").glob("*/comm")} & {"webhook", "otlp"}
    reload(murder.first, webhook_url=hook.url)
    wait_for(lambda: threads() == {"webhook"}, "it runs")
    reload(murder.first, webhook_url=None)
    wait_for(lambda: not threads(), "it ends")


@pytest.mark.smoke
@pytest.mark.parametrize("key, value, words", [
    ("webhook_url", "ftp://127.0.0.1:{port}/hush", "is not a URL"), ("otlp_url", "127.0.0.1:{port}/hush", "is not a URL"),
    ("webhook_events", "Login MessageNwe", "MessageNwe"), ("webhook_authorization", "hush\u00fc", "byte 5"),
    ("events_ca_file", "missing.pem", "No such file"), ("log_socket", "relative", "absolute")])
def test_bad_values_are_named(murder, hook, key, value, words):
    said = reload(murder.first, **{"webhook_url": hook.url, key: value.format(port=hook.server_port)})
    assert re.search(rf"config.file.refused .*line \d+: {key}: .*{words}", said)


def test_every_metric_has_help_and_type(murder):
    for d in murder.mupdate, murder.first, murder.front:
        page = http(d.values["admin_listen"], "/metrics")[1]
        assert re.sub(r"# HELP (\w+) .+\n# TYPE \1 \w+\n(\1(_bucket|_sum|_count)?[ {].*\n)+", "", page) == ""
        assert re.search(rf'roost_build_info{{version="[\d.]+",role="{d.role}"}} 1', without_own_labels(page))
        assert abs(samples(d)["process_open_fds"] - len(os.listdir(f"/proc/{d.process.pid}/fd"))) < 10
        assert samples(d)["process_resident_memory_bytes"] > 1e6


@pytest.mark.smoke
def test_labels_are_added_on_request(murder, hook):
    def names(daemon):
        return set(re.findall(r"(?m)^(\w.*) ", http(daemon.values["admin_listen"], "/metrics")[1]))

    reload(murder.first, metrics_labels=None)
    assert "roost_master" in names(murder.first)
    reload(murder.first, metrics_labels="yes")
    assert all('{server="backenda",member="backenda1"' in name for name in names(murder.first))
    assert {'roost_directory_master{server="backenda",member="backenda1"}', 'process_max_fds{member="mupdate"}'} <= names(murder.mupdate)

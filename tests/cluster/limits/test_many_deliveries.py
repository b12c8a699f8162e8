"""Many concurrent deliveries share a frontend's links to a backend, and the daemons' loops."""
import signal

import pytest

import schedule
from imap_commands import ok
from local import Lmtp
from roost import Murder, metric, send_signal

CONNECTIONS = 160  # more than the idle links that a loop keeps for a minute
WAVES = 3


@pytest.fixture(name="start")
def start_cluster():
    clusters = []

    def start(**backend_limits):
        clusters.append(m := Murder(loops=1, limits=backend_limits))
        m.start().add_frontend({"loops": 1})
        m.create_user("fred")
        return m
    yield start
    for m in clusters:
        m.stop()


def deliver_wave(frontend, clients):
    """The frontend finds all the messages in one turn of its loop."""
    send_signal(frontend.process.pid, signal.SIGSTOP)
    for c in clients:
        c.say("MAIL FROM:<ann@example.org>\r\nRCPT TO:<fred>\r\nDATA\r\nSubject: wave\r\n\r\ntext\r\n.")
    send_signal(frontend.process.pid, signal.SIGCONT)
    for c in clients:
        assert [c.reply()[0] for _ in range(4)] == [250, 250, 354, 250]


def deliver_waves(m, connections):
    frontend = m.frontends[0]
    clients = [Lmtp(f"127.0.0.1:{frontend.lmtp}") for _ in range(connections)]
    for _ in range(WAVES):
        deliver_wave(frontend, clients)
    for c in clients:
        c.close()
    assert ok(m.raw(frontend.imap).login("fred").cmd("STATUS INBOX (MESSAGES)")) == [f"* STATUS INBOX (MESSAGES {WAVES * connections})"]


def test_later_waves_use_the_links_of_earlier_ones(start):
    m = start()
    before = m.first.text().count("lmtp.login.accepted")
    deliver_waves(m, CONNECTIONS)
    assert 0 < m.first.text().count("lmtp.login.accepted") - before <= CONNECTIONS + 1  # one more is for a probe


def test_deliveries_wait_for_the_links_that_a_full_backend_has_accepted(start):
    m = start(max_connections=8)
    deliver_waves(m, 40)
    assert "net.listener.full" in m.first.text()
    assert metric(m.frontends[0], "roost_frontend_resent_total") == 0


@pytest.mark.skipif(not schedule.IS_ACTIVE, reason="the number of commands in a slice depends on the machine")
@pytest.mark.parametrize("at", ["backend", "frontend"])
def test_a_flood_for_one_recipient_has_one_place_in_the_queue(start, at):
    """Bob's session has the most commands, so it would finish last if all sessions had equal turns. Its message is also for fred, whose INBOX
    shows the order."""
    def begin(*recipients):
        c = Lmtp(f"127.0.0.1:{daemon.lmtp}")
        for line in "MAIL FROM:<ann@example.org>", *(f"RCPT TO:<{recipient}>" for recipient in recipients):
            c.say(line)
            c.expect(2)
        return c

    m = start()
    m.create_user("bob")
    daemon = m.first if at == "backend" else m.frontends[0]
    sessions = [*((begin(f"fred+{n}"), "flood", 10_000) for n in range(8)), (begin("fred", "bob"), "bob", 14_000)]
    send_signal(daemon.process.pid, signal.SIGSTOP)
    for c, subject, commands in sessions:
        c.say("NOOP\r\n" * commands + f"DATA\r\nSubject: {subject}\r\n\r\ntext\r\n.")
    send_signal(daemon.process.pid, signal.SIGCONT)
    for c, _, commands in sessions:
        assert [c.reply()[0] for _ in range(commands + 2)][-2:] == [354, 250]
        c.close()
    fred = m.raw(m.frontends[0].imap).login("fred")
    ok(fred.cmd("EXAMINE INBOX"))
    assert ok(fred.cmd("SEARCH SUBJECT bob")) == ["* SEARCH 1"]

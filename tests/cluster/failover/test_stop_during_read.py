"""A master stops and hands over while sessions wait for a slow disk."""
import re

import pytest

from imap_commands import literal, must
from imap_urls import generate, rump
from pop3 import Pop3
from roost import Murder, reload, status, wait_for
from slow_reads import SlowReads

pytestmark = pytest.mark.sanitized

MESSAGE = b"Subject: cold\r\n\r\ntext\r\n"
ANSWER = ["* 1 FETCH (BODY[TEXT] {6}", "text", ")"]
FETCH = "t FETCH 1 BODY.PEEK[TEXT]\r\n"


def selected(m: Murder, port: int):
    c = m.raw(port).login("fred")
    must(c, "SELECT INBOX")
    return c


def test_a_stop_cancels_reads_or_waits_for_their_commands():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"drain_commands_ms": 0})
    one, two = m.members.values()
    reads = {one: SlowReads(), two: SlowReads()}
    try:
        m.mupdate.start()
        for count, member in enumerate(reads, 1):
            with reads[member].environment():
                member.start()
            wait_for(lambda: len(status(one)["in_sync"].split()) == count and m.is_master(one.name), "the member is in sync")
        m.create_user("fred")
        direct, proxied = selected(m, one.imap), selected(m, m.add_frontend().imap)
        must(proxied, b"APPEND INBOX " + literal(MESSAGE))
        must(direct, "NOOP")
        pop, watcher = Pop3(one.pop3, "fred"), selected(m, one.imap)
        must(watcher, "NOTIFY SET (selected (MessageNew (BODY.PEEK[]) MessageExpunge))")
        url, = generate(direct, rump(what="/INBOX/;UID=1"))
        others = {command: selected(m, one.imap) for command in (f'URLFETCH "{url}"', 'APPEND INBOX CATENATE (URL "/INBOX/;UID=1" TEXT {1+}\r\nx)')}

        # The reads of the old master never end before the new one has answered.
        with reads[one].slow(0), reads[one].held(direct, FETCH):
            must(proxied, b"APPEND INBOX " + literal(MESSAGE))
            proxied.send(FETCH)
            pop.send("RETR 1\r\n")
            for command, c in others.items():
                c.send(f"t {command}\r\n")
            wait_for(lambda: len(reads[one].threads()) == 6, "all sessions are reading")
            one.process.terminate()
            assert pop.line().startswith("-ERR [SYS/TEMP]")
            for c in direct, watcher, *others.values():
                assert re.fullmatch(rb"(\* \d+ (EXISTS|RECENT)\r\n)*\* BYE \[UNAVAILABLE\].*\r\n", c.f.read())
            lines, end = proxied.until("t")
            assert lines[:3] == ANSWER and end.startswith("OK")
        assert one.process.wait(60) == 0
        one.process = None

        reload(two, drain_commands_ms=60000)
        last = selected(m, two.imap)
        with reads[two].slow(200):
            with reads[two].held(last, FETCH):
                two.process.terminate()
                wait_for(lambda: "role.stop.begun" in two.text(), "it has received the signal")
            lines, end = last.until("t")
        assert lines == ANSWER and end.startswith("OK")
        assert two.process.wait(60) == 0
        two.process = None
    finally:
        m.stop()

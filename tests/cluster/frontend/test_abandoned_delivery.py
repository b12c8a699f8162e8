"""A delivery that has been deferred is not stored later, because the MTA sends it again."""
import contextlib
import socket
import struct

import pytest

import threads
from imap_commands import must
from local import Lmtp
from roost import Murder, wait_for

MESSAGE = b"Subject: once\r\n\r\ntext\r\n"


@pytest.fixture(name="m")
def cluster():
    with Murder() as m:
        m.create_user("fred")
        yield m


def has_messages(m, count):
    return f"MESSAGES {count})" in str(must(m.at("fred", m.first), "STATUS INBOX (MESSAGES)"))


def test_a_frozen_master_drops_a_message_that_the_frontend_has_given_up(m):
    m.expect_event("backend.loop.hangs")
    mta = Lmtp(f"127.0.0.1:{m.add_frontend().lmtp}", timeout=900)
    assert mta.deliver("a@example.org", ["fred"], MESSAGE)[0][0] == 250
    begin_data(mta)
    with threads.stopped(m.first.process.pid, "loop"):
        mta.s.sendall(MESSAGE + b".\r\n")
        assert mta.reply()[0] == 451
    wait_for(lambda: mta.deliver("a@example.org", ["fred"], MESSAGE)[0][0] == 250, "the MTA's retry is accepted", pause=1)
    assert has_messages(m, 2)


def begin_data(mta):
    for line, reply in ("MAIL FROM:<a@example.org>", 2), ("RCPT TO:<fred>", 2), ("DATA", 3):
        mta.say(line)
        mta.expect(reply)


@pytest.mark.parametrize("resets", [False, True])
def test_only_a_reset_withdraws_the_message_of_another_client(m, resets):
    mta = Lmtp(f"127.0.0.1:{m.first.lmtp}")
    begin_data(mta)
    with threads.stopped(m.first.process.pid, "loop"):
        mta.s.sendall(MESSAGE + b".\r\n")
        if resets:
            with contextlib.closing(mta.s), contextlib.closing(mta.f):
                mta.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        else:
            mta.s.shutdown(socket.SHUT_WR)
    assert resets or mta.reply()[0] == 250
    assert Lmtp(f"127.0.0.1:{m.first.lmtp}").deliver("a@example.org", ["fred"], MESSAGE)[0][0] == 250
    assert has_messages(m, 1 if resets else 2)

"""A frontend passes on a backend's permanent refusal only if it is about the message or its recipient. The test is the backend."""
import contextlib

import pytest

from local import Lmtp
from moving import Moving
from mta import Smtp, SmtpSession


class RefusingSession(SmtpSession):
    is_refused = False

    def answer(self, line):
        command, reply = self.server.refusal
        if self.is_refused:
            return "503 5.5.1 not now"
        self.is_refused = line.startswith(command)
        return reply if self.is_refused else super().answer(line)

    def accept(self, mail):
        return self.server.refusal[1]


@pytest.fixture(name="deliver", scope="module")
def start():
    def deliver(*refusal):
        backend.refusal = refusal
        with contextlib.closing(Lmtp(f"127.0.0.1:{frontend.lmtp}")) as lmtp:
            return lmtp.deliver("ann@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")[0]

    with contextlib.closing(Smtp(session=RefusingSession)) as backend, contextlib.closing(Moving()) as moving:
        moving.a.close()
        moving.a = moving.join("backenda", services=f" lmtp={backend.address}")
        moving.a.ok("ACTIVATE", "user.fred", "backenda!default", "")
        frontend = moving.m.add_frontend()
        yield deliver
    moving.m.stop()


@pytest.mark.parametrize("step, reply", [
    ("MAIL", "530 5.7.0 authentication required"), ("MAIL", "430 Authentication required"), ("MAIL", "555 5.5.4 unknown parameter"),
    ("MAIL", "552 5.2.3 too large"), ("MAIL", "550 5.7.1 not from this host"), ("RCPT", "501 5.5.4 bad parameter"),
    ("RCPT", "550 5.1.1 user unknown"), ("message", "552 5.3.4 too large"), ("message", "554 5.3.0 internal error")])
def test_a_fault_between_the_daemons_defers(deliver, step, reply):
    code, text = deliver(step, reply)
    assert code == 451 and "backenda" in text and reply in text


@pytest.mark.parametrize("step, reply", [
    ("MAIL", "553 5.1.7 bad sender"), ("RCPT", "552 5.2.2 over quota"), ("message", "550 5.7.1 5.3.0 is my reason"),
    ("message", "554 5.6.0 NUL"), ("message", "550 not wanted")])
def test_a_refusal_of_the_message_or_recipient_stays(deliver, step, reply):
    assert deliver(step, reply)[1].startswith(reply)

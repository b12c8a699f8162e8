"""A backend's replies to an abandoned transaction never reach the next one, although both take their links from one pool. The test is the backend."""
import contextlib

from local import Lmtp
from moving import Moving
from mta import Smtp, SmtpSession
from roost import wait_for


class LateSession(SmtpSession):
    """It refuses each check of a quota, but sends that reply and the following ones only when the next transaction begins."""

    unsent = None

    def answer(self, line):
        if line.startswith("LHLO"):
            return "250-mock\r\n250 XROOST-CHECK"
        if line.startswith("MAIL"):
            late, self.unsent, self.recipients = self.unsent or [], None, []
            return "\r\n".join([*late, super().answer(line)])
        if line.endswith(" XROOST-CHECK"):
            self.unsent = []
            super().answer(line)
            return "552 5.2.2 over quota"
        return super().answer(line)

    def say(self, text):
        if self.unsent is None:
            super().say(text)
        else:
            self.unsent.append(text)


def assert_delivered(mta):
    (code, text), = mta.deliver("ann@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")
    assert code == 250, text


def test_a_late_refusal_of_one_recipient_is_not_taken_for_that_of_the_next():
    with contextlib.closing(Smtp(session=LateSession)) as backend, contextlib.closing(Moving()) as moving:
        moving.a.close()
        moving.a = moving.join("backenda", services=f" lmtp={backend.address}")
        for user in "fred", "full":
            moving.a.ok("ACTIVATE", f"user.{user}", "backenda!default", "")
        with contextlib.closing(Lmtp(f"127.0.0.1:{moving.m.add_frontend({'loops': 1}).lmtp}")) as mta:
            assert_delivered(mta)  # the check then finds an idle link
            for line in "MAIL FROM:<ann@example.org>", "RCPT TO:<full>", "RSET":  # the check times out, so RCPT succeeds
                mta.say(line)
                mta.expect(2)
            wait_for(lambda: "full" in backend.attempts(), "the backend has the check")
            assert_delivered(mta)
        assert [mail.recipients for mail in backend.mails()] == [["fred"], ["fred"]]
    moving.m.stop()

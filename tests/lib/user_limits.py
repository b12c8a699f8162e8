"""Mail and values for tests of the limits on one user."""
import contextlib
import itertools

from local import Lmtp
from roost import wait_for

KILO = '"' + "v" * 1000 + '"'
numbers = itertools.count()


def deliver(m, user, sender="far@example.com", size=10):
    text = f"From: {sender}\r\nTo: {user}@example.org\r\nMessage-ID: <{next(numbers)}@x>\r\n\r\n" + "12345678\r\n" * (size // 10)
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as c:
        return c.deliver(sender, [f"{user}@example.org"], text.encode())[0][0]


def sent_to(m, address):
    return wait_for(lambda: [mail for mail in m.smtp.mails() if mail.recipients == [address]], f"mail to {address}")[0]

"""The mail of bench/cold, which is the same for every server and in every run, and its delivery."""
import base64
import multiprocessing.pool
import random
import re
from typing import NamedTuple, Optional

from roost import Raw

MIXES = "real", "attachments"
ATTACHMENT_SHARE = 0.85  # of all bytes
REPEATED_SHARE = 1 / 3  # of the attachments' bytes
BASE64_GROWTH = 78 / 57
MARK = rb"<cold\.\d+\.\d+\."  # the start of each Message-ID


class Attachment(NamedTuple):
    seed: int
    size: int

    def encoded(self) -> bytes:
        return base64.encodebytes(random.Random(self.seed).randbytes(self.size)).replace(b"\n", b"\r\n")


class Delivery(NamedTuple):
    user: int
    number: int
    original: bytes
    attachment: Optional[Attachment] = None

    def message(self) -> bytes:
        head, _, body = self.original.partition(b"\r\n\r\n")
        fields = re.split(rb"\r\n(?![ \t])", head)
        old_id = re.search(rb"(?im)^Message-ID:\s*<([!-;=?-~]+@[!-;=?-~]+)>", head)
        fields = [field for field in fields if not field.lower().startswith(b"message-id:")]
        fields.append(b"Message-ID: <cold.%d.%d.%s>" % (self.user, self.number, old_id[1] if old_id else b"0@example.org"))
        if self.attachment:
            fields, body = attach(fields, body, self.attachment)
        return b"\r\n".join([*fields, b"", body])


def attach(fields: list[bytes], body: bytes, attachment: Attachment) -> tuple[list[bytes], bytes]:
    inner = [field for field in fields if field.lower().startswith(b"content-")]
    outer = [field for field in fields if not field.lower().startswith((b"content-", b"mime-version:"))]
    parts = [b"--=cold=", *inner, b"", body, b"--=cold=", b"Content-Type: image/jpeg", b"Content-Transfer-Encoding: base64",
             b"Content-Disposition: attachment; filename=IMG_%04d.jpg" % attachment.seed, b"", attachment.encoded(), b"--=cold=--", b""]
    return [*outer, b"MIME-Version: 1.0", b'Content-Type: multipart/mixed; boundary="=cold="'], b"\r\n".join(parts)


def with_attachments(deliveries: list[Delivery]) -> list[Delivery]:
    """Sizes are log-normal, with a median of 100 kB. A repeated attachment is one that only other users have received."""
    rng, result = random.Random(1), []
    owners: dict[Attachment, set[int]] = {}
    text = attached = repeated = 0
    for d in deliveries:
        text += len(d.original)
        if attached * BASE64_GROWTH < text * ATTACHMENT_SHARE / (1 - ATTACHMENT_SHARE):
            attachment = Attachment(len(owners), min(5_000_000, int(100_000 * rng.lognormvariate(0, 1.2)) + 1))
            if repeated < attached * REPEATED_SHARE and (others := [a for a, users in owners.items() if d.user not in users]):
                attachment = rng.choice(others)
                repeated += attachment.size
            owners.setdefault(attachment, set()).add(d.user)
            attached += attachment.size
            d = d._replace(attachment=attachment)
        result.append(d)
    return result


def plan(corpus: list[bytes], mix: str, users: int, messages: int) -> list[Delivery]:
    """Users receive their mail in turns. Each gets a random sample of CORPUS, without repetitions if it is large enough."""
    pool = corpus * -(-messages // len(corpus))
    chosen = [random.Random(user).sample(pool, messages) for user in range(users)]
    deliveries = [Delivery(user, number, chosen[user][number]) for number in range(messages) for user in range(users)]
    return with_attachments(deliveries) if mix == "attachments" else deliveries


def user_name(user: int) -> str:
    return f"user{user}"


def send(port: int, deliveries: list[Delivery]) -> int:
    c, size = Raw(port, timeout=600), 0

    def expect(*codes: int) -> None:
        for code in codes:
            if (reply := c.reply())[0] != code:
                raise SystemExit(f"cold: a delivery failed: {reply}")
    expect(220)
    c.send("LHLO bench.example.org\r\n")
    expect(250)
    for d in deliveries:
        message = d.message()
        c.send(f"MAIL FROM:<bench@example.org>\r\nRCPT TO:<{user_name(d.user)}>\r\nDATA\r\n")
        expect(250, 250, 354)
        c.send(message.replace(b"\n.", b"\n..") + b".\r\n")
        expect(250)
        size += len(message)
    c.close()
    return size


def deliver(port: int, deliveries: list[Delivery], senders: int) -> int:
    """Returns the bytes of mail. Each user has one sender, so that all servers assign the same UIDs."""
    with multiprocessing.pool.ThreadPool(senders) as pool:  # unlike an executor, it does not delay an interruption
        return sum(pool.map(lambda i: send(port, [d for d in deliveries if d.user % senders == i]), range(senders)))

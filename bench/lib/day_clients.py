"""What the users of bench/day do. Every answer is checked, so that no server gains by doing less."""
import contextlib
import imaplib
from typing import Any, Iterator

import cold_mail
from site_servers import Server

FOLDERS = "Archive", "Drafts", "Junk", "Sent", "Trash"
OVERVIEW = "(UID FLAGS INTERNALDATE RFC822.SIZE ENVELOPE BODYSTRUCTURE)"
SEARCHED_WORD = "postgres"


def ok(answer: Any) -> list[Any]:
    if answer[0] != "OK":
        raise SystemExit(f"day: a command failed: {answer}")
    return list(answer[1])


def list_newest(c: imaplib.IMAP4) -> None:
    """As a webmail shows the selected mailbox."""
    uids = ok(c.uid("SORT", "(REVERSE DATE)", "UTF-8", "ALL"))[0].decode().split()
    ok(c.uid("FETCH", ",".join(uids[:50]), OVERVIEW))


def poll(c: imaplib.IMAP4) -> None:
    """As a phone looks for new mail."""
    ok(c.list())
    for folder in "INBOX", *FOLDERS:
        ok(c.status(folder, "(MESSAGES UNSEEN UIDNEXT)"))
    ok(c.select())


class Clients:
    def __init__(self, server: Server) -> None:
        self.server = server
        self.idlers: dict[int, imaplib.IMAP4] = {}
        self.found: dict[int, list[bytes]] = {}  # by each user's search

    def connect(self, user: int) -> imaplib.IMAP4:
        return self.server.connect(cold_mail.user_name(user))

    def prepare(self, user: int) -> None:
        """The user has listed the old mail before, so Dovecot has cached these fields."""
        with self.connect(user) as c:
            for folder in FOLDERS:
                c.create(folder)  # Roost's users have some already; a later STATUS fails if one is missing
            ok(c.select())
            ok(c.fetch("1:*", OVERVIEW))
            ok(c.store("1:*", "+FLAGS.SILENT", r"(\Seen)"))
            list_newest(c)

    def await_line(self, user: int, text: bytes) -> None:
        while text not in (line := self.idlers[user].readline()):
            if not line:
                raise SystemExit(f"day: {self.server.name} has closed a connection in IDLE")

    def begin_idle(self, user: int) -> None:
        self.idlers[user].send(b"idle IDLE\r\n")
        self.await_line(user, b"+ ")

    def renew_idle(self) -> None:
        for user, c in self.idlers.items():
            c.send(b"DONE\r\n")
            self.await_line(user, b"idle OK")
            self.begin_idle(user)

    @contextlib.contextmanager
    def idling(self, users: int) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for user in range(users):
                c = self.idlers[user] = self.connect(user)
                stack.callback(c.shutdown)
                ok(c.select())
                self.begin_idle(user)
            yield

    def receive(self, d: cold_mail.Delivery, searches: bool) -> None:
        """One delivery and all that follows from it."""
        uid, turn = str(d.number + 1), d.user + d.number
        cold_mail.send(self.server.lmtp, [d])
        with self.connect(d.user) as phone:
            poll(phone)
            ok(phone.uid("FETCH", uid, OVERVIEW))
            if b"<cold.%d.%d." % (d.user, d.number) not in ok(phone.uid("FETCH", uid, "(BODY.PEEK[])"))[0][1]:
                raise SystemExit(f"day: {self.server.name} returned the wrong message")
            ok(phone.uid("STORE", uid, "+FLAGS", r"(\Seen)"))
            if turn % 5 == 0:
                ok(phone.append("Sent", r"(\Seen)", "", d.message() + b"Thank you.\r\n"))
                ok(phone.uid("STORE", uid, "+FLAGS", r"(\Answered)"))
            if turn % 3 == 0:
                ok(phone.uid("MOVE", uid, "Archive"))
            if searches:
                self.found[d.user] = ok(phone.uid("SEARCH", "BODY", SEARCHED_WORD))[0].split()
        if turn % 4 == 0:
            with self.connect(d.user) as webmail:
                ok(webmail.select())
                list_newest(webmail)

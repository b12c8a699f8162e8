"""The tasks of bench/cold's clients, and the parts of their answers on which all servers must agree."""
import concurrent.futures
import contextlib
import hashlib
import multiprocessing
import multiprocessing.connection
import re
import time
from typing import Callable, Iterator, NamedTuple

from cold_mail import MARK, user_name
from cold_servers import Server
from mailbox import Client, timed  # type: ignore[attr-defined]

LARGE_MAILBOX = 100_000


def message_ids(answer: bytes) -> list[bytes]:
    return re.findall(MARK, answer)


def numbers(answer: bytes) -> list[bytes]:
    return b" ".join(re.findall(rb"(?m)^\* (?:SEARCH|SORT)(.*)", answer)).split()


def bodies(answer: bytes) -> list[bytes]:
    """Without the headers, because each server adds fields of its own."""
    literals = re.finditer(rb"BODY\[\] \{(\d+)\}\r\n", answer)
    return [answer[m.end():m.end() + int(m[1])].partition(b"\r\n\r\n")[2] for m in literals]


class Task(NamedTuple):
    command: str
    items: Callable[[bytes], list[bytes]]
    reads_bodies: bool = False


TASKS = {
    "newest 50": Task("FETCH {newest}:* (UID FLAGS INTERNALDATE RFC822.SIZE ENVELOPE BODYSTRUCTURE)", message_ids),
    "first sync": Task("UID FETCH 1:* (FLAGS RFC822.SIZE BODY.PEEK[HEADER.FIELDS (FROM TO SUBJECT DATE MESSAGE-ID)])", message_ids),
    "SORT": Task("UID SORT (SUBJECT) UTF-8 ALL", lambda answer: sorted(numbers(answer))),  # servers order undeclared charsets differently
    "SEARCH FROM": Task("UID SEARCH FROM {sender}", numbers),
    "SEARCH BODY": Task("UID SEARCH BODY {word}", numbers, reads_bodies=True),
    "download": Task("UID FETCH 1:* (BODY.PEEK[])", bodies, reads_bodies=True),
}


@contextlib.contextmanager
def session(server: Server, user: int) -> Iterator[Client]:
    c = Client(server.imap, user_name(user), server.password)
    with c.s:
        c.cmd("SELECT INBOX")
        yield c


def ask(server: Server, user: int, *commands: str) -> bytes:
    """Logs in, selects the INBOX, and returns the answers to COMMANDS."""
    with session(server, user) as c:
        c.transcript = bytearray()
        for command in commands:
            c.cmd(command)
        return bytes(c.transcript)


def fingerprint(task: str, answer: bytes) -> str:
    items = TASKS[task].items(answer)
    return f"{len(items)} items, {hashlib.sha256(b'|'.join(items)).hexdigest()[:12]}"


def send_noops(server: Server, user: int, parent: multiprocessing.connection.Connection) -> None:
    """Reports that it is ready, and then the longest NOOP in milliseconds when PARENT asks."""
    with session(server, user) as c:
        c.cmd("NOOP")
        parent.send(None)
        longest = timed(c, "NOOP")
        while not parent.poll(0.002):
            longest = max(longest, timed(c, "NOOP"))
        parent.send(longest)


def crowd(server: Server, users: int, command: str) -> tuple[float, float]:
    """The seconds in which USERS log in and run COMMAND concurrently, and the longest NOOP of one more user in milliseconds."""
    ours, theirs = multiprocessing.Pipe()
    bystander = multiprocessing.Process(target=send_noops, args=(server, users, theirs), daemon=True)  # a thread would wait for the others
    bystander.start()
    theirs.close()
    ours.recv()
    begun = time.perf_counter()
    with concurrent.futures.ThreadPoolExecutor(users) as pool:
        list(pool.map(lambda user: ask(server, user, command), range(users)))
    seconds = time.perf_counter() - begun
    ours.send(None)
    longest = ours.recv()
    bystander.join()
    return seconds, longest


def store_ms(server: Server, messages: int) -> float:
    """The shortest time to flag a warm mailbox of LARGE_MAILBOX messages, which is filled with copies of an INBOX of MESSAGES.
    The servers are measured minutes apart, so a median would mostly show how the host's speed has changed."""
    with session(server, 0) as c:
        c.cmd("CREATE large")
        for copied in range(0, LARGE_MAILBOX, messages):
            c.cmd(f"COPY 1:{min(messages, LARGE_MAILBOX - copied)} large")
        c.cmd("SELECT large")
        server.settle()
        times = []
        for _ in range(40):
            c.cmd(r"STORE 1:* -FLAGS.SILENT (\Answered)")
            times.append(timed(c, r"STORE 1:* +FLAGS.SILENT (\Answered)"))
        c.transcript = bytearray()
        c.cmd("SEARCH ANSWERED")
        if len(numbers(bytes(c.transcript))) != LARGE_MAILBOX:
            raise SystemExit(f"cold: {server.name} has not flagged all messages")
        return min(times)

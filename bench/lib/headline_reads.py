"""The rows of bench/headline about reading mail: each read for the first time after a restart, and repeated. Every first answer is checked.

A first read is that of a user who returns to a running server: the files are in memory, but the server has none of this user's data.
So another user runs the same command after the restart, which pays for whatever a process does only once. A first read includes
its SELECT and the work that follows its answer. The time before the SELECT has a row of its own, so no server can hide work there."""
import base64
import dataclasses
import imaplib
import itertools
import re
import statistics
import time
from typing import Any, Iterator

import cold_mail
import generated_mail
import samples
from client_lists import LISTS
from day_clients import OVERVIEW, ok
from headline_meter import Meter, wait_for_rest
from headline_run import Failure, Figures, Run
from site_servers import Roost, Server

PAGE = 50  # of Roundcube's list
PART_BYTES, PIECES = 10_000_000, 7
WARM_UP_MESSAGES = 2000  # Roost searches the header fields of a smaller mailbox without its index
START_S = 3  # for so long after a start, the timers of Roost are more frequent
EMPTY_FOLDER = "Empty"
TAG = b"n7Qz "  # no line of a message begins with it
CLIENTS = {"list-thunderbird": "Thunderbird", "list-k9": "K-9", "list-roundcube": "Roundcube"}
SEARCHES = {  # the key, the word in generated mail, and the option with the word in real mail
    "search-header": ("SUBJECT", generated_mail.SUBJECT_WORD, "subject_word"), "search-from": ("FROM", generated_mail.SENDER_WORD, "from_word"),
    "search-body": ("BODY", generated_mail.RARE_WORD, "body_word"), "search-common": ("BODY", generated_mail.COMMON_WORD, "common_word")}
FOLDER_KINDS = [*CLIENTS, "fetch-list", "fetch-bodies", *SEARCHES, "sort"]
KINDS = [*FOLDER_KINDS, "pieces"]  # for --only
MAIN_ROWS = {"generated": set(FOLDER_KINDS) - {"fetch-list", "sort"}, "real": {"list-thunderbird", "search-body"}, "large": {"pieces"}}


class Mailbox:
    def __init__(self, kind: str, user: int, messages: list[bytes]) -> None:
        self.kind, self.user = kind, cold_mail.user_name(user)
        self.mail = [cold_mail.Delivery(user, number, message) for number, message in enumerate(messages)]


def warm_up_mailbox(user: int) -> Mailbox:
    """It has a hit for each search in generated mail, and shares no message with another mailbox."""
    messages = generated_mail.with_attachments(1, 100_000, seed=2) + generated_mail.messages(12, seed=2)
    return Mailbox("warm-up", user, messages + samples.from_manual(300)[:WARM_UP_MESSAGES])


@dataclasses.dataclass
class Read:
    box: Mailbox
    kind: str
    label: str
    commands: list[str]
    items: int = 1  # the messages in its answer
    found: dict[str, list[int]] = dataclasses.field(default_factory=dict)  # by each server's SEARCH or SORT
    turns: dict[str, list[Figures]] = dataclasses.field(default_factory=dict)
    failures: dict[str, str] = dataclasses.field(default_factory=dict)

    def medians(self, figure: str) -> dict[str, float]:
        return {name: statistics.median(turn[figure] for turn in turns) for name, turns in self.turns.items() if name not in self.failures}


def make_read(run: Run, box: Mailbox, kind: str) -> Read:
    count, piece = len(box.mail), -(-PART_BYTES // PIECES)
    if kind in CLIENTS:
        items = min(PAGE, count) if kind == "list-roundcube" else count
        return Read(box, kind, f"{CLIENTS[kind]}'s list of {items:,}", [f"UID FETCH {count - items + 1}:{count} {LISTS[CLIENTS[kind]]}"], items)
    if kind in SEARCHES:
        key, planted, option = SEARCHES[kind]
        return Read(box, kind, f"SEARCH {key}", [f"SEARCH {key} {getattr(run.a, option) if box.kind == 'real' else planted}"])
    label, commands = {
        "fetch-list": ("FETCH of envelopes and structures", [f"FETCH 1:* {OVERVIEW}"]),
        "fetch-bodies": ("FETCH of all bodies", ["FETCH 1:* (BODY.PEEK[])"]),
        "sort": ("SORT by date", ["SORT (REVERSE DATE) UTF-8 ALL"]),
        "part": ("FETCH of a complete 10 MB part", ["FETCH 1 (BINARY.PEEK[2])"]),
        "pieces": ("FETCH of 10 MB in seven pieces", [f"FETCH 1 (BINARY.PEEK[2]<{n * piece}.{piece}>)" for n in range(PIECES)])}[kind]
    return Read(box, kind, label, commands, count)


def reads_of(run: Run, box: Mailbox) -> list[Read]:
    if box.kind == "large":
        return [make_read(run, box, "part"), make_read(run, box, "pieces")]
    kinds = [*CLIENTS, *SEARCHES] if box.kind == "tenfold" else FOLDER_KINDS
    return [make_read(run, box, kind) for kind in kinds if run.wants(kind)]


def ask(c: imaplib.IMAP4, commands: list[str]) -> bytes:
    """The answers as they were sent. imaplib reads so slowly that the server would write in smaller portions."""
    chunks = []
    for command in commands:
        c.send(TAG + command.encode() + b"\r\n")
        tail = b"\n"
        while not (tail.endswith(b"\r\n") and (last := tail[:-2].rpartition(b"\n")[2]).startswith(TAG)):
            chunks.append(c.socket().recv(1 << 16))
            if not chunks[-1]:
                raise Failure(f"the connection was closed during {command}")
            tail = tail[-500:] + chunks[-1][-500:]
        if not last.startswith(TAG + b"OK"):
            raise Failure(f"{command} has failed: {last!r}")
    return b"".join(chunks)


def literals(answer: bytes) -> Iterator[bytes]:
    start, at = re.compile(rb"\{(\d+)\}\r\n"), 0
    while found := start.search(answer, at):
        at = found.end() + int(found[1])
        yield answer[found.end():at]


def field_names(header: bytes) -> set[bytes]:
    return set(re.findall(rb"(?m)^([!-9;-~]+):", header.lower()))


def is_right_fetch(read: Read, answer: bytes) -> bool:
    mail = read.box.mail
    if read.kind == "fetch-list":
        return len(set(re.findall(cold_mail.MARK, answer))) == len(mail) == answer.count(b"BODYSTRUCTURE (")
    texts = list(literals(answer))
    if read.kind in ("part", "pieces"):
        encoded = mail[0].original.rpartition(b"base64\r\n\r\n")[2].partition(b"--")[0]
        return b"".join(texts) == base64.b64decode(encoded)
    if len(texts) != read.items:
        return False
    if read.kind == "fetch-bodies":
        return all(text.endswith(d.original.partition(b"\r\n\r\n")[2]) for text, d in zip(texts, mail))
    wanted = set(read.commands[0].lower().encode().rpartition(b"(")[2].rstrip(b")]").split())
    headers = (d.original[:d.original.find(b"\r\n\r\n")] + b"\nMessage-ID:" for d in mail[-read.items:])
    return all(field_names(text) >= field_names(header) & wanted for text, header in zip(texts, headers))


def check(read: Read, server: Server, answer: bytes) -> None:
    """The results of SEARCH and SORT are kept for compare()."""
    if read.kind in (*SEARCHES, "sort"):
        numbers = [int(n) for line in re.findall(rb"(?m)^\* (?:SEARCH|SORT)(.*)", answer) for n in line.split()]
        is_right = read.found.setdefault(server.name, numbers) == numbers
        if read.kind == "sort":
            is_right &= len(numbers) == len(read.box.mail)
        elif read.box.kind != "real":
            is_right &= sorted(numbers) == [d.number + 1 for d in read.box.mail if generated_mail.has_word(d.number, SEARCHES[read.kind][1])]
    else:
        is_right = is_right_fetch(read, answer)
    if not is_right:
        raise Failure(f"the answer to {read.commands[0]} differs from the mail")


def agree(one: list[int], other: list[int]) -> bool:
    """One message in 100 may differ, because the peers miss parts of words. As many may have another successor, because the servers
    repair invalid dates differently."""
    allowed, common = len(one) // 100, set(one) & set(other)
    pairs = [set(itertools.pairwise(n for n in numbers if n in common)) for numbers in (one, other)]
    return len(set(one) ^ set(other)) <= allowed and len(pairs[0] - pairs[1]) <= allowed


def compare(run: Run, read: Read) -> None:
    for name, numbers in read.found.items():
        if run.a.mail and not numbers:
            read.failures[name] = "it has found nothing; choose words that the mail has"
        elif len(read.found) > 1 and not any(agree(numbers, read.found[other]) for other in read.found if other != name):
            read.failures[name] = f"no other server has its answer of {len(numbers)} messages"
        if read.kind in SEARCHES:
            read.items = len(numbers)


def create_empty_folders(server: Server, boxes: list[Mailbox]) -> None:
    for box in boxes:
        with server.connect(box.user) as c:
            ok(c.create(EMPTY_FOLDER))


def visit(server: Server, read: Read) -> bytes:
    with server.connect(read.box.user) as c:
        ok(c.select())
        return ask(c, read.commands)


def time_read(run: Run, server: Server, read: Read) -> Figures:
    with server.connect(read.box.user) as c:
        ok(c.select(EMPTY_FOLDER))  # completes the login, part of which a server may put off until the first command
        wait_for_rest(server)
        idle_ms = Meter(server).ms_at_rest()  # what the timers add to a figure
        before_ms, meter = 1000 * server.processor_seconds(), Meter(server)
        ask(c, ["SELECT INBOX"])
        select_ms, began = meter.ms_at_rest(0), time.monotonic()
        answer = ask(c, read.commands)
        elapsed = time.monotonic() - began
        first_ms = meter.ms_at_rest()
        check(read, server, answer)
        meter = Meter(server)
        times: list[float] = []
        while sum(times) < run.a.seconds / 20:
            began = time.monotonic()
            ask(c, read.commands)
            times.append(time.monotonic() - began)
        return {"before_ms": before_ms, "idle_ms": idle_ms, "select_ms": select_ms, "first_ms": first_ms, "first_elapsed_ms": 1000 * elapsed, "done": len(times),
                "server_processor_ms": meter.ms_at_rest(1) / len(times), "p50_ms": 1000 * statistics.median(times)}


def take_turns(run: Run, reads: list[Read], warm_up: Mailbox) -> None:
    """READS share a restart, because each has another mailbox."""
    started = {}
    for server in run.working():
        with run.attempt(server.name, 90, run.failures):
            server.halt()
            server.resume()
            started[server.name] = time.monotonic()
            for kind in {read.kind for read in reads}:
                visit(server, make_read(run, warm_up, kind))
            server.settle()
    for read in reads:
        for server in run.working(read.failures):
            if isinstance(server, Roost):
                time.sleep(max(0, started[server.name] + START_S - time.monotonic()))
            with run.attempt(server.name, 120, read.failures):
                read.turns.setdefault(server.name, []).append(time_read(run, server, read))


def add_row(run: Run, read: Read, label: str, values: dict[str, float], **more: Any) -> None:
    run.add(label, values=values, **more).failures.update(read.failures)


def add_rows(run: Run, reads: list[Read]) -> None:
    by_kind = {(read.box.kind, read.kind): read for read in reads}
    for read in reads:
        mail = "" if read.box.kind == "large" else f"{read.box.kind} mail: "
        what = f"{read.label}, {read.items:,} hits" if read.kind in SEARCHES else read.label
        first = read.medians("first_ms")
        add_row(run, read, f"{mail}first {what}, ms", first, rounds=read.turns, is_detail=read.kind not in MAIN_ROWS.get(read.box.kind, ()))
        add_row(run, read, f"{mail}repeated {what}, ms", read.medians("server_processor_ms"), is_detail=True)
        if read.kind == "pieces":
            once = by_kind["large", "part"].medians("first_ms")
            shares = {name: ms / once[name] for name, ms in first.items() if name in once}
            add_row(run, read, "the first seven pieces, as a multiple of the complete part", shares, is_detail=True, is_relative=True)
        if read.box.kind == "tenfold":
            small = by_kind["generated", read.kind]
            each = {name: ms / max(1, small.items) for name, ms in small.medians("first_ms").items()}
            growth = {name: ms / max(1, read.items) / each[name] for name, ms in first.items() if name in each}
            add_row(run, read, f"{mail}first {what}: the cost of each, as a multiple of that in the small mailbox", growth, is_detail=True, is_relative=True)


def measure(run: Run, boxes: list[Mailbox], warm_up: Mailbox) -> None:
    """Each read is done once beforehand, so that Dovecot has cached its fields."""
    of_boxes = [reads_of(run, box) for box in boxes]
    reads = [read for of_box in of_boxes for read in of_box]
    run.prepare("folders", 60, lambda server: create_empty_folders(server, boxes))
    for read in reads:
        for server in run.working():
            with run.attempt(server.name, 120, read.failures):
                check(read, server, visit(server, read))
        compare(run, read)
    restarts = [[read for read in together if read] for together in itertools.zip_longest(*of_boxes)]
    for together in restarts:
        run.report("first reads: " + ", ".join(f"{read.kind} ({read.box.kind})" for read in together))
        for _ in range(run.a.rounds):
            take_turns(run, together, warm_up)
    add_rows(run, reads)
    add_row(run, reads[0], "the restart, the other user and the login before the first of these reads, ms", reads[0].medians("before_ms"), is_detail=True, is_relative=True)

"""What bench/headline measures. Each function is a group of rows that share their servers, and checks the answers that it times."""
import imaplib
import multiprocessing.pool
import os
import re
from typing import Callable

import cold_mail
import samples
from cold_disk import run as run_program
from day_clients import OVERVIEW, ok
from headline_report import Row
from headline_run import Failure, Figures, Run
from headline_variants import Backend, Pair
from site_servers import DOMAIN, LoopbackRoost, Server

USER = cold_mail.user_name(0)
IMAP_CONNECTIONS, LMTP_CONNECTIONS = 16, 20  # the second is Postfix's default for one destination
LOGIN_PROCESSES = 2  # a handshake costs the client as much as the server, so one process would be the limit
MESSAGES_AT_LOGIN = 5
READS = {  # the label and the command
    "fetch-list": ("FETCH of the list of {count:,} messages", f"FETCH 1:* {OVERVIEW}"),
    "fetch-bodies": ("FETCH of their bodies", "FETCH 1:* (BODY.PEEK[])"),
    "search-header": ("SEARCH SUBJECT", "SEARCH SUBJECT {subject}"),
    "search-body": ("SEARCH BODY, with an index", "SEARCH BODY {body}"),
    "sort": ("SORT by date", "SORT (REVERSE DATE) UTF-8 ALL")}
DAY = {"day: processor seconds": "processor time, s", "day: MB written": "MB written", "day: private MB": "private memory, MB"}


def user_names(count: int) -> list[str]:
    return [cold_mail.user_name(user) for user in range(count)]


def logins_of(server: Server, users: list[str]) -> list[str]:
    return [f"{user}:{server.password}" for user in users]


def count_messages(server: Server, users: list[str]) -> int:
    def count(user: str) -> int:
        with server.connect(user) as c:
            return int(ok(c.select())[0])
    with multiprocessing.pool.ThreadPool(IMAP_CONNECTIONS) as pool:
        return sum(pool.map(count, users))


def time_writes(run: Run, row: Row, mode: str, users: list[str], connections: int) -> None:
    """Every acknowledged message must be in an INBOX afterwards."""
    (file := run.top / "messages").write_bytes(samples.for_load(run.corpus))
    counts: dict[str, int] = {}

    def turn(server: Server, seconds: float) -> Figures:
        words = [f"{user}@{DOMAIN}" for user in users] if mode == "lmtp" else logins_of(server, users)
        before = counts[server.name] if server.name in counts else count_messages(server, users)
        figures = run.load(server, mode, words, "--messages", file, "--connections", connections, "--seconds", seconds)
        counts[server.name] = count_messages(server, users)
        if counts[server.name] - before != figures["done"]:
            raise Failure(f"{figures['done']} messages were acknowledged, but {counts[server.name] - before} are stored")
        return figures
    run.take_turns(row, turn)


def rates(run: Run) -> None:
    users = user_names(run.a.users)

    def log_in(server: Server, seconds: float) -> Figures:
        options = "--connections", IMAP_CONNECTIONS // LOGIN_PROCESSES, "--seconds", seconds
        return run.load(server, "login", logins_of(server, users), *options, processes=LOGIN_PROCESSES)
    variants = [variant for name, variant in (("deliveries-pair", Pair), ("logins-loopback", LoopbackRoost)) if name in run.a.only]
    with run.group(users, *variants, spare=IMAP_CONNECTIONS):
        run.prepare("first mail", 60, lambda server: cold_mail.deliver(server.lmtp, cold_mail.plan(run.corpus, "real", len(users), MESSAGES_AT_LOGIN), 4))
        run.prepare("first logins", 60, lambda server: count_messages(server, users))
        if {"logins", "logins-loopback"} & set(run.a.only):
            with run.without(Pair):
                run.take_turns(run.add("logins a second, with TLS and SELECT", True), log_in)
                run.split_off(LoopbackRoost.name, "the same without TLS between Roost's daemons")
        if "append" in run.a.only:
            with run.without(Pair, LoopbackRoost):
                time_writes(run, run.add("APPENDs a second", True), "append", users[:IMAP_CONNECTIONS], IMAP_CONNECTIONS)
        if {"deliveries", "deliveries-pair"} & set(run.a.only):
            with run.without(LoopbackRoost):
                time_writes(run, run.add("deliveries a second", True), "lmtp", users, LMTP_CONNECTIONS)
                run.split_off(Pair.name, "the same to a synchronous pair of Roost")


def time_command(run: Run, row: Row, command: str) -> None:
    run.take_turns(row, lambda server, seconds: run.load(server, "noop", logins_of(server, [USER]), "--command", command, "--seconds", seconds / 4))


def checked_answer(c: imaplib.IMAP4, command: str, mail: list[cold_mail.Delivery]) -> list[bytes]:
    """The message numbers of a SEARCH or SORT. A FETCH is compared with MAIL instead."""
    name, arguments = command.split(" ", 1)
    ok(c.select())
    ok(c.xatom(name, arguments))
    data = c.response(name)[1]
    if name != "FETCH":
        return list(data[0].split())
    if "BODY.PEEK" in command:
        texts = [item[1] for item in data if isinstance(item, tuple)]
        is_right = len(texts) == len(mail) and all(text.endswith(d.message().partition(b"\r\n\r\n")[2]) for text, d in zip(texts, mail))
    else:
        text = b"".join(b"".join(item) if isinstance(item, tuple) else item for item in data)
        is_right = len(set(re.findall(cold_mail.MARK, text))) == len(mail) == text.count(b"BODYSTRUCTURE (")
    if not is_right:
        raise Failure(f"the answer to {command} differs from the mail")
    return []


def agree(one: list[bytes], other: list[bytes]) -> bool:
    """The same messages. One in 100 may have another successor, because the servers repair invalid dates differently."""
    return sorted(one) == sorted(other) and len(set(zip(one, one[1:])) - set(zip(other, other[1:]))) <= len(one) // 100


def reads(run: Run) -> None:
    mail = cold_mail.plan(run.corpus, "real", 1, run.a.messages)
    with run.group([USER], searches=True):
        run.prepare("fill", 150, lambda server: cold_mail.send(server.lmtp, mail))
        run.prepare("compact", 60, lambda server: server.tidy())
        run.prepare("index", 120, lambda server: server.index(USER))
        for label, command in (READS[key] for key in READS if key in run.a.only):
            row, answers = run.add(label.format(count=len(mail)) + ", ms"), {}
            command = command.format(subject=run.a.subject_word, body=run.a.body_word)
            for server in run.working():
                with run.attempt(server.name, 30, row.failures), server.connect(USER) as c:
                    answers[server.name] = checked_answer(c, command, mail)
            for name, answer in answers.items():
                if command.startswith(("SEARCH", "SORT")) and run.a.mail and not answer:
                    row.failures[name] = "it has found nothing; choose words that the mail has"
                elif len(answers) > 1 and not any(agree(answer, answers[other]) for other in answers if other != name):
                    row.failures[name] = f"no other server has its answer of {len(answer)} messages"
            time_command(run, row, command)


def select(run: Run) -> None:
    def fill(server: Server) -> None:
        count = min(500, run.a.large)
        cold_mail.send(server.lmtp, cold_mail.plan(run.corpus, "real", 1, count))
        with server.connect(USER) as c:
            while (count := int(ok(c.select())[0])) < run.a.large:
                ok(c.copy(f"1:{min(count, run.a.large - count, 10000)}", "INBOX"))
            if count != run.a.large:
                raise Failure(f"the mailbox has {count} messages")
            ok(c.store("1:*", "+FLAGS.SILENT", r"(\Seen)"))
    with run.group([USER], *([Backend] if "select-backend" in run.a.only else [])):
        run.prepare("fill", 150, fill)
        time_command(run, run.add(f"SELECT of {run.a.large:,} messages, ms"), "SELECT INBOX")
        run.split_off(Backend.name, "the same at Roost's backend, without a frontend, ms")


def day(run: Run) -> None:
    failures: dict[str, str] = {}
    options = "--roost", run.a.roost, "--dir", run.a.dir, "--idle", 1, *(["--mail", run.a.mail] if run.a.mail else []), *run.a.day_options.split()
    figures = run.other_benchmark("day", 540, failures, *options)
    run.rows += [Row(f"an ordinary day: {label}", values=figures[key] if figures else {}, failures=failures) for key, label in DAY.items()]


def disk(run: Run) -> None:
    """All files but the logs count. Roost has its search index, and the peers have none."""
    users = user_names(run.a.disk_users)
    mail = cold_mail.plan(run.corpus, "real", len(users), min(1000, run.a.messages))
    size = sum(len(d.message()) for d in mail)

    def allocated(server: Server) -> int:
        os.sync()
        return int(run_program("du", "-s", "-B1", "--exclude=*/dovecot/log", "--exclude=*/roost-host.*/[a-z]*.log", server.directory).split()[0])

    def fill(server: Server) -> None:
        cold_mail.deliver(server.lmtp, mail, 8)
        if count_messages(server, users) != len(mail):
            raise Failure("messages are missing")

    def measure(label: str) -> None:
        run.add(label).values = {server.name: allocated(server) / size for server in run.working()}
    with run.group(users, compresses=True):
        run.prepare("fill", 180, fill)
        measure(f"disk space for a byte of mail, with {size / 1e6:,.0f} MB of new mail")
        run.prepare("compact", 60, lambda server: server.tidy())
        measure("the same after `roost compact`")


def failover(run: Run) -> None:
    failures: dict[str, str] = {}
    figures = run.other_benchmark("failover", 180, failures, "--rounds", run.a.rounds)
    if figures and any(figures["noticed"].values()):
        failures["Roost"] = f"clients have noticed the failovers: {figures['noticed']}"
    for key, how in ("kill -9", "killed"), ("frozen", "frozen"):
        values = {"Roost": figures["pauses"][key]["the other member serves"]["p50"]} if figures else {}
        run.rows.append(Row(f"until the replica serves after the master is {how}, s", values=values, failures=failures))


GROUPS: dict[Callable[[Run], None], list[str]] = {  # with the names for --only
    rates: ["logins", "logins-loopback", "deliveries", "deliveries-pair", "append"], reads: list(READS), select: ["select", "select-backend"],
    day: ["day"], disk: ["disk"], failover: ["failover"]}

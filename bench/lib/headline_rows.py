"""What bench/headline measures. Each function is a group of rows that share their servers, and checks the answers that it times."""
import imaplib
import math
import multiprocessing.pool
from typing import Callable

import cold_mail
import generated_mail
import headline_reads
import headline_storing
import samples
from day_clients import FOLDERS, ok, poll
from headline_meter import Meter
from headline_reads import Mailbox
from headline_report import Row
from headline_run import Failure, Figures, Run
from headline_variants import Backend, Pair
from site_servers import DOMAIN, LoopbackRoost, Server

USER = cold_mail.user_name(0)
IMAP_CONNECTIONS, LMTP_CONNECTIONS = 16, 20  # the second is Postfix's default for one destination
LOGIN_PROCESSES = 2  # a handshake costs the client as much as the server, so one process would be the limit
MESSAGES_AT_LOGIN = 5
POLLING_USERS, SESSIONS_A_SECOND = 20, 25  # a turn has that many sessions for each of its --seconds
DAY = {"day: processor seconds": "a day without idle time and backups: processor time, s", "day: MB written": "that day: MB written",
       "day: private MB": "that day: private memory, MB", "idle hour: processor seconds": "an idle hour: processor time, s"}
IDLE_S = 60  # the period of most timers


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


def time_sessions(run: Run, label: str, users: list[str], work: Callable[[imaplib.IMAP4], object]) -> None:
    """One session at a time, from its TLS handshake to its LOGOUT."""
    def turn(server: Server, seconds: float) -> Figures:
        count, meter = math.ceil(seconds * SESSIONS_A_SECOND), Meter(server)
        for n in range(count):
            with server.connect(users[n % len(users)]) as c:
                work(c)
        return {"done": count, "server_processor_ms": meter.ms_at_rest() / count}
    run.take_turns(run.add(label), turn, "server_processor_ms")


def create_folders(server: Server, users: list[str]) -> None:
    for user in users:
        with server.connect(user) as c:
            for folder in FOLDERS:
                c.create(folder)  # Roost's users have some already; a later STATUS fails if one is missing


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
        with run.without(Pair, LoopbackRoost):
            if run.wants("login"):
                time_sessions(run, "a login with TLS and SELECT, ms", users, lambda c: ok(c.select()))
            if run.wants("poll"):
                run.prepare("folders", 60, lambda server: create_folders(server, users[:POLLING_USERS]))
                time_sessions(run, "a phone's poll of six folders, ms", users[:POLLING_USERS], poll)
        if "append" in run.a.only:
            with run.without(Pair, LoopbackRoost):
                time_writes(run, run.add("APPENDs a second", True), "append", users[:IMAP_CONNECTIONS], IMAP_CONNECTIONS)
        if {"deliveries", "deliveries-pair"} & set(run.a.only):
            with run.without(LoopbackRoost):
                time_writes(run, run.add("deliveries acknowledged a second", True), "lmtp", users, LMTP_CONNECTIONS)
                run.split_off(Pair.name, "the same to a synchronous pair of Roost")


def time_command(run: Run, row: Row, command: str) -> None:
    run.take_turns(row, lambda server, seconds: run.load(server, "noop", logins_of(server, [USER]), "--command", command, "--seconds", seconds / 4))


def storing(run: Run) -> None:
    """The attachments come last, so that the disk and the index have only the generated mail."""
    with run.group(user_names(2), searches=True, compresses=True):
        if run.wants("store", "disk-generated", "index", "move"):
            mail = Mailbox("generated", 0, generated_mail.messages(run.a.generated)).mail
            costs = headline_storing.store(run, mail, "generated", run.wants("store", "move"), run.wants("disk-generated"))
            if run.wants("index"):
                headline_storing.index_rows(run, mail, costs)
            if run.wants("move"):
                headline_storing.move_row(run, mail, costs)
        if run.wants("attachments"):
            mail = Mailbox("large", 1, generated_mail.with_attachments(run.a.attachments, headline_reads.PART_BYTES)).mail
            headline_storing.store(run, mail, "large", shows_cost=True)


def reads(run: Run) -> None:
    """Dovecot reads fastest without compression, so this group cannot use the servers of storing()."""
    a, boxes = run.a, []
    corpora = a.corpus if run.wants(*headline_reads.FOLDER_KINDS) else []
    if "generated" in corpora:
        boxes.append(Mailbox("generated", 0, generated_mail.messages(a.generated)))
    if "generated" in corpora and a.tenfold:
        boxes.append(Mailbox("tenfold", 1, generated_mail.messages(10 * a.generated, seed=3)))
    if "real" in corpora:
        boxes.append(Mailbox("real", 2, [d.original for d in cold_mail.plan(run.corpus, "real", 1, a.messages)]))
    if run.wants("pieces"):
        boxes.append(Mailbox("large", 3, generated_mail.with_attachments(1, headline_reads.PART_BYTES)))
    warm_up = headline_reads.warm_up_mailbox(4)
    with run.group(user_names(5), searches=True, reuses_one=True):
        headline_storing.store(run, [d for box in (*boxes, warm_up) for d in box.mail], "all")
        headline_reads.measure(run, boxes, warm_up)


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
        time_command(run, run.add(f"SELECT of {run.a.large:,} messages, repeated, elapsed ms"), "SELECT INBOX")
        run.split_off(Backend.name, "the same at Roost's backend, without a frontend")


def day(run: Run) -> None:
    failures: dict[str, str] = {}
    options = "--roost", run.a.roost, "--dir", run.a.dir, "--idle", IDLE_S, *(["--mail", run.a.mail] if run.a.mail else []), *run.a.day_options.split()
    figures = run.other_benchmark("day", 600, failures, *options)
    run.rows += [Row(label, values=figures[key] if figures else {}, failures=failures) for key, label in DAY.items()]


def disk(run: Run) -> None:
    users = user_names(run.a.disk_users)
    mail = cold_mail.plan(run.corpus, "real", len(users), min(1000, run.a.messages))
    with run.group(users, searches=True, compresses=True):
        headline_storing.store(run, mail, "real", shows_cost=True, shows_space=True)


def failover(run: Run) -> None:
    failures: dict[str, str] = {}
    figures = run.other_benchmark("failover", 180, failures, "--rounds", run.a.rounds)
    if figures and any(figures["noticed"].values()):
        failures["Roost"] = f"clients have noticed the failovers: {figures['noticed']}"
    for key, how in ("kill -9", "killed"), ("frozen", "frozen"):
        values = {"Roost": figures["pauses"][key]["the other member serves"]["p50"]} if figures else {}
        run.rows.append(Row(f"until the replica serves after the master is {how}, s", values=values, failures=failures))


GROUPS: dict[Callable[[Run], None], list[str]] = {  # with the names for --only
    rates: ["logins", "logins-loopback", "login", "poll", "deliveries", "deliveries-pair", "append"],
    disk: ["disk"], storing: ["store", "disk-generated", "index", "move", "attachments"], reads: headline_reads.KINDS,
    select: ["select", "select-backend"], day: ["day"], failover: ["failover"]}
EXTRA_ROWS = "logins-loopback", "select-backend"  # only on request

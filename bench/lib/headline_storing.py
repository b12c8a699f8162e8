"""The rows of bench/headline about storing mail: its processor time with all later work, its disk space, its index, and a MOVE."""
import time

import cold_mail
from day_clients import ok
from headline_meter import STEP_S, Meter
from headline_run import Failure, Figures, Run
from site_servers import Cyrus, Dovecot, Peer, Roost, Server, allocated_bytes

SENDERS = 8  # each user has only one
LATER_S = 70  # within this time after a burst, Roost packs its mail
MOVE_REST_S = 2  # Roost writes summaries after a pause of 1 s
COST_LABELS = {"real": "real mail: a delivery, indexed and packed, ms", "generated": "generated mail: a delivery, indexed and packed, ms",
               "large": "a 10 MB attachment, indexed and packed, ms"}


def users_of(mail: list[cold_mail.Delivery]) -> list[str]:
    return [cold_mail.user_name(user) for user in sorted({d.user for d in mail})]


def size_of(mail: list[cold_mail.Delivery]) -> int:
    return sum(len(d.message()) for d in mail)


def check_count(server: Server, mail: list[cold_mail.Delivery], folder: str = "INBOX") -> None:
    count = 0
    for user in users_of(mail):
        with server.connect(user) as c:
            count += int(ok(c.select(folder))[0])
    if count != len(mail):
        raise Failure(f"{count} of {len(mail)} messages are in {folder}")


def store(run: Run, mail: list[cold_mail.Delivery], kind: str, shows_cost: bool = False, shows_space: bool = False) -> dict[str, Figures]:
    """Delivers, indexes and compacts MAIL, and returns each server's processor ms. The peers index it in one batch, which is cheapest.
    Roost's time includes `roost compact`, which packs what is left. The peers' omits the compaction of their index."""
    size, users = size_of(mail), users_of(mail)
    deadline = 120 + size / 500_000 + len(mail) / 100
    meters: dict[str, Meter] = {}
    delivered: dict[str, float] = {}
    before: dict[str, float] = {}
    costs: dict[str, Figures] = {}

    def fill(server: Server) -> None:
        meters[server.name] = Meter(server)
        cold_mail.deliver(server.lmtp, mail, SENDERS)
        delivered[server.name] = time.monotonic()
        costs[server.name] = {"done": len(mail), "peer_indexing_ms": 1000 * server.index(users)}

    def measure_space(server: Server) -> None:
        if isinstance(server, Roost):
            time.sleep(max(0, delivered[server.name] + LATER_S - time.monotonic()))
            server.settle()
        before[server.name] = allocated_bytes(server.directory) / size

    def compact(server: Server) -> None:
        server.tidy()
        cost = costs[server.name]
        cost["total_ms"] = meters[server.name].ms_at_rest() + cost["peer_indexing_ms"]
        for user in users:
            server.compact_index(user)
        check_count(server, mail)
    run.prepare(f"storing {kind} mail", deadline, fill)
    if shows_space:
        run.prepare("disk space", deadline, measure_space)
    run.prepare("compaction", deadline, compact)
    if shows_cost:
        values = {server.name: costs[server.name]["total_ms"] / len(mail) for server in run.working()}
        run.add(COST_LABELS[kind], values=values, rounds={name: [cost] for name, cost in costs.items()})
    if shows_space:
        run.add(f"{kind} mail: disk space for a byte, with {size / 1e6:,.0f} MB").values = before
        after = {server.name: allocated_bytes(server.directory) / size for server in run.working()}
        run.add(f"{kind} mail: disk space after compaction", values=after, is_detail=kind != "real")
    return costs


def index_rows(run: Run, mail: list[cold_mail.Delivery], costs: dict[str, Figures]) -> None:
    """The servers have only MAIL. Roost indexes while it stores, so its time is that of building the index again."""
    sizes, seconds = {}, {}

    def measure(server: Server) -> None:
        assert isinstance(server, (Roost, Peer))
        sizes[server.name] = server.index_bytes() / 1e6
        if isinstance(server, Roost):
            meter = Meter(server)
            server.rebuild_index()
            seconds[server.name] = meter.ms_at_rest() / 1000
            server.tidy()
        else:
            seconds[server.name] = costs[server.name]["peer_indexing_ms"] / 1000
    run.prepare("index", 120 + size_of(mail) / 1e6, measure)
    run.add("generated mail: size of the index, MB", values=sizes, is_detail=True)
    run.add("generated mail: processor time to build the index, s", values=seconds, is_detail=True)


def move_row(run: Run, mail: list[cold_mail.Delivery], costs: dict[str, Figures]) -> None:
    """COSTS are those of storing MAIL. The peers are left out, because they would index all of it again."""
    with run.without(Dovecot, Cyrus):
        row = run.add("generated mail: MOVE with its later work, as a share of storing it", is_detail=True, is_relative=True)
        for server in run.working():
            with run.attempt(server.name, 120, row.failures), server.connect(users_of(mail)[0]) as c:
                ok(c.create("Moved"))
                ok(c.select())
                server.settle()
                meter = Meter(server)
                ok(c.uid("MOVE", "1:*", "Moved"))
                server.settle()
                ms = meter.ms_at_rest(round(MOVE_REST_S / STEP_S))
                check_count(server, mail, "Moved")
                row.rounds[server.name] = [{"total_ms": ms}]
                row.values[server.name] = ms / costs[server.name]["total_ms"]

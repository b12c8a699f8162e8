"""The rows of bench/headline about storing mail: its processor time with all later work, its disk space, its index, and a MOVE."""
import time

import cold_mail
from day_clients import ok
from headline_meter import STEP_S, Meter
from headline_run import Failure, Run
from site_servers import Peer, Roost, Server, allocated_bytes

SENDERS = 8  # each user has only one
LATER_S = 70  # within this time after a burst, Roost packs its mail
MOVE_REST_S = 2  # Roost writes summaries after a pause of 1 s
COST_LABELS = {"real": "a delivery with indexing and packing: real mail, ms", "generated": "a delivery with indexing and packing: generated mail, ms",
               "large": "the same with an attachment of 10 MB, ms"}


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


def store(run: Run, mail: list[cold_mail.Delivery], kind: str, shows_cost: bool = False, shows_space: bool = False) -> dict[str, float]:
    """Delivers, indexes and compacts MAIL, and returns each server's processor ms. The peers index it in one batch, which is cheapest.
    Roost's time includes `roost compact`, which packs what is left. The peers' omits the compaction of their index."""
    size, users = size_of(mail), users_of(mail)
    deadline = 120 + size / 500_000
    costs = dict.fromkeys((server.name for server in run.servers), 0.0)
    delivered: dict[str, float] = {}

    def fill(server: Server) -> None:
        meter = Meter(server)
        cold_mail.deliver(server.lmtp, mail, SENDERS)
        delivered[server.name] = time.monotonic()
        for user in users:
            server.index(user)
        server.settle()
        if shows_space and isinstance(server, Roost):
            time.sleep(max(0, delivered[server.name] + LATER_S - time.monotonic()))
            server.settle()
        if shows_space:
            before[server.name] = allocated_bytes(server.directory) / size
        server.tidy()
        costs[server.name] = meter.ms_at_rest()
        for user in users:
            server.compact_index(user)
        check_count(server, mail)
    before: dict[str, float] = {}
    run.prepare(f"storing {kind} mail", deadline, fill)
    if shows_cost:
        run.add(COST_LABELS[kind]).values = {server.name: costs[server.name] / len(mail) for server in run.working()}
    if shows_space:
        run.add(f"disk space for a byte of {kind} mail, with {size / 1e6:,.0f} MB and an index").values = before
        after = {server.name: allocated_bytes(server.directory) / size for server in run.working()}
        run.add(f"the same {kind} mail after compaction", values=after, is_detail=kind != "real")
    return costs


def index_rows(run: Run, mail: list[cold_mail.Delivery]) -> None:
    """The servers have only MAIL. Roost indexes while it stores, so its time is that of a start without an index, less that of a normal start."""
    sizes, seconds = {}, {}

    def start_seconds(server: Roost) -> float:
        server.resume()
        server.settle()
        return server.processor_seconds()

    def measure(server: Server) -> None:
        assert isinstance(server, (Roost, Peer))
        sizes[server.name] = server.index_bytes() / 1e6
        if isinstance(server, Peer):
            seconds[server.name] = server.indexer_seconds
            return
        server.halt()
        normal = start_seconds(server)
        server.drop_index()
        seconds[server.name] = start_seconds(server) - normal
        server.tidy()
    run.prepare("index", 120 + size_of(mail) / 1e6, measure)
    run.add("the index of the generated mail: MB", values=sizes, is_detail=True)
    run.add("the same: processor time to build it, s", values=seconds, is_detail=True)


def move_row(run: Run, mail: list[cold_mail.Delivery], costs: dict[str, float]) -> None:
    """COSTS are those of storing MAIL. The peers are left out, because they would index all of it again."""
    with run.without(Peer):
        row = run.add("MOVE of the generated mail with its later work, as a share of storing it", is_detail=True, is_relative=True)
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
                row.rounds[server.name] = [{"server_processor_ms": ms, "storing_ms": costs[server.name]}]
                row.values[server.name] = ms / costs[server.name]

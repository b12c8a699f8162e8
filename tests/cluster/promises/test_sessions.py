"""Each command of a session is answered once and in order, or the connection ends with a notice. Its effect exists once if it was acknowledged."""
import concurrent.futures
import contextlib
import functools
import random
import threading

import pytest

from certificates import certificate
from promise_clients import imap, literal, text_of
from promise_cluster import PATIENCE, PromiseCluster
from promise_sessions import COMPRESS, COPIES, LAYERS, PLAIN, TLS, ImapPipeline
from promise_story import Story, concurrently

LARGE = 200_000  # bytes


@contextlib.contextmanager
def story_with_mail(servers):
    """The user ann has a large message and a small one at backenda. The only frontend offers TLS."""
    cluster = PromiseCluster(servers, frontends=1)
    cluster.frontends[0].values.update(zip(("tls_server_cert", "tls_server_key"), certificate(cluster.dir)))
    with cluster:
        s = Story(cluster)
        s.create("ann", "backenda")
        account, ledger = s.model.accounts["ann"], s.model.ledger
        with imap(cluster.frontends[0], "ann", account.password) as session:
            session.must(f"CREATE {COPIES}")
            for size in LARGE, 0:
                session.must(f"APPEND INBOX {literal(text_of(subject := ledger.offer(account), size))}")
                ledger.acknowledged.add(subject)
        yield s
        with imap(cluster.frontends[0], "ann", account.password) as session:
            assert ledger.faults(account, ledger.copied, session.subjects(COPIES)) == {}


def pipelines(s, daemon):
    """One for each protocol and layer."""
    return [kind(s, "ann", daemon, layer, random.Random(s.rng.random()))
            for kind, layers in LAYERS.items() for layer in layers if layer != TLS or daemon.role == "frontend"]


def test_clients_pipeline_and_then_close_their_direction():
    with story_with_mail({"backenda": 1}) as s, s.faults():
        for daemon in 2 * [s.cluster.frontends[0], s.cluster.members[0]]:
            concurrently([pipeline.run for pipeline in pipelines(s, daemon)])


@contextlib.contextmanager
def sessions_under_way(s, daemons):
    """Some sessions have stopped at a random byte when the block begins, and continue during it or after it. Others come and go."""
    def pause(has_paused, seconds):
        has_paused.set()
        is_over.wait(seconds)

    def run(pipeline, has_paused, seconds):
        try:
            pipeline.run(functools.partial(pause, has_paused, seconds))
        finally:
            has_paused.set()

    def come_and_go():
        ImapPipeline(s, "ann", rng.choice(daemons), rng.choice([PLAIN, COMPRESS]), rng).run()

    is_over, rng = threading.Event(), random.Random(s.rng.random())
    rows = [(pipeline, threading.Event(), s.rng.choice([0, 0.002, 0.01, 0.05, 5])) for daemon in daemons for pipeline in pipelines(s, daemon)]
    s.has_outage = True
    with concurrent.futures.ThreadPoolExecutor(len(rows)) as pool:
        futures = [pool.submit(run, *row) for row in rows]
        try:
            assert all(has_paused.wait(PATIENCE) for _, has_paused, _ in rows)
            with s.in_background(come_and_go):
                yield
        finally:
            is_over.set()
            for future in futures:
                future.result()


def test_sessions_during_a_hand_over():
    with story_with_mail({"backenda": 2}) as s:
        master = s.cluster.master("backenda")
        with s.faults(), sessions_under_way(s, [s.cluster.frontends[0], master]):
            s.fail_over("backenda")


def test_sessions_during_a_move():
    with story_with_mail({"backenda": 1, "backendb": 1}) as s, s.faults(), sessions_under_way(s, [s.cluster.frontends[0], s.cluster.members[0]]):
        s.move("ann")


@pytest.mark.parametrize("members", [1, 2])
def test_sessions_while_a_master_stops(members):
    with story_with_mail({"backenda": members}) as s:
        master = s.cluster.master("backenda")
        with s.faults(), sessions_under_way(s, [s.cluster.frontends[0], master]):
            s.restart(master)


def test_sessions_while_their_frontend_stops():
    with story_with_mail({"backenda": 1}) as s, s.faults(), sessions_under_way(s, s.cluster.frontends):
        s.restart(s.cluster.frontends[0])

"""Four IMAP sessions at two frontends, a JMAP client and an MTA change one INBOX concurrently. Each acknowledged change takes effect exactly
once, a refused one has no effect, and all sessions see the same UIDs and modseqs."""
import contextlib
import signal
import time

import pytest

from promise_cluster import PromiseCluster
from promise_story import Story
from promise_writers import ImapWriter, SharedAccount


@contextlib.contextmanager
def clients_of_ann(servers):
    with PromiseCluster(servers, loops=2) as cluster:
        s = Story(cluster, is_brief=True)
        s.create("ann", "backenda")
        with SharedAccount(s, "ann") as clients:
            yield s, clients


def test_clients_compete_for_the_same_messages():
    with clients_of_ann({"backenda": 2}) as (s, clients), s.faults():
        for _ in range(3):
            clients.compete(ImapWriter.add_keyword)
            clients.compete(ImapWriter.move_prize)
            clients.work(5)


def test_clients_during_a_hand_over():
    with clients_of_ann({"backenda": 2}) as (s, clients), s.faults(), clients.working():
        s.fail_over("backenda")


@pytest.mark.smoke
def test_clients_while_their_master_is_killed():
    with clients_of_ann({"backenda": 2}) as (s, clients):
        master = s.cluster.master("backenda")
        with s.faults(), clients.working():
            time.sleep(s.rng.uniform(0.01, 0.1))  # chooses the commands that are interrupted
            master.end(signal.SIGKILL)


@pytest.mark.smoke
def test_clients_during_a_move():
    with clients_of_ann({"backenda": 1, "backendb": 1}) as (s, clients), s.faults(), clients.working():
        s.move("ann")

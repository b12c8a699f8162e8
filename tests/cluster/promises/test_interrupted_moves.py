"""A move is interrupted at the moment of its commit, or its source hears of it late. The user ends up on one server, with all mail."""
import concurrent.futures
import contextlib
import shutil
import signal
import time

import pytest

from promise_clients import Temporary
from promise_cluster import PromiseCluster, until_empty
from promise_model import Delivery
from promise_story import Story
from relay import Relay

pytestmark = pytest.mark.smoke


def cancel(s, _):
    s.cluster.run("user", "move", "ann", "--cancel")


def fail_over_source(s, _):
    s.cluster.run("failover", "backenda")


def kill_source(s, _):
    (source := s.cluster.members[0]).end(signal.SIGKILL)
    source.start()


def lose_directory_and_target(s, line):
    """The commit is let through first, so the target may have accepted mail."""
    line.hold(None)
    with contextlib.suppress(Temporary):
        s.model.deliver(s.frontend(), "ann")
    daemons = s.cluster.mupdate, s.cluster.servers["backendb"][0]
    for daemon in daemons:
        daemon.end(signal.SIGKILL)
    shutil.rmtree(s.cluster.mupdate.values["configdirectory"])
    for daemon in daemons:
        daemon.start()


@contextlib.contextmanager
def interruption(s, line, word, interrupt):
    """INTERRUPT is called while LINE holds WORD back, unless the block ends before that."""
    def run():
        try:
            until_empty(lambda: not line.holds and not is_over, f"{word} is sent")
            if not is_over:
                interrupt(s, line)
        finally:
            line.hold(None)
    is_over, s.has_outage = False, True
    line.hold(word)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(run)
        try:
            yield
        finally:
            is_over = True
            future.result()


def move_with_interruption(server, word, interrupt, source_members=1):
    """The interruption comes when WORD passes between the mupdate server and the first member of SERVER."""
    cluster = PromiseCluster({"backenda": source_members, "backendb": 1}, frontends=1)
    with contextlib.closing(Relay(cluster.mupdate.mupdate)) as line:
        cluster.servers[server][0].values["mupdate_port"] = line.port
        with cluster:
            s = Story(cluster)
            s.create("ann", "backenda")
            assert Delivery("ann").ask(s.model, s.frontend())
            with s.faults(), interruption(s, line, word, interrupt):
                s.move("ann")


@pytest.mark.parametrize("interrupt", [cancel, fail_over_source, kill_source, lose_directory_and_target])
def test_the_commit_is_interrupted(interrupt):
    move_with_interruption("backendb", b"XUSERMOVED", interrupt, 2 if interrupt is fail_over_source else 1)


def test_the_source_hears_late_of_the_move():
    move_with_interruption("backenda", b"XUSERMOVE", lambda s, _: time.sleep(s.rng.choice([0.05, 0.2, 1])))

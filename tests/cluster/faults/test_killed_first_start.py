"""A daemon that is killed at any write of its first start needs no operator, and its cluster works. ROOST_POINTS=all tries every write of a
member and a frontend, too. Without the scheduler, each cluster starts once."""
import contextlib
import itertools
import os

import pytest

import schedule
from promise_cluster import PromiseCluster
from promise_story import Story
from roost import SEED

pytestmark = pytest.mark.slow

STEP = 1 if os.environ.get("ROOST_POINTS") == "all" else 25


def test_the_mupdate_server():
    for point in itertools.count(1):
        with contextlib.ExitStack() as stack:
            with schedule.faults(f"crash,mupdate:*/main,{point}") as window:
                cluster = stack.enter_context(PromiseCluster({}, frontends=0))
            assert not os.path.exists(f"{cluster.dir}/mupdate/directory/data.mdb.draft")
        if not window.fired:
            break
    assert point > 1 or not schedule.IS_ACTIVE


@pytest.mark.parametrize("daemon", ["backend:backenda1", "frontend:frontend1"])
def test_another_daemon(daemon):
    for point in itertools.count(1 + SEED % STEP, STEP):
        with contextlib.ExitStack() as stack:
            with schedule.faults(f"crash,{daemon}/*,{point}") as window:
                cluster = stack.enter_context(PromiseCluster({"backenda": 2}, frontends=1))
            cluster.heal()
            s = Story(cluster, is_brief=True)
            s.create("ann", "backenda")
            s.check_outcome()
        if not window.fired:
            break

"""This version and release 0.3.0 take turns with one ledger, of which only this version keeps an image."""
import contextlib

import pytest

import released
from jmap import JmapCluster, message
from jmap_model import Replica
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def test_threads_and_states_outlive_each_change_of_version():
    old, cluster = released.executable(RELEASE), JmapCluster({"backenda": ["backenda1"]})
    cluster.first.executable = old
    cluster.first.values["jmap_cache"] = "1K"
    cluster.start()
    try:
        with contextlib.closing(cluster.new_user()) as user:
            replica = Replica(user, user.account)
            for turn, executable in enumerate([ROOST, old, ROOST, old], 1):
                texts = [message(f"Re: topic {i}", Message_ID=f"<{turn}.{i}@x>", References=f"<{turn - 1}.{i}@x>") for i in range(60)]
                user.imap(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in texts))
                replica.check(user)
                states = dict(replica.states)
                cluster.first.stop()
                cluster.first.executable = executable
                cluster.first.start()
                wait_for(lambda: cluster.is_master("backenda1"), "the backend serves")
                replica.check(user)
                assert [replica.states[kind] for kind in ("Email", "Thread")] == [states["Email"], states["Thread"]]
                assert [len(thread["emailIds"]) for thread in replica.objects["Thread"].values()] == [turn] * 60
    finally:
        cluster.stop()

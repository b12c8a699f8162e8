"""Hosts become slow, or freeze again and again. No mail is lost, hand-overs are rare, and the cluster heals when it is idle.

The exact reaction is checked unless the search has added other faults."""
import contextlib
import math
import signal
import time

import pytest

import schedule
from promise_clients import Temporary
from promise_cluster import PromiseCluster
from promise_story import Story
from roost import without_own_labels

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler can slow a host down")
FIRST_GAP_S = 300  # between hand-overs; it doubles each time
REACTION_S = 60


class SickServer:
    def __init__(self, story):
        self.story, self.cluster = story, story.cluster
        self.master = self.cluster.master("backenda")
        self.replicas = [member for member in self.cluster.members if member is not self.master]
        self.own_faults = ()

    def faults(self, *faults):
        self.own_faults, self.story.has_outage = faults, True
        return self.story.faults(*faults)

    def expect(self, is_true, what):
        assert is_true or any(line not in self.own_faults for line in schedule.fired()), f"{what}: {self.cluster.alarms()}"

    def deliver(self, pause_s=1):
        with contextlib.suppress(Temporary):
            assert self.story.model.deliver(self.cluster.frontends[0], "ann", self.story.model)
        time.sleep(pause_s)

    def deliver_until(self, condition, what, pause_s=1):
        deadline = time.monotonic() + REACTION_S
        while not (is_met := condition()) and time.monotonic() < deadline:
            self.deliver(pause_s)
        self.expect(is_met, what)

    def await_set(self, *members, pause_s=1):
        names = {member.name for member in members}
        self.deliver_until(lambda: set(members[0].page().get("in_sync", "").split()) == names, "the in-sync set changes", pause_s)

    def await_alarm(self, kind, text):
        self.deliver_until(lambda: text in self.cluster.alarms().get(kind, ""), f"the status has {text!r}")

    def count(self, event):
        return sum(member.text().count(f" {event} ") for member in self.cluster.members)


@contextlib.contextmanager
def sick_server(members, partitions=(), **values):
    cluster, began = PromiseCluster({"backenda": members}, frontends=1), time.monotonic()
    for member in cluster.members:
        member.values.update(values, **{f"partition-{name}": f"{cluster.dir}/{member.name}/{name}" for name in partitions})
    with cluster:
        story = Story(cluster, is_brief=True)
        story.create("ann", "backenda")
        yield (server := SickServer(story))
        assert server.count("driver.handover.slow") <= 1 + math.log2(1 + (time.monotonic() - began) / FIRST_GAP_S)


@pytest.mark.smoke
def test_a_master_with_a_slow_disk_hands_over_and_leaves():
    with sick_server(3, partitions=["two"]) as s, s.faults(f"disk,backend:{s.master.name}/*,5000"):
        s.await_set(*s.replicas)
        s.await_alarm("member_slow", f"{s.master.name} is slow: a sync of its disk")
        s.expect(s.count("driver.handover.slow") == 1, "the master has handed over")


@pytest.mark.slow
def test_a_slow_member_returns_when_its_copy_is_needed():
    with sick_server(3) as s, s.faults(f"disk,backend:{s.replicas[0].name}/*,2000"):
        s.await_set(s.master, s.replicas[1])
        s.deliver()
        s.replicas[1].end(signal.SIGKILL)
        s.await_set(s.master, s.replicas[0])


@pytest.mark.slow
def test_an_operator_can_promote_a_member_that_is_kept_out():
    with sick_server(2, slow_member_copies=1) as s, s.faults(f"disk,backend:{s.replicas[0].name}/*,500"):
        s.await_set(s.master)
        s.await_alarm("member_slow", "no second copy")
        done = s.cluster.run("failover", "backenda")
        s.expect(done.returncode == 0, done.stderr)
        for _ in range(5):
            s.deliver()
        s.expect(s.cluster.master("backenda") is s.replicas[0], "the order stands")
        s.await_alarm("member_slow", "because an operator has promoted it")


@pytest.mark.slow
def test_a_needed_member_returns_to_a_busy_pair_without_verdicts():
    with sick_server(2, slow_member_ms=0) as s, s.faults(f"disk,backend:{s.replicas[0].name}/*,600"):
        s.replicas[0].process.send_signal(signal.SIGSTOP)
        s.await_set(s.master)
        s.replicas[0].process.send_signal(signal.SIGCONT)
        s.await_set(s.master, s.replicas[0], pause_s=0.1)


@pytest.mark.slow
def test_a_starved_master_of_a_pair_hands_over_and_stays_in_sync():
    with sick_server(2, lease_ms=3000) as s, s.faults(f"freeze,backend:{s.master.name}/*,760,40"):
        s.deliver_until(lambda: s.replicas[0].get("/role")[0] == 200, "the partner is the master")
        s.await_alarm("member_slow", f"{s.master.name} is slow: its process pauses")
        s.await_set(*s.replicas, s.master)


@pytest.mark.slow
def test_a_member_behind_a_slow_network_leaves():
    with sick_server(3, lease_ms=3000) as s, s.faults(f"delay,backend:{s.replicas[0].name},backend:*,500"):
        s.await_set(s.master, s.replicas[1])
        s.await_alarm("member_slow", f"{s.replicas[0].name} is slow: the network")


@pytest.mark.slow
def test_a_flapping_member_stays_out():
    with sick_server(3) as s, s.faults(f"freeze,backend:{s.replicas[0].name}/*,2000,3000"):
        s.deliver_until(lambda: s.count("driver.member.flapping") > 0, "the master notices")
        epoch = s.master.page().get("epoch")
        s.await_alarm("member_flapping", s.replicas[0].name)
        for _ in range(12):
            s.deliver()
        s.expect(s.master.page().get("epoch") == epoch, "it has not returned")


def test_nothing_moves_when_all_disks_are_slow():
    with sick_server(2, slow_member_copies=1) as s, s.faults("disk,backend:*/*,500"):
        epoch = s.master.page().get("epoch")
        for _ in range(15):
            s.deliver()
        s.expect(s.master.page().get("epoch") == epoch and s.count("driver.member.slow") == 0, "nobody is blamed")
        s.expect("roost_sync_delay_seconds 0.5" in without_own_labels(s.master.get("/metrics")[1]), "the delay is exported")

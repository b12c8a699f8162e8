"""The status raises no alarm without a cause. Any harmful fault would be a cause, so the search gives these tests only short delays."""
import contextlib
import functools
import json
import re
import time

import pytest

from promise_cluster import is_disturbed
from promise_story import story
from roost import without_own_labels

MISSING_COPY = {"member_down", "member_behind", "member_not_following"}
PAGE_REUSE_S = 1


@contextlib.contextmanager
def only_alarms(s, allowed):
    """During the block, `roost status`, the members' metrics and the daemons' pages report no other problems, unless there was a fault.

    A daemon reuses its page for a while. So the pages of an earlier block must expire, and each is first read at a random moment."""
    def read_page(daemon, first_s):
        time.sleep(max(0, first_s - time.monotonic()))
        code, body = daemon.get("/health.json")
        problems = json.loads(body)["problems"] if code == 200 else ()
        alarms.update({(daemon.name, p["kind"]): p["text"] for p in problems if p["severity"] != "notice"})

    def scrape(daemon):
        metrics = without_own_labels(daemon.get("/metrics")[1])
        for line, kind in re.findall(r'(?m)^(roost_problem\{kind="(\w+)",severity="(?!notice).*)', metrics):
            alarms[f"metrics of {daemon.name}", kind] = line
    time.sleep(PAGE_REUSE_S)
    alarms, span_s = {}, s.rng.choice([0.03, 0.1, 0.3])
    with contextlib.ExitStack() as readers:
        readers.enter_context(s.in_background(lambda: alarms.update({("roost status", kind): text for kind, text in s.cluster.alarms().items()})))
        for daemon in s.cluster.daemons:
            readers.enter_context(s.in_background(functools.partial(read_page, daemon, time.monotonic() + s.rng.uniform(0, span_s))))
        for member in s.cluster.members:
            readers.enter_context(s.in_background(functools.partial(scrape, member)))
        yield
    false_alarms = {key: text for key, text in alarms.items() if key[1] not in {"disk_low", *allowed}}
    assert is_disturbed() or not false_alarms, false_alarms


def test_a_hand_over_raises_no_alarm():
    with story({"backenda": 2}, frontends=1) as s:
        s.cluster.heal()
        with s.faults():
            for _ in range(3):
                with only_alarms(s, ()):
                    s.command("failover", "backenda")
                    s.command("wait", "in-sync", at=s.cluster.members[0])


@pytest.mark.slow
def test_a_restart_is_reported_only_as_a_missing_daemon():
    with story({"backenda": 2}) as s:
        s.cluster.heal()
        members = sorted(s.cluster.members, key=lambda member: member is not s.cluster.master("backenda"))
        with s.faults():
            for daemon in 2 * members:  # each is the master when it stops
                with only_alarms(s, MISSING_COPY):
                    s.restart(daemon)
                    s.command("wait", "in-sync", at=daemon)
            with only_alarms(s, {"frontend_down", "frontend_not_ready", "login_process_down"}):
                s.restart(s.cluster.frontends[0])  # with its login process

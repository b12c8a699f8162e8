"""An operation is repeated with a crash or a disk error at each write, sync, rename and removal in turn, of each daemon. No acknowledged mail
is lost or doubled, the operation happens completely or not at all, it succeeds when it is repeated, and the cluster heals.

ROOST_POINTS=FIRST:STEP selects the points, and the seed selects the daemon and the kind of fault. ROOST_POINTS=all tries every combination.
Without the scheduler, each operation runs once."""
import contextlib
import itertools
import os
import random

import pytest

import schedule
from promise_clients import imap
from promise_cluster import PromiseCluster
from promise_model import Delivery, Mail
from promise_story import Story
from roost import SEED

POINTS = os.environ.get("ROOST_POINTS", f"{1 + SEED % 40}:100")
IS_COMPLETE = POINTS == "all"
FIRST, STEP = (1, 1) if IS_COMPLETE else map(int, POINTS.split(":"))
FAULTS = [*itertools.product(("master", "replica", "single member", "mupdate", "login"), ("crash", "EIO", "ENOSPC")), ("command", "crash")]


def with_mail(s, name, server):
    s.create(name, server)
    s.create_folder(name, "Work")
    s.set_note(name)
    for _ in range(2):
        assert Delivery(name).ask(s.model, s.frontend())


# Each of these prepares its operation, and returns it together with a function that says whether the model has its effect.

def create(s, name):
    return lambda: s.create(name, "backenda"), lambda: name in s.model.accounts


def rename(s, name):
    with_mail(s, name, "backenda")
    return lambda: s.rename(name, name + "x"), lambda: name not in s.model.accounts


def delete(s, name):
    with_mail(s, name, "backenda")
    return lambda: s.delete(name), lambda: name not in s.model.accounts


def move(s, name):
    with_mail(s, name, source := s.rng.choice(list(s.cluster.servers)))
    return lambda: s.move(name), lambda: s.model.accounts[name].server != source


def restore(s, name):
    """An interrupted restore may have brought back a part of the mail."""
    def operation():
        with s.change(f"restore {name}", [Mail(name)]) as model:
            s.start_traffic([name], model)
            s.command("restore", "--from", path, "--user", name)
            ledger.acknowledged |= expunged
    with_mail(s, name, "backenda")
    path, ledger = f"{s.cluster.dir}/backup", s.model.ledger
    s.command("backup", path, at=s.cluster.master("backenda"))
    with imap(s.frontend(), name, s.model.accounts[name].password) as session:
        for command in "SELECT INBOX", "STORE 1:* +FLAGS.SILENT (\\Deleted)", "CLOSE":
            session.must(command)
    expunged, ledger.acknowledged = ledger.acknowledged, set()
    return operation, lambda: expunged <= ledger.acknowledged


def fault_at(cluster, victim, kind, point):
    if victim == "command":  # it writes no files, so it is stopped at one of its steps and killed there
        return f"stall,command:*/main,600000,{point}"
    master = cluster.master("backenda")
    replica, = (member for member in cluster.servers["backenda"] if member is not master)
    daemon = {"master": master, "replica": replica, "single member": cluster.servers["backendb"][0], "mupdate": cluster.mupdate,
              "login": cluster.frontends[0].login}[victim]
    threads = f"{daemon.role}:{daemon.name}/*"
    return f"crash,{threads},{point}" if kind == "crash" else f"fail,{threads},{point},{kind}"


def killing_stalled_commands(s):
    def kill():
        if any(line.startswith("stall,command:") for line in schedule.fired()[before:]):
            s.cluster.kill_commands()
    before = len(schedule.fired())
    return s.in_background(kill)


def attempt(cluster, prepare, number, victim, kind, point):
    """Returns the story, and whether its fault has happened."""
    s = Story(cluster, SEED + number, is_brief=True)
    operation, is_done = prepare(s, f"user{number}")
    s.report(fault := fault_at(cluster, victim, kind, point))
    with s.faults(fault) as window, killing_stalled_commands(s) if victim == "command" else contextlib.nullcontext():
        operation()
    if not is_done():
        operation()
        s.check_outcome()
    return s, any(line.startswith(fault) for line in window.fired)


@pytest.mark.parametrize("prepare", [create, rename, delete, move, restore])
def test_each_point(prepare):
    stories = []
    with PromiseCluster(frontends=1) as cluster:
        for victim, kind in FAULTS if IS_COMPLETE else [random.Random(SEED).choice(FAULTS)]:
            for point in itertools.count(FIRST, STEP):
                s, has_fired = attempt(cluster, prepare, len(stories), victim, kind, point)
                stories.append(s)
                if not has_fired:
                    break
        for s in stories[:-1]:  # a later fault must not undo an earlier operation
            s.check_outcome()

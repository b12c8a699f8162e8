"""Faults for which Roost has no check of its own: each thread stalls, each directory's files fail, and each link is cut in each direction.

The faults are derived from a sound cluster's threads, files and links. TEST_FAULTS=REGEX selects some, and -s prints each result."""
import collections
import concurrent.futures
import contextlib
import copy
import functools
import itertools
import os
import re
import threading
import time
from unittest import mock

import promise_clients
import schedule
from promise_clients import Denied, Temporary, Web, deliver, imap, text_of
from promise_cluster import PromiseCluster, until_empty
from promise_story import concurrently
from roost import PASSWORD

USERS = "ann", "bob", "cat", "dan"
DEADLINE_S = 60
ANSWER_S = 10  # a client gives up after this silence
PAUSE_S = 7  # between a client's visits
UNUSED_S = 12  # a thread or file that nothing has needed by then is not waited for
LARGE_BYTES = 300_000
MAX_NEW_MASTERS = 2
FINAL_EXITS = {2, 3}  # RestartPreventExitStatus of the units
LAYOUTS = {"spread": (2, 2), "one_busy": (3, 1)}  # how many frontends there are, and how many of them have clients
PROCESSES = {"master": "backend:MASTER", "replica": "backend:REPLICA", "directory": "mupdate:mupdate", "frontend": "frontend:frontend1",
             "login": "login:frontend1-login"}


class Client:
    """One user also uses JMAP and receives large messages, which need the pools of threads."""

    def __init__(self, user, frontend):
        self.is_demanding = user == USERS[-1]
        self.user, self.frontend, self.numbers, self.acknowledged = user, frontend, itertools.count(1000), []

    def at(self, frontend):
        moved = copy.copy(self)
        moved.frontend = frontend
        return moved

    def receive(self):
        subject = f"m{next(self.numbers)}"
        assert deliver(self.frontend, self.user, text_of(subject, LARGE_BYTES * self.is_demanding)), f"mail for {self.user} has bounced"
        self.acknowledged.append(subject)

    def read(self):
        latest = self.acknowledged[-1:]  # another visit may deliver more after the SELECT
        with imap(self.frontend, self.user, PASSWORD) as session:
            session.must("SELECT INBOX")
            for subject in latest:
                found = re.search(r"SEARCH (\d+)", session.must(f"UID SEARCH BODY {subject}"))
                assert found and f"text of {subject}" in session.must(f"UID FETCH {found[1]} BODY[]"), f"{self.user} misses {subject}"

    def browse(self):
        with Web(self.frontend.http, self.user, PASSWORD) as web:
            assert len(self.acknowledged) <= len(web.results(("Email/query", {}))[0]["ids"])

    def steps(self):
        return self.receive, self.read, *[self.browse] * self.is_demanding

    def visit(self):
        """Returns the failures."""
        failures = []
        for step in self.steps():
            try:
                step()
            except (Temporary, TimeoutError) as error:
                failures.append(f"{self.user} cannot {step.__name__} at {self.frontend.name}: {error}")
        return failures

    def work(self, is_over):
        while not is_over.is_set():
            self.visit()
            is_over.wait(PAUSE_S)

    def check_mail(self):
        with imap(self.frontend, self.user, PASSWORD) as session:
            stored = collections.Counter(session.subjects("INBOX"))
        assert set(self.acknowledged) <= set(stored) and max(stored.values()) == 1, f"{self.user} has {stored} of {self.acknowledged}"


def visit_all(clients):
    return sum(concurrently([client.visit for client in clients]), [])


def create(cluster, user):
    return cluster.run("user", "create", user, "--password-stdin", text=PASSWORD + "\n")


def welcome(cluster):
    if create(cluster, user := f"new{len(cluster.commands)}").returncode == 0:
        Client(user, cluster.frontends[0]).visit()


@contextlib.contextmanager
def site(layout="spread", **values):
    """Gives the cluster, its clients, and the members' names by their roles."""
    frontends, busy = LAYOUTS[layout]
    cluster = PromiseCluster({"backenda": 2}, frontends, loops=2, new_user_folders="INBOX", **values)
    for member in cluster.members:
        del member.values["lease_ms"]
    with contextlib.ExitStack() as stack, mock.patch.object(promise_clients, "PATIENCE", ANSWER_S):
        stack.callback(cluster.__enter__().kill)
        for user in USERS:
            create(cluster, user).check_returncode()
        clients = list(map(Client, USERS, itertools.cycle(cluster.frontends[:busy])))
        assert not visit_all(clients)
        master = cluster.master("backenda")
        yield cluster, clients, {"MASTER" if member is master else "REPLICA": member.name for member in cluster.members}


@contextlib.contextmanager
def working(cluster, clients):
    """The help desk also creates a user, whose account and INBOX the daemons have to store."""
    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(clients) + 1) as pool:
        jobs = [pool.submit(welcome, cluster), *(pool.submit(client.work, is_over) for client in clients)]
        try:
            yield
        finally:
            is_over.set()
            cluster.kill_commands()
    for job in jobs:
        job.result()


def replace_all(text, pairs):
    return functools.reduce(lambda result, pair: result.replace(*pair), pairs, text)


@functools.cache
def survey():
    """The threads, links and directories of a working cluster."""
    with site() as (cluster, clients, names):
        with schedule.faults(), working(cluster, clients):
            time.sleep(DEADLINE_S)
        found = {"threads": schedule.seen("threads"), "links": schedule.seen("link"),
                 "directories": sorted(os.path.relpath(path, cluster.dir) for path, _, files in os.walk(cluster.dir) if files)}
    return {kind: [replace_all(item, map(reversed, names.items())) for item in items] for kind, items in found.items()}


# Each of these gives faults, and whether only PROCESS is to blame for them.

def threads(process):
    """Of numbered threads, all stall, and then only the last."""
    labels = [label for label in survey()["threads"] if label.startswith(process + "/") and not label.endswith("/unnamed")]
    kinds = {re.sub(r"\d+$", "[0-9]*", label): label for label in labels}
    return {f"stuck,{glob}": True for glob in (f"{process}/*", *kinds, *kinds.values())}


def files(process):
    top = process.partition(":")[2]
    paths = [top, *(path for path in survey()["directories"] if path.startswith(top + "/"))]
    errors = ("EIO", "ENOSPC") if process.startswith("backend:") else ("EIO",)
    faults = f"blocked,{process}/*", *(f"broken,{process}/*,{error}" for error in errors)
    return {f"{fault},*/{path}/*": True for path in paths for fault in faults}


def links(process):
    """With each peer, with all peers of a kind, and with everybody. One frontend alone cannot show that a member has failed."""
    peers = [peer for peer in PROCESSES.values() if {f"{process} {peer}", f"{peer} {process}"} & set(survey()["links"])]
    blamed = {"*": True}
    for peer in peers:
        if list(PROCESSES.values()).index(peer) > list(PROCESSES.values()).index(process):
            blamed.update({peer: False, peer.replace("frontend1", "*"): True})
    return {f"mute,{a},{b}": is_blamed for peer, is_blamed in blamed.items() for a, b in ((process, peer), (peer, process))}


def terms(cluster):
    """The master of each."""
    return re.findall(r" directory\.reign\.granted .*master=(\w+)", cluster.mupdate.text())


def endure(fault, must_serve, cluster, clients, names):
    """Returns a description of the result."""
    before = len(schedule.fired())
    schedule.extend(1000)
    with schedule.faults(replace_all(fault, names.items())), working(cluster, clients):
        time.sleep(UNUSED_S)
        if not schedule.fired()[before:]:
            return "unused"
        time.sleep(DEADLINE_S - UNUSED_S)
        health, failures = concurrently([cluster.health, lambda: visit_all(clients)])
        if down := {p["subject"] for p in health["problems"] if p["kind"] == "frontend_down" and p["severity"] != "critical"}:
            # The status claims that the other frontend is enough, so the clients use that one.
            other, *_ = (frontend for frontend in cluster.frontends if frontend.name not in down)
            failures = visit_all([client.at(other) for client in clients])
    critical = {p["kind"] for p in health["problems"] if p["severity"] == "critical"}
    assert not failures or (critical and not must_serve), f"{len(failures)} failures, as {failures[0]}; the status: {health['headline']}"
    cluster.heal()
    until_empty(lambda: visit_all(clients), "all are served after the fault", DEADLINE_S)
    for client in clients:
        client.check_mail()
    for daemon in cluster.processes():
        assert all(code >= 0 and code not in FINAL_EXITS for code in daemon.exits), f"{daemon.name} has ended with {set(daemon.exits)}"
    assert sum(a != b for a, b in itertools.pairwise(terms(cluster))) <= MAX_NEW_MASTERS, f"the masters were {terms(cluster)}"
    return f"reported as {critical}" if failures else "served"


def endure_each(layout, daemon, faults_of):
    """A cluster is used again until its term changes, because members remember their hand-overs."""
    pending = [item for item in faults_of(PROCESSES[daemon]).items() if re.search(os.environ.get("TEST_FAULTS", ""), item[0])]
    failed = []
    while pending:
        with site(layout) as (cluster, clients, names):
            first_terms = terms(cluster)
            try:
                while pending and terms(cluster) == first_terms:
                    fault, is_confined = pending.pop(0)
                    print(fault, endure(fault, is_confined and daemon in ("master", "replica"), cluster, clients, names), flush=True)
            except (AssertionError, Denied) as error:
                print(fault, "FAILED in", os.path.basename(cluster.dir), str(error).partition("\n")[0], flush=True)
                failed.append(fault)
    assert not failed

"""A cluster with three users and their traffic, for the tests of when the master's role moves."""
import concurrent.futures
import contextlib
import itertools
import re
import threading
import time

from promise_clients import Temporary, deliver, imap, text_of
from promise_cluster import PromiseCluster
from roost import PASSWORD

USERS = "ann", "bob", "cat"
NUMBERS = itertools.count()


@contextlib.contextmanager
def site(servers=None, frontends=1, home="backenda", disks=(), **values):
    """The members have their mail on DISKS, if there are any."""
    cluster = PromiseCluster(servers or {"backenda": 2}, frontends, new_user_folders="INBOX", **values)
    for member, disk in zip(cluster.members, disks):
        member.values["partition-default"] = f"{disk}/mail"
    cluster.__enter__()
    try:
        for user in USERS:
            create(cluster, user, home)
        yield cluster
    finally:
        cluster.kill()


def create(cluster, user, server):
    cluster.run("user", "create", user, server, "--password-stdin", text=PASSWORD + "\n").check_returncode()


def receive(frontend, user):
    assert deliver(frontend, user, text_of(f"m{next(NUMBERS)}"))


def read(frontend, user):
    with imap(frontend, user, PASSWORD) as session:
        return session.subjects("INBOX")


def timed(request, *arguments):
    """Whether it was served, and after how many seconds."""
    began = time.monotonic()
    with contextlib.suppress(Temporary):
        request(*arguments)
        return True, time.monotonic() - began
    return False, time.monotonic() - began


@contextlib.contextmanager
def traffic(frontends, users=USERS, requests=(receive, read), pause=3):
    def work(request, frontend, user):
        while not is_over.is_set():
            timed(request, frontend, user)
            is_over.wait(pause)

    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(99) as pool:
        jobs = [pool.submit(work, *client) for client in itertools.product(requests, frontends, users)]
        try:
            yield
        finally:
            is_over.set()
    for job in jobs:
        job.result()


def moves(cluster):
    masters = re.findall(r" directory\.reign\.granted .*server=backenda .*master=(\w+)", cluster.mupdate.text())
    assert masters
    return sum(a != b for a, b in itertools.pairwise(masters))


def row(frontend, service, server="backenda"):
    return next(r for r in frontend.page()["outcomes"] if (r["server"], r["service"]) == (server, service))


def partner_of(cluster, master):
    return next(member for member in cluster.members if member is not master)

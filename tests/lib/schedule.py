"""What a test can ask of the scheduler that runs it (tests/scheduler). In real time, requests have no effect."""
import concurrent.futures
import contextlib
import gc
import itertools
import os
import random
import socket
import subprocess
import sys
import threading
import types
import weakref

CONTROL_FD = -7000  # as in tests/scheduler/shared.h: the scheduler takes a write to it as a request
FIRED_FILE = "/dev/shm/scheduler/fired"
COUNTERS_FILE = "/dev/shm/scheduler/counters"
IS_ACTIVE = "ROOST_SCHEDULED" in os.environ
TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + "/"
HASHES = {}  # by the id of a living object


def request(text):
    """Returns the scheduler's answer, which is a number. A request that it refuses raises OSError."""
    return os.write(CONTROL_FD, text.encode()) if IS_ACTIVE else 0


def require_real_time(reason):
    """A test that would otherwise be skipped, or check nothing, fails under the scheduler."""
    assert not IS_ACTIVE, f"{reason}, so it cannot run under the scheduler; give it the mark real_time"


def preload(library):
    """The value of LD_PRELOAD for a process that needs LIBRARY. Without the scheduler's own library, its runs would not repeat."""
    return f"{library} {os.environ['LD_PRELOAD']}" if IS_ACTIVE else str(library)


def hash_by_first_use(self, numbers=itertools.count()):
    """Python's own hash is the address, which depends on the environment and on cached modules. It decides the order of a set."""
    if id(self) not in HASHES and HASHES.setdefault(id(self), number := next(numbers)) == number:
        weakref.finalize(self, HASHES.pop, id(self))
    return HASHES[id(self)]


def classes_of_tests():
    """Those whose objects are hashed by their address. Pytest has already hashed its plugins, which are in conftest.py."""
    modules = [module for module in sys.modules.values() if os.path.abspath(getattr(module, "__file__", None) or "/").startswith(TESTS)]
    return [value for module in modules for value in vars(module).values()
            if isinstance(value, type) and value.__module__ == module.__name__ != "conftest"
            and value.__hash__ is object.__hash__ and hasattr(value, "__weakref__")]


def begin(seed):
    """From here on, the run does not depend on how Python has loaded its modules."""
    if IS_ACTIVE:
        for kind in threading.Thread, concurrent.futures.Future, socket.socket, subprocess.Popen, *classes_of_tests():
            kind.__hash__ = hash_by_first_use
        gc.collect()
        random.seed(seed)
        request("begin")


def limit_delays_outside_windows(ms):
    """For a test whose preparation and final checks must not meet time-outs."""
    request(f"limit {ms}")


def extend(seconds):
    """For a test that takes so much virtual time that the run would count as hung."""
    request(f"extend {seconds}")


def begin_operation():
    """The search lets disks hang from this moment, when the work that the previous operation left behind is still in progress."""
    request("operation")


def fired():
    """One line for each fault that has happened in this run, or that acts during all of it. Each line begins with the fault."""
    if not IS_ACTIVE or not os.path.exists(FIRED_FILE):
        return []
    with open(FIRED_FILE) as f:
        return f.read().splitlines()


def seen(kind):
    """The names in one section of the report so far: "threads" has each PROCESS/THREAD, and "link" each "SENDER RECEIVER" of a window."""
    request("counters")
    with open(COUNTERS_FILE) as f:
        return sorted(line.rpartition(" ")[0].removeprefix(kind + " ") for line in f if line.startswith(kind + " "))


@contextlib.contextmanager
def faults(*more):
    """A window in which stalls, hangs, crashes, failing calls and cuts may happen: those of the command line, and MORE. They end with
    the window. The result's `fired` then lists the faults that have happened in it."""
    window, before = types.SimpleNamespace(fired=[]), len(fired())
    request(" ".join(["open", *more]))
    try:
        yield window
    finally:
        request("close")
        window.fired = fired()[before:]

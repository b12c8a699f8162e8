"""What every test finds: tests/lib on the path, small disks, and directories that go when it has passed."""
import contextlib
import gc
import imaplib
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from unittest import mock

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))

import schedule  # noqa: E402
import scratch  # noqa: E402
from dav import ann, bob, dav_cluster, new_dav_user  # noqa: E402, F401
from fixtures import backend, c, fronted, m, murder, port, session, team  # noqa: E402, F401
from jmap import jmap_cluster, new_user, user  # noqa: E402, F401
from roost import SEED  # noqa: E402

# No test finds the configurations of a Roost that is installed on this machine.
os.environ["ROOST_CONFIG_DIR"] = "/nonexistent/roost"
# Nor do new servers get their writers by its cores.
os.environ["ROOST_CORES"] = "2"
# New passwords get 4,096 iterations, unless a test sets password_iterations.
os.environ["ROOST_CHEAP_HASHES"] = "1"
# The children of sandboxed daemons also run under the scheduler, and count for the coverage.
os.environ.update(scratch.open_to_sandboxes("/dev/shm/scheduler", os.environ.get("TEST_COVERAGE_DIR", "")))
# By default, Python searches for reference cycles after every 700 new objects, which is a sixth of the time for collecting the tests.
gc.set_threshold(50_000)


class ScratchHooks:
    """Tells tests/lib/scratch.py who is at work, and what came of it. Registered, since a conftest's own hooks are not called for fixtures
    of the session."""

    def __init__(self):
        self.ended, self.kept = [], []
        self.threads = None  # that run when the test's own part begins

    def pytest_runtest_logstart(self, nodeid):
        scratch.owner, self.threads = nodeid, None

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        before = scratch.owner
        if fixturedef.scope != "function":
            scratch.owner = fixturedef
            scratch.failed.discard(fixturedef)  # it may have served another file before
        yield
        scratch.owner = before

    def pytest_fixture_post_finalizer(self, fixturedef):
        # It may be set up again before this test is over, with another parameter.
        if fixturedef in scratch.made or fixturedef in scratch.started:
            self.ended.append(scratch.retire(fixturedef))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self):
        self.threads = set(threading.enumerate())

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item):
        outcome = yield
        if outcome.get_result().failed:
            scratch.failed.add(item.nodeid)
            scratch.failed.update(d for defs in item._fixtureinfo.name2fixturedefs.values() for d in defs)

    def pytest_runtest_logfinish(self, nodeid):
        if nodeid in scratch.failed and self.threads is not None:
            scratch.end_threads(self.threads)
        for who in [nodeid, *self.ended]:
            self.kept.extend(scratch.end(who))
        self.ended.clear()
        scratch.owner = None

    def pytest_terminal_summary(self, terminalreporter):
        for path in self.kept:
            terminalreporter.write_line(f"kept: {path}")


def pytest_configure(config):
    if not config.pluginmanager.has_plugin("scratch-hooks"):
        config.pluginmanager.register(ScratchHooks(), "scratch-hooks")


def pytest_collection_finish():
    schedule.begin(SEED)


@pytest.fixture(scope="session", autouse=True)
def tmp_path_in_sandboxes(tmp_path_factory):
    """A test may name files in its tmp_path to a daemon that already runs. Those of scratch.directory() get no such exception."""
    os.environ.update(scratch.open_to_sandboxes(tmp_path_factory.getbasetemp()))


@pytest.fixture(scope="module", autouse=True)
def own_imaplib_commands():
    """xatom() allows a command only in the state of its first use. That must not depend on which files ran before."""
    with mock.patch.dict(imaplib.Commands):
        yield


class SmallDisk:
    """A file system of its own, of SIZE as mount understands it."""

    def __init__(self, size, parent=None):
        """PARENT: tmp_path, for a disk that the sandbox of a running daemon has to admit."""
        self.path = tempfile.mkdtemp(prefix="roost-small.", dir=parent)
        self.is_mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", self.path], capture_output=True).returncode == 0

    def __str__(self):
        return self.path

    def fill(self):
        """With the file "filler"."""
        with contextlib.suppress(OSError), open(f"{self.path}/filler", "wb", buffering=0) as filler:
            while True:
                filler.write(bytes(1 << 16))

    def resize(self, size):
        subprocess.run(["mount", "-o", f"remount,size={size}", self.path], check=True)

    def remove(self):
        """Whoever still uses it. By default it is not below pytest's own directories, which are cleaned while somebody might."""
        if self.is_mounted:
            subprocess.run(["umount", "-l", self.path], check=True)
        shutil.rmtree(self.path, ignore_errors=True)  # A daemon that still runs may write into the bare mount point.


@pytest.fixture
def small_disk():
    """A function that makes a SmallDisk; they are gone when the test is over, however it ends."""
    made = []

    def make(size, parent=None):
        if os.geteuid() != 0:
            pytest.skip("a small file system needs root")
        made.append(SmallDisk(size, parent))
        if not made[-1].is_mounted:
            pytest.skip("no file system can be mounted here")
        return made[-1]
    yield make
    for disk in made:
        disk.remove()

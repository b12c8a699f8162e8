"""What every test finds: tests/lib on the path, small disks, and directories that go when it has passed."""
import contextlib
import gc
import imaplib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from unittest import mock

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lib"))

import builds  # noqa: E402
import schedule  # noqa: E402
import scratch  # noqa: E402
from dav import ann, bob, dav_cluster, new_dav_user  # noqa: E402, F401
from fixtures import backend, c, fronted, m, murder, open_murder, port, session, site_murder, team  # noqa: E402, F401
from jmap import jmap_cluster, new_user, user  # noqa: E402, F401
from known_faults import KnownFaults  # noqa: E402
from roost import IS_RELEASED, LAYOUT, SEED  # noqa: E402

MARKS_WITH_CASES = ("smoke", "slow", "real_time", "sanitized", "threads", "older_layout")

# No test finds the configurations of a Roost that is installed on this machine.
os.environ["ROOST_CONFIG_DIR"] = "/nonexistent/roost"
# Nor do new servers get their writers by its cores.
os.environ["ROOST_CORES"] = "2"
# New passwords get 4,096 iterations, unless a test sets password_iterations.
os.environ["ROOST_CHEAP_HASHES"] = "1"
# The children of sandboxed daemons also run under the scheduler, and count for the coverage.
os.environ.update(scratch.open_to_sandboxes("/dev/shm/scheduler", os.environ.get("TEST_COVERAGE_DIR", "")))
if not schedule.IS_ACTIVE:
    os.environ["PATH"] += f":{builds.SERVERS}"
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
        report = (yield).get_result()
        if hasattr(report, "wasxfail"):  # a known fault leaves threads as a failure does, but its directories are not kept
            scratch.end_threads(self.threads)
        if report.failed:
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


class LayoutHooks:
    """Applies the mark older_layout. A shared fixture follows its file or session, and not the test that happens to use it first."""

    @staticmethod
    def layout_of(node):
        return mock.patch.object(LAYOUT, "separated", not IS_RELEASED and node.get_closest_marker("older_layout") is None)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item):
        with self.layout_of(item):
            yield

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, request):
        with self.layout_of(request.node):
            yield


def pytest_configure(config):
    if not config.pluginmanager.has_plugin("scratch-hooks"):
        config.pluginmanager.register(ScratchHooks(), "scratch-hooks")
        config.pluginmanager.register(LayoutHooks())
        config.pluginmanager.register(KnownFaults())


def pytest_addoption(parser):
    parser.addoption("--list-marks", metavar="FILE", help="write the file and the marks of each selected test to FILE, as JSON")


def pytest_sessionstart(session):
    """Under the scheduler, tests/schedule has done this."""
    if not schedule.IS_ACTIVE and (warning := builds.update_executable()):
        session.config.issue_config_time_warning(pytest.PytestWarning(warning), stacklevel=2)


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report(collector):
    """`make test` does not install a browser."""
    report = (yield).get_result()
    if report.failed and "No module named 'selenium'" in report.longreprtext:
        report.outcome, report.longrepr = "skipped", (str(collector.path), 1, "Skipped: python3-selenium is not installed")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """A mark that names cases is removed from the function's other cases."""
    collected = {item.nodeid for item in items}
    has_all_cases = not config.getoption("lf", False) and not any("[" in argument for argument in config.args)
    for item in items:
        for mark in [mark for mark in item.own_markers if mark.name in MARKS_WITH_CASES and mark.args]:
            named = {f"{item.parent.nodeid}::{item.originalname}[{case}]" for case in mark.args}
            if has_all_cases and not named <= collected:
                raise pytest.UsageError(f"the mark {mark.name} names {min(named - collected)}, which does not exist")
            if item.nodeid not in named:
                item.own_markers.remove(mark)


def pytest_collection_finish(session):
    if path := session.config.getoption("--list-marks"):
        with open(path, "w") as f:
            json.dump([(item.nodeid.partition("::")[0], [mark.name for mark in item.iter_markers()]) for item in session.items], f)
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

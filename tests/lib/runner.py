"""Runs builds, C tests and batches of Python tests on all cores for tests/run, and counts the results."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import queue
import re
import shlex
import subprocess
import sys
import threading
import time
from pathlib import Path

from builds import COVERAGE, OPTIMIZED, ROOT
from scheduled_run import PYTEST, why_unavailable

CORES = len(os.sched_getaffinity(0))
LOGS = OPTIMIZED.path / "logs"
WAITERS_PER_CORE = 3  # tests in real time wait more than they work; scheduled ones never wait
BATCH_LIMIT_S = 1500
BATCH_MARKS = ("real_time", "disk", "optimized")  # the tests of a batch agree in these


class StepFailed(Exception):
    """The rest of a part cannot run. The failure has been reported."""


@dataclasses.dataclass
class Outcome:
    passed: int = 0
    failed: int = 0
    skips: list = dataclasses.field(default_factory=list)  # the reason of each skipped test
    known_faults: list = dataclasses.field(default_factory=list)  # "TEST: HARM"

    def add(self, other):
        self.passed += other.passed
        self.failed += other.failed
        self.skips += other.skips
        self.known_faults = sorted({*self.known_faults, *other.known_faults})  # a test may run in several builds

    def counts(self):
        return {"passed": self.passed, "failed": self.failed, "skipped": len(self.skips), "known faults": len(self.known_faults)}


@dataclasses.dataclass
class Batch:
    """Files that share a pytest process, and so the fixtures of a session."""
    files: list
    marks: tuple

    def can_be_scheduled(self):
        return self.files[0].startswith(("tests/wire/", "tests/cluster/")) and "real_time" not in self.marks

    def name(self):
        return ".".join([*Path(self.files[0]).with_suffix("").parts[1:], *self.marks])

    def arguments(self, selection):
        conditions = [mark if mark in self.marks else f"not {mark}" for mark in BATCH_MARKS]
        return ["-rfEs", "-m", " and ".join([f"({selection})", *conditions] if selection else conditions), *self.files]


def candidates(folders, selection):
    """Collecting is slow, so the files that lack a mark are left out if SELECTION is only that mark."""
    paths = [ROOT / "tests" / folder for folder in folders.split()]
    if not selection.isidentifier():
        return paths
    return [file for path in paths for file in sorted(path.rglob("test_*.py")) if f"mark.{selection}".encode() in file.read_bytes()]


def make_batches(tests, max_files, depth=None):
    """TESTS are pairs of a file and marks. A batch stays within a folder; with DEPTH, only so many parts of the folder's path count.
    Expensive batches come first, so that they do not end last."""
    groups = collections.defaultdict(dict)
    for file, marks in tests:
        groups[Path(file).parent.parts[:depth], tuple(mark for mark in BATCH_MARKS if mark in marks)][file] = True
    batches = [Batch(list(files)[i:i + max_files], marks) for (_, marks), files in groups.items() for i in range(0, len(files), max_files)]
    counts = collections.Counter(file for file, _ in tests)
    return sorted(batches, key=lambda batch: (batch.files[0].startswith("tests/wire/"), -sum(counts[file] for file in batch.files)))


def pytest_skips(output):
    """The reason of each skipped test, from the summary of -rs."""
    return [reason for number, reason in re.findall(r"^SKIPPED \[(\d+)\] \S+ (.*)", output, re.M) for _ in range(int(number))]


def pytest_outcome(code, output):
    """A process that ends badly, or without totals, counts as a failure."""
    totals = re.findall(r"^(?:=+ )?(\d+ \w+.*) in [\d.]+s", output, re.M)
    found = collections.Counter({word: int(n) for n, word in re.findall(r"(\d+) (passed|failed|skipped|error|xfailed)", "".join(totals[-1:]))})
    skips = pytest_skips(output)
    skips += ["pytest has printed no reason"] * (found["skipped"] - len(skips))
    failed = max(found["failed"] + found["error"], int(code != 0 or not found))
    return Outcome(found["passed"], failed, skips, re.findall(r"^known fault: (.*)", output, re.M))


def meson_outcome(code, output):
    """Meson reports only programs that skip everything. The cases that cmocka skips are in the full log."""
    found = collections.Counter({word: int(n) for word, n in re.findall(r"^(Ok|Fail|Timeout): +(\d+)", output, re.M)})
    skipped = re.findall(r"(\w+) +SKIP ", output)
    for log in re.findall(r"^Full log written to (.*)", output, re.M):
        skipped += re.findall(r"^\[  SKIPPED \] (\w+)$", Path(log).read_text(errors="replace"), re.M)
    failed = max(found["Fail"] + found["Timeout"], int(code != 0 or not found["Ok"]))
    return Outcome(found["Ok"], failed, [f"the C test {name} cannot run here" for name in dict.fromkeys(skipped)])


def failure_report(output):
    """The output, and the ends of the daemons' logs. A reader of CI has nothing else."""
    lines = output.splitlines()
    if len(lines) > 400:
        lines[300:-100] = ["..."]
    for kept in list(dict.fromkeys(re.findall(r"^kept: (.*)", output, re.M)))[-4:]:
        for log in sorted(path for pattern in ("*.log", "*/*.log", "supervisor.out") for path in Path(kept).glob(pattern))[:10]:
            text = log.read_text(errors="replace").splitlines()
            finding = next((i for i, line in enumerate(text) if "Sanitizer" in line or "runtime error:" in line), len(text))
            lines += [f"--- {log}", *(line[:300] for line in text[finding:finding + 30] + text[-20:])]
    return "\n".join(lines)


class Runner:
    def __init__(self, memory):
        """MEMORY is the directory for the files of tests that are not about disks."""
        self.memory, self.part = memory, ""
        self.totals, self.failures = Outcome(), []
        self.lock, self.running, self.is_stopped = threading.RLock(), set(), False
        LOGS.mkdir(parents=True, exist_ok=True)

    def execute(self, name, command, **variables):
        """The exit code and the output, which is also kept in LOGS."""
        log = LOGS / f"{self.part}.{name}.log"
        with self.lock:
            if self.is_stopped:
                raise StepFailed
            with open(log, "w") as out:
                print("$", shlex.join([*(f"{key}={value}" for key, value in variables.items()), *map(str, command)]), file=out, flush=True)
                process = subprocess.Popen(command, cwd=ROOT, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
            self.running.add(process)
        code = process.wait()
        with self.lock:
            self.running.remove(process)
        return code, log.read_text(errors="replace")

    def stop(self):
        with self.lock:
            self.is_stopped = True
            for process in self.running:
                process.terminate()

    def record(self, name, output, outcome):
        with self.lock:
            self.totals.add(outcome)
            if outcome.failed:
                self.failures += re.findall(r"^(?:FAILED|ERROR) tests/.*", output, re.M) or [f"FAILED {self.part}: {name}"]
                print(f"FAILED: {name}\n{failure_report(output)}")

    def step(self, name, command, **variables):
        """The output of a command that must succeed."""
        code, output = self.execute(name, command, **variables)
        if code != 0:
            self.record(name, output, Outcome(failed=1))
            raise StepFailed
        return output

    def build(self, build, *targets):
        for command in build.commands(*targets):
            self.step(build.name, command)

    def c_tests(self, build, *selection):
        code, output = self.execute("c-tests", ["meson", "test", "-C", build.path, "--no-rebuild", "--print-errorlogs", f"--num-processes={CORES}",
                                                *selection], TMPDIR=self.memory)
        outcome = meson_outcome(code, output)
        with self.lock:
            self.record(f"C tests of {build.name}", re.sub(r"(?m)^.* OK +[\d.]+s\n", "", output), outcome)
            print(f"  C tests: {outcome.passed} passed, {outcome.failed} failed")

    def python_tests(self, build, folders, selection="", real_time=False, max_files=8, depth=None, waiters=CORES * WAITERS_PER_CORE):
        """Runs the tests of FOLDERS that have the marks SELECTION: first those under the scheduler, and then those in real time."""
        listing = LOGS / f"{self.part}.json"
        self.step("collect", [*PYTEST, "-q", "--collect-only", f"--list-marks={listing}", "-m", selection, *candidates(folders, selection)],
                  ROOST=str(build.executable))
        batches = make_batches(json.loads(listing.read_text()), max_files, depth)
        scheduled = [] if real_time else [batch for batch in batches if batch.can_be_scheduled()]
        if scheduled and (reason := why_unavailable()):
            print(f"  The tests run in real time, without the scheduler's faults: {reason}")
            scheduled = []
        lanes = [["tests/schedule", "--slot", str(slot), "--"] for slot in range(CORES)]
        self.run_batches(scheduled, lanes, build, selection)
        self.run_batches([batch for batch in batches if batch not in scheduled], [PYTEST] * waiters, build, selection)

    def run_batches(self, batches, lanes, build, selection):
        """Each of the LANES is a command that runs one batch at a time."""
        waiting = queue.SimpleQueue()
        for batch in itertools.chain(batches, [None] * len(lanes)):
            waiting.put(batch)

        def run_lane(command):
            for batch in iter(waiting.get, None):
                self.run_batch(batch, command, OPTIMIZED if build is COVERAGE and "optimized" in batch.marks else build, selection)
        with concurrent.futures.ThreadPoolExecutor(len(lanes)) as pool:
            list(pool.map(run_lane, lanes))

    def run_batch(self, batch, command, build, selection):
        began = time.monotonic()
        limit = ["timeout", "--signal=ABRT", "--kill-after=10", str(BATCH_LIMIT_S)]  # at this signal, pytest reports where it hangs
        place = {} if "disk" in batch.marks else {"TMPDIR": self.memory}
        code, output = self.execute(batch.name(), [*limit, *command, *batch.arguments(selection)], ROOST=str(build.executable), **place)
        outcome = pytest_outcome(code, output)
        with self.lock:
            self.record(batch.name(), output, outcome)
            more = f" and {len(batch.files) - 1} more" if batch.files[1:] else ""
            print(f"  {batch.files[0]}{more}:", *(f"{n} {word}," for word, n in outcome.counts().items() if n), f"{time.monotonic() - began:.0f} s")

    def run_part(self, name, function):
        self.part, began = name, time.monotonic()
        for log in LOGS.glob(f"{name}.*"):
            log.unlink()
        print(f"{name}: {function.__doc__}")
        with contextlib.suppress(StepFailed):
            function(self)
        print(f"{name}: ended after {time.monotonic() - began:.0f} s\n")
        if self.is_stopped:
            sys.exit("The tests were interrupted.")

    def print_totals(self):
        for reason, number in collections.Counter(self.totals.skips).most_common():
            print(f"skipped {number}: {reason}")
        for fault in self.totals.known_faults:
            print(f"known fault: {fault}")
        for line in self.failures:
            print(line)
        print(f"known faults: {len(self.totals.known_faults)}")
        print(f"{self.totals.passed} passed, {self.totals.failed} failed, {len(self.totals.skips)} skipped")

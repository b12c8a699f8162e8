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
import typing
from pathlib import Path

from builds import COVERAGE, OPTIMIZED, ROOT
from scheduled_run import PYTEST, why_unavailable

CORES = len(os.sched_getaffinity(0))
LOGS = OPTIMIZED.path / "logs"
WAITERS_PER_CORE = 3  # tests in real time wait more than they work; scheduled ones never wait
BATCH_LIMIT_S = 1500
LARGE_LIMIT_S = 3600
NOTHING_SELECTED = 5  # pytest's exit code
PASSED_C_TEST = re.compile(r"^.* OK +[\d.]+s\n", re.M)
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


def exit_outcome(code, output):
    return Outcome(passed=int(code == 0), failed=int(code != 0))


@dataclasses.dataclass
class Job:
    """A command that runs tests. The release check stores the outcome of each job."""
    name: str
    command: list
    uses: list  # patterns of the files that it tests with. digests.py adds the product, and the files that these use
    outcome_of: typing.Callable = exit_outcome  # takes the exit code and the output
    is_scheduled: bool = False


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
    """The names of the test files in FOLDERS. Collecting is slow, so the files that lack a mark are left out if SELECTION is only that mark."""
    files = [file for folder in folders.split() for file in sorted((ROOT / "tests" / folder).rglob("test_*.py"))]
    if selection.isidentifier():
        files = [file for file in files if f"mark.{selection}".encode() in file.read_bytes()]
    return [str(file.relative_to(ROOT)) for file in files]


def with_limit(seconds):
    """The beginning of a command. At this signal, pytest reports where it hangs."""
    return ["timeout", "--signal=ABRT", "--kill-after=10", str(seconds)]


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
    def __init__(self, memory, logs=LOGS):
        """MEMORY is the directory for the files of tests that are not about disks."""
        self.memory, self.logs, self.part = memory, logs, ""
        self.totals, self.failures = Outcome(), []
        self.lock, self.running, self.is_stopped = threading.RLock(), set(), False
        logs.mkdir(parents=True, exist_ok=True)

    def execute(self, name, command, **variables):
        """The exit code and the output, which is also kept in the logs."""
        log = self.logs / f"{self.part}.{name}.log"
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
                print(f"FAILED: {name}\n{failure_report(PASSED_C_TEST.sub('', output))}")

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

    def run_job(self, job, prefix=(), lanes=1, **variables):
        """Returns the outcome. PREFIX precedes the command, and chooses its lane and its time limit. LANES is the number of concurrent jobs."""
        code, output = self.execute(job.name, [*prefix, *job.command], **variables)
        outcome = job.outcome_of(code, output)
        self.record(job.name, output, outcome)
        return outcome

    def c_tests(self, build, folders, *selection):
        """FOLDERS have the sources of the tests that meson selects."""
        command = ["meson", "test", "-C", build.path, "--no-rebuild", "--print-errorlogs", f"--num-processes={CORES}", *selection]
        outcome = self.run_job(Job("c-tests", command, [f"tests/{folder}/*" for folder in folders.split()], meson_outcome), TMPDIR=self.memory)
        print(f"  C tests: {outcome.passed} passed, {outcome.failed} failed")

    def has_scheduler(self):
        """Its absence counts as a skipped test."""
        if reason := why_unavailable():
            self.record("scheduler", "", Outcome(skips=[f"the tests run in real time, without the scheduler's faults: {reason}"]))
        return not reason

    def files_of(self, folders, selection):
        return candidates(folders, selection)

    def collect(self, build, files, selection):
        """Pairs of a file and marks. A file that skips itself while it is imported is in no batch, so it is counted here."""
        listing = self.logs / f"{self.part}.json"
        code, output = self.execute("collect", [*PYTEST, "-q", "-rEs", "--collect-only", f"--list-marks={listing}", "-m", selection, *files],
                                    ROOST=str(build.executable))
        has_failed = code not in (0, NOTHING_SELECTED)
        self.record("collect", output, Outcome(failed=int(has_failed), skips=pytest_skips(output)))
        if has_failed:
            raise StepFailed
        return json.loads(listing.read_text())

    def python_tests(self, build, folders, selection="", real_time=False, max_files=8, depth=None, waiters=CORES * WAITERS_PER_CORE, is_large=False):
        """Runs the tests of FOLDERS that have the marks SELECTION: first those under the scheduler, and then those in real time.
        Large tests get more time, and keep their files on the disk."""
        files = self.files_of(folders, selection)
        if not files:
            return
        batches = make_batches(self.collect(build, files, selection), max_files, depth)
        scheduled = [] if real_time else [batch for batch in batches if batch.can_be_scheduled()]
        if scheduled and not self.has_scheduler():
            scheduled = []
        lanes = [["tests/schedule", "--slot", str(slot), "--"] for slot in range(CORES)]
        self.run_batches(scheduled, lanes, build, selection, is_large)
        self.run_batches([batch for batch in batches if batch not in scheduled], [PYTEST] * waiters, build, selection, is_large)

    def run_batches(self, batches, lanes, build, selection, is_large):
        """Each of the LANES is a command that runs one batch at a time."""
        waiting = queue.SimpleQueue()
        for batch in itertools.chain(batches, [None] * len(lanes)):
            waiting.put(batch)

        def run_batch(batch, command):
            began = time.monotonic()
            executable = (OPTIMIZED if build is COVERAGE and "optimized" in batch.marks else build).executable
            place = {} if is_large or "disk" in batch.marks else {"TMPDIR": self.memory}
            prefix = [*with_limit(LARGE_LIMIT_S if is_large else BATCH_LIMIT_S), *command]
            job = Job(batch.name(), batch.arguments(selection), batch.files, pytest_outcome, is_scheduled=command is not PYTEST)
            outcome = self.run_job(job, prefix, min(len(lanes), len(batches)), ROOST=str(executable), **place)
            more = f" and {len(batch.files) - 1} more" if batch.files[1:] else ""
            with self.lock:
                print(f"  {batch.files[0]}{more}:", *(f"{n} {word}," for word, n in outcome.counts().items() if n), f"{time.monotonic() - began:.0f} s")

        def run_lane(command):
            for batch in iter(waiting.get, None):
                run_batch(batch, command)
        with concurrent.futures.ThreadPoolExecutor(len(lanes)) as pool:
            list(pool.map(run_lane, lanes))

    def run_part(self, name, function):
        self.part, began = name, time.monotonic()
        for log in self.logs.glob(f"{name}.*"):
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

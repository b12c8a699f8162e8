"""Runs pytest under the scheduler (tests/scheduler), and reads the scheduler's report."""
import dataclasses
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

import roost

ROOT, ROOST = pathlib.Path(roost.ROOT).resolve(), pathlib.Path(roost.ROOST).resolve()
NOT_PERMITTED = 77  # the scheduler's exit code
PYTEST = [sys.executable, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", f"--rootdir={ROOT}"]
# Variables such as USER and LANG change the calls that Python and the C library make, and with them the schedule. So a run inherits few.
INHERITED = re.compile(r"(ROOST|TEST)_.*|.*SAN_OPTIONS|PYTEST_ADDOPTS|PYTHONPATH|SEED|TMPDIR")
FIXED = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/nonexistent", "LANG": "C.UTF-8",
         "PYTHONHASHSEED": "0", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}


def find_scheduler():
    """The one in the build of $ROOST. A build with a sanitizer or without tests has none, and uses that of the optimized build."""
    candidates = (build / "tests/scheduler/scheduler" for build in (ROOST.parents[1], ROOT / "build"))
    return next((str(path) for path in candidates if path.exists()), None)


def why_unavailable():
    """None if the scheduler works here."""
    if (scheduler := find_scheduler()) is None:
        return "the scheduler is not built; `make test` builds it on x86-64"
    probe = subprocess.run([scheduler, "--", "cat", "/dev/null"], capture_output=True, text=True)
    assert probe.returncode in (0, NOT_PERMITTED), probe.stderr
    return probe.stderr.strip() if probe.returncode else None


@dataclasses.dataclass
class Result:
    code: int
    output: str
    report: dict  # the scheduler's counters by name, such as "steps backend:backenda1/writer"

    def section(self, kind):
        """The counters of one kind, without that prefix."""
        return {name.removeprefix(kind + " "): value for name, value in self.report.items() if name.startswith(kind + " ")}

    def has_met(self, fault):
        """Whether FAULT has happened. One that acts from a fixed moment is announced even if it names no thread or connection."""
        is_announced = any(line.split()[0] == fault for line in self.section("fired"))
        return is_announced and (not fault.startswith(("slow,", "hang,", "delay,")) or fault in self.section("matched"))


@dataclasses.dataclass(frozen=True)
class Run:
    tests: tuple  # pytest's arguments
    seed: int = 1
    faults: tuple = ()
    variables: tuple = ()  # NAME=VALUE for the tests

    def options(self):
        return ["--seed", str(self.seed), *(word for fault in self.faults for word in ("--fault", fault))]

    def replay_command(self):
        executable = os.path.relpath(ROOST, ROOT) if ROOST.is_relative_to(ROOT) else str(ROOST)
        return shlex.join([*([] if executable == "build/src/roost" else [f"ROOST={executable}"]), *self.variables, "tests/schedule", *self.options(), "--", *self.tests])

    def environment(self):
        inherited = {name: value for name, value in os.environ.items() if INHERITED.fullmatch(name)}
        values = {**inherited, **FIXED, "ROOST": str(ROOST), "ROOST_SEED": str(self.seed)}
        return values | dict(variable.split("=", 1) for variable in self.variables)

    def in_real_time(self):
        return subprocess.run([*PYTEST, *self.tests], env=self.environment()).returncode

    def execute(self, *options, capture=True):
        """OPTIONS are the scheduler's."""
        environment = self.environment()
        environment["ASAN_OPTIONS"] = environment.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # the leak check needs ptrace itself
        with tempfile.NamedTemporaryFile("r", prefix="roost-report.") as report:
            done = subprocess.run([find_scheduler(), *self.options(), "--report", report.name, *options, "--", *PYTEST, *self.tests], env=environment,
                                  stdout=subprocess.PIPE if capture else None, stderr=subprocess.STDOUT, text=True, errors="replace")
            counters = (line.rsplit(" ", 1) for line in report)
            return Result(done.returncode, done.stdout or "", {name: int(value) for name, value in counters})

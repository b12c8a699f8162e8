"""The mark known_fault accepts only the test's own failed assertion, and is the only kind of expected failure."""
import os
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from builds import ROOT
from project import fail_on, read, tracked
from runner import Outcome, Runner, pytest_outcome
from scheduled_run import PYTEST, why_unavailable

HELPERS = """
def check(): assert False
def start(): check()
"""
TESTS = """
import pytest, helpers
pytestmark = pytest.mark.known_fault("A message is lost.")
@pytest.fixture
def broken(): assert False
def test_assertion(): assert False
def test_helper(): helpers.check()
def test_nothing_raised():
    with pytest.raises(OSError): pass
def test_repaired(): pass
def test_fixture(broken): assert False
def test_exception(): raise OSError
def test_start(): helpers.start()
"""


def run_tests(folder, text, *arguments, command=PYTEST):
    (folder / "helpers.py").write_text(HELPERS)
    (folder / "test_marked.py").write_text(text)
    options = ["-c", ROOT / "pytest.ini", "-p", "conftest", "-rfEs", *arguments]
    return subprocess.run([*command, *options, folder / "test_marked.py"], env=os.environ | {"PYTHONPATH": str(ROOT / "tests")}, capture_output=True, text=True)


def test_only_an_assertion_of_the_test_is_expected(tmp_path):
    done = run_tests(tmp_path, TESTS)
    outcome = pytest_outcome(done.returncode, done.stdout)
    assert [line.partition("::")[2] for line in outcome.known_faults] == [f"test_{name}: A message is lost." for name in ("assertion", "helper", "nothing_raised")]
    assert set(re.findall(r"(?m)^(?:FAILED|ERROR) \S*::test_(\w+)", done.stdout)) == {"repaired", "fixture", "exception", "start"}
    assert (outcome.passed, outcome.failed, outcome.skips) == (0, 4, [])


def test_a_known_fault_alone_is_no_failure_under_the_scheduler():
    if reason := why_unavailable():
        pytest.skip(reason)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:  # the scheduler has its own /dev/shm
        done = run_tests(Path(folder), TESTS, "-k", "test_assertion", command=[ROOT / "tests/schedule", "--"])
    outcome = pytest_outcome(done.returncode, done.stdout)
    assert len(outcome.known_faults) == 1 and outcome == Outcome(known_faults=outcome.known_faults), done.stdout


def test_known_faults_are_listed_once_before_the_totals(tmp_path, capsys):
    run = Runner(tmp_path, tmp_path)
    for build in "optimized", "sanitized":
        run.record(build, "", Outcome(passed=2, known_faults=["test_it: A message is lost."]))
    run.print_totals()
    assert capsys.readouterr().out == "known fault: test_it: A message is lost.\nknown faults: 1\n4 passed, 0 failed, 0 skipped\n"


@pytest.mark.parametrize("arguments", ["", '("lost")'])
def test_the_mark_needs_a_sentence(tmp_path, arguments):
    done = run_tests(tmp_path, f"import pytest\n@pytest.mark.known_fault{arguments}\ndef test_it(): assert False\n")
    assert done.returncode != 0 and "a complete sentence about the harm" in done.stderr


def test_there_is_no_other_expected_failure():
    others = re.compile(r"(?<!\")\b(xfail|expectedFailure|should_fail|expected_fail)\b|(?<=add_marker\(\")xfail")
    names = [name for name in tracked("tests/*") if name.endswith((".py", "meson.build")) and name != "tests/lint/test_known_faults.py"]
    fail_on([f"{name}: use the mark known_fault instead of {found[0]}" for name in names if (found := others.search(read(name)))])

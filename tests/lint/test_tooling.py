"""The tools that build and run the tests lose no test, hide no failure, and report a stale executable."""
import collections
import os
import subprocess

import pytest

from builds import ROOT, staleness
from project import fail_on, tracked
from runner import make_batches, pytest_outcome

pytestmark = pytest.mark.smoke


def test_the_names_of_test_files_are_unique():
    names = collections.Counter(os.path.basename(path) for path in tracked("tests/*") if path.endswith(".py"))
    fail_on([f"pytest cannot import two files named {name}" for name, count in names.items() if count > 1 and name.startswith("test_")])


def test_each_test_is_in_one_batch():
    files = [path for path in tracked("tests/wire/*") if path.endswith(".py")]
    tests = [(file, ()) for file in files] + [(file, ("real_time",)) for file in files[::7]]
    batches = make_batches(tests * 2, max_files=3)
    assert sorted((file, batch.marks) for batch in batches for file in batch.files) == sorted(tests)
    assert all(batch.can_be_scheduled() == (not batch.marks) for batch in batches)


@pytest.mark.parametrize("code, output, passed, failed", [
    (0, "3 passed, 1 skipped, 9 deselected in 61.00s (0:01:01)", 3, 0),
    (1, "7 passed in 1.00s\n1 failed, 2 passed, 2 errors in 0.50s", 2, 3),
    (134, "3 passed in 1.00s", 3, 1),
    (0, "...", 0, 1),
])
def test_a_batch_passes_only_with_totals_and_status_0(code, output, passed, failed):
    assert pytest_outcome(code, output).counts().items() >= {"passed": passed, "failed": failed}.items()


def test_a_stale_executable_is_reported(tmp_path):
    executable, source = tmp_path / "roost", tmp_path / "a.c"
    source.touch()
    assert "does not exist" in staleness(executable, tmp_path)
    executable.touch()
    assert staleness(executable, tmp_path) is None
    os.utime(executable, (1, 1))
    assert f"older than {source}" in staleness(executable, tmp_path)


def test_sources_with_the_same_private_variable_are_compiled_apart(tmp_path):
    """A compiler would silently merge the two variables."""
    def group(variables, *outputs):
        (tmp_path / "a.c").write_text("static int counter;\n")
        (tmp_path / "b.c").write_text(f"static int {variables};\n")
        subprocess.run([ROOT / "src/group-sources", *outputs, "--", "a.c", "b.c"], cwd=tmp_path, check=True)
        return [(tmp_path / name).read_text().count("#include") for name in outputs]
    assert group("other", "0.c", "1.c") == [2, 0]
    for variables in "counter", "counter, other", "other = 1, counter, last[2]":
        assert group(variables, "0.c", "1.c") == [1, 1]
    with pytest.raises(subprocess.CalledProcessError):
        group("counter", "0.c")

"""CI runs every test that the table of guards in docs/internals/testing.md names."""
import ast
import os
import re

import pytest

from project import fail_on, read, tracked

OUTSIDE_CI = "slow", "real_time", "skip", "xfail", "known_fault"


def listed_guards():
    """Pairs of a file's name and a test's name, which may be empty."""
    section = read("docs/internals/testing.md").partition("\n## Guards\n")[2].partition("\n## ")[0]
    rows = [line for line in section.splitlines() if line.startswith("| ")][1:]
    guards = [re.findall(r"`(test_\w+\.(?:py|c))(?:::(\w+))?`", row) for row in rows]
    assert guards and all(guards), "each row must name a guard"
    return [guard for row in guards for guard in row]


def marks_of_all_cases(expressions):
    """The names of the marks in these decorators, or in this value of pytestmark."""
    texts = [ast.unparse(mark) for expression in expressions for mark in getattr(expression, "elts", [expression])]
    return {found[1] for text in texts if (found := re.fullmatch(r"pytest\.mark\.(\w+)(\(.*\))?", text)) and not names_cases(*found.groups())}


def names_cases(mark, arguments):
    return mark in ("smoke", "slow", "real_time") and arguments not in (None, "()")


def runs_in_ci(source):
    """Whether each test of a Python file does, by its name. The mark smoke overrides slow and real_time."""
    body = ast.parse(source).body
    of_file = marks_of_all_cases(node.value for node in body if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "pytestmark")
    tests = [node for node in body if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")]
    marks = {test.name: of_file | marks_of_all_cases(test.decorator_list) for test in tests}
    return {name: not (own - {"slow", "real_time"} if "smoke" in own else own).intersection(OUTSIDE_CI) for name, own in marks.items()}


def problems_of(file, name):
    folders = ("tests/unit/",) if file.endswith(".c") else ("tests/wire/", "tests/cluster/")
    path = next((path for path in tracked("tests/*") if path.startswith(folders) and os.path.basename(path) == file), None)
    if path is None:
        return [f"{file} is not in {' or '.join(folders)}"]
    if file.endswith(".c"):
        row = f"'{file.removeprefix('test_').removesuffix('.c')}':"
        return [] if row in read(os.path.dirname(path) + "/meson.build") else [f"{path} is not built"]
    tests = runs_in_ci(read(path))
    if name and name not in tests:
        return [f"{path} has no {name}"]
    return [f"{path}::{test} has a mark that keeps it out of CI" for test, runs in tests.items() if not runs and name in ("", test)]


def test_every_guard_runs_in_ci():
    fail_on([problem for guard in listed_guards() for problem in problems_of(*guard)])


@pytest.mark.parametrize("before, runs", [
    ("", True), ("@pytest.mark.slow", False), ("@pytest.mark.slow('large')", True), ("@pytest.mark.known_fault('It loses mail.')", False),
    ("pytestmark = pytest.mark.slow", False), ("pytestmark = [pytest.mark.sanitized, pytest.mark.real_time]", False),
    ("pytestmark = pytest.mark.real_time\n@pytest.mark.smoke", True)])
def test_the_marks_of_a_test_and_of_its_file_count(before, runs):
    assert runs_in_ci(f"{before}\ndef test_it(): pass") == {"test_it": runs}

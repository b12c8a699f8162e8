#!/usr/bin/python3
"""Reads tests/plan and tests/short, for tests/explore, the tools in tests/coverage and, as a command, tests/run-all:

    plan.py SECTION...  prints the tests that these sections of tests/plan name, with their paths
    plan.py --short     prints the Python tests of `make test`, each after the name of its group
    plan.py --check     reports the lines of both files that name no test
"""
import collections
import functools
import pathlib
import re
import sys

from project import TOP

ROOT = pathlib.Path(TOP)
FOLDERS = ["lint", "interop", "cluster", "wire", "scheduler"]


@functools.cache
def sections_of(path: str) -> dict[str, list[str]]:
    """The lines below each [NAME], without comments."""
    sections: dict[str, list[str]] = {}
    for line in (ROOT / path).read_text().splitlines():
        if line.startswith("["):
            entries = sections.setdefault(line.strip("[]"), [])
        elif line and not line.startswith("#"):
            entries.append(line)
    return sections


@functools.cache
def all_files() -> list[str]:
    return [str(path.relative_to(ROOT)) for folder in FOLDERS for path in sorted((ROOT / "tests" / folder).rglob("test_*.py"))]


@functools.cache
def functions_of(file: str) -> list[str]:
    return re.findall(r"^def (test_\w+)", (ROOT / file).read_text(), re.MULTILINE)


def file_of(test: str) -> str:
    return test.partition("::")[0]


def function_of(test: str) -> str:
    return test.partition("::")[2].partition("[")[0]


def includes(entry: str, test: str) -> bool:
    """ENTRY is a file, a function or one case of a function."""
    return test == entry or test.startswith((f"{entry}::", f"{entry}["))


def expand(entry: str) -> list[str]:
    """The files or tests that a line names, with their paths."""
    name, function = file_of(entry), function_of(entry)
    files = [file for file in all_files() if file.endswith(f"/{name}") or file.startswith(f"tests/{name}/")]
    return [file + entry.removeprefix(name) for file in files if not function or function in functions_of(file)]


@functools.cache
def section(*names: str) -> list[str]:
    return [test for name in names for entry in sections_of("tests/plan")[name] for test in expand(entry)]


def is_scheduled(test: str) -> bool:
    """Whether `make test-all` runs it under the scheduler."""
    return test.startswith("tests/cluster/") and file_of(test) not in section("real-time", "partly-real-time")


def is_scheduled_in_core(test: str) -> bool:
    """Whether `make test` runs this test of [core] under the scheduler."""
    return is_scheduled(test) or test.startswith("tests/wire/")


def group_of(test: str, under_scheduler: bool) -> str:
    """The tests of a group share one pytest process."""
    return ("scheduled-" if under_scheduler else "") + "-".join(file_of(test).split("/")[1:-1])


def short_groups() -> dict[str, list[str]]:
    """The Python tests of `make test`. The groups with most files come first, because they tend to take longest."""
    chosen = [test for entry in sections_of("tests/short")["tests"] for test in expand(entry)]
    groups = collections.defaultdict(set)
    for test in section("core"):
        groups[group_of(test, is_scheduled_in_core(test))].add(test)
    for test in chosen:
        groups[group_of(test, True)].add(test)
    by_size = sorted(groups.items(), key=lambda group: -len({file_of(test) for test in group[1]}))
    return {name: in_order(tests) for name, tests in by_size}


def in_order(tests: set[str]) -> list[str]:
    """As in their files, and without those that another of them includes."""
    def position(test: str) -> tuple[str, int, str]:
        return file_of(test), ["", *functions_of(file_of(test))].index(function_of(test)), test
    return sorted((test for test in tests if not any(includes(other, test) for other in tests - {test})), key=position)


def program_exists(target: str) -> bool:
    path = ROOT / target
    return any(path.parent.rglob(f"{path.name}.c"))


def problems() -> list[str]:
    plan, short = sections_of("tests/plan"), sections_of("tests/short")
    missing = [("tests/plan", entry) for entries in plan.values() for entry in entries if not expand(entry)]
    missing += [("tests/short", entry) for entry in short["tests"] if not expand(entry)]
    missing += [("tests/short", target) for target in short["programs"] if not program_exists(target)]
    return [f"{path} lists {entry}, which does not exist. Correct or remove that line." for path, entry in missing]


def main() -> None:
    if sys.argv[1:] == ["--short"]:
        lines = [f"{name} {test}" for name, tests in short_groups().items() for test in tests]
    elif sys.argv[1:] == ["--check"]:
        sys.exit("\n".join(problems()) or 0)
    else:
        lines = section(*sys.argv[1:])
    print(*lines, sep="\n")


if __name__ == "__main__":
    main()

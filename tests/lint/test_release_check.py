"""The release check omits no test, repeats only what is not green, and accepts no result for other files."""
import ast
import itertools
import os
import re
import subprocess
import threading

import pytest

import parts
from builds import OPTIMIZED, ROOT
from digests import Tree, matching
from project import fail_on, read, tracked
from release_check import Part, ReleaseCheck, Survey, load, save
from release_parts import PARTS, reported_outcome
from runner import PYTEST, Job, Outcome, meson_outcome, pytest_outcome

FILES = {
    ".gitignore": "/build/\n__pycache__\n", "CHANGES": "", "src/a.c": "", "pages/used.md": "", "pages/other.md": "",
    "tests/expected-skips": "# A comment.\nsecond | no tape drive | Nobody has one.\n",
    "tests/conftest.py": "import shared", "tests/lib/shared.py": "", "tests/lib/shim.c": "",
    "tests/lib/helper.py": '"""See other.md."""\nPAGE = "used.md"', "tests/unit/test_c.c": "",
    "tests/a/test_a.py": "from helper import PAGE", "tests/a/test_b.py": 'OTHER = "test_c"', "tests/a/test_c.py": "", "tests/a/test_d.py": 'PAGES = "*.md"',
}


class Project:
    """Its parts have jobs of shell commands. The job NAME uses tests/a/test_NAME.py, and notes each run."""

    def __init__(self, root):
        self.root, self.scripts = root, {}
        for name, text in FILES.items():
            self.write(name, text)
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm a", shell=True, cwd=root, check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def prints(self, job, output):
        """This changes no input of the job."""
        self.write(f"build/{job}", output)

    def part(self, name, jobs):
        def function(run):
            for job in jobs:
                script = f"cd {self.root}; printf {job} >>build/ran; {self.scripts.get(job, ':')}; cat build/{job} || echo 1 passed in 1s"
                run.run_job(Job(job, ["sh", "-c", script], [f"tests/a/test_{job}.py"], pytest_outcome))
        return Part(name, function)

    def new_check(self):
        return ReleaseCheck(self.root, [self.part("first", "ac"), self.part("second", "d")])

    def run(self):
        """The jobs that have run."""
        self.write("build/ran", "")
        check = self.new_check()
        for name in check.parts:
            check.check_part(name)
        return (self.root / "build/ran").read_text()

    def states(self):
        check = self.new_check()
        states = [check.state_of(name) for name in check.parts]
        assert check.print_table() == (set(states) == {"green"})
        return states


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_only_jobs_that_are_not_green_are_repeated(project, capsys):
    assert project.states() == ["not run", "not run"]
    project.prints("c", "1 failed in 1s")
    assert project.run() == "acd" and project.states() == ["FAILED", "green"]
    assert project.run() == "c"
    project.prints("c", "2 passed in 1s")
    assert project.run() == "c" and project.states() == ["green", "green"]
    assert project.run() == ""
    assert load(project.root / "build/release-check/parts/first").outcome == Outcome(passed=3)
    assert (project.root / "build/release-check/failures.log").read_text().count("first: c\n") == 2
    project.new_check().print_table()
    assert re.search(r"(?m)^first +green .* earlier failures with the same files: 2$", capsys.readouterr().out)


def test_an_interrupted_part_continues(project):
    pipe = project.root / "build/pipe"
    project.write("build/ran", "")
    os.mkfifo(pipe)
    project.scripts["c"] = "if [ -p build/pipe ]; then echo >build/pipe; exec sleep 600; fi"
    check = project.new_check()

    def interrupt():
        pipe.read_text()
        check.stop()
    threading.Thread(target=interrupt).start()
    with pytest.raises(SystemExit):
        check.check_part("first")
    assert project.states() == ["unfinished", "not run"]
    pipe.unlink()
    assert project.run() == "cd" and project.states() == ["green", "green"]


@pytest.mark.parametrize("name, repeated", [
    ("src/a.c", "acd"), ("src/new.c", "acd"), ("unknown/file", "acd"), ("tests/lib/shared.py", "acd"), ("tests/lib/shim.c", "acd"),
    ("tests/lib/helper.py", "a"), ("tests/a/test_c.py", "c"), ("pages/used.md", "ad"), ("pages/other.md", "d"),
    ("CHANGES", ""), ("tests/unit/test_c.c", ""), ("tests/a/test_b.py", ""),
])
def test_an_uncommitted_change_outdates_the_results_that_depend_on_it(project, name, repeated):
    project.run()
    project.write(name, FILES.get(name, "") + "\n# changed\n")
    assert project.states() == ["outdated" if set(jobs) & set(repeated) else "green" for jobs in ("ac", "d")]
    assert project.run() == repeated and project.states() == ["green", "green"]


def test_a_test_depends_on_the_tests_that_it_names(project):
    assert "tests/a/test_c.py" in Tree(project.root).inputs(["tests/a/test_b.py"])


def test_a_result_is_void_if_a_file_changes_during_the_run(project):
    project.scripts["d"] = "[ -e build/edited ] || echo >src/a.c; touch build/edited"
    project.run()
    project.write("src/a.c", "")
    assert project.states() == ["green", "unfinished"]
    assert project.run() == "d"


def test_a_skip_fails_unless_it_is_explained_for_that_part(project, capsys):
    for job in "cd":
        project.prints(job, "SKIPPED [2] tests/a/test.py:1: no tape drive\n2 skipped in 1s")
    assert project.run() == "acd" and project.states() == ["FAILED", "green"]
    assert "first: 2 skipped, which tests/expected-skips does not explain: no tape drive" in capsys.readouterr().out
    assert project.run() == "c"
    project.write("tests/expected-skips", "* | no tape drive | Nobody has one.\n")
    assert project.states() == ["green", "green"]


def test_a_part_without_tests_is_not_green(project):
    check = ReleaseCheck(project.root, [project.part("empty", "")])
    check.check_part("empty")
    assert check.state_of("empty") == "FAILED"


def test_the_table_shows_known_faults_and_long_parts(project, capsys):
    project.prints("d", "known fault: test_d: Mail is lost.\n3 passed, 1 xfailed in 1s")
    project.run()
    path = project.root / "build/release-check/parts/second"
    result = load(path)
    result.seconds = 31 * 60
    save(path, result)
    assert project.states() == ["green", "green"]
    output = capsys.readouterr().out
    assert "known fault: test_d: Mail is lost.\n" in output
    assert re.search(r"\nsecond +green +3 +0 +0 +1 +31.0 +\w{9} +over 30 minutes\n", output)
    assert reported_outcome(0, f"more output\n{result.to_json()}\n") == result.outcome


def test_skips_of_c_tests_and_of_complete_files_are_counted(project):
    project.write("log", "[  SKIPPED ] a_case\n[  SKIPPED ] 1 test(s), listed below:\n[  SKIPPED ] a_case\n")
    output = f"1/2 roost:fuzz / a_target  SKIP  0.1s\nOk: 1\nFull log written to {project.root}/log\n"
    assert meson_outcome(0, output) == Outcome(1, 0, [f"the C test {name} cannot run here" for name in ("a_target", "a_case")])
    project.write("test_whole.py", 'import pytest\npytest.skip("no tape drive", allow_module_level=True)')
    check = project.new_check()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(ROOT / "tests"))
        patch.setattr("runner.PYTEST", [*PYTEST, "--noconftest", "-p", "conftest"])
        assert check.collect(OPTIMIZED, [project.root / "test_whole.py"], "") == []
    assert check.totals == Outcome(skips=["no tape drive"])


def test_the_absence_of_the_scheduler_is_a_skip(project, monkeypatch):
    monkeypatch.setattr("runner.why_unavailable", lambda: "no ptrace")
    check = project.new_check()
    assert not check.has_scheduler() and not check.is_green("first", check.totals)


@pytest.fixture(scope="module")
def surveys():
    """The release check measures no coverage, but `make test-all`, which runs these tests, does."""
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("TEST_COVERAGE_DIR", raising=False)
        yield [Survey(part) for part in PARTS]


def python_selections(surveys):
    return {(build, selection, file) for survey in surveys for build, selection, files in survey.python_selections for file in files}


def is_selected(selection, marks):
    names = {node.id: node.id in marks for node in ast.walk(ast.parse(selection)) if isinstance(node, ast.Name)}
    return eval(selection or "True", names)


def test_every_test_file_runs_whatever_its_marks(surveys):
    selections = {name: set() for name in matching(tracked("tests/*"), ["*/test_*.py", "*_test.py"])}
    for build, selection, file in python_selections(surveys):
        if build == OPTIMIZED.name:
            selections[file].add(selection)
    fail_on([f"{name} is in no part" for name in sorted(selections) if not selections[name]])
    for name, found in selections.items():
        marks = set(re.findall(r"mark\.(\w+)", read(name))) & set(re.findall(r"\w+", " ".join(found)))
        for chosen in itertools.chain.from_iterable(itertools.combinations(marks, n) for n in range(len(marks) + 1)):
            assert any(is_selected(selection, chosen) for selection in found), f"no part runs a test of {name} with the marks {chosen}"


@pytest.mark.parametrize("mark, build", [("sanitized", "build-asan"), ("threads", "build-tsan"), ("smoke", "build"), ("installed", "build")])
def test_every_marked_selection_runs_in_its_build(surveys, mark, build):
    marked = {name for name in matching(tracked("tests/*"), ["*/test_*.py"]) if f"mark.{mark}" in read(name) and not name.startswith("tests/lint/")}
    selected = {file for used, selection, file in python_selections(surveys) if used == build and is_selected(selection, [mark])}
    assert marked and marked - selected == set()
    shared = [*tracked("tests/lib/*.py"), *matching(tracked("tests/*"), ["*/conftest.py"])]
    fail_on([f"{name}: the runner finds the mark {mark} only in a test's own file" for name in shared if f"mark.{mark}" in read(name)])


def test_no_part_of_test_all_is_omitted(surveys):
    for function in *parts.ALL, parts.threads, parts.site:
        wanted = Survey(Part("", function, without=("tests/lint/*",)))
        assert python_selections([wanted]) <= python_selections(surveys)
        assert all(any(selection in survey.c_selections for survey in surveys) for selection in wanted.c_selections)
        assert function in [part.function for part in PARTS]


def test_every_suite_and_every_script_of_faults_runs(surveys):
    """The sanitized build runs the suites unit and fuzz."""
    selections = {selection for survey in surveys for selection in survey.c_selections}
    assert ("build-asan", ()) in selections
    declared = " ".join(found for name in tracked("*meson.build") for found in re.findall(r"\bsuite: (\[.*?\]|[^,]*)", read(name)))
    fail_on([f"no part runs the suite {suite}" for suite in set(re.findall(r"'(\w+)'", declared)) - {"unit", "fuzz"}
             if ("build", (f"--suite={suite}",)) not in selections])
    words = {word for survey in surveys for command in survey.commands for word in command}
    scripts = [name for name in tracked("tests/cluster/*.py", "tests/wire/*.py") if "__main__" in read(name)]
    fail_on([f"no part runs {name}" for name in [*scripts, "tests/explore", "tests/fuzz/run", "tests/lint/run"] if name not in words])


def test_the_real_parts_depend_on_no_more_than_they_must(surveys):
    tree = Tree(ROOT)
    assert [survey.part.name for survey in surveys if "CHANGES" in tree.inputs(survey.uses)] == ["lint"]
    assert {"docs/disaster.md", "tests/lib/seaweed.py", "tests/lib/roost.py"} <= tree.inputs(["tests/site/test_disaster.py"])
    assert not matching(tree.inputs(["tests/conftest.py"]), ["*/test_*.py", "docs/internals/*"])


def test_the_expected_skips_name_parts_and_reasons():
    names = [part.name for part in PARTS]
    assert len(set(names)) == len(names)
    for pattern, message, reason in ReleaseCheck(ROOT, PARTS).expected_skips:
        assert matching(names, [pattern]) and reason.endswith("."), message

"""Runs the parts of the release check, stores their results, and prints the table.

The result of a part, and the outcome of each green job, is stored with a digest of its inputs (digests.py). It counts while they are unchanged.
"""
import collections
import dataclasses
import fnmatch
import json
import os
import subprocess
import time
import typing
from unittest import mock

from digests import Tree, digest_of, matching
from runner import Outcome, Runner, candidates, failure_report

LIMIT_MINUTES = 30


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    function: typing.Callable  # takes a Runner
    only: tuple = ("*",)  # patterns of its Python test files
    without: tuple = ()

    def files_of(self, folders, selection):
        files = candidates(folders, selection)
        own = matching(files, self.only) - matching(files, self.without)
        return [file for file in files if file in own]


@dataclasses.dataclass
class Result:
    digest: str = ""  # none: the part has never run
    commit: str = ""
    is_finished: bool = False
    seconds: float = 0
    outcome: Outcome = dataclasses.field(default_factory=Outcome)
    failures: list = dataclasses.field(default_factory=list)
    earlier_failures: int = 0  # runs with the same digest in which a test has failed

    def to_json(self):
        return json.dumps(dataclasses.asdict(self))

    @staticmethod
    def from_json(text):
        values = json.loads(text)
        return Result(**values | {"outcome": Outcome(**values["outcome"])})


def load(path):
    return Result.from_json(path.read_text()) if path.exists() else Result()


def save(path, result):
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.new", "w") as file:
        file.write(result.to_json())
        file.flush()
        os.fsync(file.fileno())
    os.replace(file.name, path)


class Survey:
    """Takes the place of a Runner, and notes what a part would run."""
    memory = None

    def __init__(self, part):
        self.part, self.uses = part, set()
        self.commands, self.c_selections, self.python_selections = [], [], []
        with mock.patch.dict(os.environ):
            part.function(self)

    def build(self, *_):
        pass

    def record(self, *_):
        pass

    def step(self, *_, **variables):
        return "output"

    def has_scheduler(self):
        return True

    def run_job(self, job, *_, **variables):
        self.commands.append(list(map(str, job.command)))
        self.uses.update(job.uses)

    def c_tests(self, build, folders, *selection):
        self.c_selections.append((build.name, selection))
        self.uses.update(f"tests/{folder}/*" for folder in folders.split())

    def python_tests(self, build, folders, selection="", **options):
        files = self.part.files_of(folders, selection)
        self.python_selections.append((build.name, selection, files))
        self.uses.update(files)

    def digest(self, tree):
        return digest_of(self.commands, self.c_selections, self.python_selections, tree.digest_of_inputs(self.uses))


class ReleaseCheck(Runner):
    """A Runner that repeats no green job."""

    def __init__(self, root, parts, memory=None):
        self.root, self.parts, self.folder = root, {part.name: part for part in parts}, root / "build/release-check"
        super().__init__(memory, self.folder / "logs")
        lines = (root / "tests/expected-skips").read_text().splitlines()
        self.expected_skips = [line.split(" | ") for line in lines if line and not line.startswith("#")]
        self.tree, self.commit = Tree(root), ""  # as they were when the part began
        self.reused_seconds = 0

    def unexplained(self, name, outcome):
        explained = {message for pattern, message, _ in self.expected_skips if fnmatch.fnmatch(name, pattern)}
        return [reason for reason in outcome.skips if reason not in explained]

    def is_green(self, name, outcome):
        return not outcome.failed and not self.unexplained(name, outcome)

    def files_of(self, folders, selection):
        return self.parts[self.part].files_of(folders, selection)

    def record(self, name, output, outcome):
        """A repetition replaces the logs, so a failure's report is also added to a file that stays."""
        with self.lock:
            super().record(name, output, outcome)
            if outcome.failed and not self.is_stopped:
                with open(self.folder / "failures.log", "a") as log:
                    print(f"=== {time.strftime('%F %T')} {self.commit} {self.part}: {name}\n{failure_report(output)}", file=log)

    def run_job(self, job, prefix=(), lanes=1, **variables):
        """The part's name is not in the key, so a job may move to another part."""
        key = digest_of(list(map(str, job.command)), job.is_scheduled, variables.get("ROOST"))
        path, digest = self.folder / "jobs" / key, self.tree.digest_of_inputs(job.uses)
        stored = load(path)
        if stored.digest == digest and self.is_green(self.part, stored.outcome):
            with self.lock:
                self.reused_seconds += stored.seconds
                self.record(job.name, "", stored.outcome)
            return stored.outcome
        began = time.monotonic()
        outcome = super().run_job(job, prefix, lanes, **variables)
        seconds = (time.monotonic() - began) / lanes
        if not self.is_stopped and Tree(self.root).digest_of_inputs(job.uses) == digest:
            save(path, Result(digest, self.commit, True, seconds, outcome))
        return outcome

    def path_of(self, name):
        return self.folder / "parts" / name

    def state_of(self, name):
        result = load(self.path_of(name))
        if not result.digest:
            return "not run"
        if result.digest != Survey(self.parts[name]).digest(self.tree):
            return "outdated"
        if not result.is_finished:
            return "unfinished"
        if not self.is_green(name, result.outcome) or not any(result.outcome.counts().values()):
            return "FAILED"
        return "green"

    def describe_commit(self):
        """A + marks uncommitted changes."""
        def git(*arguments):
            return subprocess.run(["git", *arguments], cwd=self.root, check=True, capture_output=True, text=True).stdout.strip()
        return git("rev-parse", "--short=9", "HEAD") + ("+" if git("status", "--porcelain") else "")

    def check_part(self, name):
        self.tree, self.commit = Tree(self.root), self.describe_commit()
        if self.state_of(name) == "green":
            return
        survey, began = Survey(self.parts[name]), time.monotonic()
        self.totals, self.failures, self.reused_seconds = Outcome(), [], 0
        result = Result(survey.digest(self.tree), self.commit, outcome=self.totals, failures=self.failures)
        earlier = load(self.path_of(name))
        if earlier.digest == result.digest:
            result.earlier_failures = earlier.earlier_failures + (earlier.is_finished and earlier.outcome.failed > 0)
        save(self.path_of(name), result)
        try:
            with mock.patch.dict(os.environ):
                self.run_part(name, self.parts[name].function)
            result.is_finished = survey.digest(Tree(self.root)) == result.digest
        finally:
            result.seconds = time.monotonic() - began + self.reused_seconds
            save(self.path_of(name), result)

    def print_findings(self, results):
        """RESULTS are the current ones, by the name of their part."""
        for fault in sorted({fault for result in results.values() for fault in result.outcome.known_faults}):
            print(f"known fault: {fault}")
        for name, result in results.items():
            for reason, number in collections.Counter(self.unexplained(name, result.outcome)).items():
                print(f"{name}: {number} skipped, which tests/expected-skips does not explain: {reason}")
            for line in result.failures:
                print(f"{name}: {line}")

    def print_table(self):
        """Returns whether all parts are green."""
        self.tree = Tree(self.root)
        states = {name: self.state_of(name) for name in self.parts}
        results = {name: load(self.path_of(name)) for name in self.parts}
        self.print_findings({name: result for name, result in results.items() if states[name] in ("green", "FAILED")})
        row = "{:%d}  {:10}  {:>6}  {:>6}  {:>7}  {:>12}  {:>7}  {:10}  {}" % max(map(len, ["part", *self.parts]))
        print("\n" + row.format("part", "result", *Outcome().counts(), "minutes", "commit", "").rstrip())
        for name, result in results.items():
            figures = [*result.outcome.counts().values(), f"{result.seconds / 60:.1f}"] if result.digest else [""] * 5
            notes = [f"over {LIMIT_MINUTES} minutes"] if result.seconds > LIMIT_MINUTES * 60 else []
            notes += [f"earlier failures with the same files: {result.earlier_failures}"] if result.earlier_failures else []
            print(row.format(name, states[name], *figures, result.commit, "; ".join(notes)).rstrip())
        green = list(states.values()).count("green")
        print(f"{green} of {len(states)} parts are green.")
        return green == len(states)

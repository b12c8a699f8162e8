"""The mark known_fault, as a plugin of pytest: a strict expected failure, with a sentence about the harm."""
import re
from pathlib import Path

import pytest

SENTENCE = re.compile(r"\S+( \S+){3,}\.")


def harm_of(item):
    """The sentence of the test's mark, or None if it has no mark."""
    mark = item.get_closest_marker("known_fault")
    if mark is None:
        return None
    if mark.kwargs or len(mark.args) != 1 or not SENTENCE.fullmatch(str(mark.args[0])):
        raise pytest.UsageError(f"{item.nodeid}: known_fault needs one argument, a complete sentence about the harm")
    return mark.args[0]


def is_own_assertion(item, error):
    """Whether the assertion is in the test's file, or in a function that this file calls directly, such as wait_for().
    A deeper one usually means that a cluster has not started."""
    if not error.errisinstance((AssertionError, pytest.fail.Exception)):
        return False
    files = [Path(entry.path) for entry in error.traceback if "_pytest" not in Path(entry.path).parts]
    return item.path in files[-2:]


class KnownFaults:
    def __init__(self):
        self.lines = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, items):
        for item in items:
            harm_of(item)

    @pytest.hookimpl(hookwrapper=True, trylast=True)  # the other hooks see the changed report
    def pytest_runtest_makereport(self, item, call):
        report = (yield).get_result()
        harm = harm_of(item)
        if harm is None or call.when != "call" or report.skipped:
            return
        if report.passed:
            report.outcome, report.longrepr = "failed", f"The test passes, so remove its mark known_fault: {harm}"
        elif is_own_assertion(item, call.excinfo):
            report.outcome, report.wasxfail = "skipped", harm
            self.lines.append(f"known fault: {item.nodeid}: {harm}")
        else:
            report.sections.append(("known_fault", "The mark expects a failed assertion in the test's file, or in a function that it calls directly."))

    def pytest_terminal_summary(self, terminalreporter):
        for line in self.lines:
            terminalreporter.write_line(line)

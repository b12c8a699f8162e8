"""The pytest plugin of tests/coverage/record. It measures each test, and each fixture that several tests share.

Whenever pytest turns from one of them to another, the flags and the processor time so far go to the one that was at work, and the flags are
cleared. Each result is one line of JSON in the file $TEST_RECORD.
"""
import base64
import dataclasses
import json
import mmap
import os
import pathlib
import sys
import zlib
from collections.abc import Generator

import pytest
from _pytest.fixtures import FixtureDef

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

import schedule  # noqa: E402


def processor_seconds() -> float:
    """Of pytest and all its descendants, living or ended. The scheduler, which is process 1 in its namespace, counts too."""
    ticks, pending = 0, [1 if schedule.IS_ACTIVE else os.getpid()]
    while pending:
        process = pathlib.Path(f"/proc/{pending.pop()}")
        try:
            ticks += sum(map(int, (process / "stat").read_bytes().rpartition(b")")[2].split()[11:15]))
            pending += [int(child) for thread in (process / "task").iterdir() for child in (thread / "children").read_bytes().split()]
        except (FileNotFoundError, ProcessLookupError):
            pass  # It has just ended, and its parent gets its time.
    return ticks / os.sysconf("SC_CLK_TCK")


@dataclasses.dataclass
class Account:
    cost: float = 0
    flags: int = 0  # one byte for each block of src/roost
    fixtures: list[str] = dataclasses.field(default_factory=list)
    has_passed: bool = True


class Recorder:
    def __init__(self) -> None:
        of_roost = max(pathlib.Path(os.environ["TEST_COVERAGE_DIR"]).iterdir(), key=os.path.getsize)
        with open(of_roost, "r+b") as f:
            self.flags = mmap.mmap(f.fileno(), 0)
        self.at_work = [Account()]
        self.shared: dict[FixtureDef, tuple[str, Account]] = {}
        self.cost = 0.0

    def settle(self) -> None:
        account, cost = self.at_work[-1], max(self.cost, processor_seconds())
        flags = self.flags[:]
        self.flags[:] = bytes(len(flags))
        account.flags |= int.from_bytes(flags, "little")
        account.cost += cost - self.cost
        self.cost = cost

    def enter(self, account: Account) -> None:
        self.settle()
        self.at_work.append(account)

    def leave(self) -> None:
        self.settle()
        self.at_work.pop()

    def write(self, kind: str, name: str, account: Account) -> None:
        flags = base64.b64encode(zlib.compress(account.flags.to_bytes(len(self.flags), "little"), 1)).decode()
        with open(os.environ["TEST_RECORD"], "a") as f:
            print(json.dumps({**vars(account), "kind": kind, "name": name, "flags": flags, "is_scheduled": schedule.IS_ACTIVE}), file=f)

    def pytest_sessionstart(self) -> None:
        self.settle()
        self.write("start", "pytest", self.at_work.pop())
        self.at_work.append(Account())

    def pytest_collection_finish(self) -> None:
        self.settle()
        self.write("collection", "", self.at_work[-1])

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, None, None]:
        self.test = Account()
        self.at_work.append(self.test)
        yield
        self.leave()
        self.write("test", item.nodeid, self.test)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Function, call: pytest.CallInfo) -> Generator[None, None, None]:
        if call.when == "call":
            self.test.fixtures = [self.shared[fixture][0] for fixture in item._request._fixture_defs.values() if fixture in self.shared]
        outcome = yield
        self.test.has_passed &= outcome.get_result().passed

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: FixtureDef, request: pytest.FixtureRequest) -> Generator[None, None, None]:
        if fixturedef.scope == "function":
            yield
            return
        account = Account()
        self.shared[fixturedef] = f"{request.node.nodeid}::{fixturedef.argname}[{request.param_index}]", account
        self.enter(account)
        yield
        self.leave()
        fixturedef.addfinalizer(lambda: self.enter(account))  # The last finalizer runs first.

    def pytest_fixture_post_finalizer(self, fixturedef: FixtureDef) -> None:
        if fixturedef in self.shared:
            self.leave()
            self.write("fixture", *self.shared.pop(fixturedef))


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Recorder())

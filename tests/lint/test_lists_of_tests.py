"""tests/plan and tests/short name only tests that exist."""
import plan
from project import fail_on

MOVE = "tests/cluster/move/test_move.py"


def test_every_listed_test_exists():
    fail_on(plan.problems())


def test_a_missing_test_is_named(monkeypatch):
    function = plan.functions_of(MOVE)[0]
    lists = {"tests/plan": {"core": ["lint", "test_gone.py"]},
             "tests/short": {"tests": [f"test_move.py::{function}[1]", f"test_move.py::{function}_gone"],
                             "programs": ["tests/unit/test_store", "tests/unit/test_gone"]}}
    monkeypatch.setattr(plan, "sections_of", lists.get)
    assert [problem.split(",")[0] for problem in plan.problems()] == [
        "tests/plan lists test_gone.py", f"tests/short lists test_move.py::{function}_gone", "tests/short lists tests/unit/test_gone"]


def test_a_test_runs_once_and_in_the_order_of_its_file():
    first, second, *_ = (f"{MOVE}::{function}" for function in plan.functions_of(MOVE))
    assert plan.in_order({second, f"{second}[1]", f"{first}[2]"}) == [f"{first}[2]", second]
    assert plan.in_order({second, MOVE}) == [MOVE]

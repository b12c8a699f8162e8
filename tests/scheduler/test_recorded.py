"""Replays the failures in the file `recorded`."""
import pathlib

import pytest

from scheduled_run import ROOT, Run, why_unavailable

pytestmark = pytest.mark.slow

SEEDS = (1, 2)


def records():
    lines = pathlib.Path(__file__).with_name("recorded").read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


@pytest.mark.skipif(bool(why_unavailable()), reason="the scheduler does not work here")
@pytest.mark.parametrize("record", records())
def test_a_recorded_failure_stays_fixed(record):
    test, *words = record.split()
    faults, variables = (tuple(word for word in words if ("=" in word) == is_variable) for is_variable in (False, True))
    fired = set()
    for seed in SEEDS:
        run = Run((str(ROOT / "tests/cluster" / test),), seed, faults, variables)
        result = run.execute()
        assert result.code == 0, f"{result.output}\nreplay: {run.replay_command()}"
        fired.update(filter(result.has_met, faults))
    assert fired >= set(faults), "a fault no longer happens, so the record must name another place"

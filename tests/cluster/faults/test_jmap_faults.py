"""A short run of jmap_faults.py. ROOST_SEED chooses another one."""
import pytest

from jmap_faults import survive_faults
from roost import SEED

pytestmark = pytest.mark.slow


def test_jmap_clients_notice_no_failover_and_no_move():
    survive_faults(SEED, faults=5)


def test_nor_do_they_when_no_ledger_fits_into_the_cache():
    survive_faults(SEED, faults=3, cache="1K")

"""Mail clients of many kinds do not notice that masters are killed, frozen or relieved: nobody is disconnected or refused, no answer contradicts what was told
before, and each acknowledged change is in effect exactly once.

By a new seed each time, which is printed; ROOST_SEED replays one. `make unnoticed`, or ROOST_UNNOTICED=long, is the long form. unnoticed.py tries
less than all.
"""
import os

import pytest

from model_kinds import KINDS
from roost import SEED
from unnoticed import unnoticed

pytestmark = pytest.mark.real_time

IS_LONG = os.environ.get("ROOST_UNNOTICED") == "long"
CLIENTS, FAULTS = (200, 120) if IS_LONG else (45, 4)


def test_no_client_notices_a_failover():
    crowd = unnoticed(CLIENTS, FAULTS, list(KINDS), SEED)
    assert not any(crowd.counts().values()), f"ROOST_SEED={SEED}: {crowd.counts()}"

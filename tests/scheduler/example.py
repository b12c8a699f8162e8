"""Tests that test_scheduler.py runs. This file's name keeps them out of the suite."""
import random
import tempfile
import time

import schedule


def test_fails_with_a_random_text():
    raise AssertionError(f"{random.random()} {tempfile.mkdtemp()} {time.time()}")


def test_is_in_real_time():
    assert not schedule.IS_ACTIVE

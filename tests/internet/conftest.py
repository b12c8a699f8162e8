"""The tests of this folder share one site with the real programs, on one host. Each uses users and domains of its own, and puts back what it stops."""
import contextlib
from pathlib import Path

import pytest

import internet
import scratch


@pytest.fixture(scope="session")
def site():
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-internet.")))) as site:
        site.set_up()
        yield site

"""A frontend that has missed changes is asked as soon as it reports that it is ready."""
import signal

import pytest

from promise_story import story


@pytest.mark.parametrize("signo", [signal.SIGTERM, signal.SIGKILL], ids=["stopped", "killed"])
def test_a_frontend_misses_changes(signo):
    with story({"backenda": 1}) as s:
        s.create("ann", "backenda")
        with s.faults():
            with s.down(s.cluster.frontends[1], signo):
                s.set_password("ann")
                s.add_alias("info", "ann")
                s.create_folder("ann", "Work")
            with s.down(s.cluster.frontends[0], signo):
                s.rename("ann", "anna")

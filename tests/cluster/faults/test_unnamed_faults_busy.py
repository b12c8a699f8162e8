"""The faults without a name, with three frontends of which one has all the clients, as behind a service address."""
import pytest

import schedule
from unnamed_faults import PROCESSES, endure_each, files, links, threads

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")


@pytest.mark.slow
@pytest.mark.parametrize("faults_of", [threads, files, links])
@pytest.mark.parametrize("daemon", PROCESSES)
def test_clients_are_served_or_the_status_is_critical(daemon, faults_of):
    endure_each("one_busy", daemon, faults_of)

"""A member that has not checked its mail for too long says so."""
import pytest

from full_disk import incompressible
from local import Lmtp
from roost import Murder, status, wait_for
from watched import problems
from wrong_clock import DAY, Clock


@pytest.mark.parametrize("rate, is_overdue", [(1, True), ("1G", False)])
def test_a_check_that_is_too_slow_is_a_problem(rate, is_overdue):
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"]}, limits={"verify_rate": rate}, site=False)
    member = m.first
    clock = Clock(member, uptime=True)
    m.start().create_user("fred")
    try:
        assert Lmtp(f"127.0.0.1:{member.lmtp}").deliver("s@example.org", ["fred"], incompressible(60000))[0][0] == 250
        member.stop()
        member.start()
        wait_for(lambda: status(member)["verified"] > 0, "the pass has read the message")
        assert ("verify_overdue", member.name) not in problems(member)
        clock.set(33 * DAY)
        if not is_overdue:
            wait_for(lambda: status(member)["verify_passes"] > 1, "the next pass is complete")
        wait_for(lambda: (("verify_overdue", member.name) in problems(member)) == is_overdue, "the status shows it")
    finally:
        m.stop()

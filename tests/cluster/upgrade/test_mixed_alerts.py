"""Alerts and the list of queue copies work while some daemons are of the last release."""
import pytest

import released
from alerting import alerting, labels, pass_rounds, sender, wait_mail, watchers
from queue_copies import KEYS, cluster, lose_last_host, start_hosts
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]


@pytest.mark.parametrize("is_upgrade", [True, False], ids=["upgrade", "downgrade"])
def test_one_release_ends_the_alert_of_the_other(is_upgrade):
    """The daemons change one at a time, so the list passes through their pages and their files."""
    before, after = (released.executable(released.LAST), ROOST)[::1 if is_upgrade else -1]
    with alerting(executables=dict.fromkeys(["backenda1", "backenda2"], before), delay_s=15) as m:
        spare = m.add_frontend()
        spare.kill()
        wait_mail(m, 1)
        for member in m.members.values():
            sender(m)
            member.stop()
            member.executable = after
            member.start()
            wait_for(lambda: all(row["state"] == "in-sync" for row in m.json("status", check=False)["servers"][0]["members"]), "the pair is in sync", 60)
        assert sender(m) in watchers(m)
        spare.start()
        subject = wait_mail(m, 2)["Subject"]
        pass_rounds(m, 3)
        assert labels(m) == ["WARNING:", "ENDED:"] and ("Frontend frontend2 is back" in subject) == is_upgrade


def test_copies_are_listed_beside_an_old_service_but_not_by_an_old_master():
    old = released.executable(released.LAST)
    with cluster(queue_takeover_s=300, **KEYS) as m:
        one, _, three = start_hosts(m, 3)
        for host in one, three:
            host.stop()
            host.executable = old
            host.start()
        queue_id = three.receive()
        assert [message["id"] for message in lose_last_host(m, three)["messages"]] == [queue_id]
        for member in m.members.values():
            member.stop()
        for member in m.members.values():
            member.executable = old
            member.start()
        m.wait_master()
        queue = m.api.get("/queue")
        assert (queue["messages"], queue["complete"], queue["hosts"][2]["copies"]) == ([], False, None)

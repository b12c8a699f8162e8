"""While a host is lost, `roost queue` and the API list the copies of its mail. The history records their takeover."""
import pytest

from api import Api, basic
from queue_copies import KEYS, cluster, lose_last_host, start_hosts
from roost import PASSWORD, reload, wait_for


def listed(m, **filters):
    return sorted(message["id"] for message in m.api.get("/queue", **filters)["messages"])


def test_copies_are_listed_once_until_they_are_taken_over():
    with cluster(queue_takeover_s=300, **KEYS) as m:
        one, two, three = start_hosts(m, 3)
        own = one.receive()
        partly_sent, held = three.receive(["done@example.net", "kim@example.com"], "\n".join(["x" * 900] * 700)), three.receive()
        three.mark_done(partly_sent, "done@example.net")
        three.move(partly_sent, "deferred/A")
        three.move(held, "hold")
        queue = lose_last_host(m, three)
        assert {x["id"]: (x["host"], x["state"], x["copy"], x["sender"], x["user"], [r["address"] for r in x["recipients"]]) for x in queue["messages"]} == {
            own: ("frontend1", "waiting", False, "fred@example.org", "fred", ["pat@example.net"]),
            partly_sent: ("frontend3", "waiting", True, "fred@example.org", "fred", ["kim@example.com"]),
            held: ("frontend3", "held", True, "fred@example.org", "fred", ["pat@example.net"])}
        lost = queue["hosts"][2]
        assert (queue["count"], len(queue["messages"]), queue["complete"], lost["state"], lost["copies"]) == (3, 3, False, "failed", 2)
        assert 200 < lost["takeover_in_s"] < 290
        assert listed(m, to="@example.com") == [partly_sent] and listed(m, host="frontend3", state="held") == [held] and listed(m, host="frontend1") == [own]
        assert len(listed(m, limit=2)) == 2
        text = m.tool("queue", status=3)
        assert "a copy, which another host sends in 4 min" in text and "2 copies of its mail wait" in text
        assert "A copy cannot be changed" in m.tool("queue", "delete", partly_sent, status=3)
        Api(f"127.0.0.1:{m.frontends[0].api}", basic("ann", PASSWORD)).refused(403, "GET", "/queue")

        m.tool("frontend", "forget", "frontend3")
        assert listed(m) == [own, partly_sent, held]
        reload(m.master(), queue_takeover_s=5)
        wait_for(lambda: len(one.files()) + len(two.files()) == 3, "the takeover", 60)
        wait_for(lambda: m.api.get("/queue")["complete"], "no copy waits")
        assert listed(m) == [own, partly_sent, held]

        def recorded():
            return [event["text"].split() for event in m.api.items("/events") if event["kind"] == "queue_taken_over"]
        wait_for(lambda: sum(int(words[4]) for words in recorded()) == 2, "the history has the takeover")
        assert {words[-1] for words in recorded()} == {"frontend3"}


@pytest.mark.slow
def test_the_copies_of_a_host_whose_postfix_still_works_are_not_listed():
    with cluster(**KEYS) as m:
        _, two = start_hosts(m, 2)
        two.receive()
        m.frontends[1].stop()
        two.settle()
        queue = m.api.get("/queue")
        assert (queue["messages"], queue["hosts"][1]["copies"]) == ([], None)


@pytest.mark.slow
def test_a_copy_that_cannot_be_opened_is_counted():
    with cluster(queue_takeover_s=300, **KEYS) as m:
        start_hosts(m, 1)
        two = m.host("frontend2", queue_copy_secret="another-secret-for-the-copies-of-the-queue")
        m.add_frontend({**KEYS, "queue_socket": two.queue.socket})
        two.receive()
        queue = lose_last_host(m, two)
        assert not queue["messages"] and "Damaged copies are not listed: 1" in queue["hosts"][1]["reason"]

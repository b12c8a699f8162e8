"""The figures of the console's graphs: /graphs.json, `roost graphs` and the API, on frontends whose minutes the test skips."""
import contextlib
import json

import pytest

import released
from api import Api, basic
from fixtures import own_murder  # noqa: F401
from local import Lmtp
from postfix_queue import PostfixQueue
from roost import PASSWORD, Murder, http, status, wait_for
from tools import roost, write_admin_config
from wrong_clock import DAY, Clock

WITHOUT_GRAPHS = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"  # release 0.3.0


def start_cluster():
    return Murder().start()


def figures(m, *options):
    """The figures by name, and the notes by frontend."""
    write_admin_config(config := f"{m.dir}/admin.conf", m.mupdate_port)
    result = json.loads(roost("graphs", "--json", *options, "-C", config))
    return {f["name"]: f for f in result["figures"]}, {note["frontend"]: note["text"] for note in result["notes"]}


def restart(frontend):
    frontend.stop()
    frontend.start()
    wait_for(lambda: http(f"127.0.0.1:{frontend.admin}", "/readyz")[0] == 200, "the frontend serves")


def skip_to(clock, frontend, seconds):
    clock.set(seconds)
    wait_for(lambda: status(frontend)["uptime_s"] >= seconds, "the time has passed")


def test_sums_gaps_and_notes(m):
    m.create_user("fred")
    with contextlib.closing(PostfixQueue(f"{m.dir}/queue")) as queue:
        queue.add("QUEUED1", reason="later")
        first, second = m.add_frontend({"queue_socket": queue.socket}, web=True), m.add_frontend({})
        clock = Clock(first, second, uptime=True)
        for frontend in first, second:
            restart(frontend)
        wait_for(lambda: status(first)["queue"].get("deferred") == 1, "the queue is known")
        assert m.raw(first.imap).cmd("LOGIN fred wrong")[1].startswith("NO")
        session = m.raw(first.imap).login("fred")
        for frontend in first, first, second:
            with contextlib.closing(Lmtp(f"127.0.0.1:{frontend.lmtp}")) as c:
                assert c.deliver("pat@example.net", ["fred"], b"Subject: x\r\n\r\ntext\r\n")[0][0] == 250
        wait_for(lambda: [sum(status(f)["history"]["delivered"]) for f in (first, second)] == [2, 1], "both have taken a sample")
        session.close()
        for frontend in first, second:
            skip_to(clock, frontend, 600)

    found, notes = figures(m)
    assert [found[name]["total"] for name in ("delivered", "refused_logins", "sessions")] == [3, 1, None]
    assert found["requests"]["total"] >= found["served_in_time"]["total"] >= 3
    assert found["sessions"]["peak"] >= 1 and found["queued"]["peak"] == 1
    for figure in found.values():
        assert len(figure["values"]) == 60 and figure["values"][:45] == [None] * 45 and figure["values"][-7:-4] == [None] * 3
    assert "started recently" in notes[first.name]
    api = Api(f"127.0.0.1:{first.api}", basic("admin", PASSWORD))
    delivered = wait_for(lambda: api.request("GET", "/graphs?minutes=1440").json.get("figures"), "the API answers")[0]
    assert (delivered["total"], len(delivered["values"])) == (3, 1440)
    for minutes in 0, 1441:
        assert api.request("GET", f"/graphs?minutes={minutes}").status in (400, 422)

    second.kill()
    found, notes = figures(m)
    assert found["delivered"]["total"] == 2 and "does not answer" in notes[second.name]

    skip_to(clock, first, DAY + 300)  # the slots of the first minutes are due again
    kept = json.loads(http(f"127.0.0.1:{first.admin}", "/graphs.json")[1])["delivered"]
    assert len(kept) == 1440 and not any(kept)
    assert http(f"127.0.0.1:{m.first.admin}", "/graphs.json")[0] == 404
    first.kill()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_frontend_is_named(own_murder):
    m = own_murder
    old = m.add_frontend({}, executable=released.executable(WITHOUT_GRAPHS))
    found, notes = figures(m, "--minutes", 2)
    assert "its version" in notes[old.name] and found["delivered"]["values"] == [None, None]

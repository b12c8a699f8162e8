"""The state of the cluster, its history and backups, failovers and moves, through the API."""
import contextlib
import json
import re
import signal

import pytest

import recovering
import registry
from api import Api, basic
from api_cluster import ApiCluster
from imap_commands import must
from mupdate import Mupdate
from restoring import count_of, fill
from roost import PASSWORD, send_signal, wait_for
from tools import roost


def start_cluster():
    return ApiCluster()


@pytest.fixture(autouse=True)
def healthy(m):
    wait_for(lambda: all(s["state"] == "in-sync" for server in m.api.get("/servers")["items"] for s in server["members"]), "all members are in sync")


def history(api, subject):
    """Oldest first."""
    return [e["kind"] for e in reversed(api.items("/events")) if e["subject"] == subject]


def home(m, user):
    mailbox = m.other_api.get(f"/mailboxes/user.{user}")
    return mailbox["server"], mailbox["partition"]


@contextlib.contextmanager
def stalled_move(m, user):
    """Yields the job of a move to backendb, which hangs meanwhile."""
    fill(m.add_user(user), "Work", 3)
    send_signal(m.members["backendb1"].process.pid, signal.SIGSTOP)
    try:
        job = m.api.request("POST", f"/users/{user}/move", {"server": "backendb"}).json
        wait_for(lambda: [(x["user"], x["target"]) for x in m.other_api.get("/moves")["items"]] == [(user, "backendb")], "the move is listed")
        yield job
    finally:
        m.members["backendb1"].process.send_signal(signal.SIGCONT)


def test_status(m):
    status = m.api.get("/status")
    assert (status["severity"], status["directory"]["up"]) == ("ok", True)
    assert [(s["name"], s["serving"], len(s["members"])) for s in status["servers"]] == [("backenda", True, 2), ("backendb", True, 1)]
    assert [(f["name"], f["up"]) for f in m.api.get("/frontends")["items"]] == [("frontend1", True), ("frontend2", True)]
    member, = m.api.get("/servers/BackendB")["members"]
    assert (member["role"], member["lag"]) == ("master", 0) and 0 < member["disk_free_bytes"] <= member["disk_bytes"]


@pytest.mark.parametrize("status, method, path, body", [
    (404, "GET", "/servers/nowhere", None), (404, "POST", "/servers/nowhere/failover", {}), (409, "POST", "/servers/backendb/failover", {}),
    (422, "POST", "/servers/backenda/promote", {"member": "backendb1"}), (409, "POST", "/servers/backendb/forget", {"confirm": True}),
    (422, "POST", "/rebalance", {"at_once": 0}), (404, "POST", "/users/nobody/move", {"server": "backendb"}),
    (404, "POST", "/folders/none/move", {"server": "backendb"}), (404, "DELETE", "/frontends/none", None), (409, "DELETE", "/frontends/frontend2", None),
    (404, "POST", "/servers/backenda/partitions/none/drain", {"target_server": "backendb"}), (404, "GET", "/mailboxes/user.nobody", None),
    (422, "POST", "/servers/backenda/partitions/fast/drain", {"target_server": "backendb", "target_partition": "none"}),
    (422, "POST", "/servers/backenda/partitions/fast/drain", {"target_server": "backenda"}),
    (404, "DELETE", "/quarantine/5c1e07a9b3d2", None), (404, "DELETE", "/standby/user.bob", None), (404, "POST", "/standby/user.bob/adopt", {})])
def test_mistakes(m, status, method, path, body):
    m.api.refused(status, method, path, body)


def test_failover(m):
    c, before = m.add_user("fred"), m.api.get("/servers/backenda")["master"]
    fill(c, "Work", 2)
    done = m.api.post("/servers/backenda/failover", {})
    assert done["previous_master"] == before != done["master"] and m.is_master(done["master"]) and count_of(c, "Work") == "2"
    text = f"{done['master']} has replaced {before} as the master of backenda"
    wait_for(lambda: m.other_api.get("/events", q="replaced", limit=1)["items"][0]["text"] == text, "the other frontend has the event")
    assert text in m.tool("history")
    wait_for(m.in_sync_master, "the old master is in sync")
    assert m.api.post("/servers/backenda/promote", {"member": before})["master"] == before


def test_backups(m, tmp_path):
    def backups():
        return {b["server"]: b for b in m.api.get("/backups")["items"]}

    def wait_for_state(state):
        return wait_for(lambda: (b := backups()["backendb"])["state"] == state and b, "the frontend has the outcome")
    assert backups()["backendb"] == {"server": "backendb", "state": "never", "age_seconds": None, "last_success": None, "last_failure": None}
    member = m.members["backendb1"].config
    roost("backup", str(tmp_path / "good"), "-C", member)
    good = wait_for_state("ok")
    assert (good["state"], good["last_success"]["member"], good["last_success"]["directory"]) == ("ok", "backendb1", str(tmp_path / "good"))
    (tmp_path / "file").touch()
    roost("backup", str(tmp_path / "file" / "bad"), "-C", member, status=1)
    failed = wait_for_state("failed")
    assert (failed["state"], failed["last_success"]) == ("failed", good["last_success"]) and "file" in failed["last_failure"]["error"]
    assert backups()["backenda"]["state"] == "never" and "the last backup of backendb failed" in m.tool("status")


def test_moves_and_drains(m):
    c = m.add_user("mary")
    fill(c, "Work", 3)
    assert m.api.get("/users/mary/move-check", server="backendb") == {"possible": True, "obstacles": [], "omitted": []}
    for status, target in (409, {"server": "backenda"}), (409, dict(zip(("server", "partition"), home(m, "mary")))), (422, {"server": "backendb", "partition": "none"}):
        m.api.refused(status, "POST", "/users/mary/move", target)
    job = m.api.wait(m.api.request("POST", "/users/mary/move", {"server": "backendb", "partition": "fast"}).json)
    assert job["result"] == {"mailbox": "user.mary", "target": "backendb!fast"} and job["progress"]["done"] == job["progress"]["total"]
    assert job["output"][-1] == "user.mary is on backendb!fast" and history(m.api, "user.mary") == ["moved"]
    assert {"server": "backendb", "partition": "fast", "users": 1} in [{k: p[k] for k in ("server", "partition", "users")} for p in m.api.get("/partitions")["items"]]
    assert m.api.post("/servers/backendb/partitions/fast/drain", {"target_server": "backendb", "target_partition": "default"}) == {"moved": 1}
    for query in {"server": "backendb"}, {"q": "MARY"}:
        assert [x["name"] for x in m.api.items("/mailboxes", limit=1, **query)] == sorted(re.findall(r"(?m)^user\.mary\S*", m.tool("mailbox", "list")))
    assert m.api.post("/servers/backendb/drain", {"at_once": 1}) == {"moved": 1} and m.api.get("/servers/backendb")["drained"]
    assert "drained" in m.api.refused(409, "POST", "/users/mary/move", {"server": "backendb"})
    assert m.api.post("/servers/backendb/undrain", {}) == {"server": "backendb", "drained": False}
    assert home(m, "mary")[0] == "backenda" and count_of(c, "Work") == "3"
    must(m.at("admin"), "CREATE user/mary/Far backenda!fast")
    assert m.api.post("/users/mary/gather", {}) == {"moved": 1} and m.api.post("/gather", {}) == {"moved": 0}
    fill(m.add_user("nina"), "Work", 2)  # One user alone cannot be spread over two servers.
    assert m.api.post("/rebalance", {})["moved"] >= 1
    must(m.at("admin"), "CREATE news backenda")
    assert m.api.post("/folders/news/move", {"server": "backendb"}) == {"mailbox": "news", "target": "backendb"}
    assert m.api.items("/quarantine") == m.api.items("/standby") == m.api.items("/missing-users") == []


def test_a_move_is_cancelled(m):
    with stalled_move(m, "carl") as job:
        assert "being moved" in m.other_api.request("GET", "/users/carl").headers["Roost-Warning"]
        m.other_api.delete("/users/carl/move")
        assert m.api.wait(job)["state"] == "failed"
    wait_for(lambda: "Roost-Warning" not in m.other_api.request("GET", "/users/carl").headers, "the warning ends")
    m.api.refused(409, "DELETE", "/users/carl/move")
    assert home(m, "carl")[0] == "backenda"


def test_a_job_ends_with_its_token(m, monkeypatch):
    token = m.api.post("/tokens", {"name": "mover", "scopes": ["all:write"]})
    monkeypatch.setattr(m.api, "headers", {"Authorization": "Bearer " + token["secret"]})
    with stalled_move(m, "tony") as job:
        monkeypatch.undo()
        m.other_api.delete("/tokens/" + token["id"])
        assert m.other_api.wait(job)["error"] == "the token was revoked"
    wait_for(lambda: not m.other_api.get("/moves")["items"], "the move ends")


def test_a_move_survives_the_frontend_of_its_job(m):
    with stalled_move(m, "finn") as job:
        m.frontends[0].kill()
    assert m.other_api.wait(job)["state"] == "succeeded" and home(m, "finn")[0] == "backendb"
    m.frontends[0].start()
    wait_for(lambda: history(m.other_api, "frontend1")[-2:] == ["frontend_down", "frontend_up"], "the outage is in the history")


def test_a_job_is_cancelled_after_its_frontend_and_its_place_in_the_log_are_gone(m):
    with stalled_move(m, "gus") as job:
        m.frontends[0].kill()
        registry.connect(m).put("audit/a", {"last": int(job["id"]) + 50000 - 1})
        m.other_api.post(f"/jobs/{job['id']}/cancel")
        assert m.other_api.wait(job)["error"] == "the job was cancelled"
    assert [int(e["id"]) for e in m.other_api.items("/audit", q="cancelJob")] == [int(job["id"]) + 50001]
    m.frontends[0].start()
    wait_for(lambda: not m.other_api.get("/moves")["items"] and m.frontends[0].has_started(), "the move ends, and the frontend serves")


def test_answers_are_marked_as_soon_as_the_directory_is_silent(m):
    """The frontend still counts on its connection. The second request does not wait for the directory again."""
    with recovering.paused(m.mupdate):
        for path, status in ("/groups", 200), ("/groups/nobody", 503):
            response = m.api.request("GET", path)
            assert response.status == status and "may be out of date" in response.headers.get("Roost-Warning", ""), path
    wait_for(lambda: "Roost-Warning" not in m.api.request("GET", "/groups").headers, "the warning ends")


def test_without_the_directory(m):
    with stalled_move(m, "dora") as job:
        events = m.api.items("/events")
        m.mupdate.kill()
    status = wait_for(lambda: (s := m.api.get("/status")) and "mupdate_down" in [p["kind"] for p in s["problems"]] and s, "the daemons miss the directory")
    assert not status["directory"]["up"] and len(status["servers"]) == 2
    wait_for(lambda: m.api.request("GET", "/archive").status == 200, "the members report on the archive")
    assert m.api.items("/events")[-len(events):] == events
    m.mupdate.start()
    ended = m.api.wait(job)
    assert ended["state"] == "failed" and "moves that have started continue" in ended["error"]
    wait_for(lambda: home(m, "dora")[0] == "backendb", "the move is complete")
    assert count_of(m.at("dora"), "Work") == "3"
    wait_for(lambda: [e["kind"] for e in m.api.items("/events")[:-len(events)]] == ["moved", "directory_started"], "only the restart and the move are new")


def test_a_users_server_is_marked_until_all_servers_have_reported(m):
    """After a loss of the directory, only the target of a move may know of it."""
    m.add_user("wanda")
    for daemon in m.members["backendb1"], m.mupdate:
        daemon.kill()
    m.mupdate.start()
    wait_for(lambda: "not all servers have reported" in m.api.request("GET", "/users/wanda").headers.get("Roost-Warning", ""), "the answer is marked")
    m.members["backendb1"].start()
    wait_for(lambda: "Roost-Warning" not in m.api.request("GET", "/users/wanda").headers, "the warning ends")


def test_a_lost_member_and_a_lost_server(m):
    replica, = {"backenda1", "backenda2"} - {m.api.get("/servers/backenda")["master"]}
    for name in replica, "backendb1":
        m.members[name].kill()
    wait_for(lambda: m.api.get("/status")["severity"] == "critical", "the status is critical")
    assert m.api.get("/servers/backendb")["serving"] is False
    counted = m.api.post("/servers/backendb/forget", {})
    assert not counted["forgotten"] and counted["mailboxes"] == len(m.api.items("/mailboxes", server="backendb"))
    m.api.refused(503, "GET", "/deleted-users")
    assert not m.api.get("/trace", id="x")["complete"]
    wait_for(lambda: set(history(m.api, replica)[-2:]) == {"member_down", "member_out_of_sync"}, "the loss is in the history")
    for name in replica, "backendb1":
        m.members[name].start()
    wait_for(lambda: history(m.api, replica)[-2:] == ["member_up", "member_in_sync"], "the return is in the history")


def test_a_flapping_frontend_does_not_flood_the_history(m):
    def record():
        return r.get("history/frontend/unstable") or {}
    with contextlib.closing(registry.connect(m)) as r:
        for _ in range(15):
            with contextlib.closing(Mupdate(m, "frontend")) as c:
                c.ok("XFRONTEND", "unstable", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3")
                wait_for(lambda: record().get("connection") in ("up", "unknown"), "it is up")
            wait_for(lambda: record().get("connection") in ("down", "unknown"), "it is down")
    kinds = [e["kind"] for e in json.loads(m.tool("history", "--json"))["events"] if e["subject"] == "unstable"]
    assert kinds == ["flapping"] + ["frontend_down", "frontend_up"] * 10
    m.api.delete("/frontends/unstable")


def test_decisions_after_a_restore():
    site = recovering.Site(["cleo", "finn"])
    try:
        site.start()
        api = Api(f"127.0.0.1:{site.m.add_frontend(web=True).api}", basic("admin", PASSWORD))
        backup = site.back_up(site.a, *(site.create(user) + " 1" for user in ("cleo", "finn")))
        for user in "cleo", "finn":
            site.roost("user", "delete", user)
        site.create("nina")
        site.restore(site.a, backup)
        site.a.start()
        site.wait_until_caught_up(site.a)
        cleo, finn = api.items("/quarantine")
        api.delete("/quarantine/" + cleo["id"])
        assert api.post(f"/quarantine/{finn['id']}/release", {})["user"] == "finn" and api.items("/quarantine") == []
        assert [u["user"] for u in wait_for(lambda: api.items("/missing-users"), "the directory notices")] == ["nina"]
        assert api.post("/missing-users/nina/recreate", {}) == {"user": "nina", "server": "backenda"}
        api.refused(409, "POST", "/missing-users/nina/recreate", {})
    finally:
        site.m.stop()

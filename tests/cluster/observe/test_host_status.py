"""The status lists the hosts of the site's plan, and reports a lost one as one problem (docs/reference/status.md, "Hosts")."""
import contextlib
import json
import shutil
import time

import pytest

import schedule
from api import Api, basic
from host_records import keep_backups_on, planned, write_joined, write_plan, write_reports
from roost import PASSWORD, Murder, http, kill_together, metrics_of, reload, wait_for


@contextlib.contextmanager
def two_hosts(backups_on=None):
    """The first member is the master. BACKUPS_ON names the only member with a backup_url."""
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]})
    m.add_directory_status()
    if backups_on:
        keep_backups_on(m, backups_on)
    try:
        m.start_pair()
        m.add_frontend(web=True)
        m.add_frontend(web=True)
        yield m
    finally:
        m.stop()


def health(daemon):
    return json.loads(http(f"127.0.0.1:{daemon.admin}", "/health.json")[1])


def wait_problems(daemon, *kinds, timeout=30, pause=0.5):
    """The text and advice of the problems that DAEMON reports, once it has exactly these KINDS."""
    seen = []

    def find():
        seen[:] = health(daemon)["problems"]
        return sorted(p["kind"] for p in seen) == sorted(kinds)
    try:
        wait_for(find, f"the problems {kinds}", timeout, pause=pause)
    except AssertionError as e:
        raise AssertionError(seen) from e
    return " ".join(f"{p['text']} {p['advice']}" for p in seen)


def states(m):
    return [host["state"] for host in m.json("status", check=False)["hosts"]]


def api(frontend):
    return Api(f"127.0.0.1:{frontend.api}", basic("admin", PASSWORD))


def test_a_lost_host_is_one_problem_on_every_display():
    with two_hosts() as m:
        front = m.frontends[0]
        assert m.json("status")["hosts"] == [] and "hosts" not in health(front) and "HOST " not in m.roost("status")
        hosts = [planned(1, mupdate=True), planned(2)]
        write_joined(m, hosts)
        wait_problems(front)
        assert states(m) == ["up", "up"] and "key1" not in http(f"127.0.0.1:{front.admin}", "/status.json")[1]

        kill_together(m.members["backenda2"], m.frontends[1])
        wait_problems(front, "host_down")
        text = wait_for(lambda: "no second copy of backenda" in (text := wait_problems(front, "host_down")) and text, "the master serves alone")
        for words in "backenda2, frontend2 and a mail queue", "record of mail.example.org for 192.0.2.2", "roost host replace host2.example.org":
            assert words in text
        assert m.json("status")["hosts"][1] == health(m.mupdate)["hosts"][1] == api(front).get("/status")["hosts"][1] == {
            "id": 2, "name": "host2.example.org", "state": "down", "severity": "warning", "running": False, "frontend": "frontend2",
            "members": [{"server": "backenda", "name": "backenda2"}], "mupdate": False, "backups": False, "addresses": ["192.0.2.2"], "error": None}
        report = health(front)
        assert report["title"] == "Host host2.example.org is down" and report["problems"][0]["end_title"] == "Host host2.example.org is back"
        assert report["problems"][0]["page"] == "reference/problems.md#host_down"
        assert report["effect"] == "Some users may be affected. It is not known whether all mail is safe.", "DNS has the host, and its queue has no copies"
        assert "host2.example.org down backenda2, frontend2" in " ".join(m.roost("status").split())
        assert "host2.example.org</th><td class=state><span>down" in http(f"127.0.0.1:{front.admin}", "/")[1]
        for daemon in front, m.first, m.mupdate:
            problems = [line for line in metrics_of(daemon).splitlines() if line.startswith("roost_problem{")]
            assert problems == ['roost_problem{kind="host_down",severity="warning",subject="host2.example.org"} 1']

        hosts[1]["maintenance"] = True
        write_plan(m, hosts, 2)
        wait_problems(front, "host_maintenance", "host_applying")
        assert m.roost("status", "--check").startswith("OK: All is well") and states(m) == ["behind", "maintenance"]

        hosts[1] = planned(2, name="new.example.org", key="new")
        write_plan(m, hosts, 3)
        assert "roost setup invite new.example.org | ssh root@new.example.org roost setup join" in wait_problems(front, "host_awaited", "host_applying")
        assert states(m)[1] == "invited"
        m.members["backenda2"].start()
        m.frontends[1].start()
        wait_problems(front, "host_not_joined", "host_applying")
        write_reports(m, hosts, 3, error="no <b>room\x1b[2J" + "é" * 5000)
        assert "no <b>room?[2J" in wait_problems(front, "host_plan_failed", "host_plan_failed")
        assert "<b>room" not in http(f"127.0.0.1:{front.admin}", "/")[1] and "\x1b" not in m.roost("status")
        write_reports(m, hosts, 3)
        wait_problems(front)
        assert states(m) == ["up", "up"]


def test_a_reboot_is_a_maintenance_for_ten_minutes():
    with two_hosts() as m:
        hosts = [planned(1), planned(2)]
        write_joined(m, hosts)
        kill_together(m.members["backenda2"], m.frontends[1])
        for age_s, kind in (0, "host_maintenance"), (601, "host_down"), (540, "host_maintenance"), (-3600, "host_down"):
            write_reports(m, hosts[1:], 1, reboot=int(time.time()) - age_s)
            assert ("is rebooting" in wait_problems(m.frontends[0], kind)) == (kind == "host_maintenance")


@pytest.mark.skipif(not schedule.IS_ACTIVE, reason="this test spans ten minutes")
def test_a_clock_that_is_ahead_does_not_prolong_a_reboot():
    with two_hosts() as m:
        hosts = [planned(1), planned(2)]
        write_joined(m, hosts)
        write_reports(m, hosts[1:], 1, reboot=int(time.time()) + 500)
        kill_together(m.members["backenda2"], m.frontends[1])
        wait_problems(m.frontends[0], "host_maintenance")
        wait_for(lambda: states(m) == ["up", "down"], "the host counts as lost", 660, pause=30)


def test_the_reboot_of_the_only_directory_advises_no_command_that_needs_it():
    with two_hosts() as m:
        hosts = [planned(1), planned(2, mupdate=True)]
        write_joined(m, hosts)
        write_reports(m, hosts[1:], 1, reboot=int(time.time()))
        assert "roost host maintenance" in wait_problems(m.frontends[0], "host_maintenance")
        m.mupdate.kill()
        wait_for(lambda: [p for p in health(m.frontends[0])["problems"] if "is rebooting" in p["text"] and "roost host" not in p["advice"]], "the advice changes", pause=0.5)


def test_the_survivor_of_two_reports_without_the_directory():
    with two_hosts() as m:
        write_joined(m, [planned(1, mupdate=True), planned(2)])
        kill_together(m.mupdate, m.first, m.frontends[0])
        for restarts in False, True:
            if restarts:
                m.members["backenda2"].stop()
                m.members["backenda2"].start()
            def report():
                status = m.json("status", "--no-retry", check=False)
                return {"no_master", "host_down"} <= {p["kind"] for p in status["health"]["problems"]} and status
            status = wait_for(report, "the lost host", pause=0.5)
            problems = status["health"]["problems"]
            assert [host["state"] for host in status["hosts"]] == ["down", "up"] and status["health"]["severity"] == "critical"
            assert [p["kind"] for p in problems if p["kind"].endswith("_down")] == ["host_down"]
            assert all("run `roost host alone` on host2.example.org" in p["advice"] for p in problems if p["kind"] in ("no_master", "host_down"))

        shutil.rmtree(m.mupdate.values["configdirectory"])
        m.mupdate.start()
        wait_for(lambda: "backenda waits for" in m.roost("status", check=False), "the member has joined the new directory", pause=0.5)
        m.roost("promote", "backenda", "backenda2", "--yes")
        write_plan(m, [planned(1), planned(2, mupdate=True)], 1001)
        text = wait_problems(m.mupdate, "host_down", "host_applying", timeout=60)
        assert "host1.example.org is down" in text and "It had backenda1, frontend1 and a mail queue" in text and "alone" not in text


def test_the_holder_of_the_service_address_is_named():
    with two_hosts() as m:
        write_joined(m, [planned(1, mupdate=True), planned(2)])
        assert "service address" not in m.roost("status")
        for front in m.frontends:
            reload(front, service_address="192.0.2.40")
        assert "The service address 192.0.2.40 is on no host\n" in m.roost("status") and m.json("status")["service_address_on"] == []
        assert "Users are not served." in m.roost("status", "--check", check=False)
        wait_problems(m.frontends[0], "service_address_unheld")
        reload(m.frontends[1], service_address="127.0.0.1")
        assert "The service address 127.0.0.1 is on host2.example.org\n" in m.roost("status")
        assert m.json("status")["service_address_on"] == ["host2.example.org"]


def test_backups_that_are_missing_or_out_of_reach():
    with two_hosts(backups_on="backenda2") as m:
        front, hosts = m.frontends[0], [planned(1, mupdate=True), planned(2, backups=True)]
        write_joined(m, hosts)
        assert "host2.example.org has no backup of backenda yet" in wait_problems(front, "host_lacks_backups")
        m.roost("backup")
        wait_problems(front)
        assert "out_of_reach" not in api(front).get("/backups")["items"][0]

        m.members["backenda2"].kill()
        wait_problems(front, "member_down", "backups_unreachable")
        m.frontends[1].kill()
        assert "No other host has the backups of backenda" in wait_problems(front, "host_down")
        assert api(front).get("/backups")["items"][0]["out_of_reach"]

        shutil.rmtree(f"{m.dir}/vault/points")
        m.members["backenda2"].start()
        m.frontends[1].start()
        wait_problems(front, "host_lacks_backups")
        assert api(front).get("/backups")["items"][0]["out_of_reach"]


def test_a_host_that_stays_behind_the_plan():
    with two_hosts() as m:
        hosts = [planned(1, mupdate=True), planned(2)]
        write_joined(m, hosts)
        write_plan(m, hosts, 2)
        write_reports(m, hosts[:1], 2)
        wait_problems(m.first, "host_applying")
        assert states(m) == ["up", "behind"] and "NOTICE:   Host host2.example.org is applying a change" in m.roost("status", "--check")
        m.frontends[1].stop()
        wait_for(lambda: "frontend2 down" in wait_problems(m.first, "host_applying"), "the restart is reported")
        assert health(m.first)["severity"] == "warning"
        m.frontends[1].start()
        wait_for(lambda: health(m.first)["severity"] == "notice", "the restart has ended")
        assert "changed 5 min ago" in wait_problems(m.first, "host_behind", timeout=400, pause=20)

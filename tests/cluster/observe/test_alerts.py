"""The operator gets one mail when a problem has lasted, and one at its end (docs/reference/status.md). A round takes one second here."""
import contextlib
import pathlib
import shutil
import signal

import pytest

from alerting import OUTSIDE, POSTMASTER, alerting, labels, mails, page, pass_rounds, sender, wait_mail, watchers, words
from host_records import planned, write_joined, write_plan, write_reports
from local import delivery_code
from queue_copies import CopyingHost
from roost import Murder, kill_together, reload, roost, send_signal, status, wait_for


def kinds(m):
    return {p["kind"] for p in m.json("status", check=False)["health"]["problems"]}


def test_the_loss_of_the_senders_host_and_the_directory_is_mailed_once():
    with alerting() as m:
        lost = sender(m)
        lost.kill()
        wait_for(lambda: m.master() and status(m.master())["in_sync"] == m.master().name, "one member serves alone")
        m.mupdate.kill()
        text = wait_mail(m, 1).get_content()
        assert text.count("It began at") == 2 and f"{lost.name} down" in text and "systemctl start roost-mupdate" in " ".join(text.split())
        m.mupdate.start()
        lost.start()
        for kind in "member_down", "mupdate_down":
            m.hook.wait("vnd.roost.alert.problem.ended", **{"vnd.roost.kind": kind})
        pass_rounds(m, 7)
        assert labels(m).count("WARNING:") == 1 and labels(m, POSTMASTER) == labels(m)
        assert sum(mail.get_content().count("ENDED:") for mail in mails(m)) == len(m.hook.events("vnd.roost.alert.problem.began")) == 2


def test_a_host_that_is_lost_and_replaced_is_mailed_once():
    """It has the sender. Its successor has another name, and needs many rounds to start all its daemons."""
    with alerting() as m:
        m.add_frontend()
        hosts = [planned(1), planned(2), {"id": 3, "name": "host3.example.org", "key": "key3", "mupdate": True}]
        write_joined(m, hosts)
        member = sender(m)
        number = int(member.name[-1])
        kill_together(member, m.frontends[number - 1])
        assert wait_mail(m, 1)["Subject"] == f"[example.org] WARNING: Host host{number}.example.org is down"
        hosts[number - 1] = planned(number, name="new.example.org", key="new")
        write_plan(m, hosts, 2)
        pass_rounds(m, 8)
        shutil.rmtree(member.values["configdirectory"])
        member.start()
        write_reports(m, hosts, 2)
        pass_rounds(m, 8)
        assert labels(m) == ["WARNING:"] and "frontend_down" in kinds(m)
        m.frontends[number - 1].start()
        assert "All is well" in wait_mail(m, 2).get_content()
        assert mails(m)[1]["Subject"].endswith(f"Host host{number}.example.org has been replaced")
        pass_rounds(m, 7)
        assert labels(m) == ["WARNING:", "ENDED:"] and len(m.hook.events("vnd.roost.alert.problem.began")) == 1


def test_the_mails_about_a_lost_host_count_its_queue():
    with alerting(queue_takeover_s=8, delay_s=20) as m, contextlib.ExitStack() as undo:
        hosts = {n: undo.enter_context(contextlib.closing(CopyingHost(m, f"frontend{n}"))) for n in (2, 3)}
        fronts = {n: m.add_frontend({"queue_socket": host.queue.socket}) for n, host in hosts.items()}
        write_joined(m, [planned(1, mupdate=True), planned(2), planned(3, members=[])])
        for _ in range(3):
            hosts[3].receive()
        (hosts[2].dir / "stopped").touch()  # so it takes nothing over yet
        hosts[3].stop()
        fronts[3].kill()
        first = wait_mail(m, 1)
        assert (first["Subject"], first["Roost-Problems"]) == ("[example.org] WARNING: Host host3.example.org is down", "host_down")
        assert words(first).startswith("Some users may be affected. No mail is lost. ") and "3 messages of its queue wait as copies" in words(first)
        m.hook.wait("vnd.roost.alert.problem.began", **{"vnd.roost.title": "Host host3.example.org is down", "vnd.roost.kind": "host_down"})
        (hosts[2].dir / "stopped").unlink()
        wait_for(lambda: len(hosts[2].files()) == 3, "the takeover")
        hosts[3].boot()
        fronts[3].start()
        end = wait_mail(m, 2)
        assert end["Subject"] == "[example.org] ENDED: Host host3.example.org is back"
        assert "3 messages from the queue of frontend3 have been taken over" in words(end)
        assert "is down" not in words(end) and "wait" not in words(end)


def test_the_survivor_of_two_hosts_mails_once_without_the_directory():
    """The rounds are longer, because the probes need some seconds to find that users are not served."""
    with alerting(delay_s=50) as m:
        m.add_frontend()
        member = sender(m)
        number = int(member.name[-1])
        write_joined(m, [planned(n, mupdate=n == number) for n in (1, 2)])
        lost = m.mupdate, member, m.frontends[number - 1]
        kill_together(*lost)
        text = words(wait_mail(m, 1))
        assert text.startswith("Users are not served. ") and len(mails(m)[0]["Subject"]) <= 78
        assert f"The host host{number}.example.org is down" in text and "roost host alone" in text
        wait_for(lambda: status(m.members[f"backenda{3 - number}"])["lost_s"]["mupdate"] > 200, "other problems have had time", 300, pause=5)
        assert len(mails(m)) == 1
        for daemon in lost:
            daemon.start()
        wait_mail(m, 2)
        pass_rounds(m, 7)
        assert labels(m)[1:] == ["ENDED:"]


def test_maintenance_is_not_mailed():
    with alerting() as m:
        m.add_frontend()
        wait_for(lambda: not kinds(m), "the new site has erased its unencrypted records")
        write_joined(m, [planned(1, mupdate=True), planned(2, maintenance=True)])
        m.frontends[1].stop()
        m.members["backenda2"].stop()
        pass_rounds(m, 12)
        assert kinds(m) == {"host_maintenance"} and not m.mails


def test_the_directory_reports_the_only_member_and_stops_the_ping():
    with alerting(["backenda1"]) as m:
        m.create_user("fred")
        pass_rounds(m, 1)
        m.first.kill()
        assert sender(m) is m.mupdate
        pings = m.hook.pings
        assert "backenda" in wait_mail(m, 1)["Subject"] and m.hook.pings == pings
        assert delivery_code(m.frontends[0], "fred", b"Subject: test\r\n\r\n") // 100 == 4
        m.first.start()
        wait_for(lambda: delivery_code(m.frontends[0], "fred", b"Subject: test\r\n\r\n") == 250, "the repeated delivery")
        assert "All is well" in wait_mail(m, 2).get_content()
        pass_rounds(m, 7)
        assert [words(mail).partition(".")[0] for mail in mails(m)] == ["Users are not served", "Users are served, and no mail is lost"]
        assert labels(m) == ["CRITICAL:", "ENDED:"] and sender(m) is m.first


def test_a_restart_of_all_senders_repeats_nothing():
    with alerting(["backenda1"]) as m:
        spare = m.add_frontend()
        spare.kill()
        wait_mail(m, 1)
        sender(m)
        for d in watchers(m):
            d.stop()
        m.start()
        pass_rounds(m, 12)
        assert labels(m) == ["WARNING:"]
        spare.start()
        assert "ENDED: Frontend frontend2 is back" in wait_mail(m, 2)["Subject"]


def test_a_frozen_sender_is_replaced():
    with alerting() as m:
        frozen = sender(m)
        send_signal(frozen.process.pid, signal.SIGSTOP)
        try:
            assert frozen.name in wait_mail(m, 1)["Subject"]
        finally:
            send_signal(frozen.process.pid, signal.SIGCONT)
        wait_mail(m, 2)
        pass_rounds(m, 7)
        assert labels(m) == ["WARNING:", "ENDED:"]


def test_an_unsent_mail_is_shown_and_leaves_through_any_mta():
    with alerting() as m:
        for d in watchers(m):
            d.mta.set_down(True)
        m.add_frontend().kill()
        m.hook.wait("vnd.roost.alert.problem.began")
        wait_for(lambda: all(d.mta.attempts() for d in watchers(m)), "each daemon has tried", pause=0.2)
        assert "alert_unsent" in kinds(m)
        m.mupdate.mta.set_down(False)
        assert "frontend2" in wait_mail(m, 1)["Subject"]
        pass_rounds(m, 12)
        assert "alert_unsent" not in kinds(m) and sum("frontend2" in mail["Subject"] for mail in mails(m)) == 1


def test_a_refused_address_neither_delays_nor_repeats_the_others_mail():
    with alerting(to=f"never@example.org {OUTSIDE}") as m:
        m.add_frontend().kill()
        assert "550 nobody" in words(wait_mail(m, 2))
        pass_rounds(m, 12)
        assert len(m.mails) == 2
        done = roost("test-alert", m.first, status=1)
        assert OUTSIDE in done.stdout and "never@example.org: smtp_host: 550" in done.stderr and labels(m)[2] == "TEST:"


def report(action, quoted):
    return (f"Subject: Report\r\nContent-Type: multipart/report; boundary=b\r\n\r\n--b\r\nContent-Type: message/delivery-status\r\n\r\nAction: {action}\r\n"
            "Diagnostic-Code: smtp; 550 the sender's\r\n    domain \x1b is unknown\r\n\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n").encode() + quoted + b"\r\n--b--\r\n"


def test_a_bounce_is_shown_until_a_later_test_arrives():
    with alerting(["backenda1"], delay_s=300) as m:
        def bounces():
            return [p["text"] for p in m.json("status", check=False)["health"]["problems"] if p["kind"] == "alert_bounced"]

        def deliver(text, sender=""):
            assert delivery_code(m.frontends[0], "fred", text, sender) == 250

        def send_test():
            roost("test-alert", m.first)
            return [mail.text for mail in m.mails[-2:]]
        m.create_user("fred")
        own, outside = send_test()
        deliver(report("delayed", outside))
        deliver(report("failed", outside.replace(b"<alert.1", b"<alert.2")))
        deliver(report("failed", outside), "pat@example.net")
        assert bounces() == []
        deliver(report("failed", outside))
        deliver(own, POSTMASTER)
        assert bounces() == [f"An alert from {POSTMASTER} to {OUTSIDE} has bounced: 550 the sender's domain is unknown"]
        m.first.stop()
        m.first.start()
        m.wait_master()
        wait_for(bounces, "the bounce outlasts a restart")
        own, outside = send_test()
        wait_for(lambda: delivery_code(m.frontends[0], "fred", own, POSTMASTER) == 250, "a delivery")
        assert bounces() == []
        deliver(report("failed", outside))
        assert bounces()
        reload(m.first, alert_to=f"{POSTMASTER} sam@example.net")
        assert bounces() == []


def test_a_healthy_site_writes_nothing_and_a_brief_problem_is_not_mailed():
    with alerting() as m:
        def files():
            return {p: p.stat().st_mtime_ns for p in pathlib.Path(m.dir).glob("*/alerts-*")}
        m.hook.status = 404
        wait_for(lambda: "alert_ping_failed" in kinds(m), "the failed ping is shown")
        m.hook.status = 200
        pass_rounds(m, 8)
        before, logs = files(), {d: len(d.text()) for d in watchers(m) + m.frontends}
        pass_rounds(m, 15)
        assert files() == before and not m.mails
        assert [line for d, size in logs.items() for line in d.text()[size:].splitlines() if " debug " not in line] == []


def test_a_reload_turns_alerts_on_and_off():
    with Murder() as m:
        for value in "yes", "no":
            m.first.values.update(alerts=value, alert_delay_s=1)
            m.first.write()
            send_signal(m.first.process.pid, signal.SIGHUP)
            wait_for(lambda: page(m.first).get("sender", False) == (value == "yes"), f"alerts: {value}")


@pytest.mark.parametrize("values, error", [({"alert_to": "fred"}, "NAME@DOMAIN"), ({"alert_to": "a@b>,c@d"}, "NAME@DOMAIN"), ({"alert_to": "a@b " * 5}, "more than 4"),
                                           ({"alert_to": "a@b"}, "needs smtp_host"), ({"alert_to": "a@b", "alert_ping_url": "ftp://localhost/"}, "http or https"),
                                           ({}, "--alerts")])
def test_bad_settings_are_named(values, error):
    member = Murder().first
    member.values.update(alerts="yes", **values)
    member.write()
    assert error in roost("test-alert", member, status=1).stderr

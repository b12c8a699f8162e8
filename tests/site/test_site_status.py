"""The status of three real hosts says what is the case: who has the service address, who applies a change, and who is lost."""
import contextlib
import itertools
import json

import pytest

import internet
from front_door import ADDRESS, the_holder
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("status"))) as site:
        site.set_up(f"--service-address {ADDRESS}")
        site.publish_host("first.example.org", site.host.address)
        others = [site.add_host(name, f"192.0.2.{number}") for number, name in ((2, "second"), (3, "third"))]
        site.sh("roost host add second.example.org third.example.org")
        for host in others:
            host.sh("systemctl stop postfix postfix@-; systemctl mask postfix")
            site.sh(f"roost setup invite {host.name}.example.org | ssh root@{host.name}.example.org roost setup join")
        site.confirm_key()
        site.host.until("test -e /etc/roost/setup/private/converted && roost status --check", 240)
        site.sh("roost backup")
        site.host.until("roost status --check", 180)
        yield site


def status(host):
    return json.loads(host.sh("roost status --json || true"))


def watch(host, is_done, what):
    """The problems that HOST reports until IS_DONE(status), as lists of (kind, severity, subject) without repetitions."""
    seen = []

    def look():
        report = status(host)
        seen.append([(p["kind"], p["severity"], p["subject"]) for p in report["health"]["problems"]])
        return is_done(report)
    wait_for(look, what, 300, pause=0.5)
    series = [problems for problems, _ in itertools.groupby(seen)]
    print(what, *series, sep="\n")
    return series


def test_it_names_the_holder_and_the_restriction(site):
    printed = site.sh("roost status")
    assert f"The service address {ADDRESS} is on {the_holder(site).name}.example.org\n" in printed
    assert "restrict_backends is in force" in printed


def test_a_change_that_restarts_the_members_is_one_problem_for_each_host(site):
    site.sh("systemd-run --unit change -p RemainAfterExit=yes roost config set lease_ms 6000")
    series = watch(site.host, lambda _: "running" not in site.sh("systemctl show -p SubState change"), "the change")
    assert "Result=success" in site.sh("systemctl show -p Result change")
    kinds = {kind for problems in series for kind, _, _ in problems}
    assert "host_applying" in kinds and not kinds & {"member_down", "frontend_down"}
    site.host.until("roost status --check", 180)


def test_a_lost_holder_is_reported_as_a_host(site):
    lost = the_holder(site)
    asked = next(host for host in site.hosts if host is not lost)
    lost.cut_power()
    series = watch(asked, lambda report: report["health"]["title"] == f"Host {lost.name}.example.org is down", "the loss")
    assert not {kind for problems in series for kind, severity, _ in problems if severity == "warning"} & {"status_unreadable", "member_down", "frontend_down"}
    wait_for(lambda: status(asked)["health"]["effect"] == "Users are served, and no mail is lost.", "nobody is affected", 120, pause=1)
    assert status(asked)["service_address_on"] == [f"{the_holder(site).name}.example.org"]

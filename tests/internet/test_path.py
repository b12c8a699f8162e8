"""The status names each program of the mail path that is stopped or hangs, and the probes leave nothing behind."""
import json
import smtplib

import pytest

from internet import message, new_subject
from roost import wait_for

CONFIG = "/etc/roost/frontend.conf"


def status(site):
    return json.loads(site.sh("roost status --json"))


def path(site):
    return json.loads(site.sh("curl -sf http://localhost:8080/status.json"))["mail_path"]


def wait_until_proved(site):
    wait_for(lambda: path(site)["state"] == "passed", "the path is proved", 90)


def named(site, *subjects):
    """Waits until the status has those problems of the path, and no others. Returns the first."""
    def find():
        found = [p for p in status(site)["health"]["problems"] if p["kind"].startswith("mail_p") and p["severity"] != "notice"]
        return [p["subject"] for p in found] == [f"front1/{subject}" for subject in subjects] and found[0]
    return wait_for(find, f"the status names {subjects}", 90, pause=0.5)


@pytest.fixture(scope="module", autouse=True)
def frequent_probes(site):
    site.sh(f"echo 'mail_probe_interval_s: 1' >>{CONFIG}; systemctl reload roost-frontend")
    yield
    site.sh(f"sed -i /^mail_probe_interval_s/d {CONFIG}; systemctl reload roost-frontend")
    wait_until_proved(site)


@pytest.fixture(autouse=True)
def proved_before(site, frequent_probes):
    wait_until_proved(site)


def test_setup_proves_the_path_and_probes_leave_nothing(site):
    assert "mail path: a probe has passed through Postfix to each server" in site.printed
    assert {p["name"] for p in path(site)["parts"]} >= {"smtp", "submission", "submissions", "site-smtp", "unbound", "redis", "rspamd", "mta-sts", "incoming", "filter",
                                                        "outgoing", "signing", "delivery"}
    assert site.folders("fred", "Probe of the mail path") == {}
    assert "roost-probe" not in site.sh("journalctl -u 'roost*' -o cat")


def test_a_stranger_cannot_send_a_probe(site):
    address = f"roost-probe={'0' * 32}@example.org"
    with site.smtp() as smtp, pytest.raises(smtplib.SMTPRecipientsRefused, match="550"):
        smtp.sendmail("", address, message("pat@example.net", address, new_subject(), X_Roost_Probe="front1"))


@pytest.mark.parametrize("unit, words", [("postfix", "accepts no mail"), ("rspamd", "is deferred"), ("redis-server@roost", "cannot learn"), ("unbound", "Unbound"),
                                         ("postfix-mta-sts-resolver", "MTA-STS")])
def test_a_stopped_program_is_named_and_the_advice_repairs_it(site, unit, words):
    with site.stopped(unit):
        problem = named(site, unit)
        assert words in problem["text"] and "first" in problem["text"]
        assert f"systemctl restart {unit} " in problem["advice"]
        site.sh(f"systemctl restart {unit}")
        wait_until_proved(site)


@pytest.mark.parametrize("unit", ["rspamd", "redis-server@roost"])
def test_a_hanging_program_is_named_and_not_those_that_wait_for_it(site, unit):
    site.sh(f"systemctl kill --signal=STOP {unit}")
    try:
        assert named(site, unit)["kind"] == "mail_program_down"
    finally:
        site.sh(f"systemctl kill --signal=CONT {unit}")


def test_a_missing_policy_service_is_named_and_not_postfix(site):
    site.sh(f"sed -i 's/^policy_listen/#&/' {CONFIG}; systemctl restart roost-frontend")
    try:
        assert "policy_listen" in named(site, "policy")["advice"]
    finally:
        site.sh(f"sed -i 's/^#policy_listen/policy_listen/' {CONFIG}; systemctl restart roost-frontend")
    wait_for(lambda: '"policy"' in site.sh("curl -s http://localhost:8080/status.json || true"), "the frontend is back")


def test_a_resolver_that_gets_wrong_signatures_is_named(site):
    try:
        with site.dns.failing(".", "bogus"):
            assert "root zone" in wait_for(lambda: [p for p in status(site)["health"]["problems"] if p["subject"] == "front1/dns"], "the status names DNS", 90, pause=0.5)[0]["text"]
    finally:
        site.sh("systemctl restart unbound")


def test_a_filter_that_postfix_bypasses_is_named(site):
    milters = site.sh("postconf -h smtpd_milters").strip()
    site.sh("postconf smtpd_milters=; postfix reload")
    try:
        assert "is not filtered" in named(site, "filter")["text"]
    finally:
        site.sh(f"postconf 'smtpd_milters={milters}'; postfix reload")


def test_a_signer_without_its_keys_stops_outgoing_mail(site):
    site.sh("mv /run/roost-keys/maps /run/roost-keys/maps.away")
    try:
        assert "451" in named(site, "outgoing")["text"]
    finally:
        site.sh("mv /run/roost-keys/maps.away /run/roost-keys/maps")

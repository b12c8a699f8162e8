"""The setting virus_scanner, with the real ClamAV and signatures of the test's own."""
import json
import random

import pytest

import clamav
from attached import forwarded, incoming, mail, multipart, part, reply, submitted, zipped
from clamav import PATTERN, VIRUS
from internet import new_subject
from roost import wait_for

ALERT = "Alerts reach this address"
CONFIG = "/etc/roost/frontend.conf"
INFECTED = part(b"before " + PATTERN + b" after", "notes.dat")


def is_refused(answer):
    return answer.startswith("554") and VIRUS in answer


def is_deferred(answer):
    return answer.startswith("451") and "ClamAV" in answer


def named(site, *wanted):
    """Waits until the status has those problems of the mail path and the scanner, and no others. Returns them."""
    def find():
        found = [p for p in json.loads(site.sh("roost status --json"))["health"]["problems"] if p["kind"].startswith(("mail_p", "virus"))]
        return [f"{p['kind']} {p['subject']}" for p in found] == list(wanted) and [found]
    return wait_for(find, f"the status names {wanted}", 90, pause=0.5)[0]


def test_the_setting_is_refused_where_it_cannot_work(site):
    def refusal(options=""):
        printed = site.host.fails(f"roost config set virus_scanner clamav {options}")
        assert "virus_scanner" not in site.sh("roost config show") and incoming(site, INFECTED) == "250"
        return printed

    started = site.sh("systemctl show -P MainPID rspamd")
    site.sh(f"rm -f /{clamav.SIGNATURES}/*; mv /usr/sbin/clamd .")
    try:
        assert "apt-get install clamav-daemon" in refusal()
    finally:
        site.sh("mv clamd /usr/sbin")
    assert "lacks ClamAV's signatures" in refusal()
    clamav.prepare(site.host)
    assert "for the whole site" in refusal("--role frontend")
    assert site.sh("systemctl show -P MainPID rspamd") == started
    site.sh(f"echo damaged >/{clamav.SIGNATURES}/daily.cud")
    assert "undone" in (printed := refusal("--wait 20")) and "ClamAV does not work" in printed


@pytest.fixture(scope="module")
def scanning(site):
    clamav.prepare(site.host)
    clamav.turn_on(site.host)
    site.sh(f"echo 'mail_probe_interval_s: 1' >>{CONFIG}; systemctl reload roost-frontend")
    yield site
    site.sh(f"sed -i /^mail_probe_interval_s/d {CONFIG}; roost config unset virus_scanner; systemctl stop clamav-daemon.socket clamav-daemon")


def test_a_virus_is_refused_from_strangers_and_users(scanning):
    for attachment in INFECTED, forwarded(INFECTED), part(zipped({"a.zip": zipped({"a.dat": PATTERN})}), "a.zip"):
        assert is_refused(incoming(scanning, attachment))
    assert is_refused(submitted(scanning, INFECTED))
    for first_field in b"X-Unknown: " + b"x" * 900, b"X-Roost-Alert: yes", b"X-Roost-Redirected-By: fred@example.org":
        with scanning.smtp() as smtp:
            assert is_refused(reply(smtp, "", "fred@example.org", first_field + b"\r\n" + mail("pat@example.net", "fred@example.org", INFECTED)[1]))
    assert incoming(scanning, part(zipped({"secret.dat": "x" * 99}, is_encrypted=True), "secret.zip")) == submitted(scanning, part()) == "250"
    assert "X-Roost-Probe-Scan" not in scanning.stored("fred", scanning.deliver("fred@example.org"))[1]


def test_large_mail_is_scanned_and_a_limit_is_logged(scanning):
    assert is_refused(incoming(scanning, part(random.randbytes(27 << 20) + PATTERN, "large.dat"))), "Debian's limits are 25 MB"
    many_files = part(zipped({f"{i}.txt": f"the file number {i}" for i in range(10100)}), "sources.zip")
    assert incoming(scanning, many_files) == "250"
    scanning.host.until("grep -q 'ROOST_PARTLY_SCANNED.*MaxFiles' /var/log/rspamd/rspamd.log", 20)
    assert is_refused(incoming(scanning, INFECTED, many_files))
    nested = INFECTED
    for _ in range(20):
        nested = multipart(nested)
    assert incoming(scanning, nested).startswith("554")


def test_the_limits_follow_the_size_of_messages_and_other_options_stay(scanning):
    scanning.sh("sed -i 's/^MaxScanSize.*/MaxScanSize 900M/' /etc/clamav/clamd.conf; roost config set maxmessagesize 150M")
    try:
        assert {"StreamMaxLength 152M", "MaxFileSize 152M", "MaxScanSize 900M", "User clamav"} <= set(scanning.sh("cat /etc/clamav/clamd.conf").splitlines())
        assert f"File size limit set to {152 << 20} bytes" in scanning.sh("cat /var/log/clamav/clamav.log")
    finally:
        scanning.sh("roost config unset maxmessagesize")


def test_mail_waits_while_clamav_is_down_but_alerts_and_redirects_pass(scanning):
    scanning.add_user("forwarder")
    scanning.put_script("forwarder", 'redirect "copy@example.net";')
    named(scanning)
    with clamav.stopped(scanning.host):
        assert is_deferred(incoming(scanning, part())) and is_deferred(submitted(scanning, part()))
        [problem] = named(scanning, "mail_program_down front1/clamav-daemon")
        alerts = len(scanning.folders("fred", ALERT).get("INBOX", []))
        scanning.sh("roost test-alert")
        wait_for(lambda: len(scanning.folders("fred", ALERT).get("INBOX", [])) > alerts, "the alert has arrived")
        scanning.sh(f"echo 'Subject: {(subject := new_subject())}' | sendmail forwarder@example.org")
        scanning.provider.received("copy@example.net", subject)
        scanning.sh(problem["advice"].partition("then run: ")[2].partition(" (")[0])
        named(scanning)
    assert incoming(scanning, part()) == "250"


def test_missing_and_old_signatures_are_reported(scanning):
    scanning.sh(f"cd /{clamav.SIGNATURES}; rm daily.cud; echo 'Other:0:*:{b'another pattern'.hex()}' >other.ndb; systemctl restart clamav-daemon")
    assert is_deferred(incoming(scanning, INFECTED))
    wait_for(lambda: "no signatures" in named(scanning, "mail_program_down front1/clamav-daemon")[0]["advice"], "the status has the cause")
    clamav.prepare(scanning.host, age_days=5)
    assert "freshclam" in named(scanning, "virus_signatures_old front1")[0]["advice"]
    assert is_refused(incoming(scanning, INFECTED))
    clamav.prepare(scanning.host)
    named(scanning)


def test_probes_raise_no_alarm_and_the_setting_can_be_removed(scanning):
    def count(pattern, file):
        return int(scanning.sh(f"grep -c '{pattern}' /var/log/{file} || true"))

    findings, probes = count("FOUND", "clamav/clamav.log"), count("id: <roost-probe", "rspamd/rspamd.log")
    wait_for(lambda: count("id: <roost-probe", "rspamd/rspamd.log") > probes + 4, "further probes have passed")
    assert count("FOUND", "clamav/clamav.log") == findings
    with clamav.stopped(scanning.host):
        assert "no longer used" in scanning.sh("roost config unset virus_scanner --keep")
        assert incoming(scanning, INFECTED) == "250"
        named(scanning)

"""A frontend's probes, through stand-ins for Postfix and Rspamd. tests/internet/test_path.py has the real programs."""
import contextlib
import json
import signal
import subprocess
import time
from pathlib import Path

import pytest

import clamav
import released
from imap_commands import messages
from local import Lmtp
from probed_mta import Milter, Relay, look_up, signer
from roost import Murder, free_port, http, metric, metrics_of, reload, status, wait_for
from tools import roost, write_admin_config

RESULTS = b"Authentication-Results: mail.example.org;\r\n\tnone\r\n"
NAMES = {"virtdomains": "userid", "defaultdomain": "example.org"}


def new_key():
    return subprocess.run(["openssl", "genrsa", "-traditional", "2048"], capture_output=True, check=True).stdout


class Host:
    """A frontend with its programs, in front of the servers of M."""

    def __init__(self, m, undo):
        self.m, self.config = m, m.dir + "/admin.conf"
        write_admin_config(self.config, m.mupdate_port)
        self.socketmap = f"127.0.0.1:{free_port()}"
        self.incoming, self.outgoing = (undo.enter_context(contextlib.closing(Relay(self.socketmap, change))) for change in (RESULTS.__add__, bytes))
        self.milter = undo.enter_context(contextlib.closing(Milter()))
        self.list = Path(m.dir, "mail-programs")
        self.programs = f"smtp {self.incoming.address} postfix\nsite-smtp {self.outgoing.address} postfix\nrspamd {self.milter.address} rspamd\n"
        self.list.write_text(self.programs)
        self.frontend = m.add_frontend({**NAMES, "public_name": "mail.example.org", "socketmap_listen": self.socketmap})
        self.incoming.lmtp = self.outgoing.lmtp = f"127.0.0.1:{self.frontend.lmtp}"

    def begin(self, interval=1):
        reload(self.frontend, mail_programs_file=self.list, mail_probe_interval_s=interval)

    def admin(self, *words):
        return roost(*words, "-C", self.config)

    def health(self):
        return json.loads(self.admin("status", "--json"))["health"]

    def problems(self):
        return {(p["kind"], p["subject"]): p for p in self.health()["problems"] if p["kind"].startswith("mail_p")}

    def reports(self, kind, subject):
        """Waits until that is the only problem of the path, and returns it."""
        return wait_for(lambda: len(found := self.problems()) == 1 and found.get((kind, f"frontend1/{subject}")), f"{kind} of {subject}", 60)

    def parts(self):
        return {(p["name"], p.get("server")): p["state"] for p in status(self.frontend)["mail_path"]["parts"]}

    def wait_until_proved(self):
        wait_for(lambda: status(self.frontend)["mail_path"]["state"] == "passed", "the path is proved", 60)

    def wait_for_rounds(self, count):
        seen = len(self.incoming.mails())
        wait_for(lambda: len(self.incoming.mails()) > seen + count, f"{count} more rounds")


@contextlib.contextmanager
def running_host(m):
    with contextlib.ExitStack() as undo:
        m.start()
        try:
            yield Host(m, undo)
        finally:
            m.stop()


@pytest.fixture(scope="module", name="proved")
def proved_host():
    with running_host(Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=NAMES)) as host:
        host.m.create_user("fred")
        wait_for(lambda: "example.org" in host.admin("domain", "list"), "the domain exists")
        key = Path(host.m.dir, "dkim.key")
        key.write_bytes(new_key())
        host.admin("dkim", "import", "example.org", "--key", key, "--selector", "first")
        host.admin("alias", "add", "@example.org", "fred", "pat@example.net")
        host.sign = host.outgoing.filter = signer("example.org", "first", key.read_bytes())
        host.begin()
        yield host


@pytest.fixture(name="host")
def repaired_host(proved):
    proved.wait_until_proved()
    yield proved
    proved.incoming.filter, proved.outgoing.filter = RESULTS.__add__, proved.sign
    proved.incoming.is_stuck = proved.outgoing.is_down = proved.milter.is_hanging = False
    proved.incoming.is_full = proved.outgoing.is_full = False
    proved.list.write_text(proved.programs)


def test_postfix_accepts_more_than_roost(host):
    def warning():
        return next((p["text"] for p in host.health()["problems"] if p["kind"] == "mta_accepts_larger_messages"), "")
    for offered, words in (50000001, "of up to 50000001 bytes, but Roost bounces those over 50000000 bytes"), (0, "of any size"):
        host.outgoing.size_limit = offered
        wait_for(lambda words=words: words in warning(), "the status reports it", 60)
        assert status(host.frontend)["mail_path"]["state"] == "passed", "other mail passes"
    host.outgoing.size_limit = 50000000
    wait_for(lambda: not warning(), "the warning ends")


@pytest.mark.sanitized
def test_probes_reach_each_server_and_leave_nothing(host):
    host.wait_for_rounds(2)
    assert host.parts().keys() == {(name, None) for name in ("smtp", "site-smtp", "rspamd", "incoming", "filter", "outgoing", "signing")} | {
        ("delivery", "backenda"), ("delivery", "backendb")}
    assert "Postfix, Rspamd, Incoming mail, The filter, Outgoing mail, Signing, Delivery to backenda, Delivery to backendb" in host.admin("status")
    assert metric(host.frontend, "roost_mail_path_proved") == 1
    assert 'roost_mail_path_part_up{part="delivery",target="backendb"} 1' in metrics_of(host.frontend)
    assert {mail.sender for mail in host.incoming.mails() + host.outgoing.mails()} == {"<>"}
    assert messages(host.m.raw().login("fred")) == 0 and status(host.frontend)["accepted"] == 0
    assert not any(" mail.message." in d.text() for d in (host.frontend, *host.m.members.values()))


@pytest.mark.smoke
def test_nobody_else_can_use_the_address_of_a_probe(host):
    host.wait_for_rounds(1)
    used = host.incoming.mails()[0].recipients[0]
    assert look_up(host.socketmap, "aliases", "anybody@example.org").startswith("OK")
    for address in used, f"roost-probe={'0' * 32}@example.org":
        assert [look_up(host.socketmap, name, address) for name in ("recipients", "aliases", "senders")] == ["NOTFOUND "] * 3
    with contextlib.closing(Lmtp(host.incoming.lmtp)) as lmtp:
        assert [code for code, _ in lmtp.deliver("", [used, "fred@example.org"], b"A: b\r\n")] == [250, 452]
        assert [code for code, _ in lmtp.deliver("pat@example.net", [used], b"A: b\r\n")] == [550]


@pytest.mark.parametrize("change, why", [
    (lambda host: bytes, "without a signature by the key first"),
    (lambda host: signer("example.org", "first", new_key()), "not valid"),
    (lambda host: lambda text: host.sign(text) + b"A footer.\r\n", "not valid"),
    (lambda host: lambda text: host.sign(text).replace(b"Subject: ", b"Subject: [tag] "), "not valid"),
], ids=["unsigned", "other key", "changed body", "changed header"])
def test_only_a_valid_signature_by_the_present_key_passes(host, change, why):
    host.outgoing.filter = change(host)
    assert why in host.reports("mail_path_broken", "signing")["text"]


def test_a_filter_that_is_bypassed_is_named(host):
    host.incoming.filter = RESULTS.replace(b"mail.example.org", b"mail.example.net").__add__
    assert host.reports("mail_path_broken", "filter")["severity"] == "critical"


def test_a_refusal_is_quoted_unless_a_hanging_program_explains_it(host):
    host.outgoing.is_down = True
    assert "Postfix replies 451 down" in host.reports("mail_path_broken", "outgoing")["text"]
    host.milter.is_hanging = True
    assert "systemctl restart rspamd" in host.reports("mail_program_down", "rspamd")["advice"]
    assert host.parts()["outgoing", None] == "unknown"


def test_the_virus_scanner_is_checked_and_must_have_scanned_the_probe(host):
    def old_signatures():
        return [p["text"] for p in host.health()["problems"] if p["kind"] == "virus_signatures_old"]

    with contextlib.closing(clamav.StandIn(f"{host.m.dir}/clamd")) as scanner, contextlib.ExitStack() as undo:
        host.list.write_text(f"{host.programs}clamav {scanner.server_address} clamav-daemon\n")
        undo.callback(reload, host.frontend, virus_scanner="none")
        reload(host.frontend, virus_scanner="clamav")
        host.reports("mail_path_broken", "virus-scan")
        host.incoming.filter = (RESULTS + b"X-Roost-Probe-Scan: ok\r\n").__add__
        host.wait_until_proved()
        assert not old_signatures()
        scanner.repair(age_days=4)
        assert "4 days old" in wait_for(old_signatures, "the status has the age")[0]

        scanner.result, host.outgoing.is_down = "Error writing to temporary file ERROR", True
        wait_for(lambda: host.parts()["clamav", None] == "failed", "the scan fails")
        assert "temporary file" in host.reports("mail_program_down", "clamav-daemon")["advice"]
        scanner.version = "ClamAV 1.4.3"
        wait_for(lambda: "no signatures" in host.reports("mail_program_down", "clamav-daemon")["advice"], "the status has the cause")


def test_port_25_gets_no_probe_about_which_postfix_would_mail_the_postmaster(host):
    host.outgoing.is_full = True
    wait_for(lambda: host.outgoing.refusals > 1, "a round has ended")
    host.incoming.is_full = True
    assert "452 4.3.1" in wait_for(lambda: host.problems().get(("mail_path_broken", "frontend1/incoming")), "the status has the reply", 60)["text"]
    assert host.incoming.refusals == 0


def test_a_requested_trial_shows_whether_postfix_accepts_mail(host):
    def trial(query):
        assert http(f"127.0.0.1:{host.frontend.admin}", f"/healthz{query}")[0] == 200
        return status(host.frontend)["mail_path"]["trial"]

    host.outgoing.is_down = True
    host.reports("mail_path_broken", "outgoing")
    assert trial("")["failures"] == 0, "none runs without a request"
    wait_for(lambda: (found := trial("?trial"))["failures"] > 1 and "451 down" in found["why"], "the failure is confirmed")
    began, before = time.monotonic(), trial("")["failures"]
    assert max(trial("?trial")["failures"] for _ in range(20)) <= before + 2 + time.monotonic() - began, "at most one begins each second"
    host.outgoing.is_down = False
    wait_for(lambda: trial("?thorough_trial")["failures"] == 0, "it passes")


def test_a_missing_policy_service_is_named(host):
    host.list.write_text(host.programs + f"policy 127.0.0.1:{free_port()} roost-frontend\n")
    problem = host.reports("mail_path_broken", "policy")
    assert problem["severity"] == "critical" and "465 and 587" in problem["text"]


def test_a_php_that_was_upgraded_is_not_to_be_restarted(host):
    host.list.write_text(host.programs + f"php 127.0.0.1:{free_port()}/ping php5.1-fpm\n")
    advice = host.reports("mail_program_down", "php5.1-fpm")["advice"]
    assert "`roost setup`" in advice and "systemctl" not in advice


def test_probes_that_stay_in_the_queue_are_reported_and_later_discarded(host):
    host.incoming.is_stuck = True
    queued = wait_for(lambda: host.incoming.queue[-1:], "a probe is in the queue")[0]
    assert look_up(host.socketmap, "recipients", queued.recipients[0]) == "NOTFOUND "
    assert "has not delivered it" in host.reports("mail_path_broken", "incoming")["text"]
    host.incoming.is_stuck = False
    host.wait_until_proved()
    assert host.incoming.queue == [] and {code for code, _ in host.incoming.replies} == {250}
    assert messages(host.m.raw().login("fred")) == 0


@pytest.mark.parametrize("line, why", [("exim 127.0.0.1:1 exim4", "not a known program"), ("unbound", "not NAME ADDRESS UNIT"), ("smtp 127.0.0.1:1 postfix", "twice")])
def test_a_wrong_list_is_reported(host, line, why):
    host.list.write_text(host.programs + line)
    assert why in host.reports("mail_path_broken", "list")["text"]


def test_a_server_that_hangs_fails_its_delivery_alone(host):
    member = host.m.members["backendb1"]
    member.process.send_signal(signal.SIGSTOP)
    try:
        wait_for(lambda: host.parts()["delivery", "backendb"] == "failed", "the delivery fails", 60)
        assert host.parts()["delivery", "backenda"] == "passed" and {code for code, _ in host.incoming.replies} == {250}
    finally:
        member.process.send_signal(signal.SIGCONT)
    host.wait_until_proved()


def test_all_is_not_well_before_the_first_probe_and_a_failover_raises_no_alarm():
    with running_host(Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits=NAMES)) as host:
        master = wait_for(host.m.in_sync_master, "both are in sync")
        host.list.unlink()
        host.begin(3600)
        assert "mail_path" not in status(host.frontend)
        host.list.write_text(host.programs)
        host.incoming.is_down = True
        host.begin(3600)
        wait_for(lambda: len(host.incoming.attempts()) >= 2, "two probes have failed")
        health = wait_for(lambda: (h := host.health())["severity"] == "notice" and h, "the cluster has started")
        assert health["headline"] == "The mail path of frontend1 is being checked"
        host.incoming.is_down = False
        host.wait_until_proved()
        assert host.health()["headline"] == "All is well"

        host.begin(1)
        master.kill()
        host.wait_for_rounds(1)

        def is_proved_again():
            assert all(p["severity"] == "notice" for p in host.problems().values())
            return status(host.frontend)["mail_path"]["state"] == "passed"
        wait_for(is_proved_again, "the next master confirms a probe")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_member_gets_no_message():
    m = Murder(limits=NAMES, notes_logins=True)
    m.first.executable = released.executable()
    with running_host(m) as host:
        host.begin()
        host.wait_until_proved()
        assert host.parts()["delivery", "backenda"] == "passed" and "roost-probe" not in m.first.text()

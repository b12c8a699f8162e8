"""The second of two hosts loses its power with mail in the real Postfix, returns, and hands its queue over. The tests build on each other."""
import contextlib
import email
import json
import re
import smtplib

import pytest

import internet
from internet import message, new_subject
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
SECOND, OPERATOR = "second.example.org", "operator@example.net"


def set_for_members(site, line):
    for host in site.hosts:
        host.sh(f"""sed -i '/^{line.partition(":")[0]}:/d' /etc/roost/backend-*.conf; echo '{line}' | tee -a /etc/roost/backend-*.conf
            sync; systemctl reload 'roost-backend@*'""")


def prepare(site):
    site.sh("roost setup")
    site.publish_domain("example.org")
    site.add_user("bob")
    site.slow = site.add_provider("slow.example", "192.0.2.98")
    set_for_members(site, "queue_takeover_s: 20")
    await_proof(site)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("lost-queue"))) as site:
        site.set_up()
        site.add_host("second", "192.0.2.2")
        site.set_up_all_hosts(f"--add-host {SECOND}")
        prepare(site)
        yield site


def copies(host):
    return json.loads(host.sh("curl -sf localhost:8080/status.json"))["queue"]["copies"]


def await_proof(site):
    for host in site.hosts:
        wait_for(lambda: copies(host)["proved"] and "error" not in copies(host), f"the probe has proved the copies of {host.name}", 180)
    site.host.until("roost wait in-sync 5 -C /etc/roost/backend-backenda1.conf")


def problems(site):
    return {p["kind"] for p in json.loads(site.sh("roost status --json || true"))["health"]["problems"] if p["kind"].startswith("queue_")}


def queued(host):
    """The directories of its messages, by id. Probes are left out."""
    return {m["queue_id"]: m["queue_name"] for m in map(json.loads, host.sh("postqueue -j 2>/dev/null").splitlines()) if "roost-probe" not in str(m["recipients"])}


def submit(site, recipients, port=587, **fields):
    with site.submission("fred", port, name=SECOND) as smtp:
        smtp.sendmail("fred@example.org", recipients, message("fred@example.org", recipients[0], subject := new_subject(), **fields))
    return subject


def receive(site, recipient):
    with site.smtp(SECOND, source=internet.OUTSIDE, helo=site.provider.mx) as smtp:
        smtp.sendmail("pat@example.net", recipient, site.provider.signed(message("pat@example.net", recipient, subject := new_subject())))
    return subject


def test_another_host_sends_what_waited_and_the_returning_host_does_not(site):
    second = site.hosts["second"]
    site.put_script("bob", 'require "copy"; redirect :copy "pat@slow.example";')
    site.add_user("dan")
    site.stored("dan", site.deliver("dan@example.org", body="A long line.\r\n" * 200))
    site.sh("roost alias add away@example.org --forward pat@slow.example; roost alias add team@example.org fred dan; roost quota set dan 1K")
    site.slow.server.is_down = True
    held = submit(site, ["held@slow.example"])
    wait_for(lambda: list(queued(second).values()) == ["deferred"], "the deferral")
    site.sh("roost queue hold --to held@slow.example")
    partly_sent = submit(site, ["pat@example.net", "pat@slow.example", "fred@example.org"], 465, body="A long line of text.\r\n" * 60000)
    forwarded, for_team = receive(site, "away@example.org"), receive(site, "team@example.org")
    second.sh(f"echo 'Subject: {(from_program := new_subject())}' | sendmail -f fred@example.org pat@slow.example")
    wait_for(lambda: sorted(queued(second).values()) == ["deferred"] * 4 + ["hold"], "the deferrals")
    site.stored("fred", partly_sent)

    # Postfix never tries the last ones, so only the milter's copies exist.
    second.sh("postconf master_service_disable=qmgr/unix; postfix reload")
    untried, local = submit(site, ["pat@slow.example"], body="The filter replaces this body. " * 200), receive(site, "bob@example.org")
    wait_for(lambda: copies(second)["copied"] >= 7, "a later scan")
    second.sh("postconf -X master_service_disable; sync /etc/postfix /etc/postfix/main.cf")
    ids = queued(second)
    second.cut_power()
    site.slow.server.is_down = False

    for subject in partly_sent, from_program, untried:
        mail = site.slow.received("pat@slow.example", subject)
        assert (mail.spf, mail.dmarc, len(mail.signers)) == ("pass", "pass", 1)
    assert mail.message["Content-Transfer-Encoding"] == "quoted-printable"
    mail = site.slow.received("pat@slow.example", forwarded)
    assert mail.spf == "pass" and mail.sealers and "example.net" in mail.signers
    site.stored("bob", local)
    wait_for(lambda: "roost=dan=" in site.sh("postqueue -j"), "the first host has the mail for the full mailbox")
    site.sh("roost quota set dan 1G; postqueue -f")
    wait_for(lambda: queued(site.host) == {queue_id: "hold" for queue_id, name in ids.items() if name == "hold"}, "only the held message is left")
    assert "at front2 (taken over)" in site.sh(f"roost trace '{untried}@example.org' || true")
    wait_for(lambda: "queue_not_copied" in problems(site), "the warning about the single host", 120)

    second.boot()
    wait_for(lambda: not queued(second), "the returning host has removed its mail", 90)
    await_proof(site)
    site.sh("roost queue release --all")
    for subject in held, partly_sent, from_program, untried, forwarded, local:
        site.slow.received("held@slow.example" if subject == held else "pat@slow.example", subject)
    assert len(site.provider.mails(partly_sent)) == 1
    for user, subject in ("fred", partly_sent), ("bob", local), ("fred", for_team), ("dan", for_team):
        site.stored(user, subject)


def alert(site, subject):
    """The words of the operator's mail with exactly this subject."""
    def find():
        found = [email.message_from_bytes(mail.text) for mail in site.provider.mails(subject) if OPERATOR in mail.recipients]
        return [mail for mail in found if mail["Subject"] == f"[example.org] {subject}"]
    [mail] = wait_for(find, subject, 180, pause=1)
    return " ".join(mail.get_payload(decode=True).decode().split())


def test_the_operator_sees_the_copies_wait_and_learns_of_their_takeover(site):
    second = site.hosts["second"]
    site.sh(f"roost setup --alerts {OPERATOR}; roost config set alert_delay_s 20")
    set_for_members(site, "queue_takeover_s: 300")
    site.host.until("roost status --check", 180)
    site.slow.server.is_down = True
    subjects = [submit(site, ["pat@slow.example"]) for _ in range(7)]
    wait_for(lambda: list(queued(second).values()) == ["deferred"] * 7, "the deferrals")
    ids = sorted(queued(second))
    second.cut_power()

    def waiting():
        return json.loads(site.sh("roost queue --to @slow.example --json 2>/dev/null || true"))["messages"]
    listed = wait_for(waiting, "the copies are listed", 90, pause=1)
    assert sorted((m["id"], m["host"], m["copy"], m["sender"], m["user"], m["recipients"][0]["address"]) for m in listed) == [
        (queue_id, "front2", True, "fred@example.org", "fred", "pat@slow.example") for queue_id in ids]
    assert "A copy cannot be changed" in site.host.fails(f"roost queue delete {ids[0]}")
    text = alert(site, f"WARNING: Host {SECOND} is down")
    assert text.startswith("Some users may be affected. No mail is lost. ") and re.search("[78] messages of its queue wait as copies", text), text

    site.slow.server.is_down = False
    site.sh("sed -i 's/^queue_takeover_s:.*/queue_takeover_s: 20/' /etc/roost/backend-*.conf; systemctl reload 'roost-backend@*'")
    site.host.until("roost history | grep 'front1 has taken over [78] queued messages from front2'")  # a probe may have waited too
    second.boot()
    text = alert(site, f"ENDED: Host {SECOND} is back")
    assert text.startswith("Users are served, and no mail is lost. ") and "messages from the queue of front2 have been taken over" in text and "is down" not in text, text
    for subject in subjects:
        site.slow.received("pat@slow.example", subject)
    set_for_members(site, "queue_takeover_s: 20")
    await_proof(site)


def test_a_delivery_that_postfix_repeats_is_stored_once(site):
    """The file is put back, as a power failure does if Postfix's removal has not reached the disk."""
    second = site.hosts["second"]
    second.sh("postconf defer_transports=lmtp; postfix reload")
    subject = receive(site, "fred@example.org")
    [queue_id] = wait_for(lambda: [queue_id for queue_id, name in queued(second).items() if name == "deferred"], "the deferral")
    second.sh(f"cp -p /var/spool/postfix/deferred/*/{queue_id} .; postconf -X defer_transports; postfix reload; postqueue -f")
    wait_for(lambda: not queued(second), "the first delivery")
    second.sh(f"cp -p {queue_id} /var/spool/postfix/incoming; postqueue -f")
    wait_for(lambda: not queued(second), "the second delivery")
    site.stored("fred", subject)


def test_mail_flows_without_the_service_unless_min_copies_is_set(site):
    second = site.hosts["second"]
    second.sh("systemctl stop roost-copies")
    site.stored("fred", receive(site, "fred@example.org"))
    wait_for(lambda: "queue_copies_down" in problems(site), "the warning", 90)
    second.sh("systemctl start roost-copies")
    set_for_members(site, "min_copies: 2")
    wait_for(lambda: copies(second)["defers"], "the service has the setting")
    second.until("postconf -h copy_milter_failure | grep tempfail && ! systemctl list-jobs | grep -e postfix -e roost-copies")
    second.sh("systemctl stop roost-copies")
    with pytest.raises((smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused), match="451"):
        receive(site, "fred@example.org")
    second.sh("systemctl start roost-copies")
    second.sh("systemctl stop 'roost-backend@*'")
    with pytest.raises(smtplib.SMTPDataError, match="451.*too few copies"):
        submit(site, ["pat@example.net"])
    second.sh("systemctl start roost-backend@backenda2")
    set_for_members(site, "min_copies: 1")
    second.until("postconf -h copy_milter_failure | grep accept")
    await_proof(site)


def test_the_probe_finds_a_later_milter_and_setup_moves_it_forward(site):
    """The later milter is a second pass through the filter, which changes the file again."""
    site.sh("postconf 'smtpd_milters=$filter_milter $copy_milter inet:[127.0.0.1]:11332' 'outgoing_milters=$copy_milter $filter_milter'; postfix reload")
    site.sh("systemctl restart roost-copies; systemctl reload roost-frontend")
    wait_for(lambda: "queue_copies_unusable" in problems(site), "the warning", 120)
    site.sh("postconf 'outgoing_milters=$filter_milter $copy_milter'; roost setup")
    assert site.sh("postconf -h smtpd_milters") == "$filter_milter inet:[127.0.0.1]:11332 $copy_milter"
    await_proof(site)


def test_a_host_hands_its_queue_over(site):
    second = site.hosts["second"]
    site.slow.server.is_down = True
    subject = submit(site, ["pat@slow.example"])
    wait_for(lambda: list(queued(second).values()) == ["deferred"], "the deferral")
    assert "Postfix is running" in second.fails("roost queue hand-over --wait 1")
    second.sh("systemctl stop postfix")
    site.slow.server.is_down = False
    second.sh("roost queue hand-over; roost queue hand-over")
    assert not queued(second)
    site.slow.received("pat@slow.example", subject)

"""`roost queue`, the status of the queue, and `roost trace` with the real Postfix."""
import base64
import json
import shlex
import smtplib
import subprocess

import pytest

import strangers
from internet import PASSWORD, PUBLIC_NAME, message, new_subject
from roost import ROOT, wait_for


@pytest.fixture
def user(site):
    site.add_user(name := new_subject().replace("note", "writer"))
    yield name
    site.sh(f"roost queue delete --user {name} --yes")


def queued(site, options):
    return json.loads(site.sh(f"roost queue list {options} --json"))["messages"]


def deferred(site, user, count):
    return wait_for(lambda: len(found := queued(site, f"--user {user} --state deferred")) == count and found, f"{count} deferred messages", 60)


def traced(site, search, *kinds):
    """Waits for events of all KINDS, and returns the events by kind."""
    def complete():
        found = {}
        for event in json.loads(site.sh(f"roost trace --json {search} || true"))["events"]:
            found.setdefault(event["event"].removeprefix("mail."), []).append(event)
        return set(kinds) <= set(found) and found
    return wait_for(complete, f"{kinds} in the trace of {search}", 60)


def problems(site):
    return {p["kind"]: p for p in json.loads(site.sh("roost status --json || true"))["health"]["problems"] if p["kind"].startswith("queue_")}


def test_mail_is_listed_held_released_and_deleted(site, user):
    site.submit(user, f"later-{user}@example.net")
    [first] = deferred(site, user, 1)
    assert (first["sender"], first["user"], first["host"]) == (f"{user}@example.org", user, "front1")
    [recipient] = first["recipients"]
    assert recipient["address"] == f"later-{user}@example.net" and "451 later" in recipient["reason"]
    [of_postfix] = [m for m in map(json.loads, site.sh("postqueue -j").splitlines()) if m["queue_id"] == first["id"]]
    assert first["size"] == of_postfix["message_size"] and first["age_s"] < 120
    assert f"to later-{user}@example.net: host mx.example.net" in site.sh(f"roost queue --to later-{user}@example.net")

    def attempts():
        return site.provider.server.attempts().count(recipient["address"])
    assert site.sh(f"roost queue retry {first['id']}") == "Postfix will now retry 1 message."
    wait_for(lambda: attempts() == 2, "the second attempt")
    deferred(site, user, 1)
    assert site.sh(f"roost queue hold {first['id']}") == "Held 1 message."
    assert [m["id"] for m in queued(site, f"--user {user} --state held")] == [first["id"]]
    assert "1 message on hold" in wait_for(lambda: problems(site).get("queue_held"), "the warning")["text"]
    assert site.sh(f"roost queue release --user {user}") == "Released 1 message."
    wait_for(lambda: attempts() == 3, "the third attempt")
    deferred(site, user, 1)
    assert site.sh(f"roost queue delete {first['id']}") == "Deleted 1 message."
    assert first["id"] not in site.sh("postqueue -j")
    assert "no message with such an id" in site.host.fails(f"roost queue delete {first['id']}")
    assert "roost queue delete" in site.sh("roost audit")
    story = traced(site, first["id"], "mta.held", "mta.released", "mta.deleted")
    assert (len(story["mta.accepted"]), len(story["mta.deferred"])) == (1, 3)


@pytest.mark.slow
def test_a_delivery_that_is_left_out_is_held_and_then_released(site, user):
    def is_held():
        site.sh(f"roost queue retry --to {user}@example.org")
        return queued(site, f"--to {user}@example.org --state held")

    subprocess.run(["cc", "-shared", "-fPIC", "-fno-builtin", "-o", site.host.root / "usr/lib/bugs.so", f"{ROOT}/tests/lib/decoder_bugs.c", "-ldl"], check=True)
    unit = site.sh("systemctl list-units --plain --no-legend 'roost-backend*.service'").split()[0]
    folder, restart = f"/run/systemd/system/{unit}.d", f"systemctl daemon-reload; systemctl restart {unit}"
    site.sh(f"mkdir -p {folder}; printf '[Service]\\nEnvironment=LD_PRELOAD=/usr/lib/bugs.so BUGS_FIXED=/none\\n' > {folder}/bugs.conf; {restart}")
    try:
        subject = site.deliver(f"{user}@example.org", body="=B0=A1ABORT", Content_Type="text/plain; charset=euc-kr", Content_Transfer_Encoding="quoted-printable")
        [held] = wait_for(is_held, "the message is on hold", 120, pause=10)
        assert "451 4.6.0" in held["recipients"][0]["reason"]
        assert "Postfix holds the message" in site.sh("roost status --json || true")
    finally:
        site.sh(f"rm {folder}/bugs.conf /usr/lib/bugs.so; {restart}; roost crash retry --all")
    wait_for(lambda: "input_left_out" not in site.sh("roost status --json || true"), "the crashes are forgotten")
    assert site.sh(f"roost queue release {held['id']}") == "Released 1 message."
    site.stored(user, subject)


def test_all_mail_of_a_user_is_found_whatever_its_sender(site, user):
    site.sh(f"roost alias add shop-{user}@example.org {user}")
    site.put_script(user, 'redirect "later-forwarded@example.net";')
    site.submit(f"{user.upper()}@Example.org", "later@example.net", sender=f"shop-{user}@example.org")
    site.submit(user, "later@example.net", body="A long text.\r\n" * 5000, sender="", From=f"{user}@example.org", port=465)
    site.deliver(f"{user}@example.org")
    site.submit("fred", f"later-{user}@example.net")
    senders = {m["sender"] for m in deferred(site, user, 3)}
    assert senders > {"<>", f"shop-{user}@example.org"}
    assert site.sh(f"roost queue hold --user {user}") == "Held 3 messages."
    [other] = queued(site, f"--to later-{user}@example.net")
    assert other["user"] == "fred" and other["state"] != "held"
    site.sh(f"roost queue delete {other['id']}")


def test_mail_from_jmap_is_found_by_its_user(site, user):
    login = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode(), "Content-Type": "application/json"}
    session = json.loads(site.get(f"https://{PUBLIC_NAME}/jmap/session", headers=login).body)

    def call(method, **arguments):
        request = {"using": list(session["capabilities"]), "methodCalls": [[method, {"accountId": next(iter(session["accounts"])), **arguments}, "0"]]}
        return json.loads(site.get(session["apiUrl"], "POST", json.dumps(request), login).body)["methodResponses"][0][1]
    draft = {"mailboxIds": {call("Mailbox/get")["list"][0]["id"]: True}, "from": [{"email": f"{user}@example.org"}], "to": [{"email": "later@example.net"}]}
    submission = {"emailId": call("Email/set", create={"k": draft})["created"]["k"]["id"], "identityId": call("Identity/get")["list"][0]["id"]}
    assert call("EmailSubmission/set", create={"k": submission})["created"]
    [waiting] = deferred(site, user, 1)
    assert [e["queue"] for e in traced(site, f"--user {user}", "mta.accepted", "mta.deferred")["mta.accepted"]] == [waiting["id"]]
    assert site.sh(f"roost queue hold --user {user}") == "Held 1 message."


def test_the_journal_keeps_every_line_of_postfix(site):
    unit = site.sh("ps -o unit= $(cat /var/spool/postfix/pid/master.pid)")
    assert int(site.sh(f"readlink /run/systemd/units/log-rate-limit-burst:{unit}")) >= 1000000


def test_outgoing_mail_is_traced_to_the_answer_of_the_other_server(site, user):
    subject = site.submit(user, ["pat@example.net", "never@example.net", "later@example.net"], To="pat@example.net")
    for search in f"{subject}@example.org", f"--user {user}", f"--from {user}@example.org":
        story = traced(site, search, "mta.accepted", "mta.sent", "mta.bounced", "mta.deferred", "mta.returned")
        [accepted] = story["mta.accepted"]
        assert (accepted["user"], accepted["via"], accepted["msgid"]) == (user, "submission", f"{subject}@example.org")
        assert "192.0.2.77" in accepted["client"]
        assert [(e["to"], e["why"]) for e in story["mta.sent"]] == [("pat@example.net", "250 2.0.0 accepted by the provider")]
        assert "550 nobody of that name" in story["mta.bounced"][0]["why"]


def test_incoming_mail_is_traced_to_its_folder_and_through_a_second_hop(site, user):
    site.put_script(user, 'redirect "kim@example.net"; keep;')
    subject = site.deliver(f"{user}@example.org")
    site.provider.received("kim@example.net", subject)
    story = wait_for(lambda: len((found := traced(site, f"{subject}@example.net", "mta.sent"))["mta.sent"]) == 2 and found, "both hops")
    first, second = story["mta.accepted"]
    assert (first["via"], first["from"], second["user"]) == ("SMTP", "pat@example.net", user)
    assert any("dmarc=pass" in e["why"] or "dkim=pass" in e["why"] for e in story["mta.filtered"])
    assert f"Last seen in user.{user}" in site.sh(f"roost trace {second['queue']}")


def test_refusals_at_port_25_are_traced(site, user):
    sender = f'"x> to=<{user}@example.org> proto=ESMTP"@example.net'
    with site.smtp() as smtp:
        smtp.docmd(f"MAIL FROM:<{sender}>")
        assert smtp.rcpt("nobody-here@example.org")[0] == 550
        smtp.rset()
        with pytest.raises(smtplib.SMTPDataError):
            smtp.sendmail("pat@example.net", f"{user}@example.org", message("pat@example.net, kim@example.net", f"{user}@example.org", new_subject()))
    [forged] = traced(site, f"--user {user}", "mta.refused")["mta.refused"]
    assert forged["from"] == "pat@example.net" and forged["why"].startswith("5.7.1")
    [unknown] = traced(site, f"--from {shlex.quote(sender)}", "mta.refused")["mta.refused"]
    assert unknown["to"] == "nobody-here@example.org" and unknown["why"].startswith("550 5.1.1")


def test_refused_spam_is_found_by_its_author_and_the_advice_admits_it(site, user):
    def send():
        return strangers.send(site, "bounces@bulk.example.com", f"{user}@example.org", From=author, **strangers.SPAMMY)

    author = f"billing@{user}.example.com"
    site.dns.set("bulk.example.com", "MX", "10 mx.example.net.")
    with pytest.raises(smtplib.SMTPDataError):
        send()
    [judged] = traced(site, f"--from {user.upper()}.example.com", "message.judged", "mta.refused")["message.judged"]
    assert (judged["outcome"], judged["reason"], judged["user"], judged["verified"]) == ("refuse", "score", user, "no") and "subject" not in judged
    site.sh(f"roost rule allow {author} --user {user}")
    [rule] = json.loads(site.sh(f"roost rule list --user {user} --json"))["rules"]
    assert "(messages: 1)" in rule["no_effect"] and rule["last_client"] == judged["client"]
    [advice] = [line for line in site.sh(f"roost trace {judged['queue']}").splitlines() if "roost rule allow" in line]
    site.sh(advice)
    assert site.stored(user, send())[0] == "INBOX"
    story = traced(site, f"--from {author}", "message.delivered", "mta.sent")
    assert "roost rule" not in site.sh(f"roost trace --from {author}")
    assert [e["reason"] for e in story["message.judged"]] == ["score", "admitted"]
    assert not any(e["why"].startswith("X-Spam") for e in story["mta.filtered"])


def test_a_stopped_service_is_reported_and_no_event_is_lost(site, user):
    with site.stopped("roost-queue"):
        site.provider.received("pat@example.net", subject := site.submit(user, "pat@example.net"))
        assert site.sh("roost queue >/dev/null 2>&1 || echo $?") == "3"
        assert "roost-queue" in wait_for(lambda: problems(site).get("queue_service_down"), "the warning")["advice"]
    assert len(traced(site, f"{subject}@example.org", "mta.sent")["mta.sent"]) == 1
    wait_for(lambda: "queue_service_down" not in problems(site), "the warning ends")


def test_only_the_frontend_is_served(site):
    client = "$s = IO::Socket::UNIX->new(q(/run/roost-queue/socket)) or print(q(unreachable)), exit; print scalar <$s>"
    answers = [site.sh(f"setpriv --reuid {name} --regid {name} --clear-groups perl -MIO::Socket::UNIX -e '{client}'") for name in ("roost-frontend", "www-data")]
    assert answers == ['{"error":"only the frontend may use the queue service"}', "unreachable"]


def test_with_a_full_disk_mail_is_refused_for_now_and_none_is_lost(site, user):
    address = f"{user}@example.org"
    site.submit(user, "later@example.net")
    [waiting] = deferred(site, user, 1)
    try:
        site.sh("fallocate -l $(($(df --output=avail -B1 /var/spool/postfix | tail -1) - 40000000)) /var/spool/ballast")
        with site.smtp() as smtp:
            assert smtp.mail("pat@example.net")[0] == 452
        assert wait_for(lambda: problems(site).get("queue_disk_full"), "the alarm")["severity"] == "critical"
    finally:
        site.sh("rm /var/spool/ballast")
    assert site.stored(user, site.deliver(address))[0] == "INBOX"
    assert [m["id"] for m in queued(site, f"--user {user}")] == [waiting["id"]]
    wait_for(lambda: "queue_disk_full" not in problems(site), "the alarm ends")


def test_probes_are_not_traced(site, user):
    sent_probes = "journalctl --facility mail -o cat | grep 'to=<roost-probe=.*status=sent' | cut -d : -f 1"
    site.host.until(sent_probes)
    probe = site.sh(sent_probes).split()[-1]
    subject = site.submit(user, "pat@example.net")
    assert len(traced(site, f"{subject}@example.org", "mta.sent")["mta.sent"]) == 1
    assert json.loads(site.sh(f"roost trace --json {probe} || true"))["events"] == []

"""The rules for mail with the real Postfix and Rspamd (docs/rules.md)."""
import json

import pytest

import attached
from internet import OUTSIDE, STRANGER, message, new_subject
from roost import wait_for
from strangers import SPAMMY, new_domain, refusal, send


@pytest.fixture
def firm(site):
    """A new domain with the user ann."""
    site.add_domain(domain := f"{new_subject()}.org")
    site.add_user(f"ann@{domain}")
    return domain


def decisions(site, author):
    def find():
        events = json.loads(site.sh(f"roost trace --from {author} --json 2>/dev/null || true") or "{}").get("events", [])
        return [event for event in events if event["event"] == "mail.message.judged"]
    return wait_for(find, "the decision is in the trace")


def forwarded_to(site, subject):
    """The provider's recipients of the message, after it has left the queue."""
    queue_id = json.loads(site.sh(f"roost trace {subject}@example.net --json"))["events"][0]["queue"]
    wait_for(lambda: queue_id not in site.sh("postqueue -j"), "the message has left the queue", 90)
    return [address for found in site.provider.mails(subject) for address in found.recipients]


def test_a_supplier_without_spf_is_admitted_by_its_network(site, firm):
    ann, supplier = f"ann@{firm}", new_domain(site, spf=None)
    author = f"bills@{supplier}"
    assert refusal(site, author, ann, **SPAMMY).startswith("554 5.7.1 Spam")
    [refused] = decisions(site, author.upper())
    assert (refused["outcome"], refused["reason"], refused["client"], refused["verified"]) == ("refuse", "score", STRANGER, "no")
    assert float(refused["score"]) >= 15 and "SPAM_FLAG(5.0)" in refused["symbols"]

    printed = site.sh(f"roost user senders {ann} --allow {supplier}")
    assert "neither SPF nor DKIM has vouched" in printed and STRANGER in printed
    assert "no effect" not in site.sh(f"roost rule allow {supplier} --domain {firm} --network {STRANGER}")
    folder, found = site.stored(ann, send(site, author, ann, **SPAMMY))
    assert (folder, found["X-Spam-Flag"], found["X-Roost-Verified-From"]) == ("INBOX", None, None)
    assert "warning" not in site.sh(f"roost user senders {ann}")

    # Neither another network nor another domain gains by that, whatever the message claims.
    assert refusal(site, author, ann, OUTSIDE, f"X-Roost-Filter: client={STRANGER}\r\n".encode(), **SPAMMY).startswith("554 ")
    subject = send(site, author, [ann, "fred@example.org"], To=ann, **SPAMMY)
    assert (site.stored(ann, subject)[0], site.stored("fred", subject)[0]) == ("INBOX", "Junk")
    site.sh(f"roost rule allow org --domain {firm} --network {STRANGER}")
    assert site.stored(ann, send(site, "pat@example.net", ann, From="fred@example.org"))[0] == "Junk"


def test_a_block_holds_for_mailboxes_and_forwarding_aliases(site, firm):
    ann, outside = f"ann@{firm}", f"{new_subject()}@example.net"
    site.sh(f"""roost alias add out@{firm} lost-{outside}; roost alias add both@{firm} {ann} lost-{outside}
                roost alias add {(other := new_subject() + '@example.org')} {outside}; roost rule block pat@example.net --domain {firm}""")
    assert site.stored(ann, site.deliver(ann))[0] == "Junk"
    assert f"the domain {firm} has blocked pat@example.net" in site.sh(f"roost trace --user {ann}")
    assert "no mailbox here" in refusal(site, "pat@example.net", f"out@{firm}", OUTSIDE)
    for spelling in f'"out"@{firm}', f"out@{firm}.":
        with site.smtp(source=OUTSIDE, helo="mx.example.net") as smtp:
            assert [smtp.mail("pat@example.net")[0], smtp.docmd("RCPT", f"TO:<{spelling}>")[0]] == [250, 250]
            assert smtp.data(message("pat@example.net", f"out@{firm}", new_subject()))[0] == 554
    subject = site.deliver([f"both@{firm}", other], To=other)
    assert site.stored(ann, subject)[0] == "Junk" and site.provider.received(outside, subject).spf == "pass"
    assert forwarded_to(site, subject) == [outside]


def test_an_allowed_senders_spam_is_forwarded_but_gains_nothing_at_another_domain(site, firm):
    supplier, outside = new_domain(site, spf=None), f"{new_subject()}@example.net"
    site.add_user(other := f"{new_subject()}@example.org")
    site.sh(f"""roost alias add out@{firm} {outside}; roost rule allow {supplier} --domain {firm} --network {STRANGER}
                roost alias add in@{firm} --forward {other}""")
    subject = send(site, f"bills@{supplier}", [f"out@{firm}", "fred@example.org"], To=f"out@{firm}", **SPAMMY)
    assert site.provider.received(outside, subject).spf == "pass" and site.stored("fred", subject)[0] == "Junk"
    assert site.stored(other, send(site, f"bills@{supplier}", f"in@{firm}", **SPAMMY))[0] == "Junk"


def test_a_users_forwarding_gains_an_admitted_sender_nothing_at_another_domain(site, firm):
    supplier, outside = new_domain(site, spf=None), f"{new_subject()}@example.net"
    site.add_user(other := f"{new_subject()}@example.org")
    site.add_user(deputy := f"bob@{firm}")
    site.sh(f"""roost user forward ann@{firm} {deputy}; roost user forward {deputy} {other} {outside}
                roost rule allow {supplier} --domain {firm} --network {STRANGER}""")
    subject = send(site, f"bills@{supplier}", f"ann@{firm}", **SPAMMY)
    folder, found = site.stored(other, subject)
    assert (folder, found.get_all("X-Spam-Flag")) == ("Junk", ["YES"])
    assert site.stored(deputy, subject)[0] == "INBOX"
    assert site.provider.received(outside, subject).spf == "pass"

    # Mail that is not spam gets no mark, whatever its sender has written.
    subject = send(site, "pat@example.net", f"ann@{firm}", OUTSIDE, b"X-Roost-Filter: finding=score\r\n")
    folder, found = site.stored(other, subject)
    assert (folder, found["X-Spam-Flag"], found["X-Roost-Filter"]) == ("INBOX", None, None)


def test_a_user_forwards_the_mail_of_a_verified_sender_that_they_allow_without_a_mark(site, firm):
    supplier = new_domain(site, spf=f"v=spf1 ip4:{STRANGER} -all")
    site.add_user(other := f"{new_subject()}@example.org")
    site.sh(f"roost user forward ann@{firm} {other}; roost user senders ann@{firm} --allow {supplier}")
    folder, found = site.stored(other, send(site, f"bills@{supplier}", f"ann@{firm}", **SPAMMY))
    assert (folder, found["X-Spam-Flag"]) == ("INBOX", None)


def test_a_domain_refuses_a_kind_of_attachment_for_itself_alone(site, firm):
    ann, drawing = f"ann@{firm}", attached.part(name="plan.DWG")
    site.sh(f"roost rule refuse .dwg --domain {firm}; roost rule allow example.net --domain {firm}")
    assert attached.incoming(site, drawing, recipient=ann) == "554 5.7.1 This kind of attachment is not accepted, also not in an archive: .dwg"
    assert attached.incoming(site, drawing) == attached.submitted(site, drawing) == "250"
    many = attached.part(attached.zipped({f"file.e{n}": "x" for n in range(30)} | {f"log.{n}": "x" for n in range(200)}), "logs.zip")
    subject, text = attached.mail("pat@example.net", ann, many, drawing)
    site.provider.send("pat@example.net", [ann, "fred@example.org"], text)
    assert (site.stored(ann, subject)[0], site.stored("fred", subject)[0]) == ("Junk", "INBOX")
    padded = attached.part(attached.zipped({f"file.e{n}": "x" for n in range(120)}), "padded.zip")
    assert "too many kinds" in attached.incoming(site, padded)

    with site.submission("fred") as smtp:
        assert attached.reply(smtp, "fred@example.org", ann, attached.mail("fred@example.org", ann, drawing)[1]).startswith("554 ")
    site.add_user(forwarder := f"{new_subject()}@example.org")
    site.sh(f"roost user forward {forwarder} {ann}")
    subject, text = attached.mail("pat@example.net", forwarder, drawing)
    site.provider.send("pat@example.net", forwarder, text)
    assert site.stored(ann, subject)[0] == "Junk"


def test_the_rules_of_a_late_recipient_count(site, firm):
    crowd, outside = [f"ann+{n}@{firm}" for n in range(55)], f"{new_subject()}@example.net"
    site.sh(f"roost rule refuse .dwg --domain {firm}; roost alias add out@{firm} ann@{firm} lost-{outside}")
    site.sh(f"roost alias add {(other := new_subject() + '@example.org')} {outside}")
    subject, text = attached.mail("pat@example.net", "fred@example.org", attached.part(name="plan.dwg"))
    site.provider.send("pat@example.net", [*crowd, f"out@{firm}", "fred@example.org", other], text)
    assert site.stored("fred", subject)[0] == "INBOX" and site.provider.received(outside, subject).spf == "pass"
    assert forwarded_to(site, subject) == [outside]


def test_the_allowed_sender_of_a_late_user_counts(site, firm):
    author = "bills@" + new_domain(site, spf=f"v=spf1 ip4:{STRANGER} -all")
    site.add_user(late := f"bob@{firm}")
    site.sh(f"roost user senders {late} --allow {author}")
    with site.smtp(source=STRANGER, helo="stranger.example.com") as smtp:
        text = message(author, late, subject := new_subject(), **SPAMMY)
        assert attached.reply(smtp, author, [*(f"ann+{n}@{firm}" for n in range(55)), late], text) == "250"
    assert site.stored(late, subject)[0] == "INBOX"
    assert site.stored(f"ann@{firm}", subject)[0] == "Junk"
    assert [event["outcome"] for event in decisions(site, author) if event["via"] == "filter"] == 55 * ["junk"] + ["accept"]


def test_a_block_holds_for_a_late_alias(site, firm):
    outside, aliases = f"{new_subject()}@example.net", [f"out{n}@{firm}" for n in range(55)]
    site.sh("; ".join(f"roost alias add {alias} ann@{firm} lost-{outside}" for alias in aliases))
    site.sh(f"roost alias add {(other := new_subject() + '@example.org')} {outside}; roost rule block pat@example.net --domain {firm}")
    subject = site.deliver([*aliases, other], To=other)
    assert site.provider.received(outside, subject).spf == "pass"
    assert forwarded_to(site, subject) == [outside]


def test_each_of_a_thousand_recipients_is_traced_when_all_refuse(site, firm):
    """The addresses are so long that a request has room for fewer than 50."""
    author, crowd = "bills@" + new_domain(site, spf=None), [f"ann+{n:0180}@{firm}" for n in range(1000)]
    assert refusal(site, author, crowd, To=crowd[0], **SPAMMY).startswith("554 5.7.1 Spam")
    assert [(event["to"], event["outcome"]) for event in decisions(site, author)] == [(address, "refuse") for address in crowd]


def test_a_late_recipient_refuses_the_attachment_of_a_user(site, firm):
    site.sh(f"roost rule refuse .dwg --domain {firm}")
    crowd, late = [f"pat+{n}@example.net" for n in range(55)], f"ann@{firm}"
    _, text = attached.mail("fred@example.org", late, attached.part(name="plan.dwg"))
    with site.submission("fred") as smtp:
        assert attached.reply(smtp, "fred@example.org", [*crowd, late, *(f"other-{address}" for address in crowd)], text).endswith(": .dwg")


def test_the_last_known_rules_hold_without_the_directory(site, firm):
    ann = f"ann@{firm}"
    site.sh(f"roost rule block example.net --domain {firm}")
    site.stored(ann, site.deliver(ann))
    with site.stopped("roost-mupdate"):
        subject = site.deliver(ann)
        assert attached.incoming(site, attached.part(name="invoice.pdf.exe"), recipient=ann).startswith("554 ")
    assert site.stored(ann, subject)[0] == "Junk"
    site.host.until("roost rule list")

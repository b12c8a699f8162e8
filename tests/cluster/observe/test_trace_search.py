"""Searches of the trace by visible sender and subject, and the decisions in their results."""
import contextlib
import json

import pytest

import api_site
import released
from local import Lmtp
from roost import Daemon, reload, roost, wait_for
from trace_record import directory_of, judged, record, skip_on_a_full_disk

ANN, TOM = "ann@one.example", "tom@two.example"
SUBJECT = "=?utf-8?Q?Gr=C3=BC=C3=9Fe_aus_K=C3=B6ln_=1B]0;x=07=E2=80=AE?="


@pytest.fixture(scope="module")
def site():
    site = api_site.start()
    site.member = site.m.members["backenda1"]
    site.port = directory_of(site.front)
    site.cli = Daemon(site.m.dir, "tool", "tool", {**{k: v for k, v in site.member.values.items() if k.startswith("mupdate_")}, **api_site.DOMAINS,
                                                   "mupdate_authname": "admin"})
    site.cli.write()
    configure(site, log_level="info", spam_to_junk="yes")
    yield site
    site.m.stop()


def configure(site, **values):
    for daemon in site.member, site.front:
        reload(daemon, **values)


def send(site, queue, author, recipients, header="", front=None):
    text = f"Received: by mx with ESMTP id {queue}; date\r\nMessage-ID: <{queue}@far.example>\r\nFrom: Somebody <{author}>\r\n{header}\r\n\r\nx\r\n"
    with contextlib.closing(Lmtp(f"127.0.0.1:{(front or site.front).lmtp}")) as c:
        c.deliver("bounces@bulk.example", recipients, text.encode())


def shown(site, *args, status=0):
    return roost(site.cli, "trace", *args, status=status).stdout


def found(site, *args, status=0):
    """The kind and the queue id of each event."""
    events = json.loads(shown(site, "--json", *args, status=status))["events"]
    return sorted((e["event"].split(".", 1)[1], e.get("queue")) for e in events)


def test_mail_is_found_and_explained(site):
    skip_on_a_full_disk(site.m)
    send(site, "EARLY", "News@Shop.example", [ANN], "Subject: unrecorded")
    delivery = [("message.delivered", "EARLY"), ("message.relayed", "EARLY")]
    for sender in "news@shop.EXAMPLE", "<news@shop.example>", "@shop.example", "Bulk.example":
        assert found(site, "--from", sender) == delivery
    assert found(site, "--from", "hop.example", status=1) == []
    assert "trace_subjects yes" in shown(site, "--subject", "unrecorded", status=1)
    roost(site.cli, "trace", "--from", "news@", status=2)

    configure(site, trace_subjects="yes")
    send(site, "GREET", "a@xn--bcher-kva.example", [ANN, TOM], f"Subject: {SUBJECT}")
    send(site, "LONG", "a@long.example", [ANN], "Subject: x" + "ü" * 400)
    assert found(site, "--subject", "AUS KÖLN", "--from", "BÜCHER.example", "--user", TOM) == [("message.delivered", "GREET")]
    assert "not recorded" not in shown(site, "--subject", "köln", "--from", "shop.example", status=1)
    assert "From: a@xn--bcher-kva.example\nSubject: Grüße aus Köln \\x1b]0;x\\x07\\xe2\\x80\\xae\n" in shown(site, "GREET")
    assert site.admin.get("/trace", id="LONG")["events"][0]["subject"] == "x" + "ü" * 124
    for daemon in site.member, site.front:
        wait_for(lambda: "author=a@long.example" in daemon.text(), "the author is logged")
        assert "subject=" not in daemon.text()

    # Only the decision names the author of mail that is refused at the port.
    record(site.port, "mta.opened", queue="BILL", client="far[192.0.2.66]", via="SMTP")
    judged(site.port, "BILL", "billing@supplier.example", ANN, subject="Invoice 7")
    record(site.port, "mta.refused", queue="BILL", sender="bounces@bulk.example", to=ANN, user=ANN, why="554 5.7.1 Spam")
    for search in ("--from", "supplier.example"), ("--subject", "invoice"), ("--user", ANN, "--from", "supplier.example"), ("BILL@far.example",):
        assert found(site, *search) == [("message.judged", "BILL"), ("mta.refused", "BILL")]
    text = shown(site, "BILL")
    assert "because its spam score is too high; spam score 17.30, from the filter's rules BAYES_SPAM(5.1) R_SPF_NA(0.5)\n" in text
    assert "roost rule allow billing@supplier.example --network 192.0.2.66 --domain one.example\n" in text
    judged(site.port, "INFO", "a@asks.example", ANN, to="Info@one.example", outcome="accept")
    send(site, "INFO", "a@asks.example", [ANN], "Subject: question")
    for search in ("--to", "info@ONE.example"), ("--to", "info@one.example", "--from", "asks.example"):
        assert found(site, *search) == [("message.delivered", "INFO"), ("message.judged", "INFO"), ("message.relayed", "INFO")]
    assert found(site, "--to", "info@one.example", "--from", "supplier.example", status=1) == site.admin.get("/trace", to="fo@one.example")["events"] == []
    assert "--to" in shown(site, "--user", "info@one.example", status=1)
    judged(site.port, "SHELL", "`id`@shell.example", ANN)
    assert "roost rule" not in shown(site, "SHELL")

    # The member's decision and the filter's fields repeat the port's.
    judged(site.port, "SPAM", "a@spam.example", ANN, outcome="junk", verified="yes")
    for field in "X-Spam-Flag: YES", "Authentication-Results: mx; dkim=pass":
        record(site.port, "mta.filtered", queue="SPAM", why=field)
    send(site, "SPAM", "a@spam.example", [ANN], "X-Spam-Flag: YES")
    assert [kind for kind, _ in found(site, "--from", "spam.example")] == ["message.filed", "message.judged", "message.relayed", "mta.filtered"]
    assert f"roost rule allow a@spam.example --user {ANN}\n" in shown(site, "SPAM")
    for text in shown(site, "SPAM"), shown(site, "--mailbox", "user/ann/Junk@one.example"):
        assert "filed as spam" in text and "Sieve" not in text and "X-Spam" not in text

    site.admin.put(f"/users/{TOM}/senders/secret.example", {"action": "block"})
    configure(site, log_addresses="no")
    wait_for(lambda: send(site, "QUIET", "a@secret.example", [TOM], "Subject: secret") or "filed as spam" in shown(site, "QUIET"), "the block applies")
    assert "the reason is blocked" in shown(site, "QUIET")
    assert "secret" not in shown(site, "QUIET", "--json") + site.member.text()


@pytest.mark.real_time
def test_the_last_release_searches_and_is_searched(site):
    configure(site, log_addresses="yes")
    site.m.setup_program = release = released.executable(released.LAST)  # the next frontend gets only the keys that it knows
    old = site.m.add_frontend(api_site.DOMAINS, executable=release)
    send(site, "MIXED", "a@mixed.example", [ANN], front=old)
    delivery = [("message.delivered", "MIXED"), ("message.relayed", "MIXED")]
    assert found(site, "--from", "mixed.example") == delivery
    assert set(delivery) <= set(found(site, "--from", "bounces@bulk.example"))
    assert shown(site, "--subject", "no such subject", status=3).count("LIMITED") == 1
    assert not site.admin.get("/trace", **{"from": "mixed.example"})["complete"]
    assert "delivered" in roost(site.cli, "trace", "--from", "bounces@bulk.example", program=(old.executable,))

"""Incoming mail passes Rspamd: its sender is checked, spam goes to Junk, and users train the filter."""
import contextlib
import random
import smtplib

import dkim
import pytest

from internet import OUTSIDE, message, new_subject
from roost import wait_for
from strangers import SPAMMY, new_domain, refusal, send

GTUBE = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X"


@pytest.fixture
def user(site):
    site.add_user(name := new_subject().replace("note", "reader"))
    return f"{name}@example.org"


def is_spam(site, user, subject):
    folder, found = site.stored(user, subject)
    assert (folder, found["X-Spam-Flag"]) in (("Junk", "YES"), ("INBOX", None))
    return folder == "Junk"


def test_good_mail_arrives_with_our_results_alone(site, user):
    forged = (b"Authentication-Results: mail.example.org; dmarc=pass made.up\r\nAUTHENTICATION-RESULTS: (x) \"mail.example.org\"; made.up\r\n"
              b"X-Spam-Status: No, made.up\r\nX-Spam-Score: -99 made.up\r\nX-Roost-Verified-From: boss@made.up\r\nX-Roost-Probe: made.up\r\nX-Roost-Filter: made.up\r\n")
    site.provider.send("pat@example.net", user, forged + message("pat@example.net", user, subject := new_subject()))
    folder, found = site.stored(user, subject)
    [results] = found.get_all("Authentication-Results")
    assert (folder, found["X-Spam-Flag"]) == ("INBOX", None)
    assert results.startswith("mail.example.org;") and all(f"{check}=pass" in results for check in ("spf", "dkim", "dmarc")), results
    assert "made.up" not in found.as_string() and "roost-incoming" not in found.as_string()
    assert found.get_all("X-Roost-Verified-From") == ["pat@example.net"]


def test_a_result_field_in_the_obsolete_syntax_is_removed_too(site, user):
    _, found = site.stored(user, send(site, "pat@example.net", user, OUTSIDE, b"X-Roost-Verified-From : boss@made.up\r\n"))
    assert "made.up" not in found.as_string()


def reconfigure_postfix(site, command):
    """Returns when no process with the former settings is left to take a message."""
    site.sh(command)
    former = site.sh("pidof smtpd cleanup lmtp || true").split()
    site.sh("postfix reload")
    wait_for(lambda: not set(former) & set(site.sh("ls /proc").split()), "Postfix has replaced its processes", 60)


def test_a_host_without_the_filter_removes_the_field_that_backends_trust(site, user):
    reconfigure_postfix(site, "cp /etc/postfix/main.cf /root/with-filter.cf; postconf filter_milter=")
    try:
        _, found = site.stored(user, send(site, "pat@example.net", user, above=b"X-Roost-Filter: made.up\r\nx-roost-verified-from : boss@made.up\r\nX-Roost-Verified-From:\r\n boss@made.up\r\n"))
    finally:
        reconfigure_postfix(site, "cp /root/with-filter.cf /etc/postfix/main.cf")
    assert found["Authentication-Results"] is None and "made.up" not in found.as_string()


def test_a_user_cannot_forge_results_for_a_colleague(site, user):
    _, found = site.stored(user, site.submit("fred", user, X_Roost_Verified_From="boss@made.up", Authentication_Results="mail.example.org; made.up"))
    assert "made.up" not in found.as_string()


def test_a_script_cannot_forge_results_for_a_colleague(site, user):
    site.add_user(forger := f"forger-{user}")
    site.put_script(forger, f'require "editheader"; addheader "X-Roost-Verified-From" "boss@made.up"; addheader "X-Spam-Status" "made.up"; redirect "{user}";')
    folder, found = site.stored(user, site.deliver(forger))
    assert (folder, found["X-Roost-Redirected-By"]) == ("INBOX", forger) and "made.up" not in found.as_string()


@pytest.mark.parametrize("change, result", [(b"", "arc=pass"), (b"This line was added later.\r\n", "arc=reject")])
def test_an_arc_chain_is_checked(site, user, change, result):
    text = b"Authentication-Results: mx.example.net; spf=pass smtp.mailfrom=example.net\r\n" + message("pat@example.net", user, subject := new_subject())
    seal = dkim.arc_sign(text, b"key", b"example.net", site.provider.key, b"mx.example.net")
    site.provider.send("pat@example.net", user, b"".join(seal) + text + change)
    [results] = site.stored(user, subject)[1].get_all("Authentication-Results")
    assert result in results, results


def test_the_policy_of_the_author_is_obeyed(site, user):
    assert refusal(site, f"ceo@{new_domain(site, policy='reject')}", user, **SPAMMY).startswith("554 5.7.1 Spam")
    for policy in "reject", "reject; t=y":
        assert is_spam(site, user, site.deliver(user, "list@example.net", From=f"ceo@{new_domain(site, policy=policy)}"))
    assert is_spam(site, user, send(site, "", user, OUTSIDE, From=f"mailer-daemon@{new_domain(site, policy='reject')}"))
    assert is_spam(site, user, send(site, f"ceo@{new_domain(site, policy='quarantine')}", user, OUTSIDE))
    assert not is_spam(site, user, send(site, f"ceo@{new_domain(site, 'v=spf1 ?all', 'none')}", user, OUTSIDE))


@pytest.mark.slow
def test_an_alias_forwards_a_post_that_only_fails_dmarc(site):
    site.sh(f"roost alias add {(alias := new_subject() + '@example.org')} member@example.net")
    author = f"ceo@{new_domain(site, policy='reject')}"
    mail = site.provider.received("member@example.net", site.deliver(alias, "list@example.net", From=author))
    assert (mail.dmarc, mail.sealers) == ("fail", ["example.org"])
    assert "no mailbox" in refusal(site, author, alias, OUTSIDE)


@contextlib.contextmanager
def rspamd_override(site, name, text):
    def restart():
        site.sh("systemctl restart rspamd")
        site.host.until("curl -s --unix-socket /run/roost-filter/controller http://localhost/ping")
    site.sh(f"mkdir -p /etc/rspamd/override.d; echo '{text}' >/etc/rspamd/override.d/{name}")
    try:
        restart()
        yield
    finally:
        site.sh(f"rm /etc/rspamd/override.d/{name}")
        restart()


@pytest.mark.slow
def test_a_trusted_sealer_vouches_only_for_authors_of_other_sites(site, user):
    def post(author, *sealers, result="pass", footer=b""):
        text = message("list@example.net", user, subject := new_subject(), From=author)
        for index, sealer in enumerate(sealers):
            text = f"Authentication-Results: {sealer.mx}; arc={'pass' if index else 'none'}; dmarc={result}\r\n".encode() + text
            text = b"".join(dkim.arc_sign(text, b"key", sealer.domain.encode(), sealer.key, sealer.mx.encode())) + text
        site.provider.send("list@example.net", user, text + footer)
        return site.stored(user, subject)[0]
    trusted, other = site.provider, site.add_provider("sealer.example", "192.0.2.130")
    author = f"ceo@{new_domain(site, policy='reject')}"
    own = [new_domain(site, policy=policy) for policy in ("reject", "quarantine; t=y", "none")]
    for domain in own:
        site.sh(f"roost domain create {domain}; roost user senders {user} --allow boss@{domain}")
    with rspamd_override(site, "arc.conf", 'whitelisted_signers_map = ["example.net"];'):
        assert [post(author, trusted), post(author, other, trusted)] == ["INBOX"] * 2
        assert [post(author, other), post(author, trusted, other), post(author, trusted, result="fail"), post(author, trusted, footer=b"More.\r\n")] == ["Junk"] * 4
        assert [post(f"boss@{domain}", trusted) for domain in own] == ["Junk"] * 3


@pytest.mark.slow
def test_an_author_with_a_detail_is_one_author(site, user):
    assert site.stored(user, site.deliver(user, "pat+news@example.net"))[1]["X-Roost-Verified-From"] == "pat+news@example.net"
    assert not is_spam(site, user, site.deliver(user, From="first.last@gmail.com"))
    with rspamd_override(site, "headers_group.conf", "symbols { EMAIL_PLUS_ALIASES { weight = 0.0; enabled = true; } }"):
        assert refusal(site, "pat+news@example.net", user, OUTSIDE).startswith("451 4.7.1 The mail filter is misconfigured")


@pytest.mark.slow
def test_setup_warns_of_an_untested_rspamd(site):
    assert "not tested" not in site.printed
    site.sh("mkdir -p newer; printf '#!/bin/sh\\necho Rspamd daemon version 3.14.2\\n' >newer/rspamd; chmod +x newer/rspamd")
    assert "not tested with Rspamd 3.14 " in site.sh("PATH=/root/newer:$PATH roost setup --dry-run")


@pytest.mark.slow
def test_submission_waits_if_the_filter_is_not_given_the_login(site, user):
    reconfigure_postfix(site, "postconf milter_mail_macros=i")
    try:
        with pytest.raises(smtplib.SMTPDataError, match="^.451.*login"):
            site.submit("fred", user)
    finally:
        reconfigure_postfix(site, "postconf -X milter_mail_macros")


@pytest.mark.parametrize("author", ["boss@{}", "The Boss <BOSS@{}.>", "boss@office.{}", "Board: boss@{};"])
def test_a_stranger_cannot_write_from_a_domain_that_has_published_nothing(site, user, author):
    site.sh(f"roost domain create {(own := new_subject() + '.org')}")
    subject = send(site, "pat@example.net", user, OUTSIDE, From=author.format(own))
    assert is_spam(site, user, subject)


def test_two_authors_and_clear_spam_are_refused(site, user):
    for more in {"above": b"From: fred@example.org\r\n"}, {"From": "pat@example.net, fred@example.org"}:
        assert refusal(site, "pat@example.net", user, OUTSIDE, **more).startswith("554 5.7.1 A message must have only one From")
    assert not is_spam(site, user, send(site, "pat@example.net", user, OUTSIDE, From="Doe, Pat <pat@example.net>"))
    assert refusal(site, "pat@example.net", user, OUTSIDE, body=GTUBE).startswith("554 ")


@pytest.mark.parametrize("fault", ["servfail", "hang"])
def test_mail_waits_while_the_dns_of_its_author_fails(site, user, fault):
    domain = new_domain(site, policy="reject")
    with site.dns.failing(domain, fault):
        assert refusal(site, f"ceo@{domain}", user, OUTSIDE).startswith("451 4.7.1 The DNS lookups")


def test_mail_waits_while_the_filter_is_down(site, user):
    with site.stopped("rspamd"):
        assert refusal(site, "pat@example.net", user, OUTSIDE).startswith("451 ")
        with pytest.raises(smtplib.SMTPResponseException, match="^.45"):
            site.submit("fred", user)
        site.sh(f"printf 'Subject: {(subject := new_subject())}\\nX-Spam-Status: made.up\\n\\nA job has failed.\\n' | sendmail {user}")
        assert not site.folders(user, subject)
    wait_for(lambda: site.sh("curl -s --unix-socket /run/roost-filter/controller http://localhost/ping || true") == "pong", "the filter has started", 60)
    site.sh("postkick public pickup W")
    folder, found = site.stored(user, subject)
    assert (folder, found["X-Spam-Status"], found["X-Spam-Score"]) == ("INBOX", None, None)


def test_other_local_accounts_reach_neither_redis_nor_the_controller(site):
    controller = "curl -s --unix-socket /run/roost-filter/controller http://localhost/ping"
    redis = "redis-cli -s /run/redis-roost/redis.sock ping"
    assert (site.sh(f"runuser -u roost-frontend -- {controller}").strip(), site.sh(redis).strip()) == ("pong", "PONG")
    for command in controller, redis, "curl -s http://127.0.0.1:11334/ping", "curl -s http://127.0.0.1:11333/ping":
        assert site.sh(f"runuser -u www-data -- {command} >/dev/null 2>&1 || echo refused").strip() == "refused"


def test_an_allowed_sender_is_not_refused_but_a_forgery_is(site, user):
    site.add_user(other := f"other-{user}")
    author = f"news@{new_domain(site, 'v=spf1 mx ~all')}"
    site.sh(f"roost user senders {user} --allow {author}")
    wait_for(lambda: site.sh(f"postmap -q '{author} {user}' socketmap:inet:127.0.0.1:2526:allowed || true") == "all", "the frontend has the entry")
    assert refusal(site, author, other, OUTSIDE, **SPAMMY).startswith("554 5.7.1 Spam")
    assert refusal(site, author, user, **SPAMMY).startswith("554 5.7.1 Spam")
    assert not is_spam(site, user, send(site, author, user, OUTSIDE, **SPAMMY))
    subject = send(site, author, [user, other], OUTSIDE, To=f"{user}, {other}", **SPAMMY)
    assert (site.stored(user, subject)[0], site.stored(other, subject)[0]) == ("INBOX", "Junk")


def learned(site):
    return {kind: int(site.sh(f"redis-cli -s /run/redis-roost/redis.sock hget RS learns_{kind}") or 0) for kind in ("spam", "ham")}


def test_the_filter_learns_from_the_junk_folder(site, user):
    def text(words):
        return "\r\n".join(" ".join(rng.choices(words.split(), k=8)) for _ in range(12))

    def move(source, target):
        with site.imap(user) as client:
            client.select(source)
            assert client.uid("MOVE", "1:*", target)[0] == "OK"
    rng, before = random.Random(1), learned(site)
    offers, minutes = "cheap replica watches bargain luxury discount casino jackpot", "agenda budget committee minutes quarter review schedule meeting"
    for _ in range(20):
        site.deliver(user, body=text(minutes))
    with site.imap(user) as client:
        for _ in range(20):
            client.append("Sent", None, None, message("pat@example.net", user, new_subject(), text(offers)))
    move("Sent", "Junk")
    wait_for(lambda: learned(site)["spam"] >= before["spam"] + 20, "the spam is learned", 60)
    assert not is_spam(site, user, site.deliver(user, body=text(minutes)))
    assert is_spam(site, user, site.deliver(user, body=text(offers)))

    before = learned(site)
    with site.stopped("redis-server@roost"):
        assert not is_spam(site, user, site.deliver(user, body=text(minutes)))
        move("Junk", "Archive")
        wait_for(lambda: "cannot train a spam filter: front1: Rspamd" in site.sh("roost status || true"), "the status names the filter", 60)
    wait_for(lambda: learned(site)["ham"] >= before["ham"] + 21, "the lessons have arrived", 90)
    assert not is_spam(site, user, site.deliver(user, body=text(offers)))

"""Each of three hosts in turn is destroyed with its disk and replaced, while mail flows in and out. The tests build on each other.
ROOST_DEBIAN=trixie runs them on Debian 13."""
import concurrent.futures
import contextlib
import datetime
import email
import smtplib
import threading
import time

import pytest

import internet
import spam_training
import webmail
from front_door import ADDRESS, CA, CERTBOT, await_sound_hosts, holders, own_certificate, start_ca
from internet import CLIENT, OUTSIDE, PUBLIC_NAME, message, new_subject
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
OPERATOR, FRED, ANN = "operator@example.net", "fred@example.org", "ann@example.org"


def prepare(host):
    host.sh(f"systemctl stop postfix postfix@-; systemctl mask postfix; echo 'server = {CA}' >>/etc/letsencrypt/cli.ini")


def join(site, host):
    site.sh(f"rm -f .ssh/known_hosts; roost setup invite {host.name}.example.org | ssh root@{host.name}.example.org roost setup join")


def running(site):
    return [host for host in site.hosts if host.init]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("drill"))) as site:
        start_ca(site)
        site.set_up(f"--webmail --service-address {ADDRESS}")
        site.publish_host("first.example.org", site.host.address)
        site.sh(CERTBOT)
        for number, name in (2, "second"), (3, "third"):
            prepare(site.add_host(name, f"192.0.2.{number}"))
        site.sh("roost host add second.example.org third.example.org")
        for name in "second", "third":
            join(site, site.hosts[name])
        site.dns.set("example.org", "MX")
        site.publish_domain("example.org")
        site.slow = site.add_provider("example.com", "192.0.2.98")
        site.local, site.outgoing, site.unanswered = [], [], []
        yield site


def test_the_site_before_the_drill(site):
    site.add_user("ann")
    site.early = site.deliver(ANN)
    site.stored(ANN, site.early)
    webmail.add_contact(site, FRED, "Pat", "pat@example.net")
    spam_training.train(site, ANN, running(site))
    site.host.until("test -e /etc/roost/setup/private/converted && roost status --check", 240)
    site.sh("roost backup")
    site.backed_up = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)
    site.sh(f"roost setup --alerts {OPERATOR}")
    site.sh("roost config set queue_takeover_s 30 alert_delay_s 30")
    with site.imap(ANN) as client:
        client.select()
        [uid] = client.uid("SEARCH", "SUBJECT", site.early)[1]
        assert client.uid("STORE", uid, "+FLAGS", r"(\Deleted)")[0] == client.uid("EXPUNGE", uid)[0] == "OK"


def submit(site, address, recipients, subject):
    with site.submission("fred", name=address) as smtp:
        smtp.sendmail(FRED, recipients, message(FRED, recipients[0], subject))


def receive(site, address, subject):
    with site.smtp(address, source=OUTSIDE, helo="mx.example.net") as smtp:
        smtp.sendmail("pat@example.net", FRED, message("pat@example.net", FRED, subject))


@contextlib.contextmanager
def flowing_mail(site):
    """A message without a 250 may arrive too."""
    stop = threading.Event()

    def send():
        while not stop.wait(3):
            incoming, outgoing = new_subject(), new_subject()
            try:
                receive(site, ADDRESS, incoming)
                site.local.append(incoming)
                submit(site, ADDRESS, ["pat@example.net"], outgoing)
                site.outgoing.append(outgoing)
            except (OSError, smtplib.SMTPException):
                site.unanswered.append(incoming)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        sender = pool.submit(send)
        try:
            yield
        finally:
            stop.set()
        sender.result()


def alerts(site, label):
    return [mail for mail in site.provider.mails(f"{label}: ") if OPERATOR in mail.recipients]


def alerts_text(site):
    return " ".join(email.message_from_bytes(alerts(site, "WARNING")[-1].text).get_payload(decode=True).decode().split())


def destroy(site, lost, losses):
    began = time.monotonic()
    lost.erase()
    with site.connect(PUBLIC_NAME, 143, CLIENT) as client:
        assert client.recv(4) == b"* OK"
    assert time.monotonic() - began < 5
    wait_for(lambda: len(alerts(site, "WARNING")) >= losses, "the alert", 180, pause=1)
    assert f"roost host replace {lost.name}.example.org" in (text := alerts_text(site)) and text.count("It began at") == 1, text


def replace(site, lost, successor):
    if successor == lost.name:
        lost.boot()
        site.install(new := lost)
    else:
        new = site.add_host(successor, "192.0.2.4")
    prepare(new)
    site.sh(f"roost host replace {lost.name}.example.org {successor}.example.org")
    join(site, new)
    site.dns.set("example.org", "MX")
    site.publish_domain("example.org")
    site.slow.server.set_down(False)
    spam_training.wait_for_training(new)
    own_certificate(site, new)
    site.host.until("roost status --check", 180)


@pytest.mark.parametrize("losses, name, successor", [(1, "first", "first"), (2, "second", "fourth"), (3, "third", "third")])
def test_a_host_is_destroyed_and_replaced(site, losses, name, successor):
    lost = site.hosts[name]
    site.host = next(host for host in running(site) if host is not lost)
    others = [host for host in running(site) if host is not lost]
    for host in others:  # so that the address is on the host that will be lost
        host.sh("systemctl stop keepalived")
    wait_for(lambda: holders(site) == [lost], "the address moves")
    for host in others:
        host.sh("systemctl start keepalived")
    assert await_sound_hosts(site) is lost
    site.slow.server.set_down(True)
    deferred = [new_subject() for _ in range(4)]
    for subject in deferred:
        submit(site, lost.address, ["kim@example.com", FRED], subject)
    site.local += deferred

    with flowing_mail(site):
        destroy(site, lost, losses)
        replace(site, lost, successor)
    for subject in deferred:
        wait_for(lambda: site.slow.mails(subject) or not site.sh("roost queue retry --all"), "the lost host's mail is sent", 120, pause=2)
        assert len(site.slow.mails(subject)) == 1
    wait_for(lambda: len(alerts(site, "ENDED")) >= losses, "the end of the alert", 180, pause=1)
    assert (len(alerts(site, "WARNING")), len(alerts(site, "CRITICAL")), len(alerts(site, "ENDED"))) == (losses, 0, losses)


def test_every_accepted_message_has_arrived_and_local_ones_once(site):
    site.host.until("roost queue retry --all; roost queue --json | grep '\"messages\": *\\[\\]'")
    stored = [mail["Subject"] for mails in site.folders("fred", "note-").values() for mail in mails]
    assert len(stored) == len(set(stored)) and set(site.local) <= set(stored) <= set(site.local + site.unanswered)
    assert site.outgoing and all(site.provider.mails(subject) for subject in site.outgoing)


def test_everything_else_is_as_it_was(site):
    assert webmail.list_contacts(site, FRED) == {"Pat": "pat@example.net"}
    for host in running(site):
        assert [spam_training.verdict(site, host, ANN, words) for words in (spam_training.SPAM, spam_training.HAM)] == ["Junk", "INBOX"]
        assert "domain_admins_keep_names: yes" in host.sh("cat /etc/roost/frontend.conf")
        assert "defaultacl: none" in host.sh("cat /etc/roost/backend-*.conf")
    site.sh(f"roost restore --user ann --as ann-then --until {site.backed_up:%Y-%m-%dT%H:%M:%SZ}; echo '{internet.PASSWORD}' | roost user passwd ann-then")
    assert site.stored("ann-then", site.early)[0] == "INBOX"
    before = own_certificate(site, site.host)
    site.sh("certbot renew --force-renewal --no-random-sleep-on-renew")
    assert own_certificate(site, site.host) != before

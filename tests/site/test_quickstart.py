"""docs/quickstart.md word for word on a fresh host, then the site's rules, and its growth to two hosts. The tests build on each other."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import shlex
import smtplib
import threading

import pytest

from mail_site import Internet, blocks, fresh_hosts
from packaged import PASSWORD
from roost import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")
SETUP = "roost setup --domain example.org"
POSTFIX_FILES = "cat /etc/postfix/{main,master}.cf; ls /etc/postfix"
PROCESSES = "systemctl show -p MainPID roost-mupdate roost-backend@backenda1 roost-frontend roost-dkim; cat /var/spool/postfix/pid/master.pid"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with fresh_hosts(tmp_path_factory.mktemp("quickstart"), {"mail": "192.0.2.1", "second": "192.0.2.2", "other": "192.0.2.3"}) as site:
        yield site


@pytest.fixture(scope="module")
def host(site):
    commands, site.promised = blocks("quickstart.md", "Set up a mail site")
    site.printed = site["mail"].sh(commands)
    return site["mail"]


@pytest.fixture(scope="module")
def internet(host):
    with contextlib.closing(Internet(host)) as internet:
        yield internet


def fails(host, command):
    return host.sh(f"if {command} 2>&1; then exit 1; fi")


def create_user(host, name):
    host.sh(f"echo '{PASSWORD}' | roost user create {name}")


def get(host, port, path, tls=None, headers={}):
    client = http.client.HTTPSConnection(host.address, port, context=tls) if tls else http.client.HTTPConnection(host.address, port)
    with host.site.network(), contextlib.closing(client):
        client.request("GET", path, headers=headers)
        response = client.getresponse()
        return response.status, response.read()


def test_the_page_ends_with_a_message_and_a_vacation_reply(site, host):
    assert site.promised in site.printed
    users, sending, reading = blocks("quickstart.md", "Send and receive a message")
    host.sh(users)
    # Variables and the function stay defined, as in the reader's shell. The reader also waits "a moment".
    output = host.sh(sending + f"until {' && '.join(reading.splitlines())}; do [ $SECONDS -lt 90 ]; sleep 0.3; done")
    assert "It works." in output and "I am back in May." in output
    assert host.sh("systemctl list-units --failed --no-legend 'roost*' 'postfix*'; roost status --check") == "OK: All is well"


def test_port_25_accepts_only_the_users_mail(internet):
    with internet.smtp() as smtp:
        assert not smtp.has_extn("auth")
        smtp.mail("fred@example.org")
        for recipient in "nobody@example.org", "a@elsewhere.test", "a%elsewhere.test@example.org", "proxy@example.org", "sieve_relay@example.org":
            assert smtp.rcpt(recipient)[0] // 100 == 5, recipient
    subjects = [internet.send("", recipient) for recipient in ("Postmaster@example.org", "fred+tag@example.org")]
    internet.host.sh(f"echo '{PASSWORD}' | roost user passwd fred")
    internet.await_stored("fred", subjects)


@pytest.mark.parametrize("port", [465, 587])
def test_submission_needs_a_login_and_an_own_address(internet, port):
    with internet.smtp(port) as smtp:
        assert smtp.has_extn("auth") == (port == 465)
        assert max(smtp.mail("fred@example.org")[0], smtp.rcpt("a@elsewhere.test")[0]) >= 500
    with pytest.raises(smtplib.SMTPAuthenticationError):
        internet.submission("fred", port, "wrong")
    for sender in "ann@example.org", "fred@elsewhere.test":
        with pytest.raises(smtplib.SMTPRecipientsRefused):
            internet.send(sender, "a@elsewhere.test", internet.submission("fred", port))
    subject = internet.send("fred@example.org", "a@elsewhere.test", internet.submission("fred", port))
    assert internet.received("a@elsewhere.test", subject) == ("fred@example.org", "example.org")


def test_a_further_domain_needs_no_change_to_postfix(host, internet):
    host.sh("roost domain create example.com")
    create_user(host, "bob@example.com")
    internet.await_stored("bob@example.com", [wait_for(lambda: internet.send("a@elsewhere.test", "bob@example.com"), "the domain")])
    internet.await_stored("fred", [internet.send("a@elsewhere.test", "postmaster@example.com")])
    subject = internet.send("bob@example.com", "a@elsewhere.test", internet.submission("bob@example.com"))
    assert internet.received("a@elsewhere.test", subject) == ("bob@example.com", "example.com")


def test_no_user_gets_the_signature_of_another_domain(host, internet):
    for sender, signer in ("fred@example.org", "example.org"), ("", None):
        with internet.submission("fred") as smtp:
            smtp.sendmail(sender, "a@elsewhere.test", f"X-Roost-Redirected-By: bob@example.com\nFrom: bob@example.com\nSubject: by <{sender}>\n\nHello.\n")
        assert internet.received("a@elsewhere.test", f"by <{sender}>")[1] == signer
    create_user(host, "dora")
    host.sh("""echo 'require "vacation"; vacation :from "billing@example.com" "Away.";' | roost sieve put dora all - --activate""")
    assert internet.received("d@elsewhere.test", internet.send("d@elsewhere.test", "dora@example.org"))[1] == "example.org"


def assert_scripts_send(internet, sender):
    subject = internet.send(sender, "carl@example.org")
    assert internet.received(sender, subject)[1] == "example.org"
    assert internet.received("copy@elsewhere.test", subject) == (sender, "example.org")
    assert internet.received("pager@elsewhere.test", subject)[1] == "example.org"


def test_replies_redirects_and_notifications_leave_signed(host, internet):
    script = 'require ["vacation", "copy", "enotify"]; vacation "Away."; redirect :copy "copy@elsewhere.test"; notify "mailto:pager@elsewhere.test";'
    create_user(host, "carl")
    host.sh(f"echo {shlex.quote(script)} | roost sieve put carl all - --activate")
    assert_scripts_send(internet, "b@elsewhere.test")


def test_mail_arrives_but_does_not_leave_unsigned_while_dkim_is_down(host, internet):
    host.sh("systemctl stop roost-dkim")
    internet.await_stored("fred", [internet.send("a@elsewhere.test", "fred@example.org")])
    with pytest.raises(smtplib.SMTPException):
        internet.send("fred@example.org", "a@elsewhere.test", internet.submission("fred"))
    host.sh("systemctl start roost-dkim")


def test_the_console_and_the_users_page_answer(host, internet):
    login = base64.b64encode(b"admin:" + host.sh("cat /etc/roost/setup/passwords/admin").encode()).decode()
    assert get(host, 8443, "/", internet.tls)[0] == get(host, 443, "/account/", internet.tls)[0] == 200
    assert get(host, 8443, "/api/v1/users", internet.tls)[0] == 401
    status, body = get(host, 8443, "/api/v1/users/fred", internet.tls, {"Authorization": "Basic " + login})
    assert status == 200 and json.loads(body)["name"].startswith("fred")


def test_no_inner_port_serves_strangers(host):
    assert {get(host, port, "/status.json")[0] for port in (8080, 8081, 8082)} == {403}
    for port in 24, 1024:
        with host.site.network(), smtplib.LMTP(host.address, port, "client.test") as lmtp:
            lmtp.ehlo()
            assert lmtp.mail("")[0] >= 400
    for port in 2525, 2526, 2527, 2528, 2587:
        with host.site.network(), pytest.raises(ConnectionRefusedError):
            smtplib.SMTP(host.address, port, "client.test")


def test_the_timer_makes_a_backup_that_restores_mail(host):
    assert "roost-backup@backenda1.service" in host.sh("systemctl list-timers")
    host.sh("systemctl start roost-backup@backenda1; roost backup --verify /var/backups/roost/backenda1")
    assert "1 of 1 messages added" in host.sh("roost restore --from /var/backups/roost/backenda1 --user ann --as ann-old")


def test_another_run_changes_and_restarts_nothing(host):
    host.sh("postconf 'smtpd_relay_restrictions=permit_sasl_authenticated permit_mynetworks reject_unauth_destination'")
    before = host.sh(f"{POSTFIX_FILES}; {PROCESSES}")
    for command in SETUP, "cd /tmp; roost setup --renew":
        assert "kept your smtpd_relay_restrictions" in host.sh(command)
    assert host.sh(f"{POSTFIX_FILES}; {PROCESSES}") == before
    assert "roost domain create example.net" in fails(host, "roost setup --domain example.net")


def test_a_second_member_joins_unnoticed(site, host, internet):
    """An IMAP session stays connected, and Postfix never has to defer a delivery."""
    site["second"].sh("apt-get install -y ./roost_*.deb")
    subjects, stop = [], threading.Event()

    def send():
        while not stop.wait(0.1):
            subjects.append(internet.send("a@elsewhere.test", "fred@example.org"))

    def read(client):
        while not stop.wait(0.05):
            answer = client.fetch("1", "(BODY.PEEK[])")
            assert answer[0] == "OK", answer

    host.sh("journalctl -n 1 --cursor-file=before")
    with internet.imap("fred") as client, concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(send), pool.submit(read, client)]
        try:
            wait_for(lambda: len(subjects) > 3, "mail")
            [commands] = blocks("quickstart.md", "Add a second host")
            print(host.sh(commands))
            host.sh("roost promote backenda backenda2")
            goal = len(subjects) + 5
            wait_for(lambda: len(subjects) > goal or workers[0].done(), "more mail")
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    internet.await_stored("fred", subjects)
    assert "status=deferred" not in host.sh("journalctl --after-cursor=$(cat before)")
    for member in host, site["second"]:
        member.until("roost status --check")


def test_the_new_master_sends_through_the_first_host(site, internet):
    assert_scripts_send(internet, "c@elsewhere.test")
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        internet.send("ann@example.org", "a@elsewhere.test", internet.submission("fred", 2587))
    site["second"].sh("systemctl is-active roost-backup@backenda2.timer; systemctl start roost-backup@backenda2")


def test_the_site_returns_after_a_reboot(site, host, internet):
    host.sh("sync -f /")
    host.cut_power()
    host.boot()
    host.until("roost status --check")
    subject = internet.send("fred@example.org", "a@elsewhere.test", wait_for(lambda: internet.submission("fred"), "Postfix"))
    internet.received("a@elsewhere.test", subject)


def test_join_refuses_what_is_not_its_complete_invitation(site, host):
    invite, join = "roost setup invite second.example.org", "ssh root@second.example.org roost setup join"
    assert "incomplete" in fails(host, f"{invite} | sed 5,\\$d | {join}")
    assert "is for second.example.org" in fails(host, f"{invite} | roost setup join")
    assert "damaged" in fails(host, f"{invite} | sed 's,^ca.pem,../ca.pem,' | {join}")
    assert "backenda2: reloaded" in host.sh(f"{invite} | {join}")


def test_a_host_that_is_in_use_is_changed_only_with_consent(site):
    host = site["other"]
    host.sh("apt-get install -y --no-install-recommends ./roost_*.deb")
    assert "only root" in fails(host, f"setpriv --reuid=nobody {SETUP}")
    assert "apt-get install postfix" in fails(host, SETUP)
    assert host.sh("ls -A /etc/roost") == "samples"

    host.sh("apt-get install -y postfix; postconf virtual_alias_maps=hash:/etc/postfix/own message_size_limit=1234567 mydestination=example.org,localhost")
    before = host.sh(POSTFIX_FILES)
    assert "Postfix has  virtual_alias_maps = hash:/etc/postfix/own" in fails(host, SETUP)
    host.sh("systemd-run --socket-property=ListenStream=443 --unit=web /bin/true")
    assert "https_listen of roost-frontend" in fails(host, SETUP + " --replace")
    assert host.sh(POSTFIX_FILES) == before and host.sh("ls -A /etc/roost").split() == ["samples", "setup"]

    host.sh("systemctl stop web.socket; cp -a /etc/roost/setup /tmp/planted; chown nobody /tmp/planted")
    assert "others than root can change it" in fails(host, "roost setup --dir /tmp/planted --replace")
    assert "outgoing mail is not signed" in host.sh(SETUP + " --replace")
    assert host.sh("postconf -h message_size_limit mydestination").split() == ["1234567", "localhost"]
    assert "hash:/etc/postfix/own" in host.sh("cat /etc/postfix/main.cf.before-roost")
    host.sh("roost user show owner; apt-get install -y opendkim; roost setup; systemctl is-active roost-dkim; postconf -h outgoing_milters | grep 2528")

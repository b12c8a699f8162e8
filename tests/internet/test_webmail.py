"""`roost setup --webmail` on a running site: Roundcube, and the frontend's own pages behind its nginx."""
import concurrent.futures
import json
import os
import ssl

import pytest

from api import basic
from internet import PUBLIC_NAME, new_subject
from packaged import PASSWORD, blocks
from roost import wait_for
from webmail import ORIGIN, Roundcube, check_proxy, refused_logins


def deploy(site, directory, *names):
    certificate = site.ca.issue(site.host.root / "root" / directory, *names)
    site.sh(f"/usr/share/roost/deploy-certificate {directory}")
    return certificate


def presented(site, name):
    with site.tls().wrap_socket(site.connect(PUBLIC_NAME, 443), server_hostname=name) as connection:
        return connection.getpeercert(True)


@pytest.fixture(scope="module")
def site(site):
    """Afterwards, webmail is removed as the manual says."""
    site.earlier_certificate = deploy(site, "earlier", "earlier.webmail.example")
    assert f"Webmail       {ORIGIN}/" in site.sh("roost setup --webmail")
    yield site
    site.sh("rm -rf /etc/roost/public/{earlier,later}")
    site.sh("".join(blocks("reference/webmail.md", "Remove webmail")))
    assert site.get(ORIGIN + "/").headers["Location"] == "/account/"
    assert "nginx" not in site.sh("cat /etc/roost/mail-programs")


def logged_in(site, user):
    browser = Roundcube(site)
    assert browser.log_in(user)
    return browser


def test_the_frontends_services_work_behind_nginx(site):
    check_proxy(site, "wendy", "192.0.2.121")


def test_only_roundcubes_public_files_are_served(site):
    assert site.get(ORIGIN + "/").headers["Location"] == "/webmail/"
    assert site.get(f"http://{PUBLIC_NAME}/webmail/").headers["Location"] == ORIGIN + "/webmail/"
    for path in "skins/elastic/images/logo.svg", "program/js/app.min.js", "program/resources/blank.gif", "plugins/archive/archive.min.js":
        assert site.get(f"{ORIGIN}/webmail/{path}").status == site.get(f"{ORIGIN}/webmail/static.php/{path}").status == 200
    for path in "config/config.inc.php", "plugins/roost/roost.php", "plugins/managesieve/composer.json", "installer/", "logs/errors.log", "index.php/x", \
            "temp/", "skins/../config/debian-db.php", "skins/..%2f..%2fwebmail/config/x.css", "plugins/managesieve/config.inc.php":
        assert site.get(f"{ORIGIN}/webmail/{path}").status == site.get(f"{ORIGIN}/webmail/static.php/{path}").status == 404


def test_a_wrong_password_counts_against_the_browsers_address(site):
    site.add_user("walter")
    site.add_address("192.0.2.122")
    browser = Roundcube(site, "192.0.2.122", {"X-Forwarded-For": "198.51.100.1", "X-Real-IP": "198.51.100.2"})
    assert not browser.log_in("walter", "mistyped") and browser.log_in("walter@example.org")
    assert wait_for(lambda: refused_logins(site, "walter"), "the log line") == [("imap", "192.0.2.122", "1")]
    assert 'href="/account/"' in browser.request("_task=settings").text


def test_privileged_networks_apply_to_the_browsers_address(site):
    site.add_address("192.0.2.124")
    assert not Roundcube(site, "192.0.2.124").log_in("admin", site.sh("cat /etc/roost/setup/passwords/admin"))
    browser = logged_in(site, "fred")
    browser.source = "192.0.2.124"
    assert '"task":"settings"' in browser.request("_task=settings").text
    site.host.until("journalctl -u roost-login | grep 'login.attempt.accepted.*address=192.0.2.124 user=fred'")


def test_one_address_cannot_occupy_all_processes(site):
    """Roundcube keeps each failed login for a second."""
    site.add_address("192.0.2.123")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: Roundcube(site, "192.0.2.123").try_password("willy", "wrong").text, range(8)))
    assert any("Too many failed login attempts" in answer for answer in answers)
    logged_in(site, "fred")


def test_the_largest_attachment_can_be_sent(site):
    site.add_user("wilma")
    browser, subject = logged_in(site, "wilma"), new_subject()
    draft = browser.compose()
    assert "add2attachment_list" in browser.attach(draft, os.urandom(35_490_000))
    assert "add2attachment_list" not in browser.attach(draft, bytes(20_000))
    assert "sent_successfully" in browser.send(draft, "pat@example.net", subject)
    assert site.provider.received("pat@example.net", subject).signers == ["example.org"]


@pytest.mark.slow
def test_mail_can_be_resent(site):
    site.add_user("wolf")
    browser = logged_in(site, "wolf")
    for uid, signer in (1, "example.net"), (2, "example.org"):
        site.stored("wolf", subject := site.deliver("wolf@example.org") if uid == 1 else site.submit("fred", "wolf@example.org"))
        browser.request("_task=mail&_action=bounce&_framed=1", {"_uid": uid, "_mbox": "INBOX", "_from": browser.compose()[1], "_to": "sam@example.net"})
        mail = site.provider.received("sam@example.net", subject)
        assert mail.signers == [signer] and "wolf@example.org" in mail.message["Resent-From"]


def test_roost_and_postfix_have_one_limit(site):
    session = json.loads(site.get(ORIGIN + "/jmap/session", headers=basic("fred", PASSWORD)).body)
    [account] = (account for account in session["accounts"].values() if account["isPersonal"])
    attachments = account["accountCapabilities"]["urn:ietf:params:jmap:mail"]["maxSizeAttachmentsPerEmail"]
    with site.submission("fred") as smtp, site.imap("fred") as imap:
        limit = int(smtp.esmtp_features["size"])
        assert f"APPENDLIMIT={limit}".encode() in imap.capability()[1][0]
    assert 0.9 * limit < attachments * 78 / 57 < limit - 100_000


def test_setup_warns_if_postfix_accepts_more_than_roost(site):
    limit = site.sh("postconf -h message_size_limit").strip()
    site.sh("postconf message_size_limit=60000000")
    try:
        assert "Postfix accepts larger messages (message_size_limit = 60000000)" in site.sh("roost setup")
    finally:
        site.sh(f"postconf message_size_limit={limit}; postfix reload")


@pytest.mark.parametrize("user, command", [("wade", "echo 'another long password' | roost user passwd"), ("wanda", "roost user disable")])
def test_a_session_ends_with_its_password(site, user, command):
    site.add_user(user)
    browser = logged_in(site, user)
    site.sh(f"{command} {user}")
    wait_for(lambda: "_task=login" in browser.request("_task=mail").headers.get("Location", ""), "the session ends")
    assert '"task":"login"' in browser.request("_task=addressbook").text


def test_a_reused_name_does_not_get_the_address_book(site):
    def contacts():
        return logged_in(site, "warren").request("_task=addressbook&_action=list&_source=0&_remote=1").text

    site.add_user("warren")
    logged_in(site, "warren").request("_task=addressbook&_action=save&_source=0&_framed=1", {"_name": "Secret Friend", "_email[]": "s@example.net", "_subtype_email[]": "home"})
    assert "Secret Friend" in contacts()
    site.sh("roost user delete warren --purge --wait")
    site.add_user("warren")
    assert "Secret Friend" not in contacts()


def test_nginx_presents_each_public_certificate(site):
    own = ssl.PEM_cert_to_DER_cert(site.sh("openssl x509 -in /etc/roost/cert.pem"))
    assert presented(site, "earlier.webmail.example") == site.earlier_certificate
    for _ in "issued", "renewed":
        later = deploy(site, "later", "*.webmail.example.com", "earlier.webmail.example")
        wait_for(lambda later=later: presented(site, "a.webmail.example.com") == presented(site, "earlier.webmail.example") == later, "nginx has reloaded")
    assert presented(site, "a.b.webmail.example.com") == own
    for path in "/webmail/", "/account/":
        assert site.get(ORIGIN + path, headers={"Host": "a.webmail.example.com"}).headers.get_all("Strict-Transport-Security") == ["max-age=31536000"]
        assert "Strict-Transport-Security" not in site.get(ORIGIN + path, headers={"Host": "a.b.webmail.example.com"}).headers
    site.sh("rm -r /etc/roost/public/later; nginx -t")


def test_nginx_gets_the_clusters_renewed_certificate(site):
    def installed():
        return ssl.PEM_cert_to_DER_cert(site.sh("openssl x509 -in /etc/roost/cert.pem"))

    site.sh("roost setup --renew --days 10")
    short = installed()
    wait_for(lambda: presented(site, "other.example") == short, "setup has reloaded nginx")
    site.sh("systemctl start roost-renew")
    wait_for(lambda: presented(site, "other.example") == installed() != short, "the timer's service has reloaded nginx")


def test_old_tls_is_refused(site):
    def handshake(version):
        return f"openssl s_client -{version} -cipher DEFAULT:@SECLEVEL=0 -connect 127.0.0.1:443 </dev/null"

    site.sh(handshake("tls1_2"))
    assert "alert protocol version" in site.host.fails(handshake("tls1_1"))


@pytest.fixture
def frequent_checks(site):
    site.sh("echo 'mail_probe_interval_s: 1' >>/etc/roost/frontend.conf; systemctl reload roost-frontend")
    yield
    site.sh("sed -i /^mail_probe_interval_s/d /etc/roost/frontend.conf; systemctl reload roost-frontend")


def test_the_status_names_a_stopped_program(site, frequent_checks):
    def problems():
        return {p["subject"]: p for p in json.loads(site.sh("roost status --json"))["health"]["problems"] if p["kind"] == "mail_program_down"}

    for unit in "nginx", site.sh("cd /usr/lib/systemd/system; basename php*-fpm.service .service").strip():
        with site.stopped(unit):
            [(subject, problem)] = wait_for(problems, f"the status names {unit}", 90, pause=0.5).items()
        assert subject == f"front1/{unit}" and "webmail" in problem["text"] and f"systemctl restart {unit} " in problem["advice"]
        wait_for(lambda: not problems(), f"the status sees {unit} again", 90, pause=0.5)


def test_setup_names_the_missing_packages(site):
    site.sh("mv /etc/roundcube/debian-db.php /root")
    printed = site.host.fails("roost setup; failed=$?; mv /root/debian-db.php /etc/roundcube; (exit $failed)")
    assert "webmail needs Roundcube" in printed and "apt-get install nginx php-fpm roundcube-sqlite3" in printed


def test_setup_can_be_repeated(site):
    printed = site.sh("roost setup")
    assert "nginx: running" in printed and "wrote" not in printed and "updated" not in printed and "larger messages" not in printed
    assert "has webmail" in site.host.fails("roost setup --behind-proxy")
    logged_in(site, "fred")

"""One of three hosts is lost with its disk. `roost setup new-secrets` runs while mail flows, and a copy of that disk is then tried at the site.
The tests build on each other."""
import base64
import concurrent.futures
import contextlib
import datetime
import hashlib
import hmac
import imaplib
import json
import re
import shutil
import threading
import types
import zlib
from pathlib import Path

import pytest

import internet
import webmail
from front_door import ADDRESS, CA, CERTBOT, start_ca
from internet import OUTSIDE, PASSWORD, message, new_subject
from registry import Registry
from roost import ROOT, wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
FRED, ANN, BOB = "fred@example.org", "ann@example.org", "bob@example.org"
SETUP, LOST = "/etc/roost/setup", "/root/lost"


def join(site, host):
    host.sh(f"systemctl stop postfix postfix@-; systemctl mask postfix; echo 'server = {CA}' >>/etc/letsencrypt/cli.ini")
    site.sh(f"rm -f .ssh/known_hosts; roost setup invite {host.name}.example.org | ssh root@{host.name}.example.org roost setup join")


def lost_secret(site, name):
    return site.sh(f"cat {LOST}/setup/passwords/{name}").strip()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("secrets"))) as site:
        start_ca(site)
        site.set_up(f"--webmail --service-address {ADDRESS}")
        site.publish_host("first.example.org", site.host.address)
        site.sh(CERTBOT)
        site.sh("roost config set ticket_lifetime_s 15; roost config set queue_takeover_s 30; roost config set oauth_sso_client_secret unguessable")
        others = [site.add_host(name, f"192.0.2.{number}") for number, name in ((2, "second"), (3, "third"))]
        site.sh("roost host add second.example.org third.example.org")
        for host in others:
            join(site, host)
        site.dns.set("example.org", "MX")
        site.publish_domain("example.org")
        yield site


def forwarded_sender(site):
    subject = site.deliver(BOB)
    return wait_for(lambda: site.provider.mails(subject), "the forwarded message", 60)[0].sender


def test_the_site_before_the_loss(site):
    site.slow = site.add_provider("example.com", "192.0.2.98")
    site.sh(f"roost user passwd fred <{SETUP}/passwords/{FRED}")  # as if he had never chosen a password
    site.add_user("ann")
    site.add_user("bob")
    site.sh("roost user forward bob kim@example.net")
    site.srs_address = forwarded_sender(site)
    site.early = site.deliver(ANN)
    site.stored(ANN, site.early)
    browser = webmail.logged_in(site, ANN)
    assert browser.save("settings", "save-response", name="Thanks", text="Thank you.") == {"confirmation"}
    assert browser.save("settings", "save-prefs", section="mailbox", mail_pagesize="17") == {"confirmation"}
    site.hosts["second"].sh(f"echo '{PASSWORD}' | roost user add own-program -C /etc/roost/login.conf")
    site.host.until(f"test -e {SETUP}/private/converted && roost status --check", 240)
    site.in_registry = secrets_in_registry(site)
    assert all(site.in_registry)
    site.sh("roost backup")
    site.backed_up = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)


def registry_at(host):
    password = host.sh(f"cat {SETUP}/passwords/site_commands")
    with host.network():
        return contextlib.closing(Registry(types.SimpleNamespace(mupdate_port=3905), password, "site_commands"))


def secrets_in_registry(site):
    with registry_at(site.host) as registry:
        return [(registry.get(f"site/{record}") or {}).get(field) for record, field in (("srs", "key"), ("vapid", "private"), ("spam-filters", "front1"))]


def test_the_command_refuses_while_a_host_is_down(site):
    lost = site.hosts["third"]
    shutil.copytree(lost.root / "etc/roost", site.host.root / LOST[1:])
    lost.erase()
    assert "third.example.org does not answer" in site.host.fails("roost setup new-secrets")
    assert "roost setup new-secrets" in site.sh("roost host replace third.example.org")
    assert "third.example.org has not joined" in site.host.fails("roost setup new-secrets")
    site.sh(f"diff -r {LOST}/setup/passwords {SETUP}/passwords")
    lost.boot()
    site.install(lost)
    join(site, lost)
    site.host.until("roost status --check", 240)


def test_the_registry_cannot_substitute_a_hosts_public_key(site):
    site.hosts["second"].sh("systemctl stop roost-host")
    own_key = site.sh("roost archive new-key own.key >/dev/null; roost backup --public-key own.key")
    with registry_at(site.host) as registry:
        registry.put("host/2", {**registry.get("host/2"), "exchange": f"{own_key} {'0' * 64}", "serial": 1 << 20})
        assert "second.example.org has sent no valid public key" in site.host.fails("roost setup new-secrets --wait 3")
    site.sh(f"test ! -e {SETUP}/private/new-secrets.json")
    site.hosts["second"].sh("systemctl start roost-host")
    site.host.until("roost status --check")


@contextlib.contextmanager
def flowing_mail(site):
    """Every host accepts each message and login, and sessions that were open before stay usable."""
    stop, incoming, outgoing = threading.Event(), [], []
    sessions = [site.imap(ANN, name=host.address) for host in site.hosts]

    def use(host, session):
        while not stop.wait(4):
            with site.smtp(host.address, source=OUTSIDE, helo="mx.example.net") as smtp:
                smtp.sendmail("pat@example.net", ANN, message("pat@example.net", ANN, subject := new_subject()))
            incoming.append(subject)
            with site.submission("ann", name=host.address) as smtp:
                smtp.sendmail(ANN, "pat@example.net", message(ANN, "pat@example.net", subject := new_subject()))
            outgoing.append(subject)
            with site.imap(ANN, name=host.address) as client:
                assert client.select()[0] == session.select()[0] == "OK"

    with concurrent.futures.ThreadPoolExecutor() as pool:
        users = [pool.submit(use, host, session) for host, session in zip(site.hosts, sessions)]
        try:
            yield
        finally:
            stop.set()
        for user in users:
            user.result()
    wait_for(lambda: all(site.provider.mails(subject) for subject in outgoing), "the outgoing mail", 60)
    wait_for(lambda: sorted(set(incoming)) == sorted(mail["Subject"] for mail in site.folders(ANN, "note-")["INBOX"] if mail["Subject"] in incoming),
             "each incoming message, once", 60, pause=2)


def test_it_continues_on_another_host_after_an_interruption_while_mail_flows(site):
    site.slow.server.set_down(True)
    with site.submission("ann", name=site.hosts["third"].address) as smtp:
        smtp.sendmail(ANN, "kim@example.com", message(ANN, "kim@example.com", subject := new_subject()))
    site.deferred = subject
    with flowing_mail(site):
        site.sh("systemd-run --unit rotation roost setup new-secrets")
        site.host.until(f"grep -q '\"stage\": 2' {SETUP}/private/new-secrets.json && ! cmp -s {LOST}/ca.pem /etc/roost/ca.pem", 300)
        site.sh("systemctl kill --signal=KILL rotation")
        site.printed = site.hosts["second"].sh("roost setup new-secrets")
    assert "Stage 1" not in site.printed and "Stage 3" in site.printed
    advice = site.printed.partition("Only you can do the following:")[2]
    assert all(word in advice for word in ("recovery.key", "DKIM", "ACME", "ssh", FRED, "authenticator", "oauth_sso_client_secret")), advice
    assert "unguessable" not in site.printed


def first_secret(text):
    """The first word of a password's or a key's file, or a line from a key in PEM."""
    return text.splitlines()[2] if text.startswith("-----") else next(line for line in text.splitlines() if not line.startswith("#")).split()[0]


def test_every_secret_on_every_host_is_new(site):
    lost = site.host.root / LOST[1:] / "setup"
    files = [*lost.glob("passwords/*"), *lost.glob("private/*.key"), lost / "ca.key"]
    assert len(files) == 26
    for host in site.hosts:
        for file in files:
            assert first_secret((host.root / SETUP[1:] / file.relative_to(lost)).read_text()) not in file.read_text(), (host.name, file)
        assert lost_secret(site, "ticket_key") not in host.sh("cat /etc/roost/*.conf")
        assert host.sh(f"cat {SETUP}/ca.key") == site.sh(f"cat {SETUP}/ca.key")
        assert first_secret(site.sh(f"cat {SETUP}/ca.key")) not in host.sh(f"cat {SETUP}/.revision")
    wait_for(lambda: all(new not in (None, old) for new, old in zip(secrets_in_registry(site), site.in_registry)), "the registry has new keys")
    assert accepts_login(site, site.hosts["second"], 143, "own-program", PASSWORD)


def accepts_login(site, host, port, user, password):
    """The client is on another of the site's hosts, from where daemons may log in."""
    with next(other for other in site.hosts if other is not host).network(), imaplib.IMAP4(host.address, port) as client:
        client.starttls(site.tls())
        try:
            return client.authenticate("PLAIN", lambda _: f"\0{user}\0{password}".encode())[0] == "OK"
        except imaplib.IMAP4.error:
            return False


def test_the_lost_disk_logs_in_nowhere(site):
    master = re.search(r" master .* (\w+)\.example\.org:1143", site.sh("roost status || true"))[1]
    for host in site.hosts:
        at_backend = [(1143, user) for user in ("site_commands", "backenda", "proxy", "frontend") if host.name == master]
        for port, user in *at_backend, (143, "site_commands"), (143, FRED):
            assert accepts_login(site, host, port, user, site.sh(f"cat {SETUP}/passwords/{user}")), (host.name, port, user)
            assert not accepts_login(site, host, port, user, lost_secret(site, user)), (host.name, port, user)
        etcd = f"curl -sS --cacert /etc/roost/ca.pem https://{host.name}.example.org:3906/health"
        assert "true" in site.sh(f"{etcd} --cert /etc/roost/cert.pem --key /etc/roost/key.pem")
        for name in "first", "third":
            lost = f"{LOST}/setup/private/{name}.example.org"
            assert re.search("alert|reset by peer|Broken pipe", site.host.fails(f"{etcd} --cert {lost}.pem --key {lost}.key"))
        peer = f"curl -sSk https://{host.address}:2582/webmail/ -H 'Roost-Client: 192.0.2.77' -H"
        site.sh(f"{peer} 'Roost-Key: {first_secret(site.sh(f'cat {SETUP}/passwords/webmail_key'))}'")
        assert "Empty reply" in site.host.fails(f"{peer} 'Roost-Key: {lost_secret(site, 'webmail_key')}'")
    assert "authentication failed" in site.host.fails(f"roost user list -C {LOST}/admin.conf")


def test_the_lost_disk_reads_neither_the_plan_nor_a_new_backup(site):
    with registry_at(site.host) as registry:
        sealed = base64.b64decode(registry.get("site/plan")["sealed"])
    for folder, is_its_key in (SETUP, True), (f"{LOST}/setup", False):
        key = bytes.fromhex(first_secret(site.sh(f"cat {folder}/private/plan.key")))
        assert (hmac.digest(key, b"roost key id", "sha256")[:8] == sealed[8:16]) == is_its_key
    assert site.sh(f"wc -l <{SETUP}/private/plan.key") == "1"
    site.sh(f"roost backup --test --key-file {SETUP}/private/archive.key")
    assert "lacks the key" in site.host.fails(f"roost backup --test --key-file {LOST}/setup/private/archive.key")
    assert site.sh(f"roost backup --public-key {LOST}/setup/private/recovery.key") not in site.sh("cat /etc/roost/*.conf")


def page_size(browser):
    return re.search(r'name="_mail_pagesize"[^>]* value="(\d+)"', browser.request("_task=settings&_action=edit-prefs&_section=mailbox&_framed=1").text)[1]


def test_earlier_things_stay_usable(site):
    site.sh(f"roost restore --user ann --as ann-then --until {site.backed_up:%Y-%m-%dT%H:%M:%SZ}; echo '{PASSWORD}' | roost user passwd ann-then")
    assert site.stored("ann-then", site.early)[0] == "INBOX"
    assert forwarded_sender(site) != site.srs_address
    site.provider.send("", site.srs_address, message("mailer@example.net", site.srs_address, subject := new_subject()))
    assert wait_for(lambda: site.provider.mails(subject), "the bounce", 60)[0].recipients == ["pat@example.net"]
    browser = webmail.logged_in(site, ANN)
    assert browser.responses() == ["Thanks"] and page_size(browser) == "17"


def test_the_old_key_of_webmail_plants_no_settings(site):
    preferences = {"mail_pagesize": 23, "product_name": "Planted"}
    text = base64.b64encode(zlib.compress(json.dumps({"account": {"name": BOB}, "value": preferences}).encode(), wbits=-15)).decode()
    signature = hmac.new(lost_secret(site, "webmail_key").encode(), f"preferences\n{text}".encode(), hashlib.sha256).hexdigest()
    entry = "/private/vendor/roost/webmail/preferences"
    with site.imap(BOB) as client:
        assert client.xatom("SETMETADATA", "INBOX", f'({entry} "{signature}" {entry}/{signature[:16]}-0 "{text}")')[0] == "OK"
    browser = webmail.logged_in(site, BOB)
    assert page_size(browser) == "23" and "Planted" not in browser.request("_task=mail").text


def signing_selector(site):
    subject = site.submit("ann", "pat@example.net")
    [mail] = wait_for(lambda: site.provider.mails(subject), "the signed message", 60)
    assert mail.signers == ["example.org"]
    return re.search(r"\bs=([^;]+)", mail.message["DKIM-Signature"])[1]


def test_the_new_dkim_key_signs_once_dns_has_it(site):
    keys = {key["state"]: key["selector"] for key in json.loads(site.sh("roost dkim show --json"))["keys"]}
    passwords = site.sh(f"cat {SETUP}/passwords/*")
    assert "the old keys sign for: example.org" in site.sh("roost setup new-secrets")
    assert signing_selector(site) == keys["active"]
    site.publish_domain("example.org")
    wait_for(lambda: "signs with its new DKIM key" in site.sh("roost setup new-secrets"), "the resolver has the new record", 90, pause=1)
    assert signing_selector(site) == keys["waiting"]
    assert site.sh(f"cat {SETUP}/passwords/*") == passwords


def test_the_manual_replaces_the_public_key_and_the_acme_account(site):
    def shared_account():
        return site.hosts["second"].sh(f"grep '^account' {SETUP}/private/*.acme")

    def public_key():
        return site.sh("openssl pkey -pubout -in /etc/roost/public/mail.example.org/privkey.pem")

    [commands] = [block for block in re.findall(r"(?m)(?:^    .*\n)+", Path(ROOT, "docs/lost-host.md").read_text()) if "certbot" in block]
    names = re.search(r"Domains: (.*)", site.sh("certbot certificates"))[1].replace(" ", ",")
    account, key = shared_account(), public_key()
    site.sh(f"echo 'server = {CA}' >>/etc/letsencrypt/cli.ini")
    site.sh(commands.replace("...", f"{CERTBOT.removeprefix('certbot certonly')},{names}"))
    assert public_key() != key
    wait_for(lambda: shared_account() != account, "the other hosts have the new account", 60, pause=1)


def test_a_queue_copy_from_before_is_taken_over(site):
    site.confirm_key()
    site.host.until("roost status --check", 120)
    site.hosts["third"].cut_power()
    site.slow.server.set_down(False)
    wait_for(lambda: site.slow.mails(site.deferred), "the lost host's mail is sent", 180, pause=2)


def test_a_machine_with_new_keys_still_learns_that_it_was_replaced(site):
    site.sh("roost host replace third.example.org")
    site.hosts["third"].boot()
    site.hosts["third"].until("! systemctl is-enabled roost-frontend && ! systemctl is-active postfix", 120)

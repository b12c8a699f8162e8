"""docs/quickstart.md word for word with the package, and then what setup does in later runs and on other hosts. The tests build on each other."""
import base64
import contextlib
import json
import smtplib

import pytest

import internet
from packaged import package
from quickstart import follow_quickstart
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
SETUP = "roost setup --domain example.org"
POSTFIX_FILES = "cat /etc/postfix/{main,master}.cf; ls /etc/postfix"
PROCESSES = "systemctl show -p MainPID roost-mupdate roost-backend@backenda1 roost-frontend rspamd unbound; cat /var/spool/postfix/pid/master.pid"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("quickstart"), package=package())) as site:
        follow_quickstart(site)
        yield site


@pytest.mark.installed
def test_port_25_accepts_only_the_users_mail(site):
    with site.smtp() as smtp:
        assert not smtp.has_extn("auth")
        smtp.mail("pat@example.net")
        for recipient in "nobody@example.org", "a@example.net", "a%example.net@example.org", "proxy@example.org", "sieve_relay@example.org":
            assert smtp.rcpt(recipient)[0] // 100 == 5, recipient
    for recipient in "Postmaster@example.org", "fred+tag@example.org":
        site.stored("fred", site.deliver(recipient))


@pytest.mark.installed
@pytest.mark.parametrize("port", [465, 587])
def test_submission_needs_a_login(site, port):
    with site.smtp(port=port) as smtp:
        assert smtp.has_extn("auth") == (port == 465)
        assert max(smtp.mail("fred@example.org")[0], smtp.rcpt("pat@example.net")[0]) >= 500
    with pytest.raises(smtplib.SMTPAuthenticationError):
        site.submission("fred", port, "wrong")


@pytest.mark.installed
def test_the_console_and_the_users_page_answer(site):
    login = base64.b64encode(b"admin:" + site.sh("cat /etc/roost/setup/passwords/admin").encode()).decode()
    assert site.get("https://mail.example.org:8443/").status == site.get("https://mail.example.org/account/").status == 200
    assert site.get("https://mail.example.org:8443/api/v1/users").status == 401
    response = site.get("https://mail.example.org:8443/api/v1/users/fred", headers={"Authorization": "Basic " + login})
    assert response.status == 200 and json.loads(response.body)["name"].startswith("fred")
    assert site.get("https://mail.example.org:8443/api/v1/users", headers={"Authorization": "Basic " + login}, source=internet.STRANGER).status == 401


@pytest.mark.installed
def test_no_inner_port_serves_strangers(site):
    assert {site.get(f"http://mail.example.org:{port}/status.json").status for port in (8080, 8081, 8082)} == {403}
    for port in 24, 1024, 1110, 1143, 3905, 5190:
        with site.connect(site.host.address, port, internet.STRANGER) as stranger:
            assert b"is not in privileged_networks" in stranger.recv(1000)
    for port in 24, 1024:
        with site.connect(site.host.address, port) as listed, listed.makefile("rb") as replies:
            listed.sendall(b"LHLO client.test\r\nMAIL FROM:<>\r\nQUIT\r\n")
            assert int(replies.readlines()[-2][:3]) >= 400
    for port in 53, 2525, 2526, 2527, 2529, 2587, 6379, 8461, 11332, 11333, 11334:
        with pytest.raises(ConnectionRefusedError):
            site.connect(site.host.address, port)


@pytest.mark.installed
def test_the_backup_restores_mail(site):
    assert "1 of 1 messages added" in site.sh("roost backup; roost backup --test; roost restore --user ann --as ann-old")
    site.host.fails("grep -r 'It works' /var/backups/roost")


@pytest.mark.installed
def test_systemd_passes_the_verified_passwords_to_the_next_login_process(site):
    """The new process empties the copy when it has read it."""
    for _ in range(2):
        site.submission("fred").quit()
        site.sh("systemctl restart roost-login")
        assert site.sh("systemctl show --value -p NFileDescriptorStore roost-login") == "1"
        assert set(site.sh("find /proc/1/fd -lname '/memfd:logins*' -exec stat -Lc %s {} +").split()) == {"0"}
    site.sh("systemctl stop roost-login")
    assert site.sh("systemctl show --value -p NFileDescriptorStore roost-login") == "0"
    site.sh("systemctl start roost-login")
    site.host.until("roost status --check", 180)


def test_another_run_changes_and_restarts_nothing(site):
    site.sh("postconf 'smtpd_relay_restrictions=permit_sasl_authenticated permit_mynetworks reject_unauth_destination'")
    before = site.sh(f"{POSTFIX_FILES}; {PROCESSES}")
    assert "kept your smtpd_relay_restrictions" in site.sh(SETUP)
    assert site.sh("roost config show postfix.smtpd_relay_restrictions | grep -w site"), "the edit is adopted"
    site.sh("cd /tmp; roost setup --renew")
    assert site.sh(f"{POSTFIX_FILES}; {PROCESSES}") == before
    assert "roost domain create example.net" in site.host.fails("roost setup --domain example.net")


def test_a_member_without_postfix_sends_through_the_first_host(site):
    second = site.add_host("second", "192.0.2.2")
    second.sh("apt-get install -y ./roost_*.deb")
    site.sh("""roost setup --server backenda=second.example.org; roost setup invite second.example.org | ssh root@second.example.org roost setup join
        roost promote backenda backenda2""")
    assert site.provider.received("kim@example.net", site.deliver("ann@example.org", "kim@example.net")).signers == ["example.org"]
    with site.submission("fred", 2587) as smtp, pytest.raises(smtplib.SMTPRecipientsRefused):
        smtp.sendmail("ann@example.org", "pat@example.net", "Subject: x\n\n")
    assert "by backenda1" in site.sh("roost backup")


def test_the_site_returns_after_a_reboot(site):
    site.sh("sync -f /")
    site.host.cut_power()
    site.host.boot()
    wait_for(lambda: site.submission("fred").quit(), "Postfix", 90)
    site.host.until("roost status --check", 180)
    site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))


def test_join_refuses_what_is_not_its_complete_invitation(site):
    invite, join, fails = "roost setup invite second.example.org", "ssh root@second.example.org roost setup join", site.host.fails
    assert "incomplete" in fails(f"{invite} | sed 5,\\$d | {join}")
    assert "is for second.example.org" in fails(f"{invite} | roost setup join")
    assert "damaged" in fails(f"{invite} | sed 's,^ca.pem,../ca.pem,' | {join}")
    assert "backenda2: reloaded" in site.sh(f"{invite} | {join}")


def test_a_host_that_is_in_use_is_changed_only_with_consent(site):
    host = site.hosts["safe"]
    host.sh("apt-get install -y --no-install-recommends ./roost_*.deb")
    assert "only root" in host.fails(f"setpriv --reuid=nobody {SETUP}")
    assert "apt-get install postfix" in host.fails(SETUP)
    assert host.sh("ls -A /etc/roost") == "samples"

    host.sh("apt-get install -y postfix; postconf virtual_alias_maps=hash:/etc/postfix/own message_size_limit=1234567 mydestination=example.org,localhost")
    before = host.sh(POSTFIX_FILES)
    assert "Postfix has  virtual_alias_maps = hash:/etc/postfix/own" in host.fails(SETUP)
    host.sh("systemd-run --socket-property=ListenStream=443 --unit=web /bin/true")
    assert "https_listen of roost-frontend" in host.fails(SETUP + " --replace")
    assert host.sh(POSTFIX_FILES) == before and host.sh("ls -A /etc/roost").split() == ["samples", "setup"]

    host.sh("systemctl stop web.socket; cp -a /etc/roost/setup /tmp/planted; chown nobody /tmp/planted")
    assert "others than root can change it" in host.fails("roost setup --dir /tmp/planted --replace")
    printed = host.sh(SETUP + " --replace")
    assert "Rspamd is not installed" in printed and "Unbound is not installed" in printed
    assert host.sh("postconf -h message_size_limit mydestination").split() == ["1234567", "localhost"]
    assert "hash:/etc/postfix/own" in host.sh("cat /etc/postfix/main.cf.before-roost")
    host.sh("roost user show owner; apt-get install -y rspamd; roost setup; postconf -xh smtpd_milters | grep 11332")

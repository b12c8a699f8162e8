"""The rules for mail on three real hosts: each one holds at every MX, after a failover, and at a host that was replaced.
The tests build on each other."""
import contextlib

import pytest

import attached
import clamav
import internet
from devices import by_login, by_network
from internet import OUTSIDE, STRANGER, message, new_subject
from site_settings import join, reinstall
from strangers import SPAMMY, new_domain, refusal, send

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
NAMES = "first", "second", "third"
FRED, ANN, LEAVER = "fred@example.org", "ann@firm.org", "lee@example.org"
FOOTER = "Registered in Bonn."


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("rules"))) as site:
        site.set_up()
        site.publish_host("first.example.org", site.host.address)
        for number, name in (2, "second"), (3, "third"):
            site.add_host(name, f"192.0.2.{number}").sh("systemctl stop postfix postfix@-; systemctl mask postfix")
        site.sh("roost host add second.example.org third.example.org")
        for name in "second", "third":
            join(site, site.hosts[name])
        site.publish_domain("example.org")
        site.host.until("test -e /etc/roost/setup/private/converted", 240)
        await_health(site)
        yield site


def await_health(site):
    site.host.until("roost status --check", 240)


def assert_rules_hold(site, name):
    mx = f"{name}.example.org"

    def folder(user, sender, source, **fields):
        return site.stored(user, send(site, sender, user, source, mx=mx, **fields), mx)[0]

    assert folder(ANN, "ads@example.net", OUTSIDE) == "Junk", "the site blocks this sender"
    assert folder(FRED, "ads@example.net", OUTSIDE, **SPAMMY) == "INBOX", "the user's list wins"
    assert folder(ANN, f"bills@{site.supplier}", STRANGER, **SPAMMY) == "INBOX", "the domain admits the supplier's network"
    assert refusal(site, f"bills@{site.supplier}", FRED, mx=mx, **SPAMMY).startswith("554 5.7.1 Spam")

    program, drawing = attached.part(attached.zipped({"invoice.pdf.exe": attached.PROGRAM}), "bill.zip"), attached.part(name="plan.dwg")
    assert attached.incoming(site, program, name=mx).endswith(".exe") and attached.submitted(site, program, name=mx).startswith("554 ")
    assert attached.incoming(site, drawing, recipient=ANN, name=mx).endswith(".dwg") and attached.incoming(site, drawing, name=mx) == "250"
    assert clamav.VIRUS in attached.incoming(site, attached.part(clamav.PATTERN, "notes.dat"), name=mx)

    for device in site.devices:
        device.assert_sends("fred", name=mx)
        assert "is not one of your addresses" in device.refusal("pat@example.net", name=mx, From=FRED)

    with site.submission(ANN, name=mx) as smtp:
        smtp.sendmail(ANN, "pat@example.net", message(ANN, "pat@example.net", subject := new_subject()))
    mail = site.provider.received("pat@example.net", subject)
    assert FOOTER.encode() in mail.text and mail.signers == ["firm.org"]

    subject = send(site, "pat@example.net", "lee-shop@example.org", OUTSIDE, mx=mx)
    assert site.stored(ANN, subject, mx)[0] == "INBOX", "the delimiter and the leaver's forwarding apply"


def test_the_rules_are_set_at_one_host(site):
    for host in site.hosts:
        clamav.prepare(host)
    clamav.turn_on(site.host)
    site.sh("roost config set recipient_delimiter +-")
    site.add_domain("firm.org")
    for user in ANN, LEAVER:
        site.add_user(user)
    site.supplier = new_domain(site, spf=None)
    site.sh(f"""roost rule block ads@example.net --site; roost rule allow ads@example.net --user fred
                roost rule allow {site.supplier} --domain firm.org --network {STRANGER}; roost rule refuse .dwg --domain firm.org
                roost user leave {LEAVER} --forward {ANN}; roost rule footer firm.org --text '{FOOTER}'""")
    site.devices = by_network(site, "scanner@example.org"), by_login(site, "shop@example.org")
    listed = {host.sh("roost rule list; roost rule device-list") for host in site.hosts}
    assert len(listed) == 1 and "executables" in listed.pop()


@pytest.mark.parametrize("name", NAMES)
def test_they_hold_at_every_mx(site, name):
    assert_rules_hold(site, name)


def test_they_hold_after_a_failover(site):
    site.sh("roost failover backenda")
    assert_rules_hold(site, "second")
    await_health(site)


def test_they_hold_at_a_replaced_host(site):
    lost = site.hosts["second"]
    lost.erase()
    site.sh("roost host replace second.example.org")
    reinstall(site, lost)
    clamav.prepare(lost)
    join(site, lost)
    await_health(site)
    assert_rules_hold(site, "second")

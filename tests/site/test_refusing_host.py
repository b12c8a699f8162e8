"""A host that cannot accept mail gives the service address to one that can, and its probes cause no mail."""
import contextlib
import smtplib

import pytest

import internet
from front_door import NO_CERTIFICATE, await_sound_hosts, give_address_to, last_state, moves, set_up_pair, the_holder, users
from internet import run
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
NOTICE = "Postfix SMTP server: errors from"
# Each has the commands that cause and end it, and the seconds for which users may be unable to send.
FAULTS = {
    "full disk": ("fallocate -l $(($(df --output=avail -B1 / | tail -n 1) - 50000000)) /filler; cat /dev/zero >>/filler || true", "rm /filler", 15),
    "stopped Rspamd": ("systemctl stop rspamd", "systemctl start rspamd", 15),
    "no signing keys": ("mv /run/roost-keys/maps /run/roost-keys/away", "mv /run/roost-keys/away /run/roost-keys/maps", 20),
    **{f"hung {unit}": (f"systemctl kill --signal=STOP '{unit}*.service'", f"systemctl kill --signal=CONT '{unit}*.service'", 30) for unit in ("postfix@", "rspamd")},
    "hung copies": ("systemctl kill --signal=STOP roost-copies", "systemctl kill --signal=CONT roost-copies", 30),
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("refusing"))) as site:
        set_up_pair(site)
        yield site


@contextlib.contextmanager
def fault(name, *hosts):
    begin, end, _ = FAULTS[name]
    try:
        for host in hosts:
            host.sh(begin)
        yield
    finally:
        for host in hosts:
            host.sh(end)


def sound_holder(site):
    """The other host forgets that it has lost the address before, which would make each test wait longer."""
    holder = the_holder(site)
    for host in site.hosts:
        if host is not holder:
            host.until("curl -sf http://localhost:8080/status.json | grep -v '\"failing\"' | grep '\"failures\":0'")
            host.sh("systemctl restart roost-address")
    return await_sound_hosts(site, NO_CERTIFICATE)


def notices(site):
    """The first lines of those that Postfix has sent, on any host."""
    return [line for host in site.hosts for line in host.sh("journalctl -o cat SYSLOG_FACILITY=2").splitlines() if "from=<double-bounce@" in line]


def test_probes_cause_no_notice_but_a_refused_client_does(site):
    host = sound_holder(site)
    host.sh("postconf queue_minfree=100000000000; postfix reload")
    try:
        the_holder(site, other_than=host)
        host.until("(roost status || true) | grep 'Incoming mail does not pass.*452 4.3.1'", 150)
        assert not notices(site)
        with site.smtp(host.address) as smtp, pytest.raises(smtplib.SMTPSenderRefused, match="452"):
            smtp.sendmail("pat@example.net", "fred@example.org", "")
        wait_for(lambda: site.folders("fred", NOTICE), "the postmaster gets the notice", 60)
        assert len(notices(site)) == 1
    finally:
        host.sh("postconf -X queue_minfree; postfix reload")


@pytest.mark.parametrize("name", FAULTS)
def test_the_address_leaves_within_seconds_and_does_not_return(site, name):
    broken = sound_holder(site)
    with users(site, name, FAULTS[name][2]) as sender, fault(name, broken):
        successor = the_holder(site, other_than=broken)
        sender.await_success()
    assert sound_holder(site) is successor


@pytest.mark.parametrize("name", ["full disk", "no signing keys"])
def test_a_fault_of_all_hosts_moves_nothing(site, name):
    holder = sound_holder(site)
    other, = (host for host in site.hosts if host is not holder)
    before = moves(site)
    with users(site, f"{name} everywhere", 10, can_send=False) as sender:
        with fault(name, other, holder):
            for host in site.hosts:
                host.until("curl -sf http://localhost:8080/status.json | grep '\"name\":\"outgoing\"[^}]*\"failed\"'", 150)
        for _ in range(4):  # longer than any move takes
            sender.await_success()
    assert the_holder(site) is holder and moves(site) == before, last_state(holder)


def test_a_stopped_directory_moves_nothing(site):
    holder, before = sound_holder(site), moves(site)
    with users(site, "a stopped directory", 10) as sender, site.stopped("roost-mupdate"):
        for _ in range(8):  # longer than any move takes
            sender.await_success()
    assert await_sound_hosts(site, NO_CERTIFICATE) is holder and moves(site) == before


def test_the_address_leaves_a_disk_that_has_become_read_only(site):
    first, second = site.hosts
    first.sh("roost promote backenda backenda1")
    give_address_to(site, second)
    second.sh("postconf defer_transports=smtp; postfix reload")
    waiting = site.submit("fred", "pat@example.net")
    second.sh("postconf -X defer_transports; postfix reload; sync")
    with users(site, "a read-only disk", 15) as sender:
        run("mount", "-o", "remount,abort", second.disk)
        the_holder(site, other_than=second)
        sender.await_success()
        second.cut_power()  # the mail in its queue waits for the repair
        second.boot()
        second.until("postqueue -f && postqueue -p | grep 'is empty'", 120)
        assert site.provider.mails(waiting)

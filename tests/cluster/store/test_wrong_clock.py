"""A wrong clock destroys nothing: expiry waits until the clocks agree, or until an operator confirms the time."""
import os
import re

import pytest

from imap_commands import must
from jmap import JmapCluster
from jmap_push import PushService
from local import Lmtp
from roost import Murder, status, wait_for
from tools import dump, roost, write_admin_config
from traces import Secret, traces
from wrong_clock import DAY, YEAR, Clock, doubt, wait_for_doubt, wait_for_trust


@pytest.fixture(name="site")
def site_with_clocks():
    """A function that starts a server of COUNT members. They have a clock each, or share one with the directory."""
    made = []

    def start(count, one_host=False):
        m = Murder(backends={"backenda": ["backenda1", "backenda2"][:count]}, limits={"lease_ms": 4000}, site=False)
        made.append(m)
        m.clocks = [Clock(m.mupdate, *m.members.values())] if one_host else [Clock(d) for d in m.members.values()]
        m.admin_config = m.dir + "/admin.conf"
        write_admin_config(m.admin_config, m.mupdate_port)
        if count == 2:
            m.start_pair()
        else:
            m.start().create_user("fred")
        wait_for(lambda: status(m.first)["keeps_accounts"], "accounts are kept")
        return m
    yield start
    for m in made:
        m.stop()


def remove_mail(m, folder="Old"):
    """Fred expunges a message and deletes a folder."""
    c = m.raw().login("fred")
    assert c.cmd(b"APPEND INBOX (\\Deleted) {4+}\r\nA: b")[1].startswith("OK")
    for command in "SELECT INBOX", "CLOSE", f"CREATE {folder}", f"DELETE {folder}":
        must(c, command)


def kept(member):
    text = dump(member)
    return len(re.findall(r"(?m)^expunged ", text)), len(re.findall(r"(?m)^mailbox .*DELETED\.", text))


def let_expiry_run(member):
    """A master looks for expired mail twice a second."""
    began = status(member)["uptime_s"]
    wait_for(lambda: status(member)["uptime_s"] >= began + 2, "expiry has had its turn")


def confirm(m, clock=None):
    env = {**os.environ, **clock.environment, "ASAN_OPTIONS": "verify_asan_link_order=0"} if clock else None
    return roost("clock", "confirm", "--yes", "-C", m.admin_config, env=env)


def test_a_master_whose_clock_jumps_ahead_keeps_mail_until_the_clock_returns(site):
    m = site(2)
    remove_mail(m)
    erased = status(m.first)["erased_before"]
    m.clocks[0].set(YEAR)
    wait_for_doubt(m.first, "has jumped forward")
    assert "Expiry, erasure and pruning wait on" in roost("status", "-C", m.admin_config, status=None)
    confirm(m)  # this is another time than the master's
    let_expiry_run(m.first)
    assert doubt(m.first) and kept(m.first) == (1, 1)
    assert "driver.cleanup.started" not in m.first.text() and status(m.first)["erased_before"] < erased + DAY
    m.clocks[0].set(0)
    for member in m.members.values():
        wait_for_trust(member)
    assert kept(m.first) == (1, 1) and "Expiry" not in roost("status", "-C", m.admin_config, status=None)


@pytest.mark.smoke
def test_a_single_host_waits_for_the_operator_also_after_a_restart(site):
    m = site(1, one_host=True)
    remove_mail(m)
    for d in m.first, m.mupdate:
        d.stop()
    m.clocks[0].set(30 * DAY)
    m.first.values["expunge_delay"] = 1
    m.start()
    wait_for_doubt(m.first, "has jumped forward")
    assert "add --yes" in roost("clock", "confirm", "-C", m.admin_config, status=1)
    let_expiry_run(m.first)
    assert kept(m.first) == (1, 1)
    confirm(m, m.clocks[0])
    wait_for_trust(m.first)
    wait_for(lambda: kept(m.first) == (0, 0), "expiry continues")


def test_mail_that_a_slow_master_has_stamped_is_kept_after_a_failover_and_a_correction(site):
    m = site(2)
    one, two = m.members.values()
    m.clocks[0].set(-YEAR)
    wait_for_doubt(two, "ahead of that of backenda1")
    remove_mail(m)
    one.stop()
    wait_for(lambda: m.is_master(two.name), "the replica takes over")
    confirm(m)  # the wrong clock is no longer there to agree
    wait_for_trust(two)
    let_expiry_run(two)
    assert kept(two) == (1, 1)
    m.clocks[0].set(0)
    one.start()
    wait_for(m.in_sync_master, "the pair is in sync")
    two.stop()
    wait_for(lambda: m.is_master(one.name), "the first takes over again")
    wait_for_trust(one)
    let_expiry_run(one)
    assert kept(one) == (1, 1)


def test_a_lone_member_without_a_history_is_checked_by_the_directory(site):
    m = site(1)
    remove_mail(m)
    m.first.stop()
    os.unlink(m.first.values["configdirectory"] + "/clock-backend")
    m.clocks[0].set(YEAR)
    m.first.start()
    wait_for(lambda: m.is_master(m.first.name), "it serves")
    assert "ahead of that of the mupdate server" in doubt(m.first)
    let_expiry_run(m.first)
    assert kept(m.first) == (1, 1)
    # The correction is a jump, which the directory's steady clock confirms.
    m.clocks[0].set(0)
    wait_for_trust(m.first)


def test_a_purge_does_not_wait_for_the_clock(site):
    m = site(1)
    m.create_user("bob")
    secret, lmtp = Secret("purged"), Lmtp(f"127.0.0.1:{m.first.lmtp}")
    assert lmtp.deliver("s@example.org", ["bob"], secret.message)[0][0] == 250
    remove_mail(m)
    m.clocks[0].set(YEAR)
    wait_for_doubt(m.first, "has jumped forward")
    assert traces(m.first, secret.needles)
    roost("user", "delete", "bob", "--purge", "-C", m.admin_config)
    wait_for(lambda: not traces(m.first, secret.needles), "the mail is erased")
    assert doubt(m.first) and kept(m.first) == (1, 1)


def test_uploads_unsent_mail_and_push_subscriptions_outlast_a_clock_that_is_ahead(tmp_path):
    (tmp_path / "script").write_text('redirect "later@example.net";')
    with PushService(tmp_path) as service:
        m = JmapCluster({"backenda": ["backenda1"]})
        member, clock = m.first, Clock(m.first)
        member.values.update(service.values, sieve_default=tmp_path / "script", log_level="info")
        m.start()
        try:
            user = m.new_user()
            blob, endpoint = user.upload(b"x"), service.endpoint().subscribe(user)
            assert Lmtp(f"127.0.0.1:{member.lmtp}").deliver("s@example.org", [user.name], b"Subject: on\r\n\r\nx\r\n")[0][0] == 250
            wait_for(lambda: m.mta.tried, "the MTA defers the redirect")
            member.stop()
            tried = len(m.mta.tried)
            clock.set(YEAR)
            member.values.update(jmap_upload_expiry=1, outbox_expire_s=1)
            member.start()
            wait_for_doubt(member, "has jumped forward")
            wait_for(lambda: len(m.mta.tried) > tried, "the redirect is tried again")
            wait_for(lambda: user.try_download(blob).status == 200, "the upload is served")
            user.call("PushSubscription/get")
            user.append()
            let_expiry_run(member)
            assert user.download(blob) == b"x" and status(member)["outbox_jobs"] == 1
            clock.set(0)
            wait_for_trust(member)
            assert [s["id"] for s in user.call("PushSubscription/get")["list"]] == [endpoint.id]
            wait_for(lambda: user.try_download(blob).status == 404, "the upload expires")
            wait_for(lambda: status(member)["outbox_jobs"] == 0, "the redirect expires", 90)
            user.close()
        finally:
            m.stop()

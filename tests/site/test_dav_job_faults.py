"""Scheduling messages with a server that hangs, a master that dies immediately, a salvage, and a flood of mail."""
import contextlib
import signal
import time

from async_pair import Pair
from dav import Client, create_user
from invitations import CAROL, attendees, calendar_mail, invite, meeting, wait_for_attendees, with_calendars
from jmap import JmapCluster
from roost import send_signal, status, wait_for

STATUS = "SCHEDULE-STATUS"


@contextlib.contextmanager
def site(backends=None, **values):
    """The cluster, and a function that creates a user with calendars."""
    m = JmapCluster(backends, defaultdomain="example.org", **values).start()
    with contextlib.ExitStack() as stack:
        stack.callback(m.stop)
        yield m, lambda server: with_calendars(stack.enter_context(contextlib.closing(create_user(m, server))))


def test_a_server_that_hangs_leaves_workers_for_the_others():
    with site(lease_ms=60000) as (m, new_user):
        ann, neighbor, *others = (new_user("backenda") for _ in range(8))
        bob, hanging = new_user("backendb"), m.members["backendb1"].process.pid
        send_signal(hanging, signal.SIGSTOP)
        try:
            began = time.monotonic()
            paths = {user: invite(user, bob.address) for user in others}
            wait_for_attendees(ann, invite(ann, neighbor.address), STATUS, {neighbor.address: "1.2"})
            assert time.monotonic() - began < 18, "it has waited for the timeout of the other calls"
        finally:
            send_signal(hanging, signal.SIGCONT)
        for user, path in paths.items():
            wait_for_attendees(user, path, STATUS, {bob.address: "1.2"})
        assert len(bob.members(bob.calendar)) == len(bob.members(bob.inbox)) == len(others)


def test_the_next_master_makes_the_first_attempt():
    """The first master never gets to the second recipient, because the first one's server hangs."""
    with site({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}) as (m, new_user):
        ann, neighbor, bob = new_user("backenda"), new_user("backenda"), new_user("backendb")
        master, hanging = wait_for(m.in_sync_master, "the pair is in sync"), m.members["backendb1"].process.pid
        send_signal(hanging, signal.SIGSTOP)
        try:
            path = invite(ann, bob.address, neighbor.address, CAROL)
            master.kill()
        finally:
            send_signal(hanging, signal.SIGCONT)
        wait_for(lambda: m.mta.mails(), "the new master has found the job", 60)
        wait_for_attendees(ann, path, STATUS, {bob.address: "1.2", neighbor.address: "1.2", CAROL: "1.1"})
        assert [len(user.members(home)) for user in (bob, neighbor) for home in (user.calendar, user.inbox)] == [1] * 4


def test_a_salvaged_job_is_not_sent():
    pair = Pair(site=True)
    for member in pair.members.values():
        member.values.update(defaultdomain="example.org", smtp_backend="sendmail", sendmail="/bin/false")
    with pair as p:
        front = p.m.add_frontend({"defaultdomain": "example.org"}, web=True)
        p.m.create_user("fred")
        with contextlib.closing(with_calendars(Client(front, "fred"))) as user:
            p.wait_in_sync(p.one, p.two)
            p.cut()
            path = invite(user, CAROL)
            p.take_over(p.two, p.one)
            p.one.start()
            wait_for(lambda: user.get(path).status == 200 and attendees(user, path, STATUS) == {CAROL: "5.1"}, "the job is given up", 60)
            assert "it was restored, salvaged or undeleted" in p.two.text() and "outbox.job.deferred" not in p.two.text()


def test_a_flood_of_invitations_ends_at_the_limit():
    with site() as (m, new_user):
        bob, backend = new_user("backendb"), m.members["backendb1"]
        for _ in range(1005):
            bob.mail.deliver(calendar_mail(meeting(CAROL, bob.address, method="REQUEST")))
        wait_for(lambda: backend.text().count(" dav.imip.received ") == 1005 and not status(backend)["outbox_jobs"], "all mail is applied", 300, 1)
        assert len(bob.members(bob.calendar)) == 1000 and "MESSAGES 1005" in bob.mail.imap("STATUS INBOX (MESSAGES)")[0]

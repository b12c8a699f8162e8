"""The rules that all kinds of stored jobs share: turns among users, survival of a failover and a move, and the brake on retries."""
import collections
import contextlib
import pathlib
import re
import threading
import time

import pytest

from dav import create_user
from invitations import invite, with_calendars
from jmap import JmapCluster
from managesieve import ManageSieve
from mta import SmtpSession
from roost import metric, status, wait_for
from sending import Sender, envelope
from tools import roost

WORKERS, FAILURES_TO_BRAKE = 4, 16
LEARNER = '#!/bin/sh\n[ -e "$0.$1.down" ] && exit 75\nread -r subject\necho "$subject" >>"$0.$1"\n'


class HangingSession(SmtpSession):
    """Hangs before the data of the server's .held users, until .is_released is set. Mail for a user has their name in its domain."""

    def answer(self, line):
        if line.startswith("RCPT") and any(f"@{name}." in line for name in self.server.held):
            self.server.hanging.append(line)
            self.server.is_released.wait()
        return super().answer(line)


@pytest.fixture(name="m")
def cluster(tmp_path):
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, rules={"user_max_sent_per_hour": None})
    m.mta.RequestHandlerClass, m.mta.held, m.mta.hanging, m.mta.is_released = HangingSession, set(), [], threading.Event()
    m.learner = tmp_path / "learner"
    m.learner.write_text(LEARNER)
    m.learner.chmod(0o755)
    for d in m.members.values():
        d.values["sieve_learn_spam"] = m.learner
    m.start()
    with contextlib.ExitStack() as clients:
        m.user = lambda server="backenda": clients.enter_context(contextlib.closing(create_user(m, server)))
        yield m
    m.mta.is_released.set()
    m.stop()


def numbers_in(texts):
    return collections.Counter(int(n) for n in re.findall(r"job-(\d+)", " ".join(texts)))


def append(user, mailbox, count):
    texts = [f"Subject: job-{n}\r\nMessage-ID: <{n}@example.org>\r\n\r\ntext\r\n" for n in range(count)]
    user.mail.imap(f"APPEND {mailbox} " + " ".join(f"{{{len(text)}+}}\r\n{text}" for text in texts))


def run_script(m, user, count, action):
    with contextlib.closing(ManageSieve(m.front.sieve, user.name)) as scripts:
        scripts.put("events", 'require ["imapsieve", "variables", "fileinto", "enotify"]; if header :matches "Subject" "*" { %s; }' % action)
    user.mail.imap("CREATE Box")
    user.mail.imap('SETMETADATA Box (/shared/imapsieve/script "events")')
    append(user, "Box", count)


def mailed(m, user):
    return lambda: numbers_in(to for mail in m.mta.mails() for to in mail.recipients if f"@{user.name}." in to)


def filed(user):
    return lambda: numbers_in(user.mail.imap("EXAMINE INBOX") + user.mail.imap("UID FETCH 1:* ENVELOPE"))


# Each kind creates COUNT jobs, and returns a function that counts how often each has taken effect.

def redirects(m, user, count):
    run_script(m, user, count, 'redirect "${1}@%s.example.net"' % user.name)
    return mailed(m, user)


def replies(m, user, count):
    run_script(m, user, count, 'notify "mailto:${1}@%s.example.net"' % user.name)
    return mailed(m, user)


def submissions(m, user, count):
    s = Sender(m, user.mail)
    draft = s.draft()
    new = {f"k{n}": s.new(draft, envelope=envelope(s.address, f"job-{n}@{user.name}.example.net")) for n in range(count)}
    assert len(user.mail.call("EmailSubmission/set", create=new)["created"]) == count
    return mailed(m, user)


def invitations(m, user, count):
    for n in range(count):
        invite(user, f"job-{n}@{user.name}.example.net")
    return mailed(m, user)


def local_invitations(m, user, count):
    guest = with_calendars(m.user("backendb"))
    for n in range(count):
        invite(user, guest.address, summary=f"job-{n}")
    return lambda: numbers_in([guest.get(guest.calendar).text])


def filings(m, user, count):
    owner = m.user("backendb")
    owner.mail.imap(f"SETACL INBOX {user.name} lp")
    run_script(m, user, count, f'fileinto "Other Users/{owner.name}"')
    return filed(owner)


def events(m, user, count):
    run_script(m, user, count, 'fileinto "INBOX"')
    return filed(user)


def lessons(m, user, count):
    """Arrivals become stored jobs in their order, so a later user's lesson shows that these are stored."""
    user.mail.imap(r"CREATE Spam (USE (\Junk))")
    append(user, "Spam", count)
    return lambda: numbers_in([pathlib.Path(f"{m.learner}.{user.name}").read_text()])


@pytest.mark.slow("replies", "invitations", "local_invitations", "lessons")
@pytest.mark.parametrize("kind", [redirects, replies, submissions, invitations, local_invitations, filings, events, lessons])
def test_a_flood_delays_no_other_user_and_survives_a_failover_and_a_move(m, kind):
    count = 200 if kind is submissions else 1000  # No more submissions may wait.
    busy, other = m.user(), m.user()
    uses_mta = kind in (redirects, replies, submissions, invitations)
    m.mta.held.add(busy.name)
    learner_is_down = pathlib.Path(f"{m.learner}.{busy.name}.down")
    learner_is_down.touch()
    for user in [] if uses_mta else [m.user(), m.user()]:
        m.mta.held.add(user.name)
        redirects(m, user, WORKERS)
    effects = kind(m, busy, count)
    wait_for(lambda: len(m.mta.hanging) >= (1 if uses_mta else WORKERS), "the MTA hangs")
    wait_for(kind(m, other, 1), "the other user's job is done")

    master = wait_for(m.in_sync_master, "the pair is in sync")
    master.kill()
    wait_for(lambda: any(m.is_master(name) for name in m.servers["backenda"] if name != master.name), "the replica has taken over")
    master.start()
    wait_for(m.in_sync_master, "the pair is in sync again")
    roost("user", "move", busy.name, "backendb", "-C", m.config)
    m.mta.is_released.set()
    learner_is_down.unlink()
    wait_for(lambda: len(effects()) == count, "all jobs have taken effect", 300)
    wait_for(lambda: not any(status(d)["outbox_jobs"] + status(d)["sieve_event_mailboxes"] for d in m.members.values()), "no job is left")
    assert effects() == dict.fromkeys(range(count), 1)


def test_one_user_cannot_occupy_all_workers_with_several_kinds(m):
    busy = m.user()
    m.mta.held.add(busy.name)
    for kind in redirects, submissions, invitations:
        kind(m, busy, WORKERS)
    wait_for(lambda: len(m.mta.hanging) >= WORKERS - 1, "the MTA hangs")
    wait_for(submissions(m, m.user(), 1), "the other user's mail is sent")
    assert len(m.mta.hanging) == WORKERS - 1


@pytest.mark.threads
def test_all_mail_obeys_one_brake(m):
    count, retries = FAILURES_TO_BRAKE, 12
    m.mta.set_down(True)
    effects = [kind(m, m.user(), count) for kind in (redirects, submissions, invitations)]
    wait_for(lambda: len(set(m.mta.attempts())) == len(effects) * count, "each job has had its first attempt", 120)
    began, before = time.monotonic(), len(m.mta.attempts())
    wait_for(lambda: len(m.mta.attempts()) >= before + retries + WORKERS, "jobs are retried", 120)
    assert time.monotonic() - began >= retries - 1
    wait_for(lambda: len({to.partition("@")[2] for to in m.mta.attempts()[before:]}) == len(effects), "each kind is retried")
    m.mta.set_down(False)
    wait_for(lambda: all(done() == dict.fromkeys(range(count), 1) for done in effects), "each message is sent once", 120)


@pytest.mark.threads
def test_jobs_that_wait_for_a_worker_are_counted(m):
    master = wait_for(m.in_sync_master, "the pair is in sync")
    for user in m.user(), m.user():
        m.mta.held.add(user.name)
        redirects(m, user, WORKERS)
    wait_for(lambda: len(m.mta.hanging) == WORKERS, "all workers hang")
    for kind in submissions, invitations:
        kind(m, m.user(), 1)
    wait_for(lambda: status(master)["outbox_jobs"] == 2 * WORKERS + 2, "all jobs are counted")
    assert len(m.mta.hanging) == WORKERS
    m.mta.is_released.set()
    wait_for(lambda: status(master)["outbox_jobs"] == 0, "no job is left")


class SlowSession(SmtpSession):
    """Waits for one of the server's .permits before it accepts the recipient of a numbered job."""

    def answer(self, line):
        if line.startswith("RCPT") and "job-" in line:
            self.server.hanging.append(line)
            self.server.permits.acquire()
        return super().answer(line)


def test_slow_retries_do_not_starve_their_users_new_mail(m):
    user, count = m.user(), 40
    m.mta.set_down(True)
    redirects(m, user, count)
    wait_for(lambda: len(set(m.mta.attempts())) == count, "each job has had its first attempt")
    m.mta.permits, m.mta.RequestHandlerClass = threading.Semaphore(0), SlowSession
    m.mta.set_down(False)
    wait_for(lambda: len(m.mta.hanging) == WORKERS - 1, "retries occupy the user's workers")
    s = Sender(m, user.mail)
    user.mail.call("EmailSubmission/set", create={"k": s.new(s.draft(), envelope=envelope(s.address, "new@example.net"))})
    for begun in range(WORKERS, 2 * WORKERS):
        m.mta.permits.release()
        wait_for(lambda: len(m.mta.hanging) == begun, "the next retry has begun")
    wait_for(lambda: any("new@example.net" in mail.recipients for mail in m.mta.mails()), "the submission is sent")
    m.mta.permits.release(count)


def test_a_disabled_user_does_not_engage_the_brake(m):
    master, user, count = wait_for(m.in_sync_master, "the pair is in sync"), m.user(), 4 * FAILURES_TO_BRAKE
    m.mta.held.add(user.name)
    submissions(m, user, count)
    roost("user", "disable", user.name, "-C", m.config)
    m.mta.is_released.set()
    # With the brake, the retries alone would take 2 * COUNT seconds.
    wait_for(lambda: metric(master, "roost_outbox_deferred_total") >= 3 * count, "retries keep their pace", count)

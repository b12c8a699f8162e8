"""A move sends none of the user's outgoing mail twice."""
import concurrent.futures
import contextlib
import threading

import pytest

from dav import administer, create_user
from invitations import CAROL, invite, with_calendars
from jmap import JmapCluster
from roost import status, wait_for
from sending import Sender


@pytest.fixture(scope="module", name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1"], "backendb": ["backendb1"]}, defaultdomain="example.org").start()
    yield m
    m.stop()


@pytest.mark.parametrize("kind", ["submission", "invitation"])
def test_a_move_waits_for_the_mta(m, monkeypatch, kind):
    """The MTA has queued the first of three messages, and has not answered. Only that user's move and further mail wait."""
    def accept_slowly(mail):
        accept(mail)
        if mail.sender == user.address:
            may_answer.wait(60)

    def sent():
        return [mail for mail in m.mta.mails() if mail.sender == user.address]
    may_answer = threading.Event()
    accept, other, target = m.mta.accept, Sender(m, m.new_user("backenda")), m.members["backendb1"]
    with contextlib.closing(create_user(m, "backenda")) as user, contextlib.closing(other.user), concurrent.futures.ThreadPoolExecutor() as pool:
        send = Sender(m, user.mail).submit if kind == "submission" else lambda: invite(with_calendars(user), CAROL)
        monkeypatch.setattr(m.mta, "accept", accept_slowly)
        send()
        wait_for(sent, "the MTA has the message")
        logged = len(target.text())
        move = pool.submit(administer, m, "user", "move", user.name, "backendb")
        wait_for(lambda: move.done() or "passed to the MTA" in target.text()[logged:], "the move waits")
        send()
        send()
        other.submit()
        other.wait_for_mail()
        administer(m, "user", "move", other.user.name, "backendb")
        has_waited = not move.done()
        may_answer.set()
        move.result()
        wait_for(lambda: len(sent()) >= 3 and not any(status(d)["outbox_jobs"] for d in m.members.values()), "no job is left")
        assert (len(sent()), len(other.sent()), has_waited) == (3, 1, True)

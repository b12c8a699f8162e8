"""The status names the mailboxes that have deferred mail for hours."""
import contextlib
import time

import pytest

from addresses import AliasSite
from local import delivery_code
from policy import ask_policy
from roost import free_port, reload, status, wait_for
from watched import problems
from wrong_clock import Clock

HOUR = 3600
DIGITS = "0123456789BCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz"


@pytest.fixture(name="m")
def site():
    m = AliasSite()
    m.policy = free_port()
    with contextlib.ExitStack() as undo:
        undo.callback(m.stop)
        yield m.open({"fred": "backenda", "bob": "backenda"}, policy_listen=f"127.0.0.1:{m.policy}")


def queued(age_s):
    """A message that Postfix has accepted so long ago."""
    seconds = int(time.time()) - age_s
    queue_id = "".join(DIGITS[seconds // 52 ** place % 52] for place in reversed(range(6))) + "2VXxz1Bc"
    return f"Received: by mx (Postfix) id {queue_id}; today\r\n\r\n".encode() + b"text\r\n" * 400


def fill(m, user):
    assert delivery_code(m.front, user, queued(0)) == 250
    m.roost("quota", "set", user, "1K")


def waiting(m):
    return {subject: text for (kind, subject), text in problems(m.front).items() if kind in ("mailbox_deferring", "mailboxes_deferring")}


def wait_for_names(m, *names):
    wait_for(lambda: set(waiting(m)) == set(names), f"the status names {names}")
    return waiting(m)


def set_clock(m, seconds):
    m.clock.set(seconds)
    wait_for(lambda: abs(status(m.front)["time"] - time.time() - seconds) < 60, "the frontend has the time")


def start_with_clock(m):
    m.clock = Clock(m.front)
    m.front.stop()
    m.front.start()
    wait_for(lambda: status(m.front)["ready"], "the frontend is ready")


def test_a_full_mailbox_is_named_until_it_accepts_mail(m):
    fill(m, "fred")
    m.alias("add", "team@example.org", "fred", "bob")
    assert m.send("fred@example.org", message=queued(HOUR))[1][0][0] == 452
    assert "waiting_mailboxes" not in status(m.front)
    assert m.send("team@example.org", message=queued(3 * HOUR))[1][0][0] == 452
    text = wait_for_names(m, "fred")["fred"]
    assert "for 3 h" in text and "452 4.2.2" in text
    m.roost("quota", "remove", "fred")
    assert m.send("fred+other@example.org")[1][0][0] == 250
    wait_for_names(m)


def test_each_waiting_target_of_a_joint_reply_is_named(m):
    for user in "fred", "bob":
        fill(m, user)
    m.alias("add", "team@example.org", "fred", "bob")
    assert m.send("team@example.org", message=queued(3 * HOUR))[1][0][0] == 452
    wait_for_names(m, "fred", "bob")


def test_the_wait_lasts_from_the_first_attempt_to_the_latest(m):
    """Fred's mail is deferred by LMTP, and Bob's at port 25."""
    def attempt():
        assert delivery_code(m.front, "fred") == 452
        assert ask_policy(m.policy, protocol_state="RCPT", recipient="bob@example.org", sender="pat@example.net").startswith("452")

    m.roost("domain", "create", "example.org")
    for user in "fred", "bob":
        fill(m, user)
    start_with_clock(m)
    attempt()
    set_clock(m, 3 * HOUR)
    assert "waiting_mailboxes" not in status(m.front)
    attempt()
    assert [one["name"] for one in status(m.front)["waiting_mailboxes"]["longest"]] == ["bob", "fred"]
    set_clock(m, 9 * HOUR)
    assert status(m.front)["waiting_mailboxes"]["count"] == 2
    set_clock(m, 11 * HOUR)
    assert "waiting_mailboxes" not in status(m.front)


def test_an_address_without_a_mailbox_is_named_only_with_log_addresses(m):
    """Nobody receives the postmaster's mail yet."""
    m.roost("domain", "create", "example.org")
    start_with_clock(m)
    for seconds in 0, 3 * HOUR:
        set_clock(m, seconds)
        assert delivery_code(m.front, "postmaster@example.org") == 451
    assert status(m.front)["waiting_mailboxes"]["longest"][0]["name"] == "postmaster@example.org"
    reload(m.front, log_addresses="no")
    assert status(m.front)["waiting_mailboxes"] == {"count": 1, "longest": []}

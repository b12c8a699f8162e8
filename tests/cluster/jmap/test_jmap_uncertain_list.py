"""A frontend whose directory is silent or away cannot know that an INBOX or an account does not exist."""
import contextlib

import pytest

from jmap import Client, JmapCluster
from recovering import paused
from roost import wait_for


@pytest.fixture
def m():
    m = JmapCluster({"backenda": ["backenda1"]}).start()
    yield m
    m.stop()


@contextlib.contextmanager
def stopped(daemon):
    daemon.stop()
    try:
        yield
    finally:
        daemon.start()


@pytest.mark.parametrize("outage", [paused, stopped])
def test_refusals_are_temporary(m, outage):
    def refusals():
        return (without_inbox.http("GET", "/.well-known/jmap").status, user.try_upload(b"text", account=other.account).status,
                user.error("Mailbox/get", accountId=other.account), user.error("Blob/copy", fromAccountId=other.account, blobIds=[]))
    user, other, without_inbox = m.new_user(), m.new_user(), Client(m.front, m.new_name())
    final = 403, 404, "accountNotFound", "fromAccountNotFound"
    assert refusals() == final
    with outage(m.mupdate):
        assert refusals() == (503, 503, "serverUnavailable", "serverUnavailable")
        assert user.call("Mailbox/get")["list"]
    wait_for(lambda: refusals() == final, "the refusals are final again")

"""A mupdate server whose disk is stalled keeps its connections alive. Changes of mailboxes then fail temporarily instead of waiting for it."""
import functools
import time

import pytest

import threads
from promise_clients import imap
from promise_story import concurrently, story
from roost import PASSWORD

MAX_WAIT_S = 100


def attempt(frontend, user, password, command):
    """The frontend reports progress while it waits, so the socket never times out."""
    with imap(frontend, user, password) as session:
        deadline = time.monotonic() + MAX_WAIT_S
        session.connection.send(f"a {command}\r\n")
        while (line := session.connection.line()).startswith("* "):
            assert time.monotonic() < deadline, f"{command} hangs"
        assert line.startswith("a NO [UNAVAILABLE]"), f"{command}: {line}"


@pytest.mark.parametrize("thread", ["registry", "committer"])
def test_changes_fail_temporarily(thread):
    with story({"backenda": 1}, frontends=1) as s:
        for name in "ann", "bob":
            s.create(name, "backenda")
        frontend, ann = s.cluster.frontends[0], ("ann", s.model.accounts["ann"].password)
        changes = [(*ann, "CREATE Work"), (*ann, "RENAME Sent Outbox"), ("admin", PASSWORD, "CREATE news/local"), ("admin", PASSWORD, "DELETE user/bob")]
        with threads.stopped(s.cluster.mupdate.process.pid, thread, anywhere=True):
            if thread == "registry":
                attempt(frontend, *ann, 'SETMETADATA "" (/private/comment "late")')
                with imap(frontend, *ann) as session:
                    session.must("CREATE Meanwhile")
                attempt(frontend, *changes.pop())  # all later commands of the master wait behind a user's deletion
            concurrently([functools.partial(attempt, frontend, *change) for change in changes])
        with imap(frontend, *ann) as session:
            session.must("CREATE Later")
            listed = session.must('LIST "" *')
            assert "Work" not in listed and "Sent" in listed and "Outbox" not in listed
            session.must("CREATE Work")
        s.cluster.heal()

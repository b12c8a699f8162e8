"""Threads keep their ids, and replies find them, while release 0.3.0 and this version take turns as the master."""
import contextlib

import pytest

import released
from jmap import Client, JmapCluster, message
from jmap_mail import get_email
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def start_cluster():
    released.executable(RELEASE)
    return JmapCluster({"backenda": ["backenda1"]}).start()


def test_replies_join_the_threads_of_the_other_version(m):
    old, name, given = released.executable(RELEASE), m.new_user().name, {}

    def threads(executable, *mails):
        m.first.kill()
        m.first.executable = executable
        m.first.start()
        wait_for(lambda: m.is_master("backenda1"), "the backend serves")
        with contextlib.closing(Client(m.front, name)) as user:
            new = [user.append(message(subject, Message_ID=f"<{own}@x>", In_Reply_To=parent and f"<{parent}@x>")) for subject, own, parent in mails]
            for email in [*given, *new]:
                thread = get_email(user, email, "threadId")["threadId"]
                assert given.setdefault(email, thread) == thread
        return [given[email] for email in new]
    a, b = threads(old, ("Budget", "a", None), ("AW: Budget", "b", "a"))
    *joined, c = threads(ROOST, ("AW: Budget", "a2", "a"), ("SV: Budget", "b2", "b"), ("Agenda: Monday", "c", None))
    assert a != b and joined == [a, b]
    again, d = threads(old, ("Re: Agenda: Monday", "c2", "c"), ("EXTERNAL: Offer", "d", None))
    assert again == c and threads(ROOST, ("Re: Offer", "d2", "d")) == [d]

"""An outage of the archive moves no role if either the frontend or the backends are today's, and the others are of 0.5.0."""
import pytest

import released
from causes import Errors, archive_keys, archive_mail, download, fetch, retrieve
from roost import ROOST, Murder, status, wait_for
from s3 import S3Server
from served_site import USERS, moves

pytestmark = pytest.mark.real_time

IMAP_ERROR = "NO [UNAVAILABLE] try again later"
POP3_ERROR = "-ERR [SYS/TEMP] archived mail cannot be read now, try again later"


def has_failed_for_long(front):
    return any(row["state"] == "failing" and row["since_s"] >= 20 for row in status(front)["outcomes"])


@pytest.mark.parametrize("old, hint", [("backends", ""), ("frontend", " (the archive is not available)"), ("frontend backends", "")])
def test_an_outage_of_the_archive(old, hint, tmp_path):
    """With both of 0.5.0 the role moves, which shows that the outage lasts long enough."""
    release = released.executable(released.LAST)
    with S3Server() as s3:
        m = Murder(users=("fred", *USERS), backends={"backenda": ["backenda1", "backenda2"]}, limits=archive_keys(s3, tmp_path), setup=release)
        try:
            for member in m.members.values():
                member.executable = release if "backends" in old else ROOST
            m.start_pair()
            for user in USERS:
                m.create_user(user)
            front = m.add_frontend(executable=release if "frontend" in old else ROOST, web=True)
            wait_for(lambda: not any(status(member)["archive"]["checking"] for member in m.members.values()), "the members can archive")
            archive_mail(front, m.members.values(), lambda member: m.roost("compact", member))
            s3.fault = "down"
            with Errors(front, [fetch, retrieve, download], pause=0.5) as errors:
                wait_for(lambda: moves(m) or has_failed_for_long(front), "the time for a move has passed", 90, pause=0.5)
            assert bool(moves(m)) == (old == "frontend backends")
            assert errors.texts[fetch, "ann"].endswith(IMAP_ERROR + hint) and errors.texts[retrieve, "ann"] == POP3_ERROR + hint
            assert "a message is in the archive" in errors.texts[download, "ann"]
        finally:
            m.stop()

"""A frontend that fails once to write its copy of the mailbox list gives no final answer from that copy."""
import itertools

import schedule
from promise_clients import imap
from promise_story import story

MAX_SWEEPS = 20


def test_list_shows_the_change_that_could_not_be_written():
    with story({"backenda": 1}, frontends=1) as s:
        s.create("ann", "backenda")
        frontend = s.cluster.frontends[0]
        with imap(frontend, "ann", s.model.accounts["ann"].password) as session:
            # The first login is also written to the copy. A fault in the middle of that commit can hit LMDB's meta page, which ends the process.
            session.must("CREATE Other")
            for command, is_listed in ("CREATE Work", True), ("DELETE Work", False):
                session.must('LIST "" *')
                with schedule.faults("fail,frontend:*/main,1,EIO"):
                    session.must(command)
                    assert ("Work" in session.must('LIST "" *')) == is_listed
        assert frontend.text().count("frontend.list.unwritable") == (2 if schedule.IS_ACTIVE else 0)


def test_a_new_folder_is_never_denied():
    """Each write fails in turn, including the one between the folder's reservation and its activation.
    A failure at LMDB's meta page ends the frontend. Commits differ in their number of writes, so one sweep can miss that page."""
    with story({"backenda": 1}, frontends=1) as s:
        s.create("ann", "backenda")
        frontend = s.cluster.frontends[0]
        for sweep in range(MAX_SWEEPS):
            for point in itertools.count(1):
                with s.faults(f"fail,frontend:*/main,{point},EIO") as window:
                    s.create_folder("ann", f"Work{sweep}-{point}")
                if not window.fired:
                    break
            if frontend.exits or not schedule.IS_ACTIVE:
                break
        if schedule.IS_ACTIVE:
            assert "frontend.list.unwritable" in frontend.text()
            assert set(frontend.exits) == {1} and frontend.text().count("kv.store.damaged") == len(frontend.exits)

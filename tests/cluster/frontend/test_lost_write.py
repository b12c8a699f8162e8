"""A frontend that fails once to write its copy of the mailbox list does not list from that copy."""
import schedule
from promise_clients import imap
from promise_story import story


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

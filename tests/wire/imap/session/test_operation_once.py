"""Commands that a frontend sends twice (XOPERATION) take effect once, and are answered the same."""
import re

import pytest

from operation import COMMANDS, MAIL, Proxy, literal, messages, session_id, state
from roost import Murder, wait_for

pytestmark = pytest.mark.smoke


def start_cluster():
    m = Murder(users=["fred", "bob"], site=False).start()
    m.create_user("fred")
    m.create_user("bob")
    wait_for(lambda: "XOPERATION" in Proxy(m.first.imap).capabilities, "the format level is in force")
    return m


@pytest.fixture
def box(murder):
    """A mailbox with three messages, UIDs 1 to 3."""
    c = Proxy(murder.first.imap)
    c.must("CREATE Box")
    for _ in range(3):
        c.must("APPEND Box " + literal(MAIL))
    yield "Box"
    for name in ("Box", "Other", "New"):
        c.cmd("DELETE " + name)
    c.close()


@pytest.mark.parametrize("command,selects,answer", COMMANDS, ids=[c[0].split("\r")[0] for c in COMMANDS])
def test_is_done_once_and_answered_the_same(murder, box, command, selects, answer):
    c = Proxy(murder.first.imap, box=box)
    c.must("CREATE Other")
    c.must("SUBSCRIBE Other")
    c.must(r"UID STORE 3 +FLAGS (\Deleted)")
    session, answers, states = session_id(), [], []
    for _ in range(2):
        c = Proxy(murder.first.imap, box=box if selects else None)
        answers.append(c.once(session, 7, command))
        states.append(state(murder.first.imap))
        c.close()
    (lines, first), (again, second) = answers
    assert re.match(answer, first), first
    assert second == first
    assert states[0] == states[1]
    assert [x for x in lines if "COPYUID" in x or "APPENDUID" in x] == [x for x in again if "COPYUID" in x or "APPENDUID" in x]


def test_quota_is_set_once(murder):
    c, other, session = Proxy(murder.first.imap, "admin"), Proxy(murder.first.imap, "admin"), session_id()
    first = c.once(session, 1, "SETQUOTA user/bob (MESSAGE 10)")
    other.must("SETQUOTA user/bob (MESSAGE 20)")
    assert c.once(session, 1, "SETQUOTA user/bob (MESSAGE 10)")[1] == first[1]
    assert "MESSAGE 0 20" in other.must("GETQUOTA user/bob")[0][0]


def test_store(murder, box):
    c = Proxy(murder.first.imap, box=box)
    session = session_id()
    _, first = c.once(session, 1, r"STORE 1 +FLAGS (\Flagged)")
    other = Proxy(murder.first.imap, box=box)
    other.must(r"STORE 1 -FLAGS (\Flagged)")
    lines, again = c.once(session, 1, r"STORE 1 +FLAGS (\Flagged)")
    assert again == first and first.startswith("OK")
    assert "Flagged" not in "".join(other.must("FETCH 1 FLAGS")[0]), "what came since stays"
    assert any("FETCH (FLAGS" in x and "Flagged" not in x for x in lines), "the client is told what is so"


def test_what_others_did_since_stays(murder, box):
    c, other, session = Proxy(murder.first.imap), Proxy(murder.first.imap), session_id()
    made = c.once(session, 1, "CREATE New")[1]
    other.must("DELETE New")
    assert c.once(session, 1, "CREATE New")[1].startswith("OK")
    assert made.startswith("OK") and not other.must('LIST "" New')[0]
    c.once(session, 2, f"DELETE {box}")
    other.must(f"CREATE {box}")
    assert c.once(session, 2, f"DELETE {box}")[1].startswith("OK")
    assert messages(other, box) == 0


def test_other_commands_of_a_session(murder, box):
    c, session = Proxy(murder.first.imap), session_id()
    append = f"APPEND {box} " + literal(MAIL)
    assert c.once(session, 5, append)[1].startswith("OK")
    for d in (c, Proxy(murder.first.imap)):  # also where the connection is another
        assert d.once(session, 5, "CREATE New")[1].startswith("NO [CANNOT] the session has sent another command of that number")
        assert d.once(session, 4, append)[1].startswith("NO [CANNOT] the session has sent a command of a higher number")
    assert messages(c, box) == 4
    assert c.once(session, 6, append)[1].startswith("OK")
    assert c.once(session_id(), 1, append)[1].startswith("OK"), "another session has numbers of its own"
    assert messages(c, box) == 6


def test_id_is_of_the_next_command_only(murder, box):
    c, session = Proxy(murder.first.imap), session_id()
    append = f"APPEND {box} " + literal(MAIL)
    for _ in range(2):
        assert c.once(session, 1, "NOOP")[1].startswith("OK")
        assert c.cmd(append)[1].startswith("OK")
        assert c.once(session, 1, "NONSENSE")[1].startswith("BAD")
        assert c.cmd(append)[1].startswith("OK")
    assert messages(c, box) == 7


def test_refused_command_is_tried_again(murder):
    c, session = Proxy(murder.first.imap), session_id()
    append = "APPEND New " + literal(MAIL)
    assert c.once(session, 1, append)[1].startswith("NO [TRYCREATE]")
    c.must("CREATE New")
    assert c.once(session, 1, append)[1].startswith("OK [APPENDUID")
    c.must("DELETE New")


def test_only_frontends_may(murder):
    c = murder.raw().login("fred")
    assert "XOPERATION" not in c.cmd("CAPABILITY")[0][0]
    assert c.cmd(f"XOPERATION {session_id()} 1")[1].startswith("BAD unknown command")
    assert c.cmd("NOOP")[1].startswith("OK")


@pytest.mark.parametrize("arguments", ["", "{0}", "{0} 0", "{0} x", "{0} 4294967296", "{0} 1 2", "{0}0 1", "x{0} 1", "zz 1"])
def test_malformed(murder, arguments):
    c = Proxy(murder.first.imap)
    assert c.cmd("XOPERATION " + arguments.format(session_id()))[1].startswith("BAD ")
    assert c.cmd("NOOP")[1].startswith("OK")


def test_expunge_that_was_too_large_says_so_again():
    m = Murder(users=["fred"], limits={"imap_message_limit": "1000"}, site=False).start()
    try:
        m.create_user("fred")
        c = Proxy(m.first.imap)
        wait_for(lambda: "XOPERATION" in Proxy(m.first.imap).capabilities, "the format level is in force")
        for _ in range(2):
            c.must("APPEND INBOX" + f" (\\Deleted) {literal('x')}" * 600)
        c, other = (Proxy(m.first.imap, box="INBOX") for _ in range(2))
        session = session_id()
        first = c.once(session, 1, "UID EXPUNGE 1:*")[1]
        assert first.startswith("OK [MESSAGELIMIT 1000 201]")
        assert other.once(session, 1, "UID EXPUNGE 1:*")[1] == first
        assert messages(c, "INBOX") == 200
    finally:
        m.stop()

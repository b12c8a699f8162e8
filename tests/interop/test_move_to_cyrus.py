"""Users and shared trees move from a Roost pair to a real Cyrus backend of the same murder."""
import re
import subprocess
import threading

import pytest

from cyrus_murder import available, records
from mixed_cluster import SCRIPT, add_script, append, ended, mixed  # noqa: F401
from receiving import mailbox
from registry import connect
from roost import ROOST, reload, wait_for

pytestmark = [pytest.mark.older_layout, pytest.mark.skipif(not available(), reason="no Cyrus murder is installed, or not root")]


@pytest.fixture
def m(mixed):
    yield mixed
    mixed.to_cyrus.hold(None)
    mixed.to_directory.hold(None)
    print(mixed.b.tail(12), *[x for d in mixed.members.values() for x in d.text().splitlines() if ".move." in x][-6:], sep="\n")


def test_the_status_recommends_deleteright(m):
    def notices():
        return {problem["kind"] for problem in m.json("status", check=False)["health"]["problems"]}
    assert "deleteright_unset" in notices()
    for member in m.members.values():
        reload(member, deleteright="c")
    assert "deleteright_unset" not in notices()
    for member in m.members.values():
        reload(member, deleteright=None)


def test_a_user_arrives_with_all_that_he_has(m):
    m.say("admin", "SETQUOTA user/fred (STORAGE 5000 MESSAGE 900 ANNOTATION-STORAGE 40)", add_script("fred", "main", SCRIPT) + " ACTIVE",
          add_script("fred", "parts", 'require "foreverypart";'))
    m.say("fred", "CREATE INBOX/Work", 'CREATE "INBOX/a.b &APw-"', r"CREATE INBOX/Out (USE (\Sent))", "SUBSCRIBE INBOX/Work",
          *(append("INBOX/Work", f"m{i}", r'(\Flagged $Label1) "17-Jul-1996 02:44:25 -0700" ') for i in range(5)),
          "SETACL INBOX/Work bob lrs", 'SETMETADATA INBOX/Work (/private/comment "mine" /shared/comment "ours")', "SELECT INBOX/Work",
          'STORE 1 ANNOTATION (/comment (value.priv "noted"))', r"STORE 2,5 +FLAGS (\Deleted)", "EXPUNGE")
    m.say("bob", "SELECT user/fred/Work", r"STORE 2 +FLAGS (\Seen)")
    m.say("fred", "SELECT INBOX/Work", r"STORE 1 +FLAGS (\Seen \Answered)")
    m.say("fred", append("INBOX", "old"), "SELECT INBOX", "UNSELECT", append("INBOX", "new"))
    for member in m.members.values():
        subprocess.run([ROOST, "compact", "-C", member.config], check=True, capture_output=True)  # the mail is read from packs
    before, bobs = m.picture("fred"), m.picture("bob", pattern="user/fred/Work")
    checked = m.move("fred", "backendb", "--check")
    assert "could bring back: 2" in checked and 'left out: the script "parts"' in checked
    assert m.servers_of("fred") == {"backenda"}
    assert 'left out: the script "parts"' in m.move("fred", "backendb")
    assert m.picture("bob", True, "user/fred/Work") == bobs
    assert "RECENT 1" in m.say("fred", "STATUS INBOX (RECENT)", at_cyrus=True)
    told = m.say("fred", "ENABLE QRESYNC", 'LSUB "" *', 'LIST (SPECIAL-USE) "" *', "GETQUOTAROOT INBOX", "GETACL INBOX/Work",
                 "GETMETADATA INBOX/Work (/private/comment /shared/comment)", "EXAMINE INBOX/Work",
                 "FETCH 1 (ANNOTATION (/comment value.priv))", "UID FETCH 1:5 FLAGS (CHANGEDSINCE 6 VANISHED)", at_cyrus=True)
    for pattern in ("LSUB .*Work", r"Sent.*INBOX/Out", r"STORAGE \d+ 5000", "MESSAGE . 900", r"ANNOTATION-STORAGE \d+ 40",
                    "bob lrs", "mine", "ours", "noted", r"EARLIER\) 2,5"):
        assert re.search(pattern, told), told
    m.assert_moved("fred", before)


def test_a_shared_tree_moves_by_xfer(m):
    m.say("admin", "CREATE news", "SETACL news anyone lrs", "CREATE news/old", "CREATE newsroom", append("news", "a"), append("news", "b"),
          'SETMETADATA news/old (/shared/vendor/cmu/cyrus-imapd/sharedseen "true")', append("news/old", "c", r"(\Seen) "))
    m.say("bob", "SELECT news", r"STORE 2 +FLAGS (\Seen)")
    before = m.picture("bob", pattern="news") | m.picture("bob", pattern="news/*")
    assert "on its partition none" in m.move("--shared", "news", "backendb!none", status=1)
    m.say("admin", "XFER news backendb!default")
    assert m.picture("bob", True, "news*") == before
    assert records(m)["newsroom"][1].startswith("backenda")
    m.say("admin", "CREATE user/bob", "XFER user/bob backendb")
    assert m.picture("bob", True, "news*") == before, "the reader has followed"


def test_a_shared_tree_with_a_substitute_in_its_name_moves(m):
    m.say("admin", 'CREATE "x^2"', 'CREATE "x^2/sub"', append('"x^2/sub"', "a"), 'XFER "x^2" backendb!default')
    assert "MESSAGES 1" in m.say("cyrus", 'STATUS "x&,dE-2/sub" (MESSAGES)', at_cyrus=True)


def test_a_user_goes_back_and_forth(m):
    m.cyrus.service["imap"].move(m.wait_master().imap)
    m.say("cyrus", "CREATE user/native", at_cyrus=True)
    m.say("native", "CREATE INBOX/Work", "CREATE INBOX/Old0", "SUBSCRIBE INBOX/Work", append("INBOX", "first"), at_cyrus=True)
    for n in range(2):
        m.say("cyrus", "XFER user/native backenda", at_cyrus=True)
        m.say("native", append("INBOX", f"here{n}"), f"RENAME INBOX/Old{n} INBOX/Old{n + 1}", "SELECT INBOX", r"STORE 1 FLAGS (\Deleted)", "EXPUNGE")
        if n == 0:
            m.say("admin", add_script("native", "main", SCRIPT) + " ACTIVE")
        before = m.picture("native")
        m.move("native", "backendb")
        m.assert_moved("native", before)


def test_he_works_and_gets_mail_meanwhile(m):
    m.make("busy")
    m.say("busy", "CREATE INBOX/Old", append("INBOX/Old", "old"), "CREATE INBOX/Gone", "SUBSCRIBE INBOX/Old")
    answers, stop = [], threading.Event()

    def deliver():
        while not stop.is_set():
            answers.append(m.deliver("busy", f"live{len(answers)}"))

    move = m.held_move("busy", m.to_cyrus, b"ACTIVATE_SIEVE")
    m.say("busy", "RENAME INBOX/Old INBOX/New", "DELETE INBOX/Gone", "UNSUBSCRIBE INBOX/Old", "SETACL INBOX bob lr", "SELECT INBOX/Work",
          r"STORE 1 +FLAGS (\Deleted)", "STORE 2 +FLAGS (late)", "EXPUNGE")
    before = m.picture("busy", pattern="INBOX/*")
    sender = threading.Thread(target=deliver)
    sender.start()
    try:
        wait_for(lambda: answers, "mail comes")
        m.to_cyrus.hold(None)
        ended(move)
        count = len(answers)
        wait_for(lambda: len(answers) > count + 1, "more mail comes")
    finally:
        stop.set()
        sender.join()
    assert [a for a in answers if a[0] != 250] == []
    after = m.picture("busy", True)
    assert [int(re.search(rb"live(\d+)", x[3])[1]) for x in after["INBOX"][4:]] == list(range(len(answers)))
    assert m.say("busy", 'LSUB "" *', at_cyrus=True) == ""
    assert "delayed mbox=user.busy" not in m.wait_master().text()
    m.assert_moved("busy", {**before, "INBOX": after["INBOX"]})


def test_what_would_lose_mail_refuses_the_move(m):
    m.make("odd")
    m.say("odd", 'CREATE "INBOX/a;b"')
    m.say("odd", "SELECT INBOX/Work", f"STORE 1 FLAGS ({' '.join(f'k{i}' for i in range(129))})")
    refusal = m.move("odd", "backendb", status=1)
    assert "in the way: Cyrus does not allow the name user.odd.a;b" in refusal and "user.odd.Work has 129" in refusal
    m.say("odd", "SELECT INBOX/Work", "STORE 1 FLAGS ()")
    with pytest.raises(AssertionError, match="does not allow the name"):
        m.say("admin", "XFER user/odd backendb")
    with pytest.raises(AssertionError, match="move the user"):
        m.say("admin", "XFER user/odd/Work backendb")
    m.make("twin")
    m.say("cyrus", "LOCALCREATE user/twin", at_cyrus=True)
    m.say("twin", append("INBOX", "other"), at_cyrus=True)
    assert "Cyrus has other mail in user.twin" in m.move("twin", "backendb", status=1)
    assert b"other" in m.picture("twin", True)["INBOX"][1][3]
    assert m.servers_of("twin") == m.servers_of("odd") == {"backenda"}


def test_a_move_that_is_cancelled_leaves_nothing(m):
    m.make("undecided")
    move = m.held_move("undecided", m.to_cyrus, b"ACTIVATE_SIEVE")
    m.move("--cancel", "undecided")
    ended(move, 1)
    m.to_cyrus.hold(None)
    wait_for(lambda: not any("undecided" in x for x in m.b.mailboxes()), "the copy is gone")
    assert m.servers_of("undecided") == {"backenda"}


def test_the_removal_of_cyruss_copy_does_not_come_back_by_replication(m):
    names = ["echo", "echo.sub"]
    m.say("admin", *("SYNC" + mailbox(name, 0, []) for name in names), "SYNCRESTART")
    assert "on its partition none" in m.move("--shared", "echo", "backendb!none", status=1)
    m.say("admin", *(f"SYNCAPPLY UNMAILBOX {name}" for name in names))
    assert set(names) <= set(records(m))


def test_cyrus_restarts_while_the_commit_is_on_its_way(m):
    m.make("late")
    before = m.picture("late")
    move = m.held_move("late", m.to_directory, b"XUSERMOVED")
    m.b.kill()
    m.start_cyrus()
    m.to_directory.hold(None)
    ended(move)
    m.assert_moved("late", before)


def test_ids_from_cyrus_go_back(m):
    m.make("thread")
    m.say("admin", "SETACL user/thread admin lri", "APPEND user/thread XCYRUSIDS T00ab54a98ceb1f0a {17+}\r\nSubject: a\r\n\r\na\r\n")
    fetch = "EXAMINE INBOX", "FETCH 4 (EMAILID THREADID)"
    ids = re.search(r"EMAILID \(M\w+\) THREADID \(T00ab54a98ceb1f0a\)", m.say("thread", *fetch))[0]
    m.move("thread", "backendb")
    assert ids in m.say("thread", *fetch, at_cyrus=True)


def test_a_move_is_taken_back_if_the_copy_is_gone(m):
    m.make("wiped")
    move = m.held_move("wiped", m.to_directory, b"XUSERMOVED")
    m.say("cyrus", "SYNCAPPLY LOCAL_UNMAILBOX user.wiped.Work", "SYNCAPPLY LOCAL_UNMAILBOX user.wiped", at_cyrus=True)
    m.to_directory.hold(None)
    assert "taken back" in ended(move, 1)
    wait_for(lambda: "wiped" not in ended(m.begin("jobs")), "the job is over")
    m.say("wiped", append("INBOX", "later"))
    before = m.picture("wiped")
    assert len(before["INBOX"]) == 5
    m.move("wiped", "backendb")
    m.assert_moved("wiped", before)


def test_a_folder_that_cyrus_loses_at_the_commit_is_kept(m):
    m.make("torn")
    move = m.held_move("torn", m.to_directory, b"XUSERMOVED")
    m.say("cyrus", "SYNCAPPLY LOCAL_UNMAILBOX user.torn.Work", at_cyrus=True)
    m.to_directory.hold(None)
    ended(move)
    assert wait_for(lambda: re.findall(r"move.kept .*mbox=(\S+)", m.wait_master().text()), "it is logged") == ["user.torn.Work"]
    wait_for(lambda: "torn" not in ended(m.begin("jobs")), "the job is over")
    subprocess.run([ROOST, "undelete", "user.torn.Work", "--as", "saved", "--murder", m.dir], check=True)
    assert "MESSAGES 3" in m.say("torn", "STATUS saved (MESSAGES)")


def test_cyrus_and_the_directory_die_during_the_copy(m):
    m.make("cut")
    before = m.picture("cut")
    move = m.held_move("cut", m.to_cyrus, b"SYNCGET META")
    m.b.kill()
    m.mupdate.kill()
    m.to_cyrus.hold(None)
    ended(move, 1)
    m.mupdate.start()
    wait_for(lambda: records(m), "the directory serves")
    m.start_cyrus()
    m.assert_moved("cut", before)


@pytest.mark.parametrize("user, way, word, end", [("frozen", "to_cyrus", b"UNIQUEIDS ()", "stop"), ("orphan", "to_directory", b"XUSERDONE", "kill")])
def test_the_master_ends_before_or_after_the_commit(m, user, way, word, end):
    m.make(user)
    before, master, relay = m.picture(user), m.wait_master(), getattr(m, way)
    move = m.held_move(user, relay, word)
    assert not getattr(master, end)()
    relay.cut()
    relay.hold(None)
    with m.names():
        master.start()
    ended(move)
    m.assert_moved(user, before)


def test_an_account_follows_its_user_on_both_kinds_of_server(m):
    r = connect(m)

    def account(name, server):
        return wait_for(lambda: (a := r.account(name)) and a["server"] == server and a["id"], f"the account of {name} is on {server}")
    m.say("admin", "CREATE user/alpha")
    first = account("alpha", "backenda")
    m.say("admin", "RENAME user/alpha user/beta")
    assert account("beta", "backenda") == first
    m.move("beta", "backendb")
    assert account("beta", "backendb") == first
    m.say("cyrus", "RENAME user/beta user/gamma", at_cyrus=True)
    assert account("gamma", "backendb") == first
    m.say("cyrus", "SETACL user/gamma cyrus x", "DELETE user/gamma", at_cyrus=True)
    wait_for(lambda: r.get(f"account/{first}")["state"] == "deleted", "the account is deleted")

    m.say("admin", "CREATE user/delta")
    second = account("delta", "backenda")
    m.say("admin", "DELETE user/delta", "CREATE user/delta")
    wait_for(lambda: account("delta", "backenda") != second, "the name has a new account")
    assert not {f"missing/{first}", f"missing/{second}"} & set(r.all("missing/"))

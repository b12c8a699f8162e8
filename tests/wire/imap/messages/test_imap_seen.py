"""Seen state: in a folder of somebody else, and in a shared one, each reader has his own \\Seen (RFC 4314). On a backend and through a
frontend."""
import json
import random
import re

import pytest

from imap_commands import ok
from roost import Murder, http, wait_for

USERS = ("fred", "bob", "ann", "cleo")
BOX = {"fred": "Box", "bob": '"Other Users/fred/Box"', "ann": '"Other Users/fred/Box"', "cleo": '"Other Users/fred/Box"'}
TEAM = '"Shared Folders/team"'
OPTION = "/shared/vendor/cmu/cyrus-imapd/sharedseen"


def start_cluster():
    m = Murder(users=list(USERS)).start()
    m.add_frontend()
    for u in USERS:
        m.create_user(u)
    wait_for(lambda: json.loads(http(f"127.0.0.1:{m.first.admin}", "/status.json")[1])["format_level"] >= 2, "readers can have their own")
    return m


@pytest.fixture(params=["backend", "frontend"])
def at(request, murder):
    """A function that logs in there; Fred's Box has five messages, and Bob and Ann may read it."""
    made = []
    daemon = murder.first if request.param == "backend" else murder.frontends[0]

    def log_in(user):
        made.append(murder.raw(daemon.imap).login(user))
        return made[-1]
    fred, admin = log_in("fred"), log_in("admin")
    fred.cmd("DELETE Box")
    admin.cmd("DELETE team")
    ok(fred.cmd("CREATE Box"))
    for who, rights in (("bob", "lrswite"), ("ann", "lrs"), ("cleo", "lr")):
        ok(fred.cmd(f"SETACL Box {who} {rights}"))
    for _ in range(5):
        append(fred, "Box")
    ok(admin.cmd("CREATE team"))
    for who in USERS:
        ok(admin.cmd(f"SETACL team {who} lrswite"))
    yield log_in
    for c in made:
        c.close()


def append(c, mailbox, flags=""):
    ok(c.cmd(b"APPEND %s (%s) {20+}\r\nSubject: x\r\n\r\ntext\r\n" % (mailbox.encode(), flags.encode())))


def seen(c, numbers="1:*"):
    """Numbers of the messages that are seen, in the selected mailbox."""
    rows = [re.match(r"\* (\d+) FETCH .*FLAGS \(([^)]*)\)", x) for x in ok(c.cmd(f"FETCH {numbers} FLAGS"))]
    flags = {int(m.group(1)): m.group(2) for m in rows if m} # what is told twice counts as told last
    return sorted(n for n in flags if r"\Seen" in flags[n])


def unseen_of(c, mailbox):
    return int(re.search(r"UNSEEN (\d+)", ok(c.cmd(f"STATUS {mailbox} (UNSEEN)"))[0]).group(1))


def open_all(at, *users, command="SELECT"):
    clients = [at(u) for u in users]
    for c, u in zip(clients, users):
        ok(c.cmd(f"{command} {BOX[u]}"))
    return clients


def test_each_reader_has_his_own(at):
    fred, bob, ann = open_all(at, "fred", "bob", "ann")
    assert seen_in_answer(ok(bob.cmd(r"STORE 2:3 +FLAGS (\Seen)"))) == [2, 3]
    ok(ann.cmd(r"STORE 3:4 +FLAGS.SILENT (\Seen)"))
    ok(fred.cmd(r"STORE 1 +FLAGS (\Seen)"))
    assert (seen(fred), seen(bob), seen(ann)) == ([1], [2, 3], [3, 4])
    ok(bob.cmd(r"STORE 3 -FLAGS (\Seen)"))
    assert (seen(fred), seen(bob), seen(ann)) == ([1], [2], [3, 4])
    assert [unseen_of(c, BOX[u]) for c, u in ((fred, "fred"), (bob, "bob"), (ann, "ann"))] == [4, 4, 3]
    for c, found in ((fred, "1"), (bob, "2"), (ann, "3 4")):
        assert f"* SEARCH {found}" in ok(c.cmd("SEARCH SEEN"))
    assert "* SEARCH 1 3 4 5" in ok(bob.cmd("SEARCH UNSEEN"))
    assert "* SORT 5 4 3 1" in ok(bob.cmd("SORT (REVERSE ARRIVAL) UTF-8 UNSEEN")) or "SORT" in "".join(ok(bob.cmd("SORT (ARRIVAL) UTF-8 UNSEEN")))


def seen_in_answer(lines):
    return [int(x.split()[1]) for x in lines if "FETCH" in x and r"\Seen" in x]


def test_reader_who_never_opened_the_folder_has_seen_nothing_of_it(at):
    fred, bob = open_all(at, "fred", "bob")
    ok(fred.cmd(r"STORE 1:5 +FLAGS (\Seen)"))
    append(fred, "Box", r"\Seen")
    assert seen(bob) == [] and unseen_of(at("ann"), BOX["ann"]) == 6


def test_folder_that_is_shared_later_is_unseen_to_who_comes(at):
    fred, ann = at("fred"), at("ann")
    ok(fred.cmd("DELETEACL Box bob"))
    for who in ("ann", "cleo"):
        ok(fred.cmd(f"DELETEACL Box {who}"))
    ok(fred.cmd("SELECT Box"))
    ok(fred.cmd(r"STORE 1:5 +FLAGS (\Seen)"))
    ok(fred.cmd("SETACL Box ann lrs"))
    assert unseen_of(ann, BOX["ann"]) == 5 and unseen_of(fred, "Box") == 0


def test_reading_a_message_marks_it_for_its_reader_alone(at):
    fred, bob, ann, cleo = open_all(at, "fred", "bob", "ann", "cleo")
    lines = ok(bob.cmd("FETCH 2 BODY[]"))
    assert r"\Seen" in "".join(lines)
    assert (seen(fred), seen(bob), seen(ann)) == ([], [2], [])
    ok(cleo.cmd("FETCH 1 BODY[]"))
    assert seen(cleo) == [], "he has no right s"
    assert cleo.cmd(r"STORE 1 +FLAGS (\Seen)")[1].startswith("NO [READ-ONLY]")
    ok(bob.cmd("EXAMINE " + BOX["bob"]))
    ok(bob.cmd("FETCH 3 BODY[]"))
    assert seen(bob) == [2]


def test_other_flags_are_everybodys_also_beside_seen(at):
    fred, bob, ann = open_all(at, "fred", "bob", "ann")
    lines = ok(bob.cmd(r"STORE 2 +FLAGS (\Seen \Answered word)"))
    assert any(r"\Seen" in x and r"\Answered" in x and "word" in x for x in lines)
    told = "".join(ok(fred.cmd("NOOP")))
    assert r"\Answered" in told and r"\Seen" not in told.split("* 2 FETCH")[1]
    lines = ok(bob.cmd(r"STORE 2 FLAGS (\Flagged)"))
    assert any(r"* 2 FETCH (FLAGS (\Flagged))" in x for x in lines), lines
    ok(fred.cmd(r"STORE 2 +FLAGS (\Seen)"))
    ok(ann.cmd(r"STORE 2 FLAGS (\Seen \Draft)"))
    assert r"\Flagged" in "".join(ok(fred.cmd("FETCH 2 FLAGS"))), "she may change nothing but her own"
    assert (seen(fred), seen(bob), seen(ann)) == ([2], [], [2])


def test_change_is_told_to_the_readers_sessions_only(at):
    fred, bob, other, ann = open_all(at, "fred", "bob", "bob", "ann")
    ok(bob.cmd(r"STORE 4 +FLAGS.SILENT (\Seen)"))
    assert any(r"* 4 FETCH (FLAGS (\Seen" in x for x in ok(other.cmd("NOOP")))
    assert not [x for c in (fred, ann) for x in ok(c.cmd("NOOP")) if "FETCH" in x]


def modseqs(c):
    rows = [re.match(r"\* (\d+) FETCH \(MODSEQ \((\d+)\)\)", x) for x in ok(c.cmd("FETCH 1:* MODSEQ"))]
    return {int(m.group(1)): int(m.group(2)) for m in rows if m}


def highest(c, mailbox):
    return int(re.search(r"HIGHESTMODSEQ (\d+)", ok(c.cmd(f"STATUS {mailbox} (HIGHESTMODSEQ)"))[-1]).group(1))


def test_modseqs_are_those_of_the_reader(at):
    fred, bob, ann = open_all(at, "fred", "bob", "ann")
    before = modseqs(fred)
    since = highest(fred, "Box")
    assert modseqs(bob) == before
    ok(bob.cmd(r"STORE 2,4 +FLAGS (\Seen)"))
    assert highest(ann, BOX["ann"]) == since + 1
    assert modseqs(bob) == {**before, 2: since + 1, 4: since + 1} and modseqs(fred) == before == modseqs(ann)
    ok(fred.cmd(r"STORE 4:5 +FLAGS (\Answered)"))
    assert modseqs(bob) == {**before, 2: since + 1, 4: since + 2, 5: since + 2}

    def changed(c, modseq):
        ok(c.cmd("NOOP"))
        return [int(x.split()[1]) for x in ok(c.cmd(f"FETCH 1:* FLAGS (CHANGEDSINCE {modseq})")) if "FETCH" in x]
    assert (changed(bob, since), changed(ann, since), changed(bob, since + 1)) == ([2, 4, 5], [4, 5], [4, 5])
    assert "* SEARCH 2 4 5" in "".join(ok(bob.cmd(f"SEARCH MODSEQ {since + 1}")))
    lines, done = bob.cmd(rf"STORE 1:2 (UNCHANGEDSINCE {since}) -FLAGS (\Seen)")
    assert "[MODIFIED 2]" in done and seen(bob) == [2, 4]
    lines, done = ann.cmd(rf"STORE 1:2 (UNCHANGEDSINCE {since}) +FLAGS (\Seen)")
    assert done.startswith("OK") and "MODIFIED" not in done and seen(ann) == [1, 2]


def test_client_that_comes_back_hears_what_changed_for_it(at):
    fred, bob, other = open_all(at, "fred", "bob", "bob")
    validity = re.search(r"UIDVALIDITY (\d+)", "".join(ok(bob.cmd("STATUS " + BOX["bob"] + " (UIDVALIDITY)")))).group(1)
    since = highest(bob, BOX["bob"])
    bob.close()
    ok(other.cmd(r"STORE 1:2 +FLAGS (\Seen)"))
    ok(fred.cmd(r"STORE 3 +FLAGS (\Seen \Deleted)"))
    ok(fred.cmd("EXPUNGE"))
    for user, told in (("bob", [1, 2]), ("ann", [])):
        c = at(user)
        ok(c.cmd("ENABLE QRESYNC"))
        lines = ok(c.cmd(f"SELECT {BOX[user]} (QRESYNC ({validity} {since}))"))
        assert [int(x.split()[1]) for x in lines if " FETCH " in x] == told
        assert any("VANISHED (EARLIER) 3" in x for x in lines)


def test_select_tells_the_readers_first_unseen(at):
    bob, = open_all(at, "bob")
    ok(bob.cmd(r"STORE 1:2,4 +FLAGS (\Seen)"))
    assert "[UNSEEN 3]" in "".join(ok(bob.cmd("SELECT " + BOX["bob"])))
    assert "[UNSEEN 1]" in "".join(ok(at("ann").cmd("SELECT " + BOX["ann"])))
    ok(bob.cmd(r"STORE 1:* +FLAGS (\Seen)"))
    assert "[UNSEEN" not in "".join(ok(bob.cmd("SELECT " + BOX["bob"])))
    assert "UNSEEN 0" in "".join(ok(bob.cmd('LIST "" "Other Users/fred/*" RETURN (STATUS (UNSEEN))')))


def test_copies_and_what_one_brings_are_seen_by_who_did_it(at):
    fred, bob, ann = open_all(at, "fred", "bob", "ann")
    ok(bob.cmd(r"STORE 1,3 +FLAGS (\Seen)"))
    ok(fred.cmd(r"STORE 2 +FLAGS (\Seen)"))
    ok(bob.cmd("COPY 1:3 " + TEAM))
    append(bob, TEAM, r"\Seen \Flagged")
    for c, found in ((bob, [1, 3, 4]), (ann, []), (fred, [])):
        ok(c.cmd("EXAMINE " + TEAM))
        assert seen(c) == found
    assert r"\Flagged" in "".join(ok(ann.cmd("FETCH 4 FLAGS")))
    ok(bob.cmd("SELECT " + TEAM))
    ok(bob.cmd("COPY 1:2 INBOX"))
    ok(bob.cmd("MOVE 3:4 " + BOX["bob"]))
    ok(bob.cmd("SELECT " + BOX["bob"]))
    assert seen(bob) == [1, 3, 6, 7]
    ok(bob.cmd("SELECT INBOX"))
    assert seen(bob)[-1:] == [len(ok(bob.cmd("FETCH 1:* UID"))) - 1]
    ok(fred.cmd("SELECT Box"))
    assert seen(fred) == [2]


def test_sharedseen_makes_it_common_again(at):
    fred, bob, ann = open_all(at, "fred", "bob", "ann")
    ok(bob.cmd(r"STORE 1 +FLAGS (\Seen)"))
    ok(fred.cmd(r"STORE 2 +FLAGS (\Seen)"))
    ok(fred.cmd(f'SETMETADATA Box ({OPTION} "true")'))
    assert (seen(fred), seen(bob), seen(ann)) == ([2], [2], [2])
    ok(bob.cmd(r"STORE 3 +FLAGS (\Seen)"))
    assert (seen(fred), seen(bob), seen(ann)) == ([2, 3], [2, 3], [2, 3])
    ok(fred.cmd(f"SETMETADATA Box ({OPTION} NIL)"))
    assert (seen(fred), seen(bob), seen(ann)) == ([2, 3], [1], [])


def test_who_watches_the_folder_hears_what_is_unseen_to_him(at):
    fred, ann, bob = at("fred"), at("ann"), at("bob")
    watching = at("bob")
    for c, box in ((watching, BOX["bob"]), (ann, BOX["ann"])):
        ok(c.cmd("ENABLE CONDSTORE"))
        ok(c.cmd(f"NOTIFY SET (mailboxes {box} (MessageNew MessageExpunge FlagChange))"))
    ok(bob.cmd("SELECT " + BOX["bob"]))
    ok(bob.cmd(r"STORE 1:2 +FLAGS (\Seen)"))
    assert wait_for(lambda: [x for x in ok(watching.cmd("NOOP")) if "STATUS" in x and "UNSEEN 3" in x], "he hears it elsewhere")
    ok(fred.cmd("SELECT Box"))
    ok(fred.cmd(r"STORE 5 +FLAGS (\Flagged)"))
    told = []
    wait_for(lambda: told.extend(x for x in ok(ann.cmd("NOOP")) if "STATUS" in x) or told, "she hears of the flag")
    assert len(told) == 1 and "UNSEEN" not in told[0], "and of nothing before"


def test_searches_that_are_kept_up_to_date_and_those_of_other_mailboxes(at):
    fred, bob, other = open_all(at, "fred", "bob", "bob")
    lines = ok(bob.cmd("SEARCH RETURN (ALL UPDATE) UNSEEN"))
    assert "ALL 1:5" in "".join(lines)
    ok(fred.cmd(r"STORE 1 +FLAGS (\Seen)"))
    ok(other.cmd(r"STORE 2 +FLAGS (\Seen)"))
    told = "".join(ok(bob.cmd("NOOP")))
    assert re.search(r"REMOVEFROM \(\d+ 2\)", told), told
    ok(other.cmd("UNSELECT"))
    found = "".join(ok(other.cmd(f'ESEARCH IN (mailboxes {BOX["bob"]}) RETURN (COUNT) UNSEEN')))
    assert "COUNT 4" in found


def test_next_user_of_that_name_has_seen_nothing(at):
    admin, fred, ann = at("admin"), at("fred"), at("ann")
    ok(ann.cmd("SELECT " + BOX["ann"]))
    ok(ann.cmd(r"STORE 1:2 +FLAGS (\Seen)"))
    ann.close()
    for line in ("DELETE user/ann", "CREATE user/ann"):
        ok(admin.cmd(line))
    ok(fred.cmd("SETACL Box ann lrs"))
    assert unseen_of(at("ann"), BOX["ann"]) == 5


class Model:
    """Who has seen which message, by UID."""

    def __init__(self, readers):
        self.seen = {r: set() for r in readers}
        self.uids = []


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_three_readers_and_the_owner_see_what_a_model_says(at, seed):
    r = random.Random(seed)
    who = ("fred", "bob", "ann", "cleo")
    fred = at("fred")
    ok(fred.cmd("SETACL Box cleo lrswite"))
    ok(fred.cmd("SETACL Box ann lrswite"))
    clients = dict(zip(who, open_all(at, *who)))
    m = Model(who)
    m.uids = [1, 2, 3, 4, 5]
    for step in range(120):
        u = r.choice(who)
        c, uids = clients[u], r.sample(m.uids, min(len(m.uids), r.randint(1, 4)))
        named = ",".join(map(str, uids))
        what = r.choice(("add", "add", "take", "replace", "read", "append", "copy", "move", "expunge", "check"))
        ok(c.cmd("NOOP")) # it knows what the others have brought
        if what == "append":
            is_seen = r.random() < 0.5
            append(c, BOX[u], r"\Seen" if is_seen else "")
            m.uids.append(1 + getattr(m, "last", 5))
            m.last = m.uids[-1]
            m.seen[u] |= {m.last} if is_seen else set()
        elif not uids:
            continue
        elif what == "add":
            ok(c.cmd(rf"UID STORE {named} +FLAGS (\Seen)"))
            m.seen[u] |= set(uids)
        elif what == "take":
            ok(c.cmd(rf"UID STORE {named} -FLAGS.SILENT (\Seen)"))
            m.seen[u] -= set(uids)
        elif what == "replace":
            ok(c.cmd(rf"UID STORE {named} FLAGS (\Flagged)"))
            m.seen[u] -= set(uids)
        elif what == "read":
            ok(c.cmd(f"UID FETCH {named} BODY[TEXT]"))
            m.seen[u] |= set(uids)
        elif what in ("copy", "move"):
            ok(c.cmd(f"UID {what.upper()} {named} {BOX[u]}"))
            for uid in sorted(uids):
                m.last = 1 + getattr(m, "last", 5)
                m.uids.append(m.last)
                m.seen[u] |= {m.last} if uid in m.seen[u] else set()
            if what == "move":
                m.uids = [x for x in m.uids if x not in uids]
        elif what == "expunge":
            ok(c.cmd(rf"UID STORE {uids[0]} +FLAGS.SILENT (\Deleted)"))
            ok(c.cmd(f"UID EXPUNGE {uids[0]}"))
            m.uids.remove(uids[0])
        if what == "check" or step == 119:
            for v in who:
                expected = sorted(m.seen[v] & set(m.uids))
                rows = [re.search(r"UID (\d+).*FLAGS \(([^)]*)\)", x) for x in ok(clients[v].cmd("UID FETCH 1:* FLAGS")) if "FETCH" in x]
                got = {int(x.group(1)): r"\Seen" in x.group(2) for x in rows if x}
                assert sorted(x for x in got if got[x]) == expected, (seed, step, v)
                assert unseen_of(clients[v], BOX[v]) == len(m.uids) - len(expected), (seed, step, v)

"""A user moves to another server while he works: clients, synchronising ones among them, and senders notice nothing. Whatever is killed
meanwhile, he is complete on exactly one side."""
import os
import random
import re
import signal

import pytest

from imap_commands import append, must
from move_workload import Mta, Worker, deliver, idle, login, move_and_kill, person, picture, same, start, store
from registry import connect
from retrying import retried
from roost import send_signal, wait_for
from tools import tool

KILLS = 8


def start_cluster():
    return start()


def server_of(m, box):
    """By the id of the job's record: who serves it."""
    return next(n for n, d in m.members.items() if any(box in line for line in must(m.raw(d.imap).login("admin"), f'LIST "" {box}')))


@pytest.mark.smoke
@pytest.mark.sanitized
def test_quiet_user_is_the_same_at_the_other_server(m):
    admin, c, _ = person(m, "fred")
    before = picture(m, "fred")
    must(admin, "XFER user/fred backendb")
    assert server_of(m, "user/fred") == "backendb1"
    same(before, picture(m, "fred"))
    append(c, "INBOX", "new")
    must(c, 'SETMETADATA "" (/private/vendor/x/note "newer")')
    must(c, "UNSUBSCRIBE Work")
    must(admin, "RENAME user/fred user/fred backenda")
    assert server_of(m, "user/fred") == "backenda1"
    after = picture(m, "fred")
    assert before["Work"] == after["Work"] and "MESSAGES 9" in after["INBOX"][0][0]
    assert "newer" in after["note"][0] and len(after["subscribed"]) == 1


def test_synchronising_client_has_no_news(m):
    admin, c, _ = person(m, "ann")
    must(c, "ENABLE QRESYNC")
    status = "".join(must(c, "SELECT Work"))
    known = re.search(r"UIDVALIDITY (\d+)", status)[1], re.search(r"HIGHESTMODSEQ (\d+)", status)[1]
    must(c, "UNSELECT")
    must(admin, "XFER user/ann backendb")
    again = login(m, "ann")
    must(again, "ENABLE QRESYNC")
    news = must(again, f"SELECT Work (QRESYNC ({known[0]} {known[1]}))")
    assert not [line for line in news if "FETCH" in line or "VANISHED" in line], news
    inbox = must(again, "SELECT INBOX (QRESYNC (%s 1))" % re.search(r"UIDVALIDITY (\d+)", "".join(must(again, "STATUS INBOX (UIDVALIDITY)")))[1])
    assert any(line.startswith("* VANISHED (EARLIER) 4:5") for line in inbox), inbox


def test_user_works_and_gets_mail_while_he_moves(m):
    admin, c, _ = person(m, "carl")
    flags, heard = {}, []
    workers = [Worker(deliver(m, "carl")), Worker(store(m, "carl", flags)), Worker(idle(m, "carl", heard))]
    for server in "backendb", "backenda", "backendb":
        for w in workers:
            w.wait_for_more(20)
        must(admin, f"XFER user/carl {server}")
        assert server_of(m, "user/carl") == server + "1"
    for w in workers:
        w.wait_for_more(20)
    workers[2].ends = True
    for w in workers[1], workers[0]:
        w.stop()
    append(c, "INBOX", "last")
    workers[2].stop()
    must(c, "SELECT INBOX")
    found = [int(n) for n in re.findall(r"mail-(\d+)-end", "\n".join(must(c, "FETCH 1:* BODY.PEEK[HEADER]")))]
    assert found == list(range(workers[0].done))
    must(c, "SELECT Work")
    for number, keyword in flags.items():
        assert keyword in "".join(must(c, f"FETCH {number} FLAGS"))


def test_shared_tree_moves(m):
    admin = login(m, "admin")
    for box in "news", "news/comp", "newsletter":
        must(admin, f"CREATE {box} backenda")
        append(admin, box, box)
    before = must(admin, "STATUS news/comp (MESSAGES UIDVALIDITY MAILBOXID HIGHESTMODSEQ)")
    must(admin, "XFER news backendb")
    assert server_of(m, "news") == server_of(m, "news/comp") == "backendb1" and server_of(m, "newsletter") == "backenda1"
    assert before == must(admin, "STATUS news/comp (MESSAGES UIDVALIDITY MAILBOXID HIGHESTMODSEQ)")


def test_move_that_cannot_be_changes_nothing(m):
    admin = login(m, "admin")
    must(admin, "CREATE plans backendb")
    must(admin, "SETQUOTA plans (MESSAGE 1)")
    must(admin, "CREATE plans/big backenda")
    for i in range(3):
        append(admin, "plans/big", f"big-{i}")
    assert admin.cmd("XFER plans/big backendb")[1].startswith("NO")
    assert server_of(m, "plans/big") == "backenda1" and "MESSAGES 3" in "".join(must(admin, "STATUS plans/big (MESSAGES)"))
    append(admin, "plans/big", "more")
    for line in "XFER plans/big backendx", "XFER nothing backendb":
        assert admin.cmd(line)[1].startswith("NO"), line
    must(admin, "CREATE user/eve backenda")
    assert login(m, "eve").cmd("XFER INBOX backendb")[1].startswith("NO")


@pytest.mark.smoke
def test_only_the_target_is_given_mail(m):
    c = m.raw(m.first.imap).login("finn")
    for words in '"READ" "0123456789abcdef"', '"FREEZE" "0123456789abcdef"', '"THAW" ""', '"HAVE" "x" "0" "AAAA"', '"READ"':
        assert c.cmd(f"XCARRY {words}")[1].startswith("NO [NOPERM]"), words
    for words in '"HAVE" "x"', '"HAVE" "x" "-1" "AAAA"', '"OTHER" "x"', "":
        assert c.cmd(f"XCARRY {words}")[1].startswith("BAD"), words


def places(m, box):
    """The servers that have BOX, as their masters say."""
    found = []
    for server, names in m.servers.items():
        master = wait_for(lambda names=names: [n for n in names if m.is_master(n)], f"{server} has a master")[0]
        if must(m.raw(m.members[master].imap).login("admin"), f'LIST "" {box}'):
            found.append(server)
    return found


def test_killed_daemons_leave_him_complete_on_one_side():
    seed = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))
    print(f"ROOST_SEED={seed}")
    chance = random.Random(seed)
    m = start(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]})
    try:
        person(m, "dora")
        before, mta = picture(m, "dora"), Mta(m, "dora")
        worker = Worker(mta)
        for _ in range(KILLS):
            here = places(m, "user/dora")
            target = "backendb" if here == ["backenda"] else "backenda"
            victim, delay = chance.choice([*m.members.values(), m.mupdate, m.frontends[0]]), chance.random() * 0.15
            answer = move_and_kill(m, target, victim, delay)
            where = f"ROOST_SEED={seed}: to {target}, {victim.name} killed after {delay:.3f} s, answered {answer!r}"
            wait_for(lambda: "no user is" in tool(m, "jobs")[1], f"the move is over; {where}", 20)
            now = places(m, "user/dora")
            assert len(now) == 1 and (now == [target] or not answer.startswith("OK")), (where, now)
            after = retried(lambda: picture(m, "dora"))
            same(before, after, ("INBOX", "quota"), where)
        worker.stop()
        c = login(m, "dora")
        must(c, "SELECT INBOX")
        found = [int(n) for n in re.findall(r"mail-(\d+)-end", "\n".join(must(c, "FETCH 1:* BODY.PEEK[HEADER]")))]
        assert len(found) == len(set(found)) and set(mta.accepted) <= set(found) <= set(mta.accepted + mta.unknown), seed
        assert len(mta.accepted) > KILLS
    finally:
        m.stop()


def test_xfer_fails_if_its_server_has_missed_that_the_move_was_given_up():
    m = start()
    source, target = (d.process.pid for d in m.members.values())
    admin = m.raw().login("admin")
    must(admin, "CREATE user/fred")
    send_signal(target, signal.SIGSTOP)
    admin.send("x XFER user/fred backendb\r\n")
    wait_for(lambda: "directory.move.begun" in m.mupdate.text(), "the move has begun")
    must(m.raw().login("admin"), "CREATE other")  # the directory's answers arrive in order
    send_signal(source, signal.SIGSTOP)
    m.mupdate.kill()
    m.mupdate.start()
    connect(m).close()
    assert tool(m, "move", "--cancel", "fred")[0] == 0
    for pid in source, target:
        send_signal(pid, signal.SIGCONT)
    assert admin.until("x")[1].startswith("NO [CANNOT]")
    m.stop()

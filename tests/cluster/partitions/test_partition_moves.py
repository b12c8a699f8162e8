"""Trees move between partitions as they do between servers, and messages cross partitions once whatever is killed."""
import os
import random
import re

import pytest

from imap_commands import refused
from move_workload import Mta, Worker, deliver, idle, login, move_and_kill, person, picture, same, start, store
from operation import Proxy, session_id
from partitions import BATCH, SMALL_BATCHES, fill, hear, locations, numbers, said, status
from pop3 import Pop3
from retrying import retried
from roost import Murder, wait_for, wait_for_level
from tools import tool


def start_cluster():
    return start(partitions=("two", "three"))


@pytest.fixture(name="pair", scope="module")
def replicated():
    m = start({"backenda": ["backenda1", "backenda2"]}, partitions=("two", "three"), limits=SMALL_BATCHES)
    yield m
    m.stop()


def test_user_is_the_same_on_each_partition(m):
    admin, c, _ = person(m, "fred")
    for i, (line, location) in enumerate([("XFER user/fred two", "backenda!two"), ("RENAME user/fred user/fred three", "backenda!three"),
                                          ("XFER user/fred backenda!two", "backenda!two"), ("XFER user/fred backendb!two", "backendb!two"),
                                          ("RENAME user/fred user/fred backenda!default", "backenda!default")]):
        said(c, f'SETMETADATA "" (/private/vendor/x/note "{i}")')
        said(c, "SUBSCRIBE Work" if i % 3 else "UNSUBSCRIBE Work")
        said(admin, f"SETQUOTA user/fred (MESSAGE {100 + i})")
        before = picture(m, "fred")
        said(admin, line)
        assert locations(m, "user.fred") == {location}
        same(before, picture(m, "fred"), where=line)
        wait_for(lambda: "fred" not in said(m.raw().login("admin"), 'LIST "" DELETED/*'), "the old copy is gone")


def test_user_works_while_he_moves_there_and_back(m):
    admin, c, _ = person(m, "carl")
    flags = {}
    workers = mta, storing, idling = Worker(deliver(m, "carl")), Worker(store(m, "carl", flags)), Worker(idle(m, "carl", []))
    for route in ("two", "default"), ("three", "two", "three"):
        for partition in route:
            said(admin, f"XFER user/carl {partition}")
        for w in workers:
            w.wait_for_more(10)
    for w in idling, storing, mta:
        w.stop()
    assert numbers(c, "INBOX") == list(range(mta.done))
    said(c, "SELECT Work")
    assert all(keyword in said(c, f"FETCH {number} FLAGS") for number, keyword in flags.items())


def test_pop3_and_notify_follow_the_move(m):
    admin, bob = login(m, "admin"), login(m, "bob")
    said(admin, "CREATE user/ann backenda")
    said(admin, "SETACL user/ann bob lr")
    c = login(m, "ann")
    fill(c, "INBOX", 5)
    said(bob, 'NOTIFY SET (subtree "Other Users/ann" (MessageNew MessageExpunge MailboxName))')
    for left, partition in (4, "two"), (3, "three"), (2, "default"), (1, "backendb"):
        pop = Pop3(m.frontends[0].pop3, "ann")
        pop.ok("DELE 1")
        reading = Worker(lambda _, pop=pop: pop.many("RETR 2"))
        said(admin, f"XFER user/ann {partition}")
        reading.stop()
        said(bob, "NOOP")
        pop.ok("QUIT")
        assert status(c, "INBOX") == left
        if partition != "backendb":
            assert "NonExistent" not in hear(bob, f"MESSAGES {left}")


def test_messages_cross_while_their_mailboxes_move(m):
    admin, c = login(m, "admin"), login(m, "admin")
    for box, partition in ("left", "two"), ("right", "three"):
        said(admin, f"CREATE {box} backenda!{partition}")
    fill(c, "left", 5)

    def there_and_back(_):
        for source, target in ("left", "right"), ("right", "left"):
            assert numbers(c, source) == list(range(5))
            said(c, f"MOVE 1:* {target}")
    worker = Worker(there_and_back)
    for words in "left default", "right two", "left two", "right three":
        said(admin, "XFER " + words)
        worker.wait_for_more(2)
    worker.stop()


def scattered(m, name):
    """An administrator's session, and a user with two messages on each partition."""
    admin = login(m, "admin")
    for box, partition in ("", "two"), ("/A", "three"), ("/B", "default"):
        said(admin, f"CREATE user/{name}{box} backenda!{partition}")
        fill(admin, f"user/{name}{box}", 2)
    said(admin, f"SETQUOTA user/{name} (MESSAGE 50)")
    c = login(m, name)
    said(c, "SUBSCRIBE A")
    said(c, 'SETMETADATA "" (/private/comment "mine")')
    return admin


def own_state(m, name):
    c = login(m, name)
    return re.findall(r"\* LSUB|mine|MESSAGE \d+ \d+", "".join(said(c, x) for x in ('LSUB "" *', 'GETMETADATA "" /private/comment', "GETQUOTAROOT INBOX")))


def test_scattered_tree_is_gathered_and_deleted_without_a_trace(m):
    admin = scattered(m, "eve")
    for where in "two", "backendb":
        assert "several partitions" in refused(admin, f"XFER user/eve {where}")
    said(admin, "XFER user/eve/B two")
    assert own_state(m, "eve") == ["* LSUB", "mine", "MESSAGE 6 50"]
    said(admin, "XFER user/eve three")
    assert locations(m, "user.eve") == {"backenda!three"} and own_state(m, "eve") == ["* LSUB", "mine", "MESSAGE 6 50"]
    said(admin, "CREATE user/eve/C default")
    said(admin, "XFER user/eve three")
    assert locations(m, "user.eve") == {"backenda!three"} and own_state(m, "eve") == ["* LSUB", "mine", "MESSAGE 6 50"]
    for partition in "two", "three", "default":
        said(admin, "DELETE user/eve")
        said(admin, f"CREATE user/eve backenda!{partition}")
        assert own_state(m, "eve") == [] and status(admin, "user/eve") == 0


def test_scattered_user_is_renamed_and_deleted(m):
    admin = scattered(m, "finn")
    said(admin, "RENAME user/finn user/gus")
    assert not locations(m, "user.finn") and len(locations(m, "user.gus")) == 3
    assert own_state(m, "gus") == ["* LSUB", "* LSUB", "mine", "MESSAGE 6 50"]
    assert [numbers(login(m, "gus"), box) for box in ("INBOX", "A", "B")] == [[0, 1]] * 3
    said(admin, "DELETE user/gus")
    assert not locations(m, "user.gus") and "gus" not in said(m.raw().login("admin"), 'LIST "" user/*')


def test_unknown_partition_changes_nothing(m):
    admin = login(m, "admin")
    said(admin, "CREATE plans backenda!two")
    for where in "four", "backenda!four", "backendb!four", "backendb!two,three", '"backendb!two three"':
        refused(admin, f"XFER plans {where}")
    refused(admin, "RENAME plans others three")
    assert "already" in said(admin, "XFER plans two") and locations(m, "plans") == {"backenda!two"}


@pytest.mark.parametrize("where", ["backendb", "two"])
@pytest.mark.parametrize("line", ["DELETE user/hal", "RENAME user/hal user/hal-{}"])
def test_user_changes_right_after_a_move(m, line, where):
    admin = login(m, "admin")
    said(admin, "CREATE user/hal backenda")
    said(login(m, "hal"), 'SETMETADATA "" (/private/comment "mine")')
    said(admin, f"XFER user/hal {where}")
    assert "done on all servers" in said(admin, line.format(where))
    assert not locations(m, "user.hal") and "mine" not in said(login(m, "hal"), 'GETMETADATA "" /private/comment')


def test_full_target_leaves_all_where_it_is(small_disk):
    m, disk = Murder(limits={**SMALL_BATCHES, "journal_segment_size": "1M", "compression_level": 0}, site=False), small_disk("16m")
    m.first.values["partition-small"] = f"{disk}/mail"
    m.expect_event("driver.turn.refused")
    m.expect_event("driver.compaction.failed")
    wait_for_level(m.start())
    m.create_user("fred")
    admin = m.raw().login("admin")
    fill(admin, "user/fred", 70, BATCH)
    wait_for(lambda: "no room" in refused(admin, "XFER user/fred small"), "the move is tried")
    fill(admin, "user/fred", 1)
    assert locations(m, "user.fred") == {"backenda!default"}
    disk.resize("128m")
    wait_for(lambda: admin.cmd("XFER user/fred small")[1].startswith("OK"), "there is room")
    assert locations(m, "user.fred") == {"backenda!small"} and numbers(admin, "user/fred") == [*range(70), 0]
    m.stop()


@pytest.mark.parametrize("verb, user", [("COPY", "fred"), ("MOVE", "ann")])
def test_next_master_finishes_a_copy(pair, verb, user):
    master, session = wait_for(pair.in_sync_master, "in sync"), session_id()
    admin = login(pair, "admin")
    said(admin, f"CREATE user/{user} two")
    said(admin, f"CREATE user/{user}/Far three")
    c, watcher = Proxy(master.imap, user, "INBOX"), Proxy(master.imap, user, "Far")
    fill(c, "INBOX", 40, BATCH)
    watcher.send("i IDLE\r\n")
    hear(watcher, "+ ")
    c.send(f"FO XOPERATION {session} 1\r\nc UID {verb} 1:40 Far\r\n")
    hear(watcher, "EXISTS")
    master.kill()
    master.start()
    c = retried(lambda: Proxy(wait_for(pair.in_sync_master, "in sync").imap, user, "INBOX"))
    assert " 1:40 1:40]" in str(c.once(session, 1, f"UID {verb} 1:40 Far"))
    assert numbers(c, "Far") == list(range(40)) and status(c, "INBOX") == (40 if verb == "COPY" else 0)


def test_killed_daemons_leave_him_complete_on_one_partition(pair):
    seed = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))
    print(f"ROOST_SEED={seed}")
    m, chance = pair, random.Random(seed)
    person(m, "dora")
    before, mta = picture(m, "dora"), Mta(m, "dora")
    worker = Worker(mta)
    for i in range(int(os.environ.get("ROOST_STEPS", 4))):
        target = chance.choice(sorted({"backenda!default", "backenda!two", "backenda!three"} - locations(m, "user.dora")))
        master = wait_for(m.in_sync_master, "in sync")
        victim, delay = (master, m.mupdate, master, m.frontends[0])[i % 4], chance.random() ** 2 * 0.15
        answer = move_and_kill(m, target, victim, delay)
        print(f"to {target}, {victim.name} killed after {delay:.3f} s, answered {answer!r}")
        wait_for(lambda: "no user is" in tool(m, "jobs")[1], "the move is over")
        now = locations(m, "user.dora")
        assert len(now) == 1 and (now == {target} or not answer.startswith("OK"))
        same(before, retried(lambda: picture(m, "dora")), ("INBOX", "quota"))
    wait_for(lambda count=len(mta.accepted): len(mta.accepted) > count, "mail is taken")
    worker.stop()
    found = numbers(login(m, "dora"), "INBOX")
    assert len(found) == len(set(found)) and set(mta.accepted) <= set(found) <= set(mta.accepted + mta.unknown)

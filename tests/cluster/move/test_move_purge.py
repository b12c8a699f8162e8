"""The source removes most of a large user's mail after the move has ended."""
import pytest

from imap_commands import must, rights
from move_workload import login
from partitioned import start_on_faulty_disk
from roost import FORMAT_LEVEL, Murder, status, wait_for
from tools import dump, run_on, tool
from traces import Secret, traces

PAIR = "backenda1", "backenda2"
MESSAGES = 5000
BATCH = 500


@pytest.fixture(scope="module")
def m():
    # The long lease keeps a replica with a slow disk in sync on a busy machine.
    m = Murder(users=["fred", "ann", "bob", "eve"], backends={"backenda": list(PAIR), "backendb": ["backendb1"]},
               limits={"lease_ms": 10_000, "imap_append_rate": 0, "log_level": "info"})
    m.mupdate.start()
    m.disks = [start_on_faulty_disk(m.members[name], "default", pytest.MonkeyPatch) for name in PAIR]
    m.members["backendb1"].start()
    wait_for(lambda: all(status(d).get("format_level") == FORMAT_LEVEL for d in m.members.values()), "the format level is in force")
    m.add_frontend()
    yield m
    m.stop()


def append_all(c, messages):
    must(c, b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in messages))


def succeed(m, *words):
    code, text = tool(m, *words)
    assert code == 0, text


def delay_syncs(m, delay_us):
    for disk in m.disks:
        disk.rule("sync", delay_us=delay_us, match=".seg")


def move_large_user(m, user, messages=MESSAGES, delay_us=100_000):
    """Returns the last message, which is also the last to be removed. A slow disk makes that take some seconds."""
    delay_syncs(m, 0)
    wait_for(m.in_sync_master, "the pair is in sync")
    must(login(m, "admin"), f"CREATE user/{user} backenda")
    c, secret = login(m, user), Secret(user)
    must(c, "SETACL INBOX reader lrs")
    for _ in range(messages // BATCH):
        append_all(c, [b"Subject: x\r\n\r\n"] * BATCH)
    append_all(c, [secret.message])
    delay_syncs(m, delay_us)
    succeed(m, "move", user, "backendb")
    return secret


def test_compacting_waits_for_the_removal(m):
    secret = move_large_user(m, "fred")
    for member in map(m.members.get, PAIR):
        run_on(member, "compact")
        assert not traces(member, secret.needles)


def test_a_purge_includes_the_old_copy(m):
    secret = move_large_user(m, "ann")
    succeed(m, "delete", "ann", "--purge", "--wait")
    assert not any(traces(member, secret.needles) for member in m.members.values())


def test_renaming_a_reader_does_not_wait_for_the_removal(m):
    must(login(m, "admin"), "CREATE user/reader backendb")
    move_large_user(m, "eve", 20_000, 300_000)
    succeed(m, "rename", "reader", "heir")
    assert "DELETED.user.eve" in dump(wait_for(m.in_sync_master, "the pair is in sync"))
    assert set(rights(login(m, "eve"), "INBOX")) == {"eve", "heir"}


def test_a_new_master_continues_while_the_user_returns(m):
    move_large_user(m, "bob")
    old = wait_for(m.in_sync_master, "the pair is in sync")
    old.kill()
    new, = (m.members[name] for name in PAIR if name != old.name)
    wait_for(lambda: m.is_master(new.name), "the replica takes over", 60)
    succeed(m, "move", "bob", "backenda")
    for member in new, m.members["backendb1"]:
        wait_for(lambda: "DELETED.user.bob" not in dump(member), "the old copy is removed", 60)
    assert f"* {MESSAGES + 1} EXISTS" in must(login(m, "bob"), "SELECT INBOX")

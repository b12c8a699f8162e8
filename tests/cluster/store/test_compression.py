"""With compression_level mail takes less of the journal, on whichever way it comes, and nobody who reads it can tell."""
import contextlib
import glob
import pathlib
import poplib
import random
import subprocess

from local import Lmtp
from move_workload import start
from receiving import Receiving, Sender
from roost import PASSWORD, ROOST, reload, wait_for

PAIRS = {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}


def text(word, lines=4000):
    """Several blocks. WORD stands in each line, so the journal has it that often unless it is compressed."""
    rng = random.Random(word)
    return f"Subject: test\r\n\r\n{''.join(f'.{word} is in this line of text {rng.random()}{chr(13)}{chr(10)}' for _ in range(lines))}".encode()


def is_compressed(member, word):
    found = 0
    for path in glob.glob(member.values["partition-default"] + "/journal/*.seg"):
        found += pathlib.Path(path).read_bytes().count(f"{word} is in this line".encode())
    assert found > 0, "the preview has it in any case"
    return found < 1000


def bodies(m, user, member=None, item="BODY.PEEK[]"):
    with m.imap(user, member=member or m.frontends[0], mailbox="INBOX") as c:
        return [part[1] for part in c.fetch("1:*", f"({item})")[1] if isinstance(part, tuple)]


def start_cluster():
    m = start(PAIRS, limits={"compression_level": 1, "journal_segment_size": "1M"})
    with m.imap("admin", member=m.frontends[0]) as admin:
        for user in "fred", "bob", "ann":
            assert admin.xatom("CREATE", f"user/{user}", "backenda")[0] == "OK"
    wait_for(m.in_sync_master, "the pair is in sync")
    return m


def test_delivered_mail_is_read_in_all_ways(m):
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")) as c:
        assert [code for code, _ in c.deliver("a@example.org", ["fred"], text("delivered"))] == [250]
    assert all(is_compressed(m.members[name], "delivered") for name in PAIRS["backenda"])
    got, = bodies(m, "fred")
    assert got.endswith(text("delivered"))
    assert bodies(m, "fred", item="BODY.PEEK[]<65000.70000>") == [got[65000:135000]]
    with m.imap("fred", member=m.frontends[0], mailbox="INBOX") as c:
        assert c.fetch("1", "(RFC822.SIZE)")[1] == [b"1 (RFC822.SIZE %d)" % len(got)]
        assert c.search(None, "BODY", got.split()[-1].decode())[1] == [b"1"]
    with contextlib.closing(poplib.POP3("127.0.0.1", m.frontends[0].pop3, 20)) as p:
        p.user("fred")
        p.pass_(PASSWORD)
        assert p.retr(1)[1] == got.splitlines()


def test_appended_mail_stays_compressed_when_its_user_moves(m):
    texts = [text(word) for word in ("single", "first", "second")]
    c = m.raw(m.frontends[0].imap).login("bob")
    for some in texts[:1], texts[1:]:
        assert c.cmd(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(t), t) for t in some))[1].startswith("OK")
    assert m.raw(m.frontends[0].imap).login("admin").cmd("XFER user/bob backendb")[1].startswith("OK")
    assert bodies(m, "bob", m.members["backendb1"]) == texts
    assert all(is_compressed(d, word) for d in m.members.values() for word in ("single", "first", "second"))


def test_mail_stays_readable_when_it_is_turned_off_and_the_master_dies(m):
    master = wait_for(m.in_sync_master, "the pair is in sync")
    with m.imap("ann", member=m.frontends[0]) as c:
        assert c.append("INBOX", None, None, text("before"))[0] == "OK"
        reload(master, compression_level=0)
        assert c.append("INBOX", None, None, text("after"))[0] == "OK"
    assert is_compressed(master, "before") and not is_compressed(master, "after")
    master.kill()
    assert bodies(m, "ann") == [text("before"), text("after")]
    assert subprocess.run([ROOST, "verify", "-C", master.config], capture_output=True, timeout=60, check=False).returncode == 0


def test_mail_from_cyrus_is_compressed():
    m = Receiving(["fred"], compression_level=1, journal_segment_size="1M").start()
    try:
        texts = [text("one"), b"Subject: short\r\n\r\nx\r\n", text("three")]
        Sender(m.wait_receiving().first).push("user.fred", *texts)
        assert is_compressed(m.first, "one") and is_compressed(m.first, "three")
        m.verb("user", "adopt", "fred")
        assert bodies(m, "fred", m.first) == texts
    finally:
        m.stop()

"""Mail that only a dead master had reaches its account after a move and a rename, and never the next user of the name."""
import signal
from pathlib import Path

import registry
from imap_commands import must
from restoring import World, count_of, fill
from roost import send_signal, status, wait_for
from tools import roost


def has_stamp(member, account):
    stamp = f"{account['id']} {account['generation']}".encode()
    return any(stamp in path.read_bytes() for path in Path(member.values["partition-default"], "journal").glob("*.seg"))


def test_salvaged_mail_follows_the_account():
    w = World(users=("fred", "bob", "ann"), sync_mode="async", lease_ms=4000)
    records = registry.connect(w.m)
    try:
        must(w.admin, "CREATE user/ann backenda")
        must(w.admin, "CREATE user/fred/Work")
        wait_for(lambda: records.account("fred") and records.account("ann"), "the users have accounts")
        old = wait_for(lambda: w.m.in_sync_master("backenda"), "the pair is in sync")
        new = w.m.members["backenda2" if old.name == "backenda1" else "backenda1"]
        wait_for(lambda: all(has_stamp(old, records.account(name)) for name in ("fred", "ann")), "the INBOXes are stamped")
        wait_for(lambda: status(old)["applied"] == status(new)["applied"], "the replica has everything")
        send_signal(new.process.pid, signal.SIGSTOP)
        direct = w.m.raw(old.imap).login("admin")
        for name in "fred", "fred/Work", "ann":
            must(direct, f"APPEND user/{name} (\\Flagged) {{17+}}\r\nSubject: late\r\n\r\n")
        fill(direct, "user/fred/Lost")
        old.kill()
        new.kill()
        new.start()
        wait_for(lambda: w.m.is_master(new.name), "the replica takes over", 30)
        for words in ("move", "fred", "backendb"), ("rename", "fred", "freddy"), ("delete", "ann", "--purge"):
            roost("user", *words, "-C", w.config)
        admin = w.at("admin")
        for name in "fred", "ann":
            must(admin, f"CREATE user/{name} backenda")
        old.start()
        wait_for(lambda: (count_of(admin, "user/freddy"), count_of(admin, "user/freddy/Work")) == ("2", "1"), "the mail arrives", 60)
        must(admin, "EXAMINE user/freddy/Work")
        assert r"\Flagged" in must(admin, "FETCH 1 FLAGS")[0]

        def has_two_kept():
            return (status(old)["salvage_kept"], status(old)["salvage_pending"]) == (2, 0)
        wait_for(has_two_kept, "the new folder and the deleted user's message are kept", 60)
        roost("salvage", "apply", old)
        wait_for(lambda: old.text().count(" driver.salvage.kept ") == 4, "they are kept again", 60)
        assert (count_of(admin, "user/fred"), count_of(admin, "user/ann"), count_of(admin, "user/freddy")) == ("0", "0", "2")
    finally:
        records.close()
        w.m.stop()

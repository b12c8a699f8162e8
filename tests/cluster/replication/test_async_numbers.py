"""Asynchronous pairs: what clients were told by a master that is lost (UIDs, modseqs, MAILBOXIDs, UIDVALIDITYs, JMAP states) never means anything else."""
import re

from async_pair import Pair, message
from jmap import Client
from jmap_model import Replica
from roost import wait_for


def selected(c, name, extra=""):
    """UIDVALIDITY, UIDNEXT, HIGHESTMODSEQ and MAILBOXID; and all lines."""
    lines, done = c.cmd(f"SELECT {name}{extra}")
    assert done.startswith("OK"), done
    text = "\n".join(lines)
    return [re.search(rf"\[{k} \(?([^\])]+)", text).group(1) for k in ("UIDVALIDITY", "UIDNEXT", "HIGHESTMODSEQ", "MAILBOXID")], lines


def client(p, d):
    c = p.m.raw(d.imap).login("fred")
    assert c.cmd("ENABLE QRESYNC")[1].startswith("OK")
    return c


def add(c, name, mark):
    """APPENDUID."""
    done = c.cmd(b"APPEND %s {%d+}\r\n" % (name.encode(), len(message(mark))) + message(mark))[1]
    return tuple(map(int, re.search(r"\[APPENDUID (\d+) (\d+)\]", done).groups()))


def test_numbers_of_a_lost_master_are_not_given_again():
    with Pair(site=True) as p:
        p.m.create_user("fred")
        wait_for(lambda: p.status(p.one)["format_level"] >= 1, "both are known to leave numbers out")
        one = client(p, p.one)
        validity, first = add(one, "INBOX", "both")
        jmap = Client(p.m.add_frontend(web=True), "fred")
        replica = Replica(jmap, jmap.account)
        p.wait_in_sync(p.one, p.two)

        p.cut()
        assert add(one, "INBOX", "lost") == (validity, first + 1)
        assert one.cmd("CREATE Lost")[1].startswith("OK")
        assert add(one, "Lost", "lost")[1] == 1
        assert one.cmd("SELECT INBOX")[1].startswith("OK")
        assert one.cmd(f"UID STORE {first} +FLAGS (\\Flagged)")[1].startswith("OK")
        (_, _, seen, _), _ = selected(one, "INBOX")
        (lost_validity, _, _, lost_id), _ = selected(one, "Lost")
        lost_state = jmap.call("Email/get", ids=[])["state"]
        p.take_over(p.two, p.one)

        # Who synchronized with the lost master hears that its UID is gone, and all flags as they are.
        two = client(p, p.two)
        (now_validity, uidnext, highest, _), lines = selected(two, "INBOX", f" (QRESYNC ({validity} {seen}))")
        vanished = [x for x in lines if x.startswith("* VANISHED (EARLIER) ")]
        assert int(now_validity) == validity and int(uidnext) > first + 60000 and int(highest) > int(seen)
        assert vanished == [f"* VANISHED (EARLIER) {first + 1}:{int(uidnext) - 1}"], lines
        assert any(re.match(rf"\* 1 FETCH \(UID {first} FLAGS \((?!.*Flagged)", x) for x in lines), lines
        # And only once.
        _, lines = selected(two, "INBOX", f" (QRESYNC ({validity} {highest}))")
        assert not any("VANISHED" in x or "FETCH" in x for x in lines), lines
        assert add(two, "INBOX", "new") == (validity, int(uidnext))
        assert two.cmd("CREATE Lost")[1].startswith("OK")
        (new_validity, _, _, new_id), _ = selected(two, "Lost")
        assert new_id != lost_id and new_validity != lost_validity
        for number in range(5):  # until the number of the lost state has been reached again
            add(two, "INBOX", f"new-{number}")
            replica.check(jmap)
            assert jmap.error("Email/changes", sinceState=lost_state) == "cannotCalculateChanges"

        # What the old master had comes back under other numbers. Lost is another mailbox's name by now.
        p.one.start()
        p.wait_in_sync(p.one, p.two)

        def uids():
            lines, _ = two.cmd("UID SEARCH HEADER X-Roost-Test lost")
            return [int(u) for x in lines if x.startswith("* SEARCH") for u in x.split()[2:]]
        assert two.cmd("SELECT INBOX")[1].startswith("OK")
        wait_for(lambda: uids() and min(uids()) > int(uidnext), "the message is back")
        wait_for(lambda: p.status(p.one).get("salvage_pending") == 0, "salvage has ended")
        replica.check(jmap)
        assert len(replica.objects["Email"]) == 8
        jmap.close()
        two.close()
        one.close()

        # In order nothing is left out.
        before, _ = selected(client(p, p.two), "INBOX")
        p.roost(p.two, "failover", "backenda")
        wait_for(lambda: p.status(p.one).get("role") == "master", "handed over")
        after, _ = selected(wait_for(lambda: client(p, p.one), "it serves"), "INBOX")
        assert before == after

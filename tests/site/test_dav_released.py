"""The last version without DAV is a replica of collections, and becomes their master for a while."""
import contextlib

import pytest

import released
from dav import Client, card, event
from dav_sync import changes, etags, push
from invitations import CAROL, calendar_mail, meeting
from roost import ROOST, Murder, wait_for
from slow_reads import SlowReads
from tools import dump


@pytest.mark.older_layout
def test_collections_and_waiting_invitations_outlive_a_released_master():
    m, reads = Murder(["ann", "bob"], {"backenda": ["backenda1", "backenda2"]}, {"defaultdomain": "example.org"}), SlowReads()
    new, old = m.members.values()
    with contextlib.ExitStack() as stack:
        stack.callback(m.stop)
        new.executable = old.executable = released.executable(released.BEFORE_DAV)
        m.start()
        wait_for(m.in_sync_master, "the pair has started")
        assert new.stop() == 0
        new.executable = ROOST
        with reads.environment():
            new.start()
        wait_for(m.in_sync_master, "the pair is in sync")
        assert old.stop() == 0
        wait_for(lambda: m.is_master(new.name), "the new version is the master")
        old.start()
        wait_for(m.in_sync_master, "the released version follows")
        front = m.add_frontend({"defaultdomain": "example.org"}, web=True)
        ann, bob = (stack.enter_context(contextlib.closing(Client(front, name))) for name in ("ann", "bob"))
        for user in ann, bob:
            m.create_user(user.name)
            removed, kept = user.add(event()), user.add(event())
        push(m, bob, bob.outbox, [], [], 0)
        empty, contact, token = ann.make_addressbook("Empty"), ann.add(card()), bob.sync(bob.calendar).token
        assert bob.delete(removed).status == 204
        before = etags(bob, bob.calendar)

        with reads.slow(1):
            (reads.dir / "hold").touch()
            for user in ann, bob:
                user.mail.deliver(calendar_mail(meeting(CAROL, user.address, method="REQUEST")))
            wait_for(lambda: dump(new) == dump(old), "the members agree")
            new.kill()
        # It examines mailboxes in the order of their creation, and takes an imported outbox with mail for a folder.
        wait_for(lambda: "csync.type.left" in old.text(), "the released master has examined the collections")
        new.start()
        wait_for(m.in_sync_master, "the pair is in sync again")
        assert old.stop() == 0 and old.text().count("csync.type.left") == 1
        wait_for(lambda: "csync.type.converted" in new.text(), "the imported outbox has its type again")

        for user in ann, bob:
            wait_for(lambda u=user: len(u.members(u.inbox)) == 1, "the invitation has arrived")
        assert ann.members(empty) == [] and ann.members(ann.addressbook) == [contact]
        assert changes(bob, bob.calendar, token)[1] == [removed] and etags(bob, bob.calendar)[kept] == before[kept]

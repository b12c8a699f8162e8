"""Changes of collections that an asynchronous master has taken with it, and that are salvaged later."""
import contextlib

from async_pair import Pair
from dav import Client, card, event
from dav_sync import changes, etags, is_refused
from roost import wait_for


def test_the_newest_version_wins_and_new_collections_keep_their_type():
    with Pair(site=True) as p:
        front = p.m.add_frontend(web=True)
        p.m.create_user("fred")
        with contextlib.closing(Client(front, "fred")) as user:
            edited, removed = (user.add(event(uid=uid)) for uid in "ab")
            p.wait_in_sync(p.one, p.two)
            p.cut()
            etag = user.put(edited, event(uid="a", summary="Salvaged")).etag
            user.delete(removed)
            empty, new_card = user.make_calendar("Empty"), user.add(card())
            lost = user.sync(user.calendar).token
            p.take_over(p.two, p.one)
            assert is_refused(user, user.calendar, lost)
            token = user.sync(user.calendar).token
            p.one.start()
            p.wait_salvaged(p.one, 2)
            assert changes(user, user.calendar, token)[:2] == ([edited], []) and etags(user, user.calendar)[edited] == etag
            wait_for(lambda: empty in user.members(user.calendars), "the directory has the new calendar")
            assert user.members(user.addressbook) == [new_card]
            user.delete(edited)
            assert user.members(user.calendar) == [removed] and "csync.type.left" not in p.two.text()

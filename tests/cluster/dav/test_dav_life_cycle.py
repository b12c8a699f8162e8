"""Collections through failovers, moves, renames and restores. A full disk is in test_jmap_ledger.py."""
import concurrent.futures
import contextlib
import shutil
import subprocess

import pytest

from dav import Client, administer, card, create_user, document, event
from dav_sync import changes, etags, is_refused
from invitations import CAROL, calendar_mail, invite, meeting, settle, with_calendars
from jmap import JmapCluster
from roost import PASSWORD, ROOST, wait_for
from tools import run_on
from traces import traces

pytestmark = pytest.mark.sanitized


@pytest.fixture(scope="module", name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, defaultdomain="example.org")
    m.members["backendb1"].values.update(dav_cache=0, max_user_metadata=3000)
    yield m.start()
    m.stop()


class Device:
    """A client that has synchronized a calendar with history."""

    def __init__(self, user):
        self.user = user
        paths = [user.add(event()) for _ in range(4)]
        user.delete(paths[0])
        self.token, self.known = user.sync(user.calendar).token, self.listed()

    def listed(self):
        return {href.rsplit("/", 1)[1]: etag for href, etag in etags(self.user, self.user.calendar).items()}

    def edit(self):
        """Changes that the device has not seen yet."""
        removed = min(self.known)
        assert self.user.delete(self.user.calendar + removed).status == 204
        del self.known[removed]
        added = self.user.add(event())
        self.known[added.rsplit("/", 1)[1]] = self.user.get(added).etag
        self.expected = [added.rsplit("/", 1)[1]], [removed]

    def check(self):
        *found, self.token = changes(self.user, self.user.calendar, self.token)
        assert tuple([href.rsplit("/", 1)[1] for href in hrefs] for hrefs in found) == self.expected
        assert self.listed() == self.known


def test_tokens_and_empty_collections_outlive_a_failover_and_moves(m):
    with contextlib.closing(create_user(m)) as user:
        device = Device(user)
        empty = user.make_addressbook("Empty")
        device.edit()
        master = wait_for(m.in_sync_master, "the pair is in sync")
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(Client(m.front, user.name)) as other:
            cards = [other.add(card())]
            more = pool.submit(lambda: [other.add(card()) for _ in range(20)])
            master.kill()
            cards += more.result()
        master.start()
        device.check()
        wait_for(m.in_sync_master, "the pair is in sync again")
        for server in "backendb", "backenda":
            device.edit()
            administer(m, "user", "move", user.name, server)
            device.check()
        assert user.members(user.addressbook) == cards and user.members(empty) == []
        assert not any("csync.type.left" in member.text() for member in m.members.values())


def test_a_meeting_keeps_its_sender_through_a_failover_and_a_move(m):
    def check(sequence):
        for author in "gil@example.net", "eve@example.com":
            user.mail.deliver(calendar_mail(meeting(CAROL, user.address, method="REQUEST", uid="one", sequence=sequence, summary=sequence + author), From=author))
        settle(user)
        (path,) = user.members(user.calendar)
        assert f"SUMMARY:{sequence}gil" in user.get(path).text
    with contextlib.closing(with_calendars(create_user(m))) as user:
        check("0")
        master = wait_for(m.in_sync_master, "the pair is in sync")
        master.kill()
        user.members(user.calendar)
        master.start()
        wait_for(m.in_sync_master, "the pair is in sync again")
        check("1")
        administer(m, "user", "move", user.name, "backendb")
        check("2")


def test_requests_follow_a_move(m):
    with contextlib.closing(create_user(m)) as user, concurrent.futures.ThreadPoolExecutor() as pool:
        cards = [user.add(card())]
        move = pool.submit(administer, m, "user", "move", user.name, "backendb")
        while not move.done():
            cards.append(user.add(card()))
            assert user.delete(cards.pop(0)).status == 204 and user.members(user.addressbooks) == [user.addressbook]
        move.result()
        assert user.members(user.addressbook) == cards


def create(m, name):
    subprocess.run([ROOST, "user", "create", name, "backendb", "-C", m.config], input=PASSWORD + "\n", text=True, check=True)
    return contextlib.closing(Client(m.front, name))


def test_collections_follow_their_user_and_not_the_name(m):
    with create(m, "ann") as ann:
        device = Device(ann)
        device.edit()
    administer(m, "user", "rename", "ann", "anne")
    with create(m, "ann") as other, contextlib.closing(Client(m.front, "anne")) as device.user:
        device.check()
        assert other.members(other.calendar) == [] and is_refused(other, other.calendar, device.token)
        assert other.get(device.user.calendar + min(device.known)).status == 404
        device.edit()
        administer(m, "user", "delete", "anne")
        administer(m, "undelete", "user.anne")
        wait_for(lambda: device.user.get(device.user.calendar + min(device.known)).status == 200, "the user is back")
        device.check()


def test_a_purge_erases_the_names_of_resources(m):
    backend, needles = m.members["backendb1"], {word: [f"confidential-{word}".encode()] for word in ("kept", "gone")}
    with create(m, "eve") as eve:
        for word in needles:
            assert eve.put(f"{eve.calendar}confidential-{word}.ics", event(uid=f"confidential-{word}")).status == 201
        assert eve.delete(eve.calendar + "confidential-gone.ics").status == 204
    assert {word for word, _ in traces(backend, needles)} == set(needles)
    administer(m, "user", "delete", "eve", "--purge", "--wait")
    assert not traces(backend, needles)


def test_properties_of_new_collections_count_as_metadata(m):
    body = document("C:mkcalendar", f'<D:set><D:prop><note xmlns="urn:x">{"x" * 2000}</note></D:prop></D:set>')
    with contextlib.closing(create_user(m, "backendb")) as user:
        first, second = (user.request("MKCALENDAR", f"{user.calendars}{name}/", body) for name in "ab")
        assert (first.status, second.status) == (201, 507) and "max_user_metadata" in second.text


def test_a_move_to_cyrus_waits_for_invitations(m):
    def obstacles():
        with m.imap("admin", member=m.members["backendb1"]) as admin:
            assert admin.xatom("XFERCHECK", f"user/{user.name}")[0] == "OK"
            return str(admin.response("XFERCHECK")[1])
    with contextlib.closing(create_user(m, "backendb")) as user:
        user.add(event())
        assert "invitation" not in obstacles()
        m.mta.set_down(True)
        invite(user, CAROL)
        assert "an invitation is waiting" in obstacles()
        m.mta.set_down(False)


def test_a_restored_server_refuses_tokens_of_what_it_has_lost(m):
    backend = m.members["backendb1"]
    with contextlib.closing(create_user(m, "backendb")) as user:
        device = Device(user)
        run_on(backend, "backup", m.dir + "/backup")
        user.add(event())
        lost = user.sync(user.calendar).token
        backend.kill()
        shutil.rmtree(backend.values["configdirectory"])
        run_on(backend, "restore", "--from", m.dir + "/backup")
        backend.start()
        wait_for(lambda: m.is_master("backendb1"), "the backend serves")
        assert device.listed() == device.known
        device.token = changes(user, user.calendar, "", limit=1)[2]
        device.edit()
        device.check()
        assert is_refused(user, user.calendar, lost)


def test_a_second_restore_refuses_the_tokens_of_the_first(m):
    backend = m.members["backendb1"]

    def restore():
        backend.kill()
        shutil.rmtree(backend.values["configdirectory"])
        run_on(backend, "restore", "--from", m.dir + "/twice")
        backend.start()
        wait_for(lambda: m.is_master("backendb1"), "the backend serves")

    with contextlib.closing(create_user(m, "backendb")) as user:
        user.add(event())
        run_on(backend, "backup", m.dir + "/twice")
        restore()  # the next backup has UIDVALIDITYs that are ahead of the clock
        shutil.rmtree(m.dir + "/twice")
        run_on(backend, "backup", m.dir + "/twice")
        tokens = []
        for _ in range(2):
            restore()
            user.add(event())
            tokens.append(user.sync(user.calendar).token)
        assert tokens[0] != tokens[1] and is_refused(user, user.calendar, tokens[0])

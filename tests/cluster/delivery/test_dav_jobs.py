"""Scheduling messages across outages, failovers, moves and recoveries, and their limits."""
import contextlib
import shutil
import subprocess
import uuid

import pytest

from dav import Client, administer, create_user, unfold
from invitations import CAROL, attendees, calendar_mail, invite, meeting, sent_mail, wait_for_attendees, with_calendars
from jmap import JmapCluster
from roost import PASSWORD, ROOST, reload, scram_line, status, wait_for
from tools import run_on, tool

STATUS, DEFERRED, FOREIGNER = "SCHEDULE-STATUS", "later@example.net", "eve@b.example"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, defaultdomain="example.org", virtdomains="userid")
    with open(m.users, "a") as f:
        f.write(scram_line(FOREIGNER, PASSWORD))
    yield m.start()
    m.stop()


@pytest.fixture(name="new_user")
def users(m):
    with contextlib.ExitStack() as clients:
        yield lambda server: with_calendars(clients.enter_context(contextlib.closing(create_user(m, server))))
    m.mta.set_down(False)


def wait_until_idle(m):
    wait_for(lambda: not any(status(d)["outbox_jobs"] for d in m.members.values()), "no job is left")


def test_waiting_messages_survive_a_failover_and_a_move(m, new_user):
    """The MTA is down until then, which delays no local user. No request wakes the new masters."""
    stays, moves, bob = new_user("backenda"), new_user("backenda"), new_user("backendb")
    m.mta.set_down(True)
    paths = {user: invite(user, bob.address, CAROL) for user in (stays, moves)}
    for user, path in paths.items():
        wait_for(lambda user=user, path=path: attendees(user, path, STATUS)[bob.address] == "1.2", "the local user has it")
    assert stays.delete(paths[stays]).status == 204
    master = wait_for(m.in_sync_master, "the pair is in sync")
    wait_for(lambda: status(master)["outbox_jobs"] == 3, "the backlog is reported")
    master.kill()
    wait_for(lambda: any(d is not master and m.is_master(d.name) for d in map(m.members.get, m.servers["backenda"])), "the replica has taken over")
    master.start()
    wait_for(m.in_sync_master, "the pair is in sync again")
    code, output = tool(m, "move", moves.name, "backendb")
    assert code == 0, output
    m.mta.set_down(False)
    wait_for(lambda: len(sent_mail(m, stays)) >= 2 and sent_mail(m, moves), "the mail is sent")
    wait_for_attendees(moves, paths[moves], STATUS, {bob.address: "1.2", CAROL: "1.1"})
    wait_until_idle(m)
    assert [[mail["Subject"].split(":")[0] for _, mail in sent_mail(m, user)] for user in (stays, moves)] == [["Invitation", "Canceled"], ["Invitation"]]


def test_a_moved_calendar_keeps_its_messages_guests_and_feed_in_a_failover(m, new_user):
    ann, bob = new_user("backenda"), new_user("backendb")
    moved = ann.calendars + "R%26D/"
    administer(m, "calendar", "share", ann.name, "Default", bob.name)
    feed = "/dav/" + administer(m, "calendar", "feed", ann.name, "Default").split("/dav/")[-1].strip()
    m.mta.set_down(True)
    path = invite(ann, CAROL).replace(ann.calendar, moved)
    master = wait_for(m.in_sync_master, "the pair is in sync")
    assert ann.request("MOVE", ann.calendar, destination=moved).status == 201
    master.kill()
    wait_for(lambda: any(d is not master and m.is_master(d.name) for d in map(m.members.get, m.servers["backenda"])), "the replica has taken over")
    master.start()
    wait_for(m.in_sync_master, "the pair is in sync again")
    m.mta.set_down(False)
    wait_for_attendees(ann, path, STATUS, {CAROL: "1.1"})
    ann.make_calendar("Default")
    wait_for_attendees(bob, invite(bob, ann.address), STATUS, {ann.address: "1.2"})
    assert len(bob.members(bob.guest_path(moved))) == ann.get(feed).text.count("BEGIN:VEVENT") == 2
    assert len(sent_mail(m, ann)) == 1


def test_a_dead_server_delays_only_its_users_and_a_restored_one_sends_nothing(m, new_user):
    ann, neighbor, bob, backend = new_user("backenda"), new_user("backenda"), new_user("backendb"), m.members["backendb1"]
    withheld = invite(bob, DEFERRED)
    run_on(backend, "backup", m.dir + "/backup")
    backend.kill()
    path = invite(ann, bob.address, neighbor.address, CAROL)
    wait_for(lambda: {(a := attendees(ann, path, STATUS))[neighbor.address], a[CAROL]} == {"1.2", "1.1"}, "the others have it")
    shutil.rmtree(backend.values["configdirectory"])
    run_on(backend, "restore", "--from", m.dir + "/backup")
    backend.start()
    wait_for_attendees(ann, path, STATUS, {bob.address: "1.2", neighbor.address: "1.2", CAROL: "1.1"})
    wait_for_attendees(bob, withheld, STATUS, {DEFERRED: "5.1"})
    assert len(sent_mail(m, ann)) == 1


def test_invitations_cross_the_walls_between_domains(m, new_user):
    ann = new_user("backenda")
    m.roost("domain", "create", "b.example")
    m.admin(f"CREATE user/{FOREIGNER} backendb")
    with contextlib.closing(with_calendars(Client(m.front, FOREIGNER))) as eve:
        wait_for_attendees(ann, invite(ann, FOREIGNER.upper()), STATUS, {FOREIGNER.upper(): "1.2"})
        wait_for_attendees(eve, invite(eve, ann.address), STATUS, {ann.address: "1.2"})
        assert [len(user.members(user.calendar)) for user in (ann, eve)] == [2, 2]
        room = new_user("backenda")
        administer(m, "user", "set", room.name, "--room")
        wait_for_attendees(eve, invite(eve, room.address), STATUS, {room.address: "3.8"})
        assert room.members(room.calendar) == []


def rename(m, user):
    """The Client of the new name."""
    administer(m, "user", "rename", user.name, user.name + "x")
    return contextlib.closing(Client(m.front, user.name + "x"))


def create(m, name):
    subprocess.run([ROOST, "user", "create", name, "backendb", "-C", m.config], input=PASSWORD + "\n", text=True, check=True)
    return contextlib.closing(with_calendars(Client(m.front, name)))


def change(user, path, old, new):
    return user.put(path, "\r\n".join(unfold(user.get(path).text)).replace(old, new) + "\r\n")


def test_meetings_follow_their_user_and_not_the_name(m, new_user):
    bob, name = new_user("backenda"), "kim"
    m.mta.set_down(True)
    with create(m, name) as kim:
        invite(kim, bob.address, CAROL, uid=name)
        (copy,) = wait_for(lambda: bob.members(bob.calendar), "the invitation has arrived")
        theirs = invite(bob, kim.address)
        wait_for_attendees(bob, theirs, STATUS, {kim.address: "1.2"})
    with rename(m, kim) as kimi:
        m.mta.set_down(False)
        own, invited = sorted(kimi.members(kimi.calendar), key=lambda path: CAROL not in attendees(kimi, path, STATUS))
        assert change(kimi, own, "SUMMARY:Meeting", "SUMMARY:Lunch").status == 204
        wait_for(lambda: "Lunch" in bob.get(copy).text and len(sent_mail(m, kim)) == 2, "both attendees have the update")
        wait_for_attendees(kimi, own, STATUS, {bob.address: "1.2", CAROL: "1.1"})
        assert [mail["Subject"] for _, mail in sent_mail(m, kim)] == ["Invitation: Meeting", "Updated invitation: Lunch"]
        assert change(kimi, invited, "NEEDS-ACTION", "ACCEPTED").status == change(bob, copy, "NEEDS-ACTION", "TENTATIVE").status == 204
        wait_for_attendees(bob, theirs, "PARTSTAT", {kim.address: "ACCEPTED"})
        wait_for_attendees(kimi, own, "PARTSTAT", {bob.address: "TENTATIVE", CAROL: "NEEDS-ACTION"})

        m.mta.set_down(True)
        assert change(kimi, own, "SUMMARY:Lunch", "SUMMARY:Dinner").status == 204
        wait_for(lambda: "Dinner" in bob.get(copy).text, "the update has arrived")
        with create(m, name) as newcomer:
            wait_for_attendees(kimi, own, STATUS, {bob.address: "1.2", CAROL: "3.8"})
            wait_for_attendees(newcomer, invite(newcomer, bob.address, uid=name), STATUS, {bob.address: "3.8"})
        assert "Dinner" in bob.get(copy).text
        for path, old, new in (own, "Dinner", "Tea"), (invited, "ACCEPTED", "DECLINED"):
            assert change(kimi, path, "END:VEVENT", "COLOR:red\r\nEND:VEVENT").status == 204
            assert change(kimi, path, old, new).refusal == (403, "C:valid-organizer")
            assert kimi.delete(path).status == 204


def test_an_undeleted_user_sends_nothing(m, new_user):
    bob = new_user("backendb")
    path = invite(bob, DEFERRED)
    administer(m, "user", "delete", bob.name)
    administer(m, "undelete", f"user.{bob.name}")
    wait_for(lambda: bob.get(path).status == 200, "the user is back")
    wait_for_attendees(bob, path, STATUS, {DEFERRED: "5.1"})


def test_mail_needs_an_mta_and_is_limited(m, new_user):
    bob, backend = new_user("backendb"), m.members["backendb1"]
    reload(backend, smtp_backend="sendmail", sendmail=m.dir + "/missing")
    with contextlib.closing(create_user(m, "backenda")) as newcomer:
        wait_for_attendees(bob, invite(bob, CAROL, newcomer.address), STATUS, {CAROL: "5.2", newcomer.address: "1.2"})
        assert len(newcomer.members(newcomer.calendar)) == 1
    reload(backend, smtp_backend="host", sendmail=None, sieve_max_sent_per_hour=1)
    path = invite(bob, CAROL, "dave@example.net")
    wait_for(lambda: "sent too much mail" in backend.text(), "the second recipient waits")
    reload(backend, outbox_expire_s=1)
    wait_for(lambda: set(attendees(bob, path, STATUS).values()) == {"1.1", "5.1"}, "that message has expired")
    reload(backend, outbox_expire_s=None, sieve_max_sent_per_hour=None)
    assert "there is no MTA" in backend.text() and len(sent_mail(m, bob)) == 1


def test_a_user_cannot_flood_another(m, new_user):
    (ann, bob, cy), backend = [new_user("backendb") for _ in range(3)], m.members["backendb1"]
    reload(backend, sieve_max_sent_per_hour=1)
    wait_for_attendees(ann, invite(ann, bob.address), STATUS, {bob.address: "1.2"})
    path = invite(ann, bob.address, cy.address)
    wait_for(lambda: "sent this recipient too much" in backend.text(), "the second invitation waits")
    wait_for_attendees(ann, path, STATUS, {bob.address: "1.0", cy.address: "1.2"})
    reload(backend, sieve_max_sent_per_hour=None)
    invite(ann, cy.address)
    wait_for_attendees(ann, path, STATUS, {bob.address: "1.2", cy.address: "1.2"})


def test_a_site_can_limit_what_mail_does(m, new_user):
    bob, backend, uid = new_user("backendb"), m.members["backendb1"], str(uuid.uuid4())

    def send(**properties):
        bob.mail.deliver(calendar_mail(meeting(CAROL, bob.address, method="REQUEST", **properties)))
    send(uid=uid)
    (path,) = wait_for(lambda: bob.members(bob.calendar), "the invitation has arrived")
    reload(backend, dav_imip="none")
    send(uid=uid, sequence="9", summary="Ignored")
    reload(backend, dav_imip="updates")
    send(summary="Unknown")
    send(uid=uid, sequence="1", summary="Changed")
    wait_for(lambda: "SUMMARY:Changed" in bob.get(path).text, "the update has arrived")
    reload(backend, dav_imip=None)
    assert bob.members(bob.calendar) == [path]

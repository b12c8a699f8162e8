"""The bin of events and cards, and meetings that follow deleted and undeleted users, calendars and events."""
import contextlib
import json
import re
import time

import pytest

from api import Api, basic
from dav import Client, administer, calendar, card, create_user, event, grant, vevent
from dav_sync import changes, internal
from invitations import CAROL, attendees, calendar_mail, invite, meeting, sent_mail, settle, wait_for_attendees, with_calendars
from jmap import USING, JmapCluster
from roost import PASSWORD, wait_for
from tools import run, run_on

pytestmark = pytest.mark.sanitized

ALARM = "BEGIN:VALARM\nTRIGGER:-PT5M\nEND:VALARM"
ITEMS, REWIND = "/account/deleted-items", "/account/calendars/Default/rewind"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, defaultdomain="example.org")
    m.members["backendb1"].values.update(dav_bin_size="64K")
    yield m.start()
    m.stop()


@pytest.fixture
def person(m):
    with contextlib.ExitStack() as clients:
        def create(server="backenda", is_room=False):
            user = with_calendars(clients.enter_context(contextlib.closing(create_user(m, server))))
            user.api = Api(f"127.0.0.1:{m.front.http}", basic(user.name, PASSWORD))
            if is_room:
                administer(m, "user", "set", user.name, "--room")
            return user
        yield create


def next_second():
    """A time that separates the changes so far from the following ones."""
    now = int(time.time())
    wait_for(lambda: time.time() >= now + 1.05, "the next second has begun")
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now + 1))


def restart(m, **values):
    member = m.members["backendb1"]
    member.stop()
    member.values.update(values)
    member.start()
    m.wait_until_ready()


def contacts(user, method, **arguments):
    return user.mail.responses((method, arguments), using=[*USING, "urn:ietf:params:jmap:contacts"])[0][1]


def contents(user):
    return {path: user.get(path).text for path in user.members(user.calendar)}


def listed(user, **query):
    return [(item["title"], item["state"]) for item in user.api.items(ITEMS, **query)]


def restore(user, title):
    return user.api.post(ITEMS + "/restore", {"id": user.api.items(ITEMS, q=title)[0]["id"]})


def copy_of(user, title, cancelled=False):
    """The path of the meeting, once it is in that state."""
    return wait_for(lambda: [path for path, text in contents(user).items() if f"SUMMARY:{title}" in text and ("CANCELLED" in text) == cancelled],
                    f"{user.name} has {title}, cancelled: {cancelled}")[0]


def accept(user, title):
    path = copy_of(user, title)
    text = user.get(path).text.replace("\r\n ", "")
    assert user.put(path, re.sub(f"NEEDS-ACTION(?=.*{user.mailto})", "ACCEPTED", text)).status == 204
    return path


def test_versions_are_listed_and_restored_after_a_failover_and_a_move(m, person):
    ann, other = person(), person()
    first = card(fn="Kim Berg")
    kim, dentist = ann.add(first), ann.add(event(summary="Dentist"))
    (stored,) = contacts(ann, "ContactCard/get")["list"]
    assert contacts(ann, "ContactCard/set", update={stored["id"]: {"name": {"full": "Unnamed"}}})["updated"]
    ann.delete(dentist)
    ann.put(dentist, event(summary="Usurper"))
    master = wait_for(m.in_sync_master, "the pair is in sync")
    master.kill()
    assert sorted(listed(ann, limit=1)) == [("Dentist", "deleted"), ("Kim Berg", "changed")]
    master.start()
    wait_for(m.in_sync_master, "the pair is in sync again")
    (item,) = ann.api.items(ITEMS, q="dent")
    administer(m, "user", "move", ann.name, "backendb")

    other.api.refused(404, "POST", ITEMS + "/restore", {"id": item["id"]})
    other.api.refused(422, "POST", ITEMS + "/restore", {"id": "1:1:2.#calendars.Default"})
    assert re.search(f"{item['id']} +Dentist", administer(m, "undelete", ann.name, "--list", "--all"))
    for _ in range(2):
        administer(m, "undelete", ann.name, "--item", item["id"])
    assert copy_of(ann, "Dentist") != copy_of(ann, "Usurper") == dentist and len(contents(ann)) == 2
    restore(ann, "Kim")
    assert ann.get(kim).text == first and ("Unnamed", "changed") in listed(ann)


def test_a_rewind_is_synchronized_and_can_be_undone(m, person):
    ann = person()
    _, edited, deleted = (ann.add(event(uid=uid)) for uid in "abc")
    before, then = contents(ann), next_second()
    for title in "One", "Two":
        ann.put(edited, event(uid="b", summary=title))
    ann.delete(deleted)
    ann.delete(ann.add(event()))
    added = ann.add(event())
    after, token = contents(ann), ann.sync(ann.calendar).token
    plan = ann.api.post(REWIND, {"to": then, "dry_run": True})
    assert plan == {"restored": 1, "reverted": 1, "removed": 1, "skipped": 0, "skips": [], "complete": True, "undo": None, "scheduled": 0}
    assert contents(ann) == after
    result = ann.api.post(REWIND, {"to": then})
    changed, removed, _ = changes(ann, ann.calendar, token)
    assert contents(ann) == before and (set(changed), removed) == ({edited, deleted}, [added])
    again = ann.api.post(REWIND, {"to": result["undo"]})
    assert contents(ann) == after
    ann.api.post(REWIND, {"to": again["undo"]})
    assert contents(ann) == before
    ann.api.refused(422, "POST", REWIND, {"to": "2190-01-01T00:00:00Z"})
    ann.api.refused(409, "POST", REWIND, {"to": "2001-01-01T00:00:00Z"})
    assert "would be refused" in administer(m, "calendar", "rewind", ann.name, "Default", "--to", "2001-01-01", "--dry-run")
    assert "YYYY-MM-DD" in run("calendar", "rewind", ann.name, "Default", "--to", "20261231", "-C", m.config, rc=1)
    count = len(listed(ann))
    for limit in count - 1, count:
        assert ("there are more" in administer(m, "undelete", ann.name, "--list", "--all", "--items", "--limit", str(limit))) == (limit < count)


def test_endless_rewrites_do_not_push_out_the_good_version(person):
    ann = person("backendb")
    path = ann.add(event(uid="a", summary="Good"))
    then = [next_second() for _ in range(3)][-1]
    for number in range(60):
        ann.put(path, event(uid="a", summary=f"Bad {number}"))
    assert 10 < len(listed(ann)) < 20
    assert ann.api.post(REWIND, {"to": then})["complete"] and "Good" in ann.get(path).text


@pytest.mark.slow
@pytest.mark.parametrize("loss", ["replaced", "touched", "deleted"])
def test_expired_versions_make_the_history_incomplete(m, person, loss):
    ann = person("backendb")
    lost, kept = ann.add(event(uid="a")), ann.add(event())
    then = next_second()
    assert (ann.delete(lost) if loss == "deleted" else ann.put(lost, event(uid="a", summary="New"))).status == 204
    if loss == "touched":
        assert ann.put(lost, "no calendar").status == 403
    restart(m, expunge_delay=1)
    wait_for(lambda: not listed(ann), "the version has expired")
    restart(m, expunge_delay=604800)
    before, later = contents(ann), next_second()
    ann.delete(kept)
    assert ann.api.post(REWIND, {"to": later, "dry_run": True})["complete"]
    ann.api.refused(409, "POST", REWIND, {"to": then})
    assert not ann.api.post(REWIND, {"to": then, "partial": True})["complete"] and contents(ann) == before


def test_the_last_address_book_stays(person):
    ann = person()
    friends = ann.make_addressbook("f1", "<D:displayname>Friends</D:displayname>")
    assert [ann.delete(path).status for path in (friends, ann.addressbook)] == [204, 403]
    (book,) = contacts(ann, "AddressBook/get")["list"]
    assert contacts(ann, "AddressBook/set", destroy=[book["id"]])["notDestroyed"][book["id"]]["type"] == "forbidden"
    assert [folder["title"] for folder in ann.api.items("/account/deleted-folders")] == ["Friends"]


@pytest.mark.slow
@pytest.mark.parametrize("way", ["version", "messages", "calendar", "rewind"])
def test_a_restored_meeting_invites_again(m, person, way):
    ann, bob, hall = person(), person("backendb"), person(is_room=True)
    work, invited = ann.make_calendar("Work"), (bob.address, hall.address, CAROL)
    answers = dict(zip(invited, ("NEEDS-ACTION", "ACCEPTED", "NEEDS-ACTION")))
    path = ann.add(meeting(ann.address, *invited, uid=way, summary="Plan A"), work)
    wait_for_attendees(ann, path, "PARTSTAT", answers)
    then = next_second()
    ann.put(path, meeting(ann.address, *invited, uid=way, summary="Plan B", sequence="7"))
    wait_for(lambda: len(sent_mail(m, ann)) == 2, "the update is sent")
    if way == "calendar":
        ann.api.delete("/account/calendars/Work?send_mail=true")
    else:
        ann.delete(path)
        assert listed(ann) == [("Plan B", "deleted"), ("Plan A", "deleted")]
    for user in bob, hall:
        copy_of(user, "Plan", cancelled=True)

    if way == "version":
        assert restore(ann, "Plan A")["scheduled"]
    elif way == "rewind":
        assert json.loads(administer(m, "calendar", "rewind", ann.name, "Work", "--to", then, "--json"))["restored"] == 1
        assert administer(m, "calendar", "rewind", ann.name, "Work", "--to", then) == "0 restored, 0 reverted, 0 removed, 0 skipped\n"
    else:
        administer(m, "undelete", internal(ann, work))
    for user in bob, hall:
        copy_of(user, "Plan")
    wait_for_attendees(ann, path, "PARTSTAT", answers)
    wait_for(lambda: len(sent_mail(m, ann)) == 4, "the outsider is invited again")
    texts = [part.get_content() for _, mail in sent_mail(m, ann) for part in mail.walk() if part.get_content_type() == "text/calendar"]
    assert {("CANCEL", "8"), ("REQUEST", "9")} < {pair for text in texts for pair in re.findall(r"(?s)METHOD:(\w+).*SEQUENCE:(\d+)", text)}


def test_a_rewind_to_a_time_at_which_an_invitation_was_waiting(m, person):
    ann = person()
    lunch = ann.add(event(summary="Lunch"))
    m.mta.set_down(True)
    try:
        path, then = invite(ann, CAROL), next_second()
    finally:
        m.mta.set_down(False)
    ann.delete(lunch)
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {CAROL: "1.1"})
    assert count_mail(m, ann) == 1 and listed(ann) == [("Lunch", "deleted")]
    assert ann.api.post(REWIND, {"to": then})["complete"] and set(contents(ann)) == {lunch, path}


@pytest.mark.slow
@pytest.mark.parametrize("sent", ["before", "afterwards"])
def test_a_rewind_to_an_invitation_that_was_waiting_survives_a_failover_and_a_move(m, person, sent):
    """The finished job is either copied with the calendar, or is finished by the new master or server."""
    def send_invitations():
        m.mta.set_down(False)
        for user in users:
            wait_for_attendees(user, paths[user], "SCHEDULE-STATUS", {CAROL: "1.1"})
            assert count_mail(m, user) == 1
    users = person(), person()
    lunches = {user: user.add(event(summary="Lunch")) for user in users}
    m.mta.set_down(True)
    try:
        paths, then = {user: invite(user, CAROL) for user in users}, next_second()
        for user in users:
            user.delete(lunches[user])
        if sent == "before":
            send_invitations()
        master = wait_for(m.in_sync_master, "the pair is in sync")
        master.kill()
        assert listed(users[0]) == [("Lunch", "deleted")]
        master.start()
        wait_for(m.in_sync_master, "the pair is in sync again")
        administer(m, "user", "move", users[1].name, "backendb")
    finally:
        m.mta.set_down(False)
    if sent == "afterwards":
        send_invitations()
    for user in users:
        assert listed(user) == [("Lunch", "deleted")]
        assert user.api.post(REWIND, {"to": then})["complete"] and set(contents(user)) == {lunches[user], paths[user]}


def test_an_attendee_takes_back_only_their_own_changes(person):
    ann, bob = person(), person()
    then = next_second()
    path = invite(ann, bob.address, summary="Plan")
    bob.delete(accept(bob, "Plan"))
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "DECLINED"})
    restore(bob, "Plan")
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "ACCEPTED"})
    assert [skip["title"] for skip in bob.api.post(REWIND, {"to": then})["skips"]] == ["Plan"]
    assert ann.api.post(REWIND, {"to": then})["removed"] == 1
    copy_of(bob, "Plan", cancelled=True)
    bob.api.refused(422, "POST", ITEMS + "/restore", {"id": bob.api.items(ITEMS)[0]["id"]})


def test_a_restored_invitation_obeys_only_its_senders_cancellation(person):
    ann = person()

    def mail(method, title, sender):
        ann.mail.deliver(calendar_mail(meeting(CAROL, ann.address, method=method, uid=title, summary=title), From=sender))
    for title, canceller in ("Off", "gil@example.net"), ("Stays", "eve@example.com"):
        mail("REQUEST", title, "gil@example.net")
        ann.delete(copy_of(ann, title))
        mail("CANCEL", title, canceller)
        settle(ann)
        restore(ann, title)
        copy_of(ann, title, cancelled=title == "Off")


def test_the_bin_moves_with_its_calendar_and_keeps_guests_apart(m, person):
    ann, guest = person(), person()
    work, moved = ann.make_calendar("Work"), ann.calendars + "Moved/"
    grant(m, work, guest.name, "lrwiten9")
    assert guest.put(work + "a", event(ALARM, uid="a")).status == ann.put(work + "b", event("CLASS:PRIVATE", summary="Secret")).status == 201
    then = next_second()
    assert ann.delete(work + "a").status == ann.delete(work + "b").status == 204
    assert ann.request("MOVE", work, destination=moved).status == 201 and listed(guest) == []
    assert ann.api.post("/account/calendars/Moved/rewind", {"to": then})["restored"] == 2
    assert ["VALARM" in user.get(moved + "a").text for user in (ann, guest)] == [False, True]
    assert ["Secret" in user.get(moved + "b").text for user in (ann, guest)] == [True, False]


def test_a_guests_alarm_is_no_version(m, person):
    ann, guest = person(), person()
    grant(m, ann.calendar, guest.name, "lrwiten9")
    path = ann.add(event(uid="a", summary="Old"))
    assert guest.put(path, event(ALARM, uid="a", summary="Old")).status == 204 and listed(ann) == []
    assert guest.put(path, event(ALARM, uid="a", summary="New")).status == 204 and listed(ann) == [("Old", "changed")]


def count_mail(m, user):
    """The number of mails so far. A further invitation shows that none is still waiting."""
    wait_for_attendees(user, invite(user, CAROL), "SCHEDULE-STATUS", {CAROL: "1.1"})
    return len(sent_mail(m, user)) - 1


@pytest.mark.smoke
def test_an_import_is_taken_back_without_messages(m, person, tmp_path):
    ann, then = person(), next_second()
    text = meeting(ann.address, CAROL, summary="Hers") + meeting(CAROL, ann.address)
    (tmp_path / "file").write_text(re.sub("(?m)^(ATTENDEE|ORGANIZER)", r"\1;SCHEDULE-STATUS=1.1", text))
    work = ann.make_calendar("Work")
    administer(m, "calendar", "import", ann.name, "Work", str(tmp_path / "file"))
    assert "notified" not in administer(m, "calendar", "delete", ann.name, "Work", "--send-mail")
    administer(m, "undelete", internal(ann, work))
    assert ann.api.post("/account/calendars/Work/rewind", {"to": then})["removed"] == 2
    administer(m, "calendar", "import", ann.name, "Default", str(tmp_path / "file"))
    assert ann.api.post(REWIND, {"to": ann.api.post(REWIND, {"to": then})["undo"]})["restored"] == 2
    assert count_mail(m, ann) == 0
    ann.delete(copy_of(ann, "Hers"))
    assert restore(ann, "Hers")["scheduled"], "a client's deletion has cancelled it"


def test_deleting_a_calendar_by_command_sends_no_mail(m, person):
    ann, hall = person(), person(is_room=True)
    work = ann.make_calendar("Work")
    path = ann.add(meeting(ann.address, hall.address, CAROL), work)
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {hall.address: "2.0", CAROL: "1.1"})
    assert "local participants are notified: 1" in administer(m, "calendar", "delete", ann.name, "Work")
    copy_of(hall, "Meeting", cancelled=True)
    assert "notified again" in administer(m, "undelete", internal(ann, work))
    copy_of(hall, "Meeting")
    assert count_mail(m, ann) == 1


def test_a_rewind_keeps_the_only_copy_of_a_moved_item(m, person):
    ann, rewind_work = person(), "/account/calendars/Work/rewind"
    work, paths = ann.make_calendar("Work"), [invite(ann, CAROL), ann.add(event())]
    wait_for_attendees(ann, paths[0], "SCHEDULE-STATUS", {CAROL: "1.1"})
    before, then = contents(ann), {"to": next_second()}
    for name, path in zip("ab", paths):
        assert ann.request("MOVE", path, destination=work + name).status == 201
    assert ann.api.post(rewind_work, then)["skipped"] == len(ann.members(work)) == 2
    assert ann.api.post(REWIND, then)["restored"] == ann.api.post(rewind_work, then)["removed"] == 2
    assert contents(ann) == before and count_mail(m, ann) == 1


def test_the_bin_after_a_restore_from_a_backup(m, person):
    ann, hall = person("backendb"), person(is_room=True)
    kim, work, path = ann.add(card()), ann.make_calendar("Work"), invite(ann, hall.address)
    ann.add(event(), work)
    wait_for_attendees(ann, path, "PARTSTAT", {hall.address: "ACCEPTED"})
    run_on(m.members["backendb1"], "backup", m.dir + "/items")
    assert [ann.delete(each).status for each in (kim, work, path)] == [204] * 3
    copy_of(hall, "Meeting", cancelled=True)
    then = {"to": next_second()}
    assert administer(m, "restore", "--user", ann.name, "--from", m.dir + "/items").count("stay cancelled") == 1
    assert ann.api.post("/account/address-books/Default/rewind", then)["removed"] == 1
    ann.api.refused(409, "POST", "/account/calendars/Work/rewind", then)
    assert restore(ann, "Meeting")["scheduled"] and ann.members(ann.calendar) == [path]
    copy_of(hall, "Meeting")


def test_meetings_follow_a_deleted_and_undeleted_user(m, person):
    ann, bob, hall = person(), person("backendb"), person(is_room=True)
    later = {"dtstart": "20900105T090000Z", "dtend": "20900105T100000Z"}
    his = invite(bob, ann.address, hall.address, summary="His", rrule="FREQ=WEEKLY")
    contested, hers = invite(bob, hall.address, summary="Contested", **later), invite(ann, bob.address, summary="Hers")
    wait_for_attendees(bob, contested, "PARTSTAT", {hall.address: "ACCEPTED"})
    accept(ann, "His")
    accept(bob, "Hers")
    accepted = {ann.address: "ACCEPTED", hall.address: "ACCEPTED"}
    wait_for_attendees(bob, his, "PARTSTAT", accepted)
    wait_for_attendees(ann, hers, "PARTSTAT", {bob.address: "ACCEPTED"})

    administer(m, "user", "delete", bob.name, "--keep-file")
    for user, title in (ann, "His"), (hall, "His"), (hall, "Contested"):
        copy_of(user, title, cancelled=True)
    wait_for_attendees(ann, hers, "PARTSTAT", {bob.address: "DECLINED"})
    wait_for_attendees(ann, invite(ann, hall.address, **later), "PARTSTAT", {hall.address: "ACCEPTED"})

    administer(m, "undelete", bob.name)
    assert attendees(ann, copy_of(ann, "His"), "PARTSTAT") == attendees(hall, copy_of(hall, "His"), "PARTSTAT") == accepted
    wait_for_attendees(ann, hers, "PARTSTAT", {bob.address: "ACCEPTED"})
    with contextlib.closing(Client(m.front, bob.name)) as returned:
        wait_for_attendees(returned, contested, "PARTSTAT", {hall.address: "DECLINED"})


def test_a_server_that_was_down_frees_the_room_but_spares_a_new_user_of_the_name(m, person):
    bob, heir, last, ann, hall = person(), person(), person(), person("backendb"), person("backendb", is_room=True)
    wait_for_attendees(bob, invite(bob, hall.address, summary="Old"), "PARTSTAT", {hall.address: "ACCEPTED"})
    old = invite(ann, bob.address, summary="Before")
    bob.delete(bob.add(event(summary="Secret")))
    m.members["backendb1"].stop()
    administer(m, "user", "delete", bob.name, "--purge", "--keep-file")
    m.members["backendb1"].start()
    m.wait_until_ready()
    copy_of(hall, "Old", cancelled=True)
    wait_for_attendees(ann, old, "PARTSTAT", {bob.address: "DECLINED"})

    administer(m, "user", "rename", heir.name, bob.name, "--keep-file")
    with contextlib.closing(Client(m.front, bob.name)) as new:
        assert "Secret" not in administer(m, "undelete", new.name, "--list", "--all")
        invite(new, ann.address, summary="New")
        copy_of(ann, "New")
        open_one, marker = invite(ann, new.address), invite(ann, last.address)
    copy_of(last, "Meeting")
    administer(m, "user", "delete", last.name, "--keep-file")
    wait_for_attendees(ann, marker, "PARTSTAT", {last.address: "DECLINED"})
    assert attendees(ann, open_one, "PARTSTAT") == {bob.address: "NEEDS-ACTION"} and copy_of(ann, "New")


@pytest.mark.slow
def test_the_sweep_spares_other_holders_of_an_address(m, person, tmp_path):
    ann, bob, namesake, gone, last = (person() for _ in range(5))
    (tmp_path / "file").write_text(meeting(bob.address, ann.address, summary="Imported"))
    administer(m, "calendar", "import", ann.name, "Default", str(tmp_path / "file"))
    grant(m, bob.calendar, last.name, "lrwiten9")
    last.add(meeting(last.address, ann.address, summary="By a guest"), bob.calendar)
    copy_of(ann, "By a guest")
    invite(ann, bob.address)
    administer(m, "user", "rename", bob.name, bob.name + "x", "--keep-file")
    administer(m, "user", "rename", namesake.name, bob.name, "--keep-file")
    for name in bob.name, gone.name:
        administer(m, "user", "delete", name, "--keep-file")
    invite(ann, gone.address)
    administer(m, "user", "delete", gone.name, "--purge", "--keep-file")

    own, shared = "own." + last.address, "shared." + last.address
    administer(m, "alias", "add", own, last.name)
    administer(m, "alias", "add", shared, last.name, bob.name + "x")
    marker = invite(ann, shared, own)
    wait_for_attendees(ann, marker, "SCHEDULE-STATUS", {own: "1.2", shared: "1.2"})
    administer(m, "user", "delete", last.name, "--keep-file")
    wait_for_attendees(ann, marker, "PARTSTAT", {own: "DECLINED", shared: "NEEDS-ACTION"})
    assert [path for path, text in contents(ann).items() if re.search("CANCELLED|DECLINED", text)] == [marker]
    assert "stay cancelled" in administer(m, "undelete", last.name, "--as", last.name + "x", "--json")


def test_a_calendar_that_returns_after_the_sweep_catches_up(m, person):
    ann, bob = person(), person()
    work, marker = ann.make_calendar("Work"), invite(ann, bob.address)
    path = ann.add(meeting(ann.address, bob.address), work)
    assert ann.delete(work, schedule_reply="F").status == 204
    administer(m, "user", "delete", bob.name, "--keep-file")
    wait_for_attendees(ann, marker, "PARTSTAT", {bob.address: "DECLINED"})
    administer(m, "undelete", internal(ann, work))
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "DECLINED"})


def test_a_leavers_series_keeps_its_past_and_returns_from_a_backup(m, person):
    ann, bob = person(), person("backendb")
    people = f"ORGANIZER:mailto:{bob.address}", f"ATTENDEE:mailto:{ann.address}"

    def part(year, **properties):
        return vevent(*people, dtstart=f"{year}0104T090000Z", dtend=f"{year}0104T100000Z", **{"uid": "series", "summary": "Series", **properties})

    def years():
        text = ann.get(series).text
        assert "CANCELLED" not in text
        return re.findall(r"DTSTART:(\d{4})", text), re.findall(r"UNTIL=(\d{4})", text)
    bob.add(calendar(part(2000, rrule="FREQ=YEARLY"), part(2001, recurrence_id="20010104T090000Z"), part(2089, recurrence_id="20020104T090000Z")))
    bob.add(calendar(part(2000, uid="dates", summary="Dates", rdate="20900104T090000Z")), bob.make_calendar("Work"))
    series = copy_of(ann, "Series")
    copy_of(ann, "Dates")
    run_on(m.members["backendb1"], "backup", m.dir + "/backup")
    administer(m, "user", "delete", bob.name, "--purge", "--keep-file")
    starts, (end,) = wait_for(lambda: years()[1] and years(), "the series has ended")
    assert starts == ["2000", "2001"] and int(end) - time.gmtime().tm_year in (0, 1)
    copy_of(ann, "Dates", cancelled=True)

    administer(m, "restore", "--user", bob.name, "--from", m.dir + "/backup")
    wait_for(lambda: years() == (["2000", "2001", "2089"], []), "the series continues")
    copy_of(ann, "Dates")

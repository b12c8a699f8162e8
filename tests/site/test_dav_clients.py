"""Thunderbird, vdirsyncer, python-caldav and cadaver find and change a user's collections. The master is killed during their requests, and they
must see no error."""
import contextlib
import datetime
import os
import re
import shutil
import signal
import subprocess
import threading

import pytest

import thunderbird
from dav import Client, card, create_user, document, event, task, unfold
from jmap import JmapCluster
from network import has_namespaces, loopback_only
from relay import Relay
from roost import PASSWORD, scram_line, wait_for

USERS = {"ann.lee@example.net": "backenda", "bob@example.net": "backendb"}


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f"{program} is not installed")


class Site(Relay):
    """The clients' way to a frontend, at .url. Ann is on a synchronous pair, and Bob on another server."""

    def __init__(self, cluster, ann, bob):
        super().__init__(cluster.front.http, records=True)
        self.cluster, self.ann, self.bob, self.url = cluster, ann, bob, f"http://127.0.0.1:{self.port}/"
        self.triggers, self.killer = {}, None

    def passed(self, data):
        if master := self.triggers.pop(data.partition(b" ")[0], None):
            master.process.send_signal(signal.SIGSTOP)
            self.killer = threading.Timer(0.2, master.kill)
            self.killer.start()
        return data

    @contextlib.contextmanager
    def failover_during(self, method):
        """Ann's master freezes before the next request with METHOD, and is killed while the request waits for it."""
        master = wait_for(self.cluster.in_sync_master, "the pair is in sync", timeout=90)
        self.killer, self.triggers = None, {method.encode(): master}
        yield
        wait_for(lambda: self.killer, f"the client sends {method}").join()
        master.start()
        wait_for(lambda: self.cluster.in_sync_master() not in (None, master), "the other member is master", timeout=90)

    def errors(self):
        """The statuses of all failed requests, except for the challenge to log in."""
        return {int(status) for talk in self.talks for status in re.findall(rb"HTTP/1\.1 ([45]\d\d) [^<\r]*\r\n", talk["S"])} - {401}


@pytest.fixture
def site():
    if not has_namespaces():
        pytest.skip("network namespaces need root")
    with loopback_only(), contextlib.ExitStack() as stack:
        cluster = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, virtdomains="userid", defaultdomain="example.org")
        with open(cluster.users, "a") as f:
            f.writelines(scram_line(name, PASSWORD) for name in USERS)
        stack.callback(cluster.start().stop)
        cluster.roost("domain", "create", "example.net")
        for name, server in USERS.items():
            cluster.admin(f"CREATE user/{name} {server}")
        users = [stack.enter_context(contextlib.closing(Client(cluster.front, name))) for name in USERS]
        yield stack.enter_context(contextlib.closing(Site(cluster, *users)))


def titles(user, path):
    """The sorted summaries or names in a collection, as the server has them."""
    texts = [user.get(member).text for member in user.members(path)]
    return sorted(line.partition(":")[2] for text in texts for line in unfold(text) if re.match("(SUMMARY|FN)[:;]", line))


def run(directory, *command, script=None):
    r = subprocess.run(command, input=script, cwd=directory, env={"HOME": str(directory), "PATH": os.environ["PATH"], "LANG": "C.UTF-8"},
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=180, check=False)
    assert r.returncode == 0 and not re.search("error|failed|could not", r.stdout, re.I), r.stdout
    return r.stdout


@pytest.fixture
def new_thunderbird(site):
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(contextlib.closing(thunderbird.Thunderbird()))


@needs(thunderbird.PROGRAM)
def test_thunderbird_synchronizes(site, new_thunderbird):
    ann, bob, bird = site.ann, site.bob, new_thunderbird()
    old_event, old_card = ann.add(event(uid="old@example.org", summary="Old")), ann.add(card(uid="old", fn="Old"))
    shares = {bob.make_calendar("Für alle"): "read", bob.make_calendar("Team"): "read-write", bob.make_addressbook("Staff"): "read"}
    for path, access in shares.items():
        bob.add(card(uid="bob") if "Staff" in path else event(uid="bob"), path)
        assert bob.request("POST", path, document("CS:share", f"<CS:set><D:href>{ann.mailto}</D:href><CS:{access}/></CS:set>")).status == 200
    readable, writable, staff = map(ann.guest_path, shares)
    found = bird.subscribe(site.url, ann)
    assert {path: is_read_only for path, (_, is_read_only) in found.items()} == {
        ann.calendar: False, ann.addressbook: False, readable: True, writable: False, staff: True}
    assert found[ann.calendar][0] == "Calendar" and "Für alle" in found[readable][0]
    for path, uid in (ann.calendar, "old@example.org"), (readable, "bob"), (writable, "bob"):
        wait_for(lambda: list(bird.items(path)) == [uid], f"Thunderbird has {path}")
    assert bird.cards(ann.addressbook) == {"old": "Old"} and list(bird.cards(staff)) == ["bob"]

    with site.failover_during("PUT"):
        bird.add(ann.calendar, event(uid="new @ 100%", summary="Café", rrule="FREQ=WEEKLY;COUNT=5", dtstart=";TZID=Europe/Berlin:20270104T090000"))
    bird.add(ann.calendar, task(uid="chore"))
    bird.edit(ann.calendar, "chore", "item.title = 'Done'; item.isCompleted = true")
    bird.edit(ann.calendar, "old@example.org", "item.title = 'Older'")
    bird.edit(ann.calendar, "new @ 100%", "item.recurrenceInfo.removeOccurrenceAt(item.startDate)")
    bird.edit(writable, "bob", "item.title = 'By a guest'")
    assert titles(ann, ann.calendar) == ["Café", "Done", "Older"] and titles(bob, bob.calendars + "Team/") == ["By a guest"]
    bird.delete(ann.calendar, "chore")
    assert ann.delete(old_event).status == 204
    ann.add(event(uid="later"))
    with site.failover_during("REPORT"):
        wait_for(lambda: set(bird.items(ann.calendar)) == {"new @ 100%", "later"}, "Thunderbird follows the server")
    assert titles(ann, ann.calendar) == ["Café", "Meeting"]

    with site.failover_during("PUT"):
        bird.edit_card(ann.addressbook, "zoe", "card.displayName = 'Zoë'; book.addCard(card)")
    wait_for(lambda: titles(ann, ann.addressbook) == ["Old", "Zoë"], "the card is stored")
    bird.edit_card(ann.addressbook, "old", "card.displayName = 'Older'; book.modifyCard(card)")
    wait_for(lambda: "Older" in ann.get(old_card).text, "the card is changed")
    ann.add(card(uid="later", fn="Later"))
    wait_for(lambda: bird.cards(ann.addressbook) == {"old": "Older", "zoe": "Zoë", "later": "Later"}, "Thunderbird has the new card")
    bird.edit_card(ann.addressbook, "old", "book.deleteCards([card])")
    wait_for(lambda: old_card not in ann.members(ann.addressbook), "the card is deleted")
    assert not site.errors()


@needs(thunderbird.PROGRAM)
def test_thunderbird_schedules(site, new_thunderbird):
    ann, bob, anns, bobs = site.ann, site.bob, new_thunderbird(), new_thunderbird()
    for bird, user in (anns, ann), (bobs, bob):
        bird.subscribe(site.url, user)
        wait_for(lambda: bird.run("""return calendarAt(path).getProperty("capabilities.autoschedule.supported") &&
            calendarAt(path).getProperty("organizerId")""", path=user.calendar) == user.mailto, "Thunderbird leaves scheduling to the server")

    def answer(bird, user):
        lines = unfold(bird.items(user.calendar).get("lunch", ""))
        return next((re.search(r"PARTSTAT=([\w-]+)", line)[1] for line in lines if line.startswith("ATTENDEE") and line.endswith(bob.mailto)), None)

    def wait_for_delivery():
        wait_for(lambda: "SCHEDULE-STATUS=1.2" in "".join(unfold(ann.get(ann.calendar + "lunch.ics").text)), "the delivery is recorded", timeout=90)

    # The delivery is delayed, so that the server records it after Thunderbird has fetched the event.
    bobs_server = site.cluster.members["backendb1"].process
    bobs_server.send_signal(signal.SIGSTOP)
    anns.add(ann.calendar, event(uid="lunch", dtstart="20900104T090000Z", dtend="20900104T100000Z", organizer=ann.mailto,
                                 attendee=f";RSVP=TRUE;PARTSTAT=NEEDS-ACTION;ROLE=REQ-PARTICIPANT:{bob.mailto}"))
    bobs_server.send_signal(signal.SIGCONT)
    wait_for_delivery()
    with site.failover_during("PUT"):
        anns.edit(ann.calendar, "lunch", "item.title = 'Corrected'")
    wait_for(lambda: "Corrected" in bobs.items(bob.calendar)["lunch"], "Bob is invited", timeout=90)
    assert answer(bobs, bob) == "NEEDS-ACTION"
    bobs.edit(bob.calendar, "lunch", """const me = calendar.getSchedulingSupport().getInvitedAttendee(item).clone();
        item.removeAttendee(me); me.participationStatus = "ACCEPTED"; item.addAttendee(me)""")
    wait_for(lambda: answer(anns, ann) == "ACCEPTED", "Ann has the answer", timeout=90)
    assert anns.busy_times(bob.mailto, "20900104T000000Z", "20900105T000000Z") == ["20900104T090000Z/20900104T100000Z"]

    anns.edit(ann.calendar, "lunch", "item.endDate = cal.createDateTime('20900104T110000Z')")
    wait_for(lambda: answer(bobs, bob) == "NEEDS-ACTION", "Bob is asked again", timeout=90)
    wait_for_delivery()
    anns.delete(ann.calendar, "lunch")
    wait_for(lambda: "STATUS:CANCELLED" in bobs.items(bob.calendar)["lunch"], "Bob has the cancellation", timeout=90)
    assert not site.errors() and not site.cluster.mta.mails()


@needs("vdirsyncer")
def test_vdirsyncer(site, tmp_path):
    ann = site.ann
    (tmp_path / "config").write_text('[general]\nstatus_path = "~/status"\n' + "".join(f"""
[pair {kind}]
a = "{kind}_here"
b = "{kind}_there"
collections = ["from a", "from b"]
[storage {kind}_here]
type = "filesystem"
path = "~/{kind}"
fileext = ".{extension}"
[storage {kind}_there]
type = "{kind}"
url = "{site.url}"
username = "{ann.name}"
password = "{PASSWORD}"
""" for kind, extension in (("caldav", "ics"), ("carddav", "vcf"))))

    def vdirsyncer(command):
        return run(tmp_path, "vdirsyncer", "-c", "config", command, script="y\ny\n")

    for name in "caldav/Default", "caldav/office", "carddav/Default", "carddav/office":
        (tmp_path / name).mkdir(parents=True)
    old_event, _ = ann.add(event(summary="Old")), ann.add(card(fn="Old"))
    vdirsyncer("discover")
    files = {"caldav/office/event.ics": event(summary="Café"), "caldav/office/task.ics": task(), "carddav/office/card.vcf": card(fn="Zoë")}
    for name, text in files.items():
        (tmp_path / name).write_bytes(text.encode())
    with site.failover_during("PUT"):
        vdirsyncer("sync")
    assert titles(ann, ann.calendars + "office/") == ["Café", "Chore"] and titles(ann, ann.addressbooks + "office/") == ["Zoë"]

    fetched, = (tmp_path / "carddav/Default").glob("*.vcf")
    fetched.write_bytes(fetched.read_bytes().replace(b"FN:Old", b"FN:Older"))
    (tmp_path / "caldav/office/task.ics").unlink()
    assert ann.put(old_event, ann.get(old_event).text.replace("Old", "Changed")).status == 204
    with site.failover_during("DELETE"):
        vdirsyncer("sync")
    assert titles(ann, ann.calendars + "office/") == ["Café"] and titles(ann, ann.addressbook) == ["Older"]
    assert ["SUMMARY:Changed" in path.read_text() for path in (tmp_path / "caldav/Default").glob("*.ics")] == [True]
    assert not re.search("Copying|Deleting", vdirsyncer("sync")) and not site.errors()


def test_python_caldav(site):
    caldav, ann = pytest.importorskip("caldav"), site.ann
    with caldav.DAVClient(site.url, username=ann.name, password=PASSWORD) as client:
        client.session.trust_env = False
        principal = client.principal()
        with site.failover_during("MKCALENDAR"):
            calendar = principal.make_calendar("At work", "work")
        assert sorted(each.name for each in principal.calendars()) == ["At work", "Calendar"]
        copy = calendar.objects_by_sync_token()
        with site.failover_during("PUT"):
            calendar.save_event(event(uid="weekly@example.org", rrule="FREQ=WEEKLY;COUNT=5"))
        calendar.save_todo(task(uid="chore"))
        assert [len(list(changes)) for changes in copy.sync()] == [2, 0]

        start = datetime.datetime(2027, 1, 10, tzinfo=datetime.timezone.utc)
        end = start + datetime.timedelta(days=14)
        series, = calendar.date_search(start, end, expand=True)
        assert series.data.count("RECURRENCE-ID") == 2 and "20270111T090000Z/" in calendar.freebusy_request(start, end).data
        meeting = calendar.event_by_uid("weekly@example.org")
        meeting.icalendar_component["SUMMARY"] = "Café"
        meeting.save()
        chore, = calendar.todos()
        chore.complete()
        assert not calendar.todos() and titles(ann, ann.calendars + "work/") == ["Café", "Chore"]
        chore.delete()
        assert [len(list(changes)) for changes in copy.sync()] == [1, 1]
        calendar.delete()
        assert [each.name for each in principal.calendars()] == ["Calendar"]
    assert site.errors() <= {404}  # It tries to load a resource that was reported as deleted.


@needs("cadaver")
def test_cadaver(site, tmp_path, request):
    """It compares paths as text and encodes "@", so its user has no domain."""
    ann = create_user(site.cluster)
    request.addfinalizer(ann.close)
    files = {".netrc": f"machine 127.0.0.1 login {ann.name} password {PASSWORD}\n", "event.ics": event(), "task.ics": task(), "card.vcf": card()}
    for name, text in files.items():
        (tmp_path / name).write_bytes(text.encode())
    with site.failover_during("MOVE"):
        output = run(tmp_path, "cadaver", site.url, script="\n".join((
            "ls", "cd dav", "ls", f"cd {ann.calendars}", "mkcol work", "ls", "put event.ics Default/event.ics", "put task.ics Default/task.ics",
            "move Default/event.ics work/moved.ics", "copy Default/task.ics work/copied.ics", "delete Default/task.ics", "ls work",
            "get work/moved.ics fetched.ics", "propset work note Mine", "propget work note", f"cd {ann.addressbook}", "put card.vcf", "quit\n")))
    assert all(word in output for word in ("calendars", "Inbox", "copied.ics", "is: Mine")), output
    assert (tmp_path / "fetched.ics").read_bytes() == files["event.ics"].encode()
    assert [titles(ann, path) for path in (ann.calendar, ann.calendars + "work/", ann.addressbook)] == [[], ["Chore", "Meeting"], ["Carol Clark"]]
    assert site.errors() <= {404}  # It checks whether a destination is a collection.

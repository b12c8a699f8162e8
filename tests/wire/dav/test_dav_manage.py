"""`roost calendar`, `roost addressbook` and rooms, and their routes in the API."""
import contextlib
import json
import os
import subprocess
import urllib.parse

import pytest

import dav
from api import PREFIX, Api, basic, exchange
from jmap import JmapCluster
from mupdate import is_plain
from roost import PASSWORD, ROOST, Raw, wait_for

ICS = {"Content-Type": "text/calendar"}
NOTHING = {"added": 0, "replaced": 0, "unchanged": 0, "outdated": 0, "refused": 0, "refusals": []}


@pytest.fixture
def command(dav_cluster):
    def run(*words, text="", status=0):
        r = subprocess.run([ROOST, *words, "-C", dav_cluster.config], input=text.encode(), capture_output=True, timeout=120, check=False)
        assert r.returncode == status, r
        return json.loads(r.stdout) if "--json" in words else (r.stdout + r.stderr).decode()
    return run


@pytest.fixture
def admin(dav_cluster):
    return Api(f"127.0.0.1:{dav_cluster.front.api}", basic("admin", PASSWORD))


@pytest.fixture
def own(dav_cluster, ann):
    return Api(f"127.0.0.1:{dav_cluster.front.http}", basic(ann.name, PASSWORD))


def test_clients_and_commands_see_the_same_calendars(command, ann):
    (default,) = command("calendar", "list", ann.name, "--json")["collections"]
    assert (default["id"], default["items"], default["url"]) == ("Default", 0, ann.calendar)
    command("calendar", "create", ann.name, "work", "--name", "Büro <&>", "--color", "#3366cc")
    shown = ann.propfind(ann.calendars + "work/", "D:displayname", "IC:calendar-color").only
    assert (shown["D:displayname"], shown["IC:calendar-color"]) == ("Büro <&>", "#3366cc")

    odd = ann.make_calendar("50% für uns", "<D:displayname>Ours</D:displayname>")
    ann.add(dav.event(), odd)
    ann.delete(ann.add(dav.event(), odd))
    command("calendar", "set", ann.name, "50% für uns", "--color", "#00ff00")
    command("calendar", "delete", ann.name, "work")
    listed = {c["id"]: (c["name"], c["color"], c["items"], c["url"]) for c in command("calendar", "list", ann.name, "--json")["collections"]}
    assert listed.pop("Default")[0] == default["name"] and listed == {"50% für uns": ("Ours", "#00ff00", 1, odd)}


def test_refusals(command, ann):
    for words, reason in [(["create", ann.name, "Inbox"], "is taken"), (["create", ann.name, "a.b"], "letters, digits"),
                          (["create", ann.name, "x", "--color", "red"], "hexadecimal"), (["delete", ann.name, "Default"], "cannot be deleted"),
                          (["delete", ann.name, "Outbox"], "has no calendar"), (["share", ann.name, "Default", "nobody"], "nobody"),
                          (["import", ann.name, "Default", "-"], "nothing was imported")]:
        assert reason in command("calendar", *words, text="Dear Ann", status=1)
    assert "give a setting" in command("addressbook", "set", ann.name, "Default", status=2)


def test_the_last_calendar_for_events_and_the_last_address_book_must_stay(command, ann):
    ann.make_calendar("Tasks", '<C:supported-calendar-component-set><C:comp name="VTODO"/></C:supported-calendar-component-set>')
    work = ann.make_calendar("work")
    command("calendar", "delete", ann.name, "Default")
    assert "last calendar for events" in command("calendar", "delete", ann.name, "work", status=1)
    command("calendar", "delete", ann.name, "Tasks")
    assert [c["url"] for c in command("calendar", "list", ann.name, "--json")["collections"]] == [work]
    assert "last address book" in command("addressbook", "delete", ann.name, "Default", status=1)


def test_an_import_updates_by_uid_and_invites_nobody(dav_cluster, command, ann, bob):
    def load(*events):
        return command("calendar", "import", ann.name, "Default", "-", "--json", text=dav.calendar(*events, method="REQUEST"), status=1)
    meeting = dav.vevent(f"ATTENDEE;PARTSTAT=NEEDS-ACTION:{bob.mailto}", uid="meeting", organizer=ann.mailto)
    broken = dav.vevent(uid="broken", summary="Some day", dtstart="soon")
    path = ann.add(dav.event(uid="lunch"))
    report = load(meeting, dav.vevent(uid="lunch", summary="Late lunch"), broken)
    (refusal,) = report["refusals"]
    assert {**report, "refusals": []} == {**NOTHING, "added": 1, "replaced": 1, "refused": 1}
    assert (refusal["uid"], refusal["title"]) == ("broken", "Some day") and "DTSTART" in refusal["reason"]
    assert "SUMMARY:Late lunch" in ann.get(path).text and len(ann.members(ann.calendar)) == 2

    token = ann.sync(ann.calendar).token
    assert load(meeting, broken)["unchanged"] == 1 and not ann.sync(ann.calendar, token)
    exported = command("calendar", "export", ann.name, "Default")
    assert exported.count("BEGIN:VEVENT") == 2 and "SCHEDULE-STATUS" not in exported and bob.members(bob.inbox) == []


def test_files_in_other_encodings(command, ann, tmp_path):
    for word, path, text in ("calendar", ann.calendar, dav.event(summary="Café €")), ("addressbook", ann.addressbook, dav.card(fn="Café €")):
        for number, data in enumerate([text.encode("utf-16"), text.encode("cp1252"), text.replace("\n", "").encode()]):
            (tmp_path / "file").write_bytes(data)
            assert command(word, "import", ann.name, "Default", tmp_path / "file", "--json")["refused"] == 0, (word, number)
            assert "Café €" in ann.get(path).text


def test_a_name_cannot_add_a_row(command, ann):
    ann.proppatch(ann.calendar, "<D:displayname>a&#10;forged</D:displayname>")
    assert len(command("calendar", "list", ann.name).splitlines()) == 2


def test_an_import_in_batches_with_a_repeated_uid(command, ann):
    cards = [dav.card(uid=f"c{i}") for i in range(260)]
    report = command("addressbook", "import", ann.name, "Default", "-", "--json", text="".join(cards) + dav.card(uid="c0", fn="Twin"), status=1)
    assert (report["added"], [(r["title"], "same UID" in r["reason"]) for r in report["refusals"]]) == (260, [("Twin", True)])
    assert command("addressbook", "export", ann.name, "Default") == "".join(cards)


@pytest.mark.optimized
@pytest.mark.real_time
def test_an_import_does_not_hold_a_zone_for_each_event(dav_cluster, ann):
    zone = "BEGIN:VTIMEZONE\r\nTZID:Large\r\nCOMMENT:" + "x" * 120_000 + "\r\nEND:VTIMEZONE\r\n"
    events = "".join(f"BEGIN:VEVENT\r\nUID:{n}\r\nDTSTART;TZID=Large:20270104T090000\r\nEND:VEVENT\r\n" for n in range(2300))
    limit = ["prlimit", f"--data={128 << 20}"] if is_plain() else []
    r = subprocess.run([*limit, ROOST, "calendar", "import", ann.name, "Default", "-", "-C", dav_cluster.config],
                       input=f"BEGIN:VCALENDAR\r\n{zone}{events}END:VCALENDAR\r\n", text=True, capture_output=True, timeout=120, check=False)
    assert r.returncode == 1 and "256 MiB with their time zones" in r.stderr, r.stderr
    assert ann.members(ann.calendar) == []


def test_an_import_respects_the_quota(dav_cluster, command, ann):
    dav_cluster.admin(f"SETQUOTA user/{ann.name} (STORAGE 20)")
    text = dav.card(uid="small") + dav.card(uid="large", note="x" * 30000)
    report = command("addressbook", "import", ann.name, "Default", "-", "--json", text=text, status=1)
    assert (report["added"], [(r["uid"], "quota" in r["reason"].lower()) for r in report["refusals"]]) == (1, [("large", True)])


@pytest.mark.smoke
def test_a_resent_call_gives_the_first_answer(dav_cluster, ann):
    def send(head, data=b""):
        text = json.dumps({"user": ann.name, "userId": ann.mail.account, "peer": "", "accountId": ann.mail.account, "root": f"user.{ann.name}",
                           "method": "Roost/manage", "time": 0, "number": 1, **head})
        return link.cmd(f"XJMAP CALL {{{len(text)}+}}\r\n{text} ~{{{len(data)}+}}\r\n".encode() + data)

    def twice(action, data=b"", **arguments):
        head = {"lane": os.urandom(16).hex(), "arguments": {"action": action, "kind": "calendar", "id": "work", **arguments}}
        first, second = (json.loads(send({**head, "attempt": attempt}, data)[0][-1]) for attempt in (0, 1))
        assert first == second and "type" not in first
        return first
    with contextlib.closing(Raw(dav_cluster.members["backenda1"].imap).login("admin")) as link:
        twice("create")
        for outcome in "added", "replaced":
            data = dav.event(uid="one", summary=outcome).encode()
            assert twice("import", len(data).to_bytes(4, "little") + data)["results"] == [outcome]
        assert twice("feed", change="renew")["feed"]
        twice("delete")
        assert "[NOPERM]" in send({"method": "Mailbox/get", "arguments": {}, "attempt": 0, "lane": "0" * 32})[1]


def test_users_share_and_publish(own, ann, bob):
    route, path = "/account/calendars/work", ann.calendars + "work/"
    own.post("/account/calendars", {"id": "work", "name": "Work"})
    own.refused(409, "POST", "/account/calendars", {"id": "work"})
    own.refused(404, "PATCH", "/account/calendars/other", {"name": "x"})
    own.put(f"{route}/shares/{bob.name}", {"access": "write"})
    bob.add(dav.event(summary="From Bob"), path)
    own.put(f"{route}/shares/{bob.name}", {"access": "read"})
    assert bob.put(path + "new.ics", dav.event()).status == 403

    def fetch(feed):
        return ann.get(urllib.parse.urlsplit(feed).path, authorization=None)
    first = own.put(route + "/feed")["feed"]
    assert "From Bob" in fetch(first).text
    work = own.items("/account/calendars")[1]
    assert (work["shares"], work["feed"]) == ([{"with": bob.name, "access": "read"}], first)
    second = own.put(route + "/feed", {"renew": True})["feed"]
    assert (fetch(first).status, fetch(second).status) == (404, 200)
    own.delete(route + "/feed")
    own.delete(f"{route}/shares/{bob.name}")
    assert fetch(second).status == 404 and bob.request("PROPFIND", path, depth=0).status in (403, 404)


def test_files_in_the_api(admin, own, ann):
    photo = dav.card("PHOTO;ENCODING=b;TYPE=JPEG:" + "QUJD" * 300000)  # more than http_max_body
    target = PREFIX + "/account/address-books/Default/import"
    assert exchange(own.address, "POST", target, None, {"Content-Length": str(len(photo))}).status == 401
    assert exchange(own.address, "POST", target, None, {**own.headers, "Content-Length": str(65 << 20)}).status == 413
    assert own.request("POST", target.removeprefix(PREFIX), photo.encode(), {"Content-Type": "text/vcard"}).json == {**NOTHING, "added": 1}
    r = admin.request("POST", f"/users/{ann.name}/address-books/Default/export")
    assert (r.body.decode(), r.headers["Content-Disposition"]) == (photo, "attachment")

    route, key = f"/users/{ann.name}/calendars/Default/import", {**ICS, "Idempotency-Key": "one"}
    assert admin.request("POST", route, dav.event(dtstart="soon").encode(), key).json["refused"] == 1
    assert "different request" in admin.request("POST", route, dav.event().encode(), key).json["detail"]
    assert admin.request("POST", route, b"\xff\0", ICS).status == 422
    wait_for(lambda: {"exportAddressBook", "importCalendar"} <= {entry["operation"] for entry in admin.get("/audit", q=ann.name)["items"]}, "they are audited")


@pytest.mark.slow
def test_unread_exports_are_limited():
    m = JmapCluster({"backenda": ["backenda1"]}, max_inflight="32M", maxmessagesize="8M").start()
    try:
        user = m.new_user("backenda")
        own = Api(f"127.0.0.1:{m.front.http}", basic(user.name, PASSWORD))
        for _ in range(2):
            photo = dav.card("PHOTO;ENCODING=b;TYPE=JPEG:" + "QUJD" * 1_000_000)
            assert own.request("POST", "/account/address-books/Default/import", photo.encode(), {"Content-Type": "text/vcard"}).json["added"] == 1
        route, statuses = "/account/address-books/Default/export", []
        with contextlib.ExitStack() as clients:
            while len(statuses) < 12 and "503" not in statuses:
                c = clients.enter_context(contextlib.closing(Raw(m.front.http)))
                c.send(f"POST {PREFIX}{route} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nAuthorization: {own.headers['Authorization']}\r\n\r\n")
                statuses.append(c.line().split()[1])
            assert statuses[0] == "200" and statuses[-1] == "503"
            assert own.get("/account"), "small responses are still sent"
        wait_for(lambda: len(own.request("POST", route).body) > 8_000_000, "the memory is free again")
    finally:
        m.stop()


def test_a_token_that_only_reads_gets_no_feed(dav_cluster, admin, ann):
    admin.put(f"/users/{ann.name}/calendars/Default/feed")
    reader = admin.with_token("calendars:read")
    assert "feed" not in reader.items(f"/users/{ann.name}/calendars")[0]


def test_rooms(dav_cluster, command, admin, ann):
    def rooms():
        return [user["name"] for user in command("user", "search", "--rooms", hall, "--json")["users"]]
    hall = f"hall-of-{ann.name}"
    assert "is not a room" in command("user", "create", ann.name, "--room", status=1)
    command("user", "create", hall, "--room")
    (room,) = admin.items("/users", rooms=True, q=hall)
    assert rooms() == [hall] and room["room"]
    assert ann.mail.call("Principal/get", ids=[room["id"]])["list"][0]["type"] == "location"
    admin.patch(f"/users/{hall}", {"room": False})
    assert rooms() == []

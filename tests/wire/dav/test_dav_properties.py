"""PROPFIND, PROPPATCH, MKCOL and MKCALENDAR."""
import pytest

import dav
from dav import NAMESPACES, Multistatus, card, document, event, task

ZONE = dav.calendar(dav.content_lines("BEGIN:VTIMEZONE", "TZID:East", "BEGIN:STANDARD", "DTSTART:19700101T000000", "TZOFFSETFROM:+1000",
                                      "TZOFFSETTO:+1000", "END:STANDARD", "END:VTIMEZONE"))
TASKS_ONLY = '<C:supported-calendar-component-set><C:comp name="VTODO"/></C:supported-calendar-component-set>'


def components(user, path):
    return [comp.get("name") for comp in user.propfind(path, "C:supported-calendar-component-set").only.found["C:supported-calendar-component-set"]]


def privileges(user, path):
    return set(user.propfind(path, "D:current-user-privilege-set").only.names("D:current-user-privilege-set")) - {"D:privilege"}


def creation(root, properties):
    return document(root, f"<D:set><D:prop>{properties}</D:prop></D:set>")


def test_homes_list_their_collections(ann):
    found = ann.propfind(ann.calendars, "D:resourcetype", "D:displayname", "D:owner", "D:supported-report-set", "CS:getctag", "D:sync-token", depth=1)
    assert {href: entry.names("D:resourcetype")[1:] for href, entry in found.items()} == {
        ann.calendars: [], ann.calendar: ["C:calendar"], ann.inbox: ["C:schedule-inbox"], ann.outbox: ["C:schedule-outbox"]}
    entry = found[ann.calendar]
    assert entry["D:displayname"] and entry["CS:getctag"] and entry.hrefs("D:owner") == [ann.principal]
    assert entry["D:sync-token"] == ann.sync(ann.calendar).token
    assert {"D:sync-collection", "C:calendar-query", "C:calendar-multiget", "C:free-busy-query"} < set(entry.names("D:supported-report-set"))
    assert found[ann.calendars].statuses["D:sync-token"] == 404
    book = ann.propfind(ann.addressbooks, "D:resourcetype", "A:supported-address-data", "A:max-resource-size", "C:max-instances", depth=1)[ann.addressbook]
    assert "A:addressbook" in book.names("D:resourcetype") and int(book["A:max-resource-size"]) == 4 << 20 and book.statuses["C:max-instances"] == 404
    assert [kind.get("version") for kind in book.found["A:supported-address-data"]] == ["3.0", "4.0"]
    assert {"D:all", "D:write", "D:bind", "C:read-free-busy"} < privileges(ann, ann.calendar)
    assert "C:schedule-deliver" in privileges(ann, ann.inbox) and "C:schedule-send" in privileges(ann, ann.outbox)
    tree = ann.propfind(ann.inbox, "D:supported-privilege-set").only.found["D:supported-privilege-set"]
    assert len(tree) == 1 and tree.find("*/*/*/D:privilege/D:bind", NAMESPACES) is not None


def test_resources_have_the_properties_of_their_get(ann):
    path = ann.addressbook + dav.quote("a b%@é&.vcf")
    assert ann.put(path, card()).status == 201
    got = ann.get(path)
    for entry in (ann.propfind(path).only, ann.propfind(ann.addressbook, depth="infinity")[path]):
        assert (entry["D:getetag"], entry["D:getcontenttype"], int(entry["D:getcontentlength"])) == (got.etag, got.fields["content-type"], len(got.body))
        assert entry["D:getlastmodified"].endswith(" GMT") and entry.names("D:resourcetype") == []
    assert ann.proppatch(path, "<D:getetag>x</D:getetag><IC:note>x</IC:note>").statuses == {"D:getetag": 403, "IC:note": 403}
    assert ann.request("PROPFIND", ann.addressbook + "missing.vcf", depth=0).status == 404


def test_forms_of_propfind(ann):
    path = ann.make_calendar("Tasks", TASKS_ONLY + "<IC:calendar-order>2</IC:calendar-order>")
    everything = Multistatus(ann.request("PROPFIND", path, depth=0)).only
    assert everything["IC:calendar-order"] == "2" and everything["D:displayname"] == "Tasks" and "C:supported-calendar-component-set" not in everything
    names = Multistatus(ann.request("PROPFIND", path, document("D:propfind", "<D:propname/>"), depth=0)).only
    assert names["IC:calendar-order"] == names["D:sync-token"] == ""
    assert ann.propfind(path, "D:displayname", "IC:none", prefer="return=minimal").only.statuses == {"D:displayname": 200}
    assert path in (members := ann.propfind(ann.calendars, "D:displayname", depth=1, prefer="depth-noroot")) and ann.calendars not in members
    assert ann.request("PROPFIND", ann.calendars, depth="infinity").refusal == (403, "D:propfind-finite-depth")
    for body in ("<a", document("D:other"), document("D:propfind", dav.prop(*(f"IC:p{n}" for n in range(201)))),
                 document("D:propfind", dav.prop(f"<D:owner>{'<D:x/>' * 1000}</D:owner>"))):
        assert ann.request("PROPFIND", path, body, depth=0).status == 400
    assert ann.request("PROPFIND", path, depth=2).status == 400


def test_proppatch_stores_text_and_xml(ann):
    before = ann.propfind(ann.calendar, "CS:getctag").only["CS:getctag"]
    changed = ann.proppatch(ann.calendar, '<D:displayname>R&amp;D &lt;é&gt;</D:displayname><x xmlns="urn:x">a<y z="1">b</y></x><IC:empty/>'
                            f"<C:schedule-calendar-transp><C:transparent/></C:schedule-calendar-transp><C:calendar-timezone>{ZONE}</C:calendar-timezone>")
    assert set(changed.statuses.values()) == {200}
    entry = ann.propfind(ann.calendar, "D:displayname", "{urn:x}x", "IC:empty", "C:schedule-calendar-transp", "C:calendar-timezone", "CS:getctag").only
    assert entry["D:displayname"] == "R&D <é>" and entry["IC:empty"] == "" and entry["CS:getctag"] != before
    assert entry["{urn:x}x"] == "a" and entry.found["{urn:x}x"].find("{urn:x}y").attrib == {"z": "1"}
    assert entry.names("C:schedule-calendar-transp") == ["C:transparent"] and "TZID:East" in entry["C:calendar-timezone"]
    ann.proppatch(ann.calendar, "<IC:brief>1</IC:brief>", remove=["{urn:x}x", "IC:brief", "IC:never", "C:schedule-calendar-transp"])
    entry = ann.propfind(ann.calendar, "{urn:x}x", "IC:brief", "C:schedule-calendar-transp").only
    assert list(entry.found) == ["C:schedule-calendar-transp"] and entry.names("C:schedule-calendar-transp") == ["C:opaque"]
    ann.proppatch(ann.calendar, f'<IC:list><all xmlns="urn:{"x" * 200}">{"<i/>" * 1000}<j xmlns=""/></all></IC:list>')
    (stored,) = ann.propfind(ann.calendar, "IC:list").only.found["IC:list"]
    assert [child.tag for child in stored] == [f"{{urn:{'x' * 200}}}i"] * 1000 + ["j"]
    ann.proppatch(ann.calendars, "<C:default-alarm-vevent-date>BEGIN:VALARM</C:default-alarm-vevent-date>")
    assert ann.propfind(ann.calendars, "C:default-alarm-vevent-date").only["C:default-alarm-vevent-date"] == "BEGIN:VALARM"


def test_proppatch_changes_everything_or_nothing(ann):
    for bad, status in [("<CS:getctag>1</CS:getctag>", 403), ("<D:resourcetype/>", 403), (TASKS_ONLY, 403), ("<D:owner/>", 403),
                        ("<C:calendar-timezone>Berlin</C:calendar-timezone>", 403), ("<D:displayname><D:href/></D:displayname>", 409),
                        ("<C:schedule-calendar-transp>yes</C:schedule-calendar-transp>", 409), (f"<IC:big>{'x' * 70000}</IC:big>", 507),
                        ("".join(f"<IC:p{n}/>" for n in range(101)), 507), ("".join(f"<IC:p{n}>{'x' * 60000}</IC:p{n}>" for n in range(5)), 507)]:
        statuses = ann.proppatch(ann.calendar, "<IC:calendar-color>#FF0000</IC:calendar-color>" + bad).statuses
        assert statuses["IC:calendar-color"] == 424 and set(statuses.values()) == {424, status}, bad[:80]
    assert "IC:calendar-color" not in ann.propfind(ann.calendar).only
    for body in ("", document("D:propertyupdate"), document("D:propfind")):
        assert ann.request("PROPPATCH", ann.calendar, body).status == 400


def test_guests_have_their_own_properties(dav_cluster, ann, bob):
    path = ann.make_calendar("Work", "<D:displayname>Work</D:displayname><IC:calendar-color>#111111</IC:calendar-color>")
    ann.proppatch(ann.calendars, "<IC:secret>1</IC:secret>")
    change = document("D:propertyupdate", "<D:set><D:prop><D:displayname>Mine</D:displayname></D:prop></D:set>")
    assert bob.request("PROPFIND", path, depth=0).status == bob.request("PROPPATCH", path, change).status == 404
    assert bob.request("PROPPATCH", ann.calendars, change).status == 403
    assert bob.members(ann.calendars) == [] and "IC:secret" not in bob.propfind(ann.calendars).only
    dav.grant(dav_cluster, path, bob.name, "lr9")
    assert bob.members(ann.calendars) == [path]
    assert bob.proppatch(bob.guest_path(path), "<D:displayname>Ann's</D:displayname>").statuses == {"D:displayname": 200}
    entry = bob.propfind(bob.guest_path(path), "D:displayname", "IC:calendar-color", "D:owner", "D:acl", "D:quota-used-bytes")[bob.guest_path(path)]
    assert (entry["D:displayname"], entry["IC:calendar-color"], entry.hrefs("D:owner")) == ("Ann's", "#111111", [ann.principal])
    assert (entry.statuses["D:acl"], entry.statuses["D:quota-used-bytes"]) == (403, 404)
    assert privileges(bob, path) == {"D:read", "D:read-current-user-privilege-set", "C:read-free-busy"}
    entry = ann.propfind(path, "D:displayname", "D:acl").only
    assert entry["D:displayname"] == "Work" and entry.hrefs("D:acl") == [ann.principal, bob.principal]
    assert bob.request("MKCALENDAR", ann.calendars + "Intruder/").status in (403, 404)
    assert ann.calendars + "Intruder/" not in ann.members(ann.calendars)


def test_quota_is_that_of_the_root(dav_cluster, ann):
    ann.add(event())
    assert "D:quota-available-bytes" not in ann.propfind(ann.calendar, "D:quota-available-bytes").only
    dav_cluster.admin(f'SETQUOTA "user/{ann.name}" (STORAGE 100)')
    entry = ann.propfind(ann.calendars, "D:quota-available-bytes", "D:quota-used-bytes").only
    assert int(entry["D:quota-used-bytes"]) == 102400 - int(entry["D:quota-available-bytes"]) > 0


def test_the_default_calendar_can_be_chosen(ann):
    name = "C:schedule-default-calendar-URL"

    def choose(path, on=ann.inbox):
        return ann.proppatch(on, f"<{name}><D:href>{path}</D:href></{name}>").statuses[name]

    def default():
        return ann.propfind(ann.inbox, name).only.hrefs(name)
    work, tasks = ann.make_calendar("Büro & Co"), ann.make_calendar("Tasks", TASKS_ONLY)
    assert default() == [ann.calendar]
    assert {choose(path) for path in (tasks, ann.inbox, ann.addressbook, ann.calendars + "None/", "nonsense")} == {choose(work, on=work)} == {403}
    assert choose(work) == 200 and default() == [work]
    assert "C:schedule-default-calendar" not in ann.propfind(ann.calendars).only
    ann.proppatch(ann.inbox, remove=[name])
    assert default() == [ann.calendar]


def test_collections_are_created_with_their_properties(ann):
    tasks = ann.make_calendar("Tasks", TASKS_ONLY + "<D:displayname>Chores</D:displayname>")
    assert components(ann, tasks) == ["VTODO"] and {"VEVENT", "VTODO"} < set(components(ann, ann.make_calendar("Any")))
    assert ann.propfind(tasks, "D:displayname").only["D:displayname"] == "Chores"
    ann.add(task(), tasks)
    assert ann.put(tasks + "a.ics", event()).refusal == (403, "C:supported-calendar-component")
    book = ann.make_addressbook("Club", "<A:addressbook-description>Members</A:addressbook-description>")
    assert ann.propfind(book, "A:addressbook-description").only["A:addressbook-description"] == "Members"
    for home, kind in ((ann.calendars, "C:calendar"), (ann.addressbooks, "A:addressbook")):
        assert (r := ann.request("MKCOL", home + "Plain")).status == 201 and r.fields["cache-control"] == "no-cache"
        assert kind in ann.propfind(home + "Plain/", "D:resourcetype").only.names("D:resourcetype")


def test_refused_collections_are_not_created(ann):
    new = ann.calendars + "New/"
    for method, path, body, status in [
            ("MKCALENDAR", ann.calendar, "", 405), ("MKCOL", ann.inbox, "", 405), ("MKCOL", ann.calendars, "", 405),
            ("MKCALENDAR", ann.calendar + "Inner/", "", 403), ("MKCOL", new + "Inner/", "", 409), ("MKCALENDAR", ann.addressbooks + "New/", "", 403),
            ("MKCOL", new, "text", 415), ("MKCOL", new, document("D:other"), 415), ("MKCALENDAR", new, "<a", 400),
            ("MKCOL", new, creation("D:mkcol", "<D:resourcetype><D:collection/><A:addressbook/></D:resourcetype>"), 403),
            ("MKCALENDAR", new, creation("C:mkcalendar", TASKS_ONLY.replace("VTODO", "VCARD")), 403),
            ("MKCALENDAR", new, creation("C:mkcalendar", "<D:displayname>New</D:displayname><D:getetag>1</D:getetag>"), 403)]:
        assert ann.request(method, path, body).status == status, (method, path, body)
    assert sorted(ann.members(ann.calendars)) == [ann.calendar, ann.inbox, ann.outbox] and ann.members(ann.addressbooks) == [ann.addressbook]


@pytest.mark.smoke
def test_resent_calls_take_effect_once(dav_cluster, ann):
    master, path = dav_cluster.members["backenda1"], ann.calendars + "Once/"
    assert [r.status for r in dav.send_twice(master, ann, "MKCALENDAR", path)] == [201, 201]
    assert [r.status for r in dav.send_twice(master, ann, "MKCALENDAR", path)] == [405, 405]
    change = document("D:propertyupdate", "<D:set><D:prop><D:displayname>First</D:displayname></D:prop></D:set>")
    with dav.attempts(master, ann) as send:
        send("PROPPATCH", path, change)
        ann.proppatch(path, "<D:displayname>Second</D:displayname>")
        assert Multistatus(send("PROPPATCH", path, change)).only.statuses == {"D:displayname": 200}
    assert ann.propfind(path, "D:displayname").only["D:displayname"] == "Second"

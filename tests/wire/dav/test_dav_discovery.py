"""Discovery and principals, which the frontend serves itself."""
import contextlib

import pytest

from dav import Client, Multistatus, administer, document, prop
from jmap import basic
from registry import connect, wait_for_copies
from roost import wait_for

SEARCH, TOKENS = "D:principal-property-search", "CS:calendarserver-principal-search"


def term(name, text):
    return f"<D:property-search>{prop(name)}<D:match>{text}</D:match></D:property-search>"


def find(user, *terms, attributes=""):
    return list(Multistatus(user.request("REPORT", "/dav/principals/", document(SEARCH, "".join(terms) + prop("D:displayname"), attributes), depth=0)))


def add_group(cluster, *members):
    name = "team-" + members[0].name
    administer(cluster, "group", "create", name)
    administer(cluster, "group", "add", name, *(member.name for member in members))
    return name, f"/dav/principals/group/{name}/"


def test_a_client_finds_the_homes(ann):
    """RFC 6764 sections 5 and 6, and RFC 5397."""
    for path in "/.well-known/caldav", "/.well-known/carddav/":
        for method in "GET", "PROPFIND", "OPTIONS":
            r = ann.request(method, path, authorization=None)
            assert (r.status, r.fields["location"]) == (307, "/dav/")
    for path in "/", "/dav", "/dav/", "/dav/calendars", "/dav/addressbooks/", "/dav/principals/", "/dav/calendars/user/", ann.principal:
        assert ann.propfind(path, "D:current-user-principal").only.hrefs("D:current-user-principal") == [ann.principal]
        r = ann.request("PROPFIND", path, authorization=None)
        assert r.status == 401 and r.fields["www-authenticate"].startswith("Basic ")
    expected = {"D:principal-URL": [ann.principal], "C:calendar-home-set": [ann.calendars], "A:addressbook-home-set": [ann.addressbooks],
                "C:schedule-inbox-URL": [ann.inbox], "C:schedule-outbox-URL": [ann.outbox], "C:calendar-user-address-set": [ann.mailto],
                "D:group-membership": [], "CS:calendar-proxy-read-for": [], "CS:calendar-proxy-write-for": [], "D:principal-collection-set": ["/dav/principals/"]}
    me = ann.propfind(ann.principal[:-1], *expected, "D:resourcetype", "D:supported-report-set", "C:calendar-user-type", "D:getetag")[ann.principal]
    assert {name: me.hrefs(name) for name in expected} == expected and me.statuses["D:getetag"] == 404
    assert "D:principal" in me.names("D:resourcetype") and SEARCH in me.names("D:supported-report-set") and me["C:calendar-user-type"] == "INDIVIDUAL"
    assert "D:getetag" not in ann.propfind(ann.principal, "D:displayname", "D:getetag", prefer="return=minimal").only.statuses
    assert ann.get("/dav/").status == 200 and ann.get("/").fields["location"] == "/account/"


def test_options_need_no_login(ann):
    for path in "/", "/dav/", ann.calendar:
        r = ann.request("OPTIONS", path, authorization=None)
        assert r.status == 200 and {"1", "calendar-access", "calendar-auto-schedule", "addressbook"} <= set(r.fields["dav"].split(", "))
        assert "PROPFIND" in r.fields["allow"] and ("MKCALENDAR" in r.fields["allow"]) == (path == ann.calendar)
    for method, path in ("LOCK", ann.calendar), ("propfind", ann.calendar), ("DELETE", ann.principal):
        r = ann.request(method, path)
        assert r.status == 405 and "PROPFIND" in r.fields["allow"]


def test_browsing(ann):
    assert ann.members("/") == ["/dav/"] and ann.members("/dav/") == ["/dav/addressbooks/", "/dav/calendars/", "/dav/principals/"]
    assert ann.members("/dav/calendars/") == ["/dav/calendars/user/"] and ann.members("/dav/calendars/user/") == [ann.calendars]
    assert ann.members("/dav/addressbooks/user/") == [ann.addressbooks] and ann.members("/dav/principals/user/") == [ann.principal]
    read, write = ann.members(ann.principal)
    proxies = ann.propfind(write, "D:resourcetype", "D:group-member-set").only
    assert read.endswith("/calendar-proxy-read/") and "CS:calendar-proxy-write" in proxies.names("D:resourcetype") and proxies.hrefs("D:group-member-set") == []
    assert ann.request("PROPPATCH", write, document("D:propertyupdate")).status == 403
    assert Multistatus(ann.request("PROPFIND", ann.principal, depth=0)).only["D:displayname"] == ann.name


def test_names_addresses_and_rooms(dav_cluster, ann, bob):
    own, everywhere = f"a&b-{ann.name}@example.org", f"all-{ann.name}"
    administer(dav_cluster, "alias", "add", everywhere, ann.name)
    with contextlib.closing(connect(dav_cluster)) as registry:
        account = registry.account(ann.name)["id"]
        for prefix in "alias/", f"alias-of/{account}/":  # strict_accounts refuses the name, but an older site may have it
            registry.put(prefix + own, registry.get(prefix + everywhere))
        key = "account/" + account
        registry.put(key, {**registry.get(key), "display_name": "Änn <A>"})
    wait_for_copies(dav_cluster)
    names = "D:displayname", "C:calendar-user-address-set", "CS:email-address-set", "C:calendar-user-type", "D:group-membership"
    mine, seen = (user.propfind(ann.principal, *names).only for user in (ann, bob))
    assert mine.hrefs("C:calendar-user-address-set") == [ann.mailto, f"mailto:{own}", f"mailto:{everywhere}@example.org"]
    assert mine["D:displayname"] == "Änn <A>" and len(mine.names("CS:email-address-set")) == 3
    assert (seen["D:displayname"], seen.hrefs("C:calendar-user-address-set"), seen["C:calendar-user-type"]) == (ann.name, [ann.mailto], "INDIVIDUAL")
    assert seen.statuses["D:group-membership"] == 403
    assert find(bob, term("CS:email-address-set", f"{everywhere}@example.org")) == [ann.principal]
    assert find(bob, term("D:displayname", "Änn")) == [] and find(ann, term("D:displayname", "änn")) == [ann.principal]
    administer(dav_cluster, "user", "set", ann.name, "--room")
    wait_for_copies(dav_cluster)
    room = bob.propfind(ann.principal, *names).only
    assert (room["D:displayname"], room["C:calendar-user-type"]) == ("Änn <A>", "ROOM")
    wait_for(lambda: find(bob, term("D:displayname", "Änn")) == [ann.principal], "the room is found")


def test_an_unlisted_user_is_found_only_by_a_complete_name(ann, bob):
    for name, text in ("D:displayname", bob.name), ("C:calendar-user-address-set", bob.mailto), ("CS:email-address-set", bob.address.upper()):
        assert find(ann, term(name, text)) == [bob.principal]
    people = 'type="INDIVIDUAL"'  # Other tests leave rooms.
    assert find(ann, term("D:displayname", "u"), attributes=people) == find(ann, attributes=people) == [ann.principal]
    assert find(ann, term("CS:email-address-set", f"{bob.name}@example.net")) == find(ann, term("D:getetag", bob.name)) == []
    both = term("D:displayname", bob.name), term("C:calendar-user-type", "ROOM")
    assert find(ann, *both) == [] and find(ann, *both, attributes=f'test="anyof" {people}') == [bob.principal]
    assert list(ann.report("/dav/principals/", TOKENS, f"<CS:search-token>{bob.address}</CS:search-token>{prop('D:displayname')}", 0)) == [bob.principal]
    r = ann.request("REPORT", "/dav/principals/", document("D:principal-search-property-set"), depth=0)
    assert r.status == 200 and r.xml.find(".//{DAV:}displayname") is not None


def test_groups_and_expansion(dav_cluster, ann, bob):
    name, href = add_group(dav_cluster, ann, bob)
    assert ann.propfind(ann.principal, "D:group-membership").only.hrefs("D:group-membership") == ann.members("/dav/principals/group/") == [href]
    group = ann.propfind(href, "C:calendar-user-type", "D:group-member-set", "C:calendar-home-set").only
    assert group.statuses == {"C:calendar-user-type": 200, "D:group-member-set": 403, "C:calendar-home-set": 404}
    assert list(ann.report("/dav/principals/", "D:principal-match", "<D:self/>" + prop("D:displayname"), 0)) == [ann.principal, href]
    assert find(ann, term("D:displayname", name)) == [href]
    expanded = ann.report(ann.principal, "D:expand-property", '<D:property name="group-membership"><D:property name="displayname"/></D:property>'
                          '<D:property name="x" namespace="urn:&quot;x"/>', 0).only
    assert expanded.hrefs("D:group-membership") == [href] and expanded.found["D:group-membership"].findtext(".//{DAV:}displayname") == name
    assert expanded.statuses['{urn:"x}x'] == 404


@pytest.mark.parametrize("method, path, body, depth, refusal", [
    ("PROPFIND", "/dav/", "", "infinity", (403, "D:propfind-finite-depth")),
    ("PROPFIND", "/dav/", "", "2", (400, None)),
    ("PROPFIND", "/dav/", "<a", 0, (400, None)),
    ("PROPFIND", "/dav/", '<!DOCTYPE a><propfind xmlns="DAV:"/>', 0, (400, None)),
    ("PROPFIND", "/dav/", document("D:prop"), 0, (400, None)),
    ("PROPFIND", "/dav/other/", "", 0, (404, None)),
    ("PROPFIND", "/dav/principals/user/nobody/", "", 0, (404, None)),
    ("PROPFIND", "/dav/principals/user/%00%ff/", "", 0, (404, None)),
    ("PROPFIND", "/dav/principals/group/nothing/", "", 0, (404, None)),
    ("PROPFIND", "/dav/calendars/user/nobody/", "", 0, (404, None)),
    ("REPORT", "/dav/", "", 0, (400, None)),
    ("REPORT", "/dav/", document("D:sync-collection"), 0, (403, "D:supported-report")),
    ("REPORT", "/dav/", document(SEARCH, term("D:displayname", "x") * 17), 0, (400, None)),
    ("REPORT", "/dav/", document("D:expand-property", '<D:property name="a&gt;"/>'), 0, (400, None)),
    ("REPORT", "/dav/", document("D:expand-property", '<D:property name="a"/>' * 5001), 0, (507, "D:number-of-matches-within-limits")),
], ids=lambda value: str(value)[-25:])
def test_bad_requests(reader, method, path, body, depth, refusal):
    assert reader.request(method, path, body, depth=depth).refusal == refusal


@pytest.fixture(scope="module")
def reader(dav_cluster):
    with contextlib.closing(Client(dav_cluster.front, dav_cluster.new_user().name)) as client:
        yield client


def test_application_passwords(dav_cluster, ann):
    for protocols, status in ("dav", 207), ("imap,jmap", 401):
        password = administer(dav_cluster, "user", "app-password", "add", ann.name, str(status), "--protocols", protocols).split()[0]
        assert ann.request("PROPFIND", ann.principal, authorization=basic(ann.name, password)).status == status
        assert (ann.get("/jmap/session", authorization=basic(ann.name, password)).status == 200) == (status == 401)

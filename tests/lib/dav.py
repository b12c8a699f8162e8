"""A CalDAV and CardDAV client, and builders of events and cards. The fixtures `dav_cluster`, `new_dav_user`, `ann` (on backenda) and `bob` (on
backendb) are available in all tests. The cluster is that of jmap.py, whose users have addresses at example.org.

XML names are written with the prefixes of NAMESPACES, as in "D:getetag", or as "{namespace}name"."""
import contextlib
import functools
import itertools
import json
import mmap
import os
import re
import time
import urllib.parse
import uuid
from xml.etree import ElementTree

import pytest

import jmap
from roost import ROOST, Raw
from tools import run

NAMESPACES = {"D": "DAV:", "C": "urn:ietf:params:xml:ns:caldav", "A": "urn:ietf:params:xml:ns:carddav", "CS": "http://calendarserver.org/ns/",
              "IC": "http://apple.com/ns/ical/"}
XMLNS = " ".join(f'xmlns:{prefix}="{uri}"' for prefix, uri in NAMESPACES.items())
XML, CALENDAR, VCARD = "application/xml; charset=utf-8", "text/calendar; charset=utf-8", "text/vcard; charset=utf-8"


def quote(segment):
    return urllib.parse.quote(segment, safe="@")


def name_of(element):
    uri, _, name = element.tag[1:].partition("}")
    return next((f"{prefix}:{name}" for prefix, known in NAMESPACES.items() if known == uri), element.tag)


def document(root, content="", attributes=""):
    return f'<?xml version="1.0" encoding="utf-8"?><{root} {XMLNS} {attributes}>{content}</{root}>'


def prop(*names):
    """A D:prop element. A name that begins with "<" is complete XML."""
    def element(name):
        uri, _, local = name[1:].partition("}")
        return name if name[0] == "<" else f'<{local} xmlns="{uri}"/>' if name[0] == "{" else f"<{name}/>"
    return f"<D:prop>{''.join(map(element, names))}</D:prop>"


def status_of(element):
    return int(element.findtext("D:status", "- 0", NAMESPACES).split()[1]) or None


class Entry:
    """One D:response. entry[NAME] is the text of a property that was found, and .found has its element. .statuses has the status of each
    property. .status is that of the response itself, or None."""

    def __init__(self, element):
        self.element, self.href, self.status = element, element.findtext("D:href", None, NAMESPACES), status_of(element)
        self.statuses, self.found = {}, {}
        for propstat in element.findall("D:propstat", NAMESPACES):
            for child in propstat.find("D:prop", NAMESPACES):
                self.statuses[name_of(child)] = status_of(propstat)
                if status_of(propstat) == 200:
                    self.found[name_of(child)] = child

    def __getitem__(self, name):
        return self.found[name].text or ""

    def __contains__(self, name):
        return name in self.found

    def __repr__(self):
        return ElementTree.tostring(self.element, "unicode")

    def hrefs(self, name):
        return [href.text for href in self.found[name].iter("{DAV:}href")]

    def names(self, name):
        """The names of all elements within a property."""
        return [name_of(element) for element in self.found[name].iter()][1:]


class Multistatus(dict):
    """The Entry of each href, in their order. .token is the sync token, or None."""

    def __init__(self, response):
        assert response.status == 207, response
        self.root = response.xml
        entries = [Entry(element) for element in self.root.findall("D:response", NAMESPACES)]
        super().__init__((entry.href, entry) for entry in entries)
        assert len(self) == len(entries), "an href is repeated"
        self.token = self.root.findtext("D:sync-token", None, NAMESPACES)

    @property
    def only(self):
        (entry,) = self.values()
        return entry


class Response(jmap.Response):
    """.status, .fields with names in lower case, and .body."""

    @property
    def text(self):
        return self.body.decode()

    @property
    def etag(self):
        return self.fields.get("etag")

    @property
    def xml(self):
        return ElementTree.fromstring(self.body)

    @property
    def refusal(self):
        """The status, and the condition of a D:error or None, as in (403, "C:valid-calendar-data")."""
        names = [name_of(child) for child in self.xml] if b"<D:error" in self.body[:200] else []
        return self.status, next((name for name in names if name[0] != "{" and name != "D:responsedescription"), None)


def content_lines(*lines):
    return "".join(line + "\r\n" for text in lines for line in text.splitlines())


def component(name, lines, properties):
    named = [f"{key.upper().replace('_', '-')}{'' if value.startswith(';') else ':'}{value}" for key, value in properties.items() if value is not None]
    return content_lines(f"BEGIN:{name}", *named, *lines, f"END:{name}")


def calendar(*components, method=None):
    return component("VCALENDAR", components, {"version": "2.0", "prodid": "-//Roost//Tests//EN", "method": method})


def vevent(*lines, **properties):
    """A VEVENT with further content LINES. A property is written as in dtstart=";VALUE=DATE:20270104" or recurrence_id="20270104T090000Z", and
    None omits it."""
    return component("VEVENT", lines, {"uid": str(uuid.uuid4()), "dtstamp": "20261201T080000Z", "dtstart": "20270104T090000Z",
                                       "dtend": "20270104T100000Z", "summary": "Meeting", **properties})


def event(*lines, **properties):
    """A calendar with one vevent()."""
    return calendar(vevent(*lines, **properties))


def task(*lines, **properties):
    return calendar(component("VTODO", lines, {"uid": str(uuid.uuid4()), "dtstamp": "20261201T080000Z", "summary": "Chore", **properties}))


def card(*lines, **properties):
    return component("VCARD", lines, {"version": "3.0", "uid": str(uuid.uuid4()), "fn": "Carol Clark", "n": "Clark;Carol;;;", **properties})


def unfold(text):
    """The content lines of an event or a card."""
    return re.sub(r"\r?\n[ \t]", "", text).splitlines()


def request_fields(body, fields):
    fields = {name.replace("_", "-").lower(): None if value is None else str(value) for name, value in fields.items()}
    guessed = VCARD if body.startswith(b"BEGIN:VCARD") else CALENDAR if body.startswith(b"BEGIN:") else XML
    return {"content-type": guessed, **fields} if body else fields


class Client:
    """One user at one frontend, with their .name, .address and .mailto. The paths .principal, .calendars and .addressbooks (the homes), .calendar
    and .addressbook (the defaults), .inbox and .outbox end with a slash. .mail is their jmap.Client, which also has IMAP and LMTP."""

    def __init__(self, frontend, name, authorization=None, timeout=45):
        require_calendars()
        self.name, self.mail = name, jmap.Client(frontend, name, authorization, timeout)
        self.address = name if "@" in name else f"{name}@example.org"
        self.mailto = f"mailto:{self.address}"
        self.principal, self.calendars, self.addressbooks = (f"/dav/{top}/user/{quote(name)}/" for top in ("principals", "calendars", "addressbooks"))
        self.calendar, self.inbox, self.outbox = (f"{self.calendars}{segment}/" for segment in ("Default", "Inbox", "Outbox"))
        self.addressbook = self.addressbooks + "Default/"

    def close(self):
        self.mail.close()

    def request(self, method, path, body=b"", **fields):
        """An underscore in the name of a field stands for a hyphen, and None omits the field. The Content-Type follows from BODY."""
        body = body.encode() if isinstance(body, str) else body
        fields = {name.title(): value for name, value in request_fields(body, fields).items()}
        return Response(*self.mail.http(method, path, body or None, fields))

    def get(self, path, **fields):
        return self.request("GET", path, **fields)

    def put(self, path, data, **fields):
        return self.request("PUT", path, data, **fields)

    def delete(self, path, **fields):
        return self.request("DELETE", path, **fields)

    def add(self, data, collection=None):
        """Store DATA under a new name, by default in the default collection of its kind. Returns its path."""
        is_card = data.startswith("BEGIN:VCARD")
        path = f"{collection or (self.addressbook if is_card else self.calendar)}{uuid.uuid4()}.{'vcf' if is_card else 'ics'}"
        r = self.put(path, data, if_none_match="*")
        assert r.status == 201, r
        return path

    def propfind(self, path, *names, depth=0, **fields):
        """A Multistatus. Without NAMES it asks for all properties."""
        return Multistatus(self.request("PROPFIND", path, document("D:propfind", prop(*names) if names else "<D:allprop/>"), depth=depth, **fields))

    def members(self, path):
        """The paths within a home or a collection."""
        return [href for href in self.propfind(path, "D:resourcetype", depth=1) if href != path]

    def proppatch(self, path, set="", remove=()):
        """The Entry. SET is XML, and REMOVE has names."""
        content = (f"<D:set><D:prop>{set}</D:prop></D:set>" if set else "") + (f"<D:remove>{prop(*remove)}</D:remove>" if remove else "")
        return Multistatus(self.request("PROPPATCH", path, document("D:propertyupdate", content))).only

    def report(self, path, root, content="", depth=1, **fields):
        """A Multistatus. ROOT is the name of the report, and CONTENT its XML."""
        return Multistatus(self.request("REPORT", path, document(root, content), depth=depth, **fields))

    def sync(self, path, token="", names=("D:getetag",), limit=None):
        limited = "" if limit is None else f"<D:limit><D:nresults>{limit}</D:nresults></D:limit>"
        return self.report(path, "D:sync-collection", f"<D:sync-token>{token}</D:sync-token><D:sync-level>1</D:sync-level>{limited}{prop(*names)}", 0)

    def make_calendar(self, segment, properties=""):
        """Returns its path. PROPERTIES is XML."""
        path = f"{self.calendars}{quote(segment)}/"
        r = self.request("MKCALENDAR", path, properties and document("C:mkcalendar", f"<D:set><D:prop>{properties}</D:prop></D:set>"))
        assert r.status == 201, r
        return path

    def make_addressbook(self, segment, properties=""):
        path, kind = f"{self.addressbooks}{quote(segment)}/", "<D:resourcetype><D:collection/><A:addressbook/></D:resourcetype>"
        r = self.request("MKCOL", path, document("D:mkcol", f"<D:set><D:prop>{kind}{properties}</D:prop></D:set>"))
        assert r.status == 201, r
        return path

    def guest_path(self, path):
        """Where another user's collection or resource at PATH appears in this user's home."""
        return re.sub(r"/user/([^/]+)/", lambda m: f"/user/{quote(self.name)}/{m[1]}.", path, count=1)


def busy_request(organizer, *attendees, method="REQUEST", **properties):
    return calendar(component("VFREEBUSY", [f"ATTENDEE:{address}" for address in attendees], {
        "uid": "question", "dtstamp": "20261201T080000Z", "dtstart": "20270104T000000Z", "dtend": "20270105T000000Z", "organizer": organizer, **properties}),
        method=method)


def busy_times(user, *attendees, organizer=None):
    """The status and the busy periods of each attendee."""
    r = user.request("POST", user.outbox, busy_request(organizer or user.mailto, *attendees))
    assert r.status == 200 and [href.text for href in r.xml.iterfind("C:response/C:recipient/D:href", NAMESPACES)] == list(attendees), r
    return [(answer.findtext("C:request-status", "", NAMESPACES)[:3],
             [line.rpartition(":")[2] for line in unfold(answer.findtext("C:calendar-data", "", NAMESPACES)) if line.startswith("FREEBUSY")]) for answer in r.xml]


def administer(cluster, *words):
    """The output of `roost WORDS`."""
    return run(*words, "-C", cluster.config)


def grant(cluster, path, identifier, rights):
    """Set an entry in the ACL of the existing collection at PATH, as the administrator. Reading needs "lr9", and writing "lrwiten9"."""
    _, _, kind, _, owner, segment, _ = map(urllib.parse.unquote, path.split("/"))
    owner, at, domain = owner.partition("@")
    cluster.admin(f'SETACL "user/{owner}/#{kind}/{segment}{at}{domain}" "{identifier}" "{rights}"')


def wire_target(path):
    """A struct dav_target as dav_head_write() has it, for a path with plain names in its owner's home."""
    kind, owner, segment, resource = re.fullmatch(r"/dav/(\w+)/user/([^/]+)/([^/]*)/?(.*)", path).groups()
    return {"level": bool(segment) + bool(resource), "isCalendar": kind == "calendars", "href": path.removesuffix(resource),
            "mailbox": f"user.{owner}.#{kind}.{segment}".rstrip("."), "resource": urllib.parse.unquote(resource), "isInGuestHome": False}


@contextlib.contextmanager
def attempts(member, user):
    """A function like USER.request() that sends the next attempt of one call straight to the master MEMBER, as a frontend does after a failover."""
    head = {"user": user.name, "userId": user.mail.account, "peer": "", "accountId": user.mail.account, "method": "Roost/dav",
            "time": int(time.time()), "number": 1, "lane": os.urandom(16).hex()}
    numbers = itertools.count()

    def send(method, path, body=b"", destination=None, **fields):
        body = body.encode() if isinstance(body, str) else body
        arguments = {"method": method, "target": wire_target(path), "fields": request_fields(body, fields), "origin": "http://127.0.0.1",
                     **({"destination": wire_target(destination)} if destination else {})}
        text = json.dumps({**head, "root": "user." + path.split("/")[4], "arguments": arguments, "attempt": next(numbers)})
        link.send(f"J XJMAP CALL {{{len(text)}+}}\r\n{text} ~{{{len(body)}+}}\r\n".encode() + body + b"\r\n")
        literals = {}
        while not (line := link.line()).startswith("J "):
            assert not line.startswith("* BYE"), line
            if size := re.search(r"\{(\d+)\}$", line):
                literals[line.split()[1]] = link.read(int(size[1]))
        assert line.startswith("J OK") and "status" in (result := json.loads(literals["XJMAP"])), (line, literals)
        return Response(result["status"], {name.lower(): value for name, value in result["fields"].items()}, literals.get("XJMAPDATA", b""))
    with contextlib.closing(Raw(member.imap).login("frontend")) as link:
        yield send


def send_twice(member, user, *request, **fields):
    """The Responses to two equal attempts()."""
    with attempts(member, user) as send:
        return send(*request, **fields), send(*request, **fields)


@functools.cache
def has_libical():
    with open(ROOST, "rb") as f, mmap.mmap(f.fileno(), 0, access=mmap.ACCESS_READ) as program:
        return program.find(b"icalrecur_iterator_new") >= 0


def require_calendars():
    if not has_libical():
        pytest.skip("needs a build with libical")


@pytest.fixture(scope="session")
def dav_cluster(jmap_cluster):
    """A jmap.JmapCluster: .front, .members["backenda1"] and ["backendb1"], .mta.mails(), .admin(IMAP command), and .config for `roost`."""
    require_calendars()
    return jmap_cluster


def create_user(cluster, server="backenda"):
    """The Client of a new user in any JmapCluster."""
    return Client(cluster.front, cluster.new_user(server).name)


@pytest.fixture
def new_dav_user(dav_cluster):
    """create_user(), for clients that are closed after the test."""
    with contextlib.ExitStack() as clients:
        yield lambda server="backenda": clients.enter_context(contextlib.closing(create_user(dav_cluster, server)))


@pytest.fixture
def ann(new_dav_user):
    return new_dav_user("backenda")


@pytest.fixture
def bob(new_dav_user):
    return new_dav_user("backendb")

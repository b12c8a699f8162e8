"""A provider with several customers, and requests of their users. The tests of fair shares and bench/fairness use them."""
import dataclasses
import http.client
import uuid

from api import Api, basic
from roost import PASSWORD

DOMAINS = {"virtdomains": "userid", "defaultdomain": "home.example"}
ENDLESS_RULE = "RRULE:FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30;COUNT=5"  # it never yields a date


@dataclasses.dataclass
class Request:
    user: str
    method: str
    path: str
    body: str = ""
    type: str = "text/calendar"

    def text(self):
        fields = {"Host": "localhost", "Depth": 1, "Content-Type": self.type, "Content-Length": len(self.body), **basic(self.user, PASSWORD)}
        return "\r\n".join([f"{self.method} {self.path} HTTP/1.1", *(f"{name}: {value}" for name, value in fields.items()), "", self.body]).encode()

    def ok(self, connection):
        """Sends it on the socket CONNECTION, and returns the body of a successful response."""
        connection.sendall(self.text())
        status, body = read_response(connection)
        assert status < 300, (self.method, self.path, status, body)
        return body


def operator_api(frontend):
    return Api(f"127.0.0.1:{frontend.api}", basic("admin", PASSWORD))


def enable_domains(daemon):
    with open(daemon.config, "a") as f:
        f.writelines(f"{key}: {value}\n" for key, value in DOMAINS.items())


def read_response(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        return response.status, response.read()


def component(kind, *lines):
    return "\r\n".join([f"BEGIN:{kind}", *lines, f"END:{kind}"])


def calendar(*lines):
    return component("VCALENDAR", "VERSION:2.0", "PRODID:test", *lines) + "\r\n"


def item(kind, *lines):
    return component(kind, f"UID:{uuid.uuid4()}", "DTSTAMP:20260101T080000Z", *lines)


def list_events(user):
    """The first such request creates the calendar."""
    return Request(user, "PROPFIND", f"/dav/calendars/user/{user}/Default/")


def add_event(user, *lines):
    return Request(user, "PUT", f"/dav/calendars/user/{user}/Default/{uuid.uuid4()}.ics",
                   calendar(item("VEVENT", "DTSTART:19700104T090000Z", "DTEND:19700104T100000Z", *lines)))


def busy_times(user, attendees):
    """This is expensive for attendees who have events with ENDLESS_RULE."""
    lines = ["DTSTART:90000101T000000Z", "DTEND:90000201T000000Z", f"ORGANIZER:mailto:{user}", *(f"ATTENDEE:mailto:{name}" for name in attendees)]
    return Request(user, "POST", f"/dav/calendars/user/{user}/Outbox/", calendar("METHOD:REQUEST", item("VFREEBUSY", *lines)))

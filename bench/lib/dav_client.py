"""The requests of a calendar or contacts program, for bench/dav. Only the time on the wire counts, not that of parsing."""
import base64
import http.client
import time
from xml.etree import ElementTree

from dav_data import MONTH

XMLNS = 'xmlns:D="DAV:" xmlns:C="urn:ietf:params:xml:ns:caldav" xmlns:A="urn:ietf:params:xml:ns:carddav" xmlns:S="http://calendarserver.org/ns/"'
BATCH = 100  # resources in a multiget, as Thunderbird has it


class Dav:
    """One user with one calendar and one address book. .ms adds up the time of its requests."""

    def __init__(self, port: int, user: str, password: str, calendar: str, addressbook: str) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=1800)
        self.authorization = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
        self.calendar, self.addressbook, self.ms = calendar, addressbook, 0.0

    def request(self, method: str, path: str, body: bytes, fields: dict[str, str]) -> tuple[bytes, str]:
        """The body and the ETag of the response."""
        began = time.perf_counter()
        self.connection.request(method, path, body, {"Authorization": self.authorization, **fields})
        response = self.connection.getresponse()
        data = response.read()
        self.ms += 1000 * (time.perf_counter() - began)
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.status} {data[:500]!r}")
        return data, response.getheader("ETag", "")

    def put(self, path: str, data: bytes, conditions: dict[str, str] | None = None) -> str:
        kind = "text/vcard" if data.startswith(b"BEGIN:VCARD") else "text/calendar"
        return self.request("PUT", path, data, {"Content-Type": kind + "; charset=utf-8", **(conditions or {})})[1]

    def ask(self, method: str, path: str, root: str, content: str, depth: int) -> ElementTree.Element:
        body = f'<?xml version="1.0" encoding="utf-8"?><{root} {XMLNS}>{content}</{root}>'.encode()
        return ElementTree.fromstring(self.request(method, path, body, {"Content-Type": "application/xml", "Depth": str(depth)})[0])

    def ctag(self, path: str) -> str:
        return self.ask("PROPFIND", path, "D:propfind", "<D:prop><S:getctag/></D:prop>", 0).findtext(".//{*}getctag", "")

    def token(self, path: str) -> str:
        return self.ask("PROPFIND", path, "D:propfind", "<D:prop><D:sync-token/></D:prop>", 0).findtext(".//{*}sync-token", "")

    def changes(self, path: str, token: str) -> list[str]:
        content = f"<D:sync-token>{token}</D:sync-token><D:sync-level>1</D:sync-level><D:prop><D:getetag/></D:prop>"
        found = self.ask("REPORT", path, "D:sync-collection", content, 1)
        return [href.text for href in found.iterfind("{*}response/{*}href") if href.text and not href.text.endswith("/")]

    def download(self, path: str) -> int:
        """A first synchronization. Returns the number of resources that have arrived."""
        root, data = ("C:calendar-multiget", "C:calendar-data") if path == self.calendar else ("A:addressbook-multiget", "A:address-data")
        hrefs, count = self.changes(path, ""), 0
        for first in range(0, len(hrefs), BATCH):
            wanted = "".join(f"<D:href>{href}</D:href>" for href in hrefs[first:first + BATCH])
            found = self.ask("REPORT", path, root, f"<D:prop><D:getetag/><{data}/></D:prop>{wanted}", 1)
            count += sum(bool(element.text) for element in found.iterfind(".//{*}" + data[2:]))
        return count

    def month(self) -> int:
        """Returns the number of events."""
        within = f'<C:comp-filter name="VEVENT"><C:time-range start="{MONTH[0]}" end="{MONTH[1]}"/></C:comp-filter>'
        content = f'<D:prop><D:getetag/><C:calendar-data/></D:prop><C:filter><C:comp-filter name="VCALENDAR">{within}</C:comp-filter></C:filter>'
        return len(self.ask("REPORT", self.calendar, "C:calendar-query", content, 1).findall(".//{*}calendar-data"))

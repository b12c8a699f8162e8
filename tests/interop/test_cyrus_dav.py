"""A user of Cyrus's CalDAV and CardDAV moves to Roost and back, while vdirsyncer stays synchronized."""
import contextlib
import os
import shutil
import subprocess
import types

import pytest

from cyrus_murder import available, program
from dav import Client, card, event, task, unfold
from dav_sync import changes, etags, is_refused
from mixed_cluster import Mixed
from relay import Relay
from roost import PASSWORD, wait_for

pytestmark = [pytest.mark.older_layout,
              pytest.mark.skipif(not (available() and os.path.exists(program("httpd")) and shutil.which("vdirsyncer")),
                                 reason="Cyrus with its httpd or vdirsyncer is not installed, or not root")]
PROPERTIES = '<D:displayname>Büro &amp; mehr</D:displayname><IC:calendar-color>#FF0000</IC:calendar-color><note xmlns="urn:x">Kept</note>'
NAMES = "D:displayname", "IC:calendar-color", "{urn:x}note", "CS:getctag", "D:sync-token"
PAIR = """
[pair {kind}]
a = "{kind}_local"
b = "{kind}_remote"
collections = ["from b"]
[storage {kind}_local]
type = "filesystem"
path = "{dir}/{kind}"
fileext = ".{extension}"
[storage {kind}_remote]
type = "{kind}"
url = "http://127.0.0.1:{port}/"
username = "native"
password = "{password}"
"""


@pytest.fixture(name="m", scope="module")
def cluster():
    m = Mixed(web=True)
    m.cyrus.service["imap"].move(m.wait_master().imap)
    yield m
    try:
        m.stop()
    finally:
        m.to_cyrus.close()
        m.to_directory.close()
        m.cyrus.stop()


def at_cyrus(m, name):
    return contextlib.closing(Client(types.SimpleNamespace(http=m.b.ports["http"]), name))


def at_roost(m, name):
    m.say("cyrus", f"XFER user/{name} backenda", at_cyrus=True)
    return contextlib.closing(Client(m.front, name))


def vdirsyncer(directory, port):
    """The lines about what it has transferred."""
    pairs = (PAIR.format(kind=kind, extension=extension, dir=directory, port=port, password=PASSWORD)
             for kind, extension in (("caldav", "ics"), ("carddav", "vcf")))
    (directory / "config").write_text(f'[general]\nstatus_path = "{directory}/status"\n' + "".join(pairs))
    for command in "discover", "sync":
        r = subprocess.run(["vdirsyncer", "-c", directory / "config", command], input="y\n" * 9, capture_output=True, text=True, timeout=120)
        assert r.returncode == 0, r.stderr
    return [line for line in r.stderr.splitlines() if line.startswith(("Copying", "Deleting"))]


def picture(user, collections):
    found = {path: (etags(user, path), {href: user.get(href).body for href in user.members(path)}) for path in collections}
    entry = user.propfind(collections[0], *NAMES).only
    return found, [entry[name] for name in NAMES], user.propfind(collections[0], "C:supported-calendar-component-set").only


def test_a_synchronized_user_moves_in_and_back(m, tmp_path):
    m.say("cyrus", "CREATE user/native", at_cyrus=True)
    with at_cyrus(m, "native") as user, contextlib.closing(Relay(m.b.ports["http"])) as address:
        work = user.make_calendar("Work", PROPERTIES + '<C:supported-calendar-component-set><C:comp name="VEVENT"/></C:supported-calendar-component-set>')
        collections = [work, user.calendar, user.addressbook]
        edited, removed, early = (user.add(event(uid=uid), work) for uid in "abc")
        assert user.put(work + "caf%C3%A9%20noir.ics", event(rrule="FREQ=WEEKLY")).status == 201
        user.add(task())
        user.add(card(fn="Zoë"))
        old_token = user.sync(work).token
        user.put(edited, event(uid="a", summary="Second"))
        user.delete(early)
        assert len(vdirsyncer(tmp_path, address.port)) == 5
        before, token = picture(user, collections), user.sync(work).token

        with at_roost(m, "native") as here:
            after = picture(here, collections)
            assert after[:2] == before[:2]
            assert [comp.get("name") for comp in after[2].found["C:supported-calendar-component-set"]] == ["VEVENT"]
            assert changes(here, work, token) == ([], [], token) and is_refused(here, work, old_token)
            address.move(m.front.http)
            assert vdirsyncer(tmp_path, address.port) == []

            assert (here.put(edited, event(uid="a", summary="Third")).status, here.delete(removed).status) == (204, 204)
            assert changes(here, work, token)[:2] == ([edited], [removed])
            collections.append(here.make_addressbook("Friends", "<D:displayname>Friends</D:displayname>"))
            assert here.put(collections[-1] + "%C3%A4%20b.vcf", card()).status == 201
            here.proppatch(work, "<D:displayname>Renamed</D:displayname>")
            assert len(vdirsyncer(tmp_path, address.port)) == 3
            before = picture(here, collections)
            m.move("native", "backendb")
        wait_for(lambda: m.servers_of("native") == {"backendb"}, "Cyrus has the user")
        user.close()
        after = picture(user, collections)
        assert after[0] == before[0] and after[1][:3] == before[1][:3]
        address.move(m.b.ports["http"])
        assert vdirsyncer(tmp_path, address.port) == []
        assert user.put(edited, event(uid="a", summary="Fourth")).status == 204


def test_an_event_that_a_guest_has_edited_keeps_its_alarm(m):
    """Cyrus moves the personal parts of such an event into an annotation of each user."""
    alarm = "BEGIN:VALARM", "ACTION:DISPLAY", "DESCRIPTION:Soon", "TRIGGER:-PT5M", "END:VALARM"
    m.say("cyrus", "CREATE user/odd", "CREATE user/twin", at_cyrus=True)
    with at_cyrus(m, "odd") as owner, at_cyrus(m, "twin") as guest:
        path = owner.add(event(*alarm, uid="a", transp="TRANSPARENT"))
        m.say("cyrus", "SETACL user/odd/#calendars/Default twin lrswipten9", at_cyrus=True)
        m.say("twin", "SUBSCRIBE user/odd/#calendars/Default", at_cyrus=True)
        assert guest.put(guest.guest_path(path), event(uid="a", summary="Edited")).status == 204
        before = owner.get(path)
    with at_roost(m, "odd") as owner:
        assert {*alarm, "TRANSP:TRANSPARENT", "SUMMARY:Edited"} <= set(unfold(before.text))
        assert sorted(unfold(owner.get(path).text)) == sorted(unfold(before.text)) and owner.get(path).etag == before.etag

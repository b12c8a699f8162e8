"""`roost import --dav`. The source is another user of the same cluster, behind a relay that can misbehave."""
import contextlib
import http.server
import threading

import pytest

import dav
from imap_source import SECRET, Source, mail
from importing import Importer, report_of, write_cli_conf
from roost import PASSWORD


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes requests on, and records them. The server's .alter(method, path, response) may return another (status, fields, body)."""
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, body.decode()))
        self.server.agents.add(self.headers["User-Agent"])
        fields = {name.lower(): self.headers[name] for name in ("Depth", "Content-Type", "Authorization") if name in self.headers}
        if fields.get("authorization", "").startswith("Bearer "):
            del fields["authorization"]
        r = self.server.client.request(self.command, self.path, body, **fields)
        passed = r.status, {"Location": "/dav/"} if 300 <= r.status < 400 else {}, r.text
        status, fields, text = self.server.alter(self.command, self.path, r.text) or passed
        self.send_response(status)
        for name, value in {**fields, "Content-Length": len(text.encode())}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_PROPFIND = do_REPORT = relay

    def log_message(self, *_):
        pass


@pytest.fixture
def site(dav_cluster, ann, bob, tmp_path):
    """Imports Ann into Bob."""
    write_cli_conf(dav_cluster)
    s = Importer(dav_cluster, tmp_path)
    s.relay = relay = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
    relay.client, relay.requests, relay.agents, relay.alter = ann, [], set(), lambda *_: None
    threading.Thread(target=relay.serve_forever, args=(0.01,), daemon=True).start()
    (tmp_path / "box").write_bytes(b"From a@example.com Thu Feb  3 04:05:06 2011\n" + mail("a"))
    (tmp_path / "list").write_text(f"{ann.name} {bob.name} {PASSWORD}\n")
    s.url = f"http://127.0.0.1:{relay.server_port}"
    s.words = ["--mbox", tmp_path / "box", "--users", tmp_path / "list", "--dav", s.url]
    s.copy = lambda *more, **how: s.run(*s.words, *more, **how)
    yield s
    relay.shutdown()
    relay.server_close()


def items(user, collection):
    """The texts by their paths."""
    return {path: user.get(path).text for path in user.members(collection)}


def texts(user, collection):
    return sorted(items(user, collection).values())


def path_of(user, collection, uid):
    return next(path for path, text in items(user, collection).items() if f"UID:{uid}\r" in text)


def settings(user, collection):
    entry = user.propfind(collection, "D:displayname", "IC:calendar-color").only
    return entry["D:displayname"], entry["IC:calendar-color"] if "IC:calendar-color" in entry else None


def test_collections_and_items_follow_the_source(site, ann, bob):
    work = ann.make_calendar("Work", "<D:displayname>Büro &amp; Co</D:displayname><IC:calendar-color>#3366cc</IC:calendar-color>")
    odd = ann.make_addressbook("a b")
    kept, changed, removed = (ann.add(dav.event(uid=uid), work) for uid in ("kept", "changed", "removed"))
    ann.add(dav.task()), ann.add(dav.card()), ann.add(dav.card(), odd)
    assert "calendar Büro & Co: 3 copied" in site.copy()
    new_odd, = (path for path in bob.members(bob.addressbooks) if path != bob.addressbook)
    pairs = (work, bob.calendars + "Work/"), (ann.calendar, bob.calendar), (ann.addressbook, bob.addressbook), (odd, new_odd)
    assert all(texts(ann, old) == texts(bob, new) != [] and settings(ann, old) == settings(bob, new) for old, new in pairs)
    assert ann.put(changed, dav.event(uid="changed", summary="Moved")).status == ann.delete(removed).status == ann.delete(odd).status == 204
    ann.proppatch(work, "<D:displayname>Office</D:displayname>")
    site.relay.requests.clear()
    site.copy("--keep")
    fetches = "".join(body for method, body in site.relay.requests if method != "PROPFIND")
    assert changed in fetches and kept not in fetches and len(texts(bob, pairs[0][1])) == 3 and new_odd in bob.members(bob.addressbooks)
    site.copy()
    assert texts(ann, work) == texts(bob, pairs[0][1]) and settings(bob, pairs[0][1])[0] == "Office"
    assert bob.members(bob.addressbooks) == [bob.addressbook] and "DIFFERS" not in site.copy("--check")


def test_every_request_names_roost(site, ann):
    ann.add(dav.event())
    site.copy()
    assert [str(agent).partition("/")[0] for agent in site.relay.agents] == ["roost"]


def test_collections_are_counted_and_a_hidden_one_is_noticed(site, ann, bob):
    ann.add(dav.event()), ann.add(dav.task(), ann.make_calendar("Chores")), ann.add(dav.card())
    only_home = ann.request("PROPFIND", ann.calendars, dav.document("D:propfind", dav.prop("D:resourcetype")), depth=0).text
    site.relay.alter = lambda method, path, text: (207, {}, only_home) if path == ann.calendars else None
    assert f"{ann.calendar} exists, but the source does not list it" in site.copy("--switch", status=1)
    site.relay.alter = lambda method, path, text: (207, {}, only_home) if path == ann.calendars else (404, {}, "") if path == ann.calendar else None
    assert "has no calendar at the source" in site.copy()
    site.relay.alter = lambda *_: None
    for words in (), ("--check",), ("--switch",):
        out = site.copy(*words)
        assert out.count("has 2 calendars with 2 items at the source") == out.count("has 1 address book with 1 item at the source") == 1
        if not words:
            assert "Give --dav again" in site.run(*site.words[:-2], "--check")


def test_changes_in_roost_are_named_by_the_check_and_undone_by_a_mirror(site, ann, bob):
    paths = [ann.add(dav.event(uid=uid, summary=uid.title())) for uid in ("edited", "removed")]
    ann.add(dav.card(uid="card")), ann.add(dav.task(), ann.make_calendar("Chores"))
    site.copy()
    bob.put(path_of(bob, bob.calendar, "edited"), dav.event(uid="edited", summary="Mine"))
    for path in path_of(bob, bob.calendar, "removed"), path_of(bob, bob.addressbook, "card"), bob.calendars + "Chores/":
        assert bob.delete(path).status == 204
    own = bob.get(bob.add(dav.event())).text
    before, out = texts(bob, bob.calendar), site.copy("--check", status=1)
    for text in '"Edited" (UID edited) has another text', '"Removed" (UID removed) is missing', "(UID card) is missing", "calendar Chores is missing":
        assert text in out
    assert out.count("DIFFERS: ") == 4
    for path, uid in zip(paths, ("edited", "removed")):
        ann.put(path, dav.event(uid=uid))
    out = site.copy()
    assert "(UID edited) was changed in Roost" in out and "(UID removed) was removed in Roost" in out and "Chores: was removed in Roost" in out
    assert texts(bob, bob.calendar) == before
    site.copy("--mirror")
    assert texts(bob, bob.calendar) == sorted([own, *texts(ann, ann.calendar)]) and "DIFFERS" not in site.copy("--check")


def test_before_the_import_items_are_counted_and_after_the_switch_only_added(site, ann, bob, tmp_path):
    changed, removed = ann.add(dav.event(uid="changed")), ann.add(dav.event())
    (tmp_path / "other").write_text(f"{ann.name} absent{bob.name} {PASSWORD}\n")
    assert "calendar Calendar: 2 items" in site.run(*site.words[:3], tmp_path / "other", *site.words[4:], "--check", status=1)
    site.copy("--switch")
    before, added = texts(bob, bob.calendar), dav.event()
    ann.put(changed, dav.event(uid="changed", summary="Moved")), ann.delete(removed), ann.add(added)
    assert "after the switch, and is not replaced" in site.copy("--mirror") and texts(bob, bob.calendar) == sorted([*before, added])


def test_a_failing_source_removes_nothing(site, ann, bob):
    first, second = ann.add(dav.event()), ann.add(dav.event())
    site.copy()
    before, empty = texts(bob, bob.calendar), '<multistatus xmlns="DAV:"/>'
    for place, response, cause in [(ann.calendar, (207, {}, empty), "lists no item, but had 2"), (ann.calendar, (503, {}, ""), "status 503"),
                                   (ann.calendar, (207, {}, empty[:-5]), "XML"), (ann.calendars, (207, {}, empty), "is empty")]:
        site.relay.alter = lambda method, path, text: response if path == place else None
        assert cause in site.copy(status=1) and texts(bob, bob.calendar) == before
    ann.delete(first)
    bad, good = ann.add(dav.event()), ann.add(dav.event(uid="good"))
    site.relay.alter = lambda method, path, text: (500, {}, "") if method == "REPORT" else (200, {}, "junk") if path == bad else None
    assert bad in site.copy(status=1) and texts(bob, bob.calendar) == sorted([*before, ann.get(good).text])
    site.relay.alter = lambda *_: None
    site.copy()
    assert texts(bob, bob.calendar) == texts(ann, ann.calendar) and ann.get(second).text in before


def test_an_empty_source_keeps_a_single_item_and_fails_the_check(site, ann, bob):
    only = ann.add(dav.event())
    site.copy()
    ann.delete(only)
    for words in (), ("--check",):
        assert "lists no item, but had 1" in site.copy(*words, status=1) and len(texts(bob, bob.calendar)) == 1
    site.copy("--mirror")
    assert texts(bob, bob.calendar) == []


def test_another_path_of_the_home_doubles_nothing(site, ann, bob):
    ann.add(dav.event())
    site.copy("--switch")
    before = bob.members(bob.calendars)
    site.relay.alter = lambda method, path, text: (207, {}, text.replace("/dav/", "/dav/./")) if path == ann.calendars else None
    assert "give --dav as in the earlier runs" in site.copy(status=1) and bob.members(bob.calendars) == before


def test_items_do_not_reach_the_guests_of_another_collection(site, dav_cluster, ann, bob):
    ann.add(dav.event()), ann.add(dav.event(), ann.make_calendar("Work"))
    work = bob.make_calendar("Work")
    for segment in "Default", "Work":
        dav_cluster.roost("calendar", "share", bob.name, segment, ann.name)
    assert site.copy().count(": 1 copied, 0 removed") == 2 and texts(bob, bob.calendar) == texts(bob, work) == []


def test_after_the_switch_no_collection_is_renamed(site, ann, bob):
    site.copy("--switch")
    ann.add(dav.event(), ann.make_calendar("Work", "<D:displayname>Old</D:displayname>"))
    work = bob.make_calendar("Work", "<D:displayname>New</D:displayname>")
    site.copy()
    assert settings(bob, work)[0] == "New" and len(texts(bob, work)) == 1


def test_the_password_stays_at_its_origin(site, ann):
    ann.add(dav.event())
    other = site.url.replace("127.0.0.1", "localhost")
    for alter in (lambda method, path, text: (307, {"Location": other + "/dav/"}, ""),
                  lambda method, path, text: (207, {}, text.replace(ann.calendars + "<", other + ann.calendars + "<")) if path == ann.principal else None):
        site.relay.alter = alter
        assert f"refers to {other}, which is not followed" in site.copy(status=1)
    assert "password" in site.run(*site.words[:-1], site.url.replace("//", "//ann:hunter2@"), status=2)


def test_an_administrator_does_not_bring_their_own_calendars(site, ann, bob, new_dav_user, tmp_path):
    boss = new_dav_user()
    boss.add(dav.event())
    for old in ann.name, boss.name + "@other.example", "user@other.example":
        (tmp_path / "list").write_text(f"{old} {bob.name} {PASSWORD}\n")
        assert "not this user's" in site.copy("--dav-user", boss.name, status=1) and texts(bob, bob.calendar) == []


def test_a_common_token_does_not_bring_the_calendars_of_its_owner(site, ann, bob, tmp_path):
    """The relay logs in as Ann for any token."""
    ann.add(dav.event())
    (tmp_path / "token").write_text(SECRET)
    with contextlib.closing(Source()) as source:
        out = site.run(source.url, bob.name, "--no-tls", "--no-sieve", "--token-file", tmp_path / "token", "--dav", site.url, status=1)
    assert "not this user's" in out and texts(bob, bob.calendar) == []


def test_a_server_that_ignores_the_login_gives_no_user_the_home_of_another(site, ann, bob, tmp_path):
    ann.add(dav.event())
    (tmp_path / "list").write_text(f"{bob.name} {bob.name} {PASSWORD}\nsecond second{bob.name} {PASSWORD}\n")
    principal = ann.request("PROPFIND", ann.principal, dav.document("D:propfind", dav.prop("C:calendar-home-set")), depth=0).text
    site.relay.alter = lambda *_: (207, {}, principal)
    for name in bob.name, "second":
        (tmp_path / name).write_bytes((tmp_path / "box").read_bytes())
    assert report_of(site.run("--mbox", tmp_path / "%u", *site.words[2:], "--at-once", "1", status=1)).count("not this user's") == 2


def test_sharing_is_named(site, dav_cluster, ann, bob, new_dav_user):
    carol = new_dav_user()
    carol.add(dav.event(), carol.make_calendar("Team")), ann.add(dav.event())
    dav_cluster.roost("calendar", "share", carol.name, "Team", ann.name)
    dav_cluster.roost("calendar", "share", ann.name, "Default", carol.name)
    out = site.copy()
    assert f"Team ({carol.name}): is left out, because it belongs to another user" in out and "is shared at the source" in out
    assert not any("Team" in path for path in bob.members(bob.calendars))


def test_the_check_compares_an_export(site, ann, bob, tmp_path):
    ann.add(dav.event(uid="event")), ann.add(dav.card())
    site.run(ann.name, "--maildir", tmp_path / "out", command="export")
    words = bob.name, "--maildir", tmp_path / "out"
    site.run(*words)
    out = site.run(*words, "--check")
    assert "DIFFERS" not in out and "FAILED" not in out and "not checked without --dav" in out
    bob.delete(path_of(bob, bob.calendar, "event"))
    assert '"Meeting" (UID event) is missing' in site.run(*words, "--check", status=1) and texts(bob, bob.calendar) == []


def test_after_the_switch_an_export_only_adds(site, ann, bob, tmp_path):
    site.run(bob.name, *site.words[:2], "--switch")
    for uid in "edited", "first", "second":
        ann.add(dav.event(uid=uid)), ann.add(dav.card(uid=uid))
    own = bob.get(bob.add(dav.event(uid="edited", summary="Mine"))).text
    bob.proppatch(bob.calendar, "<D:displayname>Mine</D:displayname>")
    site.run(ann.name, "--maildir", tmp_path / "out", command="export")
    site.run(bob.name, "--maildir", tmp_path / "out")
    assert own in texts(bob, bob.calendar) and settings(bob, bob.calendar)[0] == "Mine"
    assert len(texts(bob, bob.calendar)) == len(texts(bob, bob.addressbook)) == 3

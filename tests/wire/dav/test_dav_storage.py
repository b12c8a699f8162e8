"""How collections are stored: tokens, imported messages, quotas, undeletion and restores."""
import base64
import re

import pytest

from dav import administer, card, event
from dav_sync import changes, etags, internal, is_refused, push, stored
from receiving import guid, record
from tools import dump, run_on


def test_a_paged_first_sync_sees_changes_between_its_pages(ann):
    paths = [ann.add(event()) for _ in range(6)]
    ann.delete(paths.pop())
    first = ann.sync(ann.calendar, limit=2)
    assert list(first)[:2] == paths[:2]
    ann.delete(paths[0])
    ann.put(paths[1], ann.get(paths[1]).text.replace("Meeting", "Lunch"))
    changed, removed, token = changes(ann, ann.calendar, first.token, limit=1)
    assert (changed, removed) == ([*paths[2:], paths[1]], [paths[0]])
    assert changes(ann, ann.calendar, token) == ([], [], token)


def test_a_name_that_is_used_again_is_not_reported_as_removed(ann):
    path = ann.add(event())
    token = ann.sync(ann.calendar).token
    for _ in range(2):
        assert (ann.delete(path).status, ann.put(path, event()).status) == (204, 201)
    assert changes(ann, ann.calendar, token, limit=1)[:2] == ([path], [])
    ann.delete(path)
    assert changes(ann, ann.calendar, token)[:2] == ([], [path])


def test_tokens_of_other_histories_are_refused(ann):
    ann.add(event())
    validity, modseq = map(int, re.fullmatch(r"data:,(\d+)-(\d+)", ann.sync(ann.calendar).token).groups())
    for token in f"{validity + 1}-{modseq}", f"{validity}-{modseq + 1}", f"{validity}-", f"{validity}-1-2", f"{validity}-1.7", f"{validity}-{1 << 64}":
        assert is_refused(ann, ann.calendar, "data:," + token), token


def test_messages_from_cyrus_are_served_in_a_provided_calendar(dav_cluster, ann):
    assert etags(ann, ann.calendar) == {}
    data = [event() for _ in range(6)]
    bodies = [stored('filename="plain.ics"; schedule-tag=abc', data[0]), stored("filename*=utf-8''caf%C3%A9.ics", data[1]),
              stored('filename="=?utf-8?q?th=C3=A9.ics?="', base64.encodebytes(data[2].encode()).decode(), "Content-Transfer-Encoding: base64\r\n"),
              stored('filename="broken.ics"', "no calendar"), stored("size=1", data[4]), stored('filename="deleted.ics"', data[5])]
    push(dav_cluster, ann, ann.calendar, bodies, [record(i + 1, body, flags="\\Deleted" * (i == 5), modseq=9) for i, body in enumerate(bodies)], 6,
         HIGHESTMODSEQ=9)
    names = ["plain.ics", "caf%C3%A9.ics", "th%C3%A9.ics", "broken.ics", "unnamed-5.ics"]
    assert etags(ann, ann.calendar) == {ann.calendar + name: f'"{guid(body)}"' for name, body in zip(names, bodies)}
    assert [ann.get(ann.calendar + name).text for name in names] == [*data[:3], "no calendar", data[4]]
    assert ann.get(ann.calendar + names[0]).fields["schedule-tag"] == '"abc"'
    assert ann.put(ann.calendar + "other.ics", data[1]).refusal[1] == "C:no-uid-conflict"


def test_zones_that_cyrus_has_removed_are_added(dav_cluster, ann):
    etags(ann, ann.calendar)
    body = stored('filename="a.ics"; tz-by-ref=true', event(dtstart=";TZID=Europe/Berlin:20270104T090000", dtend=";TZID=../Berlin:20270104T100000"))
    push(dav_cluster, ann, ann.calendar, [body], [record(1, body)], 1)
    r = ann.get(ann.calendar + "a.ics")
    assert r.text.count("BEGIN:VTIMEZONE") == 1 and "\r\nTZID:Europe/Berlin\r\n" in r.text and "\n" not in r.text.replace("\r\n", "")
    assert ann.propfind(ann.calendar + "a.ics", "D:getcontentlength").only["D:getcontentlength"] == str(len(r.body))


def test_only_the_last_token_of_cyrus_holds(dav_cluster, ann):
    etags(ann, ann.calendar)
    a, b = (stored(f'filename="{name}.ics"', event()) for name in "ab")
    push(dav_cluster, ann, ann.calendar, [a, b], [record(1, a, modseq=5), record(2, b, modseq=5)], 2, HIGHESTMODSEQ=5, UIDVALIDITY=77)
    changed, _, between = changes(ann, ann.calendar, "", limit=1)
    assert len(changed) == 2 and is_refused(ann, ann.calendar, "data:,77-4") and not is_refused(ann, ann.calendar, "data:,77-5")
    push(dav_cluster, ann, ann.calendar, [], [record(1, a, flags="\\Expunged", modseq=6)], 2, HIGHESTMODSEQ=6, UIDVALIDITY=77)
    assert is_refused(ann, ann.calendar, between)
    assert ann.delete(ann.calendar + "b.ics").status == 204
    assert changes(ann, ann.calendar, "data:,77-6")[:2] == ([], [ann.calendar + "b.ics"])


def test_the_newest_of_two_versions_wins_for_good(dav_cluster, ann):
    etags(ann, ann.calendar)
    bodies = [stored('filename="new.ics"', event(uid="u", summary="New")), stored('filename="old.ics"', event(uid="u")),
              stored('filename="new.ics"', event())]
    records = [record(i + 1, body).replace("INTERNALDATE 1000000000", f"INTERNALDATE {1000 - i}") for i, body in enumerate(bodies)]
    push(dav_cluster, ann, ann.calendar, bodies, records, 3)
    assert list(etags(ann, ann.calendar)) == [ann.calendar + "new.ics"] and "New" in ann.get(ann.calendar + "new.ics").text
    ann.delete(ann.calendar + "new.ics")
    assert etags(ann, ann.calendar) == {}


def test_a_hidden_version_appears_when_cyrus_removes_the_other(dav_cluster, ann):
    etags(ann, ann.calendar)
    a, b = (stored(f'filename="{name}.ics"', event(uid="u")) for name in "ab")
    push(dav_cluster, ann, ann.calendar, [a, b], [record(1, a, modseq=5), record(2, b, modseq=5)], 2, HIGHESTMODSEQ=5)
    assert list(etags(ann, ann.calendar)) == [ann.calendar + "b.ics"]
    push(dav_cluster, ann, ann.calendar, [], [record(2, b, flags="\\Expunged", modseq=6)], 2, HIGHESTMODSEQ=6)
    assert list(etags(ann, ann.calendar)) == [ann.calendar + "a.ics"]


def test_a_user_over_quota_gets_collections_and_can_delete(dav_cluster, ann):
    path = ann.add(event())
    dav_cluster.admin(f"SETQUOTA user/{ann.name} (MESSAGE 0 MAILBOX 1)")
    assert ann.put(ann.calendar + "more.ics", event()).status == 507
    assert ann.members(ann.addressbooks) == [ann.addressbook]
    assert ann.delete(path).status == 204


def test_a_mail_folder_keeps_its_name(ann):
    ann.mail.imap('CREATE "#addressbooks"')
    r = ann.put(ann.addressbook + "a.vcf", card())
    assert r.status >= 400 and "rename that folder" in r.text


def test_undelete_brings_back_only_last_versions_with_free_names(dav_cluster, ann):
    deleted, reused, edited = paths = [ann.add(event(uid=uid, summary="First")) for uid in "abc"]
    for path, uid in zip(paths, "abc"):
        ann.put(path, event(uid=uid, summary="Second"))
    before = etags(ann, ann.calendar)
    ann.delete(deleted)
    ann.delete(reused)
    before[reused] = ann.put(reused, event(summary="Third")).etag
    token = ann.sync(ann.calendar).token
    assert "restored 1 message " in administer(dav_cluster, "undelete", internal(ann, ann.calendar), "--messages")
    assert etags(ann, ann.calendar) == before and "Second" in ann.get(deleted).text
    assert changes(ann, ann.calendar, token)[:2] == ([deleted], [])


def test_a_deleted_collection_is_undeleted_with_its_token(dav_cluster, ann):
    path = ann.make_addressbook("Friends", "<D:displayname>Mine</D:displayname>")
    ann.add(card(), path)
    before, token = etags(ann, path), ann.sync(path).token
    assert ann.delete(path).status == 204
    administer(dav_cluster, "undelete", internal(ann, path))
    assert etags(ann, path) == before and changes(ann, path, token) == ([], [], token)
    assert ann.propfind(path, "D:displayname").only["D:displayname"] == "Mine"


def test_a_dump_shows_nothing_of_resources(dav_cluster, ann):
    for name in "kept", "gone":
        assert ann.put(f"{ann.calendar}confidential-{name}.ics", event(uid=f"confidential-{name}")).status == 201
    ann.delete(ann.calendar + "confidential-gone.ics")
    assert "confidential" not in dump(dav_cluster.members["backenda1"])


@pytest.mark.parametrize("name", ['a "b" \\c;d.ics', "=?utf-8?q?x?=", "é" * 120, " a%20b "])
def test_a_name_can_be_read_from_its_message(dav_cluster, ann, name):
    path = ann.calendar + "".join(f"%{byte:02X}" for byte in name.encode())
    etag = ann.put(path, event()).etag
    ann.delete(path)
    administer(dav_cluster, "undelete", internal(ann, ann.calendar), "--messages")
    assert ann.get(path).etag == etag is not None


def test_a_restore_adds_what_is_missing(dav_cluster, bob, tmp_path):
    work = bob.make_calendar("Work", "<D:displayname>Office</D:displayname>")
    lost, edited, _ = (bob.add(event(uid=uid)) for uid in "abc")
    bob.add(event(), work)
    expected, at_work = etags(bob, bob.calendar), etags(bob, work)
    run_on(dav_cluster.members["backendb1"], "backup", str(tmp_path / "backup"))
    bob.delete(lost)
    bob.delete(work)
    expected[edited] = bob.put(edited, event(uid="b", summary="Later")).etag
    token = bob.sync(bob.calendar).token
    output = administer(dav_cluster, "restore", "--from", str(tmp_path / "backup"), "--user", bob.name)
    assert "Default (calendar): 1 of 3 messages added" in output and "Work (calendar) was created: 1 of 1" in output
    assert etags(bob, bob.calendar) == expected and changes(bob, bob.calendar, token)[:2] == ([lost], [])
    assert etags(bob, work) == at_work and bob.propfind(work, "D:displayname").only["D:displayname"] == "Office"
    assert changes(bob, work, bob.sync(work).token)[:2] == ([], [])

"""A collection with more removals than it keeps tombstones for."""
from dav import administer, event
from dav_sync import changes, etags, internal, is_refused, push, stored
from receiving import record


def test_tokens_below_the_floor_are_refused_and_everything_can_be_undeleted(dav_cluster, ann):
    etags(ann, ann.calendar)
    bodies = [stored(f'filename="{i}.ics"', event()) for i in range(2100)]
    push(dav_cluster, ann, ann.calendar, bodies, [record(i + 1, body, modseq=7) for i, body in enumerate(bodies)], len(bodies), HIGHESTMODSEQ=7)
    before, tokens = etags(ann, ann.calendar), []
    paths = list(before)
    assert changes(ann, ann.calendar, "", limit=400)[:2] == (paths, [])
    for number, path in enumerate(paths[:-2]):
        if number in (499, 500):
            tokens.append(ann.propfind(ann.calendar, "D:sync-token").only["D:sync-token"])
        assert ann.delete(path).status == 204
    assert is_refused(ann, ann.calendar, tokens[0])
    assert changes(ann, ann.calendar, tokens[1], limit=700)[:2] == ([], paths[500:-2])
    assert changes(ann, ann.calendar, "", limit=1)[:2] == (paths[-2:], [])
    administer(dav_cluster, "undelete", internal(ann, ann.calendar), "--messages")
    assert etags(ann, ann.calendar) == before


def test_a_change_removes_any_number_of_hidden_versions(dav_cluster, ann):
    etags(ann, ann.calendar)
    bodies = [stored(f'filename="{i}.ics"', event(uid="u")) for i in range(3100)]
    push(dav_cluster, ann, ann.calendar, bodies, [record(i + 1, body) for i, body in enumerate(bodies)], len(bodies))
    (path,) = etags(ann, ann.calendar)
    assert ann.delete(path).status == 204 and etags(ann, ann.calendar) == {}

"""The life of objects in a shared bucket: uploads, new members, moves, rewriting, deletion, and deposed masters."""
import secrets
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from archiving import ArchiveWorld, archive_status, packed_bytes, problem
from roost import reload, send_signal, status, wait_for
from tools import dump_without_lsn, roost


@pytest.fixture(scope="module")
def world():
    with ArchiveWorld(partitions=("fast",), defaultpartition="default", archive_grace_s=0, expunge_delay=0, archive_cache_size=0) as w:
        yield w


def archive_for(world, user, count=5, **options):
    """Returns the new objects."""
    before = world.objects()
    world.add(user, count, **options)
    world.compact()
    return world.objects() - before


def mail_traffic(world, since):
    return sum(request.size for request in world.s3.requests[since:] if "/mail/" in request.key)


def claims_to(world, key):
    return [claim for claim in world.objects("claims") if key.rpartition("/")[2] in claim]


@pytest.mark.sanitized
def test_old_mail_leaves_both_members_and_is_stored_once(world):
    world.add("fred", 10, attachment=200_000)
    world.add("fred", 200, folder="Lists")
    world.add("fred", 3, old=False)
    master, replica = world.roles()
    world.compact(replica, master)  # the replica asks the master
    assert len(world.objects()) == len(world.objects("claims")) == 2
    assert not any(b"Subject" in content or b"example.org" in content for content in world.s3.objects.values())
    for member in master, replica:
        assert packed_bytes(member) < 100_000
        assert archive_status(member)["mail_bytes"] == sum(map(len, world.mail["fred"]["INBOX"][:10] + world.mail["fred"]["Lists"]))
        roost("verify", member)
    assert dump_without_lsn(master) == dump_without_lsn(replica)
    world.check()


@pytest.mark.smoke
def test_a_new_member_copies_no_archived_mail(world):
    _, replica = world.roles()
    replica.stop()
    roost("resync", "--yes", replica)
    since = len(world.s3.requests)
    replica.start()
    world.compact(world.roles()[1])
    assert mail_traffic(world, since) < 1000 and packed_bytes(replica) < 100_000
    world.fail_over()
    world.check()


def test_objects_follow_a_user_and_are_deleted_by_the_last_home(world):
    key, = archive_for(world, "bob", attachment=50_000)
    world.run("bob", "CREATE Copies", "SELECT INBOX", "COPY 1:2 Copies")
    world.mail["bob"]["Copies"] = world.mail["bob"]["INBOX"][:2]
    since = len(world.s3.requests)
    for home in "backendb", "backenda!fast", "backendb":
        world.admin("user", "move", "bob", home)
    assert mail_traffic(world, since) < 1000
    wait_for(lambda: len(claims_to(world, key)) == 1, "the earlier homes give up their claims")
    world.check("bob")
    world.expunge("bob", 5)
    world.compact(world.other)
    assert key not in world.objects() and not claims_to(world, key)
    world.check("bob")


def test_a_move_waits_for_its_own_claims_only(world):
    key, = archive_for(world, "lea", folder="Old")
    archive_for(world, "max")
    claim, = claims_to(world, key)
    content = world.s3.objects.pop(claim)
    with ThreadPoolExecutor() as pool:
        blocked = pool.submit(world.admin, "user", "move", "lea", "backendb")
        wait_for(lambda: "cannot take over" in problem(world.other), "the new home misses the claim")
        world.admin("user", "move", "max", "backendb")
        assert not blocked.done()
        world.s3.objects[claim] = content
        blocked.result()
    world.check("lea", "max")
    world.expunge("lea", 5, "Old")
    world.expunge("max", 5)
    world.compact(*world.roles(), world.other)
    assert key not in world.objects()


def test_small_objects_are_merged_and_dead_mail_is_erased(world):
    first = archive_for(world, "ann")
    merged, = archive_for(world, "ann")
    assert not first & world.objects()
    before, size = world.objects(), len(world.s3.objects[merged])
    world.expunge("ann", 1)
    world.compact()
    rewritten, = world.objects() - before
    assert merged not in world.objects() and len(world.s3.objects[rewritten]) < size
    world.check("ann")


def test_an_unused_object_stays_for_the_grace_period(world):
    key, = archive_for(world, "cleo")
    for member in world.pair:
        reload(member, archive_grace_s=3600)
    world.expunge("cleo", 5)
    world.compact()
    assert archive_status(world.roles()[0])["unused_bytes"] >= len(world.s3.objects[key])
    for member in world.pair:
        reload(member, archive_grace_s=0)
    wait_for(lambda: key not in world.objects(), "it is deleted")


def test_a_member_keeps_its_copy_of_what_it_cannot_verify(world):
    master, replica = world.roles()
    world.add("dan", 5, attachment=50_000)
    before = world.objects()
    upload = world.s3.hold("PUT", "mail/")
    with ThreadPoolExecutor() as pool:
        compact = pool.submit(world.compact, master)
        key = upload.wait().key
        own_check = world.s3.hold("GET", key)
        upload.release()
        own_check.wait()
        other_check = world.s3.hold("HEAD", "claims/"), world.s3.hold("HEAD", "claims/")
        own_check.release()
        for held in other_check:
            held.wait()
        world.s3.objects[key] = world.s3.objects[key][:100] + bytes(len(world.s3.objects[key]) - 100)
        for held in other_check:
            held.release()
        compact.result()
    assert "was changed" in roost("compact", replica, status=1)
    assert key.removeprefix("site/") in problem(replica) and packed_bytes(replica) > 250_000
    world.fail_over()
    world.check("dan")
    world.compact()
    assert len(world.objects() - before) == 1 and key not in world.objects()
    world.check("dan")


def test_a_full_bucket_is_reported_and_loses_nothing(world):
    master, _ = world.roles()
    world.add("eve", 5)
    world.s3.fault = "full"
    assert "QuotaExceeded" in roost("compact", master, status=1)
    assert "QuotaExceeded" in problem(master)
    world.add("eve", 1, old=False)
    world.check("eve", "fred")
    world.s3.fault = None
    world.compact()
    wait_for(lambda: not problem(master), "the problem is over")


@pytest.mark.parametrize("method, user", [("PUT", "gus"), ("DELETE", "ida")])
def test_a_deposed_master_wakes_up_in_the_middle_of_a_request(world, method, user):
    archive_for(world, user)
    world.add(user, 5)
    master, replica = world.roles()
    held = world.s3.hold(method, "mail/" if method == "PUT" else "claims/")
    with ThreadPoolExecutor() as pool:
        pool.submit(roost, "compact", master, status=None)
        held.wait()
        send_signal(master.process.pid, signal.SIGSTOP)
        try:
            wait_for(lambda: status(replica)["in_sync"] == replica.name and world.m.is_master(replica.name), "the replica takes over")
            world.add(user, 5)
            known = world.objects()
            reload(replica, archive_after_s=1)
            wait_for(lambda: world.objects() - known, "the new master archives without a command")
            reload(replica, archive_after_s=None)
        finally:
            send_signal(master.process.pid, signal.SIGCONT)
            held.release()
    world.compact()
    world.check()


def test_compact_replaces_all_objects_of_an_old_key(world):
    new_key = secrets.token_hex(32) + "\n"
    world.key_file.write_text(new_key + world.key_file.read_text())
    world.check("ann")
    world.compact(*world.roles(), world.other)
    world.key_file.write_text(new_key)
    world.fail_over()
    world.compact()
    world.check()

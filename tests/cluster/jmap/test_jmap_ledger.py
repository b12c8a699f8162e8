"""An account's ledger through restarts, compaction, renames, moves, full disks and split accounts."""
import concurrent.futures
import contextlib
import subprocess

import pytest

import dav
import threads
from full_disk import LARGE, Server, use_up
from jmap import Client, JmapCluster, MethodError, attempts, message
from jmap_model import Replica
from registry import connect
from roost import PASSWORD, ROOST, metric, status, wait_for
from tools import roost

RESENT = "roost_frontend_jmap_resent_total"
# No ledger fits into the smaller one, so each call begins with the stored image.
BOTH_CACHES = pytest.mark.parametrize("cluster", ["1K", "256M"], indirect=True)


@pytest.fixture(scope="module")
def cluster(request):
    cluster = JmapCluster()
    cluster.first.values["jmap_cache"] = getattr(request, "param", "256M")
    cluster.first.values.update({"jmap_index_wait_ms": 0, "jmap_guest_indexes": "12K", "partition-second": cluster.dir + "/second", "defaultpartition": "default"})
    cluster.start()
    yield cluster
    cluster.stop()


def restart(cluster):
    cluster.first.kill()
    cluster.first.start()
    wait_for(lambda: cluster.is_master("backenda1"), "the backend serves")


def append_many(user, count):
    texts = [message(f"Re: topic {i // 4}", Message_ID=f"<{i}@x>", References=f"<{i - i % 4}@x>") for i in range(count)]
    user.imap(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in texts))


@pytest.mark.slow
@BOTH_CACHES
def test_states_outlive_compaction_and_restarts(cluster):
    """Each round adds about 10 KB to the log, so it is replaced by a snapshot several times."""
    with contextlib.closing(cluster.new_user()) as user:
        append_many(user, 500)
        early, steady = Replica(user, user.account), Replica(user, user.account)
        user.imap("SELECT INBOX")
        for number in range(40):
            user.imap(f"STORE 1:* {'+-'[number % 2]}FLAGS.SILENT (\\Seen)")
            user.imap("STORE 1 +FLAGS.SILENT (\\Deleted)")
            user.imap("EXPUNGE")
            user.call("Email/get", ids=[])
            if number % 20 == 17:
                restart(cluster)
                steady.check(user)
        early.check(user)
        assert len(early.objects["Email"]) == 460


def test_calls_wait_until_the_server_has_received_a_new_account(cluster):
    with contextlib.closing(Client(cluster.front, cluster.new_name())) as user, concurrent.futures.ThreadPoolExecutor() as pool:
        with threads.stopped(cluster.first.process.pid, "registry", anywhere=True):
            cluster.admin(f"CREATE user/{user.name} backenda")
            call = pool.submit(user.call, "Identity/set", create={"work": {"email": f"{user.name}+work@example.org"}})
            with contextlib.closing(connect(cluster)) as r:
                account = wait_for(lambda: r.account(user.name), "the directory has the account")["id"]
            with attempts(cluster.first, user.name, account) as send:
                with pytest.raises(AssertionError, match="XINDEXING"):  # a frontend of release 0.3.0 sends no position
                    send("Identity/get", {})
            wait_for(lambda: "backend.registry.behind" in cluster.first.text() or call.done(), "the call has waited for the limit")
        assert not call.result()["notCreated"] and list(call.result()["created"]) == ["work"]


def test_calls_do_not_wait_for_an_account_that_the_server_cannot_store(small_disk):
    cluster, disk = JmapCluster({"backenda": ["backenda1"]}), small_disk("4M")
    cluster.first.values["configdirectory"] = disk.path
    cluster.expect_event("registry.copy.failed")
    cluster.start()
    try:
        disk.fill()
        connect(cluster).put("alias/large@example.org", {"note": "x" * 150000})
        wait_for(lambda: "problem" in status(cluster.first)["registry"], "the copy cannot be written")
        with contextlib.closing(Client(cluster.front, cluster.new_name())) as user:
            cluster.admin(f"CREATE user/{user.name}")
            email = user.append()
            assert user.call("Email/query")["ids"] == [email] and metric(cluster.front, RESENT) == 0
    finally:
        cluster.stop()


@pytest.mark.slow
def test_calls_wait_for_indexing_in_the_background_and_a_stop_does_not(cluster):
    with contextlib.closing(cluster.new_user()) as user, concurrent.futures.ThreadPoolExecutor() as pool:
        append_many(user, 8)
        user.imap("SELECT INBOX")
        for _ in range(12):
            user.imap("COPY 1:* INBOX")
        resent, account = metric(cluster.front, RESENT), user.account

        def read():
            with contextlib.closing(Client(cluster.front, user.name)) as client:
                return Replica(client, account)
        readers = [pool.submit(read) for _ in range(3)]
        wait_for(lambda: metric(cluster.front, RESENT) > resent, "a call is told to come back")
        assert cluster.first.stop() == 0
        cluster.first.start()
        replica, *others = (reader.result() for reader in readers)
        assert [other.states for other in others] == [replica.states] * 2
        assert [(box["totalEmails"], box["totalThreads"]) for box in replica.objects["Mailbox"].values()] == [(8, 2)]
        user.imap("STORE 2:* +FLAGS.SILENT (\\Deleted)")
        restart(cluster)
        replica.check(user)
        assert len(replica.objects["Email"]) == 1


def test_guests_beyond_the_limit_are_served_from_memory(cluster):
    with contextlib.ExitStack() as stack:
        user, *guests = (stack.enter_context(contextlib.closing(cluster.new_user())) for _ in range(3))
        append_many(user, 110)
        for guest in guests:
            user.imap(f"SETACL INBOX {guest.name} lr")
            wait_for(lambda: user.account in guest.session()["accounts"], "the account is listed")
        replicas = {client: Replica(client, user.account) for client in (*guests, user)}
        user.deliver()
        for client, replica in replicas.items():
            replica.check(client)
        assert cluster.first.text().count("jmap.ledger.refused") == 1
        restart(cluster)
        assert guests[1].error("Email/changes", accountId=user.account, sinceState=replicas.pop(guests[1]).states["Email"]) == "cannotCalculateChanges"
        for client, replica in replicas.items():
            replica.check(client)


def logged_in(cluster, name):
    client = Client(cluster.front, name)
    wait_for(lambda: client.http("GET", "/jmap/session").status == 200, f"{name} logs in")
    return contextlib.closing(client)


def create(cluster, name):
    subprocess.run([ROOST, "user", "create", name, "backenda", "-C", cluster.config], input=PASSWORD + "\n", text=True, check=True)
    return logged_in(cluster, name)


@pytest.mark.sanitized
def test_states_follow_a_renamed_user_and_not_the_name(cluster):
    with create(cluster, "ann") as user:
        user.deliver()
        replica = Replica(user, user.account)
    roost("user", "rename", "ann", "anne", "-C", cluster.config)
    with logged_in(cluster, "anne") as renamed:
        renamed.deliver()
        replica.check(renamed)
        assert renamed.account == replica.account and len(replica.objects["Email"]) == 2
    with create(cluster, "ann") as other:
        assert other.call("Email/query")["ids"] == []
        assert other.error("Email/changes", sinceState=replica.states["Email"]) == "cannotCalculateChanges"
        assert other.error("Email/query", accountId=replica.account) == "accountNotFound"


@pytest.mark.slow
@BOTH_CACHES
def test_states_outlive_a_change_of_partition_and_an_undeleted_user(cluster):
    config = "-C", cluster.config
    with create(cluster, "carl") as user:
        append_many(user, 20)
        replica = Replica(user, user.account)
        roost("user", "move", "carl", "--partition", "second", *config)
        user.deliver()
        replica.check(user)
    roost("user", "delete", "carl", *config)
    roost("undelete", "user.carl", *config)
    with logged_in(cluster, "carl") as user:
        user.deliver()
        replica.check(user)
        assert len(replica.objects["Email"]) == 22


def test_a_split_account_names_the_cure(cluster):
    with contextlib.closing(cluster.new_user()) as user:
        cluster.admin(f"CREATE user/{user.name}/Far second")
        with pytest.raises(MethodError, match="roost user gather"):
            user.call("Email/query")


@pytest.mark.slow
def test_mail_and_events_are_read_and_destroyed_on_a_full_disk(small_disk):
    with Server(1, [small_disk("32m")], site=True) as s, contextlib.closing(Client(s.m.add_frontend(web=True), "fred")) as user:
        for number in range(60):
            assert s.takes(b"X-Number: %d\r\n" % number + LARGE)
        replica = Replica(user, user.account)
        device = dav.Client(user.frontend, "fred")
        path, token = device.add(dav.event()), device.sync(device.calendar).token
        use_up(s, LARGE, 900)
        wait_for(lambda: not s.takes(LARGE), "the disk is full")
        device.close()  # its connection may have been idle for too long
        assert device.delete(path).status == 204 and device.sync(device.calendar, token)[path].status == 404
        device.close()
        replica.check(user)
        ids = list(replica.objects["Email"])
        assert len(ids) > 60 and sorted(user.call("Email/set", destroy=ids[:60])["destroyed"]) == sorted(ids[:60])
        replica.check(user)
        wait_for(lambda: s.takes(LARGE), "there is room again", 60)
        replica.check(user)

"""A user whose mailbox fills up gets one message for each threshold, whichever protocol fills it and whoever is the master."""
import contextlib
import email
import itertools

import pytest

from jmap import JmapCluster
from local import LocalMurder, password_of, take_over
from roost import Murder, wait_for
from tools import roost

KIB = 1024
NUMBERS = itertools.count()


def text(size):
    return b"From: pat@example.net\r\n\r\n" + (b"x" * 62 + b"\r\n") * (size // 64)


def user_with_quota(site, *limits):
    name = f"customer{next(NUMBERS)}"
    site.create_account(name, password=password_of(name))
    site.roost("quota", "set", name, *limits)
    return name


def deliver(site, user, size):
    with contextlib.closing(site.lmtp()) as lmtp:
        assert lmtp.deliver("pat@example.net", [user], text(size))[0][0] == 250


def append(site, user, folder, size):
    with site.imap(user) as c:
        assert c.append(folder, None, None, text(size))[0] == "OK"


def warnings(site, user):
    with site.imap(user, mailbox="INBOX") as c:
        return [email.message_from_bytes(c.fetch(n, "(BODY.PEEK[])")[1][0][1]) for n in c.search(None, "FROM postmaster")[1][0].split()]


def subjects(site, user, count):
    wait_for(lambda: len(warnings(site, user)) >= count, f"{user} has {count} warnings")
    return [w["Subject"] for w in warnings(site, user)]


def settle(site):
    """The master examines quotas in batches. Warnings for two other users show that the batch with all earlier changes has ended."""
    for _ in range(2):
        deliver(site, user := user_with_quota(site, "100K"), 85 * KIB)
        subjects(site, user, 1)


@pytest.fixture(scope="module", name="site")
def running_site():
    with LocalMurder(["fred"], pairs=1, restart=False) as m:
        yield m


def test_each_threshold_warns_once_also_across_a_failover(site):
    user = user_with_quota(site, "1000K")
    deliver(site, user, 790 * KIB)
    settle(site)
    assert warnings(site, user) == []
    deliver(site, user, 22 * KIB)
    assert subjects(site, user, 1) == ["Your mailbox is 81% full"]
    assert "its limit is 1000 KB" in warnings(site, user)[0].get_payload()

    old = take_over(site)
    deliver(site, user, 10 * KIB)
    settle(site)
    assert len(warnings(site, user)) == 1
    site.revive(old)

    deliver(site, user, 300 * KIB)
    assert subjects(site, user, 2)[1] == "Your mailbox is full"
    site.wait_in_sync("backenda")
    site.dumps_equal("backenda")


def test_a_warning_is_repeated_only_after_room_was_made(site):
    user = user_with_quota(site, "1000K")
    for size in 700, 70, 40:
        append(site, user, "Sent", size * KIB)
    assert subjects(site, user, 1) == ["Your mailbox is 81% full"]

    def remove_and_add(size):
        with site.imap(user, mailbox="Sent") as c:
            c.store("*", "+FLAGS", "\\Deleted")
            c.expunge()
        settle(site)
        append(site, user, "Drafts", size * KIB)
        settle(site)
        return len(warnings(site, user))
    assert remove_and_add(40) == 1
    assert remove_and_add(70) == 2


def test_the_number_of_messages_counts_and_tiny_limits_get_no_warning(site):
    many, tiny = user_with_quota(site, "1G", "--messages", "100"), user_with_quota(site, "20K", "--messages", "9")
    with site.imap(many) as c:
        for _ in range(80):
            assert c.append("INBOX", None, None, text(0))[0] == "OK"
    deliver(site, tiny, 19 * KIB)
    assert subjects(site, many, 1) == ["Your mailbox is 80% full"]
    assert "uses 80 messages" in warnings(site, many)[0].get_payload()
    settle(site)
    assert warnings(site, tiny) == []


def test_a_small_limit_on_messages_warns_although_the_storage_has_warned(site):
    def add(count):
        for _ in range(count):
            deliver(site, user, 0)
        settle(site)
        return [w["Subject"].removeprefix("Your mailbox is ") for w in warnings(site, user)]
    user = user_with_quota(site, "1000K", "--messages", "20")
    deliver(site, user, 962 * KIB)
    assert add(0) == ["96% full"]
    assert add(14) == ["96% full", "80% full"] and "its limit is 20 messages" in warnings(site, user)[1].get_payload()
    site.revive(take_over(site))
    assert add(2) == ["96% full", "80% full"], "the last place is left for mail"
    assert add(1) == ["96% full", "80% full", "full"]
    site.wait_in_sync("backenda")


@pytest.mark.smoke
@pytest.mark.sanitized
def test_jmap_fills_a_mailbox_with_other_thresholds():
    cluster = JmapCluster(quota_warnings="50").start()
    try:
        user = cluster.new_user()
        cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 200)")
        user.call("Email/import", emails={"a": {"blobId": user.upload(text(110 * KIB), "message/rfc822"), "mailboxIds": {user.mailbox_id(): True}}})
        wait_for(lambda: user.call("Email/query", filter={"subject": "55% full"})["ids"], "the warning")
    finally:
        cluster.stop()


@pytest.mark.parametrize("value", ["80%", "101", "many"])
def test_a_wrong_threshold_is_refused(value):
    member = Murder(limits={"quota_warnings": value}, site=False).first
    member.write()
    assert "needs numbers from 0 to 100" in roost("backend", member, status=None)

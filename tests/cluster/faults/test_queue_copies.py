"""The copies of the hosts' mail queues, with the test in the place of Postfix. tests/site/test_lost_queue.py has the real one."""
import concurrent.futures
import contextlib
import json
import shutil
import signal
import time

import pytest

from local import Lmtp
from postfix_queue import PostfixQueue
from queue_copies import CopyingHost, cluster, contents, new_id, queue_file
from roost import Murder, http, metric, metrics_of, roost, send_signal, status, wait_for
from wrong_clock import Clock

LARGE = "\n".join(["x" * 900] * 700)  # two pieces


def problems(front):
    return {p["kind"] for p in json.loads(http(f"127.0.0.1:{front.admin}", "/health.json")[1])["problems"] if p["kind"].startswith("queue_")}


def test_one_other_host_gets_the_mail_that_waits_and_the_owner_yields_it():
    with cluster() as m:
        one, others = m.host("one"), [m.host("two"), m.host("three")]
        sent, deferred, held = one.receive(), one.receive(["done@example.net", "pat@example.net"], LARGE), one.receive()
        one.files()[sent].unlink()
        one.mark_done(deferred, "done@example.net")
        one.move(deferred, "deferred/A")
        one.move(held, "hold")
        one.settle()
        latest = one.receive()
        one.stop()
        waiting = contents(one)
        m.master().kill()
        wait_for(lambda: sum(len(host.files()) for host in others) == 3, "the takeover", 60)
        assert contents(others[0]) | contents(others[1]) == waiting
        assert others[0].places() | others[1].places() == {deferred: "incoming", held: "hold", latest: "incoming"}
        assert f"{latest}: taken over from one, user=fred\n{latest}: message-id=<{latest}@example.org>" in "".join(host.log.read_text() for host in others)

        (one.dir / "active" / (uncopied := new_id())).write_bytes(queue_file(uncopied, ["pat@example.net"]))
        (one.dir / "active" / uncopied).chmod(0o700)
        one.boot()
        assert {place for queue_id, place in one.places().items() if queue_id != uncopied} <= {"hold"}
        wait_for(lambda: one.places() == {uncopied: "incoming"}, "only the message without a copy is left")
        assert sum(len(host.files()) for host in others) == 3


def test_a_host_that_is_cut_off_holds_its_copied_mail_and_accepts_more():
    with cluster() as m:
        one = m.host("one")
        front = m.add_frontend({"queue_socket": one.queue.socket})
        copied, held = one.receive(), one.receive()
        one.move(copied, "deferred/A")
        one.move(held, "hold")
        one.settle()
        assert one.stop(signal.SIGTERM) == 0
        one.start()
        assert one.places()[copied] == "deferred/A", "a restart parks nothing"
        for member in m.members.values():
            member.kill()
        wait_for(lambda: one.places()[copied] == "hold", "the message is parked")
        wait_for(lambda: "queue_not_copied" in problems(front), "the warning", 60)
        assert metric(front, "roost_queue_copies_up") == 0
        later = one.receive()
        for member in m.members.values():
            member.start()
        wait_for(lambda: one.places() == {copied: "deferred/A", held: "hold", later: "active"} and one.status()["copied"] == 3, "all is as before", 60)
        wait_for(lambda: problems(front) <= {"queue_held", "queue_old"}, "the warning ends", 60)
        assert metric(front, "roost_queue_copies_up") == 1


def test_a_host_without_copies_is_reported_once_another_one_makes_them():
    with cluster() as m, contextlib.closing(PostfixQueue(f"{m.dir}/plain-queue")) as queue:
        plain = m.add_frontend({"queue_socket": queue.socket})
        wait_for(lambda: metric(plain, "roost_queue_service_up"), "the figures")
        assert not problems(plain)
        m.add_frontend({"queue_socket": m.host("one").queue.socket})
        wait_for(lambda: problems(plain) == {"queue_not_copied"}, "the warning", 60)


def test_a_host_that_makes_no_copies_does_not_hide_its_parked_mail():
    with cluster() as m:
        one = m.host("one")
        front = m.add_frontend({"queue_socket": one.queue.socket})
        queue_id = one.receive()
        one.stop()
        for member in m.members.values():
            member.kill()
        one.config.write_text(one.config.read_text() + "queue_copies: no\n")
        one.boot()
        wait_for(lambda: "queue_copies_stuck" in problems(front), "the warning", 60)
        assert one.places() == {queue_id: "hold"}
        assert "roost_queue_copies_up" not in metrics_of(front)


def test_a_member_on_the_same_host_is_no_copy_and_min_copies_defers():
    with cluster() as m:
        one, master = m.host("one"), m.master()
        replica = next(member for member in m.members.values() if member is not master)
        m.kill_replica(master, replica)
        one.receive()
        assert "fewer than 2 members" in wait_for(lambda: one.status()["error"], "the error")
        master.values["min_copies"] = 2
        master.write()
        master.process.send_signal(signal.SIGHUP)
        wait_for(lambda: one.status()["defers"], "the service has the setting")
        one.receive(reply="y451 ")
        replica.start()
        wait_for(lambda: "error" not in one.status(), "the error ends", 60)
        one.receive()


def lose_directory_and_replica(m, host):
    """As in the reboot of one of two hosts. HOST has received no mail before, so its milter has no link yet."""
    master = m.master()
    replica = next(member for member in m.members.values() if member is not master)
    wait_for((host.dir / "roost/known").exists, "the server has answered")
    m.kill_replica(master, replica)
    m.mupdate.kill()
    return replica


@pytest.mark.parametrize("min_copies, reply", [(1, "c"), (2, "y451 ")])
def test_mail_does_not_wait_for_a_missing_directory_and_is_copied_again_afterwards(min_copies, reply):
    with cluster(queue_takeover_s=300, min_copies=min_copies) as m:
        one = m.host("one")
        replica = lose_directory_and_replica(m, one)
        (one.dir / "active" / one.receive(reply=reply)).unlink(missing_ok=True)
        wait_for(lambda: "error" in one.status(), "the outage lasts", 60)
        began = time.monotonic()
        one.receive(reply=reply)
        assert time.monotonic() - began < 4
        m.mupdate.start()
        replica.start()
        wait_for(lambda: "error" not in one.status(), "the error ends", 60)
        one.settle()
        one.receive()
        one.stop()
        new = m.host("new", "one")
        wait_for(lambda: contents(new) == contents(one), "each accepted message had a copy", 60)


def test_mail_gets_its_copy_without_the_directory():
    """With two copies required, only a stored one lets the message pass."""
    with cluster(queue_takeover_s=300, min_copies=2) as m:
        one = m.host("one")
        wait_for(lambda: one.status()["defers"], "the server has answered")
        m.mupdate.kill()
        wait_for(lambda: "peer.mupdate.lost" in one.log.read_text(), "the service has noticed")
        one.receive()
        m.mupdate.start()
        one.stop()
        new = m.host("new", "one")
        wait_for(lambda: contents(new) == contents(one), "the message had a copy", 60)


@pytest.mark.parametrize("former_master, min_copies", [("stopped", 1), ("replica", 2)])
def test_the_service_finds_a_new_master_without_the_directory(former_master, min_copies):
    """The role moves just before the directory stops, as in the reboot of a host that has both."""
    with cluster(queue_takeover_s=300, min_copies=min_copies) as m:
        one, former = m.host("one"), m.master()
        one.receive()
        send_signal(one.process.pid, signal.SIGSTOP)
        former.stop()
        master = wait_for(m.master, "the role has moved")
        if former_master == "replica":
            former.start()
            assert m.wait_master() is master
        else:
            wait_for(lambda: status(master)["in_sync"] == master.name, "the master serves alone")
        m.mupdate.kill()
        send_signal(one.process.pid, signal.SIGCONT)
        wait_for(lambda: "peer.mupdate.lost" in one.log.read_text(), "the service has noticed")
        began = time.monotonic()
        one.receive()
        assert time.monotonic() - began < 4
        m.mupdate.start()


def test_the_service_asks_a_directory_that_has_returned():
    """The members that it remembers may no longer include the master."""
    def connections():
        return one.log.read_text().count("peer.mupdate.connected")

    with cluster(queue_takeover_s=300) as m:
        one = m.host("one")
        one.receive()
        m.mupdate.kill()
        wait_for(lambda: "peer.mupdate.lost" in one.log.read_text(), "the service has noticed")
        m.mupdate.start()
        former, before = m.wait_master(), connections()
        former.stop()
        wait_for(m.master, "the role has moved")
        one.receive()
        assert connections() > before


@pytest.mark.parametrize("master, limit_s", [("running", 4), ("lost", 26)])
def test_messages_do_not_wait_for_a_missing_directory_one_after_another(master, limit_s):
    def seconds_to_receive():
        began = time.monotonic()
        one.receive()
        return time.monotonic() - began

    with cluster(queue_takeover_s=300) as m, concurrent.futures.ThreadPoolExecutor(8) as pool:
        one = m.host("one")
        member = m.master()
        lose_directory_and_replica(m, one)
        wait_for(lambda: "peer.mupdate.lost" in one.log.read_text(), "the service has noticed")
        if master == "lost":
            member.kill()
        waits = [pool.submit(seconds_to_receive) for _ in range(8)]
        assert max(wait.result() for wait in waits) < limit_s


def test_a_failing_keeper_does_not_keep_new_mail_from_its_copy_after_the_directory_has_returned():
    with cluster(queue_takeover_s=300, min_copies=2) as m:
        one = m.host("one")
        replica = lose_directory_and_replica(m, one)
        (one.dir / "maildrop").rmdir()
        (one.dir / "maildrop").symlink_to("maildrop")
        wait_for(lambda: "upkeep_error" in one.status(), "the queue cannot be scanned", 60)
        one.receive(reply="y451 ")
        m.mupdate.start()
        replica.start()
        (one.dir / "incoming" / (queue_id := new_id())).write_bytes(queue_file(queue_id, ["pat@example.net"], has_sizes=False))
        wait_for(lambda: one.ask_milter(queue_id) == "c", "a message gets its copy", 60, pause=1)


def test_a_running_host_keeps_its_mail_and_one_with_an_empty_disk_gets_it_back():
    with cluster() as m:
        old, two = m.host("old", "frontend1"), m.host("two")
        front = m.add_frontend({"queue_socket": old.queue.socket})
        queue_id = old.receive()
        old.stop()
        wait_for(lambda: "queue_copies_down" in problems(front), "the warning")  # which takes longer than queue_takeover_s
        assert not two.files()
        new = m.host("new", "frontend1")
        wait_for(lambda: new.places() == {queue_id: "incoming"}, "the takeover")
        old.start()
        wait_for(lambda: not old.files(), "the old host yields")
        old.settle()
        assert list(new.files()) == [queue_id]


def test_a_disk_from_a_snapshot_gets_the_later_mail_back_but_not_what_it_has_delivered():
    with cluster(queue_takeover_s=300) as m:
        one, two = m.host("one"), m.host("two")
        delivered, waiting = one.receive(), one.receive()
        one.stop()
        one.files()[delivered].unlink()
        one.start()
        wait_for(lambda: one.status()["remaining"] == 1, "the copy of the delivered message is dropped")
        assert one.places() == {waiting: "active"}, "nothing is recovered, or parked under a running Postfix"
        shutil.copytree(one.dir / "roost/known", snapshot := one.dir / "snapshot")

        later, foreign = one.receive(body=LARGE), two.receive()
        (two.dir / "stopped").touch()
        two.command("hand-over")
        one.move(later, "hold")
        one.settle()
        one.stop()
        before = contents(one)
        for queue_id in later, foreign:
            one.files()[queue_id].unlink()
        shutil.rmtree(one.dir / "roost/known")
        snapshot.rename(one.dir / "roost/known")
        one.boot()
        wait_for(lambda: one.places() == {waiting: "incoming", later: "hold", foreign: "incoming"}, "the recovery")
        assert contents(one) == before
        for path in one.files().values():
            path.unlink()
        wait_for(lambda: not any((one.dir / "roost/known").iterdir()), "the copies are dropped")


def test_a_machine_that_resumes_from_a_snapshot_of_its_memory_gets_the_later_mail_back():
    """A twin with the same identity plays the machine's later life, and the members' clock skips that time."""
    with cluster(queue_takeover_s=300) as m:
        one, twin, clock = m.host("one"), m.host("twin", "one"), Clock(*m.members.values())
        waiting = one.receive()
        one.settle()
        twin.stop()
        shutil.copy(one.dir / "roost/identity", twin.dir / "roost/identity")
        twin.start()
        wait_for(twin.files, "the twin has the first message")
        later = twin.receive()
        twin.stop()
        clock.set(60)
        for member in m.members.values():
            member.kill()
        for member in m.members.values():
            member.start()
        wait_for(lambda: one.places() == {waiting: "active", later: "incoming"}, "the recovery", 60)


def test_the_queue_of_a_removed_machine_is_sent_except_for_what_was_taken_over():
    with cluster() as m:
        old, two = m.host("old"), m.host("two")
        copied = old.receive()
        old.stop()
        wait_for(two.files, "the takeover", 60)
        two.files()[copied].unlink()
        for directory in "deferred/A", "hold":
            (path := old.dir / directory / new_id()).write_bytes(queue_file(path.name, ["pat@example.net"], LARGE))
            path.chmod(0o700)
        uncopied = {queue_id: content for queue_id, content in contents(old).items() if queue_id != copied}

        def hand_over(directory, status=0):
            return two.command("hand-over", "--from", directory, "-C", two.config, status=status)
        assert "own queue" in hand_over(two.dir, 1) and "no copy of" in hand_over(m.dir, 1) and "No such file" in hand_over(f"{m.dir}/none", 1)
        shutil.copytree(two.dir, f"{m.dir}/live", ignore=shutil.ignore_patterns("socket", "milter", "control"))
        assert "was at work" in hand_over(f"{m.dir}/live", 1)
        (old.dir / "maildrop/ABCDEF").touch(0o744)
        assert "only mail from the sendmail command is left" in hand_over(old.dir, 1)
        (old.dir / "maildrop/ABCDEF").unlink()
        hand_over(old.dir)
        wait_for(lambda: contents(two) == uncopied, "the mail without a copy has arrived")
        assert not old.files() and sorted(two.places().values()) == ["hold", "incoming"]


def test_mail_that_cannot_have_a_copy_is_not_parked():
    with cluster() as m:
        off = m.host("off", queue_copies="no")
        wait_for((off.dir / "roost/known").exists, "the server has answered")
        for member in m.members.values():
            member.kill()
        for host in off, m.host("new"):
            queue_id = host.receive()
            host.stop()
            host.boot()
            wait_for(lambda: "error" in host.status(), "the error", 60)
            assert host.places() == {queue_id: "active"}


def test_a_copy_without_the_secret_does_not_enter_a_queue():
    with cluster() as m:
        other, two = m.host("other", queue_copy_secret="another-secret-of-sufficient-length"), m.host("two")
        front = m.add_frontend({"queue_socket": two.queue.socket})
        queue_id = other.receive()
        other.stop()
        wait_for(lambda: "queue_copies_damaged" in problems(front), "the warning", 60)
        assert not two.files() and f"queue.copy.damaged frontend=other queue={queue_id}" in two.log.read_text()
        two.command("drop-damaged", "--yes")
        wait_for(lambda: not problems(front), "the warning ends")
        other.boot()
        wait_for(lambda: other.places() == {queue_id: "incoming"} and other.status()["copied"] == 1, "the owner still sends the original")


def test_a_further_word_of_the_secret_opens_earlier_copies():
    old, new = "the-old-secret-of-sufficient-length", "the-new-secret-of-sufficient-length"
    with cluster() as m:
        lost, survivor = m.host("lost", queue_copy_secret=old), m.host("survivor", queue_copy_secret=f"{new} {old}")
        lost.receive()
        lost.stop()
        wait_for(survivor.files, "the copy is taken over", 60)


def test_copies_from_a_backup_are_held_and_later_ones_are_sent():
    with cluster() as m:
        lost, survivor = m.host("lost"), m.host("survivor")
        old, delivered = lost.receive(), survivor.receive()
        roost("backup", f"{m.dir}/backup", "-C", m.master().config)
        survivor.files()[delivered].unlink()
        wait_for(lambda: not (survivor.dir / "roost/known" / delivered).exists(), "the copy is dropped")
        for host in lost, survivor:
            host.stop()
        for member in m.members.values():
            member.kill()
            shutil.rmtree(member.values["partition-default"])
            roost("restore", "--from", f"{m.dir}/backup", "-C", member.config)
        for member in m.members.values():
            member.start()
        survivor.boot()
        wait_for(lambda: survivor.places() == {old: "hold", delivered: "hold"}, "the takeover", 60)
        new = survivor.receive()
        survivor.settle()
        survivor.stop()
        third = m.host("third")
        wait_for(lambda: third.places() == {old: "hold", delivered: "hold", new: "incoming"}, "the next takeover", 60)


def test_hand_over_succeeds_only_when_another_host_has_everything():
    with cluster(queue_takeover_s=300) as m:
        one, two = m.host("one"), m.host("two")
        partly_done, held = one.receive(["done@example.net", "pat@example.net"]), one.receive()
        assert "Postfix is running" in one.command("hand-over", "--wait", 1, status=1)
        for host in one, two:
            (host.dir / "stopped").touch()
        one.mark_done(partly_done, "done@example.net")
        one.move(held, "hold")
        waiting = contents(one)
        assert "messages that are left: 2; no other host" in one.command("hand-over", "--wait", 7, status=1)
        (two.dir / "stopped").unlink()
        (one.dir / "maildrop/ABCDEF").touch(0o744)
        assert "has not passed the filter" in one.command("hand-over", status=1)
        (one.dir / "maildrop/ABCDEF").unlink()
        one.command("hand-over")
        assert (contents(one), contents(two), two.places()[held]) == ({}, waiting, "hold")


def test_an_empty_queue_is_handed_over_without_the_server_or_the_service():
    with cluster() as m:
        one = m.host("one")
        delivered = one.receive()
        for member in m.members.values():
            member.kill()
        (one.dir / "stopped").touch()
        (one.dir / "incoming" / new_id()).touch(0o600)  # Postfix was stopped while it received this one
        assert "messages that are left: 1" in one.command("hand-over", "--wait", 15, status=1)
        one.files()[delivered].unlink()
        one.command("hand-over")
        one.stop()
        one.command("hand-over")


@pytest.mark.slow
@pytest.mark.real_time
def test_a_queue_of_50000_messages_is_copied_and_taken_over_while_mail_arrives():
    with cluster(index_map_size="1G") as m:
        one, two = m.host("one"), m.host("two")
        for queue_id in (ids := [new_id() for _ in range(50000)]):
            (path := one.dir / "deferred/A" / queue_id).write_bytes(queue_file(queue_id, ["pat@example.net"]))
            path.chmod(0o700)
        wait_for(lambda: one.status()["copied"] == len(ids), "all is copied", 300)
        one.stop()
        wait_for(lambda: any((two.dir / "incoming").iterdir()), "the takeover begins", 60)
        ids.append(two.receive())
        wait_for(lambda: two.status()["copied"] == len(ids), "the takeover ends", 400)
        assert sorted(two.files()) == ids
        one.start()
        wait_for(lambda: one.status()["remaining"] == 0, "the owner yields", 300)
        assert not one.files()


def test_a_purge_erases_the_server_that_has_had_copies():
    with Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}) as m, contextlib.closing(CopyingHost(m, "one")) as one:
        (one.dir / "active" / one.receive(body=LARGE)).unlink()
        wait_for(lambda: one.status()["remaining"] == 0, "the copy is dropped")
        m.add_frontend()
        m.roost("user", "create", "ann", "backendb", text="a long password\n")
        assert "backenda1: erased" in m.roost("user", "delete", "ann", "--purge", "--wait")


@pytest.mark.parametrize("has_queue", [True, False])
def test_a_queue_id_is_stored_once_for_each_recipient(has_queue):
    def message(queue_id):
        forged = "Received: by mail.example.org (Postfix) id 4cFirstOne1z1; Mon, 4 Jan 2027 10:00:00 +0000\r\n"
        return f"Received: by mail.example.org (Postfix) id {queue_id}; Mon, 4 Jan 2027 10:00:00 +0000\r\n{forged}Message-ID: <a@b>\r\n\r\nHi\r\n".encode()
    with Murder() as m:
        for user in "fred", "bob":
            m.create_user(user)
        front = m.add_frontend({"queue_socket": f"{m.dir}/no-service"} if has_queue else {})
        with contextlib.closing(Lmtp(f"127.0.0.1:{front.lmtp}")) as lmtp:
            for queue_id, recipients in ("4cFirstOne1z1", ["fred"]), ("4cFirstOne1z1", ["bob", "fred"]), ("4cSecondOnez1", ["fred"]):
                assert {code for code, _ in lmtp.deliver("pat@example.net", recipients, message(queue_id))} == {250}
        for user, count in ("fred", 2), ("bob", 1):
            with m.imap(user) as client:
                assert client.select()[1] == [b"%d" % count]


def test_an_attempt_that_has_stored_nothing_does_not_suppress_the_next():
    message = b"Received: by mail.example.org (Postfix) id 4cFirstOne1z1; Mon, 4 Jan 2027 10:00:00 +0000\r\n\r\n" + b"Hello\r\n" * 1000
    with Murder(sieve=True, limits={"lmtp_strict_quota": "yes"}) as m:
        for user in "fred", "bob":
            m.create_user(user)
        front = m.add_frontend({"queue_socket": f"{m.dir}/no-service"})
        m.roost("sieve", "put", "bob", "main", "-", "--activate", text='require ["envelope", "subaddress"]; if envelope :detail "to" "junk" { discard; }')
        with contextlib.closing(Lmtp(f"127.0.0.1:{front.lmtp}")) as lmtp, m.imap("admin") as admin:
            def deliver(recipient):
                return lmtp.deliver("pat@example.net", [recipient], message)[0][0]
            assert admin.setquota("user/fred", "(STORAGE 1)")[0] == "OK" and deliver("fred") == 452
            assert admin.setquota("user/fred", "(STORAGE 1000)")[0] == "OK"
            assert [deliver(recipient) for recipient in ("fred", "fred", "bob+junk", "bob+work", "bob+work")] == [250] * 5
        for user in "fred", "bob":
            with m.imap(user) as client:
                assert client.select()[1] == [b"1"]

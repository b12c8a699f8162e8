"""Backups of a busy cluster to a directory, the pruning of the archive's copy, and a member that hangs."""
import concurrent.futures
import signal
import threading

from backed_up import LONG_AGO, Site
from roost import wait_for


def test_backups_during_moves_and_compactions_can_be_restored(tmp_path):
    users, stop = ["fred", "mary", "ann", "bob"], threading.Event()
    with Site(tmp_path, users=users, cores=16, settings={"backup_keep_s": 0}) as site:
        def repeat(action):
            while not stop.wait(0.02):
                action()

        for user in users:
            site.add(user, LONG_AGO)
        for _ in range(8):
            site.add("bob", lines=20000)
        added = {user: site.mail(user) for user in users}
        actions = [lambda: added["ann"].append(site.add("ann", lines=20)), lambda: site.move_away("fred"), lambda: site.move_away("mary"),
                   lambda: stop.wait(2) or site.compact(site.home("bob"))]
        with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
            workers = [pool.submit(repeat, action) for action in actions]
            try:
                for _ in range(6):
                    expected = {user: set(mail) for user, mail in added.items()}
                    print(site.run("backup"))
                    assert "warning" not in site.run("backup", "--test")
            finally:
                stop.set()
        for worker in workers:
            worker.result()
        assert "warning" not in site.wipe_and_restore()
        for user in users:
            wait_for(lambda: expected[user] <= set(site.mail(user)), f"{user} is served")
        site.run("backup")
        site.run("backup", "--test")


def test_deleted_mail_leaves_the_archive_and_its_copy(tmp_path):
    with Site(tmp_path, pairs=1, settings={"backup_keep_s": 0, "archive_grace_s": 0}) as site:
        def count_objects():
            site.compact("backenda")
            site.run("backup")
            return [len(list(folder.glob("mail/*/*"))) for folder in (site.archive, tmp_path / "backups/archive")]

        site.add("fred", LONG_AGO)
        site.add("mary", LONG_AGO)
        assert count_objects() == [2, 2]
        site.run("user", "delete", "mary", "--purge")
        wait_for(lambda: count_objects() == [1, 1], "the object is deleted twice", 120)
        for path in [site.archive / "label", *site.archive.glob("*/*/*")]:
            path.unlink()
        site.run("restore", "--archive", on="backenda1")
        site.compact("backenda")
        assert len(site.mail("fred")) == 1


def test_the_master_replaces_a_frozen_replica(tmp_path):
    with Site(tmp_path, pairs=1) as site:
        master, replica = site.wait_master("backenda"), site.replica("backenda")
        assert f"by {replica}" in site.run("backup")
        site.kill(replica, signal.SIGSTOP)
        assert f"by {master}" in site.run("backup")
        site.kill(replica, signal.SIGCONT)
        site.wait_master("backenda")
        assert f"by {replica}" in site.run("backup")

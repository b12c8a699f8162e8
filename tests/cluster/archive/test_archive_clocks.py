"""The release of an object and a backup's hold are dated by different clocks."""
from pathlib import Path

from archiving import ArchiveWorld, archive_status
from roost import wait_for
from tools import roost
from wrong_clock import Clock, wait_for_doubt, wait_for_trust


def test_a_master_whose_clock_was_behind_keeps_what_a_backup_needs(tmp_path):
    with ArchiveWorld(own_directories=True, archive_grace_s=0, expunge_delay=0) as w:
        master, replica = w.roles()
        clock = Clock(replica)
        replica.stop()
        replica.start()
        w.fail_over()
        master, replica = replica, master
        w.add("fred", 2)
        w.compact()
        stored, = Path(master.values["archive_url"]).glob("mail/*/*")
        roost("backup", tmp_path / "backup", master)

        clock.set(-7200)
        wait_for_doubt(master, "jump")
        w.expunge("fred", 2)
        w.compact(master)
        wait_for(lambda: archive_status(master)["unused_bytes"], "the object is released")
        assert stored.exists()

        clock.set(0)
        wait_for_trust(master)
        w.compact(master)
        assert stored.exists()

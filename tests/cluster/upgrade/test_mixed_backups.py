"""A member of release 0.3.0 and one of this version take turns at backup_url."""
import json
import os

import pytest

import released
from backed_up import flip_bit
from roost import Murder, wait_for
from s3 import S3Server
from tools import roost, write_admin_config

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
FIRST_WITH_BACKUP_URL = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def test_an_old_member_continues_marked_backups_and_the_master_tests_them(tmp_path):
    def status():
        return json.loads(roost("status", "--json", "-C", admin))

    def back_up_on_replica():
        """The master stands in for a replica that is slow to begin."""
        return wait_for(lambda: "by backenda2" in (printed := roost("backup", "-C", admin)) and printed, "the replica makes a backup")

    def restart_replica(executable):
        m.kill_replica(master, replica)
        replica.executable = executable
        replica.start()
        wait_for(m.in_sync_master, "both are in sync")

    key, admin, old = tmp_path / "key", tmp_path / "admin.conf", released.executable(FIRST_WITH_BACKUP_URL)
    key.write_text(os.urandom(32).hex() + "\n")
    with S3Server() as s3:
        m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]},
                   limits={**s3.settings, "backup_url": s3.url(), "archive_key_file": key, "backup_interval_s": 0}, site=False)
        master, replica = m.members.values()
        new = replica.executable
        master.values["backup_test_interval_s"] = 1
        m.mupdate.executable = replica.executable = old
        m.start_pair()
        try:
            write_admin_config(admin, m.mupdate_port)
            back_up_on_replica()
            wait_for(lambda: "backup.test.passed" in master.text(), "the master tests the old member's backup")

            replica.values["backup_verify_budget"] = 1 << 40
            restart_replica(new)
            back_up_on_replica()
            first = min(name for name in list(s3.objects) if name.startswith("points/"))
            s3.objects[first] = flip_bit(s3.objects[first])
            assert "earlier backups of backenda are damaged" in roost("backup", "-C", admin)

            del replica.values["backup_verify_budget"]
            restart_replica(old)
            assert "damaged" not in back_up_on_replica()
            wait_for(lambda: not [p for p in status()["health"]["problems"] if p["kind"].startswith("backup_")], "a test passes")
            oldest, *others = json.loads(roost("backup", "--list", "--json", master))["backups"]
            assert not oldest["is_complete"] and all(row["is_complete"] for row in others)
        finally:
            m.stop()

"""Backups at backup_url while the member's clock jumps."""
import json
import os

from roost import Murder, wait_for
from s3 import S3Server
from tools import roost, write_admin_config
from wrong_clock import Clock, wait_for_doubt, wait_for_trust


def test_a_jump_expires_no_backup_and_a_test_that_hangs_is_overdue(tmp_path):
    def problems():
        return {p["kind"] for p in json.loads(roost("status", "--json", "-C", admin))["health"]["problems"]}

    def times():
        return [row["time"] for row in json.loads(roost("backup", "--list", "--json", member))["backups"]]

    key, admin = tmp_path / "key", tmp_path / "admin.conf"
    key.write_text(os.urandom(32).hex() + "\n")
    with S3Server() as s3:
        m = Murder(users=["fred"], backends={"backenda": ["backenda1"]},
                   limits={**s3.settings, "backup_url": s3.url(), "archive_key_file": key, "backup_interval_s": 0, "backup_keep_s": 300,
                           "backup_test_interval_s": 300}, site=False)
        member = m.members["backenda1"]
        clock = Clock(member)
        m.start()
        try:
            m.create_user("fred")
            write_admin_config(admin, m.mupdate_port)
            for _ in range(3):
                roost("backup", "-C", admin)
            held = s3.hold("GET", "data/")
            clock.set(800)
            wait_for_doubt(member, "jump")
            held.wait()
            wait_for(lambda: "backup_test_overdue" in problems(), "the warning")
            held.release()
            wait_for(lambda: not any(kind.startswith("backup_") for kind in problems()), "the test passes")

            roost("backup", "-C", admin)
            assert len(times()) == 4
            clock.set(0)
            wait_for_trust(member)
            roost("backup", "-C", admin)
            assert len(times()) == 5 and times() == sorted(times())
        finally:
            m.stop()

"""`roost status` names the remedy when the mupdate server refuses a restored partition."""
import os
import shutil
import subprocess

from roost import ROOST, Murder, free_port, http, wait_for
from tools import run, write_admin_config


def test_status_recommends_replace_after_an_exact_restore():
    m = Murder(backends={"backenda": ["a1", "a2"]}, site=False)
    m.mupdate.values["admin_listen"] = page = f"127.0.0.1:{free_port()}"
    admin, backup = m.dir + "/admin.conf", m.dir + "/backup"
    write_admin_config(admin, m.mupdate_port)

    def status():
        return subprocess.run([ROOST, "status", "-C", admin], capture_output=True, text=True, timeout=60).stdout
    try:
        m.start_pair()
        wait_for(m.in_sync_master, "the pair is in sync")
        os.mkdir(backup)
        run("backup", backup, "-C", m.first.config)
        for d in m.mupdate, *m.members.values():
            d.stop()
        for name in m.members:
            shutil.rmtree(f"{m.dir}/{name}")
        run("restore", "--from", backup, "--exact", "-C", m.first.config)
        for d in m.mupdate, *m.members.values():
            d.start()
        wait_for(lambda: status().count("cannot join with its partition") == 2, "both members are refused")
        text = status()
        assert "roost replace --yes" in text and "give-up" not in text and "Cyrus" not in text, text
        assert "give-up" not in http(page, "/status.json")[1]
        m.first.stop()
        run("replace", "--yes", "-C", m.first.config)
        m.first.start()
        wait_for(m.in_sync_master, "the pair is in sync again")
        assert "cannot join" not in status()
    finally:
        m.stop()

"""Whose records a server may deactivate beside its own: only a Roost master, and only those of Cyrus."""
import contextlib

from mupdate import Mupdate, join
from roost import Murder, wait_for


def test_only_a_master_deactivates_records_of_cyrus():
    m = Murder(users=[], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, site=False)
    m.mupdate.start()
    with contextlib.closing(wait_for(lambda: Mupdate(m, "admin"), "it listens")) as admin:
        master, other = join(m, "backenda", "backenda1")[0], join(m, "backendb", "backendb1", "backendb")[0]
        wait_for(lambda: m.mupdate.text().count("directory.reign.granted") == 2, "both servers have a master")
        replica = join(m, "backenda", "backenda2")[0]
        admin.ok("ACTIVATE", "user.roost", "backendb!default", "")
        admin.ok("ACTIVATE", "user.cyrus", "cyrus!default", "")
        assert master.do("DEACTIVATE", "user.roost", "backendb")[1].startswith("NO")
        assert master.do("DEACTIVATE", "user.roost", "cyrus")[1].startswith("NO")
        assert replica.do("DEACTIVATE", "user.cyrus", "cyrus")[1].startswith("NO")
        assert master.do("DEACTIVATE", "user.cyrus", "cyrus")[1].startswith("OK")
        for c in master, other, replica:
            c.close()
    assert m.mupdate.stop() == 0

"""New users go to the server that has fewer of them."""
import imaplib
import subprocess

from roost import PASSWORD, ROOST, Murder
from tools import write_admin_config


def test_an_empty_server_is_filled_first():
    m = Murder(users=(), backends={"backenda": ["backenda1"], "BackendB": ["backendb1"]})
    m.start()
    try:
        m.add_frontend()
        admin = m.imap("admin")
        for i in range(30):
            assert admin.create(f"user/old{i}")[0] == "OK"
        # One frontend sees them come, the other one is told all at once.
        m.add_frontend()
        for number, count in ((0, 4), (1, 4)):
            c = imaplib.IMAP4("127.0.0.1", m.frontends[number].imap, timeout=20)
            c.login("admin", PASSWORD)
            for i in range(count):
                assert c.create(f"user/new{number}{i}")[0] == "OK"
        conf = m.dir + "/admin.conf"
        write_admin_config(conf, m.mupdate_port)
        rows = [x.split() for x in subprocess.run([ROOST, "user", "list", "-C", conf], capture_output=True, text=True).stdout.splitlines()[1:]]
        assert {x[1].lower() for x in rows if x[0].startswith("new")} == {"backendb"} and len(rows) == 38, rows
    finally:
        m.stop()

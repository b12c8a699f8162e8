"""Configurations that are allowed and serve fewer than expected: the daemon runs, and says so."""
import re

import pytest

from roost import PASSWORD, Murder, free_port, wait_for


@pytest.fixture
def quiet():
    """Daemons that are not started, and that nobody else needs."""
    m = Murder()
    m.front = m.new_frontend("front", {
        "member": "front", "configdirectory": m.dir + "/front", "users_file": m.users, "admins": "admin", "proxy_authname": "frontend",
        "proxy_password": PASSWORD, "mupdate_authname": "frontend", "mupdate_password": PASSWORD,
        "mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port, "imap_listen": f"127.0.0.1:{free_port()}"})
    yield m


@pytest.mark.parametrize("which, change, doubtful", [
    ("mupdate", {}, []),
    ("mupdate", {"servers": None}, ["servers"]),
    ("mupdate", {"servers": None, "members-backenda": "one=192.0.2.1"}, []),
    ("backend", {}, []),
    ("backend", {"lmtp_listen": None}, ["lmtp_listen"]),
    ("backend", {"pop3_listen": "0.0.0.0:0", "imap_listen": "[::]:0", "admin_listen": "*:0"}, ["admin_listen", "imap_listen", "pop3_listen"]),
    ("frontend", {}, []),
    ("frontend", {"imap_listen": "*:0"}, []),  # clients come from everywhere
    ("frontend", {"imap_listen": None, "admin_listen": "127.0.0.1:0"}, ["imap_listen"]),
    ("frontend", {"imap_listen": None, "lmtp_listen": "127.0.0.1:0"}, []),
])
def test_what_serves_fewer_than_expected_is_told(quiet, which, change, doubtful):
    d = {"mupdate": quiet.mupdate, "backend": quiet.first, "frontend": quiet.front}[which]
    d.values = {k: v for k, v in {**d.values, **change}.items() if v is not None}
    d.start()
    try:
        wait_for(lambda: ".role.started" in d.text() or d.process.poll() is not None, "it has started")
    finally:
        assert d.stop() == 0, d.tail()
    assert sorted(re.findall(r" warning config\.key\.doubtful .*?key=(\S+)", d.text())) == doubtful

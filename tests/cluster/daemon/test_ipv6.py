"""A murder that has IPv6 only: every key takes such an address, and what daemons tell each other leads there."""
import imaplib
import subprocess

import pytest

from local import Lmtp
from network import has_ipv6
from roost import PASSWORD, ROOST, Murder, free_port, http, wait_for


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")
def test_a_murder_on_ipv6():
    m = Murder()
    one = m.first

    def move(d):
        d.values.update({k: str(v).replace("127.0.0.1:", "[::1]:") for k, v in d.values.items() if k.endswith("_listen") or k == "sync_peers"})
        d.values["mupdate_server"] = "[::1]"  # and mupdate_port
    move(m.mupdate)
    del m.mupdate.values["mupdate_server"]
    move(one)
    try:
        m.mupdate.start()
        one.start()
        wait_for(lambda: http(f"[::1]:{one.admin}", "/role")[0] == 200, "the backend serves")
        # A frontend's clients come in IPv4, too.
        limits = {f"{k}_listen": f"*:{p}" for k, p in (("imap", free_port()), ("lmtp", free_port()))}
        front = m.add_frontend({"mupdate_server": "[::1]", **limits})
        imap, lmtp = (int(front.values[f"{k}_listen"][2:]) for k in ("imap", "lmtp"))
        for host in ("127.0.0.1", "::1"):
            c = imaplib.IMAP4(host, imap, timeout=20)
            c.login("admin", PASSWORD)
            assert c.create(f"user/{'fred' if host == '::1' else 'bob'}")[0] == "OK"
            c.logout()
        c = Lmtp(f"127.0.0.1:{lmtp}")
        assert c.deliver("s@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")[0][0] == 250
        c.close()
        c = imaplib.IMAP4("::1", imap, timeout=20)
        c.login("fred", PASSWORD)
        c.select("INBOX")
        assert b"([IPv6:::1])" in c.fetch("1", "(BODY[HEADER.FIELDS (RECEIVED)])")[1][0][1]
        c.logout()
        said = subprocess.run([ROOST, "status", "-C", front.config], capture_output=True, text=True, timeout=30)
        assert said.returncode == 0 and f"[::1]:{one.imap}" in said.stdout, said
    finally:
        m.stop()

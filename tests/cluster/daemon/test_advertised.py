"""Backends that listen at all addresses, on machines of their own: others are told where they can call them."""
import json

import pytest

from cluster import SERVER, Cluster
from network import has_namespaces

pytestmark = pytest.mark.real_time


@pytest.mark.skipif(not has_namespaces(), reason="no network namespaces")
def test_backends_that_listen_everywhere_are_found_from_other_machines():
    ports = {"imap": 143, "lmtp": 24, "pop3": 110}
    c = Cluster(["fred"], network_kind="namespaces", **{f"{k}_listen": f"*:{p}" for k, p in ports.items()})
    c.start()  # users are made through the frontend, which is on another machine
    try:
        members = json.loads(c.machines["mupdate"].http("/status.json")[1])["servers"][SERVER]["members"]
        for name in c.member_names:
            assert {k: members[name][k] for k in ports} == {k: f"{c.net.address(name)}:{p}" for k, p in ports.items()}
        assert c.lmtp().deliver("s@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")[0][0] == 250
    finally:
        problems = c.stop()
    assert not problems, "\n".join(problems)

"""Where daemons listen, and where others are told to call them."""
import json
import re
import subprocess

import pytest

from fixtures import own_murder as murder  # noqa: F401
from network import has_ipv6
from roost import PASSWORD, ROOST, Murder, Raw, free_port, http, wait_for


def start_cluster():
    """Not started yet: a test changes what its backend listens at."""
    m = Murder(rules={"restrict_backends": None})  # it forbids allowplaintext_daemons
    m.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"
    return m


def start(m, **values):
    m.first.values.update(values, allowplaintext_daemons="yes")
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: http(f"127.0.0.1:{m.first.admin}", "/role")[0] == 200, "the backend serves")


def told(m):
    """What the mupdate server has heard of the backend."""
    return json.loads(http(m.mupdate.values["admin_listen"], "/status.json")[1])["servers"]["backenda"]["members"]["backenda1"]


def test_a_key_takes_several_addresses(murder):
    ports = [free_port() for _ in range(3)]
    places = [("127.0.0.1", ports[0]), ("127.0.0.2", ports[0]), ("127.0.0.1", ports[1])]
    if has_ipv6():
        places.append(("::1", ports[2]))
    listen = " ".join(f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in places)
    start(murder, imap_listen=listen, admin_listen=f"127.0.0.1:{murder.first.admin} 127.0.0.2:{murder.first.admin}")
    for host, port in places:
        assert Raw(port, host=host).line().startswith("* OK")
    assert http(f"127.0.0.2:{murder.first.admin}", "/healthz")[0] == 200
    assert json.loads(http(f"127.0.0.1:{murder.first.admin}", "/status.json")[1])["imap_sessions"] >= 0
    assert told(murder)["imap"] == f"127.0.0.1:{ports[0]}"


def test_who_listens_everywhere_tells_an_address_that_can_be_called(murder):
    imap, lmtp = free_port(), free_port()
    start(murder, imap_listen=f"*:{imap}", lmtp_listen=f"0.0.0.0:{lmtp}")
    assert (told(murder)["imap"], told(murder)["lmtp"]) == (f"127.0.0.1:{imap}", f"127.0.0.1:{lmtp}")
    status = subprocess.run([ROOST, "status", "-C", murder.first.config], capture_output=True, text=True, timeout=60)
    assert f"127.0.0.1:{imap}" in status.stdout, status.stdout + status.stderr


def test_the_advertised_host_is_told_and_called(murder):
    imap = free_port()
    start(murder, imap_listen=f"*:{imap}", advertised_host="localhost")
    assert told(murder)["imap"] == f"localhost:{imap}"
    assert told(murder)["lmtp"] == f"127.0.0.1:{murder.first.lmtp}"  # it listens on loopback only
    front = murder.add_frontend()
    c = Raw(front.imap)
    assert c.line().startswith("* OK")
    assert c.cmd(f"LOGIN admin {PASSWORD}")[1].startswith("OK")
    assert c.cmd("CREATE user/fred")[1].startswith("OK")


@pytest.mark.parametrize("key, value, said", [
    ("imap_listen", "127.0.0.1:143 nonsense", '"nonsense" is not HOST:PORT, or [IPV6]:PORT'),
    ("sync_listen", "127.0.0.1", '"127.0.0.1" is not HOST:PORT, or [IPV6]:PORT'),
    ("admin_listen", "127.0.0.1:99999", '"127.0.0.1:99999" is not HOST:PORT, or [IPV6]:PORT'),
    ("lmtp_listen", "192.0.2.1:24", "192.0.2.1:24: cannot listen: Cannot assign requested address"),
    ("advertised_host", "mail.example:143", '"mail.example:143" is not one host name or address, without a port'),
])
def test_a_wrong_address_is_told_with_its_line(murder, key, value, said):
    d = murder.first
    d.values.update({key: value, "listen_wait_s": 0})
    d.write()
    done = subprocess.run([ROOST, "backend", "-C", d.config], capture_output=True, text=True, timeout=60)
    line = list(d.values).index(key) + 1
    assert done.returncode == 1
    assert re.search(re.escape(f"{d.config}: line {line}: {key}: {said}"), done.stderr), done.stderr

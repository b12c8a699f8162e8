"""Self-signed certificates, and a cluster that uses TLS on every link."""
import pathlib
import ssl
import subprocess

import pytest

import released
from network import own_address
from roost import PASSWORD, Daemon, Murder, free_port


def certificate(directory, address="127.0.0.1", names=None):
    """The paths of a new certificate and of its key."""
    cert, key = pathlib.Path(directory, "cert.pem"), pathlib.Path(directory, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=roost",
                    "-addext", f"subjectAltName={names or f'IP:{address},IP:127.0.0.1'}", "-keyout", str(key), "-out", str(cert)], check=True, capture_output=True)
    return cert, key


@pytest.fixture
def place(request, tmp_path):
    """A parameter says which daemons are of the released version."""
    old = getattr(request, "param", "")
    address = own_address()
    if address is None:
        pytest.skip("this machine has loopback only")
    cert, key = certificate(tmp_path, address)
    tls = {"tls_server_cert": cert, "tls_server_key": key, "tls_client_ca_file": cert}
    m = Murder(users=["fred"], notes_logins=True, backends={"backenda": ["backenda1", "backenda2"]}, limits={"log_level": "info", **tls})
    for d in [m.mupdate, *m.members.values()]:
        d.values.update({k: str(v).replace("127.0.0.1", address) for k, v in d.values.items() if k.endswith("_listen") or k in ("sync_peers", "mupdate_server")})
        d.values.update(tls)
    front = Daemon(m.dir, "frontend", "front", {
        "member": "front", "configdirectory": m.dir + "/front", "users_file": m.users, "admins": "admin", "proxyservers": "frontend", "proxy_authname": "frontend",
        "proxy_password": PASSWORD, "mupdate_server": address, "mupdate_port": m.mupdate_port, "mupdate_authname": "frontend",
        "mupdate_password": PASSWORD, "imap_listen": f"{address}:{free_port()}", "imaps_listen": f"{address}:{free_port()}",
        "lmtp_listen": f"{address}:{free_port()}", "pop3_listen": f"{address}:{free_port()}", "pop3s_listen": f"{address}:{free_port()}",
        "admin_listen": f"127.0.0.1:{free_port()}", **tls})
    for d in [m.mupdate, *m.members.values(), front]:
        if old and (d is front) == (old == "frontend"):
            d.executable = released.executable()
    m.mupdate.start()
    for d in m.members.values():
        d.start()
    front.start()
    yield m, front, address, ssl.create_default_context(cafile=str(cert))
    try:
        assert front.stop() == 0
        m.stop()
    except AssertionError:
        print(front.tail(), m.mupdate.tail(), m.first.tail())
        raise

"""tls_public_dir: which certificate each kind of client gets, and what a reload does with good and bad files."""
import hashlib
import json
import re
import shutil
import socket
import ssl
import types

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa

from certificates import PublicCa, certificate, presented, unverified
from login import WITH_SCRAM, Client
from roost import Murder, free_port, http, metrics_of, reload, status
from tools import roost


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("public")
    cert, key = certificate(folder, names="DNS:front1.example.org,DNS:mail.example.org", days=90)
    m = Murder(sieve=True).start()
    s = types.SimpleNamespace(m=m, ca=PublicCa(folder), dir=folder / "public", own=ssl.PEM_cert_to_DER_cert(cert.read_text()), imaps=free_port(), pop3s=free_port())
    s.front = m.add_frontend({"tls_server_cert": cert, "tls_server_key": key, "tls_public_dir": s.dir, "public_name": "mail.example.org", **WITH_SCRAM,
                              "advertised_host": "front1.example.org", "imaps_listen": f"127.0.0.1:{s.imaps}", "pop3s_listen": f"127.0.0.1:{s.pop3s}"})
    assert presented(s.imaps, "mail.example.org") == s.own, "the directory may be missing"
    m.expect_event("tls.certificate.unusable")
    m.expect_event("tls.certificate.expired")
    yield s
    m.stop()


@pytest.fixture
def site(cluster):
    shutil.rmtree(cluster.dir, ignore_errors=True)
    cluster.net = cluster.ca.issue(cluster.dir / "a", "mail.example.net", "IMAP.example.net")
    cluster.main = cluster.ca.issue(cluster.dir / "main", "mail.example.org")
    cluster.wildcard = cluster.ca.issue(cluster.dir / "wildcard", "*.example.org")
    (cluster.dir / "README").write_text("certbot leaves such a file")
    assert " error " not in reload(cluster.front)
    return cluster


def connect(site, protocol, name, context=None, session=None):
    context = context or unverified()
    return Client(site.m, "frontend-" + protocol.removesuffix("s"), port=getattr(site, protocol, None), implicit=protocol.endswith("s"),
                  context=lambda s: context.wrap_socket(s, server_hostname=name, session=session))


def shown(site, protocol, name, context=None):
    c = connect(site, protocol, name, context)
    cert = c.raw.s.getpeercert(True)
    c.close()
    return cert


@pytest.mark.sanitized
@pytest.mark.parametrize("protocol", ["imap", "imaps", "pop3", "pop3s", "sieve"])
def test_the_name_selects_the_certificate(site, protocol):
    trusting = ssl.create_default_context(cafile=site.ca.file)
    for name, cert in {"mail.example.org": site.main, "imap.Example.NET": site.net, "pop.example.org": site.wildcard}.items():
        assert shown(site, protocol, name, trusting) == cert
    for name in None, "example.org", "a.b.example.org", "mail.example.org.":
        assert shown(site, protocol, name) == site.main


def test_the_default_without_a_certificate_for_public_name(site):
    shutil.rmtree(site.dir / "main")
    shutil.rmtree(site.dir / "wildcard")
    reload(site.front)
    assert presented(site.imaps, None) == presented(site.imaps, "mail.example.org") == site.own
    reload(site.front, public_name=None)
    assert presented(site.imaps, None) == site.net
    reload(site.front, public_name="mail.example.org")


def test_tools_and_mtas_get_the_clusters_certificate(site):
    tool = unverified()
    tool.set_alpn_protocols(["roost", "imap"])
    assert shown(site, "imap", "mail.example.org", tool) == shown(site, "imaps", None, tool) == site.own
    assert shown(site, "lmtp", "mail.example.org") == site.own
    assert shown(site, "imap", "front1.example.org") == site.own
    assert shown(site, "imaps", "front1.example.org") == site.wildcard


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
def test_channel_binding_is_to_the_chosen_certificate(site, version):
    """The key is of another type than the cluster's. A session is resumed only with its own certificate."""
    cert = site.ca.issue(site.dir / "rsa", "rsa.example.com", key=rsa.generate_private_key(65537, 2048))
    reload(site.front)
    context, session = unverified(), None
    context.maximum_version = version
    for name, expected, is_resumed in ("rsa.example.com", cert, False), ("rsa.example.com", cert, True), ("mail.example.org", site.main, False):
        c = connect(site, "imaps", name, context, session)
        assert c.raw.s.session_reused == is_resumed
        assert c.scram("fred", binding=("tls-server-end-point", hashlib.sha256(site.own).digest()))[0] == "no"
        assert c.scram("fred", binding=("tls-server-end-point", hashlib.sha256(expected).digest()))[0] == "ok"
        session = c.raw.s.session
        c.close()


def spoil(site, folder, how):
    site.ca.issue(folder, "mail.example.net", days=(-9, -1) if how == "has expired" else (-1, 89))
    chain, key = folder / "fullchain.pem", folder / "privkey.pem"
    if how == "does not belong":
        shutil.copy(site.dir / "main/privkey.pem", key)
    elif how == "cannot use as certificate chain":
        chain.write_bytes(chain.read_bytes()[:-100])
    elif how == "No such file":
        key.unlink()


@pytest.mark.smoke
@pytest.mark.parametrize("how", ["does not belong", "cannot use as certificate chain", "No such file", "has expired"])
def test_a_bad_certificate_affects_no_other(site, how):
    connected = connect(site, "imaps", "mail.example.org")
    renewed = site.ca.issue(site.dir / "main", "mail.example.org")
    spoil(site, site.dir / "a", how)
    spoil(site, site.dir / "new", how)
    assert reload(site.front).count(how) == 2
    assert presented(site.imaps, "mail.example.org") == renewed and presented(site.imaps, "mail.example.net") == site.net
    assert connected.login("fred") == "ok"
    connected.close()
    assert how in status(site.front)["refused_reloads"]["tls_public_dir"]
    assert roost("config", "check", site.front.own_config(), status=1).count(how) == 2
    shutil.rmtree(site.dir / "a")
    shutil.rmtree(site.dir / "new")
    reload(site.front)
    assert presented(site.imaps, "mail.example.net") == renewed and not status(site.front)["refused_reloads"]


def problems(front, about):
    found = json.loads(roost("status", "--json", front, status=None))["health"]["problems"]
    return {p["text"].split(" of ")[0] for p in found if about in p["text"] and front.name in p["text"]}


def test_expiry_is_reported_for_each(site):
    site.ca.issue(site.dir / "short-lived", "short.example.com", days=(-1, 5))
    site.ca.issue(site.dir / "late", "late.example.com", days=(-85, 5))
    site.ca.issue(site.dir / "over", "over.example.org", days=(-91, -1))
    reload(site.front)
    assert presented(site.imaps, "over.example.org") == site.wildcard
    assert re.findall(r"expires_soon .*certificate=(\S+)", site.front.text()) == ["late"]
    assert problems(site.front, "public certificate") == {"The public certificate late", "The public certificate over"}
    assert metrics_of(site.front).count('\nroost_tls_public_certificate_expires_seconds{name="') == 6
    shutil.rmtree(site.dir)
    site.ca.issue(site.dir / "only", "mail.example.org", days=(-91, -1))
    reload(site.front)
    assert problems(site.front, "public certificate") == {"Users are locked out: the public certificate only"}


def test_users_do_not_depend_on_the_clusters_certificate(site, tmp_path):
    site.ca.issue(tmp_path, "front2.example.org", days=(-91, -1))
    site.m.expect_event("tls.certificate.invalid")
    site.m.expect_event("frontend.tls.unreadable")
    front = site.m.add_frontend({"tls_server_cert": tmp_path / "fullchain.pem", "tls_server_key": tmp_path / "privkey.pem", "tls_public_dir": site.dir})
    for name, code, who in (None, 200, "Commands and MTAs"), ("mail.example.org", 200, "Commands and MTAs"), ("front2.example.com", 503, "Users"):
        reload(front, public_name=name)
        assert http(f"127.0.0.1:{front.admin}", "/readyz")[0] == code
        assert problems(front, "locked out") == {f"{who} are locked out: the certificate"}


def test_a_public_certificate_in_tls_server_cert_is_presented_to_everyone(site, tmp_path):
    cert, port = site.ca.issue(tmp_path, "mail.example.org"), free_port()
    site.m.add_frontend({"tls_server_cert": tmp_path / "fullchain.pem", "tls_server_key": tmp_path / "privkey.pem", "imaps_listen": f"127.0.0.1:{port}"})
    assert presented(port, None) == presented(port, "other.example.com") == cert
    for protocols in [], ["imap"], ["roost", "imap"], ["h2"]:
        trusting = ssl.create_default_context(cafile=site.ca.file)
        trusting.set_alpn_protocols(protocols)
        with trusting.wrap_socket(socket.create_connection(("127.0.0.1", port), 20), server_hostname="mail.example.org") as s:
            assert (s.getpeercert(True), s.selected_alpn_protocol(), s.recv(4)) == (cert, None, b"* OK")

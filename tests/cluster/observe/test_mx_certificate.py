"""The MTA-STS policy and the TLSA record follow the certificate that the MTA presents, which need not be the frontend's."""
import contextlib
import hashlib
import os
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from certificates import PublicCa, certificate
from dns_site import DnsSite
from probed_mta import Relay, RelayingSession
from roost import reload, wait_for

MX = "mail.example.org"
NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}


class TlsSession(RelayingSession):
    def answer(self, line):
        if line.startswith("EHLO") and self.server.tls:
            return "250-mock\r\n250 STARTTLS"
        if line != "STARTTLS":
            return super().answer(line)
        self.say("220 go on")
        self.request = self.server.tls.wrap_socket(self.request, server_side=True)
        self.rfile, self.wfile = self.request.makefile("rb"), self.request.makefile("wb", 0)
        return super().answer(self.rfile.readline().decode())


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    """The frontend has a public certificate, and its MTA has no TLS yet."""
    folder = tmp_path_factory.mktemp("mx")
    ca, (cert, key) = PublicCa(folder), certificate(folder)
    ca.issue(folder / "public/mail", MX)
    programs = folder / "mail-programs"
    programs.touch()
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(os.environ, "SSL_CERT_FILE", str(ca.file))
        m = DnsSite(backends={"backenda": ["backenda1"]}, limits=NAMING)
        m.open(**NAMING, public_name=MX, mx_hosts=MX, tls_server_cert=cert, tls_server_key=key, tls_public_dir=folder / "public", mail_programs_file=programs)
    m.ca, m.programs, m.names = ca, programs, set()
    m.roost("domain", "create", "example.org")
    with contextlib.closing(m), contextlib.closing(Relay(f"127.0.0.1:{m.socketmap}", bytes)) as m.mta:
        m.mta.RequestHandlerClass, m.mta.tls, m.mta.lmtp = TlsSession, None, f"127.0.0.1:{m.front.lmtp}"
        yield m


def present(m, folder, ca, name):
    """Returns the value of the TLSA record."""
    key = x509.load_der_x509_certificate(ca.issue(folder, name)).public_key()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "fullchain.pem", folder / "privkey.pem")
    context.sni_callback = lambda connection, asked, _: m.names.add(asked)
    m.mta.tls = context
    return "3 1 1 " + hashlib.sha256(key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)).hexdigest()


def state(m):
    """Whether the policy is enforced, the TLSA records, and whether the status warns."""
    printed = m.roost("dns", "example.org", "--json").json()
    return (any("mode enforce" in note["text"] for note in printed["notes"]), [record["value"] for record in printed["optional"]],
            any(problem["kind"] == "mx_certificate_untrusted" for problem in m.roost("status", "--json").json()["health"]["problems"]))


def test_only_what_the_mta_presents_counts(m, tmp_path):
    wait_for(lambda: m.registry.all("mx/"), "the frontend's record")
    assert state(m) == (False, [], False)
    m.programs.write_text(f"smtp {m.mta.address} postfix\n")
    reload(m.front, mail_probe_interval_s=1)
    wait_for(lambda: state(m) == (False, [], True), "the warning about an MTA without TLS", 60)

    for ca, name, is_trusted in (PublicCa(tmp_path), MX, False), (m.ca, MX, True), (m.ca, "other.example.org", False), (m.ca, MX, True):
        record = present(m, tmp_path / "own", ca, name)
        wait_for(lambda: state(m) == (is_trusted, [record], not is_trusted), f"the certificate for {name}", 60)
    assert m.names == {MX}

    m.mta.is_down, tried = True, len(m.mta.tried)
    wait_for(lambda: len(m.mta.tried) > tried, "a round that fails", 60)
    m.mta.tls = None
    wait_for(lambda: len(m.mta.tried) > tried + 2, "further rounds", 60)
    assert state(m) == (True, [record], False), "an MTA that defers mail says nothing about its certificate"
    m.mta.is_down = False
    wait_for(lambda: state(m) == (False, [], True), "the end of TLS", 60)

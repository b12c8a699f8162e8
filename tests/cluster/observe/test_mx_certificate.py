"""The MTA-STS policy and the TLSA record follow the certificate that the MTA presents, which need not be the frontend's. The status compares
the two, and reports failed renewals."""
import contextlib
import hashlib
import os
import ssl
import time

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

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


def context_of(folder):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "fullchain.pem", folder / "privkey.pem")
    return context


def issued(ca, folder, name):
    ca.issue(folder, name)
    return context_of(folder)


def present(m, folder, ca, name):
    """Returns the value of the TLSA record."""
    key = x509.load_der_x509_certificate(ca.issue(folder, name)).public_key()
    context = context_of(folder)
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


def problems(m, kind):
    return [problem for problem in m.roost("status", "--json").json()["health"]["problems"] if problem["kind"] == kind]


def test_only_an_outdated_or_untrusted_certificate_differs(m, tmp_path):
    """Both ports have another trusted certificate for the MX, but only one of them is from deploy-certificate."""
    public = m.programs.parent / "public"
    m.ca.issue(public / "other", "*.example.com")
    current, chosen = context_of(public / "mail"), issued(m.ca, tmp_path / "chosen", MX)
    outdated, untrusted = issued(m.ca, tmp_path / "old", MX), issued(PublicCa(tmp_path), tmp_path / "private", "*.example.com")
    old = x509.load_pem_x509_certificate((tmp_path / "old/fullchain.pem").read_bytes())
    (public / ".deployed").write_text(old.fingerprint(hashes.SHA256()).hex() + "\n")

    def offer(server, for_mx, for_others):
        server.tls = context_of(public / "mail")
        server.tls.sni_callback = lambda connection, asked, _: setattr(connection, "context", for_mx if asked == MX else for_others)

    with contextlib.closing(Relay(m.mta.socketmap, bytes)) as submission:
        submission.RequestHandlerClass = TlsSession
        offer(m.mta, chosen, untrusted)
        offer(submission, outdated, context_of(public / "other"))
        m.programs.write_text(f"smtp {m.mta.address} postfix\nsubmission {submission.address} postfix\n")
        began = time.monotonic()
        reload(m.front, mail_probe_interval_s=1)
        ports = [server.address.split(":")[1] for server in (submission, m.mta)]
        expected = f": Postfix at port {ports[0]} for {MX}, Postfix at port {ports[1]} for mail.example.com"
        wait_for(lambda: problems(m, "certificate_differs"), "the warning", 60)
        assert time.monotonic() - began >= 5, "a renewal has that long to reach all programs"
        wait_for(lambda: problems(m, "certificate_differs")[0]["text"].endswith(expected), "both ports", 60)
        offer(m.mta, chosen, context_of(public / "other"))
        offer(submission, current, context_of(public / "other"))
        wait_for(lambda: not problems(m, "certificate_differs"), "the end of the warning", 60)


def test_a_failed_renewal_is_quoted_as_text(m):
    failures = m.programs.parent / "public/.failures"
    failures.mkdir()
    (failures / "removed").write_text("renewal\nits directory is gone\n")
    (failures / "mail").write_bytes(b'renewal\nInvalid response: "<b>\x1b[2J\xff\x00%s\nA further line\n')
    m.programs.write_text(f"smtp {m.mta.address} postfix\n")
    reload(m.front, mail_probe_interval_s=1)
    [problem] = wait_for(lambda: problems(m, "certificate_renewal_failed"), "the warning", 60)
    assert problem["severity"] == "warning" and problem["text"].endswith('Invalid response: "<b>?[2J??%s')
    assert problem["advice"].endswith("certbot renew --force-renewal --cert-name mail")
    (failures / "mail").unlink()
    wait_for(lambda: not problems(m, "certificate_renewal_failed"), "the end of the warning", 60)

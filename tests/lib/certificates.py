"""Self-signed certificates, a CA that stands in for a public one, and a cluster that uses TLS on every link."""
import datetime
import pathlib
import socket
import ssl
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

import released
from login import WITH_SCRAM
from network import own_address
from roost import PASSWORD, Murder, free_port


def certificate(directory, address="127.0.0.1", names=None, days=2):
    """The paths of a new certificate and of its key."""
    cert, key = pathlib.Path(directory, "cert.pem"), pathlib.Path(directory, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", str(days), "-subj", "/CN=roost",
                    "-addext", f"subjectAltName={names or f'IP:{address},IP:127.0.0.1'}", "-keyout", str(key), "-out", str(cert)], check=True, capture_output=True)
    return cert, key


class PublicCa:
    """Issues through an intermediate CA, so a client that trusts FILE needs the complete chain."""

    def __init__(self, directory):
        self.signer = None
        self.signer = self.sign("Root", x509.BasicConstraints(True, None))
        self.file = pathlib.Path(directory, "public-ca.pem")
        self.file.write_bytes(self.signer[0].public_bytes(serialization.Encoding.PEM))
        self.signer = self.sign("Intermediate", x509.BasicConstraints(True, None))

    def sign(self, name, extension, days=(-1, 89), key=None):
        key = key or ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        begin, end = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=n) for n in days)
        issuer, issuer_key = (self.signer[0].subject, self.signer[1]) if self.signer else (subject, key)
        draft = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), begin, end)
        # Python 3.13 refuses certificates without these extensions.
        draft = draft.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
        draft = draft.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), False)
        if isinstance(extension, x509.BasicConstraints):
            draft = draft.add_extension(x509.KeyUsage(False, False, False, False, False, True, True, False, False), True)
        return draft.add_extension(extension, True).sign(issuer_key, hashes.SHA256()), key

    def issue(self, directory, *names, **more):
        """Write the files as certbot does, and return the certificate in DER."""
        cert, key = self.sign(names[0], x509.SubjectAlternativeName(map(x509.DNSName, names)), **more)
        pem = serialization.Encoding.PEM
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "fullchain.pem").write_bytes(cert.public_bytes(pem) + self.signer[0].public_bytes(pem))
        (directory / "privkey.pem").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        return cert.public_bytes(serialization.Encoding.DER)


def presented(port, name, host="127.0.0.1"):
    """The certificate, in DER, that a TLS port presents for NAME."""
    with socket.create_connection((host, port), timeout=20) as s, unverified().wrap_socket(s, server_hostname=name) as tls:
        return tls.getpeercert(True)


def unverified():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


@pytest.fixture
def place(request, tmp_path):
    """A parameter says which daemons are of the released version."""
    old = getattr(request, "param", "")
    address = own_address()
    if address is None:
        pytest.skip("this machine has loopback only")
    cert, key = certificate(tmp_path, address)
    tls = {"tls_server_cert": cert, "tls_server_key": key, "tls_client_ca_file": cert}
    m = Murder(users=["fred"], notes_logins=True, backends={"backenda": ["backenda1", "backenda2"]}, limits={"log_level": "info", **tls},
               rules={"privileged_networks": address})
    for d in [m.mupdate, *m.members.values()]:
        d.values.update({k: str(v).replace("127.0.0.1", address) for k, v in d.values.items() if k.endswith("_listen") or k in ("sync_peers", "mupdate_server")})
        d.values.update(tls)
    front = m.new_frontend("front", {
        "member": "front", "configdirectory": m.dir + "/front", "users_file": m.users, "admins": "admin", "proxyservers": "frontend", "proxy_authname": "frontend",
        "proxy_password": PASSWORD, "mupdate_server": address, "mupdate_port": m.mupdate_port, "mupdate_authname": "frontend",
        "mupdate_password": PASSWORD, "imap_listen": f"{address}:{free_port()}", "imaps_listen": f"{address}:{free_port()}",
        "lmtp_listen": f"{address}:{free_port()}", "pop3_listen": f"{address}:{free_port()}", "pop3s_listen": f"{address}:{free_port()}",
        "admin_listen": f"127.0.0.1:{free_port()}", **(WITH_SCRAM if m.is_site else {}), **tls})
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

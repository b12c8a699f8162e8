"""A murder in which every daemon has a status port and frontends have certificates, and ways to read its judgement."""
import datetime
import json
import signal

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from roost import Murder, agreed_master, http, wait_for

VALID_S = 80 * 86400


def get(daemon, path):
    return http(f"127.0.0.1:{daemon.admin}", path, 20)


def problems(daemon):
    """Sentences by kind and subject. The disk of the machine that tests is not the test's business."""
    report = json.loads(get(daemon, "/health.json")[1] or "{}")
    return {(p["kind"], p["subject"]): p["text"] for p in report["problems"] if p["kind"] != "disk_low"}


def wait_problems(daemon, *want):
    def has_them():
        found = problems(daemon)
        if set(found) != set(want):
            raise KeyError(found)
        return [found]
    return wait_for(has_them, f"{daemon.name} tells of {want}")[0]


class WatchedMurder(Murder):
    def __init__(self, servers, frontends, **options):
        super().__init__(backends={s: [s + "1", s + "2"] for s in servers}, **options)
        self.add_directory_status()
        self.expected |= {"tls.certificate.expired", "tls.certificate.invalid"}
        self.start()
        self.certify(VALID_S)
        for _ in range(frontends):
            self.add_frontend({"tls_server_cert": self.dir + "/tls.pem", "tls_server_key": self.dir + "/tls.pem"})

    def certify(self, seconds):
        """Give the frontends a certificate that ends in SECONDS."""
        key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.timezone.utc)
        name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "localhost")])
        cert = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key()).serial_number(1) \
            .not_valid_before(now - datetime.timedelta(days=9)).not_valid_after(now + datetime.timedelta(seconds=seconds))
        with open(self.dir + "/tls.pem", "wb") as f:
            f.write(cert.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
            f.write(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        for front in self.frontends:
            if front.process is not None:
                front.process.send_signal(signal.SIGHUP)

    def pair(self, server="backenda"):
        """Master and replica, once they are in sync."""
        def agreed():
            pages = [json.loads(get(self.members[n], "/status.json")[1] or "{}") for n in self.servers[server]]
            return agreed_master(pages, 2) and self.in_sync_master(server)
        master = wait_for(agreed, "both are in sync")
        return master, next(self.members[n] for n in self.servers[server] if n != master.name)

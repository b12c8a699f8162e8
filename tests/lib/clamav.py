"""Debian's ClamAV on a test host, with signatures of its own, and a stand-in for its daemon."""
import contextlib
import hashlib
import io
import socketserver
import struct
import tarfile
import threading
import time

from roost import wait_for

# ClamAV finds this harmless text anywhere in a file. It appends ".UNOFFICIAL" to the name.
PATTERN = b"a made-up pattern that stands for a virus in Roost's tests"
VIRUS = "Roost.Test.Pattern"
SIGNATURES = "var/lib/clamav"


def database(published):
    """The content of daily.cud, which is the unsigned form of ClamAV's daily signatures."""
    header = f"ClamAV-VDB:{time.strftime('%d %b %Y %H-%M +0000', time.gmtime(published))}:1:1:1:X:X:tests:{published}"
    signatures = f"{VIRUS}:0:*:{PATTERN.hex()}\n".encode()
    info = f"{header}\ndaily.ndb:{len(signatures)}:{hashlib.sha256(signatures).hexdigest()}\n".encode()
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w:gz", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in ("daily.info", info), ("daily.ndb", signatures):
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return header.encode().ljust(512) + packed.getvalue()


def prepare(host, age_days=0):
    """Gives HOST signatures, as freshclam would. A ClamAV that runs loads them. The empty files satisfy the conditions of Debian's unit."""
    (host.root / SIGNATURES / "daily.cud").write_bytes(database(int(time.time()) - age_days * 86400))
    host.sh(f"cd /{SIGNATURES}; touch main.inc daily.inc; chmod 644 *.cud *.inc; systemctl try-restart clamav-daemon")


def turn_on(host):
    """Sets the key on HOST, as soon as all hosts have reported their signatures. Returns the command's output."""
    def attempt():
        printed = host.sh("roost config set virus_scanner clamav 2>&1 || echo FAILED")
        assert "FAILED" not in printed or "no host was changed" in printed, printed
        return "FAILED" not in printed and printed
    return wait_for(attempt, "all hosts have ClamAV", 60, pause=2)


@contextlib.contextmanager
def stopped(host):
    """Its socket would start it again."""
    host.sh("systemctl stop clamav-daemon.socket clamav-daemon")
    try:
        yield
    finally:
        host.sh("systemctl start clamav-daemon")


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError, struct.error):
            if self.rfile.readline() == b"nVERSION\n":
                self.wfile.write(f"{self.server.version}\n".encode())
                return
            while length := struct.unpack(">I", self.rfile.read(4))[0]:
                self.rfile.read(length)
            self.wfile.write(f"{self.server.result}\n".encode())


class StandIn(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True

    def __init__(self, path):
        super().__init__(path, Session)
        self.repair()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def repair(self, age_days=0):
        self.version, self.result = f"ClamAV 1.4.3/27800/{time.ctime(time.time() - age_days * 86400)}", "stream: OK"

    def close(self):
        self.shutdown()
        self.server_close()

"""The servers of bench/headline and bench/day: Roost as `roost setup` installs it, and its peers with the same kind of certificate and
the same strength of hashes. Each has all its files and logs in one directory."""
import abc
import collections
import contextlib
import imaplib
import json
import multiprocessing.pool
import os
import pathlib
import re
import resource
import socket
import ssl
import tempfile
import time
from typing import Any, Iterator

import cyrus
import dovecot
import installed
from cold_disk import run
from hosts import Host, new_site
from peer_logins import PASSWORD
from roost import free_port, http, wait_for

DOMAIN = "example.org"
INDEXERS = 2  # users whose mail a peer indexes concurrently
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE
TLS.set_ecdh_curve("prime256v1")  # this module cannot choose X25519, and the host's default may be the slow P-384


def make_certificate(directory: pathlib.Path) -> tuple[str, str]:
    """Its key is of the kind that `roost setup` makes."""
    certificate, key = f"{directory}/certificate.pem", f"{directory}/key.pem"
    run("openssl", "genpkey", "-quiet", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    run("openssl", "req", "-x509", "-days", 2, "-subj", "/CN=localhost", "-key", key, "-out", certificate)
    return certificate, key


def children_seconds() -> float:
    """The processor time of this program's children that have ended."""
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def allocated_bytes(*paths: pathlib.Path) -> int:
    """Without the servers' logs."""
    os.sync()
    lines = run("du", "-s", "-B1", "--exclude=*/dovecot/log", "--exclude=*/roost-host.*/[a-z]*.log", *paths).splitlines()
    return sum(int(line.split()[0]) for line in lines)


def family(pid: int) -> Iterator[int]:
    """The process and its descendants."""
    yield pid
    with contextlib.suppress(OSError):  # it has ended
        for children in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                yield from family(int(child))


class Server(abc.ABC):
    name: str
    password = PASSWORD

    def __init__(self, directory: pathlib.Path, users: list[str]) -> None:
        self.directory, self.users, self.imaps, self.lmtp = directory, users, free_port(), free_port()

    @abc.abstractmethod
    def create(self) -> None:
        """The first start, which creates the users."""

    @abc.abstractmethod
    def resume(self) -> None:
        """A later start."""

    @abc.abstractmethod
    def halt(self) -> None:
        """Ends the processes and keeps the files."""

    @abc.abstractmethod
    def daemons(self) -> dict[str, int]:
        """The processes from which all others descend, by name."""

    def tidy(self) -> None:
        """Does the work that new mail leaves for later. The peers have none, as long as no mail is deleted."""

    def settle(self) -> None:
        """Waits for the end of background work, which would slow down the server that is measured next."""
        def is_quiet() -> bool:
            before = self.processor_seconds()
            time.sleep(0.2)
            return self.processor_seconds() - before < 0.02 and not self.is_running()
        wait_for(is_quiet, f"{self.name} is idle", 600)

    def index(self, users: list[str]) -> float:
        """Completes a peer's full-text index of each user's INBOX, and returns the processor seconds. Roost indexes automatically."""
        return 0.0

    def compact_index(self, user: str) -> None:
        """Makes a peer's index as small and fast as it can be. For Roost, tidy() does that."""

    def connect(self, user: str) -> imaplib.IMAP4:
        c = imaplib.IMAP4_SSL("127.0.0.1", self.imaps, ssl_context=TLS, timeout=120)
        c.socket().setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        c.login(user, self.password)
        return c

    def processes(self) -> Iterator[tuple[str, pathlib.Path]]:
        return ((name, pathlib.Path(f"/proc/{pid}")) for name, top in self.daemons().items() for pid in family(top))

    def processor_seconds(self) -> float:
        """Includes threads and children that have ended."""
        total = 0.0
        for _, process in self.processes():
            with contextlib.suppress(OSError):
                of_children = (process / "stat").read_text().rpartition(") ")[2].split()[13:15]
                own = time.clock_gettime(~int(process.name) << 3 | 2)  # the result of clock_getcpuclockid(3)
                total += own + sum(map(int, of_children)) / os.sysconf("SC_CLK_TCK")
        return total

    def is_running(self) -> bool:
        """Whether a thread has a processor, or waits for one or for the disk."""
        for _, process in self.processes():
            with contextlib.suppress(OSError):
                if any(stat.read_text().rpartition(") ")[2][0] in "RD" for stat in process.glob("task/*/stat")):
                    return True
        return False

    def private_bytes(self) -> collections.Counter[str]:
        """Memory without a file behind it, by daemon. A page that several processes share counts once."""
        sizes: collections.Counter[str] = collections.Counter()
        for name, process in self.processes():
            with contextlib.suppress(OSError):
                sizes[name] += 1024 * sum(map(int, re.findall(r"(?:Pss_Anon|Pss_Shmem|SwapPss): +(\d+)", (process / "smaps_rollup").read_text())))
        return sizes

    def threads(self) -> dict[str, tuple[str, int, int]]:
        """The name, the nanoseconds and the wake-ups of each thread, by its id."""
        found = {}
        for name, process in self.processes():
            with contextlib.suppress(OSError):
                for task in process.glob("task/*"):
                    facts = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
                    nanoseconds = int((task / "schedstat").read_text().split()[0])
                    found[task.name] = f"{name} {facts['Name'].strip()}", nanoseconds, int(facts["voluntary_ctxt_switches"])
        return found

    def threads_since(self, before: dict[str, tuple[str, int, int]]) -> tuple[collections.Counter[str], collections.Counter[str]]:
        """The nanoseconds and the wake-ups since threads() returned BEFORE, by the threads' names."""
        times: collections.Counter[str] = collections.Counter()
        wakeups: collections.Counter[str] = collections.Counter()
        for thread, (name, ns, count) in self.threads().items():
            _, earlier_ns, earlier_count = before.get(thread, (name, 0, 0))
            times[name] += ns - earlier_ns
            wakeups[name] += count - earlier_count
        return times, wakeups


class Roost(Server):
    """The daemons of a site on one host. Only the ports and paths in their files differ from those of an installation.
    The host's name is not that of loopback, so the daemons use TLS with each other, except at the member's sockets. This needs own_network()."""
    name, address = "Roost", "192.0.2.9"
    DAEMONS = "mupdate", "backend-backenda1", "login", "frontend"
    environment = {**installed.environment(), **os.environ}

    def __init__(self, directory: pathlib.Path, users: list[str], executable: str) -> None:
        super().__init__(directory, users)
        tempfile.tempdir = str(directory)
        self.host = self.install(executable)
        self.add_member_sockets()
        self.imaps, self.lmtp = (int(self.setting("frontend", key).split(":")[1]) for key in ("imaps_listen", "lmtp_listen"))

    def install(self, executable: str) -> Host:
        if self.address != "127.0.0.1":
            assert not run("ip", "route", "show"), "this needs own_network()"
            run("ip", "address", "replace", self.address, "dev", "lo")
        return new_site(self.directory / "setup", program=executable, address=self.address)

    def add_member_sockets(self) -> None:
        """The package creates their directory in /run. Earlier releases do not know the key."""
        if b"member_socket_dir" not in pathlib.Path(self.host.program).read_bytes():
            return
        sockets = self.host.root / "members"
        sockets.mkdir(0o750)
        for name in "backend-backenda1", "frontend":
            with open(self.host.etc / f"{name}.conf", "a") as config:
                config.write(f"member_socket_dir: {sockets}\n")

    def setting(self, daemon: str, key: str) -> str:
        return str(re.findall(rf"(?m)^{key}: (.*)", (self.host.etc / f"{daemon}.conf").read_text())[0])

    def status(self, daemon: str) -> Any:
        return json.loads(http(self.setting(daemon, "admin_listen").replace("*", "127.0.0.1"), "/status.json")[1] or "{}")

    def roost(self, *words: object, **more: Any) -> None:
        self.host.roost(*words, program=[self.host.program], timeout=1800, **more)

    def create(self) -> None:
        self.resume()
        table = self.directory / "users.csv"
        table.write_text("name,password\n" + "".join(f"{user},{PASSWORD}\n" for user in self.users))
        self.roost("domain", "create", DOMAIN)
        self.roost("user", "create", "--csv", table)

    def resume(self) -> None:
        for name in self.DAEMONS:
            self.host.start(name, env=self.environment)
            self.host.wait_for_line(name, ".role.started")
        wait_for(lambda: self.status("backend-backenda1")["ready"] and self.status("frontend")["ready"], "Roost serves", 120)
        self.check_isolation()

    def check_isolation(self) -> None:
        """A frontend with login_socket has no passwords, so each login that succeeds has passed the login process."""
        if not os.path.exists(self.setting("frontend", "login_socket")):
            raise SystemExit("bench: Roost's login process does not listen")
        if unused := self.host.lines("backend-backenda1", "net.member_socket.unused"):
            raise SystemExit(f"bench: {unused[0]}")
        for name in self.DAEMONS:
            if "Seccomp:\t2" not in pathlib.Path(f"/proc/{self.daemons()[name]}/status").read_text() or self.host.lines(name, "sandbox.mechanism.missing"):
                raise SystemExit(f"bench: Roost's {name} has no complete sandbox")
        for name in "mupdate", "backend-backenda1", "frontend":
            if not all(self.status(name)["sandbox"][mechanism] for mechanism in ("seccomp", "landlock")):
                raise SystemExit(f"bench: Roost's {name} reports no complete sandbox")

    def halt(self) -> None:
        codes = {}
        while self.host.processes:
            name, process = self.host.processes.popitem()
            process.terminate()
            try:
                codes[name] = process.wait(60)
            finally:
                process.kill()
        if any(codes.values()):
            raise SystemExit(f"bench: Roost's daemons ended with {codes}")

    def daemons(self) -> dict[str, int]:
        return {name: process.pid for name, process in self.host.processes.items()}

    def settle(self) -> None:
        wait_for(lambda: self.status("backend-backenda1")["search_lag"] == 0, "Roost has indexed all mail", 3600, pause=0.2)
        super().settle()

    def tidy(self) -> None:
        self.settle()
        self.roost("compact", "-C", self.host.etc / "backend-backenda1.conf")

    def index_bytes(self) -> int:
        return int(self.status("backend-backenda1")["search_octets"])

    def rebuild_index(self) -> None:
        rebuilds = len(self.host.lines("backend-backenda1", "search.index.anew"))
        self.roost("reindex", "-C", self.host.etc / "backend-backenda1.conf")
        wait_for(lambda: len(self.host.lines("backend-backenda1", "search.index.anew")) > rebuilds, "Roost rebuilds its index", 600)
        wait_for(lambda: self.status("backend-backenda1")["search_index"] == "current", "Roost has rebuilt its index", 3600, pause=0.2)


class LoopbackRoost(Roost):
    """The same on a host whose name resolves to loopback, where the daemons use no TLS with each other. It does not need root."""
    name, address = "Roost on loopback", "127.0.0.1"


class Peer(Server):
    peer: Any
    index_files: str  # a pattern below the directory

    def create(self) -> None:
        self.peer.start()

    def resume(self) -> None:
        self.peer.resume()

    def halt(self) -> None:
        self.peer.halt()

    def index(self, users: list[str]) -> float:
        before = children_seconds()
        with multiprocessing.pool.ThreadPool(INDEXERS) as pool:
            pool.map(self.peer.index, users, 1)
        return children_seconds() - before

    def compact_index(self, user: str) -> None:
        self.peer.compact_index(user)

    def index_bytes(self) -> int:
        return allocated_bytes(*self.directory.glob(self.index_files))


class Dovecot(Peer):
    """mdbox reads and writes faster than sdbox. OPTIONS are those of dovecot.Dovecot."""
    name, index_files = "Dovecot", "**/fts-flatcurve"

    def __init__(self, directory: pathlib.Path, users: list[str], **options: Any) -> None:
        super().__init__(directory, users)
        self.peer = dovecot.Dovecot(str(directory / "dovecot"), users, free_port(), self.lmtp, self.imaps, make_certificate(directory),
                                    storage="mdbox", hashes=True, **options)

    def daemons(self) -> dict[str, int]:
        return {"dovecot": self.peer.process.pid}


class Cyrus(Peer):
    name, index_files = "Cyrus", "cyrus/search"

    def __init__(self, directory: pathlib.Path, users: list[str], searches: bool, spare: int = 16) -> None:
        super().__init__(directory, users)
        certificate, key = make_certificate(directory)
        run("chown", "mail", key)
        self.peer = cyrus.Cyrus(str(directory / "cyrus"), users, free_port(), self.lmtp, hashes=True, searches=searches)
        self.peer.more_services = f' imaps cmd="imapd -C {self.peer.dir}/imapd.conf -s -U {cyrus.REUSES}" listen="127.0.0.1:{self.imaps}" prefork={spare}\n'
        # No client resumes a session, so a database of them would only cost time.
        self.peer.more_settings = f"tls_server_cert: {certificate}\ntls_server_key: {key}\ntls_session_timeout: 0\ntls_eccurve: X25519:prime256v1\n"

    def daemons(self) -> dict[str, int]:
        return {"cyrus": self.peer.process.pid, "saslauthd": self.peer.saslauthd.pid}

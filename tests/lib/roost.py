"""Daemons for tests: a mupdate server and backends on loopback with free ports, in a directory of their own.

What a daemon logs goes to DIR/NAME.log. A test that ends with an error-level event in a log that it did not announce
(`expect_event`), a core, or a daemon that does not stop cleanly, fails.
"""
import base64
import contextlib
import copy
import fcntl
import hashlib
import hmac
import imaplib
import json
import os
import pathlib
import random
import re
import select
import signal
import socket
import subprocess
import sys
import time
import types
from http.client import HTTPException

import schedule
import scratch
import site_rules
from stacks import stacks

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
ROOST = os.environ.get("ROOST", f"{ROOT}/build/src/roost")
IS_RELEASED = "ROOST_IS_RELEASED" in os.environ  # ROOST is an earlier release, which refuses later keys
PASSWORD = "secret1234"  # long enough for strict_accounts
SEED = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))  # of the random choices of a test


class Ports:
    """Ports for daemons that are started later. They are none that the system gives to outgoing connections, as one of those
    may be there first, and none that another test process has been given, which locks its octet of a file for as long as it
    lives. Below them are blocks of ports beside each other, which are given back."""

    BLOCKS, BLOCK = 10000, 200
    FIRST = BLOCKS + 25 * BLOCK

    def __init__(self):
        with open("/proc/sys/net/ipv4/ip_local_port_range") as f:
            self.end = int(f.read().split()[0])
        assert self.end > self.FIRST + 1000, f"the system uses ports from {self.end} on for outgoing connections"
        self.given, self.locks = set(), None

    def lock(self, port):
        if self.locks is None:
            directory = os.environ["TMPDIR"] if schedule.IS_ACTIVE else "/tmp"  # the scheduler gives each run its own network
            self.locks = os.open(f"{directory}/roost-test-ports.{os.getuid()}", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.lockf(self.locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
        except OSError:
            return False
        self.given.add(port)
        return True

    def is_mine(self, port):
        if not self.lock(port):
            return False
        with socket.socket() as s:
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                return False
        return True

    def free(self):
        for _ in range(1000):
            port = random.randrange(self.FIRST, self.end)
            if port not in self.given and self.is_mine(port):
                return port
        raise AssertionError("no port is free")

    def block(self):
        """The first of BLOCK ports beside each other, none of which is listened at."""
        bases = range(self.BLOCKS, self.FIRST, self.BLOCK)
        for base in random.sample(bases, len(bases)):
            if base not in self.given and self.lock(base):
                if all(self.is_silent(port) for port in range(base, base + self.BLOCK)):
                    return base
                self.give_back(base)
        raise AssertionError("no block of ports is free")

    @staticmethod
    def is_silent(port):
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # who was here may be in TIME_WAIT
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                return False
        return True

    def give_back(self, base):
        self.given.discard(base)
        fcntl.lockf(self.locks, fcntl.LOCK_UN, 1, base)


ports = Ports()
free_port = ports.free

SPREAD_OVER = os.environ.get("ROOST_PARTITIONS", "").split()  # any test of a protocol, with the users on these partitions
LAYOUT = types.SimpleNamespace(separated=not IS_RELEASED)  # the default of new clusters, which the mark older_layout changes
OPEN_BACKENDS = {"strict_logins": None, "restrict_backends": None}  # the rules of a cluster whose users log in at backends themselves
CLOSED_PORTS = {}  # of backends at which only programs log in: the names of these
LOGIN_SECRET = "a-login-secret-that-only-the-tests-use"
TICKET_KEY = "a-ticket-key-that-only-the-tests-use"
RESTRICTED, RESTRICTED_PASSWORD = "restricted", "only-for-deliveries"  # the account of frontends that have a login process
FORMAT_LEVEL = 7  # that the daemons reach without an archive
NO_WAIT_FOR_MASTER_S = 25  # a deadline that a command misses if the frontend waits its 30 seconds for a master
# A login that is noted is a journal entry for which nobody waits. It would race with tests that count entries or make the next write fail.
NO_LOGINS_NOTED = {"lastlogin_interval_s": 0}
# Packing may begin at any moment, also while a test has filled its `small_disk`.
FULL_DISK_IN_BACKGROUND = re.compile(r"driver\.compaction\.failed .*/roost-small\..*No space left on device")
# Tests start thousands of daemons, so they use small journal segments and cheap password hashes. Benchmarks measure the defaults.
IS_TEST = "pytest" in sys.modules
SMALL_SEGMENTS = {"journal_segment_size": "2M"} if IS_TEST else {}
SCRAM_ITERATIONS = 16 if IS_TEST else 4096


def loaded_libraries(program):
    """The files that PROGRAM loads at their first use, except for the optional clients of databases."""
    with open(program, "rb") as f:
        return sorted({name.decode() for name in re.findall(rb"lib(?:curl|ldap|ical)[-.\d]*\.so\.\d+", f.read())})


def scram_line(name, password, iterations=SCRAM_ITERATIONS, salt=None):
    salt = salt or os.urandom(12)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    server = hmac.digest(salted, b"Server Key", "sha256")
    b64 = lambda b: base64.b64encode(b).decode()
    return f"{name}:SCRAM-SHA-256${iterations}:{b64(salt)}${b64(stored)}:{b64(server)}\n"


def plain_response(user, account, password=PASSWORD):
    """The response of SASL's PLAIN with which ACCOUNT acts as USER."""
    return base64.b64encode(f"{user}\0{account}\0{password}".encode()).decode()


def needs_proxy(port, user):
    """Whether USER gets a session at PORT only through the account of the frontends."""
    return port in CLOSED_PORTS and user not in CLOSED_PORTS[port]


def server_salt(server):
    return b"roost-server:" + hashlib.sha256(server.lower().encode()).digest()


def rules_for(role, changes=None, executable=ROOST):
    """The keys that a new site has in the file of ROLE, which is a name of site_rules.FILES. CHANGES gives some another value, or removes them
    with None."""
    rules = site_rules.rules_of(executable, role)
    changed = {key: (changes or {}).get(key, value) for key, value in rules.items()}
    return {key: value for key, value in changed.items() if value is not None}


def write_server_file(path, server, passwords):
    """The users_file of a SERVER with restrict_backends."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.writelines(scram_line(name, password, 4096, server_salt(server)) for name, password in passwords.items())
    return path


def wait_for(condition, what, timeout=30, pause=None):
    """Poll CONDITION until it is true; its value. An exception counts as not yet, as does a status page without the key that is looked for:
    that of a daemon that is about to start or to end. The polling slows down as the wait gets longer, and if CONDITION is expensive.
    A test that has to catch a passing state sets a fixed PAUSE."""
    began = time.monotonic()
    last = None
    while (asked := time.monotonic()) < began + timeout:
        try:
            value = condition()
            if value:
                return value
        except (OSError, imaplib.IMAP4.error, HTTPException, EOFError, KeyError) as e:
            last = e
        now = time.monotonic()
        time.sleep(pause or max(0.01, min(0.2, (now - began) / 4), min(0.5, 4 * (now - asked))))
    raise AssertionError(f"{what}: not within {timeout} s ({last!r})")


def http(address, path, timeout=5):
    """Status code and body of a GET; 0 where nobody answers."""
    host, _, port = address.rpartition(":")
    try:
        with socket.create_connection((host.strip("[]"), int(port)), timeout) as s:  # urllib takes several times as long
            s.sendall(f"GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n".encode())
            head, blank, body = b"".join(iter(lambda: s.recv(1 << 16), b"")).partition(b"\r\n\r\n")
    except OSError:
        return 0, ""
    length = re.search(rb"(?im)^content-length: *(\d+)", head)
    if not blank or not head.startswith(b"HTTP/1.") or (length and len(body) < int(length[1])):
        return 0, ""
    return int(head.split()[1]), body.decode()


def agreed_master(pages, count):
    """The name of the master, if it serves with COUNT members in sync and all these status PAGES are of its term; else None. One page alone
    may be of the term before, and the in-sync set names a member that has ended for one more lease."""
    master = next((p for p in pages if p.get("role") == "master"), {})
    names = master.get("in_sync", "").split()
    if len(names) != count or master["master"] != master["member"]:
        return None
    is_connected = all(peer["connected"] for name, peer in master["peers"].items() if name in names)
    return master["member"] if is_connected and all(p.get("ready") and p.get("epoch") == master["epoch"] for p in pages) else None


def is_sealing(page):
    """Whether a frontend's status PAGE shows that restrict_backends is in force, and that commands can store passwords."""
    return page.get("login_process", {}).get("sealing", {}).get("converted", 0) > 0


def runs_current_program(executable):
    """Whether EXECUTABLE is the program under test, or a script that runs it."""
    with open(executable, "rb") as f:
        return executable == ROOST or (f.read(2) == b"#!" and ROOST.encode() in f.read())


class Daemon:
    def __init__(self, directory, role, name, config):
        self.name, self.role, self.directory = name, role, directory
        self.config = os.path.join(directory, name + ".conf")
        self.log = os.path.join(directory, name + ".log")
        self.values = dict(config)
        self.process = None
        self.said = 0  # octets of the log before it was started last
        self.executable = ROOST

    def daemons(self):
        """This daemon, and then its login process if it has one."""
        return [self]

    def own_config(self):
        return self.config

    def settings(self):
        return self.values

    def write(self):
        with open(self.own_config(), "w") as f:
            for key, value in self.settings().items():
                f.write(f"{key}: {value}\n")
            if self.role == "mupdate" and self.executable == ROOST and not IS_RELEASED and "new_servers_wait" not in self.values:
                f.write("new_servers_wait: no\n")  # tests choose the first master by starting it alone
            if "sandbox" not in self.values and not IS_RELEASED and runs_current_program(self.executable):
                f.write("sandbox: yes\n")

    def start(self):
        is_older_layout = self.role == "frontend" and "login_socket" not in self.settings()
        assert not (is_older_layout and scratch.owner and LAYOUT.separated), "a frontend without a login process needs the mark older_layout"
        self.write()
        with open(self.log, "ab") as log:
            self.said = log.tell()
            self.process = scratch.popen([self.executable, self.role, "-C", self.own_config()], stdout=subprocess.DEVNULL, stderr=log, cwd=self.directory)
        return self

    def successor(self, **values):
        """A new process of this frontend, with further VALUES. It takes over when it is started."""
        new = copy.copy(self)
        new.values, new.process = {**self.values, **values}, None
        return new

    def kill(self, signo=signal.SIGKILL):
        self.process.send_signal(signo)
        self.process.wait()
        self.process = None

    def has_started(self):
        with open(self.log, "rb") as f:
            f.seek(self.said)
            return {"frontend": b"frontend", "login": b"login"}.get(self.role, b"") + b".role.started " in f.read()

    def stop(self, timeout=30):
        """Its exit code. SIGTERM ends at once what has not started yet: in order, too."""
        if self.process is None:
            return 0
        self.process.terminate()
        try:
            rc = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            threads = stacks(self.process)
            self.process.send_signal(signal.SIGABRT)
            self.process.send_signal(signal.SIGCONT)  # a test may have frozen it
            self.process.wait()
            self.process = None
            raise AssertionError(f"{self.name} does not stop:\n{self.tail(10)}\n{threads}")
        self.process = None
        return 0 if rc == -signal.SIGTERM and not self.has_started() else rc

    def applied(self):
        """The LSN of a member's index now; its status page may be older. None: the index cannot be read at the moment."""
        r = subprocess.run([self.executable, "dump", "-C", self.config], capture_output=True, timeout=60)
        return int(re.search(rb"\nlsn (\d+)", r.stdout)[1]) if r.returncode == 0 else None

    def text(self):
        with open(self.log, errors="replace") as f:
            return f.read()

    def all_logs(self):
        return "".join(d.text() for d in self.daemons())

    def tail(self, lines=30):
        return "\n".join(self.text().splitlines()[-lines:])


class SeparatedFrontend(Daemon):
    """A frontend with its login process, .login. Tests set .values as for any frontend. The two start and end together.
    Each has its own log, because both follow the directory and report that in the same words."""
    ACCOUNT = {"proxy_authname": RESTRICTED, "proxy_password": RESTRICTED_PASSWORD, "mupdate_authname": RESTRICTED, "mupdate_password": RESTRICTED_PASSWORD}
    SECRETS = (*ACCOUNT, "users_file", "frontend_accounts", "ticket_key", "ldap_password", "ldap_client_key", "account_sql_password", "oauth_client_secret",
               "oauth_sso_client_secret", "archive_key_file", "s3_secret_key", "backup_url", "backup_s3_secret_key", "dkim_secret", "login_secret")
    login_rules = {}

    def __init__(self, directory, role, name, config):
        super().__init__(directory, role, name, {"ticket_key": TICKET_KEY, **config})
        self.login_socket = f"{directory}/{name}-run/socket"
        os.makedirs(os.path.dirname(self.login_socket), exist_ok=True)
        self.login = Daemon(directory, "login", name + "-login", {})
        self.config = self.login.config  # for commands

    def daemons(self):
        return [self, self.login]

    def own_config(self):
        return f"{self.directory}/{self.name}.conf"

    @classmethod
    def split(cls, values):
        """Divide VALUES into the frontend's settings and the secrets for its login process."""
        return {k: v for k, v in values.items() if k not in cls.SECRETS} | cls.ACCOUNT, {k: v for k, v in values.items() if k in cls.SECRETS}

    def settings(self):
        return {**self.split(self.values)[0], "login_socket": self.login_socket}

    def write(self):
        super().write()
        self.login.values = {"frontend_config": self.own_config(), "configdirectory": f"{self.directory}/{self.login.name}", "frontend_accounts": RESTRICTED,
                             **self.login_rules, **self.split(self.values)[1]}
        self.login.write()

    def start(self):
        super().start()
        if self.login.process is None:
            self.login.start()
        return self

    def kill(self, signo=signal.SIGKILL):
        super().kill(signo)
        if self.login.process:
            self.login.kill()

    def stop(self, timeout=30):
        return super().stop(timeout) | self.login.stop(timeout)


def processor_time(daemon):
    """The seconds for which DAEMON has computed. Unlike elapsed time, they do not grow on a busy machine."""
    schedule.require_real_time("this test measures processor time")
    return time.clock_gettime(~daemon.process.pid << 3 | 2)  # the result of clock_getcpuclockid(3)


def send_signal(pid, signo):
    """SIGSTOP has had its effect when this returns: on a busy machine other threads go on until one has taken the signal."""
    def has_stopped():
        return any(stat.read_text().rpartition(") ")[2][0] in "TtZ" for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat"))
    assert pid > 0, "the daemon is not running"
    os.kill(pid, signo)
    if signo == signal.SIGSTOP:
        wait_for(has_stopped, "it stands still")


def kill_together(*daemons):
    """As a loss of power does. One that lived a moment longer would take over from the other, and be alone in the in-sync set."""
    for d in daemons:
        send_signal(d.process.pid, signal.SIGSTOP)
    for d in daemons:
        d.kill()


def write_admin_config(path, port, password=PASSWORD, **values):
    """The configuration of an administrator's tools for the mupdate server at PORT."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.write(f"mupdate_server: 127.0.0.1\nmupdate_port: {port}\nmupdate_authname: admin\nmupdate_password: {password}\n")
        f.writelines(f"{key}: {value}\n" for key, value in values.items())


class Output(str):
    """All that a command printed: .stdout followed by .stderr. Its exit status is .returncode."""

    def json(self):
        return json.loads(self.stdout)


def roost(*words, status=0, text=None, etc=None, env=None, base_env=None, program=(ROOST,), timeout=120, **more):
    """Run a command, check its exit STATUS unless that is None, and return its Output. A Daemon among WORDS stands for -C and its file.
    TEXT is the input, ETC replaces /etc/roost, and ENV is added to BASE_ENV. MORE goes to subprocess.run()."""
    if words and isinstance(words[0], Daemon):
        words = *words[1:], words[0]
    words = [x for word in words for x in (("-C", word.config) if isinstance(word, Daemon) else (str(word),))]
    if more.setdefault("input", text) is None:
        more.setdefault("stdin", subprocess.DEVNULL)
    # Without a configuration, a command would find the developer's own ~/roost-murder.
    base_env = {**os.environ, "HOME": "/nonexistent"} if base_env is None else base_env
    env = {**base_env, **({"ROOST_CONFIG_DIR": str(etc)} if etc else {}), **(env or {})}
    done = subprocess.run([*program, *words], capture_output=True, text=True, timeout=timeout, env=env, **more)
    output = Output(done.stdout + done.stderr)
    output.stdout, output.stderr, output.returncode = done.stdout, done.stderr, done.returncode
    assert status in (None, done.returncode), f"roost {words} exited with {done.returncode}:\n{output}"
    return output


class Administered:
    """A cluster or host on which tests run commands."""
    config = None  # the administrator's configuration
    etc, inside = None, contextlib.nullcontext  # a host's /etc/roost and network

    def roost(self, *words, status=0, check=True, **more):
        """Like the function roost(), but as the administrator unless WORDS name a configuration. Without CHECK, any status is accepted."""
        takes_config = words[:2] not in (("config", "check"), ("archive", "new-key"))
        if self.config and takes_config and not any(isinstance(word, Daemon) or word in ("-C", "--murder") for word in words):
            words = *words, "-C", self.config
        with self.inside():
            return roost(*words, status=status if check else None, etc=self.etc, **more)

    def json(self, *words, **more):
        """Run a command with --json, and return the parsed output."""
        return Administered.roost(self, *words, "--json", **more).json()

    def create_account(self, name, *words, password=PASSWORD):
        """Create a user with a login and an INBOX. WORDS are a server or options."""
        self.roost("user", "create", name, *words, "--password-stdin", text=password + "\n")


class Murder(Administered):
    """A mupdate server and backends. BACKENDS: {"backenda": ["backenda1"]}: members by server."""
    why_no_site = None  # the reason for a frontend with a login process in a cluster that lacks the keys of a new site
    password = PASSWORD  # of the accounts in its users_file

    def __init__(self, users=("fred", "bob"), backends=None, limits=None, loops=2, notes_logins=False, partitions=(), sieve=False, separated=None,
                 site=None, rules=None, setup=ROOST):
        """NOTES_LOGINS: as by default; also for members of the last release, which refuse the key that turns it off.
        PARTITIONS: names of those beside "default". SIEVE: members and frontends serve ManageSieve at their .sieve.
        SEPARATED: whether each frontend has a login process; by default as in LAYOUT.
        SITE: all files have the keys of a new site, with the changes RULES (see rules_for()). That is the default with login processes. Tests of a
        backend alone and of released layouts turn it off. SETUP: the executable whose setup writes those keys."""
        self.separated = separated = LAYOUT.separated if separated is None else separated
        self.is_site, self.rules, self.setup_program = separated if site is None else site, rules, setup
        self.is_restricted = self.keys_of("mupdate").get("restrict_backends") == "yes"
        tickets = {"frontend_accounts": RESTRICTED, "ticket_key": TICKET_KEY} if separated else {}
        self.services = ("imap", "lmtp", "pop3", "admin") + (("sieve",) if sieve else ())
        self.dir = scratch.directory("roost-test.")
        self.expected = set()
        backends = backends or {"backenda": ["backenda1"]}
        self.users = os.path.join(self.dir, "users")
        programs = ["admin", "frontend", *backends]
        accounts = [*programs, *users]
        with open(self.users, "w") as f:
            os.fchmod(f.fileno(), 0o600)
            for a in accounts:
                f.write(scram_line(a, self.password))
            f.write(scram_line(RESTRICTED, RESTRICTED_PASSWORD) if separated else "")
        self.mupdate_port = free_port()
        self.config = self.dir + "/admin.conf"
        write_admin_config(self.config, self.mupdate_port, self.password, **self.keys_of("commands"))
        self.mupdate = Daemon(self.dir, "mupdate", "mupdate", {
            "configdirectory": self.dir + "/mupdate", "mupdate_listen": f"127.0.0.1:{self.mupdate_port}",
            "users_file": self.users, "admins": "admin", "proxyservers": "frontend", "log_level": "debug",
            "servers": " ".join(backends), "index_map_size": "64M", "login_delay_ms": "10", **tickets, **self.keys_of("mupdate")})
        os.mkdir(self.dir + "/mupdate")
        if "alerts" in self.mupdate.values:
            self.add_directory_status()
        self.members, self.servers = {}, backends
        for server, names in backends.items():
            ports = {n: {k: free_port() for k in (*self.services, "sync")} for n in names}
            peers = " ".join(f"{n}=127.0.0.1:{p['sync']}" for n, p in ports.items())
            passwords = {**dict.fromkeys(programs, self.password), RESTRICTED: RESTRICTED_PASSWORD}
            users_file = write_server_file(f"{self.users}-{server}", server, passwords) if self.is_restricted else self.users
            for n, p in ports.items():
                config = {"servername": server, "member": n, "configdirectory": f"{self.dir}/{n}",
                          "partition-default": f"{self.dir}/{n}/mail", "users_file": users_file, "admins": "admin",
                          "proxyservers": "frontend", "mupdate_server": "127.0.0.1", "mupdate_port": self.mupdate_port,
                          "mupdate_authname": server, "mupdate_password": self.password, "sync_peers": peers,
                          "log_level": "debug", "loops": loops, "index_map_size": "256M", "login_delay_ms": "10", **SMALL_SEGMENTS, **tickets}
                config.update({k + "_listen": f"127.0.0.1:{v}" for k, v in p.items()})
                config.update({f"partition-{name}": f"{self.dir}/{n}/{name}" for name in (*partitions, *SPREAD_OVER)})
                config.update({"defaultpartition": " ".join(SPREAD_OVER)} if SPREAD_OVER else {})
                config.update({} if notes_logins else NO_LOGINS_NOTED)
                config.update({**self.keys_of("backend"), **(limits or {})})
                if self.is_restricted or config.get("strict_logins") == "yes":
                    CLOSED_PORTS.update(dict.fromkeys(p.values(), passwords))
                d = Daemon(self.dir, "backend", n, config)
                d.imap, d.lmtp, d.pop3, d.admin = p["imap"], p["lmtp"], p["pop3"], p["admin"]
                d.sieve = p.get("sieve")
                self.members[n] = d
        self.first = next(iter(self.members.values()))
        self.frontends = []
        self.companions = []  # relays and other servers of the test, which stop() closes

    def rules_of(self, role):
        return rules_for(role, self.rules, self.setup_program) if self.is_site else {}

    def keys_of(self, role):
        """The site's keys for the file of ROLE. One account, admin, serves both as the administrator and for commands."""
        keys = dict(self.rules_of(role))
        if "strict_logins" in keys:
            keys["command_accounts"] = "admin"
        if "restrict_backends" in keys and role in ("frontend", "commands"):
            keys["login_secret"] = LOGIN_SECRET
        return keys

    def add_directory_status(self):
        """Give the mupdate server the port .admin, from its next start on."""
        self.mupdate.admin = free_port()
        self.mupdate.values["admin_listen"] = f"127.0.0.1:{self.mupdate.admin}"

    def new_frontend(self, name, config, executable=ROOST):
        """A frontend in the cluster's layout, which the caller starts and stops."""
        assert self.is_site or not self.separated or self.why_no_site, "a cluster with a frontend needs site=True"
        front = (SeparatedFrontend if self.separated else Daemon)(self.dir, "frontend", name, {**self.keys_of("frontend"), **config})
        front.login_rules = self.keys_of("login")
        for daemon in front.daemons():
            daemon.executable = executable
        return front

    def add_frontend(self, limits=None, executable=ROOST, web=False):
        """A frontend beside it, serving when this returns. WEB: it serves HTTP at the ports .http and .api, and at .https if it has a certificate."""
        name = f"frontend{len(self.frontends) + 1}"
        web_services = ("http", "api", *(["https"] if "tls_server_cert" in (limits or {}) else [])) if web else ()
        ports = {k: free_port() for k in (*self.services, *web_services)}
        config = {"member": name, "configdirectory": f"{self.dir}/{name}", "users_file": self.users, "admins": "admin",
                  "proxyservers": "frontend", "proxy_authname": "frontend", "proxy_password": self.password,
                  "mupdate_server": "127.0.0.1", "mupdate_port": self.mupdate_port, "mupdate_authname": "frontend",
                  "mupdate_password": self.password, "log_level": "debug", "index_map_size": "64M", "login_delay_ms": "10"}
        config.update({k + "_listen": f"127.0.0.1:{v}" for k, v in ports.items()})
        config.update(limits or {})
        d = self.new_frontend(name, config, executable)
        d.imap, d.lmtp, d.pop3, d.admin = ports["imap"], ports["lmtp"], ports["pop3"], ports["admin"]
        d.sieve, d.http, d.https, d.api = (ports.get(k) for k in ("sieve", "http", "https", "api"))
        self.frontends.append(d)
        d.start()
        wait_for(lambda: http(f"127.0.0.1:{d.admin}", "/readyz")[0] == 200, "the frontend serves")
        has_backend = any(member.process for member in self.members.values())
        if self.is_restricted and len(self.frontends) == 1 and has_backend and d.values["restrict_backends"] == "yes":
            wait_for(lambda: is_sealing(status(d)), "the backends are restricted")
        return d

    def start(self):
        self.mupdate.start()
        for m in self.members.values():
            m.start()
        try:
            self.wait_until_ready()
        except AssertionError as e:
            for d in [*self.members.values(), self.mupdate]:
                d.kill()
            raise AssertionError(f"{e}\n{self.first.tail()}\n{self.mupdate.tail()}") from None
        return self

    def wait_until_ready(self):
        """Until each server that has a running member has a master that is ready."""
        def is_ready_master(name):
            return name in self.members and self.is_master(name) and http(f"127.0.0.1:{self.members[name].admin}", "/readyz")[0] == 200
        for server, names in self.servers.items():
            if any(self.members[n].process for n in names if n in self.members):
                wait_for(lambda: any(map(is_ready_master, names)), f"the master of {server} is ready")

    def start_pair(self):
        """Start the two members there are one after the other, so that the first is master, until both are in sync; and make fred."""
        one, two = self.members.values()
        self.mupdate.start()
        one.start()
        self.wait_until_ready()
        two.start()
        wait_for(lambda: len(json.loads(http(f"127.0.0.1:{one.admin}", "/status.json")[1] or "{}")["in_sync"].split()) == 2, "in sync")
        self.create_user("fred")

    def is_master(self, name):
        return http(f"127.0.0.1:{self.members[name].admin}", "/role")[0] == 200

    def master(self, server=None):
        """The member that says it is master, or None. SERVER is needed only if there are several."""
        return next((self.members[n] for n in (self.servers[server] if server else self.members) if self.members[n].process and self.is_master(n)), None)

    def wait_master(self, server="backenda"):
        """The master, once all members are in sync."""
        return wait_for(lambda: self.in_sync_master(server), f"{server} is in sync")

    def kill_replica(self, master, replica):
        """Returns when MASTER serves alone. On a busy machine its lease can lapse before that, which ends direct sessions."""
        replica.kill()
        wait_for(lambda: status(master)["in_sync"] == master.name and self.is_master(master.name), "the master serves alone")

    def in_sync_master(self, server="backenda"):
        """Its master, if all its members are in sync by the directory's newest term; else None. Status pages may be of the term before."""
        granted = re.findall(rf' directory\.reign\.granted .*server={server} .*master=(\w+) in_sync="?([^"\n]*)', self.mupdate.text())
        name, in_sync = granted[-1] if granted else ("", "")
        return self.members[name] if set(in_sync.split()) == set(self.servers[server]) and self.is_master(name) else None

    def imap(self, user, password=None, member=None, mailbox=None):
        c, password = imaplib.IMAP4("127.0.0.1", (member or self.first).imap, timeout=20), password or self.password
        if needs_proxy(c.port, user):
            c.authenticate("PLAIN", lambda _: base64.b64decode(plain_response(user, "frontend", password)))
        else:
            c.login(user, password)
        if mailbox:
            typ, data = c.select(mailbox)
            assert typ == "OK", data
        return c

    def create_user(self, name):
        c = self.imap("admin")
        typ, data = c.create("user/" + name)
        assert typ == "OK", data
        c.logout()

    def raw(self, port=None):
        return Raw(port or self.first.imap)

    def at(self, user, daemon=None):
        """USER's raw IMAP connection to DAEMON, or to the first frontend."""
        return self.raw((daemon or self.frontends[0]).imap).login(user, self.password)

    def expect_event(self, name):
        self.expected.add(name)

    def stop(self):
        problems = []
        for d in [*self.frontends, *self.members.values(), self.mupdate]:
            if d.process is None:
                continue
            if d.process.poll() is not None:
                problems.append(f"{d.name} died: {d.process.returncode}\n{d.tail()}")
                d.process = None
                continue
            try:
                rc = d.stop()
            except AssertionError as e:
                problems.append(str(e))
                continue
            if rc != 0:
                problems.append(f"{d.name} ended with {rc}\n{d.tail()}")
        for d in [*(d for front in self.frontends for d in front.daemons()), *self.members.values(), self.mupdate]:
            for line in d.text().splitlines() if os.path.exists(d.log) else []:
                m = re.match(r"\S+ error (\S+)", line)
                if (m and m.group(1) not in self.expected and not FULL_DISK_IN_BACKGROUND.search(line)) or "ERROR: AddressSanitizer" in line or "runtime error" in line:
                    problems.append(f"{d.name}: {line}")
        for companion in self.companions:
            companion.close()
        assert not problems, "\n".join(problems)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()


class Raw:
    """A socket that speaks lines."""

    def __init__(self, port, timeout=20, source=None, host="127.0.0.1"):
        """From the loopback address SOURCE."""
        self.s = socket.create_connection((host, port), timeout, (source, 0) if source else None)
        self.f = self.s.makefile("rb")
        self.port, self.tags = port, 0

    def send(self, data):
        self.s.sendall(data if isinstance(data, bytes) else data.encode())

    def line(self):
        return self.f.readline().decode("utf-8", "replace").rstrip("\r\n")

    def is_unanswered(self):
        """Whether nothing has arrived since the last complete answer was read."""
        poll = select.poll()
        poll.register(self.s, select.POLLIN)
        return not poll.poll(0)

    def read(self, n):
        return self.f.read(n)

    def cmd(self, text):
        """Send an IMAP command under a tag of its own; the untagged lines and the tagged one (without its tag)."""
        self.tags += 1
        tag = f"x{self.tags}"
        self.send(tag.encode() + b" " + (text if isinstance(text, bytes) else text.encode()) + b"\r\n")
        return self.until(tag)

    def until(self, tag):
        lines = []
        while True:
            octets = self.f.readline()
            if octets == b"":
                raise EOFError(lines)
            line = octets.decode("utf-8", "replace").rstrip("\r\n")
            if line.startswith(tag + " "):
                return lines, line[len(tag) + 1:]
            lines.append(line)

    def login_command(self, user, password=PASSWORD):
        """The backends of a site admit no users, so there it logs in as a frontend does. USER may be a quoted string."""
        name = user.strip('"')
        if needs_proxy(self.port, name):
            return f"AUTHENTICATE PLAIN {plain_response(name, 'frontend', password)}"
        return f"LOGIN {user} {password}"

    def login(self, user, password=PASSWORD):
        return self.open_session(self.login_command(user, password))

    def login_by_proxy(self, user, password=PASSWORD):
        return self.open_session(f"AUTHENTICATE PLAIN {plain_response(user, 'frontend', password)}")

    def open_session(self, command):
        self.line()
        lines, done = self.cmd(command)
        assert done.startswith("OK"), done
        return self

    def reply(self):
        """One LMTP reply: code and text of all its lines."""
        text = []
        while True:
            line = self.line()
            text.append(line[4:])
            if len(line) < 4 or line[3] != "-":
                return (int(line[:3]) if line[:3].isdigit() else 0), text

    def close(self):
        self.f.close()
        self.s.close()


def without_own_labels(metrics):
    """The text of METRICS without the labels that metrics_labels adds to each line."""
    return re.sub(r'(?m)^(\w+)\{(?:server="[^"]*",)?member="[^"]*"(?:\}|(,))', lambda m: m[1] + ("{" if m[2] else ""), metrics)


def metrics_of(daemon):
    return without_own_labels(http(f"127.0.0.1:{daemon.admin}", "/metrics")[1])


def metric(daemon, name):
    return int(re.search(rf"^{re.escape(name)} (\d+)$", metrics_of(daemon), re.M)[1])


def reload(daemon, **values):
    """Change VALUES in DAEMON's file (None: take it out) and send SIGHUP; what it logs."""
    daemon.values.update(values)
    for key in [key for key, value in daemon.values.items() if value is None]:
        del daemon.values[key]
    daemon.write()
    before = {d: len(d.text()) for d in daemon.daemons()}
    daemon.process.send_signal(signal.SIGHUP)
    wait_for(lambda: all(".role.reloaded" in d.text()[start:] for d, start in before.items()), "it is read again")
    return "".join(d.text()[start:] for d, start in before.items())


def wait_for_level(m):
    """A server with one member has its format level when it is ready. Others raise it after their last member has connected."""
    m.wait_until_ready()
    for d in (m.members[name] for names in m.servers.values() if len(names) > 1 for name in names):
        wait_for(lambda d=d: status(d).get("format_level", 0) >= FORMAT_LEVEL, "the format level is in force")


def status(daemon):
    code, body = http(f"127.0.0.1:{daemon.admin}", "/status.json")
    return json.loads(body) if code == 200 else {}


def terminate(d):
    d.process.terminate()
    wait_for(lambda: http(f"127.0.0.1:{d.admin}", "/readyz")[0] == 503, "it says that it stops")


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False

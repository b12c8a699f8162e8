"""A local murder under `roost murder`, and what a test does to it: deliver, kill, look.

Everything polls with a deadline. A murder that ends with a daemon that crashed, or an error in a log that the test did
not announce (`expect_event`), fails the test.
"""
import contextlib
import glob
import hashlib
import imaplib
import json
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

import scratch
from lmtp_commands import stuffed
from roost import LAYOUT, ROOST, SMALL_SEGMENTS, Administered, Raw, agreed_master, http, ports, send_signal, wait_for
from site_rules import read_keys

ADMIN = "adminsecret"


def password_of(user):
    return "password-of-" + user


def with_keys(text, values):
    """TEXT is a configuration, in which VALUES replace the same keys. None removes a key."""
    kept = [line for line in text.splitlines(keepends=True) if line.partition(":")[0] not in values]
    return "".join([*kept, *(f"{key}: {value}\n" for key, value in values.items() if value is not None)])


def has_ended(pid):
    """With all its threads: the last of them closes its files and ports."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(") ", 1)[1].startswith("Z") and len(os.listdir(f"/proc/{pid}/task")) == 1
    except OSError:
        return True


class LocalMurder(Administered):
    def __init__(self, users=("fred", "mary"), pairs=2, frontends=1, restart=True, directory=None, cores=2, settings=SMALL_SEGMENTS, frontend_settings=None,
                 separated=None, site=None, rules=None, edit=lambda name, text: text):
        """CORES: what the murder takes for those of the machine, which decide about its writers. SETTINGS: further keys of the members.
        FRONTEND_SETTINGS: further keys of the frontends, which apply only together with SETTINGS. SEPARATED, SITE, RULES: as for Murder.
        EDIT takes a member's name and configuration, and returns the text to use. It also applies only together with SETTINGS."""
        self.separated = LAYOUT.separated if separated is None else separated
        self.is_site, self.rules = self.separated if site is None else site, rules or {}
        self.cores, self.settings, self.frontend_settings, self.edit = cores, settings, frontend_settings or {}, edit
        self.dir = directory or scratch.directory("roost-murder.")
        self.users, self.pairs, self.frontends, self.restart = list(users), pairs, frontends, restart
        self.expected = set()
        self.process = None
        self.port_base = None
        self.own = {}  # daemons that the test started itself
        self.asked = []  # users whose passwords the supervisor reads from its input

    def argv(self, *options):
        if self.port_base is None:  # not any free ports: while a daemon is away, an outgoing connection may get its port then
            self.port_base = ports.block()
        layout = ["--site"] if self.is_site else ["--separate"] if self.separated else []
        return [ROOST, "murder", "--dir", self.dir, "--pairs", str(self.pairs), "--frontends", str(self.frontends),
                "--port-base", str(self.port_base), "--user", "admin:" + ADMIN, *layout, *options]

    def start(self, *options, waits_for_sync=True):
        """OPTIONS go to `roost murder`."""
        argv, env = self.argv(*options), {**os.environ, "ROOST_CORES": str(self.cores)}
        if self.settings and not os.path.exists(self.dir + "/mupdate.conf"):
            self.configure(argv, env)
        for u in self.users:
            argv += ["--user", f"{u}:{password_of(u)}"]
        for u in self.asked:
            argv += ["--user", u]
        if not self.restart:
            argv.append("--no-restart")
        if os.path.exists(os.path.join(self.dir, "murder.json")):
            os.unlink(os.path.join(self.dir, "murder.json"))  # of one that was killed
        self.output = open(os.path.join(self.dir, "supervisor.out"), "ab")
        self.process = scratch.popen(argv, stdin=subprocess.PIPE, stdout=self.output, stderr=self.output,
                                     process_group=0, env=env)
        self.process.stdin.write("".join(password_of(u) + "\n" for u in self.asked).encode())
        self.process.stdin.close()

        def ready():
            assert self.process.poll() is None, self.supervisor_text()
            return os.path.exists(os.path.join(self.dir, "murder.json"))
        wait_for(ready, "the murder is up", 90)
        for server in self.info["servers"] if waits_for_sync else ():
            self.wait_master(server)  # a replica is ready as soon as it follows, before it is in sync
        self.hashes = self.config_hashes()
        return self

    def configure(self, argv, env):
        """Has `roost murder` write its files, and adds the settings. It starts no daemon, because it finds its first port in use."""
        with socket.create_server(("127.0.0.1", self.port_base)):
            done = subprocess.run(argv, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
        assert done.returncode == 1 and str(self.port_base) in done.stderr, done
        for path in Path(self.dir).glob("*.conf"):
            own = read_keys(path)
            path.write_text(with_keys(path.read_text(), {key: value for key, value in self.rules.items() if key in own}))
        for path in Path(self.dir).glob("backend*.conf"):
            path.write_text(self.edit(path.stem, with_keys(path.read_text(), self.settings)))
        for path in Path(self.dir).glob("frontend[0-9].conf"):
            path.write_text(with_keys(path.read_text(), self.frontend_settings))

    def supervisor_text(self):
        with open(os.path.join(self.dir, "supervisor.out"), errors="replace") as f:
            return f.read()

    @property
    def config(self):
        return f"{self.dir}/cli.conf"

    @property
    def info(self):
        with open(os.path.join(self.dir, "murder.json")) as f:
            return json.load(f)

    def daemon(self, name):
        info = self.info
        if name == "mupdate":
            return info["mupdate"]
        for f in [*info["frontends"], *(f["login"] for f in info["frontends"] if "login" in f)]:
            if f["name"] == name:
                return f
        return next(s["members"][name] for s in info["servers"].values() if name in s["members"])

    def member_names(self, server):
        return sorted(self.info["servers"][server]["members"])

    def http(self, address, path, timeout=5):
        """Status code and body; 0 where nobody answers."""
        return http(address, path, timeout)

    def master(self, server):
        """The member that says it is master, or None."""
        for name in self.member_names(server):
            if self.http(self.daemon(name)["admin"], "/role")[0] == 200:
                return name
        return None

    def wait_master(self, server):
        """The master's name, once its partner can take over. Unlike wait_in_sync() it needs no pause in the writing."""
        names = self.member_names(server)
        return wait_for(lambda: agreed_master([self.own_status(n) for n in names], len(names)), f"{server} has a master and a replica", 60)

    def replica(self, server):
        master = wait_for(lambda: self.master(server), f"{server} has a master")
        return next(n for n in self.member_names(server) if n != master)

    def own_status(self, name):
        code, body = self.http(self.daemon(name)["admin"], "/status.json")
        return json.loads(body) if code == 200 else {}

    def kill(self, name, signo=signal.SIGKILL):
        pid = self.own[name].pid if name in self.own else self.daemon(name)["pid"]
        send_signal(pid, signo)
        if name in self.own and signo in (signal.SIGKILL, signal.SIGTERM):
            self.own.pop(name).wait()
        elif signo == signal.SIGKILL:
            wait_for(lambda: has_ended(pid), f"{name} has ended, and lets go of its partition")

    def kill_together(self, *names):
        """So that none takes over from another."""
        for signo in signal.SIGSTOP, signal.SIGKILL:
            for name in names:
                self.kill(name, signo)

    def revive(self, name, executable=ROOST):
        """Start a daemon that was killed under --no-restart."""
        role = "login" if name.endswith("-login") else re.match("mupdate|backend|frontend", name).group()
        log = open(f"{self.dir}/log/{name}.log", "ab")
        self.own[name] = scratch.popen([executable, role, "-C", self.daemon(name)["config"]], stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, cwd=self.dir)
        if name == "mupdate":  # until it listens, verbs fail
            host, port = self.daemon(name)["address"].rsplit(":", 1)
            wait_for(lambda: socket.create_connection((host, int(port)), 5), "the mupdate server listens").close()

    def imap(self, user, frontend=0, mailbox=None):
        host, port = self.info["frontends"][frontend]["imap"].rsplit(":", 1)
        c = imaplib.IMAP4(host, int(port), timeout=60)
        c.login(user, ADMIN if user == "admin" else password_of(user))
        if mailbox:
            typ, data = c.select(mailbox)
            assert typ == "OK", data
        return c

    def move_away(self, user):
        """To the other one of two servers."""
        def home():
            return re.search(rf"^{user} +(\w+)", self.roost("user", "list", "--murder", self.dir).stdout, re.M)[1]
        other, = set(self.info["servers"]) - {home()}
        self.roost("user", "move", user, other, "--murder", self.dir)
        assert home() == other

    def lmtp(self, frontend=0, timeout=60):
        return Lmtp(self.info["frontends"][frontend]["lmtp"], timeout)

    def wait_in_sync(self, server, timeout=60):
        """Both members are up, in sync, and have applied the same LSN. Returns the master's name."""
        def same():
            pages = [self.own_status(n) for n in self.member_names(server)]
            return len({p.get("applied") for p in pages}) == 1 and agreed_master(pages, len(pages))
        try:
            return wait_for(same, f"{server} is in sync", timeout)
        except AssertionError:
            states = {n: self.own_status(n) for n in self.member_names(server)}
            raise AssertionError(f"{server} does not get in sync: {states}\n{self.tails()}") from None

    def dumps_equal(self, server):
        """roost dump of all members, at the same LSN, is the same; returns it."""
        def same():
            dumps = [self.roost("dump", "-C", self.daemon(n)["config"]).stdout for n in self.member_names(server)]
            return dumps[0] if len(set(dumps)) == 1 and dumps[0] else None
        self.wait_in_sync(server)
        return wait_for(same, f"the dumps of {server} are equal", 60)

    def config_hashes(self):
        return {p: hashlib.sha256(open(p, "rb").read()).hexdigest() for p in glob.glob(self.dir + "/*.conf")}

    def tails(self, lines=15):
        text = ""
        for p in sorted(glob.glob(self.dir + "/log/*.log")):
            with open(p, errors="replace") as f:
                text += f"--- {os.path.basename(p)}\n" + "".join(f.readlines()[-lines:])
        return text

    def expect_event(self, name):
        self.expected.add(name)

    def problems(self):
        found = []
        for p in sorted(glob.glob(self.dir + "/log/*.log")):
            with open(p, errors="replace") as f:
                for line in f:
                    m = re.match(r"\S+ error (\S+)", line)
                    if (m and m.group(1) not in self.expected) or "Sanitizer" in line or "runtime error:" in line or "ssertion" in line:
                        found.append(f"{os.path.basename(p)}: {line.rstrip()}")
        text = self.supervisor_text()
        found += re.findall(r".*ended by signal (?!9\b)\d+.*", text)
        return found

    def stop(self, keep=False):
        for name, p in list(self.own.items()):
            p.terminate()
        for name, p in list(self.own.items()):
            p.wait(30)
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(90)
        self.output.close()
        problems = self.problems()
        assert self.config_hashes() == self.hashes, "a configuration file changed"
        assert not problems, "\n".join(problems)
        assert self.process.returncode == 0, self.supervisor_text()
        if not keep:
            self.give_back()
            scratch.remove(self.dir)

    def give_back(self):
        ports.give_back(self.port_base)
        self.port_base = None

    def __enter__(self):
        return self.start()

    def __exit__(self, kind, value, trace):
        if kind is None:
            self.stop()
            return
        print(self.tails())
        if self.process and self.process.poll() is None:
            for p in self.own.values():
                p.kill()
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(30)
            except subprocess.TimeoutExpired:
                self.process.kill()
        self.give_back()
        print("kept:", self.dir)


class Lmtp:
    """An LMTP client that pipelines as MTAs do."""

    def __init__(self, address, timeout=60):
        host, port = address.rsplit(":", 1)
        self.s = socket.create_connection((host, int(port)), timeout=timeout)
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.f = self.s.makefile("rb")
        self.expect(2)
        self.say("LHLO test.example")
        self.expect(2)

    def say(self, line):
        self.s.sendall(line.encode() + b"\r\n")

    def reply(self):
        text = b""
        while True:
            line = self.f.readline()
            if not line.endswith(b"\n"):
                raise EOFError("the connection ended")
            text += line
            if line[3:4] != b"-":
                return int(line[:3]), text.decode("utf-8", "replace").strip()

    def expect(self, first):
        code, text = self.reply()
        if code // 100 != first:
            raise Refused(code, text)
        return code, text

    def deliver(self, sender, recipients, message):
        """The codes for each recipient. EOFError or OSError: nobody knows."""
        head = [f"MAIL FROM:<{sender}> BODY=8BITMIME"] + [f"RCPT TO:<{r}>" for r in recipients] + ["DATA"]
        self.s.sendall("".join(h + "\r\n" for h in head).encode())
        mail = self.reply()
        answers = [self.reply() for _ in recipients]
        data = self.reply()
        if data[0] != 354:
            return [(a if a[0] // 100 != 2 else data) if mail[0] == 250 else mail for a in answers]
        self.s.sendall(stuffed(message if message.endswith(b"\r\n") else message + b"\r\n"))
        return [self.reply() if a[0] == 250 else a for a in answers]

    def close(self):
        try:
            self.say("QUIT")
        except OSError:
            pass
        self.f.close()
        self.s.close()


class Refused(Exception):
    pass


def delivery_code(daemon, user, message=b"Subject: x\r\n\r\nx\r\n", sender="sender@example.org"):
    """Deliver one message to a daemon of a Murder, and return the LMTP reply code."""
    with contextlib.closing(Lmtp(f"127.0.0.1:{daemon.lmtp}")) as c:
        return c.deliver(sender, [user], message)[0][0]


def connect(m, user="fred"):
    host, port = m.info["frontends"][0]["imap"].rsplit(":", 1)
    return Raw(int(port), timeout=60).login(user, ADMIN if user == "admin" else password_of(user))


def take_over(m):
    old = m.wait_in_sync("backenda")
    m.kill(old)
    wait_for(lambda: m.master("backenda") not in (None, old), "the partner takes over", 30)
    return old


def partition_of(m, name):
    with open(m.daemon(name)["config"]) as f:
        return re.search(r"(?m)^partition-\S+: (\S+)", f.read()).group(1)

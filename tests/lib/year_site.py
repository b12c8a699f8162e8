"""The cluster of year.py, as its operator and its users see it, and the accidents that happen to it."""
import contextlib
import json
import re
import shutil
import signal
import subprocess
import types
from pathlib import Path

import dav
import scratch
from jmap import basic
from jmap_model import connect
from local import ADMIN, LocalMurder, has_ended, with_keys
from managesieve import ManageSieve
from promise_clients import TEMPORARY_IMAP
from promise_cluster import is_disturbed
from roost import ROOST, Raw, agreed_master, http, wait_for
from year_hosts import PATIENCE, Hosts

SERVERS = ("backenda", "backendb")


class Refused(OSError):
    pass


class Denied(Refused):
    """A final refusal."""


def text_of(subject):
    return f"Subject: {subject}\r\n\r\ntext of {subject}\r\n"


class Session(Raw):
    def __init__(self, port, user, password):
        super().__init__(port, timeout=PATIENCE)
        self.line()
        self.ok(f'LOGIN "{user}" "{password}"')

    def ok(self, command):
        lines, done = self.cmd(command)
        if not done.startswith("OK"):
            raise (Refused if TEMPORARY_IMAP.match(done) else Denied)(f"{command[:60]}: {done}")
        return "\n".join(lines)

    def has_ended(self):
        try:
            self.cmd("NOOP")
        except (EOFError, ConnectionError):
            return True
        return False

    def append(self, folder, subject):
        text = text_of(subject)
        self.ok(f"APPEND {folder} {{{len(text)}+}}\r\n{text}")

    def subjects(self, folder):
        """None if the folder does not exist for this user."""
        try:
            self.ok(f'EXAMINE "{folder}"')
        except Denied:
            return None
        return self.read("1:*")

    def read(self, uids):
        """The subjects of these messages, whose texts must be intact."""
        response = self.ok(f"UID FETCH {uids} BODY.PEEK[]")
        subjects = re.findall(r"(?m)^Subject: (\S+)", response)
        assert subjects == re.findall(r"(?m)^text of (\S+)", response), response
        return subjects

    def listing(self, folder):
        """The UIDs by subject. This never needs the archive."""
        self.ok(f'EXAMINE "{folder}"')
        response = self.ok("UID FETCH 1:* BODY.PEEK[HEADER.FIELDS (Subject)]")
        return dict(zip(re.findall(r"(?m)^Subject: (\S+)", response), re.findall(r"UID (\d+)", response), strict=True))

    def subscriptions(self):
        return set(re.findall(r'(?m)^\* LSUB \(.*?\) "/" "?(.*?)"?$', self.ok('LSUB "" *')))

    def own_folders(self):
        names = re.findall(r'(?m)^\* LIST \(.*?\) "/" "?(.*?)"?$', self.ok('LIST "" *'))
        return [name for name in names if not name.startswith("Other Users")]


class Site(LocalMurder):
    def __init__(self, rng, archive_class, settings=None):
        super().__init__(frontends=2, restart=False, settings={"journal_segment_size": "512K", **(settings or {})})
        self.rng, self.down = rng, []
        self.old_directory, self.is_directory_restored = None, False
        self.archive = archive_class and archive_class(self.dir)
        if self.archive:
            self.settings = {**self.settings, **self.archive.settings}
        self.expect_event("driver.mailbox.conflict")  # an old directory lists a user at a server that may be slow to reconnect
        self.hosts = Hosts(self, [f"{server}{number}" for server in SERVERS for number in (1, 2)])

    def configure(self, argv, env):
        super().configure(argv, env)
        if "registry_keep_s" in self.settings:
            path = Path(self.dir, "mupdate.conf")
            path.write_text(with_keys(path.read_text(), {"registry_keep_s": self.settings["registry_keep_s"]}))

    def __exit__(self, *error):
        with self.archive.server if self.archive else contextlib.nullcontext(), self.hosts:
            super().__exit__(*error)
        if error[0] is None:
            self.give_back()
            scratch.remove(self.dir)

    def stop(self, keep=True):
        """The directory is removed after the disks in it."""
        super().stop(keep)

    def problems(self):
        """The scheduler's faults excuse errors in the logs."""
        return [line for line in super().problems() if not (re.match(r"\S+ \S+ error ", line) and "ssertion" not in line and is_disturbed())]

    def port(self, service, frontend=None):
        return int(self.info["frontends"][self.rng.randrange(2) if frontend is None else frontend][service].rsplit(":", 1)[1])

    def session(self, account, frontend=None):
        return contextlib.closing(Session(self.port("imap", frontend), account.name, account.password))

    @contextlib.contextmanager
    def jmap(self, account):
        with contextlib.closing(connect(self.rng.choice(self.info["frontends"])["http"], account.name, account.password, PATIENCE)) as client:
            client.own_account = account.id
            if (response := client.http("GET", "/jmap/session")).status != 200:
                raise Refused(response)
            yield client

    def dav(self, account):
        frontend = types.SimpleNamespace(http=int(self.rng.choice(self.info["frontends"])["http"].rsplit(":", 1)[1]))
        return contextlib.closing(dav.Client(frontend, account.name, basic(account.name, account.password), PATIENCE))

    def admin(self):
        return contextlib.closing(Session(self.port("imap"), "admin", ADMIN))

    def sieve(self, account):
        try:
            return contextlib.closing(ManageSieve(self.port("sieve"), account.name, account.password))
        except AssertionError as error:
            raise Refused(str(error)) from None

    # Commands.

    def begin(self, *args, text=""):
        command = subprocess.Popen([ROOST, *args, "--murder", self.dir], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        with contextlib.suppress(BrokenPipeError):
            command.stdin.write(text)
            command.stdin.flush()
        return command

    def begin_at(self, member, command):
        return subprocess.Popen([ROOST, command, "-C", self.daemon(member)["config"]], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run(self, *args, text=""):
        command = self.begin(*args, text=text)
        said = command.communicate(timeout=2 * PATIENCE)[0]
        if command.returncode != 0:
            raise Refused(f"roost {' '.join(args)}: {said.strip()}")
        return said

    def ask(self, *args):
        return json.loads(self.roost(*args, "--json", "--murder", self.dir, check=False).stdout or "{}")

    def show(self, name):
        """Empty if the user does not exist."""
        if not (shown := self.ask("user", "show", name)) and name in self.user_names():
            raise Refused(f"{name} cannot be shown")
        return shown

    def user_names(self):
        """The list proves nothing while it warns of a server that has not reported."""
        listed = self.roost("user", "list", "--json", "--murder", self.dir, check=False)
        if listed.returncode != 0 or listed.stderr:
            raise Refused(listed.stderr)
        return {row["name"] for row in json.loads(listed.stdout)["users"]}

    def terms(self):
        return {name: self.own_status(name)["epoch"] for server in SERVERS for name in self.member_names(server)}

    def has_problem(self, *kinds):
        return any(problem["kind"] in kinds for problem in self.ask("status")["health"]["problems"])

    def archive_states(self):
        return [self.own_status(member)["archive"] for server in SERVERS for member in self.member_names(server)]

    def wait_for_archive(self):
        def works():
            if problems := [state["problem"] for state in self.archive_states() if "problem" in state]:
                raise Refused(problems)
            return True
        wait_for(works, "no member reports a problem with the archive", PATIENCE)

    # Accidents.

    def note_deaths(self):
        """The scheduler may have killed a daemon, or made it give up."""
        daemons = ["mupdate", *(d["name"] for f in self.info["frontends"] for d in (f, f["login"])),
                   *(name for server in SERVERS for name in self.member_names(server))]
        for name in daemons if is_disturbed() else ():
            if name not in self.down and (self.own[name].poll() is not None if name in self.own else has_ended(self.daemon(name)["pid"])):
                assert name not in self.own or self.own.pop(name).returncode in (-signal.SIGKILL, 1), f"{name} has crashed"
                self.down.append(name)

    def crash(self, *names):
        self.note_deaths()
        names = [name for name in names if name not in self.down]
        self.kill_together(*names)
        self.down += names

    def survives_crash(self, server, member, partner):
        """Kills MEMBER, and returns whether PARTNER serves afterwards. A slow partner may have just left the in-sync set."""
        def complete_member():
            in_sync = {row["name"]: row["in_sync"] for row in self.ask("status")["servers"]}
            return self.master(server) if partner in in_sync[server] else member
        self.crash(member)
        return wait_for(complete_member, f"{partner} serves, or is not in sync", PATIENCE) == partner

    def revive_all(self):
        self.note_deaths()
        while self.down:
            self.revive(self.down.pop(0))

    def heal(self):
        def has_masters():
            self.revive_all()
            return all(agreed_master([self.own_status(name) for name in self.member_names(server)], 2) for server in SERVERS)
        wait_for(has_masters, "each server has a master and a replica", PATIENCE)
        wait_for(lambda: all(self.http(f["admin"], "/readyz")[0] == 200 for f in self.info["frontends"]), "the frontends are ready", PATIENCE)
        if self.is_directory_restored:
            wait_for(self.trust_servers, "the restored directory has the servers' accounts", PATIENCE)
            self.is_directory_restored = False
        wait_for(lambda: self.ask("user", "jobs")["jobs"] == [], "no job is left", PATIENCE)

    def trust_servers(self):
        """The operator follows the status's advice. Returns whether all servers have reported."""
        for server in set(re.findall(r"roost server trust (\w+)", json.dumps(self.ask("status")))):
            self.run("server", "trust", server)
        return not self.own_status("mupdate")["awaited"]

    def folder_of(self, daemon):
        with open(self.daemon(daemon)["config"]) as f:
            return re.findall(r"(?m)^(?:configdirectory|partition-\S+): *(.*)$", f.read())

    def wipe(self, *daemons):
        for daemon in daemons:
            for folder in self.folder_of(daemon):
                shutil.rmtree(folder, ignore_errors=True)

    def save_directory(self):
        self.old_directory = self.dir + "/old-directory"
        shutil.rmtree(self.old_directory, ignore_errors=True)
        self.kill("mupdate", signal.SIGSTOP)
        shutil.copytree(self.folder_of("mupdate")[0], self.old_directory)
        self.kill("mupdate", signal.SIGCONT)

    def lose_directory(self, is_replaced):
        self.crash("mupdate")
        self.wipe("mupdate")
        if is_replaced and self.old_directory:
            shutil.copytree(self.old_directory, self.folder_of("mupdate")[0])
            self.is_directory_restored = True

    def horizon(self):
        return json.loads(http(self.daemon("mupdate")["admin"], "/status.json")[1])["registry"]["horizon"]

    def back_up(self, server):
        path = f"{self.dir}/backup-{server}"
        shutil.rmtree(path, ignore_errors=True)
        wait_for(lambda: self.roost("backup", path, "-C", self.daemon(self.wait_master(server))["config"], check=False).returncode == 0, "a backup", PATIENCE)
        return path

    def lose_and_restore(self, server, path):
        """As the manual says."""
        members = self.member_names(server)
        self.crash(*members)
        self.wipe(*members)
        first = next(row["master"] for row in self.ask("status")["servers"] if row["name"] == server)
        self.roost("restore", "--from", path, "-C", self.daemon(first)["config"])
        self.down.remove(first)
        self.revive(first)
        wait_for(lambda: self.master(server), "the restored member serves", PATIENCE)

"""The cluster of tests/cluster/promises. A supervisor restarts its daemons, and its time limits are longer than any stall of the scheduler."""
import itertools
import json
import os
import re
import signal
import subprocess
import threading
import time

import schedule
import scratch
from roost import (CLOSED_PORTS, LOGIN_SECRET, PASSWORD, RESTRICTED, RESTRICTED_PASSWORD, ROOST, SMALL_SEGMENTS, TICKET_KEY, Daemon, SeparatedFrontend,
                   agreed_master, free_port, http, is_sealing, rules_for, scram_line, write_server_file)
from site_rules import DOMAIN

PATIENCE = 1800 if schedule.IS_ACTIVE else 120  # seconds after which silence is a hang
HEALING = 300 if schedule.IS_ACTIVE else 120  # seconds after the last fault
RESTART_S = 1  # as in the systemd units
PAIR_AND_SINGLE = {"backenda": 2, "backendb": 1}
SERVICES = {"mupdate": ("mupdate", "admin"),
            "backend": ("imap", "lmtp", "pop3", "sieve", "sync", "admin"),
            "frontend": ("imap", "lmtp", "pop3", "sieve", "http", "api", "socketmap", "admin"),
            "login": ()}
RESTART_ADVICE = "because it opens that copy only at its start"
# These warnings outlast their cause, or wait for an operator. A test machine may be short of space, and a test's certificate is short-lived.
LASTING_PROBLEMS = {"disk_low", "mail_deferred", "quarantined", "salvaged", "file_damaged", "backup_failed", "backup_files_failed",
                    "certificate_expiring", "master_relieved"}
# Faults up to these durations only change the order of events.
HARMLESS_MS = {"slow": 60, "chaos": 60, "delay": 20, "stall": 150, "hang": 150, "cut": 150}
# A member ends if its disk hangs, or has no room to cut its journal (docs/reference/cluster.md).
FATAL_DISK = r"\.hangs |driver\.truncate\.failed .*No space left"
# These faults can keep the directory's news from a frontend.
FRONTEND_CUT_OFF = r"mupdate|frontend:[^/ ]*/(main|\*)|^(cut|delay|reset).*frontend|^(crash|fail),frontend|^chaos"


def pauses():
    """The pauses of a loop that acts often at first, but is cheap during a stall of minutes."""
    began = time.monotonic()
    while True:
        yield min(max(0.001 if schedule.IS_ACTIVE else 0.01, (time.monotonic() - began) / 8), 20 if schedule.IS_ACTIVE else 0.5)


def until_empty(find_obstacles, what, timeout=PATIENCE):
    deadline = time.monotonic() + timeout
    for pause in pauses():
        if not (obstacles := find_obstacles()):
            return
        assert time.monotonic() < deadline, f"{what}: not within {timeout} s: {obstacles}"
        time.sleep(pause)


def is_disturbed(pattern=""):
    """Whether the scheduler has injected a fault so far that users or operators may notice, and that matches PATTERN."""
    def is_harmless(kind, *fields):
        return kind == "rare" or (kind in HARMLESS_MS and int(next(field for field in fields if field.isdigit())) <= HARMLESS_MS[kind])
    return not all(is_harmless(*line.split()[0].split(",")) for line in schedule.fired() if re.search(pattern, line))


class Service(Daemon):
    """A daemon that is started again when it ends, until the test ends it. It has an attribute with the port of each of its services."""

    def __init__(self, directory, role, name, values):
        ports = {service: free_port() for service in SERVICES[role]}
        super().__init__(directory, role, name, {"configdirectory": f"{directory}/{name}", **values,
                                                 **{f"{service}_listen": f"127.0.0.1:{port}" for service, port in ports.items()}})
        vars(self).update(ports)
        self.lock, self.is_ended = threading.Lock(), threading.Event()
        self.is_ended.set()
        self.supervisor = None
        self.exits = []  # of the processes that ended without a signal from the test

    def start(self):
        self.is_ended.clear()
        super().start()
        self.supervisor = threading.Thread(target=self.supervise, daemon=True)
        self.supervisor.start()
        return self

    def supervise(self):
        while True:
            code = self.process.wait()
            if self.is_ended.is_set():
                return
            self.exits.append(code)
            self.is_ended.wait(RESTART_S)
            with self.lock:
                if self.is_ended.is_set():
                    return
                super().start()

    def send(self, signo):
        """Ask it to end for good."""
        with self.lock:
            self.is_ended.set()
            self.process.send_signal(signo)

    def end(self, signo=signal.SIGTERM):
        self.send(signo)
        self.wait_for_end()

    def wait_for_end(self):
        self.supervisor.join(PATIENCE)
        assert not self.supervisor.is_alive(), f"{self.name} does not stop:\n{self.tail(10)}"
        code = self.process.returncode
        if code not in (0, -signal.SIGKILL) and (code != -signal.SIGTERM or self.has_started()):
            self.exits.append(code)

    def get(self, path):
        return http(f"127.0.0.1:{self.admin}", path, PATIENCE)

    def page(self):
        code, body = self.get("/status.json")
        return json.loads(body) if code == 200 else {}

    def wait_until_ready(self):
        def refusal():
            for daemon in self.daemons():
                assert not daemon.exits or is_disturbed(), f"{daemon.name} has ended:\n{daemon.tail(5)}"
            return (answer := self.get("/readyz"))[0] != 200 and answer
        until_empty(refusal, f"{self.name} is ready")


class Frontend(Service):
    """A frontend with its login process, .login, which gets the secrets among its values. The test starts and ends both, but each crashes alone."""

    def __init__(self, directory, name, values):
        os.mkdir(f"{directory}/{name}-run")
        super().__init__(directory, "frontend", name, {**values, "login_socket": f"{directory}/{name}-run/socket"})
        self.login = Service(directory, "login", f"{name}-login", {**rules_for("login"), "frontend_config": self.config})
        self.written = None

    def daemons(self):
        return [self, self.login]

    def settings(self):
        return SeparatedFrontend.split(self.values)[0]

    def write(self):
        """A restart leaves the file alone, because the login process may be reading it."""
        if self.written != self.values:
            super().write()
            self.written = dict(self.values)

    def start(self):
        super().start()
        self.login.values.update(SeparatedFrontend.split(self.values)[1])
        self.login.start()
        return self

    def end(self, signo=signal.SIGTERM):
        super().end(signo)
        self.login.end(signo)


class PromiseCluster:
    """SERVERS has the number of members of each. VALUES are keys for the members and the frontends. As a context, it runs; a daemon that has
    crashed or does not stop cleanly then fails the test."""

    def __init__(self, servers=PAIR_AND_SINGLE, frontends=2, **values):
        self.dir = scratch.directory("roost-promises.")
        self.commands = []
        self.expected_errors = set()  # events that the story itself causes
        users = f"{self.dir}/users"
        self.passwords = {**dict.fromkeys(("admin", "frontend", *servers), PASSWORD), RESTRICTED: RESTRICTED_PASSWORD}
        with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.writelines(scram_line(name, password) for name, password in self.passwords.items())
        common = {"users_file": users, "admins": "admin", "command_accounts": "admin", "proxyservers": "frontend",
                  "index_map_size": "64M", "login_delay_ms": 0, "frontend_accounts": RESTRICTED, "ticket_key": TICKET_KEY}
        self.mupdate = Service(self.dir, "mupdate", "mupdate", {**rules_for("mupdate"), **common, "servers": " ".join(servers)})
        common.update({"mupdate_server": "127.0.0.1", "mupdate_port": self.mupdate.mupdate, "mupdate_password": PASSWORD, "loops": 1, **values})
        self.servers = {server: self.new_members(server, count, common) for server, count in servers.items()}
        self.members = list(itertools.chain(*self.servers.values()))
        self.frontends = [Frontend(self.dir, f"frontend{n}", {**rules_for("frontend"), **common, "member": f"frontend{n}", "mupdate_authname": "frontend",
                                                              "proxy_authname": "frontend", "proxy_password": PASSWORD, "login_secret": LOGIN_SECRET})
                          for n in range(1, frontends + 1)]
        self.daemons = [self.mupdate, *self.members, *self.frontends]
        self.tools = Daemon(self.dir, "tools", "tools", {**rules_for("commands"), **common, "mupdate_authname": "admin", "login_secret": LOGIN_SECRET})
        self.tools.write()

    def new_members(self, server, count, common):
        # A busy machine must not cause a failover. No MTA listens at smtp_host.
        values = {**rules_for("backend"), **SMALL_SEGMENTS, "lease_ms": 1000 if schedule.IS_ACTIVE else 5000, "smtp_backend": "host", "smtp_host": f"127.0.0.1:{free_port()}",
                  "smtp_helo_name": f"mail.{DOMAIN}", **common, "servername": server, "mupdate_authname": server,
                  "users_file": write_server_file(f"{self.dir}/users-{server}", server, self.passwords)}
        members = [Service(self.dir, "backend", name, {**values, "member": name, "partition-default": f"{self.dir}/{name}/mail"})
                   for name in (f"{server}{n}" for n in range(1, count + 1))]
        for member in members:
            CLOSED_PORTS[member.imap] = self.passwords
            member.values["sync_peers"] = " ".join(f"{peer.name}=127.0.0.1:{peer.sync}" for peer in members)
        return members

    def __enter__(self):
        schedule.limit_delays_outside_windows(HARMLESS_MS["slow"])
        try:
            for group in [self.mupdate], self.members, self.frontends:
                for daemon in group:
                    daemon.start()
                for daemon in group:
                    daemon.wait_until_ready()
            until_empty(self.unpaired_servers, "all members are in sync")
            until_empty(lambda: [front.name for front in self.frontends if not is_sealing(front.page())], "the backends are restricted")
            until_empty(self.members_that_erase, "the first erasure has ended")
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                for daemon in reversed(self.daemons):
                    daemon.end()
        finally:
            self.kill()
        problems = [problem for daemon in self.processes() for problem in self.problems_of(daemon)]
        if kind is None:
            assert not problems, "\n".join(problems)
        else:
            print("faults:", *schedule.fired(), "problems:", *problems, sep="\n")

    def processes(self):
        """The daemons and the login processes, which have no port of their own."""
        return [process for daemon in self.daemons for process in daemon.daemons()]

    def kill(self):
        for daemon in self.daemons:
            if daemon.supervisor:
                daemon.end(signal.SIGKILL)

    def problems_of(self, daemon):
        """A fault may kill a daemon, or make it log an error. Only a disk that fails or hangs is a reason to give up, and no fault excuses another signal."""
        has_disk_failed = any(line.startswith("fail,") for line in schedule.fired()) or (daemon.supervisor and re.search(FATAL_DISK, daemon.text()))
        excused = (-signal.SIGKILL, 1) if has_disk_failed else (-signal.SIGKILL,) if is_disturbed() else ()
        found = [f"{daemon.name} ended with {code}" for code in daemon.exits if code not in excused]
        for line in daemon.text().splitlines() if daemon.supervisor else ():
            error = re.match(r"\S+ error (\S+)", line)
            if re.search("Sanitizer|runtime error:|ssertion", line) or (error and error[1] not in self.expected_errors and not is_disturbed()):
                found.append(f"{daemon.name}: {line}")
        return found

    def run(self, *words, text="", at=None):
        """A command, with the configuration of the administrator or of the daemon AT."""
        process = scratch.popen([ROOST, *words, "-C", (at or self.tools).config], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.commands.append(process)
        output = process.communicate(text, PATIENCE)
        done = subprocess.CompletedProcess(words, process.returncode, *output)
        assert done.returncode >= 0 or done.returncode == -signal.SIGKILL, f"a command has crashed: {done}"
        return done

    def kill_commands(self):
        for process in self.commands:
            process.kill()

    def health(self):
        """What `roost status` reports, or None if it was killed."""
        output = self.run("status", "--json").stdout
        return json.loads(output)["health"] if output else None

    def alarms(self):
        """The texts of the status's warnings and critical problems, by their kind."""
        health = self.health() or {"problems": []}
        return {p["kind"]: p["text"] for p in health["problems"] if p["severity"] != "notice" and p["kind"] != "disk_low"}

    def master(self, server):
        """The member that reports being the master, or None."""
        return next((member for member in self.servers[server] if member.get("/role")[0] == 200), None)

    def running_frontends(self):
        return [frontend for frontend in self.frontends if not frontend.is_ended.is_set()]

    def unpaired_servers(self):
        return [server for server, members in self.servers.items() if not agreed_master([member.page() for member in members], len(members))]

    def members_that_erase(self):
        """A new site ends the encryption of its credentials with an erasure, which closes each journal file."""
        version = max((front.page()["login_process"]["sealing"]["converted"] for front in self.frontends), default=0)
        return [member.name for member in self.members if member.page().get("purge_erased", 0) < version]

    def open_jobs(self):
        done = self.run("user", "jobs", "--json")
        return json.loads(done.stdout)["jobs"] if done.returncode == 0 else done.stderr

    def follow_advice(self):
        """Restarts the daemons that the status says to restart, and returns the status's problems."""
        problems = self.health()["problems"]
        for daemon in self.daemons:
            if any(p["text"].startswith((f"{daemon.name} ", f"{daemon.name}/login ")) and RESTART_ADVICE in p["advice"] for p in problems):
                daemon.end()
                daemon.start().wait_until_ready()
        return problems

    def unfinished_jobs(self):
        """A job cannot end while the mupdate server accepts no changes of accounts."""
        if jobs := self.open_jobs():
            self.follow_advice()
        return jobs

    def passing_problems(self):
        """The notice "starting" means that daemons have yet to connect to a restarted mupdate server."""
        return [p["text"] for p in self.follow_advice() if p["kind"] == "starting" or (p["severity"] != "notice" and p["kind"] not in LASTING_PROBLEMS)]

    def heal(self):
        """After the last fault, the cluster must recover without an operator, except for a restart that the status asks for."""
        for daemon in self.processes():
            if daemon.is_ended.is_set():
                daemon.start()
        until_empty(lambda: [daemon.name for daemon in self.daemons if daemon.get("/readyz")[0] != 200], "all daemons are ready", HEALING)
        until_empty(self.unpaired_servers, "all members are in sync", HEALING)
        until_empty(self.unfinished_jobs, "no job is left", HEALING)
        until_empty(self.passing_problems, "the status is clean", HEALING)

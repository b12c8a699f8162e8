"""An operator follows docs/sites.md while mail arrives. A relay stands for the name dir.example.org."""
import collections
import itertools
import os
import pathlib
import re
import subprocess
import textwrap

import pytest
from load import USERS, Load, check, marks_of
from local import Lmtp
from relay import Gate, Relay
from restoring import wait_for_first_erasure
from roost import PASSWORD, ROOST, ROOT, SEED, Daemon, free_port, http, kill_together, status, wait_for
from server import Server

PAGE = pathlib.Path(ROOT, "docs/sites.md").read_text()


def blocks_of(heading):
    """The host and the text of each block of commands."""
    section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    blocks = re.findall(r"On `(\w+)`:\n\n((?: {4}.*\n)+)", section)
    assert sum(text.count("    $ ") for _, text in blocks) == section.count("    $ "), "a block names no host"
    return collections.deque((host, textwrap.dedent(text)) for host, text in blocks)


def pattern_of(shown):
    """Epochs and times may differ."""
    return "".join("(?:.*\n)*" if line == "..." else re.sub(r"\d+(?=\\\)|\\ ms)", r"\\d+", re.escape(line)) + "\n" for line in shown.splitlines())


class Sites(Server):
    def __init__(self, is_remote):
        key, value = re.search(r"(?m)^    (sync_remote): (.*)", PAGE).groups()
        super().__init__(3, {"lease_ms": 2000, **({key: value} if is_remote else {})})
        self.is_remote = is_remote
        self.one, self.two, self.far = self.members.values()
        self.name = Relay()
        self.lines = [Gate(), Gate()]
        self.relay(self.far, self.one, self.lines[0])
        self.relay(self.far, self.two, self.lines[1])
        self.front1 = self.front
        self.front2 = self.new_frontend("front2", {**self.front.values, "member": "front2", "configdirectory": self.dir + "/front2"})
        for service in ("imap", "lmtp", "admin"):
            setattr(self.front2, service, free_port())
            self.front2.values[service + "_listen"] = f"127.0.0.1:{getattr(self.front2, service)}"
        for d in (*self.members.values(), self.front1, self.front2):
            d.values["mupdate_port"] = self.name.port
        spare = Daemon(self.dir, "mupdate", "dir2", self.mupdate.values)
        self.hosts = {"dir": self.mupdate, "dir2": spare, "backenda1": self.one}
        self.frontends += [self.front1, self.front2, spare]  # to be stopped, and their logs to be checked
        for host, d in self.hosts.items():
            self.install(host, d)
        self.point_name_at("dir")
        self.turns = itertools.count()

    def install(self, host, d):
        home = pathlib.Path(self.dir, "hosts", host)
        home.mkdir(parents=True)
        if d.role == "mupdate":
            d.values.update(configdirectory=f"{home}/mupdate", mupdate_listen=f"127.0.0.1:{free_port()}", admin_listen=f"127.0.0.1:{free_port()}")
            (home / "admin.conf").write_text(f"mupdate_server: 127.0.0.1\nmupdate_port: {self.name.port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")
            os.mkdir(d.values["configdirectory"])
        d.config = str(home / f"{d.role}.conf")
        d.write()

    def point_name_at(self, host):
        self.name.move(int(self.hosts[host].values["mupdate_listen"].split(":")[1]))

    def lmtp(self):
        """The MTA uses both frontends."""
        return Lmtp(f"127.0.0.1:{(self.front1, self.front2)[next(self.turns) % 2].lmtp}")

    def run_command(self, host, command):
        d, home = self.hosts[host], f"{self.dir}/hosts/{host}"
        if command == "systemctl stop roost-mupdate":
            assert d.stop() == 0
        elif command == "systemctl start roost-mupdate":
            d.start()
            wait_for(lambda: http(d.values["admin_listen"], "/readyz")[0] == 200, f"{host} is ready")
        else:
            local = re.sub(r"^scp (\S+) (\w+):$", r"cp \1 ../\2/", command.replace("/var/lib/roost", home))
            env = {**os.environ, "PATH": f"{os.path.dirname(ROOST)}:{os.environ['PATH']}", "ROOST_CONFIG_DIR": home, "HOME": home}
            r = subprocess.run(local, shell=True, cwd=home, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
            assert r.returncode == 0 or command == "roost status", f"{command}: {r.stdout}"
            return r.stdout
        return ""

    def run(self, block):
        host, text = block
        for command, shown in re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", text):
            if command == "roost status":
                self.wait_for_status(host, pattern_of(shown))
            else:
                output = self.run_command(host, command)
                assert not shown or re.fullmatch(pattern_of(shown), output), f"{command}: {output}"

    def wait_for_status(self, host, pattern):
        try:
            wait_for(lambda: re.search(pattern, self.run_command(host, "roost status")), pattern)
        except AssertionError as e:
            raise AssertionError(f"{e}\n{self.run_command(host, 'roost status')}") from None

    def set_up(self):
        self.begin()
        for d in (self.two, self.far, self.front2):
            d.start()
        self.wait_until_normal()
        wait_for_first_erasure(self, self.front2)  # a member that has compacted entries that its master lacks needs an operator
        self.front = self.front2

    def wait_until_normal(self):
        self.wait_in_sync(2 if self.is_remote else 3)
        self.wait_for_status("dir", "OK: All is well")
        assert self.master() is self.one

    def lose_first_site(self):
        kill_together(self.mupdate, self.one, self.two, self.front1)
        for line in self.lines:
            line.open_again()

    def switch_back(self, load):
        blocks = blocks_of("Switch back")
        for d in (self.mupdate, self.one, self.two, self.front1):
            d.start()
        self.run(blocks.popleft())
        self.run(blocks.popleft())
        load.wait_for_more(20, "deliveries at the first site")
        load.slow_down()
        while blocks:
            self.run(blocks.popleft())
        self.point_name_at("dir")
        self.wait_until_normal()
        load.wait_for_more(20, "deliveries after the switch back")
        load.stop()
        self.dumps_equal()


def answers(load):
    return [answer for sender in load.senders for answer in sender.answers]


def accepted(load):
    return {(mark, user) for mark, user, code in answers(load) if code == 250}


def stored(s):
    return {(mark, user) for user in USERS for mark in marks_of(s, user)[1]}


@pytest.mark.sanitized
def test_planned_switch_and_back():
    with Sites(is_remote=True) as s:
        s.set_up()
        load = Load(s, SEED, 4)
        load.wait_for_more(20, "deliveries")
        load.slow_down()
        promote, export, start = blocks_of("Switch as planned")
        s.run(promote)
        s.wait_for_status("dir", "OK: All is well")
        s.run(export)
        load.wait_for_more(20, "deliveries without a directory")
        load.slow_down()
        s.point_name_at("dir2")
        s.run(start)
        s.wait_for_status("dir2", "OK: All is well")
        assert [d.stop() for d in (s.front1, s.two, s.one)] == [0] * 3
        load.wait_for_more(20, "deliveries at the second site alone")
        load.slow_down()
        assert s.master() is s.far and accepted(load) <= stored(s)
        s.switch_back(load)
        assert {code for _, _, code in answers(load)} <= {250, 421, None}  # 421 and None: the sender's frontend was stopped
        check(s, [load], SEED)


@pytest.mark.parametrize("is_remote", [True, False])
def test_loss_of_the_first_site_and_its_return(is_remote):
    with Sites(is_remote) as s:
        s.set_up()
        load = Load(s, SEED, 4)
        load.wait_for_more(20, "deliveries")
        if is_remote:
            safe = accepted(load)
            lsn = s.one.applied()
            wait_for(lambda: status(s.far)["durable"] >= lsn, "the remote member has them")
            for line in s.lines:
                line.is_shut = True
            load.wait_for_more(20, "deliveries that the remote member does not get")
        s.lose_first_site()
        load.slow_down()
        before = accepted(load)
        [block] = blocks_of("Switch after the loss of the first site")
        s.point_name_at("dir2")
        s.run(block)
        load.wait_for_more(20, "deliveries at the second site")
        load.slow_down()
        missing = accepted(load) - stored(s)
        assert (missing and not missing & safe and missing & before) if is_remote else not missing
        s.switch_back(load)
        wait_for(lambda: accepted(load) <= stored(s), "the missing mail is back")
        check(s, [load], SEED)


@pytest.mark.smoke
def test_promotion_of_a_remote_member_while_the_directory_survives():
    with Sites(is_remote=True) as s:
        s.set_up()
        promote = "roost promote backenda backenda3"
        assert "nothing to override" in s.run_command("dir", f"! {promote} --yes")
        kill_together(s.one, s.two)
        wait_for(lambda: "SERVER MEMBER --yes" in s.run_command("dir", f"! {promote}"), "the command names the override")
        # It was empty when it joined, and corrects that report when it has had no master for a while.
        wait_for(lambda: "is the master now" in s.run_command("dir", f"{promote} --yes || true"), "the override is accepted")
        wait_for(lambda: s.master() is s.far, "the remote member serves")

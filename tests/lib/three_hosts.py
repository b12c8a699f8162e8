"""The layout "Two hosts and a small third one" of docs/install.md, with real etcd, each host in a network of its own."""
import concurrent.futures
import contextlib
import functools
import imaplib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import ssl
import subprocess

import pytest

import load
from hosts import Host, roost
from local import Lmtp
from network import Namespaces, has_namespaces
from roost import PASSWORD, ROOT, agreed_master, http, wait_for

NODES = ["a", "b", "c", "spare"]
GO_SETTINGS = {"GOMAXPROCS": "1", "GOGC": "400"}  # as in etcd.py


class Clients:
    """What load.py needs of a cluster: connections to the frontend of HOST, from programs on that host."""

    def __init__(self, site, host):
        self.site, self.host = site, host

    def lmtp(self):
        with self.host.inside():
            return Lmtp("127.0.0.1:24", 90)

    def imap(self, user, mailbox=None):
        with self.host.inside():
            client = imaplib.IMAP4_SSL(self.host.name, ssl_context=ssl.create_default_context(cafile=self.site / "ca.pem"), timeout=90)
        client.login(user, PASSWORD)
        if mailbox:
            assert client.select(mailbox)[0] == "OK"
        return client


class ThreeHosts:
    def __init__(self, folder):
        if not has_namespaces():
            pytest.skip("network namespaces need root")
        self.folder, self.net = folder, Namespaces(NODES)
        self.a, self.b, self.c, self.spare = self.all = [Host(folder, self.net.address(n), functools.partial(self.net.inside, n)) for n in NODES]
        self.hosts, self.loads = self.all[:3], []

    def setup(self, *options, **more):
        return roost("setup", "--dir", self.folder, *options, **more)

    def options_of_the_manual(self):
        section = pathlib.Path(ROOT, "docs/install.md").read_text().split("## Two hosts and a small third one")[1]
        command = re.search(r"roost setup --domain \S+ ((?:.*\\\n)*.*)", section)[1].replace("\\\n", "")
        return shlex.split(re.sub(r"(\w)\.example\.org", lambda m: self.net.address(m[1]), command))

    def start_etcd(self, host):
        host.start("etcd", env={**os.environ, **GO_SETTINGS})

    def start(self, hosts):
        """Install, check and start, as the manual does."""
        for host in hosts:
            if "enable --now roost-etcd" in host.install():
                self.start_etcd(host)
            host.roost("config", "check")
        for host in hosts:
            host.start_all()

    def stop(self, host, name):
        host.processes[name].terminate()
        host.processes[name].wait()

    def restart(self, host, name):
        self.stop(host, name)
        host.start(name)
        host.wait_for_line(name, ".role.started")

    def destroy(self, host):
        """Its processes and its disk."""
        while host.processes:
            process = host.processes.popitem()[1]
            process.kill()
            process.wait()
        for folder in "etc", "lib", "spool":
            shutil.rmtree(host.root / folder, ignore_errors=True)

    def reload(self, host):
        for name, process in host.processes.items():
            if name != "etcd":
                before = len(host.lines(name, ".role.reloaded"))
                process.send_signal(signal.SIGHUP)
                wait_for(lambda: len(host.lines(name, ".role.reloaded")) > before, "a reload")

    def page(self, host, name, path="/status.json"):
        """A status page of the daemon whose configuration begins with NAME."""
        port = re.search(r"admin_listen: .*:(\d+)", next(host.etc.glob(f"{name}*.conf")).read_text())[1]
        with host.inside():
            return json.loads(http(f"{host.name}:{port}", path)[1] or "{}")

    def master(self):
        """The master's host, once both members are in sync."""
        name = wait_for(lambda: agreed_master([self.page(host, "backend-backenda") for host in (self.a, self.b)], 2), "a pair", 60)
        return self.a if name == "backenda1" else self.b

    def wait_for_status(self, text):
        said = []
        try:
            wait_for(lambda: said.append(self.a.roost("status", status=None)) or text in said[-1], text, 60)
        except AssertionError as e:
            raise AssertionError(said[-1]) from e

    def problems(self):
        return {problem["kind"] for problem in json.loads(self.a.roost("status", "--json", status=None))["health"]["problems"]}

    def clients(self, host):
        return Clients(self.folder, host)

    def create_users(self, *server):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda user: self.a.create_user(user, *server), load.USERS))

    def etcdctl(self, host, *args):
        etc = host.etc
        with host.inside():
            return subprocess.run(["etcdctl", "--endpoints", f"https://{host.name}:3906", "--cacert", etc / "ca.pem", "--cert", etc / "cert.pem",
                                   "--key", etc / "key.pem", "-w", "json", *args], capture_output=True, text=True, timeout=60)

    def etcd_members(self, host):
        """Their ids by host."""
        listing = self.etcdctl(host, "member", "list", "--dial-timeout=25s", "--command-timeout=25s")  # the defaults are too short for a busy machine
        assert listing.returncode == 0, listing.stderr
        return {m["peerURLs"][0][8:-5]: m["ID"] for m in json.loads(listing.stdout)["members"]}

    def make_etcd_leader(self, host):
        wanted = self.etcd_members(host)[host.name]
        wait_for(lambda: any(self.etcdctl(h, "move-leader", f"{wanted:x}").returncode == 0 for h in self.hosts), "another leader of etcd")

    @contextlib.contextmanager
    def cut_off(self, host):
        self.net.cut(NODES[self.all.index(host)], NODES)
        try:
            yield
        finally:
            self.net.heal()

    @contextlib.contextmanager
    def unrefused_load(self, host):
        """Deliveries through the frontend of HOST, which must all be accepted, and be stored exactly once."""
        mail = load.Load(self.clients(host), len(self.loads), senders=2)
        self.loads.append(mail)
        try:
            mail.wait_for_more(5, "mail")
            mail.slow_down()
            yield mail
            mail.wait_for_more(5, "mail")
        finally:
            mail.stop()
        assert {code for sender in mail.senders for _, _, code in sender.answers} == {250}
        load.check(self.clients(host), self.loads, 1)

    def close(self):
        for host in self.all:
            for process in host.processes.values():
                process.kill()
                process.wait()
        self.net.close()

"""Hosts that are set up by `roost setup`. Each has a folder for its /etc/roost and /var, and a network of its own."""
import collections
import contextlib
import ctypes
import fcntl
import pathlib
import re
import socket
import struct

import scratch
from network import CLONE_NEWNET
from roost import ROOST, Administered, free_port, roost, wait_for

SIOCSIFFLAGS, SIOCSIFADDR, IFF_UP = 0x8914, 0x8916, 1


def edit(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


@contextlib.contextmanager
def own_network():
    """This thread, and what it starts, has a network with nothing but loopback."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as home:
        if libc.unshare(CLONE_NEWNET) != 0:
            import pytest  # not earlier, because benchmarks use this module, and roost.py takes pytest as the sign of a test
            pytest.skip("a network namespace needs root")
        try:
            with socket.socket() as s:
                fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            yield
        finally:
            assert libc.setns(home.fileno(), CLONE_NEWNET) == 0


def add_address(address):
    """Within own_network()."""
    if ":" in address:
        family, request = socket.AF_INET6, struct.pack("16sIi", socket.inet_pton(socket.AF_INET6, address), 128, socket.if_nametoindex("lo"))
    else:
        family, request = socket.AF_INET, struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(address))
    with socket.socket(family) as s:
        fcntl.ioctl(s, SIOCSIFADDR, request)


class Host(Administered):
    def __init__(self, site, name, inside=contextlib.nullcontext):
        self.name, self.inside, self.folder = name, inside, site / "hosts" / name
        self.root = pathlib.Path(scratch.directory("roost-host."))
        self.etc, self.processes, self.program = self.root / "etc", {}, ROOST

    def install(self, *options, var=None, **more):
        """From a copy of its folder, in which the data is below VAR."""
        copy = self.root / "copy"
        copy.mkdir(exist_ok=True)
        for file in self.folder.glob("[a-z]*"):
            (copy / file.name).write_text(re.sub(": /run/roost(-login|-keys)?/", f": {self.root}/", file.read_text().replace(": /var/", f": {var or self.root}/")))
        return self.roost("setup", "install", copy, *options, **more)

    def start(self, name, before=(), **more):
        """NAME is that of a configuration, or etcd."""
        words, config = (["mupdate", "etcd"], "mupdate") if name == "etcd" else ([name.split("-")[0]], name)
        with self.inside(), open(self.root / f"{name}.log", "w") as log:
            command = [*before, self.program, *words, "-C", self.etc / f"{config}.conf"]
            self.processes[name] = scratch.popen(command, stderr=log, cwd=self.root, **more)
        return self.processes[name]

    def start_all(self):
        for file in sorted(self.etc.glob("*.conf"), reverse=True):
            if re.fullmatch("mupdate|backend-.*|login|frontend", file.stem) and file.stem not in self.processes:
                self.start(file.stem)
                self.wait_for_line(file.stem, ".role.started")

    def lines(self, name, text=""):
        return [line for line in (self.root / f"{name}.log").read_text().splitlines() if text in line]

    def wait_for_line(self, name, text):
        try:
            return wait_for(lambda: self.lines(name, text), text)[0]
        except AssertionError as e:
            raise AssertionError("\n".join(self.lines(name))) from e

    def create_user(self, *args):
        """As soon as the murder serves. An attempt that fails may still lead to the INBOX."""
        failures = []

        def succeeds():
            try:
                return "INBOX" in self.roost("user", "create", *args, input="secret1234\n")
            except AssertionError as e:
                failures[:] = [e]
        wait_for(succeeds, failures)


def new_site(directory, *options, program=ROOST, address="127.0.0.1"):
    """The installed host of a site. Its sockets are in its own folder, and its ports are free ones on loopback, so it does not need root.
    Another ADDRESS must be one of own_network(). The daemons then use TLS with each other."""
    roost("setup", "--dir", directory, "--files-only", "--domain", "example.org", "--host", address, *options, program=[program])
    host = Host(directory, address)
    host.program = program
    host.install(program=[program])
    ports = collections.defaultdict(free_port)
    for path in host.etc.glob("*.conf"):
        text = path.read_text().replace(f"mupdate_server: {address}\n", f"mupdate_server: {address}:3905\n").replace(": /run/", f": {host.root}/")
        text = text.replace("*:", "127.0.0.1:") if address == "127.0.0.1" else text
        path.write_text(re.sub(rf"(\*|127\.0\.0\.1|{re.escape(address)}):(\d+)", lambda found: f"{found[1]}:{ports[found[2]]}", text))
    return host

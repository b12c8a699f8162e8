"""A Cyrus murder, and an operator who follows docs/reference/cyrus-by-hand.md with it.

The page's machines 192.0.2.N are 127.0.0.N, and each of its ports is one free port on all of them."""
import collections
import os
import pathlib
import re
import subprocess
import textwrap
from unittest import mock

import scratch
from cyrus_murder import CyrusMurder
from roost import PASSWORD, ROOST, ROOT, Daemon, free_port, http, wait_for

HAPROXY = "/usr/sbin/haproxy"
SERVICES = {"imap": "143", "lmtp": "2003", "pop3": "110", "sieve": "4190", "csync": "2005"}
MORE_SERVICES = ' pop3 cmd="pop3d {c}" listen="here:pop3"\n sieve cmd="timsieved {c}" listen="here:sieve"\n'
# Suppression would hide a message that is delivered twice.
MORE_KEYS = "sievedir: {dir}/conf/sieve\nsieve_allowreferrals: no\nduplicatesuppression: no\n"
TOOLS = """
as_cyrus() { tool=$1; shift; setpriv --reuid cyrus --regid mail --clear-groups /usr/lib/cyrus/bin/$tool -C $conf "$@"; }
sync_client() { as_cyrus sync_client "$@"; }
ctl_mboxlist() { as_cyrus ctl_mboxlist "$@"; }
cyr_deny() { as_cyrus cyr_deny "$@"; }
systemctl() { :; }
cyradm() { command cyradm --norc -w secret1234 --port 143 "$@"; }
"""


def blocks_of(page, heading, indent):
    section = pathlib.Path(ROOT, "docs", page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(b) for b in re.findall(r"(?m)(?:^ {%d}.*\n)+" % indent, section)]


class Site:
    def __init__(self, users):
        own = blocks_of("reference/cyrus-by-hand.md", "The steps", 4)
        self.blocks = blocks_of("keep-cyrus.md", "Replace the mupdate server", 8) + own
        self.unused, self.daemons, self.haproxy = set(own), {}, None
        self.dir = scratch.directory("roost-test.")
        self.cyrus = m = CyrusMurder(None, users=users, extra=MORE_KEYS)
        self.backends = {"backenda": m.a1, "backendb": m.b}
        self.ports = collections.defaultdict(free_port, {"3905": m.mupdate_port})
        self.front_ports = {s: self.ports["front", p] for s, p in SERVICES.items()}
        for i in m.a1, m.b, m.f:
            i.more_services = MORE_SERVICES
            i.ports.update(pop3=free_port(), sieve=free_port())
        hosts = {name: i.ports for name, i in self.backends.items()} | {"roosta": {s: self.ports[p] for s, p in SERVICES.items()}}
        for i in m.a1, m.b, m.f:
            i.names.update({f"{host} {name}": port for host, ports in hosts.items() for s, port in ports.items() for name in (s, SERVICES[s])})
        pathlib.Path(self.dir, "admin.conf").write_text(
            f"mupdate_server: 127.0.0.1\nmupdate_port: {m.mupdate_port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")

    def local(self, text):
        """What the tests' clients and Cyrus call is at 127.0.0.1."""
        text = re.sub(r"192\.0\.2\.30:(\d+)|(:|port:? )(\d{3,4})\b",
                      lambda m: f"127.0.0.1:{self.ports['front', m[1]]}" if m[1] else f"{m[2]}{self.ports[m[3]]}", text)
        text = re.sub(r"192\.0\.2\.[12]0", "127.0.0.1", text).replace("192.0.2.", "127.0.0.")
        return re.sub(r"/etc/roost|/var/lib/roost|/var/spool/roost|/var/tmp", self.dir, re.sub(r"the password of \w+", PASSWORD, text))

    def block(self, words):
        [found] = [b for b in self.blocks if words in b]
        self.unused.discard(found)
        return self.local(found)

    def keys(self, words):
        return dict(line.split(": ", 1) for line in self.block(words).splitlines())

    def run(self, words, backend="backenda", **variables):
        """The output of a block of commands, or OSError."""
        at, out = self.backends[backend], ""
        env = {**at.environment(), "PATH": os.path.dirname(ROOST) + ":" + os.environ["PATH"], "conf": at.dir + "/imapd.conf", "backend": backend}
        for line in self.block(words).replace("\\\n", "").splitlines():
            done = subprocess.run(["sh", "-c", TOOLS + line], input=PASSWORD + "\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True, env=env | variables, timeout=60, start_new_session=True)
            out += done.stdout
            if done.returncode != 0:
                raise OSError(f"{line} {variables}: {out}")
        return out

    def configure(self, role, name, keys):
        port = {"mupdate_port": self.cyrus.mupdate_port} if "mupdate_server" in keys else {}
        self.daemons[name] = Daemon(self.dir, role, name, keys | port)
        self.daemons[name].write()
        return self.daemons[name]

    def start(self, daemon):
        with mock.patch.dict(os.environ, LD_PRELOAD=f"{self.cyrus.base}/names.so", CYRUS_TEST_NAMES=self.cyrus.f.dir + "/names",
                             **scratch.open_to_sandboxes(self.cyrus.f.dir)):
            daemon.start()
        wait_for(lambda: http(daemon.values["admin_listen"], "/readyz")[0] == 200, f"{daemon.name} is ready")

    def start_haproxy(self):
        pathlib.Path(self.dir, "haproxy.cfg").write_text("global\n maxconn 200\n" + self.block("listen roosta"))
        self.haproxy = scratch.popen([HAPROXY, "-q", "-db", "-f", "haproxy.cfg"], cwd=self.dir)

    def stop(self):
        if self.haproxy:
            scratch.end_process(self.haproxy)
        for i in self.cyrus.all:  # kept if the test has failed
            pathlib.Path(self.dir, f"cyrus-{i.name}.log").write_text(i.text())
        self.cyrus.stop()
        started = [d for d in reversed(self.daemons.values()) if d.process]
        assert not [d.tail() for d in started if d.stop() != 0]
        assert not [line for d in started for line in re.findall(r"(?m)^\S+ error .*", d.text())]

"""A host with `roost queue serve-copies`, on which the test plays Postfix: it writes the queue files, and talks to the milter."""
import contextlib
import itertools
import json
import os
import signal
import socket
import struct
import subprocess
from pathlib import Path

import scratch
import tools
from api import Api, basic
from postfix_queue import PostfixQueue, record
from roost import PASSWORD, ROOST, Murder, roost, wait_for, write_admin_config

SECRET = "a-secret-for-the-copies-of-the-queue"
KEYS = {"virtdomains": "userid", "defaultdomain": "example.org"}
numbers = itertools.count(1)


def new_id():
    return f"4cTest{next(numbers):06}z1"


def queue_file(queue_id, recipients, body="Hello", has_sizes=True):
    """A milter has added the second field, by a pointer to the end of the file."""
    def pointer(offset):
        return record("p", f"{offset:15}")

    def sizes(*figures):
        return record("C", " ".join(f"{n:15}" for n in figures))
    envelope = b"".join([record("T", "1800000000 0"), record("S", "fred@example.org"), record("A", "sasl_username=fred"),
                         *(record("R", address) for address in recipients), record("M", "")])
    first, added, rest = f"Message-ID: <{queue_id}@example.org>", "X-Filtered: yes", ["", *body.split("\n")]
    begin, text = len(sizes(*[0] * 6) + envelope), b"".join(record("N", line) for line in rest)
    after_pointer = begin + len(record("N", first) + pointer(0))
    end = after_pointer + len(text)
    figures = end - begin, begin, len(recipients), 1, sum(len(line) + 2 for line in (first, added, *rest)), 0
    return b"".join([sizes(*(figures if has_sizes else [0] * 6)), envelope, record("N", first), pointer(end + 4), text, record("X", ""), record("E", ""),
                     record("N", added), pointer(after_pointer)])


class CopyingHost:
    def __init__(self, m, name, frontend=None, **keys):
        self.queue = PostfixQueue(f"{m.dir}/{name}-queue")
        self.dir, self.config, self.log, self.process = self.queue.dir, Path(m.dir, f"{name}-admin.conf"), Path(m.dir, f"{name}-copies.log"), None
        keys = {"queue_copy_owner": frontend or name, "queue_copy_server": "backenda", "queue_copy_secret": SECRET, **m.keys_of("commands"), **keys}
        write_admin_config(self.config, m.mupdate_port, m.password, **keys)
        self.executable = ROOST
        self.start()

    def launch(self):
        (self.dir / "roost/control").unlink(missing_ok=True)
        with open(self.log, "ab") as log:
            self.process = scratch.popen([self.executable, "queue", "serve-copies", "--sandbox", "-C", self.config], env={**os.environ, **self.queue.environment()},
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self):
        self.launch()
        wait_for(self.status, "the service for copies answers")

    def boot(self):
        """The service starts before Postfix."""
        (self.dir / "stopped").touch()
        self.start()
        (self.dir / "stopped").unlink()

    def stop(self, signo=signal.SIGKILL):
        self.process.send_signal(signo)
        status, self.process = self.process.wait(), None
        return status

    def close(self):
        if self.process:
            self.stop()
        self.queue.close()

    def connect(self, name):
        s = socket.socket(socket.AF_UNIX)
        with contextlib.ExitStack() as undo:
            undo.enter_context(s).connect(str(self.dir / "roost" / name))
            undo.pop_all()
        return s

    def status(self):
        with self.connect("control") as s:
            s.sendall(b"status")
            s.shutdown(socket.SHUT_WR)
            return json.loads(s.recv(8192))

    def command(self, *words, status=0):
        return roost("queue", *words, env=self.queue.environment(), status=status)

    def ask_milter(self, queue_id):
        """Its reply to the end of the message."""
        with self.connect("milter") as s:
            def ask(*packets):
                s.sendall(b"".join(struct.pack(">I", len(packet)) + packet for packet in packets))
                return s.recv(4096)[4:]
            assert ask(b"O" + struct.pack(">III", 6, 0x1ff, 0x1fffff)).startswith(b"O")
            return ask(b"DEi\0" + queue_id.encode() + b"\0", b"E").rstrip(b"\0").decode()

    def receive(self, recipients=("pat@example.net",), body="Hello", reply="c"):
        """A message arrives, and stays in the directory `active`. Returns its id."""
        path = self.dir / "incoming" / (queue_id := new_id())
        path.write_bytes(queue_file(queue_id, recipients, body, has_sizes=False))
        assert self.ask_milter(queue_id).startswith(reply)
        if reply != "c":
            path.unlink()
            return queue_id
        with open(path, "r+b") as f:
            f.write(queue_file(queue_id, recipients, body))
        path.chmod(0o700)
        path.rename(self.dir / "active" / queue_id)
        return queue_id

    def files(self):
        """The complete messages, by id."""
        return {path.name: path for name in ("incoming", "active", "deferred/A", "hold") for path in (self.dir / name).iterdir() if path.stat().st_mode & 0o100}

    def places(self):
        return {queue_id: str(path.parent.relative_to(self.dir)) for queue_id, path in self.files().items()}

    def move(self, queue_id, directory):
        self.files()[queue_id].rename(self.dir / directory / queue_id)

    def mark_done(self, queue_id, recipient):
        with open(self.files()[queue_id], "r+b") as f:
            f.seek(f.read().index(record("R", recipient)))
            f.write(b"D")

    def settle(self):
        """Until the service has stored all changes so far. A message without a copy gets one in the round that finds it."""
        for _ in range(2):
            copied = wait_for(lambda: (now := self.status())["copied"] == now["remaining"] == len(self.files()) and [now["copied"]], "all is copied")[0]
            path = self.dir / "deferred/A" / (queue_id := new_id())
            path.write_bytes(queue_file(queue_id, ["marker@example.net"]))
            path.chmod(0o700)
            wait_for(lambda: self.status()["copied"] == copied + 1, "a further message is copied")
            path.unlink()
        wait_for(lambda: self.status()["remaining"] == copied, "its copy is dropped")


@contextlib.contextmanager
def cluster(**keys):
    """A pair that stores copies. Its host() starts a CopyingHost."""
    with contextlib.ExitStack() as undo:
        m = undo.enter_context(Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"queue_takeover_s": 5, **keys}))
        m.wait_master()
        m.host = lambda *names, **more: undo.enter_context(contextlib.closing(CopyingHost(m, *names, **more)))
        yield m


def start_hosts(m, count):
    """Hosts with a frontend each, in a cluster with KEYS. M gets tool() for commands, and the first frontend's api."""
    hosts = []
    for n in range(1, count + 1):
        hosts.append(m.host(f"frontend{n}"))
        m.add_frontend({**KEYS, "queue_socket": hosts[-1].queue.socket}, web=n == 1)
    write_admin_config(config := os.path.join(m.dir, "admin.conf"), m.mupdate_port)
    m.tool = lambda *words, status=0: tools.roost(*words, "-C", config, status=status)
    m.api = Api(f"127.0.0.1:{m.frontends[0].api}", basic("admin", PASSWORD))
    wait_for(lambda: m.api.request("POST", "/users", {"name": "ann", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    return hosts


def lose_last_host(m, host):
    """Returns the API's list of the queue."""
    host.settle()
    host.stop()
    m.frontends[-1].kill(signal.SIGKILL)
    return wait_for(lambda: (queue := m.api.get("/queue"))["hosts"][-1]["copies"] is not None and queue, "the copies are listed", 60, pause=1)


def contents(host):
    return {queue_id: path.read_bytes() for queue_id, path in host.files().items()}

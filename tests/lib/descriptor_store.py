"""Restart a daemon as systemd does, which keeps the descriptor that the daemon has asked it to store (FDSTORE=1 in sd_notify(3))."""
import contextlib
import os
import socket
import subprocess

import scratch
from roost import wait_for


class DescriptorStore:
    """Supervises one daemon. .fd is the stored descriptor, or None. Like the units, it has room for one.
    .successor is the process that the daemon has named as its successor."""

    def __init__(self, daemon, name="supervisor"):
        self.daemon, self.fd, self.name, self.successor = daemon, None, None, None
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.socket.bind(f"{daemon.directory}/{name}.notify")

    def start(self):
        """Start the daemon, and pass it the stored descriptor as number 3."""
        d = self.daemon
        d.write()
        with open(d.log, "ab") as log:
            d.said = log.tell()
            d.process = scratch.popen(["sh", "-c", 'LISTEN_PID=$$ exec "$@" 3<&0 </dev/null', "sh", d.executable, d.role, "-C", d.own_config()],
                                      stdin=subprocess.DEVNULL if self.fd is None else self.fd, stdout=subprocess.DEVNULL, stderr=log, cwd=d.directory,
                                      env={**os.environ, "NOTIFY_SOCKET": self.socket.getsockname(), "LISTEN_FDS": str(int(self.fd is not None))})
        wait_for(d.has_started, f"{d.name} has started")

    def receive(self):
        with contextlib.suppress(BlockingIOError):
            while True:
                text, fds, _, _ = socket.recv_fds(self.socket, 200, 1)
                notice = dict(line.split("=", 1) for line in text.decode().split("\n"))
                self.successor = int(notice["MAINPID"]) if "MAINPID" in notice else self.successor
                if "FDSTOREREMOVE" in notice and self.fd is not None and notice["FDNAME"] == self.name:
                    os.close(self.fd)
                    self.fd = None
                if "FDSTORE" in notice and self.fd is None:
                    self.fd, self.name = fds[0], notice["FDNAME"]

    def stored(self):
        self.receive()
        return b"" if self.fd is None else os.pread(self.fd, 1 << 25, 0)

    def stop(self):
        """Returns the stored bytes."""
        assert self.daemon.stop() == 0
        return self.stored()

"""Machines for the commands that have fixed paths, such as `roost host`. Each has its own /etc, /run and host name, and a script in the place of systemd.
They start no daemons. Use them within own_network()."""
import contextlib
import http.server
import json
import os
import pathlib
import shutil
import subprocess
import threading

import scratch
from roost import ROOST, roost

STATUS_PORT = 8080
ENTER = """set -e
mount --bind "$MACHINE/etc" /etc
mount --bind "$MACHINE/run" /run
[ ! -d /var/lib/roost ] || mount --bind "$MACHINE/data" /var/lib/roost
echo "$MACHINE_NAME" > /proc/sys/kernel/hostname
exec "$@"
"""
# Every unit is enabled, and none is running.
SYSTEMCTL = """#!/bin/sh
echo "$@" >> "$MACHINE/systemctl.log"
[ "$2" != --property=SystemState ] || cat "$MACHINE/state"
[ "$1" != is-active ]
"""


class Machine:
    def __init__(self, name):
        self.root = pathlib.Path(scratch.directory("roost-machine."))
        self.etc, self.run, self.log = self.root / "etc/roost", self.root / "run", self.root / "service.log"
        self.setup = self.etc / "setup"
        for path in "etc/roost/.setup", "run/systemd/system", "data", "bin":
            (self.root / path).mkdir(parents=True)
        for file in "passwd", "group":
            shutil.copy(f"/etc/{file}", self.root / "etc")
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        self.add_program("systemctl", SYSTEMCTL)
        self.set_state("running")
        self.program = "unshare", "--mount", "--uts", "sh", "-c", ENTER, "sh", ROOST
        self.environment = {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "MACHINE": str(self.root), "MACHINE_NAME": name, "ROOST_CONFIG_DIR": "/etc/roost"}

    def add_program(self, name, text):
        (self.root / "bin" / name).write_text(text)
        (self.root / "bin" / name).chmod(0o755)

    def set_state(self, state):
        """That of systemd."""
        (self.root / "state").write_text(state)

    def roost(self, *words, **more):
        return roost(*words, program=self.program, env=self.environment, cwd=self.root, **more)

    @contextlib.contextmanager
    def service(self, *words):
        """Runs a command in the background. Its output is in .log."""
        with open(self.log, "w") as log:
            process = scratch.popen([*self.program, *words], env=os.environ | self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            yield
        finally:
            process.kill()
            process.wait()

    def systemctl_calls(self):
        """The arguments of each call since the last use of this function."""
        path = self.root / "systemctl.log"
        calls = path.read_text().splitlines()
        path.write_text("")
        return calls


def revision(folder):
    """The revision of the plan that the setup directory FOLDER has."""
    return json.loads((folder / ".revision").read_text())


class StatusPage(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        body = self.server.body() if callable(self.server.body) else self.server.body
        self.server.paths.append(self.path)
        self.send_response(self.server.code)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        with contextlib.suppress(ConnectionError):  # a probe reads only the first line
            self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def answering(address, code=200, body="", port=STATUS_PORT):
    """Plays a daemon's status port. The test may change the result's .code and .body, which may be a function. Its .paths are those of the requests."""
    with http.server.HTTPServer((address, port), StatusPage) as server:
        server.code, server.body, server.paths = code, body, []
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()

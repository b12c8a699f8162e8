"""roost with its configuration in the environment, and as process 1 of a PID namespace, as a container engine runs it."""
import os
import signal
import subprocess
from pathlib import Path

import scratch
from roost import ROOST, roost, wait_for

NAMESPACE = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--pid", "--fork", "--kill-child", "--mount-proc"]


def variables(values):
    """The variables that set these keys."""
    return {"ROOST_" + key.upper().replace("-", "_"): str(value) for key, value in values.items()}


def environment(settings):
    """SETTINGS, on a host that has no configuration file."""
    inherited = {name: value for name, value in os.environ.items() if name in ("PATH", "ROOST_CONFIG_DIR") or name.endswith("SAN_OPTIONS")}
    return {**inherited, **settings}


def children(pid):
    return [int(child) for path in Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text().split()]


class Container:
    """Process ids are those outside the namespace."""

    def __init__(self, directory, name, settings, *words, terminal=None):
        self.settings, self.log = settings, Path(directory, f"{name}.log")
        session = [] if terminal is None else ["setsid", "--ctty"]
        with open(self.log, "wb") as log:
            self.process = scratch.popen([*NAMESPACE, *session, ROOST, *words], env=environment(settings), cwd=directory,
                                         stdin=terminal or subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log)
        [self.init] = wait_for(lambda: children(self.process.pid), "process 1")

    def wait_for_event(self, event, count=1):
        wait_for(lambda: self.log.read_text().count(event) >= count, f"{event} in {self.log}")

    def enter(self, *command):
        """The command line that runs COMMAND in the container."""
        user = [] if os.geteuid() == 0 else ["--user", "--preserve-credentials"]
        return ["nsenter", f"--target={self.init}", *user, "--pid", "--mount", "--root", "--wd", *command]

    def run(self, *words, stdin="", **settings):
        return roost(*words, base_env=environment({**self.settings, **settings}), program=self.enter(ROOST), text=stdin, status=None)

    def stop(self, signo=signal.SIGTERM):
        os.kill(self.init, signo)
        return self.process.wait(60)

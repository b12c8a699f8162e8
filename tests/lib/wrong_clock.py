"""Wall clocks that a test can set while daemons run. The times of files stay real, and by default so do monotonic clocks."""
import glob
import os

import pytest

import scratch
from roost import SeparatedFrontend, status, wait_for
from schedule import preload

DAY = 86400
YEAR = 365 * DAY


def has_faketime():
    """The libraries that are installed."""
    return glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1") + glob.glob("/usr/lib*/faketime/libfaketimeMT.so.1")


class Clock:
    """The clock of one host. DAEMONS use it from their next start on. With UPTIME, the time that is skipped counts as elapsed."""

    def __init__(self, *daemons, uptime=False):
        if not (libraries := has_faketime()):
            pytest.skip("libfaketime is not installed")
        self.path = os.path.join(daemons[0].directory, daemons[0].name + ".clock")
        self.environment = {"LD_PRELOAD": preload(libraries[0]), "FAKETIME_TIMESTAMP_FILE": self.path, "FAKETIME_CACHE_DURATION": "1",
                            "FAKETIME_DONT_FAKE_MONOTONIC": "0" if uptime else "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0", "NO_FAKE_STAT": "1",
                            **scratch.open_to_sandboxes("/dev/shm", daemons[0].directory)}  # the library shares memory with child processes
        self.set(0)
        for d in *daemons, *(d.login for d in daemons if isinstance(d, SeparatedFrontend)):
            d.executable = self.wrap(d.executable, f"{self.path}.{d.name}")

    def wrap(self, program, path):
        """Writes a script to PATH that runs PROGRAM with this clock."""
        with open(path, "w") as f:
            f.write("#!/bin/sh\n" + "".join(f"export {key}='{value}'\n" for key, value in self.environment.items()))
            f.write(f'export ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0"\nexec \'{program}\' "$@"\n')
        os.chmod(path, 0o755)
        return path

    def set(self, seconds):
        """Sets the clock SECONDS ahead of the real one. Running daemons follow within two seconds."""
        with open(self.path + ".new", "w") as f:
            f.write(f"{seconds:+d}\n")
        os.rename(self.path + ".new", self.path)


def doubt(member):
    """Why MEMBER destroys nothing by age; "" if it trusts its clock."""
    return status(member).get("clock_doubt", "")


def wait_for_doubt(member, words):
    wait_for(lambda: words in doubt(member), f"the clock of {member.name} {words}")


def wait_for_trust(member):
    wait_for(lambda: status(member)["ready"] and not doubt(member), f"{member.name} trusts its clock")

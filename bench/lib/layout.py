"""Login processes for the benchmarks that can measure another executable than $ROOST, which may be too old to have them."""
import subprocess
from typing import Any
from unittest import mock

from roost import Daemon, Murder


def has_login_command(executable: str) -> bool:
    return subprocess.run([executable, "login", "--help"], capture_output=True, check=False).returncode == 0


def has_separate_option(executable: str) -> bool:
    return b"--separate" in subprocess.run([executable, "murder", "--help"], capture_output=True, check=False).stdout


def add_frontend(m: Murder, settings: dict[str, Any], executable: str) -> Daemon:
    """The fixture gives a login process only to the program under test, so EXECUTABLE takes its place during the call."""
    if not m.separated:
        return m.add_frontend(settings, executable)
    with mock.patch("roost.ROOST", executable):
        return m.add_frontend(settings, executable)

"""What the threads of a running process are doing, for the report of a test that has waited in vain."""
import os
import shutil
import subprocess


def stacks(process):
    """The stack of each thread, if gdb is installed and may attach."""
    if process is None or not shutil.which("gdb"):
        return "no stacks"
    env = {key: value for key, value in os.environ.items() if key != "LD_PRELOAD"}
    command = ["gdb", "-p", str(process.pid), "-batch", "-nx", "-ex", "set print frame-arguments none", "-ex", "thread apply all bt"]
    try:
        return subprocess.run(command, env=env, text=True, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False).stdout
    except (OSError, subprocess.TimeoutExpired) as e:
        return repr(e)

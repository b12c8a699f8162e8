"""Released versions, built from the repository's history: whatever is upgraded has to go together with them.

Each is built once, into build/ (`make clean` removes it); where there is no history the tests that want it are skipped."""
import fcntl
import os
import shutil
import subprocess
import tarfile

import pytest

import schedule
from builds import COMPILER_OF_RELEASES
from roost import PASSWORD, RESTRICTED, RESTRICTED_PASSWORD, ROOT, scram_line

COMMIT = "812440402010dc22c861ac5167cccc05dc7952c6"
LAST = "b561cdeacaaf96c7ff3cea8fec2335eac66e6a35"  # 0.5.0
BEFORE_DAV = "2eef56a37d4e2d41ea3ebb6c5fd35cade6ce2672"
# The sources of the first release are compiled as with -Dgrouped=true here, in half of the time.
GROUPED = f"""  floor_sources = run_command('{ROOT}/src/group-sources', meson.current_build_dir() / name, floor_sources,
    check: true).stdout().strip().split('\\n')
"""


def run(args, log, **kw):
    return subprocess.run(args, stdout=log, stderr=log, stdin=subprocess.DEVNULL, **kw).returncode == 0


def build(commit, directory, log):
    """Plain and quick: no debugging, no optimization, and only the executable."""
    source, out = f"{directory}/source", f"{directory}/build"
    shutil.rmtree(source, ignore_errors=True)
    shutil.rmtree(out, ignore_errors=True)
    os.makedirs(source)
    assert run(["git", "-C", ROOT, "archive", "-o", f"{directory}/source.tar", commit], log), f"see {log.name}"
    assert run(["tar", "-xf", f"{directory}/source.tar", "-C", source], log), f"see {log.name}"
    options = ["--buildtype=plain", "-Dtests=false", "-Dwerror=false"]
    if commit == COMMIT:
        with open(f"{source}/src/meson.build", "r+") as f:
            text = f.read().replace("  lib = static_library(", GROUPED + "  lib = static_library(")
            f.seek(0)
            f.write(text)
    else:
        options.append("-Dgrouped=true")
    env = {**os.environ, "CC": COMPILER_OF_RELEASES, "CFLAGS": "-O0", **({"CC_LD": "gold"} if shutil.which("ld.gold") else {})}
    assert run(["meson", "setup", out, source, *options], log, env=env), f"see {log.name}"
    assert run(["ninja", "-C", out, "src/roost"], log), f"see {log.name}"


def executable(commit=COMMIT):
    """The path of a release, by default of the first."""
    schedule.require_real_time("this test builds a release")
    directory = f"{ROOT}/build/released-{commit[:7]}"
    path, done = f"{directory}/build/src/roost", f"{directory}/done"
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit + "^{commit}"], capture_output=True).returncode != 0:
        pytest.skip(f"the repository's history has no commit {commit[:7]}, the released version")
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/log", "a+b") as log:
        fcntl.flock(log, fcntl.LOCK_EX)  # another test process may be at it
        if not os.path.exists(done):
            build(commit, directory, log)
            open(done, "w").close()
    return path


def unpack(name, murder):
    """Give MURDER the data in tests/released/NAME.tar.xz. The accounts of its users_file get the tests' password, and the frontends' account is
    added. Each stored hash remains, for the name with the prefix "stored-"."""
    with tarfile.open(f"{ROOT}/tests/released/{name}.tar.xz") as tar:
        tar.extractall(murder.dir)
    with open(murder.users) as f:
        lines = [line for line in f if ":" in line and not line.startswith("#")]
    with open(murder.users, "w") as f:
        f.writelines(scram_line(line.partition(":")[0], PASSWORD) + "stored-" + line for line in lines)
        f.write(scram_line(RESTRICTED, RESTRICTED_PASSWORD))


def install(daemon, program):
    """Restarts DAEMON, with its login process, from another PROGRAM."""
    daemon.stop()
    for process in daemon.daemons():
        process.executable = program
    daemon.start()

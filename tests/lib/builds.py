"""The builds that the tests use, and the check that the executable under test is current."""
import dataclasses
import os
import subprocess
import zlib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SERVERS = ROOT / "build/servers/bin"  # tests/install-servers
SUPPRESSIONS = ROOT / "tests/tsan_suppressions.c"
COVERAGE_FILES = ROOT / "tests/coverage"
# Earlier releases were written for Debian's compiler. From version 15, GCC no longer clears a whole union for "= { 0 }".
COMPILER_OF_RELEASES = "/usr/bin/gcc"
# The blocks keep their order, so that an address belongs to the last block that begins before it.
COVERAGE_FLAGS = (f"-fsanitize-coverage=inline-bool-flag,pc-table,no-prune -fsanitize-coverage-ignorelist={COVERAGE_FILES}/ignored "
                  "-mllvm -disable-block-placement")


@dataclasses.dataclass(frozen=True)
class Build:
    name: str
    clang_flags: str = ""  # none: the Makefile configures this build
    options: tuple = ()

    @property
    def path(self):
        return ROOT / self.name

    @property
    def executable(self):
        return self.path / "src/roost"

    def commands(self, *targets):
        """Those that bring TARGETS up to date. With huge pages, the compilers have a third of the page faults."""
        ninja = ["env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", "ninja", "-C", self.path, "--quiet", f"-j{len(os.sched_getaffinity(0))}", *targets]
        return [*(self.setup_commands() if self.clang_flags else []), ninja]

    def setup_commands(self):
        """Position-independent code would make each process relocate megabytes of tables. The threads of lld only add work on busy cores."""
        link_flags = "-fuse-ld=lld -no-pie -Wl,--build-id=none,--threads=1"
        if COVERAGE_FLAGS in self.clang_flags:
            yield ["mkdir", "-p", self.path]
            yield ["clang-22", "-O1", "-fno-pie", "-c", "-o", self.path / "flags.o", COVERAGE_FILES / "flags.c"]
            link_flags += f" {self.path}/flags.o -Wl,-T,{COVERAGE_FILES}/flags.ld"
        if "-Db_sanitize=thread" in self.options:
            compiled = self.path / f"suppressions-{zlib.crc32(SUPPRESSIONS.read_bytes())}.o"  # a new name makes ninja link again
            yield ["mkdir", "-p", self.path]
            yield ["clang-22", "-fno-pie", "-c", "-o", compiled, SUPPRESSIONS]
            link_flags += f" {compiled}"
        yield ["env", "CC=clang-22", "CC_LD=lld", "meson", "setup", *(["--reconfigure"] if (self.path / "build.ninja").exists() else []), self.path,
               "-Db_lundef=false", "-Db_staticpic=false", "-Db_pie=false", *self.options,
               f"-Dc_args=-gline-tables-only -fno-pie {self.clang_flags}", f"-Dc_link_args={link_flags}"]


OPTIMIZED = Build("build")
ARM64 = Build("build-arm64")  # tests/arm64/configure sets it up
COVERAGE = Build("build-coverage", COVERAGE_FLAGS)
# The checks of pointers end in a trap, which ASan reports as ILL with a stack trace. Their messages would be most of the program's data.
ASAN = Build("build-asan", f"-fno-sanitize-recover=all -fsanitize-trap=null,alignment,pointer-overflow {COVERAGE_FLAGS}",
             ("-Db_sanitize=address,undefined", "-Doptimization=0"))
TSAN = Build("build-tsan", "-fno-sanitize-recover=all", ("-Db_sanitize=thread", "-Doptimization=1"))


def staleness(executable, sources=ROOT / "src"):
    """A warning, if EXECUTABLE is missing or older than a source."""
    if not os.path.exists(executable):
        return f"{executable} does not exist. Run `make test` first."
    built = os.path.getmtime(executable)
    files = (f"{folder}/{name}" for folder, _, names in os.walk(sources) for name in names if name[0] != "." and name not in ("meson.build", "group-sources"))
    newer = next((path for path in files if os.path.getmtime(path) > built), None)
    return newer and f"{executable} is older than {newer}."


def update_executable():
    """Rebuilds the default executable, and ends the process if that fails. One that ROOST names is only checked. Returns a warning, or None."""
    if "ROOST" in os.environ or not (OPTIMIZED.path / "build.ninja").exists():
        return staleness(os.environ.get("ROOST", OPTIMIZED.executable))
    (command,) = OPTIMIZED.commands("programs")
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        raise SystemExit(f"{done.stdout}\nNo test has run, because the build has failed.")
    return None

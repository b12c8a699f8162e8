"""The parts of the test suite, for tests/run and tests/release-check. Each is a function that takes a Runner."""
import concurrent.futures
import os
import re
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from builds import ARM64, ASAN, COVERAGE, OPTIMIZED, ROOT, TSAN
from digests import PRODUCT, Tree
from runner import Job, Outcome

FUZZ_SOURCES = ["tests/fuzz/*", "tests/unit/*.h"]
OWN_FOLDERS = "wire cluster scheduler lint"
SITE_PACKAGES = OPTIMIZED.path / "site-deb"


def daemons(run):
    """Builds the executable of the parts without a sanitizer, and returns its build."""
    run.build(OPTIMIZED, "programs")
    if "TEST_COVERAGE_DIR" not in os.environ:
        return OPTIMIZED
    run.build(COVERAGE, "programs")
    return COVERAGE


def smoke(run):
    """most C tests, the simulators' first seeds, and tests of every feature and promise"""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        python = pool.submit(run.python_tests, daemons(run), OWN_FOLDERS, "smoke", max_files=11, depth=2)
        run.build(OPTIMIZED, "smoke-programs")
        run.c_tests(OPTIMIZED, "unit sim", "--suite=smoke")
        python.result()


def scheduled(run):
    """the other wire and cluster tests under the scheduler, and the released data"""
    run.python_tests(daemons(run), OWN_FOLDERS, "not smoke and not slow and not real_time")


def sanitized_programs(run):
    """the C tests and the fuzzers' corpora, with ASan and UBSan"""
    run.build(ASAN, "all")
    run.c_tests(ASAN, "unit sim fuzz")


def simulators(run):
    """more seeds, and the bugs that the simulators must find"""
    run.build(OPTIMIZED, "tests/sim/sim", "tests/sim/whole", "tests/sim/cores")
    run.c_tests(OPTIMIZED, "sim", "--suite=sim")


def installed(run):
    """the package, the quick start and a browser"""
    run.build(OPTIMIZED, "programs")
    output = run.step("package", ["packaging/build-deb", OPTIMIZED.path / "test-deb", OPTIMIZED.executable])
    os.environ["ROOST_DEB"] = output.splitlines()[-1]
    run.python_tests(OPTIMIZED, "site", "installed", max_files=1, waiters=2)


def slow(run):
    """the scheduled tests that are too expensive for CI"""
    run.python_tests(daemons(run), OWN_FOLDERS, "slow and not smoke and not real_time", max_files=1)


def real_time(run):
    """real disks, networks and speed, etcd, and released daemons"""
    run.python_tests(daemons(run), OWN_FOLDERS, "real_time and not smoke")


def interop(run):
    """Cyrus, real clients, LDAP and SQL"""
    run.python_tests(daemons(run), "interop", max_files=4)


def sanitized_daemons(run):
    """the wire tests and some clusters in real time, with ASan and UBSan"""
    run.build(ASAN, "programs")
    run.python_tests(ASAN, "wire", "not not_sanitized", real_time=True)
    run.python_tests(ASAN, "cluster", "sanitized", real_time=True)


def fuzzing(run):
    """each parser, for a fixed number of inputs"""
    run.build(ASAN, "fuzzers")
    job = Job("briefly", ["tests/fuzz/briefly"], FUZZ_SOURCES, lambda code, output: Outcome(output.count("\nfuzzed "), int(code != 0)))
    run.run_job(job, TMPDIR=run.memory)


def threaded_programs(run):
    """two C tests with the thread sanitizer"""
    run.build(TSAN, "tests/unit/test_net", "tests/unit/test_store")
    run.c_tests(TSAN, "unit", "net", "store")


def separate_sources(run):
    """each source compiles alone: grouping hides a missing #include until the groups change"""
    with tempfile.TemporaryDirectory(dir=run.memory) as build:
        run.step("configure", ["meson", "setup", build, "-Dgrouped=false", "-Dtests=false", "-Doptimization=0", "-Ddebug=false"])
        run.record("separate sources", run.step("compile", ["tests/lint/separate-sources", build]), Outcome(passed=1))


def internet(run):
    """a host with Postfix and Rspamd"""
    run.build(OPTIMIZED, "programs")
    run.python_tests(OPTIMIZED, "internet", waiters=2)  # these programs defer mail on a busy machine


def arm64(run):
    """a cross build for arm64, and a mixed pair under qemu"""
    run.build(OPTIMIZED, "programs")
    run.step("configure", ["nice", "tests/arm64/configure", ARM64.path])
    for command in ARM64.commands("src/roost"):
        run.step(ARM64.name, ["nice", *command])
    run.python_tests(OPTIMIZED, "arm64", real_time=True)


def threads(run):
    """daemons with the thread sanitizer"""
    run.build(TSAN, "programs")
    run.python_tests(TSAN, "wire cluster", "threads", real_time=True, waiters=1)


def site_package(run):
    """Builds the package from the sources, unless that has been done for this product and manual. Returns its folder."""
    folder = SITE_PACKAGES / Tree(ROOT).digest_of_files([*PRODUCT, "docs/*"])
    if not folder.exists():
        run.step("package", ["rm", "-rf", SITE_PACKAGES])
        run.step("package", ["packaging/build-deb", SITE_PACKAGES / "new"])
        run.step("rename", ["mv", SITE_PACKAGES / "new", folder])
    return folder


def site(run, waiters=1):
    """real hosts and large programs, as root"""
    run.build(OPTIMIZED, "programs")
    os.environ["ROOST_DEB"] = "".join(map(str, site_package(run).glob("roost_*.deb")))
    run.python_tests(OPTIMIZED, "site", max_files=1, waiters=waiters, is_large=True)


ALL = [smoke, scheduled, sanitized_programs, installed,
       simulators, slow, real_time, interop, sanitized_daemons, fuzzing, threaded_programs, separate_sources, internet, arm64]


def name_of(part):
    return part.__name__.replace("_", "-")


def set_environment():
    sys.stdout.reconfigure(line_buffering=True)
    os.environ.setdefault("ROOST_SEED", "1")
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or each batch would compile tests/lib again
    # Memory that is reused costs less. Up to LLVM 16, the sanitizers can misjudge the size of a library's thread-local data, and crash.
    for name, options in ("ASAN", "quarantine_size_mb=8:malloc_context_size=4:handle_sigill=1:"), ("TSAN", ""):
        os.environ[f"{name}_OPTIONS"] = f"{options}intercept_tls_get_addr=0:{os.environ.get(f'{name}_OPTIONS', '')}"


def make_scratch_directory():
    """In memory, if there is enough, and if programs may run there."""
    available_kb = int(re.search(r"MemAvailable: *(\d+)", Path("/proc/meminfo").read_text())[1])
    is_usable = os.access("/dev/shm", os.W_OK) and not os.statvfs("/dev/shm").f_flag & os.ST_NOEXEC
    has_room = is_usable and shutil.disk_usage("/dev/shm").free >= 6 << 30 and available_kb >= 8 << 20
    path = tempfile.mkdtemp(prefix="roost-tests.", dir="/dev/shm" if has_room else None)
    os.chmod(path, 0o1777)
    return path


def stop_at_signals(run):
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: run.stop())

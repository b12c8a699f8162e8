"""The parts of the release check. Divide a part here when it takes more than 30 minutes; the results of its jobs stay valid."""
import sys

import parts
from builds import OPTIMIZED, ROOT
from digests import PRODUCT, Tree
from release_check import Part, Result, Survey
from runner import LARGE_LIMIT_S, Job, Outcome, with_limit

SECONDS = "600"  # of each random search
LINT = ("tests/lint/*",)  # these tests read every file, so they have a part of their own
WIRE = ("tests/wire/*",)
FAILOVER = tuple(f"tests/cluster/{folder}/*" for folder in ("directory", "failover", "faults", "move", "promises", "replication"))
STORAGE = tuple(f"tests/cluster/{folder}/*" for folder in ("archive", "backup", "partitions", "store", "upgrade"))


def lint(run):
    """the linters and the project's own rules"""
    run.build(OPTIMIZED, "programs")
    run.run_job(Job("linters", ["tests/lint/run"], ["*"]))
    run.python_tests(OPTIMIZED, "lint", max_files=4, waiters=2)


def long_simulations(run):
    """the simulators' remaining seeds, and half a year of backups"""
    run.build(OPTIMIZED, "tests/sim/sim", "tests/sim/whole", "tests/unit/test_pack_map")
    run.c_tests(OPTIMIZED, "sim unit", "--suite=long")


def sandbox(run):
    """the sandbox's tests in real time, because the scheduler replaces some calls of the C library"""
    run.build(OPTIMIZED, "programs")
    run.python_tests(OPTIMIZED, "cluster", real_time=True, max_files=1)


def site_in_pairs(run):
    """tests of tests/site that boot no host and mostly wait, two files at a time"""
    parts.site(run, waiters=2)


def run_search(run, script, *arguments):
    """The seed follows from the product, so that a failure cannot be removed by trying another one."""
    seed = int(Tree(ROOT).digest_of_files(PRODUCT)[:7], 16)
    run.build(OPTIMIZED, "programs")
    run.run_job(Job("run", [sys.executable, script, "--seed", str(seed), *arguments], [script]), with_limit(LARGE_LIMIT_S))


def explore(run):
    """the search for races"""
    run.build(OPTIMIZED, "programs")
    if run.has_scheduler():
        run_search(run, "tests/explore", "--seconds", SECONDS)


def torture(run):
    """faults of disks, networks and processes under load"""
    run_search(run, "tests/cluster/faults/torture.py", "--seconds", SECONDS, "--network", "namespaces")


def year(run):
    """a site's year"""
    run_search(run, "tests/cluster/faults/year.py", "--seconds", SECONDS)


def unnoticed(run):
    """200 clients through 120 failovers"""
    run_search(run, "tests/cluster/faults/unnoticed.py", "--clients", "200", "--faults", "120")


def jmap_faults(run):
    """JMAP clients through 100 failovers and moves"""
    run_search(run, "tests/cluster/faults/jmap_faults.py")


def fuzzers(run):
    """all fuzz targets with new inputs"""
    run.run_job(Job("run", ["tests/fuzz/run", "--seconds", SECONDS], parts.FUZZ_SOURCES), with_limit(LARGE_LIMIT_S))


def reported_outcome(code, output):
    """That of `tests/release-check --report`."""
    return Result.from_json(output.splitlines()[-1]).outcome if code == 0 else Outcome(failed=1)


def on_debian_13(part):
    """The release check in that system stores its own results, so it also continues after an interruption."""
    def run_there(run):
        """a part on a minimal Debian 13, with the packages of CI"""
        enter = ["tests/on-debian", "trixie"]
        run.step("prepare", [*enter, "sh", "-ec", "packaging/install-deps build test lint deb gate; make configure-tests"])
        run.run_job(Job("tests", [*enter, "tests/release-check", "--report", part.name], ["tests/on-debian", *Survey(part).uses], reported_outcome))
    return Part(f"debian-13-{part.name}", run_there)


def single(function):
    return Part(parts.name_of(function), function, without=LINT)


def divided(function, name, **groups):
    """A part for each group of patterns, and one for the remaining files. A file belongs to the first group that matches."""
    taken = LINT
    for group, patterns in groups.items():
        yield Part(f"{name}-{group.replace('_', '-')}", function, patterns, taken)
        taken += patterns
    yield Part(f"{name}-rest", function, without=taken)


def site_files(names):
    return tuple(f"tests/site/test_{name}.py" for name in names.split())


def site_parts():
    found = divided(
        parts.site, "site",
        pages=site_files("console* *_page *_pages sign_on_browser jmap_*"),
        dav=site_files("dav_* evolution bin_large"),
        package=site_files("package package_convert package_neighbours install_deps"),
        package_upgrade=site_files("package_upgrade"),
        upgrade=site_files("*upgrade*"),
        install=site_files("install quickstart"),
        recipes=site_files("acme behind_proxy message_size restored_site"),
        other_programs=site_files("other_programs"),
        hosts=site_files("hosts"),
        growth=site_files("growth lost_queue"),
        domain_move=site_files("domain_move"),
        settings=site_files("site_settings"),
        rules=site_files("rule_hosts"),
        new_secrets=site_files("new_secrets"),
        drill=site_files("drill"),
        cyrus_failover=site_files("cyrus_failover"),
        cyrus_move=site_files("cyrus_move"),
        service_address=site_files("service_address"),
        refusing_host=site_files("refusing_host"),
        reboots=site_files("reboots"),
        webmail=site_files("webmail_*"),
        debian_13=site_files("debian13"),
        backups=site_files("backup_* bucket_policy disaster"))
    return [Part(part.name, site_in_pairs, part.only, part.without) if part.name in ("site-pages", "site-dav") else part for part in found]


# Another system has another compiler, C library and other libraries. These parts use every library, and meet every rule of the sandbox.
BY_SYSTEM = [
    single(parts.smoke),
    *divided(parts.scheduled, "scheduled", wire=WIRE, failover=FAILOVER),
    Part("sandbox", sandbox, ("tests/cluster/daemon/test_sandbox*", "tests/cluster/daemon/test_libraries.py", "tests/cluster/daemon/test_container.py")),
]

PARTS = [
    Part("lint", lint),
    *BY_SYSTEM,
    *map(single, [parts.sanitized_programs, parts.installed, parts.simulators]),
    *divided(parts.slow, "slow", failover=FAILOVER),
    *divided(parts.real_time, "real-time", failover=FAILOVER, storage=STORAGE),
    *divided(parts.sanitized_daemons, "sanitized", wire=WIRE),
    *map(single, [parts.interop, parts.fuzzing, parts.threaded_programs, parts.separate_sources, parts.internet, parts.arm64, parts.threads]),
    *site_parts(),
    *map(single, [long_simulations, explore, torture, year, unnoticed, jmap_faults, fuzzers]),
    *map(on_debian_13, BY_SYSTEM),
]

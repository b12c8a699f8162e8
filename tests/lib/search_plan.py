"""Chooses the runs of a search for races (tests/explore). The same seed and surveys give the same series of runs."""
import itertools
import random
import re

from promise_cluster import HARMLESS_MS
from scheduled_run import Run

# Each is somewhat longer than some time limits of the product, and the last is longer than all of them. The values are weights, which are low
# where an idle cluster costs more than the rest of the run.
STALLS_MS = {100: 8, 300: 12, 1500: 12, 3000: 12, 7000: 8, 12_000: 5, 35_000: 3, 70_000: 1.5, 130_000: 1, 400_000: 0.5}
SLOW_MS = (20, 60, 60, 150, 150, 400)
# An operation that fails ends its story, so most hangs are shorter than the time limits of commands.
HANGS_MS = (1500, *8 * [3000], 7000, 12_000)
HANGS_AT_ONCE, MAX_OPERATIONS = (2, 3), 15
HARMLESS_STALL_MS = 100
ORDINARY_SLOW_MS = (5, 20, 60)  # a test without a window for faults has time limits of its own
NETWORK_DELAYS_MS = (2, 20, 100)
RARE_PERCENT = (5, 50, 90)  # at 100, megabytes of mail would be read in pieces of a few bytes
# Few threads matter to any one race, so a run disturbs several. With more, they would hide each other.
STALLS_AT_ONCE = (1, 2, 4, 8, 16)
LONG_STALLS_AT_ONCE, LONG_STALL_MS = 2, 7000  # further stalls of a run are shorter than this
RESETS_AT_ONCE = (2, 4)
SLOW_AT_ONCE = (2, 4, 6, 8)
# The turns of a kind of thread. Those that write files wait longest on a real host. Those that only record, or are nearly idle, matter least.
WRITING_TURNS, ORDINARY_TURNS, MINOR_TURNS = 12, 5, 1
RECORDING_THREADS = re.compile(r"/(log|trace|clock|webhook|unnamed)")
FEW_STEPS = 20
START_STEPS = 7000  # as many cost about the same as starting pytest
# The tests of this file crash a daemon at every POINT_STEP-th write, starting with the one that a run names.
CRASH_POINT_FILE = "test_crash_points.py"
POINT_STEP = 16
CRASH_POINT_PERIOD = 22  # one of so many runs is theirs
# The tests of this file check nothing after a fault that an operator could notice.
HARMLESS_FAULTS_FILE = "test_false_alarms.py"
HARMLESS_SLOW_SHARE = 0.25  # of the kinds of threads


def process_kind(name):
    """The glob for all processes in the role of this one: "backend:backenda1" becomes "backend:*"."""
    return re.sub(r":.*", ":*", name)


def host_of(name):
    """The glob for this process and those that share its host, as a frontend and its login process do."""
    return re.sub(r"^(?:frontend|login):(.*?)(?:-login)?$", r"*:\1*", name)


def pool_of(label):
    """The glob for all threads of one process that differ only by a number."""
    return re.sub(r"-?\d+$", "*", label)


def thread_kind(label):
    process, thread = pool_of(label).split("/", 1)
    return f"{process_kind(process)}/{thread}"


class Plan:
    """SURVEYS has the Result of a run without faults for each test. It lists the threads, changes of files and connections of its windows."""

    def __init__(self, seed, surveys):
        self.rng = random.Random(seed)
        self.crash_point_tests = [test for test in surveys if CRASH_POINT_FILE in test]
        self.surveys = {test: survey for test, survey in surveys.items() if CRASH_POINT_FILE not in test}
        self.kinds = sorted({thread_kind(label) for survey in surveys.values() for label in survey.section("threads")})

    def in_turn(self, items):
        """An endless series in which each item comes once before any comes again."""
        while items:
            yield from self.rng.sample(items, len(items))

    def fair_turns(self):
        """Each test gets about the same time, so a cheap one gets more runs. Steps measure the cost, because they are the same on every machine."""
        costs = {test: START_STEPS + survey.report["total_steps"] for test, survey in self.surveys.items()}
        due = {test: self.rng.uniform(0, cost) for test, cost in costs.items()}
        while True:
            yield (test := min(due, key=due.get))
            due[test] += costs[test]

    def targets(self, test, section, kind_of):
        """Each kind in this section of the test's survey in turn: one of its names, and an opportunity of that name."""
        def turns(kind):
            if any(name in writers for name, _ in names[kind]) and not RECORDING_THREADS.search(kind):
                return WRITING_TURNS
            return MINOR_TURNS if RECORDING_THREADS.search(kind) or sum(count for _, count in names[kind]) < FEW_STEPS else ORDINARY_TURNS
        names, writers = {}, self.surveys[test].section("changes")
        for name, count in sorted(self.surveys[test].section(section).items()):
            names.setdefault(re.sub(r"command:[^/ ]*", "command:*", kind_of(name)), []).append((name, count))
        for kind in self.in_turn([kind for kind in names for _ in range(turns(kind))]):
            name, count = self.rng.choice(names[kind])
            yield name, self.rng.randint(1, count)

    def stall_ms(self, may_be_long=True):
        weights = {ms: weight for ms, weight in STALLS_MS.items() if may_be_long or ms < LONG_STALL_MS}
        return self.rng.choices(list(weights), list(weights.values()))[0]

    # Each strategy is an endless series of the faults for one run, or an empty one if the test offers no opportunity.

    def stalls(self, test):
        def stall(number, label, n):
            threads = self.rng.choices([label, pool_of(label), label.split("/")[0] + "/*"], [3, 6, 1])[0]
            return f"stall,{threads},{self.stall_ms(number < LONG_STALLS_AT_ONCE)},{n}"
        targets = self.targets(test, "steps", thread_kind)
        while chosen := list(itertools.islice(targets, self.rng.choice(STALLS_AT_ONCE))):
            yield [stall(number, *target) for number, target in enumerate(chosen)]

    def hangs(self, test):
        """A disk hangs just as an operation begins. Each operation meets each writing thread of each daemon in turn."""
        survey = self.surveys[test]
        labels = sorted({pool_of(label) for label in survey.section("changes") if not label.startswith("command:") and not RECORDING_THREADS.search(label)})
        series = [self.in_turn(labels) for _ in range(min(survey.report.get("operations", 0), MAX_OPERATIONS))]
        for at_once in self.in_turn(HANGS_AT_ONCE if labels and series else ()):
            yield [f"hang,{label},{self.rng.choice(HANGS_MS)},{n}" for n, turns in enumerate(series, 1) for label in itertools.islice(turns, at_once)]

    def disk_faults(self, test):
        for label, n in self.targets(test, "changes", thread_kind):
            yield [self.rng.choice([f"crash,{label},{n}", f"crash,{label},{n}", f"fail,{label},{n},EIO", f"fail,{label},{n},ENOSPC"])]

    def network_faults(self, test):
        for link, n in self.targets(test, "sends", lambda link: " ".join(map(process_kind, link.split()))):
            first, second = self.rng.sample(link.split(), 2)
            if first != "test" and self.rng.random() < 0.3:
                first, second = host_of(first), "*"  # one host is cut off from all others
            yield [self.rng.choice([f"cut,{first},{second},{self.stall_ms()},{n}", f"reset,{first},{second},{n}",
                                    f"delay,{first},{second},{self.rng.choice(NETWORK_DELAYS_MS)}"])]

    def resets(self, test):
        """Daemons lose connections to each other. Commands and clients keep theirs, so the story continues while the daemons reconnect."""
        links = [(link.split(), count) for link, count in sorted(self.surveys[test].section("sends").items()) if not re.search(r"command:|\btest\b", link)]
        turns = self.in_turn(links)
        while chosen := list(itertools.islice(turns, self.rng.choice(RESETS_AT_ONCE))):
            yield [f"reset,{first},{second},{self.rng.randint(1, count)}" for (first, second), count in chosen]

    def ordinary_delays(self):
        for kind in self.in_turn(self.kinds):
            delay = self.rng.choice(ORDINARY_SLOW_MS)
            yield self.rng.choice([f"slow,{kind},{delay}", f"chaos,{delay}"])

    def crash_point_runs(self):
        for test, first in self.in_turn(list(itertools.product(self.crash_point_tests, range(1, POINT_STEP + 1)))):
            yield Run((test,), self.new_seed(), variables=(f"ROOST_POINTS={first}:{POINT_STEP}",))

    def new_seed(self):
        return self.rng.randrange(1, 1_000_000)

    def delays(self, test):
        """The delays of a complete run: chaos, some kinds of threads, or a slow disk, which holds up all writing threads of one role."""
        labels = self.targets(test, "steps", thread_kind)
        writers = sorted({thread_kind(label) for label in self.surveys[test].section("changes")})
        roles = self.in_turn(sorted({kind.split("/")[0] for kind in writers if not kind.startswith("command:")}))
        for way in self.in_turn(["chaos", "kinds", "kinds", "kinds", "disk", "disk"]):
            ms = self.rng.choice(SLOW_MS)
            if way == "chaos":
                yield [f"chaos,{ms}"]
            elif way == "disk" and (role := next(roles, None)):
                yield [f"slow,{kind},{ms}" for kind in writers if kind.startswith(f"{role}/")]
            else:
                chosen = itertools.islice(labels, self.rng.choice(SLOW_AT_ONCE))
                yield list(dict.fromkeys(f"slow,{self.rng.choice([pool_of(label), thread_kind(label)])},{ms}" for label, _ in chosen))

    def harmless_faults(self, test):
        """Each kind of thread is slow equally often, however little it does. One run in three has short stalls instead."""
        steps = self.surveys[test].section("steps")
        kinds = sorted({thread_kind(label) for label in steps})
        slow_kinds, targets = self.in_turn(kinds), self.targets(test, "steps", thread_kind)
        for has_stalls in self.in_turn([True, False, False]):
            if has_stalls:
                yield [f"stall,{label},{HARMLESS_STALL_MS},{n}" for label, n in itertools.islice(targets, STALLS_AT_ONCE[-1])]
            else:
                yield [f"slow,{kind},{HARMLESS_MS['slow']}" for kind in dict.fromkeys(itertools.islice(slow_kinds, round(len(kinds) * HARMLESS_SLOW_SHARE)))]

    def runs_of(self, test):
        """The strategies take turns, in these proportions. The first has only delays. Many races need two causes, so half of the other runs have them too."""
        if not self.surveys[test].section("steps"):  # it has no window
            yield from (Run((test,), self.new_seed(), (fault,)) for fault in self.ordinary_delays())
        if HARMLESS_FAULTS_FILE in test:
            yield from (Run((test,), self.new_seed(), tuple(faults)) for faults in self.harmless_faults(test))
        delays = self.delays(test)
        shares = [(iter(()), 3), (self.hangs(test), 8), (self.stalls(test), 5), (self.network_faults(test), 2), (self.disk_faults(test), 2),
                  (self.resets(test), 3)]
        for strategy in self.in_turn([strategy for strategy, share in shares for _ in range(share)]):
            chosen = next(strategy, [])
            if not chosen or self.rng.random() < 0.5:
                chosen += next(delays)
            if self.rng.random() < 0.3:
                chosen.append(f"rare,{self.rng.choice(RARE_PERCENT)}")
            yield Run((test,), self.new_seed(), tuple(chosen))

    def runs(self):
        series, turns, crash_points = {test: self.runs_of(test) for test in self.surveys}, self.fair_turns(), self.crash_point_runs()
        for number in itertools.count(1):
            if self.crash_point_tests and (number % CRASH_POINT_PERIOD == 0 or not series):
                yield next(crash_points)
            else:
                yield next(series[next(turns)])

"""Chooses the runs of a search for races (tests/explore). The same seed and surveys give the same series of runs."""
import itertools
import random
import re

from scheduled_run import Run

# Each is somewhat longer than some time limits of the product, and the last is longer than all of them.
STALLS_MS = (300, 1500, 1500, 3000, 3000, 7000, 12_000, 35_000, 70_000, 130_000, 400_000)
SLOW_MS = (5, 20, 60, 150, 400)
ORDINARY_SLOW_MS = (5, 20, 60)  # a test without a window for faults has time limits of its own
NETWORK_DELAYS_MS = (2, 20, 100)
RARE_PERCENT = (5, 50, 100)
# These threads only report, so they get fewer turns than those that hold state.
REPORTING_THREADS = re.compile(r"/(log|trace|clock|webhook|MHD|unnamed)")
# The tests of this file crash a daemon at every POINT_STEP-th write, starting with the one that a run names.
CRASH_POINT_FILE = "test_crash_points.py"
POINT_STEP = 16


def process_kind(name):
    """The glob for all processes in the role of this one: "backend:backenda1" becomes "backend:*"."""
    return re.sub(r":.*", ":*", name)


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
        self.ordinary_tests = [test for test, survey in self.surveys.items() if not survey.section("steps")]
        self.kinds = sorted({thread_kind(label) for survey in surveys.values() for label in survey.section("threads")})

    def in_turn(self, items):
        """An endless series in which each item comes once before any comes again."""
        while items:
            yield from self.rng.sample(items, len(items))

    def choose_cheap(self, tests):
        """Each test gets about the same time, so a cheap one gets more runs. Steps measure the cost, because they are the same on every machine."""
        return self.rng.choices(tests, [1 / self.surveys[test].report["total_steps"] for test in tests])[0]

    def targets(self, section, kind_of):
        """Each kind in this section of the surveys in turn: a test that has it, one of its names there, and an opportunity of that name."""
        places = {}
        for test, survey in self.surveys.items():
            for name, count in sorted(survey.section(section).items()):
                places.setdefault(kind_of(name), {}).setdefault(test, []).append((name, count))
        for kind in self.in_turn([kind for kind in sorted(places) for _ in range(1 if REPORTING_THREADS.search(kind) else 4)]):
            test = self.choose_cheap(list(places[kind]))
            name, count = self.rng.choice(places[kind][test])
            yield test, name, self.rng.randint(1, count)

    def stalls(self):
        for test, label, n in self.targets("steps", thread_kind):
            threads = self.rng.choices([label, pool_of(label), label.split("/")[0] + "/*"], [3, 6, 1])[0]
            yield test, [f"stall,{threads},{self.rng.choice(STALLS_MS)},{n}"]

    def slow_threads(self):
        for test, label, _ in self.targets("steps", thread_kind):
            yield test, [f"slow,{self.rng.choice([pool_of(label), thread_kind(label)])},{self.rng.choice(SLOW_MS)}"]

    def chaos(self):
        for test in self.in_turn([test for test in self.surveys if test not in self.ordinary_tests]):
            yield test, [f"chaos,{self.rng.choice(SLOW_MS)}"]

    def disk_faults(self):
        for test, label, n in self.targets("changes", thread_kind):
            yield test, [self.rng.choice([f"crash,{label},{n}", f"crash,{label},{n}", f"fail,{label},{n},EIO", f"fail,{label},{n},ENOSPC"])]

    def network_faults(self):
        for test, link, n in self.targets("sends", lambda link: " ".join(map(process_kind, link.split()))):
            first, second = self.rng.sample(link.split(), 2)
            if first != "test" and self.rng.random() < 0.3:
                second = "*"  # one host is cut off from all others
            yield test, [self.rng.choice([f"cut,{first},{second},{self.rng.choice(STALLS_MS)},{n}", f"reset,{first},{second},{n}",
                                          f"delay,{first},{second},{self.rng.choice(NETWORK_DELAYS_MS)}"])]

    def ordinary_runs(self):
        for test, kind in zip(self.in_turn(self.ordinary_tests), self.in_turn(self.kinds)):
            delay = self.rng.choice(ORDINARY_SLOW_MS)
            yield Run((test,), self.new_seed(), (self.rng.choice([f"slow,{kind},{delay}", f"chaos,{delay}"]),))

    def crash_point_runs(self):
        for test, first in self.in_turn(list(itertools.product(self.crash_point_tests, range(1, POINT_STEP + 1)))):
            yield Run((test,), self.new_seed(), variables=(f"ROOST_POINTS={first}:{POINT_STEP}",))

    def new_seed(self):
        return self.rng.randrange(1, 1_000_000)

    def runs_with(self, faults):
        """Some runs also take rare paths or have slow threads, because many races need two causes."""
        for test, chosen in faults:
            if self.rng.random() < 0.3:
                chosen.append(f"rare,{self.rng.choice(RARE_PERCENT)}")
            if self.rng.random() < 0.25 and not chosen[0].startswith("chaos"):
                chosen.append(f"chaos,{self.rng.choice(ORDINARY_SLOW_MS)}")
            yield Run((test,), self.new_seed(), tuple(chosen))

    def runs(self):
        """The strategies take turns, in these proportions. One that has no test is left out."""
        shares = [(self.runs_with(self.stalls()), 7), (self.runs_with(self.slow_threads()), 5), (self.runs_with(self.chaos()), 2),
                  (self.runs_with(self.network_faults()), 3), (self.runs_with(self.disk_faults()), 2), (self.crash_point_runs(), 1),
                  (self.ordinary_runs(), 2)]
        for strategy in self.in_turn([strategy for strategy, share in shares for _ in range(share)]):
            yield from itertools.islice(strategy, 1)

"""Runs every command and route at two sizes, and compares the records that all processes read, and the bytes that they receive."""
import contextlib
import itertools
import json
import re
import subprocess
from pathlib import Path

import pytest

from api import Api, operations
from growth_site import REQUEST, Site
from growth_table import NOT_RUN, ROWS, SECTIONS
from roost import ROOST, Murder

SMALL, LARGE = (20, 10), (600, 400)  # users and groups
# One pass over the users or the groups costs more.
SLACK = {"records": 250, "bytes": 15_000}
ROWS_PER_COUNT = 4  # Counting costs more than most rows. With 1, a failure names the single row.
ATTEMPTS = 4


def counts(site):
    """This process's figure includes the commands that have ended."""
    pids = "self", *(daemon.process.pid for daemon in site.daemons())
    return {"records": site.records_read(), "bytes": sum(int(Path(f"/proc/{pid}/io").read_text().split()[1]) for pid in pids)}


@contextlib.contextmanager
def filled_site(users, groups):
    site = Site(page=5)
    try:
        site.start()
        site.add_small_domain()
        site.add_users(users)
        site.add_groups(groups)
        yield site
    finally:
        site.stop()


def batches(section):
    for marks, alike in itertools.groupby(section, lambda row: row.marks):
        size = 1 if "&" in marks else ROWS_PER_COUNT
        while batch := list(itertools.islice(alike, size)):
            yield batch


def measure(site, section, suspects=None):
    """The costs of the section's batches by their numbers. With SUSPECTS, only those are counted, each at an idle site."""
    site.values["n"] += 1
    costs, before = {}, None
    for number, batch in enumerate(batches(section)):
        is_counted = "-" not in batch[0].marks and (suspects is None or number in suspects)
        if is_counted and (suspects or not before):
            site.settle()
            before = counts(site)
        for row in batch:
            site.run(row)
        if settles := "&" in batch[0].marks:
            site.settle()
        after = counts(site) if is_counted else None
        if is_counted:
            # Settling reads the directory's log.
            costs[number] = {unit: after[unit] - before[unit] for unit in (["records"] if settles else SLACK)}
        before = after
    return costs


def growing_rows(site, section, small):
    """The daemons' periodic work counts for the rows during which it runs, so a cost must be too high in every attempt."""
    rows, suspects = list(batches(section)), None
    for attempt in range(ATTEMPTS):
        for _ in range(attempt):  # or attempts of equal length could all meet the same periodic work
            site.settle()
        large = measure(site, section, suspects)
        suspects = [n for n in large if any(cost > small[n][unit] * allowed_factor(rows[n][0]) + SLACK[unit] for unit, cost in large[n].items())]
        print(*(f"suspect: {rows[n][0].text}: {small[n]}, and then {large[n]}\n" for n in suspects), sep="", end="")
        if not suspects:
            break
    return [f"{'; '.join(row.text for row in rows[n])}: {small[n]}, and then {large[n]}" for n in suspects]


def allowed_factor(row):
    return 1.5 * LARGE[0] / SMALL[0] if row.reason else 1.5 if "&" in row.marks else 1.2


@pytest.mark.slow
@pytest.mark.older_layout("older")
@pytest.mark.parametrize("layout", ["default", "older"])
def test_no_cost_grows_with_the_site(layout):
    """Only the older layout counts the records that a login reads."""
    with filled_site(*SMALL) as site:
        small_costs = [measure(site, section) for section in SECTIONS]
    with filled_site(*LARGE) as site:
        growing = [text for section, small in zip(SECTIONS, small_costs) for text in growing_rows(site, section, small)]
    if growing:
        pytest.fail("\n".join(growing), pytrace=False)


@pytest.mark.smoke
def test_every_command_has_a_row():
    names = {command["name"] for command in json.loads(subprocess.check_output([ROOST, "help", "--json"]))["commands"] if command["name"]}
    only_groups = {name for name in names if any(other.startswith(name + " ") for other in names)}
    run = {max((name for name in names if re.match(f"roost {name}( |$)", row.text)), key=len)
           for row in ROWS if row.text.startswith("roost ") and "-" not in row.marks}
    not_run = {name for commands in NOT_RUN.values() for name in commands.split(", ")}
    assert not_run <= names - run
    assert names - only_groups - run - not_run == set()


@pytest.mark.smoke
def test_every_route_has_a_row():
    m = Murder().start()
    api = Api(f"127.0.0.1:{m.add_frontend(web=True).api}")
    run = {api.operation(*request.group(2, 3))["operationId"] for row in ROWS if (request := REQUEST.fullmatch(row.text))}
    assert {operation["operationId"] for _, _, operation in operations(api.address)} - run == set()
    m.stop()

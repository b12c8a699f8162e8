"""Runs every command and route at two sizes, and compares the records that all processes read, and the bytes that they receive."""
import contextlib
import json
import re
import subprocess
from pathlib import Path

import pytest

from api import Api, operations
from growth_site import REQUEST, Site
from growth_table import NOT_RUN, ROWS
from roost import ROOST, Murder

SMALL, LARGE = (20, 10), (1500, 400)  # users and groups
# One pass over the users or the groups costs more.
SLACK = {"records": 300, "bytes": 20_000}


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


def measure(site):
    site.values["n"] += 1
    site.settle()
    before = counts(site)
    for row in ROWS:
        site.run(row)
        if "&" in row.marks:
            site.settle()
        after = counts(site)
        # Settling reads the directory's log.
        yield {unit: after[unit] - before[unit] for unit in (["records"] if "&" in row.marks else SLACK)}
        before = after


def excesses(small_costs, site):
    return {number: f"{row.text}: {small[unit]} {unit}, and then {large[unit]}"
            for number, (row, small, large) in enumerate(zip(ROWS, small_costs, measure(site))) if "-" not in row.marks
            for unit in small if large[unit] > small[unit] * (1.5 * LARGE[0] / SMALL[0] if row.reason else 1.5) + SLACK[unit]}


def test_no_cost_grows_with_the_site():
    with filled_site(*SMALL) as site:
        small_costs = list(measure(site))
    with filled_site(*LARGE) as site:
        first = excesses(small_costs, site)
        # A daemon's periodic work counts for the row during which it runs, but not for the same row twice.
        growing = first and [text for number, text in excesses(small_costs, site).items() if number in first]
    if growing:
        pytest.fail("\n".join(growing), pytrace=False)


def test_every_command_has_a_row():
    names = {command["name"] for command in json.loads(subprocess.check_output([ROOST, "help", "--json"]))["commands"] if command["name"]}
    only_groups = {name for name in names if any(other.startswith(name + " ") for other in names)}
    run = {max((name for name in names if re.match(f"roost {name}( |$)", row.text)), key=len)
           for row in ROWS if row.text.startswith("roost ") and "-" not in row.marks}
    not_run = {name for commands in NOT_RUN.values() for name in commands.split(", ")}
    assert not_run <= names - run
    assert names - only_groups - run - not_run == set()


def test_every_route_has_a_row():
    m = Murder().start()
    api = Api(f"127.0.0.1:{m.add_frontend(web=True).api}")
    run = {api.operation(*request.group(2, 3))["operationId"] for row in ROWS if (request := REQUEST.fullmatch(row.text))}
    assert {operation["operationId"] for _, _, operation in operations(api.address)} - run == set()
    m.stop()

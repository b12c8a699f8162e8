"""Runs every command and route at two sizes, and compares the records that all processes read, and the bytes that they receive."""
import json
import re
import subprocess
from pathlib import Path

import pytest

from api import Api, operations
from growth import REQUEST, Site
from growth_table import NOT_RUN, ROWS
from roost import ROOST, Murder

SMALL, LARGE = (20, 10), (1500, 400)  # users and groups
# A daemon's timer may run during any row. One pass over the users or the groups costs more.
SLACK = {"records": 300, "bytes": 20_000}


def counts(site):
    """This process's figure includes the commands that have ended."""
    pids = "self", *(daemon.process.pid for daemon in site.daemons())
    return {"records": site.records_read(), "bytes": sum(int(Path(f"/proc/{pid}/io").read_text().split()[1]) for pid in pids)}


def measure(users, groups):
    site, costs = Site(page=5), []
    site.start()
    try:
        site.add_small_domain()
        site.add_users(users)
        site.add_groups(groups)
        site.settle()
        before = counts(site)
        for row in ROWS:
            site.run(row)
            if "&" in row.marks:
                site.settle()
            after = counts(site)
            # Settling reads the directory's log.
            costs.append({unit: after[unit] - before[unit] for unit in (["records"] if "&" in row.marks else SLACK)})
            before = after
        return costs
    finally:
        site.stop()


def test_no_cost_grows_with_the_site():
    growing = [f"{row.text}: {small[unit]} {unit}, and then {large[unit]}"
               for row, small, large in zip(ROWS, measure(*SMALL), measure(*LARGE)) if "-" not in row.marks
               for unit in small if large[unit] > small[unit] * (1.5 * LARGE[0] / SMALL[0] if row.reason else 1.5) + SLACK[unit]]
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

"""Each row of the table of causes is documented with its scope, and has a test in real daemons."""
import re
from pathlib import Path

from causes import SCOPES
from roost import ROOT

COUNTS = {"master": "against the master", "site": "as a failure of the site", "user": "not at all"}


def test_each_cause_has_a_row():
    enumeration = re.search(r"enum cause \{(.*?)CAUSE_COUNT", Path(ROOT, "src/base/cause.h").read_text(), re.S)[1]
    assert list(SCOPES) == [name.lower() for name in re.findall(r"CAUSE_(\w+)", enumeration)]


def test_the_reference_has_the_table():
    section = Path(ROOT, "docs/reference/status.md").read_text().partition("### Causes of temporary errors")[2].partition("\n#")[0]
    assert re.findall(r"(?m)^\| `(\w+)` \| ([^|]+) \| [^|]+ \|$", section) == [(name, COUNTS[scope]) for name, scope in SCOPES.items()]


def test_each_cause_is_provoked():
    text = Path(ROOT, "tests/cluster/failover/test_causes.py").read_text()
    assert set(re.findall(r'(?m)^ +(?:errors = )?watch\(cluster, "(\w+)"', text)) == set(SCOPES)

"""A purge removes what a user has written, or what was written about them, from the registry and the audit log."""
import json
from pathlib import Path

import pytest

import registry
from api import Api, basic
from api_cluster import ApiCluster
from imap_commands import must
from roost import PASSWORD, status, wait_for
from traces import contents


@pytest.fixture(scope="module")
def m():
    cluster = ApiCluster()
    yield cluster
    cluster.stop()


def files_with(m, text, *daemons):
    folders = [Path(d.values["configdirectory"]) for d in daemons or (m.mupdate, *m.frontends, *m.members.values())]

    def has(path):
        try:
            return any(text.encode() in data for data in contents(path.read_bytes()))
        except FileNotFoundError:
            return False
    return [str(path) for folder in folders for path in folder.rglob("*") if path.is_file() and has(path)]


def audit_log(m):
    return m.api.items("/audit") + m.api.items("/audit", users="true")


def describe(m, user, word):
    """Store WORD in every way that an administrator or the user has."""
    m.tool("user", "set", user, "--display-name", f"Pat {word}-name")
    m.tool("user", "vacation", user, "--subject", f"{word}-subject", "--text", f"Back in May, {word}-reply")
    m.tool("user", "forward", user, f"{word}-forward@elsewhere.example")
    Api(f"127.0.0.1:{m.frontends[0].http}", basic(user, PASSWORD)).post("/account/app-passwords", {"name": f"{word}-phone"})
    m.api.patch(f"/users/{user}", {"display_name": f"Pat {word}-married"})
    must(m.at(user), f'SETMETADATA "" (/private/comment "{word}-remark")')


def test_details_leave_every_copy(m):
    for user in "pat", "kim":
        m.add_user(user)
    describe(m, "pat", "vanishing")
    describe(m, "kim", "remaining")
    m.tool("user", "rename", "pat", "patricia")
    m.tool("alias", "add", "team", "patricia", "kim")
    for i in range(25):  # more than one update can change
        m.api.patch("/users/patricia", {"display_name": f"Pat vanishing-{i}"})
    m.tool("alias", "add", "own", "patricia")
    pair = [m.members[name] for name in m.servers["backenda"]]
    wait_for(lambda: all(files_with(m, "vanishing", d) for d in (m.mupdate, *m.frontends, *m.members.values())), "every daemon has the details")
    absent = m.frontends[1]
    erased = status(absent)["registry"].get("erased", 0)
    absent.stop()
    before = len(audit_log(m))

    m.tool("user", "delete", "patricia", "--purge", "--wait")
    assert not files_with(m, "vanishing", m.mupdate, m.frontends[0], *pair)
    other = files_with(m, "vanishing", m.members["backendb1"])
    assert not [path for path in other if "/registry-" in path], "another server keeps them only in its journal, until erase_within"

    entries = audit_log(m)
    assert len(entries) == before + 1 and "vanishing" not in json.dumps(entries)
    assert ["pat", "--subject=(erased)", "--text=(erased)"] in [e["input"].get("arguments") for e in entries]
    assert all(f"remaining-{what}" in json.dumps(entries) for what in ("name", "reply", "forward", "phone", "married"))
    aliases = m.tool("alias", "list")
    assert "kim" in aliases and "own" not in aliases and "patricia" not in aliases

    assert files_with(m, "vanishing", absent)
    absent.start()
    wait_for(lambda: status(absent).get("registry", {}).get("erased", 0) > erased, "the frontend erases its copy when it returns")
    assert not files_with(m, "vanishing", absent)


def test_a_plain_deletion_keeps_the_details_until_a_purge(m):
    m.add_user("lee")
    m.tool("user", "set", "lee", "--display-name", "Lee postponed")
    m.tool("user", "delete", "lee")
    records = registry.connect(m)
    assert "Lee postponed" in json.dumps(records.all("account/")) and "Lee postponed" in json.dumps(audit_log(m))
    m.tool("user", "delete", "lee", "--purge", "--wait")
    assert not files_with(m, "Lee postponed")
    assert not records.all("purge/")


def test_other_users_records_lose_only_the_purged_users_part(m):
    m.add_user("sam")
    records = registry.connect(m)
    sam, = (key.removeprefix("account/") for key, account in records.all("account/").items() if account["name"] == "sam")
    kept = {"id": "2", "by": "0" * 32, "by_name": "Somebody Else"}
    records.put("shares/reader", {"list": [{"id": "1", "by": sam, "by_name": "Sam Sharer"}, kept]})
    records.put("token/0123456789abcdef", {"name": "Sam's laptop", "owner": "sam", "account": sam})
    m.tool("user", "delete", "sam", "--purge", "--wait")
    assert records.get("shares/reader") == {"list": [kept]} and not records.get("token/0123456789abcdef")


def test_details_leave_the_events(m):
    def events(kind, text):
        return m.api.items("/audit", events=kind, q=text)
    for user in "leon", "max":
        m.add_user(user)
    admin = m.at("admin")
    must(admin, "CREATE user/leon/diagnosis")
    admin.cmd("RENAME user/max/none user/leon/diagnosis/new")
    m.api.with_token("users:read").refused(403, "DELETE", "/users/l%65on/app-passwords/diagnosis")
    wait_for(lambda: len(events("access", "diagnosis")) == 3, "the events are recorded")
    m.tool("user", "delete", "leon", "--purge", "--wait")
    admin.cmd("EXAMINE user/leon/diagnosis")
    Api(f"127.0.0.1:{m.frontends[0].http}", basic("leon", PASSWORD)).refused(401, "GET", "/login")
    wait_for(lambda: events("access", "EXAMINE") and events("failed_logins", "logIn"), "the later events are recorded")
    assert not events("access", "diagnosis") and not events("failed_logins", "leon")

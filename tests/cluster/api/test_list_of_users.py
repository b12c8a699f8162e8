"""The list of users has a total, each user's storage and last login, several orders, and a search by address."""
import json
import signal

import pytest

import api_site
from roost import PASSWORD, send_signal, wait_for

ALL = ["ann@one.example", "boss@one.example", "boss@two.example", "deputy@one.example", "fred", "tom@two.example", "zoe"]
SIZES = {"zoe": 9000, "ann@one.example": 5000, "fred": 2000}


@pytest.fixture(scope="module")
def site():
    s = api_site.start(notes_logins=True)
    s.admin.post("/users", {"name": "zoe", "password": PASSWORD, "server": "backendb"})
    s.roost = s.m.roost
    with s.m.imap("admin", member=s.front) as admin:
        for name, size in SIZES.items():
            local, at, domain = name.partition("@")
            for mailbox in f"user/{local}{at}{domain}", f"user/{local}/Sent{at}{domain}":
                assert admin.append(mailbox, None, None, b"Subject: x\r\n\r\n".ljust(size // 2, b"y"))[0] == "OK"
    s.m.imap("fred", member=s.front, mailbox="INBOX").logout()
    wait_for(lambda: s.admin.get("/users", q="fred", usage="true")["items"][0]["last_login"], "the login is noted")
    yield s
    s.m.stop()


def names(users):
    return [user["name"] for user in users]


def test_every_page_has_the_total(site):
    first = site.admin.get("/users", limit=2)
    assert first["total"] == site.admin.get("/users", limit=2, after=first["next"])["total"] == len(ALL)
    assert (site.admin.get("/users", q="boss", limit=1)["total"], site.one.get("/users", limit=1)["total"]) == (2, 3)
    assert site.roost("user", "list", "--total").splitlines()[-1] == "7 users, 16K"


def test_usage_and_quota(site):
    expected = {name: (SIZES.get(name, 0), 10 << 20 if name == "ann@one.example" else None) for name in ALL}
    assert {u["name"]: (u["used"], u["quota"]) for u in site.admin.items("/users", usage="true", limit=3)} == expected
    listed = json.loads(site.roost("user", "list", "--json"))["users"]
    assert {u["name"]: (u["bytes"], u["quota_kb"] and u["quota_kb"] << 10) for u in listed} == expected


@pytest.mark.parametrize("key, first", [("name", []), ("used", list(SIZES)), ("last_login", ["fred"])])
def test_orders_hold_across_pages(site, key, first):
    expected = first + [name for name in ALL if name not in first]
    assert names(site.admin.items("/users", sort=key, limit=2)) == expected
    assert names(site.admin.items("/users", sort=key, reverse="true", limit=2)) == expected[::-1]
    assert names(site.one.items("/users", sort=key, limit=2)) == [name for name in expected if "one" in name]
    words = "user", "list", "--json", "--sort", key.replace("_", "-")
    assert names(json.loads(site.roost(*words))["users"]) == expected == names(json.loads(site.roost(*words, "--reverse"))["users"])[::-1]


def test_search_by_address(site):
    site.admin.post("/domains", {"name": "twin.example"})
    for alias, target in ("@twin.example", "@example.org"), ("staff@example.org", "group:staff@one.example"), ("office", "zoe"):
        site.admin.post("/aliases", {"address": alias, "targets": [target]})
    for text, found in [("Fred@example.org", ["fred"]), ("red@exam", ["fred"]), ("Fred <fred+x@twin.example>", ["fred"]), ("@example.org", ["fred", "zoe"]),
                        ("info", ["ann@one.example"]), ("INFO@one", ["ann@one.example"]), ("staff@twin.example", ["ann@one.example"]),
                        ("office@one.example", ["zoe"]), ("fred@elsewhere.example", []), ("<@>", ALL), ("x" * 600 + "@y", [])]:
        assert names(site.admin.items("/users", q=text)) == found, text
        assert sorted(names(json.loads(site.roost("user", "list", "--json", "--search", text))["users"])) == found, text
    assert site.one.items("/users", q="staff@example.org") == site.one.items("/users", q="staff") == []


def test_a_server_that_hangs_leaves_only_its_figures_unknown(site):
    pid = site.m.members["backendb1"].process.pid
    send_signal(pid, signal.SIGSTOP)
    try:
        page = site.admin.get("/users", usage="true")
    finally:
        send_signal(pid, signal.SIGCONT)
    assert "backendb" in page["problem"] and names(page["items"]) == ALL and "used" not in page["items"][-1]


def test_the_total_says_that_a_server_is_missing(site):
    site.m.members["backendb1"].kill()
    assert "\n7 users, at least " in site.roost("user", "list", "--total")

"""Pages that are cut at their source add up to the complete list, and the indexes behind them follow changes."""
import json

import pytest

import api_site
from roost import Murder, status, wait_for, wait_for_level
from tools import roost


@pytest.fixture(scope="module")
def site():
    site = api_site.start()
    for number, domain in enumerate(["", "@one.example", "@two.example"] * 2):
        server = "backend" + "ab"[number % 2]
        site.admin.post("/users", {"name": f"u{number}{domain}", "quota": "1M", "server": server})
        site.admin.post("/folders", {"name": f"f{number}{domain}", "server": server})
    site.admin.patch("/folders/f0/quota", {"max_messages": 5})
    site.admin.patch("/folders/user%2Fu0%2FSent/quota", {"quota": "1M"})
    yield site
    site.m.stop()


def names(api, path, **query):
    return [item["name"] for item in api.items(path, **query)]


@pytest.mark.parametrize("path, query, count", [
    ("/quotas", {}, 9), ("/quotas", {"all": True}, 10), ("/quotas", {"domain": "one.example"}, 4), ("/folders", {}, 7), ("/folders", {"domain": "two.example"}, 2),
    ("/mailboxes", {"server": "backendb", "q": "f1"}, 1), ("/users", {"reverse": True}, 12), ("/users", {"domain": "two.example"}, 4)])
def test_pages_have_each_item_once(site, path, query, count):
    complete = names(site.admin, path, **query)
    assert len(complete) == count and complete == sorted(complete, reverse="reverse" in query)
    for limit in 1, 4:
        assert sorted(names(site.admin, path, limit=limit, **query)) == sorted(complete)


@pytest.mark.parametrize("path, cursor", [("/folders", "*folder:"), ("/quotas", "*mailbox:"), ("/quotas", "*domain:"), ("/users", ""), ("/groups", "")])
def test_no_cursor_leads_out_of_an_administrators_domain(site, path, cursor):
    assert sorted(names(site.one, path, limit=1)) == names(site.admin, path, domain="one.example")
    for name in "a", "one.example!user.u4", "one.example!f4", "two.example!", "user":
        page = site.one.get(path, limit=1, after=cursor + name)
        assert all("one.example" in text for text in (page["next"], *(item["name"] for item in page["items"])) if text)


@pytest.mark.parametrize("path", ["/folders", "/quotas"])
def test_an_invented_cursor_is_refused(site, path):
    assert "no page begins there" in site.admin.refused(422, "GET", path + "?after=*garbage")


def test_the_default_domain_has_all_names_without_virtdomains():
    def listed(domain):
        return [json.loads(roost(kind, action, "--domain", domain, "--json", "-C", config))[kind + "s"]
                for kind, action in (("user", "search"), ("folder", "list"), ("quota", "list"))]
    m = Murder(rules={"virtdomains": None}).start()
    config = m.config
    with open(config, "a") as f:
        f.write("defaultdomain: example.org\n")
    wait_for_level(m)
    m.add_frontend()
    roost("user", "create", "ann", "--quota", "1M", "-C", config)
    roost("folder", "create", "Sales", "-C", config)
    assert all(listed("example.org")) and not any(listed("other.example"))
    m.stop()


def test_the_cursor_of_an_earlier_release(site):
    assert names(site.admin, "/folders", after="f3") == ["f4@one.example", "f5@two.example"]


def test_deleted_users_take_no_place_on_a_page_of_quotas(site):
    def first_page():
        return roost("quota", "list", "--limit", 3, "--from", "mailbox:A", "-C", config)
    config = site.m.config
    before = first_page()
    site.admin.post("/users", {"name": "leaver", "quota": "1M"})
    roost("user", "delete", "leaver", "-C", config)
    assert first_page() == before


def test_lists_follow_a_move_a_rename_and_a_purge(site):
    def users_by_server():
        return [partition["users"] for partition in site.admin.get("/partitions")["items"]]

    site.admin.post("/users", {"name": "wilma", "quota": "1M", "server": "backenda"})
    site.admin.post("/users/wilma/move", {"server": "backendb"})
    site.admin.patch("/users/wilma", {"name": "betty", "disabled": True})
    assert users_by_server() == [9, 4] and names(site.admin, "/quotas").count("betty") == 1
    assert [names(site.admin, "/users", q=text, blocked=True) for text in ("ilm", "etty@example.o")] == [[], ["betty"]]
    site.admin.post("/users/betty/purge")
    wait_for(lambda: status(site.front)["registry"]["erased"], "the frontend has erased its copy")
    assert status(site.front)["registry"]["indexed"]
    assert users_by_server() == [9, 3] and site.admin.get("/users", blocked=True)["total"] == 0

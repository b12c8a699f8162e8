"""Finding and restoring deleted mail and users through the API, and tracing a message."""
import json
import re
import time

from api import Api, basic
from api_cluster import ApiCluster, expunge
from imap_commands import must
from local import Lmtp
from restoring import count_of, fill
from roost import PASSWORD, metric, wait_for
from tools import roost


def start_cluster():
    return ApiCluster()


def pick(items, *keys):
    return [tuple(item[key] for key in keys) for item in items]


def ids(items):
    return {"ids": [item["id"] for item in items]}


def delete_user(m, name):
    m.tool("user", "delete", name)
    wait_for(lambda: m.api.request("GET", f"/users/{name}/deleted-folders").status == 404, "the frontend knows it")


def test_messages_are_recognized_searched_and_restored(m):
    c, path = m.add_user("fred"), "/users/fred/deleted-messages"
    must(c, 'CREATE "B&APw-ro/a.b"')
    expunge(c, "INBOX", *(f"Subject: note {i}" for i in range(120)))
    expunge(c, "B&APw-ro/a.b", "From: =?utf-8?q?J=C3=BCrgen?= <j@example.com>\r\nDate: Fri, 25 Dec 2026 10:00:00 +0100\r\n"
            "Subject: =?iso-8859-1?q?Gr=FC=DFe=1B[2J=0D=0A?= <b>\u202e" + "x" * 900)
    items = m.api.items(path, limit=50)
    assert [i["deleted"] for i in items] == sorted((i["deleted"] for i in items), reverse=True)
    assert [i["subject"] for i in items if i["folder"] == "INBOX"] == [f"note {i}" for i in reversed(range(120))]
    greeting, = m.api.items(path, q="JÜRGEN")
    assert pick([greeting], "folder", "from", "date") == [("Büro/a.b", "Jürgen <j@example.com>", "2026-12-25T09:00:00Z")]
    assert greeting["subject"].startswith("Grüße [2J <b> xx") and len(greeting["subject"]) <= 200
    assert pick(m.api.items(path, q="note 11", limit=3), "subject") == [(f"note {i}",) for i in (*range(119, 109, -1), 11)]
    local = json.loads(roost("undelete", "user.fred", "--list", "--json", "-C", wait_for(m.in_sync_master, "the pair is in sync").config))
    assert local["messages"][0]["subject"] == "note 0"
    assert re.fullmatch(r"(uid \d+ size \d+ expunged \S+ received \S+\n){120}", m.tool("undelete", "user.fred", "--messages", "--list"))
    assert m.tool("undelete", "fred", "--list", "--all", "--search", "note 119").endswith(" subject note 119\n")

    m.api.post("/users/fred/move", {"server": "backendb", "partition": "fast"})
    assert m.api.items(path) == items
    chosen = ids([greeting, *m.api.items(path, q="note 119")])
    assert m.api.post(path + "/restore", chosen) == {"restored": 2}
    assert (count_of(c, "INBOX"), count_of(c, '"B&APw-ro/a.b"'), len(m.api.items(path))) == ("1", "1", 119)
    m.api.refused(404, "POST", path + "/restore", chosen)
    for bad in [], ["x"], ["1:1:other"], ["1:1:"] * 1001:
        m.api.refused(422, "POST", path + "/restore", {"ids": bad})
    m.api.refused(422, "GET", path, after="x")
    m.api.refused(404, "GET", "/users/nobody/deleted-messages")
    expunge(m.add_user("fredy"), "INBOX", "Subject: private")
    other, = m.api.items("/users/fredy/deleted-messages")
    for status, suffix in (422, "y"), (404, "./../fredy"):
        m.api.refused(status, "POST", path + "/restore", {"ids": [other["id"] + suffix]})


def test_moved_messages_are_not_listed(m):
    c = m.add_user("mia")
    fill(c, "Work", 1)
    must(c, "SELECT Work")
    must(c, "MOVE 1 INBOX")
    assert m.api.items("/users/mia/deleted-messages") == []


def test_folders_are_restored(m):
    c = m.add_user("bob")
    fill(c, "Work", 2)
    fill(c, "Work/2026", 1)
    for command in "DELETE Work/2026", "DELETE Work":
        must(c, command)
    m.tool("user", "rename", "bob", "rob")
    path = "/users/rob/deleted-folders"
    items = wait_for(lambda: m.api.request("GET", path).status == 200 and m.api.items(path, limit=1), "the frontend has the new name")
    assert sorted(pick(items, "folder", "messages")) == [("Work", 2), ("Work/2026", 1)]
    assert pick(m.api.items(path, q="2026"), "folder") == [("Work/2026",)]
    assert pick(m.api.post(path + "/restore", ids(items))["folders"], "restored_as", "messages") == [("Work", 2), ("Work/2026", 1)]
    assert count_of(m.at("rob"), "Work") == "2" and m.api.items(path) == []


def test_a_reused_name_has_none_of_the_earlier_mail(m):
    c = m.add_user("eve")
    fill(c, "Diary", 1)
    must(c, "DELETE Diary")
    expunge(c, "INBOX", "Subject: secret")
    earlier = {kind: m.api.items(f"/users/eve/deleted-{kind}") for kind in ("messages", "folders")}
    delete_user(m, "eve")
    c = m.add_user("eve", "backendb")
    for kind, items in earlier.items():
        assert len(items) == 1 and m.api.items(f"/users/eve/deleted-{kind}") == []
        m.api.refused(404, "POST", f"/users/eve/deleted-{kind}/restore", ids(items))
    fill(c, "Own", 1)
    must(c, "DELETE Own")
    assert pick(m.api.items("/users/eve/deleted-folders"), "folder") == [("Own",)]

    listed, = m.api.items("/deleted-users", q="eve")
    assert pick([listed], "user", "server", "messages", "name_taken") == [("eve", "backenda", 1, True)]
    m.api.refused(409, "POST", "/deleted-users/eve/restore", {})
    m.api.refused(409, "POST", "/deleted-users/eve/restore", {"as": "eve"})
    m.api.refused(422, "POST", "/deleted-users/eve/restore", {"as": "a/b"})
    m.api.refused(403, "POST", "/deleted-users/eve/restore", {"as": "admin"})
    assert "users_file" in m.api.refused(409, "POST", "/deleted-users/eve/restore", {"as": "newcomer"})
    assert "users:write" in m.api.with_token("mail:write").refused(403, "POST", "/deleted-users/eve/restore", {"as": "eve-old"})
    assert m.api.post("/deleted-users/eve/restore", {"as": "eve-old"}) == {"user": "eve-old", "folders": listed["folders"], "messages": 1}
    assert count_of(m.at("eve-old"), "Diary") == "1"
    assert pick(m.api.items("/users/eve-old/deleted-messages"), "subject") == [("secret",)]
    m.api.refused(404, "POST", "/deleted-users/eve/restore", {"as": "eve-older"})


def test_a_domains_administrator_restores_only_in_that_domain(m):
    for domain in "one.example", "two.example":
        m.tool("domain", "create", domain)
    for name in "boss@one.example", "ann@one.example", "tom@two.example":
        expunge(m.add_user(name), "INBOX", "Subject: for " + name)
    m.tool("domain", "set", "one.example", "--add-admin", "boss")
    boss = m.api_of("boss@one.example")
    assert pick(boss.items("/users/ann@one.example/deleted-messages"), "subject") == [("for ann@one.example",)]
    boss.refused(403, "GET", "/users/tom@two.example/deleted-messages")
    for name in "ann@one.example", "tom@two.example":
        delete_user(m, name)
    assert pick(boss.items("/deleted-users"), "user", "name_taken") == [("ann@one.example", False)]
    boss.refused(403, "POST", "/deleted-users/tom@two.example/restore", {"as": "tom@one.example"})
    boss.refused(403, "POST", "/deleted-users/ann@one.example/restore", {"as": "ann@two.example"})
    assert boss.post("/deleted-users/ann@one.example/restore", {})["user"] == "ann@one.example"
    assert count_of(m.at("ann@one.example"), "INBOX") == "0"
    boss.refused(403, "GET", "/trace", user="ann@one.example")


def test_only_the_clusters_administrator_restores_a_domains(m):
    m.tool("domain", "create", "three.example")
    for name in "kept", "fired":
        m.add_user(name + "@three.example")
        m.tool("domain", "set", "three.example", "--add-admin", name)
    delete_user(m, "fired@three.example")
    path = "/deleted-users/fired@three.example/restore"
    for caller in m.api_of("kept@three.example"), m.api.with_token("mail:write", "users:write"):
        for body in {}, {"as": "hired@three.example"}:
            caller.refused(403, "POST", path, body)
    assert m.api.post(path, {})["user"] == "fired@three.example"


def test_users_cannot_restore_beyond_their_quota(m):
    expunge(m.add_user("gus"), "INBOX", "Subject: small", "Subject: large\r\nX-Fill: " + "x\r\n " * 2000 + "x")
    m.tool("quota", "set", "gus", "4K")
    gus, path = Api(f"127.0.0.1:{m.frontends[0].http}", basic("gus", PASSWORD)), "/account/deleted-messages"
    large, small = gus.items(path)
    assert "quota" in gus.refused(409, "POST", path + "/restore", ids([large]))
    assert gus.post(path + "/restore", ids([small])) == {"restored": 1}
    assert m.api.post("/users/gus/deleted-messages/restore", ids([large])) == {"restored": 1}


def test_trace(m):
    m.add_user("tina")
    lmtp = Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")
    for sender in "ann", "bob":
        assert lmtp.deliver(f"{sender}@far.example", ["tina"], f"Message-ID: <{sender}@id>\r\n\r\ntext\r\n".encode())[0][0] == 250
    lmtp.close()

    def delivered(**query):
        return [e["message_id"] for e in m.api.get("/trace", **query)["events"] if e["event"] == "mail.message.delivered"]
    wait_for(lambda: delivered(user="Tina") == ["ann@id", "bob@id"], "both deliveries are recorded")
    assert delivered(**{"from": "bob@far.example"}) == delivered(user="tina", **{"from": "bob@far.example"}) == ["bob@id"]
    assert delivered(mailbox="user/tina") == ["ann@id", "bob@id"]
    story = m.api.get("/trace", id="<ann@id>")
    assert story["last_seen"] == [{"mailbox": "user.tina", "uid": 1}] and story["complete"]
    assert any(e["text"].startswith("delivered from ann@far.example") for e in story["events"])
    assert m.api.get("/trace", id="unknown")["events"] == []
    for query in {}, {"id": "x", "user": "tina"}, {"id": "<>"}, {"user": ""}:
        m.api.refused(422, "GET", "/trace", **query)


def test_pages_of_deleted_users_read_only_their_own_rows(m):
    def come_and_go(*numbers, folders=0):
        for n in numbers:
            c = m.add_user(f"gone{n}", "backend" + "ab"[n % 2])
            for i in range(folders):
                must(c, f"CREATE f{i}")
        for n in numbers:
            delete_user(m, f"gone{n}")
        second = int(time.time())
        wait_for(lambda: time.time() >= second + 1, "later deletions get another time")

    def cost(action):
        def reads():
            return sum(metric(member, "roost_records_read_total") for member in m.members.values())

        def once():
            before = reads()
            action()
            return reads() - before
        return min(once() for _ in range(5))

    come_and_go(0, folders=400)  # enough to outweigh the reads that every request causes
    for numbers in (1, 2, 3), (4, 5), (6,), (2, 7):
        come_and_go(*numbers)
    complete = m.api.items("/deleted-users", q="gone")
    assert len(complete) == 8
    for limit in 1, 3, 100:
        assert [item for item in m.api.items("/deleted-users", limit=limit) if "gone" in item["user"]] == complete
    m.add_user("gone7")
    of_all = cost(lambda: m.api.get("/deleted-users", q="gone"))
    assert cost(lambda: m.api.get("/deleted-users", limit=1)) < of_all / 2
    assert cost(lambda: m.api.refused(409, "POST", "/deleted-users/gone7/restore", {})) < of_all / 2
    assert "id of a listed user" in m.tool("undelete", "--list", "--users", "--after", "garbage", status=2)

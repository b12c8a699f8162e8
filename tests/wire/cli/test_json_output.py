"""Every command that has --json prints one valid object, with the same facts as its text."""
import contextlib
import json
import pathlib
import runpy
import subprocess
from unittest.mock import ANY

import pytest

import dav
import recovering
from managesieve import install
from mupdate import Mupdate
from postfix_queue import PostfixQueue
from receiving import Receiving, Sender, mail
from registry import connect
from restoring import World, master
from roost import PASSWORD, ROOST, ROOT, wait_for
from slapd import HAS_SLAPD, Slapd, person

ODD = b'a"\\\x01\xff\xc3\xa9'


@pytest.fixture(name="site", scope="module")
def start():
    m = Receiving(["ann"]).start().wait_receiving()
    with contextlib.closing(Mupdate(m, "admin")) as directory:
        directory.ok("XTOLD", "backendb")  # it never starts, and a new shared folder would wait for it
    m.queue = PostfixQueue(f"{m.dir}/queue")
    m.add_frontend({"altnamespace": "no", "queue_socket": m.queue.socket})
    m.create_user("ann")
    m.secret = pathlib.Path(m.dir, "secret")
    m.secret.write_text(PASSWORD + "\n")
    m.admin_conf = pathlib.Path(m.dir, "admin.conf")
    m.admin_conf.write_text(f"mupdate_server: 127.0.0.1\nmupdate_port: {m.mupdate_port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")
    m.client = m.raw(m.frontends[0].imap).login("ann")
    append = f"APPEND INBOX {{{len(mail('x'))}+}}\r\n{mail('x').decode()}"
    for command in append, append, "CREATE INBOX/Old", "DELETE INBOX/Old", "SELECT INBOX", r"STORE 1 +FLAGS (\Deleted)", "EXPUNGE":
        assert m.client.cmd(command)[1].startswith("OK"), command
    with contextlib.closing(m.raw().login("admin")) as admin:
        assert admin.cmd("SETQUOTA user/ann (STORAGE 5000)")[1].startswith("OK")
    install(m.first.sieve, "ann", "keep;", "rules")
    with contextlib.closing(Sender(m.first)) as sender:
        sender.push("user.bob", mail("y"))
    yield m
    m.client.close()
    m.queue.close()
    m.stop()


def run(site, *words, config=None):
    return subprocess.run([ROOST, *map(str, words), "-C", config or site.admin_conf], capture_output=True, timeout=60, check=False)


def result(site, *words, config=None, status=0):
    done = run(site, *words, "--json", config=config)
    assert done.returncode == status, done
    return json.loads(done.stdout.decode("utf-8"))


def pick(rows, *keys):
    return [tuple(row[key] for key in keys) for row in rows]


def test_every_list_has_json_and_is_tested_here():
    commands = runpy.run_path(f"{ROOT}/docs/man/generate")["read_commands"](ROOST)
    with_json = {c["name"] for c in commands if any(o["name"] == "--json" for o in c["options"])}
    assert {c["name"] for c in commands if c["summary"].startswith("List ") and c["usage"]} <= with_json
    source = pathlib.Path(__file__).read_text()
    tested_elsewhere = {"help", "host list", "config show"}  # the last two need a site: tests/site/test_hosts.py, tests/cluster/cli/test_settings.py
    assert [name for name in with_json - tested_elsewhere if "result(site, " + json.dumps(name.split())[1:-1] not in source] == []


def test_archive_status(site):
    assert (site.first.name, "off", None) in pick(result(site, "archive", "status")["members"], "member", "state", "mail_bytes")


def test_compact(site):
    sizes = {row["files"]: row for row in result(site, "compact", config=site.first.config)["sizes"]}
    assert 0 < sizes["journal"]["after_bytes"] < sizes["journal"]["before_bytes"]


def test_users(site):
    assert pick(result(site, "user", "list")["users"], "name", "server", "partition", "mailboxes", "elsewhere") == [("ann", "roost", "default", 1, 0)]
    ann = result(site, "user", "show", "ann")
    assert ann["mailboxes"] == [{"messages": 1, "unseen": 1, "bytes": len(mail("x")), "name": "user/ann"}]
    assert (ann["server"], ann["sessions"], pick(ann["quotas"], "resource", "limit")) == ("roost", 1, [("STORAGE", 5000)])
    assert result(site, "user", "jobs") == {"jobs": []}
    assert pick(result(site, "user", "search", "ann")["users"], "name", "server") == [("ann", "roost")]


def test_rules(site):
    assert pick([result(site, "user", "vacation", "ann", "--text", "Away")], "enabled", "text", "end") == [(False, "Away", None)]
    assert pick([result(site, "user", "forward", "ann")], "addresses", "keep_copy") == [([], True)]
    assert result(site, "user", "senders", "ann", "--block", "example.com") == {"senders": [{"action": "block", "sender": "example.com"}]}
    assert result(site, "user", "send-as", "ann") == {"send_as": []}
    assert result(site, "user", "share", "ann") == {"shares": []}
    assert result(site, "folder", "read-state", "user/ann") == {"folder": "user/ann", "read_state": "separate"}


def test_sources(site, tmp_path):
    assert result(site, "user", "rebind", "--all") == {"accounts": 0}
    if not HAS_SLAPD:
        pytest.skip("slapd is not installed")
    slapd, config = Slapd(entries=[person("cleo")]), tmp_path / "frontend.conf"
    try:
        config.write_text(f"{site.admin_conf.read_text()}account_source: ldap\nldap_uri: {slapd.url}\nldap_base: dc=example\n")
        assert pick([result(site, "user", "lookup", "cleo", config=config)], "name", "binding", "mailbox") == [("cleo", "none", "cleo")]
    finally:
        slapd.stop()


def test_sessions(site):
    assert pick(result(site, "session", "list")["sessions"], "user", "protocol") == [("ann", "imap")]
    assert result(site, "session", "end", "nobody") == {"sessions": []}
    assert result(site, "login", "slowed") == {"addresses": [], "problem": None}
    assert result(site, "login", "unblock", "192.0.2.7") == {"addresses": []}
    assert result(site, "session", "record", "ann", "--stop") == {"until": None}
    assert result(site, "session", "recording", "ann")["events"] == []


def test_import_site(site):
    virtual = pathlib.Path(site.dir, "virtual")
    virtual.write_text("press office@far.example\n")
    assert result(site, "import-site", "--virtual", virtual, "--dry-run") == {
        "items": [{"outcome": "added", "place": f"{virtual}:1", "subject": "alias press", "detail": None}],
        "added": 1, "changed": 0, "removed": 0, "unchanged": 0, "kept": 0, "failed": 0, "compared": 1, "outside_domains": [{"domain": "far.example"}],
        "decisions": [{"outcome": "check", "place": f"{virtual}:1", "subject": "press", "detail": ANY}]}


def test_logins(site):
    logins = pathlib.Path(site.dir, "logins")
    logins.write_text("lena:{PLAIN}secret\n")
    assert result(site, "user", "import-logins", logins) == {"problems": [], "notes": [], "imported": 1, "updated": 0, "kept": 0, "privileged": 0,
                                                             "external": 0, "failed": 0, "missing": [], "disabled": 0}
    no_rules = {"forwarding": [], "forwarding_stopped": False, "forwarding_problem": None, "reply": "off"}
    assert result(site, "user", "disable", "lena") == {"user": "lena", "disabled": True, "sessions": [], **no_rules, "pause_code": "disabled",
                                                       "pause": "the user is disabled"}
    assert result(site, "user", "leave", "lena")["groups"] == []
    assert result(site, "user", "blocked") == {"users": [{"name": "lena", "held": False, "disabled": True}]}
    assert result(site, "user", "switch", "lena") == {"switched": 1}
    assert result(site, "user", "confirm", "--all") == {"confirmed": 0, "disabled": 0}
    assert result(site, "user", "enable", "lena") == {"user": "lena", "disabled": False, **no_rules, "pause_code": None, "pause": None}
    assert run(site, "user", "app-password", "add", "lena", "phone").returncode == 0
    assert result(site, "user", "app-password", "revoke", "lena", "phone") == {"user": "lena", "revoked": "phone"}
    assert result(site, "user", "app-password", "list", "lena") == {"app_passwords": []}
    assert result(site, "user", "set", "lena", "--display-name", "Lena") == {"user": "lena", "display_name": "Lena"}
    assert pick(result(site, "user", "create", "ann", "--no-password")["users"], "name", "result", "server", "login_added") == [("ann", "existed", "roost", False)]


def test_servers(site):
    assert pick(result(site, "status")["servers"], "name", "master") == [("roost", "roost1")]
    assert result(site, "partition", "list") == {"partitions": [{"location": "roost!default", "users": 1, "mailboxes": 1}]}
    assert result(site, "standby", "list") == {"copies": [{"name": "user.bob", "server": "roost", "mailboxes": 1, "messages": 1, "state": "standby"}]}
    assert result(site, "salvage", "list", config=site.first.config) == {"items": []}
    assert result(site, "mailbox", "check", config=site.first.config) == {"differences": []}
    assert result(site, "trace", "<unknown@example.org>", status=1)["events"] == []


def test_graphs(site):
    figures = result(site, "graphs", "--minutes", 3)["figures"]
    assert [(figure["name"], len(figure["values"])) for figure in figures] == [
        (name, 3) for name in ("delivered", "sessions", "refused_logins", "queued", "requests", "served_in_time")]


def test_sharing(site):
    assert result(site, "folder", "create", "news") == {"created": "news"}
    assert result(site, "folder", "rename", "news", "team") == {"from": "news", "to": "team", "aliases": []}
    assert result(site, "folder", "list") == {"folders": [{"server": "roost", "name": "team"}]}
    assert result(site, "group", "create", "staff") == {"group": "staff", "added": 0, "folders": []}
    assert result(site, "group", "add", "staff", "ann") == {"group": "staff", "added": 1}
    assert result(site, "group", "list") == {"groups": [{"name": "staff", "members": 1}]}
    assert pick(result(site, "group", "show", "staff")["members"], "name", "deleted") == [("ann", False)]
    assert result(site, "group", "remove", "staff", "ann") == {"group": "staff", "removed": 1}
    assert result(site, "group", "delete", "staff") == {"deleted": "staff", "folders": []}
    assert result(site, "acl", "set", "team", "ann", "read") == {"changed": [{"folder": "team", "identifier": "ann", "rights": "lrs"}]}
    assert result(site, "acl", "show", "team") == {"folder": "team", "acl": [{"identifier": "ann", "rights": "lrs", "name": "read"}]}
    assert pick(result(site, "acl", "remove", "team", "ann")["changed"], "identifier", "rights") == [("ann", "")]
    result(site, "acl", "set", "user/ann", "anyone", "read")
    assert result(site, "acl", "list", "--user", "ann") == {"entries": [
        {"identifier": "anyone", "rights": "lrs", "preset": "read", "reads": True, "same_as_inbox": None, "server": "roost", "folder": "user/ann"}]}
    result(site, "acl", "remove", "user/ann", "anyone")
    assert result(site, "folder", "delete", "team") == {"deleted": [{"name": "team"}]}


def test_aliases(site):
    assert result(site, "alias", "add", "info", "ann", "x@outside.test") == {"alias": "info", "deleted": False}
    assert result(site, "alias", "remove", "info", "ann") == {"alias": "info", "deleted": False}
    assert result(site, "alias", "set", "info", "--hidden") == {"alias": "info", "hidden": True}
    row = {"alias": "info", "kind": "forward", "target": "x@outside.test", "deleted": False, "account": None, "hidden": True}
    assert result(site, "alias", "show", "info") == result(site, "alias", "list") == {"aliases": [row]}
    assert result(site, "alias", "delete", "info") == {"alias": "info", "deleted": True}


def test_roles_factors_and_reset_links(site):
    assert result(site, "admin", "appoint", "ann") == {"user": "ann", "admin": True}
    assert ("ann",) in pick(result(site, "admin", "list")["admins"], "name")
    assert result(site, "admin", "dismiss", "ann") == {"user": "ann", "admin": False}
    assert result(site, "factor", "require") == {"required_of": "nobody"}
    assert result(site, "factor", "list", "ann")["factors"] == []
    assert result(site, "factor", "remove", "ann", "--all") == {"removed": 0}
    assert result(site, "user", "reset-link", "ann", "--revoke") == {"user": "ann", "revoked": False}
    site.client.close()  # the change of role has ended it
    site.client = site.raw(site.frontends[0].imap).login("ann")
    assert site.client.cmd("SELECT INBOX")[1].startswith("OK")


def test_domains_and_quotas(site):
    assert result(site, "domain", "create", "new.example") == {"domain": "new.example", "result": "created"}
    assert result(site, "domain", "set", "new.example", "--server", "none") == {"domain": "new.example", "result": "changed"}
    row = {"domain": "new.example", "quota_kb": None, "used_kb": None, "user_quota_kb": None, "server": None, "state": "active"}
    assert result(site, "domain", "show", "new.example") == {**row, "admins": [], "users": None, "max_users": None, "aliases": None, "max_aliases": None,
                                                             "address_book": False, "trash_expire_days": None, "junk_expire_days": None}
    assert ("MX", "10 mail.new.example.") in pick(result(site, "dns", "new.example")["records"], "type", "value")
    assert result(site, "domain", "list") == {"domains": [row]}
    assert result(site, "dkim", "show") == {"keys": []}
    assert pick(result(site, "dkim", "create")["keys"], "domain", "state") == [("new.example", "active")]
    assert pick(result(site, "dkim", "rotate", "new.example")["keys"], "state") == [("active",), ("waiting",)]
    key = pathlib.Path(site.dir, "dkim.key")
    subprocess.run(["openssl", "genrsa", "-out", key, "1024"], check=True)
    assert result(site, "dkim", "import", "new.example", "--key", key, "--selector", "mail")["keys"][1]["name"] == "mail._domainkey.new.example."
    assert pick(result(site, "dkim", "activate", "new.example", "--force")["keys"], "selector", "state")[0] == ("mail", "active")
    assert result(site, "domain", "delete", "new.example") == {"domain": "new.example", "result": "deleted"}
    assert pick(result(site, "quota", "remove", "ann")["quotas"], "name", "quota_kb") == [("ann", None)]
    quotas = result(site, "quota", "set", "ann", "5000K")["quotas"]
    assert pick(quotas, "name", "kind", "quota_kb") == [("ann", "user", 5000)]
    assert result(site, "quota", "show", "ann") == {"quotas": quotas, "has_folders_elsewhere": False}
    assert result(site, "quota", "list") == {"quotas": quotas}


def test_quarantine():
    site = recovering.Site(["cleo", "finn"])
    site.admin_conf = site.config
    try:
        site.start()
        backup = site.back_up(site.a, *(site.create(user) + " 1" for user in ("cleo", "finn")))
        for user in "cleo", "finn":
            site.roost("user", "delete", user)
        site.restore(site.a, backup)
        site.a.start()
        site.wait_until_caught_up(site.a)
        ids = dict(pick(result(site, "quarantine", "list")["copies"], "mailbox", "id"))
        assert result(site, "quarantine", "delete", ids["user.cleo"]) == {"id": ids["user.cleo"], "server": "backenda"}
        assert result(site, "quarantine", "release", ids["user.finn"]) == {"id": ids["user.finn"], "server": "backenda", "user": "finn"}
    finally:
        site.m.stop()


def test_scripts(site):
    assert result(site, "sieve", "list", "ann") == {"scripts": [{"active": True, "bytes": 5, "name": "rules"}], "failure": None}
    assert result(site, "sieve", "list", "ann", "rules") == {"text": "keep;"}
    wait_for(lambda: run(site, "sieve", "failing").returncode == 0, "all scripts have been checked")
    assert result(site, "sieve", "failing") == {"failures": [], "complete": True}
    strict = pathlib.Path(site.dir, "strict.conf")
    strict.write_text("sieve_maxscriptsize: 1K\n")
    install(site.first.sieve, "admin", "keep;\n" * 200)
    audit = result(site, "sieve", "audit", f"127.0.0.1:{site.first.sieve}", "ann", "admin", "--master", "admin", "--password-file", site.secret,
                   "--no-tls", config=strict, status=1)
    assert (pick(audit["problems"], "user", "checked"), audit["will_run"], audit["will_not_run"]) == ([("admin", True)], 1, 1)


def test_changes_to_scripts(site, tmp_path):
    script = tmp_path / "script"
    script.write_text("keep;")
    assert result(site, "sieve", "check", script) == {"scripts": [{"file": str(script), "problem": None}]}
    assert result(site, "sieve", "put", "ann", "other", script) == {"user": "ann", "script": "other", "result": "stored"}
    assert result(site, "sieve", "deactivate", "ann") == {"user": "ann", "script": None, "result": "deactivated"}
    assert result(site, "sieve", "activate", "ann", "rules") == {"user": "ann", "script": "rules", "result": "activated"}
    assert result(site, "sieve", "delete", "ann", "other") == {"user": "ann", "script": "other", "result": "deleted"}


def test_tokens_and_the_audit_log(site):
    token = result(site, "token", "create", "billing", "users:read")
    assert token["secret"].startswith("roost_" + token["id"])
    assert pick(result(site, "token", "list")["tokens"], "id", "owner", "scopes", "expires") == [(token["id"], "admin", "users:read", None)]
    assert result(site, "token", "revoke", token["id"]) == {"id": token["id"]}
    assert pick(result(site, "audit", token["id"])["entries"], "operation", "state") == [("roost token revoke", "succeeded")]


def test_what_can_be_undeleted(site):
    assert pick(result(site, "undelete", "user.ann", "--list")["mailboxes"], "name", "messages") == [("user.ann.Old", 0)]
    assert pick(result(site, "undelete", "user.ann", "--list", config=site.first.config)["messages"], "uid", "bytes") == [(1, len(mail("x")))]


def test_restore(site, tmp_path):
    assert [run(site, command, config=site.first.config).returncode for command in ("backup", "restore")] == [2, 2]
    assert run(site, "backup", tmp_path / "backup", config=site.first.config).returncode == 0
    assert list(result(site, "backup", "--list", tmp_path / "backup")) == ["first", "last"]
    restored = result(site, "restore", "--from", tmp_path / "backup", "--user", "ann")
    assert restored == {"mailboxes": [{"name": "user.ann", "created": False, "added": 0, "messages": 1}], "from": "user.ann", "to": "user.ann",
                        "scripts": 0, "quotas": 0, "subscriptions": 0, "rights": 0, "server_entries": 0, "notes": []}


def test_placement(site):
    assert result(site, "user", "gather", "--all") == {"moves": []}
    server = site.first.values["servername"]
    assert result(site, "server", "undrain", server) == {"server": server, "drained": False}


@pytest.mark.slow
def test_failovers_and_moves():
    site = World(partitions=("fast",))
    site.admin_conf = site.config
    try:
        master(site)
        assert pick([result(site, "failover", "backenda")], "server", "master", "previous_master") == [("backenda", "backenda2", "backenda1")]
        master(site)
        assert result(site, "promote", "backenda", "backenda1")["master"] == "backenda1"
        assert result(site, "user", "move", "bob", "backendb!fast") == {"findings": [], "mailbox": "user.bob", "target": "backendb!fast"}
        assert result(site, "partition", "drain", "backendb!fast", "backendb!default") == {"moved": 1}
        assert result(site, "rebalance") == {"moved": 0}
        assert result(site, "server", "drain", "backendb") == {"moved": 1}
        site.m.members["backendb1"].kill()
        wait_for(lambda: result(site, "history", "--limit", "1")["events"][0]["kind"] == "member_down", "the directory misses the member")
        assert result(site, "server", "forget", "backendb") == {"server": "backendb", "mailboxes": 0, "forgotten": False}
    finally:
        site.m.stop()


def test_missing_users(site):
    r = connect(site)
    account = "1" * 32
    r.put(f"account/{account}", {"name": "nina", "state": "active", "server": "roost", "generation": 1})
    r.put("name/nina", {"account": account})
    missing = wait_for(lambda: result(site, "user", "missing")["missing"], "the directory notices")
    assert pick(missing, "user", "server", "account") == [("nina", "roost", account)]
    assert result(site, "user", "recreate", "nina") == {"user": "nina", "server": "roost"}


def test_differences(site, tmp_path):
    assert run(site, "user", "compare", "ann", f"imap://127.0.0.1:{site.first.imap}", "--no-tls", "--no-sieve", "--master", "admin",
               "--password-file", site.secret, "--save", tmp_path / "ann").returncode == 0
    assert site.client.cmd(r"STORE 1 +FLAGS (\Flagged)")[1].startswith("OK")
    found = result(site, "user", "compare", "ann", tmp_path / "ann", "--no-sieve", status=1)
    text = run(site, "user", "compare", "ann", tmp_path / "ann", "--no-sieve").stdout.decode()
    assert [f"{d['subject']}: {d['problem']}" for d in found["differences"]] == text.splitlines()[:-1] != [] and found["messages"] == 1


def test_calendars_and_address_books(site):
    result(site, "user", "create", "cal", "roost", "--no-password")
    work = {"user": "cal", "id": "work"}
    assert result(site, "calendar", "create", "cal", "work") == result(site, "addressbook", "create", "cal", "work") == work
    assert result(site, "calendar", "set", "cal", "work", "--name", "A") == result(site, "addressbook", "set", "cal", "work", "--name", "B") == work
    assert result(site, "calendar", "share", "cal", "work", "anyone") == result(site, "addressbook", "share", "cal", "work", "anyone") == work
    feed = result(site, "calendar", "feed", "cal", "work")["feed"]
    assert ("work", "A", feed) in pick(result(site, "calendar", "list", "cal")["collections"], "id", "name", "feed")
    assert result(site, "addressbook", "list", "cal")["shares"] == [{"id": "work", "with": "anyone", "access": "read"}]
    assert result(site, "calendar", "unshare", "cal", "work", "anyone") == result(site, "addressbook", "unshare", "cal", "work", "anyone") == work
    file = pathlib.Path(site.dir, "items")
    file.write_text(dav.event())
    assert result(site, "calendar", "import", "cal", "work", file)["added"] == 1
    file.write_text(dav.card())
    assert result(site, "addressbook", "import", "cal", "work", file)["added"] == 1
    assert result(site, "calendar", "rewind", "cal", "work", "--to", "2001-01-01", "--dry-run")["complete"] is False
    assert result(site, "addressbook", "rewind", "cal", "work", "--to", "2001-01-01", "--dry-run")["complete"] is False
    assert result(site, "calendar", "delete", "cal", "work") == result(site, "addressbook", "delete", "cal", "work") == work


def test_any_bytes_give_valid_json(site):
    directory = Mupdate(site, "admin")
    directory.ok("ACTIVATE", "odd", "backendb!default", ODD)
    try:
        row = {"name": "odd", "location": "backendb!default", "state": "active", "acl": 'a"\\\x01\xff\xe9'}
        assert result(site, "mailbox", "find", "odd") == result(site, "mailbox", "list", "backendb") == {"mailboxes": [row]}
        assert run(site, "mailbox", "find", "odd").stdout == b"odd\tbackendb!default\tactive\t" + ODD + b"\n"
    finally:
        directory.ok("DELETE", "odd")
        directory.close()


def test_queue(site):
    site.queue.add("QUEUED1", reason=ODD.decode("latin-1"))
    for listing in result(site, "queue"), result(site, "queue", "list"):
        assert [message["recipients"] for message in listing["messages"]] == [[{"address": "pat@example.net", "reason": 'a"\\\x01\xff\xe9'}]]
    changes = [result(site, "queue", "retry", "--all"), result(site, "queue", "hold", "--all"), result(site, "queue", "release", "--all"),
               result(site, "queue", "delete", "QUEUED1")]
    assert pick(changes, "count", "complete") == [(1, True)] * 4


def test_a_failure_is_not_an_empty_list(site):
    done = run(site, "user", "show", "nobody", "--json")
    assert (done.returncode, done.stdout) == (1, b"") and b"has no mailbox" in done.stderr
    with open("/dev/full", "wb") as full:
        assert subprocess.run([ROOST, "user", "list", "--json", "-C", site.admin_conf], stdout=full, timeout=60, check=False).returncode == 1


def test_rules(site):
    def listed(answer):
        return pick(answer["rules"], "scope", "action", "value")

    assert listed(result(site, "rule", "allow", "friend.example", "--site")) == [("site", "allow", "friend.example")]
    assert listed(result(site, "rule", "block", "ads.example", "--site")) == [("site", "block", "ads.example")]
    assert listed(result(site, "rule", "refuse", "iso", "--site")) == [("site", "refuse", ".iso")]
    assert len(listed(result(site, "rule", "list", "--site"))) == 3
    assert pick(result(site, "rule", "test", "ann", "--from", "pat@ads.example")["recipients"], "target", "outcome") == [("ann", "junk")]
    assert result(site, "rule", "remove", "friend.example", "ads.example", ".iso", "--site") == {"count": 3}


def test_limits_and_locks(site):
    assert run(site, "user", "create", "robbed", "--no-password").returncode == 0
    assert result(site, "user", "limit", "robbed", 5) == {"limit": 5, "sent": 0}
    assert result(site, "user", "lock", "robbed")["locked"]
    assert not result(site, "user", "unlock", "robbed", "--password-changed")["locked"]
    assert run(site, "user", "delete", "robbed").returncode == 0
    config = pathlib.Path(site.dir, "domains.conf")
    config.write_text(site.admin_conf.read_text() + "virtdomains: userid\ndefaultdomain: example.org\n")
    assert result(site, "domain", "limit", "example.org", config=config) == {"limit": None, "sent": 0}
    assert run(site, "domain", "create", "unpaid.example").returncode == 0
    assert result(site, "rule", "device", "fax@unpaid.example", "--network", "192.0.2.40", config=config)["networks"] == ["192.0.2.40"]
    assert pick(result(site, "rule", "device-list")["devices"], "address", "login", "limit") == [("fax@unpaid.example", False, None)]
    assert result(site, "rule", "footer", "unpaid.example") == {"domain": "unpaid.example", "text": None, "no_effect": None}
    assert result(site, "rule", "device-remove", "fax@unpaid.example") == {"removed": "fax@unpaid.example"}
    assert result(site, "domain", "suspend", "unpaid.example", config=config) == {"domain": "unpaid.example", "result": "suspended"}
    assert result(site, "domain", "resume", "unpaid.example", config=config) == {"domain": "unpaid.example", "result": "resumed"}
    assert run(site, "domain", "delete", "unpaid.example").returncode == 0

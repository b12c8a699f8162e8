"""Undelete and restore follow the account, and never give one person's mail to the next user of the name."""
import json
import os
import pathlib
import re
import time

import pytest

import registry
from imap_commands import must, rights
from restoring import World, count_of, fill
from roost import wait_for
from tools import roost


@pytest.fixture(scope="module", name="w")
def world():
    w = World(users=("fred", "bob", "ann", "anne", "cal", "dan", "eve", "eva", "gus", "hal", "ida", "kim", "jo@other.org", "jon@other.org"))
    w.registry = registry.connect(w.m)
    yield w
    w.registry.close()
    w.m.stop()


def tool(w, *words, status=0):
    return roost(*words, "-C", w.config, status=status)


def create(w, name):
    """The id of the new user's account."""
    must(w.admin, f"CREATE user/{name} backendb")
    return wait_for(lambda: w.registry.account(name), f"{name} has an account")["id"]


def back_up(w, name):
    path = os.path.join(w.m.dir, name)
    roost("backup", path, w.m.members["backendb1"])
    return path


def next_second():
    """A time after all that has happened, and before all that happens next."""
    now = int(time.time())
    wait_for(lambda: time.time() >= now + 1, "the clock advances")
    return now


def folders(w, user):
    return sorted(line.split()[-1].strip('"') for line in must(w.admin, f'LIST "" user/{user}/*'))


def test_undelete_revives_the_account_unless_the_name_is_taken(w):
    first = create(w, "cal")
    fill(w.at("cal"), "Secret", 2)
    tool(w, "user", "delete", "cal")
    assert "its owner is deleted" in w.undelete("user.cal.Secret", rc=1)
    assert "user.cal.Secret is back" in w.undelete("user.cal")
    assert w.registry.account("cal")["id"] == first
    tool(w, "user", "delete", "cal")
    next_second()
    assert create(w, "cal") != first
    for name in "user.cal", "user.cal.Secret":
        assert "--as" in w.undelete(name, rc=1)
    cal = w.at("cal")
    fill(cal, "Own")
    must(cal, "DELETE Own")
    assert w.undelete("user.cal") == "user.cal.Own is back, with 1 messages\n"
    assert "as user.dan.Secret, with 2 messages" in w.undelete("user.cal", "--as", "user.dan")
    assert w.registry.account("dan")["id"] == first and list(rights(w.admin, "user/dan/Secret")) == ["dan"]
    assert folders(w, "cal") == ["user/cal/Own"] and count_of(w.at("dan"), "Secret") == "2"


def test_deleted_folders_stay_with_their_account_when_a_name_is_reused(w):
    def deleted(name):
        return [row["name"] for row in json.loads(w.undelete(name, "--list", "--json"))["mailboxes"]]
    create(w, "gus")
    fill(w.admin, "user/gus/Second")
    must(w.admin, "DELETE user/gus/Second")
    first = create(w, "hal")
    fill(w.admin, "user/hal/First")
    tool(w, "user", "delete", "hal")
    tool(w, "user", "rename", "gus", "hal")
    assert w.undelete("user.hal") == "user.hal.Second is back, with 1 messages\n"
    must(w.admin, "DELETE user/hal/Second")
    tool(w, "user", "rename", "hal", "gus")
    assert (deleted("user.gus"), deleted("user.hal")) == (["user.gus.Second"], ["user.hal", "user.hal.First"])
    tool(w, "user", "rename", "gus", "hal")
    tool(w, "user", "delete", "hal", "--purge")
    assert deleted("user.hal") == ["user.hal", "user.hal.First"]
    w.undelete("user.hal")
    assert w.registry.account("hal")["id"] == first and folders(w, "hal") == ["user/hal/First"]


def test_a_user_of_another_domain_returns_with_login_alias_and_group(w):
    def has_login_and_alias(name):
        c = w.m.raw(w.front.imap)
        c.line()
        lmtp = w.m.raw(w.front.lmtp)
        lmtp.reply()
        for line in "LHLO test", "MAIL FROM:<a@example.net>", "RCPT TO:<sales@other.org>":
            lmtp.send(line + "\r\n")
            code = lmtp.reply()[0]
        return c.cmd(f"LOGIN {name} in-the-cluster")[1].startswith("OK"), int(code) == 250

    def members():
        return [m["name"] for m in json.loads(tool(w, "group", "show", "staff", "--json"))["members"] if not m["deleted"]]
    jo = "jo@other.org"
    tool(w, "domain", "create", "other.org")
    first = create(w, jo)
    fill(w.at(jo), "Work", 2)
    logins = os.path.join(w.m.dir, "logins")
    with open(logins, "w") as f:
        f.write(jo + ":{PLAIN}in-the-cluster\n")
    for words in ("user", "import-logins", logins), ("alias", "add", "sales@other.org", jo), ("group", "create", "staff"), ("group", "add", "staff", jo):
        tool(w, *words)
    backup = back_up(w, "domain")
    must(w.admin, "DELETE user/jo/Work@other.org")
    tool(w, "user", "move", jo, "backenda")
    tool(w, "user", "delete", jo)
    assert members() == []
    wait_for(lambda: has_login_and_alias(jo) == (False, False), "the login and the alias fail")
    assert w.undelete("other.org!user.jo") == "other.org!user.jo is back, with 0 messages\n"
    assert "other.org!user.jo.Work is back, with 2 messages" in w.undelete("other.org!user.jo")
    wait_for(lambda: has_login_and_alias(jo) == (True, True), "the login and the alias work")
    assert members() == [jo]
    tool(w, "user", "rename", jo, "jon@other.org")
    tool(w, "user", "delete", "jon@other.org")
    assert "other.org!user.jon.Work was created: 2 of 2" in tool(w, "restore", "--from", backup, "--user", "jon@other.org")
    wait_for(lambda: has_login_and_alias("jon@other.org") == (True, True), "the login and the alias work")
    assert members() == ["jon@other.org"] and w.registry.account("jon@other.org")["id"] == first
    assert list(rights(w.admin, "user/jon/Work@other.org")) == ["jon@other.org"]


def test_only_a_deleted_user_gets_rights_in_other_folders_back(w):
    def restore():
        return json.loads(tool(w, "restore", "--from", backup, "--user", "ida", "--json"))

    def has_entry():
        return any(b"/private/comment" in path.read_bytes() and f"private/{ida}".encode() in path.read_bytes()
                   for path in pathlib.Path(w.m.members["backendb1"].values["partition-default"], "journal").glob("*.seg"))
    ida = create(w, "ida")
    for name in "team", "again", "gone":
        must(w.admin, f"CREATE {name} backendb")
        must(w.admin, f"SETACL {name} ida lrs")
        must(w.at("ida"), f'SUBSCRIBE "Shared Folders/{name}"')
    must(w.admin, "SETACL team -ida w")
    must(w.at("ida"), 'SETMETADATA "" (/private/comment "mine")')
    wait_for(has_entry, "the journal has the entry")
    backup = back_up(w, "rights")
    for command in "DELETEACL team ida", "DELETE again", "CREATE again backendb", "DELETE gone":
        must(w.admin, command)
    assert (restore()["server_entries"], "ida" in rights(w.admin, "team")) == (0, False)
    tool(w, "user", "delete", "ida", "--purge")
    restored = restore()
    assert (restored["rights"], restored["server_entries"], [note["mailbox"] for note in restored["notes"]]) == (1, 1, ["again", "gone"])
    assert {"ida", "-ida"} <= set(rights(w.admin, "team")) and "ida" not in rights(w.admin, "again")
    assert "mine" in "".join(must(w.at("ida"), 'GETMETADATA "" /private/comment'))
    tool(w, "user", "disable", "ida")
    assert restore()["notes"] == []


def test_a_folder_is_restored_without_the_rights_of_a_deleted_group(w):
    create(w, "kim")
    fill(w.at("kim"), "Work", 2)
    for group, identifier in ("former", "group:former"), ("barred", "-group:barred"):
        tool(w, "group", "create", group)
        must(w.at("kim"), f"SETACL Work {identifier} lr")
    backup = back_up(w, "groups")
    must(w.at("kim"), "DELETE Work")
    tool(w, "group", "delete", "former")
    assert "the rights of group:former are not restored" in tool(w, "restore", "--from", backup, "--user", "kim")
    assert rights(w.admin, "user/kim/Work").keys() == {"kim", "-group:barred"}


def test_restore_follows_renames_and_refuses_another_person(w):
    first = create(w, "ann")
    create(w, "eve")
    ann, eve = w.at("ann"), w.at("eve")
    fill(ann, "Work", 2)
    for command in ("SETACL Work eve lrs", "SETACL Work bob lr", "SUBSCRIBE Work", "SUBSCRIBE INBOX", 'SETMETADATA Work (/private/comment "mine")',
                    "SELECT Work", 'STORE 2 ANNOTATION (/comment (value.priv "note"))', "UNSELECT"):
        must(ann, command)
    for command in 'SELECT "Other Users/ann/Work"', r"STORE 1 +FLAGS (\Seen)", "UNSELECT":
        must(eve, command)
    wait_for(lambda: w.registry.account("bob"), "bob has an account")
    backup = back_up(w, "renamed")
    for command in "DELETE Work", "UNSUBSCRIBE Work":
        must(ann, command)
    for words in ("rename", "ann", "anne"), ("rename", "eve", "eva"), ("delete", "bob"):
        tool(w, "user", *words)
    assert create(w, "ann") != first
    assert "user.ann in the backup is restored as user.anne\n" in tool(w, "restore", "--from", backup, "--user", "anne")
    assert folders(w, "ann") == [] and sorted(rights(w.admin, "user/anne/Work")) == ["anne", "eva"]
    anne = w.at("anne")
    assert "mine" in "".join(must(anne, "GETMETADATA Work /private/comment")) and "Work" in "".join(must(anne, 'LSUB "" *'))
    assert "UNSEEN 2" in must(anne, "STATUS Work (UNSEEN)")[0] and "UNSEEN 1" in must(w.at("eva"), 'STATUS "Other Users/anne/Work" (UNSEEN)')[0]
    must(anne, "SELECT Work")
    assert "note" in "".join(must(anne, "FETCH 2 (ANNOTATION (/comment value.priv))"))
    assert "another account" in tool(w, "restore", "--from", backup, "--user", "ann", status=1)
    tool(w, "user", "delete", "anne", "--purge")
    assert "restore the user first" in tool(w, "restore", "--from", backup, "--mailbox", "user.anne.Work", status=1)
    tool(w, "restore", "--from", backup, "--user", "anne")
    assert w.registry.account("anne")["id"] == first and folders(w, "anne") == ["user/anne/Work"] and folders(w, "ann") == []
    tool(w, "restore", "--from", backup, "--user", "ann", "--as", "ann")
    assert folders(w, "ann") == ["user/ann/Work"]


def test_restore_explains_a_wrong_directory_and_a_missing_password(w):
    create(w, "pat")
    backup = back_up(w, "purged")
    tool(w, "user", "delete", "pat", "--purge", "--wait")  # a later erasure would make the next test's backup a full one
    for more in (), ("--until", "2001-01-01"):
        assert "contains no full backup" in tool(w, "restore", "--from", str(pathlib.Path(backup).parent), "--user", "pat", *more, status=1)
    assert "pat has no password in the cluster" in tool(w, "restore", "--from", backup, "--user", "pat")


@pytest.mark.smoke
def test_restore_until(w):
    create(w, "late")
    backup = back_up(w, "until")
    fill(w.admin, "user/late/Early", 2)
    before = next_second()
    must(w.admin, "DELETE user/late/Early")
    fill(w.admin, "user/late/Later")
    back_up(w, "until")
    must(w.admin, "DELETE user/late/Later")
    assert "no full backup is as old" in tool(w, "restore", "--from", backup, "--user", "late", "--until", "2001-01-01", status=1)
    until = time.strftime("%Y-%m-%dT%H:%M:%S+01:00", time.gmtime(before + 3600))
    shown = tool(w, "restore", "--from", backup, "--user", "late", "--until", until)
    assert re.findall(r"(\S+) was created: (\d)", shown) == [("user.late.Early", "2")]
    assert "warning" not in shown


def test_restore_until_a_time_between_two_full_backups(w):
    create(w, "gap")
    backup = back_up(w, "gap")
    fill(w.admin, "user/gap/Between")
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(next_second()))
    must(w.admin, "DELETE user/gap/Between")
    roost("compact", w.m.members["backendb1"])
    back_up(w, "gap")
    assert "has no states between" in tool(w, "restore", "--from", backup, "--user", "gap", "--until", until)
    assert folders(w, "gap") == []


def test_missing_account_is_restored(w):
    """This ends the server backendb."""
    account = create(w, "lost")
    fill(w.admin, "user/lost/Work", 2)
    backup = back_up(w, "lost")
    w.m.members["backendb1"].kill()
    wait_for(lambda: "are forgotten" in tool(w, "server", "forget", "backendb", "--yes", status=None), "the server is forgotten")
    wait_for(lambda: w.registry.get(f"missing/{account}"), "the account is missing")
    tool(w, "restore", "--from", backup, "--user", "lost")
    wait_for(lambda: not w.registry.get(f"missing/{account}"), "the account is found")
    assert w.registry.account("lost")["id"] == account and count_of(w.admin, "user/lost/Work") == "2"

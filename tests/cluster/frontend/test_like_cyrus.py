"""With `cyrus_behaviour`, scripts that were written for Cyrus get its answers. Roost's own commands work as before."""
import itertools

import pytest

from imap_commands import acl_of, append, must, refused, rows
from roost import Murder, reload

KEYS = {"cyrus_behaviour": "yes"}
USERS = [f"u{i}" for i in range(30)]
KOLAB_READ_WRITE = "lrswitedn"
unused = iter(USERS)


def start_cluster():
    m = Murder(["bob", *USERS], {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, KEYS, loops=1).start()
    m.wait_master()
    m.add_frontend(KEYS)
    must(m.at("admin"), "CREATE user/bob backendb")
    return m


@pytest.fixture
def admin(m):
    return m.at("admin")


@pytest.fixture
def name(admin):
    """A new user on the pair."""
    name = next(unused)
    must(admin, f"CREATE user/{name} backenda")
    return name


@pytest.fixture(params=["backend", "frontend"])
def c(request, m, name):
    return m.at(name, m.wait_master() if request.param == "backend" else None)


def listed(c, pattern="*", command="LIST"):
    return {name: attributes for name, (attributes, _) in rows(c.cmd(f'{command} "" "{pattern}"')).items()}


def test_create_makes_the_missing_parents(c):
    must(c, "CREATE a")
    must(c, "SETACL a bob lr")
    must(c, "CREATE a/b/c/d")
    assert [acl_of(c, box)["bob"] for box in ("a/b", "a/b/c", "a/b/c/d")] == ["lr"] * 3
    must(c, "CREATE INBOX/x/y")
    assert {box for box in listed(c) if "Other Users" not in box} == {"INBOX", "INBOX/x", "INBOX/x/y", "a", "a/b", "a/b/c", "a/b/c/d"}
    assert "Mailbox already exists" in refused(c, "CREATE a/b")


def test_a_refused_create_makes_no_parents(m, admin, name):
    assert "Permission denied" in refused(m.at("bob"), f'CREATE "Other Users/{name}/a/b"')
    refused(m.at(name), r"CREATE a/b (USE (\Nonsense))")
    assert set(listed(admin, f"user/{name}/*")) == set()


def test_a_shared_tree_gets_its_top_but_nobody_gets_an_inbox(admin):
    must(admin, "CREATE shared/team/2026 backendb")
    assert set(listed(admin, "shared*")) == {"shared", "shared/team", "shared/team/2026"}
    admin.cmd("CREATE user/nobody/a/b")
    assert "user/nobody" not in listed(admin, "user/nobody*")


def test_sessions_create_below_the_same_new_parent(m, name):
    sessions = {box: m.at(name) for box in ("p/a/1", "p/a/2", "p/b/1", "p/c/d/1")}
    for box, c in sessions.items():
        c.send(f"t CREATE {box}\r\n")
    assert [c.until("t")[1][:2] for c in sessions.values()] == ["OK"] * 4
    assert set(listed(m.at(name), "p*")) == {"p", "p/a", "p/b", "p/c", "p/c/d", *sessions}


@pytest.mark.parametrize("planned", [True, False])
def test_creation_continues_across_a_failover(m, name, planned):
    c, former = m.at(name), m.wait_master()
    boxes = [f"t{i}/a/b" for i in range(12)]
    c.send("".join(f"t{i} CREATE {box}\r\n" for i, box in enumerate(boxes)))
    assert c.until("t0")[1].startswith("OK")
    if planned:
        m.roost("failover", "backenda")
    else:
        former.kill()
    assert [c.until(f"t{i}")[1][:2] for i in range(1, 12)] == ["OK"] * 11
    assert set(listed(c, "t*")) == {"/".join(box.split("/")[:n]) for box, n in itertools.product(boxes, (1, 2, 3))}
    if not planned:
        former.start()
    assert m.wait_master() is not former


def test_read_write_does_not_allow_deleting_the_folder(m, name):
    owner, bob, box = m.at(name), m.at("bob"), f'"Other Users/{name}/Work"'
    must(owner, "CREATE Work")
    must(owner, f"SETACL Work bob {KOLAB_READ_WRITE}")
    assert acl_of(owner, "Work") == {name: "lrswipkxtecdan", "bob": KOLAB_READ_WRITE}
    assert must(bob, f"MYRIGHTS {box}")[0].endswith(" " + KOLAB_READ_WRITE)
    assert "Permission denied" in refused(bob, f"DELETE {box}")
    must(owner, "SETACL Work bob +c")
    must(bob, f"DELETE {box}")


def test_an_administrator_grants_itself_the_right_to_delete(m, admin, name):
    for box in f"user/{name}/Old", f"user/{name}/Kept/Below":
        must(admin, f"CREATE {box}")
    for box in f"user/{name}/Old", f"user/{name}":
        assert "Permission denied" in refused(admin, f"DELETE {box}")
        must(admin, f"SETACL {box} admin c")
        must(admin, f"DELETE {box}")
        assert "Mailbox does not exist" in refused(admin, f"DELETE {box}")
    assert set(listed(admin, f"user/{name}/*")) == set()


def test_a_folder_with_children_or_a_special_use_is_kept(m, c):
    for command in "CREATE a/b", r"CREATE Out (USE (\Sent))", "CREATE Trash":
        must(c, command)
    assert "[HASCHILDREN]" in refused(c, "DELETE a")
    for command in "DELETE Out", "RENAME Out a/Out":
        assert "specialuse_protect" in refused(c, command)
    for command in "RENAME Out Posted", "DELETE Trash", "DELETE a/b", "DELETE a", "ENABLE XSTANDARD", "DELETE Posted":
        must(c, command)


def test_hidden_children_are_not_revealed(m, name):
    for command in "CREATE a/hidden", "SETACL a bob lx":
        must(m.at(name), command)
    must(m.at("bob"), f'DELETE "Other Users/{name}/a"')
    assert set(listed(m.at(name), "a*")) == {"a/hidden"}


def test_the_keys_choose_what_is_protected(m, name):
    c, master = m.at(name), m.wait_master()
    for command in "CREATE a", r"CREATE Out (USE (\Sent))", r"CREATE Spam (USE (\Junk))":
        must(c, command)
    reload(master, specialuse_protect=r"\Sent", allowspecialusesubfolder="yes")
    for command in "DELETE Spam", "RENAME Out a/Out":
        must(c, command)
    refused(c, "DELETE a/Out")
    reload(master, specialuse_protect=None, allowspecialusesubfolder=None)


def test_levels_are_listed_only_on_request(m, c, name):
    standard = m.at(name)
    assert must(standard, "ENABLE XSTANDARD") == ["* ENABLED XSTANDARD"]
    for command in "CREATE l/m/n", "SUBSCRIBE l/m/n", "CREATE l/o", "CREATE l/o/p", "SUBSCRIBE l/o", "SUBSCRIBE l/o/p":
        must(standard, command)
    assert set(listed(standard, "l*")) == {"l", "l/m", "l/m/n", "l/o", "l/o/p"}
    assert set(listed(c, "l*")) == {"l/m/n", "l/o", "l/o/p"}
    assert listed(c, "l/%") == {"l/m": {r"\Noselect", r"\HasChildren"}, "l/o": {r"\HasChildren"}}
    assert listed(c, "l", "LIST ()") == {"l": {r"\NonExistent", r"\HasChildren"}}
    assert must(c, 'LSUB "" l/%') == [r'* LSUB (\Noselect \HasChildren) "/" l/m', r'* LSUB (\HasChildren) "/" l/o']
    assert " XLIST" in must(c, "CAPABILITY")[0]
    assert must(c, 'XLIST "" INBOX') == [r'* XLIST (\HasNoChildren \Inbox) "/" INBOX']


def test_numbers_beyond_the_last_message_are_ignored(c):
    must(c, "SELECT INBOX")
    assert "No matching messages" in refused(c, "FETCH 1:* UID")
    for subject in "one", "two":
        append(c, "INBOX", subject)
    assert must(c, "FETCH 2:9,12 UID") == ["* 2 FETCH (UID 2)"]
    for command in "FETCH 3 UID", r"STORE 3:4 +FLAGS (\Deleted)", "COPY 7 INBOX":
        assert "No matching messages" in refused(c, command)
    assert must(c, "SEARCH DELETED") == ["* SEARCH"]


def test_setquota_is_silent_and_xfer_takes_whole_users(admin, name):
    assert must(admin, f"SETQUOTA user/{name} (STORAGE 100)") == []
    must(admin, f"CREATE user/{name}/Work")
    assert "Operation is not supported" in refused(admin, f"XFER user/{name}/Work backendb")
    must(admin, f"XFER user/{name} backendb")
    assert must(admin, f"GETQUOTA user/{name}") == [f"* QUOTA user/{name} (STORAGE 0 100)"]


def test_roosts_commands_need_no_rights(m, admin, name):
    must(m.at(name), r"CREATE a/Out (USE (\Sent))")
    m.roost("quota", "set", name, "2M")
    assert must(admin, f"GETQUOTA user/{name}") == [f"* QUOTA user/{name} (STORAGE 0 2048)"]
    m.roost("folder", "delete", f"user/{name}/a/Out")
    assert set(listed(admin, f"user/{name}/*")) == {f"user/{name}/a"}
    m.roost("user", "delete", name)
    assert "Mailbox does not exist" in refused(admin, f"STATUS user/{name} (MESSAGES)")

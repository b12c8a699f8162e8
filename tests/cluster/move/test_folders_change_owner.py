"""Folders that change their owner or their server remain usable: they can be renamed, moved and created again."""
import pytest

from imap_commands import must
from restoring import World, count_of, fill, master
from roost import NO_WAIT_FOR_MASTER_S
from tools import roost


@pytest.fixture(scope="module", name="w")
def world():
    w = World(users=["fred", "bob", "ann", "cleo", "dan"], writers=4)
    w.admin.s.settimeout(NO_WAIT_FOR_MASTER_S)
    yield w
    w.m.stop()


def tool(w, *words):
    return roost(*words, "-C", w.config)


def places(w, prefix):
    return {name: place for name, place, *_ in map(str.split, tool(w, "mailbox", "list").splitlines()) if name.startswith(prefix)}


def test_a_folder_from_another_partition_can_be_renamed_and_moved(w):
    for user, partition in ("ann", "default-2"), ("cleo", "default-3"), ("dan", "default-4"):
        must(w.admin, f"CREATE user/{user} backenda!{partition}")
    ann = w.at("ann")
    fill(ann, "Work")
    for giver in "cleo", "dan":
        fill(w.at(giver), "Gift", 2)
        must(w.admin, f"RENAME user/{giver}/Gift user/ann/Work/{giver}")
        must(w.admin, f"SETACL user/ann/Work/{giver} ann lrswipkxte")
    must(ann, "RENAME Work Office")
    assert places(w, "user.ann.") == {"user.ann.Office": "backenda!default-2", "user.ann.Office.cleo": "backenda!default-3",
                                      "user.ann.Office.dan": "backenda!default-4"}
    tool(w, "user", "move", "ann", "backendb!default")
    assert set(places(w, "user.ann").values()) == {"backendb!default"}
    assert [count_of(ann, name) for name in ("Office", "Office/cleo", "Office/dan")] == ["1", "2", "2"]
    roost("mailbox", "check", master(w))


def test_a_tree_on_two_partitions_is_not_renamed_into_itself(w):
    for command in "CREATE Up/a backenda!default", "CREATE Up/a/a/b backenda!default-2":
        must(w.admin, command)
    for name in {"Up", "Up.a.a"} & set(places(w, "Up")):
        must(w.admin, f"SETACL {name.replace('.', '/')} admin lrx")
        must(w.admin, f"DELETE {name.replace('.', '/')}")
    assert "another name first" in w.admin.cmd("RENAME Up/a Up")[1]
    must(w.admin, "RENAME Up/a Aside")
    must(w.admin, "RENAME Aside Up")
    assert places(w, "Up") == {"Up": "backenda!default", "Up.a.b": "backenda!default-2"}


def test_a_folder_that_has_moved_and_is_deleted_can_be_created_on_its_old_server(w):
    for command in "CREATE Team backenda", "XFER Team backendb", "SETACL Team admin lrx", "DELETE Team", "CREATE Team backenda!default":
        must(w.admin, command)
    assert places(w, "Team") == {"Team": "backenda!default"}


def test_a_rename_into_a_tree_that_has_just_moved_names_the_reason(w):
    fill(w.at("fred"), "Present")
    must(w.admin, "CREATE user/eve backenda")
    tool(w, "user", "move", "eve", "backendb")
    assert w.admin.cmd("RENAME user/fred/Present user/eve/Present")[1].startswith("NO [INUSE] the mailbox above the new name has just moved")
    assert count_of(w.at("fred"), "Present") == "1"

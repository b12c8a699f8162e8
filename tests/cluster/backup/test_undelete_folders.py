"""Deleted folders, trees and users are had back from any machine, whichever member is master by then; also where a frontend of the last
release stands before the server."""
import imaplib
import re
import shutil
import subprocess
import time

import pytest

import released
from certificates import place  # noqa: F401
from full_disk import LARGE, Server, use_up
from imap_commands import must
from restoring import World, count_of, fill, master
from roost import FORMAT_LEVEL, PASSWORD, ROOST, status, wait_for


@pytest.fixture(scope="module")
def world():
    w = World()
    yield w
    w.m.stop()


def test_folder_and_tree_come_back_after_a_failover(world):
    w = world
    fred, bob = w.at("fred"), w.at("bob")
    fill(fred, "Work", 3)
    fill(fred, "Work/2026", 2)
    fill(bob, "Work", 1)
    must(fred, "SETACL Work bob lr")
    for c, name in (fred, "Work/2026"), (fred, "Work"), (bob, "Work"):
        must(c, f"DELETE {name}")
    before = master(w)
    before.kill()
    wait_for(lambda: w.m.is_master("backenda2" if before.name == "backenda1" else "backenda1"), "the other one is master")
    before.start()
    shown = w.undelete("user.fred", "--list")
    assert re.search(r"^user\.fred\.Work deleted 20\S+Z messages 3 size \d+ at backenda as DELETED\.user\.fred\.Work\.[0-9A-F]{8}$", shown, re.M), shown
    assert len(shown.splitlines()) == 2
    assert w.undelete("user.fred") == "user.fred.Work is back, with 3 messages\nuser.fred.Work.2026 is back, with 2 messages\n"
    assert w.undelete("user.bob.Work") == "user.bob.Work is back, with 1 messages\n"
    assert (count_of(fred, "Work"), count_of(fred, "Work/2026"), count_of(bob, "Work")) == ("3", "2", "1")
    assert "bob lr" in "".join(must(fred, "GETACL Work"))
    assert "no deleted mailbox" in w.undelete("user.fred.Work", rc=1)
    must(fred, "DELETE Work/2026")
    must(fred, "DELETE Work")


def test_name_that_is_taken_gets_an_end(world):
    w = world
    fred = w.at("fred")
    fill(fred, "Plans", 2)
    must(fred, "DELETE Plans")
    fill(fred, "Plans", 1)
    back = re.fullmatch(r"user\.fred\.Plans is back as user\.fred\.(Plans-deleted-\d{8}T\d{6}Z), with 2 messages\n", w.undelete("user.fred.Plans"))[1]
    assert (count_of(fred, "Plans"), count_of(fred, back)) == ("1", "2")
    must(fred, "DELETE Plans")
    kept = re.search(r"as (DELETED\S+)", w.undelete("user.fred.Plans", "--list"))[1]
    assert w.undelete(kept, "--as", "user.fred.Old.Plans") == "user.fred.Plans is back as user.fred.Old.Plans, with 1 messages\n"
    assert count_of(fred, "Old/Plans") == "1"


def test_shared_folder_that_begins_with_a_star_comes_back(world):
    must(world.admin, 'CREATE "*&AOQ-"')
    must(world.admin, 'DELETE "*&AOQ-"')
    assert world.undelete("&,dUA5A-") == "&,dUA5A- is back, with 0 messages\n"
    must(world.admin, 'SETACL "*&AOQ-" anyone ""')


def test_deleted_user_comes_back(world):
    w = world
    bob = w.at("bob")
    fill(bob, "Box", 2)
    fill(bob, "Box/Sub", 1)
    must(w.admin, "DELETE user/bob")
    second = int(time.time())
    must(w.admin, "CREATE user/bob backenda")  # somebody else of that name, elsewhere
    new = w.at("bob")
    assert not [x for x in must(new, 'LIST "" *') if "Box" in x or "DELETED" in x]
    wait_for(lambda: int(time.time()) > second, "the two INBOXes are kept under different names")
    must(w.admin, "DELETE user/bob")
    shown = w.undelete("user.bob", "--list")
    since = max(re.findall(r"user\.bob deleted (\S+)", shown))
    assert len(re.findall(r"^user\.bob deleted", shown, re.M)) == 2 and since
    first = re.search(r"at backendb as (DELETED\.user\.bob\.[0-9A-F]{8})$", shown, re.M)[1]
    assert w.undelete(first).startswith("user.bob is back")
    assert "user.bob.Box is back, with 2 messages\nuser.bob.Box.Sub is back, with 1 messages\n" in w.undelete("user.bob.Box")
    bob = wait_for(lambda: w.at("bob"), "he logs in")
    assert count_of(bob, "Box") == "2"
    # The user exists, so another person's INBOX becomes a folder, and only if the operator asks for that.
    other = re.search(r"as (DELETED\.user\.bob\.[0-9A-F]{8})$", w.undelete("user.bob", "--list"), re.M)[1]
    assert "earlier user called bob" in w.undelete(other, rc=1)
    assert re.match(r"user\.bob is back as user\.bob\.INBOX-deleted-\d{8}T\d{6}Z, with 0 messages\n", w.undelete(other, "--as", "user.bob"))


def test_new_replica_has_what_is_deleted(world):
    """By a snapshot; and then it is the master."""
    w = world
    fred = w.at("fred")
    fill(fred, "Kept", 5)
    must(fred, "DELETE Kept")
    first = master(w)
    other = w.m.members["backenda2" if first.name == "backenda1" else "backenda1"]
    other.stop()
    wait_for(lambda: len(status(first)["in_sync"].split()) == 1, "it is missed")
    shutil.rmtree(other.values["partition-default"])
    other.start()
    wait_for(lambda: len(status(first)["in_sync"].split()) == 2, "it has all", 60)
    master(w)
    assert subprocess.run([ROOST, "promote", "backenda", other.name, "-C", w.config], capture_output=True, timeout=60).returncode == 0
    wait_for(lambda: w.m.is_master(other.name), "it is master")
    assert w.undelete("user.fred.Kept") == "user.fred.Kept is back, with 5 messages\n"
    assert count_of(fred, "Kept") == "5"


@pytest.mark.real_time
@pytest.mark.older_layout
def test_users_of_an_old_frontend_see_nothing_of_it(request):
    w = World()
    request.addfinalizer(w.m.stop)
    old = released.executable()
    front = w.m.add_frontend(executable=old)
    fred, admin = w.at("fred", front), w.at("admin", front)
    assert "all daemons are upgraded" in w.at("fred").cmd("CREATE New!")[1], "the old frontend could not open it"
    fill(fred, "Gone")
    must(fred, "SETACL Gone anyone lrswipkxtea")
    must(fred, "DELETE Gone")
    kept = re.search(r"as (DELETED\S+)", w.undelete("user.fred.Gone", "--list"))[1].replace(".", "/")
    for c in fred, w.at("bob", front), admin:
        assert not [x for x in must(c, 'LIST "" *') if "DELETED" in x]
    assert fred.cmd(f'SELECT "Shared Folders/{kept}"')[1].startswith("NO")
    assert w.undelete("user.fred.Gone").startswith("user.fred.Gone is back")
    assert count_of(fred, "Gone") == "1"


def test_deleted_folder_makes_room_on_a_full_disk(small_disk):
    """It is kept no longer then, and deleting works all the same."""
    with Server(1, [small_disk("32m")]) as s:
        wait_for(lambda: status(s.m.first)["format_level"] >= FORMAT_LEVEL, "it may keep what is deleted")
        use_up(s, LARGE, 900)
        admin = s.m.raw().login("admin")
        must(admin, "DELETE user/fred")
        must(admin, "CREATE user/fred")
        # Packing may first make room for a few more messages.
        wait_for(lambda: s.takes(LARGE) and not [x for x in must(admin, 'LIST "" DELETED/*') if "DELETED" in x], "the folder has made room", 60)
        admin.close()


@pytest.mark.real_time
def test_it_works_between_machines(place, tmp_path):
    """Where logins need TLS."""
    m, front, address, context = place
    host, port = front.values["imap_listen"].rsplit(":", 1)

    def connect():
        c = imaplib.IMAP4(host, int(port), timeout=20)
        c.starttls(context)
        c.login("admin", PASSWORD)
        return c
    c = wait_for(connect, "the frontend serves")
    wait_for(lambda: c.create("user/fred")[0] == "OK", "there is a master")
    wait_for(lambda: any(re.search(rf" driver\.level\.raised .*level={FORMAT_LEVEL} ", d.text()) for d in m.members.values()), "the level is raised")
    assert c.create("user/fred/Work")[0] == c.delete("user/fred/Work")[0] == "OK"
    config = tmp_path / "admin.conf"
    config.write_text(f"mupdate_server: {address}\nmupdate_port: {m.mupdate_port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n"
                      f"tls_client_ca_file: {m.mupdate.values['tls_client_ca_file']}\n")
    r = subprocess.run([ROOST, "undelete", "user.fred.Work", "-C", config], capture_output=True, text=True, timeout=60)
    assert r.stdout == "user.fred.Work is back, with 0 messages\n", r.stderr
    c.logout()


def test_interrupted_undeletion_is_repeated(world):
    """The master is killed in the middle: in the end all is there once, for the frontend, too."""
    w = world
    before = master(w)
    fred = w.m.raw(before.imap).login("fred")
    names = [f"Tree/{i:03}" for i in range(300)]
    for name in names:
        must(fred, f"CREATE {name}")
    for name in names:
        must(fred, f"DELETE {name}")
    run = subprocess.Popen([ROOST, "undelete", "user.fred.Tree", "-C", w.config], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    first = [run.stdout.readline() for _ in range(20)]
    before.kill()
    rest = run.communicate(timeout=100)[0].splitlines()
    before.start()
    master(w)
    if run.returncode != 0:  # else it was quicker
        assert len(first + rest) < len(names)
        w.undelete("user.fred.Tree")
    c = w.at("fred")
    wait_for(lambda: len([x for x in must(c, 'LIST "" Tree/*') if "NonExistent" not in x]) == len(names), "the frontend knows all")
    assert "no deleted mailbox" in w.undelete("user.fred.Tree", rc=1)

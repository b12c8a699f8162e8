"""A login with '&' or letters beyond ASCII, and the mailbox name that encodes it, are one user."""
import subprocess

import pytest

import released
from imap_commands import must
from local import Lmtp
from roost import FORMAT_LEVEL, PASSWORD, ROOST, Murder, http, wait_for
from tools import tool

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]

USERS = {"müller": "m&APw-ller", "r&d": "r&-d", "jörg": "j&APY-rg", "zoë": "zo&AOs-", "åsa": "&AOU-sa", "noël": "no&AOs-l"}


def try_login(m, user, daemon=None):
    c = m.raw((daemon or m.frontends[0]).imap)
    c.line()
    return c, c.cmd(f"LOGIN {{{len(user.encode())}+}}\r\n{user} {PASSWORD}")[1]


def login(m, user, daemon=None):
    c, end = try_login(m, user, daemon)
    assert end.startswith("OK"), end
    return c


def post(daemon, user):
    c = Lmtp(f"127.0.0.1:{daemon.lmtp}")
    assert c.deliver("s@example.org", [user], b"Subject: one\r\n\r\nx\r\n")[0][0] == 250
    c.close()


def holds(c, box, count):
    return f"(MESSAGES {count})" in "".join(must(c, f'STATUS "{box}" (MESSAGES)'))


def run(m, *words):
    status, text = tool(m, *words)
    assert status == 0, text
    return text


def start_cluster():
    """The released version has stored Léa, Jörg and Åsa under their encoded names, and Zoë under both."""
    m = Murder(users=["bob", "r&-d", "léa", "rené", *USERS], notes_logins=True, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    m.first.executable = released.executable()
    m.start()
    for name in "bob", "l&AOk-a", "j&APY-rg", "&AOU-sa", "zo&AOs-":
        m.create_user(name)
    m.first.stop()
    m.first.values["admins"] = "admin zoë"  # to create her own INBOX
    m.first.start()
    must(wait_for(lambda: m.is_master("backenda1") and login(m, "zoë", m.first), "it serves"), "CREATE INBOX")
    m.first.stop()
    m.first.values["admins"] = "admin"
    m.first.executable = ROOST
    m.first.start()
    wait_for(lambda: all(m.is_master(n) and f'"format_level":{FORMAT_LEVEL}' in http(f"127.0.0.1:{d.admin}", "/status.json")[1].replace(" ", "")
                         for n, d in m.members.items()), "the format level is in force")
    m.add_frontend()
    return m


@pytest.mark.parametrize("user", ["müller", "r&d", "jörg"])
def test_a_user_is_one_from_creation_to_deletion(m, user):
    encoded, admin, utf8 = USERS[user], login(m, "admin"), login(m, "admin")
    must(utf8, "ENABLE UTF8=ACCEPT")
    if user != "jörg":
        must(admin, f"CREATE user/{encoded} backenda")
        assert user + " lrs" in "".join(must(admin, f"GETACL user/{encoded}")).replace('"', "")
    assert "ALREADYEXISTS" in utf8.cmd(f'CREATE "user/{user}"')[1]
    for count, daemon in enumerate([m.first, m.frontends[0]], 1):
        post(daemon, user)
        assert holds(login(m, user, daemon), "INBOX", count)
    assert holds(utf8, "user/" + user, 2)
    own, bob = login(m, user), login(m, "bob")
    must(own, "SETACL INBOX bob lr")
    must(own, "CREATE B&APw-ro")
    assert f"user/{user}/Büro" in "".join(must(utf8, 'LIST "" *'))
    assert "Other Users/" + encoded in "".join(must(bob, 'LIST "" *'))
    assert holds(bob, "Other Users/" + encoded, 2)
    must(bob, f"SETACL INBOX {{{len(user.encode())}+}}\r\n{user} lr")
    assert holds(own, "Other Users/bob", 0)
    shown = run(m, "show", user)
    assert f"user/{user}/Büro" in shown and "INBOX: backenda" in shown and user in run(m, "list")
    must(own, "DELETE B&APw-ro")
    direct = login(m, "admin", m.first)
    kept = must(direct, f'LIST "" "DELETED/user/{encoded}/B&APw-ro/*"')[0].split()[-1]
    must(direct, f"RENAME {kept} user/{encoded}/Back")
    assert holds(login(m, user), "Back", 0)
    run(m, "rename", user, user + "2")
    assert holds(admin, f"user/{encoded}2", 2)
    run(m, "delete", user + "2")
    wait_for(lambda: not must(admin, f'LIST "" "user/{encoded}*"'), "he is gone")


def test_users_move(m):
    must(login(m, "admin"), "CREATE user/ren&AOk- backenda")
    for user in "rené", "léa":
        post(m.first, user)
        run(m, "move", user, "backendb")
        assert holds(login(m, user, m.members["backendb1"]), "INBOX", 1)


def test_an_encoded_name_is_no_login(m):
    assert try_login(m, "r&-d")[1].startswith("NO")


def test_an_encoded_name_is_given_up(m):
    post(m.first, "åsa")
    run(m, "rename", "&AOU-sa", "åsa")
    assert holds(login(m, "åsa", m.first), "INBOX", 1)


def test_both_names_are_stored(m):
    post(m.frontends[0], "zoë")
    admin = login(m, "admin", m.first)
    assert holds(admin, "user/zo&AOs-", 0)
    check = subprocess.run([ROOST, "mailbox", "check", "-C", m.first.config], capture_output=True, text=True, timeout=60, check=False)
    assert "user.zo&AOs-: there is user.zoë, too" in check.stdout
    run(m, "rename", "zo&AOs-", "spare")
    assert holds(admin, "user/spare", 0) and holds(admin, "user/zo&AOs-", 1) and holds(login(m, "zoë"), "INBOX", 1)


def test_a_released_frontend_finds_a_new_inbox(m):
    """At the end: users are not renamed while it is connected."""
    must(login(m, "admin"), "CREATE user/no&AOs-l")
    post(m.frontends[0], "noël")
    assert holds(login(m, "noël", m.add_frontend(executable=released.executable())), "INBOX", 1)

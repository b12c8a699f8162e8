"""A user has one name, whatever capitals it is written with (username_tolower), on a backend and through a frontend; and what was stored under a
name with capitals before is still found."""
import re
import subprocess

from fixtures import at_open_backends, each_role as daemon, murder_for_logins as murder  # noqa: F401
from imap_commands import messages, no, ok
from lmtp_commands import post
from login import WITH_SCRAM, Client, plain
from pop3 import Pop3
from roost import PASSWORD, ROOST, Murder, scram_line, wait_for


def start_cluster(rules):
    """Greta's mailboxes were made by a daemon that took names as they are written. Both of Carl and carl have an account."""
    m = Murder(users=["mia", "Otto", "bob", "Carl", "carl"], limits={"username_tolower": "no", "autocreate": "yes"}, rules=rules).start()
    with open(m.users, "a") as f:
        f.write(scram_line("greta", PASSWORD))
    for user in ("mia", "bob", "Greta", "Carl", "carl"):
        m.create_user(user)
    a = m.raw().login("admin")
    ok(a.cmd("CREATE user/Greta/Work"))
    ok(a.cmd("SETACL user/bob Mia lr"))
    a.close()
    assert m.first.stop() == 0
    del m.first.values["username_tolower"]
    m.first.start()
    wait_for(lambda: m.imap("admin"), "the backend serves").logout()
    m.add_frontend({"autocreate": "yes", **WITH_SCRAM})
    return m


def test_every_mechanism_leads_to_one_inbox(murder, daemon):
    where = "backend" if daemon is murder.first else "frontend"
    post(daemon, "MIA")
    count = messages(murder.raw(daemon.imap).login("mia"))
    assert count > 0 and messages(murder.raw(daemon.imap).login("MiA")) == count
    assert Pop3(daemon.pop3, "mIA").ok("STAT").split()[0] == str(count)
    for result in (lambda c: c.scram("MIA")[0], lambda c: c.login("Mia"), lambda c: c.auth("LOGIN", b"miA", PASSWORD.encode(), initial=False)[0]):
        c = Client(murder, where + "-imap")
        assert result(c) == "ok"
        assert messages(c.raw) == count
        c.close()
    c = murder.raw(daemon.imap)
    ok(c.cmd(f"AUTHENTICATE PLAIN {plain('ADMIN', authzid='Mia')}"))
    assert messages(c) == count
    c.close()


def test_an_account_with_capitals_is_found(murder, daemon):
    c = murder.raw(daemon.imap).login("otto")
    messages(c)
    a = murder.raw(daemon.imap).login("Admin")
    assert ok(a.cmd('LIST "" "user/otto"'))[0].endswith("user/otto") and not any("Otto" in x for x in ok(a.cmd('LIST "" "user/*"')))


def test_rights_and_names_of_others(murder, daemon):
    bob, mia = (murder.raw(daemon.imap).login(u) for u in ("bob", "mia"))
    assert "lr" in ok(mia.cmd('MYRIGHTS "Other Users/BOB"'))[0], "the entry of Mia, made before"
    ok(bob.cmd("SETACL INBOX MIA lrs"))
    entries = ok(bob.cmd("GETACL INBOX"))[0]
    assert len(re.findall("(?i) mia ", entries)) == 1 and re.search("(?i) mia lrs", entries)
    ok(mia.cmd('SELECT "Other Users/Bob"'))
    ok(bob.cmd("DELETEACL INBOX mIa"))
    assert "mia" not in ok(bob.cmd("GETACL INBOX"))[0].lower()
    ok(bob.cmd("SETACL INBOX Mia lr"))
    a = murder.raw(daemon.imap).login("admin")
    ok(a.cmd("SETQUOTA user/Mia (STORAGE 90000)"))
    assert "90000" in "".join(ok(mia.cmd("GETQUOTAROOT INBOX")))
    assert no(a.cmd("CREATE user/BOB")[1])
    assert ok(a.cmd('LIST "" user/BOB'))[0].endswith("user/bob") and ok(mia.cmd('LIST "" "Other Users/BOB"'))[0].endswith('Other Users/bob"')


def test_urls_name_users(murder, daemon):
    post(daemon, "mia")
    mia = murder.raw(daemon.imap).login("Mia")
    uid = re.search(r"UID (\d+)", "".join(ok(mia.cmd("EXAMINE INBOX")) + ok(mia.cmd("UID FETCH * UID")))).group(1)
    url = ok(mia.cmd(f'GENURLAUTH "imap://MIA@localhost/INBOX/;UID={uid};URLAUTH=user+BOB" INTERNAL'))[0].split()[-1].strip('"')
    answer = ok(murder.raw(daemon.imap).login("bob").cmd(f'URLFETCH "{url}"'))
    assert "Subject: one" in "".join(answer)


def test_what_was_stored_with_capitals_is_found(murder, daemon):
    counts = []
    for name in ("greta", "Greta", "GRETA"):
        post(daemon, name)
        c = murder.raw(daemon.imap).login(name)
        counts.append(messages(c))
        assert any(x.endswith("Work") for x in ok(c.cmd('LIST "" "*"')))
        c.close()
    assert counts == list(range(counts[0], counts[0] + 3)), "one INBOX has all of them"
    a = murder.raw(daemon.imap).login("admin")
    assert len([x for x in ok(a.cmd('LIST "" "user/%"')) if "greta" in x.lower()]) == 1
    a.close()


def test_two_accounts_are_two_people(murder, daemon):
    one, other = (murder.raw(daemon.imap).login(u) for u in ("Carl", "carl"))
    before = messages(other)
    post(daemon, "Carl")
    assert messages(one) > 0 and messages(other) == before
    ok(murder.raw(daemon.imap).login("bob").cmd("SETACL INBOX Carl lr"))
    assert no(other.cmd('SELECT "Other Users/bob"')[1])
    ok(one.cmd('SELECT "Other Users/bob"'))
    assert murder.raw(daemon.imap).cmd(f"LOGIN CARL {PASSWORD}")[1].startswith("NO")
    assert re.search("auth.users.alike .*such_as=carl", daemon.text())


def tool(murder, *words, text=""):
    return subprocess.run([ROOST, *words, "-C", murder.first.config], input=text, capture_output=True, text=True, timeout=60)


@at_open_backends
def test_tools(murder):
    r = tool(murder, "user", "add", "Fritz", text=PASSWORD + "\n")
    assert r.returncode == 0, r.stderr
    with open(murder.users) as f:
        assert "\nfritz:" in f.read()
    assert tool(murder, "user", "add", "FRITZ", text=PASSWORD + "\n").returncode != 0, "there is one"
    assert tool(murder, "user", "passwd", "OTTO", text=PASSWORD + "\n").returncode == 0
    with open(murder.users) as f:
        assert len(re.findall("(?im)^otto:", f.read())) == 1
    assert tool(murder, "user", "del", "Fritz").returncode == 0
    assert tool(murder, "mailbox", "find", "user.MIA").stdout.startswith("user.mia\t")
    r = tool(murder, "mailbox", "check")
    assert "user.Carl: there is user.carl, too" in r.stdout, r.stdout + r.stderr


def test_an_old_name_is_given_up(murder):
    """At the end: an administrator renames what has capitals."""
    a = murder.raw(murder.frontends[0].imap).login("admin")
    ok(a.cmd("RENAME user/Greta user/greta"))
    listed = [x for x in ok(a.cmd('LIST "" "user/*"')) if "greta" in x.lower()]
    assert len(listed) == 2 and not any("Greta" in x for x in listed)
    c = murder.raw(murder.frontends[0].imap).login("Greta")
    assert messages(c) > 0

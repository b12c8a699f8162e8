"""Until a user's switch, the old server decides about their login, and the status names mail that they cannot see."""
import contextlib
import itertools
import shutil
import smtplib
import time

import pytest

from imap_source import SECRET, Folder, Source, mail
from login import Client
from roost import Murder, wait_for
from watched import problems

NUMBERS = itertools.count()
HASH, WORD = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW", "U*U"


def start_cluster():
    m = Murder(users=(), backends={"backenda": ["backenda1", "backenda2"]}, site=True).start()
    m.front = m.add_frontend({"privileged_accounts": "backenda"})
    m.wait_master()
    return m


class Move:
    """An old server with the users of a passwd-file."""

    def __init__(self, m, path):
        self.m, self.path, self.old, self.suffix = m, path, Source(), str(next(NUMBERS))
        (path / "secret").write_text(SECRET)

    def names(self, text):
        return [name + self.suffix for name in text.split()]

    def logins(self, lines, *options, end="\n", status=0):
        (self.path / "passwd").write_text("\n".join(f"{name}:{line.replace('HASH', HASH)}" for name, line in lines.items()) + end)
        return self.m.json("user", "import-logins", self.path / "passwd", *options, status=status)

    def copy(self, name, *options, status=0):
        self.old.users.setdefault(name, {"INBOX": Folder({1: "old"}), "Work": Folder({1: "work"}, validity=78)})
        return self.m.roost("import", self.old.url, name, "--no-tls", "--no-sieve", "--master", "boss", "--password-file", self.path / "secret",
                            "--state", self.path / "state", *options, status=status)

    def logs_in(self, name, password=WORD, protocol="imap"):
        with contextlib.closing(Client(self.m, protocol, port=getattr(self.m.front, protocol))) as c:
            return c.login(name, password) == "ok"

    def disabled(self):
        return [user["name"] for user in self.m.json("user", "blocked")["users"] if user["name"].endswith(self.suffix)]

    def deliver(self, address):
        with smtplib.LMTP("127.0.0.1", self.m.front.lmtp, timeout=60) as lmtp:
            lmtp.sendmail("sender@example.net", [address], mail("new"))

    def wait_until_named(self, *names):
        def named():
            return sorted(problems(self.m.front).get(("mail_hidden", "backenda"), "").rpartition(": ")[2].replace(",", "").split())
        wait_for(lambda: named() == list(names), f"the status names exactly {names}")


@pytest.fixture
def move(m, tmp_path):
    with contextlib.closing((result := Move(m, tmp_path)).old):
        yield result


def test_the_sources_lock_holds_until_it_is_lifted(move, m):
    ann, bob = move.names("ann bob")
    move.logins({ann: "HASH", bob: "HASH"})
    move.copy(ann)
    phone = m.json("user", "app-password", "add", ann, "phone")["password"]
    assert move.logs_in(ann) and move.logs_in(ann, phone)
    assert move.logins({ann: "!HASH", bob: "HASH"})["disabled"] == 1
    assert not move.logs_in(ann) and not move.logs_in(ann, phone, "pop3") and move.logs_in(bob)
    move.old.users[ann]["INBOX"].bodies[2] = mail("later")
    assert "1 copied" in move.copy(ann)
    assert [note["result"] for note in move.logins({ann: "HASH", bob: "HASH"})["notes"]] == ["enabled"]
    assert move.logs_in(ann)
    move.logins({ann: "HASH::::::nologin", bob: "HASH"})
    assert "pauses their forwarding" in move.copy(ann, "--switch")
    move.deliver(ann)
    assert [note["result"] for note in move.logins({ann: "HASH", bob: "HASH"})["notes"]] == ["stays_disabled"]
    m.roost("user", "enable", ann)
    assert [note["result"] for note in move.logins({ann: "*", bob: "HASH"})["notes"]] == ["stays_enabled"]
    assert move.logs_in(ann)


def test_each_form_of_a_lock(move):
    locks = ["*", "!", "!!", "*LK*HASH", "{CRYPT}!HASH", "!{BLF-CRYPT}HASH", "HASH::::::nologin=y", "HASH::::::fail", "HASH::::::allow_nets=::1 nologin",
             "HASH:19000:0:99999:7::19001:", "HASH:19000:0:30:7:5::", "HASH"]
    others = ["HASH", "{PLAIN}!important", "HASH:19000:0:99999:7::99999:", "HASH:1000:1000::/home/x::", "HASH:5000:5000:::::", "HASH::::::userdb_fail=1"]
    names = move.names(" ".join(f"u{n:02}x" for n in range(len(locks + others))))
    (move.path / "deny").write_text(names[len(locks) - 1] + "\n")
    move.logins(dict(zip(names, locks + others)), "--deny", move.path / "deny")
    assert move.disabled() == names[:len(locks)]
    move.logins(dict.fromkeys(names, "HASH"))
    assert move.disabled() == [] and move.logs_in(names[0])
    assert move.logins({"daemon": "*:19000:0:99999:7:::", "mysql1": "*" + "A" * 40}, status=1)["failed"] == 2


def test_an_administrators_lock_outlasts_the_sources(move, m):
    names = before, after, stolen = move.names("ann bob eve")
    move.logins(dict.fromkeys(names, "HASH"))
    m.roost("user", "disable", before)
    move.logins(dict.fromkeys(names, "!HASH"))
    m.roost("user", "disable", after)
    m.roost("user", "lock", stolen)
    move.logins(dict.fromkeys(names, "HASH"))
    assert move.disabled() == names


def test_a_removed_line_disables_unless_the_file_seems_incomplete(move, m):
    def missing(names, *options, **how):
        return {user["user"]: user["disabled"] for user in move.logins(dict.fromkeys(names, "HASH"), *options, **how)["missing"]}

    names = move.names("a b c d e f g")
    assert missing(names) == {}
    m.roost("user", "switch", names[6])
    assert missing(names[:2]) == dict.fromkeys(names[2:6], False)
    assert missing(names[:5], end="") == {names[5]: False}
    assert missing([]) == dict.fromkeys(names[:6], False) and move.disabled() == []
    assert missing(names[:5]) == {names[5]: True} and not move.logs_in(names[5])
    assert missing(names) == {} and move.logs_in(names[5])
    assert move.logins({**dict.fromkeys(names, "HASH"), names[0]: "$6$cut"}, status=1)["missing"] == [{"user": names[0], "disabled": False}]
    (move.path / "other").write_text(f"other:{HASH}\n")
    assert m.json("user", "import-logins", move.path / "other", "--allow-removals")["missing"] == []
    assert missing(names[:1], "--allow-removals") == dict.fromkeys(names[1:6], True)


def test_a_renamed_user_does_not_count_as_removed(move, m):
    ann, bob, robert = move.names("ann bob robert")
    move.logins({ann: "HASH", bob: "HASH"})
    move.copy(bob)
    m.roost("user", "rename", bob, robert)
    assert move.logins({ann: "HASH"})["missing"] == [] and move.logs_in(robert)


def test_the_status_names_users_with_hidden_mail(move, m, tmp_path):
    ann, bob, eve, kim = move.names("ann bob eve kim")
    move.logins(dict.fromkeys((ann, bob, eve, kim), "HASH"))
    (tmp_path / "mail/cur").mkdir(parents=True)
    (tmp_path / "mail/cur/1:2,").write_bytes(mail("file"))
    m.roost("import", kim, "--maildir", tmp_path / "mail", "--state", tmp_path / "state")
    for name in ann, bob, eve:
        move.copy(name)
    with m.imap(bob, WORD, m.front) as c:
        assert c.setacl("Work", "anyone", "p")[0] == "OK"
    for address in kim, ann, bob + "+Work":
        move.deliver(address)
    move.wait_until_named(ann, bob)

    master = m.master()
    master.kill()
    wait_for(m.master, "the replica takes over")
    move.old.users[bob]["Work"].bodies[2] = mail("imported later")
    move.copy(bob)
    with m.imap(bob, WORD, m.front, "Work") as c:
        assert c.store(c.search(None, "SUBJECT", "new")[1][0].decode(), "+FLAGS", r"\Deleted")[0] == c.expunge()[0] == "OK"
    move.wait_until_named(ann)
    master.start()
    m.wait_master()
    move.copy(ann, "--switch")
    move.wait_until_named()

    assert "has gone back without some mail" in move.copy(ann, "--switch-back")
    move.deliver(eve)
    move.wait_until_named(ann, eve)
    m.roost("user", "switch", "--all")
    move.wait_until_named()


def test_mail_that_is_imported_as_it_arrives_is_not_hidden(move, m, monkeypatch):
    names = ann, bob, eve = move.names("ann bob eve")
    move.logins(dict.fromkeys(names, "HASH"))
    m.create_account("own" + move.suffix)
    for name in names:
        move.copy(name)
    move.copy(eve, "--switch")
    move.deliver(ann)
    move.wait_until_named(ann)
    move.old.users[ann]["INBOX"].bodies[2] = mail("just arrived")
    monkeypatch.setattr("imap_source.DATE", time.strftime("%d-%b-%Y %H:%M:%S +0000", time.gmtime()))
    assert "1 copied" in move.copy(ann)
    with m.imap(ann, WORD, m.front, "INBOX") as c:
        assert c.store(c.search(None, "SUBJECT", "new")[1][0].decode(), "+FLAGS", r"\Deleted")[0] == c.expunge()[0] == "OK"
    move.deliver(bob)
    move.wait_until_named(bob)
    assert [user["name"] for user in m.json("user", "list", "--hidden-mail")["users"]] == [bob]
    assert [user["name"] for user in m.json("user", "list", "--unswitched")["users"] if user["name"] in names] == [ann, bob]
    assert [m.json("user", "show", name)["switched"] for name in (ann, eve, "own" + move.suffix)] == [False, True, None]
    assert "imported: not switched yet" in m.roost("user", "show", ann)
    m.roost("user", "switch", "--all")
    move.wait_until_named()


def test_a_user_who_could_not_log_in_is_not_switched(move, m):
    ann, bob, eve = move.names("ann bob eve")
    assert "FAILED: has no password in Roost" in move.copy(ann, "--switch", status=1)
    move.logins({ann: "HASH"})
    assert "is switched" in move.copy(ann, "--switch")
    assert "is switched" in move.copy(bob, "--switch", "--force")
    other = m.add_frontend({"sasl_pwcheck_method": "saslauthd", "sasl_saslauthd_path": m.dir + "/mux"})
    move.copy(eve)
    wait_for(lambda: "unless LDAP" in move.copy(eve, "--check"), f"{other.name} has published its sources")
    assert "is switched" in move.copy(eve, "--switch")


def results(report):
    return [note["result"] for note in report["notes"]]


@pytest.mark.parametrize("how", ["switched", "unswitched", "purged"])
def test_the_next_user_of_a_name_gets_nothing_of_the_leavers(move, m, how):
    [bob] = move.names("bob")
    move.logins({bob: "HASH"})
    move.copy(bob, *["--switch"] * (how != "unswitched"))
    m.roost("user", "delete", bob, *["--purge"] * (how == "purged"))
    m.roost("user", "create", bob, "--no-password")
    assert results(move.logins({bob: "HASH"})) == ["other_account"] and not move.logs_in(bob)
    assert "another account has the name" in move.copy(bob, "--check", status=1)
    assert f"--accept-user {bob}" in move.copy(bob, status=1).replace("'", "")
    (move.path / "virtual").write_text(f"{bob} home@far.example\n")
    assert "another account has the name" in m.roost("import-site", "--virtual", move.path / "virtual", status=1)
    shutil.rmtree(move.path / "state")
    assert "another account has the name" in move.copy(bob, status=1)
    assert "2 copied" in move.copy(bob, "--accept-user", bob)
    assert move.logins({bob: "HASH"})["imported"] == 1 and "0 copied" in move.copy(bob)
    m.roost("import-site", "--virtual", move.path / "virtual")


def test_the_deletion_of_a_switched_user_holds(move, m):
    [cy] = move.names("cy")
    move.logins({cy: "HASH"})
    move.copy(cy, "--switch")
    m.roost("user", "delete", cy)
    assert results(move.logins({cy: "HASH"})) == ["deleted"] and not move.logs_in(cy)
    assert "was deleted in Roost" in move.copy(cy, status=1)
    assert move.logins({cy: "HASH"}, "--accept-user", cy)["imported"] == 1
    assert "2 copied" in move.copy(cy) and move.logs_in(cy)


def test_an_unswitched_user_can_start_afresh(move, m):
    [ann] = move.names("ann")
    move.logins({ann: "HASH"})
    move.copy(ann)
    m.roost("user", "delete", ann)
    assert results(move.logins({ann: "HASH"})) == ["imported_again"] and "2 copied" in move.copy(ann)
    m.roost("user", "delete", ann)
    assert "2 copied" in move.copy(ann) and move.logins({ann: "HASH"})["imported"] == 1


@pytest.mark.parametrize("last_line", ["HASH", "!HASH"])
def test_a_line_that_returns_with_another_password_is_held_back(move, m, last_line):
    ann, same, other = move.names("ann same other")
    move.logins(dict.fromkeys((ann, same, other), "HASH"))
    move.copy(other)
    move.logins({ann: "HASH", same: last_line, other: last_line})
    move.logins({ann: "HASH"})
    lines = dict.fromkeys((ann, same, other), "{PLAIN}the next one")
    assert results(move.logins(lines)) == ["updated", "returned", "returned"]
    assert results(move.logins(lines)) == ["returned", "returned"]
    assert move.disabled() == [other, same] and "may be another person's" in move.copy(other, status=1)
    m.roost("user", "delete", other)
    assert results(move.logins(lines, "--accept-user", same)) == ["enabled", "updated", "imported_again"]
    move.old.users[other] = {"INBOX": Folder({}, validity=90)}
    move.copy(other)
    with m.imap(other, "the next one", m.front, "INBOX") as c:
        assert c.search(None, "ALL")[1] == [b""] and move.logs_in(same, "the next one")


def test_the_switch_names_a_password_that_was_set_in_roost(move, m):
    fred, ann = move.names("fred ann")
    m.create_account(fred)
    assert results(move.logins({fred: "HASH", ann: "HASH"})) == ["set_in_roost"]
    assert "may fail after the switch" in move.copy(fred, "--switch")
    assert "may fail" not in move.copy(ann, "--switch")


def test_an_imported_user_can_be_renamed_to_a_leavers_name(move, m):
    bob, robert = move.names("bob robert")
    move.logins({bob: "{PLAIN}the leaver's", robert: "HASH"})
    move.copy(bob, "--switch")
    move.copy(robert)
    m.roost("user", "delete", bob)
    m.roost("user", "rename", robert, bob)
    assert "another account has the name" in move.copy(bob, status=1)
    assert results(move.logins({robert: "HASH"}, "--rename", f"{robert}={bob}")) == []
    (move.path / "users").write_text(f"{robert} {bob}\n")
    assert "0 copied" in move.copy("--users=" + str(move.path / "users"))
    assert "another account has the name" in move.copy(bob, status=1)


def test_an_empty_password_is_named(move):
    assert "the password is empty" in move.logins({"empty": ":1000:1000"}, status=1)["problems"][0]["why"]

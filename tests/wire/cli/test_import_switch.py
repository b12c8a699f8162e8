"""`roost import` before and after a user's switch: the gap of UIDs, sources that lose their mail, and the check."""
import re
import shutil
import smtplib

import pytest

from imap_source import SECRET, Folder, Source, mail
from importing import Importer, decisions_of, write_cli_conf
from roost import Murder


@pytest.fixture(scope="module")
def cluster():
    m = Murder(limits={"maxmessagesize": "1M", "autocreate": "yes"}, site=False).start()
    write_cli_conf(m)
    yield m
    m.stop()


class Move(Importer):
    """A user with three messages in the INBOX and two in Sent Items."""

    def __init__(self, cluster, path):
        super().__init__(cluster, path)
        self.old = Source()
        self.old.capabilities = "ACL QUOTA"
        self.inbox, self.sent = self.old.inbox, Folder({1: "x", 2: "y"}, r"\Sent", 78)
        self.inbox.bodies, self.inbox.flags = {1: mail("a"), 2: mail("b"), 5: mail("c")}, {1: r"\Seen"}
        self.old.folders["Sent Items"] = self.sent
        (path / "secret").write_text(SECRET)
        self.login = [self.old.url, "--no-tls", "--no-sieve", "--master", "boss", "--password-file", path / "secret"]

    def copy(self, *words, **how):
        self.old.fetched.clear()
        return self.run(self.login[0], self.user, *self.login[1:], *words, **how)

    def differences(self):
        return sorted(line.removeprefix(self.user + ": ") for line in self.copy("--check", status=1).splitlines() if "DIFFERS: " in line)

    def deliver(self, subject):
        with smtplib.LMTP("127.0.0.1", self.cluster.first.lmtp, timeout=60) as lmtp:
            lmtp.sendmail("sender@example.net", [self.user], mail(subject))

    def do(self, *commands):
        """Run IMAP commands as the user. A first word that is not a command names the folder to select."""
        with self.client() as c:
            for command in commands:
                assert (c.select(command) if command.startswith('"') else c.xatom(*command.split(" ", 1)))[0] == "OK", command


@pytest.fixture
def move(cluster, tmp_path):
    m = Move(cluster, tmp_path)
    yield m
    m.old.close()


@pytest.mark.parametrize("way", ["delivery", "append", "copy"])
def test_a_uid_never_means_two_messages(move, way):
    move.copy()
    move.inbox.bodies[6] = mail("d")
    assert "0 with new UIDs" in move.copy()
    if way == "delivery":
        move.deliver("x")
    elif way == "append":
        move.client().append("INBOX", None, None, mail("x"))
    else:
        move.do('"Sent Items"', "UID COPY 1 INBOX")
    move.inbox.bodies[7] = mail("advertisement")
    assert "1 with new UIDs" in move.copy()
    assert move.flags() == {1: r"a \Seen", 2: "b", 5: "c", 6: "d", 1000006: "x", 1000007: "advertisement"}
    assert "0 different" in move.copy("--check")


def test_the_gap_grows_with_the_source(move):
    move.copy()
    move.inbox.bodies[900000] = mail("d")
    move.copy()
    move.deliver("own")
    assert list(move.flags())[-2:] == [900000, 1900001]


def test_the_sources_uids_win_over_a_test_message(move):
    assert move.client("admin").create(f"user/{move.user}")[0] == "OK"
    move.deliver("test")
    move.inbox.bodies |= {uid: mail(uid) for uid in range(10, 260)}
    assert "1 with new UIDs" in move.copy()
    found = move.flags()
    assert b"UIDVALIDITY 77" in move.client().status("INBOX", "(UIDVALIDITY)")[1][0]
    assert (found[2], found[259], len(found)) == ("b", "259", 254) and 1 not in found
    assert sorted(text for uid, text in found.items() if uid > 1000000) == [r"a \Seen", "test"]
    assert "0 copied" in move.copy() and "0 different" in move.copy("--check")


def test_after_the_switch_a_run_only_adds(move):
    assert "is switched" in move.copy("--switch")
    move.do('"INBOX"', r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2", 'UNSUBSCRIBE "Sent Items"')
    del move.inbox.bodies[5], move.old.folders["Sent Items"]
    move.inbox.bodies[9], move.inbox.flags[1], move.inbox.acl, move.old.quota = mail("stray"), r"\Flagged", "bob lr", "STORAGE 1 9"
    move.old.folders["Late"] = Folder({4: "l"})
    assert "UID 9: it is not in Roost, and the state does not list it" in move.copy("--check", status=1)
    for options in (), ("--mirror",):
        move.copy(*options)
        assert move.flags() == {1: r"a \Seen", 5: "c", 9: "stray"} and move.flags("Sent Items") == {1: "x", 2: "y"}
    assert move.flags("Late") == {4: "l"} and move.folders("lsub") == {"INBOX", "Late"}
    assert b"bob" not in move.client().getacl("INBOX")[1][0] and " 5000 " in str(move.client().getquotaroot("INBOX"))
    assert "changed since the switch: UID 2 is missing in Roost" in move.copy("--check")
    shutil.rmtree(move.state)
    move.inbox.bodies = {}
    move.copy()
    assert len(move.flags()) == 3 and b"bob" not in move.client().getacl("INBOX")[1][0]


def test_a_user_is_switched_only_if_complete_and_can_go_back(move):
    move.inbox.quirks = {2: "refused"}
    assert f"incomplete, and not switched: {move.user}" in move.copy("--switch", status=1)
    assert "is switched" in move.copy("--switch", "--force", status=1)
    move.inbox.quirks = {}
    move.copy()
    move.deliver("own")
    move.inbox.bodies = move.bodies()  # as after a synchronization with Roost
    assert "0 copied" in move.copy("--switch-back")
    del move.inbox.bodies[5]
    later = max(move.inbox.bodies) + 1
    move.inbox.bodies[later] = mail(later)
    assert "1 copied (0.0 MB), 0 with new UIDs, 0 with changed flags, 1 removed" in move.copy()
    move.deliver("again")
    assert max(move.flags()) > max(move.inbox.bodies) + 500000


def test_an_emptied_source_removes_nothing(move):
    move.copy()
    before, move.inbox.bodies, move.sent.bodies = move.inbox.bodies, {}, {}
    assert "INBOX: FAILED: the source has lost all 3" in move.copy(status=1)
    for uid in range(10, 18):  # mail that arrives there later proves nothing
        move.inbox.bodies[uid] = mail(uid)
        move.copy(status=1)
    assert len(move.flags()) == 11 and len(move.flags("Sent Items")) == 2
    move.inbox.bodies |= before
    assert re.findall(r"(\w+): FAILED", move.copy(status=1)) == ["Items"]
    move.sent.bodies = {2: mail("y")}
    assert "0 copied (0.0 MB), 0 with new UIDs, 0 with changed flags, 1 removed" in move.copy()


def test_new_mail_and_views_do_not_hide_an_emptied_source(move):
    move.old.folders["All"] = everything = Folder({1: "a", 2: "archived"}, r"\All")
    move.copy()
    move.inbox.bodies, move.sent.bodies, everything.bodies = {uid: mail(uid) for uid in range(10, 20)}, {}, {}
    assert re.findall(r"(\w+): FAILED", move.copy(status=1)) == ["INBOX", "Items", "All"]
    assert [len(move.flags(name)) for name in ("INBOX", "Sent Items", "All")] == [13, 2, 1]


def test_a_folder_that_returns_after_the_switch_doubles_nothing(move):
    move.copy("--switch")
    move.do('"Sent Items"', "UID MOVE 1 INBOX")
    del move.old.folders["Sent Items"]
    move.copy()
    move.old.folders["Sent Items"] = move.sent
    assert "0 copied" in move.copy()


def test_a_folder_that_is_made_again_inherits_no_rights(move):
    move.inbox.acl = "bob lr"
    move.copy()
    move.do('DELETE "Sent Items"')
    move.sent.bodies[3] = mail("private")
    move.copy()
    assert move.flags("Sent Items") == {1: "private"} and b"bob" not in move.client().getacl('"Sent Items"')[1][0]


def test_the_rights_of_anonymous_do_not_pass_to_anyone(move):
    move.inbox.acl = "anonymous lr"
    assert "the rights of anonymous are left out" in move.copy("--switch")
    assert b"anyone" not in move.client().getacl("INBOX")[1][0]


def test_the_gap_survives_renames(move):
    move.copy()
    move.do('RENAME "Sent Items" Out', "RENAME INBOX Old", '"Old"', "UID COPY 1 Out")
    move.deliver("own")
    assert max(move.flags("Out")) == 1000003
    status = move.client().status("INBOX", "(UIDVALIDITY)")[1][0]
    assert list(move.flags()) == [1000006] and b"UIDVALIDITY 77" in status


def test_mail_that_both_sides_have_lost_is_no_difference(move, tmp_path):
    file = tmp_path / "Maildir/cur/1:2,"
    file.parent.mkdir(parents=True)
    file.write_bytes(mail("a"))
    words = "--maildir", tmp_path / "Maildir", move.user
    move.run(*words)
    file.unlink()
    move.do('"INBOX"', r"STORE 1 +FLAGS (\Deleted)", "UID EXPUNGE 1:*")
    assert "is switched" in move.run(*words, "--switch")


def test_a_source_that_lists_nothing_removes_nothing(move):
    move.old.folders["Work"] = Folder({1: "w"})
    move.copy()
    folders = dict(move.old.folders)
    for left, reason in ({}, "lists no folders"), ({"INBOX": move.inbox}, "Work: FAILED: the source has lost all 1"):
        move.old.folders = left
        assert reason in move.copy(status=1)
        assert move.folders() == move.folders("lsub") == set(folders)
    move.old.folders = folders
    assert "0 copied" in move.copy()


def test_a_user_may_empty_a_folder(move):
    move.old.folders["Bin"] = trash = Folder({1: "t"}, r"\Trash")
    move.copy()
    move.sent.bodies = {}
    out = move.copy()
    assert "2 removed" in out and "Sent Items: the source has lost all 2 imported messages, and they are removed here" in decisions_of(out)[0]
    move.deliver("own")
    trash.bodies = {}
    out = move.copy()
    assert "1 removed" in out and not decisions_of(out)
    move.old.folders["Archive"], move.inbox.bodies = Folder({1: "a", 2: "b", 3: "c"}), {}
    assert "3 removed" in move.copy()
    move.old.folders["Archive"].bodies = {}
    move.copy(status=1)
    assert "3 removed" in move.copy("--mirror") and "0 failed" in move.copy()


def test_the_operator_confirms_an_emptied_folder(move):
    move.old.folders["Old"] = Folder({uid: uid for uid in range(1, 23)})
    move.copy()
    move.deliver("own")
    move.sent.bodies = {}
    del move.old.folders["Old"]
    out = move.copy("--switch", status=1)
    assert "--emptied 'Sent Items'" in out and "--emptied 'Old'" in out
    assert "2 removed" in move.copy("--emptied", "Sent Items", status=1) and len(move.flags("Old")) == 22
    assert "is switched" in move.copy("--emptied", "Old", "--switch")
    assert move.folders() == {"INBOX", "Sent Items"} and move.flags("Sent Items") == {} and len(move.flags()) == 4


def test_the_operator_confirms_an_emptied_maildir(move, tmp_path):
    for name in "cur/1:2,", ".Work/cur/2:2,":
        (tmp_path / "Maildir" / name).parent.mkdir(parents=True)
        (tmp_path / "Maildir" / name).write_bytes(mail("a"))
    words = "--maildir", tmp_path / "Maildir", move.user
    move.run(*words)
    (tmp_path / "Maildir/.Work/cur/2:2,").unlink()
    assert "--emptied 'Work'" in decisions_of(move.run(*words))[0]
    assert not decisions_of(move.run(*words, "--emptied", "Work")) and move.flags("Work") == {}


def test_a_lost_state_brings_back_nothing_after_the_switch(move):
    move.old.folders["Work"] = Folder({1: "w"})
    move.copy("--switch")
    move.do('"INBOX"', r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2", "DELETE Work")
    shutil.rmtree(move.state)
    assert re.findall(r"(\w+): FAILED: the user is switched.*: 1\. .*--recopy", move.copy(status=1)) == ["INBOX", "Work"]
    move.inbox.bodies[9] = mail("late")
    move.copy(status=1)
    assert set(move.flags()) == {1, 5, 9} and move.folders() == {"INBOX", "Sent Items"}
    assert "2 copied" in move.copy("--recopy") and "0 copied" in move.copy()


def test_a_new_uidvalidity_brings_back_nothing_after_the_switch(move):
    move.copy("--switch")
    move.do('"INBOX"', r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2")
    move.inbox.validity, move.sent.validity, move.sent.bodies[3] = 90, 91, mail("late")
    for _ in range(2):
        assert re.findall(r"(\w+): FAILED", move.copy(status=1)) == ["INBOX"]
    assert len(move.flags()) == 2 and len(move.flags("Sent Items")) == 3


def test_mail_that_may_have_returned_is_named(move, tmp_path):
    move.copy()
    move.do('"INBOX"', r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2")
    shutil.rmtree(move.state)
    assert "the state has no earlier run from this source" in decisions_of(move.copy("--switch"))[0]
    (tmp_path / "archive").write_bytes(b"From a Thu Jan  1 00:00:00 2015\n" + mail("old"))
    out = move.run("--mbox", tmp_path / "archive", "--folder", "Archive", move.user)
    assert "1 copied" in out and not decisions_of(out)


def test_a_rename_that_the_state_misses_is_named(move):
    move.copy()
    move.cluster.roost("user", "rename", move.user, move.user + "new")
    shutil.rmtree(move.state)
    assert f"was already imported as {move.user}new" in decisions_of(move.copy("--check", status=1))[0]


def test_the_report_changes_nothing(move):
    move.old.prefix, move.old.separator, move.old.quota = "INBOX.", ".", "STORAGE 1 1000"
    move.old.folders = {"INBOX": move.inbox, "INBOX.Work.a/b": Folder({1: "w"})}
    move.inbox.acl, move.inbox.bodies[7] = "bob lr", mail("big") + b"x" * 2000000
    said = move.copy("--check", status=1)
    for text in ("is not in Roost yet", "5 checked (2.0 MB)", "is called Work/a_b here", "`altnamespace: no`", "`unixhierarchysep: no`",
                 "switched together with: bob", "would be over quota in Roost, with 1953 of 1000 KiB", "UID 7: it has 2000"):
        assert text in said
    assert move.old.fetched == [] and not move.state.exists()
    assert move.client("admin").list('""', f"user/{move.user}*")[1] == [None]


def test_a_user_who_arrives_over_quota_is_named(move):
    move.old.quota, move.inbox.bodies[7] = "STORAGE 1 3", mail("big") + b"x" * 5000
    assert "is over quota in Roost, with 5 of 3 KiB" in move.copy()
    assert move.client("admin").setquota(f"user/{move.user}", "(STORAGE 100)")[0] == "OK"
    said = move.copy("--mirror", "--switch") + move.copy("--switch-back") + move.copy()
    assert "over quota" not in said and "warning: has no password in Roost" in said


def test_a_small_folder_is_not_emptied_once_roost_has_received_mail(move):
    move.old.folders["Notes"] = notes = Folder({1: "n"})
    move.copy()
    move.deliver("only here")
    notes.bodies = {}
    assert "Notes: FAILED: the source has lost all 1" in move.copy(status=1) and len(move.flags("Notes")) == 1


def test_a_large_folder_is_not_emptied_without_mirror(move):
    move.inbox.bodies = {uid: mail(uid) for uid in range(1, 22)}
    move.copy()
    move.inbox.bodies = {}
    assert "has lost all 21" in move.copy(status=1) and len(move.flags()) == 21


def test_the_check_names_each_change_and_mirror_undoes_it(move):
    move.inbox.acl, move.old.folders["Empty"] = "bob lr", Folder()
    move.copy()
    assert "5 checked (0.0 MB), 0 different" in move.copy("--check") and move.old.fetched == []
    for commands, difference in [
        (['"INBOX"', r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2"], "INBOX: DIFFERS: UID 2 is missing in Roost"),
        (['"INBOX"', r"UID STORE 1 FLAGS (mine)"], r"INBOX: DIFFERS: UID 1 has the flags (\Seen) at the source, and (mine) in Roost"),
        (["DELETE Empty"], "Empty: DIFFERS: the folder is missing in Roost"),
        (['DELETE "Sent Items"'], "Sent Items: DIFFERS: the folder is missing in Roost"),
        (["UNSUBSCRIBE Empty"], "Empty: DIFFERS: subscription: yes at the source, none in Roost"),
        (['SETMETADATA "Sent Items" (/private/specialuse NIL)'], r"Sent Items: DIFFERS: special use: \Sent at the source, none in Roost"),
        (["DELETEACL INBOX bob"], "INBOX: DIFFERS: rights of bob: lr at the source, none in Roost"),
        (["SETACL Empty anyone lr"], "Empty: DIFFERS: rights of anyone: none at the source, lr in Roost"),
    ]:
        move.do(*commands)
        move.copy()
        assert move.differences() == [difference]
        assert "not switched" in move.copy("--switch", status=1)
        move.copy("--mirror")
        move.copy("--check")
    assert move.client("admin").setquota(f"user/{move.user}", "(STORAGE 7 ANNOTATION-STORAGE 99)")[0] == "OK"
    assert move.differences() == ["DIFFERS: quota: STORAGE 5000 MESSAGE 900 at the source, STORAGE 7 in Roost"]
    assert "is switched" in move.copy("--mirror", "--switch")
    assert re.search(r"STORAGE \d+ 5000 MESSAGE 5 900 ANNOTATION-STORAGE \d+ 99", str(move.client().getquotaroot("INBOX")))


def test_the_check_follows_the_source_and_needs_no_state(move):
    move.inbox.bodies[6] = mail("bare") + b"LF\n"
    move.copy()
    move.inbox.bodies[8] = mail("new")
    del move.inbox.bodies[2]
    assert move.differences() == ["INBOX: DIFFERS: UID 2 was deleted at the source, but is still in Roost", "INBOX: DIFFERS: UID 8 is missing in Roost"]
    move.deliver("own")
    move.copy()
    shutil.rmtree(move.state)
    assert "with new UIDs, which clients download again: 1" in move.copy("--check") and sorted(move.old.fetched) == [6, 8]


def test_compare_uses_the_check(move, tmp_path):
    (tmp_path / "users").write_text(f"old@example.org {move.user}\nbob robert\n")
    move.inbox.acl = "bob lr"
    move.run(*move.login, "--users", tmp_path / "users")
    compare = ["compare", move.user, *move.login]
    assert "2 folders, 5 messages, 0 differences" in move.run(*compare, command="user")
    assert move.old.logins[-1].startswith("old@example.org\0boss")
    move.do("DELETEACL INBOX robert")
    assert "INBOX: rights of robert: lr at the source, none in Roost" in move.run(*compare, command="user", status=1)


def test_only_some_users_of_the_file(move, tmp_path):
    (tmp_path / "users").write_text(f"{move.user}\nbob {move.user}b\nadmin\n")
    move.inbox.acl, words = "bob lr", [*move.login, "--users", tmp_path / "users"]
    assert "1 of 1 users complete" in move.run(*words, "--only", move.user)
    assert f"{move.user}b lr" in move.client().getacl("INBOX")[1][0].decode()
    assert "no user whose old name is eve" in move.run(*words, "--only", "eve", status=1)
    move.old.fetched.clear()
    assert "give the user another name" in move.run(*words, "--only", "admin", status=1) and move.old.fetched == []
    assert "not switched: admin" in move.run(*words, "--only", "admin", "--switch", "--force", status=1)


def test_rights_that_cannot_be_read_or_kept_are_named(move):
    move.inbox.acl, move.sent.acl = None, f"{move.user} lra"
    said = move.copy()
    assert "INBOX: GETACL: " in said and "Sent Items: its owner is restricted at the source" in said
    assert "INBOX: FAILED: GETACL" in move.copy("--switch", status=1)

"""`roost user compare` reports each kind of difference. The source is the same server at an earlier time."""
import contextlib
import pathlib
import re

from managesieve import install
from mupdate import Mupdate
from receiving import Receiving, Sender, mail
from roost import PASSWORD


def start_cluster():
    m = Receiving(["ann", "bob", "cleo", "dave", "eve", "fay", "gus"]).start().wait_receiving()
    pathlib.Path(m.dir, "secret").write_text(PASSWORD + "\n")
    return m


def run(murder, user, *commands):
    with contextlib.closing(murder.raw().login(user)) as c:
        for command in commands:
            assert c.cmd(command)[1].startswith("OK"), command


def append(name, text="a"):
    return f'APPEND {name} "01-Feb-2011 10:00:00 +0000" {{{len(mail(text))}+}}\r\n{mail(text).decode()}'


def from_server(murder, user, *more, password="secret"):
    return murder.roost("user", "compare", user, f"imap://127.0.0.1:{murder.first.imap}", "--sieve", f"127.0.0.1:{murder.first.sieve}", "--no-tls",
                        "--master", "admin", "--password-file", f"{murder.dir}/{password}", *more, status=None)


def saved(murder, user):
    murder.create_user(user)
    run(murder, user, "CREATE INBOX/Work", "CREATE INBOX/Gone", "SUBSCRIBE INBOX/Work", *[append("INBOX")] * 3, append("INBOX/Gone"))
    install(murder.first.sieve, user, "keep;", "rules")
    done = from_server(murder, user, "--save", f"{murder.dir}/{user}")
    assert done.returncode == 0 and "3 folders and 4 messages" in done.stdout, done
    return f"{murder.dir}/{user}"


def differences(murder, user, *args):
    done = murder.roost("user", "compare", user, *args, status=None)
    *lines, summary = done.stdout.splitlines()
    assert done.returncode == bool(lines) and f", {len(lines)} difference" in summary, done
    return lines


def test_every_kind_of_difference(murder):
    file = saved(murder, "ann")
    assert differences(murder, "ann", file) == []
    run(murder, "admin", "SETQUOTA user/ann (STORAGE 900)")
    run(murder, "ann", "DELETE INBOX/Gone", "DELETE INBOX/Work", "CREATE INBOX/Work", 'CREATE "INBOX/a: b"', "UNSUBSCRIBE INBOX/Work",
        "SETACL INBOX bob rl", 'SETMETADATA INBOX (/shared/comment {3+}\r\na\tb)', "SELECT INBOX", r"STORE 1 FLAGS (Zed \Seen)",
        'STORE 3 ANNOTATION (/comment (value.priv "mine"))', r"STORE 2 FLAGS (\Deleted)", "EXPUNGE", append("INBOX"))
    install(murder.first.sieve, "ann", "discard;", "other")
    pathlib.Path(file).write_text(pathlib.Path(file).read_text().replace("UID 3\tsize=17", "UID 3\tsize=18"))
    lines = differences(murder, "ann", file)
    assert [line.split(': "')[0] for line in lines if line.startswith("user.ann.Work: ")] == ["user.ann.Work: UIDVALIDITY", "user.ann.Work: MAILBOXID"]
    assert {line for line in lines if not line.startswith("user.ann.Work: ")} == {
        'user.ann: UIDNEXT: "4" at the source, "5" here',
        'user.ann: rights of bob: none at the source, "lr" here',
        'user.ann: quota STORAGE: none at the source, "900" here',
        'user.ann: /shared/comment: none at the source, "a%09b" here',
        "user.ann.Gone: only at the source",
        "user.ann.a%3A b: only here",
        r'user.ann: UID 1: flags: "" at the source, "\seen zed" here',
        "user.ann: UID 2: only at the source",
        'user.ann: UID 3: size: "18" at the source, "17" here',
        'user.ann: UID 3: /private/comment: none at the source, "mine" here',
        "user.ann: UID 4: only here",
        "user.ann: script other: only here",
        'user.ann: script rules: active: "yes" at the source, "no" here',
        "user.ann: subscription user.ann.Work: only at the source"}


def test_new_mail_can_be_ignored(murder):
    file = saved(murder, "bob")
    run(murder, "bob", append("INBOX"), append("INBOX/Work"))
    assert len(differences(murder, "bob", file)) == 4
    assert differences(murder, "bob", file, "--ignore-new") == []


def test_a_modseq_that_went_back(murder):
    file = pathlib.Path(saved(murder, "fay"))
    file.write_text(re.sub(r"(?m)^(user\.fay\.Gone.*MODSEQ=)", r"\g<1>99", file.read_text()))
    assert [line.split(': "')[0] for line in differences(murder, "fay", file)] == ["user.fay.Gone: HIGHESTMODSEQ", "user.fay.Gone: UID 1: MODSEQ"]


def test_the_summary_names_calendars_as_not_compared(murder):
    file = saved(murder, "gus")
    with contextlib.closing(Sender(murder.first)) as s:
        s.push("user.gus.#calendars.Default", mail("a"), MBOXTYPE="c")
        s.ok("APPLY XADOPT user.gus.#calendars.Default")
    assert "0 differences; calendars and other non-mail folders (1) were not compared" in murder.verb("user", "compare", "gus", file)


def test_mailboxes_that_clients_cannot_reach(murder):
    file = saved(murder, "cleo")
    with contextlib.closing(Mupdate(murder, "admin")) as c:
        c.ok('ACTIVATE "user.cleo.Sent" "backendb!default" ""')
        c.ok('ACTIVATE "user.cleo.#sieve" "backendb!default" ""')
        c.ok('DEACTIVATE "user.cleo.Work" "roost!default"')
        c.ok('DELETE "user.cleo.Gone"')
    with contextlib.closing(Sender(murder.first)) as s:
        s.push("user.cleo.Sent", mail("a"))
    assert differences(murder, "cleo", file) == [
        "user.cleo.Sent: the directory has it at backendb", "user.cleo.Work: the directory has it reserved for roost",
        "user.cleo.Sent: it is a standby copy on roost, which clients do not see", "user.cleo.Gone: the directory does not have it"]


def test_what_cannot_be_read_does_not_pass(murder):
    saved(murder, "dave")
    run(murder, "dave", "SETACL INBOX/Gone dave la")
    done = from_server(murder, "dave")
    assert done.returncode == 1 and "user.dave.Gone: not compared: messages: " in done.stdout


def test_shared_folder_that_the_reader_does_not_see(murder):
    run(murder, "admin", "CREATE wall", "CREATE wall/hidden", "SETACL wall bob lrsa", "DELETEACL wall/hidden anyone")
    done = from_server(murder, "wall", "--shared", "--as", "bob")
    assert done.returncode == 1 and done.stdout.splitlines()[:-1] == ["wall.hidden: not compared: roost does not list it"]


def test_bad_input(murder):
    file = pathlib.Path(saved(murder, "eve"))
    assert "it describes user.eve as seen by eve" in murder.roost("user", "compare", "ann", file, status=None).stderr
    file.write_bytes(file.read_bytes()[:-20])
    assert "is incomplete" in murder.roost("user", "compare", "eve", file, status=None).stderr
    pathlib.Path(murder.dir, "wrong").write_text("hunter2\n")
    done = from_server(murder, "eve", password="wrong")
    assert done.returncode == 1 and "does not let admin log in for eve" in done.stderr and "hunter2" not in done.stderr
    assert murder.roost("user", "compare", "eve", f"imap://127.0.0.1:{murder.first.imap}", status=None).returncode == 2

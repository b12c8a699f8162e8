"""`roost import` from Maildir and mbox, and `roost export` followed by it."""
import contextlib
import fcntl
import gzip
import os
import shutil
import subprocess
import threading

import pytest

import pop3
from imap_source import mail
from importing import Importer, cluster, report_of  # noqa: F401
from roost import wait_for

WHEN, DATE = 1296705906, "3-Feb-2011 04:05:06 +0000"
FROM = b"From a@example.com Thu Feb  3 04:05:06 2011\n"


@pytest.fixture
def site(cluster, tmp_path):  # noqa: F811
    s = Importer(cluster, tmp_path)
    s.root = tmp_path / "mail"
    s.maildir = lambda *more, **how: s.run(s.user, "--maildir", s.root, *more, **how)
    s.mbox = lambda *more, **how: s.run(s.user, "--mbox", s.root, *more, **how)
    return s


def lf(subject):
    return mail(subject).replace(b"\r\n", b"\n")


def write(root, files):
    for name, content in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if path.parent.name in ("cur", "new"):
            (path.parent.parent / "cur").mkdir(exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        os.utime(path, (WHEN, WHEN))


def entry(subject, fields="", body=b"", start=FROM):
    return start + fields.encode() + lf(subject) + body + b"\n"


def zstd(content, padding=0):
    """A frame with a raw block, after PADDING blocks of 128 KiB that each repeat one byte."""
    run = (2**17 << 3 | 2).to_bytes(3, "little") + b"x"
    return b"\x28\xb5\x2f\xfd\x00\x58" + run * padding + (len(content) << 3 | 1).to_bytes(3, "little") + content


def snapshot(root):
    return {p: (s.st_size, s.st_ctime_ns, p.is_file() and s.st_atime_ns) for p in [root, *root.rglob("*")] for s in [p.lstat()]}


@contextlib.contextmanager
def paused(site, *words):
    """An import that has listed the INBOX and cannot pass its first message, as the note about that meets a full pipe."""
    out, into = os.pipe()
    os.write(into, b"\n" * fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, 4096))
    with subprocess.Popen(site.argv("import", site.user, *words), stdout=into) as p, open(out) as report:
        os.close(into)
        try:
            wait_for(lambda: list(site.state.glob("*/*/*")), "the INBOX is listed")
            yield
        finally:
            site.report = report.read()
    assert p.returncode == 0, site.report


# ---- Maildir ----

def test_a_maildir_of_dovecot(site):
    site.user = "bob"
    write(site.root, {
        "dovecot-uidlist": "3 V77 N5 Gabc\n3 W60 Pold:3 :100.M1P1.h,S=50\n7 :100.M2P1.h\n8 :expunged\n9 G1 :99.M3P1.h:2,\n10 :to",
        "dovecot-keywords": "0 $Work\n2 later\n", "subscriptions": "V\t2\n\nWork\tGr&APw-n\nINBOX\nGone\n", "dovecot.index": "x",
        "cur/100.M1P1.h,S=50:2,FSac": lf("a"), "cur/100.M2P1.h:2,DPRTb": gzip.compress(lf("b")), "cur/99.M3P1.h:2,": zstd(lf("c")),
        "new/101.M10P1.h": mail("e"), "new/101.M9P1.h": lf("d"), "tmp/102.M1P1.h": "half",
        ".Work.Gr&APw-n/cur/1:2,S": lf("w"), ".Work.Gr&APw-n/dovecot-uidlist": "1 88 6\n4 1:2,\n", r".v1\2e0/new/1": lf("v")})
    before = snapshot(site.root)
    out = site.maildir()
    assert "0 with new UIDs" in out and "does not name them: 1" in out and "subscription to Gone" in out
    assert snapshot(site.root) == before
    assert site.messages() == {3: (r"$Work \Flagged \Seen later", DATE, mail("a")), 7: (r"$Forwarded \Answered \Deleted \Draft", DATE, mail("b")),
                               9: ("", DATE, mail("c")), 10: ("", DATE, mail("d")), 11: ("", DATE, mail("e"))}
    assert site.flags("Work/Gr&APw-n") == {4: r"w \Seen"} and site.flags("v1.0") == {1: "v"}
    assert b"UIDNEXT 6 UIDVALIDITY 88" in site.client().status("Work/Gr&APw-n", "(UIDNEXT UIDVALIDITY)")[1][0]
    assert site.folders("lsub") == {"INBOX", "Work/Gr&APw-n"}
    assert pop3.Pop3(site.cluster.first.pop3, "bob").ok("UIDL 1") == "1 old:3"


def test_the_time_in_a_name_counts_if_the_file_is_younger(site):
    write(site.root, {f"cur/{WHEN - 86400}.M1P1.h:2,": lf("copied"), f"cur/{WHEN + 86400}.M1P1.h:2,": lf("appended"), "cur/7.h:2,": lf("counted")})
    site.maildir()
    assert [date for _, date, _ in site.messages().values()] == [DATE, "2-Feb-2011 04:05:06 +0000", DATE]


def test_later_runs_bring_only_changes(site):
    write(site.root, {"INBOX/new/1": lf("a"), "INBOX/new/2": lf("b"), "INBOX/new/3": lf("c"), "Work/new/cur/1": lf("w"), "Old/cur/1": lf("o"),
                      "subscriptions": "Work/new\n"})
    assert "5 copied" in site.maildir() and site.folders("lsub") == {"Work/new"}
    c = site.client()
    c.append("INBOX", None, None, mail("local"))
    c.select()
    c.store("3", "+FLAGS", r"\Deleted")
    c.expunge()
    (site.root / "INBOX/new/1").rename(site.root / "INBOX/cur/1:2,S")
    (site.root / "INBOX/new/2").unlink()
    shutil.rmtree(site.root / "Old")
    write(site.root, {"INBOX/new/0": lf("d")})
    out = site.maildir()
    assert "1 copied" in out and "1 with changed flags, 2 removed" in out and "same UIDs" not in out
    assert site.flags() == {1: r"a \Seen", 4: "local", 5: "d"} and site.folders() == {"INBOX", "Work/new"}
    (site.root / "INBOX/new/3").unlink()
    shutil.rmtree(site.state)
    assert "0 copied" in site.maildir() and len(site.flags()) == 3


def test_a_file_with_a_new_name_is_the_same_message(site):
    write(site.root, {"new/1": lf("a"), "new/2": lf("b"), "new/3": lf("a")})
    site.maildir()
    for n in 1, 3:
        (site.root / f"new/{n}").rename(site.root / f"cur/{n},U=5:2,S")
    assert "0 copied" in site.maildir("--keep") and "0 removed" in site.maildir()
    assert site.flags() == {1: r"a \Seen", 2: "b", 3: r"a \Seen"}


def test_a_second_export_in_the_same_place(site):
    write(site.root, {"dovecot-uidlist": "3 V77 N3\n1 :5.V77Q0.roost\n2 :5.V77Q1.roost\n", "cur/5.V77Q0.roost": lf("a"), "cur/5.V77Q1.roost": lf("b")})
    site.maildir()
    write(site.root, {"dovecot-uidlist": "3 V77 N4\n2 :5.V77Q0.roost\n3 :5.V77Q1.roost\n", "cur/5.V77Q0.roost": lf("b"), "cur/5.V77Q1.roost": lf("c")})
    site.maildir()
    assert site.flags() == {2: "b", 3: "c"}


def test_dovecot_numbers_new_mail_differently_afterwards(site):
    write(site.root, {"dovecot-uidlist": "3 V77 N2\n1 :1\n", "cur/1": lf("a"), "new/3": lf("c")})
    site.maildir()
    write(site.root, {"dovecot-uidlist": "3 V77 N4\n1 :1\n2 :2\n3 :3\n", "new/2": lf("b")})
    assert "same UIDs" in site.maildir()
    write(site.root, {"dovecot-uidlist": "3 V77 N4\n1 :1\n\0\0\0\n3 :3\n"})
    out = site.maildir()
    assert "damaged in line 3" in out and "0 copied" in out and sorted(site.flags().values()) == ["a", "b", "c"]


def test_a_maildir_that_changes_after_it_was_listed(site):
    write(site.root, {"new/1": lf("a") + b"\0", "new/2": lf("b"), "cur/3:2,": lf("c"), "cur/4:2,": lf("d"), "cur/5:2,S": lf("e")})
    with paused(site, "--maildir", site.root):
        for old, new in ("new/2", "cur/2:2,S"), ("cur/3:2,", "cur/3:2,F"), ("cur/5:2,S", "new/5"), ("cur/4:2,", "../gone"):
            (site.root / old).rename(site.root / new)
        write(site.root, {"new/6": lf("f")})
    assert "UID 4: was removed" in site.report and list(site.flags()) == [1, 2, 3, 5]
    site.maildir()
    assert site.flags() == {1: "a", 2: r"b \Seen", 3: r"c \Flagged", 5: "e", 6: "f"}


def test_constant_renames_lose_and_double_nothing(site):
    names = [f"{n}.{'x' * 220}:2," for n in range(320)]  # more than one system call of readdir() returns
    write(site.root, {"cur/" + name: lf(n) for n, name in enumerate(names)})
    done = threading.Event()

    def rename():
        while not done.wait(0.002):
            for n in range(0, len(names), 16):
                old, names[n] = names[n], names[n][:-1] if names[n].endswith("S") else names[n] + "S"
                os.rename(site.root / "cur" / old, site.root / "cur" / names[n])
    thread = threading.Thread(target=rename)
    thread.start()
    try:
        reports = [site.maildir() for _ in range(3)]
    finally:
        done.set()
        thread.join()
    assert all(" 0 removed" in report for report in reports) and site.bodies() == {n + 1: mail(n) for n in range(len(names))}


def test_bad_files_are_reported_and_the_rest_arrives(site):
    write(site.root, {"cur/1": lf("good"), "cur/2": "", "cur/3": "", "cur/4": gzip.compress(lf("cut"))[:-9], "cur/5": zstd(b"", 10**4),
                      "cur/6": zstd(lf("cut"))[:-1], "cur/7": b"CRYPTED\3\7", "cur/8:2,": lf("copy"), "cur/8:2,S": lf("copy"),
                      "cur/9:2,S": lf("one"), "new/9": lf("other"), "cur/.hidden": "x", "notes.txt": "x",
                      ".50% \x1b[1m.\udcff/cur/1": lf("odd"), "..a..b/cur/1": lf("dots")})
    os.truncate(site.root / "cur/3", 2**36)
    os.mkfifo(site.root / "cur/fifo")
    os.mkfifo(site.root / "dovecot-uidlist")
    (site.root / "cur/folder").mkdir()
    out = site.maildir(status=1)
    for text in ("cur/2 is empty", "cur/3 is larger", "cur/4 is compressed, and damaged", "cur/5 is larger", "cur/6 is compressed, and damaged",
                 "cur/7 is encrypted", "new/9 and cur/9:2,S differ", "cur/fifo: not a regular file", "cur/folder: not a regular file",
                 "dovecot-uidlist: not a regular file", "cur/.hidden is left out", "notes.txt is not a message", "5 copied", "10 failed"):
        assert text in out
    assert "\x1b" not in out and sorted(site.flags().values()) == [r"copy \Seen", "good", "other"] and len(site.folders()) == 3


def test_scripts_cannot_fill_the_memory(site):
    write(site.root, {"cur/1": lf("a"), **{f"sieve/{n}.sieve": "" for n in range(10, 28)}})
    for path in (site.root / "sieve").iterdir():
        os.truncate(path, 10**6)
    assert "27.sieve: the user has more than 16 MiB" in site.maildir(status=1)


def test_links_never_lead_out_of_the_tree(site, tmp_path):
    other = tmp_path / "other"
    write(other, {"cur/1": lf("secret"), "box": entry("secret"), "list": "0 secret\n"})
    write(site.root, {"cur/1:2,a": lf("own"), ".Half/new/1": lf("own")})
    (site.root / ".Half/cur").rmdir()
    (site.root / "sieve").mkdir()
    for link, target in ("cur/2", "cur/1"), (".Linked", "."), (".Half/cur", "cur"), ("dovecot-keywords", "list"), ("sieve/a.sieve", "list"):
        (site.root / link).symlink_to(other / target)
    out = site.maildir(status=1)
    assert report_of(out).count("symbolic links are not followed") == 5 and site.flags() == {1: "own"} and site.folders() == {"INBOX"}
    home = tmp_path / "home" / site.user
    write(home, {"boxes/Own": entry("own")})
    (home / "boxes/Linked").symlink_to(other / "box")
    (home / "Maildir").symlink_to(other)
    assert "name the real path" in site.run(site.user, "--maildir", tmp_path / "home/%u/Maildir", status=1)
    assert "not followed" in site.run(site.user, "--mbox", home / "boxes", status=1)
    (tmp_path / "admin").symlink_to("home")
    site.run(site.user, "--mbox", tmp_path / "admin/%u/boxes", "--skip", "Linked")
    assert site.folders() == {"INBOX", "Own"} and site.flags() == {1: "own"}


@pytest.mark.skipif(os.geteuid() != 0, reason="needs files of several owners")
def test_root_does_not_trust_the_links_of_a_user(site, tmp_path):
    write(tmp_path, {"secret": lf("secret"), "mail/cur/1": lf("own")})
    os.link(tmp_path / "secret", site.root / "cur/2")
    (tmp_path / "link").symlink_to(site.root)
    for path in site.root, tmp_path / "link":
        os.lchown(path, 12345, 12345)
    assert "name the real path" in site.run(site.user, "--maildir", tmp_path / "link", status=1)
    os.chown(site.root / "cur", 12345, 12345)
    os.chown(site.root, 0, 0)
    assert "hard link" in site.maildir(status=1) and site.flags() == {1: "own"}
    write(tmp_path, {"spool/other": entry("secret")})
    os.link(tmp_path / "spool/other", tmp_path / "spool" / site.user)
    (tmp_path / "spool").chmod(0o1777)
    assert "hard link" in site.run(site.user, "--mbox", tmp_path / "spool/%u", status=1) and site.flags() == {1: "own"}


def test_a_source_that_disappears_removes_nothing(site):
    write(site.root, {"cur/1": lf("a"), ".Work/cur/1": lf("w")})
    site.maildir()
    shutil.rmtree(site.root / "cur")
    assert "is missing at the source" in site.maildir()
    shutil.rmtree(site.root / ".Work")
    assert "holds no Maildir" in site.maildir(status=1)
    (site.root / "cur").mkdir()
    assert "holds no mail" in site.maildir()
    write(site.root, {"new/2": lf("stray")})
    assert "it stays here: 1" in site.maildir() and "0 removed" in site.maildir()
    write(site.root, {"cur/1": lf("a"), ".Work/cur/1": lf("w")})
    assert "0 copied" in site.maildir()
    assert site.flags() == {1: "a", 2: "stray"} and site.flags("Work") == {1: "w"} and site.folders("lsub") == {"INBOX", "Work"}


def test_a_list_of_users_and_wrong_usage(site, tmp_path):
    write(tmp_path, {"a.org/x/cur/1": lf("x"), "b.org/x/cur/1": lf("y"), "users": "x@a.org list1\nx@b.org list2\nz@a.org list3\n"})
    users = "--users", tmp_path / "users"
    assert "incomplete: z@a.org\n2 of 3" in site.run("--maildir", tmp_path / "%d/%n", *users, status=1)
    assert [site.bodies(user=user) for user in ("list1", "list2")] == [{1: mail("x")}, {1: mail("y")}]
    assert "would both get" in site.run("--maildir", tmp_path / "%n", *users, status=1)
    write(tmp_path, {"users": "../a.org/x list4\n", "a.org/x/new/1": "", "b.org/x/INCOMPLETE": ""})
    assert "cannot be a file name" in site.run("--maildir", tmp_path / "b.org/%u", *users, status=1)
    assert "use --maildir" in site.run("list5", "--mbox", tmp_path / "a.org/x", status=1)
    assert "unfinished export" in site.run("list5", "--maildir", tmp_path / "b.org/x", status=1)
    for words in ("--mbox", "x"), ("--no-tls",), ("--folder", "x"), ("--shared", "two"), ("imap://127.0.0.1",):
        site.maildir(*words, status=2)


# ---- mbox ----

def test_mbox_files_of_dovecot_and_mutt(site):
    unquoted = b"\n" + FROM + b"Subject: inside\n>From here\n"
    pseudo = FROM + b"Subject: DON'T DELETE THIS MESSAGE -- FOLDER INTERNAL DATA\nX-IMAP: 88 0000000041\n\ntext\n\n"
    write(site.root, {
        "inbox": entry("a", f"X-IMAPbase: 77 0000000009 $Work\nX-UID: 3\nStatus: RO\nX-Keywords: $Work\n k2   \nContent-Length: {5 + len(unquoted)}\n", unquoted)
        + entry("b", "X-UID: 7\nX-Status: ADFT\nContent-Length: 2\nX-Mozilla-Status: 0008\n", b">From x\n>>From y\n\nFrom now on\nNote: none\n")
        + entry("c", "X-UID: 4000\n", start=b"From a@example.com Thu Feb  3 04:05 +0100 2011\n"),
        "Work/Empty": pseudo, "Work/Nothing": "", "mutt": entry("m", "X-Keywords: one, two\nX-Mozilla-Status: 0008\n"), "Work/.imap/Empty/dovecot.index": "x",
        ".subscriptions": "Work/Empty\n", "inbox.lock": "1", "photo": "JFIF"})
    before = snapshot(site.root)
    assert "photo is not an mbox file" in site.mbox(status=1, env=os.environ | {"TZ": "EET-2"}) and snapshot(site.root) == before
    local = "3-Feb-2011 02:05:06 +0000"
    assert site.messages() == {3: (r"$Work \Seen k2", local, mail("a") + unquoted.replace(b"\n", b"\r\n")),
                               7: (r"\Answered \Deleted \Draft \Flagged", local, mail("b") + b"From x\r\n>From y\r\n\r\nFrom now on\r\nNote: none\r\n"),
                               10: ("", "3-Feb-2011 03:05:00 +0000", mail("c"))}
    assert b"MESSAGES 0 UIDNEXT 42 UIDVALIDITY 88" in site.client().status("Work/Empty", "(MESSAGES UIDNEXT UIDVALIDITY)")[1][0]
    assert site.flags("mutt") == {1: "m one two"} and site.folders("lsub") == {"Work/Empty"}
    assert site.folders() == {"INBOX", "Work/Empty", "Work/Nothing", "mutt"}


def test_mbox_files_of_thunderbird(site):
    def crlf(subject, status, start=b"From - Thu Feb 03 04:05:06 2011\n", more=""):
        return entry(subject, f"X-Mozilla-Status: {status}\nX-Mozilla-Status2: 00000000\n{more}", start=start).replace(b"\n", b"\r\n")
    write(site.root, {"Inbox": crlf("a", "1007", more="X-Mozilla-Keys: $label1   \n") + crlf("gone", "0009")[:-2] + crlf("b", "0000"), "Inbox.msf": "// x",
                      "Inbox.sbd/Grün": crlf("c", "0001", b"From \n", "Date: 3 Feb 2011 05:05:06 +0100\n") + crlf("d", "0000", b"From \n"),
                      "msgFilterRules.dat": "version", "v1.dat": crlf("e", "0000")})
    out = site.mbox()
    assert "Thunderbird has deleted, and that are left out: 1" in out and "UID 2: has no valid date" in out
    assert site.flags() == {1: r"a $Forwarded $label1 \Answered \Flagged \Seen", 2: "b"} and site.bodies() == {1: mail("a"), 2: mail("b")}
    assert site.folders() == site.folders("lsub") == {"INBOX", "INBOX/Gr&APw-n", "v1.dat"}
    assert site.messages("INBOX/Gr&APw-n")[1][:2] == (r"\Seen", DATE)


def test_an_mbox_with_from_lines_of_several_forms(site):
    starts = [FROM, b"From - Thu Feb 03 2011 04:05:06\n", b"From - Thu Feb 03 2011 05:05:06 GMT+0100 (CET)\n", b"From a@b Thu, 3 Feb 2011 04:05:06 +0000\n",
              FROM + b">From - Sat Apr 12 2025 15:59:28\n", b"From a@example.com 2011-02-03 04:05:06\n"]
    sentence = (b"\nFrom Mon, 7 Feb 2011 09:00 to 17:00 we are\nclosed.\n\nFrom Tue, 8 Feb 2011 09:00 use\nhttps://example.com/\n"
                b"\nFrom next Wed, 9 Feb 11 09:00 to 17:00 we are\nopen.\n")
    write(site.root, {"inbox": b"".join(entry(str(i), body=sentence, start=start) for i, start in enumerate(starts))})
    site.mbox(env=os.environ | {"TZ": "UTC"})
    assert list(site.bodies().values()) == [mail(str(i)) + sentence.replace(b"\n", b"\r\n") for i in range(6)]
    assert [date for _, date, _ in site.messages().values()][:5] == [DATE] * 5


def test_a_single_file_of_google_takeout(site):
    def labelled(subject, labels):
        return entry(subject, f"X-GM-THRID: 1\nX-Gmail-Labels: {labels}\n", start=b"From 1@xxx Thu Feb 03 04:05:06 +0000 2011\n")
    site.root.write_bytes(labelled("a", 'Inbox,Unread,Starred,"a, b"') + labelled("b", "=?UTF-8?Q?Opened,Gr=C3=BCn?="))
    site.mbox("--folder", "Old/Gmail")
    assert site.flags("Old/Gmail") == {1: r"a Inbox \Flagged a,_b", 2: r"b Gr&APw-n \Seen"} and site.flags() == {}
    assert site.messages("Old/Gmail")[1][1:] == (DATE, b"X-GM-THRID: 1\r\n" + mail("a"))


def test_an_mbox_that_is_rewritten(site):
    first, quoted = entry("a", body=b"\0\n"), b">From q\n"
    site.root.write_bytes(first + entry("b") + entry("twin") + entry("twin") + entry("c", body=quoted))
    with paused(site, "--mbox", site.root):
        site.root.write_bytes(first + entry("twin", "Status: RO\n") + entry("twin") + entry("c", body=quoted))
    assert "UID 2: was removed" in site.report and site.flags() == {1: "a", 3: "twin", 4: "twin", 5: "c"}
    site.root.write_bytes(entry("twin", "Status: RO\n") + entry("c", "Content-Length: 13\nLines: 2\n", quoted) + entry("d"))
    assert "1 copied" in site.mbox() and site.flags() == {3: r"twin \Seen", 5: "c", 6: "d"}
    with open(site.root, "ab") as f:
        fcntl.lockf(f, fcntl.LOCK_EX)
        assert "stays locked" in site.mbox("--timeout", "1", status=1)
        f.write(entry("huge")[:-1])
        f.truncate(11 * 2**20)
        f.write(b"\n\n" + entry("e"))
    assert "larger than maxmessagesize" in site.mbox(status=1) and list(site.flags().values())[2:] == ["d", "e"]


def test_an_mbox_that_is_emptied_appended_to_and_cleared_of_duplicates(site):
    whole = entry("twin") + entry("twin") + entry("unfinished")[:-2]
    site.root.write_bytes(whole)
    site.mbox()
    c = site.client()
    c.select()
    c.store("1", "+FLAGS", r"\Deleted")
    c.expunge()
    site.root.write_bytes(b"")
    assert "it stays here: 2" in site.mbox()
    site.root.write_bytes(whole.removeprefix(entry("twin")) + b"\n\n" + entry("new"))
    assert "1 copied" in site.mbox() and site.flags() == {2: "twin", 3: "unfinished", 4: "new"}


# ---- the way back ----

TEXTS = [b"Status: forged\r\nX-Original-Status: mine\r\nX-Original-X-Original-X-Original-x-uid: 1\r\nX-Original-To: a\r\nX-Original-From b\r\n"
         b"Content-Length: 1\r\n folded\r\nX-Mozilla-Status: 0008\r\n\r\nFrom here\r\n>>From there\r\n\r\n" + FROM[:-1] + b"\r\nStatus: text\r\n\r\n\r\n",
         b"Subject: no end\r\n\r\nlast\r", b" begins with a space\r\n\r\n", b"\r\nno header, two returns\r\r\n\xff\r\n", b"Subject: only a header\r\n"]
FOLDERS = ["a.b", "a/b", "../..", "INBOX/sub", "~x", "*50% ^!", "a/Gr&APw-n", "sieve", "cur", "subscriptions", "x/mbox", "INCOMPLETE", "n" * 300 + "/x"]


@pytest.fixture(scope="module")
def original(cluster):  # noqa: F811
    admin = cluster.raw().login("admin")

    def say(c, *commands):
        for command in commands:
            assert (done := c.cmd(command)[1]).startswith("OK"), (command, done)
    say(admin, "CREATE user/fred", "CREATE news", "CREATE news/old", r"APPEND news/old (\Flagged \Seen $x) {6+}" + "\r\na: b\r\n")
    wait_for(lambda: admin.cmd('XADDSCRIPT user/fred "../main" "keep;" ACTIVE')[1].startswith("OK"), "scripts can be stored")
    say(admin, 'XADDSCRIPT user/fred "v1.0" "stop;"')
    c = Importer(cluster, cluster.dir).client("fred")
    c.append("INBOX", r"(\Deleted)", None, mail("expunged"))
    c.select()
    c.expunge()
    flags = [r"(\Seen \Answered \Flagged \Draft \Deleted a,b)", f"({' '.join(f'k{n}' for n in range(40))})", None, "(k39)", None]
    for text, flag, year in zip(TEXTS, flags, (1996, 2030, 1965, 2011, 1970)):
        c.literal = text  # append() would change its line ends
        assert c._simple_command("APPEND", "INBOX", flag, f'"17-Jul-{year} 02:44:25 -0700"')[0] == "OK"
    for name in FOLDERS:
        assert c.create(f'"{name}"')[0] == c.append(f'"{name}"', None, None, mail(name))[0] == "OK"
    for name in FOLDERS[1::2] + ["INBOX"]:
        c.subscribe(f'"{name}"')
    c.create("Empty")
    return admin


@pytest.mark.parametrize("form", ["--maildir", "--mbox"])
def test_export_and_import_give_the_same(site, original, form):
    site.run("fred", form, site.root, command="export")
    out = site.run(site.user, form, site.root, env=os.environ | {"TZ": "EET-2"})
    assert "0 with new UIDs" in out and len([line for line in out.splitlines() if " so far: " not in line]) == 2
    assert site.folders() == site.folders(user="fred") and site.folders("lsub") == site.folders("lsub", "fred")
    mine, freds = site.client(), site.client("fred")
    for name in ["INBOX", *FOLDERS]:
        assert mine.status(f'"{name}"', "(UIDVALIDITY UIDNEXT SIZE)") == freds.status(f'"{name}"', "(UIDVALIDITY UIDNEXT SIZE)")
    assert site.messages() == site.messages(user="fred") and len(site.messages()) == len(TEXTS)
    assert original.cmd(f"XSCRIPTS user/{site.user}")[0] == original.cmd("XSCRIPTS user/fred")[0] != []
    again = site.run(site.user, form, site.root)
    assert "0 copied" in again and "Sieve" not in again
    assert "0 copied" in site.run("fred", form, site.root)


@pytest.mark.parametrize("form", ["--maildir", "--mbox"])
def test_a_shared_tree_comes_back(site, original, form):
    site.run("--shared", "news", form, site.root, command="export")
    assert "0 with new UIDs" in site.run("--shared", f"Back {site.user}", form, site.root)
    assert site.messages(f"Back {site.user}/old", "admin") == site.messages("news/old", "admin") != {}
    assert "0 copied" in site.run("--shared", f"Back {site.user}", form, site.root)

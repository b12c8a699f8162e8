"""`roost export`, read back with Python's mailbox module."""
import mailbox
import re
import resource
import subprocess

import pytest

from roost import ROOST, Murder, wait_for
from tools import write_admin_config

TRICKY = b"Status: forged\r\nSubject: one\r\n\r\nFrom here\r\n>>From there\r\nStatus: text\r\n"
LARGE = b"Subject: large\r\n\r\n" + b"From \r\n" * 320_000
DATE = '"17-Jul-1996 02:44:25 -0700"'


def say(c, *commands):
    for command in commands:
        done = c.cmd(command)[1]
        assert done.startswith("OK"), done


def literal(text):
    return f"{{{len(text)}+}}\r\n{text.decode()}"


def start_cluster():
    m = Murder(site=False).start()
    write_admin_config(m.dir + "/cli.conf", m.mupdate_port)
    admin = m.raw().login("admin")
    say(admin, "CREATE user/fred", "CREATE news", "CREATE news/old", "CREATE newsroom", "SETACL news fred lr",
        "APPEND news/old" + f" {literal(TRICKY)}" * 1001)
    wait_for(lambda: admin.cmd('XADDSCRIPT user/fred "../main" "keep;" ACTIVE')[1].startswith("OK"), "scripts are taken")
    say(m.raw().login("fred"), rf"APPEND INBOX (\Deleted) {literal(TRICKY)} {literal(LARGE)} (\Flagged $Work) {DATE} {literal(TRICKY)}",
        "SELECT INBOX", "EXPUNGE", r"STORE 2 +FLAGS (\Seen)", "CREATE a/b", "CREATE a.b", 'CREATE "../.."', "CREATE " + "x" * 300,
        f"APPEND a/b ({' '.join(f'k{i}' for i in range(28))}) {literal(TRICKY)}", "SUBSCRIBE a/b", 'SUBSCRIBE "Shared Folders/news"')
    return m


def export(m, *args, status=0, **more):
    r = subprocess.run([ROOST, "export", *map(str, args), "--murder", m.dir], capture_output=True, text=True, timeout=60, **more)
    assert r.returncode == status, r.stderr
    return r.stdout + r.stderr


def test_maildir(murder, tmp_path):
    to = tmp_path / "fred"
    said = export(murder, "fred", "--maildir", to)
    for text in ("3 messages", "2 uses of keywords", "subscription to Shared Folders/news", "shortened: xxx", "cannot store: rights"):
        assert text in said
    box = mailbox.Maildir(to, create=False)
    head, *rows = (to / "dovecot-uidlist").read_text().splitlines()
    validity = re.search(rb"\d+", murder.imap("fred").status("INBOX", "(UIDVALIDITY)")[1][0])[0].decode()
    assert head == f"3 V{validity} N4"
    keys = dict(row.split(" :") for row in rows)
    assert {uid: box.get_bytes(key).replace(b"\n", b"\r\n") for uid, key in keys.items()} == {"2": LARGE, "3": TRICKY}
    assert (box[keys["3"]].get_flags(), box[keys["3"]].get_date()) == ("FSa", 837596665)
    assert (to / "dovecot-keywords").read_text() == "0 $Work\n"
    assert {"a.b", r"a\2eb", r"\2e\2e.\2e\2e"} < set(box.list_folders()) and len(box.get_folder("a.b")) == 1
    assert (to / "subscriptions").read_text() == "a.b\n" and (to / "active.sieve").read_text() == "keep;"
    assert list(tmp_path.iterdir()) == [to] and not (to / "INCOMPLETE").exists()


def test_mbox(murder, tmp_path):
    export(murder, "fred", "--mbox", tmp_path)
    box = mailbox.mbox(tmp_path / "INBOX.mbox", create=False)
    assert len(box) == 2 and box.get_bytes(0).endswith(b"large\n\n" + b">From \n" * 320_000)
    m = box[1]
    assert (m.get_flags(), m["X-Keywords"], m["X-UID"], m["X-Original-Status"]) == ("ROF", "$Work", "3", "forged")
    assert m.get_from().endswith("Wed Jul 17 09:44:25 1996") and m.get_payload() == ">From here\n>>>From there\nStatus: text\n"


@pytest.mark.smoke
def test_a_shared_tree(murder, tmp_path):
    export(murder, "--shared", "news", "--mbox", tmp_path)
    assert {p.name: len(mailbox.mbox(p)) for p in tmp_path.glob("[!.]*")} == {"INBOX.mbox": 0, "old.mbox": 1001}


@pytest.mark.parametrize("form", ["--maildir", "--mbox"])
def test_failures_are_told(murder, tmp_path, form):
    assert "there is no mailbox user.nobody" in export(murder, "nobody", form, tmp_path, status=1)
    assert "cannot write" in export(murder, "fred", form, tmp_path, status=1,
                                    preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (100_000, 100_000)))
    assert (tmp_path / "INCOMPLETE").exists()
    assert "is not empty" in export(murder, "fred", form, tmp_path, status=1)
    assert "usage" in export(murder, "fred", status=2)

"""The directory is lost, or an old copy of it is put back, and the servers connect in any order. Mail comes all the time: it may
have to wait, but no mailbox that is there is ever said not to be, and in the end the directory has all of them, and no others."""
import os
import pathlib
import re
import shutil
import signal
import threading
import time

import pytest

from local import LocalMurder
from roost import is_running, wait_for

MESSAGE = b"From: a@example.org\r\nSubject: x\r\n\r\nbody\r\n"
USERS = ["fred", "mary"]


def deliver(m, user):
    c = m.lmtp(timeout=90)
    code, text = c.deliver("s@example.org", [user], MESSAGE)[0]
    c.close()
    return code, text


class Mail:
    """Delivers to all users for as long as the block lasts. REFUSED: answers that would have an MTA give up."""

    def __init__(self, m):
        self.m, self.taken, self.refused, self.is_over = m, dict.fromkeys(USERS, 0), [], False

    def run(self):
        while not self.is_over:
            for user in USERS:
                try:
                    code, text = deliver(self.m, user)
                except (OSError, EOFError):
                    continue
                self.taken[user] += code == 250
                if code // 100 == 5:
                    self.refused.append((user, code, text))
            time.sleep(0.02)

    def __enter__(self):
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        return self

    def __exit__(self, *error):
        self.is_over = True
        self.thread.join(120)


def records(m):
    """The directory's mailboxes with their servers."""
    lines = m.roost("mailbox", "list", "--murder", m.dir).stdout.splitlines()
    return {line.split("\t")[0]: line.split("\t")[1].split("!")[0] for line in lines if "\tactive\t" in line}


def configured(m, name, key):
    with open(m.daemon(name)["config"]) as f:
        return next(line.split(":", 1)[1].strip() for line in f if line.startswith(key + ":"))


def directory_of(m):
    return os.path.join(configured(m, "mupdate", "configdirectory"), "directory")


def stop_directory(m):
    pid = m.own["mupdate"].pid if "mupdate" in m.own else m.daemon("mupdate")["pid"]
    m.kill("mupdate", signal.SIGTERM)
    wait_for(lambda: not is_running(pid), "the mupdate server ends")


def awaited(m):
    """The servers that the first frontend waits for; None where it is not connected."""
    status = m.own_status("frontend1")
    return status["awaited"] if status.get("directory") else None


def start_cluster():
    m = LocalMurder(USERS, restart=False).start()
    for s in ("backenda", "backendb"):
        m.wait_in_sync(s)
    for user in USERS:
        c = m.imap(user)
        assert c.create("Sent")[0] == "OK"
        c.logout()
    return m


def settles(m, expected):
    wait_for(lambda: awaited(m) == [] and records(m) == expected, f"the directory has {expected} again", 60)
    for s in ("backenda", "backendb"):
        m.wait_in_sync(s)


@pytest.mark.parametrize("late", ["nobody", "master", "replica", "frontend"])
def test_an_empty_directory_learns_all(murder, late):
    m, before = murder, records(murder)
    where = before["user.fred"]
    name = {"nobody": None, "frontend": "frontend1"}.get(late) or (m.master(where) if late == "master" else m.replica(where))
    with Mail(m) as mail:
        stop_directory(m)
        shutil.rmtree(directory_of(m))
        if late != "nobody":
            m.kill(name, signal.SIGSTOP)
        m.revive("mupdate")
        others = [n for n in ("frontend1", *m.member_names("backenda"), *m.member_names("backendb")) if n != name]
        wait_for(lambda: m.own_status("mupdate")["sessions"] >= len(others) and all(m.own_status(n)["registry"]["current"] for n in others),
                 "the others have connected")
        if late != "nobody":
            m.kill(name, signal.SIGCONT)
        settles(m, before)
        taken = dict(mail.taken)
        wait_for(lambda: all(mail.taken[u] > taken[u] for u in USERS), "mail is taken again", 60)
    assert not mail.refused


def test_a_frontend_without_a_list_waits_for_a_server_that_is_down(murder):
    """Only one of two servers comes back to an empty directory."""
    m, before = murder, records(murder)
    down = before["user.fred"]
    stop_directory(m)
    m.kill("frontend1")
    m.kill_together(*m.member_names(down))
    shutil.rmtree(directory_of(m))
    shutil.rmtree(os.path.join(configured(m, "frontend1", "configdirectory"), "mailboxes"))
    m.revive("mupdate")
    m.revive("frontend1")
    wait_for(lambda: awaited(m) == [down], "the other server has told its mailboxes")
    codes = [deliver(m, u)[0] for u in ("mary", "fred", "nobody")]
    assert codes == [250, 451, 451], "who may be at the server that is down is not unknown"
    mary = m.imap("mary")
    assert mary.create("Made")[0] == "OK" and mary.delete("Made")[0] == "OK", "others are served"
    answer = mary.select("NotThere")
    assert answer[0] == "NO" and b"[UNAVAILABLE]" in answer[1][0]
    fred = m.imap("fred")
    for answer in (fred.list(), fred.lsub(), fred.subscribe("Sent")):
        assert answer[0] == "NO" and b"[UNAVAILABLE]" in answer[1][0], "he is not told that he has no mailboxes"
    fred.logout()
    m.roost("mailbox", "give-up", down, "--murder", m.dir)
    wait_for(lambda: awaited(m) == [], "an operator has given it up")
    wait_for(lambda: deliver(m, "nobody")[0] == 550, "the frontend has heard of it")
    for n in m.member_names(down):
        m.revive(n)
    settles(m, before)
    wait_for(lambda: deliver(m, "fred")[0] == 250, "his mail is taken")
    wait_for(lambda: deliver(m, "nobody")[0] == 550, "the frontend's list is complete again")
    assert b"[NONEXISTENT]" in mary.select("NotThere")[1][0]
    mary.logout()


def test_an_old_copy_learns_what_is_newer(murder, tmp_path):
    """Mailboxes were made, renamed and deleted since, and each server has another master."""
    m = murder
    c = m.imap("fred")
    for name in ("Goes", "Old"):
        assert c.create(name)[0] == "OK"
    stop_directory(m)
    shutil.copytree(directory_of(m), tmp_path / "copy")
    log = pathlib.Path(m.dir, "log", "mupdate.log")
    before = log.stat().st_size
    m.revive("mupdate")
    # After a clean restart no server is awaited, so that does not show whether the masters are back.
    wait_for(lambda: len(set(re.findall(rb"directory\.server\.told .*server=(\w+)", log.read_bytes()[before:]))) == 2, "both masters have reported")
    assert c.delete("Goes")[0] == c.rename("Old", "New")[0] == c.create("Later")[0] == "OK"
    c.logout()
    wait_for(lambda: m.own_status("mupdate")["problems"] == [], "all members have joined the directory again")
    for s in ("backenda", "backendb"):
        m.wait_in_sync(s)
        m.roost("failover", s, "--murder", m.dir)
        m.wait_in_sync(s)
    now = records(m)
    assert "user.fred.New" in now and "user.fred.Later" in now and "user.fred.Goes" not in now
    with Mail(m) as mail:
        stop_directory(m)
        shutil.rmtree(directory_of(m))
        shutil.copytree(tmp_path / "copy", directory_of(m))
        m.revive("mupdate")
        settles(m, now)
    assert not mail.refused
    c = m.imap("fred")
    for name in ("New", "Later"):
        assert c.select(name)[0] == "OK"
    c.logout()

"""Stock clients do not notice that the masters of their servers are killed in the middle of what they do: no error, nothing lost, nothing there twice."""
import os
import pty
import random
import re
import select
import subprocess
import termios
import threading
import time

from fixtures import murder  # noqa: F401
from local import LocalMurder, password_of
from mail import Source
from mbsync import Sync, add, address
from model_faults import Faults
from offlineimap_client import Offline, add as append, all_marks, content
from roost import SEED, wait_for


def start_cluster():
    """Both servers are needed: each has two of the users."""
    print("ROOST_SEED", SEED)
    m = LocalMurder(["ann", "bob", "cleo", "dave"], restart=False).start()
    m.faults = Faults(m, SEED, ["kill"])
    return m


def kill_master_of(murder, user):
    home = murder.roost("mailbox", "find", f"user.{user}", "--murder", murder.dir).stdout
    murder.faults.one(next(s for s in murder.info["servers"] if s in home))


def run_while_masters_die(murder, user, argv, has_begun, env=None, kills=2):
    """What ARGV says; once HAS_BEGUN its master is killed, and again while it runs, KILLS times at most."""
    process = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", env=env)
    said = []
    reader = threading.Thread(target=lambda: said.extend(process.stdout))
    reader.start()
    count = 0
    try:
        wait_for(lambda: has_begun() or process.poll() is not None, "it has begun", 60, pause=0.02)
        while process.poll() is None and count < kills:
            kill_master_of(murder, user)
            count += 1
        process.wait(120)
        reader.join()
    finally:
        process.kill()
        process.wait()
    assert count > 0, "it was over before a master was killed"
    assert process.returncode == 0, "".join(said)[-3000:]
    return "".join(said)


def files_below(root):
    return sum(len(files) for _, _, files in os.walk(root))


def test_mbsync_in_the_middle(murder, tmp_path):
    rng, source, folders = random.Random(SEED), Source(SEED, "um"), ["INBOX", "List", "Tree", "Tree/a"]
    (tmp_path / "a").mkdir()
    (tmp_path / "b").mkdir()
    near, other = Sync(murder, "ann", tmp_path / "a"), Sync(murder, "ann", tmp_path / "b")
    for _ in range(400):
        add(near, rng.choice(folders), source, rng.choice(["", "S", "FS"]))
    marks = all_marks(near.content())
    c = murder.imap("ann")
    there = lambda: int(c.status("INBOX", "(MESSAGES)")[1][0].split()[-1].strip(b")")) > 50
    for sync, has_begun in ((near, there), (other, lambda: files_below(other.root) > 50)):
        said = run_while_masters_die(murder, "ann", ["mbsync", "-c", str(sync.rc), "-a"], has_begun)
        assert "rror" not in said, said[-3000:]
    c.logout()
    assert near.content() == other.content() and sorted(all_marks(other.content())) == sorted(marks), "none is lost, none is there twice"


def test_offlineimap_in_the_middle(murder, tmp_path):
    source, c = Source(SEED, "uo"), murder.imap("bob")
    c.create("Box")
    marks = [append(c, name, source, []) for name in ("INBOX", "Box") for _ in range(60)]
    c.logout()
    client = Offline(murder, "bob", tmp_path / "a")
    said = run_while_masters_die(murder, "bob", ["offlineimap", "-c", str(client.rc), "-o", "-u", "basic"], lambda: files_below(client.root) > 20,
                                 dict(os.environ, HOME=str(client.home)))
    assert "ERROR" not in said and "WARNING" not in said, said[-3000:]
    assert sorted(all_marks(client.content())) == sorted(all_marks(content(murder, "bob"))) == sorted(marks)


class Screen:
    """A full-screen program on a terminal of its own."""

    def __init__(self, argv, env):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            termios.tcsetwinsize(0, (40, 120))
            os.execvpe(argv[0], argv, env)
        self.shown = ""

    def wait_for(self, text, seconds=30):
        """What is shown from now on has TEXT."""
        end, begun = time.monotonic() + seconds, len(self.shown)
        while text not in self.shown[begun:]:
            assert time.monotonic() < end, f"{text} is not shown: {self.shown[-2000:]}"
            if select.select([self.fd], [], [], 0.2)[0]:
                self.shown += os.read(self.fd, 65536).decode("utf-8", "replace")

    def type(self, keys):
        os.write(self.fd, keys.encode())

    def end(self):
        try:
            while data := os.read(self.fd, 65536):
                self.shown += data.decode("utf-8", "replace")
        except OSError:
            pass
        os.close(self.fd)
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


def test_mutt_has_its_mailbox_open(murder, tmp_path):
    c = murder.imap("cleo")
    letter = lambda i: b"From: a@example.org\r\nSubject: letter %d\r\n\r\nBody number %d.\r\n" % (i, i)
    for i in range(3):
        c.append("INBOX", None, None, letter(i))
    rc = tmp_path / "muttrc"
    rc.write_text(f"""set imap_user=cleo
set imap_pass={password_of("cleo")}
set folder=imap://{address(murder)}/
set spoolfile=imap://{address(murder)}/INBOX
set ssl_starttls=no ssl_force_tls=no
set imap_idle=yes timeout=1 mail_check=1 delete=yes quit=yes move=no wait_key=no pager_stop
unset header_cache message_cachedir
macro index X "<first-entry><flag-message><sync-mailbox>"
""")
    screen = Screen(["mutt", "-n", "-F", str(rc)], dict(os.environ, TERM="xterm", HOME=str(tmp_path)))
    screen.wait_for("letter 2")
    for i in (3, 4):
        kill_master_of(murder, "cleo")
        c.append("INBOX", None, None, letter(i))
        screen.wait_for(f"letter {i}")
    screen.type("X")
    wait_for(lambda: c.select("INBOX")[0] == "OK" and c.search(None, "FLAGGED")[1] == [b"1"], "mutt has stored a flag", 20)
    complaints = re.findall(r".{0,60}(?:losed|onnection|rror|eopen).{0,60}", screen.shown)
    screen.type("q")
    assert screen.end() == 0 and not complaints, (complaints, screen.shown[-2000:])


def test_imaplib_is_in_idle(murder):
    c, other = murder.imap("dave", mailbox="INBOX"), murder.imap("dave")
    for i in range(3):
        tag = c._new_tag()
        c.send(tag + b" IDLE\r\n")
        assert c.readline().startswith(b"+")
        kill_master_of(murder, "dave")
        assert other.append("INBOX", None, None, b"Subject: %d\r\n\r\n" % i)[0] == "OK"
        assert c.readline() == b"* %d EXISTS\r\n" % (i + 1)
        c.send(b"DONE\r\n")
        while not (line := c.readline()).startswith(tag):
            assert line.startswith(b"* ") and b"BYE" not in line, line
        assert line.startswith(tag + b" OK"), line
        assert c.search(None, "SUBJECT", str(i))[1] == [b"%d" % (i + 1)]
    c.logout()
    other.logout()

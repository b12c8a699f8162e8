"""A Cyrus murder moves to Roost by the very words of docs/reference/cyrus-by-hand.md, and half of it back, while mail comes in."""
import collections
import contextlib
import imaplib
import itertools
import json
import os
import pathlib
import re
import socket
import subprocess
import threading

import pytest

from afternoon import HAPROXY, Site
from cyrus_murder import Session, available, message, ok, records
from local import Lmtp
from managesieve import ManageSieve, install
from pop3 import Pop3
from roost import PASSWORD, agreed_master, http, scram_line, wait_for

pytestmark = [pytest.mark.older_layout,
              pytest.mark.skipif(not available() or not os.path.exists(HAPROXY), reason="no Cyrus murder or HAProxy is installed, or not root")]
USERS = {"ann": "backenda", "bob": "backendb", "cleo": "backenda", "dave": "backendb"}
TREES = {"news": "backenda", "team": "backendb"}
SCRIPT = 'require "fileinto";\r\nif header :contains "subject" "filed" { fileinto "INBOX/Work"; }\r\n'
MBSYNC = """IMAPStore far
Host 127.0.0.1
Port {port}
User {user}
Pass secret1234
SSLType None
AuthMechs LOGIN

MaildirStore near
Path {dir}/
Inbox {dir}/INBOX
SubFolders Verbatim

Channel all
Far :far:
Near :near:
Patterns *
Sync Pull
Create Near
SyncState *
"""


class Mta(threading.Thread):
    """Delivers to everybody in turn, and most often to who is moving. What is deferred is sent again."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.port, self.moving, self.step = port, None, "directory"
        self.accepted, self.deferred, self.refused = [], collections.Counter(), []
        self.ending, self.turn = threading.Event(), threading.Lock()

    def attempt(self, name, subject):
        with self.turn, contextlib.closing(Lmtp(f"127.0.0.1:{self.port}")) as c:
            code, text = c.deliver("s@example.org", [name if name in USERS else "+" + name], message(subject))[0]
        if code // 100 == 4:
            self.deferred[self.step, text.split(" SESSIONID")[0]] += 1
        elif code == 250:
            self.accepted.append((name, name if name in TREES else "INBOX/Work" if "filed" in subject else "INBOX", subject))
        else:
            self.refused.append((self.step, name, text))
        return code // 100 != 4

    def run(self):
        everybody = itertools.cycle([*USERS, *TREES])
        for n in itertools.count():
            if self.ending.wait(0.01 if self.moving else 0.2):
                return
            name = self.moving if self.moving and n % 5 else next(everybody)
            wait_for(lambda: self.attempt(name, f"load{n}" + "filed" * (n % 7 < 3)), "the message is taken")

    def flow(self, count):
        goal = len(self.accepted) + count
        wait_for(lambda: len(self.accepted) >= goal, f"mail flows at {self.step}")

    @contextlib.contextmanager
    def aimed_at(self, name, step):
        self.moving, self.step = name, step
        self.flow(1)
        yield
        self.flow(2)
        self.moving = None


def fill(c, folder):
    for n, flags in enumerate([r"\Seen $Label1", r"\Deleted", r"\Flagged \Answered", "", r"\Draft", ""]):
        ok(c.append(folder, f"({flags})", '"11-Feb-2011 10:00:00 +0000"', message(f"old{n}")))
    ok(c.select(folder))
    ok(c.close())


def login(port, user):
    c = Session("127.0.0.1", port, timeout=30)
    c.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    c.login(user, PASSWORD)
    return c


def furnish(site):
    for name, backend in (USERS | TREES).items():
        ports, top = site.backends[backend].ports, f"user/{name}" if name in USERS else name
        with login(ports["imap"], "cyrus") as c:
            ok(c.create(top))
            ok(c.setquota(top, "(STORAGE 5000)"))
            if name in TREES:
                ok(c.setacl(top, "anyone", "lrsp"))
                ok(c.setacl(top, "cyrus", "lrswipkxtea"))
                ok(c.create(top + "/old"))
                fill(c, top)
                fill(c, top + "/old")
                continue
        with login(ports["imap"], name) as c:
            ok(c.create("INBOX/Work"))
            ok(c.subscribe("INBOX/Work"))
            fill(c, "INBOX")
            fill(c, "INBOX/Work")
            if name == "cleo":
                ok(c.setacl("INBOX/Work", "anyone", "lrs"))
        for script in "spare", "main":
            install(ports["sieve"], name, f"# {script} of {name}\r\n{SCRIPT}", script)
    for uid, user in enumerate(USERS, 3):
        for folder, backend in (TREES | {"user/cleo/Work": "backenda"}).items():
            with site.backends[backend].imap(user, folder.replace(f"user/{user}", "INBOX")) as c:
                ok(c.uid("STORE", str(uid), "+FLAGS", r"(\Seen)"))
                ok(c.close())


def names_in(answer):
    return sorted(x.split(b'"/" ')[1].decode().strip('"') for x in ok(answer) if x and b"\\Noselect" not in x)


def folder_facts(c, name):
    ok(c.select(name, readonly=True))
    facts = {key: c.response(key)[1] for key in ("UIDVALIDITY", "MAILBOXID")}
    for head, body in (x for x in ok(c.uid("FETCH", "1:*", "(FLAGS INTERNALDATE BODY.PEEK[])")) if isinstance(x, tuple)):
        facts[int(re.search(rb"UID (\d+)", head)[1])] = (set(imaplib.ParseFlags(head)) - {b"\\Recent"}, imaplib.Internaldate2tuple(head), body)
    facts["rights"] = set(ok(c.myrights(name))[0].decode().split()[-1])
    if name.startswith("INBOX"):
        words = ok(c.getacl(name))[0].decode().replace('"', "").split()
        facts["acl"] = {who: set(rights) for who, rights in zip(words[1::2], words[2::2])}
    if "/" not in name:
        facts["quota"] = re.findall(r"STORAGE \d+ (\d+)", str(ok(c.getquotaroot(name))))
    return facts


def user_facts(ports, user):
    with login(ports["imap"], user) as c:
        folders = names_in(c.list('""', "*"))
        facts = {(name, key): value for name in folders for key, value in folder_facts(c, name).items()}
        facts["", "lists"] = folders, names_in(c.lsub('""', "*"))
    with contextlib.closing(ManageSieve(ports["sieve"], user)) as c:
        facts["", "scripts"] = sorted(c.names()), c.get("main"), c.get("spare")
    with contextlib.closing(Pop3(ports["pop3"], user)) as c:
        facts.update({("", f"uidl {n}"): uidl for n, uidl in c.rows("UIDL").items()})
        c.ok("QUIT")
    return facts


def compare(ports, before):
    """What users see at a frontend. All that they saw BEFORE is still so."""
    after = {(user, *key): value for user in USERS for key, value in user_facts(ports, user).items()}
    differences = [(key, value, after.get(key)) for key, value in before.items() if after.get(key) != value]
    assert not differences, "\n".join(map(str, differences))
    return after


def subject_of(body):
    return re.search(rb"Subject: (\w+)", body)[1].decode()


def mbsync(ports, top, before):
    """The messages' files. Those from BEFORE are still there, and no message has come again."""
    runs = []
    for user in USERS:
        (top / user).mkdir(exist_ok=True)
        (top / f"{user}.rc").write_text(MBSYNC.format(port=ports["imap"], user=user, dir=top / user))
        runs.append(subprocess.Popen(["mbsync", "-c", top / f"{user}.rc", "all"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
    for run in runs:
        text = run.communicate(timeout=60)[0]
        assert run.returncode == 0 and b"change of UIDVALIDITY" not in text, text
    files = set(top.rglob("*,U=*"))
    assert before < files and len({(f.parent.parent, subject_of(f.read_bytes())) for f in files}) == len(files)
    return files


def replace_directory(site):
    other_account = {"members-backenda": "backenda1=backenda1"}
    mupdate = site.configure("mupdate", "mupdate", site.keys("servers: backenda") | {"servers": "backendb"} | other_account)
    site.run("user add backendb")
    with open(site.dir + "/users", "a") as f:
        f.write(scram_line("backenda1", PASSWORD))
    site.start(follower := site.configure("mupdate", "follow", site.keys("roost/follow\n")))
    site.run("curl")
    site.cyrus.d.kill()
    assert follower.stop() == 0
    site.run("mupdate export")
    site.start(mupdate)
    for backend in site.backends.values():
        assert backend.run("ctl_mboxlist", "-m").returncode == 0
    mupdate.values.update(site.keys("members-backendb") | other_account)
    assert mupdate.stop() == 0
    site.start(mupdate)
    site.run("user add roosta")
    with open(site.dir + "/users", "a") as f:
        f.writelines(scram_line(user, PASSWORD) for user in USERS)


def wait_for_pair(site, master):
    def pages():
        return [json.loads(http(site.daemons[name].values["admin_listen"], "/status.json")[1] or "{}") for name in ("roosta1", "roosta2")]
    wait_for(lambda: agreed_master(pages(), 2) == master, f"{master} is master of both")
    wait_for_address(site)


def wait_for_address(site):
    """HAProxy takes turns while it believes in both members."""
    wait_for(lambda: [login(site.ports["143"], "admin").logout() for _ in range(4)], "the address has followed")


def add_pair(site):
    for n in "12":
        keys = {k: v.replace(".21:", f".2{n}:") if k.endswith("_listen") else v for k, v in site.keys("servername: roosta").items()}
        site.start(site.configure("backend", "roosta" + n, keys | {"member": "roosta" + n, "partition-default": f"{site.dir}/spool{n}"}))
    site.start_haproxy()
    wait_for_pair(site, "roosta1")
    site.run("roost failover")
    wait_for_pair(site, "roosta2")


def assert_homes(site, homes):
    """By the directory; and Cyrus has kept nothing else."""
    found = {(name.removeprefix("user.").split(".")[0], *home) for name, home in records(site.cyrus).items()}
    assert found == {(name, "MAILBOX", server + "!default") for name, server in homes.items()}
    for server, backend in site.backends.items():
        assert {homes[name.removeprefix("user.").split(".")[0]] for name in backend.mailboxes()} <= {server}


def move_in(site, mta):
    for name, backend in site.backends.items():
        with open(backend.dir + "/imapd.conf", "a") as f:
            f.write(site.block("sync_authname"))
        site.run("$readers", name, readers=" ".join(USERS))
    for tree, backend in TREES.items():
        with mta.aimed_at(tree, "tree in"):
            site.run("standby adopt", backend, tree=tree, folders=f"{tree} {tree}/old", quota="STORAGE 5000")
    pathlib.Path(site.dir, "cyrus.password").write_text(PASSWORD)
    for user, backend in USERS.items():
        address = f"127.0.0.1:{site.backends[backend].ports['sieve']}"
        assert "1 with a script that will run" in site.run("sieve audit", backend, address=address, users=user)
    for user in "ann", "dave":
        site.run("-u $user", USERS[user], user=user)
    for user, backend in USERS.items():
        with mta.aimed_at(user, "user in"):
            ports = site.backends[backend].ports
            compared = site.run("xfer", backend, user=user, url=f"imap://127.0.0.1:{ports['imap']}", address=f"127.0.0.1:{ports['sieve']}")
            assert f"user.{user} on roosta: " in compared and " 0 differences" in compared, compared
    assert_homes(site, dict.fromkeys(USERS | TREES, "roosta"))


def move_half_back(site, mta):
    back = {"bob": "backendb", "cleo": "backenda", "news": "backenda"}
    for name, backend in back.items():
        with mta.aimed_at(name, "back"):
            site.run("move $user" if name in USERS else "move --shared", backend, user=name, tree=name)
    assert_homes(site, dict.fromkeys(USERS | TREES, "roosta") | back)


@pytest.fixture
def site():
    s = Site(list(USERS))
    s.cyrus.start()
    yield s
    s.stop()


@pytest.fixture
def mta(site):
    m = Mta(site.cyrus.f.ports["lmtp"])
    yield m
    m.ending.set()
    if m.is_alive():
        m.join()
    print(f"accepted: {len(m.accepted)}, refused: {m.refused}, deferred: {m.deferred}")


def test_the_afternoon(site, mta, tmp_path):
    old = site.cyrus.f.ports
    furnish(site)
    wait_for(lambda: "team.old" in site.cyrus.f.mailboxes(), "the frontend knows all mailboxes")
    facts, files = compare(old, {}), mbsync(old, tmp_path, set())
    assert [user for user in USERS if b"\\Seen" in facts[user, "news", 4][0]] == ["bob"]
    mta.start()
    replace_directory(site)
    add_pair(site)
    move_in(site, mta)
    facts, files = compare(old, facts), mbsync(old, tmp_path, files)

    # Between two deliveries: Cyrus's frontend cannot know whether one that is cut off was stored.
    with mta.aimed_at("ann", "failover"), mta.turn:
        site.daemons["roosta2"].kill()
    wait_for_address(site)
    site.start(site.daemons["roosta2"])
    facts = compare(old, facts)
    wait_for_pair(site, "roosta1")
    move_half_back(site, mta)

    site.start(site.configure("frontend", "front1", site.keys("member: front1")))
    mta.port, mta.step = site.front_ports["lmtp"], "frontend"
    facts, files = compare(site.front_ports, facts), mbsync(site.front_ports, tmp_path, files)
    mta.flow(len(USERS | TREES))
    mta.ending.set()
    mta.join()
    facts = compare(old, facts)
    stored = [(folder if folder in TREES else user, folder, subject_of(value[2])) for (user, folder, uid), value in facts.items()
              if isinstance(uid, int) and (folder.startswith("INBOX") or (user == "ann" and folder in TREES))]
    assert not mta.refused
    assert sorted(x for x in stored if x[2].startswith("load")) == sorted(mta.accepted)
    assert not site.unused

#!/usr/bin/python3
"""make_cluster.py EXECUTABLE LEVEL: write level-LEVEL.tar.xz. Level 5 was written by commit 65d68b50, and level 6 by 438b9958.

The archive has the files of a stopped cluster with two servers of two partitions each: compressed messages, Sieve scripts, a second
reader's seen state, a user who was moved to the other server and one who was moved to the other partition, the directory, a frontend's
copy of it, a full and an incremental backup, and the users file. It also records what that version's tools and IMAP sessions showed, for
tests/cluster/upgrade/test_released_cluster.py to compare."""
import json
import os
import shutil
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.update(ROOST=os.path.abspath(sys.argv[1]), ROOST_IS_RELEASED="yes")
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "lib"))

import released_cluster  # noqa: E402
from local import Lmtp  # noqa: E402
from managesieve import ManageSieve  # noqa: E402
from roost import Raw, roost  # noqa: E402


def run(frontend, user, *commands):
    client = Raw(frontend.imap).login(user)
    for command in commands:
        assert (done := client.cmd(command)[1]).startswith("OK"), (command, done)
    client.close()


def deliver(frontend, *subjects):
    lmtp = Lmtp(f"127.0.0.1:{frontend.lmtp}")
    for subject in subjects:
        text = f"From: zoe@example.org\r\nSubject: {subject}\r\n\r\n" + "".join(f"{subject}, line {n}\r\n" for n in range(400))
        assert {code for code, _ in lmtp.deliver("zoe@example.org", released_cluster.USERS, text.encode())} == {250}
    lmtp.close()


def fill(m, frontend):
    run(frontend, "admin", *(f"CREATE user/{user} backenda!default" for user in released_cluster.USERS),
        "SETQUOTA user/bob (STORAGE 100000 MESSAGE 5000)")
    for user in released_cluster.USERS:
        run(frontend, user, "CREATE Lists", "CREATE Sent (USE (\\Sent))", "SUBSCRIBE Lists", 'SETMETADATA Lists (/private/comment "mine")')
        sieve = ManageSieve(frontend.sieve, user)
        sieve.put("main", 'require "fileinto"; if header :contains "subject" "list" { fileinto "Lists"; }', activate=True)
        sieve.put("unused", "keep;")
        sieve.close()
    deliver(frontend, "one", "two", "three", "four", "list one", "list two", "list three")
    roost(m.first, "backup", f"{m.dir}/backup")
    for user in released_cluster.USERS:
        run(frontend, user, "SETACL Lists reader lrs", "SELECT INBOX", "STORE 1:3 +FLAGS (\\Seen kept)", "COPY 1 Sent",
            "STORE 2 +FLAGS (\\Deleted)", "EXPUNGE")
        run(frontend, "reader", f'SELECT "Other Users/{user}/Lists"', "STORE 1,3 +FLAGS (\\Seen)")
    tools = released_cluster.tools(m)
    roost(tools, "user", "move", "bob", "backendb")
    roost(tools, "user", "move", "eve", "--partition", "fast")
    deliver(frontend, "five", "list four")


def record(m):
    m.start()
    frontend = m.add_frontend()
    run(frontend, "admin", "CREATE user/reader backendb!fast")
    fill(m, frontend)
    shown = {"users": released_cluster.seen_by_users(frontend)}
    roost(m.first, "backup", f"{m.dir}/backup")
    m.stop()
    shown["dumps"] = {name: roost(member, "dump").stdout for name, member in m.members.items()}
    shown["export"] = roost(m.mupdate, "mupdate", "export").stdout
    with open(f"{m.dir}/shown.json", "w") as f:
        json.dump(shown, f, indent=1)
    with tarfile.open(f"{HERE}/level-{sys.argv[2]}.tar.xz", "w:xz", preset=9) as tar:
        for name in ("users", "mupdate", *m.members, frontend.name, "backup", "shown.json"):
            tar.add(f"{m.dir}/{name}", name)


def main():
    m = released_cluster.cluster()
    try:
        record(m)
    finally:
        for daemon in [*m.frontends, *m.members.values(), m.mupdate]:
            if daemon.process is not None:
                daemon.kill()
        shutil.rmtree(m.dir)


main()

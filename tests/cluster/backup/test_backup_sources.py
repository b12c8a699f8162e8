"""The exit status of a backup of an asynchronous or a remote replica, with and without the directory."""
import socket
import subprocess

import pytest

from relay import Relay
from roost import ROOST, wait_for
from server import Server


def back_up(top, *expected):
    """EXPECTED: (member, exit status, words of the output). They run side by side, as each may wait for the directory."""
    runs = [subprocess.Popen([ROOST, "backup", top / member.name, "-C", member.config], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                             text=True) for member, _, _ in expected]
    for run, (member, status, words) in zip(runs, expected):
        output = run.communicate(timeout=120)[0]
        assert run.returncode == status and words in output, (member.name, output)


def follows(s, member):
    return s.status(member).get("ready") and s.status(member)["applied"] == s.status(s.first)["applied"]


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_only_members_that_follow_make_good_backups(mode, tmp_path):
    with Server(4, {"sync_mode": mode, "sync_remote": "backenda4", "lease_ms": 4000}) as s:
        master, replica, cut_off, remote = s.members.values()
        lines = {cut_off: Relay(), remote: Relay()}
        for member, line in lines.items():
            s.relay(member, master, line)
        s.begin()
        for member in replica, cut_off, remote:
            member.start()
        s.wait_in_sync(3)
        wait_for(lambda: all(follows(s, m) for m in (replica, cut_off, remote)), "all have the master's mail")
        lines[cut_off].move(None)
        s.wait_in_sync(2)
        back_up(tmp_path, (master, 0, "was in sync"), (replica, 0, "was in sync" if mode == "sync" else "followed its master"),
                (cut_off, 1, "is not in sync"), (remote, 0, "followed its master"))
        assert s.mupdate.stop() == 0
        back_up(tmp_path, (master, 0, "was in sync"), (replica, 0, "followed its master"), (cut_off, 1, "NOT in sync"),
                (remote, 0, "followed its master"))
        lines[remote].move(None)
        wait_for(lambda: not s.status(remote)["ready"], "the remote member has lost its master")
        back_up(tmp_path, (remote, 1, "follows no master"))
        for member in replica, cut_off, remote, master:
            member.kill()
        for line in lines.values():
            line.close()
        # For one member the master neither accepts nor refuses connections: its queue is full.
        with socket.create_server(("127.0.0.1", 0), backlog=0) as silent, socket.create_connection(silent.getsockname()):
            cut_off.values["sync_peers"] = cut_off.values["sync_peers"].replace(f":{lines[cut_off].port}", f":{silent.getsockname()[1]}")
            cut_off.write()
            back_up(tmp_path, (master, 0, "is not known"), (cut_off, 1, "cannot be reached"), (remote, 1, "is not running"))

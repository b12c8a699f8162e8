"""What systemd and the package's restart rely on: the watchdog, sockets that are passed in, and `roost wait`."""
import contextlib
import os
import select
import socket
import subprocess

import scratch
import threads
from roost import ROOST, Murder, Raw, wait_for


def start_cluster():
    m = Murder(backends={"backenda": ["a1", "a2"]})
    m.start_pair()
    return m


def wait(member, *words):
    done = subprocess.run([ROOST, "wait", *words, "-C", member.config], capture_output=True, text=True)
    return done.returncode, done.stderr


def master_and_replica(murder):
    master = wait_for(murder.in_sync_master, "a master")
    return sorted(murder.members.values(), key=lambda d: d is not master)


def test_a_master_is_spare_only_with_a_partner_in_sync(murder):
    master, replica = master_and_replica(murder)
    assert wait(master, "spare") == wait(replica, "spare") == (0, "")
    assert wait(master, "spare", "soon")[0] == wait(master, "idle")[0] == 2
    assert "a backend's configuration" in wait(murder.mupdate, "spare")[1]
    replica.stop()
    wait_for(lambda: "no other member is up and in sync" in wait(master, "spare", "0")[1], "the master is needed")
    assert wait(replica, "in-sync", "0")[0] == 1
    replica.start()
    assert wait(replica, "in-sync") == wait(master, "spare") == (0, "")


def test_the_watchdog_hears_nothing_while_a_loop_hangs(murder, tmp_path, monkeypatch):
    def heard():
        words = []
        while select.select([supervisor], [], [], 0)[0]:
            words.append(supervisor.recv(100))
        return words

    _, replica = master_and_replica(murder)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind(f"{tmp_path}/notify")
        monkeypatch.setenv("NOTIFY_SOCKET", f"{tmp_path}/notify")
        monkeypatch.setenv("WATCHDOG_USEC", "300000")
        replica.stop()
        replica.start()
        assert wait(replica, "in-sync") == (0, "")
        for names in ["writer"], ["loop-1"], ["writer", "loop-1"]:
            wait_for(lambda: b"WATCHDOG=1" in heard(), "a sign of life")
            logged = len(replica.text())
            with contextlib.ExitStack() as stack:
                for name in names:
                    stack.enter_context(threads.stopped(replica.process.pid, name))
                wait_for(lambda: heard() == [] and not select.select([supervisor], [], [], 0.3)[0], "silence for a period")
                wait_for(lambda: all(f"thread={name}" in replica.text()[logged:] for name in names), "the log names each thread")
        wait_for(lambda: b"WATCHDOG=1" in heard(), "it goes on")


def test_a_client_waits_at_the_supervisors_socket_for_the_start(murder):
    front = murder.add_frontend()
    front.stop()
    front.login.start()
    with socket.create_server(("127.0.0.1", front.imap)) as used, socket.create_server(("127.0.0.1", 0)) as unused, open(front.log, "ab") as log:
        client = Raw(front.imap)
        front.process = scratch.popen(["sh", "-c", 'LISTEN_PID=$$ exec "$@" 3<&0 4<&1 </dev/null >&2', "sh", ROOST, "frontend", "-C", front.own_config()],
                                      stdin=used, stdout=unused, stderr=log, env={**os.environ, "LISTEN_FDS": "2"})
        assert client.line().startswith("* OK")
        client.close()
        wait_for(lambda: f"127.0.0.1:{unused.getsockname()[1]}" in front.text().partition("role.socket.unused")[2], "a warning")

"""A frontend is restarted while it is used: a second process with the same configuration takes over from the first. Clients connect all the time and
none is refused; sessions that there are go on with the old process; and a new process that fails leaves the old one serving."""
import contextlib
import http.client
import json
import os
import re
import signal
import socket
import ssl
import struct
import threading
import time

import pytest

import released
from certificates import certificate
from fixtures import own_murder  # noqa: F401
from registry import copy_path, writes_blocked
from roost import PASSWORD, Murder, Raw, free_port, http as get, send_signal, wait_for

# What a client sends at each port, one line after the other, and how each answer begins.
TALKS = {
    "imap": [("", "* OK"), (f"a LOGIN fred {PASSWORD}", "a OK"), ("b STATUS INBOX (MESSAGES)", "b OK"), ("c LOGOUT", "c OK")],
    "lmtp": [("", "220"), ("NOOP", "250"), ("QUIT", "221")],
    "pop3": [("", "+OK"), ("USER fred", "+OK"), (f"PASS {PASSWORD}", "+OK"), ("QUIT", "+OK")],
}


def start_cluster():
    m = Murder()
    m.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"
    m.start()
    m.create_user("fred")
    return m


def successor(m, old, executable=None, **values):
    """Another process of the same configuration but for VALUES. It takes OLD's place among those that the murder has."""
    new = old.successor(**values)
    new.log = os.path.join(m.dir, f"{old.name}.{free_port()}.log")
    new.imap, new.lmtp, new.pop3, new.admin = (int(new.values[f"{k}_listen"].rsplit(":", 1)[1]) for k in ("imap", "lmtp", "pop3", "admin"))
    new.executable = executable or old.executable
    m.frontends[m.frontends.index(old)] = new
    return new.start()


def retire(m, old):
    """The test ends OLD itself. Its login process stays in the cluster, and so its name is not reused."""
    m.frontends[m.frontends.index(old)] = old.login


def wait_until_it_serves(new):
    wait_for(lambda: " frontend.role.started " in new.text(), "the new process serves")


def ended(daemon):
    """Its exit status."""
    return daemon.process.wait(30)


def left(m, name):
    """What the process that finishes its sessions tells of itself."""
    class Local(http.client.HTTPConnection):
        def connect(self):
            self.sock = socket.socket(socket.AF_UNIX)
            self.sock.connect(f"{m.dir}/{name}/draining.sock")
    answers = []
    for path in ("/readyz", "/status.json", "/metrics"):
        with contextlib.closing(Local("localhost")) as c:
            c.request("GET", path)
            r = c.getresponse()
            answers.append((r.status, r.read().decode()))
    return answers


class Callers:
    """Clients that connect to each port one after the other, until the block ends."""

    def __init__(self, frontend):
        self.frontend, self.is_over = frontend, False
        self.served = {which: 0 for which in (*TALKS, "admin")}
        self.problems = []
        self.threads = [threading.Thread(target=self.call, args=[which], daemon=True) for which in self.served]

    def talk(self, which):
        if which == "admin":
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.frontend.admin, timeout=20)) as c:
                c.request("GET", "/readyz")
                assert c.getresponse().status == 200
            return
        with contextlib.closing(Raw(getattr(self.frontend, which))) as c:
            for say, want in TALKS[which]:
                if say:
                    c.send(say + "\r\n")
                line = c.line()
                while which == "imap" and line.startswith("* ") and not want.startswith("* "):
                    line = c.line()
                assert line.startswith(want), f"{say!r}: {line!r}"

    def call(self, which):
        while not self.is_over:
            try:
                self.talk(which)
                self.served[which] += 1
            except (OSError, AssertionError, http.client.HTTPException) as e:
                self.problems.append(f"{which}: {e!r}")

    def wait(self):
        """Until each port has served some more."""
        before = dict(self.served)
        wait_for(lambda: self.problems or all(self.served[w] >= before[w] + 3 for w in before), "clients are served")

    def __enter__(self):
        for t in self.threads:
            t.start()
        self.wait()
        return self

    def __exit__(self, *args):
        self.is_over = True
        for t in self.threads:
            t.join()
        assert not self.problems, self.problems[:10]


@pytest.mark.sanitized
def test_nobody_is_refused_and_sessions_go_on(murder, tmp_path):
    cert, key = certificate(tmp_path)
    old = murder.add_frontend({"imaps_listen": f"127.0.0.1:{free_port()}", "tls_server_cert": cert, "tls_server_key": key})
    plain = Raw(old.imap).login("admin")
    secret = Raw(int(old.values["imaps_listen"].split(":")[1]))
    secret.s = ssl.create_default_context(cafile=cert).wrap_socket(secret.s, server_hostname="127.0.0.1")
    secret.f = secret.s.makefile("rb")
    secret.login("fred")
    mta = Raw(old.lmtp)
    mta.line()
    kept = http.client.HTTPConnection("127.0.0.1", old.admin, timeout=20)
    kept.request("GET", "/metrics")
    kept.getresponse().read()

    new = old
    with Callers(old) as callers:
        for generation in range(3):
            new = successor(murder, new)
            wait_until_it_serves(new)
            if generation == 0:
                # A balancer that keeps its connection is told of the address, and then has to connect to the new process.
                kept.request("GET", "/readyz")
                answer = kept.getresponse()
                assert (answer.status, answer.getheader("Connection")) in ((200, "close"), (200, "Close"))
                ready, status, metrics = left(murder, old.name)
                assert ready[0] == 503 and json.loads(status[1])["draining"] and "roost_frontend_draining 1" in metrics[1]
            callers.wait()

    # The old process knows what has changed since.
    assert plain.cmd("CREATE user/fred/later")[1].startswith("OK")
    assert secret.cmd("SELECT later")[1].startswith("OK")
    again = Raw(new.imap).login("fred")
    assert again.cmd("SELECT later")[1].startswith("OK")
    again.close()
    mta.send("LHLO mta\r\nMAIL FROM:<>\r\nRCPT TO:<fred>\r\nDATA\r\n")
    assert [mta.reply()[0] for _ in range(4)] == [250, 250, 250, 354]
    mta.send("Subject: late\r\n\r\nlate\r\n.\r\nQUIT\r\n")
    assert [mta.reply()[0] for _ in range(2)] == [250, 221]
    assert plain.cmd("LOGOUT")[1].startswith("OK") and secret.cmd("LOGOUT")[1].startswith("OK")
    assert ended(old) == 0
    assert set(os.listdir(f"{murder.dir}/{old.name}")) - {f"trace-{old.name}"} == {"mailboxes", "registry-frontend-redacted1", "successor.sock"}

    # The mupdate server never took them for two frontends of one name, and knows the one that is left.
    frontends = json.loads(get(murder.mupdate.values["admin_listen"], "/status.json")[1])["frontends"]
    assert frontends[old.name]["up"]


def test_a_new_process_that_fails_changes_nothing(murder):
    old = murder.add_frontend()
    with socket.socket() as other, Callers(old) as callers:
        # It cannot open an address of its own.
        other.bind(("127.0.0.1", 0))
        other.listen()
        new = successor(murder, old, lmtp_listen=f"127.0.0.1:{other.getsockname()[1]}")
        assert ended(new) == 1 and "lmtp_listen" in new.tail() and "Address already in use" in new.tail()
        murder.frontends[-1] = old
        callers.wait()
        # It waits for a mupdate server that is not there, and is killed or stopped.
        for signo, status in ((signal.SIGKILL, -signal.SIGKILL), (signal.SIGTERM, 0)):
            new = successor(murder, old, mupdate_port=free_port())
            wait_for(lambda: "role.takeover.begun" in new.text(), "the new process has the sockets")
            busy = successor(murder, new)
            assert ended(busy) == 1 and "another process is about to take its place" in busy.tail()
            callers.wait()
            failures = old.text().count("role.successor.failed")
            new.process.send_signal(signo)
            assert ended(new) == status
            wait_for(lambda: old.text().count("role.successor.failed") == failures + 1, "the old process has noticed")
            murder.frontends[-1] = old
            callers.wait()
        # The next one finds everything as it was.
        new = successor(murder, old)
        wait_until_it_serves(new)
        callers.wait()
    assert ended(old) == 0


def test_the_old_process_dies_before_the_new_one_serves(murder):
    old = murder.add_frontend()
    assert murder.mupdate.stop() == 0
    new = successor(murder, old)
    wait_for(lambda: "role.takeover.begun" in new.text() and os.path.exists(f"{murder.dir}/{old.name}/mailboxes.next/data.mdb"),
             "the new process has the sockets")
    old.process.kill()  # its login process stays
    ended(old)
    with contextlib.closing(Raw(old.imap)) as waiting:
        murder.mupdate.start()
        waiting.login("fred")
        assert waiting.cmd("SELECT INBOX")[1].startswith("OK")
    assert os.listdir(f"{murder.dir}/{old.name}/mailboxes") and not os.path.exists(f"{murder.dir}/{old.name}/mailboxes.next")


def test_the_new_process_dies_while_the_old_one_finishes(murder):
    """The supervisor starts it again, and nothing is in its way."""
    old = murder.add_frontend()
    session = Raw(old.imap).login("fred")
    dead = successor(murder, old)
    wait_until_it_serves(dead)
    dead.process.kill()
    ended(dead)
    new = successor(murder, dead)
    wait_until_it_serves(new)
    assert "role.takeover.begun" not in new.text()
    with contextlib.closing(Raw(new.imap)) as c:
        c.login("fred")
    assert session.cmd("SELECT INBOX")[1].startswith("OK") and session.cmd("LOGOUT")[1].startswith("OK")
    session.close()
    assert ended(old) == 0


def test_other_addresses(murder):
    old = murder.add_frontend()
    new = successor(murder, old, lmtp_listen=f"127.0.0.1:{free_port()}")
    wait_until_it_serves(new)
    assert ended(old) == 0
    assert new.imap == old.imap and new.lmtp != old.lmtp
    for which in ("imap", "lmtp", "pop3"):
        with contextlib.closing(Raw(getattr(new, which))) as c:
            assert c.line().startswith(TALKS[which][0][1])
    with pytest.raises(ConnectionRefusedError):
        Raw(old.lmtp)


def clients_of(frontend):
    """One at each port, and how it is told to go."""
    clients = [(Raw(frontend.imap).login("fred"), "* BYE"), (Raw(frontend.lmtp), "421"), (Raw(frontend.pop3), "-ERR [SYS/TEMP]")]
    for c, _ in clients[1:]:
        c.line()
    return clients


def test_sessions_that_are_left_are_told(murder):
    old = murder.add_frontend({"drain_timeout_s": 1})
    clients = clients_of(old)
    new = successor(murder, old)
    for c, word in clients:
        assert c.line().startswith(word)
        c.close()
    assert ended(old) == 0 and "role.drain.ended name={} sessions=3".format(old.name) in old.text()
    wait_until_it_serves(new)


def test_many_sessions_are_told_one_after_the_other(murder):
    """All at once would come back at once."""
    old = murder.add_frontend({"drain_timeout_s": 1})
    clients = [Raw(old.imap) for _ in range(450)]
    for c in clients:
        assert c.line().startswith("* OK")
    wait_until_it_serves(successor(murder, old))
    times = []
    for c in clients:
        threading.Thread(target=lambda c=c: times.append((c.line()[:5], time.monotonic())), daemon=True).start()
    assert ended(old) == 0
    wait_for(lambda: len(times) == len(clients), "all have been told")
    assert {said for said, _ in times} == {"* BYE"}
    when = [t for _, t in times]
    assert max(when) - min(when) > 0.25
    for c in clients:
        c.close()


@pytest.mark.parametrize("has_successor", [False, True])
def test_sigterm_while_sessions_go_on(murder, has_successor):
    """Without a successor the first one lets them go on, as configured; and the next one ends them."""
    old = murder.add_frontend({"drain_at_stop": "yes", "drain_delay_ms": 0})
    clients = clients_of(old)
    if has_successor:
        wait_until_it_serves(successor(murder, old))
    else:
        old.process.terminate()
        wait_for(lambda: "role.drain.begun" in old.text(), "it accepts nobody any more")
        assert get(f"127.0.0.1:{old.admin}", "/readyz")[0] == 503
        with pytest.raises(ConnectionRefusedError):
            Raw(old.imap)
        retire(murder, old)
    assert clients[0][0].cmd("STATUS INBOX (MESSAGES)")[1].startswith("OK")
    old.process.terminate()
    for c, word in clients:
        assert c.line().startswith(word)
        c.close()
    assert ended(old) == 0


def test_a_process_that_hangs_keeps_its_place(murder):
    """A process can hang while it writes the registry, so the new one must not wait for that lock."""
    old = murder.add_frontend()
    with writes_blocked(copy_path(old)):
        send_signal(old.process.pid, signal.SIGSTOP)
        new = successor(murder, old)
        assert ended(new) == 1 and f"process {old.process.pid} serves with this configuration, and does not answer" in new.tail()
    old.process.send_signal(signal.SIGCONT)
    murder.frontends[-1] = old
    with contextlib.closing(Raw(old.imap)) as c:
        c.login("fred")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_process_of_the_released_version_keeps_its_place(own_murder):
    murder = own_murder
    old = murder.add_frontend(executable=released.executable())
    new = successor(murder, old, executable=murder.first.executable)
    assert ended(new) == 1 and "imap_listen" in new.tail() and "Address already in use" in new.tail()
    murder.frontends[-1] = old
    with contextlib.closing(Raw(old.imap)) as c:
        c.login("fred")


def is_alive(pid):
    try:
        with open(f"/proc/{pid}/cmdline") as f:
            return f.read() != ""
    except OSError:
        return False


class Supervisor:
    """Starts .frontend, and receives its notices as systemd does."""

    def __init__(self, murder, where, monkeypatch):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.socket.settimeout(20)
        self.socket.bind(f"{where}/notify")
        monkeypatch.setenv("NOTIFY_SOCKET", f"{where}/notify")
        self.frontend = murder.add_frontend()

    def next_word(self):
        """The next notice and its sender. The login process is another service."""
        text, more, _, _ = self.socket.recvmsg(200, socket.CMSG_SPACE(12))
        sender = struct.unpack("iii", more[0][2])[0]
        return self.next_word() if sender == self.frontend.login.process.pid else (text.decode(), sender)

    def successor_of(self, pid):
        """The process that takes over from PID on SIGUSR2."""
        os.kill(pid, signal.SIGUSR2)
        text, sender = self.next_word()
        assert text.startswith("MAINPID=") and sender == pid
        new = int(text[8:])
        assert self.next_word() == ("READY=1", new)
        return new


def test_sigusr2_starts_the_new_process(murder, tmp_path, monkeypatch):
    """The supervisor, which is told as systemd is, believes the old process only until that has named the new one."""
    supervisor = Supervisor(murder, tmp_path, monkeypatch)
    old = supervisor.frontend
    pid = old.process.pid
    assert supervisor.next_word() == ("READY=1", pid)
    # A configuration with an error: the new process ends.
    old.values["imap_listen"] = "nowhere"
    old.write()
    os.kill(pid, signal.SIGUSR2)
    wait_for(lambda: re.search("role.successor.ended .*status=1", old.text()), "the old process has noticed")
    old.values["imap_listen"] = f"127.0.0.1:{old.imap}"
    old.write()
    new = None
    try:
        with Callers(old) as callers:
            new = supervisor.successor_of(pid)
            assert ended(old) == 0
            retire(murder, old)
            callers.wait()
        os.kill(new, signal.SIGTERM)
        assert supervisor.next_word() == ("STOPPING=1", new)
        wait_for(lambda: not is_alive(new), "the new process has ended")
    finally:
        supervisor.socket.close()
        if new is not None and is_alive(new):
            os.kill(new, signal.SIGKILL)


def test_the_old_process_ends_when_the_new_one_fails(murder, tmp_path, monkeypatch):
    """systemd starts a service again when none of its processes is left, and does not hear of the new one's end while the old one is its
    parent. A process that was relieved in its turn is no failure."""
    supervisor = Supervisor(murder, tmp_path, monkeypatch)
    old = supervisor.frontend
    retire(murder, old)
    pids = [old.process.pid]
    assert supervisor.next_word() == ("READY=1", pids[0])
    try:
        with contextlib.closing(Raw(old.imap).login("fred")) as first:
            pids.append(supervisor.successor_of(pids[0]))
            pids.append(supervisor.successor_of(pids[1]))
            wait_for(lambda: not is_alive(pids[1]), "the second process has no sessions and ends")
            assert first.cmd("SELECT INBOX")[1].startswith("OK")
            os.kill(pids[2], signal.SIGTERM)
            assert supervisor.next_word() == ("STOPPING=1", pids[2])
            wait_for(lambda: not is_alive(pids[2]), "the third process has ended")
            assert first.cmd("NOOP")[1].startswith("OK")
            old.process.terminate()
            assert first.line().startswith("* BYE") and ended(old) == 0

        old.start()
        pids.append(old.process.pid)
        assert supervisor.next_word() == ("READY=1", pids[3])
        with contextlib.closing(Raw(old.imap).login("fred")) as session:
            pids.append(supervisor.successor_of(pids[3]))
            os.kill(pids[4], signal.SIGKILL)
            assert session.line().startswith("* BYE")
            assert ended(old) == 1 and "the process that had taken over failed" in old.tail()
    finally:
        supervisor.socket.close()
        for pid in pids:
            if is_alive(pid):
                os.kill(pid, signal.SIGKILL)

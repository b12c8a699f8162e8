"""The daemons as process 1, with no configuration file (docs/containers.md)."""
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest

import scratch
from api import Api, basic
from container import NAMESPACE, Container, children, environment, variables
from roost import PASSWORD, ROOST, Murder, Raw, free_port, is_running, ports, roost, wait_for

pytestmark = pytest.mark.real_time


class Containers:
    """A mupdate server, a pair and a frontend. The leases are so long that only the witness can cause a failover."""

    def __init__(self):
        self.plan = plan = Murder(backends={"backenda": ["a1", "a2"]}, limits={"lease_ms": 60000}, site=False)
        Path(plan.config).unlink()
        self.secret, self.imap, self.api = Path(plan.dir, "password"), free_port(), f"127.0.0.1:{free_port()}"
        self.secret.write_text(PASSWORD + "\n")
        front = {key: plan.first.values[key] for key in ("users_file", "admins", "proxyservers", "mupdate_server", "mupdate_port", "mupdate_password")}
        front |= {"member": "front", "configdirectory": f"{plan.dir}/front", "mupdate_authname": "frontend", "proxy_authname": "frontend",
                  "proxy_password_file": self.secret, "imap_listen": f"127.0.0.1:{self.imap}", "admin_listen": f"127.0.0.1:{free_port()}",
                  "api_listen": self.api}
        self.daemons = {"mupdate": ("mupdate", {**plan.mupdate.values, "admin_listen": f"127.0.0.1:{free_port()}"}),
                        **{name: ("backend", member.values) for name, member in plan.members.items()}, "front": ("frontend", front)}
        self.running = {}

    def start(self, *names, **settings):
        for name in names:
            role, values = self.daemons[name]
            self.running[name] = Container(self.plan.dir, name, {**variables(values), **settings}, role)
        for name in names:
            assert self[name].run("wait", "ready").returncode == 0, self[name].log.read_text()
        return self

    def __getitem__(self, name):
        return self.running[name]

    def login(self):
        return Raw(self.imap).login("fred")

    def stop(self):
        assert [container.stop() for container in reversed(self.running.values())] == [0] * len(self.running)


@pytest.fixture(scope="module", autouse=True)
def namespaces():
    if subprocess.run([*NAMESPACE, "true"], capture_output=True).returncode != 0:
        pytest.skip("no PID namespace can be created here")


def start_cluster():
    site = Containers().start("mupdate", "a1", "a2", "front")
    done = site["front"].run("user", "create", "fred", ROOST_MUPDATE_AUTHNAME="admin", stdin=PASSWORD + "\n")
    assert done.returncode == 0, done
    return site


def test_commands_use_the_variables_of_the_container(m):
    assert m.login().cmd("APPEND INBOX {12+}\r\nSubject: a\r\n")[1].startswith("OK")
    for name in m.running:
        done = m[name].run("config", "check")
        assert (done.returncode, done.stdout) == (0, "the environment: 0 problems\n"), done
    assert "backenda" in m["front"].run("status").stdout
    assert m["a1"].run("wait", "in-sync").returncode == 0
    assert m["a1"].run("verify").returncode == 0
    assert list(Path(m.plan.dir).glob("*.conf")) == []


def test_the_api_uses_the_variables_of_the_container(m):
    api = Api(m.api, basic("admin", PASSWORD))
    api.post("/users", {"name": "mary", "password": "a long password"})
    Raw(m.imap).login("mary", '"a long password"').close()


def test_sighup_reads_a_secret_file_again(m):
    front = m["front"]
    for count, secret in enumerate(["another", PASSWORD], 1):
        m.secret.write_text(secret)
        os.kill(front.init, signal.SIGHUP)
        front.wait_for_event("changed=proxy_password", count)


def test_orphans_are_reaped(m):
    front = m["front"]
    before = children(front.init)
    subprocess.run(front.enter("sh", "-c", "sleep 600 &"), check=True)
    [orphan] = set(children(front.init)) - set(before)
    os.kill(orphan, signal.SIGTERM)
    wait_for(lambda: children(front.init) == before, "no zombie")


def test_the_container_continues_with_a_successor(m):
    front = m["front"]
    [first] = children(front.init)
    session = m.login()
    os.kill(front.init, signal.SIGUSR2)
    front.wait_for_event("role.successor.serves")
    assert session.cmd("LOGOUT")[1].startswith("OK")
    wait_for(lambda: not is_running(first), "the first process ends")
    session = m.login()
    os.kill(front.init, signal.SIGUSR2)
    front.wait_for_event("role.successor.serves", 2)
    assert session.cmd("NOOP")[1].startswith("OK")
    assert front.stop(signal.SIGINT) == 0  # which ends the draining process, too
    assert "no daemon answers" in roost("wait", "ready", "0", base_env=environment(front.settings), status=None).stderr
    m.start("front")


def test_the_witness_outlives_a_killed_backend(m):
    for name in "a1", "a2":
        assert m[name].run("wait", "in-sync").returncode == 0
    master, replica = sorted(["a1", "a2"], key=m.plan.is_master, reverse=True)
    [backend] = children(m[master].init)
    os.kill(backend, signal.SIGKILL)
    assert m[master].process.wait(30) == 128 + signal.SIGKILL
    m[replica].wait_for_event("driver.witness.told")
    assert m.login().cmd("SELECT INBOX")[1].startswith("OK")
    m.start(master)


def test_ctrl_c_reaches_the_daemon_once(m):
    """A second signal would end the session that the frontend waits for."""
    assert m["front"].stop() == 0
    keyboard, terminal = os.openpty()
    settings = {**m["front"].settings, "ROOST_DRAIN_AT_STOP": "yes", "ROOST_DRAIN_DELAY_MS": "0"}
    front = Container(m.plan.dir, "terminal", settings, "frontend", terminal=terminal)
    assert front.run("wait", "ready").returncode == 0
    session = m.login()
    os.write(keyboard, b"\x03")
    front.wait_for_event("role.stop.begun")
    assert session.cmd("NOOP")[1].startswith("OK") and session.cmd("LOGOUT")[1].startswith("OK")
    assert front.process.wait(60) == 0
    os.close(keyboard)
    os.close(terminal)
    m.start("front")


def test_the_engine_receives_the_notice_of_readiness(m):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as engine:
        engine.bind(f"{m.plan.dir}/notify")
        engine.settimeout(30)
        assert m["front"].stop() == 0
        m.start("front", NOTIFY_SOCKET=engine.getsockname())
        assert engine.recv(100) == b"READY=1"


def test_sigterm_ends_a_daemon_that_has_no_handler_yet(tmp_path):
    os.mkfifo(tmp_path / "fifo")
    waiting = Container(tmp_path, "waiting", {}, "sieve", "check", "fifo")
    wait_for(lambda: children(waiting.init), "the child")
    assert waiting.stop() == 128 + signal.SIGTERM


@pytest.mark.parametrize("words, status", [(["--version"], 0), (["frontend"], 1), (["xyzzy"], 2), (["status", "--check"], 3)])
def test_the_exit_status_is_that_of_the_command(words, status):
    assert roost(*words, program=[*NAMESPACE, ROOST], base_env=environment({"ROOST_MEMBER": "front"}), status=None).returncode == status


def test_a_local_cluster_is_one_container():
    directory, base = scratch.directory("roost-murder."), ports.block()
    demo = Container(directory, "demo", {"HOME": directory}, "murder", "--dir", "roost-murder", "--pairs", "1", "--port-base", str(base),
                     "--user", "fred:hidden")
    wait_for(Path(directory, "roost-murder/murder.json").exists, "the cluster", 90)
    assert "fred" in demo.run("user", "list").stdout
    assert b"hidden" not in Path(f"/proc/{demo.init}/cmdline").read_bytes()
    assert demo.stop() == 0
    ports.give_back(base)

"""Each process refuses the calls and the files that its role does not need, and the executable is hardened."""
import ctypes
import errno
import os
import platform
import re
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

import scratch
from api import Api, basic
from certificates import certificate, presented
from container import children
from documents import with_attachments
from imap_commands import must, ok
from postfix_queue import PostfixQueue
from roost import PASSWORD, ROOST, ROOT, Murder, free_port, is_running, reload, status, wait_for
from schedule import preload
from watched import problems

LANDLOCK = ctypes.CDLL(None).syscall(444, None, 0, 1)
needs_landlock = pytest.mark.skipif(LANDLOCK < 2, reason="this kernel has no Landlock")
REFUSED = errno.ENOSYS, errno.EACCES, errno.EACCES
CONVERTER = """#!/usr/bin/python3 -I
import errno, os, socket, sys
for line in sys.stdin:
    name, attempt = line.split(" ", 1)
    try:
        eval(attempt)
        print(name + "worked")
    except OSError as e:
        print(name + errno.errorcode[e.errno])
"""


@pytest.fixture(scope="module")
def probe_library():
    path = scratch.directory("roost-probe.") + "/probe.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", path, f"{ROOT}/tests/lib/sandbox_probe.c", "-ldl"], check=True)
    return path


@pytest.fixture
def outside():
    path = Path(scratch.directory("roost-outside."))
    (path / "file").write_text("keep;\n")
    return path


@pytest.fixture
def site():
    m = Murder(loops=1)
    yield m
    m.stop()


@pytest.fixture
def probed(site, outside, probe_library, monkeypatch):
    """Processes try to read a file that no key names, and to write to one that they only need to read."""
    monkeypatch.setenv("LD_PRELOAD", preload(probe_library))
    monkeypatch.setenv("ASAN_OPTIONS", os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    monkeypatch.setenv("PROBE_READ", str(outside / "file"))
    monkeypatch.setenv("PROBE_WRITE", site.users)
    return site


def probes(text):
    return {name: tuple(map(int, errors)) for name, *errors in re.findall(r"probe (\S+) (\d+) (\d+) (\d+)\n", text)}


def results(daemon):
    return {errors for name, errors in probes(daemon.text()).items() if name not in ("fork", "roost-launcher")}


def launcher_of(daemon):
    return next(pid for pid in children(daemon.process.pid) if Path(f"/proc/{pid}/comm").read_text() == "roost-launcher\n")


def filters(task):
    return int(re.search(r"Seccomp_filters:\s+(\d+)", Path(task, "status").read_text())[1])


@pytest.mark.smoke
@pytest.mark.older_layout
@needs_landlock
def test_all_threads_of_the_daemons_and_the_api_are_confined(probed):
    front = probed.start().add_frontend(web=True)
    Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD)).get("/users")
    assert {"roost-spawner", "roost-api"} <= set(probes(front.text()))
    for d in probed.mupdate, probed.first, front:
        assert results(d) == {REFUSED}
        assert filters(f"/proc/{d.process.pid}") == filters("/proc/self") + 1
    assert status(front)["sandbox"] == status(probed.first)["sandbox"] == {"seccomp": True, "landlock": LANDLOCK}
    assert not [code for code, _ in problems(front) if code in ("sandbox_incomplete", "launcher_lost")]


@needs_landlock
def test_the_login_process_is_confined(probed):
    front = probed.start().add_frontend(web=True)
    Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD)).get("/users")
    assert "roost-api" in probes(front.login.text()) and results(front) == results(front.login) == {REFUSED}
    assert filters(f"/proc/{front.login.process.pid}") == filters("/proc/self") + 1


def test_without_the_key_nothing_is_refused(probed):
    probed.first.values["sandbox"] = "no"
    assert "sandbox" not in status(probed.start().first)
    assert {errors[1:] for errors in results(probed.first)} == {(0, 0)}
    assert filters(f"/proc/{probed.first.process.pid}") == filters("/proc/self")


@needs_landlock
def test_the_queue_service_is_confined(probed, capfd):
    queue = PostfixQueue(scratch.directory("roost-queue."))
    try:
        def answers():
            with socket.socket(socket.AF_UNIX) as s:
                s.connect(str(queue.socket))
                s.shutdown(socket.SHUT_WR)
                return s.recv(100)
        wait_for(answers, "a process has served the connection")
        assert probes(capfd.readouterr().err)["fork"] == REFUSED
    finally:
        queue.close()


@needs_landlock
@pytest.mark.parametrize("version", [None, "2"])
def test_the_converter_has_no_network_and_no_files(probed, outside, monkeypatch, version):
    if version:
        monkeypatch.setenv("PROBE_LANDLOCK", version)
    program = Path(probed.dir, "converter")
    program.write_text(CONVERTER)
    program.chmod(0o700)
    probed.first.values.update(search_converter=program, sandbox_converter_paths=outside)
    mail = probed.first.values["partition-default"]
    attempts = {"open('/dev/stdin')": "worked", f"open('{outside}/file')": "worked",
                "socket.socket()": "ENOSYS", "socket.socket(socket.AF_UNIX)": "ENOSYS", f"os.chmod('{mail}', 0o700)": "ENOSYS",
                f"os.truncate('{outside}/file', 0)": "ENOSYS", f"os.open('{outside}/file', os.O_TRUNC)": "ENOSYS",
                f"open('{probed.users}')": "EACCES", f"os.listdir('{mail}')": "EACCES", f"open('{mail}/new', 'w')": "EACCES",
                "os.kill(os.getppid(), 0)": "EPERM" if LANDLOCK >= 6 and not version else "worked"}
    message = with_attachments("".join(f"try{i}x {attempt}\n" for i, attempt in enumerate(attempts)).encode())
    probed.start().create_user("fred")
    c = probed.raw().login("fred")
    c.send(b"a APPEND INBOX {%d+}\r\n%s\r\n" % (len(message), message))
    ok(c.until("a"))
    must(c, "SELECT INBOX")
    for i, (attempt, result) in enumerate(attempts.items()):
        assert "SEARCH 1" in str(c.cmd(f"SEARCH BODY try{i}x{result}")), attempt


@pytest.mark.parametrize("variable, value, words", [("PROBE_LANDLOCK", "0", "Landlock is not available"), ("PROBE_LANDLOCK", "1", "Landlock is too old"),
                                                    pytest.param("PROBE_NO_SECCOMP", "1", "seccomp is not available", marks=needs_landlock)])
def test_a_missing_mechanism_is_reported_and_the_other_one_applies(probed, monkeypatch, variable, value, words):
    monkeypatch.setenv(variable, value)
    probed.start().create_user("fred")
    must(probed.raw().login("fred"), "SELECT INBOX")
    [(call, *files)] = results(probed.first)
    assert (call == errno.ENOSYS, files) == ((True, [0, 0]) if "Landlock" in words else (False, [errno.EACCES] * 2))
    assert re.search(f"warning sandbox.mechanism.missing .*{words}", probed.first.text())
    assert words in wait_for(lambda: problems(probed.first).get(("sandbox_incomplete", probed.first.name)), "the status warns")


@needs_landlock
def test_a_new_path_needs_a_restart(site, outside):
    site.start().expect_event("config.file.refused")
    assert f"backup_test_directory: {outside} is outside the sandbox" in reload(site.first, backup_test_directory=outside)
    log = reload(site.first, backup_test_directory=None, sieve_default=outside / "file")
    assert "config.file.refused" in log and re.search("sandbox.path.outside .*key=sieve_default", log)
    assert status(site.first)["ready"]
    site.first.stop()
    site.first.start()
    site.wait_until_ready()
    (outside / "other").write_text("keep;\n")
    assert "config.file.taken" in reload(site.first, sieve_default=outside / "other")


@needs_landlock
def test_a_certificate_is_renewed_behind_its_links(site, outside):
    def renew(folder, serial):
        for new in certificate(outside):
            (outside / "live" / new.name).unlink(missing_ok=True)
            (outside / "live" / new.name).symlink_to(new.rename(outside / folder / f"{serial}{new.name}"))
        return ssl.PEM_cert_to_DER_cert((outside / "live/cert.pem").read_text())

    for name in "live", "archive", "elsewhere":
        (outside / name).mkdir()
    renew("archive", 1)
    port = free_port()
    site.first.values.update(tls_server_cert=outside / "live/cert.pem", tls_server_key=outside / "live/key.pem", imaps_listen=f"127.0.0.1:{port}")
    site.start()
    second = renew("archive", 2)
    assert "sandbox" not in reload(site.first) and presented(port, "roost") == second
    renew("elsewhere", 3)
    site.expect_event("backend.tls.unreadable")
    assert re.search("sandbox.path.outside .*key=tls_server_cert", reload(site.first)) and presented(port, "roost") == second


@needs_landlock
def test_a_successor_has_a_sandbox_of_its_own(probed, outside):
    front = probed.start().add_frontend()
    launcher = launcher_of(front)
    front.values["sandbox_read_paths"] = outside
    front.write()
    front.process.send_signal(signal.SIGUSR2)
    pid = int(wait_for(lambda: re.search(r"role.successor.serves .*pid=(\d+)", front.text()), "the successor serves")[1])
    try:
        assert front.process.wait(30) == 0
        front.process = None
        assert probes(front.text())["registry"] == (errno.ENOSYS, 0, errno.EACCES)
        assert filters(f"/proc/{pid}") == filters("/proc/self") + 1
        wait_for(lambda: not is_running(launcher), "the old launcher has ended")
    finally:
        os.kill(pid, signal.SIGKILL)


def test_a_learner_runs_outside_the_sandbox(site, outside):
    """As sendmail does, which has to gain a group."""
    program, report = outside / "learn", outside / "report"
    program.write_text(f"#!/bin/sh\ngrep -E 'NoNewPrivs|Seccomp_filters' /proc/self/status >{report}\n")
    program.chmod(0o700)
    site.start().create_user("fred")
    reload(site.first, sieve_learn_spam=program)
    c = site.raw().login("fred")
    for command in "CREATE Junk (USE (\\Junk))", "APPEND INBOX {14+}\r\nSubject: a\r\n\r\n", "SELECT INBOX", "COPY 1 Junk":
        must(c, command)
    assert set(wait_for(report.read_text, "the learner has run").splitlines()) < set(Path("/proc/self/status").read_text().splitlines())


def test_the_status_reports_a_lost_launcher(site):
    os.kill(launcher_of(site.start().first), signal.SIGKILL)
    wait_for(lambda: ("launcher_lost", site.first.name) in problems(site.first), "the status warns")
    assert "config.file.taken" in reload(site.first, max_connections=100)


@pytest.mark.smoke
def test_the_executable_is_hardened():
    elf = subprocess.run(["readelf", "-Wld", "--dyn-syms", ROOST], capture_output=True, text=True, check=True).stdout
    if re.search("__[at]san_|__sancov", elf):
        pytest.skip("instrumented builds have fixed addresses")
    for sign in "GNU_RELRO", "BIND_NOW", "Flags:.* PIE", "GNU_STACK.* RW ", "__stack_chk_fail", "__snprintf_chk":
        assert re.search(sign, elf), sign
    if platform.machine() == "x86_64":
        code = Path(ROOST).read_bytes()
        assert code.count(bytes.fromhex("f30f1efa")) > 1000  # endbr64
        grow_stack_by_page = "4881ec00100000"
        assert any(bytes.fromhex(grow_stack_by_page + touch) in code for touch in ("800c2400", "48c70424"))  # GCC's orb, or Clang's movq

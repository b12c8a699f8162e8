"""The page, the verbs, /metrics and /readyz tell the same of a murder that is hurt. tests/unit/observe/test_health.c has the rules."""
import contextlib
import http.server
import json
import os
import pty
import select
import socket
import subprocess
import termios
import threading
from unittest import mock

import pytest

import released
import scratch
from local import Lmtp
from roost import ROOST, Daemon, Murder, free_port, metrics_of, wait_for, without_own_labels
from watched import VALID_S, WatchedMurder, get, problems, wait_problems

pytestmark = pytest.mark.threads


def start_cluster():
    return WatchedMurder(["backenda"], 1)


def wait_text(daemon, path, text):
    """On a busy machine, a round may miss a daemon's answer."""
    wait_for(lambda: text in without_own_labels(get(daemon, path)[1]), f"{path} of {daemon.name} has {text}")


def test_all_is_well(m):
    front, (master, _) = m.frontends[0], m.pair()
    assert m.imap("admin", member=front).create("user/fred")[0] == "OK"
    Lmtp(f"127.0.0.1:{front.lmtp}").deliver("a@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")
    for d in front, master:
        wait_problems(d)
        assert "roost_delivery_seconds_count 1\n" in metrics_of(d)
        assert f"http://127.0.0.1:{m.mupdate.admin}/" in get(d, "/")[1]
    wait_text(front, "/metrics", 'roost_frontend_reaches{target="backenda"} 1')
    wait_for(lambda: (r := m.roost("status", "--check", m.first, status=None)).returncode == int("disk free" in r.stdout), "the check passes")
    assert m.roost("failover", "backenda", m.first).returncode == 0
    wait_for(lambda: f"{master.name} handed over in order" in m.roost("top", m.first, status=None).stdout, "the reason is told")


def test_top_gives_the_terminal_back(m):
    ours, its = pty.openpty()
    before, shown = termios.tcgetattr(its), b""
    top = scratch.popen([ROOST, "top", "-C", m.first.config], stdin=its, stdout=its, env={**os.environ, "TERM": "xterm"})
    while shown.count(b"FREE DISK") < 2:
        assert select.select([ours], [], [], 30)[0], shown
        shown += os.read(ours, 65536)
    top.terminate()
    assert top.wait(30) == 0 and termios.tcgetattr(its) == before and b"backenda2" in shown
    os.close(ours)
    os.close(its)


def test_a_dead_master_is_one_problem_everywhere(m):
    dead, heir = m.pair()
    dead.kill()
    words = f"; {heir.name} serves, no second copy"
    for d in heir, m.frontends[0], m.mupdate:
        wait_problems(d, ("member_down", dead.name))
        wait_text(d, "/", words)
        wait_text(d, "/readyz?verbose", words)
        wait_text(d, "/metrics", f'roost_problem{{kind="member_down",severity="warning",subject="{dead.name}"}} 1')
        wait_for(lambda: get(d, "/readyz") == (200, "ready\n"), "it is ready")
    for args, code in (["status"], 0), (["status", "--check"], 1), (["status", "--json"], 0), (["top"], 0):
        wait_for(lambda: (r := m.roost(*args, m.first, status=None)).returncode == code and words in r.stdout, f"{args} tells it")
    assert json.loads(get(heir, "/status.json")[1])["last_failover"]["why"] in ("ended", "silent")
    dead.start()


def test_a_silent_status_port_holds_nothing_up(m):
    front, (_, replica) = m.frontends[0], m.pair()
    replica.kill()
    with socket.create_server(("127.0.0.1", replica.admin)):
        def waiting_reader():
            reader = socket.create_connection(("127.0.0.1", front.admin))
            reader.sendall(b"GET / HTTP/1.0\r\n\r\n")
            assert [get(front, path)[0] for path in ("/readyz", "/role", "/metrics")] == [200] * 3
            return reader.close() if select.select([reader], [], [], 0)[0] else reader
        with wait_for(waiting_reader, "others are answered while the page waits"):
            assert front.stop() == 0
    replica.start()
    wait_for(front.start().has_started, "the frontend is back")


def test_only_plain_and_bounded_answers_count(m):
    _, replica = m.pair()
    replica.kill()
    page = {"server": "backenda", "member": replica.name}

    def shown():
        members = json.loads(m.roost("status", "--json", m.first, status=None).stdout)["servers"][0]["members"]
        return next(x["status"] for x in members if x["name"] == replica.name)

    class Mock(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            with contextlib.suppress(OSError):
                self.wfile.write((f"HTTP/1.0 200 OK\r\n\r\n{json.dumps(page)}" if self.path == "/other" else answer).encode())

    with http.server.HTTPServer(("127.0.0.1", replica.admin), Mock) as mock:
        threading.Thread(target=mock.serve_forever, args=(0.02,), daemon=True).start()
        for head, body, want in (("200 OK", json.dumps(page), page), ("200 OK", json.dumps(page) + " " * 2**20, {}),
                                 ("200 OK", "[1]", {}), ("200 OK", "", {}), ("302 Found\r\nLocation: /other", "", {})):
            answer = f"HTTP/1.0 {head}\r\n\r\n{body}"
            wait_for(lambda: shown() == want, head)
        mock.shutdown()
    replica.start()


def test_a_frontend_that_is_refused_or_locks_users_out(m):
    front = m.frontends[0]
    m.pair()
    m.expected |= {"frontend.imap.auth_refused", "frontend.lmtp.auth_refused"}
    front.stop()
    m.certify(-3 * 3600)
    with mock.patch.dict(front.ACCOUNT, proxy_password="wrong"):
        front.start()
    found = wait_problems(m.first, ("certificate_invalid", front.name), ("server_unreachable", "backenda"), ("users_not_served", "backenda"))
    assert "Users are locked out: the certificate of frontend1 expired 3 h ago" in found.values()
    assert get(front, "/readyz") == (503, "not ready\ncertificate: its certificate is expired or not valid yet\n")
    wait_for(lambda: m.roost("status", "--check", m.first, status=None).returncode == 2, "the check is critical")
    front.write()
    m.certify(VALID_S)
    wait_problems(front)
    assert get(front, "/readyz")[0] == 200


def test_status_names_the_mupdate_server_that_has_answered(m, tmp_path):
    values = {k: v for k, v in m.first.values.items() if k.startswith("mupdate_")}
    tool = Daemon(tmp_path, "tool", "tool", {**values, "mupdate_server": f"127.0.0.1:{free_port()} 127.0.0.1"})
    tool.write()
    report = subprocess.run([ROOST, "status", "-C", tool.config], capture_output=True, text=True, timeout=60).stdout
    assert report.startswith(f"mupdate server 127.0.0.1, port {m.mupdate_port}\n")


def test_without_the_mupdate_server(m, tmp_path):
    m.pair()
    wait_problems(m.first)
    m.mupdate.kill()
    wait_problems(m.frontends[0], ("mupdate_down", "mupdate"))
    values = {k: v for k, v in m.first.values.items() if k.startswith("mupdate_")}
    tool = Daemon(tmp_path, "tool", "tool", {**values, "status_from": f"127.0.0.1:{m.mupdate.admin} 127.0.0.1:{m.first.admin}"})
    tool.write()
    apart = scratch.popen([ROOST, "status", "--check", "-C", tool.config], stdout=subprocess.PIPE, text=True)
    r = m.roost("status", m.first, status=None)
    assert r.returncode == 1 and "cannot query the mupdate server" in r.stderr
    assert r.stdout.count("in-sync") == 2 and "frontend1" in r.stdout and "The mupdate server is down" in r.stdout
    report = apart.communicate(timeout=60)[0]
    assert apart.returncode == 1 and "The mupdate server is down" in report
    m.mupdate.start()
    wait_for(m.mupdate.has_started, "it is back")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_released_daemons_raise_no_alarm():
    old, mixed = released.executable(), Murder(backends={"backenda": ["backenda1", "backenda2"]}, notes_logins=True)
    mixed.mupdate.executable = mixed.first.executable = old
    try:
        mixed.start_pair()
        mixed.add_frontend(executable=old)
        front = mixed.add_frontend()
        # The new member tells of the format if it has become master.
        wait_for(lambda: {kind for kind, _ in problems(front)} - {"format_held"} == {"versions_differ"}, "only notices")
    finally:
        mixed.stop()

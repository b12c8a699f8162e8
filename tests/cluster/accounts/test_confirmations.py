"""A command reports a change of the accounts as done only if no frontend can still act on the old records, and names the daemons that have
not confirmed it. A missing answer is never reported as "no"."""
import collections
import concurrent.futures
import contextlib
import json
import signal
import socket
import subprocess

import pytest

import registry
import threads
from api import Api, basic
from etcd import At
from fixtures import directories_on_etcd, own_directory, own_murder, single_etcd  # noqa: F401
from host_records import planned, write_joined, write_plan
from imap_commands import messages, must
from local import Lmtp
from managesieve import install
from mupdate import Directory, Mupdate, heard, serves
from relay import Relay
from roost import PASSWORD, ROOST, Murder, free_port, http, scram_line, send_signal, status, wait_for
from tools import write_admin_config

pytestmark = pytest.mark.sanitized


def start_cluster():
    m = Murder(users=()).start()
    m.front = m.add_frontend(web=True)
    wait_for(lambda: status(m.first)["keeps_accounts"], "the cluster keeps accounts")
    assert run(m, "user", "create", "ann", "--password-stdin", stdin=PASSWORD).returncode == 0
    return m


@pytest.fixture(name="m")
def cluster(own_murder):  # noqa: F811
    return own_murder


def run(m, *words, stdin=""):
    r = subprocess.run([ROOST, *words, "-C", m.config], input=stdin + "\n", capture_output=True, text=True, timeout=120, check=False)
    print("$ roost", *words, "\n" + r.stdout + r.stderr)
    return r


def without_strict_revocations(m):
    """For commands, and for the frontends that are added later."""
    m.rules = {"strict_revocations": None}
    write_admin_config(m.config, m.mupdate_port, **m.keys_of("commands"))


def accepts(frontend, m, password=PASSWORD):
    with contextlib.closing(m.raw(frontend.imap)) as c:
        c.line()
        return c.cmd(f"LOGIN ann {password}")[1].startswith("OK")


def silent_frontend(directory, name="stalled", port=None):
    """A session that follows the registry and confirms nothing, like a frontend of an earlier release whose disk has stalled."""
    c = Mupdate(directory, "frontend")
    c.ok("XREGFOLLOW")
    c.ok(*serves("", name, [f"127.0.0.1:{port or free_port()}"] * 3))
    return c


def states(answer):
    return {name: state for state, _, name, _ in (line.split("\t") for line in answer.splitlines()[1:])}


@pytest.mark.smoke
def test_a_silent_frontend_fails_every_kind_of_change(m):
    changes = [("alias", "add", "info@example.org", "ann"), ("user", "passwd", "ann"), ("user", "disable", "ann"), ("group", "create", "staff")]
    api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    with contextlib.closing(silent_frontend(m)), concurrent.futures.ThreadPoolExecutor(8) as pool:
        created = pool.submit(api.request, "POST", "/users", {"name": "bob"})
        for r in pool.map(lambda words: run(m, *words, stdin="another password"), changes):
            assert r.returncode == 1 and "stored" in r.stderr and "frontend stalled has not confirmed" in r.stderr
            assert "frontend1" not in r.stderr and "is disabled," not in r.stdout and "was changed" not in r.stderr
        assert created.result().status == 503 and "frontend stalled" in created.result().json["detail"]
        assert run(m, "user", "show", "ann").returncode == 0  # it changes nothing
        r = run(m, "clock", "confirm", "--yes")
        assert r.returncode == 0 and "warning" in r.stderr and "frontend stalled" in r.stderr
    assert not accepts(m.front, m) and "ann" in run(m, "alias", "show", "info@example.org").stdout
    r = run(m, "user", "disable", "ann")
    assert r.returncode == 0 and "frontend stalled is stopped" in r.stderr and "is disabled," in r.stdout


@pytest.mark.smoke
def test_a_frontend_that_is_cut_off_fails_only_revocations(m):
    with contextlib.closing(Relay(m.mupdate_port)) as relay:
        cut_off = m.add_frontend({"mupdate_port": relay.port})
        session = m.raw(cut_off.imap).login("ann")
        relay.move(None)
        with contextlib.closing(registry.connect(m)) as r:
            wait_for(lambda: states(r.ask("XREGWAIT", "0"))["frontend2"] == "absent", "the directory has lost the frontend")
        r = run(m, "alias", "add", "info@example.org", "ann")
        assert r.returncode == 0 and "frontend frontend2 runs without a connection" in r.stderr
        assert "frontend2" in run(m, "session", "list", "ann").stdout
        r = run(m, "user", "disable", "ann")
        assert r.returncode == 1 and "the old login may still be accepted" in r.stderr and "frontend2 runs without a connection" in r.stderr
        assert "BYE" in "".join(iter(session.line, ""))
        relay.move(m.mupdate_port)
        assert run(m, "user", "disable", "ann").returncode == 0 and not accepts(cut_off, m)
        cut_off.stop()


def test_a_repeated_revocation_fails_until_it_is_confirmed(m):
    def revoke():
        renamed = pool.submit(api.request, "PATCH", "/users/bob", {"name": "robert"}, {"Idempotency-Key": "rename"})
        return run(m, "user", "passwd", "ann", "--hash", stdin=hashed).returncode, renamed.result().status
    api, hashed = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD)), scram_line("", "other-password").strip()[1:]
    api.call("POST", "/users", {"name": "bob"})
    with contextlib.closing(Relay(m.mupdate_port)) as relay, concurrent.futures.ThreadPoolExecutor() as pool:
        cut_off = m.add_frontend({"mupdate_port": relay.port})
        relay.move(None)
        assert [revoke(), revoke()] == [(1, 503)] * 2
        cut_off.stop()
        assert revoke() == (0, 200)
    states = collections.Counter((entry["operation"], entry["state"]) for entry in api.get("/audit")["items"])
    assert [states[operation, state] for operation in ("roost user passwd", "updateUser") for state in ("unconfirmed", "succeeded")] == [2, 1, 2, 1], states


def test_a_frontend_whose_address_was_taken_over_causes_no_failure(m):
    silent_frontend(m, "retired", m.front.imap).close()
    with contextlib.closing(registry.connect(m)) as r:
        wait_for(lambda: states(r.ask("XREGWAIT", "0"))["retired"] == "absent", "the directory has lost the frontend")
    with contextlib.closing(m.raw(m.front.imap).login("ann")):
        listed = run(m, "session", "list", "ann").stdout
    assert "frontend1" in listed and "retired" not in listed
    r = run(m, "user", "disable", "ann")
    assert r.returncode == 0 and "frontend retired is not connected, and another daemon has its address" in r.stderr


def test_the_address_for_a_probe_is_one_that_other_hosts_can_call(own_directory):  # noqa: F811
    with contextlib.closing(Mupdate(own_directory, "frontend")) as c, contextlib.closing(registry.Registry(own_directory)) as r:
        c.ok("XREGFOLLOW")
        c.ok("XSERVE", "", "proxied", f"imap=127.0.0.1:{free_port()} pop3s=frontend.invalid:995", "0", "", "", "")
        assert "proxied\tfrontend.invalid:995" in r.ask("XREGWAIT", "0")


def test_daemons_that_are_stopped_cause_no_failure(m):
    m.add_frontend().kill()
    m.first.stop()
    r = run(m, "user", "passwd", "ann", stdin="another password")
    assert r.returncode == 0 and "frontend frontend2 is stopped, and accepts the old login if" in r.stderr and "backend" not in r.stderr
    assert not accepts(m.front, m)
    assert run(m, "alias", "add", "info@example.org", "ann").stderr == ""


@pytest.mark.smoke
def test_every_command_that_withdraws_a_login_is_confirmed_as_a_revocation(m):
    """Only a revocation warns of a stopped frontend. A lock even fails then (test_locks.py)."""
    assert run(m, "user", "create", "bob", stdin=PASSWORD).returncode == run(m, "user", "lock", "bob").returncode == 0
    token = json.loads(run(m, "token", "create", "script", "users:read", "--json").stdout)["id"]
    with open(m.config, "a") as f:
        f.write("virtdomains: userid\n")  # only the command that suspends a domain needs it
    m.add_frontend().kill()
    for command in "user app-password add ann phone", "domain create a.example":
        r = run(m, *command.split())
        assert r.returncode == 0 and "old login" not in r.stderr, command
    for command in (f"token revoke {token}", "user app-password revoke ann phone", "user passwd ann", "session end ann", "admin appoint ann",
                    "admin dismiss ann", "user unlock bob", "user disable ann", "user rename ann anna", "user delete anna",
                    "domain suspend a.example", "factor require admins"):
        r = run(m, *command.split(), stdin=f"password for {command}")
        assert r.returncode == 0 and "frontend frontend2 is stopped, and accepts the old login" in r.stderr, command


def test_a_frozen_frontend_is_named(m):
    without_strict_revocations(m)
    frozen = m.add_frontend()
    send_signal(frozen.process.pid, signal.SIGSTOP)
    try:
        r = run(m, "user", "passwd", "ann", stdin="other-password")
    finally:
        send_signal(frozen.process.pid, signal.SIGCONT)
    assert r.returncode == 0 and "not confirmed everywhere: frontend frontend2 is down" in r.stderr
    assert accepts(m.front, m, "other-password")


def lose_unreachable_frontend(m):
    """No probe can show whether it runs, because its address names an interface that does not exist."""
    with contextlib.closing(Mupdate(m, "frontend")) as c:
        c.ok("XREGFOLLOW")
        c.ok(*serves("", "remote", ["[fe80::1%none]:143"] * 3))
    with contextlib.closing(registry.connect(m)) as r:
        wait_for(lambda: states(r.ask("XREGWAIT", "0"))["remote"] == "absent", "the directory has lost the frontend")


def test_the_api_shows_the_warning_of_a_revocation(m):
    without_strict_revocations(m)
    api = Api(f"127.0.0.1:{m.add_frontend(web=True).api}", basic("admin", PASSWORD))
    lose_unreachable_frontend(m)
    warning = run(m, "user", "disable", "ann").stderr.splitlines()[-1].removeprefix("warning: ")
    assert "frontend remote is down or cannot be reached, and may still accept the old login" in warning
    for _ in "first", "replayed":
        r = api.request("PATCH", "/users/ann", {"password": "other-password", "display_name": "Ann"}, {"Idempotency-Key": "one"})
        assert (r.status, r.headers["Roost-Warning"]) == (200, warning)
    assert "Roost-Warning" not in api.request("GET", "/users/ann").headers


def test_a_strict_revocation_fails_until_an_unreachable_frontend_is_forgotten(m):
    api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    lose_unreachable_frontend(m)
    r = run(m, "user", "disable", "ann")
    assert r.returncode == 1 and "may still be accepted: frontend remote is down" in r.stderr and "roost frontend forget" in r.stderr
    assert not accepts(m.front, m)
    assert api.request("PATCH", "/users/ann", {"disabled": True}).status == 503
    assert run(m, "alias", "add", "info@example.org", "ann").returncode == 0
    assert run(m, "frontend", "forget", "remote").returncode == 0
    r = run(m, "user", "disable", "ann")
    assert (r.returncode, r.stderr) == (0, "")


def test_on_a_site_the_advice_names_the_host(m):
    host = planned(1, frontend="remote")
    write_joined(m, [host])
    lose_unreachable_frontend(m)
    r = run(m, "user", "disable", "ann")
    assert r.returncode == 1 and "`roost host maintenance host1.example.org`" in r.stderr and "forget" not in r.stderr
    for serial, change in (2, {"maintenance": True}), (3, {"key": "replaced"}):
        write_plan(m, [{**host, **change}], serial)
        r = run(m, "user", "disable", "ann")
        assert r.returncode == 0 and "may still accept the old login unless its host host1.example.org is off" in r.stderr


def test_the_api_of_a_frontend_that_is_cut_off_warns_of_old_answers(m):
    def warning():
        r = api.request("GET", "/users")
        return r.status == 200 and r.headers.get("Roost-Warning", "")
    unknown_paths = "/users/nobody", "/groups/nobody", "/jobs/999"
    with contextlib.closing(Relay(m.mupdate_port)) as relay:
        front = m.add_frontend({"mupdate_port": relay.port}, web=True)
        api = Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD))
        assert warning() == ""
        with threads.stopped(front.process.pid, "registry", anywhere=True):  # noticing the loss must not depend on this thread
            relay.move(None)
            wait_for(lambda: not status(front)["directory"] and not status(front)["registry"]["current"], "the frontend reports the loss")
        assert "may be out of date" in wait_for(warning, "the frontend has noticed")
        for path in unknown_paths:
            r = api.request("GET", path)
            assert r.status == 503 and "may be out of date" in r.headers["Roost-Warning"], path
        relay.move(m.mupdate_port)
        wait_for(lambda: warning() == "", "the frontend is current")
        assert {api.request("GET", path).status for path in unknown_paths} == {404}
        front.stop()


def test_a_stalled_backend_is_named(m):
    with threads.stopped(m.first.process.pid, "registry", anywhere=True):
        r = run(m, "alias", "add", "info@example.org", "ann")
    assert r.returncode == 0 and "backend backenda1 has not confirmed" in r.stderr


def test_the_directory_reports_each_daemon(m):
    with contextlib.closing(registry.connect(m)) as r, contextlib.closing(silent_frontend(m)) as slow:
        wait_for(lambda: states(r.ask("XREGWAIT", "100")) == {"backenda1": "stored", "frontend1": "stored", "stalled": "silent"}, "all answer")
        assert r.ask("XREGWAIT") == "timed out"
        for bad in ("1", "1"), ("x",), ("3001",), ("-1",):
            assert r.do("XREGWAIT", *bad)[1].startswith("BAD")
            r.ok("NOOP")
        assert slow.do("XREGACK", "1000000")[1].startswith("BAD")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            slow.ok("NOOP")
            answer = pool.submit(r.ask, "XREGWAIT", "3000")
            heard(slow, "* XREGASK")
            slow.close()
            assert states(answer.result())["stalled"] == "absent"


def list_servers(d, *ports):
    d.config = d.dir + "/admin.conf"
    with open(d.config, "w") as f:
        f.write(f"mupdate_server: {' '.join(f'127.0.0.1:{port}' for port in ports)}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")


def introduce(d, far):
    """Make the first of the mupdate servers D keep accounts, and know FAR, a silent frontend of the second."""
    far.ok("XREGSYNCED")
    with contextlib.closing(registry.connect(At(d.ports[0]))) as r:
        if not r.get("site/id"):
            r.ask("XREGPUT", registry.request("site/id", 0, {"id": "0" * 32}))
        wait_for(lambda: states(r.ask("XREGWAIT", "0")).get("stalled") == "elsewhere", "both servers know the frontend")


@pytest.mark.real_time
def test_frontends_of_other_mupdate_servers_are_asked(directories_on_etcd):  # noqa: F811
    d = directories_on_etcd
    list_servers(d, *d.ports)
    with contextlib.closing(silent_frontend(At(d.ports[1]))) as far:
        introduce(d, far)
        r = run(d, "group", "create", "staff")
    assert r.returncode == 1 and "frontend stalled has not confirmed" in r.stderr


@pytest.mark.real_time
def test_a_revocation_fails_if_a_frontends_mupdate_server_does_not_answer(directories_on_etcd):  # noqa: F811
    d = directories_on_etcd
    with contextlib.closing(silent_frontend(At(d.ports[1]), port=d.ports[1])) as far:  # that port responds to a probe
        introduce(d, far)
        list_servers(d, d.ports[0])
        token = json.loads(run(d, "token", "create", "billing", "users:read", "--json").stdout)["id"]
        list_servers(d, d.ports[0], free_port())
        r = run(d, "token", "revoke", token)
    assert r.returncode == 1 and "may still be accepted: frontend stalled uses another mupdate server" in r.stderr


@pytest.mark.parametrize("words", [("user", "rename", "ann", "anne"), ("user", "delete", "ann"), ("user", "jobs")])
def test_a_slow_mupdate_server_is_not_called_old(m, words):
    with contextlib.closing(Relay(m.mupdate_port)) as relay:
        write_admin_config(m.config, relay.port, **m.keys_of("commands"))
        relay.hold(b"XWATCH")
        r = run(m, *words)
    assert r.returncode == 1 and "has not responded in time" in r.stderr and "too old" not in r.stderr


def test_a_missing_mailbox_is_unknown_while_its_server_is_awaited(m):
    must(m.raw().login("admin"), "CREATE news")
    assert "has no mailbox" in run(m, "mailbox", "find", "other").stderr
    m.first.stop()
    m.mupdate.stop()
    m.mupdate.values["configdirectory"] = m.dir + "/new-directory"
    m.mupdate.start()
    wait_for(lambda: socket.create_connection(("127.0.0.1", m.mupdate_port)), "the directory listens").close()
    for words in ("mailbox", "find", "news"), ("quota", "show", "--folder", "news"):
        r = run(m, *words)
        assert r.returncode == 1 and "not known whether news exists" in r.stderr and "backenda" in r.stderr
    with contextlib.closing(Mupdate(m, "admin")) as c, contextlib.closing(m.raw(m.front.imap).login("admin")) as admin:
        wait_for(lambda: status(m.front)["directory"] and status(m.front)["awaited"], "the frontend follows the new directory")
        c.ok("RESERVE", "news", "backenda!default")  # as the server's report does first
        must(admin, 'LIST "" *')  # it waits for the directory's changes
        assert admin.cmd("SELECT news")[1].startswith("NO [UNAVAILABLE]")


def test_queued_mail_waits_for_a_folder_whose_server_is_awaited():
    m = Murder(users=("ann",), backends={"backenda": ["a"], "backendb": ["b"]}, sieve=True).start()
    try:
        other = m.members["b"]
        m.create_user("ann")
        admin = m.raw(other.imap).login("admin")
        must(admin, "CREATE news")
        must(admin, "SETACL news anyone lrsip")
        install(m.first.sieve, "ann", 'require "fileinto"; fileinto "Shared Folders/news";')
        other.stop()
        assert Lmtp(f"127.0.0.1:{m.first.lmtp}").deliver("bob@example.org", ["ann"], b"Subject: news\r\n\r\ntext\r\n")[0][0] == 250
        m.mupdate.stop()
        m.mupdate.values["configdirectory"] = m.dir + "/new-directory"
        m.mupdate.start()
        wait_for(lambda: "has not reported its mailboxes yet" in m.first.text(), "the outbox has asked the new directory")
        other.start()
        m.wait_until_ready()
        wait_for(lambda: messages(m.raw(other.imap).login("admin"), "news") == 1, "the folder has the mail")
        assert messages(m.raw().login("ann")) == 0
    finally:
        m.stop()


def test_a_users_own_folder_is_created_while_another_server_is_awaited():
    m = Murder(users=("ann",), backends={"backenda": ["a"], "backendb": ["b"]}, sieve=True).start()
    try:
        m.create_user("ann")
        install(m.first.sieve, "ann", 'require ["fileinto", "mailbox"]; fileinto :create "Lists";')
        m.members["b"].stop()
        m.mupdate.stop()
        m.mupdate.values["configdirectory"] = m.dir + "/new-directory"
        m.mupdate.start()
        wait_for(lambda: json.loads(http(f"127.0.0.1:{m.first.admin}", "/roster.json")[1] or "{}")["awaited"] == "backendb", "only the other server is awaited")
        assert Lmtp(f"127.0.0.1:{m.first.lmtp}").deliver("bob@example.org", ["ann"], b"Subject: list\r\n\r\ntext\r\n")[0][0] == 250
        assert messages(m.raw().login("ann"), "Lists") == 1
    finally:
        m.stop()


def test_a_server_is_forgotten_while_no_daemon_has_a_registry():
    d = Directory().start()
    try:
        d.config = d.dir + "/admin.conf"
        write_admin_config(d.config, d.mupdate_port)
        with contextlib.closing(Mupdate(d, "frontend")) as released:
            released.ok(*serves("", "released", [f"127.0.0.1:{free_port()}"] * 3))
            with contextlib.closing(Mupdate(d, "backendb", "backendb1")) as lost:
                lost.ok(*serves("backendb", "backendb1", [f"127.0.0.1:{free_port()}"] * 4))
            wait_for(lambda: run(d, "server", "forget", "backendb").returncode == 0, "the server is known to be down")
            r = run(d, "server", "forget", "backendb", "--yes")
        assert r.returncode == 0 and "mailboxes of backendb are forgotten" in r.stdout
    finally:
        d.stop()


@pytest.mark.smoke
def test_the_api_does_not_show_a_result_from_a_copy_that_lacks_the_change(m):
    with contextlib.closing(Relay(m.mupdate_port)) as relay, concurrent.futures.ThreadPoolExecutor() as pool:
        front = m.add_frontend({"mupdate_port": relay.port}, web=True)
        api = Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD))
        assert api.get("/users/ann")["display_name"] is None
        relay.hold(b"audit/")  # the worker writes this record after the frontend has accepted the request
        answer = pool.submit(api.request, "PATCH", "/users/ann", {"display_name": "Ann"})
        wait_for(lambda: relay.holds, "the worker has begun")
        with registry.writes_blocked(registry.copy_path(front.login)):
            relay.hold(None)
            assert answer.result().status == 503 and "cannot show the result" in answer.result().json["detail"]
        assert "display name: Ann" in run(m, "user", "show", "ann").stdout
        front.stop()

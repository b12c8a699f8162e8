"""A daemon whose copy of the registry is behind gives the directory's answers or temporary errors, and the status names it."""
import contextlib
import signal
import subprocess
import uuid

import pytest

import registry
import threads
from addresses import AliasSite, AuthClient
from api import Api, basic, bearer
from fixtures import with_rules
from login import Client
from relay import Relay
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Raw, free_port, metric, send_signal, status, wait_for
from watched import problems

SETTINGS = {"virtdomains": "userid", "defaultdomain": "example.org"}
OLD, NEW = "old-password", "new-password"


class ChoosyRelay(Relay):
    """Ends the connections of an interim copy while REFUSES_INTERIM is set."""
    refuses_interim = False

    def passed(self, data):
        if self.refuses_interim and b"XCHANGES" in data:
            raise OSError("refused")
        return data


@pytest.fixture(scope="module")
def cluster(request):
    m = AliasSite(users=["fred"], limits=SETTINGS, sieve=True, rules=getattr(request, "param", None)).open({"fred": "backenda"}, **SETTINGS)
    wait_for(lambda: m.registry.get("domain/example.org"), "the master has recorded the domain of fred")
    yield m
    m.stop()


@pytest.fixture
def site(cluster):
    """The site's helpers use a new frontend, which reaches the directory through a relay."""
    m = cluster
    m.relay = ChoosyRelay(m.mupdate_port)
    m.socketmap, m.auth = free_port(), free_port()
    m.front = m.add_frontend({**SETTINGS, "mupdate_port": m.relay.port, "socketmap_listen": f"127.0.0.1:{m.socketmap}",
                              "dovecot_auth_listen": f"127.0.0.1:{m.auth}", "login_max_failures": 100}, web=True)
    yield m
    assert m.frontends.pop().stop() == 0
    m.relay.close()


def user(m, *words, text="", check=True):
    return subprocess.run([ROOST, "user", *words, "-C", m.config], input=text + "\n", capture_output=True, text=True, timeout=90, check=check)


def new_user(m):
    name = "u" + uuid.uuid4().hex[:8]
    user(m, "create", name, text=OLD)
    return name


def log_in(m, name, password, protocol="imap", at=None):
    with contextlib.closing(Client(m, protocol, port=getattr(at or m.front, protocol))) as c:
        return c.login(name, password)


def smtp_login(m, name, password):
    with AuthClient(m.auth) as auth:
        return auth.plain(name, password, client=f"192.0.2.{uuid.uuid4().int % 250 + 1}")[0]


def change_password(m, name, like):
    """Give NAME the password of the user LIKE, without waiting for any daemon."""
    m.registry.put("login/" + m.registry.account(name)["id"], m.registry.get("login/" + m.registry.account(like)["id"]))


def stalled(daemon):
    return threads.stopped(daemon.process.pid, "registry", anywhere=True)


def is_behind(daemon):
    return status(daemon)["registry"]["behind"]


def test_a_stalled_frontend_reads_from_the_directory(site):
    changed, disabled, deleted, mobile = (new_user(site) for _ in range(4))
    phone = user(site, "app-password", "add", mobile, "phone").stdout.split()[0]
    assert log_in(site, changed, OLD) == log_in(site, mobile, phone) == "ok"
    assert site.codes("info@example.org") == [550] and site.ask("domains", "new.test") == "NOTFOUND"
    with stalled(site.front), stalled(site.front.login):
        site.roost("alias", "add", "info@example.org", "fred")
        assert site.codes("info@example.org", "fred@example.org", "nobody@example.org") == [250, 250, 550]
        assert site.ask("recipients", "info@example.org").startswith("OK") and site.ask("senders", "info@example.org") == "OK fred"
        site.roost("domain", "create", "new.test")
        assert site.ask("domains", "new.test").startswith("OK")
        user(site, "passwd", changed, text=NEW)
        for protocol in "imap", "pop3", "sieve":
            assert (log_in(site, changed, OLD, protocol), log_in(site, changed, NEW, protocol)) == ("no", "ok"), protocol
        assert (smtp_login(site, changed, OLD), smtp_login(site, changed, NEW)) == ("FAIL", "OK")
        user(site, "disable", disabled)
        assert log_in(site, disabled, OLD) == "no"
        user(site, "app-password", "revoke", mobile, "phone")
        assert (log_in(site, mobile, phone), log_in(site, mobile, OLD)) == ("no", "ok")
        user(site, "delete", deleted)
        assert log_in(site, deleted, OLD) == "no"
        wait_for(lambda: "has not stored" in problems(site.front).get(("accounts_outdated", site.front.name), ""), "the status names it")
        assert metric(site.front, "roost_registry_behind") == 1 and status(site.front)["ready"]
    wait_for(lambda: (page := status(site.front))["registry"]["current"] and not page["loading"], "it uses its own copy again")
    assert (log_in(site, changed, OLD), log_in(site, changed, NEW)) == ("no", "ok")
    assert metric(site.front, "roost_registry_behind") == 0


def test_the_api_accepts_no_revoked_token_or_session(site):
    name = new_user(site)
    admin = Api(f"127.0.0.1:{site.front.api}", basic("admin", PASSWORD))
    script, browser = admin.with_token("users:read"), Api(f"127.0.0.1:{site.front.http}").log_in(name, OLD)
    assert script.request("GET", "/users").status == browser.request("GET", "/login").status == 200
    with registry.writes_blocked(registry.copy_path(site.front.login)):
        site.roost("token", "revoke", script.token)
        user(site, "passwd", name, text=NEW)
        assert script.request("GET", "/users").status == 503
    assert script.request("GET", "/users").status == browser.request("GET", "/login").status == 401
    assert Api(admin.address, bearer("nonsense")).request("GET", "/users").status == 401


def test_without_an_interim_copy_the_errors_are_temporary(site):
    name = new_user(site)
    site.relay.refuses_interim = True
    with stalled(site.front), stalled(site.front.login):
        user(site, "passwd", name, text=NEW)
        site.roost("alias", "add", "late@example.org", "fred")
        waiting = Raw(site.front.imap)
        waiting.line()
        waiting.send(f"a LOGIN {name} {OLD}\r\n")
        assert site.codes("late@example.org") == [451]
        assert waiting.line().startswith("a NO [UNAVAILABLE]")
    assert site.codes("late@example.org") == [250] and log_in(site, name, NEW) == "ok"


def test_a_refusal_waits_for_a_change_that_no_command_has_awaited(site):
    with stalled(site.front), stalled(site.front.login):
        site.registry.put("domain/direct.test", site.registry.get("domain/example.org"))
        site.registry.put("alias/x@direct.test", {"forwards": ["x@outside.test"]})
        assert site.ask("recipients", "x@direct.test").startswith("OK")


@pytest.mark.smoke
def test_a_frontend_that_starts_compares_before_it_admits(site):
    name = new_user(site)
    assert site.front.stop() == 0
    user(site, "passwd", name, text=NEW)
    site.relay.hold(b"XREGFOLLOW")
    site.front.start()
    wait_for(lambda: site.relay.holds, "it has connected")
    assert is_behind(site.front)
    site.relay.hold(None)
    assert wait_for(lambda: log_in(site, name, OLD), "it listens") == "no"


@pytest.mark.smoke
def test_a_frontend_that_was_frozen_does_not_trust_its_copy(cluster):
    m = cluster
    front = m.add_frontend({**SETTINGS, "peer_timeout_ms": 1000})
    name, other = new_user(m), new_user(m)
    user(m, "passwd", other, text=NEW)
    silences = m.mupdate.text().count("directory.session.silent")
    c = Raw(front.imap)
    c.line()
    for daemon in front.daemons():
        send_signal(daemon.process.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: m.mupdate.text().count("directory.session.silent") > silences, "the directory has given it up")
        change_password(m, name, other)
        c.send(f"a LOGIN {name} {OLD}\r\n")
    finally:
        for daemon in front.daemons():
            send_signal(daemon.process.pid, signal.SIGCONT)
    assert c.line().startswith("a NO")
    assert m.frontends.pop().stop() == 0


def test_known_users_are_served_without_the_directory(site):
    name = new_user(site)
    wait_for(lambda: site.codes(f"{name}@example.org") == [250], "the INBOX exists")
    site.relay.move(1)
    wait_for(lambda: not status(site.front)["directory"], "it has noticed")
    assert log_in(site, name, OLD) == "ok"
    assert site.codes(f"{name}@example.org", "nobody@example.org") == [250, 451]
    assert not is_behind(site.front)


@with_rules(OPEN_BACKENDS, "cluster")
def test_a_stalled_backend_makes_only_direct_logins_wait(site):
    name, other = new_user(site), new_user(site)
    user(site, "passwd", other, text=NEW)
    registry.wait_for_copies(site)  # a session waits, as it should, for each change that its frontend has
    with stalled(site.first):
        session = Raw(site.front.imap).login("fred")
        site.relay.move(1)  # the frontend does not learn of the change, so the backend need not wait for it
        wait_for(lambda: not status(site.front)["directory"], "it is cut off")
        change_password(site, name, other)
        wait_for(lambda: is_behind(site.first), "the backend is behind")
        direct = Raw(site.first.imap)
        direct.line()
        direct.send(f"a LOGIN {name} {OLD}\r\n")
        assert session.cmd("SELECT INBOX")[1].startswith("OK")
    assert direct.line().startswith("a NO")

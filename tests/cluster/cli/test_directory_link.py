"""A command keeps one connection to the directory, replaces it when it has died, and never sends a change twice."""
import contextlib
import subprocess

import pytest

from api import Api, basic
from fixtures import murder  # noqa: F401
from relay import Relay
from roost import PASSWORD, ROOST, Murder, status, wait_for
from tools import run_on, write_admin_config

pytestmark = pytest.mark.threads


def start_cluster():
    m = Murder(users=()).start()
    m.frontend_relay = Relay(m.mupdate_port, records=True)
    m.front = m.add_frontend({"mupdate_port": m.frontend_relay.port}, web=True)
    wait_for(lambda: status(m.first)["keeps_accounts"], "the cluster keeps accounts")
    run_on(m, "user", "create", "ann", "--no-password")
    return m


@pytest.fixture(name="m", scope="module")
def cluster(murder):  # noqa: F811
    with contextlib.closing(murder.frontend_relay):
        yield murder


@pytest.fixture
def relay(m):
    """Records the connections of commands that use its configuration."""
    with contextlib.closing(Relay(m.mupdate_port, records=True)) as r:
        r.config = m.dir + "/relayed.conf"
        write_admin_config(r.config, r.port, **m.keys_of("commands"))
        yield r


def sent(relay, word):
    return sum(talk["C"].count(word) for talk in relay.talks)


def start(relay, *words):
    return subprocess.Popen([ROOST, *words, "-C", relay.config], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@pytest.mark.smoke
@pytest.mark.parametrize("words", [("user", "create", "bob", "--no-password"), ("quota", "show", "ann")], ids=["create", "quota"])
def test_a_command_logs_in_once(relay, words):
    run_on(relay, *words)
    assert sent(relay, b"AUTHENTICATE") == 1


def test_a_request_logs_in_for_its_commands_and_for_its_audit_entry(m):
    before = sent(m.frontend_relay, b"AUTHENTICATE")
    Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD)).post("/users", {"name": "cleo", "password": PASSWORD, "quota": "1G"})
    assert sent(m.frontend_relay, b"AUTHENTICATE") - before == 2


def test_a_silent_connection_is_replaced_before_a_change(relay):
    relay.hold(b"NOOP")
    run_on(relay, "group", "create", "staff")
    assert relay.holds and sent(relay, b"AUTHENTICATE") > 1


def test_a_change_is_not_sent_again(relay):
    relay.hold(b"XFORGET")
    with start(relay, "frontend", "forget", "retired") as command:
        wait_for(lambda: relay.holds, "the change is on its way")
        relay.cut()
        assert "lost before it responded" in command.communicate(timeout=60)[0]
    assert command.returncode == 1 and sent(relay, b"XFORGET") == 1


def test_no_noop_follows_the_list_of_a_server(relay):
    """From a backend's account, it would end the server's report of its mailboxes."""
    run_on(relay, "partition", "drain", "backenda!unused", "default", status=None)
    after_list = [talk["C"].partition(b"backenda!")[2] for talk in relay.talks if b" LIST " in talk["C"]]
    assert after_list and not any(b"NOOP" in rest for rest in after_list)


def test_a_long_command_survives_a_restart_of_the_directory(m, relay):
    with start(relay, "user", "create", "dave", "--password-stdin") as command:
        # It has opened the registry, and waits for the password. The client sends NOOP when it has been idle for a while.
        wait_for(lambda: any(talk["C"].count(b" NOOP\r\n", talk["C"].rfind(b" X")) > 1 for talk in relay.talks), "the command is idle")
        assert sent(relay, b"XREGOPEN") and not sent(relay, b"XREGPUT")
        m.mupdate.stop()
        m.mupdate.start()
        wait_for(m.mupdate.has_started, "the directory has started")
        wait_for(lambda: status(m.front)["directory"] and status(m.first)["directory"] == "", "the daemons are back")
        output = command.communicate(PASSWORD + "\n", timeout=60)[0]
    assert command.returncode == 0, output
    assert sent(relay, b"AUTHENTICATE") == 2
    m.imap("dave", member=m.front).logout()

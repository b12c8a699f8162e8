"""A frontend's request carries its position in the registry, and the backend waits until its own copy has reached it."""
import concurrent.futures
import contextlib
import re

import pytest

import dav
import jmap
import registry
import threads
from imap_commands import must
from local import Lmtp
from managesieve import ManageSieve
from pop3 import Pop3
from relay import DirectoryRelay, Relay
from roost import PASSWORD, Murder, Raw, status, wait_for
from tools import roost, write_admin_config

pytestmark = pytest.mark.sanitized

LINE = re.compile(rb"\* XPOSITION (\d+)\r\n")
SOME_VALUE = {"value": 1}
MESSAGE = b"Subject: hello\r\n\r\ntext\r\n"


def stalled_backend(c):
    return threads.stopped(c.first.process.pid, "registry", anywhere=True)


def change(c, key="test/position", value=SOME_VALUE):
    """Change a record, and return its version once the frontend has it."""
    with contextlib.closing(registry.connect(c)) as r:
        r.put(key, value and {**value, "after": r.versioned(key)[0]})
        wait_for(lambda: "stored\t\tfrontend1" in r.ask("XREGWAIT", "20"), "the frontend has the change")
        return r.versioned(key)[0]


def positions(c, port):
    return [int(n) for talk in c.relays[port].talks for n in LINE.findall(bytes(talk["C"]))]


@pytest.fixture(name="c", scope="module")
def shared_cluster():
    """The frontend reaches the backend through relays that record what passes."""
    c = Murder(users=("ann", "bob"), sieve=True, loops=1).start()
    c.relays = {port: Relay(getattr(c.first, port), records=True) for port in ("imap", "lmtp", "pop3", "sieve")}
    c.directory = DirectoryRelay(c.mupdate_port, c.relays.values())
    c.companions += [c.directory, *c.relays.values()]
    c.front = c.add_frontend({"mupdate_port": c.directory.port, "loops": 1}, web=True)
    wait_for(lambda: status(c.first)["keeps_accounts"], "the cluster keeps accounts")
    for user in "ann", "bob":
        roost("user", "create", user, "--no-password", "-C", c.config)
    yield c
    c.stop()


def deliver(frontend):
    return Lmtp(f"127.0.0.1:{frontend.lmtp}").deliver("sender@example.org", ["ann"], MESSAGE)[0][0]


def imap_request(c):
    session = c.raw(c.front.imap).login("ann")
    must(session, "SELECT INBOX")
    return lambda: must(session, "STATUS INBOX (UIDNEXT)")


def imap_login(c):
    return lambda: must(c.raw(c.front.imap).login("ann"), "SELECT INBOX")


def pipelined_appends(c):
    session = c.raw(c.front.imap).login("ann")
    must(session, "SELECT INBOX")

    def request():
        session.send(b"".join(b"a%d APPEND INBOX {%d+}\r\n%s\r\n" % (n, len(MESSAGE), MESSAGE) for n in range(5)))
        assert all(session.until(f"a{n}")[1].startswith("OK") for n in range(5))
    return request


def delivery(c):
    def request():
        assert deliver(c.front) == 250
    request()
    return request


def pop3_request(c):
    session = Pop3(c.front.pop3, "ann")
    return lambda: session.ok("STAT")


def pop3_login(c):
    return lambda: Pop3(c.front.pop3, "bob").ok("QUIT")


def sieve_request(c):
    session = ManageSieve(c.front.sieve, "ann")
    session.names()
    return session.names


def jmap_request(c):
    client = jmap.Client(c.front, "ann")
    client.call("Mailbox/get")
    return lambda: client.call("Identity/get")


def dav_request(c):
    dav.require_calendars()
    client = dav.Client(c.front, "ann")
    path = client.make_calendar("work")
    return lambda: client.add(dav.event(), path)


@pytest.mark.parametrize("port,prepare", [("imap", imap_request), ("imap", imap_login), ("imap", pipelined_appends), ("lmtp", delivery),
                                          ("pop3", pop3_request), ("pop3", pop3_login), ("sieve", sieve_request), ("imap", jmap_request),
                                          ("imap", dav_request)])
def test_a_request_waits_for_the_backends_copy(c, port, prepare):
    request = prepare(c)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with stalled_backend(c):
            version = change(c)
            answer = pool.submit(request)
            wait_for(lambda: max(positions(c, port), default=0) >= version, "the frontend has sent its position")
            must(c.raw(), "NOOP")  # the backend's only loop has had its turn, and is not blocked
            assert not answer.done()
        answer.result()


def test_a_new_member_of_a_group_has_its_rights_in_the_next_command(c):
    roost("group", "create", "staff", "-C", c.config)
    must(c.raw(c.front.imap).login("ann"), "SETACL INBOX group:staff lr")
    bob = c.raw(c.front.imap).login("bob")
    must(bob, "SELECT INBOX")
    with contextlib.closing(registry.connect(c)) as r:
        member = f"member/{r.get('group/staff')['id']}/{r.account('bob')['id']}"
    for record, answer in (SOME_VALUE, "OK"), (None, "NO"):
        with stalled_backend(c):
            version = change(c, member, record)
            bob.send('s STATUS "Other Users/ann" (MESSAGES)\r\n')
            wait_for(lambda v=version: max(positions(c, "imap")) >= v or not bob.is_unanswered(), "the frontend has handled the command")
        assert bob.until("s")[1].startswith(answer)


def test_nothing_is_sent_while_the_position_is_unchanged(c):
    request = imap_request(c)
    talk = next(t for t in reversed(c.relays["imap"].talks) if b"SELECT" in t["C"])
    for _ in range(3):
        version = change(c)
        for _ in range(5):
            request()
    sent = [int(n) for n in LINE.findall(bytes(talk["C"]))]
    assert sent == sorted(set(sent)) and sent[-1] >= version and b"XPOSITION" not in talk["S"]


def test_a_backend_that_stays_behind_gives_a_temporary_error(c):
    requests = {"imap": (f"a LOGIN ann {PASSWORD}", "* BYE [UNAVAILABLE]"), "lmtp": ("LHLO x", "421 4.3.2"), "pop3": ("USER ann", "-ERR [SYS/TEMP]"),
                "sieve": ("NOOP", "BYE (TRYLATER)")}
    with stalled_backend(c):
        version, sessions = change(c), {}
        for port, (request, _) in requests.items():
            s = sessions[port] = ManageSieve(c.first.sieve) if port == "sieve" else Raw(getattr(c.first, port))
            assert port == "sieve" or s.line()
            s.send(f"* XPOSITION {version}\r\n{request}\r\n")
        for port, (_, error) in requests.items():
            said = list(iter(sessions[port].line, ""))
            assert len(said) == 1 and said[0].startswith(error) and "latest changes" in said[0]
    assert "backend.registry.behind" in c.first.text()


@pytest.mark.smoke
def test_a_position_that_the_directory_lacks_is_given_up(c):
    s = c.raw().login("ann")
    s.send(f"* XPOSITION {2 ** 61}\r\n")
    must(s, "NOOP")


def test_a_position_may_arrive_in_pieces(c):
    s, other = c.raw().login("ann"), c.raw().login("bob")
    for byte in b"* XPOSITION 1\r\n* XPOSITION 0\r\n":
        s.send(bytes([byte]))
        must(other, "NOOP")
    assert s.cmd("NOOP") == ([], "OK done")


@pytest.mark.parametrize("line", ["* XPOSITION", "* XPOSITION ", "* XPOSITION x", "* XPOSITION -1", "* XPOSITION 1 2", "* XPOSITION " + "9" * 20,
                                  "* XPOSITION " + "1" * 100])
def test_a_malformed_position_is_a_bad_command(c, line):
    s = c.raw().login("ann")
    s.send(line + "\r\n")
    assert " BAD " in s.line()
    must(s, "NOOP")


def test_a_frontend_does_not_pass_on_a_clients_position(c):
    far = 2 ** 62
    imap, pop3, sieve = c.raw(c.front.imap).login("ann"), Pop3(c.front.pop3, "ann"), ManageSieve(c.front.sieve, "ann")
    must(imap, "SELECT INBOX")
    imap.send(f"* XPOSITION {far}\r\n")
    assert " BAD " in imap.line() and pop3.cmd(f"* XPOSITION {far}").startswith("-ERR") and sieve.status(f"* XPOSITION {far}").startswith("NO")
    assert all(far not in positions(c, port) for port in c.relays)


def test_a_backend_without_the_directory_serves_from_its_copy():
    m = Murder(users=("ann",))
    with contextlib.closing(Relay(m.mupdate_port)) as relay:
        m.first.values["mupdate_port"] = relay.port
        try:
            front = m.start().add_frontend()
            m.create_user("ann")
            relay.move(None)
            with contextlib.closing(registry.connect(m)) as r:
                r.put("test/position", SOME_VALUE)
                wait_for(lambda: r.ask("XREGWAIT") == "done", "the frontend has the change")
            assert deliver(front) == 250
            assert "* 1 EXISTS" in must(m.raw(front.imap).login("ann"), "SELECT INBOX")
        finally:
            m.stop()


def test_a_backend_without_the_directory_refuses_no_sender_for_good():
    def identity(address):
        return {"create": {"it": {"email": address}}}
    m = Murder(users=("ann",))
    with contextlib.closing(Relay(m.mupdate_port)) as relay:
        m.first.values["mupdate_port"] = relay.port
        try:
            client = jmap.Client(m.start().add_frontend(web=True), "ann")
            m.create_user("ann")
            write_admin_config(config := m.dir + "/admin.conf", m.mupdate_port)
            own = client.call("Identity/get")["list"][0]["email"]
            relay.move(None)
            wait_for(lambda: not status(m.first)["registry"]["current"], "the backend has lost the directory")
            roost("alias", "add", "info@example.org", "ann", "-C", config)
            assert client.error("Identity/set", identity("info@example.org")) == "serverUnavailable"
            assert client.call("Identity/set", identity(own))["created"]
            relay.move(m.mupdate_port)
            wait_for(lambda: status(m.first)["registry"]["current"], "the backend has caught up")
            assert client.call("Identity/set", identity("info@example.org"))["created"]
            assert client.call("Identity/set", identity("other@example.org"))["notCreated"]["it"]["type"] == "forbiddenFrom"
        finally:
            m.stop()

"""The mupdate server checks Cyrus backends, and fails a pair over. The members are played here; tests/site has real ones."""
import contextlib
import json
import socket

import pytest

from mupdate import Directory, Mupdate
from roost import Administered, free_port, http, wait_for


class Member:
    """An IMAP port that greets, and the reports of cyrus-member. Both work only while step() is called."""

    def __init__(self, address, port, report):
        self.address, self.port, self.report = address, port, report
        self.listener, self.greeting, self.checks, self.unanswered, self.answer = None, b"* OK Cyrus IMAP\r\n", 0, [], None
        self.start()

    def start(self):
        self.listener = socket.create_server((self.address, self.port))
        self.listener.setblocking(False)

    def stop(self):
        for s in filter(None, [self.listener, *self.unanswered]):
            s.close()
        self.listener = None

    def send_report(self, admin, query, server="backenda"):
        with socket.create_connection(("127.0.0.1", admin), 30, (self.address, 0)) as s:
            s.sendall(f"GET /pair/{server}?{query} HTTP/1.0\r\n\r\n".encode())
            head, _, body = b"".join(iter(lambda: s.recv(4096), b"")).decode().partition("\r\n\r\n")
        return int(head.split()[1]), body.strip()

    def step(self, admin):
        if self.report:
            self.answer = self.send_report(admin, self.report)[1]
        with contextlib.suppress(BlockingIOError):
            if self.listener:
                self.greet(self.listener.accept()[0])

    def greet(self, connection):
        self.checks += 1
        if not self.greeting:
            self.unanswered.append(connection)
            return
        with connection:
            connection.sendall(self.greeting)


def report_mailboxes(session, server, name):
    """As ctl_mboxlist -m does."""
    session.ok("LIST", f"{server}!")
    session.ok("ACTIVATE", name, f"{server}!default", "anyone lr")
    session.ok("NOOP")
    session.close()


class Pair(Administered):
    def __init__(self, line="one=127.0.0.2 two=127.0.0.3", **values):
        self.admin, port = free_port(), free_port()
        self.one = Member("127.0.0.2", port, "role=master&copy=first&backlog=0")
        self.two = Member("127.0.0.3", port, "role=replica&copy=first&complete")
        self.dir = Directory(**{"members-backenda": line, "admin_listen": f"127.0.0.1:{self.admin}", "cyrus_check_port": port, **values})
        self.config = self.dir.config
        self.dir.start()
        wait_for(lambda: self.term()[0] and "backenda" in self.page()["awaited"], "the pair has a master, which has to report")
        report_mailboxes(Mupdate(self.dir, "backenda", source=self.one.address), "backenda", "user.bob")

    def close(self):
        self.one.stop()
        self.two.stop()
        self.dir.stop()

    def page(self, path="/status.json"):
        return json.loads(http(f"127.0.0.1:{self.admin}", path)[1])

    def term(self):
        server = self.page()["servers"]["backenda"]
        return server["master"], server["in_sync"]

    def state(self, member):
        return self.page()["cyrus"]["backenda"][member]["state"]

    def until(self, condition, what):
        def step():
            self.one.step(self.admin)
            self.two.step(self.admin)
            return condition()
        wait_for(step, what, 90)

    def rounds(self, count):
        wanted = self.two.checks + count
        self.until(lambda: self.two.checks >= wanted, f"{count} rounds have passed")

    def problems(self):
        return {(p["kind"], p["subject"]) for p in json.loads(self.roost("status", "--json", status=None).stdout)["health"]["problems"]
                if "backenda" in p["subject"] or p["subject"] in ("one", "two")}

    def kinds(self):
        return {kind for kind, _ in self.problems()}


@pytest.fixture
def pair():
    with contextlib.closing(Pair()) as p:
        p.until(lambda: p.state("one") == p.state("two") == "up", "both are checked")
        yield p


def test_a_dead_master_is_replaced_and_returns_as_the_replica(pair):
    assert pair.one.answer == "1 master first" and pair.two.answer == "1 replica first"
    assert not pair.problems()
    pair.one.stop()
    pair.one.report = None
    pair.until(lambda: pair.two.answer == "2 master -", "the replica is promoted")
    pair.two.report = "role=master&copy=&backlog=0"
    pair.rounds(5)
    assert pair.term() == ("two", "two") and pair.kinds() == {"member_down"}

    pair.one.start()
    for one, two in [("role=replica", "copy=&backlog=0"), ("role=replica&copy=next", "copy=&backlog=0"),
                     ("role=replica&copy=next&complete", "copy=other&backlog=0"), ("role=replica&copy=next&complete", "copy=next&backlog=11")]:
        pair.one.report, pair.two.report = one, "role=master&" + two
        pair.rounds(3)
        assert pair.term() == ("two", "two") and pair.kinds() == {"member_behind"} and pair.two.answer.startswith("2 master")
    pair.two.report = "role=master&copy=next&backlog=1"
    pair.until(lambda: pair.term() == ("two", "two one"), "the old master is in sync")
    assert not pair.problems()


@pytest.mark.parametrize("one, two", [
    ("role=master&copy=first&backlog=61", "role=replica&copy=first&complete"),
    ("role=master&copy=first&backlog=0", "role=replica&copy=erased"),
    ("role=master&copy=first&backlog=0", None),
    (None, None)], ids=["behind", "erased", "without_keepalived", "by_hand"])
def test_an_unfit_replica_is_not_promoted(pair, one, two):
    pair.one.report, pair.two.report = one, two
    pair.rounds(6)
    pair.one.stop()
    pair.one.report = None
    pair.rounds(10)
    assert pair.term()[0] == "one" and ("no_master", "backenda") in pair.problems()
    assert pair.roost("status", "--check", status=None).returncode == 2


def test_a_replica_that_is_erased_after_its_master_has_died_is_not_promoted(pair):
    pair.one.stop()
    pair.one.report = pair.two.report = None
    pair.two.greeting = b"* BYE\r\n"
    pair.rounds(6)
    pair.two.report, pair.two.greeting = "role=replica&copy=erased", pair.one.greeting
    pair.rounds(10)
    assert pair.term() == ("one", "one two")


def test_short_outages_do_not_add_up(pair):
    usual = pair.one.report
    for report, rounds in (None, 22), (usual, 3), (None, 22):
        pair.one.report = report
        pair.rounds(rounds)
    assert pair.term() == ("one", "one two")


@pytest.mark.parametrize("lacks", ["greeting", "report"])
def test_one_sign_alone_takes_longer(pair, lacks):
    setattr(pair.one, lacks, None)
    pair.rounds(20)
    assert pair.term()[0] == "one"
    pair.until(lambda: pair.term() == ("two", "two"), "the replica is promoted")


def test_a_mupdate_server_that_has_missed_both_promotes_nobody(pair):
    for member in pair.one, pair.two:
        member.stop()
    pair.until(lambda: pair.state("one") == pair.state("two") == "down", "both are down")
    pair.two.start()
    pair.rounds(1)
    pair.one.start()
    pair.rounds(6)
    assert pair.term() == ("one", "one two")


def test_a_backend_that_refuses_clients_is_down(pair):
    pair.two.greeting = b"* BYE database error\r\n"
    pair.until(lambda: pair.state("two") == "down", "it is down")
    assert pair.kinds() == {"member_down"}


def test_only_members_report(pair):
    assert http(f"127.0.0.1:{pair.admin}", "/pair/backenda?role=replica")[0] == 403
    assert pair.one.send_report(pair.admin, "role=replica", "other")[0] == 404
    for query in "", "role=king", "role=master", "role=master&backlog=-1", "role=replica&copy=a%0ab", "role=replica&copy=" + "a" * 65:
        assert pair.one.send_report(pair.admin, query)[0] == 400


@pytest.mark.parametrize("values", [{"line": "one=127.0.0.2 two=fred"}, {"cyrus_check_port": 0}], ids=["no_address", "turned_off"])
def test_an_unchecked_member_is_not_called_well(values):
    with contextlib.closing(Pair(**values)) as p:
        p.until(lambda: p.state("two") != "checking", "a round has passed")
        assert ("cyrus_unchecked", "backenda/two") in p.problems()
        assert "All is well" not in p.roost("status", "--check", status=None).stdout


def test_a_server_without_a_line_is_checked_once_it_has_mailboxes():
    with contextlib.closing(Pair(servers="localhost backenda", users=["localhost"])) as p:
        assert "localhost" not in p.page()["cyrus"]
        report_mailboxes(Mupdate(p.dir, "localhost"), "localhost", "user.ann")
        p.until(lambda: p.page()["cyrus"].get("localhost", {}).get("localhost", {}).get("state") == "down", "it is found to be down")
        assert "localhost has no master" in p.roost("status", status=None).stdout

"""A frontend whose mailbox list and registry have not arrived gives the answers of one that has both."""
import contextlib
import re

import pytest
from addresses import AliasSite, AuthClient
from managesieve import ManageSieve
from mta_queue import Queued, note
from mupdate import Mupdate
from pop3 import Pop3
from relay import Relay
from roost import PASSWORD, Raw, free_port, http, scram_line, status, wait_for

pytestmark = pytest.mark.sanitized

SETTINGS = {"virtdomains": "userid", "defaultdomain": "example.org"}
USERS = {"fred": "backenda", "bob": "backendb", "eve@other.test": "backenda"}
SHARED = [("news", "backendb", "anyone lrp"), ("team", "backendb", "group:staff lrswi"), ("board", "backenda", "group:chiefs lr"),
          ("open", "backenda", "anyone lr"), ("open", "", "-group:staff lr"), ("user/bob/plans", "", "fred lr"), ("user/bob/unlisted", "", "fred r"),
          ("user/bob/secret", "", "bob lrswi"), ("user/fred/far", "backendb", "fred lrswi"), ("notes@other.test", "backendb", "anyone lr")]
COMMANDS = ['LIST "" * RETURN (MYRIGHTS CHILDREN STATUS (UIDNEXT))', 'LIST (SUBSCRIBED) "" *', 'LSUB "" *', 'LIST "" "Other Users/greta/*"', "EXAMINE INBOX",
            'STATUS "Shared Folders/team" (MESSAGES)', 'MYRIGHTS "Shared Folders/open"', 'STATUS "Other Users/BOB/unlisted" (MESSAGES)',
            'SELECT "Other Users/bob/secret"', "SELECT nowhere", 'CREATE "Other Users/bob/x/y"', "CREATE INBOX", "RENAME INBOX/x y", "GETQUOTAROOT a/b",
            'ESEARCH IN (personal subtree "Shared Folders/team" mailboxes "Other Users/bob/unlisted") RETURN (COUNT) ALL',
            'NOTIFY SET STATUS (subtree ("Shared Folders/team" "Other Users/bob") (MessageNew MessageExpunge))', 'GETMETADATA * /shared/comment']


class HeldList(Relay):
    """Holds a frontend's request for the list, and all that follows on that connection but confirmations. Other connections pass unless REFUSES is set.
    With DELAYS_REGISTRY, requests for the registry's records fail until the next NOOP."""
    is_held, refuses, delays_registry = True, False, False

    def __init__(self, port):
        self.held = {}  # by the connection to the directory
        super().__init__(port)

    def forward(self, data, to):
        """A confirmation passes under another tag, because the frontend expects its answers in order."""
        with self.moved:
            if to in self.held:
                self.held[to] += data
                data = b"".join(b"early" + command for command in re.findall(rb" XREGACK .*\n", data))
            elif self.is_held and (request := re.search(rb"U1 X?UPDATE", data)):
                data, self.held[to] = data[:request.start()], data[request.start():]
        to.sendall(re.sub(rb"early OK.*\n", b"", data))

    def pump(self, source, to, heard):
        try:
            while data := source.recv(65536):
                if self.refuses and b"XCHANGES" in data:
                    break
                if self.delays_registry:
                    data = re.sub(rb"XREG(SINCE|PULL)", b"XREGFAIL", data)
                    self.delays_registry = b"NOOP" not in data
                self.forward(data, to)
        except OSError:
            pass
        self.shut(source, to)

    def release(self):
        with self.moved:
            self.is_held = False
            for to, data in self.held.items():
                with contextlib.suppress(OSError):  # the connection has ended
                    to.sendall(data)
            self.held.clear()


@pytest.fixture(scope="module")
def site():
    """Gina's password is in the registry only, and Greta is stored with a capital."""
    m = AliasSite(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=SETTINGS, sieve=True).open(USERS, **SETTINGS)
    with open(m.dir + "/users.csv", "w") as f:
        f.write("name,hash\n" + scram_line("gina", PASSWORD).replace(":", ",", 1))
    m.roost("user", "create", "--csv", f.name)
    m.roost("group", "create", "staff", "fred", "gina")
    m.roost("group", "create", "chiefs", "bob")
    m.alias("add", "sales@example.org", "bob", "gina")
    admin = Raw(m.front.imap).login("admin")
    for name, server, entry in SHARED:
        admin.cmd(f"CREATE {name} {server}".strip())
        assert admin.cmd(f"DELETEACL {name} anyone" if entry.startswith("group") else "NOOP")[1].startswith("OK")
        assert admin.cmd(f"SETACL {name} {entry}")[1].startswith("OK")
    assert Raw(m.front.imap).login("fred").cmd('SUBSCRIBE "Other Users/bob/plans"')[1].startswith("OK")
    Mupdate(m, "admin").ok("ACTIVATE", "user.Greta.old", "backenda!default", "fred\tl\t")
    m.complete = m.front
    yield m
    m.stop()


@pytest.fixture
def loading(site):
    """A new frontend, which the site's helpers use."""
    relay = HeldList(site.mupdate_port)
    site.socketmap, site.auth = free_port(), free_port()
    site.front = site.add_frontend({**SETTINGS, "mupdate_port": relay.port, "socketmap_listen": f"127.0.0.1:{site.socketmap}",
                                    "dovecot_auth_listen": f"127.0.0.1:{site.auth}"})
    site.front.relay = relay
    yield site.front
    assert site.front.stop() == 0
    relay.close()


def answer(frontend, user, command):
    c = Raw(frontend.imap).login(user)
    lines, done = c.cmd(command)
    c.close()
    return sorted(lines), done


def listed(c):
    lines, done = c.cmd('LIST "" *')
    assert done.startswith("OK"), done
    return [line.split(' "/" ')[1].strip('"') for line in lines]


def has_only_fetched(frontend):
    page = status(frontend)
    return page["loading"] and page["mailboxes"] == 0 and not page["registry"]["current"]


def empty_interim_copy(frontend):
    before = frontend.text().count("frontend.interim.serving")
    frontend.relay.cut()
    wait_for(lambda: frontend.text().count("frontend.interim.serving") > before, "it has connected again")


def test_a_repeated_delivery_is_recognized(site, loading):
    queued = Queued(site, note("repeated"), ["fred@example.org"], asks=False)
    for site.front in loading, site.complete, loading:
        assert site.send(*queued.waiting, message=queued.text)[1][0][0] == 250
    assert has_only_fetched(loading) and site.copies(queued.text, "user/fred") == 1


@pytest.mark.slow("fred")
@pytest.mark.parametrize("user", ["fred", "gina", "eve@other.test"])
def test_imap_has_the_same_answers(site, loading, user):
    """Fred's commands each begin with an empty interim copy."""
    for command in COMMANDS:
        assert answer(loading, user, command) == answer(site.complete, user, command), command
        if user == "fred":
            loading.kill()
            loading.relay.cut()
            loading.start()
            wait_for(lambda: status(loading)["ready"], "it serves")
    names = listed(Raw(loading.imap).login(user))
    assert ("Shared Folders/team" in names) == (user != "eve@other.test") and "Shared Folders/open" not in names
    assert has_only_fetched(loading)


def test_other_protocols(site, loading):
    assert site.codes("fred@example.org", "BOB@example.org", "sales@example.org", "+news@example.org", "eve@other.test", "nobody@example.org") == \
        [250, 250, 250, 250, 250, 550]
    empty_interim_copy(loading)
    assert site.ask("recipients", "sales@example.org").startswith("OK") and site.ask("senders", "gina@example.org") == "OK gina"
    assert site.ask("recipients", "nobody@example.org") == site.ask("domains", "outside.test") == "NOTFOUND"
    empty_interim_copy(loading)
    assert len(Pop3(loading.pop3, "gina").many("LIST")) > 0
    assert ManageSieve(loading.sieve, "bob").names() == ManageSieve(site.complete.sieve, "bob").names()
    empty_interim_copy(loading)
    with AuthClient(site.auth) as auth:
        assert [auth.plain(*login)[0] for login in (("gina",), ("gina", "wrong"), ("nobody",))] == ["OK", "FAIL", "FAIL"]
    assert has_only_fetched(loading)


def test_changes_show_before_and_after_the_list_arrives(site, loading):
    fred, admin = Raw(loading.imap).login("fred"), Raw(site.complete.imap).login("admin")
    before = listed(fred)
    assert site.codes("hal@example.org") == [550]
    for command in "CREATE new/a", "RENAME new/a newer", "SELECT newer", "UNSELECT":
        assert fred.cmd(command)[1].startswith("OK"), command
    for command in "CREATE user/bob/late", "SETACL user/bob/late fred lr":
        assert admin.cmd(command)[1].startswith("OK")
    site.roost("alias", "add", "hal@example.org", "fred")
    wait_for(lambda: site.codes("hal@example.org") == [250], "the alias has arrived")
    assert set(listed(fred)) - set(before) == {"newer", "Other Users/bob/late"}
    assert has_only_fetched(loading)
    loading.relay.release()
    wait_for(lambda: not status(loading)["loading"], "it has both copies")
    assert fred.cmd("DELETE newer")[1].startswith("OK") and admin.cmd("DELETE user/bob/late")[1].startswith("OK")
    assert listed(fred) == before


def test_failures_are_temporary_while_the_directory_cannot_be_asked(site, loading):
    fred = Raw(loading.imap).login("fred")
    loading.relay.refuses = True
    loading.relay.move(1)
    wait_for(lambda: http(f"127.0.0.1:{loading.admin}", "/readyz")[0] == 503, "it is not ready")
    for command in 'LIST "" *', "SELECT INBOX", "ESEARCH IN (personal) ALL", "NOTIFY SET (personal (MailboxName))":
        lines, done = fred.cmd(command)
        assert not lines and done.startswith("NO [UNAVAILABLE] this frontend has not received the mailbox list"), done
    assert site.codes("fred@example.org", "nobody@example.org") == [451, 451]
    assert site.ask("recipients", "nobody@example.org").startswith("TEMP")
    c = Raw(loading.imap)
    c.line()
    assert c.cmd(f"LOGIN gina {PASSWORD}")[1].startswith("NO [UNAVAILABLE]")
    loading.relay.refuses = False
    loading.relay.move(site.mupdate_port)
    wait_for(lambda: status(loading)["ready"], "it serves again")
    assert "INBOX" in listed(fred)


def test_an_old_copy_is_not_used_while_it_is_replaced(site, loading):
    loading.relay.release()
    wait_for(lambda: not status(loading)["loading"], "it has both copies")
    assert loading.stop() == 0
    admin = Raw(site.complete.imap).login("admin")
    assert admin.cmd("RENAME user/bob/plans user/bob/moved")[1].startswith("OK")
    site.roost("user", "disable", "gina")
    loading.relay.is_held = True
    loading.start()
    wait_for(lambda: status(loading)["loading"], "it asks the directory")
    assert {"Other Users/bob/plans", "Other Users/bob/moved"} & set(listed(Raw(loading.imap).login("fred"))) == {"Other Users/bob/moved"}
    c = Raw(loading.imap)
    c.line()
    assert c.cmd(f"LOGIN gina {PASSWORD}")[1].startswith("NO [AUTHENTICATIONFAILED]")
    site.roost("user", "enable", "gina")
    assert admin.cmd("RENAME user/bob/moved user/bob/plans")[1].startswith("OK")


def test_a_new_alias_does_not_bounce_when_only_the_list_has_caught_up(site, loading):
    loading.relay.release()
    wait_for(lambda: not status(loading)["loading"], "it has both copies")
    assert loading.stop() == 0
    site.roost("alias", "add", "ida@example.org", "fred")
    loading.relay.refuses = loading.relay.delays_registry = True
    loading.start()
    wait_for(lambda: "frontend.list.resumed" in loading.text(), "the list is current")
    assert site.codes("ida@example.org") in ([250], [451])


def test_more_mailboxes_and_groups_than_one_answer_holds(site, loading):
    c = Mupdate(site, "admin")
    records = [(name, f"{who}\tl\t") for i in range(1100)
               for name, who in ((f"user.gina.f{i}", "gina"), (f"many.{i}", "group:staff"), (f"hidden.{i}", f"group:g{i}"))]
    c.send("".join(f'a ACTIVATE "{name}" "backenda!default" {{{len(acl)}+}}\r\n{acl}\r\n' for name, acl in records))
    assert all(c.until("a")[1].startswith("OK") for _ in records)
    empty_interim_copy(loading)
    gina = Raw(loading.imap).login("gina")
    # On a busy machine, the answers may take longer than one command waits.
    lines, done = wait_for(lambda: "[UNAVAILABLE]" not in (reply := gina.cmd('LIST "" "*0"'))[1] and reply, "all answers")
    assert done.startswith("OK") and len(lines) == 220

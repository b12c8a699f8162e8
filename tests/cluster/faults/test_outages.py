"""What goes on while something is away: the directory, a whole server, a client's backend."""
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from local import Lmtp, LocalMurder
from outages import MESSAGE, assert_no_takeover, deliver, server_of
from roost import NO_WAIT_FOR_MASTER_S, wait_for


def messages(m, user):
    c = m.imap(user)
    n = int(c.select("INBOX")[1][0])
    c.logout()
    return n


def test_mail_goes_on_without_the_directory():
    with LocalMurder(["fred", "mary"], restart=False) as m:
        for s in ("backenda", "backendb"):
            m.wait_in_sync(s)
        where = server_of(m, "fred")
        m.kill("mupdate")
        for i in range(5):
            assert deliver(m, "fred")[0] == 250
            assert deliver(m, "mary")[0] == 250
        c = m.imap("fred", mailbox="INBOX")
        assert c.store("1", "+FLAGS", r"(\Flagged)")[0] == "OK"
        assert c.expunge()[0] == "OK"
        # What needs the directory is refused, clearly, and changes nothing.
        typ, data = ThreadPoolExecutor().submit(c.create, "New").result(40)
        assert typ == "NO", data
        c.logout()
        # A new frontend knows the list from its last life.
        m.kill("frontend1")
        m.revive("frontend1")
        wait_for(lambda: m.imap("fred").logout(), "the frontend serves", 20)
        # Without the arbiter nobody takes a dead master's place: two masters would be worse.
        old = m.master(where)
        m.kill(old)
        other = next(n for n in m.member_names(where) if n != old)
        assert_no_takeover(lambda: m.own_status(other), 3)  # three leases
        assert m.http(m.daemon(other)["admin"], "/role")[0] == 503
        m.revive("mupdate")
        wait_for(lambda: m.master(where) == other, "the partner takes over once the directory is back", 30)
        assert deliver(m, "fred")[0] == 250
        m.revive(old)
        m.dumps_equal(where)
        c = m.imap("fred")
        assert c.create("New")[0] == "OK"
        c.logout()
        assert messages(m, "fred") == 6


def test_a_frontend_starts_without_the_directory():
    with LocalMurder(["fred"], pairs=1, restart=False) as m:
        def started(has_status):
            m.revive("frontend1")
            wait_for(lambda: has_status(m.own_status("frontend1")), "the frontend has started")

        master, admin = m.wait_in_sync("backenda"), m.daemon("frontend1")["admin"]
        assert deliver(m, "fred")[0] == 250
        m.kill("mupdate")
        m.kill("frontend1")
        started(lambda s: s.get("ready"))
        assert m.own_status("frontend1")["masters"] == {"backenda": master}  # else its name would be looked up
        assert deliver(m, "fred")[0] == 250
        assert messages(m, "fred") == 2

        # The copy of an earlier release lacks these keys.
        m.kill("frontend1")
        config = Path(m.daemon("frontend1")["config"]).read_text()
        copy = Path(m.dir, config.split("configdirectory:")[1].split()[0], "mailboxes/data.mdb")
        copy.write_bytes(copy.read_bytes().replace(b"servers", b"serverz").replace(b"sum", b"sun"))
        started(lambda s: s.get("mailboxes"))
        assert m.own_status("frontend1")["masters"] == {"backenda": ""}
        assert m.http(admin, "/readyz")[0] == 503
        m.revive("mupdate")
        wait_for(lambda: m.http(admin, "/readyz")[0] == 200, "the frontend is ready")
        assert deliver(m, "fred")[0] == 250


def test_clients_of_a_dead_master_go_on():
    with LocalMurder(["fred", "mary"], restart=False) as m:
        where = server_of(m, "fred")
        old = m.wait_in_sync(where)
        deliver(m, "fred")
        idle, plain, elsewhere = m.imap("fred", mailbox="INBOX"), m.imap("fred", mailbox="INBOX"), m.imap("mary", mailbox="INBOX")
        idle.send(b"i IDLE\r\n")
        assert idle.readline().startswith(b"+")
        m.kill(old)
        assert elsewhere.noop()[0] == plain.noop()[0] == "OK"
        deliver(m, "fred")
        assert idle.readline() == b"* 2 EXISTS\r\n"
        plain.noop()
        assert plain.search(None, "ALL") == ("OK", [b"1 2"])
        elsewhere.logout()
        m.revive(old)
        m.dumps_equal(where)


def nobody_waits_for_a_server_that_is_down(m, other):
    c = m.lmtp()
    assert [code for code, _ in c.deliver("s@example.org", ["fred", "mary"], MESSAGE)] == [451, 250]
    c.close()
    admin = m.imap("admin")
    typ, _ = admin._simple_command("LIST", '""', "user/*", "RETURN", "(STATUS (MESSAGES))")
    assert typ == "OK"
    assert admin.status("user/fred", "(MESSAGES)")[0] == "NO"
    for i in range(4):
        assert admin.create(f"user/new{i}")[0] == "OK"
        assert server_of(m, f"new{i}") == other
        assert admin.delete(f"user/new{i}")[0] == "OK"
    admin.logout()


def test_a_whole_server_away_is_a_temporary_failure():
    with LocalMurder(["fred", "mary"], restart=False) as m:
        where, other = server_of(m, "fred"), server_of(m, "mary")
        m.wait_in_sync(where)
        names = m.member_names(where)
        m.kill_together(*names)
        # Each waits for some seconds, in case it is only being restarted: both at once.
        with ThreadPoolExecutor() as pool:
            refused = pool.submit(deliver, m, "fred", timeout=90)
            c = m.imap("fred")
            typ, data = c.select("INBOX")
            assert typ == "NO", data
            c.logout()
            code, text = refused.result()
        assert code // 100 == 4, (code, text)
        assert deliver(m, "mary")[0] == 250 and other != where
        ThreadPoolExecutor().submit(nobody_waits_for_a_server_that_is_down, m, other).result(NO_WAIT_FOR_MASTER_S)
        for n in names:
            m.revive(n)
        m.wait_in_sync(where)
        assert deliver(m, "fred")[0] == 250
        # The one that was refused is there once at most: nobody was told that it is.
        assert messages(m, "fred") in (1, 2)


def test_a_stopped_master_is_replaced_and_does_not_come_back_as_one():
    """SIGSTOP: it is not dead, and when it wakes it still believes that it rules."""
    with LocalMurder(["fred", "mary"], restart=False) as m:
        where = server_of(m, "fred")
        old = m.wait_in_sync(where)
        other = next(n for n in m.member_names(where) if n != old)
        direct = Lmtp(m.daemon(old)["lmtp"])
        m.kill(old, signal.SIGSTOP)
        wait_for(lambda: m.http(m.daemon(other)["admin"], "/role")[0] == 200, "the partner takes over", 20)
        assert deliver(m, "fred")[0] == 250
        m.kill(old, signal.SIGCONT)
        try:
            code = direct.deliver("s@example.org", ["fred"], MESSAGE)[0][0]
        except (OSError, EOFError):
            code = None
        assert code is None or code // 100 == 4, "a deposed master acknowledged a write"
        assert m.wait_in_sync(where) == other
        m.dumps_equal(where)
        assert messages(m, "fred") == 1


def test_a_new_mailbox_is_everywhere_at_once():
    with LocalMurder(["fred", "mary"], frontends=2) as m:
        a, b = m.imap("fred", frontend=0), m.imap("fred", frontend=1)
        for i in range(20):
            assert a.create(f"Box{i}")[0] == "OK"
            assert b.select(f"Box{i}")[0] == "OK", "the other frontend knows it at once"
            assert b.close()[0] == "OK"
            assert b.delete(f"Box{i}")[0] == "OK"
            assert a.select(f"Box{i}")[0] == "NO"
        assert a.rename("INBOX", "Old")[0] == "OK"
        assert b.select("Old")[0] == "OK"
        a.logout()
        b.logout()

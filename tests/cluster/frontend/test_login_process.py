"""Tickets, and a login process that restarts, hangs or disagrees with the backends."""
import contextlib
import signal

import pytest

import registry
from api import PREFIX
from jmap import Client, basic
from roost import PASSWORD, TICKET_KEY, Raw, http, reload, send_signal, status, wait_for
from separated import RENEW, Channel, Site
from wrong_clock import YEAR, Clock

LIFETIME_S = 6
NEW_KEY = "another-ticket-key-of-the-same-length"


@pytest.fixture
def site():
    with Site(ticket_lifetime_s=LIFETIME_S) as s:
        yield s


def session(site, name, password):
    c = Raw(site.front.imap, timeout=60).login(name, password)
    assert c.cmd("SELECT INBOX")[1].startswith("OK")
    return contextlib.closing(c)


def try_login(site, name, password):
    with contextlib.closing(Raw(site.front.imap)) as c:
        c.line()
        return c.cmd(f"LOGIN {name} {password}")[1]


def renew(site, ticket):
    with Channel(site.front) as c:
        return c.ask(RENEW, ticket=ticket).ticket.decode()


def outlive_a_ticket(site, name, password):
    ticket = site.log_in(name, password).ticket
    wait_for(lambda: not site.opens_inbox(name, ticket), "the ticket expires", pause=0.5)
    return ticket


def test_a_ticket_is_for_one_user_and_one_service(site):
    reload(site.front, ticket_lifetime_s=900)
    (ann, password), (bob, _) = site.new_user(), site.new_user()
    tickets = {service: site.log_in(ann, password, service).ticket for service in ("imap", "pop", "sieve", "jmap", "dav", "smtp", "lmtp")}
    assert [service for service, ticket in tickets.items() if site.opens_inbox(ann, ticket)] == ["imap"]
    ticket = tickets["imap"]
    assert not any(site.opens_inbox(other, ticket) for other in (bob, "admin", "frontend", ""))
    assert not site.opens_inbox(ann, ticket, account="frontend")
    for at in range(0, len(ticket) - 1, 7):
        altered = ticket[:at] + "AB"[ticket[at] == "A"] + ticket[at + 1:]
        assert not site.opens_inbox(ann, altered) and not site.opens_inbox(ann, ticket[:at]) and not renew(site, altered)
    assert site.opens_inbox(ann, ticket)


@pytest.mark.smoke
def test_each_call_needs_its_users_ticket(site):
    reload(site.front, ticket_lifetime_s=900)
    (ann, password), (bob, of_bob) = site.new_user(), site.new_user()
    own, other = site.log_in(ann, password, "jmap"), site.log_in(bob, of_bob).account
    assert '"role":"inbox"' in site.call(ann, own.account, own.ticket)
    assert "missing" in site.call(ann, own.account, "")
    assert "another user" in site.call(bob, other, own.ticket)
    assert "another account" in site.call(ann, other, own.ticket, "VacationResponse/get")
    assert "another service" in site.call(ann, own.account, own.ticket, "Roost/dav")
    assert "another service" in site.call(ann, own.account, site.log_in(ann, password, "dav").ticket)
    assert "inbox" not in site.call(ann, own.account, own.ticket, root=f"user.{bob}", accountId=other).lower()
    for method in "Roost/usage", "Roost/userData", "Roost/manage", "Roost/schedule":
        assert site.call(ann, own.account, own.ticket, method).startswith("NO [NOPERM]")


@pytest.mark.parametrize("loss", ["passwd", "disable", "rename", "delete"])
def test_a_revoked_ticket_is_refused_and_not_renewed(site, loss):
    reload(site.front, ticket_lifetime_s=900)
    name, password = site.new_user()
    ticket = site.log_in(name, password).ticket
    assert site.opens_inbox(name, renew(site, ticket))
    site.roost("user", loss, name, *["renamed"] * (loss == "rename"), text="a different password")
    if loss in ("rename", "delete"):
        site.new_user(name)
    assert not site.opens_inbox(name, ticket)
    assert not renew(site, ticket)


@pytest.mark.smoke
def test_a_session_outlives_its_first_ticket_through_a_failover_and_a_move(site):
    name, password = site.new_user()
    with session(site, name, password) as c:
        expired = outlive_a_ticket(site, name, password)
        assert site.opens_inbox(name, renew(site, expired))
        site.master().kill()
        assert c.cmd("CREATE one")[1].startswith("OK")
        site.roost("user", "move", name, "backendb")
        assert c.cmd("SELECT one")[1].startswith("OK")


@pytest.mark.parametrize("seconds", [YEAR, -YEAR], ids=["ahead", "behind"])
@pytest.mark.parametrize("host", ["frontend", "backend"])
def test_tickets_work_and_expire_with_a_wrong_clock(site, host, seconds):
    name, password = site.new_user()
    daemons = [site.front] if host == "frontend" else [site.members["backenda1"], site.members["backenda2"]]
    clock = Clock(*daemons)
    clock.set(seconds)
    for d in daemons:
        d.stop()
        wait_for(d.start().has_started, "it has started")
    with session(site, name, password) as c, contextlib.closing(Client(site.front, name, basic(name, password))) as web:
        assert web.call("Mailbox/get")["list"]
        clock.set(0)
        expired = outlive_a_ticket(site, name, password)
        assert web.call("Mailbox/get")["list"]
        site.roost("failover", "backenda")
        assert c.cmd("CREATE one")[1].startswith("OK")
        assert not site.opens_inbox(name, expired)


def test_only_a_login_process_reports_clocks_and_it_does_so_again_after_a_refusal(site):
    def displace_known_clocks(link):
        for issuer in range(1, 257):
            assert link.cmd(f'ID ("roost-ticket-clock" "{issuer}.1")')[1].startswith("OK")

    name, password = site.new_user()
    site.front.stop()
    site.front.values["ticket_lifetime_s"] = 900
    Clock(site.front).set(YEAR)
    wait_for(site.front.start().has_started, "it has started")
    with session(site, name, password), contextlib.closing(Raw(site.master().imap)) as link:
        ticket = site.log_in(name, password).ticket
        link.line()
        assert link.cmd(site.ticket_login(name, ticket))[1].startswith("OK")
        displace_known_clocks(link)
    assert site.opens_inbox(name, ticket)
    with contextlib.closing(Raw(site.master().imap).login("frontend")) as link:
        displace_known_clocks(link)
    assert not site.opens_inbox(name, ticket)
    with session(site, name, password):
        assert site.opens_inbox(name, ticket)


def test_a_request_names_the_likely_cause_if_renewals_do_not_help(site):
    name, password = site.new_user()
    reload(site.master(), ticket_key=NEW_KEY)
    with contextlib.closing(Raw(site.front.imap, timeout=60).login(name, password)) as c:
        assert "its clock or ticket_key may differ" in c.cmd("SELECT INBOX")[1]


@pytest.mark.parametrize("fault", ["dies", "hangs"])
def test_sessions_and_deliveries_continue_without_the_login_process(site, fault):
    reload(site.front, ticket_lifetime_s=900)
    name, password = site.new_user()
    login = site.front.login
    with session(site, name, password) as c, contextlib.closing(Client(site.front, name, basic(name, password))) as web:
        login.kill() if fault == "dies" else send_signal(login.process.pid, signal.SIGSTOP)
        assert try_login(site, name, password).startswith("NO [UNAVAILABLE]")
        assert http(f"127.0.0.1:{site.front.api}", PREFIX + "/users", timeout=30)[0] == 503
        wait_for(lambda: "login_process_down" in site.problems(), "the status names it")
        assert http(f"127.0.0.1:{site.front.admin}", "/readyz")[0] == 503
        site.master().kill()
        web.deliver()
        assert "* 1 EXISTS" in c.cmd("NOOP")[0]
        login.start() if fault == "dies" else send_signal(login.process.pid, signal.SIGCONT)
        wait_for(lambda: http(f"127.0.0.1:{site.front.admin}", "/readyz")[0] == 200, "the frontend is ready")
        assert try_login(site, name, password).startswith("OK")
        assert "login_process_down" not in site.problems()


def test_a_login_waits_for_a_restart(site):
    assert site.front.login.stop() == 0
    with contextlib.closing(Raw(site.front.imap)) as c:
        c.line()
        c.send(f"a LOGIN fred {PASSWORD}\r\n")
        site.front.login.start()
        assert c.until("a")[1].startswith("OK")


def test_the_key_is_replaced_while_the_site_serves(site):
    name, password = site.new_user()
    others = [site.mupdate, *site.members.values()]
    with session(site, name, password) as before:
        for d in others:
            reload(d, ticket_key=f"{NEW_KEY} {TICKET_KEY}")
        reload(site.front, ticket_key=f"{NEW_KEY} {TICKET_KEY}")
        outlive_a_ticket(site, name, password)
        for d in [*others, site.front]:
            reload(d, ticket_key=NEW_KEY)
        site.roost("failover", "backenda")
        assert before.cmd("CREATE one")[1].startswith("OK")
        with session(site, name, password) as after:
            site.roost("user", "passwd", name, text="a different password")
            assert after.line().startswith("* BYE") and before.line().startswith("* BYE")


def test_the_status_names_the_problems_of_the_login_process(site):
    assert not {"ticket_key_differs", "reload_refused", "login_process_cut_off"} & site.problems()
    for daemon in site.mupdate, site.members["backendb1"]:
        reload(daemon, ticket_key=NEW_KEY)
        assert "ticket_key_differs" in site.problems()
        reload(daemon, ticket_key=TICKET_KEY)
        assert "ticket_key_differs" not in site.problems()
    site.expect_event("config.file.refused")
    reload(site.front, ticket_key="short")
    assert "reload_refused" in site.problems()
    site.front.login.stop()
    site.front.login.values.update(ticket_key=TICKET_KEY, mupdate_password="wrong")
    site.front.login.start()
    wait_for(lambda: "login_process_cut_off" in site.problems(), "the status names it", pause=1)


def test_the_status_names_accounts_that_backends_do_not_accept(site):
    assert not {"ticket_key_differs", "login_process_refused"} & site.problems()
    site.expect_event("frontend.imap.auth_refused")
    site.front.login.stop()
    site.front.login.values.update(proxy_password="wrong")
    site.front.login.start()
    wait_for(lambda: "login_process_refused" in site.problems(), "the status names it", pause=1)
    reload(site.members["backendb1"], frontend_accounts=None)
    assert "ticket_key_differs" in site.problems()


def test_a_new_password_counts_although_the_disk_of_the_login_process_is_full(site, small_disk):
    disk, (name, old) = small_disk("20M"), site.new_user()
    site.expect_event("registry.copy.failed")
    site.front.login.stop()
    site.front.login.values.update(configdirectory=disk.path)
    site.front.login.start()
    wait_for(lambda: status(site.front)["login_process"].get("registry", {}).get("current"), "it has its own copy")
    with session(site, name, old) as c, contextlib.closing(registry.connect(site)) as records:
        disk.fill()
        records.put("test/large", {"text": "x" * 150_000})  # more than the free pages of its file
        site.roost("user", "passwd", name, text="a new password\n")
        assert "AUTHENTICATIONFAILED" in try_login(site, name, old) and try_login(site, name, '"a new password"').startswith("OK")
        assert "BYE" in c.line()
    wait_for(lambda: "frontend1/login" in site.roost("status"), "the status names it", pause=1)
    assert site.front.stop() == 0

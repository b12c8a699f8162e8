"""Crosses every way in with every way to lose access, on two frontends and across a failover. The ways in are in lib/revocation.py."""
import collections
import contextlib
import pathlib
import re
import shutil
import time

import pytest

import recovering
import revocation
from local import Lmtp
from project import TOP, read
from revocation import DOMAIN, FACTOR, PASSWORDS, WAYS, Person, Site
from roost import PASSWORD, scram_line, wait_for

pytestmark = pytest.mark.skipif(not shutil.which("slapd", path="/usr/sbin"), reason="slapd is not installed")

PROMISED_S = 2
SERVICES_OF_DAEMONS = {"lmtp", "csync", "sync", "admin"}
# Nothing in src/frontend issues these, which the first test verifies.
UNUSED_CREDENTIALS = {"passkey", "single-sign-on"}

FORMS = {way.form for way in WAYS}
KINDS = {kind for way in WAYS for kind in way.kinds}

# It ends the access that has one of FORMS and one of KINDS, but only pauses the forms in RETURNS. It is tried on a person of each of ORIGINS.
Loss = collections.namedtuple("Loss", "cause undo forms kinds origins returns", defaults=(FORMS, KINDS, ["password"], {"feed"}))


def set_role(p, option):
    p.site.roost("domain", "set", DOMAIN, option, p.name)


LOSSES = {
    "password": Loss(lambda p: p.run("user passwd", text="another password\n"), lambda p: p.run("user passwd", "--hash", text=p.hash), kinds=PASSWORDS | FACTOR,
                     origins=["password", "saslauthd", *FACTOR]),
    "line": Loss(lambda p: p.set_line(""), lambda p: p.set_line(scram_line(p.name, PASSWORD, 4097)), kinds=PASSWORDS, origins=["file"]),
    "import": Loss(lambda p: p.site.roost("user", "import-logins", p.site.users), lambda p: p.set_line(""), forms={"cookie"}, origins=["file"]),
    "app-password": Loss(lambda p: p.run("user app-password revoke", "phone"), Person.add_app_password, kinds={"app-password"}),
    "factor-added": Loss(Person.add_factor, lambda p: p.run("factor remove", "--all"), kinds=PASSWORDS),
    "factor-removed": Loss(lambda p: p.run("factor remove", "--all"), Person.add_factor, kinds=FACTOR, origins=FACTOR),
    "token": Loss(lambda p: p.site.roost("token", "revoke", p.token["id"]), None, kinds={"api-token"}),
    "certificate": Loss(lambda p: p.site.revoke_certificates(p.certificate), lambda p: p.site.revoke_certificates(), kinds={"certificate"}),
    "feed": Loss(lambda p: p.run("calendar feed", "Default", "--revoke"), None, kinds={"feed"}),
    "disable": Loss(lambda p: p.run("user disable"), lambda p: p.run("user enable"), origins=sorted(PASSWORDS | FACTOR)),
    "lock": Loss(lambda p: p.run("user lock"), lambda p: p.run("user unlock", "--hash", "--keep-rules", text=p.hash)),
    "delete": Loss(lambda p: p.run("user delete"), lambda p: p.site.roost("undelete", f"{DOMAIN}!user.{p.uid}", "--folders"),
                   returns={"feed", "subscription"}),
    "rename": Loss(lambda p: p.run("user rename", "new" + p.name), lambda p: p.site.roost("user", "rename", "new" + p.name, p.name),
                   forms={"session", "cookie", "request"}),
    "role": Loss(lambda p: set_role(p, "--remove-admin"), lambda p: set_role(p, "--add-admin"), forms={"session", "cookie", "token"}),
    "session-end": Loss(lambda p: p.run("session end"), None, forms={"session", "cookie", "subscription"}),
    "entry-deleted": Loss(Person.delete_entry, lambda p: (p.add_entry(), p.run("user rebind")), origins=["source"]),
    "entry-inactive": Loss(lambda p: p.set_title("left"), lambda p: p.set_title("active"), origins=["source"]),
    "entry-replaced": Loss(lambda p: (p.delete_entry(), p.add_entry()), lambda p: p.run("user rebind"), origins=["source"]),
}

Access = collections.namedtuple("Access", "label form kind probe")


@pytest.fixture(scope="module")
def site():
    cluster = Site().start()
    yield cluster
    cluster.stop()


@pytest.fixture(autouse=True)
def no_push_connection_outlives_its_test(site):
    yield
    site.pushes.disconnect()


def enter(p, kinds, daemons, is_direct=False):
    return [Access(f"{way.name} with {kind} at {daemon.name}", way.form, kind, way.open(p, daemon, kind))
            for kind in kinds if kind == p.origin or kind not in PASSWORDS | FACTOR
            for way in WAYS if kind in way.kinds and way.is_direct == is_direct for daemon in daemons]


def works(probe):
    try:
        return probe()
    except (OSError, EOFError):
        return False


def expect(p, accesses, should_work):
    """Sends a message for the subscriptions' sake, under either name of the person. Those are asked last."""
    subscriptions = [a for a in accesses if a.form == "subscription"]
    wrong = [a for a in accesses if a not in subscriptions and works(a.probe) != should_work(a)]
    for a in subscriptions:
        a.probe()
    for address in p.name, "new" + p.name:
        with contextlib.closing(Lmtp(f"127.0.0.1:{p.site.front.lmtp}")) as c:
            c.deliver("sender@example.net", [address], b"Subject: news\r\n\r\ntext\r\n")
    for a in filter(should_work, subscriptions):
        wait_for(a.probe, a.label)
    time.sleep(PROMISED_S)
    wrong += [a for a in subscriptions if not should_work(a) and a.probe()]
    assert not wrong, "\n".join(f"{a.label} {'has ended' if should_work(a) else 'still works'}" for a in wrong)


def test_every_service_and_credential_has_a_way_in():
    services = set(re.findall(r'ROW\(SERVICE_\w+, "(\w+)"', read("src/base/services.h")))
    credentials = dict(re.findall(r'ROW\(([A-Z_]+), "([\w-]+)"', read("src/access/auth/credential.h")))
    assert {way.service for way in WAYS} == services - SERVICES_OF_DAEMONS | {"smtp"}
    assert KINDS == set(credentials.values()) - UNUSED_CREDENTIALS | {"another's"}
    sources = "".join(path.read_text() for path in pathlib.Path(TOP, "src/frontend").rglob("*.c"))
    issued = set(map(credentials.get, re.findall(r"(?<![=!]= )\bCREDENTIAL_(\w+)", sources)))
    assert not issued & UNUSED_CREDENTIALS


@pytest.mark.parametrize("name, origin", [(name, origin) for name, loss in LOSSES.items() for origin in loss.origins])
def test_a_loss_ends_what_rests_on_it_and_nothing_comes_back(site, name, origin):
    def survives(a):
        return a.form not in loss.forms or a.kind not in loss.kinds
    loss, p = LOSSES[name], Person(site, origin)
    with p.connections, site.colleague.connections:
        # Postfix does not report which connection has logged in, so a loss also ends the user's older SMTP sessions.
        kinds = sorted(KINDS, key=lambda kind: (kind not in loss.kinds, kind))
        accesses = enter(p, kinds, site.frontends)
        accesses += [Access("the colleague", None, None, revocation.line_session(site.colleague, front, "imap", *site.colleague.sasl("password")))
                     for front in site.frontends]
        site.fail_over()
        accesses += enter(p, kinds, [site.master()], is_direct=True)
        expect(p, accesses, lambda a: True)
        loss.cause(p)
        time.sleep(PROMISED_S)
        expect(p, accesses, survives)
        if not all(survives(a) for a in accesses if a.form == "session"):
            wait_for(lambda: any(e["operation"] == "endSession" for e in site.api.items("/audit", events="access", q=p.name)), "the audit log has it")
        if loss.undo:
            loss.undo(p)
            wait_for(revocation.jmap(p, site.front, p.mail_kind), "the person can log in again")
            expect(p, [a for a in accesses if a.form != "request"], lambda a: survives(a) or a.form in loss.returns)


def test_a_source_that_is_down_revokes_nothing(site):
    """The filter does not accept the account's own name."""
    p = Person(site, "source", alias=f"alias@{DOMAIN}")
    with p.connections:
        accesses = [a for a in enter(p, ["source", "api-token", "feed"], site.frontends) if a.form not in ("request", "subscription")]
        site.slapd.stop()
        try:
            wait_for(lambda: all("source.server.down" in front.text() for front in site.frontends), "the frontends have asked")
            expect(p, accesses, lambda a: True)
        finally:
            site.slapd.start()
        wait_for(lambda: all("source.server.back" in front.text() for front in site.frontends), "the source is back")
        expect(p, accesses, lambda a: True)
        p.delete_entry()
        time.sleep(PROMISED_S)
        expect(p, accesses, lambda a: False)


@pytest.mark.parametrize("way", [revocation.account_page, revocation.api_token, revocation.push_subscription])
def test_the_source_is_asked_about_a_user_without_a_session(site, way):
    p = Person(site, "source", is_admin=way is revocation.api_token)
    with p.connections:
        access = Access(way.__name__, next(w.form for w in WAYS if w.open is way), None, way(p, site.front, "source"))
    p.set_title("left")
    wait_for(lambda: any(e["operation"] == "endAccess" for e in site.api.items("/audit", events="access", q=p.name)), "the loss is noticed")
    p.set_title("active")
    with p.connections:
        wait_for(revocation.jmap(p, site.front, "source"), "the person can log in again")
        expect(p, [access], lambda a: False)


def test_a_frontend_that_has_missed_a_loss_and_its_undoing_ends_the_sessions(site):
    p, front = Person(site, "password"), site.frontends[1]
    with p.connections:
        probes = [way(p, front, "password") for way in (revocation.as_colleague, revocation.console, revocation.api_token)]
        with recovering.paused(front):
            wait_for(lambda: "frontend_down" in str(site.api.items("/events")), "the directory has lost the frontend", pause=1)
            set_role(p, "--remove-admin")
            set_role(p, "--add-admin")
        wait_for(revocation.console(p, front, "password"), "the frontend has caught up")
        time.sleep(PROMISED_S)
        assert not any(map(works, probes))
        assert next(t for t in site.api.items("/tokens") if t["id"] == p.token["id"])["expires"]

"""Crosses every way in with every way to lose access, on two frontends, and some across a failover. The ways in are in lib/revocation.py."""
import collections
import contextlib
import ctypes
import itertools
import re
import time

import pytest

import recovering
import revocation
from local import Lmtp
from project import read
from revocation import DOMAIN, FACTOR, FOR_PAGES, PASSWORDS, WAYS, Person, Site
from roost import OPEN_BACKENDS, PASSWORD, scram_line, wait_for

PROMISED_S = 2
MESSAGES = itertools.count()  # a copy of an earlier message is not pushed
SERVICES_OF_DAEMONS = {"lmtp", "csync", "sync", "admin"}

FORMS = {way.form for way in WAYS}
KINDS = {kind for way in WAYS for kind in way.kinds}
LOGINS = {"session", "cookie", "ticket"}

# It ends the access that has one of FORMS and one of KINDS, but only pauses the forms in RETURNS. It is tried on a person of each of ORIGINS.
# All but the first of these use only their password. EXCEPTION selects the accesses that have the opposite fate.
Loss = collections.namedtuple("Loss", "cause undo forms kinds origins returns exception", defaults=(FORMS, KINDS, ["password"], {"feed"}, lambda a: False))


def set_role(p, option):
    p.site.roost("domain", "set", DOMAIN, option, p.name)


def require_factor(p, of_whom):
    p.site.roost("factor", "require", of_whom, "--domain", DOMAIN)


def restore_password(p):
    p.run("user passwd", "--hash", text=p.hash)


LOSSES = {
    "password": Loss(lambda p: p.run("user passwd", text="another password\n"), restore_password, kinds=FOR_PAGES,
                     origins=["password", "saslauthd", *FACTOR], returns={"ticket"}),
    "reset-link": Loss(Person.use_reset_link, restore_password, forms=LOGINS, exception=lambda a: a.kind == "password" and a.form not in LOGINS),
    "line": Loss(lambda p: p.set_line(""), lambda p: p.set_line(scram_line(p.name, PASSWORD, 4097)), kinds=FOR_PAGES, origins=["file"]),
    "import": Loss(lambda p: p.site.roost("user", "import-logins", p.site.users), lambda p: p.set_line(""), forms={"cookie"}, origins=["file"]),
    "app-password": Loss(lambda p: p.run("user app-password revoke", "phone"), Person.add_app_password, kinds={"app-password"}),
    "factor-added": Loss(Person.add_factor, lambda p: p.run("factor remove", "--all"), kinds=PASSWORDS),
    "factor-required": Loss(lambda p: require_factor(p, "admins"), lambda p: require_factor(p, "nobody"), kinds=PASSWORDS),
    "factor-removed": Loss(lambda p: p.run("factor remove", "--all"), Person.add_factor, kinds=FACTOR, origins=FACTOR),
    "token": Loss(lambda p: p.site.roost("token", "revoke", p.token["id"]), None, kinds={"api-token"}),
    "certificate": Loss(lambda p: p.site.revoke_certificates(p.certificate), lambda p: p.site.revoke_certificates(), kinds={"certificate"}),
    "feed": Loss(lambda p: p.run("calendar feed", "Default", "--revoke"), None, kinds={"feed"}),
    "disable": Loss(lambda p: p.run("user disable"), lambda p: p.run("user enable"), origins=["password", "file", "source", "saslauthd", *FACTOR]),
    "lock": Loss(lambda p: p.run("user lock"), lambda p: p.run("user unlock", "--hash", "--keep-rules", text=p.hash)),
    "delete": Loss(lambda p: p.run("user delete"), lambda p: p.site.roost("undelete", f"{DOMAIN}!user.{p.uid}", "--folders"),
                   returns={"feed", "subscription"}),
    "rename": Loss(lambda p: p.run("user rename", "new" + p.name), lambda p: p.site.roost("user", "rename", "new" + p.name, p.name),
                   forms=LOGINS | {"request"}),
    "role": Loss(lambda p: set_role(p, "--remove-admin"), lambda p: set_role(p, "--add-admin"), forms=LOGINS | {"token"}),
    "dismissal": Loss(lambda p: p.run("admin dismiss"), lambda p: p.run("admin appoint"), forms=LOGINS | {"token"}, origins=FACTOR),
    "suspension": Loss(lambda p: p.site.roost("domain", "suspend", DOMAIN), lambda p: p.site.roost("domain", "resume", DOMAIN), returns=FORMS - LOGINS,
                       exception=lambda a: a.kind in (None, "another's")),
    "session-end": Loss(lambda p: p.run("session end"), None, forms=LOGINS | {"subscription"}, origins=["password", *FACTOR]),
    "entry-deleted": Loss(Person.delete_entry, lambda p: (p.add_entry(), p.run("user rebind")), origins=["source"]),
    "entry-inactive": Loss(lambda p: p.set_attribute("title", "left"), lambda p: p.set_attribute("title", "active"), origins=["source"]),
    "entry-locked": Loss(lambda p: p.set_attribute("pwdAccountLockedTime", "000001010000Z"), lambda p: p.set_attribute("pwdAccountLockedTime"), origins=["source"]),
    "entry-expired": Loss(lambda p: p.set_attribute("pwdEndTime", "20000101000000Z"), lambda p: p.set_attribute("pwdEndTime"), origins=["source"],
                          returns=FORMS - {"session"}, exception=lambda a: a.kind == "another's"),
    "entry-replaced": Loss(lambda p: (p.delete_entry(), p.add_entry()), lambda p: p.run("user rebind"), origins=["source"]),
}
# These are tried with every credential, and across a failover. The other losses of a whole account omit the interchangeable credentials.
THOROUGH = {"password", "disable", "session-end", "suspension", "entry-deleted"}
INTERCHANGEABLE = {"app-password", "oauth", "certificate"}

Access = collections.namedtuple("Access", "label form kind probe")
every_loss = pytest.mark.parametrize("name, origin", [(name, origin) for name, loss in LOSSES.items() for origin in loss.origins])


@pytest.fixture(scope="module")
def site():
    cluster = Site().start()
    yield cluster
    cluster.stop()


@pytest.fixture(scope="module")
def open_site():
    with Site(OPEN_BACKENDS) as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def no_push_connection_outlives_its_test(request):
    clusters = [request.getfixturevalue(name) for name in ("site", "open_site") if name in request.fixturenames]
    yield
    for cluster in clusters:
        cluster.pushes.disconnect()


def enter(p, kinds, daemons, is_direct=False):
    """The ways take turns among DAEMONS."""
    turns = itertools.cycle(daemons)
    return [Access(f"{way.name} with {kind} at {daemon.name}", way.form, kind, way.open(p, daemon, kind))
            for kind in kinds if kind == p.origin or kind not in PASSWORDS | FACTOR
            for way in WAYS if kind in way.kinds and way.is_direct == is_direct for daemon in [next(turns)]]


def works(probe):
    try:
        return probe()
    except (OSError, EOFError):
        ctypes.CDLL("libcrypto.so.3").ERR_clear_error()  # Python 3.13 would report a broken pipe again for the next TLS connection
        return False


def expect(p, accesses, should_work):
    """Sends a message for the subscriptions' sake, under either name of the person. Those are asked last."""
    subscriptions = [a for a in accesses if a.form == "subscription"]
    wrong = [a for a in accesses if a not in subscriptions and works(a.probe) != should_work(a)]
    for a in subscriptions:
        a.probe()
    for address in p.name, "new" + p.name:
        with contextlib.closing(Lmtp(f"127.0.0.1:{p.site.front.lmtp}")) as c:
            c.deliver("sender@example.net", [address], b"Subject: news %d\r\n\r\ntext\r\n" % next(MESSAGES))
    for a in filter(should_work, subscriptions):
        wait_for(a.probe, a.label)
    if not all(map(should_work, subscriptions)):
        time.sleep(PROMISED_S)
    wrong += [a for a in subscriptions if not should_work(a) and a.probe()]
    assert not wrong, "\n".join(f"{a.label} {'has ended' if should_work(a) else 'still works'}" for a in wrong)


@pytest.mark.smoke
def test_every_service_and_credential_has_a_way_in():
    services = set(re.findall(r'ROW\(SERVICE_\w+, "(\w+)"', read("src/base/services.h")))
    credentials = dict(re.findall(r'ROW\(([A-Z_]+), "([\w-]+)"', read("src/access/auth/credential.h")))
    assert {way.service for way in WAYS} == services - SERVICES_OF_DAEMONS | {"smtp"}
    assert KINDS == set(credentials.values()) - {"device"} | {"another's"}  # a device is no person: test_devices_registry.py


def check_loss(site, name, origin, is_direct):
    """IS_DIRECT: the person enters at the master, and uses only their password at the frontends."""
    def survives(a):
        if site.is_restricted and name == "line" and a.form == "subscription":
            return True  # the backends lack the line; see the limits in docs/reference/isolation.md
        return (a.form not in loss.forms or a.kind not in loss.kinds) != loss.exception(a)

    def returns(a):
        if site.is_restricted and name == "password" and a.kind == "password":
            return False  # the same hash is encrypted differently
        return a.form in loss.returns
    loss, p = LOSSES[name], Person(site, origin, is_appointed=origin in FACTOR)
    with p.connections, site.colleague.connections:
        kinds = KINDS if origin == next(iter(loss.origins)) else {origin}
        if name not in THOROUGH and loss.kinds == KINDS:
            kinds = kinds - INTERCHANGEABLE
        # Postfix does not report which connection has logged in, so a loss also ends the user's older SMTP sessions.
        kinds = sorted(kinds, key=lambda kind: (kind not in loss.kinds, kind))
        accesses = enter(p, [origin] if is_direct else kinds, site.frontends)
        accesses += [Access("the colleague", None, None, revocation.line_session(site.colleague, front, "imap", *site.colleague.sasl("password")))
                     for front in site.frontends]
        if name in THOROUGH and len(kinds) > 1:
            site.fail_over()
        if is_direct:
            accesses += enter(p, kinds, [site.wait_master()], is_direct=True)
        expect(p, accesses, lambda a: True)
        loss.cause(p)
        time.sleep(PROMISED_S)
        expect(p, accesses, survives)
        if not all(survives(a) for a in accesses if a.form == "session"):
            wait_for(lambda: any(e["operation"] == "endSession" for e in site.api.items("/audit", events="access", q=p.name)), "the audit log has it")
        if loss.undo:
            loss.undo(p)
            wait_for(revocation.jmap(p, site.front, p.mail_kind), "the person can log in again")
            expect(p, [a for a in accesses if a.form != "request"], lambda a: survives(a) or returns(a))


@pytest.mark.smoke("entry-locked-source", "password-password")
@pytest.mark.threads("entry-deleted-source")
@every_loss
def test_a_loss_ends_what_rests_on_it_and_nothing_comes_back(site, name, origin):
    check_loss(site, name, origin, is_direct=False)


@pytest.mark.smoke("password-password")
@every_loss
def test_a_loss_ends_sessions_at_an_open_backend(open_site, name, origin):
    check_loss(open_site, name, origin, is_direct=True)


def test_a_source_that_is_down_revokes_nothing(site):
    """The filter does not accept the account's own name."""
    p = Person(site, "source", alias=f"alias@{DOMAIN}")
    with p.connections:
        accesses = [a for a in enter(p, ["source", "api-token", "feed"], site.frontends) if a.form not in ("request", "subscription")]
        site.slapd.stop()
        try:
            wait_for(lambda: all("source.server.down" in front.login.text() for front in site.frontends), "the frontends have asked")
            expect(p, accesses, lambda a: True)
        finally:
            site.slapd.start()
        wait_for(lambda: all("source.server.back" in front.login.text() for front in site.frontends), "the source is back")
        expect(p, accesses, lambda a: True)
        p.delete_entry()
        time.sleep(PROMISED_S)
        expect(p, accesses, lambda a: False)


@pytest.mark.parametrize("way", [revocation.account_page, revocation.api_token, revocation.push_subscription])
def test_the_source_is_asked_about_a_user_without_a_session(site, way):
    p = Person(site, "source", is_admin=way is revocation.api_token)
    with p.connections:
        access = Access(way.__name__, next(w.form for w in WAYS if w.open is way), None, way(p, site.front, "source"))
    p.set_attribute("title", "left")
    wait_for(lambda: any(e["operation"] == "endAccess" for e in site.api.items("/audit", events="access", q=p.name)), "the loss is noticed")
    p.set_attribute("title", "active")
    with p.connections:
        wait_for(revocation.jmap(p, site.front, "source"), "the person can log in again")
        expect(p, [access], lambda a: False)


@pytest.mark.smoke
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

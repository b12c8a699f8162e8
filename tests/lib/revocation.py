"""A cluster that accepts every kind of credential, and the ways in which a person gets access to it.

To add a way in, write a function with @way. It logs in, and returns a function that reports whether the access still works."""
import collections
import contextlib
import itertools
import os
import pathlib
import select
import socket
from http.client import HTTPSConnection

import pytest

import issuer
import login
import saslauthd
import scratch
from api import PREFIX, Api, basic, bearer, exchange
from authenticator import Passkey, Person as Browser
from certificates import certificate, unverified
from jmap import USING, Client
from jmap_push import TEXT, EventSource, PushService, WebSocket, request_ticket
from policy import PolicyCluster, Submission
from roost import PASSWORD, free_port, reload, scram_line, wait_for
from sign_on import sign_on
from slapd import HAS_SLAPD, Slapd, person

DOMAIN = "a.example"
PASSWORDS = {"password", "file", "source", "saslauthd"}
FACTOR = {"second-factor"}
FOR_MAIL = PASSWORDS | {"app-password", "oauth"}
FOR_PAGES = PASSWORDS | FACTOR | {"single-sign-on"}
FOR_SASL = FOR_MAIL | {"certificate"}


class Pushes(PushService):
    def __init__(self, directory):
        self.served = set()
        super().__init__(directory)

    def finish_request(self, request, address):
        self.served.add(request)
        try:
            super().finish_request(request, address)
        finally:
            self.served.remove(request)

    def disconnect(self):
        """A backend may connect again meanwhile, for a push that was still waiting."""
        def end_connections():
            for request in list(self.served):
                with contextlib.suppress(OSError):
                    request.shutdown(socket.SHUT_RDWR)
            return not self.served
        wait_for(end_connections, "the connections end")


class Site(PolicyCluster):
    """A pair, two frontends, and, if slapd is installed, an LDAP server whose filter accepts only the entries with the title "active"."""

    def __init__(self, rules=None):
        self.files = scratch.directory("roost-revocation.")
        self.slapd = HAS_SLAPD and Slapd("dbnosync\nmoduleload ppolicy", entries=[person("nobody")])
        self.pushes, self.saslauthd = Pushes(self.files), saslauthd.Fake(self.files + "/mux")
        self.saslauthd.behave = lambda name, password, *_: b"OK" if name.startswith("saslauthd") and password == PASSWORD else b"NO"
        self.provider, self.authority = issuer.OpenIdProvider(self.files), issuer.Authority()
        pathlib.Path(self.files, "jwks").write_text(issuer.jwks(self.provider.key))
        os.mkdir(self.files + "/tls")
        cert, key = certificate(self.files + "/tls")
        super().__init__({"backenda": ["backenda1", "backenda2"]}, rules=rules, **self.pushes.values,
                         tls_server_cert=cert, tls_server_key=key, tls_client_ca_file=cert,
                         tls_login_ca_file=self.authority.write(self.files + "/ca"), oauth_jwks_file=self.files + "/jwks", oauth_issuer=issuer.ISSUER,
                         oauth_audience=issuer.AUDIENCE, sasl_pwcheck_method="saslauthd", sasl_saslauthd_path=self.saslauthd.path, login_delay_ms=0,
                         login_trusted_networks="127.0.0.1 192.0.2.0/24", login_max_failures=100, max_connections_per_user=200, loops=2)
        self.expect_event("source.server.down")
        self.people = itertools.count()

    def add_frontend(self, limits=None, **options):
        source = {"account_source": "ldap", "ldap_uri": self.slapd.url, "ldap_base": "dc=example", "ldap_name_attribute": "mail",
                  "ldap_filter": "(&(description=%u)(title=active))", "account_cache_s": 1} if self.slapd else {}
        provider = {key: value for key, value in self.provider.settings.items() if key != "oauth_jwks_url"}
        return super().add_frontend({**limits, **source, **provider, "public_name": "mail.example.org", "public_ports": "https=443",
                                     **{f"{name}_listen": f"127.0.0.1:{free_port()}" for name in ("imaps", "pop3s")}}, **options)

    def start(self):
        super().start()
        self.add_frontend(self.values, web=True)
        self.api = Api(f"127.0.0.1:{self.front.api}", basic("admin", PASSWORD))
        wait_for(lambda: self.api.get("/events")["items"], "the cluster keeps accounts")
        self.roost("domain", "create", DOMAIN)
        self.colleague = Person(self, "password", is_admin=False)
        return self

    def stop(self):
        with self.pushes, contextlib.ExitStack() as rest:
            if self.slapd:
                rest.callback(self.slapd.stop)
            rest.callback(self.saslauthd.stop)
            rest.callback(self.provider.stop)
            super().stop()

    def fail_over(self):
        former = self.wait_master()
        self.roost("failover", "backenda")
        assert self.wait_master() is not former

    def change_ldap(self, ldif):
        if not self.slapd:
            pytest.skip("slapd is not installed")
        self.slapd.change(ldif, "-e", "relax")

    def revoke_certificates(self, *certificates):
        self.authority.write(self.files + "/ca", self.authority.revoke(*certificates))
        for daemon in *self.frontends, *self.members.values():
            reload(daemon)


class Person:
    """A domain's administrator with one credential of each kind. ORIGIN is the kind of their password. LDAP finds them as ALIAS, if that is given.
    IS_APPOINTED: they also administer the cluster."""

    def __init__(self, site, origin, is_admin=True, alias=None, is_appointed=False):
        self.site, self.origin, self.uid = site, origin, f"{origin}{next(site.people)}"
        self.name, self.connections = f"{self.uid}@{DOMAIN}", contextlib.ExitStack()
        self.login, self.hash = alias or self.name, scram_line("", PASSWORD)[1:]
        self.mail_kind = "app-password" if origin in FACTOR else origin
        if origin == "source":
            self.add_entry()
        elif origin in {"password"} | FACTOR:
            site.api.post("/users", {"name": self.name, "password_hash": self.hash.strip()})
        else:
            site.admin(f"CREATE user/{self.name}")
        if origin == "file":
            self.set_line(scram_line(self.name, PASSWORD))
        self.client(site.front, "password").session()
        if is_appointed:
            self.run("admin appoint")
            self.connections.callback(self.run, "admin dismiss")  # or the domain could not be suspended
        if is_admin:
            site.roost("domain", "set", DOMAIN, "--add-admin", self.name)
            self.token = site.roost("token", "create", "script", "users:read", "--owner", self.name, "--json").json()
        self.app_password = self.add_app_password()
        *self.key_files, self.certificate = site.authority.issue(site.files, self.uid, [self.name])
        self.oauth = issuer.token(site.provider.key, issuer.claims(self.login, exp=2 ** 32))
        if origin in FACTOR:
            self.add_factor()

    def add_factor(self):
        self.passkey = Passkey()
        Browser(f"127.0.0.1:{self.site.front.http}", self.login, PASSWORD).enrol(self.passkey)

    def browser(self, port):
        """One that has the person's passkey."""
        browser = Browser(f"127.0.0.1:{port}", self.login, PASSWORD)
        browser.factor = self.passkey
        return browser

    def add_entry(self):
        self.site.change_ldap(person(self.uid, mail=self.name, description=self.login, title="active", userPassword=PASSWORD))

    def delete_entry(self):
        self.site.change_ldap(f"dn: uid={self.uid},dc=example\nchangetype: delete\n")

    def use_reset_link(self):
        secret = self.site.api.post(f"/users/{self.name}/reset-link")["url"].rpartition("/")[2]
        Api(f"127.0.0.1:{self.site.front.http}").post("/password-reset", {"secret": secret, "password": "another password"})

    def set_attribute(self, name, *values):
        self.site.change_ldap(f"dn: uid={self.uid},dc=example\nchangetype: modify\nreplace: {name}\n" + "".join(f"{name}: {value}\n" for value in values))

    def set_line(self, line):
        others = [x for x in pathlib.Path(self.site.users).read_text().splitlines(True) if not x.startswith(self.name + ":")]
        new = pathlib.Path(self.site.users + ".new")
        new.touch(0o600)
        new.write_text("".join(others) + line)
        new.rename(self.site.users)

    def add_app_password(self):
        return self.site.roost("user", "app-password", "add", self.name, "phone", "--json").json()["password"]

    def run(self, command, *words, text=""):
        return self.site.roost(*command.split(), self.name, *words, text=text)

    def keep(self, connection):
        return self.connections.enter_context(contextlib.closing(connection))

    def password(self, kind):
        if kind in FACTOR:
            return self.browser(self.site.front.http).prove("/login/webmail").json["ticket"] + PASSWORD
        return self.app_password if kind == "app-password" else PASSWORD

    def client(self, front, kind):
        return self.keep(Client(front, self.name, (bearer(self.oauth) if kind == "oauth" else basic(self.login, self.password(kind)))["Authorization"]))

    def sasl(self, kind):
        if kind == "certificate":
            return "EXTERNAL", b""
        if kind == "oauth":
            return "OAUTHBEARER", f"n,,\1auth=Bearer {self.oauth}\1\1".encode()
        return "PLAIN", f"\0{self.login}\0{self.password(kind)}".encode()


Way = collections.namedtuple("Way", "name service form kinds is_direct open")
WAYS = []


def way(service, form, kinds, is_direct=False, name=None):
    """FORM is "session", "cookie", "ticket", "token", "subscription", "feed", or "request" if each request carries the credential. KINDS are the credentials
    with which it works, or "another's". IS_DIRECT: it leads to the master, and not to a frontend, so it needs OPEN_BACKENDS."""
    def register(function):
        WAYS.append(Way(name or function.__name__, service, form, kinds, is_direct, function))
        return function
    return register


def port_of(daemon, service):
    return int(daemon.values[service + "_listen"].rpartition(":")[2])


def line_session(p, daemon, service, mechanism, response):
    protocol, context = service.removesuffix("s"), None
    if mechanism == "EXTERNAL" or service != protocol:
        context = unverified()
        context.load_cert_chain(*p.key_files)
    c = p.keep(login.Client(None, protocol, context=context, port=port_of(daemon, service), implicit=service != protocol))
    assert c.auth(mechanism, response, initial=bool(response))[0] == "ok", c.said

    def works():
        c.raw.send({"imap": 'a LIST "" nothing', "pop3": "STAT", "sieve": 'HAVESPACE "a" 1'}[protocol] + "\r\n")
        return next(filter(None, map(c.result, iter(c.line, None)))) == "ok"
    return works


def add_line_service(service, kinds, is_direct=False):
    way(service, "session", kinds, is_direct, service)(lambda p, daemon, kind: line_session(p, daemon, service, *p.sasl(kind)))


for line_service in "imap", "imaps", "pop3", "pop3s", "sieve":
    add_line_service(line_service, FOR_SASL if line_service.startswith("pop3") else FOR_SASL | FACTOR)
for line_service in "imap", "pop3", "sieve":
    add_line_service(line_service, FOR_SASL - {"source"}, is_direct=True)


@way("imap", "session", PASSWORDS)
def as_colleague(p, front, _):
    return line_session(p, front, "imap", "PLAIN", f"{p.site.colleague.name}\0{p.login}\0{PASSWORD}".encode())


@way("imap", "session", {"another's"})
def by_administrator(p, front, _):
    return line_session(p, front, "imap", "PLAIN", f"{p.name}\0admin\0{PASSWORD}".encode())


@way("smtp", "session", FOR_MAIL | FACTOR)
def smtp(p, front, kind):
    session = Submission(front, p.login, p.password(kind), p.oauth if kind == "oauth" else None)
    return lambda: session.ask("MAIL") == "DUNNO"


@way("http", "request", FOR_MAIL)
def jmap(p, front, kind):
    client = p.client(front, kind)
    return lambda: client.http("GET", "/jmap/session").status == 200


@way("https", "request", FOR_MAIL)
def dav(p, front, kind):
    client = p.client(front, kind)
    client.connection = HTTPSConnection("127.0.0.1", front.https, context=unverified())
    return lambda: client.http("PROPFIND", f"/dav/calendars/user/{p.name}/", fields={"Depth": "0"}).status == 207


@way("http", "session", FOR_MAIL)
def event_source(p, front, kind):
    """It gets no events, so any input is its end."""
    source = p.connections.enter_context(EventSource(p.client(front, kind), types="Nothing"))
    assert source.response.status == 200
    poll = select.poll()
    poll.register(source.response, select.POLLIN)
    return lambda: not poll.poll(0)


@way("http", "session", FOR_MAIL)
def websocket(p, front, kind, **options):
    stream = p.connections.enter_context(WebSocket(p.client(front, kind), **options))

    def works():
        stream.put("Request", using=USING, methodCalls=[["Core/echo", {}, "0"]])
        return stream.frame()[0] == TEXT
    return works


@way("http", "session", {"password", "saslauthd"})
def websocket_by_ticket(p, front, kind):
    return websocket(p, front, kind, query="?ticket=" + request_ticket(p.client(p.site.front, kind)), Authorization=None)


@way("http", "ticket", FOR_MAIL - {"saslauthd"})  # a change of that password cannot be undone
def resumed_event_source(p, front, kind):
    """It reconnects each time, with the ticket that the first frontend has put into the id of an event."""
    first, client = p.client(p.site.front, kind), p.client(front, kind)
    with EventSource(first, ticket=request_ticket(first)) as source:
        last_id = source.event().id

    def works():
        with EventSource(client, ticket="expired", last_id=last_id) as resumed:
            return resumed.response.status == 200
    return works


@way("http", "subscription", FOR_MAIL)
def push_subscription(p, front, kind):
    """It reports whether something was pushed since it was last asked."""
    endpoint = p.site.pushes.endpoint().subscribe(p.client(front, kind), types=["EmailDelivery"])
    return lambda: bool([endpoint.posts.get() for _ in range(endpoint.posts.qsize())])


def api_probe(port, fields):
    return lambda: exchange(f"127.0.0.1:{port}", "GET", PREFIX + "/login", headers=fields).status == 200


def cookie_probe(p, front, kind, service):
    """The first frontend issues the cookie."""
    port = port_of(p.site.front, service)
    if kind == "single-sign-on":
        session = sign_on(p.site.provider, f"127.0.0.1:{port}", p.login).session
    else:
        session = p.browser(port).log_in() if kind in FACTOR else Api(f"127.0.0.1:{port}").log_in(p.login, PASSWORD)
    return api_probe(port_of(front, service), session.headers)


@way("http", "cookie", FOR_PAGES)
def account_page(p, front, kind):
    return cookie_probe(p, front, kind, "http")


@way("api", "cookie", FOR_PAGES)
def console(p, front, kind):
    return cookie_probe(p, front, kind, "api")


@way("imap", "ticket", FACTOR)
def roundcube(p, front, kind):
    """It keeps its ticket, and logs in for each request."""
    credentials = p.sasl(kind)
    return lambda: p.keep(login.Client(None, "imap", port=front.imap)).auth(*credentials, initial=True)[0] == "ok"


@way("api", "token", {"api-token"})
def api_token(p, front, _):
    return api_probe(front.api, bearer(p.token["secret"]))


@way("http", "feed", {"feed"})
def feed(p, front, _):
    p.client(front, p.mail_kind).http("PROPFIND", f"/dav/calendars/user/{p.name}/", fields={"Depth": "1"})
    path = p.run("calendar feed", "Default", "--json").json()["feed"]
    client = p.keep(Client(front, p.name))
    return lambda: client.http("GET", path, fields={"Authorization": None}).status == 200

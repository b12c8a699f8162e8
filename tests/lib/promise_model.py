"""What a cluster has promised, and the questions that test it at a frontend. A question has expected(model), which is None where the model
does not decide, and ask(model, frontend), which returns the same kind of answer or raises Temporary."""
import dataclasses
import itertools
import json
import re

from dav import has_libical
from promise_clients import Denied, Temporary, Unexpected, Web, deliver, imap, look_up, managesieve, pop3, text_of
from promise_cluster import DOMAIN
from roost import PASSWORD
from sending import envelope

NOTE = "/private/comment"  # an entry of the server's metadata
PROTOCOLS = ("imap", "pop3", "sieve", "jmap", "dav")


def address_of(name):
    return name if "@" in name else f"{name}@{DOMAIN}"


class Ledger:
    """The messages that were offered. All versions of a model share it."""

    def __init__(self):
        self.numbers = itertools.count(10000)  # no subject is a part of another
        self.owners = {}  # by subject: the numbers of the accounts of which one may have it
        self.acknowledged, self.copied = set(), set()

    def __deepcopy__(self, _):
        return self

    def offer(self, *accounts):
        subject = f"m{next(self.numbers)}"
        self.owners[subject] = {account.number for account in accounts if account}
        return subject

    def due(self, account):
        return {subject for subject in self.acknowledged.copy() if self.owners[subject] == {account.number}}

    def faults(self, account, due, found):
        wrong = {"lost": due - set(found), "doubled": {subject for subject in found if found.count(subject) > 1},
                 "foreign": {subject for subject in found if account.number not in self.owners[subject]}}
        return {kind: sorted(subjects) for kind, subjects in wrong.items() if subjects}


@dataclasses.dataclass
class Account:
    number: int
    password: str
    server: str
    app_password: str = ""
    is_disabled: bool = False
    folders: dict = dataclasses.field(default_factory=dict)  # the readers of each: numbers of accounts, and names of groups
    quota_kb: int = 0
    script: str = ""
    note: str = ""


@dataclasses.dataclass
class Model:
    ledger: Ledger = dataclasses.field(default_factory=Ledger)
    accounts: dict = dataclasses.field(default_factory=dict)  # by name
    aliases: dict = dataclasses.field(default_factory=dict)  # the number of the account that each reaches
    groups: dict = dataclasses.field(default_factory=dict)  # the numbers of the members of each
    domains: list = dataclasses.field(default_factory=list)
    tokens: dict = dataclasses.field(default_factory=dict)  # the secrets of the API's tokens, by their ids
    names_in_file: tuple = ()  # these users can log in before they have an account

    def recipient(self, name):
        return self.accounts.get(name) or next((a for a in self.accounts.values() if a.number == self.aliases.get(name)), None)

    def usable(self, name):
        """The account, if it can log in."""
        account = self.accounts.get(name)
        return account if account and not account.is_disabled else None

    def credentials(self):
        """Another thread may be changing the model."""
        yield from map(Token, self.tokens.copy().values())
        for name, account in self.accounts.copy().items():
            for protocol in PROTOCOLS:
                yield from (Login(protocol, name, password) for password in (account.password, account.app_password) if password)

    def questions(self):
        yield from self.credentials()
        for name, account in self.accounts.items():
            yield from (kind(name) for kind in (Mail, Home, Quota, Script, Note))
            yield from (SendAs(name, sender) for sender in (name, *self.aliases))
            for folder, reader in itertools.product(account.folders, self.accounts):
                yield from (kind(reader, name, folder) for kind in (Examine, Listed))
        for name in (*self.accounts, *self.aliases):
            yield from (Delivery(name), Lookup("recipients", name), Lookup("senders", name))
        yield from map(Domain, self.domains)

    def deliver(self, frontend, name, *other_models):
        """Whether a new message is accepted. It may also reach the recipient of NAME in the other models."""
        subject = self.ledger.offer(*(model.recipient(name) for model in (self, *other_models)))
        if is_accepted := deliver(frontend, address_of(name), text_of(subject)):
            self.ledger.acknowledged.add(subject)
        return is_accepted


question = dataclasses.dataclass(frozen=True)


@question
class Login:
    protocol: str
    name: str
    password: str

    def expected(self, model):
        account = model.usable(self.name)
        if (self.protocol == "dav" and not has_libical()) or (not account and self.name in model.names_in_file):
            return None
        return bool(account) and self.password in (account.password, account.app_password)

    def ask(self, _, frontend):
        try:
            getattr(self, self.protocol)(frontend)
        except Denied:
            return False
        return True

    def imap(self, frontend):
        with imap(frontend, self.name, self.password):
            pass

    def pop3(self, frontend):
        with pop3(frontend, self.name, self.password):
            pass

    def sieve(self, frontend):
        with managesieve(frontend, self.name, self.password):
            pass

    def jmap(self, frontend):
        with Web(frontend.http, self.name, self.password) as client:
            if not client.results(("Mailbox/get", {}))[0]["list"]:
                raise Unexpected("JMAP shows no mailbox")

    def dav(self, frontend):
        with Web(frontend.http, self.name, self.password) as client:
            response = client.http("PROPFIND", f"/dav/calendars/user/{self.name}/", fields={"Depth": "1"})
            if response.status != 207:
                raise Unexpected(f"PROPFIND: {response.status}")


@question
class Token:
    secret: str

    def expected(self, model):
        return self.secret in model.tokens.values()

    def ask(self, _, frontend):
        with Web(frontend.api, "", "") as client:
            try:
                response = client.http("GET", "/api/v1/login", fields={"Authorization": f"Bearer {self.secret}"})
            except Denied:
                return False
        assert response.status == 200, response.body
        return True


@question
class Delivery:
    name: str

    def expected(self, model):
        return bool(model.recipient(self.name))

    def ask(self, model, frontend):
        return model.deliver(frontend, self.name)


@question
class Lookup:
    table: str
    name: str

    def expected(self, model):
        return bool(model.recipient(self.name))

    def ask(self, _, frontend):
        return look_up(frontend, self.table, address_of(self.name)) is not None


@question
class Domain:
    domain: str

    def expected(self, model):
        return self.domain in model.domains

    def ask(self, _, frontend):
        return look_up(frontend, "domains", self.domain) is not None


@question
class Home:
    """The user's server, according to the API."""
    name: str

    def expected(self, model):
        return model.accounts[self.name].server if self.name in model.accounts else ""

    def ask(self, _, frontend):
        with Web(frontend.api, "admin", PASSWORD) as client:
            response = client.http("GET", f"/api/v1/users/{self.name}")
        assert response.status in (200, 404), response.body
        if warning := response.fields.get("roost-warning"):
            raise Temporary(warning)
        return json.loads(response.body).get("server", "")


@question
class OwnQuestion:
    """The user NAME asks it after a login. A subclass has answer(model, account) and read(model, session)."""
    name: str

    def expected(self, model):
        account = model.usable(self.name)
        return account and self.answer(model, account)

    def session(self, frontend, password):
        return imap(frontend, self.name, password)

    def ask(self, model, frontend):
        try:
            with self.session(frontend, model.accounts[self.name].password) as session:
                return self.read(model, session)
        except Denied as refusal:
            return f"no login: {refusal}"


class Mail(OwnQuestion):
    """What is wrong with the messages in the INBOX."""

    def answer(self, *_):
        return {}

    def read(self, model, session):
        due = model.ledger.due(account := model.accounts[self.name])
        return model.ledger.faults(account, due, session.subjects("INBOX"))


class Quota(OwnQuestion):
    def answer(self, _, account):
        return account.quota_kb

    def read(self, _, session):
        return int("".join(re.findall(r"STORAGE \d+ (\d+)", session.must("GETQUOTAROOT INBOX"))) or 0)


class Note(OwnQuestion):
    def answer(self, _, account):
        return account.note

    def read(self, _, session):
        return "".join(re.findall(r"note\d+", session.must(f'GETMETADATA "" {NOTE}')))


class Script(OwnQuestion):
    def answer(self, _, account):
        return account.script

    def session(self, frontend, password):
        return managesieve(frontend, self.name, password)

    def read(self, _, ask):
        *scripts, last = ask("LISTSCRIPTS")
        if not last.startswith("OK"):
            raise Unexpected(last)
        return "".join(re.findall(r'"(\w+)" ACTIVE', " ".join(scripts)))


@question
class Examine(OwnQuestion):
    owner: str
    folder: str

    @property
    def path(self):
        return self.folder if self.owner == self.name else f"Other Users/{self.owner}/{self.folder}"

    def answer(self, model, account):
        readers = model.accounts[self.owner].folders.get(self.folder) if self.owner in model.accounts else None
        identities = {account.number, *(group for group, members in model.groups.items() if account.number in members)}
        return readers is not None and (self.owner == self.name or bool(readers & identities))

    def read(self, _, session):
        return session.attempt(f'EXAMINE "{self.path}"')[1].startswith("OK")


class Listed(Examine):
    def read(self, _, session):
        return self.folder in session.must(f'LIST "" "{self.path}"')


@question
class SendAs(OwnQuestion):
    """Whether JMAP accepts a message with this sender. It is held for a week, so no MTA is needed."""
    sender: str

    def answer(self, model, account):
        return model.recipient(self.sender) is account

    def session(self, frontend, password):
        return Web(frontend.http, self.name, password)

    def read(self, _, client):
        address = address_of(self.sender)
        identities, inboxes = client.results(("Identity/get", {}), ("Mailbox/query", {"filter": {"role": "inbox"}}))
        if not identities["list"] or not inboxes["ids"]:
            raise Unexpected("JMAP shows no identity or no INBOX")
        identity = next((row for row in identities["list"] if row["email"] == address), identities["list"][0])
        draft = {"mailboxIds": {inboxes["ids"][0]: True}, "from": [{"email": address}], "subject": "draft"}
        submission = {"identityId": identity["id"], "emailId": "#draft", "envelope": envelope(address, "far@example.net", HOLDFOR="604800")}
        _, result = client.results(("Email/set", {"create": {"draft": draft}}), ("EmailSubmission/set", {"create": {"it": submission}}))
        assert result["created"] or result["notCreated"]["it"]["type"] in ("forbiddenFrom", "forbiddenMailFrom"), result
        return bool(result["created"])

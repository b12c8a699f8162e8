"""Logins that are in flight while a story changes credentials, and the sessions that they open (docs/reference/logins.md).

A login must agree with a version of the model that may have been in force between its beginning and its end."""
import collections
import contextlib
import functools
import random
import re
import time

import schedule
from promise_clients import Denied, Temporary, Unexpected, Web, connection_errors, imap, managesieve, pop3
from promise_cluster import PATIENCE, is_disturbed, until_empty
from promise_model import Login, Token

REVOCATION_S = 2
CLIENTS_PER_FRONTEND = 2

# FIRST and LAST are the numbers of the versions at the beginning and the end of the login. USE sends a command.
Session = collections.namedtuple("Session", "login frontend first last use")


class Logins(contextlib.ExitStack):
    """Tries every credential that the story has had. As a context, it closes its connections."""

    def __init__(self, story):
        super().__init__()
        self.story, self.sessions = story, []

    def expectations(self, question, first, last):
        return {question.expected(model) for model in self.story.versions[first:last + 1]}

    def credentials(self):
        """The questions about them, including those of a change that is under way."""
        questions = [*self.story.questions, *self.story.versions[-1].credentials()]
        return [q for q in dict.fromkeys(questions) if isinstance(q, (Login, Token)) and q.expected(self.story.model) is not None]

    def read_inbox(self, login, session):
        """Even before it ends, a session must not show the mail of the name's next owner."""
        if session.attempt("EXAMINE INBOX")[1].startswith("OK"):
            account = next(model.accounts[login.name] for model in self.story.versions if login.expected(model))
            subjects = re.findall(r'"(m\d+)"', session.attempt("UID FETCH 1:* ENVELOPE")[0])
            assert not (faults := self.story.model.ledger.faults(account, set(), subjects)), f"the session with {login} shows {faults}"

    def log_in(self, question, frontend, web_clients):
        """Returns a function that uses the session, if the protocol has sessions. JMAP reuses its connections, which remember their logins."""
        protocol = getattr(question, "protocol", "")
        if connect := {"imap": imap, "pop3": pop3, "sieve": managesieve}.get(protocol):
            session = self.enter_context(connect(frontend, question.name, question.password))
            return functools.partial(self.read_inbox, question, session) if protocol == "imap" else functools.partial(session, "NOOP")
        if protocol == "jmap":
            client = web_clients.pop(question, None) or self.enter_context(Web(frontend.http, question.name, question.password))
            client.session()
            web_clients[question] = client
        elif not question.ask(None, frontend):
            raise Denied
        return None

    def attempt(self, question, frontend, web_clients):
        first, use = self.story.acknowledged_version(), None
        try:
            use, answer = self.log_in(question, frontend, web_clients), True
        except Denied:
            answer = False
        except (Temporary, Unexpected) as error:
            answer = error
        allowed = self.expectations(question, first, last := len(self.story.versions) - 1)
        is_excused = len(allowed) > 1 or frontend.name in self.story.outdated or (isinstance(answer, Temporary) and self.story.may_fail())
        assert answer in allowed or is_excused, f"{time.monotonic():.3f} {frontend.name} answers {question} with {answer!r} instead of {allowed}"
        if use:
            self.sessions.append(Session(question, frontend, first, last, use))

    def attempt_any(self, frontend, rng, web_clients):
        """Credentials that are valid now, or were before the last change, are preferred."""
        questions = self.credentials()
        weights = [5 if any(map(q.expected, self.story.versions[-2:])) else 1 for q in questions]
        self.attempt(rng.choices(questions, weights)[0], frontend, web_clients)

    @staticmethod
    def is_open(session):
        try:
            with connection_errors():
                session.use()
        except (Temporary, Denied) as error:
            return bool(re.search(r": NO \[|^NO ", str(error)))  # only the command has failed
        return True

    def await_revocations(self):
        """A session stays revoked even if its credential has become valid again."""
        def survivors():
            is_late = time.monotonic() > deadline and not is_disturbed()
            revoked[:] = filter(self.is_open, revoked)
            found = [f"{session.login} at {session.frontend.name}" for session in revoked]
            assert not (found and is_late), f"these sessions have outlived their credentials: {found}"
            return found
        deadline = time.monotonic() + (REVOCATION_S if schedule.IS_ACTIVE else PATIENCE)
        revoked = [session for session in self.sessions.copy() if False in self.expectations(session.login, session.last, len(self.story.versions))]
        until_empty(survivors, "the revoked sessions end")

    def check_other_sessions(self):
        for session in self.sessions:
            if all(self.expectations(session.login, session.first, len(self.story.versions))):
                assert self.is_open(session) or is_disturbed(), f"{session.frontend.name} has ended the session with the valid {session.login}"


@contextlib.contextmanager
def logins_in_flight(story):
    """Clients log in at every frontend during the block's changes. Afterwards, exactly the sessions of revoked credentials must end."""
    clients = [(frontend, random.Random(story.rng.random()), {}) for frontend in story.cluster.frontends * CLIENTS_PER_FRONTEND]
    with Logins(story) as logins:
        with contextlib.ExitStack() as stack:
            for client in clients:
                stack.enter_context(story.in_background(functools.partial(logins.attempt_any, *client)))
            yield
            logins.await_revocations()
        for frontend, _, web_clients in clients:
            for question in list(web_clients):
                logins.attempt(question, frontend, web_clients)
        logins.await_revocations()  # of the logins that have ended meanwhile
        logins.check_other_sessions()

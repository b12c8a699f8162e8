"""A story is a series of changes to a cluster. After each acknowledged change, the next request at every frontend must see it or get a
temporary error. A change that is not acknowledged ends the story, and must have happened completely or not at all when the cluster has healed."""
import concurrent.futures
import contextlib
import copy
import itertools
import json
import random
import re
import shutil
import signal
import threading
import time

import schedule
from promise_clients import Temporary, Unexpected, Web, imap, literal, managesieve
from promise_cluster import FRONTEND_CUT_OFF, HEALING, PromiseCluster, is_disturbed, pauses, until_empty
from promise_model import NOTE, Account, Delivery, Examine, Listed, Login, Lookup, Mail, Model, address_of
from retrying import FALSE_CAUSES
from roost import PASSWORD, SEED, scram_line

EAGER_DELIVERIES = 4  # that follow each other without a pause when a change begins
SAMPLED_QUESTIONS = 6  # about things that the last change has not touched
ADDRESS_QUESTIONS = (Delivery, Lookup)
STATUS_DELAY_S = 30  # after which the status must know of a frontend that is behind


def concurrently(calls):
    """The results of these functions. One request that waits must not give the daemons time to catch up before the others arrive."""
    with concurrent.futures.ThreadPoolExecutor(max(len(calls), 1)) as pool:
        return [future.result() for future in [pool.submit(call) for call in calls]]


def answer_to(question, model, frontend):
    """A Temporary is returned, not raised."""
    try:
        return question.ask(model, frontend)
    except Temporary as error:
        return error


class Story:
    def __init__(self, cluster, seed=SEED, is_brief=False):
        """A brief story uses no API, and asks its questions only after the window."""
        self.cluster, self.rng, self.is_brief, self.numbers = cluster, random.Random(seed), is_brief, itertools.count(1)
        self.model = Model()
        self.versions = [self.model]  # one more for each change that has begun
        self.unacknowledged = None  # the model with a change whose outcome is unknown
        self.questions = {}  # all that any model has had, as an ordered set
        self.last_questions = []  # about the last acknowledged change
        self.background = None  # what runs beside the present change
        self.is_in_window = False  # changes before it only prepare the cluster
        self.has_outage = False  # the story itself has stopped a daemon
        self.former_names = set()  # of users who were renamed or deleted in the window
        self.outdated = set()  # the names of frontends whose logins follow an old copy, as docs/reference/limits.md allows

    def report(self, text):
        print(f"{time.monotonic():.3f} {text}")

    def may_fail(self):
        """Whether a temporary error has a cause."""
        return self.has_outage or is_disturbed()

    def acknowledged_version(self):
        current = self.model
        return next(number for number, model in enumerate(self.versions) if model is current)

    # Questions.

    def differences(self, before, after):
        self.questions.update(dict.fromkeys(after.questions()))
        return [q for q in self.questions if q.expected(after) not in (None, q.expected(before))]

    def one_of_each_kind(self, questions, model):
        kinds = {}
        for q in self.rng.sample(questions, len(questions)):
            kinds.setdefault((type(q), getattr(q, "protocol", ""), str(q.expected(model))), q)
        return list(kinds.values())

    def answers(self, model, asked):
        """ASKED has pairs of a question and a frontend."""
        return list(zip(asked, concurrently([lambda q=q, f=f: answer_to(q, model, f) for q, f in asked])))

    def wrong_answers(self, model, asked, may_be_temporary):
        return [f"{frontend.name} answers {q} with {answer!r} instead of {q.expected(model)!r}" for (q, frontend), answer in self.answers(model, asked)
                if answer != q.expected(model) and not (may_be_temporary and isinstance(answer, Temporary))]

    def ask(self, questions):
        if is_disturbed(FRONTEND_CUT_OFF):  # LIST works without the directory, so it may then show earlier folders
            questions = [q for q in questions if not isinstance(q, Listed)]
        if is_disturbed() and any("imap.directory.untold" in member.text() for member in self.cluster.members):
            # Frontends learn of new rights only when the server reaches the directory again. The server itself enforces revoked ones.
            questions = [q for q in questions if not (isinstance(q, Listed) or (isinstance(q, Examine) and q.expected(self.model)))]
        if is_disturbed("backend|^chaos"):  # a server that is away renames or deletes its mailboxes later, and their addresses are accepted until then
            questions = [q for q in questions if not (isinstance(q, ADDRESS_QUESTIONS) and q.name in self.former_names) or q.expected(self.model)]
        deliverable = [q for q in questions if isinstance(q, ADDRESS_QUESTIONS) and q.expected(self.model)]  # no frontend may bounce them
        asked = [(q, frontend) for frontend in self.cluster.running_frontends()
                 for q in self.one_of_each_kind(deliverable if frontend.name in self.outdated else questions, self.model)]
        wrong = self.wrong_answers(self.model, self.rng.sample(asked, len(asked)), may_be_temporary=True)
        assert not wrong, "\n".join(["a promise is broken", *wrong, f"the status is: {(self.cluster.health() or {}).get('headline')}"])

    def check_refusal(self, error):
        self.report(f"not acknowledged: {error}")
        assert self.may_fail(), f"nothing has disturbed the cluster, but: {error}"
        assert not FALSE_CAUSES.search(str(error)), f"a refusal names a false cause: {error}"

    def check_status_knows(self, questions):
        """After a change that was not acknowledged, frontends may disagree. If that lasts, the status must not say that all is well."""
        def disagreement():
            answers = [answer for _, answer in self.answers(self.unacknowledged, [(login, f) for f in self.cluster.running_frontends()])]
            return True in answers and False in answers and answers
        login = next((q for q in questions if isinstance(q, Login) and q.protocol == "imap"), None)
        if login and schedule.IS_ACTIVE and (first := disagreement()):
            time.sleep(STATUS_DELAY_S)
            health = self.cluster.health()
            assert not health or health["problems"] or disagreement() != first, f"the status is clean, but the frontends answer {login} with {first}"

    def check_outcome(self):
        """The cluster must agree with one model. Only a temporary error, or a change that was not acknowledged, may need time."""
        models = [model for model in (self.unacknowledged, self.model) if model]
        changed = self.differences(models[-1], models[0]) + self.differences(models[0], models[-1]) or self.last_questions
        sample = self.rng.sample(list(self.questions), min(SAMPLED_QUESTIONS, len(self.questions)))

        def disagreements():
            found = []
            for model in models:
                # A delivery under the wrong model would confuse the ledger.
                questions = [q for q in changed + sample if q.expected(model) is not None and (len(models) == 1 or not isinstance(q, Delivery))]
                questions = self.one_of_each_kind(questions, model) + [Mail(name) for name in model.accounts if model.usable(name)]
                try:
                    wrong = self.wrong_answers(model, [(q, self.rng.choice(self.cluster.frontends)) for q in questions], may_be_temporary=False)
                except Unexpected as refusal:
                    wrong = [str(refusal)]
                assert len(models) > 1 or all("Temporary" in line for line in wrong), "\n".join(["a promise is broken after the faults", *wrong])
                if not wrong:
                    self.model, self.unacknowledged = model, None
                    return None
                found.append(wrong)
            return found
        until_empty(disagreements, "the cluster agrees with its model", HEALING)

    # The course of a story.

    @contextlib.contextmanager
    def faults(self, *more):
        """The window for faults. Afterwards the cluster must heal and agree with the model."""
        self.is_in_window = True
        with schedule.faults(*more) as window:
            try:
                yield window
            except Temporary as error:
                self.check_refusal(error)
                if self.unacknowledged:
                    self.check_status_knows(self.differences(self.model, self.unacknowledged))
        self.is_in_window = False
        self.cluster.heal()
        self.outdated.clear()
        self.former_names.clear()
        self.check_outcome()

    @contextlib.contextmanager
    def change(self, title, more_questions=()):
        """The block changes a copy of the model, and then the cluster."""
        before, after = self.model, copy.deepcopy(self.model)
        self.report(title)
        self.unacknowledged = after
        self.versions.append(after)
        schedule.begin_operation()
        with contextlib.ExitStack() as self.background:
            yield after
            self.model, self.unacknowledged = after, None
            self.last_questions = self.differences(before, after) + [q for q in more_questions if q.expected(after) is not None]
            if self.is_in_window and not self.is_brief:
                self.former_names |= before.accounts.keys() - after.accounts.keys()
                self.ask(self.last_questions)

    @contextlib.contextmanager
    def in_background(self, action):
        """Repeat ACTION during the block."""
        def repeat():
            for pause in itertools.chain([0] * EAGER_DELIVERIES, pauses()):
                action()
                if is_over.wait(2 * pause):
                    return
        is_over = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            future = pool.submit(repeat)
            try:
                yield
            finally:
                is_over.set()
                future.result()

    def start_traffic(self, names, after):
        """Deliveries during a change from the present model to AFTER. A name that has a recipient in both must never bounce."""
        def deliver():
            name = rng.choice(names)
            with contextlib.suppress(Temporary):
                is_accepted = before.deliver(rng.choice(self.cluster.running_frontends()), name, after)
                assert is_accepted in (bool(before.recipient(name)), bool(after.recipient(name))), f"mail for {name}: accepted is {is_accepted}"
        before, rng = self.model, random.Random(self.rng.random())
        if self.is_in_window:
            self.background.enter_context(self.in_background(deliver))

    @contextlib.contextmanager
    def down(self, daemon, signo=signal.SIGTERM):
        """DAEMON misses the changes of the block. The questions are asked as soon as it reports that it is ready again."""
        before, self.has_outage = self.model, True
        self.report(f"{daemon.name} gets {signo.name}")
        daemon.end(signo)
        yield
        schedule.begin_operation()
        daemon.start().wait_until_ready()
        self.report(f"{daemon.name} is ready")
        if daemon.role == "frontend" and is_disturbed() and not daemon.page().get("directory"):
            self.outdated.add(daemon.name)
        self.ask(self.differences(before, self.model) + [q for q in self.questions if q.expected(self.model) not in (None, False)])

    @contextlib.contextmanager
    def directory_lost(self):
        """Early in the block, the mupdate server is killed and starts again without its files."""
        def lose():
            time.sleep(delay)
            mupdate.end(signal.SIGKILL)
            shutil.rmtree(mupdate.values["configdirectory"])
            mupdate.start()
        mupdate, delay, self.has_outage = self.cluster.mupdate, self.rng.choice([0.003, 0.01, 0.03, 0.1]) * self.rng.uniform(1, 3), True
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            future = pool.submit(lose)
            yield
        future.result()

    def restart(self, daemon, signo=signal.SIGTERM):
        with self.down(daemon, signo):
            pass

    # The ways to make a change. Each raises Temporary unless the change is acknowledged.

    def note_warning(self, text):
        """A change is not acknowledged for a running frontend that its warning names."""
        named = re.findall(r"frontend (\w+) (?!is stopped)", text)
        assert not named or self.may_fail(), f"nothing has disturbed the cluster, but: {text}"
        self.outdated.update(named)

    def command(self, *words, text="", at=None):
        done = self.cluster.run(*words, text=text, at=at)
        said = f"roost {' '.join(words)}: exit status {done.returncode}: {done.stdout.strip()} {done.stderr.strip()}"
        assert done.returncode != 2, said
        if done.returncode != 0:
            raise Temporary(said)
        self.report(said[:400])
        self.note_warning(done.stderr)
        return done.stdout

    def frontend(self):
        return self.rng.choice(self.cluster.running_frontends())

    def api(self, method, path, body=None):
        def is_running():
            nonlocal result
            result = client.api("GET", f"/jobs/{result['id']}")[1]
            return result.get("state") == "running"
        with Web((frontend := self.frontend()).api, "admin", PASSWORD) as client:
            status, result = client.api(method, path, body)
            self.report(f"{method} {path} at {frontend.name}: {status} {client.warning}")
            self.note_warning(client.warning)
            if status == 202:
                until_empty(is_running, "the job ends")
        assert status < 300 or status == 409, f"{method} {path}: {status} {result}"
        # A user who is still "new" gets the INBOX when the server returns.
        if status == 409 or result.get("state") == "new" or (status == 202 and result.get("state") != "succeeded"):
            raise Temporary(f"{method} {path}: {result}")
        return result

    def administer(self, words, request, text=""):
        """Run the command with these WORDS, or send the equivalent REQUEST to the API."""
        if self.is_in_window and not self.is_brief and self.rng.random() < 0.4:
            self.api(*request)
        else:
            self.command(*words, text=text)

    def as_admin(self, command):
        """An IMAP command, as in scripts that were written for Cyrus."""
        with imap(frontend := self.frontend(), "admin", PASSWORD) as session:
            answer = session.attempt(command)[1]
        if not answer.startswith("OK") or "account follows later" in answer:
            raise Temporary(f"{command}: {answer}")
        self.report(f"{command} at {frontend.name}: {answer}")

    def transfer(self, name, server):
        """The server itself is asked, because a frontend may have to answer that it does not know."""
        self.as_admin(f"XFER user/{name} {server}")
        if master := self.cluster.master(server):
            with contextlib.suppress(Temporary), imap(master, "admin", PASSWORD) as session:
                session.must(f"STATUS user/{name} (MESSAGES)")

    def as_user(self, name, command):
        with imap(frontend := self.frontend(), name, self.model.accounts[name].password) as session:
            session.must(command)
        self.report(f"{command[:60]} at {frontend.name}: OK")

    # Changes.

    def new_password(self):
        """A password and its hash, which is cheaper to check than the product's own."""
        password = f"password{next(self.numbers)}"
        return password, scram_line("", password).strip()[1:]

    def create(self, name, server):
        password, hashed = self.new_password()
        with self.change(f"create {name}") as model:
            model.accounts[name] = Account(next(self.numbers), password, server)
            self.start_traffic([name], model)
            self.administer(["user", "create", name, server, "--password-stdin", "--hash"],
                                ("POST", "/users", {"name": name, "server": server, "password_hash": hashed}), hashed + "\n")

    def create_inbox(self, name, server):
        """For a user who is in the cluster's file of passwords."""
        with self.change(f"create the INBOX of {name}") as model:
            model.accounts[name] = Account(next(self.numbers), PASSWORD, server)
            self.start_traffic([name], model)
            self.as_admin(f"CREATE user/{name} {server}")

    def rename(self, name, new_name):
        with self.change(f"rename {name} to {new_name}") as model:
            model.accounts[new_name] = model.accounts.pop(name)
            self.start_traffic([name, new_name], model)
            self.administer(["user", "rename", name, new_name], ("PATCH", f"/users/{name}", {"name": new_name}))

    def delete(self, name):
        with self.change(f"delete {name}") as model:
            del model.accounts[name]
            self.start_traffic([name], model)
            self.administer(["user", "delete", name], ("DELETE", f"/users/{name}"))

    def move(self, name, attempts=1):
        """To the other server. An impatient operator makes several ATTEMPTS."""
        with self.change(f"move {name}", [Delivery(name), Mail(name)]) as model:
            account = model.accounts[name]
            account.server = next(server for server in self.cluster.servers if server != account.server)
            self.start_traffic([name], model)
            for attempts_left in reversed(range(attempts)):
                try:
                    if self.is_in_window and self.rng.random() < 0.5:
                        return self.transfer(name, account.server)
                    return self.administer(["user", "move", name, account.server], ("POST", f"/users/{name}/move", {"server": account.server}))
                except Temporary as error:
                    if not attempts_left:
                        raise
                    self.check_refusal(error)
                    time.sleep(self.rng.choice([0.01, 0.1, 1]))

    def fail_over(self, server):
        names = [name for name, account in self.model.accounts.items() if account.server == server]
        with self.change(f"fail over {server}", [q for q in self.questions if getattr(q, "name", "") in names]) as model:
            former = self.cluster.master(server)
            self.start_traffic(names, model)
            self.administer(["failover", server], ("POST", f"/servers/{server}/failover", {}))
            assert self.cluster.master(server) not in (None, former) or is_disturbed(), "the other member does not serve"

    def set_password(self, name):
        with self.change(f"new password for {name}") as model:
            model.accounts[name].password, hashed = self.new_password()
            self.administer(["user", "passwd", name, "--hash"], ("PATCH", f"/users/{name}", {"password_hash": hashed}), hashed + "\n")

    def set_disabled(self, name, is_disabled):
        with self.change(f"{name} is disabled: {is_disabled}") as model:
            model.accounts[name].is_disabled = is_disabled
            self.administer(["user", "disable" if is_disabled else "enable", name], ("PATCH", f"/users/{name}", {"disabled": is_disabled}))

    def lock(self, name):
        with self.change(f"lock {name}") as model:
            model.accounts[name].is_disabled, model.accounts[name].app_password = True, ""
            self.command("user", "lock", name)

    def unlock(self, name):
        with self.change(f"unlock {name}") as model:
            model.accounts[name].password, hashed = self.new_password()
            model.accounts[name].is_disabled = False
            self.command("user", "unlock", name, "--hash", text=hashed + "\n")

    def create_token(self):
        """Returns its id."""
        with self.change("create a token") as model:
            token = json.loads(self.command("token", "create", "script", "users:read", "--json"))
            model.tokens[token["id"]] = token["secret"]
        return token["id"]

    def revoke_token(self, token):
        with self.change(f"revoke the token {token}") as model:
            del model.tokens[token]
            self.administer(["token", "revoke", token], ("DELETE", f"/tokens/{token}"))

    def add_app_password(self, name):
        with self.change(f"application password for {name}") as model:
            model.accounts[name].app_password = json.loads(self.command("user", "app-password", "add", name, "phone", "--json"))["password"]

    def revoke_app_password(self, name):
        with self.change(f"revoke the application password of {name}") as model:
            model.accounts[name].app_password = ""
            self.administer(["user", "app-password", "revoke", name, "phone"], ("DELETE", f"/users/{name}/app-passwords/phone"))

    def add_alias(self, alias, name):
        with self.change(f"alias {alias} for {name}") as model:
            model.aliases[alias] = model.accounts[name].number
            self.administer(["alias", "add", address_of(alias), name], ("POST", "/aliases", {"address": address_of(alias), "targets": [name]}))

    def delete_alias(self, alias):
        with self.change(f"delete the alias {alias}") as model:
            del model.aliases[alias]
            self.administer(["alias", "delete", address_of(alias)], ("DELETE", f"/aliases/{address_of(alias)}"))

    def create_domain(self, domain):
        with self.change(f"create {domain}") as model:
            model.domains.append(domain)
            self.administer(["domain", "create", domain], ("POST", "/domains", {"name": domain}))

    def delete_domain(self, domain):
        with self.change(f"delete {domain}") as model:
            model.domains.remove(domain)
            self.administer(["domain", "delete", domain], ("DELETE", f"/domains/{domain}"))

    def create_group(self, group):
        with self.change(f"create the group {group}") as model:
            model.groups[group] = set()
            self.administer(["group", "create", group], ("POST", "/groups", {"name": group}))

    def set_member(self, group, name, is_member):
        with self.change(f"{name} is in {group}: {is_member}") as model:
            (model.groups[group].add if is_member else model.groups[group].remove)(model.accounts[name].number)
            self.administer(["group", "add" if is_member else "remove", group, name],
                            ("POST", f"/groups/{group}/members", {"members": [name]}) if is_member else ("DELETE", f"/groups/{group}/members/{name}"))

    def in_folder(self, name, command, words):
        """The user's IMAP COMMAND, or the administrator's command with these WORDS."""
        if self.rng.random() < 0.6:
            self.as_user(name, command)
        else:
            self.command(*words, "--user", name)

    def create_folder(self, name, folder):
        with self.change(f"create {folder} of {name}") as model:
            model.accounts[name].folders[folder] = set()
            self.in_folder(name, f"CREATE {folder}", ["folder", "create", folder])

    def rename_folder(self, name, folder, new_name):
        with self.change(f"rename {folder} of {name}") as model:
            model.accounts[name].folders[new_name] = model.accounts[name].folders.pop(folder)
            self.in_folder(name, f"RENAME {folder} {new_name}", ["folder", "rename", folder, new_name])

    def delete_folder(self, name, folder):
        with self.change(f"delete {folder} of {name}") as model:
            del model.accounts[name].folders[folder]
            self.in_folder(name, f"DELETE {folder}", ["folder", "delete", folder])

    def set_right(self, name, folder, reader, may_read):
        """READER is a user or a group."""
        with self.change(f"{reader} may read {folder} of {name}: {may_read}") as model:
            entry, identifier = (reader, f"group:{reader}") if reader in model.groups else (model.accounts[reader].number, reader)
            readers = model.accounts[name].folders[folder]
            if may_read:
                readers.add(entry)
                self.in_folder(name, f"SETACL {folder} {identifier} lr", ["acl", "set", folder, identifier, "lr"])
            else:
                readers.remove(entry)
                self.in_folder(name, f"DELETEACL {folder} {identifier}", ["acl", "remove", folder, identifier])

    def set_quota(self, name):
        with self.change(f"quota of {name}") as model:
            size = model.accounts[name].quota_kb = 100_000 + next(self.numbers)
            self.administer(["quota", "set", name, f"{size}K"], ("PATCH", f"/users/{name}", {"quota": size << 10}))

    def set_note(self, name):
        with self.change(f"private metadata of {name}") as model:
            model.accounts[name].note = f"note{next(self.numbers)}"
            self.as_user(name, f'SETMETADATA "" ({NOTE} "{model.accounts[name].note}")')

    def set_script(self, name):
        with self.change(f"script of {name}") as model:
            script = model.accounts[name].script = f"script{next(self.numbers)}"
            with managesieve(self.frontend(), name, model.accounts[name].password) as ask:
                for command in f'PUTSCRIPT "{script}" {literal("keep;")}', f'SETACTIVE "{script}"':
                    assert (last := ask(command)[-1]).startswith("OK"), last


@contextlib.contextmanager
def story(*arguments, **values):
    """A Story about a new PromiseCluster."""
    with PromiseCluster(*arguments, **values) as cluster:
        yield Story(cluster)

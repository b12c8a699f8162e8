#!/usr/bin/python3
"""jmap_faults.py [--faults N] [--seed S]: JMAP clients must not notice failovers and moves.

One user works by IMAP and by JMAP, while masters are killed or hand over, and the user moves between two servers. No request may fail, and each
change must take effect once. The user and a guest follow the account by /changes alone, and must end equal to a fresh read and to IMAP. One
EventSource connection lives through all of it, and must report the last state.
"""
import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import re
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

from jmap import message, reference  # noqa: E402
from jmap_model import Replica, connect, results  # noqa: E402
from local import LocalMurder, password_of  # noqa: E402
from roost import SMALL_SEGMENTS, wait_for  # noqa: E402
from year_site import PATIENCE, Session  # noqa: E402

USER, GUEST = "fred", "mary"
FOLDERS = ["INBOX", "Team", "Old"]
MAX_MESSAGES = 150  # in a folder


class Worker(threading.Thread):
    """Calls step() until it is stopped."""

    def __init__(self, run):
        super().__init__(daemon=True)
        self.murder, self.rng, self.is_over = run.murder, random.Random(run.rng.random()), run.is_over
        self.steps, self.failure = 0, None

    def client(self, name):
        return connect(self.rng.choice(self.murder.info["frontends"])["http"], name, password_of(name))

    def run(self):
        try:
            while not self.is_over.wait(self.rng.choice([0, 0, 0.005, 0.02])):
                self.step()
                self.steps += 1
        except Exception as error:
            self.failure = error

    def has_passed(self, steps):
        if self.failure:
            raise AssertionError(f"{type(self).__name__} has failed") from self.failure
        return self.steps >= steps


class ImapWriter(Worker):
    def __init__(self, run):
        super().__init__(run)
        self.session = run.session(USER)
        self.numbers, self.extra = itertools.count(), None

    def step(self):
        rng, session = self.rng, self.session
        folder, other = rng.sample(FOLDERS, 2)
        count = int(re.search(r"(\d+) EXISTS", session.ok(f"SELECT {folder}"))[1])
        first = rng.randint(1, max(count, 1))
        some, what = f"{first}:{min(count, first + rng.randrange(4))}", rng.randrange(10)
        if count > MAX_MESSAGES or (count and what == 0):
            session.ok(f"STORE {some} +FLAGS.SILENT (\\Deleted)")
            session.ok(rng.choice(["EXPUNGE", "EXPUNGE", "NOOP"]))
        elif count == 0 or what < 4:
            number = next(self.numbers)
            text = message(f"Re: topic {number // 20}", Message_ID=f"<{number}@example.org>", References=f"<{number - number % 4}@example.org>").decode()
            session.ok(f"APPEND {folder} {{{len(text)}+}}\r\n{text}")
        elif what < 7:
            flags = " ".join(rng.sample(["\\Seen", "\\Flagged", "\\Answered", "Work"], 2))
            session.ok(f"STORE {some} {rng.choice(['+', '-', ''])}FLAGS.SILENT ({flags})")
        elif what < 9:
            session.ok(f"{rng.choice(['COPY', 'MOVE'])} {some} {other}")
        elif self.extra is None:
            self.extra = f"Extra{next(self.numbers)}"
            session.ok(f"CREATE {self.extra}")
            session.ok(f"MOVE {some} {self.extra}")
        elif rng.random() < 0.7:
            old, self.extra = self.extra, f"Extra{next(self.numbers)}"
            session.ok(f"RENAME {old} {self.extra}")
        else:
            session.ok(f"DELETE {self.extra}")
            self.extra = None


class JmapWriter(Worker):
    """It has folders of its own, so it knows exactly what they must hold."""

    def __init__(self, run):
        super().__init__(run)
        self.jmap, self.numbers = self.client(USER), itertools.count()
        self.folders = [self.set("Mailbox", create={"new": {"name": name}})["created"]["new"]["id"] for name in ("Mine", "Mine too")]
        self.emails = {}  # by id: subject, folder, keyword

    def set(self, kind, **arguments):
        return self.check(self.jmap.call(kind + "/set", arguments), arguments)

    @staticmethod
    def check(result, arguments):
        for asked, done in ("create", "created"), ("update", "updated"), ("destroy", "destroyed"):
            assert set(result.get(done) or ()) == set(arguments.get(asked, ())), (arguments, result)
        return result

    def change_emails(self):
        rng, ids = self.rng, self.rng.sample(sorted(self.emails), min(len(self.emails), 8))
        new = {f"m{next(self.numbers)}": rng.choice(self.folders) for _ in range(3)}
        changed = {email: (self.emails[email][0], rng.choice(self.folders), f"k{rng.randrange(5)}") for email in ids[3:]}
        gone = ids[:3] if len(self.emails) > 20 else []
        result = self.set("Email", destroy=gone,
                          create={subject: {"subject": subject, "mailboxIds": {folder: True}, "keywords": {"new": True}} for subject, folder in new.items()},
                          update={email: {"mailboxIds": {folder: True}, "keywords": {keyword: True}} for email, (_, folder, keyword) in changed.items()})
        self.emails.update(changed)
        self.emails.update({result["created"][subject]["id"]: (subject, folder, "new") for subject, folder in new.items()})
        for email in gone:
            del self.emails[email]

    def destroy_the_oldest(self):
        """If the whole request were repeated, the query would name another email."""
        query = {"filter": {"inMailbox": self.folders[0]}, "sort": [{"property": "receivedAt"}], "limit": 1}
        found, result = results(self.jmap, ("Email/query", query), ("Email/set", {"#destroy": reference("0", "Email/query", "/ids")}))
        for email in self.check(result, {"destroy": found["ids"]}).get("destroyed") or ():
            del self.emails[email]

    def change_mailboxes(self):
        names = [f"Box{next(self.numbers)}" for _ in range(3)]
        made = self.set("Mailbox", create={"top": {"name": names[0]}, "below": {"name": names[1], "parentId": "#top"}})["created"]
        self.set("Mailbox", update={made["top"]["id"]: {"name": names[2], "sortOrder": 5}})
        self.set("Mailbox", destroy=[made["below"]["id"], made["top"]["id"]])

    def import_an_upload(self):
        subject, folder = f"m{next(self.numbers)}", self.rng.choice(self.folders)
        entry = {"blobId": self.jmap.upload(message(subject)), "mailboxIds": {folder: True}, "keywords": {"imported": True}}
        result = self.check(self.jmap.call("Email/import", emails={"new": entry}), {"create": ["new"]})
        self.emails[result["created"]["new"]["id"]] = (subject, folder, "imported")

    def step(self):
        self.rng.choices([self.change_emails, self.destroy_the_oldest, self.change_mailboxes, self.import_an_upload], [6, 1, 1, 1])[0]()

    def verify(self, replica, session):
        found = {email["id"]: (email["subject"], *email["mailboxIds"], *email["keywords"]) for email in replica.objects["Email"].values()
                 if set(email["mailboxIds"]) & set(self.folders)}
        assert found == self.emails, set(found.items()) ^ set(self.emails.items())
        copies = sum(int(re.search(r"MESSAGES (\d+)", session.ok(f'STATUS "{name}" (MESSAGES)'))[1]) for name in ("Mine", "Mine too"))
        assert copies == len(self.emails), "an email has been stored twice"
        assert not [box for box in replica.objects["Mailbox"].values() if box["name"].startswith("Box")]


class Follower(Worker):
    def __init__(self, run, name, account):
        super().__init__(run)
        self.jmap = self.client(name)
        wait_for(lambda: account in self.jmap.session()["accounts"], f"{name} sees the account")
        self.replica = Replica(self.jmap, account)

    def step(self):
        for kind in self.replica.states:
            self.replica.follow_page(self.jmap, kind, self.rng.choice([2, 10, 1000]))
        self.replica.follow_query(self.jmap)


class Listener(threading.Thread):
    def __init__(self, client):
        super().__init__(daemon=True)
        client.connection.request("GET", "/jmap/eventsource?types=*&closeafter=no&ping=0", headers={"Authorization": client.authorization})
        self.stream, self.states = client.connection.getresponse(), collections.defaultdict(dict)
        assert self.stream.status == 200

    def run(self):
        with contextlib.suppress(Exception):  # the test requires this thread to be alive, until the cluster stops
            for line in self.stream:
                for account, states in json.loads(line[5:])["changed"].items() if line.startswith(b"data:") else ():
                    self.states[account].update(states)


def read_by_imap(session, mailboxes):
    """The thread, mailboxes and flags of each email, as RFC 8621 derives them."""
    emails = {}
    for name in session.own_folders():
        mailbox = re.search(r"MAILBOXID \((\S+?)\)", session.ok(f'EXAMINE "{name}"'))[1]
        assert mailboxes[mailbox]["name"].upper() == name.upper()
        for line in session.ok("UID FETCH 1:* (EMAILID THREADID FLAGS)").splitlines():
            email, thread, flags = (re.search(rf"{item} \((.*?)\)", line) for item in ("EMAILID", "THREADID", "FLAGS"))
            if email and "\\Deleted" not in flags[1]:
                keywords = set(flags[1].lower().replace("\\", "$").split()) - {"$recent"}
                _, boxes, others = emails.get(email[1], (None, set(), keywords))
                emails[email[1]] = (thread[1], boxes | {mailbox}, (keywords | others) - ({"$seen"} - (keywords & others)))
    return emails


class Run:
    def __init__(self, murder, seed):
        self.murder, self.rng, self.is_over = murder, random.Random(seed), threading.Event()
        self.counts = collections.Counter()
        with contextlib.closing(self.session(USER)) as session:
            for command in "CREATE Team", "CREATE Old", f"SETACL Team {GUEST} lrs":
                session.ok(command)
        self.writer = JmapWriter(self)
        self.followers = [Follower(self, name, self.writer.jmap.account) for name in (USER, GUEST)]
        self.workers = [ImapWriter(self), self.writer, *self.followers]
        self.listener = Listener(self.writer.client(USER))

    def session(self, name):
        return Session(int(self.murder.info["frontends"][0]["imap"].rsplit(":", 1)[1]), name, password_of(name))

    def cause_fault(self, kind):
        murder = self.murder
        server = json.loads(murder.roost("user", "show", USER, "--json", "--murder", murder.dir).stdout)["server"]
        master = murder.wait_master(server)
        if kind == "move":
            murder.move_away(USER)
        elif kind == "handover":
            murder.roost("promote", server, murder.replica(server), "--murder", murder.dir)
        else:
            murder.kill(master)
            wait_for(lambda: murder.master(server), "the replica takes over")
            murder.revive(master)
        self.counts[kind] += 1

    def let_all_work(self):
        goals = [worker.steps + 3 for worker in self.workers]
        wait_for(lambda: all([worker.has_passed(goal) for worker, goal in zip(self.workers, goals)]), "all clients make progress", PATIENCE)

    def live(self, faults, report):
        for thread in *self.workers, self.listener:
            thread.start()
        kinds = []
        for number in range(faults):
            self.let_all_work()
            kinds = kinds or self.rng.sample(["kill", "kill", "handover", "move", "move"], 5)
            report(f"fault {number + 1}: {kinds[-1]}")
            self.cause_fault(kinds.pop())
        self.let_all_work()
        self.is_over.set()
        for worker in self.workers:
            worker.join()
            worker.has_passed(0)

    def verify(self):
        for follower in self.followers:
            follower.replica.check(follower.jmap)
        replica = self.followers[0].replica
        with contextlib.closing(self.session(USER)) as session:
            self.writer.verify(replica, session)
            by_imap = read_by_imap(session, replica.objects["Mailbox"])
        assert by_imap == {key: (email["threadId"], set(email["mailboxIds"]), set(email["keywords"])) for key, email in replica.objects["Email"].items()}
        wait_for(lambda: self.listener.states[replica.account].items() >= replica.states.items(), "push reports the last states")
        assert self.listener.is_alive(), "the push connection has ended"


def survive_faults(seed, faults, report=print, cache="256M"):
    with LocalMurder(users=(USER, GUEST), frontends=2, restart=False, settings={**SMALL_SEGMENTS, "jmap_cache": cache}) as murder:
        run = Run(murder, seed)
        try:
            run.live(faults, report)
        finally:
            run.is_over.set()
        run.verify()
        report(f"{dict(run.counts)}; steps of the clients: {[worker.steps for worker in run.workers]}; followed: {dict(run.followers[0].replica.counts)}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--faults", type=int, default=100)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 30))
    parser.add_argument("--cache", default="256M", help="the members' jmap_cache")
    options = parser.parse_args()
    print("seed", options.seed, flush=True)
    survive_faults(options.seed, options.faults, lambda text: print(text, flush=True), options.cache)
    print("passed")


if __name__ == "__main__":
    main()

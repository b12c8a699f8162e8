"""Random aliases, groups, folders and forwards, and the mailboxes that must have each message in the end.

SITE runs `roost`, has `admin()` for an IMAP session, and has an MTA: `send()` returns the recipients that it has accepted, `pass_time()` lets it try again
among faults, `drain()` lets it deliver all that it can, and `expire()` returns the rest, as names of mailboxes by subject."""
import collections
import random
import re

ROUNDS = 10  # of half a day


class AliasModel:
    def __init__(self, site, seed, prefix=""):
        self.site, self.random, self.prefix = site, random.Random(seed), prefix
        self.users = [f"{prefix}user{i}" for i in range(8)]
        self.stuck = self.random.choice(self.users)  # their mailbox is full to the end
        self.full = set()
        self.folders = {f"{prefix}Desk{i}": f"{prefix}Desk{i}" for i in range(2)}  # the present name of each
        self.aliases, self.forwards, self.keeps_no_copy, self.sent = {}, {}, set(), {}

    def build(self):
        """The users exist."""
        roost, some = self.site.roost, self.random.sample
        for folder in self.folders:
            roost("folder", "create", folder)
        groups = {f"{self.prefix}group{i}": some(self.users, 3) for i in range(2)}
        for group, members in groups.items():
            roost("group", "create", group, *members)
        for name in (f"{self.prefix}team{i}" for i in range(4)):
            users, group, folder = some(self.users, 2), self.random.choice(list(groups)), self.random.choice(list(self.folders))
            inner = some(list(self.aliases), min(len(self.aliases), self.random.randrange(2)))
            roost("alias", "add", f"{name}@example.org", *users, f"group:{group}", *(f"{alias}@example.org" for alias in inner), "--folder", folder)
            self.aliases[name] = [*users, *groups[group], *inner, folder]
        circle = some(self.users, self.random.randint(2, 4))
        for user, following in zip(circle, circle[1:] + circle[:1]):
            self.forwards[user] = sorted({following, self.random.choice([*circle, *self.aliases])} - {user})
            self.keeps_no_copy |= {user} if self.random.random() < 0.3 else set()
            roost("user", "forward", user, *(f"{to}@example.org" for to in self.forwards[user]), *["--no-copy"] * (user in self.keeps_no_copy))
        with self.site.admin() as admin:
            for user in self.users:
                assert admin.append(f"user/{user}", None, None, b"Subject: old\r\n\r\nx\r\n")[0] == "OK"
        self.set_full(self.stuck, True)

    def set_full(self, user, is_full):
        with self.site.admin() as admin:
            assert admin.setquota(f"user/{user}", "(MESSAGE 0)" if is_full else "()")[0] == "OK"
        self.full = self.full | {user} if is_full else self.full - {user}

    def rename_folder(self):
        """Another folder takes the old name, and must get nothing."""
        folder = self.random.choice(list(self.folders))
        old, self.folders[folder] = self.folders[folder], self.folders[folder] + "x"
        with self.site.admin() as admin:
            assert admin.rename(old, self.folders[folder])[0] == admin.create(old)[0] == "OK"

    def reached(self, names):
        """A full mailbox forwards nothing."""
        found, waiting = set(), list(names)
        while waiting:
            if (name := waiting.pop()) not in found:
                found.add(name)
                waiting += self.aliases.get(name, self.forwards.get(name, [])) if name != self.stuck else []
        return found - set(self.aliases)

    def run(self):
        self.build()
        for _ in range(ROUNDS):
            user = self.random.choice([user for user in self.users if user != self.stuck])
            self.set_full(user, user not in self.full)
            subject = f"{self.prefix}note{len(self.sent)}"
            names = [self.random.choice(list(self.aliases)), *self.random.sample([*self.aliases, *self.users], self.random.randrange(3))]
            accepted = self.site.send(subject, sorted({f"{name}@example.org" for name in names}))
            self.sent[subject] = self.reached(address.partition("@")[0] for address in accepted)
            if self.random.random() < 0.3:
                self.rename_folder()
            self.site.pass_time(self.random)
        for user in sorted(self.full - {self.stuck}):
            self.set_full(user, False)
        self.site.drain(self.stuck)
        self.check(self.site.expire())

    def subjects_in(self, mailbox):
        with self.site.admin() as admin:
            status, [count] = admin.select(mailbox, readonly=True)
            assert status == "OK", count
            texts = [part[1] for part in admin.fetch("1:*", "(BODY.PEEK[HEADER])")[1] if isinstance(part, tuple)] if int(count) else []
        return collections.Counter(re.search(rb"(?m)^Subject: (\S+)", text)[1].decode() for text in texts)

    def check(self, bounces):
        stored = {user: self.subjects_in(f"user/{user}") for user in self.users}
        for folder, name in self.folders.items():
            stored[folder] = self.subjects_in(name)
            assert name == folder or not self.subjects_in(folder), f"a new folder has got the mail of {name}"
        for subject, reached in self.sent.items():
            copies = {name: stored[name][subject] for name in stored if stored[name][subject]}
            # Whoever keeps no copy gets the message only if it comes back to them.
            expected = {name for name in reached - {self.stuck} if name in copies or name not in self.keeps_no_copy}
            assert copies == dict.fromkeys(expected, 1), (subject, self.aliases, self.forwards, self.keeps_no_copy, self.stuck)
            assert bounces.get(subject, set()) == reached & {self.stuck}, subject

#!/usr/bin/python3
"""year.py [--seconds N | --steps N] [--seed S] [--archive KIND] [--favour STEP...] [--forget]: a site's year, checked against a model (tests/lib/year_model.py).

An operator creates, renames, moves, deletes and restores the users of a few names, with rights, a group, an alias, scripts and quotas, while
clients deliver, append and read. Daemons are killed, commands are interrupted, and servers and the directory are replaced by old copies.
Clocks jump, disks fill, files are damaged, and hosts are installed again.
After every step no acknowledged message is lost unless a restore explains it, none is doubled, and nobody has read another account's mail.
Mail moves to the archive after a second. Its bucket fails in several ways, its key is rotated, and the mail is recalled.
Folders are shared, hidden, renamed and restored, and each user's list of subscriptions must follow.
For each account, a JMAP client that follows only /changes must have what IMAP shows. Only a restore or a deletion may invalidate its state.
Likewise, a device writes events and cards and follows only sync tokens. Its copy must equal a fresh listing, and have every acknowledged change.

A new feature joins with a method of Year that @step marks, and its part of check_account(). The seed repeats the choices, but not their timing.
Under the scheduler it repeats both, no clock jumps, and further faults happen during the operator's commands and the users' changes.
"""
import argparse
import base64
import collections
import contextlib
import os
import random
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

import schedule  # noqa: E402
from dav_model import Device  # noqa: E402
from jmap import MethodError  # noqa: E402
from jmap_model import Replica  # noqa: E402
from local import Lmtp  # noqa: E402
from promise_cluster import is_disturbed  # noqa: E402
from registry import FORGETFUL  # noqa: E402
from roost import wait_for  # noqa: E402
from wrong_clock import DAY, YEAR  # noqa: E402
from year_archive import ARCHIVES  # noqa: E402
from year_clients import FAILURES, Clients  # noqa: E402
from year_model import ALIAS, GROUP, NAMES, Message, Model  # noqa: E402
from year_site import PATIENCE, SERVERS, Denied, Refused, Site, text_of  # noqa: E402

ACCIDENT_RATE = 0.4
FORGETTING_RATE = 0.3
OUTAGE_S = 2  # for which the scheduler's faults continue after an accident
COVERAGE_STEPS = 200  # a run of this length must have deleted objects, and have found mail unavailable
MAX_LARGE_MESSAGES = 8  # that a full disk gets. They fill more than two segments
QUIET_S = (20, 70, 130, 400)  # in virtual time
STEPS = []


def step(weight):
    """The method returns False if it cannot be done now."""
    def register(method):
        STEPS.append((method, weight))
        return method
    return register


def final_answer(attempt, what):
    """Repeats ATTEMPT after temporary errors only."""
    def once():
        try:
            return [attempt()]
        except Denied as refusal:
            raise AssertionError(f"{what}: {refusal}") from None
    return wait_for(once, what, PATIENCE)[0]


def team_of(owner, reader):
    return owner.team if owner is reader else f"Other Users/{owner.name}/{owner.team}"


class Year:
    def __init__(self, seed, report, archive, forgets=False):
        self.rng, self.report, self.forgets = random.Random(seed), report, forgets
        self.model, self.site = Model(), Site(random.Random(seed), ARCHIVES[archive], FORGETFUL if forgets else None)
        self.archive = self.site.archive
        self.clients, self.steps = None, collections.Counter()
        self.replicas, self.may_forget = {}, set()  # by account: its JMAP client's copy; the accounts whose states may be invalid
        self.devices = collections.defaultdict(Device)  # by account

    def number(self):
        return next(self.model.numbers)

    # Commands and accidents.

    def accident(self, command):
        """Something happens while COMMAND runs, or just after it."""
        site, server = self.site, self.rng.choice(SERVERS)
        accidents = {
            "the command is killed": command.kill,
            f"the master of {server} dies": lambda: site.crash(site.master(server) or site.member_names(server)[0]),
            f"all of {server} dies": lambda: site.crash(*site.member_names(server)),
            "a frontend dies": lambda: site.crash(site.info["frontends"][SERVERS.index(server)]["name"]),
            "a login process dies": lambda: site.crash(site.info["frontends"][SERVERS.index(server)]["login"]["name"]),
            "the directory dies": lambda: site.crash("mupdate"),
            "the directory is lost": lambda: site.lose_directory(False),
            "the directory is replaced by an old copy": lambda: site.lose_directory(True),
        }
        if self.archive:
            accidents["the bucket fails"] = self.interrupt_bucket
        what = self.rng.choice(sorted(accidents))
        self.report(f"    {what}")
        time.sleep(self.rng.choice([0, 0.005, 0.01, 0.02, 0.05]))
        accidents[what]()

    def bucket_fault(self):
        fault = self.rng.choice(self.archive.faults)
        self.report(f"    bucket: {fault}")
        return fault

    def interrupt_bucket(self):
        with self.archive.failing(self.bucket_fault()):
            time.sleep(self.rng.choice([0.1, 1, 3]))

    def endure(self, begin):
        """Run the command that BEGIN starts, perhaps with an accident. Returns its exit status, its output, and whether it was disturbed."""
        has_accident = self.rng.random() < ACCIDENT_RATE
        with schedule.faults() as window:
            command = begin()
            if has_accident:
                self.accident(command)
            with contextlib.suppress(subprocess.TimeoutExpired):
                command.wait(PATIENCE if not has_accident else OUTAGE_S if schedule.IS_ACTIVE else 0)
        if has_accident or window.fired:
            self.site.heal()
            if self.archive:
                self.site.wait_for_archive()
        said = command.communicate(timeout=2 * PATIENCE)[0]
        return command.returncode, said, has_accident or is_disturbed()

    def persist(self, attempt, what):
        """A user repeats ATTEMPT until its result is true."""
        result = None
        with schedule.faults() as window, contextlib.suppress(*FAILURES):
            result = attempt()
        if window.fired:
            self.site.heal()
        return result or final_answer(attempt, what)

    def command(self, *args, text="", is_done=None):
        """Run a command, perhaps with an accident, and repeat it until it has had its effect, as an operator would."""
        self.report("  roost " + " ".join(args))
        code, said, _ = self.endure(lambda: self.site.begin(*args, text=text))
        self.site.heal()
        if code == 0:
            assert not is_done or final_answer(is_done, "the command's effect is shown"), f"no effect of a command that has succeeded with {said!r}"
        else:
            wait_for(lambda: (is_done and is_done()) or [self.site.run(*args, text=text)], f"the command succeeds after {said!r}", PATIENCE)
            self.site.heal()

    def has(self, name, account):
        return self.site.show(name).get("id") == account.id

    def as_user(self, account, *commands):
        def attempt():
            with self.site.session(account) as session:
                return [session.ok(command) for command in commands]
        self.report(f"  {account}: {'; '.join(commands)}")
        return self.persist(attempt, "the commands succeed")

    def add_team_folder(self, account):
        def attempt():
            with self.site.session(account) as session:
                return session.subjects("Team") is not None or [session.ok("CREATE Team")]
        self.persist(attempt, "the folder exists")

    def somebody(self):
        return self.rng.choice(self.model.live) if self.model.live else None

    # Steps.

    @step(5)
    def create(self):
        if not self.model.free_names():
            return False
        account = self.model.add(self.rng.choice(self.model.free_names()), self.rng.choice(SERVERS))
        account.password = f"password-{self.number():03}"
        self.command("user", "create", account.name, account.server, text=account.password + "\n")
        account.id = wait_for(lambda: self.site.show(account.name)["id"], "the account is shown", PATIENCE)
        assert [a.id for a in self.model.accounts].count(account.id) == 1, "an id is used again"
        self.add_team_folder(account)

    @step(4)
    def rename(self):
        account, free = self.somebody(), self.model.free_names()
        if not account or not free:
            return False
        name = self.rng.choice(free)
        self.command("user", "rename", account.name, name, is_done=lambda: self.has(name, account))
        self.model.take_name(account, name)

    @step(4)
    def move(self, account=None):
        if not (account := account or self.somebody()):
            return False
        account.server, account.stay = next(server for server in SERVERS if server != account.server), object()
        self.command("user", "move", account.name, account.server, is_done=lambda: self.site.show(account.name).get("server") == account.server)

    @step(4)
    def compact(self, member=None):
        """One member archives and packs its mail, so that later steps meet packs on some members and journals on others."""
        member = member or self.rng.choice(self.site.member_names(self.rng.choice(SERVERS)))
        self.report(f"  roost compact on {member}")
        code, said, was_disturbed = self.endure(lambda: self.site.begin_at(member, "compact"))
        assert code == 0 or was_disturbed, said
        check = self.site.begin_at(member, "verify")
        said = check.communicate(timeout=2 * PATIENCE)[0]
        assert check.returncode == 0, said

    @step(3)
    def fail_bucket(self):
        """Mail is still delivered and listed, also after a failover. An old message is either read or temporarily unavailable."""
        if not self.archive or not (account := self.somebody()):
            return False
        self.pause_clients()
        for member in self.site.member_names(account.server):
            self.compact(member)
        before = final_answer(lambda: self.read_inbox(account), "the INBOX is read")
        with self.archive.failing(fault := self.bucket_fault()):
            if self.rng.random() < 0.7:  # the other member has nothing in its cache
                self.site.crash(self.site.wait_master(account.server))
                self.site.heal()
            with final_answer(lambda: self.site.session(account), "the user logs in") as session:
                self.deliver_and_read(account, session)
                uids = session.listing("INBOX")
                assert set(before) <= set(uids), f"{account} has {uids}, instead of {before}"
                for subject in self.rng.sample(before, min(len(before), 2)):
                    self.read_old_message(session, uids[subject], subject, may_fail=fault not in ("slow", "full"))
        self.site.wait_for_archive()

    def deliver_and_read(self, account, session):
        subject = f"m{self.number()}x"  # no script files it
        self.model.messages[subject] = Message({account}, True)
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.site.port('lmtp')}", PATIENCE)) as lmtp:
            assert lmtp.deliver("sender@example.org", [account.name], text_of(subject).encode())[0][0] == 250
        assert session.read(session.listing("INBOX")[subject]) == [subject]

    def read_old_message(self, session, uid, subject, may_fail):
        try:
            assert session.read(uid) == [subject]
        except Refused as refusal:
            assert may_fail and ": NO [UNAVAILABLE]" in str(refusal), refusal
            self.archive.counts["reads unavailable"] += 1

    @step(1)
    def rotate_key(self):
        """The old keys stay, because backups need them."""
        if not self.archive:
            return False
        self.archive.add_key()
        self.compact()

    @step(1)
    def recall_and_resume(self):
        """In between, all mail is read without the bucket."""
        if not self.archive:
            return False
        self.command("archive", "recall")
        self.pause_clients()
        with self.archive.failing("down"):
            final_answer(self.check_site, "the recalled mail is read")
        self.site.wait_for_archive()
        self.command("archive", "resume")

    @step(1)
    def rename_during_a_move(self):
        """Either command may be refused. The operator repeats the move, under the name that the user has by then."""
        account, free = self.somebody(), self.model.free_names()
        if not account or not free:
            return False
        name = self.rng.choice(free)
        account.server, account.stay = next(server for server in SERVERS if server != account.server), object()
        self.report(f"  roost user move {account.name} {account.server} &")
        move = self.site.begin("user", "move", account.name, account.server)
        self.command("user", "rename", account.name, name, is_done=lambda: self.has(name, account))
        self.model.take_name(account, name)
        move.communicate(timeout=2 * PATIENCE)
        wait_for(lambda: self.site.show(name).get("server") == account.server or not self.site.run("user", "move", name, account.server), "the move", PATIENCE)
        self.site.heal()

    @step(3)
    def delete(self):
        if not (account := self.somebody()):
            return False
        is_purged = self.rng.random() < 0.4
        self.command("user", "delete", account.name, *["--purge"] * is_purged, is_done=lambda: account.name not in self.site.user_names())
        self.model.delete(account, is_purged)
        if is_purged and self.model.alias is account:
            wait_for(lambda: ALIAS not in self.site.run("alias", "list"), "the purge has removed the alias", PATIENCE)
            self.model.alias = None
        self.may_forget.add(account)
        self.devices[account].may_forget = True

    @step(3)
    def undelete(self):
        account = next((a for a in self.model.accounts if a.is_deleted and a.can_return), None)
        if not account or self.forgets:
            return False

        def is_back():
            shown = self.site.show(account.name)
            return shown.get("id") == account.id and any(row["name"].endswith("/Team") for row in shown["mailboxes"])
        self.command("undelete", f"user.{account.name}", "--folders", is_done=is_back)
        self.model.undelete(account)
        self.set_everything(account)

    @step(1)
    def change_password(self):
        if not (account := self.somebody()):
            return False
        account.password = f"password-{self.number():03}"
        self.command("user", "passwd", account.name, text=account.password + "\n")

    @step(1)
    def disable_and_enable(self):
        """The sessions at both frontends end, also if a daemon or the command dies meanwhile."""
        if not (account := self.somebody()):
            return False
        self.pause_clients()
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(final_answer(lambda: self.site.session(account, i), "the user logs in")) for i in range(2)]
            self.command("user", "disable", account.name)
            wait_for(lambda: all(session.has_ended() for session in sessions), f"the sessions of {account} end", PATIENCE)
        self.command("user", "enable", account.name)

    @step(4)
    def share(self):
        owner, reader = self.somebody(), self.rng.choice([self.somebody(), self.somebody(), GROUP])
        if not owner or reader is owner:
            return False
        entry, identifier = (GROUP, f"group:{GROUP}") if reader == GROUP else (reader.life, reader.name)
        owner.ever_readers.add(reader)
        self.as_user(owner, f"DELETEACL Team {identifier}" if entry in owner.settings.readers else f"SETACL Team {identifier} lr")
        owner.settings.readers ^= {entry}

    @step(3)
    def choose_subscription(self):
        reader = self.somebody()
        owners = [owner for owner in self.model.live if owner is reader or self.model.may_read(reader, owner)]
        if not owners:
            return False
        owner = self.rng.choice(owners)
        reader.choices[owner] = not self.model.must_list(reader, owner, True)
        reader.ever_chose.add(owner)
        self.as_user(reader, f'{"SUBSCRIBE" if reader.choices[owner] else "UNSUBSCRIBE"} "{team_of(owner, reader)}"')

    def has_folder(self, account, name):
        return any(row["name"].endswith("/" + name) for row in self.site.show(account.name)["mailboxes"])

    @step(2)
    def rename_folder(self):
        """The operator renames a Team, and later renames it back."""
        if not (owner := self.somebody()):
            return False
        self.pause_clients()
        for name in f"Crew{self.number()}", "Team":
            self.command("folder", "rename", "--user", owner.name, owner.team, name, is_done=lambda: self.has_folder(owner, name))
            owner.team = name
            for account in self.model.live:
                final_answer(lambda: self.check_subscriptions(account), "the lists follow the rename")

    @step(2)
    def restore_folder(self):
        """A client ends the subscription when it deletes a folder."""
        if self.forgets or not (owner := self.somebody()):
            return False
        self.pause_clients()
        self.as_user(owner, "UNSUBSCRIBE Team")
        self.command("folder", "delete", "--user", owner.name, "Team", is_done=lambda: not self.has_folder(owner, "Team"))
        self.command("undelete", f"user.{owner.name}.Team", "--folders", is_done=lambda: self.has_folder(owner, "Team"))
        self.model.restore_team(owner)

    @step(2)
    def change_group(self):
        if not (account := self.somebody()):
            return False
        account.was_member = True
        self.model.members ^= {account}
        is_member = account in self.model.members
        self.command("group", "add" if is_member else "remove", GROUP, account.name,
                     is_done=lambda: (account.id in [row["account"] for row in self.site.ask("group", "show", GROUP)["members"]]) == is_member)

    @step(1)
    def change_alias(self):
        if not (account := self.somebody()) or account is self.model.alias:
            return False
        self.pause_clients()
        if self.model.alias:
            wait_for(lambda: [self.site.run("alias", "delete", ALIAS)], "the alias is deleted", PATIENCE)
        self.command("alias", "add", ALIAS, account.name)
        self.model.alias = account

    @step(1)
    def set_script(self, account=None):
        if not (account := account or self.somebody()):
            return False
        account.settings.script = f"script{self.number() % 4}"

        def attempt():
            with self.site.sieve(account) as sieve:
                sieve.put(account.settings.script, 'require "fileinto";\nif header :matches "subject" "*0" { fileinto "Team"; }\n', activate=True)
        final_answer(attempt, "the script is stored")

    @step(1)
    def set_quota(self, account=None):
        if not (account := account or self.somebody()):
            return False
        account.settings.quota_kb = 100_000 + self.number()
        self.command("quota", "set", account.name, f"{account.settings.quota_kb}K")

    def set_everything(self, account):
        """For an account whose settings the model cannot know."""
        for entry in set(self.as_user(account, "GETACL Team")[0].split()[3::2]) - {account.name}:
            self.as_user(account, f"DELETEACL Team {entry}")
        account.settings.readers = frozenset()
        self.set_script(account)
        self.set_quota(account)

    @step(2)
    def back_up(self):
        self.pause_clients()
        server = self.rng.choice(SERVERS)
        self.report(f"  of {server}")
        self.model.back_up(server, path := self.site.back_up(server))
        if self.forgets:
            self.site.run("backup", "--retire", path, "--server", server)

    @contextlib.contextmanager
    def expunged_inbox(self, account):
        """The user empties the INBOX, and gets its messages back afterwards."""
        self.pause_clients()
        if subjects := not self.forgets and final_answer(lambda: self.read_inbox(account), "the INBOX is read"):
            self.as_user(account, "SELECT INBOX", "STORE 1:* +FLAGS.SILENT (\\Deleted)", "CLOSE")
        yield
        if subjects:
            self.command("undelete", f"user.{account.name}", "--messages", is_done=lambda: set(self.read_inbox(account)) >= set(subjects))
            self.as_user(account, "SELECT INBOX", "STORE 1:* -FLAGS.SILENT (\\Deleted)")

    @step(2)
    def expunge_and_recover(self):
        """Perhaps on another server."""
        if not (account := self.somebody()):
            return False
        with self.expunged_inbox(account):
            if self.rng.random() < 0.5:
                self.move(account)

    def some_member(self, server):
        return self.rng.choice(self.site.member_names(server))

    @step(2)
    def set_wrong_clock(self):
        """Mail is served meanwhile, and nothing that could be undeleted is lost."""
        if not self.site.hosts.has_clocks or not (account := self.somebody()):
            return False
        member, seconds, is_master = self.some_member(account.server), self.rng.choice([YEAR, 8 * DAY, -7200, -YEAR]), self.rng.random() < 0.7
        self.report(f"  the clock of {member}, the {'master' if is_master else 'replica'}, jumps by {seconds} s")
        with self.expunged_inbox(account), self.site.hosts.wrong_clock(member, seconds, is_master):
            with final_answer(lambda: self.site.session(account), "the user logs in") as session:
                self.deliver_and_read(account, session)

    @step(2)
    def fill_disk(self):
        """Another program fills a disk, until mail is deferred or the member drops out. The pair then recovers without the operator."""
        if not self.site.hosts.disks or not (account := self.somebody()):
            return False
        member = self.some_member(account.server)
        self.report(f"  the disk of {member} is full")
        with self.expunged_inbox(account), self.site.hosts.full_disk(member):
            for _ in range(MAX_LARGE_MESSAGES):
                if not self.deliver_large(account) or member not in self.site.own_status(self.site.master(account.server) or member).get("in_sync", ""):
                    break
            wait_for(lambda: self.site.has_problem("disk_low", "no_room", "replica_full"), "the status reports the disk", PATIENCE)
        self.site.heal()

    def deliver_large(self, account):
        """Whether it is accepted. Otherwise it must be deferred."""
        subject = f"m{self.number()}x"
        self.model.messages[subject] = message = Message({account})
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.site.port('lmtp')}", PATIENCE)) as lmtp:
            text = text_of(subject).encode() + base64.encodebytes(self.rng.randbytes(150_000)).replace(b"\n", b"\r\n")
            code = lmtp.deliver("sender@example.org", [account.name], text)[0][0]
        assert code == 250 or code // 100 == 4, f"mail for {account} was rejected with {code}"
        message.is_due = code == 250
        return message.is_due

    @step(3)
    def damage_file(self):
        """On one member, which repairs it."""
        if not (account := self.somebody()):
            return False
        member = self.some_member(account.server)
        subjects = sorted(subject for subject in self.model.due() if self.model.messages[subject].owners == {account})
        if subjects and self.rng.random() < 0.7:
            self.report(f"  mail is damaged on {member}")
            self.site.hosts.damage_mail(member, self.rng.choice(subjects))
        else:
            self.report(f"  the index of {member} is damaged")
            self.site.hosts.damage_index(member, f"user.{account.name}.Team")
        self.site.heal()

    @step(2)
    def reinstall_host(self):
        """It has a member, and perhaps the mupdate server and a frontend. The other member may be down, and all start in any order."""
        server = self.rng.choice(SERVERS)
        members = self.rng.sample(self.site.member_names(server), 2)
        frontend = self.site.info["frontends"][SERVERS.index(server)]["name"]
        lost = [members[0], *self.rng.choice([(), ("mupdate", frontend, f"{frontend}-login")])]
        if is_disturbed() and not self.site.survives_crash(server, *members):
            self.report(f"  {members[0]} has the only complete copy, so it keeps its disks")
            return self.site.heal()
        self.site.crash(*lost, *self.rng.choice([(), members[1:]]))
        self.site.wipe(*lost)
        self.rng.shuffle(self.site.down)
        self.report(f"  {' and '.join(lost)} lose their disks; {', '.join(self.site.down)} start in this order")
        self.site.heal()

    def read_inbox(self, account):
        with self.site.session(account) as session:
            session.ok("EXAMINE INBOX")
            return sorted(session.subjects("INBOX"))

    @step(2)
    def restore_user(self):
        """From a backup in which the user may have had another name, and somebody else this one."""
        account = self.somebody()
        backup = next((b for b in self.model.backups.values() if account and account in b.accounts), None)
        if not backup:
            return False
        self.command("restore", "--from", backup.path, "--user", account.name)
        self.pause_clients()
        self.devices[account].allow_old_versions(of_all=False)
        self.model.doubt_choices(account)
        for subject in backup.subjects:
            self.model.messages[subject].is_due |= self.model.messages[subject].owners == {account}
        self.set_everything(account)

    @step(4)
    def stay_quiet(self):
        """Timers and background work run without any request. No master changes, and an open session still works afterwards."""
        if not schedule.IS_ACTIVE or not (account := self.somebody()):
            return False
        self.pause_clients()
        seconds, terms = self.rng.choice(QUIET_S), self.site.terms()
        self.report(f"  nothing happens for {seconds} s")
        with final_answer(lambda: self.site.session(account), "the user logs in") as session:
            time.sleep(seconds)
            self.deliver_and_read(account, session)
        assert self.site.terms() == terms or is_disturbed()

    def forget(self):
        """The saved directory and the backups become older than the horizon."""
        for _ in "accounts and changes", "their tombstones":
            now = time.time() * 1e6
            wait_for(lambda: self.site.horizon() > now, "the registry forgets", PATIENCE)

    @step(1)
    def save_directory(self):
        self.site.save_directory()

    @step(1)
    def restore_directory(self):
        """The frontends have lost their disks too, so only the backends have the newer accounts."""
        if not self.site.old_directory:
            return False
        lost = [daemon["name"] for frontend in self.site.info["frontends"] for daemon in (frontend, frontend["login"])]
        self.site.crash(*lost)
        self.site.wipe(*lost)
        self.site.lose_directory(True)
        self.rng.shuffle(self.site.down)
        self.site.heal()

    @step(2)
    def restore(self):
        if not self.model.backups:
            return False
        self.pause_clients()
        server = self.rng.choice(sorted(self.model.backups))
        self.report(f"  of {server}")
        self.site.lose_and_restore(server, self.model.backups[server].path)
        self.site.heal()
        for account in (account for account in self.model.accounts if account.server == server):
            self.may_forget.add(account)
            self.devices[account].allow_old_versions(of_all=True)
        for account in self.model.restore(server):
            self.replace_if_missing(account)
        assert self.site.ask("user", "missing")["missing"] == []

    def replace_if_missing(self, account):
        """The backup may have the account from an earlier stay. Otherwise its mail must wait for the operator."""
        def is_missing():
            return account.name in [row["user"] for row in self.site.ask("user", "missing")["missing"]]
        wait_for(lambda: is_missing() or self.read_own_mail(account) is not None, f"{account} is served or reported as missing", PATIENCE)
        if is_missing():
            with contextlib.closing(Lmtp(f"127.0.0.1:{self.site.port('lmtp')}")) as lmtp:
                assert lmtp.deliver("sender@example.org", [account.name], b"\r\n")[0][0] // 100 == 4, f"mail for the missing {account} is not deferred"
            self.command("user", "recreate", account.name, is_done=lambda: self.has(account.name, account))
        account.stay = object()
        self.add_team_folder(account)
        self.set_everything(account)

    # Checks. They are repeated after a temporary error, but the first final answer must be right.

    def check_read(self, account, subject):
        assert self.model.could_ever_read(account, subject), f"{account} has read {subject} of {self.model.messages[subject].owners}"

    def read_own_mail(self, account):
        with self.site.session(account) as session:
            found = [session.subjects(folder) for folder in {"INBOX", *session.own_folders()}]
        return None if None in found else sum(found, [])

    def check_account(self, account):
        with self.site.session(account) as session:
            for other in self.model.live:
                assert other is account or not session.subjects(f"Other Users/{other.name}"), f"{account} reads the INBOX of {other}"
                subjects = session.subjects(f"Other Users/{other.name}/Team") if other is not account else None
                for subject in subjects or ():
                    self.check_read(account, subject)
                is_regained = subjects is not None and self.model.may_regain_right(account, other)
                is_right = other is account or (subjects is not None) == self.model.may_read(account, other) or is_regained
                assert is_right, f"{account} {'cannot' if subjects is None else 'can'} read the folder of {other}"
            limit = re.search(r"STORAGE \d+ (\d+)", session.ok("GETQUOTAROOT INBOX"))
        with self.site.sieve(account) as sieve:
            script = "".join(re.findall(r'"(\w+)" ACTIVE', " ".join(sieve.names())))
        assert (int(limit[1]) if limit else 0, script) == (account.settings.quota_kb, account.settings.script), \
            f"{account} has the quota {limit} and the script {script!r}, instead of {account.settings}"

    def check_subscriptions(self, account):
        with self.site.session(account) as session:
            listed = session.subscriptions()
            for owner in self.model.live:
                name = team_of(owner, account)
                is_due = self.model.must_list(account, owner, session.subjects(name) is not None)
                assert is_due in (None, name in listed), f"{account} is subscribed to {listed}, which is wrong for the Team of {owner}"

    def check_jmap(self, account, subjects):
        with self.site.jmap(account) as client:
            try:
                if account not in self.replicas:
                    self.replicas[account] = Replica(client, account.id)
                self.replicas[account].check(client)
            except MethodError as error:
                if error.type == "cannotCalculateChanges":
                    assert account in self.may_forget, f"the JMAP state of {account} has become invalid"
                    del self.replicas[account]
                raise Refused(error) from None
        self.may_forget.discard(account)
        assert self.replicas[account].subjects() == sorted(subjects), f"JMAP shows {self.replicas[account].subjects()} to {account}, and IMAP {subjects}"

    def check_site(self):
        found = {}
        for account in self.model.live:
            subjects = self.read_own_mail(account)
            assert subjects is not None, f"a folder of {account} cannot be opened"
            for subject in subjects:
                assert account in self.model.messages[subject].owners, f"{account} has {subject} of {self.model.messages[subject].owners}"
                assert subject not in found, f"{subject} is doubled: {found[subject]} and {account} have it"
                found[subject] = account
            self.check_account(account)
            self.check_subscriptions(account)
            self.check_jmap(account, subjects)
            with self.site.dav(account) as client:
                self.devices[account].check(client)
                self.devices[account].check_bin(client)
        lost = {subject: self.model.messages[subject].owners for subject in self.model.due() - set(found)}
        assert not lost, f"lost: {lost}"
        listed = self.site.user_names() & set(NAMES)
        assert listed == {account.name for account in self.model.live}, f"the users are {listed}, instead of {self.model.live}"
        for subject, account in found.items():
            self.model.messages[subject] = Message({account}, True)

    def pause_clients(self):
        if self.clients:
            self.clients.finish()
            for account, subject in self.clients.read:
                self.check_read(account, subject)
        self.clients = None

    def run_step(self, number, favoured):
        self.clients = final_answer(lambda: Clients(self), "the clients log in")
        while True:
            method = self.rng.choices([row[0] for row in STEPS], [row[1] * (50 if row[0].__name__ in favoured else 1) for row in STEPS])[0]
            if method(self) is not False:
                break
        self.pause_clients()
        final_answer(self.check_site, "the site is as the model")
        if self.forgets and self.rng.random() < FORGETTING_RATE:
            self.forget()
        self.steps[method.__name__] += 1
        self.report(f"step {number}: {method.__name__}; {len(self.model.due())} messages of {self.model.live}")

    def summarize(self):
        self.report("steps: " + ", ".join(f"{count} {name}" for name, count in self.steps.most_common()))
        if self.archive:
            self.site.wait_for_archive()
            counts = self.archive.summary()
            self.report("archive: " + ", ".join(f"{count} {what}" for what, count in counts.items()))
            assert self.steps.total() < COVERAGE_STEPS or (counts["objects deleted"] and counts.get("reads unavailable")), "the archive was hardly used"


def live_a_year(seed, steps=None, seconds=None, report=print, archive="s3", favoured=(), forgets=False):
    """Returns the number of steps."""
    year, began, number = Year(seed, report, archive, forgets), time.monotonic(), 0
    with year.site:
        year.site.run("group", "create", GROUP)
        while number != steps and (seconds is None or time.monotonic() < began + seconds):
            number += 1
            year.run_step(number, favoured)
        year.summarize()
    return number


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int)
    parser.add_argument("--steps", type=int)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 30))
    parser.add_argument("--archive", choices=ARCHIVES, default="s3", help="the S3 server; seaweed needs `weed` on PATH")
    parser.add_argument("--favour", nargs="+", default=(), choices=[method.__name__ for method, _ in STEPS], help="take these steps 50 times as often")
    parser.add_argument("--forget", action="store_true", help="the registry forgets within seconds, and nothing is undeleted")
    options = parser.parse_args()
    print("seed", options.seed, flush=True)
    steps = live_a_year(options.seed, options.steps, options.seconds or (None if options.steps else 120),
                        lambda text: print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True), options.archive, options.favour, options.forget)
    print(steps, "steps passed")


if __name__ == "__main__":
    main()

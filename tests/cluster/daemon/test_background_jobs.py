"""Each of a backend's background jobs is caught during a run, meets a fault, and must then complete its work.

A function that is marked with @work gives one job something to do, catches it, and returns a condition that holds when the work is
complete. A row without such a function is caught at the start of its first run. Many jobs share a cluster, which saves time."""
import collections
import contextlib
import functools
import json
import os
import re
import signal
import tarfile
from pathlib import Path

import pytest

import calendars
import registry
from full_disk import incompressible
from imap_commands import literal, messages, must
from jmap import Client, JmapCluster
from jmap_push import PushService
from managesieve import install
from receiving import Receiving
from roost import ROOT, Murder, reload, send_signal, status, wait_for, wait_for_level
from tools import dump, roost

PATIENCE_S = 150  # a job may pause for a minute after a failure
WORK = collections.defaultdict(dict)  # by kind of site and name of job, in the order in which the jobs are caught


@functools.cache
def rows():
    """By the name of each job, the job whose task runs it. That is the walk for one that only visits mailboxes."""
    backend = Path(ROOT, "src/backend")
    sources = "".join(path.read_text() for path in backend.rglob("*.c"))
    definitions = dict(re.findall(r"\nstruct background_job (\w+) = \{(.*?)\};", sources, re.S))
    found = {}
    tables = re.findall(r"struct background_job \*const \w+\[\] = \{(.*?)\};", sources, re.S)
    listed = re.findall(r"&(\w+),", "".join(tables))
    assert sorted(listed) == sorted(definitions), "each job needs one row, in the core's table or in a wing's"
    for variable in sorted(listed):
        name = re.search(r'\.name = "(.*?)"', definitions[variable])[1]
        found[name] = name if ".run =" in definitions[variable] else "mailbox-walk"
    return found


def work(kind):
    def register(function):
        WORK[kind][function.__name__.replace("_", "-")] = function
        return function
    return register


class Site:
    """One server. The tasks of its first master can be held at "start", before a "change", and at the "end" (task.c)."""

    def __init__(self, m, disk, released=None):
        """RELEASED names an archive in tests/released with the data of the master and the directory."""
        self.m, self.master, self.disk = m, m.first, disk
        self.holds = Path(m.dir, "holds")
        self.holds.mkdir()
        self.cleanup = contextlib.ExitStack()
        self.cleanup.callback(m.stop)
        self.cleanup.callback(self.release, "*")
        if disk:
            self.master.values["partition-default"] = f"{disk}/{self.master.name}/mail"
            m.expect_event("driver.turn.refused")
        if released:
            with tarfile.open(f"{ROOT}/tests/released/{released}.tar.xz") as tar:
                for entry in (entry for entry in tar if entry.name != "users"):
                    tar.extract(entry, str(disk) if disk and entry.name.startswith(f"{self.master.name}/mail") else m.dir)

    def start(self):
        self.m.mupdate.start()
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("ROOST_HELD_TASKS", str(self.holds))
            self.master.start()
        self.m.wait_until_ready()
        for replica in self.replicas():
            replica.start()
            wait_for(lambda: self.m.in_sync_master(self.master.values["servername"]), "the pair is in sync")
        wait_for_level(self.m)

    def replicas(self):
        return [member for member in self.m.members.values() if member is not self.master]

    def hold(self, job, point):
        (self.holds / f"{rows()[job]}.{point}").touch()

    def wait_until_held(self, job):
        wait_for(lambda: any(path.stat().st_size for path in self.holds.glob(f"{rows()[job]}.*")),
                 f"the job {job} reaches its hold (if it does not run soon after a start, give it a @work function in {__file__})", PATIENCE_S)

    def release(self, *points):
        for path in [path for point in points for path in self.holds.glob(f"*.{point}")]:
            path.unlink()

    @contextlib.contextmanager
    def catching(self, job, point="change"):
        self.hold(job, point)
        yield
        self.wait_until_held(job)

    def finish_runs(self):
        """Let the held tasks continue, and wait until each has returned."""
        jobs = sorted(path.stem for path in self.holds.iterdir())
        for job in jobs:
            self.hold(job, "end")
        self.release("start", "change")
        for job in jobs:
            self.wait_until_held(job)
        self.release("end")

    def run(self, *words):
        return roost(*words, "-C", f"{self.m.dir}/admin.conf")

    def delay_report(self):
        problems = json.loads(roost("status", "--json", "-C", f"{self.m.dir}/admin.conf", status=None))["health"]["problems"]
        return "".join(problem["text"] for problem in problems if problem["kind"] == "background_delayed")

    def registry(self):
        return contextlib.closing(registry.connect(self.m))

    def record(self, key):
        with self.registry() as r:
            return r.get(key) or {}

    def account(self, name):
        with self.registry() as r:
            return wait_for(lambda: r.account(name), f"{name} has an account")

    def new_user(self):
        return self.cleanup.enter_context(contextlib.closing(self.m.new_user()))


# The faults.

def end_of_term(site):
    """The master's lease lapses. It has the next term too, so it must recover from the state that its tasks have left."""
    others, before = [site.m.mupdate, *site.replicas()], len(site.master.text())
    for daemon in others:
        send_signal(daemon.process.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: "driver.serving.ended" in site.master.text()[before:], "the term has ended")
        site.finish_runs()
        send_signal(site.m.mupdate.process.pid, signal.SIGCONT)
        wait_for(lambda: site.m.is_master(site.master.name), "the next term has begun")
    finally:
        for daemon in others:
            send_signal(daemon.process.pid, signal.SIGCONT)


@contextlib.contextmanager
def disk_filled(site):
    with contextlib.closing(site.m.raw().login("admin")) as c:
        must(c, "CREATE ballast")
        must(c, "SETACL ballast admin lriw")
        site.disk.fill()
        for lines in 1000, 30, 1:  # the journal has allocated some space in advance
            while c.cmd(b"APPEND ballast " + literal(incompressible(lines, c.tags)))[1].startswith("OK"):
                pass
        must(c, "SELECT ballast")  # small changes may use a reserve
        while c.cmd(f"STORE 1 {'+-'[c.tags % 2]}FLAGS (\\Flagged)")[1].startswith("OK"):
            pass
        assert "driver.turn.refused" in site.master.text()
        yield
        os.unlink(f"{site.disk}/filler")
        wait_for(lambda: c.cmd(b"APPEND ballast " + literal(incompressible(1)))[1].startswith("OK"), "the disk has room")


def full_disk(site):
    with disk_filled(site):
        site.finish_runs()


def stop(site):
    site.master.process.terminate()
    wait_for(lambda: "backend.role.stopping" in site.master.text(), "the daemon is stopping")
    site.finish_runs()
    assert site.master.process.wait(30) == 0
    site.master.start()
    site.m.wait_until_ready()


# The work that an upgrade causes.

def members(count):
    return {"backenda": ["backenda1", "backenda2"][:count]}


def old_mail(count, disk):
    """This site also has the rows without a function."""
    site = Site(Murder(backends=members(count), limits={"journal_segment_size": "128K"}), disk, "stored")
    site.hold("site-migration", "change")
    for job in "renewal", *rows_without_work():
        site.hold(job, "start")
    site.start()
    for job in rows_without_work():
        site.wait_until_held(job)
    return site


def rows_without_work():
    return [job for job in rows() if not any(job in jobs for jobs in WORK.values())]


@work(old_mail)
def renewal(site):
    """The old messages keep their structure, so the job needs enough others to journal its progress."""
    with contextlib.closing(site.m.raw().login("bob")) as c:
        must(c, b"APPEND INBOX " + b" ".join(literal(f"Subject: {n}\r\n\r\n") for n in range(100)))
    with site.catching("renewal"):
        (site.holds / "renewal.start").unlink()
    return lambda: "backend.structure.renewed" in site.master.text()


@work(old_mail)
def site_migration(site):
    site.wait_until_held("site-migration")
    return lambda: site.record("site/scripts").get("migrated") and site.record("site/metadata").get("migrated")


def old_calendars(count, disk):
    site = Site(Receiving([], count, journal_segment_size="128K"), disk, "calendars")
    site.hold("type-conversion", "change")
    site.start()
    site.run("mailbox", "give-up", "backendb")
    return site


@work(old_calendars)
def type_conversion(site):
    site.wait_until_held("type-conversion")
    return lambda: calendars.types_of(site.run("mailbox", "list"), "ann") == {name: row[2] for name, row in calendars.TYPED.items()}


# The work that users and administrators cause.

def short_retention(count, disk):
    """Such a member also purges stale copies automatically, which would take the work from move-purge."""
    site = Site(Murder(backends=members(count), limits={"journal_segment_size": "128K", "expunge_delay": 1}), disk)
    site.start()
    return site


@work(short_retention)
def remains_sweep(site):
    site.m.create_user("fred")
    site.m.create_user("bob")
    site.account("bob")
    with site.m.imap("fred") as c:
        c.setacl("INBOX", "bob", "lrs")
        c.append("INBOX", None, None, incompressible(1))
    with site.m.imap("bob", mailbox='"Other Users/fred"') as c:
        c.store("1", "+FLAGS", "\\Seen")
    with site.catching("remains-sweep"):
        site.run("user", "delete", "bob", "--keep-file")
    return lambda: "-account-remains" not in dump(site.master)


def daily_use(count, disk):
    m = JmapCluster(members(count), virtdomains="userid", defaultdomain="example.org")
    site = Site(m, disk)
    site.push = site.cleanup.enter_context(PushService(Path(m.dir)))
    for member in m.members.values():
        member.values.update({"partition-second": f"{m.dir}/{member.name}/second", "defaultpartition": "default", "journal_segment_size": "128K",
                              **site.push.values})
        if disk:  # an erasure on a full disk deletes the index, and the disk would not stay full
            member.values["search_index"] = "no"
    site.start()
    m.front = m.add_frontend(m.values, web=True)
    m.administrator = Client(m.front, "admin")
    return site


@work(daily_use)
def move_purge(site):
    user = site.new_user()
    user.append()
    with site.catching("move-purge"):
        site.run("user", "move", user.name, "--partition", "second")
    return lambda: f"DELETED.user.{user.name}." not in dump(site.master)


@work(daily_use)
def upload_expiry(site):
    user = site.new_user()
    blob = user.upload(b"old")
    with site.catching("upload-expiry"):
        reload(site.master, jmap_upload_expiry=1)
    return lambda: user.try_download(blob).status == 404


@work(daily_use)
def folder_expiry(site):
    user = site.new_user()
    user.imap("CREATE Bin (USE (\\Trash))")
    user.append(mailbox="Bin")
    with site.catching("folder-expiry"):
        reload(site.master, trash_expire=1)
    return lambda: messages(user.own_imap, "Bin") == 0


@work(daily_use)
def quota_warnings(site):
    user = site.new_user()
    user.imap("CREATE Other")
    site.m.admin(f"SETQUOTA user/{user.name} (STORAGE 200)")
    with site.catching("quota-warnings"):
        user.append(incompressible(2150), "Other")
    return lambda: messages(user.own_imap) == 1


@work(daily_use)
def quota_setter(site):
    user = site.new_user()
    account = site.account(user.name)
    key = f"account/{account.pop('id')}"
    with site.catching("quota-setter"), site.registry() as r:
        r.put(key, {**account, "source_quota_kb": 4321, "quota_due": True})
    return lambda: not site.record(key).get("quota_due") and "4321" in str(user.imap("GETQUOTAROOT INBOX"))


@work(daily_use)
def domain_usage(site):
    wait_for(lambda: site.record("domain/example.org"), "the domain has its record")
    with site.catching("domain-usage"):
        site.run("domain", "set", "example.org", "--quota", "1G")
    return lambda: site.record("usage/example.org/backenda").get("bytes")


@work(daily_use)
def provisioner(site):
    account = site.account(site.new_user().name)
    new_id = account.pop("id")[::-1]
    with site.catching("provisioner"), site.registry() as r:  # a command would wait for the job
        r.put("name/newcomer", {"account": new_id})
        r.put(f"account/{new_id}", {**account, "name": "newcomer", "state": "new"})
    return lambda: site.account("newcomer")["state"] == "active" and site.m.admin('LIST "" user/newcomer')


@work(daily_use)
def mailbox_walk(site):
    """Its work is that of the three visitors below."""
    site.subscriber = site.new_user()
    site.endpoint = site.push.endpoint().subscribe(site.subscriber)
    with site.catching("mailbox-walk", "start"):
        site.subscriber.imap("CREATE Visited")


@work(daily_use)
def push_search(site):
    """The end of a term and a restart make the master forget the subscription."""
    def is_pushed():
        if any(site.holds.iterdir()):
            return False
        site.subscriber.append()
        site.endpoint.until_current(site.subscriber)
        return True
    return is_pushed


@work(daily_use)
def job_search(site):
    user = site.new_user()
    install(site.m.front.sieve, user.name, 'require ["imapsieve", "fileinto", "copy"]; fileinto :copy "Filed";')
    user.imap("CREATE Filed")
    user.imap('SETMETADATA INBOX (/shared/imapsieve/script "main")')
    user.append()
    return lambda: messages(user.own_imap, "Filed") == 1


@work(daily_use)
def script_watch(site):
    install(site.m.front.sieve, site.new_user().name, 'require "include"; include "missing";')
    return lambda: status(site.master)["sieve_failing_scripts"] == 1


@work(daily_use)
def registry_journal(site):
    with site.catching("registry-journal"):
        site.new_user()
    return lambda: status(site.master)["registry_journaled"]


@pytest.mark.threads
@pytest.mark.sanitized("daily_use-stop")
@pytest.mark.parametrize("fault", [end_of_term, full_disk, stop])
@pytest.mark.parametrize("kind", WORK)
def test_every_job_completes_its_work_after_a_fault(kind, fault, small_disk):
    site = kind(2 if fault is end_of_term else 1, small_disk("48m") if fault is full_disk else None)
    with site.cleanup:
        assert set(WORK[kind]) <= set(rows())
        conditions = {job: condition for job, give_work in WORK[kind].items() if (condition := give_work(site))}
        assert not [job for job, is_complete in conditions.items() if is_complete()], "these jobs were caught without work"
        fault(site)
        for job, is_complete in conditions.items():
            wait_for(is_complete, f"the job {job} completes its work", PATIENCE_S)


def test_a_job_that_fails_for_a_minute_is_reported_once(small_disk):
    site = old_mail(1, small_disk("48m"))
    with site.cleanup:
        renewal(site)
        with disk_filled(site):
            for reports in 0, 1, 1:
                site.hold("renewal", "change")
                site.wait_until_held("renewal")
                site.finish_runs()
                assert len(re.findall(r" warning backend\.background\.delayed .*job=renewal .*why=", site.master.text())) == reports
                assert ("renewal (no space)" in site.delay_report()) == bool(reports)


def test_the_status_names_jobs_that_fail_until_they_succeed(small_disk):
    site = daily_use(1, small_disk("48m"))
    with site.cleanup:
        jobs = "folder-expiry", "quota-warnings"
        conditions = [WORK[daily_use][job](site) for job in jobs]
        with disk_filled(site):
            site.finish_runs()
            wait_for(lambda: set(jobs) <= set(status(site.master)["delayed_jobs"]), "the failures have lasted", PATIENCE_S)
            assert set(jobs) <= set(re.findall(r"(\S+) \(no space\)", site.delay_report()))
        wait_for(lambda: all(is_complete() for is_complete in conditions), "the jobs complete their work", PATIENCE_S)
        wait_for(lambda: not site.delay_report(), "the warning has ended", PATIENCE_S)


def test_the_status_names_a_job_that_hangs():
    site = Site(Murder(backends=members(1)), None)
    with site.cleanup:
        with site.catching("move-purge", "start"):
            site.start()
        assert not site.delay_report()
        wait_for(lambda: status(site.master)["delayed_jobs"], "the job counts as stalled", 300 + PATIENCE_S)
        assert site.delay_report() == "backenda cannot finish its background work: move-purge (it makes no progress)"
        site.finish_runs()
        wait_for(lambda: not site.delay_report(), "the warning has ended")

"""Accounts follow their INBOXes and jobs, also when the directory or a server returns with old data."""
import itertools
import json
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

import released
from etcd import At
from fixtures import directories_on_etcd, single_etcd  # noqa: F401
from local import Lmtp
from mupdate import Directory, Mupdate, state
from registry import connect, writes_blocked
from roost import ROOST, Murder, Raw, free_port, send_signal, status, wait_for, wait_for_level
from tools import roost, write_admin_config

SERVERS = {"backenda": ["backenda1"], "backendb": ["backendb1"]}
numbers = itertools.count()


class Site(Murder):
    def __init__(self, **options):
        super().__init__(users=["fred", "nina", "cyrus"], backends=SERVERS, **options)
        self.a, self.b = self.members.values()
        self.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"

    run = Murder.roost

    def say(self, member, command):
        c = Raw(member.imap).login("admin")
        done = c.cmd(command)[1]
        c.close()
        return done

    def create(self, name, member=None):
        assert self.say(member or self.a, f"CREATE user/{name}").startswith("OK")
        return self.account(name)

    def account(self, name, **expected):
        def matching():
            found = connect(self).account(name)
            return found if found and found.items() >= {"state": "active", **expected}.items() else None
        return wait_for(matching, f"{name} has an account with {expected}")

    def wait_until_audited(self):
        """Members write their audit events a second later, in order. While a test blocks the registry, their other commands would wait behind those."""
        markers = {member: f"marker{next(numbers):04}" for member in self.members.values()}
        for member, name in markers.items():
            self.create(name, member)
        wait_for(lambda: all(name in json.dumps(connect(self).all("audit/e/")) for name in markers.values()), "the members have written their events")

    def changes(self, account):
        return [c for c in connect(self).all("change/").values() if c.get("account") == account["id"]]

    def jobs(self):
        return json.loads(self.run("user", "jobs", "--json"))["jobs"]

    def missing(self):
        return [row["user"] for row in json.loads(self.run("user", "missing", "--json"))["missing"]]

    def problems(self):
        return {p["kind"]: p for p in json.loads(self.run("status", "--json"))["health"]["problems"]}

    def deliver(self, name, daemon=None):
        c = Lmtp(f"127.0.0.1:{(daemon or self.frontends[0]).lmtp}")
        code = c.deliver("eve@example.org", [name], b"Subject: x\r\n\r\nx\r\n")[0][0]
        c.close()
        return code

    def save_directory(self):
        self.mupdate.stop()
        shutil.rmtree(self.dir + "/old", ignore_errors=True)
        shutil.copytree(self.dir + "/mupdate", self.dir + "/old")
        self.start_again(self.mupdate)

    def replace_directory(self, is_old=False, meanwhile=lambda: None):
        self.mupdate.kill()
        shutil.rmtree(self.dir + "/mupdate")
        if is_old:
            shutil.copytree(self.dir + "/old", self.dir + "/mupdate")
        self.start_again(self.mupdate, meanwhile)

    def start_again(self, daemon, meanwhile=lambda: None):
        """Until the running servers have reported their mailboxes."""
        before = len(self.mupdate.text())
        daemon.start()
        meanwhile()
        for d in self.members.values():
            if d.process and daemon in (d, self.mupdate):
                told = f"directory.server.told name=mupdate server={d.values['servername']}"
                wait_for(lambda told=told: told in self.mupdate.text()[before:], told)


@pytest.fixture(scope="module")
def shared_site():
    m = Site(limits={"autocreate": "yes", "autocreate_post": "yes", "autocreate_users": "nina"}, partitions=["slow"])
    m.mupdate.values["servers"] += " cyrus"
    m.start()
    m.run("mailbox", "give-up", "cyrus")
    m.add_frontend()
    wait_for_level(m)
    yield m
    m.stop()


@pytest.fixture
def site(shared_site):
    """The frontend reconnects some seconds after an earlier test has restarted the directory."""
    wait_for(lambda: [f for f in json.loads(shared_site.run("status", "--json", status=None))["frontends"] if f["up"]], "the frontend is connected")
    return shared_site


def test_a_job_changes_the_account_and_the_log(site):
    first = site.create("one")
    assert (first["server"], first["partition"], first["generation"]) == ("backenda", "default", 1) and first["created"]
    site.run("user", "rename", "one", "uno")
    site.run("user", "move", "uno", "backendb")
    site.run("user", "move", "uno", "--partition", "slow")
    assert site.account("uno", server="backendb", partition="slow", generation=3)["id"] == first["id"]
    r = connect(site)
    r.put(f"login/{first['id']}", {"hash": "x"})
    assert "login in the cluster: no longer works" in site.run("user", "delete", "uno", "--purge")
    assert r.get(f"account/{first['id']}")["state"] == "deleted" and r.get(f"login/{first['id']}") is None
    assert [(c["kind"], c["mailbox"], c.get("source"), c.get("server")) for c in site.changes(first)] == [
        ("rename", "user.one", None, None), ("move", "user.uno", "backenda", "backendb"), ("move", "user.uno", "backendb", "backendb"),
        ("delete", "user.uno", None, None)]
    assert r.all("job/") == r.all("busy/") == {} and site.missing() == []
    assert site.create("uno")["id"] != first["id"]


def test_names_of_accounts_and_aliases_are_taken(site):
    site.create("two")
    r = connect(site)
    for name, fields in ("bare", {"state": "empty"}), ("soon", {"state": "new", "server": "elsewhere"}):
        r.put(f"account/{name}", {"name": name, "generation": 1, **fields})
        r.put(f"name/{name}", {"account": name})
    site.run("alias", "add", "sales", "two")
    assert "bare exists already" in site.run("user", "rename", "two", "bare", status=1)
    assert "sales is an alias" in site.run("user", "rename", "two", "sales", status=1)
    assert "sales is an alias" in site.say(site.b, "CREATE user/sales")
    assert "the home of soon is elsewhere" in site.say(site.b, "CREATE user/soon")
    assert (site.deliver("soon"), site.deliver("bare")) == (451, 550)

    site.run("user", "delete", "soon")
    site.run("user", "rename", "bare", "clad")
    assert r.account("soon") is None and site.create("clad", site.b)["id"] == "bare"


def test_one_of_two_operators_gets_the_name(site):
    ids = {name: site.create(name)["id"] for name in ("left", "right")}
    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda name: Mupdate(site, "admin").do("XUSER", f"user.{name}", "user.prize", "")[1][:2], ids))
    assert sorted(answers) == ["NO", "OK"]
    wait_for(lambda: not site.jobs(), "the rename is done")
    winner, loser = sorted(ids, key=lambda name: answers[list(ids).index(name)], reverse=True)
    assert (site.account("prize")["id"], site.account(loser)["id"]) == (ids[winner], ids[loser])


def test_a_second_operator_is_not_promised_a_purge(site):
    site.create("doomed")
    site.b.stop()
    for _ in range(2):
        assert "backendb: is down" in site.run("user", "delete", "doomed")
    assert "is being deleted" in site.run("user", "delete", "doomed", "--purge", status=1)
    site.start_again(site.b)
    wait_for(lambda: not site.jobs(), "the deletion is done")


def test_a_promised_job_survives_the_directory_and_runs_once(site):
    before = site.create("three")
    site.b.stop()
    assert "backendb: is down" in site.run("user", "rename", "three", "tres")
    site.save_directory()
    site.replace_directory()
    assert [(j["mailbox"], j["waits_for"]) for j in site.jobs()] == [("user.three", "backendb")]
    assert site.deliver("tres") == 250
    site.start_again(site.b)
    wait_for(lambda: not site.jobs(), "the rename is done")

    second = site.create("three", site.b)
    log = len(site.b.text())
    site.replace_directory(is_old=True)
    assert site.jobs() == [] and "backend.user.changed" not in site.b.text()[log:]
    assert (site.account("three")["id"], site.account("tres")["id"]) == (second["id"], before["id"])
    assert site.deliver("three") == 250 and len(site.changes(before)) == 1


def test_an_old_directory_revives_and_moves_nobody(site):
    site.create("gone")
    mover = site.create("mover")
    site.save_directory()
    site.run("user", "delete", "gone")
    site.run("user", "move", "mover", "backendb")
    site.replace_directory(is_old=True)
    wait_for(lambda: state(Mupdate(site, "admin"), "user.mover") == ("MAILBOX", "backendb!default"), "the directory is repaired")
    wait_for(lambda: site.missing() == [], "nobody is missing")
    assert site.account("mover", server="backendb", generation=2)["id"] == mover["id"]
    assert connect(site).account("gone") is None


def test_undelete_does_not_follow_an_old_record(site):
    site.create("nomad", site.b)
    assert site.say(site.b, "CREATE user/nomad/Work").startswith("OK")
    site.save_directory()
    site.run("user", "move", "nomad", "backenda")
    site.run("user", "delete", "nomad")
    site.b.stop()
    site.replace_directory(is_old=True)
    assert "backendb has not reported its mailboxes" in site.run("undelete", "user.nomad", status=1)
    site.start_again(site.b)
    site.run("mailbox", "give-up", "cyrus")
    site.run("undelete", "user.nomad")
    assert state(Mupdate(site, "admin"), "user.nomad.Work") == ("MAILBOX", "backenda!default")
    wait_for(lambda: site.deliver("nomad") == 250, "the user gets mail")


def test_undelete_does_not_settle_for_an_earlier_user(site):
    for member in site.b, site.a:
        last = site.create("twice", member)
        site.run("user", "delete", "twice")
    site.a.stop()
    assert "the last one was on backenda" in site.run("undelete", "user.twice", status=1)
    site.start_again(site.a)
    site.run("undelete", "user.twice")
    assert site.account("twice")["id"] == last["id"]


def test_a_finished_move_is_not_repeated(site):
    walker = site.create("walker")
    send_signal(site.b.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site, "admin").ok("XUSER", "user.walker", "user.walker", "move=backendb")
        shutil.rmtree(site.dir + "/old", ignore_errors=True)
        shutil.copytree(site.dir + "/mupdate", site.dir + "/old")
        assert "is being moved to backendb" in site.run("user", "rename", "walker", "runner", status=1)
    finally:
        send_signal(site.b.process.pid, signal.SIGCONT)
    wait_for(lambda: not site.jobs(), "the move is done")
    site.run("user", "move", "walker", "backenda")
    log = len(site.mupdate.text())
    site.replace_directory(is_old=True)
    assert "directory.job.dropped" in site.mupdate.text()[log:] and site.jobs() == []
    assert site.account("walker", server="backenda", generation=3)["id"] == walker["id"]
    assert [c["server"] for c in site.changes(walker)] == ["backendb", "backenda"]
    wait_for(lambda: site.deliver("walker") == 250, "the user gets mail")


@pytest.mark.parametrize("name,is_old", [("lostmover", False), ("oldmover", True)])
def test_a_move_whose_commit_never_reached_the_registry_is_completed(site, name, is_old):
    """The old copy of the directory has the user at the target, from an earlier stay. So has the frontend's registry, which is compared first."""
    def frontend_connects_first():
        site.frontends[0].start()
        connect(site)
        send_signal(site.b.process.pid, signal.SIGCONT)
        wait_for(lambda: "driver.mailboxes.compared" in site.b.text()[log:], "the target has joined")
        send_signal(site.a.process.pid, signal.SIGCONT)

    account = site.create(name, site.b)
    site.wait_until_audited()
    site.frontends[0].stop()
    site.save_directory()
    site.run("user", "move", name, "backenda")
    source_log, log = len(site.a.text()), len(site.b.text())
    send_signal(site.b.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site, "admin").ok("XUSER", f"user.{name}", f"user.{name}", "move=backendb")
        with writes_blocked(site.dir + "/mupdate/registry-mupdate"):
            send_signal(site.b.process.pid, signal.SIGCONT)
            wait_for(lambda: "backend.move.arrived" in site.b.text()[log:], "the move has committed")
            wait_for(lambda: "backend.move.left" in site.a.text()[source_log:], "the source has heard of it")
            for member in site.a, site.b:
                send_signal(member.process.pid, signal.SIGSTOP)
            site.replace_directory(is_old, frontend_connects_first)
    finally:
        for member in site.a, site.b:
            send_signal(member.process.pid, signal.SIGCONT)
    site.run("mailbox", "give-up", "cyrus")
    assert site.account(name, server="backendb", generation=3)["id"] == account["id"]
    wait_for(lambda: site.jobs() == [] and site.deliver(name) == 250, "the user gets mail")
    assert site.missing() == [] and "driver.move.told_again" in site.b.text()[log:]


def test_a_frozen_user_stays_at_home_after_the_directory_is_replaced(site):
    """The old copy has the user at the target. The directory cannot write the commit."""
    account = site.create("frozen", site.b)
    site.save_directory()
    site.run("user", "move", "frozen", "backenda")
    log = len(site.a.text())
    send_signal(site.b.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site, "admin").ok("XUSER", "user.frozen", "user.frozen", "move=backendb")
        with writes_blocked(site.dir + "/mupdate/directory"):
            send_signal(site.b.process.pid, signal.SIGCONT)
            wait_for(lambda: "backend.move.frozen" in site.a.text()[log:], "the source has frozen")
            site.replace_directory(is_old=True)
    finally:
        send_signal(site.b.process.pid, signal.SIGCONT)
    site.run("mailbox", "give-up", "cyrus")
    wait_for(lambda: site.jobs() == [] and site.deliver("frozen") == 250, "the user gets mail")
    assert "backend.move.left" not in site.a.text()[log:]
    assert site.account("frozen", server="backenda", generation=2)["id"] == account["id"]


def test_a_backend_defers_mail_that_an_old_record_has_sent_to_it(site):
    site.create("astray", site.b)
    wait_for(lambda: site.deliver("astray", site.a) == 451, "the other server knows the account")
    assert site.deliver("nobody", site.a) == 550


def test_the_home_wins_after_the_directory_is_lost(site):
    site.create("homed", site.b)
    site.b.stop()
    site.replace_directory()
    assert "the home of homed is backendb" in Mupdate(site, "cyrus").do("ACTIVATE", "user.homed", "cyrus!default", "")[1]
    assert "the home of homed is backendb" in site.say(site.a, "CREATE user/homed")
    site.start_again(site.b)
    site.run("mailbox", "give-up", "cyrus")
    wait_for(lambda: site.deliver("homed") == 250, "the home has the user")


def test_a_job_waits_for_the_home_after_the_directory_is_lost(site):
    account = site.create("early", site.b)
    site.b.stop()
    site.replace_directory()
    assert "have not reported their mailboxes: " in site.run("user", "list")
    assert "backendb has not reported" in site.run("user", "rename", "early", "late", status=1)
    site.start_again(site.b)
    site.run("mailbox", "give-up", "cyrus")
    site.run("user", "rename", "early", "late")
    assert site.account("late")["id"] == account["id"] and connect(site).account("early") is None


def test_a_stray_record_does_not_keep_a_job_open(site):
    site.create("haunted")
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.haunted.Ghost", "backenda!default", "")
    admin.ok("XUSER", "user.haunted", "", "")
    wait_for(lambda: site.jobs() == [], "the job has ended")
    assert not admin.ok("FIND", "user.haunted.Ghost")


def test_a_stray_record_does_not_outlast_a_move(site):
    site.create("spooked")
    assert site.say(site.a, "CREATE user/spooked/Real").startswith("OK")
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.spooked.Ghost", "backenda!default", "")
    site.run("user", "move", "spooked", "backendb")
    wait_for(lambda: state(admin, "user.spooked.Ghost") is None, "the target removes the record")
    assert state(admin, "user.spooked.Real") == ("MAILBOX", "backendb!default")


def test_a_stray_record_only_delays_a_new_user(site):
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.patient.Sent", "backenda!default", "")
    with ThreadPoolExecutor() as pool:
        created = pool.submit(site.run, "user", "create", "patient", "backendb", "--no-password")
        site.account("patient", state="new")
        assert site.deliver("patient") == 451
        admin.ok("DELETE", "user.patient.Sent")
        assert "INBOX created" in created.result()


def test_an_old_record_lets_no_other_server_create_the_inbox(site):
    account = site.create("stale")
    site.save_directory()
    site.run("user", "move", "stale", "backendb")
    wait_for(lambda: status(site.frontends[0])["registry"]["records"] == connect(site).count(), "the frontend, which remains, has the move")
    site.a.stop()
    site.b.stop()
    site.replace_directory(is_old=True)
    assert "the home of stale is backendb" in connect(site).do("RESERVE", "user.stale", "backenda!default")[1]
    log = len(site.mupdate.text())
    site.start_again(site.b)
    Mupdate(site, "admin").ok("DELETE", "user.stale")
    wait_for(lambda: state(connect(site), "user.stale") == ("MAILBOX", "backendb!default"), "the home has the record")
    site.start_again(site.a)
    assert site.account("stale", server="backendb")["id"] == account["id"]
    assert "account.missing" not in site.mupdate.text()[log:], "the home was refused the name while the old record was there"


def test_accounts_follow_cyrus(site):
    def cyrus(*commands):
        c = Mupdate(site, "cyrus")
        for command in commands:
            c.ok(*command)
        c.close()

    def made(name):
        return ("RESERVE", name, "cyrus!default"), ("ACTIVATE", name, "cyrus!default", "")
    cyrus(*made("example.org!user.a^b"))
    first = site.account("a.b@example.org", server="cyrus")
    cyrus(("DELETE", "example.org!user.a^b"), *made("user.renamed"))
    assert site.account("renamed")["id"] == first["id"]
    cyrus(("DELETE", "user.renamed"), *made("DELETED.user.renamed.5F000000"))
    cyrus(*made("user.renamed"))
    second = wait_for(lambda: (a := site.account("renamed"))["id"] != first["id"] and a, "the name has a new account")
    assert connect(site).get(f"account/{first['id']}")["state"] == "deleted"

    cyrus(("DEACTIVATE", "user.renamed", "cyrus!default"))
    Mupdate(site, "admin").ok("ACTIVATE", "user.renamed", "cyrus2!default", "")
    assert site.account("renamed", server="cyrus2", generation=2)["id"] == second["id"]
    assert site.missing() == []


def test_mail_for_a_lost_inbox_waits(site):
    site.a.stop()
    shutil.copytree(site.dir + "/backenda1/mail", site.dir + "/saved/mail")
    shutil.copytree(site.dir + "/backenda1/slow", site.dir + "/saved/slow")
    site.start_again(site.a)
    lost = {name: site.create(name)["id"] for name in ("nina", "olga", "pia")}
    site.a.stop()
    for partition in "mail", "slow":
        shutil.rmtree(f"{site.dir}/backenda1/{partition}")
        shutil.copytree(f"{site.dir}/saved/{partition}", f"{site.dir}/backenda1/{partition}")
    roost("replace", "--yes", site.a)
    site.start_again(site.a)
    wait_for(lambda: sorted(site.missing()) == list(lost), "they are missing")
    problem = site.problems()["accounts_missing"]
    assert "3 users have no INBOX" in problem["text"] and "olga" in problem["text"] and "roost user missing" in problem["advice"]
    Raw(site.a.imap).login("nina").close()
    wait_for(lambda: site.deliver("nina") == 451, "the frontend defers")
    assert site.deliver("nina", site.a) == 451 and "nina" in site.missing()

    assert "the INBOX is lost" in site.run("user", "create", "nina", "--no-password", status=1)
    assert "backendc is not a running" in site.run("user", "recreate", "nina", "--server", "backendc", status=1)
    assert site.create("olga", site.b)["id"] == site.account("olga", server="backendb")["id"] == lost["olga"]
    assert "olga is not missing" in site.run("user", "recreate", "olga", status=1)
    site.run("user", "delete", "pia")
    site.run("user", "recreate", "nina")
    assert site.account("nina")["id"] == lost["nina"]
    wait_for(lambda: [site.deliver(name) for name in lost] == [250, 250, 550], "the frontend knows")
    assert "accounts_missing" not in site.problems()


def test_a_copy_that_is_never_compared_delays_a_member_only_briefly():
    def join(server, epoch):
        c = Mupdate(m, server, f"{server}1")
        c.ok("XREGFOLLOW")
        words = "XJOIN", server, f"{server}1", *(f"127.0.0.1:{n}" for n in range(1, 5)), epoch, *[f"{server}1" if epoch != "0" else ""] * 2
        return c, lambda: c.do(*words)[1]
    m = Directory().start()
    try:
        first, ask = join("backenda", "0")
        assert ask().startswith("OK")
        wait_for(lambda: "directory.reign.granted" in m.mupdate.text(), "the server has a term")
        m.mupdate.stop()
        m.start()
        asks = [join(server, "1")[1] for server in ("backendb", "backenda")]
        assert all("[XSYNC]" in ask() for ask in asks)
        wait_for(lambda: asks[1]().startswith("OK"), "the member joins")
        assert "[XSYNC]" in asks[0](), "a directory that has lost a server's record may also have lost its jobs"
    finally:
        m.stop()


def test_a_rename_without_a_job_keeps_the_account():
    m = Site()
    m.mupdate.values["members-cyrus"] = "cyrus1=127.0.0.1:1"
    m.start()
    try:
        m.run("mailbox", "give-up", "cyrus")
        first = m.create("name0")
        others = Mupdate(m, "admin")  # their checks are ahead in the queue
        others.send("".join(f'a ACTIVATE "user.other{n}" "cyrus!default" ""\r\n' for n in range(3000)).encode())
        assert all(others.record().startswith("a OK") for _ in range(3000))
        for n in range(3):
            assert m.say(m.a, f"RENAME user/name{n} user/name{n + 1}").startswith("OK")
        assert m.account("name3")["id"] == first["id"] and m.changes(first) == []
        assert m.say(m.a, "DELETE user/name3").startswith("OK")
        assert m.say(m.a, "CREATE user/name3").startswith("OK")
        wait_for(lambda: m.account("name3")["id"] != first["id"] and m.missing() == [], "the new INBOX has an account of its own")
    finally:
        m.stop()


@pytest.mark.real_time
def test_mupdate_servers_on_etcd_share_the_work(directories_on_etcd):  # noqa: F811
    m = Site()
    m.a.values["mupdate_port"], m.b.values["mupdate_port"] = ports = directories_on_etcd.ports
    m.mupdate_port = ports[0]
    write_admin_config(m.dir + "/admin.conf", ports[1])
    m.a.start()
    m.b.start()
    try:
        wait_for_level(m)
        wait_for(lambda: connect(m).get("site/id"), "the cluster keeps accounts")
        first = m.create("fred", m.b)
        m.run("user", "move", "fred", "backenda")
        m.run("user", "rename", "fred", "frederick")
        assert m.account("frederick", server="backenda", generation=2)["id"] == first["id"]
        assert [c["kind"] for c in m.changes(first)] == ["move", "rename"]
        for port in ports:
            r = connect(At(port))
            wait_for(lambda r=r: len(r.all("account/")) == 1 and r.all("job/") == r.all("missing/") == {}, "the copy is complete")
    finally:
        m.stop()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_accounts_begin_after_a_rolling_upgrade():
    old = released.executable()
    m = Site(notes_logins=True)
    for d in m.mupdate, m.a, m.b:
        d.executable = old
    m.start()
    try:
        frontend = m.add_frontend(executable=old)
        assert m.say(m.b, "CREATE user/fred").startswith("OK")
        for d in m.mupdate, m.a, m.b:
            d.stop()
            d.executable = ROOST
            d.start()
            wait_for(lambda: m.say(m.b, f"CREATE user/after-{d.name}").startswith("OK"), "the cluster works")
            wait_for(lambda: "frontend1" in m.run("status"), "the frontend is known")
        frontend.stop()
        wait_for(lambda: m.problems().get("versions_differ", {}).get("text", "").endswith("has run on frontend1"), "the status says why")
        assert connect(m).get("site/id") is None and connect(m).all("account/") == {}

        frontend.executable = ROOST
        frontend.start()
        assert "created" not in m.account("fred", server="backendb")
        m.account("after-mupdate")
        m.add_frontend(executable=old)
        wait_for(lambda: "ignored by an earlier release on frontend2" in m.problems()["versions_differ"]["text"], "the status warns")
    finally:
        m.stop()

"""Accounts follow their INBOXes and jobs, also when the directory or a server returns with old data."""
import contextlib
import itertools
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

import released
from etcd import At
from fixtures import directories_on_etcd, single_etcd  # noqa: F401
from local import delivery_code
from mupdate import Directory, Mupdate, state
from registry import connect, writes_blocked
from roost import ROOST, Murder, Raw, send_signal, status, wait_for, wait_for_level
from tools import roost, write_admin_config

SERVERS = {"backenda": ["backenda1"], "backendb": ["backendb1"]}
numbers = itertools.count()


def new_cluster(**options):
    m = Murder(users=["fred", "nina", "cyrus"], backends=SERVERS, **options)
    m.a, m.b = m.members.values()
    m.add_directory_status()
    return m


def say(site, member, command):
    with contextlib.closing(site.at("admin", member)) as c:
        return c.cmd(command)[1]


def create(site, name, member=None):
    assert say(site, member or site.a, f"CREATE user/{name}").startswith("OK")
    return account_of(site, name)


def account_of(site, name, **expected):
    def matching():
        found = connect(site).account(name)
        return found if found and found.items() >= {"state": "active", **expected}.items() else None
    return wait_for(matching, f"{name} has an account with {expected}")


def changes(site, account):
    return [c for c in connect(site).all("change/").values() if c.get("account") == account["id"]]


def jobs(site):
    return site.json("user", "jobs")["jobs"]


def missing(site):
    return [row["user"] for row in site.json("user", "missing")["missing"]]


def problems(site):
    return {p["kind"]: p for p in site.json("status")["health"]["problems"]}


def deliver(site, name, daemon=None):
    return delivery_code(daemon or site.frontends[0], name)


def save_directory(site):
    site.mupdate.stop()
    shutil.rmtree(site.dir + "/old", ignore_errors=True)
    shutil.copytree(site.dir + "/mupdate", site.dir + "/old")
    start_again(site, site.mupdate)


def replace_directory(site, is_old=False, meanwhile=lambda: None):
    site.mupdate.kill()
    shutil.rmtree(site.dir + "/mupdate")
    if is_old:
        shutil.copytree(site.dir + "/old", site.dir + "/mupdate")
    start_again(site, site.mupdate, meanwhile)


def start_again(site, daemon, meanwhile=lambda: None):
    """Until the running servers have reported their mailboxes."""
    before = len(site.mupdate.text())
    daemon.start()
    meanwhile()
    for d in site.members.values():
        if d.process and daemon in (d, site.mupdate):
            told = f"directory.server.told name=mupdate server={d.values['servername']}"
            wait_for(lambda told=told: told in site.mupdate.text()[before:], told)


@pytest.fixture(scope="module")
def shared_site():
    m = new_cluster(limits={"autocreate": "yes", "autocreate_post": "yes", "autocreate_users": "nina"}, partitions=["slow"])
    m.mupdate.values["servers"] += " cyrus"
    m.start()
    m.roost("mailbox", "give-up", "cyrus")
    m.add_frontend()
    wait_for_level(m)
    yield m
    m.stop()


@pytest.fixture
def site(shared_site):
    """The frontend reconnects some seconds after an earlier test has restarted the directory."""
    wait_for(lambda: [f for f in shared_site.json("status", status=None)["frontends"] if f["up"]], "the frontend is connected")
    return shared_site


def test_a_job_changes_the_account_and_the_log(site):
    first = create(site, "one")
    assert (first["server"], first["partition"], first["generation"]) == ("backenda", "default", 1) and first["created"]
    site.roost("user", "rename", "one", "uno")
    site.roost("user", "move", "uno", "backendb")
    site.roost("user", "move", "uno", "--partition", "slow")
    assert account_of(site, "uno", server="backendb", partition="slow", generation=3)["id"] == first["id"]
    r = connect(site)
    r.put(f"login/{first['id']}", {"hash": "x"})
    assert "login in the cluster: no longer works" in site.roost("user", "delete", "uno", "--purge")
    assert r.get(f"account/{first['id']}")["state"] == "deleted" and r.get(f"login/{first['id']}") is None
    assert [(c["kind"], c["mailbox"], c.get("source"), c.get("server")) for c in changes(site, first)] == [
        ("rename", "user.one", None, None), ("move", "user.uno", "backenda", "backendb"), ("move", "user.uno", "backendb", "backendb"),
        ("delete", "user.uno", None, None)]
    assert r.all("job/") == r.all("busy/") == {} and missing(site) == []
    assert create(site, "uno")["id"] != first["id"]


def test_names_of_accounts_and_aliases_are_taken(site):
    create(site, "two")
    r = connect(site)
    for name, fields in ("bare", {"state": "empty"}), ("soon", {"state": "new", "server": "elsewhere"}):
        r.put(f"account/{name}", {"name": name, "generation": 1, **fields})
        r.put(f"name/{name}", {"account": name})
    site.roost("alias", "add", "sales", "two")
    assert "bare exists already" in site.roost("user", "rename", "two", "bare", status=1)
    assert "sales is an alias" in site.roost("user", "rename", "two", "sales", status=1)
    assert "sales is an alias" in say(site, site.b, "CREATE user/sales")
    assert "the home of soon is elsewhere" in say(site, site.b, "CREATE user/soon")
    assert (deliver(site, "soon"), deliver(site, "bare")) == (451, 550)

    site.roost("user", "delete", "soon")
    site.roost("user", "rename", "bare", "clad")
    assert r.account("soon") is None and create(site, "clad", site.b)["id"] == "bare"


def test_one_of_two_operators_gets_the_name(site):
    ids = {name: create(site, name)["id"] for name in ("left", "right")}
    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda name: Mupdate(site, "admin").do("XUSER", f"user.{name}", "user.prize", "")[1][:2], ids))
    assert sorted(answers) == ["NO", "OK"]
    wait_for(lambda: not jobs(site), "the rename is done")
    winner, loser = sorted(ids, key=lambda name: answers[list(ids).index(name)], reverse=True)
    assert (account_of(site, "prize")["id"], account_of(site, loser)["id"]) == (ids[winner], ids[loser])


def test_a_second_operator_is_not_promised_a_purge(site):
    create(site, "doomed")
    site.b.stop()
    for _ in range(2):
        assert "backendb: is down" in site.roost("user", "delete", "doomed")
    assert "is being deleted" in site.roost("user", "delete", "doomed", "--purge", status=1)
    start_again(site, site.b)
    wait_for(lambda: not jobs(site), "the deletion is done")


def test_a_promised_job_survives_the_directory_and_runs_once(site):
    before = create(site, "three")
    site.b.stop()
    assert "backendb: is down" in site.roost("user", "rename", "three", "tres")
    save_directory(site)
    replace_directory(site)
    assert [(j["mailbox"], j["waits_for"]) for j in jobs(site)] == [("user.three", "backendb")]
    assert deliver(site, "tres") == 250
    start_again(site, site.b)
    wait_for(lambda: not jobs(site), "the rename is done")

    second = create(site, "three", site.b)
    log = len(site.b.text())
    replace_directory(site, is_old=True)
    assert jobs(site) == [] and "backend.user.changed" not in site.b.text()[log:]
    assert (account_of(site, "three")["id"], account_of(site, "tres")["id"]) == (second["id"], before["id"])
    assert deliver(site, "three") == 250 and len(changes(site, before)) == 1


def test_an_old_directory_revives_and_moves_nobody(site):
    create(site, "gone")
    mover = create(site, "mover")
    save_directory(site)
    site.roost("user", "delete", "gone")
    site.roost("user", "move", "mover", "backendb")
    replace_directory(site, is_old=True)
    wait_for(lambda: state(Mupdate(site, "admin"), "user.mover") == ("MAILBOX", "backendb!default"), "the directory is repaired")
    wait_for(lambda: missing(site) == [], "nobody is missing")
    assert account_of(site, "mover", server="backendb", generation=2)["id"] == mover["id"]
    assert connect(site).account("gone") is None


def test_undelete_does_not_follow_an_old_record(site):
    create(site, "nomad", site.b)
    assert say(site, site.b, "CREATE user/nomad/Work").startswith("OK")
    save_directory(site)
    site.roost("user", "move", "nomad", "backenda")
    site.roost("user", "delete", "nomad")
    site.b.stop()
    replace_directory(site, is_old=True)
    assert "backendb has not reported its mailboxes" in site.roost("undelete", "user.nomad", status=1)
    start_again(site, site.b)
    site.roost("mailbox", "give-up", "cyrus")
    site.roost("undelete", "user.nomad")
    assert state(Mupdate(site, "admin"), "user.nomad.Work") == ("MAILBOX", "backenda!default")
    wait_for(lambda: deliver(site, "nomad") == 250, "the user gets mail")


def test_undelete_does_not_settle_for_an_earlier_user(site):
    for member in site.b, site.a:
        last = create(site, "twice", member)
        site.roost("user", "delete", "twice")
    site.a.stop()
    assert "the last one was on backenda" in site.roost("undelete", "user.twice", status=1)
    start_again(site, site.a)
    site.roost("undelete", "user.twice")
    assert account_of(site, "twice")["id"] == last["id"]


def test_a_finished_move_is_not_repeated(site):
    walker = create(site, "walker")
    send_signal(site.b.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site, "admin").ok("XUSER", "user.walker", "user.walker", "move=backendb")
        shutil.rmtree(site.dir + "/old", ignore_errors=True)
        shutil.copytree(site.dir + "/mupdate", site.dir + "/old")
        assert "is being moved to backendb" in site.roost("user", "rename", "walker", "runner", status=1)
    finally:
        send_signal(site.b.process.pid, signal.SIGCONT)
    wait_for(lambda: not jobs(site), "the move is done")
    site.roost("user", "move", "walker", "backenda")
    log = len(site.mupdate.text())
    replace_directory(site, is_old=True)
    assert "directory.job.dropped" in site.mupdate.text()[log:] and jobs(site) == []
    assert account_of(site, "walker", server="backenda", generation=3)["id"] == walker["id"]
    assert [c["server"] for c in changes(site, walker)] == ["backendb", "backenda"]
    wait_for(lambda: deliver(site, "walker") == 250, "the user gets mail")


@pytest.mark.parametrize("name,is_old", [("lostmover", False), ("oldmover", True)])
def test_a_move_whose_commit_never_reached_the_registry_is_completed(site, name, is_old):
    """The old copy of the directory has the user at the target, from an earlier stay. So has the frontend's registry, which is compared first."""
    def frontend_connects_first():
        site.frontends[0].start()
        connect(site)
        for server in SERVERS if is_old else ():  # only they have the move
            site.roost("server", "trust", server)
        send_signal(site.b.process.pid, signal.SIGCONT)
        wait_for(lambda: "driver.mailboxes.compared" in site.b.text()[log:], "the target has joined")
        send_signal(site.a.process.pid, signal.SIGCONT)

    account = create(site, name, site.b)
    site.frontends[0].stop()
    save_directory(site)
    site.roost("user", "move", name, "backenda")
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
            replace_directory(site, is_old, frontend_connects_first)
    finally:
        for member in site.a, site.b:
            send_signal(member.process.pid, signal.SIGCONT)
    site.roost("mailbox", "give-up", "cyrus")
    assert account_of(site, name, server="backendb", generation=3)["id"] == account["id"]
    wait_for(lambda: jobs(site) == [] and deliver(site, name) == 250, "the user gets mail")
    assert missing(site) == [] and "driver.move.told_again" in site.b.text()[log:]


def test_a_frozen_user_stays_at_home_after_the_directory_is_replaced(site):
    """The old copy has the user at the target. The directory cannot write the commit."""
    account = create(site, "frozen", site.b)
    save_directory(site)
    site.roost("user", "move", "frozen", "backenda")
    log = len(site.a.text())
    send_signal(site.b.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site, "admin").ok("XUSER", "user.frozen", "user.frozen", "move=backendb")
        with writes_blocked(site.dir + "/mupdate/directory"):
            send_signal(site.b.process.pid, signal.SIGCONT)
            wait_for(lambda: "backend.move.frozen" in site.a.text()[log:], "the source has frozen")
            replace_directory(site, is_old=True)
    finally:
        send_signal(site.b.process.pid, signal.SIGCONT)
    site.roost("mailbox", "give-up", "cyrus")
    wait_for(lambda: jobs(site) == [] and deliver(site, "frozen") == 250, "the user gets mail")
    assert "backend.move.left" not in site.a.text()[log:]
    assert account_of(site, "frozen", server="backenda", generation=2)["id"] == account["id"]


def test_a_backend_defers_mail_that_an_old_record_has_sent_to_it(site):
    create(site, "astray", site.b)
    wait_for(lambda: deliver(site, "astray", site.a) == 451, "the other server knows the account")
    assert deliver(site, "nobody", site.a) == 550


def test_the_home_wins_after_the_directory_is_lost(site):
    create(site, "homed", site.b)
    site.b.stop()
    replace_directory(site)
    assert "the home of homed is backendb" in Mupdate(site, "cyrus").do("ACTIVATE", "user.homed", "cyrus!default", "")[1]
    assert "the home of homed is backendb" in say(site, site.a, "CREATE user/homed")
    start_again(site, site.b)
    site.roost("mailbox", "give-up", "cyrus")
    wait_for(lambda: deliver(site, "homed") == 250, "the home has the user")


def test_a_job_waits_for_the_home_after_the_directory_is_lost(site):
    account = create(site, "early", site.b)
    site.b.stop()
    replace_directory(site)
    assert "have not reported their mailboxes: " in site.roost("user", "list")
    assert "backendb has not reported" in site.roost("user", "rename", "early", "late", status=1)
    start_again(site, site.b)
    site.roost("mailbox", "give-up", "cyrus")
    site.roost("user", "rename", "early", "late")
    assert account_of(site, "late")["id"] == account["id"] and connect(site).account("early") is None


def test_a_stray_record_does_not_keep_a_job_open(site):
    create(site, "haunted")
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.haunted.Ghost", "backenda!default", "")
    admin.ok("XUSER", "user.haunted", "", "")
    wait_for(lambda: jobs(site) == [], "the job has ended")
    assert not admin.ok("FIND", "user.haunted.Ghost")


def test_a_stray_record_does_not_outlast_a_move(site):
    create(site, "spooked")
    assert say(site, site.a, "CREATE user/spooked/Real").startswith("OK")
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.spooked.Ghost", "backenda!default", "")
    site.roost("user", "move", "spooked", "backendb")
    wait_for(lambda: state(admin, "user.spooked.Ghost") is None, "the target removes the record")
    assert state(admin, "user.spooked.Real") == ("MAILBOX", "backendb!default")


def test_a_stray_record_only_delays_a_new_user(site):
    admin = Mupdate(site, "admin")
    admin.ok("ACTIVATE", "user.patient.Sent", "backenda!default", "")
    with ThreadPoolExecutor() as pool:
        created = pool.submit(site.roost, "user", "create", "patient", "backendb", "--no-password")
        account_of(site, "patient", state="new")
        assert deliver(site, "patient") == 451
        admin.ok("DELETE", "user.patient.Sent")
        assert "INBOX created" in created.result()


def test_an_old_record_lets_no_other_server_create_the_inbox(site):
    account = create(site, "stale")
    save_directory(site)
    site.roost("user", "move", "stale", "backendb")
    wait_for(lambda: status(site.frontends[0])["registry"]["records"] == connect(site).count(), "the frontend, which remains, has the move")
    site.a.stop()
    site.b.stop()
    replace_directory(site, is_old=True)
    assert "the home of stale is backendb" in connect(site).do("RESERVE", "user.stale", "backenda!default")[1]
    log = len(site.mupdate.text())
    start_again(site, site.b)
    Mupdate(site, "admin").ok("DELETE", "user.stale")
    wait_for(lambda: state(connect(site), "user.stale") == ("MAILBOX", "backendb!default"), "the home has the record")
    start_again(site, site.a)
    assert account_of(site, "stale", server="backendb")["id"] == account["id"]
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
    first = account_of(site, "a.b@example.org", server="cyrus")
    cyrus(("DELETE", "example.org!user.a^b"), *made("user.renamed"))
    assert account_of(site, "renamed")["id"] == first["id"]
    cyrus(("DELETE", "user.renamed"), *made("DELETED.user.renamed.5F000000"))
    cyrus(*made("user.renamed"))
    second = wait_for(lambda: (a := account_of(site, "renamed"))["id"] != first["id"] and a, "the name has a new account")
    assert connect(site).get(f"account/{first['id']}")["state"] == "deleted"

    cyrus(("DEACTIVATE", "user.renamed", "cyrus!default"))
    Mupdate(site, "admin").ok("ACTIVATE", "user.renamed", "cyrus2!default", "")
    assert account_of(site, "renamed", server="cyrus2", generation=2)["id"] == second["id"]
    assert missing(site) == []


def test_mail_for_a_lost_inbox_waits(site):
    site.a.stop()
    shutil.copytree(site.dir + "/backenda1/mail", site.dir + "/saved/mail")
    shutil.copytree(site.dir + "/backenda1/slow", site.dir + "/saved/slow")
    start_again(site, site.a)
    lost = {name: create(site, name)["id"] for name in ("nina", "olga", "pia")}
    site.a.stop()
    for partition in "mail", "slow":
        shutil.rmtree(f"{site.dir}/backenda1/{partition}")
        shutil.copytree(f"{site.dir}/saved/{partition}", f"{site.dir}/backenda1/{partition}")
    roost("replace", "--yes", site.a)
    start_again(site, site.a)
    wait_for(lambda: sorted(missing(site)) == list(lost), "they are missing")
    problem = problems(site)["accounts_missing"]
    assert "3 users have no INBOX" in problem["text"] and "olga" in problem["text"] and "roost user missing" in problem["advice"]
    Raw(site.a.imap).login("nina").close()
    wait_for(lambda: deliver(site, "nina") == 451, "the frontend defers")
    assert deliver(site, "nina", site.a) == 451 and "nina" in missing(site)

    assert "the INBOX is lost" in site.roost("user", "create", "nina", "--no-password", status=1)
    assert "backendc is not a running" in site.roost("user", "recreate", "nina", "--server", "backendc", status=1)
    assert create(site, "olga", site.b)["id"] == account_of(site, "olga", server="backendb")["id"] == lost["olga"]
    assert "olga is not missing" in site.roost("user", "recreate", "olga", status=1)
    site.roost("user", "delete", "pia")
    site.roost("user", "recreate", "nina")
    assert account_of(site, "nina")["id"] == lost["nina"]
    wait_for(lambda: [deliver(site, name) for name in lost] == [250, 250, 550], "the frontend knows")
    assert "accounts_missing" not in problems(site)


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
    m = new_cluster()
    m.mupdate.values["members-cyrus"] = "cyrus1=127.0.0.1:1"
    m.start()
    try:
        m.roost("mailbox", "give-up", "cyrus")
        first = create(m, "name0")
        others = Mupdate(m, "admin")  # their checks are ahead in the queue
        others.send("".join(f'a ACTIVATE "user.other{n}" "cyrus!default" ""\r\n' for n in range(3000)).encode())
        assert all(others.record().startswith("a OK") for _ in range(3000))
        for n in range(3):
            assert say(m, m.a, f"RENAME user/name{n} user/name{n + 1}").startswith("OK")
        assert account_of(m, "name3")["id"] == first["id"] and changes(m, first) == []
        assert say(m, m.a, "DELETE user/name3").startswith("OK")
        assert say(m, m.a, "CREATE user/name3").startswith("OK")
        wait_for(lambda: account_of(m, "name3")["id"] != first["id"] and missing(m) == [], "the new INBOX has an account of its own")
    finally:
        m.stop()


@pytest.mark.real_time
def test_mupdate_servers_on_etcd_share_the_work(directories_on_etcd):  # noqa: F811
    m = new_cluster(site=False)
    m.a.values["mupdate_port"], m.b.values["mupdate_port"] = ports = directories_on_etcd.ports
    m.mupdate_port = ports[0]
    write_admin_config(m.config, ports[1])
    m.a.start()
    m.b.start()
    try:
        wait_for_level(m)
        wait_for(lambda: connect(m).get("site/id"), "the cluster keeps accounts")
        first = create(m, "fred", m.b)
        m.roost("user", "move", "fred", "backenda")
        m.roost("user", "rename", "fred", "frederick")
        assert account_of(m, "frederick", server="backenda", generation=2)["id"] == first["id"]
        assert [c["kind"] for c in changes(m, first)] == ["move", "rename"]
        for port in ports:
            r = connect(At(port))
            wait_for(lambda r=r: len(r.all("account/")) == 1 and r.all("job/") == r.all("missing/") == {}, "the copy is complete")
    finally:
        m.stop()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_accounts_begin_after_a_rolling_upgrade():
    old = released.executable()
    m = new_cluster(notes_logins=True)
    for d in m.mupdate, m.a, m.b:
        d.executable = old
    m.start()
    try:
        frontend = m.add_frontend(executable=old)
        assert say(m, m.b, "CREATE user/fred").startswith("OK")
        for d in m.mupdate, m.a, m.b:
            d.stop()
            d.executable = ROOST
            d.start()
            wait_for(lambda: say(m, m.b, f"CREATE user/after-{d.name}").startswith("OK"), "the cluster works")
            wait_for(lambda: "frontend1" in m.roost("status"), "the frontend is known")
        frontend.stop()
        wait_for(lambda: problems(m).get("versions_differ", {}).get("text", "").endswith("has run on frontend1"), "the status says why")
        assert connect(m).get("site/id") is None and connect(m).all("account/") == {}

        frontend.executable = ROOST
        frontend.start()
        assert "created" not in account_of(m, "fred", server="backendb")
        account_of(m, "after-mupdate")
        m.add_frontend(executable=old)
        wait_for(lambda: "ignored by an earlier release on frontend2" in problems(m)["versions_differ"]["text"], "the status warns")
    finally:
        m.stop()

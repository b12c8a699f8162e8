"""Each job of the runner (runner.h) has its update refused, appears in the status, and writes its record once the directory accepts it.

A case is named after its job. It prepares the site and yields. Then, while updates are refused, it gives the job something to do, and
yields the subject of the expected problem and a condition for the record. All cases share one cluster and one outage.
A backend's background jobs have their cases in test_background_jobs.py."""
import contextlib
import os
import re
import signal
import socket
from pathlib import Path

import pytest

import registry
import schedule
from addresses import exchange, netstring
from api import Api
from certificates import certificate
from ldap_peer import LdapPeer, ber, done
from policy import Submission
from relay import Relay
from roost import LOGIN_SECRET, PASSWORD, ROOT, Murder, Raw, free_port, reload, status, wait_for

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
COUNTING = {"login_trusted_networks": "127.0.0.1", "allowplaintext": "yes"}  # for the address of log_in()
MX = "mail.example.org"
PATIENCE_S = 120
FRONTEND, LOGIN, MASTER = "frontend1", "frontend1/login", "backenda"
CASES = {}


class RefusedUpdates(Relay):
    """Leads to the directory. While it REFUSES, updates lose their separators, so the directory rejects them."""
    refuses = False

    def passed(self, data):
        return data.replace(b"\t", b" ") if self.refuses and b" XREGPUT " in data else data


def case(function):
    CASES[function.__name__.replace("_", "-")] = function
    return function


def log_in(m, daemon, user, password=PASSWORD):
    """The connection, which the cluster closes, or None."""
    c = Raw(daemon.imap, source="127.0.0.2")
    m.companions.append(c)
    return c if c.cmd(f"LOGIN {user} {password}")[1].startswith("OK") else None


def start_site(m, folder):
    """The daemons reach the directory through m.relay, but the test and its commands do not. LDAP has the users in m.ldap_users."""
    def search(base, query, attribute):
        def entry(user):
            pairs = (ber(0x30, ber(4, name), ber(0x31, ber(4, user))) for name in ("uid", "entryUUID"))
            return ber(0x64, ber(4, f"uid={user},{base}"), ber(0x30, *pairs))
        return [*(entry(user) for user in list(m.ldap_users) if user.encode() in query), done()]

    m.relay, m.ldap, m.ldap_users, m.socketmap = RefusedUpdates(m.mupdate_port), LdapPeer(search), set(), free_port()
    m.companions.append(m.relay)
    (folder / "key").write_text(os.urandom(32).hex() + "\n")
    m.first.values.update(mupdate_port=m.relay.port, backup_url=folder / "backups", archive_key_file=folder / "key", backup_interval_s=0)
    with open(m.config, "a") as f:
        f.writelines(f"{key}: {value}\n" for key, value in NAMING.items())
    m.start()
    cert, key = certificate(folder, names=f"DNS:{MX}", days=90)
    m.front = m.add_frontend({
        **NAMING, "mupdate_port": m.relay.port, "jmap": "no", "tls_server_cert": cert, "tls_server_key": key, "public_name": MX,
        **COUNTING, "account_source": "ldap", "ldap_uri": m.ldap.url, "ldap_base": "dc=example", "account_cache_s": 10,
        "spam_filter_socket": f"{m.dir}/filter", "socketmap_listen": f"127.0.0.1:{m.socketmap}", "policy_listen": f"127.0.0.1:{free_port()}",
        "dovecot_auth_listen": f"127.0.0.1:{free_port()}"}, web=True)
    m.registry = registry.connect(m)
    m.companions.append(m.registry)


def new_account(m, name):
    m.create_account(name)
    return m.registry.account(name)["id"]


def new_ldap_account(m, name):
    """The user also has a session."""
    m.ldap_users.add(name)
    assert log_in(m, m.front, name)
    return m.registry.account(name)["id"]


@case
def crashes(m):
    yield
    m.first.kill(signal.SIGSEGV)
    m.first.start()
    m.wait_until_ready()
    yield MASTER, lambda: m.registry.get("site/crashes")


@case
def naming(m):
    yield
    reload(m.first, strict_accounts="yes")
    yield MASTER, lambda: m.registry.get("naming/backenda/backenda1").get("strict")


@case
def forgetting(m):
    yield
    m.registry.put("forgetting/round", {"id": "asked", "proposal": 1})
    yield FRONTEND, lambda: (m.registry.get("forgetting/by//frontend1") or {}).get("round") == m.registry.get("forgetting/round")["id"]


@case
def audit_events(m):
    yield
    assert not log_in(m, m.front, "admin", "wrong")
    yield LOGIN, lambda: m.registry.all("audit/f")


@case
def backup_agent(m):
    yield
    reload(m.first, backup_interval_s=86400)
    yield MASTER, lambda: m.registry.get("backup//run/backenda")


@case
def lesson_token(m):
    yield
    m.registry.put("site/spam-filters", None)
    yield FRONTEND, lambda: FRONTEND in (m.registry.get("site/spam-filters") or {})


@case
def guess_counts(m):
    yield
    assert not any(log_in(m, m.front, "stranger", f"guess{n}") for n in range(3))
    yield LOGIN, lambda: m.registry.all("guesses/")


@case
def known_addresses(m):
    account = new_account(m, "traveller")
    yield
    assert log_in(m, m.front, "traveller")
    yield LOGIN, lambda: m.registry.get(f"known/{account}")


@case
def sent_counts(m):
    account = new_account(m, "sender")
    m.roost("user", "limit", "sender", 100)
    yield
    assert Submission(m.front, "sender").send(2) == "sent"
    yield FRONTEND, lambda: m.registry.get(f"sent/{account}")


@case
def recheck_requests(m):
    account = new_ldap_account(m, "visitor")
    yield
    Api(f"127.0.0.1:{m.front.http}").log_in("visitor", PASSWORD)
    yield LOGIN, lambda: m.registry.get(f"recheck/{account}")


@case
def source_recheck(m):
    new_ldap_account(m, "leaver")
    yield
    m.ldap_users.remove("leaver")
    yield FRONTEND, lambda: m.registry.account("leaver").get("source_gone")


@case
def account_placer(m):
    yield
    account = "1" * 32
    m.registry.put("name/newcomer", {"account": account})
    m.registry.put(f"account/{account}", {"name": "newcomer", "state": "new"})
    yield LOGIN, lambda: m.registry.get(f"account/{account}")["state"] == "active"


@case
def mx_record(m):
    yield
    reload(m.front, mx_hosts=MX)
    yield FRONTEND, lambda: m.registry.get("mx/frontend1")


@case
def srs_key(m):
    yield
    with socket.create_connection(("127.0.0.1", m.socketmap), timeout=30) as s:
        assert exchange(s, netstring("srs someone@example.net"))[0].startswith("TEMP")
    yield FRONTEND, lambda: m.registry.get("site/srs")


@case
def vapid_key(m):
    yield
    reload(m.front, jmap="yes")
    yield LOGIN, lambda: m.registry.get("site/vapid")


@case
def sealing(m):
    yield
    reload(m.front, login_secret=LOGIN_SECRET)
    m.registry.put("site/sealing", {"since": 1})
    yield LOGIN, lambda: m.registry.get("site/login_keys")


def delayed_jobs(m):
    """Pairs of a subject and a job."""
    problems = m.json("status", status=None)["health"]["problems"]
    return {(p["subject"], job) for p in problems if p["kind"] == "background_delayed" for job in re.findall(r"[:,] ([\w-]+) \(", p["text"])}


def test_every_job_has_a_case():
    definitions = [body for path in Path(ROOT, "src").rglob("*.c") for body in re.findall(r"struct runner_job \w+ =\s*\{(.*?)\};", path.read_text(), re.S)]
    without_updates = ["settings"]
    assert sorted(re.search(r'\.name = "(.*?)"', body)[1] for body in definitions) == sorted([*CASES, "directory-accounts", *without_updates])


def test_a_refused_update_is_reported_and_repeated(tmp_path):
    m = Murder(users=[], limits=NAMING, loops=1, rules={"strict_accounts": None, "restrict_backends": None})  # two cases turn them on
    with contextlib.ExitStack() as stack:
        stack.callback(m.stop)
        start_site(m, tmp_path)
        stack.callback(m.ldap.stop)
        cases = {job: steps(m) for job, steps in CASES.items()}
        for steps in cases.values():
            next(steps)
        m.relay.refuses = True
        expected = {job: next(steps) for job, steps in cases.items()}
        assert not delayed_jobs(m), "a short failure is no problem"
        for job, (subject, has_record) in expected.items():
            wait_for(lambda: (subject, job) in delayed_jobs(m), f"the status names {job} at {subject}", PATIENCE_S, pause=10)
            assert not has_record(), job
        m.relay.refuses = False
        for job, (_, has_record) in expected.items():
            wait_for(has_record, f"{job} writes its record", PATIENCE_S)
        wait_for(lambda: not delayed_jobs(m), "the warnings end", PATIENCE_S, pause=2)
        assert len(re.findall(r" warning role\.background\.delayed .*job=srs-key ", m.front.text())) == 1


@pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects this fault")
def test_the_directory_reports_and_repeats_its_own_updates():
    """They pass no relay, so its disk refuses them."""
    m = Murder(loops=1)
    m.add_directory_status()
    with m, contextlib.closing(registry.connect(m)) as r:
        m.expect_event("registry.copy.failed")
        wait_for(lambda: r.get("site/id"), "the site keeps accounts")
        with schedule.faults("broken,mupdate:*/registry*,ENOSPC"):
            m.create_user("fred")
            wait_for(lambda: "directory-accounts" in {job for _, job in delayed_jobs(m)}, "the status names the job", PATIENCE_S, pause=10)
            assert not r.account("fred")
        wait_for(lambda: r.account("fred"), "the INBOX gets its account", PATIENCE_S)
        wait_for(lambda: not delayed_jobs(m), "the warning ends", PATIENCE_S, pause=2)


def test_an_outage_of_the_directory_delays_jobs_without_a_warning():
    with Murder(users=[], loops=1) as m:
        front = m.add_frontend(COUNTING)
        m.create_account("ann")
        m.mupdate.stop()
        assert log_in(m, front, "ann")
        wait_for(lambda: status(front)["registry"].get("outdated_s", 0) > 70, "the outage has lasted", PATIENCE_S, pause=10)
        assert "background.delayed" not in front.all_logs()
        m.mupdate.start()
        with contextlib.closing(registry.connect(m)) as r:
            wait_for(lambda: r.all("known/"), "the address is stored without another login")


@pytest.mark.older_layout
def test_guesses_are_shared_without_an_admin_port():
    with Murder(loops=1) as m, contextlib.closing(registry.connect(m)) as r:
        front = m.add_frontend(COUNTING)
        m.create_account("ann")
        front.stop()
        del front.values["admin_listen"]
        wait_for(front.start().has_started, "the frontend has started")
        assert log_in(m, front, "ann")
        assert not any(log_in(m, front, "stranger", f"guess{n}") for n in range(3))
        wait_for(lambda: r.all("guesses/"), "the counts are in the registry")

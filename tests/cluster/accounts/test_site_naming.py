"""The naming rules are the site's: commands inherit them, and a daemon that disagrees bounces nothing."""
import contextlib
import socket
import subprocess

import pytest

from addresses import AliasSite
from lmtp_commands import deliver, say
from roost import PASSWORD, ROOST, Raw, http, wait_for
from site_cluster import Site
from tools import run_on, write_admin_config

RULES = {"virtdomains": "userid", "defaultdomain": "example.org"}
NO_NAMING = dict.fromkeys(RULES)
LENIENT = {**NO_NAMING, "strict_accounts": None}  # it admits names that the rules will orphan


@pytest.fixture(scope="module")
def site():
    m = Site((), RULES, NO_NAMING)
    m.start()
    m.add_frontend({**RULES, "virtdomains": "yes", "altnamespace": "no"})
    m.run("domain", "create", "example.com")
    m.place("uma@example.com", "backenda")
    m.place("uma", "backenda")
    wait_for(lambda: m.record("site/id") and m.record("site/naming"), "the site has rules")
    yield m
    m.stop()


def reply(daemon, address):
    c = Raw(daemon.lmtp)
    c.reply()
    say(c, "LHLO test")
    return deliver(c, [address], b"Subject: x\r\n\r\nx\r\n")[0][0]


def disagrees(daemon):
    status, page = http(f"127.0.0.1:{daemon.admin}", "/status.json")
    return "site_naming" in page if status == 200 else None


def restart(daemon, **values):
    daemon.stop()
    daemon.values.update(values)
    daemon.start()
    wait_for(daemon.has_started, "it has started")


def test_commands_inherit_the_rules(site):
    site.run("folder", "create", "--user", "uma@example.com", "Work")
    assert "example.com!user.uma.Work" in site.run("mailbox", "list")


def test_a_silent_directory_is_waited_for_once(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        write_admin_config(str(tmp_path / "admin.conf"), silent.getsockname()[1])
        done = subprocess.run([ROOST, "mailbox", "list", "-C", tmp_path / "admin.conf"], capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 1 and "cannot query the mupdate server" in done.stderr
        silent.setblocking(False)
        for _ in "the probe", "the session":
            silent.accept()[0].close()
        with pytest.raises(BlockingIOError):
            silent.accept()


def test_a_frontend_that_disagrees_defers(site):
    other = site.add_frontend()
    wait_for(lambda: disagrees(other) and "role.naming.differs" in other.all_logs(), "the frontend reports it")
    assert [reply(other, to) for to in ("uma@example.com", "nobody@example.org", "uma@example.org")] == [451, 451, 250]
    assert [reply(site.frontends[0], to) for to in ("uma@example.com", "nobody@example.org")] == [250, 550]
    report = " ".join(run_on(site.frontends[0], "status", status=None).split())
    assert "naming rules of frontend2 differ" in report and "defaultdomain: example.org -> (none)" in report
    other.stop()


def test_the_site_adopts_rules_when_all_agree(site):
    retired = site.frontends[1] if len(site.frontends) > 1 else site.add_frontend()
    wait_for(lambda: site.record("naming//frontend2"), "the frontend has published its rules")
    retired.stop()
    daemons = [*site.members.values(), site.frontends[0]]
    for daemon in daemons:
        restart(daemon, defaultdomain="example.net")
    wait_for(lambda: all("role.naming.differs" in d.all_logs() for d in daemons), "the stopped frontend still counts")
    site.run("config", "confirm", "--yes")
    assert site.record("site/naming")["defaultdomain"] == "example.org"
    site.run("frontend", "forget", "frontend2")
    wait_for(lambda: site.record("site/naming")["defaultdomain"] == "example.net", "the site adopts the rules")
    wait_for(lambda: all(disagrees(d) is False for d in daemons), "all agree")


def change_rules(m, **rules):
    for daemon in m.first, m.front:
        restart(daemon, **rules)
    for name in "backenda/backenda1", "/frontend1":
        wait_for(lambda: rules.items() <= m.registry.get(f"naming/{name}").items(), "the daemon has published its rules")


def wait_for_adoption(m):
    wait_for(lambda: disagrees(m.first) is False and disagrees(m.front) is False, "the site has the daemons' rules")


@pytest.fixture
def small_site():
    with contextlib.ExitStack() as stack:
        def start(rules, user):
            m = AliasSite((), limits=rules, loops=1, rules=LENIENT)
            stack.callback(m.stop)
            return m.open({user: "backenda"}, **rules)
        yield start


def test_a_typing_error_on_all_hosts_bounces_nothing(small_site):
    m = small_site(RULES, "uma")
    restart(m.first, defaultdomain="example.net")
    wait_for(lambda: "confirmed;" in m.roost("config", "confirm", "--yes"), "other rules are confirmed")
    change_rules(m, defaultdomain="exmaple.org")
    assert "defaultdomain: example.org -> exmaple.org; this orphans accounts such as uma" in m.roost("config", "confirm", status=1)
    wait_for(lambda: "roost config confirm" in " ".join(run_on(m.front, "status", status=None).split()), "the status names the trouble")
    assert m.codes("uma@example.org") == [451]
    with contextlib.closing(m.raw(m.front.imap)) as c:
        assert c.cmd(f"LOGIN uma@example.org {PASSWORD}")[1].startswith("NO [UNAVAILABLE]")
    for table, key in ("domains", "example.org"), *((table, "uma@example.org") for table in ("recipients", "aliases", "senders", "srs")):
        assert m.ask(table, key).startswith("TEMP "), table
    assert m.ask("domains", "elsewhere.test") == "NOTFOUND"
    change_rules(m, **RULES)
    assert m.codes("uma@example.org", "nobody@example.org") == [250, 550]
    assert "no daemon" in m.roost("config", "confirm")


@pytest.mark.parametrize("old, user, new, orphans", [
    ({}, "uma", RULES, False), ({}, "uma", {"virtdomains": "userid"}, True),
    (RULES, "uma.k", {"unixhierarchysep": "no", "username_tolower": "no"}, False),
    ({"username_tolower": "no"}, "Uma", {"username_tolower": "yes"}, False),
    (RULES, "uma@example.com", {"defaultdomain": "example.net"}, False), (RULES, "uma@example.com", {"defaultdomain": "example.com"}, True),
    (RULES, "uma@example.com", {"virtdomains": "off"}, True)])
def test_only_rules_that_orphan_an_account_need_a_confirmation(small_site, old, user, new, orphans):
    m = small_site(old, user)
    address = user if "@" in user else f"{user}@example.org"
    change_rules(m, **new)
    if orphans:
        assert m.codes(address) == [451]
        assert f"such as {user}" in m.roost("config", "confirm", "--yes")
    wait_for_adoption(m)
    assert m.codes(address) == [550 if orphans else 250]


def test_users_from_before_virtdomains_move_into_their_domains():
    m = Site((), rules=LENIENT)
    m.start()
    try:
        m.add_frontend()
        wait_for(lambda: m.record("site/id") and m.record("site/naming"), "the site has rules")
        for user in "early@example.com", "early@example.org", "gone@example.com":
            m.run("user", "create", user, "--no-password")
        account = m.json("user", "show", "early@example.com")["id"]
        m.run("quota", "set", "early@example.com", "1G")
        for daemon in *m.members.values(), m.frontends[0]:
            restart(daemon, **RULES)
        wait_for(lambda: "confirmed;" in m.run("config", "confirm", "--yes"), "the rules are confirmed")
        wait_for(lambda: m.record("site/naming")["defaultdomain"] == "example.org", "the site adopts the rules")
        hint = "roost user rename early@example.com early@example.com"
        assert hint in m.run("user", "list") and hint in m.run("user", "show", "early@example.com", status=1)
        assert hint in m.run("user", "create", "early@example.com", "--no-password", status=1)
        wait_for(lambda: m.run("quota", "list", status=None).count("not listed") == 3, "the list names all three")

        m.run("user", "delete", "gone@example.com")
        for user in "early@example.com", "early@example.org":
            m.run("user", "rename", user, user)
            wait_for(lambda: reply(m.frontends[0], user) == 250, "mail arrives")
        assert {(u["name"], u["mailboxes"]) for u in m.json("user", "list")["users"]} == {("early@example.com", 6), ("early", 6)}
        assert m.json("user", "show", "early@example.com")["id"] == account and "1G" in m.run("quota", "list")
        assert "early@example.com " in m.run("acl", "show", "user/early/Sent@example.com")
    finally:
        m.stop()

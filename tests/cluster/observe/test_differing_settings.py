"""The status names the keys on which daemons must agree and do not, and frontends that disagree about users bounce nothing."""
import contextlib
import json
import re
from pathlib import Path
from unittest import mock

import pytest

import host_records
import registry
import released
from local import delivery_code
from policy import ask_policy
from probed_mta import look_up
from project import read
from roost import ROOST, Murder, free_port, reload, roost, status, wait_for
from site_rules import read_keys, rules_of
from slapd import HAS_SLAPD, Slapd, person
from watched import get

NAMES = {"virtdomains": "userid", "defaultdomain": "example.org"}
GRACE_S = 20
SECRETS = {"ldap_password": "tulip", "webhook_url": "http://127.0.0.1:9/hooks/tulip", "oauth_sso_client_secret": "tulip"}


def differences(daemon):
    report = json.loads(get(daemon, "/health.json")[1])
    return {p["subject"]: p for p in report["problems"] if p["kind"] == "settings_differ"}


def wait_for_grace(*daemons):
    pages = [lambda d=d: status(d) for d in daemons] + [lambda d=d: status(d)["login_process"] for d in daemons if len(d.daemons()) > 1]
    wait_for(lambda: all(page()["settings"]["age_s"] >= GRACE_S for page in pages), "the settings are no longer new", 60)


def test_differences_are_named_and_spellings_are_not():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, loops=1)
    a1, a2, b1 = m.members.values()
    for member, script, groups in (a1, "keep;", "staff: fred"), (a2, "keep;", "staff: fred"), (b1, "keep;", "staff: bob"):
        for key, content in ("sieve_before", script), ("groups_file", groups):
            member.values[key] = f"{m.dir}/{member.name}.{key}"
            Path(member.values[key]).write_text(content + "\n")
    a1.values.update(user_forwarding="no", expunge_delay="1d", sieve_maxscriptsize=32, quota_warnings="95, 80", lmtp_strict_quota="yes", trash_expire="30d",
                     max_user_metadata="64M", mailbox_cache="1M", **{"xlist-sent": "Out"})
    a2.values.update(sieve_vacation_min_response="72h", lmtp_strict_quota="on", dav_imip="Invitations", trash_expire=2592000, max_user_metadata=67108864)
    b1.values.update(min_copies=1, sync_mode="async", lmtp_strict_quota=1, differing_keys="trash_expire", max_user_metadata="64MiB")
    with m:
        one = m.add_frontend({"maxmessagesize": "100M", "loops": 1, **SECRETS, "webhook_events": "QuotaExceed"})
        two = m.add_frontend({"loops": 1, "ldap_password": "rose", "webhook_url": "http://127.0.0.1:9/hooks/rose", "webhook_events": "QuotaExceed"})
        assert not any(subject.startswith("frontends/") or subject == "maxmessagesize" for subject in differences(one)), "a change gets some time"
        wait_for_grace(a1, a2, b1, one, two)
        found = differences(one)
        assert {subject: p["text"] for subject, p in found.items()} == {
            "backends/user_forwarding": "user_forwarding differs between the backends: no on backenda1; yes (the default) on backenda2, backendb1",
            "backends/xlist-sent": "xlist-sent differs between the backends: one value on backenda1; not set on backenda2, backendb1",
            "groups_file": "groups_file differs between the daemons: one content on backenda1, backenda2; another content on backendb1; "
                           "not set on frontend1, frontend2",
            "backenda/expunge_delay": "expunge_delay differs between the members of backenda: 86400 on backenda1; 604800 (the default) on backenda2",
            "frontends/oauth_sso_client_secret": "oauth_sso_client_secret differs between the frontends: set on frontend1; not set on frontend2",
            "maxmessagesize": "maxmessagesize differs between the daemons: 50000000 on backenda1, backenda2, backendb1, frontend2; 104857600 on frontend1"}
        assert "and restart them" in found["backenda/expunge_delay"]["advice"]
        assert "user_forwarding differs" in m.roost("status", "--check", check=False)

        # Two different secrets look alike, so a page is of no use for guessing.
        pages = [{**status(f)["settings"]["values"], **status(f)["login_process"]["settings"]["values"]} for f in (one, two)]
        assert {page[key] for page in pages for key in ("ldap_password", "webhook_url")} == {"set"}
        assert len(json.dumps(status(a1)["settings"])) < 1500

        assert re.search("user_forwardng.* is not a key", reload(a1, differing_keys="user_forwardng"))
        m.expect_event("config.file.refused")
        reload(a1, differing_keys="user_forwarding")
        wait_for(lambda: status(a1)["settings"]["values"]["user_forwarding"] == "*", "the key is left out")
        Path(b1.values["groups_file"]).write_text("staff: fred\n")
        wait_for(lambda: status(b1)["settings"]["values"]["groups_file"] == status(a1)["settings"]["values"]["groups_file"], "the file is read again")


def add_mx(m, **keys):
    ports = {"socketmap_listen": f"127.0.0.1:{free_port()}", "policy_listen": f"127.0.0.1:{free_port()}"}
    return m.add_frontend({**NAMES, "loops": 1, **ports, **keys})


def answers(front, address):
    """Those of LMTP, the socketmap and the policy service."""
    policy = ask_policy(int(front.values["policy_listen"].split(":")[1]), protocol_state="RCPT", recipient=address, sender="pat@example.net")
    return (delivery_code(front, address, b"Subject: x\r\n\r\nx\r\n", "pat@example.net"),
            look_up(front.values["socketmap_listen"], "recipients", address).split()[0], policy.split()[0])


DELIVERED, DEFERRED, REFUSED = (250, "OK", "DUNNO"), (451, "TEMP", "451"), (550, "NOTFOUND", "DUNNO")


def wait_for_answers(fronts, address, expected):
    wait_for(lambda: all(answers(front, address) == expected for front in fronts), f"{address} gets {expected}")


def domain_answer(front, domain):
    return look_up(front.values["socketmap_listen"], "domains", domain).split()[0]


@pytest.fixture(name="ldap")
def ldap_keys():
    if not HAS_SLAPD:
        pytest.skip("slapd is not installed")
    slapd = Slapd(entries=[person("lena", mail="lena.berg@example.org"), person("otto")])
    yield {"account_source": "ldap", "ldap_uri": slapd.url, "ldap_base": "dc=example"}
    slapd.stop()


@pytest.fixture(name="m")
def cluster():
    with Murder(limits=NAMES, loops=1) as m:
        add_mx(m)
        m.create_user("fred")
        wait_for_answers(m.frontends, "nobody@example.org", REFUSED)
        yield m


@pytest.mark.older_layout("without_login_process")
@pytest.mark.parametrize("layout", ["with_login_process", "without_login_process"])
def test_a_frontend_without_ldap_bounces_nothing(layout, ldap):
    with Murder(limits=NAMES, loops=1) as m:
        old = add_mx(m, **ldap)
        m.create_user("fred")
        wait_for_answers([old], "lena.berg@example.org", DELIVERED)
        wait_for_answers([old], "nobody@example.org", REFUSED)

        new = add_mx(m)
        assert answers(new, "lena.berg@example.org")[:2] == DEFERRED[:2], "from its first request on"
        wait_for_answers([new], "nobody@example.org", DEFERRED)
        wait_for(lambda: answers(old, "nobody@example.org")[:2] == DEFERRED[:2], "both defer")  # the policy service does not wait for LDAP
        assert answers(new, "fred@example.org") == answers(old, "lena.berg@example.org") == DELIVERED
        assert domain_answer(new, "example.net") == "NOTFOUND", "LDAP has no domains, so mail to other sites continues"

        m.roost("alias", "add", "@example.org", "fred")
        assert answers(new, "lena.berg@example.org") == DEFERRED, "the catch-all must not get her mail"
        m.roost("alias", "remove", "@example.org", "fred")

        new.stop()
        new.values.update(ldap)
        new.start()
        wait_for_answers([old, new], "nobody@example.org", REFUSED)
        assert answers(new, "lena.berg@example.org") == DELIVERED


def test_unknown_domains_are_deferred_while_a_database_may_have_them(m):
    first = m.frontends[0]
    m.expect_event("source.server.down")
    other = add_mx(m, account_source="postgresql", account_sql_host="127.0.0.1", account_sql_port=free_port(), account_sql_database="mail",
                   account_sql_user="roost", account_sql_user_query="SELECT name, id FROM users WHERE name = %u",
                   account_sql_domain_query="SELECT 1 FROM domains WHERE name = %d")
    wait_for(lambda: domain_answer(first, "example.net") == "TEMP", "the domain is deferred")
    assert domain_answer(first, "example.org") == "OK"
    other.stop()
    wait_for(lambda: m.roost("frontend", "forget", other.name, check=False).returncode == 0, "it is forgotten")
    wait_for(lambda: domain_answer(first, "example.net") == "NOTFOUND", "a removed frontend does not count")
    assert answers(first, "nobody@example.org") == REFUSED


def test_deferrals_follow_reloads_and_outlast_a_stop(m):
    first, other = m.frontends[0], add_mx(m)
    reload(other, autocreate_post="yes")
    wait_for_answers(m.frontends, "nobody@example.org", DEFERRED)
    reload(other, differing_keys="autocreate_post")
    wait_for_answers(m.frontends, "nobody@example.org", REFUSED)
    reload(other, differing_keys=None)
    wait_for_answers(m.frontends, "nobody@example.org", DEFERRED)
    other.stop()
    wait_for(lambda: "/frontend2" in status(first)["lost_s"], "it is down")
    assert answers(first, "nobody@example.org") == DEFERRED
    assert status(first)["settings"]["defers"] == {"frontend": "frontend2", "key": "autocreate_post"}


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_frontend_causes_no_alarm():
    keys = {**NAMES, "loops": 1, "autocreate_post": "yes", "imap_max_line": "128K"}
    with Murder(limits=NAMES, loops=1) as m:
        new = add_mx(m, **keys)
        old = m.add_frontend(keys, executable=released.executable())
        m.create_user("fred")
        wait_for_grace(m.first, new)
        assert not differences(new) and answers(new, "fred@example.org") == DELIVERED
        m.roost("alias", "add", "@example.org", "fred")
        assert answers(new, "nobody@example.org") == DELIVERED, "the catch-all applies"
        m.roost("alias", "remove", "@example.org", "fred")
        upgrade(old)
        wait_for_answers([new], "nobody@example.org", REFUSED)


def add_released_frontend(m, keys):
    """It has the keys that its own setup writes."""
    program = released.executable(released.LAST)
    with mock.patch.object(m, "rules_of", lambda role: rules_of(program, role) if m.separated else {}):
        front = m.add_frontend(keys, executable=program)
    with contextlib.closing(registry.connect(m)) as records:
        wait_for(lambda: records.get(f"naming//{front.name}"), "the frontend has published its rules")
    return front


@pytest.mark.real_time
@pytest.mark.older_layout("without_login_process")
@pytest.mark.parametrize("layout", ["with_login_process", "without_login_process"])
def test_a_frontend_without_ldap_bounces_nothing_beside_a_released_one(layout, ldap):
    """The released one publishes no settings, so the first account from LDAP is the only sign of its source."""
    with Murder(limits=NAMES, loops=1) as m:
        old = add_released_frontend(m, {**NAMES, "loops": 1, **ldap})
        early = add_mx(m)
        m.create_user("fred")
        m.roost("alias", "add", "@example.org", "fred")
        wait_for_answers([early], "nobody@example.org", DELIVERED)
        assert delivery_code(old, "otto@example.org", b"Subject: x\r\n\r\nx\r\n", "pat@example.net") == 250
        wait_for_answers([early], "lena.berg@example.org", DEFERRED)
        m.roost("alias", "remove", "@example.org", "fred")
        early.stop()
        wait_for(lambda: m.roost("frontend", "forget", early.name, check=False).returncode == 0, "it is forgotten")

        new = add_mx(m)
        assert answers(new, "lena.berg@example.org")[:2] == DEFERRED[:2], "from its first request on"
        assert status(new)["settings"]["defers"] == {"frontend": old.name, "key": "account_source"}
        assert domain_answer(new, "example.net") == "NOTFOUND"
        new.stop()
        new.values.update(ldap)
        new.start()
        wait_for_answers([new], "nobody@example.org", REFUSED)


def upgrade(front):
    front.stop()
    front.executable = ROOST
    front.start()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_host_that_joins_beside_a_released_frontend_bounces_nothing(ldap):
    """Nobody has used LDAP yet. A host that was only upgraded has its own edits, and answers as before."""
    with Murder(limits=NAMES, loops=1) as m:
        old = add_released_frontend(m, {**NAMES, "loops": 1, **ldap})
        upgraded = add_released_frontend(m, {**NAMES, "loops": 1})
        host_records.write_joined(m, [host_records.planned(number) for number in (1, 2, 3)])
        upgrade(upgraded)
        new = add_mx(m)
        assert answers(new, "lena.berg@example.org")[:2] == DEFERRED[:2]
        assert "defers" not in status(upgraded)["settings"]
        del old.values["account_source"]
        upgrade(old)
        wait_for_answers([new], "nobody@example.org", REFUSED)


@pytest.mark.real_time
@pytest.mark.older_layout
def test_the_first_mail_for_ldap_does_not_bounce_beside_a_released_frontend(ldap):
    with Murder(limits=NAMES, loops=1) as m:
        old = add_released_frontend(m, {**NAMES, "loops": 1, **ldap})
        upgraded = add_released_frontend(m, {**NAMES, "loops": 1})
        upgrade(upgraded)
        new = add_mx(m)
        assert answers(new, "lena.berg@example.org")[:2] == DEFERRED[:2]
        wait_for(lambda: delivery_code(upgraded, "nobody@example.org", b"x\r\n", "pat@example.net") == 550, "an upgraded frontend answers as before")
        old.stop()
        wait_for(lambda: m.roost("frontend", "forget", old.name, check=False).returncode == 0, "it is forgotten")
        wait_for_answers([new], "nobody@example.org", REFUSED)


def documented_scopes():
    rows = re.findall(r"(?m)^\| `([\w-]+)` \| ([MBFT ]+) \|(?:[^|]*\|){3} ([a-z, ]+) \|", read("docs/reference/configuration.md"))
    return {key: (used_by, scope) for key, used_by, scope in rows}


def daemons_of_setup(directory):
    """The role, the server and the keys of each daemon."""
    for path in Path(directory).glob("hosts/*/*.conf"):
        role, keys = {"mupd": "M", "back": "B", "fron": "F"}.get(path.name[:4]), read_keys(path)
        if role == "F" and path.with_name("login.conf").exists():
            keys |= read_keys(path.with_name("login.conf"))
        if role:
            yield role, keys.get("servername"), keys


SITE = "--domain example.org --host a.test "
LAYOUTS = {
    "three hosts": SITE + "--add-host b.test --add-host c.test --alerts pat@example.net --alert-ping https://ping.test/1 --service-address 192.0.2.9",
    "two hosts with webmail": SITE + "--add-host b.test --webmail --smarthost relay.test --spf-include relay.test",
    "hosts without a frontend": SITE + "--mupdate a.test,b.test,z.test --server one=a.test,b.test --server two=c.test,d.test --frontend a.test --frontend e.test",
    "a cluster without a site": "--mupdate m.test --server one=a.test,b.test --server two=b.test,c.test --frontend e.test --frontend a.test --writers one=2",
}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_setup_writes_no_difference(layout, tmp_path):
    roost("setup", "--files-only", "--dir", tmp_path, *LAYOUTS[layout].split())
    daemons, scopes, values = list(daemons_of_setup(tmp_path)), documented_scopes(), {}
    assert len(daemons) >= 5 and len(scopes) > 300
    for key, (used_by, scope) in scopes.items():
        for role, server, keys in daemons:
            group = {"site": role, "site, all roles": "all", "server": server}.get(scope)
            inherits = role == "M" and key in ("virtdomains", "defaultdomain")
            if group and role in used_by and not inherits:
                values.setdefault((key, group), set()).add(keys.get(key))
    assert {where: found for where, found in values.items() if len(found) > 1} == {}

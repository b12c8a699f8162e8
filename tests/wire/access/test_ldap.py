"""Groups and Sieve lists from LDAP servers that hang, page, refer, limit or want a certificate; and mistakes in the keys."""
import contextlib
import json
import os
import re
import shutil
import subprocess

import pytest

import scratch
from imap_commands import ok
from issuer import Authority
from ldap_peer import Half, LdapPeer, done, found, reference, silent_server
from local import Lmtp
from managesieve import install
from roost import PASSWORD, ROOST, Daemon, Murder, http, wait_for
from slapd import HAS_SLAPD, Slapd, entry, person
from watched import problems

pytestmark = pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")

USERS = ["bob", "cleo", "many", "twin", "eve@a.test", "zed@b.test"]
SCRIPT = 'require ["extlists", "fileinto"]; if address :list "From" ":addrbook:default" { discard; }'


def group(name, *members, below="ou=groups,dc=example"):
    return entry(f"cn={name},{below}", "groupOfNames", member=[f"uid={m}" if "," in m else f"uid={m},dc=example" for m in members])


class Site:
    """A backend with the shared mailboxes "granted", for the group staff, and "denied", for all but the 20,000 members of banned."""

    def __init__(self):
        self.dir, ca = scratch.directory("roost-ldap."), Authority()
        self.ca = ca.write(self.dir + "/ca.pem")
        cert, key, _ = ca.issue(self.dir, "server", ["server"], addresses=["127.0.0.1"], client=False)
        self.cert, self.key, _ = ca.issue(self.dir, "client", ["roost"])
        self.other = LdapPeer(lambda base, search, attribute: [found("cn=staff," + base, "cn", ["staff"])] * (attribute == "cn") + [done()])
        self.slapd = Slapd(f"TLSCACertificateFile {self.ca}\nTLSCertificateFile {cert}\nTLSCertificateKeyFile {key}\nTLSVerifyClient demand\n"
                           'limits dn.exact="uid=pager,dc=example" size.prtotal=unlimited\n'
                           'limits dn.exact="uid=unpaged,dc=example" size.prtotal=disabled', [
                               *(entry(f"ou={x},dc=example", "organizationalUnit") for x in ("groups", "list", "split", "test")),
                               entry("ou=a,ou=test,dc=example", "organizationalUnit"),
                               person("eve", "ou=a,ou=test,dc=example", mail="eve@a.test"),
                               group("staff", "eve,ou=a,ou=test,dc=example", below="ou=a,ou=test,dc=example"),
                               *(person(u, userPassword=PASSWORD) for u in ("bob", "cleo", "many", "twin", "pager", "unpaged")),
                               person("twin", "ou=test,dc=example"),
                               entry("ou=far,ou=split,dc=example", ["referral", "extensibleObject"], ref=self.other.url + "ou=far,dc=example"),
                               *(group(f"g{i}", "many") for i in range(600)), group("staff", "bob", "many"),
                               group("banned", *(f"u{i}" for i in range(19999)), "cleo"),
                               *(person(f"l{i}", "ou=list,dc=example", mail=[f"m{i}.{j}@example.org" for j in range(16)]) for i in range(1250))],
                           tls=True)
        with open(self.dir + "/script", "w") as f:
            f.write(SCRIPT)
        self.m = Murder(users=USERS, limits={
            "auth_mech": "pts", "ldap_uri": self.slapd.url, "ldap_base": "dc=example", "ldap_member_method": "filter",
            "ldap_member_base": "ou=groups,dc=example", "ldap_bind_dn": "uid=pager,dc=example", "ldap_password": PASSWORD,
            "sieve_default": self.dir + "/script"}, sieve=True, site=False).start()
        self.backend, self.usual = self.m.first, dict(self.m.first.values)
        with contextlib.closing(self.m.raw().login("admin")) as c:
            for command in ("CREATE user/bob", "CREATE granted", "SETACL granted anyone l", "SETACL granted group:staff r",
                            "CREATE denied", "SETACL denied anyone lr", "SETACL denied -group:banned r"):
                ok(c.cmd(command))

    def configure(self, **keys):
        assert self.backend.stop() == 0
        self.backend.values = {k: v for k, v in {**self.usual, **keys}.items() if v is not None}
        self.backend.start()
        wait_for(lambda: self.m.is_master(self.backend.name), "the backend serves")

    def log(self):
        return self.backend.text()[self.backend.said:]

    def readable(self, user):
        with contextlib.closing(self.m.raw().login(user)) as c:
            return [name for name in ("granted", "denied") if "r" in ok(c.cmd(f'MYRIGHTS "Shared Folders/{name}"'))[0].split()[-1]]

    def await_rights(self, user, *names):
        wait_for(lambda: self.readable(user) == list(names), f"{user} may read {names}")

    def failed_lookups(self):
        return json.loads(http(f"127.0.0.1:{self.backend.admin}", "/status.json")[1]).get("failed_lookups", {})

    def await_failure(self, user, cause):
        """USER has neither the groups' rights nor what any group is denied, and the log and the status name CAUSE."""
        assert self.readable(user) == []
        wait_for(lambda: cause in self.failed_lookups().get("why", ""), f"the status has: {cause}")
        assert re.search(rf"groups\.(lookup|source)\.failed .*{re.escape(cause)}", self.log())

    def is_listed(self, sender):
        with contextlib.closing(self.m.raw().login("admin")) as c, contextlib.closing(Lmtp(f"127.0.0.1:{self.backend.lmtp}")) as lmtp:
            before = ok(c.cmd("STATUS user/bob (MESSAGES)"))
            wait_for(lambda: lmtp.deliver(sender, ["bob"], f"From: {sender}\r\n\r\n".encode())[0][0] == 250, "the message is accepted")
            return ok(c.cmd("STATUS user/bob (MESSAGES)")) == before


@pytest.fixture(scope="module")
def site():
    s = Site()
    with open(s.dir + "/leaks", "w") as f:  # libldap never frees a client's key and certificate
        f.write("leak:libgnutls.so\nleak:libtasn1.so\nleak:libgmp.so\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LSAN_OPTIONS", f"suppressions={s.dir}/leaks", prepend=":")
        yield s
    s.slapd.stop()
    s.other.stop()
    s.m.stop()


@pytest.fixture
def peer():
    p = LdapPeer(None)
    yield p
    p.stop()


def test_large_results_are_paged(site):
    site.configure(**{"sieve_list-own": ":addrbook:default ldap:ou=list,dc=example?mail?(mail=*)"})
    site.await_rights("many", "granted", "denied")
    site.await_rights("cleo")
    assert site.failed_lookups() == {}, "cleo is denied as a member, not because her groups are unknown"
    assert [site.is_listed(f"m{i}@example.org") for i in ("0.0", "1249.15", "1250.0")] == [True, True, False]
    assert site.failed_lookups() == {}


def test_an_error_belongs_to_one_user(site):
    site.configure(ldap_bind_dn="uid=unpaged,dc=example")
    site.await_failure("many", "Size limit exceeded")
    site.await_failure("twin", "more than one entry")
    site.await_rights("bob", "granted", "denied")
    assert site.readable("cleo") == []
    assert "groups.source.failed" not in site.log() and site.failed_lookups()["count"] == 2
    assert "lookup_failed" in [kind for kind, _ in problems(site.backend)]


@pytest.mark.smoke
def test_unknown_groups_stop_neither_mail_nor_special_accounts(site):
    with open(site.dir + "/filing", "w") as f:
        f.write('require "fileinto"; fileinto "Shared Folders/granted";')
    site.configure(ldap_base="ou=typo,dc=example", sieve_default=site.dir + "/filing")
    assert site.readable("frontend") == ["denied"]
    with contextlib.closing(site.m.raw().login("admin")) as c, contextlib.closing(Lmtp(f"127.0.0.1:{site.backend.lmtp}")) as lmtp:
        for command in "CREATE desk", "CREATE desk/sub", "SETACL desk anyone p", "SETACL desk/sub anyone lp", "SETACL desk/sub -group:banned lp", \
                'SETMETADATA desk (/shared/vendor/cmu/cyrus-imapd/sieve "desk")', "SETACL granted group:staff rp":
            ok(c.cmd(command))
        install(site.backend.sieve, "admin", 'require "fileinto"; fileinto "Shared Folders/desk/sub";', "desk")
        assert lmtp.deliver("a@example.org", ["+desk"], b"A: b\r\n\r\n")[0][0] == 250
        assert "MESSAGES 1" in ok(c.cmd("STATUS desk/sub (MESSAGES)"))[0]
    assert not site.is_listed("a@example.org"), "mail that a group's right would have filed goes to the INBOX"


def test_a_missing_base_is_an_error_until_it_exists(site):
    site.configure(ldap_member_base="ou=later,dc=example", **{"sieve_list-own": ":addrbook:default ldap:uid=%u,ou=typo,dc=example?mail?(mail=*)"})
    site.await_failure("bob", "the base does not exist")
    site.slapd.stop()
    site.slapd.load(entry("ou=later,dc=example", "organizationalUnit"))
    site.slapd.start()
    wait_for(lambda: site.failed_lookups() == {}, "the lookup is retried without a login")
    assert site.readable("bob") == ["denied"]
    assert not site.is_listed("a@example.org")
    assert "ou=typo" in site.failed_lookups()["why"]


def test_placeholders_in_bases(site):
    site.configure(ldap_base="ou=%2,ou=%1,dc=example", ldap_filter="(mail=%U%R)", ldap_scope="one", ldap_member_base="ou=%2,ou=%1,dc=example",
                   **{"sieve_list-own": ":addrbook:default ldap:uid=%u,ou=list,dc=example?mail?(mail=*)"})
    site.await_rights("eve@a.test", "granted", "denied")
    assert not site.is_listed("a@example.org") and site.failed_lookups() == {}, "a user need not have an address book"
    site.await_failure("zed@b.test", "ldap_base")


@pytest.mark.parametrize("base", ["ou=split,dc=example", "ou=far,ou=split,dc=example"], ids=["reference", "referral"])
def test_referrals_lead_only_to_named_servers(site, base):
    site.other.binds.clear()
    site.configure(ldap_member_base=base)
    site.await_failure("cleo", "ldap_referrals")
    site.configure(ldap_member_base=base, ldap_referrals="yes")
    site.await_failure("cleo", "not in ldap_referral_uri")
    assert site.other.binds == []
    site.configure(ldap_member_base=base, ldap_referrals="yes", ldap_referral_uri=site.other.url)
    site.await_rights("cleo", "granted", "denied")
    assert PASSWORD.encode() in site.other.binds[0] and site.other.searches[-1][0] == "ou=far,dc=example"


def test_groups_that_are_found_beside_an_ignored_referral_give_rights(site):
    site.configure(ldap_member_base="dc=example")
    site.await_rights("bob", "granted")


def test_a_client_certificate(site):
    site.configure(ldap_uri=site.slapd.tls_url, ldap_ca_file=site.ca)
    site.await_failure("bob", "Can't contact")
    for url in site.slapd.tls_url, site.slapd.url:
        site.configure(ldap_uri=url, ldap_start_tls="yes", ldap_ca_file=site.ca, ldap_tls_cert=site.cert, ldap_client_key=site.key)
        site.await_rights("bob", "granted", "denied")


def test_a_replaced_certificate_is_loaded_without_a_restart(site):
    path = Authority("wrong").write(site.dir + "/replaced.pem")
    site.configure(ldap_uri=site.slapd.tls_url, ldap_ca_file=path, ldap_client_cert=site.cert, ldap_client_key=site.key)
    site.await_failure("bob", "TLS handshake")
    os.replace(shutil.copy(site.ca, path + ".new"), path)
    site.await_rights("bob", "granted", "denied")


def test_servers_that_hang_are_passed_over(site, peer):
    """The first in the handshake of ldaps, the second in that of STARTTLS."""
    with silent_server() as silent:
        site.configure(ldap_uri=f"ldaps://127.0.0.1:{silent.getsockname()[1]}/ {peer.url},{site.slapd.url}", ldap_timeout=1, ldap_start_tls="yes",
                       ldap_ca_file=site.ca, ldap_client_cert=site.cert, ldap_client_key=site.key)
        site.await_rights("bob", "granted", "denied")


def test_a_list_that_hangs_does_not_pause_the_others(site, peer):
    peer.answer = lambda base, search, attribute: [] if base == "ou=slow" else [found("cn=x", "mail", ["a@example.org"]), done()]
    with open(site.dir + "/two", "w") as f:
        f.write('require "extlists"; if anyof (address :list "From" ":addrbook:default", address :list "From" "tag:slow") { discard; }')
    site.configure(ldap_uri=peer.url, ldap_timeout=1, sieve_default=site.dir + "/two", sieve_list_cache_s=0, **{
        "sieve_list-own": ":addrbook:default ldap:ou=quick?mail?(mail=*)", "sieve_list-slow": "tag:slow ldap:ou=slow?mail?(uid=%u)"})
    assert not site.is_listed("b@example.org") and not site.is_listed("b@example.org")
    bases = [base for base, _, _ in peer.searches]
    assert bases[:3] == ["ou=quick", "ou=slow", "ou=quick"] and bases.count("ou=slow") == 1


def test_a_server_with_an_internal_error_is_passed_over(site, peer):
    peer.answer = lambda *search: [done(80)]
    site.configure(ldap_uri=peer.url)
    site.await_failure("bob", "Other")
    assert "groups.source.failed" in site.log()
    site.configure(ldap_uri=f"{peer.url} {site.slapd.url}")
    site.await_rights("bob", "granted", "denied")


def test_what_active_directory_and_broken_servers_send(site, peer):
    groups = [f"CN=g{i},DC=example" for i in range(3200)] + ["CN=staff,DC=example"]

    def answer(base, search, attribute):
        user = next(u for u in ("bob", "cleo", "many", "twin") if u.encode() in search or u in base)
        if user != "bob":
            return {"cleo": [found("CN=cleo", "memberOf;range=0-0", groups[-1:]), done()],
                    "many": [done(cookie="more")],
                    "twin": [Half(found("CN=twin", "memberOf", groups[-1:]))]}[user]
        first = int(attribute.partition("=")[2].rstrip("-*") or 0)
        last = first + 1499 if first + 1500 < len(groups) else "*"
        return [found("CN=bob", f"memberOf;range={first}-{last}", groups[first:first + 1500]),
                reference("ldap://127.0.0.1:1/DC=DomainDnsZones,DC=example"), done()]
    peer.answer = answer
    site.configure(ldap_uri=peer.url, ldap_member_method="attribute", ldap_referrals="yes", ldap_timeout=1)
    site.await_rights("bob", "granted", "denied")
    site.await_failure("cleo", "from number 1 on")
    with contextlib.closing(site.m.raw().login("cleo")) as c:
        for _ in range(50):
            ok(c.cmd('MYRIGHTS "Shared Folders/denied"'))
    assert sum(b"cleo" in search for _, search, _ in peer.searches) < 10, "retries are spaced out"
    for user, cause in ("twin", "Timed out"), ("many", "the search "):
        assert site.readable(user) == []
        wait_for(lambda: re.search(rf"groups\.lookup\.failed .*user={user} .*{cause}", site.log()), "the search is given up")


@pytest.mark.smoke
@pytest.mark.parametrize("keys, message", [
    ({"ldap_filter": "(uid=%s)"}, "ldap_filter: unknown placeholder %s"),
    ({"ldap_filter": "(uid=%u"}, "ldap_filter: expected a filter"),
    ({"ldap_base": "%D"}, "ldap_base: %D works only"),
    ({"ldap_member_base": "example.org"}, "ldap_member_base: expected a DN"),
    ({"ldap_user_attribute": "mail uid"}, "ldap_user_attribute: expected the name"),
    ({"ldap_user_attribute": "mail", "auth_mech": "unix"}, "needs auth_mech: pts"),
    ({"ldap_uri": "127.0.0.1"}, "is not a URL"),
    ({"ldap_ca_file": "/nonexistent"}, "/nonexistent"),
    ({"ldap_client_cert": "{dir}/client.pem"}, "needs ldap_client_key"),
    ({"ldap_client_cert": "{dir}/client.pem", "ldap_client_key": "{dir}/server.key"}, "belong together"),
    ({"sieve_list-a": "tag:a ldap:dc=example?mail?(uid=%x)"}, "sieve_list-a: unknown placeholder %x"),
])
def test_mistakes_are_found_without_a_connection(site, keys, message):
    d = Daemon(site.dir, "backend", "wrong", {**site.usual, "ldap_start_tls": "yes", **{k: v.format(dir=site.dir) for k, v in keys.items()}})
    d.write()
    r = subprocess.run([ROOST, "config", "check", d.config, "--role", "backend"], capture_output=True, text=True)
    assert r.returncode != 0 and message in r.stdout + r.stderr


def test_keys_that_used_to_be_ignored_stop_nothing(site):
    site.configure(ldap_member_method="attribute", ldap_member_filter="(%x", ldap_tls_key="/nonexistent", ldap_scope="", ldap_referrals="",
                   ldap_user_attribute="", ldap_ca_file="")
    site.await_rights("bob", "denied")
    assert "groups.config.wrong" not in site.log()
    site.configure(ldap_uri=site.slapd.tls_url, ldap_ca_file=site.ca, ldap_ca_dir="/nonexistent", ldap_client_cert=site.cert, ldap_client_key=site.key,
                   ldap_filter="(|(uid=%u)(cn=%s))", **{"sieve_list-a": "tag:a ldap:dc=example?mail?(uid=%x)"})
    site.await_rights("bob", "granted", "denied")
    wait_for(lambda: site.log().count("groups.config.wrong") == 2, "both mistakes are logged")

"""Users, addresses and quotas in a real slapd (docs/ldap-and-sql.md)."""
import base64
import concurrent.futures
import contextlib
import json
import re
import signal
import socket

import pytest

from account_sources import SourceSite, manual_keys, ssha
from api import Api, basic
from fixtures import with_rules
from imap_commands import ok
from login import Client
from managesieve import ManageSieve
from pop3 import Pop3
from roost import OPEN_BACKENDS, PASSWORD, reload, send_signal, wait_for
from slapd import HAS_SLAPD, Slapd, entry, person
from tools import roost, run_on, tool, write_admin_config

pytestmark = pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")

REFUSED, UNAVAILABLE = "NO [AUTHENTICATIONFAILED]", "NO [UNAVAILABLE]"


def user(uid, **attributes):
    return person(uid, **{"userPassword": ssha(PASSWORD), "mail": f"{uid}@example.org", **attributes})


def replace(site, uid, attribute, value=None):
    site.slapd.change(f"dn: uid={uid},dc=example\nchangetype: modify\nreplace: {attribute}\n" + (f"{attribute}: {value}\n" if value else ""))


def delete(site, uid):
    site.slapd.change(f"dn: uid={uid},dc=example\nchangetype: delete\n")


def rename(site, uid, new):
    site.slapd.change(f"dn: uid={uid},dc=example\nchangetype: modrdn\nnewrdn: uid={new}\ndeleteoldrdn: 1\n")
    replace(site, new, "mail", f"{new}@example.org")


def add(site, uid, **attributes):
    """A user with one message."""
    site.slapd.change(user(uid, **attributes))
    assert site.deliver(f"{uid}@example.org") == 250


@pytest.fixture(scope="module")
def site(request):
    """The attribute employeeType has the quota, and description the forwarding targets."""
    slapd = Slapd("dbnosync\nmoduleload ppolicy\noverlay ppolicy\ndatabase frontend\nallow bind_anon_dn",
                  [entry("cn=staff,dc=example", "groupOfNames", member="uid=shown,dc=example")])
    try:
        keys = {k: v for k, v in manual_keys("ldap").items() if k != "ldap_ca_file"}
        server = {"ldap_uri": slapd.url, "ldap_bind_dn": "cn=root,dc=example", "ldap_password": PASSWORD, "ldap_base": "dc=example", "ldap_timeout": 60}
        s = SourceSite({**keys, **server, "ldap_quota_attribute": "employeeType", "ldap_forward_attribute": "description"},
                       backend_keys={**server, "sendmail": "/bin/true", "auth_mech": "pts", "ldap_member_method": "filter", "ldap_member_base": "dc=example",
                                     "ldap_member_filter": "(description=%u)"}, rules=getattr(request, "param", None))
        s.slapd = slapd
        yield s
    finally:
        slapd.stop()
    s.m.stop()


@with_rules(OPEN_BACKENDS, "site")
def test_a_strict_backend_accepts_no_application_password_of_an_entry(site):
    add(site, "mobile")
    password = site.m.json("user", "app-password", "add", "mobile", "phone")["password"]
    assert site.login("mobile", password).startswith("OK")
    for is_strict, result in ("yes", "no"), ("no", "ok"):
        reload(site.m.first, strict_logins=is_strict, command_accounts="admin")
        with contextlib.closing(Client(site.m, "backend-imap")) as c:
            assert c.login("mobile", password) == result


def test_the_first_login_creates_the_account(site):
    site.slapd.change(user("ann", cn="Ann Ångström", employeeType="2M"))
    assert site.login("ann", "wrong") == REFUSED and site.account("ann") is None
    assert set(re.findall(r"\\(Sent|Drafts|Trash|Junk|Archive)", site.imap("ann", 'LIST "" *'))) == {"Sent", "Drafts", "Trash", "Junk", "Archive"}
    account = site.account("ann")
    assert (account["state"], account["source"], account["display_name"]) == ("active", "ldap", "Ann Ångström")
    assert re.fullmatch(r"[0-9a-f-]{36}", account["source_key"]) and site.quota("ann") == 2048


def test_an_outdated_phone_does_not_lock_the_entry(site):
    site.slapd.change("dn: cn=strict,dc=example\nobjectClass: device\nobjectClass: pwdPolicy\ncn: strict\npwdAttribute: userPassword\n"
                      "pwdLockout: TRUE\npwdMaxFailure: 3\n")
    add(site, "hazel", pwdPolicySubentry="cn=strict,dc=example")
    assert [site.login("hazel", "last-year") for _ in range(6)] == [REFUSED] * 6
    assert site.login("hazel") == "OK"

    assert site.login("hazel", "next-year") == REFUSED
    replace(site, "hazel", "userPassword", ssha("next-year"))
    assert [site.login("hazel", password) for password in ("last-year", "next-year")] == [REFUSED, "OK"]

    replace(site, "hazel", "userPassword", ssha("third"))
    assert [site.login("hazel", password) for password in ("a", "b", "c", "third")] == [REFUSED] * 4, "the entry is locked"
    replace(site, "hazel", "pwdAccountLockedTime")
    assert site.login("hazel", "third") == "OK"


def test_a_full_or_suspended_domain_gets_no_new_account(site, tmp_path):
    def domain(*words):
        roost("domain", *words, "full.example", "-C", tmp_path / "admin.conf")

    write_admin_config(tmp_path / "admin.conf", site.m.mupdate_port)
    site.slapd.change(user("late@full.example", mail="late@full.example"))
    domain("create", "--max-users", "0")
    assert site.login("late@full.example") == UNAVAILABLE and site.rcpt("late@full.example") // 100 == 4
    domain("set", "--max-users", "1")
    domain("suspend")
    assert site.login("late@full.example") == REFUSED and site.account("late@full.example") is None
    domain("resume")
    assert site.login("late@full.example") == "OK"


def test_so_do_pop3_and_managesieve(site):
    site.slapd.change(user("pop") + "\n" + user("sieve"))
    with contextlib.closing(Pop3(site.front.pop3, "pop")) as c:
        assert "0 0" in str(c.ok("STAT"))
    with contextlib.closing(ManageSieve(site.front.sieve, "sieve")) as c:
        c.put("main", "keep;")
    assert site.account("pop")["state"] == site.account("sieve")["state"] == "active"


def test_a_lock_overrides_the_entry_until_its_password_is_declared_changed(site):
    """It precedes the tests that leave a stopped frontend, at which a lock is incomplete."""
    add(site, "robbed")
    assert "kept outside the cluster" in site.user("lock", "robbed")
    wait_for(lambda: site.login("robbed") == REFUSED, "the frontend has the lock")
    assert site.deliver("robbed@example.org") == 250
    status, text = tool(site.m, "unlock", "robbed")
    assert status == 1 and "--password-changed" in text
    site.user("unlock", "robbed", "--password-changed")
    wait_for(lambda: site.login("robbed") == "OK", "the entry decides again")


def test_concurrent_first_uses_create_one_account(site):
    names = [f"rush{i}" for i in range(10)]
    site.slapd.change("\n".join(map(user, names)))
    front = site.m.add_frontend(site.keys)
    wait_for(lambda: site.login("rush0", front=front) == "OK", "the second frontend has the registry")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        uses = [pool.submit(*use) for n in names for use in ((site.deliver, f"{n}@example.org"), (site.login, n), (site.login, n, PASSWORD, front))]
        assert [use.result() for use in uses] == [250, "OK", "OK"] * len(names)
    assert [site.messages(n) for n in names] == [1] * len(names) and front.stop() == 0


def test_webmail_opens_the_account_of_an_entry(site):
    def log_in_for(name):
        with contextlib.closing(site.m.raw(site.front.imap)) as c:
            done = c.cmd("AUTHENTICATE PLAIN " + base64.b64encode(f"{name}\0frontend\0{PASSWORD}".encode()).decode())[1]
            return done.startswith("OK") and bool(ok(c.cmd("SELECT Sent")))

    site.slapd.change(user("wendy", mail="w.web@example.org"))
    assert log_in_for("w.web@example.org") and site.account("wendy")["source"] == "ldap"
    delete(site, "wendy")
    assert not log_in_for("wendy")


def test_addresses(site):
    add(site, "bea", mail=["bea@example.org", "b.smith@other.example"])
    add(site, "carl", description=["carl@example.org", "bea@example.org"])
    site.slapd.change(entry("cn=team,dc=example", "inetOrgPerson", sn="team", mail="team@example.org", description="bea@example.org, local@example.org"))
    before = site.messages("local")
    assert [site.deliver(a) for a in ("B.Smith+x@other.example", "team@example.org", "nobody@example.org")] == [250, 250, 550]
    assert (site.messages("b.smith@other.example"), site.messages("carl"), site.messages("local")) == (4, 1, before + 1)


@pytest.mark.parametrize("name", ["*", "d*", "dora)(uid=*", "dora\\", "dor\\61"])
def test_a_name_is_no_filter(site, name):
    if site.account("dora") is None:
        add(site, "dora")
    assert site.login(name) == REFUSED
    assert site.rcpt('"' + name.replace("\\", "\\\\") + '"@example.org') // 100 == 5
    assert site.problem() == ""


def test_passwords(site):
    add(site, "o'neil")
    assert [site.login("o'neil", p) for p in (PASSWORD, "", PASSWORD + "x", "x" * 2000)] == ["OK", REFUSED, REFUSED, REFUSED]
    replace(site, "o'neil", "userPassword", ssha("pässword"))
    assert [site.login("o'neil", p) for p in (PASSWORD, "pässword")] == [REFUSED, "OK"]


def test_entries_cannot_take_local_or_privileged_names(site):
    other = ssha("from ldap")
    site.slapd.change("\n".join(user(n, userPassword=other, mail=f"{n}.ldap@example.org") for n in ("admin", "frontend", "local")))
    for name in ("admin", "frontend", "local"):
        assert site.login(name, "from ldap") == site.login(f"{name}.ldap@example.org", "from ldap") == REFUSED
    assert site.login("local") == "OK" and site.rcpt("admin.ldap@example.org") == 550
    assert "source" not in site.account("local")


def test_an_existing_account_is_bound_at_first_sight(site):
    site.m.create_user("old")
    before = wait_for(lambda: site.account("old"), "the INBOX has an account")
    wait_for(lambda: site.deliver("old@example.org") == 250, "the frontend knows it")
    site.slapd.change(user("old"))
    assert site.messages("old") == 1
    assert wait_for(lambda: site.account("old").get("source"), "it is bound") == "ldap" and site.account("old")["id"] == before["id"]


def test_a_new_quota_is_applied(site):
    add(site, "quinn", employeeType="1048576")
    site.imap("admin", "SETQUOTA user/quinn (STORAGE 7 MESSAGE 99)")
    assert site.quota("quinn") == 7
    replace(site, "quinn", "employeeType", "3G")
    wait_for(lambda: site.quota("quinn") == 3 << 20, "the mailbox has the quota")
    replace(site, "quinn", "employeeType", "plenty")
    assert site.quota("quinn") == 3 << 20 and "source.quota.ignored" in site.front.all_logs()
    replace(site, "quinn", "employeeType")
    wait_for(lambda: site.quota("quinn") is None, "it has none")
    assert "MESSAGE 1 99" in site.imap("quinn", "GETQUOTAROOT INBOX")


def test_a_deleted_entry_ends_logins_and_mail(site):
    add(site, "gone")
    application = site.user("app-password", "add", "gone", "phone").split()[0]
    assert site.login("gone", application) == site.login("gone") == "OK"
    delete(site, "gone")
    assert site.login("gone") == site.login("gone", application) == REFUSED and site.rcpt("gone@example.org") == 550


@pytest.mark.parametrize("name, attribute, value, is_disabled", [
    ("dismissed", "pwdAccountLockedTime", "000001010000Z", True), ("guessed", "pwdAccountLockedTime", "20240506070809Z", False),
    ("expired", "pwdEndTime", "20240506070809Z", True)])
def test_a_locked_entry_is_disabled_unless_a_guesser_has_locked_it(site, name, attribute, value, is_disabled):
    add(site, name)
    application = site.user("app-password", "add", name, "phone").split()[0]
    change = f"dn: uid={name},dc=example\nchangetype: modify\nreplace: {attribute}\n"
    site.slapd.change(f"{change}{attribute}: {value}\n", "-e", "relax")
    assert site.login(name, application) == (REFUSED if is_disabled else "OK")
    assert (f"disabled by:  {attribute}" in site.lookup(name)) == is_disabled
    assert site.deliver(f"{name}@example.org") == 250 and ("source_disabled" in site.account(name)) == is_disabled
    site.slapd.change(change, "-e", "relax")
    assert site.messages(name) == 2 and "source_disabled" not in site.account(name)


def test_forwarding_that_is_set_for_a_disabled_entry_lasts_until_the_entry_is_enabled(site):
    def set_lock(line):
        site.slapd.change(f"dn: uid=leaver,dc=example\nchangetype: modify\nreplace: pwdAccountLockedTime\n{line}", "-e", "relax")
        assert site.deliver("leaver@example.org") == 250 and ("source_disabled" in site.account("leaver")) == bool(line)

    add(site, "leaver")
    set_lock("pwdAccountLockedTime: 000001010000Z\n")
    assert "is forwarded" in site.user("forward", "leaver", "heir@example.net")
    set_lock("")
    set_lock("pwdAccountLockedTime: 000001010000Z\n")
    assert "is paused, because the user is disabled in LDAP" in site.user("forward", "leaver")


def test_a_name_that_administrators_cannot_type_breaks_no_list(site):
    site.slapd.change(entry("cn=hara,dc=example", "inetOrgPerson", sn="hara", uid='o"hara', userPassword=ssha(PASSWORD)))
    assert site.messages('o"hara') == 0
    write_admin_config(config := site.m.dir + "/lists.conf", site.m.mupdate_port)
    assert 'not listed: user.o"hara' in roost("quota", "list", "-C", config)
    for subject in "user", "folder", "mailbox":
        roost(subject, "list", "-C", config)
    site.user("rename", 'o"hara', "ohara")
    assert "not listed" not in roost("quota", "list", "-C", config)


def test_a_disabled_account_has_no_login_under_any_name(site):
    add(site, "dis", mail=["dis@example.org", "dis.abled@example.org"])
    site.user("disable", "dis")
    assert site.login("dis") == site.login("dis.abled@example.org") == REFUSED and site.deliver("dis@example.org") == 250


@pytest.mark.parametrize("cure, messages", [(("rebind", "same"), 2), (("delete", "other"), 1), (("rename", "third", "former"), 1)])
def test_an_entry_that_is_created_again_inherits_nothing(site, cure, messages):
    name = cure[1]
    add(site, name)
    delete(site, name)
    site.slapd.change(user(name))
    code, text = site.rcpt_reply(f"{name}@example.org")
    assert site.login(name) == REFUSED and code == 451 and "conflict" in str(text)
    wait_for(lambda: f"`roost user rebind {name}`" in site.problem(), "the status names the command")
    assert json.loads(site.lookup(name, "--json"))["binding"] == "conflict"
    site.user(*cure)
    wait_for(lambda: site.problem() == "", "the status is clear")
    wait_for(lambda: site.deliver(f"{name}@example.org") == 250, "the mail is accepted")
    assert site.messages(name) == messages


def test_a_renamed_entry_keeps_its_account(site):
    add(site, "miller")
    rename(site, "miller", "baker")
    assert site.deliver("baker@example.org") == 250 and site.messages("baker") == 2
    assert site.login("miller") == REFUSED and site.account("baker") is None
    wait_for(lambda: re.search(r"source\.entry\.renamed .*user=miller entry=baker", site.front.all_logs()), "the log has it")
    site.slapd.change(user("miller"))
    assert site.login("miller") == REFUSED
    wait_for(lambda: "`roost user rename miller baker`" in site.problem(), "the status names the command")
    status, text = tool(site.m, "rebind", "--all")
    assert status == 1 and "`roost user rename miller baker`" in text
    site.user("rename", "miller", "baker")
    wait_for(lambda: site.login("miller") == "OK", "the name is free")
    assert (site.messages("miller"), site.messages("baker")) == (0, 2)


def test_groups_follow_the_entry_and_not_the_name(site):
    """The rights of the group "readers" include r, and those of "writers" include w."""
    def rights(name):
        with site.session(name, PASSWORD) as (c, _):
            lines = c.cmd('MYRIGHTS "Shared Folders/board"')[0]
            return {right for line in lines for right in line.split()[-1]} & set("rw")

    for command in ("CREATE board", "SETACL board anyone l", "SETACL board group:readers r", "SETACL board group:writers w"):
        site.imap("admin", command)
    add(site, "smith")
    rename(site, "smith", "jones")
    site.slapd.change("\n".join([user("smith"), entry("cn=readers,dc=example", "organizationalRole", description="jones"),
                                 entry("cn=writers,dc=example", "organizationalRole", description="smith")]))
    wait_for(lambda: rights("jones") == {"r"}, "the account has the groups of its renamed entry")
    site.user("rename", "smith", "jones")
    wait_for(lambda: site.login("smith") == "OK", "the name is free")
    wait_for(lambda: rights("smith") == {"w"}, "the new account does not have the cached groups of the old one")
    wait_for(lambda: rights("jones") == {"r"}, "the old account keeps them")


def test_an_ambiguous_address_is_deferred(site):
    site.slapd.change(user("twin1", mail="twin@example.org") + "\n" + user("twin2", mail="twin@example.org"))
    assert site.rcpt("twin@example.org") // 100 == 4
    wait_for(lambda: "twin@example.org: ldap_address_filter finds more than one" in site.problem(), "the status has it")
    delete(site, "twin2")
    assert site.rcpt("twin@example.org") == 250
    wait_for(lambda: site.problem() == "", "the status is clear")


def test_lookup(site):
    site.slapd.change(user("shown", cn="Shown User", employeeType="1G", description="far@example.net"))
    config = site.m.new_frontend("groups", {**site.front.values, "auth_mech": "pts", "ldap_member_method": "filter",
                                            "ldap_member_base": "dc=example"})
    config.write()
    text = run_on(config, "user", "lookup", "shown@example.org")
    assert re.sub(r"key: .*\n", "", text) == """\
name:         shown
display name: Shown User
login:        yes
quota:        1048576 KiB
addresses:    shown@example.org
groups:       staff
account:      none until the first login or message
forwards to:  far@example.net
"""
    assert site.account("shown") is None and "has no user or address" in site.lookup("nobody", status=1)


@pytest.mark.parametrize("keys, message", [
    ({"ldap_base": None}, "ldap_base: is missing"), ({"ldap_address_filter": "(mail=%x)"}, "unknown placeholder"),
    ({"ldap_key_attribute": "a b"}, "the name of one attribute"), ({"auth_mech": "pts", "ldap_user_attribute": "mail"}, "ldap_name_attribute")])
def test_config_check(site, keys, message):
    config = site.m.new_frontend("wrong", {k: v for k, v in {**site.front.values, **keys}.items() if v is not None})
    config.write()
    assert message in roost("config", "check", config.config, status=1)


def test_an_account_in_advance_keeps_the_password_of_its_entry(site, tmp_path):
    site.slapd.change(user("early"))
    site.user("create", "early", "--no-password")
    admin = site.m.dir + "/cli.conf"
    for command in "alias add first@example.org early", "group create advance", "group add advance early", "quota set early 1M", \
            "acl set user/local early lr", "user disable early":
        roost(*command.split(), "-C", admin)
    assert site.login("early") == REFUSED
    site.user("enable", "early")
    assert site.login("early") == "OK"
    wait_for(lambda: site.account("early").get("source"), "the account is bound")
    (tmp_path / "logins").write_text("early:{PLAIN}imported\n")
    assert "0 imported, 0 already in the cluster, 0 privileged and skipped, 1 in LDAP" in site.user("import-logins", tmp_path / "logins")
    assert [site.login("early", password) for password in ("imported", PASSWORD)] == [REFUSED, "OK"]


def test_an_outage(site):
    add(site, "olga")
    site.slapd.stop()
    try:
        assert site.login("olga") == site.login("stranger") == UNAVAILABLE
        assert site.rcpt("olga@example.org") // 100 == site.rcpt("stranger@example.org") // 100 == 4
        assert site.login("local") == site.login("admin") == "OK" and site.deliver("local@example.org") == 250
        wait_for(lambda: site.slapd.url in site.problem(), "the status has the outage")
    finally:
        site.slapd.start()
    wait_for(lambda: site.problem() == "", "the status clears without any traffic")
    assert site.messages("olga") == 1


def test_the_cache_and_a_server_that_hangs(site):
    add(site, "cate")
    add(site, "hank")
    front = site.m.add_frontend({**site.keys, "account_cache_s": 3600, "ldap_timeout": 1})
    wait_for(lambda: site.login("cate", front=front) == "OK", "the second frontend has the user")
    send_signal(site.slapd.process.pid, signal.SIGSTOP)
    try:
        assert [site.login("hank", front=front), site.login("cate", front=front), site.login("cate", "x", front)] == [UNAVAILABLE, "OK", UNAVAILABLE]
    finally:
        send_signal(site.slapd.process.pid, signal.SIGCONT)
    wait_for(lambda: site.login("hank", front=front) == "OK", "the server is used again")
    # An entry from the cache must not take the account back from its successor.
    delete(site, "cate")
    site.slapd.change(user("cate", userPassword=ssha("second")))
    site.user("rebind", "cate")
    wait_for(lambda: site.login("cate", front=front) == REFUSED, "the entry is looked up again")
    assert site.login("cate", "second") == "OK" and front.stop() == 0


def test_a_stop_does_not_wait_for_a_server_that_hangs(site):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        front = site.m.add_frontend({**site.keys, "ldap_uri": f"ldap://127.0.0.1:{silent.getsockname()[1]}/", "ldap_timeout": 600})
        silent.settimeout(0.2)

        def ask():
            with contextlib.closing(site.m.raw(front.imap)) as c, contextlib.suppress(TimeoutError):
                c.send(b"a LOGIN nobody secret\r\n")
                return silent.accept()[0]

        with wait_for(ask, "the frontend asks the server"):
            assert front.stop() == 0


def test_the_users_page_leaves_the_password_to_ldap(site):
    add(site, "pat")
    front = site.m.add_frontend(site.keys, web=True)
    api = Api(f"127.0.0.1:{front.http}", basic("pat", PASSWORD))
    assert not api.get("/account")["password"]["can_change"]
    assert "LDAP" in api.refused(409, "PUT", "/account/password", {"password": "a long password"})
    assert site.login("pat") == "OK" and front.stop() == 0


def test_rebind_all(site):
    add(site, "alla")
    assert json.loads(site.user("rebind", "--all", "--json"))["accounts"] >= 1 and "source" not in site.account("alla")
    assert site.messages("alla") == 1
    wait_for(lambda: site.account("alla").get("source"), "it is bound again")


def test_known_users_work_without_the_directory(site):
    add(site, "kim")
    site.slapd.change(user("newcomer"))
    site.m.mupdate.kill()
    try:
        replace(site, "kim", "cn", "Another Name")
        assert site.deliver("kim@example.org") == 250 and site.messages("kim") == 2
        assert site.login("newcomer") == UNAVAILABLE and site.rcpt("newcomer@example.org") // 100 == 4
    finally:
        site.m.mupdate.start()
    wait_for(lambda: site.login("newcomer") == "OK", "the account is created")

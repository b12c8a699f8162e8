"""An appointment changes no name of a domain's administrator with `domain_admins_keep_names`, and is reported without it."""
import contextlib

import pytest

import dav
import released
from api import Api, basic
from imap_urls import generate, rump, urlfetch
from local import delivery_code
from managesieve import install
from operation import literal
from partitions import said, status
from pop3 import Pop3
from roost import OPEN_BACKENDS, PASSWORD, Murder, reload, wait_for

KEY = "domain_admins_keep_names"
DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}
OLA, EVE, TOM = "ola@firm.example", "eve@firm.example", "tom@other.example"
TWO_SERVERS = {"backenda": ["backenda1"], "backendb": ["backendb1"]}
TEXT = "Subject: salaries\r\n\r\nx\r\n"
USERS_NAMESPACE = '* NAMESPACE (("" "/")) (("Other Users/" "/")) (("Shared Folders/" "/"))'
ADMINS_NAMESPACE = '* NAMESPACE (("INBOX/" "/")) (("user/" "/")) (("" "/"))'


@contextlib.contextmanager
def firm(frontend=None, backend=None, backends=None, web=False, acl=None, release=None, rules=None, **keys):
    """Ola is on the first server and Eve on the last. The backends run the executable RELEASE, if one is given.
    FRONTEND and BACKEND replace a new site's value of KEY, and ACL that of defaultacl."""
    def given(**values):
        return {**DOMAINS, **keys, **{key: value for key, value in values.items() if value}}
    m = Murder(users=(), backends=backends, limits=given(defaultacl=acl, **{KEY: backend}), sieve=True, rules=rules)
    for member in m.members.values() if release else ():
        member.executable = release
    with m:
        m.add_frontend(given(**{KEY: frontend}), web=web)
        wait_for(lambda: m.roost("domain", "create", "firm.example", check=False).returncode == 0, "the cluster keeps accounts")
        m.create_account(OLA, "backenda")
        m.create_account(EVE, list(m.servers)[-1])
        yield m


def appoint(m, user=OLA):
    """Returns the command's warnings."""
    return m.roost("domain", "set", user.partition("@")[2], "--add-admin", user).stderr


def save(c, folder="Sent"):
    """As a client does, which creates the folder when it is told to."""
    if "TRYCREATE" in (answer := c.cmd(f"APPEND {folder} {literal(TEXT)}")[1]):
        said(c, f"CREATE {folder}")
        answer = c.cmd(f"APPEND {folder} {literal(TEXT)}")[1]
    assert answer.startswith("OK"), answer


def listed(c, command='LIST "" *'):
    return set(said(c, command).splitlines())


def namespace(c):
    return c.cmd("NAMESPACE")[0][0]


def shared_folders(m):
    return [line for line in m.roost("mailbox", "list").stdout.splitlines() if "!" in line and "!user." not in line]


def exposed(m):
    """The status's problems by administrator."""
    return {p["subject"]: p for p in m.json("status", check=False)["health"]["problems"] if p["kind"] == "admin_mail_exposed"}


def has_ended(c):
    try:
        c.cmd("NOOP")
    except (EOFError, ConnectionError):
        return True
    return False


@pytest.mark.smoke("at a frontend")
@pytest.mark.parametrize("rules", [None, OPEN_BACKENDS], ids=["at a frontend", "also at a backend"])
def test_an_administrator_keeps_their_names(rules):
    with firm(backends=TWO_SERVERS, rules=rules) as m:
        before = m.at(OLA)
        for folder in "Sent", "Work/2026", "bob@x.org/Offers":
            save(before, folder)
            said(before, f"SUBSCRIBE {folder}")
        folders, subscribed = listed(before), listed(before, 'LSUB "" *')
        assert appoint(m) == ""
        wait_for(lambda: has_ended(before), "the session with the old rights ends")

        for count, daemon in enumerate((m.frontends[0], m.first) if rules else m.frontends, 2):
            ola = m.at(OLA, daemon)
            assert namespace(ola) == USERS_NAMESPACE
            assert {line for line in listed(ola) if "Other Users" not in line} == folders
            assert listed(ola, 'LSUB "" *') == subscribed
            for folder in "Sent", "Work/2026", "bob@x.org/Offers":
                save(ola, folder)
                assert status(m.at("admin"), f"user/ola/{folder}@firm.example") == count
        save(m.at(OLA), "New")
        assert status(m.at("admin"), "user/ola/New@firm.example") == 1
        assert shared_folders(m) == [] and "ola" not in said(m.at(EVE), 'LIST "" *')
        assert exposed(m) == {}


def test_administration_with_the_names_of_users():
    with firm(backends=TWO_SERVERS) as m:
        m.roost("domain", "create", "other.example")
        m.create_account(TOM)
        m.roost("domain", "set", "firm.example", "--quota", "1G")
        appoint(m)
        ola, eve = m.at(OLA), m.at(EVE)
        assert '"Other Users/eve"' in said(ola, 'LIST "" "Other Users/%"') and "tom" not in said(ola, 'LIST "" *')
        save(ola, '"Other Users/eve/Notes"')
        assert status(eve, "Notes") == 1
        said(ola, 'SETQUOTA "Other Users/eve" (STORAGE 100)')
        assert "STORAGE 0 100" in said(eve, "GETQUOTAROOT INBOX")
        said(ola, "GETQUOTA @firm.example")

        save(ola, '"Shared Folders/news"')
        assert "news" not in said(eve, 'LIST "" *')
        said(ola, 'SETACL "Shared Folders/news" eve lr')
        assert status(eve, '"Shared Folders/news"') == 1

        said(ola, 'CREATE "Other Users/new"')
        wait_for(lambda: "new@firm.example" in m.roost("user", "list").stdout, "the INBOX has an account")
        said(ola, 'RENAME "Other Users/new" "Other Users/newer"')
        assert "newer@firm.example" in m.roost("user", "list").stdout
        said(ola, 'DELETE "Other Users/newer"')
        assert "newer" not in said(ola, 'LIST "" *')
        for command in 'SELECT "Other Users/tom@other.example"', 'CREATE "Shared Folders/user"', "DELETE INBOX", "GETQUOTA @other.example":
            assert ola.cmd(command)[1].startswith("NO"), command


def test_other_domains_give_only_the_rights_of_a_user():
    with firm(crossdomains="yes") as m:
        m.roost("domain", "create", "other.example")
        m.create_account(TOM)
        said(m.at(TOM), f"SETACL Sent {OLA} lr")
        before = {line for line in listed(m.at(OLA)) if TOM in line}
        appoint(m)
        ola, toms = m.at(OLA), f"Other Users/{TOM}"
        assert before and {line for line in listed(ola) if TOM in line} == before
        said(ola, f'EXAMINE "{toms}/Sent"')
        said(ola, f'SELECT "Other Users/{EVE}"')
        for command in (f'SELECT "{toms}"', f'DELETE "{toms}"', f'SETACL "{toms}/Sent" {OLA} lra', f'SETQUOTA "{toms}" ()',
                        'CREATE "Other Users/new@other.example"', 'CREATE "Shared Folders/x@other.example"', 'CREATE "Other Users/new"',
                        f'RENAME "Other Users/{EVE}" "Other Users/eve@other.example"', f'RENAME "{toms}" "Other Users/tom@firm.example"'):
            assert ola.cmd(command)[1].startswith("NO"), command


def test_the_other_protocols():
    with firm(web=True, rules=OPEN_BACKENDS) as m:
        front = m.frontends[0]
        save(m.at(OLA))
        url, = generate(m.at(OLA), rump("authuser", "/Sent/;UID=1", "ola%40firm.example"))
        install(front.sieve, OLA, 'require ["fileinto", "copy", "mailbox"]; fileinto :copy :create "Filed";')

        def views():
            with contextlib.closing(dav.Client(front, OLA)) as d:
                folders = sorted(box["name"] for box in d.mail.call("Mailbox/get")["list"])
                return list(d.mail.session()["accounts"]), folders, sorted(d.members(d.addressbooks))

        assert delivery_code(front, OLA) == 250
        before = views()
        appoint(m)
        assert views() == before and all(before)
        assert delivery_code(front, OLA) == 250 and status(m.at(OLA), "Filed") == 2
        assert Pop3(front.pop3, OLA).ok("STAT").split()[0] == "2"
        for daemon in front, m.first:
            assert urlfetch(m.at(EVE, daemon), url) == [TEXT.encode()]

        api = Api(f"127.0.0.1:{front.api}", basic(OLA, PASSWORD))
        assert api.get("/domains/firm.example")["admins_keep_names"]
        api.post("/users", {"name": "new@firm.example", "password": "a long password"})
        api.post("/folders", {"name": "Sales@firm.example"})
        assert status(m.at(OLA), '"Shared Folders/Sales"') == 0


def test_a_session_keeps_its_names_across_a_failover():
    with firm(backends={"backenda": ["backenda1", "backenda2"]}) as m:
        appoint(m)
        master = wait_for(m.in_sync_master, "both members are in sync")
        ola = m.at(OLA)
        save(ola)
        said(ola, "SELECT Sent")
        master.kill()
        save(ola)
        said(ola, "CREATE Copies")
        said(ola, "COPY 1 Copies")
        assert [status(m.at("admin"), f"user/ola/{name}@firm.example") for name in ("Sent", "Copies")] == [2, 1]
        assert shared_folders(m) == []


def test_a_move_a_restore_and_a_reused_name(tmp_path):
    with firm(backends=TWO_SERVERS) as m:
        appoint(m)
        save(m.at(OLA))
        m.roost("backup", tmp_path / "backup", m.first)
        m.roost("user", "move", OLA, "backendb")
        ola = m.at(OLA)
        save(ola)
        assert status(m.at("admin"), "user/ola/Sent@firm.example") == 2

        said(ola, "DELETE Sent")
        m.roost("restore", "--from", tmp_path / "backup", "--user", OLA)
        assert status(m.at(OLA), "Sent") == 1
        assert "Other Users/eve" in said(m.at(OLA), 'LIST "" *')

        m.roost("user", "delete", OLA)
        m.create_account(OLA, "backenda")
        assert status(m.at(OLA), "Sent") == 0 and "eve" not in said(m.at(OLA), 'LIST "" *')
        assert shared_folders(m) == [] and exposed(m) == {}


@pytest.mark.parametrize("frontend, backend", [("yes", "no"), ("no", "yes")])
def test_the_frontend_decides_for_its_sessions(frontend, backend):
    with firm(frontend, backend, rules=OPEN_BACKENDS) as m:
        assert KEY in appoint(m)
        ola = m.at(OLA)
        said(ola, "ENABLE XUSERNAMES")
        assert namespace(ola) == (USERS_NAMESPACE if frontend == "yes" else ADMINS_NAMESPACE)
        save(ola, "Sent" if frontend == "yes" else "INBOX/Sent")
        assert status(m.at("admin"), "user/ola/Sent@firm.example") == 1 and shared_folders(m) == []

        direct = m.at(OLA, m.first)
        said(direct, "ENABLE XUSERNAMES")
        assert namespace(direct) == (USERS_NAMESPACE if backend == "yes" else ADMINS_NAMESPACE)
        advice = wait_for(lambda: exposed(m), "the status names her")[OLA]["advice"]
        assert ("frontend1" in advice, "backenda1" in advice) == (frontend == "no", backend == "no")


def test_without_the_key_the_appointment_and_the_status_warn():
    with firm("no", "no", TWO_SERVERS, web=True, acl="anyone lrs", admins="admin listed@firm.example") as m:
        front = m.frontends[0]
        api = Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD))
        for name in "listed", "empty", "colleague":
            m.create_account(f"{name}@firm.example")
        save(m.at(OLA))
        assert delivery_code(front, "listed@firm.example") == 250
        assert not api.get("/domains/firm.example")["admins_keep_names"]
        for user in OLA, "empty@firm.example":
            assert appoint(m, user).startswith("warning: ")
        assert KEY in api.request("PUT", f"/domains/firm.example/admins/{EVE}").headers["Roost-Warning"]
        assert namespace(m.at(OLA)) == ADMINS_NAMESPACE
        save(m.at(OLA))
        assert status(m.at("colleague@firm.example"), '"Shared Folders/Sent"') == 1 and "Sent@firm.example" in m.roost("folder", "list").stdout
        m.roost("acl", "remove", "--recursive", "Sent@firm.example", "anyone")
        assert "Shared Folders/Sent" not in said(m.at("colleague@firm.example"), 'LIST "" *')
        wait_for(lambda: set(exposed(m)) == {OLA, "listed@firm.example"}, "the status names those who have mail")
        assert OLA in exposed(m)[OLA]["text"]

        assert delivery_code(front, EVE) == 250
        wait_for(lambda: EVE in exposed(m), "the status notices the first message")
        assert m.roost("domain", "set", "firm.example", "--remove-admin", "ola").stderr == ""
        wait_for(lambda: OLA not in exposed(m), "a former administrator is not named")

        for daemon in front, *m.members.values():
            assert EVE in exposed(m)
            reload(daemon, **{KEY: "yes"})
        assert exposed(m) == {}
        assert namespace(m.at(EVE)) == namespace(m.at("listed@firm.example")) == USERS_NAMESPACE
        wait_for(lambda: appoint(m) == "", "all daemons have published the key")
        assert "Roost-Warning" not in api.request("PUT", f"/domains/firm.example/admins/{EVE}").headers


def test_without_altnamespace_the_warnings_need_both_keys():
    with firm(acl="anyone lrs", altnamespace="no") as m:
        save(m.at(OLA), "INBOX/Sent")
        assert "defaultacl" in appoint(m)
        assert "backenda1" in wait_for(lambda: exposed(m), "the status names her")[OLA]["advice"]
        reload(m.first, defaultacl="none")
        assert exposed(m) == {}
        save(m.at(OLA))
        assert '"/" Sent' in said(m.at(OLA), 'LIST "" *') and '"/" Sent' not in said(m.at(EVE), 'LIST "" *')


@pytest.mark.slow
@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_backend_gets_no_name_that_it_would_misread():
    with firm("yes", acl="anyone lrs", release=released.executable(released.LAST)) as m:
        assert KEY in appoint(m)
        with pytest.raises(EOFError, match=r"BYE \[UNAVAILABLE\] a server must be upgraded"):
            m.at(OLA).cmd("CREATE Private")
        assert shared_folders(m) == []
        save(m.at(EVE))

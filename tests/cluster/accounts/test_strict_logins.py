"""strict_logins, in a network namespace whose loopback interface has all of 10.0.0.0/8."""
import contextlib
import pathlib
import socket

import pytest

from addresses import AuthClient
from authenticator import Passkey, Person
from hosts import add_address, edit, own_network
from login import WHERE, Client, plain, port_of
from roost import PASSWORD, Murder, free_port, reload, scram_line, server_salt, wait_for
from watched import problems

OFFICE, OUTSIDE = "10.1.0.1", "10.2.0.1"
KEYS = {"strict_logins": "yes", "admins": "admin robot chief@one.example", "command_accounts": "robot", "privileged_networks": OFFICE,
        "allowplaintext": "yes", "login_delay_ms": 0, "virtdomains": "userid", "defaultdomain": "example.org"}
FRONT = ["frontend-imap", "frontend-pop3", "frontend-sieve"]
INNER = [where for where in (*WHERE, "backend-sieve") if where not in FRONT]
EARLIER_SITE = {"restrict_backends": None, "domain_admins_keep_names": None}  # so only strict_logins keeps users from backends
ANN, APPOINTED, LISTED = "ann@one.example", "boss@one.example", "chief@one.example"


@pytest.fixture(scope="module")
def network():
    with own_network():
        add_address(OFFICE)
        yield


@contextlib.contextmanager
def strict_cluster(rules, *members):
    m = Murder(users=["robot", "filed"], backends={"backenda": members}, limits=KEYS, sieve=True, rules=rules)
    if m.is_restricted:
        with open(m.first.values["users_file"], "a") as f:
            f.write(scram_line("robot", PASSWORD, 4096, server_salt("backenda")))
    m.mupdate.values.update(KEYS)
    edit(pathlib.Path(m.config), "authname: admin", "authname: robot")
    m.smtp = free_port()
    try:
        m.front = m.start().add_frontend({**KEYS, "dovecot_auth_listen": f"127.0.0.1:{m.smtp}"}, web=True)
        m.roost("domain", "create", "one.example")
        for name in ANN, APPOINTED, LISTED:
            m.create_account(name)
        m.roost("domain", "set", "one.example", "--add-admin", APPOINTED)
        yield m
    finally:
        m.stop()


@pytest.fixture(scope="module", params=[None, EARLIER_SITE], ids=["new", "earlier"])
def rules(request):
    return request.param


@pytest.fixture(scope="module")
def m(network, rules):
    with strict_cluster(rules, "backenda1") as cluster:
        yield cluster


def logs_in(m, where, name, password=PASSWORD, acting_as="", source=None):
    with contextlib.closing(Client(m, where, source)) as c:
        return c.auth("PLAIN", f"{acting_as}\0{name}\0{password}".encode())[0] == "ok"


def succeeds(c, command):
    return c.cmd(command)[1].startswith("OK")


def session(m, name, password=PASSWORD):
    c = Client(m, "frontend-imap").raw
    assert succeeds(c, "AUTHENTICATE PLAIN " + plain(name, password))
    return contextlib.closing(c)


def new_app_password(m, name):
    return m.json("user", "app-password", "add", name, "phone")["password"]


def all_output(port, source):
    with socket.create_connection(("127.0.0.1", port), 20, (source, 0)) as s, s.makefile() as f:
        return f.read()


@pytest.mark.parametrize("where", INNER)
def test_an_inner_port_admits_only_listed_addresses(m, where):
    form = {"imap": "* BYE [UNAVAILABLE] %s\n", "pop3": "-ERR [SYS/TEMP] %s\n", "lmtp": "421 4.3.2 %s\n", "sieve": 'BYE (TRYLATER) "%s"\n',
            "mupdate": '* BYE "%s"\n'}[where.split("-")[-1]]
    assert all_output(port_of(m, where), OUTSIDE) == form % f"{OUTSIDE} is not in privileged_networks"
    assert logs_in(m, where, "robot", acting_as=ANN if "pop3" in where else "", source=OFFICE)


def test_the_port_for_replication_is_closed_too(m):
    for _ in range(5):
        assert all_output(int(m.first.values["sync_listen"].split(":")[1]), "10.2.0.2") == ""
    wait_for(lambda: "address=10.2.0.2" in m.first.text(), "the log names the address")
    assert m.first.text().count("address=10.2.0.2") == 1
    assert ("daemon_unlisted", "backenda1") not in problems(m.first), "a scan is no problem of the site"


def test_a_host_is_admitted_by_name_after_a_reload(m):
    """The resolver reads 10.4.1 as 10.4.0.1, without DNS."""
    reload(m.first, privileged_networks=f"{OFFICE} 10.4.1")
    assert logs_in(m, "backend-imap", "robot", source="10.4.0.1") and "BYE" in all_output(m.first.imap, "10.4.0.2")
    reload(m.first, privileged_networks=OFFICE)
    assert "BYE" in all_output(m.first.imap, "10.4.0.1")


def test_people_log_in_only_at_frontends(m):
    with session(m, "robot") as c:
        assert succeeds(c, "CREATE user/filed")
    for name, password in (ANN, PASSWORD), (ANN, new_app_password(m, ANN)), (LISTED, PASSWORD), ("filed", PASSWORD):
        assert [where for where in FRONT if logs_in(m, where, name, password, source=OUTSIDE)] == FRONT
        with AuthClient(m.smtp) as postfix:
            assert postfix.plain(name, password, client=OUTSIDE)[0] == "OK"
        assert [where for where in INNER if "frontend" not in where and logs_in(m, where, name, password)] == []
    for name in ANN, "admin", "ADMIN@example.org":
        for where in "backend-imap", "mupdate":
            with contextlib.closing(Client(m, where)) as c:
                assert c.scram(name)[0] == "no" and len(c.said) == len(wrong_exchange(m, where, name)), "the server must not confirm the password"


def wrong_exchange(m, where, name):
    with contextlib.closing(Client(m, where)) as c:
        c.scram(name, "wrong")
        return c.said


def test_users_are_offered_scram_only_on_request(m):
    def offered(where):
        with contextlib.closing(Client(m, where)) as c:
            return c.mechanisms()
    assert [offered(where) for where in FRONT] == [["PLAIN", "LOGIN"]] * len(FRONT)
    assert "SCRAM-SHA-256" in offered("backend-imap") and "SCRAM-SHA-256" in offered("mupdate")
    reload(m.front, sasl_mech_list="PLAIN SCRAM-SHA-256")
    with contextlib.closing(Client(m, "frontend-imap")) as c:
        assert c.scram(ANN)[0] == "ok"
    reload(m.front, sasl_mech_list=None)


def test_an_administrators_password_needs_the_factor_everywhere(m, tmp_path):
    admin, personal = Person(f"127.0.0.1:{m.front.api}", "admin", PASSWORD), tmp_path / "admin.conf"
    personal.write_text(pathlib.Path(m.config).read_text().replace("robot", "admin"))
    assert logs_in(m, "frontend-imap", "admin", acting_as=ANN)
    with session(m, "admin") as c:
        console = admin.enrol(Passkey())
        assert c.line().startswith("* BYE")
    assert [where for where in FRONT + INNER for user in ("", ANN) if logs_in(m, where, "admin", acting_as=user)] == []
    assert "authentication failed" in m.roost("factor", "remove", "admin", "--all", "-C", personal, status=1)
    console.post("/users", {"name": "new@one.example", "password": PASSWORD})
    console.patch("/users/new@one.example/quota", {"quota": "10M"})

    # The commands keep working under every rule, and help an administrator who has lost the factor.
    m.roost("factor", "require", "admins")
    m.roost("factor", "remove", "admin", "--all")
    assert logs_in(m, "frontend-imap", "robot") and not logs_in(m, "frontend-imap", "admin") and admin.send().json["must_enrol"]
    m.roost("factor", "require", "nobody")
    assert logs_in(m, "frontend-imap", "admin")


def inbox_of(m, user):
    """In the names of a domain's administrator."""
    return f"user/{user}" if m.rules == EARLIER_SITE else f'"Other Users/{user}"'


def check_ordinary_rights(m, c, name):
    assert not any("ann" in line for line in c.cmd('LIST "" *')[0])
    ann, eve = inbox_of(m, "ann"), inbox_of(m, "eve")
    commands = f"SETACL {ann} {name} lrx", f"GETACL {ann}", f"DELETE {ann}", f"RENAME {ann} {eve}", f"CREATE {eve}", f"SETQUOTA {ann} (STORAGE 1)"
    assert [command for command in commands if succeeds(c, command)] == []
    assert succeeds(c, "SELECT INBOX")


@pytest.mark.parametrize("name", [APPOINTED, LISTED])
def test_an_application_password_has_no_role(m, name):
    password = new_app_password(m, name)
    assert [where for where in FRONT if logs_in(m, where, name, password, acting_as=ANN)] == []
    assert [where for where in FRONT if logs_in(m, where, name, acting_as=ANN)] == FRONT
    with session(m, name) as desk, session(m, name, password) as phone:
        assert succeeds(desk, "GETACL " + inbox_of(m, "ann"))
        check_ordinary_rights(m, phone, name)
        assert succeeds(phone, "CREATE INBOX/Notes") and succeeds(desk, "SELECT INBOX/Notes") and succeeds(desk, "GETACL " + inbox_of(m, "ann"))
        assert phone.cmd('LIST "" INBOX*')[0] == desk.cmd('LIST "" INBOX*')[0]


def test_a_failover_gives_an_application_password_no_role(network, rules):
    with strict_cluster(rules, "backenda1", "backenda2") as m, session(m, APPOINTED, new_app_password(m, APPOINTED)) as phone:
        check_ordinary_rights(m, phone, APPOINTED)
        m.in_sync_master().kill()
        check_ordinary_rights(m, phone, APPOINTED)


def test_the_status_names_a_member_with_an_unlisted_address(network):
    pair = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={**KEYS, "privileged_networks": "10.9.0.1"})
    for d in pair.members.values():
        d.values.update({key: d.values[key].replace("127.0.0.1", OFFICE) for key in ("sync_listen", "sync_peers")})
    try:
        for d in pair.mupdate, *pair.members.values():
            d.start()
        wait_for(lambda: any(f"repeated connections from {OFFICE}" in text for d in pair.members.values() for text in problems(d).values()), "the warning",
                 timeout=90, pause=1)
        for d in pair.members.values():
            reload(d, privileged_networks="10.1.1")
        pair.in_sync_master()
    finally:
        pair.stop()


@pytest.mark.parametrize("text, message", [
    ("admins: a\nstrict_logins: yes", "needs command_accounts"), ("admins: a\ncommand_accounts: b", "b must also be in admins"),
    ("admins: a\ncommand_accounts: a\nstrict_logins: yes", "needs a login process")])
def test_incomplete_settings_are_refused(m, tmp_path, text, message):
    (tmp_path / "file").write_text(text + "\n")
    assert message in m.roost("config", "check", tmp_path / "file", "--role", "frontend", status=1)

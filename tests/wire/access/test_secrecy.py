"""Domain administrators, the default domain, reserved user names, hidden mailboxes and partial rights to flags."""
import itertools
import os
import pty
import re
import subprocess

import pytest

import released
from fixtures import at_open_backends, murder_for_logins as cluster  # noqa: F401
from imap_commands import messages, ok
from lmtp_commands import post
from login import WITH_SCRAM, Client, plain
from managesieve import ManageSieve
from roost import OPEN_BACKENDS, PASSWORD, ROOST, ROOT, Murder, Raw, scram_line, wait_for
from saslauthd import Fake

DOMAINS = {"virtdomains": "userid", "defaultdomain": "Main.test"}
ADMINS = "admin,root@main.test , chief@north.test, deputy@north.test # mallory left, see ticket 7"
KEYS = {**DOMAINS, "admins": ADMINS, "proxyservers": "frontend portal portal@north.test", "login_max_failures": "1000"}
PEOPLE = ["nina@north.test", "sam@south.test", "ida", "mallory", "uwe"]
ACCOUNTS = [*PEOPLE[:-1], "uwe@main.test", "root", "chief@north.test", "deputy@north.test", "portal", "portal@north.test", "anonymous",
            "anyone@north.test", "anyone@main.test", "ida@south.test@main.test"]


def write_tool_config(m):
    m.tools = f"{m.dir}/tools.conf"
    keys = {"mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port, "mupdate_authname": "admin", "mupdate_password": PASSWORD,
            "users_file": m.users, **m.keys_of("commands"), **DOMAINS}
    with open(m.tools, "w") as f:
        f.writelines(f"{key}: {value}\n" for key, value in keys.items())


def tool(m, *words):
    return subprocess.run([ROOST, *words, "-C", m.tools], input=PASSWORD.encode() + b"\n", capture_output=True, timeout=60)


def start_cluster(rules):
    rules = rules and {**rules, "domain_admins_keep_names": None}  # an older site also lacks this key
    m = Murder(users=ACCOUNTS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["second"], sieve=True, rules=rules)
    with open(m.users, "a") as f:
        f.write(scram_line("admin@main.test", "another"))
    with open(f"{m.dir}/groups", "w") as f:
        f.write("crew: ida@main.test, uwe  # formerly: mallory\n")
    keys = {**KEYS, "groups_file": f"{m.dir}/groups"}
    m.mupdate.values.update(KEYS)
    for member in m.members.values():
        member.values.update(keys)
    m.start()
    admin = m.raw(m.add_frontend({**keys, **WITH_SCRAM}).imap).login("admin")
    write_tool_config(m)
    for domain in "north.test", "south.test":
        m.roost("domain", "create", domain, "-C", m.tools)
    for user in PEOPLE:
        ok(admin.cmd(f"CREATE user/{user} backenda!default"))
    admin.close()
    return m


@pytest.fixture(params=["backend", "frontend"])
def role(request):
    return request.param


@pytest.fixture
def daemon(cluster, role):
    return cluster.first if role == "backend" else cluster.frontends[0]


@pytest.fixture
def log_in(daemon):
    sessions = []

    def open_session(user):
        sessions.append(Raw(daemon.imap).login(user))
        return sessions[-1]
    yield open_session
    for c in sessions:
        c.close()


def listed(c, pattern="*"):
    return {line.split('"/" ')[1].strip('"') for line in ok(c.cmd(f'LIST "" "{pattern}"'))}


def acts_as(cluster, where, authcid, authzid):
    c = Client(cluster, where)
    result = c.auth("PLAIN", f"{authzid}\0{authcid}\0{PASSWORD}".encode())[0]
    c.close()
    return result == "ok"


# Every form of a command that names a mailbox, which is put in place of BOX.
FORMS = [
    "APPEND BOX {3+}\r\nx\r\n", 'APPEND INBOX CATENATE (URL "/URL/;UID=1")', "COPY 1 BOX", "MOVE 1 BOX", "REPLACE 1 BOX {3+}\r\nx\r\n",
    "CREATE BOX", "CREATE BOX backenda", "CREATE BOX backendb", "CREATE BOX default", "CREATE BOX second", "CREATE BOX (USE (\\Junk))",
    "CREATE CHILD", "CREATE CHILD backenda", "CREATE CHILD backendb", "CREATE CHILD default", "CREATE CHILD second",
    "DUMP BOX", "DELETE BOX", "DELETEACL BOX ida", "SETACL BOX mallory lr", "SETACL BOX mallory ?", "GETACL BOX", "LISTRIGHTS BOX ida", 'LISTRIGHTS BOX ""',
    "MYRIGHTS BOX", "ESEARCH IN (mailboxes BOX) ALL", "ESEARCH IN (subtree BOX) ALL", "EXAMINE BOX", "SELECT BOX", "STATUS BOX (MESSAGES)",
    'GENURLAUTH "imap://USER@localhost/URL/;UID=1;URLAUTH=anonymous" INTERNAL', "RESETKEY BOX", "RESETKEY BOX UNKNOWN",
    'URLFETCH "imap://USER@localhost/URL/;UID=1;URLAUTH=anonymous:internal:' + "0" * 64 + '"',
    "GETQUOTA BOX", "GETQUOTAROOT BOX", "SETQUOTA BOX (STORAGE 1)", "GETMETADATA BOX /shared/comment", 'SETMETADATA BOX (/private/comment "x")',
    'GETANNOTATION BOX "*" "*"', 'SETANNOTATION BOX "/comment" ("value.priv" "x")', "GETMETADATA PATTERN /shared/comment",
    'SETMETADATA PATTERN (/private/comment "x")',
    'LIST "" BOX', 'LIST "" BOX RETURN (CHILDREN MYRIGHTS STATUS (MESSAGES))', "SUBSCRIBE BOX", 'LSUB "" BOX', 'LIST (SUBSCRIBED) "" BOX',
    "UNSUBSCRIBE BOX", "NOTIFY SET STATUS (subtree BOX (MessageNew MessageExpunge))", "NOTIFY SET STATUS (mailboxes BOX (MessageNew MessageExpunge))",
    "RENAME BOX Mine", "RENAME BOX BOX", "RENAME BOX BOX backenda", "RENAME BOX BOX backendb", "RENAME BOX Mine default", "RENAME BOX Mine second",
    "RENAME BOX CHILD", "RENAME INBOX BOX", "RECONSTRUCT BOX", "XFER BOX backenda", "XFER BOX backendb", "XFERCHECK BOX", "XSCRIPTS BOX",
    'XADDSCRIPT BOX "s" "keep;"']
NO_MAILBOX = """AUTHENTICATE CANCELUPDATE CAPABILITY CHECK CLOSE COMPRESS ENABLE EXPUNGE FETCH GETJMAPACCESS ID IDLE LOGIN LOGOUT NAMESPACE NOOP SEARCH
    SORT STARTTLS STORE THREAD UNAUTHENTICATE UNSELECT XSESSIONS""".split()
DAEMONS_ONLY = "XAUTOCREATE XCARRY XCAUSE XFILE XFOLLOW XJMAP XJMAPWATCH XKEPT XOPERATION XPEER XQUARANTINE XRESUME XRETRACT".split()


def answers(c, user, name):
    """The answer to each form for the mailbox NAME, with the name itself masked."""
    local, at, domain = name.partition("@")
    result = {}
    for form in FORMS:
        ok(c.cmd("SELECT INBOX"))
        text = form.replace("BOX", f'"{name}"').replace(f'IN"{name}"', "INBOX").replace("CHILD ", f'"{local}/x{at}{domain}" ')
        text = re.sub("CHILD$", f'"{local}/x{at}{domain}"', text).replace("/URL/", f"/{name.replace(' ', '%20').replace('@', '%40')}/")
        text = text.replace("PATTERN", f'"{local}%{at}{domain}"')
        lines, end = c.cmd(text.replace("USER", user.replace("@", "%40")))
        result[form] = re.sub(r"\bx\d+\b", "TAG", "\n".join([*lines, end]).replace(local.split("/")[-1], "NAME"))
        if form.startswith("NOTIFY"):
            ok(c.cmd("NOTIFY NONE"))
    return result


def test_the_forms_cover_the_command_table():
    with open(f"{ROOT}/src/protocol/imap/imap_command.c") as f:
        commands = set(re.findall(r'\] = \{ "(\w+)", IMAP_', f.read()))
    assert commands == {form.split()[0] for form in FORMS} | {*NO_MAILBOX, *DAEMONS_ONLY}


@pytest.mark.parametrize("hidden, missing", [("Other Users/ida/Diary", "Other Users/ida/Novel"), ("Other Users/uwe", "Other Users/zoe"),
                                             ("Shared Folders/Board", "Shared Folders/Plank")])
def test_hidden_and_missing_mailboxes_get_the_same_answer(cluster, daemon, log_in, hidden, missing):
    admin = cluster.raw(cluster.frontends[0].imap).login("admin")
    admin.cmd("CREATE user/ida/Diary")
    admin.cmd("CREATE Board backendb")
    for line in "SETACL user/ida/Diary anyone p", "DELETEACL Board anyone", "SETQUOTA user/ida/Diary (STORAGE 50)":
        ok(admin.cmd(line))
    admin.close()
    post(daemon, "mallory")
    c = log_in("mallory")
    assert answers(c, "mallory", hidden) == answers(c, "mallory", missing)


@at_open_backends
def test_a_domain_administrator_learns_nothing_about_other_domains(daemon, log_in):
    admin, deputy = log_in("admin"), log_in("deputy@north.test")
    admin.cmd("CREATE user/deputy@north.test backenda")
    post(daemon, "deputy@north.test")
    for hidden, missing in ("user/sam@south.test", "user/pat@south.test"), ("user/uwe@main.test", "user/zoe@main.test"):
        found = answers(deputy, "deputy@north.test", hidden)
        assert found == answers(deputy, "deputy@north.test", missing)
        assert {form.split()[0] for form, text in found.items() if text.split("\n")[-1].startswith("OK")} <= {"ESEARCH", "LIST", "LSUB", "NOTIFY", "URLFETCH"}
    assert "NONEXISTENT" in deputy.cmd("DELETE user/ida")[1]
    assert listed(deputy) == {"INBOX", "user", "user/nina"}
    assert listed(deputy, "DELETED*") == set()


@pytest.mark.parametrize("role", ["frontend"])
def test_the_names_of_users_show_a_domain_administrator_no_other_domain(cluster, daemon, log_in):
    """CREATE succeeds for both names, with a folder in the administrator's own domain."""
    def answers_for(user):
        found = answers(deputy, "deputy@north.test", f"Other Users/{user}")
        return {form: re.sub(r"MAILBOXID \S+", "", text) for form, text in found.items()}

    def foreign_mailboxes():
        return [line for line in cluster.roost("mailbox", "list").splitlines() if not line.startswith("north.test!")]

    log_in("admin").cmd("CREATE user/deputy@north.test backenda")
    post(daemon, "deputy@north.test")
    deputy, before = log_in("deputy@north.test"), foreign_mailboxes()
    assert listed(deputy) == {"INBOX", "Other Users", "Other Users/nina"}
    for hidden, missing in ("sam@south.test", "pat@south.test"), ("uwe@main.test", "zoe@main.test"):
        assert answers_for(hidden) == answers_for(missing)
    assert foreign_mailboxes() == before


@at_open_backends
def test_a_domain_administrator_manages_the_domain(log_in):
    chief, admin = log_in("chief@north.test"), log_in("admin")
    for line in ("CREATE user/olaf", "CREATE user/olaf/a@b@north.test", "CREATE Notices@North.test", "SETACL Notices nina lri",
                 "SETQUOTA user/olaf (STORAGE 77)", "RENAME user/olaf user/olga", "EXAMINE user/nina@north.test"):
        ok(chief.cmd(line))
    assert {"user/olga", "user/olga/a@b@north.test", "Notices"} <= listed(chief)
    assert "nina@north.test lri" in ok(admin.cmd("GETACL Notices@north.test"))[0]
    assert "77" in ok(chief.cmd("GETQUOTA user/olga"))[0] and "77" in ok(admin.cmd("GETQUOTA user/olga@north.test"))[0]
    for line in ("RENAME user/olga user/olga@south.test", "RENAME user/olga user/olga@main.test", "RENAME user Staff", "XFER user/olga backendb",
                 "RENAME user/olga user/olga backendb", "CREATE user/per backendb", "CREATE user/per second", 'SETMETADATA "" (/shared/comment "x")',
                 "XSCRIPTS user/olga", "XFERCHECK user/olga", 'XSESSIONS "LIST"', 'XFILE "a"', 'XKEPT "EXPUNGED" "user.olga" "1"', "XAUTOCREATE"):
        assert not chief.cmd(line)[1].startswith("OK"), line
    ok(chief.cmd("DELETE user/olga"))
    ok(chief.cmd("DELETE Notices"))
    wait_for(lambda: not listed(admin, "user/olga*"), "the user is deleted")


def test_whom_a_domain_administrator_may_act_as(cluster, role):
    for where in f"{role}-imap", f"{role}-pop3", f"{role}-sieve":
        assert acts_as(cluster, where, "chief@north.test", "nina@North.test"), where
        for other in "sam@south.test", "ida", "ida@main.test", "nina", "admin", "frontend", "portal@north.test", "deputy@north.test":
            assert not acts_as(cluster, where, "chief@north.test", other), (where, other)
    assert acts_as(cluster, f"{role}-imap", "root", "sam@south.test"), "an administrator of the default domain administers all"


@at_open_backends
def test_a_domain_administrator_has_no_rights_in_the_cluster(cluster):
    for where in "mupdate", "frontend-lmtp":
        assert acts_as(cluster, where, "root", "")
        assert not acts_as(cluster, where, "chief@north.test", "") and not acts_as(cluster, where, "chief@north.test", "admin")
    assert not acts_as(cluster, "frontend-imap", "portal", "chief@north.test")
    admin = ManageSieve(cluster.first.sieve, "admin")
    admin.put("site", "keep;")
    deputy = cluster.raw().login("deputy@north.test")
    deputy.cmd("CREATE INBOX")
    assert "site" in str(admin.names()) and "site" not in str(ManageSieve(cluster.first.sieve, "deputy@north.test").names())


def test_both_forms_of_a_name_log_in(cluster, role, daemon):
    post(daemon, "uwe@main.test")
    post(daemon, "ida")
    for name in "ida", "ida@MAIN.test", "uwe", "Uwe@main.test":
        for attempt in Client.login, Client.bare, lambda c, user: c.scram(user)[0]:
            c = Client(cluster, f"{role}-imap")
            assert attempt(c, name) == "ok" and messages(c.raw) > 0, name
            c.close()
        assert acts_as(cluster, f"{role}-pop3", name, name.split("@")[0])
    salts = {Client(cluster, f"{role}-imap").scram(name)[1]["s"] for name in ("nobody", "nobody@main.test")}
    assert len(salts) == 1, "an unknown user must look like a known one"


def test_the_default_domain_gives_nobody_another_identity(cluster, role):
    where = f"{role}-imap"
    assert Client(cluster, where).login("admin@main.test", "another") == "no"
    assert Client(cluster, where).login("ida@south.test@main.test") == "no"
    assert not acts_as(cluster, "frontend-imap", "portal", "admin@main.test")
    assert Client(cluster, where).login("admin") == "ok"


def test_rights_and_groups_know_both_forms(log_in):
    owner, ida, uwe, mallory = (log_in(user) for user in ("admin", "ida", "uwe@main.test", "mallory"))
    for line in "CREATE Plans backenda", "DELETEACL Plans anyone", "SETACL Plans ida@main.test lr":
        ok(owner.cmd(line))
    assert "Shared Folders/Plans" in listed(ida) - listed(uwe)
    for line in "SETACL Plans group:crew lrs", "SETACL Plans -uwe@main.test s", "DELETEACL Plans ida", "SETACL Plans anyone@main.test lr":
        ok(owner.cmd(line))
    assert "ida" not in ok(owner.cmd("GETACL Plans"))[0]
    assert [ok(c.cmd('MYRIGHTS "Shared Folders/Plans"'))[0].split()[-1] for c in (ida, uwe)] == ["lrs", "lr"]
    assert "Shared Folders/Plans" not in listed(mallory)
    ok(owner.cmd("DELETE Plans"))


def test_tools_know_both_forms(cluster):
    assert tool(cluster, "user", "create", "tess@main.test").returncode == 0
    assert tool(cluster, "user", "add", "tess").returncode == 1
    assert tool(cluster, "user", "passwd", "tess").returncode == 0
    c = cluster.raw(cluster.frontends[0].imap).login("tess@main.test")
    with open(cluster.users, "a") as f:
        f.write(scram_line("tess", "second"))
    assert tool(cluster, "user", "delete", "tess").returncode == 0
    assert c.line().startswith("* BYE")
    with open(cluster.users) as f:
        assert "tess" not in f.read()


def test_reserved_names_are_refused(cluster, role, log_in):
    admin = log_in("admin")
    for name in "Anyone", "anyone@main.test", "anyone@north.test", "anonymous", "group:crew", "-ida":
        for line in f"CREATE user/{name}", f"RENAME user/ida user/{name}", f"RENAME user/ida/Nothing user/{name}":
            assert admin.cmd(line)[1].startswith("NO"), line
        assert not acts_as(cluster, f"{role}-imap", "admin", name) and not acts_as(cluster, f"{role}-imap", name, "")
    assert "CANNOT" in admin.cmd("CREATE user/anyone/Drafts")[1]


def test_tools_refuse_reserved_names(cluster):
    for words in ("add", "anyone"), ("create", "ANONYMOUS"), ("rename", "ida", "anyone@south.test"):
        result = tool(cluster, "user", *words)
        assert result.returncode == 1 and b"lists of rights" in result.stderr, words


@pytest.mark.parametrize("rights", ["".join(letters) for n in (1, 2, 3) for letters in itertools.combinations("stw", n)])
def test_replacing_flags_changes_exactly_those_allowed(cluster, rights):
    owner, guest = cluster.raw().login("ida"), cluster.raw().login("uwe")
    needs = {"\\Seen": "s", "\\Deleted": "t", "\\Flagged": "w", "old": "w", "\\Draft": "w", "new": "w"}
    for line in f"CREATE F{rights}", f"SETACL F{rights} uwe lrstw", f"APPEND F{rights} {{3+}}\r\nx\r\n":
        ok(owner.cmd(line))
    for before, given in ({"\\Seen", "\\Deleted", "\\Flagged", "old"}, set()), ({"\\Flagged", "old"}, {"\\Seen", "\\Deleted", "\\Draft", "new"}):
        for allowed, flags in ("stw", before), (rights, given):
            ok(owner.cmd(f"SETACL F{rights} uwe lr{allowed}"))
            ok(guest.cmd(f'SELECT "Other Users/ida/F{rights}"'))
            ok(guest.cmd(f"STORE 1 FLAGS.SILENT ({' '.join(flags)})"))
        after = set(re.search(r"FLAGS \((.*?)\)", ok(guest.cmd("FETCH 1 FLAGS"))[-1]).group(1).split()) - {"\\Recent"}
        assert after == {flag for flag, right in needs.items() if flag in (given if right in rights else before)}
    owner.close()
    guest.close()


def on_terminal(*args):
    master, slave = pty.openpty()
    subprocess.run([ROOST, *args], stdout=slave, stderr=slave, timeout=60)
    os.write(slave, b"END")
    shown = b""
    while not shown.endswith(b"END"):
        shown += os.read(master, 4096)
    os.close(master)
    os.close(slave)
    return shown[:-3].replace(b"\r\r\n", b"\n").replace(b"\r\n", b"\n").decode()


def test_terminals_get_text_and_pipes_get_the_bytes(cluster):
    script = "# Grüße \x1b]0;title\x07 \x9b2J \x7f\x08 \u202e\r\nkeep;\r\n"
    ManageSieve(cluster.first.sieve, "ida").put("odd", script)
    assert on_terminal("sieve", "list", "ida", "odd", "-C", cluster.tools) == "# Grüße \\x1b]0;title\\x07 \\u009b2J \\x7f\\x08 \\u202e\nkeep;\n"
    assert tool(cluster, "sieve", "list", "ida", "odd").stdout == script.encode()
    assert "\\x9b\\xff" in on_terminal("config", "check", os.fsencode(cluster.dir) + b"/\x9b\xff")


def test_config_check_explains_the_admins(tmp_path):
    path = tmp_path / "roost.conf"
    path.write_text(f"admins: {ADMINS}\nvirtdomains: userid\ndefaultdomain: main.test\n")
    result = subprocess.run([ROOST, "config", "check", path], capture_output=True, text=True, timeout=60)
    assert result.returncode == 0 and "remark" in result.stdout
    assert re.search(r"administers only that domain.*: chief@north.test deputy@north.test\n", result.stdout)


def test_data_under_names_that_were_allowed_before():
    """A backend without the default domain stores the same data as a version that took the two forms for two users."""
    m = Murder(users=["vera@main.test", "bob"], rules={**OPEN_BACKENDS, "virtdomains": None, "defaultdomain": None}).start()
    try:
        admin = m.raw().login("admin")
        for line in "CREATE user/vera", "CREATE user/vera/Old", "SETACL user/vera vera@main.test lrs", "SETACL user/vera/Old vera@main.test lrs":
            ok(admin.cmd(line))
        vera = m.raw()
        vera.line()
        ok(vera.cmd(f"AUTHENTICATE PLAIN {plain('vera@main.test')}"))
        ok(vera.cmd('SUBSCRIBE "Other Users/vera/Old"'))
        ok(vera.cmd('SETMETADATA "Other Users/vera/Old" (/private/comment "mine")'))
        assert m.first.stop() == 0
        m.first.values.update(DOMAINS)
        m.first.start()
        wait_for(lambda: m.imap("admin"), "the backend serves").logout()
        vera = m.raw(m.add_frontend(DOMAINS).imap).login("vera")
        assert ok(vera.cmd('LSUB "" "*"'))[-1].endswith("Old")  # a new frontend may first announce its capabilities
        assert "mine" in ok(vera.cmd("GETMETADATA Old /private/comment"))[-1]
        ok(vera.cmd("SELECT Old"))
    finally:
        m.stop()


def test_seen_state_of_the_short_name_survives_the_transfer():
    m = Murder(users=["vera@main.test", "vera"], limits={"virtdomains": "off"}, site=False).start()
    try:
        admin = m.raw().login("admin")
        for line in "CREATE user/vera", "CREATE News", "SETACL News anyone lrsi", "APPEND News {3+}\r\nx\r\n":
            ok(admin.cmd(line))
        short, long = m.raw().login("vera"), m.raw()
        ok(short.cmd('SELECT "Shared Folders/News"'))
        ok(short.cmd("STORE 1 +FLAGS (\\Seen)"))
        long.line()
        for line in (f"AUTHENTICATE PLAIN {plain('vera@main.test')}", 'SUBSCRIBE "Shared Folders/News"',
                     'SETMETADATA "Shared Folders/News" (/private/comment "mine")'):
            ok(long.cmd(line))
        assert m.first.stop() == 0
        m.first.values.update(DOMAINS)
        m.first.start()
        wait_for(lambda: m.imap("admin"), "the backend serves").logout()
        vera = m.raw().login("vera")
        assert ok(vera.cmd('LSUB "" "*"'))[0].endswith('News"')
        assert "UNSEEN 0" in ok(vera.cmd('STATUS "Shared Folders/News" (UNSEEN)'))[0]
    finally:
        m.stop()


def test_saslauthd_may_know_either_form():
    m = Murder(limits=DOMAINS, site=False)
    saslauthd = Fake(f"{m.dir}/mux")
    saslauthd.behave = lambda name, password, service, realm: b"OK" if (name, realm) in {("kim", ""), ("lou", "main.test")} else b"NO"
    m.first.values.update(sasl_pwcheck_method="saslauthd", sasl_saslauthd_path=saslauthd.path)
    m.start()
    try:
        results = [Client(m, "backend-imap").login(name) for name in ("kim", "kim@main.test", "lou@main.test", "kim@north.test")]
        assert results == ["ok", "ok", "ok", "no"]
    finally:
        saslauthd.stop()
        m.stop()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_user_who_was_called_anyone_can_be_renamed():
    m = Murder(notes_logins=True)
    m.first.executable = released.executable()
    m.start()
    try:
        admin = m.raw().login("admin")
        for line in "CREATE user/anyone", "CREATE News", "SETACL News anyone lr":
            ok(admin.cmd(line))
        assert m.first.stop() == 0
        m.first.executable = ROOST
        m.first.start()
        wait_for(lambda: m.imap("admin"), "the backend serves").logout()
        write_tool_config(m)
        wait_for(lambda: tool(m, "user", "rename", "anyone", "info").returncode == 0, "the user is renamed")
        assert listed(m.raw().login("bob")) == {"Shared Folders", "Shared Folders/News"}
        assert "info lrs" in ok(m.raw().login("admin").cmd("GETACL user/info"))[0]
    finally:
        m.stop()

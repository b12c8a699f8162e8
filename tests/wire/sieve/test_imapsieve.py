"""Scripts that run at IMAP events (RFC 6785)."""
import imaplib
import itertools
import re
import subprocess
import types

import pytest

import mta
from local import Lmtp
from managesieve import ManageSieve
from roost import PASSWORD, ROOST, Murder, wait_for

USERS = [f"u{i}" for i in range(40)]
ENTRY = "/shared/imapsieve/script"
REQUIRE = 'require ["imapsieve", "environment", "variables", "fileinto", "copy", "mailbox", "imap4flags", "editheader", "enotify", "envelope"];\n'
ITEMS = "imap.cause", "imap.mailbox", "imap.changedflags", "imap.user", "imap.email", "location", "phase"
RECORD = 'set "all" "";\n' + "".join(f'if environment :matches "{item}" "*" {{ set "all" "${{all}}|${{1}}"; }}\n' for item in ITEMS) + \
    'addheader "X-Event" "${all}"; fileinto :copy :create "Log";\n'
numbers = itertools.count()


@pytest.fixture(name="world", scope="module")
def start():
    smtp = mta.Smtp()
    m = Murder(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"], sieve=True,
               limits={"smtp_backend": "host", "smtp_host": smtp.address, "sieve_max_sent_per_hour": 3,
                       "metadata_server": "backenda"}).start()
    front = m.add_frontend()
    yield types.SimpleNamespace(m=m, front=front, smtp=smtp, names=iter(USERS), admin=m.raw(front.imap).login("admin"))
    m.stop()
    smtp.close()


def ok(c, command):
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return " ".join([*lines, end])


def message(subject="hello"):
    text = f"From: ann@example.com\r\nSubject: {subject}\r\nMessage-ID: <{next(numbers)}@x>\r\n\r\ntext\r\n"
    return f"{{{len(text)}+}}\r\n{text}"


def store_script(world, user, text, name="events"):
    c = ManageSieve(world.front.sieve, user)
    c.put(name, text)
    c.close()


def settle(world):
    """Wait until the events so far have been handled."""
    def is_settled(member):
        return "event:" not in subprocess.run([ROOST, "dump", "-C", member.config], capture_output=True, text=True, errors="replace", check=True).stdout
    wait_for(lambda: all(map(is_settled, world.m.members.values())), "no event waits")


def set_server_script(world, value, other_entries=""):
    """Returns when the change has reached the copy of each backend."""
    ok(world.admin, f'SETMETADATA "" ({other_entries}{ENTRY} {value})')
    for member in world.m.members.values():
        c = world.m.raw(member.imap).login("admin")
        wait_for(lambda c=c: ("site" in ok(c, f'GETMETADATA "" {ENTRY}')) == (value != "NIL"), "the backend has the entry")
        c.close()


class User:
    """The folder Box has SCRIPT."""

    def __init__(self, world, script=None, *folders, home="backenda"):
        self.world, self.name = world, next(world.names)
        for folder in f" {home}", "/Box", *(f"/{name}" for name in folders):
            ok(world.admin, f"CREATE user/{self.name}{folder}")
        self.imap = world.m.raw(world.front.imap).login(self.name)
        if script:
            store_script(world, self.name, REQUIRE + script)
            self.ok(f'SETMETADATA Box ({ENTRY} "events")')

    def ok(self, *commands):
        return [ok(self.imap, command) for command in commands][-1]

    def fetch(self, box, what):
        c = self.world.m.raw(self.world.front.imap).login(self.name)
        text = ok(c, f"UID FETCH 1:* ({what})") if c.cmd(f"EXAMINE {box}")[1].startswith("OK") else ""
        c.close()
        return text

    def flags(self, box="Box"):
        return [" ".join(sorted(set(f.split()) - {"\\Recent"})) for f in re.findall(r"FLAGS \((.*?)\)", self.fetch(box, "FLAGS"))]

    def events(self):
        settle(self.world)
        text = re.sub(r"  +", " ", self.fetch("Log", "BODY.PEEK[HEADER.FIELDS (X-Event)]"))
        return [tuple(event.split("|")) for event in re.findall(r"X-Event: \|(.*?\|post)", text)]

    def causes(self):
        return [event[0] for event in self.events()]

    def failure(self):
        return wait_for(lambda: re.search(rf"sieve.event.failed .*user={self.name} .*", self.world.m.first.text()), "the failure is logged")[0]


def test_capabilities_name_the_daemons_own_managesieve_port(world):
    for daemon in world.m.first, world.front:
        wait_for(lambda d=daemon: f" IMAPSIEVE=sieve://127.0.0.1:{d.sieve} " in ok(world.m.raw(d.imap).login("u0"), "CAPABILITY"), "it is offered")
        assert " imapsieve " in " ".join(ManageSieve(daemon.sieve).capabilities)
    other = world.m.add_frontend({"imapsieve_url": "sieve://mail.example.org"})
    assert re.findall(r"IMAPSIEVE=\S+", ok(world.m.raw(other.imap).login("u0"), "CAPABILITY")) == ["IMAPSIEVE=sieve://mail.example.org"]


def test_each_command_has_its_cause(world):
    u = User(world, RECORD)
    u.ok(f"APPEND Box {message()}", f"APPEND Box {message()} {message()}", f"APPEND INBOX {message()} {message()} {message()}", "SELECT INBOX",
         "COPY 1 Box", "MOVE 1 Box", f"REPLACE 1 Box {message()}", "SELECT Box", r"STORE 1 +FLAGS (\Flagged work)", "STORE 1 +FLAGS (work)",
         "FETCH 2 BODY.PEEK[]", "FETCH 2 BODY[]", "FETCH 2 BODY[]", r"STORE 1 FLAGS (work \Draft)", "MOVE 3 INBOX")
    wanted = [("APPEND", "")] * 3 + [("COPY", ""), ("COPY", ""), ("APPEND", ""), ("FLAG", r"\Flagged work"), ("FLAG", r"\Seen"), ("FLAG", r"\Flagged \Draft")]
    events = u.events()
    assert [(e[0], e[2]) for e in events] == wanted
    assert {e[1:2] + e[3:] for e in events} == {("Box", u.name, f"{u.name}@example.org", "MS", "post")}
    assert "X-Event" not in u.fetch("Box", "BODY.PEEK[]")


@pytest.mark.parametrize("place", ["backendb", "backenda!two"])
def test_a_move_from_elsewhere_is_a_copy_and_changes_no_flag(world, place):
    u = User(world, RECORD, f"Far {place}")
    u.ok(f"APPEND Far {message()} {message()} {message()}", "SELECT Far", "COPY 1 Box", "MOVE 1 Box", f"REPLACE 1 Box {message()}")
    assert u.causes() == ["COPY", "COPY", "APPEND"]
    u.ok("SELECT Box", "MOVE 1 Far", f"REPLACE 1 Far {message()}", f"APPEND Box {message()}")
    assert u.causes() == ["COPY", "COPY", "APPEND", "APPEND"]


@pytest.mark.parametrize("script, kept, filed", [
    ("keep;", r"\Seen old", []),
    ("discard;", r"\Deleted \Seen old", []),
    ("discard; keep;", r"\Seen old", []),
    ('fileinto "Other";', r"\Deleted \Seen old", [r"\Seen old"]),
    ('fileinto :copy :flags "filed" "Other";', r"\Seen old", ["filed"]),
    (r'if hasflag "old" { removeflag "old"; addflag "\\Flagged new"; }', r"\Flagged \Seen new", []),
    ('keep :flags "only";', "only", []),
])
def test_what_becomes_of_the_original(world, script, kept, filed):
    u = User(world, script, "Other")
    u.ok(f'SETMETADATA Other ({ENTRY} "events")', rf'APPEND Box (\Seen old) "01-Feb-2020 10:00:00 +0000" {message()}')
    settle(world)
    assert (u.flags(), u.flags("Other")) == ([kept], filed)
    assert u.fetch("Other", "INTERNALDATE").count("Feb-2020") == len(filed)


def test_a_script_does_not_trigger_itself(world):
    u = User(world, 'fileinto :copy :flags "copy" "Box"; if hasflag "on" { removeflag "on"; } else { addflag "on"; }')
    u.ok(f"APPEND Box {message()}")
    settle(world)
    assert u.flags() == ["on", "copy"]


def test_mail_goes_out_from_the_owner_within_the_hourly_limit(world):
    u = User(world, 'if header :is "subject" "note" { notify "mailto:pager@example.com"; } else { redirect "away@example.com"; }')
    u.ok(f"APPEND Box {message('note')} {message()} {message()} {message()}")
    assert "sieve_max_sent_per_hour" in u.failure()
    mails = wait_for(lambda: len(world.smtp.mails()) == 3 and world.smtp.mails(), "three mails are sent")
    assert sorted(mail.recipients[0] for mail in mails) == ["away@example.com", "away@example.com", "pager@example.com"]
    assert {mail.sender for mail in mails if mail.recipients == ["away@example.com"]} == {f"{u.name}@example.org"}
    settle(world)
    assert u.flags() == ["", r"\Deleted", r"\Deleted", ""]


@pytest.mark.parametrize("script, cause", [
    ('require "reject";', "reject"), ('require "vacation";', "vacation"), ('require "duplicate";', "duplicate"),
    ('if envelope "to" "x" { keep; }', "envelope"), ('fileinto "Missing";', "Missing")])
def test_a_failing_script_changes_nothing(world, script, cause):
    u = User(world, script + 'fileinto "INBOX"; discard;')
    u.ok(f"APPEND Box {message()}")
    assert cause in u.failure()
    settle(world)
    assert (u.flags(), u.flags("INBOX")) == ([""], [])
    if cause != "Missing":
        master = world.m.raw(world.m.first.imap).login("admin")
        wait_for(lambda: re.search(rf"XFAILINGENTRY .mailbox user/{u.name}/Box: [^*]*{cause}", ok(master, 'XSCRIPTS ""')), "it is listed")
    u.ok(f"SETMETADATA Box ({ENTRY} NIL)")


def test_a_full_quota_leaves_the_original(world):
    u = User(world, 'fileinto "INBOX";')
    ok(world.admin, f"SETQUOTA user/{u.name} (MESSAGE 1)")
    u.ok(f"APPEND Box {message()}")
    assert "quota" in u.failure()
    assert (u.flags(), u.flags("INBOX")) == ([""], [])


def test_a_message_that_is_expunged_at_once_is_still_filtered(world):
    u = User(world, r'if allof (hasflag "\\Deleted", environment :contains "imap.changedflags" "\\Deleted") { fileinto :flags "" "INBOX"; }')
    u.ok(f"APPEND Box {message()}", "SELECT Box", "COPY 1 Box", "COPY 1:2 Box")
    u.imap.send("a STORE 1:4 +FLAGS (\\Deleted)\r\nb EXPUNGE\r\n")
    u.imap.until("b")
    settle(world)
    assert (u.flags(), u.flags("INBOX")) == ([], [""] * 4)


def test_deliveries_and_administrators_cause_no_event(world):
    u = User(world, RECORD)
    u.ok(f'SETMETADATA INBOX ({ENTRY} "events")')
    assert Lmtp(f"127.0.0.1:{world.front.lmtp}").deliver("ann@example.com", [u.name], b"Subject: x\r\n\r\ntext\r\n")[0][0] == 250
    ok(world.admin, f"APPEND user/{u.name}/Box {message()}")
    importer = imaplib.IMAP4("127.0.0.1", world.m.first.imap)
    importer.authenticate("PLAIN", lambda _: f"{u.name}\0admin\0{PASSWORD}".encode())
    assert importer.append("Box", None, None, b"Subject: x\r\n\r\ntext\r\n")[0] == "OK"
    assert not u.causes()


def test_only_the_owner_chooses_the_script_that_runs_with_the_owners_rights(world):
    owner, guest = User(world, RECORD), User(world, "discard;")
    box = f'"Other Users/{owner.name}/Box'
    owner.ok(f"SETACL Box {guest.name} lrswipkxtea")
    for value in '"other"', "NIL":
        assert guest.imap.cmd(f'SETMETADATA {box}" ({ENTRY} {value})')[1].startswith("NO [NOPERM]")
    assert guest.imap.cmd(f'SETMETADATA "" ({ENTRY} "events")')[1].startswith("NO [NOPERM]")
    guest.ok(f'SETMETADATA INBOX ({ENTRY} "events")')
    for name in "Box", "INBOX":
        assert ENTRY in guest.imap.cmd(f'RENAME {name} {box}/Gift"')[1]
    guest.ok(f'APPEND {box}" {message()}')
    assert [event[:4] for event in owner.events()] == [("APPEND", "Box", "", guest.name)]
    assert owner.flags() == [""]


def test_the_servers_entry_applies_where_a_mailbox_has_none(world):
    u = User(world, None, "Empty", "Missing")
    store_script(world, "admin", REQUIRE + 'addflag "site";', "site")
    u.ok(f'SETMETADATA Empty ({ENTRY} "")', f'SETMETADATA Missing ({ENTRY} "site")')
    far = User(world, home="backendb")
    set_server_script(world, '"site"', '/shared/comment "both" ')
    try:
        u.ok(*(f"APPEND {box} {message()}" for box in ("Box", "Empty", "Missing")))
        far.ok(f"APPEND Box {message()}")
        settle(world)
    finally:
        set_server_script(world, "NIL")
    far.ok(f"APPEND Box {message()}")
    settle(world)
    assert [u.flags(box) for box in ("Box", "Empty", "Missing")] == [["site"], [""], [""]]
    assert far.flags() == ["site", ""]
    assert "both" in u.ok('GETMETADATA "" /shared/comment')


def test_a_shared_folder_runs_a_global_script_with_the_rights_of_anyone(world):
    u = User(world)
    store_script(world, "admin", REQUIRE + 'if header :is "subject" "private" { fileinto "Shared Folders/closed"; } redirect :copy "desk@example.com";'
                 'fileinto :copy "Shared Folders/open"; addflag "done";', "desk")
    for command in *(f"CREATE {name} backenda" for name in ("desk", "open", "closed")), f"SETACL desk {u.name} lrswia", "SETACL open anyone lrp", \
            f"SETACL closed {u.name} lri", f'SETMETADATA desk ({ENTRY} "desk")':
        ok(world.admin, command)
    assert u.imap.cmd(f'SETMETADATA "Shared Folders/desk" ({ENTRY} "site")')[1].startswith("NO [NOPERM]")
    u.ok(f'APPEND "Shared Folders/desk" {message()} {message("private")}')
    settle(world)
    assert [u.flags(f'"Shared Folders/{name}"') for name in ("desk", "open", "closed")] == [["done", ""], [""], []]
    mail = wait_for(lambda: [mail for mail in world.smtp.mails() if mail.recipients == ["desk@example.com"]], "it is redirected")[0]
    assert mail.sender == "+desk@example.org"


def test_scripts_that_metadata_names_are_listed_if_they_cannot_run(world):
    def expect(*lines):
        wait_for(lambda: sorted(re.findall(r'XFAILINGENTRY "(.*?)" (?=\*|OK)', ok(master, 'XSCRIPTS ""'))) == list(lines), lines)

    master = world.m.raw(world.m.first.imap).login("admin")
    u = User(world, 'require "include"; include "part";')
    missing = r'script \"events\": line 2: script \"part\" does not exist'
    expect(f"mailbox user/{u.name}/Box: {missing}")
    store_script(world, u.name, "keep;", "part")
    expect()
    store_script(world, "admin", 'require "include"; include "personal"; include :global "lost";', "broken")
    for command in "CREATE news backenda", 'SETMETADATA news (/shared/vendor/cmu/cyrus-imapd/sieve "gone")', f'SETMETADATA "" ({ENTRY} "broken")':
        ok(world.admin, command)
    expect(r'mailbox news: global script \"gone\" does not exist', r'server backenda: global script \"broken\": line 1: global script \"lost\" does not exist')
    for command in "DELETE news", f'SETMETADATA "" ({ENTRY} "typo")':
        ok(world.admin, command)
    expect(r'server backenda: global script \"typo\" does not exist')
    ok(world.admin, f'SETMETADATA "" ({ENTRY} NIL)')
    expect()


def test_a_failed_redirect_returns_only_a_message_that_was_not_kept(world):
    u = User(world, 'redirect "never@example.com"; if header :is "subject" "kept" { keep; }')
    u.ok(f"APPEND Box {message('kept')} {message('gone')}")
    wait_for(lambda: len(re.findall(rf"outbox.job.failed .*user={u.name} ", world.m.first.text())) == 2 and u.flags("INBOX"), "both fail")
    assert re.findall(r"Subject: (\w+)", u.fetch("INBOX", "BODY.PEEK[]")) == ["gone"]


def test_only_a_folder_script_that_cannot_run_gets_a_warning(world):
    u = User(world)
    ok(world.admin, "CREATE orders backenda")
    for name, is_idle in ("orders", False), (f"user/{u.name}/Box", True):
        assert ("without effect" in ok(world.admin, f'SETMETADATA {name} (/shared/vendor/cmu/cyrus-imapd/sieve "x")')) == is_idle
    ok(world.admin, "DELETE orders")

"""What scripts do to mail that is delivered, and that none of them stops it."""
import itertools
import re
import subprocess
import types

import pytest

import mta
from local import Lmtp
from managesieve import install
from mupdate import is_plain
from roost import ROOST, Murder, wait_for
from tools import write_admin_config

USERS = [f"u{i}" for i in range(50)]
REQUIRE = """require ["fileinto", "imap4flags", "copy", "envelope", "subaddress", "mailbox", "mailboxid", "special-use", "vacation", "fcc", "reject",
"duplicate", "editheader", "include", "variables", "mboxmetadata", "servermetadata", "environment", "body", "extlists", "vnd.cyrus.log"];
"""
numbers = itertools.count()


@pytest.fixture(name="world", scope="module")
def start(tmp_path_factory):
    smtp, friends = mta.Smtp(), tmp_path_factory.mktemp("lists") / "friends"
    friends.write_text("ann@example.com\n")
    m = Murder(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"], sieve=True,
               limits={"smtp_backend": "host", "smtp_host": smtp.address, "duplicatesuppression": "yes", "sieve_list-friends": f"tag:example.org,2026:friends {friends}"}).start()
    front = m.add_frontend()
    yield types.SimpleNamespace(m=m, front=front, smtp=smtp, names=iter(USERS), admin=m.raw(front.imap).login("admin"))
    m.stop()
    smtp.close()


def ok(c, command):
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return [*lines, end]


def deliver(world, *to, header="", body="text", message_id=None):
    c = Lmtp(f"127.0.0.1:{world.front.lmtp}")
    text = f"From: ann@example.com\r\nTo: {to[0]}@example.org\r\nSubject: hello\r\nMessage-ID: <{message_id or next(numbers)}@x>\r\n{header}\r\n{body}\r\n"
    answers = c.deliver("ann@example.com", [f"{name}@example.org" for name in to], text.encode())
    c.close()
    return answers


class User:
    def __init__(self, world, script=None, *folders):
        self.world, self.name = world, next(world.names)
        ok(world.admin, f"CREATE user/{self.name} backenda")
        for folder in folders:
            ok(world.admin, f"CREATE user/{self.name}/{folder}")
        self.imap = world.m.raw(world.front.imap).login(self.name)
        if script:
            self.install(script)

    def install(self, script, name="main"):
        install(self.world.front.sieve, self.name, REQUIRE + script, name)

    def gets(self, detail="", **how):
        assert deliver(self.world, self.name + detail, **how)[0][0] == 250
        return self

    def fetch(self, box, what="BODY.PEEK[]"):
        ok(self.imap, f"EXAMINE {box}")
        return " ".join(ok(self.imap, f"UID FETCH 1:* ({what})"))

    def flags(self, box="INBOX"):
        """Of each message."""
        return [f.replace("\\Recent", "").strip() for f in re.findall(r"UID \d+ FLAGS \((.*?)\)", self.fetch(box, "FLAGS"))]

    def logged(self, event):
        return wait_for(lambda: re.search(rf"{event} .*user={self.name} .*", self.world.m.first.text()), event)[0]


def test_several_folders_get_their_flags(world):
    u = User(world, r'fileinto :flags "\\Seen" "A"; fileinto "Bä"; fileinto :flags "\\Flagged" "B&AOQ-"; keep; fileinto "inbox";', "A", "B&AOQ-")
    u.gets()
    assert (u.flags("A"), u.flags("B&AOQ-"), u.flags()) == ([r"\Seen"], [r"\Flagged"], [""])


@pytest.mark.parametrize("script, reason", [
    ('fileinto "A"; fileinto "Missing"; redirect "never@example.com";', "Missing"), ('fileinto "A"; include "missing";', "missing"),
    ('fileinto ".outbox";', "outbox"), ('fileinto :create "Shared Folders/mine";', "mine"), ('fileinto "A"; set "to" "SELF"; redirect "${to}@";', "line 3"),
    ('fileinto "A"; fileinto "Full";', "quota")])
def test_a_script_that_fails_does_nothing_but_keep(world, script, reason):
    u = User(world, None, "A", "Full")
    ok(u.imap, "APPEND Full {4+}\r\na: b")
    ok(world.admin, f"SETQUOTA user/{u.name}/Full (MESSAGE 0)")
    u.install(script.replace("SELF", u.name))
    assert (u.gets().flags(), u.flags("A")) == (["$SieveFailed"], [])
    assert reason in u.logged("sieve.script.failed")


def test_an_inbox_without_room_for_the_keyword_gets_the_message(world):
    u = User(world, 'addflag "k1 one-more"; if exists "X-Fail" { fileinto "Missing"; }')
    ok(u.imap, f"APPEND INBOX ({' '.join(f'k{i}' for i in range(1024))}) {{4+}}\r\na: b")
    assert u.gets().gets(header="X-Fail: 1\r\n").flags()[1:] == ["k1", ""]


def test_a_full_user_is_deferred_unless_nothing_is_stored(world):
    u = User(world, 'if exists "X-Spam" { discard; }').gets()
    ok(world.admin, f"SETQUOTA user/{u.name} (MESSAGE 0)")
    assert deliver(world, u.name)[0][0] == 452
    assert len(u.gets(header="X-Spam: yes\r\n").flags()) == 1


@pytest.mark.parametrize("where", ["backenda", "backenda!two", "backendb"])
def test_a_folder_of_another_user_anywhere_by_his_rights(world, where):
    owner = User(world, None, f"Drop {where}")
    u = User(world, rf'fileinto :flags "\\Flagged" "Other Users/{owner.name}/Drop";')
    assert u.gets().flags() == ["$SieveFailed"]
    ok(owner.imap, f"SETACL Drop {u.name} p")
    assert len(u.gets().flags()) == 1
    assert wait_for(lambda: owner.flags("Drop"), "it is filed") == [""]


def test_folders_are_created_and_found_by_use_and_id(world):
    u = User(world, r'if not mailboxexists "A/B" { fileinto :create "A/B"; } fileinto :specialuse "\\Junk" :create "Spam";').gets()
    ok(u.imap, "RENAME Spam Bad")
    assert (len(u.gets().flags("Bad")), len(u.flags("A/B")), u.flags()) == (2, 1, [])
    assert "A/B" in " ".join(ok(u.imap, 'LSUB "" *'))
    u.install('fileinto :mailboxid "%s" "Bad";' % re.search(r"MAILBOXID \((.*?)\)", ok(u.imap, "CREATE ById")[-1])[1])
    assert u.gets().flags("ById") == [""]


def test_keep_goes_to_the_folder_of_the_address(world):
    u = User(world, 'if envelope :detail :matches "to" "*" { addflag "to-${1}"; }', "Open", "Closed", "Far backenda!two")
    for box in "Open", "Far":
        ok(u.imap, f"SETACL {box} anyone p")
        u.gets("+" + box)
        assert wait_for(lambda box=box: u.flags(box), "it is kept") == ["to-" + box]
    assert u.gets("+Closed").flags() == ["to-Closed"]


@pytest.mark.optimized
@pytest.mark.real_time
def test_a_list_of_words_is_searched_in_a_large_message(world):
    """Scripts run at a low priority, and five times slower with a sanitizer. So only the plain build has the list that tests their budget."""
    count = 80 if is_plain() else 8
    words = ", ".join(f'"unwanted {number}"' for number in range(count))
    u = User(world, f'if body :raw :contains [{words}] {{ addflag "found"; }} else {{ addflag "absent"; }}')
    photo = ("QUJD" * 19 + "\r\n") * 125_000
    assert u.gets(body=photo).gets(body=photo + f"Unwanted {count - 1}").flags() == ["absent", "found"]


def test_each_recipient_has_his_own_answer_and_header(world):
    users = [User(world, s) for s in ('fileinto "A"; addheader "X-Mine" "1"; keep;', None, 'reject "not\r\n[XNOTMASTER] now";', 'addheader "X-Mine" "2";')]
    ok(users[0].imap, "CREATE A")
    answers = deliver(world, *(u.name for u in users))
    assert [code for code, _ in answers] == [250, 250, 550, 250] and answers[2][1] == "550 5.7.1 not [XNOTMASTER] now"
    wait_for(users[0].flags, "the edited copy is filed")
    assert [re.findall(r"X-Mine: (\d)", u.fetch("INBOX")) for u in users] == [["1"], [], [], ["2"]]
    assert "hello" in users[0].fetch("A") and "X-Mine" not in users[0].fetch("A") and not users[2].flags()


@pytest.mark.smoke
def test_duplicates_are_suppressed_whatever_the_script_says_by_then(world):
    u = User(world, 'reject "no";', "A")
    assert deliver(world, u.name, message_id="same")[0][0] == 550
    for script in 'fileinto "A";', "keep;", 'reject "no";':
        u.install(script)
        u.gets(message_id="same")
    assert (u.flags("A"), u.flags()) == ([""], [])


@pytest.mark.smoke
def test_what_is_remembered_moves_with_the_user(world):
    u = User(world, 'if exists "X-Spam" { discard; } elsif duplicate :header "subject" { addflag "again"; }')
    u.gets().gets(header="X-Spam: yes\r\n", message_id="discarded")
    ok(world.admin, f"XFER user/{u.name} backendb")
    assert u.gets(message_id="discarded").gets().flags() == ["", "again"]


@pytest.mark.smoke
def test_one_reply_with_its_copy_for_a_user_who_is_named_twice(world):
    u = User(world, 'vacation :fcc "Sent" :subject "away" "Back in May.";', "Sent", "A")
    ok(u.imap, "SETACL A anyone p")
    assert [code for code, _ in deliver(world, u.name, u.name + "+A")] == [250, 250]
    u.gets().install('redirect "last@example.com";')
    u.gets()
    wait_for(lambda: len(world.smtp.mails()) >= 2 and u.flags("Sent"), "all is sent")
    assert sorted((m.sender, *m.recipients) for m in world.smtp.mails()) == [("<>", "ann@example.com"), ("ann@example.com", "last@example.com")]
    assert u.fetch("Sent").count("Back in May.") == 1 and (len(u.flags()), len(u.flags("A"))) == (2, 1)


@pytest.mark.smoke
def test_a_discard_for_one_address_does_not_take_the_mail_of_another(world):
    u = User(world, 'if envelope :detail "to" "old" { discard; } else { addheader "X-Mine" "1"; }')
    assert [code for code, _ in deliver(world, u.name + "+old", u.name)] == [250, 250]
    assert u.flags() == [""]


@pytest.mark.smoke
def test_a_far_folder_gets_one_message_for_two_addresses(world):
    u = User(world, 'fileinto "Far";', "Far backenda!two")
    deliver(world, u.name + "+a", u.name + "+b")
    u.gets(body="the last")
    wait_for(lambda: "the last" in u.fetch("Far") and len(u.flags("Far")) >= 2, "both are filed")
    assert len(u.flags("Far")) == 2


def test_what_scripts_ask_of_the_server(world):
    u = User(world)
    ok(u.imap, 'SETMETADATA INBOX (/private/comment "away")')
    ok(u.imap, 'SETMETADATA "" (/private/comment "mine")')
    install(world.front.sieve, "admin", REQUIRE + 'fileinto :create "Global";', "site")
    u.install('log "two\r\nlines";', "part")
    u.install("""include "part"; include :global "site";
        if allof (metadata "INBOX" "/private/Comment" "away", servermetadata "/private/comment" "mine", environment "domain" "example.org",
                  address :list "from" "tag:example.org,2026:friends", body :contains "needle") { keep; }""")
    u.gets(header="X-Many: 1\r\n" * 10000, body=("hay " * 19 + "\r\n") * 20000 + "needle")
    assert (u.flags(), u.flags("Global")) == ([""], [""]) and "lines" in u.logged("sieve.script.logged")


def sieve(*words):
    r = subprocess.run([ROOST, "sieve", *words], capture_output=True, text=True, timeout=60, check=False)
    return r.returncode, r.stdout + r.stderr


def test_roost_sieve_lists(world, tmp_path):
    u, config = User(world), tmp_path / "admin.conf"
    write_admin_config(config, world.m.mupdate_port)
    assert sieve("list", u.name, "-C", config) == (0, f"{u.name} has no scripts\n")
    u.install("keep;\n", "für später")
    u.install("stop;")
    assert re.fullmatch(r"ACTIVE.*\nno +\d+  für später\nyes +\d+  main\n", sieve("list", u.name, "-C", config)[1])
    assert sieve("list", u.name, "für später", "-C", config) == (0, REQUIRE + "keep;\n")
    assert sieve("list", u.name, "other", "-C", config)[0] == sieve("list", "nobody", "-C", config)[0] == 1
    assert u.imap.cmd("XSCRIPTS INBOX")[1].startswith("NO [NOPERM]")


@pytest.mark.smoke
def test_roost_sieve_checks_and_runs(tmp_path):
    script, part, message = tmp_path / "main.sieve", tmp_path / "part.sieve", tmp_path / "message"
    script.write_text(REQUIRE + 'if envelope "from" "ann@example.com" { include "part"; }')
    message.write_text("From ann Thu Dec 24 2026\nFrom: Ann <ann@example.com>\n\ntext\n")
    assert sieve("run", script, message, "--from", "bob@example.com") == (0, "keep\n")
    assert "$SieveFailed" in sieve("run", script, message)[1]
    part.write_text('keep;\nfileinto "Ann";')
    status, said = sieve("check", part, script)
    assert status == 1 and f"{part}: line 2" in said and f"{script}: valid" in said
    part.write_text(REQUIRE + 'if not address :list "from" ":addrbook:default" { fileinto "Ann"; }')
    assert sieve("run", script, message) == (0, 'fileinto "Ann"\n')
    message.write_text("From: ann@example.com\n", encoding="utf-16")
    assert "UTF-16" in sieve("run", script, message)[1] and sieve("run", script)[0] == 2

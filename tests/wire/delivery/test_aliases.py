"""Aliases at LMTP and in the socketmap, and the commands that change them (docs/addresses.md)."""
import concurrent.futures
import email
import socket

import pytest

import managesieve
import mta
import scratch
from addresses import AliasSite, exchange, netstring
from lmtp_commands import say, stuffed
from roost import Raw, wait_for

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
USERS = {"fred": "backenda", "bob": "backendb", "anna@other.test": "backenda"}


def start_cluster():
    program = mta.Program(scratch.directory("roost-mta."))
    values = {**NAMING, "defaultacl": "anyone l", "sendmail": program.path, "lmtp_fuzzy_mailbox_match": "yes"}
    m = AliasSite([*USERS, "gus"], {"backenda": ["backenda1"], "backendb": ["backendb1"]}, values, sieve=True)
    m.mta = program
    m.open(USERS, lmtp_max_recipients=5, lmtp_fuzzy_mailbox_match="yes", **NAMING)
    for domain in "wide.test", "loop.test", "deep.test", "race.test":
        m.roost("domain", "create", domain)
    return m


def begin_mail(daemon):
    c = Raw(daemon.lmtp, timeout=90)
    c.reply()
    assert say(c, "LHLO mta")[0] == say(c, "MAIL FROM:<s@example.org>")[0] == 250
    return c


def inboxes(m, message):
    return [m.copies(message, f"user/{name}") for name in USERS]


def test_each_target_gets_one_copy(m):
    m.alias("add", "Sales@example.org", "fred", "bob@example.org")
    m.alias("add", "all@other.test", "sales@example.org", "anna@other.test", "fred")
    message, replies = m.send("ALL@other.test", "nobody@example.org", "fred@example.org")
    assert [code for code, _ in replies] == [250, 550, 250] and inboxes(m, message) == [1, 1, 1]
    assert m.codes("all@other.test", "all@other.test", "sales@example.org") == [250, 452, 250], "each target counts as a recipient"
    assert m.ask("senders", "all+x@other.test") == "OK anna@other.test,fred,bob"
    rows = m.alias("list", "--user", "bob", "--json").json()["aliases"]
    assert [(r["alias"], r["kind"], r["target"]) for r in rows] == [("sales@example.org", "user", "fred"), ("sales@example.org", "user", "bob")]

    m.alias("remove", "sales@example.org", "bob")
    assert inboxes(m, m.send("all@other.test")[0]) == [1, 0, 1] and m.alias("list", "--user", "bob") == ""
    m.alias("delete", "sales@example.org")
    assert m.codes("sales@example.org") == [550] and "(deleted)" in m.alias("show", "all@other.test")


@pytest.mark.smoke
def test_repeated_delivery_after_a_partial_failure(m):
    m.alias("add", "pair@example.org", "fred", "bob")
    m.send("pair@example.org")  # an empty INBOX is not over any quota
    with m.imap("admin", member=m.front) as admin:
        assert admin.setquota("user/bob", "(MESSAGE 0)")[0] == "OK"
        message, [(code, text)] = m.send("pair@example.org")
        assert code == 452 and "1 of the alias's 2 mailboxes" in str(text) and inboxes(m, message) == [1, 0, 0]
        assert admin.setquota("user/bob", "()")[0] == "OK"
    assert m.send("pair@example.org", message=message)[1][0][0] == 250 and inboxes(m, message) == [1, 1, 0]


@pytest.mark.smoke
def test_different_deliveries_are_not_taken_for_repetitions(m):
    m.add_user("gus")
    m.alias("add", "noise@example.org", "gus", "fred")
    m.alias("add", "news@example.org", "gus", "bob")
    managesieve.install(m.front.sieve, "gus", 'require "envelope"; if envelope "to" "noise@example.org" { discard; }')
    message, _ = m.send("noise@example.org")
    assert m.send("news@example.org", message=message)[1][0][0] == 250 and m.copies(message, "user/gus") == 1

    long = b"Message-ID: <long@test>\r\n\r\n" + (b"x" * 900 + b"\r\n") * 300
    for end in b"one\r\n", b"two\r\n":
        assert m.send("news@example.org", message=long + end)[1][0][0] == 250
    assert m.copies(long, "user/bob") == 2


def test_detail_and_envelope(m):
    m.alias("add", "shop@other.test", "bob")
    managesieve.install(m.front.sieve, "bob", 'require ["envelope", "fileinto", "mailbox"];\n'
                        'if envelope "to" "shop+sieve@other.test" { fileinto :create "Filtered"; }')
    with m.imap("bob", member=m.front) as bob:
        assert bob.create("Offers")[0] == bob.setacl("Offers", "anyone", "p")[0] == "OK"
    assert m.copies(m.send("shop+Offers@other.test")[0], "user/bob/Offers") == 1
    assert m.copies(m.send("shop+sieve@other.test")[0], "user/bob/Filtered") == 1


def test_vacation_answers_as_the_alias(m):
    m.alias("add", "desk@example.org", "anna@other.test")
    m.alias("add", "hers@other.test", "anna@other.test")
    m.alias("add", "his@other.test", "bob")
    managesieve.install(m.front.sieve, "anna@other.test", """require ["vacation", "envelope"];
        if envelope :contains "to" "+own" { vacation :from "hers@other.test" "own"; } else { vacation :from "his@other.test" "other"; }""")
    assert m.codes("desk+own@example.org") == m.codes("desk@example.org") == [250]
    mails = wait_for(lambda: len(m.mta.mails()) == 2 and m.mta.mails(), "both replies")
    authors = {mail.text.split()[-1]: email.message_from_bytes(mail.text)["From"].strip("<>") for mail in mails}
    assert authors == {b"own": "hers@other.test", b"other": "anna@other.test"}


@pytest.mark.smoke
def test_shared_folder_needs_no_right_to_post(m):
    assert "no shared folder" in m.alias("add", "help@other.test", "--folder", "Help.desk/In", status=1)
    with m.imap("admin", member=m.front) as admin:
        assert admin.xatom("CREATE", "Help.desk/In", "backendb")[0] == "OK"
    m.alias("add", "help@other.test", "--folder", "Help.desk/In")
    message, replies = m.send("help+x@other.test", "+Help.desk/In@example.org")
    assert [code for code, _ in replies] == [250, 550] and m.copies(message, "Help.desk/In") == 1
    for daemon in m.front, m.members["backendb1"]:
        c = begin_mail(daemon)
        assert say(c, "RCPT TO:<+Help.desk/In@example.org> XROOST-ALIAS=" + b"help@other.test".hex())[0] == 550, "only a frontend may say so"
        c.close()


def test_alias_stays_with_its_folder(m):
    m.roost("folder", "create", "Desk", "backendb")
    m.roost("folder", "create", "Desk/In")
    m.alias("add", "in@other.test", "fred", "--folder", "Desk/In")
    assert "in@other.test" in m.roost("folder", "delete", "--recursive", "Desk", status=1)
    assert "in@other.test" in m.roost("folder", "rename", "Desk", "user/bob/Desk", status=1)
    assert m.roost("folder", "rename", "Desk", "Office", "--json").json()["aliases"] == [{"alias": "in@other.test"}]
    m.roost("folder", "create", "Desk/In")
    m.wait_for_frontend()
    message, _ = m.send("in@other.test")
    assert (m.copies(message, "Office/In"), m.copies(message, "Desk/In")) == (1, 0)
    m.roost("folder", "delete", "Desk/In")

    with m.imap("admin", member=m.front) as admin:
        assert admin.rename("Office/In", "Office/Post")[0] == "OK"
        m.wait_for_frontend()
        assert m.copies(m.send("in@other.test")[0], "Office/Post") == 1
        assert admin.delete("Office/Post")[0] == admin.create("Office/post")[0] == "OK"
    assert m.codes("in@other.test") == [451], "a folder with a similar name does not get the mail"
    m.alias("remove", "in@other.test", "--folder", "Office/Post")
    m.roost("folder", "delete", "--recursive", "Office")


def test_rename_keeps_an_alias_and_a_reused_name_inherits_nothing(m):
    m.add_user("carl")
    m.alias("add", "boss@example.org", "carl")
    message, slow = b"Message-ID: <slow@test>\r\n\r\ntext\r\n", begin_mail(m.front)
    assert say(slow, "RCPT TO:<boss@example.org>")[0] == 250
    m.roost("user", "rename", "carl", "karl")
    m.add_user("carl")
    m.wait_for_frontend()
    assert say(slow, "DATA")[0] == 354 and say(slow, stuffed(message))[0] == 451, "the name has changed hands since the RCPT"
    slow.close()
    m.send("boss@example.org", message=message)
    assert (m.copies(message, "user/karl"), m.copies(message, "user/carl")) == (1, 0)
    m.roost("user", "delete", "karl")
    m.add_user("karl")
    m.wait_for_frontend()
    assert m.codes("boss@example.org") == [550] and m.ask("senders", "boss@example.org") == "NOTFOUND"
    assert "deleted the alias" in m.alias("remove", "boss@example.org", "karl")


def test_users_win_over_wider_aliases(m):
    m.add_user("dora@wide.test")
    m.add_user("info@wide.test")
    m.alias("add", "@wide.test", "bob")
    m.alias("add", "info", "fred")
    for address, expected in ("dora@wide.test", [0, 0, 0]), ("info@wide.test", [0, 0, 0]), ("info@other.test", [1, 0, 0]), ("x@wide.test", [0, 1, 0]):
        message, [(code, _)] = m.send(address)
        assert code == 250 and inboxes(m, message) == expected, address
    assert (m.ask("recipients", "x@wide.test"), m.ask("senders", "x@wide.test")) == ("OK x@wide.test", "NOTFOUND")
    assert m.ask("senders", "info@outside.test") == "NOTFOUND"

    m.registry.put("account/" + "1" * 32, {"name": "lost@wide.test", "state": "active", "server": "backenda", "generation": 1})
    m.registry.put("name/lost@wide.test", {"account": "1" * 32})
    m.alias("add", "both@wide.test", "fred", "lost@wide.test")
    assert m.codes("lost@wide.test", "both@wide.test") == [451, 451], "mail for a missing account is not swallowed"


def test_postmaster(m):
    assert "roost alias add postmaster" in m.roost("domain", "create", "post.test")
    m.wait_for_frontend()
    _, [(code, text), (other, _)] = m.send("postmaster@post.test", "postmaster@outside.test")
    assert (code, other) == (451, 550) and "roost alias add postmaster" in str(text)
    assert m.ask("domains", "Post.test") == "OK Post.test" and m.ask("recipients", "postmaster@post.test").startswith("OK")
    m.registry.put("domain/post.test", {"admins": [m.registry.account("anna@other.test")["id"]]})
    m.wait_for_frontend()
    assert inboxes(m, m.send("Postmaster@post.test")[0]) == [0, 0, 1]
    assert "postmaster" not in m.roost("domain", "show", "post.test")
    m.alias("add", "postmaster", "bob")
    assert inboxes(m, m.send("postmaster@post.test")[0]) == [0, 1, 0]
    m.alias("add", "postmaster@post.test", "fred")
    assert inboxes(m, m.send("postmaster@post.test")[0]) == [1, 0, 0]


def test_forwarding_is_left_to_the_mta(m):
    assert "forwarded to the outside" in m.alias("add", "press", "fred", "Office@agency.test")
    m.alias("add", "away@example.org", "x@agency.test")
    local = "press+a=roost-local@example.org"
    assert m.ask("aliases", "press+a@example.org") == f"OK Office@agency.test,{local}" and m.ask("aliases", local) == f"OK {local}"
    assert m.ask("aliases", "away@example.org") == "OK x@agency.test"
    for key in "press@agency.test", "press", "@example.org", "example.org", "fred@example.org":
        assert m.ask("aliases", key) == "NOTFOUND", key
    for key in "away=roost-local@example.org", "fred=roost-local@example.org":
        assert m.ask("aliases", key) == m.ask("recipients", key) == "NOTFOUND", "the MTA accepts nothing that LMTP would bounce"
    message, replies = m.send("press@example.org", "away@example.org", local)
    assert [code for code, _ in replies] == [451, 451, 250] and "socketmap" in str(replies[0][1]) and inboxes(m, message) == [1, 0, 0]


def test_bad_aliases_are_refused(m):
    m.alias("add", "a@loop.test", "fred")
    m.alias("add", "b@loop.test", "a@loop.test")
    for words, reason in [(("a@loop.test", "b@loop.test"), "loop"), (("a@loop.test", "--forward", "B+x@loop.test"), "loop"),
                          (("c@loop.test", "c@loop.test"), "loop"), (("@loop.test", "--forward", "z@loop.test"), "loop"),
                          (("FRED@example.org", "bob"), "address of the user"), (("a+b@loop.test", "bob"), "'+'"),
                          (("c@loop.test", "--forward", "|sh@x.test"), "not an address"), (("a b@loop.test", "bob"), "spaces"),
                          (("c@loop.test", "nobody"), "no user or alias"), (("c=Roost-Local@loop.test", "bob"), "reserved")]:
        assert reason in m.alias("add", *words, status=1), words
    assert "not a target" in m.alias("remove", "a@loop.test", "fred", "bob", status=1)
    assert "no alias" in m.alias("delete", "c@loop.test", status=1)
    assert len(m.alias("list", "--domain", "LOOP.test", "--json").json()["aliases"]) == 2


def test_an_addition_cannot_break_the_aliases_above(m):
    m.roost("alias", "add", "8@deep.test", "fred")
    for i in range(7, 0, -1):
        m.roost("alias", "add", f"{i}@deep.test", f"{i + 1}@deep.test")
    m.roost("alias", "add", "9@deep.test", "bob")
    assert "1@deep.test: the aliases are nested too deeply" in m.alias("add", "8@deep.test", "9@deep.test", status=1)
    m.roost("alias", "delete", "1@deep.test")
    m.roost("alias", "add", "8@deep.test", "9@deep.test")


def test_two_operators_cannot_form_a_loop(m):
    def link(a, b):
        try:
            return bool(m.roost("alias", "add", a, b))
        except AssertionError as e:
            assert "loop" in str(e)
            return False

    for names in ([f"{letter}{i}@race.test" for letter in "xy"] for i in range(5)):
        for name in names:
            m.roost("alias", "add", name, "fred")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert sorted(pool.map(link, names, reversed(names))) == [False, True]


def test_resolution_has_limits_of_its_own(m):
    fred = m.registry.account("fred")["id"]
    m.registry.put("alias/ring@limit.test", {"aliases": ["ring@limit.test"], "accounts": [fred]})
    m.registry.put("alias/many@limit.test", {"folders": [f"{i}" for i in range(20001)]})
    for i in range(9):
        m.registry.put(f"alias/{i}@limit.test", {"aliases": [f"{i + 1}@limit.test"]} if i < 8 else {"accounts": [fred]})
    m.wait_for_frontend()
    assert m.codes("ring@limit.test", "1@limit.test", "0@limit.test") == [250, 250, 451]
    assert m.ask("aliases", "many@limit.test").startswith("TEMP")


def test_display_name(m):
    m.roost("user", "set", "fred", "--display-name", "Fréd F.")
    assert m.registry.account("fred")["display_name"] == "Fréd F."
    assert "control characters" in m.roost("user", "set", "fred", "--display-name", "a\r\nBcc: x", status=2)
    m.roost("user", "set", "fred", "--display-name", "")
    assert "display_name" not in m.registry.account("fred")


def test_socketmap_protocol(m):
    requests = ["domains example.org", "domains outside.test", 'recipients fred>@example.org', 'recipients "fred+a b"@example.org',
                "recipients nobody@example.org", "recipients ", "senders Fred@example.org", "users fred"]
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(m.dir + "/map")
        replies = exchange(s, b"".join(map(netstring, requests)) + b"99999:")
    assert [r.split()[0] for r in replies] == ["OK", "NOTFOUND", "NOTFOUND", "OK", "NOTFOUND", "NOTFOUND", "OK", "PERM", "PERM"]
    wait_for(lambda: "frontend.mta.malformed" in m.front.text(), "the log line")

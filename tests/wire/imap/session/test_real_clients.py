"""What mail programs and MTAs ask for, at the edge of the grammar or beside another session."""
import poplib
import smtplib

import pytest

from roost import Murder, wait_for


def must(c, command):
    lines, done = c.cmd(command)
    assert done.startswith("OK"), (command[:200], done)
    return "\n".join(lines)


def start_cluster():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits={"virtdomains": "userid"}).start()
    admin = m.raw(m.add_frontend({"virtdomains": "userid"}).imap).login("admin")
    m.roost("domain", "create", "xn--strae-oqa.example")
    for words in "user/fred backenda", "user/fred/Far backendb", "user/ute@xn--strae-oqa.example backenda", "user/ute/B&APw-ro@xn--strae-oqa.example":
        must(admin, "CREATE " + words)
    must(admin, "SETACL user/ute/B&APw-ro@xn--strae-oqa.example anyone p")
    return m


@pytest.fixture(params=["backend", "frontend"])
def at(request, m):
    return m.first if request.param == "backend" else m.frontends[0]


@pytest.fixture
def c(m, at):
    """With three messages in the selected folder, Box."""
    c = m.raw(at.imap).login("fred")
    must(c, "CREATE Box")
    must(c, "APPEND Box" + " (work) {14+}\r\nSubject: x\r\n\r\n" * 3)
    must(c, "SELECT Box")
    yield c
    c.close()
    m.raw(m.frontends[0].imap).login("fred").cmd("DELETE Box")


@pytest.mark.parametrize("item", ["BODY.PEEK[HEADER.FIELDS (Subject)]<99.1>", "BINARY.PEEK[]<14.5>", "BODY.PEEK[1.MIME]<20.2>", "BODY.PEEK[TEXT]"])
def test_nothing_is_an_empty_string(c, item):
    assert must(c, f"FETCH 1 {item}").endswith(' "")')


def test_long_lists_of_alternatives(c):
    for keys in "OR 3 " * 1999 + "1", "or " * 1999 + "3 " * 1999 + "1", "(OR (3) " * 1000 + "SUBJECT y" + ")" * 1000:
        assert must(c, "SEARCH " + keys).endswith(" 3")
    assert "nested more than 2000 deep" in c.cmd("SEARCH " + "OR 3 " * 2001 + "1")[1]
    assert must(c, "SEARCH " + "OR 3 NOT " * 51 + "1").endswith(" 3")
    assert "nested more than 50 deep" in c.cmd("SEARCH " + "(1 " * 51 + "1" + ")" * 51)[1]


def test_what_is_meant_is_done(c):
    assert must(c, 'SEARCH UNKEYWORD "play" KEYWORD {4+}\r\nWork') == "* SEARCH 1 2 3"
    validity = must(c, "STATUS Box (UIDVALIDITY)").split()[-1].rstrip(")")
    must(c, "UNSELECT")
    must(c, "ENABLE QRESYNC")
    assert must(c, f"EXAMINE Box (QRESYNC ({validity} 0))").count(" FETCH ") == 3


def test_longest_id_before_login(m, at):
    c = m.raw(at.imap)
    must(c, "ID (" + " ".join(f'"{n:030}" {{1024+}}\r\n{"v" * 1024}' for n in range(30)) + ")")


@pytest.mark.parametrize("command, answer", [
    ("COPY 1:3 INBOX", "NO"), ("MOVE 2 INBOX", "NO"), ("FETCH 2 ENVELOPE", "NO"), ("STORE 2 FLAGS ()", "NO"), ("COPY 1:2 Far", "NO"), ("MOVE 2 Far", "NO"),
    ("FETCH 1:2 FLAGS", "OK"), ("STORE 2 FLAGS.SILENT ()", "OK"), ("UID COPY 2 INBOX", "OK"), ("UID FETCH 2 FLAGS", "OK")])
def test_message_that_another_session_has_expunged(m, at, c, command, answer):
    other = m.raw(m.frontends[0].imap).login("fred")
    for line in "SELECT Box", r"STORE 2 FLAGS (\Deleted)", "CLOSE":
        must(other, line)
    done = c.cmd(command)[1]
    assert done.startswith(answer) and ("EXPUNGEISSUED" in done or answer == "OK" or (at is m.first and "Far" in command)), done
    assert all("MESSAGES 0" in must(other, f"STATUS {box} (MESSAGES)") for box in ("INBOX", "Far"))


def test_idle_session_is_told_that_its_folder_is_deleted(m, at, c):
    c.send("i IDLE\r\n")
    assert c.line().startswith("+")
    must(m.raw(at.imap).login("fred"), "DELETE Box")
    assert c.line().startswith("* BYE [NONEXISTENT]")


def test_children_of_the_inbox(c):
    def says(what):
        return all(what in must(c, f'LIST {how} "" INBOX RETURN (CHILDREN)') for how in ("()", "(SUBSCRIBED)"))
    must(c, "SUBSCRIBE INBOX")
    wait_for(lambda: says(r"\HasNoChildren"), "the list is as at first")
    must(c, "CREATE inbox/a")
    assert says(r"\HasChildren")
    must(c, "DELETE INBOX/a")


def test_parent_stands_in_for_what_is_not_listed(c):
    must(c, "SUBSCRIBE Box/a/b")
    assert "CHILDINFO" not in must(c, 'LIST (SUBSCRIBED RECURSIVEMATCH) "" B*') and "CHILDINFO" in must(c, 'LIST (SUBSCRIBED RECURSIVEMATCH) "" B%')


@pytest.mark.parametrize("name", ["&ZeU-&Zyw-", "a&AAk-b", "&AOQ-&AOQ-/below", "&AIU-"])
def test_name_that_has_no_form_in_utf8(c, name):
    assert c.cmd(f"CREATE {name}")[1].startswith("NO [CANNOT]") and c.cmd(f"RENAME Box {name}")[1].startswith("NO [CANNOT]")


def test_exclamation_marks(m, at, c):
    must(c, "CREATE !urgent.org!")
    must(c, "COPY 1 !urgent.org!")
    assert must(c, 'LIST "" !*').endswith(" !urgent.org!")
    admin = m.raw(at.imap).login("admin")
    assert "MESSAGES 1" in must(admin, "STATUS user/fred/!urgent.org! (MESSAGES)") and admin.cmd("CREATE user/a!b")[1].startswith("NO")
    must(c, "DELETE !urgent.org!")


def test_pop3_lists_its_mechanisms(at):
    p = poplib.POP3("127.0.0.1", at.pop3)
    assert [x.decode() for x in p._longcmd("auth ")[1]] == p.capa()["SASL"]
    p.quit()


@pytest.mark.parametrize("recipient, box", [("ute@Straße.example", "user/ute"), ("ute+Büro@straße.example", "user/ute/B&APw-ro")])
def test_addresses_in_utf8(m, at, recipient, box):
    with smtplib.LMTP("127.0.0.1", at.lmtp, "mta") as lmtp:
        lmtp.sendmail("用户@例子.example", [recipient], f"Subject: {at.name} grüßt\r\n\r\nx\r\n".encode(), ["SMTPUTF8", "BODY=8BITMIME"])
    admin = m.raw().login("admin")
    must(admin, f"EXAMINE {box}@xn--strae-oqa.example")
    text = must(admin, "FETCH * BODY.PEEK[]")
    assert "Return-Path: <用户@例子.example>" in text and "with UTF8LMTP" in text and f"{at.name} grüßt" in text


def test_status_follows_its_row(c):
    lines = must(c, 'LIST "" % RETURN (STATUS (MESSAGES) METADATA (/shared/comment))').splitlines()
    pairs = [(row, status) for row, status in zip(lines, lines[1:]) if row.startswith("* LIST")]
    assert len(pairs) >= 2 and len(lines) == 3 * len(pairs)
    assert all(status.startswith(f"* STATUS {row.split()[-1]} ") for row, status in pairs), lines


def test_administrator_restores_a_name_as_it_was(m):
    admin = m.raw(m.frontends[0].imap).login("admin")
    must(admin, "CREATE user/fred/&APY-&APY-")
    must(admin, "DELETE user/fred/&APY-&APY-")

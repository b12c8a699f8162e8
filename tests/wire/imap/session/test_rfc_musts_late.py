"""What the RFCs from 5500 on demand of a server, where no other test holds it; on a backend and through a frontend.

A row is an RFC with its section, and steps. A step is a command, or what is expected of the last one's answer. Each row has a
folder of its own, "Box", which holds UIDs 1 to 4 and is not selected yet. "Far" is one on another server: rows that name it go
through the frontend only. A named group of an expectation can be used in later steps as <<name>>."""
import base64
import hashlib
import hmac
import itertools
import re

import pytest

from fixtures import with_rules
from roost import OPEN_BACKENDS, PASSWORD, Murder, wait_for

SOON = {"imap_progress_ms": 1}
numbers = itertools.count(1000)


def literal(text):
    return f"{{{len(text.encode())}+}}\r\n{text}"


def append(*texts):
    return "APPEND Box " + " ".join(map(literal, texts))


class Talk:
    def __init__(self, m, at):
        self.m, self.at, self.number = m, at, next(numbers)
        self.sessions, self.values, self.answer, self.progress = {}, {}, "", []

    def fill(self, text):
        text = re.sub(r"\b(Box|Far)\b", rf"\g<1>{self.number}", text)
        return re.sub(r"<<(\w+)>>", lambda x: self.values[x[1]], text)

    def say(self, command, who="fred", status="OK"):
        """WHO: a user, or "other" for fred's second session."""
        if who not in self.sessions:
            self.sessions[who] = self.m.raw(self.at.imap).login("fred" if who == "other" else who)
        lines, done = self.sessions[who].cmd(self.fill(command).encode(errors="surrogateescape"))
        self.progress = [x for x in lines if x.startswith("* OK [INPROGRESS")]  # they come as the machine's speed has it
        self.answer = "\n".join(x for x in [*lines, done] if x not in self.progress)
        assert done.startswith(status), (command, self.answer)
        return self

    def find(self, pattern):
        found = re.search(self.fill(pattern), self.answer, re.M)
        self.values.update(found.groupdict() if found else {})
        return found


def has(pattern):
    return lambda t: t.find(pattern) or pytest.fail(f"no {t.fill(pattern)!r} in {t.answer!r}")


def lacks(pattern):
    return lambda t: t.find(pattern) and pytest.fail(f"{t.fill(pattern)!r} in {t.answer!r}")


def log_in_again(t):
    t.say("UNAUTHENTICATE").say(t.sessions["fred"].login_command("fred"))


def refused(status, command):
    return lambda t: t.say(command, status=status)


def by(who, *commands):
    return lambda t: [t.say(command, who) for command in commands]


def until(command, pattern, who="fred"):
    return lambda t: wait_for(lambda: t.say(command, who).find(pattern), pattern)


def less(low, high):
    return lambda t: int(t.values[low]) < int(t.values[high]) or pytest.fail(f"{low} is not below {high}: {t.values}")


def highest(name, folder="Box"):
    return lambda t: has(rf"HIGHESTMODSEQ (?P<{name}>\d+)")(t.say(f"STATUS {folder} (HIGHESTMODSEQ)", "other"))


def goal_is_ahead(t):
    assert all(int(done) < int(goal) for done, goal in re.findall(r" (\d+) (\d+)\)", "".join(t.progress))), t.progress


LONG = "Subject: long\r\n\r\n" + "some words\r\n" * 50000
MAIL = literal("Subject: new\r\n\r\nnew\r\n")
UTF8_MAIL = literal("Subject: Köln\r\n\r\nKöln\r\n")
GLOBAL = "Content-Type: message/global\r\n\r\nSubject: inner\r\n\r\ntext\r\n"
SELECT, QRESYNC, REV2, UTF8 = "SELECT Box", "ENABLE QRESYNC", "ENABLE IMAP4rev2", "ENABLE UTF8=ACCEPT"
OTHER_FLAGS_2 = by("other", SELECT, r"STORE 2 +FLAGS (\Draft)")
OTHER_EXPUNGES_2 = by("other", SELECT, r"STORE 2 +FLAGS (\Deleted)", "EXPUNGE")
CLOSED = has(r"\A\* OK \[CLOSED\]")
UID_AND_MODSEQ = has(r"^\* 2 FETCH (?=.*UID 2)(?=.*MODSEQ)")
CHILD_IS_SUBSCRIBED = by("fred", "CREATE Box/child", "SUBSCRIBE Box/child")

ROWS = [
    ("5530 3 codes", refused("NO [ALREADYEXISTS]", "RENAME Box INBOX"), refused("NO [NONEXISTENT]", "RENAME Box-none Box-new")),
    ("5819 2 STATUS follows LIST", 'LIST "" (Box Far) RETURN (STATUS (MESSAGES))', has("(?s)Box$.*STATUS Box"), has("(?s)Far$.*STATUS Far")),
    ("5819 2 Noselect without r", "SETACL Box bob l", until('LIST "" *Box RETURN (STATUS (MESSAGES))', r"^\* LIST", "bob"), has("(?i)Noselect"),
     lacks(r"^\* STATUS")),
    ("5819 3 no STATUS of a mere parent", CHILD_IS_SUBSCRIBED, 'LIST (SUBSCRIBED RECURSIVEMATCH) "" Box RETURN (STATUS (MESSAGES) MYRIGHTS)',
     has("CHILDINFO"), lacks(r"^\* (STATUS|MYRIGHTS)")),
    ("5957 3 name, else address", append(*(f"To: {x}\r\n\r\n" for x in ('"" <c@z>', "c@y", "=?utf-8?q?B?= <z@z>, a@a", "d: a@a;"))), SELECT,
     "SORT (DISPLAYTO) UTF-8 4:8", has("SORT 4 7 6 5 8$")),
    ("5957 3 name that decodes to nothing", append("To: =?utf-8?q??= <c@z>\r\n\r\n", "To: b@z\r\n\r\n"), SELECT, "SORT (DISPLAYTO) UTF-8 5:6", has("SORT 6 5$")),
    ("6154 3 nothing is created", refused("NO [USEATTR]", r"CREATE Box/a (USE (\Junk \Unheard))"), 'LIST "" Box/*', lacks(r"^\* LIST")),
    ("6154 6 no use", "CREATE Box/a (USE ())", 'LIST (SPECIAL-USE) "" Box*', lacks(r"^\* LIST")),
    ("6203 4 scores without text", SELECT, "SEARCH RETURN (RELEVANCY ALL) FUZZY 2", has(r"RELEVANCY \((100|[1-9]\d?)\)")),
    ("6851 3.3 into the same folder", SELECT, "MOVE 2 Box", has(r"COPYUID \d+ 2 5\].*\n\* 2 EXPUNGE"), lacks("FETCH"), "UID SEARCH UNDELETED", has("H 1 3 4 5$")),
    ("6851 3.3 no trace of STORE", QRESYNC, SELECT, r"STORE 1 +FLAGS (\Deleted)", "MOVE 2 Far", has("VANISHED 2$"), lacks("FETCH")),
    ("6851 4.4 HIGHESTMODSEQ between servers", QRESYNC, SELECT, "MOVE 2 Far", has(r"OK \[HIGHESTMODSEQ")),
    ("6851 4.4 both folders count up", SELECT, highest("a"), highest("x", "INBOX"), "MOVE 2 INBOX", highest("b"), highest("y", "INBOX"),
     less("a", "b"), less("x", "y")),
    ("6855 3 no quoted UTF-8 unasked", UTF8, f"APPEND Box UTF8 (~{UTF8_MAIL})", 'SETMETADATA Box (/private/comment "Köln")',
     by("other", SELECT, "FETCH 5 (ENVELOPE PREVIEW)"), has("Köln"), lacks('"Köln'), by("other", "GETMETADATA Box /private/comment"), has("^Köln")),
    ("6855 3 separators in names", UTF8, refused(("NO", "BAD"), 'CREATE "Box/a\u2028b"'), refused(("NO", "BAD"), 'CREATE "Box/a\u2029b"')),
    ("6855 3 names in other extensions", UTF8, 'CREATE "Box/ö"', f'APPEND "Box/ö" {MAIL}',
     *(step for x in ("GETACL %s", "MYRIGHTS %s", "LISTRIGHTS %s bob", "GETQUOTAROOT %s", "ESEARCH IN (mailboxes %s) ALL")
       for step in (x % '"Box/ö"', has("Box/ö")))),
    ("6855 4 UTF8 in CATENATE", UTF8, f"APPEND Box CATENATE (UTF8 (~{UTF8_MAIL}) TEXT {MAIL})"),
    ("7162 3.1 STATUS elsewhere enables", SELECT, "STATUS Far (HIGHESTMODSEQ)", r"STORE 2 +FLAGS (\Draft)", has(r"OK \[HIGHESTMODSEQ"), has(r"MODSEQ \(")),
    *((f"7162 3.1 {x.split()[0]} enables on all servers", f"APPEND Far {MAIL}", SELECT, x, "SELECT Far", r"STORE 1 +FLAGS (\Draft)", has("MODSEQ"))
      for x in ("EXAMINE Box (CONDSTORE)", "FETCH 1 MODSEQ", "SEARCH MODSEQ 1", "STORE 1 (UNCHANGEDSINCE 0) FLAGS ()", "STATUS Box (HIGHESTMODSEQ)")),
    ("7162 3.1 first FETCH keeps the numbers", SELECT, OTHER_EXPUNGES_2, "FETCH 3 (UID MODSEQ)", has("UID 3"), lacks("EXPUNGE$")),
    ("7162 3.1 first STORE keeps the numbers", SELECT, OTHER_EXPUNGES_2, r"STORE 3 (UNCHANGEDSINCE 999) +FLAGS (\Deleted)", "UID SEARCH DELETED", has("SEARCH 3$")),
    ("7162 3.1 STATUS elsewhere keeps the numbers", SELECT, OTHER_EXPUNGES_2, "STATUS Far (HIGHESTMODSEQ)", "FETCH 3 UID", lacks("EXPUNGE$")),
    ("7162 3.1.3 a message named twice", SELECT, highest("a"), r"STORE 2,1:3 (UNCHANGEDSINCE <<a>>) +FLAGS.SILENT (\Draft)", lacks("MODIFIED"), UID_AND_MODSEQ),
    ("7162 3.1.3 FETCH though nothing changes", SELECT, highest("a"), r"STORE 2 (UNCHANGEDSINCE <<a>>) -FLAGS.SILENT (\Draft)", UID_AND_MODSEQ),
    ("7162 3.1.3 MODIFIED by number or UID", OTHER_EXPUNGES_2, SELECT, "STORE 2 (UNCHANGEDSINCE 0) FLAGS ()", has(r"MODIFIED 2\]"),
     "UID STORE 3 (UNCHANGEDSINCE 0) FLAGS ()", has(r"MODIFIED 3\]")),
    ("7162 3.1.9 SORT and THREAD", SELECT, highest("a"), "SORT (SIZE) UTF-8 MODSEQ 1", has(r"4 \(MODSEQ <<a>>\)"),
     "THREAD REFERENCES UTF-8 MODSEQ 1", lacks("MODSEQ")),
    ("7162 3.1.10 ESORT", SELECT, highest("a"), "SORT RETURN (COUNT) (SIZE) UTF-8 MODSEQ 1", has("ESEARCH.* MODSEQ <<a>>")),
    ("7162 3.2 VANISHED held back by STORE", QRESYNC, SELECT, OTHER_EXPUNGES_2, highest("gone"), r"STORE 3 +FLAGS (\Draft)",
     has(r"\[HIGHESTMODSEQ (?P<told>\d+)"), less("told", "gone")),
    ("7162 3.2 VANISHED held back by FETCH", QRESYNC, SELECT, OTHER_EXPUNGES_2, highest("gone"), "FETCH 3 BODY[]",
     has(r"\[HIGHESTMODSEQ (?P<told>\d+)"), less("told", "gone")),
    ("7162 3.2.4 UID after STORE", "SELECT Box (CONDSTORE)", r"STORE 2 +FLAGS (\Draft)", UID_AND_MODSEQ),
    ("7162 3.2.4 UID after reading", "SELECT Box (CONDSTORE)", "FETCH 2 BODY[]", UID_AND_MODSEQ),
    ("7162 3.2.4 UID in news", "SELECT Box (CONDSTORE)", OTHER_FLAGS_2, until("NOOP", "FETCH"), UID_AND_MODSEQ),
    ("7162 3.2.5 pairs without known UIDs", QRESYNC, "SELECT Box (QRESYNC (1 1 (1:2 1:2)))"),
    ("7162 3.2.6 VANISHED out of place", QRESYNC, SELECT, refused("BAD", "FETCH 1 FLAGS (CHANGEDSINCE 1 VANISHED)"), refused("BAD", "UID FETCH 1 FLAGS (VANISHED)")),
    ("7162 3.2.6 EARLIER comes first", OTHER_EXPUNGES_2, QRESYNC, SELECT, OTHER_FLAGS_2, "UID FETCH 1:* FLAGS (CHANGEDSINCE 1 VANISHED)",
     has(r"\A\* VANISHED \(EARLIER\) 2")),
    ("7162 3.2.8 CLOSE is remembered", QRESYNC, SELECT, has(r"UIDVALIDITY (?P<v>\d+)"), r"STORE 2 +FLAGS (\Deleted)", highest("a"), "CLOSE",
     "SELECT Box (QRESYNC (<<v>> <<a>>))", has(r"\(EARLIER\) 2$")),
    ("7162 3.2.10.2 numbers stay", QRESYNC, SELECT, OTHER_EXPUNGES_2, "FETCH 1 FLAGS", "STORE 1 FLAGS ()", "SEARCH ALL", until("NOOP", "VANISHED 2$")),
    ("7162 3.2.10.2 UID SEARCH by number", QRESYNC, SELECT, OTHER_EXPUNGES_2, "UID SEARCH 3", lacks("VANISHED"), has("SEARCH 3$")),
    ("7162 3.2.10.2 only known messages vanish", QRESYNC, SELECT, by("other", f"APPEND Box {MAIL}", SELECT, "MOVE 4:5 INBOX"),
     until("NOOP", "VANISHED"), has("VANISHED 4$")),
    ("7162 3.2.11 CLOSED without ENABLE", SELECT, "EXAMINE INBOX", CLOSED),
    ("7162 3.2.11 CLOSED between servers", SELECT, "SELECT Far", CLOSED, SELECT, CLOSED),
    ("7162 3.2.11 CLOSED by a failure", QRESYNC, SELECT, refused("NO", "SELECT Box-none"), CLOSED),
    ("7162 3.1 63 bits", SELECT, f"FETCH 1 FLAGS (CHANGEDSINCE {2**63 - 1})", f"SEARCH MODSEQ {2**63 - 1}"),
    ("7377 2 numbers beyond the end", "ESEARCH IN (mailboxes Box) 3:99", has("UID ALL 3:4$"), SELECT, "ESEARCH 50:99", lacks(r"^\* ESEARCH"), "SEARCH 50:99"),
    ("7377 2.1 no count of nothing", SELECT, "ESEARCH RETURN (COUNT) DRAFT", lacks(r"^\* ESEARCH")),
    ("7377 2.1 one answer for a folder", SELECT, "ESEARCH IN (selected subtree Box mailboxes Box) ALL", has(r"\A\* ESEARCH.*\nOK")),
    ("7377 2.2 PARTIAL for each folder", f"APPEND Far {MAIL}", "ESEARCH IN (mailboxes (Box Far)) RETURN (PARTIAL -1:-1) ALL", has(r"Box.* 4\)$"), has(r"Far.* 1\)$")),
    ("7888 3 literal of a bad command", refused("BAD", "UNHEARD " + literal("a LOGOUT\r\n") + " " + literal("b LOGOUT\r\n")), "NOOP", has(r"\AOK")),
    ("7889 3.2 in LIST", 'LIST "" Box RETURN (STATUS (APPENDLIMIT))', has(r"APPENDLIMIT (?P<n>\d+)"), "CAPABILITY", has(r"APPENDLIMIT=<<n>>\b")),
    ("8437 3 nothing is expunged", SELECT, r"STORE 1 +FLAGS (\Deleted)", log_in_again, refused("BAD", "FETCH 1 FLAGS"), SELECT, has(r"\* 4 EXISTS"), lacks("CLOSED")),
    ("8437 4.1 nothing is enabled", QRESYNC, REV2, UTF8, SELECT, log_in_again, SELECT, r"STORE 1 +FLAGS (\Deleted)", lacks("MODSEQ"),
     "SEARCH CHARSET UTF-8 1", has(r"\* SEARCH 1"), "EXPUNGE", has("1 EXPUNGE")),
    ("8437 4.1 searches and NOTIFY end", SELECT, "SEARCH RETURN (SAVE UPDATE) UNDRAFT", "NOTIFY NONE", log_in_again, SELECT, "SEARCH $", has("SEARCH$"),
     OTHER_FLAGS_2, until("NOOP", "FETCH"), lacks("ESEARCH")),
    ("8438 3 sum of sizes", "CREATE Box/a", "APPEND Box/a " + literal("A: b\n\nc\n"), "SELECT Box/a", "FETCH 1 RFC822.SIZE", has(r"SIZE (?P<n>\d+)"),
     "STATUS Box/a (SIZE)", has(r"SIZE <<n>>\)")),
    ("8440 3 MYRIGHTS follows LIST", 'LIST "" Box RETURN (MYRIGHTS)', has(r"\A\* LIST.*\n\* MYRIGHTS Box")),
    ("8474 4 RENAME keeps a child's id", "CREATE Box/a/b/", has(r"MAILBOXID \((?P<id>[\w-]+)\)"), "RENAME Box Box-new", "EXAMINE Box-new/a/b", has(r"\(<<id>>\)")),
    ("8474 4 RENAME INBOX makes an id", "STATUS INBOX (MAILBOXID)", has(r"ID \((?P<id>[\w-]+)\)"), "RENAME INBOX Box-new",
     "STATUS Box-new (MAILBOXID)", lacks(r"\(<<id>>\)")),
    ("8474 7 case counts in ids", SELECT, "FETCH 1 EMAILID", has(r"ID \(S(?P<id>[\w-]+)\)"), "SEARCH OR EMAILID s<<id>> THREADID S<<id>>", has("SEARCH$")),
    ("8508 1 nothing is inherited", SELECT, r"STORE 1:2 FLAGS (\Deleted old)", 'STORE 2 ANNOTATION (/comment (value.shared "old"))', f"REPLACE 2 Box {MAIL}",
     lacks("FETCH|1 EXPUNGE"), "UID FETCH 5 (FLAGS ANNOTATION (/comment value))", has("UID 5"), lacks("old|Deleted")),
    ("8508 3.4 failure removes nothing", SELECT, refused("NO [TRYCREATE]", f"REPLACE 2 Box-none {MAIL}"),
     refused("NO [BADURL", 'REPLACE 2 Box CATENATE (URL "/Box/;UID=9")'), "SEARCH UNDELETED", has("1 2 3 4")),
    ("8508 3.4 no trace of STORE", QRESYNC, SELECT, f"REPLACE 2 Far {MAIL}", has("VANISHED 2$"), lacks("FETCH")),
    ("8508 4.2 CATENATE between servers", SELECT, 'REPLACE 2 Far CATENATE (URL "/Box/;UID=2")', has("2 EXPUNGE")),
    ("8508 4.5 HIGHESTMODSEQ", QRESYNC, SELECT, f"REPLACE 2 Box {MAIL}", has(r"^OK \[HIGHESTMODSEQ")),
    ("8508 4.5 HIGHESTMODSEQ between servers", QRESYNC, SELECT, f"REPLACE 2 Far {MAIL}", has(r"^OK \[HIGHESTMODSEQ")),
    ("8508 5 star", SELECT, f"REPLACE * Box {MAIL}", has("4 EXPUNGE"), f"UID REPLACE * Box {MAIL}", has("4 EXPUNGE")),
    ("8508 5 star between servers", SELECT, f"REPLACE * Far {MAIL}", has("4 EXPUNGE"), f"UID REPLACE * Far {MAIL}", has("3 EXPUNGE")),
    ("8514 3 saved anew on another server", f'APPEND Box "01-Jan-2001 00:00:00 +0000" {MAIL}', SELECT, "MOVE 5 Far", "SELECT Far",
     "SEARCH SAVEDSINCE 1-Jan-2002 BEFORE 1-Jan-2002", has("SEARCH 1$")),
    ("8970 3.3 decoded and short", append("Content-Type: text/plain; charset=latin1\r\nContent-Transfer-Encoding: base64\r\n\r\n" + "9vb2" * 100), SELECT,
     "FETCH 5 PREVIEW", has(r"^ö{200}\)"), lacks("Seen")),
    ("9051 E.1 sizes of 63 bits", REV2, SELECT, f"SEARCH SMALLER {2**63 - 1} NOT LARGER {2**32}", has("ALL 1:4")),
    ("9051 E.1 ranges of 63 bits", REV2, SELECT, f"FETCH 1 BODY.PEEK[]<0.{2**63 - 1}>", has("Subject"), f"FETCH 1 BINARY.PEEK[]<{2**32}.1>", has(f'<{2**32}> ""')),
    ("9051 E.8 TRYCREATE", REV2, SELECT, refused("NO [TRYCREATE]", "COPY 1 Box-none"), refused("NO [TRYCREATE]", "UID MOVE 1 Box-none")),
    ("9051 E.10 LIST from another server", REV2, SELECT, "EXAMINE Far", CLOSED, has(r"^\* LIST .* Far$")),
    ("9051 E.21 UID in news", REV2, SELECT, OTHER_FLAGS_2, until("NOOP", "FETCH"), has("UID 2")),
    ("9051 9 global message", REV2, append(GLOBAL), SELECT, "FETCH 5 BODYSTRUCTURE", has('"inner"'), "FETCH 5 BODY[1.TEXT]", has("^text")),
    ("9208 3.1.2 a limit of nothing", by("admin", "SETQUOTA user/fred/Box (STORAGE 0)"), refused("NO [OVERQUOTA]", f"APPEND Box {MAIL}")),
    ("9208 3.1.2 63 bits", by("admin", f"SETQUOTA user/fred/Box (MESSAGE {2**63 - 1})"), "GETQUOTAROOT Box", has(f"MESSAGE 4 {2**63 - 1}")),
    ("9208 4.1.2 root of a folder to come", by("admin", "SETQUOTA user/fred/Box (MESSAGE 9)"), "GETQUOTAROOT Box/none", has("MESSAGE 4 9")),
    ("9208 4.3.1 no warning without a folder", by("admin", "SETQUOTA user/fred/Box (MESSAGE 1)"), "STATUS Box (SIZE)", lacks("OVERQUOTA"),
     "GETQUOTAROOT Box", lacks("OVERQUOTA")),
    ("9394 3.1 one range", SELECT, refused("BAD", "SEARCH RETURN (PARTIAL 1:2 ALL) ALL"), refused("BAD", "SEARCH RETURN (PARTIAL 1:2 PARTIAL 3:4) ALL")),
    *((f"9394 3.2 SAVE PARTIAL{more}", SELECT, f"SEARCH RETURN (SAVE PARTIAL 2:2{more}) ALL", has(r"\(2:2 2\)"), "SEARCH $", has(f"SEARCH {saved}$"))
      for more, saved in (("", "2"), (" MIN", "1 2"), (" MIN MAX", "1 2 4"), (" MAX COUNT", "1 2 3 4"))),
    ("9394 3.4 range before CHANGEDSINCE", highest("a"), OTHER_FLAGS_2, SELECT, "UID FETCH 1:* FLAGS (CHANGEDSINCE <<a>> PARTIAL -1:-2)", lacks(r"FETCH \("),
     "UID FETCH 1:* FLAGS (PARTIAL 2:2 CHANGEDSINCE <<a>>)", UID_AND_MODSEQ),
    ("9394 4 range from its other end", SELECT, "SEARCH RETURN (PARTIAL -9:-3) ALL", has(r" 1:2\)")),
    ("9585 4 goal of ESEARCH", append(LONG), "ESEARCH IN (mailboxes Box) FUZZY BODY nowhere", goal_is_ahead),
    ("9585 4 goal of COPY", append(LONG), SELECT, "COPY 5 Far", goal_is_ahead),
    ("9586 3 no numbers between servers", "ENABLE UIDONLY", SELECT, refused("BAD [UIDREQUIRED]", f"REPLACE 1 Far {MAIL}"), f"UID REPLACE 2 Far {MAIL}", has("VANISHED 2")),
    ("9586 3 no numbers in ESEARCH", "ENABLE UIDONLY", refused("BAD [UIDREQUIRED]", "ESEARCH IN (mailboxes Box) NOT 1")),
    ("9590 3 METADATA follows LIST", 'SETMETADATA Far (/shared/comment "x")', 'LIST "" Far RETURN (METADATA (/shared/comment))', has(r'\A\* LIST.*\n\* METADATA.*"x"')),
]


def start_cluster(rules=None):
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=SOON, rules=rules).start()
    by("admin", "CREATE user/fred backenda", "CREATE user/bob backenda")(Talk(m, m.add_frontend(SOON)))
    return m


@pytest.fixture
def t(m, where):
    t = Talk(m, m.first if where == "backend" else m.frontends[0])
    yield t
    for c in t.sessions.values():
        c.close()


def goes_far(steps):
    return any("Far" in step for step in steps if isinstance(step, str))


@pytest.mark.parametrize("where, steps", [pytest.param(where, steps, id=f"RFC {name}, {where}") for name, *steps in ROWS
                                          for where in ("backend", "frontend") if where == "frontend" or not goes_far(steps)])
def test_must(t, steps):
    if goes_far(steps):
        t.say("CREATE user/fred/Far backendb", "admin")
        until('LIST "" Far', r"^\* LIST")(t)
    for step in "CREATE Box", append(*(f"Subject: {n}\r\n\r\ntext\r\n" for n in range(4))), *steps:
        if isinstance(step, str):
            t.say(step)
        else:
            step(t)


@pytest.mark.parametrize("where", ["backend", "frontend"])
@pytest.mark.parametrize("section, first, final, status", [
    ("5802 5 unknown flag", "x,,n=fred,r=abc", "c=eCws,r=%s", "NO"),
    ("5802 5.1 optional extensions", "n,,n=fred,r=abc,x=1", "c=biws,r=%s,y=2", "OK"),
    ("5802 5.1 mandatory extension", "n,,m=1,n=fred,r=abc", "c=biws,r=%s", "NO"),
    ("5802 5.1 mandatory extension at the end", "n,,n=fred,r=abc", "c=biws,r=%s,m=1", "NO"),
    ("5802 5.1 unknown escape", "n,,n=fre=64,r=abc", "c=biws,r=%s", "NO"),
    ("5802 5.1 another nonce", "n,,n=fred,r=abc", "c=biws,r=%sx", "NO"),
    ("5802 6 another header", "y,,n=fred,r=abc", "c=biws,r=%s", "NO"),
])
@with_rules(OPEN_BACKENDS)
def test_scram_with_the_right_password(m, t, section, first, final, status):
    c = t.sessions["scram"] = m.raw(t.at.imap)
    c.line()

    def respond(text, before=b""):
        c.send(before + base64.b64encode(text.encode()) + b"\r\n")
        return c.line()

    line = respond(first, b"a AUTHENTICATE SCRAM-SHA-256 ")
    if line.startswith("+"):
        challenge = base64.b64decode(line[2:]).decode()
        nonce, salt, rounds = (field[2:] for field in challenge.split(","))
        key = hmac.digest(hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), base64.b64decode(salt), int(rounds)), b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first[3:]},{challenge},{final % nonce}".encode(), "sha256")
        line = respond(final % nonce + ",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode())
    if line.startswith("+"):
        line = respond("")
    assert line.startswith("a " + status), section

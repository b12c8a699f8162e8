"""What the IMAP extensions below RFC 5500 require of a server, beyond the tests of each feature.

A row is the RFC and section, then steps. It runs on a backend and through a frontend, each time as a new user, USER, who has selected
Box with three messages. Through a frontend the folder Far is on a second server.

A step is a command that must succeed, or a command and a pattern that its answer must contain. "other: " sends it in a second session
of the user, "bob: " as bob, who knows Box as SHARED, and "new: " before login. WAIT sends nothing and reads on until the pattern is found.
"""
import base64
import re

import pytest

from roost import Murder

OK, NO, BAD = "^OK ", "^NO ", "^BAD "
NOTHING = r"\AOK "
MESSAGES = "MessageNew MessageExpunge"


def literal(text):
    return f"{{{len(text.encode())}+}}\r\n{text}"


def mail(header="Subject: x", body="text\r\n"):
    return literal(f"{header}\r\n\r\n{body}")


def append(*headers):
    return "APPEND Box " + " ".join(map(mail, headers))


def encoded(encoding, body):
    return "APPEND Box " + mail(f"MIME-Version: 1.0\r\nContent-Type: text/plain\r\nContent-Transfer-Encoding: {encoding}", body)


def without(pattern):
    return rf"\A(?!.*(?:{pattern})).*^OK "


def plain(text):
    return "new: AUTHENTICATE PLAIN " + base64.b64encode(text.encode()).decode()


def rump(path, user="USER"):
    return f'"imap://{user}@localhost/{path};URLAUTH=authuser"'


ROWS = [
    ("2177 3 DONE in any case and state", "IDLE\r\ndone", "UNSELECT", "IDLE\r\nDone"),
    ("2342 4 states", ("NAMESPACE", r"^\* NAMESPACE "), ("new: NAMESPACE", BAD)),
    ("2971 4 empty list and NIL", ("ID ()", r"^\* ID "), ('new: id ("name" nil)', r"^\* ID ")),
    ("3348 3 hidden children", "CREATE Box/Sub", "SETACL Box bob l", ('bob: LIST "" SHARED', "HasNoChildren")),
    ("3502 6.3.11 empty message cancels", (f"APPEND Far {mail()} {literal('')}", NO), (f"APPEND Far {literal('')}", NO),
     ("STATUS Far (MESSAGES UIDNEXT)", "MESSAGES 0 UIDNEXT 1")),
    ("3516 4.2 offsets are decoded ones", encoded("base64", "YWJjZGVm\r\n"), ("FETCH 4 BINARY.PEEK[1]<2.3>", r'<2> ("|\{3\}\n)cde')),
    ("3516 4.3 size", encoded("quoted-printable", "a=\r\nb=00 \r\n"), ("FETCH 4 (BINARY.SIZE[1] BINARY[1])", r"SIZE\[1\] (\d+) .*~\{\1\}"),
     ("FETCH 4 (BINARY.SIZE[] BINARY[])", r"SIZE\[\] (\d+) .*\{\1\}")),
    ("3516 4.3 size in an unknown encoding", encoded("x-new", "a"), ("FETCH 4 BINARY.SIZE[1]", r"^NO \[UNKNOWN-CTE\]")),
    ("3516 5 encoded words stay", "APPEND Box ~" + mail("Subject: =?utf-8?q?a?="), ("FETCH 4 BINARY[]", r"=\?utf-8\?q\?a\?=")),
    ("3691 2 nothing is expunged", r"STORE 1 FLAGS (\Deleted)", ("UNSELECT x", BAD), "UNSELECT", ("UNSELECT", BAD), ("SELECT Box", "3 EXISTS")),
    ("4314 2.1.1 virtual rights", "SETACL Box bob lkt", ("bob: MYRIGHTS SHARED", " lktcd$"), "SETACL Box bob -cd", ("GETACL Box", "bob l$")),
    ("4314 3 empty identifier", ('SETACL Box "" l', BAD), ('DELETEACL Box ""', BAD), ('LISTRIGHTS Box ""', BAD)),
    ("4314 3.4 identifier as given", ("LISTRIGHTS Box BoB", " BoB ")),
    ("4314 3.7 each right once", ("LISTRIGHTS Box USER", without(r"USER [a-z ]*([a-z])[a-z ]*\1"))),
    ("4314 4 DELETE removes the ACL", "SETACL Box bob lr", "CLOSE", "DELETE Box", "CREATE Box", ("GETACL Box", without("bob"))),
    ("4314 4 hidden parent", "CREATE Box/Sub", "SETACL Box/Sub bob l", ('bob: LIST "" "Other Users/USER/*"', without(r'\(\\HasChildren\) "/" SHARED'))),
    ("4314 4 FETCH without s", "SETACL Box bob lrw", "bob: SELECT SHARED", "bob: FETCH 1 (BINARY[1] RFC822)", ("bob: FETCH 1 FLAGS", without("Seen"))),
    ("4314 4 replacing flags without t", r"STORE 1 FLAGS (\Deleted)", "SETACL Box bob lrw", "bob: SELECT SHARED", ("bob: STORE 1 FLAGS (a)", "Deleted")),
    ("4314 5.1.1 PERMANENTFLAGS", "STORE 1 FLAGS (a)", "SETACL Box bob lrt", ("bob: SELECT SHARED", r"PERMANENTFLAGS \(\\Deleted\)")),
    ("4315 3 UIDs that were copied", ("UID COPY 3,1,7:9 Far", r"COPYUID \d+ 1,3 1[:,]2\]"), ("UID COPY 7:9 Far", without("COPYUID"))),
    ("4467 3 only messages", (f"GENURLAUTH {rump('Box')} INTERNAL", BAD), (f"GENURLAUTH {rump('Box?ALL')} INTERNAL", BAD)),
    ("4467 7 NIL for other URLs", *((f'URLFETCH "imap://USER@localhost/{path}"', r" NIL\nOK ") for path in ("", "Box", "Box?ALL", "*;TYPE=LIST"))),
    ("4469 3 source stays unseen", ('APPEND Far CATENATE (URL "/Box/;UID=1")', "APPENDUID"), ("FETCH 1 FLAGS", without("Seen"))),
    ("4469 5 no bracket in BADURL", ('APPEND Box CATENATE (URL "/a]b/;UID=8")', r"^NO \[BADURL [^]]*\] [^]]*$")),
    ("4731 3.1 nothing found", ("UID SEARCH RETURN (MIN MAX ALL) DRAFT", r'"\) UID\nOK '), ("search return (count min) DRAFT", r'"\) COUNT 0\nOK ')),
    ("4731 3.2 MODSEQ of what is returned", "STORE 2 FLAGS (a)",
     *((f"FETCH {number} MODSEQ; SEARCH RETURN ({options}) MODSEQ 1", r"MODSEQ \((\d+)\).*MODSEQ \1$")
       for number, options in ((1, "MIN"), (3, "MAX"), (3, "MIN MAX"), (2, "MIN COUNT")))),
    ("4959 3 broken base64", *((f"new: AUTHENTICATE PLAIN {text}", BAD) for text in ("=AAA", "AAA=BBBB", "AA.A", '"AAAA"'))),
    ("4959 3 empty response", ("new: AUTHENTICATE PLAIN =", r"\ANO ")),
    ("4959 6 long response", (plain("\0".join(["a" * 255] * 3)), NO), plain("bob\0admin\0secret1234")),
    ("5032 3 no zero", ("SEARCH OLDER 0", BAD), ("SEARCH YOUNGER 4294967295", "SEARCH 1 2 3$")),
    ("5161 3.1 ignored names", ("other: ENABLE IDLE X-NONE AUTH=PLAIN", r"\A\* ENABLED\nOK ")),
    ("5161 3.1 capabilities stay", ("other: CAPABILITY; ENABLE QRESYNC IMAP4rev2 UTF8=ACCEPT; CAPABILITY", r"\A([^\n]+)$.*^\1$")),
    ("5182 2.1 searches without SAVE", "SEARCH RETURN (SAVE) 2", "SEARCH ALL", ("SEARCH CHARSET none TEXT x", NO), ("COPY $ Far", r"COPYUID \d+ 2 1\]")),
    ("5182 2.1 empty result", *((command, NOTHING) for command in ("COPY $ Far", "MOVE $ Far", "STORE $ FLAGS ()", "UID EXPUNGE $"))),
    ("5255 4.2 all keys", append("\r\n".join(f"{name}: =?koi8-r?q?=D1?= <a@b>" for name in ("From", "To", "Cc", "Bcc", "X-A"))),
     *((f"SEARCH CHARSET UTF-8 {key} {literal('Я')}", "SEARCH 4$") for key in ("FROM", "TO", "CC", "BCC", "HEADER X-A", "TEXT"))),
    ("5256 2.1 base subject", append(*("Subject: " + s for s in ("a b", "[l] Re [2] : a\t b (FWD)", "[Fwd: fw: a b]", "=?utf-8?q?Re:_a__b?="))),
     ("THREAD ORDEREDSUBJECT US-ASCII 4:*", r"THREAD \(4 \(5\)\(6\)\(7\)\)$")),
    ("5256 2.2 sent date", append("Date: 1 Jan 2001 12:00 +0000", "Date: 1 Jan 2001 13:00 +0200", "Date: 1 Jan 2001 11:30 XYZ", "Date: 1 Jan 2001"),
     ("SORT (DATE) UTF-8 3:*", "SORT 7 5 6 4 3$")),
    ("5256 3 REVERSE leaves ties", ("SORT (REVERSE SUBJECT) UTF-8 ALL", "SORT 1 2 3$")),
    ("5256 3 quoted ids", append('Message-ID: <"a"@b>', "References: <a@b>", "References: <A@b>"), ("THREAD REFERENCES UTF-8 4:*", r"\(4 5\)\(6\)$")),
    ("5256 3 quoted pairs in ids", append(r'Message-ID: <"a\.c"@b>', "References: <a.c@b>"), ("THREAD REFERENCES UTF-8 4:*", r"\(4 5\)$")),
    ("5256 3 replies before the original", append("Subject: Re: a", "Subject: Re: a", "Subject: a"), ("THREAD REFERENCES UTF-8 4:*", r" \(6 \(4\)\(5\)\)$")),
    ("5256 3 dummy after a reply", append("Subject: a", "Subject: Re: a", *["Subject: Re: a\r\nReferences: <a@b>"] * 2),
     ("THREAD REFERENCES UTF-8 4:*", r" \(\(4\)\(5\)\(6\)\(7\)\)$")),
    ("5256 3 no EXPUNGE", "other: SELECT Box", "other: MOVE 1 INBOX", ("SORT (DATE) UTF-8 ALL; THREAD REFERENCES UTF-8 ALL", without("EXPUNGE$"))),
    ("5257 3.2 case matters", 'STORE 1 ANNOTATION (/comment (value.priv "a"))', ("FETCH 1 ANNOTATION (/Comment value.priv)", "priv NIL")),
    ("5257 3.2 bad names with wildcards", ("FETCH 1 ANNOTATION (/%//a value)", BAD)),
    ("5257 3.2.1 part with a leading zero", ('STORE 1 ANNOTATION (/01/comment (value.priv "a"))', BAD)),
    ("5257 3.4 APPEND without n", "SETACL Box bob lri", (f'bob: APPEND SHARED ANNOTATION (/comment (value.shared "a")) {mail()}', NO)),
    ("5257 4.1 size where private ones can be set", "SETACL Box bob lr", ("bob: SELECT SHARED", r"ANNOTATIONS \d")),
    ("5257 4.6 private ones of others stay", 'STORE 1 ANNOTATION (/comment (value.priv "a"))', "SETACL Box bob lrin", "bob: SELECT SHARED",
     "bob: COPY 1 SHARED", "SELECT Box", ("FETCH 4 ANNOTATION (/comment value.priv)", "priv NIL")),
    ("5257 7 collation", *(f"STORE {n} ANNOTATION (/comment (value.priv {literal(text)}))" for n, text in enumerate(("z", "Äb", "äa"), 1)),
     ("SORT (ANNOTATION /comment value.priv) UTF-8 ALL", "SORT 3 2 1$"), (f"SEARCH CHARSET UTF-8 ANNOTATION /comment value {literal('ä')}", "SEARCH 2 3$")),
    ("5258 3 empty pattern", *((f"LIST {words}", NOTHING) for words in ('(REMOTE) "" ""', '"" "" RETURN (CHILDREN)', '() "" ""', '"" ("")', '"" "" RETURN ()'))),
    ("5258 3 empty pattern after a reference", ('LIST Box ("" none)', NOTHING)),
    ("5258 3 unusable pattern", ('LIST "" ("&*" "a//b" Box)', r"\A[^\n]*Box\nOK ")),
    ("5258 3 repeated options", "SUBSCRIBE Far", ('LIST (SUBSCRIBED subscribed) "" * RETURN (CHILDREN CHILDREN)', r"\A[^\n]*Far\nOK ")),
    ("5258 3 repeated STATUS", 'LIST "" Box RETURN (STATUS (MESSAGES) STATUS (MESSAGES))'),
    ("5258 3 return options add no names", "SUBSCRIBE Far", "DELETE Far", ('LIST "" F* RETURN (SUBSCRIBED)', NOTHING), ('LIST (SUBSCRIBED) "" F*', "NonExistent")),
    ("5258 3.1 RECURSIVEMATCH with REMOTE", ('LIST (REMOTE RECURSIVEMATCH) "" *', BAD)),
    ("5258 3.1 children that are not subscribed", "CREATE Far/Sub", "SUBSCRIBE Far", ('LIST (SUBSCRIBED) "" * RETURN (CHILDREN)', "HasChildren")),
    ("5258 3.5 no parents unasked", "CREATE Box/Sub", "SUBSCRIBE Box/Sub", ('LIST (SUBSCRIBED) "" %', NOTHING)),
    ("5267 3.2 ranges ascend", append("Subject: b", "Subject: a"), ("SORT RETURN () (SUBJECT) UTF-8 ALL", "ALL 5,4,1(:|,2,)3$")),
    ("5267 4.3 UPDATE ignores other options", "SEARCH RETURN (UPDATE MIN) UNSEEN", (r"STORE 3 FLAGS (\Seen); NOOP", r"REMOVEFROM \(\d 3\)")),
    ("5267 4.3 implicit Seen", "SEARCH RETURN (UPDATE PARTIAL 1:1) UNSEEN", ("FETCH 3 BODY[]; NOOP", r"REMOVEFROM \(\d 3\)")),
    ("5267 4.3 saved result as it was", "SEARCH RETURN (SAVE) 1", "SEARCH RETURN (UPDATE) $", "SEARCH RETURN (SAVE) 2", ("STORE 1:2 FLAGS (a); NOOP", without("ESEARCH"))),
    ("5267 4.3.4 REMOVEFROM with MOVE", "SEARCH RETURN (UPDATE) ALL", ("MOVE 2 Far", r"REMOVEFROM \(\d 2\).*2 EXPUNGE")),
    ("5267 4.4 one window", ("SEARCH RETURN (PARTIAL 1:2 ALL) ALL", BAD), ("SEARCH RETURN (PARTIAL 1:2 PARTIAL 3:4) ALL", BAD)),
    ("5464 3.2.1.1 admin is read-only", ('SETMETADATA "" (/shared/admin "mailto:a@b")', NO)),
    ("5464 4.1 renaming INBOX copies", 'SETMETADATA INBOX (/private/comment "a")', "RENAME INBOX Old",
     ("GETMETADATA INBOX /private/comment", '"a"'), ("GETMETADATA Old /private/comment", '"a"')),
    ("5464 4.2.1 MAXSIZE 0", 'SETMETADATA Far (/shared/a "abc" /shared/b "a")', ("GETMETADATA (MAXSIZE 0) Far (/shared/a /shared/b)", r"LONGENTRIES 3\]")),
    ("5464 4.3 all or none", ('SETMETADATA "" (/private/comment "a" /shared/comment "a")', NO), ('GETMETADATA "" /private/comment', without('"a"'))),
    ("5464 4.3 far too large", ("SETMETADATA Box (/shared/comment {100000}", r"^NO \[METADATA MAXSIZE \d+\]")),
    ("5465 3.1 names of nothing", (f'NOTIFY SET STATUS (mailboxes (None "a//b" "Other Users/bob") ({MESSAGES}))', NOTHING)),
    ("5465 3.1 first STATUS", (f"NOTIFY SET STATUS (mailboxes Far ({MESSAGES} AnnotationChange))", "UIDVALIDITY.*HIGHESTMODSEQ")),
    ("5465 3.1 refusal keeps the old events", f"NOTIFY SET (personal ({MESSAGES}))", ("NOTIFY SET (personal (Unknown))", NO),
     f"other: APPEND Far {mail()}", ("WAIT", "STATUS Far")),
    ("5465 5.1 FETCH before ESEARCH", "SEARCH RETURN (UPDATE) DRAFT", f"NOTIFY SET (selected ({MESSAGES} FlagChange))", "other: SELECT Box",
     r"other: STORE 2 FLAGS (\Draft)", ("WAIT", "FETCH .*UID 2.*ADDTO")),
    ("5465 5.2 HIGHESTMODSEQ", f"NOTIFY SET (personal ({MESSAGES}))", "SELECT Box (CONDSTORE)", "STATUS Far (MESSAGES)",
     f"other: APPEND Far {mail()}", ("WAIT", "STATUS Far .*UIDNEXT 2.*HIGHESTMODSEQ")),
    ("5465 5.3 HIGHESTMODSEQ", "other: ENABLE QRESYNC", f"other: NOTIFY SET (personal ({MESSAGES}))", "MOVE 1 INBOX", ("other: WAIT", r"Box [^\n]*HIGHESTMODSEQ")),
    ("5465 5.7 removed entry", 'SETMETADATA "" (/private/comment "a")', "NOTIFY SET (personal (ServerMetadataChange))",
     'other: SETMETADATA "" (/private/comment NIL)', ("WAIT", 'METADATA "" /private/comment$')),
    ("5465 6.6 no wildcards", (f'NOTIFY SET STATUS (mailboxes ("*" "INB%") ({MESSAGES}))', NOTHING)),
]
PLACES = ["backend", "frontend"]


class Session:
    def __init__(self, raw):
        self.raw, self.answer = raw, ""

    def run(self, commands, pattern=OK):
        """COMMANDS are separated by "; ", and PATTERN is looked for in all their answers together."""
        found = re.compile(pattern, re.MULTILINE | re.DOTALL).search
        if commands != "WAIT":
            self.answer = "\n".join("\n".join([*lines, done]) for lines, done in map(self.raw.cmd, commands.split("; ")))
        while commands == "WAIT" and not found(self.answer):
            try:
                line = self.raw.line()
            except TimeoutError:
                break
            assert line, "the connection is closed"
            self.answer += "\n" + line
        assert found(self.answer), f"{commands!r} is answered {self.answer!r}"


def start_cluster():
    users = ["bob", *(f"{place[0]}{n}" for place in PLACES for n in range(len(ROWS)))]
    m = Murder(users=users, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}).start()
    m.create_user("bob")
    m.add_frontend()
    return m


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("n", range(len(ROWS)), ids=[row[0] for row in ROWS])
def test_requirement(m, place, n):
    at, near, far = (m.first, "", "") if place == "backend" else (m.frontends[0], " backenda", " backendb")
    user, steps, sessions = f"{place[0]}{n}", ROWS[n][1:], {}
    folders = ["admin: CREATE user/USER" + near, "CREATE Box"]
    if "Far" in repr(steps):
        folders.append("admin: CREATE user/USER/Far" + far)
    try:
        for step in *folders, append(*["Subject: x"] * 3), "SELECT Box", *steps:
            command, pattern = (s.replace("SHARED", '"Other Users/USER/Box"').replace("USER", user) for s in ((step, OK) if isinstance(step, str) else step))
            who, command = re.fullmatch(r"(?:(\w+): )?(.*)", command, re.DOTALL).groups()
            if who not in sessions:
                raw = m.raw(at.imap)
                sessions[who] = Session(raw)
                if who == "new":
                    raw.line()
                else:
                    raw.login(who if who in ("admin", "bob") else user)
            sessions[who].run(command, pattern)
    finally:
        for session in sessions.values():
            session.raw.close()

"""The conversations of mail programs, through a frontend. They are replayed from sources, not captured from the programs:
docs/internals/clients.md names the sources, and the steps that none confirms.

Each IMAP conversation runs twice: with all folders on one server, and with Sent and Trash on another than the INBOX."""
import base64
import io
import re
import socket
import zlib

import pytest

from imap_answer import Reader, whole_line
from mupdate import Inflated
from pop3 import Pop3
from roost import PASSWORD, Murder, Raw, wait_for

CLIENTS = "thunderbird apple_macos apple_ios k9 fairemail evolution roundcube sogo nextcloud outlook gmail".split()
SERVERS = {"near": "backenda", "far": "backendb"}
DATE = "05-Mar-2024 10:00:00 +0000"
FILE = bytes(range(256)) * 280


def message(n, sender, subject, rest):
    return (f"Date: {n} Mar 2024 10:00:00 +0000\r\nFrom: {sender} <{n}@example.org>\r\nSubject: {subject}\r\n"
            f"Message-ID: <m{n}@example.org>\r\n{rest}").encode()


# By UID, which is never a message's number.
MAIL = {
    2: message(2, "Zoe", "Lunch", "\r\nAt noon?\r\n"),
    3: message(3, "Ann", "=?utf-8?q?Gr=C3=BC=C3=9Fe?=", "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
               "--b\r\nContent-Type: text/plain\r\n\r\nSee the file.\r\n"
               "--b\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n\r\n"
               + base64.encodebytes(FILE).decode().replace("\n", "\r\n") + "--b--\r\n"),
    4: message(4, "Max", "Re: Lunch", "References: <m2@example.org>\r\n\r\nYes\r\n.\r\n..or later\r\n")}
NEW = message(5, "Eve", "News", "\r\nJust in.\r\n")
SENT = message(6, "Me", "Thanks", "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\nSchön.\r\n")
FLAGS = {2: {r"\Seen"}, 3: set(), 4: set()}


def header(mail):
    return mail[:mail.index(b"\r\n\r\n") + 4]


def items_of(line):
    r, found = Reader(line), {}
    r.match(rb"\* \d+ FETCH ", "FETCH")
    while not r.peek(b")"):
        r.take(b" " if found else b"(")
        name = r.match(rb"([A-Z0-9.]+(?:\[[^\]]*\](?:<\d+>)?)?) ", "item")[1].decode().upper()
        if name in ("FLAGS", "MODSEQ"):
            found[name] = set(r.match(rb"\(([^)]*)\)", "list")[1].decode().split()) - {r"\Recent"}
        elif r.peek(b"~"):
            found[name] = r.match(b".{%s}" % r.match(rb"~\{(\d+)\}\r\n", "literal8")[1], "octets")[0]
        else:
            read = {"UID": r.number, "RFC822.SIZE": r.number, "ENVELOPE": r.envelope, "BODYSTRUCTURE": lambda: r.body(True)}
            found[name] = read.get(name, r.nstring)()
    r.take(b")")
    r.end()
    return found


class Answer(str):
    """The responses to a command, each ended by a line feed."""

    def __new__(cls, lines):
        self = super().__new__(cls, b"".join(line + b"\n" for line in lines).decode(errors="replace"))
        self.fetched = [items_of(line) for line in lines if re.match(rb"\* \d+ FETCH ", line)]
        return self

    def by_uid(self, item):
        return {f["UID"]: f[item] for f in self.fetched if item in f}

    def numbers(self, *names):
        return [int(n) for name in names for n in re.findall(rf"\b{name} \(?(\d+)", self)]

    def folders(self):
        return {name: set(flags.split()) for flags, name in re.findall(r'^\* (?:LIST|LSUB) \((.*?)\) "/" "?(.*?)"?$', self, re.M)}


class Client(Raw):
    """Calling it sends a command, which must end with OK. TAG makes a tag of a number."""

    def __init__(self, port, user, tag):
        super().__init__(port, timeout=60)
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.user, self.tag, self.pack = user, tag, bytes
        assert self.line().startswith("* OK [CAPABILITY ")

    def send(self, data):
        super().send(self.pack(data if isinstance(data, bytes) else data.encode()))

    def start(self, *commands, before=""):
        """All in one write; their tags."""
        tags = [self.tag(self.tags + n + 1) for n in range(len(commands))]
        self.tags += len(tags)
        self.send(before + "".join(f"{tag} {command}\r\n" for tag, command in zip(tags, commands)))
        return tags

    def wait(self, pattern):
        """The responses up to one that starts with PATTERN. The others must be untagged, and no complaints."""
        lines = [whole_line(self.f)]
        while not re.match(pattern.encode(), lines[-1]):
            assert re.match(rb"\* (?!NO |BAD |BYE )", lines[-1]), (pattern, lines[-1])
            lines.append(whole_line(self.f))
        return Answer(lines)

    def finish(self, tag, result="OK"):
        return self.wait(re.escape(f"{tag} {result} "))

    def __call__(self, command, rest=None, result="OK"):
        """REST follows when the server asks for it, or at once behind {n+}."""
        tag, = self.start(command)
        if rest is not None:
            if not command.endswith("+}"):
                self.wait(r"\+ ")
            self.send(rest)
            self.send("\r\n")
        return self.finish(tag, result)

    def pipeline(self, *commands):
        return [self.finish(tag) for tag in self.start(*commands)]

    def plain(self, authzid=""):
        return base64.b64encode(f"{authzid}\0{self.user}\0{PASSWORD}".encode()).decode()

    def compress(self, flush):
        self("COMPRESS DEFLATE")
        z = zlib.compressobj(1, wbits=-15)
        self.f, self.pack = io.BufferedReader(Inflated(self.f)), lambda data: z.compress(data) + z.flush(flush)

    def idle(self):
        self.start("IDLE")
        return self.wait(r"\+ ")

    def done(self, *commands):
        """End IDLE, with COMMANDS in the same write; the answers to all."""
        return [self.finish(tag) for tag in [self.tag(self.tags), *self.start(*commands, before="DONE\r\n")]]

    def logout(self, command="LOGOUT"):
        tag, = self.start(command)
        self.wait(r"\* BYE ")
        self.finish(tag)


class Account:
    """A user with MAIL in the INBOX, and a session beside the client's that makes news and looks at effects."""

    def __init__(self, frontend, user, server):
        self.frontend, self.user, self.clients = frontend, user, []
        admin, self.other = self.connect(), self.connect()
        admin(f"LOGIN admin {PASSWORD}")
        for words in " backenda", "/Entw&APw-rfe backenda", f"/Sent {server}", f"/Trash {server}":
            admin(f"CREATE user/{user}{words}")
        self.other(f"LOGIN {user} {PASSWORD}")
        boxes = wait_for(lambda: len(found := self.other('LIST "" *').folders()) == 4 and found, "the folders are listed")
        self.other.pipeline(*(f"SUBSCRIBE {box}" for box in boxes),
                            *(rf'SETMETADATA {box} (/private/specialuse "\\{box}")' for box in ("Sent", "Trash")))
        self.validity = {box: self.other(f"STATUS {box} (UIDVALIDITY)").numbers("UIDVALIDITY")[0] for box in boxes}
        for mail in NEW, *MAIL.values():
            self.add(mail)
        self.change(gone=1, seen=2)

    def connect(self, tag=str):
        self.clients.append(Client(self.frontend.imap, self.user, tag))
        return self.clients[-1]

    def add(self, mail, box="INBOX"):
        self.other(f'APPEND {box} "{DATE}" {{{len(mail)}+}}', mail)

    def change(self, gone, seen):
        self.other.pipeline("SELECT INBOX", rf"UID STORE {gone} +FLAGS (\Deleted)", rf"UID STORE {seen} +FLAGS (\Seen)", "CLOSE")

    def holds(self, box, item="BODY[]"):
        return self.other.pipeline(f"EXAMINE {box}", f"UID FETCH 1:* ({item})", "UNSELECT")[1].by_uid(item)

    def check_selected(self, answer):
        assert "* 3 EXISTS\n" in answer and "OK [READ-WRITE]" in answer and re.search(r"\[PERMANENTFLAGS \(.*\\\*", answer)
        assert answer.numbers(r"OK \[UIDVALIDITY", r"OK \[UIDNEXT") == [self.validity["INBOX"], 5]

    def check_sent(self, answer):
        assert f"OK [APPENDUID {self.validity['Sent']} 1]" in answer.splitlines()[-1]
        assert self.holds("Sent") == {1: SENT} and self.holds("Sent", "FLAGS") == {1: {r"\Seen"}}

    def check_trashed(self, answer, uid, news):
        """The new UID is told before the NEWS that the message is gone, which is told once."""
        assert answer.index(f"[COPYUID {self.validity['Trash']} {uid} 1]") < answer.index(f"* {news}\n")
        assert len(re.findall(r"^\* (\d+ EXPUNGE|VANISHED)", answer, re.M)) == 1
        assert self.holds("Trash") == {1: MAIL[uid]} and uid not in self.holds("INBOX")


def check_folders(answer, drafts="Entw&APw-rfe", has_uses=True):
    found = answer.folders()
    assert set(found) == {"INBOX", "Sent", "Trash", drafts}
    assert not has_uses or (r"\Sent" in found["Sent"] and r"\Trash" in found["Trash"])


def check_summary(c, start, fields):
    """Of a FETCH that ends with these header FIELDS."""
    answer = c(f"{start} BODY.PEEK[HEADER.FIELDS ({fields})])")
    names = [b"\r\n", *fields.lower().encode().split()]
    assert answer.by_uid(f"BODY[HEADER.FIELDS ({fields.upper()})]") == {
        uid: b"".join(line for line in header(mail).splitlines(True) if line.split(b":")[0].lower() in names) for uid, mail in MAIL.items()}
    assert answer.by_uid("RFC822.SIZE") == {uid: len(mail) for uid, mail in MAIL.items()} and answer.by_uid("FLAGS") == FLAGS
    return answer


def check_parts(items):
    assert [part["type"] for part in items["BODYSTRUCTURE"]["parts"]] == [(b"text", b"plain"), (b"application", b"octet-stream")]


def start_cluster():
    m = Murder(users=[f"{client}_{where}" for client in CLIENTS for where in SERVERS], backends={s: [s + "1"] for s in SERVERS.values()}).start()
    m.add_frontend()
    return m


@pytest.fixture(params=SERVERS)
def a(request, m):
    a = Account(m.frontends[0], f"{request.function.__name__.removeprefix('test_')}_{request.param}", SERVERS[request.param])
    yield a
    for c in a.clients:
        c.close()


def test_thunderbird(a):
    c = a.connect()
    assert " AUTH=PLAIN" in c("capability")
    assert {"COMPRESS=DEFLATE", "UTF8=ACCEPT", "LIST-EXTENDED", "UIDPLUS", "MOVE"} <= set(re.split(r"[] ]", c("authenticate PLAIN", c.plain())))
    c.compress(zlib.Z_SYNC_FLUSH)
    assert "* ID (" in c('ID ("name" "Thunderbird" "version" "128.0")')
    assert "* ENABLED UTF8=ACCEPT\n" in c("ENABLE UTF8=ACCEPT")
    check_folders(c('list (subscribed) "" "*" return (special-use)'), "Entwürfe")
    assert "* " not in c('list "" "Junk"')
    c('create "Junk"')
    c('subscribe "Junk"')
    assert list(c('list "" "Junk"').folders()) == ["Junk"]

    a.check_selected(c('select "INBOX"'))
    assert re.search(r'\* QUOTAROOT "?INBOX', c('getquotaroot "INBOX"'))
    assert c("UID fetch 1:* (FLAGS)").by_uid("FLAGS") == FLAGS
    check_summary(c, "UID fetch 2:4 (UID RFC822.SIZE FLAGS",
                  "From To Cc Bcc Subject Date Message-ID Priority X-Priority References Newsgroups In-Reply-To Content-Type Reply-To")
    assert b"".join(c(f"UID fetch 3 (UID RFC822.SIZE BODY[]<{n}.65536>)").by_uid(f"BODY[]<{n}>")[3] for n in (0, 65536)) == MAIL[3]
    assert a.holds("INBOX", "FLAGS")[3] == {r"\Seen"}
    c.idle()
    a.add(NEW)
    c.wait(r"\* 4 EXISTS")
    c.done()
    preview = c("UID fetch 5 (UID BODY.PEEK[HEADER.FIELDS (Content-Type Content-Transfer-Encoding)] BODY.PEEK[TEXT]<0.2048>)")
    assert preview.by_uid("BODY[TEXT]<0>") == {5: b"Just in.\r\n"}

    a.check_sent(c(rf'append "Sent" (\Seen) UTF8 (~{{{len(SENT)}+}}', SENT + b")"))
    a.check_trashed(c('uid move 3 "Trash"'), 3, "2 EXPUNGE")
    c('select "Entwürfe"')
    for n, draft in (1, NEW), (2, SENT):
        assert f"* {n} EXISTS\n" in c(rf'append "Entwürfe" (\Draft) UTF8 (~{{{len(draft)}}}', draft + b")") + c("noop")
    assert c(r"uid store 1 +FLAGS (\Deleted)").by_uid("FLAGS") == {1: {r"\Draft", r"\Deleted"}}
    assert "* 1 EXPUNGE\n" in c("uid expunge 1") and a.holds("Entw&APw-rfe") == {2: SENT}
    c.logout("logout")


def test_apple_macos(a):
    c, worker = a.connect("{}.1".format), a.connect("{}.2".format)
    for each in c, worker:
        assert "* ID " in each('ID ("name" "Mac OS X Mail" "version" "16.0" "os" "Mac OS X" "os-version" "12.4" "vendor" "Apple Inc.")')
        each("AUTHENTICATE PLAIN", each.plain(a.user))
        assert re.search(r"\* ENABLED.* QRESYNC", each("ENABLE QRESYNC"))
    assert c('LIST "" ""').folders() == {"": {r"\Noselect"}}
    a.check_selected(selected := c("SELECT INBOX (CONDSTORE)"))
    modseq, = selected.numbers("HIGHESTMODSEQ")
    check_summary(c, "FETCH 1:3 (INTERNALDATE UID RFC822.SIZE FLAGS", "date subject from to cc message-id in-reply-to references x-priority "
                  "x-uniform-type-identifier x-universally-unique-identifier list-id list-unsubscribe")
    check_parts(c("UID FETCH 3 (BODYSTRUCTURE BODY.PEEK[HEADER])").fetched[0])
    first, rest = c("UID FETCH 3 (BODY.PEEK[2]<0.50001> BODY.PEEK[1])"), c("UID FETCH 3 BODY.PEEK[2]<50001.50001>")
    assert base64.b64decode(first.by_uid("BODY[2]<0>")[3] + rest.by_uid("BODY[2]<50001>")[3]) == FILE

    c.idle()
    a.change(gone=2, seen=4)
    c.wait(r"\* VANISHED 2$")
    worker("SELECT INBOX (CONDSTORE)")
    changes = worker(f"UID FETCH 1:4 (FLAGS UID) (CHANGEDSINCE {modseq} VANISHED)")
    assert "* VANISHED (EARLIER) 2\n" in changes and changes.by_uid("FLAGS") == {4: {r"\Seen"}}
    a.check_sent(worker(rf'APPEND Sent (\Seen) "{DATE}" {{{len(SENT)}}}', SENT))
    a.check_trashed(worker("UID MOVE 3 Trash"), 3, "VANISHED 3")
    c.wait(r"\* VANISHED 3$")
    c.done()
    c("CHECK")
    counts = c.pipeline(*(f"STATUS {box} (MESSAGES UIDNEXT UIDVALIDITY UNSEEN HIGHESTMODSEQ)" for box in ("Sent", "Entw&APw-rfe", "Trash")))
    assert [s.numbers("MESSAGES", "UNSEEN") for s in counts] == [[1, 0], [0, 0], [1, 1]]
    c("UNSELECT")
    assert c("SELECT INBOX (CONDSTORE)").numbers("HIGHESTMODSEQ")[0] > modseq
    c("CLOSE")
    c.logout()


def test_apple_ios(a):
    c = a.connect("A{}".format)
    c("AUTHENTICATE PLAIN " + c.plain())
    assert "* ID (" in c('ID ("name" "com.apple.email.maild" "version" "3826" "os" "iOS" "os-version" "18.2" "vendor" "Apple Inc" "event" NIL)')
    namespace, folders = c.pipeline("NAMESPACE", 'LIST "" "*" RETURN (SPECIAL-USE)')
    assert '* NAMESPACE (("" "/"))' in namespace
    check_folders(folders)
    a.check_selected(c('SELECT "INBOX" (CONDSTORE)'))
    assert c("UID FETCH 3 (UID BODY.PEEK[1]<0.393216>)").by_uid("BODY[1]<0>") == {3: b"See the file."}
    c.idle()
    a.add(NEW)
    c.wait(r"\* 4 EXISTS")
    a.check_trashed(c.done(r"UID STORE 3 +FLAGS.SILENT (\Seen)", 'UID MOVE 3 "Trash"')[-1], 3, "2 EXPUNGE")
    assert a.holds("Trash", "FLAGS") == {1: {r"\Seen"}}


def test_k9(a):
    c = a.connect()
    c("AUTHENTICATE PLAIN", base64.b64encode(f"\0{a.user}\0wrong".encode()), result="NO [AUTHENTICATIONFAILED]")
    assert " COMPRESS=DEFLATE" in c(f'LOGIN "{a.user}" "{PASSWORD}"')
    c.compress(zlib.Z_PARTIAL_FLUSH)
    assert '* NAMESPACE (("" "/"))' in c("NAMESPACE")
    a.check_selected(c('SELECT "INBOX"'))
    assert "* SEARCH 2 3 4\n" in c("UID SEARCH 1:3 SINCE 01-Mar-2024 NOT DELETED")
    assert "* SEARCH 4\n" in c("UID SEARCH *:*")
    check_summary(c, "UID FETCH 4,3,2 (UID FLAGS INTERNALDATE RFC822.SIZE", "date subject from content-type to cc bcc reply-to message-id "
                  "references in-reply-to list-post list-unsubscribe sender X-K9mail-Identity Chat-Version")
    bodies = c("UID FETCH 4,3,2 (UID BODY.PEEK[]<0.32768>)")
    assert bodies.by_uid("BODY[]<0>") == {uid: mail[:32768] for uid, mail in MAIL.items()}
    assert all(list(items) == ["UID", "BODY[]<0>"] for items in bodies.fetched), "the UID says whose literal follows"
    check_parts(c("UID FETCH 3 (UID BODYSTRUCTURE)").fetched[0])
    c.idle()
    a.add(NEW)
    c.wait(r"\* 4 EXISTS")
    c.done()

    a.check_trashed(c('UID MOVE 4 "Trash"'), 4, "3 EXPUNGE")
    c('SELECT "Sent"')
    a.check_sent(c(rf'APPEND "Sent" (\Seen) {{{len(SENT)}}}', SENT))
    assert "* SEARCH 1\n" in c('UID SEARCH HEADER MESSAGE-ID "<m6@example.org>"')
    c('SELECT "Trash"')
    c(r"UID STORE 1:* +FLAGS.SILENT (\Deleted)")
    assert "* 1 EXPUNGE\n" in c("EXPUNGE") and a.holds("Trash") == {}
    assert "* SEARCH\n" in c("SEARCH 1:* UNSEEN NOT DELETED") and "* SEARCH\n" in c("UID SEARCH *:*")


def test_fairemail(a):
    c, sent, trash = sessions = [a.connect(lambda n, letter=letter: f"{letter}{n - 1}") for letter in "ABC"]
    for each in sessions:
        assert " UTF8=ACCEPT" in each("AUTHENTICATE PLAIN", each.plain())
        each.compress(zlib.Z_SYNC_FLUSH)
        each("ENABLE UTF8=ACCEPT")
    a.check_selected(c("SELECT INBOX"))
    assert "* SEARCH 2 3\n" in c("SEARCH OR OR SINCE 6-Mar-2024 UNSEEN FLAGGED ALL")
    assert c("FETCH 1:3 (FLAGS UID)").by_uid("FLAGS") == FLAGS
    items, = c("FETCH 2 (ENVELOPE INTERNALDATE RFC822.SIZE FLAGS BODYSTRUCTURE BODY.PEEK[HEADER] RFC822.SIZE INTERNALDATE)").fetched
    check_parts(items)
    assert items["BODY[HEADER]"] == header(MAIL[3]) and items["ENVELOPE"][9] == b"<m3@example.org>"
    assert "* SEARCH 2\n" in c("SEARCH SUBJECT {7+}", "grüße ALL")

    sent("SELECT Sent")
    a.check_sent(sent(rf'APPEND Sent (\Seen) "05-Mar-2024 11:00:00 +0100" {{{len(SENT)}+}}', SENT))
    assert "* SEARCH 1\n" in sent("SEARCH HEADER Message-ID <m6@example.org> ALL")
    trash("SELECT Trash")
    trash.idle()
    assert "* 2 FETCH (UID 3)\n" in c("UID FETCH 3 (UID)")
    a.check_trashed(c("MOVE 2 Trash"), 3, "2 EXPUNGE")
    trash.wait(r"\* 1 EXISTS")
    trash.done()
    assert trash(r"STORE 1 +FLAGS (\Deleted)").fetched[-1]["FLAGS"] == {r"\Deleted"}
    assert "* 1 EXPUNGE\n" in trash("EXPUNGE") and a.holds("Trash") == {}


def test_evolution(a):
    c = a.connect("A{:05}".format)
    assert " NOTIFY" in c(f"LOGIN {a.user} {PASSWORD}")
    c("ENABLE UTF8=ACCEPT")
    assert '* NAMESPACE (("" "/"))' in c("NAMESPACE")
    assert re.search(r"\* ENABLED.* QRESYNC", c("ENABLE CONDSTORE QRESYNC"))
    c("NOTIFY SET (selected (MessageNew (UID RFC822.SIZE RFC822.HEADER FLAGS BODYSTRUCTURE PREVIEW) MessageExpunge FlagChange)) "
      "(personal (MessageNew MessageExpunge MailboxName SubscriptionChange))")
    status = c("STATUS INBOX (MESSAGES UNSEEN UIDVALIDITY UIDNEXT HIGHESTMODSEQ)")
    a.check_selected(selected := c("SELECT INBOX"))
    modseq, = selected.numbers(r"OK \[HIGHESTMODSEQ")
    assert status.numbers("UNSEEN")[-1] == 2 and status.numbers("HIGHESTMODSEQ")[-1] == modseq
    assert c("UID FETCH 1:* (UID FLAGS)").by_uid("FLAGS") == FLAGS
    summary = c("UID FETCH 4,3,2 (RFC822.SIZE RFC822.HEADER BODYSTRUCTURE PREVIEW FLAGS)")
    assert summary.by_uid("RFC822.HEADER") == {uid: header(mail) for uid, mail in MAIL.items()}
    assert summary.by_uid("PREVIEW")[3] == b"See the file." and summary.by_uid("FLAGS") == FLAGS
    c.idle()
    a.add(NEW)
    news = c.wait(r"\* 4 FETCH ")
    assert "* 4 EXISTS\n" in news and news.by_uid("RFC822.HEADER") == {5: header(NEW)} and news.by_uid("PREVIEW") == {5: b"Just in."}
    a.add(NEW, "Entw&APw-rfe")
    c.wait(r'\* STATUS "Entwürfe" \(.*MESSAGES 1')
    c.done()

    assert "* OK [CLOSED]" in c("SELECT Sent")
    a.check_sent(c(rf'APPEND Sent (\SEEN) "{DATE}" {{{len(SENT)}+}}', SENT))
    a.change(gone=2, seen=4)
    changes = c(f"SELECT INBOX (QRESYNC ({a.validity['INBOX']} {modseq} 2:4))")
    assert changes.index("* OK [CLOSED]") < changes.index("* VANISHED (EARLIER) 2\n")
    assert changes.by_uid("FLAGS")[4] == {r"\Seen"} and 3 not in changes.by_uid("FLAGS")
    for flag in r"\FLAGGED", "NOTJUNK":
        c(f"UID STORE 3 +FLAGS.SILENT ({flag})")
    a.check_trashed(c("UID MOVE 3 Trash"), 3, "VANISHED 3")
    assert a.holds("Trash", "FLAGS") == {1: {r"\Flagged", "NOTJUNK"}}
    c("SELECT Trash")
    c(r"UID STORE 1 +FLAGS.SILENT (\DELETED)")
    assert "* VANISHED 1\n" in c("UID EXPUNGE 1") and a.holds("Trash") == {}


def test_roundcube(a):
    def request():
        c = a.connect("A{:04}".format)
        assert " SORT=DISPLAY" in c("AUTHENTICATE PLAIN " + c.plain())
        assert "* ID (" in c('ID ("name" "Roundcube" "version" "1.5.1" "php" "8.2" "os" "Linux" "command" "/?_task=mail&_mbox=INBOX")')
        return c

    c = request()
    check_folders(folders := c('LIST (SUBSCRIBED) "" "*" RETURN (STATUS (MESSAGES UNSEEN) SPECIAL-USE)'))
    assert sorted(folders.numbers("UNSEEN")) == [0, 0, 0, 2]
    for box in a.validity:
        assert re.findall(rf'^\* (\w+) .*(?<!\\){box}', folders, re.M) == ["LIST", "STATUS"], "a LIST clears what it knows of the folder"
    a.check_selected(c("SELECT INBOX"))
    assert "* SORT 3 4 2\n" in c("UID SORT (DISPLAYFROM) US-ASCII ALL")
    assert "* THREAD (2 4)(3)\n" in c("UID THREAD REFERENCES US-ASCII ALL")
    assert '* ESEARCH (TAG "A0007") UID ALL 3:4\n' in c("UID SEARCH RETURN (ALL) UNSEEN")
    check_summary(c, "UID FETCH 2:4 (UID RFC822.SIZE FLAGS INTERNALDATE",
                  "DATE FROM TO SUBJECT CONTENT-TYPE CC REPLY-TO LIST-POST DISPOSITION-NOTIFICATION-TO X-PRIORITY")
    assert c("UID FETCH 3 (BINARY.PEEK[2])").by_uid("BINARY[2]") == {3: FILE}
    c.logout()

    c = request()
    a.check_sent(c(rf"APPEND Sent (\Seen) {{{len(SENT)}+}}", SENT))
    c.logout()

    c = request()
    c("SELECT INBOX")
    a.check_trashed(c("UID MOVE 2 Trash"), 2, "1 EXPUNGE")
    c.logout()


def test_sogo(a):
    c = a.connect()
    c(f'login "{a.user}" {{{len(PASSWORD)}}}', PASSWORD)
    assert {"SORT", "THREAD=REFERENCES", "NAMESPACE"} <= set(c("capability").split())
    assert '* NAMESPACE (("" "/"))' in c("namespace")
    for verb in "LIST", "LSUB":
        check_folders(c(f'{verb} "" "*"'), has_uses=False)
    c('list "" "*" return (status (x-guid) children)', result="BAD")
    assert c('status "Trash" (UIDVALIDITY)').numbers("UIDVALIDITY") == [a.validity["Trash"]]
    c("ENABLE QRESYNC")
    a.check_selected(selected := c('select "INBOX"'))
    modseq, = selected.numbers("HIGHESTMODSEQ")
    assert "* SORT 4 3 2\n" in c("UID SORT (REVERSE DATE) UTF-8 ALL")
    assert "* THREAD (2 4)(3)\n" in c("UID THREAD REFERENCES UTF-8 (ALL)")
    summary = check_summary(c, "uid fetch 4,3,2 (FLAGS ENVELOPE BODYSTRUCTURE RFC822.SIZE", "X-PRIORITY")
    assert summary.count(")] {2}\r\n") == 3, "header fields must come as a literal, even if there are none"
    assert 1 < c("UID FETCH 4:4 (UID) (CHANGEDSINCE 1)").numbers("MODSEQ")[0] <= modseq

    a.check_sent(c(rf'append "Sent" (\Seen) {{{len(SENT)}}}', SENT))
    a.check_trashed(c('uid copy 3 "Trash"') + c(r"UID STORE 3 +FLAGS (\Deleted)") + c("expunge"), 3, "VANISHED 3")
    assert "* VANISHED (EARLIER) 3\n" in c(f"UID FETCH 1:* (UID) (CHANGEDSINCE {modseq} VANISHED)")
    c.logout("logout")


def test_nextcloud(a):
    c = a.connect()
    assert " QRESYNC" in c("AUTHENTICATE PLAIN " + c.plain(a.user))
    boxes = "INBOX", "Sent", "Entw&APw-rfe", "Trash"
    enabled, *counts = c.pipeline("ENABLE QRESYNC", *(f"STATUS {box} (MESSAGES RECENT UIDNEXT UIDVALIDITY UNSEEN)" for box in boxes))
    assert re.search(r"\* ENABLED.* QRESYNC", enabled)
    assert [s.numbers("MESSAGES", "UIDVALIDITY") for s in counts] == [[n, a.validity[box]] for n, box in zip((3, 0, 0, 0), boxes)]
    check_folders(c('LIST () "" (*)'), has_uses=False)
    assert "OK [READ-ONLY]" in c("EXAMINE INBOX")
    span = c("UID SEARCH RETURN (MIN MAX COUNT) ALL")
    assert '* ESEARCH (TAG "9") UID ' in span and span.numbers("MIN", "MAX", "COUNT") == [2, 4, 3]
    assert list(c("UID FETCH 2:4 (UID)").by_uid("UID")) == [2, 3, 4]
    summary = c("UID FETCH 2:4 (ENVELOPE FLAGS INTERNALDATE BODY.PEEK[HEADER])")
    assert summary.by_uid("BODY[HEADER]") == {uid: header(mail) for uid, mail in MAIL.items()} and summary.by_uid("ENVELOPE")[2][1] == b"Lunch"
    part, = c("UID FETCH 3 (BODY.PEEK[1] BODY.PEEK[1.MIME])").fetched
    assert part["BODY[1.MIME]"] + part["BODY[1]"] == b"Content-Type: text/plain\r\n\r\nSee the file."

    c("UNSELECT")
    a.check_sent(c(rf"APPEND Sent (\seen) ~{{{len(SENT)}}}", SENT))
    a.check_selected(c("SELECT INBOX"))
    assert c(r"UID STORE 3 +FLAGS \seen").by_uid("FLAGS") == {3: {r"\Seen"}}
    a.check_trashed(c("UID MOVE 3 Trash"), 3, "VANISHED 3")
    c("SELECT Trash")
    assert "* VANISHED 1\n" in c.pipeline(r"UID STORE 1 +FLAGS \deleted", "UID EXPUNGE 1")[1] and a.holds("Trash") == {}
    assert c("UID SEARCH RETURN (MIN MAX COUNT) ALL").numbers("MIN", "MAX", "COUNT") == [0]
    c.logout()


def test_outlook(a):
    def after_idle(*command):
        c.idle()
        c.done()
        return c(*command)

    c = a.connect(lambda n: f"{n * 40503 % 65536:04x}")
    assert "ID" in c("CAPABILITY").split()
    assert "* ID " in c('ID ("name" "Microsoft Outlook" "version" "16.0")')
    assert " IDLE" in c(f'LOGIN "{a.user}" "{PASSWORD}"')
    check_folders(after_idle('LSUB "" "*"'), has_uses=False)
    a.check_selected(after_idle('SELECT "INBOX"'))
    assert "* SEARCH 2 3 4\n" in after_idle("UID SEARCH 1:3 SINCE 01-Mar-2024")
    assert after_idle("UID FETCH 1:* (UID FLAGS)").by_uid("FLAGS") == FLAGS
    whole = after_idle("UID FETCH 2:4 (UID FLAGS RFC822.SIZE BODY.PEEK[] INTERNALDATE)")
    assert whole.by_uid("BODY[]") == MAIL and whole.by_uid("INTERNALDATE")[2].decode().lstrip(" 0") == DATE.lstrip("0")

    a.check_sent(after_idle(rf'APPEND "Sent" (\Seen) "{DATE}" {{{len(SENT)}}}', SENT))
    edited = MAIL[2].replace(b"Lunch", b"Dinner")
    appended = after_idle(rf'APPEND "INBOX" (\Seen) "{DATE}" {{{len(edited)}}}', edited)
    assert "* 4 EXISTS\n" in appended and f"[APPENDUID {a.validity['INBOX']} 5]" in appended
    after_idle("NOOP")
    c(r"UID STORE 2 +FLAGS.SILENT (\Deleted \Seen)")
    assert "* 1 EXPUNGE\n" in after_idle("EXPUNGE") and a.holds("INBOX") == {3: MAIL[3], 4: MAIL[4], 5: edited}
    a.check_trashed("".join(map(after_idle, ('UID COPY 4 "Trash"', r"UID STORE 4 +FLAGS.SILENT (\Deleted \Seen)", "EXPUNGE"))), 4, "2 EXPUNGE")


@pytest.mark.parametrize("a", ["near"], indirect=True)
def test_gmail(a):
    known = set()

    def visit(leaves_copies):
        p = Pop3(a.frontend.pop3, a.user, timeout=60)
        assert b"UIDL" in p.many("CAPA").split()
        sizes, ids = p.rows("LIST"), p.rows("UIDL")
        assert list(sizes) == list(ids) == list(range(1, len(ids) + 1))
        new = {n: p.many(f"RETR {n}") for n in ids if ids[n] not in known}
        known.update(ids.values())
        for n, mail in new.items():
            assert len(mail) == int(sizes[n])
            if not leaves_copies:
                p.ok(f"DELE {n}")
        p.ok("QUIT")
        assert p.line() == ""
        p.close()
        return list(new.values())

    assert visit(leaves_copies=True) == list(MAIL.values()) and a.holds("INBOX") == MAIL
    a.change(gone=2, seen=4)
    a.add(NEW)
    assert visit(leaves_copies=False) == [NEW] and list(a.holds("INBOX")) == [3, 4]

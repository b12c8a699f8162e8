"""Spam goes to Junk, users allow and block senders, and their Junk folders train the filters of all frontends."""
import contextlib
import http.client
import http.server
import json
import pathlib
import socketserver
import threading
import uuid

import pytest

from addresses import AliasSite
from jmap import Client
from local import Lmtp
from managesieve import install
from mta import Program
from roost import http as get
from roost import reload, status, wait_for

pytestmark = pytest.mark.sanitized

USERS = ["ann", "bob", "cy", "dan", "eve", "fay", "gus"]
FLAG = "X-Spam-Flag: YES\r\n"


class LessonHandler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        subject = self.rfile.read(int(self.headers["Content-Length"])).split()[1].decode()
        if (code := self.server.code) == 200:
            self.server.lessons.append((self.path.removeprefix("/learn"), subject))
        self.send_response(code)
        self.end_headers()

    def log_message(self, *_):
        pass


class Controller(socketserver.UnixStreamServer):
    """Stands in for Rspamd's controller."""

    def __init__(self, path):
        super().__init__(path, LessonHandler)
        self.code, self.lessons = 200, []
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()


@pytest.fixture(scope="module", name="m")
def site():
    m = AliasSite(users=USERS, sieve=True, limits={"spam_to_junk": "yes", "spam_trust_verified_from": "yes", "defaultdomain": "example.org"})
    m.mta = Program(pathlib.Path(m.dir, "mta"))
    m.first.values["sendmail"] = m.mta.path
    m.filters = [Controller(f"{m.dir}/filter{n}") for n in (1, 2)]
    m.open({user: "backenda" for user in USERS}, spam_filter_socket=m.filters[0].server_address, defaultdomain="example.org")
    m.second = m.add_frontend({"spam_filter_socket": m.filters[1].server_address, "defaultdomain": "example.org"})
    m.programs = pathlib.Path(m.dir, "programs")
    m.web = m.add_frontend({"spam_filter_socket": f"{m.dir}/controller", "mail_programs_file": m.programs, "defaultdomain": "example.org"}, web=True)
    wait_for(lambda: len(m.registry.get("site/spam-filters") or {}) == 2, "the frontends have announced their filters")
    settle(m)
    with m.imap("gus", member=m.front) as c:
        assert c.create("Junk")[0] == c.create("Trash")[0] == "OK"
    yield m
    m.stop()
    for controller in m.filters:
        controller.shutdown()
        controller.server_close()


def settle(m):
    """Records arrive in order, so one more shows that the daemons have all."""
    m.registry.put(f"probe/{uuid.uuid4().hex}", {})
    count = m.registry.count()
    wait_for(lambda: all(status(d)["registry"]["records"] >= count for d in (m.first, m.front)), "the daemons have the change")


def change(m, *words):
    m.roost("user", *words)
    settle(m)


def send(m, users, header="", author="pat@example.net", sender="bounces@relay.example"):
    """Returns the message's subject."""
    subject, c = uuid.uuid4().hex, Lmtp(f"127.0.0.1:{m.front.lmtp}")
    text = f"Subject: {subject}\r\nFrom: {author}\r\nTo: {users[0]}@example.org\r\n{header}\r\ntext\r\n"
    assert {code for code, _ in c.deliver(sender, [f"{user}@example.org" for user in users], text.encode())} == {250}
    c.close()
    return subject


def folders(m, user, subject):
    with m.imap(user, member=m.front) as c:
        names = [line.split()[-1].decode().strip('"') for line in c.list()[1]]
        return [name for name in names if c.select(name, readonly=True)[0] == "OK" and c.search(None, "SUBJECT", subject)[1][0]]


def test_spam_goes_to_junk_and_is_neither_answered_nor_sent_on(m):
    install(m.front.sieve, "ann", 'require ["copy", "vacation"]; redirect :copy "script@elsewhere.example"; vacation "Away";')
    change(m, "forward", "ann", "rule@elsewhere.example")
    change(m, "vacation", "bob", "--on", "--text", "Away")
    with m.imap("bob", member=m.front) as c:
        assert c._simple_command("CREATE", "Werbung", r"(USE (\Junk))")[0] == "OK"
    spam = send(m, ["ann", "bob", "cy"], FLAG + "Cc: bob@example.org\r\n")
    assert [folders(m, user, spam) for user in ("ann", "bob", "cy")] == [["Junk"], ["Werbung"], ["Junk"]]
    with m.imap("cy", member=m.front) as c:
        assert b"\\Junk" in c.list('""', "Junk")[1][0]
    good = send(m, ["ann"], "X-Spam-Flag: NO\r\n")
    wait_for(lambda: len(m.mta.mails()) >= 3 and not status(m.first)["outbox_jobs"], "the good message is sent on and answered")
    assert len(m.mta.mails()) == 3 and all(good.encode() in mail.text for mail in m.mta.mails())


def test_spam_for_a_shared_folder_is_marked(m):
    m.roost("folder", "create", "helpdesk")
    m.roost("acl", "set", "helpdesk", "anyone", "p")
    wait_for(lambda: m.codes("+helpdesk@example.org") == [250], "the folder accepts mail")
    spam = send(m, ["+helpdesk"], FLAG)
    with m.imap("admin", member=m.front, mailbox="helpdesk") as c:
        assert c.search(None, "KEYWORD", "$Junk")[1] == c.search(None, "SUBJECT", spam)[1] != [b""]


@pytest.mark.parametrize("header, author, sender, folder", [
    ("", "Pat <PAT@Blocked.example>", "", "Junk"),
    ("", "pat@mail.blocked.example", "", "Junk"),
    ("", "pat@unblocked.example", "", "INBOX"),
    ("", "pat@xn--bcher-kva.example", "", "Junk"),
    ("", "pat@Bücher.example", "", "Junk"),
    ("X-Spam-Flag: NO\r\n" + FLAG, "pat@example.net", "", "Junk"),
    ("", "pat@example.net", "bounces@blocked.example", "Junk"),
    (FLAG + "X-Roost-Verified-From: friend@blocked.example\r\n", "friend@blocked.example", "bounces@blocked.example", "INBOX"),
    ("", "friend@blocked.example", "", "Junk"),
    (FLAG + "X-Roost-Verified-From: pat@allowed.example\r\n", "pat@allowed.example", "", "INBOX"),
    (FLAG, "pat@allowed.example", "pat@allowed.example", "Junk"),
    ("X-Roost-Verified-From: foe@allowed.example\r\n", "foe@allowed.example", "", "Junk")])
def test_the_most_specific_entry_decides_for_its_user_alone(m, header, author, sender, folder):
    change(m, "senders", "dan", "--block", "@Blocked.example", "foe@allowed.example", "bücher.example")
    change(m, "senders", "dan", "--allow", "allowed.example", "friend@blocked.example")
    subject = send(m, ["dan", "eve"], header, author, sender)
    assert (folders(m, "dan", subject), folders(m, "eve", subject)) == ([folder], ["Junk" if FLAG in header else "INBOX"])


def test_a_verified_author_counts_only_where_the_operator_trusts_the_field(m):
    change(m, "senders", "dan", "--allow", "allowed.example")
    reload(m.first, spam_trust_verified_from=None)
    subject = send(m, ["dan"], FLAG + "X-Roost-Verified-From: pat@allowed.example\r\n", "pat@allowed.example")
    reload(m.first, spam_trust_verified_from="yes")
    assert folders(m, "dan", subject) == ["Junk"]


def test_spam_that_junk_has_no_room_for_is_kept(m):
    with m.imap("fay", member=m.front) as c:
        assert c.create("Junk")[0] == "OK"
    with m.imap("admin", member=m.front) as c:
        assert c.setquota("user/fay/Junk", "(MESSAGE 0)")[0] == "OK"
    assert [folders(m, "fay", send(m, ["fay"], FLAG)) for _ in range(2)] == [["Junk"], ["INBOX"]]  # the first one exceeds the quota


@pytest.mark.smoke
def test_the_filter_can_ask_who_allows_a_sender(m):
    change(m, "senders", "fay", "--allow", "news.example")
    m.alias("add", "both@example.org", "fay", "eve")
    answers = [m.ask("allowed", key) for key in ("a@news.example fay+x@example.org", "a@news.example both@example.org", "a@other.example fay@example.org",
                                                 "a@news.example nobody@example.org", "a@news.example", "")]
    assert answers == ["OK all", "OK some"] + ["NOTFOUND"] * 4


def test_bad_entries_change_nothing(m):
    for entry in "", "@", "a@", "a b@example.org", "*@example.org", "a@b@example.org", "example.org.", "\x1b[2J.example", "x" * 255:
        assert "has the form" in m.roost("user", "senders", "cy", "--block", "fine.example", entry, status=1)
    assert "at most 500" in m.roost("user", "senders", "cy", "--block", *(f"n{n}.example" for n in range(501)), status=1)
    assert "neither" in m.roost("user", "senders", "cy", "--remove", "fine.example", status=1)
    m.roost("user", "senders", "cy", "fine.example", status=2)
    assert m.roost("user", "senders", "cy", "--json").json() == {"senders": []}


def carry(m, verb, subject, source, target):
    with m.imap("gus", member=m.front, mailbox=source) as c:
        assert c.uid(verb, c.uid("SEARCH", "SUBJECT", subject)[1][0].split()[-1], target)[0] == "OK"


def append(m, body=""):
    with m.imap("gus", member=m.front) as c:
        assert c.append("INBOX", None, None, f"Subject: {(subject := uuid.uuid4().hex)}\r\n\r\n{body}".encode())[0] == "OK"
    return subject


def lessons(controller, subject):
    return [kind for kind, about in controller.lessons if about == subject]


def problems(m):
    return {problem["kind"]: problem["text"] for problem in json.loads(get(f"127.0.0.1:{m.front.admin}", "/health.json")[1])["problems"]}


def test_each_filter_learns_each_decision_once(m):
    first, large = append(m), append(m, ("x" * 70 + "\r\n") * 70000)
    for subject in first, large:
        carry(m, "MOVE", subject, "INBOX", "Junk")
    wait_for(lambda: all(lessons(f, large) for f in m.filters), "spam is learned")
    carry(m, "MOVE", large, "Junk", "Trash")
    carry(m, "COPY", first, "Junk", "INBOX")
    wait_for(lambda: all(len(lessons(f, first)) == 2 for f in m.filters) and not status(m.first)["outbox_jobs"], "ham is learned")
    assert [(lessons(f, first), lessons(f, large)) for f in m.filters] == [(["spam", "ham"], ["spam"])] * 2


@pytest.mark.smoke
def test_jmap_trains_too(m):
    with contextlib.closing(Client(m.web, "gus")) as c:
        subject = append(m)
        [email] = c.call("Email/query", filter={"subject": subject})["ids"]
        for count, folder in enumerate(("Junk", "INBOX"), 1):
            assert email in c.call("Email/set", update={email: {"mailboxIds": {c.mailbox_id(folder): True}}})["updated"]
            wait_for(lambda: all(len(lessons(f, subject)) == count for f in m.filters), "the filters have learned")
    assert [lessons(f, subject) for f in m.filters] == [["spam", "ham"]] * 2


def test_a_host_that_was_down_learns_the_last_decision(m):
    assert m.second.stop() == 0
    carry(m, "MOVE", subject := append(m), "INBOX", "Junk")
    wait_for(lambda: lessons(m.filters[0], subject), "spam is learned")
    carry(m, "MOVE", subject, "Junk", "INBOX")
    wait_for(lambda: len(lessons(m.filters[0], subject)) == 2, "ham is learned")
    m.filters[1].code = 500
    m.second.start()
    wait_for(lambda: "frontend2: Rspamd answers with the status 500" in problems(m).get("learner_failing", ""), "the status names the filter")
    m.filters[1].code = 200
    wait_for(lambda: not status(m.first)["outbox_jobs"] and "learner_failing" not in problems(m), "the lessons have arrived")
    assert lessons(m.filters[0], subject) == ["spam", "ham"] and lessons(m.filters[1], subject)[-1] == "ham"


def test_lessons_wait_only_for_a_host_with_rspamd_and_redis(m):
    def install_programs(*names):
        m.programs.write_text("".join(f"{name} {m.dir}/{name} {name}\n" for name in names))
        reload(m.web)
        wait_for(lambda: ("frontend3" in m.registry.get("site/spam-filters")) == (len(names) == 2), "the registry shows whether the host learns")
        settle(m)
    for remaining in "rspamd", "redis":
        install_programs("rspamd", "redis")
        carry(m, "MOVE", append(m), "INBOX", "Junk")
        wait_for(lambda: "frontend3: Rspamd does not answer" in problems(m).get("learner_failing", ""), "the lesson waits")
        install_programs(remaining)
        wait_for(lambda: not status(m.first)["outbox_jobs"] and "learner_failing" not in problems(m), "the lesson has ended")


def test_a_lesson_needs_the_token(m):
    token = m.registry.get("site/spam-filters")["frontend1"]
    for given, length, code in ("", 9, 403), (token[::-1], 9, 403), (token, 5 << 20, 400):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", m.front.admin, timeout=30)) as c:
            c.request("POST", "/learn", None, {"Roost-Token": given, "Roost-Lesson": "spam", "Roost-Order": "1", "Expect": "100-continue", "Content-Length": length})
            assert c.getresponse().status == code

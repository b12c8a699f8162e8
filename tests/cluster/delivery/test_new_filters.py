"""A spam filter that is new, has lost its data or has missed lessons is trained from the users' mail."""
import collections
import http.server
import json
import pathlib
import socketserver
import threading
import time
import urllib.parse
import uuid

import pytest

import registry
from roost import Murder, reload, status, wait_for
from wrong_clock import Clock

FLAGGED = "X-Spam-Flag: YES\r\nX-Spam-Score: 9.00\r\n"
GOOD = "X-Spam-Score: -1.00\r\nX-Roost-Verified-From: pat@example.net\r\n"
DOUBTFUL = "X-Spam-Score: 3.00\r\n"
HOUR, YEAR = 3600, 365 * 86400


class FilterHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        f, query = self.server, dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query))
        if f.token != query["token"]:
            f.origin = "kept" if f.token is None and f.has_worked_before else "new"
            f.token, f.id, f.servers = query["token"], uuid.uuid4().hex, set()
        if query.get("id") == f.id:
            f.servers.add(query["server"])
        self.respond(200, json.dumps({"state": " ".join([f.id, f.origin, *f.servers])}))

    def do_POST(self):
        subject = self.rfile.read(int(self.headers["Content-Length"])).split()[1].decode()
        self.server.on_lesson(subject)
        if subject != "indigestible":
            self.server.lessons.append((subject, self.path.removeprefix("/learn")))
        self.respond(500 if subject == "indigestible" else 200)

    def respond(self, code, text=""):
        self.send_response(code)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


class Filter(socketserver.UnixStreamServer):
    """Stands in for Rspamd's controller with rspamd-state.lua."""

    def __init__(self, path, has_worked_before):
        super().__init__(path, FilterHandler)
        self.has_worked_before, self.on_lesson = has_worked_before, lambda subject: None
        self.lose_data()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def lose_data(self):
        self.token, self.servers, self.lessons = None, set(), []

    def wait_for_training(self):
        """The subjects that it has learned, by kind."""
        wait_for(lambda: self.servers == {"backenda"}, "the filter is trained", 120)
        return {kind: sorted(subject for subject, last in dict(self.lessons).items() if last == kind) for kind in ("spam", "ham")}

    def close(self):
        self.shutdown()
        self.server_close()


def start_site(members, users):
    m = Murder(users=users, backends={"backenda": members}, loops=1, limits={"spam_new_filter_mail": "kept"}).start()
    m.front = m.add_frontend()
    m.registry = registry.connect(m)
    m.companions.append(m.registry)
    for user in users:
        with m.imap("admin", member=m.front) as c:
            assert c.create(f"user/{user}")[0] == "OK"
        with m.imap(user, member=m.front) as c:
            assert all(c.create(folder)[0] == "OK" for folder in ("Junk", "Work"))
    return m


@pytest.fixture
def m():
    m = start_site(["backenda1"], ["ann", "bob", "cy"])
    yield m
    m.stop()


def add_filter(m, has_worked_before=False):
    """The list of programs lacks Postfix, so the frontend sends no probes."""
    programs = pathlib.Path(m.dir, "programs")
    programs.write_text(f"rspamd {m.dir}/rspamd rspamd\nredis {m.dir}/redis redis\n")
    m.companions.append(f := Filter(f"{m.dir}/filter{len(m.frontends)}", has_worked_before))
    f.front = m.add_frontend({"spam_filter_socket": f.server_address, "mail_programs_file": programs})
    return f


def plan_host(m, frontend, key):
    m.registry.put("site/hosts", {"serial": 1, "hosts": [{"id": 2, "name": "second", "frontend": frontend, "key": key}]})


def join_host(m, key, age=0):
    m.registry.put("host/2", {"serial": 1, "key": key, "joined": int(time.time()) - age})


def wait_for_next_second():
    second = int(time.time())
    wait_for(lambda: int(time.time()) > second, "a later second")


def add_new_host(m):
    """Its frontend starts before the host has joined, as with setup."""
    plan_host(m, f"frontend{len(m.frontends) + 1}", "first")
    f = add_filter(m)
    wait_for(lambda: m.registry.get(f"filter/{f.front.name}"), "the filter is known")
    wait_for_next_second()
    join_host(m, "first")
    return f


def store(m, user, folder, *subjects, header="", age=HOUR, flags=None, author="pat@example.net"):
    """A message with an AGE looks as if the user had moved it. One without looks as if it had been delivered there."""
    with m.imap(user, member=m.front) as c:
        for subject in subjects:
            date = time.time() - age if age else time.time() + HOUR
            assert c.append(folder, flags, date, f"Subject: {subject}\r\nFrom: {author}\r\n{header}\r\ntext\r\n".encode())[0] == "OK"
    return list(subjects)


def change(m, user, folder, subject, *command):
    with m.imap(user, member=m.front, mailbox=folder) as c:
        assert c.uid(command[0], c.uid("SEARCH", "SUBJECT", subject)[1][0], *command[1:])[0] == c.expunge()[0] == "OK"


def numbered(prefix, count):
    return [f"{prefix}-{n:03}" for n in range(count)]


def problems(m):
    return {problem["kind"]: problem["text"] for problem in m.json("status", status=None)["health"]["problems"]}


def test_a_new_filter_learns_what_users_have_decided(m):
    store(m, "ann", "Junk", "reported", "copied-back", "expunged", "indigestible", header=DOUBTFUL)
    store(m, "ann", "Junk", "filed-by-the-filter", header=FLAGGED, age=0)
    store(m, "ann", "Junk", "imported-verdict", header=FLAGGED)
    store(m, "ann", "Junk", "filed-by-a-script", header=DOUBTFUL, age=0)
    store(m, "ann", "Junk", "appended", age=0)
    store(m, "bob", "INBOX", "rescued", header=FLAGGED, age=YEAR)
    store(m, "bob", "Work", "imported-spam", header=FLAGGED)
    store(m, "bob", "INBOX", "old", header=GOOD, age=YEAR)
    store(m, "bob", "INBOX", "own-reply")
    store(m, "bob", "INBOX", "verified", header=GOOD, age=0)
    store(m, "bob", "INBOX", "read", header="X-Spam-Score: -0.10\r\n", age=0, flags=r"(\Seen)")
    store(m, "bob", "INBOX", "unverified", header="X-Spam-Score: -0.10\r\n", age=0)
    store(m, "bob", "INBOX", "doubtful", header=DOUBTFUL, age=0, flags=r"(\Seen)")
    store(m, "cy", "Junk", "of-a-deleted-user")
    wait_for_next_second()
    change(m, "ann", "Junk", "copied-back", "COPY", "INBOX")
    change(m, "ann", "Junk", "expunged", "STORE", "+FLAGS", r"(\Deleted)")
    store(m, "ann", "Junk", "marked-as-deleted", flags=r"(\Deleted)")
    m.roost("user", "delete", "cy")
    f, kept = add_new_host(m), add_filter(m, has_worked_before=True)
    reported = {"spam": ["appended", "reported"], "ham": ["copied-back", "rescued"]}
    assert f.wait_for_training() == {**reported, "ham": sorted(reported["ham"] + ["read", "verified"])}
    assert len(f.lessons) == len(dict(f.lessons))

    reload(m.first, spam_new_filter_mail="reported")
    f.lose_data()
    assert f.wait_for_training() == reported
    assert m.registry.get(f"filter/{kept.front.name}")["kept"] and not kept.lessons


def test_a_frontend_cannot_ask_for_kept_mail_unless_its_host_is_new(m):
    def ham_after_loss(*filters):
        registry.wait_for_copies(m)
        for f in filters:
            f.lose_data()
        return [f.wait_for_training()["ham"] for f in filters]

    store(m, "ann", "Junk", "spam")
    store(m, "ann", "INBOX", "earlier", header=GOOD, age=0)
    old, new = add_filter(m), add_new_host(m)
    assert [f.wait_for_training()["ham"] for f in (old, new)] == [[], ["earlier"]]
    store(m, "ann", "INBOX", "later", header=GOOD, age=0)
    assert ham_after_loss(old, new) == [[], ["earlier"]]

    join_host(m, "first", age=-3 * HOUR)  # its clock is wrong
    assert ham_after_loss(new) == [[]]

    wait_for_next_second()
    m.registry.put("backup//adoption", {"id": 1, "restored_at": int(time.time())})
    assert ham_after_loss(old) == [["earlier", "later"]]


def test_a_host_is_new_for_two_hours(m):
    clock = Clock(m.first)
    m.first.stop()
    m.first.start()
    m.wait_until_ready()
    wait_for(lambda: store(m, "ann", "INBOX", "kept", header=GOOD, age=0), "the master serves")
    f = add_new_host(m)
    assert f.wait_for_training()["ham"] == ["kept"]
    clock.set(2 * HOUR + 60)
    for _ in range(3):  # the master reads its clock's file once a second
        wait_for_next_second()
    f.lose_data()
    assert f.wait_for_training()["ham"] == []


def test_an_upgraded_master_sends_no_stored_mail_until_it_is_configured(m):
    reload(m.first, spam_new_filter_mail=None)
    store(m, "ann", "Junk", "spam")
    f = add_new_host(m)
    registry.wait_for_copies(m)
    wait_for_next_second()
    assert "learning_filters" not in status(m.first) and "outbox.training.began" not in m.first.text() and not f.lessons
    reload(m.first, spam_new_filter_mail="reported")
    assert f.wait_for_training()["spam"] == ["spam"]


def test_neither_a_user_nor_a_sender_dominates(m):
    store(m, "ann", "Junk", *numbered("ann", 60))
    store(m, "bob", "Junk", *numbered("bob", 3))
    for n in range(30):
        store(m, "cy", "INBOX", f"flood-{n}", header=GOOD, age=0, author=f"a@host{n}.flood.example")
    f = add_new_host(m)
    wait_for(lambda: f.lessons, "the training begins")
    began = time.monotonic()
    assert f"{f.front.name} is still learning" in problems(m)["filter_learning"]
    learned = f.wait_for_training()
    assert time.monotonic() - began > 7, "there are at most ten lessons a second"
    assert collections.Counter(subject.split("-")[0] for subject in learned["spam"] + learned["ham"]) == {"ann": 50, "bob": 3, "flood": 25}
    assert [kind for _, kind in f.lessons[:50]] == ["spam", "ham"] * 25
    wait_for(lambda: "filter_learning" not in problems(m), "the notice ends")


def test_a_training_survives_a_failover_and_a_loss_of_data_and_skips_what_is_erased_meanwhile():
    m = start_site(["backenda1", "backenda2"], ["ann"])
    try:
        master, spam = m.wait_master(), store(m, "ann", "Junk", *numbered("spam", 30))
        f = add_filter(m)
        wait_for(lambda: len(f.lessons) >= 2, "the training begins", pause=0.05)
        master.kill()
        assert not f.servers
        assert f.wait_for_training()["spam"] == spam

        def interfere(subject):
            if len(f.lessons) == 2:
                f.on_lesson = lambda subject: None
                change(m, "ann", "Junk", spam[0], "STORE", "+FLAGS", r"(\Deleted)")
                f.lose_data()
        f.lose_data()
        f.on_lesson = interfere
        assert f.wait_for_training()["spam"] == spam[1:]
    finally:
        m.stop()


def test_no_lesson_waits_for_a_host_in_maintenance_or_a_removed_one(m):
    def set_maintenance(is_on):
        m.registry.put("site/hosts", {"serial": 1, "hosts": [{"id": 2, "name": "second", "frontend": away.front.name, "maintenance": is_on}]})

    def teach_while_it_is_down(subject):
        assert away.front.stop() == 0
        store(m, "ann", "Junk", subject)
        wait_for(lambda: (subject, "spam") in staying.lessons and status(m.first)["outbox_jobs"], "the lesson waits")

    def wait_for_empty_outbox():
        wait_for(lambda: not status(m.first)["outbox_jobs"] and "learner_failure" not in status(m.first), "the lesson has ended", 120)

    staying, away = add_filter(m), add_filter(m, has_worked_before=True)
    staying.wait_for_training()
    wait_for(lambda: m.registry.get(f"filter/{away.front.name}"), "the filter is known")
    teach_while_it_is_down("missed")
    set_maintenance(True)
    wait_for_empty_outbox()
    set_maintenance(False)
    away.front.start()
    assert away.wait_for_training()["spam"] == ["missed"]

    teach_while_it_is_down("last")
    m.roost("frontend", "forget", away.front.name)
    wait_for_empty_outbox()
    assert staying.lessons == [("missed", "spam"), ("last", "spam")]


def test_a_filter_that_keeps_losing_its_data_has_to_wait(m):
    store(m, "ann", "Junk", "spam")
    f = add_filter(m)
    f.on_lesson = lambda subject: f.lose_data()
    wait_for(lambda: "now pauses" in status(m.first).get("learner_failure", ""), "the master pauses", 300, pause=2)
    f.on_lesson = lambda subject: None
    assert f.wait_for_training()["spam"] == ["spam"]
    wait_for(lambda: "learner_failure" not in status(m.first), "the warning ends")

"""A real Dovecot site moves to Roost by the commands of docs/from-dovecot.md while mail arrives, and the check names whatever the copy lacks."""
import base64
import collections
import contextlib
import http.client
import imaplib
import itertools
import poplib
import re
import shutil
import smtplib
import ssl
import threading

import pytest

import dav
from dovecot_move import NEW, RECIPE, REFERENCE, Move, blocks
from dovecot_site import MASTER, VERSIONS
from mbsync import Sync
from roost import PASSWORD, wait_for

FRED, MARY, ANN, BOB = USERS = "fred@example.org", "mary@example.org", "ann@example.org", "bob@example.com"
VIRTUAL = f"sales@example.com {BOB}\nteam@example.org {FRED}, {MARY}\n"
RULES = 'require "fileinto";\r\nif header :contains "subject" "{}" {{ fileinto "Work"; }}\r\n'
OLD_WORK, NEW_WORK = f"Shared/{MARY}/Work", "Other Users/mary/Work"
OLD_NEWS, NEW_NEWS = "Public/News", "Shared Folders/News"


def message(mark):
    return f"Subject: {mark}\r\nX-Roost-Test: {mark}\r\n\r\nconfidential\r\n".encode()


def ok(response):
    assert response[0] == "OK", response
    return response[1]


def store(client, folder, uids, change, flags):
    ok(client.select(f'"{folder}"'))
    ok(client.uid("STORE", uids, change, f"({flags})"))


def expunge(client, folder, uids):
    store(client, folder, uids, "+FLAGS", r"\Deleted")
    ok(client.expunge())


def contents(client, folder):
    """The mark and the flags of each message, by UID."""
    ok(client.select(f'"{folder}"', readonly=True))
    parts = [part for part in ok(client.uid("FETCH", "1:*", "(FLAGS BODY.PEEK[])")) if isinstance(part, tuple)]
    return {int(re.search(rb"UID (\d+)", head)[1]): (re.search(rb"X-Roost-Test: (\S+)", text)[1].decode(),
                                                     *sorted(flag.decode() for flag in imaplib.ParseFlags(head) if flag != rb"\Recent"))
            for head, text in parts}


def marks(client, *folders):
    return [mark for folder in folders for mark, *_ in contents(client, folder).values()]


def pop3_ids(user):
    with contextlib.closing(poplib.POP3("127.0.0.1", timeout=60)) as client:
        client.user(user)
        client.pass_(PASSWORD)
        ids = [line.split()[1] for line in client.uidl()[1]]
        client.quit()
    return ids


def dav_request(move, method, path):
    context = ssl.create_default_context(cafile=move.host.etc / "ca.pem")
    with contextlib.closing(http.client.HTTPSConnection(NEW, context=context, timeout=60)) as c:
        c.request(method, path, headers={"Authorization": "Basic " + base64.b64encode(f"{FRED}:{PASSWORD}".encode()).decode(), "Depth": "1"})
        response = c.getresponse()
        assert response.status < 300, (path, response.status)
        return response.read().decode()


def freds_item(move, home):
    """The path of the only item in his default calendar or address book."""
    [path] = re.findall(r"href>([^<]*[^</])<", dav_request(move, "PROPFIND", f"/dav/{home}/user/fred/Default/"))
    return path


def fill(move):
    """Mary shares Work with Fred, and both read the public folder News as members of a group."""
    site = move.dovecot
    site.create_public("News", {"group=staff": "lrsi", f"user={MARY}": "lrswitea"})
    for user in USERS:
        with site.imap(user) as client:
            for folder in "Work", "Old":
                ok(client.create(folder))
                ok(client.subscribe(folder))
        with contextlib.closing(site.sieve(user)) as sieve:
            sieve.put("spare", "keep;\r\n")
            sieve.put("rules", RULES.format("report"), activate=True)
        for mark in "one", "two", "three", "report-1", "report-2":
            site.deliver(user, message(mark))
        with site.imap(user) as client:
            store(client, "INBOX", "3", "+FLAGS", r"\Flagged")
            expunge(client, "INBOX", "1")
    with site.imap(MARY) as client:
        ok(client.setacl("Work", FRED, "lrs"))
        for mark in "news-1", "news-2":
            ok(client.append(OLD_NEWS, None, None, message(mark)))
        store(client, OLD_NEWS, "2", "+FLAGS", r"\Seen")
    with site.imap(FRED) as client:
        for folder in OLD_NEWS, OLD_WORK:
            ok(client.subscribe(f'"{folder}"'))
            store(client, folder, "1", "+FLAGS", r"\Seen")
    assert {path.read_bytes()[:7] for path in site.home(FRED).glob("Maildir/cur/*")} == {b"CRYPTED"}
    with move.network_of("new"):
        move.radicale.create(FRED, "calendar")
        move.radicale.put(FRED, "calendar/party.ics", dav.event(summary="Party"))
        move.radicale.create(FRED, "contacts", "addressbook")
        move.radicale.put(FRED, "contacts/carol.vcf", dav.card())


@contextlib.contextmanager
def filled_site(version):
    with Move(version, VIRTUAL, users=USERS, groups={"staff": [FRED, MARY]}) as move:
        fill(move)
        move.follow("Copy the site")
        yield move


class Mta(threading.Thread):
    """The old host's MTA. It keeps one message for each user in its queue, and tries again after a temporary failure."""

    def __init__(self, site):
        super().__init__()
        self.site, self.is_ending, self.numbers = site, threading.Event(), itertools.count()
        self.delivering = threading.Lock()
        self.accepted, self.deferred, self.bounced = {user: [] for user in USERS}, collections.Counter(), []

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_ending.set()
        self.join()

    def run(self):
        queue = {}
        while not self.is_ending.wait(0.1):
            for user in USERS:
                mark = queue.setdefault(user, f"mail-{next(self.numbers)}")
                with self.delivering:
                    code = self.attempt(user, mark)
                if code == 250:
                    self.accepted[user].append(queue.pop(user))
                elif code >= 500:
                    self.bounced.append((user, queue.pop(user), code))
                else:
                    self.deferred[user] += 1

    def attempt(self, user, mark):
        """The code of the reply. Senders write addresses in any case, which makes Dovecot's proxy add ORCPT."""
        try:
            with contextlib.closing(smtplib.LMTP("127.0.0.1", self.site.lmtp_port, "old.example.org", timeout=60)) as lmtp:
                lmtp.sendmail("sender@example.net", [user.capitalize()], message(mark))
            return 250
        except smtplib.SMTPRecipientsRefused as e:
            return e.recipients[user.capitalize()][0]
        except smtplib.SMTPResponseException as e:
            return e.smtp_code
        except OSError:
            return 421

    def wait_for_mail(self, *users):
        """Wait for a delivery to each user that has begun after this call."""
        counts = {user: len(self.accepted[user]) + 2 for user in users}
        wait_for(lambda: all(len(self.accepted[user]) >= count for user, count in counts.items()), f"mail for {users} is accepted", 120)


def deliver_at_roost(move, address, mark):
    """As the Postfix of Roost's host does."""
    with move.network_of("new"), smtplib.LMTP("127.0.0.1", 24, "mail.example.org", timeout=60) as lmtp:
        lmtp.sendmail("sender@example.net", [address], message(mark))


def is_at_roost(move, user):
    with move.dovecot.imap(user) as client:
        return b"Other Users" in ok(client.namespace())[0]


def wait_for_end(session):
    """Read until the server has closed the connection."""
    with contextlib.suppress(ConnectionError):
        session.file.read()
    session.shutdown()


def switch(move, mta, *users):
    move.define("users", " ".join(users))
    pause, prove, release = blocks(RECIPE, "Switch users")
    session, deferred = move.dovecot.imap(users[0]), mta.deferred[users[0]]
    move.run(pause)
    wait_for_end(session)
    wait_for(lambda: mta.deferred[users[0]] > deferred, "mail is deferred during the pause")
    assert move.run(prove).count("is switched") == len(users)
    move.run(release)
    assert all(is_at_roost(move, user) for user in users)
    mta.wait_for_mail(*users)


def downloads(sync):
    """Run mbsync, and return the names of its files, without the flags."""
    sync.run()
    assert all(len(found) == len({mark for mark, _ in found}) for found in sync.content().values())
    return {path.name.split(":")[0] for path in sync.root.rglob("*") if path.is_file() and path.parent.name in ("cur", "new")}


def take_mary_back(move, mta):
    """She has changed mail, a folder, a right and a script in Roost."""
    with move.dovecot.imap(MARY) as client:
        expunge(client, "INBOX", "2")
        store(client, "INBOX", "3", "FLAGS", r"\Answered")
        ok(client.rename("Old", "Older"))
        ok(client.setacl("Work", "fred", "lr"))
    with contextlib.closing(move.dovecot.sieve(MARY)) as sieve:
        sieve.put("rules", RULES.format("invoice"), activate=True)

    move.define("user", MARY)
    move.prepare_way_back()
    pause, last_import, sync, record, release = blocks(RECIPE, "Take a user back")
    old_rights, changes, get_script, repeat_changes = blocks(REFERENCE, "Rights and scripts")
    session = move.dovecot.imap(MARY)
    move.run(pause)
    move.run(last_import)
    wait_for_end(session)
    move.run(sync)
    move.run(old_rights)
    report = move.run(changes)
    assert "Sieve script rules has another text" in report and "Work: changed since the switch: rights of fred" in report
    move.run(get_script)
    shutil.copy(move.new.home / "rules.sieve", move.old.home)
    move.run(repeat_changes)
    assert "gone back without" not in move.run(record)
    with move.imap(MARY) as in_roost, move.dovecot.imap(MARY, as_master=True) as at_dovecot:
        for folder in "INBOX", "Work", "Older":
            assert contents(at_dovecot, folder) == contents(in_roost, folder)
        assert at_dovecot.select("Old")[0] == "NO"
    move.run(release)

    assert not is_at_roost(move, MARY)
    mta.wait_for_mail(MARY)
    move.dovecot.deliver(MARY, message("invoice"))
    with move.dovecot.imap(MARY) as client:
        assert "invoice" in marks(client, "Work")
    with move.dovecot.imap(FRED, as_master=True) as client:
        assert ok(client.myrights(f'"{OLD_WORK}"'))[0].endswith(b" lr")


@pytest.mark.parametrize("version", VERSIONS)
def test_a_site_moves_by_the_manual(version, tmp_path):
    with filled_site(version) as move:
        site = move.dovecot
        report = move.follow("Read the report", status=1)
        assert "FAILED:" not in report and OLD_NEWS in report
        move.set_up_tunnel()
        move.set_up_proxy()
        syncs = {}
        for user in FRED, MARY:
            (tmp_path / user).mkdir()
            syncs[user] = Sync(None, user, tmp_path / user, "127.0.0.1:143", PASSWORD, '* !Old* !Shared* !Public* !"Other Users*"')

        with Mta(site) as mta:
            mta.wait_for_mail(*USERS)
            move.follow("Copy the mail")
            switch(move, mta, BOB)
            assert not is_at_roost(move, FRED)

            caches, ids = {user: downloads(sync) for user, sync in syncs.items()}, pop3_ids(FRED)
            with contextlib.closing(smtplib.LMTP("127.0.0.1", site.lmtp_port, "old.example.org", timeout=60)) as slow:
                slow.ehlo()
                assert slow.mail("sender@example.net")[0] == slow.rcpt(FRED)[0] == 250
                switch(move, mta, FRED, MARY)
                assert slow.data(message("stray"))[0] == 250
            move.follow("Fetch stray mail")
            for user, sync in syncs.items():
                assert caches[user] < downloads(sync)
            assert pop3_ids(FRED)[:len(ids)] == ids

            smtp = "service=smtp" if version == "2.3" else "protocol=smtp"
            assert "auth failed" in site.doveadm("auth", "test", "-x", smtp, FRED, "wrong", status=None)
            assert "auth succeeded" in site.doveadm("auth", "test", "-x", smtp, FRED, PASSWORD)
            with pytest.raises(imaplib.IMAP4.error):
                site.imap(BOB, "wrong")

            deferred = mta.deferred[BOB]
            with mta.delivering:  # an MTA repeats a delivery whose reply is lost
                move.tunnel.terminate()
                move.tunnel.wait()
            wait_for(lambda: mta.deferred[BOB] > deferred, "mail is deferred without the tunnel")
            move.start_tunnel()

            deliver_at_roost(move, ANN, "early")
            with site.imap(ANN) as client:
                assert "early" not in marks(client, "INBOX")
            wait_for(lambda: "received for them: ann" in move.host.roost("status", status=None), "the status names Ann")

            cache = downloads(syncs[MARY])
            take_mary_back(move, mta)
            assert len(cache - downloads(syncs[MARY])) == 1  # the message that she has deleted
            cache = downloads(syncs[MARY])
            switch(move, mta, MARY, ANN)
            assert cache < downloads(syncs[MARY])

        move.follow("Fetch stray mail")
        site.stop()
        for address in "sales@example.com", "team@example.org":
            deliver_at_roost(move, address, "report-3")
        assert mta.bounced == []
        others = {FRED: ["two", "stray", "report-3"], MARY: ["invoice", "report-3"], ANN: ["two", "early"], BOB: ["two", "report-3"]}
        for user in USERS:
            with move.imap(user) as client:
                assert sorted(marks(client, "INBOX", "Work")) == sorted(["three", "report-1", "report-2", *others[user], *mta.accepted[user]])
                assert contents(client, "INBOX")[3] == ("three", r"\Answered" if user == MARY else r"\Flagged")
        with move.imap(FRED) as client:
            assert marks(client, "Work") == ["report-1", "report-2", "report-3"]
            assert contents(client, NEW_NEWS) == {1: ("news-1", r"\Seen"), 2: ("news-2",)}
            assert marks(client, NEW_WORK) == ["report-1", "report-2", "invoice"]
        with move.imap(MARY) as client:
            assert contents(client, NEW_NEWS) == {1: ("news-1",), 2: ("news-2", r"\Seen")}
        with move.imap(ANN) as client:
            assert client.select(f'"{NEW_NEWS}"')[0] == "NO"
        assert "SUMMARY:Party" in dav_request(move, "GET", freds_item(move, "calendars"))
        assert "Carol Clark" in dav_request(move, "GET", freds_item(move, "addressbooks"))


def in_session(user, change):
    def remove(move):
        with move.imap(user) as client:
            change(client)
    return remove


def by_command(*words):
    return lambda move: move.host.roost(*words)


def by_dav(home):
    return lambda move: dav_request(move, "DELETE", freds_item(move, home))


# How to remove an item from the copy, and the line that names it.
REMOVALS = {
    "message": (in_session(BOB, lambda c: expunge(c, "Work", "2")), rf"{BOB}: Work: DIFFERS: UID 2 is missing"),
    "flag": (in_session(FRED, lambda c: store(c, "INBOX", "3", "-FLAGS", r"\Flagged")), rf"{FRED}: INBOX: DIFFERS: UID 3 has the flags \(\\Flagged\)"),
    "folder": (in_session(ANN, lambda c: ok(c.delete("Old"))), rf"{ANN}: Old: DIFFERS: the folder is missing"),
    "subscription": (in_session(FRED, lambda c: ok(c.unsubscribe("Work"))), rf"{FRED}: Work: DIFFERS: subscription"),
    "special use": (in_session(FRED, lambda c: ok(c.xatom("SETMETADATA", "Sent", '(/private/specialuse "")'))), rf"{FRED}: Sent: DIFFERS: special use"),
    "right": (in_session(MARY, lambda c: ok(c.deleteacl("Work", "fred"))), rf"{MARY}: Work: DIFFERS: rights of fred"),
    "quota": (by_command("quota", "remove", "fred"), rf"{FRED}: .*DIFFERS: quota"),
    "shared message": (in_session(MARY, lambda c: expunge(c, NEW_NEWS, "2")), rf"{OLD_NEWS}: DIFFERS: UID 2 is missing"),
    "reader's seen state": (in_session(FRED, lambda c: store(c, NEW_NEWS, "1", "-FLAGS", r"\Seen")), rf"{FRED}: {OLD_NEWS}: DIFFERS: .* read on one side.* UID 1"),
    "shared subscription": (in_session(FRED, lambda c: ok(c.unsubscribe(f'"{NEW_NEWS}"'))), rf"{FRED}: {OLD_NEWS}: DIFFERS: subscription"),
    "script": (by_command("sieve", "delete", "fred", "spare"), rf"{FRED}: DIFFERS: Sieve script spare is missing"),
    "active script": (by_command("sieve", "deactivate", "fred"), rf"{FRED}: DIFFERS: Sieve script rules is not active"),
    "event": (by_dav("calendars"), rf"{FRED}: DIFFERS: .*Party"),
    "contact": (by_dav("addressbooks"), rf"{FRED}: DIFFERS: .*Carol Clark"),
    "POP3 id": (in_session(FRED, lambda c: (c.select(), ok(c.uid("STORE", "2", "ANNOTATION", "(/vendor/roost/uidl (value.shared NIL))")))),
                rf"{FRED}: INBOX: DIFFERS: UID 2 in Roost lacks its POP3 id"),
}


@pytest.mark.parametrize("version", VERSIONS)
def test_the_check_names_each_missing_item(version):
    with filled_site(version) as move:
        move.follow("Copy the mail")
        report = move.follow("Read the report")
        for name in "fred", "mary", BOB:
            assert " 0 differences" in move.new.sh(f"roost user compare {name} imaps://old.example.org --master {MASTER} --password-file secret\n")
        for kind, (remove, line) in REMOVALS.items():
            assert not re.search(line, report), kind
            remove(move)
            report = move.follow("Read the report", status=1)
            assert re.search(line, report), kind
        move.new.sh("move --mirror\n")
        assert "4 of 4 users complete" in move.follow("Read the report")

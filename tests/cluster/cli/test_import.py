"""`roost import`, from a scripted server and from Roost itself."""
import imaplib
import itertools
import re
import shutil
import ssl
import subprocess

import pytest

import imap_source
import pop3
from imap_source import DATE, SECRET, Folder, Source, mail
from local import ADMIN, LocalMurder, password_of, take_over
from roost import ROOST, wait_for
from site_rules import read_keys

NUMBERS = itertools.count()


def start_cluster():
    return LocalMurder(users=("fred", "mary", "paul")).start()


class Site(Source):
    """A source, and a user who is imported from it."""

    def __init__(self, murder, path):
        super().__init__()
        self.murder, self.path, self.user = murder, path, f"u{next(NUMBERS)}"
        self.options = ["--no-tls", "--no-sieve", "--password-file", self.file("secret", SECRET + "\r\n")]

    def file(self, name, text):
        (self.path / name).write_bytes(text.encode())
        return str(self.path / name)

    def argv(self, *more):
        users = [] if "--users" in more else [self.user]
        return ["import", self.url, *users, "--murder", self.murder.dir, "--state", str(self.path / "state"), *self.options, *more]

    def run(self, *more, status=0):
        self.fetched.clear()
        r = self.murder.roost(*self.argv(*more), check=False)
        assert r.returncode == status and "s3cr3t" not in r.stdout + r.stderr, r.stdout + r.stderr
        return r.stdout + r.stderr

    def homes(self):
        return dict(re.findall(r"^(\S+) +(backend\w)", self.murder.roost("user", "list", "--murder", self.murder.dir).stdout, re.M))

    def master(self, user):
        return self.murder.daemon(self.murder.wait_master(self.homes()[user]))

    def client(self, user=None):
        """At the backend, which has no mailbox list that could lag."""
        c = imaplib.IMAP4(*self.master(user or self.user)["imap"].split(":"), timeout=60)
        keys = read_keys(self.murder.config)
        c.authenticate("PLAIN", lambda _: "\0".join([user or self.user, keys["mupdate_authname"], keys["mupdate_password"]]))
        return c


@pytest.fixture
def site(murder, tmp_path):
    s = Site(murder, tmp_path)
    yield s
    s.close()


def held(c, folder="INBOX"):
    """Subject and flags by UID."""
    assert c.select(f'"{folder}"')[0] == "OK"
    found = {}
    for head, body in (p for p in c.uid("FETCH", "1:*", "(FLAGS BODY.PEEK[])")[1] if isinstance(p, tuple)):
        flags = sorted(set(imaplib.ParseFlags(head)) - {rb"\Recent"})
        found[int(re.search(rb"UID (\d+)", head)[1])] = b" ".join([body.split()[1], *flags]).decode()
    return found


def subjects(c, folder="INBOX"):
    return sorted(held(c, folder).values())


def names(answer):
    return {line.decode().split('"/" ')[1].removeprefix('"').removesuffix('"') for line in answer[1]}


@pytest.mark.sanitized
def test_uids_are_kept_and_later_runs_bring_only_changes(site):
    site.inbox.bodies = {3: mail("a"), 7: mail("b"), 8: mail("b")}
    site.inbox.flags, site.inbox.next_uid = {3: r"\Seen \Recent $Work \Odd"}, 12
    assert "0 with new UIDs" in site.run()
    c = site.client()
    assert b"UIDNEXT 12 UIDVALIDITY 77" in c.status("INBOX", "(UIDNEXT UIDVALIDITY)")[1][0]
    assert held(c) == {3: r"a $Work \Seen", 7: "b", 8: "b"}
    assert DATE[1:].encode() in c.fetch("1", "INTERNALDATE")[1][0]
    c.setacl("INBOX", "mary", "lr")
    c.xatom("SETMETADATA", 'INBOX (/private/comment "mine")')
    del site.inbox.bodies[7]
    site.inbox.bodies[20], site.inbox.flags[3] = mail("c"), r"\Flagged"
    site.run()
    assert site.fetched == [20] and held(c) == {3: r"a \Flagged", 8: "b", 20: "c"}
    c.xatom("GETMETADATA", "INBOX /private/comment")
    assert b"mary" in c.getacl("INBOX")[1][0] and "mine" in str(c.response("METADATA"))


def test_changes_made_here_stay(site):
    site.inbox.bodies = {1: mail("a"), 2: mail("b"), 3: mail("c")}
    site.run()
    c = site.client()
    c.append("INBOX", None, None, mail("local"))
    c.select()
    c.store("1", "+FLAGS", r"\Seen")
    c.store("2", "+FLAGS", r"\Deleted")
    c.expunge()
    c.store("3", "+FLAGS", r"\Deleted")
    site.inbox.bodies[4], site.inbox.flags[1] = mail("late"), r"\Answered"
    del site.inbox.bodies[3]
    out = site.run()
    assert "only here: 1" in out and "new UIDs: 1" in out and "not copied again: 1" in out
    assert held(site.client()) == {1: r"a \Answered \Seen", 1000004: r"local \Deleted", 1000005: "late"}
    assert "0 copied" in site.run()
    assert subjects(site.client()) == [r"a \Answered \Seen", "late", r"local \Deleted"]


def import_two_folders(site, *options):
    site.inbox.bodies, site.folders["Work"] = {3: mail("a")}, Folder({1: "w"})
    site.run(*options)


def check_gap_holds(site):
    """Roost's own mail comes before any further run, which would restore a lost gap."""
    site.client().append("INBOX", None, None, mail("own"))
    site.inbox.bodies[4], site.folders["Work"].bodies[2] = mail("late"), mail("v")
    assert "is switched" in site.run("--switch")
    assert held(site.client()) == {3: "a", 1000004: "own", 1000005: "late"} and held(site.client(), "Work") == {1: "w", 2: "v"}


def test_the_gap_moves_with_the_user(site):
    import_two_folders(site)
    site.murder.move_away(site.user)
    check_gap_holds(site)


def test_the_gap_survives_a_failover(site):
    import_two_folders(site, "--server", "backenda")
    take_over(site.murder)
    check_gap_holds(site)


def test_mail_that_was_here_is_neither_doubled_nor_removed(site):
    site.user = "mary"
    c = site.client()
    c.append("INBOX", None, None, mail("both"))
    site.inbox.bodies = {1: mail("a"), 2: mail("both"), 3: mail("both")}
    site.run()
    assert subjects(site.client()) == ["a", "both", "both"]
    site.inbox.bodies = {}
    site.run("--mirror")
    assert subjects(site.client()) == ["both"]


def test_new_uidvalidity_and_lost_state_double_nothing(site):
    site.inbox.bodies = {1: mail("a"), 2: mail("b")}
    site.run()
    site.inbox.bodies, site.inbox.validity = {1: mail("b"), 2: mail("c")}, 78
    assert "UIDVALIDITY has changed" in site.run()
    shutil.rmtree(site.path / "state")
    assert "0 copied" in site.run()
    assert subjects(site.client()) == ["a", "b", "c"]


def test_names_and_settings_as_courier_has_them(site):
    site.prefix, site.separator, site.capabilities = "INBOX.", ".", "ACL QUOTA"
    want = {"a/b": "a_b-2", "a_b": "a_b", 'x.50% "off"!': r'x/50% \"off\"!', "Other Users": "_Other Users", "inbox": "_inbox",
            "Gr&APw-n": "Gr&APw-n", "blöd & roh": "bl&APY-d &- roh", "e..f": "e/.f", "Out": "Out", "#sieve": "_#sieve"}
    site.folders |= {"INBOX." + name: Folder({1: i}) for i, name in enumerate(want)}
    site.folders |= {"#shared.x": Folder(), "INBOX.x": Folder(attributes=r"\Noselect"), "INBOX.Calendar": Folder()}
    out = site.folders["INBOX.Out"]
    out.attributes, out.acl = r"\Sent", "owner lr administrators lr user=mary lrtd $staff lr"
    said = site.run("--skip", "INBOX.Calendar", status=1)  # this murder has no groups
    assert "INBOX.a/b: is called a_b-2 here" in said and 'FAILED: SETACL "Out" "group:staff"' in said
    c = site.client()
    assert names(c.list()) - {"x", "e"} == names(c.lsub()) == {"INBOX", *want.values()}
    assert [subjects(c, name) for name in want.values()] == [[str(i)] for i in range(len(want))]
    acl = c.getacl("Out")[1][0].decode().replace('"', "").split()
    assert set(acl[1::2]) == {site.user, "mary"} and set(acl[acl.index("mary") + 1]) == set("lrtd")
    assert rb"\Sent" in c.list('""', "Out")[1][0]
    assert re.search(r"STORAGE \d+ 5000 MESSAGE 10 900", str(c.getquotaroot("INBOX")))
    c.unsubscribe("Out")
    out.acl = ""
    site.folders["INBOX." + "n" * 600] = site.folders.pop("INBOX.a_b")
    assert "a_b: is gone at the source, and is deleted" in site.run()
    assert b"mary" not in c.getacl("Out")[1][0] and "Out" not in names(c.lsub()) and "a_b" not in names(c.list())
    assert subjects(c, max(names(c.list()), key=len)) == ["1"]


@pytest.mark.parametrize("capabilities", ["X-GM-EXT-1", ""])
def test_views_bring_only_what_no_folder_has(site, capabilities):
    site.capabilities, site.inbox.bodies = capabilities, {1: mail("a")}
    site.folders |= {"[Gmail]/Starred": Folder({1: "a", 2: "archived"}, r"\Flagged"),
                     "[Gmail]/All Mail": Folder({5: "a", 6: "archived", 7: "w"}, r"\All"), "Work": Folder({1: "w"})}
    site.run()
    c = site.client()
    assert subjects(c, "[Gmail]/All Mail") == ["archived"] and "[Gmail]/Starred" not in names(c.list())
    assert not capabilities or site.fetched == [1, 1, 6]
    site.inbox.bodies = {}
    site.run()
    c = site.client()
    assert subjects(c, "[Gmail]/All Mail") == ["a", "archived"] and subjects(c) == []


@pytest.mark.smoke
def test_bad_messages_are_reported_and_come_later(site):
    site.inbox.bodies = {uid: mail(uid) for uid in range(1, 7)}
    site.inbox.bodies[6] += b"\0bare\n"
    site.inbox.quirks = {2: "refused", 3: "hangs up", 4: "nil"}
    out = site.run(status=1)
    assert re.findall(r"FAILED: UID (\d)", out) == ["2", "3", "4"] and "UID 6: NUL" in out
    assert held(site.client()) == {1: "1", 5: "5", 6: "6"}
    site.inbox.bodies[7], site.inbox.quirks = mail(7), {1: "unlisted"}
    assert "lists only 6 of 7" in site.run(status=1)
    assert held(site.client()) == {1: "1", 5: "5", 6: "6", 7: "7", 1000008: "2", 1000009: "3", 1000010: "4"}


def test_keep_and_too_many_keywords(site):
    site.inbox.bodies, site.inbox.flags = {1: mail("a")}, {1: " ".join(f"k{i}" for i in range(1030))}
    assert "keywords are left out" in site.run()
    site.inbox.bodies = {}
    site.run("--keep")
    assert len(held(site.client())[1].split()) == 1 + 1024


def test_a_killed_import_goes_on(site):
    site.inbox.bodies, site.inbox.quirks = {2 * i: mail(i) for i in range(1, 211)}, {410: "silent"}
    with subprocess.Popen([ROOST, *site.argv()]) as p:
        try:
            wait_for(lambda: 410 in site.fetched, "the second batch is being fetched")
            assert "another import of this user" in site.run(status=1)
        finally:
            p.kill()
    ledger, = site.path.glob("state/*/*/" + "?" * 32)
    ledger.write_bytes(ledger.read_bytes()[:-3])
    site.inbox.quirks = {}
    assert ": 10 copied" in site.run() and len(site.fetched) == 11
    assert held(site.client()) == {2 * i: str(i) for i in range(1, 211)}


def test_a_silent_source_times_out(site):
    class Silent(imap_source.Imap):
        def on_namespace(self, _):
            self.rfile.read()
    site.url = "imap://" + site.listen(Silent)
    assert re.search("in time|timed out|timeout", site.run("--timeout", "1", status=1))


def test_logins(site):
    site.run("--master", "boss")
    site.run("--master", "boss", "--master-separator", "*")
    site.file(site.user + ".token", SECRET)
    site.options = ["--no-tls", "--no-sieve", "--token-file", f"{site.path}/%u.token"]
    site.run()
    assert site.logins == [f"{site.user}\0boss\0{SECRET}", f'"{site.user}*boss" {SECRET}', f"user={site.user}\1auth=Bearer {SECRET}\1\1"]
    site.file(site.user + ".token", "s3cr3t, but stale")
    assert "FAILED: login" in site.run(status=1)


def test_tls_is_required_and_verified(site):
    key, certificate = str(site.path / "key"), str(site.path / "certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate, "-subj", "/CN=old",
                    "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    site.options.remove("--no-tls")
    assert "STARTTLS" in site.run(status=1)
    site.url = "imaps://" + site.listen(imap_source.Imap, tls)
    assert "certificate" in site.run(status=1) and site.logins == []
    site.run("--ca-file", certificate)


def test_users_of_a_file_are_spread_or_placed(site):
    text = "\ufeff# all\r\n\r\n" + "".join(f"Old {i}\tNew.{i}\t{SECRET}\r\n" for i in range(4)) + "bad bad wrong"
    out = site.run("--users", site.file("users", text), "--at-once", "3", status=1)
    assert "incomplete: bad\n4 of 5 users complete" in out
    site.run("--server", "backendb")
    homes = site.homes()
    assert sorted(homes[f"new.{i}"][-1] for i in range(4)) == list("aabb") and homes[site.user] == "backendb" and "bad" not in homes


def test_bad_input(site):
    for text, fault in ("a\na", "users:2: a is named twice"), ("a c\nb C", "same new name"), ("a\0", "UTF-8"), ("", "no user"), ("a anyone", "users:1"):
        assert fault in site.run("--users", site.file("users", text), status=1)
    assert "no server nowhere" in site.run("--server", "nowhere", status=1)
    assert "usage" in site.run("--password", "s3cr3t", status=2)
    site.url = site.url.replace("//", "//me:s3cr3t@")
    assert "without user" in site.run(status=2) and site.logins == []


def test_an_unused_inbox_gets_uids_and_pop3_ids(site):
    site.user, site.inbox.bodies = "paul", {4: mail("a"), 9: mail("b")}
    site.client().setacl("INBOX", "mary", "lr")
    site.run("--pop3", "pop3://" + site.listen(imap_source.Pop3))
    assert held(site.client()) == {4: "a", 9: "b"} and b"mary lr" in site.client().getacl("INBOX")[1][0]
    p = pop3.Pop3(int(site.murder.info["frontends"][0]["pop3"].split(":")[1]), "paul", password_of("paul"))
    assert re.findall(r"old-\d", str(p.many("UIDL"))) == ["old-4", "old-9"]


def test_from_roost_with_qresync(site):
    old = site.client("fred")
    for subject in "abc":
        old.append("INBOX", None, None, mail(subject))
    site.url = "imap://" + site.murder.info["frontends"][0]["imap"]
    site.file("secret", ADMIN)
    more = "--master", "admin", "--users", site.file("users", f"fred {site.user}")
    site.run(*more)
    old.select()
    old.store("1", "+FLAGS", r"\Deleted")
    old.store("2", "+FLAGS", "$Done")
    old.expunge()
    old.append("INBOX", None, None, mail("d"))
    assert "0 with new UIDs, 1 with changed flags, 1 removed" in site.run(*more)
    assert held(site.client()) == held(old) == {2: "b $Done", 3: "c", 4: "d"}

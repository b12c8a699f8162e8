"""`roost import-site` with virtual files and folders of DKIM keys. tests/interop/test_import_site_sql.py has the databases."""
import contextlib
import itertools
import subprocess

import pytest

from dns_site import DnsSite
from imap_source import SECRET, Folder, Source
from mta import Program
from registry import wait_for_copies
from roost import wait_for

NUMBERS = itertools.count()


@pytest.fixture(scope="module", name="m")
def cluster(tmp_path_factory):
    naming = {"virtdomains": "userid", "defaultdomain": "example.org"}
    mta = Program(tmp_path_factory.mktemp("mta"))
    m = DnsSite(users=[], sieve=True, limits={**naming, "sendmail": mta.path}).open(**naming)
    m.mta = mta
    yield m
    m.close()


class OldSite:
    """A new domain, for which `%` stands in all texts."""

    def __init__(self, m, folder):
        self.m, self.folder, self.file, self.domain = m, folder, folder / "virtual", f"d{next(NUMBERS)}.example"

    def expand(self, text):
        return text.replace("%", self.domain)

    def roost(self, words, **more):
        return self.m.roost(*self.expand(words).split(), **more)

    def logins(self, *names):
        (self.folder / "logins").write_text("".join(f"{name}@{self.domain}:{{PLAIN}}secret1234\n" for name in names))
        self.m.roost("user", "import-logins", self.folder / "logins")

    def users(self, *names):
        for name in names:
            self.m.create_account(f"{name}@{self.domain}")

    def run(self, text, *words, status=0):
        """The report, with `%` for the domain and only the numbers of lines."""
        self.file.write_bytes(self.expand(text).encode())
        return self.report("--virtual", self.file, *words, status=status)

    def decisions(self, text, *words, status=0):
        """The same for the end of the report."""
        self.file.write_text(self.expand(text))
        return self.report("--virtual", self.file, *words, status=status, part="decisions")

    def write(self, name, text):
        (self.folder / name).write_text(self.expand(text))
        return self.folder / name

    def report(self, *words, status=0, part="items"):
        items = self.m.json("import-site", *words, status=status)[part]
        lines = (" ".join(filter(None, item.values())) for item in items)
        return sorted(line.replace(f"{self.file}:", "").replace(f"{self.folder}/", "").replace(self.domain, "%") for line in lines)

    def forwarding(self, name):
        result = self.roost(f"user forward {name}@% --json").json()
        return [row["address"] for row in result["addresses"]], result["keep_copy"]

    def receivers(self, address, *names):
        wait_for_copies(self.m)
        message, replies = self.m.send(self.expand(address))
        assert replies[0][0] == 250, replies
        return [name for name in names if self.m.copies(message, f"user/{name}@{self.domain}")]

    def key(self, name):
        path = self.folder / "keys" / self.expand(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["openssl", "genrsa", "-out", path, "1024"], capture_output=True, check=True)

    def selectors(self, domain="%"):
        return {key["selector"]: key["state"] for key in self.roost(f"dkim show {domain} --json").json()["keys"]}


@pytest.fixture(name="old")
def old_site(m, tmp_path):
    return OldSite(m, tmp_path)


def stored(m):
    return [list(m.registry.rows(prefix)) for prefix in ("alias", "domain/", "dkim/", "rules/", "site-import/", "site/alias_serial")]


def assert_lines(report, *beginnings):
    assert len(report) == len(beginnings) and all(map(str.startswith, report, sorted(beginnings))), report


def test_mail_follows_the_imported_file(m, old):
    old.roost("domain create %")
    old.users("ann", "bob", "cy")
    text = ("\ufeff# Our addresses\r\nalt.% anything\r\n@alt.% @%\r\n"
            "All@% team@%,\r\n# and\r\n\tCY@alt.%  # by the other name\r\n"
            "team@%  ann@% ann@%\r\nteam@% bob@%\r\n@% ann@%\r\npress@% ann@%, office@far.example\r\n"
            "ann@% ann@%\r\nbob@% bob@%,bob@far.example,bob#%@autoreply.%\r\ndan.% ann@%\r\n")
    before = stored(m)
    planned = old.run(text, "--dry-run")
    assert stored(m) == before and old.run(text) == planned
    assert_lines(planned, "added 2 domain alt.%", "added 3 alias @alt.%", "added 4 alias all@%", "added 7 alias team@%", "note 8 team@% ignored",
                 "added 9 alias @%", "added 10 alias press@%", "added 12 forwarding of bob@%", "note 12 bob@%", "added 13 alias dan.%@example.org")
    assert old.receivers("all@alt.%", "ann", "bob", "cy") == ["ann", "cy"]
    assert old.receivers("unknown@%", "ann", "bob") == old.receivers("dan.%@example.org", "ann") == ["ann"]
    assert "office@far.example" in m.ask("aliases", old.expand("press@%"))
    assert list(old.selectors("alt.%").values()) == ["active"]

    before = stored(m)
    assert_lines(old.run(text), "note 8", "note 12")
    assert stored(m) == before

    assert_lines(old.run(text + "cy@% cy@far.example\n"), "note 8", "note 12", "added 14 forwarding of cy@%")
    assert old.receivers("bob@%", "bob") == ["bob"] and old.receivers("cy@%", "cy") == []
    wait_for(lambda: sorted(mail.recipients for mail in m.mta.mails()) == [["bob@far.example"], ["cy@far.example"]], "both are forwarded")


def test_problems_are_named_and_the_rest_continues(old):
    old.roost("domain create %")
    old.logins("ann")
    report = old.run('list@% "|/bin/list post", /var/mail/x, ann@%, :include:/etc/list\n'
                     "a@% b@%\nb@% a@%, ann@%\nc@% d@%\nd@% c@%\ntypo@% nobody@%\nlater@% later@%, x@far.example\n"
                     "x@far.example ann@%\n/^x/ ann@%\nempty@%\nann@% x@far.example, |/bin/x\n"
                     "big@% " + " ".join(f"u{n}@far.example" for n in range(101)) + "\n", status=1)
    assert_lines(report, "added 1 alias list@%", *(f"failed 1 list@% the target {word}" for word in ("|/bin/list post is", "/var/mail/x", ":include:")),
                 "added 2", "added 3", "failed 3 b@% the target a@% is left out, because mail would loop", "failed 4", "failed 5",
                 "failed 6 typo@% the target nobody@% is no user", "failed 7 later@% Roost does not have this user",
                 "failed 8 x@far.example the cluster has no domain", "failed 9 /^x/ patterns", "failed 10 empty@% it has no target",
                 "failed 11", "added 11 forwarding", "failed 12 alias big@% it has 101 targets", "failed user ann@% aliases skip")
    assert f"FAILED  {old.file}:6: " in old.m.roost("import-site", "--virtual", old.file, status=1).stdout
    assert old.forwarding("ann") == (["x@far.example"], True)
    old.roost("user create ann@% --no-password")
    assert old.receivers("a@%", "ann") == ["ann"]


def test_differences_are_named_before_and_after(old):
    old.roost("domain create %")
    old.users("ann", "bob", "cy", "dan")
    usual = "alt.% anything\n@alt.% @%\nteam@% ann@%, bob@alt.%, x@far.example\nann@% ann@%, bob@%\nbob@% ann@%, bob@%\n"
    assert old.decisions(usual, "--dry-run") == old.decisions(usual) == []

    text = usual + "@% ann@%\ndan@% dan@%, x@far.example\nall@% team@%, dan@%\n"
    planned = old.decisions(text, "--dry-run")
    assert old.decisions(text) == planned
    assert_lines(planned, "differs cy@% in Postfix: ann@%, bob@%; in Roost: cy@%", "differs 2 cy@alt.%", "differs 2 all@alt.%",
                 "differs 8 all@% in Postfix: ann@%, bob@%, dan@%, x@far.example; in Roost: ann@%, bob@%, dan@%, x@far.example (2 copies)")
    assert old.receivers("cy@%", "ann", "cy") == ["cy"]

    assert old.decisions(usual + "dan@% gone@%, cy@%\n")[0] == "differs 2 dan@alt.% in Postfix: cy@%; in Roost: cy@%, dan@%"
    old.roost("alias remove team@% ann@%")
    lines = old.m.roost("import-site", "--virtual", old.write("virtual", usual + "typo@% nobody@%\n"), status=1).stdout.splitlines()
    assert lines[-5:-1] == ["Mail is forwarded to these outside domains:", "    far.example", "", "To decide:"] and lines[-1].startswith("FAILED")


def test_the_old_hosts_names_mean_its_users(m, old):
    m.create_account("fred")
    text = "% anything\na@% fred@localhost\nb@% Fred@old.%\n"
    assert_lines(old.decisions(text, "--dry-run"), "check 3 b@% it only forwards", "check 3 old.% mail is forwarded there")
    assert old.decisions(text, "--dry-run", "--local-domain", old.expand("old.%"), "--local-domain", "x.example") == ["check --local-domain no target is in x.example"]
    settings = old.write("main.cf", "myhostname = old.%\nmyorigin = /etc/mailname\nmydestination = localhost,\n ${myhostname}\nrecipient_delimiter = +\n")
    assert old.decisions(text, "--postconf", settings) == []
    wait_for_copies(m)
    assert [m.copies(m.send(old.expand(address))[0], "user/fred") for address in ("a@%", "b@%")] == [1, 1]


def test_settings_that_roost_lacks_are_named(m, old):
    old.roost("domain create %")
    old.users("anna")
    assert 'if "-" begins its detail' in old.run("shop@% anna-shop@%\n", status=1)[0]
    settings = old.write("main.cf", "myhostname = old.%\nrecipient_delimiter = +-\nluser_relay = anna\nvirtual_alias_maps = hash:/a, regexp:/b\na = $a$a\nmyorigin = $a\nmydestination = $myhostname, lost.example\n")
    assert_lines(old.run("anna@% anna@%\n", "--postconf", settings, status=1), "failed main.cf recipient_delimiter addresses such as anna-shop@ are unknown until")
    assert_lines(old.decisions("anna@% anna@%\n", "--postconf", settings, status=1), "check main.cf luser_relay", "check main.cf virtual_alias_maps it has 2 tables",
                 "differs main.cf mydestination Postfix has received mail for lost.example")
    for text, problem in ("anna@% anna@%\n", "main.cf: line 1: this is no setting"), ("biff = no\n", "lacks myhostname"):
        assert problem in m.roost("import-site", "--virtual", old.file, "--postconf", old.write("main.cf", text), status=1).stderr


def test_a_listed_user_becomes_no_alias(old):
    old.roost("domain create %")
    old.users("ann")
    users = old.write("passwd", "ann@%:{PLAIN}secret::\nbob@%:{PLAIN}secret::\ncy@% cy/\n")
    text = "bob@% ann@%\npress@% x@far.example\n"
    assert_lines(old.run(text, "--users", users, status=1), "failed 1 bob@% Roost does not have this user", "added 2")
    assert_lines(old.decisions(text, "--users", users, status=1), "differs 1 bob@% in Postfix: ann@%; in Roost: refused", "differs cy@% in Postfix: cy@%; in Roost: refused")


def test_an_alias_discards(m, old):
    old.roost("domain create %")
    old.users("ann")
    assert old.decisions("noreply@% /dev/null\nboth@% noreply@%, ann@%\nann@% ann@%\n@% ann@%\n") == []
    assert old.receivers("noreply+x@%", "ann") == [] and old.receivers("both@%", "ann") == ["ann"]
    assert m.ask("recipients", old.expand("noreply@%")).startswith("OK") and m.ask("senders", old.expand("noreply@%")) == "NOTFOUND"
    message, replies = m.send(*map(old.expand, ("noreply@%", "ann@%", "noreply@%")))
    assert [code for code, _ in replies] == [250] * 3 and m.copies(message, old.expand("user/ann@%")) == 1
    assert [(row["kind"], row["target"]) for row in m.json("alias", "show", old.expand("noreply@%"))["aliases"]] == [("discard", "/dev/null")]

    old.roost("alias add spam@% /dev/null")
    assert old.receivers("spam@%", "ann") == []
    old.roost("alias remove spam@% /dev/null")
    assert old.receivers("spam@%", "ann") == ["ann"]


def test_later_runs_follow_the_source_and_keep_changes(m, old):
    old.roost("domain create %")
    old.users("ann", "bob", "cy", "dan")
    old.roost("alias add own@% bob@%")
    old.roost("alias add same@% ann@%")
    names = "follows", "goes", "edited", "dropped", "deleted", "own", "same"
    old.run("".join(f"{name}@% ann@%\n" for name in names) + "".join(f"{name}@% 1@far.example\n" for name in ("ann", "bob", "cy", "dan")))
    other = old.folder / "other"
    other.write_text(old.expand("other@% ann@%\n"))
    assert old.report("--virtual", other) == ["added other:1 alias other@%"]
    for words in ("alias add edited@% cy@%", "alias add dropped@% cy@%", "alias delete deleted@%", "alias set follows@% --hidden", "user forward cy@% own@far.example"):
        old.roost(words)
    (old.folder / "mail/cur").mkdir(parents=True)
    old.roost(f"import dan@% --maildir {old.folder}/mail --state {old.folder}/state --switch")

    text = "follows@% bob@%\nedited@% bob@%\ndeleted@% ann@%\nown@% ann@%\nann@% ann@% 2@far.example\ncy@% 2@far.example\ndan@% 2@far.example\n"
    assert_lines(old.run(text), "changed 1 alias follows@%", "kept 2 alias edited@% it was changed in Roost", "kept 3 alias deleted@% it was removed",
                 "kept 4 alias own@%", "changed 5 forwarding of ann@%", "kept 6 forwarding of cy@%", "kept 7 forwarding of dan@% it differs from the source, but the user is switched",
                 "removed alias goes@%", "kept alias dropped@%", "removed forwarding of bob@%")
    assert [old.forwarding(name) for name in ("ann", "bob", "dan")] == [(["2@far.example"], True), ([], True), (["1@far.example"], False)]
    assert "(hidden alias)" in old.roost("alias show follows@%")
    assert_lines(old.run(text, "--overwrite"), "changed 2", "added 3", "changed 4", "changed 6", "kept 7", "removed alias dropped@%")

    old.roost("user rename bob@% robert@%")
    assert_lines(old.run(text), "kept 7")
    assert old.receivers("follows@%", "robert") == ["robert"]


def test_a_bad_source_removes_nothing(m, old):
    old.run("% anything\ninfo@% x@far.example\n")
    before = stored(m)
    for content, problem in ((b"", "no entries"), (b"# x\n", "no entries"), (b"a\0b", "not a text file"), ("a b".encode("utf-16"), "UTF-16"), (b" a b", "indented")):
        old.file.write_bytes(content)
        assert problem in m.roost("import-site", "--virtual", old.file, status=1).stderr
    assert "failed alias info@% it is not removed, because its source has no usable entry" in old.run("Permission denied\n", status=1)
    old.file.unlink()
    assert "nothing was changed" in m.roost("import-site", "--virtual", old.file, status=1).stderr
    assert stored(m) == before


def test_an_incomplete_source_changes_nothing(m, old):
    lines = ["% anything\n", *(f"a{n}@% x@far.example\n" for n in range(8))]
    old.run("".join(lines))
    before = stored(m)
    assert_lines(old.run("".join(lines[:5]), status=1), "failed virtual it lacks 4 of its 8 imported entries, so")
    assert_lines(old.run("".join(lines[:8])[:-3], status=1), "failed virtual it lacks 1 of its 8 imported entries and ends within a line")
    assert stored(m) == before
    assert_lines(old.run("".join(lines[:5]), "--allow-removals"), *(f"removed alias a{n}@%" for n in range(4, 8)))


@pytest.mark.parametrize("cut", [0, 1])
def test_one_incomplete_source_of_two_changes_nothing(m, old, cut):
    files = [old.folder / name for name in ("first", "second")]
    lines = [[old.expand(line) for line in ("% anything\n", *(f"{file.name}{n}@% x@far.example\n" for n in range(8)))] for file in files]
    options = [word for file in files for word in ("--virtual", file)]
    for file, own in zip(files, lines):
        file.write_text("".join(own))
    old.report(*options)
    before = stored(m)
    files[cut].write_text("".join(lines[cut][:5]))
    assert_lines(old.report(*options, status=1), f"failed {files[cut].name} it lacks 4 of its 8 imported entries, so")
    assert stored(m) == before


def test_a_user_who_was_mistaken_for_an_alias(old):
    text = "% anything\nann@% x@far.example\nteam@% ann@%\n"
    old.run(text)
    assert "roost alias delete" in old.roost("user create ann@% --no-password", status=1)
    old.roost("alias delete ann@%")
    old.users("ann")
    assert_lines(old.run(text), "added 2 forwarding of ann@%", "changed 3 alias team@%")
    assert old.forwarding("ann") == (["x@far.example"], False)


def test_many_aliases_and_many_targets(m, old):
    names = [f"u{n}" for n in range(200)]
    old.roost("domain create %")
    old.logins(*names)
    many = "".join(f"a{n}@% u{n}@%\n" for n in range(200))
    for part in (names[:100], names[100:]):
        old.run(many + "all@% " + ", ".join(f"{name}@%" for name in part) + "\n", status=1)
        assert m.registry.get(old.expand("alias/all@%"))["accounts"].count(m.registry.get(old.expand(f"name/{part[-1]}@%"))["account"]) == 1
        assert len(m.registry.get(old.expand("alias/all@%"))["accounts"]) == 100
    old.roost("domain set % --max-aliases 205")
    report = old.run(many + "".join(f"b{n}@% u0@%\n" for n in range(10)), status=1)
    assert [sum(line.startswith(word) and " alias " in line for line in report) for word in ("added", "failed", "removed")] == [4, 6, 1]


def test_a_selector_that_matches_nothing(old):
    old.key("%/mail.private")
    old.roost("domain create %")
    assert old.report("--dkim", old.folder / "keys", "--selector", "typo", "--dry-run", part="decisions") == ["check --selector no key has the selector typo"]


def test_folders_of_keys(m, old):
    for name in ("a.%/mail.private", "b.%.dkim.key", "c.%.pem", "d.%/2019.private", "d.%/2024.private", "default.private", "unknown.%.x.key"):
        old.key(name)
    keys, domains = old.folder / "keys", old.folder / "domains"
    for name in ("a.%/mail.txt", "b.%.dkim.pub", "KeyTable", "e.%.x.key"):
        (keys / old.expand(name)).write_text("text")
    domains.write_text(old.expand("a.% OK\nB.%, c.% # ours\nd.%\n"))
    report = old.report("--dkim", keys, "--domains", domains, status=1)
    always = "failed keys/default.private", "failed keys/e.%.x.key DKIM key that is not a private key", "failed keys/unknown.%.x.key"
    assert_lines([line for line in report if not line.startswith("added domains")], *always, "added keys/a.%/mail.private", "added keys/b.%.dkim.key",
                 "failed keys/c.%.pem DKIM key the name has no selector", "failed keys/d.%/2019.private", "failed keys/d.%/2024.private")
    assert (old.selectors("a.%"), old.selectors("b.%")) == ({"mail": "active"}, {"dkim": "active"})

    # The other domains have got a key of Roost's own.
    old.roost("dkim rotate b.%")
    words = "--dkim", keys, "--selector", "2024"
    assert_lines(old.report(*words, status=1), *always, "kept keys/b.%", "added keys/c.%", "failed keys/c.%.pem DKIM key of c.% the record",
                 "note keys/d.%/2019", "added keys/d.%/2024", "failed keys/d.%/2024")
    assert old.selectors("c.%")["2024"] == "waiting"
    m.publish(old.roost("dkim show c.%").stdout)
    assert_lines(old.report(*words, status=1), *always, "kept keys/b.%", "changed keys/c.%", "note keys/d.%/2019", "failed keys/d.%/2024")
    assert old.selectors("c.%")["2024"] == "active"


def test_a_target_that_loses_its_detail_differs(old):
    old.roost("domain create %")
    old.users("cy")
    assert_lines(old.decisions("bills@% cy+bills@%\ninfo@% cy@%\n"), "differs 1 bills@% the target cy+bills@% loses its detail")


def test_a_switch_keeps_the_alias_of_a_long_forwarding(old):
    old.roost("domain create %")
    old.users("ann", "bob")
    far = ", ".join(f"{n}@far.example" for n in range(11))
    old.run(f"ann@% {far}\nbob@% {far}\n")
    old.roost("user switch ann@%")
    text = "ann@% ann@%\nbob@% bob@%\n"
    assert_lines(old.run(text), "kept 1 forwarding of ann@%", "removed 2 forwarding of bob@%", "kept alias ann.forwarding@%", "removed alias bob.forwarding@%")
    assert old.decisions(text) == []


def test_changing_sides_names_the_forwarding_to_decide(old):
    def move(names, option):
        users = [f"{name}@{old.domain}" for name in names.split()]
        for user in users:
            source.users.setdefault(user, {"INBOX": Folder({1: "old"})})
        text = old.m.roost("import", source.url, *users, "--no-tls", "--no-sieve", "--master", "boss", "--password-file", old.write("secret", SECRET),
                           "--state", old.folder / "state", *option.split())
        return sorted(line.replace(old.domain, "%") for line in text.partition("To decide:")[2].splitlines() if "forward" in line)

    hidden = "forwards to unswitched users, who cannot see what Roost forwards: mary@%. "
    with contextlib.closing(Source()) as source:
        old.roost("domain create %")
        old.users("zed", "mary", "ann", "bob", "own")
        move("zed mary ann bob", "")
        virtual = "zed@% zed@%, mary@%\nann@% team@%\nteam@% mary@%, own@%\nbob@% own@%, mary@far.example\n"
        old.run(virtual)
        assert move("zed mary bob", "--check") == []
        assert_lines(move("zed", "--check"), "zed@%: " + hidden)
        assert_lines(move("zed ann bob", "--switch"), "zed@%: " + hidden, "ann@%: " + hidden, "bob@%: Roost now forwards to own@%, mary@far.example, without")
        old.roost("user forward ann@% --off")
        assert move("ann", "--switch") == move("mary", "--switch") == []
        assert_lines(old.decisions(virtual), "differs 2 ann@% in Postfix: mary@%, own@%; in Roost: ann@%")
        assert_lines(move("mary", "--switch-back"), "zed@%: " + hidden)
        assert_lines(move("zed", "--switch-back"), "zed@%: the old server must forward again to mary@%, with a copy")


@pytest.mark.parametrize("name", ["j.doe@example.org", "J.Roe@%"])
def test_a_deletion_holds_for_a_name_with_a_domain(old, name):
    old.roost("domain create %")
    passwd = old.write("passwd", name + ":{PLAIN}secret1234\n")
    old.roost(f"user import-logins {passwd}")
    for words in "switch", "delete":
        old.roost(f"user {words} {name}")
    assert "was deleted in Roost" in old.roost(f"user import-logins {passwd}")
    old.roost(f"user create {name} --no-password")
    assert "another account has the name" in old.roost(f"user import-logins {passwd}")
    (old.folder / "mail/cur").mkdir(parents=True)
    assert "another account has the name" in old.roost(f"import {name} --maildir {old.folder}/mail --state {old.folder}/state", status=1)

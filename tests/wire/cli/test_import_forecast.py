"""`roost import` names the rules of a Sieve script that will fail at a delivery, and no others."""
import re
import smtplib

import pytest

from imap_source import mail
from importing import Importer, decisions_of, write_cli_conf
from roost import Murder, reload

REQUIRE = """require ["fileinto", "mailbox", "copy", "include", "variables", "vacation", "ihave", "extlists", "spamtest", "relational",
"envelope", "subaddress", "fcc", "enotify", "servermetadata"];
""".replace(",\n", ", ")
DETAIL_SCRIPT = re.compile(r"\n\n(    require \[\"envelope\".*?)\n\n", re.S)


@pytest.fixture(scope="module")
def cluster():
    """The shared folders are on another server than the users. Anyone may post to Open, and only read Closed."""
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, site=False,
               limits={"sieve_max_redirects": "2", "sendmail": "/bin/true"}).start()
    write_cli_conf(m)
    admin = m.raw(m.master("backendb").imap).login("admin")
    for command in "CREATE Open", "SETACL Open anyone lrp", "CREATE Closed", "SETACL Closed anyone lr":
        assert admin.cmd(command)[1].startswith("OK")
    yield m
    m.stop()


class Site(Importer):
    """A user with the folder Bills, and the files of an export, whose scripts have Roost's names."""

    def __init__(self, cluster, path):
        super().__init__(cluster, path)
        self.home = path / "home"
        self.write({"cur/1:2,": mail("a").decode(), ".Bills/cur/1:2,": mail("b").decode(), "roost-account.json": "{}"})
        (self.home / "active.sieve").symlink_to("sieve/rules.sieve")

    def write(self, files):
        for name, text in files.items():
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).write_bytes(text.encode())

    def findings(self, *words):
        out = self.run(self.user, "--maildir", self.home, "--server", "backenda", *words)
        return [line.split("Sieve script ")[1] for line in decisions_of(out) if "Sieve script " in line]

    def deliver(self, subject, detail=""):
        with smtplib.LMTP("127.0.0.1", self.cluster.first.lmtp, timeout=60) as lmtp:
            lmtp.sendmail("sender@example.net", [self.user + detail], mail(subject))

    def fails_for(self, subject):
        self.deliver(subject)
        return f"{subject} $SieveFailed" in self.flags().values()


@pytest.fixture
def site(cluster, tmp_path):
    return Site(cluster, tmp_path)


def test_the_named_rules_are_those_that_fail(site):
    redirects = [f'redirect "r{n}@far.example";' for n in range(3)]
    rules = [  # and the reason if it fails
        ('fileinto "Bills";', None),
        ('fileinto "Taxes";', 'the folder "Taxes" is missing'),
        ('fileinto :create "New/Deep";', None),
        ('fileinto "Shared Folders/Open";', None),
        ('fileinto "Shared Folders/Closed";', "may not post"),
        ('fileinto :create "Shared Folders/Closed/Sub";', "cannot create it"),
        ('if mailboxexists "Maybe" { fileinto "Maybe"; }', None),
        ('if false { fileinto "Off"; } if allof (true, not true) { fileinto "Off"; }', None),
        ('if true { stop; } fileinto "Late";', None),
        ('set "list" "x"; fileinto "Lists/${list}";', "whenever the folder"),
        (redirects[0] + redirects[1] + redirects[0], None),
        (redirects[0] + f'if size :over 1 {{ {redirects[1]} {redirects[2]} }}', "more than 2 redirects"),
        ('if envelope :list "from" "tag:old.example,2020:staff" { stop; }', "does not exist"),
    ]
    text = "".join(f'if header :is "subject" "case{n}" {{ {rule} }}\n' for n, (rule, _) in enumerate(rules))
    site.write({"sieve/rules.sieve": REQUIRE + 'include "more";\n', "sieve/more.sieve": REQUIRE + text})
    found = site.findings()
    assert site.findings("--check") == found and site.folders() >= {"INBOX", "Bills"} and "New/Deep" not in site.folders()
    named = {int(re.match(r"more: line (\d+): ", line)[1]) - 2: line for line in found}
    assert set(named) == {n for n, (_, reason) in enumerate(rules) if reason}
    for n, (rule, reason) in enumerate(rules):
        assert site.fails_for(f"case{n}") == (n in named), rule
        assert reason is None or reason in named[n]


def test_rules_that_lose_their_effect_are_named(site):
    assert site.client("admin").create("user/bob")[0] == "OK"
    site.write({"sieve/rules.sieve": REQUIRE + """if spamtest :value "ge" "5" { stop; }
        if ihave "vnd.dovecot.pipe" { pipe "x"; }
        if servermetadataexists "/private/away" { stop; }
        vacation :days 1 :from "Bob <bob@example.org>" :fcc "Replies" "away";
        """})
    found = "\n".join(site.findings())
    for text in "sieve_spam_header", '"vnd.dovecot.pipe" is not', '"/private/away"', "sieve_vacation_min_response", "forbids bob@", '"Replies"':
        assert found.count(text) == 1, text


def test_the_keys_of_the_users_server_decide(site):
    backend = site.cluster.first
    site.write({"sieve/rules.sieve": REQUIRE + 'fileinto "Taxes";\nredirect "x@far.example";\n'})
    assert len(site.findings()) == 1
    try:
        reload(backend, anysievefolder="yes", sendmail="/nonexistent")
        assert site.findings("--check") == ["rules: line 3: redirect sends nothing, because the server's sendmail program is missing"]
        reload(backend, sieve_max_redirects="0")
        assert "forbids redirects" in site.findings("--check")[0]
    finally:
        reload(backend, anysievefolder="no", sendmail="/bin/true", sieve_max_redirects="2")


def test_many_findings_are_cut(site):
    site.write({"sieve/rules.sieve": REQUIRE + "".join(f'if exists "x{n}" {{ fileinto "F{n}"; }}\n' for n in range(150))})
    out = site.run(site.user, "--maildir", site.home, "--server", "backenda")
    assert out.count("is missing") == 20 and "more rules may fail" in out


def test_the_manuals_script_files_by_the_detail(site, request, tmp_path):
    script = tmp_path / "detail.sieve"
    script.write_text(DETAIL_SCRIPT.search((request.config.rootpath / "docs/reference/import.md").read_text())[1])
    site.write({"sieve/rules.sieve": "keep;"})
    site.findings()
    try:
        reload(site.cluster.first, sieve_after=str(script))
        for subject, detail in ("filed", "+Bills"), ("missing", "+Other"), ("plain", ""):
            site.deliver(subject, detail)
    finally:
        reload(site.cluster.first, sieve_after=None)
    assert list(site.flags("Bills").values()) == ["b", "filed"] and list(site.flags().values()) == ["a", "missing", "plain"]

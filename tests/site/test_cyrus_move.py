"""A Cyrus murder with a pair and Debian's defaults moves into a site, by the commands of docs/migration.md, while mail flows.
The tests build on each other."""
import collections
import contextlib
import itertools
import re
import shutil
import smtplib
import threading

import pytest

import internet
from cyrus_hosts import SECRET, SERVER_ADDRESS, CyrusHosts
from packaged import PASSWORD, blocks
from roost import wait_for
from site_settings import join

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
USERS = ["ann", "bob", "cleo", "dave"]
SCRIPT = 'require "fileinto"; if header :contains "subject" "filed" { fileinto "INBOX.Work"; }'
# Cyrus's tools try again for ever, and cyradm would ask for the password.
SHELL = f"""export TERM=dumb; cyrus() {{ timeout 120 cyrus "$@"; }}; cyradm() {{ command cyradm -w {SECRET} "$@"; }}
    users='{" ".join(USERS)}' tree=news folders='news news.old'; readers=$users\n"""
SITE_FILES = "cat /etc/roost/*.conf /etc/roost/daemons /etc/roost/*.users /etc/roost/setup/private/settings.conf || true; ls -R /etc/roost/setup/private /etc/roost/files || true"


class Sender(threading.Thread):
    """Sends to the users and the shared folder in turn, and most often to MOVING. Like an MTA, it repeats what was deferred."""

    def __init__(self, move):
        super().__init__(daemon=True)
        self.move, self.moving, self.uses_site = move, None, False
        self.accepted, self.refused, self.ending, self.turn = [], [], threading.Event(), threading.Lock()

    def attempt(self, name, subject):
        recipient = name if name in USERS else "+news"
        text = internet.message("pat@example.net", f"{recipient}@example.org", subject)
        try:
            with self.turn:
                if self.uses_site:
                    self.move.site.provider.send("pat@example.net", f"{name}@example.org", text)
                else:
                    self.move.cyrus.deliver(recipient, text)
        except smtplib.SMTPRecipientsRefused as error:
            code = next(iter(error.recipients.values()))[0]
        except OSError as error:
            code = getattr(error, "smtp_code", 400)
        else:
            self.accepted.append((name, subject))
            return True
        if code >= 500:
            self.refused.append((name, subject, code))
        return code >= 500

    def run(self):
        everybody = itertools.cycle([*USERS, "news"])
        for n in itertools.count():
            name = self.moving if self.moving and n % 4 else next(everybody)
            while not self.attempt(name, f"load{n}" + "filed" * (n % 3 == 0)):
                if self.ending.wait(0.5):
                    return
            if self.ending.wait(0.05 if self.moving else 1):
                return

    def flow(self, count):
        goal = len(self.accepted) + count
        wait_for(lambda: len(self.accepted) >= goal, "mail flows", 180)

    @contextlib.contextmanager
    def aimed_at(self, name):
        self.moving = name
        self.flow(2)
        yield
        self.flow(2)
        self.moving = None


class Move:
    def __init__(self, site):
        self.site, self.blocks = site, blocks("migration.md", "Moving a murder to Roost")
        self.unused = set(self.blocks)
        site.add_first_host()
        self.first, self.cyrus = site.host, CyrusHosts(site.hosts, USERS)
        self.sender = Sender(self)

    def block(self, words):
        [found] = [block for block in self.blocks if words in block]
        self.unused.discard(found)
        return found

    def run(self, host, words):
        return host.sh(SHELL + self.block(words))

    def admin(self):
        return self.cyrus.imap("cyrus", SECRET, SERVER_ADDRESS)

    def homes(self):
        """The server of each mailbox, except deleted ones and those for scripts."""
        rows = (line.split("\t") for line in self.first.sh("roost mailbox list").splitlines())
        return {row[0]: row[1].partition("!")[0] for row in rows if not re.search("^DELETED|#sieve", row[0])}

    def await_health(self):
        self.first.until("roost status --check", 240)


def copy(source, path, target, name):
    shutil.copy(source.root / path, target.root / name)


def ok(answer):
    assert answer[0] == "OK", answer
    return answer[1]


def has_mailbox(host, name):
    return bool(host.sh(f"cyrus mbpath {name} 2>/dev/null || true"))


def restart_cyrus(host, command="systemctl restart cyrus-imapd"):
    host.sh(command)
    host.until("ss -Hltn sport = 143 | grep .")


def furnish(move):
    with move.admin() as c:
        for name in "news", "news.old":
            ok(c.create(name))
            ok(c.setacl(name, "anyone", "lrsp"))
            ok(c.setacl(name, "cyrus", "lrswipkxtea"))
        ok(c.setquota("news", "(STORAGE 5000)"))
        ok(c.append("news.old", None, None, internet.message("pat@example.net", "news", "old")))
    for user in USERS:
        with move.cyrus.imap(user, address=SERVER_ADDRESS) as c:
            for name in "INBOX.Work", "INBOX.Spare", "INBOX.Gone":
                ok(c.create(name))
            ok(c.delete("INBOX.Gone"))
            if user == "bob":
                ok(c.select("news.old"))
                ok(c.store("1", "+FLAGS", r"\Seen"))
        upload = f'PUTSCRIPT "main" {{{len(SCRIPT)}+}}\\r\\n{SCRIPT}\\r\\nSETACTIVE "main"\\r\\nLOGOUT\\r\\n'
        move.cyrus.a1.sh(f"printf '{upload}' | timeout 60 cyrus sivtest -m PLAIN -a {user} -w '{PASSWORD}' backenda")


@pytest.fixture(scope="module")
def move(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("cyrus"))) as site:
        m = Move(site)
        furnish(m)
        m.run(m.first, "roost setup")
        site.confirm_key()
        site.keep_compiled_patterns(m.first)
        yield m
        m.sender.ending.set()
        if m.sender.is_alive():
            m.sender.join()


def test_the_command_names_each_obstacle_and_changes_nothing(move):
    first, before = move.first, move.first.sh(SITE_FILES)
    with move.admin() as c:
        for name in "user.fred", "user.postmaster", "user.mta":
            ok(c.create(name))
    copy(move.cyrus.a1, "etc/imapd.conf", first, "root/imapd.conf")
    printed = first.fails("roost cyrus admit imapd.conf")
    for words in "backenda has no TLS", "--backend backenda=MASTER,REPLICA", "the user fred, but the site has", "postmaster is an alias", "the user mta":
        assert words in printed
    assert "nothing was changed, because of 5 problems" in printed
    first.sh("sed 's/^proxy_authname.*/proxy_authname: frontend/' imapd.conf >other.conf; printf 'virtdomains: userid\\ndefaultdomain: example.com\\n' >>other.conf")
    printed = first.fails("roost cyrus admit other.conf")
    assert "The site has its own account frontend" in printed and "defaultdomain is example.com" in printed
    copy(move.cyrus.front, "etc/imapd.conf", first, "root/other.conf")
    assert "give the imapd.conf of a backend" in first.fails("roost cyrus admit other.conf")
    assert "no Cyrus cluster is admitted" in first.fails("roost cyrus end")
    assert first.sh(SITE_FILES) == before and set(move.homes().values()) == {"roosta"}
    with move.admin() as c:
        for name in "user.fred", "user.postmaster", "user.mta":
            ok(c.setacl(name, "cyrus", "x"))
            ok(c.delete(name))


def test_an_admission_can_be_given_up(move):
    first, cyrus = move.first, move.cyrus
    move.run(cyrus.a1, "openssl req")
    for name in "etc/cyrus-key.pem", "etc/cyrus-cert.pem":
        copy(cyrus.a1, name, cyrus.a2, name)
    cyrus.a2.sh("\n".join(move.block("openssl req").splitlines()[2:]))
    for host in cyrus.a2, cyrus.a1:
        restart_cyrus(host)
    copy(cyrus.a1, "etc/cyrus-cert.pem", first, "root/cyrus-ca.pem")
    assert "can admit" in first.sh(move.block("roost cyrus admit").strip() + " --check")
    assert "user.ann" not in move.homes()
    first.sh("roost cyrus admit imapd.conf --ca-file cyrus-ca.pem --backend backenda")
    assert "user.ann is on backenda" in first.fails("roost cyrus end")
    first.sh("roost cyrus end --abandon")
    assert set(move.homes().values()) == {"roosta"}
    assert not re.search("ann|backenda", first.sh("roost user list; roost status || true").replace("cannot", ""))
    assert has_mailbox(cyrus.a1, "user.ann")


def test_cyrus_joins_the_site(move):
    site, first, cyrus = move.site, move.first, move.cyrus
    move.sender.start()
    move.sender.flow(5)
    printed = move.run(first, "roost cyrus admit")
    assert "defaultdomain: example.org" in printed and SECRET not in printed
    move.run(cyrus.front, "db_dump")
    copy(cyrus.front, "root/logins", first, "root/logins")
    assert move.run(first, "import-logins").startswith("4 imported, 0 already in the cluster, 0 privileged and skipped, 0 failed")
    first.sh("roost alias add news@example.org --folder news")

    second = site.add_host("second", "192.0.2.2")
    cyrus.add_names(second)
    first.sh("roost host add second.example.org")
    join(site, second)
    assert "second_mechs: PLAIN" in first.sh("roost cyrus admit imapd.conf")
    with cyrus.imap("ann") as c:
        ok(c.create("INBOX.Late"))

    for host, folder in (cyrus.front, "frontends"), (cyrus.a2, "backenda"), (cyrus.a1, "backenda"):
        shutil.copytree(first.root / "etc/roost/for-cyrus" / folder, host.root / "etc/cyrus-roost")
        with move.sender.turn:  # Cyrus cannot know whether a delivery that its restart cuts off was stored
            restart_cyrus(host, move.block("chown -R cyrus"))
    move.run(cyrus.a1, "ctl_mboxlist")
    cyrus.mupdate.sh("systemctl disable --now cyrus-imapd")
    with cyrus.imap("bob") as c:
        ok(c.create("INBOX.New"))
    assert {"user.ann.Late": "backenda", "user.bob.New": "backenda"}.items() <= move.homes().items()
    assert {name for name in move.homes() if name.count(".") == 1 and name.startswith("user.")} == {f"user.{user}" for user in [*USERS, "fred"]}
    move.sender.flow(5)
    move.await_health()


def test_the_wall_stands(move):
    first, cyrus = move.first, move.cyrus
    assert "restrict_backends is in force" in first.sh("roost status")
    at_cyrus = "".join(host.sh("cat /etc/imapd.conf /etc/cyrus-roost/*") for host in (cyrus.front, cyrus.a1))
    assert not [word for word in first.sh("cat /etc/roost/setup/passwords/*").split() if word in at_cyrus]
    assert not re.search("|".join(cyrus.a1.sh("sed -n 's/^first_password: //p' /etc/cyrus-roost/site.conf").split()), cyrus.front.sh("cat /etc/cyrus-roost/*"))
    login = "timeout 60 cyrus imtest -t '' -p 1143 -m PLAIN -a murder -w {} first.example.org </dev/null || true"
    generated = cyrus.a1.sh("sed -n 's/^first_password: //p' /etc/cyrus-roost/site.conf")
    assert "Authenticated" in cyrus.a1.sh(login.format(generated))
    assert "Authenticated" not in cyrus.a1.sh(login.format(SECRET)), "the site's frontends have this password"
    assert "Authenticated" not in cyrus.front.sh(login.format(generated))
    assert "privileged" in first.fails(f"echo '{PASSWORD}' | roost user create murder")


def test_clients_and_mail_go_to_the_site(move):
    move.site.publish_domain("example.org")
    with move.sender.turn:
        move.sender.uses_site = True
    move.cyrus.front.sh("systemctl disable --now cyrus-imapd")
    assert move.site.stored("dave", move.site.deliver("dave@example.org"))[0] == "INBOX"
    move.site.add_user("erin")
    assert move.homes()["user.erin"] == "roosta"


def test_the_shared_folder_moves(move):
    move.run(move.cyrus.a1, "-s $readers")
    with move.sender.aimed_at("news"):
        move.run(move.cyrus.a1, "setquota")
        move.run(move.first, "standby adopt")
        move.run(move.cyrus.a1, "ctl_mboxlist")
    assert move.homes()["news"] == move.homes()["news.old"] == "roosta"


def test_a_user_moves_and_goes_back(move):
    first, replica = move.first, move.cyrus.a2
    (first.root / "root/cyrus.password").write_text(SECRET)
    assert "4 with a script that will run" in move.run(first, "sieve audit")
    with move.sender.aimed_at("ann"):
        assert re.fullmatch(r"user.ann on roosta: 4 folders, \d+ messages, 0 differences", first.sh(move.block("cyrus move").splitlines()[0][2:]))
        wait_for(lambda: not has_mailbox(replica, "user.ann"), "the replica has deleted ann", 60)
        move.run(first, "user move ann")
    assert move.homes()["user.ann"] == "backenda"
    wait_for(lambda: has_mailbox(replica, "user.ann"), "the replica has ann again", 60)
    assert "Cyrus still has" in first.fails("roost cyrus end")


def test_all_users_move_after_a_failover_of_the_site(move):
    move.cyrus.a2.sh("nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in tcp dport 2005 drop'")
    move.first.sh("roost wait in-sync; roost failover roosta")
    with move.sender.aimed_at("cleo"):
        printed = move.site.hosts["second"].sh(move.block("cyrus move").splitlines()[2][2:])
    assert printed.count(" 0 differences") == len(USERS), printed
    assert set(move.homes().values()) == {"roosta"}


def test_a_replica_that_has_missed_the_moves_neither_returns_nor_deletes_a_user(move):
    cyrus = move.cyrus
    with move.site.imap("cleo") as c:
        ok(c.delete("INBOX.Spare"))
    before = move.homes()
    cyrus.a1.cut_power()
    move.first.sh("roost promote backenda backenda2")
    cyrus.a2.sh(f"ip address add {SERVER_ADDRESS}/24 dev eth0")
    assert has_mailbox(cyrus.a2, "user.cleo.Spare")
    with cyrus.imap("bob", address=cyrus.a2.address) as c:
        assert c.setacl("INBOX", "ann", "lr")[0] == c.delete("INBOX.Work")[0] == "NO"
    move.run(cyrus.a2, "ctl_mboxlist")
    assert move.homes() == before and not has_mailbox(cyrus.a2, "user.bob")


def test_the_site_ends_without_cyrus_and_has_each_message_once(move):
    site, sender = move.site, move.sender
    move.run(move.first, "roost cyrus end")
    move.cyrus.a2.cut_power()
    sender.flow(5)
    sender.ending.set()
    sender.join()
    for host in move.first, site.hosts["second"]:
        assert not re.search(r"backenda|murder|cyrus|192\.0\.2\.[23]\d", host.sh(SITE_FILES))
        host.until("postqueue -f; postqueue -p | grep 'queue is empty'", 240)
    move.await_health()
    assert "backenda" not in move.first.sh("roost status; curl -fs http://localhost:8082/status.json")

    stored = collections.Counter()
    for user in USERS:
        for folder, messages in site.folders(user, "Subject: load").items():
            if folder != "news":
                assert all((folder == "INBOX.Work") == ("filed" in m["Subject"]) for m in messages), folder
            if folder != "news" or user == "ann":
                stored.update((folder if folder == "news" else user, m["Subject"]) for m in messages)
        with site.imap(user) as c:
            ok(c.select("news.old", readonly=True))
            assert (b"\\Seen" in ok(c.fetch("1", "FLAGS"))[0]) == (user == "bob")
    assert not sender.refused
    assert stored == collections.Counter(sender.accepted)
    assert not move.unused

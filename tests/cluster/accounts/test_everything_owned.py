"""A user who uses every feature is undeleted, restored, moved, exported, imported and purged. Clients must see the same afterwards, except for
the kinds of data whose loss the command has reported, and the next user of the name must see none of it."""
import contextlib
import json
import os
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import dav
from jmap import URN, USING, JmapCluster, message
from jmap_push import PushHandler, PushService
from local import Lmtp
from managesieve import ManageSieve, install
from roost import PASSWORD, ROOST, Raw, wait_for
from sending import Sender

LIST = Path(__file__).resolve().parents[3] / "src/access/accounts/user_data.c"
NAMES = {kind: name.replace("\\\\", "\\") for kind, name in re.findall(r'case USER_(\w+):\s+return \(struct user_data_row\)\{\s*"(.*?)",', LIST.read_text())}
# Where a restore reports a loss in other words than the name of its kind.
RESTORE_WORDS = {**NAMES, "GROUPS": "membership of the group", "PASSWORDS": "no password", "WAITING_MAIL": "waiting to be sent"}
SCRIPT = 'require ["duplicate", "ereject"]; if header :is "subject" "probe" { if duplicate { ereject "known"; } else { discard; } }'


class OneRequest(PushHandler):
    """No connection, and so no thread, outlives its test."""
    protocol_version = "HTTP/1.0"


class Person:
    """A user on backenda, and a colleague on backendb. Each method with the name of a kind returns what clients see of it."""

    def __init__(self, site: JmapCluster, name: str) -> None:
        self.site, self.name, self.colleague = site, name, name + "-colleague"
        self.feed, self.url, self.app_password = "/dav/feeds/none", "imap://none", "none"
        site.create_account(self.name, "backenda")
        site.create_account(self.colleague, "backendb")
        with self.logged_in():
            for folder in "Team", "Staff", "Secret":
                self.other.imap(f"CREATE {folder}")
            for subject in "first", "second":
                self.other.append(message(subject), "Team")

    @contextlib.contextmanager
    def logged_in(self) -> Iterator[None]:
        with contextlib.closing(dav.Client(self.site.front, self.name)) as self.dav, \
                contextlib.closing(dav.Client(self.site.front, self.colleague)) as other:
            self.own, self.other = self.dav.mail, other.mail
            yield

    def furnish(self) -> "Person":
        with self.logged_in():
            self.furnish_mail()
            self.furnish_sharing()
            self.furnish_account()
            self.furnish_web()
            assert not self.sieve_memory()
        return self

    def furnish_mail(self) -> None:
        for line in "CREATE Work (USE (\\Important))", "CREATE Work/2026", "CREATE Old", "DELETE Old", "SUBSCRIBE Work/2026":
            self.own.imap(line)
        for folder, flags in ("INBOX", "\\Seen"), ("Work", "\\Flagged urgent"), ("Work", ""), ("Work/2026", "\\Answered"):
            self.own.append(message(f"{folder} {flags}"), folder, flags, "01-Feb-2026 10:00:00 +0000")
        for line in ('SETMETADATA Work (/private/comment "mine" /shared/comment "ours")', 'SETMETADATA "" (/private/comment "of the server")',
                     "SELECT Work", 'STORE 1 ANNOTATION (/comment (value.priv "p" value.shared "s"))'):
            self.own.imap(line)
        self.url = self.own.imap(f'GENURLAUTH "imap://{self.name}@host/INBOX/;UID=1;URLAUTH=authuser" INTERNAL')[-1].split()[-1].strip('"')
        install(self.site.front.sieve, self.name, SCRIPT)

    def furnish_sharing(self) -> None:
        self.site.roost("group", "create", f"{self.name}-staff", self.name)
        self.own.imap(f"SETACL Work {self.colleague} lrs")
        share = {"update": {self.other.mailbox_id("Team"): {"shareWith": {self.own.account: {"mayReadItems": True}}}}}
        assert self.other.responses(("Mailbox/set", share), using=[*USING, URN + "mail:share"])[0][1]["updated"]
        for line in (f"SETACL Team {self.name} lrswn", f"SETACL Staff group:{self.name}-staff lr",
                     "SETACL Secret anyone p", f"SETACL Secret -{self.name} lr"):
            self.other.imap(line)
        work, team = self.folder_of(self.name, "Work"), self.folder_of(self.colleague, "Team")
        for client, folder in (self.other, work), (self.own, team):
            wait_for(lambda client=client, folder=folder: client.imap(f'LIST "" {folder}'), "the frontend knows the rights")
            for line in f"SUBSCRIBE {folder}", f"SELECT {folder}", "STORE 2 +FLAGS (\\Seen)":
                client.imap(line)
        self.own.imap('STORE 1 ANNOTATION (/comment (value.priv "my note"))')
        wait_for(self.share_notices, "the user is notified of the share")

    def furnish_account(self) -> None:
        roost = self.site.roost
        roost("quota", "set", self.name, "50M")
        roost("user", "vacation", self.name, "--on", "--subject", "Away", "--text", "Back in May.")
        roost("user", "forward", self.name, "elsewhere@example.net")
        roost("user", "senders", self.name, "--block", "example.com")
        roost("user", "send-as", self.name, "--add", self.colleague)
        roost("user", "send-as", self.colleague, "--add", self.name)
        roost("alias", "add", f"{self.name}-sales@example.org", self.name)
        self.app_password = json.JSONDecoder().raw_decode(roost("user", "app-password", "add", self.name, "phone", "--json"))[0]["password"]

    def furnish_web(self) -> None:
        self.site.roost("calendar", "create", self.name, "work", "--name", "At work", "--color", "#3366cc")
        self.dav.add(dav.event(SUMMARY="Review"), self.dav.calendars + "work/")
        self.dav.add(dav.event(SUMMARY="Dentist"))
        self.dav.add(dav.card())
        self.feed = self.site.roost("calendar", "feed", self.name, "work").split()[-1]
        sender = Sender(self.site, self.own)
        done = self.own.call("Identity/set", update={sender.identity: {"textSignature": "Regards"}},
                             create={"i": {"email": f"{self.name}-sales@example.org", "name": "Sales"}})
        assert done["updated"] and done["created"]
        sender.submit(hold=86400)
        self.site.push.endpoint().subscribe(self.own)

    @staticmethod
    def folder_of(user: str, folder: str) -> str:
        return f'"Other Users/{user}/{folder}"'

    @staticmethod
    def answers(client: Any, *commands: str) -> list[str]:
        """The untagged responses to the last command, without \\Recent. The list is empty if any command is refused."""
        client.imap("NOOP")
        for command in commands:
            lines, done = client.own_imap.cmd(command)
            if not done.startswith("OK"):
                return []
        return [re.sub(r" \\Recent|\\Recent ?", "", line) for line in lines if not line.startswith("* OK")]

    def resources(self, home: str) -> dict[str, Any]:
        found = {}
        for path in self.dav.members(home):
            lines = sorted(line for member in self.dav.members(path) for line in self.dav.get(member).text.splitlines()
                           if line.startswith(("UID", "SUMMARY", "FN", "DTSTART")))
            if lines:
                found[path] = self.dav.propfind(path, "D:displayname").only["D:displayname"], lines
        return found

    def sharing(self) -> Any:
        return [line for line in self.answers(self.own, "GETACL Work") if self.colleague in line]

    def mail(self) -> Any:
        """The notice about mail that was not sent would be the third message."""
        return {folder: self.answers(self.own, f"EXAMINE {folder}", "UID FETCH 1:2 (FLAGS INTERNALDATE BODY.PEEK[])") for folder in ("INBOX", "Work", "Work/2026")}

    def metadata(self) -> Any:
        return (self.answers(self.own, "GETMETADATA Work (/private/comment /shared/comment /private/specialuse)"),
                self.answers(self.own, "EXAMINE Work", "FETCH 1 (ANNOTATION (/comment (value.priv value.shared)))"))

    def readers(self) -> Any:
        return self.answers(self.other, f"EXAMINE {self.folder_of(self.name, 'Work')}", "SEARCH SEEN")

    def kept_mail(self) -> Any:
        return "Old" in self.site.roost("undelete", f"user.{self.name}", "--list", "--all", "--folders"), self.own.imap('LIST "" Old')

    def calendars(self) -> Any:
        return self.resources(self.dav.calendars)

    def address_books(self) -> Any:
        return self.resources(self.dav.addressbooks)

    def scripts(self) -> Any:
        with contextlib.closing(ManageSieve(self.site.front.sieve, self.name)) as c:
            return [(line, c.get(line.split('"')[1])) for line in c.names()]

    def quota(self) -> Any:
        return re.findall(r"STORAGE \d+ (\d+)", "".join(self.own.imap("GETQUOTAROOT INBOX")))

    def subscriptions(self) -> Any:
        return [line.rpartition('"/" ')[2] for line in self.own.imap('LSUB "" *') if "Work" in line]

    def server_entries(self) -> Any:
        return self.own.imap('GETMETADATA "" /private/comment')

    def rules(self) -> Any:
        shown = [json.loads(self.site.roost("user", command, self.name, "--json"))[key] for command, key in (("forward", "addresses"), ("senders", "senders"))]
        return self.own.call("VacationResponse/get")["list"], *shown

    def aliases(self) -> Any:
        return f"{self.name}-sales" in self.site.roost("alias", "list", "--user", self.name)

    def groups(self) -> Any:
        return self.answers(self.own, f"MYRIGHTS {self.folder_of(self.colleague, 'Staff')}")

    def deputies(self) -> Any:
        return f"{self.name}@example.org" in [i["email"] for i in self.other.call("Identity/get")["list"]]

    def send_as(self) -> Any:
        return f"{self.colleague}@example.org" in [i["email"] for i in self.own.call("Identity/get")["list"]]

    def passwords(self) -> Any:
        with contextlib.closing(Raw(self.site.front.imap)) as c:
            c.line()
            return c.cmd(f'LOGIN {self.name} "{self.app_password}"')[1].startswith("OK")

    def identities(self) -> Any:
        return sorted((i["name"], i["textSignature"]) for i in self.own.call("Identity/get")["list"] if i["name"] or i["textSignature"])

    def feeds(self) -> Any:
        return "Review" in self.dav.get(self.feed).text

    def push(self) -> Any:
        return [s["deviceClientId"] for s in self.own.call("PushSubscription/get")["list"]]

    def waiting_mail(self) -> Any:
        return [s["id"] for s in self.own.call("EmailSubmission/get")["list"] if s["undoStatus"] == "pending"]

    def share_notices(self) -> Any:
        return sorted((n["created"], n["id"]) for n in self.own.call("ShareNotification/get")["list"])[:1]

    def sieve_memory(self) -> Any:
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.site.front.lmtp}")) as mta:
            return mta.deliver("", [self.name], b"Message-ID: <same@example.net>\r\nSubject: probe\r\n\r\ntext\r\n")[0][0] != 250

    def url_keys(self) -> Any:
        return "Subject" in "".join(self.answers(self.other, f'URLFETCH "{self.url}"'))

    def rights(self) -> Any:
        return [re.findall(rf" (-?{self.name} \w+)", "".join(self.other.imap(f"GETACL {folder}"))) for folder in ("Team", "Secret")]

    def followers(self) -> Any:
        return [line.rpartition('"/" ')[2] for line in self.other.imap('LSUB "" *') if "Work" in line]

    def private_state(self) -> Any:
        """Whoever has the name is given the rights for a moment, because the private state must not reappear with them."""
        rights = re.findall(rf" {self.name} (\w+)", "".join(self.other.imap("GETACL Team")))
        team = self.folder_of(self.colleague, "Team")
        if not rights:
            self.other.imap(f"SETACL Team {self.name} lrswn")
        lines = wait_for(lambda: self.answers(self.own, f"EXAMINE {team}", "FETCH 1:2 (FLAGS ANNOTATION (/comment value.priv))"), "the folder is readable")
        if not rights:
            self.own.imap("UNSELECT")
            self.other.imap(f"DELETEACL Team {self.name}")
        return [line for line in lines if "Seen" in line or "my note" in line]

    def view(self) -> dict[str, Any]:
        with self.logged_in():
            return {kind: getattr(self, kind.lower())() for kind in NAMES}


def differences(before: dict[str, Any], after: dict[str, Any]) -> set[str]:
    changed = {kind for kind in NAMES if before[kind] != after[kind]}
    for kind in changed:
        print(f"{kind}: {before[kind]}\n    became {after[kind]}")
    return changed


def check_losses(before: dict[str, Any], after: dict[str, Any], expected: str, printed: str, words: dict[str, str]) -> None:
    print(printed)
    lost = differences(before, after)
    assert lost == set(expected.split())
    assert [kind for kind in lost if words[kind] not in printed] == []


@pytest.fixture(name="site", scope="module")
def running_site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[JmapCluster]:
    dav.require_calendars()
    folder = tmp_path_factory.mktemp("storage")
    (folder / "key").write_text(os.urandom(32).hex() + "\n")
    keys = {"backup_url": folder / "backups", "archive_key_file": folder / "key", "defaultdomain": "example.org"}
    with PushService(tmp_path_factory.mktemp("push")) as push:
        push.RequestHandlerClass = OneRequest
        with JmapCluster(backup_interval_s=0, backup_test_interval_s=0, **keys, **push.values) as site:
            site.push = push
            with open(site.config, "a") as f:
                f.writelines(f"{key}: {value}\n" for key, value in keys.items())
            yield site


@pytest.fixture(name="furnished")
def furnished_person(site: JmapCluster) -> Callable[[str], tuple[Person, dict[str, Any]]]:
    def make(name: str) -> tuple[Person, dict[str, Any]]:
        person = Person(site, name).furnish()
        return person, person.view()
    return make


@pytest.fixture(name="nothing", scope="module")
def view_of_a_new_user(site: JmapCluster) -> dict[str, Any]:
    return Person(site, "newcomer").view()


@pytest.mark.sanitized
def test_a_move_and_an_undelete_keep_everything(site: JmapCluster, furnished: Any, nothing: dict[str, Any]) -> None:
    ann, before = furnished("ann")
    assert len(NAMES) == len(re.findall(r"^\tUSER_(?!DATA)\w+,", LIST.with_suffix(".h").read_text(), re.M))
    assert [kind for kind in NAMES if before[kind] == nothing[kind]] == []
    site.roost("user", "delete", "ann")
    printed = site.roost("undelete", "user.ann")
    assert "1 folders that were deleted before the user stay deleted" in printed
    undeleted = ann.view()
    check_losses(before, undeleted, "WAITING_MAIL", printed, NAMES)
    with ann.logged_in():
        assert "Team" in "".join(ann.own.imap('LSUB "" *'))
        Sender(site, ann.own).submit(hold=86400)
    before = ann.view()
    site.roost("user", "move", "ann", "backendb")
    assert differences(before, ann.view()) == set()


@pytest.mark.smoke
def test_a_namesake_inherits_nothing(site: JmapCluster, furnished: Any, nothing: dict[str, Any]) -> None:
    bea, before = furnished("bea")
    site.roost("user", "delete", "bea")
    site.create_account("bea", "backenda")
    assert differences(nothing, bea.view()) == set()
    site.roost("user", "rename", "bea", "bea-new")
    with contextlib.closing(Raw(site.front.imap).login(bea.colleague)) as c:
        assert "bea-new" not in str(c.cmd("GETACL Team")) + str(c.cmd('LSUB "" *'))
    site.roost("undelete", "user.bea")
    assert differences(before, bea.view()) == {"WAITING_MAIL"}


def test_a_restore_after_a_deletion(site: JmapCluster, furnished: Any) -> None:
    cleo, before = furnished("cleo")
    site.roost("backup")
    site.roost("user", "delete", "cleo")
    site.roost("alias", "delete", "cleo-sales@example.org")
    printed = site.roost("restore", "--user", "cleo")
    check_losses(before, cleo.view(), "PUSH WAITING_MAIL SIEVE_MEMORY URL_KEYS", printed, RESTORE_WORDS)


def test_a_purge_leaves_nothing_and_an_older_backup_restores_the_user(site: JmapCluster, furnished: Any, nothing: dict[str, Any]) -> None:
    dana, before = furnished("dana")
    site.roost("backup")
    site.roost("user", "delete", "dana")
    assert has_remains(site)
    site.roost("user", "delete", "dana", "--purge", "--wait")
    assert not has_remains(site)
    site.roost("backup")
    site.roost("group", "delete", "dana-staff")
    printed = site.roost("restore", "--user", "dana")
    assert "the last backup that has dana" in printed
    site.roost("user", "passwd", "dana", text=PASSWORD + "\n")
    lost = "KEPT_MAIL GROUPS DEPUTIES PASSWORDS PUSH WAITING_MAIL SHARE_NOTICES SIEVE_MEMORY URL_KEYS PRIVATE_STATE"
    check_losses(before, dana.view(), lost, printed, RESTORE_WORDS)
    site.roost("user", "delete", "dana", "--purge", "--wait")
    site.create_account("dana", "backenda")
    assert differences(nothing, dana.view()) == set()


def has_remains(site: JmapCluster) -> bool:
    return "-account-remains" in subprocess.run([ROOST, "dump", "-C", site.members["backendb1"].config], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("form", ["maildir", "mbox"])
def test_an_export_is_imported(site: JmapCluster, furnished: Any, form: str, tmp_path: Path) -> None:
    name = f"eve-{form}"
    eve, before = furnished(name)
    printed = site.roost("export", name, f"--{form}", tmp_path / "out")
    site.roost("user", "delete", name, "--purge", "--wait")
    site.roost("alias", "delete", f"{name}-sales@example.org", status=None)
    site.create_account(name, "backendb")
    command = "import", f"--{form}", tmp_path / "out", name, "--state", tmp_path / "state"
    assert "left out" not in site.roost(*command)
    exported = set("MAIL CALENDARS ADDRESS_BOOKS SCRIPTS SUBSCRIPTIONS RULES ALIASES IDENTITIES".split())
    check_losses(before, eve.view(), " ".join(set(NAMES) - exported), printed, NAMES)
    site.roost(*command, "--check")
    site.roost("user", "forward", name, "--off")
    site.roost("alias", "delete", f"{name}-sales@example.org")
    printed = site.roost(*command, "--check", status=1)
    assert "the forwarding is not the same" in printed and f"the alias {name}-sales@example.org is missing" in printed
    site.roost(*command)
    assert "not forwarded" in site.roost("user", "forward", name)

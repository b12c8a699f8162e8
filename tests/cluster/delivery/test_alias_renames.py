"""An alias follows its shared folder through a rename, also if a daemon fails in the middle (docs/internals/directory.md, "Renamed folders")."""
import contextlib
import itertools

import pytest

import registry
from addresses import AliasSite
from etcd import Etcd
from imap_commands import must
from jmap import Client
from lmtp_commands import say, stuffed
from mupdate import Mupdate
from relay import Relay
from roost import Raw, wait_for

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
NUMBERS = itertools.count()
BEFORE_COMMIT, AFTER_COMMIT = b' OK "done"', b" ACTIVATE "  # the answer to XRENAME, and the master's next command


class DirectoryLine(Relay):
    """Between the directory and the members of backenda."""
    is_released = False

    def passed(self, data):
        return data.replace(b' "8" "9" "10"\r\n', b' "8"\r\n') if self.is_released else data

    def drop_held(self, next_word=None):
        self.cut()
        self.hold(None)
        self.hold(next_word)


def start_cluster(**directory):
    m = AliasSite(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, limits=NAMING)
    m.mupdate.values.update(directory)
    m.line = DirectoryLine(m.mupdate_port)
    m.companions.append(m.line)
    for name in m.servers["backenda"]:
        m.members[name].values["mupdate_port"] = m.line.port
    return m.open({"fred": "backenda", "bob": "backenda"}, web=True, **NAMING)


class Desk:
    """The folders OLD and OLD/In at backenda. The second receives the mail for ADDRESS."""

    def __init__(self, m):
        number = next(NUMBERS)
        self.m, self.old, self.new, self.address = m, f"Desk{number}", f"Office{number}", f"in{number}@example.org"
        m.wait_master()
        m.roost("folder", "create", self.old, "backenda")
        m.roost("acl", "set", self.old, "fred", "all")
        m.roost("folder", "create", f"{self.old}/In", "--inherit")
        m.alias("add", self.address, "--folder", f"{self.old}/In")

    def folders(self):
        return self.m.registry.get(f"alias/{self.address}")["folders"]

    def wait_until_settled(self):
        wait_for(lambda: not self.m.registry.all("renaming/"), "no rename is open")

    def check_delivery(self, folder, *others):
        """The MTA repeats a deferred delivery."""
        def is_delivered():
            [(code, text)] = self.m.send(self.address, message=message)[1]
            assert code < 500, text
            return code == 250
        message = b"Message-ID: <%d@test>\r\n\r\ntext\r\n" % next(NUMBERS)
        wait_for(is_delivered, "the delivery")
        assert [self.m.copies(message, name) for name in (folder, *others)] == [1] + [0] * len(others)

    @contextlib.contextmanager
    def held_rename(self, word, daemon):
        """Gives the session that has sent the rename to DAEMON."""
        with contextlib.closing(self.m.at("admin", daemon)) as c:
            self.m.line.hold(word)
            c.send(f"r RENAME {self.old}/In {self.old}/Post\r\n".encode())
            wait_for(lambda: self.m.line.holds, "the rename is held")
            yield c


def admin(m):
    return contextlib.closing(m.at("admin"))


@pytest.mark.smoke
def test_a_new_folder_takes_the_old_name(m):
    d = Desk(m)
    with contextlib.closing(m.at("fred")) as c:
        top = f"Shared Folders/{d.old}"
        must(c, f'RENAME "{top}/In" "{top}/Post"')
        assert d.folders() == [f"{d.old}.Post"] and not m.registry.all("renaming/")
        must(c, f'CREATE "{top}/In"')
    d.check_delivery(f"{d.old}/Post", f"{d.old}/In")


@pytest.mark.parametrize("is_reused", [False, True])
def test_a_rename_between_rcpt_and_data(m, is_reused):
    d = Desk(m)
    message = b"Message-ID: <%d@test>\r\n\r\ntext\r\n" % next(NUMBERS)
    with contextlib.closing(Raw(m.front.lmtp)) as mta, admin(m) as c:
        mta.reply()
        for line in "LHLO mta", "MAIL FROM:<s@example.org>", f"RCPT TO:<{d.address}>":
            assert say(mta, line)[0] == 250
        must(c, f"RENAME {d.old}/In {d.old}/Post")
        if is_reused:
            must(c, f"CREATE {d.old}/In")
        assert say(mta, "DATA")[0] == 354
        code, text = say(mta, stuffed(message))
    assert code in (250, 451), text
    assert m.copies(message, f"{d.old}/Post") == (code == 250)


def test_many_aliases_follow_a_renamed_parent(m):
    d = Desk(m)
    others = [f"{number}.{d.address}" for number in range(48)]
    for address in others:
        m.roost("alias", "add", address, "--folder", f"{d.old}/In", "--folder", d.old)
    with admin(m) as c:
        must(c, f"RENAME {d.old} {d.new}")
    assert {frozenset(m.registry.get(f"alias/{address}")["folders"]) for address in others} == {frozenset((d.new, f"{d.new}.In"))}
    d.check_delivery(f"{d.new}/In")


def test_a_rename_by_jmap(m):
    d = Desk(m)
    with contextlib.closing(Client(m.front, "fred")) as fred:
        [account] = wait_for(lambda: [key for key, value in fred.session()["accounts"].items() if d.old in value["name"]], "the shared account")
        [folder] = [item["id"] for item in fred.call("Mailbox/get", accountId=account)["list"] if item["name"] == "In"]
        assert folder in fred.call("Mailbox/set", accountId=account, update={folder: {"name": "Post"}})["updated"]
    d.check_delivery(f"{d.old}/Post")


def test_the_folder_stays_shared_and_in_its_domain(m):
    d = Desk(m)
    m.roost("domain", "create", "other.test")
    for name in "user/bob/Desk", "Desk@other.test":
        assert d.address in m.roost("folder", "rename", d.old, name, status=1)
        with admin(m) as c:
            answer = c.cmd(f"RENAME {d.old} {name}")[1]
            assert answer.startswith("NO [CANNOT]") and "alias" in answer
    d.check_delivery(f"{d.old}/In")
    m.alias("delete", d.address)
    m.roost("folder", "rename", d.old, "Desk@other.test")


def test_a_rename_that_fails_changes_no_alias(m):
    d = Desk(m)
    d.check_delivery(f"{d.old}/In")
    m.roost("folder", "create", d.new, "backenda")
    with admin(m) as c:
        must(c, f"SETQUOTA {d.new} (MESSAGE 0)")
        assert c.cmd(f"RENAME {d.old}/In {d.new}/In")[1].startswith("NO [OVERQUOTA]")
        must(c, f"CREATE {d.new}/In")
    d.wait_until_settled()
    d.check_delivery(f"{d.old}/In", f"{d.new}/In")


def test_a_server_cannot_redirect_the_aliases_of_another(m):
    d = Desk(m)
    m.roost("folder", "create", d.new, "backendb")
    with contextlib.closing(Mupdate(m, "backendb")) as other, contextlib.closing(Mupdate(m, "admin")) as no_server:
        for session in other, no_server:
            session.no("XRENAME", f"{d.old}.In", d.new)
        other.ok("XRENAMEDONE", f"{d.old}.In", d.new)
        other.no("XRENAMECANCEL", f"{d.old}.In", "x")
        with d.held_rename(BEFORE_COMMIT, m.front) as c:
            [version] = [version for _, version, value in m.registry.rows("renaming/") if value]
            other.ok("XRENAMEDONE", f"{d.old}.In", f"{d.old}.Post")
            other.ok("XRENAMECANCEL", f"{d.old}.In", version)
            assert d.folders() == [f"{d.old}.In"] and m.registry.all("renaming/")
            m.line.hold(None)
            assert c.until("r")[1].startswith("OK")
    assert d.folders() == [f"{d.old}.Post"]


def test_the_command_changes_the_aliases_for_a_released_directory(m):
    d = Desk(m)
    m.line.is_released = True
    m.line.cut()
    try:
        with admin(m) as c:
            wait_for(lambda: c.cmd(f"RENAME {d.old}/In {d.old}/Post")[1].startswith("OK"), "the master has reconnected")
            assert d.folders() == [f"{d.old}.In"]
            must(c, f"RENAME {d.old}/Post {d.old}/In")
        m.roost("folder", "rename", d.old, d.new)
        d.check_delivery(f"{d.new}/In")
    finally:
        m.line.is_released = False
        m.line.cut()
    wait_for(lambda: m.roost("folder", "create", d.old, "backenda", check=False).returncode == 0, "the master has reconnected")


def kill_master(m, master):
    """A fault returns the member that it leaves stopped."""
    master.kill()
    return master


def kill_directory(m, master):
    m.registry.close()
    m.mupdate.kill()
    m.mupdate.start()


def interrupt_rename(m, word, fault):
    """The client is at the master, so that no frontend repeats the command."""
    d, master = Desk(m), m.wait_master()
    with d.held_rename(word, master):
        stopped = fault(m, master)
        m.line.drop_held(b" XRENAMEDONE " if word == AFTER_COMMIT else None)
    if fault is kill_directory:
        m.registry = registry.connect(m)
    if word == AFTER_COMMIT:
        wait_for(lambda: m.line.holds, "a master reports the outcome")
        with contextlib.closing(Mupdate(m, "backendb")) as other:
            assert "rename of this folder" in other.do("RESERVE", f"{d.old}.In", "backendb!default")[1]
        m.line.hold(None)
    d.wait_until_settled()
    if stopped:
        stopped.start()
    m.wait_master()
    kept, free = ("Post", "In") if word == AFTER_COMMIT else ("In", "Post")
    with admin(m) as c:
        wait_for(lambda: c.cmd(f"CREATE {d.old}/{free}")[1].startswith("OK"), "the other name is free")
    d.check_delivery(f"{d.old}/{kept}", f"{d.old}/{free}")


@pytest.mark.parametrize("fault", [kill_master, kill_directory])
@pytest.mark.parametrize("word", [BEFORE_COMMIT, AFTER_COMMIT], ids=["before", "after"])
def test_a_daemon_dies_during_the_rename(m, word, fault):
    interrupt_rename(m, word, fault)


@pytest.mark.parametrize("word", [BEFORE_COMMIT, AFTER_COMMIT], ids=["before", "after"])
def test_a_frontend_repeats_the_rename_at_the_next_master(m, word):
    d, master = Desk(m), m.wait_master()
    with d.held_rename(word, m.front) as c:
        master.kill()
        m.line.drop_held()
        assert c.until("r")[1].startswith("OK")
        must(c, f"CREATE {d.old}/In")
    d.check_delivery(f"{d.old}/Post", f"{d.old}/In")
    master.start()


@pytest.mark.real_time
def test_daemons_die_with_etcd():
    with contextlib.ExitStack() as stack:
        etcd = Etcd(1).start()
        stack.callback(etcd.stop)
        m = start_cluster(directory_store="etcd", etcd_endpoints=" ".join(etcd.endpoints), etcd_prefix="/renames/")
        stack.callback(m.stop)
        test_a_new_folder_takes_the_old_name(m)
        for word, fault in itertools.product((BEFORE_COMMIT, AFTER_COMMIT), (kill_master, kill_directory)):
            interrupt_rename(m, word, fault)

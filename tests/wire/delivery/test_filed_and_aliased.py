"""A message that reaches one folder both by an alias and by a user's script."""
import itertools

import pytest

import managesieve
from addresses import AliasSite
from mta_queue import Queued, mailbox_of, note
from roost import wait_for

PLACES = ["backenda", "backenda!two", "backendb"]  # fred's partition, another one, and another server
numbers = itertools.count()


def start_cluster():
    users = ["fred", "bob", *(f"{role}-backend{letter}" for role in ("deputy", "boss") for letter in "ab")]
    site = AliasSite(users=users, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"], sieve=True)
    return site.open({"fred": "backenda", "bob": "backendb"})


def run_as_admin(m, *commands):
    c = m.raw(m.front.imap).login("admin")
    for command in commands:
        assert c.cmd(command)[1].startswith("OK"), command
    c.close()


class Desk:
    """A new shared folder, into which fred files everything. Its alias leads to the folder and to fred."""

    def __init__(self, m, place, script=None):
        self.m, self.name = m, f"desk{next(numbers)}"
        self.alias = f"all-{self.name}@example.org"
        run_as_admin(m, f"CREATE {self.name} {place}", f"CREATE {self.name}/log", f"SETACL {self.name} fred lrsip", f"SETACL {self.name}/log anyone p")
        if script:
            managesieve.install(m.front.sieve, "admin", 'require ["fileinto", "copy"];' + script.replace("LOG", f"{self.name}/log"), self.name)
            run_as_admin(m, f'SETMETADATA {self.name} (/shared/vendor/cmu/cyrus-imapd/sieve "{self.name}")')
        m.alias("add", self.alias, "fred", "--folder", self.name)
        self.let_file("fred")

    def let_file(self, user):
        managesieve.install(self.m.front.sieve, user, f'require "fileinto"; fileinto "Shared Folders/{self.name}";')

    def await_filings(self, user="fred"):
        last = Queued(self.m, note(f"last-{next(numbers)}"), [f"{user}@example.org"]).attempt()
        wait_for(lambda: self.m.copies(last.text, self.name), "a later filing")

    def deliver(self, is_filed_first):
        """Returns the message."""
        queued = Queued(self.m, note(f"order-{self.name}"), [self.alias])
        for address in sorted(queued.waiting, key=lambda address: (mailbox_of(address) == "fred") != is_filed_first):
            queued.attempt([address], loses_replies=True).attempt([address])
            self.await_filings()
        assert not queued.waiting and not queued.bounced
        return queued.text


@pytest.mark.parametrize("is_filed_first", [True, False])
@pytest.mark.parametrize("place", PLACES)
def test_the_folder_gets_one_copy(m, place, is_filed_first):
    desk = Desk(m, place)
    message = desk.deliver(is_filed_first)
    assert (m.copies(message, desk.name), m.copies(message, "user/fred")) == (1, 0)
    desk.deliver(is_filed_first)
    assert m.copies(message, desk.name) == 2, "a message that is sent twice arrives twice"


@pytest.mark.parametrize("is_filed_first", [True, False])
@pytest.mark.parametrize("place", PLACES)
def test_the_filing_arrives_although_the_folders_script_discards_the_aliass_copy(m, place, is_filed_first):
    desk = Desk(m, place, "discard;")
    assert m.copies(desk.deliver(is_filed_first), desk.name) == 1


@pytest.mark.parametrize("is_filed_first", [True, False])
@pytest.mark.parametrize("place", PLACES)
def test_the_folders_script_runs_although_the_folder_has_the_filing(m, place, is_filed_first):
    desk = Desk(m, place, 'fileinto :copy "LOG";')
    message = desk.deliver(is_filed_first)
    wait_for(lambda: m.copies(message, f"{desk.name}/log"), "the script's copy")
    assert (m.copies(message, desk.name), m.copies(message, f"{desk.name}/log")) == (1, 1)


@pytest.mark.parametrize("place", PLACES)
def test_users_on_two_servers_file_one_copy(m, place):
    desk = Desk(m, place)
    run_as_admin(m, f"SETACL {desk.name} bob lrsip")
    desk.let_file("bob")
    queued = Queued(m, note(f"both-{desk.name}"), ["fred@example.org", "bob@example.org"]).attempt()
    for user in "fred", "bob":
        desk.await_filings(user)
    assert m.copies(queued.text, desk.name) == 1


@pytest.mark.parametrize("server", ["backenda", "backendb"])
def test_a_users_script_runs_although_a_colleague_has_filed_the_message_into_the_inbox(m, server):
    deputy, boss = f"deputy-{server}", f"boss-{server}"
    m.add_user(deputy, "backenda")
    m.add_user(boss, server)
    run_as_admin(m, f"CREATE user/{boss}/log", f"SETACL user/{boss} {deputy} lrsip")
    managesieve.install(m.front.sieve, deputy, f'require "fileinto"; fileinto "Other Users/{boss}";')
    managesieve.install(m.front.sieve, boss, 'require ["fileinto", "copy"]; fileinto :copy "log";')
    queued = Queued(m, note(f"for-{boss}"), [f"{deputy}@example.org", f"{boss}@example.org"]).attempt([f"{deputy}@example.org"])
    wait_for(lambda: m.copies(queued.text, f"user/{boss}"), "the filing")
    queued.attempt(loses_replies=True).attempt()
    assert [m.copies(queued.text, f"user/{name}") for name in (deputy, boss, f"{boss}/log")] == [0, 1, 1]

"""A user's own folder with the name of the INBOX or of a namespace is listed below "Alt Folders", and can be used there."""
import mailbox

import pytest

from fixtures import each_role  # noqa: F401
from imap_commands import append, messages, must, rows
from jmap import Client
from lmtp_commands import post
from managesieve import install
from roost import Murder, wait_for_level

# As an administrator names them below user/fred, and as Fred sees them.
SHOWN = {"Inbox": "Alt Folders/Inbox", "Inbox/2019": "Alt Folders/Inbox/2019", "INBOX": "Alt Folders/INBOX", "INBOX/Old": "INBOX/Old",
         "Shared Folders": "Alt Folders/Shared Folders", "Other Users/bob": "Alt Folders/Other Users/bob",
         "Alt Folders/Plain": "Alt Folders/Plain", "Alt Folders/Inbox": "Alt Folders/Alt Folders/Inbox"}


def start_cluster():
    m = Murder(["fred", "heir"], loops=1, sieve=True).start()
    m.add_frontend(web=True)
    wait_for_level(m)
    admin = m.at("admin")
    must(admin, "CREATE user/fred")
    for number, name in enumerate(SHOWN):
        must(admin, f'CREATE "user/fred/{name}"')
        append(admin, f'"user/fred/{name}"', f"number {number}")
    return m


@pytest.fixture
def c(m, each_role):  # noqa: F811
    return m.at("fred", each_role)


def test_each_listed_name_opens_its_own_mail(c):
    listed = rows(c.cmd('LIST "" *'))
    assert {name for name, (attributes, _) in listed.items() if r"\Noselect" not in attributes} == {"INBOX", *SHOWN.values()}
    assert r"\Noinferiors" in listed["Alt Folders/INBOX"][0]
    for number, name in enumerate(SHOWN.values()):
        must(c, f'EXAMINE "{name}"')
        assert f"number {number}" in must(c, "FETCH 1 ENVELOPE")[0]


def test_the_names_work_in_other_commands(c):
    box = '"Alt Folders/inbox"'
    for command in f"CREATE {box}", f"SUBSCRIBE {box}", f'SETMETADATA {box} (/private/comment "mine")':
        must(c, command)
    assert set(rows(c.cmd('LIST (SUBSCRIBED) "" *'))) == {"Alt Folders/inbox", *SHOWN.values()}
    assert must(c, f"GETMETADATA {box} /private/comment") == [f'* METADATA {box} (/private/comment "mine")']
    for command in f"UNSUBSCRIBE {box}", f"RENAME {box} Sorted", "DELETE Sorted":
        must(c, command)


def test_notify_uses_them(m, c, request):
    must(c, 'NOTIFY SET (subtree "Alt Folders/Shared Folders" (MessageNew MessageExpunge))')
    append(m.at("admin"), '"user/fred/Shared Folders"', request.node.name)
    assert c.line().startswith('* STATUS "Alt Folders/Shared Folders" (')


def test_sieve_files_into_them(m):
    install(m.frontends[0].sieve, "fred", 'require "fileinto"; fileinto "Alt Folders/Inbox";')
    post(m.frontends[0], "fred")
    assert [messages(m.at("fred"), name) for name in ("INBOX", "Alt Folders/Inbox")] == [0, 2]


def test_jmap_and_an_export_have_them_all(m, tmp_path):
    fred = Client(m.frontends[0], "fred")
    total = sum(messages(m.at("fred"), name) for name in SHOWN.values())
    assert sum(box["totalEmails"] for box in fred.call("Mailbox/get")["list"]) == total
    fred.close()
    m.roost("export", "fred", "--maildir", tmp_path / "out")
    top = mailbox.Maildir(tmp_path / "out")
    assert len(top.list_folders()) >= len(SHOWN) and sum(len(top.get_folder(name)) for name in top.list_folders()) == total
    m.roost("import", "--maildir", tmp_path / "out", "heir", "--state", tmp_path / "state")
    assert rows(m.at("heir").cmd('LIST "" Alt*')) == rows(m.at("fred").cmd('LIST "" Alt*'))

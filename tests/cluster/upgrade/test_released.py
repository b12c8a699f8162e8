"""What released versions have stored (tests/released) is opened by this one: read, verified, written to, rebuilt and restored."""
import json
import os
import re

import pytest

import registry
from local import Lmtp
from released import unpack
from roost import Murder, http, wait_for
from tools import run


@pytest.fixture(params=["stored", "level-4"])
def stored(request):
    """A murder that has not been started, with all of it in its places."""
    m = Murder(users=["bob"], limits={"journal_segment_size": "128K", "journal_checkpoint": "128K", "expunge_delay": str(1 << 32)}, site=False)
    m.why_no_site = "it has the layout of the release that stored its data"
    m.mupdate.write()
    m.first.write()
    os.rmdir(f"{m.dir}/mupdate")
    unpack(request.param, m)
    yield m
    m.stop()


def text(m, name):
    with open(f"{m.dir}/{name}") as f:
        return f.read()


def status(m):
    return json.loads(http(f"127.0.0.1:{m.first.admin}", "/status.json")[1])


def emailids(m):
    c = m.imap("fred", mailbox="INBOX")
    ids = [line.decode() for line in c.fetch("1:*", "(UID EMAILID)")[1]]
    c.logout()
    return ids


def test_stored_data_is_read_and_written_to(stored):
    m, config = stored, stored.first.config
    assert run("dump", "-C", config) == text(m, "dump")
    assert run("mupdate", "export", "-C", m.mupdate.config) == text(m, "export")
    run("verify", "-C", config)
    m.start()
    f = m.add_frontend()
    m.raw(f.imap).login("stored-fred", "secret").close()
    before = text(m, "emailids").splitlines()
    assert emailids(m) == before
    c = Lmtp(f"127.0.0.1:{f.lmtp}")
    assert c.deliver("zoe@example.org", ["fred"], b"Subject: new\r\n\r\nnew\r\n")[0][0] == 250
    c.close()
    assert emailids(m)[:-1] == before
    wait_for(lambda: status(m)["search_index"] == "current" and status(m)["search_texts"] > len(before), "the search index is made")
    c = m.imap("fred", member=f, mailbox="INBOX")
    assert c.fetch(str(len(before)), "(BODY.PEEK[TEXT])")[1][0][1] == b"line\r\n" * 1000
    assert c.store("1", "+FLAGS.SILENT", r"(\Deleted)")[0] == c.expunge()[0] == c.create("New")[0] == "OK"
    c.logout()
    # What was expunged under the released version is had back, and what was expunged since.
    count = len(emailids(m))
    run("undelete", "user.fred", "-C", config)
    assert len(emailids(m)) == count + 2
    m.first.stop()
    run("verify", "-C", config)


def test_the_servers_metadata_is_migrated(stored):
    stored.start()
    r = registry.connect(stored)
    wait_for(lambda: (r.get("site/metadata") or {}).get("migrated"), "the metadata is in the registry")
    assert r.get("metadata//shared/comment")
    assert "the server" in stored.raw().login("fred").cmd('GETMETADATA "" /shared/comment')[0][0]


def test_compacted_partition_without_an_index_is_made_from_its_checkpoint(stored):
    m, config = stored, stored.first.config
    os.unlink(f"{m.dir}/backenda1/mail/index.boot")
    m.start()
    assert status(m)["journal_first"] > 1
    assert re.search(r"store\.checkpoint\.loaded .* lsn=[1-9]", m.first.text()), m.first.tail()
    assert len(emailids(m)) > 0
    dump = run("dump", "-C", config)
    assert dump.split("\n", 2)[2] == text(m, "dump").split("\n", 2)[2]
    m.first.stop()
    run("rebuild", "-C", config)


def test_backup_is_restored(stored):
    m, config = stored, stored.first.config
    run("backup", "--verify", f"{m.dir}/backup")
    os.rename(f"{m.dir}/backenda1", f"{m.dir}/old")
    run("restore", "--from", f"{m.dir}/backup", "--exact", "-C", config)
    assert run("dump", "-C", config) == text(m, "dump")
    if os.path.exists(f"{m.dir}/old/mail/identity"):
        m.mupdate.start()
        wait_for(lambda: "directory.role.started" in m.mupdate.text(), "the mupdate server listens")
        run("replace", "--yes", "-C", config)
        m.mupdate.stop()
    m.start()
    wait_for(lambda: emailids(m) == text(m, "emailids").splitlines(), "it is as it was")

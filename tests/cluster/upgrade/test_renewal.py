"""Mail that the last release has parsed is parsed again once both members are upgraded, and both show the same."""
import subprocess

import pytest

import released
from imap_commands import must
from roost import ROOST, Murder, kill_together, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
MESSAGE = ("To: a@x.org\r\nTo: second@x.org\r\nContent-Type: multipart/mixed; boundary*0=b\r\n\r\n--b\r\n\r\n> quoted\r\nown\r\nwords\r\n"
           "--b\r\nContent-Type: image/png; name=a b.png\r\n\r\npicture\r\n--b--\r\n")
COUNT = 250  # more than one batch, and enough for the search index to be asked


def ask(m, line):
    c = m.raw(wait_for(m.in_sync_master, "both are in sync").imap).login("fred")
    must(c, "EXAMINE INBOX")
    return " ".join(must(c, line))


def renewed(m):
    text = ask(m, "FETCH 1:* (ENVELOPE BODYSTRUCTURE PREVIEW BODY.PEEK[2])")
    return {text.count(word) for word in ('"second"', '"a b.png"', 'PREVIEW "own words"', "picture")}


def test_old_mail_gets_the_new_answers():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, notes_logins=True, limits={"log_level": "info", "lease_ms": 3000}, site=False)
    members = m.members.values()
    for d in members:
        d.executable = released.executable()
    m.start_pair()
    must(m.raw().login("fred"), "APPEND INBOX" + f" {{{len(MESSAGE)}+}}\r\n{MESSAGE}" * COUNT + " {10+}\r\n\r\nplain\r\n.")
    lasting = ask(m, "FETCH 1:* (UID MODSEQ EMAILID BODY.PEEK[])")
    assert renewed(m) == {0}
    kill_together(*members)
    for d in members:
        d.executable = ROOST
        d.start()
    wait_for(lambda: any("backend.structure.renewed" in d.text() for d in members), "all is parsed again")
    assert renewed(m) == {COUNT} and ask(m, "FETCH 1:* (UID MODSEQ EMAILID BODY.PEEK[])") == lasting
    assert f"COUNT {COUNT}" in ask(m, 'SEARCH RETURN (COUNT) BODY "own words"')
    # The other member has it from the journal, and so has an index that is rebuilt.
    for _ in members:
        master = wait_for(m.in_sync_master, "both are in sync")
        assert master.stop() == 0
        wait_for(lambda master=master: f'in_sync={next(d.name for d in members if d is not master)}\n' in
                 m.mupdate.text().rsplit("reign.granted", 1)[1], "the other one is alone")
        subprocess.run([ROOST, "rebuild", "-C", master.config], check=True, capture_output=True)
        master.start()
        assert renewed(m) == {COUNT}
    assert sum(d.text().count(f"changed={COUNT}") for d in members) == 1
    m.stop()

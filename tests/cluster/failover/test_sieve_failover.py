"""Filtered delivery across servers and masters."""
import contextlib
import re

import pytest

import mta
from local import Lmtp
from managesieve import install
from partitioned import status
from roost import Murder, wait_for


@pytest.fixture(name="m", scope="module")
def start(request):
    smtp = mta.Smtp()
    m = Murder(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, sieve=True, rules=getattr(request, "param", None),
               limits={"smtp_backend": "host", "smtp_host": smtp.address}).start()
    m.front, m.smtp = m.add_frontend(), smtp
    with contextlib.closing(m.raw(m.front.imap).login("admin")) as c:
        for command in "CREATE user/fred backenda", "CREATE user/bob backenda", "CREATE user/bob/Far backendb", "SETACL user/bob/Far anyone p":
            assert c.cmd(command)[1].startswith("OK")
    yield m
    m.stop()
    smtp.close()


def deliver(m, to, body="text"):
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as c:
        return [code for code, _ in c.deliver("ann@example.org", to, f"Message-ID: <1@example.org>\r\n\r\n{body}\r\n".encode())]


def count(m, mailbox):
    with contextlib.closing(m.raw(m.front.imap).login("bob")) as c:
        return int(re.search(r"MESSAGES (\d+)", c.cmd(f"STATUS {mailbox} (MESSAGES)")[0][0])[1])


@pytest.mark.parametrize("m", [{"spam_to_junk": None}], indirect=True, ids=["unfiltered"])
def test_without_a_script_the_folders_server_answers(m):
    assert deliver(m, ["bob+Far"]) == [250] and deliver(m, ["bob+Far", "bob"]) == [250, 250]
    assert (count(m, "Far"), count(m, "INBOX")) == (2, 1)
    with contextlib.closing(m.raw(m.front.imap).login("admin")) as c:
        assert c.cmd("SETQUOTA user/bob/Far (MESSAGE 0)")[1].startswith("OK")
    assert deliver(m, ["bob", "bob+Far"]) == [250, 452]


def test_a_redirect_is_remembered_by_the_next_master(m):
    install(m.front.sieve, "fred", 'redirect "home@example.net";')
    master = wait_for(m.in_sync_master, "both are in sync")
    assert deliver(m, ["fred"]) == [250]
    wait_for(lambda: m.smtp.mails() and status(master).get("outbox_jobs") == 0, "it is sent")
    assert master.stop() == 0
    [other] = [d for name, d in m.members.items() if name.startswith("backenda") and d is not master]
    assert deliver(m, ["fred"]) == deliver(m, ["fred"], "other") == [250]
    wait_for(lambda: "sieve.redirect.suppressed" in other.text(), "the repetition is recognized")
    wait_for(lambda: any(b"other" in mail.text for mail in m.smtp.mails()), "the other message is sent")

"""What RCPT finds out: that a mailbox is full, and which folder a misspelled detail means."""
import re
import smtplib

import pytest

from imap_commands import ok
from roost import Murder, wait_for

MESSAGE = b"Subject: x\r\n\r\nx\r\n"
KEYS = {"lmtp_fuzzy_mailbox_match": "yes"}


@pytest.fixture(scope="module")
def site():
    m = Murder(users=["fred", "full", "sieved"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=KEYS, sieve=True).start()
    m.admin = m.raw(m.add_frontend(KEYS).imap).login("admin")
    for box in ("user/fred", "user/full", "user/sieved", "user/fred/My Work", "user/fred/my-work", "user/fred/my-work/To Do", "user/fred/Closed", "Big News"):
        ok(m.admin.cmd(f'CREATE "{box}" backenda'))
        if box.lower() != box and "Closed" not in box or "my-" in box:
            ok(m.admin.cmd(f'SETACL "{box}" anyone p'))
    for line in ("CREATE user/fred/Far backendb", "SETACL user/fred/Far anyone p"):
        ok(m.admin.cmd(line))
    for user in ("full", "sieved"):
        ok(m.admin.cmd(f"APPEND user/{user} {{2000+}}\r\n" + "x" * 2000))
        ok(m.admin.cmd(f"SETQUOTA user/{user} (STORAGE 1)"))
    ok(m.admin.cmd('XADDSCRIPT user/sieved "s" "discard;" ACTIVE'))
    yield m
    m.stop()


@pytest.fixture(params=["backend", "frontend"])
def lmtp(site, request):
    with smtplib.LMTP("127.0.0.1", (site.first if request.param == "backend" else site.frontends[0]).lmtp) as c:
        c.ehlo()
        yield c


def count(site, box):
    return int(re.search(r"MESSAGES (\d+)", ok(site.admin.cmd(f'STATUS "{box}" (MESSAGES)'))[0])[1])


def test_rcpt_refuses_a_full_mailbox(site, lmtp):
    before = count(site, "user/fred")
    lmtp.mail("a@example.org")
    code, text = lmtp.rcpt("full")
    assert code == 452 and text.startswith(b"4.2.2")
    assert lmtp.rcpt("fred")[0] == lmtp.data(MESSAGE)[0] == 250
    assert (count(site, "user/fred"), count(site, "user/full")) == (before + 1, 1)
    lmtp.mail("a@example.org")
    assert lmtp.rcpt("sieved")[0] == lmtp.rcpt("full", ["IGNOREQUOTA"])[0] == 250


def test_a_pipelined_delivery_is_refused_after_the_message(site):
    with smtplib.LMTP("127.0.0.1", site.frontends[0].lmtp) as c:
        c.ehlo()
        c.send(b"MAIL FROM:<>\r\nRCPT TO:<full>\r\nRCPT TO:<sieved>\r\nDATA\r\n")
        assert [c.getreply()[0] for _ in range(4)] == [250, 250, 250, 354]
        c.send(MESSAGE + b".\r\n")
        assert [c.getreply()[0] for _ in range(2)] == [452, 250]


def test_the_closest_folder_gets_the_mail(site, lmtp):
    for address, box in (("fred+my-work", "user/fred/my-work"), ("fred+MY_WORK", "user/fred/My Work"), ("fred+MY_WORK/to-do/x", "user/fred/my-work/To Do"),
                         ("fred+my-work/other", "user/fred/my-work"), ("fred+mywork", "user/fred"), ("fred+closed", "user/fred"), ("+big_news/x", "Big News")):
        before = count(site, box)
        lmtp.sendmail("a@example.org", [address], MESSAGE)
        assert count(site, box) == before + 1, address
    lmtp.mail("a@example.org")
    assert lmtp.rcpt("+USER/fred/my-work")[0] == lmtp.rcpt("+big")[0] == 550


def test_the_closest_folder_may_be_on_another_server(site):
    with smtplib.LMTP("127.0.0.1", site.frontends[0].lmtp) as c:
        c.sendmail("a@example.org", ["fred+fAR/away"], MESSAGE)
    assert wait_for(lambda: count(site, "user/fred/Far"), "the outbox has filed it") == 1


def test_addresses_and_scripts_reach_folders_with_wildcards_in_their_names(site):
    script = 'require ["fileinto", "mailbox"]; fileinto :create "* 5%";'
    for line in ("CREATE user/odd backenda", 'CREATE "user/odd/9%"', 'SETACL "user/odd/9%" anyone p'):
        ok(site.admin.cmd(line))
    with smtplib.LMTP("127.0.0.1", site.frontends[0].lmtp) as c:
        c.sendmail("a@example.org", ["odd+9%"], MESSAGE)
        ok(site.admin.cmd(f'XADDSCRIPT user/odd "s" {{{len(script)}+}}\r\n{script} ACTIVE'))
        c.sendmail("a@example.org", ["odd"], MESSAGE)
    assert count(site, "user/odd/9%") == count(site, "user/odd/* 5%") == 1

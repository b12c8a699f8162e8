"""The directory carries out a master's command, but its answer never arrives."""
import contextlib

import pytest

from imap_commands import must
from local import Lmtp
from recovering import Site
from relay import Relay
from roost import wait_for


class AnswerHolder(Relay):
    """Holds the answers that follow the activation of MAILBOX."""

    mailbox = None

    def passed(self, data):
        if self.mailbox and b"ACTIVATE" in data and self.mailbox in data:
            self.mailbox = None
            self.hold(b" OK ")
        return data


@pytest.mark.parametrize("name, mailbox, recipient", [("user/bob", "user.bob", "bob"), ("user/ann/Work/New", "user.ann.Work.New", "ann+Work/New")])
def test_a_new_mailbox_keeps_the_mail_that_arrived_before_the_answer_was_lost(name, mailbox, recipient):
    s = Site(["ann", "bob"])
    with contextlib.closing(AnswerHolder(s.m.mupdate_port)) as relay:
        s.a.values["mupdate_port"] = relay.port
        try:
            s.start()
            s.create("ann")
            for command in "CREATE Work", "SETACL Work anyone p":
                must(s.at("ann"), command)
            relay.mailbox, creator = mailbox.encode(), s.at("admin", s.a)
            creator.send(f"a CREATE {name}\r\n")
            wait_for(lambda: relay.holds, "the directory has answered")
            with contextlib.closing(Lmtp(f"127.0.0.1:{s.front.lmtp}")) as lmtp:
                assert lmtp.deliver("sender@example.org", [recipient], b"Subject: early\r\n\r\n")[0][0] == 250
            reports = s.m.mupdate.text().count("directory.server.told")
            relay.cut()
            relay.hold(None)
            assert creator.until("a")[1].startswith("NO [UNAVAILABLE]")
            wait_for(lambda: s.m.mupdate.text().count("directory.server.told") > reports, "the server has reported again")
            assert "MESSAGES 1" in must(s.at("admin"), f"STATUS {name} (MESSAGES)")[0]
            assert "directory.account.missing" not in s.m.mupdate.text()
        finally:
            s.m.stop()

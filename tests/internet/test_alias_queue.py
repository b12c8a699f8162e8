"""Each mailbox of an alias as a recipient of its own in Postfix's queue."""
import collections
import contextlib
import imaplib
import json
import re
import smtplib

import pytest

from alias_model import AliasModel
from internet import OUTSIDE, message, new_subject
from mta_queue import mailbox_of
from roost import SEED, wait_for


class PostfixSite:
    """The site of alias_model.py. Postfix tries again whenever it is asked to, so the five days need no clock."""

    def __init__(self, site, prefix):
        self.site, self.prefix, self.subjects = site, prefix, []
        self.password = site.sh("cat /etc/roost/setup/passwords/admin")

    def roost(self, *words):
        return self.site.sh("roost " + " ".join(words))

    def admin(self):
        return self.site.imap("admin", self.password)

    def send(self, subject, recipients):
        self.subjects.append(subject)
        with self.site.smtp(source=OUTSIDE, helo=self.site.provider.mx) as smtp:
            refused = smtp.sendmail("pat@example.net", recipients, self.site.provider.signed(message("pat@example.net", recipients[0], subject)))
        assert all(code == 452 for code, _ in refused.values()), refused
        return [address for address in recipients if address not in refused]

    def pass_time(self, random):
        """A frontend that dies loses its replies."""
        victim = random.choice(["", "", "roost-backend*", "roost-frontend"])
        self.site.sh("postqueue -f" + f"; systemctl kill -s KILL '{victim}'" * bool(victim))
        wait_for(self.serves, "the site serves", 120)

    def serves(self):
        with contextlib.suppress(OSError, imaplib.IMAP4.error), self.admin() as admin:
            return admin.select("user/fred")[0] == "OK"

    def waiting(self):
        """The model's recipients, and the bounces."""
        return [(queued["queue_name"], mailbox_of(to["address"])) for queued in self.queue() for to in queued["recipients"]]

    def queue(self):
        lines = self.site.sh("postqueue -j").splitlines()
        return [json.loads(line) for line in lines if self.prefix in line or '"address": "pat@example.net"' in line]

    def drain(self, stuck):
        def is_drained():
            if set(self.waiting()) <= {("deferred", stuck)} and not self.has_jobs() and set(self.waiting()) <= {("deferred", stuck)}:
                return True
            self.site.sh("postqueue -f" if any(name != stuck for _, name in self.waiting()) else "true")
        wait_for(is_drained, "all other mail is delivered", 300, pause=2)

    def has_jobs(self):
        events = [event for subject in self.subjects for event in json.loads(self.roost("trace", "--json", f"{subject}@example.net"))["events"]]
        jobs = {kind: {event["job"] for event in events if event["event"] == f"mail.message.{kind}"} for kind in ("queued", "redirected")}
        return jobs["queued"] - jobs["redirected"]

    def expire(self):
        self.site.sh("".join(f"postsuper -e {queued['queue_id']}; " for queued in self.queue()) + "postqueue -f")
        wait_for(lambda: not self.waiting(), "the bounces have left", 120)
        return {subject: bounced(self.site, subject) for subject in self.subjects}


def bounced(site, subject):
    texts = [mail.text.decode() for mail in site.provider.mails(subject)]
    return {mailbox_of(address) for text in texts for address in re.findall(r"Final-Recipient: rfc822;\s+(\S+)", text)}


@pytest.mark.slow
def test_each_mailbox_has_each_of_its_messages_once(site):
    model = AliasModel(PostfixSite(site, f"m{SEED}"), SEED, prefix=f"m{SEED}")
    for user in model.users:
        site.add_user(user)
    model.run()


def test_a_full_mailbox_waits_and_bounces_alone(site):
    ann, dan, team = (new_subject().replace("note", word) for word in ("ann", "dan", "team"))
    for user in ann, dan:
        site.add_user(user)
    site.stored(dan, site.deliver(f"{dan}@example.org", body="A long line.\r\n" * 200))
    site.sh(f"roost quota set {dan} 1K; roost alias add {team}@example.org {ann} {dan}")
    site.put_script(ann, f'require ["envelope", "fileinto", "mailbox", "variables"]; if envelope :matches "to" "{team}+*@example.org" {{ fileinto :create "${{1}}s"; }}')
    subject = site.deliver(f"{team}+Offer@example.org")
    assert site.stored(ann, subject)[0] == "Offers"
    [queued] = wait_for(lambda: json.loads(site.sh(f"roost queue list --to {team}+Offer@example.org --state deferred --json"))["messages"], "it is deferred")
    assert [queued["id"] in site.sh(f"roost queue list --to {to}") for to in (f"{dan}@example.org", f"{dan}@example.com", f"{ann}@example.org")] == [True, False, False]
    assert "only one of the alias's mailboxes" in queued["recipients"][0]["reason"]
    [address] = [to["address"] for to in queued["recipients"]]
    wait_for(lambda: f"deferred it for {team}+Offer@example.org ({dan})" in site.sh(f"roost trace {subject}@example.net"), "the trace names him")

    with site.smtp() as smtp, pytest.raises(smtplib.SMTPRecipientsRefused, match="550"):
        smtp.sendmail("", address, message("pat@example.net", address, new_subject()))
    site.sh(f"postsuper -e {queued['id']}; postqueue -i {queued['id']}")
    assert wait_for(lambda: bounced(site, subject), "the bounce", 60) == {dan}
    assert collections.Counter(map(len, site.folders(ann, subject).values())) == {1: 1}


@pytest.mark.parametrize("sender, text", [('"a\x01\tb"@example.net', b"\r\n\0"), ("pat@example.net", b"no header\r\n\xff\r\r\n"),
                                          ("pat@example.net", b"To: " + b"a@b,\r\n " * 12000 + b"c@d\r\n\r\n" + b"x" * 100000)], ids=["controls", "no_header", "long"])
def test_what_port_25_accepts_is_stored(site, sender, text):
    subject = new_subject()
    with site.smtp(source=OUTSIDE, helo=site.provider.mx) as smtp:
        smtp.send(f"MAIL FROM:<{sender}>\r\n")
        assert smtp.getreply()[0] == smtp.rcpt("fred@example.org")[0] == 250
        header = message("pat@example.net", "fred@example.org", subject).partition(b"\r\n\r\n")[0]
        assert smtp.data(header + b"\r\n" + text + b"\r\n")[0] == 250
    site.stored("fred", subject)

"""Helpers for tests that send mail by JMAP."""
import email
import email.policy

from jmap import message
from roost import wait_for


def parse(text):
    return email.message_from_bytes(text, policy=email.policy.default)


def envelope(sender, *recipients, **parameters):
    return {"mailFrom": {"email": sender, "parameters": parameters or None}, "rcptTo": [{"email": r, "parameters": None} for r in recipients]}


class Sender:
    """A user with their main .identity and its .address. .to is an outside address to which nobody else sends."""

    def __init__(self, cluster, user):
        self.cluster, self.user, self.to = cluster, user, f"to-{user.name}@example.net"
        main = user.call("Identity/get")["list"][0]
        self.identity, self.address = main["id"], main["email"]

    def draft(self, **fields):
        return self.user.append(message(**{"From": self.address, "To": self.to, **fields}), flags="\\Draft")

    def new(self, email_id=None, hold=None, **more):
        """The properties of a new EmailSubmission, which is held for HOLD seconds."""
        held = {} if hold is None else {"envelope": envelope(self.address, self.to, HOLDFOR=str(hold))}
        return {"identityId": self.identity, "emailId": email_id or self.draft(), **held, **more}

    def submit(self, *arguments, **more):
        result = self.user.call("EmailSubmission/set", create={"k": self.new(*arguments, **more)})
        assert result["created"], result
        return result["created"]["k"]["id"]

    def refusal(self, *arguments, **more):
        return self.user.call("EmailSubmission/set", create={"k": self.new(*arguments, **more)})["notCreated"]["k"]

    def get(self, submission):
        return self.user.call("EmailSubmission/get", ids=[submission])["list"][0]

    def cancel(self, submission):
        """The type of the SetError, or None."""
        result = self.user.call("EmailSubmission/set", update={submission: {"undoStatus": "canceled"}})
        return None if result["updated"] else result["notUpdated"][submission]["type"]

    def wait_until_final(self, submission):
        return wait_for(lambda: (found := self.get(submission))["undoStatus"] == "final" and found, "the submission is final")

    def sent(self):
        return [mail for mail in self.cluster.mta.mails() if self.to in mail.recipients]

    def wait_for_mail(self, count=1):
        return wait_for(lambda: len(self.sent()) >= count and self.sent(), "the MTA has the mail")

    def notices(self):
        self.user.imap("EXAMINE INBOX")
        ids = [line.partition("EMAILID (")[2].partition(")")[0] for line in self.user.imap("FETCH 1:* (EMAILID ENVELOPE)") if "not delivered" in line]
        return [parse(self.user.download("B" + found)) for found in ids]

"""Short forms for the tests that change emails by JMAP. USER is a jmap.Client."""
import re

from roost import wait_for


def folders(user, *names):
    """The ids of these mailboxes, which are created except for the INBOX."""
    for name in names:
        if name != "INBOX":
            user.imap(f"CREATE {name}")
    return [user.mailbox_id(name) for name in names]


def flags_in(user, mailbox):
    """The set of flags of each message, by IMAP."""
    if "* 0 EXISTS" in user.imap(f"EXAMINE {mailbox}"):
        return []
    return [set(found.split()) - {"\\Recent"} for found in re.findall(r"FETCH \(.*?FLAGS \((.*?)\)", "\n".join(user.imap("FETCH 1:* FLAGS")))]


def share(owner, user, **rights):
    """Give USER these rights in mailboxes of OWNER, and return the id of that account."""
    for mailbox, letters in rights.items():
        owner.imap(f"SETACL {mailbox} {user.name} {letters}")
    wait_for(lambda: owner.account in user.session()["accounts"], "the account is shared")
    return owner.account


def get_email(user, email, *properties, account=None, **arguments):
    found, = user.call("Email/get", accountId=account or user.account, ids=[email], properties=properties, **arguments)["list"]
    return {name: found[name] for name in properties}


def refusal(error):
    """The invalid properties of a SetError, or else its type."""
    assert error["description"]
    return " ".join(error.get("properties") or [error["type"]])


def update_email(user, email, patch, account=None):
    """None if the update has exactly the requested effect, and otherwise its refusal()."""
    r = user.call("Email/set", accountId=account or user.account, update={email: patch})
    return refusal(r["notUpdated"][email]) if r["notUpdated"] else r["updated"][email]

"""The cluster of tests/released/level-5.tar.xz and level-6.tar.xz, shared by the script that wrote them and the tests that open them."""
import re

from managesieve import ManageSieve
from roost import PASSWORD, Daemon, Murder, Raw

USERS = ["fred", "bob", "eve"]  # fred has stayed, bob was moved to backendb, and eve to the partition "fast"


def cluster():
    """The cluster, not started."""
    m = Murder(users=[*USERS, "reader"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["fast"], sieve=True,
               limits={"compression_level": 3, "journal_segment_size": "128K", "journal_checkpoint": "128K", "expunge_delay": 1 << 32}, site=False)
    m.why_no_site = "it has the layout of the release that stored its data"
    return m


def tools(m):
    """A configuration for the commands of an administrator."""
    daemon = Daemon(m.dir, "tools", "tools", {"mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port, "mupdate_authname": "admin",
                                              "mupdate_password": PASSWORD, "users_file": m.users})
    daemon.write()
    return daemon


def seen_by(frontend, user, password=PASSWORD):
    client = Raw(frontend.imap).login(user, password)

    def ask(command):
        lines, done = client.cmd(command)
        assert done.startswith("OK"), (command, done)
        return [re.sub(r" \\Recent|\\Recent ?", "", line) for line in lines if not line.startswith("* CAPABILITY ")]
    seen = ask('LIST "" * RETURN (SUBSCRIBED SPECIAL-USE)')
    for name in [line.split('"/" ')[1] for line in seen if "\\NonExistent" not in line and "\\Noselect" not in line]:
        seen += ask(f"STATUS {name} (UIDVALIDITY UIDNEXT UNSEEN MAILBOXID)") + ask(f"MYRIGHTS {name}")
        seen += ask(f"GETMETADATA {name} /private/comment")
        ask(f"EXAMINE {name}")
        seen += ask("UID FETCH 1:* (FLAGS INTERNALDATE EMAILID BODY.PEEK[])")
    seen += ask("GETQUOTAROOT INBOX")
    client.close()
    sieve = ManageSieve(frontend.sieve, user, password)
    for line in sieve.names():
        seen += [line, sieve.get(line.split('"')[1])]
    sieve.close()
    return seen


def with_shared_folders_subscribed(lines):
    """LINES of a release, as they must be now. Each shared folder of the samples is granted to its reader or their group."""
    return [re.sub(r'^(\* LIST \(\\HasNoChildren)(\) "/" "Other Users/)', r"\1 \\Subscribed\2", line) for line in lines]


def seen_by_users(frontend):
    """Everything that each user can read by IMAP and ManageSieve, as lines."""
    return {user: seen_by(frontend, user) for user in [*USERS, "reader"]}

"""Commands that are sent while daemons are being killed."""
import re
import socket

from roost import Raw, wait_for

# For a request that is possible, none of these causes of a refusal can be true.
FALSE_CAUSES = re.compile(r"too old|earlier release|no such|does not exist|already exists|is not a user|there is no (user|alias|group|domain|folder|server)"
                          r"|has no server|permission denied|not allowed|wrong password|authentication failed", re.I)


def retried(ask):
    """What ASK returns, once it finds all daemons. A refusal that names a false cause is not retried."""
    box = []

    def attempt():
        try:
            box[:] = [ask()]
        except AssertionError as error:
            if FALSE_CAUSES.search(str(error)):
                raise
            return False
        return True
    wait_for(attempt, "the daemons answer", 60)
    return box[0]


def command(m, line, answers):
    try:
        c = Raw(m.frontends[0].imap).login("admin")
        answers.append(c.cmd(line)[1])
    except (OSError, EOFError, AssertionError, socket.timeout):
        answers.append("")

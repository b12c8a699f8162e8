"""Commands that are sent while daemons are being killed."""
import socket

from roost import Raw, wait_for


def retried(ask):
    """What ASK returns, once it finds all daemons."""
    box = []

    def attempt():
        try:
            box[:] = [ask()]
        except AssertionError:  # a server is not known yet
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

"""Deliveries to a local cluster while a part of it is down."""

MESSAGE = b"From: a@example.org\r\nSubject: x\r\n\r\nbody\r\n"


def deliver(m, user, timeout=60):
    c = m.lmtp(timeout=timeout)
    code, text = c.deliver("s@example.org", [user], MESSAGE)[0]
    c.close()
    return code, text


def server_of(m, user):
    return m.roost("mailbox", "find", "user." + user, "--murder", m.dir).stdout.split("\t")[1].split("!")[0]

"""Deliveries to a local cluster while a part of it is down."""
from roost import wait_for

MESSAGE = b"From: a@example.org\r\nSubject: x\r\n\r\nbody\r\n"


def deliver(m, user, timeout=60):
    c = m.lmtp(timeout=timeout)
    code, text = c.deliver("s@example.org", [user], MESSAGE)[0]
    c.close()
    return code, text


def assert_no_takeover(page, seconds):
    """The member whose status PAGE returns has lost its master, and stays a replica for SECONDS after it has noticed that."""
    def is_over():
        now = page()
        assert now["role"] == "replica"
        return now["uptime_s"] >= end
    end = wait_for(lambda: (now := page()) and "term" in now["unmet"] and now, "it has noticed the loss")["uptime_s"] + seconds
    wait_for(is_over, "it has had time to take over")


def server_of(m, user):
    return m.roost("mailbox", "find", "user." + user, "--murder", m.dir).stdout.split("\t")[1].split("!")[0]

"""Send a JMAP call straight to a master, and again under the same operation id, as a frontend does after a failover."""
import json
import os
import time

from jmap import USING
from roost import Raw


def send_twice(member, user, account, method, arguments, using=USING):
    """The arguments of the first response of each attempt. ACCOUNT is the id of USER's own account."""
    head = {"user": user, "userId": account, "peer": "", "accountId": account, "root": f"user.{user}", "method": method, "using": using,
            "arguments": {"accountId": account, **arguments}, "time": int(time.time()), "number": 1, "lane": os.urandom(16).hex()}
    link = Raw(member.imap).login("frontend")
    results = []
    for attempt in range(2):
        text = json.dumps({**head, "attempt": attempt})
        lines, done = link.cmd(f"XJMAP CALL {{{len(text)}+}}\r\n{text} ~{{0+}}\r\n")
        lines = [line for line in lines if not line.startswith("* OK [INPROGRESS")]
        assert done.startswith("OK") and method in lines[0], (lines, done)
        results.append(json.loads(lines[1]))
    link.close()
    return results

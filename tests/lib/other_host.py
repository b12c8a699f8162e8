"""Lets daemons believe that they run on another host, and sends them many large messages."""
import concurrent.futures
import contextlib
import subprocess
from pathlib import Path

from local import Lmtp
from roost import ROOT
from schedule import preload


def host_environment(directory, memory_mb=16384, page_size=None):
    """The variables for daemons that may read DIRECTORY."""
    library, meminfo = Path(directory, "other_host.so"), Path(directory, "meminfo")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, f"{ROOT}/tests/lib/other_host.c", "-ldl"], check=True)
    meminfo.write_text(f"MemTotal: {memory_mb << 10} kB\n")
    return {"LD_PRELOAD": preload(library), "HOST_MEMINFO": str(meminfo), **({"HOST_PAGE_SIZE": str(page_size)} if page_size else {})}


def begin_message(daemon, user):
    """An LMTP connection that awaits the message's text."""
    c = Lmtp(f"127.0.0.1:{daemon.lmtp}", timeout=180)
    for line, code in ("MAIL FROM:<ann@example.org>", 2), (f"RCPT TO:<{user}>", 2), ("DATA", 3):
        c.say(line)
        c.expect(code)
    return c


def deliver_together(daemon, user, count, body):
    """Sends COUNT messages with BODY concurrently, and returns the codes of the replies."""
    def send(number, c):
        with contextlib.closing(c):
            for part in b"Subject: %d\r\n\r\n" % number, body, b".\r\n":
                c.s.sendall(part)
            return c.reply()[0]
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(send, range(count), [begin_message(daemon, user) for _ in range(count)]))

"""What tests of several partitions ask of a murder."""
import re

from mupdate import Mupdate
from operation import literal


def said(c, command):
    """All of the answer, which is OK."""
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command[:200], end)
    return "\n".join([*lines, end])


def locations(m, root):
    """Of the internal name ROOT and all below it, as the directory has them."""
    c = Mupdate(m, "admin")
    text = said(c, "LIST").replace('"', "")
    c.close()
    return {location for name, location in re.findall(r"(?:MAILBOX|RESERVE) (\S+) (\S+)", text) if (name + ".").startswith(root + ".")}


def status(c, box, item="MESSAGES"):
    return int(re.search(rf"\({item} (\d+)", said(c, f"STATUS {box} ({item})"))[1])


def mail(number, size=0):
    return f"Subject: mail-{number}-end\r\n\r\ntext\r\n" + ("x" * 98 + "\r\n") * (size // 100)


def fill(c, box, count, size=0):
    for number in range(count):
        said(c, f"APPEND {box} {literal(mail(number, size))}")


def numbers(c, box):
    """Those of mail() in BOX, which is selected afterwards."""
    said(c, f"SELECT {box}")
    return [int(n) for n in re.findall(r"mail-(\d+)-end", said(c, "UID FETCH 1:* BODY.PEEK[HEADER]"))]


def hear(c, text):
    """The lines up to the one with TEXT."""
    lines = [c.line()]
    while text not in lines[-1]:
        assert lines[-1] and "BYE" not in lines[-1], lines
        lines.append(c.line())
    return "\n".join(lines)


SMALL_BATCHES = {"max_inflight": "1M", "maxmessagesize": "512K", "imap_max_append": "512K"}
BATCH = 270_000  # with these limits a message of this size is a batch of its own

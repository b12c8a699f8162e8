"""APPENDs that are sent without waiting. Each has its number in its tag and its subject."""
import re
import threading


def append(i, box, size=30):
    return f"a{i} APPEND {box} {{{size}+}}\r\n" + f"Subject: {i}\r\n\r\n".ljust(size, "x") + "\r\n"


def appends(box, count, size=30):
    return "".join(append(i, box, size) for i in range(count))


def send_aside(c, text):
    threading.Thread(target=c.send, args=(text,), daemon=True).start()


def answers(c, count):
    """They must come in order."""
    found = [c.until(f"a{i}") for i in range(count)]
    assert all(line.startswith(("* ", "+ ")) for lines, _ in found for line in lines), found
    return [done for _, done in found]


def uids(found):
    return [int(re.match(r"OK \[APPENDUID \d+ (\d+)", done)[1]) for done in found]


def subjects(c, box):
    assert c.cmd(f"EXAMINE {box}")[1].startswith("OK")
    return [int(line[9:]) for line in c.cmd("UID FETCH 1:* BODY[HEADER]")[0] if line.startswith("Subject: ")]

"""Read the responses of GETMETADATA."""
import re

from imap_commands import ok

TOKEN = re.compile(r'\s*(?:"((?:[^"\\]|\\.)*)"|~?\{(\d+)\}\r\n|(NIL)(?=[ )])|([()])|([^\s()"]+))')


def entries(answer):
    """Mailbox to entry to value of all METADATA responses; None is NIL."""
    text, found = "\r\n".join(ok(answer)) + "\r\n", {}
    for m in re.finditer(r"\* METADATA ", text):
        at, words = m.end(), []
        while True:
            t = TOKEN.match(text, at)
            at = t.end()
            if t.group(2) is not None:
                words.append(text[at:at + int(t.group(2))])
                at += int(t.group(2))
            elif t.group(1) is not None:
                words.append(re.sub(r"\\(.)", r"\1", t.group(1)))
            elif t.group(3):
                words.append(None)
            elif t.group(4) == ")":
                break
            elif not t.group(4):
                words.append(t.group(5))
        mine = found.setdefault(words[0], {})
        for name, value in zip(words[1::2], words[2::2]):
            assert name not in mine, f"{name} is told twice"
            mine[name] = value
    return found


def get(c, mailbox, *names, options=""):
    answer = c.cmd(f"GETMETADATA {options}{mailbox} ({' '.join(names)})")
    return entries(answer).get(mailbox.strip('"'), {})

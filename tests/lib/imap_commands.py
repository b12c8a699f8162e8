"""IMAP commands on a `Raw` connection, with their results checked or parsed."""
import re

SHARED = '"Shared Folders/team"'  # of the fixture `team`, as fred has it


def no(done, *words):
    assert done.startswith(("NO ", "BAD ")), done
    for w in words:
        assert w.lower() in done.lower(), (w, done)
    return done


def ok(answer):
    lines, done = answer
    assert done.startswith("OK"), done
    return lines


def must(c, command):
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return lines


def refused(c, command):
    end = c.cmd(command)[1]
    assert end.startswith("NO"), (command, end)
    return end


def messages(c, mailbox="INBOX"):
    return int(re.search(r"MESSAGES (\d+)", ok(c.cmd(f'STATUS "{mailbox}" (MESSAGES)'))[0]).group(1))


def fill(c, mailbox="Box", count=8):
    """COUNT messages, the odd ones flagged, UIDs from 1."""
    c.cmd("DELETE " + mailbox)
    ok(c.cmd("CREATE " + mailbox))
    for i in range(1, count + 1):
        text = f"Subject: number {i}\r\nFrom: {'john' if i in (2, 5) else 'mary'}@example.org\r\n\r\nbody {i}\r\n"
        flags = r"(\Flagged) " if i % 2 else ""
        ok(c.cmd(f"APPEND {mailbox} {flags}{{{len(text)}+}}\r\n{text}"))
    ok(c.cmd("SELECT " + mailbox))


def esearch(answer):
    """What stands behind the tag in the one ESEARCH response."""
    lines = [x for x in ok(answer) if x.startswith("* ESEARCH")]
    assert len(lines) == 1, answer
    m = re.match(r'\* ESEARCH \(TAG "x\d+"\)(.*)', lines[0])
    assert m, lines
    return m.group(1).strip()


def rows(answer):
    """Name to (attributes, what stands behind the name)."""
    found = {}
    for line in ok(answer):
        m = re.match(r'\* LIST \(([^)]*)\) "/" ("[^"]*"|\S+)(.*)', line)
        if m:
            assert m.group(2) not in found, f"{m.group(2)} is told twice"
            found[m.group(2).strip('"')] = (set(m.group(1).split()), m.group(3).strip())
    return found


def fetch(c, item, number=1, uid=False):
    """The octets of one item's literal or quoted string, or what stands behind its name."""
    c.tags += 1
    tag = f"f{c.tags}"
    c.send(f"{tag} {'UID ' if uid else ''}FETCH {number} {item}\r\n")
    out = b""
    while True:
        line = c.f.readline()
        if line.startswith(tag.encode() + b" "):
            assert b" OK" in line, line
            return out
        m = re.search(rb"\{(\d+)\}\r\n$", line)
        if m:
            out += c.f.read(int(m.group(1)))
        else:
            q = re.search(rb'(?:BODY\[.*?\](?:<\d+>)?|RFC822(?:\.TEXT|\.HEADER)?) "(.*)"', line)
            out += q.group(1) if q else b""


def acl_of(c, mailbox):
    words = ok(c.cmd(f"GETACL {mailbox}"))[0].replace('"', "").split()[3:]
    return dict(zip(words[::2], words[1::2]))


def literal(text, sync=False):
    text = text.encode() if isinstance(text, str) else text
    return b"{%d%s}\r\n%s" % (len(text), b"" if sync else b"+", text)


def subjects(c):
    ok(c.cmd("NOOP"))
    lines = ok(c.cmd("UID FETCH 1:* (ENVELOPE)"))
    return [re.search(r'ENVELOPE \((?:NIL|"[^"]*") (?:NIL|"([^"]*)")', x).group(1) for x in lines if "ENVELOPE" in x]


def code(lines, name):
    found = [m.group(1) for x in lines for m in [re.search(rf"\[{name} ([^\]]*)\]", x)] if m]
    assert found, (name, lines)
    return found[-1]


def modseqs(c, numbers="1:*"):
    """UID to modseq."""
    rows = [re.search(r"UID (\d+) MODSEQ \((\d+)\)", x) for x in ok(c.cmd(f"FETCH {numbers} (UID MODSEQ)"))]
    return {int(m.group(1)): int(m.group(2)) for m in rows if m}


def append(c, box, subject):
    text = f"Subject: {subject}\r\n\r\ntext\r\n"
    must(c, f"APPEND {box} {{{len(text)}+}}\r\n{text}")


def rights(c, box):
    """Of each who is named in the mailbox's list."""
    words = next(line for line in must(c, f"GETACL {box}") if line.startswith("* ACL ")).split()[3:]
    return dict(zip(words[::2], words[1::2]))


class Picture:
    """What a client knows of a mailbox: UID to flags, and how far."""

    def __init__(self):
        self.flags, self.validity, self.modseq = {}, 0, 1

    def take(self, lines):
        for line in lines:
            m = re.match(r"\* VANISHED (?:\(EARLIER\) )?(\S+)", line)
            for r in m.group(1).split(",") if m else []:
                first, _, last = r.partition(":")
                for uid in range(int(first), int(last or first) + 1):
                    self.flags.pop(uid, None)
            m = re.search(r"FETCH \(UID (\d+) FLAGS \(([^)]*)\)", line)
            if m:
                self.flags[int(m.group(1))] = set(m.group(2).split()) - {r"\Recent"}
            m = re.search(r"\[HIGHESTMODSEQ (\d+)\]", line)
            if m:
                self.modseq = int(m.group(1))
            m = re.search(r"\[UIDVALIDITY (\d+)\]", line)
            if m:
                self.validity = int(m.group(1))


def without_progress(lines):
    """On a busy machine any command may take long enough to report its progress."""
    return [line for line in lines if not line.startswith("* OK [INPROGRESS ")]

"""LMTP commands on a `Raw` connection."""
from roost import Raw

MESSAGE = b"Subject: hello\r\nFrom: a@example.org\r\n\r\nLine\r\n..two dots\r\n.\r\n"


def say(l, line):  # noqa: E741
    l.send(line if isinstance(line, bytes) else line + "\r\n")
    return l.reply()


def stuffed(message):
    return (b"\n" + message).replace(b"\n.", b"\n..")[1:] + b".\r\n"


def deliver(l, to, message, extra=""):  # noqa: E741
    code, text = say(l, f"MAIL FROM:<s@example.org>{extra}")
    if code != 250:
        return [(code, text)]
    answers = [say(l, f"RCPT TO:<{r}>") for r in to]
    if not any(code == 250 for code, _ in answers):
        say(l, "RSET")
        return answers
    assert say(l, "DATA")[0] == 354
    l.send(stuffed(message))
    return [l.reply() if code == 250 else (code, text) for code, text in answers]


def post(daemon, to):
    """A message to TO, by LMTP."""
    c = Raw(daemon.lmtp)
    c.reply()
    assert say(c, "LHLO test")[0] == 250
    assert [code for code, _ in deliver(c, [to], b"Subject: one\r\n\r\nx\r\n")] == [250]
    c.close()

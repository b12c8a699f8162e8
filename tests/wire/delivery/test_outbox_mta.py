"""The outbox with a strict SMTP server, and with a program that behaves like Exim's."""
import contextlib
import signal
import ssl
import subprocess

import pytest

import mta
from local import Lmtp
from partitioned import status
from roost import ROOST, Daemon, Murder, wait_for

SCRIPT = '''require ["variables", "reject"];
if header "X-To" "nobody" { reject "%s"; } elsif header :matches "X-To" "*" { redirect "${1}"; }''' % ("Too long for a reply. " * 10)
EXIM = r"""#!/bin/sh
cd "${0%/*}" || exit 75
fail() {
    if [ "$1" = -oep ]; then echo "$2" >&2; else echo bounce >>calls; fi
    exit 1
}
case $* in
-bV) echo "Exim version 4.96 #2 built 1-Jan-2026" ;;
*_*) fail "$1" 'exim: bad recipient address "a@b_c.example": malformed address' ;;
*large*) fail "$1" "exim: message rejected: message too big (max=10240)" ;;
*) if [ -e full ]; then echo deferred >>calls; echo "exim: insufficient disk space" >&2; exit 1; fi; echo sent >>calls ;;
esac
"""


@pytest.fixture(name="m", scope="module")
def start(tmp_path_factory):
    smtp, script = mta.StrictSmtp(), tmp_path_factory.mktemp("site") / "script"
    script.write_text(SCRIPT)
    m = Murder(limits={"sieve_default": script, "smtp_backend": "host", "smtp_host": smtp.address}, site=False).start()
    m.smtp = smtp
    m.create_user("fred")
    yield m
    m.stop()
    smtp.close()


@contextlib.contextmanager
def configured(m, **keys):
    def reload(values):
        before = m.first.text().count("backend.role.reloaded")
        m.first.values = values
        m.first.write()
        m.first.process.send_signal(signal.SIGHUP)
        wait_for(lambda: m.first.text().count("backend.role.reloaded") > before, "the keys are in force")

    old = m.first.values
    reload({**old, **keys})
    yield
    reload(old)


def redirect(m, to, subject=b"plain", body=b"text"):
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as c:
        assert c.deliver("ann@example.org", ["fred"], b"X-To: %s\r\nSubject: %s\r\n\r\n%s\r\n" % (to.encode(), subject, body))[0][0] == 250


def arrived(m, to):
    return wait_for(lambda: [mail for mail in m.smtp.mails() if mail.recipients == [to]], f"mail to {to}")[0]


def returned(m):
    with m.imap("fred", mailbox="INBOX") as c:
        return len(c.search(None, "KEYWORD", "$SieveFailed")[1][0].split())


@pytest.mark.parametrize("to, subject, body, declared", [
    ("plain@example.net", b"plain", b"text", set()), ("body@example.net", b"plain", "café".encode(), {"BODY=8BITMIME"}),
    ("header@example.net", "café".encode(), b"text", {"BODY=8BITMIME", "SMTPUTF8"}), ("latin@example.net", b"caf\xe9", b"text", {"BODY=8BITMIME"}),
    ("zoë@bücher.example", b"plain", b"text", {"BODY=8BITMIME", "SMTPUTF8"})], ids=["ascii", "body", "header", "latin-1", "address"])
def test_a_strict_server_is_told_what_the_message_needs(m, to, subject, body, declared):
    redirect(m, to, subject, body)
    to = to.replace("bücher", "xn--bcher-kva")
    assert arrived(m, to).text.endswith(b"%s\r\n\r\n%s\r\n" % (subject, body))
    assert m.smtp.envelopes[to][1] == declared


def test_bare_line_ends_cannot_end_the_message(m):
    redirect(m, "bare@example.net", body=b"a\nb\r\n.\nc\r.\rd")
    assert arrived(m, "bare@example.net").text.endswith(b"\r\n\r\na\r\nb\r\n.\r\nc . d\r\n")


def test_the_name_is_configured_and_extensions_count_after_tls(m, tmp_path):
    key, cert = tmp_path / "key", tmp_path / "cert"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=mta",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    body = "é and a long line of text\r\n".encode() * 100000
    with configured(m, smtp_host=m.smtp.address + "/tls", smtp_ca_file=cert, smtp_helo_name="imap.example.org"):
        m.smtp.tls = tls
        redirect(m, "tls@example.net", body=body)
        assert arrived(m, "tls@example.net").text.endswith(body + b"\r\n")
        m.smtp.tls = None
    assert m.smtp.envelopes["tls@example.net"] == ("imap.example.org", {"BODY=8BITMIME"})


@contextlib.contextmanager
def refusing_once(m, step, reply):
    """STEP is a command, or "text" for the end of the message."""
    replies = [reply]

    class Session(mta.SmtpSession):
        def answer(self, line):
            return replies.pop() if replies and line.startswith(step) else super().answer(line)

        def accept(self, mail):
            return replies.pop() if replies and step == "text" else super().accept(mail)

    with contextlib.closing(mta.Smtp(session=Session)) as smtp, configured(m, smtp_host=smtp.address):
        yield smtp


@pytest.mark.parametrize("step, reply", [
    ("RCPT", "554 5.7.1 <a@example.net>: Relay access denied"), ("RCPT", "550 5.7.54 SMTP; Unable to relay recipient in non-accepted domain"),
    ("RCPT", "550 relay not permitted"), ("RCPT", "535 5.7.8 wrong login"), ("RCPT", "504 5.5.2 <imap>: need fully-qualified hostname"),
    ("RCPT", "550 5.4.1 Access denied"), ("MAIL", "550 5.7.1 not from you"), ("MAIL", "501 5.7.1 who are you"), ("DATA", "554 5.7.1 not now"),
    ("text", "554 5.3.5 misconfigured")])
def test_a_refusal_that_may_be_of_the_backend_is_tried_again(m, step, reply):
    with refusing_once(m, step, reply) as smtp:
        redirect(m, "a@example.net", f"{step} {reply}".encode())
        wait_for(lambda: any(mail.recipients == ["a@example.net"] for mail in smtp.mails()), "the second attempt")


@pytest.mark.parametrize("step, reply", [
    ("RCPT", "550 5.1.1 Relay access denied"), ("RCPT", "550 5.2.1 disabled"), ("RCPT", "550 Unrouteable address"), ("RCPT", "501 malformed address"), ("MAIL", "552 too large"),
    ("MAIL", "550 5.3.4 too large"), ("text", "554 5.7.1 Spam message rejected"), ("text", "550 This message contains a virus")])
def test_a_refusal_of_the_mail_is_final(m, step, reply):
    before = returned(m)
    with refusing_once(m, step, reply) as smtp:
        redirect(m, "a@example.net", f"{step} {reply}".encode())
        wait_for(lambda: returned(m) == before + 1, "the message is in the INBOX")
    assert not smtp.mails()
    assert [(lost["user"], lost["why"]) for lost in status(m.first)["lost_forwards"]] == [("fred", f"smtp_host: {reply}")]


def test_the_check_refuses_a_name_that_is_none(m):
    d = Daemon(m.dir, "backend", "checked", {**m.first.values, "smtp_helo_name": "my host"})
    d.write()
    r = subprocess.run([ROOST, "backend", "-C", d.config], capture_output=True, text=True, timeout=60, check=False)
    assert r.returncode != 0 and "smtp_helo_name" in r.stderr


@pytest.mark.parametrize("target, bounces", [("exim4", 0), ("wrapper", 1)])
def test_exim_bounces_nothing_at_a_retry_and_loses_nothing(m, tmp_path, target, bounces):
    def calls():
        return (tmp_path / "calls").read_text().split()

    (tmp_path / "calls").touch()
    (tmp_path / target).write_text(EXIM)
    (tmp_path / target).chmod(0o755)
    (tmp_path / "sendmail").symlink_to(target)
    before = returned(m)
    with configured(m, smtp_backend="sendmail", sendmail=tmp_path / "sendmail", log_addresses="no"):
        for count, to in enumerate(["a@b_c.example", "large@example.net"], 1):
            redirect(m, to)
            wait_for(lambda count=count: returned(m) == before + count, "the message is in the INBOX")
        (tmp_path / "full").touch()
        redirect(m, "good@example.net")
        wait_for(lambda: "deferred" in calls(), "it is tried")
        (tmp_path / "full").unlink()
        wait_for(lambda: "sent" in calls() and status(m.first)["outbox_jobs"] == 0, "it is sent")
    assert (calls().count("bounce"), calls().count("sent"), returned(m)) == (bounces, 1, before + 2)


def test_a_message_that_is_too_large_for_postfix_returns_at_once(m, tmp_path):
    program, before = tmp_path / "sendmail", returned(m)
    program.write_text("#!/bin/sh\necho 'sendmail: fatal: ann@example.org(110): message file too big' >&2\nexit 75\n")
    program.chmod(0o755)
    with configured(m, smtp_backend="sendmail", sendmail=program):
        redirect(m, "large@example.net")
        wait_for(lambda: returned(m) == before + 1, "the message is in the INBOX")


def test_without_an_mta_reject_refuses_in_lmtp(m, tmp_path):
    with configured(m, smtp_backend="sendmail", sendmail=tmp_path / "missing"), contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as c:
        [(code, text)] = c.deliver("ann@example.org", ["fred"], b"X-To: nobody\r\n\r\ntext\r\n")
    assert code == 550 and "Too long for a reply." in str(text)


def test_a_reply_that_is_not_smtp_defers_the_job(m):
    before = returned(m)
    redirect(m, "garbled@example.net")
    wait_for(lambda: "a line of its reply is too long" in m.first.text(), "the log names the cause")
    assert returned(m) == before

"""cyradm and Cyrus's test clients, at a backend and at a frontend."""
import re
import subprocess

import pytest

from roost import OPEN_BACKENDS, PASSWORD, Murder, free_port


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    pem = tmp_path_factory.mktemp("tls")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=roost",
                    "-keyout", pem / "key", "-out", pem / "cert"], check=True, capture_output=True)
    tls = {"tls_cert_file": pem / "cert", "tls_key_file": pem / "key"}
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, partitions=["two"], sieve=True, limits=tls, rules=OPEN_BACKENDS)
    m.mupdate.values.update(tls)
    m.first.csync = free_port()
    m.first.values["csync_listen"] = f"127.0.0.1:{m.first.csync}"
    m.start()
    m.create_user("fred")
    m.add_frontend(tls | {"defaultserver": "backenda"})
    yield m
    m.stop()


@pytest.fixture(params=["backend", "frontend"])
def daemon(site, request):
    return site.first if request.param == "backend" else site.frontends[0]


def talk(argv, commands):
    return subprocess.run([*map(str, argv), "-w", PASSWORD, "127.0.0.1"], input="".join(c + "\n" for c in commands), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, start_new_session=True).stdout


def cyradm(daemon, steps, *options):
    """STEPS: commands, each with a pattern for its output; an empty one stands for silence."""
    text = talk(["cyradm", "--norc", "-u", "admin", *options, "--port", daemon.imap], [command for command, _ in steps])
    for (command, want), got in zip(steps, text.split("127.0.0.1> ")[1:-1], strict=True):
        assert re.search(want or r"\A\s*\Z", got, re.S), (command, got)


def test_cyradm(site, daemon):
    u = "user/of" + daemon.role
    cyradm(daemon, [
        (f"cm {u} two", ""), (f"cm --specialuse \\\\Sent {u}/S", ""), (f"getmd {u}/S", "specialuse: .*Sent"),
        (f"cm --partition backendb {u}2", "frontend reaches" if daemon.role == "backend" else ""),
        (f"sam {u} bob all fred read", ""), (f"dam {u} bob", ""), (f"lam {u}", r"\A(?!.*bob).*fred lrs\n"),
        (f"sq {u} STORAGE 7", ""), (f"lq {u}", "STORAGE 0/7"), (f"lqr {u}/S", "STORAGE 0/7"), (f"sq {u} STORAGE 10 MESSAGE 5 MAILBOX 9", ""),
        (f"mboxcfg {u} comment 'for all'", ""), (f"setmd --private {u} comment mine", ""), (f"mboxcfg {u} sharedseen true", ""),
        (f"info {u}", "comment: mine.*comment: for all.*partition: two.*server: backenda.*sharedseen: true.*size: 0.*uniqueid: M.*two__backenda"),
        (f"mboxcfg {u}/* comment below", ""), (f"info {u}*", f"{u}.:.*for all.*{u}/S.:.*below"),
        (f"mboxcfg {u} expire 3", ""), (f"mboxcfg {u} expire none", ""), (f"setmd {u} squat true", ""),
        (f"setmd {u} /shared/vendor/cmu/cyrus-imapd/size 1", "read-only"),
        (f"setinfo comment {u}", ""), ("info", f"comment: {u}"), ("setinfo admin x", "metadata_admin"), ("setinfo shutdown x", ""),
        (f"reconstruct -r {u}", "roost verify"), ("version", "Roost"),
        (f"renm {u}/S {u}/T", ""), (f"lm {u}/*", f"{u}/T"), (f"dm {u}/T", ""), (f"lm {u}/*", ""),
        (f"renm {u} {u} default", ""), (f"info {u}", "partition: default"), (f"xfer {u} backendb two", "")])
    cyradm(site.members["backendb1"], [(f"info {u}", "partition: two.*server: backendb")])
    with site.imap("admin", member=site.members["backendb1"]) as c:  # lq cannot show several limits
        assert b"(STORAGE 0 10 MESSAGE 0 5 MAILBOX 1 9)" in c.getquota(u)[1][0]


def test_cyradm_as_a_user(daemon):
    cyradm(daemon, [("cm --specialuse \\\\Junk Bad", ""), ("lm --specialuse", "Bad .*Junk"), ("sub Bad", ""), ("lm --subscribed", "Bad"),
                    ("unsub Bad", ""), ("lm --subscribed", r"\A(?!.*Bad)"), ("dm Bad", "")], "--authz", "fred")


def visit(tool, port, user, commands, want):
    for options in [], ["-t", "", "-m", "plain"]:
        text = talk(["/usr/lib/cyrus/bin/" + tool, "-p", port, "-a", user, "-u", user, *options], commands)
        assert want in text.partition("Authenticated.")[2] and ("TLS connection established" in text) == bool(options), text


def test_clients(daemon):
    visit("imtest", daemon.imap, "fred", ["a SELECT INBOX"], "a OK")
    visit("pop3test", daemon.pop3, "fred", ["STAT"], "+OK 0 0")
    visit("sivtest", daemon.sieve, "fred", ['GETSCRIPT "none"'], "NONEXISTENT")
    visit("lmtptest", daemon.lmtp, "admin", ["MAIL FROM:<>", "RCPT TO:<fred>"], "250 2.1.5")


def test_mupdatetest(site):
    visit("mupdatetest", site.mupdate_port, "admin", ['a FIND "user.fred"'], "backenda!")


def test_synctest(site):
    visit("synctest", site.first.csync, "admin", ["GET FULLMAILBOX user.nobody"], "* MAILBOX")

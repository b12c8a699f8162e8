"""The recipes of docs/reference/mta.md, word for word, with Debian's Postfix and Exim in folders of their own."""
import functools
import imaplib
import os
import pathlib
import re
import shutil
import smtplib
import ssl
import subprocess
import textwrap

import pytest

import scratch
from hosts import Host, roost
from network import Namespaces, has_namespaces
from roost import PASSWORD, ROOT, wait_for

# What the page asks for in words. Nothing is looked up in DNS, which these networks do not have.
PACKAGES = {"Postfix": "postfix libsasl2-modules", "Exim": "exim4-daemon-heavy"}
ANSWERS = """postfix postfix/main_mailer_type select Internet Site
postfix postfix/mailname string mx.example.org
exim4-config exim4/dc_eximconfig_configtype select internet site; mail is sent and received directly using SMTP
exim4-config exim4/use_split_config boolean true
exim4-config exim4/dc_other_hostnames string example.org
exim4-config exim4/dc_local_interfaces string 0.0.0.0
exim4-config exim4/dc_minimaldns boolean true
"""
START = {"Postfix": "postconf maillog_file=/var/log/mail.log; /usr/lib/postfix/configure-instance.sh; postfix start; sleep infinity",
         "Exim": "update-exim4.conf; exim4 -bdf; exit"}


def within(root, script):
    """A command whose processes and mounts end with it."""
    return ["unshare", "--uts", "--pid", "--kill-child", f"--mount-proc={root}/proc", "chroot", root, "sh", "-ec", "hostname mx.example.org\n" + script]


def copy_of(root):
    copy = pathlib.Path(scratch.directory("roost-mta.")) / "root"
    subprocess.run(["cp", "-a", root, copy], check=True)
    return copy


def recipe(mta):
    section = pathlib.Path(ROOT, "docs/reference/mta.md").read_text().split(f"\n## {mta}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"(?:^    .*\n)+", section, re.M)]


@pytest.fixture(scope="module")
def debian():
    if not has_namespaces():
        pytest.skip("network namespaces need root")
    root = pathlib.Path(scratch.directory("roost-mta.")) / "root"
    subprocess.run(["unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", root], check=True)
    return root


@pytest.fixture(scope="module", params=PACKAGES)
def installed(request, debian):
    root = copy_of(debian)
    (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
    (root / "usr/sbin/policy-rc.d").chmod(0o755)
    (root / "etc/hosts").write_text(pathlib.Path("/etc/hosts").read_text() + "\n127.0.1.1 mx.example.org\n")
    script = f"debconf-set-selections; apt-get install -y --no-install-recommends {PACKAGES[request.param]}"
    subprocess.run(within(root, script), input=ANSWERS, text=True, check=True, env={**os.environ, "DEBIAN_FRONTEND": "noninteractive", "TMPDIR": "/tmp"})
    (root / "etc/nsswitch.conf").write_text("hosts: files\n")
    (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    return request.param, root


def set_up_site(root, tmp_path, request, frontend_keys=""):
    net = Namespaces(["front", "mx", "sender"])
    request.addfinalizer(net.close)
    at = net.address("front")
    roost("setup", "--dir", tmp_path, "--mupdate", at, "--server", f"a={at}", "--frontend", at, "--public-name", "mail.example.org")
    front = Host(tmp_path, at, functools.partial(net.inside, "front"))
    front.install()
    with open(front.etc / "frontend.conf", "a") as f:
        f.write(frontend_keys)
    front.start_all()
    front.create_user("fred")

    (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 mx.example.org\n{at} mail.example.org\n")
    for name in "ca.pem", "passwords/mta":
        shutil.copy(tmp_path / name, root)
    return net, front


def start_mta(net, node, root, script, request):
    with net.inside(node):
        request.addfinalizer(scratch.popen(within(root, script), env={"PATH": "/usr/sbin:/usr/bin"}).kill)


@pytest.mark.parametrize("node", ["front", "mx"])
def test_recipe(installed, node, tmp_path, request):
    mta, root = installed[0], copy_of(installed[1])
    net, _ = set_up_site(root, tmp_path, request)
    everywhere, elsewhere = recipe(mta)
    start_mta(net, node, root, everywhere + (elsewhere if node == "mx" else "") + START[mta], request)

    with net.inside("sender"), wait_for(lambda: smtplib.SMTP(net.address(node), 25, "sender.test", timeout=60), mta, 120) as smtp:
        smtp.ehlo()
        smtp.mail("")
        answers = [smtp.rcpt(to) for to in ("nobody-here@example.org", "fred@elsewhere.test", "fred@example.org", "Fred+tag@example.org")]
        assert answers[0][0] == 550 and answers[1][0] >= 400 and answers[2][0] == answers[3][0] == 250, answers
        assert smtp.data("From: fred@example.org\nSubject: Hello\n\nIt works.\n")[0] == 250
    with net.inside("front"), imaplib.IMAP4("127.0.0.1", timeout=30) as imap:
        imap.login("fred", PASSWORD)
        wait_for(lambda: imap.select()[1] != [b"0"], "the message")
        message = imap.fetch("1", "BODY[]")[1][0][1].decode()
    assert mta in message and "It works." in message


def submission(address):
    smtp = smtplib.SMTP(address, 587, "client.test", timeout=60)
    smtp.starttls(context=ssl._create_unverified_context())
    smtp.ehlo()
    return smtp


def log_in(smtp, mechanism, user, password=PASSWORD):
    smtp.user, smtp.password = user, password
    try:
        return smtp.auth(mechanism, getattr(smtp, "auth_" + mechanism.lower()), initial_response_ok=mechanism == "PLAIN")[0]
    except smtplib.SMTPAuthenticationError as e:
        return e.smtp_code


def subjects(user):
    with imaplib.IMAP4("127.0.0.1", timeout=30) as imap:
        imap.login(user, PASSWORD)
        imap.select()
        return sorted(re.search(rb"Subject: (\w+)", imap.fetch(n, "BODY[]")[1][0][1])[1] for n in imap.search(None, "ALL")[1][0].split())


def test_asking_roost(installed, tmp_path, request):
    mta, root = installed[0], copy_of(installed[1])
    (root / "run/roost").mkdir()
    keys = recipe("Let the MTA ask Roost")[0].replace("/run/", f"{root}/run/") + "max_connections_per_user: 2\n"
    net, front = set_up_site(root, tmp_path, request, keys)
    front.create_user("bob")
    front.roost("domain", "create", "example.org")
    front.roost("alias", "add", "sales@example.org", "fred", "bob")
    # The forwarded copy returns to Roost, where it can be seen.
    front.roost("alias", "add", "press@example.org", "fred", "--forward", "bob@example.org")
    if mta == "Exim":
        subprocess.run(["openssl", "req", "-x509", "-nodes", "-subj", "/CN=mx", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                        "-keyout", "exim.key", "-out", "exim.crt"], cwd=root / "etc/exim4", check=True)
        (root / "etc/exim4/exim.key").chmod(0o644)
    start_mta(net, "front", root, recipe(mta)[0] + recipe(f"{mta} asks Roost")[0] + START[mta], request)

    with net.inside("sender"):
        with wait_for(lambda: smtplib.SMTP(net.address("front"), 25, "sender.test", timeout=60), mta, 120) as smtp:
            smtp.sendmail("", "Press+x@example.org", "From: a@example.org\nSubject: forwarded\n\ntext\n")
            smtp.mail("")
            assert smtp.rcpt("nobody-here@example.org")[0] == 550 and smtp.rcpt("fred@elsewhere.test")[0] >= 400
        for mechanism in "PLAIN", "LOGIN":
            with submission(net.address("front")) as smtp:
                assert log_in(smtp, mechanism, "fred") == 235
                smtp.sendmail("sales@example.org", "sales@example.org", f"From: sales@example.org\nSubject: {mechanism}\n\ntext\n")
        with submission(net.address("front")) as smtp:
            assert (log_in(smtp, "PLAIN", "fred", "wrong"), log_in(smtp, "PLAIN", "fred")) == (535, 235)
            for sender, is_own in ("fred+x@example.org", True), ("bob@example.org", False), ("fred@elsewhere.test", False):
                worst = max(smtp.mail(sender)[0], smtp.rcpt("bob@example.org")[0])
                assert worst == 250 if is_own else worst >= 500, sender
                smtp.rset()
    assert net.address("sender") in front.wait_for_line("frontend", "login.attempt.refused")

    with net.inside("front"):
        wait_for(lambda: subjects("fred") == subjects("bob") == [b"LOGIN", b"PLAIN", b"forwarded"], "the messages")
        for _ in range(2):
            imap = imaplib.IMAP4("127.0.0.1", timeout=30)
            request.addfinalizer(imap.shutdown)
            wait_for(lambda: imap.login("bob", PASSWORD), "a free connection")
    with net.inside("sender"), submission(net.address("front")) as smtp:
        assert log_in(smtp, "PLAIN", "bob") // 100 == 4, "a user at the limit of connections fails temporarily"

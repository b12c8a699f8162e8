"""The recipes of docs/mta.md, word for word, with Debian's Postfix and Exim in folders of their own."""
import functools
import imaplib
import os
import pathlib
import re
import shutil
import smtplib
import subprocess
import textwrap

import pytest

import scratch
from hosts import Host, roost
from network import Namespaces, has_namespaces
from roost import ROOT, wait_for

# What the page asks for in words. Nothing is looked up in DNS, which these networks do not have.
PACKAGES = {"Postfix": "postfix libsasl2-modules", "Exim": "exim4-daemon-light"}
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
    section = pathlib.Path(ROOT, "docs/mta.md").read_text().split(f"\n## {mta}\n")[1].split("\n## ")[0]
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


@pytest.mark.parametrize("node", ["front", "mx"])
def test_recipe(installed, node, tmp_path, request):
    mta, root = installed[0], copy_of(installed[1])
    net = Namespaces(["front", "mx", "sender"])
    request.addfinalizer(net.close)
    at = net.address("front")
    roost("setup", "--dir", tmp_path, "--mupdate", at, "--server", f"a={at}", "--frontend", at, "--public-name", "mail.example.org")
    front = Host(tmp_path, at, functools.partial(net.inside, "front"))
    front.install()
    front.start_all()
    front.create_user("fred")

    (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 mx.example.org\n{at} mail.example.org\n")
    for name in "ca.pem", "passwords/mta":
        shutil.copy(tmp_path / name, root)
    everywhere, elsewhere = recipe(mta)
    with net.inside(node):
        process = scratch.popen(within(root, everywhere + (elsewhere if node == "mx" else "") + START[mta]), env={"PATH": "/usr/sbin:/usr/bin"})
    request.addfinalizer(process.kill)

    with net.inside("sender"), wait_for(lambda: smtplib.SMTP(net.address(node), 25, "sender.test", timeout=60), mta, 120) as smtp:
        smtp.ehlo()
        smtp.mail("")
        answers = [smtp.rcpt(to) for to in ("nobody-here@example.org", "fred@elsewhere.test", "fred@example.org", "Fred+tag@example.org")]
        assert answers[0][0] == 550 and answers[1][0] >= 400 and answers[2][0] == answers[3][0] == 250, answers
        assert smtp.data("From: fred@example.org\nSubject: Hello\n\nIt works.\n")[0] == 250
    with net.inside("front"), imaplib.IMAP4("127.0.0.1", timeout=30) as imap:
        imap.login("fred", "secret")
        wait_for(lambda: imap.select()[1] != [b"0"], "the message")
        message = imap.fetch("1", "BODY[]")[1][0][1].decode()
    assert mta in message and "It works." in message

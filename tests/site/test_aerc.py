"""Debian 13's aerc lists, reads, searches and sends mail by JMAP. It runs in a terminal of tmux, whose screen the test reads."""
import os
import shutil
import subprocess

import pytest

from certificates import certificate
from debian_hosts import CACHE, minimal_system, run
from jmap import JmapCluster, message
from roost import PASSWORD, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can run debootstrap")


@pytest.fixture
def system():
    root = CACHE / "trixie-aerc"
    if not (root / "usr/bin/aerc").exists():
        shutil.rmtree(root, ignore_errors=True)
        run("cp", "-a", minimal_system("trixie"), root)
        run("chroot", root, "sh", "-ec", "apt-get update; apt-get install -y --no-install-recommends aerc less")
    shutil.rmtree(root / "home/reader", ignore_errors=True)
    (root / "home/reader/.config/aerc").mkdir(parents=True)
    return root


@pytest.fixture
def cluster(system):
    cert, key = certificate(system / "home/reader")
    cluster = JmapCluster(defaultdomain="example.org")
    cluster.values.update(tls_server_cert=cert, tls_server_key=key)
    yield cluster.start()
    cluster.stop()


class Aerc:
    def __init__(self, system, cluster, user):
        home = system / "home/reader"
        (home / "editor").write_text("#!/bin/sh\necho 'Written in aerc.' >>\"$1\"\n")
        (home / "editor").chmod(0o755)
        (home / ".config/aerc/aerc.conf").write_text("[general]\nunsafe-accounts-conf = true\n[compose]\neditor = /home/reader/editor\n"
                                                     "[filters]\ntext/plain = cat\n")
        (home / ".config/aerc/accounts.conf").write_text(f"""[test]
source = jmap://{user.name}:{PASSWORD}@127.0.0.1:{cluster.front.https}/.well-known/jmap
outgoing = jmap://
from = {user.name}@example.org
default = Inbox
""")
        self.tmux = ["tmux", "-S", home / "tmux"]
        variables = f"HOME=/home/reader SSL_CERT_FILE=/home/reader/{os.path.basename(cluster.values['tls_server_cert'])} TERM=xterm LANG=C.UTF-8"
        run(*self.tmux, "new-session", "-d", "-x", "160", "-y", "40",
            f"unshare --mount sh -c 'mount --rbind /dev {system}/dev && exec chroot {system} env {variables} aerc'")

    def shows(self, text, without=None):
        def is_shown():
            self.screen = run(*self.tmux, "capture-pane", "-p")
            return text in self.screen and (without is None or without not in self.screen)
        try:
            wait_for(is_shown, f"aerc shows {text!r}")
        finally:
            print(self.screen)

    def press(self, *keys):
        run(*self.tmux, "send-keys", *keys)

    def close(self):
        subprocess.run([*self.tmux, "kill-server"], check=False)


def test_aerc_lists_reads_searches_and_sends(system, cluster, request):
    user = cluster.new_user()
    request.addfinalizer(user.close)
    user.call("Mailbox/set", create={role: {"name": role.title(), "role": role} for role in ("drafts", "sent")})
    user.append(message("About lunch", "There will be artichokes."), date="01-Jan-2026 10:00:00 +0000")
    user.append(message("About work", "The report is late."), date="02-Jan-2026 10:00:00 +0000")
    aerc = Aerc(system, cluster, user)
    request.addfinalizer(aerc.close)
    aerc.shows("About lunch")
    user.deliver(message("Pushed to the screen"))
    aerc.shows("Pushed to the screen")

    aerc.press(":filter -b artichokes", "Enter")
    aerc.shows("About lunch", without="About work")
    aerc.press("Enter")
    aerc.shows("There will be artichokes.")
    wait_for(lambda: user.call("Email/query", filter={"hasKeyword": "$seen"})["ids"], "the message is seen")
    aerc.press("q")
    aerc.shows("About lunch", without="There will be")

    aerc.press(":compose -H 'To: bob@example.net' -H 'Subject: From aerc'", "Enter")
    aerc.shows("Send this email?")
    aerc.press("y")
    mail, = wait_for(cluster.mta.mails, "the MTA has the message")
    assert (mail.sender, mail.recipients) == (f"{user.name}@example.org", ["bob@example.net"]) and b"Written in aerc." in mail.text
    wait_for(lambda: "MESSAGES 1" in user.imap("STATUS Sent (MESSAGES)")[0], "the message is in Sent")

"""deploy-certificate, follow-upgrades and restart, in a mount namespace with an /etc of their own, and with stand-ins for the programs that they call.
tests/site/test_restored_site.py and test_debian13.py have the real ones."""
import hashlib
import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from certificates import PublicCa
from roost import ROOT

HAS_NAMESPACES = os.geteuid() == 0 and subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode == 0
# The scheduler has no timer for flock.
pytestmark = [pytest.mark.real_time, pytest.mark.skipif(not HAS_NAMESPACES, reason="the scripts need root, and a mount namespace")]
NAME = "mail.example.org"
FRONTEND = f"tls_public_dir: /etc/roost/public\npublic_name: {NAME}\nadvertised_host: one.example.org\nacme_challenge_dir: /var/lib/roost-acme\n"
STAND_INS = {
    "postconf": '''case $1 in -h) sed -n "s/^$2=//p" /etc/main.cf | tail -n 1 ;; *) echo "$1" >>/etc/main.cf ;; esac''',
    "postmap": "", "postfix": "", "systemctl": 'echo "$*" >>/etc/systemctl.log; [ "$2" != is-active ]',
    "certbot": '''[ "$1" = --help ] || { printf '%s\\n' "$@" >/etc/certbot.log; echo 'Some challenges have failed.' >&2; exit 1; }'''}
# Taken from the log of certbot 2.1.
FAILED_RUN = """{0},100:DEBUG:certbot._internal.main:Arguments: [{1}]
{0},200:DEBUG:certbot._internal.display.obj:Notifying user: Processing /etc/letsencrypt/renewal/mail.example.org.conf
  Domain: mta-sts.example.org
  Type:   unauthorized
  Detail: Invalid response: \x1b[2J$(reboot) {2}
{0},300:ERROR:certbot._internal.renewal:Failed to renew certificate mail.example.org with error: Some challenges have failed.
"""


class Host:
    def __init__(self, folder):
        self.folder, self.etc, self.ca = folder, folder / "etc", PublicCa(folder)
        self.public, self.store, self.letsencrypt = self.etc / "roost/public", self.etc / "roost/setup/private", self.etc / "letsencrypt"
        self.write({"etc/roost/frontend.conf": FRONTEND, "etc/roost/setup/plan": "domain example.org\n", "etc/roost/setup/private/plan.key": "",
                    "etc/group": "roost:x:905:\n", "etc/passwd": "root:x:0:0::/root:/bin/sh\n", "etc/main.cf": "", "log/letsencrypt/letsencrypt.log": ""})
        self.write({f"sbin/{name}": f"#!/bin/sh\n{text}\n" for name, text in STAND_INS.items()}, 0o755)
        (folder / "sbin/awk").symlink_to(Path(shutil.which("awk")).resolve())

    def write(self, files, mode=0o644):
        for name, text in files.items():
            (self.folder / name).parent.mkdir(0o755, parents=True, exist_ok=True)
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(mode)

    def run(self, script, *args, status=0):
        mounts = 'mount --bind "$0/etc" /etc; mount --bind "$0/log" /var/log; mount --bind "$0/sbin" /usr/sbin; exec "$@"'
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", mounts, self.folder, Path(ROOT, "packaging", script), *args],
                              env={"PATH": "/usr/sbin:/usr/bin:/bin", "TZ": "UTC"}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == status, done.stdout
        return done.stdout

    def deploy(self, *args, **more):
        return self.run("deploy-certificate", *args, **more)

    def run_certbot(self, authenticator="webroot", choices=""):
        """What it leaves behind, and its hook."""
        self.write({"etc/letsencrypt/accounts/ca/abc123/private_key.json": "{}",
                    f"etc/letsencrypt/renewal/{NAME}.conf": f"[renewalparams]\naccount = abc123\nserver = https://ca\nauthenticator = {authenticator}\n{choices}"})
        self.ca.issue(self.letsencrypt / "live" / NAME, NAME, key=ec.generate_private_key(ec.SECP384R1()))
        self.deploy(f"/etc/letsencrypt/live/{NAME}")

    def restore(self):
        """Only /etc/roost is left, and its files are new."""
        shutil.rmtree(self.letsencrypt)
        self.write({"etc/main.cf": ""})
        for file in self.etc.glob("roost/**/*"):
            os.utime(file, (time.time() + 60,) * 2)

    def shared(self):
        return {file.name: file.read_bytes() for file in self.store.iterdir()}

    def failure(self):
        file = self.public / ".failures" / NAME
        return file.read_text().splitlines() if file.exists() else None


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


@pytest.mark.smoke("this")
@pytest.mark.parametrize("release", ["this", "0.5.0"])
def test_a_restored_certificate_returns_to_postfix_and_certbot(host, release):
    host.run_certbot(choices="preferred_chain = Root X1\n")
    shared, settings = host.shared(), (host.etc / "main.cf").read_text()
    if release == "0.5.0":
        (host.public / f".had-{NAME}").write_text("")
        (host.public / f".certbot-{NAME}").unlink()
    host.restore()
    host.deploy("--sync")
    assert host.shared() == shared and (host.etc / "main.cf").read_text() == settings and "smtpd_tls_chain_files=/etc/roost/public/" in settings
    for file in "privkey.pem", "fullchain.pem":
        assert (host.letsencrypt / "live" / NAME / file).read_bytes() == (host.public / NAME / file).read_bytes()
    renewal = (host.letsencrypt / f"renewal/{NAME}.conf").read_text().splitlines()
    assert {"reuse_key = True", "elliptic_curve = secp384r1", "preferred_chain = Root X1", "account = abc123"} <= set(renewal)
    assert (host.letsencrypt / "accounts/ca/abc123/private_key.json").exists()


def test_a_certificate_that_cannot_be_renewed_after_a_restore_is_reported(host):
    host.run_certbot("dns-rfc2136")
    host.restore()
    host.write({"etc/main.cf": "smtpd_tls_chain_files=/etc/ssl/own.pem\n"})
    assert "TLSA" in host.deploy("--sync") and host.failure()[0] == "lost"
    assert (host.etc / "main.cf").read_text() == "smtpd_tls_chain_files=/etc/ssl/own.pem\n"
    host.run_certbot("dns-rfc2136")
    assert host.failure() is None


def test_another_host_requests_with_the_choices_that_its_certbot_knows(host):
    host.run_certbot(choices='preferred_chain = "Root, Inc."\npreferred_profile = tlsserver\n')
    shutil.rmtree(host.public)
    host.restore()
    assert "has no profiles" in host.deploy("--obtain", status=1)
    chosen = [word for word in (host.etc / "certbot.log").read_text().splitlines() if "=" in word]
    assert chosen == ["--key-type=ecdsa", "--elliptic-curve=secp384r1", "--preferred-chain=Root, Inc."]
    assert host.failure() == ["request", "Some challenges have failed."]


def test_a_renewal_does_not_undo_the_choices_of_another_host(host):
    host.run_certbot()
    recipe = host.store / f"{NAME}.acme"
    recipe.write_text(changed := recipe.read_text().replace("secp384r1", "secp256r1") + "preferred_chain = Other\n")
    host.deploy("--scheduled")
    assert "preferred_chain = Other" in (host.letsencrypt / f"renewal/{NAME}.conf").read_text()
    host.run_certbot(choices="preferred_chain = Other\n")
    assert recipe.read_text() == changed and not (host.etc / "certbot.log").exists()


@pytest.mark.smoke
def test_a_failed_renewal_counts_until_the_next_certificate(host):
    def log(arguments):
        host.write({"log/letsencrypt/letsencrypt.log": FAILED_RUN.format(time.strftime("%F %T", time.gmtime(time.time() - 10)), arguments, "x" * 900)})
        host.deploy("--note-failures")
        return host.failure()

    host.run_certbot()
    os.utime(host.letsencrypt / f"live/{NAME}/fullchain.pem", (time.time() - 60,) * 2)
    assert log("'--dry-run'") is None
    kind, reason = log("'-q'")
    assert kind == "renewal" and reason == "Some challenges have failed. mta-sts.example.org: Invalid response: [2J$(reboot) ".ljust(500, "x")
    host.run_certbot()
    assert host.failure() is None and log("'-q'") is None


@pytest.mark.smoke
def test_webmail_follows_php(host):
    old, new = (host.etc / f"php/{version}/fpm/pool.d/roost-webmail.conf" for version in ("8.2", "8.10"))
    host.write({"etc/roost/postfix.settings": "", "etc/roost/mail-programs": "php 127.0.0.1:2581/ping php8.2-fpm\n", "etc/roost/.setup/restart-php8.2-fpm": "",
                old: "; edited\n", new.with_name("www.conf"): "", "sbin/php-fpm8.2": "", "sbin/php-fpm8.10": ""})
    (host.etc / "roost/.setup/php-pool.settings").write_bytes(hashlib.sha256(b"; from setup\n").digest())
    assert host.run("follow-upgrades") == "", "the old version still works"
    (host.folder / "sbin/php-fpm8.2").unlink()
    host.run("follow-upgrades")
    assert not old.exists() and new.read_text() == "; edited\n" and "try-restart php8.10-fpm" in (host.etc / "systemctl.log").read_text()
    assert (host.etc / "roost/mail-programs").read_text().endswith(" php8.10-fpm\n") and not list(host.etc.glob("roost/.setup/restart-*"))

    for text, saved in ("; from setup\n", []), ("; edited earlier\n", ["; edited earlier\n"]):
        host.write({old: text, "sbin/php-fpm8.2": ""})
        host.run("follow-upgrades", "--newest-php")
        assert not old.exists() and new.read_text() == "; edited\n" and [file.read_text() for file in new.parent.glob("*.old")] == saved


@pytest.mark.parametrize("running", ["roost-host.service", "none"])
def test_an_upgrade_starts_the_unit_for_shutdowns_on_a_site_of_several_hosts(tmp_path, running):
    host = Host(tmp_path)
    host.write({"sbin/systemctl": f'#!/bin/sh\necho "$*" >>/etc/systemctl.log\ncase $* in list-units*{running}) echo {running} ;; esac\n'}, 0o755)
    host.write({"restart": Path(ROOT, "packaging/restart").read_text()}, 0o755)
    host.run(tmp_path / "restart")
    assert ("start --no-block roost-shutdown.service" in (host.etc / "systemctl.log").read_text()) == (running != "none")

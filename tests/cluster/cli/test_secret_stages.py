"""The files of each stage of `roost setup new-secrets`, and a site that serves through all of them. The test writes the state that the command would.
tests/site/test_new_secrets.py runs the command on real hosts."""
import json
import subprocess

from hosts import Host, own_network, roost
from intruder import answer_to
from roost import PASSWORD, scram_line, wait_for

SITE = "--domain example.org --host 127.0.0.1 --writers 1".split()
ACCEPTED, SWITCHED, DROPPED = 2, 3, 4


def run_setup(directory, *options, **more):
    return roost("setup", "--dir", directory, "--files-only", *options, etc=directory / "etc", **more)


def passwords(directory):
    return {path.name: path.read_text().strip() for path in directory.glob("passwords/*")}


def is_issued_by(authority, certificate):
    return subprocess.run(["openssl", "verify", "-CAfile", authority, certificate], capture_output=True).returncode == 0


def test_the_hosts_accept_both_secrets_before_they_use_the_new_ones(tmp_path):
    site, other = tmp_path / "site", tmp_path / "other"
    for directory in site, other:
        run_setup(directory, *SITE)
    old, new = passwords(site), passwords(other)
    old_ca, old_archive_key = (site / "ca.pem").read_text(), (site / "private/archive.key").read_text().split()[0]
    state = {"id": "test", "secrets": {name: {"old": old[name], "new": new[name]} for name in old}, "archive_key": "ab" * 32, "recovery_key": "cd" * 32,
             "old_ca": old_ca.strip(), "ca": (other / "ca.pem").read_text(), "ca_key": (other / "ca.key").read_text()}

    def valid_passwords():
        return [secrets for secrets in (old, new) if answer_to(1143, "ann", "proxy", secrets["proxy"]) == "OK"]

    with own_network():
        host = Host(site, "127.0.0.1")
        host.install()
        host.start_all()
        host.roost("wait", "ready", "-C", host.etc / "frontend.conf")
        host.roost("user", "create", "ann", input=PASSWORD)
        (host.folder / "users").write_text((host.folder / "users").read_text() + scram_line("program", PASSWORD))
        for stage, used, valid in (ACCEPTED, old, [old, new]), (SWITCHED, new, [old, new]), (DROPPED, new, [new]):
            (site / "private/new-secrets.json").write_text(json.dumps({**state, "stage": stage}))
            run_setup(site)
            host.install()
            wait_for(lambda: valid_passwords() == valid, "the backend has read its accounts")
            assert f"proxy_password: {used['proxy']}\n" in (host.etc / "login.conf").read_text()
            assert passwords(site)["ticket_key"].split() == [used["ticket_key"], *(secrets["ticket_key"] for secrets in valid if secrets is not used)]
            assert set(passwords(site)["login_secret"].split()) == {old["login_secret"], new["login_secret"]}
            archive_keys = [line.split()[0] for line in (host.etc / "archive.key").read_text().splitlines()]
            assert archive_keys == (["ab" * 32, old_archive_key] if used is new else [old_archive_key, "ab" * 32])
            assert (old_ca in (host.etc / "ca.pem").read_text()) == (old in valid)
            assert is_issued_by(other / "ca.pem", host.etc / "cert.pem") == (used is new)
            assert "\nprogram:" in (host.etc / "users").read_text()

"""The files that `roost setup` gives restricted backends, the conversion of a running site, and the way back."""
import json
import shutil
import subprocess

import pytest

import scratch
from hosts import Host, edit, own_network, roost
from intruder import answer_to
from roost import ROOST, http, wait_for

SITE = "--domain example.org --host 127.0.0.1 --writers 1".split()
SECRET = "ten-green-bottles"


def run_setup(directory, *options, **more):
    return roost("setup", "--dir", directory, "--files-only", *options, etc=directory / "etc", **more)


def write_earlier_plan(directory):
    run_setup(directory, *SITE)
    edit(directory / "plan", "backends restricted\n", "")
    (directory / "passwords/login_secret").unlink()
    shutil.rmtree(directory / "hosts")


def files_with(directory, text):
    return {path.name.removesuffix(".previous") for path in directory.glob("hosts/*/[a-z]*") if text in path.read_text()}


def test_a_new_site_gives_backends_their_own_files(tmp_path):
    printed = run_setup(tmp_path, "--domain", "example.org", "--host", "a.test")
    printed += run_setup(tmp_path, "--add-host", "b.test", "--add-host", "c.test", "--restrict-backends")
    printed += run_setup(tmp_path, "--server", "backendb=d.test")
    assert "restrict" not in printed
    assert files_with(tmp_path, (tmp_path / "passwords/login_secret").read_text()) == {"login.conf", "admin.conf"}
    assert files_with(tmp_path, "admin:SCRAM") == {"users", "daemons"} and not (tmp_path / "hosts/d.test/daemons").exists()
    configurations = [path for role in ("admin", "mupdate", "backend", "frontend") for path in tmp_path.glob(f"hosts/*/{role}*.conf")]
    assert len(configurations) == 14 and all("restrict_backends: yes" in path.read_text() for path in configurations)
    users = {path.stem: path.read_text() for path in tmp_path.glob("hosts/*/*.users")}
    assert users["backend-backenda1"] == users["backend-backenda3"] and set(users["backend-backenda1"].split()).isdisjoint(users["backend-backendb1"].split())
    for name, is_privileged in ("cert.pem", True), ("backend-cert.pem", False):
        text = subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", tmp_path / "hosts/a.test" / name], text=True)
        assert ("Client Authentication" in text, "mail.example.org" in text) == (is_privileged, is_privileged)


def test_a_lost_secret_is_never_replaced(tmp_path):
    run_setup(tmp_path, *SITE)
    (tmp_path / "passwords/login_secret").unlink()
    assert "login_secret is missing" in run_setup(tmp_path, status=1)


def test_the_backends_certificate_is_renewed(tmp_path):
    run_setup(tmp_path, *SITE, "--days", "5")
    host = Host(tmp_path, "127.0.0.1")
    host.install()
    before = (host.etc / "backend-cert.pem").read_text()
    host.roost("setup", "renew-due", "--dir", tmp_path)
    assert before != (host.etc / "backend-cert.pem").read_text() == (host.folder / "backend-cert.pem").read_text()


def test_a_conversion_names_what_it_needs(tmp_path):
    write_earlier_plan(tmp_path)
    assert "roost setup --restrict-backends" in run_setup(tmp_path)
    with own_network():
        assert "all daemons must run" in run_setup(tmp_path, "--restrict-backends", status=1)
    edit(tmp_path / "plan", "logins strict", "logins prepared")
    assert "--strict-logins" in run_setup(tmp_path, "--restrict-backends", status=1)
    assert not (tmp_path / "passwords/login_secret").exists()
    edit(tmp_path / "plan", "logins prepared", "logins prepared\nbackends restricted")
    assert 'needs "logins strict"' in run_setup(tmp_path, status=1)


def restart_in_turn(host, names):
    for name in names:
        scratch.end_process(host.processes[name])
        host.start(name)
        host.wait_for_line(name, ".role.started")
        for other in "backend-backenda1", "frontend":
            host.roost("wait", "ready", "-C", host.etc / f"{other}.conf")
        wait_for(lambda: [d["up"] for d in json.loads(http("127.0.0.1:8082", "/roster.json")[1])["daemons"]] == [True] * 3, "the daemons have joined")
        assert answer_to(143, "", "ann", SECRET) == "OK", name
        host.roost("user", "show", "ann")


def has_encrypted_logins(host):
    return any(b'"hash":"sealed:' in path.read_bytes() for path in host.root.glob("lib/roost/backend-*/**/*") if path.is_file())


@pytest.mark.parametrize("order", [("mupdate", "backend-backenda1", "login", "frontend"), ("frontend", "login", "backend-backenda1", "mupdate")], ids=["usual", "reverse"])
def test_a_running_site_is_converted_and_goes_back(tmp_path, order):
    def has_finished(notice):
        return notice not in host.roost("status", "--json", status=None)
    write_earlier_plan(tmp_path)
    run_setup(tmp_path)
    with own_network():
        host = Host(tmp_path, "127.0.0.1")
        host.install()
        host.start_all()
        host.roost("wait", "ready", "-C", host.etc / "frontend.conf")
        host.roost("user", "create", "ann", input=SECRET)
        (host.etc / "daemons.old").write_text("")

        with open("/dev/full", "w") as lost:
            subprocess.run([ROOST, "setup", "--dir", tmp_path, "--files-only", "--restrict-backends"], stdout=lost)
        assert "backends restricted" in (tmp_path / "plan").read_text()
        assert "passwords/login_secret.\nCopy that file" in run_setup(tmp_path, "--restrict-backends")
        assert "Copy that file" not in run_setup(tmp_path)
        assert host.install().count("systemctl restart") == 4
        assert (host.etc / "daemons.old").stat().st_mode & 0o777 == 0o600
        restart_in_turn(host, order)
        wait_for(lambda: has_encrypted_logins(host) and has_finished("logins_unencrypted"), "the logins are encrypted")
        assert answer_to(143, "", "ann", SECRET) == "OK"

        edit(tmp_path / "plan", "backends restricted\n", "")
        run_setup(tmp_path)
        host.install()
        restart_in_turn(host, order)
        wait_for(lambda: host.lines("mupdate", "directory.backends.unrestricted") and has_finished("logins_decrypting"), "the logins are decrypted")
        edit(host.etc / "login.conf", "login_secret:", "# login_secret:")
        restart_in_turn(host, ["login"])

"""Restricted backends on real hosts: those of a new site, and those of a site of 0.4.0 that is converted, destroyed and restored."""
import contextlib
import re
import types
from pathlib import Path

import pytest

import api
import internet
import intruder
import released
import roles
import scratch
from authenticator import App, Passkey, Person
from packaged import PASSWORD, blocks
from roost import scram_line, wait_for
from separated import memory_of

RELEASE = "ed245a5d475742a55e821a2836ce9afa35f38c1e"
IN_FORCE = "curl -s localhost:8082/status.json | grep '\"in_force\": *true'"


@pytest.fixture
def new_network():
    if reason := internet.obstacle():
        pytest.skip(reason)
    api.description.cache_clear()  # these tests have several releases at one address
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-restricted.")))) as site:
        yield site


def test_a_backend_of_a_new_site_has_nothing_that_works_elsewhere(new_network):
    site = new_network
    site.set_up()
    first, second = site.host, site.add_host("second", "192.0.2.2")
    site.add_host("third", "192.0.2.3")
    site.set_up_all_hosts("--add-host second.example.org --add-host third.example.org")
    site.set_up_all_hosts("--server backendb=second.example.org")
    site.set_up_all_hosts()
    first.until(IN_FORCE)

    def run(*words, text=""):
        return site.sh(f"printf '%s\\n' '{text.strip()}' | roost {' '.join(words)}")
    target = types.SimpleNamespace(roost=run, setup=first.root / "etc/roost/setup", login_socket=f"/proc/{first.init}/root/run/roost-login/socket",
                                   backendb_port=2143, first=first.network, second=second.network)
    secrets = intruder.store_secrets(target)
    assert "the copy of backenda2 is complete" in first.sh("roost backup")

    paths = roles.files_for(first, "roost", "-r")
    assert {"/etc/roost/backend-key.pem", "/etc/roost/archive.key"} <= paths
    loot = {path: (first.root / path[1:]).read_bytes() for path in paths if (first.root / path[1:]).exists()}
    loot |= {f"memory {i}": part for i, part in enumerate(memory_of(roles.process_of(first, "roost-backend@backenda1")))}
    intruder.assert_finds_no_secret(target, secrets, loot, loot["/etc/roost/backend-backenda1.users"])
    intruder.assert_changes_no_login(target)
    intruder.assert_opens_no_mailbox(target)
    ask_etcd = "cd /etc/roost; curl -fsS --cacert ca.pem --cert {0}cert.pem --key {0}key.pem https://second.example.org:3906/version"
    site.sh(ask_etcd.format(""))
    first.fails(ask_etcd.format("backend-"))

    site.sh("roost user move neighbour backendb; roost promote backenda backenda2")
    for name in "victim", "neighbour":
        site.deliver(f"{name}@example.org")
    site.stored("fred", site.deliver("fred@example.org"))
    for name in "victim", "imported":
        site.imap(name, intruder.PASSWORD).logout()


def create_logins(site):
    """Returns a function that tries each kind of credential."""
    site.sh(f"echo '{scram_line('imported', PASSWORD).strip()}' >logins; roost user import-logins logins; rm logins")
    for name in "totp", "passkey":
        site.add_user(name)
    app_password = re.search(r'"password": ?"([^"]+)"', site.sh("roost user app-password add fred phone --json"))[1]
    people = Person("127.0.0.1:80", "totp", PASSWORD), Person("127.0.0.1:80", "passkey", PASSWORD)
    with site.host.network():
        people[0].enrol(App())
        people[1].enrol(Passkey())
    admin = site.sh("cat /etc/roost/setup/passwords/admin")

    def log_everyone_in():
        for name, password in ("fred", PASSWORD), ("fred", app_password), ("imported", PASSWORD):
            for host in site.hosts:
                site.imap(name, password, f"{host.name}.example.org").logout()
        site.submission("fred", password=app_password).quit()
        with site.host.network():
            assert intruder.answer_to(143, "fred", "admin", admin) == "OK" and intruder.answer_to(143, "", "fred", "wrong") == "NO"
            wait_for(lambda: people[0].prove().status == 200, "the next code of the app", 40, pause=10)
            assert people[0].send({"code": people[0].codes.pop()}).status == 200
            people[1].log_in()
    return log_everyone_in, people[0].factor.secret


def test_a_site_of_the_last_release_is_converted_destroyed_and_restored(new_network):
    site, program = new_network, Path(released.executable(RELEASE))
    site.add_first_host(program)
    site.add_host("second", "192.0.2.2", program)
    site.sh(f"roost setup --domain example.org --user fred; echo '{PASSWORD}' | roost user passwd fred")
    site.publish_domain("example.org")
    site.set_up_all_hosts("--add-host second.example.org")
    log_everyone_in, totp_secret = create_logins(site)
    subject = site.deliver("fred@example.org")
    find_secrets = f"grep -rlaE '{totp_secret}|\"hash\":\"[$S]' /var/lib/roost/backend-* /var/spool/roost"
    site.sh(find_secrets)

    for host in site.hosts:
        site.install(host)
        host.sh("/usr/share/roost/restart")
    api.description.cache_clear()
    site.set_up_all_hosts()
    assert "--strict-logins" in site.host.fails("roost setup --restrict-backends")
    site.set_up_all_hosts("--strict-logins")
    assert "roost setup --restrict-backends" in site.set_up_all_hosts("--strict-logins")
    with roles.load(site):
        assert "passwords/login_secret" in site.set_up_all_hosts("--restrict-backends")
        site.host.until(IN_FORCE)
    site.confirm_key()
    site.host.until("roost status --check && ! roost status --json | grep logins_unencrypted", 180)
    roles.assert_is_separate(site.host)
    for host in site.hosts:
        host.fails(find_secrets)
        assert roles.files_for(host, "roost", "-r").isdisjoint(["/etc/roost/daemons", "/etc/roost/key.pem"])
    log_everyone_in()

    site.sh("roost backup; cp -a /var/backups/roost/site /etc/roost/{archive,setup/private/recovery}.key .")
    internet.run("cp", "-a", site.host.root / "root/site", *site.host.root.glob("root/*.key"), site.folder)
    for host in site.hosts:
        host.erase()
    for host in site.hosts:
        host.boot()
        site.install(host)
    internet.run("cp", "-a", site.folder / "site", site.host.root / "var/backups/roost")
    internet.run("cp", *site.folder.glob("*.key"), site.host.root / "root")
    *restore, setup, confirm, adopt = blocks("disaster.md", "Restore a site with local backups")[0].splitlines()
    assert setup == "roost setup"
    site.sh("\n".join(restore))
    site.set_up_all_hosts()
    site.sh("\n".join([setup, confirm, adopt]))
    site.host.until(IN_FORCE)
    log_everyone_in()
    assert site.stored("fred", subject)[0] == "INBOX"

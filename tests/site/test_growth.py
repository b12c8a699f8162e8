"""A site grows from one host to three as the quick start says, loses each host in turn, and is restored from its backups. The tests build on each other."""
import concurrent.futures
import contextlib
import threading

import pytest

import internet
from internet import PUBLIC_NAME
from packaged import blocks, follow, steps
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
NAMES = "first", "second", "third"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("growth"))) as site:
        site.set_up()
        site.subjects = [site.deliver("fred@example.org")]
        for number, name in enumerate(NAMES[1:], 2):
            site.add_host(name, f"192.0.2.{number}")
        yield site


def assert_nothing_is_lost(site, name=PUBLIC_NAME):
    wait_for(lambda: sorted(mail["Subject"] for mail in site.folders("fred", "note-", name).get("INBOX", [])) == sorted(site.subjects), "each message once", 120)


def make_master(site, member):
    if f"{member} master" not in " ".join(site.sh("roost status || true").split()):
        site.sh(f"roost promote backenda {member}")


def test_it_grows_while_mail_arrives_and_a_client_reads(site):
    stop = threading.Event()

    def send():
        while not stop.wait(1):
            site.subjects.append(site.deliver("fred@example.org"))

    def read(client):
        while not stop.wait(0.2):
            assert client.fetch("1", "(BODY.PEEK[])")[0] == "OK"

    assert_nothing_is_lost(site)
    preview = site.sh("sha256sum /etc/roost/*.conf /etc/roost/setup/plan >before; roost setup --add-host second.example.org --dry-run; sha256sum -c before")
    assert "+ sync_peers: backenda1=first.example.org:2005 backenda2=second.example.org:2005" in preview
    with site.imap("fred") as client, concurrent.futures.ThreadPoolExecutor() as pool:
        client.select()
        workers = [pool.submit(send), pool.submit(read, client)]
        try:
            print(follow(site.hosts, steps("quickstart.md")[-1:]))
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    assert_nothing_is_lost(site)
    site.host.until("roost status --check", 180)
    assert "three hosts" in site.host.fails("roost setup --add-host fourth.example.org")


def test_each_host_is_an_mx_with_a_public_certificate(site):
    site.dns.set(PUBLIC_NAME, "A", *(host.address for host in site.hosts))
    site.publish_host("first.example.org", site.host.address)
    for host in site.hosts:
        site.ca.issue(host.root / "root/public", PUBLIC_NAME, f"{host.name}.example.org", "mta-sts.example.org")
        host.sh("/usr/share/roost/deploy-certificate public")
    wait_for(lambda: site.provider.mta_sts_policy("example.org").get("mode") == ["enforce"], "the enforced policy", 120)
    site.publish_domain("example.org")
    assert sorted(str(record.exchange) for record in site.dns.get("example.org", "MX")) == [f"{name}.example.org." for name in NAMES]
    site.host.until("roost dns --check")


@pytest.mark.parametrize("name", NAMES)
def test_it_loses_a_host(site, name):
    lost, others = site.hosts[name], [host for host in site.hosts if host.name != name]
    site.host, survivor = others[0], f"{others[0].name}.example.org"
    make_master(site, f"backenda{NAMES.index(name) + 1}")
    lost.sh("sync")
    lost.cut_power()
    site.subjects.append(site.deliver("fred@example.org"))
    assert_nothing_is_lost(site, survivor)
    with site.submission("fred", name=survivor) as smtp:
        smtp.sendmail("fred@example.org", "pat@example.net", internet.message("fred@example.org", "pat@example.net", subject := internet.new_subject()))
    mail = site.provider.received("pat@example.net", subject)
    assert (mail.spf, mail.signers, mail.helo) == ("pass", ["example.org"], survivor)
    assert f"backenda{NAMES.index(name) + 1}" in site.host.fails("roost status --check")
    site.add_user(f"without-{name}")
    lost.boot()
    site.host.until("roost status --check", 240)
    assert_nothing_is_lost(site, f"{name}.example.org")
    assert "stopping the Postfix" not in lost.sh("journalctl --boot -t postfix/postfix-script"), "catching up with the plan drops no client"


def test_a_replica_makes_the_backups(site):
    site.host = site.hosts["first"]
    make_master(site, "backenda3")
    assert "by backenda3" not in site.sh("roost backup; roost backup --test")


def test_another_host_can_replace_the_first(site):
    site.sh("roost backup; cp -a /var/backups/roost/site /etc/roost/{archive,setup/private/recovery}.key .; sync")
    internet.run("cp", "-a", site.host.root / "root/site", *site.host.root.glob("root/*.key"), site.folder)
    site.hosts["first"].erase()
    site.hosts["first"].boot()
    site.install(site.hosts["first"])
    site.host = site.hosts["second"]
    site.sh("roost host replace first.example.org; rm -f .ssh/known_hosts; roost setup invite first.example.org | ssh root@first.example.org roost setup join")
    site.host.until("[ $(roost status | grep -c ' in-sync ') = 3 ]", 180)
    site.hosts["first"].sh("roost wait ready 180 -C /etc/roost/mupdate.conf")
    site.host.until("roost status --check", 180)
    assert_nothing_is_lost(site, "first.example.org")


def test_the_backups_restore_the_site_after_all_hosts_are_lost(site):
    for host in site.hosts:
        host.erase()
    for host in site.hosts:
        host.boot()
        site.install(host)
    site.host = site.hosts["first"]
    internet.run("cp", "-a", site.folder / "site", site.host.root / "var/backups/roost")
    internet.run("cp", *(site.folder / f"{name}.key" for name in ("archive", "recovery")), site.host.root / "root")
    *restore, confirm, adopt = blocks("disaster.md", "Restore a site with local backups")[0].splitlines()
    printed = site.sh("\n".join(restore))
    print(printed)
    site.sh("\n".join([line for line in printed.splitlines() if "roost setup invite" in line] + ["roost setup", confirm, adopt]))
    assert_nothing_is_lost(site)
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert mail.signers == ["example.org"]

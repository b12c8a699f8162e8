"""Three hosts that were set up by the manual. Each is cut off in turn, and one is replaced. The tests share them, in this order."""
import concurrent.futures
import contextlib
import imaplib
import socket
import ssl

import pytest

from hosts import edit
from roost import wait_for
from three_hosts import ThreeHosts

pytestmark = pytest.mark.real_time


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(ThreeHosts(tmp_path_factory.mktemp("setup"))) as site:
        site.setup(*site.options_of_the_manual())
        site.start(site.hosts)
        site.master()
        site.create_users()
        site.wait_for_status("OK: All is well")
        yield site


def use_mupdate_of(site, host, wanted):
    """Restart mupdate servers until the daemons of HOST are connected to the one of WANTED."""
    def is_there():
        rosters = [site.page(host, name, "/roster.json") for name in host.processes if name not in ("etcd", "mupdate")]
        peers = {"" if roster["disconnected"] else roster["mupdate_server"] for roster in rosters}
        for other in site.hosts:
            if other is not wanted and other.name in peers and "" not in peers:
                wait_for(lambda: all(site.page(h, "mupdate")["store_in_reach"] for h in site.hosts), "all mupdate servers")
                site.restart(other, "mupdate")
        return peers == {wanted.name}
    wait_for(is_there, "the wanted mupdate server", 60)


def ask(client, *command):
    with contextlib.suppress(imaplib.IMAP4.abort):
        return getattr(client, command[0])(*command[1:])
    return "BYE", []


def master_and_replica(site):
    """Their hosts. The master's also leads etcd."""
    master = site.master()
    site.make_etcd_leader(master)
    return master, site.b if master is site.a else site.a


def wait_for_failover(site, host, mail):
    wait_for(lambda: site.page(host, "backend")["role"] == "master", "a failover")
    mail.wait_for_more(5, "mail after the failover")
    mail.slow_down()


def test_the_host_of_the_master_is_cut_off(site):
    lone, other = master_and_replica(site)
    here, there = site.clients(lone), site.clients(other)
    sessions, senders = [here.imap("fred") for _ in range(2)], [here.lmtp() for _ in range(2)]
    message = b"Subject: from the lone host\r\n\r\n"
    with concurrent.futures.ThreadPoolExecutor() as pool, site.unrefused_load(other) as mail, there.imap("fred", "INBOX") as reader:
        with site.cut_off(lone):
            delivered = pool.submit(senders[0].deliver, "s@example.org", ["mary"], message)
            created = pool.submit(ask, sessions[0], "create", "folder")
            wait_for_failover(site, other, mail)
            assert reader.append("INBOX", None, None, b"Subject: news\r\n\r\n")[0] == "OK"
            count = int(reader.select()[1][-1])
            other.create_user("newcomer")

            # The lone host knows neither the message nor the user, and must not deny them.
            counted = pool.submit(ask, sessions[1], "status", "INBOX", "(MESSAGES)")
            [(code, text)] = senders[1].deliver("s@example.org", ["newcomer"], message)
            assert code // 100 == 4, text
            assert not delivered.done() or delivered.result()[0][0] // 100 == 4
            assert not created.done() or created.result()[0] != "OK"
        answer, lines = counted.result()
        assert answer != "OK" or int(lines[0].split()[-1].rstrip(b")")) >= count
        assert created.result()[0] != "OK" or reader.select("folder")[0] == "OK"
        [(code, text)] = delivered.result()
        copies = len(there.imap("mary", "INBOX").search(None, 'SUBJECT "lone host"')[1][0].split())
        assert copies == 1 if code == 250 else code // 100 == 4 and copies <= 1, text
    assert site.master() is other


def test_the_next_master_is_cut_off_with_the_mupdate_server_that_its_replica_uses(site):
    lone, other = master_and_replica(site)
    use_mupdate_of(site, other, lone)
    with site.unrefused_load(other) as mail, site.cut_off(lone):
        wait_for_failover(site, other, mail)
        other.create_user("latecomer")
    assert site.master() is other


def test_the_master_restarts_while_all_mupdate_servers_are_down(site):
    master, replica = master_and_replica(site)
    member, = (name for name in master.processes if name.startswith("backend"))
    for host in site.hosts:
        site.stop(host, "mupdate")
    site.restart(master, member)
    master.wait_for_line(member, "driver.serving.began")
    with site.unrefused_load(replica):
        for host in site.hosts:
            host.start("mupdate")
        wait_for(lambda: site.problems() <= {"mail_deferred"}, "no problem but earlier deferrals", 60)
    assert site.master() is master


def test_the_small_host_is_cut_off_and_replaced(site):
    site.make_etcd_leader(site.c)
    with site.unrefused_load(site.a), site.cut_off(site.c):
        wait_for(lambda: "is the master now" in site.a.roost("failover", "backenda", status=None), "a hand-over")
        site.wait_for_status(f"etcd at https://{site.c.name}:3906 is down")
        assert "etcd_member_down" in site.problems()
        site.destroy(site.c)

        edit(site.folder / "plan", f"mupdate {site.c.name}", f"mupdate {site.spare.name}")
        site.setup()
        site.hosts[2] = site.spare
        site.start([site.spare])
        wait_for(lambda: site.page(site.spare, "mupdate")["store_in_reach"], "the new mupdate server", 60)
        for host in site.a, site.b:
            said = host.install()
            assert "restart roost-mupdate" in said and "roost-etcd" not in said
            site.restart(host, "mupdate")
            site.reload(host)
        wait_for(lambda: site.problems() <= {"mail_deferred"}, "no problem but the lone host's deferrals")
    assert set(site.etcd_members(site.a)) == {host.name for host in site.hosts}


def test_a_member_without_its_data_waits_for_the_others_and_gets_a_new_id(site):
    host = site.hosts[2]
    before = site.etcd_members(site.a)
    site.destroy(host)
    with site.cut_off(host):
        site.start([host])
        host.wait_for_line("etcd", "directory.etcd.member_waits")
        assert not (host.root / "lib/roost/mupdate/etcd/member").exists()
    wait_for(lambda: site.page(host, "mupdate")["store_in_reach"], "the mupdate server", 60)
    after = site.etcd_members(host)
    assert set(after) == set(before) and [name for name in after if after[name] != before[name]] == [host.name]
    assert "user.fred" in host.roost("mupdate", "export")


def certificate_of_etcd(host, port, client):
    """None: it does not answer with the certificate of the host CLIENT."""
    context = ssl.create_default_context(cafile=host.etc / "ca.pem")
    if client:
        context.load_cert_chain(client.etc / "cert.pem", client.etc / "key.pem")
    with contextlib.suppress(ssl.SSLError, ConnectionError), host.inside():
        with context.wrap_socket(socket.create_connection((host.name, port), 30), server_hostname=host.name) as s:
            s.sendall(b"GET /version HTTP/1.0\r\n\r\n")
            return ssl.DER_cert_to_PEM_cert(s.getpeercert(True)) if b" 200 " in s.recv(100) else None


def test_etcd_takes_a_renewed_certificate_and_admits_only_its_hosts(site):
    site.setup("--renew", "--frontend", site.c.name)
    assert "roost-etcd" not in site.a.install()
    site.c.install()
    for port in 3906, 3907:
        assert certificate_of_etcd(site.a, port, site.b) == (site.folder / "hosts" / site.a.name / "cert.pem").read_text()
        assert certificate_of_etcd(site.a, port, site.c) is None and certificate_of_etcd(site.a, port, None) is None

"""The shared plan and the commands of `roost host`, on real hosts. The tests build on each other: the site begins with one host that has the public
name, and has two hosts, an arbiter, four hosts, and one again."""
import base64
import concurrent.futures
import contextlib
import json
import types

import pytest

import internet
from internet import PUBLIC_NAME
from packaged import blocks
from registry import Registry
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
PLAN = "/etc/roost/setup/plan"
SERVING = "systemctl is-active postfix roost-frontend 'roost-backend@*'"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("hosts"))) as site:
        site.set_up(f"--host {PUBLIC_NAME}")
        site.subjects = [site.deliver("fred@example.org")]
        yield site


def hosts_of(host):
    return {row["name"].partition(".")[0]: row for row in json.loads(host.sh("roost host list --json"))["hosts"]}


def join(host, name):
    return host.sh(f"rm -f .ssh/known_hosts; roost setup invite {name}.example.org | ssh root@{name}.example.org roost setup join")


def assert_serves(site, host):
    """It accepts a new message, and has each earlier one once."""
    site.host = host
    site.publish_host(PUBLIC_NAME, host.address)
    site.publish_domain("example.org")
    site.subjects.append(site.deliver("fred@example.org"))
    wait_for(lambda: sorted(mail["Subject"] for mail in site.folders("fred", "note-").get("INBOX", [])) == sorted(site.subjects), "each message once", 120)


def registry_at(host):
    password = host.sh("cat /etc/roost/setup/passwords/site_commands")
    with host.network():
        return contextlib.closing(Registry(types.SimpleNamespace(mupdate_port=3905), password, "site_commands"))


def test_a_host_with_the_public_name_is_renamed_before_the_site_grows(site):
    first, before = site.host, site.sh(f"cat {PLAN}")
    assert "roost host rename" in first.fails("roost host add second.example.org")
    assert "does not resolve" in first.fails("roost host rename elsewhere.example.org")
    assert "only host" in first.fails(f"roost host remove {PUBLIC_NAME}")
    assert site.sh(f"cat {PLAN}") == before
    site.sh("roost host rename first.example.org; roost host rename first.example.org")
    assert first.fails("systemctl is-active roost-host") == "inactive", "one host needs no service"
    assert_serves(site, first)


def test_a_mistyped_host_is_removed_and_the_right_one_joins(site):
    first = site.host
    site.add_host("second", "192.0.2.2")
    site.sh("roost host add secnod.example.org")
    assert hosts_of(first)["secnod"]["state"] == "invited"
    site.sh("roost host replace secnod.example.org second.example.org")
    assert "roost setup invite second.example.org" in site.sh("roost host add second.example.org")
    join(first, "second")
    assert [(row["id"], row["state"]) for row in hosts_of(first).values()] == [(1, "up"), (2, "up")]
    first.fails(f"grep -E '^(sync_peers|advertised_host|mupdate_server):.*{PUBLIC_NAME}' /etc/roost/*.conf")
    first.until("roost status --check")


def test_two_operators_both_get_their_change(site):
    first, second = site.hosts
    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = [pool.submit(first.sh, "roost setup --privileged-networks 192.0.2.77,198.51.100.0/24"), pool.submit(second.sh, "roost setup --alerts pat@example.net")]
    assert all("invite" not in run.result() for run in runs)
    for host in site.hosts:
        host.sh("grep 198.51.100.0/24 /etc/roost/frontend.conf; grep pat@example.net /etc/roost/backend-*.conf")


def test_what_the_operator_has_stopped_stays_stopped_when_another_host_changes_the_plan(site):
    first, second = site.hosts
    units = "postfix rspamd unbound roost-copies roost-queue"
    second.sh(f"systemctl stop {units}; rm /etc/rspamd/local.d/asn.conf")
    first.sh("roost setup --spf-include zero.example.net")
    second.sh("grep zero.example.net /etc/roost/frontend.conf")
    assert second.fails(f"systemctl is-active {units}").split() == ["inactive"] * 5
    second.sh("roost setup")
    assert second.sh(f"systemctl is-active {units}").split() == ["active"] * 5


def test_an_edit_that_conflicts_or_renumbers_is_reported(site):
    first, second = site.hosts
    second.sh(f"echo 'spf-include one.example.net' >>{PLAN}")
    first.sh("roost setup --spf-include two.example.net")
    assert "whose version has won" in second.fails("roost setup")
    second.sh(f"roost setup; grep one.example.net {PLAN}.old; grep two.example.net /etc/roost/frontend.conf")
    second.sh(f"cp {PLAN} plan; sed -i '/^\\(server\\|frontend\\).*first/d' {PLAN}")
    assert "front2 on second.example.org would become front1" in second.fails("roost setup")
    second.sh(f"cp plan {PLAN}")


def test_an_old_or_altered_plan_is_ignored_and_repaired(site):
    first, second = site.hosts
    with registry_at(first) as registry:
        old = registry.get("site/plan")
        assert first.sh("cat /etc/roost/setup/passwords/admin").encode() not in base64.b64decode(old["sealed"])
    first.sh("roost setup --spf-include three.example.net")
    with registry_at(first) as registry:
        altered = bytearray(base64.b64decode(registry.get("site/plan")["sealed"]))
        altered[-100] ^= 1
        for wrong in old, {"sealed": base64.b64encode(altered).decode()}, {"sealed": 7}, None:
            registry.put("site/plan", wrong)
            wait_for(lambda: registry.get("site/plan") not in (wrong, None), "the plan is stored again", 60)
    for host in site.hosts:
        host.sh(f"grep three.example.net {PLAN} /etc/roost/frontend.conf")
    assert "an old plan" in (logs := "".join(host.sh("journalctl -u roost-host") for host in site.hosts)) and "an altered plan" in logs


def test_the_survivor_continues_alone_and_its_partner_yields(site):
    first, second = site.hosts
    assert "still answers" in second.fails("roost host alone")
    first.sh("roost promote backenda backenda1")
    first.set_link("down")
    site.subjects.append(only_there := internet.new_subject())
    (first.root / "root/message").write_bytes(internet.message("fred@example.org", "fred@example.org", only_there))
    first.until(f"curl -sS -u 'fred:{internet.PASSWORD}' imap://localhost/INBOX -T message")
    assert "roost host alone" in second.fails("roost host remove first.example.org")
    assert "serves alone" in second.sh("roost host alone; roost host alone")
    site.host = second
    site.add_user("ann")
    first.set_link("up")
    first.until("! systemctl is-active roost-mupdate")  # it is an MX too, and ends its SMTP sessions when it yields
    assert_serves(site, second)
    second.until("roost status --check", 180)
    assert first.fails("systemctl is-active roost-mupdate") == "inactive" and "ann" in first.sh("roost user list")


def test_a_partner_that_boots_after_that_yields_before_it_serves(site):
    first, second = site.hosts
    for lost, survivor in (second, first), (first, second):
        lost.sh("sync")
        lost.cut_power()
        survivor.sh("roost host alone")
        assert_serves(site, survivor)
        lost.boot()
        survivor.until("roost status --check", 180)
        log = lost.sh("journalctl -b -u roost-host -u roost-frontend -o cat")
        assert log.index("took revision") < log.index("frontend.role.started"), log


def test_an_arbiter_makes_the_failover_automatic(site):
    first, second = site.hosts
    arbiter = site.add_host("arbiter", "192.0.2.3")
    second.sh("roost host add --arbiter arbiter.example.org")
    join(second, "arbiter")
    second.until("test -e /etc/roost/setup/private/converted && roost status --check", 180)
    assert hosts_of(arbiter)["arbiter"]["roles"] == "mupdate"
    second.sh("roost promote backenda backenda2; sync")
    second.cut_power()
    assert_serves(site, first)
    assert "no other member" in first.fails("roost host maintenance first.example.org")
    second.boot()
    first.until("roost status --check", 240)


def test_maintenance_outlasts_a_reboot(site):
    first, second, _ = site.hosts
    first.sh("roost promote backenda backenda2; roost host maintenance second.example.org; roost host maintenance second.example.org")
    assert "is in maintenance" in first.fails("roost host maintenance first.example.org")
    first.sh("roost setup --spf-include four.example.net")
    second.sh("echo 'max_connections: 5000' >>/etc/roost/frontend.conf; sed -i '/^admin_networks/s/$/ 192.0.2.77/' /etc/roost/frontend.conf; sync")
    second.cut_power()
    assert "start it first" in first.fails("roost host maintenance second.example.org --end")
    second.boot()
    first.sh("roost setup --spf-include five.example.net")
    second.fails(SERVING)
    assert_serves(site, first)
    assert "is in service" in first.sh("roost host maintenance second.example.org --end")
    second.sh("grep five.example.net /etc/roost/frontend.conf; grep max_connections /etc/roost/frontend.conf")
    first.until("roost status --check")


def test_a_running_host_is_removed_with_its_queue_and_backups(site):
    first, second, _ = site.hosts
    site.add_host("fourth", "192.0.2.4")
    first.sh("roost host add fourth.example.org")
    join(first, "fourth")
    second.sh("grep '^admin_networks:.* fourth.example.org 192.0.2.77$' /etc/roost/frontend.conf")
    first.sh("postconf defer_transports=smtp; postfix reload")
    subject = site.submit("fred", "pat@example.net")
    assert "another one" in first.fails("roost host remove first.example.org")
    assert "is removed" in second.sh("roost host remove first.example.org; roost host remove first.example.org")
    site.provider.received("pat@example.net", subject)
    first.until("! systemctl is-active roost-host")
    first.fails(SERVING)
    assert {name: (row["id"], row["roles"].split()[:3]) for name, row in hosts_of(second).items()} == {
        "second": (2, ["front2", "backenda2", "mupdate"]), "arbiter": (3, ["mupdate"]), "fourth": (4, ["front3", "backenda3", "mupdate"])}
    assert_serves(site, second)
    second.until("roost status --check", 180)
    second.sh("roost backup --test")
    first.cut_power()


def test_a_lost_host_is_removed_and_stays_out_when_it_starts_again(site):
    second, arbiter, fourth = (site.hosts[name] for name in ("second", "arbiter", "fourth"))
    fourth.sh("systemctl stop roost-copies; postconf defer_transports=smtp; postfix reload")
    with site.submission("fred", name=fourth.address) as smtp:
        smtp.sendmail("fred@example.org", "pat@example.net", internet.message("fred@example.org", "pat@example.net", uncopied := internet.new_subject()))
    fourth.sh("sync")
    fourth.cut_power()
    second.sh(blocks("lost-host.md", "Remove a host")[0].replace("third", "fourth"))
    assert_serves(site, second)
    second.until("roost status --check", 180)
    fourth.boot()
    fourth.until("journalctl -b -u roost-host | grep 'stopped serving.*pass on the mail in its queue'")
    fourth.fails("systemctl is-active postfix roost-frontend")
    second.sh("rm -f .ssh/known_hosts; mkdir old && ssh root@fourth.example.org tar -C /var/spool -c postfix | tar -C old -x")
    second.sh("roost queue hand-over --from old/postfix")
    wait_for(lambda: site.provider.mails(uncopied) or not second.sh("roost queue retry --all"), "the mail without a copy is sent", 60, pause=2)
    arbiter.until("! systemctl is-active roost-host roost-mupdate roost-etcd")
    assert list(hosts_of(second)) == ["second"], "one host needs no arbiter"
    site.add_user("bob")

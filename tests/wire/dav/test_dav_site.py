"""DAV in a cluster of its own: domains, listed principals, switches, and a slow server."""
import contextlib
import signal

import pytest

from dav import Client, Multistatus, administer, busy_request, busy_times, document, event, prop
from http_wire import Http1, head
from jmap import URN, JmapCluster
from registry import connect
from roost import PASSWORD, metric, reload, scram_line, send_signal, wait_for

pytestmark = pytest.mark.threads

NAMES = {"ann@a.example": "backenda", "bob.b@a.example": "backendb", "bob@b.example": "backenda"}


@pytest.fixture(scope="module")
def site():
    cluster = JmapCluster(virtdomains="userid", defaultdomain="example.org", jmap_list_users="yes")
    with open(cluster.users, "a") as f:
        f.writelines(scram_line(name, PASSWORD) for name in NAMES)
    cluster.start()
    for domain in "a.example", "b.example":
        administer(cluster, "domain", "create", domain)
    for name, server in NAMES.items():
        cluster.admin(f"CREATE user/{name} {server}")
    cluster.ann, cluster.bob, cluster.stranger = clients = [Client(cluster.front, name) for name in NAMES]
    yield cluster
    for client in clients:
        client.close()
    cluster.stop()


def test_rooms_are_found_only_in_their_domain(site):
    def search(user):
        return list(user.report("/dav/principals/", "CS:calendarserver-principal-search", f"<CS:search-token>Great</CS:search-token>{prop('D:displayname')}", 0))
    administer(site, "user", "create", "hall@b.example", "--room", "--no-password", "--display-name", "Great Hall")
    reload(site.front, jmap_list_users="no")
    try:
        wait_for(lambda: search(site.stranger) == ["/dav/principals/user/hall@b.example/"], "the room is found")
        assert search(site.ann) == []
        for flag, count in ("--no-room", 0), ("--room", 1):
            administer(site, "user", "set", "hall@b.example", flag)
            wait_for(lambda: len(search(site.stranger)) == count, "the search follows the change")
    finally:
        reload(site.front, jmap_list_users="yes")


def test_a_listed_domain(site):
    def search(token, attributes="", more=""):
        body = document("CS:calendarserver-principal-search", f"<CS:search-token>{token}</CS:search-token>{more}{prop('D:displayname')}", attributes)
        return Multistatus(site.ann.request("REPORT", "/dav/principals/", body, depth=0))
    ann, bob, stranger, staff = site.ann, site.bob, site.stranger, "/dav/principals/group/staff@a.example/"
    for group, member in ("staff@a.example", bob), ("staff@b.example", stranger):
        administer(site, "group", "create", group)
        administer(site, "group", "add", group, member.name)
    assert list(search("BO")) == [bob.principal] and list(search(stranger.address)) == []
    assert set(search("example")) == {ann.principal, bob.principal, staff} and list(search("example", 'context="group"')) == [staff]
    assert [entry.status for entry in search("example", more="<CS:limit><CS:nresults>1</CS:nresults></CS:limit>").values()] == [None, 507]
    assert ann.propfind(staff, "D:group-member-set").only.hrefs("D:group-member-set") == [bob.principal]
    assert bob.propfind(bob.principal, "C:calendar-home-set").only.hrefs("C:calendar-home-set") == [bob.calendars]
    for path in stranger.principal, "/dav/principals/group/staff@b.example/", stranger.calendars:
        assert ann.request("PROPFIND", path, depth=0).status == 404
    assert busy_times(ann, stranger.mailto, bob.mailto) == [("3.7", []), ("2.0", [])]


def test_switches(site):
    reload(site.front, jmap="no")
    assert site.ann.add(event())
    reload(site.front, jmap=None, dav="no")
    assert [site.ann.request("PROPFIND", path).status for path in ("/dav/", site.ann.calendar, "/.well-known/carddav", "/")] == [404, 404, 404, 307]
    session = site.ann.mail.session()
    assert "contacts" not in str(session) and "urn:ietf:params:jmap:mail" in session["primaryAccounts"]
    assert site.ann.mail.responses(("AddressBook/get", {}), using=[URN + "core", URN + "contacts"])[0][1]["type"] == "accountNotSupportedByMethod"
    reload(site.front, dav=None)
    assert site.ann.mail.session()["state"] != session["state"]


def test_revoked_feeds_do_not_delay_logins(site):
    reload(site.front, login_trusted_networks="192.0.2.0/24")
    assert {site.ann.get(f"/dav/feeds/{site.ann.mail.account}/{number:032}.ics", authorization=None).status for number in range(6)} == {404}
    assert metric(site.front, "roost_login_slowed_addresses") == 0
    reload(site.front, login_trusted_networks=None)


def test_a_principal_has_every_address_that_scheduling_accepts(site):
    def addresses(user):
        return user.propfind(user.principal, "C:calendar-user-address-set").only.hrefs("C:calendar-user-address-set")
    with contextlib.closing(connect(site)) as registry:
        wait_for(lambda: registry.get("domain/a.example") and registry.get("domain/b.example"), "the backends have recorded the domains")
    for alias, target in (("chief@a.example", site.bob.name), ("board@a.example", "chief@a.example"), ("help", site.bob.name), ("help@b.example", site.stranger.name),
                          ("@a.example", site.bob.name)):
        administer(site, "alias", "add", alias, target)
    found = addresses(site.bob)
    assert found == [f"mailto:{address}" for address in (site.bob.name, "chief@a.example", "help@a.example", "board@a.example", "help@example.org")]
    assert all(busy_times(site.bob, site.bob.mailto, organizer=address) for address in found)
    assert addresses(site.stranger) == [site.stranger.mailto, "mailto:help@b.example"]


def test_a_burst_waits_for_its_turn(site):
    request = head(site.ann.add(event()), "Authorization: " + site.ann.mail.authorization)
    requests, master = metric(site.front, "roost_frontend_dav_requests_total"), site.members["backenda1"].process.pid
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Http1(site.front.http)) for _ in range(24)]
        send_signal(master, signal.SIGSTOP)
        try:
            for c in connections:
                c.send(request)
            wait_for(lambda: metric(site.front, "roost_frontend_dav_requests_total") == requests + 24, "all requests have begun")
        finally:
            send_signal(master, signal.SIGCONT)
        assert [c.response().status for c in connections] == [200] * 24


def test_a_client_that_never_reads_holds_only_its_share_of_memory(site):
    ann, bob = site.ann, site.bob
    path = ann.add(event(description="x" * 3_000_000))
    reload(site.front, max_inflight="64M", max_inflight_user_percent=10)
    with contextlib.ExitStack() as stack:
        def is_refused():
            c = stack.enter_context(Http1(site.front.http))
            c.send(head(path, "Authorization: " + ann.mail.authorization) * 4)
            return c.line().split()[1] == "503"
        wait_for(is_refused, "further large responses are refused")
        question = busy_request(ann.mailto, ann.mailto, ann.mailto, uid="x" * 50_000)
        wait_for(lambda: is_refused() and ann.request("POST", ann.outbox, question).status == 503, "large busy times are refused, too")
        assert ann.propfind(path, "D:getetag") and bob.get(bob.add(event(description="x" * 100_000))).status == 200
    wait_for(lambda: ann.get(path).status == 200, "the memory is released")
    reload(site.front, max_inflight=None, max_inflight_user_percent=None)

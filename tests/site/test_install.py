"""docs/install.md word for word: a complete site on four bare hosts, and one with two frontends."""
import contextlib
import json
import re

import pytest

import internet
from packaged import PASSWORD, blocks, follow, manual, package, steps

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
PROGRAMS = "postfix rspamd redis-server unbound postfix-mta-sts-resolver"


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(internet.Site(tmp_path, package=package())) as site:
        yield site


def assert_receives_and_sends(site):
    site.publish_domain("example.org")
    subject = site.deliver("fred@example.org")
    site.stored("fred", subject)
    assert site.provider.received("pat@example.net", subject).signers == ["example.org"]  # the reply
    assert site.provider.received("kim@example.net", site.submit("fred", "kim@example.net")).signers == ["example.org"]


def test_the_manual_leads_to_a_site_that_receives_and_sends(site):
    for name, address in re.findall(r"^\| `(\w+)\.example\.org` \| ([\d.]+) \|", manual("install.md"), re.M):
        site.add_host(name, address)
    site.publish_host(internet.PUBLIC_NAME, site.hosts["front1"].address)
    *installation, status = steps("install.md")
    follow(site.hosts, installation[:-1])
    with pytest.raises(ConnectionRefusedError):  # Postfix would reject the site's mail
        site.connect(internet.PUBLIC_NAME, 25)
    printed = follow(site.hosts, installation[-1:])
    print(printed)
    assert printed.index("roost-mupdate: waits for other hosts") < printed.index("roost-frontend: ready") < printed.index("is running.")
    site.host = site.hosts["backenda1"]
    site.confirm_key()
    site.host.until("roost status --check", 180)
    assert "All is well" in follow(site.hosts, [status])
    site.sh(f"echo '{PASSWORD}' | roost user passwd fred; roost user vacation fred --on --text Away.")
    assert_receives_and_sends(site)


def test_two_frontends_share_logins_and_sign_alike(site):
    def call(host, port, method, path, body=None, cookie=""):
        """Returns the cookie that the answer sets."""
        headers = {"Host": f"mail.example.org:{port}", "Origin": f"https://mail.example.org:{port}", "Content-Type": "application/json", "Cookie": cookie}
        response = site.get(f"https://{host.address}:{port}/api/v1{path}", method, body and json.dumps(body), headers)
        assert response.status < 300, response.body
        return response.headers.get("Set-Cookie", "").split(";")[0]

    a, b, _ = (site.add_host(name, f"192.0.2.{number}") for number, name in enumerate("abc", 1))
    site.host = a
    site.dns.set(internet.PUBLIC_NAME, "A", b.address)
    follow(site.hosts, [("every host", "systemctl mask etcd; apt-get install -y etcd-server ./roost_*.deb"), ("`a` `b`", f"apt-get install -y {PROGRAMS}")])
    a.sh(blocks("install.md", "Two hosts and a small third one")[0])
    a.sh("for host in b c; do roost setup invite $host.example.org | ssh root@$host.example.org roost setup join; done")
    assert "is running." in a.sh("roost setup")
    admin = call(a, 8443, "POST", "/login", {"name": "admin", "password": a.sh("cat /etc/roost/setup/passwords/admin")})
    call(b, 8443, "POST", "/users", {"name": "fred", "password": PASSWORD}, admin)
    fred = call(b, 443, "POST", "/login", {"name": "fred@example.org", "password": PASSWORD})
    call(a, 443, "PUT", "/account/vacation", {"enabled": True, "text": "Away."}, fred)
    assert_receives_and_sends(site)

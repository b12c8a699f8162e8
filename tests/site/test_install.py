"""docs/install.md word for word: a complete site on four fresh hosts, and one with two frontends."""
import contextlib
import http.client
import json
import os
import re

import pytest

from mail_site import Internet, blocks, fresh_hosts
from packaged import PASSWORD, follow, manual, steps

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")


def test_the_manual_leads_to_a_site_that_receives_and_sends(tmp_path):
    with fresh_hosts(tmp_path, dict(re.findall(r"^\| `(\w+)\.example\.org` \| ([\d.]+) \|", manual("install.md"), re.M))) as site:
        *installation, status = steps("install.md")
        printed = follow(site, installation)
        print(printed)
        assert printed.index("roost-mupdate: waits for other hosts") < printed.index("roost-frontend: ready") < printed.index("is running.")
        assert "All is well" in follow(site, [status])
        site["dir"].sh(f"echo '{PASSWORD}' | roost user passwd fred; roost user vacation fred --on --text Away.")
        with contextlib.closing(Internet(site["front1"])) as internet:
            subject = internet.send("a@elsewhere.test", "fred@example.org")
            internet.await_stored("fred", [subject])
            assert internet.received("a@elsewhere.test", subject)[1] == "example.org"
            subject = internet.send("fred@example.org", "b@elsewhere.test", internet.submission("fred"))
            assert internet.received("b@elsewhere.test", subject) == ("fred@example.org", "example.org")


def test_two_frontends_share_logins_and_sign_alike(tmp_path):
    def call(host, port, method, path, body=None, cookie=""):
        """Returns the cookie that the answer sets."""
        headers = {"Host": f"mail.example.org:{port}", "Origin": f"https://mail.example.org:{port}", "Content-Type": "application/json", "Cookie": cookie}
        with site.network(), contextlib.closing(http.client.HTTPSConnection(host.address, port, context=internet.tls)) as client:
            client.request(method, "/api/v1" + path, body and json.dumps(body), headers)
            response = client.getresponse()
            assert response.status < 300, response.read()
            return response.getheader("Set-Cookie", "").split(";")[0]

    with fresh_hosts(tmp_path, {"a": "192.0.2.1", "b": "192.0.2.2", "c": "192.0.2.3"}) as site:
        a, b, _ = site
        follow(site, [("every host", "systemctl mask etcd; apt-get install -y etcd-server ./roost_*.deb"), ("`a` `b`", "apt-get install -y postfix")])
        a.sh(blocks("install.md", "Two hosts and a small third one")[0])
        a.sh("for host in b c; do roost setup invite $host.example.org | ssh root@$host.example.org roost setup join; done")
        assert "is running." in a.sh("roost setup")
        with contextlib.closing(Internet(b)) as internet:
            admin = call(a, 8443, "POST", "/login", {"name": "admin", "password": a.sh("cat /etc/roost/setup/passwords/admin")})
            call(b, 8443, "POST", "/users", {"name": "fred", "password": PASSWORD}, admin)
            fred = call(b, 443, "POST", "/login", {"name": "fred@example.org", "password": PASSWORD})
            call(a, 443, "PUT", "/account/vacation", {"enabled": True, "text": "Away."}, fred)
            internet.await_stored("fred", [internet.send("", "fred@example.org")])
            subject = internet.send("fred@example.org", "b@elsewhere.test", internet.submission("fred"))
            assert internet.received("b@elsewhere.test", subject) == ("fred@example.org", "example.org")
        assert a.sh("cat /etc/roost/dkim.txt") == b.sh("cat /etc/roost/dkim.txt")

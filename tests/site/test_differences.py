"""On a real site, the status names local edits that make hosts disagree, and Postfix bounces nothing because of them."""
import contextlib
import json

import pytest

import internet
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
KINDS = "settings_differ", "mta_accepts_larger_messages"
GRACE_S = 20


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("differences"))) as site:
        site.set_up("--host first.example.org")
        site.second = site.add_host("second", "192.0.2.2")
        site.set_up_all_hosts("--add-host second.example.org")
        yield site


def problems(site):
    report = json.loads(site.sh("roost status --json"))["health"]
    return {p["subject"]: p for p in report["problems"] if p["kind"] in KINDS}


def ages_of_settings(site):
    pages = [json.loads(host.sh(f"curl -s http://localhost:{port}/status.json")) for host in (site.host, site.second) for port in (8080, 8081)]
    return [page["settings"]["age_s"] for page in pages + [page["login_process"] for page in pages if "login_process" in page]]


def rcpt_code(site, name, address):
    with site.smtp(name) as smtp:
        assert smtp.mail("pat@example.net")[0] == 250
        return smtp.rcpt(address)[0]


def test_a_new_site_has_no_difference(site):
    wait_for(lambda: min(ages_of_settings(site)) >= GRACE_S, "the settings are no longer new", 120)
    assert not problems(site)


def test_local_edits_are_named(site):
    second, hosts = site.second, ("first.example.org", "second.example.org")
    assert [rcpt_code(site, name, "nobody@example.org") for name in hosts] == [550, 550]
    second.sh("echo 'user_forwarding: no' >> /etc/roost/backend-*.conf; echo 'autocreate_post: yes' >> /etc/roost/frontend.conf;"
              "postconf message_size_limit=60000000; systemctl reload postfix 'roost-backend@*' roost-frontend")
    wait_for(lambda: [rcpt_code(site, name, "nobody@example.org") for name in hosts] == [451, 451], "both hosts defer")
    assert [rcpt_code(site, name, "fred@example.org") for name in hosts] == [250, 250]
    found = wait_for(lambda: len(found := problems(site)) == 3 and found, "three problems", 150)
    assert "no on backenda2" in found["backends/user_forwarding"]["text"] and "backenda1" in found["backends/user_forwarding"]["text"]
    assert "roost config set autocreate_post VALUE" in found["frontends/autocreate_post"]["advice"]
    assert "up to 60000000 bytes" in found["front2"]["text"]

    second.sh("echo 'differing_keys: user_forwarding' >> /etc/roost/backend-*.conf; sed -i /^autocreate_post/d /etc/roost/frontend.conf;"
              "postconf message_size_limit=50000000; systemctl reload postfix 'roost-backend@*' roost-frontend")
    wait_for(lambda: [rcpt_code(site, name, "nobody@example.org") for name in hosts] == [550, 550], "both hosts refuse again")
    wait_for(lambda: min(ages_of_settings(site)) >= GRACE_S, "the settings are no longer new", 120)
    assert not problems(site)

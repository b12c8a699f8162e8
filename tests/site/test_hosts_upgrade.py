"""A site of 0.4.0 or of the last release on three hosts is upgraded, runs setup again, and then loses its first host with mail in the queue."""
import contextlib
import json
from pathlib import Path

import pytest

import internet
import released
from packaged import PASSWORD
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
RELEASES = {"0.4.0": "ed245a5d475742a55e821a2836ce9afa35f38c1e", "last": released.LAST}
RULES = "grep -v '^#' /etc/roost/setup/plan"


@pytest.fixture(scope="module", params=RELEASES)
def site(request, tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("hosts-upgrade"))) as site:
        program = Path(released.executable(RELEASES[request.param]))
        site.release_name = request.param
        site.add_first_host(program)
        site.sh(f"roost setup --domain example.org --user fred; echo '{PASSWORD}' | roost user passwd fred")
        for number, name in (2, "second"), (3, "third"):
            site.add_host(name, f"192.0.2.{number}", program)
        site.set_up_all_hosts("--add-host second.example.org --add-host third.example.org")
        site.sh("roost setup")
        site.confirm_key()
        site.publish_domain("example.org")
        site.stored("fred", site.deliver("fred@example.org"))
        site.sh("roost backup")
        yield site


def test_setup_and_its_invitations_share_the_plan(site):
    rules = site.sh(RULES)
    for host in site.hosts:
        site.install(host)
        host.sh("/usr/share/roost/restart")
    site.set_up_all_hosts()
    if site.release_name == "last":
        assert [host.sh(RULES) for host in site.hosts] == [rules] * 3
    assert [host["state"] for host in json.loads(site.hosts["third"].sh("roost host list --json"))["hosts"]] == ["up"] * 3
    assert "invite" not in site.hosts["third"].sh("roost setup --spf-include example.net")
    site.host.until("roost status --check", 240)


def test_the_first_host_is_replaced(site):
    first, slow = site.host, site.add_provider("example.com", "192.0.2.98")
    slow.server.set_down(True)
    queued = site.submit("fred", "kim@example.com")
    first.erase()
    first.boot()
    site.install(first)
    site.host = site.hosts["second"]
    site.sh("roost host replace first.example.org; rm -f .ssh/known_hosts; roost setup invite first.example.org | ssh root@first.example.org roost setup join")
    slow.server.set_down(False)
    wait_for(lambda: slow.mails(queued) or not site.sh("roost queue retry --all"), "the lost host's mail is sent", 120, pause=2)
    site.host.until("roost status --check", 240)
    assert "1 of 1 messages added" in first.sh("roost restore --user fred --as fred-then")

"""The status names nginx and PHP when they are stopped."""
import json

import pytest

from roost import wait_for

CONFIG = "/etc/roost/frontend.conf"


def problems(site):
    return [p for p in json.loads(site.sh("roost status --json"))["health"]["problems"] if p["kind"].startswith("mail_p")]


@pytest.fixture(scope="module", autouse=True)
def frequent_checks(site):
    site.sh(f"test -e /etc/nginx/conf.d/roost.conf || roost setup --webmail; echo 'mail_probe_interval_s: 1' >>{CONFIG}; systemctl reload roost-frontend")
    yield
    site.sh(f"sed -i /^mail_probe_interval_s/d {CONFIG}; systemctl reload roost-frontend")


@pytest.mark.parametrize("program, words", [("nginx", "JMAP and DAV cannot be reached"), ("php", "webmail is down")])
def test_a_stopped_program_is_named_alone(site, program, words):
    unit = site.sh(f"grep '^{program} ' /etc/roost/mail-programs").split()[2]
    with site.stopped(unit):
        wait_for(lambda: [(p["subject"], words in p["text"]) for p in problems(site)] == [(f"front1/{unit}", True)], f"the status names {unit}", 90, pause=0.5)
    wait_for(lambda: not problems(site), "the path is proved again", 90, pause=0.5)

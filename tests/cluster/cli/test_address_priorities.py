"""The priorities that `roost setup watch-address` gives to keepalived. tests/site/test_service_address.py has the real keepalived."""
import json
import time

import pytest

import schedule
from hosts import add_address, own_network
from machines import Machine, answering
from roost import wait_for

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="the service works in rounds of a second")

ADDRESS = "192.0.2.40"
A, B, C = "127.0.0.1", "127.0.0.2", "127.0.0.3"
AWAY, ALSO_AWAY = "198.51.100.1", "198.51.100.2"  # the test's network has no route to these
STAY_OUT = -254


@pytest.fixture
def machine():
    with own_network():
        yield Machine("a.test")


def configure(machine, hosts, mupdates=None, own=A):
    lines = {"address": [ADDRESS], "router-id": ["7"], "interface": ["lo"], "host": [own], "hosts": hosts, "frontends": hosts, "mupdates": mupdates or hosts}
    (machine.etc / "service-address.settings").write_text("".join(f"{name} {' '.join(words)}\n" for name, words in lines.items()))


def priority(machine):
    return int((machine.run / "roost-address/priority").read_text())


def run_round(machine):
    machine.roost("setup", "watch-address", "--once")
    return priority(machine)


def frontend(address=A, is_ready=True, failed=(), certificate_s=3600):
    now = int(time.time())
    return answering(address, body=json.dumps({
        "ready": is_ready, "mail_path": {"parts": [{"name": name, "state": "failed"} for name in failed]},
        "public_certificates": [{"default": True, "not_before": now - 7200, "not_after": now + certificate_s}]}))


def test_a_fault_outweighs_the_holders_bonus_and_that_outweighs_the_rank(machine):
    def rate(own, **state):
        configure(machine, [A, B], own=own)
        with frontend(own, **state):
            return run_round(machine)

    first, second = rate(A), rate(B)
    with_fault, expired = rate(A, failed=["smtp"]), rate(A, certificate_s=-1)
    with_faults = rate(B, failed=["smtp", "filter", "webmail"])
    assert rate(A, failed=["dns", "delivery"]) == first, "these depend on other hosts"
    add_address(ADDRESS)
    assert rate(B) > first > second > rate(A, failed=["smtp"]) > with_fault == expired > with_faults > rate(A, is_ready=False) > 0


@pytest.mark.parametrize("hosts, mupdates, stays_out", [
    ([A, B, AWAY], None, False), ([A, B, AWAY, ALSO_AWAY], [A, B, AWAY], False), ([A, B, AWAY, ALSO_AWAY], [A, AWAY, ALSO_AWAY], True),
    ([A, B, AWAY, ALSO_AWAY], [A, AWAY], True)])
def test_only_one_side_of_a_split_network_takes_the_address(machine, hosts, mupdates, stays_out):
    configure(machine, hosts, mupdates)
    assert (run_round(machine) == STAY_OUT) == stays_out


def test_a_host_that_another_one_rejects_stays_out(machine):
    configure(machine, [A, B, C])
    with answering(B, 403), answering(C):
        assert run_round(machine) == STAY_OUT


def test_the_holder_gives_up_only_if_no_host_admits_it(machine):
    configure(machine, [A, B, C])
    add_address(ADDRESS)
    with answering(B, 403), answering(C) as admitting, machine.service("setup", "watch-address"):
        time.sleep(10)
        assert priority(machine) > 0
        admitting.code = 403
        wait_for(lambda: priority(machine) == STAY_OUT, "it gives up")
        admitting.code = 200
        wait_for(lambda: priority(machine) > 0, "it takes part again")


@pytest.mark.parametrize("holds, others", [(False, [B]), (True, [B, AWAY, ALSO_AWAY])], ids=["not the holder", "cut off"])
def test_the_hook_runs_only_on_a_holder_that_is_not_cut_off(machine, holds, others):
    (machine.etc / "service-address-hook").write_text("touch /run/moved\n")
    configure(machine, [A, *others])
    if holds:
        add_address(ADDRESS)
    with machine.service("setup", "watch-address"):
        time.sleep(10)
        assert not (machine.run / "moved").exists() and (priority(machine) == STAY_OUT) == holds
        configure(machine, [A, B])
        add_address(ADDRESS)
        wait_for((machine.run / "moved").exists, "the hook runs")


def test_a_holder_whose_hook_fails_lets_another_host_try(machine):
    configure(machine, [A, B])
    with frontend():
        without_address = run_round(machine)
        (machine.etc / "service-address-hook").write_text("exit 3\n")
        add_address(ADDRESS)
        with machine.service("setup", "watch-address"):
            wait_for(lambda: "failed with status 3" in machine.log.read_text() and priority(machine) < without_address, "its priority falls")

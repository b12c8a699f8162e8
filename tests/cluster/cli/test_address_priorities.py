"""The priorities that `roost setup watch-address` gives to keepalived. tests/site/test_service_address.py has the real keepalived."""
import json
import shutil
import socket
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


def page(is_ready=True, failed=(), failing=(), certificate_s=3600, **trial):
    now = int(time.time())
    parts = [{"name": name, "state": "failed" if name in failed else "unknown", "failing": True} for name in (*failed, *failing)]
    return json.dumps({"ready": is_ready, "mail_path": {"parts": parts, "trial": trial},
                       "public_certificates": [{"default": True, "not_before": now - 7200, "not_after": now + certificate_s}]})


def frontend(address=A, **state):
    return answering(address, body=page(**state))


def set_size_limit(machine, limit):
    """Postfix's queue is on the test's own disk."""
    (machine.root / "incoming").mkdir(exist_ok=True)
    machine.add_program("postconf", f"#!/bin/sh\necho {machine.root}; echo {limit}; echo 0\n")
    (machine.etc.parent / "postfix").mkdir(exist_ok=True)
    (machine.etc.parent / "postfix/main.cf").write_text(f"message_size_limit = {limit}\n")


def requests(server, path):
    return server.paths.count(f"/healthz?{path}")


def await_rounds(server, count):
    end = server.paths.count("/status.json") + count
    wait_for(lambda: server.paths.count("/status.json") >= end, "the watcher runs its rounds", 60)


def test_a_fault_outweighs_the_holders_bonus_and_that_outweighs_the_rank(machine):
    def rate(own, **state):
        configure(machine, [A, B], own=own)
        with frontend(own, **state):
            return run_round(machine)

    first, second = rate(A), rate(B)
    with_fault, expired = rate(A, failed=["nginx"]), rate(A, certificate_s=-1)
    with_faults = rate(B, failed=["nginx", "filter", "webmail"])
    assert rate(A, failed=["dns", "delivery"]) == first, "these depend on other hosts"
    add_address(ADDRESS)
    assert rate(B) > first > second > rate(A, failed=["nginx"]) > with_fault == expired > with_faults > rate(A, failures=2) > rate(A, is_ready=False) > 0
    assert rate(A, failures=2) == rate(A, failed=["smtp"]) == rate(A, failed=["clamav"]) == rate(A, failed=["incoming", "outgoing", "php"]), "a host that refuses mail has one fault"


def test_a_spool_needs_half_as_much_again_as_the_largest_message(machine):
    configure(machine, [A, B])
    free = shutil.disk_usage(machine.root).free
    with frontend() as own:
        set_size_limit(machine, free // 2)
        sound = run_round(machine)
        own.body = page(failures=2)
        failing = run_round(machine)
        own.body = page()
        set_size_limit(machine, free * 9 // 10)
        assert sound > failing > run_round(machine) > 0


def test_trials_run_only_while_clients_connect_or_wait(machine):
    configure(machine, [A, B])
    add_address(ADDRESS)
    (machine.etc / "mail-programs").write_text("submission 127.0.0.1:5870 postfix\n")
    with socket.create_server(("127.0.0.1", 5870)), frontend() as own, frontend(B) as other, machine.service("setup", "watch-address"):
        await_rounds(own, 10)
        assert set(own.paths + other.paths) == {"/healthz", "/status.json"}
        own.body = page(clients=1)
        await_rounds(own, 10)
        assert requests(own, "trial") == 1
        with socket.create_connection(("127.0.0.1", 5870)):
            wait_for(lambda: requests(own, "thorough_trial"), "a client that waits is noticed")
        assert not requests(other, "thorough_trial")


def test_the_holder_keeps_its_priority_in_doubt_and_lets_the_others_check_themselves(machine):
    configure(machine, [A, B])
    with frontend() as own, frontend(B) as other:
        sound = run_round(machine)
        for doubt in page(failures=1), page(failing=["outgoing"]):
            own.body = doubt
            assert run_round(machine) < sound, "a host in doubt does not take the address"
        add_address(ADDRESS)
        with machine.service("setup", "watch-address"):
            wait_for(lambda: requests(other, "thorough_trial"), "the other host is asked")
            assert priority(machine) > sound


def test_each_loss_by_failed_probes_keeps_a_host_out_for_longer(machine):
    def seconds_until_trusted():
        own.body = page()
        began = time.monotonic()
        wait_for(lambda: priority(machine) == sound, "it is trusted again", 150, pause=1)
        return time.monotonic() - began

    configure(machine, [A, B])
    with frontend() as own:
        sound, waits = run_round(machine), []
        with machine.service("setup", "watch-address"):
            for holds in True, True, False:
                if holds:
                    add_address(ADDRESS)
                    wait_for(lambda: priority(machine) > sound, "it is the holder")
                own.body = page(failures=2)
                wait_for(lambda: priority(machine) < sound, "its priority falls")
                add_address("203.0.113.1")  # this replaces the service address
                wait_for(lambda: "does not hold" in machine.log.read_text().splitlines()[-1], "it has lost the address")
                waits.append(seconds_until_trusted())
    assert waits == pytest.approx([30, 60, 120], abs=3), "the last is a fault that it shares with the holder"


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

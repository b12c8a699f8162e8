"""The order, the seal and the turn of a site's shared plan, and the checks before a host leaves.

The machines lack the addresses of the plan's hosts, so setup publishes and fetches revisions there, but installs nothing.
tests/site/test_hosts.py has real hosts."""
import base64
import concurrent.futures
import contextlib
import hashlib
import json
import re
import shutil
import time
import types

import pytest

import schedule
from hosts import add_address, edit, own_network
from machines import Machine, answering, revision
from registry import connect
from roost import Murder, status, wait_for

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="the services work in rounds of ten seconds")

NEW_SITE_KEYS = "defaultacl", "domain_admins_keep_names", "refuse_digest_passwords", "socketmap_splits_aliases"
FIRST, SECOND = "192.0.2.2", "192.0.2.3"
SERVICE_ADDRESS = "203.0.113.40"
MUPDATE_PORT = 3905
HOLDER_PATIENCE_ROUNDS = 3  # as in address_watch.c


@pytest.fixture
def site():
    with own_network(), Murder(backends={"backenda": ["backenda1", "backenda2"]}) as m:
        add_address("192.0.2.1")  # the hosts' addresses then lead to loopback too
        m.add_frontend({"member": "front1"})
        first, second = Machine("first.test"), Machine("second.test")
        for machine in first, second:
            shutil.copy(m.config, machine.etc / "admin.conf")
            (machine.etc / "frontend.conf").touch()
        first.roost("setup", "--dir", "/etc/roost/setup", "--files-only", "--domain", "example.org", "--host", FIRST, "--add-host", SECOND)
        first.roost("setup")
        shutil.copytree(first.etc / "setup", second.etc / "setup")
        with contextlib.closing(connect(m)) as registry:
            yield types.SimpleNamespace(m=m, first=first, second=second, registry=registry)


def change(machine, word, *options, **more):
    return machine.roost("setup", "--spf-include", f"{word}.example.net", *options, **more)


def changes(machine, file="plan"):
    return re.findall(r"(?m)^spf-include (\w+)", (machine.etc / "setup" / file).read_text())


def boot(machine):
    """Returns the units that it has stopped."""
    machine.roost("host", "serve", "--before-start")
    return [call.removeprefix("stop ") for call in machine.systemctl_calls() if call.startswith("stop ")]


def give_key(machine, host):
    """The machine then finds itself in the plan, and has applied the present settings."""
    key = (machine.etc / f"setup/private/{host}.key").read_bytes()
    (machine.etc / ".setup/key.pem").write_bytes(hashlib.sha256(key).digest())
    settings = hashlib.sha256((machine.setup / "private/settings.conf").read_bytes()).hexdigest()[:20]
    (machine.etc / ".setup/settings").write_text(f"private/files/{settings}")


@contextlib.contextmanager
def without_directory(machine):
    away = (machine.etc / "admin.conf").rename(machine.root / "admin.conf")
    yield
    away.rename(machine.etc / "admin.conf")


def sealed(content):
    return {"sealed": base64.b64encode(content).decode()}


def wait_for_repair(site, wrong):
    site.registry.put("site/plan", wrong)
    wait_for(lambda: site.registry.get("site/plan") not in (wrong, None), "the plan is stored again", 60)


def test_a_change_builds_on_the_newest_revision_and_no_host_goes_back(site):
    change(site.first, "one")
    old = site.registry.get("site/plan")
    change(site.second, "two")
    boot(site.first)
    assert changes(site.first) == changes(site.second) == ["one", "two"]
    site.registry.put("site/plan", old)
    boot(site.first)
    assert changes(site.first) == ["one", "two"]
    change(site.first, "three")
    boot(site.second)
    assert changes(site.second) == ["one", "two", "three"]


def test_only_a_revision_with_the_seal_is_taken(site):
    boot(site.second)
    before = revision(site.second.setup)
    change(site.first, "one")
    genuine = base64.b64decode(site.registry.get("site/plan")["sealed"])
    assert (site.first.etc / "setup/passwords/admin").read_bytes().strip() not in genuine
    for content in genuine[:-1] + bytes([genuine[-1] ^ 1]), json.dumps(revision(site.first.setup)).encode():
        site.registry.put("site/plan", sealed(content))
        boot(site.second)
        assert revision(site.second.setup) == before
    site.registry.put("site/plan", sealed(genuine))
    boot(site.second)
    assert changes(site.second) == ["one"]


def test_a_host_with_another_key_does_not_replace_the_plan(site):
    stored = site.registry.get("site/plan")
    (site.second.etc / "setup/private/plan.key").write_text("ab" * 32 + "\n")
    assert "lacks the key" in change(site.second, "one", status=1)
    assert site.registry.get("site/plan") == stored


def test_the_service_repairs_an_old_altered_or_lost_plan(site):
    old = site.registry.get("site/plan")
    change(site.first, "one")
    with site.first.service("host", "serve"):
        for wrong in old, sealed(b"altered"), None:
            wait_for_repair(site, wrong)
    boot(site.second)
    assert changes(site.second) == ["one"]


def test_a_revision_that_arrives_during_a_change_is_not_overwritten(site):
    old = site.registry.get("site/plan")
    change(site.first, "one")
    newer = site.registry.get("site/plan")
    site.registry.put("site/plan", old)
    with concurrent.futures.ThreadPoolExecutor() as pool, schedule.faults("blocked,command:setup*/main,rename*:*last-run*"):
        late = pool.submit(change, site.second, "two", status=1)
        wait_for(lambda: changes(site.second), "the change is about to be published")
        site.registry.put("site/plan", newer)
    assert "first.test has changed the plan meanwhile" in late.result()
    assert site.registry.get("site/plan") == newer


@pytest.mark.parametrize("winner_stores_first", [True, False])
def test_both_hosts_choose_the_same_of_two_revisions_with_one_serial(site, winner_stores_first):
    for machine, word in (site.first, "one"), (site.second, "two"):
        with without_directory(machine):
            change(machine, word)
    loser, winner = sorted([site.first, site.second], key=lambda machine: revision(machine.setup)["history"][0])
    lost, won = changes(loser), revision(winner.setup)
    for machine in (winner, loser) if winner_stores_first else (loser, winner):
        with machine.service("host", "serve"):
            wait_for(lambda: "error" in machine.log.read_text(), "a round has ended")  # the machine is not among the hosts
    boot(loser)
    assert revision(loser.setup) == revision(winner.setup) == won
    assert changes(loser, "plan.old") == lost
    assert "whose version has won" in loser.roost("setup", status=1)


def test_an_unpublished_edit_is_kept_or_saved(site):
    edit(site.second.etc / "setup/plan", "alerts postmaster\n", "alerts postmaster\nspf-include edited.example.net\n")
    site.first.roost("setup")
    boot(site.second)
    assert changes(site.second) == ["edited"]
    change(site.first, "one")
    boot(site.second)
    assert (changes(site.second), changes(site.second, "plan.old")) == (["one"], ["edited"])


def test_the_survivors_plan_outranks_its_partners_and_that_one_yields(site):
    give_key(site.first, FIRST)
    give_key(site.second, SECOND)
    (site.first.etc / "mupdate.conf").touch()
    with without_directory(site.first):
        for word in "one", "two", "three":
            change(site.first, word)
    with answering(FIRST):
        assert "still answers" in site.second.roost("host", "alone", status=1)
    assert "run `roost host alone` first" in site.second.roost("host", "remove", FIRST, status=1)
    site.second.roost("host", "alone")
    assert {"roost-frontend", "roost-mupdate"} <= set(boot(site.first))
    assert revision(site.first.setup) == revision(site.second.setup)


@pytest.mark.parametrize("age_s, answers, is_free", [(0, False, False), (60, True, False), (60, False, True), (1000, True, True)])
def test_a_command_waits_for_the_turn_unless_that_is_abandoned(site, age_s, answers, is_free):
    turn = {"host": SECOND, "since": int(time.time()) - age_s}
    site.registry.put("site/restart", turn)
    with answering(SECOND) if answers else contextlib.nullcontext():
        change(site.first, "one", "--wait", 2, status=0 if is_free else 1)
    assert (changes(site.first), site.registry.get("site/restart")) == ((["one"], None) if is_free else ([], turn))


def test_the_service_waits_for_the_turn_too(site):
    serial, turn = revision(site.first.setup)["serial"], {"host": SECOND, "since": int(time.time())}
    site.registry.put("site/restart", turn)
    (site.first.etc / "setup/private/renewed.pem").write_text("a certificate")
    with answering(SECOND), site.first.service("host", "serve"):
        for _ in range(2):  # each repair shows that a round has begun
            wait_for_repair(site, None)
        assert (revision(site.first.setup)["serial"], site.registry.get("site/restart")) == (serial, turn)
        site.registry.put("site/restart", None)
        wait_for(lambda: "private/renewed.pem" in revision(site.first.setup)["files"], "the service publishes the file")


def test_a_replaced_machine_stops_and_cannot_change_the_plan(site):
    give_key(site.first, FIRST)
    give_key(site.second, SECOND)
    assert boot(site.second) == []
    with answering(SECOND):
        assert "is running" in site.first.roost("host", "replace", SECOND, status=1)
    site.first.roost("host", "replace", SECOND)
    assert {"roost-frontend", "roost-mupdate", "roost-copies"} <= set(boot(site.second))
    assert "was removed from the site or replaced" in change(site.second, "one", status=1)
    assert boot(site.first) == []


@pytest.mark.parametrize("own, other, code, pauses", [(SECOND, FIRST, 200, False), (SECOND, FIRST, 403, True), (FIRST, SECOND, 200, True)],
                         ids=["admitted", "refused", "partner has a directory"])
def test_a_machine_without_its_directory_pauses_if_the_site_has_continued_without_it(site, own, other, code, pauses):
    give_key(site.first, own)
    shutil.rmtree(site.first.etc / "setup/hosts")  # its admin.conf is tried too
    with without_directory(site.first):
        assert boot(site.first) == []
        with answering(other, code), answering(other, port=MUPDATE_PORT):
            assert ("roost-frontend" in boot(site.first)) == pauses


@pytest.mark.parametrize("late_s", [1, 8])
@pytest.mark.parametrize("own, other", [(SECOND, FIRST), (FIRST, SECOND)], ids=["refused", "partner has a directory"])
def test_a_machine_pauses_too_if_its_network_works_only_some_time_after_the_boot(site, own, other, late_s):
    give_key(site.first, own)
    shutil.rmtree(site.first.etc / "setup/hosts")
    with without_directory(site.first), concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(boot, site.first)
        time.sleep(late_s)
        with answering(other, 403), answering(other, port=MUPDATE_PORT):
            assert "roost-frontend" in stopped.result()


def test_a_host_leaves_only_if_the_others_have_its_mail_and_a_frontend(site):
    give_key(site.first, FIRST)
    assert "no other host has a running frontend" in site.first.roost("host", "maintenance", FIRST, status=1)
    assert "is this host" in site.first.roost("host", "remove", FIRST, status=1)
    first, second = site.m.members.values()
    if site.m.wait_master() is first:
        site.m.roost("failover", "backenda")
    site.m.kill_replica(second, first)
    for action in "maintenance", "remove":
        assert "may have its only mail" in site.first.roost("host", action, SECOND, status=1)


def test_only_one_host_is_in_maintenance(site):
    assert "does not follow the plan yet" in site.first.roost("host", "maintenance", SECOND, status=1)
    host = revision(site.first.setup)["summary"]["hosts"][1]
    site.registry.put(f"host/{host['id']}", {"key": host["key"]})
    site.first.roost("host", "maintenance", SECOND)
    for words in ("maintenance", FIRST), ("add", "192.0.2.4"):
        assert f"{SECOND} is in maintenance" in site.second.roost("host", *words, status=1)


def report(site, index, **more):
    """As a host does that has applied the plan."""
    plan = revision(site.first.setup)
    host = plan["summary"]["hosts"][index]
    site.registry.put(f"host/{host['id']}", {"key": host["key"], "fetched": plan["serial"], "serial": 10 ** 6, **more})


def test_settings_reach_the_other_host_and_wait_for_its_upgrade(site):
    def knows(*keys):
        digests = " ".join(hashlib.sha256(key.encode()).hexdigest()[:6] for key in (*NEW_SITE_KEYS, *keys))
        return {"known_keys": digests, "known_keys_at": revision(site.first.setup)["serial"]}

    for record, cause in (({}, "would ignore the settings"), (knows(), "does not know quotawarn"), (knows("quotawarn") | {"known_keys_at": 0}, "would ignore")):
        report(site, 1, **record)
        error = site.first.roost("config", "set", "quotawarn", "70", status=1).stderr
        assert f"{SECOND} runs an earlier release" in error and cause in error
        assert "quotawarn" not in site.first.roost("config", "show")
    report(site, 1, **knows("quotawarn"))
    site.first.roost("config", "set", "quotawarn", "70")
    boot(site.second)
    assert re.search(r"quotawarn +70 +site", site.second.roost("config", "show"))
    assert not (site.second.setup / "private/settings.previous").exists(), "no later fault undoes it"


def test_the_virus_scanner_waits_for_every_host(site):
    digests = " ".join(hashlib.sha256(key.encode()).hexdigest()[:6] for key in (*NEW_SITE_KEYS, "virus_scanner"))
    before = revision(site.first.setup)["serial"]
    for lack, advice in ("rspamd", "install rspamd"), ("clamav", "install clamav-daemon"), ("signatures", "freshclam"):
        report(site, 1, known_keys=digests, known_keys_at=before, scanner_lacks=lack)
        error = site.first.roost("config", "set", "virus_scanner", "clamav", status=1).stderr
        assert f"no host was changed, because {SECOND} lacks" in error and advice in error
    assert revision(site.first.setup)["serial"] == before
    report(site, 1, known_keys=digests, known_keys_at=before)
    site.first.roost("config", "set", "virus_scanner", "clamav")


def test_a_change_that_another_host_cannot_apply_is_undone(site):
    digests = " ".join(hashlib.sha256(key.encode()).hexdigest()[:6] for key in (*NEW_SITE_KEYS, "quotawarn"))
    report(site, 1, known_keys=digests, known_keys_at=10 ** 5, fetched=10 ** 5, serial=0, error="its disk is full")
    assert "its disk is full" in site.first.roost("config", "set", "quotawarn", "70", status=1).stderr
    boot(site.second)
    assert "quotawarn" not in site.first.roost("config", "show") + site.second.roost("config", "show")


def test_a_host_that_lacks_settings_does_not_serve_after_a_boot(site):
    give_key(site.second, SECOND)
    change(site.first, "one")
    assert boot(site.second) == []
    site.first.roost("config", "set", "quotawarn", "70")
    assert "roost-frontend" in boot(site.second)


@pytest.fixture
def pair(site):
    """Both hosts have joined and have a service address. The one frontend answers for both."""
    for machine, host, row in zip((site.first, site.second), (FIRST, SECOND), revision(site.first.setup)["summary"]["hosts"]):
        give_key(machine, host)
        site.registry.put(f"host/{row['id']}", {"key": row["key"]})
        (machine.etc / "service-address.settings").write_text(
            f"address {SERVICE_ADDRESS}\nrouter-id 7\ninterface lo\nhost {host}\nhosts {FIRST} {SECOND}\nfrontends {FIRST} {SECOND}\nmupdates {FIRST}\n")
    wait_for(lambda: status(site.m.frontends[0])["uptime_s"] > 2, "the frontend is older than any notice")

    def page():
        return json.dumps(status(site.m.frontends[0]))
    with answering(FIRST, body=page), answering(SECOND, body=page) as site.second_port:
        yield site


def shut_down(machine):
    machine.set_state("stopping")
    printed = machine.roost("host", "serve", "--before-shutdown")
    machine.set_state("running")
    return printed


def await_rounds(machine, count):
    """Each round of the watcher ends by writing the priority, if that file is missing."""
    priority = machine.run / "roost-address/priority"
    for _ in range(count):
        priority.unlink(missing_ok=True)
        wait_for(priority.exists, "the watcher ends a round")


@contextlib.contextmanager
def watching(machine):
    """The watcher runs a complete round before the block, and one after it."""
    with machine.service("setup", "watch-address"):
        await_rounds(machine, 1)
        yield
        await_rounds(machine, 2)


def keeps_address_when_cut_off(machine):
    add_address(SERVICE_ADDRESS)  # this replaces the hosts' network
    with watching(machine):
        await_rounds(machine, HOLDER_PATIENCE_ROUNDS)
    add_address("192.0.2.1")
    return int((machine.run / "roost-address/priority").read_text()) > 0


def winners(site):
    return [machine for machine in (site.first, site.second) if keeps_address_when_cut_off(machine)]


def test_a_reboot_lends_the_right_to_the_address_and_never_both_hosts_have_it(pair):
    first, second = pair.first, pair.second
    with watching(second):
        first.roost("host", "serve", "--before-shutdown")
    assert "reboot" not in pair.registry.get("host/1") and winners(pair) == [first], "only the unit has stopped"
    with watching(second):
        shut_down(first)
    assert winners(pair) == [second]
    with first.service("host", "serve"), watching(second):
        wait_for(lambda: not (first.etc / ".setup/address-right-given").exists(), "the host has reclaimed its right", 60)
    assert "reboot" not in pair.registry.get("host/1") and winners(pair) == [first]


def test_a_host_reclaims_its_right_only_after_its_partner_has_seen_the_return(pair):
    with watching(pair.second):
        shut_down(pair.first)
    pair.second_port.body = pair.second_port.body()  # its frontend has lost the directory, and keeps the notice
    with pair.first.service("host", "serve"):
        wait_for(lambda: "reboot" not in pair.registry.get("host/1"), "the host is back", 60)
        wait_for_repair(pair, None)  # that round has ended
    assert winners(pair) == [pair.second]


def test_a_forged_or_repeated_notice_gives_no_right(pair):
    shut_down(pair.first)
    genuine = pair.registry.get("host/1")
    wait_for(lambda: int(time.time()) > genuine["reboot"], "the notice is older than the watcher will be")
    with watching(pair.second):
        forged = genuine | {"reboot": int(time.time())}
        pair.registry.put("host/1", forged)
        wait_for(lambda: status(pair.m.frontends[0])["site_hosts"]["hosts"][0]["reboot"] == forged["reboot"], "the frontend has the forged notice")
    assert not keeps_address_when_cut_off(pair.second)


def test_a_notice_that_outlasts_the_reboot_does_not_keep_the_right(pair):
    right = pair.second.run / "roost-address/right-received"
    with watching(pair.second):
        shut_down(pair.first)
        wait_for(right.exists, "the partner has the right")
        wait_for(lambda: not right.exists(), "the first host has answered for too long", 300, pause=1)
    assert "reboot" in pair.registry.get("host/1") and not keeps_address_when_cut_off(pair.second)


def test_hosts_that_shut_down_together_keep_their_work_and_the_usual_rule(pair):
    shut_down(pair.second)
    last_pages = [pair.second_port.body()]
    pair.second_port.body = lambda: last_pages.pop() if last_pages else "{}"  # its frontend stops after one more answer
    assert "shutting down too" in shut_down(pair.first)
    assert winners(pair) == [pair.first]

"""No error in a key that `roost setup` writes makes mail for a valid user bounce.

Each key is damaged in each daemon's file, and in all files together. The site has a network of its own, so that a misspelt address
leads nowhere. Its address is not on loopback, from which daemons accept mail without a login.
"""
import collections
import contextlib
import re
import shutil
import socket
import time

import pytest

from addresses import exchange, netstring
from hosts import Host, add_address, own_network, roost
from local import Lmtp, Refused
from policy import ask_policy
from roost import wait_for

pytestmark = pytest.mark.slow

ADDRESS = "192.0.2.1"
DAEMONS = "mupdate", "backend-backenda1", "login", "frontend"
SETTING = re.compile(r"^([\w-]+): (.*)\n", re.M)
OWNERS = {"fred@example.org": "fred", "ann@example.com": "ann@example.com", "info@example.org": "fred"}
LOOKUPS = {"domains example.org": "example.org", "domains example.com": "example.com", "aliases away@example.org": "far@elsewhere.test",
           **{f"recipients {address}": address for address in OWNERS}, **{f"senders {address}": owner for address, owner in OWNERS.items()}}
FOREIGN_DISK = 3  # a backend's exit status; `roost config check` opens no store
PAUSES_S = 0.1, 0.2, 0.4, 0.8, 1.5, 3  # of an MTA whose mail is deferred


def misspelt(word):
    """A number stays a number, and a path stays in its folder."""
    return word[:-1] + (str((int(word[-1]) + 5) % 10) if word[-1].isdigit() else "z" if word[-1] == "x" else "x")


DAMAGES = {"removed": lambda key, value: "",
           "name": lambda key, value: f"{misspelt(key)}: {value}\n",
           "value": lambda key, value: f"{key}: {misspelt(value)}\n"}


def kill_daemons(host):
    while host.processes:
        process = host.processes.popitem()[1]
        process.kill()
        process.wait()


def copy_files(source, target):
    shutil.copytree(source, target, dirs_exist_ok=True, ignore=lambda folder, names: [n for n in names if (source / folder / n).is_socket()])


@pytest.fixture(name="host")
def stopped_host(tmp_path):
    """A host with users, of which `saved` is a copy."""
    with own_network():
        add_address(ADDRESS)
        roost("setup", "--dir", tmp_path, "--files-only", "--domain", "example.org", "--host", ADDRESS, "--writers", "1")
        host = Host(tmp_path, ADDRESS)
        host.install()
        for path in host.etc.glob("*.conf"):
            path.write_text(path.read_text().replace(": /run/", f": {host.root}/").replace(": /etc/roost/", f": {host.etc}/"))
        frontend = dict(SETTING.findall((host.etc / "frontend.conf").read_text()))
        host.ports = {name: int(frontend[f"{name}_listen"].rpartition(":")[2]) for name in ("lmtp", "socketmap", "policy")}
        host.saved = tmp_path / "saved"
        assert all(starts(host, name) for name in DAEMONS)
        host.roost("wait", "ready", "-C", host.etc / "frontend.conf")
        host.roost("wait", "ready", "-C", host.etc / "backend-backenda1.conf")
        for domain in "example.org", "example.com":
            host.roost("domain", "create", domain)
        for user in "fred", "ann@example.com":
            host.roost("user", "create", user, "--no-password")
        host.roost("alias", "add", "info@example.org", "fred")
        host.roost("alias", "add", "away@example.org", "far@elsewhere.test")
        for process in reversed(host.processes.values()):
            process.terminate()
            process.wait()
        copy_files(host.root, host.saved)
        yield host
        kill_daemons(host)


def delivers(host):
    with contextlib.closing(Lmtp(f"127.0.0.1:{host.ports['lmtp']}")) as lmtp:
        replies = lmtp.deliver("kim@elsewhere.test", list(OWNERS), b"Subject: hello\r\n\r\nHello\r\n")
    assert all(code < 500 for code, _ in replies), replies
    return all(code == 250 for code, _ in replies)


def finds_addresses(host):
    with socket.create_connection(("127.0.0.1", host.ports["socketmap"]), timeout=120) as s:
        replies = dict(zip(LOOKUPS, exchange(s, b"".join(map(netstring, LOOKUPS)))))
    assert {key: reply for key, reply in replies.items() if reply != f"OK {LOOKUPS[key]}" and not reply.startswith("TEMP ")} == {}
    return sum(reply.startswith("OK ") for reply in replies.values()) == len(LOOKUPS)


def passes_policy(host):
    action = ask_policy(host.ports["policy"], protocol_state="RCPT", recipient="fred@example.org")
    assert action == "DUNNO" or action.startswith("4"), action
    return action == "DUNNO"


def serves(host):
    """Postfix defers the mail if a service does not answer."""
    results = []
    for request in finds_addresses, passes_policy, delivers:
        try:
            results.append(request(host))
        except Refused as e:
            assert e.args[0] < 500, e
            results.append(False)
        except (OSError, EOFError):
            results.append(False)
    return all(results)


def starts(host, name):
    process = host.start(name)
    wait_for(lambda: process.poll() is not None or host.lines(name, ".role.started"), f"{name} starts or exits")
    return process.poll() is None


def outcome(host, files, clues):
    """Start the site with these texts of FILES. A refusal must contain one of CLUES, and `roost config check` must predict it."""
    kill_daemons(host)
    shutil.rmtree(host.root)
    copy_files(host.saved, host.root)
    for name, text in files.items():
        (host.etc / f"{name}.conf").write_text(text)
    for name in sorted(DAEMONS, key=lambda name: name not in files):
        if not starts(host, name):
            status, error = host.processes[name].returncode, "\n".join(host.lines(name, f"roost {name.partition('-')[0]}: "))
            assert status in (1, FOREIGN_DISK) and any(clue in error for clue in clues), host.lines(name)
            if status != FOREIGN_DISK:
                host.roost("config", "check", host.etc / f"{name}.conf", status=1)
            return "refused"
    start = time.monotonic()
    for pause in PAUSES_S:
        time.sleep(pause)
        is_last = time.monotonic() - start > sum(PAUSES_S)
        if serves(host):
            return "served"
        if is_last:
            break
    return "deferred"


@pytest.mark.parametrize("scope", [*DAEMONS, "all"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_no_mail_bounces(host, damage, scope):
    texts = {name: (host.etc / f"{name}.conf").read_text() for name in (*DAEMONS, "admin")}
    values = collections.defaultdict(dict)
    for name, text in texts.items():
        for key, value in SETTING.findall(text):
            values[key][name] = value
    assert outcome(host, {}, []) == "served"
    failures = []
    for key, by_file in values.items():
        if scope == "all":
            names = list(by_file) if len(by_file) > 1 or "admin" in by_file else []
        else:
            names = by_file.keys() & {scope}
        if not names:
            continue
        files = {name: SETTING.sub(lambda line: DAMAGES[damage](*line.groups()) if line[1] == key else line[0], texts[name]) for name in names}
        try:
            print(key, outcome(host, files, [key.partition("-")[0], misspelt(key), *map(misspelt, by_file.values())]))
        except AssertionError as e:
            failures.append(f"{key}: {e}")
    assert not failures, "\n".join(failures)


def test_the_check_finds_a_path_that_is_too_long_for_the_login_process(host):
    text = re.sub("configdirectory: .*", lambda line: line[0] + "x" * 100, (host.etc / "login.conf").read_text())
    assert outcome(host, {"login": text}, ["configdirectory"]) == "refused"

"""Waiting IMAP events and the count of scripts that cannot run both follow the mail to the next master and to another server."""
import collections
import json
import re
import signal

import pytest

from managesieve import ManageSieve, install
from roost import PASSWORD, Murder, http, metrics_of, roost, wait_for

COPIES = 512


@pytest.fixture(name="m", scope="module")
def start():
    m = Murder(users=("fred", "bob", "ann", "carl"), backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, sieve=True,
               limits={"log_level": "info"}).start()
    m.front = m.add_frontend({"log_level": "info"})
    admin = m.raw(m.front.imap).login("admin")
    for user in "fred", "bob", "ann", "carl":
        ok(admin, f"CREATE user/{user} backenda")
    yield m
    m.stop()


def ok(c, command):
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return " ".join(lines)


def kill_master(m):
    master = wait_for(m.in_sync_master, "the pair is in sync")
    master.kill()
    wait_for(lambda: any(m.is_master(name) for name in m.servers["backenda"] if name != master.name), "the other member takes over")
    master.start()


def count(c, box):
    return int(re.search(r"MESSAGES (\d+)", ok(c, f"STATUS {box} (MESSAGES)"))[1])


def test_each_message_is_filtered_once(m):
    scripts = ManageSieve(m.front.sieve, "carl")
    scripts.put("events", 'require ["imapsieve", "fileinto", "imap4flags", "copy"]; if not hasflag "done" { fileinto :copy "Filed"; } addflag "done";')
    scripts.close()
    c = m.raw(m.front.imap).login("carl")
    texts = [f"Subject: {n}\r\n\r\ntext\r\n" for n in range(COPIES)]
    for command in "CREATE Box", "CREATE Filed", 'SETMETADATA Box (/shared/imapsieve/script "events")', \
            "APPEND INBOX " + " ".join(f"{{{len(text)}+}}\r\n{text}" for text in texts), "SELECT INBOX":
        ok(c, command)
    wait_for(m.in_sync_master, "the pair is in sync")
    ok(c, "COPY 1:* Box")
    wait_for(lambda: count(c, "Filed") > 0, "the script runs")
    kill_master(m)
    ok(c, "COPY 1:* Box")
    m.roost("user", "move", "carl", "backendb")
    ok(c, "EXAMINE Box")
    wait_for(lambda: re.search(r"COUNT 0\b", ok(c, "SEARCH RETURN (COUNT) UNKEYWORD done")), "all are handled", 120)
    ok(c, "EXAMINE Filed")
    subjects = collections.Counter(re.findall(r"Subject: (\d+)", ok(c, "FETCH 1:* BODY.PEEK[HEADER]")))
    assert subjects == {str(n): 2 for n in range(COPIES)}


def test_scripts_that_cannot_run_are_counted_and_listed(m, tmp_path):
    def counts():
        pages = {name: json.loads(http(f"127.0.0.1:{d.admin}", "/status.json")[1] or "{}") for name, d in m.members.items()}
        return [sum(pages[name].get("sieve_failing_scripts", 0) for name in names) for names in m.servers.values()]

    def failing():
        return wait_for(lambda: "incomplete" not in (answer := m.roost("sieve", "failing", status=None)) and (answer.returncode, answer), "the list is complete")

    install(m.front.sieve, "admin", "keep;", "site")
    install(m.front.sieve, "fred", 'require "body";\nkeep;', "part")
    install(m.front.sieve, "fred", 'require "include";\nif false {\ninclude "part";\n}')
    install(m.front.sieve, "bob", 'require "include";\ninclude :global "site";\ninclude :optional "none";\ninclude :once "main";')
    assert failing() == (0, "All active scripts can run.\n")

    # What the operator sees beforehand, with the configuration that the cluster is about to get.
    (tmp_path / "new.conf").write_text("sieve_extensions: include fileinto\n")
    (tmp_path / "password").write_text(PASSWORD + "\n")
    (tmp_path / "users").write_text("\ufefffred\r\n# nobody\r\nbob\r\n")
    audit = "sieve", "audit", f"127.0.0.1:{m.front.sieve}", "ann", "--users", tmp_path / "users", "--master", "admin", "--password-file", tmp_path / "password"
    reason = r'script "main": line 3: script "part": line 1: .*"body".*\n'
    roost(*audit, "--no-tls")
    text = roost(*audit, "--no-tls", "-C", tmp_path / "new.conf", status=1)
    assert re.fullmatch(f"fred: {reason}users: 1 with a script that will run, 1 with one that will not, 1 without, 0 not checked\n", text)
    text = roost(*audit, status=1)
    assert "STARTTLS" in text and "3 not checked" in text

    for d in m.members.values():
        d.values["sieve_extensions"] = "include fileinto"
        d.write()
        d.process.send_signal(signal.SIGHUP)
    wait_for(lambda: counts() == [1, 0], "the reload is noticed")
    assert re.fullmatch(f"fred: {reason}", failing()[1]) and failing()[0] == 1
    failure, = json.loads(m.roost("sieve", "failing", "--json", status=None))["failures"]
    assert failure["user"] == "fred" and re.fullmatch(reason, failure["problem"] + "\n")
    assert re.search(rf"\nfails +\d+  main\n.*\nThe active script cannot run: {reason}", m.roost("sieve", "list", "fred", status=None))
    assert "backenda has 1 active Sieve script that cannot run: roost sieve failing" in m.roost("status", status=None)

    admin = ManageSieve(m.front.sieve, "admin")
    admin.ok('SETACTIVE ""')
    admin.ok('DELETESCRIPT "site"')
    wait_for(lambda: counts() == [2, 0], "the missing global script is noticed")
    kill_master(m)
    wait_for(lambda: counts() == [2, 0], "the next master counts")
    m.roost("user", "move", "fred", "backendb")
    wait_for(lambda: counts() == [1, 1], "the count moves with the user")
    assert re.search(r"(?m)^roost_sieve_failing_scripts\S* 1$", metrics_of(m.members["backendb1"]))
    ManageSieve(m.front.sieve, "fred").put("part", "keep;")
    install(m.front.sieve, "bob", "keep;")
    wait_for(lambda: counts() == [0, 0], "the repairs are noticed")

"""Every command of every protocol, with its most expensive legal arguments (tests/lib/expensive.py): under a memory cap with clients
that do not read, after a move, and during a failover. A command that is added to a table fails here until it is added to that list."""
import concurrent.futures
import pathlib
import re
import resource
import signal
import socket

import pytest

import expensive
from local import Lmtp
from mupdate import Mupdate
from roost import ROOT, Murder, Raw, free_port, send_signal, wait_for

pytestmark = pytest.mark.real_time

MB = 1 << 20
BUDGET = 128 * MB  # of each daemon; the answers together are three times as large
TABLES = {
    "imap": ("imap_command.c", r'\[IMAP_\w+\] = \{ "(\w+)"'),
    "pop3": ("pop3_command.c", r'\[POP3_\w+\] = \{ "(\w+)"'),
    "lmtp": ("lmtp_command.c", r'\{ "([\w-]+)", LMTP_'),
    "sieve": ("managesieve_command.c", r'\[MANAGESIEVE_\w+\] = \{ "(\w+)"'),
    "mupdate": ("dir_commands.c", r'\{ "([A-Z]+)", (\d+), '),
    "csync": ("receive_command.c", r'\{ "([A-Z]+)", (?:NULL|"(\w+)"), receive_'),
}


def table(protocol):
    name, row = TABLES[protocol]
    path, = pathlib.Path(ROOT, "src").rglob(name)
    rows = re.findall(row, path.read_text())
    assert len(rows) >= 10, f"the table in {path} has changed its form"
    return rows


def memory(daemon, field):
    with open(f"/proc/{daemon.process.pid}/status") as f:
        return int(re.search(field + r":\s*(\d+)", f.read())[1]) * 1024


def wait_for_answer(run):
    """Waits until the answer begins, and leaves it unread."""
    assert run.socket.recv(1, socket.MSG_PEEK), run.command.text[:60]


def move_to_pair(site):
    for user in expensive.USERS:
        site.roost("user", "move", user, "backenda", timeout=None)


def run_all(site, before=lambda: None, while_unread=lambda runs: None):
    """Prepares a session for each command, calls BEFORE, sends all commands, calls WHILE_UNREAD, and then checks all answers."""
    site.runs += 1
    runs = [expensive.Run(site.frontend, command) for command in expensive.commands(site.runs, site.url)]
    before()
    with concurrent.futures.ThreadPoolExecutor(2 * len(runs)) as pool:
        try:
            for run in runs:
                pool.submit(run.send)
            while_unread(runs)
            answers = [pool.submit(run.finish) for run in runs]
            problems = [problem(site, n, run, answer) for n, (run, answer) in enumerate(zip(runs, answers))]
        finally:
            for run in runs:
                run.socket.close()
    assert not any(problems), "\n".join(filter(None, problems))


def problem(site, number, run, answer):
    command = run.command
    wrong = answer.exception() or answer.result()
    digest = site.digests.setdefault(number, run.digest.digest())
    if not wrong and command.user == expensive.READER and command.is_stable and digest != run.digest.digest():
        wrong = "the answer differs from the first one"
    return wrong and f"{command.protocol} {command.text[:60]!r}: {wrong!r}"


@pytest.fixture(scope="module")
def site():
    """The users begin on backendb, and are moved to the pair backenda."""
    limits = {"max_inflight": BUDGET, "sieve_maxscripts": 100, "search_index": "no"}
    s = Murder(users=[*expensive.USERS, "other"], backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]},
               sieve=True, limits={**limits, "log_level": "info", "lease_ms": 5000, "peer_timeout_ms": 60000})
    s.csync = free_port()
    s.members["backendb1"].values["csync_listen"] = f"127.0.0.1:{s.csync}"
    s.start()
    s.frontend = s.add_frontend({"max_inflight": BUDGET, "log_level": "info", "peer_timeout_ms": 60000})
    s.url = expensive.furnish(s.frontend, "backendb")
    expensive.Session(s.frontend, "imap", "admin").ok("CREATE user/other backendb")
    s.digests, s.runs = {}, 0
    yield s
    s.stop()


@pytest.mark.parametrize("protocol", ["imap", "pop3", "lmtp", "sieve"])
def test_no_command_is_forgotten(protocol):
    assert {command.name for command in expensive.commands(0, "") if command.protocol == protocol} == set(table(protocol))


def test_under_a_memory_cap_with_clients_that_do_not_read(site):
    before = {daemon: memory(daemon, "RssAnon") for daemon in (site.mupdate, site.frontend, *site.members.values())}
    for daemon in before:
        cap = memory(daemon, "VmData") + 3 * BUDGET  # stacks of threads count, too
        resource.prlimit(daemon.process.pid, resource.RLIMIT_DATA, (cap, cap))

    def others_are_served(runs):
        for run in runs:
            wait_for_answer(run)
        lmtp = Lmtp(f"127.0.0.1:{site.frontend.lmtp}")
        assert lmtp.deliver("ann@example.org", ["other"], expensive.LARGE.encode())[0][0] == 250
        lmtp.close()
        other = expensive.Session(site.frontend, "imap", "other")
        for text in "SELECT INBOX", "SEARCH BODY Wetter", "FETCH 1 BODY[]":
            other.ok(text)
        other.close()
        grown = {daemon.name: memory(daemon, "RssAnon") - before[daemon] for daemon in before}
        assert max(grown.values()) < BUDGET, grown
    run_all(site, while_unread=others_are_served)


def test_protocols_between_daemons_refuse_users(site):
    """Neither has a command for a user, however large its arguments."""
    for name, count in table("mupdate"):
        if name not in ("COMPRESS", "LOGOUT"):
            c = Mupdate(site)
            assert c.do(name, *["x" * 4000] * int(count))[1].startswith(("NO", "BAD")), name
            c.close()
    for name, noun in table("csync"):
        if name not in ("NOOP", "EXIT", "RESTART"):
            c = Raw(site.csync)
            c.send(f"{name} {noun} {'x' * 4000}\r\n")
            while (line := c.line()).startswith("* "):
                pass
            assert line.startswith(("NO", "BAD")), (name, noun, line)
            c.close()


def test_after_a_move(site):
    run_all(site, before=lambda: move_to_pair(site))


def test_during_a_failover(site):
    if " backenda" not in "".join(Mupdate(site, "admin").ok("FIND", f"user.{expensive.READER}")).replace('"', " "):
        move_to_pair(site)
    master = wait_for(site.in_sync_master, "the pair is in sync")

    def kill_master(runs):
        wait_for_answer(next(run for run in reversed(runs) if run.command.name == "LOGOUT"))  # the frontend answers it
        master.kill()
    run_all(site, before=lambda: send_signal(master.process.pid, signal.SIGSTOP), while_unread=kill_master)

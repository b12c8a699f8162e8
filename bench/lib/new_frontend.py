"""The part of bench/directory that starts a frontend without any copy, and measures LIST after its restart."""
import json
import random
import shutil
import time
from typing import Any, Callable

import filled
from lmtp_commands import deliver
from lmtp_commands import say as lmtp
from registry import Registry
from restart import FILLER_RULES, register_servers
from roost import PASSWORD, Daemon, Murder, Raw, processor_time, scram_line, status, wait_for

SETTINGS = {"index_map_size": filled.MAP_SIZE, "log_level": "info"}
HASH = scram_line("", PASSWORD).strip()[1:]
USER = "zoe"  # after all other names, so the list has these mailboxes last
ROWS = 3  # of LIST: the INBOX, a shared folder and the level above it
BATCH = 1000  # accounts in one offer
LISTS = 200
PATIENCE_S = 3600


def account_lines(name: str, account: str, home: str) -> str:
    records = {f"name/{name}": {"account": account}, f"account/{account}": {"name": name, "state": "active", "server": home},
               f"login/{account}": {"hash": HASH}}
    return "".join(f"{key}\t1\t{json.dumps(value, separators=(',', ':'))}\n" for key, value in records.items())


def add_accounts(m: Murder, count: int) -> None:
    """USER's password is in the registry only. Ids are in order here, which makes the filling quick."""
    registry, rng = Registry(m), random.Random(1)
    for first in range(0, count, BATCH):
        numbers = range(first, min(first + BATCH, count))
        registry.ask("XREGOFFER", "".join(account_lines(f"u{n:07}", f"{n:08x}{rng.getrandbits(96):024x}", f"filler{n % filled.SERVERS}") for n in numbers))
    registry.ask("XREGOFFER", account_lines(USER, "f" * 32, "backenda"))


def prepare(m: Murder, count: int, accounts: int) -> None:
    servers = [f"filler{i}" for i in range(filled.SERVERS)]
    with open(m.users, "a") as f:
        f.writelines(scram_line(server, PASSWORD) for server in servers)
    m.mupdate.values.update(SETTINGS, servers=" ".join([*servers, "backenda"]))
    filled.fill_lmdb(m.mupdate.values["configdirectory"], count)
    m.mupdate.start()
    register_servers(m)
    wait_for(lambda: Registry(m), "the mupdate server serves").close()
    add_accounts(m, accounts)
    m.first.start()
    wait_for(lambda: status(m.first)["ready"] and status(m.first)["registry"]["current"], "the backend serves", PATIENCE_S)
    admin = Raw(m.first.imap).login("admin")
    for command in f"CREATE user/{USER}", "CREATE zz", f"SETACL zz {USER} lr":
        wait_for(lambda: admin.cmd(command)[1].startswith("OK"), command)


def reads_mail(front: Daemon) -> bool:
    """False after a temporary failure. A wrong answer ends the benchmark."""
    c = Raw(front.imap, timeout=PATIENCE_S)
    c.line()
    for command in f"LOGIN {USER} {PASSWORD}", 'LIST "" *', "SELECT INBOX":
        lines, done = c.cmd(command)
        if done.startswith("NO [UNAVAILABLE]"):
            return False
        assert done.startswith("OK") and (not command.startswith("LIST") or len(lines) == ROWS), (command, lines, done)
    c.close()
    return True


def delivers(front: Daemon) -> bool:
    c = Raw(front.lmtp, timeout=PATIENCE_S)
    c.reply()
    lmtp(c, "LHLO bench")
    code, text = deliver(c, [USER], b"Subject: first\r\n\r\ntext\r\n")[0]
    c.close()
    assert code in (250, 451), text
    return code == 250


def seconds_until(front: Daemon, condition: Callable[[], Any], what: str) -> float:
    """From the start of FRONT with empty copies."""
    front.kill()
    for daemon in front.daemons():
        shutil.rmtree(daemon.values["configdirectory"])
    begun = time.monotonic()
    front.start()
    wait_for(condition, what, PATIENCE_S, pause=0.01)
    return time.monotonic() - begun


def has_complete_copies(front: Daemon) -> bool:
    page = status(front)
    return all(p.get("registry", {}).get("current") and not p.get("loading") for p in (page, page["login_process"]))


def list_cost(front: Daemon) -> tuple[float, float]:
    """Milliseconds of the first LIST, and of the frontend's processor for each later one."""
    c = wait_for(lambda: Raw(front.imap, timeout=PATIENCE_S), "it listens").login(USER)
    begun = time.monotonic()
    assert len(c.cmd('LIST "" *')[0]) == ROWS
    first, before = time.monotonic() - begun, processor_time(front)
    for _ in range(LISTS):
        c.cmd('LIST "" *')
    return 1000 * first, 1000 * (processor_time(front) - before) / LISTS


def report(m: Murder, name: str, say: Callable[..., None]) -> None:
    front = m.add_frontend(SETTINGS)
    say(f"new frontend, {name}: /readyz, s", f"{seconds_until(front, lambda: status(front)['ready'], 'it is ready'):.2f}")
    say(f"  {name}: first delivery, s", f"{seconds_until(front, lambda: delivers(front), 'a delivery'):.2f}", "aim: seconds")
    seconds = seconds_until(front, lambda: reads_mail(front), "a login")
    begun, longest = time.monotonic() - seconds, 0.0
    say(f"  {name}: first login, LIST and SELECT, s", f"{seconds:.2f}", "aim: seconds")
    while not has_complete_copies(front):
        asked = time.monotonic()
        assert reads_mail(front) and delivers(front)
        longest = max(longest, time.monotonic() - asked)
        time.sleep(0.1)
    say(f"  {name}: both copies complete, s", f"{time.monotonic() - begun:.1f}")
    say(f"  {name}: longest session with a delivery meanwhile, s", f"{longest:.2f}")
    assert front.stop(PATIENCE_S) == 0
    front.start()
    say(f"  {name}: LIST after a restart, first / processor of each, ms", "{:.1f} / {:.3f}".format(*list_cost(front)))


def measure(count: int, accounts: int, say: Callable[..., None]) -> None:
    m = Murder(users=(), limits=SETTINGS, rules=FILLER_RULES)
    try:
        prepare(m, count, accounts)
        report(m, f"{count:,} mailboxes, {accounts:,} accounts", say)
    finally:
        for daemon in (*m.frontends, m.first, m.mupdate):
            if daemon.process:
                daemon.kill()
        shutil.rmtree(m.dir)

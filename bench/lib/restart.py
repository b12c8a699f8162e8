"""The part of bench/directory that restarts the mupdate server under 20 frontends, of which one is real."""
import json
import os
import re
import shutil
import statistics
import subprocess
import time
from typing import Any, Callable

import filled
from mupdate import Mupdate, join
from roost import PASSWORD, Daemon, Murder, processor_time, scram_line, wait_for
from scale_site import logged, until
from streams import activate

LOAD_CLIENTS = 19
MISSED = 100  # changes that the load clients lack at each restart
OUTAGE_S = 3  # the frontends' pauses have reached their maximum by then
ROUNDS = 3
# The restriction waits for a report from every server, and those that only fill the directory never run.
FILLER_RULES = {"restrict_backends": None}


def start_load(d: Murder, mode: str, *options: str) -> subprocess.Popen:
    return subprocess.Popen([filled.LOAD, mode, "--to", f"127.0.0.1:{d.mupdate_port}", "--user", f"frontend:{PASSWORD}", *options], stdout=subprocess.PIPE)


def result(load: subprocess.Popen) -> dict[str, Any]:
    out = load.communicate()[0]
    if load.returncode != 0:
        raise SystemExit("bench: load-mupdate has failed: see above")
    return json.loads(out)


def admin(d: Murder) -> Mupdate:
    return until(d.mupdate, lambda: Mupdate(d, "admin"), "the mupdate server serves")


def register_servers(d: Murder) -> None:
    """Give each server a term, or the frontend would take its name for a host. The restart forgets the members' addresses."""
    admin(d).close()
    for i in range(filled.SERVERS):
        c = join(d, f"filler{i}", "one", f"filler{i}")[0]
        wait_for(lambda: f"server=filler{i} epoch=1" in d.mupdate.text(), "it has a term")
        c.close()
    d.mupdate.stop()
    d.mupdate.start()


def received_bytes(front: Daemon, port: int) -> int:
    """On its present connection to the mupdate server."""
    sockets = subprocess.run(["ss", "-tinpHO", "state", "established", "dport", "=", str(port)], capture_output=True, text=True, check=True).stdout
    return max(int(n) for n in re.findall(rf"pid={front.process.pid},.* bytes_received:(\d+)", sockets))


def one_restart(d: Murder, front: Daemon, position: str) -> dict[str, Any]:
    c = admin(d)
    activate(c, (f"user.missed{i}" for i in range(MISSED)), position, "filler0!default")
    c.close()
    d.mupdate.kill()
    offsets = {daemon: os.path.getsize(daemon.log) for daemon in front.daemons()}
    load = start_load(d, "resume", "--connections", str(LOAD_CLIENTS), "--id", position)
    time.sleep(OUTAGE_S)
    begun = time.monotonic()
    d.mupdate.start()
    logged(d.mupdate, "directory.role.started", d.mupdate.said)
    started = time.monotonic()
    for daemon, offset in offsets.items():
        logged(daemon, r"frontend\.list\.(resumed|complete)", offset)
    current = time.monotonic()
    r = result(load)
    return {"position": r["position"], "start": started - begun, "current": max(current, r["current_at"]) - begun,
            "bytes": max(r["bytes"], sum(received_bytes(daemon, d.mupdate_port) for daemon in front.daemons())), "cpu": processor_time(d.mupdate)}


def report(d: Murder, name: str, say: Callable[..., None]) -> None:
    register_servers(d)
    admin(d).close()
    first = result(start_load(d, "position"))
    front = d.add_frontend({"index_map_size": filled.MAP_SIZE, "log_level": "info"})
    for daemon in front.daemons():
        logged(daemon, "frontend.list.complete", 0)
    rounds = [first]
    for _ in range(ROUNDS):
        rounds.append(one_restart(d, front, rounds[-1]["position"]))
    seconds, most = [r["current"] for r in rounds[1:]], max(r["bytes"] for r in rounds[1:])
    say(f"restart, {name}: all current, median / longest s", f"{statistics.median(seconds):.2f} / {max(seconds):.2f}", "aim: 2")
    for key, what in (("start", "until the server listens, s"), ("cpu", "the server's processor time, s")):
        say(f"  {name}: {what}", f"{statistics.median(r[key] for r in rounds[1:]):.2f}")
    say(f"  {name}: the list, MB", f"{first['bytes'] / 1e6:.1f}")
    say(f"  {name}: most read by a frontend, kB / % of the list", f"{most / 1e3:.0f} / {100 * most / first['bytes']:.3f}", "aim: 1%")
    front.kill()
    begun = time.monotonic()
    logged(front.start(), r"frontend\.list\.(resumed|complete)", front.said)
    say(f"  {name}: the real frontend's own restart, s", f"{time.monotonic() - begun:.2f}")


def measure(store: str, count: int, say: Callable[..., None]) -> None:
    servers = [f"filler{i}" for i in range(filled.SERVERS)]
    d = Murder(users=(), rules=FILLER_RULES)
    d.mupdate.values.update(index_map_size=filled.MAP_SIZE, log_level="info", servers=" ".join(servers))
    with open(d.users, "a") as f:
        f.writelines(scram_line(server, PASSWORD) for server in servers)
    etcd = filled.filled_etcd(count) if store == "etcd" else None
    try:
        if etcd:
            d.mupdate.values.update(directory_store="etcd", etcd_endpoints=etcd.endpoints[0])
        else:
            filled.fill_lmdb(d.mupdate.values["configdirectory"], count)
        d.mupdate.start()
        report(d, f"{count:,} on {store}", say)
    finally:
        for daemon in (*d.frontends, d.mupdate):
            if daemon.process:
                daemon.kill()
        shutil.rmtree(d.dir)
        if etcd:
            etcd.stop()
            shutil.rmtree(etcd.dir)

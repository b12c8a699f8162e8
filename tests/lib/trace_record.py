"""A daemon's trace record. Tests that run neither Postfix nor the spam filter add their events to that of a frontend."""
import pathlib
import shutil
import time
import urllib.parse

import pytest


def skip_on_a_full_disk(m):
    disk = shutil.disk_usage(m.dir)
    if disk.free < min(disk.total / 5, 2 << 30):
        pytest.skip("the record pauses on a disk that is nearly full")


def directory_of(daemon):
    return f"{daemon.values['configdirectory']}/trace-{daemon.name}"


def record(directory, event, **fields):
    """DIRECTORY is the frontend's trace. A field `sender` is written as `from`."""
    pairs = (f"{'from' if key == 'sender' else key}={urllib.parse.quote(value, safe='@')}" for key, value in fields.items() if value)
    pathlib.Path(directory).mkdir(exist_ok=True)
    with open(pathlib.Path(directory, "0"), "a") as f:
        f.write(f"{time.time_ns() // 1000} mail.{event} {' '.join(pairs)} .\n")


def judged(directory, queue, author, user, **fields):
    """By default, the message is refused for its score."""
    usual = {"msgid": f"{queue}@far.example", "sender": "bounces@bulk.example", "to": user, "client": "192.0.2.66", "via": "filter", "outcome": "refuse",
             "reason": "score", "why": "it is refused, because its spam score is too high", "verified": "no", "score": "17.30",
             "symbols": "BAYES_SPAM(5.1) R_SPF_NA(0.5)"}
    record(directory, "message.judged", queue=queue, author=author, user=user, **{**usual, **fields})

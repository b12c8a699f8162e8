"""`roost demo`: masters are killed, no client is disconnected, and Ctrl-C ends it with status 0."""
import re
import signal
import subprocess

import pytest

import scratch
from roost import ROOST, ports


@pytest.mark.slow
def test_nobody_is_disconnected():
    base = ports.block()
    p = scratch.popen([ROOST, "demo", "--port-base", str(base)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    lines = []
    for line in p.stdout:
        lines.append(line)
        if (m := re.search(r"^(\d+) s, masters killed: (\d+)", line)) and int(m[2]) > 0:
            p.send_signal(signal.SIGINT)
            break
    rest, _ = p.communicate(timeout=120)
    ports.give_back(base)
    assert p.returncode == 0, "".join(lines) + rest
    last = rest.splitlines()[-4]
    m = re.search(r"disconnected so far 0, .* messages acknowledged (\d+): found once (\d+), lost 0, twice 0", last)
    assert m and m[1] == m[2] != "0", rest


@pytest.mark.smoke
def test_what_is_asked_for_wrongly_is_refused():
    for words in (["--seconds"], ["--seconds", "x"], ["--minutes", "1"]):
        r = subprocess.run([ROOST, "demo", *words], capture_output=True, text=True, timeout=30)
        assert r.returncode == 2 and words[0] in r.stderr.splitlines()[0] and r.stderr.splitlines()[1].startswith("usage: roost demo"), r

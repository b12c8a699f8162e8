"""A pair of this machine's build and the one for arm64, which runs under qemu-user. `tests/run arm64` builds it."""
import random
import shutil
from pathlib import Path

import pytest

from builds import ARM64
from local import delivery_code
from packed_mail import message
from roost import ROOST, Murder, roost, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.skipif(not ARM64.executable.exists() or not shutil.which("qemu-aarch64"), reason="no build for arm64")]


def test_a_mixed_pair_fails_over_in_both_directions_and_swaps_its_disks():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, loops=1, limits={"log_level": "info"})
    native, emulated = m.members.values()
    script = Path(m.dir, "roost-arm64")
    script.write_text(f'#!/bin/sh\nexec qemu-aarch64 -cpu cortex-a72 -L "{ARM64.path}/sysroot" "{ARM64.executable}" "$@"\n')
    script.chmod(0o700)
    emulated.executable = str(script)
    sent = []

    def deliver_and_read():
        sent.append("Subject: Grüße\r\n".encode() + message(len(sent), random.Random(len(sent)).randbytes(50000)))
        assert delivery_code(front, "fred", sent[-1]) == 250
        client.noop()
        stored = [part[1] for part in client.fetch("1:*", "(BODY.PEEK[])")[1] if isinstance(part, tuple)]
        assert len(stored) == len(sent) and all(map(bytes.endswith, stored, sent))
        client.literal = "grüße".encode()
        assert len(client.search("UTF-8", "SUBJECT")[1][0].split()) == len(sent)

    def run(command, member):
        return roost(command, member, program=(member.executable,)).stdout

    try:
        m.start_pair()
        front = m.add_frontend()
        client = m.imap("fred", member=front, mailbox="INBOX")
        for master, replica in (native, emulated), (emulated, native):
            assert m.wait_master() is master
            deliver_and_read()
            run("compact", master)
            master.kill()
            deliver_and_read()
            assert m.master() is replica
            master.start()
        for member, executable in (emulated, ROOST), (native, str(script)):
            m.wait_master()
            assert member.stop() == 0
            member.executable = executable
            run("verify", member)
            member.start()
        m.wait_master()
        deliver_and_read()
        wait_for(lambda: run("dump", native) == run("dump", emulated), "both members have the same mail")
    finally:
        m.stop()

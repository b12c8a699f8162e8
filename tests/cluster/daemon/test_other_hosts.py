"""Hosts with little memory, few descriptors, other page sizes, a restricted OpenSSL, and secrets that change without a signal."""
import os
import resource
import ssl
import struct
import subprocess
from pathlib import Path

import pytest

import scratch
from certificates import PublicCa, certificate, presented
from local import delivery_code
from other_host import begin_message, deliver_together, host_environment
from roost import ROOST, Murder, free_port, metric, reload, roost, wait_for
from schedule import preload
from watched import problems

MEGABYTE = (b"x" * 510 + b"\r\n") * 2048


@pytest.fixture
def site():
    m = Murder(limits={"search_index": "no", "maxmessagesize": "4M"})
    yield m
    m.stop()


def imitate(site, monkeypatch, **host):
    for name, value in host_environment(site.dir, **host).items():
        monkeypatch.setenv(name, value)


def count_mail(site):
    with site.imap("fred") as c:
        return int(c.select()[1][0])


def test_the_default_budget_is_a_share_of_the_memory(site, monkeypatch):
    imitate(site, monkeypatch, memory_mb=96)
    site.start().create_user("fred")
    stalled = [begin_message(site.first, "fred") for _ in range(3)]
    for c in stalled:
        c.s.sendall(MEGABYTE * 3)
    wait_for(lambda: metric(site.first, "roost_inflight_octets") >= 9 << 20, "three of twelve megabytes are left")
    assert deliver_together(site.first, "fred", 1, MEGABYTE * 2) == [250]
    assert deliver_together(site.first, "fred", 1, MEGABYTE * 3) == [452]
    reload(site.first, max_inflight="1G")
    assert deliver_together(site.first, "fred", 1, MEGABYTE * 3) == [250]


def test_large_messages_take_turns_even_behind_a_stalled_one(site):
    site.start().create_user("fred")
    front = site.add_frontend({"max_inflight": "24M", "maxmessagesize": "4M"})
    stalled = []
    for size in 3, 3, 3, 2, 2:  # the last one takes the turn, and never ends it
        expected = metric(front, "roost_frontend_inflight_octets") + (size << 20)
        stalled.append(begin_message(front, "fred"))
        stalled[-1].s.sendall(MEGABYTE * size)
        wait_for(lambda: metric(front, "roost_frontend_inflight_octets") >= expected - 512, "the text has arrived")
    assert delivery_code(front, "fred") == 250
    assert deliver_together(front, "fred", 6, MEGABYTE * 3) == [250] * 6
    assert count_mail(site) == 7


@pytest.mark.parametrize("limit, loops", [("prlimit --nofile=120", 1), ("prlimit --nofile=24:128", 2),
                                          (f"taskset -c {min(os.sched_getaffinity(0))}", 1)], ids=["hard", "soft", "affinity"])
@pytest.mark.real_time("affinity")
def test_loops_follow_the_limits_of_the_process(site, limit, loops):
    script = Path(site.dir, "limited")
    script.write_text(f'#!/bin/sh\nexec {limit} {ROOST} "$@"\n')
    script.chmod(0o700)
    site.first.executable = str(script)
    del site.first.values["loops"]
    site.start().create_user("fred")
    names = [path.read_text() for path in Path(f"/proc/{site.first.process.pid}/task").glob("*/comm")]
    assert sum(f"loop-{n}\n" in names for n in range(8)) == (1 if " cores=1 " in site.first.text() else loops)


@pytest.mark.skipif(resource.getpagesize() != 4096, reason="this machine has large pages")
def test_data_from_a_host_with_larger_pages(site, monkeypatch):
    def page_size():
        return struct.unpack_from("<I", Path(site.first.values["partition-default"], "index/data.mdb").read_bytes(), 40)[0]
    with monkeypatch.context() as first_host:
        imitate(site, first_host, page_size=16384)
        site.start().create_user("fred")
    assert delivery_code(site.first, "fred") == 250
    site.stop()
    assert page_size() == 16384
    site.start().create_user("bob")
    roost("compact", site.first)
    assert page_size() == 4096 and count_mail(site) == 1
    assert not list(Path(site.dir).rglob("*.damaged"))


@pytest.mark.parametrize("gigabytes", [8, 40, 100])
def test_a_lack_of_address_space_names_the_key(site, gigabytes):
    del site.first.values["index_map_size"]
    site.first.write()
    output = roost("backend", site.first, program=("prlimit", f"--as={gigabytes << 30}", ROOST), status=1, timeout=20)
    assert "lower index_map_size" in output and "rebuild" not in output


def test_a_missing_algorithm_is_named(tmp_path):
    roost("archive", "new-key", tmp_path / "key")
    library = tmp_path / "fips.so"
    subprocess.run(["cc", "-shared", "-o", library, "-xc", "-"], input=b"void *EVP_PKEY_new_raw_private_key(void) { return 0; }", check=True)
    assert "X25519" in roost("backup", "--public-key", tmp_path / "key", env={"LD_PRELOAD": preload(library)}, status=1)


def test_replaced_certificates_are_loaded_without_a_signal(site):
    secret, public, port = Path(scratch.directory("roost-secret.")), Path(scratch.directory("roost-public.")), free_port()

    def rotate(version):
        (secret / version).mkdir()
        cert, _ = certificate(secret / version)
        (secret / "next").symlink_to(version)
        (secret / "next").rename(secret / "current")
        return ssl.PEM_cert_to_DER_cert(cert.read_text())
    rotate("1")
    for name in "cert.pem", "key.pem":
        (secret / name).symlink_to(f"current/{name}")
    front = site.start().add_frontend({"tls_server_cert": secret / "cert.pem", "tls_server_key": secret / "key.pem", "tls_public_dir": public,
                                       "imaps_listen": f"127.0.0.1:{port}"})
    with open(front.own_config(), "a") as f:
        f.write("an_unfinished_edit\n")
    second = rotate("2")
    wait_for(lambda: presented(port, "roost") == second, "the new certificate is in use", 60)

    (secret / "2/key.pem").write_bytes((secret / "1/key.pem").read_bytes())
    wait_for(lambda: ("reload_refused", front.name) in problems(front), "the status reports the wrong key", 60)
    assert presented(port, "roost") == second
    third = rotate("3")
    wait_for(lambda: presented(port, "roost") == third and ("reload_refused", front.name) not in problems(front), "the repair is noticed", 60)

    issued = PublicCa(secret).issue(public / "mail", "mail.example.org")
    wait_for(lambda: presented(port, "mail.example.org") == issued, "the public certificate is in use", 60)
    assert "config.file.refused" not in front.all_logs()

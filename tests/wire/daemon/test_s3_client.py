"""The S3 client against tests/lib/s3.py, and also against SeaweedFS if `weed` is on PATH."""
import os
import pathlib
import re
import signal
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest

import seaweed
from certificates import certificate
from roost import ROOST, wait_for
from s3 import S3Server

PROGRAM = pathlib.Path(ROOST).resolve().parent.parent / "tests" / "object-client"
LARGE = os.urandom(1_000_003) * 34


class Outcome(NamedTuple):
    result: str
    size: int
    why: str
    content: bytes


class Client:
    def __init__(self, directory, url, settings):
        self.file, config = directory / "content", directory / f"{id(self)}.conf"
        config.write_text("".join(f"{key}: {value}\n" for key, value in settings.items()))
        self.process = subprocess.Popen([PROGRAM, config, url, "backup_"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def send(self, method, name="a", content=b"", offset=0, length=0, count=1):
        self.file.write_bytes(content)
        print(method, name, self.file, offset, length, count, sep="\t", file=self.process.stdin, flush=True)
        result, size, why = self.process.stdout.readline().split("\t")
        return Outcome(result, int(size), why.strip(), self.file.read_bytes())

    def ok(self, *args, **options):
        outcome = self.send(*args, **options)
        assert outcome.result == "OK", outcome.why
        return outcome.content

    def failure(self, *args, **options):
        outcome = self.send(*args, **options)
        assert (outcome.result, outcome.content) == ("FAILED", b""), args[0]
        return outcome.why

    def names(self, prefix):
        return sorted(line.split()[0] for line in self.ok("LIST", prefix).decode().splitlines())


@pytest.fixture
def connect(tmp_path):
    clients = []

    def start(server, url=None, **settings):
        clients.append(Client(tmp_path, url or server.url(tmp_path.name), {**server.settings, "s3_timeout_s": 120, **settings}))
        return clients[-1]
    yield start
    for client in clients:
        client.process.communicate()
        assert client.process.returncode == 0


@pytest.fixture
def s3():
    with S3Server() as server:
        yield server


@pytest.fixture(scope="module", params=[S3Server, seaweed.Seaweed] if seaweed.available() else [S3Server])
def any_server(request):
    with request.param() as server:
        yield server


def check_requests(c):
    assert [c.send(method).result for method in ("GET", "HEAD", "DELETE")] == ["MISSING", "MISSING", "OK"]
    c.ok("ADD", "a", b"0123456789")
    c.ok("ADD", "a", b"other")
    assert c.ok("GET") == b"0123456789" and c.send("HEAD").size == 10
    assert c.send("GET", offset=7, length=3) == ("OK", 10, "", b"789")
    assert [c.send("GET", offset=offset, length=3).result for offset in (8, 10, 20)] == ["MISSING"] * 3
    c.ok("PUT", "b/empty")
    assert c.send("GET", "b/empty") == c.send("HEAD", "b/empty") == ("OK", 0, "", b"")
    name, size, modified = c.ok("LIST", "a").split()
    assert (name, size) == (b"a", b"10") and abs(int(modified) - time.time()) < 600
    c.ok("DELETE")
    assert c.names("") == c.names("b/") == c.names("b/e") == ["b/empty"]
    c.ok("DELETE", "b/empty")
    assert c.names("") == c.names("b/") == []


def test_requests(any_server, connect):
    check_requests(connect(any_server))


def test_server_without_ranges_and_conditions_on_one_connection(s3, connect):
    s3.ignores_range, s3.if_none_match, s3.session_token = True, "reject", "a+token/="
    s3.objects.update({"folder/": b"", "a foreign\x01key": b""})
    check_requests(connect(s3, s3.url()))
    assert s3.connections <= 3  # libcurl may close it after each rejected upload


def test_paging(any_server, connect):
    any_server.page_size = 3
    c, names = connect(any_server), sorted(f"d{i % 3}/{i}" for i in range(10 if isinstance(any_server, S3Server) else 10100))
    for name in names:
        c.ok("PUT", name)
    assert c.names("d") == c.names("") == names


def test_multipart(any_server, connect):
    c = connect(any_server)
    c.ok("PUT", "a", LARGE)
    c.ok("ADD", "a", LARGE[1:])
    assert hash(c.ok("GET")) == hash(LARGE)


def test_wrong_settings(any_server, connect):
    for c, cause in ((connect(any_server, s3_access_key="wrong"), "check s3_access_key"), (connect(any_server, s3_secret_key="x"), "check s3_secret_key"),
                     (connect(any_server, "s3://absent"), "bucket does not exist")):
        for method in "GET", "HEAD", "LIST", "DELETE":
            assert cause in c.failure(method)
    assert "check s3_secret_key" in connect(any_server, s3_secret_key="x").failure("PUT", "a", LARGE[:8 << 20])


def test_multipart_is_aborted_after_an_error_in_a_200_and_after_cancellation(s3, connect):
    c = connect(s3)
    s3.hold("POST").release()
    s3.inject("error_in_200", "POST", times=5)
    assert "InternalError" in c.failure("PUT", "a", LARGE)
    held = s3.hold("PUT")
    with ThreadPoolExecutor() as pool:
        why = pool.submit(c.failure, "PUT", "a", LARGE)
        held.wait()
        c.process.send_signal(signal.SIGUSR1)
        assert "cancelled" in why.result()
    wait_for(lambda: not s3.uploads, "both uploads are aborted")
    assert not s3.objects


def test_transient_faults_are_retried(s3, connect):
    c = connect(s3)
    for fault in "5xx", "slowdown", "reset", "lost", "corrupt", "truncated", "error_in_200":
        rules = [s3.inject(fault, method) for method in ("PUT", "LIST", *(["GET"] if fault != "error_in_200" else []))]
        c.ok("PUT", "a", fault.encode())
        assert c.ok("GET") == fault.encode() and c.names("") == ["a"] and all(rule.request for rule in rules)


def test_failures_name_their_cause(s3, connect):
    c = connect(s3)
    for s3.fault, cause in ("expired", "have expired"), ("denied", "access is denied"), ("proxy_404", "s3_endpoint"), ("not_s3", "like an S3"), ("down", "unreachable"):
        for method in "HEAD", "ADD", "DELETE", "LIST":
            assert cause in c.failure(method)
    s3.fault = "full"
    assert "bucket is full" in c.failure("PUT") and c.names("") == []
    s3.fault, s3.skew = None, 3650
    assert re.search(r"clock is 36\d\d seconds behind", c.failure("GET"))
    why = connect(s3, s3_session_token="Hidden").failure("GET")
    assert "check s3_session_token" in why and "Hidden" not in why
    s3.skew, s3.region = 0, "eu-west-1"
    assert "in the region eu-west-1" in c.failure("GET")
    s3.region = "\x9b2J"
    assert c.failure("GET").isascii()


def test_silence_and_a_trickle_time_out(s3, connect):
    c, s3.objects["a"] = connect(s3, s3.url(), s3_timeout_s=1), bytes(100_000)
    for s3.fault in "hang", "trickle":
        assert "timed out" in c.failure("GET", count=1000)
    assert len(s3.requests) < 100


def test_a_batch_is_concurrent(s3, connect):
    held = [s3.hold() for _ in range(8)]
    with ThreadPoolExecutor() as pool:
        done = pool.submit(connect(s3).ok, "PUT", count=20)
        held[-1].wait()
        for rule in held:
            rule.release()
        done.result()


def test_tls(s3, connect, tmp_path):
    cert, key = certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)
    with S3Server(tls=context) as secure:
        assert "certificate is not trusted" in connect(secure).failure("GET")
        connect(s3, backup_s3_ca_file=cert, **{f"backup_{name}": value for name, value in secure.settings.items()}).ok("PUT")
        assert secure.objects and not s3.requests

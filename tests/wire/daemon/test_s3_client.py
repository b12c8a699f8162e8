"""The S3 client against tests/lib/s3.py, and also against SeaweedFS if `weed` is on PATH."""
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest

import seaweed
from certificates import certificate
from roost import ROOST, wait_for
from s3 import S3Server, element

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


SEAWEED = pytest.param(seaweed.Seaweed, marks=[pytest.mark.real_time, pytest.mark.skipif(not seaweed.available(), reason="SeaweedFS is not installed")])


@pytest.fixture(scope="module", params=[S3Server, SEAWEED])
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


def test_a_replaced_ca_file_is_read_again(connect, tmp_path):
    (tmp_path / "other").mkdir()
    (cert, key), (other, _) = certificate(tmp_path), certificate(tmp_path / "other")
    context, ca_file = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), tmp_path / "ca.pem"
    context.load_cert_chain(cert, key)
    shutil.copy(cert, ca_file)
    with S3Server(tls=context) as secure:
        c = connect(secure, s3_ca_file=ca_file)
        c.ok("PUT")
        for source, is_trusted in (other, False), (cert, True):
            shutil.copy(source, ca_file)
            secure.inject("reset")  # which ends the connection
            assert (c.send("GET").result == "OK") == is_trusted


def test_an_unchanged_ca_file_is_read_once(connect, tmp_path):
    cert, key = certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)
    ca_file = tmp_path / "ca.pem"
    ca_file.write_text(pathlib.Path(cert).read_text() + "# padding\n" * 100_000)

    def bytes_read():
        return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{c.process.pid}/io").read_text())[1])

    with S3Server(tls=context) as secure:
        c = connect(secure, s3_ca_file=ca_file)
        c.ok("PUT")
        before = bytes_read()
        secure.inject("reset")
        c.ok("GET")
        assert secure.connections == 2 and bytes_read() - before < ca_file.stat().st_size


def test_a_patient_store_outlasts_an_outage_and_reports_it(s3, connect, capfd):
    c = connect(s3, s3_retry_s=600)
    s3.inject("slowdown", times=5)
    c.ok("PUT")
    assert re.search(r"warning: retrying for up to \d+ s: s3://.*SlowDown", capfd.readouterr().err)
    s3.fault = "denied"
    assert "access is denied" in c.failure("GET")
    s3.fault = "down"
    with ThreadPoolExecutor() as pool:
        why = pool.submit(c.failure, "GET")
        with pytest.raises(TimeoutError):
            why.result(0.5)
        c.process.send_signal(signal.SIGUSR1)
        why.result(30)


def test_patience_ends_and_is_not_spent_twice(s3, connect):
    c = connect(s3, s3_retry_s=1)
    c.ok("PUT")
    s3.fault = "down"
    began = time.monotonic()
    assert "unreachable" in c.failure("GET") and time.monotonic() - began >= 1
    s3.fault, s3.requests = "slowdown", []
    assert "SlowDown" in c.failure("GET") and len(s3.requests) == 5


def test_concurrent_transfers_share_the_minimum_rate(s3, connect):
    c, s3.objects["a"], s3.fault = connect(s3, s3.url(), s3_timeout_s=2, s3_retry_s=0), bytes(12_000), "narrow"
    assert c.ok("GET", count=16) == s3.objects["a"]


def test_deletions_go_in_batches(any_server, connect):
    c = connect(any_server)
    c.ok("PUT", "a#", count=5)
    c.ok("DELETE", "a#", count=4)
    assert c.names("") == ["a4"]
    c.ok("DELETE", "a#", count=1500)
    assert c.names("") == []
    if isinstance(any_server, S3Server):
        assert [r.key.count("\n") + 1 for r in any_server.requests[-3:-1]] == [1000, 500]


def test_deletions_that_a_batch_has_not_made_are_sent_singly(s3, connect):
    c = connect(s3, s3.url())
    c.ok("PUT", "a#", count=3)
    s3.protected = {"a2"}
    assert "access is denied" in c.failure("DELETE", "a#", count=3) and list(s3.objects) == ["a2"]
    s3.protected, s3.deletes_many, s3.requests = set(), False, []
    for _ in range(2):
        c.ok("DELETE", "a#", count=3)
    assert not s3.objects and sum("delete" in r.query for r in s3.requests) == 1
    s3.inject("5xx", "DELETE", "\n", times=1000)
    connect(s3, s3_retry_s=600).ok("DELETE", "a#", count=3)
    s3.fault = "down"
    assert "unreachable" in connect(s3).failure("DELETE", "a#", count=3)


def test_storage_classes(s3, connect, monkeypatch):
    monkeypatch.setenv("STORAGE_CLASS", "GLACIER_IR")
    s3.session_token = "token"
    c = connect(s3, s3.url())
    c.ok("ADD", "a")
    c.ok("PUT", "b", LARGE)
    assert s3.storage_classes == {"a": "GLACIER_IR", "b": "GLACIER_IR"}
    s3.storage_classes["b"] = "DEEP_ARCHIVE"
    assert [line.endswith(b"offline") for line in c.ok("LIST", "").splitlines()] == [False, True]


def expiry_rule(status="Enabled", action="NoncurrentVersionExpiration", **selection):
    return element("Rule", element(action, NoncurrentDays=7), Filter=element("And", **selection), Status=status)


@pytest.mark.parametrize("versioning, lifecycle, keeps", [
    (None, None, False), ("Enabled", None, True), ("Suspended", None, True), ("Enabled", expiry_rule(), False),
    ("Enabled", expiry_rule(Prefix="other/") + expiry_rule(Prefix="site/"), False), ("Enabled", expiry_rule(Prefix="site/mail/"), True),
    ("Enabled", expiry_rule("Disabled"), True), ("Enabled", expiry_rule(action="NoncurrentVersionTransition"), True),
    ("Enabled", expiry_rule(Tag=element("Key", "old")), True), ("Enabled", expiry_rule(ObjectSizeGreaterThan=1000), True),
], ids=lambda value: "rules" if "<" in str(value) else None)
def test_versions_are_noticed_unless_a_rule_expires_them(s3, connect, versioning, lifecycle, keeps):
    s3.versioning, s3.lifecycle, s3.sends_version_ids = versioning, lifecycle, True
    c = connect(s3, s3.url("site"))
    assert [c.send("VERSIONS").size for _ in range(2)] == [keeps] * 2
    assert sum(r.key == "versioning" for r in s3.requests) == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as several users")
def test_users_with_different_numbers_share_a_directory_through_its_group():
    def send(user, *requests):
        lines = "".join(f"{method}\t{name}\t{top}/{user}/content\t0\t0\t1\n" for method, name in requests)
        return subprocess.run([top / "client", "/dev/null", shared, ""], input=lines, text=True, capture_output=True, check=True,
                              user=user, group=user, extra_groups=[group], umask=0o077).stdout

    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        top, shared, (first, second, group) = pathlib.Path(folder), pathlib.Path(folder, "shared"), range(60001, 60004)
        top.chmod(0o755)
        shutil.copy(PROGRAM, top / "client")
        for user in first, second:
            (top / str(user)).mkdir()
            (top / str(user) / "content").touch()
            os.chown(top / str(user), user, user)
            os.chown(top / str(user) / "content", user, user)
        shared.mkdir()
        os.chown(shared, 0, group)
        shared.chmod(0o770)
        send(first, ("PUT", "a/b/private"))
        assert send(second, ("GET", "a/b/private"), ("PUT", "c")).count(f"belongs to user {first}, and this is user {second}") == 2
        for name in "a", ".incoming":
            shutil.rmtree(shared / name)
        shared.chmod(0o2770)
        send(first, ("PUT", "a/b/first"))
        assert send(second, ("GET", "a/b/first"), ("PUT", "a/b/second"), ("DELETE", "a/b/first")).count("OK") == 3
        assert send(first, ("GET", "a/b/second")).startswith("OK")
        assert not any(path.stat().st_mode & 0o007 for path in shared.rglob("*"))

"""Backups and restores with a bucket that stalls, fails, freezes objects or damages them. The tests share one pair."""
import itertools
import json
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, past_second
from local import partition_of
from roost import wait_for
from s3 import S3Server, element

FOLDERS = 40


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    settings = {"s3_retry_s": 600, "journal_segment_size": "1M", "backup_verify_budget": 0}  # reading back would repair things first
    with S3Server() as s3, Site(tmp_path_factory.mktemp("storage"), s3, settings, pairs=1) as s:
        with s.imap("mary") as c:
            for number in range(FOLDERS):
                assert c.create(f"f{number}")[0] == c.append(f"f{number}", None, LONG_AGO, b"Subject: %d\r\n\r\n" % number)[0] == "OK"
        for _ in range(3):
            s.add("fred", lines=3000)
        s.compact("backenda")
        for _ in range(40):
            s.add("fred", lines=300)
        s.run("backup")
        yield s


@pytest.fixture
def spare(site, tmp_path, monkeypatch):
    """The configuration of a member with an empty disk and an empty archive. Temporary files go to `tmp` beside it."""
    config = tmp_path / "spare.conf"
    config.write_text(Path(site.daemon("backenda1")["config"]).read_text().replace(partition_of(site, "backenda1"), f"{tmp_path}/mail")
                      .replace(str(site.archive), f"{tmp_path}/archive"))
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    site.s3.requests.clear()
    return config


def requested(site, method, prefix):
    return [r.key for r in site.s3.requests if r.method == method and r.key.startswith(prefix) and r.status in (200, 206)]


def problems(site):
    return {p["kind"] for p in json.loads(site.run("status", "--json", status=None))["health"]["problems"]}


def overwritten(content, size):
    middle = len(content) // 2
    return content[:middle] + bytes(byte ^ 1 for byte in content[middle:middle + size]) + content[middle + size:]


def largest_chunk(site):
    return max(site.names("data/"), key=lambda name: len(site.s3.objects[name]))


def newest_chunks(site):
    serial = site.names("points/")[-1].split("/")[2].split("-")[0]
    return sorted(site.names(f"data/backenda/{serial}"), key=lambda name: len(site.s3.objects[name]))


def run_while_held(site, held, *command):
    """Releases the rules in HELD only when each has caught a request."""
    with ThreadPoolExecutor() as pool:
        done = pool.submit(site.run, *command)
        try:
            for rule in held:
                rule.wait()
        finally:
            for rule in held:
                rule.release()
        done.result()


def test_a_backup_and_a_restore_outlast_a_slowdown(site, spare):
    site.add("fred")
    site.s3.inject("slowdown", "PUT", "points/", times=5)
    assert re.search("warning: backenda: retrying for up to .*SlowDown", site.run("backup"))
    assert any("backup.run.waiting" in log.read_text() for log in Path(site.dir, "log").glob("backenda*.log"))
    site.s3.inject("slowdown", "GET", largest_chunk(site), times=5)
    assert "retrying for up to" in site.run("restore", on=spare)


@pytest.mark.parametrize("method, prefix, command", [("PUT", "data/", ("backup", "--full")), ("PUT", "archive/", ("backup", "--full")),
                                                     ("GET", "data/", ("backup", "--test")), ("GET", "archive/", ("backup", "--test"))])
def test_requests_are_concurrent(site, method, prefix, command):
    run_while_held(site, [site.s3.hold(method, f"^{prefix}") for _ in range(3)], *command)


@pytest.mark.parametrize("prefix", ["points/", "data/", "archive/"])
def test_reading_back_is_concurrent(site, prefix):
    while len(site.names("points/")) < 3:
        site.run("backup")
    site.run("backup", "--full")  # after which the next run has its complete budget
    older = "|".join(site.names("points/")[:-1])  # the newest point is read alone
    with site.setting("backup_verify_budget", "100G"):
        run_while_held(site, [site.s3.hold("GET", older if prefix == "points/" else f"^{prefix}") for _ in range(3)], "backup")


def test_a_backup_overlaps_its_requests_and_repeats_none(site, tmp_path):
    config, text = tmp_path / "admin.conf", Path(site.dir, "cli.conf").read_text()  # in a directory whose files are not saved yet
    config.write_text(text if "backup_url" in text else text + site.safe.read_text())
    bundles = site.names("hosts/")
    site.s3.requests.clear()
    held = site.s3.hold("HEAD", "^repository")
    with ThreadPoolExecutor() as pool:
        done = pool.submit(site.run, "backup", on=config)
        try:
            wait_for(lambda: len(requested(site, "LIST", "points/")) == 2, "the listing before the commit")
            wait_for(lambda: {n.split("/")[2] for n in site.names("hosts/")} > {n.split("/")[2] for n in bundles}, "the command saves its files")
        finally:
            held.release()
        assert "its files are backed up" in done.result()
    assert len(requested(site, "HEAD", "repository")) == 1 and len(requested(site, "LIST", "points/")) == 3


@pytest.mark.parametrize("command", [("restore",), ("backup", "--test"), ("restore", "--user", "fred", "--as", "mary")], ids=" ".join)
def test_a_download_resumes_with_what_it_can_verify(site, spare, command):
    site.run("backup", "--full")
    on = spare if command == ("restore",) else "cli"
    refused = newest_chunks(site)[-1]
    site.s3.requests.clear()
    site.s3.inject("expired", "GET", refused)
    kept = Path(re.search(r"continues with the download in (\S+);", site.run(*command, status=1, on=on))[1])
    first = set(requested(site, "GET", "data/"))
    spoiled, = kept.rglob("*.ckp")
    spoiled.write_bytes(overwritten(spoiled.read_bytes(), 1))
    spoiled.with_name("7fffffffffffffff.seg").write_bytes(b"left by the download of another backup")
    site.s3.requests.clear()
    site.run(*command, on=on)
    second = set(requested(site, "GET", "data/"))
    assert len(first) > 2 and refused in second and len(first & second) == 1
    assert not kept.exists() and not any((spare.parent / "tmp").iterdir())


def test_a_resumed_test_reads_the_objects_that_were_uploaded_again(site, spare):
    site.run("backup", "--full")
    site.s3.inject("expired", "GET", newest_chunks(site)[-1])
    assert "continues with the download" in site.run("backup", "--test", status=1)
    downloaded = {name.rpartition("-")[2] for name in requested(site, "GET", "data/")}
    site.run("backup", "--full")
    equal = {name for name in newest_chunks(site) if name.rpartition("-")[2] in downloaded}
    site.s3.requests.clear()
    site.run("backup", "--test")
    assert equal and equal <= set(requested(site, "GET", "data/"))


def test_a_damaged_index_names_a_backup_that_does_not_share_it(site, spare):
    site.run("backup", "--full")
    past_second()
    site.run("backup", "--full")
    intact = {name: site.s3.objects[name] for name in newest_chunks(site)}
    past_second()
    site.run("backup")
    try:
        site.s3.objects.update((name, overwritten(content, 1)) for name, content in intact.items())
        until = re.search(r"its index is affected; `--until (\S+)`", site.run("restore", "--force", status=1, on=spare))[1]
        assert f"restoring the backup of backenda at {until}" in site.run("restore", "--until", until, on=spare)
    finally:
        site.s3.objects.update(intact)


def test_a_restore_of_the_archive_resumes(site, spare):
    site.run("restore", on=spare)
    order = [name.removeprefix("archive/") for name in requested(site, "GET", "archive/mail/")]
    spare.write_text(spare.read_text().replace(f"{spare.parent}/archive", "s3://spare") + "".join(f"{k}: {v}\n" for k, v in site.s3.settings.items()))
    site.s3.buckets["spare"] = {}
    site.s3.inject("expired", "PUT", f"^{order[-1]}")
    site.run("restore", "--archive", status=1, on=spare)
    site.s3.requests.clear()
    site.run("restore", "--archive", on=spare)
    assert set(order) <= set(site.s3.buckets["spare"])
    assert len(requested(site, "GET", "mail/")) + len(requested(site, "GET", "archive/mail/")) < len(order) / 2


def test_a_backup_lists_the_copy_of_the_archive_only_after_a_loss(site):
    def back_up():
        site.s3.requests.clear()
        site.run("backup")
        return len(requested(site, "LIST", "archive/")), len(requested(site, "HEAD", "archive/"))

    for _ in range(2):
        site.run("backup")
    listings, questions = back_up()
    assert listings == 0 and questions <= 16
    copies = site.names("archive/")
    site.add("fred", LONG_AGO)
    site.compact("backenda")
    assert back_up()[0] == 0
    for name in set(site.names("archive/")) - set(copies):  # as if another server had pruned it
        del site.s3.objects[name]
    assert back_up()[0] == 0 and len(site.names("archive/")) > len(copies)
    copies = site.names("archive/")
    for name in copies:
        del site.s3.objects[name]
    assert back_up()[0] == 1 and site.names("archive/") == copies


def test_objects_in_an_offline_storage_class_are_uploaded_again(site):
    site.s3.storage_classes.update(zip(site.names(("data/", "archive/")), itertools.repeat("DEEP_ARCHIVE")))
    printed = site.run("backup", "--test", status=1, on=site.safe)
    assert "offline storage class" in printed and "is damaged (" not in printed
    assert "offline storage class" in site.run("backup")
    site.run("backup", "--test")
    wait_for(lambda: "backup_offline" in problems(site), "the warning")
    site.s3.storage_classes.clear()
    site.run("backup")
    wait_for(lambda: "backup_offline" not in problems(site), "the warning ends")


def test_a_bucket_that_keeps_versions_is_reported(tmp_path):
    with S3Server() as s3, Site(tmp_path, s3, {**s3.settings, "archive_url": s3.url("live")}, pairs=1) as site:
        s3.versioning = "Enabled"
        site.add("fred", LONG_AGO)
        site.compact("backenda")
        site.run("backup")
        wait_for(lambda: {"archive_keeps_versions", "backup_keeps_versions"} <= problems(site), "both notices")
        s3.lifecycle = element("Rule", Status="Enabled", NoncurrentVersionExpiration=element("NoncurrentDays", 7))
        site.run("backup")
        wait_for(lambda: "backup_keeps_versions" not in problems(site), "the notice ends")


@pytest.mark.parametrize("damage, most_blocks", [(lambda b: overwritten(b, 1), 1), (lambda b: overwritten(b, 50_000), 4), (lambda b: None, 17)],
                         ids=["a bit", "many bytes", "missing"])
def test_force_restores_all_but_the_damaged_part(site, spare, damage, most_blocks):
    for _ in range(12):  # so that a segment is the largest of the small chunks
        site.add("fred", lines=300)
    site.run("backup", "--full")
    site.run("restore", on=spare)
    name = max((n for n in requested(site, "GET", "data/") if len(site.s3.objects[n]) < 1 << 20), key=lambda n: len(site.s3.objects[n]))
    shutil.rmtree(spare.parent / "mail")
    intact = site.s3.objects.pop(name)
    if (damaged := damage(intact)) is not None:
        site.s3.objects[name] = damaged
    try:
        assert re.search(f"--force` restores the rest.*{name}", site.run("restore", status=1, on=spare))
        site.s3.inject("denied", "GET", name)
        assert "are lost" not in site.run("restore", "--force", status=1, on=spare) and not (spare.parent / "mail/journal").exists()
        printed = site.run("restore", "--force", status=1, on=spare)
    finally:
        site.s3.objects[name] = intact
    lost = int(re.search(rf"{name}.*; (\d+) bytes of \S+ are lost", printed)[1])
    assert "restored up to" in printed and 0 < lost <= most_blocks << 16

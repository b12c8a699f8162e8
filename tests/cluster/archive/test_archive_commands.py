"""What an operator sees of the archive: the status, roost archive, roost verify and the checks of the settings."""
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from api import Api, basic
from archiving import ArchiveWorld, archive_status, problem
from roost import PASSWORD, ROOST, Murder, reload, wait_for
from tools import dump_without_lsn, roost


@pytest.fixture(scope="module")
def world():
    with ArchiveWorld(expunge_delay=0, archive_cache_size=0) as w:
        w.add("fred", 3, attachment=50_000)
        w.compact()
        w.inbox_object, = w.objects()
        w.add("fred", 5, folder="Lists")
        w.add("bob", 4)
        w.compact()
        w.admin("user", "move", "bob", "backendb")
        wait_for(lambda: archive_status(w.other)["mail_bytes"], "the status has the moved mail")
        yield w


def problems(world):
    found = json.loads(world.admin("status", "--json"))["health"]["problems"]
    return {(p["kind"], p["subject"]): p["severity"] for p in found if p["kind"].startswith("archive_")}


def check_status(world):
    return subprocess.run([ROOST, "archive", "status", "--check", "-C", world.config], capture_output=True, timeout=120, check=False).returncode


def variant(member, folder, **values):
    """Arguments for a configuration like MEMBER's. A value of None removes the key."""
    path = folder / "variant.conf"
    path.touch(0o600)
    path.write_text("".join(f"{key}: {value}\n" for key, value in {**member.values, **values}.items() if value is not None))
    return "-C", path


def test_the_amounts_are_shown(world):
    rows = {row["member"]: row for row in json.loads(world.admin("archive", "status", "--json"))["members"]}
    assert rows["backendb1"]["mail_bytes"] == sum(map(len, world.mail["bob"]["INBOX"]))
    assert "kB of mail in the archive" in world.admin("status") and not problems(world)
    wait_for(lambda: check_status(world) == 0, "the check succeeds")
    assert roost("dump", world.other).count("\nplace ") == 4
    assert "1 object with 4 messages: intact" in roost("verify", world.other)
    assert json.loads(roost("compact", "--json", world.other))["sizes"][-1]["after_bytes"] == rows["backendb1"]["stored_bytes"]


def test_verify_names_damaged_objects_and_their_mailboxes(world):
    member, key, stored = world.pair[0], world.inbox_object, world.s3.objects
    original = stored[key]
    stored[key] = original[:-1] + bytes([original[-1] ^ 1])
    text = roost("verify", member, status=1)
    assert "was changed" in text and "mailbox user.fred: 3 damaged messages" in text and "Lists" not in text and "ok:" not in text
    wait_for(lambda: ("archive_damaged", member.name) in problems(world), "the status reports the finding")
    severity = 2 if member is world.roles()[0] else 1
    wait_for(lambda: check_status(world) == severity, "the check fails")
    world.admin("archive", "status")
    assert "not read" in roost("verify", "--archive=list", member)
    del stored[key]
    assert "is missing" in roost("verify", "--archive=list", member, status=1)
    stored[key] = original
    findings = Path(member.values["partition-default"], "findings")
    # A replica checks what its master has found, and would recreate the claim too.
    wait_for(lambda: not findings.exists() and not problems(world), "both members have read the object again", 120)
    claim, = (name for name in world.objects("claims") if key[-32:] in name)
    del stored[claim]
    assert f"{claim[-32:]} is missing" in roost("verify", member, status=1)
    wait_for(lambda: claim in stored and not findings.exists() and not problems(world), "the member recreates the claim")


def test_verify_makes_the_member_report_a_lost_label(world):
    label = world.s3.objects.pop("site/label")
    assert "has no label" in roost("verify", world.other, status=1)
    wait_for(lambda: "lost its label" in problem(world.other), "the member reports it")
    world.s3.objects["site/label"] = label
    wait_for(lambda: not problems(world), "the members find the label", 120)


def test_a_server_without_archived_mail_does_not_hide_a_lost_archive():
    with ArchiveWorld() as w:
        w.add("fred", 2)
        w.compact()
        master, _ = w.roles()
        claims = w.objects("claims")
        for key in "site/label", *claims:
            del w.s3.objects[key]
        w.compact(w.other)
        assert "site/label" in w.s3.objects and "lost its label" in roost("compact", master, status=1)
        roost("archive", "init", master)
        wait_for(lambda: w.objects("claims") == claims, "the members accept that label", 120)

        del w.s3.objects["site/label"]
        w.compact(w.other)
        wait_for(lambda: "lost its label" not in roost("compact", master, status=None), "the claim shows that only the label was lost", 120)


def test_verify_lists_orphans_but_not_the_objects_of_others(world):
    own, = (name for name in world.objects("claims") if world.inbox_object[-32:] in name)
    orphans = {f"site/mail/aa/{'a' * 32}", f"site/claims/bb/{'b' * 32}.{'1' * 32}", own[:-16] + "2" * 16}
    world.s3.objects.update(dict.fromkeys(orphans, b""))
    world.s3.modified.update({(world.s3.bucket, key): 1_600_000_000 for key in list(world.s3.objects)})
    uploading = f"site/mail/cc/{'c' * 32}"
    foreign = "site/mail/notes.txt", "site/a \x1b[2J"
    world.s3.objects.update(dict.fromkeys((uploading, *foreign), b""))
    lines = roost("verify", world.pair[0]).splitlines()
    assert {"site/" + line.split()[1][:-1] for line in lines if line.startswith("orphan ")} == orphans
    assert ["site/" + line.split()[2][:-1] for line in lines if line.startswith("possible orphan ")] == [uploading]
    assert [line for line in lines if line.startswith("foreign ")] == [r"foreign a \x1b[2J", "foreign mail/notes.txt"]
    assert f"holder {'1' * 16}: 1 claim, 0 known here" in lines
    assert f"archive: this partition is holder {own[-32:-16]}" in lines
    for key in *orphans, uploading, *foreign:
        del world.s3.objects[key]


def test_wrong_settings_are_named(world, tmp_path):
    member, keys = world.other, tmp_path / "keys"
    roost("archive", "new-key", keys)
    first = keys.read_text()
    roost("archive", "new-key", keys)
    assert keys.read_text()[len(first):] == first and keys.stat().st_mode & 0o777 == 0o600
    assert "64 hexadecimal digits" in roost("archive", "new-key", world.config, status=1)
    wrong_key = variant(member, tmp_path, archive_key_file=keys)
    assert str(keys) in roost("verify", *wrong_key, status=1)
    assert "--force" in roost("archive", "init", *wrong_key, status=1)
    keys.chmod(0o644)
    assert "holds encryption keys" in roost("config", "check", wrong_key[1])
    assert "archive_url is not set" in roost("verify", *variant(member, tmp_path, archive_url=None), status=1)
    (tmp_path / "link").symlink_to(member.values["partition-default"])
    inside = variant(member, tmp_path, archive_url=tmp_path / "link/old/mail")
    assert "is inside partition-default" in roost("config", "check", inside[1], status=1)


def test_a_wrong_clock_and_expired_credentials(world):
    world.s3.skew = 3600
    assert "clock" in roost("verify", world.other, status=1)
    world.s3.skew, world.s3.fault = 0, "expired"
    assert "expired" in roost("compact", world.other, status=1)
    wait_for(lambda: problems(world).get(("archive_unavailable", "backendb1")) == "critical", "the status reports it")
    assert "not checked" in roost("verify", "--archive=skip", world.other)
    world.s3.secret_key, world.s3.fault = "renewed", None
    for member in world.m.members.values():
        reload(member, s3_secret_key="renewed")
    wait_for(lambda: not problems(world), "the members use the new credentials")
    world.check("bob")


def test_a_prefix_belongs_to_one_cluster(world, tmp_path):
    url = world.s3.url("contested")
    assert "now belongs" in roost("archive", "init", *variant(world.other, tmp_path, archive_url=url))
    second = Murder(backends={"backenda": ["backenda1"]})
    member, = second.members.values()
    member.values.update(world.s3.settings, archive_url=url, archive_key_file=world.key_file)
    try:
        second.start()
        wait_for(lambda: "another cluster" in problem(member), "the second cluster refuses the prefix")
        assert "another cluster" in roost("archive", "init", member, status=1)
        world.s3.objects["contested/label"] = b"unreadable"
        roost("archive", "init", "--force", member)
        wait_for(lambda: not problem(member), "it takes the prefix over")
    finally:
        second.stop()


def test_only_old_holds_are_dropped(world):
    old, new = (f"site/holds/{'1' * 16}/{'2' * 16}.{time}" for time in (1_500_000_000, 1_700_000_000))
    world.s3.objects.update({old: b"", new: b""})
    assert roost("archive", "drop-holds", "--before=2020-01-01", world.other) == "dropped 1 hold\n"
    assert "in the future" in roost("archive", "drop-holds", "--before=2099-01-01", world.other, status=1)
    assert world.objects("holds") == {new}


def test_a_recall_reports_a_missing_object_and_survives_a_failover(world):
    original = world.s3.objects.pop(world.inbox_object)
    text = world.admin("archive", "recall", "--timeout=1", status=1)
    assert "not complete" in text and "all mail" not in text
    master, _ = world.roles()
    wait_for(lambda: {("archive_recall", "backenda"), ("archive_damaged", master.name)} <= set(problems(world)), "the status reports both")
    with ThreadPoolExecutor() as pool:
        held = world.s3.hold("GET", world.inbox_object)
        recall = pool.submit(world.admin, "archive", "recall", "--timeout=100")
        held.wait()
        world.fail_over()
        world.s3.objects[world.inbox_object] = original
        held.release()
        assert "all mail is on the members' disks" in recall.result()
    assert "roost archive recall" in world.admin("audit")
    wait_for(lambda: dump_without_lsn(world.pair[0]) == dump_without_lsn(world.pair[1]), "the members agree")


def test_recalled_mail_needs_no_bucket(world, tmp_path):
    world.compact(*world.roles(), world.other)
    world.s3.fault = "denied"
    world.check()
    world.fail_over()
    world.admin("user", "move", "bob", "backenda")
    world.check()
    for member in world.pair:
        roost("verify", *variant(member, tmp_path, archive_url=None))
    world.s3.fault = None


def test_archiving_resumes_and_a_purge_mentions_the_archive(world):
    world.admin("archive", "resume")
    wait_for(lambda: not problems(world), "the recall has ended")
    world.compact()
    for member in world.pair:
        assert "3 objects with 12 messages: intact" in roost("verify", member)
    world.check()
    assert "erased; any archived copies remain" in world.admin("user", "delete", "bob", "--purge", "--wait")


def test_the_api_recalls_and_resumes(world):
    def states():
        return {row["state"] for row in api.get("/archive")["members"]}
    api = Api(f"127.0.0.1:{world.m.add_frontend(web=True).api}", basic("admin", PASSWORD))
    wait_for(lambda: api.request("GET", "/archive").status == 200, "the API answers")
    assert any(row["mail_bytes"] for row in api.get("/archive")["members"])
    assert "all mail is on the members' disks" in str(api.post("/archive/recall")["output"])
    wait_for(lambda: states() == {"recalled"}, "all members report the recall")
    api.post("/archive/resume")
    wait_for(lambda: states() == {"ok"}, "archiving resumes")

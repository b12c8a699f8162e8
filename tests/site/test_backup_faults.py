"""Backups and restores while a bucket is lost or hangs."""
from backed_up import LONG_AGO, Site
from roost import OPEN_BACKENDS, wait_for, without_own_labels
from s3 import S3Server


def test_all_servers_claim_their_objects_in_a_refilled_bucket(tmp_path):
    """A restricted member cannot notify the others. Its command warns that they need some minutes."""
    with S3Server() as s3, Site(tmp_path, s3, settings={**s3.settings, "archive_url": s3.url("live")}, rules=OPEN_BACKENDS) as site:
        def lose(*prefixes):
            for name in site.names(prefixes):
                del s3.objects[name]

        if site.home("fred") == site.home("mary"):
            site.move_away("mary")
        mail = {user: [site.add(user, LONG_AGO)] for user in ("fred", "mary")}
        for user in mail:
            site.compact(site.home(user))
        site.run("backup")
        objects, claims = site.names("live/mail/"), site.names("live/claims/")
        assert len(claims) == 2

        for command in ("archive", "init"), ("restore", "--archive"):
            for lost in ["live/claims/", "live/label"], ["live/claims/"]:
                lose(*lost)
                assert "warning" not in site.run(*command, on="backenda1")
                wait_for(lambda: site.names("live/claims/") == claims, "both servers make their claims")

        lose("live/")
        for member in "backenda1", "backendb2":
            site.run("restore", "--archive", on=member)
        assert (site.names("live/mail/"), site.names("live/claims/")) == (objects, claims)
        for server in "backenda", "backendb":
            site.compact(server)  # until both have read the new label, a move copies the messages
        for user in mail:
            site.move_away(user)
            assert site.mail(user) == mail[user]
        assert set(site.names("live/claims/")) > set(claims)


def test_an_unmounted_or_other_directory_is_refused(tmp_path):
    with Site(tmp_path, pairs=1) as site:
        place = tmp_path / "backups"
        site.run("backup")
        site.run("backup")
        place.rename(tmp_path / "first")
        with site.setting("backup_interval_s", 1):
            for text in "has failed", "were not backed up":
                wait_for(lambda: f"{text}: {place} lacks" in " ".join(site.run("status").split()), "the warning", 60)
        assert not (place / "repository").exists()
        site.run("backup", "--init")
        site.run("backup")  # the jobs of the first round accept any label
        label = place / "repository"
        (tmp_path / "first/repository").replace(label)
        assert "mount the same directory" in site.run("backup", status=1)
        label.unlink()
        site.run("backup")
        site.run("backup", "--test")


def test_a_backup_fails_while_the_archive_is_not_mounted(tmp_path):
    with Site(tmp_path, pairs=1) as site:
        site.add("fred", LONG_AGO)
        site.run("compact", on="backenda1")
        site.run("backup")
        site.archive.rename(tmp_path / "unmounted")
        site.archive.mkdir()
        assert "has lost its label" in site.run("backup", status=1)
        assert not (site.archive / "holds").exists()


def test_a_user_who_has_returned_is_backed_up_completely(tmp_path):
    with Site(tmp_path) as site:
        home = site.home("fred")
        site.add("fred", LONG_AGO)
        for server in *{"backenda", "backendb"} - {home}, home:
            site.run("compact", on=f"{home}1")
            site.run("user", "move", "fred", server)
        site.run("backup", "--full")
        site.run("backup", "--test")


def test_a_backup_that_hangs_becomes_overdue(tmp_path):
    with S3Server() as s3, Site(tmp_path, s3, pairs=1, settings={"s3_timeout_s": 600}) as site:
        def is_overdue():
            return "the backup of backenda is overdue" in site.run("status", status=None)

        site.run("backup")
        held = s3.hold("PUT", "points/")
        with site.setting("backup_interval_s", 1):
            held.wait()
            wait_for(is_overdue, "the warning", 60)
            assert "roost_backup_failing 1" in without_own_labels(site.http(site.daemon("backenda1")["admin"], "/metrics")[1])
            held.release()
            wait_for(lambda: not is_overdue(), "the warning ends", 60)

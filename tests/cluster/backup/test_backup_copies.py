"""Backups as a site of several hosts has them: backenda1 and backenda2 each keep a copy in a directory of their own.

Of the other server, backendb1 shares the first host, and backendb2 is on a host without a copy. The tests of a site build on each other.
"""
import os
import re
import shutil
import urllib.error
import urllib.request
from collections import Counter
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, backup_problems, flip_bit, past_second
from full_disk import leave
from roost import free_port, wait_for

pytestmark = pytest.mark.sanitized
HOLDERS = "backenda1", "backenda2"


class TwoCopies(Site):
    def __init__(self, folder, second=None, **more):
        self.copies = {"backenda1": folder / "first/site", "backenda2": Path(second or folder / "second", "site")}
        for copy in self.copies.values():
            copy.parent.mkdir(exist_ok=True)
        self.elsewhere = folder / "arbiter/admin.conf"
        super().__init__(folder, edit=self.with_own_directory, **more)

    def admin_address(self, member):
        return re.search(r"(?m)^admin_listen: (\S+)", Path(self.dir, f"{member}.conf").read_text())[1]

    def holders_line(self):
        return "backup_holders: " + " ".join(f"{name}={self.admin_address(name)}" for name in HOLDERS) + "\n"

    def with_own_directory(self, member, text):
        copy = self.copies.get(member.replace("backendb1", "backenda1"))
        text = re.sub(r"(?m)^backup_url: .*\n", f"backup_url: {copy}\n" if copy else "", text)
        return text + self.holders_line() + f"backup_member: {' '.join(HOLDERS) if member in HOLDERS else 'backendb1'}\n"

    def run_elsewhere(self, *args, status=0):
        """On a host without any member."""
        self.elsewhere.parent.mkdir(exist_ok=True)
        self.elsewhere.write_text(Path(self.config).read_text() + self.holders_line() + f"archive_key_file: {self.key}\n")
        return self.run(*args, on=self.elsewhere, status=status)

    def objects(self, holder, folders="points data archive"):
        copy = self.copies[holder]
        return {str(path.relative_to(copy)) for folder in folders.split() for path in copy.glob(f"{folder}/**/*") if path.is_file()}

    def serials(self, holder):
        return sorted(int(path.name[:10]) for path in self.copies[holder].glob("points/backenda/0*"))

    def wait_equal(self):
        wait_for(lambda: self.objects("backenda1") == self.objects("backenda2") and "backup_copy_incomplete" not in backup_problems(self), "equal copies", 90)

    def lose(self, holder):
        other, = set(HOLDERS) - {holder}
        self.kill(holder)
        wait_for(lambda: self.master("backenda") == other, "the other member is the master")
        return other

    def revive_alone(self, holder):
        self.revive(holder)
        wait_for(lambda: self.master("backenda") == holder, "it is the master again")

    def bring_back(self, holder):
        self.revive(holder)
        self.wait_master("backenda")


@pytest.fixture(name="site", scope="module")
def site_with_two_copies(tmp_path_factory):
    with TwoCopies(tmp_path_factory.mktemp("storage"), settings={"backup_verify_budget": 1 << 43}) as s:
        s.user, = (user for user in s.users if s.home(user) == "backenda")
        s.first_mail = sorted([s.add(s.user, LONG_AGO), s.add(s.user)])
        s.compact("backenda")
        s.printed = s.run("backup")
        s.first_time = str(past_second())
        yield s


def test_a_backup_ends_in_both_copies(site):
    assert all(f"the copy of {holder} is complete" in site.printed for holder in HOLDERS)
    assert site.objects("backenda1") == site.objects("backenda2")
    assert {"archive", "data", "points"} == {name.split("/")[0] for name in site.objects("backenda2")}
    assert site.objects("backenda1", "hosts") == site.objects("backenda2", "hosts") != set()
    assert "backendb: the restored mail matches" in site.run("backup", "--test", site.copies["backenda2"])
    assert not backup_problems(site)


def test_a_copy_is_served_only_with_the_key(site, tmp_path):
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(f"http://{site.admin_address('backenda1')}/backups", timeout=60)
    (tmp_path / "key").write_text(os.urandom(32).hex() + "\n")
    assert "check admin_networks and archive_key_file" in site.run_elsewhere("backup", "--list", "--key-file", tmp_path / "key", status=1)
    assert "not one of its backup_holders" in site.run_elsewhere("backup", "--list", f"roost://{site.admin_address('backendb2')}", status=1)


@pytest.mark.parametrize("lost", HOLDERS)
def test_backups_continue_without_a_holder_and_its_empty_disk_is_filled(site, lost):
    other = site.lose(lost)
    history = site.objects(other)
    site.add(site.user)
    for _ in range(2):
        printed = site.run_elsewhere("backup")
        assert f"by {other}" in printed and f"the copy of {lost} is not complete: its member is down" in printed
    assert "lacks the latest backup" in wait_for(lambda: backup_problems(site).get("backup_copy_incomplete"), "the warning")
    assert "backenda: the restored mail matches" in site.run_elsewhere("backup", "--test")
    assert site.run_elsewhere("backup", "--list").count("backenda ") == len(site.serials(other))
    shutil.rmtree(site.copies[lost])
    site.bring_back(lost)
    site.wait_equal()
    assert history < site.objects(lost)


def test_a_host_without_a_copy_restores_from_before_both_losses(site):
    site.run_elsewhere("restore", "--user", site.user, "--as", "earlier", "--until", site.first_time)
    assert site.mail("earlier") == site.first_mail


def test_a_holder_that_is_behind_continues_alone_and_both_histories_are_kept(site):
    second = site.copies["backenda2"]
    earlier = shutil.copytree(second, second.with_name("earlier"))
    for _ in range(2):
        site.add(site.user)
        site.run_elsewhere("backup")
    site.lose("backenda1")
    shutil.rmtree(second)
    earlier.rename(second)
    assert "by backenda2" in site.run_elsewhere("backup")
    assert site.serials("backenda2")[-1] == site.serials("backenda1")[-1] + 1
    assert "the copy of backenda2 is not complete: it lacks" in site.run_elsewhere("backup")
    site.bring_back("backenda1")
    site.wait_equal()
    assert site.serials("backenda2") == list(range(1, site.serials("backenda1")[-1] + 1))


@pytest.mark.parametrize("holder", HOLDERS)
@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_bytes(flip_bit(path.read_bytes()))], ids=["missing", "changed"])
def test_damage_in_either_copy_is_repaired(site, holder, damage):
    test_first_backup = "backup", "--test", site.copies[holder], "--server", "backenda", "--until", site.first_time
    for chunk in site.copies[holder].glob("data/backenda/0000000001-*"):
        damage(chunk)
    site.run(*test_first_backup, status=1)
    past_second()
    site.run("backup")
    assert "the restored mail matches" in site.run(*test_first_backup)


def test_expired_backups_leave_both_copies_and_do_not_return(site):
    old = site.objects("backenda1", "points data")
    with site.setting("backup_keep_s", 0):
        for _ in range(3):
            past_second()
            site.run("backup", "--full")
        site.wait_equal()
    site.run("backup")
    assert site.objects("backenda1") == site.objects("backenda2")
    assert len(site.serials("backenda2")) == 3 and old.isdisjoint(site.objects("backenda2"))


@pytest.mark.parametrize("holder", HOLDERS)
def test_a_chunk_that_outlasts_its_backup_is_deleted(site, holder):
    chunk = min(site.copies[holder].glob("data/backenda/*"))
    leftover = shutil.copy(chunk, chunk.with_name("0000000001" + chunk.name[10:]))
    site.run("backup")
    assert not leftover.exists() and site.objects("backenda1") == site.objects("backenda2")


def test_a_copy_that_lacks_old_backups_keeps_the_hold_on_the_archive(site):
    def held_since():
        hold, = (hold for hold in site.archive.glob("holds/*/*") if hold.stem != of_first_copy)
        return int(hold.suffix[1:])

    of_first_copy, = (stem for stem, servers in Counter(hold.stem for hold in site.archive.glob("holds/*/*")).items() if servers == 2)
    site.lose("backenda1")
    site.run_elsewhere("backup")
    before = held_since()
    site.kill("backenda2")
    for point in sorted(site.copies["backenda2"].glob("points/backenda/0*"))[:-1]:
        point.unlink()
    site.revive_alone("backenda2")
    past_second()
    site.run_elsewhere("backup")
    assert held_since() <= before
    site.bring_back("backenda1")
    site.wait_equal()
    site.run_elsewhere("backup")
    assert held_since() > before


def test_the_last_holder_continues_with_its_copy(site):
    serials = site.serials("backenda2")
    site.lose("backenda1")
    site.kill("backenda2")
    config = Path(site.dir, "backenda2.conf")
    of_two = config.read_text()
    config.write_text(re.sub(r"(?m)^backup_(holders|member): .*\n", "", of_two) + "backup_member: backenda2\n")
    site.revive_alone("backenda2")
    site.run_elsewhere("backup")
    assert site.serials("backenda2") == [*serials, serials[-1] + 1]
    assert "the restored mail matches" in site.run("backup", "--test", site.copies["backenda2"], "--server", "backenda")
    site.kill("backenda2")
    config.write_text(of_two)
    site.revive_alone("backenda2")
    site.bring_back("backenda1")
    site.wait_equal()
    assert "not complete" not in site.run("backup")  # the last one saved the changed configuration


def test_the_second_copy_restores_the_cluster_and_refills_the_first(site):
    mail, history = site.mail(site.user), site.objects("backenda2")
    site.stop(keep=True)
    shutil.rmtree(site.copies["backenda1"])
    site.wipe_and_restore("--from", site.copies["backenda2"])
    assert site.mail(site.user) == mail
    site.wait_equal()
    site.run("adopt-storage", "--yes")
    assert "not complete" not in site.run("backup")
    assert history < site.objects("backenda1")


def test_a_holder_that_cannot_reach_the_other_is_not_complete(tmp_path):
    class CutOff(TwoCopies):
        def with_own_directory(self, member, text):
            text = super().with_own_directory(member, text)
            return text.replace(f"backenda1={self.admin_address('backenda1')}", f"backenda1=127.0.0.1:{free_port()}") if member == "backenda2" else text
    with CutOff(tmp_path) as site:
        for _ in range(2):
            past_second()
            assert "the copy of backenda2 is not complete: it lacks the latest backup" in site.run("backup")
        assert site.objects("backenda1") - site.objects("backenda2")
        assert "lacks the latest backup" in wait_for(lambda: backup_problems(site).get("backup_copy_incomplete"), "the warning")


def test_a_full_disk_is_reported_and_does_not_stop_the_backups(tmp_path, small_disk):
    disk = small_disk("8m")
    with TwoCopies(tmp_path, str(disk), pairs=1) as site:
        site.run("backup")
        site.add("fred", lines=500)
        leave(disk, 20000)
        assert re.search("the copy of backenda2 is not complete: .*No space left", site.run("backup", status=None))
        assert len(site.serials("backenda1")) == 2
        assert "No space left" in backup_problems(site)["backup_copy_incomplete"]
        assert site.run("backup", "--list", on="backenda2").count("backenda ") == 2
        Path(str(disk), "ballast").unlink()
        site.wait_equal()

"""A later run of `roost setup` on a site merges its changes into the configurations that the operator has edited."""
import pytest

from hosts import roost

pytestmark = pytest.mark.sanitized


class EditedSite:
    def __init__(self, folder):
        self.dir, self.etc = folder / "setup", folder / "etc"
        self.backend = self.etc / "backend-backenda1.conf"
        self.set_up("--domain", "example.org", "--host", "a.test")
        self.install()

    def set_up(self, *options):
        roost("setup", "--dir", self.dir, "--files-only", *options)

    def install(self, *options, status=0):
        return roost("setup", "install", self.dir / "hosts/a.test", *options, etc=self.etc, status=status)

    def edit(self, old, new):
        assert old in self.backend.read_text()
        self.backend.write_text(self.backend.read_text().replace(old, new))


@pytest.fixture
def site(tmp_path):
    return EditedSite(tmp_path)


def test_both_changes_survive_each_later_run(site):
    (site.etc / "own").write_text("sieve_max_redirects: 3\n")
    site.edit("full_disk_grace_s: 900\n", "# Our disks are large.\nfull_disk_grace_s : 60\n@include: own\n")
    site.edit("metrics_labels: yes\n", "")
    for number, host in enumerate(["b.test", "c.test"], 2):
        site.set_up("--add-host", host)
        site.install()
        text = site.backend.read_text()
        assert f"backenda{number}={host}" in text and text.count("sync_peers") == 1
        assert "# Our disks are large.\nfull_disk_grace_s : 60\n@include: own\n" in text and "metrics_labels" not in text
    assert "kept your backend-backenda1.conf" in site.install()


@pytest.mark.smoke
def test_keys_are_added_and_removed_but_the_operators_value_of_a_new_key_stays(site, tmp_path):
    site.edit("backup_key_reminder: yes\n", "backup_key_reminder: yes\ns3_region: ours")
    (tmp_path / "storage").write_text("backup_url: s3://backups/site\ns3_region: theirs\ns3_access_key: a\ns3_secret_key: b\n")
    site.set_up("--backups", tmp_path / "storage")
    site.install()
    lines = site.backend.read_text().splitlines()
    assert {"backup_url: s3://backups/site", "s3_region: ours", "s3_access_key: a"} <= set(lines)
    assert not any(line.startswith(("backup_member", "s3_region: theirs")) for line in lines)


@pytest.mark.parametrize("old, new", [("a.test:2005", "a.test:2105"), ("sync_peers:", "# sync_peers:")])
def test_a_key_that_both_have_changed_is_a_conflict(site, old, new):
    site.edit(old, new)
    before = site.backend.read_text()
    site.set_up("--add-host", "b.test")
    assert "your changes would be lost in backend-backenda1.conf" in site.install(status=1)
    assert site.backend.read_text() == before

"""A later run of `roost setup` on a site merges its changes into the configurations that the operator has edited."""
import pytest

from hosts import edit, roost

pytestmark = pytest.mark.sanitized

BACKEND = "etc/backend-backenda1.conf"


def set_up(site, *options):
    roost("setup", "--dir", site / "setup", "--files-only", *options)


def install(site, *options, status=0):
    return roost("setup", "install", site / "setup/hosts/a.test", *options, etc=site / "etc", status=status)


@pytest.fixture
def site(tmp_path):
    """A directory with the output of `roost setup` in setup/, and the installed files in etc/."""
    set_up(tmp_path, "--domain", "example.org", "--host", "a.test")
    install(tmp_path)
    return tmp_path


def test_both_changes_survive_each_later_run(site):
    (site / "etc/own").write_text("sieve_max_redirects: 3\n")
    edit(site / BACKEND, "full_disk_grace_s: 900\n", "# Our disks are large.\nfull_disk_grace_s : 60\n@include: own\n")
    edit(site / BACKEND, "metrics_labels: yes\n", "")
    for number, host in enumerate(["b.test", "c.test"], 2):
        set_up(site, "--add-host", host)
        install(site)
        text = (site / BACKEND).read_text()
        assert f"backenda{number}={host}" in text and text.count("sync_peers") == 1
        assert "# Our disks are large.\nfull_disk_grace_s : 60\n@include: own\n" in text and "metrics_labels" not in text
    assert "kept your backend-backenda1.conf" in install(site)


@pytest.mark.smoke
def test_keys_are_added_and_removed_but_the_operators_value_of_a_new_key_stays(site, tmp_path):
    edit(site / BACKEND, "backup_key_reminder: yes\n", "backup_key_reminder: yes\ns3_region: ours")
    (tmp_path / "storage").write_text("backup_url: s3://backups/site\ns3_region: theirs\ns3_access_key: a\ns3_secret_key: b\n")
    set_up(site, "--backups", tmp_path / "storage")
    install(site)
    lines = (site / BACKEND).read_text().splitlines()
    assert {"backup_url: s3://backups/site", "s3_region: ours", "s3_access_key: a"} <= set(lines)
    assert not any(line.startswith(("backup_member", "s3_region: theirs")) for line in lines)


@pytest.mark.parametrize("old, new", [("a.test:2005", "a.test:2105"), ("sync_peers:", "# sync_peers:")])
def test_a_key_that_both_have_changed_is_a_conflict(site, old, new):
    edit(site / BACKEND, old, new)
    before = (site / BACKEND).read_text()
    set_up(site, "--add-host", "b.test")
    assert "your changes would be lost in backend-backenda1.conf" in install(site, status=1)
    assert (site / BACKEND).read_text() == before


def test_admin_networks_is_merged_word_by_word(site):
    set_up(site, "--add-host", "b.test")
    install(site)
    edit(site / BACKEND, "admin_networks: a.test b.test", "admin_networks: 192.0.2.0/24 a.test")
    set_up(site, "--add-host", "c.test")
    install(site)
    assert "\nadmin_networks: a.test c.test 192.0.2.0/24\n" in (site / BACKEND).read_text()

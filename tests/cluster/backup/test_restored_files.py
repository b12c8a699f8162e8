"""What `roost restore --cluster` changes in the files of a host."""
import shutil
from pathlib import Path

import pytest

from backed_up import Site
from hosts import roost

pytestmark = pytest.mark.sanitized


def test_the_conversion_of_the_directory_is_forgotten(tmp_path):
    etc = tmp_path / "etc"
    config, origin = etc / "mupdate.conf", etc / "setup/private/etcd"
    origin.parent.mkdir(parents=True)
    origin.write_text("first.example.org")
    with Site(tmp_path, users=["fred"], pairs=1) as site:
        site.run("backup")
        plain = Path(site.dir, "mupdate.conf").read_text() + "directory_store: etcd\netcd_endpoints: http://127.0.0.1:1\n"
        config.write_text(plain + "directory_conversion: source\n# The end.\n")
        (etc / "admin.conf").write_text(Path(site.dir, "cli.conf").read_text() + site.safe.read_text())
        roost("backup", "--files", "-C", etc / "admin.conf", etc=etc)
        shutil.rmtree(etc)
        site.wipe_and_restore()
    assert (config.read_text(), origin.read_text()) == (plain + "# The end.\n", "")

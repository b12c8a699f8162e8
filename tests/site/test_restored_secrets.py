"""A site of one host is restored to a time before `roost setup new-secrets`."""
import contextlib

import pytest

import internet
from internet import run
from packaged import blocks

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
WARNING = "A restore has brought back old secrets"


def test_the_status_warns_until_the_secrets_are_replaced_again(tmp_path):
    with contextlib.closing(internet.Site(tmp_path)) as site:
        site.set_up()
        site.sh("roost config set ticket_lifetime_s 15; roost backup; mkdir saved; cp -a /var/backups/roost/site saved")
        site.sh("roost setup new-secrets; cp -a /etc/roost/archive.key /etc/roost/setup/private/recovery.key saved")
        assert WARNING not in site.sh("roost status")
        run("cp", "-a", site.host.root / "root/saved", site.folder)

        site.host.erase()
        site.host.boot()
        site.install(site.host)
        run("cp", "-a", site.folder / "saved", site.host.root / "root")
        site.sh("mv saved/site /var/backups/roost; mv saved/*.key .")
        site.sh(blocks("disaster.md", "Restore a site with local backups")[0])
        site.sh("roost setup")
        assert WARNING in site.sh("roost status")
        assert "The site has new passwords" in site.sh("roost setup new-secrets")
        assert WARNING not in site.sh("roost status")

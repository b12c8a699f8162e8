"""Runs the commands that share a site's plan, which need root, systemd and /etc/roost, on a machine that has no role in that site.

The machine is a mount namespace with its own /etc, /run and /var/lib. Its systemctl does nothing, and it resolves no host names."""
import json
import os
import shutil
import subprocess

from roost import ROOST, roost

NAMESPACE = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--mount"]
BOOT = 'mount -t tmpfs none /run; mount -t tmpfs none /var/lib; mount --bind "$0/etc" /etc; mkdir -p /run/systemd/system; PATH="$0/bin:$PATH"; exec "$@"'


def can_have_machines():
    return subprocess.run([*NAMESPACE, "true"], capture_output=True).returncode == 0


def revision(folder):
    """The revision of the plan that the setup directory FOLDER has."""
    return json.loads((folder / ".revision").read_text())


class Machine:
    """Its setup directory, .setup, is a copy of FOLDER. It reaches the directory of the cluster M."""

    def __init__(self, m, folder):
        self.root = m.path / "machine"
        self.setup = self.root / "etc/roost/setup"
        shutil.copytree(folder, self.setup)
        shutil.copy(m.config, self.root / "etc/roost/admin.conf")
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (self.root / "bin").mkdir()
        (self.root / "bin/systemctl").symlink_to("/bin/true")

    def roost(self, *words, **options):
        return roost(*words, program=[*NAMESPACE, "sh", "-ec", BOOT, self.root, ROOST], etc="/etc/roost", **options)

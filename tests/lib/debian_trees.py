"""Fetch Debian's packages of any release, and run their programs without installing them. Dovecot's packages conflict with Cyrus's.

Each set is unpacked with its libraries in build/dovecot, or in $ROOST_DOVECOT_CACHE. A program runs in a mount namespace of its own,
in which that tree is laid over /usr. This needs root, and Debian's mirror for the first use.
"""
import fcntl
import os
import shlex
import shutil
import subprocess
import zlib
from pathlib import Path
from typing import NamedTuple, Optional

CACHE = Path(os.environ.get("ROOST_DOVECOT_CACHE") or Path(__file__).resolve().parents[2] / "build/dovecot").absolute()


def mirror() -> list[str]:
    """The URL of this host's Debian mirror in a list. An empty list leaves the choice to mmdebstrap."""
    listed = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"], capture_output=True, text=True, check=False)
    return listed.stdout.split()[:1]


class Tree(NamedTuple):
    name: str  # for messages
    release: str
    packages: list[str]

    def path(self) -> Path:
        """The name depends on the packages, so that a cache never lacks one of them."""
        return CACHE / f"{self.release}-{zlib.crc32(' '.join(self.packages).encode()):08x}"

    def why_unavailable(self) -> Optional[str]:
        """The reason why its programs cannot run on this host, or None."""
        if os.geteuid() != 0:
            return f"{self.name} needs root"
        if not self.path().exists() and not shutil.which("mmdebstrap"):
            return "mmdebstrap is not installed"
        return None

    def fetch(self) -> Path:
        """No script of a package runs, so no service starts."""
        tree, unfinished = self.path(), self.path().with_suffix(".new")
        if tree.exists():
            return tree
        CACHE.mkdir(parents=True, exist_ok=True)
        with open(f"{tree}.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not tree.exists():
                shutil.rmtree(unfinished, ignore_errors=True)
                done = subprocess.run(["unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=extract", "--include=" + ",".join(self.packages),
                                       '--aptopt=Acquire::Languages "none"', self.release, unfinished, *mirror()],
                                      stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=1800, check=False)
                if done.returncode != 0:
                    raise OSError(f"cannot fetch {self.name}:\n{done.stderr[-3000:]}")
                unfinished.rename(tree)
        return tree

    def is_available(self) -> bool:
        """Whether the tree exists, or can be fetched now."""
        try:
            return not self.why_unavailable() and self.fetch().exists()
        except OSError:
            return False

    def command(self, program: str, *arguments: object, etc: Optional[Path] = None) -> list[str]:
        """The command line for PROGRAM, such as /usr/bin/doveadm. The program keeps the id of the process that is started.

        The folder ETC is laid over /etc, for a program that reads its configuration nowhere else."""
        overlay = 'mount -t overlay overlay -o "lowerdir=$0/usr:/usr" /usr && exec "$@"'
        if etc:
            overlay = f"mount -t overlay overlay -o {shlex.quote(f'lowerdir={etc}:/etc')} /etc && {overlay}"
        return ["unshare", "--mount", "sh", "-c", overlay, str(self.fetch()), program, *map(str, arguments)]

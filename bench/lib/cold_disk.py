"""A disk of one server's own: ext4 on a loop device with direct I/O, whose requests the kernel counts. Needs root."""
import contextlib
import ctypes
import os
import pathlib
import subprocess
import time
from typing import Iterator, NamedTuple

from roost import wait_for

CLONE_NEWNS = 0x20000
DELAY_MS = 4
PROGRAMS = "losetup", "blockdev", "mkfs.ext4", "mount", "umount", "nbdkit", "nbdfuse"


class Counts(NamedTuple):
    reads: int
    bytes_read: int
    bytes_written: int
    in_flight: int


def run(*argv: object) -> str:
    return subprocess.run([str(word) for word in argv], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def make_mounts_private() -> None:
    """Later mounts are invisible to the rest of the host, and end with this process and its children."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise SystemExit(f"cold: cannot create a mount namespace: {os.strerror(ctypes.get_errno())}")
    run("mount", "--make-rprivate", "/")


class Disk:
    def __init__(self, directory: pathlib.Path, size: int, read_ahead_kb: int) -> None:
        self.image, self.path, self.fuse = directory / "image", directory / "disk", directory / "fuse"
        self.read_ahead_kb, self.device = read_ahead_kb, ""
        self.path.mkdir()
        self.fuse.mkdir()
        run("truncate", "--size", size, self.image)
        # Without lazy initialization, the kernel writes nothing of its own later.
        run("mkfs.ext4", "-q", "-b", 4096, "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image)

    @contextlib.contextmanager
    def delayed_image(self) -> Iterator[pathlib.Path]:
        """The image as a file in which each read takes DELAY_MS. Up to 16 reads are served concurrently."""
        file = self.fuse / "nbd"
        server = ["nbdkit", "--single", "--exit-with-parent", "--threads=16", "--filter=delay", "file", str(self.image), f"delay-read={DELAY_MS}ms"]
        with subprocess.Popen(["nbdfuse", str(file), "--command", *server]) as fuse:
            try:
                wait_for(file.exists, "nbdfuse serves the image")
                yield file
            finally:
                if subprocess.run(["umount", "--lazy", self.fuse], check=False).returncode != 0:
                    fuse.terminate()

    @contextlib.contextmanager
    def mounted(self, is_slow: bool = False) -> Iterator[None]:
        """Nothing of the disk is cached at first, not even its directories."""
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(self.delayed_image()) if is_slow else self.image
            self.device = run("losetup", "--find", "--show", "--direct-io=on", file)
            stack.callback(wait_for, lambda: not run("losetup", "--associated", file), "the loop device is released", 120)
            try:
                # By default, ext4 reads its block bitmaps some seconds after the mount, which would count as a task's reads.
                run("mount", "-o", "noatime,no_prefetch_block_bitmaps", self.device, self.path)
            finally:
                run("losetup", "--detach", self.device)  # takes effect when the file system is unmounted, even after a crash
            stack.callback(run, "umount", "--lazy", self.path)
            stack.callback(run, "blockdev", "--setra", run("blockdev", "--getra", self.device), self.device)
            run("blockdev", "--setra", 2 * self.read_ahead_kb, self.device)
            yield

    def counts(self) -> Counts:
        fields = [int(n) for n in pathlib.Path("/sys/block", os.path.basename(self.device), "stat").read_text().split()]
        return Counts(fields[0], fields[2] * 512, fields[6] * 512, fields[8])

    def counts_at_rest(self) -> Counts:
        """Includes reads that were started ahead and are still running."""
        while True:
            earlier = self.counts()
            time.sleep(0.1)
            if (now := self.counts()).reads == earlier.reads and not now.in_flight:
                return now

    def sync(self) -> None:
        run("sync", "--file-system", self.path)

    def allocated(self) -> dict[pathlib.Path, int]:
        """The bytes that each file and directory occupies. Hard links count once."""
        self.sync()
        inodes = {}
        for path in self.path.rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                status = path.lstat()
                inodes[status.st_ino] = path.relative_to(self.path), status.st_blocks * 512
        return dict(inodes.values())

"""Minimal Debian hosts that boot systemd, each with a disk of its own, on a network that leads nowhere else. Needs root."""
import contextlib
import ctypes
import fcntl
import functools
import itertools
import os
import shutil
import signal
import struct
import subprocess
from pathlib import Path

from roost import ROOT, wait_for

CACHE = Path(ROOT, "build/site")
ENVIRONMENT = {"ROOST_CORES": "2", "PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
# The operator has logged in from internet.CLIENT, so a new site admits administrators from there.
OPERATOR = {**ENVIRONMENT, "SSH_CONNECTION": "192.0.2.77 50000 192.0.2.1 22"}
EXT4_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
libc = ctypes.CDLL(None)
# The installation can reach the mirror, so policy-rc.d keeps all services from starting.
INSTALL = """mount -t proc proc /proc
    printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
    printf '%s\\n' 'postfix postfix/main_mailer_type select Internet Site' 'postfix postfix/mailname string example.org' | debconf-set-selections
    apt-get update; apt-get install -y --no-install-recommends "$@"
    apt-get clean; rm /usr/sbin/policy-rc.d"""


def run(*args, timeout=600, **more):
    done = subprocess.run(args, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout, **more)
    assert done.returncode == 0, f"{args[-1]}: status {done.returncode}\n{done.stdout[-6000:]}"
    return done.stdout


@contextlib.contextmanager
def locked(root):
    """Concurrent tests share the systems in CACHE."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{root}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def minimal_system(release):
    """The folder of an unchanged debootstrap. Copy it before use."""
    root, unfinished = CACHE / f"{release}-minimal", CACHE / f"{release}-minimal.new"
    with locked(root):
        if not root.exists():
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir(parents=True)
            run("unshare", "--mount", "debootstrap", "--variant=minbase", release, unfinished, timeout=1800)
            unfinished.rename(root)
    return root


def bootstrap(root, release):
    """Installs a system with systemd, and with ssh between its copies. Its dpkg does not sync."""
    root.mkdir(parents=True)
    run("unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=minbase", "--include=systemd-sysv,dbus,openssh-server",
        "--dpkgopt=force-unsafe-io", '--aptopt=Acquire::Languages "none"', "--skip=cleanup/apt/lists", release, root, timeout=1800)
    run("chroot", root, "sh", "-ec", """mkdir -p ~root/.ssh; cd ~root/.ssh; : >/etc/machine-id; : >/etc/hostname
        ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys; echo 'StrictHostKeyChecking accept-new' >config""")


@functools.cache
def update_package_lists(root):
    run("chroot", root, "apt-get", "update", env=ENVIRONMENT)


def image(wanted, release="bookworm", recommends=True):
    """A system with ssh between its copies. WANTED, a Depends line, is only downloaded, so that hosts can install it without a mirror."""
    root = CACHE / ("debian" if release == "bookworm" else f"{release}-hosts")
    with locked(root):
        if not (root / "root/.ssh/config").exists():
            shutil.rmtree(root, ignore_errors=True)
            bootstrap(root, release)
        update_package_lists(root)
        run("chroot", root, "apt-get", "satisfy", "-y", "--download-only", "-o", f"APT::Install-Recommends={recommends}", wanted, env=ENVIRONMENT)
    return root


def installed_image(packages, release="bookworm", downloaded=(), name="mail"):
    """A system like that of image(), in which PACKAGES are installed. Their services start when a host boots. With DOWNLOADED, it is a separate
    system, whose hosts can also install those packages without a mirror. Each NAME is a separate system too."""
    root = CACHE / f"{release}-{'recipes' if downloaded else name}"
    record = root / "root/.installed"
    with locked(root):
        if not record.exists():
            shutil.rmtree(root, ignore_errors=True)
            bootstrap(root, release)
        if not record.exists() or set(packages) - set(record.read_text().split()):
            run("unshare", "--mount", "chroot", root, "sh", "-ec", INSTALL, "sh", *packages, env=ENVIRONMENT, timeout=1800)
            record.write_text(" ".join(packages))
        if downloaded:
            update_package_lists(root)
            run("chroot", root, "apt-get", "install", "-y", "--download-only", *downloaded, env=ENVIRONMENT, timeout=1800)
    return root


def upgrade_files(system, release):
    """A folder with the sources.list, lists and archives with which a host of SYSTEM can upgrade to RELEASE without a mirror."""
    folder = CACHE / f"{system.name}-to-{release}"
    with locked(folder):
        for name in "lists/partial", "archives/partial":
            (folder / name).mkdir(parents=True, exist_ok=True)
        (folder / "sources.list").write_text((system / "etc/apt/sources.list").read_text().replace("bookworm", release))
        places = {"Dir": system, "Dir::Etc::sourcelist": folder / "sources.list", "Dir::State::lists": folder / "lists", "Dir::Cache": folder,
                  "Dir::State::status": system / "var/lib/dpkg/status", "Dir::Log": folder}
        apt = ["apt-get", "-y", "--no-install-recommends", "-oDebug::NoLocking=1", "-oAcquire::Languages=none",
               *(f"-o{name}={path}" for name, path in places.items())]
        run(*apt, "update")
        run(*apt, "--download-only", "dist-upgrade", timeout=1800)
    return folder


@contextlib.contextmanager
def in_network(netns):
    with open("/proc/thread-self/ns/net") as before, open(f"/run/netns/{netns}") as ours:
        assert libc.setns(ours.fileno(), 0) == 0
        try:
            yield
        finally:
            libc.setns(before.fileno(), 0)


class Host:
    def __init__(self, site, name, address, system=None):
        self.site, self.name, self.address, self.image = site, name, address, system or site.image
        self.netns = f"{site.netns}-{name}"
        self.disk, self.root = site.folder / f"{name}.disk", site.folder / name
        self.container = self.init = None
        self.mounts = contextlib.ExitStack()
        site.add_netns(self.netns)
        run("ip", "-n", site.netns, "link", "add", "name", name, "master", "switch", "type", "veth", "peer", "eth0", "netns", self.netns)
        run("ip", "-n", self.netns, "address", "add", f"{address}/24", "dev", "eth0")
        run("ip", "-n", self.netns, "link", "set", "eth0", "up")
        run("mkfs.ext4", "-q", f"{self.disk}.img", "8G")
        site.undo.callback(os.unlink, f"{self.disk}.img")
        site.undo.callback(self.cut_power)

    def mount(self, *args):
        args[-1].mkdir(exist_ok=True)
        run("mount", *args)
        self.mounts.callback(run, "umount", args[-1])

    def control_groups(self):
        """Each systemd needs a tree of its own."""
        tops = [Path("/sys/fs/cgroup", name) for name in ("", "unified", "systemd")]
        groups = [top / self.netns for top in tops if (top / "cgroup.procs").exists()]
        for group in groups:
            group.mkdir()
            self.mounts.callback(run, "find", group, "-depth", "-type", "d", "-delete")
        return groups

    def boot(self):
        # A new file: hosts that were started later keep the dead file system of the old one mounted.
        run("sh", "-ec", 'cp --sparse=always "$0" "$0.new"; mv "$0.new" "$0"', f"{self.disk}.img")
        self.mount("-o", "loop", f"{self.disk}.img", self.disk)
        for name in "upper", "work":
            (self.disk / name).mkdir(exist_ok=True)
        self.mount("-t", "overlay", "-o", f"lowerdir={self.image},upperdir={self.disk}/upper,workdir={self.disk}/work", "none", self.root)
        # Debian's installer gives a host's own name this loopback address.
        names = [f"{'127.0.1.1' if h is self else h.address} {h.name}.example.org {h.name}\n" for h in self.site]
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(names))
        (self.root / "etc/resolv.conf").write_text("")
        self.site.prepare(self)
        self.set_link("up")
        enter = "".join(f"echo $$ >{group}/cgroup.procs; " for group in self.control_groups())
        with open(f"{self.root}.console", "ab") as log:
            self.container = subprocess.Popen(
                ["sh", "-ec", enter + 'exec "$@"', "sh", "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--resolv-conf=off",
                 "--link-journal=no", f"--machine={self.netns}", f"--hostname={self.name}", f"--network-namespace-path=/run/netns/{self.netns}",
                 "--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self",  # Debian 12 does not allow these by default
                 "--capability=CAP_NET_ADMIN",  # for keepalived, in the host's own network namespace
                 "-D", self.root], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.init = int(wait_for(lambda: subprocess.run(["pgrep", "-xP", str(self.container.pid), "systemd"], capture_output=True).stdout, log.name))
        self.until("systemctl is-active multi-user.target")

    def set_link(self, state):
        """STATE is up or down."""
        run("ip", "-n", self.site.netns, "link", "set", "dev", self.name, state)

    def cut_power(self):
        """It sends nothing any more, and its disk loses what was not synced."""
        self.set_link("down")
        if self.init and self.disk.is_mount():
            fd = os.open(self.disk, os.O_RDONLY)
            fcntl.ioctl(fd, EXT4_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
            os.close(fd)
        if self.container and self.container.poll() is None:
            os.kill(self.init or self.container.pid, signal.SIGKILL)
            self.container.wait()
        self.container = self.init = None
        self.mounts.close()

    def begin_shutdown(self):
        self.sh("systemd-run --quiet --on-active=0.1 --timer-property=AccuracySec=0.1 systemctl poweroff")

    def await_shutdown(self):
        """Afterwards it answers no packet, and its disk is complete."""
        self.container.wait(180)
        self.init = None
        run("sync", "-f", self.disk)
        self.cut_power()

    def shut_down(self):
        self.begin_shutdown()
        self.await_shutdown()

    def erase(self):
        """It stops, and will boot as a new host."""
        self.cut_power()
        os.unlink(f"{self.disk}.img")
        run("mkfs.ext4", "-q", f"{self.disk}.img", "8G")

    def upgrade(self, release):
        """To the next RELEASE of Debian, without a reboot."""
        files = upgrade_files(self.image, release)
        for name, target in ("sources.list", "etc/apt/sources.list"), ("lists", "var/lib/apt/lists"), ("archives", "var/cache/apt/archives"):
            run("cp", "-aT", files / name, self.root / target)
        return self.sh("apt-get -y --no-install-recommends -o Dpkg::Options::=--force-confold dist-upgrade; apt-get clean", timeout=1800)

    def network(self):
        """Sockets that this thread makes meanwhile are this host's."""
        return in_network(self.netns)

    def sh(self, script, timeout=600):
        """Its output. Each command must succeed."""
        return run("nsenter", "--all", f"--target={self.init}", "bash", "-eo", "pipefail", "-c", "cd\n" + script, env=OPERATOR, timeout=timeout).strip()

    def fails(self, command):
        """The output of a command that must fail."""
        return self.sh(f"if {{ {command}; }} 2>&1; then exit 1; fi")

    def until(self, command, seconds=90):
        return self.sh(f"until out=$({{ {command}; }} 2>&1); do [ $SECONDS -lt {seconds} ] || {{ echo \"$out\"; journalctl -n 30; exit 1; }}; sleep 0.3; done")


class Site:
    """ADDRESSES: by host name, in 192.0.2.0/24. PREPARE can change a host's files before each boot."""
    numbers = itertools.count()

    def __init__(self, folder, system, addresses, prepare=lambda host: None):
        self.folder, self.image, self.prepare, self.netns = folder, system, prepare, f"roost{os.getpid()}-{next(self.numbers)}"
        with contextlib.ExitStack() as self.undo:
            self.add_netns(self.netns)
            # Without an address of its own, a bridge changes it when a host is added.
            run("ip", "-n", self.netns, "link", "add", "switch", "up", "address", "02:00:00:00:00:99", "type", "bridge")
            run("ip", "-n", self.netns, "address", "add", "192.0.2.99/24", "dev", "switch")
            self.hosts = {name: Host(self, name, address) for name, address in addresses.items()}
            for host in self:
                host.boot()
            self.undo = self.undo.pop_all()

    def __iter__(self):
        return iter(self.hosts.values())

    def __getitem__(self, name):
        return self.hosts[name]

    def add_host(self, name, address, system=None):
        self.hosts[name] = Host(self, name, address, system)
        self.hosts[name].boot()
        return self.hosts[name]

    def add_netns(self, name):
        run("ip", "netns", "add", name)
        self.undo.callback(run, "ip", "netns", "delete", name)
        run("ip", "-n", name, "link", "set", "lo", "up")

    def network(self):
        """Sockets that this thread makes meanwhile are on the hosts' network."""
        return in_network(self.netns)

    def close(self):
        """The journals stay in the folder."""
        with self.undo:
            for host in self:
                if host.init:
                    Path(f"{host.root}.journal").write_text(host.sh("journalctl"))

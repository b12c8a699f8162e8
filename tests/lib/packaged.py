"""The Debian package, the murder of docs/install.md on hosts that have it, and mail for that murder."""
import atexit
import concurrent.futures
import contextlib
import functools
import imaplib
import os
import re
import shutil
import smtplib
import ssl
import sys
import tempfile
import textwrap
import threading
import uuid
from pathlib import Path

import debian_hosts
from builds import COMPILER_OF_RELEASES
from debian_hosts import CACHE, run
from roost import ROOST, ROOT, wait_for

PASSWORD = "choose a password"
CONFIRM_KEYS = "for key in /etc/roost/{archive,setup/private/recovery}.key; do test ! -e $key || cat $key | roost backup --confirm-key -; done"
UNITS = {"dir": "roost-mupdate", "backenda1": "roost-backend@backenda1", "backenda2": "roost-backend@backenda2", "front1": "roost-frontend"}
WITHOUT_DOMAIN = "reference/setup.md"
MUPDATE_HOSTS = ["dir", "backenda1", "backenda2"]


@functools.cache
def package():
    """The file $ROOST_DEB, or else a new package of the executable under test."""
    if "ROOST_DEB" in os.environ:
        return Path(os.environ["ROOST_DEB"])
    folder = tempfile.mkdtemp(prefix="roost-package.")
    atexit.register(shutil.rmtree, folder)
    run(Path(ROOT, "packaging/build-deb"), folder, ROOST)
    return next(Path(folder).glob("roost_*.deb"))


def program_of(commit):
    source = CACHE / commit
    if not (source / "build/src/roost").exists():
        shutil.rmtree(source, ignore_errors=True)
        source.mkdir(parents=True)
        run("sh", "-ec", f"""git -C "$0" archive {commit} | tar -x
            CC={COMPILER_OF_RELEASES} meson setup build --buildtype=plain -Dgrouped=true -Dtests=false -Dwerror=false
            ninja -C build src/roost""", ROOT, cwd=source)
    return source / "build/src/roost"


def repacked(folder, version, program=None):
    """The package under another version. PROGRAM is of a release that knew no watchdog."""
    tree, result = folder / version, folder / f"roost_{version}.deb"
    run("dpkg-deb", "--raw-extract", package(), tree)
    run("sed", "-i", f"s/^Version:.*/Version: {version}/", tree / "DEBIAN/control")
    if program:
        shutil.copy(program, tree / "usr/bin/roost")
        for library in re.findall(r"=> (\S*/libmicrohttpd\S*)", run("ldd", program)):  # today's package does not depend on it
            shutil.copy(library, tree / "usr/lib")
        run("sed", "-i", "/^WatchdogSec/d", *tree.glob("lib/systemd/system/*.service"))
    run("dpkg-deb", "-Znone", "--build", tree, result)
    return result


def manual(page):
    return Path(ROOT, "docs", page).read_text()


def blocks(page, heading):
    """The blocks of commands or output in a section."""
    section = manual(page).split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"^    .*\n(?:\n?    .*\n)*", section, re.M)]


def steps(page):
    """(hosts, commands) of each block that follows "On HOSTS:"."""
    return [(where, textwrap.dedent(block)) for where, block in re.findall(r"^On ([^:\n]+):\n\n((?:    .*\n)+)", manual(page), re.M)]


def steps_with_one_mupdate_server():
    """Those for a cluster without a domain, without etcd."""
    def without_etcd(commands):
        return re.sub(r"(--mupdate [^,]+)\S+", r"\1", commands).replace("roost-etcd roost-mupdate roost-", "roost-").replace("roost-etcd ", "")
    return [(where, without_etcd(commands)) for where, commands in steps(WITHOUT_DOMAIN) if "etcd-server" not in commands]


def follow(site, some_steps):
    """The last output."""
    for where, commands in some_steps:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            if commands == "roost status\n":  # the manual gives it a few seconds
                site["dir"].until("[ $(roost status | grep -c ' in-sync ') = 2 ]")
            hosts = site if where == "every host" else [site[name] for name in re.findall(r"`(\w+)`", where)]
            said = list(pool.map(lambda host: host.sh(commands), hosts))
    return said[-1]


def copy_package(host, deb):
    host.sh("rm -f roost_*.deb")
    shutil.copy(deb, host.root / "root")


@contextlib.contextmanager
def fresh_site(folder, release="bookworm", deb=None):
    """The manual's hosts, each with the package's file and nothing installed."""
    deb = deb or package()
    wanted = run("dpkg-deb", "--show", "--showformat=${Depends}, ${Recommends}, curl, etcd-server, sasl2-bin, exim4-daemon-light", deb)
    addresses = dict(re.findall(r"^\| `(\w+)\.example\.org` \| ([\d.]+) \|", manual("install.md"), re.M))
    with contextlib.closing(debian_hosts.Site(folder, debian_hosts.image(wanted, release), addresses)) as site:
        for host in site:
            copy_package(host, deb)
        yield site


@contextlib.contextmanager
def fresh_host(folder, release, *downloads):
    """One host with the package's file. It can install that and each list of packages in DOWNLOADS, without recommendations."""
    depends = run("dpkg-deb", "--field", package(), "Depends").strip()
    for names in downloads:
        wanted = ", ".join([depends, *names]).replace("python3*", f"python3.{sys.version_info.minor}")
        system = debian_hosts.image(wanted, release, recommends=False)
    with contextlib.closing(debian_hosts.Site(folder, system, {"host": "192.0.2.1"})) as site:
        copy_package(site["host"], package())
        yield site["host"]


def listed_packages(*sections):
    """The names that install-deps installs for those sections, or for all."""
    found = dict(re.findall(r"^\[(\w+)\]\n((?:.+\n)+)", Path(ROOT, "packaging/debian-packages.txt").read_text(), re.M))
    return [name for section in sections or found for name in re.findall(r"^\w\S*", found[section], re.M)]


def main_pid(host):
    return host.sh(f"systemctl show --value -p MainPID {UNITS[host.name]}")


def master_and_replica(site):
    members = [site["backenda1"], site["backenda2"]]
    for member in members:
        member.sh("roost wait in-sync")
    name = wait_for(lambda: re.search(r"(backenda\d) +master ", site["dir"].sh("roost status || true")), "a master")[1]
    return sorted(members, key=lambda host: host.name != name)


def tls(site):
    context = ssl.create_default_context(cafile=site["front1"].root / "etc/roost/ca.pem")
    context.check_hostname = False  # only the hosts know the names
    return context


def imap(site, user="fred"):
    with site.network():
        client = imaplib.IMAP4_SSL(site["front1"].address, ssl_context=tls(site), timeout=60)
    client.login(user, PASSWORD)
    return client


@functools.cache
def mta_password(site):
    """It is remembered, because its host may lose power."""
    return (site["dir"].root / "root/roost-setup/passwords/mta").read_text().strip()


def deliver(site, user="fred"):
    """As an MTA on another host, over a new connection. Returns the subject."""
    subject = uuid.uuid4().hex
    with site.network(), smtplib.LMTP(site["front1"].address, 24, "mta.example.org", timeout=60) as client:
        client.starttls(context=tls(site))
        client.login("mta", mta_password(site))
        client.sendmail("me@example.org", user, f"Subject: {subject}\r\n\r\nHello.\r\n")
    return subject


def assert_has_once(site, subjects):
    with imap(site) as client:
        client.select()
        found = str(client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
    assert [subject for subject in subjects if found.count(subject) != 1] == []


@contextlib.contextmanager
def load(site):
    """Deliveries, and an IMAP session that stays connected. Nothing may be refused, lost or doubled. Yields the subjects so far."""
    subjects, stop = [], threading.Event()

    def send():
        while not stop.wait(0.05):
            subjects.append(deliver(site))

    def read():
        with imap(site) as client:
            client.select()
            while not stop.wait(0.05):
                answer = client.noop()
                assert answer[0] == "OK", answer

    def more_mail():
        goal = len(subjects) + 20
        wait_for(lambda: len(subjects) >= goal or any(worker.done() for worker in workers), "more mail", 90)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work) for work in (send, send, read)]
        try:
            more_mail()
            yield subjects
            more_mail()
        finally:
            stop.set()
    for worker in workers:
        worker.result()
    assert_has_once(site, subjects)
    print(len(subjects), "messages")

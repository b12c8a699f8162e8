"""Each role on a host that has something wrong: one line names the cause and the cure."""
import contextlib
import datetime
import imaplib
import os
import pathlib
import shutil
import signal
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from hosts import Host, add_address, edit, own_network, roost
from roost import wait_for

FULL = "No space left on device; free space on that file system, or enlarge it"
ADDRESS, NOBODY = "192.0.2.7", 65534
CLIENTS = ["backend-a1", "frontend"]
each_role = pytest.mark.parametrize("role", ["mupdate", *CLIENTS])
each_client = pytest.mark.parametrize("role", CLIENTS)


@pytest.fixture
def host_at(tmp_path):
    """Makes a host with all roles, in a network that has only loopback."""
    def make(name, **more):
        roost("setup", "--dir", tmp_path, "--mupdate", name, "--frontend", name, "--server", f"a={name}")
        host = Host(tmp_path, name)
        host.install(**more)
        edit(host.etc / "backend-a1.conf", "admins:", "journal_segment_size: 64K\nadmins:")
        return host
    with own_network():
        yield make


def only_line(host, role, **more):
    """Of a daemon that does not start."""
    assert host.start(role, **more).wait(30) == 1
    lines = [line for line in host.lines(role) if " info " not in line]
    assert len(lines) == 1, lines
    return lines[0]


def with_own_names(host):
    """What runs behind these words resolves names by the host's file `hosts` alone."""
    (host.root / "hosts").write_text("127.0.0.1 localhost\n")
    (host.root / "nss").write_text("hosts: files\n")
    return ["unshare", "-m", "sh", "-c", 'mount --bind hosts /etc/hosts && mount --bind nss /etc/nsswitch.conf && exec "$@"', "sh"]


@each_role
def test_full_disk(host_at, small_disk, role):
    disk = small_disk("1m")
    disk.fill()
    host = host_at("localhost", var=disk)
    line = only_line(host, role)
    assert str(disk) in line and line.endswith(FULL)
    disk.resize("300m")
    host.start(role)
    host.wait_for_line(role, ".role.started")


@each_role
def test_disk_that_fills_up(host_at, small_disk, tmp_path, role):
    disk = small_disk("300m")
    host = host_at("localhost")
    for folder in "lib", "spool":
        (host.root / folder / "roost").mkdir(parents=True)
    (host.root / ("spool/roost/a1" if "backend" in role else f"lib/roost/{role}")).symlink_to(disk.path)
    host.start_all()
    host.create_user("fred")
    disk.resize(shutil.disk_usage(disk.path).used + (1 << 20))
    disk.fill()
    with imaplib.IMAP4("127.0.0.1", 1143, timeout=30) as imap:
        imap.login("admin", (tmp_path / "passwords/admin").read_text().strip())

        def write_more():
            for _ in range(10):
                imap.create("user/fred/" + os.urandom(100).hex())
            return host.lines(role, FULL)
        wait_for(write_more, "the cause and the cure")
    assert host.processes[role].poll() is None and not host.lines(role, "Input/output error")


@each_role
def test_unreadable_files(host_at, role):
    host = host_at("localhost")
    pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").write_text("0")  # of this test's own network
    host.program = shutil.copy(host.program, host.root)
    subprocess.run(["chown", "-R", str(NOBODY), host.root], check=True)
    data = host.root / ("spool" if "backend" in role else "lib")
    data.mkdir()
    names = [f"{role}.conf", "users" if role == "frontend" else "daemons", "key.pem", "cert.pem", *(["ca.pem"] if role in CLIENTS else [])]
    for path in *(host.etc / name for name in names), data:
        path.chmod(0)
        line = only_line(host, role, user=NOBODY)
        assert str(path) in line and "Permission denied; give the user nobody access" in line
        path.chmod(0o700)


def test_nobody_is_advised_to_share_the_administrators_file(host_at):
    host = host_at("localhost")
    program = shutil.copy(host.program, host.root)
    subprocess.run(["chown", "-R", str(NOBODY), host.root], check=True)
    (host.etc / "admin.conf").chmod(0)
    done = subprocess.run([program, "status", "-C", host.etc / "admin.conf"], user=NOBODY, capture_output=True, text=True, timeout=60)
    assert done.returncode != 0 and "run this command as root" in done.stderr and "give the user" not in done.stderr


@each_role
def test_no_ipv6(host_at, role):
    with contextlib.suppress(FileNotFoundError):
        pathlib.Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("1")  # of this test's own network
    host = host_at("2001:db8::7")
    assert "this host has no IPv6: use an IPv4 address" in only_line(host, role)
    edit(host.etc / f"{role}.conf", "_listen: [2001:db8::7]", "_listen: *")
    host.start(role)
    host.wait_for_line(role, ".role.started")
    if role in CLIENTS:
        assert "[2001:db8::7]:3905" in host.wait_for_line(role, "this host has no IPv6")


def test_started_before_the_network(host_at):
    host = host_at(ADDRESS)
    for role in "mupdate", *CLIENTS:
        process = host.start(role)
        assert "does not have that address: bring up its interface" in host.wait_for_line(role, "role.address.awaited")
        process.send_signal(signal.SIGHUP)
    add_address(ADDRESS)
    host.create_user("fred")
    assert [len(host.lines(role, "role.address.awaited")) for role in host.processes] == [1, 1, 1]


def test_the_wait_for_the_network_ends(host_at):
    host = host_at(ADDRESS)
    edit(host.etc / "mupdate.conf", "admins:", "listen_wait_s: 1\nadmins:")
    assert host.start("mupdate").wait(30) == 1
    assert host.lines("mupdate")[-1].endswith("or correct the address")


@each_client
def test_no_route(host_at, role):
    host = host_at("localhost")
    edit(host.etc / f"{role}.conf", "mupdate_server: localhost", f"mupdate_server: {ADDRESS}")
    host.start(role)
    assert ADDRESS in host.wait_for_line(role, "no route there: bring up its network")


def test_missing_name(host_at):
    host = host_at("mail.test")
    before = with_own_names(host)
    edit(host.etc / "mupdate.conf", "*:3905", "mail.test:3905")
    for role in "mupdate", *CLIENTS:
        host.start(role, before)
        assert "mail.test:3905" in host.wait_for_line(role, "add it to DNS or /etc/hosts")
    (host.root / "hosts").write_text("127.0.1.1 mail.test\n")
    for role in CLIENTS:
        host.wait_for_line(role, "peer.mupdate.connected")


def postdate(path, authority_key):
    """The certificate as a host sees it whose clock is days behind."""
    old = x509.load_pem_x509_certificate(path.read_bytes())
    begin = old.not_valid_before + datetime.timedelta(days=3)
    new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), 1, begin, old.not_valid_after, list(old.extensions))
    key = serialization.load_pem_private_key(authority_key.read_bytes(), None)
    path.write_bytes(new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


def test_wrong_clock(host_at, tmp_path):
    add_address(ADDRESS)
    host = host_at(ADDRESS)
    postdate(host.etc / "cert.pem", tmp_path / "ca.key")
    assert "is not valid before" in host.roost("config", "check", status=1)
    host.start_all()
    for role in host.processes:
        [line] = host.lines(role, "tls.certificate.invalid")
        assert "is not valid before" in line and "clock says" in line and "set this host's clock" in line
    for role in CLIENTS:
        host.wait_for_line(role, "not yet valid; set this host's clock")


def test_check_finds_missing_files(host_at):
    host = host_at("localhost")
    os.remove(host.etc / "users")
    assert "users: cannot open: No such file" in host.roost("config", "check", status=1)
    host.roost("config", "check", "--role", "mupdate")

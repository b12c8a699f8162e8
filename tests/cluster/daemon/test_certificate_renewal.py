"""The cluster's certificates on a site of `roost setup`: their renewal under load, and the tools beside public certificates."""
import concurrent.futures
import imaplib
import itertools
import signal
import smtplib
import ssl
import subprocess
import threading

import pytest

from certificates import PublicCa, presented
from hosts import Host, add_address, edit, own_network, roost
from roost import PASSWORD, ROOST, wait_for

ADDRESS = "192.0.2.1"


@pytest.fixture
def host(tmp_path):
    """A pair and a frontend, whose certificates are due for renewal."""
    with own_network():
        add_address(ADDRESS)
        roost("setup", "--dir", tmp_path, "--mupdate", ADDRESS, "--frontend", ADDRESS, "--server", f"a={ADDRESS}", "--server", f"b={ADDRESS}",
              "--public-name", "mail.localhost", "--days", "20")
        host = Host(tmp_path, ADDRESS)
        host.install()
        host.start_all()
        host.create_user("fred", "a")
        yield host


def reload_all(host):
    for name, process in host.processes.items():
        before = len(host.lines(name, ".role.reloaded"))
        process.send_signal(signal.SIGHUP)
        wait_for(lambda: len(host.lines(name, ".role.reloaded")) > before, "the reload")


def test_a_renewal_under_load_fails_nothing(host, tmp_path):
    tls, stop, sent = ssl.create_default_context(cafile=tmp_path / "ca.pem"), threading.Event(), []

    def log_in():
        imap = imaplib.IMAP4_SSL(ADDRESS, ssl_context=tls, timeout=60)
        imap.login("fred", PASSWORD)
        assert imap.select()[0] == "OK"
        return imap

    def work():
        """Each round has new handshakes with the frontend, and between it and the backend."""
        while not stop.is_set():
            with smtplib.LMTP(ADDRESS, 24, "mta.test", timeout=60) as lmtp, log_in():
                lmtp.starttls(context=tls)
                lmtp.login("mta", (tmp_path / "passwords/mta").read_text().strip())
                lmtp.sendmail("me@example.org", ["fred@example.org"], "Subject: Hello\n\nIt works.\n")
                sent.append(1)

    def wait_for_mail():
        count = len(sent) + 6
        wait_for(lambda: len(sent) >= count or any(w.done() for w in workers), "more mail")

    idle, old = log_in(), presented(993, None, ADDRESS)
    edit(host.etc / "frontend.conf", "admins: admin", "admins: admin eve")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work) for _ in range(3)]
        try:
            wait_for_mail()
            assert f"{host.etc}: updated cert.pem" in host.roost("setup", "renew-due", "--dir", tmp_path)
            reload_all(host)
            wait_for_mail()
            host.roost("user", "move", "fred", "b")
            wait_for_mail()
        finally:
            stop.set()
    assert [w.result() for w in workers] == [None] * 3
    assert idle.select()[1] == [str(len(sent)).encode()]
    assert presented(993, None, ADDRESS) == ssl.PEM_cert_to_DER_cert((host.folder / "cert.pem").read_text()) != old
    assert not [line for name, text in itertools.product(host.processes, ("peer.link.failed", "tls.unreadable")) for line in host.lines(name, text)]
    assert host.roost("setup", "renew-due", "--dir", tmp_path) == ""

    roost("setup", "--dir", tmp_path / "other", "--mupdate", ADDRESS, "--frontend", ADDRESS, "--server", f"a={ADDRESS}")
    for name in "ca.pem", "ca.key":
        (tmp_path / "other" / name).rename(tmp_path / name)
    assert "install this host's folder first" in host.roost("setup", "renew-due", "--dir", tmp_path, status=1)


def test_the_tools_work_beside_public_certificates(host, tmp_path):
    """curl connects as the tools of earlier releases do. It needs no DNS for names below localhost. A mount replaces the system's CAs."""
    ca, trusted = PublicCa(tmp_path), tmp_path / "trusted"
    public = ca.issue(tmp_path / "public/mail", "mail.localhost")
    trusted.mkdir()

    def works(*command):
        mounted = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/ssl/certs && exec "$@"', trusted]
        return subprocess.run([*mounted, *command], capture_output=True, timeout=60).returncode == 0

    def earlier_tool_works(name):
        return works("curl", "--noproxy", "*", "--ssl-reqd", "--cacert", tmp_path / "ca.pem", "-u", "fred:secret1234", f"imap://{name}/")

    tool = ROOST, "session", "list", "-C", host.etc / "admin.conf"

    with open(host.etc / "frontend.conf", "a") as config:
        config.write(f"tls_public_dir: {tmp_path}/public\npublic_name: mail.localhost\n")
    reload_all(host)
    assert presented(993, None, ADDRESS) == public
    assert works(*tool) and earlier_tool_works(ADDRESS)

    edit(host.etc / "frontend.conf", f"advertised_host: {ADDRESS}", "advertised_host: mail.localhost")
    host.processes["frontend"].terminate()
    host.processes.pop("frontend").wait()
    host.start_all()
    wait_for(lambda: "mail.localhost:143" in host.roost("status", "--json", status=None), "the new address")
    assert works(*tool) and not earlier_tool_works("mail.localhost")
    ca.file.rename(trusted / "ca.pem")
    subprocess.run(["openssl", "rehash", trusted], check=True)
    assert earlier_tool_works("mail.localhost")

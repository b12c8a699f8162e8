"""A murder of Debian's Cyrus on hosts with systemd, as its operator has it before Roost: Debian's files, and only the keys that a murder needs. Needs root.

The server backenda is backenda1, which replicates to backenda2. Its address is on backenda1, until a test or keepalived moves it. The replica is not in the
murder, because it would crash Cyrus's mupdate server. The frontend has its mupdate server on a host of its own."""
import concurrent.futures
import contextlib
import imaplib
import shlex
import smtplib

import debian_hosts
from internet import library_packages, own_release
from packaged import PASSWORD
from roost import wait_for

PROGRAMS = """ca-certificates curl cyrus-admin cyrus-clients cyrus-imapd cyrus-murder cyrus-pop3d cyrus-replication iproute2 keepalived libsasl2-modules nftables
    openssl procps sasl2-bin""".split()
ADDRESSES = {"mupdate": "192.0.2.10", "front": "192.0.2.20", "backenda1": "192.0.2.31", "backenda2": "192.0.2.32"}
SERVER_ADDRESS = "192.0.2.30"
SECRET = "0f3a7c91d25e4b68a1c7"  # of the accounts cyrus, murder, frontend and backenda
PORTS = "lmtp 2003/tcp\ncsync 2005/tcp\nmupdate 3905/tcp\n"

CLIENT = f"mupdate_server: mupdate\nmupdate_authname: {{}}\nmupdate_password: {SECRET}\nproxy_authname: murder\nproxy_password: {SECRET}\n"
BACKEND = "servername: backenda\nadmins: cyrus murder\nproxyservers: murder\nlmtp_admins: murder\n"
REPLICATION = f"sync_log: yes\nsync_host: partner\nsync_try_imap: no\nsync_authname: cyrus\nsync_password: {SECRET}\n"
KEYS = {
    "mupdate": "servername: mupdate\nadmins: cyrus frontend backenda\n",
    "front": "servername: front\nadmins: cyrus\ndefaultserver: backenda\nproxyd_disable_mailbox_referrals: yes\n" + CLIENT.format("frontend"),
    "backenda1": BACKEND + CLIENT.format("backenda") + REPLICATION,
    "backenda2": BACKEND,
}
LMTP = ("SERVICES", 'lmtp cmd="lmtpd" listen="lmtp" prefork=0 maxchild=20')
CSYNC = ("SERVICES", 'csync cmd="sync_server" listen="csync" prefork=0')
LINES = {
    "mupdate": [("SERVICES", 'mupdate cmd="mupdate -m" listen="mupdate" prefork=1')],
    "front": [("SERVICES", 'mupdate cmd="mupdate" listen="mupdate" prefork=1'), ("SERVICES", 'lmtp cmd="lmtpd -a" listen="lmtp" prefork=0 maxchild=20')],
    "backenda1": [LMTP, ("START", 'mupdatepush cmd="/usr/sbin/cyrus ctl_mboxlist -m"'), ("DAEMON", 'syncclient cmd="sync_client -r"')],
    "backenda2": [LMTP, CSYNC],
}


def image():
    """A system with Cyrus and keepalived, on which the executable under test can run."""
    return debian_hosts.installed_image(PROGRAMS + library_packages(), own_release(), name="cyrus")


def append(host, path, text):
    host.sh(f"printf %s {shlex.quote(text)} >>{path}")


def add_to_section(host, section, line):
    """Adds LINE at the end of a SECTION of cyrus.conf."""
    file = host.root / "etc/cyrus.conf"
    text = file.read_text()
    if f"\n{section} {{" not in text:
        text += f"\n{section} {{\n}}\n"
    end = text.index("\n}", text.index(f"\n{section} {{"))
    file.write_text(f"{text[:end]}\n\t{line}{text[end:]}")


class CyrusHosts:
    """Adds the hosts of ADDRESSES to SITE, a debian_hosts.Site whose system may be another. USERS get an INBOX, and the password PASSWORD."""

    def __init__(self, site, users=()):
        self.site, self.users = site, list(users)
        prepare = site.prepare

        def prepare_with_names(host):
            prepare(host)
            self.add_names(host)
        site.prepare = prepare_with_names
        for host in site:
            self.add_names(host)
        system = image()
        # Each host's file of names lists the hosts that exist when it boots.
        self.hosts = {name: debian_hosts.Host(site, name, address, system) for name, address in ADDRESSES.items()}
        site.hosts.update(self.hosts)
        self.mupdate, self.front, self.a1, self.a2 = self.hosts.values()
        for host in self.hosts.values():
            host.boot()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self.configure, self.hosts.values()))
        self.a1.sh(f"ip address add {SERVER_ADDRESS}/24 dev eth0")
        for host, port in (self.mupdate, 3905), (self.a2, 2005), (self.a1, 143), (self.front, 143):
            host.sh("systemctl restart cyrus-imapd")
            host.until(f"ss -Hltn sport = {port} | grep .")
        for user in self.users:
            self.create_inbox(user)

    def add_names(self, host):
        names = {"backenda": SERVER_ADDRESS}
        if host.name in ("backenda1", "backenda2"):
            names["partner"] = ADDRESSES["backenda2" if host.name == "backenda1" else "backenda1"]
        if host.name not in ADDRESSES:
            names.update(ADDRESSES)
        with open(host.root / "etc/hosts", "a") as f:
            f.writelines(f"{address} {name}.example.org {name}\n" for name, address in names.items())

    def configure(self, host):
        append(host, "/etc/services", PORTS)
        append(host, "/etc/imapd.conf", KEYS[host.name])
        for section, line in LINES[host.name]:
            add_to_section(host, section, line)
        host.sh(r"sed -i 's/localhost:sieve/sieve/; /^\s*nntp\s/d; /^\s*http\s/d' /etc/cyrus.conf")  # these two are not installed
        realm = host.name.rstrip("12")
        accounts = {**dict.fromkeys(["cyrus", "murder", "frontend", "backenda"], SECRET), **dict.fromkeys(self.users, PASSWORD)}
        host.sh("\n".join(f"printf %s {shlex.quote(password)} | saslpasswd2 -p -c -u {realm} {name}" for name, password in accounts.items()))
        host.sh("sync -f /etc")

    def create_inbox(self, user):
        with self.imap("cyrus", SECRET, SERVER_ADDRESS) as client:
            answer = client.create(f"user.{user}")
            assert answer[0] == "OK", answer

        def is_known():
            with self.imap(user) as client:
                return client.select("INBOX")[0] == "OK"
        wait_for(is_known, f"the frontend knows {user}", 60)

    def imap(self, user, password=PASSWORD, address=ADDRESSES["front"], timeout=30):
        with self.site.network():
            client = imaplib.IMAP4(address, timeout=timeout)
        client.login(user, password)
        return client

    def deliver(self, user, text, timeout=30):
        """Sends TEXT to the frontend, as an MTA does. Raises an OSError unless the frontend has accepted it."""
        with contextlib.closing(smtplib.LMTP(local_hostname="mta.example.org", timeout=timeout)) as client:
            with self.site.network():
                client.connect(ADDRESSES["front"], 2003)
            client.sendmail("pat@example.net", [user], text)

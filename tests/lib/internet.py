"""A small Internet in network namespaces that lead nowhere else: Debian hosts with the programs of a site, signed DNS, a public CA, and other
providers. Needs root."""
import collections
import contextlib
import email
import email.utils
import glob
import http.client
import imaplib
import os
import re
import shlex
import shutil
import smtplib
import socket
import ssl
import subprocess
import types
import urllib.parse
import uuid
from pathlib import Path

import dns.reversename
import dns.zonefile

import debian_hosts
from certificates import PublicCa
from debian_hosts import run
from packaged import CONFIRM_KEYS, PASSWORD, copy_package
from provider import Provider
from roost import ROOST, ROOT, loaded_libraries, wait_for
from signed_dns import SignedDns

OUTSIDE = "192.0.2.99"   # the DNS server, and the provider example.net
STRANGER = "192.0.2.66"  # no domain allows it to send
CLIENT = "192.0.2.77"    # the users' clients
PUBLIC_NAME = "mail.example.org"
PROGRAMS = """ca-certificates caddy certbot clamav-daemon curl dns-root-data etcd-server keepalived libsasl2-modules nginx opendkim pebble php-fpm postfix
    postfix-mta-sts-resolver procps redis-server roundcube roundcube-plugins roundcube-sqlite3 rspamd tzdata unbound""".split()
# A host behaves as if these were not installed, until a test or setup starts them.
STOPPED = "caddy clamav-daemon clamav-freshclam etcd nginx opendkim php*-fpm rspamd".split()
# Unbound answers for the addresses of documentation itself, unless it is told otherwise. It must not deny a name that a test has just added.
UNBOUND = 'server:\n root-hints: "/etc/unbound/root.hints"\n local-zone: "2.0.192.in-addr.arpa." nodefault\n do-ip6: no\n aggressive-nsec: no\n harden-below-nxdomain: no\n'


def own_release():
    return re.search(r"^VERSION_CODENAME=(\w+)|\Z", Path("/etc/os-release").read_text(), re.M)[1]


def library_packages():
    """Those of this machine that the executable needs."""
    names = re.findall(r"NEEDED +(\S+)", run("objdump", "-p", ROOST)) + loaded_libraries(ROOST)
    return sorted(set(re.findall(r"^([^:\s]+):\w+: ", run("dpkg-query", "-S", *(f"*-linux-gnu/{name}" for name in names)), re.M)))


def obstacle():
    """Why this machine cannot have test hosts, or None."""
    if os.geteuid() != 0:
        return "only root can make hosts"
    if own_release() not in ("bookworm", "trixie"):
        return "the hosts need Debian 12 or 13"
    if subprocess.run(["unshare", "--net", "--mount", "--pid", "--fork", "losetup", "--find"], capture_output=True).returncode != 0:
        return "this machine does not permit namespaces and loop devices"
    return None


def message(sender, recipient, subject, body="Hello, this is a short note.", **fields):
    """An ordinary message. In the names of FIELDS, _ stands for -. One that is None is left out."""
    usual = {"From": sender, "To": recipient, "Subject": subject, "Date": email.utils.formatdate(), "Message_ID": f"<{subject}@{sender.partition('@')[2] or 'example.net'}>",
             "MIME_Version": "1.0", "Content_Type": "text/plain; charset=utf-8"}
    return "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in {**usual, **fields}.items() if value is not None).encode() + f"\r\n{body}\r\n".encode()


def new_subject():
    return f"note-{uuid.uuid4().hex[:12]}"


class Internet:
    """Hosts have the programs, and get the executable under test as `make install` would install it. Their release of Debian is $ROOST_DEBIAN, or this
    machine's. With a PACKAGE, they are bare hosts of RELEASE instead, which have its file, and can install it and the programs without a mirror.
    Hosts with the programs can install the packages DOWNLOADED."""

    def __init__(self, folder, release=None, package=None, ttl=1, downloaded=()):
        self.folder, self.package, self.release = folder, package, release or os.environ.get("ROOST_DEBIAN") or own_release()
        if package:
            system = debian_hosts.image(", ".join([run("dpkg-deb", "--show", "--showformat=${Depends}, ${Recommends}", package), *PROGRAMS]), self.release)
        else:
            system = debian_hosts.installed_image(PROGRAMS + library_packages() * (self.release == own_release()), self.release, downloaded)
        self.compiled = debian_hosts.CACHE / f"{self.release}-mail-hyperscan"
        with contextlib.ExitStack() as self.undo:
            self.hosts = self.closing(debian_hosts.Site(folder, system, {}, self.prepare))
            self.network, self.ca = self.hosts.network, PublicCa(folder)
            for address in STRANGER, CLIENT:
                self.add_address(address)
            with self.network():
                self.dns = self.closing(SignedDns(OUTSIDE, ttl))
            self.provider = self.closing(Provider(self, "example.net", OUTSIDE))
            self.undo = self.undo.pop_all()

    def close(self):
        self.undo.close()

    def closing(self, thing):
        return self.undo.enter_context(contextlib.closing(thing))

    def add_address(self, address):
        run("ip", "-n", self.hosts.netns, "address", "replace", f"{address}/24", "dev", "switch")

    def add_provider(self, domain, address, port=25):
        self.add_address(address)
        return self.closing(Provider(self, domain, address, port))

    def prepare(self, host):
        (host.root / "etc/resolv.conf").write_text(f"nameserver {OUTSIDE}\n")
        if (host.root / "etc/unbound/root.hints").exists():
            return
        # Without an id, systemd would enable all units again.
        files = {"etc/machine-id": uuid.uuid4().hex + "\n", "etc/unbound/root.hints": self.dns.hints, "etc/unbound/unbound.conf.d/test-network.conf": UNBOUND,
                 "usr/share/dns/root.key": self.dns.anchor,
                 "etc/ssl/certs/public-ca.pem": self.ca.file.read_text(), "etc/ssl/certs/ca-certificates.crt": self.ca.file.read_text()}
        files["usr/local/share/ca-certificates/public-ca.crt"] = self.ca.file.read_text()
        (host.root / "var/lib/rspamd").mkdir(exist_ok=True)
        for name, text in files.items():
            (host.root / name).parent.mkdir(parents=True, exist_ok=True)
            (host.root / name).write_text(text)
        (host.root / f"etc/ssl/certs/{run('openssl', 'x509', '-hash', '-noout', '-in', self.ca.file).strip()}.0").symlink_to("public-ca.pem")
        for file in self.compiled.glob("*.hsmp"):
            shutil.copy(file, host.root / "var/lib/rspamd")
        for unit in STOPPED:
            for link in glob.glob(f"{host.root}/etc/systemd/system/*.wants/{unit}.service"):
                os.unlink(link)

    def keep_compiled_patterns(self, host):
        """Rspamd's first start compiles the list of public suffixes for 12 seconds. Later hosts get the result."""
        self.compiled.mkdir(exist_ok=True)
        for file in (host.root / "var/lib/rspamd").glob("*.hsmp"):
            if not (self.compiled / file.name).exists():
                os.rename(shutil.copy(file, self.compiled / uuid.uuid4().hex), self.compiled / file.name)

    def add_host(self, name, address, program=ROOST):
        """Boots NAME.example.org, and installs Roost on it."""
        self.publish_host(f"{name}.example.org", address)
        host = self.hosts.add_host(name, address)
        self.install(host, program)
        return host

    def install(self, host, program=ROOST):
        if self.package:
            copy_package(host, self.package)
            host.sh("dpkg-divert --local --no-rename --add /usr/share/dns/root.key")
            return
        sources = ROOT if program == ROOST else program.parents[2]  # a release has units of its own
        sources = next(Path(sources).glob("source"), sources)
        run(Path(sources, "packaging/install-files"), "install", program, env={**os.environ, "DESTDIR": str(host.root), "PREFIX": "/usr"})
        lacking = [name for name in loaded_libraries(program) if name not in host.sh("ldconfig -p")]  # in another release
        while lacking := lacking or re.findall(r"(\S+) => not found", host.sh("ldconfig; ldd /usr/bin/roost $(find /usr/local/lib -name 'lib*.so.*')")):
            shutil.copy(re.search(rf"=> (\S+/{re.escape(lacking.pop())})\n", run("ldconfig", "-p"))[1], host.root / "usr/local/lib")
        host.sh("systemd-sysusers; systemd-tmpfiles --create roost.conf; systemctl daemon-reload")
        host.sh("sync -f /usr")  # as dpkg does; otherwise a power failure leaves an empty program, which always succeeds

    def publish_host(self, name, *addresses):
        self.dns.set(name, "A", *addresses)
        for address in addresses:
            self.dns.set(str(dns.reversename.from_address(address)), "PTR", f"{name}.")

    def publish(self, zone_text):
        """Publishes what `roost dns` has printed."""
        for records in dns.zonefile.read_rrsets(zone_text, default_ttl=1, rdclass=None):
            self.dns.set(str(records.name), records.rdtype.name, *map(str, records))

    def connect(self, name, port, source=CLIENT):
        """A connection to the first address of NAME that accepts it."""
        error = OSError(f"{name} has no address")
        for address in [name] if name[0].isdigit() else sorted(map(str, self.dns.get(name, "A"))):
            with self.network():
                s = socket.socket()
            try:
                s.settimeout(10)
                s.bind((source, 0))
                s.connect((address, port))
                s.settimeout(90)
                return s
            except OSError as failure:
                s.close()
                error = failure
        raise error

    def tls(self, public=False):
        """With PUBLIC, the server needs a public certificate for its name. Otherwise any will do."""
        context = ssl.create_default_context(cafile=self.ca.file)
        if not public:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context

    def smtp(self, name=PUBLIC_NAME, port=25, source=STRANGER, helo="stranger.example.com"):
        """A client after EHLO."""
        connection = self.connect(name, port, source)
        client = smtplib.SMTP(local_hostname=helo)
        client._host, client._get_socket = name, lambda *_: self.tls().wrap_socket(connection, server_hostname=name) if port == 465 else connection
        if (greeting := client.connect(name, port))[0] != 220:
            raise smtplib.SMTPConnectError(*greeting)
        client.ehlo()
        return client

    def submission(self, user, port=587, password=PASSWORD, name=PUBLIC_NAME):
        client = self.smtp(name, port, CLIENT, "laptop.example.com")
        if port != 465:
            client.starttls(context=self.tls())
        client.login(user, password)
        return client

    def imap(self, user, password=PASSWORD, name=PUBLIC_NAME):
        connection = self.tls().wrap_socket(self.connect(name, 993), server_hostname=name)

        class Client(imaplib.IMAP4):
            def _create_socket(self, timeout):
                return connection
        client = Client()
        client.login(user, password)
        return client

    def get(self, url, method="GET", body=None, headers={}, public=False, source=CLIENT):
        """The status, headers and body of the response."""
        parts = urllib.parse.urlsplit(url)
        with contextlib.closing(http.client.HTTPConnection(parts.netloc)) as client:
            client.sock = self.connect(parts.hostname, parts.port or {"http": 80, "https": 443}[parts.scheme], source)
            if parts.scheme == "https":
                client.sock = self.tls(public).wrap_socket(client.sock, server_hostname=parts.hostname)
            client.request(method, parts._replace(scheme="", netloc="").geturl(), body, headers)
            response = client.getresponse()
            return types.SimpleNamespace(status=response.status, headers=response.headers, body=response.read())


class Site(Internet):
    """The site example.org, whose first host is HOST. Users are named as in commands, and have the password PASSWORD."""

    def add_first_host(self, program=ROOST):
        self.host = self.add_host("first", "192.0.2.1", program)
        self.publish_host(PUBLIC_NAME, self.host.address)

    def sh(self, script):
        return self.host.sh(script)

    def set_up(self, options=""):
        self.add_first_host()
        self.printed = self.sh(f"roost setup --domain example.org --user fred {options}; echo '{PASSWORD}' | roost user passwd fred")
        self.confirm_key()
        self.publish_domain("example.org")
        self.keep_compiled_patterns(self.host)

    def set_up_all_hosts(self, options=""):
        """Runs setup and the invitations that it prints. Returns its output."""
        printed = self.sh(f"roost setup {options}")
        for command in re.findall(r"(?m)^    (roost setup invite .*)", printed):
            self.sh(command)
        return printed

    def confirm_key(self):
        self.sh(CONFIRM_KEYS)

    def publish_domain(self, domain):
        self.publish(self.sh(f"roost dns {domain} 2>/dev/null"))

    def add_domain(self, domain):
        self.sh(f"roost domain create {domain}")
        self.publish_domain(domain)

    def add_user(self, name):
        self.sh(f"echo '{PASSWORD}' | roost user create {name}")

    def put_script(self, user, script):
        self.sh(f"echo {shlex.quote(script)} | roost sieve put {user} test - --activate")

    def deliver(self, recipient, sender="pat@example.net", **fields):
        """The provider sends an ordinary message. Returns its subject."""
        self.provider.send(sender, recipient, message(sender, recipient, subject := new_subject(), **fields))
        return subject

    def submit(self, user, recipient, sender=None, port=587, **fields):
        """USER sends an ordinary message. Returns its subject."""
        if sender is None:
            sender = user if "@" in user else f"{user}@example.org"
        with self.submission(user, port) as smtp:
            smtp.sendmail(sender, recipient, message(sender, recipient, subject := new_subject(), **fields))
        return subject

    def answer_on_loopback(self, port, recipient, *lines):
        """Postfix's last reply to a program on the host that names RECIPIENT without a login, and then sends LINES."""
        commands = shlex.join(["HELO localhost", "MAIL FROM:<fred@example.org>", f"RCPT TO:<{recipient}>", *lines])
        return self.sh(f"""exec 3<>/dev/tcp/127.0.0.1/{port}; read -r reply <&3
            for line in {commands}; do printf '%s\\r\\n' "$line" >&3; read -r reply <&3; done; echo $reply""")

    def folders(self, user, subject, name=PUBLIC_NAME):
        """The user's messages with SUBJECT in their text, by folder."""
        found = collections.defaultdict(list)
        with self.imap(user, name=name) as client:
            for folder in (re.search(rb'(?:"[./]"|NIL) (.*)', line)[1].decode() for line in client.list()[1]):
                if client.select(folder, readonly=True)[0] == "OK":
                    texts = [part[1] for part in client.uid("FETCH", "1:*", "(BODY.PEEK[])")[1] if isinstance(part, tuple)]
                    for text in (text for text in texts if subject.encode() in text):
                        found[folder.strip('"')].append(email.message_from_bytes(text))
        return dict(found)

    def stored(self, user, subject, name=PUBLIC_NAME):
        """Waits for the user's one message with SUBJECT. Returns its folder and the message."""
        [(folder, [found])] = wait_for(lambda: self.folders(user, subject, name), f"{subject} in a folder of {user}", 90).items()
        return folder, found

    @contextlib.contextmanager
    def stopped(self, unit):
        self.sh(f"systemctl stop {unit}")
        try:
            yield
        finally:
            self.sh(f"systemctl start {unit}")

"""Two hosts, one with a Dovecot site and one with a site of `roost setup`, and an operator who follows docs/from-dovecot.md on them.

Each host has its own network and its own /etc, so the manual's commands run as they are written. Roost's host has no Postfix, and
neither has systemd. The test itself runs in the network of the old host.
"""
import contextlib
import imaplib
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import textwrap
from pathlib import Path

import pytest

import scratch
from certificates import certificate
from dovecot_site import TREES, DovecotSite, openssl
from hosts import Host
from network import NETWORK, Namespaces, has_namespaces
from radicale import Radicale
from roost import PASSWORD, ROOST, ROOT, Output, Raw, roost, wait_for

OLD, NEW = f"{NETWORK}.1", f"{NETWORK}.2"
RECIPE, REFERENCE = "from-dovecot.md", "reference/dovecot.md"

# Changes below these directories stay in the host's memory.
PRIVATE_FILES = """
mount -t tmpfs tmpfs "$0/layers"
for dir in /etc /var/lib; do
    mkdir -p "$0/layers$dir/upper" "$0/layers$dir/work"
    mount -t overlay overlay -o "lowerdir=$dir,upperdir=$0/layers$dir/upper,workdir=$0/layers$dir/work" $dir
done
mount -t tmpfs -o mode=755 tmpfs /run
sed -i "/^root:/s|:/root:|:$0:|" /etc/passwd
printf '%s\\n' '127.0.0.1 localhost' '{old} old.example.org' '{new} mail.example.org' > /etc/hosts
rm -rf /etc/dovecot /etc/roost /etc/ssh
mkdir -p /etc/ssh /etc/systemd/system
echo ready
exec cat
""".format(old=OLD, new=NEW)

PUBLIC_SERVICES = """listen = *
ssl = yes
{certificate}
service imap-login {{
  inet_listener imaps {{
    port = 993
  }}
}}
service pop3-login {{
  inet_listener pop3s {{
    port = 995
  }}
}}
"""
CERTIFICATE = {"2.3": "ssl_cert = <{}\nssl_key = <{}", "2.4": "ssl_server_cert_file = {}\nssl_server_key_file = {}"}


def section(page, heading):
    """The text below a heading, up to the next one."""
    return re.split(r"\n#+ ", re.split(rf"\n#+ {heading}(?=\n)", Path(ROOT, "docs", page).read_text())[1])[0]


def blocks(page, heading):
    """The indented blocks of a section. Each comes with the host that its introduction names: "old", "new" or None."""
    found = re.findall(r"(?:[Oo]n (the old|Roost's) host:)?\n\n((?:    .*\n)+)", section(page, heading))
    return [({"the old": "old", "Roost's": "new"}.get(host), textwrap.dedent(text)) for host, text in found]


class Machine:
    """A host's files and network. Root's home and working directory is .home, which also stands for /usr/local/sbin."""

    def __init__(self, network, name):
        self.home = Path(scratch.directory(f"roost-{name}-host."))
        (self.home / "layers").mkdir()
        self.environment = {"HOME": str(self.home), "PATH": f"{self.home}:/usr/sbin:/usr/bin:/sbin:/bin"}
        self.definitions = ""  # of functions and variables, which the operator's shell keeps
        with network(name):
            self.keeper = scratch.popen(["unshare", "--mount", "sh", "-ec", PRIVATE_FILES, self.home], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.keeper.stdout.readline() == b"ready\n"
        self.entry = ["nsenter", f"--target={self.keeper.pid}", "--mount", "--net"]
        self.with_packages = lambda *command: list(command)

    def command(self, *words):
        return [*self.entry, *self.with_packages(*map(str, words))]

    def sh(self, script, status=0):
        script = script.replace("/usr/local/sbin", str(self.home))
        done = subprocess.run(self.command("bash", "-ec", f"cd\n{self.definitions}{script}"), env=self.environment, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        print(f"$ {script}{done.stdout}")
        assert status in (None, done.returncode), f"{script}exited with {done.returncode}:\n{done.stdout}"
        self.definitions += "".join(re.findall(r"^\w+\(\) \{\n.*?^\}\n", script, re.M | re.S))
        output = Output(done.stdout)
        output.returncode = done.returncode
        return output


class HostedDovecot(DovecotSite):
    """It has the standard ports, TLS for old.example.org, and its files in /etc/dovecot of MACHINE."""

    def __init__(self, machine, version, **site):
        super().__init__(version, **site)
        self.machine, self.imap_port, self.pop3_port, self.lmtp_port, self.sieve_port = machine, 143, 110, 24, 4190
        self.cert, key = certificate(self.dir, names="DNS:old.example.org")
        self.extra = PUBLIC_SERVICES.format(certificate=CERTIFICATE[version].format(self.cert, key))
        machine.with_packages = super().command
        machine.sh(f"ln -s {self.dir} /etc/dovecot\n")

    def command(self, program, *arguments):
        return self.machine.command(program, *arguments)


class Move(contextlib.ExitStack):
    """The context is that of the old host's network. SITE goes to DovecotSite, and VIRTUAL is the text of Postfix's table.
    .old and .new are the Machines, .host is Roost's Host, and .dovecot and .radicale are the sources."""

    def __init__(self, version, virtual, **site):
        super().__init__()
        if reason := TREES[version].why_unavailable():
            pytest.skip(reason)
        if not has_namespaces():
            pytest.skip("needs network namespaces")
        TREES[version].fetch()  # while the mirror can be reached
        self.version, self.virtual, self.site, self.tunnel = version, virtual, site, None

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    @contextlib.contextmanager
    def network_of(self, name):
        self.network.enter(self.network.names[name])
        try:
            yield
        finally:
            self.network.enter(self.network.names["old"])

    def end_later(self, process):
        self.callback(process.wait)
        self.callback(process.terminate)
        return process

    def start(self):
        self.network = self.enter_context(contextlib.closing(Namespaces(["old", "new"])))
        self.enter_context(self.network.inside("old"))
        self.old, self.new = Machine(self.network_of, "old"), Machine(self.network_of, "new")
        self.end_later(self.old.keeper)
        self.end_later(self.new.keeper)
        self.dovecot = self.enter_context(HostedDovecot(self.old, self.version, **self.site))
        with self.network_of("new"):
            self.radicale = self.enter_context(Radicale(*self.site["users"]))
        self.start_roost()
        self.fetch_files()

    def start_roost(self):
        self.setup = self.new.home / "setup"
        roost("setup", "--dir", self.setup, "--files-only", "--domain", "example.org", "--host", NEW, "--writers", "1")
        self.host = Host(self.setup, NEW, lambda: self.network_of("new"))
        self.host.install()
        for path in self.host.etc.glob("*.conf"):
            text = re.sub("^mail_programs_file: .*\n", "", path.read_text(), flags=re.M)
            path.write_text(text.replace(": /run/", f": {self.host.root}/"))
        for name in "mupdate", "backend-backenda1", "login", "frontend":
            self.end_later(self.host.start(name))
            self.host.wait_for_line(name, ".role.started")
        for name in "backend-backenda1", "frontend":
            self.host.roost("wait", "ready", "-C", self.host.etc / f"{name}.conf")
        self.host.roost("domain", "create", "example.org")
        (self.new.home / "roost").symlink_to(ROOST)
        self.new.sh(f"ln -s {self.host.etc} /etc/roost\ncat {self.dovecot.cert} >> /etc/ssl/certs/ca-certificates.crt\n")

    def fetch_files(self):
        home = self.new.home
        shutil.copy(self.dovecot.passwd, home / "passwd")
        shutil.copy(self.dovecot.master_password_file, home / "secret")
        shutil.copy(f"{self.radicale.dir}/secret", home / "dav-secret")
        (home / "domains").write_text("example.org\nexample.com\n")
        (home / "virtual").write_text(self.virtual)
        (home / "postconf").write_text("myhostname = old.example.org\nrecipient_delimiter = +\n")
        (home / "keys/example.com").mkdir(parents=True)
        openssl("genrsa", "-out", home / "keys/example.com/mail.private", 2048)

    def run(self, block, status=0):
        host, text = block
        return getattr(self, host).sh(text.replace("https://dav.example.org", self.radicale.url), status)

    def follow(self, heading, page=RECIPE, status=0):
        """Run the commands of a section, and return their output."""
        return "".join(self.run(block, status) for block in blocks(page, heading) if block[0])

    def define(self, name, value):
        for machine in self.old, self.new:
            machine.definitions += f"{name}='{value}'\n"

    def start_sshd(self):
        self.new.sh("""ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
                       echo HostKey /etc/ssh/ssh_host_ed25519_key > /etc/ssh/sshd_config
                       id sshd || useradd --system sshd
                       mkdir /run/sshd\n""")
        self.end_later(scratch.popen([*self.new.entry, *TREES[self.version].command("/usr/sbin/sshd", "-D", "-e")]))
        wait_for(lambda: socket.create_connection((NEW, 22)), "sshd listens").close()

    def start_tunnel(self):
        """Run the unit's command, as systemd would."""
        unit = self.old.sh("cat /etc/systemd/system/roost-tunnel.service\n").replace("\\\n", " ")
        self.tunnel = self.end_later(scratch.popen(self.old.command(*re.search("^ExecStart=(.*)", unit, re.M)[1].split()), env=self.old.environment))

        def greets():
            with contextlib.closing(Raw(2424)) as lmtp:
                return lmtp.line().startswith("220")
        wait_for(greets, "the tunnel leads to Roost")

    def set_up_tunnel(self):
        keys, account, unit = blocks(REFERENCE, "The tunnel")
        self.start_sshd()
        self.run(keys)
        shutil.copy(self.dovecot.dir / "tunnel-key.pub", self.new.home)
        self.run(account)
        self.old.definitions += "systemctl() { :; }\n"
        self.run(unit)
        self.start_tunnel()

    def set_up_proxy(self):
        (_, trust), files = blocks(REFERENCE, "The proxy")
        with open(self.host.etc / "frontend.conf", "a") as f:
            f.write(trust.replace("192.0.2.1", OLD))
        self.host.processes["frontend"].send_signal(signal.SIGHUP)
        self.host.wait_for_line("frontend", ".role.reloaded")
        shutil.copy(self.host.etc / "ca.pem", self.old.home)
        self.run(files)
        [(_, self.dovecot.first)] = blocks(REFERENCE, f"Dovecot {self.version}")
        self.dovecot.reload()
        self.follow("The list of switched users", REFERENCE)

    def prepare_way_back(self):
        shutil.copy(self.setup / "passwords/site_commands", self.old.home)
        self.follow("The way back", REFERENCE)

    def imap(self, user):
        """A session at Roost's frontend, which does not pass through Dovecot."""
        context = ssl.create_default_context(cafile=os.fspath(self.host.etc / "ca.pem"))
        client = imaplib.IMAP4_SSL(NEW, ssl_context=context, timeout=60)
        client.login(user, PASSWORD)
        return client

"""Debian's Postfix without a host around it. It listens on loopback, and has no SMTP client: mail for other sites ends in a folder. Needs root."""
import email
import subprocess
from pathlib import Path

import debian_hosts
import internet
import scratch
from roost import free_port, wait_for

OWNER = 5000  # of all mailboxes

SERVICES = """127.0.0.1:{port} inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
flush unix n - n - 0 flush
proxymap unix - - n - - proxymap
error unix - - n - - error
retry unix - - n - - error
local unix - n n - - local
virtual unix - n n - - virtual
lmtp unix - - n - - lmtp
scache unix - - n - 1 scache
postlog unix-dgram n - n - 1 postlogd
outside unix - n n - - virtual -o virtual_mailbox_maps=static:outside/
"""

SETTINGS = {"compatibility_level": "3.6", "inet_interfaces": "127.0.0.1", "inet_protocols": "ipv4", "mynetworks": "127.0.0.1", "smtpd_peername_lookup": "no",
            "default_transport": "outside", "relay_transport": "outside", "maillog_file": "/var/log/mail.log", "notify_classes": "", "biff": "no", "in_flow_delay": "0",
            "smtpd_error_sleep_time": "0", "alias_maps": "hash:/etc/aliases", "home_mailbox": "./", "virtual_mailbox_base": "/mail",
            "virtual_uid_maps": f"static:{OWNER}", "virtual_gid_maps": f"static:{OWNER}"}

# All changes stay in memory, and end with the processes.
PRIVATE_ROOT = """mount -t tmpfs tmpfs "$0"
mkdir "$0/upper" "$0/work" "$0/root"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$0/upper,workdir=$0/work" "$0/root"
mount --rbind /dev "$0/root/dev"
echo ready
read -r _
exec chroot "$0/root" sh -ec "$2"
"""
START = f"""mkdir -p /mail/outside; chown -R {OWNER}:{OWNER} /mail
postalias /etc/aliases; postmap /etc/postfix/virtual /etc/postfix/mailboxes; postconf > /postconf.txt
/usr/lib/postfix/sbin/master -d; exit"""


class PlainPostfix:
    """The tables are texts; virtual and mailboxes are in /etc/postfix. The Maildir of each of the system's ACCOUNTS is /mail/NAME."""

    def __init__(self, settings, virtual="", mailboxes="", aliases="", accounts=(), port=None):
        self.port, folder = port or free_port(), scratch.directory("roost-postfix.")
        image = debian_hosts.installed_image(internet.PROGRAMS + internet.library_packages(), internet.own_release())
        self.process = scratch.popen(["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", PRIVATE_ROOT, folder, image, START],
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={"PATH": "/usr/sbin:/usr/bin"})
        assert self.process.stdout.readline() == b"ready\n"
        self.root = Path(f"/proc/{self.process.pid}/root{folder}/root")
        passwd = (self.root / "etc/passwd").read_text() + "".join(f"{name}:x:{OWNER}:{OWNER}::/mail/{name}:/bin/false\n" for name in accounts)
        files = {"postfix/main.cf": "".join(f"{name} = {value}\n" for name, value in {**SETTINGS, **settings}.items()), "aliases": aliases, "passwd": passwd,
                 "postfix/master.cf": SERVICES.format(port=self.port), "postfix/virtual": virtual, "postfix/mailboxes": mailboxes, "nsswitch.conf": "passwd: files\n"}
        for name, text in files.items():
            (self.root / "etc" / name).write_text(text)
        for name in accounts:
            (self.root / "mail" / name).mkdir(parents=True)
        self.process.stdin.write(b"start\n")
        self.process.stdin.close()
        wait_for(lambda: "daemon started" in self.log(), "Postfix has started")

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def log(self):
        return (self.root / "var/log/mail.log").read_text()

    def postconf(self):
        return (self.root / "postconf.txt").read_text()

    def is_idle(self):
        return not any(path.is_file() for queue in ("incoming", "active", "deferred") for path in (self.root / "var/spool/postfix" / queue).rglob("*"))

    def take_mail(self):
        """Removes the delivered messages, and returns each with the name of its Maildir."""
        found = []
        for path in (self.root / "mail").glob("*/new/*"):
            found.append((path.parts[-3], email.message_from_bytes(path.read_bytes())))
            path.unlink()
        return found

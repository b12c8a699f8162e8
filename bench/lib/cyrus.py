"""Debian 13's Cyrus 3.10 on loopback, standing alone, as the peer to measure beside: its own durability, no replication, no proxy;
and its mupdate server.

tests/lib/debian_trees.py fetches it, and lists the requirements. It runs as the user mail, which every Debian host has.
"""
import contextlib
import imaplib
import os
import shutil
import signal
import subprocess
import tempfile
import time

import peer_logins
from debian_trees import Tree

TREE = Tree("Cyrus", "trixie", ["cyrus-imapd", "cyrus-caldav", "cyrus-murder", "sasl2-bin", "libsasl2-modules", peer_logins.PACKAGE])
available = TREE.is_available
REUSES = 100000  # connections that a process serves

# Xapian needs conversations, and IMAP's SEARCH uses it only for fuzzy searches. SQUAT is a hundred times slower.
SEARCH_INDEX = """conversations: yes
search_engine: xapian
search_fuzzy_always: yes
search_index_headers: no
search_batchsize: 8192
defaultsearchtier: data
datasearchpartition-default: {}/search
"""


def run(program, *arguments, **more):
    """PROGRAM is one of Cyrus's own, or an absolute path."""
    subprocess.run(TREE.command(os.path.join("/usr/lib/cyrus/bin", program), *arguments), stdout=subprocess.DEVNULL, check=True, **more)


def add_login(directory, user):
    run("/usr/sbin/saslpasswd2", "-p", "-c", "-f", f"{directory}/sasldb2", "-u", "bench", user, input=b"pw")


def start_daemon(*words):
    return subprocess.Popen(TREE.command(*words), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)


def start_master(directory):
    return start_daemon("/usr/sbin/cyrmaster", "-C", f"{directory}/imapd.conf", "-M", f"{directory}/cyrus.conf", "-p", f"{directory}/master.pid", "-D")


def halt_master(process):
    if process:
        process.send_signal(signal.SIGTERM)
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)  # services that it has left behind


class Cyrus:
    """HASHES: the passwords are those of peer_logins.py, and not "pw". saslauthd checks and caches them.
    SEARCHES: it has a full-text index, which index() fills."""

    def __init__(self, directory, users, imap_port, lmtp_port, hashes=False, searches=False):
        self.dir, self.users, self.hashes, self.searches = directory, users, hashes, searches
        self.imap, self.lmtp = f"127.0.0.1:{imap_port}", f"127.0.0.1:{lmtp_port}"
        self.more_settings = self.more_services = ""
        self.process = self.saslauthd = None

    def write(self):
        shutil.rmtree(self.dir, ignore_errors=True)
        for sub in ("conf/socket", "conf/log", "conf/db", "spool/stage.", "search"):
            os.makedirs(f"{self.dir}/{sub}")
        with open(f"{self.dir}/imapd.conf", "w") as f:
            f.write(f"""admins: cyrus
cyrus_user: mail
sasl_pwcheck_method: {'saslauthd' if self.hashes else 'auxprop'}
sasl_saslauthd_path: {self.dir}/run/mux
sasl_auxprop_plugin: sasldb
sasl_sasldb_path: {self.dir}/sasldb2
sasl_mech_list: PLAIN
allowplaintext: yes
sasl_minimum_layer: 0
unixhierarchysep: yes
altnamespace: yes
virtdomains: off
configdirectory: {self.dir}/conf
proc_path: {self.dir}/run/proc
mboxname_lockpath: {self.dir}/run/lock
statuscache: yes
statuscache_db_path: {self.dir}/run/statuscache.db
duplicate_db_path: {self.dir}/run/deliver.db
partition-default: {self.dir}/spool
defaultpartition: default
servername: bench
duplicatesuppression: no
munge8bit: no
syslog_prefix: bench
{SEARCH_INDEX.format(self.dir) if self.searches else ''}
{self.more_settings}""")
        conf = f"-C {self.dir}/imapd.conf"
        with open(f"{self.dir}/cyrus.conf", "w") as f:
            f.write(f"""START {{
 recover cmd="ctl_cyrusdb {conf} -r"
}}
SERVICES {{
 imap cmd="imapd {conf} -U {REUSES}" listen="{self.imap}" prefork=10 maxchild=6000
 lmtp cmd="lmtpd {conf} -a -U {REUSES}" listen="{self.lmtp}" prefork=34 maxchild=200
{self.more_services}}}
EVENTS {{
 checkpoint cmd="ctl_cyrusdb {conf} -c" period=30
}}
""")
        if self.hashes:
            peer_logins.write(self.dir, ["cyrus", *self.users])
        else:
            for user in ["cyrus", *self.users]:
                add_login(self.dir, user)
        subprocess.run(["chown", "-R", "mail:mail", self.dir], check=True)

    def start(self):
        self.write()
        self.resume()
        c = self.admin()
        for user in self.users:
            typ, data = c.create(f"user/{user}")
            assert typ == "OK", data
        c.logout()
        return self

    def resume(self):
        """Files that need not survive a restart are in memory, as Cyrus's manual advises."""
        os.symlink(tempfile.mkdtemp(prefix="roost-bench.", dir="/dev/shm"), f"{self.dir}/run")
        for sub in "", "proc", "lock":
            os.makedirs(f"{self.dir}/run/{sub}", exist_ok=True)
            shutil.chown(f"{self.dir}/run/{sub}", "mail", "mail")
        if self.hashes:
            self.saslauthd = start_daemon(*peer_logins.wrapper(self.dir), "/usr/sbin/saslauthd", "-a", "pam", "-c", "-d", "-m", f"{self.dir}/run")
        self.process = start_master(self.dir)
        self.admin().logout()

    def index(self, user):
        self.squatter("-i", "-u", user)

    def compact_index(self, user):
        self.squatter("-z", "data", "-t", "data", "-u", user)

    def squatter(self, *options):
        run("squatter", "-C", f"{self.dir}/imapd.conf", *options, stderr=subprocess.DEVNULL)

    def admin(self):
        host, port = self.imap.split(":")
        end = time.monotonic() + 30
        while True:
            try:
                c = imaplib.IMAP4(host, int(port), timeout=10)
                c.login("cyrus", peer_logins.PASSWORD if self.hashes else "pw")
                return c
            except (OSError, imaplib.IMAP4.error):
                if time.monotonic() > end:
                    raise
                time.sleep(0.2)  # it is starting

    def halt(self):
        """Ends its processes and keeps its files, for resume()."""
        halt_master(self.process)
        halt_master(self.saslauthd)
        self.process = self.saslauthd = None
        if os.path.islink(f"{self.dir}/run"):
            shutil.rmtree(os.readlink(f"{self.dir}/run"))
            os.unlink(f"{self.dir}/run")

    def stop(self):
        self.halt()
        shutil.rmtree(self.dir, ignore_errors=True)


class CyrusJmap(Cyrus):
    """With JMAP, which needs conversations, and Xapian for its searches. It takes previews from the annotation /comment."""

    def __init__(self, directory, users, imap_port, lmtp_port, http_port):
        super().__init__(directory, users, imap_port, lmtp_port, searches=True)
        self.imap_port, self.http_port = imap_port, http_port
        self.more_services = f' http cmd="httpd -C {directory}/imapd.conf" listen="127.0.0.1:{http_port}" prefork=2\n'
        self.more_settings = """httpmodules: jmap
httpallowcompress: no
conversations_counted_flags: \\Draft \\Flagged $HasAttachment
jmap_preview_annot: /shared/comment
"""


class CyrusMupdate:
    """Its mupdate server alone, with LIST (a file as ctl_mboxlist -u reads it) to begin with; ACCOUNT's password is pw."""

    def __init__(self, directory, account, port, mailboxes=None):
        self.dir, self.account, self.port, self.mailboxes = directory, account, port, mailboxes
        self.process = None

    def write(self):
        shutil.rmtree(self.dir, ignore_errors=True)
        for sub in ("conf/socket", "conf/proc", "conf/lock", "conf/log", "conf/db", "spool/stage."):
            os.makedirs(f"{self.dir}/{sub}")
        text = f"""admins: {self.account}
cyrus_user: mail
sasl_pwcheck_method: auxprop
sasl_auxprop_plugin: sasldb
sasl_sasldb_path: {self.dir}/sasldb2
sasl_mech_list: PLAIN
allowplaintext: yes
sasl_minimum_layer: 0
configdirectory: {self.dir}/conf
proc_path: {self.dir}/conf/proc
mboxname_lockpath: {self.dir}/conf/lock
partition-default: {self.dir}/spool
defaultpartition: default
servername: bench
mupdate_connections_max: 512
mupdate_workers_max: 128
syslog_prefix: bench
"""
        with open(f"{self.dir}/imapd.conf", "w") as f:
            f.write(text)
        # To fill it, only: in memory, as it syncs each record.
        with open(f"{self.dir}/fill.conf", "w") as f:
            f.write(text.replace(f"configdirectory: {self.dir}/conf", f"configdirectory: {self.dir}/fill"))
        conf = f"-C {self.dir}/imapd.conf"
        with open(f"{self.dir}/cyrus.conf", "w") as f:
            f.write(f"""START {{
 recover cmd="ctl_cyrusdb {conf} -r"
}}
SERVICES {{
 mupdate cmd="mupdate {conf} -m" listen="127.0.0.1:{self.port}" prefork=1
}}
EVENTS {{
}}
""")
        add_login(self.dir, self.account)
        subprocess.run(["chown", "-R", "mail:mail", self.dir], check=True)

    def start(self):
        self.write()
        if self.mailboxes:
            self.fill()
        self.process = start_master(self.dir)
        return self

    def fill(self):
        memory = tempfile.mkdtemp(prefix="roost-bench.", dir="/dev/shm")
        try:
            os.symlink(memory, f"{self.dir}/fill")
            subprocess.run(["cp", "-a", f"{self.dir}/conf/.", memory], check=True)
            subprocess.run(["chown", "mail:mail", memory], check=True)
            with open(self.mailboxes) as f:
                run("ctl_mboxlist", "-C", f"{self.dir}/fill.conf", "-u", stdin=f, stderr=subprocess.DEVNULL)
            subprocess.run(["cp", "-a", f"{memory}/.", f"{self.dir}/conf"], check=True)
        finally:
            shutil.rmtree(memory)

    def pid(self):
        """Of the server itself."""
        out = subprocess.run(["pgrep", "-f", f"^mupdate -C {self.dir}/imapd.conf"], stdout=subprocess.PIPE, text=True, check=False)
        return int(out.stdout.split()[0])

    def stop(self):
        halt_master(self.process)
        shutil.rmtree(self.dir, ignore_errors=True)

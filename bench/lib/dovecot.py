"""Debian 13's Dovecot 2.4 on loopback, as the peer in benchmarks. It runs from a configuration of its own, never as a service.

tests/lib/debian_trees.py fetches it, and lists the requirements.
"""
import glob
import os
import shutil
import signal
import socket
import subprocess
import time

import peer_logins
from debian_trees import Tree

TREE = Tree("Dovecot", "trixie", ["dovecot-core", "dovecot-imapd", "dovecot-lmtpd", "dovecot-flatcurve", peer_logins.PACKAGE])
available = TREE.is_available

COMPRESSION = """mail_plugins {
  mail_compress = yes
}
mail_compress_write_method = zstd
"""

# Without substring_search, the index is smaller and faster, but finds only the beginnings of words.
SEARCH_INDEX = """mail_plugins {
  fts = yes
  fts_flatcurve = yes
}
language_tokenizers = generic email-address
language en {
  default = yes
  filters = lowercase
}
fts flatcurve {
  substring_search = no
}
"""


class Dovecot:
    """One that is durable as Debian's is by default, and uses its processes again, which is when it is fastest. HIBERNATE: seconds after
    which an idle client leaves its process. CERTIFICATE: (certificate, key) for IMAP over TLS. COMPRESSES: mail is stored by zstd.
    SPOOL: a directory for the mail, outside DIRECTORY. SPARE, LMTP_SPARE: processes that wait for a client.
    HASHES: the passwords are those of peer_logins.py, and not "pw". SEARCHES: it has a full-text index, which index() fills."""

    def __init__(self, directory, users, imap_port, lmtp_port, imaps_port=None, certificate=None, hibernate=0, compresses=False,
                 storage="sdbox", spool=None, spare=8, lmtp_spare=32, hashes=False, searches=False):
        self.dir, self.users = directory, users
        self.imap, self.lmtp = f"127.0.0.1:{imap_port}", f"127.0.0.1:{lmtp_port}"
        self.imaps = f"127.0.0.1:{imaps_port}" if imaps_port else None
        self.certificate, self.hibernate, self.compresses = certificate, hibernate, compresses
        self.storage, self.spool, self.spare = storage, spool or f"{directory}/mail", spare
        self.lmtp_spare, self.hashes, self.searches = lmtp_spare, hashes, searches
        self.process = None

    def write(self):
        shutil.rmtree(self.dir, ignore_errors=True)
        for path in f"{self.dir}/run", f"{self.dir}/state", self.spool:
            os.makedirs(path)
        os.chmod(self.dir, 0o755)
        shutil.chown(self.spool, "mail", "mail")
        with open(f"{self.dir}/passwd", "w") as f:
            f.write("".join(f"{u}:{'' if self.hashes else '{PLAIN}pw'}::::::\n" for u in self.users))
        if self.hashes:
            peer_logins.write(self.dir, self.users)
        port = lambda address: address.split(":")[1]
        tls = "ssl = no"
        if self.certificate:
            tls = f"ssl = yes\nssl_server_cert_file = {self.certificate[0]}\nssl_server_key_file = {self.certificate[1]}"
        with open(f"{self.dir}/dovecot.conf", "w") as f:
            f.write(f"""dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
base_dir = {self.dir}/run
state_dir = {self.dir}/state
log_path = {self.dir}/log
listen = 127.0.0.1
default_internal_user = daemon
default_internal_group = daemon
default_login_user = nobody
protocols = imap lmtp
{tls}
auth_allow_cleartext = yes
auth_mechanisms = plain
auth_cache_size = 10M
auth_username_format = %{{user | username | lower}}
first_valid_uid = 1
mail_uid = mail
mail_gid = mail
mail_home = {self.spool}/%{{user}}
mail_driver = {self.storage}
mail_path = ~/{self.storage}
{COMPRESSION if self.compresses else ''}
{SEARCH_INDEX if self.searches else ''}
mail_max_userip_connections = 0
imap_hibernate_timeout = {self.hibernate}s
default_vsz_limit = unlimited
passwd_file_path = {self.dir}/passwd
passdb {'pam' if self.hashes else 'passwd-file'} {{
}}
userdb passwd-file {{
}}
service anvil {{
  client_limit = 15000
}}
service auth {{
  client_limit = 15000
}}
service stats {{
  client_limit = 15000
}}
service imap-hibernate {{
  client_limit = 20000
  unix_listener imap-hibernate {{
    mode = 0666
  }}
}}
service imap-login {{
  restart_request_count = unlimited
  client_limit = 20000
  process_min_avail = 2
  inet_listener imap {{
    port = {port(self.imap)}
  }}
  inet_listener imaps {{
    port = {port(self.imaps) if self.imaps else 0}
  }}
}}
service imap {{
  restart_request_count = unlimited
  client_limit = 1
  process_limit = 6000
  process_min_avail = {self.spare}
  unix_listener imap-master {{
    mode = 0666
  }}
}}
service lmtp {{
  restart_request_count = unlimited
  client_limit = 1
  process_min_avail = {self.lmtp_spare}
  process_limit = 200
  inet_listener lmtp {{
    port = {port(self.lmtp)}
  }}
}}
namespace inbox {{
  inbox = yes
}}
protocol imap {{
  imap_max_line_length = 64k
}}
""")

    def start(self):
        self.write()
        return self.resume()

    def resume(self):
        command = TREE.command(*(peer_logins.wrapper(self.dir) if self.hashes else []), "/usr/sbin/dovecot", "-F", "-c", f"{self.dir}/dovecot.conf")
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.DEVNULL, stderr=open(f"{self.dir}/stderr", "ab"), start_new_session=True)
        host, port = self.imap.split(":")
        end = time.monotonic() + 30
        while True:
            try:
                with socket.create_connection((host, int(port)), 5) as s:
                    if s.recv(100).startswith(b"* OK"):
                        return self
            except OSError:
                pass
            if self.process.poll() is not None or time.monotonic() > end:
                raise SystemExit(f"bench: Dovecot does not start: see {self.dir}/stderr and {self.dir}/log")
            time.sleep(0.1)  # it is starting

    def index(self, user):
        self.doveadm("index", "-u", user, "INBOX")

    def compact_index(self, user):
        self.doveadm("fts", "optimize", "-u", user)

    def doveadm(self, *words):
        subprocess.run(TREE.command("/usr/bin/doveadm", "-c", f"{self.dir}/dovecot.conf", *words), check=True)

    def pids(self):
        """Of all its processes: the master's descendants."""
        parents = {}
        for stat in glob.glob("/proc/[0-9]*/stat"):
            try:
                with open(stat) as f:
                    pid, rest = stat.split("/")[2], f.read().rsplit(")", 1)[1].split()
                parents[int(pid)] = int(rest[1])
            except OSError:
                continue  # it ended
        mine = {self.process.pid}
        while True:
            more = {p for p, up in parents.items() if up in mine and p not in mine}
            if not more:
                return sorted(mine)
            mine |= more

    def halt(self):
        """Ends its processes and keeps its files, for resume()."""
        if self.process:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
            self.process = None

    def stop(self):
        self.halt()
        shutil.rmtree(self.dir, ignore_errors=True)

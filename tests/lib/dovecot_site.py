"""A real Dovecot site on loopback, in version 2.3 or 2.4, as the source of imports. It has its own configuration, and is never a service.

Mail is compressed and encrypted in Maildirs. Other users' folders are below Shared/USER/ and public ones below Public/, and each reader has
their own \\Seen there. The quota ignores Trash. The master user MASTER logs in by SASL PLAIN or as USER*MASTER, and has the user's rights.
"""
import imaplib
import os
import shutil
import signal
import smtplib
import subprocess
from pathlib import Path

import pytest

import scratch
from debian_trees import Tree
from managesieve import ManageSieve
from roost import PASSWORD, Raw, free_port, wait_for

PACKAGES = ["dovecot-core", "dovecot-imapd", "dovecot-pop3d", "dovecot-lmtpd", "dovecot-sieve", "dovecot-managesieved",
            "openssh-server", "openssh-client"]  # for the tunnel of a move
TREES = {"2.3": Tree("Dovecot 2.3", "bookworm", PACKAGES), "2.4": Tree("Dovecot 2.4", "trixie", PACKAGES)}
VERSIONS = list(TREES)
MASTER, MASTER_PASSWORD = "boss", "the-master-password"
SPECIAL_USES = ["Drafts", "Junk", "Sent", "Trash"]

COMMON = """base_dir = {dir}/run
state_dir = {dir}/state
log_path = {dir}/log
listen = 127.0.0.1
hostname = old.example.com
postmaster_address = postmaster@example.com
sendmail_path = /bin/false
protocols = imap pop3 lmtp sieve
default_internal_user = daemon
default_internal_group = daemon
default_login_user = nobody
first_valid_uid = 1
mail_uid = mail
mail_gid = mail
mail_fsync = never
ssl = no
auth_mechanisms = plain login
auth_master_user_separator = *
auth_failure_delay = 0
auth_verbose = yes
mail_max_userip_connections = 100
service imap-login {{
  inet_listener imap {{
    port = {imap_port}
  }}
  inet_listener imaps {{
    port = 0
  }}
}}
service pop3-login {{
  inet_listener pop3 {{
    port = {pop3_port}
  }}
  inet_listener pop3s {{
    port = 0
  }}
}}
service managesieve-login {{
  inet_listener sieve {{
    port = {sieve_port}
  }}
}}
service lmtp {{
  inet_listener lmtp {{
    port = {lmtp_port}
  }}
}}
service auth {{
  unix_listener auth-userdb {{
    user = mail
  }}
}}
service stats {{
  unix_listener stats-writer {{
    user = mail
  }}
}}
namespace inbox {{
  inbox = yes
  separator = {separator}
  prefix = {prefix}
{special_uses}}}
"""

# A site with a prefix needs this namespace to store subscriptions of shared folders.
SUBSCRIPTIONS = """namespace subscriptions {{
  separator = {separator}
  list = no
  hidden = yes
}}
namespace inbox {{
  subscriptions = no
}}
"""

ONLY_2_3 = """disable_plaintext_auth = no
mail_home = {dir}/mail/%u
mail_location = maildir:~/Maildir
mail_plugins = acl quota zlib mail_crypt
protocol imap {{
  mail_plugins = $mail_plugins imap_acl imap_quota
}}
protocol lmtp {{
  mail_plugins = $mail_plugins sieve
}}
passdb {{
  driver = passwd-file
  args = {dir}/masters
  master = yes
  result_success = continue
}}
passdb {{
  driver = passwd-file
  args = {dir}/passwd
}}
userdb {{
  driver = passwd-file
  args = {dir}/passwd
}}
namespace shared {{
  type = shared
  separator = {separator}
  prefix = Shared{separator}%%u{separator}
  location = maildir:{dir}/mail/%%u/Maildir:INDEXPVT=~/shared/%%u
  subscriptions = no
  list = children
}}
namespace public {{
  type = public
  separator = {separator}
  prefix = Public{separator}
  location = maildir:{dir}/public:INDEXPVT=~/public
  subscriptions = no
  list = children
}}
plugin {{
  acl = vfile
  acl_user = %u
  acl_anyone = allow
  acl_shared_dict = file:{dir}/mail/shared-mailboxes
  quota = count:User quota
  quota_vsizes = yes
  quota_rule = *:storage={quota}
  quota_rule2 = {prefix}Trash:ignore
  zlib_save = {compression}
  mail_crypt_global_private_key = <{dir}/crypt.key
  mail_crypt_global_public_key = <{dir}/crypt.pub
  mail_crypt_save_version = 2
  sieve = file:~/sieve;active=~/.dovecot.sieve
}}
"""

VERSION_2_4 = "dovecot_config_version = 2.4.0\ndovecot_storage_version = 2.4.0\n"

ONLY_2_4 = """auth_allow_cleartext = yes
mail_home = {dir}/mail/%{{user}}
mail_driver = maildir
mail_path = ~/Maildir
mail_plugins = acl quota mail_compress mail_crypt
protocol imap {{
  mail_plugins {{
    imap_acl = yes
    imap_quota = yes
  }}
}}
protocol lmtp {{
  mail_plugins {{
    sieve = yes
  }}
}}
passdb masters {{
  driver = passwd-file
  passwd_file_path = {dir}/masters
  master = yes
  result_success = continue
}}
passdb users {{
  driver = passwd-file
  passwd_file_path = {dir}/passwd
}}
userdb users {{
  driver = passwd-file
  passwd_file_path = {dir}/passwd
}}
namespace inbox {{
  mailbox Trash {{
    quota_ignore = yes
  }}
}}
namespace shared {{
  type = shared
  separator = {separator}
  prefix = Shared{separator}$user{separator}
  mail_path = {dir}/mail/%{{owner_user}}/Maildir
  mail_index_private_path = ~/shared/%{{owner_user}}
  subscriptions = no
  list = children
}}
namespace public {{
  type = public
  separator = {separator}
  prefix = Public{separator}
  mail_path = {dir}/public
  mail_index_private_path = ~/public
  subscriptions = no
  list = children
}}
acl_driver = vfile
acl_user = %{{user}}
imap_acl_allow_anyone = yes
acl_sharing_map {{
  dict file {{
    path = {dir}/mail/shared-mailboxes
  }}
}}
quota_storage_size = {quota}
quota "User quota" {{
}}
mail_compress_write_method = {compression}
crypt_global_public_key_file = {dir}/crypt.pub
crypt_global_private_key main {{
  crypt_private_key_file = {dir}/crypt.key
}}
sieve_script personal {{
  path = ~/sieve
  active_path = ~/.dovecot.sieve
}}
"""


def openssl(*arguments):
    return subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True, text=True).stdout.strip()


def password_hash(password):
    return "{SHA512-CRYPT}" + openssl("passwd", "-6", password)


class DovecotSite:
    """Use it in a `with` statement, or call start() and stop(). The test is skipped if Dovecot cannot run.

    USERS have the password PASSWORD. GROUPS maps each ACL group to its members. PREFIX is "" or "INBOX" with the separator.
    FIRST is configuration that precedes the site's own, such as a password database, and EXTRA follows it.
    """

    def __init__(self, version, users=("fred", "mary@example.com", "bob@example.com"), groups=None, separator="/", prefix="",
                 compression="lz4", quota="100M", first="", extra=""):
        if reason := TREES[version].why_unavailable():
            pytest.skip(reason)
        self.version, self.separator, self.prefix, self.compression, self.quota = version, separator, prefix, compression, quota
        self.first, self.extra = first, extra
        self.hashes, self.groups = {user: password_hash(PASSWORD) for user in users}, groups or {}
        self.imap_port, self.pop3_port, self.lmtp_port, self.sieve_port = (free_port() for _ in range(4))
        self.url = f"imap://127.0.0.1:{self.imap_port}"
        self.process = None

        self.dir = Path(scratch.directory("roost-dovecot."))
        self.dir.chmod(0o755)
        self.config, self.passwd, self.master_password_file = self.dir / "dovecot.conf", self.dir / "passwd", self.dir / "master-password"
        for name in "mail", "public":
            (self.dir / name).mkdir()
            shutil.chown(self.dir / name, "mail", "mail")
        (self.dir / "log").touch()
        self.write_file("masters", f"{MASTER}:{password_hash(MASTER_PASSWORD)}\n")
        self.write_file("master-password", MASTER_PASSWORD + "\n", 0o600)
        self.write_file("crypt.key", openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256") + "\n")
        self.write_file("crypt.pub", openssl("pkey", "-in", self.dir / "crypt.key", "-pubout") + "\n")

    def write_file(self, name, text, mode=0o644):
        """Replace a file in the site's directory atomically. Dovecot notices a changed passwd-file only in the next second."""
        unfinished = self.dir / f"{name}.new"
        unfinished.write_text(text)
        unfinished.chmod(mode)
        return unfinished.replace(self.dir / name)

    def passwd_line(self, user):
        groups = ",".join(group for group, members in self.groups.items() if user in members)
        return f"{user}:{self.hashes[user]}::::{self.home(user)}::{groups and 'userdb_acl_groups=' + groups}\n"

    def write(self):
        special_uses = "".join(f"  mailbox {name} {{\n    special_use = \\{name}\n    auto = subscribe\n  }}\n" for name in SPECIAL_USES)
        version, own = ("", ONLY_2_3) if self.version == "2.3" else (VERSION_2_4, ONLY_2_4)
        site = (COMMON + own + (SUBSCRIPTIONS if self.prefix else "")).format(special_uses=special_uses, **vars(self))
        self.write_file("dovecot.conf", f"{version}{self.first}\n{site}{self.extra}\n")
        self.write_file("passwd", "".join(map(self.passwd_line, self.hashes)))

    def command(self, program, *arguments):
        return TREES[self.version].command(program, *arguments)

    def start(self):
        self.write()
        with open(self.dir / "log", "ab") as log:
            self.process = scratch.popen(self.command("/usr/sbin/dovecot", "-F", "-c", self.config),
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.dir, start_new_session=True)
        wait_for(self.is_serving, "Dovecot serves")
        return self

    def is_serving(self):
        assert self.process.poll() is None, f"Dovecot has ended:\n{self.log()}"
        client = Raw(self.imap_port)
        try:
            return client.line().startswith("* OK")
        finally:
            client.close()

    def reload(self):
        """Apply changes of .first, .extra, .hashes and .groups. Dovecot ends the open sessions."""
        self.write()
        before = self.log().count("SIGHUP received")
        self.doveadm("reload")
        wait_for(lambda: self.log().count("SIGHUP received") > before and self.is_serving(), "Dovecot has reloaded")

    def stop(self):
        """End the master and the processes of its group, which would otherwise wait for their clients. The mail is kept for start()."""
        if self.process and self.process.poll() is None:
            self.process.terminate()
            wait_for(lambda: os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT), "Dovecot stops")
            os.killpg(self.process.pid, signal.SIGKILL)  # the master has not been reaped, so its id is still reserved
            self.process.wait()
        self.process = None

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def log(self):
        return (self.dir / "log").read_text(errors="replace")

    def home(self, user):
        return self.dir / "mail" / user

    def doveadm(self, *arguments, stdin=b"", status=0):
        """The output of doveadm. STATUS is the expected exit status, or None for any."""
        done = subprocess.run(self.command("/usr/bin/doveadm", "-c", self.config, *arguments),
                              input=stdin, capture_output=True, timeout=300, cwd=self.dir, check=False)
        output = (done.stdout + done.stderr).decode(errors="replace")
        assert status in (None, done.returncode), f"doveadm {arguments}: status {done.returncode}\n{output}"
        return output

    def deliver(self, user, message, sender="sender@example.net"):
        """Deliver by LMTP, with the user's Sieve script. A refusal raises an SMTPException."""
        with smtplib.LMTP("127.0.0.1", self.lmtp_port, "mta.example.com", timeout=60) as lmtp:
            lmtp.sendmail(sender, [user], message)

    def imap(self, user, password=PASSWORD, as_master=False):
        client = imaplib.IMAP4("127.0.0.1", self.imap_port, timeout=60)
        client.authenticate("PLAIN", lambda _: f"{user}\0{MASTER}\0{MASTER_PASSWORD}" if as_master else f"\0{user}\0{password}")
        return client

    def sieve(self, user):
        return ManageSieve(self.sieve_port, user)

    def create_public(self, name, rights):
        """Create a folder below Public/. RIGHTS maps identifiers of a dovecot-acl file, such as anyone or group=staff, to letters."""
        folder = self.dir / "public" / ("." + name.replace(self.separator, "."))
        for path in folder, folder / "cur", folder / "new", folder / "tmp":
            path.mkdir(exist_ok=True)
            shutil.chown(path, "mail", "mail")
        acl = self.write_file(folder / "dovecot-acl", "".join(f"{who} {letters}\n" for who, letters in rights.items()))
        shutil.chown(acl, "mail", "mail")
        (self.dir / "public/dovecot-acl-list").unlink(missing_ok=True)  # Dovecot's cache of the visible folders
        return f"Public{self.separator}{name}"

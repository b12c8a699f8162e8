"""A single server of Debian's Cyrus on loopback, outside any murder, as the source of imports. Needs root."""
import os
import re
import subprocess
from pathlib import Path

import pytest

import scratch
from cyrus_murder import NAMES_C, Instance, available, program
from roost import PASSWORD, free_port, wait_for

ADMIN = "cyrus"
SERVICES = {"imap": "imapd", "pop3": "pop3d", "sieve": "timsieved", "http": "httpd"}
CONFIG = """servername: old
configdirectory: {dir}/conf
proc_path: {dir}/conf/proc
mboxname_lockpath: {dir}/conf/lock
defaultpartition: default
partition-default: {dir}/spool
sievedir: {dir}/sieve
admins: cyrus
allowplaintext: yes
sasl_pwcheck_method: auxprop
sasl_auxprop_plugin: sasldb
sasl_sasldb_path: {dir}/sasldb2
sasl_mech_list: PLAIN
httpmodules: caldav carddav
altnamespace: {modern}
unixhierarchysep: {modern}
popminpoll: {popminpoll}
"""


class CyrusServer(Instance):
    """Use it in a `with` statement. USERS and ADMIN have PASSWORD. With DEBIAN, these keys are as in Debian's imapd.conf, so names look like
    INBOX.Work and user.fred. Otherwise they have Cyrus's defaults, with Work and user/fred."""

    def __init__(self, users, debian):
        if not (available() and os.path.exists(program("httpd"))):
            pytest.skip("Cyrus with its httpd is not installed, or not root")
        base = scratch.directory("cyrus-server.")
        os.chmod(base, 0o755)
        super().__init__(base, "old", "old", "backend")
        self.users, self.debian, self.separator = users, debian, "." if debian else "/"
        self.ports = {service: free_port() for service in SERVICES}

    def write(self):
        subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-o", f"{self.base}/names.so", NAMES_C, "-ldl"], check=True)
        for folder in "conf/socket", "conf/proc", "conf/lock", "conf/db", "spool/stage.", "sieve":
            os.makedirs(f"{self.dir}/{folder}")
        for user in ADMIN, *self.users:
            subprocess.run(["saslpasswd2", "-p", "-c", "-f", f"{self.dir}/sasldb2", "-u", "old", user], input=PASSWORD, text=True, check=True)
        Path(self.dir, "imapd.conf").write_text(CONFIG.format(dir=self.dir, modern="no" if self.debian else "yes", popminpoll=int(self.debian)))
        services = "".join(f' {service} cmd="{name}" listen="here:{service}"\n' for service, name in SERVICES.items())
        text = f'START {{\n recover cmd="ctl_cyrusdb -r"\n}}\nSERVICES {{\n{services}}}\nEVENTS {{\n}}\n'
        Path(self.dir, "cyrus.conf").write_text(re.sub(r'(?<=cmd=")\w+', lambda m: f"{program(m[0])} -C {self.dir}/imapd.conf", text))
        self.write_names()
        Path(self.dir, "log").touch()
        subprocess.run(["chown", "-R", "cyrus:mail", self.dir], check=True)

    def __enter__(self):
        self.write()
        self.start()
        try:
            with wait_for(self.imap, "Cyrus serves", 30) as c:
                for user in self.users:
                    assert c.create(f"user{self.separator}{user}")[0] == "OK"
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_):
        self.kill()

    def own(self, name):
        """The name by which a user knows their folder NAME, whose levels are separated by slashes."""
        return ("INBOX." if self.debian else "") + name.replace("/", self.separator)

    def shared(self, name):
        """The same for a folder that belongs to no user, in quotes."""
        return f'"{name}"' if self.debian else f'"Shared Folders/{name}"'

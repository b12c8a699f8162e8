"""An LDAP server on loopback, with three people and two groups."""
import os
import signal
import socket
import subprocess

import scratch
from roost import PASSWORD, free_port, wait_for


class Slapd:
    """A real slapd on loopback, with a directory of its own."""

    def __init__(self):
        self.dir, self.port = scratch.directory("roost-slapd."), free_port()
        os.mkdir(self.dir + "/db")
        with open(self.dir + "/slapd.conf", "w") as f:
            f.write(f"""include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
maxsize 268435456
suffix "dc=example"
rootdn "cn=root,dc=example"
rootpw {PASSWORD}
directory {self.dir}/db
index uid,member eq
""")
        people = [f"dn: uid={u},dc=example\nobjectClass: inetOrgPerson\nuid: {u}\ncn: {u}\nsn: {u}\nmail: {u}@example.org\n"
                  for u in ("bob", "cleo", "dora")]
        many = "".join(f"member: uid=u{i},dc=example\n" for i in range(9999))
        self.load("\n".join(["dn: dc=example\nobjectClass: dcObject\nobjectClass: organization\no: x\ndc: example\n", *people,
                             "dn: cn=Staff,dc=example\nobjectClass: groupOfNames\ncn: Staff\nmember: uid=bob,dc=example\n",
                             f"dn: cn=crowd,dc=example\nobjectClass: groupOfNames\ncn: crowd\n{many}member: uid=cleo,dc=example\n"]))
        self.start()

    def load(self, ldif):
        subprocess.run(["/usr/sbin/slapadd", "-q", "-f", self.dir + "/slapd.conf"], input=ldif, text=True, check=True)

    def start(self):
        self.process = subprocess.Popen(["/usr/sbin/slapd", "-d", "0", "-f", self.dir + "/slapd.conf", "-h", f"ldap://127.0.0.1:{self.port}/"])
        wait_for(self.answers, "slapd serves")

    def answers(self):
        try:
            socket.create_connection(("127.0.0.1", self.port), 1).close()
            return True
        except OSError:
            return False

    def stop(self):
        self.process.send_signal(signal.SIGCONT)
        self.process.terminate()
        self.process.wait(20)

"""An LDAP server on loopback, with three people and two groups."""
import os
import socket
import subprocess

import scratch
from roost import PASSWORD, free_port, wait_for

HAS_SLAPD = os.path.exists("/usr/sbin/slapd")


class Slapd:
    """A real slapd on loopback, with a directory of its own."""

    def __init__(self, settings="", entries=None, tls=False, address="127.0.0.1"):
        """SETTINGS: further lines for slapd.conf. ENTRIES: LDIF below dc=example, instead of the usual ones. TLS: also serve ldaps."""
        self.dir, self.address, self.port = scratch.directory("roost-slapd."), address, free_port()
        self.url = f"ldap://{address}:{self.port}/"
        self.tls_url = f"ldaps://{address}:{free_port()}/" if tls else ""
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
{settings}
""")
        people = [f"dn: uid={u},dc=example\nobjectClass: inetOrgPerson\nuid: {u}\ncn: {u}\nsn: {u}\nmail: {u}@example.org\n"
                  for u in ("bob", "cleo", "dora")]
        many = "".join(f"member: uid=u{i},dc=example\n" for i in range(9999))
        usual = [*people, "dn: cn=Staff,dc=example\nobjectClass: groupOfNames\ncn: Staff\nmember: uid=bob,dc=example\n",
                 f"dn: cn=crowd,dc=example\nobjectClass: groupOfNames\ncn: crowd\n{many}member: uid=cleo,dc=example\n"]
        self.load("\n".join(["dn: dc=example\nobjectClass: dcObject\nobjectClass: organization\no: x\ndc: example\n", *(entries or usual)]))
        self.start()

    def load(self, ldif):
        subprocess.run(["/usr/sbin/slapadd", "-q", "-f", self.dir + "/slapd.conf"], input=ldif, text=True, check=True)

    def change(self, ldif, *options):
        subprocess.run(["ldapmodify", "-xa", *options, "-H", self.url, "-D", "cn=root,dc=example", "-w", PASSWORD], input=ldif, text=True,
                       stdout=subprocess.DEVNULL, check=True)

    def start(self):
        self.process = subprocess.Popen(["/usr/sbin/slapd", "-d", "0", "-f", self.dir + "/slapd.conf", "-h", f"{self.tls_url} {self.url}"])
        wait_for(self.answers, "slapd serves")

    def answers(self):
        try:
            socket.create_connection((self.address, self.port), 1).close()
            return True
        except OSError:
            return False

    def stop(self):
        """After SIGTERM, slapd may send a Notice of Disconnection, whose memory libldap leaks."""
        self.process.kill()
        self.process.wait(20)


def entry(dn, kind, **attributes):
    """LDIF. A value is a string or a list of them."""
    key, _, value = dn.split(",")[0].partition("=")
    lines = [f"{k}: {x}\n" for k, v in {key: value, "objectClass": kind, **attributes}.items() for x in ([v] if isinstance(v, str) else v)]
    return f"dn: {dn}\n" + "".join(lines)


def person(uid, below="dc=example", **attributes):
    return entry(f"uid={uid},{below}", "inetOrgPerson", **{"cn": uid, "sn": uid, **attributes})

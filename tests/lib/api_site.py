"""A cluster with virtual domains and the REST API, and a little of everything in the domain one.example."""
import types

from api import Api, basic
from roost import PASSWORD, Murder, Raw, free_port, wait_for

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0}


def start(users=(), notes_logins=False, rules=None):
    """`admin` is the cluster's administrator, `one` and `two` are those of the domains, and `m` has the daemons. USERS are only in users_file."""
    m = Murder(users=users, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=DOMAINS, sieve=True, notes_logins=notes_logins,
               rules=rules).start()
    front = m.add_frontend({**DOMAINS, "dns_resolver": f"127.0.0.1:{free_port()}"}, web=True)  # no query leaves this host
    site = types.SimpleNamespace(m=m, front=front, address=f"127.0.0.1:{front.api}", user_address=f"127.0.0.1:{front.http}")
    site.admin = admin = Api(site.address, basic("admin", PASSWORD))
    wait_for(lambda: admin.request("POST", "/domains", {"name": "one.example", "quota": "1G"}).status == 201, "the cluster keeps accounts")
    admin.post("/domains", {"name": "two.example"})
    for name in "boss@one.example", "deputy@one.example", "ann@one.example", "boss@two.example", "tom@two.example", "fred":
        admin.post("/users", {"name": name, "password": PASSWORD, "server": "backenda"})
    for name in "boss@one.example", "deputy@one.example", "boss@two.example":
        admin.put(f"/domains/{name.partition('@')[2]}/admins/{name}")
    site.one, site.two = (Api(site.address, basic(name, PASSWORD)) for name in ("boss@one.example", "boss@two.example"))
    admin.post("/folders", {"name": "Sales@one.example", "server": "backenda"})
    admin.post("/groups", {"name": "staff@one.example", "members": ["ann@one.example"]})
    admin.put("/folders/Sales@one.example/rights/ann@one.example", {"rights": "read"})
    admin.post("/aliases", {"address": "info@one.example", "targets": ["ann@one.example"]})
    admin.patch("/users/ann@one.example/quota", {"quota": "10M"})
    admin.post("/users/ann@one.example/app-passwords", {"name": "phone"})
    admin.put("/users/ann@one.example/scripts/work", {"text": "keep;"})
    return site


def can_log_in(site, user, password):
    c = Raw(site.front.imap)
    try:
        c.line()
        return c.cmd(f'LOGIN "{user}" "{password}"')[1].startswith("OK")
    finally:
        c.close()

"""A cluster with a pair, a single server, two partitions, domains and two frontends, for tests of the API's cluster routes."""
from api import Api, basic
from imap_commands import must
from roost import PASSWORD, Murder, wait_for, wait_for_level

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}


class ApiCluster(Murder):
    def __init__(self, frontends=(DOMAINS, DOMAINS), **options):
        """FRONTENDS has the settings for each of the two frontends. OPTIONS go to the base class."""
        limits = {**DOMAINS, "sendmail": "/bin/true"}  # a forward needs that program, which the machine may lack
        super().__init__(**{"users": ("newcomer",), "backends": {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, "limits": limits,
                            "partitions": ("fast",), **options})
        self.start()
        wait_for_level(self)
        self.front, _ = (self.add_frontend(keys, web=True) for keys in frontends)
        self.api, self.other_api = (self.api_of("admin", front) for front in self.frontends)
        wait_for(lambda: self.api.get("/events")["items"], "the cluster keeps accounts")

    def api_of(self, user, front=None):
        return Api(f"127.0.0.1:{(front or self.frontends[0]).api}", basic(user, PASSWORD))

    tool = Murder.roost

    def add_user(self, name, server="backenda"):
        """Returns the user's IMAP connection."""
        self.api.post("/users", {"name": name, "password": PASSWORD, "server": server})
        return self.at(name)


def expunge(c, folder, *headers):
    """Append a message for each header, and expunge them."""
    for header in headers:
        text = header.encode() + b"\r\n\r\ntext\r\n"
        must(c, b'APPEND "%s" (\\Deleted) {%d+}\r\n%s' % (folder.encode(), len(text), text))
    must(c, f'SELECT "{folder}"')
    must(c, "CLOSE")

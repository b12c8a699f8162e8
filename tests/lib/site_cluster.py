"""Two servers and a frontend, for tests of the data that belongs to the site."""
import registry
from imap_commands import must
from roost import Murder, wait_for


class Site(Murder):
    def __init__(self, users, limits=None, rules=None):
        super().__init__(users, {"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits, loops=1, sieve=True, rules=rules)

    login = Murder.at

    def place(self, user, server):
        must(self.login("admin"), f"CREATE user/{user} {server}")

    run = Murder.roost

    def record(self, key):
        r = registry.Registry(self)
        try:
            return r.get(key)
        finally:
            r.close()

    def wait_until_migrated(self):
        wait_for(lambda: (self.record("site/metadata") or {}).get("migrated"), "the metadata is in the registry")
        wait_for(lambda: len((self.record("site/scripts") or {}).get("migrated", ())) == 2, "the scripts are in the registry")

"""The registry's records at a mupdate server, read and written as a command does."""
import contextlib
import ctypes
import ctypes.util
import glob
import json

from mupdate import Mupdate
from roost import PASSWORD, status, wait_for

# Settings with which the registry forgets within seconds.
FORGETFUL = {"registry_keep_s": 3, "expunge_delay": 1, "erase_within": 0, "backup_keep_s": 0}


class Registry(Mupdate):
    """M has a `mupdate_port`."""

    def __init__(self, m, password=PASSWORD, account="admin"):
        super().__init__(m)
        assert self.auth(account, password=password)[1].startswith("OK")
        self.ask("XREGOPEN")

    def ask(self, verb, *args):
        lines, done = self.do(verb, *args)
        assert done.startswith('OK "'), (verb, done)
        return done[4:-1]

    def wait_until_current(self):
        wait_for(lambda: self.ask("XREGOPEN") in ("yes", "not yet"), "a daemon has compared its registry")
        return self

    def versioned(self, key):
        _, version, value = self.ask("XREGGET", key).rstrip("\n").split("\t")
        return int(version), json.loads(value) if value else None

    def get(self, key):
        return self.versioned(key)[1]

    def rows(self, prefix):
        after = ""
        while True:
            after, _, page = self.ask("XREGLIST", prefix, after).partition("\n")
            yield from (line.split("\t") for line in page.split("\n") if line)
            if not after:
                return

    def all(self, prefix):
        return {key: json.loads(value) for key, _, value in self.rows(prefix) if value}

    def count(self):
        """Of all records, removed ones included."""
        return sum(1 for _ in self.rows(""))

    def put(self, key, value):
        """VALUE None removes the record."""
        assert self.ask("XREGPUT", request(key, self.versioned(key)[0], value)) == "OK\n"

    def account(self, name):
        """The record of the account that has NAME, with its "id"; or None."""
        claim = self.get(f"name/{name}")
        return claim and {**self.get(f"account/{claim['account']}"), "id": claim["account"]}


def request(key, version, value):
    return f"{key}\t{version}\t{'' if value is None else value if value == '=' else json.dumps(value)}\n"


def connect(m):
    """A session, once the mupdate server accepts updates."""
    return wait_for(lambda: Registry(m, getattr(m, "password", PASSWORD)), "the mupdate server listens").wait_until_current()


def wait_for_copies(m):
    """Wait until the connected daemons have the directory's records, as a command does. This is for tests that write records themselves."""
    with contextlib.closing(connect(m)) as r:
        wait_for(lambda: r.ask("XREGWAIT") == "done", "all daemons have the records")


def wait_for_wall(m, is_up=True):
    """Wait until restrict_backends is in force, or no longer, and the connected daemons know that."""
    with contextlib.closing(connect(m)) as r:
        wait_for(lambda: (r.get("site/wall") or {}).get("up", False) == is_up, "the directory has decided about restrict_backends")
    wait_for_copies(m)


def wait_until_journaled(m, master, *users):
    """A new site and the accounts of USERS cause journal entries in the background. This is for tests that count entries or fail a write."""
    with contextlib.closing(connect(m)) as r:
        wait_for(lambda: all(r.get(f"site/{table}") for table in ("scripts", "metadata")) and all(map(r.account, users)), "the site has its records")
        records = r.count()
    wait_for(lambda: (page := status(master))["registry"]["records"] >= records and page["registry_journaled"], "the records are in the journal")


def copy_path(daemon):
    """The directory of DAEMON's copy of the registry."""
    path, = glob.glob(daemon.values["configdirectory"] + "/registry-*/")
    return path


@contextlib.contextmanager
def writes_blocked(directory):
    """Hold the write lock of a daemon's LMDB, so that its next write waits."""
    lmdb, env, txn = ctypes.CDLL(ctypes.util.find_library("lmdb")), ctypes.c_void_p(), ctypes.c_void_p()
    assert lmdb.mdb_env_create(ctypes.byref(env)) == 0
    try:
        assert lmdb.mdb_env_open(env, directory.encode(), 0, 0o600) == 0
        assert lmdb.mdb_txn_begin(env, None, 0, ctypes.byref(txn)) == 0
        yield
    finally:
        lmdb.mdb_txn_abort(txn)
        lmdb.mdb_env_close(env)

"""Fixtures of more than one test file. tests/conftest.py makes the common ones available everywhere; a file imports the others.

A test that leaves the daemons alone uses the clusters of the session, `fronted` or `backend`. A file that needs other settings, or that
harms daemons, defines `start_cluster()`: its tests then share `murder` (or `m` for short), or get a cluster each from `own_murder`.
"""
import pytest

from etcd import Directories, Etcd
from imap_commands import fill
from local import LocalMurder
from mupdate import Directory
from roost import OPEN_BACKENDS, Murder


def running(cluster):
    """stop() also fails the test if a daemon has crashed or has logged an unexpected error."""
    yield cluster
    cluster.stop()


def with_rules(rules, fixture="murder"):
    """A mark for a test that needs other RULES than those of a new site, in `murder` or `backend`."""
    return pytest.mark.parametrize(fixture, [rules], indirect=True, ids=["other_rules"])


@pytest.fixture(scope="module")
def murder(request):
    """The cluster that the test file's start_cluster() returns. A test that is marked with_rules() passes it those."""
    changes = {"rules": request.param} if hasattr(request, "param") else {}
    yield from running(request.module.start_cluster(**changes))


@pytest.fixture(scope="module")
def m(murder):
    return murder


@pytest.fixture(scope="module")
def site_murder(request):
    yield from running(request.module.start_cluster(rules=None))


@pytest.fixture(scope="module")
def open_murder(request):
    yield from running(request.module.start_cluster(rules=OPEN_BACKENDS))


at_open_backends = pytest.mark.usefixtures("open_murder")


@pytest.fixture
def murder_for_logins(request):
    """Like `murder`, for a file whose start_cluster() takes rules. Users may log in at its backends if the test has the mark `at_open_backends`,
    or a parameter such as "backend-imap". Other tests get a new site."""
    parameters = request.node.callspec.params.values() if hasattr(request.node, "callspec") else ()
    names_backend = any(isinstance(value, str) and value.partition("-")[0] == "backend" for value in parameters)
    return request.getfixturevalue("open_murder" if names_backend or "open_murder" in request.fixturenames else "site_murder")


@pytest.fixture
def own_murder(request):
    """Like `murder`, but for one test only."""
    yield from running(request.module.start_cluster())


@pytest.fixture(scope="session")
def stock_clients_cluster():
    """For the stock mail clients. Each test has its own users."""
    yield from running(LocalMurder(["fred", "mary", "ann", "bob", "cleo", "dave", "eve", "gus", "hal", "ida", "jon"]).start())


@pytest.fixture
def own_directory():
    """A mupdate server for one test."""
    yield from running(Directory().start())


@pytest.fixture(scope="module")
def single_etcd():
    yield from running(Etcd(1).start())


@pytest.fixture
def directories_on_etcd(single_etcd, request):
    """Two mupdate servers that share an etcd, under a prefix of their own."""
    yield from running(Directories(single_etcd, 2, extra={"etcd_prefix": f"/{request.node.name}/"}).start())


@pytest.fixture(params=["backend", "frontend"])
def each_role(request, murder):
    """The first backend of `murder`, and its first frontend."""
    return murder.first if request.param == "backend" else murder.frontends[0]


@pytest.fixture
def with_box(session):
    """Fred is logged in and has selected Box, with the messages of fill()."""
    c = session()
    fill(c)
    yield c
    c.cmd("UNSELECT")
    c.cmd("DELETE Box")


@pytest.fixture(scope="session")
def backend(request):
    m = Murder(users=["fred", "bob", "ann", "cleo"], limits={"duplicatesuppression": "yes", "imap_max_line": "4K", "imap_max_literal": "8K",
                                                              "imap_max_command": "16K", "imap_max_list": "100",
                                                              "imap_max_depth": "10", "maxmessagesize": "1M", "imap_max_append": "3M"},
               rules=getattr(request, "param", None)).start()
    for u in ("fred", "bob", "ann", "cleo"):
        m.create_user(u)
    yield m
    m.stop()


# A mark for a test of `port` in which a user's own login at the backend differs from a frontend's login for that user.
own_login_at_backend = pytest.mark.parametrize("fronted, port", [(OPEN_BACKENDS, "backend"), (None, "frontend")], indirect=True, ids=["backend", "frontend"])


@pytest.fixture(scope="session")
def fronted(request):
    """Two servers of one member each and a frontend before them, with the limits of `backend`."""
    limits = {"imap_max_line": "4K", "imap_max_literal": "8K", "imap_max_command": "16K", "imap_max_list": "100",
              "imap_max_depth": "10", "maxmessagesize": "1M", "imap_max_append": "3M", "metadata_max_value": "2K", "annotation_max_value": "2K", "annotation_max_entries": "12",
              "metadata_max_entries": "12", "metadata_max_name": "64", "metadata_admin": "mailto:postmaster@example.com"}
    m = Murder(users=["fred", "bob", "ann"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=limits,
               rules=getattr(request, "param", None)).start()
    m.add_frontend(limits)
    for u in ("fred", "bob", "ann"):
        m.create_user(u)
    yield m
    m.stop()


@pytest.fixture
def team(fronted):
    """A shared mailbox on the other server, and an administrator who may fill it."""
    a = fronted.raw(fronted.frontends[0].imap).login("admin")
    a.cmd("DELETE team/sub")
    a.cmd("DELETE team")
    for line in ("CREATE team backendb", "SETACL team fred lrswipkxtea"):
        assert a.cmd(line)[1].startswith("OK")
    yield a
    a.cmd("DELETE team/sub")
    a.cmd("DELETE team")
    a.close()


@pytest.fixture(params=["backend", "frontend"])
def port(request, fronted):
    """Where to speak IMAP: the backend that has the users' mailboxes, and the frontend. What is true of the one must be of the
    other."""
    return fronted.first.imap if request.param == "backend" else fronted.frontends[0].imap


@pytest.fixture
def session(fronted, port):
    """A function that logs in there."""
    made = []

    def log_in(user="fred"):
        made.append(fronted.raw(port).login(user))
        return made[-1]
    yield log_in
    for c in made:
        c.close()


@pytest.fixture
def c(backend):
    c = backend.raw().login("fred")
    yield c
    c.close()

"""A user whose INBOX has yet to be created gets temporary errors in every protocol."""
import pytest

from dav import has_libical
from promise_clients import Temporary, imap, literal
from promise_cluster import PromiseCluster, until_empty
from promise_model import Login
from roost import PASSWORD

COMMANDS = ["SELECT INBOX", "STATUS INBOX (MESSAGES)", "EXAMINE Sent", f"APPEND INBOX {literal('Subject: early')}", "CREATE Work", "DELETE Junk",
            'LIST "" *', 'LSUB "" *', "SUBSCRIBE INBOX", "GETQUOTAROOT INBOX"]


@pytest.fixture
def cluster():
    with PromiseCluster({"backenda": 1}, frontends=1) as c:
        yield c


def create(cluster):
    return cluster.run("user", "create", "ann", "backenda", "--password-stdin", text=PASSWORD + "\n")


def check_all_is_temporary(frontend):
    with imap(frontend, "ann", PASSWORD) as session:
        for command in COMMANDS:
            with pytest.raises(Temporary, match="UNAVAILABLE"):
                session.attempt(command)
        assert "NONEXISTENT" in session.attempt('EXAMINE "Other Users/bob"')[1]
    for protocol in "pop3", "sieve", "jmap", *(["dav"] if has_libical() else []):
        with pytest.raises(Temporary, match="SYS/TEMP|TRYLATER|503"):
            Login(protocol, "ann", PASSWORD).ask(None, frontend)


def check_inbox_appears(cluster):
    until_empty(lambda: "active" not in cluster.run("user", "show", "ann", "--json").stdout, "the account is active")
    with imap(cluster.frontends[0], "ann", PASSWORD) as session:
        session.must("SELECT INBOX")
        assert "NONEXISTENT" in session.attempt("EXAMINE Work")[1]


def test_the_server_is_down(cluster):
    cluster.members[0].end()
    assert "gets its INBOX when backenda can create it" in create(cluster).stderr
    check_all_is_temporary(cluster.frontends[0])
    cluster.members[0].start()
    check_inbox_appears(cluster)


def test_the_server_has_not_joined_a_restarted_directory(cluster):
    """The directory then knows no member of it, which must not make it a server of Cyrus."""
    cluster.members[0].end()
    for daemon in cluster.mupdate, cluster.frontends[0]:
        daemon.end()
        daemon.start().wait_until_ready()
    assert "gets its INBOX when backenda can create it" in create(cluster).stderr
    cluster.members[0].start()
    check_inbox_appears(cluster)

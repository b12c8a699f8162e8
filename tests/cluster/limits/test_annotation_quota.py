"""The quota resource ANNOTATION-STORAGE limits the metadata and the annotations below a root."""
import re

import pytest

from imap_commands import append, must, refused
from roost import Murder

USERS = [f"u{i}" for i in range(8)]
KIB = '"' + "x" * 1024 + '"'
unused = iter(USERS)


def start_cluster():
    m = Murder(USERS, {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, loops=1, partitions=["fast"]).start()
    m.wait_master()
    m.add_frontend()
    return m


@pytest.fixture
def admin(m):
    return m.at("admin")


@pytest.fixture
def name(admin):
    """A new user with room for three values of 1 KiB, a message, and a folder on another partition."""
    name = next(unused)
    for command in f"CREATE user/{name} backenda", f"CREATE user/{name}/Work backenda!fast", f"SETQUOTA user/{name} (ANNOTATION-STORAGE 4)":
        must(admin, command)
    append(admin, f"user/{name}", "one")
    return name


def figures(c, box="INBOX"):
    found = re.search(r"ANNOTATION-STORAGE (\d+) (\d+)", "".join(must(c, f"GETQUOTAROOT {box}")))
    return found and (int(found[1]), int(found[2]))


def fill(c):
    for command in (f"SETMETADATA INBOX (/shared/comment {KIB})", f"SETMETADATA Work (/private/comment {KIB})", "SELECT INBOX",
                    f"STORE 1 ANNOTATION (/comment (value.shared {KIB}))"):
        must(c, command)


def assert_full(c):
    assert figures(c) == (3, 4)
    assert "[OVERQUOTA]" in refused(c, f"SETMETADATA Work (/shared/comment {KIB})")


def test_every_way_to_annotate_is_limited_and_mail_is_not(m, name):
    c = m.at(name)
    assert figures(c) == (0, 4)
    fill(c)
    assert_full(c)
    for command in (f"STORE 1 ANNOTATION (/altsubject (value.priv {KIB}))", "COPY 1 Work",
                    f"APPEND Work ANNOTATION (/comment (value.shared {KIB})) {{14+}}\r\nSubject: a\r\n\r\n"):
        assert "[OVERQUOTA]" in refused(c, command)
    append(c, "Work", "plain")
    must(c, "MOVE 1 Work")
    assert figures(c) == (3, 4)


def test_room_comes_back(m, admin, name):
    c = m.at(name)
    fill(c)
    must(admin, f"SETQUOTA user/{name} (X-ANNOTATION-STORAGE 1)")
    must(c, 'SETMETADATA INBOX (/shared/comment "")')
    assert figures(c) == (2, 1)
    for command in r"STORE 1 +FLAGS (\Deleted)", "EXPUNGE", "DELETE Work":
        must(c, command)
    assert figures(c) == (0, 1)
    must(admin, f"SETQUOTA user/{name} (STORAGE 100)")
    assert figures(c) is None
    must(c, f"SETMETADATA INBOX (/shared/comment {KIB} /private/comment {KIB})")


def test_a_nearer_root_has_its_own_limit(m, admin, name):
    c = m.at(name)
    must(admin, f"SETQUOTA user/{name}/Work (ANNOTATION-STORAGE 2)")
    fill(c)
    assert (figures(c), figures(c, "Work")) == ((2, 4), (1, 2))
    must(admin, f"CREATE user/{name}/Level/Below")
    assert "needs a root that is a mailbox" in refused(admin, f"SETQUOTA user/{name}/Level (ANNOTATION-STORAGE 1)")


def test_the_limit_survives_a_failover_a_move_and_roost_quota_set(m, name):
    c = m.at(name)
    fill(c)
    for words in ("failover", "backenda"), ("quota", "set", name, "5M"), ("user", "move", name, "backendb"):
        m.roost(*words)
        assert_full(c)
    assert "Annotations use 3 of 4 KiB" in m.roost("quota", "show", name)
    m.roost("quota", "remove", name)
    assert figures(c) is None


def test_a_namesake_has_no_limit(m, admin, name):
    must(admin, f"DELETE user/{name}")
    must(admin, f"CREATE user/{name} backenda")
    assert figures(m.at(name)) is None

"""After every acknowledged change, the next request at every frontend sees it or gets a temporary error. No test here waits before it asks."""
import signal

import pytest

from promise_cluster import PromiseCluster
from promise_story import Story, story
from roost import PASSWORD, scram_line

ONE_SERVER = {"backenda": 1}


@pytest.fixture
def small():
    """A story about one member and two frontends."""
    with story(ONE_SERVER) as s:
        yield s


@pytest.fixture
def s():
    """A story about the pair backenda, the single member of backendb, and two frontends."""
    with story() as s:
        yield s


@pytest.mark.smoke
@pytest.mark.sanitized
def test_logins(small):
    with small.faults():
        small.create("ann", "backenda")
        small.set_password("ann")
        small.add_app_password("ann")
        small.revoke_app_password("ann")
        small.set_disabled("ann", True)
        small.set_disabled("ann", False)


@pytest.mark.sanitized
def test_addresses(small):
    small.create("ann", "backenda")
    with small.faults():
        small.add_alias("info", "ann")
        small.delete_alias("info")
        small.create_domain("example.com")
        small.create("bob@example.com", "backenda")
        small.add_alias("info", "bob@example.com")
        small.create_domain("example.edu")
        small.delete_domain("example.edu")


def test_users_whose_passwords_are_in_a_file():
    cluster, names = PromiseCluster(ONE_SERVER), ("ann", "bob", "cy")
    with open(cluster.mupdate.values["users_file"], "a") as f:
        f.writelines(scram_line(name, PASSWORD) for name in names)
    s = Story(cluster)
    s.model.names_in_file = names
    with cluster, s.faults():
        for name in names:
            s.create_inbox(name, "backenda")


def test_folders_and_rights(s):
    s.create("ann", "backenda")
    s.create("bob", "backendb")
    s.create_group("staff")
    with s.faults():
        s.create_folder("ann", "Work")
        s.set_right("ann", "Work", "bob", True)
        s.rename_folder("ann", "Work", "Team")
        s.set_right("ann", "Team", "bob", False)
        s.set_right("ann", "Team", "staff", True)
        s.set_member("staff", "bob", True)
        s.set_member("staff", "bob", False)
        s.delete_folder("ann", "Team")


def test_settings_follow_their_user(s):
    s.create("ann", "backenda")
    with s.faults():
        s.set_quota("ann")
        s.set_script("ann")
        s.set_note("ann")
        s.fail_over("backenda")
        s.set_note("ann")
        s.move("ann")
        s.set_quota("ann")


@pytest.mark.sanitized
def test_a_renamed_user_and_a_reused_name(s):
    s.create("ann", "backenda")
    s.add_alias("info", "ann")
    with s.faults():
        s.rename("ann", "anna")
        s.create("ann", s.rng.choice(list(s.cluster.servers)))
        s.delete("ann")
        s.rename("anna", "ann")


def test_a_name_is_reused_after_a_move_and_a_failover(s):
    s.create("ann", "backendb")
    with s.faults():
        s.move("ann")
        s.delete("ann")
        s.create("ann", "backenda")
        s.fail_over("backenda")


def test_members_miss_changes(s):
    s.create("ann", "backenda")
    with s.faults():
        with s.down(s.rng.choice(s.cluster.servers["backenda"]), s.rng.choice([signal.SIGTERM, signal.SIGKILL])):
            s.set_note("ann")
            s.create("bob", "backenda")
        with s.down(s.cluster.servers["backendb"][0], signal.SIGKILL):
            s.add_alias("info", "bob")
        s.create("cy", "backendb")


def test_the_directory_restarts(small):
    small.create("ann", "backenda")
    with small.faults():
        small.set_password("ann")
        small.restart(small.cluster.mupdate, small.rng.choice([signal.SIGTERM, signal.SIGKILL]))
        small.add_alias("info", "ann")
        small.set_password("ann")
        small.create("bob", "backenda")


def test_the_directory_is_lost_during_a_move():
    with story({"backenda": 1, "backendb": 1}, frontends=1) as s:
        s.create("ann", "backenda")
        with s.faults():
            for _ in range(3):
                with s.directory_lost():
                    s.move("ann", attempts=8)

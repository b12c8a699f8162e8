"""Clients log in while credentials change. After the command has returned, the old credential opens no session, and its sessions end.
A valid credential is never refused as wrong, and keeps its sessions."""
import signal

import pytest

from promise_logins import logins_in_flight
from promise_story import story


@pytest.fixture
def s():
    """The user ann has a password and an application password."""
    with story({"backenda": 1}) as s:
        s.create("ann", "backenda")
        s.add_app_password("ann")
        yield s


@pytest.mark.smoke
def test_a_password_changes(s):
    with s.faults():
        for _ in range(2):
            with logins_in_flight(s):
                s.set_password("ann")


@pytest.mark.smoke
def test_a_token_and_an_application_password_are_revoked(s):
    token = s.create_token()
    with s.faults():
        with logins_in_flight(s):
            s.revoke_token(token)
        with logins_in_flight(s):
            s.revoke_app_password("ann")


def test_an_account_is_disabled_and_locked(s):
    with s.faults():
        with logins_in_flight(s):
            s.set_disabled("ann", True)
            s.set_disabled("ann", False)
        with logins_in_flight(s):
            s.lock("ann")
            s.unlock("ann")


def test_a_name_gets_a_new_owner(s):
    with s.faults(), logins_in_flight(s):
        s.delete("ann")
        s.create("ann", "backenda")


def test_a_login_process_misses_a_change(s):
    frontend, s.has_outage = s.frontend(), True
    with s.faults(), logins_in_flight(s):
        s.revoke_app_password("ann")
        frontend.login.end(s.rng.choice([signal.SIGTERM, signal.SIGKILL]))
        with s.change("new password for ann") as model:
            model.accounts["ann"].password, hashed = s.new_password()
            s.command("user", "passwd", "ann", "--hash", text=hashed + "\n")
            frontend.login.start()

"""Logins continue while a disk that their copy of the registry depends on is full or stalled."""
import contextlib
import subprocess

import pytest

import registry
import threads
from fixtures import with_rules
from login import Client
from roost import OPEN_BACKENDS, ROOST, Murder, status, wait_for

OLD, NEW = "old-password", "new-password"


@pytest.fixture
def m(request):
    m = Murder(users=["fred"], rules=getattr(request, "param", None)).start()
    m.create_user("fred")
    yield m
    m.stop()


def set_password(m, password):
    subprocess.run([ROOST, "user", "passwd", "fred", "-C", m.dir + "/admin.conf"], input=password + "\n", text=True, timeout=90, check=True)


def log_in(m, daemon, password):
    with contextlib.closing(Client(m, "imap", port=daemon.imap)) as c:
        return c.login("fred", password)


@pytest.mark.parametrize("was_used", [False, True])
def test_the_interim_copy_avoids_a_full_disk(m, small_disk, monkeypatch, was_used):
    disk = small_disk("20M")
    m.expect_event("frontend.interim.unwritable")
    with monkeypatch.context() as patch:
        patch.setenv("TMPDIR", disk.path)
        front = m.add_frontend()
    wait_for(lambda: status(front)["registry"]["current"], "it has its own copy")
    with threads.stopped(front.process.pid, "registry", anywhere=True), contextlib.closing(registry.connect(m)) as records:
        if was_used:
            set_password(m, OLD)
            assert log_in(m, front, OLD) == "ok"
        disk.fill()
        records.put("alias/large@example.org", {"text": "x" * 150_000})  # more than the free pages of its file
        set_password(m, NEW)
        assert (log_in(m, front, OLD), log_in(m, front, NEW)) == ("no", "ok")
    assert not was_used or "frontend.interim.unwritable" in front.text()


@with_rules(OPEN_BACKENDS, "m")
def test_a_directory_with_a_stalled_disk_does_not_end_the_lease(m):
    set_password(m, NEW)
    admin = m.raw().login("admin")
    with threads.stopped(m.mupdate.process.pid, "committer", anywhere=True):
        admin.send("a CREATE shared\r\n")  # the answers to all later commands of the backend wait behind this one
        end = status(m.first)["uptime_s"] + 10
        wait_for(lambda: status(m.first)["uptime_s"] >= end, "a lease has passed")
        assert log_in(m, m.first, NEW) == "ok"

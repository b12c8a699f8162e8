"""Commands report the outcome that the directory has announced or stored, and steps of an attempt that has ended are refused."""
import base64
import contextlib
import re
import shutil

import pytest

import threads
from imap_commands import must
from mupdate import Mupdate
from recovering import Site, paused
from roost import wait_for


@pytest.fixture
def site():
    s = Site(["fred"])
    try:
        s.start()
        s.create("fred", "backenda", "first")
        yield s
    finally:
        s.m.stop()


def outcomes_near(site, job):
    return dict(word.split("=") for word in (site.record(f"outcome/{job[:3]}") or {"jobs": ""})["jobs"].split())


def outcome(site, job):
    return outcomes_near(site, job).get(job)


def begin(site, admin, line):
    """Send a command to backenda, and wait until that server has the directory's answer. Returns the job's id."""
    admin.send(f"x {line}\r\n")
    wait_for(lambda: re.search(r"directory\.(move|user)\.begun", site.m.mupdate.text()), "the job has begun")
    must(site.at("admin", site.a), "CREATE other")  # the directory's answers arrive in order
    (key,) = site.registry().all("job/")
    return key.removeprefix("job/")


def test_a_user_is_deleted_before_the_new_home_has_the_move_in_its_registry(site):
    source, target = site.at("admin", site.a), site.at("admin", site.b)
    with threads.stopped(site.b.process.pid, "registry", anywhere=True):
        must(source, "XFER user/fred backendb")
        target.send("d DELETE user/fred\r\n")
        wait_for(lambda: "directory.user.begun" in site.m.mupdate.text() or not target.is_unanswered(), "the deletion is decided")
    assert target.until("d")[1] == "OK done on all servers"
    assert must(target, 'LIST "" user/*') == []


def test_a_rename_whose_end_was_missed_is_reported_as_done(site):
    admin = site.at("admin", site.a)
    with contextlib.ExitStack() as source:
        with paused(site.b):
            job = begin(site, admin, "RENAME user/fred user/bert")
            wait_for(lambda: site.record(f"job/{job}")["waits_for"] == "backendb", "backenda has done its part")
            source.enter_context(paused(site.a))
            site.m.mupdate.kill()
            site.m.mupdate.start()
        assert wait_for(lambda: outcome(site, job), "the job has ended") == "done"
    assert admin.until("x")[1] == "OK done on all servers"


def test_a_new_outcome_replaces_the_oldest_of_its_record(site):
    with paused(site.b):
        job = begin(site, site.at("admin", site.a), "XFER user/fred backendb")
        earlier = [f"{job[:3]}{n:013x}" for n in range(4)]
        site.registry().put(f"outcome/{job[:3]}", {"jobs": " ".join(f"{other}=done" for other in earlier)})
        site.roost("user", "move", "fred", "--cancel")
    wait_for(lambda: outcome(site, job), "the job has ended")
    assert outcomes_near(site, job) == {job: "given-up", **dict.fromkeys(earlier[:3], "done")}


def test_a_move_that_the_directory_has_lost_has_no_outcome(site):
    admin = site.at("admin", site.a)
    with paused(site.b):
        job = begin(site, admin, "XFER user/fred backendb")
        site.m.mupdate.kill()
        shutil.rmtree(site.m.dir + "/mupdate")
        site.m.mupdate.start()
        assert re.match(r"NO \[UNAVAILABLE\] .*not known", admin.until("x")[1])
    assert outcome(site, job) is None


def test_the_source_refuses_the_steps_of_an_attempt_that_has_ended(site):
    """The test plays the target."""
    def step(c, name, *words):
        return c.cmd(" ".join(["XCARRY", *(f'"{w}"' for w in (name, job, *words))]))[1]

    def freeze():
        return wait_for(lambda: re.search(r"XFROZEN (\d+)", step(target, "FREEZE")), "the source has frozen")[1]

    target, earlier = site.at("admin", site.a), site.at("admin", site.a)
    with paused(site.b):
        job = Mupdate(site.m, "admin").do("XUSER", "user.fred", "user.fred", "move=backendb")[1].split('"')[1]
        first = freeze()
        assert f"XFROZEN {first} " in step(target, "FREEZE", 0, first)
        assert step(earlier, "FREEZE", 0, first).startswith("NO [INUSE]")
        assert step(target, "THAW").startswith("OK")
        wait_for(lambda: "backend.move.thawed" in site.a.text(), "the first attempt has ended")
        assert step(target, "FREEZE", 0, first).startswith("NO [INUSE]")
        must(site.at("fred", site.a), "APPEND INBOX {19+}\r\nSubject: second\r\n\r\n")

        second = freeze()
        assert int(second) > int(first) and step(target, "READ", 7, 0, first).startswith("NO [INUSE]")
        assert step(target, "HAVE", 0, "").startswith("OK")
        assert step(earlier, "HAVE", 0, base64.b64encode(b"late").decode()).startswith("OK")
        assert "another connection" in step(target, "READ", 7, 0, second)
        target.close()
    wait_for(lambda: outcome(site, job) == "done", "the real target has moved the user")
    assert site.subjects("fred") == ["first", "second"]

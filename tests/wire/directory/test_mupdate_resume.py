"""XUPDATE: a follower gets the changes since its position, and a full list only if the history cannot provide them."""
import contextlib
import shutil
import signal

import pytest

import released
from mupdate import Directory, Mupdate, is_plain
from relay import Relay
from roost import PASSWORD, ROOST, Murder, free_port, send_signal, status, wait_for
from streams import Follower, activate, records

ANOTHER = "the position belongs to another history"
MIN_HISTORY = 10_000


def admin(d):
    return wait_for(lambda: Mupdate(d, "admin"), "the mupdate server serves")


@contextlib.contextmanager
def filled(**values):
    d = Directory(**values).start()
    try:
        c = admin(d)
        for server in d.servers:
            c.ok("XTOLD", server)
        activate(c, (f"user.u{i}" for i in range(50)))
        yield d
    finally:
        d.stop()


@pytest.fixture
def directory():
    with filled() as d:
        yield d


def restart(d, executable=ROOST):
    d.mupdate.kill()
    d.mupdate.executable = executable
    return admin(d.start())


def start_following(d):
    return Directory(mupdate_server="127.0.0.1", mupdate_port=d.mupdate_port, mupdate_authname="frontend", mupdate_password=PASSWORD,
                     admin_listen=f"127.0.0.1:{free_port()}").start()


def files(d):
    return d.mupdate.values["configdirectory"] + "/directory"


def logged(daemon, event):
    """How often DAEMON has logged EVENT since its last start."""
    return daemon.text()[daemon.said:].count(event)


def test_it_resumes_after_a_restart(directory):
    f = Follower().follow(directory)
    assert f.listed == "the follower has no position" and len(f.copy) == 50
    c = admin(directory)
    activate(c, ["user.live"])
    assert f.sync().names[50:] == ["user.live"]
    c.ok("DELETE", "user.u1")
    c = restart(directory)
    c.ok("DEACTIVATE", "user.u2", "!default")
    c.ok("RESERVE", "user.u1", "backendb!default")
    c.ok("DELETE", "user.u3")
    f.follow(directory)
    assert f.listed is None and set(f.names) == {"user.u1", "user.u2", "user.u3"} and f.copy == records(c)
    restart(directory)
    assert f.follow(directory).listed is None and f.names == []


def test_positions_that_are_not_in_the_history(directory):
    run, number = Follower().follow(directory).position.split("-")
    with filled() as other:
        foreign = Follower().follow(other).position.split("-")[0]
    malformed = ["x", run, f"{run}-", f"{run}-0", f"{run}--1", f"{run}-{2 ** 64}", f"{run[1:]}-1", f"{'z' * 16}-1", f"{run}-1,", f"{run}-2,{run}-1",
                 f"{run}-1,{run}-1,{run}-1", "\x1b\r\n", "9" * 4000]
    cases = {f"{foreign}-{number}": ANOTHER, f"{foreign}-1,{run}-{number}": ANOTHER, f"{run}-1,{foreign}-{number}": ANOTHER,
             f"{run}-{int(number) + 1}": "the position is ahead of this directory", **dict.fromkeys(malformed, "the position is malformed")}
    for position, why in cases.items():
        f = Follower(position).follow(directory)
        assert (f.listed, len(f.copy), f.position) == (why, 50, f"{run}-{number}"), position


def test_a_restored_copy_that_has_advanced_again(directory):
    early = Follower().follow(directory)
    shutil.copytree(files(directory), directory.dir + "/backup")
    activate(admin(directory), ["user.lost"])
    late = Follower().follow(directory)
    directory.mupdate.kill()
    shutil.copytree(directory.dir + "/backup", files(directory), dirs_exist_ok=True)
    c = admin(directory.start())
    for i in range(5):
        activate(c, [f"user.new{i}"])
    assert late.follow(directory).listed == ANOTHER and early.follow(directory).listed is None
    assert late.copy == early.copy == records(c)


def test_a_follower_that_was_cut_off_has_seen_what_the_restore_has_lost(directory):
    """It gets present records, which may be newer than the changes that it has read so far."""
    f = Follower().follow(directory)
    activate(admin(directory), ["user.u0"], "backed up")
    shutil.copytree(files(directory), directory.dir + "/backup")
    activate(admin(directory), ["user.u0"], "lost")
    f.ask(directory)
    while not f.names:
        f.read_line()
    directory.mupdate.kill()
    shutil.copytree(directory.dir + "/backup", files(directory), dirs_exist_ok=True)
    assert f.follow(directory.start()).listed == ANOTHER


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_server_has_written_in_between(directory):
    f = Follower().follow(directory)
    front = directory.add_frontend()
    wait_for(lambda: logged(front, "frontend.list.complete"), "it has the list")
    activate(restart(directory, released.executable()), ["user.unrecorded"])
    wait_for(lambda: logged(front, "frontend.list.complete") == 2, "the frontend follows the released server")
    c = restart(directory)
    assert f.follow(directory).listed == ANOTHER and f.copy == records(c)
    wait_for(lambda: logged(front, "frontend.list.complete") == 3, "the frontend has read the list")


def test_the_history_is_bounded(directory):
    old = Follower().follow(directory)
    c = admin(directory)
    for turn in range(MIN_HISTORY // 1000 + 1):
        activate(c, (f"user.v{i}" for i in range(1000)), f"turn {turn}")
        if turn == MIN_HISTORY // 1000 - 2:
            recent = Follower().follow(directory)
    assert old.follow(directory).listed == "the history does not reach back to the position"
    assert recent.follow(directory).listed is None and recent.copy == old.copy == records(c)


def test_a_follower_that_does_not_read():
    """It costs no memory and delays nobody, and continues where it was."""
    with filled(mupdate_max_pending="64K", index_map_size="256M") as d:
        slow, quick, c = Follower().follow(d), Follower().follow(d), admin(d)
        sizes = []
        for turn in range(60):
            activate(c, (f"user.u{i}" for i in range(50)), f"{turn} " + "x" * 8000)
            assert f'"{turn} x' in quick.sync().copy["user.u49"]
            sizes.append(d.rss())
        assert not is_plain() or sizes[-1] - sizes[5] < 4 << 20
        slow.listed = None
        assert slow.sync().copy == records(c) and slow.listed is None and slow.position == quick.position

        for turn in range(30):  # fills its socket
            activate(c, (f"user.u{i}" for i in range(50)), f"{turn} " + "y" * 8000)
        for turn in range(MIN_HISTORY // 1000 + 1):
            activate(c, (f"user.v{i}" for i in range(1000)), f"turn {turn}")
        assert slow.sync().copy == records(c) and slow.listed == "the follower has fallen behind the history"
        assert "directory.follower.dropped" not in d.mupdate.text()
        for session in (slow.c, quick.c, c):
            session.close()


def test_a_following_server_answers_noop_after_the_changes(directory):
    """They reach it after the NOOP, and are more than it sends in one turn."""
    with contextlib.ExitStack() as stack:
        source = start_following(directory)
        stack.callback(source.stop)
        f, c = Follower().follow(source), admin(directory)
        send_signal(source.mupdate.process.pid, signal.SIGSTOP)
        activate(c, (f"user.v{i}" for i in range(200)), "x" * 8000)
        f.c.send("n NOOP\r\n")
        send_signal(source.mupdate.process.pid, signal.SIGCONT)
        while f.read_line() != "n":
            pass
        assert len(f.copy) == 250


def test_a_frontend_on_a_slow_line_finishes_its_list():
    """The list takes longer than the time after which a silent daemon is disconnected."""
    with filled(peer_timeout_ms=2000) as d, contextlib.closing(Relay(d.mupdate_port, rate=200_000)) as line:
        activate(admin(d), (f"user.v{i}" for i in range(800)), "x" * 1000)
        front = d.add_frontend({"mupdate_port": line.port, "peer_timeout_ms": 2000})
        wait_for(lambda: all(logged(x, "frontend.list.complete") for x in front.daemons()), "it and its login process have the list")
        assert status(front)["mailboxes"] == 850 and logged(d.mupdate, "directory.follower.listed") == 2


@pytest.mark.parametrize("through_follower", [False, True])
def test_daemons_resume_after_their_own_restarts(directory, through_follower):
    source = directory
    with contextlib.ExitStack() as stack:
        if through_follower:
            source = start_following(directory)
            stack.callback(source.stop)
        front = source.add_frontend()
        wait_for(lambda: logged(front, "frontend.list.complete"), "it has the list")
        activate(admin(directory), ["user.live"])
        wait_for(lambda: status(front).get("mailboxes") == 51, "it has the change")
        front.kill()
        if through_follower:
            source.mupdate.kill()
        c = restart(directory)
        c.ok("DELETE", "user.u1")
        activate(c, ["news.a", "news.b"], "anyone\tlr\t")
        if through_follower:
            source.start()
            wait_for(lambda: logged(source.mupdate, "directory.follow.resumed"), "the follower has resumed")
        front.start()
        wait_for(lambda: logged(front, "frontend.list.resumed"), "the frontend has resumed")
        wait_for(lambda: status(front).get("mailboxes") == 52, "it has the changes")
        assert not logged(directory.mupdate, "directory.follower.listed") and not logged(source.mupdate, "directory.follower.listed")


def test_a_frontend_does_not_resume_with_mailboxes_that_the_directory_has_lost():
    m = Murder().start()
    try:
        m.create_user("fred")
        front = m.add_frontend()
        wait_for(lambda: logged(front, "frontend.list.complete"), "it has the list")
        before = status(front)["mailboxes"]
        m.first.kill()
        m.mupdate.kill()
        shutil.rmtree(files(m))
        m.mupdate.start()
        wait_for(lambda: logged(front, "frontend.list.complete") == 2, "it has the new list")
        activate(admin(m), ["news"])
        wait_for(lambda: status(front)["mailboxes"] == before + 1, "it keeps those of the awaited server")
        front.kill()
        admin(m).ok("XTOLD", "backenda")
        front.start()
        wait_for(lambda: status(front).get("mailboxes") == 1, "they are dropped")
    finally:
        m.stop()


def test_a_frontend_that_resumes_knows_how_many_users_each_server_has():
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}).start()
    try:
        c = m.imap("admin")
        for i in range(35):
            assert c.create(f"user/a{i}")[0] == "OK"
        front = m.add_frontend()
        wait_for(lambda: logged(front, "frontend.list.complete"), "it has the list")
        front.stop()
        front.start()
        wait_for(lambda: logged(front, "frontend.list.resumed"), "it has resumed")
        c = m.imap("admin", member=front)
        for i in range(10):
            assert c.create(f"user/b{i}")[0] == "OK"
        assert all('"backendb!' in line for line in admin(m).ok("XPREFIX", "user.b"))
    finally:
        m.stop()


def test_a_frontend_finds_names_that_differ_in_case_in_a_long_list(directory):
    activate(admin(directory), ["user.Ann", "user.ann", "user.zoE", "user.zoe", *(f"user.v{i}" for i in range(5000))])
    front = directory.add_frontend()
    wait_for(lambda: 'users=2 such_as="user.Ann user.zoE"' in front.text(), "it names them")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_frontend_has_written_the_copy(directory):
    front = directory.add_frontend()
    wait_for(lambda: logged(front, "frontend.list.complete"), "it has the list")
    for executable in (released.executable(), ROOST):
        front.stop()
        front.executable = executable
        front.start()
        wait_for(lambda: logged(front, "frontend.list.complete"), "it has read the list")

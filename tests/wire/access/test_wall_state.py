"""When restrict_backends comes into force, and when it ends."""
from registry import wait_for_wall
from roost import Murder, status, wait_for


def restart(daemon, value):
    assert daemon.stop() == 0
    daemon.values["restrict_backends"] = value
    daemon.start()


def wait_for_state(mupdate, in_force, *names, configured=True):
    wanted = {"configured": configured, "in_force": in_force, "waits_for": list(names)}
    wait_for(lambda: wanted.items() <= status(mupdate)["restrict_backends"].items(), f"the status has {wanted}")


def test_it_waits_for_every_daemon_and_only_the_mupdate_server_ends_it():
    m = Murder(backends={"backenda": ["a1"], "backendb": ["b1"]})
    m.add_directory_status()
    m.first.values["restrict_backends"] = "no"
    with m:
        front = m.add_frontend({"restrict_backends": "no"})
        wait_for_state(m.mupdate, False, "frontend1", "a1")
        front.stop()
        restart(m.mupdate, "yes")
        restart(m.first, "yes")
        wait_for_state(m.mupdate, False, "frontend1")
        restart(front, "yes")
        wait_for_state(m.mupdate, True)
        restart(m.first, "no")
        wait_for_state(m.mupdate, True, "a1")
        restart(m.mupdate, "no")
        wait_for_wall(m, is_up=False)

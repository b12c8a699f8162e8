"""What status says while members are gone: those that end, those whose machine says nothing any more, and those that a mupdate server has not met."""
import json
import signal

from local import LocalMurder
from roost import wait_for


def test_who_is_gone_is_told():
    with LocalMurder(["fred"], pairs=1, restart=False) as m:
        master = m.wait_in_sync("backenda")
        replica = m.replica("backenda")

        def directory():
            return json.loads(m.http(m.daemon("mupdate")["admin"], "/status.json")[1])

        def server():
            return json.loads(m.roost("status", "--murder", m.dir, "--json").stdout)["servers"][0]

        def lines():
            return m.roost("status", "--murder", m.dir).stdout
        wait_for(lambda: directory()["problems"] == [], "all is well")
        assert m.own_status(master)["problems"] == [] and server()["served"] is True and not server()["awaited"]
        # It is frozen, and closes nothing.
        m.kill(replica, signal.SIGSTOP)
        wait_for(lambda: f"{replica} of backenda is not connected" in directory()["problems"], "the directory notices", 20)
        assert directory()["servers"]["backenda"]["members"][replica]["up"] is False
        assert f'member="{replica}"}} 0' in m.http(m.daemon("mupdate")["admin"], "/metrics")[1]
        wait_for(lambda: any(replica in p for p in m.own_status(master)["problems"]), "its master says so", 20)
        m.kill(replica, signal.SIGCONT)
        m.wait_in_sync("backenda")
        # The other one is gone, and a mupdate server that has just started has never met it.
        m.kill_together(replica, master, "mupdate")
        m.revive("mupdate")
        wait_for(lambda: server()["served"] is False, "nobody serves")
        assert "has not yet reported its mailboxes" in lines()
        text = wait_for(lambda: "has no master" in (text := lines()) and text, "the members have had time to connect")
        waits = next(x for x in text.splitlines() if "backenda has no master that serves" in x)
        assert f"{master} down" in waits and "members that have all its mail" in text
        down = {x["name"]: x["up"] for x in server()["members"]}
        assert down == {master: False, replica: False}
        status = directory()
        assert status["servers"]["backenda"]["master_up"] is False
        assert {f"{n} of backenda is not connected" for n in down} <= set(status["problems"])
        for name in (master, replica):
            m.revive(name)
        m.wait_in_sync("backenda")
        wait_for(lambda: directory()["problems"] == [] and server()["served"], "all is well again")

"""The status is green only if users are served: remembered frontends, refused reloads and deferred mail."""
import json
import os
import pathlib
import signal

import pytest

from etcd import Directories, Etcd
from fixtures import with_rules
from local import Lmtp
from mupdate import Mupdate, serves
from roost import OPEN_BACKENDS, http, wait_for
from watched import VALID_S, WatchedMurder, get, wait_problems


def start_cluster(rules=None):
    return WatchedMurder(["backenda"], 1, rules=rules)


@pytest.mark.sanitized
def test_a_refused_reload_lasts_until_one_succeeds(m):
    front, replica = m.frontends[0], m.pair()[1]
    m.expected |= {"config.file.refused", "frontend.tls.unreadable"}
    pathlib.Path(m.dir, "tls.pem").write_text("half a file")
    for d in m.mupdate, replica:
        with open(d.config, "a") as f:
            f.write("mupdate_password-is-hunter2\n")
    for d in m.mupdate, replica, front:
        d.process.send_signal(signal.SIGHUP)
    found = wait_problems(front, *(("reload_refused", d.name) for d in (m.mupdate, replica, front)))
    assert "certificate" in found["reload_refused", front.name] and replica.config in found["reload_refused", replica.name]
    assert "hunter2" not in get(replica, "/status.json")[1]
    m.certify(VALID_S)
    for d in m.mupdate, replica:
        d.write()
        d.process.send_signal(signal.SIGHUP)
    wait_problems(front)


@pytest.mark.parametrize("replacement", ["no key on this line\n", None])
def test_a_broken_users_file_is_noticed_without_a_login(m, replacement):
    m.expect_event("auth.users.unreadable")
    files = m.users, m.first.values["users_file"]
    for file in files:
        os.rename(file, file + ".good")
        if replacement is not None:
            pathlib.Path(file).write_text(replacement)
    names = "mupdate", *m.members, "frontend1/login"
    assert all("users_file" in text for text in wait_problems(m.first, *(("reload_refused", name) for name in names)).values())
    for file in files:
        os.rename(file + ".good", file)
    wait_problems(m.first)


@pytest.mark.smoke
def test_a_broken_or_missing_groups_file_is_noticed_without_a_login(m):
    m.expect_event("groups.file.unreadable")
    front, groups = m.frontends[0], pathlib.Path(m.dir, "groups")

    def replace(text):
        pathlib.Path(m.dir, "groups.new").write_text(text)
        os.rename(m.dir + "/groups.new", groups)
    replace("staff: fred\n")
    assert front.stop() == 0
    front.values["groups_file"] = str(groups)
    front.start()
    wait_for(lambda: front.has_started() and front.login.has_started(), "the frontend is back")
    for damage in lambda: replace("no colon on this line\n"), groups.unlink:
        damage()
        found = wait_problems(front, ("reload_refused", front.name), ("reload_refused", front.name + "/login"))
        assert all(f"groups_file ({groups})" in text for text in found.values())
        replace("staff: fred bob\n")
        wait_problems(front)


def test_mail_is_deferred_until_its_recipient_gets_some(m):
    front = m.frontends[0]
    admin = m.imap("admin", member=front)
    assert admin.create("user/bob")[0] == "OK" and admin.setquota("user/bob", "(STORAGE 1)")[0] == "OK"
    directory, mta = Mupdate(m, "admin"), Lmtp(f"127.0.0.1:{front.lmtp}")

    def deliver(user):
        mta.say("RSET")  # a refused recipient leaves the transaction open
        mta.expect(2)
        return mta.deliver("a@example.org", [user], b"Subject: x\r\n\r\n" + b"some text\r\n" * 300)[0]
    wait_for(lambda: deliver("bob")[0] == 452, "bob is over quota")
    assert "deferring" not in json.loads(get(front, "/status.json")[1])
    directory.ok("RESERVE", "user.fred", "backenda!default")
    wait_for(lambda: deliver("fred")[0] == 451, "fred's mail is deferred")
    assert "1 recipient is being deferred by frontend1: 451" in wait_problems(m.first, ("mail_deferred", "murder"))["mail_deferred", "murder"]
    assert m.roost("status", "--check", m.first, status=None).returncode == 1
    directory.ok("DELETE", "user.fred")
    assert admin.create("user/fred")[0] == "OK"
    wait_for(lambda: deliver("fred")[0] == 250, "fred gets mail")
    wait_problems(m.first)


def restart_mupdate(m):
    assert m.mupdate.stop() == 0
    wait_for(m.mupdate.start().has_started, "the mupdate server is back")


@with_rules(OPEN_BACKENDS)
def test_frontends_are_remembered_until_they_are_forgotten(m):
    first, second = m.frontends[0], m.add_frontend()
    for name, reason in (second.name, "is connected"), ("frontend9", "no frontend of that name"):
        result = m.roost("frontend", "forget", name, m.first, status=None)
        assert result.returncode == 1 and reason in result.stderr
    assert second.stop() == 0
    restart_mupdate(m)
    wait_problems(m.mupdate, ("frontend_down", second.name))
    assert f"roost frontend forget {second.name}" in m.roost("status", "--check", m.first, status=None).stdout
    assert m.roost("frontend", "forget", second.name, m.first).returncode == 0
    for d in m.mupdate, m.first, first:
        wait_problems(d)
    assert first.stop() == 0
    restart_mupdate(m)
    wait_problems(m.mupdate, ("frontend_down", first.name))
    assert m.roost("frontend", "forget", first.name, m.first).returncode == 0
    wait_problems(m.mupdate, ("no_frontend", "murder"))
    assert m.roost("status", "--check", m.first, status=None).returncode == 2
    m.imap("fred", member=m.pair()[0]).logout()
    wait_problems(m.mupdate)


@pytest.mark.real_time
def test_frontends_are_remembered_in_etcd():
    etcd = Etcd(1).start()
    both = Directories(etcd).start()

    def session(i, account):
        both.mupdate_port = both.ports[i]
        return Mupdate(both, account)

    def wait_frontends(want):
        def known(port):
            return {name: f["up"] for name, f in json.loads(http(f"127.0.0.1:{port}", "/status.json")[1])["frontends"].items()}
        wait_for(lambda: all(known(port) == want for port in both.admins), f"both know {want}")
    try:
        for i, name in enumerate(["east", "west"]):
            c = session(i, "frontend")
            c.ok(*serves("", name, ["127.0.0.1:1"] * 2))
            c.close()
        wait_for(lambda: all(name in etcd.ctl("get", "/roost/frontends").stdout for name in ("east", "west")), "both are stored")
        assert [d.stop() for d in both.daemons] == [0, 0]
        both.start()
        wait_frontends({"east": False, "west": False})
        session(1, "admin").ok("XFORGET", "east")
        wait_frontends({"west": False})
        session(0, "admin").ok("XFORGET", "west")
        wait_frontends({})
    finally:
        both.stop()
        etcd.stop()

"""What a server's account may do at the directory under restrict_backends, and that the backends' own work continues."""
import contextlib
import json
import shutil
import smtplib
import time

import pytest

from etcd import Etcd
from jmap import Client
from lmtp_commands import post
from mupdate import Mupdate, serves, state
from registry import connect, copy_path, wait_for_wall
from roost import PASSWORD, Daemon, Murder, free_port, scram_line, status, wait_for

REFUSED = "restrict_backends forbids"


def new_site(members=("a1",)):
    m = Murder(users=("filed",), backends={"backenda": list(members), "backendb": ["b1"]}, limits={"sendmail": "/bin/true"})
    m.add_directory_status()
    return m


@contextlib.contextmanager
def running(m):
    with m:
        m.add_frontend(web=True)
        wait_for_wall(m)
        m.create_account("ann", "backenda")
        m.create_account("bob", "backendb")
        yield m


@pytest.fixture(scope="module")
def site():
    with running(new_site()) as m:
        wait_for(lambda: connect(m).get("domain/example.org"), "the default domain has its record")
        yield m


def line(key, version, value):
    return f"{key}\t{version}\t{'' if value is None else json.dumps(value, separators=(',', ':'))}\n"


def as_backend(m, joins=False):
    c = Mupdate(m)
    assert c.auth("backenda", "spare", m.first.values["mupdate_password"])[1].startswith("OK")
    c.ok("XREGOPEN")
    if joins:
        c.ok(*serves("backenda", "spare", ["127.0.0.1:1"] * 4, options="level=4 wall=1"))
    return contextlib.closing(c)


def edit(r, key, members):
    """The key with the ids of the users in braces, its version, and its record with MEMBERS."""
    key = key.format(ann=r.account("ann")["id"], bob=r.account("bob")["id"])
    version, record = r.versioned(key)
    return key, version, members and {**(record or {}), **members}


def now_us():
    return int(time.time() * 1e6)


def opens_inbox(m, user):
    """A frontend may accept the login before the directory has sent it the mailboxes."""
    with m.imap(user, member=m.frontends[0]) as c:
        result, text = c.select()
    assert result == "OK" or b"[UNAVAILABLE]" in text[0], text
    return result == "OK"


def problems(m):
    return m.roost("status", "--json", status=None).stdout


@pytest.mark.parametrize("key, members", [
    ("login/{ann}", {"hash": "x"}), ("login/{bob}", None), ("account/{ann}", {"admin": True}), ("account/{ann}", {"name": "bob"}),
    ("account/{ann}", {"state": "deleted"}), ("account/{ann}", None), ("account/{bob}", {"server": "backenda"}), ("account/{bob}", {"quota_due": True}),
    ("account/{ann}", {"quota_due": {"admin": True}}), ("name/bob", {"account": "0" * 32}), ("name/new", {"account": "0" * 32}),
    ("rules/{ann}", {"forward": ["x@example.net"]}), ("rules/{bob}", {"vacation": True}), ("domain/example.org", {"admins": ["x"]}),
    ("domain/example.org", None), ("limits/example.org", {"users": 1}), ("site/wall", {"up": False}), ("site/wall", {"trusted": "backenda"}),
    ("site/naming", {"defaultdomain": "example.net"}),
    *((key, {"x": 1}) for key in """alias/x group/x member/x/{ann} token/x dkim/example.org daemon/backenda/a1 naming/backendb/b1 naming//frontend1
      naming/backendaa/a1 forgetting/round forgetting/by/backendb/b1 usage/example.org/backendb backup/backendb backup//run/backendb backup//adoption
      audit/a/00001 job/x change/1 missing/{bob} factor-use/{bob} known/{bob} guesses/0 former-name/x server/backendb site/crashes-cleared
      site/scripts2 site/factors unknown/x""".split())])
def test_a_guarded_record_is_neither_written_nor_offered(site, key, members):
    with contextlib.closing(connect(site)) as r, as_backend(site) as c:
        key, version, record = edit(r, key, members)
        assert REFUSED in c.do("XREGPUT", line(key, version, record))[1]
        c.do("XREGOFFER", line(key, now_us() + 1000, record))
        assert r.versioned(key)[0] == version


@pytest.mark.parametrize("key, members", [("rules/{ann}", {"subject": "away"}), ("domain/example.org", {"quota_kb": 5}), ("backup/backenda", {"x": 1})])
def test_a_refusal_spares_the_other_requests_of_its_command(site, key, members):
    with contextlib.closing(connect(site)) as r, as_backend(site) as c:
        key, version, record = edit(r, key, members)
        refused, accepted = c.do("XREGPUT", line("token/x", 0, {}), line(key, version, record))[1].split("\n")[:2]
        assert REFUSED in refused and accepted == "OK" and r.get(key) == record
        assert c.do("XREGPUT", line(key, version, record))[1].startswith('OK "CHANGED')


def test_a_new_account_is_empty_and_has_a_free_name(site):
    def claim(name, id="a" * 32, **members):
        return line(f"account/{id}", 0, {"name": name, "state": "empty", "generation": 1, **members}) + line(f"name/{name}", 0, {"account": id})
    with as_backend(site) as c:
        repeated = claim("eve").replace('{"name"', '{"name":"bob","name"')
        for request in claim("eve", admin=True), claim("eve", server="backenda"), claim("eve", id="short"), claim("BOB"), repeated:
            assert REFUSED in c.do("XREGPUT", request)[1], request
        assert c.do("XREGPUT", claim("eve"))[1] == 'OK "OK\n"'


def test_versions_and_horizons_are_not_a_backends_choice(site):
    with contextlib.closing(connect(site)) as r, as_backend(site) as c:
        key, version, record = edit(r, "login/{bob}", {"hash": "x"})
        c.ok("XREGOFFER", line(key, version, record) + line("sent/far", 1 << 62, {}) + line("sent/near", now_us(), {}))
        assert r.get(key) != record and r.get("sent/far") is None and r.get("sent/near") == {}
        horizon = c.do("XREGFOLLOW")[1].rstrip('"').split()[-3:]
        c.ok("XREGSYNCED", " ".join([str(now_us()), *horizon[1:]]))
        r.put("sent/near", None)  # follows a new horizon in the registry's queue
        assert c.do("XREGFOLLOW")[1].rstrip('"').split()[-3:] == horizon


@pytest.mark.parametrize("server, seconds, is_trusted", [("backenda", 600, True), ("backendb", 600, False), ("backenda", -1, False)])
def test_trust_is_for_one_server_and_ends_and_never_covers_the_wall(site, server, seconds, is_trusted):
    with contextlib.closing(connect(site)) as r, as_backend(site) as c, contextlib.ExitStack() as undo:
        undo.callback(r.put, "site/wall", r.get("site/wall"))
        r.put("site/wall", {"up": True, "trusted": server, "trusted_until": int(time.time()) + seconds})
        wall, key = r.versioned("site/wall"), f"token/{server}{seconds}"
        c.do("XREGOFFER", line("site/wall", now_us() + 1000, {}) + line(key, now_us() + 1000, {}))
        assert (r.get(key) is not None) == is_trusted and r.versioned("site/wall") == wall


@pytest.mark.parametrize("command", [
    ("XUSER", "user.bob", "", ""), ("XUSER", "user.bob", "user.rob", ""), ("XUSER", "user.ann", "", "purge=1"), ("XUSER", "user.ann", "user.admin", ""),
    ("XUSER", "user.bob", "user.bob", "move=backenda"), ("XUSER", "user.bob.Sent", "user.bob.Sent", "move=backenda"),
    ("XUSER", "user.bob", "user.bob", "move=backenda moved=1 source=backendb job=0123 location=backenda!default")])
def test_a_member_begins_no_job_for_another_server(site, command):
    with as_backend(site, joins=True) as c:
        site.at("bob").cmd("CREATE Sent")
        c.ok("XREGFOLLOW")
        c.ok("XREGSYNCED")
        answer = c.do(*command)[1]
        assert REFUSED in answer or "INBOX is on backendb" in answer
        assert state(c, "user.bob") == ("MAILBOX", "backendb!default")


def test_other_commands(site):
    site.at("filed").cmd('SETMETADATA "" (/private/comment "mine")')  # creates an account without an INBOX
    with contextlib.closing(connect(site)) as r, as_backend(site) as c, as_backend(site, joins=True) as member:
        r.ok("RESERVE", "shared", "backendb!default")
        assert REFUSED in member.do("XUSER", "user.filed", "", "")[1]
        for command in (("ACTIVATE", "shared", "backenda!default", ""), ("RESERVE", "user.admin", "backenda!default"), ("XFORGET", "frontend1"),
                        serves("backenda", "spare", [])):
            assert REFUSED in c.do(*command)[1], command


def test_joining_between_the_steps_of_a_rename_gains_no_privileged_name():
    with running(new_site()) as m, as_backend(m) as c:
        c.ok("DELETE", "user.ann")
        c.ok(*serves("backenda", "spare", ["127.0.0.1:1"] * 4, options="level=4 wall=1"))
        assert "privileged account" in c.do("RESERVE", "user.admin", "backenda!default")[1]


@pytest.mark.parametrize("values", [{"proxy_authname": "frontend", "proxy_password": "x"}, {"proxyservers": "frontend backenda"}, {"admins": "backenda"}])
def test_a_backend_refuses_an_account_that_opens_other_mail(site, tmp_path, values):
    (tmp_path / "backend.conf").write_text("".join(f"{key}: {value}\n" for key, value in {**site.first.values, **values}.items()))
    assert "must not be in admins" in site.roost("config", "check", tmp_path / "backend.conf", status=1)


def test_a_backend_gets_no_hash_of_a_chosen_password_of_an_administrator(site, tmp_path):
    """One who is not in command_accounts."""
    (tmp_path / "backend.conf").write_text("".join(f"{key}: {value}\n" for key, value in {**site.first.values, "admins": "admin chief"}.items()))
    assert "could guess" in site.roost("user", "add", "chief", "-C", tmp_path / "backend.conf", text="ten-green-bottles\n", status=1)


def test_mail_creates_the_inbox_of_a_user_whom_only_the_frontend_knows():
    with Murder(users=(), limits={"autocreate_post": "yes"}) as m:
        with open(m.users, "a") as f:
            f.write(scram_line("filed", PASSWORD))
        front = m.add_frontend({"autocreate_post": "yes"})
        wait_for_wall(m)
        for daemon, name, code in (m.first, "filed", 550), (front, "unknown", 550), (front, "filed", 250):
            with smtplib.LMTP("127.0.0.1", daemon.lmtp) as c:
                c.ehlo()
                c.mail("ann@example.net")
                assert c.rcpt(name)[0] == code


def test_the_work_of_backends_is_not_refused():
    with running(new_site(["a1", "a2"])) as m:
        front, admin = m.frontends[0], m.at("admin")
        m.wait_master()
        for command in ("CREATE user/cat backenda", "RENAME user/cat user/kit", "XFER user/kit backendb", "DELETE user/kit",
                        'SETMETADATA "" (/shared/comment "hello")'):
            assert admin.cmd(command)[1].startswith("OK"), command
        m.roost("undelete", "kit")
        for user in "ann", "filed":
            assert m.at(user).cmd('SETMETADATA "" (/private/comment "mine")')[1].startswith("OK")
        m.roost("user", "move", "bob", "backenda")
        m.roost("failover", "backenda")
        with contextlib.closing(Client(front, "bob")) as bob:
            assert bob.call("VacationResponse/set", update={"singleton": {"isEnabled": True, "textBody": "away"}})["updated"]
        m.roost("backup", m.dir + "/backup", m.wait_master())
        assert connect(m).get("backup/backenda")
        post(front, "bob")
        assert "directory.backend.refused" not in m.mupdate.text()


def test_a_lost_directory_learns_from_the_backends():
    with running(new_site()) as m:
        front = m.frontends[0]
        front.stop()
        m.mupdate.stop()
        for d in m.mupdate, *front.daemons():
            shutil.rmtree(d.values["configdirectory"])
        m.mupdate.start()
        front.start()
        wait_for_wall(m)
        for user in "ann", "bob":
            wait_for(lambda: opens_inbox(m, user), "the user logs in")
        with as_backend(m) as c:
            c.no("XREGOFFER", line("token/x", now_us(), {}))


@pytest.mark.parametrize("way_out", ["login process", "trust"])
def test_an_old_directory_loses_nothing(way_out):
    with running(new_site()) as m:
        front = m.frontends[0]
        paths = [m.mupdate.values["configdirectory"], *([copy_path(d).rstrip("/") for d in front.daemons()] if way_out == "trust" else [])]
        for d in front, m.mupdate:
            d.stop()
        copies = [shutil.copytree(path, f"{m.dir}/old{i}") for i, path in enumerate(paths)]
        for d in m.mupdate, front:
            d.start()
        wait_for(lambda: status(front)["ready"] and not status(m.mupdate)["awaited"], "the site serves")
        m.create_account("cat", "backenda")
        cat = connect(m).account("cat")["id"]
        for d in front, m.mupdate:
            d.stop()
        for path, copy in zip(paths, copies):
            shutil.rmtree(path)
            shutil.move(copy, path)
        m.mupdate.start()
        wait_for(lambda: status(m.first)["registry_ahead"], "the offer is refused")
        front.start()
        if way_out == "trust":
            wait_for(lambda: "roost server trust backenda" in problems(m), "the status names the way out", 60)
            assert connect(m).account("cat") is None and "backenda" in status(m.mupdate)["awaited"]
            assert "no server" in m.roost("server", "trust", "other", status=1)
            m.roost("server", "trust", "backenda")
        wait_for(lambda: not status(m.mupdate)["awaited"], "all servers have reported")
        assert connect(m).account("cat")["id"] == cat and "accounts_ahead" not in problems(m)
        wait_for(lambda: opens_inbox(m, "cat"), "the user logs in")


@pytest.mark.real_time
def test_all_mupdate_servers_on_etcd_decide_and_enforce_it():
    etcd, m = Etcd(nodes=1), new_site()
    m.mupdate.values.update(directory_store="etcd", etcd_endpoints=etcd.endpoints[0])
    port, admin = free_port(), free_port()
    other = Daemon(m.dir, "mupdate", "other", {**m.mupdate.values, "configdirectory": m.dir + "/other", "mupdate_listen": f"127.0.0.1:{port}",
                                               "admin_listen": f"127.0.0.1:{admin}", "restrict_backends": "no"})
    other.admin = admin

    def restart_other(value):
        other.stop()
        other.values["restrict_backends"] = value
        other.start()
        wait_for(lambda: status(other)["ready"], "the other mupdate server serves")

    with contextlib.ExitStack() as stack:
        stack.callback(etcd.stop)
        stack.callback(other.stop)
        etcd.start()
        restart_other("no")
        stack.enter_context(m)
        waiting = {"configured": True, "in_force": False, "waits_for": ["another mupdate server"]}
        wait_for(lambda: status(m.mupdate)["restrict_backends"] == waiting, "it waits for the other one")
        assert "restriction_awaited" in problems(m)
        restart_other("yes")
        wait_for_wall(m)
        restart_other("no")
        wait_for(lambda: "restriction_differs" in problems(m), "the status shows the difference")
        for m.mupdate_port in m.mupdate_port, port:
            connect(m).close()
            with as_backend(m) as c:
                assert REFUSED in c.do("XREGPUT", line("token/x", 0, {}))[1]
                c.no("XREGOFFER", line("token/x", now_us(), {}))

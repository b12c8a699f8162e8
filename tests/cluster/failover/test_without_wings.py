"""roost-core (tests/lib/core_daemons.c) runs a cluster without JMAP, DAV and the site."""
import contextlib
import json
import pathlib
import re
import subprocess
import time

from dav import create_user, require_calendars
from imap_commands import must, refused, subjects
from invitations import CAROL, invite
from jmap import JmapCluster
from local import delivery_code
from roost import ROOST, ROOT, Murder, wait_for

CORE = str(pathlib.Path(ROOST).resolve().parent.parent / "tests" / "roost-core")
SANDBOX = {"sandbox": "yes"}


def wingless_pair():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits=SANDBOX)
    m.mupdate.values.update(SANDBOX, new_servers_wait="no")
    for daemon in m.mupdate, *m.members.values():
        daemon.executable = CORE
    return m


def functions(program):
    return set(re.findall(r" T (\w+)$", subprocess.run(["nm", program], capture_output=True, text=True, check=True).stdout, re.M))


def test_the_program_has_no_function_of_a_wing():
    folders = "protocol/jmap protocol/dav mail/collections backend/jmap backend/dav frontend/jmap frontend/dav frontend/http frontend/mta frontend/web api"
    linked = functions(CORE)
    assert {"directory_run", "backend_run", "frontend_run"} <= linked
    for folder in folders.split():
        sources = "".join(path.read_text() for path in pathlib.Path(ROOT, "src", folder).rglob("*.c"))
        defined = set(re.findall(r"^(?!static)\w[\w ]*[ *](\w+)\([^;{]*\)\n\{", sources, re.M))
        assert defined and not defined & linked, folder


def test_a_session_and_its_mail_survive_a_failover():
    def deliver(subject):
        assert delivery_code(front, "fred", f"Subject: {subject}\r\n\r\ntext\r\n".encode()) == 250
    m = wingless_pair()
    try:
        m.start_pair()
        front = m.add_frontend(SANDBOX, executable=CORE)
        assert front.login.process
        deliver("before")
        with contextlib.closing(m.at("fred")) as c:
            must(c, "SELECT INBOX")
            assert subjects(c) == ["before"]
            must(c, r"STORE 1 +FLAGS (\Flagged)")
            deliver("acknowledged")
            m.wait_master().kill()
            assert subjects(c) == ["before", "acknowledged"]
            deliver("after")
            assert subjects(c) == ["before", "acknowledged", "after"]
            assert must(c, "SEARCH FLAGGED") == ["* SEARCH 1"]
    finally:
        m.stop()


def test_the_requests_and_ports_of_a_wing_are_refused():
    m = wingless_pair()
    with m:
        with contextlib.closing(m.raw(m.wait_master().imap).login("frontend")) as link:
            assert refused(link, 'XJMAPWATCH "1" "fred" "user.fred"') == "NO [CANNOT] this server has no JMAP"
            for method in "Mailbox/get", "Roost/dav":
                head = json.dumps({"user": "fred", "userId": "", "peer": "", "accountId": "", "root": "user.fred", "method": method, "arguments": {},
                                   "time": int(time.time()), "number": 1, "attempt": 0, "lane": "0" * 32})
                assert "unknownMethod" in "".join(must(link, f"XJMAP CALL {{{len(head)}+}}\r\n{head} ~{{0+}}\r\n"))
        front = m.add_frontend(executable=CORE)
        front.stop()
        for key in "http_listen", "policy_listen":
            other = front.successor(**{key: "127.0.0.1:1"})
            other.write()
            done = subprocess.run([CORE, "frontend", "-C", other.own_config()], capture_output=True, text=True, timeout=60)
            assert done.returncode == 1 and re.search(f"{key}.* needs a wing", done.stderr), done.stderr


def test_an_invitation_waits_for_a_backend_with_dav():
    def restart(executable):
        assert backend.stop() == 0
        backend.executable = executable
        backend.start()
        m.wait_until_ready()
    require_calendars()
    m = JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org")
    backend = m.first
    with m, contextlib.closing(create_user(m)) as user:
        m.mta.set_down(True)
        invite(user, CAROL)
        restart(CORE)
        m.mta.set_down(False)
        assert delivery_code(m.front, user.name) == 250
        with m.imap("admin") as admin:
            assert admin.xatom("XFERCHECK", f"user/{user.name}")[0] == "OK"
            assert "an invitation is waiting" in str(admin.response("XFERCHECK")[1])
        assert not m.mta.mails()
        restart(ROOST)
        wait_for(m.mta.mails, "the invitation is sent", 120)

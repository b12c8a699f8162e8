"""Long lists of the directory: the mupdate server sends them in turns, and a master compares them in steps."""
import re
import select
import signal

import pytest

from fixtures import own_directory  # noqa: F401
from mupdate import Mupdate
from roost import Murder, Raw, send_signal, wait_for


def activate(m, names, location):
    c = Mupdate(m, "admin")
    for start in range(0, len(names), 500):
        batch = names[start:start + 500]
        c.send("".join(f'a ACTIVATE "{name}" "{location}" ""\r\n' for name in batch))
        assert all(c.line().startswith("a OK") for _ in batch)
    c.close()


def test_a_list_by_prefix_has_only_those_names():
    m = Murder(site=False)
    m.mupdate.start()
    wait_for(lambda: Mupdate(m).close() or True, "it listens")
    wanted = ["user.b"] + [f"user.b.{i:04}" for i in range(1100)] + ["user.bc"]
    activate(m, ["user.a", "user.a.b", *wanted, "user.c"], "backenda!default")
    c = Mupdate(m, "admin")
    assert [line.split('"')[1] for line in c.ok("XPREFIX", "user.b")] == wanted
    assert c.ok("XPREFIX", "user.bb") == c.ok("XPREFIX", "zz") == c.ok("XPREFIX", "u" * 900) == []
    assert len(c.ok("LIST")) == len(wanted) + 3
    m.mupdate.stop()


def test_a_domain_is_not_below_a_folder_of_the_same_name(own_directory):  # noqa: F811
    activate(own_directory, ["example.com!news", "example.com!user.fred", "example.com.old", "example.org!news"], "backendb!default")
    c = Mupdate(own_directory, "admin")
    assert [line.split('"')[1] for line in c.ok("XBELOW", "example", "backenda")] == ["example.com.old"]
    c.ok("DELETE", "example.com.old")
    assert c.ok("XBELOW", "example", "backenda") == []
    c.close()


def test_a_master_compares_in_steps_and_repairs_all():
    m = Murder(site=False).start()
    wait_for(lambda: "driver.mailboxes.compared" in m.first.text(), "it has compared")
    ours = [f"m{i:03}" for i in range(0, 600, 2)]
    c = Raw(m.first.imap).login("admin")
    c.send("".join(f"c CREATE {name}\r\n" for name in ours))
    assert all(c.until("c")[1].startswith("OK") for _ in ours)
    c.close()
    assert m.first.stop() == 0
    activate(m, [f"m{i:03}" for i in range(600)], "backenda!default")  # ours get another ACL
    m.first.start()
    line = wait_for(lambda: re.findall("driver.mailboxes.compared (.*)\n", m.first.text())[1:], "it has compared again")[0]
    assert "directory=600 announced=300 removed=300" in line
    c = Mupdate(m, "admin")
    wait_for(lambda: re.findall(r'MAILBOX "(m\d+)"', "\n".join(c.cmd('LIST "backenda!"')[0])) == ours, "the directory has ours")
    c.close()
    m.stop()


@pytest.mark.parametrize("location, is_indexed", [("backenda", False), ("BackendA!", True)])
def test_a_list_takes_turns_only_if_it_has_to_pass_over_other_records(location, is_indexed):
    m = Murder(site=False)
    wait_for(m.mupdate.start().has_started, "it listens")
    activate(m, [f"m{i}" for i in range(7000)], "elsewhere!default")
    activate(m, ["z"], "backenda!default")
    other, lister = Mupdate(m, "admin"), Mupdate(m, "admin")  # the server may look at its latest client first
    with select.epoll() as arrivals:  # which keeps the order in which sockets have become readable
        for c in lister, other:
            arrivals.register(c.s, select.EPOLLIN)
        send_signal(m.mupdate.process.pid, signal.SIGSTOP)
        lister.send(f'l LIST "{location}"\r\nn NOOP\r\n')
        other.send("n NOOP\r\n")
        m.mupdate.process.send_signal(signal.SIGCONT)
        assert arrivals.poll(20)[0][0] == (lister if is_indexed else other).s.fileno()
    assert [lister.record() for _ in range(3)] == ['l MAILBOX "z" "backenda!default" ""', 'l OK "list complete"', 'n OK "Noop done"']
    lister.close()
    other.close()
    assert m.mupdate.stop() == 0


def test_ranges_of_names_grants_and_groups():
    m = Murder(site=False)
    m.mupdate.start()
    c = wait_for(lambda: Mupdate(m, "admin"), "it listens")

    def page(*words):
        lines, done = c.do(*words)
        return [line.split('"')[1] for line in lines], done

    for name, acl in ("a", "bob\tl\t"), ("b", "bob\tl\tgroup:x\tl\t"), ("c", "bob\tr\tgroup:y\tl\t"), ("user.bob", "bob\tl\t"):
        c.ok("ACTIVATE", name, "backenda!default", acl)
    assert page("XRANGE", "", "", "2") == (["a", "b"], 'OK "c"')
    assert page("XRANGE", "b", "d", "9") == (["b", "c"], 'OK "user.bob"')
    assert page("XRANGE", "u" * 900, "", "9") == ([], 'OK ""')
    assert page("XGRANTS", "+bob\t", "+bob\n", "9")[0] == ["a", "b"]
    assert page("XGROUPS", "") == ([], 'OK "\tx\ty"')
    c.ok("DELETE", "b")
    assert page("XGRANTS", "+bob\t", "+bob\n", "9")[0] == ["a"] and page("XGROUPS", "") == ([], 'OK "\ty"')
    assert all(page("XRANGE", "", "", count)[1].startswith("BAD") for count in ("0", "1001", "x"))
    m.mupdate.stop()

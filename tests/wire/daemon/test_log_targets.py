"""Priorities for the journal, and syslog at a socket of the test's own."""
import os
import re
import signal
import socket

import pytest

from fixtures import own_murder as murder  # noqa: F401
from roost import Murder, wait_for


def start_cluster():
    return Murder(site=False)


def listen(path):
    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    s.bind(path)
    s.settimeout(30)
    return s


def line_with(s, text):
    while text not in (line := s.recv(65536).decode()):
        pass
    return line


@pytest.mark.parametrize("target, is_own, prefix", [("auto", True, "<6>"), ("auto", False, ""), ("stderr", True, ""), ("journal", False, "<6>")])
def test_the_journal_is_recognized(murder, monkeypatch, target, is_own, prefix):
    d = murder.mupdate
    open(d.log, "w").close()
    stream = os.stat(d.log if is_own else murder.dir)
    monkeypatch.setenv("JOURNAL_STREAM", f"{stream.st_dev}:{stream.st_ino}")
    d.values["log_target"] = target
    wait_for(d.start().has_started, "it starts")
    assert re.search(rf"(?m)^{prefix}\d\S+Z info directory.role.started", d.text())
    d.stop()
    d.values["loops"] = "many"
    assert d.start().process.wait(30) == 1
    d.stop()
    assert d.tail(1).startswith("<3>roost mupdate: " if is_own else "roost mupdate: ")


def test_syslog_may_come_late_and_restart(murder):
    d, path = murder.mupdate, murder.dir + "/syslog"
    d.values.update(log_target="syslog", log_socket=path, log_facility="local3")
    wait_for(d.start().has_started, "standard error has the line")
    d.values["loops"] = "many"
    d.write()
    for _ in range(2):
        with listen(path) as s:
            d.process.send_signal(signal.SIGHUP)
            assert re.fullmatch(rf"<155>\w{{3}} [ \d]\d [\d:]{{8}} roost\[{d.process.pid}\]: \S+ error .*", line_with(s, "config.file.refused"))
            assert line_with(s, "role.reloaded").startswith("<158>")
        os.unlink(path)


@pytest.mark.slow
def test_a_syslog_that_hangs_holds_nobody_up(murder):
    with listen(murder.dir + "/syslog") as s:
        murder.first.values.update(log_target="syslog", log_socket=s.getsockname())
        c = murder.start().raw().login("fred")
        for _ in range(2200):
            assert c.cmd("SUBSCRIBE " + "x" * 240)[1].startswith("OK")
        c.close()
        assert line_with(s, "log.lines.lost").startswith("<20>")

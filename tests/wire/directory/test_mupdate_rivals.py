"""Two processes that claim to be one member, or one frontend: the mupdate server asks the older one whether it lives."""
import re

import pytest

from mupdate import Directory, Mupdate, serves
from roost import wait_for

HERE = [f"192.0.2.1:{i}" for i in range(1, 5)]
THERE = [f"192.0.2.2:{i}" for i in range(1, 5)]


@pytest.fixture(scope="module")
def server():
    m = Directory().start()
    yield m
    m.stop()


class Process:
    """A daemon as the mupdate server sees it: NAME is backenda's member, or a frontend."""

    def __init__(self, server, name, options, at=HERE):
        is_front = name.startswith("front")
        self.c = Mupdate(server, "frontend") if is_front else Mupdate(server, "backenda", name)
        if options:
            self.words = serves("", name, at[:3], options=options) if is_front else serves("backenda", name, at, options=options)
        else:  # of a daemon that knows no options
            self.words = ["XFRONTEND", name, *at[:3]] if is_front else ["XJOIN", "backenda", name, *at, "0", "", ""]

    def joins(self):
        self.c.ok(*self.words)
        return self

    def claims(self):
        """Says that it is that one, without waiting for the answer."""
        self.c.send("j " + self.words[0] + "".join(f' "{w}"' for w in self.words[1:]) + "\r\n")
        return self

    def answer(self):
        return self.c.until("j")[1]

    def is_asked(self):
        while "XALIVE" not in (line := self.c.record()):
            assert line, "the session has ended"
        return self


@pytest.fixture(params=["backenda1", "front1"])
def name(request):
    return request.param


def test_a_second_process_is_refused_while_the_first_lives(server, name):
    first = Process(server, name, "instance=aa host=mail1 pid=11").joins()
    second = Process(server, name, "unknown=1 instance=bb host=mail2 pid=22", at=THERE).claims()
    first.is_asked().c.ok("NOOP")
    text = second.answer()
    assert re.match(r'NO "\[XTAKEN\] .*' + name + ".*host mail1, process 11.*host mail2, process 22.*member", text), text
    second.c.ok("NOOP")  # it may say more, and is no member
    assert second.c.do("XREIGN", "backenda", "1", name, name)[1].startswith("NO")
    # The first has lost nothing, and comes back under its id without being asked.
    watcher = Mupdate(server, "admin")
    assert any(f'"{name}"' in line and HERE[0] in line and line.endswith('"up"') for line in watcher.ok("XWATCH"))
    Process(server, name, "instance=aa host=mail1 pid=11").joins()
    for c in (second.c, watcher):
        c.close()


def test_who_restarts_before_its_old_connection_ends_only_waits(server, name):
    old = Process(server, name, "instance=cc").joins()
    new = Process(server, name, "instance=dd").claims()
    old.is_asked().c.close()
    assert new.answer().startswith("OK")
    new.c.close()


def test_last_words_of_a_killed_process_are_no_sign_of_life(server, name):
    """They may come after the question, when it is started again at once."""
    old = Process(server, name, "instance=gg").joins()
    new = Process(server, name, "instance=hh").claims()
    old.is_asked().c.send("n NOOP\r\n")
    old.c.close()
    assert new.answer().startswith("OK")
    new.c.close()


def test_an_address_is_one_member_s(server):
    """Of another server; partners may share all but the sync port."""
    first = Process(server, "backenda1", "instance=aa host=mail1 pid=11").joins()
    partner = Process(server, "backenda2", "instance=bb host=mail2 pid=22", at=[HERE[0], HERE[1], THERE[2], HERE[3]]).joins()
    for at, who in ((HERE, first), ([THERE[0], THERE[1], THERE[2], HERE[3]], partner)):
        third = Process(server, "backenda3", "instance=cc host=mail3 pid=33", at=at).claims()
        who.is_asked().c.ok("NOOP")
        text = third.answer()
        assert text.startswith('NO "[XTAKEN]') and f"same address {at[2]}" in text and "addresses of its own" in text, text
        third.c.close()
    for p in (first, partner):
        p.c.close()


def test_a_first_process_that_says_nothing_is_given_up(server):
    """And one of a version that knows no question lives as long as its machine confirms what it is sent. Both take the whole time, so
    they are tried at once."""
    silent, legacy = Process(server, "backenda1", "instance=ee").joins(), Process(server, "front1", None).joins()
    after_silent, after_legacy = (Process(server, "backenda1", "instance=ff", THERE).claims(),
                                  Process(server, "front1", "instance=00", THERE).claims())
    assert after_silent.answer().startswith("OK")
    assert after_legacy.answer().startswith('NO "[XTAKEN]')
    silent.is_asked()
    silent.c.ends()
    legacy.c.ok("NOOP")
    for p in (after_silent, after_legacy, legacy):
        p.c.close()


def test_two_versions_that_tell_no_id_are_one_process_by_its_addresses(server):
    old = Process(server, "backenda1", None).joins()
    Process(server, "backenda1", None).joins().c.close()
    old.c.ends()
    wait_for(lambda: any("backenda1" in x and x.endswith('"down"') for x in Mupdate(server, "admin").ok("XWATCH")), "it is down")

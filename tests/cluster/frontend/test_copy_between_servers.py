"""A COPY or MOVE between servers that fails removes exactly the copies that it has made."""
import base64
import itertools
import os
import re
import socket
import struct
from pathlib import Path

import pytest

import released
from fixtures import with_rules
from imap_commands import append, must, refused, without_progress
from relay import Relay
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Murder, wait_for

SERVERS = "backenda", "backendb"  # the source and the target
NUMBERS = itertools.count()


class Redirecting(Relay):
    """A frontend's connection to the directory, which gives it the ports of relays in place of the backends'."""

    def __init__(self, target, ports):
        super().__init__(target)
        self.ports = ports

    def passed(self, data):
        for real, relayed in self.ports.items():
            data = data.replace(b"127.0.0.1:%d" % real, b"127.0.0.1:%d" % relayed)
        return data


def cluster(target_executable, rules=None):
    m = Murder(users=["fred"], backends={s: [s + "1"] for s in SERVERS}, notes_logins=True, rules=rules)
    m.members["backendb1"].executable = target_executable
    m.start()
    m.relays = {s: Relay(m.members[s + "1"].imap) for s in SERVERS}
    directory = Redirecting(m.mupdate_port, {r.target: r.port for r in m.relays.values()})
    m.add_frontend({"mupdate_port": directory.port})
    m.admin = m.raw(m.frontends[0].imap).login("admin")
    must(m.admin, "CREATE user/fred backenda")
    yield m
    m.stop()
    for relay in directory, *m.relays.values():
        relay.close()


@pytest.fixture(scope="module")
def m(request):
    yield from cluster(ROOST, getattr(request, "param", None))


@pytest.fixture
def with_released_target():
    yield from cluster(released.executable())


def contents(m, box):
    """The subjects, with a mark on those that are flagged as deleted."""
    must(m.admin, f"EXAMINE {box}")
    text = "\n".join(must(m.admin, "UID FETCH 1:* (FLAGS BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
    must(m.admin, "UNSELECT")
    return [subject + "!" * ("\\Deleted" in flags) for flags, subject in re.findall(r"FLAGS \((.*?)\).*?Subject: (\w+)", text, re.S)]


class Filing:
    """Fred has selected a mailbox with SUBJECTS. The target holds one message."""

    def __init__(self, m, rights="lrswite", subjects=("one", "two", "pause", "four")):
        n = next(NUMBERS)
        self.m, self.relay, self.subjects = m, m.relays["backendb"], list(subjects)
        self.folder, self.source, self.target = f"s{n}", f"user/fred/s{n}", f"t{n}"
        self.name = f'"Shared Folders/{self.target}"'
        must(m.admin, f"CREATE {self.target} backendb")
        must(m.admin, f"SETACL {self.target} fred {rights}")
        must(m.admin, f"SETACL {self.target} admin lrswipkxtea")
        append(m.admin, self.target, "before")
        self.c = m.raw(m.frontends[0].imap).login("fred")
        must(self.c, f"CREATE s{n}")
        must(self.c, f"SETACL s{n} admin lra")
        must(self.c, f"APPEND s{n}" + "".join(f" {{{len(s) + 16}+}}\r\nSubject: {s}\r\n\r\nx\r\n" for s in subjects))
        must(self.c, f"SELECT s{n}")

    def begin(self, verb):
        """Returns when two messages are copied and the third is on its way to the target."""
        self.relay.hold(b"Subject: pause")
        self.c.send(f"c {verb} 1:* {self.name}\r\n")
        wait_for(lambda: self.relay.holds, "the third message is sent")
        assert contents(self.m, self.target) == ["before", "one", "two"]

    def finish(self):
        self.relay.hold(None)
        lines, done = self.c.until("c")
        return without_progress(lines), done


def check_that_only_the_copies_are_removed(m, verb, rights):
    f = Filing(m, rights=rights)
    f.begin(verb)
    must(m.admin, f"APPEND {f.target} (\\Deleted) {{21+}}\r\nSubject: other\r\n\r\nx\r\n")
    must(m.admin, f"SETQUOTA {f.target} (MESSAGE 5)")
    lines, done = f.finish()
    assert done.startswith("NO [OVERQUOTA]") and "remain" not in done and lines == [], (lines, done)
    assert contents(m, f.target) == ["before", "other!"]
    assert contents(m, f.source) == f.subjects
    assert must(f.c, "SEARCH ALL") == ["* SEARCH 1 2 3 4"]


@pytest.mark.parametrize("verb", ["COPY", "MOVE"])
@pytest.mark.parametrize("rights", ["lrswite", "li"])
def test_only_the_copies_are_removed(m, verb, rights):
    check_that_only_the_copies_are_removed(m, verb, rights)


@pytest.mark.real_time
@pytest.mark.older_layout
@pytest.mark.parametrize("verb", ["COPY", "MOVE"])
def test_a_released_server_removes_only_the_copies(with_released_target, verb):
    check_that_only_the_copies_are_removed(with_released_target, verb, "lrswite")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_copies_that_a_released_server_cannot_remove_are_reported(with_released_target):
    m = with_released_target
    f = Filing(m, rights="lri")
    must(m.admin, f"SETQUOTA {f.target} (MESSAGE 3)")
    assert refused(f.c, f"MOVE 1:* {f.name}").endswith("some new messages remain in the target")
    assert contents(m, f.target) == ["before", "one", "two"]
    assert contents(m, f.source) == f.subjects


def reset(frontend, client):
    """Returns when FRONTEND has closed its end. A command that reaches its last message before that is completed."""
    row = rf":{frontend.imap:04X} \w+:{client.s.getsockname()[1]:04X} 01(?: +\S+){{5}} +(\d+)"
    inode = wait_for(lambda: re.search(row, Path("/proc/net/tcp").read_text()), "the kernel lists the connection")[1]
    client.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset, not just the end of its input
    client.close()
    wait_for(lambda: f"socket:[{inode}]" not in map(os.readlink, Path(f"/proc/{frontend.process.pid}/fd").iterdir()), "the frontend notices")


@pytest.mark.sanitized
@pytest.mark.parametrize("verb", ["COPY", "MOVE"])
def test_the_client_leaves(m, verb):
    f = Filing(m, rights="li")
    f.begin(verb)
    reset(m.frontends[0], f.c)
    f.relay.hold(None)
    wait_for(lambda: contents(m, f.target) == ["before"], "the copies are removed")
    assert contents(m, f.source) == f.subjects


@pytest.mark.parametrize("is_replaced", [False, True])
def test_the_target_is_renamed(m, is_replaced):
    f = Filing(m, rights="lri")
    f.begin("MOVE")
    must(m.admin, f"RENAME {f.target} {f.target}x")
    if is_replaced:  # by a mailbox whose messages have the UIDs of the copies
        must(m.admin, f"CREATE {f.target} backendb")
        must(m.admin, f"SETACL {f.target} fred lri")
        must(m.admin, f"SETACL {f.target} admin lri")
        for subject in "abc":
            append(m.admin, f.target, subject)
    done = f.finish()[1]
    assert done.startswith("NO") and "remain" not in done, done
    assert contents(m, f.target + "x") == ["before"]
    assert contents(m, f.source) == f.subjects
    if is_replaced:
        assert contents(m, f.target) == list("abc")


def test_an_original_is_expunged(m):
    f = Filing(m)
    f.begin("COPY")
    other = m.raw(m.frontends[0].imap).login("fred")
    for command in f"SELECT {f.folder}", r"STORE 4 +FLAGS (\Deleted)", "EXPUNGE":
        must(other, command)
    assert f.finish()[1].startswith("NO")
    assert contents(m, f.target) == ["before"]


def test_the_source_is_deleted(m):
    f = Filing(m)
    f.begin("MOVE")
    must(m.raw(m.frontends[0].imap).login("fred"), f"DELETE {f.folder}")
    f.relay.hold(None)
    wait_for(lambda: contents(m, f.target) == ["before"], "the copies are removed")


@pytest.mark.parametrize("fits", [True, False])
@pytest.mark.parametrize("event", ["cut", "move"])
def test_the_target_is_interrupted(m, event, fits):
    f = Filing(m)
    must(m.admin, f"SETQUOTA {f.target} (MESSAGE {5 if fits else 4})")
    f.begin("MOVE")
    if event == "cut":
        f.relay.cut()
    else:
        must(m.admin, f"XFER {f.target} backenda")
    done = f.finish()[1]
    assert done.startswith("OK" if fits else "NO [OVERQUOTA]"), done
    assert contents(m, f.target) == ["before", *(f.subjects if fits else [])]
    assert contents(m, f.source) == ([] if fits else f.subjects)


def test_a_replacement_is_removed_if_the_original_must_stay(m):
    f = Filing(m)
    f.relay.hold(b"Subject: pause")
    f.c.send(f"c REPLACE 1 {f.name} {{21+}}\r\nSubject: pause\r\n\r\nx\r\n\r\n")
    wait_for(lambda: f.relay.holds, "the new message is sent")
    must(m.admin, f"SETACL {f.source} fred lr")
    lines, done = f.finish()
    assert done.startswith("NO") and "APPENDUID" not in "".join([*lines, done]), (lines, done)
    assert contents(m, f.target) == ["before"]
    assert contents(m, f.source) == f.subjects


def test_a_move_with_many_gaps(m):
    f = Filing(m, subjects=[f"m{i}" for i in range(1, 81)])
    odd = ",".join(map(str, range(1, 81, 2)))
    must(f.c, r"STORE 2 +FLAGS (\Deleted)")
    lines = without_progress(must(f.c, f"UID MOVE {odd} {f.name}"))
    assert re.fullmatch(rf"\* OK \[COPYUID \d+ {odd} 2:41\] .*", lines[0]), lines
    left = list(f.subjects)
    for line in lines:
        if line.endswith(" EXPUNGE"):
            del left[int(line.split()[1]) - 1]
    assert left == f.subjects[1::2]
    assert contents(m, f.source) == ["m2!", *left[1:]]
    assert contents(m, f.target) == ["before", *f.subjects[::2]]


def test_a_move_that_fails_between_two_removals_loses_nothing(m):
    f = Filing(m, subjects=[f"m{i}" for i in range(1, 41)])
    source = m.relays["backenda"]
    source.hold(b"UID STORE 33,")
    f.c.send(f"c UID MOVE {','.join(map(str, range(1, 41, 2)))} {f.name}\r\n")
    wait_for(lambda: source.holds, "the first originals are removed")
    must(m.admin, f"SETACL {f.source} fred lr")
    source.hold(None)
    assert f.c.until("c")[1].startswith("NO")
    assert contents(m, f.target) == ["before", *f.subjects[:32:2]]
    assert contents(m, f.source) == f.subjects[1:32:2] + f.subjects[32:]


@with_rules(OPEN_BACKENDS, "m")
def test_xretract_is_for_frontends_and_checks_the_mailbox(m):
    f = Filing(m)
    append(m.admin, f.target, "copy")
    status = must(f.c, f"STATUS {f.name} (UIDVALIDITY MAILBOXID)")[0]
    validity, mailbox_id = re.search(r"UIDVALIDITY (\d+)", status)[1], re.search(r"MAILBOXID \((.*?)\)", status)[1]
    port = m.members["backendb1"].imap
    for c, name in (f.c, f.name), (m.admin, f.target), (m.raw(port).login("fred"), f.name), (m.raw(port).login("admin"), f.target):
        assert "XRETRACT" not in must(c, "CAPABILITY")[0]
        assert c.cmd(f'XRETRACT {name} 1:2 "{validity}" "{mailbox_id}"')[1].startswith("BAD")

    proxy = m.raw(port)
    proxy.line()
    must(proxy, "AUTHENTICATE PLAIN " + base64.b64encode(f"fred\0frontend\0{PASSWORD}".encode()).decode())
    for arguments in f'1:* "{validity}" ""', f'$ "{validity}" ""', f'1 "{validity}"', '1 "x" ""':
        assert proxy.cmd(f"XRETRACT {f.name} {arguments}")[1].startswith("BAD"), arguments
    for arguments in f'"{int(validity) + 1}" ""', f'"{int(validity) + 1}" "{mailbox_id}"', f'"{validity}" "other"':
        refused(proxy, f"XRETRACT {f.name} 1:2 {arguments}")
    assert contents(m, f.target) == ["before", "copy"]
    for _ in range(2):
        must(proxy, f'XRETRACT {f.name} 2 "{validity}" "{mailbox_id}"')
        assert contents(m, f.target) == ["before"]

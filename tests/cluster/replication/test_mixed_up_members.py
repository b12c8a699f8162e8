"""Who is who: configurations, disks and machines that were copied or mixed up. Nobody serves under another's name, and when the mistake is
corrected all acknowledged mail is there."""
import json
import os
import shutil
import subprocess

import pytest

import scratch
from roost import ROOST, free_port, kill_together, wait_for
from server import Server

TAKEN = 3


def run_to_end(daemon, timeout=30):
    """Starts DAEMON, which has to end by itself as another's; its last line."""
    daemon.start()
    rc = daemon.process.wait(timeout)
    daemon.process = None
    last = daemon.text().splitlines()[-1]
    assert rc == TAKEN and last.startswith(f"roost {daemon.role}: "), f"{rc}\n{daemon.tail()}"
    return last


def twin(s, of, name, **values):
    """Another machine with OF's configuration, at other addresses and with a disk of its own."""
    d = type(of)(s.dir, of.role, name, {**of.values, "configdirectory": f"{s.dir}/{name}", **values})
    for key in of.values:
        if key.endswith("_listen"):
            d.values[key] = f"127.0.0.1:{free_port()}"
    if of.role == "backend":
        d.values["partition-default"] = f"{s.dir}/{name}/mail"
    os.mkdir(f"{s.dir}/{name}")
    return d


class Mail:
    """Deliveries, and what was acknowledged."""

    def __init__(self, s):
        self.s, self.taken = s, []

    def deliver(self, count=5):
        c = self.s.lmtp()
        for _ in range(count):
            name = f"m{len(self.taken)}@example.org"
            (code, text), = c.deliver("a@example.org", ["fred"], f"Message-ID: <{name}>\r\n\r\nx\r\n".encode())
            assert code == 250, text
            self.taken.append(name)
        c.s.close()

    def check(self):
        c = self.s.imap("fred", mailbox="INBOX")
        data = c.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (MESSAGE-ID)])")[1]
        there = b"".join(x[1] for x in data if isinstance(x, tuple)).decode()
        c.logout()
        assert [name for name in self.taken if f"<{name}>" not in there] == []


def outlives_tests(daemon, owner):
    """DAEMON ends with OWNER, whichever test has started it."""
    start = daemon.start

    def start_for_all():
        before, scratch.owner = scratch.owner, owner
        try:
            return start()
        finally:
            scratch.owner = before
    daemon.start = start_for_all


@pytest.fixture(scope="module")
def server():
    with Server(2) as s:
        for m in s.members.values():
            outlives_tests(m, scratch.owner)
        s.expect_event("driver.join.refused")
        s.begin()
        one, two = s.members.values()
        two.start()
        s.wait_in_sync(2)
        s.mail = Mail(s)
        s.mail.deliver()
        yield s


def test_a_disk_is_opened_by_its_own_member_only(server):
    """A copied `member` line, and two disks that were exchanged."""
    one, two = server.members.values()
    two.stop()
    server.wait_out(two)
    two.values["member"] = one.name
    line = run_to_end(two)
    assert f"member {two.name} of backenda" in line and f"member {one.name} of backenda" in line and "correct" in line, line
    server.mail.deliver()
    two.values["member"] = two.name
    one_disk, two_disk = one.values["partition-default"], two.values["partition-default"]
    one.stop()
    one.values["partition-default"], two.values["partition-default"] = two_disk, one_disk
    for d in (one, two):
        assert "the right disk" in run_to_end(d)
    one.values["partition-default"], two.values["partition-default"] = one_disk, two_disk
    one.start()
    two.start()
    server.wait_in_sync(2)
    server.mail.check()


@pytest.mark.parametrize("first", ["master", "replica"])
@pytest.mark.smoke
def test_a_copied_configuration_serves_nobody_while_the_first_lives(server, first):
    """A second machine, with an empty disk, and one with a copy of the first one's."""
    master = server.master()
    original = master if first == "master" else next(m for m in server.members.values() if m is not master)
    for name, has_copy in ((f"empty-{first}", False), (f"clone-{first}", True)):
        other = twin(server, original, name)
        if has_copy:
            shutil.copytree(original.values["partition-default"], other.values["partition-default"])
        line = run_to_end(other)
        assert f"member {original.name} of backenda runs already (host " in line and "stop the other" in line, line
        server.mail.deliver()
    assert server.master() is master and len(server.in_sync()) == 2


def test_a_new_machine_that_was_started_under_a_wrong_name(server):
    """Its empty disk is nobody's yet: when the `member` line is corrected it joins."""
    one, two = server.members.values()
    two.stop()
    server.wait_out(two)
    own = two.values["partition-default"]
    two.values.update({"member": one.name, "partition-default": own + "-new"})
    assert f"member {one.name} of backenda runs already" in run_to_end(two)
    two.values["member"] = two.name
    two.start()
    server.wait_in_sync(2)
    two.stop()
    server.wait_out(two)
    two.values["member"] = one.name
    assert "correct" in run_to_end(two), "the disk is a member's from then on"
    two.values["member"] = two.name
    two.start()
    server.wait_in_sync(2)
    server.mail.check()


def test_a_second_machine_that_ran_while_the_first_was_down(server):
    """Its mail is no worse than any member's. But the first one's disk is an old one afterwards, and has to catch up before it counts."""
    original = next(m for m in server.members.values() if m is not server.master())
    original.kill()
    server.wait_out(original)
    other = twin(server, original, "meanwhile")
    other.start()
    server.wait_in_sync(2)
    server.mail.deliver()
    assert "runs already" in run_to_end(original)
    other.stop()
    original.start()
    server.wait_in_sync(2)
    server.mail.check()


@pytest.mark.smoke
def test_an_old_copy_of_a_partition_does_not_take_over(server):
    """A snapshot of one machine is put back while all are down, and it starts first. Its partner has more, and comes some seconds later."""
    one, two = server.members.values()
    mail = one.values["partition-default"]
    one.stop()
    shutil.copytree(mail, mail + ".snapshot")
    one.start()
    server.wait_in_sync(2)
    server.mail.deliver()
    kill_together(one, two)
    shutil.rmtree(mail)
    os.rename(mail + ".snapshot", mail)
    one.start()
    wait_for(lambda: "driver.join.waits" in one.text(), "it waits for the other")
    assert "takes over with its old data" in one.text() and "replace --yes" not in one.text().rpartition("driver.join.waits")[2]
    two.start()
    wait_for(lambda: server.status(one).get("ready"), "it follows")
    server.wait_in_sync(2)
    server.mail.check()


def test_the_only_member_with_the_mail_is_told_by_its_disk(server):
    """The other one is down, so that an old copy, or an empty disk, would lose mail."""
    one, two = server.members.values()
    two.kill()
    server.wait_out(two)
    mail = one.values["partition-default"]
    one.stop()
    shutil.copytree(mail, mail + ".old")
    one.start()
    wait_for(lambda: server.master() is one, "it serves alone")
    server.mail.deliver()
    one.stop()
    for disk in (".old", ".empty"):
        one.values["partition-default"] = mail + disk
        assert "only member backenda1 of backenda has all that was acknowledged" in run_to_end(one)
    one.values["partition-default"] = mail
    one.start()
    wait_for(lambda: server.master() is one, "it serves")
    server.mail.check()
    two.start()
    server.wait_in_sync(2)


def replace(member, *more):
    r = subprocess.run([ROOST, "replace", "-C", member.config, *more], capture_output=True, text=True, timeout=60)
    return r.returncode, r.stdout + r.stderr


def test_a_server_without_disk_or_backup_begins_again():
    with Server(1) as s:
        s.expect_event("driver.join.refused")
        one = s.begin().first
        one.stop()
        shutil.rmtree(one.values["partition-default"])
        os.mkdir(one.values["partition-default"])
        assert "roost replace" in run_to_end(one)
        status, text = replace(one)
        assert status == 1 and "nothing was changed" in text and "--yes backenda starts again without any mail" in text, text
        assert replace(one, "--yes")[0] == 0
        one.start()
        wait_for(lambda: s.master() is one, "it serves")
        wait_for(lambda: s.imap("admin").create("user/fred")[0] == "OK", "fred begins again, too")
        mail = Mail(s)
        mail.deliver()
        one.kill()
        one.start()
        wait_for(lambda: s.master() is one, "it serves again")
        mail.check()


def test_a_member_is_renamed():
    """As the manual says it: somebody serves all the time, and status shows one master, not also the old name at the same address."""
    with Server(2) as s:
        s.begin()
        one, two = s.members.values()
        two.start()
        s.wait_in_sync(2)
        mail = Mail(s)
        mail.deliver()
        address = two.values["sync_peers"].split(f"{two.name}=")[1].split()[0]
        for m in (two, one):
            m.stop()
            m.values["sync_peers"] += f" other={address}"
            m.start()
            s.wait_in_sync(2)
        two.stop()
        two.values["member"] = "other"
        two.write()
        assert replace(two)[0] == 0
        two.start()
        wait_for(lambda: s.in_sync() == {one.name, "other"}, "it is in sync by its new name")
        if s.master() is one:
            one.stop()
            wait_for(lambda: s.master() is two, "it is master")
        shown = json.loads(subprocess.run([ROOST, "status", "--json", "-C", two.config], capture_output=True, check=True, timeout=60).stdout)
        roles = {m["name"]: m["role"] for m in shown["servers"][0]["members"]}
        assert roles["other"] == "master" and roles[two.name] == "unknown", roles
        mail.deliver()
        mail.check()


def uidvalidity(s):
    c = s.imap("fred", mailbox="INBOX")
    value = c.response("UIDVALIDITY")[1][0]
    c.logout()
    return value


@pytest.mark.parametrize("count", [1, 2])
def test_a_server_of_which_only_old_copies_are_left(count):
    """What was acknowledged since is gone, and its UIDs are given again: so the mailboxes have another UIDVALIDITY."""
    with Server(count) as s:
        s.expect_event("driver.join.refused")
        s.begin()
        members = list(s.members.values())
        for m in members[1:]:
            m.start()
        s.wait_in_sync(count)
        mail = Mail(s)
        mail.deliver()
        before = uidvalidity(s)
        kept, disks = list(mail.taken), [m.values["partition-default"] for m in members]
        kill_together(*members)
        for disk in disks:
            shutil.copytree(disk, disk + ".old")
        for m in members:
            m.start()
        s.wait_in_sync(count)
        mail.deliver()
        kill_together(*members)
        for disk in disks:
            shutil.rmtree(disk)
            os.rename(disk + ".old", disk)
        if count == 1:
            run_to_end(members[0])
            assert replace(members[0], "--yes")[0] == 0
        for m in members:
            m.start()
        s.wait_in_sync(count)
        assert uidvalidity(s) != before
        mail.taken = kept
        mail.deliver()
        mail.check()


def test_replacing_on_purpose(server):
    """The identity is damaged, so the member does not know whose partition it is. `roost replace` says whose, but of no member that runs, and
    not that which has the only copy without being told twice."""
    one = server.master()
    two = next(m for m in server.members.values() if m is not one)
    assert replace(two)[0] == 1 and "stop it first" in replace(two)[1]
    two.stop()
    server.wait_out(two)
    path = two.values["partition-default"] + "/identity"
    with open(path, "r+b") as f:
        f.seek(40)
        f.write(b"?")
    two.start()
    assert two.process.wait(30) == 1 and path + ": damaged" in two.text().splitlines()[-1], two.tail()
    two.process = None
    status, text = replace(two)
    assert status == 0 and f"member {two.name} of backenda from now on" in text, text
    one.stop()
    status, text = replace(one)
    assert status == 1 and "nothing was changed" in text and "--yes" in text, text
    one.start()
    two.start()
    server.wait_in_sync(2)
    server.mail.check()


def test_who_is_killed_and_started_at_once_only_waits(server):
    for m in server.members.values():
        for _ in range(3):
            m.kill()
            m.start()
            wait_for(lambda: server.status(m).get("ready"), f"{m.name} is ready", 10)
    server.wait_in_sync(2)


def test_a_copied_frontend_ends_and_the_first_stays_up(server):
    other = twin(server, server.front, "front2")
    line = run_to_end(other)
    assert "frontend front1 runs already" in line, line
    server.mail.deliver()
    assert any(line.split()[:2] == ["front1", "up"] for line in server.roost("status", server.first).stdout.splitlines())
    assert other.login.stop() == 0


def test_in_the_end_all_have_all(server):
    server.wait_in_sync(2)
    server.mail.check()
    server.dumps_equal()

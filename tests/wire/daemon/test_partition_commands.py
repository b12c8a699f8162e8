"""A backend with three partitions is one server to its clients."""
import re
import subprocess

import pytest

from imap_commands import without_progress
from local import Lmtp
from operation import Proxy, literal, session_id
from partitions import BATCH, SMALL_BATCHES, fill, hear, locations, mail, numbers, said, status
from roost import FORMAT_LEVEL, ROOST, Daemon, Murder, metrics_of, reload, wait_for

USERS = [f"u{i}" for i in range(60)]
PARTITIONS = "default", "two", "three"


def start_cluster():
    m = Murder(users=USERS, partitions=PARTITIONS[1:], limits={**SMALL_BATCHES, "imap_max_keywords": 64, "placement-three": "user.t[a-m]* archive*"}).start()
    wait_for(lambda: len(re.findall(rf"driver.level.raised.*level={FORMAT_LEVEL}", m.first.text())) == 3, "the format level is in force")
    m.add_frontend()
    m.unused = iter(USERS)
    return m


def use_port(m, port):
    """This test's users and its administrator connect to PORT."""
    m.port, m.admin = port, m.raw(port).login("admin")
    return m


def log_in_new_user(site, home="two", far="three"):
    """Log in as a new user, whose folder Far is on another partition."""
    name = next(site.unused)
    said(site.admin, f"CREATE user/{name} {home}")
    said(site.admin, f"CREATE user/{name}/Far {far}")
    assert locations(site, f"user.{name}") == {f"backenda!{home}", f"backenda!{far}"}
    c = site.raw(site.port).login(name)
    c.name = name
    return c


def placed(site, box, where=""):
    said(site.admin, f"CREATE {box} {where}".strip())
    return locations(site, box.replace("/", ".")).pop().split("!")[1]


@pytest.fixture(name="site", params=["backend", "frontend"])
def either_role(m, request):
    return use_port(m, (m.first if request.param == "backend" else m.frontends[0]).imap)


@pytest.fixture(name="direct")
def backend_only(m):
    return use_port(m, m.first.imap)


def test_configuration_places_new_trees(m, direct):
    assert [placed(direct, box) for box in ("user/ted", "user/tom", "archive/2026")] == ["three", "default", "three"]
    reload(m.first, defaultpartition="two three", **{"placement-three": None, "placement-default": "user.ti*"})
    assert {placed(direct, f"user/spread{i}") for i in range(12)} == {"two", "three"}
    assert [placed(direct, box) for box in ("user/tim", "user/tom/New", "archive/2027")] == ["default", "default", "three"]


@pytest.mark.parametrize("values, complaint", [
    ({"defaultpartition": "two four"}, "no partition-four is given"),
    ({"placement-four": "user.*"}, "no partition-four is given"),
    ({"partition-four": "{}/two"}, "same directory"),
    ({"partition-a!b": "{}/four"}, "a!b"),
    ({f"partition-p{i}": f"{{}}/p{i}" for i in range(30)}, "more than 32")])
def test_bad_configuration_is_refused(m, values, complaint):
    d = Daemon(m.dir, "backend", "bad", {**m.first.values, **{k: v.format(m.dir + "/backenda1") for k, v in values.items()}})
    d.write()
    r = subprocess.run([ROOST, "backend", "-C", d.config], capture_output=True, text=True, timeout=30, check=False)
    assert r.returncode != 0 and complaint in r.stderr, r.stderr


def test_administrators_choose_a_partition(m, site):
    c = log_in_new_user(site)
    assert [placed(site, f"user/{c.name}/{box}", where) for box, where in (("A", "backenda!default"), ("B", "backenda"), ("Far/C", ""))] == list(PARTITIONS)
    for where in "four", "backenda!four":
        assert site.admin.cmd(f"CREATE user/{c.name}/D {where}")[1].startswith("NO")
    for line in "CREATE D three", "RENAME B B three":
        assert c.cmd(line)[1].startswith("NO [NOPERM]")
    assert site.admin.cmd(f"CREATE user/{c.name}/Far two")[1].startswith("NO [ALREADYEXISTS]")
    assert c.cmd("RENAME B Far")[1].startswith("NO [ALREADYEXISTS]")
    said(c, "RENAME Far Near")
    said(c, "SETACL Near u0 lr")
    assert locations(m, f"user.{c.name}.Near") == {"backenda!three"}


def test_name_is_made_on_one_partition_only(m):
    rivals = {p: m.raw().login("admin") for p in PARTITIONS}
    for i in range(20):
        for partition, c in rivals.items():
            c.send(f"c CREATE race{i} {partition}\r\n")
        winners = {f"backenda!{p}" for p, c in rivals.items() if c.until("c")[1].startswith("OK")}
        assert len(winners) == 1 and locations(m, f"race{i}") == winners


def test_list_is_merged_and_ids_differ(site):
    c = log_in_new_user(site)
    for i, box in enumerate("fbdaec"):
        placed(site, f"user/{c.name}/x{box}", PARTITIONS[i % 3])
    text = said(c, 'LIST "" x* RETURN (STATUS (MAILBOXID UIDVALIDITY))')
    assert re.findall(r'"/" x(\w)', text) == list("abcdef")
    assert len(set(re.findall(r"MAILBOXID \(([\w-]+)\)", text))) == len(set(re.findall(r"UIDVALIDITY (\d+)", text))) == 6
    before = status(c, "xc", "UIDVALIDITY")
    said(c, "DELETE xc")
    said(c, "RENAME INBOX xc")
    assert status(c, "xc", "UIDVALIDITY") > before


def test_idle_and_notify_hear_of_each_partition(m, site):
    c = log_in_new_user(site)
    other = m.raw(site.port).login(c.name)
    said(c, "SELECT Far")
    c.send("i IDLE\r\n")
    hear(c, "+ ")
    fill(other, "Far", 1)
    hear(c, "* 1 EXISTS")
    c.send("DONE\r\n")
    c.until("i")
    said(c, "NOTIFY SET (personal (MessageNew MessageExpunge MailboxName SubscriptionChange))")
    for line, news in (f"APPEND INBOX {literal(mail(0))}", "* STATUS INBOX"), ("CREATE Far/New", "Far/New"), ("SUBSCRIBE Far", "\\Subscribed"):
        said(other, line)
        hear(c, news)


def test_search_asks_the_index_of_the_mailbox(m, direct):
    def asked():
        return sum(map(int, re.findall(r"^roost_search_answered_total\S* (\d+)$", metrics_of(m.first), re.M)))

    def finds_by_index(expected):
        before = asked()
        assert without_progress(c.cmd("SEARCH TEXT mail-77-end")[0]) == [f"* SEARCH {expected}"]
        return asked() > before
    c = log_in_new_user(direct)
    for box, first in ("INBOX", 1), ("Far", 51):
        said(c, f"APPEND {box} " + " ".join(literal(mail(first + i)) for i in range(250)))
        said(c, f"SELECT {box}")
        wait_for(lambda first=first: finds_by_index(78 - first), "the index is used")


def test_user_has_his_own_state_in_a_mailbox_of_another_partition(site):
    owner, reader = log_in_new_user(site), log_in_new_user(site, "three", "default")
    box = f'"Other Users/{owner.name}"'
    fill(owner, "INBOX", 3)
    said(owner, f"SETACL INBOX {reader.name} lrs")
    for line in f"SUBSCRIBE {box}", 'SETMETADATA "" (/private/comment "mine")', f"SELECT {box}", r"STORE 2 +FLAGS (\Seen)", "COPY 1:3 INBOX":
        said(reader, line)
    assert [status(reader, box, "UNSEEN"), status(reader, "INBOX", "UNSEEN"), status(owner, "INBOX", "UNSEEN")] == [2, 2, 3]
    for line, text in ('LSUB "" *', box), ('GETMETADATA "" /private/comment', "mine"):
        assert text in said(reader, line) and text not in said(owner, line)


def test_one_delivery_reaches_several_partitions(m, site):
    users = [log_in_new_user(site, home, home) for home in ("three", "two", "default", "three")]
    mta = Lmtp(f"127.0.0.1:{(m.first if site.port == m.first.imap else m.frontends[0]).lmtp}")
    for line in "MAIL FROM:<>", *(f"RCPT TO:<{c.name}>" for c in users):
        mta.say(line)
        mta.expect(2)
    fill(users[1], "INBOX", 2)  # behind RCPT, so that the writer refuses
    said(site.admin, f"SETQUOTA user/{users[1].name} (MESSAGE 1)")
    mta.say("DATA")
    mta.expect(3)
    mta.say(mail(7) + ".")
    assert [mta.reply()[0] for _ in users] == [250, 452, 250, 250]
    assert [numbers(c, "INBOX") for c in users] == [[7], [0, 1], [7], [7]]
    assert "MESSAGE 2 1" in said(users[1], "GETQUOTAROOT INBOX")


def described(c, uid):
    text = said(c, f"UID FETCH {uid} (FLAGS INTERNALDATE EMAILID BODYSTRUCTURE ANNOTATION (/* (value.priv value.shared)) BODY.PEEK[])")
    return re.sub(r"\* \d+ FETCH|UID \d+| ?\\Recent", "", text)


@pytest.mark.parametrize("verb", ["COPY", "MOVE"])
def test_copy_is_like_its_original(site, verb):
    c = log_in_new_user(site)
    said(c, f"APPEND Far (other) {literal(mail(9))}")
    fill(c, "INBOX", 2)
    said(c, rf'APPEND INBOX (\Seen \Flagged one two) "01-Feb-2003 04:05:06 +0000" {literal(mail(2))}')
    said(c, "SELECT INBOX")
    said(c, 'STORE 3 ANNOTATION (/comment (value.priv "mine" value.shared "ours"))')
    before = described(c, 3)
    assert f"[COPYUID {status(c, 'Far', 'UIDVALIDITY')} 1,3 2:3]" in said(c, f"{verb} 1,3 Far")
    assert numbers(c, "INBOX") == ([1] if verb == "MOVE" else [0, 1, 2])
    assert numbers(c, "Far") == [9, 0, 2] and described(c, 3) == before


def test_rights_and_quota_of_the_target_count(site):
    c, other = log_in_new_user(site), log_in_new_user(site)
    box = f'"Other Users/{other.name}/Far"'
    fill(c, "INBOX", 3)
    said(c, "SELECT INBOX")
    said(c, r"STORE 1 FLAGS (\Flagged \Deleted word)")
    said(c, 'STORE 1 ANNOTATION (/comment (value.shared "ours"))')
    commands = f"COPY 1:2 {box}", f"MOVE 1:2 {box}", f"REPLACE 2 {box} {literal(mail(8))}"
    said(other, f"SETACL Far {c.name} lr")
    assert all(c.cmd(line)[1].startswith("NO [NOPERM]") for line in commands)
    said(other, f"SETACL Far {c.name} lri")
    said(c, f"COPY 1 {box}")
    assert re.search(r"APPENDUID \d+ 2\].*\n\* 3 EXPUNGE", said(c, f"REPLACE 3 {box} {literal(mail(7))}"))
    said(site.admin, f"SETQUOTA user/{other.name}/Far (MESSAGE 2)")
    assert all(c.cmd(line)[1].startswith("NO [OVERQUOTA]") for line in commands)
    assert numbers(c, "INBOX") == [0, 1] and numbers(other, "Far") == [0, 7]
    assert not re.search("Flagged|Deleted|word|ours", described(other, 1))


def test_more_messages_than_a_batch_holds(direct):
    c = log_in_new_user(direct)
    fill(c, "INBOX", 1)
    said(c, "SELECT INBOX")
    for _ in range(12):
        said(c, "COPY 1:* INBOX")
    assert " 1:4096 1:4096]" in said(c, "MOVE 1:* Far")
    assert (status(c, "INBOX"), status(c, "Far")) == (0, 4096)


@pytest.mark.parametrize("verb", ["COPY", "MOVE"])
def test_refused_batch_leaves_nothing_twice(direct, verb):
    c, session, left, arrived = log_in_new_user(direct), session_id(), [0, 1, 2], [9]
    said(c, f"APPEND Far ({' '.join(f'k{i}' for i in range(64))}) {literal(mail(9))}")
    fill(c, "INBOX", 2, BATCH)
    said(c, f"APPEND INBOX (toomany) {literal(mail(2))}")
    assert Proxy(direct.port, c.name, "INBOX").once(session, 1, f"UID {verb} 1:3 Far")[1].startswith("NO [LIMIT]")
    assert (numbers(c, "Far"), numbers(c, "INBOX")) == (arrived, left)
    said(c, "STORE 3 FLAGS ()")  # the last batch would fit, but the first two are gone
    assert Proxy(direct.port, c.name, "INBOX").once(session, 1, f"UID {verb} 1:3 Far")[1].startswith("NO")
    assert (numbers(c, "Far"), numbers(c, "INBOX")) == (arrived, left)


@pytest.mark.smoke
@pytest.mark.parametrize("command, counts", [
    ("COPY 1:* Far", (7, 5)), ("MOVE 1:* Far", (2, 5)), ("COPY 1:* INBOX", (12, 0)), (f"REPLACE 1 Far {literal(mail(9))}", (6, 1))],
    ids=["copy", "move", "copy within", "replace"])
def test_command_that_is_sent_again_is_done_once(direct, command, counts):
    c, session, codes = log_in_new_user(direct), session_id(), []
    fill(c, "INBOX", 5, BATCH)
    for _ in range(2):
        codes += re.findall(r"\[(?:COPY|APPEND)UID .*?\]", str(Proxy(direct.port, c.name, "INBOX").once(session, 1, "UID " + command)))
        fill(c, "INBOX", 1)
    assert codes[0] == codes[1] and (status(c, "INBOX"), status(c, "Far")) == counts

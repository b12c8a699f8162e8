"""The out-of-office reply and forwarding of `roost user vacation` and `roost user forward`, beside Sieve scripts."""
import email
import email.policy
import pathlib
import tempfile
import time
import uuid

import pytest

from addresses import AliasSite
from local import Lmtp
from managesieve import install
from mta import Program
from roost import reload, status, wait_for
from tools import roost
from watched import problems

REQUIRE = 'require ["fileinto", "copy", "mailbox", "imap4flags", "reject", "vacation", "special-use"];'
BEFORE = 'if exists "X-Quarantine" { fileinto :create "Quarantine"; }'
AFTER = 'if exists "X-Late-Spam" { fileinto :create "Spam"; } elsif exists "X-Late-Discard" { discard; }'
USERS = ["ann", "bob", "cy", "dan", "eve", "fay", "gus", "hal", "ida", "jo", "kim", "lee", "max", "ned", "oz", "pia", "quin", "rex", "sam"]
ELSEWHERE = "me@elsewhere.example"


@pytest.fixture(scope="module", name="m")
def site():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "before").write_text(REQUIRE + BEFORE)
        (folder / "after").write_text(REQUIRE + AFTER)
        mta = Program(folder / "mta")
        m = AliasSite(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1", "backendb2"]}, sieve=True, limits={"sendmail": mta.path})
        m.first.values.update(sieve_before=folder / "before", sieve_after=folder / "after")
        m.mta = mta
        yield m.open({user: "backenda" for user in USERS})
        m.stop()


def serving(m):
    return [d for d in m.members.values() if d.process is not None]


def change(m, *words):
    """Run `roost user WORDS`. Records arrive in order, so one more shows that all members have the change."""
    result = m.roost("user", *words, "--json").json()
    m.registry.put(f"probe/{uuid.uuid4().hex}", {})
    count = m.registry.count()
    wait_for(lambda: all(status(d)["registry"]["records"] >= count for d in serving(m)), "the members have the change")
    return result


def send(m, user, sender, header="", code=250):
    """The subject is SENDER too."""
    c = Lmtp(f"127.0.0.1:{m.front.lmtp}")
    text = f"Message-ID: <{uuid.uuid4().hex}@test>\r\nTo: {user}@example.org\r\nSubject: {sender}\r\n{header}\r\ntext\r\n"
    assert c.deliver(f"{sender}@example.net", [f"{user}@example.org"], text.encode())[0][0] == code
    c.close()


def take_mail(m, count):
    """All mail that was sent since the last call, which is at least COUNT messages."""
    wait_for(lambda: len(m.mta.mails()) >= count and not any(status(d).get("outbox_jobs") for d in serving(m)), f"{count} messages are sent")
    mails = [(mail, email.message_from_bytes(mail.text, policy=email.policy.default)) for mail in m.mta.mails()]
    for path in m.mta.dir.glob("*.call"):
        path.unlink()
    return mails


def assert_sent(m, answered, forwarded):
    mails = take_mail(m, len(answered) + len(forwarded))
    assert sorted(mail.recipients[0].split("@")[0] for mail, _ in mails if mail.sender == "<>") == sorted(answered)
    assert sorted((parsed["Subject"], *mail.recipients) for mail, parsed in mails if mail.sender != "<>") == sorted((s, ELSEWHERE) for s in forwarded)
    return [parsed for mail, parsed in mails if mail.sender == "<>"]


def stored(m, user, folder="", criteria="ALL"):
    with m.imap("admin", member=m.front, mailbox=f"user/{user}/{folder}".rstrip("/")) as c:
        return [c.fetch(n, "BODY.PEEK[HEADER.FIELDS (Subject)]")[1][0][1].split()[1].decode() for n in c.search(None, criteria)[1][0].split()]


def turn_on(m, user, *options):
    change(m, "vacation", user, "--on", "--text", "Away")
    change(m, "forward", user, ELSEWHERE, *options)


def test_the_users_text_stays_text(m):
    subject, text = 'Grüße "; discard; # ${hex:0a} \\', 'one\\"; redirect "x@example.net";\n.\n${1} ${unicode:41} ü\ntext:\n\\'
    shown = change(m, "vacation", "ann", "--on", "--subject", subject, "--text", text)
    assert (shown["subject"], shown["text"], shown["active"], shown["problem"]) == (subject, text, True, None)
    for sender in "one", "one", "noreply", "two":
        send(m, "ann", sender)
    for reply in assert_sent(m, ["one", "two"], []):
        assert (reply["Subject"], reply["From"], reply.get_content().splitlines()) == (subject, "ann@example.org", text.splitlines())
    assert stored(m, "ann") == ["one", "one", "noreply", "two"]
    assert change(m, "vacation", "ann", "--off")["text"] == text


@pytest.mark.parametrize("words, error", [
    (["vacation", "bob", "--on"], "needs a text"),
    (["vacation", "bob", "--subject", "a\r\nBcc: x@example.net"], "one line"),
    (["vacation", "bob", "--text", "\x1b[2J"], "control characters"),
    (["vacation", "bob", "--text", "x" * 8193], "longer than 8192"),
    (["vacation", "bob", "--on", "--text", "x", "--end", "2001-01-01"], "in the past"),
    (["vacation", "bob", "--on", "--text", "x", "--start", "2099-01-02", "--end", "2099-01-01"], "later than the start"),
    (["vacation", "nobody"], "nobody")])
def test_bad_settings_are_refused(m, words, error):
    assert error in m.roost("user", *words, status=1)


def test_bad_addresses_are_refused(m):
    for addresses in ["me"], ['a@example.net"; discard; #'], ["a@example.net", "A@example.net"], [f"{n}@example.net" for n in range(11)]:
        assert "address" in m.roost("user", "forward", "bob", *addresses, status=2)


def test_replies_are_sent_only_between_the_start_and_the_end(m):
    shown = change(m, "vacation", "bob", "--on", "--text", "Away", "--start", "2099-05-01", "--end", "2099-05-01")
    assert (shown["start"], shown["end"], shown["active"]) == ("2099-05-01T00:00:00Z", "2099-05-02T00:00:00Z", False)
    send(m, "bob", "early")
    m.registry.put("rules/" + m.registry.account("bob")["id"], {"vacation": True, "text": "Away", "end": int(time.time()) - 1})
    assert not change(m, "vacation", "bob")["active"]
    send(m, "bob", "late")
    change(m, "vacation", "bob", "--start", "2001-01-01", "--end", "2099-01-01")
    send(m, "bob", "due")
    assert assert_sent(m, ["due"], [])[0]["Subject"] == "Auto: due"


def test_only_wanted_mail_is_answered_and_forwarded(m):
    turn_on(m, "cy", "--no-copy")
    actions = {"work": 'fileinto :create "Work";', "junk": 'fileinto :specialuse "\\\\Junk" :create "Unwanted";', "trash": 'fileinto :create "Trash";',
               "flagged": 'addflag "$Junk";', "discarded": "discard;", "rejected": 'reject "no";'}
    install(m.front.sieve, "cy", REQUIRE + "".join(f'if header :is "subject" "{s}" {{ {action} }}' for s, action in actions.items()))
    for header in "X-Quarantine", "X-Late-Spam", "X-Late-Discard":
        send(m, "cy", header, f"{header}: yes\r\n")
    for sender in [*actions, "plain"]:
        send(m, "cy", sender, code=550 if sender == "rejected" else 250)
    assert_sent(m, ["work", "plain"], ["work", "plain"])
    assert [stored(m, "cy", folder) for folder in ("", "Work", "Unwanted")] == [["flagged"], ["work"], ["junk"]]


def test_the_vacation_of_the_users_script_is_the_only_reply(m):
    turn_on(m, "dan")
    install(m.front.sieve, "dan", REQUIRE + f'vacation "From the script"; redirect :copy "{ELSEWHERE}";')
    for _ in range(2):
        send(m, "dan", "one")
    assert assert_sent(m, ["one"], ["one", "one"])[0].get_content().strip() == "From the script"
    install(m.front.sieve, "dan", "keep;")
    send(m, "dan", "two")
    assert assert_sent(m, ["two"], ["two"])[0].get_content().strip() == "Away"
    assert stored(m, "dan") == ["one", "one", "two"]


def test_a_loop_or_a_failing_script_loses_no_mail(m):
    change(m, "forward", "eve", ELSEWHERE, "--no-copy")
    send(m, "eve", "loop", "X-Roost-Redirected-By: eve@example.org\r\n")
    install(m.front.sieve, "eve", REQUIRE + 'if header :is "subject" "fails" { fileinto "Missing"; }')
    send(m, "eve", "fails")
    change(m, "forward", "eve", "eve@example.org", ELSEWHERE, "--no-copy")
    send(m, "eve", "self")
    assert_sent(m, [], ["fails", "self"])
    assert (stored(m, "eve"), stored(m, "eve", criteria="KEYWORD $SieveFailed")) == (["loop", "fails", "self"], ["fails"])


@pytest.mark.parametrize("suppression", ["no", "yes"])
@pytest.mark.parametrize("users", [["kim"], ["kim", "lee"]], ids="+".join)
def test_mail_that_two_users_forward_to_each_other_is_kept(m, suppression, users):
    change(m, "forward", "kim", "lee@example.org", "--no-copy")
    change(m, "forward", "lee", "kim@example.org", "--no-copy")
    reload(m.first, duplicatesuppression=suppression)
    subject = uuid.uuid4().hex
    text = f"Message-ID: <{subject}@test>\r\nSubject: {subject}\r\n\r\ntext\r\n".encode()
    m.send(*(f"{user}@example.org" for user in users), message=text)
    for _ in range(2):
        for mail, _ in take_mail(m, len(users)):
            m.send(*mail.recipients, message=mail.text)
    reload(m.first, duplicatesuppression=None)
    assert [user for user in ("kim", "lee") for found in stored(m, user) if found == subject] == users
    assert_sent(m, [], [])


def test_mail_that_the_mta_defers_or_refuses_is_not_lost(m):
    change(m, "forward", "max", ELSEWHERE, "--no-copy")
    m.mta.set_down(True)
    attempts = len(m.mta.attempts())
    send(m, "max", "deferred")
    wait_for(lambda: len(m.mta.attempts()) > attempts, "the MTA has deferred the message")
    m.mta.set_down(False)
    assert_sent(m, [], ["deferred"])
    change(m, "forward", "max", "never@elsewhere.example", "--no-copy")
    send(m, "max", "refused")
    wait_for(lambda: stored(m, "max", criteria="KEYWORD $SieveFailed") == stored(m, "max") == ["refused"], "the INBOX has the message")
    assert "1 message for max" in wait_for(lambda: problems(m.front)["forward_lost", "max/backenda1"], "the status names the user")


def test_an_expired_forward_is_a_problem_and_a_suspended_one_is_not(m):
    for user in "pia", "quin":
        change(m, "forward", user, ELSEWHERE, "--no-copy")
    m.mta.set_down(True)
    for user in "pia", "quin":
        send(m, user, "waits")
    change(m, "disable", "pia")
    wait_for(lambda: status(m.first)["outbox_jobs"] == 1, "the forward of the disabled user is withheld")
    reload(m.first, outbox_expire_s=1)
    assert "expired" in wait_for(lambda: problems(m.front)["forward_lost", "quin/backenda1"], "the status names the user", 60)
    assert ("forward_lost", "pia/backenda1") not in problems(m.front)
    reload(m.first, outbox_expire_s=None)
    m.mta.set_down(False)
    assert_sent(m, [], [])


@pytest.mark.parametrize("limit", [{"sieve_max_redirects": 2}, {"sieve_max_actions": 3}], ids=["redirects", "actions"])
def test_a_lower_limit_names_the_users_whose_forwarding_it_stops(m, limit):
    def stopped():
        return problems(m.front).get(("forwarding_stopped", "backenda"), "")

    addresses = [f"{name}@elsewhere.example" for name in "abc"]
    change(m, "forward", "rex", *addresses)
    change(m, "forward", "sam", *addresses[:2])
    reload(m.first, **limit)
    assert wait_for(stopped, "the status has the problem").endswith("is 2: rex")
    assert "is forwarded" not in m.roost("user", "forward", "rex") and "is forwarded" in m.roost("user", "forward", "sam")
    assert "forwarding is stopped" in m.roost("user", "show", "rex") and "is stopped" not in m.roost("user", "show", "sam")
    reload(m.first, user_forwarding="no")
    wait_for(lambda: not stopped(), "a site that forbids forwarding has no problem")
    reload(m.first, user_forwarding=None)
    wait_for(stopped, "the problem is back")
    change(m, "forward", "rex", *addresses[:2])
    wait_for(lambda: not stopped(), "the problem has ended")
    reload(m.first, **dict.fromkeys(limit))


def test_a_stale_claim_of_the_name_forwards_nothing(m):
    change(m, "forward", "ned", ELSEWHERE, "--no-copy")
    claim = m.registry.get("name/oz")
    m.registry.put("name/oz", m.registry.get("name/ned"))
    change(m, "forward", "ned")
    send(m, "oz", "private")
    m.registry.put("name/oz", claim)
    assert stored(m, "oz") == ["private"]
    assert_sent(m, [], [])


def test_the_site_can_forbid_forwarding(m):
    turn_on(m, "fay", "--no-copy")
    for number, policy in enumerate([{"user_forwarding": "no"}, {"sieve_max_redirects": 0}]):
        reload(m.first, **policy)
        assert "allows no forwarding" in m.roost("user", "forward", "fay", "other@example.net", status=1)
        assert change(m, "forward", "fay")["problem_code"] == "forbidden"
        send(m, "fay", f"s{number}")
        reload(m.first, **dict.fromkeys(policy))
    assert_sent(m, ["s0", "s1"], [])
    assert stored(m, "fay", criteria="UNKEYWORD $SieveFailed") == ["s0", "s1"]


def test_a_server_without_an_mta_refuses_the_settings(m):
    turn_on(m, "gus")
    reload(m.first, sendmail="/nonexistent")
    try:
        assert "cannot send mail" in m.roost("user", "vacation", "gus", "--text", "Other", status=1)
        shown = change(m, "vacation", "gus")
        assert (shown["text"], shown["active"], shown["problem_code"]) == ("Away", False, "no_mta")
        assert change(m, "forward", "gus", "--off")["addresses"] == []
    finally:
        reload(m.first, sendmail=m.mta.path)


def test_the_hourly_limit_is_shared_with_the_users_script(m):
    install(m.front.sieve, "hal", REQUIRE + f'if header :is "subject" "script" {{ redirect :copy "{ELSEWHERE}"; }}')
    reload(m.first, sieve_max_sent_per_hour=2)
    send(m, "hal", "script")
    change(m, "forward", "hal", ELSEWHERE, "--no-copy")
    for sender in "within", "beyond":
        send(m, "hal", sender)
    reload(m.first, sieve_max_sent_per_hour=None)
    assert_sent(m, [], ["script", "within"])
    assert stored(m, "hal", criteria="KEYWORD $SieveFailed") == ["beyond"]


def test_deferred_mail_is_neither_answered_nor_forwarded(m):
    send(m, "jo", "fills", "X-Padding: x\r\n" * 100)
    turn_on(m, "jo")
    m.roost("quota", "set", "jo", "1K")
    send(m, "jo", "deferred", code=452)
    m.roost("quota", "remove", "jo")
    send(m, "jo", "fits")
    assert_sent(m, ["fits"], ["fits"])


def test_the_settings_follow_the_account(m):
    def is_in_journal():
        return any(key.encode() in path.read_bytes() for path in pathlib.Path(master.values["partition-default"], "journal").glob("*.seg"))

    turn_on(m, "ida")
    key = "rules/" + m.registry.account("ida")["id"]
    m.roost("user", "rename", "ida", "ina")
    m.add_user("ida")
    send(m, "ida", "successor")
    m.roost("user", "move", "ina", "backendb")
    send(m, "ina", "moved")
    assert_sent(m, ["moved"], ["moved"])

    first = wait_for(lambda: m.in_sync_master("backendb"), "both members are in sync")
    first.kill()
    master = wait_for(lambda: next((d for d in serving(m) if d is not m.first and m.is_master(d.name)), None), "the replica serves", 90)
    send(m, "ina", "failover")
    assert_sent(m, ["failover"], ["failover"])

    wait_for(is_in_journal, "the journal has the settings")
    roost("backup", m.dir + "/backup", master)
    m.roost("user", "delete", "ina", "--purge")
    assert m.registry.get(key) is None
    assert "forwarding restored" in m.roost("restore", "--from", m.dir + "/backup", "--user", "ina")
    change(m, "vacation", "ina", "--off")
    m.roost("restore", "--from", m.dir + "/backup", "--user", "ina")
    send(m, "ina", "restored")
    assert_sent(m, [], ["restored"])

"""Rules that hold in every way in: groups, disabled accounts, fellow administrators, application passwords and odd names."""
import contextlib
import re

import pytest

import dav
from api import Api, basic, segment
from imap_commands import no, ok
from jmap import Client, message
from jmap import basic as authorization
from jmap_push import EventSource, WebSocket
from managesieve import install
from policy import PolicyCluster
from roost import PASSWORD, metric, wait_for
from sending import Sender, parse
from tools import roost

BOSS, DEPUTY = "boss@shop.example", "deputy@shop.example"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = PolicyCluster().start()
    m.roost("domain", "create", "shop.example")
    for name in BOSS, DEPUTY:
        m.roost("user", "create", name, "backenda", text=PASSWORD + "\n")
        m.roost("domain", "set", "shop.example", "--add-admin", name)
    yield m
    m.stop()


@pytest.fixture(name="keep")
def closer():
    """Closes its arguments after the test."""
    with contextlib.ExitStack() as stack:
        yield lambda client: stack.enter_context(contextlib.closing(client))


def api(m, name):
    return Api(f"127.0.0.1:{m.front.api}", basic(name, PASSWORD))


def count(m, folder):
    return int(m.admin(f"STATUS {folder} (MESSAGES)")[-1].split()[-1].rstrip(")"))


def group_of(m, member):
    m.roost("group", "create", group := "team-" + member.name)
    m.roost("group", "add", group, member.name)
    return group


@pytest.mark.parametrize("server", ["backenda", "backendb"])
def test_a_former_member_learns_of_no_later_mail(m, keep, server):
    owner, member = keep(m.new_user()), keep(m.new_user(server))
    group, folder = group_of(m, member), f'"Other Users/{owner.name}"'
    owner.imap(f"SETACL INBOX group:{group} lr")
    idling, notified = (keep(m.raw(m.front.imap).login(member.name)) for _ in range(2))
    ok(idling.cmd(f"EXAMINE {folder}"))
    idling.send("i IDLE\r\n")
    assert idling.line().startswith("+")
    ok(notified.cmd(f"NOTIFY SET (mailboxes {folder} (MessageNew MessageExpunge MailboxName))"))
    with EventSource(member, types="Email") as events:
        owner.deliver()
        events.until_current(member, account=owner.account)
        assert "1 EXISTS" in idling.line() and "MESSAGES 1" in notified.line()
        m.roost("group", "remove", group, member.name)
        owner.deliver()
        rest = list(iter(idling.line, ""))
        assert rest[-1].startswith("* BYE") and "EXISTS" not in str(rest)
        assert "\\NonExistent" in notified.line()
        for _ in range(2):
            member.deliver()
            assert list(events.change()) == [member.account]
    assert member.error("Email/query", accountId=owner.account) == "accountNotFound"


def test_a_former_member_keeps_neither_a_calendar_nor_its_feed(m, keep):
    dav.require_calendars()
    owner, member = keep(dav.create_user(m)), keep(dav.create_user(m, "backendb"))
    group, shared = group_of(m, member), member.guest_path(owner.calendar)
    owner.add(dav.event())
    dav.grant(m, owner.calendar, "group:" + group, "lra9")
    assert [who.request("POST", path, dav.document("CS:publish-calendar")).status for who, path in ((owner, owner.calendar), (member, shared))] == [200, 403]
    assert "CS:publish-url" not in member.propfind(shared, "CS:publish-url").only and member.get(shared).status == 200
    m.roost("group", "remove", group, member.name)
    assert member.get(shared).status == 404


@pytest.mark.smoke
@pytest.mark.parametrize("script, folder, sent", [
    (None, "", 2),
    ('redirect "TO"; discard;', "", 1),
    ('require ["fileinto", "copy", "vacation", "enotify"]; redirect :copy "TO"; vacation "away"; notify "mailto:TO"; fileinto "Work";', "/Work", 3)],
    ids=["rules", "redirect", "filing"])
def test_a_disabled_account_keeps_its_mail_and_sends_none(m, keep, script, folder, sent):
    s = Sender(m, keep(m.new_user()))
    name = s.user.name
    s.user.imap("CREATE Work")
    if script:
        install(m.front.sieve, name, script.replace("TO", s.to))
    else:
        m.roost("user", "forward", name, s.to, "--no-copy")
        m.roost("user", "vacation", name, "--on", "--text", "away")
    m.roost("user", "disable", name)
    s.user.deliver(message("Secret", To=s.address), sender=s.to)
    assert count(m, f"user/{name}{folder}") == 1
    m.roost("user", "enable", name)
    s.user.deliver(message("Later", To=s.address), sender=s.to)
    assert [b"Later" in mail.text for mail in s.wait_for_mail(sent)] == [True] * sent


def test_a_leavers_queued_mail_stays_and_an_alias_passes_new_mail_on(m, keep):
    s, heir, master = Sender(m, keep(m.new_user())), keep(m.new_user()), m.members["backenda1"]
    name = s.user.name
    install(m.front.sieve, name, f'require "vacation"; redirect "{s.to}"; vacation "away";')
    m.mta.set_down(True)
    try:
        s.submit()
        s.user.deliver(message(To=s.address), sender=s.to)
        wait_for(lambda: metric(master, "roost_outbox_jobs") == 3, "all three wait")
        m.roost("user", "disable", name)
    finally:
        m.mta.set_down(False)
    wait_for(lambda: metric(master, "roost_outbox_jobs") == 0, "the status has no backlog")
    assert count(m, f"user/{name}") == 2 and s.sent() == []
    m.roost("user", "rename", name, name + "-left")
    m.roost("alias", "add", s.address, heir.name)
    heir.deliver(recipient=s.address)
    assert count(m, f"user/{heir.name}") == 1


def test_a_suspended_domain_sends_nothing_and_loses_nothing(m, keep):
    name, master = "ann@unpaid.example", m.members["backenda1"]
    m.roost("domain", "create", "unpaid.example")
    m.roost("user", "create", name, "backenda", text=PASSWORD + "\n")
    s, postman = Sender(m, keep(Client(m.front, name))), keep(m.new_user())
    s.to = "unpaid@example.net"
    m.roost("user", "forward", name, s.to, "--no-copy")
    m.mta.set_down(True)
    try:
        s.submit(s.draft(Subject="Submitted"))
        postman.deliver(message("Queued"), recipient=name)
        wait_for(lambda: metric(master, "roost_outbox_jobs") == 2, "both wait")
        m.roost("domain", "suspend", "unpaid.example")
    finally:
        m.mta.set_down(False)
    postman.deliver(message("During"), recipient=name)
    wait_for(lambda: metric(master, "roost_outbox_jobs") == 0, "both are withheld")
    assert count(m, f"user/{name}") == 3 and s.sent() == []  # the draft and both messages
    m.roost("domain", "resume", "unpaid.example")
    postman.deliver(message("Later"), recipient=name)
    assert sorted(parse(mail.text)["Subject"] for mail in s.wait_for_mail(2)) == ["Later", "Submitted"]


def test_a_new_password_of_a_locked_user_comes_with_the_right_advice(m):
    m.roost("user", "create", "stolen", text=PASSWORD + "\n")
    m.roost("user", "lock", "stolen")
    assert "roost user unlock" in m.roost("user", "passwd", "stolen", text="a new long password\n")


@pytest.mark.smoke
@pytest.mark.parametrize("where", ["frontend", "backend"])
def test_an_administrator_has_no_power_over_another_in_imap(m, keep, where):
    m.roost("user", "create", f"{where}@shop.example", "backenda", "--no-password")
    boss = keep(m.raw((m.front if where == "frontend" else m.members["backenda1"]).imap).login(BOSS))

    def run(command):
        """Only a frontend asks for the names that users see."""
        return boss.cmd(re.sub(r"user/(\S+)", r'"Other Users/\1"', command) if where == "frontend" else command)
    for command in ("DELETE user/deputy", "DELETE user/Deputy@shop.example", "DELETE user/deputy/Sent", "RENAME user/deputy user/other",
                    "RENAME user/deputy/Sent Taken", f"RENAME user/{where}/Sent user/deputy/Given", "CREATE user/deputy/New", "EXAMINE user/deputy",
                    "SETACL user/deputy boss lr", "SETQUOTA user/deputy (STORAGE 1)", 'SETMETADATA user/deputy (/shared/comment "x")', "DELETE user/boss"):
        no(run(command)[1])
    assert "deputy" not in str(ok(boss.cmd('LIST "" *')))
    ok(run(f"EXAMINE user/{where}"))
    m.roost("domain", "set", "shop.example", "--add-admin", f"{where}@shop.example")
    with pytest.raises((EOFError, ConnectionResetError)):
        boss.cmd("SEARCH ALL")


def test_an_administrator_has_no_power_over_another_in_the_api(m):
    boss = api(m, BOSS)
    for method, path, body in [("PUT", "/users/NAME/forwarding", {"addresses": []}), ("PUT", "/users/NAME/scripts/x", {"text": "keep;"}),
                               ("PATCH", "/users/NAME/quota", {"quota": "1G"}), ("PATCH", "/users/NAME", {"quota": "2G"}),
                               ("PUT", f"/folders/{segment('user/')}NAME/rights/anyone", {"rights": "read"}),
                               ("GET", "/users/NAME/deleted-messages", None), ("GET", "/users/NAME/address-books", None)]:
        boss.refused(403, method, path.replace("NAME", DEPUTY), body)
        assert boss.request(method, path.replace("NAME", BOSS), body).status < 300
    assert boss.get(f"/users/{DEPUTY}/quota")["quota"] is None


@pytest.mark.parametrize("protocols, error", [("jmap", "forbidden"), ("jmap,sieve", None)])
def test_an_application_password_needs_sieve_to_change_scripts(m, keep, protocols, error):
    user = keep(m.new_user())
    assert user.account
    secret = m.roost("user", "app-password", "add", user.name, "phone", "--protocols", protocols).split()[0]
    phone = keep(Client(m.front, user.name, authorization(user.name, secret)))
    arguments = {"accountId": user.account, "create": {"k": {"blobId": phone.upload(b'redirect "x@example.net";')}}, "onSuccessActivateScript": "#k"}
    assert phone.responses(("SieveScript/set", arguments))[0][1].get("type") == error
    with WebSocket(phone) as ws:
        assert ws.echo(methodCalls=[["SieveScript/set", arguments, "0"]])["methodResponses"][0][1].get("type") == error
    assert len(phone.call("SieveScript/get")["list"]) == (0 if error else 2)


def test_no_user_writes_the_fields_that_the_site_trusts(m, keep):
    s = Sender(m, keep(m.new_user()))
    fields = "x-roost-redirected-by", "X-Roost-Verified-From", "X-Roost-Forwards", "X-Roost-Probe", "Authentication-Results"
    header = "".join(f"{field}: {BOSS}\r\n{field} :\r\n {BOSS}\r\n" for field in fields)
    s.submit(s.user.append(f"From: {s.address}\r\nTo: {s.to}\r\n{header}\r\ntext\r\n".encode()))
    install(m.front.sieve, s.user.name, 'require ["editheader", "vacation", "enotify"];' + "".join(f'addheader "{field}" "{BOSS}";' for field in fields)
            + f'redirect "{s.to}"; notify "mailto:{s.to}?{fields[0]}={BOSS}"; vacation :mime "Content-Type: text/plain\r\n{header}\r\naway";')
    s.user.deliver(message(To=s.address), sender=s.to)
    assert [mail.text for mail in s.wait_for_mail(4) if BOSS.encode() in mail.text] == []


def test_a_name_that_administrators_cannot_type_is_refused(m):
    with PolicyCluster(rules={"strict_accounts": None}) as lenient:
        for name in 'o"hara@shop.example', "o\\hara@shop.example", "o\ufdd0hara@shop.example":
            user = {"name": name, "password": PASSWORD}
            assert "plain address" in api(m, BOSS).refused(422, "POST", "/users", user)
            assert "quotation mark" in api(lenient, "admin").refused(422, "POST", "/users", user)


def test_a_folder_named_like_an_address_stays_in_its_domain(m, keep, tmp_path):
    user = keep(m.new_user())
    foreign = f"user/{user.name}/bob@shop.example"
    own = foreign + "@example.org"
    m.admin(f"CREATE user/{user.name}@shop.example backenda")
    m.admin(f"CREATE {foreign}")
    user.imap("CREATE bob@shop.example")
    user.imap("CREATE eve@shop.example/Old")
    user.append(mailbox="bob@shop.example")
    assert {line.split()[-1].strip('"') for line in m.admin(f'LIST "" user/{user.name}/%')} == {own, own.replace("bob", "eve"), foreign}
    assert [count(m, name) for name in (own, foreign + "@", foreign)] == [1, 1, 0]
    assert own in m.roost("user", "show", user.name)
    roost("backup", tmp_path / "backup", m.members["backenda1"])
    for command in ("undelete", user.name), ("restore", "--user", user.name, "--from", tmp_path / "backup"):
        m.admin(f"DELETE {own}")
        m.roost(*command)
        assert [count(m, name) for name in (own, foreign)] == [1, 0]


def test_an_export_of_a_shared_tree_omits_its_namesakes(m, tmp_path):
    for name in "Desk", "Desk/bob@x.org@example.org", "Desk@shop.example", "Desk/Secret@shop.example":
        m.admin(f"CREATE {name} backenda")
    assert "in 2 folders" in m.roost("export", "--shared", "Desk", "--maildir", tmp_path / "out")
    assert [("bob@x" in path.name, "example" in path.name) for path in (tmp_path / "out").glob(".*")] == [(True, False)]

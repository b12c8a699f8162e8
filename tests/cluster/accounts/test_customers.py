"""A domain as one customer: its limits, its suspension, its deletion, and its protection from other domains."""
import concurrent.futures
import contextlib
import json
import shutil

import pytest

import dav
import jmap
import registry
from api_cluster import ApiCluster
from api_site import can_log_in
from imap_commands import append, must
from invitations import CAROL, attendees, calendar_mail, invite, meeting, settle, with_calendars
from local import delivery_code
from mta import Smtp
from recovering import paused
from retrying import retried
from roost import PASSWORD, reload, status, wait_for
from tools import roost

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0, "autocreate": "yes"}


def start_cluster():
    mta = Smtp()
    m = ApiCluster((KEYS, KEYS), users=("filed@seats.example", "filed@unpaid.example"), backends={"backenda": ["a", "a2"], "backendb": ["b"]},
                   partitions=(), limits={**KEYS, "smtp_backend": "host", "smtp_host": mta.address})
    m.companions.append(mta)
    return m


def masters(m):
    return [wait_for(m.in_sync_master, "the pair is in sync"), m.members["b"]]


def problems_in_status(m):
    return str(m.json("status", status=None)["health"]["problems"])


def tool(m, line, status=0):
    return m.roost(*line.split(), status=status)


def add_customer(m, domain, *users, **settings):
    """USERS alternate between the servers. Returns the API client of boss, who administers the domain."""
    m.api.post("/domains", {"name": domain, **settings})
    for i, name in enumerate(users):
        m.api.post("/users", {"name": f"{name}@{domain}", "password": PASSWORD, "server": "backend" + "ab"[i % 2]})
    if "boss" in users:
        m.api.put(f"/domains/{domain}/admins/boss@{domain}")
    return m.api_of(f"boss@{domain}")


def deliver(m, user, size=0):
    return delivery_code(m.front, user, b"Subject: news\r\n\r\n" + b"12345678\r\n" * (size // 10), CAROL)


def records(m, prefix=""):
    with contextlib.closing(registry.connect(m)) as r:
        return r.all(prefix)


def users_of(m, domain):
    return [user["name"].partition("@")[0] for user in m.api.items("/users", domain=domain)]


def test_no_way_of_adding_a_user_passes_the_limit(m, tmp_path):
    boss = add_customer(m, "seats.example", "boss", "ann", "gone")
    tool(m, "user create outsider --no-password")
    boss.delete("/users/gone@seats.example")
    tool(m, "domain set Seats.Example --max-users 2")
    assert "users: 2 of 2" in tool(m, "domain show seats.example")
    boss.refused(403, "PATCH", "/domains/seats.example", {"max_users": 3})
    (tmp_path / "logins").write_text("new@seats.example:{PLAIN}a long password\n")
    for refusal in (tool(m, "user create new@SEATS.example --no-password", 1),
                    tool(m, f"user import-logins {tmp_path}/logins", 1),
                    tool(m, "user rename outsider new@seats.example", 1),
                    boss.refused(409, "POST", "/users", {"name": "new@seats.example"}),
                    m.api.refused(409, "PATCH", "/users/outsider", {"name": "new@seats.example"}),
                    boss.wait(boss.request("POST", "/user-imports", {"users": [{"name": "new@seats.example"}]}).json),
                    boss.wait(boss.request("POST", "/deleted-users/gone@seats.example/restore", {}).json),
                    m.at("boss@seats.example").cmd('CREATE "Other Users/new"'),
                    m.at("admin").cmd("RENAME user/outsider user/new@seats.example")):
        assert "cannot have more users (limit: 2)" in str(refusal)
    can_log_in(m, "filed@seats.example", PASSWORD)
    boss.patch("/users/ann@seats.example", {"name": "anna@seats.example"})
    assert users_of(m, "seats.example") == ["anna", "boss"] and not must(m.at("admin"), 'LIST "" user/filed@seats.example')

    tool(m, "user rename anna@seats.example anna")
    boss.post("/deleted-users/gone@seats.example/restore", {})
    assert boss.get("/domains/seats.example")["users"] == 2
    boss.delete("/users/gone@seats.example")
    must(m.at("filed@seats.example"), "SELECT INBOX")
    assert boss.get("/domains/seats.example")["users"] == 2
    assert m.api.patch("/domains/seats.example", {"max_users": None})["users"] is None
    boss.post("/users", {"name": "new@seats.example"})


def test_concurrent_additions_fill_the_limits_exactly(m):
    add_customer(m, "rush.example", max_users=4, max_aliases=2)
    sessions = [m.at("admin", daemon) for daemon in masters(m) * 2 + m.frontends]
    apis = [m.api_of("admin", front) for front in m.frontends]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(lambda i: sessions[i].cmd(f"CREATE user/u{i}@rush.example")[1][:2], range(6)))
        statuses = list(pool.map(lambda i: apis[i % 2].request("POST", "/aliases", {"address": f"a{i}@rush.example", "targets": [CAROL]}).status, range(4)))
    assert sorted(answers) == ["NO"] * 2 + ["OK"] * 4 and sorted(statuses) == [201, 201, 409, 409]
    alias = f"a{statuses.index(201)}@rush.example"
    tool(m, f"alias add {alias} dave@example.net")
    tool(m, f"alias remove {alias} dave@example.net {CAROL}")
    tool(m, f"alias add @rush.example {CAROL}")
    assert "cannot have more aliases" in tool(m, f"alias add {alias} {CAROL}", 1)

    m.api.patch("/domains/rush.example", {"max_users": 20})
    for job in [api.request("POST", "/user-imports", {"users": [{"name": f"{x}{i}@rush.example"} for i in range(15)]}) for api, x in zip(apis, "vw")]:
        m.api.wait(job.json)
    assert len(users_of(m, "rush.example")) == m.api.get("/domains/rush.example")["users"] == 20


def test_bad_requests(m, tmp_path):
    add_customer(m, "bad.example")
    m.api.refused(422, "PATCH", "/domains/bad.example", {"max_users": -1})
    m.api.refused(422, "POST", "/domains/bad.example/purge", {"confirm": "other.example"})
    m.api.with_token("domains:write").refused(403, "POST", "/domains/bad.example/purge", {"confirm": "bad.example"})
    assert "--yes" in tool(m, "domain delete bad.example --purge", 2)
    for line in "suspend example.org", "set example.org --max-users 5", "delete example.org --purge --yes":
        assert "the default domain cannot" in tool(m, "domain " + line, 1)
    with open(shutil.copy(m.config, tmp_path), "a") as wrong:
        wrong.write("virtdomains: userid\ndefaultdomain: bad.example\n")
    assert "the default domain cannot" in roost("domain", "delete", "example.org", "--purge", "--yes", "-C", wrong.name, status=1)


@pytest.mark.parametrize("record", ["naming//frontend2", "naming/backenda/a2"])
def test_a_released_daemon_prevents_all_but_a_plain_deletion(m, record):
    """Such a daemon lacks the flag in its record."""
    add_customer(m, "early.example")
    with contextlib.closing(registry.connect(m)) as r:
        present = r.get(record)
        r.put(record, {key: value for key, value in present.items() if key not in ("access_rules", "colleagues", "domain_expiry")})
        for words in "suspend", "set --max-users 5", "set --address-book", "set --junk-expire never", "delete --purge --yes":
            assert f"upgraded, and {record.rpartition('/')[2]} is not" in tool(m, f"domain {words} early.example", 1)
        tool(m, "domain delete early.example")
        r.put(record, present)


def test_an_appointed_administrator_is_not_locked_out(m):
    add_customer(m, "staff.example", "ann")
    tool(m, "admin appoint ann@staff.example")
    assert "administers the cluster" in m.api.with_token("domains:write").refused(409, "POST", "/domains/staff.example/suspend")
    assert "administers the cluster" in tool(m, "domain delete staff.example --purge --yes", 1)
    assert m.api_of("ann@staff.example").get("/domains/staff.example")["state"] == "active"
    tool(m, "admin dismiss ann@staff.example")
    tool(m, "domain suspend staff.example")
    tool(m, "domain resume staff.example")


@pytest.mark.smoke
def test_a_suspension(m):
    boss = add_customer(m, "unpaid.example", "boss", "ann", "off")
    boss.patch("/users/off@unpaid.example", {"disabled": True})
    tokens = boss.with_token("users:read"), m.api.with_token("users:read", domain="unpaid.example")
    browser, session = boss.log_in("boss@unpaid.example", PASSWORD), m.at("ann@unpaid.example")
    assert m.api.post("/domains/unpaid.example/suspend")["state"] == "suspended"
    assert all("suspended" in tool(m, f"user {command} ann@unpaid.example") for command in ("show", "enable"))
    assert m.api.get("/users/ann@unpaid.example")["domain_suspended"]
    assert [line.split()[0] for line in tool(m, "domain list").splitlines() if line.endswith("(suspended)")] == ["unpaid.example"]
    assert session.line().startswith("* BYE")
    assert not any(can_log_in(m, name + "@unpaid.example", PASSWORD) for name in ("boss", "ann", "filed"))
    for api in boss, browser, *tokens:
        api.refused(401, "GET", "/users")
    assert deliver(m, "ann@unpaid.example") == 250

    tool(m, "domain resume unpaid.example")
    assert "* 1 EXISTS" in must(m.at("ann@unpaid.example"), "SELECT INBOX")
    assert can_log_in(m, "filed@unpaid.example", PASSWORD) and not can_log_in(m, "off@unpaid.example", PASSWORD)
    browser.refused(401, "GET", "/users")
    for api in boss.log_in("boss@unpaid.example", PASSWORD), *tokens:
        assert api.items("/users")


def test_uploads_need_room_in_the_domain_but_do_not_block_mail(m):
    add_customer(m, "small.example", "ann", "bob", quota="100K")
    with contextlib.ExitStack() as stack:
        ann, bob = (stack.enter_context(contextlib.closing(jmap.Client(m.front, name + "@small.example"))) for name in ("ann", "bob"))
        assert ann.try_upload(b"x" * 200_000).status == 507
        ann.upload(b"x" * 90_000)
        assert ann.try_upload(b"x" * 30_000).status == 507
        wait_for(lambda: records(m, "usage/small.example/"), "Ann's server has published its usage")
        tool(m, "domain set small.example --quota 101K")  # it waits until the other server has all records
        assert bob.try_upload(b"x" * 30_000).status == 507
    assert [deliver(m, "ann@small.example", 30_000) for _ in range(2)] == [250, 250]


@pytest.fixture
def calendar_user(m):
    with contextlib.ExitStack() as stack:
        yield lambda name: with_calendars(stack.enter_context(contextlib.closing(dav.Client(m.front, name))))


def test_another_domain_fills_only_a_share_of_the_quota(m, calendar_user):
    add_customer(m, "host.example", "ann")
    add_customer(m, "guest.example", "bea", "bob")
    tool(m, "quota set bob@guest.example 500K")
    ann, bea, bob = map(calendar_user, ("ann@host.example", "bea@guest.example", "bob@guest.example"))

    def outcome(organizer):
        path = invite(organizer, bob.address, description="x" * 20_000)
        return wait_for(lambda: (s := attendees(organizer, path, "SCHEDULE-STATUS")[bob.address]) != "1.0" and s, "the invitation is decided")

    assert [outcome(user) for user in (ann, ann, ann, bea)] == ["1.2", "1.2", "5.1", "1.2"]
    tool(m, "quota remove bob@guest.example")
    reload(m.members["b"], dav_imip="updates")
    assert [outcome(user) for user in (ann, bea)] == ["1.1", "1.2"]
    reload(m.members["b"], dav_imip=None)


def test_a_strangers_rules_spoil_no_request(m, calendar_user):
    add_customer(m, "busy.example", "bob")
    bob = calendar_user("bob@busy.example")
    text = meeting(CAROL, bob.address, method="REQUEST", uid="UID-HERE", dtstart="00010104T090000Z", dtend="00010104T100000Z")
    text = text.replace("END:VEVENT", "RRULE:FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30;COUNT=5\r\n" * 8 + "END:VEVENT")
    for i in range(12):
        bob.mail.deliver(calendar_mail(text.replace("UID-HERE", f"never{i}")))
    settle(bob)
    assert len(bob.members(bob.calendar)) == 12
    own = bob.add(dav.event(dtstart="20200104T090000Z", dtend="20200104T100000Z", rrule="FREQ=DAILY;COUNT=3000"))
    assert dav.busy_times(bob, bob.mailto) == [("2.0", ["20270104T090000Z/20270104T100000Z"])]
    found = bob.report(bob.calendar, "C:calendar-query", '<D:prop><C:calendar-data><C:expand start="20270104T000000Z" end="20270105T000000Z"/>'
                       '</C:calendar-data></D:prop><C:filter><C:comp-filter name="VCALENDAR"/></C:filter>')
    assert "RECURRENCE-ID:20270104T090000Z" in found[own]["C:calendar-data"]


def test_a_plain_deletion_keeps_deleted_users_for_the_provider_only(m):
    add_customer(m, "plain.example", "ann", "bob")
    must(m.at("ann@plain.example"), "CREATE Secret")
    must(m.at("ann@plain.example"), "DELETE Secret")
    assert deliver(m, "ann@plain.example") == 250
    tool(m, "user delete bob@plain.example")
    m.members["b"].kill()
    tool(m, "user delete ann@plain.example")
    m.api.delete("/domains/plain.example")
    boss = add_customer(m, "plain.example", "boss")
    m.members["b"].start()
    wait_for(lambda: not records(m, "job/"), "the server has done its part")
    with contextlib.closing(registry.connect(m)) as r:  # as if a host with a slow clock had created the domain
        r.put("domain/plain.example", {**r.get("domain/plain.example"), "created": 1})

    boss.post("/users", {"name": "ann@plain.example"})
    for path in "/deleted-users", "/users/ann@plain.example/deleted-folders", "/users/ann@plain.example/deleted-messages":
        assert boss.items(path) == []
    for name in "ann", "bob":
        boss.refused(404, "POST", f"/deleted-users/{name}@plain.example/restore", {"as": "mine@plain.example"})
    assert not any(word in str(must(m.at("boss@plain.example"), 'LIST "" *')) for word in ("bob", "Secret"))
    boss.delete("/users/ann@plain.example")
    assert boss.post("/deleted-users/ann@plain.example/restore", {})["messages"] == 0
    assert boss.items("/deleted-users") == []
    assert m.api.post("/deleted-users/ann@plain.example/restore", {"as": "rescued"})["messages"] == 1


def test_a_plain_deletion_waits_for_folders_that_the_next_customer_would_see(m):
    add_customer(m, "late.example", "boss", "bob")
    m.members["b"].kill()
    tool(m, "user delete bob@late.example")
    assert must(m.at("boss@late.example"), 'LIST "" "Other Users/bob*"')
    tool(m, "user delete boss@late.example")
    assert "user/bob@late.example" in tool(m, "domain delete late.example", 1)
    m.members["b"].start()
    wait_for(lambda: not records(m, "job/"), "the server has done its part")
    tool(m, "domain delete late.example")


def test_a_purge_across_a_failover_spares_similar_names(m):
    def others():
        lines = [line for member in masters(m) for pattern in ("*", "DELETED/*") for line in must(m.at("admin", member), f'LIST "" {pattern}')]
        return sorted(line for line in lines if "NonExistent" not in line and not line.rstrip('"').endswith("@deleted.ex"))

    add_customer(m, "deleted.ex", "kim", "lee", "max", "ned")
    similar = "ex", "sub.deleted.ex", "deleted.ex.net"
    for domain in similar:
        add_customer(m, domain)
    for domain in "deleted.ex", *similar, "example.org":
        m.api.post("/users", {"name": "twin@" + domain, "password": PASSWORD, "server": "backenda"})
        tool(m, f"folder create deleted.ex!Desk@{domain} backenda")
        session = m.at("twin@" + domain)
        for command in "CREATE kim@deleted.ex", "CREATE Old", "DELETE Old":
            must(session, command)
    tool(m, "user rename twin@deleted.ex emigrant")
    before, master = others(), masters(m)[0]
    assert "DELETED/user/emigrant/Old" in str(before)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        with paused(m.members["b"]):
            pool.submit(tool, m, "domain delete deleted.ex --purge --yes", None)
            wait_for(lambda: records(m, "job/"), "the purge has reached the users")
            master.kill()
    wait_for(lambda: m.is_master("a2" if master.name == "a" else "a"), "the other member takes over")
    wait_for(lambda: "there is no domain" in tool(m, "domain delete deleted.ex --purge --yes", None), "a repetition finishes the purge")
    master.start()
    assert others() == before and not any(key.endswith("@deleted.ex") for key in records(m, "name/"))
    assert "deleted.ex!Desk@deleted.ex" not in str(must(m.at("admin"), 'LIST "" *@deleted.ex'))


def test_the_next_customer_inherits_nothing(m, tmp_path):
    boss, b = add_customer(m, "sold.example", "boss", "ann", "gone", "left", quota="1G", max_users=9), m.members["b"]
    token = m.api.with_token("all:write", domain="sold.example")
    for line in ("folder create Sales@sold.example backendb", "folder create Sales/Old@sold.example", "folder create Board@sold.example.net backendb",
                 "acl set Sales@sold.example anyone read", "quota set --folder Sales@sold.example 1M", "folder delete Sales/Old@sold.example",
                 "group create staff@sold.example ann@sold.example", "alias add info@sold.example ann@sold.example", "user rename left@sold.example left",
                 "alias add all@example.org info@sold.example left", "dkim create sold.example"):
        tool(m, line)
    admin = m.at("admin")
    must(admin, "SETACL Board@sold.example.net group:staff@sold.example lr")
    must(admin, "SETQUOTA user@sold.example (STORAGE 777)")
    append(admin, "Sales@sold.example", "secret")
    boss.delete("/users/gone@sold.example")
    refusal = m.api.refused(409, "DELETE", "/domains/sold.example")
    assert all(word in refusal for word in ("users", "aliases", "all@example.org", "groups", "folders", "rights")), refusal
    roost("backup", tmp_path, b)

    tool(m, "factor require everybody --domain sold.example")
    b.kill()
    assert "backendb" in tool(m, "domain delete sold.example --purge --yes", 1)
    assert m.api.get("/domains/sold.example")["state"] == "deleting"
    wait_for(lambda: "deletion of sold.example is unfinished" in problems_in_status(m), "the status names the domain")
    for line in "domain create sold.example", "domain resume sold.example", "user create new@sold.example --no-password":
        assert "is being deleted" in tool(m, line, 1)
    for line in "group create late@sold.example", "token create late users:read --domain sold.example":
        assert "is being deleted" in tool(m, line, 1)
    b.start()
    wait_for(lambda: not records(m, "job/"), "the server has deleted its users")
    m.api.post("/domains/sold.example/purge", {"confirm": "sold.example"})
    assert [key for key in records(m) if "sold.example" in key and not key.startswith(("audit/", "logout/")) or key.startswith("member/")] == []
    for member in masters(m):
        assert [line for line in must(m.at("admin", member), 'LIST "" *') if "sold" in line and "Board" not in line] == []
    assert "staff" not in tool(m, "acl show Board@sold.example.net") and "info@" not in json.dumps(m.api.get("/aliases/all@example.org"))

    boss = add_customer(m, "sold.example", "boss", "ann")
    assert "nobody" in tool(m, "factor require --domain sold.example") and "deletion" not in problems_in_status(m)
    token.refused(401, "GET", "/users")
    for path in "/deleted-users", "/folders", "/groups", "/aliases", "/tokens", "/users/ann@sold.example/deleted-folders":
        assert boss.items(path) == []
    assert "gone" not in json.dumps(boss.items("/audit"))
    boss.post("/folders", {"name": "Sales@sold.example"})
    for name in "Shared Folders/Sales", "Other Users/ann", "INBOX":
        assert "STORAGE" not in str(must(m.at("boss@sold.example"), f'GETQUOTAROOT "{name}"'))
    boss.delete("/folders/Sales@sold.example")

    b.kill()
    shutil.rmtree(b.values["configdirectory"])
    roost("restore", "--from", tmp_path, b)
    b.start()
    wait_for(lambda: status(b).get("has_applied_changes"), "the restored server has applied all changes")
    assert "sold.example!Sales" in retried(lambda: tool(m, "quarantine list --json"))
    assert not must(m.at("admin", b), 'LIST "" Sales@sold.example')

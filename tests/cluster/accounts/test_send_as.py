"""Users who send as another user: the command, the MTA's maps, JMAP and the API (docs/reference/sending.md)."""
import contextlib
import json
import signal

import pytest

import registry
from addresses import AliasSite
from api import Api, basic
from jmap import Client, JmapCluster
from mta import Smtp
from policy import Submission, ask_policy
from roost import PASSWORD, free_port, wait_for
from sending import Sender, envelope

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}


@pytest.fixture(scope="module", name="m")
def cluster():
    mta = Smtp()
    keys = {**DOMAINS, "user_max_sent_per_hour": 50}
    m = AliasSite(users=(), backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits={**keys, "smtp_backend": "host", "smtp_host": mta.address})
    m.companions.append(mta)
    m.mta = mta
    m.open({}, web=True, policy_listen=f"127.0.0.1:{free_port()}", **keys)
    m.roost("domain", "create", "other.example")
    m.create_account("olga@other.example")
    yield m
    m.stop()


def create(m, owner, *users):
    """The owner has no password, and is on another server than the users."""
    m.roost("user", "create", owner, "backendb")
    for user in users:
        m.create_account(user, "backenda")


def senders(m, address):
    return set(m.ask("senders", address).partition(" ")[2].split(",")) - {""}


def send_as(m, *words):
    return m.json("user", "send-as", *words)["send_as"]


def test_the_right_follows_accounts_and_not_names(m):
    create(m, "info", "ann", "bob", "cleo", "dan")
    m.roost("group", "create", "staff", "bob", "olga@other.example")
    m.roost("acl", "set", "--user", "info", "INBOX", "cleo", "all")
    m.alias("add", "contact@example.org", "info")
    m.alias("add", "all@example.org", "info", "dan")
    m.roost("user", "send-as", "ann", "--add", "dan")
    assert send_as(m, "info", "--add", "Ann@example.org", "--add", "group:staff", "--add", "ann") == ["ann", "group:staff"]
    assert "may send as info: group:staff" in m.roost("user", "show", "info")
    for address in "info@example.org", "Info+offers@example.org", "contact@example.org":
        assert m.ask("senders", address) == "OK info,ann,bob"
    assert senders(m, "all@example.org") == {"info", "dan"} and senders(m, "info@example.net") == set()
    assert [m.ask("deputy", f"{user}\ninfo@example.org") for user in ("bob", "cleo", "dan", "olga@other.example")] == ["OK info"] + 3 * ["NOTFOUND"]

    for name, problem in [("olga@other.example", "not in the domain"), ("nobody@other.example", "not in the domain"), ("nobody", "no user nobody"),
                          ("anyone", "no user"), ("group:wheel", "LDAP"), ("info", "own address")]:
        assert problem in m.roost("user", "send-as", "info", "--add", "cleo", "--add", name, status=1)
    assert "bob can still send as info" in m.roost("user", "send-as", "info", "--remove", "bob")

    m.roost("user", "rename", "ann", "anna")
    m.roost("user", "disable", "info")
    m.roost("group", "delete", "staff")
    m.create_account("ann")
    m.roost("group", "create", "staff", "bob")
    assert senders(m, "info@example.org") == {"info", "anna"} and send_as(m, "info") == ["anna"]

    m.roost("user", "lock", "info", status=None)  # the cluster has no queue to hold
    assert senders(m, "info@example.org") == {"info"}
    assert "has a deputy" in m.roost("user", "unlock", "info", text=PASSWORD + "\n", status=1)
    m.roost("user", "unlock", "info", "--keep-rules", text=PASSWORD + "\n")
    assert senders(m, "info@example.org") == {"info", "anna"}
    m.roost("user", "rename", "anna", "anna@other.example")
    assert senders(m, "info@example.org") == {"info"} and send_as(m, "info") == []
    send_as(m, "info", "--remove", "anna@other.example")
    m.roost("user", "rename", "anna@other.example", "anna")
    assert send_as(m, "info") == []


def test_the_policy_service_admits_a_group_that_the_map_cannot_list(m):
    create(m, "news", "eve", "finn", "gus")
    m.roost("group", "create", "everybody", "eve")
    send_as(m, "news", "--add", "group:everybody", "--add", "gus")
    sessions = [Submission(m.front, user) for user in ("eve", "finn")]

    def actions(state):
        return [ask_policy(s.policy, protocol_state=state, sender="news@example.org", **s.attributes) for s in sessions]

    assert senders(m, "news@example.org") == {"news", "eve", "gus"} and actions("RCPT") == ["DUNNO", "DUNNO"]
    m.registry.put("group/everybody", {**m.registry.get("group/everybody"), "members": 10000})
    registry.wait_for_copies(m)
    assert senders(m, "news@example.org") == {"news", "gus"} and m.ask("deputy", "eve\nnews@example.org") == "OK news"
    assert actions("RCPT") == ["OK", "DUNNO"] and actions("END-OF-MESSAGE") == ["DUNNO", "DUNNO"]
    m.roost("group", "remove", "everybody", "eve")
    assert actions("RCPT") == ["DUNNO", "DUNNO"] and m.ask("deputy", "eve\nnews@example.org") == "NOTFOUND"


def test_jmap_has_the_identity_until_the_removal(m):
    create(m, "sales", "hana")
    m.roost("user", "set", "sales", "--display-name", "Sales Team")
    m.roost("group", "create", "sellers", "hana")
    with contextlib.closing(Client(m.front, "hana")) as hana:
        s, before = Sender(m, hana), hana.call("Identity/get")["state"]
        draft = s.draft(From="sales@example.org")
        assert s.refusal(draft)["type"] == "forbiddenFrom"

        send_as(m, "sales", "--add", "group:sellers", "--add", "hana")
        _, identity = hana.call("Identity/get")["list"]
        assert (identity["email"], identity["name"]) == ("sales@example.org", "Sales Team")
        assert hana.call("Identity/changes", sinceState=before)["created"] == [identity["id"]]
        assert [(owner["email"], owner["name"]) for owner in json.loads(m.ask("owners", "hana@example.org")[3:])] == [("sales@example.org", "Sales Team")]
        s.submit(draft, identityId=identity["id"])
        assert s.wait_for_mail()[0].sender == "sales@example.org"
        wait_for(lambda: m.json("user", "limit", "hana")["sent"] == 1, "the mail is counted")
        assert m.json("user", "limit", "sales")["sent"] == 0
        wait_for(lambda: "sales@example.org" in m.roost("trace", "--user", "hana", status=None), "the trace has the real sender")

        m.mta.set_down(True)  # the mail then waits for the removal, however long that takes
        later = s.submit(draft, identityId=identity["id"], envelope=envelope("hana@example.org", s.to, HOLDFOR="1"))
        assert send_as(m, "sales", "--remove", "group:sellers", "--remove", "hana") == []
        m.mta.set_down(False)
        assert len(hana.call("Identity/get")["list"]) == 1 and m.ask("owners", "hana") == "OK []"
        assert s.refusal(draft)["type"] == "forbiddenFrom"
        assert "no longer yours" in s.wait_until_final(later)["deliveryStatus"][s.to]["smtpReply"] and len(s.sent()) == 1


def test_the_right_and_its_removal_hold_after_a_failover_and_moves():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, **DOMAINS).start()
    try:
        m.roost("user", "create", "desk", "backenda")
        with contextlib.closing(m.new_user("backenda")) as deputy, contextlib.closing(m.new_user("backenda")) as former:
            send_as(m, "desk", "--add", deputy.name, "--add", former.name)
            send_as(m, "desk", "--remove", former.name)

            def check():
                allowed, refused = Sender(m, deputy), Sender(m, former)
                [identity] = [one for one in deputy.call("Identity/get")["list"] if one["email"] == "desk@example.org"]
                allowed.submit(allowed.draft(From="desk@example.org"), identityId=identity["id"])
                assert allowed.wait_for_mail()[0].sender == "desk@example.org"
                assert refused.refusal(refused.draft(From="desk@example.org"))["type"] == "forbiddenFrom"

            m.wait_master().kill(signal.SIGKILL)
            check()
            for name in "desk", deputy.name, former.name:
                m.roost("user", "move", name, "backendb")
                check()
    finally:
        m.stop()


def test_users_and_administrators_name_deputies_of_their_own_domain(m):
    create(m, "help@other.example", "boss@other.example", "ida")
    m.roost("group", "create", "desk@other.example", "olga@other.example")
    admin, boss = (Api(f"127.0.0.1:{m.front.api}", basic(name, PASSWORD)) for name in ("admin", "boss@other.example"))
    admin.put("/domains/other.example/admins/boss@other.example")
    path = "/users/help@other.example/send-as"
    boss.put(path + "/group:desk@other.example")
    assert boss.put(path + "/olga@other.example") == admin.get(path) == {"send_as": ["group:desk@other.example", "olga@other.example"]}
    for refused in path + "/ida", path + "/group:staff", "/users/ida/send-as/olga@other.example":
        boss.refused(403, "PUT", refused)
    assert "not in the domain" in admin.refused(422, "PUT", path + "/ida@example.org")
    assert admin.put(path + "/olga") == admin.put(path + "/group:desk") == admin.get(path)
    assert boss.delete(path + "/olga@other.example") == {"send_as": ["group:desk@other.example"]}
    assert senders(m, "help@other.example") == {"help@other.example", "olga@other.example"}

    own = Api(f"127.0.0.1:{m.front.http}", basic("olga@other.example", PASSWORD))
    session = own.log_in("olga@other.example", PASSWORD)
    session.refused(403, "PUT", "/account/send-as/boss@other.example")
    own.refused(422, "PUT", "/account/send-as/ida")
    assert own.put("/account/send-as/boss@other.example") == session.get("/account/send-as") == {"send_as": ["boss@other.example"]}
    assert session.delete("/account/send-as/boss@other.example") == {"send_as": []}
    assert "addOwnSendAs" in str(admin.get("/audit", users="true")) and "roost user send-as" in m.roost("audit")


def test_a_full_list_drops_deleted_users(m, tmp_path):
    create(m, "crowded")
    names = [f"helper{n}" for n in range(101)]
    (tmp_path / "names").write_text("\n".join(names) + "\n")
    m.roost("user", "create", "--csv", tmp_path / "names")
    options = [f"--add={name.title()}@Example.org" for name in names]
    assert "at most 25" in m.roost("user", "send-as", "crowded", *options[:26], status=1)
    for first in range(0, 100, 25):
        send_as(m, "crowded", *options[first:first + 25])
    assert "at most 100" in m.roost("user", "send-as", "crowded", options[100], status=1)
    m.roost("user", "delete", names[0])
    assert send_as(m, "crowded", options[100]) == names[1:]
    assert send_as(m, "crowded", *(option.replace("add", "remove") for option in options[1:26])) == names[26:]

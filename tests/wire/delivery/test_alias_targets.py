"""Each mailbox of an alias as a recipient of its own, and each message once in it (docs/reference/addresses.md)."""
import contextlib
import itertools

import pytest

import managesieve
import mta
import registry
from addresses import AliasSite
from fixtures import own_murder  # noqa: F401
from mta_queue import Queued, expand, mailbox_of, note
from roost import reload, wait_for


def start_cluster():
    relay = mta.Smtp()
    m = AliasSite(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits={"smtp_backend": "host", "smtp_host": relay.address}, sieve=True)
    m.companions.append(relay)
    m.relay = relay
    return m.open({})


@pytest.fixture
def name(request):
    """Makes the names of one test."""
    number = request.node.location[1]
    return lambda word: f"{word}{number}"


def add_users(m, name, *words):
    """They take turns on the two servers."""
    for i, word in enumerate(words):
        m.create_account(name(word), ("backenda", "backendb")[i % 2])
    m.wait_for_frontend()
    return [name(word) for word in words]


def add_alias(m, alias, *targets):
    m.alias("add", f"{alias}@example.org", *targets)
    return f"{alias}@example.org"


def set_full(m, user, is_full):
    with m.imap("admin", member=m.front) as admin:
        assert not is_full or admin.append(f"user/{user}", None, None, b"\r\nx\r\n")[0] == "OK"
        assert admin.setquota(f"user/{user}", "(MESSAGE 0)" if is_full else "()")[0] == "OK"


def copies(m, message, *users):
    return [m.copies(message, f"user/{user}") for user in users]


def pass_redirects_on(m, count):
    """Delivers redirects until there have been COUNT."""
    for number in range(count):
        mail = wait_for(lambda: m.relay.mails()[number:], f"redirect {number + 1}")[0]
        # A filter replaces its own fields, and a lost reply makes the MTA repeat the delivery.
        queued = Queued(m, b"X-Spam-Score: 0\r\n" + mail.text.replace(b"X-Spam-Score: 1\r\n", b""), mail.recipients)
        assert not queued.attempt(loses_replies=True).attempt().waiting
    assert len(m.relay.mails()) == count
    m.relay.accepted.clear()


@pytest.mark.smoke
def test_a_full_mailbox_waits_alone(m, name):
    ann, bob, dan = add_users(m, name, "ann", "bob", "dan")
    sales, support = add_alias(m, name("sales"), ann, bob), add_alias(m, name("support"), bob, dan)
    set_full(m, dan, True)
    queued = Queued(m, text := note(name("order")), [sales, support]).attempt()
    assert list(map(mailbox_of, queued.waiting)) == [dan] and copies(m, text, ann, bob, dan) == [1, 1, 0]

    set_full(m, dan, False)
    m.roost("user", "rename", dan, name("daniel"))
    add_users(m, name, "dan")
    m.alias("delete", support)
    assert not queued.attempt().waiting and copies(m, text, name("daniel"), dan) == [1, 0]


def test_a_joint_reply_delays_nobody_else(m, name):
    ann, bob, dan = add_users(m, name, "ann", "bob", "dan")
    m.registry.put("account/" + "2" * 32, {"name": name("hal"), "state": "empty", "generation": 1})
    m.registry.put("name/" + name("hal"), {"account": "2" * 32})
    sales, support = add_alias(m, name("sales"), ann, bob), add_alias(m, name("support"), bob, dan, name("hal"))
    joint = Queued(m, text := note(name("order")), [sales, support], asks=False).attempt().attempt()
    split = Queued(m, other := note(name("other")), [support]).attempt()
    assert joint.waiting == [support] and "no INBOX" in str(joint.replies[support]) and list(map(mailbox_of, split.waiting)) == [name("hal")]
    assert copies(m, text, ann, bob, dan) == [1, 1, 1]
    m.add_user(name("hal"))
    wait_for(lambda: not joint.attempt().waiting, "the new INBOX gets the message")
    assert not split.attempt().waiting and copies(m, text, bob, dan, name("hal")) == copies(m, other, bob, dan, name("hal")) == [1, 1, 1]


def test_a_deleted_member_is_the_only_bounce(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    queued = Queued(m, note(name("order")), [add_alias(m, name("sales"), ann, bob)])
    m.roost("user", "delete", bob)
    add_users(m, name, "bob")
    assert list(map(mailbox_of, queued.attempt().bounced)) == [bob] and copies(m, queued.text, ann, bob) == [1, 0]


def test_waiting_mail_follows_its_account_and_not_the_name(m, name):
    ann, bob, cid, dan = add_users(m, name, "ann", "bob", "cid", "dan")
    queued = Queued(m, note(name("order")), [add_alias(m, name("sales"), ann, bob, cid, dan)])
    queued.attempt([address for address in queued.waiting if mailbox_of(address) == ann], loses_replies=True)
    m.roost("user", "move", ann, "backendb")
    m.roost("user", "move", bob, "backenda")
    m.roost("user", "rename", cid, renamed := name("sid"))
    m.roost("user", "delete", dan)
    m.create_account(dan, "backenda")
    m.wait_for_frontend()
    assert not queued.attempt().waiting and list(map(mailbox_of, queued.bounced)) == [dan]
    assert copies(m, queued.text, ann, bob, renamed, dan) == [1, 1, 1, 0]


def test_a_queued_folder_keeps_its_mail_through_a_rename(m, name):
    [ann], old, new = add_users(m, name, "ann"), name("Orders"), name("Old")
    m.roost("folder", "create", old)
    before = Queued(m, note(name("before")), [orders := add_alias(m, name("orders"), ann, "--folder", old)])
    m.roost("folder", "rename", old, new)
    m.roost("folder", "create", old)
    add_alias(m, name("orders"), "--folder", old)
    after = Queued(m, note(name("after")), [orders])
    assert not before.attempt().waiting and not after.attempt().waiting
    assert [m.copies(queued.text, folder) for queued in (before, after) for folder in (old, new)] == [0, 1, 1, 1]


@pytest.mark.parametrize("change", ["again", "above", "below"])
def test_a_queued_folder_keeps_its_mail_while_it_is_a_target(m, name, change):
    [ann], desk, inner, outer = add_users(m, name, change), name(change + "Desk"), name(change + "-inner"), name(change + "-outer")
    m.roost("folder", "create", desk)
    add_alias(m, outer, ann, add_alias(m, inner, ann, "--folder", desk))
    if change == "below":
        add_alias(m, outer, "--folder", desk)
    queued = Queued(m, note(name(change)), [f"{outer}@example.org"])
    if change == "above":
        add_alias(m, outer, "--folder", desk)
        m.roost("folder", "rename", desk, desk := desk + "New")
    else:
        m.alias("remove", f"{inner if change == 'again' else outer}@example.org", "--folder", desk)
    if change == "again":
        add_alias(m, inner, "--folder", desk)
    assert not queued.attempt().bounced and m.copies(queued.text, desk) == 1


@pytest.mark.smoke
def test_a_sender_cannot_use_the_address_of_a_target(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    m.roost("folder", "create", name("Desk"))
    add_alias(m, "", ann, bob)
    first, folder, _ = sorted(expand(m, add_alias(m, name("sales"), ann, bob, "--folder", name("Desk"))), key=lambda address: mailbox_of(address) != ann)
    other = add_alias(m, name("other"), ann, bob)
    for address in first, folder, "roost=x@example.org":
        assert m.ask("recipients", address) == m.ask("aliases", address) == m.ask("senders", address) == "NOTFOUND", "not even by the catch-all"
    mark, label, reference, proof, alias = first.split("=")
    forged = [f"{mark}={label}={reference}={proof}={other}", f"{mark}={label}={reference}={'0' * 16}={alias}", f"{mark}={label}=r{reference}={proof}={alias}",
              f"{mark}={label}={folder.split('=')[2]}={proof}={alias}", "roost=@example.org"]
    assert m.codes(*forged, first.upper()) == [550] * len(forged) + [250]
    assert "reserved" in m.alias("add", "Roost=x@example.org", ann, status=1)
    m.alias("delete", "@example.org")


def test_outside_addresses_stay_beside_the_targets(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    press, away = add_alias(m, name("press"), ann, bob, "office@agency.test"), add_alias(m, name("away"), "office@agency.test")
    local = press.replace("@", "=roost-local@")
    assert sorted(map(mailbox_of, expand(m, press))) == [ann, bob, "office"] and sorted(map(mailbox_of, expand(m, local))) == [ann, bob]
    assert m.ask("forwards", press) == f"OK office@agency.test,{local}" and m.ask("forwards", add_alias(m, name("team"), ann, bob)) == "NOTFOUND"
    text, [(code, _), (refusal, reason)] = m.send(local, away.replace("@", "=roost-local@"))
    assert (code, refusal) == (250, 550) and "spam" in str(reason) and copies(m, text, ann, bob) == [1, 1]


@pytest.mark.parametrize("order", ["forward", "backward", "together"])
def test_scripts_decide_once_for_each_address(m, name, order):
    ann, bob = add_users(m, name, order + "-ann", order + "-bob")
    aliases = [add_alias(m, name(order + word), ann, bob) for word in ("noise", "news", "pass", "more", "bills")]
    script = """require ["envelope", "fileinto", "mailbox"];
        if envelope :contains "to" "noise" { discard; }
        elsif envelope :contains "to" "pass" { redirect "far@outside.test"; }
        elsif envelope :contains "to" "bills" { fileinto :create "%s"; }"""
    managesieve.install(m.front.sieve, ann, script % "Bills")
    queued = Queued(m, b"Subject: no id, so that each redirect would be sent\r\n\r\n<x>\r\n", aliases)
    steps = {"forward": [[address] for address in queued.waiting], "backward": [[address] for address in reversed(queued.waiting)], "together": [None]}
    for step in steps[order]:
        queued.attempt(step, loses_replies=True)
    managesieve.install(m.front.sieve, ann, script % "Invoices")
    assert not queued.attempt().waiting
    with m.imap("admin", member=m.front) as admin:
        assert [admin.select(f"user/{box}")[1] for box in (ann, bob, f"{ann}/Bills", f"{ann}/Invoices")] == [[b"1"], [b"1"], [b"1"], [b"0"]]
    Queued(m, note(name("last")), aliases[2:3]).attempt()
    wait_for(lambda: any(b"last" in mail.text for mail in m.relay.mails()), "a later redirect")
    assert len(m.relay.mails()) == 2
    m.relay.accepted.clear()


def add_folder(m, mailbox, *server):
    with m.imap("admin", member=m.front) as admin:
        assert admin.xatom("CREATE", mailbox, *server)[0] == admin.setacl(mailbox, "anyone", "p")[0] == "OK"


@pytest.mark.parametrize("field", ["X-Original-To", "Envelope-To"])
def test_a_script_may_know_the_alias_from_a_field_of_the_mta(m, name, field):
    [ann] = add_users(m, name, field.lower())
    managesieve.install(m.front.sieve, ann, f"""require ["fileinto", "mailbox"];
        if address :localpart "{field}" "noise" {{ discard; }} elsif header :contains "{field}" "bills" {{ fileinto :create "Bills"; }}""")
    queued = Queued(m, note(name(field)), [f"{ann}@example.org"])
    for alias in ("noise", "news", "bills") * 2:
        assert m.send(*queued.waiting, message=f"{field}: {alias}@example.org\r\n".encode() + queued.text)[1][0][0] == 250
    assert copies(m, queued.text, ann, f"{ann}/Bills") == [1, 1]


@pytest.mark.parametrize("detail", ["", "+Lists"])
def test_a_script_that_fails_for_one_alias_still_decides_for_the_others(m, name, detail):
    [ann] = add_users(m, name, prefix := "fail" + detail[1:].lower())
    for folder in "Lists", "Bills":
        add_folder(m, f"user/{ann}/{folder}")
    aliases = {word: add_alias(m, name(prefix + word), ann).replace("@", detail + "@") for word in ("noise", "broken", "bills")}
    script = """require ["envelope", "fileinto"];
        if envelope :contains "to" "noise" { discard; } elsif envelope :contains "to" "broken" { fileinto "Missing"; } else { fileinto "Bills"; }"""
    managesieve.install(m.front.sieve, ann, script)
    for order in itertools.permutations(aliases):
        queued = Queued(m, note(name(prefix + "-".join(order))), [aliases[word] for word in order])
        for address in queued.waiting:
            queued.attempt([address], loses_replies=True)
        assert not queued.attempt().waiting
        assert copies(m, queued.text, ann + detail.replace("+", "/"), f"{ann}/Bills") == [1, 1], order


def test_a_copy_for_a_folder_on_another_server_leaves_one_for_the_inbox(m, name):
    [ann] = add_users(m, name, "ann")
    add_folder(m, f"user/{ann}/far", "backendb")
    managesieve.install(m.front.sieve, ann, "keep;")
    queued = Queued(m, note(name("order")), [f"{ann}+far@example.org", f"{ann}@example.org"])
    for address in queued.waiting * 2:
        queued.attempt([address], loses_replies=True)
    wait_for(lambda: m.copies(queued.text, f"user/{ann}/far"), "the other server has its copy")
    assert copies(m, queued.text, ann, f"{ann}/far") == [1, 1]


def test_a_folder_on_another_server_gets_one_copy(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    m.roost("folder", "create", name("Far"), "backendb")
    m.roost("acl", "set", name("Far"), ann, "write")
    managesieve.install(m.front.sieve, ann, f'require ["envelope", "fileinto"]; if envelope :matches "to" "*" {{ fileinto "Shared Folders/{name("Far")}"; }}')
    queued = Queued(m, note(name("order")), [add_alias(m, name("one"), ann, bob), add_alias(m, name("two"), ann, bob)])
    for address in queued.waiting:
        queued.attempt([address])
    last = Queued(m, note(name("last")), [f"{ann}@example.org"]).attempt()
    wait_for(lambda: m.copies(last.text, name("Far")), "a later filing")
    assert m.copies(queued.text, name("Far")) == 1


def test_a_message_that_is_sent_twice_arrives_twice(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    sales, text = add_alias(m, name("sales"), ann, bob), note(name("order"))
    for _ in range(2):
        Queued(m, text, [sales]).attempt()
        assert m.send(sales, message=text)[1][0][0] == 250
    assert copies(m, text, ann, bob) == [4, 4]
    with m.imap("admin", member=m.front, mailbox=f"user/{ann}") as admin:
        stored = admin.fetch("1", "(BODY.PEEK[])")[1][0][1]
    for resent in stored, stored, b"X-Roost-Redirected-By: eve@example.org\r\n" + stored.replace(b"\r\ntext", b"\r\nother text"):
        assert m.send(f"{ann}@example.org", message=resent)[1][0][0] == 250
    assert copies(m, text, ann) == [7]


def test_a_repetition_may_have_other_fields_of_its_attempt(m, name):
    [ann] = add_users(m, name, "ann")
    queued = Queued(m, note(name("order")), [f"{ann}@example.org"])
    for day in b"Fri", b"Sat":
        assert m.send(*queued.waiting, message=b"Delivery-date: %s\r\n" % day + queued.text)[1][0][0] == 250
    assert copies(m, queued.text, ann) == [1]


@pytest.mark.smoke
def test_users_who_forward_to_each_other_get_one_copy(m, name):
    users = add_users(m, name, "ann", "bob", "cid")
    for user in users:
        m.roost("user", "forward", user, *(f"{other}@example.org" for other in users if other != user))
    registry.wait_for_copies(m)
    queued = Queued(m, b"X-Spam-Score: 1\r\n" + note(name("order")), [f"{users[0]}@example.org"]).attempt()
    pass_redirects_on(m, 6)
    assert copies(m, queued.text, *users) == [1, 1, 1]


def test_a_circle_without_copies_loses_nothing(m, name):
    ann, bob = add_users(m, name, "ann", "bob")
    managesieve.install(m.front.sieve, ann, f'redirect "{bob}@example.org";')
    managesieve.install(m.front.sieve, bob, f'redirect "{ann}@example.org";')
    queued = Queued(m, note(name("order")), [add_alias(m, name("both"), ann, bob)]).attempt()
    pass_redirects_on(m, 4)
    assert copies(m, queued.text, ann, bob) == [1, 1]

    queued = Queued(m, note(name("later")), [f"{ann}@example.org"]).attempt()
    with contextlib.closing(managesieve.ManageSieve(m.front.sieve, ann)) as client:
        client.ok('SETACTIVE ""')
    pass_redirects_on(m, 2)
    assert copies(m, queued.text, ann, bob) == [1, 0], "her script has gone meanwhile"


def test_a_long_list_comes_in_several_replies(m, name):
    ids = [f"{number:032x}" for number in range(0xa000, 0xa000 + 500)]
    alias = f"{'x' * 280}@example.org"
    for number, account in enumerate(ids):
        m.registry.put(f"account/{account}", {"name": f"clerk{number}", "state": "empty", "generation": 1})
    m.registry.put(f"alias/{alias}", {"accounts": ids})
    m.wait_for_frontend()
    *first, rest = m.ask("aliases", alias).removeprefix("OK ").split(",")
    assert m.codes(rest) == [451], "the MTA has to look it up"
    m.registry.put(f"alias/{alias}", {"accounts": ids[1:]})
    m.wait_for_frontend()
    assert list(map(mailbox_of, first + expand(m, rest))) == [f"clerk{number}" for number in range(500)]


def test_the_released_form_stays_without_the_key(own_murder, name):  # noqa: F811
    ann, bob = add_users(own_murder, name, "ann", "bob")
    queued = Queued(own_murder, note("order"), [sales := add_alias(own_murder, "sales", ann, bob)])
    reload(own_murder.front, socketmap_splits_aliases="no")
    assert own_murder.ask("aliases", sales) == "NOTFOUND" and not queued.attempt().waiting and copies(own_murder, queued.text, ann, bob) == [1, 1]


def test_capitals_beyond_ascii_find_what_postfix_has_found(m, name):
    ann, bob, eve = add_users(m, name, "ann", "bob", "eve")
    m.registry.put("alias/büro@example.org", {"accounts": [m.registry.account(user)["id"] for user in (ann, bob)]})
    add_alias(m, "", eve)
    split, joint = (Queued(m, note(name(f"order{asks}")), ["BÜRO+x@example.org"], asks).attempt() for asks in (True, False))
    assert len(split.replies) == 2 and copies(m, split.text, ann, bob, eve) == copies(m, joint.text, ann, bob, eve) == [1, 1, 0]
    m.alias("delete", "@example.org")


def test_what_an_mta_accepts_is_stored(m, name):
    [ann] = add_users(m, name, "ann")
    text, [(code, _)] = m.send(f"{ann}@example.org", message=note(name("invoice"), "a\0b\0"))
    with m.imap("admin", member=m.front, mailbox=f"user/{ann}") as admin:
        assert code == 250 and admin.fetch("1", "(BODY.PEEK[TEXT])")[1][0][1] == b"a\x80b\x80\r\n"

"""JMAP for Contacts (RFC 9610) and Sieve's address books (RFC 6134), on the cards of CardDAV."""
import base64

import pytest

import jmap
from dav import administer, card, grant, unfold
from jmap_push import EventSource
from roost import wait_for

CONTACTS = jmap.URN + "contacts"
USING = [*jmap.USING, CONTACTS]
NO_RIGHTS = dict.fromkeys(("mayRead", "mayWrite", "mayShare", "mayDelete"), False)
READ = {**NO_RIGHTS, "mayRead": True}
WRITE = {**READ, "mayWrite": True}
PNG = b"\x89PNG\r\n\x1a\n" + bytes(range(256))


def attempt(user, method, **arguments):
    name, result, _ = user.mail.responses((method, arguments), using=USING)[0]
    return result["type"] if name == "error" else result


def call(user, method, **arguments):
    result = attempt(user, method, **arguments)
    assert isinstance(result, dict), result
    return result


def books(user, **arguments):
    return {book["name"]: book for book in call(user, "AddressBook/get", **arguments)["list"]}


def cards(user, **arguments):
    return {c["uid"]: c for c in call(user, "ContactCard/get", **arguments)["list"]}


def create(user, type, value, **arguments):
    result = call(user, f"{type}/set", create={"new": value}, **arguments)
    assert result["created"], result
    return result["created"]["new"]["id"]


def refusal(user, type, **arguments):
    """The type of the only SetError, or None."""
    result = call(user, f"{type}/set", **arguments)
    return next((error["type"] for key in ("notCreated", "notUpdated", "notDestroyed") for error in (result[key] or {}).values()), None)


def default_book(user):
    return {books(user)["Contacts"]["id"]: True}


def changes(user, state, type="ContactCard"):
    result = call(user, f"{type}/changes", sinceState=state)
    return result["created"], result["updated"], result["destroyed"]


def state_of(user, type="ContactCard"):
    return call(user, f"{type}/get", ids=[])["state"]


@pytest.mark.smoke
def test_both_protocols_change_the_same_cards(ann):
    assert ann.mail.session()["accounts"][ann.mail.account]["accountCapabilities"][CONTACTS] == {"maxAddressBooksPerCard": 1, "mayCreateAddressBook": True}
    book, empty = default_book(ann), state_of(ann)
    own_lines = ['x-pet;kind="cat":Tom', "item1.URL;type=pref:http\\://example.org", "item1.X-ABLabel:_$!<HomePage>!$_"]
    path = ann.add(card(*own_lines, "TEL;type=CELL;X-SIM=2:123", uid="carol"))
    before = cards(ann)["carol"]
    id, (key,) = before["id"], before["phones"]
    assert before["name"]["full"] == "Carol Clark" and before["addressBookIds"] == book and before["phones"][key]["features"] == {"mobile": True}
    assert changes(ann, empty) == ([id], [], [])

    state = state_of(ann)
    r = call(ann, "ContactCard/set", ifInState=state,
             update={id: {f"phones/{key}/number": "456", "emails/e": {"address": "c@example.org"}, "example.org:mood": {"good": True}}})
    assert r["oldState"] == state and set(r["updated"][id] or {}) <= {"updated"} and changes(ann, state) == ([], [id], [])
    lines = unfold(ann.get(path).text)
    assert set(own_lines) < set(lines) and f"TEL;TYPE=cell;X-SIM=2;PROP-ID={key}:456" in lines and "EMAIL;PROP-ID=e:c@example.org" in lines
    assert ann.put(path, ann.get(path).text.replace("c@example.org", "d@example.org")).status in (200, 204)
    assert call(ann, "ContactCard/get", ids=[id, "K0", "K" + "0" * 16], properties=["emails", "example.org:mood"]) | {"state": 0} == {
        "accountId": ann.mail.account, "state": 0, "notFound": ["K0", "K" + "0" * 16],
        "list": [{"id": id, "emails": {"e": {"address": "d@example.org"}}, "example.org:mood": {"good": True}}]}

    state, token = state_of(ann), ann.sync(ann.addressbook).token
    assert call(ann, "ContactCard/set", update={id: {"uid": "carol"}})["newState"] == state
    r = call(ann, "ContactCard/set", destroy=[id], create={"g": {"addressBookIds": book, "kind": "group", "name": {"full": "Team"}, "members": {"urn:a": True}}})
    assert set(r["created"]["g"]) == {"id", "@type", "version", "uid", "created", "updated"}
    assert changes(ann, state) == ([r["created"]["g"]["id"]], [], [id])
    synced = ann.sync(ann.addressbook, token, ["A:address-data"])
    assert synced.pop(path).status == 404
    assert {"VERSION:3.0", "X-ADDRESSBOOKSERVER-KIND:group", "X-ADDRESSBOOKSERVER-MEMBER:urn:a"} < set(unfold(synced.only["A:address-data"]))


@pytest.mark.smoke
def test_ids_are_stable(ann):
    first, other = default_book(ann), ann.make_addressbook("Other")
    second = {books(ann)["Other"]["id"]: True}
    ann.add(card(uid=None))
    (nameless,) = cards(ann).values()
    assert refusal(ann, "ContactCard", update={nameless["id"]: {"addressBookIds": second}}) is None
    assert cards(ann)[nameless["uid"]]["id"] == nameless["id"] and ann.members(ann.addressbook) == [] and len(ann.members(other)) == 1

    id = create(ann, "ContactCard", {"addressBookIds": first, "uid": "twin"})
    ann.add(card(uid="twin"), other)
    twins = call(ann, "ContactCard/query", filter={"uid": "twin"})["ids"]
    assert len(set(twins)) == 2 and id in twins
    assert refusal(ann, "ContactCard", update={id: {"addressBookIds": second}}) == "invalidProperties"


@pytest.mark.smoke
def test_invalid_cards_are_refused(ann, bob):
    book = default_book(ann)
    id = create(ann, "ContactCard", {"addressBookIds": book, "uid": "a"})
    state = state_of(ann)
    wrong = [{"addressBookIds": {}}, {"addressBookIds": default_book(bob)}, {"addressBookIds": {**book, "x": True}}, {"id": "x"}, {"uid": "a\nb"}, {"uid": 1},
             {"emails": {"e": {}}}, {"name": "Ann"}, {"version": "9"}, {"media": {"m": {"kind": "photo", "blobId": "missing"}}},
             {"media": {"m": {"kind": "photo", "blobId": ann.mail.upload(b"<script>"), "mediaType": "image/png"}}}]
    r = call(ann, "ContactCard/set", create={f"k{i}": {"addressBookIds": book, **value} for i, value in enumerate(wrong)})
    assert [error["type"] for error in r["notCreated"].values()] == ["invalidProperties"] * len(wrong)
    assert {refusal(ann, "ContactCard", update={id: value}) for value in wrong} == {"invalidProperties"}
    assert refusal(ann, "ContactCard", create={"k": {"addressBookIds": book, "uid": "a"}}) == "alreadyExists"
    assert refusal(bob, "ContactCard", update={id: {}}) == refusal(bob, "ContactCard", destroy=[id]) == "notFound"
    assert attempt(ann, "ContactCard/get", properties=["colour"]) == attempt(ann, "ContactCard/set", onDestroyRemoveContents=True) == "invalidArguments"
    assert state_of(ann) == state


@pytest.mark.smoke
def test_photos_are_blobs(ann, bob):
    uri = "data:image/png;base64," + base64.b64encode(PNG).decode()
    media = {"a": {"kind": "photo", "blobId": ann.mail.upload(PNG)}, "b": {"kind": "logo", "uri": uri}}
    id = create(ann, "ContactCard", {"addressBookIds": default_book(ann), "uid": "p", "media": media})
    media = cards(ann)["p"]["media"]
    assert media["a"] == {"kind": "photo", "mediaType": "image/png", "blobId": media["b"]["blobId"]}
    assert ann.mail.download(media["a"]["blobId"]) == PNG and bob.mail.try_download(media["a"]["blobId"]).status == 404
    assert refusal(ann, "ContactCard", update={id: {"media/b": None}}) is None
    (path,) = ann.members(ann.addressbook)
    assert [line for line in unfold(ann.get(path).text) if line.startswith(("PHOTO", "LOGO", "JSPROP"))] == [
        "PHOTO;PROP-ID=a;ENCODING=b;TYPE=PNG:" + uri.partition(",")[2]]


@pytest.mark.smoke
def test_queries(ann):
    ann.add(card("EMAIL:zoe@example.org", "NOTE:met in Köln", "REV:20200101T000000Z", uid="z", fn="Zoë Adams", n="Adams;Zoë;;;"))
    ann.add(card("ORG:Ship Yard", "TEL:555", "CATEGORIES:sailing", uid="b", fn="Bo Young", n="Young;Bo;;;"), ann.make_addressbook("Other"))
    ann.add(card("X-ADDRESSBOOKSERVER-KIND:group", "X-ADDRESSBOOKSERVER-MEMBER:urn:z", uid="g", fn="Team", n=None))
    uids = {c["id"]: uid for uid, c in cards(ann, properties=["uid"]).items()}
    by_name = [{"property": "name/given"}]

    def find(filter, sort=by_name):
        return "".join(uids[id] for id in call(ann, "ContactCard/query", filter=filter, sort=sort)["ids"])
    for filter, expected in [({}, "gbz"), ({"inAddressBook": books(ann)["Other"]["id"]}, "b"), ({"kind": "individual"}, "bz"), ({"hasMember": "urn:z"}, "g"),
                             ({"text": "KÖLN zoë"}, "z"), ({"text": '"yard ship"'}, ""), ({"text": "sailing 'ship yard'"}, "b"), ({"text": "surname"}, ""),
                             ({"name/surname": "bo"}, ""), ({"name": "bo", "phone": "55"}, "b"), ({"updatedBefore": "2021-01-01T00:00:00Z"}, "z"),
                             ({"operator": "NOT", "conditions": [{"email": "zoe"}, {"uid": "g"}]}, "b")]:
        assert find(filter) == expected, filter
    assert find(None, [{"property": "name/surname", "isAscending": False}]) == "bzg"
    assert attempt(ann, "ContactCard/query", filter={"colour": "x"}) == attempt(ann, "ContactCard/query", filter={"text": "a " * 101}) == "unsupportedFilter"
    assert attempt(ann, "ContactCard/query", filter={"createdAfter": "x"}) == "invalidArguments"
    assert attempt(ann, "ContactCard/query", sort=[{"property": "kind"}]) == "unsupportedSort"

    state = call(ann, "ContactCard/query", sort=by_name)["queryState"]
    ann.add(card(uid="c"))
    r = call(ann, "ContactCard/queryChanges", sort=by_name, sinceQueryState=state)
    assert r["removed"] == [] and r["added"] == [{"id": cards(ann)["c"]["id"], "index": 2}]


@pytest.mark.smoke
def test_address_books(ann):
    first, state = books(ann)["Contacts"], state_of(ann, "AddressBook")
    assert first == {"id": first["id"], "name": "Contacts", "description": None, "sortOrder": 0, "isDefault": True, "isSubscribed": True, "shareWith": None,
                     "myRights": dict.fromkeys(NO_RIGHTS, True)}
    made, added = (r[1] for r in ann.mail.responses(
        ("AddressBook/set", {"create": {"b": {"name": "R&D <1>", "description": "Lab", "sortOrder": 2}}, "onSuccessSetIsDefault": "#b"}),
        ("ContactCard/set", {"create": {"c": {"addressBookIds": {"#b": True}}}}), using=USING))
    id = made["created"]["b"]["id"]
    assert made["created"]["b"]["isDefault"] and made["updated"] == {first["id"]: {"isDefault": False}}
    assert changes(ann, state, "AddressBook") == ([id], [first["id"]], [])
    (path,) = set(ann.members(ann.addressbooks)) - {ann.addressbook}
    found = ann.propfind(path, "D:displayname", "A:addressbook-description").only
    assert (found["D:displayname"], found["A:addressbook-description"]) == ("R&D <1>", "Lab")

    assert refusal(ann, "AddressBook", update={id: {"name": "Work", "description": None, "isSubscribed": False}}) is None
    assert [books(ann)["Work"][key] for key in ("description", "sortOrder", "isSubscribed")] == [None, 2, False]
    for patch in {"name": ""}, {"name": "x" * 256}, {"sortOrder": -1}, {"isDefault": False}, {"description": 1}, {"shareWith": {"nobody": READ}}:
        assert refusal(ann, "AddressBook", update={id: patch}) == "invalidProperties", patch
    state = state_of(ann)
    assert refusal(ann, "AddressBook", destroy=[id], onSuccessSetIsDefault=first["id"]) == "addressBookHasContents" and books(ann)["Work"]["isDefault"]
    assert refusal(ann, "AddressBook", destroy=[id], onDestroyRemoveContents=True) is None
    assert books(ann) == {"Contacts": first} and changes(ann, state) == ([], [], [added["created"]["c"]["id"]])


@pytest.mark.smoke
def test_a_long_name_from_carddav_is_shortened(ann):
    ann.make_addressbook("Long", f"<D:displayname>{'é' * 200}</D:displayname>")
    assert "é" * 127 in books(ann)


def test_sharing_and_copying(ann, bob):
    at_ann = {"accountId": ann.mail.account}
    secret = create(ann, "ContactCard", {"addressBookIds": default_book(ann)})
    wait_for(lambda: ann.mail.call("Principal/query", filter={"name": bob.name})["ids"], "Ann's server knows Bob")
    book = create(ann, "AddressBook", {"name": "Club", "shareWith": {bob.mail.account: READ}})
    (path,) = set(ann.members(ann.addressbooks)) - {ann.addressbook}
    ann.add(card("X-OWN;a=b:c", uid="member"), path)
    wait_for(lambda: ann.mail.account in bob.mail.session()["accounts"], "the frontend knows the share")
    account = bob.mail.session()["accounts"][ann.mail.account]
    assert account["isReadOnly"] and {uri.removeprefix(jmap.URN) for uri in account["accountCapabilities"]} == {"core", "blob", "contacts", "principals:owner"}
    assert attempt(bob, "Mailbox/get", **at_ann) == "accountNotSupportedByMethod"
    (notice,) = wait_for(lambda: bob.mail.call("ShareNotification/get")["list"], "the notification has arrived")
    assert (notice["objectType"], notice["objectId"], notice["newRights"]) == ("AddressBook", book, READ)

    (shared,) = books(bob, **at_ann).values()
    assert (shared["myRights"], shared["shareWith"], shared["isSubscribed"]) == (READ, None, False)
    (id,) = call(bob, "ContactCard/query", **at_ann)["ids"]
    assert call(bob, "ContactCard/get", ids=[secret], **at_ann)["notFound"] == [secret]
    assert bob.mail.try_download("C" + secret, account=ann.mail.account).status == 404
    for type, change in [("ContactCard", {"update": {id: {"kind": "org"}}}), ("ContactCard", {"destroy": [id]}),
                         ("ContactCard", {"create": {"k": {"addressBookIds": {book: True}}}}), ("AddressBook", {"create": {"k": {"name": "Mine"}}}),
                         ("AddressBook", {"update": {book: {"shareWith": {bob.mail.account: WRITE}}}}), ("AddressBook", {"destroy": [book]})]:
        assert refusal(bob, type, **change, **at_ann) == "forbidden", change
    assert refusal(bob, "AddressBook", update={book: {"name": "Ann's"}}, **at_ann) is None and "Club" in books(ann)

    assert refusal(ann, "AddressBook", update={book: {f"shareWith/{bob.mail.account}": {**WRITE, "mayShare": True}}}) is None
    assert refusal(bob, "AddressBook", update={book: {f"shareWith/{bob.mail.account}/mayDelete": True}}, **at_ann) == "forbidden"
    photo = {"p": {"kind": "photo", "blobId": bob.mail.upload(PNG, account=ann.mail.account)}}
    assert refusal(bob, "ContactCard", update={id: {"media": photo}}, **at_ann) is None
    copies = {"a": {"id": id, "addressBookIds": default_book(bob), "kind": "org"}, "b": {"id": secret, "addressBookIds": default_book(bob)}}
    copied, destroyed = (r[1] for r in bob.mail.responses(
        ("ContactCard/copy", {"fromAccountId": ann.mail.account, "create": copies, "onSuccessDestroyOriginal": True}), using=USING))
    assert list(copied["created"]) == ["a"] and copied["notCreated"]["b"]["type"] == "notFound" and destroyed["destroyed"] == [id]
    copy = cards(bob)["member"]
    assert copy["kind"] == "org" and bob.mail.download(copy["media"]["p"]["blobId"]) == PNG
    assert "X-OWN;a=b:c" in unfold(bob.get(bob.members(bob.addressbook)[0]).text)

    assert refusal(ann, "AddressBook", update={book: {"shareWith": None}}) is None
    assert attempt(bob, "ContactCard/get", **at_ann) == "accountNotFound"


@pytest.mark.smoke
def test_a_resent_call_takes_effect_once(ann, dav_cluster):
    def send_twice(method, **arguments):
        first, second = jmap.send_twice(dav_cluster.members["backenda1"], ann.name, ann.mail.account, method, arguments, USING)
        assert second["oldState"] is None and second["newState"] == first["newState"] and second["destroyed"] == first["destroyed"]
        assert second["created"]["k"]["id"] == first["created"]["k"]["id"] and list(second["updated"]) == list(first["updated"])
        assert not (second["notCreated"] or second["notUpdated"] or second["notDestroyed"])
    book = default_book(ann)
    kept, doomed = (create(ann, "ContactCard", {"addressBookIds": book, "keywords": {"a": True}}) for _ in range(2))
    send_twice("ContactCard/set", ifInState=state_of(ann), create={"k": {"addressBookIds": book}}, update={kept: {"keywords/a": None}}, destroy=[doomed])
    assert len(ann.members(ann.addressbook)) == 2
    send_twice("AddressBook/set", create={"k": {"name": "New"}}, update={next(iter(book)): {"name": "Old"}}, destroy=[create(ann, "AddressBook", {"name": "x"})])
    assert set(books(ann)) == {"New", "Old"}


def test_push_reports_contacts_only_after_their_first_use(ann, dav_cluster):
    def pushed_types():
        with jmap.attempts(dav_cluster.members["backenda1"], ann.name, ann.mail.account) as send:
            return {"AddressBook", "ContactCard"} & set(send("Roost/states", {}))
    assert not pushed_types() and "#addressbooks" not in administer(dav_cluster, "user", "show", ann.name)
    ann.add(card())
    assert not pushed_types()
    state_of(ann)
    with EventSource(ann.mail, types="ContactCard") as source:
        ann.add(card())
        wanted = state_of(ann)
        wait_for(lambda: source.change()[ann.mail.account]["ContactCard"] == wanted, "the new state is pushed")


def test_a_share_through_a_group_pushes_no_mail_types(ann, bob, dav_cluster):
    at_ann, group = {"accountId": ann.mail.account}, "club-" + bob.name
    ann.add(card(uid="first"))
    administer(dav_cluster, "group", "create", group)
    administer(dav_cluster, "group", "add", group, bob.name)
    grant(dav_cluster, ann.addressbook, "group:" + group, "lr9")
    wait_for(lambda: ann.mail.account in bob.mail.session()["accounts"], "the frontend knows the share")
    wait_for(lambda: attempt(bob, "ContactCard/get", **at_ann) != "accountNotFound", "Ann's server knows the group")
    assert list(cards(bob, **at_ann)) == ["first"]
    with EventSource(bob.mail, last_id="unknown") as source:
        assert set(wait_for(lambda: source.change().get(ann.mail.account), "the account's states are pushed")) == {"ContactCard"}


@pytest.mark.smoke
def test_a_card_with_too_many_values_can_only_be_read_and_destroyed(ann):
    ann.add(card("CATEGORIES:" + "a," * 100_000, uid="large"))
    large = cards(ann)["large"]
    assert large["name"]["full"] == "Carol Clark" and "keywords" not in large
    assert refusal(ann, "ContactCard", update={large["id"]: {"kind": "org"}}) == "tooLarge"
    assert refusal(ann, "ContactCard", destroy=[large["id"]]) is None


@pytest.fixture
def is_listed(ann):
    """A function (address, list) that delivers a message from that address to Ann."""
    script = '''require ["extlists", "imap4flags", "variables"];
        if header :matches "Subject" "*" { set "list" "${1}"; }
        if not valid_ext_list "${list}" { addflag "invalid"; } elsif address :list "From" "${list}" { addflag "listed"; }'''
    ann.mail.call("SieveScript/set", create={"s": {"name": "lists", "blobId": ann.mail.upload(script.encode())}}, onSuccessActivateScript="#s")

    def deliver(address, name):
        ann.mail.deliver(jmap.message(name, From=address))
        ann.mail.imap("EXAMINE INBOX")
        flags = ann.mail.imap("FETCH * FLAGS")[0]
        return None if "invalid" in flags else "listed" in flags
    return deliver


def test_sieve_reads_the_address_books(ann, bob, is_listed):
    assert is_listed("a@example.net", ":addrbook:default") is False and is_listed("a@example.net", ":addrbook:Work") is None
    bob.add(card("EMAIL:b@example.net"))
    path = ann.add(card("EMAIL:first@example.net", "item1.EMAIL;TYPE=work:A@Example.net"))
    assert is_listed("a@example.net", "urn:ietf:params:sieve:addrbook:default") and not is_listed("b@example.net", ":addrbook:default")
    ann.add(card("EMAIL:c@example.net"))
    assert is_listed("c@example.net", ":addrbook:default") and is_listed("a@example.net", ":addrbook:Default")
    assert ann.delete(path).status == 204
    assert not is_listed("a@example.net", ":addrbook:default") and is_listed("c@example.net", ":addrbook:default")

    ann.add(card("EMAIL:w@example.net"), ann.make_addressbook("Work", "<D:displayname>My Team</D:displayname>"))
    assert is_listed("w@example.net", ":addrbook:Work") and is_listed("w@example.net", ":addrbook:my%20team")
    assert not is_listed("w@example.net", ":addrbook:default")
    call(ann, "AddressBook/set", onSuccessSetIsDefault=books(ann)["My Team"]["id"])
    assert is_listed("w@example.net", ":addrbook:default")


@pytest.mark.smoke
def test_a_sender_cannot_use_up_the_steps_of_a_script(ann, is_listed):
    """Comparing each address with each member would take more than sieve_max_steps."""
    ann.add(card(*(f"EMAIL:{i}{'x' * 200}@example.net" for i in range(3000)), "EMAIL:Last@example.net"))
    assert is_listed("".join(f"a{i}@example.net,\r\n " for i in range(1500)) + "last@example.net", ":addrbook:default")

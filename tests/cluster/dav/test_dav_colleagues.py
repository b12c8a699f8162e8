"""The address book of a domain's colleagues, in CardDAV and JMAP."""
import contextlib

import pytest

import jmap
from api import Api, basic
from dav import Client, card, document, prop, unfold
from roost import PASSWORD, wait_for
from tools import run

pytestmark = pytest.mark.sanitized
USING = [*jmap.USING, jmap.URN + "contacts"]


@pytest.fixture(scope="module", name="m")
def cluster():
    m = jmap.JmapCluster({"backenda": ["backenda1", "backenda2"]}, virtdomains="userid", defaultdomain="example.org").start()
    m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    wait_for(lambda: m.api.request("POST", "/domains", {"name": "other.example"}).status == 201, "the cluster keeps accounts")
    m.create_account("tom@other.example")
    yield m
    m.stop()


@pytest.fixture
def reader(m):
    """Returns the client of a user, with the path .book."""
    def connect(name):
        user = clients.enter_context(contextlib.closing(Client(m.front, name)))
        user.book = user.addressbooks + "anyone.Colleagues/"
        return user
    with contextlib.ExitStack() as clients:
        yield connect


def add_domain(m, domain, *users):
    m.roost("domain", "create", domain, "--address-book")
    for user in users:
        m.create_account(f"{user}@{domain}")


def listed(user):
    """The path and the lines of each card, by its first address."""
    found = {href: unfold(entry["A:address-data"]) for href, entry in user.report(user.book, "A:addressbook-query", prop("A:address-data")).items()}
    return {next(line for line in lines if line.startswith("EMAIL")).partition(":")[2]: (href, lines) for href, lines in found.items()}


def local_parts(user):
    return {address.partition("@")[0] for address in listed(user)}


def is_refused(user, token):
    r = user.request("REPORT", user.book, document("D:sync-collection", f"<D:sync-token>{token}</D:sync-token>{prop('D:getetag')}"))
    return r.refusal == (403, "D:valid-sync-token")


def call(user, method, **arguments):
    """The result, or the type of the error."""
    name, result, _ = user.mail.responses((method, arguments), using=USING)[0]
    return result["type"] if name == "error" else result


def test_the_book_follows_the_domains_accounts(m, reader):
    m.roost("domain", "create", "one.example")
    for name in "ann", "boss", "eve", "gone":
        m.create_account(f"{name}@one.example")
    m.create_account("hall@one.example", "--room", "--display-name", "Great Hall")
    m.roost("user", "set", "eve@one.example", "--display-name", "Eve, <the> Ünly; Evans")
    m.roost("domain", "set", "one.example", "--add-admin", "boss")
    for alias, *targets in [("info", "ann@one.example"), ("e.evans", "eve@one.example"), ("ee", "e.evans@one.example", "eve@one.example"),
                            ("old", "gone@one.example"), ("team", "eve@one.example", "gone@one.example"), ("out", "pat@example.net"), ("", "ann@one.example"),
                            ("secret", "ann@one.example", "--hidden")]:
        m.roost("alias", "add", f"{alias}@one.example", *targets)
    ann, tom, boss = reader("ann@one.example"), reader("tom@other.example"), Api(m.api.address, basic("boss@one.example", PASSWORD))
    assert ann.members(ann.addressbooks) == [ann.addressbook] and ann.get(ann.book).status == 404

    boss.refused(403, "PATCH", "/domains/other.example", {"address_book": True})
    boss.refused(403, "PATCH", "/domains/one.example", {"address_book": True, "quota": None})
    assert boss.patch("/domains/one.example", {"address_book": True})["address_book"] and m.json("domain", "show", "one.example")["address_book"]
    assert ann.members(ann.addressbooks) == [ann.addressbook, ann.book] and tom.members(tom.addressbooks) == [tom.addressbook]
    assert tom.get(ann.book).status == reader("eve@one.example").get(ann.book).status == 404
    assert local_parts(ann) == {"ann", "boss", "eve", "gone", "hall", "info", "e.evans", "ee", "old", "team", "out"}
    cards = listed(ann)
    path, lines = cards["eve@one.example"]
    assert {r"FN:Eve\, <the> Ünly\; Evans", r"N:Evans;Eve\, <the> Ünly\;;;;"} <= set(lines) and "e.evans" not in str(lines)
    assert "ann" not in str(cards["info@one.example"][1]) and "pat" not in str(cards["out@one.example"][1])
    assert "KIND:location" in unfold(ann.get(cards["hall@one.example"][0], accept="text/vcard;version=4.0").text)

    # An alias of one hidden user is left out too, but not one of several.
    assert boss.patch("/users/eve@one.example", {"hidden": True})["hidden"] and boss.patch("/aliases/info@one.example", {"hidden": True})["hidden"]
    m.roost("user", "disable", "gone@one.example")
    m.roost("alias", "add", "info@one.example", "boss@one.example")
    assert local_parts(ann) == {"ann", "boss", "hall", "team", "out"} and ann.get(path).status == 404
    assert m.json("user", "show", "eve@one.example")["hidden"] and m.json("alias", "show", "info@one.example")["aliases"][0]["hidden"]
    assert "there is no alias" in m.roost("alias", "set", "nobody@one.example", "--hidden", status=1)

    m.roost("user", "delete", "gone@one.example", "--purge")
    m.roost("user", "rename", "eve@one.example", "eva@one.example")
    assert local_parts(ann) == {"ann", "boss", "hall", "out"}
    m.roost("user", "set", "eva@one.example", "--no-hidden")
    m.roost("alias", "set", "secret@one.example", "--no-hidden")
    m.create_account("eve@one.example")
    cards = listed(ann)
    assert local_parts(ann) == {"ann", "boss", "hall", "out", "eva", "eve", "e.evans", "ee", "team", "secret"}
    assert cards["eva@one.example"][0] == path and "Evans" not in str(cards["eve@one.example"])

    m.roost("domain", "create", "twin.example")
    m.roost("alias", "add", "@twin.example", "@one.example")
    m.roost("alias", "add", "boss@twin.example", "tom@other.example")
    cards = listed(ann)
    assert "ann@twin.example" in str(cards["ann@one.example"]) and "twin" not in str(cards["boss@one.example"])

    m.roost("domain", "set", "one.example", "--no-address-book")
    assert ann.members(ann.addressbooks) == [ann.addressbook] and ann.get(path).status == 404


def test_a_restore_after_a_purge_shows_nothing_that_was_hidden(m, reader, tmp_path):
    add_domain(m, "back.example", "ann", "shy")
    m.roost("user", "set", "shy@back.example", "--hidden")
    m.roost("alias", "add", "open@back.example", "ann@back.example")
    m.roost("alias", "add", "secret@back.example", "ann@back.example", "--hidden")
    run("backup", str(tmp_path), "-C", m.members["backenda1"].config)
    for name in "ann@back.example", "shy@back.example":
        m.roost("user", "delete", name, "--purge", "--wait")
        m.roost("restore", "--from", str(tmp_path), "--user", name)
    m.create_account("new@back.example")
    assert local_parts(reader("new@back.example")) == {"ann", "open", "new"}
    assert m.json("alias", "show", "secret@back.example")["aliases"][0]["hidden"]


def test_the_default_domain_leaves_out_privileged_accounts(m, reader):
    m.create_account("fred")
    m.admin("CREATE user/admin backenda")
    wait_for(lambda: m.api.request("GET", "/users/admin").status == 200, "the INBOX has an account")
    m.roost("alias", "add", "abuse", "fred")
    m.roost("alias", "add", "help@example.org", "fred")
    m.roost("domain", "set", "example.org", "--address-book")
    assert set(listed(reader("fred"))) == {"fred@example.org", "abuse@example.org", "help@example.org"}


def test_carddav_reads_and_synchronizes_but_cannot_write(m, reader):
    add_domain(m, "dav.example", "ann", "bob", "cleo")
    ann = reader("ann@dav.example")
    book = ann.propfind(ann.book, "D:displayname", "CS:getctag", "D:sync-token", "D:current-user-privilege-set").only
    assert book["D:displayname"] == "Colleagues"
    assert set(book.names("D:current-user-privilege-set")) == {"D:privilege", "D:read", "D:read-current-user-privilege-set"}
    first = ann.sync(ann.book, limit=2)
    assert first.pop(ann.book).status == 507
    last = ann.sync(ann.book, first.token, limit=2)
    etags = {href: entry["D:getetag"] for href, entry in {**first, **last}.items()}
    assert len(etags) == 3 and last.token == book["D:sync-token"] and set(ann.members(ann.book)) == set(etags)
    assert ann.get(ann.book).text.count("BEGIN:VCARD") == 3

    [path] = ann.report(ann.book, "A:addressbook-query", prop("D:getetag") + '<A:filter><A:prop-filter name="EMAIL"><A:text-match>BOB</A:text-match></A:prop-filter></A:filter>')
    found = ann.report(ann.book, "A:addressbook-multiget", f"{prop('A:address-data')}<D:href>{path}</D:href><D:href>{ann.book}x.vcf</D:href>")
    r = ann.get(path, if_modified_since="Fri, 01 Jan 2100 00:00:00 GMT")
    assert (r.text, r.etag) == (found[path]["A:address-data"], etags[path]) and found[ann.book + "x.vcf"].status == 404
    assert ann.get(path, if_none_match=r.etag).status == 304

    own = ann.add(card())
    for method, target, destination in [("PUT", path, None), ("PUT", ann.book + "new.vcf", None), ("DELETE", path, None), ("DELETE", ann.book, None),
                                        ("PROPPATCH", ann.book, None), ("ACL", ann.book, None), ("MOVE", path, ann.addressbook + "a.vcf"),
                                        ("COPY", own, ann.book + "a.vcf"), ("MOVE", ann.book, ann.addressbooks + "Mine/")]:
        r = ann.request(method, target, card() if method == "PUT" else "", destination=destination)
        assert r.refusal == (403, "D:need-privileges") and "read-only" in r.text, (method, target)
    assert ann.request("MKCOL", ann.book).status == ann.request("MOVE", ann.addressbook, destination=ann.book).status == 403
    assert ann.request("COPY", path, destination=ann.addressbook + "bob.vcf").status == 201
    assert [book["id"] for book in m.api.items("/users/ann@dav.example/address-books")] == ["Default"]

    # Changes that are not in the book keep the token, and so does a failover.
    m.create_account("stranger@other.example")
    m.roost("user", "passwd", "bob@dav.example", text="another-long-password\n")
    m.in_sync_master().kill()
    assert ann.propfind(ann.book, "CS:getctag").only["CS:getctag"] == book["CS:getctag"] and ann.get(path).etag == etags[path]
    unchanged = ann.sync(ann.book, last.token)
    assert (unchanged, unchanged.token) == ({}, last.token)

    m.create_account("abe@dav.example")
    added = ann.sync(ann.book, last.token)
    assert list(added) == [listed(ann)["abe@dav.example"][0]]
    m.roost("user", "set", "bob@dav.example", "--hidden")
    assert all(is_refused(ann, token) for token in (added.token, last.token, "data:,colleagues-99-0", "x", ann.sync(ann.addressbook).token))
    assert len(ann.sync(ann.book)) == 3


def test_jmap_reads_but_cannot_write(m, reader):
    add_domain(m, "jmap.example", "ann", "bob")
    m.roost("user", "set", "bob@jmap.example", "--display-name", "Bob Brown")
    ann = reader("ann@jmap.example")
    books = call(ann, "AddressBook/get")
    own, book = books["list"]
    assert (book["name"], book["isDefault"], book["isSubscribed"], own["isDefault"]) == ("Colleagues", False, True, True)
    assert [right for right, has in book["myRights"].items() if has] == ["mayRead"]
    [id] = call(ann, "ContactCard/query", filter={"inAddressBook": book["id"], "name/surname": "brown"})["ids"]
    got = call(ann, "ContactCard/get", ids=[id])
    [bob] = got["list"]
    assert [email["address"] for email in bob["emails"].values()] == ["bob@jmap.example"] and "updated" not in bob

    mine = call(ann, "ContactCard/set", create={"a": {"addressBookIds": {own["id"]: True}}})["created"]["a"]["id"]
    there = {"addressBookIds": {book["id"]: True}}
    r = call(ann, "ContactCard/set", create={"b": there}, update={mine: there, id: {"addressBookIds": {own["id"]: True}}})
    refusals = [*r["notCreated"].values(), *r["notUpdated"].values(), call(ann, "ContactCard/set", destroy=[id])["notDestroyed"][id],
                call(ann, "AddressBook/set", update={book["id"]: {"name": "Mine"}})["notUpdated"][book["id"]],
                call(ann, "AddressBook/set", destroy=[book["id"]], onDestroyRemoveContents=True)["notDestroyed"][book["id"]]]
    assert [refusal["type"] for refusal in refusals] == ["forbidden"] * 6
    call(ann, "AddressBook/set", onSuccessSetIsDefault=book["id"])
    assert call(ann, "AddressBook/get") == books

    changes, query = call(ann, "ContactCard/changes", sinceState=got["state"]), call(ann, "ContactCard/query")
    assert (changes["created"], changes["updated"], changes["destroyed"]) == ([mine], [], [])
    m.roost("user", "set", "bob@jmap.example", "--hidden")
    assert call(ann, "ContactCard/changes", sinceState=got["state"], maxChanges=1) == "cannotCalculateChanges"
    assert call(ann, "ContactCard/queryChanges", sinceQueryState=query["queryState"]) == "cannotCalculateChanges"
    got = call(ann, "ContactCard/get", ids=[id])
    assert got["notFound"] == [id] and call(ann, "ContactCard/changes", sinceState=got["state"])["newState"] == got["state"]

    m.roost("domain", "set", "jmap.example", "--no-address-book")
    assert call(ann, "AddressBook/changes", sinceState=books["state"])["destroyed"] == [book["id"]]
    assert call(ann, "ContactCard/changes", sinceState=got["state"]) == "cannotCalculateChanges" and call(ann, "ContactCard/query")["ids"] == [mine]

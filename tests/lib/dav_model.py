"""A DAV client that follows only sync tokens, and a model of what an account's calendar and address book may contain."""
import itertools
import json
import re

import dav

PAGE = 3  # changes in one answer, so that paging is used
NAMES = [f"{number}.{kind}" for number in range(6) for kind in ("ics", "vcf")]


class Unavailable(OSError):
    """The request may succeed later."""


class InvalidToken(Exception):
    pass


def multistatus(response):
    if response.refusal[1] == "D:valid-sync-token":
        raise InvalidToken(response)
    if response.status >= 500:
        raise Unavailable(response)
    assert response.status == 207, response
    return dav.Multistatus(response)


def version_in(text):
    return int(re.search(r"(?:NOTE|DESCRIPTION):(\d+)", text)[1])


class Copy:
    """One collection at a device: .resources has the ETag and the version of each name. Its path may change with a rename."""

    def __init__(self, data_property):
        self.token, self.resources, self.properties = "", {}, dav.prop("D:getetag", data_property)
        self.data_property = data_property

    def follow(self, client, path):
        has_more = True
        while has_more:
            content = f"<D:sync-token>{self.token}</D:sync-token><D:sync-level>1</D:sync-level><D:limit><D:nresults>{PAGE}</D:nresults></D:limit>"
            changes = multistatus(client.request("REPORT", path, dav.document("D:sync-collection", content + self.properties)))
            has_more = changes.pop(path, None) is not None
            for href, entry in changes.items():
                if entry.status == 404:
                    self.resources.pop(href.removeprefix(path), None)
                elif self.data_property in entry:
                    self.resources[href.removeprefix(path)] = entry["D:getetag"], version_in(entry[self.data_property])
                else:
                    raise Unavailable(entry)
            self.token = changes.token

    def check(self, client, path):
        self.follow(client, path)
        listed = multistatus(client.request("PROPFIND", path, dav.document("D:propfind", dav.prop("D:getetag")), depth=1))
        fresh = {href.removeprefix(path): entry["D:getetag"] for href, entry in listed.items() if href != path}
        assert fresh == {name: etag for name, (etag, _) in self.resources.items()}, f"the copy of {path} has {self.resources}, and a fresh listing {fresh}"


class Device:
    """The default calendar and address book of one account. Each write has a version that no other has."""
    versions = itertools.count(1)

    def __init__(self):
        self.may_forget = False  # its tokens may have become invalid
        self.possible = {name: {None} for name in NAMES}  # None: the resource does not exist
        self.history = {name: {None} for name in NAMES}
        self.start_over()

    def start_over(self):
        self.events, self.cards = Copy("C:calendar-data"), Copy("A:address-data")

    def write(self, client, rng):
        name = rng.choice(NAMES)
        path = (client.calendar if name.endswith(".ics") else client.addressbook) + name
        version = None if rng.random() < 0.25 else next(self.versions)
        data = dav.event(uid=name, summary=str(version), description=str(version)) if name.endswith(".ics") else dav.card(uid=name, fn=str(version), note=str(version))
        self.possible[name].add(version)
        self.history[name].add(version)
        if (client.delete(path) if version is None else client.put(path, data)).status in (201, 204):
            self.possible[name] = {version}

    def allow_old_versions(self, of_all):
        """After a restore: of the whole server, or else of the missing resources."""
        self.may_forget |= of_all
        for name in NAMES:
            if of_all or None in self.possible[name]:
                self.possible[name] = set(self.history[name])

    def check(self, client):
        try:
            self.events.check(client, client.calendar)
            self.cards.check(client, client.addressbook)
        except InvalidToken as error:
            assert self.may_forget, f"a sync token of {client.name} has become invalid: {error}"
            self.start_over()
            raise Unavailable(error) from None
        found = {name: version for name, (_, version) in {**self.events.resources, **self.cards.resources}.items()}
        for name in {*NAMES, *found}:
            assert found.get(name) in self.history[name], f"{client.name} has version {found[name]} of {name}, which is another account's"
            assert found.get(name) in self.possible[name], f"{client.name} has version {found.get(name)} of {name}, instead of {self.possible[name]}"
        self.may_forget = False

    def check_bin(self, client):
        """The title of an item is its version."""
        response = client.request("GET", "/api/v1/account/deleted-items")
        if response.status >= 500:
            raise Unavailable(response)
        assert response.status == 200, response
        foreign = {int(item["title"]) for item in json.loads(response.text)["items"]}.difference(*self.history.values())
        assert not foreign, f"the bin of {client.name} has the versions {foreign}, which are another account's"

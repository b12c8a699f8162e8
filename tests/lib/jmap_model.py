"""A JMAP client that keeps a copy of an account, and learns of changes from /changes and /queryChanges alone."""
import collections
import types

from jmap import Client, MethodError, basic, reference

PROPERTIES = {"Mailbox": None, "Thread": None, "Email": ["threadId", "mailboxIds", "keywords", "subject", "receivedAt", "size"]}
QUERY = {"sort": [{"property": "receivedAt", "isAscending": False}], "collapseThreads": True}


def connect(address, name, password, timeout=90):
    """A Client for the frontend at HOST:PORT."""
    return Client(types.SimpleNamespace(http=int(address.rsplit(":", 1)[1])), name, basic(name, password), timeout)


def results(client, *calls):
    responses = client.responses(*calls)
    for name, arguments, _ in responses:
        if name == "error":
            raise MethodError(arguments)
    return [arguments for _, arguments, _ in responses]


class Replica:
    """The objects of ACCOUNT by type and id, and the ids of QUERY, as CLIENT reads them now."""

    def __init__(self, client, account):
        self.account, self.objects, self.states = account, {}, {}
        self.counts = collections.Counter()
        for kind, properties in PROPERTIES.items():
            got = client.call(kind + "/get", accountId=account, properties=properties)
            self.objects[kind], self.states[kind] = {item["id"]: item for item in got["list"]}, got["state"]
        got = client.call("Email/query", QUERY, accountId=account)
        self.ids, self.query_state = got["ids"], got["queryState"]

    def follow_page(self, client, kind, page):
        def get(path):
            return kind + "/get", {"accountId": self.account, "#ids": reference("0", kind + "/changes", path), "properties": PROPERTIES[kind]}
        changes, *fetched = results(client, (kind + "/changes", {"accountId": self.account, "sinceState": self.states[kind], "maxChanges": page}),
                                    get("/created"), get("/updated"))
        objects, ids = self.objects[kind], changes["created"] + changes["updated"] + changes["destroyed"]
        assert changes["oldState"] == self.states[kind] and len(ids) == len(set(ids)) <= page, changes
        assert set(changes["updated"]) <= set(objects), f"{changes} updates an object that was never created"
        for gone in changes["destroyed"]:
            objects.pop(gone, None)
        for got in fetched:
            for item in got["list"]:
                assert (objects.get(item["id"]) or item).get("threadId") == item.get("threadId"), f"the thread of {item} has changed"
                objects[item["id"]] = item
            objects.update(dict.fromkeys(got["notFound"]))  # a later page must report them
        self.states[kind] = changes["newState"]
        self.counts[kind] += len(ids)
        return changes["hasMoreChanges"]

    def follow_query(self, client):
        changes = client.call("Email/queryChanges", QUERY, accountId=self.account, sinceQueryState=self.query_state)
        removed = set(changes["removed"])
        self.ids = [email for email in self.ids if email not in removed]
        for added in changes["added"]:
            self.ids.insert(added["index"], added["id"])
        self.query_state = changes["newQueryState"]

    def check(self, client):
        """The account must not change meanwhile."""
        for kind in PROPERTIES:
            while self.follow_page(client, kind, 100):
                pass
        self.follow_query(client)
        fresh = Replica(client, self.account)
        assert self.states == fresh.states, (self.states, fresh.states)
        for kind, objects in self.objects.items():
            others = fresh.objects[kind]
            different = {key: (objects.get(key, "missing"), others.get(key)) for key in {*objects, *others} if objects.get(key, "missing") != others.get(key)}
            assert not different, f"{kind}, followed and fresh: {different}"
        assert self.ids == fresh.ids, (self.ids, fresh.ids)

    def subjects(self):
        """Of each email, once for each mailbox that it is in."""
        return sorted(email["subject"] for email in self.objects["Email"].values() for _ in email["mailboxIds"])

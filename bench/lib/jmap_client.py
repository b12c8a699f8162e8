"""The mail and the client of bench/jmap, which are the same for both servers."""
import base64
import email.utils
import http.client
import json
import random
import re
import time
import urllib.parse
from typing import Any, Iterator

from mailbox import Client  # type: ignore[attr-defined]

MAIL = "urn:ietf:params:jmap:mail"
WORDS = {"rare": ("zeppelin", 1000), "common": ("heron", 20)}  # one of so many messages has the word
FIRST_ARRIVAL = 1_700_000_000
APPENDS_PER_COMMAND = 500
NEWEST_FIRST = [{"property": "receivedAt", "isAscending": False}]
LISTED = ["threadId", "mailboxIds", "keywords", "hasAttachment", "from", "to", "subject", "receivedAt", "size", "preview"]

Json = dict[str, Any]
Call = tuple[str, Json]


def messages(corpus: list[bytes], count: int) -> Iterator[tuple[int, bytes]]:
    """The time of arrival and the text of each. Two thirds of them answer one of the 50 before them."""
    rng = random.Random(1)
    threads: list[int] = []
    for number in range(count):
        head, _, body = corpus[number % len(corpus)].partition(b"\r\n\r\n")
        arrival = FIRST_ARRIVAL + 60 * number
        threads.append(rng.choice(threads[-50:]) if threads and rng.random() < 2 / 3 else number)
        is_reply = threads[-1] != number
        own = [f"Message-ID: <{number}@example.org>", f"Subject: {'Re: ' * is_reply}Topic {threads[-1]}", f"Date: {email.utils.formatdate(arrival)}"]
        own += [f"References: <{threads[-1]}@example.org>"] * is_reply
        kept = [field for field in re.split(rb"\r\n(?![ \t])", head) if not re.match(rb"(?i)(message-id|references|in-reply-to|subject|date):", field)]
        words = [f"About the {word}.".encode() for word, share in WORDS.values() if number % share == 0]
        yield arrival, b"\r\n".join([*kept, *map(str.encode, own), b"", *words, body])


def fill(port: int, user: str, password: str, corpus: list[bytes], count: int, with_previews: bool = False) -> None:
    """WITH_PREVIEWS stores them as annotations, as a Cyrus site does with an annotator."""
    c = Client(port, user, password)
    batch = []
    for number, (arrival, text) in enumerate(messages(corpus, count), 1):
        options = time.strftime('"%d-%b-%Y %T +0000"', time.gmtime(arrival)).encode()
        if with_previews:
            options += b' ANNOTATION (/comment (value.shared "%s"))' % b" ".join(re.findall(rb"\w+", text.partition(b"\r\n\r\n")[2][:400]))[:200]
        batch.append(b" (\\Seen) %s {%d+}\r\n%s" % (options, len(text), text))
        if len(batch) == APPENDS_PER_COMMAND or number == count:
            first, _, rest = b"".join(batch).partition(b"\r\n")
            c.cmd("APPEND INBOX" + first.decode(), rest + b"\r\n")
            batch = []
    c.s.close()


def result_of(call: int, method: str, path: str) -> Json:
    return {"resultOf": str(call), "name": method, "path": path}


class Jmap:
    """One user on one HTTP/1.1 connection. .ms is the time of the last request, without the client's work on JSON."""

    def __init__(self, port: int, user: str, password: str, session_path: str = "/.well-known/jmap") -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=600)
        self.fields = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode(), "Content-Type": "application/json"}
        self.ms = 0.0
        self.session = self.exchange("GET", session_path, None)
        self.account = self.session["primaryAccounts"][MAIL]

    def exchange(self, method: str, url: str, body: bytes | None) -> Json:
        path, begun = urllib.parse.urlsplit(url).path, time.perf_counter()
        self.connection.request(method, path, body, self.fields)
        response = self.connection.getresponse()
        text = response.read()
        self.ms = (time.perf_counter() - begun) * 1000
        if response.status != 200:
            raise SystemExit(f"jmap: {method} {path}: {response.status} {text[:200]!r}")
        return dict(json.loads(text))

    def try_request(self, *calls: Call) -> list[list[Any]]:
        invocations = [[method, {"accountId": self.account, **arguments}, str(i)] for i, (method, arguments) in enumerate(calls)]
        body = json.dumps({"using": ["urn:ietf:params:jmap:core", MAIL], "methodCalls": invocations}).encode()
        return list(self.exchange("POST", self.session["apiUrl"], body)["methodResponses"])

    def request(self, *calls: Call) -> list[Json]:
        responses = self.try_request(*calls)
        for name, arguments, number in responses:
            if name == "error":
                raise SystemExit(f"jmap: {calls[int(number)][0]}: {arguments}")
        return [arguments for _, arguments, _ in responses]

    def inbox(self) -> str:
        """Its id. Roost's first answer to an account waits until the mail has been indexed."""
        while self.try_request(("Mailbox/get", {}))[0][1].get("type") == "serverUnavailable":
            time.sleep(1)
        return str(next(mailbox["id"] for mailbox in self.request(("Mailbox/get", {}))[0]["list"] if mailbox["role"] == "inbox"))

    def open_inbox(self, inbox: str) -> list[Json]:
        return self.request(("Email/query", {**inbox_query(inbox), "limit": 50}),
                            ("Email/get", {"#ids": result_of(0, "Email/query", "/ids"), "properties": LISTED}))

    def resynchronize(self, inbox: str, state: str, query_state: str) -> list[Json]:
        return self.request(("Email/changes", {"sinceState": state}),
                            ("Email/queryChanges", {**inbox_query(inbox), "sinceQueryState": query_state}),
                            ("Email/get", {"#ids": result_of(0, "Email/changes", "/updated"), "properties": ["mailboxIds", "keywords"]}))

    def search(self, word: str) -> list[Json]:
        ids = result_of(0, "Email/query", "/ids")
        return self.request(("Email/query", {"filter": {"text": word}, "sort": NEWEST_FIRST, "limit": 50}),
                            ("Email/get", {"#ids": ids, "properties": LISTED}), ("SearchSnippet/get", {"filter": {"text": word}, "#emailIds": ids}))

    def state(self) -> str:
        return str(self.request(("Email/get", {"ids": []}))[0]["state"])

    def listen(self) -> http.client.HTTPResponse:
        """Turns the connection into an EventSource."""
        url = urllib.parse.urlsplit(self.session["eventSourceUrl"].format(types="*", closeafter="no", ping=0))
        self.connection.request("GET", f"{url.path}?{url.query}", None, {"Authorization": self.fields["Authorization"]})
        response = self.connection.getresponse()
        if response.status != 200:
            raise SystemExit(f"jmap: the EventSource has status {response.status}")
        return response


def inbox_query(inbox: str) -> Json:
    return {"filter": {"inMailbox": inbox}, "sort": NEWEST_FIRST, "collapseThreads": True, "calculateTotal": True}

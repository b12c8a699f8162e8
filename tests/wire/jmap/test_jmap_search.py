"""Email/query, Email/queryChanges and SearchSnippet/get."""
import base64
import concurrent.futures
import json
import random

import pytest

from documents import with_attachments
from jmap import CORE, USING, Client, JmapCluster, message, reference
from roost import is_running, status, wait_for

ATTACHED = '--b\r\n\r\nSee the file.\r\n--b\r\nContent-Type: application/pdf\r\nContent-Disposition: attachment; filename="a.pdf"\r\n\r\nPDF\r\n--b--'
OLDEST_FIRST = [{"property": "receivedAt"}]


def day(number):
    return f"{number:02}-Jan-2026 10:00:00 +0000"


def sent(number):
    return f"{number} Dec 2025 10:00:00 +0000"


def operator(name, *conditions):
    return {"operator": name, "conditions": list(conditions)}


def by(name, is_ascending=True, **more):
    return {"property": name, "isAscending": is_ascending, **more}


def append_all(user, texts, mailbox="INBOX"):
    """One second apart, in this order."""
    dated = (b' "01-Jan-2026 10:%02d:%02d +0000" {%d+}\r\n%s' % (i // 60, i % 60, len(text), text) for i, text in enumerate(texts))
    user.imap(f"APPEND {mailbox}".encode() + b"".join(dated))


class Sample:
    """The emails a to e, in the order of arrival. a, b and d are a thread."""

    def __init__(self, user):
        self.user = user
        user.imap("CREATE Other")
        self.inbox, self.other = user.mailbox_id(), user.mailbox_id("Other")
        first = message("Budget plan", "The quick brown\r\n fox.", From="Zoe <a@example.org>", Message_ID="<a@x>", Date=sent(5), X_Tag="red green")
        self.ids = {
            "a": user.append(first, flags=r"\Seen \Flagged", date=day(1)),
            "b": user.append(message("Re: Budget plan", "Brown is quick. " * 40, From="mia@example.org", To="Carl <z@example.org>", Cc="dora@example.org",
                                     References="<a@x>", Date=sent(4)), flags=r"\Seen Work", date=day(2)),
            "c": user.append(message("=?utf-8?q?=C3=84pfel?=", ATTACHED, From="=?utf-8?q?=C3=89mil?= <e@example.org>", Bcc="eve@example.org", Date=sent(1),
                                     Content_Type="multipart/mixed; boundary=b"), "Other", date=day(3)),
            "d": user.append(message("Re: Budget plan", 'He said "don\'t" twice. ' * 60, References="<a@x>", Date=sent(3)), "Other", r"\Seen", day(4)),
            "e": user.append(message("zebra", "<p class=fox>A <b>lazy</b> dog</p>" + " " * 2000, To="al@example.org", Content_Type="text/html", Date=sent(2)),
                             date=day(5)),
        }
        user.append(first, "Other", r"\Seen", day(1))

    def names(self, ids):
        return "".join(next(name for name in self.ids if self.ids[name] == found) for found in ids)

    def query(self, sort=OLDEST_FIRST, **arguments):
        return self.names(self.user.call("Email/query", arguments, sort=sort)["ids"])


@pytest.fixture(scope="module")
def sample(jmap_cluster):
    user = jmap_cluster.new_user()
    yield Sample(user)
    user.close()


def test_conditions(sample):
    """RFC 8621 section 4.4.1, and the operators of RFC 8620 section 5.5."""
    size = sample.user.call("Email/get", ids=[sample.ids["b"]], properties=["size"])["list"][0]["size"]
    for condition, expected in [
        (None, "abcde"), ({}, "abcde"), ({"text": " "}, "abcde"),
        ({"inMailbox": sample.inbox}, "abe"), ({"inMailbox": sample.other}, "acd"), ({"inMailbox": "unknown"}, ""),
        ({"inMailboxOtherThan": [sample.inbox, "unknown"]}, "acd"), ({"inMailboxOtherThan": [sample.inbox, sample.other]}, ""),
        ({"before": "2026-01-02T10:00:00Z"}, "a"), ({"after": "2026-01-02T10:00:00Z"}, "bcde"),
        ({"minSize": size}, "bde"), ({"maxSize": size}, "ac"),
        ({"hasKeyword": "WORK"}, "b"), ({"hasKeyword": "$flagged"}, "a"), ({"notKeyword": "$seen"}, "ce"),
        ({"allInThreadHaveKeyword": "$seen"}, "abd"), ({"allInThreadHaveKeyword": "work"}, ""),
        ({"someInThreadHaveKeyword": "work"}, "abd"), ({"noneInThreadHaveKeyword": "$flagged"}, "ce"),
        ({"hasAttachment": True}, "c"), ({"hasAttachment": False}, "abde"),
        ({"from": "ÉMIL"}, "c"), ({"to": "carl"}, "b"), ({"cc": "dora"}, "b"), ({"bcc": "eve"}, "c"), ({"subject": "äpfel"}, "c"),
        *(({"text": word}, found) for word, found in {"zoe": "a", "carl": "b", "dora": "b", "eve@": "c", "zebra": "e", "green": ""}.items()),
        ({"text": "fox budget"}, "a"), ({"body": "budget"}, ""), ({"body": "fox"}, "a"), ({"body": '"a lazy dog"'}, "e"),
        ({"body": "brown quick"}, "ab"), ({"body": '"quick brown fox"'}, "a"), ({"body": "'is quick' brown"}, "b"),
        ({"body": "don't"}, "d"), ({"body": r'"said \"don\'t\""'}, "d"), ({"body": '"don'}, "d"),
        ({"header": ["x-tag"]}, "a"), ({"header": ["X-Tag", "green red"]}, "a"), ({"header": ["X-Tag", "blue"]}, ""),
        ({"inMailbox": sample.other, "subject": "budget", "notKeyword": "$flagged"}, "d"),
        (operator("AND"), "abcde"), (operator("OR"), ""), (operator("NOT"), "abcde"),
        (operator("OR", {"from": "zoe"}, {"hasAttachment": True}, {"body": "lazy dog"}), "ace"),
        (operator("NOT", {"text": "fox"}, {"hasKeyword": "work"}, {"to": "al@"}), "cd"),
        (operator("AND", operator("NOT", {"body": "fox"}), {"body": "quick"}), "b"),
        (operator("NOT", operator("NOT", operator("AND", {"subject": "plan"}, {"inMailbox": sample.inbox}))), "ab"),
        (operator("OR", {"inMailbox": sample.inbox, "text": "plan"}, {"inMailbox": sample.other, "text": "file"}), "abc"),
    ]:
        assert sample.query(filter=condition) == expected, condition


def test_sorts(sample):
    """RFC 8621 sections 4.4.2 and 4.4.3."""
    cases = [
        (None, "edcba"), ([by("receivedAt", False)], "edcba"), ([by("size")], "acbde"), ([by("sentAt")], "cedba"),
        ([by("from")], "edcba"), ([by("from", False), by("receivedAt")], "abcde"), ([by("to")], "edcab"),
        ([by("subject", collation="i;unicode-casemap"), by("sentAt", False), by("subject", False)], "cabde"), ([by("subject", False), by("size")], "eabdc"),
        ([by("hasKeyword", False, keyword="Work")], "bedca"), ([by("allInThreadHaveKeyword", keyword="$seen")], "ecdba"),
        ([by("someInThreadHaveKeyword", False, keyword="$flagged"), by("receivedAt")], "abdce"),
    ]
    for sort, expected in cases:
        assert sample.query(sort) == expected, sort
    account = sample.user.session()["accounts"][sample.user.account]["accountCapabilities"]["urn:ietf:params:jmap:mail"]
    assert set(account["emailQuerySortOptions"]) == {comparator["property"] for sort, _ in cases[1:] for comparator in sort}
    assert sample.user.session()["capabilities"][CORE]["collationAlgorithms"] == ["i;unicode-casemap"]
    assert sample.query([by("from", False)], filter={"inMailbox": sample.inbox}) == "abe"
    assert sample.query(collapseThreads=True) == "ace"
    assert sample.query(None, collapseThreads=True) == "edc"
    assert sample.query([by("size", False)], collapseThreads=True, filter={"body": "quick"}) == "b"


def test_windows(sample):
    """RFC 8620 section 5.5."""
    c = sample.ids["c"]
    for arguments, position, expected in [
        ({"position": 1, "limit": 2, "anchorOffset": 1}, 1, "bc"), ({"position": -2}, 3, "de"), ({"position": -9, "limit": 1}, 0, "a"),
        ({"position": 7}, 7, ""), ({"limit": 0}, 0, ""), ({"anchor": c, "position": 4, "limit": 2}, 2, "cd"),
        ({"anchor": c, "anchorOffset": -9, "limit": 4}, 0, "abcd"), ({"anchor": c, "anchorOffset": 2, "limit": 1}, 4, "e"),
    ]:
        page = sample.user.call("Email/query", arguments, sort=OLDEST_FIRST)
        assert (page["position"], sample.names(page["ids"])) == (position, expected), arguments
        assert "total" not in page and ("limit" in page) != ("limit" in arguments) and page["canCalculateChanges"]
    for condition, totals in (None, [5, 3]), ({"inMailbox": sample.inbox}, [3, 2]), ({"text": "plan"}, [3, 1]), ({"inMailbox": "unknown"}, [0, 0]):
        assert [sample.user.call("Email/query", filter=condition, limit=1, calculateTotal=True, collapseThreads=collapse)["total"]
                for collapse in (False, True)] == totals
    assert sample.user.error("Email/query", anchor=c, filter={"inMailbox": sample.inbox}) == "anchorNotFound"


def test_bad_arguments(sample):
    """RFC 8620 section 5.5, and RFC 8621 sections 4.4.1, 4.4.2 and 5."""
    wrong = [{"inMailbox": 1}, {"inMailboxOtherThan": "a"}, {"before": "today"}, {"minSize": -1}, {"hasKeyword": "a b"}, {"hasAttachment": 1}, {"text": []},
             {"header": []}, {"header": "To"}, {"header": ["a", "b", "c"]}, {"header": ["a:"]}, {"header": ["a", 1]}, operator("XOR")]
    unsupported = [{"colour": "red"}, {"text": "a " * 129}, {"text": "a" * 4097}, operator("OR", *({"text": "a", "minSize": i} for i in range(25))),
                   operator("OR", *[{"minSize": 1, "maxSize": 2}] * 129), operator("OR", *[{"someInThreadHaveKeyword": "a"}] * 65)]
    for conditions, error in (wrong, "invalidArguments"), (unsupported, "unsupportedFilter"):
        for condition in conditions:
            assert sample.user.error("Email/query", filter=condition) == error, condition
        assert sample.user.error("SearchSnippet/get", filter=conditions[0], emailIds=[]) == error
    for arguments in {"limit": -1}, {"collapseThreads": 1}, {"sort": [by("hasKeyword")]}, {"unknown": 1}:
        assert sample.user.error("Email/query", arguments) == "invalidArguments"
    for comparator in by("colour"), by("subject", collation="i;octet"), by("from", collation="i;ascii-casemap"):
        assert sample.user.error("Email/query", sort=[comparator]) == "unsupportedSort"
    assert sample.user.error("Email/queryChanges", sinceQueryState="unknown") == "cannotCalculateChanges"
    assert sample.user.error("SearchSnippet/get", filter=None) == "invalidArguments"
    assert sample.user.error("SearchSnippet/get", emailIds=[f"S{i}" for i in range(501)]) == "requestTooLarge"


def test_only_readable_mail_is_found(new_user):
    owner, guest = new_user(), new_user()
    owner.imap("CREATE Shared")
    owner.imap(f"SETACL Shared {guest.name} lr")
    hidden, shown = owner.append(message("secret")), owner.append(message("no secret"), "Shared")
    assert guest.call("Email/query", accountId=owner.account, filter={"text": "secret"})["ids"] == [shown]
    assert guest.call("Email/query", accountId=owner.account, filter={"inMailbox": owner.mailbox_id()})["ids"] == []
    assert guest.call("SearchSnippet/get", accountId=owner.account, filter={"text": "secret"}, emailIds=[hidden, shown])["notFound"] == [hidden]
    assert guest.call("SearchSnippet/get", filter={"text": "secret"}, emailIds=[shown])["notFound"] == [shown]


def test_a_search_is_exact_while_mail_moves(user):
    """There are enough messages for several passes, and for the full-text index."""
    user.imap("CREATE Other")
    append_all(user, [message(f"Number {i:03}", "A needle." if i % 7 == 0 else "Hay.") for i in range(400)])
    everything = user.call("Email/query")["ids"]
    expected = everything[::7]
    mover = Client(user.frontend, user.name)

    def move():
        for source, target in [("INBOX", "Other"), ("Other", "INBOX")] * 3:
            mover.imap(f"SELECT {source}")
            mover.imap(f"MOVE 1:* {target}")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        moving, is_last = pool.submit(move), False
        while not is_last:
            is_last = moving.done()
            assert user.call("Email/query", filter={"body": "needle"}, position=40, limit=10)["ids"] == expected[40:50]
            assert user.call("Email/query", sort=[by("subject", False)])["ids"] == everything
        moving.result()
    mover.close()


def test_the_index_loses_no_hit(user, jmap_cluster):
    """Every second message is searched, so the index also has hits outside the search."""
    fields = {7: {"From": "=?utf-8?q?N=C3=A4del?= <a@x>"}, 8: {"Bcc": "nädel@x"}, 9: {"Bcc": "nädel@x"}, 201: {"subject": "A NÄDEL"},
              203: {"X_Tag": "nädel"}, 419: {"body": "Nädel.", "Content_Type": "text/plain; charset=utf-8"}}
    append_all(user, [message(**fields.get(i, {}), X_Padding="x" * 1000 * (i % 2) or None) for i in range(420)])
    master = jmap_cluster.members["backenda1"]
    wait_for(lambda: status(master)["search_index"] == "current" and status(master)["search_lag"] == 0, "all is indexed", 90)
    odd = user.call("Email/query", filter={"minSize": 1000}, sort=OLDEST_FIRST)["ids"]
    hits = [odd[i // 2] for i in (7, 9, 201, 419)]
    for condition, expected in ({"text": "nädel"}, hits), (operator("NOT", {"text": "nädel"}), [other for other in odd if other not in hits]):
        assert user.call("Email/query", filter=operator("AND", {"minSize": 1000}, condition), sort=OLDEST_FIRST)["ids"] == expected


def test_a_waiting_search_blocks_nothing_and_ends_with_its_client(tmp_path):
    converter, note = tmp_path / "converter", tmp_path / "pid"
    converter.write_text(f"#!/bin/sh\necho $$ >{note}\nexec sleep 600\n")
    converter.chmod(0o700)
    cluster = JmapCluster({"backenda": ["backenda1"]})
    cluster.members["backenda1"].values.update(search_index="no", search_converter=converter, search_converter_timeout_s=600, search_converter_wait_s=600)
    try:
        user = cluster.start().new_user()
        email = user.append(with_attachments(b"PDF"))
        searcher = Client(user.frontend, user.name)
        body = json.dumps({"using": USING, "methodCalls": [user.invocation(0, "Email/query", {"filter": {"body": "needle"}})]})
        searcher.connection.request("POST", "/jmap/api", body, {"Authorization": user.authorization, "Content-Type": "application/json"})
        pid = int(wait_for(lambda: note.exists() and note.read_text(), "the converter runs"))
        assert user.call("Email/query")["ids"] == [email] and is_running(pid)
        searcher.close()
        wait_for(lambda: not is_running(pid), "the search has ended")
        user.close()
    finally:
        cluster.stop()


def test_an_undated_email_is_sorted_by_its_arrival(user):
    """RFC 8620 section 5.5: the order is stable, whichever copy is read."""
    user.imap("CREATE Other")
    text = message(Date=None)
    expected = [user.append(text, date=day(1)), user.append(message(Date="5 Jan 2026 10:00:00 +0000"))]
    assert user.call("Email/query", sort=[by("sentAt")])["ids"] == expected
    user.append(text, "Other", date=day(9))
    assert user.call("Email/query", sort=[by("sentAt")])["ids"] == expected


def apply_changes(ids, changes):
    ids = [known for known in ids if known not in changes["removed"]]
    assert [item["index"] for item in changes["added"]] == sorted(item["index"] for item in changes["added"])
    for item in changes["added"]:
        ids.insert(item["index"], item["id"])
    return ids


def test_limits_of_query_changes(user):
    """RFC 8620 section 5.6."""
    kept = user.append(date=day(5))
    state = user.call("Email/query")["queryState"]
    assert user.call("Email/queryChanges", sinceQueryState=state) == {
        "accountId": user.account, "oldQueryState": state, "newQueryState": state, "removed": [], "added": []}
    older, newer = user.append(date=day(1)), user.append(date=day(9))
    assert user.error("Email/queryChanges", sinceQueryState=state, maxChanges=1) == "tooManyChanges"
    changes = user.call("Email/queryChanges", sinceQueryState=state, upToId=kept, maxChanges=1, calculateTotal=True)
    assert (changes["removed"], changes["added"], changes["total"]) == ([], [{"id": newer, "index": 0}], 3)
    changes = user.call("Email/queryChanges", sinceQueryState=state, upToId=kept, filter={"notKeyword": "$seen"})
    assert apply_changes([kept], changes) == [newer, kept, older]


def test_up_to_an_email_that_has_come_back(user):
    """RFC 8620 section 5.6. It has a new date."""
    text = message()
    last = user.append(text, date=day(1))
    user.append(date=day(5))
    before = user.call("Email/query")
    user.imap("SELECT INBOX")
    user.imap(r"STORE 1 +FLAGS (\Deleted)")
    assert last not in user.call("Email/query")["ids"]
    user.append(text, date=day(9))
    user.append(date=day(7))
    changes = user.call("Email/queryChanges", sinceQueryState=before["queryState"], upToId=last)
    assert apply_changes(before["ids"], changes) == user.call("Email/query")["ids"]


def test_query_changes_follow_rights_and_mailboxes(new_user):
    """RFC 8620 section 5.6. The guest never hears of the email that they could not see."""
    owner, guest = new_user(), new_user()
    for name in "One", "Two":
        owner.imap(f"CREATE {name}")
        owner.imap(f"SETACL {name} {guest.name} lr")
    texts = [message(Message_ID=f"<{i}@x>", References="<0@x>") for i in range(4)]
    hidden = [owner.append(texts[i], name, date=day(i + 1)) for i, name in [(0, "One"), (1, "One"), (1, "Two"), (2, "Two"), (3, "INBOX")]][-1]
    queries = [{"accountId": owner.account, "filter": condition, "collapseThreads": collapse} for collapse in (False, True)
               for condition in (None, {"text": "some"}, {"inMailbox": owner.mailbox_id("Two")}, {"inMailboxOtherThan": [owner.mailbox_id("One")]})]
    history = [guest.responses(*(("Email/query", query) for query in queries))]
    for command, count in (f"SETACL Two {guest.name} l", 2), (f"SETACL Two {guest.name} lr", 3), ("DELETE Two", 2):
        owner.imap(command)
        history.append(guest.responses(*(("Email/query", query) for query in queries)))
        assert len(history[-1][0][1]["ids"]) == count
        for earlier in history[:-1]:
            answers = guest.responses(*(("Email/queryChanges", {**query, "sinceQueryState": old[1]["queryState"]}) for query, old in zip(queries, earlier)))
            for query, (_, old, _), (_, changes, _), (_, fresh, _) in zip(queries, earlier, answers, history[-1]):
                assert apply_changes(old["ids"], changes) == fresh["ids"] and hidden not in changes["removed"], (command, query)


def test_one_change_in_a_long_thread_is_reported_briefly(user):
    append_all(user, [message(Message_ID=f"<{i}@x>", References="<0@x>" if i else None) for i in range(20)])
    query = {"filter": {"inMailbox": user.mailbox_id()}, "collapseThreads": True}
    before = user.call("Email/query", query)
    user.imap("SELECT INBOX")
    user.imap(r"STORE 20 +FLAGS (\Deleted)")
    changes = user.call("Email/queryChanges", query, sinceQueryState=before["queryState"], maxChanges=3)
    assert apply_changes(before["ids"], changes) == user.call("Email/query", query)["ids"] != before["ids"]


def change_at_random(user, rng, texts):
    """A text that is appended again gives its email another copy, or brings it back."""
    here, there = rng.sample(["INBOX", "Other"], 2)
    count = int(next(line for line in user.imap(f"SELECT {here}") if line.endswith(" EXISTS")).split()[1])
    if count == 0 or rng.random() < 0.3:
        user.append(rng.choice(texts), here, rng.choice(["", r"\Seen"]), day(rng.randint(1, 6)))
        return
    number = rng.randint(1, count)
    user.imap(rng.choice([f"STORE {number} {rng.choice('+-')}FLAGS (\\{flag})" for flag in ("Seen", "Seen", "Flagged", "Deleted")]
                         + [f"COPY {number} {there}", f"MOVE {number} {there}", "EXPUNGE"]))


@pytest.mark.parametrize("seed", range(2))
def test_query_changes_lead_to_the_fresh_query(user, seed):
    """RFC 8620 section 5.6 and RFC 8621 section 4.5: a client that applies the changes since any state has the results of a new query."""
    rng = random.Random(seed)
    user.imap("CREATE Other")
    texts = [message(f"Topic {i % 4}", rng.choice(["red", "green"]) + "." * i, From=f"{rng.choice('abc')}@x", Message_ID=f"<{i}@x>", References=f"<t{i % 4}@x>")
             for i in range(14)]
    conditions = [None, {"inMailbox": user.mailbox_id()}, {"notKeyword": "$seen"}, {"text": "red"}, {"someInThreadHaveKeyword": "$flagged"},
                  {"allInThreadHaveKeyword": "$seen"}, operator("OR", {"inMailboxOtherThan": [user.mailbox_id()]}, {"body": "green"}),
                  {"after": "2026-01-03T00:00:00Z"}]
    sorts = [None, OLDEST_FIRST, [by("from"), by("size")], [by("hasKeyword", keyword="$seen")], [by("someInThreadHaveKeyword", keyword="$flagged")]]
    queries = [{"filter": condition, "sort": sort, "collapseThreads": collapse, "calculateTotal": rng.random() < 0.3}
               for condition in conditions for collapse in (False, True) for sort in [rng.choice(sorts)]]
    history = [user.responses(*(("Email/query", query) for query in queries))]
    for _ in range(15):
        for _ in range(rng.randint(1, 5)):
            change_at_random(user, rng, texts)
        earlier = rng.choice(history[-4:])
        answers = user.responses(*(("Email/queryChanges", {**query, "sinceQueryState": old[1]["queryState"]}) for query, old in zip(queries, earlier)))
        history.append(user.responses(*(("Email/query", query) for query in queries)))
        for query, (_, old, _), (_, changes, _), (_, fresh, _) in zip(queries, earlier, answers, history[-1]):
            assert apply_changes(old["ids"], changes) == fresh["ids"], query
            assert (changes["newQueryState"], changes.get("total")) == (fresh["queryState"], fresh.get("total"))
            assert old["ids"] == fresh["ids"] or old["queryState"] != fresh["queryState"]
    found = user.responses(("Email/query", {}), ("Email/get", {"#ids": reference("0", "Email/query", "/ids"), "properties": ["id"]}))
    assert found[1][1]["notFound"] == []


def snippet(user, text, condition):
    email = user.append(text)
    answer = user.call("SearchSnippet/get", filter=condition, emailIds=[email])
    assert answer["notFound"] is None and [found["emailId"] for found in answer["list"]] == [email]
    return answer["list"][0]["subject"], answer["list"][0]["preview"]


def test_snippets(user):
    """RFC 8621 section 5."""
    plain = message("R&D <Fox>", "If a < b,\r\n the quick\r\n  fox & foxes.")
    html = message(body="<style>fox</style><p title=x>A <b>F</b>ox &lt;3</p>", Content_Type="text/html")
    encoded = message("=?utf-8?q?Gro=C3=9Fe_=C3=84pfel?=", base64.b64encode("Die Straße\u00a0 für Äpfel".encode()).decode(),
                      Content_Type="text/plain; charset=utf-8", Content_Transfer_Encoding="base64")
    for text, condition, expected in [
        (plain, {"text": "FOX"}, ("R&amp;D &lt;<mark>Fox</mark>&gt;", "If a &lt; b, the quick <mark>fox</mark> &amp; <mark>fox</mark>es.")),
        (plain, {"subject": "r&d", "from": "quick"}, ("<mark>R&amp;D</mark> &lt;Fox&gt;", None)),
        (plain, {"body": "'quick fox' ick if"}, (None, "<mark>If</mark> a &lt; b, the <mark>quick fox</mark> &amp; foxes.")),
        (plain, operator("NOT", {"text": "fox"}), (None, None)), (plain, None, (None, None)), (plain, {"text": "dog \u00ad"}, (None, None)),
        (html, {"text": "fox"}, (None, "A <mark>Fox</mark> &lt;3")),
        (encoded, {"text": 'äpfel "strasse FÜR"'}, ("Große <mark>Äpfel</mark>", "Die <mark>Straße\u00a0 für</mark> <mark>Äpfel</mark>")),
    ]:
        assert snippet(user, text, condition) == expected, condition


def test_a_preview_has_at_most_255_bytes(user):
    """RFC 8621 section 5."""
    for body, word in ("& " * 300 + "fox" + " é" * 300, "fox"), ("a fox " * 100, "fox"), ("é" * 400, "é" * 200):
        preview = snippet(user, message(body=body, Content_Type="text/plain; charset=utf-8"), {"body": word})[1]
        assert 230 < len(preview.encode()) <= 255 and preview.count("<mark>") == preview.count("</mark>") > 0 and "\ufffd" not in preview


def test_the_work_for_snippets_is_limited(user):
    """RFC 8621 section 5: requestTooLarge. Only the matches that a preview shows are sought."""
    condition = {"body": "a " * 128}
    assert snippet(user, message(body="a" * 300_000), condition)[1] == f"<mark>{'a' * 242}</mark>"
    large = [user.append(message(body="x" * 1_000_000, Content_Type="application/octet-stream")) for _ in range(9)]
    assert user.error("SearchSnippet/get", filter=condition, emailIds=large) == "requestTooLarge"

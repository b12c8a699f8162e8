"""JMAP's search ignores accents and punctuation, and IMAP's does not. Both use one index."""
import pytest

from jmap import message
from roost import status, wait_for

TEXTS = ["Mr Müller has paid, the invoice says.", "Søren’s œuvre in Łódź", "Καλημέρα, ёлка", "مُحَمَّد שָׁלוֹם", "がっこう、東京。", "Write to ann.lee@host.test :-)",
         "Write to ann-lee@host-test in C++", "Muller and the e‑mail", "padding " * 40000 + "Crème brûlée"]
FOUND = {"muller": [0, 7], "MÜLLER": [0, 7], "invoice, paid!": [0], "invoi* mull*": [0], '"paid the invoice"': [0], '"the paid"': [], "paid – says": [0],
         "„invoice“": [0], "soren's oeuvre lodz": [1], "καλημερα елка": [2], "محمد שלום": [3], "東京！": [4], "かっこう": [], "ann.lee@host.test,": [5],
         ".test": [5], ":-)": [5], "c++": [6], "e-mail": [7], '"creme brulee"': [8]}


def plain(text):
    return message(body=text, Content_Type="text/plain; charset=utf-8")


@pytest.mark.smoke("read")
@pytest.mark.parametrize("others", [0, 2000], ids=["read", "indexed"])  # with fewer, a search for a subject does not use the index
def test_what_people_type(jmap_cluster, user, others):
    ids = [user.append(plain(text)) for text in TEXTS]
    korean = "Subject: 안녕하세요\r\nContent-Type: text/plain; charset=euc-kr\r\n\r\nx"
    raw = {user.append(("X-Raw: 가\r\n" * lines + korean).encode("euc-kr")) for lines in (0, 100)}
    if others:
        user.imap(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in (plain(f"Number {n}") for n in range(others))))
        master = jmap_cluster.members["backenda1"]
        wait_for(lambda: (now := status(master))["search_index"] == "current" and now["search_lag"] == 0, "all is indexed", 90)
    assert {typed: sorted(map(ids.index, user.call("Email/query", filter={"body": typed})["ids"])) for typed in FOUND} == FOUND
    assert set(user.call("Email/query", filter={"subject": "안녕하세요"})["ids"]) == raw
    assert "* SEARCH 10 11" in map(str.strip, user.imap("EXAMINE INBOX") + user.imap("SEARCH CHARSET UTF-8 SUBJECT {15+}\r\n안녕하세요".encode()))
    for word, number in ("Müller", 1), ("muller", 8), ("Søren’s", 2), ("مُحَمَّد", 4):
        lines = user.imap("EXAMINE INBOX") + user.imap(b"SEARCH CHARSET UTF-8 BODY {%d+}\r\n%s" % (len(word.encode()), word.encode()))
        assert f"* SEARCH {number}" in map(str.strip, lines)


def test_fields_and_snippets(user):
    email = user.append(message("=?utf-8?q?R=C3=A9sum=C3=A9?=", "Paid, the bill says.", From="=?utf-8?q?Jos=C3=A9?= <a@x>", Message_ID="<1.2@x>"))
    for condition in {"from": "jose,"}, {"subject": "resume*"}, {"text": "jose resume"}, {"header": ["Message-ID", "1.2"]}:
        assert user.call("Email/query", filter=condition)["ids"] == [email]
    assert user.call("Email/query", filter={"header": ["Message-ID", "1-2"]})["ids"] == []
    snippet, = user.call("SearchSnippet/get", filter={"text": 'resume* "paid the"'}, emailIds=[email])["list"]
    assert (snippet["subject"], snippet["preview"]) == ("<mark>Résumé</mark>", "<mark>Paid, the</mark> bill says.")

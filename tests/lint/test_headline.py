"""The parts of bench/headline that need no server: the generated mail, the checks of answers, and the published tables."""
import email
import email.policy
import sys
import types

import pytest

from builds import ROOT

sys.path.append(str(ROOT / "bench" / "lib"))

import generated_mail  # noqa: E402
import headline_reads  # noqa: E402
import headline_report as report  # noqa: E402
from headline_run import Failure  # noqa: E402

COUNT = 80  # enough for two hits of each rare word


@pytest.fixture(scope="module")
def mail():
    return generated_mail.messages(COUNT)


def test_the_mail_is_the_same_in_every_run(mail):
    assert generated_mail.messages(5) == mail[:5]


def test_the_mail_is_valid_and_has_its_words_where_it_says(mail):
    for number, text in enumerate(mail):
        assert max(map(len, text.split(b"\r\n"))) <= 998 and text.count(b"\n") == text.count(b"\r") == text.count(b"\r\n")
        message = email.message_from_bytes(text, policy=email.policy.default)
        assert not any(part.defects for part in message.walk())
        body = " ".join(part.get_content() for part in message.walk() if part.get_content_maintype() == "text")
        for word, place in ((generated_mail.RARE_WORD, body), (generated_mail.COMMON_WORD, body),
                            (generated_mail.SUBJECT_WORD, message["subject"]), (generated_mail.SENDER_WORD, message["from"])):
            assert (word in place.lower()) == (word in place.lower().split()) == generated_mail.has_word(number, word), (number, word)


def check(mail, kind, answer):
    read = headline_reads.make_read(None, headline_reads.Mailbox("generated", 0, mail), kind)
    headline_reads.check(read, types.SimpleNamespace(name="Roost"), answer)


def fetched(texts):
    return b"".join(b"* 1 FETCH (BODY[] {%d}\r\n%s)\r\n" % (len(text), text) for text in texts)


def test_a_server_gains_nothing_by_answering_less(mail):
    headers = [text.partition(b"\r\n\r\n")[0] for text in mail]
    for kind, right, wrong in (("search-body", b"* SEARCH 4 71\r\n", b"* SEARCH 4\r\n"),
                               ("fetch-bodies", fetched(mail), fetched([*mail[:-1], mail[-1][:-1]])),
                               ("list-k9", fetched(headers), fetched(headers[:-1])),
                               ("list-roundcube", fetched(headers[-50:]), fetched(text.replace(b"Content-Type:", b"X:") for text in headers[-50:]))):
        check(mail, kind, right)
        with pytest.raises(Failure):
            check(mail, kind, wrong)


def test_each_row_is_published_on_one_page(tmp_path):
    pages = tmp_path / "README.md", tmp_path / "details.md"
    for page in pages:
        page.write_text(f"before\n{report.BEGIN}\nold\n{report.END}\nafter\n")
    values = {"Roost": 4, "Dovecot": 2, "Cyrus": 1}
    rows = [report.Row("main", values=values), report.Row("share", values=values, is_detail=True, is_relative=True)]
    report.publish(rows, *pages)
    for page, row in zip(pages, ("| main | 4.00 | 2.00 | 1.00 | **0.25, behind** |", "| share | 4.00 | 2.00 | 1.00 |  |")):
        assert page.read_text() == f"before\n{report.BEGIN}\n\n{report.table([])}{row}\n\n{report.END}\nafter\n"
    assert [row.cost_beside_dovecot() for row in rows] == [2, None]

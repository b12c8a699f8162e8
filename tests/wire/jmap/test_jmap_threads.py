"""Threads follow references in any language, wherever the messages are filed."""
import random

import pytest

from jmap import message

SUBJECTS = ["AW: {}", "SV: Re: {}", "EXTERNAL: Re: {}", "[team] Antw: [EXT] {}", "RE\u00a0: {}", "回复：{}", "【外部】{}", "ΑΠ: {}",
            "Automatische Antwort: {}", "Re[2]: {} [Ticket: 7]", "=?utf-8?b?562U5aSN77ya?= {}", "Re: {}"]
FOLDERS = "INBOX", "Archive", "Sent"


def threads_of(user, emails):
    threads = {item["id"]: item["threadId"] for item in user.call("Email/get", ids=emails, properties=["threadId"])["list"]}
    return [threads[email] for email in emails]


@pytest.mark.parametrize("subject", ["Budget", "Agenda: Monday at 10:30", "予算", "[urgent]", ""])
def test_a_reply_may_have_any_prefix(user, subject):
    thread, = threads_of(user, [user.append(message(subject, Message_ID="<a@x>"))])
    replies = [user.append(message(form.format(subject), In_Reply_To="<a@x>")) for form in [*SUBJECTS, "AW: Lunch", "Lunch (was: {})"]]
    assert [found == thread for found in threads_of(user, replies)] == [True] * len(SUBJECTS) + [False] * 2


@pytest.mark.parametrize("first, second, joins", [("Lunch 12:30", "Dentist 9:30", False), ("12:30", "AW:12:30", True), ("", "Re: (no subject)", True),
                                                  (None, "AW: (kein Betreff)", True), ("", "(a) or (b)", False)])
def test_times_and_placeholders(user, first, second, joins):
    a, b = threads_of(user, [user.append(message(first, Message_ID="<a@x>")), user.append(message(second, References="<a@x>"))])
    assert (a == b) == joins


@pytest.mark.smoke
def test_a_raw_subject_is_threaded_and_sorted_in_the_charset_of_its_body(user):
    raw = user.append(message("Бюджет", Message_ID="<a@x>", Content_Type="text/plain; charset=koi8-r").decode().encode("koi8-r"))
    reply, other = (user.append(message(subject, References="<a@x>")) for subject in ("Ответ: Бюджет", "Август"))
    a, b, c = threads_of(user, [raw, reply, other])
    assert a == b != c
    assert user.call("Email/query", sort=[{"property": "subject"}])["ids"] == [other, raw, reply]


def fill(user, folder):
    """Gives FOLDER more messages than one round of indexing reads."""
    user.append(mailbox=folder)
    user.imap(f"SELECT {folder}")
    for _ in range(14):
        user.imap(f"COPY 1:* {folder}")
    user.imap(f"COPY 1:4000 {folder}")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_threads_do_not_depend_on_the_order_of_indexing(new_user, seed):
    """Replies name only their parents, and the dates are no guide. Two users file the same mail differently."""
    rng, conversations, mail, results = random.Random(seed), [], [], []
    for n in range(30):
        parent = rng.randrange(max(0, n - 5), n) if n > 3 else None
        conversations.append(n if parent is None else conversations[parent])
        text = message(rng.choice(SUBJECTS).format("Printer"), Message_ID=f"<{n}@x>", In_Reply_To=None if parent is None else f"<{parent}@x>")
        mail.append((text, f"0{rng.randint(1, 3)}-Jan-2026 10:00:00 +0000"))
    for is_large in False, seed == 0:
        user = new_user()
        for folder in *FOLDERS[1:], "Bulk":
            user.imap(f"CREATE {folder}")
        if is_large:
            fill(user, "Bulk")
        emails = {text: user.append(text, rng.choice(FOLDERS), date=date) for text, date in rng.sample(mail * 2, 60)}
        threads = threads_of(user, [emails[text] for text, _ in mail])
        assert [threads.index(thread) for thread in threads] == conversations
        results.append(threads)
    assert results[0] == results[1]


def test_new_mail_joins_its_parents_thread_through_other_new_mail(user):
    def add(name, references=None):
        return user.append(message("Plan", Message_ID=f"<{name}@x>", References=references))
    old = [add("a"), add("b")]
    a, b = threads_of(user, old)
    assert threads_of(user, [add("e", "<d@x>"), add("d", "<c@x>"), add("c", "<a@x>")]) == [a] * 3
    assert threads_of(user, [add("f", "<a@x> <b@x>"), add("g", "<b@x> <a@x>"), *old]) == [b, a, a, b]

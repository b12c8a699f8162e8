"""Sorted results that are kept between calls equal those that are sorted afresh, whatever changes in between."""
import random

from jmap import message


def test_kept_results_follow_changes(user):
    rng = random.Random(55)

    def append(count, mailbox):
        texts = [message(f"topic {rng.randrange(150)}", str(rng.random()), References=f"<{rng.randrange(2)}@x>") for _ in range(count)]
        user.imap(b"APPEND " + mailbox + b"".join(b' "%02d-Jan-2025 12:00:00 +0000" {%d+}\r\n%s' % (rng.randint(1, 3), len(text), text) for text in texts))

    user.imap("CREATE Other")
    append(700, b"INBOX")
    user.imap("SELECT INBOX")
    inbox = {"inMailbox": user.mailbox_id()}
    queries = [{"filter": inbox, "sort": [{"property": "subject"}]},
               {"sort": [{"property": "hasKeyword", "keyword": "$flagged"}, {"property": "subject", "isAscending": False}]},
               {"filter": {**inbox, "notKeyword": "$flagged", "hasAttachment": False}, "sort": [{"property": "sentAt"}]},
               {"filter": {"noneInThreadHaveKeyword": "$seen"}, "sort": [{"property": "someInThreadHaveKeyword", "keyword": "$flagged"}, {"property": "size"}]}]
    commands = [r"STORE {} FLAGS (\Flagged)", r"STORE {} FLAGS (\Seen)", r"STORE {} FLAGS (\Deleted)", "STORE {} FLAGS ()", "MOVE {} Other", "COPY {} Other"]
    for step in range(24):
        first = rng.randint(1, 20)
        user.imap(commands[step % len(commands)].format(f"{first}:{first + rng.randrange(12)}"))
        if step % 4:
            append(200 if step == 13 else rng.randint(1, 5), rng.choice([b"INBOX", b"Other"]))
        calls = [("Email/query", {**query, "collapseThreads": rng.random() < 0.3, "calculateTotal": True}) for query in queries]
        kept = user.request(*calls)["methodResponses"]
        assert all(len(arguments["ids"]) > 100 for _, arguments, _ in kept)
        assert kept == user.request(*calls, createdIds={"any": "id"})["methodResponses"]  # results are not kept with creation ids

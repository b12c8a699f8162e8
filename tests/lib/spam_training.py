"""Trains the real spam filters of an internet.Site as a user would, and asks a host for its verdict."""
import random
import time

from internet import OUTSIDE, message, new_subject
from roost import wait_for

SPAM = "tonight exclusive pills winner voucher lottery unclaimed fortune"
HAM = "rehearsal violin orchestra programme concert soloist interval conductor"
LESSONS = 25  # of each kind. The classifier needs 20
REDIS = "redis-cli -s /run/redis-roost/redis.sock"
rng = random.Random(1)


def text_of(words):
    return "\r\n".join(" ".join(rng.choices(words.split(), k=8)) for _ in range(12))


def learned(host):
    """The number of messages that HOST's filter has learned, by kind."""
    return {kind: int(host.sh(f"{REDIS} hget RS learns_{kind}").strip() or 0) for kind in ("spam", "ham")}


def train(site, user, hosts):
    """USER, an address, moves spam into Junk, and good mail that was taken for spam out of it. Returns when HOSTS have learned that."""
    before = [learned(host) for host in hosts]
    with site.imap(user) as client:
        for words, source, target, flag in (SPAM, "INBOX", "Junk", None), (HAM, "Junk", "INBOX", "YES"):
            texts = (message("pat@example.net", user, new_subject(), text_of(words), X_Spam_Flag=flag) for _ in range(LESSONS))
            uids = [client.append(source, None, time.time() - 3600, text)[1][0].split()[2].rstrip(b"]") for text in texts]
            client.select(source)
            assert client.uid("MOVE", b",".join(uids), target)[0] == "OK"
    for host, old in zip(hosts, before):
        wait_for(lambda: all(count >= old[kind] + LESSONS for kind, count in learned(host).items()), f"{host.name} learns", 120)


def wait_for_training(host):
    """Until the masters have trained the new filter of HOST."""
    wait_for(lambda: host.sh(f"{REDIS} hget roost servers || true").strip() and "is still learning" not in host.sh("roost status || true"),
             f"the filter of {host.name} is trained", 300, pause=2)


def verdict(site, host, user, words=SPAM):
    """The folder, "Junk" or "INBOX", in which USER gets a new message of WORDS that HOST has received. The message is removed.
    Do not poll with this: an untrained filter learns the sample as good mail."""
    with site.smtp(host.address, source=OUTSIDE, helo="mx.example.net") as smtp:
        smtp.sendmail("pat@example.net", user, message("pat@example.net", user, subject := new_subject(), text_of(words)))
    folder, _ = site.stored(user, subject)
    with site.imap(user) as client:
        client.select(folder)
        [uid] = client.uid("SEARCH", "SUBJECT", subject)[1]
        assert client.uid("STORE", uid, "+FLAGS", r"(\Deleted)")[0] == client.uid("EXPUNGE", uid)[0] == "OK"
    return folder

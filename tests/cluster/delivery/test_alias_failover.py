"""Mail for an alias while the master of one target is killed."""
import threading

from addresses import AliasSite
from roost import wait_for


def start_cluster():
    m = AliasSite(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]})
    return m.open({"fred": "backenda", "bob": "backendb"})


def test_each_target_gets_each_message_once(m):
    def send():
        while not is_enough.is_set():
            message = b"Message-ID: <%d@test>\r\n\r\ntext\r\n" % len(sent)
            wait_for(lambda: m.send("team@example.org", message=message)[1][0][0] == 250, "the delivery, as an MTA repeats it", 90)
            sent.append(message)

    m.alias("add", "team@example.org", "fred", "bob")
    master, sent, is_enough = wait_for(m.in_sync_master, "both members are in sync"), [], threading.Event()
    sender = threading.Thread(target=send)
    sender.start()
    try:
        wait_for(lambda: len(sent) >= 5, "deliveries")
        master.kill()
        before = len(sent)
        wait_for(lambda: len(sent) >= before + 5, "deliveries after the failover", 90)
    finally:
        is_enough.set()
        sender.join()
    for user in "fred", "bob":
        with m.imap(user, member=m.front) as c:
            assert c.select()[1] == [b"%d" % len(sent)]

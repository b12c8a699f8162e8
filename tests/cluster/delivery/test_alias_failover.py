"""Mail for an alias while a target is moved or renamed, or its master is killed."""
import concurrent.futures
import threading

from addresses import AliasSite
from roost import wait_for


def start_cluster():
    m = AliasSite(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]})
    return m.open({"fred": "backenda", "bob": "backendb", "carl": "backendb"})


def test_each_target_gets_each_message_once(m):
    def is_delivered(message):
        [(code, text)] = m.send("team@example.org", message=message)[1]
        if code >= 500:
            bounces.append(text)
        return code // 100 != 4

    def send():
        while not is_enough.wait(0.02):
            message = b"Message-ID: <%d@test>\r\n\r\ntext\r\n" % len(sent)
            wait_for(lambda: is_delivered(message), "the delivery, as an MTA repeats it", 90)
            sent.append(message)

    def wait_for_deliveries():
        before = len(sent)
        wait_for(lambda: len(sent) >= before + 3, "deliveries", 90)

    m.alias("add", "team@example.org", "fred", "bob", "carl")
    sent, bounces, is_enough = [], [], threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sender = pool.submit(send)
        try:
            for step in (lambda: m.roost("user", "rename", "carl", "karl"), lambda: m.roost("user", "move", "bob", "backenda"),
                         lambda: wait_for(m.in_sync_master, "both members are in sync").kill()):
                wait_for_deliveries()
                step()
            wait_for_deliveries()
        finally:
            is_enough.set()
    sender.result()
    assert bounces == []
    for user in "fred", "bob", "karl":
        with m.imap("admin", member=m.front) as admin:
            assert admin.select(f"user/{user}")[1] == [b"%d" % len(sent)], user

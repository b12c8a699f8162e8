"""The console's page for the mail queue, and the trace of outgoing mail, in headless Chromium."""
import contextlib

import pytest

from api import Api, basic
from browser import Page, chromium
from postfix_queue import PostfixQueue
from queue_copies import KEYS, cluster, lose_last_host, start_hosts
from roost import PASSWORD, Murder, wait_for

MARKUP = "<img src=x onerror=alert(1)><b>"


def start_cluster():
    return Murder().start()


@pytest.fixture
def queue(m):
    with contextlib.closing(PostfixQueue(f"{m.dir}/queue")) as queue:
        yield queue


@pytest.fixture
def page(m, queue):
    address = f"127.0.0.1:{m.add_frontend({'queue_socket': queue.socket}, web=True).api}"
    wait_for(lambda: Api(address, basic("admin", PASSWORD)).get("/events")["items"], "the cluster keeps accounts")
    with chromium() as driver:
        page = Page(driver, f"http://{address}/")
        page.log_in("admin", PASSWORD)
        yield page
        page.assert_clean()


def test_hold_release_trace_and_delete(m, queue, page):
    m.add_frontend({})
    queue.add("4YLq2M0cJbz6tWx", age=11000, reason="connect to mx.example.net[192.0.2.9]:25: Connection timed out", sasl_username="ann")
    queue.add("4YLq7R3dKfz6tXb", "", ["kim@example.com", "lee@example.com"], reason=f"host mx.example.com said: 451 {MARKUP}")
    queue.log("submission/smtpd 4YLq2M0cJbz6tWx: client=laptop[192.0.2.7], sasl_method=PLAIN, sasl_username=ann",
              "qmgr 4YLq2M0cJbz6tWx: from=<ann@example.org>, size=1234, nrcpt=1 (queue active)",
              "smtp 4YLq2M0cJbz6tWx: to=<pat@example.net>, relay=none, dsn=4.4.1, status=deferred (Connection timed out)")
    page.click("Mail queue")
    page.wait_text("tbody", MARKUP)
    page.wait_text("main", "frontend2 has no queue_socket")
    page.click("Hold 4YLq2M0cJbz6tWx")
    page.wait_text("tbody", "Held")
    page.look("queue")
    page.click("Release all")
    page.click("Release")
    page.wait_closed()
    page.wait_text("main", "Deferred 3")
    assert (queue.dir / "retries").read_text() == "-i 4YLq2M0cJbz6tWx\n"

    page.click("Delete 4YLq7R3dKfz6tXb")
    page.wait_text("dialog", "cannot be restored")
    page.click("Delete")
    page.wait_closed()
    page.wait_text("h2", "1 message")
    assert [path.name for path in (queue.dir / "deferred/A").iterdir()] == ["4YLq2M0cJbz6tWx"]

    page.click("4YLq2M0cJbz6tWx")
    page.wait_text("tbody", "Postfix deferred it for pat@example.net: Connection timed out")
    page.look("trace-outgoing")


def test_the_copies_of_a_lost_host_are_listed_without_actions():
    with cluster(queue_takeover_s=300, **KEYS) as m, chromium() as driver:
        one, two = start_hosts(m, 2)
        own, copied, held = one.receive(), two.receive([f"{MARKUP}@example.net"]), two.receive()
        two.move(held, "hold")
        lose_last_host(m, two)
        page = Page(driver, f"http://127.0.0.1:{m.frontends[0].api}/")
        page.log_in("admin", PASSWORD)
        page.click("Mail queue")
        for words in "3 messages", "2 copies of its mail wait", "Sent in 4", "Held copy", MARKUP, copied:
            page.wait_text("main", words)
        assert "incomplete" not in page.text()
        assert page.script("return visible('tbody button').map(nameOf)") == [f"{action} {own}" for action in ("Retry", "Hold", "Delete")]
        page.look("queue-copies")
        page.assert_clean()

"""Calls while their server is slow or lost, and while the frontend is replaced or stopped."""
import contextlib
import json
import os
import signal

import pytest

from http_wire import Http1, head
from jmap import URN, USING, JmapCluster
from roost import metric, send_signal, wait_for

CALLS = "roost_frontend_jmap_calls_total"


def start_cluster():
    return JmapCluster({"backenda": ["backenda1", "backenda2"]}, loops=1).start()


@pytest.fixture
def ann(m):
    with contextlib.closing(m.new_user()) as client:
        client.call("Mailbox/get")
        yield client


@contextlib.contextmanager
def frozen(daemon):
    send_signal(daemon.process.pid, signal.SIGSTOP)
    yield
    if daemon.process:
        send_signal(daemon.process.pid, signal.SIGCONT)


@contextlib.contextmanager
def frozen_server(m):
    """No member can take over, so calls wait until the frontend gives up its login at the server."""
    wait_for(m.in_sync_master, "a master")
    with frozen(m.members["backenda1"]), frozen(m.members["backenda2"]):
        yield


def api_request(user, method, arguments):
    body = json.dumps({"using": USING, "methodCalls": [user.invocation(0, method, arguments)]})
    return head("/jmap/api", "Authorization: " + user.authorization, "Content-Type: application/json", f"Content-Length: {len(body)}", method="POST") + body


def begin(user, method, arguments):
    """A connection whose request has begun to run."""
    calls = metric(user.frontend, CALLS)
    c = Http1(user.frontend.http)
    c.send(api_request(user, method, arguments))
    wait_for(lambda: metric(user.frontend, CALLS) > calls, "the call begins")
    return c


def result(c):
    with c:
        return json.loads(c.response().body)["methodResponses"][0]


def test_concurrency_limit(m, ann):
    """RFC 8620 sections 2 and 3.6.1."""
    with contextlib.ExitStack() as stack:
        running = [stack.enter_context(Http1(m.front.http)) for _ in range(32)]
        calls = metric(m.front, CALLS)
        with frozen_server(m):
            for c in running:
                c.send(api_request(ann, "Mailbox/get", {}))
            wait_for(lambda: metric(m.front, CALLS) == calls + 32, "the calls begin")
            r = ann.post({"using": [], "methodCalls": []})
        problem = json.loads(r.body)
        assert (r.status, problem["type"], problem["limit"]) == (429, URN + "error:limit", "maxConcurrentRequests")
        assert [result(c)[0] for c in running] == ["Mailbox/get"] * 32
    assert ann.call("Mailbox/get")


def test_downloads_occupy_a_limited_number_of_links(m, ann):
    request = head(f"/jmap/download/{ann.account}/{ann.upload(b'x')}/name", "Authorization: " + ann.authorization)
    with contextlib.ExitStack() as stack:
        downloads = [stack.enter_context(Http1(m.front.http)) for _ in range(33)]
        with frozen_server(m):
            for c in downloads:
                c.send(request)
            wait_for(lambda: not all(c.is_unanswered() for c in downloads), "one is answered")
        assert sorted(c.response().status for c in downloads) == [200] * 32 + [429]


def test_a_replaced_frontend_finishes_its_requests(m, ann):
    old = m.front
    with frozen(wait_for(m.in_sync_master, "a master")):
        c = begin(ann, "Mailbox/get", {})
        m.front = m.frontends[0] = old.successor()
        vars(m.front).update(vars(old), log=os.path.join(m.dir, "successor.log"))
        m.front.start()
        wait_for(lambda: "role.drain.begun" in old.text(), "the takeover")
    assert result(c)[0] == "Mailbox/get"
    ann.close()
    m.administrator.close()
    m.administrator.own_imap = None
    assert old.process.wait(30) == 0


def test_a_call_follows_a_failover(m, ann):
    master = wait_for(m.in_sync_master, "a master")
    with frozen(master):
        c = begin(ann, "Mailbox/set", {"create": {"a": {"name": "Once"}}})
        master.kill()
    assert result(c)[1]["created"]["a"]["id"] == ann.mailbox_id("Once")
    assert metric(m.front, "roost_frontend_jmap_resent_total") >= 1
    master.start()


def test_a_stop_ends_running_requests(m, ann):
    with frozen(wait_for(m.in_sync_master, "a master")), begin(ann, "Mailbox/get", {}) as c:
        assert m.front.stop() == 0 and c.response().status == 503

"""Who may use JMAP, and from where: logins, origins, and IMAP's JMAPACCESS (RFC 8620 sections 1.7 and 8.2, RFC 9698). Also what the
frontend does with slow clients and with unusual answers of a backend."""
import contextlib
import json
import subprocess

import pytest

import issuer
import scratch
from http_wire import Http1, head
from jmap import Client, JmapCluster, basic
from relay import DirectoryRelay, Relay
from roost import PASSWORD, ROOST, Raw, reload, wait_for

KEY = issuer.Key("ES256", "one")
BALANCER = "127.0.0.41"


def start_cluster():
    keys = scratch.directory("roost-keys.") + "/jwks"
    with open(keys, "w") as f:
        f.write(issuer.jwks(KEY))
    m = JmapCluster({"backenda": ["backenda1"]}, oauth_jwks_file=keys, oauth_issuer=issuer.ISSUER, oauth_audience=issuer.AUDIENCE, autocreate="yes",
                    proxy_protocol_networks=BALANCER, proxy_protocol_services="http").start()
    return m


@pytest.fixture
def ann(m):
    with contextlib.closing(m.new_user()) as client:
        assert client.account
        wait_for_jmap_access(m.front, client.name)
        yield client


@contextlib.contextmanager
def configured(m, **values):
    reload(m.front, **values)
    yield
    reload(m.front, **{key: m.values.get(key) for key in values})


def roost_user(m, *words):
    return subprocess.run([ROOST, "user", *words, "-C", m.config], capture_output=True, text=True, check=True).stdout.strip()


def get(client, authorization, **fields):
    return client.http("GET", "/jmap/session", fields={"Authorization": authorization, **fields})


def jmap_access(m, name, password=PASSWORD, front=None):
    """The URL that IMAP reports, or None."""
    with contextlib.closing(Raw((front or m.front).imap)) as c:
        assert "JMAPACCESS" not in c.line()
        is_offered = "JMAPACCESS" in c.cmd(f"LOGIN {name} {password}")[1]
        lines, done = c.cmd("GETJMAPACCESS")
        assert done.startswith("OK" if is_offered else "BAD")
        return lines[0].removeprefix("* JMAPACCESS ").strip('"') if is_offered else None


def wait_for_jmap_access(front, name):
    """Until then, the frontend's answer can change between LOGIN and GETJMAPACCESS."""
    def is_offered():
        with contextlib.closing(Raw(front.imap)) as c:
            c.line()
            return "JMAPACCESS" in c.cmd(f"LOGIN {name} {PASSWORD}")[1]
    wait_for(is_offered, "the frontend has learned that the backend has JMAP")


def test_every_resource_needs_a_login(m, ann):
    """RFC 8620 sections 1.7 and 8.2."""
    for method, path in ("GET", "session"), ("POST", "api"), ("POST", f"upload/{ann.account}"), ("GET", f"download/{ann.account}/a/b"):
        r = ann.http(method, "/jmap/" + path, fields={"Authorization": None})
        assert r.status == 401 and r.fields["www-authenticate"].startswith('Basic realm="Roost", charset="UTF-8", Bearer realm="Roost", resource_metadata=')
    for wrong in basic(ann.name, "wrong"), "Basic !", "Digest x":
        assert get(ann, wrong).status == 401
    wait_for(lambda: "login.attempt.refused name=frontend1 protocol=jmap" in m.front.all_logs(), "the log line")
    assert get(ann, basic("admin")).status == 401
    with Http1(m.front.http, source=BALANCER) as remote:
        remote.send("PROXY TCP4 192.0.2.7 192.0.2.1 4711 80\r\n")
        assert remote.get("/jmap/session", "Authorization: " + ann.authorization).status == 403


def test_oauth_tokens(ann):
    def bearer(key=KEY, user=ann.name, **more):
        return get(ann, "Bearer " + issuer.token(key, issuer.claims(user, **more)))
    assert json.loads(bearer().body)["username"] == ann.name
    for r in bearer(exp=1), bearer(issuer.Key("ES256", "one")), bearer(user="admin"), get(ann, "Bearer not a token"):
        assert r.status == 401 and "invalid_token" in r.fields["www-authenticate"]


def test_application_passwords_and_disabled_accounts(m, ann):
    everything, imap_only = (roost_user(m, "app-password", "add", ann.name, *words) for words in (["phone"], ["old", "--protocols", "imap"]))
    wait_for(lambda: m.imap(ann.name, imap_only, member=m.front), "the frontend has both").logout()
    assert [get(ann, a).status for a in (basic(ann.name, everything), f"Bearer {ann.name}:{everything}", basic(ann.name, imap_only))] == [200, 200, 401]
    assert ann.http("GET", "/api/v1/login", fields={"Authorization": basic(ann.name, everything)}).status == 401
    assert jmap_access(m, ann.name, everything) and not jmap_access(m, ann.name, imap_only)
    roost_user(m, "disable", ann.name)
    wait_for(lambda: get(ann, ann.authorization).status == 401, "the open connection is refused")


def test_old_credentials_fail_on_an_open_connection(m, ann):
    def change_password(password):
        subprocess.run([ROOST, "user", "passwd", ann.name, "-C", m.config], input=password + "\n", capture_output=True, text=True, check=True)
        wait_for(lambda: get(ann, basic(ann.name, password)).status == 200, "the new password works")
    change_password("the first password")
    change_password("the second password")
    assert get(ann, basic(ann.name, "the first password")).status == 401

    phone = basic(ann.name, roost_user(m, "app-password", "add", ann.name, "phone"))
    wait_for(lambda: get(ann, phone).status == 200, "the application password works")
    body = json.dumps({"using": [], "methodCalls": []}).ljust(20_000)
    with Http1(m.front.http) as late:
        late.send(head("/jmap/api", "Authorization: " + phone, "Content-Type: application/json", "Content-Length: 20000", "Expect: 100-continue", method="POST"))
        assert late.response().status == 100
        roost_user(m, "app-password", "revoke", ann.name, "phone")
        wait_for(lambda: get(ann, phone).status == 401, "it is revoked")
        late.send(body)
        assert late.response().status == 401


def test_autocreate(m):
    with contextlib.closing(Client(m.front, m.new_name())) as new:
        with configured(m, autocreate="no"):
            assert get(new, new.authorization).status == 403
        assert new.account and new.imap("STATUS INBOX (MESSAGES)")


def test_urls_and_the_switch(m, ann):
    """RFC 9698 sections 3 and 4."""
    assert not jmap_access(m, m.new_name())
    assert jmap_access(m, ann.name) == f"http://127.0.0.1:{m.front.http}/.well-known/jmap" and not jmap_access(m, "admin")
    state = ann.session()["state"]
    with configured(m, public_name="mail.example.org", public_ports="https=443"):
        assert ann.session()["apiUrl"] == "https://mail.example.org/jmap/api" and ann.session()["state"] != state
        assert jmap_access(m, ann.name) == "https://mail.example.org/.well-known/jmap"
    with configured(m, jmap="no"):
        assert get(ann, ann.authorization).status == 404 and not jmap_access(m, ann.name)


def test_origins(m, ann):
    def preflight(origin):
        return ann.http("OPTIONS", "/jmap/api", fields={"Authorization": None, "Origin": origin, "Access-Control-Request-Method": "POST"})
    webmail, other = "https://webmail.example.org", "https://other.example.org"
    assert preflight(webmail).status == get(ann, ann.authorization, Origin=webmail).status == 403
    assert get(ann, ann.authorization, Origin=f"http://127.0.0.1:{m.front.http}").status == 200
    with configured(m, jmap_cors_origins=webmail):
        r = preflight(webmail)
        assert (r.status, r.fields["access-control-allow-origin"], r.fields["access-control-allow-methods"]) == (204, webmail, "POST")
        assert "Authorization" in r.fields["access-control-allow-headers"] and preflight(other).status == 403
        for authorization in ann.authorization, None:
            r = get(ann, authorization, Origin=webmail)
            assert (r.fields["access-control-allow-origin"], r.fields["vary"]) == (webmail, "Origin")
    with configured(m, jmap_cors_origins="*"):
        r = get(ann, ann.authorization, Origin=other)
        assert r.fields["access-control-allow-origin"] == "*" and "access-control-allow-credentials" not in r.fields
        assert get(ann, ann.authorization, Origin=other, Upgrade="websocket").status == 403


def test_a_slow_upload_continues_and_a_stalled_one_ends(m, ann):
    def begin(c):
        c.send(head(f"/jmap/upload/{ann.account}", "Authorization: " + ann.authorization, "Content-Length: 4000000", method="POST"))
    with configured(m, http_request_timeout_s=1), Http1(m.front.http) as slow, Http1(m.front.http) as stalled:
        begin(slow)
        begin(stalled)
        pieces = []
        wait_for(lambda: pieces.append(slow.send(b"x" * 20_000)) or not stalled.is_unanswered(), "the stalled upload ends", pause=0.1)
        slow.send(b"x" * (4_000_000 - 20_000 * len(pieces)))
        assert (stalled.response().status, slow.response().status) == (408, 200)


def test_uploads_count_against_the_memory_budget(m, ann):
    start = head(f"/jmap/upload/{ann.account}", "Authorization: " + ann.authorization, "Content-Length: 1000000", method="POST") + "x" * 900_000
    with configured(m, max_inflight="4M", maxmessagesize="1M"), contextlib.ExitStack() as stack:
        uploads = [stack.enter_context(Http1(m.front.http)) for _ in range(3)]
        for c in uploads:
            c.send(start)
        assert wait_for(lambda: next((c for c in uploads if not c.is_unanswered()), None), "one is refused").response().status == 503


def test_unread_responses_count_against_the_memory_budget(m, ann):
    def download():
        c = stack.enter_context(Http1(m.front.http))
        c.send(head(f"/jmap/download/{ann.account}/{blob}/name", "Authorization: " + ann.authorization))
        return c.response(has_body=False).status
    reload(m.first, maxmessagesize="8M")  # more than the kernel's buffers take
    with configured(m, maxmessagesize="8M", max_inflight="1M"):
        blob = ann.upload(b"x" * (8 << 20))
        with contextlib.ExitStack() as stack:
            assert download() == 200 and any(download() == 503 for _ in range(20))
        wait_for(lambda: ann.try_download(blob).status == 200, "the closed connections no longer count")


class Rewriter(Relay):
    """Replaces OLD by NEW, TIMES times."""

    old, new, times = b"", b"", 0

    def rewrite(self, old, new, times=1):
        self.old, self.new, self.times = old, new, times

    def passed(self, data):
        if self.times == 0 or self.old not in data:
            return data
        self.times -= 1
        return data.replace(self.old, self.new)


def test_unusual_answers_of_a_backend(m, ann):
    """RFC 8620 section 3.6.2: only serverPartialFail may follow a change. RFC 9698 section 3: JMAPACCESS needs JMAP at the backends."""
    def create(name):
        return {"create": {"a": {"name": name}}}
    link = Rewriter(m.first.imap)
    link.rewrite(b" XRETRACT XJMAP", b" XRETRACT", 1000)
    with contextlib.closing(link), contextlib.closing(DirectoryRelay(m.mupdate_port, [link])) as directory:
        front = m.add_frontend({"mupdate_port": directory.port, "loops": 1}, web=True)
        with contextlib.closing(Client(front, ann.name)) as client:
            assert client.account and not jmap_access(m, ann.name, front=front)
            link.rewrite(b"J XJMAP", b"J XNONE")
            (_, error, _), = client.responses(("Mailbox/get", {}))
            assert error["type"] == "serverFail" and "upgraded" in error["description"]
            client.imap("EXAMINE INBOX")
            wait_for_jmap_access(front, ann.name)
            assert jmap_access(m, ann.name, front=front)

            link.rewrite(b"J OK", b"J NO [XINDEXING]", 2)
            (_, result, _), = client.responses(("Mailbox/set", create("Once")))
            assert link.times == 0 and result["created"]["a"]["id"] == ann.mailbox_id("Once")

            link.rewrite(b"J OK", b"* BYE [XCRASH]", 2)
            assert client.error("Mailbox/get") == "serverFail"
            assert client.error("Mailbox/set", create("Unconfirmed")) == "serverPartialFail" and ann.mailbox_id("Unconfirmed")
        assert front.stop() == 0
        m.frontends.remove(front)

"""Mail with many recipients is deferred if one of the filter's requests for the verdict goes wrong (docs/internals/site.md, "The verdict")."""
import shlex

import pytest

import attached
from internet import OUTSIDE, STRANGER, message, new_subject
from strangers import SPAMMY, new_domain, refusal

MODULE = "/etc/rspamd/lua/roost.lua"
# It runs on the test host, between the filter and the frontend. A recipient's detail chooses the fault of its request.
RELAY = r"""
import socket, socketserver, time

def read(stream):
    length = b""
    while (digit := stream.read(1)).isdigit():
        length += digit
    return stream.read(int(length or 0) + 1)[:-1]

def netstring(text):
    return b"%d:%s," % (len(text), text)

class Relay(socketserver.StreamRequestHandler):
    def handle(self):
        request = read(self.rfile)
        if request.startswith(b"verdict "):
            if b"+failing" in request:
                return self.wfile.write(netstring(b"TEMP the test's fault"))
            if b"+slow" in request:
                time.sleep(8)
            if b"+older" in request:
                request = request.replace(b"\ntrial \n", b"\n").replace(b"\naccepted \n", b"\n")
        with socket.create_connection(("127.0.0.1", 2526)) as frontend:
            frontend.sendall(netstring(request))
            self.wfile.write(netstring(read(frontend.makefile("rb"))))

socketserver.ThreadingTCPServer(("127.0.0.1", 2599), Relay).serve_forever()
"""


def restart_filter(site):
    site.sh("systemctl restart rspamd")
    site.host.until("curl -sf --unix-socket /run/roost-filter/controller http://localhost/ping")


@pytest.fixture(scope="module")
def relay(site):
    site.sh(f"""echo {shlex.quote(RELAY)} > /run/relay.py; systemd-run --unit map-relay python3 /run/relay.py
                grep -q 127.0.0.1:2526 {MODULE}; sed -i s/127.0.0.1:2526/127.0.0.1:2599/ {MODULE}""")
    try:
        site.host.until("ss -Hltn sport = 2599 | grep .")
        restart_filter(site)
        yield
    finally:
        site.sh(f"sed -i s/127.0.0.1:2599/127.0.0.1:2526/ {MODULE}; systemctl stop map-relay")
        restart_filter(site)


@pytest.mark.parametrize("details, reply", [(55 * ["sound"], "250"),
                                            (50 * ["sound"] + ["failing"], "451 4.7.1 The mail system cannot look up"),
                                            (55 * ["older"], "451 4.7.1 The rules of the mail system are changing"),
                                            (200 * ["slow"], "451 4.7.1 ")], ids=["sound", "failing", "older", "slow"])
def test_spam_that_the_last_recipient_allows_is_not_refused(site, relay, details, reply):
    author = "bills@" + new_domain(site, spf=f"v=spf1 ip4:{STRANGER} -all")
    site.add_user(late := f"{new_subject()}@example.org")
    site.sh(f"roost user senders {late} --allow {author}")
    crowd = [f"fred+{detail}{n}@example.org" for n, detail in enumerate(details)]
    with site.smtp() as smtp:
        assert attached.reply(smtp, author, [*crowd, late], message(author, late, new_subject(), **SPAMMY)).startswith(reply)


def test_mail_does_not_pass_without_its_last_request(site, relay):
    crowd = [f"fred+{n}@example.org" for n in range(50)] + ["fred+failing@example.org"]
    assert refusal(site, "pat@example.net", crowd, OUTSIDE, To=crowd[0]).startswith("451 4.7.1 The mail system cannot look up")

"""The users' routes on a host with the files of `roost setup --domain`: TLS between daemons, several domains, and passwords in PAM."""
import signal
import types

import pytest

import saslauthd
from api import Api, basic
from hosts import Host, add_address, edit, own_network, roost
from local import Lmtp
from mta import Smtp
from roost import PASSWORD, wait_for

ADDRESS = "192.0.2.1"


@pytest.fixture(scope="module", name="site")
def one_host(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    roost("setup", "--dir", folder, "--domain", "example.org", "--host", ADDRESS, "--files-only")
    edit(folder / "plan", "accounts strict\n", "")  # for a name that is not ASCII
    roost("setup", "--dir", folder, "--files-only")
    host = Host(folder, ADDRESS)
    with own_network():
        add_address(ADDRESS)
        host.install()
        pam, mta = saslauthd.Fake(str(host.root / "mux")), Smtp(2525)
        with open(host.etc / "frontend.conf", "a") as f:
            f.write(f"sasl_pwcheck_method: saslauthd\nsasl_saslauthd_path: {pam.path}\n")
        for name in "mupdate", "backend-backenda1", "login", "frontend":
            host.start(name)
        for name in "fred", "jörg@example.com":
            host.create_user(name)
        host.roost("user", "create", "pam", "--no-password")
        yield types.SimpleNamespace(host=host, mta=mta)
        for process in host.processes.values():
            process.kill()
            process.wait()
        pam.stop()
        mta.close()


def api_of(name, password=PASSWORD):
    return Api("127.0.0.1:80", basic(name, password))


def send(address):
    c = Lmtp("127.0.0.1:24")
    [(code, _)] = c.deliver("asks@example.net", [address], f"To: {address}\r\n\r\ntext\r\n".encode())
    c.close()
    return code == 250


@pytest.mark.parametrize("login, address, alias", [("Fred@example.org", "fred@example.org", "f@example.org"), ("jörg@example.com", "jörg@example.com", "j@example.com")])
def test_mail_for_an_alias_is_answered_and_forwarded(site, login, address, alias):
    api = api_of(login)
    site.host.roost("alias", "add", alias, address)
    site.host.roost("quota", "set", address, "1M")
    site.host.roost("quota", "set", "@example.com", "1G")
    api.put("/account/vacation", {"enabled": True, "text": "Away"})
    api.put("/account/forwarding", {"addresses": ["me@elsewhere.example"]})
    account = api.get("/account")
    assert (account["addresses"], account["quota"]) == ([address, alias], 1 << 20)
    assert account["imap"] == {"host": "mail.example.org", "port": 993, "security": "tls"}
    site.mta.accepted.clear()
    wait_for(lambda: send(alias) and {mail.recipients[0] for mail in site.mta.accepted} == {"asks@example.net", "me@elsewhere.example"}, "both are sent", pause=0.2)
    session = api.log_in(login, PASSWORD)
    assert session.items("/account/deleted-messages") == [] and session.items("/account/app-passwords") == []
    site.host.roost("session", "end", login)
    wait_for(lambda: session.request("GET", "/login").status == 401, "the browser is logged out")


def test_a_password_in_pam_cannot_be_changed(site):
    api = api_of("pam", "right")
    assert not api.get("/account")["password"]["can_change"]
    assert "such as PAM" in api.refused(409, "PUT", "/account/password", {"password": "a long password"})
    assert api.post("/account/app-passwords", {"name": "phone"})["password"]


def test_the_account_is_shown_while_the_server_hangs(site):
    backend = site.host.processes["backend-backenda1"]
    backend.send_signal(signal.SIGSTOP)
    try:
        account = api_of("fred").get("/account")
    finally:
        backend.send_signal(signal.SIGCONT)
    assert account["used"] is None and account["password"]["can_change"]


def test_the_password_can_be_changed_while_the_server_is_down(site):
    api, backend = api_of("fred"), site.host.processes["backend-backenda1"]
    backend.send_signal(signal.SIGKILL)
    backend.wait()
    wait_for(lambda: api.get("/account/vacation")["problem_code"] == "unreachable", "the server is missed")
    api.refused(503, "PUT", "/account/vacation", {"enabled": True, "text": "Away"})
    assert api.put("/account/forwarding", {"addresses": []})["addresses"] == []
    assert api.get("/account")["used"] is None
    api.put("/account/password", {"password": "a long password"})
    wait_for(lambda: api_of("fred", "a long password").request("GET", "/login").status == 200, "the new password works")

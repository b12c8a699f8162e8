"""What mail clients and an ACME CA fetch from a frontend, and the records of `roost dns`."""
import hashlib
import http.client
import json
import os
import plistlib
import re
import socket
import urllib.parse
import uuid
from xml.etree import ElementTree

import pytest

from api import Api, basic
from certificates import certificate, unverified
from roost import PASSWORD, Murder, free_port, reload
from tools import roost, write_admin_config

AUTOCONFIG = "/mail/config-v1.1.xml"
CHALLENGES = "/.well-known/acme-challenge/"
REQUEST = """<?xml version="1.0" encoding="{encoding}"?>{doctype}
<Autodiscover xmlns="http://schemas.microsoft.com/exchange/autodiscover/outlook/requestschema/2006"><Request>
<EMailAddress>{address}</EMailAddress>
<AcceptableResponseSchema>http://schemas.microsoft.com/exchange/autodiscover/{schema}/responseschema/2006a</AcceptableResponseSchema>
</Request></Autodiscover>"""


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    """FRONT is configured as a site's is, and BARE as that of `roost murder`."""
    folder = tmp_path_factory.mktemp("autoconfig")
    cert, key = certificate(folder)
    m = Murder().start()
    m.imaps, m.webroot, m.admin_config = free_port(), folder, folder / "admin.conf"
    m.front = m.add_frontend({"tls_server_cert": cert, "tls_server_key": key, "public_name": "mail.example.org", "imaps_listen": f"127.0.0.1:{m.imaps}",
                              "acme_challenge_dir": folder}, web=True)
    m.bare = m.add_frontend(web=True)
    write_admin_config(m.admin_config, m.mupdate_port)
    yield m
    m.stop()


def fetch(front, path, body=None, **headers):
    c = http.client.HTTPConnection("127.0.0.1", front.http, timeout=20)
    c.request("GET" if body is None else "POST", path, body, headers)
    response = c.getresponse()
    result = response.status, response.read()
    c.close()
    return result


def thunderbird(front, path=AUTOCONFIG):
    code, body = fetch(front, path)
    assert code == 200
    return [(s.get("type"), *(s.findtext(k) for k in ("hostname", "port", "socketType", "username"))) for s in ElementTree.fromstring(body).iterfind("*/*[@type]")]


def discover(front, address="fred@example.org", path="/autodiscover/autodiscover.xml", doctype="", schema="outlook", encoding="utf-8"):
    return fetch(front, path, REQUEST.format(address=address, doctype=doctype, schema=schema, encoding=encoding).encode(encoding))


def outlook(front, *args, **more):
    code, body = discover(front, *args, **more)
    assert code == 200
    return [tuple(p.findtext("{*}" + k) for k in ("Type", "Server", "Port", "Encryption", "LoginName")) for p in ElementTree.fromstring(body).iterfind(".//{*}Protocol")]


def apple(front, address="fred@example.org"):
    code, body = fetch(front, "/mail.mobileconfig?emailaddress=" + urllib.parse.quote(address, safe="+@"))
    assert code == 200
    return plistlib.loads(body)


def test_thunderbird(m):
    host, user = "mail.example.org", "%EMAILADDRESS%"
    assert thunderbird(m.front) == thunderbird(m.front, "/.well-known/autoconfig" + AUTOCONFIG + "?emailaddress=fred%40example.org") == [
        ("imap", host, str(m.imaps), "SSL", user), ("imap", host, str(m.front.imap), "STARTTLS", user), ("pop3", host, str(m.front.pop3), "STARTTLS", user),
        ("smtp", host, "465", "SSL", user), ("smtp", host, "587", "STARTTLS", user)]
    assert b"<domain>xn--bcher-kva.example</domain>" in fetch(m.front, AUTOCONFIG + "?emailaddress=x@B%C3%BCcher.example")[1]
    assert [[(s.tag, s.get("type"), s.findtext("serverURL"), s.findtext("username")) for s in ElementTree.fromstring(fetch(front, AUTOCONFIG)[1])[1:]]
            for front in (m.front, m.bare)] == [[(*kind, f"https://{host}:{m.front.https}/dav/", user) for kind in (("addressBook", "carddav"), ("calendar", "caldav"))], []]


@pytest.mark.smoke
def test_outlook(m):
    host = "mail.example.org"
    assert outlook(m.front) == outlook(m.front, path="/AutoDiscover/AutoDiscover.XML", encoding="utf-16") == [
        ("IMAP", host, str(m.imaps), "SSL", "fred@example.org"), ("POP3", host, str(m.front.pop3), "TLS", "fred@example.org"), ("SMTP", host, "465", "SSL", "fred@example.org")]
    assert b"<ErrorCode>601<" in discover(m.front, schema="mobilesync")[1]
    path = "/autodiscover/autodiscover.json/v1.0/fred@example.org?Protocol="
    assert json.loads(fetch(m.front, path + "Autodiscoverv1")[1])["Url"] == f"https://{host}:{m.front.https}/autodiscover/autodiscover.xml"
    assert json.loads(fetch(m.front, path + "ActiveSync")[1])["ErrorCode"] == "InvalidProtocol"


@pytest.mark.smoke
def test_apple(m):
    profile = apple(m.front)
    account, *others = profile["PayloadContent"]
    for payload, name in zip(others, ("CalDAV", "CardDAV"), strict=True):
        assert payload["PayloadType"] == f"com.apple.{name.lower()}.account"
        assert [payload[name + k] for k in ("HostName", "Port", "UseSSL", "Username")] == ["mail.example.org", m.front.https, True, "fred@example.org"]
    assert [account["IncomingMailServer" + k] for k in ("HostName", "PortNumber", "UseSSL", "Username")] == ["mail.example.org", m.imaps, True, "fred@example.org"]
    assert account["OutgoingMailServerPortNumber"] == 465 and not {"IncomingPassword", "OutgoingPassword"} & set(account)
    assert profile["PayloadUUID"] == apple(m.bare, "Fred@example.org")["PayloadUUID"]
    assert len({uuid.UUID(p["PayloadUUID"]) for p in (profile, account, *others, apple(m.front, "bob@example.org"))}) == 5


@pytest.mark.smoke
def test_without_a_public_name_the_requests_host_is_used(m):
    assert thunderbird(m.bare)[0] == ("imap", "127.0.0.1", str(m.bare.imap), "plain", "%EMAILADDRESS%")
    assert fetch(m.bare, AUTOCONFIG, Host="a&b'c")[0] == 400
    assert b"other.test" not in fetch(m.front, AUTOCONFIG, Host="other.test")[1]


@pytest.mark.smoke
def test_public_ports_and_another_submission_server(m):
    reload(m.bare, public_ports="imaps=993 imap=0 pop3=0 submissions=0", submission_server="smtp.example.net")
    assert outlook(m.bare) == [("IMAP", "127.0.0.1", "993", "SSL", "fred@example.org"), ("SMTP", "smtp.example.net", "587", "TLS", "fred@example.org")]
    assert '"v=spf1 mx a:smtp.example.net ~all"' in roost("dns", "example.org", m.bare)
    reload(m.bare, public_ports=None, submission_server=None)
    for line in "public_ports: smtp=25", "public_name: mail.example.org:993":
        with open(m.bare.own_config()) as good:
            (m.webroot / "bad.conf").write_text(good.read() + line + "\n")
        assert line.split()[0] in roost("config", "check", m.webroot / "bad.conf", status=1)


def test_without_virtual_domains_the_login_is_the_local_part():
    m = Murder(rules={"virtdomains": None, "defaultdomain": None}).start()
    front = m.add_frontend(web=True)
    assert {server[-1] for server in thunderbird(front)} == {"%EMAILLOCALPART%"}
    assert outlook(front, "ann@example.com")[0][-1] == apple(front, "ann@example.com")["PayloadContent"][0]["IncomingMailServerUsername"] == "ann"
    assert "no domain yet" in m.roost("dns", status=1)
    m.stop()


@pytest.mark.smoke
def test_users_cannot_be_told_from_others_and_text_stays_text(m):
    assert discover(m.front, "fred@example.org")[1].replace(b"fred", b"nobody") == discover(m.front, "nobody@example.org")[1]
    local = "</string>&\"'+]]>é"
    assert apple(m.front, local + "@example.org")["PayloadContent"][0]["IncomingMailServerUsername"] == local + "@example.org"
    assert outlook(m.front, "&lt;b&gt;&amp;@example.org")[0][-1] == "<b>&@example.org"


@pytest.mark.smoke
@pytest.mark.parametrize("address", ["fred", "@example.org", "fred@", "fred@%3Cb%3E", "a%00@example.org", "%ff@example.org", "%zz@example.org", "x" * 300 + "@example.org"],
                         ids=lambda text: text[:20])
def test_bad_addresses(m, address):
    for path in AUTOCONFIG, "/mail.mobileconfig":
        code, body = fetch(m.front, f"{path}?emailaddress={address}")
        assert code == 400 and "emailaddress" in json.loads(body)["detail"]


@pytest.mark.smoke
def test_bad_xml(m):
    for (code, body), cause in [(discover(m.front, "&a;@example.org", doctype='<!DOCTYPE x [<!ENTITY a "fred">]>'), "DOCTYPE"), (discover(m.front, "<a>"), "not valid XML"),
                                (discover(m.front, "<a>" * 9000), "larger than"), (discover(m.front, ""), "address is needed"),
                                (fetch(m.front, "/autodiscover/autodiscover.xml", b""), "not valid XML")]:
        assert code == 400 and cause in ElementTree.fromstring(body).findtext(".//{*}Message")
    assert fetch(m.front, "/autodiscover/autodiscover.xml")[0] == fetch(m.front, AUTOCONFIG, b"x")[0] == 405


@pytest.mark.smoke
def test_challenges(m):
    folder = m.webroot / CHALLENGES.strip("/")
    folder.mkdir(parents=True)
    (folder / "to-k_en1").write_text("proof")
    (folder / "large").write_text("x" * 2000)
    (folder / "link").symlink_to(m.webroot / "key.pem")
    os.mkfifo(folder / "pipe")
    assert fetch(m.front, CHALLENGES + "to-k_en1") == (200, b"proof")
    for name in "", "missing", "large", "link", "pipe", "../../key.pem", "..%2f..%2fkey.pem", "x" * 300:
        assert fetch(m.front, CHALLENGES + name)[0] in (400, 404), name

    with socket.create_server(("127.0.0.1", 0)) as silent:
        for front in m.front, m.bare:
            reload(front, acme_peers=f"127.0.0.1:{silent.getsockname()[1]} 127.0.0.1:{m.bare.http} 127.0.0.1:{m.front.http}")
        assert fetch(m.bare, CHALLENGES + "to-k_en1") == fetch(m.bare, CHALLENGES + "to-k_en1?step=1") == (200, b"proof")
    for front, name in (m.front, "missing"), (m.bare, "large"), (m.bare, "to-k_en1?step=65535"):
        assert fetch(front, CHALLENGES + name)[0] == 404


@pytest.mark.smoke
def test_https_serves_them_too(m):
    c = http.client.HTTPSConnection("127.0.0.1", m.front.https, context=unverified(), timeout=20)
    c.request("GET", AUTOCONFIG)
    assert c.getresponse().read() == fetch(m.front, AUTOCONFIG)[1]
    c.close()


def test_dns_records(m, tmp_path):
    def dns(*words, **more):
        return roost("dns", *words, "-C", m.admin_config, env={**os.environ, "ROOST_CONFIG_DIR": str(tmp_path)}, **more)
    assert "not a valid domain" in dns("a b", status=1)
    assert "There is no DKIM record" in dns("example.org")
    key = "v=DKIM1; k=rsa; p=" + "A" * 392
    (tmp_path / "dkim.txt").write_text(key + "\n")
    records = json.loads(dns("Example.ORG", "--json"))["records"]
    assert [(r["name"].removesuffix("example.org."), r["type"], r["value"].replace("mail.example.org.", "@")) for r in records] == [
        ("", "MX", "10 @"), ("", "TXT", "v=spf1 mx ~all"), ("roost._domainkey.", "TXT", key), ("_dmarc.", "TXT", "v=DMARC1; p=none; rua=mailto:postmaster@example.org"),
        ("mta-sts.", "CNAME", "@"), ("_mta-sts.", "TXT", "v=STSv1; id=" + hashlib.sha256(fetch(m.front, "/.well-known/mta-sts.txt", Host="mta-sts.example.org")[1]).hexdigest()[:16]),
        ("_smtp._tls.", "TXT", "v=TLSRPTv1; rua=mailto:postmaster@example.org"),
        ("_imaps._tcp.", "SRV", f"0 1 {m.imaps} @"), ("_imap._tcp.", "SRV", f"10 1 {m.front.imap} @"), ("_pop3._tcp.", "SRV", f"30 1 {m.front.pop3} @"),
        ("_submissions._tcp.", "SRV", "0 1 465 @"), ("_submission._tcp.", "SRV", "10 1 587 @"), ("_jmap._tcp.", "SRV", f"0 1 {m.front.https} @"),
        *((f"_{name}._tcp.", *record) for name in ("caldavs", "carddavs") for record in (("SRV", f"0 1 {m.front.https} @"), ("TXT", "path=/dav/"))),
        ("autoconfig.", "CNAME", "@"), ("autodiscover.", "CNAME", "@"), ("_autodiscover._tcp.", "SRV", f"0 1 {m.front.https} @")]
    lines = [line for line in dns("example.org").splitlines() if line and line[0] != ";"]
    assert [line.split()[:3] for line in lines] == [[r["name"], "IN", r["type"]] for r in records]
    assert re.findall('"(.*?)"', lines[2]) == [key[:255], key[255:]]
    for domain in "example.com", "bücher.example":
        roost("domain", "create", domain, "-C", m.admin_config)
    assert {r["domain"] for r in json.loads(dns("--json"))["records"]} == {"example.org", "example.com", "xn--bcher-kva.example"}
    served = Api(f"127.0.0.1:{m.bare.api}", basic("admin", PASSWORD)).get("/domains/example.com/dns")
    assert served["items"][0]["value"] == "10 mail.example.com." and "assume mail.DOMAIN" in served["notes"][0]
    assert "10 mail.example.net." in roost("dns", "example.net", m.bare)
    with open(m.first.config) as backend:
        (tmp_path / "backend.conf").write_text(backend.read() + "proxy_authname: frontend\n")
    assert f"0 1 {m.imaps} mail.example.org." in roost("dns", "example.net", "-C", tmp_path / "backend.conf")

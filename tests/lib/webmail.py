"""Roundcube over HTTP, and the checks that every web server in front of Roost must pass. For the sites of internet.py."""
import contextlib
import http.client
import json
import re
import urllib.parse

from api import basic
from internet import CLIENT, PUBLIC_NAME
from packaged import PASSWORD
from roost import wait_for

ORIGIN = f"https://{PUBLIC_NAME}"


class Roundcube:
    """A browser without JavaScript, at the address SOURCE. It adds HEADERS to each request."""

    def __init__(self, site, source=CLIENT, headers={}):
        self.site, self.source, self.headers, self.cookies, self.token = site, source, headers, {}, ""

    def request(self, query, body=None, type="application/x-www-form-urlencoded"):
        """With a BODY, which may be a dictionary, it is a POST."""
        headers = {"Cookie": "; ".join(map("=".join, self.cookies.items())), "X-Roundcube-Request": self.token, "Content-Type": type, **self.headers}
        if isinstance(body, dict):
            body = urllib.parse.urlencode({"_token": self.token, **body})
        r = self.site.get(f"{ORIGIN}/webmail/?{query}", "GET" if body is None else "POST", body, headers, source=self.source)
        self.cookies.update(cookie.split(";")[0].split("=", 1) for cookie in r.headers.get_all("Set-Cookie", []))
        r.text = r.body.decode()
        if token := re.search(r'"request_token":"(\w+)"', r.text):
            self.token = token[1]
        return r

    def try_password(self, user, password):
        self.request("")
        return self.request("_task=login", {"_action": "login", "_user": user, "_pass": password})

    def log_in(self, user, password=PASSWORD):
        return self.try_password(user, password).status == 302 and '"task":"mail"' in self.request("_task=mail").text

    def compose(self):
        """The id of a new message, and that of the user's identity."""
        location = self.request("_task=mail&_action=compose").headers["Location"]
        page = self.request(urllib.parse.urlsplit(location).query).text
        return re.search(r'"compose_id":"(\w+)"', page)[1], re.search(r'"identities":\{"(\d+)"', page)[1]

    def attach(self, draft, content):
        body = b'--cut\r\nContent-Disposition: form-data; name="_attachments[]"; filename="data.bin"\r\n\r\n' + content + b"\r\n--cut--\r\n"
        return self.request(f"_task=mail&_action=upload&_remote=1&_id={draft[0]}&_uploadid=upload1", body, "multipart/form-data; boundary=cut").text

    def send(self, draft, recipient, subject):
        fields = {"_id": draft[0], "_from": draft[1], "_to": recipient, "_subject": subject, "_message": "Hello.", "_store_target": "Sent"}
        return self.request("_task=mail&_action=send&_framed=1", fields).text

    def post(self, task, action, fields, mode="_remote"):
        """The type of each message that Roundcube shows for the change, such as "confirmation" or "error". A form has the MODE _framed."""
        return set(re.findall(r'display_message\(\\?".*?",\\?"(\w+)', self.request(f"_task={task}&_action={action}&{mode}=1", fields).text))

    def save(self, task, action, **fields):
        """Sends a form. The names of FIELDS lack their underscore."""
        return self.post(task, action, {f"_{name}": value for name, value in fields.items()}, "_framed")

    def env(self, query):
        """The variables of a page."""
        return json.JSONDecoder().raw_decode(self.request(query).text.partition("rcmail.set_env(")[2])[0]

    def contacts(self, group="", source=0):
        """The first 50 by their names, each with its ID and its email."""
        script = json.loads(self.request(f"_task=addressbook&_action=list&_source={source}&_gid={group}&_remote=1").text)["exec"]
        rows = [json.loads(f"[{row}]")[3] for row in re.findall(r"this\.add_contact_row\((.*)\);", script)]
        assert len({row["name"] for row in rows}) == len(rows), rows
        return {row["name"]: row for row in rows}

    def groups(self):
        """Their ids by their names."""
        return {group["name"]: group["id"] for group in (self.env("_task=addressbook").get("contactgroups") or {}).values()}

    def signatures(self):
        """Those of all identities, as a new message offers them: (address, text)."""
        env = self.env(urllib.parse.urlsplit(self.request("_task=mail&_action=compose").headers["Location"]).query)
        texts = env["signatures"] or {}
        return sorted((identity["email"], texts.get(id, {}).get("text", "").removeprefix("-- \n")) for id, identity in env["identities"].items())

    def responses(self):
        return sorted(re.findall(r'<td class="name">(.*?)</td>', self.request("_task=settings&_action=responses").text))


def logged_in(site, user, password=PASSWORD):
    browser = Roundcube(site)
    assert browser.log_in(user, password)
    return browser


def contact_form(name, address, **more):
    return {"source": 0, "name": name, "email[]": address, "subtype_email[]": "home", **more}


def add_contact(site, user, name, address):
    """Through Roundcube at the public name."""
    assert logged_in(site, user).save("addressbook", "save", **contact_form(name, address)) == {"confirmation"}


def list_contacts(site, user):
    """The addresses of the first 50 by their names, as Roundcube at the public name shows them."""
    return {name: row["email"] for name, row in logged_in(site, user).contacts().items()}


def refused_logins(site, user):
    """(protocol, address, failures of that address) for each in the frontend's log."""
    lines = site.sh("journalctl -u roost-login -o cat")
    return re.findall(rf"login\.attempt\.refused .*protocol=(\w+) .*address=(\S+) user={user}\b.* of_address=(\d+)", lines)


@contextlib.contextmanager
def stream(site, path, headers):
    """A response whose body is read later."""
    with contextlib.closing(http.client.HTTPConnection(PUBLIC_NAME)) as client:
        client.sock = connection = site.tls().wrap_socket(site.connect(PUBLIC_NAME, 443), server_hostname=PUBLIC_NAME)
        client.request("GET", path, headers=headers)
        with client.getresponse() as response:
            yield response, connection


def check_pages(site, user, origin=ORIGIN, password=PASSWORD):
    """The login of the account page, or with another ORIGIN of the console."""
    browser = {"Origin": origin, "Sec-Fetch-Site": "same-origin", "X-Requested-With": "page", "Content-Type": "application/json"}
    assert b"<html" in site.get(origin + ("/account/" if origin == ORIGIN else "/")).body
    r = site.get(origin + "/api/v1/login", "POST", json.dumps({"name": user, "password": password}), browser)
    assert r.status < 300 and r.headers["Set-Cookie"].endswith("; Secure")
    assert site.get(origin + "/api/v1/login", headers={**browser, "Cookie": r.headers["Set-Cookie"].split(";")[0]}).status == 200


def check_jmap(site, user):
    login = basic(user, PASSWORD)
    session = json.loads(site.get(ORIGIN + "/.well-known/jmap", headers=login).body)
    assert session["apiUrl"] == ORIGIN + "/jmap/api"
    [account] = session["accounts"]
    upload = site.get(session["uploadUrl"].replace("{accountId}", account), "POST", bytes(3 << 20), {**login, "Content-Type": "application/octet-stream"})
    assert json.loads(upload.body)["size"] == 3 << 20

    with stream(site, "/jmap/eventsource?types=Email&closeafter=no&ping=0", login) as (events, _):
        assert events.status == 200 and CLIENT in site.sh(f"roost session list {user}")
        site.deliver(f"{user}@example.org")
        assert any(b"StateChange" in line for line in iter(events.readline, b""))

    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "==",
               "Sec-WebSocket-Protocol": "jmap", "Origin": ORIGIN}
    with stream(site, "/jmap/ws", {**login, **upgrade}) as (response, connection):
        assert response.status == 101
        connection.sendall(b"\x89\x82\0\0\0\0hi")
        assert response.fp.read(4) == b"\x8a\x02hi"


def check_discovery(site, user):
    assert site.get(ORIGIN + "/.well-known/carddav").headers["Location"] == "/dav/"
    for path in "/", "/dav/":
        assert site.get(ORIGIN + path, "PROPFIND", headers={**basic(user, PASSWORD), "Depth": "0"}).status == 207
    for scheme in "http", "https":
        assert PUBLIC_NAME.encode() in site.get(f"{scheme}://autoconfig.example.org/mail/config-v1.1.xml").body
    site.sh("mkdir -p /var/lib/roost-acme/.well-known/acme-challenge; echo -n proof >/var/lib/roost-acme/.well-known/acme-challenge/token")
    assert site.get("http://autoconfig.example.org/.well-known/acme-challenge/token").body == b"proof"
    assert site.get("https://mta-sts.example.org/.well-known/mta-sts.txt").body.startswith(b"version: STSv1")


def check_addresses(site, user, source):
    """SOURCE is an address that has not been used, and is delayed afterwards."""
    site.add_address(source)
    forged = {"X-Forwarded-For": "198.51.100.1", "X-Forwarded-Proto": "https"}
    assert site.get(f"http://{PUBLIC_NAME}/account/").headers["Location"] == ORIGIN + "/account/"
    assert site.get(f"http://{PUBLIC_NAME}/jmap/session", headers={**basic(user, PASSWORD), **forged}).status == 403
    assert site.get(ORIGIN + "/jmap/session", headers={**basic(user, "wrong"), **forged}, source=source).status == 401
    assert wait_for(lambda: refused_logins(site, user), "the log line") == [("jmap", source, "1")]


def check_proxy(site, user, source):
    """USER is new."""
    site.add_user(user)
    check_pages(site, user)
    check_jmap(site, user)
    check_discovery(site, user)
    check_addresses(site, user, source)

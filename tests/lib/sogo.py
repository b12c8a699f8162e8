"""Debian's SOGo on loopback, with a PostgreSQL and a memcached of its own, as the source of calendars and address books for `roost import`.

Its data is created as its web pages do, or by DAV as phones do.
"""
import base64
import contextlib
import http.client
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import scratch
from databases import PostgreSQL, quoted
from debian_trees import Tree
from roost import PASSWORD, free_port, wait_for

TREES = {"5.8": Tree("SOGo 5.8", "bookworm", ["sogo", "memcached"]), "5.12": Tree("SOGo 5.12", "trixie", ["sogo", "memcached"])}
VERSIONS = list(TREES)
SUPER_USER = "boss"
AS_NOBODY = "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"  # SOGo refuses to run as root
USERS = f"""CREATE USER sogo PASSWORD '{PASSWORD}'; GRANT ALL ON SCHEMA public TO sogo;
CREATE TABLE people (c_uid text, c_name text, c_password text, c_cn text, mail text); GRANT SELECT ON people TO sogo;"""
TABLES = {"SOGoProfileURL": "profiles", "OCSFolderInfoURL": "folders", "OCSSessionsFolderURL": "sessions", "OCSAdminURL": "admin"}


class Sogo:
    """Use it in a `with` statement. USERS maps logins to display names. They and SUPER_USER have PASSWORD. MORE has further settings."""

    def __init__(self, version, users, **more):
        if reason := TREES[version].why_unavailable():
            pytest.skip(reason)
        if not PostgreSQL.is_installed:
            pytest.skip("postgresql is not installed")
        self.tree, self.users, self.port = TREES[version], {SUPER_USER: "Boss", **users}, free_port()
        self.more, self.url = more, f"http://127.0.0.1:{self.port}"

    def __enter__(self):
        with contextlib.ExitStack() as self.cleanup:
            self.db = PostgreSQL()
            self.cleanup.callback(self.db.remove)
            self.db.run(USERS + "".join(f"INSERT INTO people VALUES ('{user}', '{user}', '{PASSWORD}', {quoted(name)}, '{user.partition('@')[0]}@example.org');"
                                        for user, name in self.users.items()))
            self.dir = Path(self.db.dir, "sogo")  # nobody can enter this place
            self.dir.mkdir()
            shutil.chown(self.dir, "nobody")
            self.password_file = self.dir / "secret"
            self.password_file.touch(0o600)
            self.password_file.write_text(PASSWORD + "\n")
            cache_port = free_port()
            self.run("/usr/bin/memcached", "-l", "127.0.0.1", "-p", cache_port, "-U", "0", "-t", "1")
            self.run("/usr/sbin/sogod", *(word for key, value in self.settings(cache_port).items() for word in ("-" + key, value)))
            wait_for(self.is_serving, "SOGo serves", timeout=120, pause=0.2)
            self.cleanup = self.cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    def settings(self, cache_port):
        """Nothing listens at the port of its mail servers."""
        database, mail_port = f"postgresql://sogo:{PASSWORD}@127.0.0.1:{self.db.port}/mail/", free_port()
        people = f'type = sql; id = people; viewURL = "{database}people"; canAuthenticate = YES; isAddressBook = YES; userPasswordAlgorithm = none;'
        texts = {"WOPort": f"127.0.0.1:{self.port}", "WOPidFile": self.dir / "pid", "SOGoMailSpoolPath": self.dir,
                 "SOGoMemcachedHost": f"127.0.0.1:{cache_port}", "SOGoIMAPServer": f"imap://127.0.0.1:{mail_port}",
                 "SOGoSMTPServer": f"smtp://127.0.0.1:{mail_port}", "SOGoMailDomain": "example.org", **self.more,
                 **{key: database + table for key, table in TABLES.items()}}
        return {"WONoDetach": "YES", "WOUseWatchDog": "NO", "WOLogFile": "-", "SOGoXSRFValidationEnabled": "NO", "SOGoUserSources": f"({{{people}}})",
                "SOGoSuperUsernames": f"({SUPER_USER})", **{key: f'"{text}"' for key, text in texts.items()}}

    def run(self, *words):
        environment = {"PATH": os.defpath, "HOME": str(self.dir), "TMPDIR": str(self.dir), "TZ": "UTC"}
        with open(self.dir / "log", "ab") as log:
            process = scratch.popen(self.tree.command(*AS_NOBODY, *words), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.dir, env=environment)
        self.process = process
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.send_signal, signal.SIGKILL)

    def is_serving(self):
        assert self.process.poll() is None, "SOGo has ended:\n" + (self.dir / "log").read_text(errors="replace")
        return self.send("OPTIONS", "/SOGo/dav/")

    def send(self, method, path, body="", **fields):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)) as c:
            c.request(method, path, body.encode(), {"User-Agent": "test", **{name.replace("_", "-"): value for name, value in fields.items()}})
            response = c.getresponse()
            response.text = response.read().decode()
        return response

    def dav(self, user, method, path, body="", **fields):
        """A request for PATH below the principal of USER, which must succeed. Returns the body of the response."""
        login = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
        response = self.send(method, f"/SOGo/dav/{user}/{path}", body, Authorization="Basic " + login, **fields)
        assert response.status < 300, (method, path, response.status, response.text)
        return response.text

    def put(self, user, path, text):
        self.dav(user, "PUT", path, text, Content_Type="text/calendar" if path.startswith("Calendar/") else "text/vcard")

    def web(self, user, path, values=None):
        """An action of the web pages below the folder of USER. Returns its JSON."""
        login = self.send("POST", "/SOGo/connect", json.dumps({"userName": user, "password": PASSWORD}), Content_Type="application/json")
        cookies = "; ".join(cookie.partition(";")[0] for cookie in login.headers.get_all("Set-Cookie"))
        method, body = ("POST", json.dumps(values)) if values else ("GET", "")
        response = self.send(method, f"/SOGo/so/{user}/{path}", body, Content_Type="application/json", Cookie=cookies)
        assert response.status < 300, (path, response.status, response.text)
        return json.loads(response.text or "null")

    def create(self, user, module, name):
        """MODULE is "Calendar" or "Contacts". Returns the path of the new collection."""
        return f"{module}/{self.web(user, module + '/createFolder', {'name': name})['id']}/"

    def share(self, owner, path, guest):
        """GUEST may read the collection, and subscribes to it."""
        self.web(owner, f"{path}addUserInAcls?uid={guest}")
        self.web(owner, path + "saveUserRights", [{"uid": guest, "rights": {"Public": "Viewer", "Private": "DAndTViewer", "canViewObjects": 1}}])
        self.web(owner, f"{path}subscribeUsers?uids={guest}")

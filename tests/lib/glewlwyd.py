"""Debian's Glewlwyd as a provider of OpenID Connect, on loopback and with all its data in one folder."""
import contextlib
import json
import os
import pathlib
import shutil
import sqlite3
import subprocess
import urllib.request

from cryptography.hazmat.primitives import serialization

from issuer import Key
from roost import free_port, wait_for

HOST = "127.0.0.2"  # for a browser, another site than 127.0.0.1
CLIENT, SECRET = "roost-pages", "secret-of-the-pages"
SCHEMA = pathlib.Path("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3")
MODULES = {"user": "user", "client": "client", "user_auth_scheme": "scheme", "plugin": "plugin"}
TYPES = {".html": "text/html", ".css": "text/css", ".js": "application/javascript", ".json": "application/json"}


class Glewlwyd:
    """`settings` are a frontend's."""

    def __init__(self, folder):
        self.folder, self.port = folder, free_port()
        self.url = f"http://{HOST}:{self.port}"
        self.client = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        self.issuer = self.url + "/api/oidc"
        self.settings = {"oauth_issuer": self.issuer, "oauth_audience": "mail", "oauth_jwks_url": self.issuer + "/jwks", "oauth_username_claim": "email",
                         "oauth_sso_client_id": CLIENT, "oauth_sso_client_secret": SECRET, "oauth_sso_scope": "openid"}
        self.process = None

    def write_files(self):
        with contextlib.closing(sqlite3.connect(self.folder / "db")) as db:
            db.executescript("PRAGMA synchronous = OFF;" + SCHEMA.read_text())
        shutil.copytree("/usr/share/glewlwyd/webapp", self.folder / "webapp",
                        ignore=lambda at, names: [name for name in names if name == "config.json" or not os.path.exists(f"{at}/{name}")])
        shutil.copy("/usr/share/glewlwyd/templates/config.json", self.folder / "webapp")
        keys = {"port": self.port, "bind_address": HOST, "external_url": self.url, "login_url": "login.html", "api_prefix": "api",
                "static_files_path": f"{self.folder}/webapp/", "log_mode": "console", "log_level": "DEBUG", "cookie_secure": 0, "admin_scope": "g_admin",
                "profile_scope": "g_profile", "hash_algorithm": "SHA512",
                **{key + "_module_path": "/usr/lib/glewlwyd/" + name for key, name in MODULES.items()}}
        types = ", ".join(f'{{extension="{extension}"; mime_type="{kind}"}}' for extension, kind in TYPES.items())
        (self.folder / "config").write_text("".join(f"{key}={json.dumps(value)}\n" for key, value in keys.items()) +
                                            f'database={{type="sqlite3"; path="{self.folder}/db"}}\nstatic_files_mime_types=({types})\n')

    def send(self, path, body, method="POST"):
        request = urllib.request.Request(f"{self.url}/api{path}", json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
        with self.client.open(request, timeout=60) as r:
            return r.status == 200

    def start(self):
        self.write_files()
        self.process = subprocess.Popen(["glewlwyd", f"--config-file={self.folder}/config"])
        wait_for(lambda: self.send("/auth/", {"username": "admin", "password": "password"}), "Glewlwyd accepts the administrator of its new database")
        key = Key("RS256", "only")
        private = key.private.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        self.send("/scope/openid", {"display_name": "Open ID", "description": "Open ID", "password_required": True, "scheme": {}}, "PUT")
        self.send("/mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "OIDC", "parameters": {
            "iss": self.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "key": private.decode(), "cert": key.pem().decode(), "jwks-show": True,
            "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, "refresh-token-rolling": False, "allow-non-oidc": False,
            **{f"auth-type-{kind}-enabled": kind == "code" for kind in ("code", "token", "id-token", "none", "password", "client", "refresh")},
            "pkce-allowed": True, "pkce-required": True, "subject-type": "public", "email-claim": "mandatory", "allowed-scope": ["openid"]}})

    def add_client(self, *redirect_uris):
        self.send("/client/", {"client_id": CLIENT, "name": "Roost", "confidential": True, "password": SECRET, "redirect_uri": redirect_uris,
                               "authorization_type": ["code"], "token_endpoint_auth_method": ["client_secret_basic"], "scope": [], "enabled": True})

    def add_user(self, address, password):
        self.send("/user/", {"username": address, "email": address, "password": password, "scope": ["openid", "g_profile"], "enabled": True})

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

"""A frontend of release 0.3.0 accepts the password hashes that this version writes."""
import contextlib
import subprocess

import pytest

import registry
import released
from api import Api, basic
from login import Client
from roost import PASSWORD, ROOST, Murder, reload, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def start_cluster():
    old, m = released.executable(RELEASE), Murder(users=[]).start()
    m.new, m.old = m.add_frontend(web=True), m.add_frontend(executable=old)
    return m


@pytest.mark.parametrize("scheme, iterations, prefix", [("scram", 65536, "SCRAM-SHA-256$65536:"), ("scram", 600000, "SCRAM-SHA-256$600000:"),
                                                        ("argon2id", 65536, "$argon2id$")])
def test_a_released_frontend_accepts_new_hashes(m, scheme, iterations, prefix):
    name, api = f"{scheme}{iterations}", Api(f"127.0.0.1:{m.new.api}", basic("admin", PASSWORD))

    def answer(way, password):
        with contextlib.closing(Client(m, "imap", port=m.old.imap)) as c:
            return way(c, name, password)
    reload(m.new, password_scheme=scheme, password_iterations=iterations)
    wait_for(lambda: api.request("POST", "/users", {"name": name, "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    with contextlib.closing(registry.connect(m)) as r:
        assert r.all("login/")["login/" + api.get("/users/" + name)["id"]]["hash"].startswith(prefix)
    wait_for(lambda: answer(Client.login, PASSWORD) == "ok", "the released frontend accepts the password")
    assert answer(Client.login, "wrong") == "no"
    assert answer(Client.scram, PASSWORD)[0] == ("ok" if scheme == "scram" else "no")


def test_a_hash_that_a_released_frontend_cannot_verify_is_not_stored(m, tmp_path):
    api, cram = Api(f"127.0.0.1:{m.new.api}", basic("admin", PASSWORD)), "{CRAM-MD5}" + "f5" * 32
    wait_for(lambda: api.request("POST", "/users", {"name": "ann", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    assert api.request("POST", "/users", {"name": "bob", "password_hash": cram}).status >= 400
    (tmp_path / "passwd").write_text(f"bob:{cram}\ncat:{{PLAIN}}secret1234\n")
    (tmp_path / "table").write_text(f"name,hash\nbob,{cram}\n")
    for words in ("import-logins", tmp_path / "passwd"), ("create", "--csv", tmp_path / "table"), ("passwd", "ann", "--hash"):
        done = subprocess.run([ROOST, "user", *words, "-C", m.new.config], input=cram, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 1 and "only after all daemons are upgraded" in done.stdout + done.stderr, done
    api.refused(404, "GET", "/users/bob")

"""Cyrus SASL, which mbsync uses, accepts the default iterations of a new password, and no more."""
import os
import subprocess

import pytest

from fixtures import running
from roost import PASSWORD, ROOST, Murder

CHANNEL = """IMAPStore far
Host 127.0.0.1
Port {port}
User {user}
Pass {password}
SSLType None
AuthMechs SCRAM-SHA-256

MaildirStore near
Inbox {directory}/inbox

Channel all
Far :far:
Near :near:
Patterns INBOX
"""


@pytest.fixture(scope="module")
def m():
    yield from running(Murder(users=[], site=False).start())


@pytest.mark.parametrize("setting, iterations, is_accepted", [("", 65536, True), ("password_iterations: 65537", 65537, False)])
def test_cyrus_sasl(m, tmp_path, setting, iterations, is_accepted):
    user = f"user{iterations}"
    (tmp_path / "roost.conf").write_text(f"users_file: {m.users}\n{setting}\n")
    environment = {name: value for name, value in os.environ.items() if name != "ROOST_CHEAP_HASHES"}
    subprocess.run([ROOST, "user", "add", user, "-C", tmp_path / "roost.conf"], input=PASSWORD, text=True, env=environment, check=True)
    with open(m.users) as f:
        assert f"{user}:SCRAM-SHA-256${iterations}:" in f.read()
    (tmp_path / "mbsyncrc").write_text(CHANNEL.format(port=m.first.imap, user=user, password=PASSWORD, directory=tmp_path))
    with subprocess.Popen(["timeout", "30", "mbsync", "-c", tmp_path / "mbsyncrc", "--list", "all"], stderr=subprocess.PIPE, text=True) as client:
        if is_accepted:
            assert client.wait() == 0, client.stderr.read()
        else:
            assert any("iteration-count is too big" in line for line in client.stderr)
            client.terminate()  # mbsync hangs after this error

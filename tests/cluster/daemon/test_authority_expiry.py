"""The status and the API report a CA that expires before the certificates that it has issued."""
import json

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from api import Api, basic
from certificates import PublicCa
from roost import PASSWORD, Murder, reload, wait_for
from tools import roost, write_admin_config


@pytest.mark.parametrize("is_in_chain", [True, False])
def test_an_expiring_ca_is_reported(tmp_path, is_in_chain):
    def issue(ca_days):
        ca = PublicCa(tmp_path)
        ca.signer = ca.sign("Issuer", x509.BasicConstraints(True, None), days=(-1, ca_days))
        ca.issue(tmp_path / "own", "front.example.org", days=(-1, 700))
        if not is_in_chain:
            ca.file.write_bytes(ca.signer[0].public_bytes(serialization.Encoding.PEM))
        return ca.file

    def problems():
        health = json.loads(roost("status", "--json", "-C", tmp_path / "admin.conf"))["health"]
        return [problem["text"] for problem in health["problems"] if problem["kind"].startswith("certificate")]

    def states():
        return {item["kind"]: item["state"] for item in Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD)).get("/certificates")["items"]}

    m = Murder(backends={"backenda": ["backenda1"]}).start()
    write_admin_config(tmp_path / "admin.conf", m.mupdate_port)
    front = m.add_frontend({"tls_client_ca_file": issue(20.5), "tls_server_cert": tmp_path / "own/fullchain.pem", "tls_server_key": tmp_path / "own/privkey.pem"}, web=True)
    [text] = wait_for(problems, "the warning")
    assert text.startswith("The CA of frontend1 will expire in 2")
    assert states() == {"cluster": "valid", "authority": "expiring"}
    issue(1000)
    reload(front)
    assert problems() == [] and states() == {"cluster": "valid", "authority": "valid"}
    m.stop()

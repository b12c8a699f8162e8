"""The policy of docs/reference/backups.md, on a real MinIO in a network that has only loopback."""
import base64
import contextlib
import hashlib
import os
import re
import shutil
import subprocess
import time
import uuid
from http.client import HTTPConnection
from urllib.parse import quote, urlencode

import pytest

import scratch
from backed_up import LONG_AGO, Site, backup_problems, past_second
from hosts import own_network
from packaged import blocks
from roost import wait_for
from s3 import element, signature

pytestmark = pytest.mark.skipif(not (shutil.which("minio") and shutil.which("rclone")), reason="minio and rclone must be on PATH")
ADDRESS, BUCKET, REGION = "127.0.0.1:9000", "/mail-backups", "us-east-1"
POLICY, RECOVERY = blocks("reference/backups.md", "Protect earlier backups")


class Identity:
    def __init__(self, access_key, secret_key, token=None):
        self.access_key, self.secret_key, self.token = access_key, secret_key, token
        self.settings = {"s3_endpoint": f"http://{ADDRESS}", "s3_region": REGION, "s3_access_key": access_key, "s3_secret_key": secret_key, "s3_session_token": token}

    def url(self):
        return f"s3:/{BUCKET}"

    def request(self, method, target, body="", service="s3", more={}):
        """Returns the status and the text of the response."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        headers = {"host": ADDRESS, "x-amz-content-sha256": hashlib.sha256(body.encode()).hexdigest(), "x-amz-date": now, **more,
                   "content-md5": base64.b64encode(hashlib.md5(body.encode()).digest()).decode(), **({"x-amz-security-token": self.token} if self.token else {})}
        authorization = (f"AWS4-HMAC-SHA256 Credential={self.access_key}/{now[:8]}/{REGION}/{service}/aws4_request, "
                         f"SignedHeaders={';'.join(sorted(headers))}, Signature={signature(self.secret_key, REGION, method, target, headers, service)}")
        with contextlib.closing(HTTPConnection(ADDRESS, timeout=60)) as connection:
            connection.request(method, target, body, {**headers, "Authorization": authorization})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def restricted_to(self, policy):
        form = urlencode({"Action": "AssumeRole", "Version": "2011-06-15", "Policy": policy})
        status, text = self.request("POST", "/", form, "sts", {"content-type": "application/x-www-form-urlencoded"})
        assert status == 200, text
        return Identity(*(re.search(f"<{name}>(.*?)<", text)[1] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")))

    def versions(self):
        return set(re.findall("<Version>.*?<Key>(.*?)<.*?<VersionId>(.*?)<", self.request("GET", f"{BUCKET}?versions")[1]))

    def set_versioning(self, state):
        return self.request("PUT", f"{BUCKET}?versioning", element("VersioningConfiguration", Status=state))[0]

    def set_expiry(self, days):
        rule = element("Rule", ID="roost", Status="Enabled", Filter=element("Prefix"), NoncurrentVersionExpiration=element("NoncurrentDays", days))
        return self.request("PUT", f"{BUCKET}?lifecycle", element("LifecycleConfiguration", rule))[0]


@pytest.fixture
def owner(tmp_path):
    owner = Identity(uuid.uuid4().hex[:20], uuid.uuid4().hex)
    settings = {"MINIO_ROOT_USER": owner.access_key, "MINIO_ROOT_PASSWORD": owner.secret_key, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "HOME": str(tmp_path)}
    with own_network(), scratch.popen(["minio", "server", "--quiet", "--address", ADDRESS, tmp_path / "minio"], env={**os.environ, **settings}) as server:
        try:
            wait_for(lambda: owner.request("PUT", BUCKET, more={"x-amz-bucket-object-lock-enabled": "true"})[0] == 200, "MinIO creates a bucket", 120)
            assert owner.set_versioning("Enabled") == owner.set_expiry(7) == 200
            yield owner
        finally:
            server.kill()


def test_a_backup_survives_what_the_hosts_credentials_allow(owner, tmp_path):
    host = owner.restricted_to(POLICY)
    with Site(tmp_path, host) as site:
        mail = sorted([site.add("fred", LONG_AGO), site.add("fred")])
        site.compact(site.home("fred"))
        assert "warning" not in site.run("backup") + site.run("backup", "--test") and not backup_problems(site)
        versions, before = owner.versions(), past_second() + 1

        assert host.set_versioning("Suspended") == host.set_expiry(1) == host.request("DELETE", BUCKET)[0] == 403
        for key, version in versions:
            path = f"{BUCKET}/{quote(key)}"
            assert host.request("DELETE", f"{path}?versionId={version}")[0] == 403
            assert "AccessDenied" in host.request("POST", f"{BUCKET}?delete", element("Delete", element("Object", Key=key, VersionId=version)))[1]
            assert (host.request("PUT", path, "rubbish")[0], host.request("DELETE", path)[0]) == (200, 204)
            host.request("DELETE", path, more={"x-minio-force-delete": "true"})
        assert versions < owner.versions()
        site.run("backup", "--test", status=1)

        (tmp_path / "rclone.conf").write_text(f"[owner]\ntype = s3\nprovider = Minio\nendpoint = http://{ADDRESS}\n"
                                              f"access_key_id = {owner.access_key}\nsecret_access_key = {owner.secret_key}\n")
        copy = re.sub(r"\S+Z", time.strftime("%FT%TZ", time.gmtime(before)), RECOVERY.splitlines()[0]).replace("/mnt/backups", str(tmp_path / "copy"))
        subprocess.run([*copy.split(), "--config", tmp_path / "rclone.conf"], check=True, env={"PATH": os.environ["PATH"]})
        site.wipe_and_restore("--from", tmp_path / "copy")
        assert site.mail("fred") == mail

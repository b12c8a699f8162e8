"""A real S3 server on loopback: SeaweedFS, whose `weed` must be on PATH. It has `settings` and `url()` like s3.S3Server."""
import contextlib
import hashlib
import json
import pathlib
import shutil
import subprocess
import time
import uuid
from http.client import HTTPConnection

import scratch
from roost import free_port, wait_for
from s3 import signature


def available():
    return shutil.which("weed") is not None


class Seaweed:
    """It runs until close(), which also deletes its data."""

    def __init__(self, bucket="roost"):
        self.bucket, self.region, self.access_key, self.secret_key = bucket, "us-east-1", uuid.uuid4().hex, uuid.uuid4().hex
        self.dir = pathlib.Path(scratch.directory("roost-seaweed."))
        self.ports = {f"{service}.{kind}": free_port() for service in ("master", "volume", "filer", "s3") for kind in ("port", "port.grpc")}
        self.port, self.process = self.ports["s3.port"], None
        self.settings = {"s3_endpoint": f"http://127.0.0.1:{self.port}", "s3_region": self.region,
                         "s3_access_key": self.access_key, "s3_secret_key": self.secret_key}
        identity = {"name": "roost", "credentials": [{"accessKey": self.access_key, "secretKey": self.secret_key}], "actions": ["Admin"]}
        (self.dir / "s3.json").write_text(json.dumps({"identities": [identity]}))
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def url(self, prefix=""):
        return f"s3://{self.bucket}/{prefix}".rstrip("/")

    def start(self):
        options = {"dir": self.dir, "ip": "127.0.0.1", "ip.bind": "127.0.0.1", "master.telemetry": "false", "master.peers": "none",
                   "volume.max": 100, "volume.preStopSeconds": 0, "filer.localSocket": self.dir / "filer.sock", "s3": "true",
                   "s3.config": self.dir / "s3.json", "s3.port.iceberg": 0, "s3.localSocket": self.dir / "s3.sock", **self.ports}
        with open(self.dir / "weed.log", "ab") as log:
            self.process = scratch.popen(["weed", "-logtostderr", "server", *(f"-{name}={value}" for name, value in options.items())],
                                         stdout=log, stderr=subprocess.STDOUT, cwd=self.dir)
        try:
            self.create_bucket(self.bucket)
        except BaseException:
            self.kill()
            raise

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        self.kill()
        shutil.rmtree(self.dir)

    def create_bucket(self, name):
        wait_for(lambda: self.request("PUT", f"/{name}")[0] in (200, 409), f"SeaweedFS in {self.dir} creates a bucket", 120)
        for _ in range(5):  # a new server may accept the first write, and then stall for 15 seconds while it creates volumes
            wait_for(lambda: self.request("PUT", f"/{name}/probe", bytes(4096))[0] == 200, "SeaweedFS stores an object", 120)
        self.request("DELETE", f"/{name}/probe")

    def request(self, method, target, body=b""):
        """Returns the status and the body of the response."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": hashlib.sha256(body).hexdigest(), "x-amz-date": now}
        authorization = (f"AWS4-HMAC-SHA256 Credential={self.access_key}/{now[:8]}/{self.region}/s3/aws4_request, "
                         f"SignedHeaders={';'.join(headers)}, Signature={signature(self.secret_key, self.region, method, target, headers)}")
        with contextlib.closing(HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(method, target, body, {**headers, "Authorization": authorization})
            response = connection.getresponse()
            return response.status, response.read()

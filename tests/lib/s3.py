"""A small S3 server on loopback, which verifies signatures and checksums and injects faults.

    with S3Server() as s3:
        settings = {**s3.settings, "archive_url": s3.url("mail")}
        s3.fault = "full"                       # until it is None again
        s3.inject("reset", "PUT", times=2)      # only for some requests
        held = s3.hold("DELETE", "claims/")     # then held.wait() and held.release()
        s3.storage_classes[key] = "GLACIER"     # the object is listed, but cannot be read
        s3.versioning = "Enabled"               # responses have version ids; `lifecycle` has the XML of the bucket's rules

The faults are the keys of ERRORS, and:
    down       connections are refused (only as `fault`)
    hang       there is no response until `fault` changes, and no effect
    reset      the connection closes before the request takes effect
    lost       the connection closes after the request has taken effect
    truncated  half of the response's body is sent
    trickle    the response's body is sent at 20 bytes per second
    narrow     the response's body is sent at 4,000 bytes per second
    corrupt    the request's body is damaged on its way
"""
import base64
import email.utils
import hashlib
import hmac
import re
import socket
import threading
import time
import uuid
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qsl, quote, unquote
from xml.etree import ElementTree

ERRORS = {"5xx": (500, "InternalError"), "slowdown": (503, "SlowDown"), "full": (403, "QuotaExceeded"), "expired": (400, "ExpiredToken"),
          "denied": (403, "AccessDenied"), "error_in_200": (200, "InternalError"), "proxy_404": (404, ""), "not_s3": (200, "")}
FAULTS = {*ERRORS, "down", "hang", "reset", "lost", "truncated", "trickle", "narrow", "corrupt"}
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\d{8})/([^/]+)/s3/aws4_request, ?SignedHeaders=([^,]+), ?Signature=(\w+)")
MIN_PART_SIZE = 5 << 20
OFFLINE_CLASSES = "GLACIER", "DEEP_ARCHIVE"


def signature(secret_key, region, method, target, headers, service="s3"):
    """Signature Version 4. HEADERS are the signed ones, with names in lower case."""
    path, _, query = target.partition("?")
    pairs = sorted((quote(k, safe=""), quote(v, safe="")) for k, v in parse_qsl(query, keep_blank_values=True))
    canonical = [method, quote(unquote(path)), "&".join(map("=".join, pairs)), *(f"{k}:{headers[k]}" for k in sorted(headers)), "",
                 ";".join(sorted(headers)), headers["x-amz-content-sha256"]]
    scope = [headers["x-amz-date"][:8], region, service, "aws4_request"]
    text = ["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope), hashlib.sha256("\n".join(canonical).encode()).hexdigest()]
    key = f"AWS4{secret_key}".encode()
    for step in (*scope, "\n".join(text)):
        key = hmac.digest(key, step.encode(), "sha256")
    return key.hex()


def element(name, content="", **children):
    return f"<{name}>{''.join(element(k, v) for k, v in children.items())}{content}</{name}>"


def etag(content):
    return f'"{len(content):x}-{hash(bytes(content)) & 0xffffffff:x}"'


class Refusal(Exception):
    def __init__(self, status, code, **details):
        self.response = status, {}, element("Error", Code=code, **details) if code else "<html>A web page</html>"


@dataclass
class Request:
    method: str  # LIST for a listing, SETTING for a setting of the bucket, and DELETE also for DeleteObjects
    bucket: str
    key: str     # of a listing, the prefix; of DeleteObjects, one on each line
    query: dict
    range: str | None
    status: int | None = None
    size: int = 0  # of both bodies
    storage_class: str | None = None


def reads_mail(request):
    """A member that verifies an object reads its header, and then all of it without a range."""
    return bool(request.range) and request.range != "bytes=0-47"


@dataclass
class Rule:
    fault: str
    method: str | None
    pattern: str
    times: float
    only_mail: bool = False
    request: Request | None = None  # the latest that matched
    arrived: threading.Event = field(default_factory=threading.Event)
    released: threading.Event = field(default_factory=threading.Event)
    done: threading.Event = field(default_factory=threading.Event)

    def wait(self, timeout=60):
        assert self.arrived.wait(timeout), f"no request matched {self.method} {self.pattern}"
        return self.request

    def release(self):
        """Returns when the held request has taken effect, which it does even if its client is gone."""
        self.released.set()
        assert not self.arrived.is_set() or self.done.wait(60)


class Connection(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        size = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        if len(body) < size:
            raise ConnectionError
        path, _, query = self.path.partition("?")
        bucket, _, key = unquote(path[1:]).partition("/")
        request = Request(self.command, bucket, key, dict(parse_qsl(query, keep_blank_values=True)), self.headers["Range"], size=size,
                          storage_class=self.headers["x-amz-storage-class"])
        if "delete" in request.query:
            request.method, request.key = "DELETE", "\n".join(e.text for e in ElementTree.fromstring(body).findall("{*}Object/{*}Key"))
        elif request.query.keys() & {"versioning", "lifecycle"}:
            request.method, request.key = "SETTING", next(iter(request.query))
        elif self.command == "GET" and not key:
            request.method, request.key = "LIST", request.query.get("prefix", "")
        rule = self.server.admit(request)
        try:
            request.status, headers, content = self.execute(request, body, rule.fault)
        except Refusal as refusal:
            request.status, headers, content = refusal.response
        finally:
            rule.done.set()
        self.respond(request, headers, content.encode() if isinstance(content, str) else content, rule.fault)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def execute(self, request, body, fault):
        if fault in ("down", "hang", "reset"):
            raise ConnectionError
        self.authenticate(body + b"!" if fault == "corrupt" else body)
        if fault in ERRORS and (fault != "full" or request.method in ("PUT", "POST")):
            raise Refusal(*ERRORS[fault])
        if "delete" in request.query and "Content-MD5" not in self.headers:
            raise Refusal(400, "InvalidRequest")
        status, headers, content = self.server.apply(request, body, self.headers["If-None-Match"] == "*")
        if self.server.sends_version_ids or self.server.versioning:
            headers["x-amz-version-id"] = uuid.uuid4().hex
        return status, headers, content

    def authenticate(self, body):
        s3, match = self.server, AUTHORIZATION.fullmatch(self.headers.get("Authorization", ""))
        signed = {name: self.headers[name] for name in match[4].split(";")} if match else {}
        required = {"host", "x-amz-date", "x-amz-content-sha256", *(k.lower() for k in self.headers if k.lower().startswith("x-amz-"))}
        if required - signed.keys():
            raise Refusal(403, "AccessDenied")
        if match[1] != s3.access_key:
            raise Refusal(403, "InvalidAccessKeyId")
        if match[3] != s3.region:
            raise Refusal(400, "AuthorizationHeaderMalformed", Region=s3.region)
        if signed.get("x-amz-security-token") != s3.session_token:
            raise Refusal(400, "InvalidToken", Message=f"Unknown token {signed.get('x-amz-security-token')}")
        if abs(datetime.strptime(signed["x-amz-date"], "%Y%m%dT%H%M%S%z").timestamp() - s3.now()) > s3.max_skew:
            raise Refusal(403, "RequestTimeTooSkewed")
        if match[2] != signed["x-amz-date"][:8] or match[5] != signature(s3.secret_key, s3.region, self.command, self.path, signed):
            raise Refusal(403, "SignatureDoesNotMatch")
        if signed["x-amz-content-sha256"] != hashlib.sha256(body).hexdigest():
            raise Refusal(400, "XAmzContentSHA256Mismatch")
        if "Content-MD5" in self.headers and base64.b64decode(self.headers["Content-MD5"]) != hashlib.md5(body).digest():
            raise Refusal(400, "BadDigest")

    def respond(self, request, headers, content, fault):
        if fault == "lost":
            raise ConnectionError
        self.send_response_only(request.status)
        for name, value in {"Date": email.utils.formatdate(self.server.now(), usegmt=True), "Content-Length": len(content), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if request.method == "HEAD":
            return
        request.size += len(content)
        if fault == "truncated":
            content, self.close_connection = content[:len(content) // 2], True
        while (step := {"trickle": 1, "narrow": 200}.get(fault)) and content:
            self.wfile.write(content[:step])
            content = content[step:]
            time.sleep(0.05)
        self.wfile.write(content)


class S3Server:
    """It runs until close(). Tests may change all public attributes. TLS is an ssl.SSLContext."""

    def __init__(self, bucket="roost", tls=None, port=0):
        self.bucket, self.region = bucket, "us-east-1"
        self.access_key, self.secret_key, self.session_token = uuid.uuid4().hex, f"{uuid.uuid4().hex}/+", None
        self.objects = {}                      # the content of each key in the first bucket
        self.buckets = {bucket: self.objects}
        self.modified = {}                     # the time of each (bucket, key)
        self.uploads = {}                      # the parts of each unfinished multipart upload
        self.requests = []
        self.connections = 0
        self.delay, self.skew, self.max_skew = 0, 0, 900  # in seconds; SKEW is added to the server's clock
        self.page_size = 1000
        self.ignores_range = False
        self.if_none_match = "honour"          # or "ignore" or "reject"
        self.deletes_many = True               # whether it has DeleteObjects
        self.protected = set()                 # the keys that cannot be deleted
        self.storage_classes = {}              # by key; the default is STANDARD
        self.versioning, self.lifecycle = None, None
        self.sends_version_ids = False         # even without versioning
        self._tls, self._rules, self._sockets, self._lock = tls, [], set(), threading.Condition()
        self._reservation = self._bind(port)   # keeps the port while the server is down
        self.port = self._reservation.getsockname()[1]
        self._fault = None
        self._listen()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.fault = "down"
        for rule in self._rules:
            rule.released.set()
        self._reservation.close()

    @property
    def settings(self):
        token = {"s3_session_token": self.session_token} if self.session_token else {}
        return {"s3_endpoint": f"{'https' if self._tls else 'http'}://127.0.0.1:{self.port}", "s3_region": self.region,
                "s3_access_key": self.access_key, "s3_secret_key": self.secret_key, **token}

    def url(self, prefix=""):
        return f"s3://{self.bucket}/{prefix}".rstrip("/")

    def now(self):
        return time.time() + self.skew

    @property
    def fault(self):
        return self._fault

    @fault.setter
    def fault(self, fault):
        assert fault is None or fault in FAULTS, fault
        with self._lock:
            if fault == "down":
                for sock in list(self._sockets):
                    with suppress(OSError):
                        sock.shutdown(socket.SHUT_RDWR)
            elif self._fault == "down":
                self._listen()
            self._fault = fault
            self._lock.notify_all()

    def inject(self, fault, method=None, pattern="", times=1, only_mail=False):
        """Apply FAULT to the next requests with METHOD in whose key the regular expression PATTERN is found."""
        assert fault == "hold" or fault in FAULTS, fault
        rule = Rule(fault, method, pattern, times, only_mail)
        self._rules.append(rule)
        return rule

    def hold(self, method=None, pattern=""):
        return self.inject("hold", method, pattern)

    @staticmethod
    def _bind(port):
        sock = socket.socket()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind(("127.0.0.1", port))
        return sock

    def _listen(self):
        listener = self._bind(self.port)
        listener.listen(256)
        self._sockets.add(listener)
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def _accept(self, listener):
        with listener, suppress(OSError):
            while True:
                client = listener.accept()
                self.connections += 1
                threading.Thread(target=self._serve, args=client, daemon=True).start()
        self._sockets.discard(listener)

    def _serve(self, plain, address):
        with suppress(OSError), self._tls.wrap_socket(plain, server_side=True) if self._tls else plain as sock:
            self._sockets.add(sock)
            try:
                Connection(sock, address, self)
            finally:
                self._sockets.discard(sock)

    def admit(self, request):
        """Log REQUEST, let it wait if it must, and return the rule that applies to it."""
        with self._lock:
            self.requests.append(request)
            matching = (r for r in self._rules if r.times > 0 and r.method in (None, request.method) and re.search(r.pattern, request.key, re.M)
                        and (reads_mail(request) or not r.only_mail))
            rule = next(matching, None) or Rule(self._fault, None, "", 1)
            rule.times -= 1
            rule.request = request
            rule.arrived.set()
            if rule.fault == "hang":
                self._lock.wait()
        if rule.fault == "hold":
            rule.released.wait()
        time.sleep(self.delay)
        return rule

    def apply(self, request, body, is_conditional):
        """Returns the status, headers and body of the response."""
        with self._lock:
            if request.bucket not in self.buckets:
                raise Refusal(404, "NoSuchBucket")
            objects = self.buckets[request.bucket]
            if request.query.keys() & {"uploads", "uploadId"}:
                return self._multipart(objects, request, body)
            if request.method == "PUT":
                return self._put(objects, request, body, is_conditional)
            if request.method == "DELETE":
                return self._delete(objects, request)
            if request.method == "SETTING":
                return self._setting(request.key)
            return self._list(objects, request) if request.method == "LIST" else self._get(objects, request)

    def _delete(self, objects, request):
        keys, is_many = request.key.split("\n"), "delete" in request.query
        if is_many and not self.deletes_many:
            raise Refusal(501, "NotImplemented")
        if len(keys) > 1000:
            raise Refusal(400, "MalformedXML")
        if not is_many and request.key in self.protected:
            raise Refusal(403, "AccessDenied")
        for key in set(keys) - self.protected:
            objects.pop(key, None)
        results = (element("Error", Key=key, Code="AccessDenied") if key in self.protected else element("Deleted", Key=key) for key in keys)
        return (200, {}, element("DeleteResult", "".join(results))) if is_many else (204, {}, "")

    def _setting(self, name):
        if name == "versioning":
            return 200, {}, element("VersioningConfiguration", element("Status", self.versioning) if self.versioning else "")
        if self.lifecycle is None:
            raise Refusal(404, "NoSuchLifecycleConfiguration")
        return 200, {}, element("LifecycleConfiguration", self.lifecycle)

    def _put(self, objects, request, body, is_conditional=False):
        if is_conditional and self.if_none_match == "reject":
            raise Refusal(501, "NotImplemented")
        if is_conditional and self.if_none_match == "honour" and request.key in objects:
            raise Refusal(412, "PreconditionFailed")
        objects[request.key], self.modified[request.bucket, request.key] = body, self.now()
        self.storage_classes[request.key] = request.storage_class or "STANDARD"
        return 200, {"ETag": etag(body)}, ""

    def _get(self, objects, request):
        content = objects.get(request.key)
        if content is None:
            raise Refusal(404, "NoSuchKey")
        if (storage_class := self.storage_classes.get(request.key)) in OFFLINE_CLASSES:
            if request.method != "HEAD":
                raise Refusal(403, "InvalidObjectState")
            return 200, {"ETag": etag(content), "x-amz-storage-class": storage_class}, content
        if not request.range or self.ignores_range:
            return 200, {"ETag": etag(content)}, content
        first, last = map(int, request.range.removeprefix("bytes=").split("-"))
        part = content[first:last + 1]
        if not part:
            raise Refusal(416, "InvalidRange")
        return 206, {"ETag": etag(content), "Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(content)}"}, part

    def _list(self, objects, request):
        after = base64.b64decode(request.query.get("continuation-token", "")).decode()
        found = sorted(item for item in objects.copy().items() if item[0].startswith(request.key) and item[0] > after)
        page, entries = found[:self.page_size], []
        for key, content in page:
            modified = time.gmtime(self.modified.setdefault((request.bucket, key), self.now()))
            entries.append(element("Contents", Key=quote(key), Size=len(content), LastModified=time.strftime("%FT%T.000Z", modified),
                                   StorageClass=self.storage_classes.get(key, "STANDARD")))
        more = {"NextContinuationToken": base64.b64encode(page[-1][0].encode()).decode()} if len(found) > len(page) else {}
        return 200, {}, element("ListBucketResult", "".join(entries), IsTruncated="true" if more else "false", **more)

    def _multipart(self, objects, request, body):
        if "uploads" in request.query:
            upload = f"{uuid.uuid4()}+/=~"
            self.uploads[upload] = {"class": request.storage_class}
            return 200, {}, element("InitiateMultipartUploadResult", UploadId=upload)
        parts = self.uploads.get(request.query["uploadId"])
        if parts is None:
            raise Refusal(404, "NoSuchUpload")
        if request.method == "PUT":
            parts[request.query["partNumber"], etag(body)] = body
            return 200, {"ETag": etag(body)}, ""
        if request.method == "POST":
            chosen = [parts.get((p.findtext("{*}PartNumber"), p.findtext("{*}ETag"))) for p in ElementTree.fromstring(body)]
            if None in chosen or any(len(part) < MIN_PART_SIZE for part in chosen[:-1]):
                raise Refusal(400, "InvalidPart")
            request.storage_class = parts["class"]
            self._put(objects, request, b"".join(chosen))
        del self.uploads[request.query["uploadId"]]
        return (200, {}, "  " + element("CompleteMultipartUploadResult")) if request.method == "POST" else (204, {}, "")

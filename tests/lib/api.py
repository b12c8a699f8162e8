"""A client of the REST API that checks every response against openapi.json."""
import base64
import functools
import http.client
import json
import re
import urllib.parse

import jsonschema

from local import ADMIN, password_of
from roost import wait_for

PREFIX = "/api/v1"
FORMATS = jsonschema.FormatChecker(formats=())
FORMATS.checks("date-time")(lambda v: not isinstance(v, str) or re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", v))


def basic(name, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()}


def bearer(secret):
    return {"Authorization": "Bearer " + secret}


def segment(text):
    return urllib.parse.quote(text, safe="")


class Response:
    def __init__(self, answer):
        self.status, self.headers, self.body = answer.status, answer.headers, answer.read()
        self.json = json.loads(self.body) if self.body and "Content-Disposition" not in self.headers else None

    def __repr__(self):
        return f"{self.status} {self.body.decode(errors='replace')[:2000]}"


def exchange(address, method, target, body=None, headers=None):
    """One request on a connection of its own, without any check."""
    c = http.client.HTTPConnection(address, timeout=120)
    try:
        c.request(method, target, body, headers or {})
        return Response(c.getresponse())
    finally:
        c.close()


@functools.cache
def description(address):
    return exchange(address, "GET", PREFIX + "/openapi.json").json


def operations(address):
    """(METHOD, path, operation) of each route."""
    return [(method.upper(), path, operation) for path, item in description(address)["paths"].items() for method, operation in item.items()]


class Api:
    def __init__(self, address, headers=None):
        self.address, self.headers = address, headers or {}

    def operation(self, method, path):
        matches = [(pattern.count("{"), i, operation) for i, (m, pattern, operation) in enumerate(operations(self.address))
                   if m == method and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", pattern), path.split("?")[0])]
        return min(matches)[2] if matches else None

    def validate(self, value, schema):
        root = {**schema, "components": description(self.address)["components"]}
        jsonschema.Draft202012Validator(root, format_checker=FORMATS).validate(value)

    def check(self, method, path, r):
        if r.status >= 400:
            assert r.headers.get_content_type() == "application/problem+json" and r.json["status"] == r.status, r
            return self.validate(r.json, {"$ref": "#/components/schemas/Problem"})
        responses = self.operation(method, path)["responses"]
        assert str(r.status) in responses, r
        content = responses[str(r.status)].get("content")
        if "Content-Disposition" in r.headers:
            assert r.headers.get_content_type() in content, r
            return
        assert bool(content) == bool(r.body), r
        if content:
            self.validate(r.json, content[r.headers.get_content_type()]["schema"])

    def request(self, method, path, body=None, headers=None, **query):
        """Returns the Response, whatever its status. A BODY of bytes is sent as it is."""
        words = {name: json.dumps(value) if isinstance(value, bool) else value for name, value in query.items()}
        target = PREFIX + path + ("?" + urllib.parse.urlencode(words, doseq=True) if query else "")
        fields = {**({} if body is None else {"Content-Type": "application/json"}), **self.headers, **(headers or {})}
        r = exchange(self.address, method, target, body if body is None or isinstance(body, bytes) else json.dumps(body), fields)
        self.check(method, path, r)
        return r

    def call(self, method, path, body=None, **query):
        """Returns the JSON of a success. For a job, it waits, and returns the job's result."""
        r = self.request(method, path, body, **query)
        assert r.status < 300, f"{method} {path}: {r}"
        if r.status != 202:
            return r.json
        job = self.wait(r.json)
        assert job["state"] == "succeeded", job
        if schema := self.operation(method, path).get("x-job-result"):
            self.validate(job["result"], schema)
        return job["result"]

    def get(self, path, **query):
        return self.call("GET", path, **query)

    def post(self, path, body=None):
        return self.call("POST", path, body)

    def put(self, path, body=None):
        return self.call("PUT", path, body)

    def patch(self, path, body):
        return self.call("PATCH", path, body)

    def delete(self, path, **query):
        return self.call("DELETE", path, **query)

    def refused(self, status, method, path, body=None, **query):
        """Returns the problem's detail."""
        r = self.request(method, path, body, **query)
        assert r.status == status, f"{method} {path}: {r}"
        return r.json["detail"]

    def items(self, path, **query):
        """The items of all pages."""
        page = self.get(path, **query)
        return page["items"] + (self.items(path, **{**query, "after": page["next"]}) if page["next"] else [])

    def wait(self, job, timeout=120):
        def ended():
            now = self.get("/jobs/" + job["id"])
            return now["state"] != "running" and now
        return wait_for(ended, f"the job {job['operation']} ends", timeout, pause=0.1)

    def log_in(self, name, password):
        """A client that has only the session's cookie."""
        r = Api(self.address).request("POST", "/login", {"name": name, "password": password})
        assert r.status == 200, r
        return Api(self.address, {"Cookie": r.headers["Set-Cookie"].split(";")[0]})

    def with_token(self, *scopes, **options):
        """A client that has only a new token. Its id is in `token`."""
        token = self.post("/tokens", {"name": "test", "scopes": scopes, **options})
        api = Api(self.address, bearer(token["secret"]))
        api.token = token["id"]
        return api


def admin_api(m, name="admin", password=ADMIN, frontend=0):
    """At api_listen of the LocalMurder M."""
    return Api(m.info["frontends"][frontend]["api"], basic(name, password))


def user_api(m, name, password=None, frontend=0):
    """At http_listen of the LocalMurder M."""
    return Api(m.info["frontends"][frontend]["http"], basic(name, password or password_of(name)))

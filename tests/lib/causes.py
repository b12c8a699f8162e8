"""The table of causes in src/base/cause.c, and clients that keep meeting one."""
import concurrent.futures
import itertools
import re
import secrets
import threading
from pathlib import Path

import dav
from promise_clients import Temporary, Web, deliver, imap, literal, managesieve, pop3
from roost import PASSWORD, ROOT
from served_site import NUMBERS, USERS

SCOPES = {name: scope.lower() for name, scope in re.findall(r'\{ "(\w+)", CAUSE_OF_(\w+) \}', Path(ROOT, "src/base/cause.c").read_text())}


def large_text():
    """It cannot be compressed."""
    return "Subject: large\r\n\r\n" + "".join(secrets.token_urlsafe(57) + "\r\n" for _ in range(11_000))


def receive_much(front, user):
    assert deliver(front, user, large_text())


def append_much(front, user):
    with imap(front, user, PASSWORD) as session:
        if not (done := session.attempt(f"APPEND INBOX {literal(large_text())}")[1]).startswith("OK"):
            raise Temporary(done)


def create_folder(front, user):
    with imap(front, user, PASSWORD) as session:
        session.must(f"CREATE Work{next(NUMBERS)}")


def upload_blob(front, user):
    with Web(front.http, user, PASSWORD) as client:
        client.responses(("Blob/upload", {"create": {"b": {"data": [{"data:asText": large_text()}]}}}))


def fetch(front, user):
    with imap(front, user, PASSWORD) as session:
        session.must("EXAMINE INBOX")
        assert "XROOST" not in session.must("FETCH 1 BODY.PEEK[]")


def retrieve(front, user):
    with pop3(front, user, PASSWORD) as ask:
        ask("RETR 1")


def upload_script(front, user):
    with managesieve(front, user, PASSWORD) as ask:
        assert ask(f'PUTSCRIPT "s" {literal("# " + secrets.token_hex(10_000))}') == ["OK"]


def download(front, user):
    with Web(front.http, user, PASSWORD) as client:
        client.results(("Email/get", {"ids": None, "properties": ["bodyValues"], "fetchAllBodyValues": True}))


def ask_address_books(front, user, method, path, *content):
    with Web(front.http, user, PASSWORD) as client:
        return client.http(method, f"/dav/addressbooks/user/{user}/{path}", *content).status


def put_card(front, user, name=None, note=None):
    """By default the card is new and large."""
    card = dav.card(note=note or secrets.token_hex(200_000))
    assert ask_address_books(front, user, "PUT", f"Default/{name or next(NUMBERS)}.vcf", card, {"Content-Type": dav.VCARD}) == 201


def get_card(front, user):
    assert ask_address_books(front, user, "GET", "Default/own.vcf") == 200


def create_address_book(front, user):
    body = dav.document("D:mkcol", "<D:set><D:prop><D:resourcetype><D:collection/><A:addressbook/></D:resourcetype></D:prop></D:set>")
    assert ask_address_books(front, user, "MKCOL", f"book{next(NUMBERS)}/", body, {"Content-Type": dav.XML}) == 201


class Errors:
    """As a context, each user repeats each of REQUESTS at FRONT. `texts` has the last temporary error, by request and user."""

    def __init__(self, front, requests, pause=2):
        self.front, self.pause, self.texts, self.is_over = front, pause, {}, threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(len(requests) * len(USERS))
        self.jobs = [self.pool.submit(self.repeat, *client) for client in itertools.product(requests, USERS)]

    def repeat(self, request, user):
        while not self.is_over.is_set():
            try:
                request(self.front, user)
            except Temporary as error:
                self.texts[request, user] = str(error)
            self.is_over.wait(self.pause)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.pool.shutdown()
        for job in self.jobs:
            job.result()


def archive_keys(s3, directory):
    """With these, all mail is due for the archive, and none is cached."""
    key = Path(directory, "archive.key")
    key.write_text(secrets.token_hex(32) + "\n")
    key.chmod(0o600)
    return {**s3.settings, "archive_url": s3.url("site"), "archive_key_file": key, "archive_after_s": 0, "archive_cache_size": 0, "verify_rate": 0}


def archive_mail(front, members, compact):
    for user in USERS:
        assert deliver(front, user, large_text())
    for member in members:
        compact(member)

"""What a synchronizing client knows about a collection, and collections as Cyrus sends them."""
import contextlib

from dav import document, prop
from receiving import guid, mailbox
from roost import Raw


def etags(user, path):
    return {href: entry["D:getetag"] for href, entry in user.propfind(path, "D:getetag", depth=1).items() if href != path}


def changes(user, path, token, limit=None):
    """The changed paths, the removed ones, and the last token, of all pages."""
    changed, removed = [], []
    while True:
        page = user.sync(path, token, limit=limit)
        token = page.token
        changed += [href for href, entry in page.items() if entry.status is None]
        removed += [href for href, entry in page.items() if entry.status == 404]
        if path not in page:
            return changed, removed, token


def is_refused(user, path, token):
    body = document("D:sync-collection", f"<D:sync-token>{token}</D:sync-token><D:sync-level>1</D:sync-level>{prop('D:getetag')}")
    r = user.request("REPORT", path, body, depth=0)
    return r.status != 207 and r.refusal == (403, "D:valid-sync-token")


def internal(user, path):
    _, _, kind, _, _, segment, _ = path.split("/", 6)
    return f"user.{user.name}.#{kind}.{segment}"


def stored(name, data, fields=""):
    """A message as Cyrus stores it."""
    return f"Content-Type: text/calendar\r\n{fields}Content-Disposition: attachment; {name}\r\n\r\n{data}".encode()


def push(cluster, user, path, bodies, records, last_uid, **fields):
    """Replicate the collection at PATH as Cyrus does."""
    name = internal(user, path)
    files = b" ".join(b"%%{default %s %d}\r\n%s" % (guid(body).encode(), len(body), body) for body in bodies)
    description = mailbox(name, last_uid, records, MBOXTYPE="c", ACL=f'"{user.name}\tlrswipkxtecdan9\t"', **fields)
    with contextlib.closing(Raw(cluster.members["backenda1"].imap).login("admin")) as link:
        for command in b"APPLY MESSAGE (%s)" % files, description.encode(), b"RESTART":
            link.send(b"S SYNC" + command + b"\r\n")
            assert (done := link.until("S")[1]).startswith("OK"), done

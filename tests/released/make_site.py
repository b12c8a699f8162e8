#!/usr/bin/python3
"""make_site.py EXECUTABLE RELEASE: write RELEASE.tar.xz, at format level 8. 0.3.0 is commit ed2704ed, 0.4.0 is ed245a5d,
and 0.5.0 is b561cdea.

The archive has the files of a stopped cluster with two servers: packs with an attachment, archived mail, later mail in the journal, the registry
with logins, an alias and a group, JMAP's ledgers, calendars and address books, the key, and two backups at backup_url. It also records what that
version showed, with its states and sync tokens, for tests/cluster/upgrade/test_released_site.py to compare.

0.4.0 adds a login process, indexes with checksums, a killed member, second factors, an encrypted DKIM key, the bin, a ledger's image, a recovery
key, and setup's directory. Two things are edited, so that the tests depend on neither the date nor the machine: the expiry of setup's CA, and
the boot id.

0.5.0 has strict logins and restricted backends, with encrypted credentials. It adds a shared plan in two revisions, a mail queue with its copies,
and a switched and an unswitched user with the state of their imports. All of that is in the backups too. It has no killed member, bin or ledger's
image.

Run it as root, with a clock that is earlier than the scheduler's (tests/scheduler/shared.h). Otherwise the CA and the codes of the
authenticator app are not yet valid in scheduled tests."""
import contextlib
import ctypes
import hashlib
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import tarfile
import uuid
from pathlib import Path
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.update(ROOST=os.path.abspath(sys.argv[1]), ROOST_IS_RELEASED="yes", ROOST_CONFIG_DIR="/nonexistent/roost", ROOST_CHEAP_HASHES="1")
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "lib"))

import dav  # noqa: E402
import jmap  # noqa: E402
import packed_mail  # noqa: E402
import released_imports  # noqa: E402
from authenticator import App, Passkey  # noqa: E402
from backed_up import saved_contents  # noqa: E402
from machines import revision  # noqa: E402
from queue_copies import CopyingHost  # noqa: E402
from registry import connect, wait_for_copies, wait_for_wall  # noqa: E402
from released_site import FACTOR_USER, LEDGER_USER, ORIGINAL_DIR, ORIGINAL_HOST, USERS, ReleasedSite  # noqa: E402
from roost import ROOST, ROOT, scram_line, status, wait_for  # noqa: E402
from tools import roost  # noqa: E402
from traces import contents  # noqa: E402

CLONE_NEWUTS = 0x04000000
BOOT_ID = Path("/proc/sys/kernel/random/boot_id").read_text().strip()


def add_user(m, user, server):
    """strict_accounts accepts the tests' short password only as a hash."""
    options, secret = (["--hash"], scram_line(user, m.password).partition(":")[2]) if m.is_restricted else ([], m.password + "\n")
    m.tool("user", "create", user, server, "--password-stdin", *options, text=secret)


def add_accounts(m):
    wait_for(lambda: all(status(d)["keeps_accounts"] and status(d)["format_level"] == 8 for d in m.members.values()), "the cluster is ready")
    if m.is_restricted:
        wait_for_wall(m)
        m.tool("domain", "create", "example.org")
    for user, server in zip(USERS, m.servers):
        add_user(m, user, server)
    for words in ("alias add info ann", "group create staff", "group add staff bob", "user vacation ann --text Away", "user forward bob bob@example.net"):
        m.tool(*words.split())
    wait_for_copies(m)


def add_mail(c):
    c.mail.imap("CREATE Old")
    for number in range(6):
        c.mail.append(packed_mail.message(number), "Old", date="01-Feb-2001 12:00:00 +0000")
        c.mail.append(packed_mail.message(10 + number, random.Random(1).randbytes(30_000) if number < 2 else None), flags="\\Seen kept")
    c.mail.append(jmap.message("Question", Message_ID="<question@example.org>"))
    c.mail.append(jmap.message("Re: Question", In_Reply_To="<question@example.org>"))
    c.mail.call("Email/query")
    c.mail.call("Identity/set", create={"i": {"email": c.address, "textSignature": f"Regards, {c.name}"}})
    c.add(dav.event("RRULE:FREQ=WEEKLY;COUNT=4"))
    c.add(dav.card())


def add_setup(m):
    """Nothing runs from setup's directory, but the backups use its recovery key."""
    folder = m.path / "setup"
    m.setup("--domain", "example.org", "--host", "a.test", "--user", "ann", "--writers", "2", "--privileged-networks", "192.0.2.0/24")
    subprocess.run("openssl x509 -in ca.pem -signkey ca.key -days 365000 -out ca.pem".split(), cwd=folder, check=True)
    m.setup()
    assert "\nroles separate\n" in (folder / "plan").read_text()
    public = roost("backup", "--public-key", folder / "private/recovery.key").strip()
    for member in m.members.values():
        member.values.update(backup_public_key=public, backup_copies_archive="yes")
    with open(m.config, "a") as f:
        f.write(f"backup_public_key: {public}\n")


def add_factors(m):
    """Returns the user's secrets. The first recovery code has been used."""
    add_user(m, FACTOR_USER, "backenda")
    person, passkey, app = m.person(), Passkey(), App()
    person.enrol(passkey)
    assert {factor["kind"] for factor in person.enrol(app).get("/login/factors")["items"]} == {"passkey", "totp", "recovery"}
    assert person.send({"code": person.codes[0]}).status == 200
    return {"totp": app.secret, "passkey_id": passkey.id.hex(), "passkey": passkey.key.private_numbers().private_value, "codes": person.codes}


def add_dkim_key(m):
    m.tool("domain", "create", "signed.example")
    [key] = json.loads(m.tool("dkim", "show", "signed.example", "--json"))["keys"]
    with contextlib.closing(connect(m)) as registry:
        stored = json.dumps(registry.get("dkim/signed.example"))
    assert key["encryption"] == "current" and "sealed:" in stored and "PRIVATE KEY" not in stored
    return key


def fill_bin(m):
    """With an earlier version of an event, and a deleted contact."""
    with m.client("ann") as c:
        event, card = c.add(dav.event(summary="Draft")), c.add(dav.card())
        texts = {path: c.get(path).text for path in (event, card)}
        c.put(event, texts[event].replace("Draft", "Final"))
        c.delete(card)
    items = m.bin()
    assert sorted(item["state"] for item in items) == ["changed", "deleted"], items
    return {"items": items, "texts": texts}


def add_ledger_image(m):
    """Only a long log gets an image. The mail is outside the INBOX, whose pages the image's root would include."""
    add_user(m, LEDGER_USER, "backendb")
    with m.client(LEDGER_USER) as c:
        c.mail.imap("CREATE List")
        first_state = c.mail.call("Email/get", ids=[])["state"]
        assert not m.ledger_images()
        messages = (jmap.message(f"Topic {number}", Message_ID=f"<{number}@example.org>") for number in range(400))
        c.mail.imap(b"APPEND List" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in messages))
        c.mail.call("Email/query")
        c.mail.append(jmap.message("After the image"))
    seen = m.seen_in_ledger()
    assert len(seen["emails"]) == 401 and len(m.ledger_images()) == 1
    return {"first_state": first_state, "seen": seen}


def share_plan(m):
    """`setup` gets the revision that the directory has, and `setup-behind` is the copy of a host that has missed it."""
    machine = m.machine("setup")
    machine.roost("setup", "--add-host", "b.test")
    shutil.copytree(machine.setup, m.path / "setup-behind")
    machine.roost("setup", "--spf-include", "example.net")
    shutil.rmtree(m.path / "setup")
    shutil.copytree(machine.setup, m.path / "setup")
    shutil.rmtree(machine.root)
    with contextlib.closing(connect(m)) as registry:
        assert registry.get("site/plan")["sealed"]
        assert registry.get("site/hosts")["serial"] == revision(m.path / "setup")["serial"] > revision(m.path / "setup-behind")["serial"]


def add_queue_copies(m):
    """`queue` gets the disk of a host that is then lost. Returns the ids of its messages."""
    with contextlib.closing(CopyingHost(m, "lost")) as host:
        ids = {"active": host.receive(), "deferred/A": host.receive(["done@example.net", "pat@example.net"]), "hold": host.receive()}
        host.mark_done(ids["deferred/A"], "done@example.net")
        for place, queue_id in ids.items():
            host.move(queue_id, place)
        host.settle()
    for name in *ids, "roost":
        shutil.copytree(host.dir / name, m.path / "queue" / name, ignore=shutil.ignore_patterns("milter", "control"))
    return ids


def add_imported_users(m):
    """Each has then deleted a message in Roost, which only the state keeps from returning. Returns the source's URL."""
    with contextlib.closing(released_imports.Imports(m)) as imports:
        for user in released_imports.NAMES:
            add_user(m, user, "backendb")
            imports.run(user)
        assert "is switched" in imports.run(released_imports.SWITCHED, "--switch")
        for user in released_imports.NAMES:
            with m.client(user) as c:
                for command in "SELECT INBOX", r"UID STORE 2 +FLAGS (\Deleted)", "UID EXPUNGE 2":
                    c.mail.imap(command)
            assert imports.state_of(user, imports.source.url).is_dir()
        return imports.source.url


def check_credentials_are_encrypted(m):
    with contextlib.closing(connect(m)) as registry:
        accounts = json.dumps(registry.all(""))
    assert '"hash": "sealed:' in accounts and "SCRAM-SHA-256$" not in accounts


def hash_sealed_files(m):
    saved = saved_contents(m.path / "backups", m.path / "key")
    assert m.front.login.config in dict(saved)
    assert all(os.path.dirname(path) == m.dir and content.startswith("sealed:") for path, content in saved)
    return {os.path.basename(path): hashlib.sha256((m.path / path).read_bytes()).hexdigest() for path, _ in saved}


def check_indexes(m):
    assert [(m.path / name / "mail/index.boot").read_text().split() for name in m.members] == [["checksums", "clean"], ["checksums", BOOT_ID]]


def replace_boot_id(m):
    for path in [*m.path.glob("*/mail/index.boot"), *m.path.glob("*/clock-*")]:
        path.write_text(path.read_text().replace(BOOT_ID, str(uuid.UUID(int=1))))


def add_common_data(m):
    with m.client("ann") as ann, m.client("bob") as bob:
        for c in ann, bob:
            add_mail(c)
        ann.mail.imap("SETACL Old group:staff lr")
        for member in m.members.values():
            roost("compact", member)
            wait_for(lambda: status(member)["packs"] > 0 and status(member)["archive"]["objects"] > 0, "it has packed and archived")
        m.tool("backup")
        for c in ann, bob:
            c.mail.append(jmap.message("After the packs"))
            c.add(dav.event())
        shown = {"users": m.seen_by_users(), "operator": m.seen_by_operator(), "states": {c.name: c.mail.call("Email/get", ids=[])["state"] for c in (ann, bob)},
                 "tokens": {path: c.sync(path).token for c in (ann, bob) for path in (c.calendar, c.addressbook)}}
    m.tool("backup")
    return shown


def record_0_3_0(m):
    add_accounts(m.start())
    shown = add_common_data(m)
    m.stop()
    return {**shown, "dumps": {name: roost("dump", member) for name, member in m.members.items()}}


def record_0_4_0(m):
    add_setup(m)
    add_accounts(m.start())
    shown = {"factors": add_factors(m), "dkim": add_dkim_key(m), "bin": fill_bin(m)}
    shown.update(add_common_data(m), files=hash_sealed_files(m))
    shown["ledger"] = add_ledger_image(m)  # after the backups, which xz cannot compress
    m.second.kill()
    m.stop()
    check_indexes(m)
    replace_boot_id(m)
    assert m.ledger_images()
    return {**shown, "dumps": {m.first.name: roost("dump", m.first)}}


def record_0_5_0(m):
    add_setup(m)
    add_accounts(m.start())
    m.wait_master()
    share_plan(m)
    shown = {"factors": add_factors(m), "dkim": add_dkim_key(m), "queue": add_queue_copies(m), "source_url": add_imported_users(m)}
    check_credentials_are_encrypted(m)
    shown.update(add_common_data(m), files=hash_sealed_files(m))
    m.stop()
    replace_boot_id(m)
    return {**shown, "dumps": {name: roost("dump", member) for name, member in m.members.items()}}


def pack(m, release):
    def check(entry):
        for data in contents((m.path / entry.name).read_bytes()) if entry.isfile() else ():
            assert not any(text.encode() in data for text in (ROOT, ROOST, BOOT_ID)), f"{entry.name} depends on this machine"
        return entry
    names = ["users", "key", "mupdate", *m.members, *(d.name for d in m.front.daemons()), "archive", "backups", "shown.json"]
    with tarfile.open(f"{HERE}/{release}.tar.xz", "w:xz", preset=9) as tar:
        for name in names + [name for name in ("setup", "setup-behind", "queue", "imports") if (m.path / name).exists()]:
            tar.add(m.path / name, name, filter=check)


def main(release):
    record = {"0.3.0": record_0_3_0, "0.4.0": record_0_4_0, "0.5.0": record_0_5_0}[release]
    if ctypes.CDLL(None).unshare(CLONE_NEWUTS) != 0:
        sys.exit("a private host name needs root")
    socket.sethostname(ORIGINAL_HOST)
    ORIGINAL_DIR.mkdir(0o700)
    with mock.patch("scratch.directory", return_value=str(ORIGINAL_DIR)):
        m = ReleasedSite(release)
    with open(os.open(f"{m.dir}/key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(random.Random(3).randbytes(32).hex() + "\n")
    try:
        (m.path / "shown.json").write_text(json.dumps(record(m), indent=1))
        pack(m, release)
    finally:
        for daemon in [*m.frontends, *m.members.values(), m.mupdate]:
            if daemon.process is not None:
                daemon.kill()
        shutil.rmtree(m.dir)


main(sys.argv[2])

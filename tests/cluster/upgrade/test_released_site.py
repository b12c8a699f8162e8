"""This version opens and uses the sites that the releases since 0.3.0 stored. tests/released/make_site.py lists their content."""
import base64
import contextlib
import fcntl
import hashlib
import json
import os
import shutil
import socket
import tarfile

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, padding

import dav
import jmap
from addresses import exchange, netstring
from authenticator import App, Passkey
from imap_source import mail
from machines import revision
from queue_copies import CopyingHost
from registry import connect, wait_for_wall
from released_cluster import with_shared_folders_subscribed
from released_imports import NAMES, SWITCHED, UNSWITCHED, Imports
from released_site import LEDGER_USER, ORIGINAL_DIR, ORIGINAL_HOST, USERS, ReleasedSite
from roost import ROOT, metric, wait_for
from tools import dump, roost, write_admin_config

ONLY_0_4_0 = pytest.mark.parametrize("stored", ["0.4.0"], indirect=True)
SINCE_0_4_0 = pytest.mark.parametrize("stored", ["0.4.0", "0.5.0"], indirect=True)
SINCE_0_5_0 = pytest.mark.parametrize("stored", ["0.5.0"], indirect=True)


@pytest.fixture(params=["0.3.0", "0.4.0", "0.5.0"])
def stored(request):
    """The cluster, not started, and what the release showed of it."""
    dav.require_calendars()
    m = ReleasedSite(request.param)
    os.rmdir(f"{m.dir}/mupdate")
    with tarfile.open(f"{ROOT}/tests/released/{request.param}.tar.xz") as tar:
        tar.extractall(m.dir)
    with open(f"{m.dir}/shown.json") as f:
        shown = json.load(f)
    for seen in shown["users"].values():
        seen["imap"] = with_shared_folders_subscribed(seen["imap"])
    yield m, shown
    m.stop()


def add_later_fields(results):
    for row in results["alias list"]["aliases"]:
        row.setdefault("hidden", False)
    for row in results["user forward bob"]["addresses"]:
        row.setdefault("paused", False)
    results["user forward bob"].update(pause=None, pause_code=None)
    results["user vacation ann"].update(pause=None, pause_code=None, paused=False)


@pytest.mark.older_layout("0.3.0")
@pytest.mark.sanitized
def test_clients_find_everything_and_keep_their_states(stored):
    m, shown = stored
    for name, expected in shown["dumps"].items():
        assert dump(m.members[name]) == expected
        roost("verify", "--archive", "read", m.members[name])
    m.start()
    add_later_fields(shown["operator"])
    assert m.seen_by_users() == shown["users"] and m.seen_by_operator() == shown["operator"]
    m.tool("user", "move", "ann", "backendb")
    assert m.seen_by_users() == shown["users"]
    for user in USERS:
        with m.client(user) as c:
            email, event = c.mail.append(jmap.message("New")), c.add(dav.event())
            changes = c.mail.call("Email/changes", sinceState=shown["states"][user])
            assert (changes["created"], changes["updated"], changes["destroyed"]) == ([email], [], [])
            assert [list(c.sync(path, shown["tokens"][path])) for path in (c.calendar, c.addressbook)] == [[event], []]


@pytest.mark.older_layout("0.3.0")
def test_indexes_are_rebuilt(stored):
    m, shown = stored
    for member in m.members.values():
        roost("rebuild", member)
    assert m.start().seen_by_users() == shown["users"]


@SINCE_0_5_0
def test_the_search_index_is_converted_without_the_archive(stored):
    def search_all():
        with m.client("bob") as bob:
            return [(bob.mail.imap(f"EXAMINE {folder}"), bob.mail.imap(f"SEARCH {key}"))[1]
                    for folder in ("INBOX", "Old") for key in ("BODY e", "BODY the", "BODY and", "BODY qqqq", "TEXT number")]

    m, _ = stored
    for member in m.members.values():
        member.values["log_level"] = "info"
    m.start()
    for member in m.members.values():
        wait_for(lambda: "search.index.converted" in member.text(), "the index has its terms")
        assert "search.index.anew" not in member.text() and metric(member, "roost_archive_cache_hits_total") == 0
    converted = search_all()
    assert metric(m.second, "roost_search_answered_total") > 0 and any(answer != ["* SEARCH"] for answer in converted)
    m.second.stop()
    m.second.values["search_index"] = "no"
    m.second.start()
    m.wait_until_ready()
    assert search_all() == converted


@pytest.mark.older_layout("0.3.0")
def test_backups_are_tested_and_continued(stored):
    m, shown = stored
    m.start().tool("backup", "--test")
    with m.client("bob") as bob:
        bob.mail.imap("DELETE Old")
    m.tool("restore", "--user", "bob")
    with m.client("bob") as bob:
        assert bob.mail.imap("STATUS Old (MESSAGES)") == ["* STATUS Old (MESSAGES 6)"]
    m.tool("backup")
    m.tool("backup", "--test")


@pytest.mark.smoke
def test_a_server_is_restored(stored):
    m, shown = stored
    shutil.rmtree(m.first.values["partition-default"])
    roost("restore", "--exact", m.first)
    assert [line for line in dump(m.first).splitlines() if line.startswith(("mailbox ", "message "))] == \
        [line for line in shown["dumps"]["backenda1"].splitlines() if line.startswith(("mailbox ", "message "))]
    roost("verify", "--archive", "read", m.first)


@ONLY_0_4_0
def test_only_the_killed_member_rebuilds_its_index(stored):
    m, shown = stored
    m.start().stop()
    for member in m.members.values():
        assert ("store.index.rebuilding" in member.text()) == (member is m.second)
        assert "kv.checksums." not in member.text()
        roost("verify", "--archive", "read", member)


def assert_each_second_factor_logs_in(m, secrets):
    person, passkey = m.person(), Passkey()
    passkey.id, passkey.key = bytes.fromhex(secrets["passkey_id"]), ec.derive_private_key(secrets["passkey"], ec.SECP256R1())
    for person.factor in passkey, App(secrets["totp"]):
        assert len(person.log_in().get("/login/factors")["items"]) == 3
    used, unused = secrets["codes"][:2]
    assert [person.send({"code": code}).status for code in (used, unused, unused)] == [401, 200, 401]


@SINCE_0_4_0
def test_each_second_factor_logs_in(stored):
    m, shown = stored
    assert_each_second_factor_logs_in(m.start(), shown["factors"])


@SINCE_0_4_0
def test_the_signer_gets_the_key_of_the_published_record(stored):
    m, shown = stored
    m.start()
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(30)
        s.connect(m.signing["dkim_socket"])
        result, selector, pem = exchange(s, netstring("dkim signed.example"))[0].split(" ", 2)
    assert (result, selector) == ("OK", shown["dkim"]["selector"])
    private = serialization.load_pem_private_key(pem.encode(), None)
    published = serialization.load_der_public_key(base64.b64decode(shown["dkim"]["value"].partition("p=")[2]))
    signed = b"from:ann@signed.example", padding.PKCS1v15(), hashes.SHA256()
    published.verify(private.sign(*signed), *signed)


@ONLY_0_4_0
def test_items_are_restored_from_the_bin(stored):
    m, shown = stored
    assert m.start().bin() == shown["bin"]["items"]
    for item in shown["bin"]["items"]:
        m.tool("undelete", "ann", "--item", item["id"])
    with m.client("ann") as ann:
        assert {path: ann.get(path).text for path in shown["bin"]["texts"]} == shown["bin"]["texts"]


@ONLY_0_4_0
def test_a_ledger_is_read_from_its_image(stored):
    """A master that cannot use an image gives the same answers from the log, but then writes a new image."""
    m, shown = stored
    images, seen = m.ledger_images(), shown["ledger"]["seen"]
    assert m.start().seen_in_ledger() == seen
    with m.client(LEDGER_USER) as c:
        created = c.mail.call("Email/changes", sinceState=shown["ledger"]["first_state"])["created"]
        assert sorted(created) == sorted(email["id"] for email in seen["emails"])
        reply = c.mail.append(jmap.message("Re: Topic 7", In_Reply_To="<7@example.org>"))
        assert c.mail.call("Email/changes", sinceState=seen["state"])["created"] == [reply]
        assert c.mail.call("Email/get", ids=[reply])["list"][0]["threadId"] in {email["threadId"] for email in seen["emails"]}
    assert images and m.ledger_images() <= images


def without_mailbox_ids(seen):
    """A restore gives each mailbox a new UIDVALIDITY, and with it a new id."""
    return {**seen, "imap": [line for line in seen["imap"] if not line.startswith("* STATUS ")],
            "emails": [{**email, "mailboxIds": None} for email in seen["emails"]]}


@contextlib.contextmanager
def at_original_path(m):
    """A host's files are restored to their absolute paths, so a link leads from there to M. Concurrent tests take turns."""
    with contextlib.ExitStack() as stack:
        lock = os.open(ORIGINAL_DIR.parent, os.O_RDONLY)
        stack.callback(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        ORIGINAL_DIR.unlink(missing_ok=True)
        ORIGINAL_DIR.symlink_to(m.dir)
        stack.callback(ORIGINAL_DIR.unlink)
        yield


def lose_and_restore_host(m, shown, tmp_path):
    for name, kept in ("backups", "backups"), ("key", "key"), ("setup/private/recovery.key", "second-key"):
        shutil.move(m.path / name, tmp_path / kept)
    shutil.rmtree(m.dir)
    os.mkdir(m.dir, 0o700)
    restore = "restore", "--cluster", "--host", ORIGINAL_HOST, "--from", tmp_path / "backups", "--key-file", tmp_path / "key"
    with at_original_path(m):
        assert "need the recovery key" in roost(*restore, status=1)
        roost(*restore, "--recovery-key", tmp_path / "second-key")
    assert {name: hashlib.sha256((m.path / name).read_bytes()).hexdigest() for name in shown["files"]} == shown["files"]
    write_admin_config(m.config, m.mupdate_port, m.password, **m.keys_of("commands"))  # the restored file has the original port
    m.start()
    wait_for(lambda: set(USERS) <= set(m.tool("user", "blocked").split()), "the masters have restored the logins")
    m.tool("user", "confirm", "--all")


@SINCE_0_4_0
def test_a_lost_host_is_restored_with_the_recovery_key(stored, tmp_path):
    m, shown = stored
    lose_and_restore_host(m, shown, tmp_path)
    for user in USERS:
        assert without_mailbox_ids(m.seen_by(user)) == without_mailbox_ids(shown["users"][user])


@ONLY_0_4_0
def test_setup_continues_from_its_plan(stored):
    m, shown = stored
    folder = m.path / "setup"
    secrets = {path: path.read_bytes() for pattern in ("ca.*", "private/*.key", "passwords/*") for path in folder.glob(pattern)}
    plan = {line for line in (folder / "plan").read_text().splitlines() if not line.startswith(("#", "server "))}
    m.setup("--add-host", "b.test")
    assert plan | {"server backenda=b.test", "frontend b.test"} <= set((folder / "plan").read_text().splitlines())
    assert {path: path.read_bytes() for path in secrets} == secrets
    for host in "a.test", "b.test":
        for key in "ticket_key", "dkim_secret":
            assert f"\n{key}: {(folder / 'passwords' / key).read_text()}" in (folder / "hosts" / host / "login.conf").read_text()
    assert "nothing has changed" in m.setup()


@SINCE_0_5_0
def test_the_backends_stay_restricted(stored):
    m, shown = stored
    wait_for_wall(m.start())
    with contextlib.closing(connect(m)) as registry:
        assert "SCRAM-SHA-256$" not in json.dumps(registry.all(""))
    m.at("ann").close()
    with contextlib.closing(m.raw(m.wait_master().imap)) as backend:
        backend.line()
        assert backend.cmd(f"LOGIN ann {m.password}")[1].startswith("NO")


def settings(path):
    """The lines of a plan or a configuration, without comments."""
    return {line for line in path.read_text().splitlines() if line and not line.startswith("#")}


def rules_and_secrets(folder):
    """Of a setup directory. The rules are the plan and the configurations of Roost."""
    configurations = (path for role in ("admin", "mupdate", "backend-*", "login", "frontend") for path in folder.glob(f"hosts/*/{role}.conf"))
    secrets = (path for pattern in ("ca.*", "private/*.key", "passwords/*") for path in folder.glob(pattern))
    rules = {path.relative_to(folder): settings(path) for path in [folder / "plan", *configurations]}
    return rules | {path.relative_to(folder): path.read_bytes() for path in secrets}


@SINCE_0_5_0
def test_setup_keeps_the_sites_rules_and_adds_none(stored):
    m, shown = stored
    folder = m.path / "setup"
    before = rules_and_secrets(folder)
    assert {"logins strict", "backends restricted"} <= settings(folder / "plan")
    m.setup()
    assert rules_and_secrets(folder) == before

    def keys(path):
        return {line.partition(":")[0] for line in settings(folder / "hosts" / path)}
    old_keys = [keys(f"b.test/{name}.conf") for name in ("frontend", "login", "backend-backenda2")]
    old_keys[2].remove("backup_url")  # only two hosts keep backups
    m.setup("--server", "backenda=c.test", "--frontend", "c.test")
    assert [keys(f"c.test/{name}.conf") for name in ("frontend", "login", "backend-backenda3")] == old_keys


@SINCE_0_5_0
@pytest.mark.skipif(os.geteuid() != 0, reason="a mount namespace needs root")
def test_a_host_takes_the_sealed_plan_and_publishes_the_next(stored):
    m, shown = stored
    connect(m.start()).close()
    machine, released = m.machine("setup-behind"), revision(m.path / "setup")
    assert f"took revision {released['serial']} " in machine.roost("host", "serve", "--before-start")
    assert revision(machine.setup) == released
    assert "spf-include example.net" in settings(machine.setup / "plan")
    listed = machine.roost("host", "list", "--json").json()
    assert ([host["name"] for host in listed["hosts"]], listed["revision"]) == (["a.test", "b.test"], released["serial"])

    machine.roost("setup")
    assert rules_and_secrets(machine.setup) == rules_and_secrets(m.path / "setup")
    assert revision(machine.setup)["history"][1:] == released["history"]
    with contextlib.closing(connect(m)) as registry:
        assert registry.get("site/hosts")["serial"] == released["serial"] + 1


def queue_files(m, shown):
    """The content of the lost host's messages, by id."""
    return {queue_id: (m.path / "queue" / place / queue_id).read_bytes() for place, queue_id in shown["queue"].items()}


def copying_host(m, name):
    m.companions.append(host := CopyingHost(m, name))
    return host


def await_takeover(host, files):
    wait_for(lambda: host.files().keys() == files.keys(), "the takeover", 60)
    assert {queue_id: path.read_bytes() for queue_id, path in host.files().items()} == files


@SINCE_0_5_0
def test_queue_copies_are_taken_over_and_their_owner_yields(stored):
    m, shown = stored
    active, deferred, held = (shown["queue"][place] for place in ("active", "deferred/A", "hold"))
    lost, survivor = copying_host(m, "lost"), copying_host(m, "survivor")
    lost.stop()
    shutil.rmtree(lost.dir / "roost")
    shutil.copytree(m.path / "queue", lost.dir, dirs_exist_ok=True)
    m.frontend_keys["queue_socket"] = survivor.queue.socket
    m.start()
    await_takeover(survivor, queue_files(m, shown))
    assert survivor.places() == {active: "incoming", deferred: "incoming", held: "hold"}
    listed = m.tool("queue", "list", "--to", "pat@example.net")
    assert all(queue_id in listed for queue_id in (active, deferred, held)) and "done@example.net" not in listed
    lost.boot()
    wait_for(lambda: not lost.files(), "the former owner has removed its files")


@SINCE_0_5_0
def test_an_import_continues_by_the_users_switch(stored):
    m, shown = stored
    with contextlib.closing(Imports(m.start())) as imports:
        imports.adopt_state(shown["source_url"])
        for user in NAMES:
            with m.client(user) as c:
                c.mail.append(mail("own"))
        assert imports.messages(UNSWITCHED) == {1: r"a \Seen", 5: "c", 1000006: "own"}
        assert imports.messages(SWITCHED) == {1: r"a \Seen", 5: "c", 1000006: "own"}

        del imports.inbox.bodies[5]
        imports.inbox.bodies[6], imports.inbox.flags[1] = mail("late"), r"\Flagged"
        for user in NAMES:
            assert "1 copied" in imports.run(user)
        assert imports.messages(UNSWITCHED) == {1: r"a \Flagged", 1000006: "own", 1000007: "late"}
        assert imports.messages(SWITCHED) == {1: r"a \Seen", 5: "c", 1000006: "own", 1000007: "late"}


@SINCE_0_5_0
def test_a_restore_brings_back_factors_switches_and_queue_copies(stored, tmp_path):
    m, shown = stored
    files = queue_files(m, shown)
    lose_and_restore_host(m, shown, tmp_path)
    wait_for_wall(m)
    assert_each_second_factor_logs_in(m, shown["factors"])
    with contextlib.closing(connect(m)) as registry:
        assert [registry.account(user).get("switched", False) for user in (SWITCHED, UNSWITCHED)] == [True, False]
    survivor = copying_host(m, "survivor")
    await_takeover(survivor, files)
    assert set(survivor.places().values()) == {"hold"}

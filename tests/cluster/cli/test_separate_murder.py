"""`roost murder --separate` and `--site`: the login processes, their supervision, and the layout that a directory keeps."""
import contextlib
import json
import re
import signal
import subprocess
from pathlib import Path

import pytest
from api import Api, basic
from local import ADMIN, LocalMurder, has_ended, password_of
from roost import Raw, http, send_signal, wait_for

MAX_DIR_BYTES = 78


@contextlib.contextmanager
def serving(d, *options):
    """Yields what the supervisor has printed, and stops it as Ctrl-C does."""
    Path(d.dir, "supervisor.out").unlink(missing_ok=True)
    try:
        d.start(*options, waits_for_sync=False)  # the suggestions must work as soon as they are printed
        wait_for(lambda: "Logs are in" in d.supervisor_text(), "the suggestions are printed")
        yield d.supervisor_text()
    finally:
        d.process.send_signal(signal.SIGINT)
        d.process.wait(90)
    d.stop(keep=True)
    assert d.supervisor_text().endswith("Stopping ...\n"), d.supervisor_text()


def refusal(d, *options):
    done = subprocess.run(d.argv(*options), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and done.stderr.count("\n") == 1, done
    return done.stderr


def files(d):
    return {path.stem: dict(re.findall(r"(?m)^([\w-]+): (.*)", path.read_text())) for path in Path(d.dir).glob("*.conf")}


@pytest.fixture
def d():
    """A cluster that is started repeatedly, with different options."""
    cluster = LocalMurder(["fred"], pairs=1, settings=None, separated=False)
    yield cluster
    cluster.give_back()


@pytest.mark.smoke("--site")
@pytest.mark.parametrize("option", ["--site", "--separate"])
def test_the_printed_suggestions_work(d, option):
    with serving(d, option) as printed:
        outputs = ""
        for line in re.search(r"(?s)Try:\n(.*?)\n\n", printed)[1].splitlines():
            done = subprocess.run(line, shell=True, capture_output=True, text=True, timeout=60)
            assert done.returncode == 0, done
            outputs += done.stdout
        killed = re.search(r"kill -9 \d+ +# (\w+)", printed)[1]
        assert outputs.count("two machines had it on disk") == 2 and '"apiUrl"' in outputs and f"{killed} is the master now" in outputs
        with d.imap("fred", mailbox="INBOX") as client:
            assert client.search(None, "ALL")[1] == [b"1"]
        pages = re.findall(r"(Console|page|DAV): +(http\S+)", printed)
        assert len(pages) >= 3
        for kind, url in pages:
            options = ["-u", "fred:" + password_of("fred"), "-X", "PROPFIND", "-H", "Depth: 0"] if kind == "DAV" else []
            subprocess.run(["curl", "-fsS", *options, url], stdout=subprocess.DEVNULL, check=True, timeout=60)


@pytest.mark.parametrize("option", ["--site", "--separate"])
def test_commands_and_the_api_work(d, option):
    with serving(d, option):
        api = Api(d.info["api"], basic("admin", ADMIN))
        api.post("/users", {"name": "annabel", "password": password_of("annabel")})
        d.create_account("robert", "--murder", d.dir, password=password_of("robert"))
        with d.imap("annabel", mailbox="INBOX"), d.imap("robert", mailbox="INBOX"):
            assert "annabel" in d.roost("session", "list", "--murder", d.dir).stdout
        wait_for(lambda: "All is well" in d.roost("status", "--murder", d.dir).stdout, "the status has no problem")


def test_the_frontend_has_a_restricted_account(d):
    with serving(d, "--separate"):
        own = files(d)["frontend1"]
        assert own["proxy_authname"] == own["mupdate_authname"] == "frontend"
        assert not {"users_file", "ticket_key", "dkim_secret"} & set(own)
        assert all(keys["frontend_accounts"] == "frontend" for name, keys in files(d).items() if name != "frontend1")
        assert "sandbox" in json.loads(http(d.daemon("frontend1")["admin"], "/status.json")[1])["login_process"]
    assert "reserved for a daemon" in refusal(d, "--user", "frontend:secret")


def test_both_processes_are_restarted_and_stopped(d):
    with serving(d, "--separate"):
        login = d.daemon("frontend1")["login"]
        assert login == {"name": "frontend1-login", "pid": login["pid"], "config": f"{d.dir}/frontend1-login.conf"}
        for daemon in lambda: d.daemon("frontend1")["login"], lambda: d.daemon("frontend1"):
            pid = daemon()["pid"]
            send_signal(pid, signal.SIGKILL)
            wait_for(lambda: daemon()["pid"] not in (0, pid) and http(d.daemon("frontend1")["admin"], "/readyz")[0] == 200, "it is restarted")
            d.imap("fred", mailbox="INBOX").logout()
        pid = d.daemon("frontend1")["login"]["pid"]
    assert has_ended(pid) and Path(d.dir, "log/frontend1-login.log").read_text().count("login.role.started") == 2


def test_no_restart_applies_to_the_login_process(d):
    with serving(d, "--separate", "--no-restart"), d.imap("fred", mailbox="INBOX") as client:
        send_signal(d.daemon("frontend1")["login"]["pid"], signal.SIGKILL)
        wait_for(lambda: d.daemon("frontend1")["login"]["pid"] == 0, "the supervisor notices")
        assert "frontend1-login ended by signal 9; it is not restarted" in d.supervisor_text()
        assert client.noop()[0] == "OK"


def test_a_separated_directory_keeps_its_layout_and_secrets(d):
    with serving(d, "--separate"):
        before = files(d)
    with serving(d, "--frontends", "2", "--user", "late:" + password_of("late")):
        assert d.daemon("frontend2")["login"]["name"] == "frontend2-login"
        for frontend in 0, 1:
            d.imap("late", frontend=frontend, mailbox="INBOX").logout()
    after = files(d)
    assert before.items() < after.items()
    assert len({after[name]["dkim_secret"] for name in ("cli", "frontend1-login", "frontend2-login")}) == 1
    for name in "frontend1.conf", "frontend2-login.conf":
        Path(d.dir, name).unlink()
    with serving(d, "--frontends", "2"):
        assert files(d) == after
    Path(d.dir, "frontend1-login.conf").unlink()
    assert "frontend1-login.conf is missing" in refusal(d)


def test_an_older_directory_keeps_its_layout(d):
    with serving(d) as printed:
        before = files(d)
        assert "login process" not in printed
    with serving(d, "--separate", "--frontends", "2") as printed:
        assert printed.count("was created without login processes") == 1 and before.items() < files(d).items()
        for frontend in 0, 1:
            assert "login" not in d.info["frontends"][frontend]
            d.imap("fred", frontend=frontend, mailbox="INBOX").logout()


def test_a_site_serves_with_strict_logins_and_restricted_backends(d):
    with serving(d, "--site"):
        assert d.own_status("mupdate")["restrict_backends"]["in_force"]
        backend = int(d.daemon(d.wait_master("backenda"))["imap"].rpartition(":")[2])
        for name, password in ("fred", password_of("fred")), ("admin", ADMIN):
            with contextlib.closing(Raw(backend)) as c:
                assert c.line() and c.cmd(f"LOGIN {name} {password}")[1].startswith("NO")
        assert "at least 10 characters" in d.roost("user", "create", "joe", "--password-stdin", text="short\n", status=1)
    assert "reserved for a daemon" in refusal(d, "--user", "site_commands:secret")


@pytest.mark.parametrize("lost", ["frontend1.conf", "cli.conf", "backenda.users", "backendb.users"])
def test_a_site_keeps_its_rules_and_replaces_a_missing_file(d, lost):
    """The option is given only once. A name with the site's domain is that of the user without it."""
    d.pairs = 2
    with serving(d, "--site", "--user", "ann@example.org:" + password_of("ann")):
        before = files(d)
    Path(d.dir, lost).unlink()
    if lost == "backenda.users":
        Path(d.dir, lost).touch()  # as an interrupted start leaves it
    with serving(d, "--user", "ann@example.org:" + password_of("ann")):
        assert {name: set(keys) for name, keys in files(d).items()} == {name: set(keys) for name, keys in before.items()}
        for user in "fred", "ann":
            d.imap(user, mailbox="INBOX").logout()
        d.move_away("fred")


def test_a_directory_without_a_sites_rules_stays_so(d):
    with serving(d, "--separate"):
        before = files(d)
    with serving(d, "--site") as printed:
        assert "--site needs a new directory" in printed and files(d) == before
    assert not any("strict_logins" in keys or "restrict_backends" in keys for keys in before.values())


def test_the_longest_directory_serves_and_a_longer_one_is_refused(d):
    d.dir = f"{d.dir}/".ljust(MAX_DIR_BYTES + 1, "x")
    assert "choose a shorter --dir" in refusal(d, "--separate") and not files(d)
    d.dir = d.dir[:-1]
    Path(d.dir).mkdir()
    with serving(d, "--separate"):
        d.imap("fred", mailbox="INBOX").logout()
        Api(d.info["api"], basic("admin", ADMIN)).post("/users", {"name": "annabel", "password": "a long password"})

"""`roost murder --separate`: the login processes, their supervision, and the layout that a directory keeps."""
import contextlib
import imaplib
import json
import re
import signal
import subprocess
from pathlib import Path

import pytest
import scratch
from api import Api, basic
from local import has_ended
from roost import ROOST, http, ports, send_signal, wait_for

MAX_DIR_BYTES = 78


class Directory:
    """A directory in which `roost murder` is started repeatedly, with different options."""

    def __init__(self):
        self.top, self.port_base = Path(scratch.directory("roost-murder.")), ports.block()
        self.path, self.output = self.top / "cluster", self.top / "output"

    def argv(self, *options):
        return [ROOST, "murder", "--dir", self.path, "--pairs", "1", "--port-base", str(self.port_base),
                "--user", "admin:secret", "--user", "fred:secret", *options]

    @contextlib.contextmanager
    def serving(self, *options):
        with self.output.open("w") as output:
            process = scratch.popen(self.argv(*options), stdout=output, stderr=output)
        try:
            wait_for(lambda: process.poll() is not None or "Logs are in" in self.output.read_text(), "the cluster serves", 90)
            assert process.poll() is None, self.output.read_text()
            yield self.output.read_text()
        finally:
            process.send_signal(signal.SIGINT)
            process.wait(90)
        assert process.returncode == 0 and self.output.read_text().endswith("Stopping ...\n"), self.output.read_text()
        assert not [line for log in self.path.glob("log/*") for line in re.findall(r"(?m)^\S+ error .*", log.read_text())]

    def refusal(self, *options):
        done = subprocess.run(self.argv(*options), capture_output=True, text=True, timeout=60)
        assert done.returncode == 1 and done.stderr.count("\n") == 1, done
        return done.stderr

    def command(self, *words, text=None):
        done = subprocess.run([ROOST, *words, "--murder", self.path], input=text, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done
        return done.stdout

    def info(self):
        return json.loads((self.path / "murder.json").read_text())

    def frontend(self, index=0):
        return self.info()["frontends"][index]

    def files(self):
        return {path.stem: dict(re.findall(r"(?m)^([\w-]+): (.*)", path.read_text())) for path in self.path.glob("*.conf")}

    def open_inbox(self, user="fred", password="secret", frontend=0):
        client = imaplib.IMAP4(*self.frontend(frontend)["imap"].split(":"), timeout=60)
        client.login(user, password)
        assert client.select()[0] == "OK"
        return client


@pytest.fixture
def d():
    directory = Directory()
    yield directory
    ports.give_back(directory.port_base)


@pytest.mark.smoke
def test_the_printed_suggestions_work(d):
    with d.serving("--separate") as printed:
        outputs = ""
        for line in re.search(r"(?s)Try:\n(.*?)\n\n", printed)[1].splitlines():
            done = subprocess.run(line, shell=True, capture_output=True, text=True, timeout=60)
            assert done.returncode == 0, done
            outputs += done.stdout
        killed = re.search(r"kill -9 \d+ +# (\w+)", printed)[1]
        assert outputs.count("two machines had it on disk") == 2 and '"apiUrl"' in outputs and f"{killed} is the master now" in outputs
        with d.open_inbox() as client:
            assert client.search(None, "ALL")[1] == [b"1"]
        pages = re.findall(r"(Console|page|DAV): +(http\S+)", printed)
        assert len(pages) >= 3
        for kind, url in pages:
            options = ["-u", "fred:secret", "-X", "PROPFIND", "-H", "Depth: 0"] if kind == "DAV" else []
            subprocess.run(["curl", "-fsS", *options, url], stdout=subprocess.DEVNULL, check=True, timeout=60)


def test_commands_and_the_api_work(d):
    with d.serving("--separate"):
        api = Api(d.info()["api"], basic("admin", "secret"))
        api.post("/users", {"name": "ann", "password": "a long password"})
        d.command("user", "create", "bob", "--password-stdin", text="another password\n")
        with d.open_inbox("ann", "a long password"), d.open_inbox("bob", "another password"):
            assert "ann" in d.command("session", "list")
        wait_for(lambda: "All is well" in d.command("status"), "the status has no problem")


def test_the_frontend_has_a_restricted_account(d):
    with d.serving("--separate"):
        own = d.files()["frontend1"]
        assert own["proxy_authname"] == own["mupdate_authname"] == "frontend"
        assert not {"users_file", "ticket_key", "dkim_secret"} & set(own)
        assert all(keys["frontend_accounts"] == "frontend" for name, keys in d.files().items() if name != "frontend1")
        assert "sandbox" in json.loads(http(d.frontend()["admin"], "/status.json")[1])["login_process"]
    assert "reserved for a daemon" in d.refusal("--user", "frontend:secret")


def test_both_processes_are_restarted_and_stopped(d):
    with d.serving("--separate"):
        login = d.frontend()["login"]
        assert login == {"name": "frontend1-login", "pid": login["pid"], "config": f"{d.path}/frontend1-login.conf"}
        for daemon in lambda: d.frontend()["login"], d.frontend:
            pid = daemon()["pid"]
            send_signal(pid, signal.SIGKILL)
            wait_for(lambda: daemon()["pid"] not in (0, pid) and http(d.frontend()["admin"], "/readyz")[0] == 200, "it is restarted")
            d.open_inbox().logout()
        pid = d.frontend()["login"]["pid"]
    assert has_ended(pid) and (d.path / "log/frontend1-login.log").read_text().count("login.role.started") == 2


def test_no_restart_applies_to_the_login_process(d):
    with d.serving("--separate", "--no-restart"), d.open_inbox() as client:
        send_signal(d.frontend()["login"]["pid"], signal.SIGKILL)
        wait_for(lambda: d.frontend()["login"]["pid"] == 0, "the supervisor notices")
        assert "frontend1-login ended by signal 9; it is not restarted" in d.output.read_text()
        assert client.noop()[0] == "OK"


@pytest.mark.slow
def test_a_separated_directory_keeps_its_layout_and_secrets(d):
    with d.serving("--separate"):
        before = d.files()
    with d.serving("--frontends", "2", "--user", "late:secret"):
        assert d.frontend(1)["login"]["name"] == "frontend2-login"
        for frontend in 0, 1:
            d.open_inbox("late", frontend=frontend).logout()
    after = d.files()
    assert before.items() < after.items()
    assert len({after[name]["dkim_secret"] for name in ("cli", "frontend1-login", "frontend2-login")}) == 1
    for name in "frontend1.conf", "frontend2-login.conf":
        (d.path / name).unlink()
    with d.serving("--frontends", "2"):
        assert d.files() == after
    (d.path / "frontend1-login.conf").unlink()
    assert "frontend1-login.conf is missing" in d.refusal()


def test_an_older_directory_keeps_its_layout(d):
    with d.serving() as printed:
        before = d.files()
        assert "login process" not in printed
    with d.serving("--separate", "--frontends", "2") as printed:
        assert printed.count("was created without login processes") == 1 and before.items() < d.files().items()
        for frontend in 0, 1:
            assert "login" not in d.frontend(frontend)
            d.open_inbox(frontend=frontend).logout()


def test_the_longest_directory_serves_and_a_longer_one_is_refused(d):
    d.path = Path(str(d.path).ljust(MAX_DIR_BYTES + 1, "x"))
    assert "choose a shorter --dir" in d.refusal("--separate") and not d.files()
    d.path = Path(str(d.path)[:-1])
    with d.serving("--separate"):
        d.open_inbox().logout()
        Api(d.info()["api"], basic("admin", "secret")).post("/users", {"name": "ann", "password": "a long password"})

"""`roost import` and Sieve scripts, from a ManageSieve server and from files."""
import base64
import contextlib
import os
import socket
import socketserver
import threading

import pytest

import released
from imap_source import SECRET, Folder, Source, mail
from importing import Importer, report_of, write_cli_conf
from issuer import Authority
from managesieve import ManageSieve
from roost import PASSWORD, Murder

RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"  # 0.3.0
FILING = '# rule:[Work.Bills]\r\nrequire "fileinto";\r\nif header :is "subject" "Work.Bills" { fileinto "%s"; }\r\n'


@pytest.fixture(scope="module")
def cluster():
    m = Murder(sieve=True, site=False).start()
    write_cli_conf(m)
    yield m
    m.stop()


class Site(Importer):
    """A user with a Maildir in .home, who is imported from there."""

    def __init__(self, cluster, path):
        super().__init__(cluster, path)
        self.user = "s" + self.user
        self.path, self.home = path, path / "vmail" / self.user
        self.write({"Maildir/cur/1:2,": mail("a").decode(), "Maildir/.Work.Bills/cur/1:2,": mail("b").decode()})
        self.source = [self.user, "--maildir", path / "vmail/%n/Maildir"]

    def write(self, files):
        for name, text in files.items():
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).write_bytes(text.encode())

    def activate(self, name):
        (self.home / ".dovecot.sieve").unlink(missing_ok=True)
        if name:
            (self.home / ".dovecot.sieve").symlink_to(f"sieve/{name}.sieve")

    def copy(self, *words, **how):
        return self.run(*self.source, *words, **how)

    def sieve(self):
        return contextlib.closing(ManageSieve(self.cluster.first.sieve, "admin", acts_for=self.user))

    def scripts(self):
        """The texts by name. That of the active script has a star."""
        with self.sieve() as c:
            return {line.split('"')[1] + "*" * line.endswith("ACTIVE"): c.get(line.split('"')[1]) for line in c.names()}


@pytest.fixture
def site(cluster, tmp_path):
    return Site(cluster, tmp_path)


def test_scripts_beside_the_maildir_follow_the_source(site):
    site.write({"sieve/rules.sieve": FILING % "Work.Bills", "sieve/away.sieve": "stop;", "sieve/rules.svbin": "x", "../sieve/global.sieve": "keep;"})
    site.activate("away")
    site.copy()
    assert site.scripts() == {"rules": FILING % "Work/Bills", "away*": "stop;"} and "Sieve" not in site.copy()
    site.write({"sieve/rules.sieve": "keep;"})
    (site.home / "sieve/away.sieve").unlink()
    site.activate("rules")
    site.copy("--keep")
    assert site.scripts() == {"rules*": "keep;", "away": "stop;"}
    site.copy()
    assert site.scripts() == {"rules*": "keep;"}
    site.activate(None)
    site.copy()
    assert site.scripts() == {"rules": "keep;"}


def test_changes_in_roost_stay_unless_the_run_mirrors(site):
    site.write({f"sieve/{name}.sieve": "keep;" for name in ("edited", "removed", "third")})
    site.activate("edited")
    site.copy()
    with site.sieve() as c:
        c.put("edited", "stop;")
        c.put("own", "stop;", activate=True)
        c.ok('DELETESCRIPT "removed"')
    site.write({"sieve/edited.sieve": "discard;", "sieve/removed.sieve": "discard;"})
    out = site.copy()
    assert "edited: was changed in Roost" in out and "removed: was removed in Roost" in out and "own: was activated in Roost" in out
    assert site.scripts() == {"edited": "stop;", "own*": "stop;", "third": "keep;"}
    site.copy("--mirror")
    assert site.scripts() == {"edited*": "discard;", "removed": "discard;", "own": "stop;", "third": "keep;"}
    site.activate(None)
    for path in (site.home / "sieve").iterdir():
        path.unlink()
    assert "lists no Sieve script, but had 3" in site.copy(status=1) and len(site.scripts()) == 4
    site.copy("--mirror")
    assert site.scripts() == {"own": "stop;"}


def test_an_empty_or_unreadable_source_leaves_the_only_script_active(site):
    site.write({"sieve/rules.sieve": "keep;"})
    site.activate("rules")
    site.copy()
    site.activate("../../elsewhere/rules")
    assert "is not followed" in site.copy(status=1) and site.scripts() == {"rules*": "keep;"}
    site.activate(None)
    (site.home / "sieve/rules.sieve").unlink()
    for words in (), ("--check",):
        assert "lists no Sieve script, but had 1" in site.copy(*words, status=1) and site.scripts() == {"rules*": "keep;"}


def test_only_the_users_own_directories_are_searched(site):
    site.write({"../sieve/global.sieve": "keep;", "../Maildir-old/cur/1:2,": mail("a").decode()})
    site.run(site.user, "--maildir", site.path / "vmail/Maildir-old")
    assert site.scripts() == {}


def test_the_state_of_a_release_is_recognized(site):
    site.write({"sieve/a.sieve": "keep;", "sieve/b.sieve": "stop;"})
    site.activate("a")
    site.copy()
    table, = site.state.glob("*/*/scripts")
    active = b"\0\0\0\0\1\0\0\0a"
    assert active in table.read_bytes()
    table.write_bytes(table.read_bytes().replace(active, b""))
    site.write({"sieve/a.sieve": "discard;"})
    site.activate("b")
    site.copy()
    assert site.scripts() == {"a": "discard;", "b*": "stop;"}


@pytest.mark.real_time
def test_a_released_backend_receives_scripts_and_refuses_changes(tmp_path):
    m = Murder(sieve=True, separated=False)
    m.first.executable = released.executable(RELEASE)
    m.start()
    try:
        write_cli_conf(m)
        site = Site(m, tmp_path)
        site.write({f"sieve/{name}.sieve": "keep;" for name in "abcde"})
        site.activate("a")
        site.copy()
        before = site.scripts()
        site.write({f"sieve/{name}.sieve": "stop;" for name in "abcdef"})
        assert report_of(site.copy(status=1)).count("earlier version of Roost") == 1
        assert "a*" in before and site.scripts() == {**before, "f": "stop;"}
    finally:
        m.stop()


@pytest.mark.parametrize("text, cause", [('require "vnd.dovecot.pipe"; pipe "x";', "vnd.dovecot.pipe"),
                                         ('require "include"; include :global "spam";', "spam"), ('require "include"; include "lost";', "lost")])
def test_a_script_that_cannot_run_fails_and_is_stored(site, text, cause):
    site.write({".dovecot.sieve": text})
    for _ in range(2):
        failures = [line for line in site.copy(status=1).splitlines() if ": FAILED: " in line]
        assert len(failures) == 1 and "Sieve script dovecot cannot run" in failures[0] and cause in failures[0]
    assert site.scripts() == {"dovecot*": text}


def test_links_in_the_home_are_not_followed(site):
    site.write({"../other/sieve/secret.sieve": "keep;"})
    (site.home / "sieve").symlink_to("../other/sieve")
    assert "symbolic links are not followed" in site.copy(status=1)
    (site.home / "sieve").unlink()
    site.write({"sieve/own.sieve": "stop;"})
    (site.home / "sieve/linked.sieve").symlink_to("../../other/sieve/secret.sieve")
    (site.home / ".dovecot.sieve").symlink_to("../other/secret")
    assert report_of(site.copy(status=1)).count("not followed") == 2 and site.scripts() == {"own": "stop;"}


def test_the_check_names_each_difference_and_changes_nothing(site):
    site.write({f"sieve/{name}.sieve": "keep;" for name in ("a", "b", "c")})
    site.activate("a")
    site.copy()
    assert "DIFFERS" not in site.copy("--check")
    with site.sieve() as c:
        c.ok('DELETESCRIPT "b"')
        c.put("c", "stop;", activate=True)
    out = site.copy("--check", status=1)
    assert all(f"DIFFERS: Sieve script {text}" in out for text in ("b is missing", "c has another text", "a is not active"))
    assert out.count("DIFFERS: ") == 3 and site.scripts() == {"a": "keep;", "c*": "stop;"}


def test_a_check_before_the_import_names_what_cannot_move(site):
    site.write({"sieve/rules.sieve": FILING % "Work.Bills", "sieve/pipe.sieve": 'require "vnd.dovecot.pipe";'})
    out = site.copy("--check", status=1)
    assert "Sieve scripts: 2" in out and "Work.Bills becomes Work/Bills" in out and "FAILED: Sieve script pipe cannot run" in out


def test_after_the_switch_scripts_are_only_added(site):
    site.write({"sieve/a.sieve": "keep;", "sieve/b.sieve": "keep;"})
    site.activate("a")
    site.copy("--switch")
    site.write({"sieve/a.sieve": "stop;", "sieve/c.sieve": "stop;"})
    (site.home / "sieve/b.sieve").unlink()
    site.activate("c")
    assert "a: has changed at the source after the switch" in site.copy("--mirror")
    assert site.scripts() == {"a*": "keep;", "b": "keep;", "c": "stop;"}
    with site.sieve() as c:
        c.ok('SETACTIVE ""')
    site.write({"sieve/d.sieve": "discard;"})
    site.activate("d")
    site.copy()
    assert site.scripts() == {"a": "keep;", "b": "keep;", "c": "stop;", "d": "discard;"}


class Pigeonhole(socketserver.StreamRequestHandler):
    """Serves the .scripts of its server, of which the first is active. A script of None ends the connection."""

    def handle(self):
        server = self.server
        self.wfile.write(b'"IMPLEMENTATION" "%s"\r\nOK\r\n' % server.name)
        while line := self.rfile.readline():
            argument = self.rfile.readline().strip() if line.endswith(b"+}\r\n") else b""
            if line.startswith(b"AUTHENTICATE"):
                server.logins.append(base64.b64decode(argument).decode())
            elif line.startswith(b"LISTSCRIPTS"):
                self.wfile.write("".join(f'"{name}"{" ACTIVE" * (n == 0)}\r\n' for n, name in enumerate(server.scripts)).encode())
            elif (text := server.scripts[argument.decode()]) is None:
                return
            else:
                self.wfile.write(f"{{{len(text)}}}\r\n{text}\r\n".encode())
            self.wfile.write(b"OK\r\n")


@pytest.fixture
def old(site):
    """An IMAP server on a loopback address of its own, so that port 4190 is this test's. It is closed until listen()."""
    host = "127.81." + ".".join(map(str, divmod(os.getpid() % 65000 + 1, 256)))
    source = Source(host)
    server = socketserver.ThreadingTCPServer((host, 4190), Pigeonhole, bind_and_activate=False)
    server.allow_reuse_address, server.daemon_threads = True, True
    server.name, server.scripts, server.logins = b"Dovecot Pigeonhole", {"a": "keep;", "b": "stop;"}, []
    server.server_bind()

    def listen():
        server.server_activate()
        source.servers.append(server)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    server.listen, server.imap = listen, source
    (site.path / "secret").write_text(SECRET + "\n")
    site.source = [source.url, site.user, "--no-tls", "--password-file", site.path / "secret"]
    yield server
    source.close()
    server.server_close()


def test_a_closed_default_port_is_a_note_but_fails_the_check(site, old):
    assert site.copy(site.user + "b", "--at-once", "1").count("Sieve scripts are not imported") == 1
    assert "Sieve scripts were not read" in site.copy("--check", status=1)
    assert "Sieve" not in site.copy("--check", "--no-sieve")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert "FAILED: Sieve scripts" in site.copy("--sieve", "127.0.0.1:%d" % closed.getsockname()[1], status=1)


def test_roost_at_the_default_port_gets_no_password(site, old):
    old.name = b"Roost"
    old.listen()
    assert "belongs to Roost" in site.copy() and old.logins == []


def test_folder_names_are_translated(site, old):
    old.imap.separator, old.imap.folders["Work.Bills"] = ".", Folder()
    old.scripts = {"rules": FILING % "Work.Bills", "lists": 'require ["fileinto", "variables"];\nfileinto "${list}";'}
    old.listen()
    out = site.copy()
    assert "the folder Work.Bills becomes Work/Bills" in out and "lists: line 2: check the folder ${list}" in out
    assert site.scripts()["rules*"] == FILING % "Work/Bills"


def test_a_source_that_breaks_off_removes_nothing(site, old):
    old.listen()
    site.copy("--master", "boss", "--master-separator", "*")
    assert site.scripts() == {"a*": "keep;", "b": "stop;"} and old.logins == [f"\0{site.user}*boss\0{SECRET}"]
    old.scripts = {"c": None}
    assert "closed the connection" in site.copy("--mirror", status=1) and site.scripts() == {"a*": "keep;", "b": "stop;"}


def test_scripts_come_from_a_second_roost_over_tls(site):
    m = Murder(users=[site.user], sieve=True, site=False)
    ca = Authority()
    cert, key, _ = ca.issue(m.dir, "server", ["server"], addresses=["127.0.0.1"], client=False)
    m.first.values.update(tls_server_cert=cert, tls_server_key=key)
    m.start()
    try:
        assert m.raw().login("admin").cmd(f"CREATE user/{site.user}")[1].startswith("OK")
        with contextlib.closing(ManageSieve(m.first.sieve, site.user)) as c:
            c.put("main", FILING % "v1.0/Bills", activate=True)
        (site.path / "secret").write_text(PASSWORD + "\n")
        site.source = [f"imap://127.0.0.1:{m.first.imap}", site.user, "--sieve", f"127.0.0.1:{m.first.sieve}", "--master", "admin",
                       "--password-file", site.path / "secret"]
        site.copy("--no-verify")
        assert site.scripts() == {"main*": FILING % "v1.0/Bills"}
        assert "Sieve" not in report_of(site.copy("--ca-file", ca.write(m.dir + "/ca.pem")))
    finally:
        m.stop()

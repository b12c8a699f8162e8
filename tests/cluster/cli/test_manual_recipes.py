"""The recipes in docs/*.md work on the site that `roost setup --domain` installs.

The paragraph before a block of configuration keys must link to settings.md, or name the files that get the block, such as `frontend.conf`.
"""
import collections
import contextlib
import imaplib
import pathlib
import re
import signal
import textwrap

import pytest

import scratch
from addresses import AuthClient
from hosts import edit, new_site, roost
from local import Lmtp
from mta import Smtp
from project import TOP, config_table, line_of, read
from roost import free_port, plain_response, wait_for

Block = collections.namedtuple("Block", "place introduction files settings")

USED_BY = dict(re.findall(r'\{ "([\w-]+)",\s+"([MBFT ]+)"', config_table()))
ROLE_LETTERS = {"mupdate": "M", "backend": "B", "frontend": "F", "login": "F", "admin": "T"}
SETTING = re.compile(r"^([\w-]+): (?:.*\\\n)*.*\n", re.M)
FILE_NAME = re.compile(r"`(?:/etc/roost/)?([\w*-]+\.conf)`")
SETTINGS = "the site's settings"
ACCOUNTS = ["admin", "site_commands", "proxy", "frontend", "backenda", "sieve_relay", "mta"]
USER_PASSWORD, NEW_PASSWORD = "ten-green-bottles", "a-new-privileged-password"


def used_by(key):
    """The letters of the roles that use KEY, or none if it is not a key of Roost."""
    return USED_BY.get(re.sub("-.*", "-", key), "")


def configuration_blocks(page):
    """The indented and fenced blocks that set a key of Roost, except for the output of commands."""
    text = read(f"docs/{page}")
    for match in re.finditer(r"^ *```.*\n((?:.*\n)*?) *```|(?<=\n\n)((?: {4}.*\n)+)", text, re.M):
        body = textwrap.dedent(match[1] or match[2])
        settings = {setting[1]: setting[0] for setting in SETTING.finditer(body)}
        if not body.startswith("$ ") and any(map(used_by, settings)):
            introduction = text[:match.start()].rstrip().rpartition("\n\n")[2]
            yield Block(f"docs/{page}:{line_of(text, match.start())}", introduction,
                        [SETTINGS] if "](settings.md" in introduction else FILE_NAME.findall(introduction), settings)


BLOCKS = {page.name: blocks for page in sorted(pathlib.Path(TOP, "docs").glob("*.md")) if (blocks := list(configuration_blocks(page.name)))}
CYRUS_PAGES = "keep-cyrus.md", "migration.md"


def value_of(path, key):
    return re.search(rf"^{key}: (.*)", path.read_text(), re.M)[1]


def add_settings(path, text, replaced):
    """Append TEXT to a file, after removing the keys in REPLACED."""
    path.write_text(SETTING.sub(lambda setting: "" if setting[1] in replaced else setting[0], path.read_text()) + text)


def set_value(path, key, value):
    add_settings(path, f"{key}: {value}\n", [key])


def run_setup(directory, *options):
    roost("setup", "--dir", directory, "--files-only", *options)


def with_local_paths(host, text):
    """TEXT with its paths replaced by ones that exist without an installation."""
    for directory in re.findall(r": /((?:srv|mnt)/.*)", text):
        (host.root / directory).mkdir(parents=True, exist_ok=True)
    text = re.sub(r": /(srv|mnt|var)/", rf": {host.root}/\1/", text).replace("/etc/ssl/certs/ca-certificates.crt", "/etc/roost/ca.pem")
    return text.replace("/etc/roost/", f"{host.etc}/").replace("/usr/share/roost/", f"{TOP}/packaging/")


def test_every_block_names_its_files():
    assert "authentication.md" in BLOCKS
    assert [block.place for blocks in BLOCKS.values() for block in blocks if not block.files] == []


@pytest.mark.parametrize("page", [page for page in BLOCKS if page not in CYRUS_PAGES])
def test_a_new_site_accepts_the_blocks(tmp_path, page):
    """A block can replace the keys of the page's earlier blocks. It can repeat one of setup's keys only if the page says "Setup writes"."""
    host = new_site(tmp_path, "--writers", "1")
    if page == "sites.md":  # it begins by adding members
        edit(host.folder / "backend-backenda1.conf", "sync_peers:", f"sync_peers: backenda3=127.0.0.1:{free_port()}")
        host.install("--replace")
    original = {path: set(SETTING.findall(path.read_text())) for path in host.etc.glob("*.conf")}
    for block in BLOCKS[page]:
        print(block.place)
        text = with_local_paths(host, "".join(block.settings.values()))
        if block.files == ["storage.conf"]:
            (tmp_path / "storage.conf").write_text(text)
            run_setup(tmp_path, "--backups", tmp_path / "storage.conf")
            host.install()
        elif block.files == [SETTINGS]:
            roost("config", "set", "--dir", tmp_path, "--files-only", "--no-copy", "--file", "-", input=text)
            host.install()
        else:
            roles = {ROLE_LETTERS[re.match("[a-z]+", name)[0]] for name in block.files}
            assert [key for key in block.settings if roles.isdisjoint(used_by(key))] == [], "these keys have no effect in the named files"
            for name in block.files:
                [path] = host.etc.glob(name)
                if "Setup writes" in block.introduction:
                    role = ROLE_LETTERS[re.match("[a-z]+", name)[0]]
                    assert {key for key in block.settings if role in used_by(key)} <= original[path]
                    add_settings(path, text, block.settings)
                else:
                    add_settings(path, text, block.settings.keys() - original[path])
        host.roost("config", "check")


def test_the_files_for_a_cyrus_cluster_are_accepted(tmp_path):
    """These files do not come from setup."""
    host = new_site(tmp_path, "--writers", "1")
    roles = {"mupdate.conf": "mupdate", "follow.conf": "mupdate", "backend.conf": "backend", "frontend.conf": "frontend"}
    for block in (block for page in (*CYRUS_PAGES, "reference/cyrus-by-hand.md") for block in configuration_blocks(page)):
        if "imapd.conf" in block.files:  # Cyrus's file, which tests/site tries
            continue
        [name] = block.files
        path = host.root / name
        path.touch()
        add_settings(path, with_local_paths(host, "".join(block.settings.values())).replace("192.0.2.", "127.0.0."), block.settings)
        host.roost("config", "check", path, *(() if name == "admin.conf" else ("--role", roles[name])))


def reload_daemons(host):
    def reloads(name):
        return len(host.lines(name, ".role.reloaded"))

    for name, process in host.processes.items():
        before = reloads(name)
        process.send_signal(signal.SIGHUP)
        wait_for(lambda: reloads(name) > before, f"{name} has reloaded")


def change_password(host, directory, account, password):
    """Follow the manual. On a site with systemd, setup also installs the files and reloads the daemons."""
    section = read("docs/authentication.md").split("### Change the password of a privileged account\n")[1].split("\n#")[0]
    assert f"`{account}`" in section
    [path] = re.findall(r"^    .* >/etc/roost/setup/(\S+)\n    roost setup$", section, re.M)
    (directory / path.replace("NAME", account)).write_text(password + "\n")
    run_setup(directory)
    host.install()
    reload_daemons(host)


def frontend_port(host, service):
    return int(value_of(host.etc / "frontend.conf", f"{service}_listen").rpartition(":")[2])


def check_service(host, directory, relay, user):
    """Use every account: create USER, deliver a message, read it, and have it forwarded."""
    passwords = {account: (directory / "passwords" / account).read_text().strip() for account in ACCOUNTS}
    host.roost("user", "create", user, input=USER_PASSWORD)
    host.roost("user", "forward", user, f"{user}@elsewhere.test")
    with contextlib.closing(Lmtp(f"127.0.0.1:{frontend_port(host, 'lmtp')}")) as lmtp:
        lmtp.say("AUTH PLAIN " + plain_response("", "mta", passwords["mta"]))
        lmtp.expect(2)
        [(code, text)] = lmtp.deliver("ann@elsewhere.test", [f"{user}@example.org"], b"Subject: hello\r\n\r\nHello\r\n")
        assert code == 250, text
    for login in f"\0{user}\0{USER_PASSWORD}", f"{user}\0admin\0{passwords['admin']}", f"{user}\0proxy\0{passwords['proxy']}":
        with imaplib.IMAP4("127.0.0.1", frontend_port(host, "imap")) as imap:
            imap.authenticate("PLAIN", lambda _: login)
            assert imap.select() == ("OK", [b"1"])
    wait_for(lambda: f"{user}@elsewhere.test" in relay.attempts(), "the message is forwarded")
    assert f"\0sieve_relay\0{passwords['sieve_relay']}".encode() in relay.logins
    with AuthClient(frontend_port(host, "dovecot_auth")) as postfix:
        assert postfix.plain("sieve_relay", passwords["sieve_relay"], client="127.0.0.1")[0] == "OK"


def start_daemons(host):
    for name in "mupdate", "backend-backenda1", "login", "frontend":
        host.start(name)
        host.wait_for_line(name, ".role.started")
    for name in "backend-backenda1", "frontend":
        host.roost("wait", "ready", "-C", host.etc / f"{name}.conf")


@pytest.mark.parametrize("account", ACCOUNTS)
def test_a_privileged_password_is_changed(tmp_path, account):
    host = new_site(tmp_path, "--writers", "1")
    assert {path.name for path in tmp_path.glob("passwords/*")} == {*ACCOUNTS, "ticket_key", "dkim_secret", "login_secret"}
    with contextlib.closing(Smtp()) as relay:
        set_value(host.etc / "backend-backenda1.conf", "smtp_host", relay.address)
        add_settings(host.etc / "frontend.conf", "", ["mail_programs_file"])  # there is no Postfix or Rspamd to probe
        start_daemons(host)
        check_service(host, tmp_path, relay, "before")
        change_password(host, tmp_path, account, NEW_PASSWORD)
        check_service(host, tmp_path, relay, "reloaded")

        # Open connections could hide a wrong password.
        for process in reversed(host.processes.values()):
            scratch.end_process(process)
        start_daemons(host)
        check_service(host, tmp_path, relay, "restarted")

"""What `make install` installs: man pages that agree with the program, completion, samples, and that all of it can be removed."""
import os
import re
import runpy
import subprocess
from pathlib import Path

import pytest

from project import config_table
from roost import ROOST, ROOT

pytestmark = [pytest.mark.not_sanitized, pytest.mark.optimized]

TOP = Path(ROOT)


def run(*args, **env):
    return subprocess.run(args, stdin=subprocess.DEVNULL, capture_output=True, text=True, env={**os.environ, **env})


def install_files(action, root, prefix):
    done = run(TOP / "packaging/install-files", action, ROOST, DESTDIR=str(root), PREFIX=prefix)
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    path = tmp_path_factory.mktemp("installed") / "a root"
    install_files("install", path, "/usr")
    yield path
    (path / "usr/bin/roost").unlink()


def test_each_command_and_option_is_in_a_man_page(root):
    """test_command_table.py checks the table itself against the source."""
    commands = runpy.run_path(f"{ROOT}/docs/man/generate")["read_commands"](ROOST)[1:]
    pages = {path.stem: path.read_text().replace("\\-", "-") for path in root.glob("usr/share/man/man1/*.1")}
    assert set(pages) == {"roost", *(f"roost-{c['name'].split()[0]}" for c in commands)}
    for c in commands:
        name = f"roost-{c['name'].split()[0]}"
        assert f"{name}(1)" in pages["roost"] and f"roost {c['name']}" in pages[name] and ".SH EXAMPLE" in pages[name], c["name"]
        assert [o["name"] for o in c["options"] if f".TP\n\\&\\fB{o['name']}" not in pages[name]] == [], c["name"]


def test_each_key_is_in_the_page_of_the_configuration(root):
    page = (root / "usr/share/man/man5/roost.conf.5").read_text().replace("\\-", "-")
    keys = re.findall(r'\{ "([\w-]+)", "[MBFT]+"', config_table())
    assert keys == re.findall(r"\.TP\n\\&\\fB([a-z0-9_-]+)", page)


@pytest.mark.parametrize("role", ["mupdate", "backend", "frontend", "admin"])
def test_a_sample_passes_the_check(root, role):
    done = run(root / "usr/bin/roost", "config", "check", root / f"etc/roost/samples/{role}.conf", *([] if role == "admin" else ["--role", role]))
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("typed, offered", [("reb", "rebalance rebuild"), ("user de", "del delete"), ("user delete fred --p", "--purge"),
                                            ("verify --r", "--rate"), ("config check x --role f", "frontend"), ("status -C s", ""),
                                            ("config check --role = b", "backend"), ("user -C file del fred --", "--help"),
                                            ("help user sh", "share show"), ("help st", "standby status"), ("user list --j", "--json")])
def test_completion(root, typed, offered):
    script = '. "$0"; COMP_WORDS=(roost "$@"); COMP_CWORD=$#; _roost; echo "${COMPREPLY[*]}"'
    assert run("bash", "-ec", script, root / "usr/share/bash-completion/completions/roost", *typed.split()).stdout == offered + "\n"


def test_units_let_the_journal_keep_every_delivery(root):
    units = [path.read_text() for path in root.rglob("roost-*.service")]
    assert len(units) >= 3 and all(re.search(r"^LogRateLimitBurst=[1-9]\d{6,}$", unit, re.M) for unit in units if "Type=notify" in unit)


@pytest.mark.slow
def test_uninstall_leaves_only_what_is_the_operators(tmp_path):
    install_files("install", tmp_path, "/opt/mail")
    assert "ExecStart=/opt/mail/bin/roost " in (tmp_path / "opt/mail/lib/systemd/system/roost-frontend.service").read_text()
    own = tmp_path / "opt/mail/etc/roost/frontend.conf"
    own.touch()
    install_files("uninstall", tmp_path, "/opt/mail")
    assert [path for path in tmp_path.rglob("*") if path.is_file()] == [own]

"""The variables ROOST_<KEY>: their names, their errors, and when they count. No daemon is needed."""
import re
from pathlib import Path

import pytest

from container import environment, variables
from project import config_table
from roost import ROOT, free_port, roost


def check(**settings):
    done = roost("config", "check", base_env=environment({"ROOST_LOG_LEVEL": "info", **settings}), status=None)
    return done.returncode, done.stdout + done.stderr


def test_every_key_has_a_variable():
    keys = [key + "name" * key.endswith("-") for key in re.findall(r'^\t\{ "([\w-]+)", "', config_table(), re.M)]
    assert len(keys) > 250
    for first in range(0, len(keys), 30):  # the number of reported problems is limited
        settings = variables({key: "two\nlines" for key in keys[first:first + 30]})
        assert set(re.findall(r"(\w+): the value must be one line", check(**settings)[1])) == set(settings)


@pytest.mark.parametrize("name, value, message", [
    ("ROOST_LOOPS", "many", 'wants a number from'),
    ("ROOST_IMAP_LISTN", "*:143", "is not a key; did you mean ROOST_IMAP_LISTEN?"),
    ("ROOST_PROXY_PASWORD_FILE", "/run/s3cret", "is not a key; did you mean ROOST_PROXY_PASSWORD_FILE?"),
    ("ROOST_PROXY_PASSWORD_FILE", "/nonexistent", "/nonexistent: "),
    ("ROOST_PROXY_PASSWORD_FILE", "/dev/null", "/dev/null is empty"),
    ("ROOST_PROXY_PASSWORD_FILE", "/etc/passwd", "the value must be one line"),
    ("ROOST_PROXY_PASSWORD", "s3cret\nadmins: eve", "the value must be one line"),
    ("ROOST_TLS_SERVER_KEY_FILE", "/etc/passwd", "only passwords and other secrets are read from files: set ROOST_TLS_SERVER_KEY"),
    ("ROOST_INCLUDE", "/nonexistent", "/nonexistent: ")])
def test_an_error_names_the_variable(name, value, message):
    status, output = check(**{name: value})
    assert status == 1 and f"roost config: {name}: {message}" in output and "s3cret" not in output and "root:" not in output


def test_a_daemon_names_the_variables_that_are_missing_or_wrong():
    done = roost("frontend", base_env=environment({"ROOST_IMAP_LISTEN": "nowhere"}), status=None)
    assert done.returncode == 1 and "ROOST_USERS_FILE: is missing" in done.stderr and "roost frontend: ROOST_IMAP_LISTEN: " in done.stderr


def test_the_example_in_the_manual_lacks_only_its_files(tmp_path):
    (tmp_path / "proxy").write_text("secret")
    text = Path(ROOT, "docs/containers.md").read_text().replace("/run/secrets", str(tmp_path))
    own = {"ROOST_CONFIGDIRECTORY": str(tmp_path), "ROOST_IMAPS_LISTEN": f"127.0.0.1:{free_port()}", "ROOST_ADMIN_LISTEN": f"127.0.0.1:{free_port()}"}
    output = check(**dict(re.findall(r"^    (ROOST_\w+)=(.*)", text, re.M)) | own)[1]
    assert "checked with --role frontend" in output and "warning" not in output
    assert all(str(tmp_path) in line for line in output.splitlines() if line.startswith("roost config: ")), output


def test_a_key_cannot_have_two_values(tmp_path):
    (tmp_path / "secret").write_text("one\n")
    (tmp_path / "common.conf").write_text("log_level: debug\n")
    status, output = check(ROOST_PROXY_PASSWORD="two", ROOST_PROXY_PASSWORD_FILE=f"{tmp_path}/secret", ROOST_INCLUDE=f"{tmp_path}/common.conf")
    assert status == 1 and "ROOST_PROXY_PASSWORD_FILE: ROOST_PROXY_PASSWORD gives proxy_password another value" in output
    assert f"ROOST_LOG_LEVEL: line 1 of {tmp_path}/common.conf gives log_level another value" in output


def test_the_variables_of_other_programs_do_no_harm():
    kubernetes = {"ROOST_MUPDATE_PORT": "tcp://192.0.2.1:3905", "ROOST_MUPDATE_SERVICE_HOST": "192.0.2.1", "ROOST_PORT_143_TCP_PROTO": "tcp"}
    status, output = check(ROOST_VERSION="1", ROOST_SEED="1", ROOST_CORES="2", **kubernetes)
    assert status == 0 and re.findall(r"(\w+): warning: is not a key", output) == re.findall(r"ROOST_\w+", output) == ["ROOST_SEED", "ROOST_VERSION"]


def test_partitions_have_a_fixed_order_and_lower_case_names(tmp_path):
    names = {"ZOO": "zoo", "FAST__SSD": "fast-ssd", "DEFAULT": "default", "A_B": "a_b"}
    output = check(**{f"ROOST_PARTITION_{name}": "two\nlines" for name in names})[1]
    assert re.findall(r"ROOST_PARTITION_(\w+)", output) == ["DEFAULT", "A_B", "FAST__SSD", "ZOO"]
    settings = {f"ROOST_PARTITION_{name}": f"{tmp_path}/{name}" for name in names}
    for name, partition in names.items():
        assert f"{tmp_path}/{name}" in roost("dump", "--partition", partition, base_env=environment(settings), status=None).stderr


def test_variables_are_ignored_where_a_file_is_used(tmp_path):
    (tmp_path / "admin.conf").write_text("log_level: info\n")
    installed, stray = {"ROOST_CONFIG_DIR": str(tmp_path)}, {"ROOST_LOOPS": "many", "ROOST_MUPDATE_SERVER": "127.0.0.1", "ROOST_IMAP_LISTN": ""}
    for settings, words in ((installed, ["config", "check"]), (installed, ["user", "list"]), (installed, ["backend"]),
                            ({}, ["user", "list", "-C", f"{tmp_path}/admin.conf"]), ({}, ["sieve", "check", "-"])):
        plain, other = roost(*words, base_env=environment(settings), status=None), roost(*words, base_env=environment({**settings, **stray}), status=None)
        assert (plain.returncode, plain.stdout, plain.stderr) == (other.returncode, other.stdout, other.stderr)
    assert "/nonexistent/roost has no backend" in roost("backend", base_env=environment({"ROOST_SEED": "1"}), status=None).stderr

"""The names and ids of a site's hosts, as far as they need no systemd. tests/site/test_hosts.py has the shared plan and `roost host`."""
import json
import re

import pytest

from hosts import edit, roost


def set_up(folder, *options, **more):
    return roost("setup", "--dir", folder, "--files-only", *options, **more)


def daemons(folder, host):
    return sorted(name for file in (folder / "hosts" / host).glob("*.conf") for name in re.findall(r"(?m)^member: (.*)", file.read_text()))


def ids(folder):
    return {host: row["id"] for host, row in json.loads((folder / "private/hosts.json").read_text())["hosts"].items()}


def test_names_and_ids_of_a_removed_host_are_not_used_again(tmp_path):
    set_up(tmp_path, "--domain", "example.org", "--host", "a.test")
    set_up(tmp_path, "--add-host", "b.test")
    edit(tmp_path / "plan", "mupdate a.test\nserver backenda=a.test\n", "removed front1\nremoved backenda1\nmupdate b.test\n")
    edit(tmp_path / "plan", "frontend a.test\n", "")
    set_up(tmp_path)
    set_up(tmp_path, "--add-host", "c.test")
    assert (daemons(tmp_path, "b.test"), daemons(tmp_path, "c.test")) == (["backenda2", "front2"], ["backenda3", "front3"])
    assert ids(tmp_path) == {"b.test": 2, "c.test": 3}
    with open(tmp_path / "plan", "a") as plan:
        plan.write("removed backenda2\n")
    assert "must precede" in set_up(tmp_path, status=1)


def test_a_role_that_moves_leaves_no_configuration_behind(tmp_path):
    set_up(tmp_path, "--domain", "example.org", "--host", "a.test", "--add-host", "b.test")
    edit(tmp_path / "plan", "mupdate a.test", "mupdate b.test")
    set_up(tmp_path)
    assert [file.parent.name for file in tmp_path.glob("hosts/*/mupdate.conf")] == ["b.test"]


@pytest.mark.parametrize("first, options, advice", [
    ("mail.example.org", "--add-host b.test", "roost host rename"), ("mail.example.org", "--frontend b.test", "roost host rename"),
    ("a.test", "--add-host MAIL.example.org", "another name")])
def test_the_name_for_clients_does_not_become_one_of_several_frontends(tmp_path, first, options, advice):
    set_up(tmp_path, "--domain", "example.org", "--host", first)
    before = (tmp_path / "plan").read_text()
    assert advice in set_up(tmp_path, *options.split(), status=1)
    assert (tmp_path / "plan").read_text() == before


def test_the_only_frontend_may_have_the_name_for_clients(tmp_path):
    set_up(tmp_path, "--domain", "example.org", "--host", "mail.example.org")
    set_up(tmp_path, "--server", "backenda=b.test")
    assert daemons(tmp_path, "b.test") == ["backenda2"]

"""The clusters of the tests and of `make run` have the keys that `roost setup` writes for a new site, and setup keeps a site's settings."""
from pathlib import Path

import pytest
from cluster import Cluster
from local import LocalMurder
from promise_cluster import PromiseCluster
from roost import ROOST, Murder, roost
from site_rules import OWN_KEYS, read_keys, written_by_setup

OWN = set(" ".join(OWN_KEYS.values()).split())
HOSTS = "a.test", "b.test", "c.test"


def differences(files):
    """The keys of setup that FILES, which are paths by role, lack or set otherwise. OWN_KEYS explains the rest."""
    found = set()
    for role, path in files.items():
        keys = read_keys(path)
        found |= {key for key, value in written_by_setup(ROOST)[role].items() if keys.get(key) != value}
    return found - OWN


def written(**daemons):
    for daemon in daemons.values():
        daemon.write()
    return {role: daemon.own_config() for role, daemon in daemons.items()}


def test_each_listed_key_is_one_of_setup(monkeypatch):
    monkeypatch.setenv("ROOST_CORES", "16")  # or it writes no number of writers
    assert OWN <= {key for keys in written_by_setup.__wrapped__(ROOST).values() for key in keys}


@pytest.mark.smoke
def test_the_cluster_of_the_wire_tests():
    with Murder() as m:
        front = m.add_frontend()
        assert not differences({"commands": m.config, **written(mupdate=m.mupdate, backend=m.first, frontend=front, login=front.login)})


@pytest.mark.smoke
def test_the_cluster_of_make_run_and_the_year():
    with LocalMurder(pairs=1, settings=None) as m:
        names = {"mupdate": "mupdate", "backend": "backenda1", "frontend": "frontend1", "login": "frontend1-login", "commands": "cli"}
        assert not differences({role: f"{m.dir}/{name}.conf" for role, name in names.items()})


def test_the_cluster_of_the_search():
    with PromiseCluster({"backenda": 1}, frontends=1) as c:
        front, = c.frontends
        assert not differences(written(mupdate=c.mupdate, backend=c.members[0], frontend=front, login=front.login, commands=c.tools))


@pytest.mark.real_time
def test_the_cluster_of_the_torture():
    """Each of its machines has an address of its own."""
    c = Cluster(["fred"])
    try:
        files = written(mupdate=c.machines["mupdate"], backend=c.members[0], frontend=c.frontends[0], login=c.logins[0])
        assert differences(files) <= {"privileged_networks", "admin_networks"}
    finally:
        c.destroy()


def set_up(path, *options, **more):
    return roost("setup", "--files-only", "--dir", path, *options, **more)


def values_of(path, key):
    """The value of KEY in each configuration that has it."""
    files = {f"{file.parent.name}/{file.stem}": read_keys(file) for file in Path(path).glob("hosts/*/*.conf")}
    return {name: keys[key] for name, keys in files.items() if key in keys}


def on_backends(value, count):
    return {f"{host}/backend-backenda{number}": value for number, host in enumerate(HOSTS[:count], 1)}


@pytest.fixture
def site(tmp_path):
    set_up(tmp_path / "site", "--domain", "example.org", "--host", HOSTS[0])
    return tmp_path / "site"


def test_added_hosts_get_the_settings(site):
    set_up(site, "--add-host", HOSTS[1], "--add-host", HOSTS[2])
    assert values_of(site, "defaultacl") == on_backends("none", 3)
    assert values_of(site, "domain_admins_keep_names") == on_backends("yes", 3) | {f"{host}/{name}": "yes" for host in HOSTS for name in ("frontend", "admin")}


def test_an_older_site_gets_settings_only_from_its_operator(site):
    (site / "private/settings.conf").unlink()
    set_up(site, "--add-host", HOSTS[1])
    assert not values_of(site, "defaultacl") and not values_of(site, "domain_admins_keep_names")
    (site / "private/settings.conf").write_bytes(b"\xef\xbb\xbf# ours\r\ndefaultacl: group:staff lr\r\ndomain_admins_keep_names: yes")
    set_up(site)
    assert values_of(site, "defaultacl") == on_backends("group:staff lr", 2)
    assert set(values_of(site, "domain_admins_keep_names").values()) == {"yes"}


@pytest.mark.parametrize("line, cause", [("domain_admins_keep_names: perhaps", "domain_admins_keep_names"), ("defaultacls: none", "defaultacl"),
                                         ("member: x", "cannot be a setting"), ("[hosts a.test]", "is not [site]"),
                                         ("defaultacl: anyone", "wants pairs")])
def test_a_mistake_in_the_settings_changes_no_file(site, line, cause):
    before = {file: file.read_bytes() for file in site.glob("hosts/*/*.conf")}
    (site / "private/settings.conf").write_text(f"# ours\n{line}\n")
    error = set_up(site, status=1).stderr
    assert "settings.conf: line 2" in error and cause in error
    assert before == {file: file.read_bytes() for file in site.glob("hosts/*/*.conf")}

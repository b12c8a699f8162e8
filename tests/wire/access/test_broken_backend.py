"""What somebody gains who controls a backend of a new site. test_restricted_site.py repeats this with real accounts, and with etcd."""
import contextlib
import re
import types

import intruder
from hosts import Host, edit, own_network, roost
from roost import wait_for
from separated import memory_of


def test_nothing_that_a_backend_has_works_elsewhere(tmp_path):
    roost("setup", "--dir", tmp_path, "--files-only", "--domain", "example.org", "--host", "127.0.0.1", "--writers", "1",
          "--server", "backenda=127.0.0.1", "--server", "backendb=127.0.0.1")
    with own_network():
        host = Host(tmp_path, "127.0.0.1")
        host.install()
        edit(host.etc / "frontend.conf", "mail_programs_file:", "# mail_programs_file:")
        host.start_all()
        wait_for(lambda: host.lines("mupdate", "directory.backends.restricted"), "the backends are restricted")
        host.roost("wait", "ready", "-C", host.etc / "frontend.conf")
        host.roost("domain", "create", "example.org")
        site = types.SimpleNamespace(roost=host.roost, setup=tmp_path, login_socket=str(host.root / "socket"), backendb_port=2143,
                                     first=contextlib.nullcontext, second=contextlib.nullcontext)
        secrets = intruder.store_secrets(site)

        config = host.etc / "backend-backenda1.conf"
        named = [host.root / path for path in re.findall(r"(?m)^[\w-]+: (/.*)", config.read_text())]
        loot = {str(path): path.read_bytes() for top in (config, *named) for path in (top, *top.rglob("*")) if path.is_file()}
        loot |= {f"memory {i}": part for i, part in enumerate(memory_of(host.processes["backend-backenda1"].pid))}
        intruder.assert_finds_no_secret(site, secrets, loot, config.with_suffix(".users").read_bytes())
        intruder.assert_changes_no_login(site)
        intruder.assert_opens_no_mailbox(site)

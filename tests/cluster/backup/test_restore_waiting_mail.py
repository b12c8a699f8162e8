"""Mail that waits in the MTA's queue for one mailbox of an alias, while the cluster is restored from its backups."""
import socket
import types

from addresses import exchange, netstring
from backed_up import Site
from mta_queue import Queued, mailbox_of, note
from roost import free_port, wait_for


def test_each_mailbox_gets_the_message_once(tmp_path):
    def ask(table, key):
        with socket.create_connection(("127.0.0.1", port), timeout=30) as s:
            return exchange(s, netstring(f"{table} {key}"))[0].strip()

    port = free_port()
    with Site(tmp_path, frontend_settings={"socketmap_listen": f"127.0.0.1:{port}", "socketmap_splits_aliases": "yes"}, site=True) as site:
        site.run("domain", "create", "example.org")
        site.run("folder", "create", "Desk")
        site.run("alias", "add", "team@example.org", "fred", "mary", "--folder", "Desk")
        wait_for(lambda: ask("aliases", "team@example.org").startswith("OK roost="), "the frontend has the alias and the key")
        lmtp = int(site.info["frontends"][0]["lmtp"].rpartition(":")[2])
        queued = Queued(types.SimpleNamespace(ask=ask, front=types.SimpleNamespace(lmtp=lmtp)), note("restored"), ["team@example.org"])
        queued.attempt([address for address in queued.waiting if mailbox_of(address) == "fred"], loses_replies=True)
        site.run("backup")

        site.wipe_and_restore()
        wait_for(lambda: not queued.attempt().waiting, "the MTA's queue is empty")
        assert not queued.bounced and len(queued.replies) == 3
        assert [len(site.mail(user)) for user in ("fred", "mary")] == [1, 1]
        with site.imap("admin") as c:
            assert c.select("Desk", readonly=True)[1] == [b"1"]

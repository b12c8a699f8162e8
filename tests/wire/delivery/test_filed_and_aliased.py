"""A message that reaches one folder both by an alias and by a user's script."""
import pytest

import managesieve
from addresses import AliasSite
from mta_queue import Queued, note
from roost import wait_for


def start_cluster():
    return AliasSite(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, sieve=True).open({"fred": "backenda"})


def file_and_deliver(m, folder, server):
    """The number of copies in the new shared FOLDER."""
    m.roost("folder", "create", folder, server)
    m.roost("acl", "set", folder, "fred", "write")
    m.alias("add", alias := f"{folder.lower()}@example.org", "fred", "--folder", folder)
    managesieve.install(m.front.sieve, "fred", f'require "fileinto"; fileinto "Shared Folders/{folder}";')
    queued = Queued(m, note(f"order-{folder}"), [alias]).attempt()
    last = Queued(m, note(f"last-{folder}"), ["fred@example.org"]).attempt()
    wait_for(lambda: m.copies(last.text, folder), "a later filing")
    return m.copies(queued.text, folder)


def test_a_folder_on_the_users_server_gets_one_copy(m):
    assert file_and_deliver(m, "Near", "backenda") == 1


@pytest.mark.known_fault("A folder on another server gets two copies if a script files a message there that an alias also delivers there.")
def test_a_folder_on_another_server_gets_one_copy(m):
    assert file_and_deliver(m, "Far", "backendb") == 1

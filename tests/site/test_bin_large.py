"""A rewind that needs several calls, during which the master fails."""
import concurrent.futures
import contextlib
import time

from dav import administer, card, create_user
from jmap import JmapCluster
from roost import wait_for

COUNT = 3000


def test_a_rewind_continues_after_a_failover(tmp_path):
    m = JmapCluster({"backenda": ["backenda1", "backenda2"]}).start()
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor() as pool:
        stack.callback(m.stop)
        ann = stack.enter_context(contextlib.closing(create_user(m)))

        def load(name):
            (tmp_path / "file").write_text("".join(card(uid=f"u{i}", fn=name) for i in range(COUNT)))
            administer(m, "addressbook", "import", ann.name, "Default", str(tmp_path / "file"))

        def token():
            return ann.propfind(ann.addressbook, "D:sync-token").only["D:sync-token"]
        load("Good")
        then = int(time.time()) + 1
        wait_for(lambda: time.time() > then + 0.05, "the next second has begun")
        load("Bad")
        master, before = wait_for(m.in_sync_master, "the pair is in sync"), token()
        rewind = pool.submit(administer, m, "addressbook", "rewind", ann.name, "Default", "--to", str(then))
        wait_for(lambda: token() != before, "the rewind has begun")
        master.kill()
        assert f"{COUNT} reverted, 0 removed, 0 skipped" in rewind.result() and ann.get(ann.addressbook).text.count("FN:Good") == COUNT
        listing = administer(m, "undelete", ann.name, "--list", "--all", "--items")
        assert listing.count(" Good") == listing.count(" Bad") == COUNT

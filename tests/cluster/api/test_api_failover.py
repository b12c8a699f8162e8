"""A change through the API meets a failover."""
import concurrent.futures

import threads
from api import Api, basic
from promise_story import story
from roost import PASSWORD, wait_for


def test_a_change_that_a_deposed_master_refuses_can_be_repeated():
    with story({"backenda": 2}, frontends=1) as s, concurrent.futures.ThreadPoolExecutor(1) as pool:
        s.create("ann", "backenda")
        api, master = Api(f"127.0.0.1:{s.cluster.frontends[0].api}", basic("admin", PASSWORD)), s.cluster.master("backenda")
        with threads.stopped(master.process.pid, "writer", anywhere=True):
            change = pool.submit(api.request, "PATCH", "/users/ann", {"quota": 1 << 20})
            wait_for(lambda: s.cluster.master("backenda") not in (None, master), "the partner takes over")
        assert change.result().status == 503 and "not the master any more" in change.result().json["detail"]
        assert api.request("PATCH", "/users/ann", {"quota": 1 << 20}).status == 200

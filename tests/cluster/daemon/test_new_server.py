"""A new server keeps deleted folders and renames complete users as soon as it is ready."""
import schedule
from operation import Proxy
from promise_cluster import PromiseCluster


def test_a_single_member_with_a_slow_disk_is_ready_with_its_format_level():
    """The status is only a sample, but the capabilities show the level that commands get."""
    for step in range(8, 32, 4) if schedule.IS_ACTIVE else [1]:
        cluster = PromiseCluster({"backenda": 1}, frontends=0)
        with schedule.faults(f"stall,backend:*/flusher,500,{step}"), cluster:
            assert "XOPERATION" in Proxy(cluster.members[0].imap).capabilities, f"after a stall at step {step}"

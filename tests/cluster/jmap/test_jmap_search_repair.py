"""A search of mail whose summaries are lost."""
from jmap import JmapCluster, message
from packed_mail import find_text, flip, packs, packs_dir
from roost import wait_for
from tools import roost


def test_has_attachment_repairs_a_summary():
    cluster = JmapCluster({"backenda": ["backenda1", "backenda2"]})
    for member in cluster.members.values():
        member.values["verify_rate"] = 0
    for event in "store.pack.damaged", "store.pack.missing", "store.pack.unreadable", "driver.entry.damaged":
        cluster.expect_event(event)
    try:
        master = wait_for(cluster.start().in_sync_master, "the pair is in sync")
        (replica,) = (member for member in cluster.members.values() if member is not master)
        user = cluster.new_user()
        email = user.append(message(body="text\r\n" * 1000, Content_Type="application/pdf", Content_Disposition="attachment"))
        user.call("Email/query")
        roost("compact", replica)
        replica.stop()
        for path in packs_dir(replica).glob("*.sum"):
            path.unlink()
        flip(*find_text(packs(replica)))
        replica.start()
        wait_for(lambda: "driver.sync.connected" in replica.text()[replica.said:] and cluster.in_sync_master(), "the pair is in sync again")
        master.stop()
        wait_for(lambda: cluster.is_master(replica.name), "the replica has taken over")
        master.start()
        wait_for(cluster.in_sync_master, "the former master is in sync")
        assert user.call("Email/query", filter={"hasAttachment": True})["ids"] == [email]
        user.close()
    finally:
        cluster.stop()

/* queue_copy_wire.h - the calls with which hosts keep copies of their mail queues at a server
 * (docs/internals/queue-copies.md).
 *
 * Every call has the argument "owner", which names the sender's queue as FRONTEND.RANDOM, and shows the master that
 * this host is alive. "of" names the queue that the call is about, and is the sender's by default. A copy consists of a
 * head and numbered pieces, which the server cannot read. Each call can be repeated. */
#ifndef ROOST_PROTOCOL_CALL_QUEUE_COPY_WIRE_H
#define ROOST_PROTOCOL_CALL_QUEUE_COPY_WIRE_H

/* With "leaving", the sender offers its copies to the others. The response has "epoch", "takeover_s", "min_copies",
 * "taken" (whether some of the sender's copies were taken over) and "gone": the queues whose copies the sender may take
 * over, each with "owner" and "certain". Without that flag, the owner is only silent. "restored" says of
 * the sender, and of each of those queues, that its copies are from a backup.
 *
 * "silent" has the queues whose service has missed some beats, long before they are gone. Each has "owner", "restored",
 * the "count" of its complete copies, and "takeover_in_s". Release 0.5.0 does not send it. */
#define COPIES_BEAT_CALL "Roost/copiesBeat"
/* The reply's data has a bytes32 id and a bytes32 mark for each copy, or with "taken" for each that was taken over. The
 * mark is the beginning of the head, and is empty if the copy is incomplete. The response has the server's "time_ms",
 * and "at_work": whether that queue's service has called lately.
 */
#define COPIES_LIST_CALL "Roost/copiesList"
/* The data has a bytes32 id, a u32 piece or COPIES_HEAD, and a bytes32 value for each record. A head follows its
 * pieces. The call fails unless a host other than the one that "boot" names (this_boot.h) has stored them, and with
 * "strict" also unless min_copies members have. Without data, it only tests that. */
#define COPIES_PUT_CALL "Roost/copiesPut"
/* The reply's data has the bytes32 head of "id", and its bytes32 "piece". A missing one is empty. */
#define COPIES_GET_CALL "Roost/copiesGet"
/* The data of these two has ids, each followed by a space. The reply to the first has those that are the sender's now.
 * The second also forgets that they were taken over. */
#define COPIES_CLAIM_CALL "Roost/copiesClaim"
#define COPIES_DROP_CALL "Roost/copiesDrop"

#define COPIES_HEAD 0xffffffffu
#define COPIES_MARK_SIZE 13
#define COPIES_MAX_IDS 1000 /* in one call */
#define COPIES_MAX_OWNER 128

#endif

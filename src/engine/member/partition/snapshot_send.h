/* snapshot_send.h - a member that needs more than the journal has is sent a snapshot of the partition. On the writer
 * loop. */
#ifndef ROOST_MEMBER_SNAPSHOT_SEND_H
#define ROOST_MEMBER_SNAPSHOT_SEND_H

#include "buffer.h"
#include "store.h"

struct link;
struct member_partition;
struct peer_message;

void snapshot_send_open(struct member_partition *p);
void snapshot_send_free(struct member_partition *p);
void snapshot_send_tick(struct member_partition *p);

/* ACTION_GIVE: offer PEER, whose journal is ours up to COMMON, a snapshot. */
void snapshot_send_offer(struct member_partition *p, size_t peer, lsn_t common);
/* TAKE or TAKEN has come over L. */
void snapshot_send_message(struct link *l, const struct peer_message *message);
/* Send what can be sent. */
void snapshot_send_more(struct link *l);
/* L ends, or its follower needs no snapshot. */
void snapshot_send_end(struct link *l);
/* A snapshot that was broken off is kept for PEER, who goes on with it, or needs none: let it go. */
void snapshot_send_forget_kept(struct member_partition *p, size_t peer);

bool snapshot_send_is_idle(const struct member_partition *p);
/* The first entry that is wanted by who receives a snapshot or follows now; 0: none is. */
lsn_t snapshot_send_first_wanted(const struct member_partition *p);
/* "copy" of a peer's JSON object, if one is sent. */
void snapshot_send_status(const struct member_partition *p, size_t peer, struct buffer *to);
/* Bytes sent since the start. */
uint64_t snapshot_send_bytes(const struct member_partition *p);

#endif

/* snapshot_receive.h - this member receives a snapshot of the partition from the master, and puts it in the place of
 * what is here. On the writer loop. */
#ifndef ROOST_MEMBER_SNAPSHOT_RECEIVE_H
#define ROOST_MEMBER_SNAPSHOT_RECEIVE_H

#include "buffer.h"

struct link;
struct member_partition;
struct peer_message;

void snapshot_receive_open(struct member_partition *p);
void snapshot_receive_free(struct member_partition *p);
/* See whether one that is here can be put in place. */
void snapshot_receive_tick(struct member_partition *p);

/* ACTION_TAKE: receive the snapshot that PEER's OFFER names. */
void snapshot_receive_begin(struct member_partition *p, size_t peer, const struct peer_message *offer);
/* PIECE, BODIES or PACK has come over L. */
void snapshot_receive_message(struct link *l, const struct peer_message *message);
/* L ends. What was stored stays for the next time. */
void snapshot_receive_end(struct link *l);
/* The master can be followed without a snapshot: remove what is left of one. */
void snapshot_receive_discard(struct member_partition *p);

/* Remove all of the partition's mail, so that a snapshot has room (full_replica.h). Nothing happens if a snapshot is
 * being received, or if the partition stays busy for long. */
void snapshot_receive_clear(struct member_partition *p);
/* The bytes that are stored of a snapshot that has failed. */
uint64_t snapshot_receive_staged(const struct member_partition *p);

/* One is here and not in place: nobody is dialled. */
bool snapshot_receive_is_waiting(const struct member_partition *p);
/* After one that did not fit: whether there is as much room as is lacking. */
bool snapshot_receive_has_room(const struct member_partition *p);
/* The directory's word while one is put in place: the core is told afterwards. */
void snapshot_receive_defer_term(struct member_partition *p, uint64_t epoch, struct bytes master, struct bytes in_sync);

/* "copy" of the status, if one is received; bytes that are to come. */
void snapshot_receive_status(const struct member_partition *p, struct buffer *to);
uint64_t snapshot_receive_left(const struct member_partition *p);

#endif

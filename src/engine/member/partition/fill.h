/* fill.h - a new member receives its master's packs while it already follows the journal (store_fill.h). On the writer
 * loop. */
#ifndef ROOST_MEMBER_FILL_H
#define ROOST_MEMBER_FILL_H

#include "buffer.h"

struct link;
struct member_partition;
struct peer_message;

void fill_open(struct member_partition *p);
void fill_free(struct member_partition *p);
void fill_tick(struct member_partition *p);
/* Continue after a wait for a commit (copy_rate.h). */
void fill_resume(struct member_partition *p);
bool fill_is_busy(const struct member_partition *p);

/* Whether the packs of a snapshot of TOTAL bytes may come after the snapshot is in place. */
bool fill_is_possible(const struct member_partition *p, uint64_t total);
/* Set the flags about filling in HEAD, which is about to be sent on L. */
void fill_mark_message(const struct link *l, struct peer_message *head);
/* The core has handled WELCOME. */
void fill_note_welcome(struct link *l, const struct peer_message *welcome);
/* PIECE, BODIES or PACK has arrived. False: no packs were requested on L. */
bool fill_message(struct link *l, const struct peer_message *msg);
/* L ends. Complete packs stay staged. */
void fill_end(struct link *l);

/* Append "copy" to the partition's JSON object, if it is filling. */
void fill_status(const struct member_partition *p, struct buffer *to);
/* Bytes of packs that are still to come, and that are staged. */
uint64_t fill_left(const struct member_partition *p);
uint64_t fill_staged(const struct member_partition *p);

#endif

/* journal_gap.h - a file of the journal that is missing is written again from another member's entries. On the writer
 * loop. */
#ifndef ROOST_MEMBER_JOURNAL_GAP_H
#define ROOST_MEMBER_JOURNAL_GAP_H

#include <stddef.h>

struct member_partition;
struct peer_message;

void journal_gap_open(struct member_partition *p);
/* Stop for now, unless the pool writes: then it ends later. */
void journal_gap_close(struct member_partition *p);
void journal_gap_free(struct member_partition *p);
void journal_gap_tick(struct member_partition *p);
bool journal_gap_is_busy(const struct member_partition *p);

/* PEER has sent MESSAGE, ENTRY or NONE. True: it was for this. */
bool journal_gap_message(struct member_partition *p, size_t peer, const struct peer_message *message);
/* PEER is connected again. */
void journal_gap_connected(struct member_partition *p, size_t peer);

#endif

/* salvager.h - what only this member had goes to the master, item by item. On the writer loop. */
#ifndef ROOST_MEMBER_SALVAGER_H
#define ROOST_MEMBER_SALVAGER_H

#include <stddef.h>
#include <stdint.h>

struct member_partition;
struct peer_message;

void salvager_open(struct member_partition *p);
void salvager_close(struct member_partition *p);
void salvager_tick(struct member_partition *p);
/* There may be something new: look at once. */
void salvager_look(struct member_partition *p);
/* What was sent will not be answered. */
void salvager_forget_sent(struct member_partition *p);
/* PEER has sent MESSAGE, SALVAGE or SALVAGED. */
void salvager_message(struct member_partition *p, size_t peer, const struct peer_message *message);
/* Items that are kept for an operator; that are still to be done. */
void salvager_counts(const struct member_partition *p, uint64_t *kept_r, uint64_t *pending_r);

#endif

/* follower.h - a follower's journal becomes and stays the master's. On the writer loop, by the core's word. */
#ifndef ROOST_MEMBER_FOLLOWER_H
#define ROOST_MEMBER_FOLLOWER_H

#include "replica.h"
#include "store.h"

struct member_partition;

void follower_open(struct member_partition *p);
void follower_free(struct member_partition *p);

/* Append the entries that PEER sent in MESSAGE. */
void follower_append(struct member_partition *p, size_t peer, const struct peer_message *message);
/* A flush has ended: append the entries that had to wait for it. Outside the core. */
void follower_resume(struct member_partition *p);
/* Apply what is committed, up to LSN: a piece now, the rest in later turns of the loop. */
void follower_apply(struct member_partition *p, lsn_t lsn);
bool follower_is_applying(const struct member_partition *p);
/* Drop what comes after LSN; it was never acknowledged. */
void follower_truncate(struct member_partition *p, lsn_t lsn);
/* Quarantine the divergent tail after LSN, for the salvager: it may have been acknowledged. */
void follower_quarantine(struct member_partition *p, lsn_t lsn);

#endif

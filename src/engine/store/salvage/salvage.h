/* salvage.h - what a lost suffix of the journal comes to: entries in, items out. Pure.
 *
 * A suffix is what a member acknowledged alone before another took over (asynchronous mode). Its entries cannot be
 * applied behind the new master's, for those have the same LSNs, UIDs and modseqs for other things. What they *came to*
 * can be done again there, as far as nothing stands in the way: a message that arrived and still was there at the end,
 * the flags that a message had at the end against those it had at the beginning, and so on. Each of these is an item.
 *
 * "The common point" is the last entry that both journals have. A mailbox of that time has the same id on both; one
 * that was made in the suffix is known by its id and the epoch of its CREATE, as an epoch has one master. */
#ifndef ROOST_STORE_SALVAGE_SALVAGE_H
#define ROOST_STORE_SALVAGE_SALVAGE_H

#include "suffix.h"

/* What all entries came to, in the order in which it is to be done: mailboxes and names, then the rest by LSN, then
 * what deletes. Lent. False with WHY: a body cannot be had. */
bool salvage_items(struct salvage *s, const struct salvage_item **items_r, size_t *count_r, struct fault *why);

#endif

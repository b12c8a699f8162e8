/* store_level.h - following the format level; the level itself is store_format_level(). */
#ifndef ROOST_STORE_JOURNAL_STORE_LEVEL_H
#define ROOST_STORE_JOURNAL_STORE_LEVEL_H

#include "store_state.h"

struct entry;
struct kv_txn;

/* E was applied to the open transaction; that transaction is committed. */
void store_level_note(struct store *s, const struct entry *e);
void store_level_reached(struct store *s);
/* The level for what the open turn writes. A LEVEL entry may stand before it that is applied with it: after a loss of
 * power, for one, all of the journal may be. */
uint64_t store_level_in_turn(const struct store *s);
/* What the index says. False with WHY: this program cannot read it. */
bool store_level_read(struct store *s, struct kv_txn *t, struct fault *why);

#endif

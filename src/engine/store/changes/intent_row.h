/* intent_row.h - what one intent is, as a row: how much it needs, and the function that does it. For store/ only.
 *
 * Each row stands in the ops_*.c of its subject; INTENTS in intent.h lists them. */
#ifndef ROOST_STORE_CHANGES_INTENT_ROW_H
#define ROOST_STORE_CHANGES_INTENT_ROW_H

#include "intent.h"

struct store;

struct intent_row {
	enum intent_need need;
	/* Bytes of journal at most, roughly, beside those that every intent needs. NULL: no more. */
	uint64_t (*cost)(const struct intent *in);
	/* Decide it against the turn's transaction, in which it sees the intents before it, and make its entries with
	 * turn_entry(). Results and answers: intent.h, at the intent. OUT is complete before the first entry that has
	 * an effect by itself: that one carries it, for who sends the intent again. */
	enum store_result (*run)(struct store *s, struct intent *in, struct arena *a, struct intent_answer *out);
};

#define DECLARE_ROW(op, row) extern const struct intent_row row;
INTENTS(DECLARE_ROW)
#undef DECLARE_ROW

/* Do one intent in the present turn; also for intents that consist of others. */
enum store_result intent_run(struct store *s, struct intent *in, struct arena *a, struct intent_answer *out);
/* How many UIDs are in a set; not all of them are messages. */
uint64_t intent_count_uids(const struct uid_range *uids, size_t count);

#endif

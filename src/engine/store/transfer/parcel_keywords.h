/* parcel_keywords.h - the keywords of a mailbox in the form that servers below STORE_LEVEL_KEYWORD_SETS store: at most
 * KEYWORD_BITS names without gaps, and masks. For the files of this folder. */
#ifndef ROOST_STORE_TRANSFER_PARCEL_KEYWORDS_H
#define ROOST_STORE_TRANSFER_PARCEL_KEYWORDS_H

#include "keywords.h"

struct kv_txn;

/* Zero-initialized, it changes nothing. */
struct old_keywords {
	bool is_needed;
	struct keyword_table table;
	struct keyword_set named; /* a keyword's bit is its rank in this set */
	uint64_t gaps;            /* a hash of the gaps in NAMED, which decide the ranks; 0: there is none */
};

/* M is borrowed. False with WHY: its keywords cannot be expressed in the old form. */
bool old_keywords_of(struct kv_txn *t, const struct mailbox *m, struct old_keywords *o_r, struct fault *why);
/* The mask of a message's VALUE. */
uint64_t old_keywords_mask(const struct old_keywords *o, uint64_t value);
/* Change RECORD, a copy of the mailbox's. */
void old_keywords_rewrite(const struct old_keywords *o, struct mailbox *record);

#endif

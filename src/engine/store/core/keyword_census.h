/* keyword_census.h - finds which keywords and sets of a mailbox are in use, by reading the records of its messages.
 *
 * Nothing counts references, so changes of flags cost nothing for this. A census can be continued in later
 * transactions of the same term: it reads the messages, then the kept ones, then those that have changed since it
 * began. It may report too much, but never too little. One thread at a time. */
#ifndef ROOST_STORE_CORE_KEYWORD_CENSUS_H
#define ROOST_STORE_CORE_KEYWORD_CENSUS_H

#include "keywords.h"
#include "map.h"

struct kv_txn;

/* The most records that a writer or an event loop reads for one census. */
#define KEYWORD_CENSUS_STEP 20000

struct keyword_census {
	struct keyword_set live; /* slots of messages that are not expunged; exact only after a single step */
	struct keyword_set used; /* slots of those and of kept messages */
	struct map sets;         /* the references among their values, as keys */
	uint64_t set_bytes;      /* what those add to keyword_set_bytes */
	enum { CENSUS_OF_LIVE, CENSUS_OF_KEPT, CENSUS_OF_CHANGES } phase;
	uint32_t uid;    /* the next one in this phase */
	modseq_t modseq; /* the first change that has not been read */
};

void keyword_census_begin(const struct mailbox *m, struct keyword_census *c_r);
void keyword_census_end(struct keyword_census *c);
/* Read at most *BUDGET records, and subtract them. M is the mailbox's record in T. True: C covers everything in T. */
bool keyword_census_step(struct keyword_census *c, struct kv_txn *t, const struct mailbox *m, size_t *budget);
/* Whether C has found a use for every name and set of M, so that continuing it is pointless. */
bool keyword_census_has_all(const struct keyword_census *c, const struct mailbox *m);
/* Count VALUE as used by a message that is not expunged. */
void keyword_census_add(struct keyword_census *c, struct keyword_table table, uint64_t value);

/* Whether a census of M in several steps can be relied on, and is worth taking. */
bool keyword_census_is_possible(const struct mailbox *m);
/* Whether what no message of M uses may be freed now. IMAP events that wait refer to earlier values. */
bool keywords_may_be_freed(struct kv_txn *t, const struct mailbox *m);

#endif

/* ops_keywords_private.h - what the files that implement ops_keywords.h share. */
#ifndef ROOST_STORE_CHANGES_OPS_KEYWORDS_PRIVATE_H
#define ROOST_STORE_CHANGES_OPS_KEYWORDS_PRIVATE_H

#include "keyword_census.h"
#include "ops_keywords.h"
#include "turn_private.h"

/* A KEYWORD_ROWS entry while it is filled. */
struct keyword_rows {
	struct entry e;
	size_t cap;
	uint64_t bytes;
};

struct keyword_edit {
	struct store_turn *turn;
	struct arena *arena;
	enum store_result result;
	struct mailbox mailbox; /* as the index has it */
	bool has_rows;          /* the format level allows them */
	unsigned limit;         /* of names */
	bool is_exempt;         /* from MAX_KEYWORD_SET_BYTES */

	struct keyword_set given;  /* slots that were returned, and must not be freed */
	struct map names, sets;    /* new slots by name in lower case; all returned references, with their sets */
	struct keyword_rows added; /* the new names and sets */
	uint64_t added_set_bytes;  /* their share of keyword_set_bytes */
	uint64_t reserved;         /* bytes of journal that the intent's cost covers */
	unsigned name_count;       /* of the mailbox and of NAMES */
	unsigned exempt_count;     /* of those, the ones that only kept messages and IMAP events have */
	unsigned next_row;         /* where the search for a free slot continues */
	bool has_census;

	struct keyword_set named; /* by a STORE */
	struct map changes;       /* its new values, by old value */
};

/* ops_keywords.c. NAME is borrowed. */
unsigned keyword_edit_slot(struct keyword_edit *ed, struct bytes name, bool may_add, enum store_result *result_r);

/* ops_free_keywords.c. VALUE is borrowed. */
void keyword_rows_add(struct keyword_rows *rows, struct arena *a, uint64_t key, struct bytes value);
/* Journal ROWS unless there is none. The intent's cost covers RESERVED bytes of them. */
enum store_result keyword_rows_write(struct store_turn *turn, struct keyword_rows *rows, uint64_t reserved);
/* Free the names and sets that C has not found. C must cover the turn's transaction. One call examines a limited number
 * of sets, beginning at the reference *NEXT_SET, and advances that; 0 means that none is left. M becomes invalid. */
enum store_result keywords_free_unused(struct store_turn *turn, const struct mailbox *m, const struct keyword_census *c,
                                       uint64_t *next_set, struct arena *a);

#endif

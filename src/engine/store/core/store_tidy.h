/* store_tidy.h - changes to the form of the index that are local to a member, and are not journaled. They change no
 * answer and no digest. Writer's thread. */
#ifndef ROOST_STORE_CORE_STORE_TIDY_H
#define ROOST_STORE_CORE_STORE_TIDY_H

#include "buffer.h"
#include "store_types.h"

struct store;

/* A body whose packed structure has that hash (store_structure_hash()). */
struct packed_structure {
	lsn_t body;
	uint32_t hash;
};

/* Structures that are in packs, and can leave the index. */
struct store_stripping {
	struct buffer bodies; /* struct packed_structure each, ascending */
	size_t done;
	lsn_t from,
		to; /* the next step moves INDEX_STRIPPED from FROM, and the last one to TO; TO is 0 if there is none */
};

/* Ask for one bounded step, if there is anything to do. It runs now, or after the commit of the turn that is open.
 * MAY_CONVERT: records from before STORE_LEVEL_PACKS may be changed. */
void store_tidy_index(struct store *s, bool may_convert);
/* Whether it has anything to do. */
bool store_wants_tidying(struct store *s, bool may_convert);
/* Run the step that was asked for, if any. No turn is open. */
void store_tidy_step(struct store *s);

#endif

/* entry_set.h - the indexes of several messages in memory, from which blocks are encoded. Pure.
 *
 * Blocks are merged, split and pruned, and messages follow their copies, by decoding into a set and encoding again. No
 * message has to be read for that. */
#ifndef ROOST_FULLTEXT_ENTRY_SET_H
#define ROOST_FULLTEXT_ENTRY_SET_H

#include "term_table.h"
#include "trigram_filter.h"

enum filter_part { FILTER_HEADER, FILTER_BODY, FILTER_PARTS };

/* A message without an index that has this seed is deferred: it may get one later. */
#define DEFERRED_SEED 255

/* One message. If all but its UID is zero, every search has to read it. */
struct filter_entry {
	uint64_t body; /* the same for all copies of a message; 0: not known */
	uint32_t uid;
	/* Bit F: all values of field F are terms. For TERM_BODY, all words are, except long ones in ASCII, and a width
	 * of 0 means that there is none. Without the bit, the filter has any rest, and a width of 0 passes everything.
	 */
	uint8_t listed;
	uint8_t seed, width[FILTER_PARTS];
	/* Slice I of a filter is the WIDTH bytes at offset AT + I * STRIDE of the set's BITS. */
	uint32_t at[FILTER_PARTS], stride[FILTER_PARTS];
	uint32_t first_use, use_count; /* in the set's USES */
};

/* Zero-initialise to start empty. Entries may be removed or reordered freely. */
struct entry_set {
	struct filter_entry *entries;
	size_t count, cap;
	struct buffer bits;
	struct term_table terms;
	uint32_t *uses; /* numbers of terms */
	size_t use_count, use_cap;
};

/* Leave the set empty and usable. */
void entry_set_fini(struct entry_set *set);
/* About how many bytes it has. */
size_t entry_set_size(const struct entry_set *set);
/* Append COUNT entries that are zero, or COUNT uses that are not initialised, and return the first. */
struct filter_entry *entry_set_extend(struct entry_set *set, size_t count);
uint32_t *entry_set_extend_uses(struct entry_set *set, size_t count);

/* Copies entries between two sets, and looks up each term only once. Set FROM and TO, and the rest to zero. FROM must
 * not change until entry_copier_fini(). */
struct entry_copier {
	const struct entry_set *from;
	struct entry_set *to;
	uint32_t *successors; /* for each term of FROM, its number in TO plus 1; 0: not known yet */
	uint32_t copied;      /* the terms that it has appended to TO without a lookup */
};

/* Returns the entry for TO, which the caller stores there. */
struct filter_entry entry_copy_of(struct entry_copier *c, const struct filter_entry *e);
void entry_copier_fini(struct entry_copier *c);

/* False: every search has to read the message. */
static inline bool entry_has_index(const struct filter_entry *e)
{
	return e->listed != 0 || e->width[FILTER_HEADER] > 0 || e->width[FILTER_BODY] > 0;
}

static inline bool entry_is_deferred(const struct filter_entry *e)
{
	return !entry_has_index(e) && e->seed == DEFERRED_SEED;
}

#endif

/* term_table.h - gives a number to each distinct term. Pure.
 *
 * A term is a text that the search index stores literally: a word of a body, or the complete value of a header field.
 */
#ifndef ROOST_FULLTEXT_TERM_TABLE_H
#define ROOST_FULLTEXT_TERM_TABLE_H

#include "buffer.h"

/* Where a term occurs. The numbers are stored. */
enum term_field { TERM_BODY, TERM_SUBJECT, TERM_FROM, TERM_TO, TERM_CC, TERM_BCC, TERM_FIELDS };

#define MAX_TERM_BYTES 1024
/* It follows each term in a list, and is in none. */
#define TERM_END '\n'

struct term_slot;

/* Zero-initialise to start empty. */
struct term_table {
	struct buffer list; /* for each term: its field in one byte, its text and TERM_END */
	uint32_t *ends;     /* of each term in LIST */
	uint32_t count;
	size_t cap;              /* of ENDS */
	struct term_slot *slots; /* a hash table of the first HASHED terms, at most half full */
	size_t slot_count;
	uint32_t hashed;
	uint64_t seeds[2];
};

/* Returns the number of the term, which is the previous count if it is new. */
uint32_t term_table_add(struct term_table *t, enum term_field field, struct bytes text);
/* The same for a term that is known to be new. It is only hashed when term_table_add() needs that. */
uint32_t term_table_append(struct term_table *t, enum term_field field, struct bytes text);
/* Leave the table empty and usable. */
void term_table_fini(struct term_table *t);

static inline uint32_t term_start(const struct term_table *t, uint32_t number)
{
	return number == 0 ? 0 : t->ends[number - 1];
}

static inline enum term_field term_field_of(const struct term_table *t, uint32_t number)
{
	return t->list.p[term_start(t, number)];
}

/* Lent until the next change. */
static inline struct bytes term_text_of(const struct term_table *t, uint32_t number)
{
	const uint32_t start = term_start(t, number) + 1;

	return (struct bytes){ t->list.p + start, t->ends[number] - start - 1 };
}

#endif

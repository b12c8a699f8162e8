/* keywords.h - reading the keywords of a mailbox and of its messages. Pure.
 *
 * Each keyword of a mailbox occupies a numbered *slot*. The names of the first KEYWORD_BITS slots are in the mailbox's
 * record. A message's `keywords` is a *value*, which has a meaning only in its mailbox and in one state of the index:
 * either a mask of those first slots, or a reference to a set of slots. Further names and the sets are *rows*, which
 * are stored as attributes of the mailbox. 0 is the empty set; all other values are read through a keyword_table.
 *
 *	struct keyword_walk walk;
 *	keyword_walk_begin(store_view_keywords(view, &mailbox), message.keywords, &walk);
 *	while (keyword_walk_next(&walk, &name))
 *		...
 *
 * Names are lent as the mailbox's record is. See docs/internals/formats.md, "Keywords". */
#ifndef ROOST_STORE_COMMON_KEYWORDS_H
#define ROOST_STORE_COMMON_KEYWORDS_H

#include "arena.h"
#include "buffer.h"
#include "cursor.h"
#include "store_records.h"

/* With names of the greatest length, a FLAGS response still fits into the longest line that a frontend accepts. */
#define KEYWORD_SLOTS 4000
#define KEYWORDS_DEFAULT_LIMIT 1024 /* of imap_max_keywords */
#define KEYWORD_NO_SLOT KEYWORD_SLOTS

/* ---- sets of slots ---- */

struct keyword_set {
	uint64_t words[(KEYWORD_SLOTS + 63) / 64]; /* the first one is the mask */
};
#define KEYWORD_SET_WORDS (sizeof(struct keyword_set) / sizeof(uint64_t))

static inline void keyword_set_add(struct keyword_set *s, unsigned slot)
{
	s->words[slot / 64] |= (uint64_t)1 << slot % 64;
}
static inline bool keyword_set_has(const struct keyword_set *s, unsigned slot)
{
	return (s->words[slot / 64] >> slot % 64 & 1) != 0;
}
void keyword_set_join(struct keyword_set *s, const struct keyword_set *more);
unsigned keyword_set_count(const struct keyword_set *s);
/* Whether a mask can be its value. */
bool keyword_set_is_mask(const struct keyword_set *s);
/* The stored form. Reading returns false unless B is what writing a set that is not empty yields. */
void keyword_set_write(struct buffer *to, const struct keyword_set *s);
bool keyword_set_read(struct bytes b, struct keyword_set *s_r);

/* ---- references and rows ---- */

#define KEYWORD_REFERENCE_TAG 0xc5a3u /* the highest 16 bits of a reference */

/* False: VALUE is a mask. If true, it is a mask only if the mailbox has no such set: earlier versions used all bits. */
static inline bool keyword_may_be_reference(uint64_t value)
{
	return value >> 48 == KEYWORD_REFERENCE_TAG;
}
/* The reference that is made of the lowest 48 bits of NUMBER. */
static inline uint64_t keyword_reference(uint64_t number)
{
	return (uint64_t)KEYWORD_REFERENCE_TAG << 48 | (number << 16 >> 16);
}

#define KEYWORD_SET_PREFIX "set:"
#define KEYWORD_ROW_NAME_MAX (8 + KEYWORD_NAME_MAX)
/* What a set of N stored bytes adds to the mailbox's keyword_set_bytes, and the limit of that. */
#define KEYWORD_SET_COST(n) ((n) + 48)
#define MAX_KEYWORD_SET_BYTES (16u << 20)

/* The attribute that has the name of a slot or the set of a reference, whichever KEY is. Its name is in ROOM. */
struct attribute keyword_row(uint64_t key, uint8_t room[KEYWORD_ROW_NAME_MAX]);
/* The attribute that has the slot of NAME, as a u16. NAME has at most KEYWORD_NAME_MAX bytes. */
struct attribute keyword_row_of_name(struct bytes name, uint8_t room[KEYWORD_ROW_NAME_MAX]);
/* The reference of the set that ROW holds. False: it is another attribute. */
bool keyword_row_reference(const struct attribute *row, uint64_t *reference_r);

/* ---- a mailbox's keywords ---- */

/* Whether NAME is an atom that can be a keyword. */
bool keyword_is_valid(struct bytes name);
/* How many slots of M have a name. */
unsigned keyword_count(const struct mailbox *m);
/* A number that changes whenever the names of M do, and is the same on all members. */
static inline uint32_t keyword_stamp(const struct mailbox *m)
{
	return m->keyword_version != 0 ? m->keyword_version : m->keyword_count;
}
/* Put NAME, which is borrowed, into one of the first KEYWORD_BITS slots. An empty name frees the slot. */
void keyword_put_in_record(struct mailbox *m, unsigned slot, struct bytes name);

/* Borrows a mailbox's record and its rows. index_keywords() and store_view_keywords() make one. */
struct keyword_table {
	const struct mailbox *mailbox;
	mailbox_id_t id; /* for GET */
	bool (*get)(void *arg, mailbox_id_t mailbox, const struct attribute *row, struct bytes *value_r);
	void *arg;
};

/* The name of the slot KEY, or the stored set of the reference KEY. Empty: there is none. */
struct bytes keyword_lookup(struct keyword_table t, uint64_t key);
/* The slot of NAME, whatever its ASCII case, or KEYWORD_NO_SLOT. */
unsigned keyword_slot(struct keyword_table t, struct bytes name);
/* The slots of VALUE. */
void keyword_slots_of(struct keyword_table t, uint64_t value, struct keyword_set *s_r);
/* Whether VALUE has the keyword NAME. */
bool keyword_is_in(struct keyword_table t, uint64_t value, struct bytes name);

/* A walk in the order of slots. It needs no clean-up. */
struct keyword_walk {
	struct keyword_table table;
	unsigned slot; /* callers may read this: of the keyword that was returned last */
	uint64_t mask;
	struct cursor set;
	unsigned next, rows_left;
};
/* Over the keywords of VALUE, or over all of the mailbox. */
void keyword_walk_begin(struct keyword_table t, uint64_t value, struct keyword_walk *w_r);
void keyword_walk_all(struct keyword_table t, struct keyword_walk *w_r);
bool keyword_walk_next(struct keyword_walk *w, struct bytes *name_r);
/* The same without reading the name. */
bool keyword_walk_next_slot(struct keyword_walk *w);

/* The names of VALUE, copied to A. NULL if there is none. */
struct bytes *keyword_names(struct keyword_table t, uint64_t value, struct arena *a, size_t *count_r);

#endif

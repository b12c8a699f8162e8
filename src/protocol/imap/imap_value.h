/* imap_value.h - the data of an untagged IMAP response as a tree of strings and lists. Pure.
 *
 * The parser is lenient, because servers put all kinds of bytes into atoms. The accessors accept NULL for a value that
 * is missing, so they can be chained without checks. */
#ifndef ROOST_IMAP_VALUE_H
#define ROOST_IMAP_VALUE_H

#include "arena.h"
#include "bytes.h"

enum imap_value_kind {
	IMAP_VALUE_TEXT, /* an atom, a number, a quoted string or a literal */
	IMAP_VALUE_NIL,  /* its text is the atom, for places where NIL is a name */
	IMAP_VALUE_LIST,
};

struct imap_value {
	enum imap_value_kind kind;
	struct bytes text;        /* empty for a list */
	struct imap_value *first; /* of a list's items */
	struct imap_value *next;  /* in the list or response that holds this value */
	size_t count;             /* of a list's items */
};

/* Parse RESPONSE, a complete untagged response with its literals. The values are in A, and borrow from RESPONSE.
 *
 * name_r    the response's name, such as FETCH; its data follow through NEXT. A status response has one value, its
 *           response code as a list. NULL: there is no name, or the response code is malformed
 * number_r  the number in front of the name, or 0
 *
 * Returns false if the data are malformed, nested more than 16 deep, or hold more than 100,000 values. */
bool imap_value_parse(struct bytes response, struct arena *a, const struct imap_value **name_r, uint64_t *number_r);

struct bytes imap_value_text(const struct imap_value *v);
/* Whether V is WORD, ignoring case. */
bool imap_value_is(const struct imap_value *v, const char *word);
/* V as a number; 0 if it is not one, or exceeds MAX. */
uint64_t imap_value_number(const struct imap_value *v, uint64_t max);
/* The value N places after V. */
const struct imap_value *imap_value_after(const struct imap_value *v, size_t n);
const struct imap_value *imap_value_first(const struct imap_value *list);
/* The value that follows KEY in a list of the form (KEY value KEY value). */
const struct imap_value *imap_value_get(const struct imap_value *list, const char *key);

#endif

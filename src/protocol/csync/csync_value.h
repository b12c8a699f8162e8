/* csync_value.h - the values of Cyrus's replication protocol (docs/reference/cyrus.md). Every function
 * takes NULL for a value that is missing. */
#ifndef ROOST_CSYNC_VALUE_H
#define ROOST_CSYNC_VALUE_H

#include "bytes.h"

enum csync_kind {
	CSYNC_TEXT, /* an atom, a quoted string or a literal */
	CSYNC_NIL,  /* its text is "NIL", for places where that is a name */
	CSYNC_LIST, /* (a b) */
	CSYNC_MAP,  /* %(KEY a KEY b) */
};

struct csync_value {
	enum csync_kind kind;
	struct bytes key; /* in a map */
	struct bytes text;
	struct csync_value *first, *next; /* its first item; its neighbour */
	size_t count;                     /* of items */
};

/* The item of MAP with KEY, in any case; the item of LIST at INDEX. NULL: there is none. */
const struct csync_value *csync_get(const struct csync_value *map, const char *key);
const struct csync_value *csync_at(const struct csync_value *list, size_t index);
/* Empty for a list and a map. */
struct bytes csync_text(const struct csync_value *v);
struct bytes csync_get_text(const struct csync_value *map, const char *key);
/* False: missing, no decimal number, or over MAX. */
bool csync_get_number(const struct csync_value *map, const char *key, uint64_t max, uint64_t *v_r);

#endif

/* jmap_pointer.h - the paths of result references: JSON Pointer (RFC 6901) with "*" (RFC 8620 section 3.7). Pure. */
#ifndef ROOST_PROTOCOL_JMAP_REQUEST_JMAP_POINTER_H
#define ROOST_PROTOCOL_JMAP_REQUEST_JMAP_POINTER_H

#include <jansson.h>

#include "bytes.h"

/* What evaluations may still visit and return. */
struct jmap_pointer_budget {
	size_t values, bytes;
	bool is_spent;
};

/* A new reference to the result, which shares its parts with VALUE. NULL: PATH is malformed, names nothing, or has
 * spent the budget. */
json_t *jmap_pointer_evaluate(json_t *value, struct bytes path, struct jmap_pointer_budget *budget);

#endif

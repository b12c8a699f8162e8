/* json_get.h - reads the members of a parsed JSON object: a record, a status page or a request. OBJECT may be NULL, and
 * a member of another type counts as missing. Results are borrowed from OBJECT. */
#ifndef ROOST_BASE_JSON_GET_H
#define ROOST_BASE_JSON_GET_H

#include <jansson.h>

#include "bytes.h"

/* A missing member is "", 0 or false. A negative number is 0. */
const char *json_get_text(const json_t *object, const char *key);
uint64_t json_get_number(const json_t *object, const char *key);
bool json_get_flag(const json_t *object, const char *key);
/* A string that may contain NUL. Its pointer is NULL if it is missing. */
struct bytes json_get_bytes(const json_t *object, const char *key);
/* A member of any type. NULL: it is missing or null. */
json_t *json_get_value(const json_t *object, const char *key);

#endif

/* json_values.h - builds, reads and writes jansson's values, for calls, stored jobs and JMAP. They all use the ids,
 * integers and errors of RFC 8620, which explains the prefix. Pure. */
#ifndef ROOST_BASE_JSON_VALUES_H
#define ROOST_BASE_JSON_VALUES_H

#include "buffer.h"
#include "json_get.h"

#define JMAP_MAX_INT 9007199254740991ll

/* Append VALUE in its compact form. */
void jmap_json_write(struct buffer *to, const json_t *value);

/* The bytes of a string, which may contain NUL. p is NULL if VALUE is NULL or no string. */
struct bytes jmap_bytes(const json_t *value);
/* A new string. Bytes that are not UTF-8 become U+FFFD. */
json_t *jmap_string(struct bytes text);
/* The same for the content of TEXT, which is then freed and empty. */
json_t *jmap_adopt_string(struct buffer *text);
/* Takes an object or an array, and returns it, or null if it is empty. */
json_t *jmap_null_if_empty(json_t *value);
/* Whether VALUE is NULL or null. */
bool jmap_is_null(const json_t *value);
/* Whether LIST is an array that has only strings. */
bool jmap_is_string_list(const json_t *list);
/* Whether the array LIST has the string TEXT. */
bool jmap_list_has(const json_t *list, const char *text);
/* The first object of LIST whose "id" is ID, or NULL. */
json_t *jmap_list_find(const json_t *list, struct bytes id);

/* The members of an object by bytes. A key with p NULL names no member. VALUE is given. */
json_t *jmap_get_member(const json_t *object, struct bytes key);
void jmap_set_member(json_t *object, struct bytes key, json_t *value);
struct bytes jmap_iter_key(void *iterator);

bool jmap_is_id(struct bytes text);
/* False unless VALUE is an integer from MIN to JMAP_MAX_INT. */
bool jmap_read_int(const json_t *value, int64_t min, int64_t *number_r);

/* A new error object: { type, description }. DESCRIPTION may be NULL. */
json_t *jmap_error(const char *type, const char *description);

#endif

/* type_private.h - shared by the standard methods of jmap_type.h. */
#ifndef ROOST_BACKEND_JMAP_OBJECTS_TYPE_PRIVATE_H
#define ROOST_BACKEND_JMAP_OBJECTS_TYPE_PRIVATE_H

#include "jmap_query.h"
#include "jmap_type.h"

/* The most bytes of a client's text that a description repeats. */
#define TYPE_QUOTED(text) BYTES_FMT(bytes_sub(text, 0, 100))

bool type_shows(const struct call *c, const struct jmap_property *p);
/* NULL: TYPE has no such property in this request. */
const struct jmap_property *type_property(const struct call *c, const struct jmap_type *type, struct bytes name);
/* The property NAME of OBJECT, borrowed; null if it is missing. */
json_t *type_value(const json_t *object, const char *name);
struct bytes type_id_of(const json_t *object);
/* Whether the RESPONSE of a /set lists the object ID as created. */
bool type_is_created_in(json_t *response, struct bytes id);
/* Whether it lists an object as refused. */
bool type_has_refusals(const json_t *response);
/* The objects of the array ALL by their ids. It lasts as long as the call. */
json_t *type_index(struct call *c, json_t *all);
/* call_allow_arguments() with the STANDARD names and the FURTHER ones, which may be NULL. */
bool type_allow_arguments(struct call *c, const char *standard, const char *further);
/* Check and read the arguments of a /query or a /queryChanges, which may have the FURTHER ones too. */
bool type_read_query(struct call *c, const char *further, struct jmap_query *q_r);
bool type_read_query_changes(struct call *c, const char *further, struct jmap_query *q_r);
/* Look up the account's INBOX in V. False: the call has failed. */
bool type_find_root(struct call *c, struct store_view *v, struct mailbox *m_r);
/* For check_condition: CONDITION may have the STRINGS and the BOOLEANS, whose names are separated by spaces. */
bool type_check_condition(struct call *c, json_t *condition, const char *strings, const char *booleans);
/* Whether OBJECT's name contains that of CONDITION in any case, and whether its property NAME is as in CONDITION. Both
 * are true if CONDITION does not ask. */
bool type_name_matches(const json_t *condition, const json_t *object);
bool type_property_matches(const json_t *condition, const json_t *object, const char *name);

#endif

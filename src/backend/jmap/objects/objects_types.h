/* objects_types.h - the types of this folder. */
#ifndef ROOST_BACKEND_JMAP_OBJECTS_TYPES_H
#define ROOST_BACKEND_JMAP_OBJECTS_TYPES_H

#include "jmap_type.h"

extern const struct jmap_type jmap_quota_type, jmap_sieve_script_type;

bool jmap_sieve_script_set(struct call *c);
bool jmap_sieve_script_validate(struct call *c);

#endif

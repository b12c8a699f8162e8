/* objects_types.h - the types of this folder. */
#ifndef ROOST_BACKEND_JMAP_OBJECTS_TYPES_H
#define ROOST_BACKEND_JMAP_OBJECTS_TYPES_H

#include "jmap_type.h"

extern const struct jmap_type jmap_quota_type;

#endif

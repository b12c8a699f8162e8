/* objects_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "objects_types.h"

const struct jmap_handler jmap_objects_handlers[] = {
	{ "Quota/get", jmap_get, &jmap_quota_type, false },
	{ "Quota/changes", jmap_changes, &jmap_quota_type, false },
	{ "Quota/query", jmap_query, &jmap_quota_type, false },
	{ "Quota/queryChanges", jmap_query_changes, &jmap_quota_type, false },
	{ NULL, NULL, NULL, false },
};

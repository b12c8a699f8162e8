/* objects_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "objects_types.h"

const struct jmap_handler jmap_objects_handlers[] = {
	{ "Quota/get", jmap_get, &jmap_quota_type, false },
	{ "Quota/changes", jmap_changes, &jmap_quota_type, false },
	{ "Quota/query", jmap_query, &jmap_quota_type, false },
	{ "Quota/queryChanges", jmap_query_changes, &jmap_quota_type, false },
	{ "SieveScript/get", jmap_get, &jmap_sieve_script_type, true },
	{ "SieveScript/changes", jmap_changes, &jmap_sieve_script_type, true },
	{ "SieveScript/set", jmap_sieve_script_set, &jmap_sieve_script_type, true },
	{ "SieveScript/query", jmap_query, &jmap_sieve_script_type, true },
	{ "SieveScript/queryChanges", jmap_query_changes, &jmap_sieve_script_type, true },
	{ "SieveScript/validate", jmap_sieve_script_validate, NULL, true },
	{ NULL, NULL, NULL, false },
};

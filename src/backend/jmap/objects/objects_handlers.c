/* objects_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "objects_types.h"

const struct call_handler jmap_objects_handlers[] = {
	{ "Quota/get", jmap_get, &jmap_quota_type, 0 },
	{ "Quota/changes", jmap_changes, &jmap_quota_type, 0 },
	{ "Quota/query", jmap_query, &jmap_quota_type, 0 },
	{ "Quota/queryChanges", jmap_query_changes, &jmap_quota_type, 0 },
	{ "SieveScript/get", jmap_get, &jmap_sieve_script_type, CALL_PERSONAL },
	{ "SieveScript/changes", jmap_changes, &jmap_sieve_script_type, CALL_PERSONAL },
	{ "SieveScript/set", jmap_sieve_script_set, &jmap_sieve_script_type, CALL_PERSONAL },
	{ "SieveScript/query", jmap_query, &jmap_sieve_script_type, CALL_PERSONAL },
	{ "SieveScript/queryChanges", jmap_query_changes, &jmap_sieve_script_type, CALL_PERSONAL },
	{ "SieveScript/validate", jmap_sieve_script_validate, NULL, CALL_PERSONAL },
	{ 0 },
};

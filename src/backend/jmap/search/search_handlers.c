/* search_handlers.c - the methods of this folder. */
#include "email_search.h"
#include "jmap_handlers.h"

const struct call_handler jmap_search_handlers[] = {
	{ "Email/query", jmap_email_query, NULL, 0 },
	{ "Email/queryChanges", jmap_email_query_changes, NULL, 0 },
	{ "SearchSnippet/get", jmap_search_snippet_get, NULL, 0 },
	{ 0 },
};

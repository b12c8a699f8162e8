/* search_handlers.c - the methods of this folder. */
#include "email_search.h"
#include "jmap_handlers.h"

const struct jmap_handler jmap_search_handlers[] = {
	{ "Email/query", jmap_email_query, NULL, false },
	{ "Email/queryChanges", jmap_email_query_changes, NULL, false },
	{ "SearchSnippet/get", jmap_search_snippet_get, NULL, false },
	{ NULL, NULL, NULL, false },
};

/* submission_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "jmap_sending.h"

const struct jmap_handler jmap_submission_handlers[] = {
	{ "Identity/get", jmap_get, &jmap_identity_type, true },
	{ "Identity/changes", jmap_changes, &jmap_identity_type, true },
	{ "Identity/set", jmap_set, &jmap_identity_type, true },
	{ "EmailSubmission/get", jmap_get, &jmap_submission_type, true },
	{ "EmailSubmission/changes", jmap_changes, &jmap_submission_type, true },
	{ "EmailSubmission/query", submission_query, &jmap_submission_type, true },
	{ "EmailSubmission/queryChanges", submission_query_changes, &jmap_submission_type, true },
	{ "EmailSubmission/set", submission_set, &jmap_submission_type, true },
	{ "VacationResponse/get", jmap_get, &jmap_vacation_type, true },
	{ "VacationResponse/set", jmap_set, &jmap_vacation_type, true },
	{ "MDN/send", jmap_mdn_send, NULL, true },
	{ "MDN/parse", jmap_mdn_parse, NULL, false },
	{ NULL, NULL, NULL, false },
};

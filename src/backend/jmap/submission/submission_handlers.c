/* submission_handlers.c - the methods of this folder. */
#include "jmap_handlers.h"
#include "jmap_sending.h"

const struct call_handler jmap_submission_handlers[] = {
	{ "Identity/get", identity_get, &jmap_identity_type, CALL_PERSONAL },
	{ "Identity/changes", identity_changes, &jmap_identity_type, CALL_PERSONAL },
	{ "Identity/set", jmap_set, &jmap_identity_type, CALL_PERSONAL },
	{ "EmailSubmission/get", jmap_get, &jmap_submission_type, CALL_PERSONAL },
	{ "EmailSubmission/changes", jmap_changes, &jmap_submission_type, CALL_PERSONAL },
	{ "EmailSubmission/query", submission_query, &jmap_submission_type, CALL_PERSONAL },
	{ "EmailSubmission/queryChanges", submission_query_changes, &jmap_submission_type, CALL_PERSONAL },
	{ "EmailSubmission/set", submission_set, &jmap_submission_type, CALL_PERSONAL },
	{ "VacationResponse/get", jmap_get, &jmap_vacation_type, CALL_PERSONAL },
	{ "VacationResponse/set", jmap_set, &jmap_vacation_type, CALL_PERSONAL },
	{ "MDN/send", jmap_mdn_send, NULL, CALL_PERSONAL },
	{ "MDN/parse", jmap_mdn_parse, NULL, 0 },
	{ 0 },
};

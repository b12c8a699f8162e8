/* call_tables.c - the handlers of all calls (call.h) that a backend serves. */
#include "dav_handlers.h"
#include "deleted_users_call.h"
#include "domain_data_call.h"
#include "jmap_handlers.h"
#include "readmit_call.h"
#include "user_data_call.h"
#include "user_usage_call.h"

const struct call_handler *const backend_call_tables[] = {
	jmap_history_handlers,
	jmap_objects_handlers,
	jmap_mailboxes_handlers,
	jmap_reading_handlers,
	jmap_writing_handlers,
	jmap_search_handlers,
	jmap_submission_handlers,
	jmap_push_handlers,
	jmap_contacts_handlers,
	dav_calls,
	domain_data_calls,
	user_data_calls,
	user_usage_calls,
	deleted_users_calls,
	readmit_calls,
	NULL,
};

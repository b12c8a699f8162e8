/* backend_jmap_wing.c - the row by which JMAP plugs into a backend. */
#include "account_watch.h"
#include "backend_wing.h"
#include "background.h"
#include "jmap_handlers.h"
#include "jmap_limits.h"
#include "jmap_sending.h"
#include "push_service.h"
#include "push_target.h"

static_assert(JMAP_MAX_RESPONSE_BYTES == CALL_MAX_RESPONSE_BYTES, "JMAP's handlers check the limit of calls");

extern struct background_job upload_expiry;
extern struct background_job push_search;

static struct background_job *const jmap_jobs[] = {
	&upload_expiry, /* deletes old uploads */
	&push_search,   /* finds push subscriptions */
	NULL,
};

static const struct call_handler *const jmap_call_tables[] = {
	jmap_history_handlers,    jmap_objects_handlers,
	jmap_mailboxes_handlers,  jmap_reading_handlers,
	jmap_writing_handlers,    jmap_search_handlers,
	jmap_submission_handlers, jmap_push_handlers,
	jmap_contacts_handlers,   NULL,
};

static const struct user_data_action identity_actions[] = {
	{ "identities", identity_read_records, true },
	{ "add_identities", identity_add_records, true },
	{ 0 },
};

static config_check_fn *const jmap_checks[] = { push_target_check_config, NULL };

static void begin_jmap(struct backend *b)
{
	b->account_watches = account_watches_new(b);
	b->push_service = push_service_new(b);
}

static void stop_jmap(struct backend *b)
{
	push_service_stop(b->push_service);
}

static void close_jmap(struct backend *b)
{
	push_service_free(&b->push_service);
	account_watches_free(&b->account_watches);
}

static void set_jmap_serving(struct backend *b, bool may_serve)
{
	push_service_set_serving(b->push_service, may_serve);
}

static void write_jmap_status(struct backend *b, struct buffer *to)
{
	push_service_status_json(b->push_service, to);
}

const struct backend_wing backend_jmap_wing = {
	.calls = jmap_call_tables,
	.user_data_actions = identity_actions,
	.jobs = jmap_jobs,
	.checks = jmap_checks,
	.begin = begin_jmap,
	.stop = stop_jmap,
	.close = close_jmap,
	.set_serving = set_jmap_serving,
	.status_json = write_jmap_status,
	.start_watcher = account_watcher_start,
	.stop_watcher = account_watcher_stop,
};

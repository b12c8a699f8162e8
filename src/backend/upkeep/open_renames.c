/* open_renames.c - reports the outcome of each rename of a shared folder that a failure has left open at the directory
 * (open_rename.h). The store shows the outcome, because no other mailbox can get the old name meanwhile. */
#include "arena_grow.h"
#include "background.h"
#include "open_rename.h"
#include "registry.h"

#define OPEN_RENAMES_RETRY_MS 200

struct own_renames {
	struct arena arena;
	const char *server;
	struct folder_rename *at;
	size_t count, cap;
};

struct rename_report {
	struct backend *backend;
	struct member_directory_request request;
	struct completion answered;
};

static bool note_own_rename(void *arg, const struct folder_rename *rename)
{
	struct own_renames *own = arg;

	if (!bytes_equal_nocase_str(rename->server, own->server))
		return true;
	own->at = arena_grow(&own->arena, own->at, own->count, &own->cap, sizeof(*own->at));
	own->at[own->count++] = (struct folder_rename){ .from = arena_copy(&own->arena, rename->from),
		                                        .to = arena_copy(&own->arena, rename->to),
		                                        .version = rename->version };
	return true;
}

/* A session may have ended without an answer to its change. */
static bool await_submitted_changes(struct task *t)
{
	for (size_t i = 0; i < t->backend->stores->count; i++) {
		if (task_commit(t, i, (struct intent){ .op = INTENT_BARRIER }).result != STORE_OK)
			return false;
	}
	return true;
}

static bool read_rename_outcome(struct task *t, const struct folder_rename *rename, bool *is_done_r)
{
	struct store_view *v = backend_view(t->backend, &t->why);
	enum store_result from, to;
	struct mailbox m;

	if (v == NULL)
		return false;
	from = store_view_mailbox(v, rename->from, &m, &t->why);
	to = store_view_mailbox(v, rename->to, &m, &t->why);
	store_view_close(&v);
	*is_done_r = from == STORE_NO_MAILBOX && to == STORE_OK;
	return from != STORE_FAILED && to != STORE_FAILED;
}

static void end_rename_report(void *arg)
{
	struct rename_report *r = arg;

	completion_signal(&r->answered);
}

static void send_rename_report(void *arg)
{
	struct rename_report *r = arg;

	backend_call_directory(r->backend, &r->request);
}

static bool report_rename_outcome(struct task *t, const struct folder_rename *rename, struct arena *a)
{
	struct rename_report r = { .backend = t->backend };
	bool is_done;

	/* A session that begins after this check changes the record's version. */
	if (backend_name_is_in_use(t->backend, rename->from))
		return false;
	if (!await_submitted_changes(t))
		return false;
	if (!read_rename_outcome(t, rename, &is_done))
		return false;
	r.request = (struct member_directory_request){
		.verb = is_done ? MEMBER_RENAME_DONE : MEMBER_RENAME_CANCEL,
		.name = rename->from,
		.acl = is_done ? rename->to : bytes_of(arena_printf(a, "%llu", (unsigned long long)rename->version)),
		.tenure = t->tenure,
		.done = end_rename_report,
		.arg = &r,
	};
	loop_wait(t->loop, send_rename_report, &r, &r.answered);
	if (r.request.outcome == MUPDATE_OUTCOME_NO)
		return fault_set(&t->why, FAULT_TRANSIENT, "%s", r.request.text);
	return r.request.outcome == MUPDATE_OUTCOME_OK;
}

static bool report_open_renames(struct task *t)
{
	struct own_renames own = { .server = t->backend->server };
	struct registry_txn *txn = registry_read();
	bool ok;

	folder_renames_list(txn, note_own_rename, &own);
	ok = !registry_has_failed(txn, &t->why);
	registry_end(&txn);
	for (size_t i = 0; i < own.count; i++) {
		if (!report_rename_outcome(t, &own.at[i], &own.arena))
			ok = false;
	}
	arena_fini(&own.arena);
	return ok;
}

struct background_job open_renames = {
	.name = "open-renames",
	.run = report_open_renames,
	.retry_ms = OPEN_RENAMES_RETRY_MS,
	.on_new_term = true,
	.on_records = RENAMING_RECORDS,
};

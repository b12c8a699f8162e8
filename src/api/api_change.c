/* api_change.c - a change is in the audit log before it starts, and is refused if that fails. Its entry then answers a
 * repeated request, and shows a job's progress from every frontend. */
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api_permit.h"
#include "api_private.h"
#include "audit_log.h"
#include "clock.h"
#include "confirmation.h"
#include "log.h"
#include "registry.h"
#include "registry_remote.h"
#include "registry_secrets.h"
#include "thread.h"

#define MAX_STORED_RESULT (16u << 10) /* bytes, for a repeated request */
#define MAX_JOB_RESULT (128u << 10)
#define MAX_STORED_INPUT 4096
#define MAX_JOB_OUTPUT 4096
#define DIGEST_BYTES 16
#define DIGEST_ROUNDS 4096 /* a request may contain a password */
#define REPORT_INTERVAL_MS 500
#define FINISH_PATIENCE_MS 120000
#define FINISH_RETRY_US 500000

struct api_change {
	struct api_request *request;
	enum audit_ring ring;
	struct registry_remote *remote;
	const char *key, *digest; /* of the Idempotency-Key and of the request; NULL without that field */
	json_t *entry;
	json_t *earlier; /* the entry of an attempt with the same key */
	char id[AUDIT_ID_SIZE];
	pthread_t reporter;
	const char *interruption; /* why the job must end */
};

/* What the commands report. The process has one change. */
static struct {
	pthread_mutex_t lock;
	pthread_cond_t wake;
	struct buffer output;
	uint64_t done, total;
	bool has_news, is_over;
} progress = { .lock = PTHREAD_MUTEX_INITIALIZER, .wake = PTHREAD_COND_INITIALIZER };

void api_change_progress(uint64_t done, uint64_t total)
{
	(void)pthread_mutex_lock(&progress.lock);
	progress.has_news = progress.has_news || done != progress.done || total != progress.total;
	progress.done = done;
	progress.total = total;
	(void)pthread_mutex_unlock(&progress.lock);
}

void api_change_output(struct bytes text)
{
	(void)pthread_mutex_lock(&progress.lock);
	buffer_add(&progress.output, text);
	while (progress.output.n > MAX_JOB_OUTPUT)
		buffer_drop_front(&progress.output, bytes_find(buffer_bytes(&progress.output), '\n') + 1);
	progress.has_news = true;
	(void)pthread_mutex_unlock(&progress.lock);
}

/* Run FN at the directory, on a new connection if the last one has failed. The link is a separate one, because the
 * entry must be refreshed while a command waits for a long list. */
static bool run_at_directory(struct api_change *c, registry_update_fn *fn, struct fault *why)
{
	if (c->remote == NULL)
		c->remote = registry_remote_open_separate(c->request->config, why);
	if (c->remote != NULL && registry_remote_run(c->remote, fn, c, why))
		return true;
	registry_remote_abandon(&c->remote);
	return false;
}

/* Repeated requests. */

static const char *digest_of(struct arena *arena, struct bytes text, struct bytes salt, int rounds)
{
	uint8_t digest[DIGEST_BYTES];
	char *hex = arena_alloc(arena, 2 * sizeof(digest) + 1);

	if (PKCS5_PBKDF2_HMAC((const char *)text.p, (int)text.n, salt.p, (int)salt.n, rounds, EVP_sha256(),
	                      DIGEST_BYTES, digest) != 1)
		abort();
	bytes_write_hex(hex, bytes_make(digest, sizeof(digest)));
	return hex;
}

static void digest_request(struct api_change *c, struct bytes key)
{
	struct api_request *r = c->request;
	const struct api_caller *caller = &r->call.caller;
	char *input = json_dumps(r->call.input, JSON_COMPACT | JSON_SORT_KEYS);
	struct account account = { .id = "" };
	const char *file = "";
	struct bytes salt;

	(void)account_by_name(r->call.registry, r->config, bytes_of(caller->name), &account);
	salt = bytes_of(arena_printf(&r->arena, "%s %s %s %.*s", caller->name,
	                             caller->role != API_CLUSTER_ADMIN ? account.id : "",
	                             caller->token != NULL ? caller->token : "", BYTES_FMT(key)));
	c->key = digest_of(&r->arena, BYTES_LIT("key"), salt, 1);
	if (r->call.route->upload != NULL)
		file = digest_of(&r->arena, r->in.at[API_FIELD_BODY], salt, 1);
	c->digest = digest_of(&r->arena, bytes_of(arena_printf(&r->arena, "%s %s%s", r->call.route->id, input, file)),
	                      salt, DIGEST_ROUNDS);
	free(input);
}

static bool has_state(const json_t *entry, const char *state)
{
	return strcmp(audit_state(entry), state) == 0;
}

static bool read_earlier_attempt(void *arg, struct registry_txn *t, struct fault *why)
{
	struct api_change *c = arg;

	json_decref(c->earlier);
	c->earlier = c->key != NULL ? json_deep_copy(audit_find_by_key(t, c->ring, c->key)) : NULL;
	(void)registry_plain(t, json_get_text(c->earlier, "request"));
	return true;
}

/* A request is carried out again only after an attempt that has failed. */
static bool is_settled(const struct api_change *c)
{
	return c->earlier != NULL && (strcmp(json_get_text(c->earlier, "request"), c->digest) != 0 ||
	                              has_state(c->earlier, "running") || has_state(c->earlier, "succeeded"));
}

static void respond_with_job(struct api_request *r, const json_t *entry)
{
	json_t *job = audit_describe(entry);

	r->out.at[API_FIELD_LOCATION] = bytes_of(
		arena_printf(&r->arena, API_PREFIX "/jobs/%s", json_get_text(entry, "id")));
	api_respond(r, 202, job);
	json_decref(job);
}

static void replay_response(const struct api_change *c)
{
	struct api_request *r = c->request;
	const struct api_route *route = r->call.route;
	const json_t *result = json_object_get(c->earlier, "result");

	if (strcmp(json_get_text(c->earlier, "request"), c->digest) != 0) {
		(void)api_fail(&r->call, 422, "this Idempotency-Key was used for a different request");
	} else if (!route->is_job && has_state(c->earlier, "running")) {
		(void)api_fail(&r->call, 409, "the request with this Idempotency-Key is still running");
	} else if (!route->is_job && route->result != NULL && result == NULL) {
		(void)api_fail(&r->call, 409,
		               "the request with this Idempotency-Key has succeeded, but its response was %s",
		               route->has_secret_result ? "secret, and is not stored" : "too large to be stored");
	} else {
		r->out.at[API_FIELD_REPLAYED] = BYTES_LIT("true");
		r->out.at[API_FIELD_WARNING] = bytes_of(json_get_text(c->earlier, "warning"));
		if (route->is_job)
			respond_with_job(r, c->earlier);
		else
			api_respond(r, api_success_status(route), result);
	}
}

/* The entry. */

/* Of a list of objects, the names are kept. */
static json_t *without_secrets(json_t *value)
{
	json_t *names;

	if (!json_is_object(json_array_get(value, 0)))
		return json_string("(not recorded)");
	names = json_array();
	for (size_t i = 0; i < json_array_size(value); i++) {
		json_t *item = json_array_get(value, i);

		(void)json_array_append(names, json_is_object(item) ? json_object_get(item, "name") : item);
	}
	return names;
}

static json_t *audited_input(const struct api_call *call)
{
	json_t *input = audit_shorten(call->input), *value;
	const char *name;

	for (const struct api_input *in = call->route->inputs; in != NULL && in->name != NULL; in++) {
		if ((in->flags & API_SECRET) != 0 && (value = json_object_get(input, in->name)) != NULL)
			(void)json_object_set_new(input, in->name, without_secrets(value));
	}
	json_object_foreach (input, name, value) {
		if (json_dumpb(value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY) > MAX_STORED_INPUT)
			(void)json_object_set_new(input, name, json_string("(too long)"));
	}
	return input;
}

static json_t *new_entry(const struct api_change *c)
{
	const struct api_call *call = &c->request->call;
	json_t *entry = json_pack("{s:o* s:s* s:s* s:s s:s s:o s:s s:s*}", "caller", json_string(call->caller.name),
	                          "address", call->caller.address, "token", call->caller.token, "operation",
	                          call->route->id, "summary", call->route->summary, "input", audited_input(call),
	                          "state", "running", "request", c->digest);

	if (c->ring == AUDIT_OF_USERS)
		audit_set_customer(call->registry, call->config, entry, bytes_of(call->caller.name));
	else if (call->caller.domain != NULL)
		audit_set_domain(call->registry, entry, call->caller.domain);
	if (call->route->is_job)
		(void)json_object_update_new(entry, json_pack("{s:b s:[]}", "job", true, "output"));
	return entry;
}

static bool append_entry(void *arg, struct registry_txn *t, struct fault *why)
{
	struct api_change *c = arg;

	(void)read_earlier_attempt(c, t, why);
	if (is_settled(c))
		return true;
	if (c->request->call.route->is_job && !audit_check_job_room(t, c->entry, why))
		return false;
	audit_append(t, c->ring, c->entry, c->id);
	if (c->key != NULL)
		audit_note_key(t, c->ring, c->key, c->id);
	return true;
}

static bool update_entry(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct api_change *c = arg;
	json_t *entry = audit_edit(t, c->id);

	if (entry == NULL)
		return true;
	(void)json_object_update_new(entry, json_deep_copy(c->entry));
	registry_set_number(entry, "updated", (uint64_t)clock_wall_s());
	return true;
}

/* Copy the progress into the entry. Returns whether it has changed. */
static bool collect_progress(struct api_change *c)
{
	bool has_news;

	(void)pthread_mutex_lock(&progress.lock);
	has_news = progress.has_news && c->request->call.route->is_job;
	progress.has_news = false;
	if (has_news)
		(void)json_object_set_new(c->entry, "output", api_lines(buffer_bytes(&progress.output)));
	if (has_news && progress.total > 0)
		(void)json_object_update_new(c->entry, json_pack("{s:I s:I}", "done", (json_int_t)progress.done,
		                                                 "total", (json_int_t)progress.total));
	(void)pthread_mutex_unlock(&progress.lock);
	return has_news;
}

static void set_outcome(struct api_change *c, const char *state, const char *error)
{
	json_t *lines = api_lines(bytes_of(error));

	(void)collect_progress(c);
	(void)json_object_update_new(c->entry,
	                             json_pack("{s:s s:I s:O*}", "state", state, "finished", (json_int_t)clock_wall_s(),
	                                       "error", json_array_get(lines, 0)));
	json_decref(lines);
}

static void log_change(const struct api_change *c, bool is_recorded)
{
	const struct api_request *r = c->request;
	char *input = json_dumps(json_object_get(c->entry, "input"), JSON_COMPACT);
	enum log_level level;

	if (log_level_of(bytes_of(config_string(r->config, "log_level")), &level))
		log_set_level(level);
	log_set_target(config_string(r->config, "log_target"), config_string(r->config, "log_facility"),
	               config_string(r->config, "log_socket"));
	log_detach();
	log_event(LOG_INFO, "api.change.finished", LOG_STR("id", c->id), LOG_STR("user", r->call.caller.name),
	          LOG_STR("peer", r->call.caller.address), LOG_STR("operation", r->call.route->id),
	          LOG_STR("state", json_get_text(c->entry, "state")), LOG_STR("input", input));
	if (!is_recorded)
		log_event(LOG_ERROR, "api.change.unrecorded", LOG_STR("id", c->id));
	log_drain();
	free(input);
}

/* Running. */

/* The directory is asked, because the frontend's copy is no longer updated once the frontend has stopped. */
static bool read_cancellation(void *arg, struct registry_txn *t, struct fault *why)
{
	struct api_change *c = arg;

	c->interruption = json_get_flag(audit_find(t, c->id), "cancel") ? "the job was cancelled"
	                                                                : api_permit_refusal(t);
	return true;
}

/* Returns false when the handler has returned. */
static bool await_next_report(void)
{
	const struct timespec deadline = clock_deadline(REPORT_INTERVAL_MS);
	bool continues;

	(void)pthread_mutex_lock(&progress.lock);
	if (!progress.is_over)
		(void)pthread_cond_clockwait(&progress.wake, &progress.lock, CLOCK_MONOTONIC, &deadline);
	continues = !progress.is_over;
	(void)pthread_mutex_unlock(&progress.lock);
	return continues;
}

/* While the handler runs, only this thread uses the entry and the connection. */
static void *report_progress(void *arg)
{
	struct api_change *c = arg;
	uint64_t reported_ms = clock_mono_ms();
	struct fault why;

	while (await_next_report()) {
		if (c->request->call.route->is_job && run_at_directory(c, read_cancellation, &why) &&
		    c->interruption != NULL) {
			/* Every command can be interrupted, as by Ctrl-C. */
			set_outcome(c, "interrupted", c->interruption);
			log_change(c, run_at_directory(c, update_entry, &why));
			_exit(0);
		}
		if ((collect_progress(c) || clock_mono_ms() - reported_ms >= AUDIT_HEARTBEAT_S * 1000) &&
		    run_at_directory(c, update_entry, &why))
			reported_ms = clock_mono_ms();
	}
	return NULL;
}

static json_t *run_with_reports(struct api_change *c)
{
	struct fault why;
	json_t *result;

	if (!thread_start(&c->reporter, "reporter", report_progress, c, &why))
		return api_fail_with(&c->request->call, &why);
	result = api_request_handle(c->request);
	(void)pthread_mutex_lock(&progress.lock);
	progress.is_over = true;
	(void)pthread_cond_signal(&progress.wake);
	(void)pthread_mutex_unlock(&progress.lock);
	(void)pthread_join(c->reporter, NULL);
	return result;
}

static void store_result(struct api_change *c, json_t *result)
{
	const struct api_route *route = c->request->call.route;
	const size_t room = route->is_job ? MAX_JOB_RESULT : c->key != NULL ? MAX_STORED_RESULT : 0;

	if (route->result != NULL && !route->has_secret_result && json_dumpb(result, NULL, 0, JSON_COMPACT) <= room)
		(void)json_object_set(c->entry, "result", result);
}

/* A job shows it in its output, too. */
static void store_warning(struct api_change *c)
{
	json_t *lines = api_lines(bytes_of(confirmation_warning()));
	const char *unconfirmed = json_string_value(json_array_get(lines, 0)), *caution = c->request->call.caution;

	if (unconfirmed != NULL && caution != NULL)
		(void)json_object_set_new(c->entry, "warning", json_sprintf("%s; %s", unconfirmed, caution));
	else if (unconfirmed != NULL || caution != NULL)
		(void)json_object_set_new(c->entry, "warning", json_string(caution != NULL ? caution : unconfirmed));
	c->request->out.at[API_FIELD_WARNING] = bytes_of(json_get_text(c->entry, "warning"));
	json_decref(lines);
}

static void carry_out(struct api_change *c)
{
	struct api_request *r = c->request;
	json_t *result = run_with_reports(c);
	struct fault why;
	bool is_recorded;

	set_outcome(c, result != NULL ? "succeeded" : "failed", result != NULL ? NULL : r->call.error.what);
	registry_set_number(c->entry, "status", r->call.error_status);
	registry_set_flag(c->entry, "unconfirmed", r->unconfirmed.kind != FAULT_NONE);
	if (result != NULL) {
		store_result(c, result);
		store_warning(c);
	}
	is_recorded = run_at_directory(c, update_entry, &why);
	registry_remote_close(&c->remote);
	if (result != NULL)
		api_respond(r, api_success_status(r->call.route), r->call.route->result != NULL ? result : NULL);
	else
		api_respond_failure(r);
	for (const uint64_t end = clock_mono_ms() + FINISH_PATIENCE_MS; !is_recorded && clock_mono_ms() < end;) {
		thread_sleep_us(FINISH_RETRY_US);
		is_recorded = run_at_directory(c, update_entry, &why);
	}
	log_change(c, is_recorded);
	json_decref(result);
}

static bool fail_unrecorded(struct api_change *c, const struct fault *why)
{
	if (why->kind == FAULT_LIMIT)
		return api_fail(&c->request->call, 429, "%s", why->what);
	return api_fail(&c->request->call, 503, "nothing was changed, because the audit log cannot be written: %s",
	                why->what);
}

/* False after api_fail(). An earlier attempt is looked for first, because it may have removed what the names refer to.
 */
static bool begin_change(struct api_change *c)
{
	struct api_call *call = &c->request->call;
	const struct bytes key = c->request->in.at[API_FIELD_IDEMPOTENCY_KEY];
	struct fault why;

	if (key.n > API_MAX_IDEMPOTENCY_KEY || bytes_find(key, '\0') < key.n)
		return api_fail(call, 400, "Idempotency-Key is longer than %d bytes", API_MAX_IDEMPOTENCY_KEY);
	/* The caller's rights were checked against that copy, and the response is read from it. */
	if (c->request->in.at[API_FIELD_IS_CURRENT].n == 0)
		return api_fail(
			call, 503,
			"nothing was changed, because this frontend's accounts are not current: the mupdate server is down or has just started");
	/* A download changes nothing, so it is simply repeated. */
	if (key.n > 0 && call->route->download == NULL) {
		digest_request(c, key);
		if (!run_at_directory(c, read_earlier_attempt, &why))
			return fail_unrecorded(c, &why);
	}
	if (is_settled(c))
		return true;
	call->is_retry = c->earlier != NULL &&
	                 (has_state(c->earlier, "interrupted") || json_get_number(c->earlier, "status") >= 500);
	if (!api_input_resolve(call))
		return false;
	c->entry = new_entry(c);
	if (call->route->is_job)
		api_permit_issue(c->request);
	registry_release(call->registry);
	return run_at_directory(c, append_entry, &why) || fail_unrecorded(c, &why);
}

void api_change_serve(struct api_request *r)
{
	struct api_change c = { .request = r,
		                .ring = r->call.caller.role == API_USER ? AUDIT_OF_USERS : AUDIT_OF_ADMINS };

	if (begin_change(&c) && is_settled(&c)) {
		replay_response(&c);
	} else if (r->call.error_status == 0) {
		if (r->call.route->is_job) {
			json_t *entry = json_pack("{s:s s:I s:I}", "id", c.id, "time", (json_int_t)clock_wall_s(),
			                          "updated", (json_int_t)clock_wall_s());

			(void)json_object_update(entry, c.entry);
			confirmation_await(c.remote, r->config); /* so that every frontend that answers knows the job */
			respond_with_job(r, entry);
			json_decref(entry);
		}
		carry_out(&c);
	}
	api_respond_failure(r);
	registry_remote_close(&c.remote);
	json_decref(c.entry);
	json_decref(c.earlier);
}

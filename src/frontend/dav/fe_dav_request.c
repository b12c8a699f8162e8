/* fe_dav_request.c - the life of a request: waiting, working on the pool, and responding. */
#include "fe_dav_request.h"

#include <stdlib.h>

#include "alloc.h"
#include "fe_web.h"
#include "http_compress.h"
#include "pool.h"
#include "words.h"

static void free_dav_request(void *arg)
{
	struct fe_dav_request *r = arg;

	r->x = NULL;
	if (r->job != NULL) {
		pool_cancel(r->job);
		return;
	}
	fe_dav_free_calls(r);
	fe_pause_cancel(&r->pause);
	if (r->is_admitted)
		fe_call_dismiss(&r->user, r->load);
	buffer_fini(&r->out);
	arena_fini(&r->arena);
	free(r);
}

static void release_kept_json(void *value)
{
	json_decref(value);
}

json_t *fe_dav_keep(struct fe_dav_request *r, json_t *value)
{
	arena_on_free(&r->arena, release_kept_json, value);
	return value;
}

static void run_dav_stage(void *arg)
{
	struct fe_dav_request *r = arg;

	r->stage(r);
}

static void read_dav_head(struct fe_dav_request *r)
{
	struct bytes names = BYTES_LIT(DAV_REQUEST_FIELDS), name;
	struct buffer origin = { 0 };

	fe_web_add_origin(r->fe, r->x, &origin);
	r->head = (struct dav_head){ .method = arena_str(&r->arena, http_request_of(r->x)->method),
		                     .fields = fe_dav_keep(r, json_object()),
		                     .origin = arena_adopt_str(&r->arena, &origin) };
	while (words_next(&names, &name)) {
		const struct bytes value = http_field(r->x, arena_str(&r->arena, name));

		if (value.n > 0)
			jmap_set_member(r->head.fields, name, jmap_string(value));
	}
}

struct fe_dav_request *fe_dav_request_new(struct http_exchange *x, const struct fe_caller *user)
{
	struct fe_dav_request *r = must_calloc(1, sizeof(*r));

	r->x = x;
	r->fe = user->shard->fe;
	r->user = *user;
	r->names = frontend_names(r->fe, bytes_of(r->user.name), false);
	r->path = arena_copy(&r->arena, http_request_of(x)->path);
	r->pause = (struct fe_pause){ .fe = user->shard->fe, .fn = run_dav_stage, .arg = r };
	read_dav_head(r);
	atomic_fetch_add(&r->fe->calls->requests[HTTP_DAV], 1);
	http_on_abort(x, free_dav_request, r);
	return r;
}

struct bytes fe_dav_field(const struct fe_dav_request *r, const char *name)
{
	return json_get_bytes(r->head.fields, name);
}

struct bytes fe_dav_media_type(const struct fe_dav_request *r)
{
	const struct bytes type = fe_dav_field(r, "content-type");

	return bytes_trim(bytes_sub(type, 0, bytes_find(type, ';')));
}

/* ---- responding ---- */

bool fe_dav_fail(struct fe_dav_request *r, unsigned status, const char *condition, const char *format, ...)
{
	struct buffer text = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&text, format, ap);
	va_end(ap);
	buffer_clear(&r->out);
	dav_add_error(&r->out, condition, buffer_bytes(&text));
	buffer_fini(&text);
	r->status = status;
	r->type = DAV_XML_TYPE;
	return false;
}

/* The address of a feed is a secret. A single resource keeps its strong ETag, which clients compare with getetag. */
static bool is_dav_response_compressible(const struct fe_dav_request *r)
{
	if (r->status == 207)
		return bytes_search(buffer_bytes(&r->out), BYTES_LIT(DAV_FEEDS)) == r->out.n;
	return (r->status == 200 || r->status == 304) && r->head.target.level != DAV_RESOURCE;
}

/* The request's turn ends first, so that the client's next one does not wait for it. */
void fe_dav_finish(struct fe_dav_request *r)
{
	if (r->is_admitted)
		fe_call_dismiss(&r->user, r->load);
	r->is_admitted = false;
	if ((r->status == 403 || r->status == 413) && bytes_equal_str(bytes_of(r->head.method), "PUT")) {
		r->status = 403;
		dav_mark_refusal_final(&r->out);
	}
	(void)fe_call_charge(&r->user, &r->share, 0);
	if (is_dav_response_compressible(r))
		http_respond_compressed(r->x, r->user.name, r->status, r->type, &r->out);
	else
		http_respond_buffer(r->x, r->status, r->type, &r->out);
	free_dav_request(r);
}

/* A client that does not read must not collect large responses. */
void fe_dav_finish_own(struct fe_dav_request *r)
{
	(void)fe_call_charge(&r->user, &r->share, 0);
	if (!fe_call_charge(&r->user, &r->share, r->out.n))
		(void)fe_dav_fail(r, 503, NULL, "%s", r->share.refusal);
	fe_dav_finish(r);
}

void fe_dav_refuse(struct fe_dav_request *r, unsigned status, const char *condition, const char *text)
{
	(void)fe_dav_fail(r, status, condition, "%s", text);
	fe_dav_finish(r);
}

/* ---- waiting ---- */

struct fe_pause *fe_dav_pause(struct fe_dav_request *r, fe_dav_stage *next)
{
	r->stage = next;
	return &r->pause;
}

void fe_dav_retry(struct fe_dav_request *r, fe_dav_stage *stage)
{
	if (!fe_pause_to_retry(fe_dav_pause(r, stage), FE_CALL_COPY_PATIENCE_MS))
		fe_dav_refuse(r, 503, NULL, "This frontend cannot read its users, groups or mailboxes now.");
}

static void ask_for_dav_turn(struct fe_dav_request *r)
{
	r->is_admitted = fe_call_admit(&r->user, r->load, NULL);
	if (r->is_admitted) {
		r->pause.deadline_ms = 0;
		r->work(r);
	} else if (!fe_pause_to_retry(fe_dav_pause(r, ask_for_dav_turn), FRONTEND_PATIENCE_MS)) {
		fe_dav_refuse(r, 503, NULL, "Too many other requests for this user are running.");
	}
}

void fe_dav_wait_for_turn(struct fe_dav_request *r, enum fe_call_work load, fe_dav_stage *next)
{
	r->load = load;
	r->work = next;
	r->pause.deadline_ms = 0;
	ask_for_dav_turn(r);
}

/* ---- work on the pool ---- */

static void run_dav_work(void *arg)
{
	struct fe_dav_request *r = arg;
	const uint64_t mark = on_demand_mark();

	r->status = 0;
	buffer_clear(&r->out);
	r->txn = registry_read();
	r->self = NULL;
	r->work(r);
	r->is_complete = registry_is_certain(r->txn, REGISTRY_TO_REFUSE) && on_demand_mark() == mark;
	registry_end(&r->txn);
}

static void start_dav_work(struct fe_dav_request *r);

static void end_dav_work(void *arg)
{
	struct fe_dav_request *r = arg;

	r->job = NULL;
	if (r->x == NULL)
		free_dav_request(r);
	else if (r->is_complete)
		r->after_work(r);
	else
		fe_dav_retry(r, start_dav_work);
}

static void start_dav_work(struct fe_dav_request *r)
{
	r->job = pool_run(r->user.shard->loop, POOL_COMMAND, bytes_of(r->user.name), run_dav_work, end_dav_work, r);
}

void fe_dav_compute(struct fe_dav_request *r, fe_dav_stage *work, fe_dav_stage *next)
{
	r->work = work;
	r->after_work = next;
	start_dav_work(r);
}

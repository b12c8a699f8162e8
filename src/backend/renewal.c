/* renewal.c - one walk through the bodies in the order of their LSNs, a batch at a time: read on a pool thread, then
 * journaled with how far the walk has come. It never ends, as mail that moves here may be old, too; what is new costs
 * a look at its structure only. A batch that cannot be journaled is made again.
 *
 * BUGS: a message that is damaged or archived when the walk passes it keeps its old structure. */
#include "renewal.h"

#include <stdlib.h>

#include "alloc.h"
#include "body.h"
#include "log.h"
#include "store.h"

#define BATCH_BODIES 5000
#define BATCH_RENEWED 200
#define BATCH_BYTES (2u << 20) /* that are read; with the pause that is 20 MB a second at most */
#define BATCH_PAUSE_MS 100
#define IDLE_PAUSE_MS 1000
#define REFUSED_PAUSE_MS 60000
/* Progress alone is journaled after so much work: the next master does no more than that again. */
#define UNNOTED_BODIES 10000
#define UNNOTED_BODIES_OF_START 100 /* when the first walk of a term reaches the end */
#define UNNOTED_BYTES (64u << 20)
#define GENERATION_SHIFT 56 /* progress is the parser's generation, and below it an LSN */

struct renewal {
	struct backend *backend;
	size_t partition;
	struct store *store;
	struct timer *timer; /* NULL: it has stopped */
	uint64_t epoch;      /* in which AT holds; 0: go on from what is journaled */
	lsn_t at;            /* bodies up to here are done */
	uint64_t unnoted_bodies, unnoted_bytes;
	uint64_t parsed, changed; /* since the walk last came to the end */

	/* The batch at hand. */
	struct renewed rows[BATCH_RENEWED];
	size_t count;
	uint64_t bytes;
	bool is_at_end, is_first_walk;
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

static void log_skipped_body(lsn_t body, const struct fault *why)
{
	log_event(LOG_WARNING, "backend.structure.skipped", LOG_U64("lsn", body), LOG_FAULT(why));
}

static void renew_body(struct renewal *r, const struct body_handle *h, struct bytes old)
{
	struct buffer message = { 0 }, made = { 0 };
	struct fault why;
	const enum body_result result = body_read_local(h, BODY_ALL, &message, &why);

	if (result != BODY_OK && result != BODY_GONE && result != BODY_UNAVAILABLE)
		log_skipped_body(h->id, &why);
	if (result == BODY_OK && mime_blob_renew(&made, old, buffer_bytes(&message), &r->backend->mail.mime_limits) &&
	    made.n <= STRUCTURE_MAX)
		r->rows[r->count++] = (struct renewed){ .body = h->id,
			                                .hash = h->hash,
			                                .structure = arena_copy(&r->arena, buffer_bytes(&made)) };
	r->parsed++;
	r->bytes += message.n + made.n;
	buffer_fini(&message);
	buffer_fini(&made);
}

/* Advance to the next body with an old structure, and append that structure to OLD. False: there is none among the next
 * *LEFT bodies. */
static bool find_old_body(struct renewal *r, struct store_view *v, size_t *left, struct body_handle *h_r,
                          struct buffer *old)
{
	for (; *left > 0; --*left) {
		const lsn_t body = store_view_next_body(v, r->at);
		enum store_result result;
		struct bytes structure;
		struct fault why;

		r->is_at_end = body == 0;
		if (r->is_at_end)
			break;
		r->at = body;
		r->unnoted_bodies++;
		result = store_view_structure(v, body, &structure, &why);
		if (result != STORE_OK && result != STORE_NO_MAILBOX)
			log_skipped_body(body, &why);
		if (result == STORE_OK && mime_blob_is_old(structure) && body_find(v, body, h_r, &why) == BODY_OK) {
			buffer_add(old, structure);
			--*left;
			return true;
		}
	}
	return false;
}

/* loop_fn on a pool thread. */
static void make_batch(void *arg)
{
	struct renewal *r = arg;
	struct buffer old = { 0 };
	struct body_handle h;
	struct fault why;
	struct store_view *v = store_view_open(r->store, &why);
	size_t left = BATCH_BODIES;

	r->count = r->bytes = 0;
	r->is_at_end = false;
	if (v != NULL && r->epoch != store_view_epoch(v)) {
		uint64_t progress = store_view_renewed(v);

		r->epoch = store_view_epoch(v);
		r->is_first_walk = true;
		r->at = progress >> GENERATION_SHIFT >= MIME_GENERATION ? progress % (1ull << GENERATION_SHIFT) : 0;
	}
	while (v != NULL && r->epoch == store_view_epoch(v) && find_old_body(r, v, &left, &h, &old)) {
		store_view_close(&v);
		h.access = BODY_LOCAL_ONLY;
		renew_body(r, &h, buffer_bytes(&old));
		buffer_clear(&old);
		if (r->count < BATCH_RENEWED && r->bytes < BATCH_BYTES)
			v = store_view_open(r->store, &why);
	}
	r->unnoted_bytes += r->bytes;
	store_view_close(&v);
	buffer_fini(&old);
}

static void pause_renewal(struct renewal *r, uint64_t ms)
{
	arena_fini(&r->arena);
	if (r->timer != NULL)
		timer_start(r->timer, ms, 0);
}

static void batch_done(struct renewal *r)
{
	r->changed += r->count;
	if (r->is_at_end && r->parsed > 0) {
		if (r->changed > 0)
			column_cache_clear(&r->backend->mail.columns); /* SORT has kept the addresses of before */
		log_event(LOG_INFO, "backend.structure.renewed", LOG_U64("messages", r->parsed),
		          LOG_U64("changed", r->changed));
		r->parsed = r->changed = 0;
	}
	pause_renewal(r, r->is_at_end ? IDLE_PAUSE_MS
	                              : BATCH_PAUSE_MS * (r->bytes > BATCH_BYTES ? r->bytes / BATCH_BYTES : 1));
}

static void batch_journaled(void *arg)
{
	struct renewal *r = arg;
	enum store_result result = r->request.answer.result;

	r->unnoted_bodies = r->unnoted_bytes = 0;
	if (result == STORE_OK) {
		batch_done(r);
		return;
	}
	r->epoch = 0;
	pause_renewal(r, result == STORE_NOT_MASTER ? IDLE_PAUSE_MS : REFUSED_PAUSE_MS);
}

static void batch_made(void *arg)
{
	struct renewal *r = arg;
	const uint64_t max_unnoted = r->is_first_walk && r->is_at_end ? UNNOTED_BODIES_OF_START : UNNOTED_BODIES;

	if (r->timer == NULL)
		return;
	r->is_first_walk = r->is_first_walk && !r->is_at_end;
	if (r->count == 0 && r->unnoted_bodies < max_unnoted && r->unnoted_bytes < UNNOTED_BYTES) {
		batch_done(r);
		return;
	}
	r->intent = (struct intent){ .op = INTENT_RENEW,
		                     .renew = { r->rows, r->count,
		                                (uint64_t)MIME_GENERATION << GENERATION_SHIFT | r->at } };
	r->request =
		(struct member_request){ .intent = &r->intent, .arena = &r->arena, .done = batch_journaled, .arg = r };
	backend_submit_to(r->backend, r->partition, &r->request);
}

static void begin_batch(void *arg)
{
	struct renewal *r = arg;

	if (backend_may_serve(r->backend) && store_format_level(r->store) >= STORE_LEVEL_RENEW)
		loop_work(loop_current(), make_batch, batch_made, r);
	else
		pause_renewal(r, IDLE_PAUSE_MS);
}

static void start_renewal(void *arg)
{
	struct renewal *r = arg;

	r->timer = timer_new(loop_current(), begin_batch, r);
	pause_renewal(r, BATCH_PAUSE_MS);
}

struct renewal *renewal_new(struct backend *b, size_t partition)
{
	struct renewal *r = must_calloc(1, sizeof(*r));

	r->backend = b;
	r->partition = partition;
	r->store = b->stores->stores[partition];
	loop_post(b->shards[0].loop, start_renewal, r);
	return r;
}

static void stop_renewal(void *arg)
{
	timer_free(&((struct renewal *)arg)->timer);
}

void renewal_stop(struct renewal *r)
{
	loop_post(r->backend->shards[0].loop, stop_renewal, r);
}

void renewal_free(struct renewal **r)
{
	if (*r != NULL)
		arena_fini(&(*r)->arena);
	free(*r);
	*r = NULL;
}

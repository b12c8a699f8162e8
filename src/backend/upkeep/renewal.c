/* renewal.c - parses mail again that an earlier version has parsed. The differences are journaled, so that all members
 * answer alike. Until then a message is shown as before.
 *
 * The job walks through each partition's bodies in the order of their LSNs, and journals each batch together with its
 * progress. It never ends, because mail that moves here may be old too. A new message costs only a look at its
 * structure.
 *
 * BUGS: a message that is damaged or archived when the walk passes it keeps its old structure. */
#include <sys/param.h>

#include "background.h"
#include "body.h"
#include "body_suspect.h"
#include "log.h"
#include "store.h"

#define BATCH_BODIES 5000
#define BATCH_RENEWED 200
#define BATCH_BYTES (2u << 20) /* that are read; with the pause that is 20 MB a second at most */
#define BATCH_PAUSE_MS 100
#define FIRST_BATCH_DELAY_MS 1000 /* the clients of a failover come first */
#define RENEWAL_RESTING_MS 60000
#define REFUSED_PAUSE_MS 60000
/* Progress alone is journaled after so much work: the next master does no more than that again. */
#define UNNOTED_BODIES 10000
#define UNNOTED_BODIES_OF_START 100 /* when the first walk of a term reaches the end */
#define UNNOTED_BYTES (64u << 20)
#define GENERATION_SHIFT 56 /* progress is the parser's generation, and below it an LSN */

struct renewal {
	struct backend *backend;
	struct store *store;
	uint64_t epoch; /* in which AT holds; 0: continue from what is journaled */
	lsn_t at;       /* bodies up to here are done */
	uint64_t unnoted_bodies, unnoted_bytes;
	uint64_t parsed, changed; /* since the walk last came to the end */

	/* The batch at hand. */
	struct renewed rows[BATCH_RENEWED];
	size_t count;
	uint64_t bytes;
	bool is_at_end, is_first_walk;
	struct arena arena;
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
	struct body_scope scope;

	if (result != BODY_OK && result != BODY_GONE && result != BODY_UNAVAILABLE)
		log_skipped_body(h->id, &why);
	if (body_enter(&scope, h, WAITS_NEVER) && result == BODY_OK &&
	    mime_blob_renew(&made, old, buffer_bytes(&message), &r->backend->mail.mime_limits) &&
	    made.n <= STRUCTURE_MAX)
		r->rows[r->count++] = (struct renewed){ .body = h->id,
			                                .hash = h->hash,
			                                .structure = arena_copy(&r->arena, buffer_bytes(&made)) };
	body_leave(&scope);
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
		result = store_view_scan_structure(v, body, &structure, &why);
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

static void make_batch(struct renewal *r)
{
	struct buffer old = { 0 };
	struct body_handle h;
	struct store_view *v = store_view_open(r->store, NULL);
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
			v = store_view_open(r->store, NULL);
	}
	r->unnoted_bytes += r->bytes;
	store_view_close(&v);
	buffer_fini(&old);
}

static bool journal_renewed_batch(struct task *t, size_t partition, struct renewal *r)
{
	const uint64_t max_unnoted = r->is_first_walk && r->is_at_end ? UNNOTED_BODIES_OF_START : UNNOTED_BODIES;
	const uint64_t progress = (uint64_t)MIME_GENERATION << GENERATION_SHIFT | r->at;
	const struct intent in = { .op = INTENT_RENEW, .renew = { r->rows, r->count, progress } };

	r->is_first_walk = r->is_first_walk && !r->is_at_end;
	if (r->count == 0 && r->unnoted_bodies < max_unnoted && r->unnoted_bytes < UNNOTED_BYTES)
		return true;
	r->unnoted_bodies = r->unnoted_bytes = 0;
	return task_commit(t, partition, in).result == STORE_OK;
}

/* After a failure, the walk continues from the progress in the journal. */
static bool renew_batch(struct task *t, size_t partition, struct renewal *r)
{
	bool ok;

	make_batch(r);
	ok = journal_renewed_batch(t, partition, r);
	arena_fini(&r->arena);
	if (ok)
		r->changed += r->count;
	else
		r->epoch = 0;
	return ok;
}

static void report_renewed_partition(struct renewal *r)
{
	if (r->changed > 0)
		column_cache_clear(&r->backend->mail.columns); /* SORT has cached the old addresses */
	log_event(LOG_INFO, "backend.structure.renewed", LOG_U64("messages", r->parsed),
	          LOG_U64("changed", r->changed));
	r->parsed = r->changed = 0;
}

/* Returns the pause before the partition's next batch; 0: it has none in this run. */
static uint64_t renew_partition(struct task *t, size_t partition, struct renewal *r)
{
	r->backend = t->backend;
	r->store = t->backend->stores->stores[partition];
	if (store_format_level(r->store) < STORE_LEVEL_RENEW || !renew_batch(t, partition, r))
		return 0;
	if (r->is_at_end && r->parsed > 0)
		report_renewed_partition(r);
	return r->is_at_end ? 0 : BATCH_PAUSE_MS * MAX(r->bytes / BATCH_BYTES, 1);
}

/* No event reports a new format level. */
static uint64_t renewal_interval_ms(const struct backend *b)
{
	return store_set_level(b->stores) < STORE_LEVEL_RENEW ? FIRST_BATCH_DELAY_MS : RENEWAL_RESTING_MS;
}

extern struct background_job renewal;

/* The partitions take turns and share the pauses, so that a large or unreadable one does not delay the others. */
static bool renew_structures(struct task *t)
{
	static struct renewal partitions[PARTITIONS_MAX];
	bool has_ended[PARTITIONS_MAX] = { false };
	struct store_changes causes = background_take_mailboxes(&renewal);
	uint64_t longest_ms;

	store_changes_fini(&causes);
	do {
		longest_ms = 0;
		for (size_t i = 0; i < t->backend->stores->count; i++) {
			const uint64_t pause_ms = has_ended[i] ? 0 : renew_partition(t, i, &partitions[i]);

			has_ended[i] = pause_ms == 0;
			longest_ms = MAX(longest_ms, pause_ms);
		}
	} while (longest_ms > 0 && task_sleep(t, longest_ms));
	return t->why.kind == FAULT_NONE;
}

struct background_job renewal = {
	.name = "renewal",
	.run = renew_structures,
	.retry_ms = REFUSED_PAUSE_MS,
	.keeps_retry_pause = true,
	.on_new_term = true,
	.on_changes = STORE_CHANGE_CREATED | STORE_CHANGE_NAME, /* as when a user arrives */
	.delay_ms = FIRST_BATCH_DELAY_MS,
	.interval_ms = renewal_interval_ms,
};

/* move_archive.c - watches the records that the member's archiver confirms. A move waits only for its own, because
 * those of another may never be confirmed. */
#include "move_archive.h"

#include <stdlib.h>

#include "alloc.h"
#include "archive.h"
#include "clock.h"
#include "number_set.h"
#include "parcel.h"
#include "store_archived.h"

#define CLAIM_POLL_MS 2
#define CLAIM_PATIENCE_MS 30000 /* without progress */

struct claim_wait {
	struct backend *backend;
	struct store *store;
	struct bytes root;
	bool is_listed;
	struct number_set objects;
	size_t confirmed; /* of these */
	uint64_t progress_ms;
	struct timer *timer;
	move_archive_fn *done;
	void *arg;
};

uint64_t move_archive_identity(const struct backend *b)
{
	return b->own.archive != NULL && store_set_level(b->stores) >= STORE_LEVEL_ARCHIVE
	               ? atomic_load(&b->own.archive->identity)
	               : 0;
}

uint64_t move_archive_holder(const struct backend *b, size_t partition)
{
	return archive_holder(config_string(b->cfg, "servername"), b->stores->names[partition]);
}

/* loop_fn on a pool thread. */
static void list_borrowed(void *arg)
{
	struct claim_wait *w = arg;
	struct fault ignored;
	struct store_view *v = store_view_open(w->store, &ignored);

	number_set_fini(&w->objects);
	w->is_listed = v != NULL && parcel_borrowed(v, w->root, &w->objects, &ignored) == STORE_OK;
	store_view_close(&v);
}

static bool are_claims_confirmed(struct claim_wait *w)
{
	for (; w->confirmed < w->objects.count; w->confirmed++) {
		struct archive_record r;
		const enum store_result result = store_archived(w->store, w->objects.at[w->confirmed], &r, NULL);

		if (result == STORE_FAILED || (result == STORE_OK && r.lender.holder != 0 && r.live_bytes > 0))
			return false;
		w->progress_ms = clock_mono_ms();
	}
	return true;
}

static void poll_claims(void *arg)
{
	struct claim_wait *w = arg;
	const bool is_confirmed = w->is_listed && are_claims_confirmed(w);

	if (!is_confirmed && backend_may_serve(w->backend) && clock_mono_ms() < w->progress_ms + CLAIM_PATIENCE_MS) {
		timer_start(w->timer, CLAIM_POLL_MS, 0);
		return;
	}
	timer_free(&w->timer);
	number_set_fini(&w->objects);
	w->done(w->arg, is_confirmed ? NULL : "the new server cannot take over the archived mail: see roost status");
	free(w);
}

/* Listing can fail for a moment, if the partition has too many readers. */
static void continue_claim_wait(void *arg)
{
	struct claim_wait *w = arg;

	if (w->is_listed)
		poll_claims(w);
	else
		loop_work(loop_current(), list_borrowed, poll_claims, w);
}

void move_archive_await(struct backend *b, size_t partition, struct bytes root, move_archive_fn *done, void *arg)
{
	struct claim_wait *w = must_alloc(sizeof(*w));

	*w = (struct claim_wait){ .backend = b,
		                  .store = b->stores->stores[partition],
		                  .root = root,
		                  .progress_ms = clock_mono_ms(),
		                  .timer = timer_new(loop_current(), continue_claim_wait, w),
		                  .done = done,
		                  .arg = arg };
	continue_claim_wait(w);
}

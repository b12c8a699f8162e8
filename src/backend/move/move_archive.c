/* move_archive.c - watches the records that the member's archiver confirms. */
#include "move_archive.h"

#include <stdlib.h>

#include "alloc.h"
#include "archive.h"
#include "clock.h"
#include "store_archived.h"

#define CLAIM_POLL_MS 2
#define CLAIM_PATIENCE_MS 30000 /* without progress */

struct claim_wait {
	struct backend *backend;
	struct store *store;
	lsn_t confirmed, last; /* numbers of records */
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

static bool are_claims_confirmed(struct claim_wait *w)
{
	struct archive_record r = { .number = w->confirmed };
	enum store_result result;

	do
		result = store_walk_archived(w->store, ARCHIVE_BORROWED, r.number, &r, NULL);
	while (result == STORE_OK && r.live_bytes == 0);
	if (result == STORE_OK && r.number - 1 > w->confirmed) {
		w->confirmed = r.number - 1;
		w->progress_ms = clock_mono_ms();
	}
	return result == STORE_GONE || w->confirmed >= w->last;
}

static void poll_claims(void *arg)
{
	struct claim_wait *w = arg;
	const bool is_confirmed = are_claims_confirmed(w);

	if (!is_confirmed && backend_may_serve(w->backend) && clock_mono_ms() < w->progress_ms + CLAIM_PATIENCE_MS)
		return;
	timer_free(&w->timer);
	w->done(w->arg, is_confirmed ? NULL : "the new server cannot take over the archived mail: see roost status");
	free(w);
}

void move_archive_await(struct backend *b, size_t partition, move_archive_fn *done, void *arg)
{
	struct claim_wait *w = must_alloc(sizeof(*w));
	struct store *store = b->stores->stores[partition];

	*w = (struct claim_wait){ b, store, 0, store_applied_lsn(store), clock_mono_ms(), NULL, done, arg };
	w->timer = timer_new(loop_current(), poll_claims, w);
	timer_start(w->timer, 0, CLAIM_POLL_MS);
}

/* deleted_mailboxes.c - their names have the time of the deletion, and the index orders them by it. It is searched
 * when the oldest is due: a mailbox that is deleted meanwhile is due later. */
#include "deleted_mailboxes.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "disk_space.h"
#include "log.h"
#include "store_view.h"
#include "time_trust.h"
#include "view_find.h"
#include "writer.h"
#include "writer_loads.h"

#define LOOK_MS 500
#define PURGE_REST_MS 100 /* between two, while there are more */
#define PURGE_MAILBOXES 100
#define PURGE_MESSAGES 200 /* at once, as of those that were expunged (expunged_mail.c) */

struct deleted_mailboxes {
	struct member_partition *partition;
	uint64_t look_ms; /* not before */
	int64_t oldest;   /* no mailbox was deleted before this time; 0: unknown */
	bool is_purging;

	mailbox_id_t ids[PURGE_MAILBOXES];
	size_t count;
	struct intent intent;
	struct member_request request;
	struct arena arena;
};

static void purged(void *arg)
{
	struct deleted_mailboxes *d = arg;
	const struct intent_answer *a = &d->request.answer;

	d->is_purging = false;
	if (a->result == STORE_OK) {
		d->look_ms = clock_mono_ms() + PURGE_REST_MS;
		d->oldest = 0; /* there may be more */
		if (a->at > 0)
			log_event(LOG_INFO, "driver.deleted.purged", LOG_U64("mailboxes", a->at));
	}
	arena_fini(&d->arena);
}

/* Those that were deleted before BEFORE, or where IS_EARLY the oldest; and when the next is due. */
static void find_due(struct deleted_mailboxes *d, struct store_view *v, int64_t before, bool is_early)
{
	if (is_early) {
		(void)store_view_find_deleted(v, INT64_MAX, d->ids, PURGE_MAILBOXES, &d->oldest);
		before = d->oldest < INT64_MAX ? d->oldest + 1 : 0;
	}
	d->count = store_view_find_deleted(v, before, d->ids, PURGE_MAILBOXES, &d->oldest);
}

void deleted_mailboxes_tick(struct deleted_mailboxes *d)
{
	struct writer *w = d->partition->writer;
	const int64_t cutoff = time_trust_cutoff((int64_t)config_number(w->o->config, "expunge_delay"));
	const int64_t before = cutoff > STALE_BEFORE ? cutoff : STALE_BEFORE;
	const bool is_early = disk_space_early_drop(d->partition).mailboxes;
	struct store_view *v;
	struct fault why;

	if (d->is_purging || clock_mono_ms() < d->look_ms || (!is_early && before <= d->oldest))
		return;
	if (!writer_loads_deleted(d->partition))
		return;
	d->look_ms = clock_mono_ms() + LOOK_MS;
	v = store_view_open(d->partition->store, &why);
	if (v == NULL)
		return;
	find_due(d, v, before, is_early);
	store_view_close(&v);
	/* Later deletions have later times, unless the clock is wrong now. */
	if (d->oldest > clock_wall_s())
		d->oldest = time_is_trusted() ? clock_wall_s() : before;
	if (d->count == 0)
		return;
	d->is_purging = true;
	if (is_early) {
		log_event(LOG_WARNING, "driver.deleted.early", LOG_STR("dir", d->partition->dir),
		          LOG_U64("mailboxes", d->count));
		disk_space_note_drop(d->partition);
	}
	d->intent = (struct intent){ .op = INTENT_PURGE, .purge = { d->ids, d->count, PURGE_MESSAGES } };
	d->request = (struct member_request){ .intent = &d->intent, .arena = &d->arena, .done = purged, .arg = d };
	writer_submit(w, &d->request);
}

struct deleted_mailboxes *deleted_mailboxes_new(struct member_partition *p)
{
	struct deleted_mailboxes *d = must_calloc(1, sizeof(*d));

	d->partition = p;
	return d;
}

void deleted_mailboxes_free(struct deleted_mailboxes **dp)
{
	arena_fini(&(*dp)->arena);
	free(*dp);
	*dp = NULL;
}

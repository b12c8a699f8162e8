/* indexer_backfill.c - makes the filters of archived messages, once a search has needed their text.
 *
 * A second thread reads them, so the indexer never waits for the archive. Mailboxes take turns. A request is dropped
 * when a read fails, and the next search repeats it. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "indexer_private.h"
#include "thread.h"

struct backfill {
	struct indexer *indexer;
	pthread_t thread;
	atomic_bool has_ended; /* until then, the rest belongs to the thread */
	uint64_t generation;
	struct backfill_range range;
	uint32_t uids[FULLTEXT_ADD_MAX];
	size_t count;
	struct entry_set done;
	bool has_failed;
};

void indexer_add_archived(struct indexer *ix, mailbox_id_t mailbox, uint32_t first, uint32_t last)
{
	size_t i = 0;

	(void)pthread_mutex_lock(&ix->lock);
	while (i < ix->backfill_count && ix->backfills[i].mailbox != mailbox)
		i++;
	if (i < ix->backfill_count) {
		struct backfill_range *r = &ix->backfills[i];

		r->first = first < r->first ? first : r->first;
		r->last = last > r->last ? last : r->last;
	} else if (i < MAX_BACKFILLS) {
		ix->backfills[ix->backfill_count++] = (struct backfill_range){ mailbox, first, last };
	}
	if (!ix->is_gathering)
		indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
}

static size_t count_backfills(struct indexer *ix)
{
	size_t count;

	(void)pthread_mutex_lock(&ix->lock);
	count = ix->backfill_count;
	(void)pthread_mutex_unlock(&ix->lock);
	return count;
}

static struct backfill_range shift_backfill(struct indexer *ix)
{
	struct backfill_range r;

	(void)pthread_mutex_lock(&ix->lock);
	r = ix->backfills[0];
	memmove(ix->backfills, ix->backfills + 1, --ix->backfill_count * sizeof(r));
	(void)pthread_mutex_unlock(&ix->lock);
	return r;
}

/* False: the partition or the archive is unavailable. */
static bool backfill_message(struct backfill *b, struct text_reader *reader, uint32_t uid)
{
	struct fault ignored;
	struct store_view *v = store_view_open(b->indexer->store, &ignored);
	const struct filter_entry *e;
	struct body_handle h = { 0 };
	struct message msg;

	if (v == NULL)
		return false;
	if (store_view_message(v, b->range.mailbox, uid, &msg, &ignored) == STORE_OK)
		(void)body_of(v, &msg, &h, &ignored);
	store_view_close(&v);
	e = text_index(b->indexer, reader, uid, &h, &b->done);
	if (e == NULL)
		return false;
	if (!entry_is_deferred(e))
		return true;
	b->done.count--;
	return false;
}

static void *backfill_main(void *arg)
{
	struct backfill *b = arg;
	struct indexer *ix = b->indexer;
	struct text_reader *reader = text_reader_new();

	while (!b->has_failed && b->done.count < b->count && entry_set_size(&b->done) < MAX_SET_BYTES)
		b->has_failed = atomic_load(&ix->is_ending) || !backfill_message(b, reader, b->uids[b->done.count]);
	text_reader_free(reader);
	(void)pthread_mutex_lock(&ix->lock);
	atomic_store(&b->has_ended, true);
	indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
	return NULL;
}

static bool start_backfill(struct indexer *ix, struct backfill_range r)
{
	struct backfill *b = must_calloc(1, sizeof(*b));
	const bool ok = fulltext_list_deferred(ix->text, r.mailbox, r.first, r.last, b->uids, &b->count);

	b->indexer = ix;
	b->range = r;
	(void)pthread_mutex_lock(&ix->history);
	b->generation = ix->generation;
	(void)pthread_mutex_unlock(&ix->history);
	if (ok && b->count > 0 && thread_start(&b->thread, "index-archive", backfill_main, b, NULL))
		ix->backfill = b;
	else
		free(b);
	return ok || batch_abandon(ix);
}

void backfill_end(struct indexer *ix)
{
	if (ix->backfill == NULL)
		return;
	(void)pthread_join(ix->backfill->thread, NULL);
	entry_set_fini(&ix->backfill->done);
	free(ix->backfill);
	ix->backfill = NULL;
}

static bool commit_backfill(struct indexer *ix)
{
	const struct backfill *b = ix->backfill;
	const size_t done = b->done.count;
	const bool ok = done == 0 || batch_replace(ix, b->generation, b->range.mailbox, &b->done);
	const bool has_more = done < b->count || done == FULLTEXT_ADD_MAX;

	if (ok && has_more && !b->has_failed)
		indexer_add_archived(ix, b->range.mailbox, b->uids[done - 1], b->range.last);
	backfill_end(ix);
	return ok;
}

bool backfill_has_work(struct indexer *ix)
{
	return ix->backfill != NULL ? atomic_load(&ix->backfill->has_ended) : count_backfills(ix) > 0;
}

bool backfill_step(struct indexer *ix)
{
	bool ok = ix->backfill == NULL || !atomic_load(&ix->backfill->has_ended) || commit_backfill(ix);

	for (size_t n = count_backfills(ix); ok && n > 0 && ix->backfill == NULL; n--)
		ok = start_backfill(ix, shift_backfill(ix));
	return ok;
}

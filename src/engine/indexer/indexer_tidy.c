/* indexer_tidy.c - requests for erasure and compaction. Both visit every mailbox, and then scrub the files. */
#include "clock.h"
#include "indexer_private.h"

/* Readers that keep the log in use for so long make the erasure start again later. */
#define SCRUB_STALL_MS 30000

bool tidy_mailboxes(struct indexer *ix, batch_mailbox_fn *fn)
{
	for (mailbox_id_t id = 0;;) {
		if (!fulltext_next_mailbox(ix->text, id, &id))
			return batch_abandon(ix);
		if (id == 0)
			return batch_flush(ix);
		if (!fn(ix, id))
			return false;
	}
}

static bool scrub_files(struct indexer *ix)
{
	enum fulltext_result result = FULLTEXT_BUSY;
	uint64_t shrunk_ms = clock_mono_ms();
	struct fault why;

	indexer_forget_text(ix);
	while (result == FULLTEXT_BUSY && !atomic_load(&ix->is_ending) &&
	       clock_mono_ms() - shrunk_ms < SCRUB_STALL_MS) {
		const uint64_t before = atomic_load(&ix->bytes);

		result = fulltext_scrub(ix->text, &why);
		atomic_store(&ix->bytes, files_bytes(ix));
		if (atomic_load(&ix->bytes) < before)
			shrunk_ms = clock_mono_ms();
	}
	if (result != FULLTEXT_OK && result != FULLTEXT_BUSY)
		files_failed(ix, result, &why);
	return result == FULLTEXT_OK;
}

static void note_erased(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	ix->erased = ix->erasing;
	(void)pthread_mutex_unlock(&ix->lock);
}

/* False: no request is open. */
static bool begin_erasure(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	ix->erasing = ix->erase_to;
	(void)pthread_mutex_unlock(&ix->lock);
	return tidy_must_erase(ix);
}

bool tidy_must_erase(struct indexer *ix)
{
	bool is_wanted;

	(void)pthread_mutex_lock(&ix->lock);
	is_wanted = ix->erase_to > ix->erased;
	(void)pthread_mutex_unlock(&ix->lock);
	return is_wanted;
}

bool tidy_erase(struct indexer *ix)
{
	if (!begin_erasure(ix))
		return true;
	if (files_need_rebuild(ix))
		return batch_abandon(ix);
	if (!batch_flush(ix))
		return false;
	/* A file that is being replaced has the same mail. */
	files_serve(ix);
	if (!tidy_mailboxes(ix, batch_erase_mailbox) || !scrub_files(ix))
		return false;
	note_erased(ix);
	return true;
}

void tidy_erase_by_force(struct indexer *ix)
{
	if (!begin_erasure(ix))
		return;
	indexer_forget_text(ix);
	if (files_discard(ix))
		note_erased(ix);
}

bool tidy_compact(struct indexer *ix)
{
	atomic_store(&ix->compacted_texts, 0);
	return tidy_mailboxes(ix, batch_compact_mailbox) && scrub_files(ix);
}

void indexer_erase(struct indexer *ix, lsn_t lsn)
{
	attachment_texts_erase(ix->attachments, lsn);
	(void)pthread_mutex_lock(&ix->lock);
	if (lsn > ix->erase_to) {
		ix->erase_to = lsn;
		indexer_wake(ix);
	}
	(void)pthread_mutex_unlock(&ix->lock);
}

lsn_t indexer_erased(struct indexer *ix)
{
	lsn_t lsn = attachment_texts_erased(ix->attachments);

	(void)pthread_mutex_lock(&ix->lock);
	lsn = ix->erased < lsn ? ix->erased : lsn;
	(void)pthread_mutex_unlock(&ix->lock);
	return lsn;
}

void indexer_compact(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	ix->compactions++;
	indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
}

struct indexer_progress indexer_compact_progress(struct indexer *ix)
{
	const uint64_t done = atomic_load(&ix->compacted_texts);
	struct indexer_progress p = { .is_stalled = files_are_stalled(ix),
		                      .total = atomic_load(&ix->texts),
		                      .bytes = atomic_load(&ix->bytes) };

	(void)pthread_mutex_lock(&ix->lock);
	p.is_done = ix->compacted == ix->compactions;
	(void)pthread_mutex_unlock(&ix->lock);
	p.done = p.is_done || done > p.total ? p.total : done;
	return p;
}

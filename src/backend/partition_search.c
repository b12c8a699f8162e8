/* partition_search.c - a clean stop passes the indexer's backlog on in a note, so that the next process does not
 * examine every mailbox. */
#include "partition_search.h"

#include <stdio.h>

#include "attachment_text.h"
#include "indexer.h"
#include "local_member.h"
#include "stop_note.h"
#include "store.h"
#include "view_digests.h"
#include "view_others.h"

struct backlog_note {
	char name[32];
	struct buffer state; /* of the partition; empty if it cannot be read */
	struct buffer backlog;
};

static struct backlog_note begin_backlog_note(struct backend *b, size_t partition)
{
	struct store *store = b->stores->stores[partition];
	struct store_view *v = store_is_failed(store) ? NULL : store_view_open(store, NULL);
	struct backlog_note note = { 0 };

	(void)snprintf(note.name, sizeof(note.name), "search-%zu", partition);
	store_view_fingerprint(v, &note.state);
	if (v != NULL && store_view_has_failed(v))
		buffer_clear(&note.state);
	store_view_close(&v);
	return note;
}

static void end_backlog_note(struct backlog_note *note)
{
	buffer_fini(&note->state);
	buffer_fini(&note->backlog);
}

bool partition_search_open(struct backend *b, size_t partition, struct fault *why)
{
	struct mail_server *mail = &b->mail;
	struct store *store = b->stores->stores[partition];
	const char *dir = b->own.at[partition].dir;
	struct backlog_note note;

	mail->attachment_texts[partition] = attachment_texts_open(b->cfg, &mail->mime_limits, store, dir);
	if (!config_switch(b->cfg, "search_index")) {
		indexer_remove_files(dir);
		return true;
	}
	note = begin_backlog_note(b, partition);
	(void)stop_note_take(b->cfg, note.name, buffer_bytes(&note.state), &note.backlog);
	mail->indexers[partition] = indexer_start(store, dir, &mail->mime_limits, mail->attachment_texts[partition],
	                                          buffer_bytes(&note.backlog), why);
	end_backlog_note(&note);
	return mail->indexers[partition] != NULL;
}

/* False: there is no converter, so none of the cache needs to be kept. */
static bool clean_attachment_texts(struct attachment_texts *t, struct search_cleanup *request)
{
	if (attachment_texts_signature(t) == 0)
		return false;
	attachment_texts_erase(t, request->lsn);
	request->is_done = attachment_texts_erased(t) >= request->lsn;
	return true;
}

bool partition_search_clean(void *arg, size_t partition, struct search_cleanup *request)
{
	const struct mail_server *mail = &((struct backend *)arg)->mail;
	struct indexer *ix = mail->indexers[partition];
	struct indexer_progress progress;

	if (ix == NULL)
		return clean_attachment_texts(mail->attachment_texts[partition], request);
	indexer_erase(ix, request->lsn);
	if (request->compacts && request->is_new)
		indexer_compact(ix);
	progress = indexer_compact_progress(ix);
	request->is_done = indexer_erased(ix) >= request->lsn &&
	                   (!request->compacts || progress.is_done || progress.is_stalled);
	request->is_stalled = progress.is_stalled;
	request->done = progress.done;
	request->total = progress.total;
	return true;
}

void partition_search_close(struct backend *b, size_t partition)
{
	if (b->mail.indexers[partition] != NULL) {
		struct backlog_note note = begin_backlog_note(b, partition);

		indexer_stop(&b->mail.indexers[partition], &note.backlog);
		if (note.state.n > 0 && note.backlog.n > 0)
			stop_note_write(b->cfg, note.name, buffer_bytes(&note.state), buffer_bytes(&note.backlog));
		end_backlog_note(&note);
	}
	attachment_texts_close(&b->mail.attachment_texts[partition]);
}

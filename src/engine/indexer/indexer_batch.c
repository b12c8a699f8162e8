/* indexer_batch.c - brings mailboxes up to date in the index, many of them in one transaction.
 *
 * A mailbox's new messages are listed in a view, and read after it is closed, because an open view keeps the store's
 * index from reusing pages. A batch is dropped if the history has changed since it began (indexer_replaced()). */
#include <stdlib.h>

#include "alloc.h"
#include "dav_records.h"
#include "file.h"
#include "indexer_private.h"
#include "store_fill.h"

/* A batch is committed when it has read so much mail, changed so much of the index, or made so many steps. */
#define BATCH_MAIL_BYTES (16u << 20)
#define BATCH_INDEX_BYTES (2u << 20)
#define BATCH_STEPS 1000
/* New messages are not indexed unless this much of the disk is left for mail. */
#define FREE_MIN (128u << 20)
/* Without a request, a mailbox is pruned when it has this many more filters of expunged messages than messages. */
#define GONE_MIN 200
/* An erasure counts at most this many messages of a mailbox that are not indexed yet. */
#define NEWER_MAX 1000

struct batch {
	bool is_open;        /* it has a transaction */
	bool has_room;       /* FREE_MIN was checked */
	uint64_t generation; /* of the history that it was read from */
	lsn_t lsn;           /* the newest state that it was read from */
	epoch_t epoch;       /* of that state */
	uint64_t mail_bytes;
	size_t steps;

	/* The messages that one view has listed. A handle is empty if the body was not found. */
	struct body_handle bodies[FULLTEXT_ADD_MAX];
	struct filter_entry entries[FULLTEXT_ADD_MAX];
	size_t count;
	struct buffer bits;
};

void batch_open(struct indexer *ix)
{
	ix->batch = must_calloc(1, sizeof(*ix->batch));
	ix->reader = text_reader_new();
}

void batch_free(struct indexer *ix)
{
	text_reader_free(ix->reader);
	buffer_fini(&ix->batch->bits);
	free(ix->batch);
	ix->batch = NULL;
}

static void reset_batch(struct batch *b)
{
	b->is_open = b->has_room = false;
	b->lsn = b->mail_bytes = b->steps = 0;
}

bool batch_abandon(struct indexer *ix)
{
	struct fault why = { 0 };
	const enum fulltext_result result = fulltext_end(ix->text, false, &why);

	reset_batch(ix->batch);
	if (result != FULLTEXT_OK)
		files_failed(ix, result, &why);
	return false;
}

/* NULL: the partition is being replaced, or has too many readers. A view may be of a newer history than the batch's
 * generation, but not of an older one. */
static struct store_view *open_batch_view(struct indexer *ix)
{
	if (!ix->batch->is_open) {
		(void)pthread_mutex_lock(&ix->history);
		ix->batch->generation = ix->generation;
		(void)pthread_mutex_unlock(&ix->history);
	}
	return store_view_open(ix->store, NULL);
}

/* The index is about to be changed according to V. */
static bool begin_step(struct indexer *ix, const struct store_view *v)
{
	struct batch *b = ix->batch;

	b->is_open = b->is_open || fulltext_begin(ix->text);
	if (store_view_lsn(v) > b->lsn) {
		b->lsn = store_view_lsn(v);
		b->epoch = store_view_epoch(v);
	}
	b->steps++;
	return b->is_open;
}

static bool check_room(struct indexer *ix)
{
	struct fault why;

	ix->batch->has_room = ix->batch->has_room || file_space(ix->dir).available >= FREE_MIN;
	if (ix->batch->has_room)
		return true;
	(void)fault_set(&why, FAULT_OPERATOR,
	                "%s: less than %u MiB are free on the disk: mail is taken, the search index is not kept up",
	                ix->dir, FREE_MIN >> 20);
	files_failed(ix, FULLTEXT_NO_SPACE, &why);
	return false;
}

/* Commit, unless the history has changed. A file of another history keeps its LSN, so that a restart rejects it too. */
static bool commit_batch(struct indexer *ix, enum fulltext_result *result_r, struct fault *why)
{
	bool is_same;

	(void)pthread_mutex_lock(&ix->history);
	is_same = ix->batch->generation == ix->generation && !files_need_rebuild(ix);
	*result_r = fulltext_end(ix->text, is_same, why);
	if (is_same && *result_r == FULLTEXT_OK) {
		ix->lsn = ix->batch->lsn;
		ix->epoch = ix->batch->epoch;
	}
	(void)pthread_mutex_unlock(&ix->history);
	reset_batch(ix->batch);
	return is_same;
}

bool batch_flush(struct indexer *ix)
{
	struct batch *b = ix->batch;
	enum fulltext_result result;
	struct fault why;
	bool is_same;

	if (!b->is_open)
		return true;
	if (!fulltext_set_fact(ix->text, FULLTEXT_LSN, b->lsn) ||
	    !fulltext_set_fact(ix->text, FULLTEXT_EPOCH, b->epoch) ||
	    !fulltext_set_fact(ix->text, FULLTEXT_CONVERTER, attachment_texts_signature(ix->attachments)))
		return batch_abandon(ix);
	is_same = commit_batch(ix, &result, &why);
	if (result == FULLTEXT_OK)
		result = fulltext_checkpoint(ix->text, &why);
	if (result != FULLTEXT_OK)
		files_failed(ix, result, &why);
	atomic_store(&ix->texts, fulltext_texts(ix->text));
	atomic_store(&ix->bytes, files_bytes(ix));
	if (is_same && result == FULLTEXT_OK)
		ix->told = INDEXER_CURRENT;
	return is_same && result == FULLTEXT_OK;
}

/* No view is open. OK: the step has succeeded. */
static bool end_step(struct indexer *ix, bool ok)
{
	const struct batch *b = ix->batch;

	if (!ok || atomic_load(&ix->is_ending))
		return batch_abandon(ix);
	return (b->mail_bytes < BATCH_MAIL_BYTES && b->steps < BATCH_STEPS &&
	        fulltext_changed(ix->text) < BATCH_INDEX_BYTES) ||
	       batch_flush(ix);
}

/* List the messages of mailbox ID from UID FROM on, as many as the batch takes. *is_over_r: there are no more. */
static bool list_messages(struct batch *b, struct store_view *v, mailbox_id_t id, uint32_t from, bool *is_over_r)
{
	struct view_messages it;
	struct message msg;
	struct fault ignored;
	bool ok;

	*is_over_r = false;
	store_view_messages(v, id, from, &it);
	while (b->count < FULLTEXT_ADD_MAX && b->mail_bytes < BATCH_MAIL_BYTES) {
		*is_over_r = !view_messages_next(&it, &msg);
		if (*is_over_r)
			break;
		(void)body_of(v, &msg, &b->bodies[b->count], &ignored);
		b->bodies[b->count].access = BODY_LOCAL_ONLY;
		b->entries[b->count++].uid = msg.uid;
		b->mail_bytes += msg.size;
	}
	ok = it.result == STORE_OK;
	view_messages_end(&it);
	return ok;
}

/* Make the filters of the listed messages. Conversions can be slow, so an erasure cuts the list short. */
static bool read_messages(struct indexer *ix, bool *is_over)
{
	struct batch *b = ix->batch;

	buffer_clear(&b->bits);
	for (size_t i = 0; i < b->count; i++) {
		const struct message_filters *m = atomic_load(&ix->is_ending) || store_is_filling(ix->store)
		                                          ? NULL
		                                          : text_filters(ix, ix->reader, &b->bodies[i]);

		if (m == NULL)
			return false;
		text_filters_append(m, &b->entries[i], &b->bits);
		if (i + 1 < b->count && tidy_must_erase(ix)) {
			b->count = i + 1;
			*is_over = false;
		}
	}
	return true;
}

/* What a step has learned of a mailbox. */
struct mailbox_step {
	struct fulltext_mailbox indexed;
	uint32_t exists; /* 0 if the mailbox is gone, or is one that nobody can search */
	bool is_over;    /* all of its messages are indexed */
};

static bool take_messages(struct indexer *ix, mailbox_id_t id, struct mailbox_step *s)
{
	struct store_view *v = open_batch_view(ix);
	struct batch *b = ix->batch;
	struct mailbox box;
	const enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, id, &box, NULL);
	bool ok = result != STORE_FAILED;

	b->count = 0;
	s->is_over = true;
	s->exists = result == STORE_OK && !dav_holds_resources(box.acl) ? box.exists : 0;
	if (s->exists > 0 && box.uidnext > s->indexed.next)
		ok = list_messages(b, v, id, s->indexed.next, &s->is_over);
	ok = ok && (b->count == 0 || (check_room(ix) && begin_step(ix, v)));
	store_view_close(&v);
	if (!ok || b->count == 0)
		return ok;
	if (!read_messages(ix, &s->is_over))
		return false;
	s->indexed.next = b->entries[b->count - 1].uid + 1;
	s->indexed.count += b->count;
	return fulltext_add(ix->text, id, b->entries, b->count, buffer_bytes(&b->bits));
}

/* How many messages of mailbox ID are below UID NEXT. It may be reported as 0 if there are many others. */
static bool count_messages_below(struct indexer *ix, mailbox_id_t id, uint32_t next, uint32_t *count_r)
{
	struct store_view *v = open_batch_view(ix);
	struct mailbox box;
	enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, id, &box, NULL);

	*count_r = result == STORE_OK ? box.exists : 0;
	if (*count_r > 0 && box.uidnext > next) {
		struct view_messages it;
		struct message msg;
		uint32_t newer = 0;

		store_view_messages(v, id, next, &it);
		while (newer < NEWER_MAX && view_messages_next(&it, &msg))
			newer++;
		*count_r = newer < NEWER_MAX ? *count_r - newer : 0;
		result = it.result;
		view_messages_end(&it);
	}
	store_view_close(&v);
	return result != STORE_FAILED;
}

/* Walks the messages of a mailbox beside its filters. */
struct survivors {
	struct store_view *view;
	mailbox_id_t mailbox;
	struct view_messages it;
	uint32_t asked; /* the last UID; 0: IT is not open */
	uint32_t next;  /* the first message from there on; 0: there is none */
	bool has_failed;
};

static void next_survivor(struct survivors *s)
{
	struct message msg;

	s->next = view_messages_next(&s->it, &msg) ? msg.uid : 0;
	s->has_failed = s->has_failed || s->it.result != STORE_OK;
}

/* fulltext_keep_fn. */
static bool is_survivor(void *arg, uint32_t uid)
{
	struct survivors *s = arg;

	if (s->asked == 0 || uid < s->asked) {
		if (s->asked != 0)
			view_messages_end(&s->it);
		store_view_messages(s->view, s->mailbox, uid, &s->it);
		next_survivor(s);
	}
	s->asked = uid;
	while (s->next != 0 && s->next < uid)
		next_survivor(s);
	return s->next == uid;
}

static bool prune_blocks(struct indexer *ix, mailbox_id_t id, uint32_t *position, bool merges)
{
	struct survivors s = { .view = open_batch_view(ix), .mailbox = id };
	const bool ok = s.view != NULL && begin_step(ix, s.view) &&
	                fulltext_prune(ix->text, id, position, merges, is_survivor, &s);

	if (s.asked != 0)
		view_messages_end(&s.it);
	store_view_close(&s.view);
	return ok && !s.has_failed;
}

static bool prune_mailbox(struct indexer *ix, mailbox_id_t id, bool merges)
{
	for (uint32_t position = 1; position != 0;) {
		if (!end_step(ix, prune_blocks(ix, id, &position, merges)))
			return false;
	}
	return true;
}

/* Index the new messages of mailbox ID. Requested erasures are done in between. */
static bool update_mailbox(struct indexer *ix, mailbox_id_t id, struct mailbox_step *s)
{
	do {
		if (!tidy_erase(ix))
			return false;
		if (!fulltext_mailbox(ix->text, id, &s->indexed))
			return batch_abandon(ix);
		do {
			if (!end_step(ix, take_messages(ix, id, s)))
				return false;
		} while (!s->is_over && !tidy_must_erase(ix));
	} while (!s->is_over);
	return true;
}

bool batch_take_mailbox(struct indexer *ix, mailbox_id_t id)
{
	struct mailbox_step s;

	if (!update_mailbox(ix, id, &s))
		return false;
	return s.indexed.count <= (s.exists == 0 ? 0 : 2 * (uint64_t)s.exists + GONE_MIN) ||
	       prune_mailbox(ix, id, false);
}

bool batch_compact_mailbox(struct indexer *ix, mailbox_id_t id)
{
	struct mailbox_step s;

	if (!update_mailbox(ix, id, &s) || !prune_mailbox(ix, id, true))
		return false;
	(void)atomic_fetch_add(&ix->compacted_texts, s.exists);
	return true;
}

bool batch_erase_mailbox(struct indexer *ix, mailbox_id_t id)
{
	struct fulltext_mailbox indexed;
	uint32_t exists = 0;

	if (!end_step(ix,
	              fulltext_mailbox(ix->text, id, &indexed) && count_messages_below(ix, id, indexed.next, &exists)))
		return false;
	return indexed.count <= exists || prune_mailbox(ix, id, false);
}

bool batch_replace(struct indexer *ix, uint64_t generation, mailbox_id_t id, const struct filter_entry *entries,
                   size_t count, struct bytes bits)
{
	struct store_view *v = open_batch_view(ix);
	const bool ok = v != NULL && ix->batch->generation == generation && check_room(ix) && begin_step(ix, v);

	store_view_close(&v);
	return end_step(ix, ok && fulltext_replace(ix->text, id, entries, count, bits)) && batch_flush(ix);
}

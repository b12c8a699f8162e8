/* indexer_batch.c - brings mailboxes up to date in the index, many of them in one transaction.
 *
 * A mailbox's new messages are listed in a view, and read after it is closed, because an open view keeps the store's
 * index from reusing pages. A batch is dropped if the history has changed since it began (indexer_replaced()). */
#include <stdlib.h>

#include "alloc.h"
#include "dav_records.h"
#include "file.h"
#include "indexer_private.h"
#include "log.h"

/* A batch is committed when it has read BATCH_MAIL_BYTES, changed so much of the index, or made so many steps. */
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
};

void batch_open(struct indexer *ix)
{
	ix->batch = must_calloc(1, sizeof(*ix->batch));
	ix->reader = text_reader_new();
	ix->list = message_list_new();
}

void batch_free(struct indexer *ix)
{
	text_reader_free(ix->reader);
	message_list_free(ix->list);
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

/* What a step has learned of a mailbox. */
struct mailbox_step {
	struct fulltext_mailbox indexed;
	uint32_t exists; /* 0 if the mailbox is gone, or is one that nobody can search */
	bool is_over;    /* all of its messages are indexed */
};

/* List the messages of mailbox ID from UID FROM on, as many as the batch takes. Returns their indexes, or NULL. */
static const struct entry_set *index_messages(struct indexer *ix, mailbox_id_t id, uint32_t from,
                                              struct mailbox_step *s)
{
	static const struct entry_set none;
	struct store_view *v = open_batch_view(ix);
	struct list_request request = { id, from, &ix->batch->mail_bytes, .is_over = true };
	struct mailbox box;
	const enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, id, &box, NULL);
	bool ok = result != STORE_FAILED;

	s->exists = result == STORE_OK && !dav_holds_resources(box.acl) ? box.exists : 0;
	if (s->exists > 0 && box.uidnext > from)
		ok = message_list_fill(ix, v, &request);
	if (ok && request.count > 0)
		ok = check_room(ix) && begin_step(ix, v);
	store_view_close(&v);
	s->is_over = request.is_over;
	if (!ok)
		return NULL;
	return request.count == 0 ? &none : message_list_index(ix, &s->is_over);
}

static bool take_messages(struct indexer *ix, mailbox_id_t id, struct mailbox_step *s)
{
	const struct entry_set *set = index_messages(ix, id, s->indexed.next, s);

	if (set == NULL || set->count == 0)
		return set != NULL;
	s->indexed.next = set->entries[set->count - 1].uid + 1;
	s->indexed.count += set->count;
	return fulltext_add(ix->text, id, set);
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

bool batch_prune_mailbox(struct indexer *ix, mailbox_id_t id, bool merges)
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

bool batch_add_new_mail(struct indexer *ix, mailbox_id_t id, bool *needs_pruning_r)
{
	struct mailbox_step s;

	if (!update_mailbox(ix, id, &s))
		return false;
	*needs_pruning_r = s.indexed.count > (s.exists == 0 ? 0 : 2 * (uint64_t)s.exists + GONE_MIN);
	return true;
}

bool batch_take_mailbox(struct indexer *ix, mailbox_id_t id)
{
	bool needs_pruning;

	if (!batch_add_new_mail(ix, id, &needs_pruning))
		return false;
	return !needs_pruning || batch_prune_mailbox(ix, id, false);
}

bool batch_compact_mailbox(struct indexer *ix, mailbox_id_t id)
{
	struct mailbox_step s;

	if (!update_mailbox(ix, id, &s) || !batch_prune_mailbox(ix, id, true))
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
	return indexed.count <= exists || batch_prune_mailbox(ix, id, false);
}

/* Begin a step that needs nothing from the store. */
static bool begin_plain_step(struct indexer *ix)
{
	struct store_view *v = open_batch_view(ix);
	const bool ok = v != NULL && check_room(ix) && begin_step(ix, v);

	store_view_close(&v);
	return ok;
}

bool batch_replace(struct indexer *ix, uint64_t generation, mailbox_id_t id, const struct entry_set *newer)
{
	if (!begin_plain_step(ix) || ix->batch->generation != generation)
		return batch_abandon(ix);
	return end_step(ix, fulltext_replace(ix->text, id, newer)) && batch_flush(ix);
}

static bool set_old_position(struct indexer *ix, mailbox_id_t id, uint32_t uid)
{
	return fulltext_set_fact(ix->text, FULLTEXT_OLD_MAILBOX, id) &&
	       fulltext_set_fact(ix->text, FULLTEXT_OLD_UID, uid);
}

/* Index the next old messages again, and move the position behind them. */
static bool renew_messages(struct indexer *ix)
{
	const mailbox_id_t position = fulltext_fact(ix->text, FULLTEXT_OLD_MAILBOX);
	const struct entry_set *set;
	struct mailbox_step s;
	mailbox_id_t id;
	uint32_t from;

	if (!begin_plain_step(ix) || !fulltext_next_mailbox(ix->text, position - 1, &id))
		return false;
	if (id == 0)
		return set_old_position(ix, 0, 0);
	from = id == position ? (uint32_t)fulltext_fact(ix->text, FULLTEXT_OLD_UID) : 0;
	set = index_messages(ix, id, from + 1, &s);
	if (set == NULL || !fulltext_replace(ix->text, id, set))
		return false;
	if (s.is_over)
		return set_old_position(ix, id + 1, 0);
	return set_old_position(ix, id, set->entries[set->count - 1].uid);
}

bool batch_has_old_mail(const struct indexer *ix)
{
	return ix->text != NULL && fulltext_fact(ix->text, FULLTEXT_OLD_MAILBOX) != 0;
}

bool batch_renew_old_mail(struct indexer *ix)
{
	if (!batch_has_old_mail(ix))
		return true;
	do {
		if (!end_step(ix, renew_messages(ix)))
			return false;
	} while (ix->batch->is_open && batch_has_old_mail(ix) && !tidy_must_erase(ix));
	if (!batch_flush(ix))
		return false;
	if (!batch_has_old_mail(ix))
		log_event(LOG_INFO, "search.index.converted", LOG_STR("dir", ix->dir));
	return true;
}

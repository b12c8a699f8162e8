/* indexer.c - the indexer's thread and its rounds.
 *
 * A round takes the mailboxes that commits have named since the last one, or, after a crash or a failure, and for a
 * new file, all that there are, and brings each up to its newest message. Nothing is read from the journal in its
 * order, and no type of entry is known here: whatever put a message into a mailbox, its UID was not there before, and
 * names the same bytes for ever (promise 4). */
#include "indexer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "indexer_private.h"
#include "json.h"
#include "log.h"
#include "metric.h"
#include "store_fill.h"
#include "thread.h"

/* Commits that come together are taken together. */
#define GATHER_MS 200
/* An operator's request is a file. A request for the status also makes the indexer look for it. */
#define POLL_MS 10000
/* Fewer changes wait for some polls, a search or the status, because a transaction costs more than their filters. */
#define MIN_CHANGES_PER_ROUND 1000
#define POLLS_PER_ROUND 6
/* Each mailbox gets a block in a round, and small blocks are merged more often. So a round of many waits for more. */
#define CHANGES_PER_MAILBOX 100
#define MAX_CHANGES_PER_ROUND 10000
/* Mailboxes that are remembered; beyond it all are looked at. */
#define DIRTY_MAX 100000
/* Names read through one view. */
#define NAMES_PIECE 200

void indexer_wake(struct indexer *ix)
{
	ix->is_woken = true;
	(void)pthread_cond_signal(&ix->wake);
}

void indexer_forget_text(struct indexer *ix)
{
	text_reader_forget(ix->reader);
	message_list_forget(ix->list);
}

/* Sleep for at most MS, or until there is something new; while it GATHERS, commits do not count. False: it timed out.
 */
static bool sleep_until_changed(struct indexer *ix, uint64_t ms, bool gathers)
{
	const struct timespec until = clock_deadline(ms);
	bool is_woken;

	(void)pthread_mutex_lock(&ix->lock);
	ix->is_gathering = gathers;
	ix->is_resting = !gathers;
	if (!ix->is_stopping && (gathers || !ix->is_woken))
		(void)pthread_cond_timedwait(&ix->wake, &ix->lock, &until);
	is_woken = ix->is_woken;
	ix->is_woken = ix->is_gathering = ix->is_resting = false;
	(void)pthread_mutex_unlock(&ix->lock);
	return is_woken;
}

/* All mailboxes, some names at a time. */
static bool take_all(struct indexer *ix)
{
	mailbox_id_t ids[NAMES_PIECE];
	struct buffer from = { 0 };
	bool is_over = false, ok = true;

	while (ok && !is_over) {
		struct store_view *v = store_view_open(ix->store, NULL);
		struct view_names it;
		struct bytes name;
		size_t n = 0;

		if (v == NULL) {
			ok = false;
			break;
		}
		store_view_names_from(v, BYTES_NONE, buffer_bytes(&from), &it);
		while (n < NAMES_PIECE && view_names_next(&it, &name, &ids[n]))
			n++;
		is_over = n < NAMES_PIECE;
		if (n > 0) {
			buffer_clear(&from);
			buffer_add(&from, name);
			buffer_add_u8(&from, '\0'); /* the least that is behind it */
		}
		ok = it.result == STORE_OK;
		view_names_end(&it);
		store_view_close(&v);
		for (size_t i = 0; ok && i < n; i++)
			ok = batch_take_mailbox(ix, ids[i]);
	}
	buffer_fini(&from);
	/* The index may also have mailboxes that are gone. */
	return ok ? tidy_mailboxes(ix, batch_take_mailbox) : batch_abandon(ix);
}

/* No mailbox is pruned before all have their new mail, because moved messages take their index from their source. */
static bool take_dirty(struct indexer *ix, struct map *dirty)
{
	mailbox_id_t *to_prune = must_calloc(dirty->n, sizeof(*to_prune));
	struct map_iter it = { 0 };
	struct bytes key;
	size_t count = 0;
	void *value;
	bool ok = true;

	while (ok && map_next(dirty, &it, &key, &value)) {
		bool needs_pruning = false;

		memcpy(&to_prune[count], key.p, sizeof(*to_prune));
		ok = batch_add_new_mail(ix, to_prune[count], &needs_pruning);
		count += needs_pruning;
	}
	for (size_t i = 0; ok && i < count; i++)
		ok = batch_prune_mailbox(ix, to_prune[i], false);
	free(to_prune);
	return ok && batch_flush(ix);
}

/* All mail is indexed. A new file is marked as complete, and replaces the old one. */
static void caught_up(struct indexer *ix)
{
	struct fault why;
	enum fulltext_result result;

	atomic_store(&ix->state, INDEXER_CURRENT);
	if (fulltext_fact(ix->text, FULLTEXT_CURRENT) != 0)
		return;
	(void)(fulltext_begin(ix->text) && fulltext_set_fact(ix->text, FULLTEXT_CURRENT, 1));
	result = fulltext_end(ix->text, true, &why);
	if (result != FULLTEXT_OK) {
		files_failed(ix, result, &why);
		return;
	}
	files_serve(ix);
	log_event(LOG_INFO, "search.index.current", LOG_U64("texts", fulltext_texts(ix->text)),
	          LOG_U64("octets", files_bytes(ix)), LOG_NS("dur", clock_mono_ns() - ix->began_ns));
}

/* Start a new file if that is wanted. False: there is no file. */
static bool prepare_file(struct indexer *ix)
{
	enum rebuild rebuild;

	(void)pthread_mutex_lock(&ix->lock);
	rebuild = ix->wants_rebuild;
	(void)pthread_mutex_unlock(&ix->lock);
	if (rebuild == REBUILD_NOT && files_take_request(ix))
		rebuild = REBUILD_ASKED;
	if (rebuild != REBUILD_NOT)
		files_rebuild(ix, rebuild == REBUILD_ASKED);
	else if (ix->text == NULL) /* the history of an existing file is no longer known */
		files_rebuild(ix, true);
	return ix->text != NULL;
}

static bool take_changes(struct indexer *ix)
{
	struct map dirty;
	bool wants_scan, ok;

	(void)pthread_mutex_lock(&ix->lock);
	wants_scan = ix->wants_scan;
	ix->wants_scan = false;
	dirty = ix->dirty;
	ix->dirty = (struct map){ 0 };
	ix->changes = 0;
	(void)pthread_mutex_unlock(&ix->lock);
	if (wants_scan || dirty.n > 0)
		atomic_store(&ix->state, INDEXER_BEHIND);
	ok = (!wants_scan || take_all(ix)) && take_dirty(ix, &dirty);
	if (ok && wants_scan)
		log_event(LOG_INFO, "search.index.scanned", LOG_STR("dir", ix->dir));
	map_fini(&dirty);
	return ok;
}

static void round_failed(struct indexer *ix)
{
	indexer_forget_text(ix); /* it may be of a dropped batch */
	if (ix->not_before_ms <= clock_mono_ms())
		files_rest(ix);
	(void)pthread_mutex_lock(&ix->lock);
	ix->wants_scan = true;
	(void)pthread_mutex_unlock(&ix->lock);
}

/* The erasure comes first, because it may succeed while indexing fails. Only its own failure costs the index. */
static bool begin_round(struct indexer *ix)
{
	if (files_are_stalled(ix))
		atomic_store(&ix->state, INDEXER_BEHIND);
	if (prepare_file(ix) && tidy_erase(ix))
		return true;
	if (files_are_stalled(ix))
		tidy_erase_by_force(ix);
	return false;
}

static void run_round(struct indexer *ix)
{
	uint64_t compactions;
	lsn_t through;

	(void)pthread_mutex_lock(&ix->lock);
	compactions = ix->compactions;
	(void)pthread_mutex_unlock(&ix->lock);
	through = store_applied_lsn(ix->store);
	if (!begin_round(ix) || !take_changes(ix) || !backfill_step(ix) || !batch_renew_old_mail(ix) ||
	    (compactions > ix->compacted && !tidy_compact(ix))) {
		round_failed(ix);
		return;
	}
	backoff_reset(&ix->backoff);
	caught_up(ix);
	atomic_store(&ix->through, through);
	(void)pthread_mutex_lock(&ix->lock);
	ix->compacted = compactions;
	(void)pthread_mutex_unlock(&ix->lock);
}

/* Whether there is work other than new mail. */
static bool has_upkeep(struct indexer *ix)
{
	bool has;

	(void)pthread_mutex_lock(&ix->lock);
	has = ix->wants_scan || ix->wants_rebuild != REBUILD_NOT || ix->text == NULL || ix->erased < ix->erase_to ||
	      ix->compacted < ix->compactions;
	(void)pthread_mutex_unlock(&ix->lock);
	return has || backfill_has_work(ix) || batch_has_old_mail(ix);
}

static bool has_dirty_mailboxes(struct indexer *ix)
{
	bool has;

	(void)pthread_mutex_lock(&ix->lock);
	has = ix->dirty.n > 0;
	(void)pthread_mutex_unlock(&ix->lock);
	return has;
}

/* Whether there is something to do now; else for how long there is not. */
static bool has_work(struct indexer *ix, uint64_t *rest_ms_r)
{
	uint64_t now = clock_mono_ms();
	bool has = has_dirty_mailboxes(ix) || has_upkeep(ix);

	*rest_ms_r = POLL_MS;
	if (has && now < ix->not_before_ms) {
		has = false;
		*rest_ms_r = ix->not_before_ms - now < POLL_MS ? ix->not_before_ms - now : POLL_MS;
	}
	return has;
}

/* The caller holds the lock. */
static bool has_enough_changes(const struct indexer *ix)
{
	const uint64_t wanted = MAX(CHANGES_PER_MAILBOX * ix->dirty.n, MIN_CHANGES_PER_ROUND);

	return ix->dirty.n > 0 && ix->changes >= MIN(wanted, MAX_CHANGES_PER_ROUND);
}

/* Without the second sleep, a steady trickle of mail would get a transaction for every few messages. */
static void pause_after_round(struct indexer *ix)
{
	bool has_few_changes;

	if (sleep_until_changed(ix, GATHER_MS, true) || has_upkeep(ix))
		return;
	(void)pthread_mutex_lock(&ix->lock);
	has_few_changes = ix->dirty.n > 0 && !has_enough_changes(ix);
	(void)pthread_mutex_unlock(&ix->lock);
	if (has_few_changes)
		(void)sleep_until_changed(ix, POLL_MS, false);
}

static void *indexer_main(void *arg)
{
	struct indexer *ix = arg;
	char *request = must_printf("%s/anew", ix->dir);
	uint64_t ms;

	thread_set_priority(THREAD_IDLE);
	while (!atomic_load(&ix->is_ending)) {
		/* A message that has not arrived yet would stay without a filter. */
		const bool works = (has_work(ix, &ms) || access(request, F_OK) == 0) && !store_is_filling(ix->store);
		unsigned polls = 1;

		if (works) {
			run_round(ix);
			pause_after_round(ix);
			continue;
		}
		if (store_is_filling(ix->store)) {
			atomic_store(&ix->state, INDEXER_BEHIND);
		} else if (atomic_load(&ix->state) == INDEXER_CURRENT) {
			/* Whatever was applied had nothing for us. */
			atomic_store(&ix->through, store_applied_lsn(ix->store));
			fulltext_release_memory(ix->text);
			indexer_forget_text(ix);
			polls = ms == POLL_MS ? POLLS_PER_ROUND : 1;
		}
		while (!sleep_until_changed(ix, ms, false) && polls > 1 && access(request, F_OK) != 0)
			polls--;
	}
	backfill_end(ix);
	free(request);
	return NULL;
}

/* Whether the journal has the entry on which the file depends. On the writer's thread, or before there is one. */
static bool is_of_this_history(struct indexer *ix)
{
	return ix->lsn == 0 || (ix->epoch != 0 && store_epoch_at(ix->store, ix->lsn) == ix->epoch);
}

static bool has_other_converter(const struct indexer *ix)
{
	return ix->lsn != 0 &&
	       fulltext_fact(ix->text, FULLTEXT_CONVERTER) != attachment_texts_signature(ix->attachments);
}

static void free_indexer(struct indexer *ix)
{
	batch_free(ix);
	map_fini(&ix->dirty);
	(void)pthread_cond_destroy(&ix->wake);
	(void)pthread_mutex_destroy(&ix->lock);
	(void)pthread_mutex_destroy(&ix->history);
	free(ix->dir);
	free(ix);
}

/* A backlog has the version of the closed file, and then the ids of the mailboxes. */
static void write_backlog(const struct indexer *ix, struct buffer *to)
{
	if (ix->wants_scan || ix->wants_rebuild != REBUILD_NOT || atomic_load(&ix->state) != INDEXER_CURRENT)
		return;
	buffer_add_u64le(to, files_version(ix));
	MAP_EACH (entry, &ix->dirty)
		buffer_add(to, entry.key);
}

/* VERSION is that of the file before it was opened. */
static void adopt_backlog(struct indexer *ix, struct bytes backlog, uint64_t version)
{
	struct cursor c = cursor_of(backlog);
	uint64_t left_version;
	struct bytes id;

	if (!cursor_u64le(&c, &left_version) || left_version != version || ix->text == NULL ||
	    fulltext_fact(ix->text, FULLTEXT_CURRENT) == 0)
		return;
	while (cursor_bytes(&c, sizeof(mailbox_id_t), &id))
		(void)map_put(&ix->dirty, id, ix);
	ix->wants_scan = false;
	atomic_store(&ix->state, INDEXER_CURRENT);
}

struct indexer *indexer_start(struct store *store, const char *partition_dir, const struct mime_limits *limits,
                              struct attachment_texts *attachments, struct bytes backlog, struct fault *why)
{
	struct indexer *ix = must_calloc(1, sizeof(*ix));
	uint64_t version;

	ix->store = store;
	ix->limits = limits;
	ix->attachments = attachments;
	ix->dir = must_printf("%s/search", partition_dir);
	ix->told = INDEXER_CURRENT;
	(void)pthread_mutex_init(&ix->history, NULL);
	(void)pthread_mutex_init(&ix->lock, NULL);
	thread_cond_init(&ix->wake);
	batch_open(ix);
	version = files_version(ix);
	files_open(ix);
	if (ix->text != NULL && has_other_converter(ix)) {
		files_rebuild(ix, false);
		attachment_texts_erase(attachments, 1);
	} else if (ix->text != NULL && !is_of_this_history(ix)) {
		files_rebuild(ix, false);
	} else {
		adopt_backlog(ix, backlog, version);
	}
	if (thread_start(&ix->thread, "indexer", indexer_main, ix, why))
		return ix;
	files_close(ix);
	free_indexer(ix);
	return NULL;
}

void indexer_stop(struct indexer **ixp, struct buffer *backlog_r)
{
	struct indexer *ix = *ixp;

	*ixp = NULL;
	(void)pthread_mutex_lock(&ix->lock);
	ix->is_stopping = true;
	atomic_store(&ix->is_ending, true);
	indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
	(void)pthread_join(ix->thread, NULL);
	files_close(ix);
	write_backlog(ix, backlog_r);
	free_indexer(ix);
}

void indexer_changed(struct indexer *ix, const struct store_changes *changes)
{
	(void)pthread_mutex_lock(&ix->lock);
	for (size_t i = 0; i < changes->n; i++) {
		if ((changes->of[i].what & (STORE_CHANGE_MESSAGES | STORE_CHANGE_CREATED | STORE_CHANGE_DELETED)) == 0)
			continue;
		ix->changes++;
		if (!ix->wants_scan)
			(void)map_put_u64(&ix->dirty, changes->of[i].mailbox, ix);
	}
	if (ix->dirty.n > DIRTY_MAX) {
		map_fini(&ix->dirty);
		ix->wants_scan = true;
	}
	if (has_enough_changes(ix) && !ix->is_gathering)
		indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
}

void indexer_replaced(struct indexer *ix)
{
	bool is_same;

	(void)pthread_mutex_lock(&ix->history);
	ix->generation++;
	is_same = is_of_this_history(ix);
	(void)pthread_mutex_lock(&ix->lock);
	ix->wants_scan = true;
	ix->erase_to = ix->erasing = ix->erased = 0;
	if (!is_same) {
		ix->wants_rebuild = REBUILD_DAMAGED;
		ix->serving = 0;
	}
	indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
	(void)pthread_mutex_unlock(&ix->history);
}

static const char *state_name(struct indexer *ix)
{
	const bool has_changes = has_dirty_mailboxes(ix);

	switch ((enum indexer_state)atomic_load(&ix->state)) {
	case INDEXER_BEHIND:
		return "behind";
	case INDEXER_CURRENT:
		return has_changes ? "behind" : "current";
	case INDEXER_FULL:
		return "full";
	case INDEXER_FAILED:
		return "failed";
	}
	return "";
}

/* The number of entries whose messages may not be indexed yet. */
static uint64_t lag(struct indexer *ix)
{
	uint64_t applied = store_applied_lsn(ix->store), through = atomic_load(&ix->through);

	(void)pthread_mutex_lock(&ix->lock);
	if (ix->is_resting) {
		if (!ix->wants_scan && ix->dirty.n == 0 && atomic_load(&ix->state) == INDEXER_CURRENT)
			atomic_store(&ix->through, through = applied);
		indexer_wake(ix);
	}
	(void)pthread_mutex_unlock(&ix->lock);
	return applied > through ? applied - through : 0;
}

void indexer_status_json(struct indexer *ix, struct buffer *to)
{
	json_key_string(to, "search_index", bytes_of(state_name(ix)));
	json_key_u64(to, "search_lag", lag(ix));
	json_key_u64(to, "search_texts", atomic_load(&ix->texts));
	json_key_u64(to, "search_octets", atomic_load(&ix->bytes));
}

void indexer_metrics(struct indexer *ix, struct buffer *to)
{
	metric_add(to, "roost_search_lag", lag(ix));
	metric_add(to, "roost_search_texts", atomic_load(&ix->texts));
	metric_add(to, "roost_search_octets", atomic_load(&ix->bytes));
	metric_add(to, "roost_search_asked_total", atomic_load(&ix->asked));
	metric_add(to, "roost_search_answered_total", atomic_load(&ix->answered));
	metric_add(to, "roost_search_failures_total", atomic_load(&ix->failures));
	metric_add(to, "roost_search_anew_total", atomic_load(&ix->rebuilds));
}

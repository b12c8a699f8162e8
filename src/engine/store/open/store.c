/* store.c - opening and closing a partition, and its figures. */
#include <stdlib.h>
#include <sys/file.h>

#include "alloc.h"
#include "compaction.h"
#include "file.h"
#include "index.h"
#include "log.h"
#include "restore_marker.h"
#include "store_checkpoint.h"
#include "store_copy.h"
#include "store_incoming.h"
#include "store_index.h"
#include "store_private.h"
#include "store_restored.h"
#include "store_salvage.h"
#include "store_term.h"

static bool lock_dir(struct store *s, struct fault *why)
{
	char *path = must_printf("%s/lock", s->dir);

	s->lock_fd = file_open(path, O_RDWR | O_CREAT, 0600, why);
	if (s->lock_fd >= 0 && flock(s->lock_fd, LOCK_EX | LOCK_NB) != 0) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: in use by another process", s->dir);
		file_close(&s->lock_fd);
	}
	free(path);
	return s->lock_fd >= 0;
}

static void close_parts(struct store *s)
{
	store_checkpoint_drop(s);
	store_compaction_drop(s);
	kv_close(&s->kv);
	if (s->journal.dir != NULL)
		journal_close(&s->journal);
	s->journal = (struct journal){ 0 };
	store_forget_terms(s);
}

static void free_store(struct store *s)
{
	close_parts(s);
	file_close(&s->lock_fd);
	(void)pthread_mutex_destroy(&s->readers.lock);
	free(s->digest.mailbox);
	free(s->salvage_dir);
	free(s->dir);
	free(s);
}

/* Everything but the lock. */
static bool open_parts(struct store *s, struct fault *why)
{
	const struct store_options o = {
		.dir = s->dir, .map_size = s->map_size, .segment_size = s->segment_size, .keywords_max = s->keywords_max
	};
	char *journal = must_printf("%s/journal", s->dir);
	bool ok = store_take_incoming(s->dir, why) && store_read_first_complete_lsn(s, why) &&
	          journal_open(&s->journal, journal, s->segment_size == 0 ? SEGMENT_DEFAULT : s->segment_size, false,
	                       why) &&
	          store_recover_index(s, &o, why) && store_find_term(s, why) && store_salvage_resume(s, why) &&
	          store_read_restored(s, why);

	free(journal);
	if (!ok)
		return false;
	store_note_checkpoints(s);
	store_compaction_tidy(s);
	log_event(LOG_INFO, "store.partition.opened", LOG_STR("dir", s->dir), LOG_U64("last", s->journal.last),
	          LOG_U64("applied", store_applied_lsn(s)));
	return true;
}

static struct store *open_store(const struct store_options *o, bool is_restoring, struct fault *why)
{
	struct store *s = must_calloc(1, sizeof(*s));

	s->dir = must_strdup(o->dir);
	s->salvage_dir = must_printf("%s/salvage", o->dir);
	atomic_store(&s->garbage.replicated, UINT64_MAX);
	s->lock_fd = -1;
	s->expunge_delay = o->expunge_delay;
	s->keywords_max = o->keywords_max == 0 ? KEYWORDS_MAX : o->keywords_max;
	s->map_size = o->map_size;
	s->segment_size = o->segment_size;
	(void)pthread_mutex_init(&s->readers.lock, NULL);
	if (!file_make_dirs(o->dir, 0700, why) ||
	    (!is_restoring && (!lock_dir(s, why) || !restore_marker_check(s->dir, why))) ||
	    (o->rebuilds && !store_distrust_index(s->dir, why)) || !open_parts(s, why)) {
		free_store(s);
		return NULL;
	}
	return s;
}

struct store *store_open(const struct store_options *o, struct fault *why)
{
	return open_store(o, false, why);
}

struct store *store_open_marked(const struct store_options *o, struct fault *why)
{
	return open_store(o, true, why);
}

void store_close(struct store **sp)
{
	struct store *s = *sp;
	struct fault why;

	if (s == NULL)
		return;
	*sp = NULL;
	/* A later sync would say nothing of what this one did not write: the index is rebuilt. */
	if (s->kv != NULL && kv_sync(s->kv, &why))
		(void)store_mark_index(s->dir, true, &why);
	else if (s->kv != NULL)
		(void)store_distrust_index(s->dir, &why);
	free_store(s);
}

bool store_reopen_begin(struct store *s)
{
	bool may;

	if (s->checkpoints.job != NULL || store_is_compacting(s))
		return false;
	(void)pthread_mutex_lock(&s->readers.lock);
	may = s->readers.views == 0;
	s->readers.is_barred = may;
	(void)pthread_mutex_unlock(&s->readers.lock);
	return may;
}

bool store_reopen_run(struct store *s, struct fault *why)
{
	close_parts(s);
	s->is_failed = false;
	if (open_parts(s, why))
		return true;
	close_parts(s);
	s->is_failed = true;
	s->failure = *why;
	return false;
}

void store_reopen_done(struct store *s)
{
	(void)pthread_mutex_lock(&s->readers.lock);
	s->readers.is_barred = false;
	(void)pthread_mutex_unlock(&s->readers.lock);
}

lsn_t store_last_lsn(const struct store *s)
{
	return s->journal.last;
}

lsn_t store_durable_lsn(const struct store *s)
{
	return s->journal.durable;
}

lsn_t store_applied_lsn(const struct store *s)
{
	return atomic_load(&s->applied);
}

bool store_is_failed(const struct store *s)
{
	return s->is_failed;
}

void store_failure(const struct store *s, struct fault *why)
{
	*why = s->failure;
}

const struct store_epoch *store_epochs(const struct store *s, size_t *count_r)
{
	*count_r = s->journal.epoch_count;
	return s->journal.epochs;
}

epoch_t store_epoch_at(const struct store *s, lsn_t lsn)
{
	return journal_epoch_at(&s->journal, lsn);
}

void store_get_stats(struct store *s, struct store_stats *st)
{
	struct fault why;
	struct kv_txn *t = kv_read(s->kv, &why);

	*st = (struct store_stats){ .last = s->journal.last,
		                    .durable = s->journal.durable,
		                    .applied = store_applied_lsn(s),
		                    .epoch = journal_epoch_at(&s->journal, s->journal.last),
		                    .segments = s->journal.count,
		                    .journal_bytes = journal_used(&s->journal),
		                    .first = journal_first_whole(&s->journal),
		                    .checkpoint = atomic_load(&s->checkpoints.newest),
		                    .flushes = s->journal.flushes,
		                    .flushed_bytes = s->journal.flushed_bytes,
		                    .entries = s->journal.entries,
		                    .flush_ns = s->journal.flush_ns,
		                    .digest = s->digest.lsn,
		                    .differences = s->digest.differences,
		                    .differs = s->digest.differs,
		                    .differs_in = s->digest.mailbox,
		                    .mailboxes = t == NULL ? 0 : index_count_mailboxes(t) };
	kv_end(&t);
}

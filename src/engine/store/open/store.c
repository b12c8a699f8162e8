/* store.c - opening and closing a partition, and its figures. */
#include <stdlib.h>
#include <sys/file.h>

#include "alloc.h"
#include "entry.h"
#include "file.h"
#include "index.h"
#include "log.h"
#include "restore_marker.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_incoming.h"
#include "store_index.h"
#include "store_restored.h"
#include "store_salvage.h"
#include "store_term.h"
#include "store_transfer.h"

/* A store that is open for writing. */
struct opened_store {
	struct store store; /* first, so that the two pointers are the same */
	int lock_fd;
	uint64_t segment_size;
};

static bool lock_dir(struct opened_store *o, struct fault *why)
{
	char *path = must_printf("%s/lock", o->store.dir);

	o->lock_fd = file_open(path, O_RDWR | O_CREAT, 0600, why);
	if (o->lock_fd >= 0 && flock(o->lock_fd, LOCK_EX | LOCK_NB) != 0) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: in use by another process", o->store.dir);
		file_close(&o->lock_fd);
	}
	free(path);
	return o->lock_fd >= 0;
}

static void close_parts(struct store *s)
{
	store_transfer_close(s);
	store_close_files(s);
}

static void free_store(struct store *s)
{
	struct opened_store *opened = (struct opened_store *)s;

	store_transfer_fini(s);
	store_turns_fini(s);
	store_fini(s);
	file_close(&opened->lock_fd);
	free(opened);
}

/* Everything but the lock. */
static bool open_parts(struct store *s, struct fault *why)
{
	const struct store_options o = { .dir = s->dir, .map_size = s->map_size };
	const uint64_t segment_size = ((struct opened_store *)s)->segment_size;
	char *journal = must_printf("%s/journal", s->dir);
	bool ok = store_take_incoming(s->dir, why) && store_read_first_complete_lsn(s, why) &&
	          journal_open(&s->journal, journal, segment_size, false, entry_check, why) &&
	          store_open_packs(s, journal, s->map_size, false, why) && store_recover_index(s, &o, why) &&
	          store_find_term(s, why) && store_salvage_resume(s, why) && store_read_restored(s, why);

	free(journal);
	if (!ok)
		return false;
	store_transfer_open(s);
	log_event(LOG_INFO, "store.partition.opened", LOG_STR("dir", s->dir), LOG_U64("last", s->journal.last),
	          LOG_U64("applied", store_applied_lsn(s)));
	return true;
}

static struct store *open_store(const struct store_options *o, bool is_restoring, struct fault *why)
{
	struct opened_store *opened = must_calloc(1, sizeof(*opened));
	struct store *s = &opened->store;

	opened->lock_fd = -1;
	opened->segment_size = o->segment_size == 0 ? SEGMENT_DEFAULT : o->segment_size;
	store_init(s, o->dir);
	s->map_size = o->map_size;
	s->archive = o->archive;
	store_turns_init(s, o);
	store_transfer_init(s);
	if (!file_make_dirs(o->dir, 0700, why) ||
	    (!is_restoring && (!lock_dir(opened, why) || !restore_marker_check(s->dir, why))) ||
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
	return !store_transfer_is_busy(s) && store_bar_readers(s);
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
	store_admit_readers(s);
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
		                    .checkpoint = store_checkpoint_lsn(s),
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

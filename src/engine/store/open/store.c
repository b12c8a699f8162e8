/* store.c - opening and closing a partition, and its figures. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "entry.h"
#include "file.h"
#include "index.h"
#include "kv_verify.h"
#include "log.h"
#include "partition_files.h"
#include "restore_marker.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_fill.h"
#include "store_incoming.h"
#include "store_index.h"
#include "store_restored.h"
#include "store_salvage.h"
#include "store_term.h"
#include "store_transfer.h"

#define OPENING_ROOM (256 << 10)
#define MIN_OPENING_ROOM (16 << 10)

/* A store that is open for writing. */
struct opened_store {
	struct store store; /* first, so that the two pointers are the same */
	int lock_fd;
	uint64_t segment_size;
};

static bool lock_dir(struct opened_store *o, struct fault *why)
{
	o->lock_fd = store_lock_dir(o->store.dir, why);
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
	          store_find_term(s, why) && store_salvage_resume(s, why) && store_read_restored(s, why) &&
	          store_fill_open(s, why);

	free(journal);
	if (!ok)
		return false;
	store_transfer_open(s);
	log_event(LOG_INFO, "store.partition.opened", LOG_STR("dir", s->dir), LOG_U64("last", s->journal.last),
	          LOG_U64("applied", store_applied_lsn(s)));
	return true;
}

static bool lacks_room_to_open(const char *dir, uint64_t bytes)
{
	return file_space(dir).available < bytes;
}

/* Opening writes some small files and pages. On a full disk they get a part of the reserves, which hold no data. If
 * those are used up, the search index goes, which is rebuilt automatically. */
static void make_room_to_open(const char *dir)
{
	static const char *const reserves[] = { "compact.new", COMPACTION_RESERVE, "spare" };
	char *search = must_printf("%s/search", dir);
	struct stat st;

	for (size_t i = 0; i < sizeof(reserves) / sizeof(reserves[0]) && lacks_room_to_open(dir, OPENING_ROOM); i++) {
		char *path = must_printf("%s/journal/%s", dir, reserves[i]);
		int fd = lstat(path, &st) == 0 && S_ISREG(st.st_mode) ? file_open(path, O_WRONLY, 0600, NULL) : -1;

		if (fd >= 0 &&
		    ftruncate(fd, st.st_size > 2 * OPENING_ROOM ? st.st_size - OPENING_ROOM : st.st_size / 2) == 0)
			log_event(LOG_WARNING, "store.room.released", LOG_STR("path", path));
		file_close(&fd);
		free(path);
	}
	if (lacks_room_to_open(dir, MIN_OPENING_ROOM) && lstat(search, &st) == 0 && store_remove_tree(search, 3, NULL))
		log_event(LOG_WARNING, "store.room.released", LOG_STR("path", search));
	free(search);
}

static struct store *open_store(const struct store_options *o, bool is_restoring, struct fault *why)
{
	struct opened_store *opened = must_calloc(1, sizeof(*opened));
	struct store *s = &opened->store;
	bool ok;

	opened->lock_fd = -1;
	opened->segment_size = o->segment_size == 0 ? SEGMENT_DEFAULT : o->segment_size;
	store_init(s, o->dir);
	s->fits_segments = o->segment_size == 0;
	s->map_size = o->map_size;
	s->archive = o->archive;
	store_turns_init(s, o);
	store_transfer_init(s);
	ok = file_make_dirs(o->dir, 0700, why) &&
	     (is_restoring || (lock_dir(opened, why) && restore_marker_check(s->dir, why)));
	if (ok)
		make_room_to_open(s->dir);
	if (!ok || (o->rebuilds && !store_distrust_index(s->dir, why)) || !open_parts(s, why)) {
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

/* The journal leaves in one step, and any opening removes journal.old. */
static bool remove_journal(const char *dir, lsn_t applied, struct fault *why)
{
	char *journal = must_printf("%s/journal", dir), *old = must_printf("%s/journal.old", dir);
	const bool ok = store_incoming_remove(dir, why) && store_distrust_index(dir, why) &&
	                (rename(journal, old) == 0 ||
	                 fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot become %s", journal, old)) &&
	                file_sync_dir(dir, why) && store_unmark_restored(dir, why) &&
	                store_remove_tree(old, JOURNAL_TREE_DEPTH, why) && store_write_lsn(dir, "floor", applied, why);

	free(journal);
	free(old);
	return ok;
}

bool store_reopen_empty(struct store *s, struct fault *why)
{
	const lsn_t applied = store_applied_lsn(s), awaited = store_is_filling(s) ? 0 : store_first_complete_lsn(s);

	close_parts(s);
	if (remove_journal(s->dir, applied > awaited ? applied : awaited, why))
		return store_reopen_run(s, why);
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
	struct kv_txn *t = kv_read(s->kv, NULL);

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
		                    .is_index_unchecked = !kv_has_checksums(s->kv),
		                    .differs = s->digest.differs,
		                    .differs_in = s->digest.mailbox,
		                    .mailboxes = t == NULL ? 0 : index_count_mailboxes(t) };
	kv_end(&t);
}

/* store_index.c - the index at the partition's opening: trusted, or rebuilt from a checkpoint and the journal. */
#include "store_index.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "file.h"
#include "index.h"
#include "index_file.h"
#include "index_grants.h"
#include "kv_boot.h"
#include "kv_verify.h"
#include "log.h"
#include "pack_reclaim.h"
#include "store_core.h"
#include "store_level.h"
#include "store_recent.h"
#include "store_room.h"
#include "store_term.h"

/* An index with another machine's page size is rebuilt like an unclosed one. */
static enum kv_boot_state read_index_mark(const char *dir)
{
	char *path = must_printf("%s/index.boot", dir), *index_dir = must_printf("%s/index", dir);
	enum kv_boot_state state = kv_boot_read(path);

	if (state == KV_BOOT_CLEAN && kv_has_foreign_pages(index_dir))
		state = KV_BOOT_UNCLOSED;
	free(index_dir);
	free(path);
	return state;
}

bool store_mark_index(const char *dir, bool is_clean, struct fault *why)
{
	char *path = must_printf("%s/index.boot", dir);
	bool ok = kv_boot_mark_checksums(path, is_clean, why);

	free(path);
	return ok;
}

bool store_distrust_index(const char *dir, struct fault *why)
{
	/* A mark "clean" that came back with the power would be believed. */
	return file_remove_in(dir, "index.boot", why) && file_sync_dir(dir, why);
}

static void remove_index(const char *dir)
{
	(void)file_remove_in(dir, "index/data.mdb", NULL);
	(void)file_remove_in(dir, "index/lock.mdb", NULL);
}

bool store_open_kv(struct store *s, const struct store_options *o, bool is_reader, struct fault *why)
{
	char *dir = must_printf("%s/index", o->dir);

	s->kv = index_open(dir, store_map_of(o->map_size == 0 ? MAP_DEFAULT : o->map_size), is_reader, why);
	free(dir);
	if (s->kv == NULL && why != NULL && why->code != KV_NO_ADDRESS_SPACE) /* a rebuild cannot cure that */
		return fault_context(why, "the index (\"roost rebuild\" recreates it from the journal)");
	return s->kv != NULL;
}

/* What "meta" says: LSN applied, and the form of the records. */
static bool read_meta(struct store *s, uint64_t *format_r, struct fault *why)
{
	struct kv_txn *t = kv_read(s->kv, why);
	uint64_t applied;
	bool ok;

	if (t == NULL)
		return false;
	ok = (index_meta(t, "applied", &applied) == KV_OK && index_meta(t, "format", format_r) == KV_OK) ||
	     fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	ok = ok && store_level_read(s, t, why);
	kv_end(&t);
	if (ok)
		atomic_store(&s->applied, applied);
	return ok;
}

static bool write_format(struct store *s, struct fault *why)
{
	struct kv_txn *t = kv_write(s->kv, why);

	if (t == NULL)
		return false;
	if (index_put_meta(t, "format", INDEX_FORMAT) == KV_OK)
		return kv_commit(&t, why);
	kv_end(&t);
	return fault_set(why, FAULT_OPERATOR, "%s/index: cannot be written", s->dir);
}

/* An index with nothing in it. Until it is marked again whoever opens it throws it away. */
static bool begin_again(struct store *s, const struct store_options *o, struct fault *why)
{
	kv_close(&s->kv);
	if (!store_distrust_index(o->dir, why))
		return false;
	remove_index(o->dir);
	atomic_store(&s->applied, 0);
	atomic_store(&s->level.reached, 0);
	return store_open_kv(s, o, false, why) && write_format(s, why);
}

/* The same beside readers of what it was, whose mark the caller has removed. */
static bool empty_in_place(struct store *s, struct fault *why)
{
	struct kv_txn *t = kv_write(s->kv, why);

	if (t == NULL)
		return false;
	if (index_clear(t) != KV_OK) {
		kv_end(&t);
		return fault_set(why, FAULT_OPERATOR, "%s/index: cannot be cleared: see the line before", s->dir);
	}
	atomic_store(&s->applied, 0);
	atomic_store(&s->level.reached, 0);
	return kv_commit(&t, why);
}

bool store_load_checkpoint(struct store *s, const struct store_options *o, lsn_t lsn, struct fault *why)
{
	struct kv_txn *t = NULL;
	bool ok = (o != NULL ? begin_again(s, o, why) : empty_in_place(s, why)) && (t = kv_write(s->kv, why)) != NULL &&
	          index_load(s->kv, &t, s->journal.dir, lsn, why);

	if (ok && index_put_meta(t, "applied", lsn) != KV_OK)
		ok = fault_set(why, FAULT_OPERATOR, "%s/index: cannot be written", s->dir);
	ok = ok && store_level_read(s, t, why) && kv_commit(&t, why);
	kv_end(&t);
	if (ok)
		atomic_store(&s->applied, lsn);
	return ok;
}

/* From the newest checkpoint up to LIMIT that is whole and that the journal goes on from; without any from the
 * journal's beginning. O is NULL: in place. */
static bool make_index(struct store *s, const struct store_options *o, lsn_t limit, struct fault *why)
{
	lsn_t first = journal_first_whole(&s->journal);
	lsn_t *lsns;
	size_t count;
	bool is_made = false;

	if (!checkpoint_list(s->journal.dir, &lsns, &count, why))
		return false;
	if (s->journal.last > 0)
		log_event(LOG_WARNING, "store.index.rebuilding", LOG_STR("dir", s->dir),
		          LOG_U64("entries", s->journal.last));
	for (size_t i = 0; !is_made && i < count && first <= lsns[i] + 1; i++) {
		if (lsns[i] > limit)
			continue;
		is_made = store_load_checkpoint(s, o, lsns[i], why);
		if (is_made) {
			log_event(LOG_INFO, "store.checkpoint.loaded", LOG_STR("dir", s->dir), LOG_U64("lsn", lsns[i]));
		} else if (index_can_load(s->journal.dir, lsns[i])) {
			free(lsns);
			return fault_context(
				why,
				"%s: the checkpoint is intact, but the index cannot be rebuilt (is the disk full?)",
				s->dir);
		} else {
			log_event(LOG_WARNING, "store.checkpoint.damaged", LOG_FAULT(why));
		}
	}
	free(lsns);
	if (is_made)
		return true;
	if (first > 1)
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: the index must be rebuilt, but no intact checkpoint is left and the journal is complete only from "
			"entry %llu: restore this member from another member (roost resync)",
			s->dir, (unsigned long long)first);
	return o != NULL ? begin_again(s, o, why) : empty_in_place(s, why);
}

/* What of the journal is known committed: the newest "committed" that any entry of the last segment carries. */
static lsn_t known_committed(struct store *s)
{
	lsn_t known = 0;
	const struct segment *last = s->journal.count > 0 ? s->journal.segments[s->journal.count - 1] : NULL;

	for (lsn_t lsn = s->journal.last; last != NULL && !last->is_sparse && lsn >= last->first && lsn > 0; lsn--) {
		struct bytes head, body;
		struct entry_header h;
		struct fault why;

		if (journal_find(&s->journal, lsn, &head, &body, &why) && entry_header_read(head, &h)) {
			known = h.committed;
			break;
		}
	}
	return known;
}

/* The last entry that an unclosed index had applied, or 0. Without it, a damaged last entry would
 * pass for one that was never acknowledged. */
static lsn_t applied_before_crash(struct store *s, const struct store_options *o)
{
	uint64_t format;
	struct fault ignored;

	return store_open_kv(s, o, false, &ignored) && read_meta(s, &format, &ignored) ? store_applied_lsn(s) : 0;
}

/* Only an index that was closed in order is used. The checksums of its records cannot reveal an outdated page. */
static bool open_index(struct store *s, const struct store_options *o, enum kv_boot_state state, struct fault *why)
{
	uint64_t format = 0;

	if (state == KV_BOOT_CLEAN &&
	    (!store_mark_index(o->dir, false, why) || !store_open_kv(s, o, false, why) || !read_meta(s, &format, why)))
		return false;
	return format == INDEX_FORMAT || (make_index(s, o, UINT64_MAX, why) && store_mark_index(o->dir, false, why));
}

/* Without them LIST is slower and users' limits are not checked, but the partition can be used. */
static void complete_grants(struct store *s)
{
	struct fault why;

	if (!index_grants_complete(s->kv, &why))
		log_event(LOG_WARNING, "store.grants.incomplete", LOG_STR("dir", s->dir), LOG_FAULT(&why));
}

/* UIDs and LSNs after LSN may be given to other messages. */
static bool forget_packed_after(struct store *s, lsn_t lsn, struct fault *why)
{
	buffer_fini(&s->tidy.stripping.bodies);
	s->tidy.stripping = (struct store_stripping){ 0 };
	return (packs_number(s->packs, PACKS_SUMMARIZED) <= lsn || packs_drop_summaries(s->packs, why)) &&
	       store_unpack_after(s, lsn, why);
}

bool store_recover_index(struct store *s, const struct store_options *o, struct fault *why)
{
	const enum kv_boot_state state = read_index_mark(o->dir);
	const lsn_t applied = state == KV_BOOT_UNCLOSED ? applied_before_crash(s, o) : 0;
	lsn_t known;

	if (!journal_reaches(&s->journal, applied, why) || !open_index(s, o, state, why))
		return false;
	if (!journal_settle(&s->journal, store_applied_lsn(s), why) || !forget_packed_after(s, s->journal.last, why))
		return false;
	complete_grants(s);
	known = known_committed(s);
	if (known < applied)
		known = applied;
	while (store_applied_lsn(s) < known) {
		if (store_apply_to(s, known, 4000, NULL, why) != STORE_OK)
			return false;
	}
	return true;
}

/* Whether what make_index() needs for LSN is there. */
bool store_can_rewind(struct store *s, lsn_t lsn, struct fault *why)
{
	lsn_t first = journal_first_whole(&s->journal);
	lsn_t *lsns;
	size_t count;
	bool can = first <= 1;

	if (lsn >= store_applied_lsn(s))
		return true;
	if (!checkpoint_list(s->journal.dir, &lsns, &count, why))
		return false;
	for (size_t i = 0; !can && i < count && first <= lsns[i] + 1; i++) {
		struct checkpoint_reader r = { 0 };

		can = lsns[i] <= lsn && checkpoint_file_read(s->journal.dir, lsns[i], &r, why);
		checkpoint_reader_fini(&r);
	}
	free(lsns);
	return can ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "%s: the index cannot be brought back to entry %llu: there is no whole checkpoint of before, and the "
		       "journal is whole only from entry %llu on",
		       s->dir, (unsigned long long)lsn, (unsigned long long)first);
}

/* Checkpoints of entries after LSN speak of what will be no more. */
static bool remove_checkpoints(struct store *s, lsn_t lsn, struct fault *why)
{
	lsn_t *lsns;
	size_t count;
	bool ok = checkpoint_list(s->journal.dir, &lsns, &count, why);

	for (size_t i = 0; ok && i < count && lsns[i] > lsn; i++) {
		char *path = checkpoint_path(s->journal.dir, lsns[i]);

		ok = unlink(path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", path);
		free(path);
	}
	free(lsns);
	return ok && file_sync_dir(s->journal.dir, why);
}

/* The index without what was applied after LSN; the journal has been cut. */
static bool bring_back(struct store *s, lsn_t lsn, struct fault *why)
{
	if (!make_index(s, NULL, lsn, why))
		return false;
	complete_grants(s);
	while (store_applied_lsn(s) < lsn) {
		if (store_apply_to(s, lsn, SIZE_MAX, NULL, why) != STORE_OK)
			return false;
	}
	/* Otherwise applied_before_crash() could find the state before the rewind. */
	return kv_sync(s->kv, why) && store_mark_index(s->dir, false, why);
}

enum store_result store_rewind(struct store *s, lsn_t lsn, struct fault *why)
{
	bool is_applied = lsn < store_applied_lsn(s);
	enum store_result result;

	/* From here on whoever opens it makes the index again, with the journal whole or cut. */
	if (!forget_packed_after(s, lsn, why) ||
	    (is_applied && (!store_distrust_index(s->dir, why) || !remove_checkpoints(s, lsn, why))))
		result = STORE_FAILED;
	else
		result = journal_truncate_after(&s->journal, lsn, why);
	if (result == STORE_OK && is_applied && !bring_back(s, lsn, why))
		result = STORE_FAILED;
	if (result == STORE_OK && !store_find_term(s, why))
		result = STORE_FAILED;
	if (result == STORE_FAILED)
		store_fail(s, why);
	return result;
}

/* store_backup.c - see store_backup.h. A base is built from parts that are elsewhere, too: a checkpoint, and sparse
 * segments, of which those after the checkpoint happen to have all entries of their ranges. So it is read as a journal
 * is, and has copies of the packs as a journal has packs. */
#include "store_backup.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_damage.h"
#include "backup_packs.h"
#include "backup_writer.h"
#include "checkpoint_file.h"
#include "entry.h"
#include "file.h"
#include "index_term.h"
#include "partition_files.h"
#include "store_core.h"
#include "store_damage.h"
#include "words.h"

#define STALE_TRIES 5
#define STALE_PAUSE_NS 200000000

/* ---- writing ---- */

struct backup {
	struct backup_writer w;
	const char *dir;
	const struct backup_request *request;
	struct backup_manifest *manifest;
	lsn_t common; /* bases above it are of a history that the partition has left */
	bool is_accepted;
};

/* The partition's journal was opened before the packs are, so they have the bodies that it lacks. */
static bool write_base(struct backup *b, struct fault *why)
{
	struct pack_source *packs = pack_source_open(b->w.s, BYTES_NONE, why);
	struct number_set bodies = { 0 };
	bool ok = packs != NULL && backup_writer_begin(&b->w, &bodies, why);

	if (ok && b->request->is_damaged_r != NULL)
		pack_source_accept_damage(packs, NULL, &b->w.damage);
	if (ok && !(ok = backup_packs_write(packs, b->w.base, &bodies, store_applied_lsn(b->w.s), &b->w.bytes, why)))
		b->w.is_stale = why->kind == FAULT_TRANSIENT;
	if (ok && b->w.damage.first.kind != FAULT_NONE)
		ok = backup_writer_settle_damage(&b->w, why) &&
		     backup_damage_write(b->w.base, &b->w.damage.bodies, why);
	pack_source_close(&packs);
	number_set_fini(&bodies);
	return ok;
}

/* Set aside the bases of a history that was left, except KEPT: they would pass for newer ones than what is made now.
 * The newest goes last, so that an interrupted run never leaves an older state as the newest. */
static bool quarantine_parted(const struct backup *b, lsn_t kept, FILE *out, struct fault *why)
{
	lsn_t *bases;
	size_t count;
	bool ok = backup_list_bases(b->dir, &bases, &count, why);

	for (size_t i = count; ok && i-- > 0;) {
		char *from, *to;

		if (bases[i] <= b->common || bases[i] == kept)
			continue;
		from = must_printf("%s/%016llx", b->dir, (unsigned long long)bases[i]);
		to = must_printf("%s.parted", from);
		for (unsigned n = 2; access(to, F_OK) == 0; n++) {
			free(to);
			to = must_printf("%s.parted%u", from, n);
		}
		ok = rename(from, to) == 0 ||
		     fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be renamed to %s", from, to);
		if (ok)
			(void)fprintf(out, "full backup %llu belongs to the other history, and was moved to %s\n",
			              (unsigned long long)bases[i], to);
		free(from);
		free(to);
	}
	free(bases);
	return ok && file_sync_dir(b->dir, why);
}

/* Make room for a new base of the same LSN as the one at PATH. */
static bool set_base_aside(const struct backup *b, const char *path, FILE *out, struct fault *why)
{
	char *aside = must_printf("%s.damaged", path);
	bool ok = quarantine_parted(b, 0, out, why);

	if (ok && backup_damage_exists(path)) {
		ok = store_remove_tree(aside, JOURNAL_TREE_DEPTH, why) &&
		     (rename(path, aside) == 0 ||
		      fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be renamed to %s", path, aside));
		if (ok)
			(void)fprintf(out, "the damaged full backup was moved to %s\n", aside);
	}
	free(aside);
	return ok;
}

static bool new_base(struct backup *b, FILE *out, struct fault *why)
{
	lsn_t lsn = store_applied_lsn(b->w.s);
	char *path = must_printf("%s/%016llx", b->dir, (unsigned long long)lsn);
	bool ok;

	b->w.base = must_printf("%s/new", b->dir);
	ok = store_remove_tree(b->w.base, JOURNAL_TREE_DEPTH, why) && file_make_dirs(b->w.base, 0700, why) &&
	     write_base(b, why) && (access(path, F_OK) != 0 || set_base_aside(b, path, out, why)) &&
	     (rename(b->w.base, path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", path)) &&
	     file_sync_dir(b->dir, why) && quarantine_parted(b, lsn, out, why);
	if (ok)
		(void)fprintf(out, "full backup %llu: wrote the index and %llu bytes of messages\n",
		              (unsigned long long)lsn, (unsigned long long)b->w.bytes);
	else /* it may have filled a disk that the mail needs too */
		(void)store_remove_tree(b->w.base, JOURNAL_TREE_DEPTH, NULL);
	free(path);
	return ok;
}

static bool add_entries(struct backup *b, lsn_t base, lsn_t from, FILE *out, struct fault *why)
{
	lsn_t last = store_applied_lsn(b->w.s);
	bool ok;

	b->w.base = must_printf("%s/%016llx", b->dir, (unsigned long long)base);
	ok = backup_writer_extend(&b->w, from, last, why);
	if (ok)
		(void)fprintf(out, "full backup %llu: added entries %llu to %llu, %llu bytes\n",
		              (unsigned long long)base, (unsigned long long)from, (unsigned long long)last,
		              (unsigned long long)b->w.bytes);
	return ok;
}

/* ---- what is there ---- */

/* Whether the two heads are of the same message, and one of them is bare (store_repair.h). */
static bool is_bare_copy(struct bytes one, struct bytes other)
{
	struct arena arena = { 0 };
	struct entry a, b;
	const bool is_copy = entry_read(one, BYTES_NONE, false, &arena, &a, NULL) &&
	                     entry_read(other, BYTES_NONE, false, &arena, &b, NULL) && a.type == ENTRY_APPEND &&
	                     b.type == ENTRY_APPEND && (a.count == 0 || b.count == 0) && a.epoch == b.epoch &&
	                     a.append.body_hash == b.append.body_hash;

	arena_fini(&arena);
	return is_copy;
}

/* Whether both have entry LSN; *same_r: and the same one. */
static bool both_have(struct journal *a, struct journal *b, lsn_t lsn, bool *same_r)
{
	struct bytes head, body, other;
	struct fault ignored;
	bool have = journal_find(a, lsn, &head, &body, &ignored) && journal_find(b, lsn, &other, &body, &ignored) &&
	            entry_head_is_whole(head) && entry_head_is_whole(other);

	*same_r = have && (bytes_equal(head, other) || is_bare_copy(head, other));
	return have;
}

/* The last entry of the history that the base J and the partition's journal, up to APPLIED, have in common. Epochs
 * tell; but those of a restored partition, with a new directory, may be given again, so the entries are looked at, too.
 * *IS_PROVEN_R: an identical entry was found in both.
 */
static lsn_t find_common(struct journal *j, struct journal *of, lsn_t applied, bool *is_proven_r)
{
	lsn_t common = journal_common(j, of);
	const lsn_t first = journal_next(of, journal_next(j, 1));
	bool is_same = false;

	if (common > applied)
		common = applied;
	/* What a base has left out says nothing. */
	for (lsn_t lsn = common; lsn >= first && !is_same; lsn--) {
		if (both_have(j, of, lsn, &is_same) && !is_same)
			common = lsn - 1;
	}
	*is_proven_r = is_same;
	return common;
}

/* Whether the newest term in the checkpoint of BASE has a member that the partition's snapshot T knows, too. */
static bool shares_member(const struct backup *b, struct kv_txn *t, const struct journal *j, lsn_t base)
{
	struct checkpoint_reader r = { 0 };
	struct store_term own = { 0 };
	struct bytes theirs = BYTES_NONE, name;
	struct fault ignored;
	bool shares = false;

	(void)index_term(t, &own);
	if (checkpoint_file_read(j->dir, base, &r, &ignored) && r.head.has_term)
		theirs = r.head.term.in_sync;
	while (!shares && words_next(&theirs, &name))
		shares = bytes_equal_str(name, b->request->run.member) || bytes_has_word(own.in_sync, name);
	checkpoint_reader_fini(&r);
	return shares;
}

/* Of two histories, only a member that is known to have the current one may replace the later. */
static bool may_replace_history(const struct backup *b, const struct journal *j)
{
	const enum backup_state state = b->request->run.state;

	return state == BACKUP_IN_SYNC || (state != BACKUP_STALE && store_epoch_at(b->w.s, store_applied_lsn(b->w.s)) >=
	                                                                    journal_epoch_at(j, j->last));
}

/* Compare the partition with the newest base *BASE, which is open as J. *BASE is set to 0 if a new one is needed. */
static bool compare_with_base(struct backup *b, struct kv_txn *t, struct journal *j, lsn_t *base, struct fault *why)
{
	const unsigned long long applied = store_applied_lsn(b->w.s), whole = journal_first_whole(&b->w.s->journal);
	const lsn_t listed = backup_manifest_last(b->manifest, *base), written = listed > j->last ? listed : j->last;
	bool is_proven;
	const lsn_t common = find_common(j, &b->w.s->journal, applied, &is_proven);
	const bool has_parted = common < applied && common < j->last;

	if (!b->manifest->exists && !is_proven && !b->request->is_forced &&
	    (has_parted || !shares_member(b, t, j, *base)))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s appears to be the backup of another server: use a directory for each server, or --force if it is this one's",
			b->dir);
	if (has_parted && !may_replace_history(b, j))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s has another history than the backup %s, and is not known to be newer: back up a member that is in sync, or use another directory",
			b->w.s->dir, b->dir);
	if (!has_parted && applied < written) {
		b->w.is_stale = true;
		return fault_set(
			why, FAULT_OPERATOR,
			"%s ends with entry %llu and is behind the backup %s, which has entry %llu: back up a member that is in sync, or use another directory",
			b->w.s->dir, applied, b->dir, (unsigned long long)written);
	}
	if (has_parted) {
		(void)fprintf(
			b->request->out,
			"the partition differs from full backup %llu starting at entry %llu: making a new full backup\n",
			(unsigned long long)*base, (unsigned long long)common + 1);
		b->common = common;
		*base = 0;
	} else if (applied > j->last && whole > j->last + 1) {
		(void)fprintf(
			b->request->out,
			"the journal is complete only from entry %llu, but full backup %llu ends with entry %llu: making a new full backup\n",
			whole, (unsigned long long)*base, (unsigned long long)j->last);
		*base = 0;
	} else if (b->w.bare > j->last) {
		(void)fprintf(b->request->out, "entry %llu is damaged, or only in a pack: making a new full backup\n",
		              (unsigned long long)b->w.bare);
		*base = 0;
	}
	return true;
}

/* The base that the partition continues, and its last entry. *BASE_R is 0 if there is none. */
static bool find_end(struct backup *b, struct kv_txn *t, lsn_t *base_r, lsn_t *last_r, struct fault *why)
{
	struct journal j;
	lsn_t *bases;
	size_t count;
	bool ok;

	if (!backup_list_bases(b->dir, &bases, &count, why))
		return false;
	*base_r = count > 0 ? bases[0] : 0;
	*last_r = 0;
	free(bases);
	if (count == 0)
		return true;
	ok = backup_open_base(&j, b->dir, *base_r, why);
	if (ok && !backup_check_files(&j, *base_r, j.last, why)) {
		journal_close(&j);
		ok = false;
	}
	if (!ok)
		return fault_context(why, "the newest full backup (move it away to start a new one)");
	*last_r = j.last;
	ok = compare_with_base(b, t, &j, base_r, why);
	journal_close(&j);
	return ok;
}

/* The last entry of a base that an older version has written; 0: it cannot be read. */
static lsn_t read_last(const char *dir, lsn_t base)
{
	struct fault ignored;
	struct journal j;
	lsn_t last;

	if (!backup_open_base(&j, dir, base, &ignored))
		return 0;
	last = j.last;
	journal_close(&j);
	return last;
}

/* List the bases that exist now in the manifest. The newest ends with the partition's snapshot. */
static bool record_bases(const struct backup *b, struct fault *why)
{
	struct backup_manifest old = *b->manifest;
	lsn_t *bases;
	size_t count;

	if (!backup_list_bases(b->dir, &bases, &count, why))
		return false;
	b->manifest->bases = NULL;
	b->manifest->base_count = 0;
	for (size_t i = 0; i < count; i++) {
		lsn_t last = i == 0 ? store_applied_lsn(b->w.s) : backup_manifest_last(&old, bases[i]);

		backup_manifest_add_base(b->manifest, bases[i], last != 0 ? last : read_last(b->dir, bases[i]));
	}
	backup_manifest_fini(&old);
	free(bases);
	return backup_manifest_write(b->dir, b->manifest, why);
}

/* Name the server before anything is copied, so that an interrupted first run has an owner, too. */
static bool claim_backup(const struct backup *b, struct fault *why)
{
	struct backup_manifest *m = b->manifest;

	if (m->exists)
		return true;
	memcpy(m->run.server, b->request->run.server, sizeof(m->run.server));
	m->exists = true;
	return backup_manifest_write(b->dir, m, why);
}

/* Whether BASE has damage that a new base would not have. */
static bool is_base_improvable(struct backup *b, lsn_t base)
{
	char *path = must_printf("%s/%016llx", b->dir, (unsigned long long)base);
	const bool is_damaged = b->request->is_damaged_r != NULL && backup_damage_exists(path);
	const bool remains = is_damaged && backup_damage_remains(path, b->w.s, &b->w.damage.bodies);

	if (remains) {
		(void)fault_set(&b->w.damage.first, FAULT_OPERATOR,
		                "%s lacks messages that are still damaged on the member", path);
	} else if (is_damaged) {
		number_set_fini(&b->w.damage.bodies);
		(void)fprintf(b->request->out, "full backup %llu is damaged: making a new full backup\n",
		              (unsigned long long)base);
	}
	free(path);
	return is_damaged && !remains;
}

static void report_base_damage(struct backup *b)
{
	(void)fprintf(b->request->out, "%s\n", b->w.damage.first.what);
	store_print_damaged(b->w.s, &b->w.damage.bodies, b->request->out);
	*b->request->is_damaged_r = true;
}

static bool bring_up(struct backup *b, FILE *out, struct fault *why)
{
	lsn_t base, last;

	if (!find_end(b, b->w.t, &base, &last, why) || !claim_backup(b, why))
		return false;
	b->is_accepted = true;
	if (base == 0 || is_base_improvable(b, base))
		return new_base(b, out, why);
	if (last < store_applied_lsn(b->w.s))
		return add_entries(b, base, last + 1, out, why);
	(void)fprintf(out, "full backup %llu: nothing to add, it ends with entry %llu\n", (unsigned long long)base,
	              (unsigned long long)last);
	return true;
}

static bool back_up(const struct store_options *o, struct backup *b, struct fault *why)
{
	const bool ok = backup_writer_open(&b->w, o, why) && bring_up(b, b->request->out, why) && record_bases(b, why);

	kv_end(&b->w.t);
	if (ok && b->w.damage.first.kind != FAULT_NONE)
		report_base_damage(b);
	if (!ok && b->is_accepted && !b->w.is_stale && b->request->has_copy_failed_r != NULL)
		*b->request->has_copy_failed_r = true;
	backup_writer_close(&b->w);
	return ok;
}

static bool read_own_manifest(const char *dir, const char *server, struct backup_manifest *m_r, struct fault *why)
{
	return backup_manifest_read(dir, m_r, why) &&
	       (!backup_manifest_is_foreign(m_r, server) ||
	        fault_set(why, FAULT_OPERATOR,
	                  "%s is the backup of server %s, not of %s: use a directory for each server", dir,
	                  m_r->run.server, server));
}

bool store_backup(const struct store_options *o, const char *dir, const struct backup_request *r, struct fault *why)
{
	struct backup_manifest manifest = { 0 };
	int lock = file_make_dirs(dir, 0700, why) ? store_lock_dir(dir, why) : -1;
	lsn_t bare = 0;
	bool ok = false, may_try = lock >= 0 && read_own_manifest(dir, r->run.server, &manifest, why);

	for (int tries = 1; may_try; tries++) {
		struct backup b = { .dir = dir,
			            .request = r,
			            .manifest = &manifest,
			            .w = { .accepts_damage = r->is_damaged_r != NULL, .bare = bare },
			            .common = UINT64_MAX };

		ok = back_up(o, &b, why);
		bare = b.w.bare;
		may_try = !ok && b.w.is_stale && tries < STALE_TRIES;
		if (may_try)
			(void)nanosleep(&(const struct timespec){ .tv_nsec = STALE_PAUSE_NS }, NULL);
	}
	backup_manifest_fini(&manifest);
	file_close(&lock);
	return ok;
}

bool store_backup_record(const char *dir, const struct backup_run *run, size_t partitions, struct fault *why)
{
	struct backup_manifest m = { 0 };
	int lock = store_lock_dir(dir, why);
	bool ok = lock >= 0 && read_own_manifest(dir, run->server, &m, why);

	m.run = *run;
	m.partitions = partitions;
	if (run->state != BACKUP_STALE)
		m.current_time = run->time;
	ok = ok && backup_manifest_write(dir, &m, why);
	backup_manifest_fini(&m);
	file_close(&lock);
	return ok;
}

bool store_backup_prune(const char *dir, size_t keep, FILE *out, struct fault *why)
{
	int lock = store_lock_dir(dir, why);
	const bool ok = lock >= 0 && backup_prune_bases(dir, keep, out, why);

	file_close(&lock);
	return ok;
}

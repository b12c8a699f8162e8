/* store_restore.c - making a partition from a base of a backup, as if another member had sent a snapshot and then the
 * entries after it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_packs.h"
#include "checkpoint_file.h"
#include "file.h"
#include "index.h"
#include "partition_files.h"
#include "partition_list.h"
#include "restore_marker.h"
#include "restore_replay.h"
#include "store_backup.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_damage.h"
#include "store_fill.h"
#include "store_incoming.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "store_restored.h"
#include "store_tool.h"

bool store_restore_check_empty(const struct store_options *o, struct fault *why)
{
	static const char *const names[] = { "journal", "index", "incoming" };
	char *index = must_printf("%s/index", o->dir);
	bool ok = !kv_is_in_use(index, why);

	free(index);
	if (!ok || restore_marker_is_pending(o->dir))
		return ok;
	if (!store_check_filled(o->dir, NULL))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s is being filled, and may have the only copy of recent mail: keep it, and add the old "
			"mail with --fill",
			o->dir);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		char *path = must_printf("%s/%s", o->dir, names[i]);

		if (access(path, F_OK) == 0)
			ok = fault_set(why, FAULT_OPERATOR, "%s already exists; move it away first", path);
		free(path);
	}
	return ok;
}

/* Delete what an unfinished restore has written. */
static bool clear_partition(const char *dir, struct fault *why)
{
	static const char *const names[] = { "index.boot", "floor",       "restored", "incoming",
		                             "journal",    "journal.old", "index" };
	bool ok = true;

	for (size_t i = 0; ok && i < sizeof(names) / sizeof(names[0]); i++) {
		char *path = must_printf("%s/%s", dir, names[i]);

		ok = unlink(path) == 0 || store_remove_tree(path, JOURNAL_TREE_DEPTH + 1, why);
		free(path);
	}
	return ok && file_sync_dir(dir, why);
}

static bool take_checkpoint(struct store_incoming *in, const char *base, lsn_t lsn, struct fault *why)
{
	char *path = checkpoint_path(base, lsn);
	uint8_t *piece = must_alloc(256u << 10);
	int fd = file_open(path, O_RDONLY, 0, why);
	bool ok = fd >= 0;

	while (ok) {
		ssize_t n = read(fd, piece, 256u << 10);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			ok = fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
		if (n <= 0)
			break;
		ok = store_incoming_checkpoint(in, bytes_make(piece, (size_t)n), why) || fault_context(why, "%s", path);
	}
	file_close(&fd);
	free(piece);
	free(path);
	return ok;
}

/* A partition while it is restored. */
struct target {
	const struct restore_part *part;
	char *base; /* the directory of the full backup */
	struct restore_replay replay;
	int lock;
};

/* Nothing can be restored without the checkpoint, so name the newest earlier base that has an intact one. */
static bool advise_earlier_backup(const struct target *t, const struct restore_request *r, struct fault *why)
{
	struct fault ignored;
	lsn_t *bases = NULL, last = 0;
	size_t count = 0;

	if (r->consumes)
		return fault_context(
			why,
			"the index of this backup is damaged; choose one from before its last full backup with --until (`roost backup --list` and `--test --until`)");
	(void)backup_list_bases(t->part->from, &bases, &count, &ignored);
	for (size_t i = 0; i < count && last == 0; i++) {
		struct checkpoint_reader reader = { 0 };
		struct journal j;

		if (bases[i] >= t->replay.base || !backup_open_base(&j, t->part->from, bases[i], &ignored))
			continue;
		if (checkpoint_file_read(j.dir, bases[i], &reader, &ignored))
			last = j.last < t->replay.base ? j.last : t->replay.base - 1;
		checkpoint_reader_fini(&reader);
		journal_close(&j);
	}
	free(bases);
	if (last == 0)
		return fault_context(why, "the index of this backup is damaged, and there is no earlier full backup");
	return fault_context(why, "the index of this backup is damaged; --lsn %llu restores the previous full backup",
	                     (unsigned long long)last);
}

static bool check_checkpoint(const struct target *t, const struct restore_request *r, struct fault *why)
{
	struct checkpoint_reader reader = { 0 };
	const bool is_intact = checkpoint_file_read(t->base, t->replay.base, &reader, why);

	checkpoint_reader_fini(&reader);
	return is_intact || advise_earlier_backup(t, r, why);
}

/* The checkpoint and its bodies, as a copy from another member would bring them. */
static bool take_base(struct target *t, struct fault *why)
{
	const struct store_options *o = t->part->options;
	const lsn_t lsn = t->replay.base;
	struct store_incoming *in = store_incoming_open(o->dir, lsn, o->segment_size, why);
	const bool ok = in != NULL && take_checkpoint(in, t->base, lsn, why) &&
	                restore_replay_bodies(&t->replay, in, why) && store_incoming_finish(in, lsn, why);

	store_incoming_close(&in);
	return ok;
}

static bool check_server(const char *from, const struct restore_request *r, struct fault *why)
{
	struct backup_manifest m;
	bool ok = backup_manifest_read(from, &m, why);

	if (ok && !r->is_forced && backup_manifest_is_foreign(&m, r->server))
		ok = fault_set(why, FAULT_OPERATOR,
		               "%s is the backup of server %s, not of %s; --force restores it anyway", from,
		               m.run.server, r->server);
	backup_manifest_fini(&m);
	return ok;
}

/* For a backup whose last segments cannot be opened. Its end must be known from elsewhere: from the manifest, or from
 * the point that was downloaded. WHY is kept. */
static bool choose_damaged_base(struct target *t, const struct restore_request *r)
{
	struct restore_replay *replay = &t->replay;
	struct backup_manifest m;
	struct fault ignored;
	lsn_t *bases = NULL, listed = 0;
	size_t count = 0, i = 0;

	(void)backup_list_bases(t->part->from, &bases, &count, &ignored);
	while (i < count && t->part->lsn != 0 && bases[i] > t->part->lsn)
		i++;
	replay->base = i < count ? bases[i] : 0;
	free(bases);
	if (backup_manifest_read(t->part->from, &m, &ignored) &&
	    (t->part->lsn != 0 || m.base_count == 0 || m.bases[0].base <= replay->base))
		listed = backup_manifest_last(&m, replay->base);
	backup_manifest_fini(&m);
	replay->last = t->part->lsn != 0 ? t->part->lsn : listed;
	return replay->base != 0 && replay->last != 0 && (r->consumes || replay->last <= listed);
}

static bool open_backup(struct target *t, const struct restore_request *r, struct fault *why)
{
	struct restore_replay *replay = &t->replay;
	struct journal j;
	bool is_complete;

	if (!check_server(t->part->from, r, why))
		return false;
	is_complete = backup_choose_base(t->part->from, &replay->last, &replay->base, &j, why);
	if (is_complete) {
		is_complete = backup_check_files(&j, replay->base, replay->last, why);
		journal_close(&j);
	} else if (!choose_damaged_base(t, r)) {
		return false;
	}
	replay->dir = t->base = must_printf("%s/%016llx", t->part->from, (unsigned long long)replay->base);
	replay->warnings = r->is_forced ? r->out : NULL;
	if (!is_complete && !r->is_forced)
		return fault_context(why, "the backup is incomplete (--force tries it anyway)");
	if (!is_complete)
		(void)fprintf(r->out, "warning: %s; its messages are lost\n", why->what);
	return check_checkpoint(t, r, why);
}

static bool take_packs(const struct target *t, const struct restore_request *r, struct fault *why)
{
	const char *dir = t->part->options->dir;
	char *journal = must_printf("%s/journal", dir);
	const bool ok = store_take_incoming(dir, why) &&
	                backup_packs_restore(t->base, journal, r->is_forced ? r->out : NULL, r->consumes, why);

	free(journal);
	return ok;
}

/* The list of packs may have been lost together with them. */
static bool check_lost_bodies(struct store *s, const struct target *t, struct fault *why)
{
	struct number_set lost = { 0 };
	lsn_t from = 1;
	bool ok = store_find_lost_bodies(s, &from, SIZE_MAX, &lost, why);

	if (ok && lost.count > 0)
		ok = fault_set(why, FAULT_OPERATOR, "%s: %zu messages are missing (--force restores the rest)", t->base,
		               lost.count);
	number_set_fini(&lost);
	return ok;
}

/* Read all messages, and name those that are damaged. Returns whether there are any. */
static bool name_damaged_messages(struct store *s, FILE *out)
{
	struct number_set damaged = { 0 };
	struct buffer raw = { 0 };
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct index_scan scan;
	struct number_set bodies = { 0 };
	bool has_any;

	index_scan_bodies(t, 0, &scan);
	for (lsn_t body; t != NULL && index_next_body(&scan, &body);)
		number_set_add(&bodies, body);
	index_scan_close(&scan);
	kv_end(&t);
	for (size_t i = 0; i < bodies.count; i++) {
		buffer_clear(&raw);
		if (store_entry_read(s, bodies.at[i], &raw, NULL) == STORE_DAMAGED)
			number_set_add(&damaged, bodies.at[i]);
	}
	store_print_damaged(s, &damaged, out);
	has_any = damaged.count > 0;
	number_set_fini(&bodies);
	number_set_fini(&damaged);
	buffer_fini(&raw);
	return has_any;
}

static void report_losses(struct store *s, const struct target *t, const struct restore_request *r)
{
	const bool has_damage = (r->is_forced || t->replay.has_placeholders) && name_damaged_messages(s, r->out);

	if (r->is_damaged_r != NULL && (has_damage || t->replay.first_lost != 0))
		*r->is_damaged_r = true;
}

static bool mark_if_renewed(const struct target *t, const struct restore_request *r, struct fault *why)
{
	const char *dir = t->part->options->dir;

	return r->is_exact ? store_unmark_restored(dir, why) : store_mark_restored(dir, t->replay.last, why);
}

/* The name is written first: a journal without one passes for a first partition. */
static bool fill_partition(struct target *t, const struct restore_request *r, struct fault *why)
{
	const struct store_options *o = t->part->options;
	struct store *s = NULL;
	bool ok = (t->part->is_first || partition_name_write(o->dir, t->part->name, why)) &&
	          mark_if_renewed(t, r, why) && take_base(t, why) && take_packs(t, r, why) &&
	          (s = store_open_marked(o, why)) != NULL;

	if (ok)
		store_raise_first_complete_lsn(s);
	ok = ok && restore_replay_entries(&t->replay, s, why) && (r->is_forced || check_lost_bodies(s, t, why));
	if (ok)
		report_losses(s, t, r);
	store_close(&s);
	/* A loss may have moved the end. */
	return ok && (t->replay.first_lost == 0 || mark_if_renewed(t, r, why));
}

static bool fill_all(struct target *all, size_t count, struct bytes plan, const struct restore_request *r,
                     struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < count; i++)
		ok = store_restore_check_empty(all[i].part->options, why);
	if (!ok)
		return false;
	/* This comes first because the disk may be full. */
	for (size_t i = 0; ok && i < count; i++)
		ok = clear_partition(all[i].part->options->dir, why);
	for (size_t i = 0; ok && i < count; i++)
		ok = restore_marker_write(all[i].part->options->dir, plan, why);
	for (size_t i = 0; ok && i < count; i++)
		ok = fill_partition(&all[i], r, why);
	return (ok && restore_marker_commit(all[0].part->options->dir, why)) ||
	       fault_context(why, "the restore is incomplete; remove the cause and run it again");
}

bool store_restore(const struct restore_part *parts, size_t count, bool has_headings, const struct restore_request *r,
                   struct fault *why)
{
	struct target *all = must_calloc(count, sizeof(*all));
	struct buffer plan = { 0 };
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		all[i] = (struct target){ .part = &parts[i], .replay.last = parts[i].lsn, .lock = -1 };
		ok = ok && open_backup(&all[i], r, why);
		buffer_addf(&plan, "%llu %s %s\n", (unsigned long long)all[i].replay.last,
		            r->is_exact ? "exact" : "renewed", parts[i].name);
	}
	for (size_t i = 0; ok && i < count; i++) {
		const char *dir = parts[i].options->dir;

		ok = file_make_dirs(dir, 0700, why) && (all[i].lock = store_lock_stopped(dir, why)) >= 0;
	}
	ok = ok && (restore_marker_is_committed(parts[0].options->dir, buffer_bytes(&plan)) ||
	            fill_all(all, count, buffer_bytes(&plan), r, why));
	for (size_t i = count; ok && i > 0; i--)
		ok = restore_marker_remove(parts[i - 1].options->dir, why);
	for (size_t i = 0; i < count; i++) {
		if (ok && has_headings)
			(void)fprintf(r->out, "partition %s\n", parts[i].name);
		if (ok)
			(void)fprintf(r->out, "restored up to entry %llu, from full backup %llu%s\n",
			              (unsigned long long)all[i].replay.last, (unsigned long long)all[i].replay.base,
			              r->is_exact
			                      ? ""
			                      : "; all mailboxes get a new UIDVALIDITY when the member becomes master");
		restore_replay_fini(&all[i].replay);
		free(all[i].base);
		file_close(&all[i].lock);
	}
	buffer_fini(&plan);
	free(all);
	return ok;
}

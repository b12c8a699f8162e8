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
#include "partition_files.h"
#include "partition_list.h"
#include "restore_marker.h"
#include "store_backup.h"
#include "store_copy.h"
#include "store_incoming.h"
#include "store_pack_scan.h"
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

static bool take_checkpoint(struct store_incoming *in, const char *dir, lsn_t base, struct fault *why)
{
	char *folder = must_printf("%s/%016llx", dir, (unsigned long long)base), *path = checkpoint_path(folder, base);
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
	free(folder);
	free(path);
	return ok;
}

/* The checkpoint and its bodies, as a copy from another member would bring them. */
static bool take_base(const struct store_options *o, const char *dir, lsn_t base, struct journal *j, struct fault *why)
{
	struct store_incoming *in = store_incoming_open(o->dir, base, o->segment_size, why);
	struct buffer raw = { 0 };
	bool ok = in != NULL && take_checkpoint(in, dir, base, why);

	for (size_t i = 0; ok && i < j->count; i++) {
		const struct segment *s = j->segments[i];

		for (uint64_t row = 0; ok && row < s->table_count; row++) {
			struct bytes head, body;
			lsn_t lsn;
			uint64_t off;

			segment_row(s, row, &lsn, &off);
			if (lsn > base)
				break;
			ok = journal_find(j, lsn, &head, &body, why);
			if (!ok)
				break;
			buffer_clear(&raw);
			buffer_add(&raw, head);
			buffer_add(&raw, body);
			ok = store_incoming_entry(in, buffer_bytes(&raw), why);
		}
	}
	ok = ok && store_incoming_finish(in, base, why);
	store_incoming_close(&in);
	buffer_fini(&raw);
	return ok;
}

static bool flush_entries(struct store *s, struct fault *why)
{
	if (!store_flush_begin(s))
		return true;
	store_flush_run(s);
	return store_flush_done(s, why);
}

static bool append_entry(struct store *s, struct bytes raw, struct fault *why)
{
	enum store_follow r = store_follow_append(s, raw, why);

	if (r == STORE_FOLLOW_BUSY)
		r = flush_entries(s, why) ? store_follow_append(s, raw, why) : STORE_FOLLOW_FAILED;
	return r == STORE_FOLLOW_OK;
}

static bool replay(struct store *s, struct journal *j, lsn_t last, struct fault *why)
{
	struct buffer raw = { 0 };
	uint64_t pending = 0;
	bool ok = true;

	for (lsn_t lsn = store_last_lsn(s) + 1; ok && lsn <= last; lsn++) {
		struct bytes head, body;

		ok = journal_find(j, lsn, &head, &body, why);
		if (!ok)
			break;
		buffer_clear(&raw);
		buffer_add(&raw, head);
		buffer_add(&raw, body);
		ok = append_entry(s, buffer_bytes(&raw), why);
		pending += raw.n;
		if (ok && pending > (8u << 20)) {
			ok = flush_entries(s, why);
			pending = 0;
		}
	}
	ok = ok && flush_entries(s, why);
	while (ok && store_applied_lsn(s) < last)
		ok = store_apply_committed(s, last, NULL, why) == STORE_OK;
	buffer_fini(&raw);
	return ok;
}

/* A partition while it is restored. */
struct target {
	const struct restore_part *part;
	struct journal backup;
	lsn_t base, lsn;
	bool is_open;
	int lock;
};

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

static bool open_backup(struct target *t, const struct restore_request *r, struct fault *why)
{
	t->is_open = check_server(t->part->from, r, why) &&
	             backup_choose_base(t->part->from, &t->lsn, &t->base, &t->backup, why);
	if (!t->is_open || backup_check_files(&t->backup, t->base, t->lsn, why))
		return t->is_open;
	if (!r->is_forced)
		return fault_context(why, "the backup is incomplete (--force tries it anyway)");
	(void)fprintf(r->out, "warning: %s; its messages are lost\n", why->what);
	return true;
}

static bool take_packs(const struct target *t, const struct restore_request *r, struct fault *why)
{
	const char *dir = t->part->options->dir;
	char *journal = must_printf("%s/journal", dir);
	const bool ok = store_take_incoming(dir, why) &&
	                backup_packs_restore(t->backup.dir, journal, r->is_forced ? r->out : NULL, r->consumes, why);

	free(journal);
	return ok;
}

/* The list of packs may have been lost together with them. */
static bool check_lost_bodies(struct store *s, const struct target *t, const struct restore_request *r,
                              struct fault *why)
{
	struct number_set lost = { 0 };
	lsn_t from = 1;
	bool ok = store_format_level(s) < STORE_LEVEL_PACKS || store_find_lost_bodies(s, &from, SIZE_MAX, &lost, why);

	if (ok && lost.count > 0 && r->is_forced)
		(void)fprintf(r->out, "warning: %s: %zu messages are missing\n", t->backup.dir, lost.count);
	else if (ok && lost.count > 0)
		ok = fault_set(why, FAULT_OPERATOR, "%s: %zu messages are missing (--force restores the rest)",
		               t->backup.dir, lost.count);
	number_set_fini(&lost);
	return ok;
}

/* The name is written first: a journal without one passes for a first partition. */
static bool fill_partition(struct target *t, const struct restore_request *r, struct fault *why)
{
	const struct store_options *o = t->part->options;
	struct store *s = NULL;
	bool ok = (t->part->is_first || partition_name_write(o->dir, t->part->name, why)) &&
	          (r->is_exact ? store_unmark_restored(o->dir, why) : store_mark_restored(o->dir, t->lsn, why)) &&
	          take_base(o, t->part->from, t->base, &t->backup, why) && take_packs(t, r, why) &&
	          (s = store_open_marked(o, why)) != NULL;

	if (ok)
		store_raise_first_complete_lsn(s);
	ok = ok && replay(s, &t->backup, t->lsn, why) && check_lost_bodies(s, t, r, why);
	store_close(&s);
	return ok;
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
		all[i] = (struct target){ .part = &parts[i], .lsn = parts[i].lsn, .lock = -1 };
		ok = ok && open_backup(&all[i], r, why);
		buffer_addf(&plan, "%llu %s %s\n", (unsigned long long)all[i].lsn, r->is_exact ? "exact" : "renewed",
		            parts[i].name);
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
			              (unsigned long long)all[i].lsn, (unsigned long long)all[i].base,
			              r->is_exact
			                      ? ""
			                      : "; all mailboxes get a new UIDVALIDITY when the member becomes master");
		if (all[i].is_open)
			journal_close(&all[i].backup);
		file_close(&all[i].lock);
	}
	buffer_fini(&plan);
	free(all);
	return ok;
}

/* store_restore.c - making a partition from a base of a backup, as if another member had sent a snapshot and then the
 * entries after it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_base.h"
#include "checkpoint_file.h"
#include "file.h"
#include "store_backup.h"
#include "store_copy.h"
#include "store_restored.h"

bool store_restore_check_empty(const struct store_options *o, struct fault *why)
{
	static const char *const names[] = { "journal", "index", "incoming" };
	bool ok = true;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		char *path = must_printf("%s/%s", o->dir, names[i]);

		if (access(path, F_OK) == 0)
			ok = fault_set(why, FAULT_OPERATOR, "%s: there is something already; move it away first", path);
		free(path);
	}
	return ok;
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

bool store_restore(const struct store_options *o, const char *dir, lsn_t lsn, bool is_exact, FILE *out,
                   struct fault *why)
{
	struct store *s = NULL;
	struct journal j;
	lsn_t base = 0;
	bool ok;

	if (!file_make_dirs(o->dir, 0700, why) || !store_restore_check_empty(o, why) ||
	    !backup_choose_base(dir, &lsn, &base, &j, why))
		return false;
	/* Marked before there is anything that could be served. */
	ok = (is_exact ? store_unmark_restored(o->dir, why) : store_mark_restored(o->dir, lsn, why)) &&
	     take_base(o, dir, base, &j, why) && (s = store_open(o, why)) != NULL;
	if (ok)
		store_raise_first_complete_lsn(s);
	ok = ok && replay(s, &j, lsn, why);
	store_close(&s);
	journal_close(&j);
	if (!ok)
		return fault_context(why, "%s is not restored", o->dir);
	(void)fprintf(out, "restored: as of entry %llu, from base %llu%s\n", (unsigned long long)lsn,
	              (unsigned long long)base,
	              is_exact ? "" : "; its first reign gives all mailboxes a new UIDVALIDITY");
	return true;
}

/* backup_reader.c - a store whose journal is the backup's, and whose index is its own. */
#include "backup_reader.h"

#include <stdlib.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_packs.h"
#include "file.h"
#include "partition_files.h"
#include "store_backup.h"
#include "store_core.h"
#include "store_index.h"
#include "store_reader.h"

#define APPLY_ENTRIES 4000

static bool make_index(struct store *s, lsn_t base, lsn_t lsn, struct fault *why)
{
	const struct store_options o = { .dir = s->dir };
	char *index = must_printf("%s/index", s->dir);
	bool ok = file_make_dirs(index, 0700, why) && store_load_checkpoint(s, &o, base, why);

	while (ok && store_applied_lsn(s) < lsn)
		ok = store_apply_to(s, lsn, APPLY_ENTRIES, NULL, why) == STORE_OK;
	free(index);
	return ok;
}

/* The catalog is rebuilt in the scratch directory, so the backup is only read. */
static bool open_backup_packs(struct store *s, struct fault *why)
{
	return backup_packs_link(s->journal.dir, s->dir, why) && store_open_packs(s, s->dir, 0, false, why);
}

struct store *backup_reader_open(const char *dir, const char *scratch, lsn_t lsn, struct fault *why)
{
	struct store *s = must_calloc(1, sizeof(*s));
	lsn_t base;

	store_init(s, scratch);
	if (!backup_choose_base(dir, &lsn, &base, &s->journal, why)) {
		s->journal = (struct journal){ 0 }; /* it is not open */
		backup_reader_close(&s);
	} else if (!open_backup_packs(s, why) || !make_index(s, base, lsn, why)) {
		backup_reader_close(&s);
	}
	return s;
}

struct store *backup_reader_open_damaged(const char *dir, const char *scratch, lsn_t lsn, bool *is_damaged_r,
                                         struct fault *why)
{
	char *from = must_strdup(dir);
	const struct store_options o = { .dir = scratch };
	const struct restore_part part = { .options = &o, .name = "", .is_first = true, .from = from, .lsn = lsn };
	const struct restore_request r = {
		.server = "", .is_exact = true, .is_forced = true, .out = stderr, .is_damaged_r = is_damaged_r
	};
	struct store *s = store_restore(&part, 1, false, &r, why) ? store_open_reader(&o, NULL, why) : NULL;

	if (s == NULL)
		(void)store_remove_tree(scratch, JOURNAL_TREE_DEPTH + 1, NULL);
	free(from);
	return s;
}

bool backup_reader_lacks_segments(const struct store *s)
{
	return journal_gap(&s->journal) != NULL;
}

bool backup_reader_check_files(const char *dir, lsn_t lsn, struct fault *why)
{
	struct journal j;
	lsn_t base;
	bool ok;

	if (!backup_choose_base(dir, &lsn, &base, &j, why))
		return false;
	ok = backup_check_files(&j, base, lsn, why) ||
	     fault_context(why, "the backup is incomplete (--force tries it anyway)");
	journal_close(&j);
	return ok;
}

void backup_reader_close(struct store **sp)
{
	struct store *s = *sp;

	if (s == NULL)
		return;
	*sp = NULL;
	store_close_files(s);
	(void)store_remove_tree(s->dir, JOURNAL_TREE_DEPTH + 1, NULL);
	store_fini(s);
	free(s);
}

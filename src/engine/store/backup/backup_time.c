/* backup_time.c - relates the entries of a backup to the clock (backup_reader.h). */
#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_reader.h"
#include "checkpoint_file.h"
#include "entry.h"
#include "names.h"
#include "utc.h"

/* *TIME_R is 0 if the entry has none. */
static bool read_entry_time(struct journal *j, lsn_t lsn, uint64_t *time_r, struct fault *why)
{
	struct arena a = { 0 };
	struct bytes head, body;
	struct entry e;
	int64_t time = 0;
	const bool ok = journal_find(j, lsn, &head, &body, why) && entry_read(head, body, false, &a, &e, why);

	if (ok && e.operation.id.number != 0)
		time = e.operation.time;
	else if (ok && e.type == ENTRY_RETAIN)
		time = (int64_t)e.expunge.kept_at;
	else if (ok && e.type == ENTRY_RENAME && e.count > 0)
		(void)names_is_deleted(e.rename.names[0], NULL, &time);
	else if (ok)
		time = e.time;
	*time_r = time > 0 ? (uint64_t)time : 0;
	arena_fini(&a);
	return ok;
}

/* When the full backup was written, or later if its files have been copied. */
static uint64_t time_of_base(const char *folder, lsn_t base)
{
	char *path = checkpoint_path(folder, base);
	struct stat st;
	const uint64_t time = stat(path, &st) == 0 ? (uint64_t)st.st_mtime : UINT64_MAX;

	free(path);
	return time;
}

/* *LSN_R is 0 if BASE was made after TIME. */
static bool search_base(const char *dir, lsn_t base, uint64_t time, lsn_t *lsn_r, struct fault *why)
{
	struct journal j;
	bool ok = true, is_old_enough;
	uint64_t made = 0;
	lsn_t lsn = base;

	if (!backup_open_base(&j, dir, base, why))
		return false;
	is_old_enough = time_of_base(j.dir, base) <= time;
	while (lsn < j.last && (ok = read_entry_time(&j, lsn + 1, &made, why)) && made <= time) {
		is_old_enough = is_old_enough || made != 0;
		lsn++;
	}
	*lsn_r = is_old_enough ? lsn : 0;
	journal_close(&j);
	return ok;
}

bool backup_reader_entry_at(const char *dir, uint64_t time, lsn_t *lsn_r, struct fault *why)
{
	char text[UTC_TEXT];
	lsn_t *bases;
	size_t count;
	bool ok = true;

	if (!backup_require_bases(dir, &bases, &count, why))
		return false;
	*lsn_r = 0;
	for (size_t i = 0; ok && *lsn_r == 0 && i < count; i++)
		ok = search_base(dir, bases[i], time, lsn_r, why);
	free(bases);
	utc_text((int64_t)time, UTC_READABLE, text);
	return ok && (*lsn_r != 0 || fault_set(why, FAULT_CLIENT, "%s: no full backup is as old as %s", dir, text));
}

bool backup_reader_time_of(const char *dir, lsn_t lsn, uint64_t *time_r, struct fault *why)
{
	struct journal j;
	bool ok = true;
	lsn_t base;

	if (!backup_choose_base(dir, &lsn, &base, &j, why))
		return false;
	for (*time_r = 0; ok && *time_r == 0 && lsn > base; lsn--)
		ok = read_entry_time(&j, lsn, time_r, why);
	if (ok && *time_r == 0 && time_of_base(j.dir, base) != UINT64_MAX)
		*time_r = time_of_base(j.dir, base);
	journal_close(&j);
	return ok;
}

uint64_t backup_reader_oldest_time(const char *dir, uint64_t limit)
{
	struct fault ignored;
	lsn_t *bases;
	size_t count;

	if (!backup_list_bases(dir, &bases, &count, &ignored))
		return limit;
	for (size_t i = 0; i < count; i++) {
		char *folder = must_printf("%s/%016llx", dir, (unsigned long long)bases[i]);
		const uint64_t time = time_of_base(folder, bases[i]);

		limit = time < limit ? time : limit;
		free(folder);
	}
	free(bases);
	return limit;
}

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

uint64_t backup_base_time(const char *folder, lsn_t base)
{
	char *path = checkpoint_path(folder, base);
	struct stat st;
	const uint64_t time = stat(path, &st) == 0 ? (uint64_t)st.st_mtime : UINT64_MAX;

	free(path);
	return time;
}

struct base_search {
	lsn_t lsn;      /* 0: the base was made after the time */
	lsn_t later;    /* the first entry that is known to be later; 0: none */
	bool has_entry; /* one of its entries confirms the time of its files */
};

static bool search_base(const char *dir, lsn_t base, uint64_t time, struct base_search *found_r, struct fault *why)
{
	struct journal j;
	uint64_t made = 0;
	lsn_t lsn = base;
	bool ok = true;

	*found_r = (struct base_search){ 0 };
	if (!backup_open_base(&j, dir, base, why))
		return false;
	while (lsn < j.last && (ok = read_entry_time(&j, lsn + 1, &made, why)) && made <= time) {
		found_r->has_entry = found_r->has_entry || made != 0;
		lsn++;
	}
	found_r->lsn = found_r->has_entry || backup_base_time(j.dir, base) <= time ? lsn : 0;
	found_r->later = lsn < j.last ? lsn + 1 : 0;
	journal_close(&j);
	return ok;
}

/* Whether the base OLDER shows that BASE was made after TIME, by a clock that was behind. */
static bool is_base_misdated(const char *dir, lsn_t base, lsn_t older, uint64_t time)
{
	struct base_search found;
	struct fault ignored;

	return search_base(dir, older, time, &found, &ignored) &&
	       (found.lsn == 0 || (found.later != 0 && found.later <= base));
}

static void warn_of_gap(const char *dir, lsn_t last, FILE *warnings)
{
	char text[UTC_TEXT];
	struct fault ignored;
	uint64_t time = 0;

	(void)backup_reader_time_of(dir, last, &time, &ignored);
	utc_text((int64_t)time, UTC_READABLE, text);
	(void)fprintf(warnings,
	              "warning: %s has no states between %s and its next full backup, so the earlier one is used\n",
	              dir, text);
}

bool backup_reader_entry_at(const char *dir, uint64_t time, FILE *warnings, lsn_t *lsn_r, struct fault *why)
{
	char text[UTC_TEXT];
	lsn_t *bases;
	size_t count;
	bool ok = true;

	if (!backup_require_bases(dir, &bases, &count, why))
		return false;
	*lsn_r = 0;
	for (size_t i = 0; ok && *lsn_r == 0 && i < count; i++) {
		struct base_search found;

		ok = search_base(dir, bases[i], time, &found, why);
		*lsn_r = found.lsn;
		for (size_t k = i + 1; *lsn_r != 0 && !found.has_entry && k < count; k++)
			*lsn_r = is_base_misdated(dir, bases[i], bases[k], time) ? 0 : *lsn_r;
		if (ok && *lsn_r != 0 && found.later == 0 && i > 0 && bases[i - 1] > *lsn_r)
			warn_of_gap(dir, *lsn_r, warnings);
	}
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
	if (ok && *time_r == 0 && backup_base_time(j.dir, base) != UINT64_MAX)
		*time_r = backup_base_time(j.dir, base);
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
		const uint64_t time = backup_base_time(folder, bases[i]);

		limit = time < limit ? time : limit;
		free(folder);
	}
	free(bases);
	return limit;
}

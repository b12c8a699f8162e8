/* backup_set.c - all partitions are copied, a cut is taken, and what they lack of it is added. So no snapshot of an
 * index stays open while another partition is copied. */
#include "backup_set.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backup_base.h"
#include "backup_reader.h"
#include "file.h"

char *backup_set_path(const char *dir, size_t number, const char *name)
{
	return number == 0 ? must_strdup(dir) : must_printf("%s/partitions/%s", dir, name);
}

static bool has_other_partitions(const char *dir)
{
	return file_exists_in(dir, "partitions");
}

/* Whether DIR, which has no cut, is the backup of a single partition according to its manifest. */
static bool check_is_single(const char *dir, struct fault *why)
{
	struct backup_manifest m;
	bool ok = backup_manifest_read(dir, &m, why);

	if (ok && m.partitions > 1)
		ok = fault_set(
			why, FAULT_OPERATOR,
			"%s/cut is missing, and the backup had %llu partitions: repeat it, or restore each with --partition",
			dir, (unsigned long long)m.partitions);
	backup_manifest_fini(&m);
	return ok;
}

bool backup_set_read(const char *dir, lsn_t lsn, struct backup_cut *cut_r, struct fault *why)
{
	if (!backup_cut_read(dir, cut_r, why))
		return false;
	if (cut_r->count == 0 && !check_is_single(dir, why))
		return false;
	if (cut_r->count == 0 && has_other_partitions(dir))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s: no backup of all partitions was completed: repeat it, or restore each with --partition",
			dir);
	if (cut_r->count > 1)
		return lsn == 0 ||
		       fault_set(why, FAULT_CLIENT, "each partition has its own LSNs: --lsn needs --partition");
	cut_r->count = 1;
	cut_r->at[0].lsn = lsn;
	return true;
}

/* Whether partition I of the backup can be restored to the cut. */
static bool reaches_cut(const char *dir, const struct backup_cut *cut, size_t i, struct fault *why)
{
	char *path = backup_set_path(dir, i, cut->at[i].name);
	lsn_t lsn = cut->at[i].lsn, base;
	struct journal j;
	bool ok = backup_choose_base(path, &lsn, &base, &j, why);

	if (ok)
		journal_close(&j);
	free(path);
	return ok;
}

static bool back_up_numbered(const struct partition_options *all, size_t i, const char *dir,
                             const struct backup_request *r, struct fault *why)
{
	char *path = backup_set_path(dir, i, all->names[i]);
	bool ok;

	(void)fprintf(r->out, "partition %s\n", all->names[i]);
	ok = store_backup(&all->at[i], path, r, why);
	free(path);
	return ok;
}

bool backup_set_make(const struct partition_options *all, const char *dir, const struct backup_request *r,
                     struct fault *why)
{
	struct backup_cut cut;
	bool ok = true;

	if (all->count == 1 && !has_other_partitions(dir) && backup_cut_read(dir, &cut, why) && cut.count == 0)
		return store_backup(&all->at[0], dir, r, why) && store_backup_record(dir, &r->run, 1, why);
	for (size_t i = 0; ok && i < all->count; i++)
		ok = back_up_numbered(all, i, dir, r, why);
	ok = ok && backup_cut_take(all, &cut, why);
	for (size_t i = 0; ok && i < all->count; i++) {
		if (!reaches_cut(dir, &cut, i, why))
			ok = back_up_numbered(all, i, dir, r, why) && reaches_cut(dir, &cut, i, why);
	}
	ok = ok && backup_cut_write(dir, &cut, why);
	for (size_t i = all->count; ok && i > 0; i--) {
		char *path = backup_set_path(dir, i - 1, all->names[i - 1]);

		ok = store_backup_record(path, &r->run, all->count, why);
		free(path);
	}
	return ok || fault_context(why, "the backup is not complete, repeat it");
}

bool backup_set_mark_damage(const struct partition_options *all, const char *dir)
{
	bool has_marked = false;

	for (size_t i = 0; i < all->count; i++) {
		char *path = backup_set_path(dir, i, all->names[i]);

		has_marked = backup_mark_damaged_bases(path) || has_marked;
		free(path);
	}
	return has_marked;
}

bool backup_set_verify(const char *dir, FILE *out, uint64_t *problems_r, struct fault *why)
{
	struct backup_cut cut;

	if (!backup_set_read(dir, 0, &cut, why))
		return false;
	if (cut.count == 1)
		return store_backup_verify(dir, out, problems_r, why);
	*problems_r = 0;
	for (size_t i = 0; i < cut.count; i++) {
		char *path = backup_set_path(dir, i, cut.at[i].name);
		uint64_t problems = 0;

		(void)fprintf(out, "partition %s\n", cut.at[i].name);
		if (!store_backup_verify(path, out, &problems, why) || !reaches_cut(dir, &cut, i, why)) {
			(void)fprintf(out, "%s\n", why->what);
			problems++;
		}
		*problems_r += problems;
		free(path);
	}
	return true;
}

/* The caller frees FROM. */
static struct restore_part part_of(const struct partition_options *all, size_t number, const char *dir, lsn_t lsn)
{
	return (struct restore_part){ .options = &all->at[number],
		                      .name = all->names[number],
		                      .is_first = number == 0,
		                      .from = backup_set_path(dir, number, all->names[number]),
		                      .lsn = lsn };
}

static bool rewind_part(struct restore_part *part, const struct restore_request *r, struct fault *why)
{
	lsn_t found = part->lsn;

	if (r->until != 0 && !backup_reader_entry_at(part->from, r->until, r->out, &found, why))
		return false;
	if (part->lsn == 0 || found < part->lsn)
		part->lsn = found;
	return true;
}

bool backup_set_restore_one(const struct partition_options *all, size_t number, const struct restore_request *r,
                            struct fault *why)
{
	struct restore_part part = part_of(all, number, r->dir, r->lsn);
	bool ok = rewind_part(&part, r, why) && store_restore(&part, 1, false, r, why);

	free(part.from);
	return ok;
}

/* Sets the LSN of each partition that the cut has. */
static bool match_cut(const struct partition_options *all, const struct backup_cut *cut,
                      const lsn_t *lsns[PARTITIONS_MAX], struct fault *why)
{
	lsns[0] = &cut->at[0].lsn;
	for (size_t i = 1; i < cut->count; i++) {
		size_t k = 1;

		while (k < all->count && strcmp(all->names[k], cut->at[i].name) != 0)
			k++;
		if (k == all->count)
			return fault_set(
				why, FAULT_OPERATOR,
				"the backup has a partition \"%s\": configure partition-%s after the first partition, or as many writers as the backup has",
				cut->at[i].name, cut->at[i].name);
		lsns[k] = &cut->at[i].lsn;
	}
	return true;
}

bool backup_set_restore(const struct partition_options *all, const struct restore_request *r, struct fault *why)
{
	const lsn_t *lsns[PARTITIONS_MAX] = { NULL };
	struct restore_part parts[PARTITIONS_MAX];
	struct backup_cut cut;
	size_t count = 0;
	bool ok = backup_set_read(r->dir, r->lsn, &cut, why) && match_cut(all, &cut, lsns, why);

	for (size_t i = 0; ok && i < all->count; i++) {
		if (lsns[i] != NULL)
			parts[count++] = part_of(all, i, r->dir, *lsns[i]);
		else
			ok = store_restore_check_empty(&all->at[i], why);
	}
	for (size_t i = 0; ok && i < count; i++)
		ok = rewind_part(&parts[i], r, why);
	ok = ok && store_restore(parts, count, all->count > 1, r, why);
	for (size_t i = 0; ok && i < all->count; i++) {
		if (lsns[i] == NULL)
			(void)fprintf(
				r->out,
				"partition %s\nnot in the backup: `roost replace --yes` lets the member start with it empty\n",
				all->names[i]);
	}
	while (count > 0)
		free(parts[--count].from);
	return ok;
}

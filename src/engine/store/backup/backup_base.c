/* backup_base.c - the bases of a backup: which there are, and what belongs to each. */
#include "backup_base.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_damage.h"
#include "backup_manifest.h"
#include "backup_packs.h"
#include "checkpoint_file.h"
#include "entry.h"
#include "file.h"
#include "partition_files.h"

bool backup_list_bases(const char *dir, lsn_t **lsns_r, size_t *count_r, struct fault *why)
{
	return store_list_lsns(dir, "", lsns_r, count_r, why);
}

bool backup_require_bases(const char *dir, lsn_t **lsns_r, size_t *count_r, struct fault *why)
{
	if (!backup_list_bases(dir, lsns_r, count_r, why))
		return false;
	if (*count_r > 0)
		return true;
	free(*lsns_r);
	return fault_set(
		why, FAULT_OPERATOR,
		"%s: contains no full backup; name the directory of one member's backup, which may be below it", dir);
}

/* A base is renamed first, so that an interruption leaves no incomplete one. The next call deletes the rest. A
 * link to a base that the operator has moved elsewhere is neither counted nor deleted. */
bool backup_prune_bases(const char *dir, size_t keep, FILE *out, struct fault *why)
{
	char *doomed = must_printf("%s/base.deleting", dir);
	lsn_t *bases = NULL;
	size_t count = 0;
	bool ok = store_remove_tree(doomed, JOURNAL_TREE_DEPTH, why) && backup_list_bases(dir, &bases, &count, why);

	for (size_t i = 0; ok && i < count; i++) {
		char *path = must_printf("%s/%016llx", dir, (unsigned long long)bases[i]);
		struct stat st;
		const bool is_own = lstat(path, &st) == 0 && S_ISDIR(st.st_mode);

		if (is_own && keep > 0) {
			keep -= backup_damage_exists(path) ? 0 : 1;
		} else if (is_own) {
			ok = (rename(path, doomed) == 0 ||
			      fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be deleted", path)) &&
			     file_sync_dir(dir, why) && store_remove_tree(doomed, JOURNAL_TREE_DEPTH, why);
			if (ok)
				(void)fprintf(out, "full backup %llu: deleted\n", (unsigned long long)bases[i]);
		}
		free(path);
	}
	free(bases);
	free(doomed);
	return ok;
}

bool backup_open_base(struct journal *j, const char *dir, lsn_t base, struct fault *why)
{
	char *path = must_printf("%s/%016llx", dir, (unsigned long long)base);
	bool ok = journal_open(j, path, SEGMENT_DEFAULT, true, entry_check, why);

	if (ok && j->last < base)
		ok = fault_set(why, FAULT_OPERATOR, "%s: its segments end with entry %llu", path,
		               (unsigned long long)j->last);
	if (!ok)
		journal_close(j);
	free(path);
	return ok;
}

bool backup_check_files(const struct journal *j, lsn_t base, lsn_t lsn, struct fault *why)
{
	char *path = checkpoint_path(j->dir, base);
	bool ok = access(path, F_OK) == 0 || fault_set(why, FAULT_OPERATOR, "%s is missing", path);

	free(path);
	for (size_t i = 0; ok && i < j->count && j->segments[i]->first <= lsn; i++) {
		if (j->segments[i]->is_absent)
			ok = fault_set(why, FAULT_OPERATOR, "%s is missing or unreadable", j->segments[i]->path);
	}
	return ok && backup_packs_check_files(j->dir, why);
}

/* Whether BASE, which ends with LAST, is as new as the manifest requires. A base that is not listed yet may end before
 * the listed one, if the server was restored to an earlier point. */
static bool check_is_newest(const char *dir, lsn_t base, lsn_t last, struct fault *why)
{
	struct backup_manifest m;
	bool ok = backup_manifest_read(dir, &m, why);

	if (ok && m.base_count > 0 && base < m.bases[0].base)
		ok = fault_set(why, FAULT_OPERATOR,
		               "%s/%016llx: the newest full backup is missing; --lsn restores an older one", dir,
		               (unsigned long long)m.bases[0].base);
	else if (ok && last < backup_manifest_last(&m, base))
		ok = fault_set(
			why, FAULT_OPERATOR,
			"%s: the files with entries %llu to %llu are missing; --lsn %llu restores the state before them",
			dir, (unsigned long long)last + 1, (unsigned long long)backup_manifest_last(&m, base),
			(unsigned long long)last);
	backup_manifest_fini(&m);
	return ok;
}

bool backup_choose_base(const char *dir, lsn_t *lsn, lsn_t *base_r, struct journal *j, struct fault *why)
{
	lsn_t *bases, base = 0;
	size_t count;

	if (!backup_require_bases(dir, &bases, &count, why))
		return false;
	for (size_t i = 0; i < count && base == 0; i++) {
		if (*lsn == 0 || bases[i] <= *lsn)
			base = bases[i];
	}
	free(bases);
	if (base == 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s: no full backup is that old; `roost backup --verify` lists the available entries",
		                 dir);
	if (!backup_open_base(j, dir, base, why))
		return false;
	if (*lsn == 0 && !check_is_newest(dir, base, j->last, why)) {
		journal_close(j);
		return false;
	}
	if (*lsn == 0)
		*lsn = j->last;
	*base_r = base;
	if (*lsn <= j->last)
		return true;
	(void)fault_set(why, FAULT_OPERATOR, "%s: full backup %llu ends with entry %llu", dir, (unsigned long long)base,
	                (unsigned long long)j->last);
	journal_close(j);
	return false;
}

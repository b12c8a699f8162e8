/* restore_source.c - the index of each partition is rebuilt in a temporary directory. */
#include "restore_source.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_reader.h"
#include "backup_set.h"

/* Sets *LSN to the entry that A asks for in the partition at PATH, whose latest state is at *LSN. */
static bool choose_entry(struct restore_source *s, const struct restore_selection *a, const char *path, lsn_t *lsn,
                         struct fault *why)
{
	lsn_t found;

	if (a->lsn != 0)
		return backup_reader_time_of(path, a->lsn, &s->time, why);
	if (a->until == 0)
		return true;
	if (!backup_reader_entry_at(path, a->until, &found, why))
		return false;
	*lsn = *lsn != 0 && *lsn < found ? *lsn : found;
	s->time = s->time < a->until ? s->time : a->until;
	return true;
}

/* PATH is given. */
static bool add_backup_reader(struct restore_source *s, const struct restore_selection *a, char *path, lsn_t lsn,
                              struct fault *why)
{
	struct store_set *set = &s->stores;
	const char *tmp = getenv("TMPDIR");
	char *scratch = must_printf("%s/roost-restore.XXXXXX", tmp == NULL ? "/var/tmp" : tmp);
	bool ok = choose_entry(s, a, path, &lsn, why) && (a->is_forced || backup_reader_check_files(path, lsn, why)) &&
	          (mkdtemp(scratch) != NULL ||
	           fault_set(why, FAULT_OPERATOR, "cannot create %s: set TMPDIR to a writable directory", scratch));

	ok = ok && (set->stores[set->count] = backup_reader_open(path, scratch, lsn, why)) != NULL;
	set->count += ok;
	free(scratch);
	free(path);
	return ok;
}

static bool open_named_backup(const struct restore_selection *a, struct restore_source *s, struct fault *why)
{
	char *path = backup_set_path(a->from, 1, a->partition);
	struct backup_cut cut;

	if (access(path, F_OK) == 0)
		return add_backup_reader(s, a, path, a->lsn, why);
	free(path);
	if (!backup_cut_read(a->from, &cut, why))
		return false;
	if (cut.count > 0 && strcmp(cut.at[0].name, a->partition) != 0)
		return fault_set(why, FAULT_CLIENT, "the backup has no partition %s", a->partition);
	return add_backup_reader(s, a, must_strdup(a->from), a->lsn, why);
}

/* All partitions are read, as a user's folders may be on several. */
static bool open_backup(const struct restore_selection *a, struct restore_source *s, struct fault *why)
{
	struct backup_cut cut;
	bool ok;

	if (a->partition != NULL)
		return open_named_backup(a, s, why);
	ok = backup_set_read(a->from, a->lsn, &cut, why);
	for (size_t i = 0; ok && i < cut.count; i++)
		ok = add_backup_reader(s, a, backup_set_path(a->from, i, cut.at[i].name), cut.at[i].lsn, why);
	return ok;
}

bool restore_source_open(struct restore_source *s, const struct restore_selection *a, struct fault *why)
{
	struct backup_manifest m;

	*s = (struct restore_source){ .stores.config = a->config };
	if (backup_manifest_read(a->from, &m, why))
		s->time = m.run.time;
	backup_manifest_fini(&m);
	return open_backup(a, s, why);
}

void restore_source_close(struct restore_source *s)
{
	for (size_t i = 0; i < s->stores.count; i++)
		backup_reader_close(&s->stores.stores[i]);
}

/* restore_source.c - the index of each partition is rebuilt in a temporary directory. */
#include "restore_source.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_reader.h"
#include "backup_set.h"
#include "backup_settings.h"
#include "restore_identity.h"
#include "store_archived.h"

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
	const char *scratch = NULL;
	bool ok = choose_entry(s, a, path, &lsn, why) && (a->is_forced || backup_reader_check_files(path, lsn, why)) &&
	          (scratch = backup_settings_scratch(&s->arena, why)) != NULL;

	ok = ok && (set->stores[set->count] = backup_reader_open(path, scratch, lsn, why)) != NULL;
	if (ok)
		store_use_archive(set->stores[set->count++], s->archive);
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

static bool open_point(struct restore_source *s, struct restore_selection a, struct repository *r,
                       const struct backup_point *p, enum repository_download what, struct fault *why)
{
	a.until = 0;
	s->time = p->time;
	a.from = repository_download_scratch(r, p, what, what == DOWNLOAD_INDEX ? "search" : "user", &s->arena, why);
	return a.from != NULL && open_backup(&a, s, why);
}

static bool rate_point(const struct restore_selection *a, struct repository *r, const struct backup_point *p,
                       enum restore_match *match_r, struct fault *why)
{
	struct restore_source index = { .stores.config = a->config };
	struct store_view *v = NULL;
	const bool ok = open_point(&index, *a, r, p, DOWNLOAD_INDEX, why) &&
	                (v = store_set_view(&index.stores, why)) != NULL &&
	                restore_identity_match(a, v, p->time, match_r, why);

	store_view_close(&v);
	restore_source_close(&index);
	return ok || fault_context(why, "the backup of %s (--server chooses another)", p->server);
}

/* The user may have been on any server. Of two backups that have the user, the later one is taken. */
static const struct backup_point *find_point(const struct restore_selection *a, struct repository *r, struct fault *why)
{
	enum restore_match best = RESTORE_MATCH_NONE, match = RESTORE_MATCH_NONE;
	const struct backup_point *found;
	struct backup_points chosen;

	if (!repository_choose(r, a->server, a->until, false, NULL, &chosen, why))
		return NULL;
	found = chosen.at;
	for (size_t i = 0; chosen.count > 1 && i < chosen.count; i++) {
		if (!rate_point(a, r, &chosen.at[i], &match, why))
			return NULL;
		if (match > best || (match == best && chosen.at[i].time > found->time)) {
			found = &chosen.at[i];
			best = match;
		}
	}
	if (chosen.count == 1 || best != RESTORE_MATCH_NONE)
		return found;
	(void)fault_set(why, FAULT_CLIENT, "no server's backup has %s; --until chooses an earlier one",
	                a->user != NULL ? a->user : a->mailbox);
	return NULL;
}

static bool open_repository_source(struct restore_source *s, const struct restore_selection *a, struct fault *why)
{
	const struct backup_point *p;
	struct repository r;
	const bool ok = repository_open(&r, a->settings, why) && (p = find_point(a, &r, why)) != NULL &&
	                backup_settings_open_archive_of(&r, p, &s->arena, &s->archive, why) &&
	                open_point(s, *a, &r, p, a->is_forced ? DOWNLOAD_INTACT : DOWNLOAD_ALL, why);

	repository_close(&r);
	return ok;
}

bool restore_source_open(struct restore_source *s, const struct restore_selection *a, struct fault *why)
{
	struct backup_manifest m;

	*s = (struct restore_source){ .stores.config = a->config };
	if (a->from == NULL)
		return open_repository_source(s, a, why);
	if (backup_manifest_read(a->from, &m, why))
		s->time = m.run.time;
	backup_manifest_fini(&m);
	return backup_settings_open_archive(a->settings, NULL, &s->arena, &s->archive, why) && open_backup(a, s, why);
}

void restore_source_close(struct restore_source *s)
{
	for (size_t i = 0; i < s->stores.count; i++)
		backup_reader_close(&s->stores.stores[i]);
	arena_fini(&s->arena);
}

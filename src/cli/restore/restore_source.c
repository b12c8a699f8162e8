/* restore_source.c - the index of each partition is rebuilt in a temporary directory. */
#include "restore_source.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_reader.h"
#include "backup_set.h"
#include "backup_settings.h"
#include "cluster_backup.h"
#include "restore_identity.h"
#include "store_archived.h"
#include "utc.h"

#define MAX_SEARCHED_POINTS 50
#define POINTS_BEFORE_DELETION 2 /* of each server; the later one may have begun in the same second */

/* Sets *LSN to the entry that A asks for in the partition at PATH, whose latest state is at *LSN. */
static bool choose_entry(struct restore_source *s, const struct restore_selection *a, const char *path, lsn_t *lsn,
                         struct fault *why)
{
	lsn_t found;

	if (a->lsn != 0)
		return backup_reader_time_of(path, a->lsn, &s->time, why);
	if (a->until == 0)
		return true;
	if (!backup_reader_entry_at(path, a->until, stderr, &found, why))
		return false;
	*lsn = *lsn != 0 && *lsn < found ? *lsn : found;
	s->time = s->time < a->until ? s->time : a->until;
	return true;
}

/* For --force, if the segments at PATH cannot be read as they are. */
static struct store *open_damaged_backup(struct restore_source *s, const char *path, lsn_t lsn, struct fault *why)
{
	const char *scratch = backup_settings_scratch(&s->arena, why);
	bool is_damaged = false;
	struct store *store = scratch != NULL ? backup_reader_open_damaged(path, scratch, lsn, &is_damaged, why) : NULL;

	if (is_damaged)
		restore_report_losses();
	return store;
}

/* PATH is given. */
static bool add_backup_reader(struct restore_source *s, const struct restore_selection *a, char *path, lsn_t lsn,
                              struct fault *why)
{
	struct store_set *set = &s->stores;
	const char *scratch = NULL;
	bool ok = choose_entry(s, a, path, &lsn, why) && (a->is_forced || backup_reader_check_files(path, lsn, why)) &&
	          (scratch = backup_settings_scratch(&s->arena, why)) != NULL;
	struct store *store = ok ? backup_reader_open(path, scratch, lsn, why) : NULL;

	if (ok && a->is_forced && (store == NULL || backup_reader_lacks_segments(store))) {
		backup_reader_close(&store);
		store = open_damaged_backup(s, path, lsn, why);
	}
	ok = (set->stores[set->count] = store) != NULL;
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

static int compare_newest_first(const void *a, const void *b)
{
	const struct backup_point *x = a, *y = b;

	if (x->time != y->time)
		return x->time < y->time ? 1 : -1;
	return (x->serial < y->serial) - (x->serial > y->serial);
}

struct point_search {
	const struct restore_selection *selection;
	struct repository *repository;
	struct backup_points all; /* the newest first */
	bool *is_rated;           /* for each of them */
	size_t tries;
};

static bool has_wanted_tree(struct point_search *s, struct backup_point *p)
{
	const struct restore_selection *a = s->selection;
	enum restore_match match = RESTORE_MATCH_NONE;
	char time[UTC_TEXT];
	struct fault why;

	if (s->is_rated[p - s->all.at] || (a->until != 0 && p->time > a->until))
		return false;
	s->is_rated[p - s->all.at] = true;
	s->tries++;
	utc_text((int64_t)p->time, UTC_READABLE, time);
	if (!repository_load(s->repository, p, &why) || !rate_point(a, s->repository, p, &match, &why)) {
		(void)fprintf(stderr, "roost restore: the backup made at %s is skipped: %s\n", time, why.what);
		return false;
	}
	if (match != RESTORE_MATCH_NONE)
		(void)fprintf(stderr, "roost restore: the last backup that has %s is that of %s, made at %s%s\n",
		              a->user != NULL ? a->user : a->mailbox, p->server, time,
		              p->is_incomplete ? ", and is incomplete" : "");
	return match != RESTORE_MATCH_NONE;
}

/* A user's last backup is normally one of the last that the servers made before a deletion. */
static const struct backup_point *find_point_before_deletion(struct point_search *s, size_t servers)
{
	const struct restore_deletions deletions = restore_identity_deletions(s->selection);

	for (size_t i = 0; i < deletions.count; i++) {
		size_t left = POINTS_BEFORE_DELETION * servers;

		for (struct backup_point *p = s->all.at; left > 0 && p < s->all.at + s->all.count; p++) {
			if (p->time > deletions.times[i])
				continue;
			if (has_wanted_tree(s, p))
				return p;
			left--;
		}
	}
	return NULL;
}

/* Each try downloads an index, so the search is limited. NEWEST do not have the tree. */
static const struct backup_point *find_earlier_point(const struct restore_selection *a, struct repository *r,
                                                     const struct backup_points *newest, struct fault *why)
{
	const char *name = a->user != NULL ? a->user : a->mailbox;
	struct point_search s = { .selection = a, .repository = r };
	const struct backup_point *found;
	char time[UTC_TEXT];

	if (!repository_points(r, a->server, &s.all, why))
		return NULL;
	qsort(s.all.at, s.all.count, sizeof(*s.all.at), compare_newest_first);
	s.is_rated = arena_array(&r->arena, s.all.count + 1, sizeof(*s.is_rated));
	for (size_t i = 0; i < s.all.count; i++) {
		found = repository_point_of(newest, s.all.at[i].server, why);
		s.is_rated[i] = found != NULL && found->serial == s.all.at[i].serial;
	}
	if (a->user != NULL && (found = find_point_before_deletion(&s, newest->count)) != NULL)
		return found;
	s.tries = 0;
	for (struct backup_point *p = s.all.at; p < s.all.at + s.all.count; p++) {
		if (s.tries == MAX_SEARCHED_POINTS) {
			utc_text((int64_t)p->time, UTC_READABLE, time);
			(void)fault_set(
				why, FAULT_CLIENT,
				"no server's backup has %s among the last %d; `--until %s` continues the search", name,
				MAX_SEARCHED_POINTS, time);
			return NULL;
		}
		if (has_wanted_tree(&s, p))
			return p;
	}
	(void)fault_set(why, FAULT_CLIENT, "no server's backup has %s", name);
	return NULL;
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
	if (a->user == NULL && a->mailbox == NULL)
		return found;
	/* Rating downloads the index a second time, which one server need not do for a user who was never deleted. */
	if (chosen.count == 1 && a->user != NULL && restore_identity_deletions(a).count == 0)
		return found;
	for (size_t i = 0; i < chosen.count; i++) {
		/* The only candidate is opened anyway, so that --force can be of help. */
		if (!rate_point(a, r, &chosen.at[i], &match, why))
			return chosen.count == 1 ? found : NULL;
		if (match > best || (match == best && chosen.at[i].time > found->time)) {
			found = &chosen.at[i];
			best = match;
		}
	}
	return best != RESTORE_MATCH_NONE ? found : find_earlier_point(a, r, &chosen, why);
}

static bool open_repository_source(struct restore_source *s, const struct restore_selection *a, struct fault *why)
{
	const struct backup_point *p = NULL;
	struct repository r;
	const bool ok = repository_open(&r, a->settings, why) && (p = find_point(a, &r, why)) != NULL &&
	                backup_settings_open_archive_of(&r, p, &s->arena, &s->archive, why) &&
	                open_point(s, *a, &r, p, a->is_forced ? DOWNLOAD_INTACT : DOWNLOAD_ALL, why);

	if (ok)
		s->server = arena_str(&s->arena, bytes_of(p->server));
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

static struct backup_point *last_point_until(const struct backup_points *all, uint64_t until, size_t skip,
                                             struct fault *why)
{
	for (size_t i = all->count; i-- > 0;) {
		if ((until == 0 || all->at[i].time <= until) && skip-- == 0)
			return &all->at[i];
	}
	(void)fault_set(why, FAULT_CLIENT, "it has no backup from that time");
	return NULL;
}

bool restore_source_open_index(struct restore_source *s, const struct restore_selection *a, const char *server,
                               uint64_t until, size_t skip, struct fault *why)
{
	struct restore_selection all_partitions = *a;
	struct backup_points all;
	struct backup_point *p;
	struct repository r;
	bool ok;

	*s = (struct restore_source){ .stores.config = a->config };
	all_partitions.partition = NULL;
	all_partitions.lsn = 0;
	ok = repository_open(&r, a->settings, why) && repository_points(&r, server, &all, why) &&
	     (p = last_point_until(&all, until, skip, why)) != NULL && repository_load(&r, p, why) &&
	     open_point(s, all_partitions, &r, p, DOWNLOAD_INDEX, why);
	repository_close(&r);
	return ok;
}

void restore_source_close(struct restore_source *s)
{
	for (size_t i = 0; i < s->stores.count; i++)
		backup_reader_close(&s->stores.stores[i]);
	arena_fini(&s->arena);
}

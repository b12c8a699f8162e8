/* repository_prune.c - a point refers only to chunks of its own serial, and to those of its predecessor. An older chunk
 * that the oldest kept points do not refer to is therefore garbage forever, however late it is deleted. */
#include <string.h>

#include "clock.h"
#include "repository_private.h"

#define MAX_COUNTED_GAP_S 86400
#define PRUNED_SHARE 32 /* points are deleted in batches, because pruning the archive's copy reads all of them */

/* Whether P can replace the points before it. One that a restored copy of the cluster has added cannot. */
static bool is_known_as_own(struct repository *r, struct backup_point *p, bool *is_unavailable_r)
{
	struct fault why;

	if (repository_load(r, p, &why))
		return point_number(p->record, "restored") == 0;
	*is_unavailable_r = why.kind == FAULT_TRANSIENT;
	return !*is_unavailable_r;
}

/* The last point that is at least backup_keep_s old is kept, and so are NEWEST and its predecessor. A long gap between
 * two points counts little, so neither a clock that jumps nor a long outage makes everything expire. */
static size_t count_expired(const struct repository_run *run, const struct backup_points *all, uint64_t newest)
{
	const uint64_t keep = config_number(run->repository->config, "backup_keep_s");
	const uint64_t interval = config_number(run->repository->config, "backup_interval_s");
	const uint64_t max_gap = interval > MAX_COUNTED_GAP_S ? interval : MAX_COUNTED_GAP_S;
	uint64_t age = 0, later = (uint64_t)clock_wall_s();
	bool is_unavailable = false;

	for (size_t i = all->count; i-- > 1 && !is_unavailable;) {
		struct backup_point *p = &all->at[i];

		if (p->time > later)
			continue;
		age += later - p->time < max_gap ? later - p->time : max_gap;
		later = p->time;
		if (age >= keep && p->time <= run->cutoff && p->serial < newest && all->at[i - 1].serial != p->serial &&
		    is_known_as_own(run->repository, p, &is_unavailable))
			return i;
	}
	return 0;
}

void point_note_chunks(const json_t *record, struct map *names)
{
	json_t *part, *file;
	size_t i, k;

	chunks_note(json_object_get(record, "archived"), names);
	json_array_foreach (json_object_get(record, "partitions"), i, part) {
		json_array_foreach (json_object_get(part, "files"), k, file) {
			chunks_note(json_object_get(file, "chunks"), names);
		}
	}
}

uint64_t chunk_serial(const char *name)
{
	const struct bytes digits = bytes_sub(bytes_of(strrchr(name, '/')), 1, POINT_SERIAL_DIGITS);
	uint64_t serial;

	return bytes_starts(bytes_of(name), BYTES_LIT(REPOSITORY_CHUNKS)) && bytes_to_u64(digits, INT64_MAX, &serial)
	               ? serial
	               : 0;
}

/* Delete the server's chunks with serials from FIRST to LAST, unless they are in USED. */
static bool delete_unused_chunks(struct repository_run *run, uint64_t first, uint64_t last, const struct map *used,
                                 size_t *count_r, struct fault *why)
{
	struct repository *r = run->repository;
	struct repository_listing l;
	const char **names;

	*count_r = 0;
	if (!repository_list(r, arena_printf(&r->arena, REPOSITORY_CHUNKS "%s/", run->server), &l, why))
		return false;
	names = arena_array(&r->arena, l.count + 1, sizeof(*names));
	for (size_t i = 0; i < l.count; i++) {
		const uint64_t serial = chunk_serial(l.at[i].name);

		if (serial >= first && serial <= last && map_get(used, bytes_of(l.at[i].name)) == NULL)
			names[(*count_r)++] = l.at[i].name;
	}
	return repository_delete_all(r, names, *count_r, why);
}

static bool prune_chunks(struct repository_run *run, const struct backup_points *kept, size_t *count_r,
                         struct fault *why)
{
	struct map used = { 0 };
	bool ok;

	*count_r = 0;
	for (size_t i = 0; i < kept->count && kept->at[i].serial <= kept->at[0].serial + 1; i++) {
		/* Behind a damaged point, the chunks wait until it has expired too. */
		if (!repository_load(run->repository, &kept->at[i], why)) {
			map_fini(&used);
			return why->kind != FAULT_TRANSIENT;
		}
		point_note_chunks(kept->at[i].record, &used);
	}
	ok = delete_unused_chunks(run, 1, kept->at[0].serial - 1, &used, count_r, why);
	map_fini(&used);
	return ok;
}

static void drop_expired_points(struct repository_run *run, struct backup_points *all, size_t expired)
{
	all->at += expired;
	all->count -= expired;
	run->kept_from = all->at[0].serial;
}

/* Delete the first EXPIRED of ALL, and remove them from it. */
static bool prune_points(struct repository_run *run, struct backup_points *all, size_t expired, struct fault *why)
{
	struct repository *r = run->repository;
	const char **names = arena_array(&r->arena, expired + all->mark_count + 1, sizeof(*names));
	size_t count = 0;

	if (expired == 0)
		return true;
	for (; count < expired; count++)
		names[count] = all->at[count].name;
	drop_expired_points(run, all, expired);
	if (!repository_prune_archive(run, all->at[0].serial, why) || !repository_delete_all(r, names, count, why))
		return false;
	count = 0;
	for (size_t i = 0; i < all->mark_count; i++) {
		if (all->marks[i].last < all->at[0].serial)
			names[count++] = all->marks[i].name;
	}
	return repository_delete_all(r, names, count, why);
}

/* A holder that compares its copy meanwhile would take the deleted objects for lost, and fetch them again. */
bool repository_prune(struct repository_run *run, struct fault *why)
{
	struct backup_points all = run->points;
	const size_t expired = count_expired(run, &all, run->point.serial);
	size_t chunks;

	if (expired > all.count / PRUNED_SHARE) {
		if (config_words(run->repository->config, "backup_holders").n > 0)
			drop_expired_points(run, &all, expired);
		else if (!prune_points(run, &all, expired, why) || !prune_chunks(run, &all, &chunks, why))
			return false;
	}
	return repository_hold_archive(run, &all, why);
}

/* Chunks can outlast their point, if it expires while it is being fetched, or if a deletion is interrupted. A copy that
 * lacks the point KEPT_FROM is still being filled, and may need its older chunks. */
bool repository_expire(struct repository *r, const char *server, uint64_t kept_from, uint64_t cutoff, struct fault *why)
{
	struct repository_run run = { .repository = r, .server = server };
	struct backup_points all;
	size_t expired = 0, chunks;

	if (!repository_points(r, server, &all, why))
		return false;
	while (expired + 2 < all.count && all.at[expired].serial < kept_from && all.at[expired].time <= cutoff)
		expired++;
	if (expired == 0 && (all.count == 0 || all.at[0].serial != kept_from))
		return true;
	return prune_points(&run, &all, expired, why) && prune_chunks(&run, &all, &chunks, why);
}

/* Each failed run leaves a checkpoint that no later one can use, and these would take all space that becomes free. If
 * this process is frozen and deletes a chunk that a later run has stored again, the next run finds it missing. */
static bool prune_abandoned_chunks(struct repository_run *run, size_t *count_r, struct fault *why)
{
	const struct map none = { 0 };

	return delete_unused_chunks(run, run->point.serial, run->point.serial, &none, count_r, why);
}

bool repository_make_room(struct repository_run *run)
{
	size_t expired = 0, chunks = 0, abandoned = 0, complete;
	struct backup_points all;
	struct fault ignored;

	if (!run->repository->may_delete || run->point.serial == 0 ||
	    !repository_points(run->repository, run->server, &all, &ignored) ||
	    (all.count > 0 && all.at[all.count - 1].serial >= run->point.serial))
		return false;
	for (complete = all.count; complete > 0 && all.at[complete - 1].is_incomplete;)
		complete--;
	if (complete > 0)
		expired = count_expired(run, &all, all.at[complete - 1].serial);
	return prune_abandoned_chunks(run, &abandoned, &ignored) && prune_points(run, &all, expired, &ignored) &&
	       (all.count == 0 || prune_chunks(run, &all, &chunks, &ignored)) && expired + chunks > 0;
}

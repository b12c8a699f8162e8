/* repository_prune.c - a point refers only to chunks of its own serial, and to those of its predecessor. An older chunk
 * that the oldest kept points do not refer to is therefore garbage forever, however late it is deleted. */
#include <string.h>

#include "repository_private.h"

#define MAX_COUNTED_GAP_S 86400
#define PRUNED_SHARE 32 /* points are deleted in batches, because pruning the archive's copy reads all of them */

/* The last point that is at least backup_keep_s old is kept, and so is the run's predecessor. A long gap between two
 * points counts little, so neither a clock that jumps nor a long outage makes everything expire. */
static size_t count_expired(const struct repository_run *run, const struct backup_points *all)
{
	const uint64_t keep = config_number(run->repository->config, "backup_keep_s");
	const uint64_t interval = config_number(run->repository->config, "backup_interval_s");
	const uint64_t max_gap = interval > MAX_COUNTED_GAP_S ? interval : MAX_COUNTED_GAP_S;
	uint64_t age = 0, later = run->point.time;

	for (size_t i = all->count; i-- > 0;) {
		const struct backup_point *p = &all->at[i];

		if (p->serial >= run->point.serial || p->time > later)
			continue;
		age += later - p->time < max_gap ? later - p->time : max_gap;
		later = p->time;
		if (age >= keep && (i == 0 || all->at[i - 1].serial != p->serial))
			return i;
	}
	return 0;
}

static void note_point_chunks(const json_t *record, struct map *names)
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

static bool prune_chunks(struct repository_run *run, const struct backup_points *kept, struct fault *why)
{
	struct map used = { 0 };
	bool ok = true;

	for (size_t i = 0; i < kept->count && kept->at[i].serial <= kept->at[0].serial + 1; i++) {
		/* Behind a damaged point, the chunks wait until it has expired too. */
		if (!repository_load(run->repository, &kept->at[i], why)) {
			map_fini(&used);
			return why->kind != FAULT_TRANSIENT;
		}
		note_point_chunks(kept->at[i].record, &used);
	}
	for (size_t i = 0; ok && i < run->stored.count; i++) {
		const char *name = run->stored.at[i].name;
		uint64_t serial;

		if (bytes_to_u64(bytes_sub(bytes_of(strrchr(name, '/') + 1), 0, POINT_SERIAL_DIGITS), INT64_MAX,
		                 &serial) &&
		    serial < kept->at[0].serial && map_get(&used, bytes_of(name)) == NULL)
			ok = repository_delete(run->repository, name, why);
	}
	map_fini(&used);
	return ok;
}

bool repository_prune(struct repository_run *run, struct fault *why)
{
	struct backup_points all;
	size_t expired;

	if (!repository_points(run->repository, run->server, &all, why))
		return false;
	expired = count_expired(run, &all);
	if (expired <= all.count / PRUNED_SHARE)
		return repository_hold_archive(run, &all, why);
	if (!repository_prune_archive(run, all.at[expired].serial, why))
		return false;
	for (; expired > 0; expired--, all.at++, all.count--) {
		if (!repository_delete(run->repository, all.at[0].name, why))
			return false;
	}
	return prune_chunks(run, &all, why) && repository_hold_archive(run, &all, why);
}

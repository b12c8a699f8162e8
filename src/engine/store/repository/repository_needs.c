/* repository_needs.c - a point without a copy of the archive lists the archived objects that it needs.
 *
 * Members repair only the objects that are in use. The others exist just because of a hold, so they are lost with a
 * member's archive directory, or if the hold is dropped. The list lets later runs notice that. */
#include <string.h>

#include "archive.h"
#include "repository_private.h"
#include "store_archived.h"

#define MAX_PROBED_OBJECTS 64 /* for each point */

bool repository_list_needs(struct repository_run *run, const struct backup_cut *cut, struct fault *why)
{
	json_t *chunks = json_array();
	struct buffer ids = { 0 };
	struct store_set set;
	bool ok = store_readers_open(&set, run->partitions, why);

	for (size_t i = 0; ok && i < set.count; i++) {
		struct archive_record r = { 0 };
		enum store_result next;

		/* The index is newer than the cut. */
		while ((next = store_next_archived(set.stores[i], r.number, &r, why)) == STORE_OK) {
			if (r.state == ARCHIVE_STORED && r.live_bytes > 0 && r.number <= cut->at[i].lsn)
				buffer_add(&ids, bytes_make(r.object.id, ARCHIVE_ID_SIZE));
		}
		ok = next == STORE_GONE;
	}
	ok = ok && chunks_add(run, chunks, buffer_bytes(&ids), why);
	(void)json_object_set_new(run->point.record, "archived", chunks);
	store_readers_close(&set);
	buffer_fini(&ids);
	return ok;
}

static bool is_object_in_use(const struct store_set *set, const uint8_t *id)
{
	struct archive_record r;

	for (size_t i = 0; i < set->count; i++) {
		if (store_archived_by_id(set->stores[i], id, &r, NULL) == STORE_OK && r.state == ARCHIVE_STORED)
			return true;
	}
	return false;
}

/* Each run begins elsewhere in the list. */
static enum point_needs probe_needed_objects(struct repository_run *run, const struct store_set *set, struct bytes ids,
                                             struct fault *why)
{
	const size_t count = ids.n / ARCHIVE_ID_SIZE, start = map_hash(bytes_of(run->server));
	struct object_request heads[MAX_PROBED_OBJECTS];
	struct archive_name names[MAX_PROBED_OBJECTS];
	enum point_needs result = NEEDS_PRESENT;
	size_t probed = 0;

	for (size_t i = 0; i < count; i++) {
		const uint8_t *id = ids.p + (start % count + i) % count * ARCHIVE_ID_SIZE;

		if (is_object_in_use(set, id))
			continue;
		if (probed == MAX_PROBED_OBJECTS) {
			result = NEEDS_UNKNOWN;
			break;
		}
		names[probed] = archive_object_name(id);
		heads[probed] = (struct object_request){ .method = OBJECT_HEAD, .name = names[probed].text };
		probed++;
	}
	if (probed == 0 || object_store_send_all(run->archive->objects, heads, probed))
		return result;
	for (size_t i = 0; i < probed; i++) {
		if (heads[i].result == OBJECT_MISSING) {
			(void)fault_set(why, FAULT_OPERATOR, "archived mail that they need is missing: %s/%s",
			                object_store_url(run->archive->objects), heads[i].name);
			return NEEDS_MISSING;
		}
	}
	return NEEDS_UNKNOWN;
}

enum point_needs repository_check_needs(struct repository_run *run, const struct backup_point *p, const json_t *record,
                                        uint64_t *read_r, struct fault *why)
{
	const json_t *chunks = json_object_get(record, "archived");
	enum point_needs result = NEEDS_UNKNOWN;
	struct store_set set = { 0 };
	struct buffer ids = { 0 };

	*read_r = 0;
	if (p->has_archive || json_array_size(chunks) == 0)
		return NEEDS_PRESENT;
	/* Another member may have its own archive. The run has damage already if ours is unavailable. */
	if (run->archive == NULL || run->damage.kind != FAULT_NONE ||
	    strcmp(json_get_text(record, "member"), config_string(run->repository->config, "member")) != 0)
		return NEEDS_UNKNOWN;
	if (chunks_read(run->repository, chunks, &ids, why) && store_readers_open(&set, run->partitions, why))
		result = probe_needed_objects(run, &set, buffer_bytes(&ids), why);
	*read_r = ids.n;
	store_readers_close(&set);
	buffer_fini(&ids);
	return result;
}

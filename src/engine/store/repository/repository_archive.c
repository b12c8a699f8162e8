/* repository_archive.c - the hold on the archive, and the copy of it that all servers share. A point lists the objects
 * that it needs by the first half of their ids. */
#include <string.h>

#include "archive.h"
#include "archive_format.h"
#include "clock.h"
#include "repository_private.h"
#include "store_archived.h"

#define COPIED_TOGETHER 8

/* A hold on the mount point of a missing disk would keep nothing. A new archive may have no label yet. */
static bool check_archive_present(const struct repository_run *run, struct fault *why)
{
	struct archive_label label;
	struct store_set set;
	bool ok = archive_read_label(run->archive, &label, why);

	if (!ok || label.identity != 0)
		return ok;
	ok = store_readers_open(&set, run->partitions, why);
	for (size_t i = 0; ok && i < set.count; i++)
		ok = store_archive_totals(set.stores[i]).mail_bytes == 0 ||
		     fault_set(why, FAULT_OPERATOR, "%s has lost its label", object_store_url(run->archive->objects));
	store_readers_close(&set);
	return ok;
}

bool repository_hold_archive(struct repository_run *run, const struct backup_points *points, struct fault *why)
{
	const struct repository *r = run->repository;
	uint64_t time = (uint64_t)clock_wall_s();

	for (size_t i = 0; i < points->count; i++) {
		if ((!points->at[i].has_archive || i + 1 == points->count) && points->at[i].time < time)
			time = points->at[i].time;
	}
	/* A point's time is taken just after its state. */
	if (run->archive == NULL ||
	    (check_archive_present(run, why) &&
	     archive_hold(run->archive, config_string(r->config, "servername"), r->url, (int64_t)time - 1, why)))
		return true;
	/* New mail is backed up even while the archive is down. */
	run->damage = *why;
	(void)fault_context(&run->damage, "the archive is unavailable");
	return true;
}

struct archive_copy {
	struct repository_run *run;
	struct repository_listing copies;
	struct buffer ids;
	bool is_down;

	size_t count;
	struct copied_object {
		struct archive_object object;
		struct archive_name name;
		const char *copy_name;
		bool is_needed;
		struct buffer content;
	} batch[COPIED_TOGETHER];
};

static bool check_fetched(struct archive_copy *c, const struct copied_object *o, const struct object_request *get)
{
	struct fault *damage = o->is_needed ? &c->run->damage : NULL;
	struct seal_key key;
	struct fault ignored;

	c->is_down = c->is_down || get->result == OBJECT_FAILED;
	if (get->result != OBJECT_OK)
		return fault_set(c->is_down ? &c->run->damage : damage, FAULT_OPERATOR,
		                 "archived mail cannot be read: %s", get->why.what);
	if (o->content.n != o->object.size || entry_hash(buffer_bytes(&o->content)) != o->object.hash)
		return fault_set(damage, FAULT_OPERATOR, "%s is damaged in the archive", o->name.text);
	return archive_object_key(c->run->repository->keys, &o->object, &key, &ignored) ||
	       fault_set(damage, FAULT_OPERATOR,
	                 "%s in the archive is not encrypted with a key of archive_key_file; run `roost compact`",
	                 o->name.text);
}

static bool copy_batch(struct archive_copy *c, struct fault *why)
{
	struct object_request reads[COPIED_TOGETHER] = { 0 }, writes[COPIED_TOGETHER] = { 0 };
	struct repository *r = c->run->repository;
	size_t count = 0;
	bool ok;

	for (size_t i = 0; i < c->count; i++)
		reads[i] = (struct object_request){ .method = OBJECT_GET,
			                            .name = c->batch[i].name.text,
			                            .to = &c->batch[i].content };
	(void)object_store_send_all(c->run->archive->objects, reads, c->count);
	for (size_t i = 0; i < c->count; i++) {
		if (check_fetched(c, &c->batch[i], &reads[i]))
			writes[count++] = (struct object_request){ .method = OBJECT_PUT,
				                                   .name = c->batch[i].copy_name,
				                                   .content = buffer_bytes(&c->batch[i].content) };
	}
	ok = object_store_send_all(r->objects, writes, count);
	for (size_t i = 0; i < count; i++) {
		r->uploaded += writes[i].content.n;
		if (writes[i].result != OBJECT_OK)
			*why = writes[i].why;
	}
	while (c->count > 0)
		buffer_fini(&c->batch[--c->count].content);
	return ok;
}

static bool copy_archived_object(struct archive_copy *c, const struct archive_record *record, lsn_t cut,
                                 struct fault *why)
{
	struct copied_object o = { .object = record->object,
		                   .name = archive_object_name(record->object.id),
		                   .is_needed = record->state == ARCHIVE_STORED || record->changed > cut };
	const struct object_info *copy;

	o.copy_name = arena_printf(&c->run->repository->arena, REPOSITORY_ARCHIVE "/%s", o.name.text);
	buffer_add(&c->ids, bytes_make(o.object.id, sizeof(uint64_t)));
	copy = repository_listed(&c->copies, o.copy_name);
	if (c->is_down || (copy != NULL && copy->size == o.object.size))
		return true;
	c->batch[c->count++] = o;
	return c->count < COPIED_TOGETHER || copy_batch(c, why);
}

/* A user who has moved away and back leaves a released record of each object. */
static bool has_successor(struct store *s, const struct archive_record *r)
{
	struct archive_record newest;

	return store_archived_by_id(s, r->object.id, &newest, NULL) == STORE_OK && newest.number > r->number &&
	       newest.state == ARCHIVE_STORED;
}

/* The index is newer than the CUT, but the hold has kept all objects that were in use then. */
static bool copy_partition_objects(struct archive_copy *c, struct store *s, lsn_t cut, struct fault *why)
{
	struct archive_record record = { 0 };
	enum store_result result;

	while ((result = store_next_archived(s, record.number, &record, why)) == STORE_OK) {
		if ((record.state == ARCHIVE_STORED || record.state == ARCHIVE_RELEASED) &&
		    !has_successor(s, &record) && !copy_archived_object(c, &record, cut, why))
			return false;
	}
	return result == STORE_GONE;
}

bool repository_copy_archive(struct repository_run *run, const struct backup_cut *cut, struct fault *why)
{
	struct archive_copy c = { .run = run };
	json_t *chunks = json_array();
	struct store_set set;
	bool ok = store_readers_open(&set, run->partitions, why) &&
	          (run->is_full || repository_list(run->repository, REPOSITORY_ARCHIVE "/", &c.copies, why));

	for (size_t i = 0; ok && i < set.count; i++)
		ok = copy_partition_objects(&c, set.stores[i], cut->at[i].lsn, why);
	ok = ok && copy_batch(&c, why) && chunks_add(run, chunks, buffer_bytes(&c.ids), why);
	(void)json_object_set_new(run->point.record, "archived", chunks);
	store_readers_close(&set);
	buffer_fini(&c.ids);
	return ok;
}

/* Add P's objects to the set DOOMED if it IS_EXPIRED, and otherwise remove them. */
static bool count_point_objects(struct repository *r, const struct backup_point *p, bool is_expired, struct map *doomed,
                                struct fault *why)
{
	json_t *record = repository_read_json(r, p->name, why);
	struct buffer ids = { 0 };
	const bool is_read = record != NULL && chunks_read(r, json_object_get(record, "archived"), &ids, why);

	for (size_t at = 0; at < ids.n; at += sizeof(uint64_t)) {
		const struct bytes id = bytes_sub(buffer_bytes(&ids), at, sizeof(uint64_t));

		(void)(is_expired ? map_put(doomed, id, r) : map_take(doomed, id));
	}
	buffer_fini(&ids);
	json_decref(record);
	/* The point may have a key that this member has not received yet. */
	if (!is_read && !is_expired)
		map_fini(doomed);
	return is_read || why->kind != FAULT_TRANSIENT;
}

static bool find_doomed_objects(struct repository_run *run, uint64_t first_kept, struct map *doomed, struct fault *why)
{
	struct backup_points all;
	bool ok = repository_points(run->repository, NULL, &all, why);

	for (int pass = 0; ok && pass < 2; pass++) {
		for (size_t i = 0; ok && i < all.count && (pass == 0 || doomed->n > 0); i++) {
			const struct backup_point *p = &all.at[i];
			const bool is_expired = p->serial < first_kept && strcmp(p->server, run->server) == 0;

			if (p->has_archive && is_expired == (pass == 0))
				ok = count_point_objects(run->repository, p, is_expired, doomed, why);
		}
	}
	return ok;
}

bool repository_prune_archive(struct repository_run *run, uint64_t first_kept, struct fault *why)
{
	struct repository_listing copies = { 0 };
	struct map doomed = { 0 };
	bool ok = find_doomed_objects(run, first_kept, &doomed, why) &&
	          (doomed.n == 0 || repository_list(run->repository, REPOSITORY_ARCHIVE "/", &copies, why));

	for (size_t i = 0; ok && i < copies.count; i++) {
		uint8_t id[ARCHIVE_ID_SIZE];
		struct archive_claim claim;

		if (archive_parse_name(copies.at[i].name + strlen(REPOSITORY_ARCHIVE "/"), id, &claim) &&
		    map_get(&doomed, bytes_make(id, sizeof(uint64_t))) != NULL)
			ok = repository_delete(run->repository, copies.at[i].name, why);
	}
	map_fini(&doomed);
	return ok;
}

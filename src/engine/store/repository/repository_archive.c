/* repository_archive.c - the hold on the archive, and the copy of it that all servers share. A point lists the objects
 * that it needs by the first half of their ids.
 *
 * A listing of all copies is expensive, so a run normally relies on its predecessor's list. It asks only about the
 * objects that are new, about those that were new in the predecessor, since another server may have pruned them before
 * that point was stored, and about a sample of the others. It lists all copies if the sample finds a loss, and once a
 * week. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archive.h"
#include "archive_format.h"
#include "clock.h"
#include "repository_private.h"
#include "store_archived.h"

#define COMPARISON_INTERVAL_S (7 * 86400)
#define SAMPLED_COPIES 16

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

/* Copies with the same backup_url share a hold. */
static bool place_hold(const struct repository_run *run, int64_t time, struct fault *why)
{
	const struct repository *r = run->repository;
	const char *server = config_string(r->config, "servername");
	int64_t oldest = INT64_MAX;

	return check_archive_present(run, why) &&
	       (!run->lacks_history || archive_oldest_hold(run->archive, server, &oldest, why)) &&
	       archive_hold(run->archive, server, r->url, oldest < time ? oldest : time, why);
}

bool repository_hold_archive(struct repository_run *run, const struct backup_points *points, struct fault *why)
{
	uint64_t time = (uint64_t)clock_wall_s();

	for (size_t i = 0; i < points->count; i++) {
		if ((!points->at[i].has_archive || i + 1 == points->count) && points->at[i].time < time)
			time = points->at[i].time;
	}
	/* A point's time is taken just after its state. */
	if (run->archive == NULL || place_hold(run, (int64_t)time - 1, why))
		return true;
	/* New mail is backed up even while the archive is down. */
	run->damage = *why;
	(void)fault_context(&run->damage, "the archive is unavailable");
	return true;
}

struct archive_copy {
	struct repository_run *run;
	struct transfer_queue queue;
	bool has_listing; /* COPIES is complete; otherwise CONFIRMED is relied on */
	struct repository_listing copies;
	struct map confirmed;       /* ids, each with the JSON true if it is in this run's sample */
	struct map inherited;       /* the predecessor's other ids */
	struct buffer older, newer; /* the ids for this point: those that its predecessor has, and the others */
	bool is_down;               /* the archive */
	bool has_loss;              /* in the sample */
	bool has_gap;               /* a copy that the point needs could not be made */
};

struct copied_object {
	struct archive_copy *c;
	struct archive_object object;
	bool is_needed, is_sampled;
	bool may_exist;

	/* Results. */
	bool is_done, is_absent, is_offline, is_archive_down;
	uint64_t uploaded;
	struct fault damage;  /* in the archive */
	struct fault failure; /* of the repository */
};

static bool fetch_original(struct copied_object *o, const char *name, struct buffer *content)
{
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = content };
	const struct repository_run *run = o->c->run;
	struct seal_key key;
	struct fault ignored;

	o->is_archive_down = object_store_send(run->archive->objects, &get) == OBJECT_FAILED;
	if (get.result != OBJECT_OK)
		return fault_set(&o->damage, FAULT_OPERATOR, "archived mail cannot be read: %s", get.why.what);
	if (content->n != o->object.size || entry_hash(buffer_bytes(content)) != o->object.hash)
		return fault_set(&o->damage, FAULT_OPERATOR, "%s is damaged in the archive", name);
	return archive_object_key(run->repository->keys, &o->object, &key, &ignored) ||
	       fault_set(&o->damage, FAULT_OPERATOR,
	                 "%s in the archive is not encrypted with a key of archive_key_file; run `roost compact`",
	                 name);
}

static void copy_one_object(void *arg)
{
	struct copied_object *o = arg;
	struct repository *r = o->c->run->repository;
	const struct archive_name name = archive_object_name(o->object.id);
	char *copy_name = must_printf(REPOSITORY_ARCHIVE "/%s", name.text);
	struct object_request head = { .method = OBJECT_HEAD, .name = copy_name, .result = OBJECT_MISSING };
	struct object_request put = { .method = OBJECT_PUT, .name = copy_name };
	struct buffer content = { 0 };

	if (o->may_exist)
		(void)repository_send(r->objects, &head, &o->failure);
	o->is_done = head.result != OBJECT_FAILED;
	o->is_absent = head.result != OBJECT_OK || head.size != o->object.size || head.is_offline;
	o->is_offline = head.is_offline;
	if (o->is_done && o->is_absent && fetch_original(o, name.text, &content)) {
		put.content = buffer_bytes(&content);
		o->is_done = repository_send(r->objects, &put, &o->failure);
		o->uploaded = content.n;
	}
	if (put.is_full)
		r->is_full = true;
	buffer_fini(&content);
	free(copy_name);
}

static bool finish_object_copy(void *arg, struct fault *why)
{
	struct copied_object *o = arg;
	struct archive_copy *c = o->c;
	const bool ok = o->is_done;

	*why = o->failure;
	c->run->repository->uploaded += o->uploaded;
	c->run->offline += o->is_offline;
	c->is_down = c->is_down || o->is_archive_down;
	c->has_loss = c->has_loss || (o->is_sampled && o->is_absent);
	if (o->damage.kind != FAULT_NONE && (o->is_needed || o->is_archive_down)) {
		c->run->damage = o->damage;
		c->has_gap = true;
	}
	free(o);
	return ok;
}

static bool copy_archived_object(struct archive_copy *c, const struct archive_record *record, lsn_t cut,
                                 struct fault *why)
{
	const struct bytes id = bytes_make(record->object.id, sizeof(uint64_t));
	const json_t *confirmed = map_get(&c->confirmed, id);
	const struct object_info *copy = NULL;
	struct copied_object *o;

	buffer_add(confirmed != NULL || map_get(&c->inherited, id) != NULL ? &c->older : &c->newer, id);
	if (c->has_listing) {
		char *name = must_printf(REPOSITORY_ARCHIVE "/%s", archive_object_name(record->object.id).text);

		copy = repository_listed(&c->copies, name);
		free(name);
	}
	c->run->offline += copy != NULL && copy->is_offline;
	if (c->is_down || (c->has_listing ? copy != NULL && copy->size == record->object.size && !copy->is_offline
	                                  : json_is_false(confirmed)))
		return true;
	o = must_alloc(sizeof(*o));
	*o = (struct copied_object){ .c = c,
		                     .object = record->object,
		                     .is_needed = record->state == ARCHIVE_STORED || record->changed > cut,
		                     .is_sampled = confirmed != NULL && !c->has_listing,
		                     .may_exist = !c->has_listing };
	return transfer_queue_add(&c->queue,
	                          (struct transfer){ copy_one_object, finish_object_copy, o, o->object.size }, why);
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

static bool copy_all_objects(struct archive_copy *c, struct store_set *set, const struct backup_cut *cut,
                             struct fault *why)
{
	bool ok = true;

	buffer_clear(&c->older);
	buffer_clear(&c->newer);
	if (c->has_listing && !c->run->is_full)
		ok = repository_list(c->run->repository, REPOSITORY_ARCHIVE "/", &c->copies, why);
	for (size_t i = 0; ok && i < set->count; i++)
		ok = copy_partition_objects(c, set->stores[i], cut->at[i].lsn, why);
	return transfer_queue_wait(&c->queue, ok ? why : NULL) && ok;
}

/* Returns the time of the last complete comparison, or 0 if the predecessor's list cannot be relied on. */
static uint64_t inherit_copies(struct archive_copy *c)
{
	const struct backup_point *parent = c->run->parent;
	struct buffer ids = { 0 };
	uint64_t confirmed, step;
	struct fault ignored;
	bool is_read;

	if (c->run->is_full || parent == NULL || parent->record == NULL || !parent->has_archive)
		return 0;
	confirmed = point_number(parent->record, "confirmed");
	step = confirmed / SAMPLED_COPIES + 1;
	is_read = chunks_read(c->run->repository, json_object_get(parent->record, "archived"), &ids, &ignored);
	for (size_t i = 0; is_read && i < ids.n / sizeof(uint64_t); i++)
		(void)map_put(i < confirmed ? &c->confirmed : &c->inherited,
		              bytes_sub(buffer_bytes(&ids), i * sizeof(uint64_t), sizeof(uint64_t)),
		              json_boolean(i % step == c->run->point.serial % step));
	buffer_fini(&ids);
	return is_read ? point_number(parent->record, "compared") : 0;
}

/* If most of the predecessor's objects were new, a listing is cheaper than asking about each. */
static bool is_comparison_due(const struct archive_copy *c, uint64_t compared)
{
	return compared == 0 || llabs((int64_t)(c->run->point.time - compared)) >= COMPARISON_INTERVAL_S ||
	       c->inherited.n > c->confirmed.n + SAMPLED_COPIES;
}

bool repository_copy_archive(struct repository_run *run, const struct backup_cut *cut, struct fault *why)
{
	struct archive_copy c = { .run = run };
	const uint64_t compared = inherit_copies(&c);
	json_t *record = run->point.record, *chunks = json_array();
	struct store_set set;
	bool ok;

	c.has_listing = is_comparison_due(&c, compared);
	ok = store_readers_open(&set, run->partitions, why) && copy_all_objects(&c, &set, cut, why);
	if (ok && c.has_loss) {
		c.has_listing = true;
		ok = copy_all_objects(&c, &set, cut, why);
	}
	point_set_number(record, "compared", c.has_gap ? 0 : c.has_listing ? run->point.time : compared);
	point_set_number(record, "confirmed", c.older.n / sizeof(uint64_t));
	buffer_add(&c.older, buffer_bytes(&c.newer));
	ok = ok && chunks_add(run, chunks, buffer_bytes(&c.older), why);
	(void)json_object_set_new(record, "archived", chunks);
	store_readers_close(&set);
	map_fini(&c.confirmed);
	map_fini(&c.inherited);
	buffer_fini(&c.older);
	buffer_fini(&c.newer);
	return ok;
}

struct point_objects {
	struct repository *r;
	const char *name;
	bool is_expired, is_read;
	struct map *doomed;
	struct buffer ids;
	struct fault why;
};

static void read_point_objects(void *arg)
{
	struct point_objects *p = arg;
	json_t *record = repository_read_json(p->r, p->name, &p->why);

	p->is_read = record != NULL && chunks_read(p->r, json_object_get(record, "archived"), &p->ids, &p->why);
	json_decref(record);
}

/* Add the objects of an expired point to the doomed ones, and remove those of any other. */
static bool count_point_objects(void *arg, struct fault *why)
{
	struct point_objects *p = arg;
	const bool ok = p->is_read || p->why.kind != FAULT_TRANSIENT;

	for (size_t at = 0; at < p->ids.n; at += sizeof(uint64_t)) {
		const struct bytes id = bytes_sub(buffer_bytes(&p->ids), at, sizeof(uint64_t));

		(void)(p->is_expired ? map_put(p->doomed, id, p->r) : map_take(p->doomed, id));
	}
	/* The point may have a key that this member has not received yet. */
	if (!p->is_read && !p->is_expired)
		map_fini(p->doomed);
	*why = p->why;
	buffer_fini(&p->ids);
	free(p);
	return ok;
}

static bool find_doomed_objects(struct repository_run *run, uint64_t first_kept, struct map *doomed, struct fault *why)
{
	struct transfer_queue queue = { 0 };
	struct backup_points all;
	bool ok = repository_points(run->repository, NULL, &all, why);

	for (int pass = 0; ok && pass < 2; pass++) {
		for (size_t i = 0; ok && i < all.count && (pass == 0 || doomed->n > 0); i++) {
			const struct backup_point *p = &all.at[i];
			const bool is_expired = p->serial < first_kept && strcmp(p->server, run->server) == 0;
			struct point_objects *read;

			if (!p->has_archive || is_expired != (pass == 0))
				continue;
			read = must_alloc(sizeof(*read));
			*read = (struct point_objects){
				.r = run->repository, .name = p->name, .is_expired = is_expired, .doomed = doomed
			};
			ok = transfer_queue_add(&queue,
			                        (struct transfer){ read_point_objects, count_point_objects, read,
			                                           REPOSITORY_CHUNK },
			                        why);
		}
		ok = transfer_queue_wait(&queue, why);
	}
	return ok;
}

bool repository_prune_archive(struct repository_run *run, uint64_t first_kept, struct fault *why)
{
	struct repository_listing copies = { 0 };
	struct map doomed = { 0 };
	const bool ok = find_doomed_objects(run, first_kept, &doomed, why) &&
	                (doomed.n == 0 || repository_list(run->repository, REPOSITORY_ARCHIVE "/", &copies, why));
	const char **names = arena_array(&run->repository->arena, copies.count + 1, sizeof(*names));
	size_t count = 0;

	for (size_t i = 0; ok && i < copies.count; i++) {
		uint8_t id[ARCHIVE_ID_SIZE];
		struct archive_claim claim;

		if (archive_parse_name(copies.at[i].name + strlen(REPOSITORY_ARCHIVE "/"), id, &claim) &&
		    map_get(&doomed, bytes_make(id, sizeof(uint64_t))) != NULL)
			names[count++] = copies.at[i].name;
	}
	map_fini(&doomed);
	return ok && repository_delete_all(run->repository, names, count, why);
}

/* mirror_items.c - items are identified by their UIDs. Each collection has a table with the digest of each item as the
 * import stored it, and its ETag and path at the origin. An item with another digest in Roost was changed there, and
 * stays unless the run mirrors the source. A check ignores the table, and fetches every item. */
#include "mirror_items.h"

#include <string.h>

#include "dav_manage_wire.h"
#include "json_get.h"

#define STORE_BATCH_BYTES (1u << 20)

struct queued_item {
	struct bytes uid;
	const char *record, *label;
};

struct item_mirror {
	struct import_user *user;
	struct dav_origin *origin;
	const struct origin_collection *collection;
	struct collection_remote *target;
	struct arena arena;
	struct origin_items list;
	struct map table; /* by UID: "DIGEST ETAG-AND-PATH" */
	struct map here;  /* by UID: the digest in Roost */
	struct map seen;  /* the UIDs at the origin */
	struct buffer batch;
	struct queued_item queued[ORIGIN_FETCH_BATCH];
	size_t queued_count, stored, removed;
	bool is_incomplete; /* the UID of an item is unknown, so nothing may be removed */
	bool has_changed_table;
};

const json_t *mirror_find_collection(const json_t *listed, const char *id)
{
	const json_t *c;
	size_t i;

	json_array_foreach (json_object_get(listed, "collections"), i, c) {
		if (strcmp(json_get_text(c, "id"), id) == 0)
			return c;
	}
	return NULL;
}

bool mirror_list_target(struct collection_remote *r, struct map *items, struct arena *a, struct fault *why)
{
	uint64_t after = 0;

	do {
		json_t *response = collection_remote_call(r, "items", json_pack("{s:I}", "after", (json_int_t)after),
		                                          BYTES_NONE, why);
		const json_t *item;
		size_t i;

		if (response == NULL)
			return r->call.is_missing;
		json_array_foreach (json_object_get(response, "items"), i, item)
			(void)map_put(items, bytes_of(json_string_value(json_array_get(item, 0))),
			              arena_str(a, bytes_of(json_string_value(json_array_get(item, 1)))));
		after = json_get_number(response, "next");
		json_decref(response);
	} while (after > 0);
	return true;
}

static const char *item_table_name(struct import_user *u, const struct origin_collection *c)
{
	return arena_printf(&u->arena, "%s-%s", c->is_calendar ? "calendar" : "addressbook", c->id);
}

size_t mirror_recorded_items(struct import_user *u, const struct origin_collection *c)
{
	struct map table = { 0 };
	const size_t count = import_table_load(u, item_table_name(u, c), &table) ? table.n : 0;

	map_fini(&table);
	return count;
}

static const char *version_of_item(const struct origin_item *item, struct arena *a)
{
	return arena_printf(a, "%s\n%s", item->etag, item->key);
}

/* Whether Roost has the item UID as the import left it. That includes an item that neither of them has. */
static bool is_item_untouched(const struct item_mirror *m, struct bytes uid)
{
	struct bytes record = bytes_of(map_get(&m->table, uid));
	const char *here = map_get(&m->here, uid);

	return here == NULL ? record.n == 0 : record.n > 0 && bytes_equal_str(bytes_cut(&record, ' '), here);
}

/* Whether an earlier run has seen the item UID with DIGEST at the origin. */
static bool is_item_recorded(const struct item_mirror *m, struct bytes uid, const char *digest)
{
	struct bytes record = bytes_of(map_get(&m->table, uid));

	return bytes_equal_str(bytes_cut(&record, ' '), digest);
}

static void record_item(struct item_mirror *m, struct bytes uid, const char *record)
{
	(void)map_put(&m->table, uid, arena_str(&m->arena, bytes_of(record)));
	m->has_changed_table = true;
}

static void report_item_problem(struct item_mirror *m, const char *label)
{
	(void)fault_context(&m->user->why, "%s: %s", m->collection->label, label);
	import_problem(m->user, NULL);
}

static bool store_queued_items(struct item_mirror *m)
{
	const size_t count = m->queued_count;
	json_t *response;

	if (count == 0)
		return true;
	response = collection_remote_call(m->target, "import", json_pack("{s:b}", "exact", true),
	                                  buffer_bytes(&m->batch), &m->user->why);
	buffer_clear(&m->batch);
	m->queued_count = 0;
	if (response == NULL)
		return false;
	for (size_t i = 0; i < count; i++) {
		const json_t *result = json_array_get(json_object_get(response, "results"), i);

		if (json_is_string(result)) {
			record_item(m, m->queued[i].uid, m->queued[i].record);
			m->stored++;
		} else {
			(void)fault_set(&m->user->why, FAULT_CLIENT, "%s", json_get_text(result, "refused"));
			report_item_problem(m, m->queued[i].label);
		}
	}
	json_decref(response);
	return true;
}

static const char *why_item_stays(const struct item_mirror *m, struct bytes uid)
{
	if (map_get(&m->here, uid) == NULL)
		return "was removed in Roost, and is left out";
	return is_item_untouched(m, uid) ? "has changed at the source after the switch, and is not replaced"
	                                 : "was changed in Roost, and is not replaced";
}

/* R must live until store_queued_items(). */
static bool follow_item(struct item_mirror *m, const struct origin_resource *r, const char *digest, const char *record)
{
	struct import_user *u = m->user;
	const char *here = map_get(&m->here, r->uid);

	if (here != NULL && strcmp(here, digest) == 0) {
		record_item(m, r->uid, record);
		return true;
	}
	if (!import_mirrors(u) && is_item_recorded(m, r->uid, digest)) {
		record_item(m, r->uid, record);
		return true;
	}
	if (!import_mirrors(u) && (!is_item_untouched(m, r->uid) || (here != NULL && u->is_switched))) {
		import_note(u, NULL, "%s: %s %s", m->collection->label, r->label, why_item_stays(m, r->uid));
		return true;
	}
	if (m->batch.n + r->text.n > STORE_BATCH_BYTES && !store_queued_items(m))
		return false;
	buffer_add_bytes32(&m->batch, r->text);
	m->queued[m->queued_count++] = (struct queued_item){ r->uid, record, r->label };
	return true;
}

static bool check_item_fits(struct item_mirror *m, const struct origin_resource *r)
{
	struct import_user *u = m->user;

	if (map_put(&m->seen, r->uid, m) != NULL)
		return fault_set(&u->why, FAULT_CLIENT, "another item has the same UID");
	return r->text.n + sizeof(uint32_t) <= (uint64_t)config_number(u->job->config, "maxmessagesize") ||
	       fault_set(&u->why, FAULT_LIMIT, "it is larger than maxmessagesize");
}

/* A request has failed. Returns whether that concerns only this item, so that the others can be tried. */
static bool skip_unreadable_item(struct item_mirror *m, const char *label)
{
	const long status = m->origin->status;

	if (m->user->why.kind == FAULT_TRANSIENT || status == 401 || status == 429 || status == 503)
		return false;
	m->is_incomplete = true;
	report_item_problem(m, label);
	return true;
}

static bool handle_fetched_item(struct item_mirror *m, struct origin_item *item, struct arena *a)
{
	struct import_user *u = m->user;
	struct origin_resource r;
	const char *digest, *here;

	if (origin_is_list(m->collection, item)) {
		/* The UID of a member can change while the list does not, so every run fetches it. */
		item->etag = "";
		if (!origin_convert_list(m->origin, m->collection, &m->list, item, a))
			return skip_unreadable_item(m, item->path);
	}
	if (!origin_read_resource(m->collection, item, &r, a, &u->why) || !check_item_fits(m, &r)) {
		m->is_incomplete |= r.uid.n == 0;
		if (r.uid.n > 0)
			(void)map_put(&m->seen, r.uid, m);
		report_item_problem(m, r.label);
		return true;
	}
	digest = import_digest(a, "SHA256", r.text);
	if (!u->is_checking)
		return follow_item(m, &r, digest, arena_printf(a, "%s %s", digest, version_of_item(item, a)));
	here = map_get(&m->here, r.uid);
	if (m->target != NULL && (here == NULL || strcmp(here, digest) != 0))
		import_difference(u, NULL, "%s: %s %s", m->collection->label, r.label,
		                  here == NULL ? "is missing" : "has another text");
	return true;
}

/* One malformed item can spoil the response for its batch, so whatever that lacks is fetched alone. */
static bool handle_item_alone(struct item_mirror *m, struct origin_item *item)
{
	struct buffer data = { 0 };
	struct arena a = { 0 };
	bool ok = origin_get(m->origin, item->path, &data);

	item->data = buffer_bytes(&data);
	if (ok)
		ok = handle_fetched_item(m, item, &a) && store_queued_items(m);
	else
		ok = skip_unreadable_item(m, "an item cannot be read");
	buffer_fini(&data);
	arena_fini(&a);
	return ok;
}

static bool handle_item_batch(struct item_mirror *m, struct origin_item *const *items, size_t count)
{
	struct arena a = { 0 };
	bool ok = true;

	origin_fetch_items(m->origin, m->collection, items, count, &a);
	for (size_t i = 0; ok && i < count; i++)
		ok = items[i]->data.p != NULL ? handle_fetched_item(m, items[i], &a) : handle_item_alone(m, items[i]);
	ok = ok && store_queued_items(m);
	arena_fini(&a);
	return ok;
}

/* Put the items that must be fetched into WANTED, and return their number. */
static size_t choose_items_to_fetch(struct item_mirror *m, const struct origin_items *list, struct origin_item **wanted)
{
	struct map uids = { 0 }; /* by version */
	size_t count = 0;

	MAP_EACH (entry, &m->table) {
		struct bytes version = bytes_of(entry.value);

		(void)bytes_cut(&version, ' ');
		if (!import_mirrors(m->user) || is_item_untouched(m, entry.key))
			(void)map_put(&uids, version, arena_str(&m->arena, entry.key));
	}
	for (size_t i = 0; i < list->count; i++) {
		const char *uid = map_get(&uids, bytes_of(version_of_item(&list->at[i], &m->arena)));

		if (uid != NULL && list->at[i].etag[0] != '\0')
			(void)map_put(&m->seen, bytes_of(uid), m);
		else
			wanted[count++] = &list->at[i];
	}
	map_fini(&uids);
	return count;
}

static bool handle_listed_items(struct item_mirror *m, const struct origin_items *list)
{
	struct origin_item **wanted = arena_array(&m->arena, list->count + 1, sizeof(*wanted));
	const size_t count = choose_items_to_fetch(m, list, wanted);

	for (size_t i = 0; i < count; i += ORIGIN_FETCH_BATCH) {
		if (!handle_item_batch(m, wanted + i, count - i < ORIGIN_FETCH_BATCH ? count - i : ORIGIN_FETCH_BATCH))
			return false;
	}
	return true;
}

/* UIDS is emptied. */
static bool remove_listed_items(struct item_mirror *m, json_t *uids)
{
	json_t *response = collection_remote_call(m->target, "remove", json_pack("{s:O}", "uids", uids), BYTES_NONE,
	                                          &m->user->why);
	const bool ok = response != NULL;

	for (size_t i = 0; ok && i < json_array_size(uids); i++, m->removed++)
		(void)map_take(&m->here, bytes_of(json_string_value(json_array_get(uids, i))));
	json_decref(response);
	(void)json_array_clear(uids);
	return ok;
}

static bool remove_vanished_items(struct item_mirror *m)
{
	struct import_user *u = m->user;
	json_t *uids = json_array();
	bool ok = true;

	MAP_EACH (entry, &m->table) {
		if (!ok || map_get(&m->seen, entry.key) != NULL || map_get(&m->here, entry.key) == NULL)
			continue;
		if (import_mirrors(u) || is_item_untouched(m, entry.key))
			(void)json_array_append_new(uids, json_string(arena_str(&m->arena, entry.key)));
		else
			import_note(
				u, NULL,
				"%s: the item with UID %.*s is gone from the source, but was changed in Roost, and stays",
				m->collection->label, BYTES_FMT(entry.key));
		ok = json_array_size(uids) < DAV_MAX_IMPORT_BATCH || remove_listed_items(m, uids);
	}
	ok = ok && (json_array_size(uids) == 0 || remove_listed_items(m, uids));
	json_decref(uids);
	MAP_EACH (entry, &m->table) {
		if (ok && map_get(&m->seen, entry.key) == NULL) {
			(void)map_take(&m->table, entry.key);
			m->has_changed_table = true;
		}
	}
	return ok;
}

static bool open_item_mirror(struct item_mirror *m, bool is_new)
{
	struct import_user *u = m->user;

	m->has_changed_table = is_new;
	return (u->is_checking || is_new || import_table_load(u, item_table_name(u, m->collection), &m->table)) &&
	       (m->target == NULL || mirror_list_target(m->target, &m->here, &m->arena, &u->why));
}

static bool close_item_mirror(struct item_mirror *m, bool ok)
{
	struct import_user *u = m->user;

	if (m->has_changed_table)
		ok = import_table_save(u, item_table_name(u, m->collection), &m->table) && ok;
	if (m->stored + m->removed > 0)
		import_note(u, NULL, "%s: %zu copied, %zu removed", m->collection->label, m->stored, m->removed);
	map_fini(&m->table);
	map_fini(&m->here);
	map_fini(&m->seen);
	buffer_fini(&m->batch);
	arena_fini(&m->arena);
	return ok;
}

/* A source that has lost the items looks the same as a user who has removed the last one. */
static bool check_items_may_be_gone(struct import_user *u, const struct origin_collection *c)
{
	const size_t count = import_keeps(u) || import_mirrors(u) ? 0 : mirror_recorded_items(u, c);

	return count == 0 ||
	       fault_set(&u->why, FAULT_CLIENT,
	                 "the source lists no item, but had %zu; nothing is removed without --mirror", count);
}

bool mirror_items(struct dav_origin *o, const struct origin_collection *c, struct collection_remote *target,
                  bool is_new)
{
	struct import_user *u = o->user;
	struct item_mirror m = { .user = u, .origin = o, .collection = c, .target = target };
	const bool removes = !u->is_checking && !import_keeps(u);
	bool ok = open_item_mirror(&m, is_new) && origin_list_items(o, c, &m.list, &m.arena);

	o->item_count += m.list.count;
	if (ok && m.list.count == 0 && target != NULL && !is_new)
		ok = check_items_may_be_gone(u, c);
	if (ok && target == NULL)
		import_note(u, NULL, "%s: %zu item%s", c->label, m.list.count, m.list.count == 1 ? "" : "s");
	ok = ok && handle_listed_items(&m, &m.list) && (!removes || m.is_incomplete || remove_vanished_items(&m));
	return close_item_mirror(&m, ok);
}

bool mirror_retire_items(struct dav_origin *o, const struct origin_collection *c, struct collection_remote *target,
                         bool *is_empty_r)
{
	struct item_mirror m = { .user = o->user, .origin = o, .collection = c, .target = target };
	const bool ok = open_item_mirror(&m, false) && remove_vanished_items(&m);

	*is_empty_r = m.here.n == 0;
	return close_item_mirror(&m, ok);
}

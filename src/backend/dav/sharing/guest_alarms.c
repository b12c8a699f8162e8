/* guest_alarms.c - stores a guest's alarms outside the events, and adds them to the responses for that guest.
 *
 * They are one attribute of the guest at the owner's home, with an entry for each UID (docs/internals/formats.md). So
 * they survive new versions of an event and its move to another calendar, and nothing that reads events can pass them
 * on. The attribute follows renames and purges like the guest's other private state, and is bound to their account. */
#include "guest_alarms.h"

#include <string.h>

#include "cursor.h"
#include "itip_guest.h"
#include "map.h"

#define GUEST_ALARMS_ATTRIBUTE ATTRIBUTE_SECRET "dav-alarms"
#define GUEST_ETAG_DIGITS 8 /* They are within the stem, so If-Match notices a change of alarms. */

struct guest_entry {
	struct bytes uid, alarms;
	uint64_t request, earlier_request; /* the hashes of the last two PUTs that have changed it; 0: none */
};

struct guest_alarms {
	struct collection home;
	struct bytes entries;
	struct map by_uid;
};

static bool take_guest_entry(struct cursor *c, struct guest_entry *entry_r)
{
	return cursor_bytes32(c, DAV_MAX_UID_BYTES, &entry_r->uid) && cursor_u64le(c, &entry_r->request) &&
	       cursor_u64le(c, &entry_r->earlier_request) && cursor_bytes32(c, ATTRIBUTE_VALUE_MAX, &entry_r->alarms);
}

static void add_guest_entry(struct buffer *to, const struct guest_entry *entry)
{
	buffer_add_bytes32(to, entry->uid);
	buffer_add_u64le(to, entry->request);
	buffer_add_u64le(to, entry->earlier_request);
	buffer_add_bytes32(to, entry->alarms);
}

static void free_guest_alarms(void *alarms)
{
	map_fini(&((struct guest_alarms *)alarms)->by_uid);
}

static void index_guest_entries(struct dav_request *r, struct guest_alarms *g, struct bytes value)
{
	struct cursor c = cursor_of(value);
	struct guest_entry entry;
	struct bytes account;

	if (!cursor_bytes32(&c, value.n, &account) || !bytes_equal_str(account, r->call->head.user_id))
		return;
	g->entries = bytes_from(value, value.n - cursor_left(&c));
	arena_on_free(r->arena, free_guest_alarms, g);
	while (take_guest_entry(&c, &entry))
		map_put(&g->by_uid, entry.uid, memcpy(arena_alloc(r->arena, sizeof(entry)), &entry, sizeof(entry)));
}

bool guest_alarms_load(struct dav_request *r, struct mail_error *e)
{
	const struct collection *c = &r->collection;
	struct guest_alarms *g;
	struct bytes value;

	if (c->is_own || r->guest_alarms != NULL || c->type != MAILBOX_CALENDAR || c->role != COLLECTION_PLAIN)
		return true;
	g = arena_zalloc(r->arena, sizeof(*g));
	/* An import can bring a calendar before its home. */
	if (!collection_find(r->task, dav_home_name(r->call->root, MAILBOX_CALENDAR, r->arena), &g->home, e))
		return e->code == MAIL_NO_MAILBOX;
	if (!collection_attribute(r->task, &g->home, r->task->user.names.user, BYTES_LIT(GUEST_ALARMS_ATTRIBUTE),
	                          &value, e))
		return false;
	index_guest_entries(r, g, value);
	r->guest_alarms = g;
	return true;
}

/* ---- reading ---- */

static const struct guest_entry *guest_entry_of(const struct dav_request *r, const struct resource *resource)
{
	if (r->guest_alarms == NULL || dav_is_masked(&r->collection, resource))
		return NULL;
	return map_get(&r->guest_alarms->by_uid, resource->facts.uid);
}

bool guest_alarms_exist(const struct dav_request *r, const struct resource *resource)
{
	return guest_entry_of(r, resource) != NULL;
}

void guest_alarms_set_etag(const struct dav_request *r, struct resource *resource, uint64_t request)
{
	const struct guest_entry *entry = guest_entry_of(r, resource);
	uint64_t hash;

	if (entry == NULL)
		return;
	/* A PUT that was interrupted between its alarms and its event must find its condition true again. */
	hash = entry->request == request ? entry->earlier_request : entry->request;
	for (size_t i = 0; hash != 0 && i < GUEST_ETAG_DIGITS; i++)
		resource->etag[i] = "0123456789abcdef"[hash >> (60 - 4 * i) & 15];
}

void guest_alarms_show(const struct dav_request *r, const struct resource *resource, struct buffer *data)
{
	const struct guest_entry *entry = guest_entry_of(r, resource);
	struct arena scratch = { 0 };
	struct vcomponent *calendar;

	if (entry == NULL)
		return;
	calendar = vobject_parse(arena_copy(&scratch, buffer_bytes(data)), &scratch, NULL);
	if (calendar != NULL && itip_set_alarms(calendar, entry->alarms, &scratch)) {
		buffer_clear(data);
		vobject_write(data, calendar);
	}
	arena_fini(&scratch);
}

/* ---- writing ---- */

/* A client moves an event by storing it in another calendar, and then deleting the original. */
static bool find_moved_original(struct dav_request *r, struct bytes uid, const struct resource **original_r,
                                struct mail_error *e)
{
	struct collection *all;
	size_t count;

	if (!collection_list(r->task, r->call->root, MAILBOX_CALENDAR, &all, &count, e))
		return false;
	for (size_t i = 0; i < count && *original_r == NULL; i++) {
		struct resource *found;

		if (all[i].role != COLLECTION_PLAIN || (all[i].rights & ACL_READ) == 0)
			continue;
		if (!collection_resource_with_uid(r->task, &all[i], uid, &found, e))
			return false;
		if (found != NULL && !dav_is_masked(&all[i], found))
			*original_r = found;
	}
	return true;
}

static bool read_owners_alarms(struct dav_request *r, const struct resource_put *put, struct bytes *alarms_r,
                               struct mail_error *e)
{
	const struct resource *old = put->replaced;
	struct buffer data = { 0 };
	bool ok;

	if (old == NULL && !find_moved_original(r, put->facts.uid, &old, e))
		return false;
	ok = old == NULL || collection_read(r->task, old, &data, e) || e->code == MAIL_DAMAGED;
	*alarms_r = itip_alarms_of(vobject_parse(arena_adopt(r->arena, &data), r->arena, NULL), r->arena);
	return ok;
}

bool guest_alarms_separate(struct dav_request *r, struct resource_put *put, struct vcomponent *object,
                           struct bytes *alarms_r)
{
	struct buffer text = { 0 };
	struct bytes given, owners;
	struct mail_error e;

	*alarms_r = BYTES_NONE;
	if (r->guest_alarms == NULL)
		return true;
	if (!read_owners_alarms(r, put, &owners, &e))
		return dav_fail_with(r, &e);
	given = itip_alarms_of(object, r->arena);
	if (bytes_equal(given, owners) && map_get(&r->guest_alarms->by_uid, put->facts.uid) == NULL)
		return true;
	if (given.n > GUEST_MAX_EVENT_ALARM_BYTES)
		return dav_fail(r, 403, "<C:max-resource-size/>",
		                "a guest's alarms for an event can have at most %u bytes", GUEST_MAX_EVENT_ALARM_BYTES);
	if (!itip_set_alarms(object, owners, r->arena))
		return dav_fail(r, 403, "<C:max-resource-size/>",
		                "the event would be too large with its owner's alarms");
	vobject_write(&text, object);
	put->data = arena_adopt(r->arena, &text);
	*alarms_r = given;
	return true;
}

/* The attribute with CHANGED, and with the other entries whose UIDs are in KEPT. */
static struct bytes guest_alarms_with(struct dav_request *r, const struct guest_entry *changed, const struct map *kept)
{
	struct cursor c = cursor_of(r->guest_alarms->entries);
	struct buffer value = { 0 };
	struct guest_entry entry;

	buffer_add_bytes32(&value, bytes_of(r->call->head.user_id));
	while (take_guest_entry(&c, &entry)) {
		if (!bytes_equal(entry.uid, changed->uid) && map_get(kept, entry.uid) != NULL)
			add_guest_entry(&value, &entry);
	}
	add_guest_entry(&value, changed);
	return arena_adopt(r->arena, &value);
}

/* The same without the entries of events that are over, deleted or not shared with the user. */
static bool prune_guest_alarms(struct dav_request *r, const struct guest_entry *changed, struct bytes *value_r,
                               struct mail_error *e)
{
	const struct ical_range future = { r->call->head.time, INT64_MAX };
	struct map coming = { 0 };
	struct collection *all;
	size_t count;
	bool ok = collection_list(r->task, r->call->root, MAILBOX_CALENDAR, &all, &count, e);

	for (size_t i = 0; ok && i < count; i++) {
		struct resource_list events = { 0 };

		if (all[i].role == COLLECTION_PLAIN && (all[i].rights & ACL_READ) != 0)
			ok = collection_resources(r->task, &all[i], &future, &events, e);
		for (size_t k = 0; k < events.count; k++)
			map_put(&coming, events.at[k].facts.uid, r);
	}
	*value_r = guest_alarms_with(r, changed, &coming);
	map_fini(&coming);
	return ok;
}

bool guest_alarms_save(struct dav_request *r, const struct resource_put *put, struct bytes alarms)
{
	struct guest_alarms *g = r->guest_alarms;
	const struct guest_entry *old = alarms.n > 0 ? map_get(&g->by_uid, put->facts.uid) : NULL;
	const struct guest_entry entry = { put->facts.uid, alarms, put->request, old != NULL ? old->request : 0 };
	struct attribute_change change = { .user = r->task->user.names.user,
		                           .name = BYTES_LIT(GUEST_ALARMS_ATTRIBUTE),
		                           .is_set = true };
	struct mail_error e;

	if (alarms.n == 0 || (old != NULL && bytes_equal(old->alarms, alarms)))
		return true;
	change.value = guest_alarms_with(r, &entry, &g->by_uid);
	if (change.value.n > GUEST_MAX_ALARM_BYTES && !prune_guest_alarms(r, &entry, &change.value, &e))
		return dav_fail_with(r, &e);
	if (change.value.n > GUEST_MAX_ALARM_BYTES)
		return dav_fail(r, 403, "<C:max-resource-size/>",
		                "a guest's alarms in the calendars of one user can have at most %u bytes",
		                GUEST_MAX_ALARM_BYTES);
	r->guest_alarms = NULL;
	if (collection_set_attributes(r->task, &g->home, (struct attribute_changes){ .at = &change, .count = 1 }, NULL,
	                              &e))
		return true;
	return e.code == MAIL_LIMIT ? dav_fail(r, 403, "<C:max-resource-size/>", "%s", e.why.what)
	                            : dav_fail_with(r, &e);
}

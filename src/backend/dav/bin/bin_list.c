/* bin_list.c - lists the versions in all of a user's calendars and address books, with the latest removal first.
 *
 * The server stores a meeting again for each delivery status and each answer, but keeps its schedule tag. Of the
 * versions with one tag only the last is listed, so that the list shows the changes that people have made. An event is
 * also stored again when a guest changes their own alarms, so a version that was replaced by the same content is
 * omitted. */
#include <inttypes.h>

#include "arena_grow.h"
#include "dav_bin.h"
#include "map.h"
#include "mime.h"
#include "order.h"

struct listed_version {
	struct version_id id;
	const struct collection *collection;
	struct bytes collection_name;
	const struct message *message;
};

struct bin_listing {
	struct manage_call *m;
	struct listed_version *at;
	size_t count, cap;
	struct bytes search;
	struct map tags;       /* of the meetings so far */
	struct map successors; /* the resource that was seen last, by collection and name */
	json_t *items;
	struct mail_error error;
};

bool version_id_read(struct manage_call *m, struct bytes text, struct version_id *id_r)
{
	const size_t colon = bytes_find(text, ':');
	const struct bytes rest = bytes_from(text, colon + 1), uid = bytes_sub(rest, 0, bytes_find(rest, ':'));

	id_r->suffix = bytes_from(rest, uid.n + 1);
	return (bytes_to_u64(bytes_sub(text, 0, colon), INT64_MAX, &id_r->removed) &&
	        bytes_to_u64(uid, UINT32_MAX, &id_r->uid) && bytes_starts(id_r->suffix, BYTES_LIT(".#")) &&
	        m->call->root.n + id_r->suffix.n <= NAMES_MAX) ||
	       call_fail(m->call, "invalidArguments", "that is not the id of a listed event or contact");
}

static int compare_listed_versions(const void *a, const void *b)
{
	const struct version_id *x = &((const struct listed_version *)a)->id,
				*y = &((const struct listed_version *)b)->id;
	const int order = bytes_compare(x->suffix, y->suffix);

	if (x->removed != y->removed)
		return x->removed < y->removed ? 1 : -1;
	return order != 0 ? order : (x->uid < y->uid) - (x->uid > y->uid);
}

static bool gather_versions_of(struct bin_listing *l, const struct collection *c)
{
	struct mail_task *t = l->m->task;
	struct bytes name = collection_property(t, c, NS_DAV, "displayname");
	struct kept_list kept;

	if (!bin_versions(t, c, (int64_t)json_get_number(l->m->call->head.arguments, "since"), &kept, &l->error))
		return false;
	if (name.n == 0)
		name = dav_segment_of(c->mailbox.name, &t->arena);
	for (size_t i = 0; i < kept.count; i++) {
		const struct version_id id = { (uint64_t)kept.at[i].expunged, kept.at[i].message.uid,
			                       bytes_from(c->mailbox.name, l->m->call->root.n) };

		l->at = arena_grow(&t->arena, l->at, l->count, &l->cap, sizeof(*l->at));
		l->at[l->count++] = (struct listed_version){ id, c, name, &kept.at[i].message };
	}
	return true;
}

static bool gather_versions(struct bin_listing *l, enum mailbox_type type)
{
	struct collection *all;
	size_t count;
	bool ok = collection_list(l->m->task, l->m->call->root, type, &all, &count, &l->error);

	for (size_t i = 0; ok && i < count; i++)
		ok = all[i].role != COLLECTION_PLAIN || gather_versions_of(l, &all[i]);
	return ok;
}

static bool repeats_later_version(struct bin_listing *l, const struct listed_version *v, const struct resource *r,
                                  const struct resource *current)
{
	const char *key = arena_printf(&l->m->task->arena, "%.*s/%.*s/%.*s", BYTES_FMT(v->id.suffix),
	                               BYTES_FMT(r->name), BYTES_FMT(r->schedule_tag));

	return r->schedule_tag.n > 0 && ((current != NULL && bytes_equal(current->schedule_tag, r->schedule_tag)) ||
	                                 map_put(&l->tags, bytes_of(key), l) != NULL);
}

/* A hash of the event R without what clients change whenever they save it; 0 if it cannot be read. */
static uint64_t hash_of_event_content(struct mail_task *t, const struct resource *r)
{
	static const char *const ignored[] = { "DTSTAMP", "LAST-MODIFIED", "X-MOZ-GENERATION" };
	struct buffer data = { 0 }, text = { 0 };
	struct arena a = { 0 };
	struct mail_error e;
	struct vcomponent *event = collection_read(t, r, &data, &e) ? vobject_parse(buffer_bytes(&data), &a, NULL)
	                                                            : NULL;
	uint64_t hash;

	for (struct vcomponent *c = event != NULL ? event->children : NULL; c != NULL; c = c->next) {
		for (size_t i = 0; i < sizeof(ignored) / sizeof(ignored[0]); i++)
			vobject_remove(c, ignored[i]);
		vobject_write(&text, c);
	}
	hash = text.n > 0 ? entry_hash(buffer_bytes(&text)) : 0;
	buffer_fini(&data);
	buffer_fini(&text);
	arena_fini(&a);
	return hash;
}

/* Returns the version that has directly replaced the event R, or NULL. */
static const struct resource *track_successor(struct bin_listing *l, const struct listed_version *v,
                                              const struct resource *r, const struct resource *current)
{
	struct arena *a = &l->m->task->arena;
	const char *key = arena_printf(a, "%.*s/%.*s", BYTES_FMT(v->id.suffix), BYTES_FMT(r->name));
	struct resource *copy = arena_alloc(a, sizeof(*copy));
	const struct resource *later = map_put(&l->successors, bytes_of(key), copy),
			      *next = later != NULL ? later : current;

	*copy = *r;
	return next != NULL && bin_arrival(&next->message) == (int64_t)v->id.removed ? next : NULL;
}

static bool is_event_listed(struct bin_listing *l, const struct listed_version *v, const struct resource *r,
                            const struct resource *current, bool is_on_page)
{
	const struct resource *known = bin_is_from_backup(current, r) ? NULL : current;
	const struct resource *next = track_successor(l, v, r, known);
	uint64_t hash;

	if (repeats_later_version(l, v, r, known) || !is_on_page)
		return false;
	hash = next != NULL ? hash_of_event_content(l->m->task, next) : 0;
	return hash == 0 || hash != hash_of_event_content(l->m->task, r);
}

static json_t *describe_version(const struct listed_version *v, const struct resource *r, struct bytes title,
                                bool is_deleted, struct arena *a)
{
	const char *id = arena_printf(a, "%" PRIu64 ":%" PRIu64 ":%.*s", v->id.removed, v->id.uid,
	                              BYTES_FMT(v->id.suffix));
	const char *kind = r->facts.kind == RESOURCE_CARD   ? "contact"
	                   : r->facts.kind == RESOURCE_TASK ? "task"
	                                                    : "event";

	return json_pack("{s:o s:s s:o s:o s:o s:s s:I s:I s:I}", "id", jmap_string(bytes_of(id)), "kind", kind,
	                 "title", jmap_string(title), "collection",
	                 jmap_string(dav_segment_of(v->collection->mailbox.name, a)), "collection_name",
	                 jmap_string(v->collection_name), "state", is_deleted ? "deleted" : "changed", "saved",
	                 (json_int_t)v->message->internaldate, "removed", (json_int_t)v->id.removed, "bytes",
	                 (json_int_t)r->size);
}

/* A version before the page is only read for its tag. */
static bool list_version(struct bin_listing *l, const struct listed_version *v, bool is_on_page)
{
	struct mail_task *t = l->m->task;
	struct resource r, *current;
	struct bytes title;

	if (!is_on_page && v->collection->type != MAILBOX_CALENDAR)
		return true;
	title = bin_title(t, v->message);
	if (!mime_casemap_contains(title, l->search) && !mime_casemap_contains(v->collection_name, l->search))
		return true;
	if (!bin_resource(t, v->collection, v->message, &r, &l->error))
		return l->error.code == MAIL_EXPUNGED || l->error.code == MAIL_DAMAGED;
	if (!bin_current(t, v->collection, &r, &current, &l->error))
		return false;
	if (v->collection->type != MAILBOX_CALENDAR || is_event_listed(l, v, &r, current, is_on_page))
		(void)json_array_append_new(l->items, describe_version(v, &r, title, current == NULL, &t->arena));
	return true;
}

bool manage_bin(struct manage_call *m)
{
	const json_t *arguments = m->call->head.arguments;
	const struct bytes after = json_get_bytes(arguments, "after");
	const uint64_t asked = json_get_number(arguments, "limit"),
		       limit = asked < DAV_MAX_BIN_PAGE ? asked : DAV_MAX_BIN_PAGE;
	struct bin_listing l = { .m = m, .search = json_get_bytes(arguments, "search"), .items = json_array() };
	struct listed_version last = { .id.removed = UINT64_MAX };
	bool ok;

	(void)json_object_set_new(m->response, "items", l.items);
	if (after.n > 0 && !version_id_read(m, after, &last.id))
		return false;
	ok = (!ical_is_built() || gather_versions(&l, MAILBOX_CALENDAR)) && gather_versions(&l, MAILBOX_ADDRESSBOOK);
	order_sort(l.at, l.count, sizeof(*l.at), compare_listed_versions);
	for (size_t i = 0; ok && i < l.count && json_array_size(l.items) < limit && !m->task->is_abandoned; i++)
		ok = list_version(&l, &l.at[i], compare_listed_versions(&l.at[i], &last) > 0);
	map_fini(&l.tags);
	map_fini(&l.successors);
	return ok || manage_fail_with(m, &l.error);
}

bool manage_titles(struct manage_call *m)
{
	const json_t *names = json_object_get(m->call->head.arguments, "mailboxes");
	json_t *titles = json_object();

	(void)json_object_set_new(m->response, "titles", titles);
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *kept = json_string_value(json_array_get(names, i));
		struct bytes name;

		if (names_is_deleted(bytes_of(kept), &name, NULL) && names_is_in_tree(name, m->call->root))
			(void)json_object_set_new(titles, kept,
			                          jmap_string(bin_collection_title(m->task, bytes_of(kept))));
	}
	return true;
}

/* resource_read.c - looks up resources in the index, and reads their data. */
#include "arena_grow.h"
#include "body.h"
#include "collection_private.h"
#include "imap_flags.h"
#include "task_repair.h"

struct resource resource_copy(const struct resource *r, struct arena *a)
{
	struct resource copy = *r;

	copy.name = arena_copy(a, r->name);
	copy.facts.uid = arena_copy(a, r->facts.uid);
	copy.schedule_tag = arena_copy(a, r->schedule_tag);
	return copy;
}

bool collection_resource_with_uid(struct mail_task *t, const struct collection *c, struct bytes uid,
                                  struct resource **r_r, struct mail_error *e)
{
	const struct indexed_resource *x;
	struct open_index o;

	*r_r = NULL;
	if (!resource_index_open(t, c, &o, e))
		return false;
	x = map_get(&o.index->by_uid, uid);
	if (x != NULL) {
		*r_r = arena_alloc(&t->arena, sizeof(**r_r));
		**r_r = resource_copy(&x->r, &t->arena);
	}
	return resource_index_close(t, &o, e);
}

bool collection_resource(struct mail_task *t, const struct collection *c, struct bytes name, struct resource **r_r,
                         struct mail_error *e)
{
	struct resource_list found;

	*r_r = NULL;
	if (!collection_named_resources(t, c, &name, 1, &found, e))
		return false;
	if (found.at[0].name.n > 0)
		*r_r = found.at;
	return true;
}

static struct resource_list find_named_colleagues(const struct colleague_cards *cards, const struct bytes *names,
                                                  size_t count, struct arena *a)
{
	struct resource *list = arena_array(a, count, sizeof(*list));

	for (size_t i = 0; i < count; i++) {
		const struct resource *r = map_get(&cards->by_name, names[i]);

		if (r != NULL)
			list[i] = *r;
	}
	return (struct resource_list){ list, count };
}

bool collection_named_resources(struct mail_task *t, const struct collection *c, const struct bytes *names,
                                size_t count, struct resource_list *list_r, struct mail_error *e)
{
	struct open_index o;

	*list_r = (struct resource_list){ 0 };
	if (c->colleagues != NULL) {
		*list_r = find_named_colleagues(c->colleagues, names, count, &t->arena);
		return true;
	}
	if (!resource_index_open(t, c, &o, e))
		return false;
	*list_r = (struct resource_list){ arena_array(&t->arena, count, sizeof(*list_r->at)), count };
	for (size_t i = 0; i < count; i++) {
		const struct indexed_resource *x = map_get(&o.index->by_name, names[i]);

		if (x != NULL)
			list_r->at[i] = resource_copy(&x->r, &t->arena);
	}
	return resource_index_close(t, &o, e);
}

/* An event without a duration is within a range that begins at its time. */
static bool may_overlap_range(const struct resource_facts *facts, const struct ical_range *range)
{
	return range == NULL || (facts->first <= range->end && facts->last >= range->start);
}

bool collection_resources(struct mail_task *t, const struct collection *c, const struct ical_range *range,
                          struct resource_list *list_r, struct mail_error *e)
{
	struct open_index o;
	size_t cap;

	*list_r = (struct resource_list){ 0 };
	if (c->colleagues != NULL) {
		*list_r = c->colleagues->list;
		return true;
	}
	if (!resource_index_open(t, c, &o, e))
		return false;
	cap = range == NULL ? o.index->by_name.n : 0;
	if (cap > 0)
		list_r->at = arena_array(&t->arena, cap, sizeof(*list_r->at));
	LIST_EACH(at, &o.index->visible)
	{
		const struct resource *r = &LIST_OBJECT(at, struct indexed_resource, in_index)->r;

		if (!may_overlap_range(&r->facts, range))
			continue;
		list_r->at = arena_grow(&t->arena, list_r->at, list_r->count, &cap, sizeof(*list_r->at));
		list_r->at[list_r->count++] = resource_copy(r, &t->arena);
	}
	return resource_index_close(t, &o, e);
}

static enum body_result try_resource_read(struct mail_task *t, const struct message *m, struct body_range range,
                                          struct buffer *to, struct fault *why)
{
	struct store_view *v = store_set_view(t->user.server->stores, why);
	struct body_handle h;
	const enum body_result result = v != NULL ? body_of(v, m, &h, why) : BODY_FAILED;

	store_view_close(&v);
	h.access = BODY_DOWNLOAD;
	return result == BODY_OK ? body_read_blocking(&h, range, to, why) : result;
}

static bool read_resource_range(struct mail_task *t, const struct message *m, struct body_range range,
                                struct buffer *to, struct mail_error *e)
{
	struct fault why;
	enum body_result result = try_resource_read(t, m, range, to, &why);

	if (result == BODY_DAMAGED && task_repair_body(t, m->body))
		result = try_resource_read(t, m, range, to, &why);
	switch (result) {
	case BODY_OK:
		return true;
	case BODY_GONE:
		return mail_fail(e, MAIL_EXPUNGED, "the resource has been removed");
	case BODY_DAMAGED:
		return mail_fail(e, MAIL_DAMAGED, "a resource is damaged, and could not be repaired");
	case BODY_UNAVAILABLE:
		return mail_unavailable(e, CAUSE_ARCHIVE, "the archive cannot be reached, try again later");
	default:
		return mail_fail_with(e, &why);
	}
}

static bool read_personal_data(struct mail_task *t, const struct message *m, struct bytes *personal_r, struct arena *a,
                               struct mail_error *e)
{
	struct buffer owner = { 0 };
	struct mailbox box;
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);

	if (v == NULL)
		return mail_fail_with(e, &why);
	if (store_view_mailbox_by_id(v, m->mailbox, &box, &why) == STORE_OK &&
	    names_owner(&t->user.names, box.name, &owner))
		*personal_r = arena_copy(a, collection_value(v, m->mailbox, m->uid, arena_str(a, buffer_bytes(&owner)),
		                                             BYTES_LIT(CYRUS_PERSONAL_DATA)));
	buffer_fini(&owner);
	return collection_close_view(&v, e);
}

bool resource_read_stored(struct mail_task *t, const struct message *m, struct stored_resource *stored_r,
                          struct arena *a, struct mail_error *e)
{
	struct buffer message = { 0 };
	const bool ok = read_resource_range(t, m, BODY_ALL, &message, e);

	*stored_r = (struct stored_resource){ .message = arena_adopt(a, &message) };
	return ok && (!resource_message_is_personal(stored_r->message) ||
	              read_personal_data(t, m, &stored_r->personal, a, e));
}

bool collection_read(struct mail_task *t, const struct resource *r, struct buffer *to, struct mail_error *e)
{
	struct stored_resource stored;
	struct arena a = { 0 };
	bool ok;

	if (r->text != NULL) {
		buffer_add(to, bytes_make(r->text, r->size));
		return true;
	}
	if (r->data_offset > 0 || (r->message.flags & IMAP_FLAG_DELETED) != 0) /* a job is never converted */
		return read_resource_range(t, &r->message, (struct body_range){ r->data_offset, r->size }, to, e);
	ok = resource_read_stored(t, &r->message, &stored, &a, e);
	if (ok)
		resource_message_data(stored, to);
	arena_fini(&a);
	return ok;
}

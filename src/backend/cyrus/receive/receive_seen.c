/* receive_seen.c - what readers have seen in the mailboxes of others. Cyrus sends that with the reader and names the
 * mailbox by its unique id, perhaps long before the mailbox comes. So it is kept in attributes of the server
 * (docs/internals/formats.md). */
#include "import_records.h"
#include "receiver_private.h"
#include "seqset.h"

static struct bytes import_table(struct receiver *r, const char *table, struct bytes key)
{
	return bytes_of(arena_printf(&r->arena, "%s%.*s", table, BYTES_FMT(bytes_sub(key, 0, 256))));
}

bool receive_note_id(struct receiver *r, struct bytes id, struct bytes name)
{
	struct change_list changes = { .arena = &r->arena };

	change_list_add(&changes, import_table(r, IMPORT_NAME_OF, id), BYTES_LIT("name"), name);
	return copy_set(r, NULL, &changes);
}

bool receive_find_id(struct receiver *r, struct bytes id, struct copy *c_r)
{
	const struct bytes name = copy_attribute(r, 0, import_table(r, IMPORT_NAME_OF, id), BYTES_LIT("name"));
	struct copies all;

	if (!copy_find(r, name, c_r) || name.n == 0 || bytes_equal(c_r->object_id, id))
		return r->code == NULL;
	/* Its owner may have renamed it here. */
	*c_r = (struct copy){ 0 };
	if (!copy_list(r, name_root(name), &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		if (bytes_equal(all.at[i].object_id, id))
			*c_r = all.at[i];
	}
	return true;
}

static bool read_seen_uids(struct receiver *r, const struct csync_value *map, struct import_seen *seen_r)
{
	const struct bytes text = csync_get_text(map, "SEENUIDS");
	struct cursor in = cursor_of(text);
	struct uid_range *ranges;
	struct seqset set;
	struct fault why;

	*seen_r = (struct import_seen){ 0 };
	if (text.n == 0)
		return true;
	if (!seqset_parse(&in, &r->arena, text.n, &set, &why) || !cursor_at_end(&in))
		return receiver_refuse(r, NO_BAD, "SEENUIDS of %.*s is no set of UIDs",
		                       BYTES_FMT(csync_get_text(map, "USERID")));
	seqset_resolve(&set, IMPORT_UID_MAX);
	ranges = arena_array(&r->arena, set.count, sizeof(*ranges));
	for (size_t i = 0; i < set.count; i++)
		ranges[i] = (struct uid_range){ set.ranges[i].first, set.ranges[i].last };
	*seen_r = (struct import_seen){ ranges, set.count };
	return true;
}

static const struct csync_value *stored_seen(struct receiver *r, struct bytes reader, struct bytes id)
{
	return head_parse(r, copy_attribute(r, 0, import_table(r, IMPORT_SEEN_BY, reader), id));
}

/* The owner's \Seen is in the records. */
static bool submit_seen(struct receiver *r, const struct copy *c, struct intent_import *in)
{
	return c->id == 0 || names_is_owner(&r->names, name_root(c->name), in->reader) ||
	       receiver_import(r, c, in, NULL);
}

/* It is stored before the mailbox is looked for again: that may be coming on another connection. */
bool receive_seen(struct receiver *r, const struct csync_value *arg)
{
	struct intent_import in = { .how = IMPORT_SEEN, .reader = csync_get_text(arg, "USERID") };
	struct change_list changes = { .arena = &r->arena };
	struct bytes id, inbox;
	struct copy c, later;

	if (!receive_user(r, in.reader, &inbox) || !receive_unique_id(r, arg, &id) ||
	    !read_seen_uids(r, arg, &in.seen) || !read_seen_uids(r, stored_seen(r, in.reader, id), &in.seen_before) ||
	    !receive_find_id(r, id, &c))
		return false;
	change_list_add(&changes, import_table(r, IMPORT_SEEN_BY, in.reader), id, head_text(r, arg, NULL, BYTES_NONE));
	change_list_add(&changes, import_table(r, IMPORT_READERS_OF, id), in.reader, BYTES_LIT("yes"));
	return submit_seen(r, &c, &in) && copy_set(r, NULL, &changes) && receive_find_id(r, id, &later) &&
	       (later.last_uid == c.last_uid || submit_seen(r, &later, &in));
}

bool receive_readers(struct receiver *r, const struct copy *c, uint32_t after)
{
	struct change_list readers = { .arena = &r->arena };
	struct view_attributes it;
	struct attribute of;

	if (c->last_uid <= after || receiver_view(r) == NULL)
		return r->code == NULL;
	store_view_attributes(r->view, 0, 0, import_table(r, IMPORT_READERS_OF, c->object_id), &it);
	while (view_attributes_next(&it, &of))
		change_list_add(&readers, arena_copy(&r->arena, of.name), BYTES_NONE, BYTES_NONE);
	view_attributes_end(&it);
	for (size_t i = 0; i < readers.count; i++) {
		struct intent_import in = { .how = IMPORT_SEEN, .reader = readers.at[i].user, .after = after };

		if (!read_seen_uids(r, stored_seen(r, in.reader, c->object_id), &in.seen))
			return false;
		if (in.seen.count > 0 && in.seen.ranges[in.seen.count - 1].last > after && !submit_seen(r, c, &in))
			return false;
	}
	return true;
}

void receive_say_seen(struct receiver *r, struct bytes user)
{
	struct view_attributes it;
	struct attribute of;

	if (receiver_view(r) == NULL)
		return;
	store_view_attributes(r->view, 0, 0, import_table(r, IMPORT_SEEN_BY, user), &it);
	while (view_attributes_next(&it, &of))
		head_say(r, "SEEN", of.value);
	view_attributes_end(&it);
}

/* imported_resource.c - the message stays as it is, and so does its ETag. */
#include "imported_resource.h"

#include <string.h>

#include "collection_private.h"
#include "dav_limits.h"
#include "new_message.h"

bool imported_resource_facts(struct bytes message, enum mailbox_type type, struct attribute_change *change_r,
                             struct arena *a)
{
	struct resource r;

	if (type != MAILBOX_ADDRESSBOOK && (type != MAILBOX_CALENDAR || !ical_is_built()))
		return false;
	if (message.n > DAV_MAX_RESOURCE_BYTES || resource_message_is_personal(message) ||
	    !resource_message_read((struct stored_resource){ .message = message }, type, &r, a))
		return false;
	*change_r = resource_record_write(&r, a);
	return true;
}

static bool has_resource_with_etag(const struct resource_index *index, const char *etag)
{
	LIST_EACH(at, &index->visible)
	{
		if (strcmp(LIST_OBJECT(at, struct indexed_resource, in_index)->r.etag, etag) == 0)
			return true;
	}
	return false;
}

static bool is_resource_missing(struct mail_task *t, const struct collection *c, const struct resource *r,
                                bool *is_missing_r, struct mail_error *e)
{
	struct open_index o;

	if (!resource_index_open(t, c, &o, e))
		return false;
	*is_missing_r = (r->name.n > 0 ? map_get(&o.index->by_name, r->name) == NULL
	                               : !has_resource_with_etag(o.index, r->etag)) &&
	                (!o.index->has_unique_uids || map_get(&o.index->by_uid, r->facts.uid) == NULL);
	return resource_index_close(t, &o, e);
}

static bool place_imported(struct mail_task *t, const struct collection *c, struct bytes message, int64_t internaldate,
                           const struct resource *r, struct mail_error *e)
{
	const struct attribute_change record = resource_record_write(r, &t->arena);
	const struct new_message m = new_message_prepare(t->user.server, message, &message_as_stored, &t->arena);
	const struct place_message placed = {
		.body = m.body,
		.structure = m.structure,
		.internaldate = internaldate,
		.attributes = { .at = &record, .count = c->type != MAILBOX_CALENDAR || ical_is_built() },
	};
	const struct intent in = { .op = INTENT_PLACE,
		                   .ignores_quota = true,
		                   .place = { .target = c->mailbox.name, .messages = &placed, .count = 1 } };

	return collection_submit(t, &in, NULL, e);
}

bool imported_resource_add(struct mail_task *t, struct bytes name, struct bytes message, int64_t internaldate,
                           bool *is_added_r, struct mail_error *e)
{
	struct collection_lock *lock = collection_lock(t, names_top(name));
	struct collection c;
	struct resource r;
	bool ok = collection_find(t, name, &c, e);

	*is_added_r = false;
	if (ok && resource_message_read((struct stored_resource){ .message = message }, c.type, &r, &t->arena))
		ok = is_resource_missing(t, &c, &r, is_added_r, e) &&
		     (!*is_added_r || place_imported(t, &c, message, internaldate, &r, e));
	collection_unlock(&lock);
	return ok;
}

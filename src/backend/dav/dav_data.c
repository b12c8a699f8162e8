/* dav_data.c - the data of resources as a user may see it, and the checks of new data. */
#include "calendar_settings.h"
#include "dav_request.h"
#include "vcard.h"

#define DAV_MAX_REREADS 5

bool dav_is_masked(const struct collection *c, const struct resource *resource)
{
	return !c->is_own && (c->rights & ACL_ADMIN) == 0 && (resource->facts.flags & RESOURCE_IS_PRIVATE) != 0;
}

bool dav_read_resource(struct mail_task *t, const struct collection *c, const struct resource *resource,
                       struct buffer *to, struct mail_error *e)
{
	struct buffer data = { 0 };
	struct arena a = { 0 };
	struct vcomponent *calendar;
	bool ok;

	if (!dav_is_masked(c, resource))
		return collection_read(t, resource, to, e);
	ok = collection_read(t, resource, &data, e);
	calendar = ok ? vobject_parse(buffer_bytes(&data), &a, NULL) : NULL;
	if (calendar != NULL) {
		ical_mask(calendar, &a);
		vobject_write(to, calendar);
	} else if (ok) {
		ok = mail_fail(e, MAIL_DENIED, "the event is private");
	}
	arena_fini(&a);
	buffer_fini(&data);
	return ok;
}

bool dav_read_current(struct mail_task *t, const struct collection *c, const struct resource **resource,
                      struct buffer *to, struct mail_error *e)
{
	const size_t start = to->n;

	for (unsigned i = 0; i < DAV_MAX_REREADS; i++) {
		struct resource *newer;

		if (dav_read_resource(t, c, *resource, to, e))
			return true;
		to->n = start;
		if (e->code != MAIL_EXPUNGED || !collection_resource(t, c, (*resource)->name, &newer, e))
			return false;
		if (newer == NULL)
			return mail_fail_expunged(e);
		*resource = newer;
	}
	return mail_fail(e, MAIL_IN_USE, "a resource is changing continually; try again");
}

static struct vcomponent *refuse_resource(struct dav_refusal *refusal, const char *condition)
{
	refusal->condition = condition;
	return NULL;
}

struct vcomponent *dav_examine(struct mail_task *t, const struct collection *c, struct bytes data,
                               struct resource_facts *facts_r, struct dav_refusal *refusal)
{
	const bool is_calendar = c->type == MAILBOX_CALENDAR;
	struct vcomponent *object;

	if (data.n > DAV_MAX_RESOURCE_BYTES) {
		(void)fault_set(&refusal->why, FAULT_CLIENT, "a resource can have at most %u bytes",
		                DAV_MAX_RESOURCE_BYTES);
		return refuse_resource(refusal, is_calendar ? "<C:max-resource-size/>" : "<A:max-resource-size/>");
	}
	object = vobject_parse(data, &t->arena, &refusal->why);
	if (object == NULL)
		return refuse_resource(refusal, is_calendar ? "<C:valid-calendar-data/>" : "<A:valid-address-data/>");
	if (!is_calendar)
		return vcard_examine(object, facts_r, refusal) ? object : NULL;
	if (!ical_examine(ical_context_new(BYTES_NONE, &t->arena), object, false, facts_r, refusal))
		return NULL;
	if (calendar_accepts(t, c, facts_r->kind))
		return object;
	(void)fault_set(&refusal->why, FAULT_CLIENT, "this calendar does not take that kind of component");
	return refuse_resource(refusal, "<C:supported-calendar-component/>");
}

/* JOINER is NULL for cards. A resource from Cyrus that cannot be parsed is an error, so that no file is incomplete. */
static bool add_to_export(struct mail_task *t, const struct collection *c, const struct resource *resource,
                          struct ical_joiner *joiner, struct buffer *to, struct mail_error *e)
{
	struct buffer data = { 0 };
	struct arena a = { 0 };
	const struct vcomponent *calendar;
	struct fault why;
	bool ok = dav_read_current(t, c, &resource, joiner != NULL ? &data : to, e);

	if (ok && joiner == NULL && !bytes_ends(buffer_bytes(to), BYTES_LIT("\n")))
		buffer_add_str(to, "\r\n");
	if (ok && joiner != NULL) {
		calendar = vobject_parse(buffer_bytes(&data), &a, &why);
		if (calendar != NULL) {
			ical_join_add(joiner, calendar);
		} else {
			(void)mail_fail(e, MAIL_DAMAGED, "%.*s is malformed: %s", BYTES_FMT(resource->name), why.what);
			ok = fault_set_cause(&e->why, CAUSE_SUSPECT);
		}
	}
	arena_fini(&a);
	buffer_fini(&data);
	return ok;
}

bool dav_export(struct mail_task *t, const struct collection *c, struct buffer *to, struct mail_error *e)
{
	struct ical_joiner *joiner = NULL;
	struct resource_list all;
	uint64_t size = 0;

	if (!collection_resources(t, c, NULL, &all, e))
		return false;
	for (size_t i = 0; i < all.count; i++)
		size += all.at[i].size;
	if (size > DAV_MAX_RESPONSE_BYTES)
		return mail_fail(e, MAIL_TOO_BIG,
		                 "a file can have at most %u bytes; use a DAV client for this collection",
		                 DAV_MAX_RESPONSE_BYTES);
	if (c->type == MAILBOX_CALENDAR)
		joiner = ical_join_begin(to, collection_property(t, c, NS_DAV, "displayname"),
		                         collection_property(t, c, NS_APPLE, "calendar-color"), &t->arena);
	for (size_t i = 0; i < all.count; i++) {
		if (!add_to_export(t, c, &all.at[i], joiner, to, e) && e->code != MAIL_EXPUNGED)
			return false;
	}
	if (joiner != NULL)
		ical_join_end(joiner);
	return true;
}

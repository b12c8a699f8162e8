/* dav_recovery.c - avoids refusals of changes, and helps clients to recover from the remaining ones.
 *
 * A phone changes its own copy first, and uploads it later. After a refusal it either retries before any other work, or
 * gives the change up but keeps its copy until the server reports the resource as changed. The frontend makes it give
 * up (dav_mark_refusal_final()), and the master reports the resource. */
#include "dav_recovery.h"

#include "domains.h"
#include "vcard_line.h"
#include "view_others.h"
#include "words.h"

/* Mail fills a quota completely, and the user must still be able to answer an invitation or move an event. */
#define QUOTA_RESERVE_KIB 1024
#define QUOTA_RESERVE_MESSAGES 100
#define QUOTA_RESERVE_MAX_GROWTH 4096

static void repair_component_text(struct vcomponent *c, struct arena *a)
{
	for (struct vproperty *line = c->properties; line != NULL; line = line->next) {
		const struct bytes name = vproperty_parameter(line, "CN");

		if (!vobject_is_text(line->value))
			vproperty_set_value(line, vcard_clean(line->value, a));
		if (!vobject_is_text(name))
			vproperty_set_parameter(line, "CN", vcard_clean(name, a), a);
	}
	for (struct vcomponent *child = c->children; child != NULL; child = child->next)
		repair_component_text(child, a);
}

static struct bytes uid_for_repair(const struct resource_put *put, const struct vcomponent *calendar, struct arena *a)
{
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (vobject_value(c, "UID").n > 0)
			return vobject_value(c, "UID");
	}
	if (put->replaced != NULL && put->replaced->facts.uid.n > 0)
		return put->replaced->facts.uid;
	return bytes_of(arena_printf(a, "%016llx%016llx", (unsigned long long)put->request,
	                             (unsigned long long)entry_hash(put->name)));
}

static void repair_calendar(const struct resource_put *put, struct vcomponent *calendar, struct arena *a)
{
	const struct bytes uid = uid_for_repair(put, calendar, a);

	/* An invitation that was saved from a mail is a complete event, which other messages are not. */
	if (bytes_equal_nocase_str(bytes_trim(vobject_value(calendar, "METHOD")), "REQUEST"))
		vobject_remove(calendar, "METHOD");
	for (struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE") && vobject_value(c, "UID").n == 0)
			vobject_set(c, "UID", uid, a);
	}
}

bool dav_repair_data(struct dav_request *r, struct resource_put *put)
{
	struct vcomponent *object = put->data.n <= DAV_MAX_RESOURCE_BYTES ? vobject_parse(put->data, r->arena, NULL)
	                                                                  : NULL;
	const struct bytes given = put->data;
	struct buffer text = { 0 };

	if (object == NULL)
		return false;
	if (vcomponent_is(object, "VCALENDAR"))
		repair_calendar(put, object, r->arena);
	else if (vcomponent_is(object, "VCARD") && words_have(BYTES_LIT("2.1 3.0"), vobject_value(object, "VERSION")))
		vcard_convert(object, VCARD_3, r->arena);
	repair_component_text(object, r->arena);
	vobject_write(&text, object);
	put->data = arena_adopt(r->arena, &text);
	return !bytes_equal(put->data, given);
}

static bool exceeds_quota_reserve(const struct quota *q, size_t resource, uint64_t unit, uint64_t reserve)
{
	const uint64_t used = q->used[resource] / unit;

	return q->limits.is_limited[resource] && used >= reserve && used - reserve >= q->limits.limit[resource];
}

static bool has_quota_reserve(const struct quota *q)
{
	return !exceeds_quota_reserve(q, QUOTA_STORAGE, 1024, QUOTA_RESERVE_KIB) &&
	       !exceeds_quota_reserve(q, QUOTA_MESSAGE, 1, QUOTA_RESERVE_MESSAGES);
}

bool dav_fits_quota_reserve(struct dav_request *r, const struct resource_put *put)
{
	const struct bytes name = put->collection->mailbox.name;
	struct store_view *v;
	struct quota q;
	bool fits;

	if (put->replaced == NULL || !bytes_equal_str(bytes_of(r->head.method), "PUT") ||
	    put->data.n > put->replaced->size + QUOTA_RESERVE_MAX_GROWTH || put->job.n > QUOTA_RESERVE_KIB * 1024)
		return false;
	v = backend_view(r->call->backend, NULL);
	fits = v != NULL && (store_view_quota_of(v, name, &q, NULL) != STORE_OK || has_quota_reserve(&q)) &&
	       !store_view_has_failed(v);
	store_view_close(&v);
	return fits && (!domains_quota_of(r->call->backend->domains, name, &q) || has_quota_reserve(&q));
}

void dav_offer_stored_version(struct dav_request *r)
{
	const struct collection *c = &r->collection;
	struct resource *stored;
	struct mail_error e;

	if ((r->status != 403 && r->status != 409) || !r->has_collection || (c->rights & ACL_READ) == 0 ||
	    r->head.target.level != DAV_RESOURCE || !bytes_has_word(BYTES_LIT("PUT DELETE"), bytes_of(r->head.method)))
		return;
	/* The refusal is the right response even if this fails. */
	if (collection_resource(r->task, c, r->head.target.resource, &stored, &e) && stored != NULL)
		(void)collection_touch(r->task, c, stored, &e);
}

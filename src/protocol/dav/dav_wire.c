/* dav_wire.c - the head of a request as JSON. */
#include "dav_wire.h"

#include "json_values.h"

static json_t *write_dav_target(const struct dav_target *t)
{
	return json_pack("{s:i, s:b, s:o, s:o, s:o, s:b}", "level", (int)t->level, "isCalendar",
	                 t->type == MAILBOX_CALENDAR, "mailbox", jmap_string(t->mailbox), "href", jmap_string(t->href),
	                 "resource", jmap_string(t->resource), "isInGuestHome", t->is_in_guest_home);
}

json_t *dav_head_write(const struct dav_head *h)
{
	return json_pack("{s:o, s:o, s:o*, s:O*, s:o}", "method", jmap_string(bytes_of(h->method)), "target",
	                 write_dav_target(&h->target), "destination",
	                 h->destination.mailbox.n > 0 ? write_dav_target(&h->destination) : NULL, "fields", h->fields,
	                 "origin", jmap_string(bytes_of(h->origin != NULL ? h->origin : "")));
}

static bool read_dav_target(json_t *object, struct dav_target *t)
{
	int64_t level;

	if (!jmap_read_int(json_object_get(object, "level"), DAV_HOME, &level) || level > DAV_RESOURCE)
		return false;
	*t = (struct dav_target){
		.level = (enum dav_level)level,
		.type = json_get_flag(object, "isCalendar") ? MAILBOX_CALENDAR : MAILBOX_ADDRESSBOOK,
		.mailbox = json_get_bytes(object, "mailbox"),
		.href = json_get_bytes(object, "href"),
		.resource = json_get_bytes(object, "resource"),
		.is_in_guest_home = json_get_flag(object, "isInGuestHome"),
	};
	return t->mailbox.n > 0 && t->mailbox.n <= NAMES_MAX && (t->level == DAV_RESOURCE) == (t->resource.n > 0);
}

bool dav_head_read(json_t *arguments, struct dav_head *h)
{
	json_t *destination = json_object_get(arguments, "destination");

	*h = (struct dav_head){ .method = json_string_value(json_object_get(arguments, "method")),
		                .fields = json_object_get(arguments, "fields"),
		                .origin = json_string_value(json_object_get(arguments, "origin")) };
	return h->method != NULL && h->origin != NULL &&
	       read_dav_target(json_object_get(arguments, "target"), &h->target) &&
	       (destination == NULL || read_dav_target(destination, &h->destination));
}

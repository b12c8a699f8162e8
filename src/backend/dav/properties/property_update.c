/* property_update.c - turns the instructions of a request into attributes. Those of a guest are the guest's own. */
#include "property_update.h"

#include <string.h>

#include "calendar_settings.h"
#include "dav_subject.h"

struct property_instruction {
	const struct xml_node *element;
	bool is_removal;
	struct bytes content; /* the XML to store */
	enum { STORED_IN_TARGET, STORED_IN_HOME, STORED_NOWHERE } place;

	/* Of a refusal. */
	unsigned status;
	const char *condition, *reason;
};

static void refuse_instruction(struct property_instruction *i, unsigned status, const char *condition,
                               const char *reason)
{
	i->status = status;
	i->condition = condition;
	i->reason = reason;
}

static void refuse_as_protected(struct property_instruction *i)
{
	refuse_instruction(i, 403, "<D:cannot-modify-protected-property/>", "this property cannot be changed");
}

static bool updates_plain_calendar(const struct property_update *u)
{
	return u->request->head.target.type == MAILBOX_CALENDAR &&
	       (u->collection == NULL || u->collection->role == COLLECTION_PLAIN);
}

/* ---- the live properties that clients can set ---- */

static void check_text_property(const struct property_update *u, struct property_instruction *i)
{
	if (!i->is_removal && i->element->first != NULL)
		refuse_instruction(i, 409, NULL, "the value must be text");
}

static void check_resource_type(const struct property_update *u, struct property_instruction *i)
{
	const bool is_calendar = u->request->head.target.type == MAILBOX_CALENDAR;

	i->place = STORED_NOWHERE;
	if (u->collection != NULL) {
		refuse_as_protected(i);
		return;
	}
	for (const struct xml_node *n = i->element->first; n != NULL; n = n->next)
		if (!xml_is(n, NS_DAV, "collection") &&
		    !(is_calendar ? xml_is(n, NS_CALDAV, "calendar") : xml_is(n, NS_CARDDAV, "addressbook")))
			refuse_instruction(i, 403, "<D:valid-resourcetype/>",
			                   is_calendar ? "this home contains only calendars"
			                               : "this home contains only address books");
}

static void check_component_set(const struct property_update *u, struct property_instruction *i)
{
	unsigned set = 0;

	if (u->collection != NULL || !updates_plain_calendar(u)) {
		refuse_as_protected(i);
		return;
	}
	for (const struct xml_node *n = xml_child(i->element, NS_CALDAV, "comp"); n != NULL; n = xml_next_like(n)) {
		const struct bytes name = bytes_of(xml_attribute(n, "name"));
		unsigned k = 0;

		while (calendar_component_names[k] != NULL &&
		       !bytes_equal_nocase_str(name, calendar_component_names[k]))
			k++;
		if (calendar_component_names[k] != NULL) {
			set |= 1u << k;
		} else if (!bytes_equal_nocase_str(name, "VTIMEZONE")) {
			set = 0;
			break;
		}
	}
	if (set == 0)
		refuse_instruction(i, 403, "<C:supported-calendar-component/>",
		                   "a calendar contains VEVENT, VTODO, VJOURNAL or VFREEBUSY");
	i->content = bytes_of(arena_printf(u->request->arena, "%u", set));
}

static void check_transparency(const struct property_update *u, struct property_instruction *i)
{
	const struct xml_node *value = i->element->first;

	if (!updates_plain_calendar(u))
		refuse_as_protected(i);
	else if ((xml_is(value, NS_CALDAV, "opaque") || xml_is(value, NS_CALDAV, "transparent")) && value->next == NULL)
		i->content = bytes_of(value->name);
	else if (!i->is_removal)
		refuse_instruction(i, 409, NULL, "the value must be CALDAV:opaque or CALDAV:transparent");
}

/* Clients clear the zone with an empty value. */
static void check_time_zone(const struct property_update *u, struct property_instruction *i)
{
	const struct bytes text = xml_text(i->element);

	if (text.n == 0 && i->element->first == NULL)
		i->is_removal = true;
	else if (!i->is_removal && (i->element->first != NULL || !calendar_is_time_zone(text)))
		refuse_instruction(i, 403, "<C:valid-calendar-data/>",
		                   "the value must be a VCALENDAR with one VTIMEZONE");
}

static void check_default_calendar(const struct property_update *u, struct property_instruction *i)
{
	struct dav_request *r = u->request;
	const struct bytes href = xml_text(xml_child(i->element, NS_DAV, "href"));
	struct buffer segment = { 0 };
	struct dav_target target;
	struct collection c;
	struct mail_error e;

	if (u->collection == NULL || u->collection->role != COLLECTION_INBOX || !u->collection->is_own) {
		refuse_as_protected(i);
		return;
	}
	i->place = STORED_IN_HOME;
	if (i->is_removal)
		return;
	if (!dav_path_parse(&r->task->user.names, href, r->arena, &target, &e.why) || target.level != DAV_COLLECTION ||
	    target.type != MAILBOX_CALENDAR || !names_is_below(target.mailbox, r->call->root) ||
	    !collection_find(r->task, target.mailbox, &c, &e) || c.role != COLLECTION_PLAIN ||
	    !calendar_accepts(r->task, &c, RESOURCE_EVENT)) {
		refuse_instruction(i, 403, "<C:valid-schedule-default-calendar-URL/>",
		                   "the default must be one of your own calendars, and must accept events");
		return;
	}
	xml_add_text(&segment, dav_segment_of(target.mailbox, r->arena));
	i->content = arena_adopt(u->request->arena, &segment);
}

static const struct property_rule {
	const char *ns, *name;
	void (*check)(const struct property_update *u, struct property_instruction *i);
} property_rules[] = {
	{ NS_DAV, "displayname", check_text_property },
	{ NS_DAV, "resourcetype", check_resource_type },
	{ NS_CALDAV, "calendar-description", check_text_property },
	{ NS_CALDAV, "calendar-timezone", check_time_zone },
	{ NS_CALDAV, "supported-calendar-component-set", check_component_set },
	{ NS_CALDAV, "schedule-calendar-transp", check_transparency },
	{ NS_CALDAV, "schedule-default-calendar-URL", check_default_calendar },
	{ NS_CARDDAV, "addressbook-description", check_text_property },
	{ 0 },
};

static void check_instruction(const struct property_update *u, struct property_instruction *i)
{
	const struct property_rule *rule = property_rules;
	const struct xml_node *n = i->element;
	struct buffer content = { 0 };

	while (rule->name != NULL && !xml_is(n, rule->ns, rule->name))
		rule++;
	if (!i->is_removal)
		xml_add_content(&content, n);
	i->content = arena_adopt(u->request->arena, &content);
	if (rule->name == NULL && (strcmp(n->ns, NS_DAV) == 0 || dav_is_live_property(n->ns, n->name)))
		refuse_as_protected(i);
	else if (u->request->head.target.level == DAV_RESOURCE)
		refuse_instruction(i, 403, NULL, "only collections can store properties");
	else if (i->content.n > DAV_MAX_PROPERTY_BYTES)
		refuse_instruction(i, 507, NULL, "the value is too large (limit: 64 KiB)");
	else if (rule->name != NULL)
		rule->check(u, i);
}

/* ---- all instructions together ---- */

/* Whether one of the instructions from index FIRST on is about this property. */
static bool is_updated_from(const struct property_update *u, size_t first, const char *ns, const char *name)
{
	for (size_t k = first; k < u->count; k++)
		if (xml_is(u->instructions[k].element, ns, name))
			return true;
	return false;
}

static bool is_updated_again(const struct property_update *u, size_t k)
{
	return is_updated_from(u, k + 1, u->instructions[k].element->ns, u->instructions[k].element->name);
}

/* A collection that is beyond the limits, as an imported one can be, can still be changed without growing. */
static bool check_stored_totals(struct property_update *u)
{
	struct dav_stored_property *stored = NULL;
	size_t old_count = 0, old_bytes = 0, count = 0, bytes = 0;
	struct mail_error e;

	if (u->collection != NULL && !collection_properties(u->request->task, u->collection, &stored, &old_count, &e))
		return dav_fail_with(u->request, &e);
	for (size_t k = 0; k < old_count; k++) {
		old_bytes += stored[k].content.n;
		if (!is_updated_from(u, 0, stored[k].ns, stored[k].name)) {
			count++;
			bytes += stored[k].content.n;
		}
	}
	for (size_t k = 0; k < u->count; k++) {
		struct property_instruction *i = &u->instructions[k];

		if (i->is_removal || i->status != 0 || i->place != STORED_IN_TARGET || is_updated_again(u, k))
			continue;
		count++;
		bytes += i->content.n;
		if ((count > DAV_MAX_STORED_PROPERTIES && count > old_count) ||
		    (bytes > DAV_MAX_STORED_BYTES && bytes > old_bytes))
			refuse_instruction(i, 507, NULL,
			                   "the collection has too many properties (limit: 100, and 256 KiB)");
	}
	return true;
}

static void collect_attribute_changes(struct property_update *u)
{
	struct arena *a = u->request->arena;
	const struct bytes user = u->collection == NULL || u->collection->is_own ? BYTES_NONE
	                                                                         : u->request->task->user.names.user;
	struct attribute_change *changes = arena_array(a, u->count + 1, sizeof(*changes));
	struct attribute_change *in_home = arena_alloc(a, sizeof(*in_home));
	const bool has_rules = is_updated_from(u, 0, NS_CALDAV, "calendar-timezone");
	const bool has_name = is_updated_from(u, 0, NS_CALDAV, "calendar-timezone-id");
	size_t count = 0;

	for (size_t k = 0; k < u->count; k++) {
		const struct property_instruction *i = &u->instructions[k];
		const struct bytes *content = i->is_removal ? NULL : &i->content;

		if (is_updated_again(u, k))
			continue;
		if (i->place == STORED_IN_TARGET) {
			changes[count++] = collection_property_change(user, i->element->ns, i->element->name, content,
			                                              a);
		} else if (i->place == STORED_IN_HOME) {
			*in_home = collection_property_change(user, NS_CALDAV, CALENDAR_DEFAULT_PROPERTY, content, a);
			u->home_changes = (struct attribute_changes){ .at = in_home, .count = 1 };
		}
	}
	/* A zone is given by its rules or by its name (RFC 7809), so the other form of the previous one is removed. */
	if (u->collection != NULL && has_rules != has_name)
		changes[count++] = collection_property_change(user, NS_CALDAV,
		                                              has_rules ? "calendar-timezone-id" : "calendar-timezone",
		                                              NULL, a);
	u->changes = (struct attribute_changes){ .at = changes, .count = count };
}

bool property_update_read(struct property_update *u, const struct xml_node *root)
{
	struct dav_request *r = u->request;

	u->instructions = arena_array(r->arena, DAV_MAX_PROPERTIES, sizeof(*u->instructions));
	for (const struct xml_node *n = root != NULL ? root->first : NULL; n != NULL; n = n->next) {
		const bool is_removal = u->collection != NULL && xml_is(n, NS_DAV, "remove");
		const struct xml_node *list = xml_child(n, NS_DAV, "prop");

		if (list == NULL || (!is_removal && !xml_is(n, NS_DAV, "set")))
			continue;
		for (const struct xml_node *p = list->first; p != NULL; p = p->next) {
			if (u->count == DAV_MAX_PROPERTIES)
				return dav_fail(r, 400, NULL, "there are too many properties (limit: %d)",
				                DAV_MAX_PROPERTIES);
			u->instructions[u->count] = (struct property_instruction){ .element = p,
				                                                   .is_removal = is_removal };
			check_instruction(u, &u->instructions[u->count++]);
		}
	}
	if (u->collection != NULL && u->count == 0)
		return dav_fail(r, 400, NULL, "the request names no property");
	if (!check_stored_totals(u))
		return false;
	for (size_t k = 0; k < u->count; k++)
		u->is_refused |= u->instructions[k].status != 0;
	if (!u->is_refused)
		collect_attribute_changes(u);
	return true;
}

void property_update_write(const struct property_update *u, struct buffer *to)
{
	for (const struct property_instruction *i = u->instructions; i < u->instructions + u->count; i++) {
		buffer_add_str(to, "<D:propstat><D:prop>");
		dav_add_named(to, i->element->ns, i->element->name, BYTES_NONE);
		dav_end_tag(to, "D:prop");
		dav_add_status(to, i->status != 0 ? i->status : u->is_refused ? 424 : 200);
		if (i->condition != NULL)
			buffer_addf(to, "<D:error>%s</D:error>", i->condition);
		if (i->reason != NULL)
			dav_add_element(to, "D:responsedescription", bytes_of(i->reason));
		dav_end_tag(to, "D:propstat");
	}
}

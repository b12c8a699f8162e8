/* ical_shape.c - returns parts of an object: calendar-data (RFC 4791 section 9.6), and the mask for private events. */
#include "ical_series.h"

#include "arena_grow.h"
#include "dav_limits.h"
#include "dav_xml.h"
#include "order.h"

#define ICAL_MAX_SHAPE_NODES 200

/* A C:comp or a C:prop. */
struct ical_choice {
	struct bytes name;
	bool omits_value;
	bool has_all_properties, has_all_children;
	struct ical_choice *properties, *children, *next;
};

struct shape_limit {
	bool is_given;
	struct ical_range range;
};

struct ical_shape {
	struct ical_choice *choice; /* NULL: everything */
	struct shape_limit expansion, recurrence, busy;
};

/* NULL: there are too many elements. */
static struct ical_choice *read_shape_choice(const struct xml_node *element, size_t *count, struct arena *a)
{
	struct ical_choice *choice = arena_zalloc(a, sizeof(*choice)), *item;

	if (++*count > ICAL_MAX_SHAPE_NODES)
		return NULL;
	choice->name = arena_copy(a, bytes_of(xml_attribute(element, "name")));
	choice->omits_value = bytes_equal_str(bytes_of(xml_attribute(element, "novalue")), "yes");
	for (const struct xml_node *n = element->first; n != NULL; n = n->next) {
		struct ical_choice **list = xml_is(n, NS_CALDAV, "prop") ? &choice->properties : &choice->children;

		if (!xml_is(n, NS_CALDAV, "prop") && !xml_is(n, NS_CALDAV, "comp"))
			continue;
		if ((item = read_shape_choice(n, count, a)) == NULL)
			return NULL;
		item->next = *list;
		*list = item;
	}
	/* As in the RFC's examples, an empty element selects the complete component. */
	choice->has_all_properties = choice->properties == NULL || xml_child(element, NS_CALDAV, "allprop") != NULL;
	choice->has_all_children = element->first == NULL || xml_child(element, NS_CALDAV, "allcomp") != NULL;
	return choice;
}

static bool read_shape_limit(const struct xml_node *calendar_data, const char *name, struct shape_limit *limit,
                             struct dav_refusal *refusal_r)
{
	const struct xml_node *n = xml_child(calendar_data, NS_CALDAV, name);

	limit->is_given = n != NULL;
	return n == NULL || ical_read_range(n, &limit->range) ||
	       fault_set(&refusal_r->why, FAULT_CLIENT, "%s needs a start and a later end, such as 20260102T030405Z",
	                 name);
}

bool ical_shape_read(const struct xml_node *calendar_data, struct arena *a, struct ical_shape **shape_r,
                     struct dav_refusal *refusal_r)
{
	const char *type = xml_attribute(calendar_data, "content-type");
	const char *version = xml_attribute(calendar_data, "version");
	const struct xml_node *comp = xml_child(calendar_data, NS_CALDAV, "comp");
	struct ical_shape *shape = arena_zalloc(a, sizeof(*shape));
	struct bytes media = bytes_of(type);
	size_t count = 0;

	*shape_r = NULL;
	refusal_r->condition = "<C:supported-calendar-data/>";
	media = bytes_trim(bytes_sub(media, 0, bytes_find(media, ';')));
	if ((type != NULL && !bytes_equal_nocase_str(media, "text/calendar")) ||
	    (version != NULL && !bytes_equal_str(bytes_of(version), "2.0")))
		return fault_set(&refusal_r->why, FAULT_CLIENT, "only text/calendar in version 2.0 is supported");
	if (comp != NULL && (shape->choice = read_shape_choice(comp, &count, a)) == NULL)
		return fault_set(&refusal_r->why, FAULT_CLIENT, "calendar-data has more than %d elements",
		                 ICAL_MAX_SHAPE_NODES);
	if (!read_shape_limit(calendar_data, "expand", &shape->expansion, refusal_r) ||
	    !read_shape_limit(calendar_data, "limit-recurrence-set", &shape->recurrence, refusal_r) ||
	    !read_shape_limit(calendar_data, "limit-freebusy-set", &shape->busy, refusal_r))
		return false;
	if (comp != NULL || shape->expansion.is_given || shape->recurrence.is_given || shape->busy.is_given)
		*shape_r = shape;
	return true;
}

static const struct ical_choice *shape_choice_named(const struct ical_choice *list, struct bytes name)
{
	while (list != NULL && !bytes_equal_nocase(list->name, name))
		list = list->next;
	return list;
}

/* Remove from C what CHOICE, which may be NULL, does not select. */
static void prune_to_choice(struct vcomponent *c, const struct ical_choice *choice)
{
	if (choice == NULL)
		return;
	for (struct vproperty *p = c->properties; p != NULL && !choice->has_all_properties; p = p->next) {
		const struct ical_choice *own = shape_choice_named(choice->properties, p->name);

		if (own == NULL)
			vobject_remove_property(c, p);
		else if (own->omits_value)
			vproperty_set_value(p, BYTES_NONE);
	}
	for (struct vcomponent *child = c->children; child != NULL && !choice->has_all_children; child = child->next) {
		const struct ical_choice *own = shape_choice_named(choice->children, child->name);

		if (own == NULL)
			vobject_remove_child(c, child);
		prune_to_choice(child, own);
	}
}

static void limit_busy_periods(struct ical_series *s, struct vcomponent *c, struct ical_range range, struct arena *a)
{
	struct buffer kept = { 0 };
	struct ical_range period;

	for (struct vproperty *p = vobject_property(c, "FREEBUSY"); p != NULL; p = vproperty_next_like(p)) {
		buffer_clear(&kept);
		for (struct bytes rest = p->value, item; vobject_split(&rest, ',', &item);) {
			if (ical_read_busy_period(s, p, item, &period) && ical_overlap(period, range)) {
				buffer_add_u8(&kept, ',');
				buffer_add(&kept, item);
			}
		}
		if (kept.n == 0)
			vobject_remove_property(c, p);
		else
			vproperty_set_value(p, arena_copy(a, bytes_from(buffer_bytes(&kept), 1)));
	}
	buffer_fini(&kept);
}

/* An expanded object has no VTIMEZONE, so no other property may name one. */
static void convert_zoned_properties(struct ical_series *s, struct vcomponent *c, struct arena *a)
{
	struct ical_moment m;

	for (struct vproperty *p = c->properties; p != NULL; p = p->next) {
		if (vproperty_parameter(p, "TZID").n > 0 && ical_moment_of(s, p, &m)) {
			if (!m.floats)
				vproperty_set_value(p, ical_utc(ical_moment_utc(&m), a));
			vproperty_set_parameter(p, "TZID", BYTES_NONE, a);
		}
	}
	for (struct vcomponent *child = c->children; child != NULL; child = child->next)
		convert_zoned_properties(s, child, a);
}

struct shape_writer {
	struct ical_series s;
	const struct ical_shape *shape;
	struct buffer *to;
	size_t start, max;
	struct ical_occurrence *occurrences;
	size_t count, cap;
};

static int64_t count_shaped_items(const struct vcomponent *c)
{
	int64_t count = 1;

	for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
		count++;
		for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
			count++;
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		count += count_shaped_items(child);
	return count;
}

/* Write the child C of the calendar, or its instance O. False: the text is too long. */
static bool write_shaped_child(struct shape_writer *w, const struct vcomponent *c, const struct ical_occurrence *o)
{
	const struct ical_choice *top = w->shape->choice, *choice = NULL;
	struct arena a = { 0 };
	struct vcomponent *copy;

	if (top != NULL && !top->has_all_children && (choice = shape_choice_named(top->children, c->name)) == NULL)
		return true;
	copy = o != NULL ? ical_occurrence_component(&w->s, o, true, &a) : vcomponent_copy(c, &a);
	if (w->shape->expansion.is_given)
		convert_zoned_properties(&w->s, copy, &a);
	if (w->shape->busy.is_given)
		limit_busy_periods(&w->s, copy, w->shape->busy.range, &a);
	prune_to_choice(copy, choice);
	vobject_write(w->to, copy);
	arena_fini(&a);
	/* The copy is work even if little of it is selected. */
	return w->to->n - w->start <= w->max && (o == NULL || ical_spend(&w->s, count_shaped_items(c)));
}

static bool collect_occurrence(void *arg, const struct ical_occurrence *o)
{
	struct shape_writer *w = arg;

	w->occurrences = arena_grow(&w->s.arena, w->occurrences, w->count, &w->cap, sizeof(*o));
	w->occurrences[w->count++] = *o;
	return w->count <= DAV_MAX_INSTANCES;
}

static int compare_occurrences(const void *a, const void *b)
{
	const struct ical_instance *i = a, *k = b;

	if (i->start != k->start)
		return i->start > k->start ? 1 : -1;
	return (i->recurrence_id > k->recurrence_id) - (i->recurrence_id < k->recurrence_id);
}

static bool write_expanded_children(struct shape_writer *w)
{
	for (const struct ical_part *part = w->s.parts; part < w->s.parts + w->s.part_count; part++) {
		if (part->kind == RESOURCE_OTHER || part->anchor == ICAL_UNDATED
		            ? !write_shaped_child(w, part->component, NULL)
		            : !ical_part_each(&w->s, part, w->shape->expansion.range, collect_occurrence, w))
			return false;
	}
	order_sort(w->occurrences, w->count, sizeof(w->occurrences[0]), compare_occurrences);
	for (size_t i = 0; i < w->count; i++)
		if (!write_shaped_child(w, w->occurrences[i].part->component, &w->occurrences[i]))
			return false;
	return !w->s.is_incomplete;
}

/* Whether an override has, or replaces, an instance in RANGE. */
static bool affects_range(struct ical_series *s, const struct ical_part *part, struct ical_range range)
{
	struct ical_occurrence o = ical_own_occurrence(s, part);
	struct ical_date original = { part->recurrence_id, 0, INT64_MIN };

	if (part->changes_future || ical_overlap(ical_reach(&o), range))
		return true;
	if (s->added.count == 0)
		return original.utc >= range.start && original.utc < range.end;
	original.local = ical_zone_to_local(s->master->start.zone, original.utc);
	o = ical_occurrence_at(s, s->master, &original);
	return ical_overlap(ical_reach(&o), range);
}

static bool write_stored_children(struct shape_writer *w)
{
	const struct shape_limit *limit = &w->shape->recurrence;
	size_t next_part = 0;

	for (const struct vcomponent *c = w->s.calendar->children; c != NULL; c = c->next) {
		const struct ical_part *part = next_part < w->s.part_count && w->s.parts[next_part].component == c
		                                       ? &w->s.parts[next_part++]
		                                       : NULL;

		if (limit->is_given && part != NULL && part->is_override && !affects_range(&w->s, part, limit->range))
			continue;
		if (!write_shaped_child(w, c, NULL))
			return false;
	}
	return !w->shape->busy.is_given || w->s.steps > 0;
}

bool ical_shape_write(struct ical_context *x, const struct ical_shape *shape, const struct vcomponent *calendar,
                      size_t max, struct buffer *to)
{
	static const struct ical_shape everything;
	struct shape_writer w = { .shape = shape != NULL ? shape : &everything, .to = to, .start = to->n, .max = max };
	struct vcomponent head = *calendar, *copy;
	struct bytes end;
	bool is_complete;

	ical_series_open(&w.s, x, calendar);
	if (w.shape->expansion.is_given || w.shape->recurrence.is_given)
		ical_series_load(&w.s);
	/* The children are written one at a time, before the last line. */
	head.children = NULL;
	copy = vcomponent_copy(&head, &w.s.arena);
	copy->end = end = bytes_find(calendar->end, '\r') == calendar->end.n &&
	                                  bytes_ends(calendar->end, BYTES_LIT("\n"))
	                          ? BYTES_LIT("END:VCALENDAR\n")
	                          : BYTES_LIT("END:VCALENDAR\r\n");
	prune_to_choice(copy, w.shape->choice);
	vobject_write(to, copy);
	to->n -= end.n;
	is_complete = w.shape->expansion.is_given ? write_expanded_children(&w) : write_stored_children(&w);
	buffer_add(to, end);
	ical_series_close(&w.s);
	if (is_complete && to->n - w.start <= max)
		return true;
	to->n = w.start;
	return false;
}

static bool is_among_names(struct bytes name, const char *const *names)
{
	while (*names != NULL && !bytes_equal_nocase_str(name, *names))
		names++;
	return *names != NULL;
}

static void keep_only_properties(struct vcomponent *c, const char *const *names, struct arena *a)
{
	static const char *const parameters[] = { "TZID", "VALUE", "RANGE", "FBTYPE" };
	struct vproperty *p = c->properties;

	for (c->properties = NULL; p != NULL; p = p->next) {
		struct vproperty *kept;

		if (!is_among_names(p->name, names))
			continue;
		kept = vobject_add(c, arena_str(a, p->name), p->value, a);
		for (size_t i = 0; i < sizeof(parameters) / sizeof(parameters[0]); i++)
			vproperty_set_parameter(kept, parameters[i], vproperty_parameter(p, parameters[i]), a);
	}
}

void ical_mask(struct vcomponent *calendar, struct arena *a)
{
	static const char *const of_calendar[] = { "VERSION", "PRODID", "CALSCALE", NULL };
	static const char *const of_component[] = { "UID",       "DTSTAMP",       "DTSTART",  "DTEND",
		                                    "DURATION",  "DUE",           "RRULE",    "RDATE",
		                                    "EXRULE",    "EXDATE",        "TRANSP",   "STATUS",
		                                    "CLASS",     "RECURRENCE-ID", "SEQUENCE", "CREATED",
		                                    "COMPLETED", "FREEBUSY",      NULL };

	keep_only_properties(calendar, of_calendar, a);
	for (struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (ical_kind_named(c->name) != 0) {
			keep_only_properties(c, of_component, a);
			vobject_add(c, "SUMMARY", BYTES_LIT("Busy"), a);
			c->children = NULL;
		} else if (!vcomponent_is(c, "VTIMEZONE")) {
			vobject_remove_child(calendar, c);
		}
	}
}

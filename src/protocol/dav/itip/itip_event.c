/* itip_event.c - reads the parts of an event, and looks them up. */
#include "itip_event.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "ical_time.h"
#include "map.h"
#include "order.h"
#include "words.h"

/* These are copied from one line to those of all instances, so their length needs a limit. */
#define ITIP_COPIED_PARAMETERS "PARTSTAT DELEGATED-TO SCHEDULE-AGENT SCHEDULE-STATUS TZID VALUE"

/* Properties that are compared in another way, or whose change is nothing to send. */
#define ITIP_NOT_CONTENT \
	"ATTENDEE ORGANIZER DTSTAMP SEQUENCE LAST-MODIFIED CREATED DTSTART DTEND DUE DURATION EXDATE RECURRENCE-ID " \
	"TRANSP COLOR REQUEST-STATUS"

bool itip_is_schedulable(const struct vcomponent *c)
{
	return vcomponent_is(c, "VEVENT") || vcomponent_is(c, "VTODO");
}

struct vproperty *itip_organizer_line(const struct vcomponent *calendar)
{
	for (const struct vcomponent *c = calendar == NULL ? NULL : calendar->children; c != NULL; c = c->next) {
		if (itip_is_schedulable(c) && vobject_property(c, "ORGANIZER") != NULL)
			return vobject_property(c, "ORGANIZER");
	}
	return NULL;
}

struct bytes itip_organizer(const struct vcomponent *calendar, struct arena *a)
{
	return itip_address(itip_organizer_line(calendar), a);
}

bool itip_is_personal(struct bytes name)
{
	return bytes_starts_nocase(name, BYTES_LIT("X-MOZ-")) || bytes_starts_nocase(name, BYTES_LIT("X-APPLE-TRAVEL"));
}

/* ---- reading ---- */

/* Hashes of pairs are added up, so their order does not count. */
static uint64_t hash_named(struct bytes name, struct bytes value)
{
	const uint64_t both[] = { itip_key(name), map_hash(value) };

	return map_hash(bytes_make(both, sizeof(both)));
}

/* The values of the list LINE, one at a time. *ONE_R is LINE with that value alone. */
static bool next_listed_value(struct itip_context *x, const struct vproperty *line, struct bytes *rest,
                              struct vproperty *one_r)
{
	struct bytes value;

	if (ical_is_exhausted(x->ical) || !vobject_split(rest, ',', &value))
		return false;
	*one_r = *line;
	vproperty_set_value(one_r, value);
	return true;
}

static void read_rule_line(struct itip_part *p, const struct vproperty *line)
{
	struct bytes rest = line->value, item, value;

	while (vobject_split(&rest, ';', &item)) {
		const struct bytes name = bytes_sub(item, 0, bytes_find(item, '='));
		struct bytes values = bytes_from(item, name.n + 1);

		if (words_have(BYTES_LIT("UNTIL COUNT"), name)) {
			p->rule_end = item;
		} else if (name.n > 0 && !bytes_equal_nocase_str(item, "WKST=MO") &&
		           !bytes_equal_nocase_str(item, "INTERVAL=1")) {
			while (vobject_split(&values, ',', &value))
				p->rule += hash_named(name, value);
		}
	}
}

static void read_added_dates(struct itip_context *x, const struct vcomponent *calendar, struct itip_part *p,
                             const struct vproperty *line)
{
	struct bytes rest = line->value;
	struct vproperty one;
	int64_t time;

	while (next_listed_value(x, line, &rest, &one)) {
		const bool is_time = ical_time_of(x->ical, calendar, &one, &time);

		p->rule += map_hash(is_time ? bytes_make(&time, sizeof(time)) : one.value);
	}
}

/* Days follow the clock of the zone, so one of them can have 23 or 25 hours. */
static int64_t end_by_duration(struct itip_context *x, const struct vcomponent *calendar, const struct itip_part *p,
                               struct ical_length length)
{
	struct vproperty line = *vobject_property(p->component, "DTSTART");
	enum ical_form form;
	int64_t time;

	if (length.nominal > 0 && ical_read_time(line.value, &time, &form) && time + length.nominal <= ICAL_MAX_TIME) {
		vproperty_set_value(&line, ical_time_text(time + length.nominal, form, x->arena));
		if (ical_time_of(x->ical, calendar, &line, &time))
			return time + length.exact;
	}
	return p->start + length.nominal + length.exact;
}

static void read_part_times(struct itip_context *x, const struct vcomponent *calendar, struct itip_part *p)
{
	const struct vcomponent *c = p->component;
	const bool is_task = vcomponent_is(c, "VTODO");
	struct ical_length length;
	const bool has_length = ical_read_duration(vobject_value(c, "DURATION"), &length);

	if (!ical_time_of(x->ical, calendar, vobject_property(c, "DTSTART"), &p->start))
		p->start = ITIP_NO_TIME;
	if (!ical_time_of(x->ical, calendar, vobject_property(c, is_task ? "DUE" : "DTEND"), &p->end))
		p->end = p->start != ITIP_NO_TIME && has_length ? end_by_duration(x, calendar, p, length)
		                                                : ITIP_NO_TIME;
	if (!is_task && p->start != ITIP_NO_TIME && p->end <= p->start)
		p->end = p->start + (vobject_value(c, "DTSTART").n == 8 ? ICAL_DAY : 0);
}

static_assert(offsetof(struct itip_attendee, key) == 0, "for order_u64()");

static void read_part_attendees(struct itip_context *x, struct itip_part *p)
{
	size_t cap = 0;

	for (struct vproperty *line = vobject_property(p->component, "ATTENDEE"); line != NULL;
	     line = vproperty_next_like(line)) {
		const struct bytes address = itip_address(line, x->arena), name = address.n > 0 ? address : line->value;
		const struct bytes role = vproperty_parameter(line, "ROLE");

		p->attendees = arena_grow(x->arena, p->attendees, p->attendee_count, &cap, sizeof(*p->attendees));
		p->attendees[p->attendee_count++] = (struct itip_attendee){ itip_key(name), address, line };
		p->content += hash_named(name, role.n > 0 ? role : BYTES_LIT("REQ-PARTICIPANT"));
	}
	order_sort(p->attendees, p->attendee_count, sizeof(*p->attendees), order_u64);
}

static bool is_content_line(const struct vproperty *line)
{
	if (line->value.n == 0 || bytes_starts_nocase(line->name, BYTES_LIT("X-")))
		return false;
	/* Some clients add the defaults. */
	if (bytes_equal_nocase_str(line->name, "CLASS"))
		return !bytes_equal_nocase_str(line->value, "PUBLIC");
	if (bytes_equal_nocase_str(line->name, "PRIORITY"))
		return !bytes_equal_str(line->value, "0");
	return !words_have(BYTES_LIT(ITIP_NOT_CONTENT), line->name);
}

static uint64_t hash_of_text(struct itip_context *x, struct bytes value)
{
	value = bytes_trim(vobject_unescape(value, x->arena));
	return value.n == 0 ? 0 : map_hash(value);
}

/* An empty RECURRENCE-ID counts as none, as it does for queries. */
static const struct vproperty *id_line_of(const struct vcomponent *c)
{
	const struct vproperty *line = vobject_property(c, "RECURRENCE-ID");

	return line != NULL && line->value.n > 0 ? line : NULL;
}

bool itip_read_part(struct itip_context *x, const struct itip_event *e, struct vcomponent *c, struct itip_part *p)
{
	const struct vcomponent *calendar = e->calendar;
	uint64_t sequence;

	*p = (struct itip_part){ .id = ITIP_MASTER, .id_line = id_line_of(c), .component = c };
	if (p->id_line != NULL && !ical_instance_id(x->ical, calendar, p->id_line, e->series, &p->id))
		return false;
	if (bytes_to_u64(bytes_trim(vobject_value(c, "SEQUENCE")), INT32_MAX, &sequence))
		p->sequence = (uint32_t)sequence;
	p->is_cancelled = bytes_equal_nocase_str(vobject_value(c, "STATUS"), "CANCELLED");
	p->title = hash_of_text(x, vobject_value(c, "SUMMARY"));
	p->location = hash_of_text(x, vobject_value(c, "LOCATION"));
	read_part_times(x, calendar, p);
	read_part_attendees(x, p);
	for (const struct vproperty *line = c->properties; line != NULL; line = line->next) {
		if (words_have(BYTES_LIT("RRULE EXRULE"), line->name))
			read_rule_line(p, line);
		else if (bytes_equal_nocase_str(line->name, "RDATE"))
			read_added_dates(x, calendar, p, line);
		else if (is_content_line(line))
			p->content += hash_named(line->name, bytes_trim(vobject_unescape(line->value, x->arena)));
	}
	for (const struct vcomponent *alarm = vobject_child(c, "VALARM"); alarm; alarm = vcomponent_next_like(alarm))
		p->alarms += map_hash(vobject_value(alarm, "TRIGGER"));
	if (p->id_line != NULL) {
		p->rule = 0;
		p->rule_end = BYTES_NONE;
	}
	return p->start != ITIP_NO_TIME || vobject_value(c, "DTSTART").n == 0;
}

static bool has_oversized_parameters(const struct vproperty *line)
{
	size_t count = 0;

	for (const struct vparameter *q = line->parameters; q != NULL; q = q->next, count++) {
		if (q->value.n > ITIP_MAX_ADDRESS && words_have(BYTES_LIT(ITIP_COPIED_PARAMETERS), q->name))
			return true;
	}
	return count > ITIP_MAX_PARAMETERS;
}

static bool is_oversized(const struct vcomponent *c)
{
	size_t count = 0;

	for (const struct vproperty *line = c->properties; line != NULL; line = line->next, count++) {
		if (has_oversized_parameters(line))
			return true;
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		count++;
	return count > ITIP_MAX_LINES;
}

static bool add_event_part(struct itip_context *x, struct itip_event *e, size_t *cap, const struct itip_part *p)
{
	e->parts = arena_grow(x->arena, e->parts, e->count, cap, sizeof(*e->parts));
	e->parts[e->count++] = *p;
	return e->count <= ITIP_MAX_EXCEPTIONS + 1 && p->attendee_count <= 2 * DAV_MAX_ATTENDEES;
}

static bool read_excluded_dates(struct itip_context *x, struct itip_event *e, size_t *cap, const struct vcomponent *c)
{
	for (const struct vproperty *line = vobject_property(c, "EXDATE"); line; line = vproperty_next_like(line)) {
		struct bytes rest = line->value;
		struct itip_part p = { 0 };
		struct vproperty one;

		while (next_listed_value(x, line, &rest, &one)) {
			if (!ical_instance_id(x->ical, e->calendar, &one, c, &p.id))
				continue;
			p.id_line = (const void *)arena_copy(x->arena, bytes_make(&one, sizeof(one))).p;
			if (!add_event_part(x, e, cap, &p))
				return false;
		}
	}
	return true;
}

static int compare_part_ids(const void *a, const void *b)
{
	const struct itip_part *first = a, *second = b;

	return (first->id > second->id) - (first->id < second->id);
}

/* An excluded date wins over an override of the same instance. */
static void sort_event_parts(struct itip_event *e)
{
	size_t kept = 1;

	qsort(e->parts, e->count, sizeof(*e->parts), compare_part_ids);
	for (size_t i = 1; i < e->count; i++) {
		if (e->parts[i].id != e->parts[kept - 1].id)
			e->parts[kept++] = e->parts[i];
		else if (e->parts[i].component == NULL)
			e->parts[kept - 1] = e->parts[i];
	}
	e->count = kept;
	e->master = itip_find(e, ITIP_MASTER);
	for (size_t i = 0; e->master != NULL && e->master->is_cancelled && i < e->count; i++)
		e->parts[i].is_cancelled = true;
}

const struct vcomponent *itip_master_component(const struct vcomponent *calendar)
{
	for (const struct vcomponent *c = calendar == NULL ? NULL : calendar->children; c != NULL; c = c->next) {
		if (itip_is_schedulable(c) && id_line_of(c) == NULL)
			return c;
	}
	return NULL;
}

static bool add_event_component(struct itip_context *x, struct itip_event *e, size_t *cap, struct vcomponent *c)
{
	struct itip_part p;

	if (is_oversized(c) || !itip_read_part(x, e, c, &p))
		return false;
	for (const struct vproperty *line = vobject_property(c, "ORGANIZER"); line; line = vproperty_next_like(line))
		e->has_two_organizers |= !bytes_equal_nocase(itip_address(line, x->arena), e->organizer);
	return add_event_part(x, e, cap, &p) && (p.id != ITIP_MASTER || read_excluded_dates(x, e, cap, c)) &&
	       !ical_is_exhausted(x->ical);
}

bool itip_read_message(struct itip_context *x, struct vcomponent *message, const struct itip_event *copy,
                       struct itip_event *e)
{
	const struct vcomponent *master = itip_master_component(message);
	size_t cap = 0;

	*e = (struct itip_event){ .calendar = message,
		                  .series = master != NULL ? master : copy->series,
		                  .organizer_line = itip_organizer_line(message) };
	e->organizer = itip_address(e->organizer_line, x->arena);
	for (struct vcomponent *c = message == NULL ? NULL : message->children; c != NULL; c = c->next) {
		if (itip_is_schedulable(c) && !add_event_component(x, e, &cap, c)) {
			e->count = 0;
			return false;
		}
	}
	if (e->count > 0)
		sort_event_parts(e);
	if (e->master != NULL && e->master->start != ITIP_NO_TIME)
		e->master->series = itip_series_new(x, e);
	return true;
}

bool itip_read(struct itip_context *x, struct vcomponent *calendar, struct itip_event *e)
{
	return itip_read_message(x, calendar, &(struct itip_event){ 0 }, e);
}

/* ---- looking up ---- */

struct itip_part *itip_find(const struct itip_event *e, int64_t id)
{
	const struct itip_part key = { .id = id };

	return e->count == 0 ? NULL : bsearch(&key, e->parts, e->count, sizeof(key), compare_part_ids);
}

const struct itip_attendee *itip_attendee(const struct itip_part *p, uint64_t key)
{
	const struct itip_attendee wanted = { .key = key };

	if (p->attendee_count == 0)
		return NULL;
	return bsearch(&wanted, p->attendees, p->attendee_count, sizeof(wanted), order_u64);
}

const struct itip_attendee *itip_attendee_for(const struct itip_part *p, const struct itip_user *user)
{
	const struct itip_attendee *best = NULL;
	enum itip_relation closest = ITIP_LOCAL;

	/* Keys differ between processes, so the address breaks a tie. */
	for (const struct itip_attendee *a = p->attendees; a != NULL && a < p->attendees + p->attendee_count; a++) {
		const enum itip_relation relation = itip_relation(user, a->address);

		if (relation > closest ||
		    (best && relation == closest && bytes_compare(a->address, best->address) < 0)) {
			best = a;
			closest = relation;
		}
	}
	return best;
}

/* itip_event.c - reads the parts of an event, and compares them. */
#include "itip_event.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "ical_time.h"
#include "map.h"
#include "words.h"

#define ITIP_MAX_ADDRESS 320

/* Properties that are compared in another way, or whose change is nothing to send. */
#define ITIP_NOT_CONTENT \
	"ATTENDEE ORGANIZER DTSTAMP SEQUENCE LAST-MODIFIED CREATED DTSTART DTEND DUE DURATION EXDATE RECURRENCE-ID " \
	"TRANSP COLOR REQUEST-STATUS"

static bool is_plausible_address(struct bytes address)
{
	const size_t at = bytes_rfind(address, '@');

	for (size_t i = 0; i < address.n; i++) {
		if (address.p[i] <= ' ' || bytes_find(BYTES_LIT("<>\",;\\\x7f"), address.p[i]) < 7)
			return false;
	}
	return at > 0 && at + 1 < address.n && address.n <= ITIP_MAX_ADDRESS;
}

/* Clients do not encode a percent sign, so it is kept unless it begins an escape. */
static struct bytes decode_mailto(struct bytes text, struct arena *a)
{
	uint8_t *to;
	size_t n = 0;

	if (bytes_find(text, '%') == text.n)
		return text;
	to = arena_alloc(a, text.n);
	for (size_t i = 0; i < text.n; i++, n++) {
		if (text.p[i] == '%' && bytes_read_hex(bytes_sub(text, i + 1, 2), &to[n], 1))
			i += 2;
		else
			to[n] = text.p[i];
	}
	return bytes_make(to, n);
}

struct bytes itip_address(const struct vproperty *p, struct arena *a)
{
	const struct bytes value = p == NULL ? BYTES_NONE : bytes_trim(p->value), scheme = BYTES_LIT("mailto:");
	/* Apple's clients may name a user by the URL of their principal. */
	const struct bytes address = bytes_starts_nocase(value, scheme) ? decode_mailto(bytes_from(value, scheme.n), a)
	                                                                : vproperty_parameter(p, "EMAIL");

	return is_plausible_address(address) ? address : BYTES_NONE;
}

static bool is_schedulable(const struct vcomponent *c)
{
	return vcomponent_is(c, "VEVENT") || vcomponent_is(c, "VTODO");
}

static struct vproperty *first_organizer_line(const struct vcomponent *calendar)
{
	for (const struct vcomponent *c = calendar == NULL ? NULL : calendar->children; c != NULL; c = c->next) {
		if (is_schedulable(c) && vobject_property(c, "ORGANIZER") != NULL)
			return vobject_property(c, "ORGANIZER");
	}
	return NULL;
}

struct bytes itip_organizer(const struct vcomponent *calendar, struct arena *a)
{
	return itip_address(first_organizer_line(calendar), a);
}

uint64_t itip_key(struct bytes address)
{
	uint8_t lower[ITIP_MAX_ADDRESS];

	address = bytes_sub(address, 0, sizeof(lower));
	bytes_lower(lower, address);
	return map_hash(bytes_make(lower, address.n));
}

enum itip_relation itip_relation(const struct itip_user *user, struct bytes address)
{
	return address.n == 0 ? ITIP_OUTSIDER : user->relation(user->arg, address);
}

bool itip_is_user(const struct itip_user *user, struct bytes address)
{
	return itip_relation(user, address) >= ITIP_OWN_ALIAS;
}

bool itip_is_served(const struct vproperty *line)
{
	const struct bytes agent = vproperty_parameter(line, "SCHEDULE-AGENT");

	return agent.n == 0 || bytes_equal_nocase_str(agent, "SERVER");
}

struct bytes itip_answer(const struct itip_attendee *a)
{
	const struct bytes answer = a == NULL ? BYTES_NONE : vproperty_parameter(a->line, "PARTSTAT");

	return answer.n > 0 ? answer : ITIP_NEEDS_ACTION;
}

bool itip_has_answer(const struct itip_attendee *a, struct bytes answer)
{
	return bytes_equal_nocase(itip_answer(a), answer);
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

/* The times in the list LINE, one at a time. *ONE_R is LINE with that value alone. */
static bool next_listed_time(struct itip_context *x, const struct vcomponent *calendar, const struct vproperty *line,
                             struct bytes *rest, struct vproperty *one_r, int64_t *time_r)
{
	struct bytes value;

	if (!vobject_split(rest, ',', &value))
		return false;
	*one_r = *line;
	vproperty_set_value(one_r, value);
	if (!ical_time_of(x->ical, calendar, one_r, time_r))
		*time_r = ITIP_NO_TIME;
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
		} else if (name.n > 0 && !bytes_equal_nocase_str(name, "WKST") &&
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

	while (next_listed_time(x, calendar, line, &rest, &one, &time))
		p->rule += map_hash(time == ITIP_NO_TIME ? one.value : bytes_make(&time, sizeof(time)));
}

static void read_part_times(struct itip_context *x, const struct vcomponent *calendar, struct itip_part *p)
{
	const struct vcomponent *c = p->component;
	const bool is_task = vcomponent_is(c, "VTODO");
	struct ical_length length;
	const bool has_length = ical_read_duration(vobject_value(c, "DURATION"), &length);

	if (!ical_time_of(x->ical, calendar, vobject_property(c, "DTSTART"), &p->start))
		p->start = ITIP_NO_TIME;
	if (ical_time_of(x->ical, calendar, vobject_property(c, is_task ? "DUE" : "DTEND"), &p->end))
		return;
	if (p->start == ITIP_NO_TIME || (is_task && !has_length))
		p->end = ITIP_NO_TIME;
	else if (has_length)
		p->end = p->start + length.nominal + length.exact;
	else
		p->end = p->start + (vobject_value(c, "DTSTART").n == 8 ? ICAL_DAY : 0);
}

static int compare_attendee_keys(const void *a, const void *b)
{
	const struct itip_attendee *first = a, *second = b;

	return (first->key > second->key) - (first->key < second->key);
}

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
	if (p->attendee_count > 1)
		qsort(p->attendees, p->attendee_count, sizeof(*p->attendees), compare_attendee_keys);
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

bool itip_read_part(struct itip_context *x, const struct vcomponent *calendar, struct vcomponent *c,
                    struct itip_part *p)
{
	uint64_t sequence;

	*p = (struct itip_part){ .id = ITIP_MASTER, .id_line = vobject_property(c, "RECURRENCE-ID"), .component = c };
	if (p->id_line != NULL && !ical_time_of(x->ical, calendar, p->id_line, &p->id))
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
	return true;
}

static bool has_too_many_lines(const struct vcomponent *c)
{
	size_t count = 0;

	for (const struct vproperty *line = c == NULL ? NULL : c->properties; line != NULL; line = line->next)
		count++;
	for (const struct vcomponent *child = c == NULL ? NULL : c->children; child != NULL; child = child->next)
		count++;
	return count > ITIP_MAX_LINES;
}

static bool add_event_part(struct itip_context *x, struct itip_event *e, size_t *cap, const struct itip_part *p)
{
	e->parts = arena_grow(x->arena, e->parts, e->count, cap, sizeof(*e->parts));
	e->parts[e->count++] = *p;
	return e->count <= ITIP_MAX_EXCEPTIONS + 1 && p->attendee_count <= 2 * DAV_MAX_ATTENDEES &&
	       !has_too_many_lines(p->component);
}

static bool read_excluded_dates(struct itip_context *x, struct itip_event *e, size_t *cap, const struct vcomponent *c)
{
	for (const struct vproperty *line = vobject_property(c, "EXDATE"); line; line = vproperty_next_like(line)) {
		struct bytes rest = line->value;
		struct itip_part p = { 0 };
		struct vproperty one;

		while (next_listed_time(x, e->calendar, line, &rest, &one, &p.id)) {
			if (p.id == ITIP_NO_TIME)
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

bool itip_read(struct itip_context *x, struct vcomponent *calendar, struct itip_event *e)
{
	size_t cap = 0;

	*e = (struct itip_event){ .calendar = calendar, .organizer_line = first_organizer_line(calendar) };
	e->organizer = itip_address(e->organizer_line, x->arena);
	for (struct vcomponent *c = calendar == NULL ? NULL : calendar->children; c != NULL; c = c->next) {
		const struct vproperty *organizer = vobject_property(c, "ORGANIZER");
		struct itip_part p;

		if (!is_schedulable(c) || !itip_read_part(x, calendar, c, &p))
			continue;
		for (; organizer != NULL; organizer = vproperty_next_like(organizer))
			e->has_two_organizers |= !bytes_equal_nocase(itip_address(organizer, x->arena), e->organizer);
		if (!add_event_part(x, e, &cap, &p) || (p.id == ITIP_MASTER && !read_excluded_dates(x, e, &cap, c))) {
			e->count = 0;
			return false;
		}
	}
	if (e->count > 0)
		sort_event_parts(e);
	return true;
}

/* ---- looking up and comparing ---- */

struct itip_part *itip_find(const struct itip_event *e, int64_t id)
{
	const struct itip_part key = { .id = id };

	return e->count == 0 ? NULL : bsearch(&key, e->parts, e->count, sizeof(key), compare_part_ids);
}

struct itip_part itip_derive(const struct itip_event *e, int64_t id)
{
	struct itip_part p;

	if (e->master == NULL || e->master->rule == 0 || e->master->start == ITIP_NO_TIME)
		return (struct itip_part){ .id = id };
	p = *e->master;
	p.id = p.start = id;
	if (p.end != ITIP_NO_TIME)
		p.end += id - e->master->start;
	p.is_derived = true;
	p.rule = 0;
	p.rule_end = BYTES_NONE;
	return p;
}

struct itip_part itip_part_at(const struct itip_event *e, int64_t id)
{
	const struct itip_part *p = itip_find(e, id);

	return p != NULL ? *p : itip_derive(e, id);
}

struct itip_pair *itip_pairs(struct itip_context *x, const struct itip_event *old, const struct itip_event *new,
                             size_t *count_r)
{
	struct itip_pair *pairs = arena_array(x->arena, old->count + new->count, sizeof(*pairs)), *pair = pairs;

	for (size_t i = 0, k = 0; i < old->count || k < new->count; pair++) {
		const bool is_old = k == new->count || (i < old->count && old->parts[i].id < new->parts[k].id);
		const struct itip_part *p = is_old ? &old->parts[i] : &new->parts[k];

		*pair = (struct itip_pair){ itip_part_at(old, p->id), itip_part_at(new, p->id) };
		i += itip_find(old, p->id) != NULL;
		k += !is_old;
		pair->old.id_line = pair->new.id_line = p->id_line;
	}
	*count_r = (size_t)(pair - pairs);
	return pairs;
}

bool itip_is_live(const struct itip_part *p)
{
	return p->component != NULL && !p->is_cancelled;
}

static bool rule_ends_later(struct bytes old, struct bytes new)
{
	if (old.n == 0 || new.n == 0 || ascii_upper(old.p[0]) != ascii_upper(new.p[0]))
		return old.n > 0;
	if (ascii_upper(old.p[0]) == 'C' && old.n != new.n)
		return new.n > old.n;
	/* Clients write the time of day of UNTIL in different ways. */
	return bytes_compare(bytes_sub(new, 6, 8), bytes_sub(old, 6, 8)) > 0;
}

bool itip_is_rescheduled(const struct itip_part *old, const struct itip_part *new)
{
	return old->start != new->start || old->end != new->end || old->rule != new->rule ||
	       rule_ends_later(old->rule_end, new->rule_end);
}

bool itip_reinstates(const struct itip_event *old, const struct itip_event *new)
{
	for (size_t i = 0; i < old->count; i++) {
		if (!itip_is_live(&old->parts[i]) && itip_part_at(new, old->parts[i].id).is_derived)
			return true;
	}
	return false;
}

const struct itip_attendee *itip_attendee(const struct itip_part *p, uint64_t key)
{
	const struct itip_attendee wanted = { .key = key };

	if (p->attendee_count == 0)
		return NULL;
	return bsearch(&wanted, p->attendees, p->attendee_count, sizeof(wanted), compare_attendee_keys);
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

/* ical_zone_set.c - keeps the times of objects when they share a file, in which a zone's name has only one meaning.
 *
 * Every program writes a zone differently, and clients recognize zones by their names. So two zones keep one name if
 * their offsets agree during the *span* for which the later object needs them, or if the system's zone of that name
 * suits both. Otherwise the later name gets a suffix. That is a hash of the definition, so it is stable in a feed. */
#include "ical_zone_set.h"

#include <xxhash.h>

#include "ical_series.h"
#include "map.h"

#define MAX_COMPLETED_ZONE_BYTES (4u << 20) /* in a file; further zones are written as they are stored */

/* What one object, or a set, means by a name. */
struct zone_use {
	struct bytes name;
	struct bytes new_name;         /* empty: it keeps NAME */
	struct vcomponent *definition; /* may be NULL */
	const struct ical_zone *zone;  /* NULL: it is unknown or beyond the limits */
	struct ical_range span;        /* empty: no time refers to it */
	uint64_t hash;                 /* in a set, of the original definition */
	struct zone_use *next;
};

struct zone_uses {
	struct arena *a;
	struct map by_name;
	struct zone_use *first, *last; /* those that are used come first */
};

struct ical_zone_set {
	struct zone_uses uses;
	int64_t steps;
};

/* Find or add NAME, without regard to case. */
static struct zone_use *zone_use_named(struct zone_uses *all, struct bytes name, struct arena *scratch)
{
	uint8_t *key = arena_alloc(scratch, name.n + 1);
	struct zone_use *u;

	bytes_lower(key, name);
	if ((u = map_get(&all->by_name, bytes_make(key, name.n))) != NULL)
		return u;
	u = arena_alloc(all->a, sizeof(*u));
	*u = (struct zone_use){ .name = arena_copy(all->a, name), .span = { INT64_MAX, INT64_MIN } };
	(void)map_put(&all->by_name, bytes_make(key, name.n), u);
	*(all->first == NULL ? &all->first : &all->last->next) = u;
	return all->last = u;
}

static bool is_zone_used(const struct zone_use *u)
{
	return u->span.start < u->span.end;
}

static void widen_zone_span(struct zone_use *u, int64_t start, int64_t end)
{
	u->span = (struct ical_range){ ical_min(u->span.start, start), ical_max(u->span.end, end) };
}

/* A time after which no rule of C starts an instance. */
static int64_t end_of_component_rules(const struct vcomponent *c)
{
	int64_t end = ICAL_MIN_TIME;

	for (const struct vproperty *p = vobject_property(c, "RRULE"); p != NULL; p = vproperty_next_like(p)) {
		struct bytes rest = bytes_from(p->value, bytes_search_lower(p->value, BYTES_LIT("until=")) + 6);
		enum ical_form form;
		int64_t until;

		if (rest.n == 0 || !ical_read_time(bytes_cut(&rest, ';'), &until, &form))
			return ICAL_MAX_TIME;
		end = ical_max(end, until + ICAL_DAY);
	}
	return vproperty_parameter(vobject_property(c, "RECURRENCE-ID"), "RANGE").n > 0 ? ICAL_MAX_TIME : end;
}

/* The margin of a day covers the difference between local time and UTC. */
static void note_zone_spans(struct zone_uses *all, const struct vcomponent *c)
{
	const int64_t last = end_of_component_rules(c);
	struct ical_length length;

	if (!ical_read_duration(vobject_value(c, "DURATION"), &length))
		length.nominal = 0;
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
		const struct bytes name = bytes_trim(vproperty_parameter(p, "TZID"));
		struct zone_use *u = NULL;
		enum ical_form form;
		int64_t time;

		for (struct bytes rest = p->value, item; name.n > 0 && vobject_split(&rest, ',', &item);) {
			if (!ical_read_time(bytes_cut(&item, '/'), &time, &form))
				continue;
			u = u != NULL ? u : zone_use_named(all, name, all->a);
			widen_zone_span(u, time - ICAL_DAY,
			                ical_max(time, last) + ical_max(length.nominal, 0) + ICAL_DAY);
		}
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next) {
		if (!vcomponent_is(child, "VTIMEZONE"))
			note_zone_spans(all, child);
	}
}

/* Some programs also write the escapes of a zone's name in the parameters that refer to it. */
static void note_zone_definition(struct zone_uses *all, struct vcomponent *definition)
{
	const struct bytes name = bytes_trim(vobject_value(definition, "TZID"));
	struct zone_use *u = zone_use_named(all, name, all->a);

	if (!is_zone_used(u))
		u = zone_use_named(all, vobject_unescape(name, all->a), all->a);
	if (u->definition == NULL)
		u->definition = definition;
}

static void free_zone_uses(void *all)
{
	map_fini(&((struct zone_uses *)all)->by_name);
}

static struct zone_uses *find_zone_uses(const struct vcomponent *calendar, int64_t *steps, struct arena *a)
{
	struct zone_uses *all = arena_zalloc(a, sizeof(*all));
	size_t count = 0;

	all->a = a;
	arena_on_free(a, free_zone_uses, all);
	note_zone_spans(all, calendar);
	for (struct vcomponent *z = vobject_child(calendar, "VTIMEZONE"); z != NULL; z = vcomponent_next_like(z))
		note_zone_definition(all, z);
	for (struct zone_use *u = all->first; u != NULL && count++ < ICAL_MAX_ZONES; u = u->next)
		u->zone = ical_zone_of(u->definition, u->name, steps, a);
	return all;
}

static void apply_new_zone_names(struct zone_uses *all, const struct vcomponent *c)
{
	for (struct vproperty *p = c->properties; p != NULL; p = p->next) {
		const struct bytes name = bytes_trim(vproperty_parameter(p, "TZID"));
		const struct zone_use *u = name.n > 0 ? zone_use_named(all, name, all->a) : NULL;

		if (u != NULL && u->new_name.n > 0)
			vproperty_set_parameter(p, "TZID", u->new_name, all->a);
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		apply_new_zone_names(all, child);
}

static struct bytes zone_definition_text(const struct zone_use *u, struct arena *a)
{
	struct buffer text = { 0 };

	if (u->definition != NULL)
		vobject_write(&text, u->definition);
	return arena_adopt(a, &text);
}

static uint64_t hash_zone_definition(const struct zone_use *u, struct arena *a)
{
	const struct bytes text = zone_definition_text(u, a);

	return XXH3_64bits(text.p, text.n);
}

static struct bytes other_zone_name(const struct zone_use *u, unsigned attempt, struct arena *a)
{
	return bytes_of(arena_printf(a, "%.*s-%08x", BYTES_FMT(u->name), (unsigned)u->hash + attempt));
}

static bool suits_zone_use(const struct ical_zone *zone, const struct zone_use *u)
{
	return zone != NULL && u->zone != NULL && ical_zones_agree(zone, u->zone, u->span.start, u->span.end);
}

/* U's own definition if that is sufficient or the only one, and otherwise a new one. It may be NULL. */
static struct vcomponent *complete_zone_definition(const struct zone_use *u, struct arena *a)
{
	if (u->zone == NULL || !is_zone_used(u) || (u->definition != NULL && u->span.end <= u->zone->defined_until))
		return u->definition;
	return ical_zone_component(u->zone, u->name, u->span.start, a);
}

/* ---- files ---- */

struct ical_zone_set *ical_zone_set_new(struct arena *a)
{
	struct ical_zone_set *set = arena_alloc(a, sizeof(*set));

	*set = (struct ical_zone_set){ .uses.a = a, .steps = ICAL_REQUEST_STEPS };
	arena_on_free(a, free_zone_uses, &set->uses);
	return set;
}

static void adopt_zone_use(struct zone_use *entry, const struct zone_use *u, struct arena *a)
{
	entry->zone = ical_zone_keep(u->zone, a);
	entry->hash = u->hash;
	entry->definition = vobject_parse(zone_definition_text(u, a), a, NULL);
	if (entry->definition != NULL && !bytes_equal(entry->name, u->name))
		(void)vobject_set(entry->definition, "TZID", vobject_escape(entry->name, a), a);
}

/* Let ENTRY of the set stand for U too. False: that would change a time. */
static bool share_zone_entry(struct ical_zone_set *set, struct zone_use *entry, struct zone_use *u, struct arena *a)
{
	const bool suits = suits_zone_use(entry->zone, u);
	const struct ical_zone *system;

	/* Readers disagree about times before a definition begins, so the system's zone is preferred for those. */
	if (suits && (entry->zone == u->zone || entry->zone->transitions[0].utc <= u->span.start))
		return true;
	if (u->hash == 0)
		u->hash = hash_zone_definition(u, a);
	if (!is_zone_used(entry))
		adopt_zone_use(entry, u, set->uses.a);
	if (entry->hash == u->hash)
		return true;
	system = ical_zone_named(u->name, &set->steps, a);
	if (!suits_zone_use(system, u) || !suits_zone_use(system, entry))
		return suits;
	entry->zone = ical_zone_keep(system, set->uses.a);
	entry->hash = 0;
	return true;
}

const struct vcomponent *ical_zone_set_add(struct ical_zone_set *set, const struct vcomponent *calendar,
                                           struct arena *a)
{
	struct zone_uses *all = find_zone_uses(calendar, &set->steps, a);
	bool has_new_names = false;

	for (struct zone_use *u = all->first; u != NULL && is_zone_used(u); u = u->next) {
		struct zone_use *entry = zone_use_named(&set->uses, u->name, a);

		for (unsigned attempt = 0; !share_zone_entry(set, entry, u, a); attempt++)
			entry = zone_use_named(&set->uses, other_zone_name(u, attempt, a), a);
		widen_zone_span(entry, u->span.start, u->span.end);
		u->new_name = entry->name;
		has_new_names |= !bytes_equal(entry->name, u->name);
	}
	if (has_new_names) {
		calendar = vcomponent_copy(calendar, a);
		apply_new_zone_names(all, calendar);
	}
	return calendar;
}

void ical_zone_set_write(const struct ical_zone_set *set, struct buffer *to)
{
	for (const struct zone_use *u = set->uses.first; u != NULL; u = u->next) {
		struct arena a = { 0 };
		const struct vcomponent *definition = to->n < MAX_COMPLETED_ZONE_BYTES ? complete_zone_definition(u, &a)
		                                                                       : u->definition;

		if (definition != NULL)
			vobject_write(to, definition);
		arena_fini(&a);
	}
}

static bool is_exported_zone(const struct zone_use *u, const struct zone_use *original, struct arena *a)
{
	if (!bytes_starts_nocase(u->name, original->name) ||
	    (u->name.n > original->name.n && u->name.p[original->name.n] != '-'))
		return false;
	if (u->zone != NULL || original->zone != NULL)
		return suits_zone_use(u->zone, original);
	return hash_zone_definition(u, a) == hash_zone_definition(original, a);
}

/* The components of CALENDAR other than its zones, with the new names of ALL. */
static struct bytes text_without_zones(struct zone_uses *all, const struct vcomponent *calendar)
{
	struct buffer text = { 0 }, lines = { 0 };

	calendar = vcomponent_copy(calendar, all->a);
	apply_new_zone_names(all, calendar);
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE"))
			vobject_write(&text, c);
	}
	vobject_add_lines(&lines, buffer_bytes(&text), "\n");
	buffer_fini(&text);
	return arena_adopt(all->a, &lines);
}

/* Equal components use their zones in the same order. Both sides are renamed, so that these lines are folded alike. */
bool ical_is_same_after_export(const struct vcomponent *imported, const struct vcomponent *stored, struct arena *a)
{
	int64_t steps = ICAL_REQUEST_STEPS;
	struct zone_uses *all = find_zone_uses(imported, &steps, a), *originals = find_zone_uses(stored, &steps, a);
	struct zone_use *u = all->first;

	for (struct zone_use *o = originals->first; o != NULL && is_zone_used(o); o = o->next, u = u->next) {
		if (u == NULL || !is_exported_zone(u, o, a))
			return false;
		u->new_name = o->new_name = o->name;
	}
	return bytes_equal(text_without_zones(all, imported), text_without_zones(originals, stored));
}

/* ---- messages ---- */

/* Programs that read a message in one pass need its zones before its events. */
static void complete_message_zone(struct vcomponent *calendar, struct zone_use *u, struct arena *a)
{
	struct vcomponent *definition = complete_zone_definition(u, a);

	if (definition == u->definition)
		return;
	if (u->definition != NULL)
		vobject_remove_child(calendar, u->definition);
	vobject_add_child(calendar, u->definition = definition);
	for (struct vcomponent *c; (c = calendar->children) != definition;) {
		vobject_remove_child(calendar, c);
		vobject_add_child(calendar, c);
	}
}

void ical_define_zones(struct ical_context *x, struct vcomponent *calendar, struct arena *a)
{
	for (struct zone_use *u = find_zone_uses(calendar, &x->steps, a)->first; u != NULL; u = u->next)
		complete_message_zone(calendar, u, a);
}

static bool changes_only_instances(const struct vcomponent *message)
{
	const struct bytes method = vobject_value(message, "METHOD");

	if (!bytes_equal_nocase_str(method, "REQUEST") && !bytes_equal_nocase_str(method, "CANCEL"))
		return false;
	for (const struct vcomponent *c = message->children; c != NULL; c = c->next) {
		if (ical_kind_named(c->name) != 0 && vobject_property(c, "RECURRENCE-ID") == NULL)
			return false;
	}
	return true;
}

struct vcomponent *ical_separate_zones(struct ical_context *x, struct vcomponent *message,
                                       const struct vcomponent *stored, struct arena *a)
{
	struct zone_uses *all, *taken;
	struct vcomponent *copy;

	if (stored == NULL || !changes_only_instances(message))
		return message;
	copy = vcomponent_copy(message, a);
	all = find_zone_uses(copy, &x->steps, a);
	taken = find_zone_uses(stored, &x->steps, a);
	for (struct zone_use *u = all->first; u != NULL && is_zone_used(u); u = u->next) {
		const struct ical_zone *rival = zone_use_named(taken, u->name, a)->zone;

		if (u->zone == NULL || rival == NULL || suits_zone_use(rival, u))
			continue;
		complete_message_zone(copy, u, a);
		u->hash = hash_zone_definition(u, a);
		u->new_name = other_zone_name(u, 0, a);
		(void)vobject_set(u->definition, "TZID", vobject_escape(u->new_name, a), a);
	}
	apply_new_zone_names(all, copy);
	return copy;
}

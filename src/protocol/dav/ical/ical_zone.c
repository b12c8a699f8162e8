/* ical_zone.c - expands a VTIMEZONE once, and keeps the result under the text that determines it. */
#include "ical_zone.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "civil_date.h"
#include "file.h"
#include "ical_rule.h"
#include "map.h"

#define ZONE_MAX_LINES 4000
#define ZONE_MAX_KEY_BYTES (64u << 10)
#define ZONE_MAX_TRANSITIONS 2000
#define ZONE_MAX_STEPS 300000
#define ZONE_LOAD_STEPS 5000 /* the cost of asking the system */
#define ZONE_MAX_NAME 64
#define ZONE_CACHE_BYTES (16u << 20)
#define ZONE_DIRECTORY "/usr/share/zoneinfo"
#define ZONE_MAX_FILE_BYTES (256u << 10)

static struct {
	pthread_mutex_t lock;
	struct map by_key;
	size_t bytes;
} zone_cache = { .lock = PTHREAD_MUTEX_INITIALIZER };

struct zone_builder {
	struct ical_zone *zone;
	int32_t before, after; /* of the current observance */
	int64_t steps;
};

static bool read_zone_offset(struct bytes text, int32_t *offset_r)
{
	uint64_t digits;

	text = bytes_trim(text);
	if ((text.n != 5 && text.n != 7) || (text.p[0] != '+' && text.p[0] != '-') ||
	    !bytes_to_u64(bytes_from(text, 1), 235959, &digits))
		return false;
	digits *= text.n == 5 ? 100 : 1;
	*offset_r = (int32_t)(digits / 10000 * 3600 + digits / 100 % 100 * 60 + digits % 100);
	*offset_r *= text.p[0] == '-' ? -1 : 1;
	return abs(*offset_r) < ICAL_DAY;
}

static bool add_zone_transition(void *arg, int64_t local)
{
	struct zone_builder *b = arg;

	if (b->zone->count == ZONE_MAX_TRANSITIONS)
		return false;
	b->zone->transitions[b->zone->count++] = (struct zone_transition){ local - b->before, b->before, b->after };
	return true;
}

static bool add_zone_rule(struct zone_builder *b, struct bytes text, int64_t start)
{
	struct ical_rule rule;

	if (!ical_rule_read(text, start, false, &rule))
		return false;
	if (rule.until_form == ICAL_UTC) /* Some clients write local time with a Z. */
		rule.until += ical_max(b->before, 0);
	return ical_rule_expand(&rule, civil_days(ICAL_ZONE_FIRST_YEAR, 1, 1) * ICAL_DAY,
	                        civil_days(ICAL_ZONE_LAST_YEAR + 1, 2, 1) * ICAL_DAY, &b->steps, add_zone_transition,
	                        b);
}

static bool add_zone_observance(struct zone_builder *b, const struct vcomponent *c)
{
	enum ical_form form;
	int64_t start, time;

	if (!read_zone_offset(vobject_value(c, "TZOFFSETTO"), &b->after) ||
	    !ical_read_time(vobject_value(c, "DTSTART"), &start, &form))
		return false;
	if (!read_zone_offset(vobject_value(c, "TZOFFSETFROM"), &b->before))
		b->before = b->after;
	add_zone_transition(b, start);
	for (const struct vproperty *p = vobject_property(c, "RDATE"); p != NULL; p = vproperty_next_like(p))
		for (struct bytes rest = p->value, item; vobject_split(&rest, ',', &item);)
			if (ical_read_time(item, &time, &form))
				add_zone_transition(b, form == ICAL_UTC ? time + b->before : time);
	for (const struct vproperty *p = vobject_property(c, "RRULE"); p != NULL; p = vproperty_next_like(p))
		if (!add_zone_rule(b, p->value, start))
			return false;
	return b->zone->count < ZONE_MAX_TRANSITIONS;
}

static int compare_zone_transitions(const void *a, const void *b)
{
	const struct zone_transition *s = a, *t = b;

	return s->utc != t->utc ? (s->utc > t->utc ? 1 : -1) : t->after - s->after;
}

static bool is_zone_observance(const struct vcomponent *c)
{
	return vcomponent_is(c, "STANDARD") || vcomponent_is(c, "DAYLIGHT");
}

static size_t zone_size(size_t count)
{
	return sizeof(struct ical_zone) + count * sizeof(struct zone_transition);
}

static struct zone_builder begin_zone(void)
{
	struct ical_zone *z = must_alloc(zone_size(ZONE_MAX_TRANSITIONS));

	atomic_init(&z->references, 1);
	z->count = 0;
	z->defined_until = INT64_MAX;
	return (struct zone_builder){ .zone = z, .steps = ZONE_MAX_STEPS };
}

/* The result has one reference. */
static struct ical_zone *finish_zone(struct zone_builder *b, bool is_usable, int64_t *steps)
{
	struct ical_zone *z = b->zone;

	*steps -= ZONE_MAX_STEPS - b->steps + 10 * (int64_t)z->count;
	if (!is_usable)
		z->count = 0;
	qsort(z->transitions, z->count, sizeof(z->transitions[0]), compare_zone_transitions);
	z->min_offset = z->max_offset = z->count == 0 ? 0 : z->transitions[0].before;
	for (size_t i = 0; i < z->count; i++) {
		if (i > 0)
			z->transitions[i].before = z->transitions[i - 1].after;
		z->min_offset = ical_min(z->min_offset, z->transitions[i].after);
		z->max_offset = ical_max(z->max_offset, z->transitions[i].after);
	}
	return must_realloc(z, 1, zone_size(z->count));
}

static struct ical_zone *build_zone(const struct vcomponent *vtimezone, int64_t *steps)
{
	struct zone_builder b = begin_zone();
	bool is_usable = true;

	for (const struct vcomponent *c = vtimezone->children; c != NULL && is_usable; c = c->next)
		is_usable = !is_zone_observance(c) || add_zone_observance(&b, c);
	return finish_zone(&b, is_usable, steps);
}

static void release_zone(void *zone)
{
	if (zone != NULL && atomic_fetch_sub(&((struct ical_zone *)zone)->references, 1) == 1)
		free(zone);
}

/* With a new reference. */
static struct ical_zone *cached_zone(struct bytes key)
{
	struct ical_zone *z;

	pthread_mutex_lock(&zone_cache.lock);
	z = map_get(&zone_cache.by_key, key);
	if (z != NULL)
		atomic_fetch_add(&z->references, 1);
	pthread_mutex_unlock(&zone_cache.lock);
	return z;
}

/* A full cache is emptied, since the zones in use return quickly. */
static struct ical_zone *cache_zone(struct bytes key, struct ical_zone *z)
{
	pthread_mutex_lock(&zone_cache.lock);
	if (zone_cache.bytes > ZONE_CACHE_BYTES) {
		struct map_iter it = { 0 };
		struct bytes old_key;

		for (void *old; map_next(&zone_cache.by_key, &it, &old_key, &old);)
			release_zone(old);
		map_fini(&zone_cache.by_key);
		zone_cache.bytes = 0;
	}
	atomic_fetch_add(&z->references, 1);
	release_zone(map_put(&zone_cache.by_key, key, z));
	zone_cache.bytes += 100 + key.n + zone_size(z->count);
	pthread_mutex_unlock(&zone_cache.lock);
	return z;
}

/* Give the reference to A. */
static const struct ical_zone *usable_zone(struct ical_zone *z, struct arena *a)
{
	if (z == NULL || z->count == 0) {
		release_zone(z);
		return NULL;
	}
	arena_on_free(a, release_zone, z);
	return z;
}

/* A key has line ends, which no name has. False: the zone is too large. */
static bool add_zone_key(struct buffer *key, const struct vcomponent *vtimezone)
{
	size_t lines = 0;

	for (const struct vcomponent *c = vtimezone->children; c != NULL; c = c->next) {
		if (++lines > ZONE_MAX_LINES)
			return false;
		for (const struct vproperty *p = is_zone_observance(c) ? c->properties : NULL; p != NULL; p = p->next) {
			if (++lines > ZONE_MAX_LINES || key->n + p->name.n + p->value.n > ZONE_MAX_KEY_BYTES)
				return false;
			buffer_add(key, p->name);
			buffer_add_u8(key, ':');
			buffer_add(key, p->value);
			buffer_add_u8(key, '\n');
		}
		if (is_zone_observance(c))
			buffer_add_u8(key, '\n');
	}
	return key->n > 0;
}

const struct ical_zone *ical_zone_defined(const struct vcomponent *vtimezone, int64_t *steps, struct arena *a)
{
	struct buffer key = { 0 };
	struct ical_zone *z = NULL;

	if (add_zone_key(&key, vtimezone) && (z = cached_zone(buffer_bytes(&key))) == NULL && *steps > 0)
		z = cache_zone(buffer_bytes(&key), build_zone(vtimezone, steps));
	*steps -= (int64_t)key.n / 32;
	buffer_fini(&key);
	return usable_zone(z, a);
}

/* The name becomes a path below the system's database, so each of its parts must start with an upper-case letter. */
bool ical_is_iana_name(struct bytes name)
{
	for (size_t i = 0; i < name.n; i++) {
		uint8_t c = name.p[i];

		if (i == 0 || name.p[i - 1] == '/' ? c < 'A' || c > 'Z'
		                                   : !ascii_is_alnum(c) && bytes_find(BYTES_LIT("/_+-"), c) == 4)
			return false;
	}
	return name.n > 0 && name.n <= ZONE_MAX_NAME;
}

static bool add_zone_offset(void *arg, int64_t utc, int64_t offset)
{
	struct zone_builder *b = arg;

	if (offset <= -ICAL_DAY || offset >= ICAL_DAY)
		return false;
	b->before = b->after = (int32_t)offset;
	return add_zone_transition(b, utc + offset);
}

/* A temporary error must not make the zone unknown, so it uses up the steps and is not cached. */
static struct ical_zone *load_system_zone(struct bytes name, int64_t *steps)
{
	char path[sizeof(ZONE_DIRECTORY "/") + ZONE_MAX_NAME];
	struct buffer file = { 0 };
	struct ical_zone *z = NULL;
	int error = 0;
	bool is_read;

	snprintf(path, sizeof(path), ZONE_DIRECTORY "/%.*s", BYTES_FMT(name));
	is_read = file_read_all(path, ZONE_MAX_FILE_BYTES, &file, &error, NULL);
	if (!is_read && (error == EMFILE || error == ENFILE || error == ENOMEM || error == EIO)) {
		*steps = 0;
	} else {
		struct zone_builder b = begin_zone();
		bool is_usable = is_read && ical_read_tzif(buffer_bytes(&file), add_zone_offset, &b);

		*steps -= ZONE_LOAD_STEPS;
		b.zone->defined_until = INT64_MIN;
		z = cache_zone(name, finish_zone(&b, is_usable, steps));
	}
	buffer_fini(&file);
	return z;
}

static const struct ical_zone *iana_zone(struct bytes name, int64_t *steps, struct arena *a)
{
	struct ical_zone *z = NULL;

	if (ical_is_iana_name(name) && (z = cached_zone(name)) == NULL && *steps > 0)
		z = load_system_zone(name, steps);
	return usable_zone(z, a);
}

static const struct ical_zone *prefixed_iana_zone(struct bytes name, int64_t *steps, struct arena *a)
{
	const struct ical_zone *z = NULL;

	if (name.n > 4 * ZONE_MAX_NAME)
		return NULL;
	/* "/mozilla.org/20050126_1/Europe/Berlin" */
	for (struct bytes rest = name; z == NULL && rest.n > 0; rest = bytes_from(rest, bytes_find(rest, '/') + 1))
		z = iana_zone(rest, steps, a);
	return z;
}

const struct ical_zone *ical_zone_named(struct bytes name, int64_t *steps, struct arena *a)
{
	const struct ical_zone *z = prefixed_iana_zone(name, steps, a);

	return z != NULL || name.n > 4 * ZONE_MAX_NAME ? z : iana_zone(bytes_of(ical_windows_zone(name)), steps, a);
}

/* OWN, followed by the transitions of SYSTEM after END. It is unusable if there are none. */
static struct ical_zone *build_continued_zone(const struct ical_zone *own, const struct ical_zone *system, int64_t end,
                                              int64_t *steps)
{
	struct zone_builder b = begin_zone();
	struct ical_zone *z = b.zone;

	for (; z->count < own->count; z->count++)
		z->transitions[z->count] = own->transitions[z->count];
	for (size_t i = 0; i < system->count && z->count < ZONE_MAX_TRANSITIONS; i++) {
		const struct zone_transition *t = &system->transitions[i];

		if (t->utc > end && t->before != t->after) {
			z->defined_until = ical_min(z->defined_until, t->utc);
			z->transitions[z->count++] = *t;
		}
	}
	return finish_zone(&b, z->count > own->count && z->count < ZONE_MAX_TRANSITIONS, steps);
}

/* Some programs define a zone only for the year of an event's start, and clients use their own data for its name. OWN
 * is continued only if it has the system's offset after its last transition. NULL: it stays as it is. */
static const struct ical_zone *continued_zone(const struct ical_zone *own, struct bytes name, int64_t *steps,
                                              struct arena *a)
{
	const int64_t end = own->transitions[own->count - 1].utc + ICAL_DAY;
	const struct ical_zone *system;
	struct buffer key = { 0 };
	struct ical_zone *z;

	if (end >= civil_days(ICAL_ZONE_LAST_YEAR, 1, 1) * ICAL_DAY ||
	    (system = prefixed_iana_zone(name, steps, a)) == NULL ||
	    ical_zone_to_local(system, end) != ical_zone_to_local(own, end))
		return NULL;
	buffer_add_u8(&key, 0); /* no name or definition begins with this */
	buffer_add_bytes32(&key, name);
	buffer_add(&key, bytes_make(own->transitions, own->count * sizeof(own->transitions[0])));
	if ((z = cached_zone(buffer_bytes(&key))) == NULL && *steps > 0)
		z = cache_zone(buffer_bytes(&key), build_continued_zone(own, system, end, steps));
	*steps -= (int64_t)key.n / 32;
	buffer_fini(&key);
	return usable_zone(z, a);
}

const struct ical_zone *ical_zone_of(const struct vcomponent *vtimezone, struct bytes name, int64_t *steps,
                                     struct arena *a)
{
	const struct ical_zone *own = vtimezone == NULL ? NULL : ical_zone_defined(vtimezone, steps, a);
	const struct ical_zone *z = own == NULL ? ical_zone_named(name, steps, a) : continued_zone(own, name, steps, a);

	return z != NULL ? z : own;
}

const struct ical_zone *ical_zone_keep(const struct ical_zone *zone, struct arena *a)
{
	struct ical_zone *z = (struct ical_zone *)(uintptr_t)zone;

	if (z != NULL)
		atomic_fetch_add(&z->references, 1);
	return usable_zone(z, a);
}

static int64_t time_within_zone_years(int64_t time)
{
	int year, month, day, like = ICAL_ZONE_LAST_YEAR;
	int64_t first, length;

	if (time < civil_days(ICAL_ZONE_LAST_YEAR + 1, 1, 1) * ICAL_DAY)
		return time;
	civil_date(ical_min(time, ICAL_MAX_TIME) / ICAL_DAY, &year, &month, &day);
	first = civil_days(year, 1, 1);
	length = civil_days(year + 1, 1, 1) - first;
	while (ical_weekday(civil_days(like, 1, 1)) != ical_weekday(first) ||
	       civil_days(like + 1, 1, 1) - civil_days(like, 1, 1) != length)
		like--;
	return time - (first - civil_days(like, 1, 1)) * ICAL_DAY;
}

static int64_t zone_offset_at(const struct ical_zone *zone, int64_t time, bool is_local)
{
	size_t low = 0, high;

	if (zone == NULL)
		return 0;
	time = time_within_zone_years(time);
	for (high = zone->count; low < high;) {
		const struct zone_transition *t = &zone->transitions[(low + high) / 2];

		if (t->utc + (is_local ? ical_max(t->before, t->after) : 0) <= time)
			low = (low + high) / 2 + 1;
		else
			high = (low + high) / 2;
	}
	return low == 0 ? zone->transitions[0].before : zone->transitions[low - 1].after;
}

int64_t ical_zone_to_utc(const struct ical_zone *zone, int64_t local)
{
	return local - zone_offset_at(zone, local, true);
}

int64_t ical_zone_to_local(const struct ical_zone *zone, int64_t utc)
{
	return utc + zone_offset_at(zone, utc, false);
}

/* Whether OTHER has the same offset after each transition of ZONE between START and END. */
static bool follows_zone(const struct ical_zone *zone, const struct ical_zone *other, int64_t start, int64_t end)
{
	for (size_t i = 0; i < zone->count && zone->transitions[i].utc < end; i++) {
		const int64_t time = zone->transitions[i].utc;

		if (time > start && zone_offset_at(zone, time, false) != zone_offset_at(other, time, false))
			return false;
	}
	return true;
}

bool ical_zones_agree(const struct ical_zone *a, const struct ical_zone *b, int64_t start, int64_t end)
{
	return a == b || (zone_offset_at(a, start, false) == zone_offset_at(b, start, false) &&
	                  follows_zone(a, b, start, end) && follows_zone(b, a, start, end));
}

int64_t ical_zone_min_offset(const struct ical_zone *zone)
{
	return zone == NULL ? 0 : zone->min_offset;
}

int64_t ical_zone_max_offset(const struct ical_zone *zone)
{
	return zone == NULL ? 0 : zone->max_offset;
}

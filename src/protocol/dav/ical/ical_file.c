/* ical_file.c - splits a file into resources, and joins resources into a file. A file is read one component at a time,
 * because it can have more lines than one object may. */
#include "ical_series.h"

#include <inttypes.h>
#include <xxhash.h>

#include "map.h"
#include "mime_syntax.h"

#define ICAL_MAX_ZONE_BYTES (128u << 10)
#define ICAL_FILE_HEAD "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:" ICAL_PRODUCT "\r\n"
#define ICAL_FILE_END "END:VCALENDAR\r\n"

/* A component of the file. */
struct file_piece {
	struct bytes text;
	size_t calendar;                              /* the number of its VCALENDAR */
	const char *new_uid;                          /* NULL: it has one */
	struct file_piece *next_same;                 /* with the same UID */
	struct file_piece *last_same, *next_resource; /* of the first piece of a resource */
	const struct file_piece *last_user;           /* of a zone: the last resource that got it */
};

struct file_splitter {
	struct arena arena;
	struct map by_uid, zones;
	struct file_piece *first, **tail;
	size_t calendar;
};

/* Append TEXT with CRLF as its line ends, and without empty lines. */
static void add_crlf_lines(struct buffer *to, struct bytes text)
{
	for (size_t end; text.n > 0; text = bytes_from(text, end + 1)) {
		struct bytes line = bytes_sub(text, 0, end = bytes_find(text, '\n'));

		while (line.n > 0 && line.p[line.n - 1] == '\r')
			line.n--;
		buffer_add(to, line);
		buffer_add_str(to, line.n > 0 ? "\r\n" : "");
	}
}

static struct bytes file_zone_key(size_t calendar, struct bytes id, struct arena *a)
{
	char *key = arena_printf(a, "%zu %.*s", calendar, BYTES_FMT(bytes_trim(vobject_unescape(id, a))));

	bytes_lower((uint8_t *)key, bytes_of(key));
	return bytes_of(key);
}

static void add_file_piece(struct file_splitter *f, const struct vcomponent *c, struct bytes text,
                           struct arena *scratch)
{
	struct file_piece *piece = arena_zalloc(&f->arena, sizeof(*piece)), *first;
	struct bytes uid = vobject_value(c, "UID");

	piece->text = text;
	piece->calendar = f->calendar;
	if (vcomponent_is(c, "VTIMEZONE") && text.n <= ICAL_MAX_ZONE_BYTES)
		map_put(&f->zones, file_zone_key(f->calendar, vobject_value(c, "TZID"), scratch), piece);
	if (ical_kind_named(c->name) == 0)
		return;
	if (uid.n == 0) {
		XXH128_hash_t hash = XXH3_128bits(text.p, bytes_trim(text).n);

		piece->new_uid = arena_printf(&f->arena, "%016" PRIx64 "%016" PRIx64, hash.high64, hash.low64);
		uid = bytes_of(piece->new_uid);
	}
	first = map_get(&f->by_uid, uid);
	if (first == NULL) {
		map_put(&f->by_uid, uid, piece);
		*f->tail = piece->last_same = piece;
		f->tail = &piece->next_resource;
	} else if (!bytes_equal(bytes_trim(first->text), bytes_trim(text))) {
		first->last_same->next_same = piece;
		first->last_same = piece;
	}
}

static bool read_file_piece(struct file_splitter *f, struct bytes *rest, struct fault *why)
{
	struct arena scratch = { 0 };
	struct bytes start = *rest;
	const struct vcomponent *c = vobject_next(rest, &scratch, why);
	bool is_valid = c != NULL && (!vcomponent_is(c, "VCALENDAR") ||
	                              fault_set(why, FAULT_CLIENT, "a VCALENDAR is inside another"));

	if (is_valid)
		add_file_piece(f, c, bytes_sub(start, 0, start.n - rest->n), &scratch);
	else
		*rest = start;
	arena_fini(&scratch);
	return is_valid;
}

static size_t file_line_number(struct bytes file, struct bytes rest)
{
	size_t line = 1;

	for (size_t i = 0; i < file.n - rest.n; i++)
		line += file.p[i] == '\n';
	return line;
}

static bool read_file_pieces(struct file_splitter *f, struct bytes file, struct fault *why)
{
	struct bytes rest = file;
	bool is_inside = false;

	while (rest.n > 0) {
		struct bytes line = bytes_sub(rest, 0, bytes_find(rest, '\n')), words = bytes_trim(line);

		if (!is_inside && bytes_starts(words, BYTES_LIT("\xef\xbb\xbf")))
			words = bytes_from(words, 3);
		if (is_inside && bytes_starts_nocase(line, BYTES_LIT("BEGIN:"))) {
			if (!read_file_piece(f, &rest, why))
				return fault_context(why, "in the component at line %zu", file_line_number(file, rest));
			continue;
		}
		if (is_inside && bytes_equal_nocase_str(words, "VERSION:1.0"))
			return fault_set(why, FAULT_CLIENT,
			                 "the file is vCalendar 1.0; only iCalendar 2.0 is supported");
		if (bytes_equal_nocase_str(words, is_inside ? "END:VCALENDAR" : "BEGIN:VCALENDAR")) {
			is_inside = !is_inside;
			f->calendar += is_inside;
		} else if (is_inside ? bytes_starts_nocase(line, BYTES_LIT("END:")) : words.n > 0) {
			return fault_set(why, FAULT_CLIENT, "line %zu: %s", file_line_number(file, rest),
			                 is_inside ? "END has no BEGIN" : "BEGIN:VCALENDAR is expected");
		}
		rest = bytes_from(rest, line.n + 1);
	}
	if (is_inside || f->calendar == 0)
		return fault_set(why, FAULT_CLIENT,
		                 is_inside ? "the file ends before END:VCALENDAR" : "the file is empty");
	return true;
}

static void add_used_zones(struct file_splitter *f, const struct file_piece *resource, const struct vcomponent *c,
                           size_t calendar, struct buffer *to, struct arena *scratch)
{
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
		struct bytes id = vproperty_parameter(p, "TZID");
		struct file_piece *zone = id.n == 0 ? NULL : map_get(&f->zones, file_zone_key(calendar, id, scratch));

		if (zone != NULL && zone->last_user != resource) {
			zone->last_user = resource;
			add_crlf_lines(to, zone->text);
		}
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		add_used_zones(f, resource, child, calendar, to, scratch);
}

static void write_file_resource(struct file_splitter *f, const struct file_piece *resource, struct buffer *to)
{
	struct buffer components = { 0 };

	buffer_add_str(to, ICAL_FILE_HEAD);
	for (const struct file_piece *piece = resource; piece != NULL; piece = piece->next_same) {
		struct arena scratch = { 0 };
		struct vcomponent *c = vobject_parse(piece->text, &scratch, NULL);

		add_used_zones(f, resource, c, piece->calendar, to, &scratch);
		if (piece->new_uid != NULL)
			vobject_set(c, "UID", bytes_of(piece->new_uid), &scratch);
		vobject_write(&components, c);
		arena_fini(&scratch);
	}
	add_crlf_lines(to, buffer_bytes(&components));
	buffer_add_str(to, ICAL_FILE_END);
	buffer_fini(&components);
}

bool ical_split(struct bytes file, bool (*fn)(void *arg, struct bytes resource), void *arg, struct fault *why)
{
	struct file_splitter f = { .tail = &f.first };
	struct buffer decoded = { 0 }, text = { 0 }, repaired = { 0 };
	bool is_valid = read_file_pieces(&f, vobject_decode_file(file, &decoded), why);

	for (const struct file_piece *r = is_valid ? f.first : NULL; r != NULL; r = r->next_resource) {
		buffer_clear(&text);
		write_file_resource(&f, r, &text);
		buffer_clear(&repaired);
		vobject_repair_folds(&repaired, buffer_bytes(&text));
		buffer_clear(&text);
		(void)charset_to_utf8(BYTES_NONE, buffer_bytes(&repaired), &text);
		if (!fn(arg, buffer_bytes(&text)))
			break;
	}
	buffer_fini(&decoded);
	buffer_fini(&repaired);
	buffer_fini(&text);
	map_fini(&f.by_uid);
	map_fini(&f.zones);
	arena_fini(&f.arena);
	return is_valid;
}

struct ical_joiner {
	struct buffer *to;
	struct buffer component;
	struct map zones;
};

static void free_ical_joiner(void *arg)
{
	struct ical_joiner *j = arg;

	buffer_fini(&j->component);
	map_fini(&j->zones);
}

struct ical_joiner *ical_join_begin(struct buffer *to, struct bytes name, struct bytes color, struct arena *a)
{
	struct ical_joiner *j = arena_zalloc(a, sizeof(*j));
	struct vcomponent *head = vcomponent_new("VCALENDAR", a);

	j->to = to;
	arena_on_free(a, free_ical_joiner, j);
	vobject_add(head, "VERSION", BYTES_LIT("2.0"), a);
	vobject_add(head, "PRODID", BYTES_LIT(ICAL_PRODUCT), a);
	if (name.n > 0) {
		vobject_add(head, "NAME", vobject_escape(name, a), a);
		vobject_add(head, "X-WR-CALNAME", vobject_escape(name, a), a);
	}
	/* RFC 7986 allows only the names of colors. */
	if (color.n > 0)
		vobject_add(head, color.p[0] == '#' ? "X-APPLE-CALENDAR-COLOR" : "COLOR", vobject_escape(color, a), a);
	vobject_write(to, head);
	to->n -= sizeof(ICAL_FILE_END) - 1;
	return j;
}

void ical_join_add(struct ical_joiner *j, const struct vcomponent *calendar)
{
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		struct bytes id = vobject_value(c, "TZID");

		if (vcomponent_is(c, "VTIMEZONE") && (id.n == 0 || map_put(&j->zones, id, j) != NULL))
			continue;
		buffer_clear(&j->component);
		vobject_write(&j->component, c);
		add_crlf_lines(j->to, buffer_bytes(&j->component));
	}
}

void ical_join_end(struct ical_joiner *j)
{
	buffer_add_str(j->to, ICAL_FILE_END);
}

/* ical_file.c - turns the items of an imported file into resources, each with the zones that it uses. */
#include "ical_series.h"

#include <inttypes.h>
#include <xxhash.h>

#include "mime_syntax.h"

#define ICAL_MAX_ZONE_BYTES (128u << 10)
#define ICAL_FILE_HEAD "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:" ICAL_PRODUCT "\r\n"

struct item_writer {
	struct vfile *file;
	struct vfile_item *item;
	struct map zones; /* the pieces that TEXT has, by their names in lower case */
	struct buffer text;
	int64_t steps;
};

/* Reserve NAME for ZONE and return NULL, or return the zone that already has it. */
static const struct vfile_piece *claim_zone_name(struct item_writer *w, struct bytes name, struct vfile_piece *zone,
                                                 struct arena *a)
{
	uint8_t *key = arena_alloc(a, name.n + 1);
	const struct vfile_piece *holder;

	bytes_lower(key, name);
	holder = map_get(&w->zones, bytes_make(key, name.n));
	return holder != NULL ? holder : map_put(&w->zones, bytes_make(key, name.n), zone);
}

/* The instances of a series can come from several VCALENDARs, whose zones differ. */
static void add_item_zone(struct item_writer *w, struct vproperty *user, struct vfile_piece *zone, struct arena *a)
{
	struct bytes name = bytes_trim(vproperty_parameter(user, "TZID"));
	const struct vfile_piece *holder = claim_zone_name(w, name, zone, a);
	struct vcomponent *renamed;

	if (holder == NULL)
		buffer_add(&w->text, zone->text);
	if (holder == NULL || holder->hash == zone->hash)
		return;
	name = bytes_of(arena_printf(a, "%.*s-%zu", BYTES_FMT(name), zone->line));
	vproperty_set_parameter(user, "TZID", name, a);
	if (claim_zone_name(w, name, zone, a) != NULL)
		return;
	renamed = vobject_parse(zone->text, a, NULL);
	vobject_set(renamed, "TZID", vobject_escape(name, a), a);
	vobject_write(&w->text, renamed);
}

/* A malformed zone does no harm if the system knows its name. */
static void add_used_zones(struct item_writer *w, const struct vfile_piece *piece, const struct vcomponent *c,
                           struct arena *a)
{
	for (struct vproperty *p = c->properties; p != NULL && w->item->problem == NULL; p = p->next) {
		const struct bytes id = vproperty_parameter(p, "TZID");
		struct vfile_piece *zone = vfile_zone(w->file, piece, id, a);

		if (zone == NULL || zone->text.n > ICAL_MAX_ZONE_BYTES)
			continue;
		if (zone->problem == NULL)
			add_item_zone(w, p, zone, a);
		else if (ical_zone_named(id, &w->steps, a) == NULL)
			w->item->problem = arena_printf(&w->file->arena, "%s, in its time zone", zone->problem);
		buffer_add_u8(&w->text, '\n'); /* the last line of a file may lack its end */
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		add_used_zones(w, piece, child, a);
}

static struct bytes uid_from_content(struct bytes text, struct arena *a)
{
	const XXH128_hash_t hash = XXH3_128bits(text.p, bytes_trim(text).n);

	return bytes_of(arena_printf(a, "%016" PRIx64 "%016" PRIx64, hash.high64, hash.low64));
}

static void write_file_resource(struct item_writer *w, struct buffer *to)
{
	struct buffer components = { 0 }, lines = { 0 };

	for (const struct vfile_piece *piece = w->item->first; piece != NULL; piece = piece->next) {
		struct arena a = { 0 };
		struct vcomponent *c = vobject_parse(piece->text, &a, NULL);

		add_used_zones(w, piece, c, &a);
		if (w->item->uid.n == 0)
			vobject_set(c, "UID", uid_from_content(piece->text, &a), &a);
		vobject_write(&components, c);
		buffer_add_u8(&components, '\n');
		arena_fini(&a);
	}
	buffer_add_str(&lines, ICAL_FILE_HEAD);
	vobject_add_lines(&lines, buffer_bytes(&w->text), "\r\n");
	vobject_add_lines(&lines, buffer_bytes(&components), "\r\n");
	buffer_add_str(&lines, "END:VCALENDAR\r\n");
	buffer_clear(&w->text);
	vobject_repair_folds(&w->text, buffer_bytes(&lines));
	(void)charset_to_utf8(BYTES_NONE, buffer_bytes(&w->text), to);
	buffer_fini(&components);
	buffer_fini(&lines);
	buffer_fini(&w->text);
	map_fini(&w->zones);
}

bool ical_split(struct bytes file, vfile_item_fn *fn, void *arg, struct fault *why)
{
	struct vfile f;
	const bool is_valid = vfile_read(&f, file, false, why);
	struct item_writer w = { .file = &f, .steps = ICAL_REQUEST_STEPS };
	struct buffer resource = { 0 };

	for (w.item = is_valid ? f.items : NULL; w.item != NULL; w.item = w.item->next) {
		buffer_clear(&resource);
		if (w.item->problem == NULL)
			write_file_resource(&w, &resource);
		/* FN limits the work by the sizes, so it also gets a text whose zone has proved malformed. */
		if (!fn(arg, w.item, buffer_bytes(&resource)))
			break;
	}
	buffer_fini(&resource);
	vfile_close(&f);
	return is_valid;
}

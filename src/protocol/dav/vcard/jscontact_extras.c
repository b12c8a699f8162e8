/* jscontact_extras.c - JSPROP lines (RFC 9555 section 3.2.1) hold what the other lines do not express.
 *
 * Most of them add a member. One that replaces a converted value has the hash of that value in X-REPLACES, and is
 * ignored once a CardDAV client has changed the value. So a JSPROP never hides a later edit. */
#include <string.h>
#include <xxhash.h>

#include "jmap_limits.h"
#include "jmap_patch.h"
#include "jscontact_private.h"
#include "map.h"
#include "utf8.h"

#define REPLACES_PARAMETER "X-REPLACES"
#define MAX_EXTRA_DEPTH (JMAP_MAX_JSON_DEPTH - 8)
#define MAX_POINTER_BYTES 1024

struct bytes card_json_text(const json_t *value, struct arena *a)
{
	struct buffer text = { 0 };

	jmap_json_write(&text, value);
	return vcard_keep(&text, a);
}

static struct bytes hash_of_json(const json_t *value, struct arena *a)
{
	struct buffer text = { 0 };
	unsigned hash;

	jmap_json_write(&text, value);
	hash = (unsigned)XXH3_64bits(text.p, text.n);
	buffer_fini(&text);
	return bytes_of(arena_printf(a, "%08x", hash));
}

/* ---- reading ---- */

static bool is_json_shallow(json_t *value, size_t depth)
{
	if (depth == 0)
		return false;
	for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it)) {
		if (!is_json_shallow(json_object_iter_value(it), depth - 1))
			return false;
	}
	for (size_t i = 0; i < json_array_size(value); i++) {
		if (!is_json_shallow(json_array_get(value, i), depth - 1))
			return false;
	}
	return true;
}

static void add_missing_member(json_t *parent, struct bytes key, json_t *value)
{
	json_t *present = jmap_get_member(parent, key);

	if (present == NULL)
		jmap_set_member(parent, key, json_incref(value));
	for (void *it = json_is_object(present) ? json_object_iter(value) : NULL; it != NULL;
	     it = json_object_iter_next(value, it))
		add_missing_member(present, jmap_iter_key(it), json_object_iter_value(it));
}

static bool is_extra_pointer(struct bytes pointer)
{
	const struct bytes first = bytes_sub(pointer, 0, bytes_find(pointer, '/'));

	for (size_t i = 0; i < pointer.n; i++) {
		if (pointer.p[i] == '~' && (i + 1 == pointer.n || (pointer.p[i + 1] != '0' && pointer.p[i + 1] != '1')))
			return false;
	}
	return first.n > 0 && pointer.n <= MAX_POINTER_BYTES && utf8_is_printable(pointer) &&
	       !bytes_equal_str(first, "uid") && !bytes_equal_str(first, "vCardProps");
}

/* *BUDGET limits the hashes that do not match, because many lines could name one large value. */
static void apply_card_extra(json_t *object, const struct vproperty *p, json_t *value, size_t *budget, struct arena *a)
{
	const struct bytes replaced = vproperty_parameter(p, REPLACES_PARAMETER);
	struct bytes pointer = vproperty_parameter(p, "JSPTR");
	struct buffer key = { 0 };
	size_t depth = MAX_EXTRA_DEPTH;
	json_t *present;

	if (!is_extra_pointer(pointer))
		return;
	for (; jmap_patch_next(&pointer, &key); depth -= depth > 0)
		object = jmap_get_member(object, buffer_bytes(&key));
	present = jmap_get_member(object, buffer_bytes(&key));
	if (json_is_object(object) && is_json_shallow(value, depth)) {
		if (replaced.n == 0)
			add_missing_member(object, buffer_bytes(&key), value);
		else if (present != NULL && *budget > 0 && bytes_equal(replaced, hash_of_json(present, a)))
			jmap_set_member(object, buffer_bytes(&key), json_incref(value));
		else
			*budget -= *budget > 0 && present != NULL;
	}
	buffer_fini(&key);
}

/* RFC 9610 reserves blobId. One from a card's text would be read with the rights of whoever updates the card next. */
static void remove_blob_ids(json_t *media)
{
	for (void *it = json_object_iter(media); it != NULL; it = json_object_iter_next(media, it))
		(void)json_object_del(json_object_iter_value(it), "blobId");
}

void card_extras_read(const struct vcomponent *card, json_t *object, struct arena *a)
{
	size_t budget = 50, items = JSCONTACT_MAX_ITEMS;

	for (const struct vproperty *p = vobject_property(card, "JSPROP"); p != NULL; p = vproperty_next_like(p)) {
		const struct bytes text = card_line_fits(p, &items) ? vobject_unescape(p->value, a) : BYTES_LIT("null");
		json_t *value = json_loadb((const char *)text.p, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);

		if (!jmap_is_null(value))
			apply_card_extra(object, p, value, &budget, a);
		json_decref(value);
	}
	remove_blob_ids(json_object_get(object, "media"));
}

/* ---- writing ---- */

struct extras_writer {
	struct vcomponent *card;
	struct arena *arena;
	struct map unused; /* the existing lines, by their pointers */
	struct buffer pointer;
	const char *invalid;
};

/* Whether a missing member KEY means the same as VALUE. */
static bool is_implied_member(struct bytes key, const json_t *value)
{
	return json_is_null(value) || bytes_equal_str(key, "@type") ||
	       (bytes_equal_str(key, "isOrdered") && json_is_false(value));
}

static bool is_same_component(const json_t *converted, json_t *wanted)
{
	size_t count = 0;

	for (void *it = json_object_iter(wanted); it != NULL; it = json_object_iter_next(wanted, it)) {
		if (json_equal(jmap_get_member(converted, jmap_iter_key(it)), json_object_iter_value(it)))
			count++;
		else if (!is_implied_member(jmap_iter_key(it), json_object_iter_value(it)))
			return false;
	}
	return count > 0 && count == json_object_size(converted);
}

/* An order that matters has been written as JSCOMPS. */
static bool are_same_components(const json_t *converted, const json_t *wanted)
{
	const size_t count = json_array_size(converted);

	for (size_t i = 0; i < count && count <= CARD_MAX_COMPONENTS; i++) {
		size_t k = 0;

		while (k < count && !is_same_component(json_array_get(converted, k), json_array_get(wanted, i)))
			k++;
		if (k == count)
			return false;
	}
	return count > 0 && count <= CARD_MAX_COMPONENTS && count == json_array_size(wanted);
}

static bool is_expressed(struct bytes key, const json_t *converted, const json_t *wanted)
{
	if (is_implied_member(key, wanted) || json_equal(converted, wanted) || are_same_components(converted, wanted))
		return true;
	/* Only the spelling of the media type can differ, which is not worth a second copy of a photo. */
	return bytes_equal_str(key, "uri") && bytes_starts(jmap_bytes(converted), BYTES_LIT("data:"));
}

static void write_card_extra(struct extras_writer *w, const json_t *converted, json_t *wanted)
{
	const struct bytes pointer = arena_copy(w->arena, buffer_bytes(&w->pointer));
	const struct bytes replaced = converted != NULL ? hash_of_json(converted, w->arena) : BYTES_NONE;
	const struct bytes text = vobject_escape(card_json_text(wanted, w->arena), w->arena);
	struct vproperty *p = map_take(&w->unused, pointer);

	if (!is_extra_pointer(pointer) || !is_json_shallow(wanted, MAX_EXTRA_DEPTH)) {
		w->invalid = arena_str(w->arena, pointer);
		return;
	}
	if (p == NULL)
		p = vobject_add(w->card, "JSPROP", text, w->arena);
	if (!bytes_equal(p->value, text))
		vproperty_set_value(p, text);
	vproperty_set_parameter(p, "JSPTR", pointer, w->arena);
	vproperty_set_parameter(p, REPLACES_PARAMETER, replaced, w->arena);
}

static void add_pointer_step(struct buffer *pointer, struct bytes key)
{
	for (size_t i = 0; i < key.n; i++) {
		if (key.p[i] == '~' || key.p[i] == '/')
			buffer_add_str(pointer, key.p[i] == '~' ? "~0" : "~1");
		else
			buffer_add_u8(pointer, key.p[i]);
	}
}

static void write_extras_of_object(struct extras_writer *w, const json_t *converted, json_t *wanted)
{
	const size_t start = w->pointer.n;

	for (void *it = json_object_iter(wanted); it != NULL; it = json_object_iter_next(wanted, it)) {
		const struct bytes key = jmap_iter_key(it);
		json_t *value = json_object_iter_value(it), *present = jmap_get_member(converted, key);

		if (bytes_equal_str(key, "vCardParams") ||
		    (start == 0 && (bytes_equal_str(key, "vCardProps") || bytes_equal_str(key, "uid"))))
			continue;
		w->pointer.n = start;
		add_pointer_step(&w->pointer, key);
		if (json_is_object(value) && json_is_object(present)) {
			buffer_add_u8(&w->pointer, '/');
			write_extras_of_object(w, present, value);
		} else if (!is_expressed(key, present, value)) {
			write_card_extra(w, present, value);
		}
	}
}

const char *card_extras_write(struct vcomponent *card, json_t *converted, json_t *wanted, struct arena *a)
{
	struct extras_writer w = { .card = card, .arena = a };
	struct map_iter it = { 0 };
	struct bytes pointer;
	void *line;

	for (struct vproperty *p = vobject_property(card, "JSPROP"); p != NULL; p = vproperty_next_like(p)) {
		pointer = vproperty_parameter(p, "JSPTR");
		if (is_extra_pointer(pointer) && (line = map_put(&w.unused, pointer, p)) != NULL)
			vobject_remove_property(card, line);
	}
	write_extras_of_object(&w, converted, wanted);
	while (map_next(&w.unused, &it, &pointer, &line))
		vobject_remove_property(card, line);
	map_fini(&w.unused);
	buffer_fini(&w.pointer);
	return w.invalid;
}

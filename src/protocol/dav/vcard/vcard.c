/* vcard.c - checks cards, and splits files of them. */
#include "vcard.h"

#include <xxhash.h>

#include "dav_limits.h"
#include "vcard_line.h"

static bool is_card_line_valid(const struct vproperty *p)
{
	for (const struct vparameter *at = p->parameters; at != NULL; at = at->next) {
		if (!vobject_is_text(at->value))
			return false;
	}
	return vobject_is_text(p->value);
}

bool vcard_examine(const struct vcomponent *card, struct resource_facts *facts_r, struct dav_refusal *refusal_r)
{
	const struct bytes version = bytes_trim(vobject_value(card, "VERSION")), uid = vobject_value(card, "UID");
	struct fault *why = &refusal_r->why;

	*facts_r = (struct resource_facts){ .kind = RESOURCE_CARD, .first = INT64_MIN, .last = INT64_MAX };
	if (uid.n <= DAV_MAX_UID_BYTES)
		facts_r->uid = uid;
	refusal_r->condition = "<A:supported-address-data/>";
	if (!vcomponent_is(card, "VCARD"))
		return fault_set(why, FAULT_CLIENT, "an address book holds only vCards");
	if (version.n > 0 && !bytes_equal_str(version, "3.0") && !bytes_equal_str(version, "4.0"))
		return fault_set(why, FAULT_CLIENT, "the VERSION of a card must be 3.0 or 4.0");
	refusal_r->condition = "<A:valid-address-data/>";
	if (card->children != NULL)
		return fault_set(why, FAULT_CLIENT, "a card cannot contain another component");
	if (uid.n > DAV_MAX_UID_BYTES)
		return fault_set(why, FAULT_CLIENT, "the UID has %zu bytes (limit: %d)", uid.n, DAV_MAX_UID_BYTES);
	for (const struct vproperty *p = card->properties; p != NULL; p = p->next) {
		if (!is_card_line_valid(p))
			return fault_set(why, FAULT_CLIENT, "the property %.*s is not text in UTF-8",
			                 BYTES_FMT(bytes_sub(p->name, 0, 60)));
	}
	return true;
}

/* ---- files ---- */

/* The UID depends on the content, so that a second import of the file adds nothing. */
static void add_derived_uid(struct vcomponent *card, struct arena *a)
{
	struct buffer text = { 0 };
	XXH128_hash_t hash;

	vobject_write(&text, card);
	hash = XXH3_128bits(text.p, text.n);
	buffer_fini(&text);
	(void)vobject_set(card, "UID",
	                  bytes_of(arena_printf(a, "%016llx%016llx", (unsigned long long)hash.high64,
	                                        (unsigned long long)hash.low64)),
	                  a);
}

/* A byte order mark and empty lines belong to the card's file. */
static void trim_imported_card(struct buffer *text, struct arena *a)
{
	struct bytes lines = bytes_trim(arena_adopt(a, text));

	while (!ascii_is_alpha(lines.p[0]))
		lines = bytes_from(lines, 1);
	vobject_add_lines(text, lines, bytes_find(lines, '\r') < lines.n ? "\r\n" : "\n");
}

static void write_imported_card(struct vcomponent *card, struct arena *a, struct buffer *to)
{
	const enum vcard_version version = vcard_version_of(card);

	/* In 2.1 an AGENT is a nested card, and later versions have it as text. */
	for (struct vproperty *agent = vobject_property(card, "AGENT"); card->children != NULL;) {
		struct vcomponent *nested = card->children;

		while (agent != NULL && agent->value.n > 0)
			agent = vproperty_next_like(agent);
		vobject_remove_child(card, nested);
		buffer_clear(to);
		vobject_write(to, nested);
		if (agent != NULL)
			vproperty_set_value(agent, vobject_escape(vcard_clean(vcard_keep(to, a), a), a));
	}
	vcard_convert(card, version == VCARD_4 ? VCARD_4 : VCARD_3, a);
	if (vobject_value(card, "UID").n == 0)
		add_derived_uid(card, a);
	buffer_clear(to);
	vobject_write(to, card);
	trim_imported_card(to, a);
}

bool vcard_split(struct bytes file, vfile_item_fn *fn, void *arg, struct fault *why)
{
	struct vfile f;
	const bool is_valid = vfile_read(&f, file, true, why);
	bool continues = is_valid;

	for (const struct vfile_item *item = f.items; item != NULL && continues; item = item->next) {
		struct buffer resource = { 0 };
		struct arena a = { 0 };

		if (item->problem == NULL)
			write_imported_card(vobject_parse(item->first->text, &a, NULL), &a, &resource);
		continues = fn(arg, item, buffer_bytes(&resource));
		buffer_fini(&resource);
		arena_fini(&a);
	}
	vfile_close(&f);
	return is_valid;
}

/* jscontact_read.c - converts the lines of a card, and assembles a Card from their entries. */
#include <string.h>
#include <xxhash.h>

#include "arena_grow.h"
#include "jscontact_private.h"
#include "map.h"

struct card_reader {
	struct arena *arena;
	enum vcard_version version;
	const char *wanted;
	bool has_urn, has_edited_name;
	struct card_lines lines;
	struct map taken; /* the keys and ALTIDs of each path, and the rows that are merged */
	json_t *entries;
};

static void release_card_entries(void *entries)
{
	json_decref(entries);
}

/* ---- the limit ---- */

static size_t count_card_separators(struct bytes text, const char *separators)
{
	size_t count = 0;

	for (; *separators != '\0'; separators++) {
		for (size_t at = 0; (at += bytes_find(bytes_from(text, at), (uint8_t)*separators)) < text.n; at++)
			count++;
	}
	return count;
}

/* At least the number of JSON values that P becomes, up to a small factor. */
static size_t count_card_items(const struct vproperty *p)
{
	size_t values = 1 + count_card_separators(p->value, ",;[{"), parameters = 0, size = p->group.n;

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next) {
		parameters += 1 + count_card_separators(q->value, ",");
		size += q->name.n + q->value.n;
		/* Decoding can turn any byte into a separator. */
		if (bytes_equal_nocase_str(q->value, "QUOTED-PRINTABLE") ||
		    (bytes_equal_nocase_str(q->name, "CHARSET") && !bytes_equal_nocase_str(q->value, "UTF-8")))
			values = 1 + p->value.n;
	}
	/* Each nickname gets a copy of the parameters. */
	return vcard_line_is(p, "NICKNAME") ? values * (1 + parameters + size / 64) : values + parameters;
}

bool card_line_fits(const struct vproperty *p, size_t *budget)
{
	const size_t count = count_card_items(p);

	if (count > *budget)
		return false;
	*budget -= count;
	return true;
}

bool jscontact_is_complete(const struct vcomponent *card)
{
	const struct vproperty *p = card->properties;

	for (size_t budget = JSCONTACT_MAX_ITEMS; p != NULL && card_line_fits(p, &budget);)
		p = p->next;
	return p == NULL;
}

/* ---- lines ---- */

bool card_name_is_edited(const struct vcomponent *card, struct arena *a)
{
	const struct vproperty *p = vobject_property(card, "FN");

	return vproperty_parameter(p, "DERIVED").n > 0 &&
	       !bytes_equal(vobject_unescape(p->value, a), vobject_unescape(vcard_derive_name(card, a), a));
}

struct vproperty *card_line_in_4(const struct vproperty *p, enum vcard_version version, struct arena *a)
{
	struct vproperty *copy = vproperty_copy(p, a);

	vcard_line_decode(copy, version, a);
	vcard_line_convert(copy, VCARD_4, a);
	return copy;
}

static const struct card_row *row_of_line(const struct vproperty *p)
{
	const struct bytes name = vcard_name_in(VCARD_4, p->name);

	for (const struct card_row *row = card_rows; row->name != NULL; row++) {
		if (ascii_upper(name.p[0]) == (uint8_t)row->name[0] && bytes_equal_nocase_str(name, row->name))
			return row;
	}
	return NULL;
}

static bool is_row_wanted(const struct card_reader *r, const struct card_row *row)
{
	const struct bytes path = bytes_of(row == NULL ? "vCardProps" : row->path[0] != '\0' ? row->path : row->member);

	return r->wanted == NULL || bytes_has_word(bytes_of(r->wanted), bytes_sub(path, 0, bytes_find(path, '/')));
}

/* False: another line has taken NAME within SCOPE. */
static bool claim_card_name(struct card_reader *r, const char *scope, struct bytes name)
{
	return map_put(&r->taken, bytes_of(arena_printf(r->arena, "%s/%.*s", scope, BYTES_FMT(name))), r) == NULL;
}

static uint64_t hash_of_card_line(const struct vproperty *p)
{
	uint64_t hash = XXH3_64bits_withSeed(p->value.p, p->value.n, XXH3_64bits(p->name.p, p->name.n));

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
		hash = XXH3_64bits_withSeed(q->value.p, q->value.n, hash);
	return hash;
}

static void choose_card_key(struct card_reader *r, struct card_line *line, struct bytes id, uint64_t hash)
{
	const bool has_id = line->part.p == NULL && jmap_is_id(id);

	line->key = id;
	if (has_id && claim_card_name(r, line->row->path, id))
		return;
	line->needs_id = has_id;
	line->key = bytes_of(arena_printf(r->arena, "k%08x", (unsigned)hash));
	for (size_t n = r->lines.count; !claim_card_name(r, line->row->path, line->key); n++) {
		line->key = bytes_of(arena_printf(r->arena, "k%08x-%zu", (unsigned)hash, n));
		line->needs_id = true;
	}
}

static void add_card_line(struct card_reader *r, struct card_line line)
{
	struct card_lines *l = &r->lines;

	(void)json_array_append_new(r->entries, line.entry);
	l->at = arena_grow(r->arena, l->at, l->count, &l->cap, sizeof(*l->at));
	l->at[l->count++] = line;
}

/* P is the form of LINE in 4.0. False: it cannot be converted. */
static bool add_converted_line(struct card_reader *r, struct card_line line, struct vproperty *p)
{
	const struct card_row *row = line.row;
	const struct bytes id = vproperty_parameter(p, "PROP-ID");
	const uint64_t hash = row->placement == CARD_BY_ID ? hash_of_card_line(p) : 0;

	line.entry = card_entry_read(row, p, r->arena);
	if (line.entry == NULL)
		return false;
	if (row->placement == CARD_BY_ID) {
		choose_card_key(r, &line, id, hash);
	} else if (row->placement == CARD_BY_VALUE) {
		line.key = row->member == NULL ? card_member_read(p, r->has_urn, r->arena)
		                               : vobject_unescape(p->value, r->arena);
	} else if (row->form != &card_keywords_form && !claim_card_name(r, "", bytes_of(row->name))) {
		json_decref(line.entry);
		return false;
	}
	add_card_line(r, line);
	return true;
}

static bool add_nickname_lines(struct card_reader *r, struct card_line line, struct vproperty *p)
{
	struct bytes rest = p->value;
	size_t count = 0;
	bool has_any = false;

	while (vobject_split(&rest, ',', &line.part))
		count++;
	line.part = BYTES_NONE;
	if (count <= 1 || count > CARD_MAX_COMPONENTS)
		return count == 1 && add_converted_line(r, line, p);
	for (rest = p->value; vobject_split(&rest, ',', &line.part);) {
		struct vproperty *one = vproperty_copy(p, r->arena);

		one->value = line.part;
		has_any = add_converted_line(r, line, one) || has_any;
	}
	return has_any;
}

/* Of the lines that give one value in several languages, only the first is converted. */
static bool convert_card_line(struct card_reader *r, struct card_line line)
{
	struct vproperty *p = card_line_in_4(line.stored, r->version, r->arena);
	const struct bytes alternative = vproperty_parameter(p, "ALTID");

	if (alternative.n > 0 && !claim_card_name(r, line.row->name, alternative))
		return false;
	if (r->has_edited_name && line.row->form == &card_full_name_form)
		vproperty_set_parameter(p, "DERIVED", BYTES_NONE, r->arena);
	return strcmp(line.row->name, "NICKNAME") == 0 ? add_nickname_lines(r, line, p)
	                                               : add_converted_line(r, line, p);
}

static bool has_few_parameters(const struct vproperty *p)
{
	size_t count = 0;

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
		count++;
	return count <= CARD_MAX_PARAMETERS;
}

static void read_card_line(struct card_reader *r, struct vproperty *p)
{
	const struct card_row *row = row_of_line(p);

	if (vcard_line_is(p, "VERSION JSPROP") || !card_is_name(p->name) || !has_few_parameters(p) ||
	    (p->value.n == 0 && vcard_line_is(p, "UID")))
		return;
	if (row != NULL && (is_row_wanted(r, row) || is_row_wanted(r, NULL)) &&
	    convert_card_line(r, (struct card_line){ .stored = p, .row = row }))
		return;
	if (is_row_wanted(r, NULL) || vcard_line_is(p, "X-ABLABEL"))
		add_card_line(r, (struct card_line){ .stored = p, .entry = card_other_read(p, r->version, r->arena) });
}

/* Apple writes its standard labels as _$!<HomePage>!$_. */
static json_t *read_card_label(const struct card_line *label, struct arena *a)
{
	struct bytes text = vobject_unescape(jmap_bytes(json_array_get(label->entry, 3)), a);

	if (text.n > 8 && bytes_starts(text, BYTES_LIT("_$!<")) && bytes_ends(text, BYTES_LIT(">!$_")))
		text = bytes_sub(text, 4, text.n - 8);
	return jmap_string(text);
}

static void attach_card_labels(const struct card_lines *lines, struct arena *a)
{
	struct map by_group = { 0 };

	for (size_t i = lines->count; i-- > 0;) {
		const struct vproperty *p = lines->at[i].stored;

		if (p->group.n > 0 && vcard_line_is(p, "X-ABLABEL"))
			(void)map_put(&by_group, card_with_case(p->group, ascii_lower, a), &lines->at[i]);
	}
	for (size_t i = 0; by_group.n > 0 && i < lines->count; i++) {
		struct card_line *line = &lines->at[i];

		if (line->row == NULL || strstr(line->row->parameters, "X-ABLABEL") == NULL)
			continue;
		line->label = map_take(&by_group, card_with_case(line->stored->group, ascii_lower, a));
		if (line->label != NULL) {
			line->label->is_label = true;
			(void)json_object_set_new(line->entry, "label", read_card_label(line->label, a));
		}
	}
	map_fini(&by_group);
}

struct card_lines card_lines_read(const struct vcomponent *card, const char *wanted, struct arena *a)
{
	struct card_reader r = { .arena = a,
		                 .version = vcard_version_of(card),
		                 .wanted = wanted,
		                 .has_urn = card_uid_is_urn(card),
		                 .has_edited_name = card_name_is_edited(card, a),
		                 .entries = json_array() };
	size_t budget = JSCONTACT_MAX_ITEMS;

	arena_on_free(a, release_card_entries, r.entries);
	for (struct vproperty *p = card->properties; p != NULL; p = p->next) {
		if (card_line_fits(p, &budget))
			read_card_line(&r, p);
	}
	attach_card_labels(&r.lines, a);
	map_fini(&r.taken);
	return r.lines;
}

json_t *card_of_lines(const struct card_lines *lines)
{
	json_t *card = json_pack("{s:s, s:s}", "@type", "Card", "version", "1.0"), *others = json_array();

	for (size_t i = 0; i < lines->count; i++) {
		const struct card_line *line = &lines->at[i];
		const struct card_row *row = line->row;

		if (row == NULL && !line->is_label)
			(void)json_array_append(others, line->entry);
		else if (row != NULL && row->placement != CARD_MERGED)
			jmap_set_member(card_object_at(card, bytes_of(row->path)), line->key, json_incref(line->entry));
		else if (row != NULL && json_object_size(line->entry) > 0)
			(void)json_object_update_recursive(card_object_at(card, bytes_of(row->path)), line->entry);
	}
	if (json_array_size(others) > 0)
		(void)json_object_set(card, "vCardProps", others);
	json_decref(others);
	return card;
}

json_t *jscontact_read(const struct vcomponent *card, const char *wanted)
{
	struct arena a = { 0 };
	const struct card_lines lines = card_lines_read(card, wanted, &a);
	json_t *object = card_of_lines(&lines);

	card_extras_read(card, object, &a);
	arena_fini(&a);
	return object;
}

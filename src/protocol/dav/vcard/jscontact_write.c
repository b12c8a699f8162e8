/* jscontact_write.c - changes a card to match a Card.
 *
 * The old and the new entry of a line are both converted to a line, and only their difference is applied to the stored
 * one. The card is then read again, and whatever is still missing becomes JSPROP. */
#include <string.h>

#include "jscontact_private.h"
#include "map.h"

struct card_writer {
	struct vcomponent *card;
	struct arena *arena;
	enum vcard_version version;
	struct card_lines lines;
	json_t *before, *after;
	struct map groups; /* in lower case */
	size_t next_group;
	bool has_urn;
	const char *invalid;
};

static bool refuse_card_member(struct card_writer *w, const char *path, struct bytes key)
{
	w->invalid = arena_printf(w->arena, "%s%s%s", path, path[0] != '\0' && key.n > 0 ? "/" : "",
	                          arena_str(w->arena, key));
	return false;
}

static bool are_equal_members(const json_t *a, const json_t *b)
{
	return a == b || json_equal(a, b);
}

/* ---- lines ---- */

static bool have_same_parameters(const struct vproperty *a, const struct vproperty *b)
{
	const struct vparameter *x = a->parameters, *y = b->parameters;

	for (; x != NULL && y != NULL; x = x->next, y = y->next) {
		if (!bytes_equal(x->name, y->name) || !bytes_equal(x->value, y->value))
			return false;
	}
	return x == y;
}

static void remove_parameters_like(struct vproperty *p, const struct vproperty *model, struct arena *a)
{
	for (const struct vparameter *q = model->parameters; q != NULL; q = q->next) {
		if (bytes_equal_str(q->name, "TYPE"))
			(void)vcard_take_parameter(p, "TYPE", arena_str(a, q->value), a);
		else
			vproperty_set_parameter(p, arena_str(a, q->name), BYTES_NONE, a);
	}
}

static void append_parameters_of(struct vproperty *p, const struct vproperty *from, struct arena *a)
{
	for (const struct vparameter *q = from->parameters; q != NULL; q = q->next)
		vproperty_add_parameter(p, arena_str(a, q->name), q->value, a);
}

/* Give STORED the content of P, which has the form of 4.0, and ID unless that is empty. */
static void store_card_line(struct card_writer *w, struct vproperty *stored, struct vproperty *p, struct bytes id)
{
	if (id.n > 0)
		vproperty_set_parameter(p, "PROP-ID", id, w->arena);
	if (w->version != VCARD_4)
		vcard_line_convert(p, VCARD_3, w->arena);
	(void)vcard_detach_parameters(stored);
	append_parameters_of(stored, p, w->arena);
	stored->name = p->name;
	vproperty_set_value(stored, p->value);
}

static struct vproperty *append_card_line(struct card_writer *w, struct vproperty *p, struct bytes id)
{
	struct vproperty *stored = vobject_add(w->card, "", BYTES_NONE, w->arena);

	store_card_line(w, stored, p, id);
	return stored;
}

static struct bytes id_of_card_line(const struct card_line *line)
{
	return line->row->placement == CARD_BY_ID ? line->key : BYTES_NONE;
}

/* Apply the difference between the line's entry and NEXT. */
static void change_card_line(struct card_writer *w, const struct card_line *line, const struct vproperty *next)
{
	const struct vproperty *old = card_entry_write(line->row, line->key, line->entry, w->arena);
	struct vproperty *p;

	if (old == NULL)
		old = arena_zalloc(w->arena, sizeof(*old));
	if (bytes_equal(old->name, next->name) && bytes_equal(old->value, next->value) &&
	    have_same_parameters(old, next))
		return;
	p = card_line_in_4(line->stored, w->version, w->arena);
	p->name = next->name;
	if (!bytes_equal(old->value, next->value)) {
		vproperty_set_value(p, next->value);
		vproperty_set_parameter(p, "VALUE", BYTES_NONE, w->arena);
		vproperty_set_parameter(p, "DERIVED", BYTES_NONE, w->arena);
		vproperty_set_parameter(p, "JSCOMPS", BYTES_NONE, w->arena);
	}
	remove_parameters_like(p, old, w->arena);
	remove_parameters_like(p, next, w->arena);
	append_parameters_of(p, next, w->arena);
	store_card_line(w, line->stored, p, id_of_card_line(line));
}

static void remove_card_line(struct card_writer *w, const struct card_line *line)
{
	vobject_remove_property(w->card, line->stored);
	if (line->label != NULL)
		vobject_remove_property(w->card, line->label->stored);
}

/* ---- labels ---- */

static struct bytes unused_card_group(struct card_writer *w)
{
	struct bytes group;

	for (const struct vproperty *p = w->next_group == 0 ? w->card->properties : NULL; p != NULL; p = p->next)
		(void)map_put(&w->groups, card_with_case(p->group, ascii_lower, w->arena), w);
	do
		group = bytes_of(arena_printf(w->arena, "item%zu", ++w->next_group));
	while (map_get(&w->groups, group) != NULL);
	return group;
}

static bool write_card_label(struct card_writer *w, const struct card_row *row, const struct card_line *line,
                             const json_t *entry)
{
	const json_t *label = card_member_at(entry, "label");
	struct bytes text = BYTES_NONE;

	if (strstr(row->parameters, "X-ABLABEL") == NULL ||
	    are_equal_members(label, card_member_at(line->entry, "label")))
		return true;
	if (label != NULL && !card_string(label, w->arena, &text))
		return false;
	text = vobject_escape(text, w->arena);
	if (line->label != NULL && label == NULL) {
		vobject_remove_property(w->card, line->label->stored);
	} else if (line->label != NULL) {
		vproperty_set_value(line->label->stored, text);
	} else {
		if (line->stored->group.n == 0) {
			line->stored->group = unused_card_group(w);
			vproperty_set_value(line->stored, line->stored->value);
		}
		vobject_add(w->card, "X-ABLabel", text, w->arena)->group = line->stored->group;
	}
	return true;
}

/* ---- members that are single lines ---- */

static bool is_row_unchanged(const struct card_writer *w, const struct card_row *row)
{
	const char *path = row->path[0] != '\0' ? row->path : row->member;

	return are_equal_members(card_member_at(w->before, path), card_member_at(w->after, path));
}

static bool write_merged_row(struct card_writer *w, const struct card_row *row)
{
	json_t *entry = card_member_at(w->after, row->path);
	struct vproperty *next = NULL;
	bool is_placed = false;

	if (card_member_at(entry, row->member) != NULL &&
	    (next = card_entry_write(row, BYTES_NONE, entry, w->arena)) == NULL)
		return refuse_card_member(w, row->path, bytes_of(row->member));
	for (size_t i = 0; i < w->lines.count; i++) {
		struct card_line line = w->lines.at[i];

		if (line.row != row)
			continue;
		if (row->form == &card_keywords_form)
			line.entry = NULL; /* the first line gets the keywords of all */
		if (next != NULL && next->value.n > 0 && !is_placed)
			change_card_line(w, &line, next);
		else if (line.entry == NULL || json_object_size(line.entry) > 0)
			remove_card_line(w, &line);
		is_placed = true;
	}
	if (next != NULL && next->value.n > 0 && !is_placed)
		(void)append_card_line(w, next, BYTES_NONE);
	return true;
}

/* FN is required, and so is N in 3.0. */
static void complete_card_name(struct card_writer *w)
{
	struct vproperty *p = vobject_property(w->card, "FN");
	const struct bytes derived = vcard_derive_name(w->card, w->arena);

	if (p == NULL)
		vproperty_add_parameter(vobject_add(w->card, "FN", derived, w->arena), "DERIVED", BYTES_LIT("TRUE"),
		                        w->arena);
	else if (bytes_equal_nocase_str(vproperty_parameter(p, "DERIVED"), "true") && !bytes_equal(p->value, derived))
		vproperty_set_value(p, derived);
	if (w->version != VCARD_4 && vobject_property(w->card, "N") == NULL &&
	    !are_equal_members(card_member_at(w->before, "name"), card_member_at(w->after, "name")))
		(void)vobject_add(w->card, "N", BYTES_LIT(";;;;"), w->arena);
}

/* ---- members that are maps ---- */

/* Give each value of a line with several a line of its own. */
static void separate_card_parts(struct card_writer *w, const struct card_row *row)
{
	const struct vproperty *removed = NULL;

	for (size_t i = 0; i < w->lines.count; i++) {
		struct card_line *line = &w->lines.at[i];
		struct vproperty *p;

		if (line->row != row || line->part.p == NULL)
			continue;
		if (line->stored != removed)
			vobject_remove_property(w->card, line->stored);
		removed = line->stored;
		p = card_line_in_4(line->stored, w->version, w->arena);
		vproperty_set_value(p, line->part);
		vproperty_set_parameter(p, "ALTID", BYTES_NONE, w->arena);
		line->stored = append_card_line(w, p, line->key);
		line->stored->group = removed->group;
	}
}

/* A client that replaces an entry need not know vCardParams, so the stored ones stay unless it gives others. */
static struct vproperty *line_for_entry(struct card_writer *w, const struct card_row *row, const struct card_line *line,
                                        json_t *entry)
{
	json_t *parameters = json_object_get(line->entry, "vCardParams"), *complete = json_copy(entry);
	struct vproperty *p;

	if (parameters != NULL && card_member_at(entry, "vCardParams") == NULL)
		(void)json_object_set(complete, "vCardParams", parameters);
	p = card_entry_write(row, line->key, complete, w->arena);
	json_decref(complete);
	return p;
}

/* An entry without a value has no line, because that would not be read as an entry. */
static bool is_line_readable(struct card_writer *w, const struct card_row *row, const struct vproperty *p)
{
	json_t *entry = card_entry_read(row, vproperty_copy(p, w->arena), w->arena);
	const bool is_readable = entry != NULL;

	json_decref(entry);
	return is_readable;
}

/* LINE has only its key if ENTRY is new. */
static bool write_card_entry(struct card_writer *w, const struct card_row *first, struct card_line line, json_t *entry)
{
	const struct card_row *row = jmap_is_null(entry) ? NULL : card_row_for(first, entry);
	struct vproperty *next = row != NULL ? line_for_entry(w, row, &line, entry) : NULL;
	const bool has_id = first->placement == CARD_BY_ID;

	if (row != NULL && (next == NULL || (has_id && !jmap_is_id(line.key))))
		return refuse_card_member(w, first->path, line.key);
	if (row == NULL || !is_line_readable(w, row, next)) {
		if (line.stored != NULL)
			remove_card_line(w, &line);
		return true;
	}
	if (row->member == NULL)
		card_member_write(next, w->has_urn, w->arena);
	if (line.stored != NULL)
		change_card_line(w, &line, next);
	else
		line.stored = append_card_line(w, next, has_id ? line.key : BYTES_NONE);
	return write_card_label(w, row, &line, entry) || refuse_card_member(w, first->path, line.key);
}

static bool write_card_map(struct card_writer *w, const struct card_row *first)
{
	json_t *before = card_member_at(w->before, first->path), *after = card_member_at(w->after, first->path);
	struct map stored = { 0 };
	bool ok = true;

	w->has_urn = card_uid_is_urn(w->card);
	separate_card_parts(w, first);
	for (size_t i = 0; ok && i < w->lines.count; i++) {
		struct card_line *line = &w->lines.at[i];

		if (line->row == NULL || strcmp(line->row->path, first->path) != 0)
			continue;
		(void)map_put(&stored, line->key, line);
		if (!are_equal_members(jmap_get_member(before, line->key), jmap_get_member(after, line->key)))
			ok = write_card_entry(w, first, *line, jmap_get_member(after, line->key));
	}
	for (void *it = json_object_iter(after); ok && it != NULL; it = json_object_iter_next(after, it)) {
		const struct bytes key = jmap_iter_key(it);
		json_t *entry = json_object_iter_value(it);

		if (map_get(&stored, key) == NULL && !json_equal(jmap_get_member(before, key), entry))
			ok = write_card_entry(w, first, (struct card_line){ .key = key }, entry);
	}
	map_fini(&stored);
	return ok;
}

static bool write_card_rows(struct card_writer *w)
{
	for (const struct card_row *row = card_rows; row->name != NULL; row++) {
		const json_t *container = card_member_at(w->after, row->path);
		const bool is_first = row == card_rows || strcmp(row[-1].path, row->path) != 0;

		if (is_row_unchanged(w, row))
			continue;
		if (container != NULL && !json_is_object(container))
			return refuse_card_member(w, row->path, BYTES_LIT(""));
		if (row->placement == CARD_MERGED ? !write_merged_row(w, row) : is_first && !write_card_map(w, row))
			return false;
	}
	return true;
}

/* ---- the card ---- */

struct vcomponent *jscontact_new_vcard(struct arena *a)
{
	struct vcomponent *card = vcomponent_new("VCARD", a);

	(void)vobject_add(card, "VERSION", BYTES_LIT("3.0"), a);
	(void)vobject_add(card, "N", BYTES_LIT(";;;;"), a);
	return card;
}

static bool check_card_header(struct card_writer *w)
{
	const json_t *type = card_member_at(w->after, "@type"), *version = card_member_at(w->after, "version");
	const json_t *localizations = card_member_at(w->after, "localizations");

	if (type != NULL && !bytes_equal_str(jmap_bytes(type), "Card"))
		return refuse_card_member(w, "@type", BYTES_LIT(""));
	if (version != NULL && !bytes_has_word(BYTES_LIT("1.0 2.0"), jmap_bytes(version)))
		return refuse_card_member(w, "version", BYTES_LIT(""));
	return localizations == NULL || json_is_object(localizations) ||
	       refuse_card_member(w, "localizations", BYTES_LIT(""));
}

static bool write_other_properties(struct card_writer *w)
{
	json_t *after = card_member_at(w->after, "vCardProps");

	return are_equal_members(card_member_at(w->before, "vCardProps"), after) ||
	       card_others_write(w->card, &w->lines, after, w->arena) ||
	       refuse_card_member(w, "vCardProps", BYTES_LIT(""));
}

/* A key that depends on other lines is written down first. */
static void fix_card_keys(struct card_writer *w)
{
	for (size_t i = 0; i < w->lines.count; i++) {
		const struct card_line *line = &w->lines.at[i];

		if (line->needs_id && line->part.p == NULL)
			vproperty_set_parameter(line->stored, "PROP-ID", line->key, w->arena);
	}
}

const char *jscontact_write(struct vcomponent *card, json_t *object, struct arena *a)
{
	struct card_writer w = { .card = card, .arena = a, .after = object };

	if (vcard_version_of(card) == VCARD_2)
		vcard_convert(card, VCARD_3, a);
	if (card_name_is_edited(card, a))
		vproperty_set_parameter(vobject_property(card, "FN"), "DERIVED", BYTES_NONE, a);
	if (vobject_value(card, "UID").n == 0)
		vobject_remove(card, "UID");
	w.version = vcard_version_of(card);
	w.lines = card_lines_read(card, NULL, a);
	w.before = jscontact_read(card, NULL);
	fix_card_keys(&w);
	if (check_card_header(&w) && write_other_properties(&w) && write_card_rows(&w)) {
		json_t *converted;

		complete_card_name(&w);
		w.lines = card_lines_read(card, NULL, a);
		converted = card_of_lines(&w.lines);
		w.invalid = card_extras_write(card, converted, object, a);
		json_decref(converted);
	}
	json_decref(w.before);
	map_fini(&w.groups);
	return w.invalid;
}

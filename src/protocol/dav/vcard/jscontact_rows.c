/* jscontact_rows.c - the tables of properties and parameters, and the conversion of one line. */
#include <string.h>

#include "jscontact_private.h"
#include "words.h"

#define CONTACT_PARAMETERS "TYPE PREF X-ABLABEL"
#define RESOURCE_PARAMETERS CONTACT_PARAMETERS " MEDIATYPE"

const struct card_row card_rows[] = {
	{ "UID", CARD_MERGED, "", "uid", &card_uri_form, "", NULL },
	{ "KIND", CARD_MERGED, "", "kind", &card_word_form, "", NULL },
	{ "PRODID", CARD_MERGED, "", "prodId", &card_text_form, "", NULL },
	{ "LANGUAGE", CARD_MERGED, "", "language", &card_text_form, "", NULL },
	{ "CREATED", CARD_MERGED, "", "created", &card_time_form, "", NULL },
	{ "REV", CARD_MERGED, "", "updated", &card_time_form, "", NULL },
	{ "CATEGORIES", CARD_MERGED, "", "keywords", &card_keywords_form, "", NULL },
	{ "FN", CARD_MERGED, "name", "full", &card_full_name_form, "", NULL },
	{ "N", CARD_MERGED, "name", "components", &card_name_form, "", NULL },
	{ "GRAMGENDER", CARD_MERGED, "speakToAs", "grammaticalGender", &card_word_form, "", NULL },
	{ "PRONOUNS", CARD_BY_ID, "speakToAs/pronouns", "pronouns", &card_text_form, "TYPE PREF", NULL },
	{ "NICKNAME", CARD_BY_ID, "nicknames", "name", &card_text_form, "TYPE PREF", NULL },
	{ "ORG", CARD_BY_ID, "organizations", "name", &card_organization_form, "TYPE", NULL },
	{ "TITLE", CARD_BY_ID, "titles", "name", &card_text_form, "", "title" },
	{ "ROLE", CARD_BY_ID, "titles", "name", &card_text_form, "", "role" },
	{ "EMAIL", CARD_BY_ID, "emails", "address", &card_text_form, CONTACT_PARAMETERS, NULL },
	{ "TEL", CARD_BY_ID, "phones", "number", &card_phone_form, CONTACT_PARAMETERS, NULL },
	{ "SOCIALPROFILE", CARD_BY_ID, "onlineServices", "uri", &card_service_form,
	  CONTACT_PARAMETERS " SERVICE-TYPE USERNAME", NULL },
	{ "IMPP", CARD_BY_ID, "onlineServices", "uri", &card_service_form, CONTACT_PARAMETERS " SERVICE-TYPE USERNAME",
	  "impp" },
	{ "LANG", CARD_BY_ID, "preferredLanguages", "language", &card_text_form, "TYPE PREF", NULL },
	{ "ADR", CARD_BY_ID, "addresses", "components", &card_address_form, "TYPE PREF LABEL GEO TZ CC", NULL },
	{ "CALURI", CARD_BY_ID, "calendars", "uri", &card_uri_form, RESOURCE_PARAMETERS, "calendar" },
	{ "FBURL", CARD_BY_ID, "calendars", "uri", &card_uri_form, RESOURCE_PARAMETERS, "freeBusy" },
	{ "CALADRURI", CARD_BY_ID, "schedulingAddresses", "uri", &card_uri_form, CONTACT_PARAMETERS, NULL },
	{ "KEY", CARD_BY_ID, "cryptoKeys", "uri", &card_media_form, RESOURCE_PARAMETERS, NULL },
	{ "SOURCE", CARD_BY_ID, "directories", "uri", &card_uri_form, RESOURCE_PARAMETERS " INDEX", "entry" },
	{ "ORG-DIRECTORY", CARD_BY_ID, "directories", "uri", &card_uri_form, RESOURCE_PARAMETERS " INDEX",
	  "directory" },
	{ "URL", CARD_BY_ID, "links", "uri", &card_uri_form, RESOURCE_PARAMETERS, NULL },
	{ "CONTACT-URI", CARD_BY_ID, "links", "uri", &card_uri_form, RESOURCE_PARAMETERS, "contact" },
	{ "PHOTO", CARD_BY_ID, "media", "uri", &card_media_form, RESOURCE_PARAMETERS, "photo" },
	{ "LOGO", CARD_BY_ID, "media", "uri", &card_media_form, RESOURCE_PARAMETERS, "logo" },
	{ "SOUND", CARD_BY_ID, "media", "uri", &card_media_form, RESOURCE_PARAMETERS, "sound" },
	{ "BDAY", CARD_BY_ID, "anniversaries", "date", &card_date_form, "", "birth" },
	{ "DEATHDATE", CARD_BY_ID, "anniversaries", "date", &card_date_form, "", "death" },
	{ "ANNIVERSARY", CARD_BY_ID, "anniversaries", "date", &card_date_form, "", "wedding" },
	{ "NOTE", CARD_BY_ID, "notes", "note", &card_text_form, "CREATED AUTHOR AUTHOR-NAME", NULL },
	{ "EXPERTISE", CARD_BY_ID, "personalInfo", "value", &card_text_form, "LEVEL INDEX X-ABLABEL", "expertise" },
	{ "HOBBY", CARD_BY_ID, "personalInfo", "value", &card_text_form, "LEVEL INDEX X-ABLABEL", "hobby" },
	{ "INTEREST", CARD_BY_ID, "personalInfo", "value", &card_text_form, "LEVEL INDEX X-ABLABEL", "interest" },
	{ "MEMBER", CARD_BY_VALUE, "members", NULL, NULL, "", NULL },
	{ "RELATED", CARD_BY_VALUE, "relatedTo", "relation", NULL, "", NULL },
	{ NULL, CARD_MERGED, NULL, NULL, NULL, NULL, NULL },
};

static const struct card_parameter {
	const char *name, *path;
	enum { AS_STRING, AS_LINES, AS_PREFERENCE, AS_POSITION, AS_TIME, AS_LEVEL } type;
} card_parameters[] = {
	{ "PREF", "pref", AS_PREFERENCE },       { "INDEX", "listAs", AS_POSITION },
	{ "MEDIATYPE", "mediaType", AS_STRING }, { "SERVICE-TYPE", "service", AS_STRING },
	{ "USERNAME", "user", AS_STRING },       { "LABEL", "full", AS_LINES },
	{ "GEO", "coordinates", AS_STRING },     { "TZ", "timeZone", AS_STRING },
	{ "CC", "countryCode", AS_STRING },      { "CREATED", "created", AS_TIME },
	{ "AUTHOR", "author/uri", AS_STRING },   { "AUTHOR-NAME", "author/name", AS_STRING },
	{ "LEVEL", "level", AS_LEVEL },
};
#define CARD_PARAMETER_COUNT (sizeof(card_parameters) / sizeof(*card_parameters))

static const struct card_type {
	const char *type, *set, *key;
	const char *property; /* the only one that has it; NULL: all */
} card_types[] = {
	{ "home", "contexts", "private", NULL },
	{ "work", "contexts", "work", NULL },
	{ "billing", "contexts", "billing", "ADR" },
	{ "delivery", "contexts", "delivery", "ADR" },
	{ "cell", "features", "mobile", "TEL" },
	{ "voice", "features", "voice", "TEL" },
	{ "text", "features", "text", "TEL" },
	{ "video", "features", "video", "TEL" },
	{ "fax", "features", "fax", "TEL" },
	{ "pager", "features", "pager", "TEL" },
	{ "textphone", "features", "textphone", "TEL" },
	{ "main-number", "features", "main-number", "TEL" },
};
#define CARD_TYPE_COUNT (sizeof(card_types) / sizeof(*card_types))

/* In JSContact, and for EXPERTISE. */
static const char *const card_levels[3][2] = { { "low", "beginner" }, { "medium", "average" }, { "high", "expert" } };

static bool row_converts(const struct card_row *row, const char *parameter)
{
	return bytes_has_word(bytes_of(row->parameters), bytes_of(parameter));
}

static bool row_has_type(const struct card_row *row, const struct card_type *t)
{
	return t->property != NULL ? strcmp(t->property, row->name) == 0 : row_converts(row, "TYPE");
}

static const char *kind_member_of(const struct card_row *row)
{
	return row->form == &card_service_form ? "vCardName" : "kind";
}

const struct card_row *card_row_for(const struct card_row *first, const json_t *entry)
{
	const struct bytes kind = json_get_bytes(entry, kind_member_of(first));

	for (const struct card_row *row = first; row->name != NULL && strcmp(row->path, first->path) == 0; row++) {
		if (row->kind != NULL && bytes_equal_str(kind, row->kind))
			return row;
	}
	return first->kind == NULL || kind.p == NULL ? first : NULL;
}

/* ---- reading ---- */

static json_t *read_card_parameter(const struct card_parameter *q, struct bytes value, struct arena *a)
{
	uint64_t number;

	if (q->type == AS_TIME)
		return card_time_read(value, a);
	if (q->type == AS_STRING || q->type == AS_LINES)
		return jmap_string(q->type == AS_LINES ? vcard_text(value, a) : value);
	for (size_t i = 0; q->type == AS_LEVEL && i < 3; i++) {
		if (bytes_equal_nocase_str(value, card_levels[i][0]) ||
		    bytes_equal_nocase_str(value, card_levels[i][1]))
			return json_string(card_levels[i][0]);
	}
	if (q->type == AS_LEVEL || !bytes_to_u64(value, q->type == AS_PREFERENCE ? 100 : INT32_MAX, &number))
		return NULL;
	return number > 0 ? json_integer((json_int_t)number) : NULL;
}

static void read_card_parameters(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	for (const struct card_type *t = card_types; p->parameters != NULL && t < card_types + CARD_TYPE_COUNT; t++) {
		if (row_has_type(row, t) && vcard_take_parameter(p, "TYPE", t->type, a))
			(void)json_object_set_new(card_object_at(entry, bytes_of(t->set)), t->key, json_true());
	}
	for (size_t i = 0; p->parameters != NULL && i < CARD_PARAMETER_COUNT; i++) {
		const struct card_parameter *q = &card_parameters[i];
		const struct bytes text = vproperty_parameter(p, q->name), path = bytes_of(q->path);
		const size_t slash = bytes_find(path, '/');
		json_t *value = text.n > 0 && row_converts(row, q->name) ? read_card_parameter(q, text, a) : NULL;

		if (value == NULL)
			continue;
		if (slash < path.n)
			jmap_set_member(card_object_at(entry, bytes_sub(path, 0, slash)), bytes_from(path, slash + 1),
			                value);
		else
			jmap_set_member(entry, path, value);
		vproperty_set_parameter(p, q->name, BYTES_NONE, a);
	}
}

static json_t *read_relation(struct vproperty *p, struct arena *a)
{
	json_t *relation = json_object();

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next) {
		if (bytes_equal_nocase_str(q->name, "TYPE") && card_is_name(q->value))
			jmap_set_member(relation, card_with_case(q->value, ascii_lower, a), json_true());
	}
	vproperty_set_parameter(p, "TYPE", BYTES_NONE, a);
	return relation;
}

json_t *card_entry_read(const struct card_row *row, struct vproperty *p, struct arena *a)
{
	json_t *entry = row->member != NULL ? json_object() : json_true();

	if (row->kind != NULL)
		(void)json_object_set_new(entry, kind_member_of(row), json_string(row->kind));
	if (row->form != NULL ? !row->form->read(row, p, entry, a) : p->value.n == 0) {
		json_decref(entry);
		return NULL;
	}
	if (row->placement == CARD_MERGED || row->member == NULL)
		return entry;
	if (row->form == NULL)
		(void)json_object_set_new(entry, row->member, read_relation(p, a));
	read_card_parameters(row, p, entry, a);
	vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
	vproperty_set_parameter(p, "PROP-ID", BYTES_NONE, a);
	(void)vcard_take_parameter(p, "TYPE", "internet", a);
	if (p->parameters != NULL)
		(void)json_object_set_new(entry, "vCardParams", card_parameters_read(p, a));
	return entry;
}

json_t *card_parameters_read(const struct vproperty *p, struct arena *a)
{
	json_t *all = json_object();

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next) {
		const struct bytes name = card_with_case(q->name, ascii_lower, a);
		json_t *known = jmap_get_member(all, name);

		if (json_is_array(known))
			(void)json_array_append_new(known, jmap_string(q->value));
		else if (known != NULL)
			jmap_set_member(all, name, json_pack("[O,o]", known, jmap_string(q->value)));
		else if (card_is_name(name))
			jmap_set_member(all, name, jmap_string(q->value));
	}
	return all;
}

/* ---- writing ---- */

/* Empty: VALUE is invalid, or has no form in vCard. */
static struct bytes write_card_parameter(const struct card_row *row, const struct card_parameter *q,
                                         const json_t *value, struct arena *a)
{
	struct bytes text = BYTES_NONE;
	int64_t number;

	if (q->type == AS_TIME)
		return card_time_write(value, a);
	if (q->type == AS_PREFERENCE || q->type == AS_POSITION)
		return jmap_read_int(value, 1, &number) && (q->type == AS_POSITION || number <= 100)
		               ? bytes_of(arena_printf(a, "%lld", (long long)number))
		               : BYTES_NONE;
	(void)card_string(value, a, &text);
	for (size_t i = 0; q->type == AS_LEVEL && strcmp(row->name, "EXPERTISE") == 0 && i < 3; i++) {
		if (bytes_equal_str(text, card_levels[i][0]))
			return bytes_of(card_levels[i][1]);
	}
	return text;
}

static bool is_set_of_keys(json_t *set)
{
	for (void *it = json_object_iter(set); it != NULL; it = json_object_iter_next(set, it)) {
		if (!json_is_true(json_object_iter_value(it)))
			return false;
	}
	return set == NULL || json_is_object(set);
}

static bool write_card_parameters(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	for (const struct card_type *t = card_types; t < card_types + CARD_TYPE_COUNT; t++) {
		json_t *set = row_has_type(row, t) ? card_member_at(entry, t->set) : NULL;

		if (!is_set_of_keys(set))
			return false;
		if (json_object_get(set, t->key) != NULL)
			vproperty_add_parameter(p, "TYPE", bytes_of(t->type), a);
	}
	for (const struct card_parameter *q = card_parameters; q < card_parameters + CARD_PARAMETER_COUNT; q++) {
		const json_t *value = row_converts(row, q->name) ? card_member_at(entry, q->path) : NULL;
		const struct bytes text = value != NULL ? write_card_parameter(row, q, value, a) : BYTES_NONE;

		if (value != NULL && text.p == NULL)
			return false;
		if (text.n > 0)
			vproperty_add_parameter(p, q->name, text, a);
	}
	return true;
}

bool card_parameters_write(json_t *parameters, struct vproperty *p, struct arena *a)
{
	size_t count = 0;

	for (void *it = json_object_iter(parameters); it != NULL; it = json_object_iter_next(parameters, it)) {
		const struct bytes name = card_with_case(jmap_iter_key(it), ascii_upper, a);
		const json_t *values = json_object_iter_value(it);
		struct bytes text;

		for (size_t i = 0; i < (json_is_array(values) ? json_array_size(values) : 1); i++) {
			if (!card_is_name(name) || ++count > CARD_MAX_PARAMETERS / 2 ||
			    !card_string(json_is_array(values) ? json_array_get(values, i) : values, a, &text))
				return false;
			/* These change how a line is read. */
			if (!words_have(BYTES_LIT("GROUP CHARSET PROP-ID"), name) &&
			    (!bytes_equal_str(name, "ENCODING") || bytes_equal_nocase_str(text, "b")))
				vproperty_add_parameter(p, arena_str(a, name), text, a);
		}
	}
	return parameters == NULL || json_is_object(parameters);
}

static bool write_keyed_value(const struct card_row *row, struct bytes key, json_t *entry, struct vproperty *p,
                              struct arena *a)
{
	json_t *relation = row->member != NULL ? card_member_at(entry, row->member) : NULL;
	const bool is_text = row->member != NULL && (bytes_find(key, ':') == key.n || bytes_find(key, ' ') < key.n);

	key = vcard_clean(key, a);
	p->value = is_text ? vobject_escape(key, a) : key;
	if (is_text)
		vproperty_add_parameter(p, "VALUE", BYTES_LIT("text"), a);
	for (void *it = json_object_iter(relation); it != NULL; it = json_object_iter_next(relation, it)) {
		if (card_is_name(jmap_iter_key(it)))
			vproperty_add_parameter(p, "TYPE", jmap_iter_key(it), a);
	}
	return key.n > 0 && is_set_of_keys(relation) && json_object_size(relation) <= CARD_MAX_PARAMETERS / 4;
}

struct vproperty *card_entry_write(const struct card_row *row, struct bytes key, json_t *entry, struct arena *a)
{
	struct vproperty *p = arena_zalloc(a, sizeof(*p));
	const bool needs_kind = row->kind != NULL && strcmp(row->name, "TITLE") != 0;

	p->name = bytes_of(row->name);
	if (row->member != NULL ? !json_is_object(entry) : !json_is_true(entry))
		return NULL;
	if (needs_kind && card_member_at(entry, kind_member_of(row)) == NULL)
		return NULL;
	if (row->form != NULL ? !row->form->write(row, entry, p, a) : !write_keyed_value(row, key, entry, p, a))
		return NULL;
	if (row->placement == CARD_MERGED)
		return p;
	return write_card_parameters(row, entry, p, a) &&
	                       card_parameters_write(card_member_at(entry, "vCardParams"), p, a)
	               ? p
	               : NULL;
}

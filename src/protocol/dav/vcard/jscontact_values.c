/* jscontact_values.c - the forms of simple values: texts, URIs, dates and times. */
#include <string.h>

#include "chars.h"
#include "jmap_json.h"
#include "jscontact_private.h"

bool card_is_name(struct bytes name)
{
	return chars_are_alnum_or(name, "-_") && name.n > 0;
}

struct bytes card_with_case(struct bytes text, uint8_t (*convert)(uint8_t c), struct arena *a)
{
	uint8_t *to = arena_alloc(a, text.n + 1);

	for (size_t i = 0; i < text.n; i++)
		to[i] = convert(text.p[i]);
	return bytes_make(to, text.n);
}

json_t *card_member_at(const json_t *object, const char *path)
{
	json_t *at = (json_t *)object;

	for (struct bytes rest = bytes_of(path); rest.n > 0; rest = bytes_from(rest, bytes_find(rest, '/') + 1))
		at = jmap_get_member(at, bytes_sub(rest, 0, bytes_find(rest, '/')));
	return jmap_is_null(at) ? NULL : at;
}

json_t *card_object_at(json_t *object, struct bytes path)
{
	for (; path.n > 0; path = bytes_from(path, bytes_find(path, '/') + 1)) {
		const struct bytes name = bytes_sub(path, 0, bytes_find(path, '/'));

		if (jmap_get_member(object, name) == NULL)
			jmap_set_member(object, name, json_object());
		object = jmap_get_member(object, name);
	}
	return object;
}

bool card_string(const json_t *value, struct arena *a, struct bytes *text_r)
{
	if (json_is_string(value))
		*text_r = vcard_clean(jmap_bytes(value), a);
	return json_is_string(value);
}

/* ---- texts and URIs ---- */

static bool read_text_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	return p->value.n > 0 &&
	       json_object_set_new(entry, row->member, jmap_string(vobject_unescape(p->value, a))) == 0;
}

static bool write_text_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	if (!card_string(json_object_get(entry, row->member), a, &p->value))
		return false;
	p->value = vobject_escape(p->value, a);
	return true;
}

static bool read_word_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	p->value = card_with_case(bytes_trim(p->value), ascii_lower, a);
	return read_text_value(row, p, entry, a);
}

/* A URI has no escapes, but many writers add them, so they are removed on reading. */
static bool write_uri_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	if (!card_string(json_object_get(entry, row->member), a, &p->value))
		return false;
	if (bytes_find(p->value, '\\') < p->value.n || bytes_find(p->value, '\n') < p->value.n)
		p->value = vobject_escape(p->value, a);
	return true;
}

static bool write_phone_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	const struct bytes number = json_get_bytes(entry, row->member);

	if (!bytes_starts_nocase(number, BYTES_LIT("tel:")) && !bytes_starts_nocase(number, BYTES_LIT("sip:")))
		return write_text_value(row, entry, p, a);
	vproperty_add_parameter(p, "VALUE", BYTES_LIT("uri"), a);
	return write_uri_value(row, entry, p, a);
}

static bool read_media_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	struct bytes type, data;

	if (bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text"))
		return false;
	if (vcard_read_data_uri(p->value, &type, &data) && type.n > 0)
		(void)json_object_set_new(entry, "mediaType", jmap_string(type));
	return read_text_value(row, p, entry, a);
}

static const struct card_row service_user_row = { .member = "user" };

static bool read_service_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	const bool is_text = bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text");

	return read_text_value(is_text ? &service_user_row : row, p, entry, a);
}

static bool write_service_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	if (card_member_at(entry, row->member) != NULL)
		return write_uri_value(row, entry, p, a);
	vproperty_add_parameter(p, "VALUE", BYTES_LIT("text"), a);
	return write_text_value(&service_user_row, entry, p, a);
}

/* A name that was only derived, because vCard requires one, is not part of the Card. */
static bool read_full_name(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	if (!bytes_equal_nocase_str(vproperty_parameter(p, "DERIVED"), "true"))
		(void)read_text_value(row, p, entry, a);
	return true;
}

static bool read_keywords_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	for (struct bytes rest = p->value, word; vobject_split(&rest, ',', &word);) {
		if (word.n > 0)
			jmap_set_member(card_object_at(entry, bytes_of(row->member)), vobject_unescape(word, a),
			                json_true());
	}
	return true;
}

static bool write_keywords_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	json_t *keywords = json_object_get(entry, row->member);
	struct buffer text = { 0 };
	bool is_valid = json_is_object(keywords);

	for (void *it = json_object_iter(keywords); it != NULL; it = json_object_iter_next(keywords, it)) {
		is_valid = is_valid && json_is_true(json_object_iter_value(it));
		if (text.n > 0)
			buffer_add_u8(&text, ',');
		buffer_add(&text, vobject_escape(vcard_clean(jmap_iter_key(it), a), a));
	}
	p->value = vcard_keep(&text, a);
	return is_valid;
}

/* ---- members of groups ---- */

/* JSContact names a member by its exact UID. Apple and DAVx5 put this prefix before it, and store UIDs without one. So
 * the group's own UID shows which form is meant, unless the line says so. */
#define MEMBER_PREFIX "urn:uuid:"
#define MEMBER_FORM "X-UID"

bool card_uid_is_urn(const struct vcomponent *card)
{
	return bytes_starts(vobject_value(card, "UID"), BYTES_LIT(MEMBER_PREFIX));
}

struct bytes card_member_read(const struct vproperty *p, bool has_urn, struct arena *a)
{
	const struct bytes form = vproperty_parameter(p, MEMBER_FORM), uri = vobject_unescape(p->value, a);
	const struct bytes bare = bytes_from(uri, sizeof(MEMBER_PREFIX) - 1);

	if (form.n > 0)
		has_urn = bytes_equal_nocase_str(form, "urn");
	return !has_urn && bare.n > 0 && bytes_starts(uri, BYTES_LIT(MEMBER_PREFIX)) ? bare : uri;
}

void card_member_write(struct vproperty *p, bool has_urn, struct arena *a)
{
	if (bytes_find(p->value, ':') == p->value.n) {
		p->value = bytes_of(arena_printf(a, MEMBER_PREFIX "%.*s", BYTES_FMT(p->value)));
		if (has_urn)
			vproperty_add_parameter(p, MEMBER_FORM, BYTES_LIT("bare"), a);
	} else if (!has_urn && bytes_starts(p->value, BYTES_LIT(MEMBER_PREFIX))) {
		vproperty_add_parameter(p, MEMBER_FORM, BYTES_LIT("urn"), a);
	}
}

/* ---- dates and times ---- */

/* Take COUNT digits from *TEXT, after an optional SEPARATOR. Returns -1 if they are not there. */
static int take_date_digits(struct bytes *text, uint8_t separator, size_t count)
{
	const struct bytes rest = bytes_from(*text, separator != 0 && text->n > 0 && text->p[0] == separator);
	uint64_t number;

	if (rest.n < count || !bytes_to_u64(bytes_sub(rest, 0, count), 9999, &number))
		return -1;
	*text = bytes_from(rest, count);
	return (int)number;
}

json_t *card_time_read(struct bytes text, struct arena *a)
{
	static const char separators[] = "\0--T::";
	const char *zone = "Z";
	int parts[6], minutes_east;
	int64_t seconds;
	json_t *date;
	bool is_valid;

	for (size_t i = 0; i < 6; i++) {
		parts[i] = i >= 3 && text.n == 0 ? 0 : take_date_digits(&text, (uint8_t)separators[i], i == 0 ? 4 : 2);
		if (parts[i] < 0)
			return NULL;
	}
	while (text.n > 0 && (text.p[0] == '.' || ascii_is_digit(text.p[0])))
		text = bytes_from(text, 1);
	if (text.n > 0 && text.p[0] != 'Z') {
		const char sign = (char)text.p[0];
		const int hours = take_date_digits(&text, text.p[0], 2);

		zone = arena_printf(a, "%c%02d:%02d", sign, hours, text.n > 0 ? take_date_digits(&text, ':', 2) : 0);
	}
	date = json_sprintf("%04d-%02d-%02dT%02d:%02d:%02d%s", parts[0], parts[1], parts[2], parts[3], parts[4],
	                    parts[5], zone);
	is_valid = jmap_read_date(date, &seconds, &minutes_east);
	json_decref(date);
	return is_valid ? jmap_date(seconds, 0) : NULL;
}

struct bytes card_time_write(const json_t *date, struct arena *a)
{
	const char *text = json_string_value(date);
	int64_t seconds;

	if (!jmap_read_date(date, &seconds, NULL))
		return BYTES_NONE;
	return bytes_of(arena_printf(a, "%.4s%.2s%.2sT%.2s%.2s%.2sZ", text, text + 5, text + 8, text + 11, text + 14,
	                             text + 17));
}

static bool read_time_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	return json_object_set_new(entry, row->member, card_time_read(p->value, a)) == 0;
}

static bool write_time_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	p->value = card_time_write(json_object_get(entry, row->member), a);
	return p->value.n > 0;
}

static const struct {
	const char *name;
	int max;
} card_date_parts[] = { { "year", 9999 }, { "month", 12 }, { "day", 31 } };

static json_t *read_partial_date(struct bytes text)
{
	json_t *date = json_object();
	size_t i = bytes_starts(text, BYTES_LIT("--"));

	for (text = bytes_from(text, i); i < 3 && text.n > 0; i++) {
		const int number = take_date_digits(&text, i > 0 ? '-' : 0, i == 0 ? 4 : 2);

		if (number < (i > 0) || number > card_date_parts[i].max)
			break;
		(void)json_object_set_new(date, card_date_parts[i].name, json_integer(number));
		/* A PartialDate cannot be only a month. */
		if (text.n == 0 && (i != 1 || json_object_size(date) == 2))
			return date;
	}
	json_decref(date);
	return NULL;
}

static bool read_date_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	json_t *date;

	if (bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text"))
		return false;
	date = bytes_find(p->value, 'T') < p->value.n
	               ? json_pack("{s:s, s:o}", "@type", "Timestamp", "utc", card_time_read(p->value, a))
	               : read_partial_date(p->value);
	return json_object_set_new(entry, row->member, date) == 0;
}

static bool write_date_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	const json_t *date = json_object_get(entry, row->member);
	int64_t parts[3] = { -1, -1, -1 };
	int year, month, day;

	if (card_member_at(date, "utc") != NULL) {
		p->value = card_time_write(card_member_at(date, "utc"), a);
		return p->value.n > 0;
	}
	for (size_t i = 0; i < 3; i++) {
		const json_t *part = card_member_at(date, card_date_parts[i].name);

		if (part != NULL && (!jmap_read_int(part, i > 0, &parts[i]) || parts[i] > card_date_parts[i].max))
			return false;
	}
	year = (int)parts[0];
	month = (int)parts[1];
	day = (int)parts[2];
	if (day > 0 ? month < 0 : year < 0)
		return false;
	p->value = bytes_of(year < 0    ? arena_printf(a, "--%02d%02d", month, day)
	                    : day > 0   ? arena_printf(a, "%04d%02d%02d", year, month, day)
	                    : month > 0 ? arena_printf(a, "%04d-%02d", year, month)
	                                : arena_printf(a, "%04d", year));
	return true;
}

const struct card_form card_text_form = { read_text_value, write_text_value };
const struct card_form card_word_form = { read_word_value, write_text_value };
const struct card_form card_uri_form = { read_text_value, write_uri_value };
const struct card_form card_phone_form = { read_text_value, write_phone_value };
const struct card_form card_media_form = { read_media_value, write_uri_value };
const struct card_form card_service_form = { read_service_value, write_service_value };
const struct card_form card_full_name_form = { read_full_name, write_text_value };
const struct card_form card_keywords_form = { read_keywords_value, write_keywords_value };
const struct card_form card_time_form = { read_time_value, write_time_value };
const struct card_form card_date_form = { read_date_value, write_date_value };

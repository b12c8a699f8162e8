/* vcard_convert.c - the differences between vCard 3.0 and 4.0 (RFC 6350 appendix A), and Apple's forms for what 3.0
 * lacks. A property that only one version defines is kept, because readers ignore it. */
#include <string.h>

#include "vcard_line.h"

#define APPLE_NO_YEAR "1604"

static const struct {
	const char *in_3, *in_4;
} vcard_renamed[] = {
	{ "X-ADDRESSBOOKSERVER-KIND", "KIND" },
	{ "X-ADDRESSBOOKSERVER-MEMBER", "MEMBER" },
	{ "X-ANNIVERSARY", "ANNIVERSARY" },
};

/* B without the characters in DROPPED. */
static struct bytes without_characters(struct bytes b, const char *dropped, struct arena *a)
{
	uint8_t *to = arena_alloc(a, b.n + 1);
	bool is_dropped[256] = { false };
	size_t n = 0;

	for (; *dropped != '\0'; dropped++)
		is_dropped[(uint8_t)*dropped] = true;
	for (size_t i = 0; i < b.n; i++) {
		if (!is_dropped[b.p[i]])
			to[n++] = b.p[i];
	}
	return bytes_make(to, n);
}

/* Whether B begins like PATTERN, in which 9 stands for any digit. */
static bool begins_like(struct bytes b, const char *pattern)
{
	for (size_t i = 0; pattern[i] != '\0'; i++) {
		if (i == b.n || (pattern[i] == '9' ? !ascii_is_digit(b.p[i]) : b.p[i] != (uint8_t)pattern[i]))
			return false;
	}
	return true;
}

/* ---- photos and other binary values ---- */

static const char *media_class_of(const struct vproperty *p)
{
	return vcard_line_is(p, "SOUND") ? "audio" : vcard_line_is(p, "KEY") ? "application" : "image";
}

/* Remove the TYPE that names P's format, and return it as a media type. Empty: it has none. */
static struct bytes take_media_type(struct vproperty *p, struct arena *a)
{
	for (const struct vparameter *at = p->parameters; at != NULL; at = at->next) {
		char *type;

		if (!bytes_equal_nocase_str(at->name, "TYPE") || at->value.n == 0 ||
		    bytes_equal_nocase_str(at->value, "home") || bytes_equal_nocase_str(at->value, "work"))
			continue;
		type = arena_str(a, without_characters(at->value, ",;\n", a));
		(void)vcard_take_parameter(p, "TYPE", arena_str(a, at->value), a);
		bytes_lower((uint8_t *)type, bytes_of(type));
		if (strcmp(type, "pgp") == 0 || strcmp(type, "x509") == 0)
			return bytes_of(type[0] == 'p' ? "application/pgp-keys" : "application/pkix-cert");
		if (strcmp(type, "jpg") == 0)
			return BYTES_LIT("image/jpeg");
		return bytes_of(strchr(type, '/') != NULL ? type : arena_printf(a, "%s/%s", media_class_of(p), type));
	}
	return BYTES_NONE;
}

static struct bytes guess_media_type(struct bytes base64)
{
	return bytes_of(bytes_starts(base64, BYTES_LIT("/9j/"))    ? "image/jpeg"
	                : bytes_starts(base64, BYTES_LIT("iVBOR")) ? "image/png"
	                : bytes_starts(base64, BYTES_LIT("R0lGO")) ? "image/gif"
	                                                           : "application/octet-stream");
}

static void media_to_4(struct vproperty *p, struct arena *a)
{
	const bool is_inline = vcard_take_parameter(p, "ENCODING", "b", a);
	struct bytes type = take_media_type(p, a), data;

	(void)vcard_take_parameter(p, "VALUE", is_inline ? "binary" : "uri", a);
	if (!is_inline) {
		if (type.n > 0)
			vproperty_set_parameter(p, "MEDIATYPE", type, a);
		return;
	}
	data = without_characters(p->value, " \t", a);
	type = type.n > 0 ? type : guess_media_type(data);
	vproperty_set_value(p, bytes_of(arena_printf(a, "data:%.*s;base64,%.*s", BYTES_FMT(type), BYTES_FMT(data))));
}

static void media_to_3(struct vproperty *p, struct arena *a)
{
	struct bytes type = vproperty_parameter(p, "MEDIATYPE"), data;
	char *name;

	if (vproperty_parameter(p, "ENCODING").n > 0 || bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text"))
		return;
	if (vcard_read_data_uri(p->value, &type, &data)) {
		vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
		vproperty_set_parameter(p, "ENCODING", BYTES_LIT("b"), a);
		vproperty_set_value(p, data);
	} else if (vproperty_parameter(p, "VALUE").n == 0) {
		vproperty_set_parameter(p, "VALUE", BYTES_LIT("uri"), a);
	}
	if (type.n == 0)
		return;
	if (bytes_equal_nocase_str(bytes_sub(type, 0, bytes_find(type, '/')), media_class_of(p)))
		type = bytes_from(type, bytes_find(type, '/') + 1);
	name = arena_str(a, type);
	for (char *c = name; *c != '\0'; c++)
		*c = (char)ascii_upper((uint8_t)*c);
	vproperty_set_parameter(p, "MEDIATYPE", BYTES_NONE, a);
	vproperty_add_parameter(p, "TYPE", bytes_of(name), a);
}

/* ---- dates, places and numbers ---- */

static void date_to_4(struct vproperty *p, struct arena *a)
{
	const struct bytes v = p->value, omitted = vproperty_parameter(p, "X-APPLE-OMIT-YEAR");
	const bool has_year = begins_like(v, "9999-99-99");
	const size_t end = has_year ? 10 : 7;
	struct bytes date, time;

	if ((!has_year && !begins_like(v, "--99-99")) ||
	    bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text"))
		return;
	date = without_characters(bytes_sub(v, 0, end), "-", a);
	time = without_characters(bytes_from(v, end), ":", a);
	if (has_year && bytes_equal(omitted, bytes_sub(v, 0, 4))) {
		vproperty_set_parameter(p, "X-APPLE-OMIT-YEAR", BYTES_NONE, a);
		date = bytes_from(date, 4);
	}
	vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
	vproperty_set_value(p, bytes_of(arena_printf(a, "%s%.*s%.*s", date.n == 4 ? "--" : "", BYTES_FMT(date),
	                                             BYTES_FMT(time))));
}

static void date_to_3(struct vproperty *p, struct arena *a)
{
	struct bytes v = p->value;
	struct buffer to = { 0 };

	if (bytes_equal_nocase_str(vproperty_parameter(p, "VALUE"), "text"))
		return;
	if (begins_like(v, "--9999")) {
		vproperty_set_parameter(p, "X-APPLE-OMIT-YEAR", BYTES_LIT(APPLE_NO_YEAR), a);
		v = bytes_of(arena_printf(a, APPLE_NO_YEAR "%.*s", BYTES_FMT(bytes_from(v, 2))));
	}
	if (!begins_like(v, "99999999"))
		return;
	buffer_addf(&to, "%.4s-%.2s-%.2s", v.p, v.p + 4, v.p + 6);
	v = bytes_from(v, 8);
	if (begins_like(v, "T999999")) {
		buffer_addf(&to, "%.3s:%.2s:%.2s", v.p, v.p + 3, v.p + 5);
		v = bytes_from(v, 7);
	}
	if (begins_like(v, "+9999") || begins_like(v, "-9999"))
		buffer_addf(&to, "%.3s:%.2s", v.p, v.p + 3);
	else
		buffer_add(&to, v);
	vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
	vproperty_set_value(p, vcard_keep(&to, a));
}

static void geo_to_4(struct vproperty *p, struct arena *a)
{
	const size_t at = bytes_find(p->value, ';');

	if (at < p->value.n && bytes_find(p->value, ':') == p->value.n)
		vproperty_set_value(p, bytes_of(arena_printf(a, "geo:%.*s,%.*s", BYTES_FMT(bytes_sub(p->value, 0, at)),
		                                             BYTES_FMT(bytes_from(p->value, at + 1)))));
}

static void geo_to_3(struct vproperty *p, struct arena *a)
{
	struct bytes rest = without_characters(bytes_from(p->value, 4), "\\", a), latitude, longitude;

	rest = bytes_sub(rest, 0, bytes_find(rest, ';'));
	if (!bytes_starts_nocase(p->value, BYTES_LIT("geo:")) || !vobject_split(&rest, ',', &latitude) ||
	    !vobject_split(&rest, ',', &longitude))
		return;
	vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
	vproperty_set_value(p, bytes_of(arena_printf(a, "%.*s;%.*s", BYTES_FMT(latitude), BYTES_FMT(longitude))));
}

static void zone_to_4(struct vproperty *p, struct arena *a)
{
	if (p->value.n == 6 && (begins_like(p->value, "+99:99") || begins_like(p->value, "-99:99"))) {
		vproperty_set_parameter(p, "VALUE", BYTES_LIT("utc-offset"), a);
		vproperty_set_value(p, without_characters(p->value, ":", a));
	}
}

static void zone_to_3(struct vproperty *p, struct arena *a)
{
	if (p->value.n == 5 && (begins_like(p->value, "+9999") || begins_like(p->value, "-9999"))) {
		vproperty_set_parameter(p, "VALUE", BYTES_NONE, a);
		vproperty_set_value(p, bytes_of(arena_printf(a, "%.3s:%.2s", p->value.p, p->value.p + 3)));
	} else if (p->value.n > 0 && ascii_is_alpha(p->value.p[0]) && vproperty_parameter(p, "VALUE").n == 0) {
		vproperty_set_parameter(p, "VALUE", BYTES_LIT("text"), a);
	}
}

static void phone_to_3(struct vproperty *p, struct arena *a)
{
	if (bytes_starts_nocase(p->value, BYTES_LIT("tel:")) && vcard_take_parameter(p, "VALUE", "uri", a))
		vproperty_set_value(p, vobject_escape(vobject_unescape(bytes_from(p->value, 4), a), a));
}

static const struct {
	const char *names; /* in 4.0 */
	void (*to_3)(struct vproperty *p, struct arena *a);
	void (*to_4)(struct vproperty *p, struct arena *a);
} vcard_differences[] = {
	{ "PHOTO LOGO SOUND KEY", media_to_3, media_to_4 },
	{ "BDAY ANNIVERSARY DEATHDATE REV", date_to_3, date_to_4 },
	{ "GEO", geo_to_3, geo_to_4 },
	{ "TZ", zone_to_3, zone_to_4 },
	{ "TEL", phone_to_3, NULL },
};

struct bytes vcard_name_in(enum vcard_version version, struct bytes name)
{
	for (size_t i = 0; i < sizeof(vcard_renamed) / sizeof(*vcard_renamed); i++) {
		if (bytes_equal_nocase_str(name, version == VCARD_4 ? vcard_renamed[i].in_3 : vcard_renamed[i].in_4))
			return bytes_of(version == VCARD_4 ? vcard_renamed[i].in_4 : vcard_renamed[i].in_3);
	}
	return name;
}

static void rename_card_line(struct vproperty *p, enum vcard_version to)
{
	const struct bytes name = vcard_name_in(to, p->name);

	if (name.p != p->name.p) {
		p->name = name;
		vproperty_set_value(p, p->value);
	}
}

void vcard_line_convert(struct vproperty *p, enum vcard_version to, struct arena *a)
{
	vcard_split_types(p, a);
	if (to == VCARD_4) {
		rename_card_line(p, to);
		if (vcard_take_parameter(p, "TYPE", "pref", a) && vproperty_parameter(p, "PREF").n == 0)
			vproperty_set_parameter(p, "PREF", BYTES_LIT("1"), a);
	}
	for (size_t i = 0; i < sizeof(vcard_differences) / sizeof(*vcard_differences); i++) {
		if (!vcard_line_is(p, vcard_differences[i].names))
			continue;
		if (to != VCARD_4)
			vcard_differences[i].to_3(p, a);
		else if (vcard_differences[i].to_4 != NULL)
			vcard_differences[i].to_4(p, a);
	}
	if (to != VCARD_4) {
		rename_card_line(p, to);
		if (vcard_take_parameter(p, "PREF", "1", a))
			vproperty_add_parameter(p, "TYPE", BYTES_LIT("pref"), a);
	}
}

/* ---- the further fields of N and ADR (RFC 9554), for which readers of 3.0 refuse a card ---- */

#define ADDRESS_FIELDS_IN_3 7
#define NAME_FIELDS_IN_3 5
#define FIELDS_IN_4 18

/* The field of 3.0 for the further field NUMBER: the surname, the suffix or the street. */
static size_t home_of_further_field(bool is_name, size_t number)
{
	if (!is_name)
		return 2;
	return number == NAME_FIELDS_IN_3 ? 0 : 4;
}

static bool fields_contain(const struct bytes *fields, size_t count, struct bytes value)
{
	for (size_t i = 0; i < count; i++) {
		if (bytes_search(fields[i], value) < fields[i].n)
			return true;
	}
	return false;
}

/* Writers should repeat each further value in one of the old fields. If they have not, it is added there. */
static void fold_further_fields(struct vproperty *p, struct arena *a)
{
	const bool is_name = vcard_line_is(p, "N");
	const size_t kept = is_name ? NAME_FIELDS_IN_3 : ADDRESS_FIELDS_IN_3;
	struct bytes rest = p->value, fields[FIELDS_IN_4];
	struct buffer value = { 0 };
	size_t count = 0;

	while (count < FIELDS_IN_4 && vobject_split(&rest, ';', &fields[count]))
		count++;
	if (count <= kept)
		return;
	for (size_t i = kept; i < count; i++) {
		struct bytes *home = &fields[home_of_further_field(is_name, i)];
		const char *separator = is_name ? "," : " ";

		if (fields[i].n == 0 || fields_contain(fields, kept, fields[i]))
			continue;
		*home = bytes_of(arena_printf(a, "%.*s%s%.*s", BYTES_FMT(*home), home->n > 0 ? separator : "",
		                              BYTES_FMT(fields[i])));
	}
	for (size_t i = 0; i < kept; i++)
		buffer_addf(&value, "%s%.*s", i > 0 ? ";" : "", BYTES_FMT(fields[i]));
	vproperty_set_parameter(p, "JSCOMPS", BYTES_NONE, a); /* it refers to the fields by their numbers */
	vproperty_set_value(p, vcard_keep(&value, a));
}

struct bytes vcard_derive_name(const struct vcomponent *card, struct arena *a)
{
	static const char *const others[] = { "ORG", "NICKNAME", "EMAIL", "TEL" };
	static const size_t spoken_order[] = { 3, 1, 2, 0, 4 };
	struct bytes rest = vobject_value(card, "N"), fields[5] = { 0 }, part;
	struct buffer name = { 0 };

	for (size_t i = 0; i < 5 && vobject_split(&rest, ';', &part); i++)
		fields[i] = part;
	for (size_t i = 0; i < 5; i++) {
		for (rest = fields[spoken_order[i]]; vobject_split(&rest, ',', &part);) {
			if (part.n > 0 && name.n > 0)
				buffer_add_u8(&name, ' ');
			buffer_add(&name, part);
		}
	}
	for (size_t i = 0; name.n == 0 && i < sizeof(others) / sizeof(*others); i++) {
		rest = vobject_value(card, others[i]);
		if (vobject_split(&rest, ';', &part))
			buffer_add(&name, part);
	}
	return vcard_keep(&name, a);
}

void vcard_convert(struct vcomponent *card, enum vcard_version to, struct arena *a)
{
	const enum vcard_version from = vcard_version_of(card);

	for (struct vproperty *p = card->properties; p != NULL; p = p->next) {
		vcard_line_decode(p, from, a);
		if (from != to)
			vcard_line_convert(p, to, a);
		if (from == VCARD_4 && to == VCARD_3 && vcard_line_is(p, "N ADR"))
			fold_further_fields(p, a);
	}
	if (from != to || vobject_property(card, "VERSION") == NULL)
		(void)vobject_set(card, "VERSION", bytes_of(to == VCARD_4 ? "4.0" : "3.0"), a);
	/* 4.0 requires VERSION to be the first line. */
	while (!vcard_line_is(card->properties, "VERSION")) {
		struct vproperty *p = card->properties;

		vobject_remove_property(card, p);
		vobject_add_property(card, p);
	}
	if (vobject_property(card, "FN") == NULL)
		(void)vobject_add(card, "FN", vcard_derive_name(card, a), a);
	if (from != to && to == VCARD_3 && vobject_property(card, "N") == NULL)
		(void)vobject_add(card, "N", BYTES_LIT(";;;;"), a);
}

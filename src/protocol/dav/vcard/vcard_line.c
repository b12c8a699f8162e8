/* vcard_line.c - small operations on properties, and the decoding of vCard 2.1. */
#include "vcard_line.h"

#include "mime.h"
#include "mime_syntax.h"
#include "words.h"

#define MAX_SPLIT_TYPES 16 /* of one line; further ones stay together */

enum vcard_version vcard_version_of(const struct vcomponent *card)
{
	const struct bytes version = bytes_trim(vobject_value(card, "VERSION"));

	return bytes_equal_str(version, "4.0") ? VCARD_4 : bytes_equal_str(version, "2.1") ? VCARD_2 : VCARD_3;
}

bool vcard_line_is(const struct vproperty *p, const char *names)
{
	return words_have(bytes_of(names), p->name);
}

static bool is_card_parameter(const struct vparameter *q, const char *name, const char *value)
{
	return bytes_equal_nocase_str(q->name, name) && bytes_equal_nocase_str(q->value, value);
}

static bool has_several_types(const struct vparameter *q)
{
	return bytes_equal_nocase_str(q->name, "TYPE") && bytes_find(q->value, ',') < q->value.n;
}

const struct vparameter *vcard_detach_parameters(struct vproperty *p)
{
	const struct vparameter *first = p->parameters;

	p->parameters = NULL;
	vproperty_set_value(p, p->value);
	return first;
}

void vcard_split_types(struct vproperty *p, struct arena *a)
{
	const struct vparameter *q = p->parameters;
	size_t count = 0;

	while (q != NULL && !has_several_types(q))
		q = q->next;
	for (q = q != NULL ? vcard_detach_parameters(p) : NULL; q != NULL; q = q->next) {
		struct bytes rest = q->value, type;

		for (; has_several_types(q) && count < MAX_SPLIT_TYPES && vobject_split(&rest, ',', &type); count++)
			vproperty_add_parameter(p, "TYPE", type, a);
		if (!has_several_types(q) || rest.n > 0)
			vproperty_add_parameter(p, arena_str(a, q->name), rest, a);
	}
}

bool vcard_take_parameter(struct vproperty *p, const char *name, const char *value, struct arena *a)
{
	const struct vparameter *q = p->parameters;

	while (q != NULL && !is_card_parameter(q, name, value))
		q = q->next;
	if (q == NULL)
		return false;
	for (q = vcard_detach_parameters(p); q != NULL; q = q->next) {
		if (!is_card_parameter(q, name, value))
			vproperty_add_parameter(p, arena_str(a, q->name), q->value, a);
	}
	return true;
}

struct bytes vcard_keep(struct buffer *b, struct arena *a)
{
	const struct bytes copy = arena_copy(a, buffer_bytes(b));

	buffer_fini(b);
	return copy.n > 0 ? copy : BYTES_LIT("");
}

struct bytes vcard_clean(struct bytes text, struct arena *a)
{
	struct buffer clean = { 0 };
	size_t n = 0;

	while (n < text.n && text.p[n] >= ' ' && text.p[n] < 0x7f)
		n++;
	if (n == text.n)
		return n > 0 ? text : BYTES_LIT("");
	(void)charset_to_utf8(BYTES_NONE, text, &clean);
	n = 0;
	for (size_t i = 0; i < clean.n; i++) {
		const uint8_t c = clean.p[i];

		if ((c >= ' ' && c != 0x7f) || c == '\t' || c == '\n')
			clean.p[n++] = c;
	}
	clean.n = n;
	return vcard_keep(&clean, a);
}

struct bytes vcard_text(struct bytes value, struct arena *a)
{
	return vcard_clean(vobject_unescape(value, a), a);
}

bool vcard_read_data_uri(struct bytes uri, struct bytes *type_r, struct bytes *base64_r)
{
	const size_t comma = bytes_find(uri, ',');
	const struct bytes head = bytes_from(bytes_sub(uri, 0, comma), sizeof("data:") - 1);

	if (!bytes_starts_nocase(uri, BYTES_LIT("data:")) || comma == uri.n ||
	    !bytes_starts_nocase(bytes_from(head, bytes_rfind(head, ';')), BYTES_LIT(";base64")))
		return false;
	*type_r = bytes_sub(head, 0, bytes_find(head, ';'));
	*base64_r = bytes_from(uri, comma + 1);
	/* Some writers escape the URI as if it were text. */
	if (bytes_ends(*type_r, BYTES_LIT("\\")))
		type_r->n--;
	return true;
}

/* ---- vCard 2.1 ---- */

/* In 2.1 a backslash escapes only a semicolon, and a comma separates nothing. */
static struct bytes escape_decoded_value(const struct vproperty *p, struct bytes text, bool is_old, struct arena *a)
{
	const bool is_text = is_old && vcard_line_is(p, "FN N ADR LABEL NOTE ORG TITLE ROLE");
	const bool has_fields = vcard_line_is(p, "N ADR ORG");
	struct buffer to = { 0 };

	for (size_t i = 0; i < text.n; i++) {
		const uint8_t c = text.p[i], next = i + 1 < text.n ? text.p[i + 1] : 0;

		if (c == '\r' || c == '\n') {
			buffer_add_str(&to, "\\n");
			i += c == '\r' && next == '\n';
		} else if (is_text && c == '\\' && next == ';') {
			buffer_add_str(&to, "\\;");
			i++;
		} else {
			if (is_text && (c == '\\' || c == ',' || (c == ';' && !has_fields)))
				buffer_add_u8(&to, '\\');
			buffer_add_u8(&to, c);
		}
	}
	return vcard_clean(vcard_keep(&to, a), a);
}

void vcard_line_decode(struct vproperty *p, enum vcard_version from, struct arena *a)
{
	struct mime_decoder decoder = { .encoding = MIME_QUOTED_PRINTABLE };
	const struct bytes charset = vproperty_parameter(p, "CHARSET");
	struct buffer raw = { 0 }, text = { 0 };
	struct bytes value = p->value;

	for (struct vparameter *at = p->parameters; at != NULL; at = at->next) {
		const struct bytes clean = vcard_clean(at->value, a);

		if (!bytes_equal(clean, at->value)) {
			at->value = clean;
			vproperty_set_value(p, value);
		}
	}
	if (vcard_take_parameter(p, "ENCODING", "BASE64", a))
		vproperty_set_parameter(p, "ENCODING", BYTES_LIT("b"), a);
	(void)vcard_take_parameter(p, "ENCODING", "8BIT", a);
	(void)vcard_take_parameter(p, "ENCODING", "7BIT", a);
	if (from == VCARD_2 && vcard_take_parameter(p, "VALUE", "URL", a))
		vproperty_set_parameter(p, "VALUE", BYTES_LIT("uri"), a);
	if (vcard_take_parameter(p, "ENCODING", "QUOTED-PRINTABLE", a)) {
		(void)mime_decode_piece(&decoder, value, true, &raw);
		value = vcard_keep(&raw, a);
	} else if (from != VCARD_2 && charset.n == 0 && bytes_equal(vcard_clean(value, a), value)) {
		return;
	}
	if (charset.n > 0)
		vproperty_set_parameter(p, "CHARSET", BYTES_NONE, a);
	(void)charset_to_utf8(bytes_starts_nocase(charset, BYTES_LIT("UTF-16")) ? BYTES_NONE : charset, value, &text);
	vproperty_set_value(p, escape_decoded_value(p, buffer_bytes(&text), from == VCARD_2, a));
	buffer_fini(&text);
}

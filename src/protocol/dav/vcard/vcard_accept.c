/* vcard_accept.c - gives cards the version that the Accept field of a GET prefers (RFC 6352 section 5.1.1). */
#include "vcard.h"
#include "vcard_line.h"

/* In thousandths. */
struct version_weights {
	unsigned of[VCARD_4 + 1];
	bool is_named[VCARD_4 + 1];
	unsigned of_any; /* of the ranges that name no version */
};

/* TEXT is a qvalue, such as "0.85". */
static unsigned read_accept_weight(struct bytes text)
{
	unsigned weight = 0;

	if (!bytes_starts(text, BYTES_LIT("0")))
		return 1000;
	for (size_t i = 2, unit = 100; i < text.n && ascii_is_digit(text.p[i]); i++, unit /= 10)
		weight += (unsigned)unit * (unsigned)(text.p[i] - '0');
	return weight;
}

static void read_accepted_range(struct bytes range, struct version_weights *w)
{
	const struct bytes type = bytes_trim(bytes_cut(&range, ';'));
	struct bytes version = BYTES_NONE;
	unsigned weight = 1000;

	if (!bytes_equal_nocase_str(type, "text/vcard") && !bytes_equal_nocase_str(type, "text/x-vcard"))
		return;
	while (range.n > 0) {
		struct bytes value = bytes_trim(bytes_cut(&range, ';'));
		const struct bytes name = bytes_cut(&value, '=');

		if (value.n >= 2 && value.p[0] == '"')
			value = bytes_sub(value, 1, value.n - 2);
		if (bytes_equal_nocase_str(name, "version"))
			version = value;
		else if (bytes_equal_nocase_str(name, "q"))
			weight = read_accept_weight(value);
	}
	if (bytes_has_word(BYTES_LIT("3.0 4.0"), version)) {
		const enum vcard_version named = version.p[0] == '4' ? VCARD_4 : VCARD_3;

		w->of[named] = weight;
		w->is_named[named] = true;
	} else if (version.n == 0 && weight > w->of_any) {
		w->of_any = weight;
	}
}

/* 0: the client prefers neither version. At equal weights, a version that it names wins. */
static enum vcard_version preferred_card_version(struct bytes accept)
{
	struct version_weights w = { 0 };
	unsigned rank[VCARD_4 + 1];

	while (accept.n > 0)
		read_accepted_range(bytes_cut(&accept, ','), &w);
	for (enum vcard_version v = VCARD_3; v <= VCARD_4; v++)
		rank[v] = w.is_named[v] ? 2 * w.of[v] + (w.of[v] > 0) : 2 * w.of_any;
	if (rank[VCARD_3] == rank[VCARD_4])
		return 0;
	return rank[VCARD_3] > rank[VCARD_4] ? VCARD_3 : VCARD_4;
}

void vcard_convert_for_accept(struct bytes accept, struct buffer *cards)
{
	const enum vcard_version version = preferred_card_version(accept);
	struct bytes rest = buffer_bytes(cards);
	struct buffer converted = { 0 };

	if (version == 0)
		return;
	while (rest.n > 0) {
		const struct bytes from = rest;
		struct arena a = { 0 };
		struct fault why;
		struct vcomponent *card = vobject_next(&rest, &a, &why);

		if (card == NULL)
			rest.n = 0;
		if (card == NULL || vcard_version_of(card) == version) {
			buffer_add(&converted, bytes_sub(from, 0, from.n - rest.n));
		} else {
			vcard_convert(card, version, &a);
			vobject_write(&converted, card);
		}
		arena_fini(&a);
	}
	buffer_fini(cards);
	*cards = converted;
}

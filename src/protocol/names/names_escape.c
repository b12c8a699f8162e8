/* names_escape.c - names are converted by way of UTF-8, so that they stay in their shortest form. */
#include "names_escape.h"

/* The substitute of character I is U+FDD0 + I. This order is part of the stored format. */
#define ESCAPED BYTES_LIT("%^\"\\/*")
#define SUBSTITUTE_PREFIX BYTES_LIT("\xef\xb7")
#define SUBSTITUTE_FIRST 0x90
#define SUBSTITUTE_SIZE 3

/* With '/' as the separator '^' stands for a dot; with the dot as the separator '/' is an ordinary character. */
static bool is_escaped(const struct names *n, uint8_t c)
{
	return c == '%' || c == '"' || c == '\\' || c == (n->unix_sep ? '^' : '/');
}

/* The character whose substitute UTF8 begins with; 0: none. */
static uint8_t substituted(struct bytes utf8)
{
	if (utf8.n < SUBSTITUTE_SIZE || !bytes_starts(utf8, SUBSTITUTE_PREFIX) || utf8.p[2] < SUBSTITUTE_FIRST ||
	    utf8.p[2] >= SUBSTITUTE_FIRST + ESCAPED.n)
		return 0;
	return ESCAPED.p[utf8.p[2] - SUBSTITUTE_FIRST];
}

struct bytes names_escape(const struct names *n, struct bytes external, bool with_star, struct buffer *scratch)
{
	struct buffer plain = { 0 }, escaped = { 0 };
	bool is_needed = with_star;

	for (size_t i = 0; !is_needed && i < external.n; i++)
		is_needed = is_escaped(n, external.p[i]);
	if (!is_needed || external.n > 2 * NAMES_MAX || !names_is_canonical(external))
		return external;
	names_mutf7_to_utf8(external, &plain);
	for (size_t i = 0; i < plain.n; i++) {
		const uint8_t c = plain.p[i];

		if (is_escaped(n, c) || (c == '*' && with_star)) {
			buffer_add(&escaped, SUBSTITUTE_PREFIX);
			buffer_add_u8(&escaped, (uint8_t)(SUBSTITUTE_FIRST + bytes_find(ESCAPED, c)));
		} else {
			buffer_add_u8(&escaped, c);
		}
		with_star = with_star && c != '*';
	}
	buffer_clear(scratch);
	(void)names_utf8_to_mutf7(buffer_bytes(&escaped), scratch); /* it was canonical */
	buffer_fini(&plain);
	buffer_fini(&escaped);
	return buffer_bytes(scratch);
}

bool names_has_substitute(struct bytes text)
{
	struct buffer utf8 = { 0 };
	bool has = false;

	if (bytes_find(text, '&') < text.n) {
		names_mutf7_to_utf8(text, &utf8);
		text = buffer_bytes(&utf8);
	}
	for (size_t i = 0; !has && i < text.n; i++)
		has = text.p[i] >= 0x80 && substituted(bytes_from(text, i)) != 0;
	buffer_fini(&utf8);
	return has;
}

void names_unescape(const struct names *n, struct bytes internal, struct buffer *name, size_t start)
{
	const struct bytes external = bytes_from(buffer_bytes(name), start);
	struct buffer escaped = { 0 }, plain = { 0 };
	bool with_star;

	if (bytes_find(external, '&') == external.n || !names_has_substitute(external) || !names_is_canonical(external))
		return;
	names_mutf7_to_utf8(internal, &escaped);
	with_star = substituted(buffer_bytes(&escaped)) == '*';
	buffer_clear(&escaped);
	names_mutf7_to_utf8(external, &escaped);
	for (size_t i = 0; i < escaped.n;) {
		const uint8_t c = substituted(bytes_from(buffer_bytes(&escaped), i));
		const bool is_replaced = is_escaped(n, c) || (c == '*' && with_star);

		buffer_add_u8(&plain, is_replaced ? c : escaped.p[i]);
		i += is_replaced ? SUBSTITUTE_SIZE : 1;
		with_star = with_star && c != '*';
	}
	name->n = start;
	(void)names_utf8_to_mutf7(buffer_bytes(&plain), name); /* it was canonical */
	buffer_fini(&escaped);
	buffer_fini(&plain);
}

/* sieve_values.c - the syntax of what stands within strings. A constant is checked when the script is compiled, a
 * string with variables when it is used. */
#include <string.h>

#include "chars.h"
#include "sieve_script_private.h"
#include "utf8.h"
#include "words.h"

#define ADDRESS_MAX 254 /* RFC 5321 section 4.5.3.1.3, without the brackets */
#define FIELD_NAME_MAX 200

/* How many bytes at the start of TEXT are letters, digits or among OTHERS. */
static size_t span_of(struct bytes text, const char *others, bool with_utf8)
{
	size_t n = 0;

	while (n < text.n && (ascii_is_alnum(text.p[n]) || (with_utf8 && text.p[n] > 127) ||
	                      (text.p[n] != 0 && strchr(others, text.p[n]) != NULL)))
		n++;
	return n;
}

static bool consists_of(struct bytes text, const char *others, bool with_utf8)
{
	return text.n > 0 && span_of(text, others, with_utf8) == text.n;
}

bool sieve_is_identifier(struct bytes text)
{
	return consists_of(text, "_", false) && !ascii_is_digit(text.p[0]);
}

bool sieve_is_field_name(struct bytes text)
{
	return chars_are_visible_except(text, ":") && text.n > 0 && text.n <= FIELD_NAME_MAX;
}

static bool is_local_part(struct bytes text)
{
	size_t i = 1;

	if (text.n == 0 || text.p[0] != '"')
		return consists_of(text, ".!#$%&'*+-/=?^_`{|}~", true);
	while (i < text.n && text.p[i] != '"')
		i += text.p[i] == '\\' ? 2 : 1;
	return i == text.n - 1 && bytes_find(text, '<') == text.n && bytes_find(text, '>') == text.n;
}

static bool is_domain(struct bytes text)
{
	if (text.n > 2 && text.p[0] == '[' && text.p[text.n - 1] == ']')
		return consists_of(bytes_sub(text, 1, text.n - 2), ".:", false);
	return consists_of(text, ".-_", true) && text.p[0] != '.' && text.p[text.n - 1] != '.' &&
	       bytes_search(text, BYTES_LIT("..")) == text.n;
}

bool sieve_is_address(struct bytes text)
{
	size_t at = bytes_rfind(text, '@');

	return text.n <= ADDRESS_MAX && utf8_is_printable(text) && is_local_part(bytes_sub(text, 0, at)) &&
	       is_domain(bytes_from(text, at + 1));
}

/* Move past a quoted string, a comment or one byte, and return it. */
static struct bytes take_piece(struct cursor *c)
{
	const uint8_t *start = c->p;

	if (*c->p == '(') {
		(void)mime_take_comment(c);
	} else if (*c->p++ == '"') {
		while (!cursor_at_end(c) && *c->p != '"')
			c->p += *c->p == '\\' && c->p + 1 < c->end ? 2 : 1;
		(void)cursor_take(c, '"');
	}
	return bytes_make(start, (size_t)(c->p - start));
}

/* Spaces and comments may stand around dots and the at sign. Elsewhere a space remains, which no address has. */
static struct bytes without_comments(struct bytes text, struct arena *a)
{
	struct cursor c = cursor_of(text);
	uint8_t *to = arena_alloc(a, text.n + 1);
	size_t n = 0;

	for (;;) {
		const uint8_t *start = c.p;
		struct bytes piece;

		mime_skip_cfws(&c);
		if (cursor_at_end(&c))
			return bytes_make(to, n);
		if (c.p > start && n > 0 && *c.p != '.' && *c.p != '@' && to[n - 1] != '.' && to[n - 1] != '@')
			to[n++] = ' ';
		piece = take_piece(&c);
		memcpy(to + n, piece.p, piece.n);
		n += piece.n;
	}
}

struct sieve_named_address sieve_address_read(struct bytes text, struct arena *a)
{
	struct bytes all = bytes_trim(text), comment = BYTES_NONE;
	size_t end = 0, open;

	for (struct cursor c = cursor_of(all); !cursor_at_end(&c);) {
		struct bytes piece = take_piece(&c);

		if (piece.p[0] != '(' || !bytes_ends(piece, BYTES_LIT(")")))
			end = bytes_trim(piece).n > 0 ? (size_t)(c.p - all.p) : end;
		else if (comment.n == 0)
			comment = bytes_sub(piece, 1, piece.n - 2);
	}
	all.n = end;
	open = bytes_rfind(all, '<');
	if (open == all.n || all.p[all.n - 1] != '>')
		return (struct sieve_named_address){ comment, without_comments(all, a) };
	return (struct sieve_named_address){ open > 0 ? bytes_trim(bytes_sub(all, 0, open)) : comment,
		                             without_comments(bytes_sub(all, open + 1, all.n - open - 2), a) };
}

static bool has_valid_address(struct bytes text)
{
	struct arena scratch = { 0 };
	bool is_valid = sieve_is_address(sieve_address_read(text, &scratch).address);

	arena_fini(&scratch);
	return is_valid;
}

/* RFC 5229 section 3: a number, or an identifier that further names may follow behind dots. */
static bool is_reference(struct bytes name)
{
	size_t digits = 0;

	while (digits < name.n && ascii_is_digit(name.p[digits]))
		digits++;
	return digits > 0 ? digits == name.n : is_domain(name);
}

bool sieve_next_reference(struct bytes *text, struct bytes *before_r, struct bytes *name_r)
{
	for (size_t i = 0; i + 3 < text->n; i++) {
		size_t end;

		if (text->p[i] != '$' || text->p[i + 1] != '{')
			continue;
		*name_r = bytes_sub(*text, i + 2, span_of(bytes_from(*text, i + 2), "_.", false));
		end = i + 2 + name_r->n;
		if (end < text->n && text->p[end] == '}' && is_reference(*name_r)) {
			*before_r = bytes_sub(*text, 0, i);
			*text = bytes_from(*text, end + 1);
			return true;
		}
	}
	return false;
}

/* What V should be; NULL: it is. */
static const char *lacking_type(char type, struct bytes v)
{
	int zone;

	switch (type) {
	case 'v':
		return sieve_is_identifier(v) || bytes_starts_nocase(v, BYTES_LIT("global.")) ? NULL : "variable name";
	case 'a':
	case 'f':
		return (type == 'f' && v.n == 0) || has_valid_address(v) ? NULL : "address";
	case 'h':
		return sieve_is_field_name(v) ? NULL : "field name";
	case 'e':
		return words_have(BYTES_LIT("from to auth"), v) ? NULL : "envelope part";
	case 'd':
		return sieve_is_date_part(v) ? NULL : "date part";
	case 'z':
		return sieve_zone_read(v, &zone) ? NULL : "time zone";
	case 'm':
		/* Another scheme is an error only when it is used (RFC 5435 section 3.2). */
		return sieve_is_method(v) || (bytes_find(v, ':') < v.n && !bytes_starts_nocase(v, BYTES_LIT("mailto:")))
		               ? NULL
		               : "mailto URI";
	case 'i':
		return words_have(BYTES_LIT("1 2 3"), v) ? NULL : "importance";
	case 'u':
		return consists_of(bytes_from(v, 1), "-_.", false) && v.p[0] == '\\' ? NULL : "special use";
	case 'p':
		return v.n > 0 && utf8_is_printable(v) ? NULL : "script name";
	default:
		return NULL;
	}
}

bool sieve_value_check(char type, struct bytes value, struct fault *why)
{
	const char *what = lacking_type(type, value);

	return what == NULL || fault_set(why, FAULT_CLIENT, "\"%.*s\" is not a valid %s", SIEVE_SHOWN(value), what);
}

/* sieve_lex.c - the tokens of a script (RFC 5228 section 8.1). Lines may end with LF; in strings they get CRLF. */
#include <string.h>

#include "sieve_script_private.h"
#include "utf8.h"

static bool is_white(int c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void advance(struct sieve_parser *p, size_t n)
{
	while (n-- > 0)
		p->line += *p->in.p++ == '\n';
}

int sieve_lex_peek(struct sieve_parser *p)
{
	for (;;) {
		struct bytes rest = cursor_rest(&p->in);
		int c = cursor_peek(&p->in);

		if (is_white(c)) {
			advance(p, 1);
		} else if (c == '#') {
			advance(p, bytes_find(rest, '\n'));
		} else if (bytes_starts(rest, BYTES_LIT("/*"))) {
			size_t size = bytes_search(bytes_from(rest, 2), BYTES_LIT("*/")) + 4;

			if (size > rest.n)
				return c;
			advance(p, size);
		} else {
			return c;
		}
	}
}

bool sieve_lex_take(struct sieve_parser *p, uint8_t c)
{
	return sieve_lex_peek(p) == c && cursor_take(&p->in, c);
}

struct bytes sieve_lex_identifier(struct sieve_parser *p)
{
	const uint8_t *start = p->in.p;

	while (!cursor_at_end(&p->in) &&
	       (ascii_is_alpha(*p->in.p) || *p->in.p == '_' || (p->in.p > start && ascii_is_digit(*p->in.p))))
		p->in.p++;
	return bytes_make(start, (size_t)(p->in.p - start));
}

bool sieve_lex_number(struct sieve_parser *p, uint64_t *number_r)
{
	struct bytes digits = { p->in.p, 0 };
	unsigned shift = 0;

	for (; !cursor_at_end(&p->in) && ascii_is_digit(*p->in.p); p->in.p++)
		digits.n++;
	if (cursor_take_nocase(&p->in, BYTES_LIT("k")))
		shift = 10;
	else if (cursor_take_nocase(&p->in, BYTES_LIT("m")))
		shift = 20;
	else if (cursor_take_nocase(&p->in, BYTES_LIT("g")))
		shift = 30;
	if (!bytes_to_u64(digits, (uint64_t)INT64_MAX >> shift, number_r))
		return SIEVE_REFUSE(p, "the number is too large");
	*number_r <<= shift;
	return true;
}

static bool lex_quoted(struct sieve_parser *p)
{
	struct bytes rest = cursor_rest(&p->in);

	for (size_t i = 1; i < rest.n; i++) {
		if (rest.p[i] == '"') {
			advance(p, i + 1);
			return true;
		}
		i += rest.p[i] == '\\' && i + 1 < rest.n;
		if (rest.p[i] == '\n' && rest.p[i - 1] != '\r')
			buffer_add_u8(&p->text, '\r');
		buffer_add_u8(&p->text, rest.p[i]);
	}
	return SIEVE_REFUSE(p, "the string lacks its closing quote");
}

static bool lex_lines(struct sieve_parser *p)
{
	struct bytes rest = bytes_from(cursor_rest(&p->in), strlen("text:"));
	struct bytes line = bytes_trim(mime_take_line(&rest, NULL));

	if (line.n > 0 && line.p[0] != '#')
		return SIEVE_REFUSE(p, "the line has to end after \"text:\"");
	while (rest.n > 0) {
		line = mime_take_line(&rest, NULL);
		if (bytes_equal_str(line, ".")) {
			advance(p, (size_t)(rest.p - p->in.p));
			return true;
		}
		buffer_add(&p->text, bytes_from(line, bytes_starts(line, BYTES_LIT(".."))));
		buffer_add_str(&p->text, "\r\n");
	}
	return SIEVE_REFUSE(p, "the text lacks its closing line with a dot");
}

/* The numbers of "${hex:" or "${unicode:", and the brace. False: it is ordinary text. */
static bool lex_codes(struct cursor *c, bool is_unicode, struct buffer *to, bool *is_valid_r)
{
	*is_valid_r = true;
	for (size_t count = 0;; count++) {
		uint32_t code = 0;
		size_t digits = 0;

		while (is_white(cursor_peek(c)))
			c->p++;
		for (; !cursor_at_end(c) && ascii_hex_value(*c->p) >= 0; c->p++, digits++)
			code = code > 0x10ffff ? code : code * 16 + (uint32_t)ascii_hex_value(*c->p);
		if (digits == 0)
			return count > 0 && cursor_take(c, '}');
		if (!is_unicode && digits > 2)
			return false;
		if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff))
			*is_valid_r = false;
		else if (!is_unicode || code < 0x80)
			buffer_add_u8(to, (uint8_t)code);
		else if (code < 0x100)
			utf8_add_latin1(to, (uint8_t)code);
		else
			charset_add_character(to, code);
	}
}

/* RFC 5228 section 2.4.2.4. */
static bool decode_characters(struct sieve_parser *p)
{
	struct buffer encoded = p->text;
	struct cursor c = cursor_of(buffer_bytes(&encoded));
	bool is_valid = true;

	p->text = (struct buffer){ 0 };
	while (is_valid && !cursor_at_end(&c)) {
		struct cursor ahead = c;
		size_t before = p->text.n;
		bool is_unicode = cursor_take_nocase(&ahead, BYTES_LIT("${unicode:"));

		if ((is_unicode || cursor_take_nocase(&ahead, BYTES_LIT("${hex:"))) &&
		    lex_codes(&ahead, is_unicode, &p->text, &is_valid)) {
			c = ahead;
			continue;
		}
		is_valid = true;
		p->text.n = before;
		buffer_add_u8(&p->text, *c.p++);
	}
	buffer_fini(&encoded);
	return is_valid || SIEVE_REFUSE(p, "an encoded character is outside Unicode");
}

bool sieve_lex_is_at_string(struct sieve_parser *p)
{
	return sieve_lex_peek(p) == '"' || bytes_starts_nocase(cursor_rest(&p->in), BYTES_LIT("text:"));
}

bool sieve_lex_string(struct sieve_parser *p, struct bytes *string_r)
{
	buffer_clear(&p->text);
	if (!sieve_lex_is_at_string(p))
		return SIEVE_REFUSE(p, "expected a string");
	if (!(*p->in.p == '"' ? lex_quoted(p) : lex_lines(p)))
		return false;
	if ((p->script->required & EXT(ENCODED)) != 0 && p->text.n > 0 && !decode_characters(p))
		return false;
	*string_r = p->text.n > 0 ? arena_copy(&p->script->arena, buffer_bytes(&p->text)) : BYTES_LIT("");
	return true;
}

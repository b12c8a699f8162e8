/* mime_html.c - the text that a reader of HTML sees, in one pass and without a tree. Styles are not looked at. */
#include <stdlib.h>
#include <utf8proc.h>

#include "mime_html_names.h"
#include "mime_private.h"

#define HTML_NAME_MAX 11 /* of an element or a character */

static bool is_one_of(struct bytes name, const char *const *list)
{
	uint8_t first = name.n > 0 ? ascii_lower(name.p[0]) : 0;

	for (; *list != NULL; list++) {
		if ((uint8_t) * *list == first && bytes_equal_nocase_str(name, *list))
			return true;
	}
	return false;
}

static struct bytes take_name(struct bytes in)
{
	size_t n = 0;

	while (n < in.n && n < HTML_NAME_MAX && ascii_is_alnum(in.p[n]))
		n++;
	return bytes_sub(in, 0, n);
}

/* The bytes of the tag that IN begins with, quoted ">" included. */
static size_t tag_size(struct bytes in)
{
	for (size_t i = 1; i < in.n; i++) {
		if (in.p[i] == '>')
			return i + 1;
		if (in.p[i] != '=')
			continue;
		while (i + 1 < in.n && mime_is_space(in.p[i + 1]))
			i++;
		/* Only a quote at the start of a value counts. */
		if (i + 1 < in.n && (in.p[i + 1] == '"' || in.p[i + 1] == '\'')) {
			i += 2 + bytes_find(bytes_from(in, i + 2), in.p[i + 1]);
			continue;
		}
		while (i + 1 < in.n && in.p[i + 1] != '>' && !mime_is_space(in.p[i + 1]))
			i++;
	}
	return in.n;
}

/* Behind the end tag of NAME, or all of IN. */
static size_t element_size(struct bytes in, struct bytes name)
{
	for (size_t i = 0; i + 2 + name.n <= in.n; i++) {
		if (in.p[i] == '<' && in.p[i + 1] == '/' && bytes_equal_nocase(bytes_sub(in, i + 2, name.n), name))
			return i + tag_size(bytes_from(in, i));
	}
	return in.n;
}

/* What begins with "<": how many bytes are no text. 0: it is text. */
static size_t take_markup(struct html_reader *r, struct buffer *to)
{
	static const char *const hidden[] = { "script", "style", "title", "template", NULL };
	static const char *const within_words[] = { "a",   "abbr", "b",    "big", "code",  "em",   "font",
		                                    "i",   "ins",  "mark", "s",   "small", "span", "strong",
		                                    "sub", "sup",  "tt",   "u",   "wbr",   NULL };
	static const struct bytes comment = BYTES_LIT("<!--");
	struct bytes in = r->rest, rest = bytes_from(in, 1), name;
	bool is_end = rest.n > 0 && rest.p[0] == '/';
	size_t n;

	if (bytes_starts(in, comment)) {
		n = bytes_search(in, BYTES_LIT("-->")); /* "<!-->" is a complete one */
		return n == in.n ? n : n + 3;
	}
	if (rest.n == 0 || !(is_end || rest.p[0] == '!' || rest.p[0] == '?' || ascii_is_alpha(rest.p[0])))
		return 0;
	name = take_name(bytes_from(rest, is_end));
	if (is_end + name.n < rest.n && (rest.p[is_end + name.n] == ':' || rest.p[is_end + name.n] == '-'))
		name.n = 0; /* "title-bar" is no title */
	n = tag_size(in);
	if (!is_one_of(name, within_words))
		buffer_add_u8(to, ' ');
	if (bytes_equal_nocase_str(name, "blockquote"))
		r->quotes = is_end ? r->quotes - (r->quotes > 0) : r->quotes + 1;
	if (!is_end && in.p[n - 2] != '/' && is_one_of(name, hidden))
		n += element_size(bytes_from(in, n), name);
	return n;
}

static int by_html_name(const void *name, const void *row)
{
	return bytes_compare(*(const struct bytes *)name, bytes_of(((const struct html_name *)row)->name));
}

/* "&#n" or "&#xn" at the start of IN: how many bytes; 0: it is none. */
static size_t numbered_character(struct bytes in, uint32_t *c_r)
{
	int base = in.n > 2 && ascii_lower(in.p[2]) == 'x' ? 16 : 10, digit;
	size_t start = base == 16 ? 3 : 2, n = start;
	utf8proc_int32_t value = 0;

	for (; n < in.n && (digit = ascii_hex_value(in.p[n])) >= 0 && digit < base; n++)
		value = value > 0x110000 ? value : value * base + digit;
	*c_r = value > 0 && utf8proc_codepoint_valid(value) ? (uint32_t)value : 0xfffd;
	return n > start ? n : 0;
}

/* The same for "&name". Only the names of Latin-1 may lack their semicolon: "?a=1&lang=en" stays as it is. */
static size_t named_character(struct bytes in, uint32_t *c_r)
{
	struct bytes name = take_name(bytes_from(in, 1));
	const struct html_name *row = bsearch(&name, html_names, sizeof(html_names) / sizeof(*row), sizeof(*row),
	                                      by_html_name);

	if (row == NULL || (row->character > 0xff && !bytes_starts(bytes_from(in, 1 + name.n), BYTES_LIT(";"))))
		return 0;
	*c_r = row->character;
	return 1 + name.n;
}

static size_t take_reference(struct bytes in, struct buffer *to)
{
	uint32_t c = 0;
	size_t n = in.n > 1 && in.p[1] == '#' ? numbered_character(in, &c) : named_character(in, &c);

	if (n == 0)
		return 0;
	charset_add_character(to, c);
	return n + (n < in.n && in.p[n] == ';');
}

bool mime_html_read(struct html_reader *r, struct buffer *to)
{
	struct bytes in = r->rest;
	size_t n;

	if (in.n == 0)
		return false;
	n = in.p[0] == '<' ? take_markup(r, to) : in.p[0] == '&' ? take_reference(in, to) : 0;
	if (n == 0) {
		for (n = 1; n < in.n && in.p[n] != '<' && in.p[n] != '&'; n++)
			continue;
		buffer_add(to, bytes_sub(in, 0, n));
	}
	r->rest = bytes_from(in, n);
	return true;
}

/* charset_fold.c - the forms in which texts are compared, by utf8proc: one for SEARCH, one for SORT and THREAD. */
#include <string.h>

#include <utf8proc.h>

#include "mime_private.h"

#define DOTLESS_I 0x131
#define DECOMPOSED_MAX 32

bool charset_is_invisible(int32_t c)
{
	return c == 0xad || c == 0x34f || c == 0x200b || c == 0x2060 || c == 0xfeff;
}

/* Take the ASCII off the start of TEXT. */
static struct bytes take_ascii(struct bytes *text)
{
	struct bytes run = { text->p, 0 };

	while (run.n < text->n && text->p[run.n] < 0x80)
		run.n++;
	*text = bytes_from(*text, run.n);
	return run;
}

/* Take a character off, or a byte that is none: false then. */
static bool take_code_point(struct bytes *text, utf8proc_int32_t *c_r)
{
	utf8proc_ssize_t n = text->n == 0 ? 0 : utf8proc_iterate(text->p, (utf8proc_ssize_t)text->n, c_r);

	*text = bytes_from(*text, n > 0 ? (size_t)n : 1);
	return n > 0;
}

/* Japanese charsets have a wave dash, a minus and a double bar for which Windows has other characters than all others.
 */
static utf8proc_int32_t as_on_windows(utf8proc_int32_t c)
{
	return c == 0x301c ? 0xff5e : c == 0x2212 ? 0xff0d : c == 0x2016 ? 0x2225 : c;
}

static void add_decomposed(struct buffer *to, utf8proc_int32_t c, utf8proc_option_t more)
{
	utf8proc_int32_t parts[DECOMPOSED_MAX];
	int last = 0;
	utf8proc_ssize_t count = utf8proc_decompose_char(c, parts, DECOMPOSED_MAX,
	                                                 more | UTF8PROC_COMPAT | UTF8PROC_DECOMPOSE, &last);

	for (utf8proc_ssize_t k = 0; k < count && count <= DECOMPOSED_MAX; k++)
		to->n += (size_t)utf8proc_encode_char(parts[k], buffer_reserve(to, 4));
}

void charset_fold(struct bytes utf8, struct buffer *to)
{
	while (utf8.n > 0) {
		struct bytes run = take_ascii(&utf8);
		utf8proc_int32_t c;

		bytes_lower(buffer_reserve(to, run.n), run);
		to->n += run.n;
		/* RFC 5051 takes the dotless i for an I, and case folding does not. */
		if (take_code_point(&utf8, &c) && !charset_is_invisible(c))
			add_decomposed(to, c == DOTLESS_I ? 'i' : as_on_windows(c), UTF8PROC_CASEFOLD);
	}
}

void mime_casemap(struct bytes utf8, struct buffer *to)
{
	while (utf8.n > 0) {
		struct bytes run = take_ascii(&utf8);
		uint8_t *out = buffer_reserve(to, run.n);
		utf8proc_int32_t c;

		for (size_t i = 0; i < run.n; i++)
			out[i] = run.p[i] >= 'a' && run.p[i] <= 'z' ? (uint8_t)(run.p[i] - 'a' + 'A') : run.p[i];
		to->n += run.n;
		/* utf8proc gives the sharp s a capital, which the Unicode tables do not. */
		if (take_code_point(&utf8, &c))
			add_decomposed(to, c == 0xdf ? c : utf8proc_totitle(c), 0);
	}
}

bool mime_casemap_contains(struct bytes text, struct bytes part)
{
	struct buffer mapped = { 0 }, mapped_part = { 0 };
	bool contains;

	if (part.n == 0)
		return true;
	mime_casemap(text, &mapped);
	mime_casemap(part, &mapped_part);
	contains = bytes_search(buffer_bytes(&mapped), buffer_bytes(&mapped_part)) < mapped.n;
	buffer_fini(&mapped);
	buffer_fini(&mapped_part);
	return contains;
}

/* Whether the eight bytes at P stay as they are: no control character, and no blank behind another. Sums set the high
 * bit of each byte that reaches a bound. */
static bool is_squeezed(const uint8_t *p, bool was_space)
{
	const uint64_t ones = UINT64_C(0x0101010101010101), high = ones * 0x80;
	uint64_t word, printable, blanks;

	memcpy(&word, p, sizeof(word));
	printable = ((word & ~high) + ones * (0x80 - ' ')) | word;
	blanks = ~(((word & ~high) + ones * (0x7f - ' ')) | word) & high;
	return (printable & high) == high && (blanks & blanks >> 8) == 0 && !(was_space && p[0] == ' ');
}

void mime_squeeze(struct buffer *text, size_t from)
{
	/* A table, not mime_is_space(): a branch would be mispredicted at the end of each word. */
	static const uint8_t to_blank[256] = { ['\t'] = '\t' ^ ' ', ['\r'] = '\r' ^ ' ', ['\n'] = '\n' ^ ' ' };
	uint8_t *p = text->p;
	size_t n = from, end = text->n;
	bool was_space = false;

	for (size_t i = from; i < end;) {
		const size_t stop = end - i < 8 ? end : i + 8;

		if (stop - i == 8 && is_squeezed(p + i, was_space)) {
			was_space = p[i + 7] == ' ';
			memmove(p + n, p + i, 8);
			n += 8;
			i = stop;
		}
		for (; i < stop; i++) {
			const uint8_t c = p[i] ^ to_blank[p[i]];
			const bool is_space = c == ' ';

			p[n] = c;
			n += !(is_space & was_space);
			was_space = is_space;
		}
	}
	text->n = n;
}

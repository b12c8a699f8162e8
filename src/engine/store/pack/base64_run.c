/* base64_run.c - finds runs of base64, and maps their text to their content. */
#include "base64_run.h"

#include <string.h>

#include <openssl/evp.h>

#include "store_types.h"

#define CRLF_SIZE 2
#define LINE_MIN 16 /* digits; shorter lines are more likely words */

static const bool is_base64_digit[256] = {
	['A' ... 'Z'] = true, ['a' ... 'z'] = true, ['0' ... '9'] = true, ['+'] = true, ['/'] = true
};

static size_t count_digits(struct bytes message, size_t at)
{
	size_t end = at;

	while (end < message.n && is_base64_digit[message.p[end]])
		end++;
	return end - at;
}

static bool has_crlf_at(struct bytes message, size_t at)
{
	return at + 1 < message.n && message.p[at] == '\r' && message.p[at + 1] == '\n';
}

/* How many digits lie before byte OFFSET of a run. */
static size_t digits_before(size_t line, size_t offset)
{
	const size_t column = offset % (line + CRLF_SIZE);

	return offset / (line + CRLF_SIZE) * line + (column < line ? column : line);
}

/* The size of the run that begins at AT with a line of LINE digits. */
static size_t measure_run(struct bytes message, size_t at, size_t line)
{
	size_t digits = line;

	for (size_t last = line; last == line && has_crlf_at(message, at + line); digits += last) {
		at += line + CRLF_SIZE;
		last = count_digits(message, at);
		if (last > line)
			break;
	}
	digits -= digits % 4;
	return digits + (digits - 1) / line * CRLF_SIZE;
}

bool base64_run_find(struct bytes message, size_t from, size_t min_size, struct base64_run *run_r)
{
	while (from < message.n && message.n - from >= min_size) {
		const size_t line = from == 0 || message.p[from - 1] == '\n' ? count_digits(message, from) : 0;
		const size_t size = line >= LINE_MIN ? measure_run(message, from, line) : 0;
		const uint8_t *end;

		if (size >= min_size && size > 0) {
			*run_r = (struct base64_run){ (uint32_t)from, (uint32_t)size, (uint32_t)line };
			return true;
		}
		end = memchr(message.p + from + size, '\n', message.n - from - size);
		from = end != NULL ? (size_t)(end - message.p) + 1 : message.n;
	}
	return false;
}

bool base64_run_is_valid(const struct base64_run *run)
{
	return run->line >= LINE_MIN && run->line <= ENTRY_BODY_MAX && run->size > 0 && run->size <= ENTRY_BODY_MAX &&
	       (run->size - 1) % (run->line + CRLF_SIZE) < run->line && digits_before(run->line, run->size) % 4 == 0;
}

void base64_run_decode(struct bytes message, const struct base64_run *run, struct buffer *to)
{
	struct buffer digits = { 0 };

	(void)buffer_reserve(&digits, run->size);
	for (struct bytes rest = bytes_sub(message, run->start, run->size); rest.n > 0;
	     rest = bytes_from(rest, run->line + CRLF_SIZE))
		buffer_add(&digits, bytes_sub(rest, 0, run->line));
	(void)EVP_DecodeBlock(buffer_reserve(to, digits.n / 4 * 3), digits.p, (int)digits.n);
	to->n += digits.n / 4 * 3;
	buffer_fini(&digits);
}

void base64_run_content(const struct base64_run *run, size_t offset, size_t size, size_t *offset_r, size_t *size_r)
{
	*offset_r = digits_before(run->line, offset) / 4 * 3;
	*size_r = (digits_before(run->line, offset + size) + 3) / 4 * 3 - *offset_r;
}

void base64_run_encode(const struct base64_run *run, size_t offset, size_t size, struct bytes content,
                       struct buffer *to)
{
	struct buffer digits = { 0 };
	size_t column = offset % (run->line + CRLF_SIZE);
	struct bytes rest;

	digits.n = (size_t)EVP_EncodeBlock(buffer_reserve(&digits, content.n / 3 * 4 + 1), content.p, (int)content.n);
	rest = bytes_from(buffer_bytes(&digits), digits_before(run->line, offset) % 4);
	(void)buffer_reserve(to, size);
	while (size > 0) {
		const bool is_text = column < run->line;
		const struct bytes piece = bytes_sub(is_text ? bytes_sub(rest, 0, run->line - column)
		                                             : bytes_from(BYTES_LIT("\r\n"), column - run->line),
		                                     0, size);

		if (piece.n == 0)
			break;
		buffer_add(to, piece);
		size -= piece.n;
		rest = bytes_from(rest, is_text ? piece.n : 0);
		column = is_text ? column + piece.n : 0;
	}
	buffer_fini(&digits);
}

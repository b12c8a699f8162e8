/* base64_run.c - finds runs of base64, and maps their text to their content. */
#include "base64_run.h"

#include <endian.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>

#include "store_types.h"
#include "text_scan.h"

#define CRLF_SIZE 2
#define LINE_MIN 16       /* digits; shorter lines are more likely words */
#define CHUNK_DIGITS 4096 /* that are converted at a time, without their line ends */

static uint8_t digit_pairs[1 << 12][2]; /* of 12 bits */
static uint32_t digit_bits[4][256];     /* of a digit at each place in a group, in the order of the content's bytes */
static pthread_once_t digit_tables_once = PTHREAD_ONCE_INIT;

static void fill_digit_tables(void)
{
	static const uint8_t digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

	for (size_t bits = 0; bits < 1 << 12; bits++) {
		digit_pairs[bits][0] = digits[bits >> 6];
		digit_pairs[bits][1] = digits[bits & 63];
	}
	for (uint32_t value = 0; value < 64; value++) {
		for (int place = 0; place < 4; place++)
			digit_bits[place][digits[value]] = htobe32(value << (26 - 6 * place));
	}
}

/* TO has room for one byte more than the content. */
static void decode_digit_groups(const uint8_t *digits, size_t groups, uint8_t *to)
{
	for (; groups > 0; groups--, digits += 4, to += 3) {
		const uint32_t bits = digit_bits[0][digits[0]] | digit_bits[1][digits[1]] | digit_bits[2][digits[2]] |
		                      digit_bits[3][digits[3]];

		memcpy(to, &bits, sizeof(bits));
	}
}

static void encode_digit_groups(const uint8_t *content, size_t groups, uint8_t *to)
{
	for (; groups > 0; groups--, content += 3, to += 4) {
		const size_t bits = (size_t)content[0] << 16 | (size_t)content[1] << 8 | content[2];

		memcpy(to, digit_pairs[bits >> 12], 2);
		memcpy(to + 2, digit_pairs[bits & 0xfff], 2);
	}
}

static size_t count_digits(struct bytes message, size_t at)
{
	return text_scan_past_base64(bytes_make(message.p + at, message.n - at));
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

/* Copy COUNT digits of the run TEXT, from digit FIRST on. */
static void copy_run_digits(const uint8_t *text, size_t line, size_t first, size_t count, uint8_t *to)
{
	size_t column = first % line;

	for (size_t at = first / line * (line + CRLF_SIZE); count > 0; at += line + CRLF_SIZE, column = 0) {
		const size_t n = MIN(line - column, count);

		memcpy(to, text + at + column, n);
		to += n;
		count -= n;
	}
}

void base64_run_decode(struct bytes message, const struct base64_run *run, struct buffer *to)
{
	const size_t total = digits_before(run->line, run->size);
	uint8_t *content = buffer_reserve(to, total / 4 * 3 + 1);
	uint8_t digits[CHUNK_DIGITS];

	(void)pthread_once(&digit_tables_once, fill_digit_tables);
	for (size_t done = 0; done < total; done += CHUNK_DIGITS) {
		const size_t count = MIN(total - done, CHUNK_DIGITS);

		copy_run_digits(message.p + run->start, run->line, done, count, digits);
		decode_digit_groups(digits, count / 4, content + done / 4 * 3);
	}
	to->n += total / 4 * 3;
}

void base64_run_content(const struct base64_run *run, size_t offset, size_t size, size_t *offset_r, size_t *size_r)
{
	*offset_r = digits_before(run->line, offset) / 4 * 3;
	*size_r = (digits_before(run->line, offset + size) + 3) / 4 * 3 - *offset_r;
}

/* Text that is being written. */
struct run_text {
	uint8_t *at, *end;
	size_t line, column;
};

static void add_due_line_end(struct run_text *t)
{
	if (t->column == t->line && t->at < t->end) {
		*t->at++ = '\r';
		t->column++;
	}
	if (t->column > t->line && t->at < t->end) {
		*t->at++ = '\n';
		t->column = 0;
	}
}

static inline void add_run_digits(struct run_text *t, const uint8_t *digits, size_t count)
{
	while (count > 0 && t->at < t->end) {
		const size_t n = MIN(MIN(t->line - t->column, count), (size_t)(t->end - t->at));

		memcpy(t->at, digits, n);
		t->at += n;
		t->column += n;
		digits += n;
		count -= n;
		add_due_line_end(t);
	}
}

void base64_run_encode(const struct base64_run *run, size_t offset, size_t size, struct bytes content,
                       struct buffer *to)
{
	uint8_t *const start = buffer_reserve(to, size);
	struct run_text t = { start, start + size, run->line, offset % (run->line + CRLF_SIZE) };
	size_t skipped = digits_before(run->line, offset) % 4;
	uint8_t digits[CHUNK_DIGITS];

	(void)pthread_once(&digit_tables_once, fill_digit_tables);
	add_due_line_end(&t);
	for (; content.n >= 3; content = bytes_from(content, CHUNK_DIGITS / 4 * 3), skipped = 0) {
		const size_t groups = MIN(content.n / 3, CHUNK_DIGITS / 4);

		encode_digit_groups(content.p, groups, digits);
		add_run_digits(&t, digits + skipped, 4 * groups - skipped);
	}
	to->n += (size_t)(t.at - start);
}

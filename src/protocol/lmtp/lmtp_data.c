/* lmtp_data.c - five states at the lines' starts and ends; what is between goes over in one copy. */
#include "lmtp_data.h"

#include "text_scan.h"

static void keep(struct buffer *to, struct bytes b, size_t limit, bool *over)
{
	size_t room = limit > to->n ? limit - to->n : 0;

	if (b.n > room) {
		*over = true;
		b.n = room;
	}
	buffer_add(to, b);
}

/* The offset of the first CR that begins CR LF dot or is too near the end to tell; else the length of B. */
static size_t find_cr_before_dot(struct bytes b)
{
	const size_t tail = b.n > 2 ? b.n - 2 : 0;

	for (size_t lf = 0; lf < b.n; lf++) {
		lf += text_scan_lf_before(bytes_from(b, lf), '.');
		if (lf > 0 && lf < b.n && b.p[lf - 1] == '\r')
			return lf - 1;
	}
	return tail + bytes_find(bytes_from(b, tail), '\r');
}

enum lmtp_data_result lmtp_data_take(struct lmtp_data *d, struct bytes in, struct buffer *to, size_t limit,
                                     bool *over_r, size_t *used_r)
{
	size_t i = 0;

	while (i < in.n) {
		uint8_t c = in.p[i];

		switch (d->state) {
		case LMTP_AT_LINE_START:
			if (c == '.') {
				d->state = LMTP_AFTER_DOT;
				i++;
				break;
			}
			d->state = LMTP_IN_LINE;
			break;
		case LMTP_IN_LINE: {
			/* The bulk: all lines that begin with no dot, in one copy. */
			size_t n = find_cr_before_dot(bytes_from(in, i));
			bool has_cr = i + n < in.n;

			keep(to, bytes_sub(in, i, n + has_cr), limit, over_r);
			i += n + has_cr;
			if (has_cr)
				d->state = LMTP_AFTER_CR;
			break;
		}
		case LMTP_AFTER_CR:
			if (c == '\n') {
				keep(to, bytes_sub(in, i, 1), limit, over_r);
				i++;
				d->state = LMTP_AT_LINE_START;
				break;
			}
			d->state = LMTP_IN_LINE;
			break;
		case LMTP_AFTER_DOT:
			if (c == '\r') {
				d->state = LMTP_AFTER_DOT_CR;
				i++;
				break;
			}
			/* The first dot was stuffing, whatever follows it. */
			d->state = LMTP_IN_LINE;
			break;
		case LMTP_AFTER_DOT_CR:
			if (c == '\n') {
				d->state = LMTP_AT_LINE_START;
				*used_r = i + 1;
				return LMTP_DATA_END;
			}
			keep(to, BYTES_LIT("\r"), limit, over_r);
			d->state = LMTP_AFTER_CR;
			break;
		}
	}
	*used_r = i;
	return LMTP_DATA_MORE;
}

static struct bytes data_terminator_of(struct bytes body)
{
	return body.n == 0 || bytes_ends(body, BYTES_LIT("\r\n")) ? BYTES_LIT(".\r\n") : BYTES_LIT("\r\n.\r\n");
}

void lmtp_data_write(struct buffer *to, struct bytes body)
{
	const struct bytes terminator = data_terminator_of(body);

	(void)buffer_reserve(to, body.n + body.n / 64 + 16);
	if (body.n > 0 && body.p[0] == '.')
		buffer_add_u8(to, '.');
	while (body.n > 0) {
		/* Up to the LF of a CR LF that a dot follows; a dot after a bare LF needs no stuffing but gets none
		 * undone. */
		size_t n = find_cr_before_dot(body);

		if (body.n - n < 3) {
			buffer_add(to, body);
			break;
		}
		buffer_add(to, bytes_sub(body, 0, n + 2));
		buffer_add_u8(to, '.');
		body = bytes_from(body, n + 2);
	}
	buffer_add(to, terminator);
}

void lmtp_data_convert(struct buffer *body)
{
	const struct bytes text = buffer_bytes(body);
	struct buffer stuffed = { 0 };

	if (!bytes_starts(text, BYTES_LIT(".")) && text_scan_lf_before(text, '.') == text.n) {
		buffer_add(body, data_terminator_of(text));
		return;
	}
	lmtp_data_write(&stuffed, text);
	buffer_fini(body);
	*body = stuffed;
}

void lmtp_data_replace_nuls(struct buffer *body)
{
	for (size_t i = bytes_find(buffer_bytes(body), '\0'); i < body->n; i++) {
		if (body->p[i] == '\0')
			body->p[i] = 0x80;
	}
}

/* imap_reader.c - the reader counts literals, and the collector buffers each segment until the reader can see all of
 * it. */
#include "imap_reader.h"

#include "imap_response.h"

/* A split line keeps this many bytes for its last part, so that the announcement of a literal is never divided. */
#define LINE_TAIL 64

static bool ends_in_free_text(struct bytes first_segment)
{
	struct imap_response r;

	if (!imap_response_parse(first_segment, &r))
		return false;
	if (!imap_response_is_status(&r))
		return r.is_continuation;
	/* A response code can hold a literal, as in "a NO [BADCHARSET ({5}". */
	return !bytes_starts(r.rest, BYTES_LIT("[")) || bytes_find(r.rest, ']') < r.rest.n;
}

bool imap_reader_next(struct imap_reader *r, struct bytes in, size_t split_size, struct imap_piece *piece_r)
{
	bool has_literal = false, is_partial;
	uint64_t literal = 0;
	size_t n;

	if (r->literal_left > 0) {
		n = r->literal_left < in.n ? (size_t)r->literal_left : in.n;
		*piece_r = (struct imap_piece){ .data = bytes_sub(in, 0, n), .is_literal = true };
		r->literal_left -= n;
		return n > 0;
	}
	is_partial = !imap_response_segment(in, &n, &has_literal, &literal);
	if (is_partial && (in.n <= split_size || in.n <= LINE_TAIL))
		return false;
	*piece_r = (struct imap_piece){ .data = bytes_sub(in, 0, is_partial ? in.n - LINE_TAIL : n),
		                        .is_first = !r->is_in_response };
	if (piece_r->is_first)
		r->is_text = (has_literal || is_partial) && ends_in_free_text(piece_r->data);
	r->literal_left = r->is_text ? 0 : literal;
	r->is_in_line = is_partial;
	r->is_in_response = is_partial || (has_literal && !r->is_text);
	return true;
}

static void collect_literal(struct imap_collector *c, struct bytes *in)
{
	struct imap_piece piece;

	(void)imap_reader_next(&c->reader, *in, SIZE_MAX, &piece);
	if (!c->is_skipping)
		buffer_add(&c->response, piece.data);
	c->line_start = c->response.n;
	*in = bytes_from(*in, piece.data.n);
}

/* The response ends with a complete segment. */
static enum imap_collect_result end_segment(struct imap_collector *c)
{
	struct imap_piece piece;

	(void)imap_reader_next(&c->reader, bytes_from(buffer_bytes(&c->response), c->line_start), SIZE_MAX, &piece);
	c->is_complete = !c->reader.is_in_response;
	c->is_skipping = c->reader.literal_left > c->limits.literal;
	if (c->is_skipping ? !c->limits.skips_literals : c->reader.literal_left > c->limits.response - c->response.n)
		return IMAP_COLLECT_LIMIT;
	if (c->is_skipping) {
		c->response.n = bytes_rfind(buffer_bytes(&c->response), '{');
		buffer_add_str(&c->response, "NIL");
		c->has_skipped = true;
	}
	c->line_start = c->response.n;
	return c->is_complete ? IMAP_COLLECTED : IMAP_COLLECT_MORE;
}

static enum imap_collect_result collect_segment(struct imap_collector *c, struct bytes *in)
{
	const struct bytes part = bytes_sub(*in, 0, bytes_find(*in, '\n') + 1);

	if (part.n > c->limits.line - (c->response.n - c->line_start) || part.n > c->limits.response - c->response.n)
		return IMAP_COLLECT_LIMIT;
	buffer_add(&c->response, part);
	*in = bytes_from(*in, part.n);
	return part.p[part.n - 1] == '\n' ? end_segment(c) : IMAP_COLLECT_MORE;
}

enum imap_collect_result imap_collect(struct imap_collector *c, struct bytes *in)
{
	enum imap_collect_result result = IMAP_COLLECT_MORE;

	if (c->is_complete) {
		buffer_clear(&c->response);
		c->line_start = 0;
		c->is_complete = false;
	}
	while (result == IMAP_COLLECT_MORE && in->n > 0) {
		if (c->reader.literal_left > 0)
			collect_literal(c, in);
		else
			result = collect_segment(c, in);
	}
	return result;
}

struct buffer imap_collector_detach_literal(struct imap_collector *c)
{
	struct buffer literal = c->response;
	struct imap_reader reader = { 0 };
	struct imap_piece head = { 0 };

	c->response = (struct buffer){ 0 };
	(void)imap_reader_next(&reader, buffer_bytes(&literal), SIZE_MAX, &head);
	buffer_drop_front(&literal, head.data.n);
	literal.n = (size_t)reader.literal_left;
	return literal;
}

void imap_collector_fini(struct imap_collector *c)
{
	buffer_fini(&c->response);
}

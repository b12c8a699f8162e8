/* part_reader.c - both passes cut the source into the same pieces, so they produce the same bytes. A filter that
 * cannot use the end of a piece leaves it, and it is read again with the next one.
 *
 * A filter's result cannot be entered in the middle. So the second pass begins where the first has reached the window,
 * and the first begins at a bookmark if there is one. Both are ends of pieces, so the cuts stay the same. */
#include "part_reader.h"

#include <string.h>

#include "alloc.h"
#include "body_suspect.h"
#include "mail_client.h"

#define LINE_END BYTES_LIT("\r\n")

bool part_needs_structure(const struct part_spec *spec)
{
	return spec->section != MIME_ALL || spec->depth > 0;
}

struct body_range part_window(const struct part_spec *spec, struct body_range range)
{
	const uint64_t skip = spec->window.off < range.len ? spec->window.off : range.len;
	const uint64_t rest = range.len - skip;

	return (struct body_range){ range.off + skip, rest < spec->window.len ? rest : spec->window.len };
}

bool part_find(const struct part_spec *spec, uint32_t size, struct bytes structure, struct part_place *place_r)
{
	struct body_range *source = &place_r->source, *header = &place_r->header;

	*place_r = (struct part_place){ .source = { 0, size } };
	if (part_needs_structure(spec) &&
	    !mime_blob_section(structure, spec->path, spec->depth, spec->section, &source->off, &source->len))
		return false;
	if (spec->filter == PART_AS_STORED)
		*source = part_window(spec, *source);
	return spec->filter != PART_DECODED || spec->depth == 0 ||
	       mime_blob_section(structure, spec->path, spec->depth, MIME_MIME, &header->off, &header->len);
}

static void rewind_pass(struct part_reader *r)
{
	r->start = (struct part_pass){ .at = r->place.source.off, .decoder.encoding = r->encoding };
	r->pass = r->start;
}

void part_open(struct part_reader *r, struct body_reader *reader, const struct body_handle *body,
               const struct part_spec *spec, const struct part_place *place)
{
	*r = (struct part_reader){ .place = *place, .reader = reader, .body = *body, .spec = *spec };
	if (spec->filter == PART_AS_STORED || spec->window.len >= place->source.len)
		r->body.until = place->source.off + place->source.len;
	r->has_size = spec->filter == PART_AS_STORED;
	r->left = r->size = r->has_size ? place->source.len : 0;
	rewind_pass(r);
}

void part_open_range(struct part_reader *r, struct body_reader *reader, const struct body_handle *body,
                     struct body_range range)
{
	part_open(r, reader, body, &(struct part_spec){ .window = BODY_ALL }, &(struct part_place){ .source = range });
}

void part_use_bookmark(struct part_reader *r, struct part_bookmark **bookmark)
{
	if (*bookmark == NULL)
		*bookmark = must_calloc(1, sizeof(**bookmark));
	r->bookmark = *bookmark;
}

static void continue_at_bookmark(struct part_reader *r)
{
	const struct part_bookmark *b = r->bookmark;

	if (b == NULL || b->body != r->body.id || b->hash != r->body.hash)
		return;
	if (b->source.off != r->place.source.off || b->source.len != r->place.source.len)
		return;
	if (b->pass.decoder.encoding == r->encoding && b->pass.made <= r->spec.window.off)
		r->pass = r->start = b->pass;
}

/* LAST_PIECE is where the piece with the end of the window begins. */
static void set_bookmark(struct part_reader *r, const struct part_pass *last_piece)
{
	if (r->bookmark != NULL)
		*r->bookmark = (struct part_bookmark){ r->body.hash, r->body.id, r->place.source, *last_piece };
}

void part_close(struct part_reader *r)
{
	if (r->reader == NULL)
		return;
	body_read_cancel(r->reader);
	buffer_fini(&r->kept);
	*r = (struct part_reader){ 0 };
}

size_t part_piece_size(const struct part_reader *r)
{
	const struct conn *c = r->reader->client->conn;

	return c != NULL && conn_is_short_of_memory(c) ? BODY_BLOCK : CONN_OUTPUT_HIGH;
}

static bool begins_field(struct bytes header, size_t at)
{
	return header.p[at - 1] == '\n' && header.p[at] != ' ' && header.p[at] != '\t';
}

/* Append the wanted ones of the complete FIELDS, without the blank line. */
static void add_fields(const struct part_spec *spec, struct bytes fields, struct buffer *to)
{
	mime_header_fields(to, fields, spec->fields, spec->field_count, spec->filter == PART_OTHER_FIELDS);
	to->n -= LINE_END.n;
}

/* IN is within a field that is longer than a piece. Its last byte is left if the field may continue, since that byte
 * decides whether the next one begins a field. */
static size_t continue_field(struct part_pass *p, struct bytes in, bool is_last, struct buffer *to)
{
	size_t n = 1;

	while (n < in.n && !begins_field(in, n))
		n++;
	p->is_in_field = n == in.n && !is_last;
	n -= p->is_in_field;
	if (p->keeps_field)
		buffer_add(to, bytes_sub(in, 0, n));
	if (p->keeps_field && !p->is_in_field && in.p[n - 1] != '\n')
		buffer_add(to, LINE_END);
	return n;
}

/* Returns how many bytes of IN are used. */
static size_t pick_fields(struct part_reader *r, struct bytes in, bool is_last, struct buffer *to)
{
	struct part_pass *p = &r->pass;
	const size_t start = to->n;
	struct bytes rest = in, name, value;
	size_t n;

	if (p->is_in_field)
		return continue_field(p, in, is_last, to);
	for (n = is_last ? in.n : in.n - 1; !is_last && n > 0 && !begins_field(in, n);)
		n--;
	if (n > 0 || is_last) {
		add_fields(&r->spec, bytes_sub(in, 0, n), to);
		return n;
	}
	add_fields(&r->spec, in, to); /* only to see whether it is wanted */
	p->is_in_field = true;
	p->keeps_field = to->n > start && mime_next_field(&rest, &name, &value);
	to->n = start;
	n = p->keeps_field ? (size_t)(name.p - in.p) : 0;
	return n + continue_field(p, bytes_from(in, n), false, to);
}

/* Append the stored bytes from the present position up to END, or to the end of the source. */
static enum body_result read_source(struct part_reader *r, uint64_t end, struct buffer *to, struct fault *why)
{
	const uint64_t source_end = r->place.source.off + r->place.source.len;
	const size_t start = to->n, n = (size_t)((end < source_end ? end : source_end) - r->pass.at);
	const enum body_result result = body_read(r->reader, &r->body, (struct body_range){ r->pass.at, n }, to, why);

	r->pending_end = result == BODY_PENDING ? end : 0;
	if (result == BODY_PENDING)
		return result;
	r->work += n > BODY_BLOCK ? n : (n + BODY_BLOCK / 8);
	if (result != BODY_OK || to->n - start == n)
		return result;
	to->n = start;
	(void)fault_set(why, FAULT_OPERATOR, "the body is shorter than the index says");
	return BODY_FAILED;
}

/* Append what the filter makes of the next piece, as far as it is within the window. */
static enum body_result read_filtered(struct part_reader *r, struct buffer *to, bool *is_over_r, struct fault *why)
{
	struct part_pass *p = &r->pass;
	const uint64_t source_end = r->place.source.off + r->place.source.len;
	const uint64_t end = (p->at + 2 * (uint64_t)BODY_BLOCK - 1) / BODY_BLOCK * BODY_BLOCK;
	const size_t start = to->n;
	struct buffer in = { 0 };
	const enum body_result result = read_source(r, end, &in, why);
	struct body_range before, wanted;

	if (result == BODY_OK && r->spec.filter == PART_DECODED) {
		p->at += mime_decode_piece(&p->decoder, buffer_bytes(&in), end >= source_end, to);
	} else if (result == BODY_OK) {
		p->at += pick_fields(r, buffer_bytes(&in), end >= source_end, to);
		if (p->at == source_end)
			buffer_add(to, LINE_END);
	}
	buffer_fini(&in);
	if (result != BODY_OK)
		return result;
	before = part_window(&r->spec, (struct body_range){ 0, p->made });
	wanted = part_window(&r->spec, (struct body_range){ 0, p->made + (to->n - start) });
	if (wanted.len > before.len && wanted.off > p->made)
		memmove(to->p + start, to->p + start + (wanted.off - p->made), (size_t)wanted.len);
	p->made += to->n - start;
	to->n = start + (size_t)(wanted.len - before.len);
	*is_over_r = p->at == source_end || wanted.len == r->spec.window.len;
	return BODY_OK;
}

static enum body_result read_stored(struct part_reader *r, size_t max, struct buffer *to, bool *is_over_r,
                                    struct fault *why)
{
	const uint64_t source_end = r->place.source.off + r->place.source.len;
	const size_t start = to->n;
	/* Pieces end where blocks do, so that no block is read twice. */
	const uint64_t end = source_end - r->pass.at <= max ? source_end : (r->pass.at + max) / BODY_BLOCK * BODY_BLOCK;
	/* MAX may have changed during a wait. */
	const enum body_result result = read_source(r, r->pending_end != 0 ? r->pending_end : end, to, why);

	r->pass.at += to->n - start;
	*is_over_r = r->pass.at == source_end;
	return result;
}

static enum body_result read_encoding(struct part_reader *r, struct fault *why)
{
	const size_t max = r->reader->client->shard->server->mime_limits.header;
	const struct body_range range = { r->place.header.off, r->place.header.len < max ? r->place.header.len : max };
	struct buffer header = { 0 };
	const enum body_result result = body_read(r->reader, &r->body, range, &header, why);

	r->work += header.n;
	r->encoding = mime_part_encoding(buffer_bytes(&header));
	buffer_fini(&header);
	if (result != BODY_OK)
		return result;
	r->has_encoding = true;
	r->is_measured = r->has_size = r->has_unknown_encoding = r->encoding == MIME_UNKNOWN_ENCODING;
	if (r->encoding == MIME_IDENTITY) { /* the bytes before the window need not be read */
		r->place.source = part_window(&r->spec, r->place.source);
		r->spec.window.off = 0;
		r->bookmark = NULL;
	}
	rewind_pass(r);
	continue_at_bookmark(r);
	return BODY_OK;
}

static enum body_result measure_piece(struct part_reader *r, struct fault *why)
{
	const struct part_pass before = r->pass;
	const bool is_first = before.at == r->start.at;
	struct buffer piece = { 0 };
	bool is_over = false;
	const enum body_result result = r->spec.filter == PART_AS_STORED
	                                        ? read_stored(r, part_piece_size(r), &piece, &is_over, why)
	                                        : read_filtered(r, &piece, &is_over, why);

	if (r->spec.filter != PART_AS_STORED)
		r->left = r->size += piece.n;
	if (r->spec.filter == PART_DECODED && bytes_find(buffer_bytes(&piece), '\0') < piece.n)
		r->has_nul = true;
	r->is_measured = result == BODY_OK && is_over;
	r->has_size = r->has_size || r->is_measured;
	if (r->is_measured) {
		set_bookmark(r, &before);
		r->pass = r->start;
	} else if (r->spec.filter != PART_AS_STORED && r->pass.made <= r->spec.window.off) {
		r->start = r->pass;
	}
	if (r->is_measured && is_first)
		r->kept = piece;
	else
		buffer_fini(&piece);
	return result;
}

enum body_result part_measure(struct part_reader *r, struct fault *why)
{
	return r->spec.filter == PART_DECODED && !r->has_encoding ? read_encoding(r, why) : measure_piece(r, why);
}

enum body_result part_read(struct part_reader *r, size_t max, struct buffer *to, struct fault *why)
{
	const size_t start = to->n;
	enum body_result result = BODY_OK;
	bool is_over;

	if (r->kept.n > 0) {
		buffer_add(to, buffer_bytes(&r->kept));
		buffer_fini(&r->kept);
	} else if (r->spec.filter == PART_AS_STORED) {
		result = read_stored(r, max > BODY_BLOCK ? max : BODY_BLOCK, to, &is_over, why);
	} else {
		result = read_filtered(r, to, &is_over, why);
	}
	r->left -= to->n - start;
	return result;
}

void part_preview(const struct body_handle *h, struct bytes text, const struct mime_limits *limits, struct buffer *to)
{
	struct body_scope scope;

	if (body_enter(&scope, h, WAITS_NEVER))
		mime_preview(text, limits, to);
	body_leave(&scope);
}

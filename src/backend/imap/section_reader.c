/* section_reader.c - both passes cut the source into the same pieces, so they produce the same bytes. A filter that
 * cannot use the end of a piece leaves it, and it is read again with the next one. */
#include "section_reader.h"

#include <string.h>

#include "conn.h"
#include "entry.h"

#define LINE_END BYTES_LIT("\r\n")

static bool picks_fields(const struct fetch_item *item)
{
	return item->kind == SECTION_FIELDS || item->kind == SECTION_FIELDS_NOT;
}

bool section_needs_structure(const struct fetch_item *item)
{
	return item->kind != SECTION_ALL || item->part_count > 0;
}

bool section_find(const struct message *msg, struct bytes structure, const struct fetch_item *item,
                  struct section_range *range_r)
{
	static const enum mime_section kinds[] = {
		[SECTION_ALL] = MIME_ALL,           [SECTION_HEADER] = MIME_HEADER, [SECTION_FIELDS] = MIME_HEADER,
		[SECTION_FIELDS_NOT] = MIME_HEADER, [SECTION_TEXT] = MIME_TEXT,     [SECTION_MIME] = MIME_MIME,
	};

	*range_r = (struct section_range){ 0, msg->size };
	return !section_needs_structure(item) || mime_blob_section(structure, item->parts, item->part_count,
	                                                           kinds[item->kind], &range_r->off, &range_r->len);
}

/* A URL's partial range may have no length, which is stored as 0. */
static uint64_t partial_length(const struct fetch_item *item)
{
	return item->has_partial && item->length != 0 ? item->length : UINT64_MAX;
}

static struct section_range clamp_range(struct section_range range, uint64_t skip, uint64_t limit)
{
	skip = skip < range.len ? skip : range.len;
	return (struct section_range){ range.off + skip, range.len - skip < limit ? range.len - skip : limit };
}

struct section_range section_clamp(const struct fetch_item *item, struct section_range range)
{
	return clamp_range(range, item->has_partial ? item->offset : 0, partial_length(item));
}

static void rewind_pass(struct section_reader *r)
{
	r->pass = (struct section_pass){ .at = r->source.off, .decoder.encoding = r->encoding };
}

void section_open_range(struct section_reader *r, lsn_t body, struct section_range range)
{
	*r = (struct section_reader){
		.body = body, .source = range, .limit = UINT64_MAX, .size = range.len, .left = range.len
	};
	rewind_pass(r);
}

static void open_filtered(struct section_reader *r, lsn_t body, const struct fetch_item *item,
                          struct section_range range)
{
	*r = (struct section_reader){ .body = body,
		                      .source = range,
		                      .item = item,
		                      .skip = item->has_partial ? item->offset : 0,
		                      .limit = partial_length(item) };
}

void section_open(struct section_reader *r, lsn_t body, const struct fetch_item *item, struct section_range range)
{
	if (!picks_fields(item)) {
		section_open_range(r, body, section_clamp(item, range));
		return;
	}
	open_filtered(r, body, item, range);
	r->filter = SECTION_PICKS_FIELDS;
	rewind_pass(r);
}

void section_open_decoded(struct section_reader *r, lsn_t body, const struct fetch_item *item,
                          struct section_range range, enum mime_encoding encoding)
{
	open_filtered(r, body, item, range);
	if (encoding == MIME_IDENTITY) {
		r->source = section_clamp(item, range);
		r->skip = 0;
	}
	r->filter = SECTION_DECODES;
	r->encoding = encoding;
	rewind_pass(r);
}

void section_close(struct section_reader *r)
{
	buffer_fini(&r->kept);
	*r = (struct section_reader){ 0 };
}

size_t section_piece_size(const struct conn *c)
{
	return conn_is_short_of_memory(c) ? ENTRY_BLOCK : CONN_OUTPUT_HIGH;
}

static bool begins_field(struct bytes header, size_t at)
{
	return header.p[at - 1] == '\n' && header.p[at] != ' ' && header.p[at] != '\t';
}

/* Append the wanted ones of the complete FIELDS, without the blank line. */
static void add_fields(const struct fetch_item *item, struct bytes fields, struct buffer *to)
{
	mime_header_fields(to, fields, item->fields, item->field_count, item->kind == SECTION_FIELDS_NOT);
	to->n -= LINE_END.n;
}

/* IN is within a field that is longer than a piece. Its last byte is left if the field may continue, since that byte
 * decides whether the next one begins a field. */
static size_t continue_field(struct section_pass *p, struct bytes in, bool is_last, struct buffer *to)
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
static size_t pick_fields(struct section_reader *r, struct bytes in, bool is_last, struct buffer *to)
{
	struct section_pass *p = &r->pass;
	const size_t start = to->n;
	struct bytes rest = in, name, value;
	size_t n;

	if (p->is_in_field)
		return continue_field(p, in, is_last, to);
	for (n = is_last ? in.n : in.n - 1; !is_last && n > 0 && !begins_field(in, n);)
		n--;
	if (n > 0 || is_last) {
		add_fields(r->item, bytes_sub(in, 0, n), to);
		return n;
	}
	add_fields(r->item, in, to); /* only to see whether it is wanted */
	p->is_in_field = true;
	p->keeps_field = to->n > start && mime_next_field(&rest, &name, &value);
	to->n = start;
	n = p->keeps_field ? (size_t)(name.p - in.p) : 0;
	return n + continue_field(p, bytes_from(in, n), false, to);
}

/* Append the stored bytes from the present position up to END, or to the end of the source. */
static enum store_result read_source(struct section_reader *r, struct store_view *v, uint64_t end, struct buffer *to,
                                     struct fault *why)
{
	const uint64_t source_end = r->source.off + r->source.len;
	const size_t start = to->n, n = (size_t)((end < source_end ? end : source_end) - r->pass.at);
	const enum store_result result = n == 0 ? STORE_OK : store_view_body(v, r->body, r->pass.at, n, to, why);

	r->work += n > ENTRY_BLOCK ? n : (n + ENTRY_BLOCK / 8);
	if (result != STORE_OK || to->n - start == n)
		return result;
	to->n = start;
	(void)fault_set(why, FAULT_OPERATOR, "the body is shorter than the index says");
	return STORE_FAILED;
}

/* Append what the filter makes of the next piece, as far as it is within the partial range. */
static enum store_result read_filtered(struct section_reader *r, struct store_view *v, struct buffer *to,
                                       bool *is_over_r, struct fault *why)
{
	struct section_pass *p = &r->pass;
	const uint64_t source_end = r->source.off + r->source.len;
	const uint64_t end = (p->at + 2 * (uint64_t)ENTRY_BLOCK - 1) / ENTRY_BLOCK * ENTRY_BLOCK;
	const size_t start = to->n;
	struct buffer in = { 0 };
	const enum store_result result = read_source(r, v, end, &in, why);
	struct section_range before, wanted;

	if (result == STORE_OK && r->filter == SECTION_DECODES) {
		p->at += mime_decode_piece(&p->decoder, buffer_bytes(&in), end >= source_end, to);
	} else if (result == STORE_OK) {
		p->at += pick_fields(r, buffer_bytes(&in), end >= source_end, to);
		if (p->at == source_end)
			buffer_add(to, LINE_END);
	}
	buffer_fini(&in);
	if (result != STORE_OK)
		return result;
	before = clamp_range((struct section_range){ 0, p->made }, r->skip, r->limit);
	wanted = clamp_range((struct section_range){ 0, p->made + (to->n - start) }, r->skip, r->limit);
	if (wanted.len > before.len && wanted.off > p->made)
		memmove(to->p + start, to->p + start + (wanted.off - p->made), (size_t)wanted.len);
	p->made += to->n - start;
	to->n = start + (size_t)(wanted.len - before.len);
	*is_over_r = p->at == source_end || wanted.len == r->limit;
	return STORE_OK;
}

static enum store_result read_stored(struct section_reader *r, struct store_view *v, size_t max, struct buffer *to,
                                     bool *is_over_r, struct fault *why)
{
	const uint64_t source_end = r->source.off + r->source.len;
	const size_t start = to->n;
	/* Pieces end where blocks do, so that no block is read twice. */
	const uint64_t end = source_end - r->pass.at <= max ? source_end
	                                                    : (r->pass.at + max) / ENTRY_BLOCK * ENTRY_BLOCK;
	const enum store_result result = read_source(r, v, end, to, why);

	r->pass.at += to->n - start;
	*is_over_r = r->pass.at == source_end;
	return result;
}

enum store_result section_measure(struct section_reader *r, struct store_view *v, struct fault *why)
{
	const bool is_first = r->pass.at == r->source.off;
	struct buffer piece = { 0 };
	bool is_over = false;
	const enum store_result result = r->filter == SECTION_AS_STORED
	                                         ? read_stored(r, v, CONN_OUTPUT_HIGH, &piece, &is_over, why)
	                                         : read_filtered(r, v, &piece, &is_over, why);

	if (r->filter != SECTION_AS_STORED)
		r->left = r->size += piece.n;
	if (r->filter == SECTION_DECODES && bytes_find(buffer_bytes(&piece), '\0') < piece.n)
		r->has_nul = true;
	r->is_measured = result == STORE_OK && is_over;
	if (r->is_measured)
		rewind_pass(r);
	if (r->is_measured && is_first)
		r->kept = piece;
	else
		buffer_fini(&piece);
	return result;
}

enum store_result section_read(struct section_reader *r, struct store_view *v, size_t max, struct buffer *to,
                               struct fault *why)
{
	const size_t start = to->n;
	enum store_result result = STORE_OK;
	bool is_over;

	if (r->kept.n > 0) {
		buffer_add(to, buffer_bytes(&r->kept));
		buffer_fini(&r->kept);
	} else if (r->filter == SECTION_AS_STORED) {
		result = read_stored(r, v, max > ENTRY_BLOCK ? max : ENTRY_BLOCK, to, &is_over, why);
	} else {
		result = read_filtered(r, v, to, &is_over, why);
	}
	r->left -= to->n - start;
	return result;
}

/* term_groups.c - encoding, decoding and searching groups of terms.
 *
 * A group is the text of its terms, each with TERM_END, and then their postings. A posting is a variable-length number:
 * twice the count of messages that are skipped since the term's previous one, plus 1 if it is the term's last.
 * A group is compressed on its own, so a search decompresses only those that it reads. */
#include "term_groups.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "compression.h"
#include "cursor.h"
#include "mime_loose.h"

/* A group ends at one of these sizes. The second keeps the postings of common words from being read for others. */
#define FULL_TEXT_BYTES 3000
#define FULL_GROUP_BYTES 6000
/* Fewer terms are read as quickly as their filters, so they get none. */
#define MIN_FILTERED_BYTES (32u << 10)
#define MAX_POSTING_BYTES 5
#define COMPRESSED_FLAG 0x80 /* in the byte with the field */
#define GROUP_ZSTD_LEVEL 1
#define MIN_COMPRESSED_BYTES 512
/* A group that would shrink more is stored as it is, so that a block's size bounds the memory for decoding it. */
#define MAX_COMPRESSION_RATIO 4

/* For each term of a set, the positions of the messages that have it. */
struct inverted_terms {
	uint32_t *ends; /* for each term, the end of its POSITIONS */
	uint32_t *positions;
};

static struct inverted_terms invert_terms(const struct entry_set *set, const struct filter_entry *entries, size_t count)
{
	struct inverted_terms v = { .ends = must_calloc(set->terms.count, sizeof(*v.ends)) };
	uint32_t total = 0;

	for (const struct filter_entry *e = entries; e < entries + count; e++) {
		for (uint32_t i = 0; i < e->use_count; i++)
			v.ends[set->uses[e->first_use + i]]++;
	}
	/* Each element is first the term's start, and has become its end when the positions are filled. */
	for (uint32_t term = 0; term < set->terms.count; term++) {
		const uint32_t uses = v.ends[term];

		v.ends[term] = total;
		total += uses;
	}
	v.positions = must_realloc(NULL, total + 1, sizeof(*v.positions));
	for (uint32_t position = 0; position < count; position++) {
		const struct filter_entry *e = &entries[position];

		for (uint32_t i = 0; i < e->use_count; i++)
			v.positions[v.ends[set->uses[e->first_use + i]]++] = position;
	}
	return v;
}

struct groups_encoder {
	struct groups_shape shape;
	struct filter_maker *maker;               /* NULL: the groups get no filters */
	struct buffer text, postings, simplified; /* of the current group */
	struct buffer directory, filters, groups;
};

static void add_postings(struct buffer *to, const uint32_t *positions, size_t count)
{
	uint8_t *p = buffer_reserve(to, count * MAX_POSTING_BYTES);
	uint32_t next = 0;

	for (size_t i = 0; i < count; i++) {
		uint32_t value = 2 * (positions[i] - next) + (i + 1 == count);

		for (; value >= 0x80; value >>= 7)
			*p++ = (uint8_t)(value | 0x80);
		*p++ = (uint8_t)value;
		next = positions[i] + 1;
	}
	to->n = (size_t)(p - to->p);
}

/* TEXT as a loose search sees it. The result may be in SCRATCH. */
static struct bytes simplified_terms(struct bytes text, struct buffer *scratch)
{
	if (bytes_is_ascii(text))
		return text;
	buffer_clear(scratch);
	mime_simplify(text, scratch);
	return buffer_bytes(scratch);
}

/* Append the size of CONTENT and its frame to TO. False: that is not suitable, and TO is unchanged. */
static bool add_compressed_group(struct buffer *to, struct bytes content)
{
	const size_t start = to->n;

	if (content.n < MIN_COMPRESSED_BYTES)
		return false;
	buffer_add_varint(to, content.n);
	if (compress_frame(to, content, GROUP_ZSTD_LEVEL)) {
		const size_t stored = to->n - start;

		if (stored < content.n && content.n <= MAX_COMPRESSION_RATIO * stored)
			return true;
	}
	to->n = start;
	return false;
}

static void end_group(struct groups_encoder *g, enum term_field field)
{
	const size_t start = g->groups.n, text_size = g->text.n;
	uint8_t width = 0, flags = 0;

	if (g->text.n == 0)
		return;
	if (g->maker != NULL) {
		filter_add_text(g->maker, simplified_terms(buffer_bytes(&g->text), &g->simplified));
		width = filter_finish(g->maker, (uint8_t)g->shape.count, 1, &g->filters);
	}
	buffer_add(&g->text, buffer_bytes(&g->postings));
	if (add_compressed_group(&g->groups, buffer_bytes(&g->text)))
		flags = COMPRESSED_FLAG;
	else
		buffer_add(&g->groups, buffer_bytes(&g->text));
	buffer_add_u8(&g->directory, (uint8_t)(field | flags));
	buffer_add_u8(&g->directory, width);
	buffer_add_u16le(&g->directory, (uint16_t)text_size);
	buffer_add_u32le(&g->directory, (uint32_t)(g->groups.n - start));
	buffer_clear(&g->text);
	buffer_clear(&g->postings);
	g->shape.count++;
	g->shape.width += width;
	g->shape.bytes = (uint32_t)g->groups.n;
}

static void encode_field(struct groups_encoder *g, const struct term_table *terms, const struct inverted_terms *v,
                         enum term_field field)
{
	for (uint32_t term = 0; term < terms->count; term++) {
		const uint32_t start = term == 0 ? 0 : v->ends[term - 1];
		struct bytes text;

		if (term_field_of(terms, term) != field || start == v->ends[term])
			continue;
		text = term_text_of(terms, term);
		text.n++; /* TERM_END follows it in the table too */
		buffer_add(&g->text, text);
		add_postings(&g->postings, v->positions + start, v->ends[term] - start);
		if (g->text.n >= FULL_TEXT_BYTES || g->text.n + g->postings.n >= FULL_GROUP_BYTES)
			end_group(g, field);
	}
	end_group(g, field);
}

/* Append the filters with equal slices together. */
static void add_group_slices(const struct groups_encoder *g, struct buffer *to)
{
	for (size_t slice = 0; g->shape.width > 0 && slice < FILTER_SLICES; slice++) {
		const uint8_t *filter = g->filters.p;

		for (size_t i = 0; i < g->shape.count; i++) {
			const size_t width = g->directory.p[i * GROUP_ITEM_BYTES + 1];

			buffer_add(to, bytes_make(filter + slice * width, width));
			filter += FILTER_SLICES * width;
		}
	}
}

struct groups_shape groups_encode(const struct entry_set *set, const struct filter_entry *entries, size_t count,
                                  struct buffer *to)
{
	const struct inverted_terms v = invert_terms(set, entries, count);
	struct groups_encoder g = { 0 };

	if (set->terms.list.n >= MIN_FILTERED_BYTES)
		g.maker = filter_maker_new();
	for (enum term_field field = 0; field < TERM_FIELDS; field++)
		encode_field(&g, &set->terms, &v, field);
	buffer_add(to, buffer_bytes(&g.directory));
	add_group_slices(&g, to);
	buffer_add(to, buffer_bytes(&g.groups));
	free(v.ends);
	free(v.positions);
	free(g.maker);
	buffer_fini(&g.text);
	buffer_fini(&g.postings);
	buffer_fini(&g.simplified);
	buffer_fini(&g.directory);
	buffer_fini(&g.filters);
	buffer_fini(&g.groups);
	return g.shape;
}

static bool read_group_item(struct cursor *c, struct term_group *g)
{
	uint16_t text_size;
	uint8_t field;

	if (!cursor_u8(c, &field) || !cursor_u8(c, &g->width))
		return false;
	if (!cursor_u16le(c, &text_size) || !cursor_u32le(c, &g->size))
		return false;
	g->is_compressed = (field & COMPRESSED_FLAG) != 0;
	field &= (uint8_t)~COMPRESSED_FLAG;
	g->field = field;
	g->text_size = text_size;
	return field < TERM_FIELDS && (g->is_compressed || text_size <= g->size);
}

bool groups_read_directory(const struct groups_shape *s, struct bytes directory, struct term_group *groups)
{
	struct cursor c = cursor_of(directory);
	uint64_t width = 0, bytes = 0;

	for (size_t i = 0; i < s->count; i++) {
		struct term_group *g = &groups[i];

		if (!read_group_item(&c, g))
			return false;
		g->seed = (uint8_t)i;
		g->filter_at = (uint32_t)width;
		g->at = (uint32_t)bytes;
		width += g->width;
		bytes += g->size;
	}
	return width == s->width && bytes == s->bytes;
}

/* Append the text and the postings of G to TO. False: STORED is malformed. */
static bool expand_group(const struct term_group *g, struct bytes stored, struct buffer *to)
{
	struct cursor c = cursor_of(stored);
	uint64_t size;

	if (!g->is_compressed) {
		buffer_add(to, stored);
		return true;
	}
	if (!cursor_varint(&c, &size) || size < g->text_size || size > MAX_COMPRESSION_RATIO * (uint64_t)stored.n)
		return false;
	return decompress_frames(cursor_rest(&c), size, to);
}

/* Expand the COUNT GROUPS from STORED to TO, and locate them there. */
static bool expand_groups(struct term_group *groups, size_t count, struct bytes stored, struct buffer *to)
{
	for (struct term_group *g = groups; g < groups + count; g++) {
		const size_t start = to->n;

		if (!expand_group(g, bytes_sub(stored, g->at, g->size), to))
			return false;
		g->at = (uint32_t)start;
		g->size = (uint32_t)(to->n - start);
	}
	return true;
}

/* Reads the postings of a group, one term after the other. */
struct posting_reader {
	const uint8_t *p, *end;
	size_t count;        /* of the block's messages */
	uint32_t *positions; /* of the last term; room for COUNT */
};

static struct posting_reader postings_of(const struct term_group *g, struct bytes bytes, uint32_t *positions,
                                         size_t count)
{
	return (struct posting_reader){ bytes.p + g->text_size, bytes.p + bytes.n, count, positions };
}

/* Returns the number of the next term's positions. 0: they are malformed. */
static size_t read_postings(struct posting_reader *r)
{
	uint64_t next = 0, value = 0;
	unsigned shift = 0;
	size_t n = 0;

	while (r->p < r->end && shift < 7 * MAX_POSTING_BYTES) {
		const uint8_t byte = *r->p++;

		value |= (uint64_t)(byte & 0x7f) << shift;
		shift += 7;
		if (byte >= 0x80)
			continue;
		next += value / 2;
		if (next >= r->count)
			return 0;
		r->positions[n++] = (uint32_t)next++;
		if (value % 2 == 1)
			return n;
		value = shift = 0;
	}
	return 0;
}

struct groups_decoder {
	struct entry_set *set;
	struct filter_entry *entries;
	size_t count;
	uint32_t *positions;
	bool is_first; /* the set has had no terms, so all of the block's are new */
};

/* Count the terms of each entry. */
static bool count_group(struct groups_decoder *d, const struct term_group *g, struct bytes bytes)
{
	struct posting_reader r = postings_of(g, bytes, d->positions, d->count);

	while (r.p < r.end) {
		const size_t n = read_postings(&r);

		if (n == 0)
			return false;
		for (size_t i = 0; i < n; i++)
			d->entries[d->positions[i]].use_count++;
	}
	return true;
}

static void reserve_uses(struct groups_decoder *d)
{
	size_t total = 0;

	for (struct filter_entry *e = d->entries; e < d->entries + d->count; e++) {
		e->first_use = (uint32_t)(d->set->use_count + total);
		total += e->use_count;
		e->use_count = 0;
	}
	(void)entry_set_extend_uses(d->set, total);
}

static bool store_group(struct groups_decoder *d, const struct term_group *g, struct bytes bytes)
{
	struct posting_reader r = postings_of(g, bytes, d->positions, d->count);

	for (struct bytes text = bytes_sub(bytes, 0, g->text_size); text.n > 0;) {
		const struct bytes own = bytes_cut(&text, TERM_END);
		const uint32_t term = (d->is_first ? term_table_append : term_table_add)(&d->set->terms, g->field, own);
		const size_t n = read_postings(&r);

		if (n == 0)
			return false;
		for (size_t i = 0; i < n; i++) {
			struct filter_entry *e = &d->entries[d->positions[i]];

			d->set->uses[e->first_use + e->use_count++] = term;
		}
	}
	return r.p == r.end;
}

static bool decode_groups(struct groups_decoder *d, const struct term_group *groups, size_t count, struct bytes all)
{
	for (const struct term_group *g = groups; g < groups + count; g++) {
		if (!count_group(d, g, bytes_sub(all, g->at, g->size)))
			return false;
	}
	reserve_uses(d);
	for (const struct term_group *g = groups; g < groups + count; g++) {
		if (!store_group(d, g, bytes_sub(all, g->at, g->size)))
			return false;
	}
	return true;
}

bool groups_decode(const struct groups_shape *s, struct bytes encoded, struct entry_set *set, size_t count)
{
	struct term_group *groups = must_calloc(s->count, sizeof(*groups));
	struct groups_decoder d = { set, set->entries + set->count - count, count,
		                    must_calloc(count, sizeof(*d.positions)), set->terms.count == 0 };
	struct buffer expanded = { 0 };
	bool ok = groups_read_directory(s, encoded, groups);

	if (ok)
		ok = expand_groups(groups, s->count, bytes_from(encoded, encoded.n - s->bytes), &expanded);
	if (ok)
		ok = decode_groups(&d, groups, s->count, buffer_bytes(&expanded));
	buffer_fini(&expanded);
	free(d.positions);
	free(groups);
	return ok;
}

/* Read the postings up to those of the term that contains the byte AT of *TEXT, and remove these terms from *TEXT. */
static size_t read_postings_at(struct posting_reader *r, struct bytes *text, size_t at)
{
	const uint8_t *match = text->p + at;
	size_t n;

	do {
		(void)bytes_cut(text, TERM_END);
		n = read_postings(r);
	} while (n > 0 && text->n > 0 && text->p <= match);
	return n;
}

static bool search_expanded_group(const struct term_group *g, struct bytes bytes, struct bytes string, bool is_loose,
                                  bool *has_it, size_t count)
{
	struct posting_reader r = postings_of(g, bytes, NULL, count);
	struct bytes text = bytes_sub(bytes, 0, g->text_size);
	struct buffer scratch = { 0 };
	bool ok = true;

	if (is_loose)
		text = simplified_terms(text, &scratch);
	for (size_t at; ok && (at = bytes_search(text, string)) < text.n;) {
		size_t n;

		if (r.positions == NULL)
			r.positions = must_realloc(NULL, count, sizeof(*r.positions));
		n = read_postings_at(&r, &text, at);
		for (size_t i = 0; i < n; i++)
			has_it[r.positions[i]] = true;
		ok = n > 0;
	}
	free(r.positions);
	buffer_fini(&scratch);
	return ok;
}

bool group_search(const struct term_group *g, struct bytes bytes, struct bytes string, bool is_loose, bool *has_it,
                  size_t count)
{
	struct buffer expanded = { 0 };
	bool ok = expand_group(g, bytes, &expanded);

	if (ok)
		ok = search_expanded_group(g, buffer_bytes(&expanded), string, is_loose, has_it, count);
	buffer_fini(&expanded);
	return ok;
}
